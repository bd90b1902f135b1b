//! Client programs: the user's own processes, which take the place of the workload's generator.
//!
//! ```text
//!   client                          engine                        node
//!     │◄── init ──────────────────────┤                             │
//!     ├─── init_ok ──────────────────►│                             │
//!     ├─── request ──────────────────►│ held until the rate allows  │
//!     │                               ├─── request ────────────────►│   invoke
//!     │◄── reply, or an `error` ──────┤◄── reply ───────────────────┤   ok, fail or info
//!     │              …                │ faults heal, operations end │
//!     │◄── final ─────────────────────┤ a held request is discarded │
//!     ├─── final_ok ─────────────────►│                             │
//!     │              …                │ final requests, as above    │
//!     └─── exit status 0 ────────────►│                             │
//! ```
//!
//! The program of slot `i` is the driver's process `nodes + i`. Client programs are not part of the
//! [`Fleet`](crate::lifecycle::Fleet), so no process fault can select them.
//!
//! A client may write a request before it has read `final`. Only requests that follow `final_ok`
//! are sent, so no operation of the main phase can overlap the final reads of another client.
//!
//! A client that breaks the protocol is killed, and the run ends with
//! [`EndReason::ClientFailed`] once the exit has brought the client's stderr.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use rand::RngExt as _;
use serde_json::json;
use swelkie_checkers::{Outcome, Phase, Value};
use swelkie_network::{Endpoint, Role};
use swelkie_protocol::text::excerpt;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Body, ErrorCode, NodeId, Time};
use swelkie_workloads::{Invocation, ReplyFields};

use super::operations::{MALFORMED_REPLY, TIMEOUT};
use super::slots::PendingOperation;
use crate::logs::ANTITHESIS_BANNER;
use crate::messaging::wire;
use crate::{EndReason, Engine, Exit, Input, Output, Packet, Payload, Rate, Stage};

/// The minimum rate of the final phase, in operations per second. The rate must be finite, because
/// a client that retries without sleeping would otherwise stop virtual time.
const FINAL_RATE: f64 = 1000.0;
/// The maximum number of request types in a run. Each type has its own metrics.
const MAX_TYPES: usize = 100;
/// The maximum length of a request type, in bytes.
const MAX_TYPE_LEN: usize = 64;

/// A stage in the life cycle of a client program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Status {
    /// The client has not replied to `init`.
    #[default]
    Starting,
    /// The client's requests belong to the main phase.
    Main,
    /// The client was sent `final` and has not replied.
    Notified,
    /// The client's requests belong to the final phase.
    Final,
    /// The client exited with status 0.
    Done,
}

#[derive(Default)]
struct Program {
    status: Status,
    /// The request that the client has written and the engine has not sent.
    held: Option<Request>,
    /// The `msg_id` of the last request that the client wrote.
    last_msg_id: Option<u64>,
}

struct Request {
    node: usize,
    f: &'static str,
    msg_id: u64,
    body: Body,
}

/// The state of all client programs. Empty if the workload generates the operations.
#[derive(Default)]
pub(crate) struct ClientPrograms {
    /// The programs, by slot.
    programs: Vec<Program>,
    /// Number of programs that the driver was asked to start.
    spawned: usize,
    /// The deadline and slot of each `init`, in ascending order.
    init_deadlines: VecDeque<(Time, usize)>,
    /// The slots whose held request is waiting to be sent, in arbitrary order.
    ready: Vec<usize>,
    /// The request types seen so far.
    types: BTreeSet<&'static str>,
    /// The time at which to send `final`, until it has been sent.
    final_start: Option<Time>,
    /// The time by which every client must have exited.
    final_deadline: Option<Time>,
    /// The slot of the first client that failed, and a description of the failure.
    failure: Option<(usize, String)>,
}

impl ClientPrograms {
    /// Creates `count` programs that have not been started.
    pub(crate) fn new(count: usize) -> ClientPrograms {
        ClientPrograms {
            programs: (0..count).map(|_| Program::default()).collect(),
            ..ClientPrograms::default()
        }
    }

    /// Returns `true` if the run has client programs.
    pub(crate) fn is_enabled(&self) -> bool {
        !self.programs.is_empty()
    }

    /// Returns the slots that have a request to send.
    pub(super) fn ready(&self) -> &[usize] {
        &self.ready
    }

    /// Returns `true` if every client has replied to `init`.
    pub(crate) fn is_initialized(&self) -> bool {
        let is_initialized = |program: &Program| program.status != Status::Starting;
        self.programs.iter().rev().all(is_initialized)
    }

    /// Returns the earliest deadline for a reply to `init`, or [`Time::MAX`] if there is none.
    pub(crate) fn init_deadline(&mut self) -> Time {
        while let Some(&(deadline, slot)) = self.init_deadlines.front() {
            if self.programs[slot].status == Status::Starting {
                return deadline;
            }
            self.init_deadlines.pop_front();
        }
        Time::MAX
    }

    /// Returns the first slot whose client has not exited.
    fn first_running(&self) -> Option<usize> {
        let is_running = |program: &Program| program.status != Status::Done;
        self.programs.iter().position(is_running)
    }

    /// Validates a request type and returns it as the name of an operation.
    fn operation_name(&mut self, kind: &str) -> Result<&'static str, String> {
        if let Some(name) = self.types.get(kind) {
            return Ok(name);
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
        if !(1..=MAX_TYPE_LEN).contains(&kind.len()) || !kind.bytes().all(is_allowed) {
            return Err(format!(
                "expected a `type` of 1 to {MAX_TYPE_LEN} letters, digits, `_` or `-`"
            ));
        }
        if self.types.len() == MAX_TYPES {
            return Err(format!(
                "expected at most {MAX_TYPES} request types in a run"
            ));
        }
        let name = intern(kind);
        self.types.insert(name);
        Ok(name)
    }
}

/// Returns a copy of `name` that lives as long as the process, as the names of operations must.
/// All runs share one copy of each name.
fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    names.get(name).copied().unwrap_or_else(|| {
        let name = &*String::from(name).leak();
        names.insert(name);
        name
    })
}

impl Engine {
    /// Returns the ids of the client programs. The driver numbers their processes after the nodes,
    /// in this order.
    pub fn client_programs(&self) -> impl Iterator<Item = &NodeId> {
        (0..self.programs.programs.len()).map(|slot| self.program_name(slot))
    }

    fn program_name(&self, slot: usize) -> &NodeId {
        self.directory.name(self.clients.slot(slot).client)
    }

    /// Returns the slot of the client program that `input` is about, if there is one.
    pub(crate) fn program_slot(&self, input: &Input) -> Option<usize> {
        if !self.programs.is_enabled() {
            return None;
        }
        input.process()?.checked_sub(self.config.nodes.len())
    }

    /// Starts up to `count` more client programs.
    pub(crate) fn spawn_programs(&mut self, count: usize) {
        let first = self.programs.spawned;
        for slot in (first..self.programs.programs.len()).take(count) {
            self.programs.spawned += 1;
            self.outputs.push_back(Output::Start {
                node: self.config.nodes.len() + slot,
                incarnation: 0,
                wipe: false,
            });
        }
    }

    /// Handles an event about the process of a client program.
    pub(crate) fn handle_program_event(&mut self, now: Time, slot: usize, input: Input) {
        let name = self.program_name(slot).clone();
        match input {
            Input::Exited {
                exit, stderr_tail, ..
            } => self.handle_program_exit(now, slot, exit, stderr_tail),
            // A client's assertions count, but its logs do not trigger faults.
            Input::Log { .. } | Input::AntithesisRecord { .. } | Input::AssertionsLost { .. } => {
                return;
            }
            _ if self.programs.failure.is_some() => {}
            Input::Line { line, .. } if line.is_empty() || line.starts_with(ANTITHESIS_BANNER) => {}
            Input::Started { .. } => self.send_init(now, slot),
            Input::SpawnFailed { error, .. } => {
                let reason = EndReason::ClientFailed {
                    description: format!("{name} could not be started: {error}"),
                    stderr_tail: String::new(),
                };
                self.finish(now, reason);
            }
            Input::Line { line, .. } => {
                if let Err(problem) = self.handle_program_line(now, slot, &line) {
                    self.fail_program(slot, format!("{name} {problem}"));
                }
            }
            Input::DiscardedLine {
                prefix, too_long, ..
            } => {
                let problem = match too_long {
                    true => "that exceeds --line-limit",
                    false => "without a trailing newline",
                };
                let snippet = excerpt(&prefix, 120);
                self.fail_program(slot, format!("{name} wrote a line {problem}: `{snippet}`"));
            }
            Input::Runaway { description, .. } => self.fail_program(slot, description),
            Input::SimulatorLimit { reason, .. } => {
                self.fail_program(slot, format!("{name} cannot be simulated: {reason}"));
            }
            // A client that closes a pipe or stalls in a line misses its next deadline.
            _ => {}
        }
        self.update_stage(now);
        self.advance(now);
    }

    fn send_init(&mut self, now: Time, slot: usize) {
        let name = self.program_name(slot);
        // 31 bits fit the integers of every language.
        let seed = self.config.seed.child("client").child(name.as_str()).0 >> 33;
        let init = json!({
            "type": "init",
            "msg_id": 1,
            "node_id": name,
            "node_ids": self.config.nodes,
            "seed": seed,
        });
        let deadline = now + self.config.init_timeout;
        self.programs.init_deadlines.push_back((deadline, slot));
        self.send_to_program(now, slot, None, &init);
    }

    /// Sends a message from the control client, which bypasses faults. If `on_behalf_of` is set,
    /// the client sees that node as the sender.
    fn send_to_program(
        &mut self,
        now: Time,
        slot: usize,
        on_behalf_of: Option<usize>,
        body: &serde_json::Value,
    ) {
        let payload = Payload {
            body: Body::encode(body),
            claimed_src: on_behalf_of.map(|node| Box::new(self.config.nodes[node].clone())),
        };
        let client = self.clients.slot(slot).client;
        self.send(now, self.control.client, client, payload);
    }

    /// Handles a line from a client. An error describes the problem, following the client's name.
    fn handle_program_line(&mut self, now: Time, slot: usize, line: &Bytes) -> Result<(), String> {
        let message = wire::parse(line).map_err(|(_, description)| description)?;
        let (name, body) = (self.program_name(slot), message.body.on_one_line());
        let result = match self.directory.find(&message.dest) {
            _ if message.src != name.as_str() => {
                Err(format!("expected its own id, {name}, as `src`"))
            }
            Some(dest) if dest == self.control.client => self.acknowledge(now, slot, body),
            Some(dest) if self.directory.role(dest) == Role::Node => {
                self.hold_request(slot, dest.index(), body)
            }
            _ => Err("expected an id from `node_ids` as `dest`".to_owned()),
        };
        result.map_err(|expected| format!("wrote `{}`; {expected}", excerpt(line, 160)))
    }

    /// Handles a client's reply to `init` or `final`.
    fn acknowledge(&mut self, now: Time, slot: usize, body: Body) -> Result<(), String> {
        let program = &mut self.programs.programs[slot];
        let (expected, next) = match program.status {
            Status::Starting => ("init_ok", Status::Main),
            Status::Notified => ("final_ok", Status::Final),
            _ => return Err("expected a request to a node".to_owned()),
        };
        if ReplyFields::parse(&body).kind().as_deref() != Some(expected) {
            return Err(format!("expected `{expected}`"));
        }
        (program.status, program.held) = (next, None);
        let (client, claimed_src) = (self.clients.slot(slot).client, None);
        self.send(
            now,
            client,
            self.control.client,
            Payload { body, claimed_src },
        );
        if next == Status::Main {
            self.spawn_programs(1);
        }
        Ok(())
    }

    /// Validates a request and holds it until [`Engine::invoke_held`] is called.
    fn hold_request(&mut self, slot: usize, node: usize, body: Body) -> Result<(), String> {
        let program = &self.programs.programs[slot];
        let is_busy = program.held.is_some() || self.clients.slot(slot).pending.is_some();
        match program.status {
            Status::Starting => return Err("expected `init_ok` first".to_owned()),
            Status::Notified if is_busy => {
                return Err("expected `final_ok` or an exit in response to `final`".to_owned());
            }
            _ if is_busy => {
                return Err("expected it to wait for the reply to its last request".to_owned());
            }
            _ => {}
        }
        let fields = ReplyFields::parse(&body);
        let msg_id = fields.msg_id.and_then(|id| id.get().parse::<u64>().ok());
        // A reused id would let a late reply complete a later operation.
        let msg_id = match (msg_id, program.last_msg_id) {
            (None, _) => return Err("expected a non-negative integer as `msg_id`".to_owned()),
            (Some(id), Some(last)) if id <= last => {
                return Err(format!(
                    "expected a `msg_id` greater than that of its last request, {last}"
                ));
            }
            (Some(id), _) => id,
        };
        let kind = fields.kind().unwrap_or_default();
        let f = self.programs.operation_name(&kind)?;
        let program = &mut self.programs.programs[slot];
        program.last_msg_id = Some(msg_id);
        program.held = Some(Request {
            node,
            f,
            msg_id,
            body,
        });
        if program.status != Status::Notified {
            self.programs.ready.push(slot);
        }
        Ok(())
    }

    /// Invokes the held request of a random client, and returns the client's slot.
    pub(super) fn invoke_held(&mut self, now: Time) -> usize {
        let ready = &mut self.programs.ready;
        let slot = ready.swap_remove(self.arrivals_rng.random_range(0..ready.len()));
        let program = &mut self.programs.programs[slot];
        let request = program.held.take().expect("a ready client has a request");
        let phase = match program.status {
            Status::Final => Phase::Final,
            _ => Phase::Main,
        };
        let invocation = Invocation {
            f: request.f,
            input: Value::Json(request.body.text().into()),
        };
        self.clients.assign(slot, request.node, request.msg_id);
        self.begin_operation(now, slot, invocation, phase);
        if !self.fail_if_down(now, slot) {
            let (client, node) = (self.clients.slot(slot).client, request.node as u32);
            let (body, claimed_src) = (request.body, None);
            self.send(now, client, Endpoint(node), Payload { body, claimed_src });
        }
        slot
    }

    /// Returns the rate at which operations are invoked in the current stage.
    pub(super) fn current_rate(&self) -> Rate {
        match (self.stage, self.config.rate) {
            (Stage::Recovering, Rate::PerSecond(rate)) => Rate::PerSecond(rate.max(FINAL_RATE)),
            (_, rate) => rate,
        }
    }

    /// Passes the result of a completed operation to its client: the node's reply or, if there is
    /// no usable reply, an `error` that is definite exactly if the operation failed.
    pub(super) fn answer_program(&mut self, now: Time, slot: usize, pending: PendingOperation) {
        let operation = &mut self.history.operations[pending.op];
        // Only the journal needs the request, which may be large.
        operation.input = Value::Nothing;
        let cause = operation.cause.as_deref();
        let (kind, text) = cause.map_or(("", ""), |cause| (&cause.kind, &cause.text));
        if let Some(reply) = pending.reply.filter(|_| kind != MALFORMED_REPLY) {
            return self.deliver_to_program(slot, &reply);
        }
        let code = match operation.outcome {
            Outcome::Fail => ErrorCode::TemporarilyUnavailable,
            _ if kind == TIMEOUT => ErrorCode::Timeout,
            _ => ErrorCode::Crash,
        };
        let error = json!({
            "type": "error",
            "in_reply_to": self.clients.slot(slot).last_msg_id,
            "code": code.code(),
            "text": text,
        });
        let node = operation.node;
        self.send_to_program(now, slot, Some(node), &error);
    }

    /// Handles the arrival of a message between the control client and a client program.
    pub(super) fn arrive_from_client(&mut self, now: Time, packet: &Packet<Payload>) {
        self.journal.record_delivery(now, packet.id);
        self.traffic.record_delivery(packet.src, packet.dest, 0);
        let client = self.directory.client_index(packet.dest);
        if let Some(slot) = self.clients.slot_of(client) {
            self.deliver_to_program(slot, packet);
        }
    }

    fn deliver_to_program(&mut self, slot: usize, packet: &Packet<Payload>) {
        let claimed_src = packet.payload.claimed_src.as_deref();
        let src = claimed_src.unwrap_or(self.directory.name(packet.src));
        self.outputs.push_back(Output::Deliver {
            node: self.config.nodes.len() + slot,
            id: packet.id,
            src: src.clone(),
            body: packet.payload.body.clone(),
        });
    }

    fn handle_program_exit(&mut self, now: Time, slot: usize, exit: Exit, stderr_tail: String) {
        let name = self.program_name(slot).clone();
        let program = &mut self.programs.programs[slot];
        let description = match &self.programs.failure {
            Some((failed, description)) if *failed == slot => description.clone(),
            Some(_) => return,
            None if program.status == Status::Starting => {
                format!("{name} {exit} before it replied to `init`")
            }
            None if exit != Exit::Code(0) => format!("{name} {exit}"),
            None => {
                (program.status, program.held) = (Status::Done, None);
                self.programs.ready.retain(|&ready| ready != slot);
                return;
            }
        };
        let reason = EndReason::ClientFailed {
            description,
            stderr_tail,
        };
        self.finish(now, reason);
    }

    /// Kills a client that failed. Its exit ends the run.
    fn fail_program(&mut self, slot: usize, description: String) {
        if self.programs.failure.is_none() {
            self.programs.failure = Some((slot, description));
            self.outputs.push_back(Output::Kill {
                node: self.config.nodes.len() + slot,
                power_loss: false,
            });
        }
    }

    /// Handles the expiry of [`ClientPrograms::init_deadline`].
    pub(crate) fn handle_program_init_timeout(&mut self) {
        let Some((_, slot)) = self.programs.init_deadlines.pop_front() else {
            return;
        };
        let description = format!(
            "{} did not reply to `init` within {}; expected `init_ok` and a newline on stdout, \
             flushed (use --init-timeout to wait longer)",
            self.program_name(slot),
            exact_duration(self.config.init_timeout),
        );
        self.fail_program(slot, description);
    }

    /// Schedules `final`. A fixed recovery first gives the nodes time to converge.
    pub(super) fn schedule_final_phase(&mut self, now: Time) {
        let recovery = self.config.recovery;
        let start = if recovery.fixed {
            now + recovery.timeout
        } else {
            now
        };
        self.programs.final_start = Some(start);
    }

    /// Returns the time of the next step of the final phase, or [`Time::MAX`] if there is none.
    pub(crate) fn final_phase_deadline(&self) -> Time {
        let end = self.programs.final_deadline.unwrap_or(Time::MAX);
        let start = self.programs.final_start;
        start.unwrap_or(end.min(self.operation_deadline()))
    }

    /// Performs the step of the final phase that was due at `deadline`.
    pub(crate) fn step_final_phase(&mut self, now: Time, deadline: Time) {
        if self.programs.final_start.take().is_some() {
            self.start_final_phase(now);
        } else if self.programs.final_deadline == Some(deadline) {
            self.programs.final_deadline = None;
            self.handle_final_timeout();
        } else {
            self.invoke_next(now);
        }
    }

    fn start_final_phase(&mut self, now: Time) {
        self.programs.ready.clear();
        self.programs.final_deadline = Some(now + self.config.recovery.timeout);
        self.next_operation = now;
        for slot in 0..self.programs.programs.len() {
            let program = &mut self.programs.programs[slot];
            if program.status == Status::Main {
                program.status = Status::Notified;
                self.send_to_program(now, slot, None, &json!({"type": "final", "msg_id": 2}));
            }
        }
    }

    fn handle_final_timeout(&mut self) {
        let Some(slot) = self.programs.first_running() else {
            return;
        };
        let state = match &self.clients.slot(slot).pending {
            Some(pending) => format!(
                "it was waiting for {} to reply to `{}`",
                self.config.nodes[self.clients.slot(slot).node],
                pending.invocation.f
            ),
            None if self.programs.programs[slot].status == Status::Notified => {
                "it did not reply with `final_ok` either".to_owned()
            }
            None => "a client must exit with status 0 after its final requests".to_owned(),
        };
        let description = format!(
            "{} did not exit within {} of `final`: {state} (use --recovery to wait longer)",
            self.program_name(slot),
            exact_duration(self.config.recovery.timeout),
        );
        self.fail_program(slot, description);
    }

    /// Ends the run if every client has exited and no operation is in flight.
    pub(crate) fn maybe_finish_final_phase(&mut self, now: Time) {
        if self.programs.first_running().is_none() && self.clients.is_idle() {
            self.finish(now, EndReason::Complete);
        }
    }
}
