//! What a run says in the end, for people and machines: `results.json`, the
//! terminal summary and the library's return value are made from it.

use std::borrow::Cow;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use swelkie_checkers::{Anomaly, Figures, Validity};
use swelkie_engine::{FaultRecord, Milestones, Offence};
use swelkie_protocol::Time;

use crate::catalogue;
use crate::causes::{Cause, by_kind};
use crate::propagation::Basis;

/// The report of a run. Serialised it is `results.json`, version 1; everything but
/// `run` is the same to the byte for a seed in simulation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// Version of this file's fields.
    pub version: u32,
    /// Was every promise kept?
    pub validity: Validity,
    /// The verdict in one sentence.
    pub headline: String,
    /// 0 valid, 1 invalid, 2 unknown, 254 found wrong before a node started,
    /// 130 or 143 interrupted.
    pub exit_status: u8,
    /// What was run.
    pub plan: PlanSummary,
    /// The evidence, most telling first.
    pub anomalies: Vec<Anomaly>,
    /// What is behind the anomalies. Runs that fail for the same reason share its key.
    #[serde(default)]
    pub causes: Vec<Cause>,
    /// Which fields of messages the figures called `carried` were read from, and
    /// whether that is certain; none if the journal was not read.
    pub carried: Option<Basis>,
    /// What nodes did wrong without breaking a promise by it.
    pub offences: Vec<OffenceReport>,
    /// What the reader should know before trusting the figures.
    pub warnings: Vec<String>,
    /// Everything that was measured.
    pub figures: Figures,
    /// What became of each fault.
    pub faults: Vec<FaultRecord>,
    /// When what happened.
    pub milestones: Milestones,
    /// Messages and bytes between nodes and services, by link.
    pub links: Vec<LinkReport>,
    /// What belongs to this one execution: host, wall times, places.
    pub run: RunInfo,
}

/// What was run, resolved.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PlanSummary {
    /// The workload.
    pub workload: String,
    /// `flood` or the program.
    pub target: String,
    /// Whether the nodes are built-in ones, whose messages are known.
    #[serde(default)]
    pub builtin: bool,
    /// `live` or `sim`.
    pub mode: Cow<'static, str>,
    /// The nodes' names.
    pub nodes: Vec<String>,
    /// The seed.
    pub seed: u64,
    /// Seconds.
    pub time_limit_s: f64,
    /// Operations per second; none for as fast as it goes.
    pub rate: Option<f64>,
    /// Client slots.
    pub concurrency: usize,
    /// `100ms exponential`
    pub latency: String,
    /// The topology's name, for workloads that have one.
    pub topology: Option<String>,
    /// What the labels of elements are drawn from, if they have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<String>,
    /// How many faults are planned.
    pub faults: usize,
    /// The options that `swelkie check` needs to check this run's history by the same rules.
    #[serde(default)]
    pub checker: CheckerOptions,
}

/// The options of a run that decide which histories are valid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckerOptions {
    /// The names of the consistency models.
    pub consistency_models: Vec<String>,
    /// Whether a read may list an element more than once.
    pub allow_duplicates: bool,
}

/// One kind of offence of one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OffenceReport {
    /// `not-json`, …
    pub kind: Cow<'static, str>,
    /// The node.
    pub node: String,
    /// How often.
    pub count: u64,
    /// When first, nanoseconds since the start of the run.
    pub first_ns: u64,
    /// The first time: what, what was expected, what to do.
    pub story: String,
    /// The last of what it wrote to stderr, where that may explain it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub stderr_tail: String,
}

impl OffenceReport {
    /// The kinds of what Maelstrom would not have let pass.
    #[must_use]
    pub fn refused_by_maelstrom(offences: &[OffenceReport]) -> Vec<&str> {
        let refused = Offence::REFUSED_BY_MAELSTROM.map(Offence::word);
        let kinds = offences.iter().map(|offence| &*offence.kind);
        let mut kinds: Vec<&str> = kinds.filter(|kind| refused.contains(kind)).collect();
        kinds.dedup();
        kinds
    }
}

/// What a link carried.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LinkReport {
    /// From.
    pub src: String,
    /// To.
    pub dest: String,
    /// How many messages.
    pub messages: u64,
    /// How many bytes of bodies.
    pub bytes: u64,
}

/// The traces of a run's nodes, put together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traced {
    /// The file.
    pub file: PathBuf,
    /// What it says, in a line.
    pub story: String,
}

/// How far a run of programs in virtual time can be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// The same bytes, and the programs saw nothing of the machine.
    Exact,
    /// The same bytes on this machine.
    Repeatable,
    /// Time jumps, but bytes may differ; warnings say why.
    Virtual,
}

impl Level {
    /// Its name, and what that means.
    #[must_use]
    pub fn story(self) -> &'static str {
        match self {
            Level::Exact => "exact: the same bytes, and nodes see a fixed x86-64-v3 machine",
            Level::Repeatable => {
                "repeatable: the same bytes on this machine, whose processor cannot be hidden"
            }
            Level::Virtual => "virtual: the bytes may differ next time, as the warnings say",
        }
    }
}

/// What virtual time was like for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualTime {
    /// How far the run can be repeated.
    pub level: Level,
    /// How many processors they were told they may use.
    pub processors: u32,
}

/// What belongs to this one execution.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunInfo {
    /// The command that runs this again.
    pub command: String,
    /// When it began, UTC.
    pub started: String,
    /// How long it took, seconds.
    pub wall_s: f64,
    /// Where its files are; none if it kept none.
    pub directory: Option<PathBuf>,
    /// Its page, to open in a browser; none if it was not drawn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<PathBuf>,
    /// Whether its history, messages and nodes' files were not kept: see
    /// `--keep`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dropped: bool,
    /// What could not be drawn of it and why: no part of the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_drawn: Vec<String>,
    /// The nodes' traces, put together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace: Option<Traced>,
    /// Of programs in virtual time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_time: Option<VirtualTime>,
    /// The program's version.
    pub swelkie: String,
    /// `linux x86_64, 2 cores`
    pub host: String,
}

impl Report {
    /// The report of a run that has begun and is not over: unknown. It stands in the
    /// run's directory until the run ends, and stays there if Swelkie is killed.
    #[must_use]
    pub fn begun(plan: PlanSummary, run: RunInfo) -> Report {
        Report {
            version: 1,
            validity: Validity::Unknown,
            headline: "the run is not over: it is in progress, or Swelkie was killed".to_owned(),
            exit_status: 2,
            plan,
            anomalies: Vec::new(),
            causes: Vec::new(),
            carried: None,
            offences: Vec::new(),
            warnings: Vec::new(),
            figures: Figures::default(),
            faults: Vec::new(),
            milestones: Milestones::default(),
            links: Vec::new(),
            run,
        }
    }

    /// Reads a `results.json`.
    ///
    /// # Errors
    /// If it is none, or one of a newer version.
    pub fn from_json(json: &[u8]) -> Result<Report, serde_json::Error> {
        let json = str::from_utf8(json).map_err(serde::de::Error::custom)?;
        let mut report: Report = serde_json::from_str(json)?;
        if report.version > 1 {
            let text = format!(
                "it has version {}, and this Swelkie reads version 1",
                report.version
            );
            return Err(serde::de::Error::custom(text));
        }
        if report.causes.is_empty() {
            report.causes = by_kind(Vec::new(), &report.anomalies, &report.figures);
        }
        if let Ok(workload) =
            swelkie_workloads::registry::build(&report.plan.workload, &Default::default())
        {
            catalogue(&*workload).restore(&mut report.figures);
        }
        Ok(report)
    }

    /// For tests: does nothing if every promise was kept.
    ///
    /// # Panics
    /// If not, with the verdict, what is behind it, and where the run's page is.
    #[track_caller]
    pub fn assert_valid(&self) {
        if self.exit_status == 0 {
            return;
        }
        let causes = self
            .causes
            .iter()
            .map(|cause| format!("\n  {}", cause.text));
        let page = self.run.report.as_ref().or(self.run.directory.as_ref());
        let page = page.map(|path| format!("\n  report: {}", path.display()));
        let more: String = causes.chain(page).collect();
        panic!("{:?}: {}{more}", self.validity, self.headline);
    }

    /// Whether the run came to its end, whatever the verdict. If not, this is what stands in
    /// its directory while it is in progress, and stays if Swelkie is killed.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.milestones.end != Time::ZERO || self.exit_status != 2
    }
}
