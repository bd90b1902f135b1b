//! The report of a run: the contents of `results.json` and the source of the terminal summary.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use swelkie_checkers::catalog::METRICS_VERSION;
use swelkie_checkers::node_assertions::NodeAssertion;
use swelkie_checkers::set::{ACKNOWLEDGED_LOST, Whereabouts};
use swelkie_checkers::{Anomaly, AnomalyKind, Metrics, TimeRange, Validity};
use swelkie_engine::{EventCount, FaultRecord, Milestones, ViolationKind};
use swelkie_faults::FaultKind;
use swelkie_spec::RunSpec;

use crate::baseline::Changes;
pub use crate::cause::{Cause, Reason, format_count};
pub use crate::offset_mistake::OffsetMistake;
pub use crate::warning::{Warning, WarningKind};
use crate::{ExitStatus, migration};

/// The format version of `results.json` that this crate writes and reads.
pub const VERSION: u32 = 5;

/// An error from [`Report::from_json`].
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    /// The input is not UTF-8.
    #[error(transparent)]
    Utf8(#[from] std::str::Utf8Error),
    /// The input is not the JSON of a report.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// The report has a format version other than [`VERSION`].
    #[error("unsupported format version {0}, expected version {VERSION}")]
    UnsupportedVersion(u32),
}

/// The part of a report that every format version has.
#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

fn check_version(version: u32) -> Result<(), ParseError> {
    if version != VERSION {
        return Err(ParseError::UnsupportedVersion(version));
    }
    Ok(())
}

/// The report of a run, which is serialized as `results.json`.
///
/// The documented fields are the main results, and [`Report::to_json`] returns the complete report.
/// In simulation, the results are deterministic for a given seed, except for the `run` object with
/// its wall times and paths.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The format version, [`VERSION`].
    #[doc(hidden)]
    pub version: u32,
    /// `true` for the [placeholder](Report::in_progress) of a run that has not finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[doc(hidden)]
    pub in_progress: bool,
    /// The verdict.
    pub validity: Validity,
    /// A one-line summary of the verdict.
    pub headline: String,
    /// The exit status. It differs from the verdict if no node started or the run was interrupted.
    pub exit_status: ExitStatus,
    /// The verdict of the workload's checker alone, or `None` if the workload did not start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub workload_verdict: Option<WorkloadVerdict>,
    /// The specification of the run, from which it can be repeated or shrunk.
    ///
    /// The workload, mode, node names, time limit, rate, latency and seed are always set. Input
    /// files are the store's copies. Relative paths refer to the directory in which the run started.
    pub spec: RunSpec,
    /// The number of faults in the schedule, which is known before the run starts.
    #[doc(hidden)]
    pub planned_faults: usize,
    /// The anomalies, most informative first.
    pub anomalies: Vec<Anomaly>,
    /// The excused anomalies that have no bearing on the verdict. An excused anomaly that makes the
    /// verdict unknown is listed in `anomalies` instead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub excused: Vec<Anomaly>,
    /// The anomalies, grouped by root cause.
    pub causes: Vec<Cause>,
    /// The message fields that the paths of values are based on, or `None` if the journal
    /// was not analyzed or there is a `route_doubt`.
    #[doc(hidden)]
    pub propagation: Option<ValueSource>,
    /// The reason why the reads rule out following the values through the messages, if they do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub route_doubt: Option<RouteDoubt>,
    /// The reasons why the times at which some values arrived are ranges.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[doc(hidden)]
    pub range_causes: BTreeSet<RangeCause>,
    /// The state of each value on each node, in the workloads that add values to a set.
    #[serde(default, skip_serializing_if = "Whereabouts::is_empty")]
    #[doc(hidden)]
    pub values: Whereabouts,
    /// The assertions that the nodes reported or declared, ordered by kind and name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[doc(hidden)]
    pub assertions: Vec<NodeAssertion>,
    /// The non-fatal protocol violations.
    #[doc(hidden)]
    pub violations: Vec<ViolationReport>,
    /// Caveats about the verdict and the metrics.
    pub warnings: Vec<Warning>,
    /// The [version](METRICS_VERSION) of the rules by which the run was measured.
    #[serde(default)]
    #[doc(hidden)]
    pub metrics_version: u32,
    /// The metrics, by name.
    pub metrics: Metrics,
    /// `true` if the run ended before its recovery period did, while nodes were still gossiping.
    /// The `net.servers` metrics are then lower bounds of those that Maelstrom would report.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[doc(hidden)]
    pub still_sending: bool,
    /// The times of the last gossip before the progress phase, which follows the final reads. They
    /// are not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub last_gossip: LastGossip,
    /// Each kind of request that the clients sent, and whether the cluster ever served it, if only
    /// in the progress phase or with a correct error. This field is not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub served_requests: BTreeMap<String, bool>,
    /// The planned faults and their effects.
    #[doc(hidden)]
    pub faults: Vec<FaultRecord>,
    /// The names of the required faults that never fired. They are not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub unfired_faults: Vec<String>,
    /// The kinds of fault that were tried, but tested nothing, each with the reason. A hunt (a
    /// search for failures over many runs) combines these across its runs. They are not stored.
    #[serde(skip)]
    #[doc(hidden)]
    pub ineffective_kinds: BTreeMap<FaultKind, String>,
    /// The times at which the phases of the run started and ended.
    #[doc(hidden)]
    pub milestones: Milestones,
    /// The traffic on each link between nodes and services.
    #[doc(hidden)]
    pub links: Vec<LinkReport>,
    /// The traffic between nodes and services, by the `type` of the messages.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[doc(hidden)]
    pub message_types: BTreeMap<String, MessageTotals>,
    /// The comparison with `--baseline`, if the run was the only one of its command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub baseline: Option<Changes>,
    /// Details of this execution, such as the host, wall-clock times and paths.
    #[doc(hidden)]
    pub run: RunInfo,
}

/// The verdict on the property of a workload, such as linearizability.
///
/// As in Maelstrom, it disregards liveness, availability, protocol violations, assertions and the
/// user's checker. It is unknown if the run ended early, or if nothing was written or read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadVerdict {
    /// The outcome.
    pub validity: Validity,
    /// The kinds of the anomalies that the workload's checker reported.
    pub anomaly_kinds: BTreeSet<String>,
}

/// The message fields that a propagation analysis extracted values from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueSource {
    /// `true` if the fields are known, and `false` if they were inferred.
    pub exact: bool,
    /// The message type and key path of each field, such as `gossip.messages[]`.
    pub carriers: Vec<String>,
    /// The same fields by number, if they were inferred, so that a report need not infer them again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<MessageField>,
    /// `true` if the inference may have mistaken a field for a carrier of values, or missed one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ambiguous: bool,
    /// `true` if the reads have changed which delivery counts. The analysis can otherwise be repeated
    /// without them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub corrected: bool,
    /// `true` if values may have arrived before their paths say, in a field that may be a digest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub upper_bounds: bool,
}

/// A place in which messages can hold values. Message types and key paths are numbered in the order
/// in which they first occur between the nodes and services of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MessageField {
    /// The number of the message type, such as `gossip`.
    pub message_type: u32,
    /// The number of the key path, such as `messages[]`.
    pub path: u32,
}

/// The reason why the messages of a run do not show how its values spread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum RouteDoubt {
    /// A node returned a value before any message was seen to deliver it. That happens with ranges
    /// or shared files, but also with plain values if a node falls behind with its messages.
    #[error("Swelkie could not tell which messages carried the values")]
    Unreadable,
    /// A field may be a digest, which lists values without delivering them.
    #[error("several message fields list the values, and too few reads show which delivers them")]
    TooFewReads,
    /// The times of the deliveries would only measure how often the clients read.
    #[error("many values reached a node only while it was answering a read")]
    OnDemand,
    /// Something other than the recognized messages decides when a node has a value.
    #[error("nodes often returned a value only some time after the message that listed it")]
    Delayed,
    /// Any of the other doubts, in a run with [heavy traffic](Report::has_heavy_traffic). Nodes that
    /// fall behind with their messages can cause each of them.
    #[error("the reads do not show which of the many messages delivered each value")]
    HeavyTraffic,
}

/// The reason why the time at which a value arrived at a node is a range.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error,
)]
#[serde(rename_all = "kebab-case")]
pub enum RangeCause {
    /// Only the reads bound the time.
    #[error("Swelkie could not follow the values")]
    Unfollowed,
    /// Several fields listed the value, and no read shows which of them delivered it.
    #[error("a message field may be a digest")]
    Digest,
    /// A read lacked some value well after its delivery.
    #[error("a node may apply messages late")]
    Late,
    /// The node may not have had the time to store the value.
    #[error("a node went down right after a delivery")]
    Restart,
    /// The node may have lacked the value while it did not answer.
    #[error("a node refused a read or let it time out")]
    UnansweredRead,
}

impl RangeCause {
    /// Joins the descriptions of `causes`. Returns `None` if there are none.
    #[must_use]
    pub fn describe(causes: &BTreeSet<RangeCause>) -> Option<String> {
        let texts: Vec<String> = causes.iter().map(RangeCause::to_string).collect();
        (!texts.is_empty()).then(|| texts.join(", and "))
    }
}

/// The times at which gossip last happened, in nanoseconds since the start of the run.
#[derive(Clone, Copy, Debug, Default)]
pub struct LastGossip {
    /// The last message between nodes and services.
    pub sent: Option<u64>,
    /// The last delivery of a value that was new to its recipient, if propagation was analyzed.
    pub learned: Option<u64>,
}

/// The protocol violations of one kind by one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ViolationReport {
    /// The kind of violation.
    pub kind: ViolationKind,
    /// The name of the node.
    pub node: String,
    /// The number of occurrences.
    pub count: u64,
    /// The time of the first occurrence, in nanoseconds since the start of the run.
    pub first_ns: u64,
    /// A description of the first occurrence, with the expected behavior and advice.
    pub description: String,
    /// The end of the node's stderr, if it may explain the violation.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub stderr_tail: String,
    /// For a dead thread, the lines that introduce `stderr_tail`. They say when the thread died, and
    /// quote the last message before that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
    /// `true` if an anomaly already quotes the description, for example as the reason for a startup
    /// timeout.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub quoted: bool,
    /// `true` if Maelstrom could run this test, and may fail it because of the violation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_in_maelstrom: bool,
}

impl ViolationReport {
    /// Returns the lines that are shown below the description: the context, and then the node's
    /// stderr. They are not escaped.
    pub fn evidence(&self) -> impl Iterator<Item = &str> {
        let context = self.context.as_deref().unwrap_or_default();
        context.lines().chain(self.stderr_tail.lines())
    }

    /// Returns the kinds of those `violations` that Maelstrom may reject.
    #[must_use]
    pub fn rejected_by_maelstrom(violations: &[ViolationReport]) -> Vec<&str> {
        let mut kinds: Vec<&str> = violations
            .iter()
            .filter(|violation| violation.fails_in_maelstrom)
            .map(|violation| violation.kind.as_str())
            .collect();
        kinds.dedup();
        kinds
    }
}

/// A line that a node wrote to stderr.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LogLine {
    /// The name of the node.
    pub node: String,
    /// The line, truncated and escaped for display.
    pub text: String,
    /// `true` if the node logged the line after the test, when its stdin was closed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_shutdown: bool,
}

/// The traffic on one directed link.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LinkReport {
    /// The sender.
    pub src: String,
    /// The recipient.
    pub dest: String,
    /// The number of messages.
    pub messages: u64,
    /// The total size of their bodies, in bytes.
    pub bytes: u64,
}

/// The traffic of one type of message.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct MessageTotals {
    /// The number of messages.
    pub messages: u64,
    /// The total size of their bodies, in bytes.
    pub bytes: u64,
}

/// A file that merges the traces of a run's nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergedTrace {
    /// The path of the file.
    pub file: PathBuf,
    /// A one-line summary of the trace.
    pub description: String,
}

impl MergedTrace {
    /// The name of the file in the run's directory.
    pub const FILE_NAME: &str = "flame.svg";
}

/// The degree to which a simulation of external programs is deterministic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Determinism {
    /// The run is reproducible, and the programs could not observe the host machine.
    Exact,
    /// The run is reproducible on this machine.
    SameMachine,
    /// The run used virtual time, but may not be reproducible. The warnings give the reason.
    BestEffort,
}

impl Determinism {
    /// Returns a description of the guarantee, for the terminal summary.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Determinism::Exact => "exact: reproducible, and nodes see a fixed x86-64-v3 machine",
            Determinism::SameMachine => "reproducible on this machine (nodes can observe its CPU)",
            Determinism::BestEffort => "not guaranteed: another run may differ",
        }
    }
}

/// Details of a simulation of external programs in virtual time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualTime {
    /// The degree to which the run is deterministic.
    pub determinism: Determinism,
    /// The number of processors reported to the programs.
    pub processors: u32,
    /// `true` if `--explore` has paused a thread of a node that has several.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused_threads: bool,
    /// The directories, such as `/run`, that should have been private to each node, but were
    /// shared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shared_directories: Vec<PathBuf>,
    /// The path at which the programs saw the files of the run.
    pub run_directory: PathBuf,
    /// Some of the files that the programs have left elsewhere on the host.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_behind: BTreeMap<String, FileChange>,
}

impl VirtualTime {
    /// The largest number of files in [`VirtualTime::left_behind`].
    pub const MAX_LEFT_BEHIND: usize = 20;
}

/// The effect of a run on a file of the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileChange {
    /// The file did not exist before the run.
    Created,
    /// The file existed before the run.
    Modified,
}

/// The inputs that simulated programs got from the host, and not from the run's specification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostInputs {
    /// The environment variables that the programs inherited. The value is `None` if `--env` named
    /// the variable, because it may be a secret.
    pub variables: BTreeMap<String, Option<String>>,
    /// The absolute paths in `variables` that did not exist.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub missing_paths: BTreeSet<String>,
    /// A digest of each program, of each file that an argument names, and of the initial data, by
    /// absolute path. The map is empty with `--no-store` or `--keep none`.
    pub files: BTreeMap<String, String>,
    /// The effective user ID.
    pub user: u32,
    /// The release of Linux.
    pub kernel: String,
    /// The model of the host's CPU, or `None` if the programs saw the simulated one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visible_cpu: Option<String>,
}

/// The names of a suite and of one of its tests.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SuiteTest {
    /// The name of the suite.
    pub suite: String,
    /// The name of the test.
    pub test: String,
}

/// Details of one execution, which can differ between runs with the same seed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunInfo {
    /// The command that reproduces the run.
    pub command: String,
    /// The command that runs the same test live, if the run reached a limit of the simulator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live_command: Option<String>,
    /// The name by which the user started Swelkie, such as `target/debug/swelkie`. The commands that
    /// are printed for this run start with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// `true` if `builtin` names a node that the user registered, and not one of Swelkie's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub custom_node: bool,
    /// `true` if the nodes got their arguments exactly as recorded, so that a replay must not look
    /// for files of those names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_resolved_args: bool,
    /// `true` if `builtin` names a node that ignores the topology of the run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_topology: bool,
    /// `true` if a node sent a message to another node that is not its neighbor in the topology.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub left_topology: bool,
    /// Descriptions of the network's conditions that last for the whole run, such as
    /// `loss 1% between nodes`. They come from `--loss`, or from the schedule's `[network]` table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub link_conditions: Vec<String>,
    /// `true` if one of those conditions is a loss of 100%.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_total_loss: bool,
    /// The start time, in UTC.
    pub started: String,
    /// The nanoseconds by which the start followed `started`, which has only whole seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_subsec_ns: Option<u32>,
    /// The test that the run belongs to, if it is part of a suite or a comparison.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suite_test: Option<SuiteTest>,
    /// `true` if the run's test expects another verdict than Valid, and the run has met that
    /// expectation, or `false` if it has not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_expected: Option<bool>,
    /// The reason why the run's suite reported it as skipped, although it had already started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
    /// The wall-clock duration in seconds, including the checks and the writing of files.
    pub wall_s: f64,
    /// The cost of the run in events. It is not stored.
    #[serde(skip)]
    pub events: EventCount,
    /// See [`swelkie_engine::FinishedRun::was_shortened`]. The field is not stored, because only
    /// `swelkie hunt` and `swelkie shrink` shorten runs, and they never store such a run.
    #[serde(skip)]
    pub was_shortened: bool,
    /// `true` if the run was stopped early, because it had violated safety. `swelkie hunt` and
    /// `swelkie shrink` also stop such a run while it waits for its nodes to recover. The reproduce
    /// command of that run executes the same events, but does not stop there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended_at_violation: bool,
    /// The run's directory, or `None` if the run was not stored.
    pub directory: Option<PathBuf>,
    /// The absolute path of the directory in which Swelkie was started, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_directory: Option<PathBuf>,
    /// The path of the HTML report, or `None` if it was not rendered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<PathBuf>,
    /// `true` if the history, journal and node files were discarded because of `--keep`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub records_discarded: bool,
    /// The size of the message journal without the replies to clients, in bytes. It is `None` until
    /// the run has finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal_bytes: Option<u64>,
    /// A simulated node that hung, if it is a compiled program that cannot print its own stacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hung_without_stacks: Option<String>,
    /// The last distinct log lines of the nodes that the first anomaly involves, up to the time of
    /// that anomaly.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub last_logs: Vec<LogLine>,
    /// Errors from rendering reports. They do not affect the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub render_errors: Vec<String>,
    /// The merged traces of the nodes, if tracing was enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace: Option<MergedTrace>,
    /// Details of the simulation, if external programs ran in virtual time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_time: Option<VirtualTime>,
    /// The inputs that came from the host, if external programs ran in virtual time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs: Option<HostInputs>,
    /// The options `faults` and `topology`, with the contents of their files in place of the paths.
    /// They are set for `--json`, whose output must be enough by itself to serve as a baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input_files: Option<Box<RunSpec>>,
    /// The version of Swelkie.
    pub swelkie: String,
    /// A description of the host, such as `linux x86_64, 2 cores`.
    pub host: String,
}

impl RunInfo {
    /// Returns the exact start time, or `None` if the stored one is malformed.
    #[must_use]
    pub fn start(&self) -> Option<SystemTime> {
        let nanos = self.started_subsec_ns.unwrap_or(0);
        Some(humantime::parse_rfc3339(&self.started).ok()? + Duration::from_nanos(nanos.into()))
    }
}

impl Report {
    /// Names the nodes that a value has to reach, such as `all nodes`.
    #[must_use]
    #[doc(hidden)]
    pub fn describe_recipients(&self) -> &'static str {
        if self.spec.sensitivities.iter().flatten().next().is_some() {
            "all recipients"
        } else if self.values.nodes.iter().any(|node| !node.checked) {
            "all checked nodes"
        } else {
            "all nodes"
        }
    }

    /// Returns a `statistic`, such as `p50`, of the time until all nodes had a value. Returns `None`
    /// if no value reached all nodes.
    #[must_use]
    #[doc(hidden)]
    pub fn time_to_all(&self, statistic: &str) -> Option<TimeRange> {
        let name = format!(
            "{}.propagation.time-to-all.{statistic}",
            self.spec.workload()
        );
        self.metrics.get(&name)?.range()
    }

    /// Returns `true` if the run is invalid only because some values did not reach all nodes, which
    /// a probabilistic gossip rule accepts by design.
    #[must_use]
    #[doc(hidden)]
    pub fn only_lost_values(&self) -> bool {
        let mut kinds = self.anomalies.iter().map(|anomaly| &anomaly.kind);
        self.validity == Validity::Invalid && kinds.all(|kind| self.means_lost_value(kind))
    }

    /// Returns `true` if, in this run, an anomaly of this `kind` is a value that missed some nodes.
    #[must_use]
    #[doc(hidden)]
    pub fn means_lost_value(&self, kind: &AnomalyKind) -> bool {
        // Require the metric `ACKNOWLEDGED_LOST`, which exists only in the workloads that add
        // values to a set. Other workloads also report the anomaly `lost`, but there it means that
        // a database lost a write.
        let count = format!("{}.{ACKNOWLEDGED_LOST}", self.spec.workload());
        matches!(kind, AnomalyKind::Lost | AnomalyKind::Partial)
            && self.metrics.get(&count).is_some()
    }

    /// Returns the warnings that summaries and reports show, which are all but those about a
    /// [restricted machine](WarningKind::RestrictedMachine).
    #[must_use]
    #[doc(hidden)]
    pub fn shown_warnings(&self) -> Vec<&Warning> {
        self.warnings
            .iter()
            .filter(|warning| warning.kind != WarningKind::RestrictedMachine)
            .collect()
    }

    /// Returns `true` if the run has a warning of this `kind`.
    #[must_use]
    #[doc(hidden)]
    pub fn has_warning(&self, kind: WarningKind) -> bool {
        self.warnings.iter().any(|warning| warning.kind == kind)
    }

    /// Returns `true` if the run had a message storm, or got the warning about heavy traffic. Nodes
    /// that drown in messages fail in many ways, so nothing should then guess at another cause.
    #[must_use]
    #[doc(hidden)]
    pub fn has_heavy_traffic(&self) -> bool {
        let mut anomalies = self.anomalies.iter();
        anomalies.any(|anomaly| anomaly.kind == AnomalyKind::MessageStorm)
            || self.has_warning(WarningKind::HeavyTraffic)
    }

    /// Creates the placeholder report of a run that has just started. Its verdict is unknown.
    ///
    /// The placeholder is stored until the run ends, and remains if Swelkie is killed.
    #[must_use]
    #[doc(hidden)]
    pub fn in_progress(spec: RunSpec, run: RunInfo) -> Report {
        Report {
            version: VERSION,
            in_progress: true,
            validity: Validity::Unknown,
            headline: "the run has not finished: it is in progress, or Swelkie was killed"
                .to_owned(),
            exit_status: ExitStatus::Inconclusive,
            workload_verdict: None,
            spec,
            planned_faults: 0,
            anomalies: Vec::new(),
            excused: Vec::new(),
            causes: Vec::new(),
            propagation: None,
            route_doubt: None,
            range_causes: BTreeSet::new(),
            values: Whereabouts::default(),
            assertions: Vec::new(),
            violations: Vec::new(),
            warnings: Vec::new(),
            metrics_version: METRICS_VERSION,
            metrics: Metrics::default(),
            still_sending: false,
            last_gossip: LastGossip::default(),
            served_requests: BTreeMap::new(),
            unfired_faults: Vec::new(),
            faults: Vec::new(),
            ineffective_kinds: BTreeMap::new(),
            milestones: Milestones::default(),
            links: Vec::new(),
            message_types: BTreeMap::new(),
            baseline: None,
            run,
        }
    }

    /// Returns the contents of `results.json`, without the final newline.
    ///
    /// # Errors
    /// Returns an error if a path is not UTF-8.
    pub fn to_json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self)
    }

    /// Parses the contents of `results.json`.
    ///
    /// # Errors
    /// Returns an error if the input is not a report, or if its version is not [`VERSION`].
    #[doc(hidden)]
    pub fn from_json(json: &[u8]) -> Result<Report, ParseError> {
        let json = str::from_utf8(json)?;
        let mut report: Report = match serde_json::from_str(json) {
            Ok(report) => report,
            Err(error) => {
                // A report of another version may fail to parse. Check the version first, because
                // that gives the more helpful error.
                if let Ok(Versioned { version }) = serde_json::from_str(json) {
                    check_version(version)?;
                }
                return Err(error.into());
            }
        };
        check_version(report.version)?;
        migration::add_ranges(&mut report);
        Ok(report)
    }

    /// Returns the names of the nodes.
    #[must_use]
    pub fn nodes(&self) -> &[String] {
        self.spec.nodes.as_deref().unwrap_or_default()
    }

    /// Returns the shell command that reproduces the run.
    #[must_use]
    pub fn command(&self) -> &str {
        &self.run.command
    }

    /// Returns the directory with the files of the run, or `None` if the run was not stored.
    #[must_use]
    pub fn directory(&self) -> Option<&Path> {
        self.run.directory.as_deref()
    }

    /// Asserts that the run is valid. Intended for tests.
    ///
    /// # Panics
    /// Panics if it is not. The message contains the headline, the causes, the seed, the command
    /// that reproduces the run, and the report's path.
    #[track_caller]
    pub fn assert_valid(&self) {
        if self.exit_status == ExitStatus::Success {
            return;
        }
        let mut message = format!("{:?}: {}", self.validity, self.headline);
        for cause in &self.causes {
            let _ = write!(message, "\n  {}", cause.description(&self.anomalies));
        }
        let _ = write!(message, "\n  seed: {}", self.spec.seed().0);
        let _ = write!(message, "\n  reproduce: {}", self.run.command);
        if let Some(path) = self.run.report.as_ref().or(self.run.directory.as_ref()) {
            let _ = write!(message, "\n  report: {}", path.display());
        }
        panic!("{message}");
    }

    /// Returns the first line of the first anomaly of the cause with this `key`, if it lists one.
    #[must_use]
    #[doc(hidden)]
    pub fn example_of(&self, key: &str) -> Option<&str> {
        let cause = self.causes.iter().find(|cause| cause.matches(key))?;
        let first = self.anomalies.get(*cause.anomalies.first()?)?;
        match first.omitted {
            Some(_) => None,
            None => first.text.lines().next(),
        }
    }

    /// Returns the causes that make the run invalid, most important first.
    ///
    /// An invalid run can also have causes that alone would only make it unknown.
    #[doc(hidden)]
    pub fn invalidating_causes(&self) -> impl Iterator<Item = &Cause> {
        self.causes.iter().filter(|cause| {
            let mut listed = cause
                .anomalies
                .iter()
                .filter_map(|&index| self.anomalies.get(index));
            // A report lists only the first few missing values as anomalies. A cause may therefore
            // have no listed anomalies, because it explains only missing values that were left out.
            // Such a cause counts too.
            let is_conclusive =
                cause.anomalies.is_empty() || listed.any(|anomaly| !anomaly.inconclusive);
            self.exit_status == ExitStatus::Failure && is_conclusive
        })
    }

    /// Returns `true` if the run finished with any verdict, and `false` for a placeholder report.
    #[must_use]
    #[doc(hidden)]
    pub fn is_finished(&self) -> bool {
        !self.in_progress
    }

    /// Returns `true` if the report says when the run ended. Otherwise, only the records can tell:
    /// the run has not finished, or was interrupted before its milestones were recorded.
    #[must_use]
    #[doc(hidden)]
    pub fn has_known_end(&self) -> bool {
        let is_abandoned = self.exit_status.is_interrupted() && self.milestones.end.nanos() == 0;
        self.is_finished() && !is_abandoned
    }
}
