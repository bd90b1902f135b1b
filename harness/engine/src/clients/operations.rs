//! The life cycle of a client operation: invocation, reply or timeout, and completion.
//!
//! ```text
//!   generator ─ free slot ─► invoke ─► request ─► node … reply ─► ok | fail | info
//!                              │ node down: fail immediately  timeout, or node dies: info
//!                              └ (nothing was sent)           (fail for read-only operations)
//! ```

use std::time::Duration;

use rand::RngExt as _;
use serde::Deserialize;
use swelkie_checkers::{Cause, Operation, Outcome, Phase, Value};
use swelkie_network::{Endpoint, Role};
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, ErrorCode, Time};
use swelkie_workloads::{GeneratorContext, Invocation, Reply, ReplyFields};

use super::slots::{PendingOperation, interval};
use crate::config::Rate;
use crate::journal::{EventType, OperationEvent};
use crate::{DropReason, Engine, Packet, Payload, Stage, ViolationKind};

/// The delay before an unthrottled generator tries again when it could not send a request.
const IDLE_WAIT: Duration = Duration::from_millis(1);
/// The longest delay of a live driver that later operations make up for. This limits their burst.
const MAX_CATCH_UP: Duration = Duration::from_millis(200);
/// The kind of [`Cause`] for a request without a reply.
pub(super) const TIMEOUT: &str = "timeout";
/// The kind of [`Cause`] for a reply that cannot be interpreted.
pub(super) const MALFORMED_REPLY: &str = "malformed-reply";

impl Engine {
    /// Returns the time of the next invocation, or [`Time::MAX`] while no client is ready.
    pub(crate) fn operation_deadline(&self) -> Time {
        let ready = match self.programs.is_enabled() {
            true => self.programs.ready(),
            false => self.clients.free(),
        };
        if ready.is_empty() {
            Time::MAX
        } else {
            self.next_operation
        }
    }

    /// Invokes the next operation of the generator or of a client program.
    pub(crate) fn invoke_next(&mut self, now: Time) {
        let slot = match self.programs.is_enabled() {
            true => self.invoke_held(now),
            false => self.invoke_generated(now),
        };
        // Make up for a late timer, but not for the time spent waiting for a free client.
        let due = self.next_operation.max(self.clients_busy_at);
        let start = now.min(due + (now - due).saturating_sub(MAX_CATCH_UP));
        self.next_operation = match self.current_rate() {
            Rate::Max => now,
            Rate::PerSecond(rate) => start + interval(rate, self.arrivals_rng.random::<f64>()),
        };
        if self.history.operations.len() >= self.config.options.max_operations {
            self.milestones.limit = self.milestones.limit.min(now);
        }
        // If there was no operation or the node is down, retrying immediately would loop forever.
        let idle = self.clients.slot(slot).pending.is_none();
        if idle && self.config.rate == Rate::Max {
            self.next_operation = now + IDLE_WAIT;
        }
    }

    /// Invokes the generator's next operation on a random free client, and returns its slot.
    fn invoke_generated(&mut self, now: Time) -> usize {
        let free = self.clients.free();
        let slot = free[self.arrivals_rng.random_range(0..free.len())];
        if let Some(invocation) = self.generate(slot) {
            self.invoke(now, slot, invocation, Phase::Main);
        }
        slot
    }

    /// Asks the workload for the next operation of `slot`.
    pub(crate) fn generate(&mut self, slot: usize) -> Option<Invocation> {
        let state = self.clients.slot(slot);
        let mut turn = GeneratorContext {
            process: state.process,
            slot,
            node: state.node,
            nodes: self.config.nodes.len(),
            slots: self.config.concurrency,
            values: &mut self.history.values,
            rng: &mut self.workload_rng,
        };
        self.config.workload.generate(&mut turn)
    }

    /// Invokes an operation and returns its index in the history.
    pub(crate) fn invoke(
        &mut self,
        now: Time,
        slot: usize,
        invocation: Invocation,
        phase: Phase,
    ) -> usize {
        let request = self
            .config
            .workload
            .request(&invocation, &self.history.values);
        let ends_client = self.config.workload.resets_client(invocation.f);
        let op = self.begin_operation(now, slot, invocation, phase);
        let Some(request) = request else {
            self.succeed(now, slot, Value::Nothing, None);
            if ends_client {
                self.clients.retire(slot, &mut self.directory);
            }
            return op;
        };
        if !self.fail_if_down(now, slot) {
            self.send_request(now, slot, &request);
        }
        op
    }

    /// Records an invocation and starts its timeout. Returns its index in the history.
    pub(super) fn begin_operation(
        &mut self,
        now: Time,
        slot: usize,
        invocation: Invocation,
        phase: Phase,
    ) -> usize {
        let (node, process, client) = {
            let state = self.clients.slot(slot);
            (state.node, state.process, state.client)
        };
        let op = self.history.operations.len();
        self.history.operations.push(Operation {
            process,
            client: self.directory.client_index(client) as u32,
            node,
            incarnation: self.fleet.node(node).incarnation,
            phase,
            f: invocation.f,
            input: invocation.input.clone(),
            invoked: now.nanos(),
            prior_completions: self.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });
        self.journal_operation(now, slot, op, EventType::Invoke, None, None);
        let deadline = now + self.config.rpc_timeout;
        let pending = PendingOperation {
            op,
            invocation,
            undelivered: false,
            result: None,
            reply: None,
        };
        self.clients.start_operation(slot, pending, deadline);
        op
    }

    /// Fails the slot's operation if its node is down. Returns `true` if it did.
    pub(super) fn fail_if_down(&mut self, now: Time, slot: usize) -> bool {
        let node = self.clients.slot(slot).node;
        let is_down = !self.fleet.is_up(node);
        if is_down {
            let name = &self.config.nodes[node];
            let text = format!("{name} is down; nothing was sent");
            self.complete(now, slot, Outcome::Fail, Some(cause("node-down", text)));
        }
        is_down
    }

    /// Sends a request from the client of `slot` to its node.
    fn send_request(&mut self, now: Time, slot: usize, request: &Body) {
        let msg_id = self.clients.next_msg_id(slot);
        let body = request.with_field("msg_id", itoa::Buffer::new().format(msg_id));
        let state = self.clients.slot(slot);
        let (client, node) = (state.client, Endpoint(state.node as u32));
        let claimed_src = None;
        self.send(now, client, node, Payload { body, claimed_src });
    }

    /// Handles a message that was delivered to a client.
    pub(crate) fn arrive_at_client(&mut self, now: Time, packet: &Packet<Payload>) {
        if self.directory.role(packet.src) == Role::Client {
            self.arrive_from_client(now, packet);
            return;
        }
        if packet.dest == self.control.client {
            self.handle_control_reply(now, packet);
            return;
        }
        let body = &packet.payload.body;
        let fields = ReplyFields::parse(body);
        let slot = self
            .clients
            .slot_of(self.directory.client_index(packet.dest));
        let awaiting = slot.filter(|&slot| {
            let slot = self.clients.slot(slot);
            slot.pending.is_some() && fields.in_reply_to() == Some(slot.last_msg_id)
        });
        let (Some(slot), Some(kind)) = (awaiting, fields.kind()) else {
            self.handle_unexpected_reply(now, packet);
            return;
        };
        self.journal.record_delivery(now, packet.id);
        self.traffic.record_delivery(packet.src, packet.dest, 0);
        let pending = self.clients.slot(slot).pending.as_ref();
        let invoked = pending.map_or(0, |pending| self.history.operations[pending.op].invoked);
        self.mark_served(packet.src, invoked);
        // The node that was asked may have forwarded the request to the one that replied.
        self.mark_served(Endpoint(self.clients.slot(slot).node as u32), invoked);
        if self.programs.is_enabled() {
            self.handle_reply_to_program(now, slot, packet, &kind);
        } else if kind == "error" {
            self.note_error_reply(slot);
            self.handle_error_reply(now, slot, packet);
        } else {
            self.handle_ok_reply(now, slot, packet, &fields);
        }
        self.update_stage(now);
    }

    /// Completes the operation of a client program. Any reply other than an `error` is a success.
    fn handle_reply_to_program(
        &mut self,
        now: Time,
        slot: usize,
        packet: &Packet<Payload>,
        kind: &str,
    ) {
        let mut reply = Box::new(packet.clone());
        reply.payload.body = reply.payload.body.on_one_line();
        let body = reply.payload.body.clone();
        let pending = self.clients.pending_mut(slot);
        pending.expect("the operation should be in flight").reply = Some(reply);
        match kind {
            "error" => self.handle_error_reply(now, slot, packet),
            "" => self.handle_malformed_reply(now, slot, packet, "expected a `type`"),
            _ => self.succeed(now, slot, Value::Nothing, Some(body.text())),
        }
    }

    fn handle_ok_reply(
        &mut self,
        now: Time,
        slot: usize,
        packet: &Packet<Payload>,
        fields: &ReplyFields,
    ) {
        let state = self.clients.slot(slot);
        let pending = state
            .pending
            .as_ref()
            .expect("the operation should be in flight");
        let op = pending.op;
        if pending.result.is_some() {
            if let Err(malformed) = self.config.workload.validate_follow_up(fields) {
                return self.handle_malformed_reply(now, slot, packet, &malformed.to_string());
            }
            self.complete(now, slot, Outcome::Ok, None);
            self.check_reply_schema(now, packet, fields, None);
            return;
        }
        let reply = Reply {
            node: state.node,
            invocation: &pending.invocation,
            body: fields,
            values: &mut self.history.values,
        };
        match self.config.workload.interpret(reply) {
            Ok(output) => {
                if let Some(claim) = self
                    .config
                    .workload
                    .inconsistency(&pending.invocation, fields)
                {
                    let name = &self.config.nodes[state.node];
                    let text = || format!("{name} {claim}");
                    self.violations
                        .record(ViolationKind::InconsistentReply, state.node, now, text);
                }
                if let Some(request) =
                    (self.config.workload).follow_up(&pending.invocation, &output)
                {
                    let result = Some((output.value, output.json.into_owned()));
                    self.clients
                        .pending_mut(slot)
                        .expect("the operation should be in flight")
                        .result = result;
                    self.send_request(now, slot, &request);
                    return;
                }
                // A plain acknowledgment has no result, so its history line repeats the input.
                let has_result = !matches!(output.value, Value::Nothing);
                self.succeed(now, slot, output.value, has_result.then_some(&*output.json));
                let f = self.history.operations[op].f;
                let result_field = self.config.workload.result_field(f);
                self.check_reply_schema(now, packet, fields, result_field);
            }
            Err(malformed) => {
                self.handle_malformed_reply(now, slot, packet, &malformed.to_string())
            }
        }
    }

    /// Completes an operation as `ok`. The journal records `json`, or the input if it is `None`.
    fn succeed(&mut self, now: Time, slot: usize, value: Value, json: Option<&str>) {
        let Some(pending) = self.clients.take_operation(slot) else {
            return;
        };
        self.journal_operation(now, slot, pending.op, EventType::Ok, json, None);
        let operation = &mut self.history.operations[pending.op];
        operation.output = value;
        operation.outcome = Outcome::Ok;
        operation.completed = Some(now.nanos());
        self.config.workload.completed(operation);
        self.history.completions.push(pending.op);
        self.completed[0] += 1;
        if self.programs.is_enabled() {
            self.answer_program(now, slot, pending);
        }
    }

    fn handle_error_reply(&mut self, now: Time, slot: usize, packet: &Packet<Payload>) {
        #[derive(Deserialize)]
        struct Error {
            code: u64,
            #[serde(default)]
            text: Option<serde_json::Value>,
        }
        match packet.payload.body.parse::<Error>() {
            Ok(error) => {
                let code = ErrorCode::from_code(error.code);
                let text = match error.text {
                    Some(serde_json::Value::String(text)) => text,
                    Some(other) => other.to_string(),
                    None => String::new(),
                };
                let kind = match code {
                    ErrorCode::Other(number) => format!("error-{number}"),
                    named => named.name().to_owned(),
                };
                let outcome = if code.is_definite() {
                    Outcome::Fail
                } else {
                    Outcome::Info
                };
                let text = excerpt(text.as_bytes(), 200);
                self.complete(now, slot, outcome, Some(cause(&kind, text)));
            }
            Err(err) => {
                let reason = format!("expected an `error` with a numeric `code`: {err}");
                self.handle_malformed_reply(now, slot, packet, &reason);
            }
        }
    }

    fn handle_malformed_reply(
        &mut self,
        now: Time,
        slot: usize,
        packet: &Packet<Payload>,
        reason: &str,
    ) {
        let node = packet.src.index().min(self.config.nodes.len() - 1);
        let f = self.history.operations[self
            .clients
            .slot(slot)
            .pending
            .as_ref()
            .map_or(0, |pending| pending.op)]
        .f;
        let name = &self.config.nodes[node];
        let snippet = excerpt(packet.payload.body.as_bytes(), 160);
        self.violations
            .record(ViolationKind::MalformedReply, node, now, || {
                format!("{name} replied to {f} with `{snippet}`: {reason}")
            });
        let cause = cause(MALFORMED_REPLY, reason.to_owned());
        self.complete(now, slot, Outcome::Info, Some(cause));
    }

    /// Drops a message that its client is not waiting for, and records the violation.
    pub(crate) fn handle_unexpected_reply(&mut self, now: Time, packet: &Packet<Payload>) {
        self.traffic.record_drop(DropReason::ClientGone);
        let reason = DropReason::ClientGone;
        self.journal.record_drop(now, packet.id, reason);
        let node = packet.src.index();
        if node >= self.config.nodes.len() {
            return;
        }
        let body = &packet.payload.body;
        let late = self.is_late(packet);
        if late {
            // A late reply cannot answer a request that is invoked at this same instant.
            self.mark_served(packet.src, now.nanos().saturating_sub(1));
        }
        let name = &self.config.nodes[node];
        let client = self.directory.name(packet.dest);
        let snippet = excerpt(body.as_bytes(), 120);
        if late {
            self.violations.record(ViolationKind::LateReply, node, now, || {
                format!("{name} replied to {client} after the request had timed out or was already answered: `{snippet}`")
            });
        } else {
            self.violations.record(ViolationKind::UnexpectedReply, node, now, || {
                format!("{name} sent {client} a message that matches none of its requests: `{snippet}`; expected `in_reply_to` to be the request's `msg_id`, as an integer")
            });
        }
    }

    /// Records that `node` replied to a request that was invoked at `invoked`.
    fn mark_served(&mut self, node: Endpoint, invoked: u64) {
        if self.is_final_state_fixed() {
            return;
        }
        if let Some(record) = self.history.nodes.get_mut(node.index()) {
            record.last_served = record.last_served.max(invoked);
            self.monitors.remove(&node.index());
        }
    }

    /// Returns `true` if the message replies to a request that has already completed or timed out.
    fn is_late(&self, packet: &Packet<Payload>) -> bool {
        let Ok(header) = packet.payload.body.header() else {
            return false;
        };
        let Some(reply_to) = header.in_reply_to() else {
            return false;
        };
        if packet.dest == self.control.client {
            let is_control_reply = matches!(&*header.kind, "init_ok" | "topology_ok" | "error");
            return is_control_reply && self.control.has_sent(packet.src.index(), reply_to);
        }
        let client_index = self.directory.client_index(packet.dest);
        match self.clients.slot_of(client_index) {
            Some(slot) => reply_to <= self.clients.slot(slot).last_msg_id,
            None => true,
        }
    }

    /// Completes an operation that timed out.
    pub(crate) fn time_out_operation(&mut self, now: Time, slot: usize) {
        let timeout = self.config.rpc_timeout;
        let (client, node) = (self.clients.slot(slot).client, self.clients.slot(slot).node);
        self.monitors.entry(node).or_default();
        let ends = [client, Endpoint(node as u32)];
        let between =
            |packet: &Packet<Payload>| ends.contains(&packet.src) && ends.contains(&packet.dest);
        let undelivered = self.network.queued().any(between);
        if let Some(pending) = self.clients.pending_mut(slot) {
            pending.undelivered |= undelivered;
        }
        let (name, partial_line) = (&self.config.nodes[node], self.partial_line_note(node));
        let text = format!("no reply from {name} within {timeout:?}{partial_line}");
        self.complete(now, slot, Outcome::Info, Some(cause(TIMEOUT, text)));
    }

    /// Completes the slot's operation, if any, because its node went down.
    pub(crate) fn abandon_operation(&mut self, now: Time, slot: usize) {
        if self.clients.slot(slot).pending.is_some() {
            let node = &self.config.nodes[self.clients.slot(slot).node];
            let text = format!("{node} went down before it replied");
            self.complete(now, slot, Outcome::Info, Some(cause("node-down", text)));
        }
    }

    /// Completes an operation that failed or whose follow-up request has ended. Read-only
    /// operations complete as `fail` instead of `info`, because they have no effect.
    fn complete(&mut self, now: Time, slot: usize, outcome: Outcome, cause: Option<Cause>) {
        let pending = self.clients.pending_mut(slot);
        if let Some((op, result)) =
            pending.and_then(|pending| Some((pending.op, pending.result.take()?)))
        {
            // The main request succeeded, so the follow-up's outcome does not fail the operation.
            self.history.operations[op].cause = cause.map(Box::new);
            self.succeed(now, slot, result.0, Some(&result.1));
            return;
        }
        let Some(pending) = self.clients.take_operation(slot) else {
            return;
        };
        let is_read_only = self.config.workload.is_read_only(&pending.invocation);
        let outcome = if is_read_only { Outcome::Fail } else { outcome };
        let kind = if outcome == Outcome::Fail {
            EventType::Fail
        } else {
            EventType::Info
        };
        let operation = &mut self.history.operations[pending.op];
        let invoked = Time(operation.invoked);
        let affected = pending.undelivered
            || self.fleet.node(operation.node).affected_since(invoked)
            || (self.nemesis).affected_links_since(operation.node, invoked, &self.network)
            || (self.suspensions.last()).is_some_and(|suspension| suspension.time >= invoked);
        let cause = cause.map(|cause| Box::new(Cause { affected, ..cause }));
        operation.outcome = outcome;
        operation.completed = Some(now.nanos());
        operation.cause = cause;
        self.config.workload.completed(operation);
        self.history.completions.push(pending.op);
        self.completed[if outcome == Outcome::Fail { 1 } else { 2 }] += 1;
        let reply = pending.reply.as_ref();
        let reply = reply.map(|reply| reply.payload.body.text());
        self.journal_operation(now, slot, pending.op, kind, None, reply);
        if self.programs.is_enabled() {
            if outcome == Outcome::Info {
                self.clients.replace_process(slot);
            }
            self.answer_program(now, slot, pending);
        } else if outcome == Outcome::Info {
            self.clients.retire(slot, &mut self.directory);
        }
    }

    /// Appends an invocation or completion to the journal.
    fn journal_operation(
        &mut self,
        now: Time,
        slot: usize,
        op: usize,
        kind: EventType,
        value: Option<&str>,
        reply: Option<&str>,
    ) {
        let operation = &self.history.operations[op];
        let invocation = Invocation {
            f: operation.f,
            input: operation.input.clone(),
        };
        let input;
        let value = match value {
            Some(value) => value,
            None => {
                input = invocation.json(&self.history.values);
                &input
            }
        };
        let error = operation.cause.as_ref();
        self.journal.record_operation(OperationEvent {
            time: now.nanos(),
            process: operation.process,
            kind,
            f: operation.f.into(),
            value,
            op,
            node: self.config.nodes[operation.node].as_str().into(),
            incarnation: (kind == EventType::Invoke).then_some(operation.incarnation),
            client: self
                .directory
                .name(self.clients.slot(slot).client)
                .as_str()
                .into(),
            error: error.map(|cause| (cause.kind.as_str().into(), cause.text.as_str().into())),
            value_omitted: false,
            reply,
            recovery: self.stage == Stage::Recovering,
            progress: self.stage == Stage::Probing,
        });
    }
}

fn cause(kind: &str, text: impl Into<String>) -> Cause {
    Cause {
        kind: kind.into(),
        text: text.into(),
        affected: false,
    }
}
