//! Statistics on what a hunt has tested. They tell the user how far to trust a hunt that found
//! nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::node_assertions::Kind;
use swelkie_faults::{FaultKind, Origin};
use swelkie_protocol::Time;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use super::profile::Profile;
use crate::UnconfirmedRun;

/// What the runs of a hunt covered.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// The number of completed runs.
    pub runs: u64,
    /// The number of completed runs that tried to inject a fault. An undecided run counts even if
    /// it ended before its faults started.
    pub runs_with_faults: u64,
    /// The number of runs with a single kind of fault, such as only kills, that the hunt planned
    /// but did not complete.
    pub missing_single_runs: u64,
    /// The runs that were neither valid nor invalid.
    pub undecided: Undecided,
    /// The total length of all runs, in virtual time unless they were live.
    pub run_time: Duration,
    /// The number of faults that had an effect, by kind.
    pub faults: BTreeMap<FaultKind, u64>,
    /// The kinds of fault that the user has asked for, and those that the runs have tested.
    pub kinds: KindCoverage,
    /// Each `sometimes` assertion, and whether it was true in any run.
    pub sometimes: BTreeMap<String, bool>,
    /// `true` if the nodes reported any assertion.
    pub has_assertions: bool,
    /// The warnings of all runs.
    pub warnings: Warnings,
}

/// The kinds of fault that a hunt has tested, or has failed to test.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KindCoverage {
    /// The kinds of `--nemesis`, and of the `[random]` table in the user's schedule.
    named: BTreeSet<FaultKind>,
    /// The kinds that tested something in some run.
    tested: BTreeSet<FaultKind>,
    /// For each kind that tested nothing in some run, the reason in the first such run.
    reasons: BTreeMap<FaultKind, String>,
}

impl KindCoverage {
    /// Returns the kinds that the user has named but no run has tested, each with the reason as a
    /// lowercase clause. A reason may contain unescaped text from nodes.
    #[must_use]
    pub fn missing(&self) -> Vec<(FaultKind, &str)> {
        let missing = self.named.difference(&self.tested);
        missing
            .map(|kind| {
                let reason = self.reasons.get(kind).map(String::as_str);
                (*kind, reason.unwrap_or("no run started such a fault"))
            })
            .collect()
    }

    /// Returns `true` if runs have tried `kind`, and it tested nothing in any of them.
    #[must_use]
    pub fn is_ineffective(&self, kind: FaultKind) -> bool {
        self.reasons.contains_key(&kind) && !self.tested.contains(&kind)
    }

    /// Records that the user has named the `kinds`, for nodes with this `profile`.
    pub(super) fn require(&mut self, kinds: &[FaultKind], profile: &Profile) {
        self.named.extend(kinds);

        // If the nodes list no actions, the hunt never draws an `operator` fault. No run can then
        // report why that kind went untested, so record the reason here.
        if profile.actions.is_empty() {
            let reason = "the nodes list no `actions` in `init_ok`".to_owned();
            self.reasons.entry(FaultKind::Operator).or_insert(reason);
        }
    }

    fn record(&mut self, report: &Report) {
        for fault in &report.faults {
            let kind = fault.scope.action;
            // A random fault whose kind is not in the run's `--nemesis` (which the hunt has drawn)
            // comes from the user's `[random]` table, so the user has named its kind.
            if fault.origin == Origin::Random && !report.spec.nemesis().contains(&kind) {
                self.named.insert(kind);
            }

            if let Some(reason) = report.ineffective_kinds.get(&kind) {
                self.reasons.entry(kind).or_insert_with(|| reason.clone());
            } else if fault.start.is_some() && fault.origin != Origin::MajorityPhase {
                self.tested.insert(kind);
            }
        }
    }

    fn merge(&mut self, other: &KindCoverage) {
        self.named.extend(&other.named);
        self.tested.extend(&other.tested);
        for (&kind, reason) in &other.reasons {
            self.reasons.entry(kind).or_insert_with(|| reason.clone());
        }
    }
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
    /// The first line of the description of that run's main cause. It may contain unescaped text
    /// from nodes.
    pub first_reason: Option<String>,
    /// The first such run in which an assertion of a node failed.
    pub failed_assertion: Option<UnconfirmedRun>,
}

impl Coverage {
    /// Returns `true` if too few runs had a verdict for the absence of findings to mean much.
    ///
    /// That is the case if more than half of the runs with faults are undecided. If no run had
    /// faults, all runs are considered instead.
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
        self.kinds.record(report);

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
        self.kinds.merge(&other.kinds);

        let undecided = &mut self.undecided;
        undecided.runs += other.undecided.runs;
        undecided.runs_with_faults += other.undecided.runs_with_faults;
        if undecided.failed_assertion.is_none() {
            undecided
                .failed_assertion
                .clone_from(&other.undecided.failed_assertion);
        }
        if undecided.first_headline.is_none() {
            undecided
                .first_headline
                .clone_from(&other.undecided.first_headline);
            undecided
                .first_reason
                .clone_from(&other.undecided.first_reason);
        }

        for (&kind, count) in &other.faults {
            *self.faults.entry(kind).or_default() += count;
        }
        for (name, was_true) in &other.sometimes {
            *self.sometimes.entry(name.clone()).or_default() |= was_true;
        }
    }

    /// Counts one run as decided or undecided, and as having faults or not. `self` must not contain
    /// any other run yet.
    fn record_verdict(&mut self, report: &Report) {
        self.runs += 1;

        let is_decided = matches!(
            report.exit_status,
            ExitStatus::Success | ExitStatus::Failure
        );
        if is_decided {
            let has_started_fault = report.faults.iter().any(|fault| fault.start.is_some());
            if has_started_fault || !report.ineffective_kinds.is_empty() {
                self.runs_with_faults += 1;
            }
            return;
        }

        self.undecided.runs += 1;
        self.undecided.first_headline = Some(report.headline.clone());
        if let Some(cause) = report.causes.first() {
            let reason = cause.description(&report.anomalies).lines().next();
            self.undecided.first_reason = reason.map(str::to_owned);
        }

        // An undecided run may have ended before its faults started, so planned faults count too.
        if !report.faults.is_empty() {
            self.runs_with_faults += 1;
            self.undecided.runs_with_faults += 1;
        }
    }
}
