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
//! The program of slot `i` is the driver's process `hosts + i`. Client programs are not part of the
//! [`Fleet`](crate::lifecycle::Fleet), so no process fault can select them.
//!
//! A client may write a request before it has read `final`. Only requests that follow `final_ok`
//! are sent, so no operation of the main phase can overlap the final reads of another client.
//!
//! A client that breaks the protocol is killed, and the run ends with
//! [`EndReason::ClientFailed`] once the exit has brought the client's stderr.

pub(super) mod answer;
mod names;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use swelkie_checkers::Phase;
use swelkie_network::Endpoint;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Body, NodeId, Seed, Time};
use swelkie_workloads::ReplyFields;

use super::operations::{Operations, ProgramRequest};
use super::slots::Slots;
use crate::cluster::Cluster;
use crate::config::{Config, Recovery};
use crate::context::Context;
use crate::io::{Exit, Input, Output};
use crate::lifecycle::Membership;
use crate::messaging::{Packet, wire};
use crate::stage::EndReason;
use names::OperationNames;

/// A stage in the life cycle of a client program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    /// The client has not replied to `init`.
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

struct Program {
    name: NodeId,
    endpoint: Endpoint,
    status: Status,
    /// The request that the client has written and the engine has not sent.
    held: Option<ProgramRequest>,
    /// The `msg_id` of the last request that the client wrote.
    last_msg_id: Option<u64>,
}

/// A timed step of the final phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FinalStep {
    /// The clients are sent `final`.
    Start,
    /// The clients must have exited.
    End,
}

/// The first client that failed.
struct FailedProgram {
    slot: usize,
    /// A description of the failure, which starts with the client's id.
    description: String,
}

/// The settings that client programs need.
#[derive(Clone, Copy)]
pub(crate) struct ProgramConfig {
    seed: Seed,
    init_timeout: Duration,
    recovery: Recovery,
    spawn_limit: usize,
}

impl ProgramConfig {
    /// Returns the settings, or `None` if the workload generates the operations.
    pub(crate) fn new(config: &Config) -> Option<ProgramConfig> {
        config.client_programs.then_some(ProgramConfig {
            seed: config.seed,
            init_timeout: config.init_timeout,
            recovery: config.recovery,
            spawn_limit: config.options.spawn_limit.max(1),
        })
    }
}

/// The state of all client programs.
pub(crate) struct ClientPrograms {
    config: ProgramConfig,
    /// The programs, by slot.
    programs: Vec<Program>,
    /// Number of programs that the driver was asked to start.
    spawned: usize,
    /// The deadline and slot of each `init`, in ascending order.
    init_deadlines: VecDeque<(Time, usize)>,
    /// The slots whose held request is waiting to be sent, in arbitrary order.
    ready: Vec<usize>,
    operation_names: OperationNames,
    next_final_step: Option<(Time, FinalStep)>,
    failure: Option<FailedProgram>,
}

impl ClientPrograms {
    /// The minimum rate of the final phase, in operations per second. The rate must be finite,
    /// because a client that retries without sleeping would otherwise stop virtual time.
    pub(crate) const FINAL_RATE: f64 = 1000.0;

    /// Creates a program for each of `slots`. None has been started.
    pub(crate) fn new(config: ProgramConfig, slots: &Slots, cx: &Context) -> ClientPrograms {
        let programs = (0..slots.len()).map(|slot| {
            let endpoint = slots.get(slot).client;
            Program {
                name: cx.directory.name(endpoint).clone(),
                endpoint,
                status: Status::Starting,
                held: None,
                last_msg_id: None,
            }
        });
        ClientPrograms {
            config,
            programs: programs.collect(),
            spawned: 0,
            init_deadlines: VecDeque::new(),
            ready: Vec::new(),
            operation_names: OperationNames::default(),
            next_final_step: None,
            failure: None,
        }
    }

    /// Returns the ids of the programs, by slot.
    pub(crate) fn names(&self) -> impl Iterator<Item = &NodeId> {
        self.programs.iter().map(|program| &program.name)
    }

    /// Returns the number of programs that have a request to send.
    pub(crate) fn ready_count(&self) -> usize {
        self.ready.len()
    }

    /// Returns `true` if every client has replied to `init`.
    pub(crate) fn is_initialized(&self) -> bool {
        // The last clients start last, so checking in reverse fails fastest.
        let mut programs = self.programs.iter().rev();
        programs.all(|program| program.status != Status::Starting)
    }

    /// Returns `true` if every client has exited.
    pub(crate) fn is_done(&self) -> bool {
        self.first_running().is_none()
    }

    fn first_running(&self) -> Option<usize> {
        self.programs
            .iter()
            .position(|program| program.status != Status::Done)
    }

    /// Starts as many programs as the spawn limit allows.
    pub(crate) fn start(&mut self, cx: &mut Context) {
        for _ in 0..self.config.spawn_limit.min(self.programs.len()) {
            self.spawn_next(cx);
        }
    }

    fn spawn_next(&mut self, cx: &mut Context) {
        if self.spawned < self.programs.len() {
            cx.output(Output::Start {
                node: cx.directory.host_count() + self.spawned,
                incarnation: 0,
                wipe: false,
            });
            self.spawned += 1;
        }
    }

    /// Handles an event about the process of the program in `slot`.
    pub(crate) fn on_input(
        &mut self,
        now: Time,
        slot: usize,
        input: Input,
        slots: &Slots,
        cx: &mut Context,
    ) {
        let name = self.programs[slot].name.clone();
        match input {
            Input::Exited {
                exit, stderr_tail, ..
            } => self.on_exit(slot, exit, stderr_tail, cx),
            // After a failure, only the exit of the failed client matters.
            _ if self.failure.is_some() => {}
            Input::Started { .. } => self.send_init(now, slot, cx),
            Input::SpawnFailed { error, .. } => cx.finish(EndReason::ClientFailed {
                description: format!("{name} could not be started: {error}"),
                stderr_tail: String::new(),
                server_tail: String::new(),
            }),
            Input::Line { line, .. } => {
                if let Err(problem) = self.on_line(slot, &line, slots, cx) {
                    self.fail(slot, format!("{name} {problem}"), cx);
                }
            }
            Input::DiscardedLine {
                prefix, too_long, ..
            } => {
                let problem = describe_discarded_line(&prefix, too_long);
                self.fail(slot, format!("{name} {problem}"), cx);
            }
            Input::Runaway { description, .. } => self.fail(slot, description, cx),
            Input::SimulatorLimit { reason, .. } => {
                self.fail(slot, format!("{name} cannot be simulated: {reason}"), cx);
            }
            // A client that closes a pipe or stalls in a line misses its next deadline.
            _ => {}
        }
    }

    fn send_init(&mut self, now: Time, slot: usize, cx: &mut Context) {
        let program = &self.programs[slot];
        let seed = self
            .config
            .seed
            .child("client")
            .child(program.name.as_str());
        let init = json!({
            "type": "init",
            "msg_id": 1,
            "node_id": program.name,
            "node_ids": cx.directory.nodes(),
            // 31 bits fit the integers of every language.
            "seed": seed.0 >> 33,
        });
        cx.send(cx.control, program.endpoint, Body::encode(&init));

        let deadline = now + self.config.init_timeout;
        self.init_deadlines.push_back((deadline, slot));
    }

    /// Handles a line from a client. An error describes the problem, following the client's name.
    fn on_line(
        &mut self,
        slot: usize,
        line: &Bytes,
        slots: &Slots,
        cx: &mut Context,
    ) -> Result<(), String> {
        if line.is_empty() || wire::is_antithesis_banner(line) {
            return Ok(());
        }

        let message = wire::parse(line).map_err(|invalid| invalid.description)?;
        let body = message.body.on_one_line();

        let name = &self.programs[slot].name;
        let result = match cx.directory.find(&message.dest) {
            _ if message.src != name.as_str() => {
                Err(format!("expected its own id, {name}, as `src`"))
            }
            Some(dest) if dest == cx.control => self.on_acknowledgment(slot, body, cx),
            Some(dest) if cx.directory.is_node(dest) => {
                self.hold_request(slot, dest.index(), body, slots)
            }
            _ => Err("expected an id from `node_ids` as `dest`".to_owned()),
        };
        result.map_err(|expected| format!("wrote `{}`; {expected}", excerpt(line, 160)))
    }

    /// Handles a client's reply to `init` or `final`. An error states what was expected.
    fn on_acknowledgment(
        &mut self,
        slot: usize,
        body: Body,
        cx: &mut Context,
    ) -> Result<(), String> {
        let program = &mut self.programs[slot];
        let (expected, next_status) = match program.status {
            Status::Starting => ("init_ok", Status::Main),
            Status::Notified => ("final_ok", Status::Final),
            Status::Main | Status::Final | Status::Done => {
                return Err("expected a request to a node".to_owned());
            }
        };
        if ReplyFields::parse(&body).kind().as_deref() != Some(expected) {
            return Err(format!("expected `{expected}`"));
        }

        program.status = next_status;

        // A request that was written before `final_ok` belongs to the main phase, which is over.
        // Before `init_ok`, no request can be held.
        program.held = None;

        // The reply goes to the control client as a message, so that the journal records it.
        cx.send(program.endpoint, cx.control, body);

        // A client that has replied to `init` no longer counts toward the spawn limit.
        if next_status == Status::Main {
            self.spawn_next(cx);
        }
        Ok(())
    }

    /// Validates a request and holds it until [`ClientPrograms::invoke_ready`] is called. An error
    /// states what was expected.
    fn hold_request(
        &mut self,
        slot: usize,
        node: usize,
        body: Body,
        slots: &Slots,
    ) -> Result<(), String> {
        let program = &mut self.programs[slot];
        let is_busy = program.held.is_some() || slots.get(slot).pending.is_some();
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
        let msg_id = parse_msg_id(&fields, program.last_msg_id)?;
        let kind = fields.kind().unwrap_or_default();
        let f = self.operation_names.get_or_insert(&kind)?;

        program.last_msg_id = Some(msg_id);
        program.held = Some(ProgramRequest {
            node,
            f,
            msg_id,
            body,
        });
        // A request that crossed `final` is discarded when the client acknowledges.
        if program.status != Status::Notified {
            self.ready.push(slot);
        }
        Ok(())
    }

    /// Invokes the held request of the ready client at `position`, and returns the client's slot.
    pub(crate) fn invoke_ready(
        &mut self,
        now: Time,
        position: usize,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> usize {
        let slot = self.ready.swap_remove(position);
        let program = &mut self.programs[slot];
        let request = program.held.take().expect("a ready client has a request");
        let phase = match program.status {
            Status::Final => Phase::Final,
            _ => Phase::Main,
        };
        operations.invoke_request(now, slot, request, phase, cluster, cx);
        slot
    }

    /// Handles the arrival of a message between the control client and a client program.
    pub(crate) fn on_control_message(now: Time, packet: &Packet, slots: &Slots, cx: &mut Context) {
        cx.record_client_delivery(now, packet);
        if let Some(slot) = slots.find(packet.dest, &cx.directory) {
            answer::deliver(slot, packet, cx);
        }
    }

    /// Marks a client that exited cleanly as done, and otherwise ends the run.
    fn on_exit(&mut self, slot: usize, exit: Exit, stderr_tail: String, cx: &mut Context) {
        let program = &mut self.programs[slot];
        let is_starting = program.status == Status::Starting;
        if self.failure.is_none() && !is_starting && exit == Exit::Code(0) {
            program.status = Status::Done;
            program.held = None;
            self.ready.retain(|&ready| ready != slot);
            return;
        }

        let name = &program.name;
        let description = match &self.failure {
            Some(failed) if failed.slot == slot => failed.description.clone(),
            // Another client failed first, and its exit ends the run.
            Some(_) => return,
            None if is_starting => format!("{name} {exit} before it replied to `init`"),
            None => format!("{name} {exit}"),
        };

        cx.finish(EndReason::ClientFailed {
            description,
            stderr_tail,
            server_tail: String::new(),
        });
    }

    /// Kills a client that failed, unless another one failed first. Its exit ends the run.
    fn fail(&mut self, slot: usize, description: String, cx: &mut Context) {
        if self.failure.is_none() {
            self.failure = Some(FailedProgram { slot, description });
            cx.output(Output::Kill {
                node: cx.directory.host_count() + slot,
                power_loss: false,
            });
        }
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

    /// Handles the expiry of [`ClientPrograms::init_deadline`].
    pub(crate) fn on_init_timeout(&mut self, cx: &mut Context) {
        let Some((_, slot)) = self.init_deadlines.pop_front() else {
            return;
        };
        let description = format!(
            "{} did not reply to `init` within {}; expected `init_ok` and a newline on stdout, \
             flushed (use --init-timeout to wait longer)",
            self.programs[slot].name,
            exact_duration(self.config.init_timeout),
        );
        self.fail(slot, description, cx);
    }

    /// Schedules `final`. A fixed recovery first gives the nodes time to converge.
    pub(crate) fn schedule_final_phase(&mut self, now: Time) {
        let recovery = self.config.recovery;
        let start = if recovery.fixed {
            now + recovery.timeout
        } else {
            now
        };
        self.next_final_step = Some((start, FinalStep::Start));
    }

    /// Returns the next timed step of the final phase, if any.
    pub(crate) fn next_final_step(&self) -> Option<(Time, FinalStep)> {
        self.next_final_step
    }

    /// Performs [`FinalStep::Start`].
    pub(crate) fn start_final_phase(
        &mut self,
        now: Time,
        membership: &Membership,
        cx: &mut Context,
    ) {
        self.ready.clear();
        self.next_final_step = Some((now + self.config.recovery.timeout, FinalStep::End));

        let mut request = json!({"type": "final", "msg_id": 2});
        if !membership.is_fixed() {
            request["members"] = membership
                .members()
                .map(|node| cx.directory.node_name(node).as_str())
                .collect();
        }
        let request = Body::encode(&request);
        for program in &mut self.programs {
            if program.status == Status::Main {
                program.status = Status::Notified;
                cx.send(cx.control, program.endpoint, request.clone());
            }
        }
    }

    /// Performs [`FinalStep::End`], which fails the first client that is still running.
    pub(crate) fn end_final_phase(&mut self, slots: &Slots, cx: &mut Context) {
        self.next_final_step = None;
        let Some(slot) = self.first_running() else {
            return;
        };

        let program = &self.programs[slot];
        let state = slots.get(slot);
        let detail = match &state.pending {
            Some(pending) => format!(
                "it was waiting for {} to reply to `{}`",
                cx.directory.node_name(state.node),
                pending.invocation.f
            ),
            None if program.status == Status::Notified => {
                "it did not reply with `final_ok` either".to_owned()
            }
            None => "a client must exit with status 0 after its final requests".to_owned(),
        };

        let description = format!(
            "{} did not exit within {} of `final`: {detail} (use --recovery to wait longer)",
            program.name,
            exact_duration(self.config.recovery.timeout),
        );
        self.fail(slot, description, cx);
    }
}

/// Returns the `msg_id` of a request that follows one with `last_msg_id`. An error states what was
/// expected.
fn parse_msg_id(fields: &ReplyFields, last_msg_id: Option<u64>) -> Result<u64, String> {
    let Some(msg_id) = fields.msg_id.and_then(|id| id.get().parse().ok()) else {
        return Err("expected a non-negative integer as `msg_id`".to_owned());
    };

    // A reused id would let a late reply complete a later operation.
    match last_msg_id {
        Some(last) if msg_id <= last => Err(format!(
            "expected a `msg_id` greater than that of its last request, {last}"
        )),
        _ => Ok(msg_id),
    }
}

fn describe_discarded_line(prefix: &[u8], is_too_long: bool) -> String {
    let problem = if is_too_long {
        "that exceeds --line-limit"
    } else {
        "without a trailing newline"
    };
    format!("wrote a line {problem}: `{}`", excerpt(prefix, 120))
}
