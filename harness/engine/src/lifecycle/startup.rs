//! Initializes a process that has just been spawned, until it is *up* and can take requests.
//!
//! A node is up once it has answered `init` and, if the workload has one, `topology`. A server does
//! not speak that protocol, and is up once it is [ready](super::readiness).
//!
//! ```text
//!   node:    started ─► init ─► init_ok ─► topology ─► topology_ok ─► up
//!   server:  started ─► ready ─► up
//! ```
//!
//! At the start of a run, no node gets its next request until all nodes have answered `init`, as in
//! Maelstrom. A node that restarts later does not wait for the others.
//!
//! A node that handles `init` in a thread may not be ready for the next message. The messages from
//! nodes are therefore held back until the node has answered `init`, but only for a limited time. A
//! node may need those messages in order to answer, for example if it first elects a leader.
//!
//! The times in the fault schedule count from the moment at which all processes are first up.
//!
//! Each step has a timeout, which runs only while the process has a fair chance to complete the
//! step. For example, a node that talks to its peers may wait for them when it restarts, so its
//! timeout does not run while a fault is active. If such a node times out while a peer is down for
//! good, the node is *stranded*. The harness stops it, and records the missing peer as a possible
//! excuse for the timeout.

use std::time::Duration;

use swelkie_protocol::text::excerpt;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Body, Time};
use swelkie_workloads::ReplyFields;

use super::Fleet;
use super::state::{Status, Stdin};
use crate::circumstances;
use crate::context::{Context, Effect};
use crate::io::Output;
use crate::messaging::{DropReason, Packet};
use crate::process::{ProcessId, ProcessKind};
use crate::schema::check_reply_schema;
use crate::violations::{MAX_QUOTED_MESSAGE, ViolationKind};

/// The time that an unresponsive process gets to exit after its stdin is closed.
const EXIT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// The time between the last `init_ok` at the start of a run and the next request. Maelstrom leaves at
/// least 7 ms, in which some nodes finish their setup, such as reading a value from a service.
const PAUSE_AFTER_INIT: Duration = Duration::from_millis(10);

/// Messages from nodes are held back for the `init` timeout divided by this number. A user who allows
/// more time for a slow program thereby also protects that program for longer.
const HOLD_DIVISOR: u32 = 10;

/// The longest time for which the messages to a node are still held back, once the node has itself
/// sent a message to a node. It is long enough for an `init_ok` that follows at once, and shorter
/// than the usual timeouts of requests and elections.
const HOLD_AFTER_SENDING: Duration = Duration::from_millis(50);

/// The classification of a message to the *control client*, which sends `init` and `topology`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ControlReply {
    /// The message was meant as the reply that the control client is waiting for, and has been
    /// handled.
    Awaited,
    /// The message is an `init_ok` from a process that has already sent one.
    DuplicateInitOk,
    /// The message replies to a request that has timed out or was already answered.
    Late,
    /// The message matches no request.
    Unexpected,
}

impl Fleet {
    /// Begins the initialization of a process that has started.
    pub(crate) fn on_started(&mut self, now: Time, process: ProcessId, cx: &mut Context) {
        // A fault may have taken the process down before the driver reported its start.
        if self.processes[process].status != Status::Spawning {
            return;
        }
        self.set_status(process, Status::Init);

        let state = &mut self.processes[process];
        state.waiting_since = now;
        let kind = state.kind;
        let is_paused = state.pauses > 0;

        if state.is_fresh
            && let Some(node) = kind.node()
        {
            self.forget_damage(now, node, cx);
        }

        // A pause that began before the process started takes effect now.
        if is_paused && let Some(node) = kind.node() {
            self.pause(process, cx);
            cx.emit(Effect::StartedPaused { node });
        }

        if let ProcessKind::Server(node) = kind {
            self.await_server(now, node);
            self.spawn_queued(cx);
        } else {
            let name = cx.directory.protocol_name(process);
            let init = self
                .control
                .init_body(kind, name, self.next_msg_id(process));
            self.send_request(now, process, init, cx);

            if kind.speaks_for().is_some() {
                let end_of_hold = now + self.init_timeout / HOLD_DIVISOR;
                self.processes[process].end_of_hold = Some(end_of_hold);
                self.set_deadline(process, end_of_hold);
            }
        }
    }

    /// Records that `node` is sending a message to the node `recipient`, which may be itself.
    ///
    /// If the sender has not answered `init`, it may be waiting for a response, so the messages to
    /// it are held back only a little longer.
    pub(crate) fn on_message_to_node(&mut self, now: Time, node: usize, recipient: usize) {
        if recipient != node {
            self.nodes[node].has_peer_messages = true;
            self.nodes[recipient].has_peer_messages = true;
        }

        let process = ProcessId::of_node(node);
        if let Some(end_of_hold) = &mut self.processes[process].end_of_hold
            && now + HOLD_AFTER_SENDING < *end_of_hold
        {
            *end_of_hold = now + HOLD_AFTER_SENDING;
            self.set_deadline(process, now + HOLD_AFTER_SENDING);
        }
    }

    /// Lets the hold on the messages for a process begin again, because a pause has kept the process
    /// from reading `init`. Does nothing if the hold has ended.
    pub(super) fn renew_hold(&mut self, now: Time, process: ProcessId) {
        if let Some(end_of_hold) = &mut self.processes[process].end_of_hold {
            *end_of_hold = now + self.init_timeout / HOLD_DIVISOR;
        }
    }

    fn next_msg_id(&self, process: ProcessId) -> u64 {
        self.processes[process].requests + 1
    }

    /// Sends a request that has the [next `msg_id`](Fleet::next_msg_id), and starts its timeout.
    fn send_request(&mut self, now: Time, process: ProcessId, body: Body, cx: &mut Context) {
        let state = &mut self.processes[process];
        state.requests += 1;
        state.owes_reply = true;
        state.waiting_since = now;
        self.set_deadline(process, now + self.init_timeout);
        cx.send(cx.control, cx.directory.address(process), body);
    }

    /// Handles a message from `process` to the control client, if the client was waiting for it.
    pub(crate) fn on_control_reply(
        &mut self,
        now: Time,
        process: ProcessId,
        packet: &Packet,
        cx: &mut Context,
    ) -> ControlReply {
        let body = &packet.payload.body;
        let Ok(header) = body.header() else {
            return ControlReply::Unexpected;
        };

        // Check `in_reply_to` only for a node, where it tells this reply from one to a request
        // before a restart. Other processes never restart, so they can only be answering the last
        // request.
        let state = &mut self.processes[process];
        let is_node = state.kind.node().is_some();
        let msg_id = header.in_reply_to();
        if state.owes_reply && (msg_id == Some(state.requests) || !is_node) {
            state.owes_reply = false;
            cx.record_client_delivery(now, packet);
            self.on_awaited_reply(now, process, packet, &header.kind, cx);
            return ControlReply::Awaited;
        }

        // An `init_ok` without `in_reply_to` was meant as the reply, so fail at once instead of
        // waiting for the timeout.
        if msg_id.is_none() && state.status == Status::Init && header.kind == "init_ok" {
            cx.record_client_delivery(now, packet);
            let problem = format!(
                "replied to init without an integer `in_reply_to`: `{}`; expected the `msg_id` of \
                 the request",
                excerpt(body.as_bytes(), MAX_QUOTED_MESSAGE)
            );
            self.fail(now, process, ViolationKind::InitRejected, &problem, cx);
            return ControlReply::Awaited;
        }

        // Report a wrong `in_reply_to`, but keep waiting, because the right reply may still follow.
        if let (Status::Init, "init_ok") | (Status::Topology, "topology_ok") =
            (state.status, &*header.kind)
            && let Some(node) = state.kind.node()
        {
            cx.record_drop(now, packet.id, DropReason::ClientGone);
            cx.record_violation(now, node, ViolationKind::UnexpectedReply, || {
                let found = match msg_id {
                    Some(msg_id) => format!("with `in_reply_to` {msg_id}"),
                    None => "without an integer `in_reply_to`".to_owned(),
                };
                format!(
                    "sent `{}` {found}; expected {}, the `msg_id` of the request",
                    header.kind, state.requests
                )
            });
            return ControlReply::Awaited;
        }

        if header.kind == "init_ok" && state.status.has_answered_init() {
            return ControlReply::DuplicateInitOk;
        }

        let is_reply = matches!(&*header.kind, "init_ok" | "topology_ok" | "error");
        if is_reply && msg_id.is_some_and(|msg_id| (1..=state.requests).contains(&msg_id)) {
            ControlReply::Late
        } else {
            ControlReply::Unexpected
        }
    }

    /// Handles the reply to `init` or `topology`, which has the type `kind`.
    fn on_awaited_reply(
        &mut self,
        now: Time,
        process: ProcessId,
        packet: &Packet,
        kind: &str,
        cx: &mut Context,
    ) {
        let state = &self.processes[process];
        let body = &packet.payload.body;
        let (request, violation) = match state.status {
            Status::Init if kind == "init_ok" => return self.on_init_ok(now, process, packet, cx),
            Status::Topology if kind == "topology_ok" => {
                check_reply_schema(now, packet, &ReplyFields::parse(body), None, cx);
                return self.mark_up(now, process, cx);
            }
            Status::Init => ("init", ViolationKind::InitRejected),
            Status::Topology => ("topology", ViolationKind::TopologyRejected),
            // The process replied just before a kill landed.
            _ => return,
        };

        match state.kind.node() {
            Some(node)
                if kind == "error" && !self.is_damaged(node) && self.may_give_up(now, node) =>
            {
                self.on_refusal_on_disk_error(node, cx);
            }
            Some(node) if kind == "error" && self.may_refuse_init(node) => self.suspend(node, cx),
            _ => {
                let problem = format!(
                    "replied to {request} with `{}`; expected {}",
                    excerpt(body.as_bytes(), MAX_QUOTED_MESSAGE),
                    expected_reply(request, state.requests)
                );
                self.fail(now, process, violation, &problem, cx);
            }
        }
    }

    fn on_init_ok(&mut self, now: Time, process: ProcessId, init_ok: &Packet, cx: &mut Context) {
        let Some(node) = self.processes[process].kind.speaks_for() else {
            return self.mark_up(now, process, cx);
        };

        self.record_actions(now, init_ok, cx);
        self.set_status(process, Status::Initialized);
        self.spawn_queued(cx);

        if !self.is_first_startup {
            self.send_topology(now, process, cx);
        } else if self.have_all_answered_init() {
            for process in ProcessId::all(self.processes.len()) {
                if self.processes[process].status == Status::Initialized {
                    self.set_deadline(process, now + PAUSE_AFTER_INIT);
                }
            }
        }
        cx.emit(Effect::DeliverQueued { node });
    }

    /// Returns `true` if every node and adapter that starts with the run has answered `init`.
    fn have_all_answered_init(&self) -> bool {
        // The last processes answer last, so checking in reverse fails fastest.
        ProcessId::all(self.processes.len()).rev().all(|process| {
            let state = &self.processes[process];
            state.status.has_answered_init()
                || state.kind.speaks_for().is_none()
                || self.is_withheld(process)
        })
    }

    /// Sends `topology` to a process that has answered `init`. If the workload has no topology, the
    /// process is up at once.
    pub(super) fn send_topology(&mut self, now: Time, process: ProcessId, cx: &mut Context) {
        match self.control.topology_body(self.next_msg_id(process)) {
            Some(topology) => {
                self.set_status(process, Status::Topology);
                self.send_request(now, process, topology, cx);
            }
            None => self.mark_up(now, process, cx),
        }
    }

    pub(super) fn mark_up(&mut self, now: Time, process: ProcessId, cx: &mut Context) {
        self.set_status(process, Status::Up);

        match self.processes[process].kind {
            ProcessKind::Node(node) | ProcessKind::Server(node) => {
                cx.emit(Effect::NodeUp { node });
                self.await_stability(now, node);
                if !self.is_first_startup {
                    self.nodes[node].last_affected = Some(now);
                    self.restarts += u64::from(self.incarnation(node) > 0);
                }
            }
            ProcessKind::Adapter(node) => self.on_adapter_up(now, node, cx),
            ProcessKind::Client(_) => {}
        }
        self.spawn_queued(cx);
    }

    /// Handles the deadline of a process that is starting. `last_fault` is the latest time at which
    /// any fault was active.
    pub(super) fn on_startup_deadline(
        &mut self,
        now: Time,
        process: ProcessId,
        last_fault: Time,
        cx: &mut Context,
    ) {
        let kind = self.processes[process].kind;
        if let ProcessKind::Server(node) = kind
            && self.has_served_since(node, now)
        {
            return self.mark_up(now, process, cx);
        }

        if self.processes[process].is_paused {
            self.renew_hold(now, process);
        }
        if let Some(end_of_hold) = self.processes[process].end_of_hold
            && let Some(node) = kind.speaks_for()
        {
            if now < end_of_hold {
                return self.set_deadline(process, end_of_hold);
            }
            self.processes[process].end_of_hold = None;
            cx.emit(Effect::DeliverQueued { node });
        }

        let deadline = self.timeout_start(now, process, last_fault, cx) + self.init_timeout;
        if now < deadline {
            return self.set_deadline(process, deadline);
        }

        // The process may be waiting silently for a peer that cannot start, because only a limited
        // number of processes start at once. Stop counting the current ones toward that limit, and
        // start the timeouts again.
        let has_stdin = self.processes[process].stdin == Stdin::Open;
        if has_stdin && !self.spawn_queue.is_empty() && self.fatal_failure.is_none() {
            self.last_spawn_backlog = now;
            self.set_deadline(process, now + self.init_timeout);
            for each in ProcessId::all(self.processes.len()) {
                self.free_spawn_slot(each);
            }
            return self.spawn_queued(cx);
        }

        if let Some(node) = kind.node()
            && !self.is_first_startup
            && !self.is_damaged(node)
        {
            if self.may_refuse_init(node) {
                return self.suspend(node, cx);
            }
            let state = &self.nodes[node];
            let may_await_peers =
                state.has_peer_messages || (state.has_peer_sockets && state.has_peer_traffic);
            if (may_await_peers || !kind.speaks_protocol()) && self.lost_members().count() > 0 {
                self.suspend(node, cx);
                return self.strand(now, node, cx);
            }
        }

        if self.has_no_output(process, cx) {
            // The reply may be stuck in an unflushed buffer. Closing stdin makes the process flush it.
            self.processes[process].stdin = Stdin::Closed;
            self.set_deadline(process, now + EXIT_GRACE_PERIOD);
            cx.output(Output::CloseStdin { process });
        } else {
            self.time_out(now, process, cx);
        }
    }

    /// Returns the time since which a process that is starting has had the chance to become ready.
    fn timeout_start(&self, now: Time, process: ProcessId, last_fault: Time, cx: &Context) -> Time {
        let state = &self.processes[process];
        let unhindered_since = match state.kind {
            // The timeout has already expired.
            _ if state.stdin != Stdin::Open => return state.waiting_since,
            _ if state.is_paused => now,
            ProcessKind::Node(node) | ProcessKind::Server(node) => {
                let may_await_others = !state.kind.speaks_protocol()
                    || self.nodes[node].has_peer_sockets
                    || self.nodes[node].has_peer_messages
                    || cx.uses_service(node);
                if self.is_delayed_by_disk_error(now, node) {
                    now
                } else if may_await_others {
                    last_fault
                } else {
                    Time::ZERO
                }
            }
            // An adapter waits for its server, so its timeout restarts whenever the server does. If
            // the server keeps exiting, the server is to blame.
            ProcessKind::Adapter(node) if self.is_due_to_work(node) && self.is_alive(node) => {
                last_fault.max(self.process(node).waiting_since)
            }
            ProcessKind::Adapter(_) => now,
            ProcessKind::Client(_) => Time::ZERO,
        };
        state
            .waiting_since
            .max(unhindered_since)
            .max(self.last_spawn_backlog)
    }

    /// Keeps a node down for good, after it has failed to come up while a peer that it may need is
    /// gone.
    fn strand(&mut self, now: Time, node: usize, cx: &mut Context) {
        let name = cx.directory.node_name(node);
        cx.violations
            .record(ViolationKind::InitTimeout, node, now, || {
                format!("{name} restarted, but did not become ready, and had to be stopped")
            });
        if let Some(peer) = self.lost_members().next() {
            circumstances::note_lost_peer(now..=now, node, peer, cx);
        }
        self.keep_down(node, cx);
    }

    /// Returns `true` if a process in its first `init` has written nothing and still has its stdin.
    fn has_no_output(&self, process: ProcessId, cx: &Context) -> bool {
        let state = &self.processes[process];
        let node = state.kind.speaks_for();
        state.owes_reply
            && state.requests == 1
            && state.stdin == Stdin::Open
            && !state.has_written
            && state.partial_line.is_none()
            && cx.violations.iter().all(|each| Some(each.node) != node)
    }

    /// Fails a process that did not become ready, with the most specific cause that is known.
    pub(super) fn time_out(&mut self, now: Time, process: ProcessId, cx: &mut Context) {
        let state = &self.processes[process];
        let (violation, request) = match state.status {
            Status::Topology => (ViolationKind::TopologyTimeout, "topology"),
            _ => (ViolationKind::InitTimeout, "init"),
        };
        let name = cx.directory.process_name(process).clone();
        let timeout = exact_duration(self.init_timeout);
        let problem = format!("did not reply to {request} within {timeout}");

        let description = if let ProcessKind::Server(node) = state.kind {
            let port = self.nodes[node].ports.used.first();
            format!(
                "{name} restarted, but did not listen on port {} within {timeout} of the last fault \
                 (use `--init-timeout` to wait longer)",
                port.expect("a server without a known port is ready")
            )
        } else if state.stdin == Stdin::ClosedAndFlushed {
            format!(
                "{name} {problem}, but wrote output as soon as its stdin was closed, so its stdout \
                 is buffered; flush stdout after every line"
            )
        } else if let Some(node) = state.kind.speaks_for()
            && let Some(malformed_reply) = cx.violations.quote_lost_reply(node)
        {
            format!("{malformed_reply}. It {problem}")
        } else {
            // Say if the node's first panic came after its stdin was closed. The summary quotes that
            // panic, which would otherwise look like the reason for the timeout.
            let aftermath = match &state.thread_death {
                Some(death) if death.is_after_eof => {
                    ". After the timeout, Swelkie closed its stdin, and the node then logged an error"
                }
                _ => "",
            };
            format!(
                "{name} {problem}{}; expected {} and a newline on stdout, flushed (use \
                 `--init-timeout` to wait longer){aftermath}",
                self.partial_line_note(process),
                expected_reply(request, state.requests)
            )
        };
        self.fail_with(now, process, Some(violation), description, cx);
    }
}

/// Returns the outline of a successful reply to the `request` that has this `msg_id`.
fn expected_reply(request: &str, msg_id: u64) -> String {
    format!(r#"{{"type":"{request}_ok","in_reply_to":{msg_id}}}"#)
}
