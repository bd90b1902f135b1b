//! Ends a run that waits for its nodes although it has violated safety, which no wait can repair.
//!
//! Checking the history is expensive, so a run that does not wait is not checked. The first check
//! follows the second round of final reads that has failed. Further checks follow whenever the length
//! of the run has doubled.

use swelkie_checkers::{Anomaly, Class, Validity};
use swelkie_protocol::Time;

use super::Engine;
use crate::stage::{EndReason, Stage};

/// The checks of safety that a run has had.
#[derive(Default)]
pub(super) struct SafetyChecks {
    latest: Time,
    has_checked_round: bool,
}

impl Engine {
    /// Ends the run if a check is due, and finds a violation.
    pub(super) fn end_if_unsafe(&mut self, now: Time) {
        let Some(checks) = &mut self.safety_checks else {
            return;
        };
        let may_wait = matches!(
            self.stages.current(),
            Stage::Degraded | Stage::Recovering | Stage::Probing
        );
        // A history can be checked only if all of its operations have completed.
        if !may_wait || !self.operations.slots().is_idle() {
            return;
        }

        let milestones = self.stages.milestones();
        let start_of_wait = milestones.settled.unwrap_or(milestones.limit);
        let has_doubled = now.nanos() / 2 > checks.latest.max(start_of_wait).nanos();

        let recovery = self.stages.active_recovery();
        let has_failed_round = recovery.is_some_and(|recovery| recovery.awaits_convergence());
        if !has_doubled && (checks.has_checked_round || !has_failed_round) {
            return;
        }

        checks.latest = now;
        checks.has_checked_round |= has_failed_round;
        if self.has_violated_safety() {
            self.finish(now, EndReason::SafetyViolated);
        }
    }

    fn has_violated_safety(&self) -> bool {
        let history = self.operations.history();
        let anomalies = self.operations.workload().check(history).anomalies;

        // The verdict would include such an anomaly, although the rest of the run might refute it.
        if anomalies.iter().any(|each| each.kind.is_provisional()) {
            return false;
        }
        let is_violation = |each: &Anomaly| each.class == Class::Safety && !each.inconclusive;
        anomalies.iter().any(is_violation) || self.assertions.check().validity == Validity::Invalid
    }
}
