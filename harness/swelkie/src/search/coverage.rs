//! The statistics of a hunt, which say how much the absence of findings means.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_checkers::node_assertions::Kind;
use swelkie_faults::FaultKind;
use swelkie_protocol::Time;
use swelkie_report::warnings::Warnings;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

/// What the runs of a hunt covered.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// The number of completed runs.
    pub runs: u64,
    /// The number of completed runs that injected a fault, or that were undecided before they could.
    pub runs_with_faults: u64,
    /// The number of runs with a single kill or partition that were planned, but not completed.
    pub missing_single_runs: u64,
    /// The runs that were neither valid nor invalid.
    pub undecided: Undecided,
    /// The total length of all runs, in virtual time unless they were live.
    pub run_time: Duration,
    /// The number of faults that had an effect, by kind.
    pub faults: BTreeMap<FaultKind, u64>,
    /// Each `sometimes` assertion, and whether it was true in any run.
    pub sometimes: BTreeMap<String, bool>,
    /// `true` if the nodes reported any assertion.
    pub has_assertions: bool,
    /// The warnings of all runs.
    pub warnings: Warnings,
}

/// The runs of a hunt that had no verdict.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Undecided {
    /// The number of runs.
    pub runs: u64,
    /// The number of those runs that had faults.
    pub runs_with_faults: u64,
    /// The headline of the first such run.
    pub first_headline: Option<String>,
}

impl Coverage {
    /// Returns `true` if too few runs had a verdict for the absence of findings to mean much.
    ///
    /// At least half of the runs with faults need one or, if there are none, half of all runs.
    #[must_use]
    pub fn is_mostly_undecided(&self) -> bool {
        if self.runs_with_faults > 0 {
            2 * self.undecided.runs_with_faults > self.runs_with_faults
        } else {
            2 * self.undecided.runs > self.runs
        }
    }

    /// Returns the coverage of one completed run.
    pub(super) fn of(report: &Report) -> Coverage {
        let mut coverage = Coverage::default();
        coverage.record(report);
        coverage
    }

    fn record(&mut self, report: &Report) {
        self.record_verdict(report);
        self.run_time += report.milestones.end - Time::ZERO;
        self.warnings.merge(&Warnings::from_report(report));

        for fault in report.faults.iter().filter(|fault| fault.affected > 0) {
            *self.faults.entry(fault.scope.action).or_default() += 1;
        }

        self.has_assertions |= !report.assertions.is_empty();
        for assertion in &report.assertions {
            if assertion.kind == Kind::Sometimes {
                let was_true = self.sometimes.entry(assertion.name.clone()).or_default();
                *was_true |= assertion.is_covered() == Some(true);
            }
        }
    }

    /// Adds the runs of another shard.
    pub(super) fn merge(&mut self, other: &Coverage) {
        self.runs += other.runs;
        self.runs_with_faults += other.runs_with_faults;
        self.missing_single_runs += other.missing_single_runs;
        self.run_time += other.run_time;
        self.has_assertions |= other.has_assertions;
        self.warnings.merge(&other.warnings);

        let undecided = &mut self.undecided;
        undecided.runs += other.undecided.runs;
        undecided.runs_with_faults += other.undecided.runs_with_faults;
        if undecided.first_headline.is_none() {
            undecided
                .first_headline
                .clone_from(&other.undecided.first_headline);
        }

        for (&kind, count) in &other.faults {
            *self.faults.entry(kind).or_default() += count;
        }
        for (name, was_true) in &other.sometimes {
            *self.sometimes.entry(name.clone()).or_default() |= was_true;
        }
    }

    /// Counts a run as decided or undecided, and as having faults or not.
    fn record_verdict(&mut self, report: &Report) {
        self.runs += 1;

        let is_decided = matches!(
            report.exit_status,
            ExitStatus::Success | ExitStatus::Failure
        );
        if is_decided {
            let has_started_fault = report.faults.iter().any(|fault| fault.start.is_some());
            if has_started_fault {
                self.runs_with_faults += 1;
            }
            return;
        }

        self.undecided.runs += 1;
        self.undecided
            .first_headline
            .get_or_insert_with(|| report.headline.clone());

        // An undecided run may have ended before its faults started, so planned faults count too.
        if !report.faults.is_empty() {
            self.runs_with_faults += 1;
            self.undecided.runs_with_faults += 1;
        }
    }
}
