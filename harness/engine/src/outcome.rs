//! The result of a finished run, and progress snapshots of a running one.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_checkers::History;
use swelkie_checkers::node_assertions::NodeAssertions;
use swelkie_protocol::{NodeId, Time};
use swelkie_workloads::Workload;

use crate::config::Rate;
use crate::storm::StormEvidence;
use crate::{
    Directory, Engine, Exit, FaultRecord, LateConvergence, MessageTypes, ProgressRecord, Stage,
    Traffic, UnfiredFault, ViolationLog,
};

/// The reason that a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// The run went through all its stages.
    Complete,
    /// A process could not be started.
    SpawnFailed {
        /// The node's index.
        node: usize,
    },
    /// A node failed to initialize before the first operation.
    StartFailed {
        /// The node's index.
        node: usize,
    },
    /// Every node had crashed.
    AllCrashed,
    /// The queue limit was exceeded, or a node produced work without bound.
    Overload {
        /// A description of the overload, naming the nodes involved.
        description: String,
    },
    /// The simulator could not run a node any further.
    SimulatorLimit {
        /// The node's index.
        node: usize,
        /// The behavior that cannot be simulated.
        reason: String,
    },
    /// A client program crashed, broke the protocol or missed a deadline.
    ClientFailed {
        /// A description of the failure, which starts with the client's id.
        description: String,
        /// The last few lines of the client's stderr.
        stderr_tail: String,
    },
    /// The nodes caused a [message storm](crate::storm).
    Storm(StormEvidence),
    /// The reaper process was terminated externally, which also terminated the nodes.
    ReaperExited {
        /// The reaper's exit status.
        exit: Exit,
    },
    /// The user interrupted the run.
    Interrupted {
        /// The signal number.
        signal: i32,
    },
}

impl EndReason {
    /// Returns `true` if the run ended before the nodes had their full time to recover.
    #[must_use]
    pub fn is_early(&self) -> bool {
        matches!(
            self,
            EndReason::Interrupted { .. }
                | EndReason::ReaperExited { .. }
                | EndReason::SimulatorLimit { .. }
                | EndReason::ClientFailed { .. }
                | EndReason::Storm(_)
                | EndReason::Overload { .. }
        )
    }
}

/// The times at which a run moved between stages, relative to the start of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Milestones {
    /// The time at which all nodes were up and operations began. Time zero of the fault schedule.
    #[serde(rename = "zero_ns")]
    pub zero: Option<Time>,
    /// The time after which no more operations are generated.
    #[serde(skip)]
    pub limit: Time,
    /// The time of the final heal.
    #[serde(rename = "healed_ns")]
    pub healed: Option<Time>,
    /// The time at which the last operation had completed and the last node was up again.
    #[serde(rename = "settled_ns")]
    pub settled: Option<Time>,
    /// The time from which the final reads continuously satisfied the workload.
    #[serde(rename = "recovered_ns")]
    pub recovered: Option<Time>,
    /// The start of the progress phase.
    #[serde(rename = "probed_ns", default)]
    pub probed: Option<Time>,
    /// The byte offset in `messages.jsonl` at which the progress phase starts.
    #[serde(default)]
    pub probed_offset: Option<u64>,
    /// The end of the run.
    #[serde(rename = "end_ns")]
    pub end: Time,
}

impl Milestones {
    /// Returns the number of bytes of `messages.jsonl` that explain the final reads. Later messages
    /// may have delivered a value that a final read lacks.
    #[must_use]
    pub fn journal_size_before_probes(&self) -> u64 {
        self.probed_offset.unwrap_or(u64::MAX)
    }

    /// Returns the end of the period that the network statistics cover.
    #[must_use]
    pub fn end_of_recovery(&self) -> Time {
        self.probed.unwrap_or(self.end)
    }
}

/// A period during which the harness was not running. The run's clock excludes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspension {
    /// The time on the run's clock.
    pub time: Time,
    /// The wall-clock duration.
    pub duration: Duration,
}

/// Everything that the engine recorded about a run.
pub struct FinishedRun {
    /// The workload, which can check the history.
    pub workload: Box<dyn Workload>,
    /// The ids of the nodes.
    pub nodes: Vec<NodeId>,
    /// `true` if the operations came from client programs instead of the workload.
    pub client_programs: bool,
    /// The client operations that the workload checks.
    pub history: History,
    /// The record of the progress phase, if the run had one.
    pub progress: Option<ProgressRecord>,
    /// The reason why Maelstrom might not have seen the nodes converge, if there is one.
    pub late_convergence: Option<LateConvergence>,
    /// The network statistics, up to the progress phase.
    pub traffic: Traffic,
    /// The nodes' protocol violations.
    pub violations: ViolationLog,
    /// The assertions that the nodes reported.
    pub assertions: NodeAssertions,
    /// The outcome of each activation of a fault, followed by the faults that never started.
    pub faults: Vec<FaultRecord>,
    /// The faults whose trigger, `match` or dynamic targets never fired before the time limit.
    pub unfired: Vec<UnfiredFault>,
    /// The types of the messages sent in the main phase. Empty unless the schedule has a pattern.
    pub message_types: MessageTypes,
    /// Number of times that a node came up again after being killed.
    pub restarts: u64,
    /// The reason that the run ended.
    pub end_reason: EndReason,
    /// The times of the run's stages.
    pub milestones: Milestones,
    /// The periods during which the harness was suspended. Always empty in a simulation.
    pub suspensions: Vec<Suspension>,
    /// Number of rounds of final reads.
    pub rounds: u32,
    /// `true` if the run completed and either used up the recovery timeout or has no final reads.
    pub recovery_expired: bool,
    /// Number of messages that were in flight when `traffic` was taken, or queued for a node that is
    /// paused or starting.
    pub in_flight: u64,
    /// Number of bodies, read results and messages that the journal omitted because of its limit.
    pub omitted: u64,
    /// The names of the network endpoints.
    pub directory: Directory,
}

/// A snapshot of a run, for the progress display.
#[derive(Clone, Debug, PartialEq)]
pub struct Progress {
    /// One of `starting`, `running`, `draining`, `recovering`, `probing` and `done`.
    pub stage: &'static str,
    /// Time since operations began or, during startup, since the start of the run.
    pub elapsed: Time,
    /// Number of operations that completed as `ok`, `fail` and `info`.
    pub operations: [u64; 3],
    /// Number of messages sent.
    pub messages: u64,
    /// Number of nodes that are up.
    pub up: usize,
    /// Summaries of the active faults.
    pub faults: Vec<String>,
}

impl Engine {
    /// Starts the main phase if all nodes and client programs are up.
    pub(super) fn maybe_start_operations(&mut self, now: Time) {
        // The last nodes come up last, so checking in reverse fails fastest.
        let mut nodes = (0..self.config.nodes.len()).rev();
        let all_up = self.fleet.has_started() && nodes.all(|node| self.fleet.is_up(node));
        if !all_up || !self.programs.is_initialized() {
            return;
        }
        self.enter_stage(now, Stage::Operating);
        self.milestones.zero = Some(now);
        self.milestones.limit = now + self.config.time_limit;
        self.next_operation = match self.config.rate {
            Rate::PerSecond(0.0) => Time::MAX,
            _ => now,
        };
        self.nemesis.start_clock(now);
    }

    /// Returns a snapshot of the run at time `now`.
    #[must_use]
    pub fn progress(&self, now: Time) -> Progress {
        let zero = self.milestones.zero.unwrap_or(Time::ZERO);
        Progress {
            stage: self.stage.name(),
            elapsed: Time(now.nanos().saturating_sub(zero.nanos())),
            operations: self.completed,
            messages: self.traffic.clients.messages + self.traffic.servers.messages,
            up: (0..self.config.nodes.len())
                .filter(|&node| self.fleet.is_up(node))
                .count(),
            faults: self
                .nemesis
                .active()
                .map(|fault| fault.summary.clone())
                .collect(),
        }
    }

    /// Consumes the engine and returns its records. An unfinished run counts as interrupted.
    #[must_use]
    pub fn into_outcome(mut self) -> FinishedRun {
        let (progress, in_flight) = match self.take_progress_record() {
            Some((record, in_flight)) => (Some(record), in_flight),
            None => (None, self.messages_in_flight()),
        };
        let late_convergence = match self.milestones.healed {
            Some(healed) if !self.config.recovery.fixed => {
                self.recovery.convergence.conclusion(healed)
            }
            _ => None,
        };
        let complete = progress.is_some() || self.end_reason == Some(EndReason::Complete);
        let has_final_reads = self.config.workload.final_invocation(0, 0).is_some();
        let restarts = self.nemesis.restarts();
        let healed = self.milestones.healed.is_some();
        let (faults, unfired, message_types) = self.nemesis.into_outcome(&self.network, healed);
        FinishedRun {
            client_programs: self.config.client_programs,
            nodes: self.config.nodes,
            workload: self.config.workload,
            history: self.history,
            progress,
            late_convergence,
            faults,
            unfired,
            message_types,
            restarts,
            traffic: self.traffic,
            violations: self.violations,
            assertions: self.assertions,
            end_reason: self
                .end_reason
                .unwrap_or(EndReason::Interrupted { signal: 0 }),
            milestones: self.milestones,
            suspensions: self.suspensions,
            rounds: self.recovery.rounds,
            recovery_expired: complete
                && (!has_final_reads
                    || self.recovery.deadline <= self.milestones.end_of_recovery()),
            in_flight,
            omitted: self.journal.omitted(),
            directory: self.directory,
        }
    }
}
