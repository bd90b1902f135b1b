//! Operations: invoking, replies, time-outs, completion.
//!
//! ```text
//!   generator ─ free slot ─► invoke ─► request ─► node … reply ─► ok | fail | info
//!                              │ node down: fail at once     time-out, node dies: info
//!                              └ nothing was sent            (reads: fail)
//! ```

use std::time::Duration;

use rand::RngExt as _;
use serde::Deserialize;
use swelkie_checkers::{Cause, Operation, Outcome, Phase, Value};
use swelkie_network::Endpoint;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, ErrorCode, Time};
use swelkie_workloads::{Invocation, Reply, ReplyFields, Turn};

use super::slots::{Flight, interval};
use crate::config::Rate;
use crate::journal::OpLine;
use crate::{DropReason, Engine, Offence, Packet, Payload, Stage};

/// How long a generator without a rate waits when nothing could be sent.
const IDLE_WAIT: Duration = Duration::from_millis(1);

impl Engine {
    /// When the next operation is to be invoked; never while no client is free.
    pub(crate) fn operation_deadline(&self) -> Time {
        if self.clients.free().is_empty() {
            Time::MAX
        } else {
            self.next_operation
        }
    }

    /// Invokes the next operation of the generator on a free client.
    pub(crate) fn invoke_next(&mut self, now: Time) {
        let free = self.clients.free();
        let slot = free[self.arrivals_rng.random_range(0..free.len())];
        self.next_operation = match self.config.rate {
            Rate::Max => now,
            Rate::PerSecond(rate) => now + interval(rate, self.arrivals_rng.random::<f64>()),
        };
        if let Some(invocation) = self.generate(slot) {
            self.invoke(now, slot, invocation, Phase::Main);
        }
        if self.history.operations.len() >= self.config.options.most_operations {
            self.milestones.limit = self.milestones.limit.min(now);
        }
        // Nothing to do, or a node that is down: to ask again at once would never end.
        let idle = self.clients.slot(slot).flight.is_none();
        if idle && self.config.rate == Rate::Max {
            self.next_operation = now + IDLE_WAIT;
        }
    }

    /// What a client does next.
    pub(crate) fn generate(&mut self, slot: usize) -> Option<Invocation> {
        let state = self.clients.slot(slot);
        let mut turn = Turn {
            process: state.process,
            slot,
            node: state.node,
            nodes: self.config.nodes.len(),
            slots: self.config.concurrency,
            elements: &mut self.history.elements,
            rng: &mut self.workload_rng,
        };
        self.config.workload.generate(&mut turn)
    }

    /// Invokes an operation; returns its index in the history.
    pub(crate) fn invoke(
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
            after: self.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });
        self.record(now, slot, op, "invoke", None);
        let request = self
            .config
            .workload
            .request(&invocation, &self.history.elements);
        let deadline = now + self.config.rpc_timeout;
        let ends_client = self.config.workload.ends_client(invocation.f);
        let flight = Flight {
            op,
            invocation,
            underway: false,
            answer: None,
        };
        self.clients.begin(slot, flight, deadline);
        let Some(request) = request else {
            self.succeed(now, slot, Value::Nothing, None);
            if ends_client {
                self.clients.retire(slot, &mut self.directory);
            }
            return op;
        };
        if self.fleet.is_up(node) {
            self.send_request(now, slot, &request);
        } else {
            let name = &self.config.nodes[node];
            let text = format!("{name} is down; nothing was sent");
            self.complete(now, slot, Outcome::Fail, Some(cause("node-down", text)));
        }
        op
    }

    /// Sends a request of a client to its node.
    fn send_request(&mut self, now: Time, slot: usize, request: &Body) {
        let msg_id = self.clients.next_msg_id(slot);
        let body = request.with_field("msg_id", itoa::Buffer::new().format(msg_id));
        let state = self.clients.slot(slot);
        let (client, node) = (state.client, Endpoint(state.node as u32));
        let claimed = None;
        self.send(now, client, node, Payload { body, claimed });
    }

    /// A message reached a client.
    pub(crate) fn arrive_at_client(&mut self, now: Time, packet: &Packet<Payload>) {
        if packet.dest == self.control.client {
            self.control_reply(now, packet);
            return;
        }
        let body = &packet.payload.body;
        let fields = ReplyFields::of(body);
        let slot = self
            .clients
            .slot_of(self.directory.client_index(packet.dest));
        let awaiting = slot.filter(|&slot| {
            let slot = self.clients.slot(slot);
            slot.flight.is_some() && fields.in_reply_to() == Some(slot.last_msg_id)
        });
        let (Some(slot), Some(kind)) = (awaiting, fields.kind()) else {
            self.unawaited(now, packet);
            return;
        };
        self.journal.delivered(now, packet.id);
        self.traffic.delivered(packet.src, packet.dest, 0);
        let flight = self.clients.slot(slot).flight.as_ref();
        let invoked = flight.map_or(0, |flight| self.history.operations[flight.op].invoked);
        self.served(packet.src, invoked);
        // The node that was asked may have forwarded the request to the one that replied.
        self.served(Endpoint(self.clients.slot(slot).node as u32), invoked);
        if kind == "error" {
            self.note_error_reply(slot);
            self.error_reply(now, slot, packet);
        } else {
            self.good_reply(now, slot, packet, &fields);
        }
        self.settle(now);
    }

    fn good_reply(
        &mut self,
        now: Time,
        slot: usize,
        packet: &Packet<Payload>,
        fields: &ReplyFields,
    ) {
        let state = self.clients.slot(slot);
        let flight = state.flight.as_ref().expect("a reply is awaited");
        let op = flight.op;
        if flight.answer.is_some() {
            if let Err(malformed) = self.config.workload.validate_follow_up(fields) {
                return self.malformed(now, slot, packet, &malformed.to_string());
            }
            self.complete(now, slot, Outcome::Ok, None);
            self.compare(now, packet, fields, None);
            return;
        }
        let reply = Reply {
            node: state.node,
            invocation: &flight.invocation,
            body: fields,
            elements: &mut self.history.elements,
        };
        match self.config.workload.interpret(reply) {
            Ok(output) => {
                if let Some(claim) = self
                    .config
                    .workload
                    .inconsistency(&flight.invocation, fields)
                {
                    let name = &self.config.nodes[state.node];
                    let text = || format!("{name} {claim}");
                    self.conduct
                        .charge(Offence::InconsistentReply, state.node, now, text);
                }
                if let Some(request) = (self.config.workload).follow_up(&flight.invocation, &output)
                {
                    let answer = Some((output.value, output.json.into_owned()));
                    self.clients.flight(slot).expect("in flight").answer = answer;
                    self.send_request(now, slot, &request);
                    return;
                }
                // An acknowledgement says nothing: the line repeats what was done.
                let said = !matches!(output.value, Value::Nothing);
                self.succeed(now, slot, output.value, said.then_some(&*output.json));
                let f = self.history.operations[op].f;
                let listed = self.config.workload.answer(f);
                self.compare(now, packet, fields, listed);
            }
            Err(malformed) => self.malformed(now, slot, packet, &malformed.to_string()),
        }
    }

    /// An operation ends ok; `json` is what its line says, if not what was asked.
    fn succeed(&mut self, now: Time, slot: usize, value: Value, json: Option<&str>) {
        let Some(flight) = self.clients.end(slot) else {
            return;
        };
        self.record(now, slot, flight.op, "ok", json);
        let operation = &mut self.history.operations[flight.op];
        operation.output = value;
        operation.outcome = Outcome::Ok;
        operation.completed = Some(now.nanos());
        self.config.workload.completed(operation);
        self.history.completions.push(flight.op);
        self.completed[0] += 1;
    }

    fn error_reply(&mut self, now: Time, slot: usize, packet: &Packet<Payload>) {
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
                let word = match code {
                    ErrorCode::Other(number) => format!("error-{number}"),
                    named => named.name().to_owned(),
                };
                let outcome = if code.is_definite() {
                    Outcome::Fail
                } else {
                    Outcome::Info
                };
                let text = excerpt(text.as_bytes(), 200);
                self.complete(now, slot, outcome, Some(cause(&word, text)));
            }
            Err(err) => {
                let story = format!("expected an `error` with `code`, a number, but {err}");
                self.malformed(now, slot, packet, &story);
            }
        }
    }

    fn malformed(&mut self, now: Time, slot: usize, packet: &Packet<Payload>, story: &str) {
        let node = packet.src.index().min(self.config.nodes.len() - 1);
        let f = self.history.operations[self
            .clients
            .slot(slot)
            .flight
            .as_ref()
            .map_or(0, |flight| flight.op)]
        .f;
        let name = &self.config.nodes[node];
        let shown = excerpt(packet.payload.body.as_bytes(), 160);
        self.conduct.charge(Offence::MalformedReply, node, now, || {
            format!("{name} answered {f} with `{shown}`: {story}")
        });
        let cause = cause("malformed-reply", story.to_owned());
        self.complete(now, slot, Outcome::Info, Some(cause));
    }

    /// A message to a client that awaits no such reply: dropped and counted.
    pub(crate) fn unawaited(&mut self, now: Time, packet: &Packet<Payload>) {
        self.traffic.dropped(DropReason::ClientGone);
        let why = DropReason::ClientGone.word();
        self.journal.dropped(now, packet.id, why);
        let node = packet.src.index();
        if node >= self.config.nodes.len() {
            return;
        }
        let body = &packet.payload.body;
        let late = self.is_late(packet);
        if late {
            // It is no answer to a request that is invoked in this very instant.
            self.served(packet.src, now.nanos().saturating_sub(1));
        }
        let name = &self.config.nodes[node];
        let client = self.directory.name(packet.dest);
        let shown = excerpt(body.as_bytes(), 120);
        if late {
            self.conduct.charge(Offence::LateReply, node, now, || {
                format!("{name} answered {client} after it had given up, or once more: `{shown}`")
            });
        } else {
            self.conduct.charge(Offence::UnawaitedReply, node, now, || {
                format!("{name} sent {client} a message that answers nothing it asked: `{shown}`; expected in_reply_to to be the request's msg_id, a number")
            });
        }
    }

    /// A node answered a request, invoked at this time.
    fn served(&mut self, node: Endpoint, invoked: u64) {
        if let Some(record) = self.history.nodes.get_mut(node.index()) {
            record.served = record.served.max(invoked);
            self.monitors.remove(&node.index());
        }
    }

    /// Whether the client once asked this, and either got its answer or gave up.
    fn is_late(&self, packet: &Packet<Payload>) -> bool {
        let Ok(header) = packet.payload.body.header() else {
            return false;
        };
        let Some(reply_to) = header.in_reply_to() else {
            return false;
        };
        if packet.dest == self.control.client {
            let fits = matches!(&*header.kind, "init_ok" | "topology_ok" | "error");
            return fits && self.control.has_asked(packet.src.index(), reply_to);
        }
        let client_index = self.directory.client_index(packet.dest);
        match self.clients.slot_of(client_index) {
            Some(slot) => reply_to <= self.clients.slot(slot).last_msg_id,
            None => true,
        }
    }

    /// A client gives up.
    pub(crate) fn operation_timeout(&mut self, now: Time, slot: usize) {
        let limit = self.config.rpc_timeout;
        let (client, node) = (self.clients.slot(slot).client, self.clients.slot(slot).node);
        self.monitors.entry(node).or_default();
        let ends = [client, Endpoint(node as u32)];
        let between = |one: &Packet<Payload>| ends.contains(&one.src) && ends.contains(&one.dest);
        let underway = self.network.underway().any(between);
        if let Some(flight) = self.clients.flight(slot) {
            flight.underway |= underway;
        }
        let (name, wrote) = (&self.config.nodes[node], self.wrote_unfinished(node));
        let text = format!("no reply from {name} within {limit:?}{wrote}");
        self.complete(now, slot, Outcome::Info, Some(cause("timeout", text)));
    }

    /// The node a client asked went down.
    pub(crate) fn abandon_operation(&mut self, now: Time, slot: usize) {
        if self.clients.slot(slot).flight.is_some() {
            let node = &self.config.nodes[self.clients.slot(slot).node];
            let text = format!("{node} went down before it replied");
            self.complete(now, slot, Outcome::Info, Some(cause("node-down", text)));
        }
    }

    /// An operation ends without ok. What only reads never ends as info.
    fn complete(&mut self, now: Time, slot: usize, outcome: Outcome, cause: Option<Cause>) {
        let flight = self.clients.flight(slot);
        if let Some((op, answer)) = flight.and_then(|one| Some((one.op, one.answer.take()?))) {
            // Only its second request failed.
            self.history.operations[op].cause = cause.map(Box::new);
            self.succeed(now, slot, answer.0, Some(&answer.1));
            return;
        }
        let Some(flight) = self.clients.end(slot) else {
            return;
        };
        let reads = self.config.workload.only_reads(&flight.invocation);
        let outcome = if reads { Outcome::Fail } else { outcome };
        let kind = if outcome == Outcome::Fail {
            "fail"
        } else {
            "info"
        };
        let operation = &mut self.history.operations[flight.op];
        let invoked = Time(operation.invoked);
        let touched = flight.underway
            || self.fleet.node(operation.node).touched_since(invoked)
            || (self.nemesis).hit_links_since(operation.node, invoked, &self.network)
            || (self.absences.last()).is_some_and(|absence| absence.at >= invoked);
        let cause = cause.map(|cause| Box::new(Cause { touched, ..cause }));
        operation.outcome = outcome;
        operation.completed = Some(now.nanos());
        operation.cause = cause;
        self.config.workload.completed(operation);
        self.history.completions.push(flight.op);
        self.completed[if outcome == Outcome::Fail { 1 } else { 2 }] += 1;
        self.record(now, slot, flight.op, kind, None);
        if outcome == Outcome::Info {
            self.clients.retire(slot, &mut self.directory);
        }
    }

    /// Writes a line of the history.
    fn record(
        &mut self,
        now: Time,
        slot: usize,
        op: usize,
        kind: &'static str,
        value: Option<&str>,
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
                input = invocation.json(&self.history.elements);
                &input
            }
        };
        let error = operation.cause.as_ref();
        self.journal.operation(&OpLine {
            time: now,
            process: operation.process,
            kind,
            f: operation.f,
            value,
            op,
            node: &self.config.nodes[operation.node],
            incarnation: operation.incarnation,
            client: self.directory.name(self.clients.slot(slot).client),
            error: error.map(|cause| (cause.kind.as_str(), cause.text.as_str())),
            recovery: self.stage == Stage::Recovering,
        });
    }
}

fn cause(kind: &str, text: impl Into<String>) -> Cause {
    Cause {
        kind: kind.to_owned(),
        text: text.into(),
        touched: false,
    }
}
