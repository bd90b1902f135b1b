//! The progress phase: after the faults and the final reads, the cluster must work again.
//!
//! An error reply shows that a node is alive, but "no leader" is also what a stuck cluster replies.
//! As in TigerBeetle's VOPR, a run therefore ends with a fault-free phase in which each basic
//! operation must succeed through at least one node. The [`Prober`] decides what to try and when.
//!
//! The phase must not change what the run measured, so the network statistics are taken at its
//! start.

use std::time::Duration;

use swelkie_checkers::{Anomaly, History, Operation, Phase, liveness};
use swelkie_network::LinkFault;
use swelkie_protocol::Time;
use swelkie_workloads::Workload;
use swelkie_workloads::progress::{self, Probe};

use super::operations::Operations;
use super::prober::{Persistence, Prober, Step};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::context::Context;

/// A simulation waits for at least this many recovery timeouts.
const RECOVERY_TIMEOUTS: u32 = 10;
/// A simulation also waits for at least this many mean link latencies. On a network that is slow
/// for its timers, a consensus protocol elects a leader only by luck, but does so eventually.
const LINK_LATENCIES: u32 = 1000;

/// The record of a run's progress phase.
#[derive(Clone, Debug)]
pub struct ProgressRecord {
    /// The start of the phase.
    pub start: Time,
    /// The time without any success after which the phase fails, unless a slow network or a clock
    /// step extends it.
    pub base_timeout: Duration,
    /// The index in the history of the first of `operations`.
    pub first_operation: usize,
    /// The operations of the phase, in order.
    pub operations: Vec<Operation>,
    /// Some probes that failed to the end. Empty if the phase succeeded or was cut short.
    pub stalled: Vec<Probe>,
    /// All probes that did not succeed, including those that were not tried to the end.
    pub unfinished: Vec<Probe>,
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

/// The settings of the progress phase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProgressConfig {
    is_simulated: bool,
    /// See [`ProgressRecord::base_timeout`].
    base_timeout: Duration,
    /// The mean latency between nodes.
    latency: Duration,
    /// `true` if the network loses messages even without faults.
    is_lossy: bool,
}

impl ProgressConfig {
    pub(crate) fn new(config: &Config) -> ProgressConfig {
        let recovery = config.recovery.timeout;
        let base_timeout = if config.simulated {
            // Exponential backoff can pause for about as long as the faults have lasted.
            let longest_backoff = config.time_limit.saturating_mul(2);
            longest_backoff.max(recovery.saturating_mul(RECOVERY_TIMEOUTS))
        } else {
            recovery
        };

        let mut permanent_faults = config.network.permanent_faults.iter();
        ProgressConfig {
            is_simulated: config.simulated,
            base_timeout,
            latency: config.network.mean_latency(),
            is_lossy: permanent_faults.any(|(_, fault)| loses_messages(fault)),
        }
    }

    /// Returns the time without any success after which the phase fails.
    fn timeout(&self, cluster: &Cluster) -> Duration {
        if !self.is_simulated {
            return self.base_timeout;
        }

        // A node whose clock has stepped back may wait until the clock has caught up.
        let catch_up = cluster.nemesis.largest_clock_step().saturating_mul(2);
        let slow_network = self.latency.saturating_mul(LINK_LATENCIES);
        self.base_timeout.max(catch_up).max(slow_network)
    }
}

/// The state of the progress phase.
pub(crate) struct ProgressPhase {
    config: ProgressConfig,
    record: ProgressRecord,
    prober: Prober,
    /// The client slot of each node.
    slots: Vec<usize>,
    status: Status,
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
    /// Starts the phase, or returns `None` if it could not change the verdict.
    pub(crate) fn start(
        now: Time,
        config: ProgressConfig,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        let probes = progress::required_probes(operations.workload(), operations.history());
        let mut nodes: Vec<usize> = cluster.fleet.up_nodes().collect();

        // A crash already makes the run invalid.
        if probes.is_empty() || nodes.is_empty() || cluster.fleet.any_crashed() {
            return None;
        }

        // A node is silent if it left its last request unanswered. If all are, that is already
        // reported, and more timeouts would only keep the user of a live run waiting.
        let is_silent = liveness::suspects(operations.history());
        if !config.is_simulated && nodes.iter().all(|&node| is_silent[node]) {
            return None;
        }

        // Silent nodes are tried last, because they may time out again.
        nodes.sort_by_key(|&node| is_silent[node]);

        let persistence = if config.is_simulated {
            Persistence::Thorough
        } else {
            Persistence::UntilTimeout
        };
        let prober = Prober::new(now, probes, nodes, config.timeout(cluster), persistence);

        Some(ProgressPhase {
            config,
            record: ProgressRecord {
                start: now,
                base_timeout: config.base_timeout,
                first_operation: operations.history().operations.len(),
                operations: Vec::new(),
                stalled: Vec::new(),
                unfinished: Vec::new(),
                excuse: None,
                revealed: Vec::new(),
            },
            prober,
            slots: operations.add_clients(cx),
            status: Status::Waiting(now),
        })
    }

    /// Returns the time of the next attempt, or [`Time::MAX`] while one is in flight.
    pub(crate) fn next_deadline(&self) -> Time {
        match self.status {
            Status::Waiting(time) => time,
            Status::Probing(_) | Status::Rechecking => Time::MAX,
        }
    }

    /// Makes the attempt that is due.
    pub(crate) fn on_deadline(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        let slot = self.slots[self.prober.node()];
        let invocation = operations.generate_probe(slot, self.prober.probe().kind);
        let op = operations.invoke(now, slot, invocation, Phase::Progress, cluster, cx);
        self.status = Status::Probing(op);
    }

    /// Evaluates the current attempt once it has completed. Returns `true` if the phase is over.
    pub(crate) fn advance(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> bool {
        let attempt = match self.status {
            Status::Waiting(_) => return false,
            Status::Rechecking => return operations.slots().is_idle(),
            Status::Probing(op) => &operations.history().operations[op],
        };
        if attempt.completed.is_none() {
            return false;
        }

        let probe = self.prober.probe();
        let step = if progress::is_success(attempt) {
            self.prober.on_success(now)
        } else if cluster.fleet.any_crashed() {
            // The crash already makes the run invalid, and may explain any lack of progress.
            return true;
        } else {
            self.prober.on_failure(now)
        };

        match step {
            Step::AttemptAt(time) => {
                self.status = Status::Waiting(time);
                false
            }
            // The phase is over at once unless a silent node was sent another request.
            Step::Done => {
                self.recheck_silent_nodes(now, probe, operations, cluster, cx);
                operations.slots().is_idle()
            }
            Step::GiveUp(stalled) => {
                self.record.stalled = stalled;
                true
            }
        }
    }

    /// Gives each node that left its last request unanswered one more chance, if the cluster has
    /// only just recovered. The node may have dropped requests because there was no leader.
    fn recheck_silent_nodes(
        &mut self,
        now: Time,
        probe: Probe,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        self.status = Status::Rechecking;

        let attempts = &operations.history().operations[self.record.first_operation..];
        let worked_at_once = attempts.iter().all(progress::is_success);
        if worked_at_once || operations.workload().properties().final_state.is_some() {
            return;
        }

        let suspects = liveness::suspects(operations.history());
        for node in cluster.fleet.up_nodes().filter(|&node| suspects[node]) {
            let slot = self.slots[node];
            let invocation = operations.generate_probe(slot, probe.kind);
            operations.invoke(now, slot, invocation, Phase::Progress, cluster, cx);
        }
    }

    /// Completes the record of the phase. Removes the phase's operations from `history` if the
    /// workload must be checked without them.
    pub(crate) fn into_record(
        self,
        workload: &dyn Workload,
        history: &mut History,
        cluster: &Cluster,
        cx: &Context,
    ) -> ProgressRecord {
        ProgressRecord {
            excuse: self.excuse(cluster, cx),
            unfinished: self.prober.pending(),
            operations: history.operations[self.record.first_operation..].to_vec(),
            revealed: progress::split_off_probes(workload, history),
            ..self.record
        }
    }

    /// Returns a reason why a correct cluster might not make progress in this run.
    fn excuse(&self, cluster: &Cluster, cx: &Context) -> Option<Excuse> {
        let fleet = &cluster.fleet;
        for node in 0..fleet.len() {
            if !fleet.is_up(node) {
                return Some(Excuse::NodeDown(node));
            }
            if fleet.was_wiped(node) {
                return Some(Excuse::Wiped(node));
            }

            // Only simulation drivers report stored data.
            let was_killed = fleet.incarnation(node) > 0 && self.config.is_simulated;
            if was_killed && !fleet.has_stored_data(node) && !cx.uses_service(node) {
                return Some(Excuse::StoresNothing(node));
            }
        }

        if self.config.is_lossy {
            Some(Excuse::MessageLoss)
        } else if self.config.is_simulated {
            None
        } else {
            Some(Excuse::Live)
        }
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
        | LinkFault::Bandwidth(_)
        | LinkFault::Reset => false,
    }
}
