//! The status of one node, as tracked by the engine.
//!
//! ```text
//!   Waiting ─ slot ─► Spawning ─► Init ─ init_ok ─► Topology ─ topology_ok ─► Up
//!      ▲                 └───────────┴──────┬───────────┴──────────────────────┤
//!      │                        kill, stop  ▼                  unexpected exit ▼
//!      └── last kill fault ends ────────── Down ◄─ exited ─ Dying           Crashed
//! ```
//!
//! Kills and pauses are counted so that faults compose: a node is down while any kill is active,
//! and paused while any pause is active.

use std::collections::VecDeque;

use swelkie_faults::Request;
use swelkie_protocol::Time;

use super::dead_threads::DeadThread;
use super::disk_errors::LatestDiskError;
use super::servers::{AdapterStatus, ClientPorts};
use crate::io::Exit;
use crate::messaging::Packet;

/// A stage in a node's life cycle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum NodeStatus {
    /// Queued until the spawn limit allows it to start.
    Waiting,
    /// The driver is starting the process.
    Spawning,
    /// Waiting for the reply to `init`, or for a server to become ready.
    Init,
    /// Waiting for the reply to `topology`.
    Topology,
    /// Initialized and serving clients.
    Up,
    /// Killed by the engine, but the exit has not been reported yet.
    Dying,
    /// Killed by the engine, exited on a disk error, or not yet started.
    #[default]
    Down,
    /// Exited unexpectedly or failed to start. A crashed node is never restarted.
    Crashed,
}

impl NodeStatus {
    /// Returns `true` if the node counts toward the spawn limit.
    pub(super) fn holds_spawn_slot(self) -> bool {
        matches!(self, NodeStatus::Spawning | NodeStatus::Init)
    }

    /// Returns `true` if the node has been spawned but is not up yet.
    pub(super) fn is_starting(self) -> bool {
        self.holds_spawn_slot() || self == NodeStatus::Topology
    }

    /// Returns `true` if the node has a process that is meant to keep running.
    pub(super) fn is_alive(self) -> bool {
        self.is_starting() || self == NodeStatus::Up
    }
}

/// The state of a node's stdin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stdin {
    #[default]
    Open,
    /// The engine closed it after an `init` timeout, to make the node flush its output.
    Closed,
    /// The node wrote a line after the engine had closed it.
    ClosedAndFlushed,
}

/// A line that a node has begun but not completed.
pub(super) struct PartialLine {
    pub since: Time,
    /// A noun phrase that quotes the line.
    pub description: String,
}

/// The engine's state for one node.
#[derive(Default)]
pub(super) struct NodeState {
    pub status: NodeStatus,
    /// The current or most recent incarnation, starting at 0.
    pub incarnation: u32,
    pub was_spawned: bool,
    pub adapter: AdapterStatus,
    pub ports: ClientPorts,
    /// `true` if the node is held down until its membership is known.
    pub is_suspended: bool,
    /// The exit of a node whose removal was requested, with its time and the end of its stderr.
    pub departure: Option<(Time, Exit, String)>,
    /// The end of the log of a server's latest process, if that has exited and was never ready.
    pub unready_tail: String,
    /// The actions that the latest `init_ok` listed.
    pub actions: Vec<Request>,

    /// Number of active faults that keep the node down.
    pub kills: u32,
    /// `true` if a fault has ever ended the node without `SIGTERM`.
    pub was_killed: bool,
    /// `true` if the node was killed permanently.
    pub stays_down: bool,
    /// `true` if the node was sent `SIGTERM` and has not exited yet.
    pub is_stopping: bool,
    /// Number of active faults that pause the node.
    pub pauses: u32,
    /// `true` if the process is currently paused.
    pub is_paused: bool,
    /// The time at which the oldest of the active pauses started.
    pub paused_since: Time,
    /// Number of active process faults on the node. Link faults are not counted.
    pub active_faults: u32,
    /// The last time that a process fault started or ended, or the node restarted.
    pub last_affected: Option<Time>,

    /// `true` if the node's data must be deleted before its next start.
    pub needs_wipe: bool,
    /// `true` if the node has ever restarted with its data deleted.
    pub was_wiped: bool,
    /// `true` if the driver has reported that the node stores data.
    pub has_stored_data: bool,
    pub disk_error: Option<LatestDiskError>,
    pub dead_thread: Option<DeadThread>,

    /// `true` if the node has ever had a socket that a peer could reach, or that reached for one.
    pub has_peer_sockets: bool,
    /// `true` if a connection or a datagram has ever been addressed from or to the node.
    pub has_peer_traffic: bool,

    pub stdin: Stdin,
    pub partial_line: Option<PartialLine>,
    /// `true` if the last line of stdout was the banner of an Antithesis SDK.
    pub is_after_banner: bool,
    /// The messages that wait until the node has started or resumed.
    pub inbox: VecDeque<Packet>,
}

impl NodeState {
    /// Moves on to the node's next process. Returns `true` if its data must be deleted first.
    pub(super) fn begin_incarnation(&mut self) -> bool {
        self.status = NodeStatus::Spawning;
        if self.was_spawned {
            self.incarnation += 1;
        }
        self.was_spawned = true;
        self.disk_error = None;

        self.was_wiped |= self.needs_wipe;
        std::mem::take(&mut self.needs_wipe)
    }

    pub(super) fn has_crashed(&self) -> bool {
        self.status == NodeStatus::Crashed
    }
}
