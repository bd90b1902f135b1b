//! The status of each node, as tracked by the engine.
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

use swelkie_network::Packet;
use swelkie_protocol::Time;

use crate::Payload;

/// A stage in a node's life cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeStatus {
    /// Queued until the spawn limit allows it to start.
    Waiting,
    /// The driver is starting the process.
    Spawning,
    /// Waiting for the reply to `init`.
    Init,
    /// Waiting for the reply to `topology`.
    Topology,
    /// Initialized and serving clients.
    Up,
    /// Killed by the engine, but the exit has not been reported yet.
    Dying,
    /// Killed by the engine, or not yet started.
    Down,
    /// Exited unexpectedly or failed to start. A crashed node is never restarted.
    Crashed,
}

/// The engine's state for one node.
pub(crate) struct NodeState {
    /// The current life cycle stage.
    pub status: NodeStatus,
    /// The current or most recent incarnation, starting at 0.
    pub incarnation: u32,
    /// Number of active faults that keep the node down.
    pub kills: u32,
    /// `true` if the node was killed permanently.
    pub forever: bool,
    /// `true` if the node's data must be deleted before its next start.
    pub wipe: bool,
    /// `true` if the node has ever restarted with its data deleted.
    pub was_wiped: bool,
    /// `true` if the driver has reported that the node stores data.
    pub has_stored_data: bool,
    /// Number of active faults that pause the node.
    pub pauses: u32,
    /// `true` if the process is currently paused.
    pub paused: bool,
    /// Number of active process faults on the node. Link faults are not counted.
    pub faults: u32,
    /// The last time that a process fault started or ended, or the node restarted.
    pub last_affected: Option<Time>,
    /// `true` if the node was sent `SIGTERM` and has not exited yet.
    pub stopping: bool,
    /// `None` unless the engine closed the node's stdin after an `init` timeout. Then, `true` if
    /// the node wrote a line afterward.
    pub wrote_after_eof: Option<bool>,
    /// The start time and description of a line that the node has left incomplete.
    pub partial_line: Option<(Time, String)>,
    /// `true` if the last line of stdout was the banner of an Antithesis SDK.
    pub after_banner: bool,
    spawned_before: bool,
    inbox: VecDeque<Packet<Payload>>,
}

impl NodeState {
    /// Returns `true` if the node was sent `SIGKILL` and its exit has not been reported yet.
    #[must_use]
    pub(crate) fn is_killed(&self) -> bool {
        self.status == NodeStatus::Dying && !self.stopping
    }

    /// Returns `true` if a process fault has affected the node since `since`, which excuses
    /// requests that failed in that period.
    #[must_use]
    pub(crate) fn affected_since(&self, since: Time) -> bool {
        let down = !matches!(self.status, NodeStatus::Up | NodeStatus::Crashed);
        down || self.faults > 0 || self.last_affected >= Some(since)
    }
}

/// The state of all nodes, and the spawn queue.
pub(crate) struct Fleet {
    nodes: Vec<NodeState>,
    /// Nodes in [`NodeStatus::Waiting`], in order.
    queue: VecDeque<usize>,
    starting: usize,
    spawn_limit: usize,
    queued_bytes: u64,
    started: bool,
}

impl Fleet {
    /// Creates `count` nodes that have not been started.
    #[must_use]
    pub(crate) fn new(count: usize, spawn_limit: usize) -> Fleet {
        let node = || NodeState {
            status: NodeStatus::Down,
            incarnation: 0,
            kills: 0,
            forever: false,
            wipe: false,
            was_wiped: false,
            has_stored_data: false,
            pauses: 0,
            paused: false,
            faults: 0,
            last_affected: None,
            stopping: false,
            wrote_after_eof: None,
            partial_line: None,
            after_banner: false,
            spawned_before: false,
            inbox: VecDeque::new(),
        };
        Fleet {
            nodes: (0..count).map(|_| node()).collect(),
            queue: VecDeque::new(),
            starting: 0,
            spawn_limit: spawn_limit.max(1),
            queued_bytes: 0,
            started: false,
        }
    }

    /// Returns the state of a node.
    #[must_use]
    pub(crate) fn node(&self, node: usize) -> &NodeState {
        &self.nodes[node]
    }

    /// Returns the state of a node mutably. Use [`Fleet::set_status`] to change its status.
    pub(crate) fn node_mut(&mut self, node: usize) -> &mut NodeState {
        &mut self.nodes[node]
    }

    /// Returns `true` once any node has been queued for spawning.
    #[must_use]
    pub(crate) fn has_started(&self) -> bool {
        self.started
    }

    /// Queues a node for spawning.
    pub(crate) fn enqueue(&mut self, node: usize) {
        self.started = true;
        self.nodes[node].status = NodeStatus::Waiting;
        self.queue.push_back(node);
    }

    /// Dequeues the next node if the spawn limit allows it, and assigns its new incarnation.
    pub(crate) fn next_spawn(&mut self) -> Option<usize> {
        if self.starting >= self.spawn_limit {
            return None;
        }
        let node = self.queue.pop_front()?;
        self.starting += 1;
        let state = &mut self.nodes[node];
        state.status = NodeStatus::Spawning;
        state.incarnation += u32::from(state.spawned_before);
        state.spawned_before = true;
        Some(node)
    }

    /// Sets a node's status, which may free a spawn slot.
    pub(crate) fn set_status(&mut self, node: usize, status: NodeStatus) {
        let is_starting = |status| matches!(status, NodeStatus::Spawning | NodeStatus::Init);
        let previous = std::mem::replace(&mut self.nodes[node].status, status);
        if is_starting(previous) && !is_starting(status) {
            self.starting -= 1;
        }
        if previous == NodeStatus::Waiting {
            self.queue.retain(|&queued| queued != node);
        }
    }

    /// Returns `true` if `incarnation` is the node's live process. A dying process is still live.
    #[must_use]
    pub(crate) fn is_current(&self, node: usize, incarnation: u32) -> bool {
        let state = &self.nodes[node];
        let alive = !matches!(
            state.status,
            NodeStatus::Waiting | NodeStatus::Down | NodeStatus::Crashed
        );
        alive && state.incarnation == incarnation
    }

    /// Returns `true` if the node can serve operations.
    #[must_use]
    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.nodes[node].status == NodeStatus::Up
    }

    /// Returns `true` if every node is either up and not paused, or permanently down.
    #[must_use]
    pub(crate) fn is_settled(&self) -> bool {
        self.nodes.iter().all(|state| match state.status {
            NodeStatus::Up => !state.paused,
            NodeStatus::Crashed => true,
            NodeStatus::Down => state.forever,
            _ => false,
        })
    }

    /// Returns `true` if every node has crashed.
    #[must_use]
    pub(crate) fn all_crashed(&self) -> bool {
        self.nodes
            .iter()
            .all(|state| state.status == NodeStatus::Crashed)
    }

    /// Queues a message until the node has started or resumed.
    pub(crate) fn queue_message(&mut self, node: usize, packet: Packet<Payload>) {
        self.queued_bytes += u64::from(packet.size);
        self.nodes[node].inbox.push_back(packet);
    }

    /// Takes the messages queued for a node, in arrival order.
    pub(crate) fn take_queued(&mut self, node: usize) -> VecDeque<Packet<Payload>> {
        let inbox = std::mem::take(&mut self.nodes[node].inbox);
        self.queued_bytes -= inbox
            .iter()
            .map(|packet| u64::from(packet.size))
            .sum::<u64>();
        inbox
    }

    /// Returns the number of queued messages.
    #[must_use]
    pub(crate) fn queued_messages(&self) -> u64 {
        self.nodes
            .iter()
            .map(|state| state.inbox.len() as u64)
            .sum()
    }

    /// Returns the total size of the queued messages, in bytes.
    #[must_use]
    pub(crate) fn queued_bytes(&self) -> u64 {
        self.queued_bytes
    }
}
