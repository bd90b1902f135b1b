//! The stages of a run, the times at which they began, and the reasons for which a run ends.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Time;

use crate::io::Exit;
use crate::storm::StormEvidence;

/// A stage of a run. A run goes through the stages in order, but may skip some.
///
/// The history labels each operation with a [`Phase`](swelkie_checkers::Phase), which divides the
/// run differently. The last round of reads in `Recovery` is labeled `Final`, and the probes of both
/// `Majority` and `Progress` are labeled `Progress`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Nodes are being spawned and initialized.
    Starting,
    /// The main phase: clients invoke operations and faults are injected.
    Main,
    /// The majority phase: one majority after another must serve the basic operations.
    Majority,
    /// The time limit has passed and faults are healed. Operations in flight are completing.
    Draining,
    /// The recovery phase: clients perform rounds of final reads.
    Recovery,
    /// The progress phase: clients retry the basic operations until they succeed.
    Progress,
    /// A node has exited by itself and was restarted. The run waits to see whether it stays up.
    Stabilizing,
    /// The run has ended.
    Finished,
}

/// Formats the stage for a progress display, as what the user is waiting for, such as `running`.
impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Stage::Starting => "starting",
            Stage::Main => "running",
            Stage::Majority => "testing each majority",
            Stage::Draining => "awaiting the last replies",
            Stage::Recovery => "recovering",
            Stage::Progress => "testing that nodes still work",
            Stage::Stabilizing => "watching a restarted node",
            Stage::Finished => "checking the history",
        })
    }
}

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
        /// The last lines of the node's stderr.
        stderr_tail: String,
    },
    /// The run exceeded its [limit](crate::EngineOptions::max_events) of events.
    EventLimit,
    /// The run violated safety, and was configured to [stop
    /// early](crate::EngineOptions::stops_early) or to [end at a
    /// violation](crate::EngineOptions::ends_at_violation).
    SafetyViolated,
    /// A client program or an adapter crashed, broke the protocol or missed a deadline.
    ClientFailed {
        /// A description of the failure, which starts with the name of the process.
        description: String,
        /// The last few lines of the client's stderr.
        stderr_tail: String,
        /// If an adapter failed before its server was ready, the last few lines of that server's
        /// log.
        server_tail: String,
    },
    /// The nodes caused a [message storm](crate::storm).
    Storm(StormEvidence),
    /// The reaper, which is the helper process that starts and kills the nodes, was terminated
    /// externally, which also terminated the nodes.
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
                | EndReason::EventLimit
                | EndReason::SafetyViolated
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
    /// The earlier time at which the schedule ends the generated operations, if it does.
    #[serde(
        rename = "operations_until_ns",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    pub operations_until: Option<Time>,
    /// The time of the final heal, which ends the faults.
    #[serde(rename = "healed_ns")]
    pub healed: Option<Time>,
    /// The time at which the last operation had completed and the last node was up again.
    #[serde(rename = "settled_ns")]
    pub settled: Option<Time>,
    /// The time from which the final reads continuously satisfied the workload. The nodes may have
    /// caught up earlier, between two reads. A fixed recovery does not measure this time.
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
    /// Returns the length of the part of `messages.jsonl` that precedes the progress phase, in
    /// bytes. Only that part can explain a final read, because later messages may have delivered a
    /// value that the read lacks.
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
