//! The result of one run of a test.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::stats;
use swelkie_checkers::{AnomalyKind, Metrics, Validity};
use swelkie_engine::FaultRecord;
use swelkie_faults::Origin;
use swelkie_report::parts::{Link, Mark};
use swelkie_report::render::REPORT;
use swelkie_store::ExitStatus;
use swelkie_store::report::{RangeCause, Report, ViolationReport};

use super::TestCase;
use super::figures::{select_figures, tracked_values};
use super::status::run_status;

/// The result of one run of a test, which may have been skipped.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunResult {
    /// The index of the test in the suite.
    pub test: usize,
    /// The seed of the run.
    pub seed: u64,
    /// The position among the runs with this seed, starting at 1.
    pub repetition: u32,
    /// The command that reproduces the run.
    pub command: String,
    /// The outcome of the run.
    pub outcome: RunOutcome,
    /// The number of further skipped runs that this result represents, because there are too many
    /// to list.
    pub unlisted: u64,
}

/// The outcome of a run in a suite.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunOutcome {
    /// The run completed with a verdict.
    Completed(Box<RunSummary>),
    /// The run could not be executed.
    Error {
        /// The error message.
        reason: String,
        /// [`ExitStatus::Usage`], or [`ExitStatus::Internal`] for a failure of the harness.
        exit_status: ExitStatus,
    },
    /// The run was stopped before it had a verdict, by a signal or because a budget was exhausted.
    Canceled {
        /// The reason, and the time for which the run had been running.
        reason: String,
        /// The warnings about what the run had seen until then.
        warnings: Warnings,
        /// The run's directory, or `None` if the run was not stored.
        directory: Option<PathBuf>,
    },
    /// The run never started, or its result was discarded, for the given reason.
    Skipped(String),
}

/// The outcome of a run, relative to the expectation of its test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStatus {
    /// The run completed as expected.
    Passed,
    /// The run did not meet its expectation or could not be executed.
    Failed,
    /// The run was skipped or canceled.
    Skipped,
}

impl RunStatus {
    /// Returns `passed`, `failed` or `skipped`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            RunStatus::Passed => "passed",
            RunStatus::Failed => "failed",
            RunStatus::Skipped => "skipped",
        }
    }
}

/// The number of client operations in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationCounts {
    /// The operations that succeeded.
    pub ok: u64,
    /// The operations among `ok` whose follow-up request timed out, such as the commit after a poll.
    pub follow_up_timeouts: u64,
    /// All operations.
    pub total: u64,
}

/// The extent to which a run injected its faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultActivity {
    /// The schedule has no faults.
    NonePlanned,
    /// The schedule has faults, and none of them fired.
    NoneFired,
    /// At least one fault fired.
    Fired,
}

impl FaultActivity {
    fn of(report: &Report) -> FaultActivity {
        // The faults of `--availability majority` are not part of the schedule.
        let mut planned = report
            .faults
            .iter()
            .filter(|fault| fault.origin != Origin::MajorityPhase);
        // A `[[network.link]]` table has no record, so only an anomaly shows that it did nothing.
        let mut kinds = report.anomalies.iter().map(|anomaly| &anomaly.kind);

        if planned.clone().any(has_fired) {
            FaultActivity::Fired
        } else if planned.next().is_some()
            || kinds.any(|kind| *kind == AnomalyKind::FaultNeverFired)
        {
            FaultActivity::NoneFired
        } else {
            FaultActivity::NonePlanned
        }
    }
}

fn has_fired(fault: &FaultRecord) -> bool {
    // A fault can start, and then wait in vain for a message that matches its pattern.
    fault.start.is_some() && (fault.affected > 0 || !fault.is_unfired)
}

/// A summary of a completed run, small enough to keep for a million runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunSummary {
    /// The verdict.
    pub validity: Validity,
    /// The run's exit status.
    pub exit_status: ExitStatus,
    /// The verdict in one sentence.
    pub headline: String,
    /// A description of the unmet expectation, or `None` if the run passed.
    pub mismatch: Option<String>,
    /// `true` if the run passed only because its test allows vacuous runs, which exercise too
    /// little for a verdict.
    pub is_vacuous: bool,
    /// The number of anomalies of each kind.
    pub anomalies: BTreeMap<String, u64>,
    /// The run's warnings.
    pub warnings: Warnings,
    /// The kinds of protocol violations in this run that Maelstrom may reject.
    pub maelstrom_rejections: Vec<String>,
    /// The metrics shown in the results table, by name.
    pub metrics: Metrics,
    /// The metrics that a baseline records.
    #[serde(default)]
    pub figures: Metrics,
    /// See [`Report::metrics_version`].
    #[serde(default)]
    pub metrics_version: u32,
    /// See [`Report::range_causes`].
    #[serde(default)]
    pub range_causes: BTreeSet<RangeCause>,
    /// `true` if the messages per operation are only a lower bound. See [`Report::still_sending`].
    pub still_sending: bool,
    /// The number of client operations.
    pub operations: OperationCounts,
    /// The [`Report::served_requests`] if the test allows vacuous runs, and otherwise nothing.
    pub served_requests: BTreeMap<String, bool>,
    /// The extent to which the run injected its faults.
    pub faults: FaultActivity,
    /// The names of the required faults that never fired.
    pub unfired_faults: Vec<String>,
    /// The wall time in seconds.
    pub wall_s: f64,
    /// The run's directory, or `None` if the run was not stored.
    pub directory: Option<PathBuf>,
    /// The full report. Kept for a limited number of failed runs, or for all runs on request.
    #[serde(with = "swelkie_store::embedded::optional")]
    pub report: Option<Report>,
}

impl RunResult {
    /// Returns `true` if the run completed as expected.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.status() == RunStatus::Passed
    }

    /// Returns `true` if the run did not meet its expectation or could not be executed.
    #[must_use]
    pub fn failed(&self) -> bool {
        self.status() == RunStatus::Failed
    }

    /// Returns `true` if the run has [failed](Self::failed) only for want of a verdict. JSON counts
    /// it among the failed runs, but users must not take it for evidence of a bug.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        self.failed() && run_status(self) != ExitStatus::Failure
    }

    /// Returns `failed` or `had no verdict`, for a run that has [failed](Self::failed).
    pub(super) fn describe_failure(&self) -> &'static str {
        if self.is_undecided() {
            "had no verdict"
        } else {
            "failed"
        }
    }

    /// Returns how the run is highlighted.
    pub(super) fn mark(&self) -> Mark {
        match self.status() {
            RunStatus::Failed if self.is_undecided() => Mark::Undecided,
            RunStatus::Failed => Mark::Failed,
            RunStatus::Passed | RunStatus::Skipped => Mark::Plain,
        }
    }

    /// Returns the link to the HTML report of the run, if it has one.
    pub(super) fn link(&self) -> Option<Link> {
        let report = self.directory()?.join(REPORT);
        report.exists().then_some(Link::File(report))
    }

    /// Returns `true` if the run failed, and for another reason than a missed limit. The
    /// [added tests](TestCase::originals) would then most likely show the same bug again.
    pub(super) fn cancels_added_tests(&self) -> bool {
        self.failed() && !self.has_only_limits_against_it()
    }

    /// Returns `true` if the run has anomalies, and all are limits that it missed or left undecided.
    pub(super) fn has_only_limits_against_it(&self) -> bool {
        self.summary().is_some_and(|summary| {
            let kinds = summary.anomalies.keys();
            kinds.eq([AnomalyKind::Assertion.as_str()])
        })
    }

    /// Returns whether the run passed, failed or was skipped.
    #[must_use]
    pub fn status(&self) -> RunStatus {
        match &self.outcome {
            RunOutcome::Completed(summary) if summary.mismatch.is_none() => RunStatus::Passed,
            RunOutcome::Completed(_) | RunOutcome::Error { .. } => RunStatus::Failed,
            RunOutcome::Canceled { .. } | RunOutcome::Skipped(_) => RunStatus::Skipped,
        }
    }

    /// Returns the summary of the run, if it completed.
    #[must_use]
    pub fn summary(&self) -> Option<&RunSummary> {
        match &self.outcome {
            RunOutcome::Completed(summary) => Some(summary),
            _ => None,
        }
    }

    /// Returns the full report of the run, if it was kept.
    #[must_use]
    pub fn report(&self) -> Option<&Report> {
        self.summary()?.report.as_ref()
    }

    /// Returns the warnings of the run, if it completed or was canceled.
    #[must_use]
    pub fn warnings(&self) -> Option<&Warnings> {
        match &self.outcome {
            RunOutcome::Completed(summary) => Some(&summary.warnings),
            RunOutcome::Canceled { warnings, .. } => Some(warnings),
            RunOutcome::Error { .. } | RunOutcome::Skipped(_) => None,
        }
    }

    /// Returns the directory of the run, if it was stored.
    #[must_use]
    pub fn directory(&self) -> Option<&Path> {
        match &self.outcome {
            RunOutcome::Completed(summary) => summary.directory.as_deref(),
            RunOutcome::Canceled { directory, .. } => directory.as_deref(),
            RunOutcome::Error { .. } | RunOutcome::Skipped(_) => None,
        }
    }

    /// Returns a one-sentence description of the outcome.
    #[must_use]
    pub fn description(&self) -> &str {
        match &self.outcome {
            RunOutcome::Completed(summary) => {
                summary.mismatch.as_ref().unwrap_or(&summary.headline)
            }
            RunOutcome::Error { reason, .. }
            | RunOutcome::Canceled { reason, .. }
            | RunOutcome::Skipped(reason) => reason,
        }
    }

    /// Returns the name of the run within its test, such as `seed 7` or `seed 7, run 2`.
    #[must_use]
    pub fn name(&self) -> String {
        match self.repetition {
            1 => format!("seed {}", self.seed),
            repetition => format!("seed {}, run {repetition}", self.seed),
        }
    }
}

impl RunSummary {
    /// Summarizes `report`. Keeps the full report if the run failed or `keep_report` is set.
    #[must_use]
    pub fn new(mut report: Report, test: &TestCase, keep_report: bool) -> RunSummary {
        let mismatch = test.expect.mismatch(&report);
        if mismatch.is_none() {
            // Drop per-link details of passed runs to save memory, because there may be many.
            report.links = Vec::new();
            for fault in &mut report.faults {
                fault.affected_nodes.clear();
            }
        }

        // If a run meets the expectation without having the expected validity, it must have been
        // accepted as vacuous.
        let is_vacuous = mismatch.is_none() && report.validity != test.expect.validity;

        let served_requests = if test.expect.allows_vacuous {
            report.served_requests.clone()
        } else {
            BTreeMap::new()
        };

        let maelstrom_rejections = ViolationReport::rejected_by_maelstrom(&report.violations)
            .into_iter()
            .map(str::to_owned)
            .collect();
        let operations = OperationCounts {
            ok: report.metrics.count_of("ops.ok"),
            follow_up_timeouts: report.metrics.count_of(stats::FOLLOW_UP_TIMEOUTS),
            total: report.metrics.count_of("ops.count"),
        };

        RunSummary {
            validity: report.validity,
            exit_status: report.exit_status,
            headline: report.headline.clone(),
            is_vacuous,
            anomalies: count_anomalies(&report),
            warnings: Warnings::from_report(&report),
            maelstrom_rejections,
            metrics: tracked_values(&report, &test.spec),
            figures: select_figures(&report, &test.spec),
            metrics_version: report.metrics_version,
            range_causes: report.range_causes.clone(),
            still_sending: report.still_sending,
            operations,
            served_requests,
            faults: FaultActivity::of(&report),
            unfired_faults: report.unfired_faults.clone(),
            wall_s: report.run.wall_s,
            directory: report.run.directory.clone(),
            report: (keep_report || mismatch.is_some()).then_some(report),
            mismatch,
        }
    }

    pub(super) fn wall_time(&self) -> Duration {
        Duration::try_from_secs_f64(self.wall_s).unwrap_or_default()
    }
}

/// Returns the number of anomalies of each kind.
pub(super) fn count_anomalies(report: &Report) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for anomaly in &report.anomalies {
        *counts.entry(anomaly.kind.to_string()).or_insert(0) += anomaly.count();
    }
    counts
}
