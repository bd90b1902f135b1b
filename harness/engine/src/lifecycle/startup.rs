//! Node startup and exit: spawning, `init`, `topology`, and the handling of crashes.
//!
//! ```text
//!   Started ─► init ─► init_ok ─► topology ─► topology_ok ─► up     (each request has a timeout)
//! ```
//!
//! Time zero of the fault schedule is when all nodes are first up. A node that fails to start
//! before then ends the run. A node that fails to restart later is considered permanently crashed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_network::Endpoint;
use swelkie_protocol::text::{excerpt, excerpt_of_prefix};
use swelkie_protocol::{Body, Time};
use swelkie_workloads::ReplyFields;

use super::state::NodeStatus;
use crate::{
    Directory, EndReason, Engine, Exit, Input, Output, Packet, Payload, Stage, Violation,
    ViolationKind,
};

/// The age at which a partial line counts as a violation. On a busy machine, a node may pause
/// briefly in the middle of a line.
const PARTIAL_LINE_TIMEOUT: Duration = Duration::from_secs(1);
/// The time that an unresponsive node gets to exit after its stdin is closed.
const EXIT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// The client that sends `init` and `topology`.
pub(crate) struct ControlClient {
    /// The control client's endpoint, which is an ordinary client endpoint.
    pub client: Endpoint,
    /// Number of requests sent to each node. `msg_id`s count from 1 per node, so that all nodes get
    /// an identical `topology` body and can share one allocation.
    sent: FxHashMap<usize, u64>,
    /// Requests without a reply, by node and `msg_id`.
    pending: BTreeMap<(usize, u64), PendingRequest>,
    /// The request deadlines in ascending order. Entries that match no pending request are stale.
    deadlines: VecDeque<(Time, (usize, u64))>,
    /// The `msg_id` and body of the last `topology` request.
    topology: Option<(u64, Body)>,
    /// The ids of all nodes, as a JSON array.
    members: String,
    /// The first node that failed to start, and its violation.
    failed: Option<(usize, ViolationKind)>,
    /// Nodes that failed to start and have not exited yet. Their stderr arrives with the exit.
    exiting: BTreeSet<usize>,
}

/// A request without a reply.
#[derive(Clone, Copy)]
struct PendingRequest {
    incarnation: u32,
    deadline: Time,
}

impl ControlClient {
    /// Creates the control client and registers it in `directory`.
    #[must_use]
    pub(crate) fn new(directory: &mut Directory) -> ControlClient {
        ControlClient {
            client: directory.add_client(),
            sent: FxHashMap::default(),
            pending: BTreeMap::new(),
            deadlines: VecDeque::new(),
            topology: None,
            members: String::new(),
            failed: None,
            exiting: BTreeSet::new(),
        }
    }

    /// Returns `true` if request `msg_id` was sent to any incarnation of `node`.
    #[must_use]
    pub(crate) fn has_sent(&self, node: usize, msg_id: u64) -> bool {
        let sent = self.sent.get(&node).copied().unwrap_or(0);
        (1..=sent).contains(&msg_id)
    }

    /// Returns the earliest deadline of a pending request.
    pub(crate) fn next_deadline(&mut self) -> Option<Time> {
        while let Some((deadline, request)) = self.deadlines.front() {
            if self
                .pending
                .get(request)
                .is_some_and(|pending| pending.deadline == *deadline)
            {
                return Some(*deadline);
            }
            self.deadlines.pop_front();
        }
        None
    }

    fn register(&mut self, node: usize, incarnation: u32, deadline: Time) -> u64 {
        let sent = self.sent.entry(node).or_default();
        *sent += 1;
        let pending = PendingRequest {
            incarnation,
            deadline,
        };
        self.pending.insert((node, *sent), pending);
        self.deadlines.push_back((deadline, (node, *sent)));
        *sent
    }

    /// Moves the deadline of the node's pending requests to `deadline`.
    pub(crate) fn postpone(&mut self, node: usize, deadline: Time) {
        for (&request, pending) in self.pending.range_mut((node, 0)..=(node, u64::MAX)) {
            pending.deadline = deadline;
            let position = self.deadlines.partition_point(|entry| entry.0 <= deadline);
            self.deadlines.insert(position, (deadline, request));
        }
    }
}

impl Engine {
    /// Starts the run by queuing every node for spawning.
    pub(crate) fn start_nodes(&mut self) {
        let members = serde_json::to_string(&self.config.nodes);
        self.control.members = members.expect("strings should always serialize");
        for node in 0..self.config.nodes.len() {
            self.fleet.enqueue(node);
        }
        self.spawn_queued();
        self.spawn_programs(self.config.options.spawn_limit.max(1));
    }

    /// Spawns queued nodes, up to the spawn limit.
    pub(crate) fn spawn_queued(&mut self) {
        while self.control.failed.is_none()
            && let Some(node) = self.fleet.next_spawn()
        {
            let incarnation = self.fleet.node(node).incarnation;
            let wipe = std::mem::take(&mut self.fleet.node_mut(node).wipe);
            self.fleet.node_mut(node).was_wiped |= wipe;
            self.outputs.push_back(Output::Start {
                node,
                incarnation,
                wipe,
            });
        }
    }

    /// Handles an event about a node's process.
    pub(crate) fn handle_node_event(&mut self, now: Time, input: Input) {
        match input {
            Input::Started { node, incarnation } if self.fleet.is_current(node, incarnation) => {
                self.handle_started(now, node);
            }
            Input::SpawnFailed {
                node,
                incarnation,
                error,
            } if self.fleet.is_current(node, incarnation) => {
                let name = self.config.nodes[node].clone();
                self.crash(now, node, ViolationKind::SpawnFailed, || {
                    format!("{name} could not be started: {error}; check the `--bin` path, its permissions and its shebang line")
                });
            }
            Input::DiscardedLine {
                node,
                incarnation,
                prefix,
                len,
                too_long,
            } if self.fleet.is_current(node, incarnation) => {
                self.handle_discarded_line(now, node, &prefix, len, too_long);
            }
            Input::PartialLine {
                node,
                incarnation,
                prefix,
                len,
            } if self.fleet.is_current(node, incarnation) => {
                let snippet = excerpt_of_prefix(&prefix, len, 120);
                let description = format!("{len} bytes without a trailing newline: `{snippet}`");
                let partial_line = &mut self.fleet.node_mut(node).partial_line;
                // The same line may be reported again as it grows, so keep the original time.
                let since = partial_line.as_ref().map_or(now, |(since, _)| *since);
                *partial_line = Some((since, description));
            }
            Input::StdoutClosed { node, incarnation }
                if self.fleet.is_current(node, incarnation) =>
            {
                let name = &self.config.nodes[node];
                self.violations.record(ViolationKind::StdoutClosed, node, now, || {
                    format!("{name} closed its stdout but is still running, so it can no longer reply; expected stdout to stay open until EOF on stdin")
                });
            }
            Input::StdinClosed { node, incarnation }
                if self.fleet.is_current(node, incarnation)
                    && self.fleet.node(node).wrote_after_eof.is_none() =>
            {
                let name = &self.config.nodes[node];
                self.violations.record(ViolationKind::StdinClosed, node, now, || {
                    format!("{name} closed its stdin but is still running, so it can no longer receive messages; expected it to read stdin until EOF")
                });
            }
            Input::Exited {
                node,
                incarnation,
                exit,
                stderr_tail,
            } if self.fleet.node(node).incarnation == incarnation => {
                self.handle_exit(now, node, exit, &stderr_tail);
            }
            _ => {}
        }
        self.update_stage(now);
    }

    fn handle_started(&mut self, now: Time, node: usize) {
        if self.fleet.node(node).status != NodeStatus::Spawning {
            return;
        }
        self.fleet.set_status(node, NodeStatus::Init);
        if self.fleet.node(node).pauses > 0 {
            self.pause(node);
            self.nemesis.note_paused(node);
        }
        let name = serde_json::to_string(&self.config.nodes[node])
            .expect("strings should always serialize");
        let members = &self.control.members;
        let init = [
            "{\"type\":\"init\",\"node_id\":",
            &name,
            ",\"node_ids\":",
            members,
            "}",
        ];
        let init = Body::concat(&init);
        self.send_control_request(now, node, |msg_id| {
            init.with_field("msg_id", &msg_id.to_string())
        });
    }

    /// Sends a control request and starts its timeout. `body` receives the `msg_id`.
    fn send_control_request(&mut self, now: Time, node: usize, body: impl FnOnce(u64) -> Body) {
        let incarnation = self.fleet.node(node).incarnation;
        let deadline = now + self.config.init_timeout;
        let msg_id = self.control.register(node, incarnation, deadline);
        let (body, claimed_src) = (body(msg_id), None);
        let dest = Endpoint(node as u32);
        self.send(
            now,
            self.control.client,
            dest,
            Payload { body, claimed_src },
        );
    }

    /// Handles a message that was delivered to the control client.
    pub(crate) fn handle_control_reply(&mut self, now: Time, packet: &Packet<Payload>) {
        let node = packet.src.index();
        let body = &packet.payload.body;
        let header = body.header();
        let reply_to = header.as_ref().ok().and_then(|header| header.in_reply_to());
        let request = (node, reply_to.unwrap_or(0));
        let pending = self.control.pending.get(&request);
        let state = self.fleet.node(node);
        if pending.is_none_or(|pending| pending.incarnation != state.incarnation) {
            let is_init_ok = header.as_ref().is_ok_and(|header| header.kind == "init_ok");
            if state.status == NodeStatus::Init && is_init_ok && reply_to.is_none() {
                // This was the node's reply, so there is no point in waiting for the timeout.
                self.journal.record_delivery(now, packet.id);
                self.traffic.record_delivery(packet.src, packet.dest, 0);
                self.handle_uncorrelated_init_ok(now, node, body);
                self.update_stage(now);
            } else {
                self.handle_unexpected_reply(now, packet);
            }
            return;
        }
        self.journal.record_delivery(now, packet.id);
        self.traffic.record_delivery(packet.src, packet.dest, 0);
        let status = state.status;
        self.control.pending.remove(&request);
        let kind = header.map(|header| header.kind).unwrap_or_default();
        match status {
            NodeStatus::Init if kind == "init_ok" => self.handle_init_ok(now, node),
            NodeStatus::Topology if kind == "topology_ok" => {
                self.check_reply_schema(now, packet, &ReplyFields::parse(body), None);
                self.mark_up(now, node);
            }
            NodeStatus::Init => {
                self.handle_rejection(now, node, ViolationKind::InitRejected, "init", body)
            }
            NodeStatus::Topology => {
                self.handle_rejection(now, node, ViolationKind::TopologyRejected, "topology", body)
            }
            _ => {}
        }
        self.update_stage(now);
    }

    fn handle_init_ok(&mut self, now: Time, node: usize) {
        self.fleet.set_status(node, NodeStatus::Topology);
        self.spawn_queued();
        match self.config.topology.clone() {
            Some(topology) => {
                let last = self.control.topology.take();
                let mut numbered = None;
                self.send_control_request(now, node, |msg_id| {
                    let cached = last.filter(|(number, _)| *number == msg_id);
                    let fresh = || topology.with_field("msg_id", &msg_id.to_string());
                    let body = cached.map_or_else(fresh, |(_, body)| body);
                    numbered = Some((msg_id, body.clone()));
                    body
                });
                self.control.topology = numbered;
            }
            None => self.mark_up(now, node),
        }
        self.deliver_queued(now, node);
    }

    fn mark_up(&mut self, now: Time, node: usize) {
        self.fleet.set_status(node, NodeStatus::Up);
        self.history.nodes[node].last_served = now.nanos();
        self.monitors.remove(&node);
        if self.stage != Stage::Starting {
            self.fleet.node_mut(node).last_affected = Some(now);
            self.nemesis.note_restarted(node);
        }
    }

    fn handle_rejection(
        &mut self,
        now: Time,
        node: usize,
        kind: ViolationKind,
        request: &str,
        body: &Body,
    ) {
        let name = self.config.nodes[node].clone();
        let snippet = excerpt(body.as_bytes(), 120);
        self.crash(now, node, kind, || {
            format!("{name} replied to {request} with `{snippet}`; expected {{\"type\":\"{request}_ok\",\"in_reply_to\":…}}")
        });
    }

    /// Handles an `init_ok` that has no valid `in_reply_to`.
    fn handle_uncorrelated_init_ok(&mut self, now: Time, node: usize, body: &Body) {
        let name = self.config.nodes[node].clone();
        let snippet = excerpt(body.as_bytes(), 120);
        self.crash(now, node, ViolationKind::InitRejected, || {
            format!("{name} replied to init without an integer `in_reply_to`: `{snippet}`; expected the `msg_id` of the request")
        });
    }

    /// Handles the expiry of the earliest `init` or `topology` deadline.
    pub(crate) fn handle_startup_timeout(&mut self, now: Time) {
        let Some((_, request)) = self.control.deadlines.pop_front() else {
            return;
        };
        let Some(&PendingRequest { incarnation, .. }) = self.control.pending.get(&request) else {
            return;
        };
        let node = request.0;
        let state = self.fleet.node(node);
        if state.incarnation == incarnation && state.paused {
            // A paused node cannot reply. Its timeout restarts when it resumes.
            self.control.postpone(node, now + self.config.init_timeout);
            return;
        }
        if state.incarnation == incarnation && self.has_no_output(node) {
            // The reply may be stuck in an unflushed buffer. Closing stdin makes the node flush it.
            self.fleet.node_mut(node).wrote_after_eof = Some(false);
            self.control.postpone(node, now + EXIT_GRACE_PERIOD);
            self.outputs.push_back(Output::CloseStdin { node });
            return;
        }
        self.control.pending.remove(&request);
        if state.incarnation == incarnation {
            self.fail_startup(now, node);
        }
    }

    /// Returns `true` if a node in its first `init` has written nothing and still has its stdin.
    fn has_no_output(&self, node: usize) -> bool {
        let state = self.fleet.node(node);
        let is_first_init = state.incarnation == 0 && state.status == NodeStatus::Init;
        let has_violation = || {
            self.violations
                .iter()
                .any(|violation| violation.node == node)
        };
        is_first_init
            && state.wrote_after_eof.is_none()
            && state.partial_line.is_none()
            && !has_violation()
    }

    /// Fails a node that did not reply to `init` or `topology`.
    fn fail_startup(&mut self, now: Time, node: usize) {
        let state = self.fleet.node(node);
        let (kind, request) = match state.status {
            NodeStatus::Init => (ViolationKind::InitTimeout, "init"),
            NodeStatus::Topology => (ViolationKind::TopologyTimeout, "topology"),
            _ => return,
        };
        let wrote_after_eof = state.wrote_after_eof == Some(true);
        let name = self.config.nodes[node].clone();
        let timeout = self.config.init_timeout;
        let partial_line = self.partial_line_note(node);
        // If the node wrote a malformed reply, lead with that violation.
        let lost_reply =
            |violation: &&Violation| violation.node == node && violation.kind.can_lose_reply();
        let bad_reply = self.violations.iter().find(lost_reply);
        let bad_reply = bad_reply.map(|violation| violation.description.clone());
        self.crash(now, node, kind, || match bad_reply {
            _ if wrote_after_eof => format!("{name} did not reply to {request} within {timeout:?}, but wrote output as soon as its stdin was closed, so its stdout is buffered; flush stdout after every line"),
            Some(description) => format!("{description}. It did not reply to {request} within {timeout:?}"),
            None => format!("{name} did not reply to {request} within {timeout:?}{partial_line}; expected {{\"type\":\"{request}_ok\",\"in_reply_to\":…}} and a newline on stdout, flushed (use `--init-timeout` to wait longer)"),
        });
    }

    /// Returns a clause about the node's partial line, which may explain a missing reply. Returns
    /// an empty string if there is no partial line.
    pub(crate) fn partial_line_note(&self, node: usize) -> String {
        let partial_line = self.fleet.node(node).partial_line.as_ref();
        partial_line.map_or_else(String::new, |(_, line)| format!("; it wrote {line}"))
    }

    /// Records a violation for each line that has long been incomplete at the end of the run.
    pub(crate) fn report_partial_lines(&mut self, now: Time) {
        for (node, name) in self.config.nodes.iter().enumerate() {
            let partial_line = self.fleet.node_mut(node).partial_line.take();
            if let Some((since, line)) =
                partial_line.filter(|(since, _)| now - *since >= PARTIAL_LINE_TIMEOUT)
            {
                self.violations.record(ViolationKind::IncompleteLine, node, since, || {
                    format!("{name} wrote {line}, and never completed the line; end every message with a newline and flush stdout")
                });
            }
        }
    }

    fn handle_discarded_line(
        &mut self,
        now: Time,
        node: usize,
        prefix: &[u8],
        len: u64,
        too_long: bool,
    ) {
        let name = &self.config.nodes[node];
        let snippet = excerpt_of_prefix(prefix, len, 120);
        if too_long {
            self.violations.record(ViolationKind::LineTooLong, node, now, || {
                format!("{name} wrote a line of {len} bytes, which exceeds the length limit and was discarded: `{snippet}`")
            });
        } else {
            self.violations.record(ViolationKind::IncompleteLine, node, now, || {
                format!("{name} wrote {len} bytes without a trailing newline before its stdout ended: `{snippet}`; end every message with a newline and flush stdout")
            });
        }
    }

    /// Handles the exit of a node's process.
    fn handle_exit(&mut self, now: Time, node: usize, exit: Exit, stderr_tail: &str) {
        self.drop_queued(now, node);
        let state = self.fleet.node_mut(node);
        (state.paused, state.stopping) = (false, false);
        state.partial_line = None;
        match self.fleet.node(node).status {
            NodeStatus::Dying => {
                self.fleet.set_status(node, NodeStatus::Down);
                self.maybe_restart(node);
                return;
            }
            // The node had already failed, and the engine killed it.
            NodeStatus::Crashed => {
                self.violations.attach_stderr(node, stderr_tail);
                self.control.exiting.remove(&node);
                return;
            }
            NodeStatus::Init if self.fleet.node(node).wrote_after_eof.is_some() => {
                self.fail_startup(now, node);
                self.violations.attach_stderr(node, stderr_tail);
                self.control.exiting.remove(&node);
                return;
            }
            NodeStatus::Waiting | NodeStatus::Down => return,
            NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology | NodeStatus::Up => {}
        }
        let name = self.config.nodes[node].clone();
        self.crash(now, node, ViolationKind::Crashed, || {
            format!("{name} {exit} unexpectedly; a node must keep running until EOF on stdin")
        });
        self.violations.attach_stderr(node, stderr_tail);
    }

    /// Ends the run if a node failed to start and all the evidence has arrived.
    ///
    /// Live nodes start a few milliseconds apart, and so time out a few milliseconds apart. After
    /// a timeout the run waits for the other deadlines, so that it reports every node that hangs.
    pub(crate) fn maybe_abort_startup(&mut self, now: Time) {
        let Some((node, kind)) = self.control.failed else {
            return;
        };
        let timed_out = matches!(
            kind,
            ViolationKind::InitTimeout | ViolationKind::TopologyTimeout
        );
        let is_starting = |node| {
            matches!(
                self.fleet.node(node).status,
                NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology
            )
        };
        let waiting = timed_out && (0..self.config.nodes.len()).any(is_starting);
        if !waiting && self.control.exiting.is_empty() {
            self.finish(now, EndReason::StartFailed { node });
        }
    }

    /// Drops the queued messages of a node that went down, and completes its operations.
    ///
    /// If `awaits_replies` is set, an operation whose reply is in flight stays pending.
    pub(crate) fn abandon(&mut self, now: Time, node: usize, awaits_replies: bool) {
        self.drop_queued(now, node);
        let mut answered = BTreeSet::new();
        if awaits_replies {
            answered.extend(self.network.queued().map(|packet| packet.dest));
        }
        for slot in 0..self.clients.len() {
            let state = self.clients.slot(slot);
            if state.node == node && !answered.contains(&state.client) {
                self.abandon_operation(now, slot);
            }
        }
    }

    pub(crate) fn drop_queued(&mut self, now: Time, node: usize) {
        for packet in self.fleet.take_queued(node) {
            let reason = crate::DropReason::NodeDown;
            self.traffic.record_drop(reason);
            self.journal.record_drop(now, packet.id, reason);
        }
    }

    /// Marks a node as permanently crashed and kills it if necessary. During startup, this ends
    /// the run.
    fn crash(
        &mut self,
        now: Time,
        node: usize,
        kind: ViolationKind,
        description: impl FnOnce() -> String,
    ) {
        self.violations.record(kind, node, now, description);
        self.fleet.set_status(node, NodeStatus::Crashed);
        self.history.nodes[node].checked = false;
        self.abandon(now, node, false);
        let is_running = !matches!(kind, ViolationKind::Crashed | ViolationKind::SpawnFailed);
        if is_running {
            let power_loss = false;
            self.outputs.push_back(Output::Kill { node, power_loss });
        }
        match (self.stage, kind) {
            (Stage::Starting, ViolationKind::SpawnFailed) => {
                self.finish(now, EndReason::SpawnFailed { node });
            }
            // Wait for the exit, which brings the stderr that may explain the failure.
            (Stage::Starting, _) if is_running => {
                self.control.failed.get_or_insert((node, kind));
                self.control.exiting.insert(node);
            }
            (Stage::Starting, _) => self.finish(now, EndReason::StartFailed { node }),
            _ => self.spawn_queued(),
        }
    }
}
