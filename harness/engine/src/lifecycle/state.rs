//! The state that the fleet keeps for each process and for each node. A process goes through these
//! statuses:
//!
//! ```text
//!   Waiting ─► Spawning ─► Init ─► Initialized ─► Topology ─► Up
//!      ▲          └─────────┴──────────┼─────────────┴───┬────┘
//!      │                    kill, stop ▼   exit that is  │ failure
//!      │                             Dying no failure    ▼
//!      └─ nothing holds it down ─ Down ◄─┴──────┘      Failed
//! ```
//!
//! Kills and pauses are counted so that faults compose: a process is down while any kill is active,
//! and paused while any pause is active.

use std::collections::{BTreeSet, VecDeque};

use swelkie_faults::Request;
use swelkie_protocol::Time;

use super::dead_threads::{DeadThread, ThreadDeath};
use super::disk_errors::LatestDiskError;
use super::exits::DeliveredMessage;
use super::readiness::ClientPorts;
use crate::messaging::Packet;
use crate::process::{ProcessId, ProcessKind};

/// A stage in the life cycle of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// Queued until its deadline, if it has one, and until the spawn limit allows it to start.
    Waiting,
    /// The driver is starting the process.
    Spawning,
    /// Waiting for the reply to `init`, or for a server to become ready.
    Init,
    /// At the start of the run, the node has answered `init` and waits for the other nodes to do so.
    Initialized,
    /// Waiting for the reply to `topology`.
    Topology,
    /// Initialized.
    Up,
    /// Killed or asked to stop by the engine, but the exit has not been reported yet.
    Dying,
    /// Not running, and not because of a failure.
    Down,
    /// Crashed or failed to start, and never restarted. Its exit may not have been reported yet.
    Failed,
}

impl Status {
    /// Returns `true` if the process has been spawned but is not up yet.
    pub(super) fn is_starting(self) -> bool {
        matches!(
            self,
            Status::Spawning | Status::Init | Status::Initialized | Status::Topology
        )
    }

    /// Returns `true` if the process is running, and has answered `init` or is a server that is ready.
    pub(super) fn has_answered_init(self) -> bool {
        matches!(self, Status::Initialized | Status::Topology | Status::Up)
    }

    /// Returns `true` if the process is meant to keep running.
    pub(super) fn is_alive(self) -> bool {
        self.is_starting() || self == Status::Up
    }
}

/// The state of the stdin of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stdin {
    Open,
    /// The engine closed it after an `init` timeout, to make the process flush its output.
    Closed,
    /// The process wrote a line after the engine had closed it.
    ClosedAndFlushed,
}

/// A line that a process has begun but not completed.
pub(super) struct PartialLine {
    pub since: Time,
    /// A noun phrase that quotes the line.
    pub description: String,
}

/// A message that waits until its recipient has started or resumed.
pub(crate) struct QueuedMessage {
    pub packet: Packet,
    /// The time since which the message has waited for its recipient to answer `init`, or `None` if
    /// it was queued because the recipient was paused.
    pub held_since: Option<Time>,
}

/// The engine's state for one process, of any kind.
pub(super) struct ProcessState {
    pub kind: ProcessKind,
    pub status: Status,
    /// The number of *incarnations* so far. Each start of the process begins one.
    pub starts: u32,
    /// The time at which the current stage next needs attention. A change of status cancels it.
    ///
    /// At the deadline, a process that is starting may time out, a process that is up becomes
    /// stable, and a process that is down may restart.
    pub deadline: Option<Time>,
    /// The time from which the timeout of the current stage of its startup counts.
    pub waiting_since: Time,
    /// The number of `init` and `topology` requests over all incarnations, which is the last `msg_id`.
    pub requests: u64,
    /// `true` if the current incarnation owes the reply to the last of these requests.
    pub owes_reply: bool,
    /// `true` if the process counts toward the spawn limit.
    pub holds_spawn_slot: bool,
    /// The time until which messages from nodes are held back, unless the process answers `init`
    /// first. `None` if they are not held back.
    pub end_of_hold: Option<Time>,

    /// Number of active faults that keep the process down.
    pub kills: u32,
    /// `true` if the process is never started again.
    pub stays_down: bool,
    /// `true` if the process was sent `SIGTERM` and has not exited yet.
    pub is_stopping: bool,
    /// Number of active faults that pause the process.
    pub pauses: u32,
    /// `true` if the process is currently paused.
    pub is_paused: bool,
    /// The time at which the oldest of the active pauses started.
    pub paused_since: Time,
    /// `true` if the data directory must be emptied before the next start.
    pub needs_wipe: bool,
    /// `true` if the data directory was emptied before the current incarnation started.
    pub is_fresh: bool,
    /// `true` if the process has ever restarted with its data deleted.
    pub was_wiped: bool,

    pub stdin: Stdin,
    /// The last message that was delivered to the current or most recent incarnation.
    pub last_message: Option<DeliveredMessage>,
    /// The first death of a thread of the current or most recent incarnation.
    pub thread_death: Option<ThreadDeath>,
    /// `true` if any incarnation has completed a line on stdout.
    pub has_written: bool,
    pub partial_line: Option<PartialLine>,
    /// `true` if the last line of stdout was the banner of an Antithesis SDK.
    pub is_after_banner: bool,
    /// The end of the stderr of the latest incarnation that has exited.
    pub stderr_tail: String,
}

impl ProcessState {
    pub(super) fn new(kind: ProcessKind) -> ProcessState {
        ProcessState {
            kind,
            status: Status::Down,
            starts: 0,
            deadline: None,
            waiting_since: Time::ZERO,
            requests: 0,
            owes_reply: false,
            holds_spawn_slot: false,
            end_of_hold: None,
            kills: 0,
            stays_down: false,
            is_stopping: false,
            pauses: 0,
            is_paused: false,
            paused_since: Time::ZERO,
            needs_wipe: false,
            is_fresh: false,
            was_wiped: false,
            stdin: Stdin::Open,
            last_message: None,
            thread_death: None,
            has_written: false,
            partial_line: None,
            is_after_banner: false,
            stderr_tail: String::new(),
        }
    }

    /// Returns the current or most recent incarnation, starting at 0.
    pub(super) fn incarnation(&self) -> u32 {
        self.starts.saturating_sub(1)
    }

    pub(super) fn has_failed(&self) -> bool {
        self.status == Status::Failed
    }
}

/// The engine's state for one node, beyond that of its process.
#[derive(Default)]
pub(super) struct NodeState {
    /// `true` if the node receives client operations while it is a member.
    pub is_frontend: bool,
    /// The process that speaks the protocol for a server.
    pub adapter: Option<ProcessId>,
    pub ports: ClientPorts,
    /// The actions that the latest `init_ok` listed.
    pub actions: Vec<Request>,
    /// The messages that wait until their reader has started or resumed.
    pub inbox: VecDeque<QueuedMessage>,

    /// `true` if the node is held down until its membership is known.
    pub is_suspended: bool,
    /// If the node exited while it was being removed from the cluster, the index of that exit in
    /// `Fleet::exits`.
    pub departure: Option<usize>,
    /// The time of the first exit after which the node was restarted, unless it has since been stable.
    pub unstable_since: Option<Time>,

    /// `true` if a fault has ever ended the node without `SIGTERM`.
    pub was_killed: bool,
    /// Number of active process faults on the node. Link faults are not counted.
    pub active_faults: u32,
    /// The last time that a process fault started or ended, the node restarted, or a request to
    /// change its membership ended.
    pub last_affected: Option<Time>,

    /// `true` if the driver has reported that the node stores data.
    pub has_stored_data: bool,
    pub disk_error: Option<LatestDiskError>,
    pub dead_thread: Option<DeadThread>,
    /// The time of the first damage to the node's current files.
    pub damaged_since: Option<Time>,
    /// The latest line that the node has logged since its files were damaged.
    pub last_line: Option<String>,
    /// `true` if the node stays down only because it was written off, after it stopped working with
    /// damaged files.
    pub is_replaceable: bool,

    /// `true` if a JSON message has ever been sent between the node and another node.
    pub has_peer_messages: bool,
    /// `true` if the node has ever listened on a port that peers can reach, or opened a connection.
    pub has_peer_sockets: bool,
    /// `true` if a connection or a datagram has ever been addressed from or to the node.
    pub has_peer_traffic: bool,
    /// The nodes to which this one has addressed a connection or a datagram.
    pub callees: BTreeSet<usize>,
}
