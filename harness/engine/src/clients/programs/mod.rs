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
//! The [`Fleet`] starts and initializes the programs, and handles their failures. This module has the
//! protocol that follows `init_ok`.
//!
//! A client may write a request before it has read `final`. The engine discards that request, and
//! sends only those that follow `final_ok`. As a result, no operation of the main phase can overlap
//! the final reads of another client.

pub(super) mod answer;
mod names;

use bytes::Bytes;
use serde_json::json;
use swelkie_checkers::Phase;
use swelkie_protocol::text::excerpt;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Body, Time};
use swelkie_workloads::ReplyFields;

use super::operations::{Operations, ProgramRequest};
use super::slots::Slots;
use crate::cluster::Cluster;
use crate::config::Recovery;
use crate::context::Context;
use crate::lifecycle::Fleet;
use crate::messaging::wire;
use crate::process::ProcessId;
use names::OperationNames;

/// The progress of a client program through the phases of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Status {
    /// The client's requests belong to the main phase.
    #[default]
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

/// The state of all client programs.
pub(crate) struct ClientPrograms {
    recovery: Recovery,
    /// The programs, by slot.
    programs: Vec<Program>,
    /// The slots whose held request is waiting to be sent, in arbitrary order.
    ready: Vec<usize>,
    operation_names: OperationNames,
    next_final_step: Option<(Time, FinalStep)>,
}

impl ClientPrograms {
    /// The minimum rate of the final phase, in operations per second. The rate must be finite,
    /// because a client that retries without sleeping would otherwise stop virtual time.
    pub(crate) const FINAL_RATE: f64 = 1000.0;

    /// Creates the programs of the first `count` slots.
    pub(crate) fn new(count: usize, recovery: Recovery) -> ClientPrograms {
        ClientPrograms {
            recovery,
            programs: (0..count).map(|_| Program::default()).collect(),
            ready: Vec::new(),
            operation_names: OperationNames::default(),
            next_final_step: None,
        }
    }

    /// Returns the number of programs that have a request to send.
    pub(crate) fn ready_count(&self) -> usize {
        self.ready.len()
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

    /// Handles a line from a client. An error describes the problem in a phrase that is meant to
    /// follow the client's name.
    pub(crate) fn on_line(
        &mut self,
        slot: usize,
        line: &Bytes,
        slots: &Slots,
        fleet: &Fleet,
        cx: &mut Context,
    ) -> Result<(), String> {
        if line.is_empty() {
            return Ok(());
        }

        let message = wire::parse(line).map_err(|invalid| invalid.description)?;
        // The discarded part of a line may have been a request.
        let mut defects = message.defects.iter();
        if let Some(defect) = defects.find(|defect| defect.discards_text()) {
            return Err(defect.describe(line));
        }
        let body = message.body;

        let client = slots.get(slot).client;
        let name = cx.directory.name(client);
        let is_initialized = fleet.is_initialized(process_of(slot, cx));
        let result = match cx.directory.find(&message.dest) {
            _ if message.src != name.as_str() => {
                Err(format!("expected its own id, {name}, as `src`"))
            }
            // Pass on the reply to `init` unchecked, because the fleet checks it.
            Some(dest) if dest == cx.control && !is_initialized => {
                cx.send(client, dest, body);
                Ok(())
            }
            _ if !is_initialized => Err("expected `init_ok` first".to_owned()),
            Some(dest) if dest == cx.control => self
                .on_acknowledgment(slot, &body)
                .inspect(|()| cx.send(client, dest, body)),
            Some(dest) if fleet.frontends().contains(&dest.index()) => {
                self.hold_request(slot, dest.index(), body, slots)
            }
            _ => Err("expected an id from `node_ids` as `dest`".to_owned()),
        };
        result.map_err(|expected| format!("wrote `{}`; {expected}", excerpt(line, 160)))
    }

    /// Handles a client's reply to `final`. An error states what was expected.
    fn on_acknowledgment(&mut self, slot: usize, body: &Body) -> Result<(), String> {
        let program = &mut self.programs[slot];
        if program.status != Status::Notified {
            return Err("expected a request to a node".to_owned());
        }
        if ReplyFields::parse(body).kind().as_deref() != Some("final_ok") {
            return Err("expected `final_ok`".to_owned());
        }

        program.status = Status::Final;
        // Discard a request that was written before `final_ok`. It belongs to the main phase, which
        // is over.
        program.held = None;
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
        // If the client wrote this request before it read `final`, do not send it. It is discarded
        // when the client replies with `final_ok`.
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

    /// Records that a client has exited with status 0.
    pub(crate) fn on_done(&mut self, slot: usize) {
        let program = &mut self.programs[slot];
        program.status = Status::Done;
        program.held = None;
        self.ready.retain(|&ready| ready != slot);
    }

    /// Schedules `final`. If the recovery time is fixed, it is sent only after that time, so that
    /// the nodes can converge first.
    pub(crate) fn schedule_final_phase(&mut self, now: Time) {
        let recovery = self.recovery;
        let start = if recovery.is_fixed() {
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
    pub(crate) fn start_final_phase(&mut self, now: Time, fleet: &Fleet, cx: &mut Context) {
        self.ready.clear();
        self.next_final_step = Some((now + self.recovery.timeout, FinalStep::End));

        let mut request = json!({"type": "final", "msg_id": 2});
        if !fleet.membership().is_fixed() {
            request["members"] = fleet
                .membership()
                .members()
                .filter(|node| fleet.frontends().contains(node))
                .map(|node| cx.directory.node_name(node).as_str())
                .collect();
        }
        let request = Body::encode(&request);
        for (slot, program) in self.programs.iter_mut().enumerate() {
            if program.status == Status::Main {
                program.status = Status::Notified;
                let client = cx.directory.endpoint(process_of(slot, cx));
                cx.send(cx.control, client, request.clone());
            }
        }
    }

    /// Performs [`FinalStep::End`], which fails the first client that is still running.
    pub(crate) fn end_final_phase(
        &mut self,
        now: Time,
        slots: &Slots,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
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

        let problem = format!(
            "did not exit within {} of `final`: {detail} (use --recovery to wait longer)",
            exact_duration(self.recovery.timeout),
        );
        fleet.fail_client(now, process_of(slot, cx), &problem, cx);
    }
}

fn process_of(slot: usize, cx: &Context) -> ProcessId {
    cx.directory.program(slot).expect("the slot has a program")
}

/// Returns the `msg_id` of a request that follows one with `last_msg_id`. An error states what was
/// expected.
fn parse_msg_id(fields: &ReplyFields, last_msg_id: Option<u64>) -> Result<u64, String> {
    let Some(msg_id) = fields.msg_id.and_then(|id| id.get().parse().ok()) else {
        return Err("expected a non-negative integer as `msg_id`".to_owned());
    };

    // Require increasing ids, because a reused id would let a late reply complete a later
    // operation.
    match last_msg_id {
        Some(last) if msg_id <= last => Err(format!(
            "expected a `msg_id` greater than that of its last request, {last}"
        )),
        _ => Ok(msg_id),
    }
}
