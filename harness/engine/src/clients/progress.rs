//! The progress phase: after the faults and the final reads, the cluster must work again.
//!
//! An error reply shows that a node is alive, but "no leader" is also what a stuck cluster replies.
//! As in TigerBeetle's VOPR, a run therefore ends with a fault-free phase in which each basic
//! operation must succeed through at least one node. The [`Prober`] decides what to try and when.
//! Before a simulation gives up, it applies a steady [`Load`].
//!
//! The phase must not change what the run measured, so the network statistics are taken at its
//! start.
//!
//! The optional *majority phase* is a progress phase before the final heal, in which a minority of
//! the nodes is impaired. Its operations stay in the history, because the final reads follow them.

use std::time::Duration;

use swelkie_checkers::{Anomaly, History, Operation, Phase, liveness};
use swelkie_protocol::Time;
use swelkie_workloads::Workload;
use swelkie_workloads::progress::{self, Probe, ProbeKind};

use super::load::{Load, LoadConfig};
use super::operations::Operations;
use super::prober::{Persistence, Prober, Step};
use crate::circumstances;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::context::Context;

/// A simulation waits for at least this many mean link latencies. On a network that is slow
/// for its timers, a consensus protocol elects a leader only by luck, but does so eventually.
const LINK_LATENCIES: u32 = 1000;

/// The record of a run's progress phase or majority phase.
#[derive(Clone, Debug)]
pub struct ProgressRecord {
    /// The start of the phase.
    pub start: Time,
    /// The time at which the phase gave up, or else its start.
    pub end: Time,
    /// The indices of the nodes through which the probes were tried.
    pub nodes: Vec<usize>,
    /// The time without any success after which the phase fails, unless a slow network or a clock
    /// step extends it.
    pub base_timeout: Duration,
    /// The index in the history of the first of `operations`.
    pub first_operation: usize,
    /// The operations of the phase, in order. A majority phase has them only if it gave up.
    pub operations: Vec<Operation>,
    /// Some probes that failed to the end. Empty if the phase succeeded or was cut short.
    pub stalled: Vec<Probe>,
    /// All probes that did not succeed, including those that were not tried to the end.
    pub unfinished: Vec<Probe>,
    /// The violations that the operations revealed, if they are not part of the run's history. See
    /// [`progress::split_off_probes`].
    pub revealed: Vec<Anomaly>,
}

/// The settings of the progress phase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProgressConfig {
    is_simulated: bool,
    /// See [`ProgressRecord::base_timeout`].
    base_timeout: Duration,
    max_timeout: Duration,
    /// The mean latency between nodes.
    latency: Duration,
    load: LoadConfig,
}

impl ProgressConfig {
    pub(crate) fn new(config: &Config) -> ProgressConfig {
        ProgressConfig {
            is_simulated: config.simulated,
            base_timeout: config.progress_timeout(),
            max_timeout: config.options.max_progress_wait,
            latency: config.network.mean_latency(),
            load: LoadConfig::new(config),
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
        let timeout = self.base_timeout.max(catch_up).max(slow_network);
        timeout.min(self.max_timeout)
    }
}

/// The state of the progress phase or the majority phase.
pub(crate) struct ProgressPhase {
    config: ProgressConfig,
    is_majority_phase: bool,
    record: ProgressRecord,
    /// All probes of the phase. There is at least one.
    probes: Vec<Probe>,
    prober: Prober,
    /// The client slot of each node.
    slots: Vec<usize>,
    status: Status,
}

enum Status {
    /// The next attempt is due at this time.
    Waiting(Time),
    /// The operation with this index is in flight.
    Probing(usize),
    /// The prober has given up on the `stalled` probes.
    UnderLoad {
        load: Box<Load>,
        stalled: Vec<Probe>,
    },
    /// All probes have succeeded, and these silent nodes have yet to be asked once more.
    Rechecking(Vec<usize>),
}

impl ProgressPhase {
    /// Starts the progress phase, or returns `None` if it could not change the verdict.
    pub(crate) fn start(
        now: Time,
        config: ProgressConfig,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        let mut nodes: Vec<usize> = cluster.fleet.up_nodes().collect();

        // A node is silent if it left its last request unanswered. If all are, that is already
        // reported, and more timeouts would only keep the user of a live run waiting.
        let is_silent = liveness::suspects(operations.history());
        if !config.is_simulated && nodes.iter().all(|&node| is_silent[node]) {
            return None;
        }

        // Silent nodes are tried last, because they may time out again.
        nodes.sort_by_key(|&node| is_silent[node]);

        let probes = progress::required_probes(operations.workload(), operations.history());
        ProgressPhase::new(now, config, probes, nodes, operations, cluster, cx)
    }

    /// Schedules the majority phase for `start`, or returns `None` if it could not change the verdict.
    ///
    /// Restarts are not waited for, because a node may need the minority to finish its `init`.
    pub(crate) fn start_on_majority(
        start: Time,
        config: ProgressConfig,
        majority: Vec<usize>,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        // An operation that has not worked yet may do so after the final heal, and then counts.
        let workload = operations.workload();
        let mut probes = progress::required_probes(workload, operations.history());
        for probe in workload.probes(operations.history()) {
            if probe.key().is_none() && !probes.contains(&probe) {
                probes.push(probe);
            }
        }

        let mut phase =
            ProgressPhase::new(start, config, probes, majority, operations, cluster, cx)?;
        phase.is_majority_phase = true;
        Some(phase)
    }

    fn new(
        now: Time,
        config: ProgressConfig,
        probes: Vec<Probe>,
        nodes: Vec<usize>,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        // A crash already makes the run invalid.
        if probes.is_empty() || nodes.is_empty() || cluster.fleet.any_crashed() {
            return None;
        }

        let persistence = if config.is_simulated {
            Persistence::Thorough
        } else {
            Persistence::UntilTimeout
        };
        let timeout = config.timeout(cluster);
        let prober = Prober::new(now, probes.clone(), nodes.clone(), timeout, persistence);

        Some(ProgressPhase {
            config,
            is_majority_phase: false,
            record: ProgressRecord {
                start: now,
                end: now,
                nodes,
                base_timeout: config.base_timeout,
                first_operation: operations.history().operations.len(),
                operations: Vec::new(),
                stalled: Vec::new(),
                unfinished: Vec::new(),
                revealed: Vec::new(),
            },
            probes,
            prober,
            slots: operations.add_clients(cx),
            status: Status::Waiting(now),
        })
    }

    /// Returns the time of the next attempt, or [`Time::MAX`] while the phase waits for a reply.
    pub(crate) fn next_deadline(&self) -> Time {
        match &self.status {
            Status::Waiting(time) => *time,
            Status::UnderLoad { load, .. } => load.next_deadline(),
            Status::Probing(_) | Status::Rechecking(_) => Time::MAX,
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
        if let Status::UnderLoad { load, .. } = &mut self.status {
            load.on_deadline(now, operations, cluster, cx);
            return;
        }

        let slot = self.slots[self.prober.node()];
        let invocation = operations.generate_probe(slot, self.prober.probe().kind);
        let op = operations.invoke(now, slot, invocation, Phase::Progress, cluster, cx);
        self.status = Status::Probing(op);
    }

    /// Evaluates the attempts that have completed. Returns `true` if the phase is over.
    pub(crate) fn advance(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> bool {
        match self.next_step(now, operations) {
            None => {}
            // A crash already makes the run invalid, and may explain any lack of progress.
            Some(_) if cluster.fleet.any_crashed() => return true,
            Some(Step::AttemptAt(time)) => self.status = Status::Waiting(time),
            Some(Step::Done) => self.status = Status::Rechecking(self.nodes_to_recheck(operations)),
            Some(Step::GiveUp(stalled)) => {
                if !self.config.is_simulated || matches!(self.status, Status::UnderLoad { .. }) {
                    self.give_up(now, stalled, operations.history());
                    circumstances::survey(now, operations.history(), &cluster.fleet, cx);
                    return true;
                }
                let load = Box::new(self.start_load(now, operations, cx));
                self.status = Status::UnderLoad { load, stalled };
            }
        }

        let Status::Rechecking(nodes) = &mut self.status else {
            return false;
        };
        while operations.slots().is_idle() {
            let Some(node) = nodes.pop() else {
                return true;
            };
            let slot = self.slots[node];
            let probe = self.probes[self.probes.len() - 1];
            let invocation = operations.generate_probe(slot, probe.kind);
            operations.invoke(now, slot, invocation, Phase::Progress, cluster, cx);
        }
        false
    }

    /// Returns the next step once the current attempt or the load is over.
    fn next_step(&mut self, now: Time, operations: &Operations) -> Option<Step> {
        match &mut self.status {
            Status::Waiting(_) | Status::Rechecking(_) => None,
            Status::Probing(op) => {
                let attempt = &operations.history().operations[*op];
                if attempt.completed.is_none() {
                    None
                } else if progress::is_success(attempt, operations.workload()) {
                    Some(self.prober.on_success(now))
                } else {
                    Some(self.prober.on_failure(now))
                }
            }
            Status::UnderLoad { load, stalled } => {
                if !load.advance(now, operations) {
                    None
                } else if load.pending() == self.prober.pending() {
                    Some(Step::GiveUp(std::mem::take(stalled)))
                } else {
                    // Any remaining probes may have failed only because of contention.
                    Some(self.prober.continue_with(now, load.pending()))
                }
            }
        }
    }

    fn start_load(&self, now: Time, operations: &mut Operations, cx: &mut Context) -> Load {
        let mut probes = self.probes.iter().copied();
        let write = probes.find(|probe| probe.kind == ProbeKind::Write);
        let pending = self.prober.pending();
        let nodes = &self.record.nodes;
        Load::start(now, self.config.load, pending, write, nodes, operations, cx)
    }

    /// Returns the nodes that left their last request unanswered, if the cluster has only just
    /// recovered. They may have dropped requests because there was no leader.
    fn nodes_to_recheck(&self, operations: &Operations) -> Vec<usize> {
        let workload = operations.workload();
        let mut attempts = operations.history().operations[self.record.first_operation..].iter();
        let worked_at_once = attempts.all(|attempt| progress::is_success(attempt, workload));
        if worked_at_once || self.is_majority_phase || workload.properties().final_state.is_some() {
            return Vec::new();
        }

        let suspects = liveness::suspects(operations.history());
        let nodes = self.record.nodes.iter().copied();
        nodes.filter(|&node| suspects[node]).collect()
    }

    /// Records the failure of the phase.
    fn give_up(&mut self, now: Time, stalled: Vec<Probe>, history: &History) {
        self.record.end = now;
        self.record.stalled = stalled;
        self.record.operations = history.operations[self.record.first_operation..].to_vec();
    }

    /// Completes the record of the phase. Removes the phase's operations from `history` if the
    /// workload must be checked without them.
    pub(crate) fn into_record(
        self,
        workload: &dyn Workload,
        history: &mut History,
    ) -> ProgressRecord {
        let mut record = ProgressRecord {
            unfinished: self.prober.pending(),
            ..self.record
        };

        if self.is_majority_phase {
            record
                .stalled
                .retain(|probe| progress::has_worked(probe, workload, history));
        } else {
            record.operations = history.operations[record.first_operation..].to_vec();
            record.revealed = progress::split_off_probes(workload, history);
        }
        record
    }
}
