//! Ends a run early once it has violated safety, because nothing that happens later can make the
//! run valid.
//!
//! Checking the history is expensive, so it happens only at a few points:
//!
//! - A run that [stops early](crate::EngineOptions::stops_early) is checked a few times early in
//!   its *load*, which is the main phase. It is also checked before a majority phase and before a
//!   progress phase. If a violation occurs later in the load, the run still goes through recovery,
//!   because the final reads distinguish a lost write from a stale read.
//! - A run that [ends at a violation](crate::EngineOptions::ends_at_violation) is checked while it
//!   waits for its nodes to recover: once when a repeated round of final reads has failed, and
//!   whenever the length of the run has doubled. If a write seems lost, the run keeps waiting for
//!   up to `max_loss_wait`, because the reads may only be stale.
//!
//! A check runs at the first event after it is due, and sets no timer of its own. The checks
//! therefore change nothing about a run, except for when it ends.

use std::time::Duration;

use swelkie_checkers::{Anomaly, AnomalyKind, Verdict};
use swelkie_protocol::Time;

use super::Engine;
use crate::config::Config;
use crate::stage::{EndReason, Stage};

/// The time of the first check, counted from the start of the load. It is late enough to include
/// the replies to the operations of the first second.
const FIRST_CHECK: Duration = Duration::from_millis(1250);
/// The factor between the times of consecutive checks of the load.
const CHECK_GROWTH: u32 = 4;
/// The load is checked up to the time limit divided by this number. These checks together then
/// cover less than half as many operations as the check of the whole history.
const LAST_CHECK_DIVISOR: u32 = 3;
/// The maximum number of operations that a live run checks before its end. A check must be short,
/// because the nodes keep running during it but get no messages.
const MAX_LIVE_OPERATIONS: usize = 10_000;

/// The state of the checks of safety.
pub(super) struct SafetyChecks {
    /// `true` if the history is checked during the load, and before a majority or progress phase.
    stops_early: bool,
    max_operations: usize,
    /// The time into the load at which the next check is due.
    next_in_load: Duration,
    last_in_load: Duration,

    checks_waits: bool,
    max_loss_wait: Duration,
    /// The time of the latest check during a wait.
    latest_in_wait: Time,
    has_checked_round: bool,
}

impl SafetyChecks {
    pub(super) fn new(config: &Config) -> SafetyChecks {
        SafetyChecks {
            stops_early: config.options.stops_early,
            max_operations: if config.simulated {
                usize::MAX
            } else {
                MAX_LIVE_OPERATIONS
            },
            next_in_load: FIRST_CHECK,
            last_in_load: config.time_limit / LAST_CHECK_DIVISOR,
            checks_waits: config.options.ends_at_violation,
            max_loss_wait: config.options.max_loss_wait,
            latest_in_wait: Time::ZERO,
            has_checked_round: false,
        }
    }
}

/// Returns `true` if `verdict` reports a lost write. A lost element of a set does not count if it
/// is also reported as `vanished`, because that anomaly already proves the violation, and more
/// waiting would add nothing.
fn has_separate_loss(verdict: &Verdict) -> bool {
    let has_vanished = |lost: &Anomaly| {
        let mut anomalies = verdict.anomalies.iter();
        anomalies.any(|each| each.kind == AnomalyKind::Vanished && each.value == lost.value)
    };
    let mut anomalies = verdict.anomalies.iter();
    anomalies.any(|each| each.kind.is_loss() && !has_vanished(each))
}

impl Engine {
    /// Ends the run if a check is due, and finds a violation.
    pub(super) fn end_if_unsafe(&mut self, now: Time) {
        let should_end = match self.stages.current() {
            Stage::Main => self.check_load(now),
            Stage::Majority | Stage::Recovery | Stage::Progress => self.check_wait(now),
            Stage::Starting | Stage::Draining | Stage::Stabilizing | Stage::Finished => false,
        };
        if should_end {
            self.finish(now, EndReason::SafetyViolated);
        }
    }

    /// Returns `true` if a check of the load is due, and finds a violation.
    fn check_load(&mut self, now: Time) -> bool {
        let checks = &mut self.safety_checks;
        let elapsed = now.since(self.stages.milestones().zero.unwrap_or(now));
        if elapsed < checks.next_in_load || checks.next_in_load > checks.last_in_load {
            return false;
        }

        while checks.next_in_load <= elapsed {
            checks.next_in_load *= CHECK_GROWTH;
        }
        self.should_stop_early()
    }

    /// Checks the history of a run that stops early. Returns `true` if it has violated safety.
    ///
    /// The history may have pending operations, because every checker treats them as indeterminate.
    pub(super) fn should_stop_early(&mut self) -> bool {
        let checks = &mut self.safety_checks;
        let history = self.operations.history();
        if !checks.stops_early || history.operations.len() > checks.max_operations {
            return false;
        }

        let verdict = self.operations.workload().check(history);
        // Stop checking once the checker has run out of budget, because it would do so again on
        // every longer history.
        checks.stops_early = !verdict.is_out_of_budget;
        self.is_unsafe(&verdict)
    }

    /// Returns `true` if a check of a run that waits for its nodes is due, and finds a violation.
    fn check_wait(&mut self, now: Time) -> bool {
        let checks = &mut self.safety_checks;
        // Check only when no operation is in flight, because a round of final reads is evidence
        // only once it is complete.
        if !checks.checks_waits || !self.operations.slots().is_idle() {
            return false;
        }

        let milestones = self.stages.milestones();
        let start_of_wait = milestones.settled.unwrap_or(milestones.limit);
        let has_doubled = now.nanos() / 2 > checks.latest_in_wait.max(start_of_wait).nanos();
        let is_loss_overdue = milestones
            .settled
            .is_some_and(|settled| now.since(settled) >= checks.max_loss_wait);

        let recovery = self.stages.active_recovery();
        let has_failed_round = recovery.is_some_and(|recovery| recovery.awaits_convergence());
        if !has_doubled && (checks.has_checked_round || !has_failed_round) {
            return false;
        }
        checks.latest_in_wait = now;
        checks.has_checked_round |= has_failed_round;

        let verdict = self.operations.workload().check(self.operations.history());
        if !self.is_unsafe(&verdict) {
            return false;
        }

        // If a write seems lost, keep waiting until `max_loss_wait`. Ending now would report only
        // the other violation, but a search for bugs should find the lost write too. The write
        // counts as lost only if it is still missing after the wait.
        if has_separate_loss(&verdict) {
            self.cx.was_shortened |= is_loss_overdue;
            return is_loss_overdue;
        }
        true
    }

    /// Returns `true` if the workload's `verdict` or an assertion shows a violation of safety.
    fn is_unsafe(&self, verdict: &Verdict) -> bool {
        let failures = self.assertions.check().anomalies;
        verdict
            .anomalies
            .iter()
            .chain(&failures)
            .any(Anomaly::is_irrefutable)
    }
}
