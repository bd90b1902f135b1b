//! Renders the results of `swelkie hunt`, which searches many runs for failures. The terminal
//! output and the HTML page both have a table of causes, and then each cause with its minimized
//! run.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use maud::html;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::short_duration;
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::report::{Cause, Report};

use crate::advice;
use crate::counterexample::{self, Cluster};
use crate::page::{self, Attachments, Badge, Page, PageKind};
use crate::parts::{Block, Cell, Fact, Link, Mark, Medium, Section, Table, write_facts};
use crate::show::timeline;
use crate::summary::{SummaryWriter, warnings};

/// The results of a finished hunt.
pub struct HuntSummary {
    /// The name of the workload.
    pub workload: String,
    /// The name of a built-in node, or the path of a program.
    pub target: String,
    /// One sentence that says how many causes were found in how many runs.
    pub headline: String,
    /// A description of what the runs covered.
    pub coverage: String,
    /// A suggestion for making the search more effective.
    pub advice: Option<&'static str>,
    /// The aggregated warnings of all runs.
    pub warnings: Vec<String>,
    /// The seed from which the hunt started.
    pub seed: u64,
    /// The distinct causes of failure that were found.
    pub causes: Vec<HuntFinding>,
    /// The command that repeats the run of each unconfirmed failure, by the key of its cause.
    pub unconfirmed: BTreeMap<String, String>,
}

/// One distinct cause of failure that a hunt found.
pub struct HuntFinding {
    /// The [key](Cause::key) of the cause.
    pub key: String,
    /// Time from the start of the hunt until the cause was first found.
    pub found_after: Duration,
    /// Number of runs that failed with this cause.
    pub runs: u64,
    /// Descriptions of the size of the first failing run and of the minimized run.
    pub sizes: [String; 2],
    /// The command that continues shrinking, if shrinking did not finish.
    pub shrink_command: Option<String>,
    /// The command that runs the finding's regression test.
    pub regression_command: String,
    /// If the run was repeated to see how often it fails, the number of repetitions that failed
    /// again, and the total number of repetitions.
    pub reproduced: Option<(usize, usize)>,
    /// Sentences about the failure that no single run shows, such as the faults that it needs.
    pub notes: Vec<String>,
    /// The causes that were merged into this one. Each entry maps the command that shows a run to
    /// the keys of the merged causes in that run.
    pub related: BTreeMap<String, Vec<String>>,
    /// The report of the minimized run.
    pub report: Report,
}

/// The remark below a command whose `--recovery` is longer than the default.
const LONG_RECOVERY: &str = "(the long --recovery gives slow nodes time to catch up at the end)";

/// The description of a finding whose last run did not fail.
const NOT_REPRODUCED: &str =
    "The failure did not reproduce when the run was repeated; see `swelkie doctor audit`.";

impl HuntFinding {
    /// Returns the cause, its evidence and how to reproduce it.
    fn section(&self, medium: Medium) -> Section<'_> {
        let report = &self.report;
        let cause = report.causes.iter().find(|cause| cause.matches(&self.key));

        let mut title = String::new();
        let mut figure = None;
        if medium == Medium::Page {
            let runs = counted(self.runs, "run", "runs");
            title = format!(
                "in {runs}, first after {}",
                short_duration(self.found_after)
            );
            figure = cause
                .and_then(|cause| report.anomalies.get(*cause.anomalies.first()?))
                .and_then(|anomaly| counterexample::figure(anomaly, Cluster::from(report)));
        }

        let mut blocks = Vec::new();
        match cause {
            None => blocks.push(Block::Text(NOT_REPRODUCED.to_owned())),
            // Without a diagnosis, the description is the text of the anomaly, which a figure includes.
            Some(Cause { text: None, .. }) if figure.is_some() => {}
            Some(cause) => blocks.push(Block::Text(cause.description(&report.anomalies).into())),
        }
        if let Some(advice) = cause.and_then(|cause| advice::for_cause(report, cause)) {
            blocks.push(Block::Remark("likely cause", advice));
        }
        blocks.extend(figure.map(Block::Html));
        blocks.extend(self.notes.iter().map(|note| Block::Remark("note", note)));
        blocks.push(Block::Facts(self.facts(medium)));

        let link = report.run.report.clone().map(Link::File);
        Section {
            name: self.key.clone(),
            label: Cell::marked(&self.key, Mark::Failed).linked(link),
            title,
            blocks,
        }
    }

    fn facts(&self, medium: Medium) -> Vec<Fact> {
        let Report { run, spec, .. } = &self.report;
        let [original, shrunk] = &self.sizes;
        let mut size = original.clone();
        if shrunk != original {
            size += &format!(" → {shrunk}");
        }
        let mut facts = match &self.shrink_command {
            None => vec![Fact::new("minimized", size)],
            Some(command) => vec![
                Fact::new("size", size + " (shrinking stopped early)"),
                Fact::command("shrink", command),
            ],
        };

        if !run.command.is_empty() {
            facts.push(Fact::command("reproduce", &run.command));
        }
        if spec.recovery > Some(RunSpec::default().recovery().timeout) {
            facts.push(Fact::new("", LONG_RECOVERY));
        }
        if let Some((failed, runs)) = self.reproduced {
            let mode = if spec.sim() { "simulated" } else { "live" };
            facts.push(Fact::new(
                "reproduced",
                format!("in {failed} of {runs} {mode} runs"),
            ));
        }
        if let Some(command) = timeline::command(&self.report) {
            facts.push(Fact::command("timeline", command));
        }
        facts.push(Fact::command("regression", &self.regression_command));
        // A page has a link instead.
        if let (Some(file), Medium::Terminal) = (&run.report, medium) {
            facts.push(Fact::command("report", file.display()));
        }
        for (command, keys) in &self.related {
            facts.push(Fact::new("related", keys.join(", ")));
            facts.push(Fact::command("", command));
        }
        facts
    }
}

impl HuntSummary {
    /// Writes the results of a hunt that took `duration` as terminal text.
    pub fn write(&self, out: &mut SummaryWriter, exit_status: ExitStatus, duration: Duration) {
        let verdict = self.badge(exit_status).paint(out);
        let duration = short_duration(duration);
        out.line(&format!("{verdict}: {} ({duration})", self.headline));

        self.table(Medium::Terminal).write(out);
        for finding in &self.causes {
            out.blank_line();
            finding.section(Medium::Terminal).write(out);
        }
        warnings(out, &self.warnings);
        out.blank_line();
        write_facts(out, &self.facts());
    }

    /// Returns the page of a hunt that took `duration`. Its links to the minimized runs are
    /// relative, so the page must be saved two levels below `store`.
    #[must_use]
    pub fn page(&self, store: &Path, exit_status: ExitStatus, duration: Duration) -> Page {
        let mut facts = vec![
            Fact::new("workload", &self.workload),
            Fact::new("program", &self.target),
            Fact::new("took", short_duration(duration)),
        ];
        facts.extend(self.facts());

        let body = html! {
            @if self.causes.len() > 1 {
                (page::section("findings", "Findings", self.table(Medium::Page).render(Some(store))))
            }
            @for finding in &self.causes { (finding.section(Medium::Page).render(store)) }
            (page::warnings(&self.warnings))
        };
        Page {
            kind: PageKind::Hunt,
            attachments: Attachments::default(),
            badge: Some(self.badge(exit_status)),
            subject: format!("{} on {}", self.workload, self.target),
            headline: self.headline.clone(),
            facts,
            body,
        }
    }

    fn badge(&self, exit_status: ExitStatus) -> Badge {
        if self.causes.is_empty() {
            Badge::for_exit_status(exit_status)
        } else {
            Badge::Failed
        }
    }

    /// Returns a table with one row per finding.
    fn table(&self, medium: Medium) -> Table {
        let mut rows = Vec::new();
        for finding in &self.causes {
            let link = Link::Section(finding.key.clone());
            let smallest = match medium {
                Medium::Terminal => "",
                Medium::Page => &finding.sizes[1],
            };
            rows.push(vec![
                Cell::marked(&finding.key, Mark::Failed).linked(Some(link)),
                smallest.into(),
                short_duration(finding.found_after).into(),
                grouped(finding.runs).into(),
            ]);
        }
        Table::new(
            &["cause", "smallest failing run"],
            &["found after", "runs"],
            &rows,
        )
    }

    fn facts(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        for (key, command) in &self.unconfirmed {
            facts.push(Fact::new("unconfirmed", key));
            facts.push(Fact::command("reproduce", command));
        }
        facts.push(Fact::new("coverage", &self.coverage));
        facts.extend(self.advice.map(|advice| Fact::new("advice", advice)));
        facts.push(Fact::new("seed", self.seed));
        facts
    }
}
