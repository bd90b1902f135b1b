//! The nodes' processes: starting, initializing, pausing, killing and restarting them.
//!
//! - [`state`] holds the status of one node.
//! - [`control`] tracks the `init` and `topology` requests.
//! - [`startup`] takes a node from its spawn until it is up, and handles exits and crashes.
//! - [`stdio`] checks what a node writes, and what it does with its pipes.
//! - [`faults`] kills and pauses nodes on behalf of the nemesis.
//! - [`disk_errors`] tells an exit on a disk error from a crash.
//! - [`servers`] starts the nodes that speak no protocol, and their adapters.
//! - [`membership`] tracks the nodes that an operator adds and removes.

mod control;
mod dead_threads;
mod disk_errors;
mod faults;
mod membership;
mod servers;
mod startup;
mod state;
pub(crate) mod stdio;

use std::collections::VecDeque;
use std::time::Duration;

use swelkie_network::Role;
use swelkie_protocol::Time;

use crate::config::{Config, Interface};
use crate::context::Context;
use crate::io::{Exit, Output};
use crate::messaging::Packet;
use control::ControlClient;
use servers::ServerTimers;
use startup::FailedStartup;
use state::{NodeState, NodeStatus};

pub(crate) use faults::{Takedown, TakedownResult};
pub use membership::{Membership, listed_actions};
pub(crate) use startup::ControlReply;

/// What to do with a message that has arrived at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reception {
    Deliver,
    /// The node is starting or paused.
    Queue,
    /// The node is down.
    Drop,
}

/// The state of all nodes.
pub(crate) struct Fleet {
    nodes: Vec<NodeState>,
    control: ControlClient,
    membership: Membership,
    interface: Interface,
    timers: ServerTimers,
    /// The timeout for the replies to `init` and `topology`.
    init_timeout: Duration,
    /// The nodes in [`NodeStatus::Waiting`], in order.
    spawn_queue: VecDeque<usize>,
    /// The number of nodes that were spawned and have not replied to `init`.
    starting: usize,
    /// The maximum of `starting`.
    spawn_limit: usize,
    has_started: bool,
    /// `true` until all nodes have been up. A failure ends the run until then.
    is_first_startup: bool,
    failed_startup: Option<FailedStartup>,
    /// The nodes that were stopped because they may have been waiting for a peer that is gone.
    stranded: Vec<usize>,
    failed_joins: Vec<(usize, Exit)>,
    queued_bytes: u64,
    restarts: u64,
}

impl Fleet {
    /// Creates the nodes of `config`, which have not been started.
    pub(crate) fn new(config: &Config) -> Fleet {
        Fleet {
            nodes: config.nodes.iter().map(|_| NodeState::default()).collect(),
            control: ControlClient::new(
                &config.nodes,
                config.options.spares,
                config.topology.clone(),
            ),
            membership: Membership::new(config.nodes.len(), config.options.spares),
            interface: config.options.interface,
            timers: ServerTimers::default(),
            init_timeout: config.init_timeout,
            spawn_queue: VecDeque::new(),
            starting: 0,
            spawn_limit: config.options.spawn_limit.max(1),
            has_started: false,
            is_first_startup: true,
            failed_startup: None,
            stranded: Vec::new(),
            failed_joins: Vec::new(),
            queued_bytes: 0,
            restarts: 0,
        }
    }

    /// Returns the number of nodes.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Queues every node for spawning.
    pub(crate) fn start(&mut self, cx: &mut Context) {
        self.has_started = true;
        for node in 0..self.len() {
            if !self.is_withheld(node) {
                self.enqueue(node);
            }
        }
        self.spawn_queued(cx);
    }

    /// Returns `true` once [`Fleet::start`] has been called.
    pub(crate) fn has_started(&self) -> bool {
        self.has_started
    }

    /// Records that the first startup is complete. A node that fails later does not end the run.
    pub(crate) fn end_first_startup(&mut self, now: Time) {
        self.timers.boot_time = now - Time::ZERO;
        self.is_first_startup = false;
    }

    fn enqueue(&mut self, node: usize) {
        self.nodes[node].status = NodeStatus::Waiting;
        self.spawn_queue.push_back(node);
    }

    /// Spawns queued nodes, up to the spawn limit.
    fn spawn_queued(&mut self, cx: &mut Context) {
        while self.failed_startup.is_none()
            && self.starting < self.spawn_limit
            && let Some(node) = self.spawn_queue.pop_front()
        {
            self.starting += 1;

            let state = &mut self.nodes[node];
            let wipe = state.begin_incarnation();
            cx.output(Output::Start {
                node,
                incarnation: state.incarnation,
                wipe,
            });
        }
    }

    /// Records that `node` talks to its peers through sockets. Such a node may delay its `init_ok`
    /// until it has reached them, so they can no longer be made to wait for a spawn slot.
    pub(crate) fn note_peer_socket(&mut self, node: usize, cx: &mut Context) {
        self.nodes[node].has_peer_sockets = true;
        self.spawn_limit = usize::MAX;
        self.spawn_queued(cx);
    }

    /// Records that one of two `nodes` has tried to reach the other through a socket.
    pub(crate) fn note_peer_traffic(&mut self, nodes: [usize; 2]) {
        for node in nodes {
            self.nodes[node].has_peer_traffic = true;
        }
    }

    /// Sets a node's status, which may free a spawn slot.
    fn set_status(&mut self, node: usize, status: NodeStatus) {
        let previous = std::mem::replace(&mut self.nodes[node].status, status);
        if previous.holds_spawn_slot() && !status.holds_spawn_slot() {
            self.starting -= 1;
        }
        if previous == NodeStatus::Waiting {
            self.spawn_queue.retain(|&queued| queued != node);
        }
    }

    /// Returns the current or most recent incarnation of `node`, starting at 0.
    pub(crate) fn incarnation(&self, node: usize) -> u32 {
        self.nodes[node].incarnation
    }

    /// Returns `true` if `incarnation` is the node's live process. A dying process is still live.
    pub(crate) fn is_current(&self, node: usize, incarnation: u32) -> bool {
        let state = &self.nodes[node];
        let has_process = state.status.is_alive() || state.status == NodeStatus::Dying;
        has_process && state.incarnation == incarnation
    }

    /// Returns `true` if at least half of the members are [lost](Fleet::is_lost).
    pub(crate) fn has_lost_majority(&self) -> bool {
        2 * self.lost_members().count() >= self.membership.members().count()
    }

    /// Iterates over the [lost](Fleet::is_lost) nodes on which the members may depend.
    pub(crate) fn lost_members(&self) -> impl Iterator<Item = usize> {
        let possible = self.membership.members().chain(self.membership.uncertain());
        possible.filter(|&node| {
            self.is_lost(node) || self.is_withheld(node) || self.nodes[node].is_suspended
        })
    }

    /// Returns `true` if the node must work and be up to date at the end of the run.
    pub(crate) fn is_checked(&self, node: usize) -> bool {
        self.membership.contains(node) && !self.is_lost(node)
    }

    /// Returns `true` if a disk error or its removal would explain that the node exits at `now`.
    pub(crate) fn may_exit(&self, now: Time, node: usize) -> bool {
        self.may_give_up(now, node) || self.membership.may_have_left(node)
    }

    /// Returns `true` if a node has had to restart without a chance to save its state.
    pub(crate) fn any_restarted_after_kill(&self) -> bool {
        self.nodes
            .iter()
            .any(|state| state.was_killed && state.incarnation > 0)
    }

    /// Returns `true` if the node can serve operations.
    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.nodes[node].status == NodeStatus::Up
    }

    /// Returns `true` if the node will never be up again.
    pub(crate) fn is_lost(&self, node: usize) -> bool {
        self.nodes[node].stays_down || self.nodes[node].has_crashed()
    }

    /// Returns the members that can serve operations.
    pub(crate) fn up_nodes(&self) -> impl Iterator<Item = usize> {
        self.membership.members().filter(|&node| self.is_up(node))
    }

    /// Returns `true` if every node that starts with the run can serve operations.
    pub(crate) fn is_all_up(&self) -> bool {
        // The last nodes come up last, so checking in reverse fails fastest.
        self.has_started
            && (0..self.len())
                .rev()
                .all(|node| self.is_up(node) || self.is_withheld(node))
    }

    /// Returns `true` if every member is either up and not paused, or permanently down.
    pub(crate) fn is_settled(&self) -> bool {
        let mut members = self.membership.members().map(|node| &self.nodes[node]);
        members.all(|state| match state.status {
            NodeStatus::Up => !state.is_paused,
            NodeStatus::Crashed => true,
            NodeStatus::Down => state.stays_down,
            NodeStatus::Waiting
            | NodeStatus::Spawning
            | NodeStatus::Init
            | NodeStatus::Topology
            | NodeStatus::Dying => false,
        })
    }

    /// Returns `true` if some node has crashed.
    pub(crate) fn any_crashed(&self) -> bool {
        self.nodes.iter().any(NodeState::has_crashed)
    }

    /// Returns `true` if every node has crashed.
    pub(crate) fn all_crashed(&self) -> bool {
        self.nodes.iter().all(NodeState::has_crashed)
    }

    /// Returns `true` if the node was sent `SIGKILL` and its exit has not been reported yet.
    pub(crate) fn is_killed(&self, node: usize) -> bool {
        let state = &self.nodes[node];
        state.status == NodeStatus::Dying && !state.is_stopping
    }

    /// Returns `true` if a process fault has affected the node since `since`, which excuses
    /// requests that failed in that period.
    pub(crate) fn was_affected_since(&self, node: usize, since: Time) -> bool {
        let state = &self.nodes[node];
        let is_down = !matches!(state.status, NodeStatus::Up | NodeStatus::Crashed);
        is_down || state.active_faults > 0 || state.last_affected >= Some(since)
    }

    /// Returns `true` if the node has ever restarted with its data deleted.
    pub(crate) fn was_wiped(&self, node: usize) -> bool {
        self.nodes[node].was_wiped
    }

    /// Returns `true` if the driver has reported that the node stores data.
    pub(crate) fn has_stored_data(&self, node: usize) -> bool {
        self.nodes[node].has_stored_data
    }

    pub(crate) fn note_stored_data(&mut self, node: usize) {
        self.nodes[node].has_stored_data = true;
    }

    pub(crate) fn stranded(&self) -> &[usize] {
        &self.stranded
    }

    /// Returns the number of times that a node came up again after being killed.
    pub(crate) fn restarts(&self) -> u64 {
        self.restarts
    }

    /// Decides what to do with a message that has arrived at a node.
    pub(crate) fn reception(&self, packet: &Packet, cx: &Context) -> Reception {
        if self.has_servers() {
            return self.adapter_reception(packet, cx);
        }

        let state = &self.nodes[packet.dest.index()];
        let is_ready = match state.status {
            NodeStatus::Up | NodeStatus::Topology => true,
            // Services can reply during init. All other senders must wait for `init_ok`.
            NodeStatus::Init => {
                packet.src == cx.control || cx.directory.role(packet.src) == Role::Service
            }
            NodeStatus::Waiting | NodeStatus::Spawning => false,
            NodeStatus::Dying | NodeStatus::Down | NodeStatus::Crashed => return Reception::Drop,
        };

        if is_ready && !state.is_paused {
            Reception::Deliver
        } else {
            Reception::Queue
        }
    }

    /// Queues a message until its recipient has started or resumed.
    pub(crate) fn queue_message(&mut self, packet: Packet) {
        self.queued_bytes += u64::from(packet.size);
        self.nodes[packet.dest.index()].inbox.push_back(packet);
    }

    /// Takes the messages that are queued for a node, in arrival order.
    pub(crate) fn take_queued(&mut self, node: usize) -> VecDeque<Packet> {
        let inbox = std::mem::take(&mut self.nodes[node].inbox);
        let size: u64 = inbox.iter().map(|packet| u64::from(packet.size)).sum();
        self.queued_bytes -= size;
        inbox
    }

    /// Returns the number of queued messages.
    pub(crate) fn queued_messages(&self) -> u64 {
        let inboxes = self.nodes.iter().map(|state| state.inbox.len() as u64);
        inboxes.sum()
    }

    /// Returns the total size of the queued messages, in bytes.
    pub(crate) fn queued_bytes(&self) -> u64 {
        self.queued_bytes
    }
}
