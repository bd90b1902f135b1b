//! Recovery: rounds of final reads until the workload's final rule has held for a while.
//!
//! ```text
//!   heal ─► in-flight operations complete, nodes come up ─► round ─ lasts or at the bound ─► judged
//!                                                             ▲        │ no
//!                                                             └ back-off
//!   rule holds   no   yes   no   yes ├──── agreement ────┤ yes
//!                                 └ the nodes have recovered: the moment from which it lasted
//! ```
//!
//! The first agreement proves little: a retry that is still on its way may be counted, or
//! listed, a second time. Messages between nodes neither end nor prolong the wait: gossip
//! may tick every 5 s, or never stop. Rounds that were superseded stay in the history as
//! [`Phase::Recovery`]; only the judged one counts in statistics.
//!
//! A final read that returns an error is retried on its own, within its round.
//!
//! In a workload without final reads, nodes that left a request unanswered are asked again until
//! they answer or recovery ends.

use std::time::Duration;

use swelkie_checkers::{Outcome, Phase, silence};
use swelkie_protocol::Time;
use swelkie_workloads::Invocation;

use crate::storm::StormEvidence;
use crate::{Ended, Engine, Stage};

const FIRST_WAIT: Duration = Duration::from_millis(5);
/// Between rounds while the nodes disagree.
const LONGEST_WAIT: Duration = Duration::from_millis(500);
/// No message is waited for any longer.
const LONGEST_WAY: Duration = Duration::from_secs(60);
/// Number of retries that a failed final read gets even after recovery has ended (about 2 s).
const MIN_RETRIES: u32 = 10;

/// How far recovery has come.
#[derive(Debug, Default)]
pub struct RecoveryState {
    /// How many rounds there were.
    pub rounds: u32,
    /// The last round begins no later.
    pub bound: Time,
    next_round: Option<Time>,
    wait: Duration,
    readers: Vec<usize>,
    /// The operations of the last round.
    round: Vec<usize>,
    /// How many steps of the workload's final phase it has taken.
    step: usize,
    open: bool,
    /// Start time of the current round.
    began: Time,
    /// Reads of the current step that returned an error, by operation index.
    failed: Vec<(usize, Invocation)>,
    /// Number of retries since the last step without errors.
    retries: u32,
    /// Whether the current round has retried a read.
    delayed: bool,
}

impl RecoveryState {
    /// When the next round begins.
    #[must_use]
    pub fn next_deadline(&self) -> Time {
        self.next_round.unwrap_or(Time::MAX)
    }
}

impl Engine {
    /// Nothing is in flight and every node is up that will be.
    pub(crate) fn begin_recovery(&mut self, now: Time) {
        self.stage = Stage::Recovering;
        self.milestones.settled = Some(now);
        self.traffic.at_settled = self.traffic.servers;
        if self.to_be_asked().is_empty() {
            self.finish(now, Ended::Complete);
            return;
        }
        let nodes = self.config.nodes.len();
        let recovery = self.config.recovery;
        self.recovery.readers = self.clients.add_readers(nodes, &mut self.directory);
        self.recovery.bound = now + recovery.bound;
        // What comes late was sent before the nodes were to agree: they have to pass it on yet.
        let last = self.network.last_deadline().unwrap_or(now);
        if last > now + recovery.bound / 2 {
            self.recovery.bound = last.min(now + LONGEST_WAY) + recovery.bound;
        }
        self.recovery.wait = FIRST_WAIT;
        self.recovery.next_round = Some(if recovery.fixed {
            self.recovery.bound
        } else {
            now
        });
    }

    /// The nodes that the next round asks: all that are up. Where there is no final read
    /// only those that left a request unanswered: they may have been paused or cut off, or
    /// hang.
    fn to_be_asked(&self) -> Vec<usize> {
        let up = (0..self.config.nodes.len()).filter(|&node| self.fleet.is_up(node));
        if self.has_final_phase() {
            return up.collect();
        }
        let suspects = silence::suspects(&self.history);
        up.filter(|&node| suspects[node]).collect()
    }

    fn has_final_phase(&self) -> bool {
        self.config.workload.final_invocation(0, 0).is_some()
    }

    /// Retries the failed reads of the current round, or starts a new round.
    pub(crate) fn recovery_round(&mut self, now: Time) {
        self.recovery.next_round = None;
        self.recovery.open = true;
        if !self.recovery.failed.is_empty() {
            return self.retry_failed(now);
        }
        for op in std::mem::take(&mut self.recovery.round) {
            self.history.operations[op].phase = Phase::Recovery;
        }
        self.recovery.rounds += 1;
        self.recovery.began = now;
        self.recovery.retries = 0;
        self.recovery.delayed = false;
        self.recovery.step = 0;
        self.take_step(now);
    }

    /// Marks the operation of client `slot` for a retry, if it is a final read.
    pub(crate) fn note_error_reply(&mut self, slot: usize) {
        if self.stage == Stage::Recovering
            && self.has_final_phase()
            && let Some(flight) = &self.clients.slot(slot).flight
            // An error in a follow-up request does not fail the read.
            && flight.answer.is_none()
        {
            self.recovery
                .failed
                .push((flight.op, flight.invocation.clone()));
        }
    }

    /// Schedules a retry of the failed reads, with exponential backoff. Returns whether it did.
    fn schedule_retry(&mut self, now: Time) -> bool {
        let state = &mut self.recovery;
        if state.failed.is_empty() {
            state.retries = 0;
            return false;
        }
        // A fixed recovery starts reading at the bound, and retries for the same time again.
        let recovery = self.config.recovery;
        let deadline = if recovery.fixed {
            state.bound + recovery.bound
        } else {
            state.bound
        };
        if now >= deadline && state.retries >= MIN_RETRIES {
            state.failed.clear();
            return false;
        }
        let backoff = FIRST_WAIT * 2_u32.saturating_pow(state.retries);
        state.next_round = Some(now + backoff.min(LONGEST_WAIT));
        state.retries += 1;
        state.delayed = true;
        state.open = false;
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

    /// Asks every node for the next thing; says whether there was one.
    fn take_step(&mut self, now: Time) -> bool {
        let step = self.recovery.step;
        self.recovery.step += 1;
        let before = self.recovery.round.len();
        let generated = step == 0 && !self.has_final_phase();
        for node in self.to_be_asked() {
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

    /// The storm that goes on, if one does. While any node answers in time there is none: a
    /// node may ask others before it answers, and be handed much gossip meanwhile.
    pub(crate) fn raging_storm(&self) -> Option<&StormEvidence> {
        let answered = |&op: &usize| self.history.operations[op].outcome == Outcome::Ok;
        if self.recovery.round.iter().any(answered) {
            return None;
        }
        self.storm.as_ref()?.rages()
    }

    /// Judges the round when its last read has completed.
    pub(crate) fn maybe_finish_round(&mut self, now: Time) {
        if !self.recovery.open || !self.clients.idle() || self.schedule_retry(now) {
            return;
        }
        while self.take_step(now) {
            if !self.clients.idle() {
                return;
            }
        }
        self.recovery.open = false;
        if !self.has_final_phase() {
            // The first request may still have met the end of a fault.
            let asked_enough = self.recovery.rounds as usize > silence::REQUESTS;
            let conclusive = asked_enough || !silence::is_open(&self.history);
            let answered = self.to_be_asked().is_empty();
            if answered {
                self.milestones.recovered = Some(now);
                self.traffic.at_recovery = self.traffic.servers;
            }
            if answered || (conclusive && now >= self.recovery.bound) {
                self.finish(now, Ended::Complete);
            } else {
                self.recovery.next_round = Some(now.max(self.recovery.began + FIRST_WAIT));
            }
            return;
        }
        let agreed = self.raging_storm().is_none() && self.config.workload.recovered(&self.history);
        if !agreed {
            self.milestones.recovered = None;
        } else if self.milestones.recovered.is_none() {
            self.milestones.recovered = Some(now);
            self.traffic.at_recovery = self.traffic.servers;
        }
        let lasts = self
            .milestones
            .recovered
            .map_or(Time::MAX, |since| since + self.config.agreement);
        let last_round = lasts.min(self.recovery.bound);
        // Reads from before the retries are too old to show the state at the bound.
        let outdated = lasts > now && self.recovery.delayed && self.recovery.began < last_round;
        if last_round <= now && !outdated {
            self.finish(now, Ended::Complete);
            return;
        }
        if !agreed {
            self.recovery.wait = self.recovery.wait.min(LONGEST_WAIT);
        }
        let next = now + self.recovery.wait;
        self.recovery.next_round = Some(next.min(last_round).max(now));
        self.recovery.wait *= 2;
    }
}
