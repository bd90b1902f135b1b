//! Tracks every process of a run from its start to its exit, in the [`Fleet`]. A process is a node,
//! a server, an adapter or a client program. A *server* is a node that does not speak Swelkie's
//! protocol, and its *adapter* speaks the protocol for it.
//!
//! One state machine serves them all. [`ProcessKind`] says how they differ.
//!
//! - [`state`] holds the status of one process, and what else is known about a node.
//! - [`startup`] takes a process from its spawn until it is up.
//! - [`control`] writes the `init` and `topology` requests.
//! - [`readiness`] tells when a server is up.
//! - [`stdio`] checks what a process writes, and what it does with its pipes.
//! - [`faults`] kills and pauses nodes on behalf of the nemesis.
//! - [`exits`] handles exits and failures, and restarts supervised nodes.
//! - [`disk_errors`] distinguishes an exit because of a disk error from a crash.
//! - [`damage`] handles the nodes that stop working after their files were damaged.
//! - [`dead_threads`] records threads that die while their process keeps running.
//! - [`membership`] tracks the nodes that an operator adds and removes.

mod control;
mod damage;
mod dead_threads;
mod disk_errors;
mod exits;
mod faults;
mod membership;
mod readiness;
mod startup;
mod state;
mod stdio;

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use swelkie_network::Role;
use swelkie_protocol::{Seed, Time};

use crate::config::{Config, NodeConfig};
use crate::context::Context;
use crate::io::Output;
use crate::messaging::{Directory, Packet, UndeliveredReason};
use crate::process::{IncarnationId, ProcessId, ProcessKind};
use crate::quorum::{Quorum, Redundancy};
use control::ControlClient;
use exits::FatalFailure;
use state::{NodeState, ProcessState, Status};

pub use damage::{Breakdown, WriteOff};
pub use dead_threads::ThreadDeath;
pub use exits::{DeliveredMessage, NodeExit};
pub(crate) use faults::{Takedown, TakedownResult};
pub use membership::{Membership, listed_actions};
pub(crate) use startup::ControlReply;
pub(crate) use state::QueuedMessage;

/// The delays after which the processes first start under Maelstrom's timing. Maelstrom starts its
/// nodes in no order, over 80 to 350 ms, so the timers of neighbors do not tick together.
const START_DELAYS: Range<Duration> = Duration::ZERO..Duration::from_millis(150);

/// What to do with a message that has arrived at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reception {
    Deliver,
    /// The node is starting or paused.
    Queue,
    /// The node is down.
    Drop,
}

/// The state of all processes and nodes.
pub(crate) struct Fleet {
    processes: Vec<ProcessState>,
    nodes: Vec<NodeState>,
    /// The indices of the nodes that receive client operations.
    frontends: Vec<usize>,
    control: ControlClient,
    membership: Membership,
    /// The configuration of each node, from which a [`Quorum`] takes its groups.
    configs: Vec<NodeConfig>,
    redundancy: Redundancy,

    /// The [deadline](ProcessState::deadline) of each process that has one.
    deadlines: BTreeSet<(Time, ProcessId)>,
    /// The timeout for each step of a startup.
    init_timeout: Duration,
    /// The duration of the first startup, once that is over.
    boot_time: Duration,
    /// `true` if every node that exits on purpose is restarted.
    is_supervised: bool,
    /// How long a supervised node may keep exiting before that counts as a crash, counted from the
    /// end of the main phase or of the last fault, whichever is later.
    restart_patience: Duration,
    /// [`Time::MAX`] until the main phase is over.
    main_phase_end: Time,

    /// The processes in [`Status::Waiting`], in order.
    spawn_queue: VecDeque<ProcessId>,
    /// The number of processes that [hold a spawn slot](ProcessState::holds_spawn_slot). The slots
    /// limit how many processes start at once.
    starting: usize,
    /// The maximum of `starting`.
    spawn_limit: usize,
    /// The latest time at which a process was found to be still starting after its timeout, while
    /// others were waiting to be spawned.
    last_spawn_backlog: Time,
    /// The seed of the [`START_DELAYS`], if the run has them.
    start_seed: Option<Seed>,
    has_started: bool,
    /// `true` until all processes have been up.
    is_first_startup: bool,
    fatal_failure: Option<FatalFailure>,

    exits: Vec<NodeExit>,
    /// The nodes that stopped working after their files were damaged, in order. For a node that is
    /// still down, `last_line` is filled in only by `Fleet::write_offs`.
    write_offs: Vec<WriteOff>,
    queued_bytes: u64,
    restarts: u64,
}

impl Fleet {
    /// Creates the processes of `directory`, which have not been started.
    pub(crate) fn new(config: &Config, directory: &Directory) -> Fleet {
        let nodes: Vec<NodeState> = (0..config.nodes.len())
            .map(|node| NodeState {
                is_frontend: config.nodes[node].is_frontend,
                adapter: directory.adapter(node),
                ..NodeState::default()
            })
            .collect();
        Fleet {
            processes: directory
                .processes()
                .map(|(_, kind)| ProcessState::new(kind))
                .collect(),
            frontends: (0..nodes.len())
                .filter(|&node| nodes[node].is_frontend)
                .collect(),
            nodes,
            control: ControlClient::new(config),
            membership: Membership::new(config.nodes.len(), config.options.spares),
            configs: config.nodes.clone(),
            redundancy: if config.options.majority_phase {
                Redundancy::EachRole
            } else {
                Redundancy::Frontends
            },
            deadlines: BTreeSet::new(),
            init_timeout: config.init_timeout,
            boot_time: Duration::ZERO,
            is_supervised: config.options.restart,
            // Add the startup timeout, because a node may keep exiting until a peer is back, and
            // that peer needs time to restart.
            restart_patience: config
                .progress_timeout()
                .saturating_add(config.init_timeout),
            main_phase_end: Time::MAX,
            spawn_queue: VecDeque::new(),
            starting: 0,
            spawn_limit: config.options.spawn_limit.max(1),
            last_spawn_backlog: Time::ZERO,
            start_seed: config.options.maelstrom_timing.then_some(config.seed),
            has_started: false,
            is_first_startup: true,
            fatal_failure: None,
            exits: Vec::new(),
            write_offs: Vec::new(),
            queued_bytes: 0,
            restarts: 0,
        }
    }

    /// Returns the number of nodes.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the state of the process that runs on `node`.
    fn process(&self, node: usize) -> &ProcessState {
        &self.processes[ProcessId::of_node(node)]
    }

    fn process_mut(&mut self, node: usize) -> &mut ProcessState {
        &mut self.processes[ProcessId::of_node(node)]
    }

    /// Queues every process that starts with the run.
    pub(crate) fn start(&mut self, now: Time, cx: &mut Context) {
        self.has_started = true;
        let processes = ProcessId::all(self.processes.len());
        let Some(seed) = self.start_seed else {
            for process in processes {
                self.restart_if_released(process, cx);
            }
            return;
        };

        let mut rng = seed.fork("start-delays");
        let delays = processes.map(|process| (rng.random_range(START_DELAYS), process));
        for (delay, process) in BTreeSet::from_iter(delays) {
            if !self.is_held(process) {
                self.set_status(process, Status::Waiting);
                self.set_deadline(process, now + delay);
            }
        }
    }

    /// Returns `true` once [`Fleet::start`] has been called.
    pub(crate) fn has_started(&self) -> bool {
        self.has_started
    }

    /// Records that the first startup is complete. A node that fails later does not end the run.
    pub(crate) fn end_first_startup(&mut self, now: Time) {
        self.boot_time = now - Time::ZERO;
        self.is_first_startup = false;
    }

    /// Records that the time limit has passed. Supervised nodes must become stable from here on.
    pub(crate) fn end_main_phase(&mut self, now: Time) {
        self.main_phase_end = now;
    }

    /// Spawns queued processes, up to the spawn limit.
    fn spawn_queued(&mut self, cx: &mut Context) {
        while self.fatal_failure.is_none()
            && self.starting < self.spawn_limit
            && let Some(&process) = self.spawn_queue.front()
            && self.processes[process].deadline.is_none()
        {
            self.set_status(process, Status::Spawning);

            let state = &mut self.processes[process];
            state.starts += 1;
            state.owes_reply = false;
            state.last_message = None;
            state.thread_death = None;
            state.is_fresh = state.needs_wipe;
            state.was_wiped |= state.needs_wipe;
            if let Some(node) = state.kind.node() {
                self.nodes[node].disk_error = None;
            }
            cx.output(Output::Start {
                id: IncarnationId {
                    process,
                    incarnation: state.incarnation(),
                },
                wipe: std::mem::take(&mut state.needs_wipe),
            });
        }
    }

    /// Records that `node` talks to its peers through sockets, and lifts the spawn limit. Such a
    /// node may delay its `init_ok` until it has reached its peers, so they must not wait for a
    /// spawn slot.
    pub(crate) fn note_peer_socket(&mut self, node: usize, cx: &mut Context) {
        self.nodes[node].has_peer_sockets = true;
        self.spawn_limit = usize::MAX;
        self.spawn_queued(cx);
    }

    /// Records that the node `caller` has tried to reach the node `callee` through a socket.
    pub(crate) fn note_peer_traffic(&mut self, caller: usize, callee: usize) {
        self.nodes[caller].callees.insert(callee);
        for node in [caller, callee] {
            self.nodes[node].has_peer_traffic = true;
        }
    }

    /// Sets the status of a process, which cancels its deadline and may free a spawn slot.
    fn set_status(&mut self, process: ProcessId, status: Status) {
        self.cancel_deadline(process);

        let state = &mut self.processes[process];
        if state.status == Status::Waiting
            && let Some(position) = self.spawn_queue.iter().position(|&each| each == process)
        {
            self.spawn_queue.remove(position);
        }
        if status == Status::Waiting {
            self.spawn_queue.push_back(process);
        }

        state.status = status;
        state.end_of_hold = None;

        // A server gives up its slot once it has been spawned, because it cannot become ready until
        // its adapter has been spawned too.
        if status == Status::Spawning {
            state.holds_spawn_slot = true;
            self.starting += 1;
        } else if status != Status::Init || !state.kind.speaks_protocol() {
            self.free_spawn_slot(process);
        }
    }

    /// Stops counting a process toward the spawn limit, if it was counted.
    fn free_spawn_slot(&mut self, process: ProcessId) {
        if std::mem::take(&mut self.processes[process].holds_spawn_slot) {
            self.starting -= 1;
        }
    }

    fn set_deadline(&mut self, process: ProcessId, deadline: Time) {
        self.cancel_deadline(process);
        self.processes[process].deadline = Some(deadline);
        self.deadlines.insert((deadline, process));
    }

    fn cancel_deadline(&mut self, process: ProcessId) {
        if let Some(deadline) = self.processes[process].deadline.take() {
            self.deadlines.remove(&(deadline, process));
        }
    }

    /// Returns the earliest deadline of a process.
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.deadlines.first().map(|&(deadline, _)| deadline)
    }

    /// Handles the expiry of [`Fleet::next_deadline`]. `last_fault` is the latest time at which any
    /// fault was active.
    pub(crate) fn on_deadline(&mut self, now: Time, last_fault: Time, cx: &mut Context) {
        let Some(&(_, process)) = self.deadlines.first() else {
            return;
        };
        self.cancel_deadline(process);

        let state = &self.processes[process];
        match (state.status, state.kind.node()) {
            (Status::Waiting, _) => self.spawn_queued(cx),
            (Status::Down, _) => self.restart_if_released(process, cx),
            (Status::Up, Some(node)) => self.nodes[node].unstable_since = None,
            (Status::Initialized, _) => self.send_topology(now, process, cx),
            _ => self.on_startup_deadline(now, process, last_fault, cx),
        }
    }

    /// Returns the current or most recent incarnation of `node`, starting at 0.
    pub(crate) fn incarnation(&self, node: usize) -> u32 {
        self.process(node).incarnation()
    }

    /// Returns `true` if no later incarnation of the process has been started.
    pub(crate) fn is_latest(&self, id: IncarnationId) -> bool {
        self.processes[id.process].incarnation() == id.incarnation
    }

    /// Returns `true` if the incarnation is running and has not failed. A dying one still counts.
    pub(crate) fn is_current(&self, id: IncarnationId) -> bool {
        let status = self.processes[id.process].status;
        (status.is_alive() || status == Status::Dying) && self.is_latest(id)
    }

    /// Returns `true` if the process has finished its initialization, and is still running.
    pub(crate) fn is_initialized(&self, process: ProcessId) -> bool {
        self.processes[process].status == Status::Up
    }

    /// Returns the quorum of all members, with the redundancy that the run requires.
    pub(crate) fn quorum(&self) -> Quorum {
        self.quorum_with(self.redundancy)
    }

    pub(crate) fn quorum_with(&self, redundancy: Redundancy) -> Quorum {
        Quorum::new(&self.configs, self.membership.members(), redundancy)
    }

    /// Returns `true` if too few members remain without the [lost ones](Fleet::lost_members).
    pub(crate) fn has_lost_quorum(&self) -> bool {
        // Assume the worst about the nodes whose membership is uncertain: the lost ones are
        // members, and the working ones are not.
        let lost: BTreeSet<usize> = self.lost_members().collect();
        let members = self.membership.members().chain(lost.iter().copied());
        !Quorum::new(&self.configs, members, self.redundancy).can_spare(&lost)
    }

    /// Iterates over the nodes that may be members, and that are [lost](Fleet::is_lost) or are kept
    /// down until their membership is known. The other members may depend on them.
    pub(crate) fn lost_members(&self) -> impl Iterator<Item = usize> {
        let possible = self.membership.members().chain(self.membership.uncertain());
        possible.filter(|&node| {
            self.is_lost(node)
                || self.is_withheld(ProcessId::of_node(node))
                || self.nodes[node].is_suspended
        })
    }

    /// Returns `true` if the node is a member that must work at the end of the run.
    fn is_due_to_work(&self, node: usize) -> bool {
        self.membership.contains(node) && !self.is_lost(node)
    }

    /// Returns `true` if the node must serve its clients and be up to date at the end of the run.
    pub(crate) fn is_checked(&self, node: usize) -> bool {
        self.nodes[node].is_frontend && self.is_due_to_work(node)
    }

    /// Returns `true` if the node has a reason to exit at `now`: it has had a disk error, or it may
    /// have been removed from the cluster.
    fn may_exit(&self, now: Time, node: usize) -> bool {
        self.may_give_up(now, node) || self.membership.may_have_left(node)
    }

    /// Returns `true` if the node has had to restart without a chance to save its state.
    pub(crate) fn has_restarted_after_kill(&self, node: usize) -> bool {
        self.nodes[node].was_killed && self.incarnation(node) > 0
    }

    /// Returns `true` if the node has finished its initialization, and is still running.
    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.is_initialized(ProcessId::of_node(node))
    }

    /// Returns `true` if the node is down for good. Such a node comes back only if it was [written
    /// off](WriteOff) because of damaged files, and a later fault wipes those files.
    pub(crate) fn is_lost(&self, node: usize) -> bool {
        self.process(node).stays_down || self.process(node).has_failed()
    }

    /// Returns the indices of the nodes that receive client operations while they are members.
    pub(crate) fn frontends(&self) -> &[usize] {
        &self.frontends
    }

    /// Returns the members that can serve operations.
    pub(crate) fn up_nodes(&self) -> impl Iterator<Item = usize> {
        let frontends = self.frontends.iter().copied();
        frontends.filter(|&node| self.is_due_to_work(node) && self.is_up(node))
    }

    /// Returns `true` if an adapter speaks for the node. An adapter takes requests even while its
    /// server is down, because its client library may wait or fail over.
    pub(crate) fn has_adapter(&self, node: usize) -> bool {
        self.nodes[node].adapter.is_some()
    }

    /// Returns the state of the process that reads the node's messages, if any does.
    fn speaker(&self, node: usize) -> Option<&ProcessState> {
        let process = self.nodes[node].adapter.unwrap_or(ProcessId::of_node(node));
        let state = &self.processes[process];
        state.kind.speaks_protocol().then_some(state)
    }

    /// Returns `true` if a request can be sent to the node.
    pub(crate) fn takes_requests(&self, node: usize) -> bool {
        self.speaker(node)
            .is_some_and(|speaker| speaker.status == Status::Up)
    }

    /// Returns `true` if every process that starts with the run is up, or is a client that is done.
    pub(crate) fn is_all_up(&self) -> bool {
        // Check in reverse order. The last processes come up last, so one that is not up is found
        // sooner.
        self.has_started
            && ProcessId::all(self.processes.len()).rev().all(|process| {
                let state = &self.processes[process];
                match (state.status, state.kind) {
                    (Status::Up, _) | (Status::Down, ProcessKind::Client(_)) => true,
                    _ => self.is_withheld(process),
                }
            })
    }

    /// Returns `true` if every member is either up, stable and not paused, or permanently down.
    pub(crate) fn is_settled(&self) -> bool {
        self.membership.members().all(|node| {
            let state = self.process(node);
            match state.status {
                Status::Up => !state.is_paused && self.is_stable(node),
                Status::Failed => true,
                Status::Down => state.stays_down,
                Status::Waiting
                | Status::Spawning
                | Status::Init
                | Status::Initialized
                | Status::Topology
                | Status::Dying => false,
            }
        })
    }

    /// Returns `true` if some node has crashed or failed to start.
    pub(crate) fn any_crashed(&self) -> bool {
        (0..self.len()).any(|node| self.process(node).has_failed())
    }

    /// Returns `true` if every node has crashed or failed to start.
    pub(crate) fn all_crashed(&self) -> bool {
        (0..self.len()).all(|node| self.process(node).has_failed())
    }

    /// Returns `true` if the node was sent `SIGKILL` and its exit has not been reported yet.
    pub(crate) fn is_killed(&self, node: usize) -> bool {
        let state = self.process(node);
        state.status == Status::Dying && !state.is_stopping
    }

    /// Returns `true` if a process fault has affected the node since `since`, or if the node has
    /// been down or starting for a reason other than a crash. Either excuses requests that failed
    /// in that period.
    pub(crate) fn was_affected_since(&self, node: usize, since: Time) -> bool {
        let is_down = !matches!(self.process(node).status, Status::Up | Status::Failed);
        let state = &self.nodes[node];
        is_down || state.active_faults > 0 || state.last_affected >= Some(since)
    }

    /// Returns `true` if the node has ever restarted with its data deleted.
    pub(crate) fn was_wiped(&self, node: usize) -> bool {
        self.process(node).was_wiped
    }

    /// Returns `true` if the node may have its state in a place that survives a kill: on its own disk,
    /// in a service, or on the disk of a node that it calls, directly or through other nodes.
    pub(crate) fn keeps_state(&self, node: usize, cx: &Context) -> bool {
        let mut visited = BTreeSet::from([node]);
        let mut callers = vec![node];
        while let Some(caller) = callers.pop() {
            let state = &self.nodes[caller];
            if state.has_stored_data || cx.uses_service(caller) {
                return true;
            }

            // For a node that uses sockets, follow only the connections that it opened. A database
            // also sends data to its clients, but does not keep its state in their files.
            let callees = if state.has_peer_traffic {
                state.callees.clone()
            } else {
                cx.recipients_of(caller).collect()
            };
            callers.extend(callees.into_iter().filter(|&callee| visited.insert(callee)));
        }
        false
    }

    pub(crate) fn note_stored_data(&mut self, node: usize) {
        self.nodes[node].has_stored_data = true;
    }

    /// Returns the exits of nodes that no fault asked for, in order.
    pub(crate) fn exits(&self) -> &[NodeExit] {
        &self.exits
    }

    /// Returns the number of times that a node came up again after it had been down.
    pub(crate) fn restarts(&self) -> u64 {
        self.restarts
    }

    /// Decides what to do with a message that has arrived at a node.
    pub(crate) fn reception(&self, packet: &Packet, cx: &Context) -> Reception {
        let Some(state) = self.speaker(packet.dest.index()) else {
            return Reception::Drop;
        };
        let is_ready = match state.status {
            Status::Initialized | Status::Topology | Status::Up => true,
            Status::Init => match cx.directory.role(packet.src) {
                Role::Service => true,
                Role::Node => state.end_of_hold.is_none(),
                Role::Client => packet.src == cx.control,
            },
            Status::Waiting | Status::Spawning => false,
            Status::Dying | Status::Down | Status::Failed => return Reception::Drop,
        };

        if is_ready && !state.is_paused {
            Reception::Deliver
        } else {
            Reception::Queue
        }
    }

    /// Records that `packet` is being delivered to `process`.
    pub(crate) fn note_delivery(&mut self, now: Time, process: ProcessId, packet: &Packet) {
        self.processes[process].last_message = Some(DeliveredMessage {
            time: now,
            src: packet.src,
            body: packet.payload.body.clone(),
        });
    }

    /// Returns the reason why a message for `node` has been dropped, or `None` if the reason is an
    /// injected fault.
    pub(crate) fn reason_for_drop(&self, node: usize) -> Option<UndeliveredReason> {
        let Some(speaker) = self.speaker(node) else {
            return Some(UndeliveredReason::NoAdapter);
        };
        let is_down_by_fault =
            speaker.kills > 0 || speaker.status == Status::Dying || self.is_damaged(node);
        (speaker.has_failed() || !is_down_by_fault).then_some(UndeliveredReason::NotRunning)
    }

    /// Records the messages that are still waiting for an `init_ok` at the end of the run.
    pub(crate) fn report_held_messages(&self, now: Time, cx: &mut Context) {
        for message in self.nodes.iter().flat_map(|state| &state.inbox) {
            if let Some(since) = message.held_since {
                cx.record_held(since..=now, &message.packet);
            }
        }
    }

    /// Returns `true` until all processes have been up for the first time.
    pub(crate) fn is_first_startup(&self) -> bool {
        self.is_first_startup
    }

    /// Queues a message that has just arrived, until its recipient has started or resumed.
    pub(crate) fn queue_message(&mut self, now: Time, packet: Packet) {
        let held_since = (!self.is_paused(packet.dest.index())).then_some(now);
        self.requeue(QueuedMessage { packet, held_since });
    }

    /// Puts a message back that was [taken](Fleet::take_queued), but cannot be delivered yet.
    pub(crate) fn requeue(&mut self, message: QueuedMessage) {
        self.queued_bytes += u64::from(message.packet.size);
        self.nodes[message.packet.dest.index()]
            .inbox
            .push_back(message);
    }

    /// Takes the messages that are queued for a node, in arrival order.
    pub(crate) fn take_queued(&mut self, node: usize) -> VecDeque<QueuedMessage> {
        let inbox = std::mem::take(&mut self.nodes[node].inbox);
        let size: u64 = inbox.iter().map(|each| u64::from(each.packet.size)).sum();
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
