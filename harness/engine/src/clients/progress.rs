//! The progress phase: after the faults and the final reads, the cluster must work again.
//!
//! An error reply shows that a node is alive, but "no leader" is also what a stuck cluster replies.
//! As in TigerBeetle's VOPR, a run therefore ends with a fault-free phase in which each basic
//! operation must succeed through at least one node. The [`Prober`] decides what to try and when.
//!
//! The phase must not change what the run measured, so the network statistics are taken at its
//! start.

use std::time::Duration;

use swelkie_checkers::{Anomaly, Operation, Phase, liveness};
use swelkie_network::{LinkFault, Role};
use swelkie_protocol::Time;
use swelkie_workloads::GeneratorContext;
use swelkie_workloads::progress::{self, Probe};

use super::prober::{Persistence, Prober, Step};
use crate::lifecycle::NodeStatus;
use crate::{EndReason, Engine, Stage, Traffic};

/// A simulation waits for at least this many recovery timeouts.
const RECOVERY_TIMEOUTS: u32 = 10;

/// The record of a run's progress phase.
#[derive(Clone, Debug)]
pub struct ProgressRecord {
    /// The start of the phase.
    pub start: Time,
    /// The time without any success after which the phase fails.
    pub timeout: Duration,
    /// The index in the history of the first of `operations`.
    pub first_operation: usize,
    /// The operations of the phase, in order.
    pub operations: Vec<Operation>,
    /// Probes that never succeeded. Empty if the phase succeeded or was cut short.
    pub stalled: Vec<Probe>,
    /// A reason why a correct cluster might not have made progress, if there is one.
    pub excuse: Option<Excuse>,
    /// The violations that the operations revealed, if they are not part of the run's history. See
    /// [`progress::split_off_probes`].
    pub revealed: Vec<Anomaly>,
}

/// A condition under which even a correct cluster may fail to make progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excuse {
    /// The node with this index stayed down.
    NodeDown(usize),
    /// The data of the node with this index was wiped.
    Wiped(usize),
    /// The node with this index was killed, and had stored nothing on disk or in a service.
    StoresNothing(usize),
    /// The network loses messages even without faults.
    MessageLoss,
    /// The run is live, where a conclusive wait would take too long.
    Live,
}

/// The state of the progress phase.
pub(crate) struct ProgressPhase {
    record: ProgressRecord,
    prober: Prober,
    /// The client slot of each node.
    slots: Vec<usize>,
    status: Status,
    /// The network statistics at the start of the phase.
    traffic: Traffic,
    /// The number of messages that were in flight at the start of the phase.
    in_flight: u64,
}

#[derive(Clone, Copy)]
enum Status {
    /// The next attempt is due at this time.
    Waiting(Time),
    /// The operation with this index is in flight.
    Probing(usize),
    /// All probes have succeeded, and the silent nodes are being asked once more.
    Rechecking,
}

impl ProgressPhase {
    /// Returns the time of the next attempt, or [`Time::MAX`] while one is in flight.
    pub(crate) fn next_deadline(&self) -> Time {
        match self.status {
            Status::Waiting(time) => time,
            Status::Probing(_) | Status::Rechecking => Time::MAX,
        }
    }
}

impl Engine {
    /// Ends the recovery phase. Starts the progress phase, or else ends the run.
    pub(super) fn end_recovery(&mut self, now: Time) {
        let probes = progress::required_probes(&*self.config.workload, &self.history);
        let nodes = self.nodes_to_probe();
        let has_failed = self.ongoing_storm().is_some() || self.has_crashed_node();
        if probes.is_empty() || nodes.is_empty() || has_failed || !self.is_worth_probing(&nodes) {
            self.finish(now, EndReason::Complete);
            return;
        }

        if self.config.workload.has_final_state() {
            self.record_responsiveness(now);
        }
        self.enter_stage(now, Stage::Probing);
        self.milestones.probed = Some(now);
        self.milestones.probed_offset = Some(self.journal.messages_size());

        let timeout = self.progress_timeout();
        let persistence = if self.config.simulated {
            Persistence::Thorough
        } else {
            Persistence::UntilTimeout
        };
        let node_count = self.config.nodes.len();
        self.progress = Some(ProgressPhase {
            record: ProgressRecord {
                start: now,
                timeout,
                first_operation: self.history.operations.len(),
                operations: Vec::new(),
                stalled: Vec::new(),
                excuse: None,
                revealed: Vec::new(),
            },
            prober: Prober::new(now, probes, nodes, timeout, persistence),
            slots: self.clients.add_readers(node_count, &mut self.directory),
            status: Status::Waiting(now),
            traffic: self.traffic.clone(),
            in_flight: self.messages_in_flight(),
        });
    }

    /// Returns the nodes that are up. Those that left their last request unanswered come last.
    fn nodes_to_probe(&self) -> Vec<usize> {
        let suspects = liveness::suspects(&self.history);
        let mut nodes: Vec<usize> = (0..self.config.nodes.len())
            .filter(|&node| self.fleet.is_up(node))
            .collect();
        nodes.sort_by_key(|&node| suspects[node]);
        nodes
    }

    fn has_crashed_node(&self) -> bool {
        (0..self.config.nodes.len()).any(|node| self.fleet.node(node).status == NodeStatus::Crashed)
    }

    /// Returns `false` if the run is live and all `nodes` have been silent throughout recovery.
    /// That is already reported, and more timeouts would only keep the user waiting.
    fn is_worth_probing(&self, nodes: &[usize]) -> bool {
        let suspects = liveness::suspects(&self.history);
        self.config.simulated || nodes.iter().any(|&node| !suspects[node])
    }

    /// Returns the time without any success after which the phase fails.
    fn progress_timeout(&self) -> Duration {
        let recovery = self.config.recovery.timeout;
        if !self.config.simulated {
            return recovery;
        }

        // Exponential backoff can pause for about as long as the faults have lasted, and a node
        // whose clock has stepped back may wait until the clock has caught up.
        recovery
            .saturating_mul(RECOVERY_TIMEOUTS)
            .max(self.config.time_limit.saturating_mul(2))
            .max(self.nemesis.largest_clock_step().saturating_mul(2))
    }

    /// Makes the attempt that is due.
    pub(crate) fn attempt_probe(&mut self, now: Time) {
        let prober = &self.progress_phase().prober;
        let probe = prober.probe();
        let node = prober.node();

        let operation = self.invoke_probe(now, probe, node);
        self.progress_phase().status = Status::Probing(operation);
    }

    /// Invokes `probe` on `node`, and returns the operation's index in the history.
    fn invoke_probe(&mut self, now: Time, probe: Probe, node: usize) -> usize {
        let slot = self.progress_phase().slots[node];
        let mut context = GeneratorContext {
            process: self.clients.slot(slot).process,
            slot,
            node,
            nodes: self.config.nodes.len(),
            slots: self.config.concurrency,
            values: &mut self.history.values,
            rng: &mut self.workload_rng,
        };
        let invocation = self.config.workload.probe(probe.kind, &mut context);
        self.invoke(now, slot, invocation, Phase::Progress)
    }

    /// Evaluates an attempt that has completed, and schedules the next one or ends the run.
    pub(crate) fn maybe_finish_attempt(&mut self, now: Time) {
        match self.progress_phase().status {
            Status::Waiting(_) => {}
            Status::Probing(operation) => {
                if self.history.operations[operation].completed.is_some() {
                    self.evaluate_attempt(now, operation);
                }
            }
            Status::Rechecking => {
                if self.clients.is_idle() {
                    self.finish(now, EndReason::Complete);
                }
            }
        }
    }

    fn evaluate_attempt(&mut self, now: Time, operation: usize) {
        let is_success = progress::is_success(&self.history.operations[operation]);
        if !is_success && self.has_crashed_node() {
            // The crash already makes the run invalid, and may explain any lack of progress.
            self.finish(now, EndReason::Complete);
            return;
        }

        let phase = self.progress_phase();
        let probe = phase.prober.probe();
        let step = if is_success {
            phase.prober.on_success(now)
        } else {
            phase.prober.on_failure(now)
        };
        match step {
            Step::AttemptAt(time) => phase.status = Status::Waiting(time),
            Step::Done => self.recheck_silent_nodes(now, probe),
            Step::GiveUp(stalled) => {
                phase.record.stalled = stalled;
                self.finish(now, EndReason::Complete);
            }
        }
    }

    /// Gives each node that left its last request unanswered one more chance, if the cluster has
    /// only just recovered. The node may have dropped requests because there was no leader.
    fn recheck_silent_nodes(&mut self, now: Time, probe: Probe) {
        let phase = self.progress_phase();
        phase.status = Status::Rechecking;
        let first_operation = phase.record.first_operation;

        let attempts = &self.history.operations[first_operation..];
        let had_to_wait = !attempts.iter().all(progress::is_success);
        if had_to_wait && !self.config.workload.has_final_state() {
            let suspects = liveness::suspects(&self.history);
            for node in self.nodes_to_probe() {
                if suspects[node] {
                    self.invoke_probe(now, probe, node);
                }
            }
        }
        self.maybe_finish_attempt(now);
    }

    fn progress_phase(&mut self) -> &mut ProgressPhase {
        self.progress
            .as_mut()
            .expect("the progress phase should have started")
    }

    /// Takes the record of the progress phase, and restores the network statistics to their state
    /// at its start. Also returns the number of messages that were in flight then.
    pub(crate) fn take_progress_record(&mut self) -> Option<(ProgressRecord, u64)> {
        let phase = self.progress.take()?;

        let mut record = phase.record;
        record.excuse = self.excuse();
        record.operations = self.history.operations[record.first_operation..].to_vec();
        record.revealed = progress::split_off_probes(&*self.config.workload, &mut self.history);

        self.traffic = phase.traffic;
        Some((record, phase.in_flight))
    }

    /// Returns a reason why a correct cluster might not make progress in this run.
    fn excuse(&self) -> Option<Excuse> {
        for node in 0..self.config.nodes.len() {
            let state = self.fleet.node(node);
            if !self.fleet.is_up(node) {
                return Some(Excuse::NodeDown(node));
            }
            if state.was_wiped {
                return Some(Excuse::Wiped(node));
            }
            // Only simulation drivers report stored data.
            let was_killed = state.incarnation > 0 && self.config.simulated;
            if was_killed && !state.has_stored_data && !self.uses_service(node) {
                return Some(Excuse::StoresNothing(node));
            }
        }

        let permanent = &self.config.network.permanent_faults;
        if permanent.iter().any(|(_, fault)| loses_messages(fault)) {
            return Some(Excuse::MessageLoss);
        }
        (!self.config.simulated).then_some(Excuse::Live)
    }

    /// Returns `true` if `node` has sent a request to a service, which outlives the node.
    fn uses_service(&self, node: usize) -> bool {
        self.traffic
            .links()
            .any(|(src, dest, _)| src.index() == node && self.directory.role(dest) == Role::Service)
    }
}

fn loses_messages(fault: &LinkFault) -> bool {
    match fault {
        LinkFault::Partition | LinkFault::Hold => true,
        LinkFault::Loss(probability) => *probability > 0.0,
        LinkFault::Duplicate(_)
        | LinkFault::Reorder { .. }
        | LinkFault::Delay(_)
        | LinkFault::Latency(_)
        | LinkFault::Bandwidth(_) => false,
    }
}
