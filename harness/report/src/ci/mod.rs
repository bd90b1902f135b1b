//! Output for CI systems: JUnit XML, GitHub annotations and job summaries, and collapsible log
//! sections.
//!
//! ```text
//!   Results ─┬─► junit ──────────────► junit.xml        GitHub Actions, GitLab, Jenkins
//!   one Case ├─► annotations ────────► step log         GitHub
//!   per run  ├─► job_summary ────────► $GITHUB_STEP_SUMMARY
//!            └─► Provider::section ──► job log          GitHub, GitLab
//! ```
//!
//! Only [`Attachments`] and [`Case::file`] read files, and only [`write_junit`] writes one.
//!
//! Every output can contain text from nodes, so each renderer escapes it for its format. Node
//! output never becomes a tag, a link, a workflow command or an attachment.

mod attachments;
mod github;
mod gitlab;
mod junit;
mod junit_file;
mod markdown;
mod source_file;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::time::Duration;

use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::Validity;
use swelkie_checkers::catalog::is_key_metric;
use swelkie_engine::FaultRecord;
use swelkie_faults::Origin;
use swelkie_protocol::text::{list, truncate_bytes};
use swelkie_store::ExitStatus;
use swelkie_store::archive::Archive;
use swelkie_store::regular_file;
use swelkie_store::report::Report;

pub use attachments::{Attachments, StderrTail};
pub use junit_file::junit;
pub use markdown::{SUMMARY_LIMIT, job_summary};

/// The message for a command that is still running, or that ended early.
pub const UNFINISHED: &str = "the command did not finish, so its results are incomplete";

/// The results of a group of runs.
#[derive(Clone, Debug, Default)]
pub struct Results {
    /// The name of the group: a workload such as `broadcast`, or the name of a suite file.
    pub name: String,
    /// One case per run, in reporting order.
    pub cases: Vec<Case>,
}

/// A test case as CI systems see it: one run, which may have been skipped or failed to start.
#[derive(Clone, Debug)]
pub struct Case {
    /// The JUnit test suite: the workload, or the name of a test in a suite file.
    pub suite: String,
    /// The workload and target, such as `broadcast.my_node_py`. See [`class_name`].
    pub class: String,
    /// The faults and seed, such as `kill, partition · seed 7`. The same seed gives the same name,
    /// so results can be compared between branches. In a suite, the name of the test comes first.
    pub name: String,
    /// The outcome of the run.
    pub outcome: CaseOutcome,
    /// Wall-clock duration of the run.
    pub duration: Duration,
    /// The expected verdict, and whether the run met it.
    pub expected: Expected,
}

/// The expected verdict of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Expected {
    /// The run is expected to be valid.
    #[default]
    Valid,
    /// Another verdict was expected, for example from a buggy node, and the run produced it.
    Met,
    /// Another verdict was expected, but the run did not produce it. Contains the explanation.
    Unmet(String),
}

/// The outcome of a [`Case`].
#[derive(Clone, Debug)]
pub enum CaseOutcome {
    /// The run was executed and has a report.
    Checked(Box<Report>),
    /// The run could not be started. Contains the reason.
    NotRun(String),
    /// The run was skipped, for example because the time budget ran out.
    Skipped {
        /// The reason, as a phrase.
        reason: String,
        /// The number of further skipped runs that have no case of their own.
        unlisted: u64,
    },
    /// The command or a shard has not finished, so the other cases are incomplete. Contains the message.
    Unfinished(String),
    /// Many runs that are reported as one case, such as all the runs that `swelkie hunt` tried.
    Aggregate {
        /// The overall result.
        status: Status,
        /// The result in one sentence.
        headline: String,
        /// The aggregated warnings of the runs.
        warnings: Vec<String>,
    },
}

/// The status that a CI system displays for a [`Case`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// The run was valid, or had the expected verdict.
    Passed,
    /// The run violated a property, or did not have the expected verdict.
    Failed,
    /// The run has no verdict: it was undecidable, was interrupted or could not start.
    Error,
    /// The run was skipped.
    Skipped,
}

impl From<ExitStatus> for Status {
    fn from(status: ExitStatus) -> Status {
        match status {
            ExitStatus::Success => Status::Passed,
            ExitStatus::Failure => Status::Failed,
            _ => Status::Error,
        }
    }
}

impl Status {
    /// Returns `true` if a CI system counts the case as failing.
    fn is_failure(self) -> bool {
        matches!(self, Status::Failed | Status::Error)
    }
}

impl Case {
    /// Creates a case from the report of a run.
    #[must_use]
    pub fn from_report(suite: impl Into<String>, report: Report) -> Case {
        Case {
            suite: suite.into(),
            class: class_name(report.spec.workload(), &report.spec.target()),
            name: format!("{} · seed {}", fault_summary(&report), report.spec.seed().0),
            duration: Duration::try_from_secs_f64(report.run.wall_s).unwrap_or_default(),
            outcome: CaseOutcome::Checked(Box::new(report)),
            expected: Expected::Valid,
        }
    }

    /// Creates a case for a run that could not be started.
    #[must_use]
    pub fn not_run(suite: &str, class: String, seed: u64, reason: String) -> Case {
        Case {
            suite: suite.to_owned(),
            class,
            name: format!("seed {seed}"),
            outcome: CaseOutcome::NotRun(reason),
            duration: Duration::ZERO,
            expected: Expected::Valid,
        }
    }

    /// Creates the error that stands for the missing results of an unfinished command.
    #[must_use]
    pub fn unfinished() -> Case {
        Case {
            suite: "swelkie".to_owned(),
            class: "swelkie.command".to_owned(),
            name: "unfinished".to_owned(),
            outcome: CaseOutcome::Unfinished(UNFINISHED.to_owned()),
            duration: Duration::ZERO,
            expected: Expected::Valid,
        }
    }

    /// Creates the case for an error that kept a command from starting or continuing its runs.
    #[must_use]
    pub fn command_error(reason: String) -> Case {
        Case {
            name: "error".to_owned(),
            outcome: CaseOutcome::NotRun(reason),
            ..Case::unfinished()
        }
    }

    /// Drops the parts of a passing run's report that no CI output uses. This bounds memory use in
    /// a series of runs, which may have 100,000 of them.
    pub fn compact(&mut self) {
        if self.status() == Status::Passed
            && let CaseOutcome::Checked(report) = &mut self.outcome
        {
            report.links = Vec::new();
            for fault in &mut report.faults {
                fault.affected_nodes.clear();
            }
            report.metrics.0.retain(|name, _| is_key_metric(name));
        }
    }

    /// Returns the status of the case.
    #[must_use]
    pub fn status(&self) -> Status {
        match &self.outcome {
            CaseOutcome::Checked(_) if self.expected == Expected::Met => Status::Passed,
            CaseOutcome::Checked(report) => match (report.exit_status, report.validity) {
                (ExitStatus::Success, _) if self.expected != Expected::Valid => Status::Failed,
                (ExitStatus::Success, Validity::Valid) => Status::Passed,
                // A violation that was found before an interrupt is still a failure.
                (ExitStatus::Failure | ExitStatus::Interrupted { .. }, Validity::Invalid) => {
                    Status::Failed
                }
                _ => Status::Error,
            },
            CaseOutcome::NotRun(_) | CaseOutcome::Unfinished(_) => Status::Error,
            CaseOutcome::Skipped { .. } => Status::Skipped,
            CaseOutcome::Aggregate { status, .. } => *status,
        }
    }

    /// Returns a short label for the verdict, such as `valid`, `INVALID`, `unknown` or `not run`.
    #[must_use]
    pub fn verdict(&self) -> &'static str {
        match (&self.outcome, self.status()) {
            (_, Status::Passed) if self.expected == Expected::Met => "as expected",
            (_, Status::Passed) => "valid",
            (_, Status::Failed) if self.expected != Expected::Valid => "NOT AS EXPECTED",
            (_, Status::Failed) => "INVALID",
            (_, Status::Skipped) => "skipped",
            (CaseOutcome::Checked(report), _) => match report.exit_status {
                ExitStatus::Interrupted { .. } => "interrupted",
                ExitStatus::Usage => "not run",
                _ => "unknown",
            },
            (CaseOutcome::Aggregate { .. }, _) => "unknown",
            (CaseOutcome::Unfinished(_), _) => "unfinished",
            (_, Status::Error) => "not run",
        }
    }

    /// Returns a one-sentence description of the outcome.
    #[must_use]
    pub fn headline(&self) -> &str {
        match (&self.outcome, &self.expected) {
            (CaseOutcome::Checked(_), Expected::Unmet(reason)) => reason,
            (CaseOutcome::Checked(report), _) => &report.headline,
            (CaseOutcome::NotRun(reason) | CaseOutcome::Unfinished(reason), _) => reason,
            (CaseOutcome::Skipped { reason, .. }, _) => reason,
            (CaseOutcome::Aggregate { headline, .. }, _) => headline,
        }
    }

    /// Returns the report, if the case is a single run that was executed.
    #[must_use]
    pub fn report(&self) -> Option<&Report> {
        match &self.outcome {
            CaseOutcome::Checked(report) => Some(report),
            _ => None,
        }
    }

    /// Returns the path of the node's script relative to the root of its repository. Returns `None`
    /// if there is no report, or if the node is not a script in a repository.
    #[must_use]
    pub fn file(&self) -> Option<String> {
        let report = self
            .report()
            .filter(|report| report.spec.builtin.is_none())?;
        source_file::of_run(report)
    }

    /// Returns the kind of the first anomaly, such as `lost`, if the case failed. Otherwise returns
    /// the [verdict](Case::verdict).
    #[must_use]
    pub fn kind(&self) -> &str {
        let anomaly = self.report().and_then(|report| report.anomalies.first());
        match (anomaly, self.status()) {
            (Some(anomaly), Status::Failed) => anomaly.kind.as_str(),
            _ => self.verdict(),
        }
    }
}

impl Results {
    /// Aggregates the warnings of each test. Returns pairs of test name and warning.
    fn warnings(&self) -> Vec<(&str, String)> {
        let mut tests: BTreeMap<&str, Warnings> = BTreeMap::new();
        let mut lines = Vec::new();
        for case in &self.cases {
            let test = case.suite.as_str();
            match &case.outcome {
                CaseOutcome::Checked(report) => {
                    tests
                        .entry(test)
                        .or_default()
                        .merge(&Warnings::from_report(report));
                }
                CaseOutcome::Aggregate { warnings, .. } => {
                    lines.extend(warnings.iter().map(|line| (test, line.clone())));
                }
                CaseOutcome::NotRun(_)
                | CaseOutcome::Skipped { .. }
                | CaseOutcome::Unfinished(_) => {}
            }
        }

        for (test, warnings) in tests {
            lines.extend(warnings.lines().into_iter().map(|line| (test, line)));
        }
        lines
    }
}

/// Writes `junit.xml` for a single run into its directory.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn write_junit(archive: &Archive) -> io::Result<()> {
    let report = archive.report.clone();
    let workload = report.spec.workload().to_owned();
    let results = Results {
        name: workload.clone(),
        cases: vec![Case::from_report(workload, report)],
    };
    let path = archive.directory.join("junit.xml");
    regular_file::write(&path, junit(&results, &Attachments::for_case))
}

/// Returns the JUnit class name for a workload and target, such as `broadcast.my_node_py`.
///
/// The name has exactly one dot, because Jenkins treats everything before the last dot as a
/// package.
#[must_use]
pub fn class_name(workload: &str, target: &str) -> String {
    let file = Path::new(target).file_name().and_then(|name| name.to_str());
    format!("{workload}.{}", file.unwrap_or(target).replace('.', "_"))
}

/// Returns the sorted, distinct labels of the faults of a run, such as `kill, partition`.
#[must_use]
pub(crate) fn fault_summary(report: &Report) -> String {
    /// The maximum number of labels that are listed. Further labels are only counted.
    const MAX_NAMES: usize = 6;

    let mut labels: Vec<&str> = report.faults.iter().map(fault_label).collect();
    labels.sort_unstable();
    labels.dedup();
    if labels.is_empty() {
        return "no faults".to_owned();
    }
    if labels.len() <= MAX_NAMES {
        return labels.join(", ");
    }
    list(&labels, MAX_NAMES)
}

/// Returns the name that the user gave to a fault, or else its kind.
fn fault_label(fault: &FaultRecord) -> &str {
    match fault.origin {
        Origin::Named | Origin::MajorityPhase | Origin::Retry => fault.scheduled_name(),
        Origin::Unnamed | Origin::Random => fault.scope.action.name(),
    }
}

/// The CI system that receives the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Provider {
    /// GitHub Actions, or a compatible system such as Gitea or Forgejo.
    GitHub,
    /// GitLab CI.
    GitLab,
    /// A terminal, or a CI system without log commands.
    #[default]
    Other,
}

impl Provider {
    /// Detects the CI system from the environment variables that it sets for every job. `env_var`
    /// looks up a variable by name.
    #[must_use]
    pub fn detect(env_var: impl Fn(&str) -> Option<OsString>) -> Provider {
        if env_var("GITHUB_ACTIONS").is_some_and(|value| value == "true") {
            Provider::GitHub
        } else if env_var("GITLAB_CI").is_some_and(|value| value == "true") {
            Provider::GitLab
        } else {
            Provider::Other
        }
    }

    /// Wraps `text` in a collapsible log section. [`Provider::Other`] returns `text` unchanged.
    #[must_use]
    pub fn section(self, section: &LogSection, text: &str) -> String {
        match self {
            Provider::GitHub => github::group(section.title, text),
            Provider::GitLab => gitlab::section(section, text),
            Provider::Other => text.to_owned(),
        }
    }
}

/// The parameters of a collapsible log section.
#[derive(Clone, Copy, Debug)]
pub struct LogSection<'a> {
    /// An identifier that is unique within the job.
    pub id: &'a str,
    /// The header, which stays visible when the section is collapsed.
    pub title: &'a str,
    /// `true` if the section starts expanded. GitHub ignores this and collapses every section.
    pub expanded: bool,
    /// Start and end time of the section, in seconds since the Unix epoch.
    pub span: (u64, u64),
}

/// Returns the log commands that annotate the job with failures and warnings. Only GitHub supports
/// annotations, so the result is empty for other providers.
#[must_use]
pub fn annotations(provider: Provider, results: &Results) -> String {
    match provider {
        Provider::GitHub => github::annotations(results),
        Provider::GitLab | Provider::Other => String::new(),
    }
}

/// Returns a newline if the last line of `text` is unterminated, and otherwise an empty string.
fn missing_newline(text: &str) -> &'static str {
    if text.is_empty() || text.ends_with('\n') {
        ""
    } else {
        "\n"
    }
}

/// Truncates `text` to `max_chars` characters, and appends `…` if anything was removed.
fn truncate_chars(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Escapes `##` in JSON, so that a CI system cannot interpret part of it as a log command. The
/// result is equivalent JSON, because `#` can occur only in strings.
#[must_use]
pub fn escape_json_for_log(json: &str) -> String {
    json.replace("##", "#\\u0023")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_label_is_the_given_name_or_else_the_kind() {
        use swelkie_faults::{FaultKind, Scope};

        for (name, origin, expected) in [
            ("nemesis-one-way-12", Origin::Random, "one-way"),
            ("one-way-1.2", Origin::Unnamed, "one-way"),
            ("slow-disk", Origin::Named, "slow-disk"),
            ("random-kill-1", Origin::Named, "random-kill-1"),
        ] {
            let fault = FaultRecord {
                origin,
                ..FaultRecord::new(name, "", Scope::new(FaultKind::OneWay))
            };
            assert_eq!(fault_label(&fault), expected);
        }
    }
}
