//! The recovery phase: rounds of final reads until the nodes have converged and stayed converged.
//!
//! ```text
//!   heal ─► operations drain, nodes restart ─► round ─ stable, or timed out ─► check
//!                                                ▲        │ otherwise
//!                                                └ backoff
//!   converged?   no   yes   no   yes ├──── agreement ────┤ yes
//!                                 └ the recovery time: convergence lasts from here on
//! ```
//!
//! Converging once proves little, because a retry that is still in flight may apply an operation a
//! second time. Traffic between nodes neither ends nor extends the wait, because gossip may tick
//! only every 5 s, or never stop. Superseded rounds stay in the history as [`Phase::Recovery`], and
//! only the last round counts in statistics.
//!
//! A final read that returns an error is retried on its own, within its round.
//!
//! In a workload without final reads, nodes that left a request unanswered are probed until they
//! reply or recovery ends.

use std::time::Duration;

use swelkie_checkers::{Outcome, Phase, liveness};
use swelkie_protocol::Time;
use swelkie_workloads::Invocation;

use super::convergence::ConvergenceMonitor;
use crate::storm::StormEvidence;
use crate::{Engine, Stage};

const INITIAL_BACKOFF: Duration = Duration::from_millis(5);
/// The maximum backoff between rounds while the nodes have not converged.
const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// The maximum time by which messages in flight can extend recovery.
const MAX_EXTENSION: Duration = Duration::from_secs(60);
/// Number of retries that a failed final read gets even after recovery has ended (about 2 s).
const MIN_RETRIES: u32 = 10;

/// The progress of the recovery phase.
#[derive(Debug, Default)]
pub(crate) struct RecoveryState {
    /// Number of rounds started.
    pub rounds: u32,
    /// The latest time at which a new round can start.
    pub deadline: Time,
    next_round: Option<Time>,
    backoff: Duration,
    readers: Vec<usize>,
    /// The operations of the last round.
    round: Vec<usize>,
    /// The next step of the workload's final phase in the current round.
    step: usize,
    /// `true` while the current round is waiting for replies.
    in_progress: bool,
    /// Start time of the current round.
    round_start: Time,
    /// Reads of the current step that returned an error, by operation index.
    failed: Vec<(usize, Invocation)>,
    /// Number of retries since the last step without errors.
    retries: u32,
    /// `true` if the current round has retried a read.
    delayed: bool,
    pub convergence: ConvergenceMonitor,
}

impl RecoveryState {
    /// Returns the time of the next round or retry, or [`Time::MAX`] if none is scheduled.
    #[must_use]
    pub(crate) fn next_deadline(&self) -> Time {
        self.next_round.unwrap_or(Time::MAX)
    }
}

impl Engine {
    /// Starts the recovery phase. Requires that no operation is in flight and all restarts are
    /// done.
    pub(crate) fn start_recovery(&mut self, now: Time) {
        self.enter_stage(now, Stage::Recovering);
        self.milestones.settled = Some(now);
        self.traffic.at_settled = self.traffic.servers;
        if self.programs.is_enabled() {
            return self.schedule_final_phase(now);
        }
        // A user's checker may expect the nodes to have had the time to converge.
        let must_wait = self.config.recovery.fixed && !self.config.workload.schema().is_checked();
        if self.nodes_to_read().is_empty() && !must_wait {
            self.end_recovery(now);
            return;
        }
        let nodes = self.config.nodes.len();
        let recovery = self.config.recovery;
        self.recovery.readers = self.clients.add_readers(nodes, &mut self.directory);
        self.recovery.deadline = now + recovery.timeout;
        // If messages sent before recovery will arrive late, leave time to propagate them.
        let last_delivery = self.network.last_deadline().unwrap_or(now);
        if last_delivery > now + recovery.timeout / 2 {
            self.recovery.deadline = last_delivery.min(now + MAX_EXTENSION) + recovery.timeout;
        }
        if !self.config.workload.has_final_state() {
            // A node whose clock has stepped back may be silent until the clock has caught up.
            let catch_up = self.nemesis.largest_clock_step().saturating_mul(2);
            self.recovery.deadline = self.recovery.deadline + catch_up;
        }
        self.recovery.convergence = ConvergenceMonitor::new(self.messages_in_flight());
        self.recovery.backoff = INITIAL_BACKOFF;
        self.recovery.next_round = Some(if recovery.fixed {
            self.recovery.deadline
        } else {
            now
        });
    }

    /// Returns the nodes to read in the next round, which are normally all that are up.
    ///
    /// Without final reads, only nodes that left a request unanswered are probed. They may have
    /// been paused or partitioned, or they may have hung.
    fn nodes_to_read(&self) -> Vec<usize> {
        let up = (0..self.config.nodes.len()).filter(|&node| self.fleet.is_up(node));
        if self.has_final_phase() {
            return up.collect();
        }
        let suspects = liveness::suspects(&self.history);
        up.filter(|&node| suspects[node]).collect()
    }

    fn has_final_phase(&self) -> bool {
        self.config.workload.final_invocation(0, 0).is_some()
    }

    /// Retries the failed reads of the current round, or starts a new round.
    pub(crate) fn recovery_round(&mut self, now: Time) {
        self.recovery.next_round = None;
        self.recovery.in_progress = true;
        if !self.recovery.failed.is_empty() {
            return self.retry_failed(now);
        }
        for op in std::mem::take(&mut self.recovery.round) {
            self.history.operations[op].phase = Phase::Recovery;
        }
        self.recovery.rounds += 1;
        self.recovery.convergence.on_round_start();
        self.recovery.round_start = now;
        self.recovery.retries = 0;
        self.recovery.delayed = false;
        self.recovery.step = 0;
        self.invoke_step(now);
    }

    /// Marks the operation of client `slot` for a retry, if it is a final read.
    pub(crate) fn note_error_reply(&mut self, slot: usize) {
        if self.stage == Stage::Recovering
            && self.has_final_phase()
            && let Some(pending) = &self.clients.slot(slot).pending
            // An error in a follow-up request does not fail the read.
            && pending.result.is_none()
        {
            self.recovery
                .failed
                .push((pending.op, pending.invocation.clone()));
        }
    }

    /// Schedules a retry of the failed reads, with exponential backoff. Returns `true` if it did.
    fn schedule_retry(&mut self, now: Time) -> bool {
        let state = &mut self.recovery;
        if state.failed.is_empty() {
            state.retries = 0;
            return false;
        }
        // A fixed recovery starts reading at the deadline, and retries for one more timeout.
        let recovery = self.config.recovery;
        let deadline = if recovery.fixed {
            state.deadline + recovery.timeout
        } else {
            state.deadline
        };
        if now >= deadline && state.retries >= MIN_RETRIES {
            state.failed.clear();
            return false;
        }
        let backoff = INITIAL_BACKOFF * 2_u32.saturating_pow(state.retries);
        state.next_round = Some(now + backoff.min(MAX_BACKOFF));
        state.retries += 1;
        state.delayed = true;
        state.in_progress = false;
        true
    }

    fn retry_failed(&mut self, now: Time) {
        for (op, invocation) in std::mem::take(&mut self.recovery.failed) {
            let failed = &mut self.history.operations[op];
            failed.phase = Phase::Recovery;
            let slot = self.recovery.readers[failed.node];
            let retry = self.invoke(now, slot, invocation, Phase::Final);
            self.recovery.round.push(retry);
        }
    }

    /// Invokes the next step of the final phase on each node. Returns `true` if there was one.
    fn invoke_step(&mut self, now: Time) -> bool {
        let step = self.recovery.step;
        self.recovery.step += 1;
        let before = self.recovery.round.len();
        let generated = step == 0 && !self.has_final_phase();
        for node in self.nodes_to_read() {
            let slot = self.recovery.readers[node];
            let request = match generated {
                true => self.generate(slot),
                false => self.config.workload.final_invocation(node, step),
            };
            if let Some(request) = request {
                let op = self.invoke(now, slot, request, Phase::Final);
                self.recovery.round.push(op);
            }
        }
        self.recovery.round.len() > before
    }

    /// Returns the ongoing message storm, if any.
    ///
    /// There is no storm if any read of the round succeeded: a healthy node may consult its peers
    /// before it replies, and receive a lot of gossip in the meantime.
    pub(crate) fn ongoing_storm(&self) -> Option<&StormEvidence> {
        let succeeded = |&op: &usize| self.history.operations[op].outcome == Outcome::Ok;
        if self.recovery.round.iter().any(succeeded) {
            return None;
        }
        self.storm.as_ref()?.ongoing_storm()
    }

    /// Evaluates the round once its last read has completed, then ends the run or schedules more.
    pub(crate) fn maybe_finish_round(&mut self, now: Time) {
        if !self.recovery.in_progress || !self.clients.is_idle() || self.schedule_retry(now) {
            return;
        }
        while self.invoke_step(now) {
            if !self.clients.is_idle() {
                return;
            }
        }
        self.recovery.in_progress = false;
        if !self.has_final_phase() {
            // One extra round is needed, because the first may have overlapped the end of a fault.
            let probed_enough = self.recovery.rounds as usize > liveness::MIN_UNANSWERED;
            let conclusive = probed_enough || !liveness::is_inconclusive(&self.history);
            let answered = self.nodes_to_read().is_empty();
            if answered {
                self.milestones.recovered = Some(now);
                self.traffic.at_recovery = self.traffic.servers;
            }
            if answered || (conclusive && now >= self.recovery.deadline) {
                self.end_recovery(now);
            } else {
                self.recovery.next_round =
                    Some(now.max(self.recovery.round_start + INITIAL_BACKOFF));
            }
            return;
        }
        let converged =
            self.ongoing_storm().is_none() && self.config.workload.recovered(&self.history);
        if !converged {
            self.milestones.recovered = None;
            let round_start = self.recovery.round_start;
            self.recovery.convergence.on_wrong_round(round_start);
        } else if self.milestones.recovered.is_none() {
            self.milestones.recovered = Some(now);
            self.traffic.at_recovery = self.traffic.servers;
        }
        let stable_at = self
            .milestones
            .recovered
            .map_or(Time::MAX, |since| since + self.config.agreement);
        let last_round = stable_at.min(self.recovery.deadline);
        // Reads from before the retries are too old to show the state at the deadline.
        let outdated =
            stable_at > now && self.recovery.delayed && self.recovery.round_start < last_round;
        if last_round <= now && !outdated {
            self.end_recovery(now);
            return;
        }
        if !converged {
            self.recovery.backoff = self.recovery.backoff.min(MAX_BACKOFF);
        }
        let next = now + self.recovery.backoff;
        self.recovery.next_round = Some(next.min(last_round).max(now));
        self.recovery.backoff *= 2;
    }
}
