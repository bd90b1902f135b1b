//! Renders the results of `swelkie hunt`, which searches many runs for failures. The terminal
//! output and the HTML page both have a table of causes, and then each cause with its minimized
//! run.

mod page;

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie_protocol::text::grouped;
use swelkie_protocol::units::short_duration;
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::report::{Cause, Report};

use crate::advice;
use crate::show::timeline;
use crate::summary::{BAD, GOOD, SummaryWriter, UNDECIDED, safe, warnings};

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

const COLUMNS: [&str; 3] = ["cause", "found after", "runs"];

impl HuntFinding {
    fn row(&self) -> [String; 3] {
        [
            safe(&self.key),
            short_duration(self.found_after),
            grouped(self.runs),
        ]
    }

    /// Returns the cause in the minimized run, or `None` if that run does not have it.
    fn cause(&self) -> Option<&Cause> {
        self.report
            .causes
            .iter()
            .find(|cause| cause.matches(&self.key))
    }

    /// Returns the lines that describe the failure.
    fn description(&self) -> Vec<String> {
        let Some(cause) = self.cause() else {
            return vec![
                "The failure did not reproduce when the run was repeated; see `swelkie doctor audit`.".into(),
            ];
        };

        let description = cause.description(&self.report.anomalies);
        description.lines().map(safe).collect()
    }

    /// Returns advice about the likely bug, if there is any for this cause.
    fn advice(&self) -> Option<&'static str> {
        advice::for_cause(&self.report, self.cause()?)
    }

    fn frequency(&self) -> Option<String> {
        let (failed, runs) = self.reproduced?;
        let mode = if self.report.spec.sim() {
            "simulated"
        } else {
            "live"
        };
        Some(format!("in {failed} of {runs} {mode} runs"))
    }

    /// Returns `true` if shrinking finished.
    fn is_minimized(&self) -> bool {
        self.shrink_command.is_none()
    }

    fn size_label(&self) -> &'static str {
        if self.is_minimized() {
            "minimized"
        } else {
            "size"
        }
    }

    /// Describes the size of the run before and after shrinking.
    fn size_reduction(&self) -> String {
        let [original, shrunk] = &self.sizes;
        let mut text = safe(original);
        if shrunk != original {
            text.push_str(" → ");
            text.push_str(&safe(shrunk));
        }
        if !self.is_minimized() {
            text.push_str(" (shrinking stopped early)");
        }
        text
    }

    /// Writes the cause, the size of its run and how to reproduce it as terminal text.
    fn write(&self, out: &mut SummaryWriter) {
        out.line(&out.paint(&safe(&self.key), BAD));
        for line in self.description() {
            out.wrapped(&format!("  {line}"), 4);
        }
        if let Some(advice) = self.advice() {
            out.wrapped(&format!("  likely cause: {advice}"), 4);
        }
        for note in &self.notes {
            out.wrapped(&format!("  note: {}", safe(note)), 4);
        }

        out.fact(self.size_label(), &self.size_reduction());
        if let Some(command) = &self.shrink_command {
            out.fact_unwrapped("shrink", &safe(command));
        }

        if !self.report.run.command.is_empty() {
            out.fact_unwrapped("reproduce", &safe(&self.report.run.command));
        }
        if self.report.spec.recovery > Some(RunSpec::default().recovery().timeout) {
            out.fact("", LONG_RECOVERY);
        }
        if let Some(frequency) = self.frequency() {
            out.fact("reproduced", &frequency);
        }
        if let Some(command) = timeline::command(&self.report) {
            out.fact_unwrapped("timeline", &safe(&command));
        }
        out.fact_unwrapped("regression", &safe(&self.regression_command));
        if let Some(file) = &self.report.run.report {
            out.fact_unwrapped("report", &safe(&file.display().to_string()));
        }
        for (command, keys) in &self.related {
            out.fact("related", &safe(&keys.join(", ")));
            out.fact_unwrapped("", &safe(command));
        }
    }
}

impl HuntSummary {
    /// Writes the results of a hunt that took `duration` as terminal text.
    pub fn write(&self, out: &mut SummaryWriter, exit_status: ExitStatus, duration: Duration) {
        let verdict = if !self.causes.is_empty() {
            out.paint("FAILED", BAD)
        } else if exit_status == ExitStatus::Success {
            out.paint("Passed", GOOD)
        } else {
            out.paint("INCOMPLETE", UNDECIDED)
        };
        let duration = short_duration(duration);
        out.line(&format!("{verdict}: {} ({duration})", self.headline));

        if !self.causes.is_empty() {
            let mut rows = vec![COLUMNS.map(String::from).to_vec()];
            rows.extend(self.causes.iter().map(|finding| finding.row().to_vec()));
            out.blank_line();
            out.table(1, &rows);
        }
        for finding in &self.causes {
            out.blank_line();
            finding.write(out);
        }
        warnings(out, &self.warnings);
        for (key, command) in &self.unconfirmed {
            out.blank_line();
            out.fact("unconfirmed", &safe(key));
            out.fact_unwrapped("reproduce", &safe(command));
        }

        out.blank_line();
        out.fact("coverage", &self.coverage);
        if let Some(advice) = self.advice {
            out.fact("advice", advice);
        }
        out.fact("seed", &self.seed.to_string());
    }
}
