//! Node startup and exit: `init`, `topology`, and the handling of crashes.
//!
//! ```text
//!   Started ─► init ─► init_ok ─► topology ─► topology_ok ─► up     (each request has a timeout)
//! ```
//!
//! Time zero of the fault schedule is when all nodes are first up. A node that fails to start
//! before then ends the run. A node that fails to restart later is considered permanently crashed.
//!
//! A node that has sockets may wait for its cluster before it replies. After a restart, its timeout
//! therefore counts only while no fault is active. If a peer is down for good, a node that has had
//! socket traffic is *stranded*: it is stopped without blame, and the run is inconclusive.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_network::Endpoint;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, Time};
use swelkie_workloads::ReplyFields;

use super::Fleet;
use super::control::RequestId;
use super::servers::AdapterStatus;
use super::state::{NodeStatus, Stdin};
use crate::context::{Context, Effect};
use crate::io::{Exit, Output};
use crate::messaging::Packet;
use crate::schema::check_reply_schema;
use crate::stage::EndReason;
use crate::violations::{MAX_QUOTED_MESSAGE, ViolationKind};

/// The time that an unresponsive node gets to exit after its stdin is closed.
const EXIT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// The classification of a message to the control client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ControlReply {
    /// The control client was waiting for the message, and has handled it.
    Awaited,
    /// The message replies to a request that has timed out or was already answered.
    Late,
    /// The message matches no request.
    Unexpected,
}

/// The failures of the first startup, whose evidence is still being collected.
pub(super) struct FailedStartup {
    /// The first node that failed.
    node: usize,
    /// The violation of that node.
    kind: ViolationKind,
    /// The failed nodes that have not exited yet. Their stderr arrives with the exit.
    exiting: BTreeSet<usize>,
}

impl Fleet {
    /// Sends `init` to a node whose process has started.
    pub(crate) fn on_started(&mut self, now: Time, node: usize, cx: &mut Context) {
        // A fault may have taken the node down before the driver reported its start.
        if self.nodes[node].status != NodeStatus::Spawning {
            return;
        }
        self.set_status(node, NodeStatus::Init);

        // A pause that began before the process started takes effect now.
        if self.nodes[node].pauses > 0 {
            self.pause(node, cx);
            cx.emit(Effect::StartedPaused { node });
        }

        if self.has_servers() {
            self.on_server_started(now, node, cx);
            return;
        }

        let msg_id = self.register_request(now, node);
        let init = self.control.init_body(cx.directory.node_name(node), msg_id);
        cx.send(cx.control, Endpoint(node as u32), init);
    }

    pub(crate) fn on_spawn_failed(
        &mut self,
        now: Time,
        node: usize,
        error: &str,
        cx: &mut Context,
    ) {
        let kind = ViolationKind::SpawnFailed;
        cx.record_violation(now, node, kind, || {
            format!(
                "could not be started: {error}; check the `--bin` path, its permissions and its \
                 shebang line"
            )
        });
        self.crash(node, kind, cx);
    }

    /// Starts the timeout of a new request to `node`, and returns the request's `msg_id`.
    fn register_request(&mut self, now: Time, node: usize) -> u64 {
        let incarnation = self.nodes[node].incarnation;
        let deadline = now + self.init_timeout;
        self.control.register(node, incarnation, deadline)
    }

    /// Handles a message from a node to the control client, if the client was waiting for it.
    pub(crate) fn on_control_reply(
        &mut self,
        now: Time,
        packet: &Packet,
        cx: &mut Context,
    ) -> ControlReply {
        let node = packet.src.index();
        let Ok(header) = packet.payload.body.header() else {
            return ControlReply::Unexpected;
        };
        if self.has_servers() {
            return self.on_adapter_reply(now, packet, &header.kind, cx);
        }
        let Some(msg_id) = header.in_reply_to() else {
            return self.on_uncorrelated_message(now, packet, &header.kind, cx);
        };

        let request = RequestId { node, msg_id };
        if self.is_awaited(request) {
            cx.record_client_delivery(now, packet);
            self.control.close(request);
            self.on_awaited_reply(now, packet, &header.kind, cx);
            return ControlReply::Awaited;
        }

        let is_reply = matches!(&*header.kind, "init_ok" | "topology_ok" | "error");
        if is_reply && self.control.has_sent(request) {
            ControlReply::Late
        } else {
            ControlReply::Unexpected
        }
    }

    /// Returns `true` if `request` is pending, and was sent to the current incarnation of its node.
    fn is_awaited(&self, request: RequestId) -> bool {
        self.control.awaited_incarnation(request) == Some(self.nodes[request.node].incarnation)
    }

    /// Handles a message of type `kind` to the control client that has no valid `in_reply_to`.
    fn on_uncorrelated_message(
        &mut self,
        now: Time,
        packet: &Packet,
        kind: &str,
        cx: &mut Context,
    ) -> ControlReply {
        let node = packet.src.index();
        if self.nodes[node].status != NodeStatus::Init || kind != "init_ok" {
            return ControlReply::Unexpected;
        }

        // This was the node's reply, so there is no point in waiting for the timeout.
        cx.record_client_delivery(now, packet);
        self.reject_uncorrelated_init_ok(now, node, &packet.payload.body, cx);
        ControlReply::Awaited
    }

    /// Handles the reply to `init` or `topology`, which has the type `kind`.
    fn on_awaited_reply(&mut self, now: Time, packet: &Packet, kind: &str, cx: &mut Context) {
        let node = packet.src.index();
        let body = &packet.payload.body;
        match self.nodes[node].status {
            NodeStatus::Init | NodeStatus::Topology
                if kind == "error" && self.may_give_up(now, node) =>
            {
                self.on_refusal_on_disk_error(node, cx);
            }
            NodeStatus::Init | NodeStatus::Topology
                if kind == "error" && self.may_refuse_init(node) =>
            {
                self.suspend(node, cx);
            }
            NodeStatus::Init if kind == "init_ok" => {
                self.record_actions(now, packet, cx);
                self.on_init_ok(now, node, cx);
            }
            NodeStatus::Init => {
                self.reject_reply(now, packet, "init", ViolationKind::InitRejected, cx);
            }
            NodeStatus::Topology if kind == "topology_ok" => {
                check_reply_schema(now, packet, &ReplyFields::parse(body), None, cx);
                self.mark_up(now, node, cx);
            }
            NodeStatus::Topology => {
                self.reject_reply(now, packet, "topology", ViolationKind::TopologyRejected, cx);
            }
            // The node replied just before a kill landed.
            _ => {}
        }
    }

    /// Fails a node whose reply to `request` has the wrong type.
    fn reject_reply(
        &mut self,
        now: Time,
        packet: &Packet,
        request: &str,
        violation: ViolationKind,
        cx: &mut Context,
    ) {
        let node = packet.src.index();
        let body = &packet.payload.body;
        cx.record_violation(now, node, violation, || {
            format!(
                "replied to {request} with `{}`; expected {}",
                excerpt(body.as_bytes(), MAX_QUOTED_MESSAGE),
                expected_reply(request)
            )
        });
        self.crash(node, violation, cx);
    }

    fn on_init_ok(&mut self, now: Time, node: usize, cx: &mut Context) {
        self.set_status(node, NodeStatus::Topology);
        self.spawn_queued(cx);

        if self.control.sends_topology() {
            let msg_id = self.register_request(now, node);
            let topology = self.control.topology_body(msg_id);
            cx.send(cx.control, Endpoint(node as u32), topology);
        } else {
            self.mark_up(now, node, cx);
        }
        cx.emit(Effect::DeliverQueued { node });
    }

    pub(super) fn mark_up(&mut self, now: Time, node: usize, cx: &mut Context) {
        self.set_status(node, NodeStatus::Up);
        cx.emit(Effect::NodeUp { node });

        if !self.is_first_startup {
            self.nodes[node].last_affected = Some(now);
            self.restarts += u64::from(self.incarnation(node) > 0);
        }
        self.spawn_queued(cx);
    }

    /// Fails a node whose `init_ok` has no valid `in_reply_to`.
    fn reject_uncorrelated_init_ok(
        &mut self,
        now: Time,
        node: usize,
        body: &Body,
        cx: &mut Context,
    ) {
        let kind = ViolationKind::InitRejected;
        cx.record_violation(now, node, kind, || {
            format!(
                "replied to init without an integer `in_reply_to`: `{}`; expected the `msg_id` of \
                 the request",
                excerpt(body.as_bytes(), MAX_QUOTED_MESSAGE)
            )
        });
        self.crash(node, kind, cx);
    }

    /// Returns the earliest deadline of a node that is starting.
    pub(crate) fn next_deadline(&mut self) -> Option<Time> {
        if self.has_servers() {
            self.timers.next_deadline()
        } else {
            self.control.next_deadline()
        }
    }

    /// Handles the expiry of [`Fleet::next_deadline`]. `last_fault` is the latest time at which any
    /// fault was active.
    pub(crate) fn on_deadline(&mut self, now: Time, last_fault: Time, cx: &mut Context) {
        if self.has_servers() {
            self.on_server_timer(now, last_fault, cx);
            return;
        }

        let Some(request) = self.control.pop_deadline() else {
            return;
        };
        let node = request.node;

        // A request to an earlier incarnation can no longer be answered, so it is discarded.
        if !self.is_awaited(request) {
            self.control.close(request);
            return;
        }

        let state = &self.nodes[node];
        let is_restarting = state.status.is_starting() && !self.is_first_startup;
        let may_await_peers = is_restarting && state.has_peer_sockets;
        let may_await_service = is_restarting && cx.uses_service(node);
        if state.is_paused || self.is_delayed_by_disk_error(now, node) {
            // The node cannot reply until the fault is over, and then gets the full timeout.
            self.control.postpone(node, now + self.init_timeout);
        } else if (may_await_peers || may_await_service) && now < last_fault + self.init_timeout {
            self.control.postpone(node, last_fault + self.init_timeout);
        } else if is_restarting && self.may_refuse_init(node) {
            self.control.close(request);
            self.suspend(node, cx);
        } else if may_await_peers && state.has_peer_traffic && self.lost_members().count() > 0 {
            self.control.close(request);
            self.strand(node, cx);
        } else if self.has_no_output(node, cx) {
            // The reply may be stuck in an unflushed buffer. Closing stdin makes the node flush it.
            self.nodes[node].stdin = Stdin::Closed;
            self.control.postpone(node, now + EXIT_GRACE_PERIOD);
            cx.output(Output::CloseStdin { node });
        } else {
            self.control.close(request);
            self.time_out(now, node, cx);
        }
    }

    /// Stops a node for good without blaming it, because the peers that it needs may be gone.
    pub(super) fn strand(&mut self, node: usize, cx: &mut Context) {
        self.stranded.push(node);
        self.keep_down(node, cx);
        self.suspend(node, cx);
    }

    /// Returns `true` if a node in its first `init` has written nothing and still has its stdin.
    fn has_no_output(&self, node: usize, cx: &Context) -> bool {
        let state = &self.nodes[node];
        let is_first_init = state.incarnation == 0 && state.status == NodeStatus::Init;
        is_first_init
            && state.stdin == Stdin::Open
            && state.partial_line.is_none()
            && cx.violations.iter().all(|violation| violation.node != node)
    }

    /// Fails a node that did not reply to `init` or `topology`.
    fn time_out(&mut self, now: Time, node: usize, cx: &mut Context) {
        let (kind, request) = match self.nodes[node].status {
            NodeStatus::Init => (ViolationKind::InitTimeout, "init"),
            NodeStatus::Topology => (ViolationKind::TopologyTimeout, "topology"),
            _ => return,
        };

        let description = self.describe_timeout(node, request, cx);
        cx.violations.record(kind, node, now, || description);
        self.crash(node, kind, cx);
    }

    /// Describes a node's failure to reply to `request`, with the most specific cause that is
    /// known.
    fn describe_timeout(&self, node: usize, request: &str, cx: &mut Context) -> String {
        let name = cx.directory.node_name(node);
        let problem = format!("did not reply to {request} within {:?}", self.init_timeout);
        if self.nodes[node].stdin == Stdin::ClosedAndFlushed {
            return format!(
                "{name} {problem}, but wrote output as soon as its stdin was closed, so its stdout \
                 is buffered; flush stdout after every line"
            );
        }

        // If the node wrote a malformed reply, lead with that violation.
        if let Some(violation) = cx.violations.quote_lost_reply(node) {
            return format!("{violation}. It {problem}");
        }

        format!(
            "{name} {problem}{}; expected {} and a newline on stdout, flushed (use \
             `--init-timeout` to wait longer)",
            self.partial_line_note(node),
            expected_reply(request)
        )
    }

    /// Handles the exit of a node's latest process.
    pub(crate) fn on_exit(
        &mut self,
        now: Time,
        node: usize,
        exit: Exit,
        stderr_tail: &str,
        cx: &mut Context,
    ) {
        cx.emit(Effect::DropQueued { node });
        let is_on_disk_error = self.is_exit_on_disk_error(now, node, exit);
        let state = &mut self.nodes[node];
        state.is_paused = false;
        state.is_stopping = false;
        state.partial_line = None;
        state.ports.open_since = None;
        if !matches!(state.adapter, AdapterStatus::Absent | AdapterStatus::Ready) {
            stderr_tail.clone_into(&mut state.unready_tail);
        }

        let state = &self.nodes[node];
        match state.status {
            NodeStatus::Waiting | NodeStatus::Down => return,
            // A fault took the node down, so the exit is expected.
            NodeStatus::Dying => {
                self.set_status(node, NodeStatus::Down);
                self.restart_if_released(node, cx);
                return;
            }
            // The node had already failed, and the engine killed it.
            NodeStatus::Crashed => {}
            _ if is_on_disk_error => return self.on_exit_on_disk_error(node, exit, cx),
            _ if self.membership.may_have_left(node) => {
                self.nodes[node].departure = Some((now, exit, stderr_tail.to_owned()));
                self.keep_down(node, cx);
                return self.mark_exited(node, cx);
            }
            // A server that gives up does not do so with a signal.
            _ if self.is_joining_server(node) && matches!(exit, Exit::Code(_)) => {
                return self.rejoin_later(now, node, exit, cx);
            }
            // The engine closed stdin after `init` timed out, so this exit is not a crash.
            NodeStatus::Init if state.stdin != Stdin::Open => self.time_out(now, node, cx),
            NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology | NodeStatus::Up => {
                let rule = match (self.has_servers(), exit) {
                    (false, _) => "; a node must keep running until EOF on stdin",
                    (true, Exit::Code(0)) => "; a server must keep running in the foreground",
                    (true, _) => "",
                };
                cx.record_violation(now, node, ViolationKind::Crashed, || {
                    format!("{exit} unexpectedly{rule}")
                });
                self.crash(node, ViolationKind::Crashed, cx);
            }
        }

        // The node has failed. Its stderr is the evidence for which a failed startup waits.
        cx.violations.attach_stderr(node, stderr_tail);
        if let Some(failed) = &mut self.failed_startup {
            failed.exiting.remove(&node);
        }
    }

    /// Records an exit that no fault asked for, but that is not a crash.
    pub(super) fn mark_exited(&mut self, node: usize, cx: &mut Context) {
        self.set_status(node, NodeStatus::Down);
        cx.emit(Effect::AbandonOperations {
            node,
            awaits_replies: true,
        });
        self.spawn_queued(cx);
    }

    /// Returns the node that failed the first startup, once all the evidence has arrived.
    ///
    /// Live nodes start a few milliseconds apart, and so time out a few milliseconds apart. After
    /// a timeout the run waits for the other deadlines, so that it reports every node that hangs.
    pub(crate) fn startup_failure(&self) -> Option<usize> {
        let failed = self.failed_startup.as_ref()?;
        let has_timed_out = matches!(
            failed.kind,
            ViolationKind::InitTimeout | ViolationKind::TopologyTimeout
        );
        let awaits_others =
            has_timed_out && self.nodes.iter().any(|state| state.status.is_starting());
        (!awaits_others && failed.exiting.is_empty()).then_some(failed.node)
    }

    /// Marks a node as permanently crashed after a violation of this `kind`, and kills the node if
    /// it is still running. During the first startup, this ends the run.
    pub(super) fn crash(&mut self, node: usize, kind: ViolationKind, cx: &mut Context) {
        self.set_status(node, NodeStatus::Crashed);
        cx.emit(Effect::NodeLost { node });
        cx.emit(Effect::DropQueued { node });
        cx.emit(Effect::AbandonOperations {
            node,
            awaits_replies: false,
        });

        let is_running = !matches!(kind, ViolationKind::Crashed | ViolationKind::SpawnFailed);
        if is_running {
            cx.output(Output::Kill {
                node,
                power_loss: false,
            });
        }

        if self.is_first_startup {
            self.fail_startup(node, kind, cx);
        } else {
            // The run continues, and the node may have freed a spawn slot.
            self.spawn_queued(cx);
        }
    }

    /// Ends the run because `node` failed to start, or prepares to do so once the node has exited.
    fn fail_startup(&mut self, node: usize, kind: ViolationKind, cx: &mut Context) {
        match kind {
            ViolationKind::SpawnFailed => cx.finish(EndReason::SpawnFailed { node }),
            ViolationKind::Crashed => cx.finish(EndReason::StartFailed { node }),
            // Wait for the exit, which brings the stderr that may explain the failure.
            _ => {
                let failed = self.failed_startup.get_or_insert_with(|| FailedStartup {
                    node,
                    kind,
                    exiting: BTreeSet::new(),
                });
                failed.exiting.insert(node);
            }
        }
    }
}

/// Returns the outline of a successful reply to `request`.
fn expected_reply(request: &str) -> String {
    format!(r#"{{"type":"{request}_ok","in_reply_to":…}}"#)
}
