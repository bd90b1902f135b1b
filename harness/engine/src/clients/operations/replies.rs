//! Handles the messages that nodes send to clients.
//!
//! If a message answers the request that its client is waiting for, the workload parses it, and the
//! result completes the operation. Some operations first send a second request, called a
//! *follow-up*. A message that the client is not waiting for, such as a reply that arrives after
//! the timeout, is dropped.

use serde::Deserialize;
use swelkie_checkers::{CauseKind, Outcome, Value};
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, ErrorCode, Time};
use swelkie_workloads::{FinalState, Reply, ReplyFields};

use super::{Failure, Operations};
use crate::clients::slots::HeldResult;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::messaging::{DropReason, Packet, UndeliveredReason, author};
use crate::schema::check_reply_schema;
use crate::violations::{MAX_QUOTED_FIELD, MAX_QUOTED_MESSAGE, ViolationKind};

/// The number of characters of an error's `text` that the history keeps.
const MAX_ERROR_TEXT: usize = 200;

/// The effect of a message on its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplyOutcome {
    /// The client was not waiting for the message.
    Ignored,
    /// The node answered the operation with this index with an error.
    Rejected { op: usize },
    /// The message was any other reply that the client was waiting for.
    Accepted,
}

/// A reply that the client of `slot` was waiting for.
struct AwaitedReply<'a> {
    slot: usize,
    /// The body of the request that the reply answers.
    request: Body,
    packet: &'a Packet,
    fields: &'a ReplyFields<'a>,
}

/// The body of an `error` message.
#[derive(Deserialize)]
struct ErrorBody {
    code: u64,
    #[serde(default)]
    text: Option<serde_json::Value>,
}

impl Operations {
    /// Handles a message from a node to a client of the workload, or to a client program.
    pub(crate) fn on_reply(
        &mut self,
        now: Time,
        packet: &Packet,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> ReplyOutcome {
        let fields = ReplyFields::parse(&packet.payload.body);

        // Check every reply to a client program against the requests that have timed out.
        if self.has_programs
            && let Some(in_reply_to) = fields.in_reply_to()
        {
            self.timeouts.on_late_reply(now, packet.dest, in_reply_to);
        }

        let slot = self.slots.find(packet.dest, &cx.directory);
        let (Some(slot), Some(kind)) = (slot, fields.kind()) else {
            return self.ignore(now, packet, cx);
        };
        let state = self.slots.get(slot);
        let Some(pending) = state.awaiting(fields.in_reply_to()) else {
            return self.ignore(now, packet, cx);
        };

        let op = pending.op;
        let invoked = self.history.operations[op].invoked;
        let request = pending
            .request
            .clone()
            .expect("an awaited reply has a request");
        // `pending.result` is set once the main request has succeeded. If it is set, this reply is
        // therefore to the follow-up.
        let is_follow_up = pending.result.is_some();

        // Count the reply for both nodes, because the node that was asked may have forwarded the
        // request to the one that replied.
        self.mark_served(state.node_endpoint(), invoked);
        self.mark_served(author(packet), invoked);
        cx.record_client_delivery(now, packet);

        let reply = AwaitedReply {
            slot,
            request,
            packet,
            fields: &fields,
        };
        let result = if self.has_programs {
            self.accept_for_program(now, &reply, &kind, cx)
        } else if kind == "error" {
            Err(parse_error(now, &reply, cx))
        } else if self.is_read_across_restart(slot, cluster) {
            Err(Failure {
                outcome: Outcome::Fail,
                kind: CauseKind::NodeDown,
                text: "the server was down during the read".to_owned(),
            })
        } else if is_follow_up {
            self.accept_follow_up(now, &reply, cx)
        } else {
            self.accept(now, &reply, cx)
        };
        if let Err(failure) = result {
            self.fail(now, slot, failure, cluster, cx);
        }

        // An error in a follow-up request does not fail the operation.
        if kind == "error" && !is_follow_up {
            ReplyOutcome::Rejected { op }
        } else {
            ReplyOutcome::Accepted
        }
    }

    /// Returns `true` if the slot's read went through an adapter whose server has not been
    /// listening for the whole time since the invocation. The adapter may then have got the answer
    /// from another server, or from the same server after a restart. Such a read must be discarded,
    /// because the checkers of sets expect a node's reads to be monotonic between restarts.
    fn is_read_across_restart(&self, slot: usize, cluster: &Cluster) -> bool {
        let Some(pending) = &self.slots.get(slot).pending else {
            return false;
        };
        let operation = &self.history.operations[pending.op];
        cluster.fleet.has_adapter(operation.node)
            && !cluster
                .fleet
                .has_served_since(operation.node, Time(operation.invoked))
            && self.workload.properties().final_state == Some(FinalState::PerNode)
            && self.workload.is_read_only(&pending.invocation)
    }

    /// Completes the operation of a client program, for which any reply but an `error` is a success.
    fn accept_for_program(
        &mut self,
        now: Time,
        reply: &AwaitedReply,
        kind: &str,
        cx: &mut Context,
    ) -> Result<(), Failure> {
        let body = &reply.packet.payload.body;

        let pending = self.slots.expect_pending(reply.slot);
        pending.reply = Some(Box::new(reply.packet.clone()));

        match kind {
            "error" => Err(parse_error(now, reply, cx)),
            "" => Err(malformed(now, reply, "expected a `type`".to_owned(), cx)),
            _ => {
                self.succeed(now, reply.slot, Value::Nothing, Some(body.text()), cx);
                Ok(())
            }
        }
    }

    /// Handles the reply to the main request of an operation, which is not an `error`.
    ///
    /// The operation stays pending if the workload has a follow-up request. Returns a failure, with
    /// which the caller must complete the operation, if the reply is malformed.
    ///
    /// Only the reply that completes an operation is checked against Maelstrom's schema. If there
    /// is a follow-up request, [`Self::accept_follow_up`] does that check.
    fn accept(&mut self, now: Time, reply: &AwaitedReply, cx: &mut Context) -> Result<(), Failure> {
        let node = self.slots.get(reply.slot).node;
        let pending = self.slots.expect_pending(reply.slot);
        let invocation = &pending.invocation;
        let f = invocation.f;

        let output = self
            .workload
            .interpret(Reply {
                node,
                invocation,
                body: reply.fields,
                values: &mut self.history.values,
            })
            .map_err(|error| malformed(now, reply, error.to_string(), cx))?;

        if let Some(request) = self.workload.follow_up(invocation, &output) {
            pending.result = Some(HeldResult {
                value: output.value,
                json: output.json.into_owned(),
                time: now,
            });
            self.send_request(reply.slot, &request, cx);
            return Ok(());
        }

        // A plain acknowledgment has no result, so its history line repeats the input.
        let json = (output.value != Value::Nothing).then_some(&*output.json);
        self.succeed(now, reply.slot, output.value, json, cx);

        let result_field = self.workload.result_field(f);
        check_reply_schema(now, reply.packet, reply.fields, result_field, cx);
        Ok(())
    }

    /// Handles the reply to a follow-up request, which is not an `error`.
    fn accept_follow_up(
        &mut self,
        now: Time,
        reply: &AwaitedReply,
        cx: &mut Context,
    ) -> Result<(), Failure> {
        let pending = self.slots.expect_pending(reply.slot);
        if let Err(error) = self.workload.validate_follow_up(reply.fields) {
            return Err(malformed(now, reply, error.to_string(), cx));
        }

        let result = pending.result.take().expect("a follow-up holds a result");
        self.succeed(now, reply.slot, result.value, Some(&result.json), cx);
        check_reply_schema(now, reply.packet, reply.fields, None, cx);
        Ok(())
    }

    /// Records a violation for each reply that contradicts the rest of the history. Call this when
    /// the run has finished.
    pub(crate) fn report_inconsistencies(&self, cx: &mut Context) {
        for inconsistency in self.workload.inconsistencies(&self.history) {
            let operation = &self.history.operations[inconsistency.operation];
            let time = Time(operation.end_time());
            let kind = ViolationKind::InconsistentReply;
            cx.record_violation(time, operation.node, kind, || inconsistency.claim);
        }
    }

    fn ignore(&mut self, now: Time, packet: &Packet, cx: &mut Context) -> ReplyOutcome {
        if self.is_late(packet, cx) {
            self.drop_late_reply(now, packet, cx);
        } else {
            Operations::drop_unexpected_message(now, packet, cx);
        }
        ReplyOutcome::Ignored
    }

    /// Returns `true` if the message replies to a request that has already completed or timed out.
    fn is_late(&self, packet: &Packet, cx: &Context) -> bool {
        let header = packet.payload.body.header();
        let Some(in_reply_to) = header.ok().and_then(|header| header.in_reply_to()) else {
            return false;
        };
        match self.slots.find(packet.dest, &cx.directory) {
            Some(slot) => in_reply_to <= self.slots.get(slot).last_msg_id,
            // The client has been replaced, for example after a timeout.
            None => true,
        }
    }

    /// Drops a reply to a request that has already completed or timed out.
    pub(crate) fn drop_late_reply(&mut self, now: Time, packet: &Packet, cx: &mut Context) {
        cx.record_drop(now, packet.id, DropReason::ClientGone);
        cx.record_undelivered(now, UndeliveredReason::NotAwaited, packet);

        // Subtract 1 ns, so that the late reply does not count as an answer to a request that is
        // invoked at this same instant.
        self.mark_served(author(packet), now.nanos().saturating_sub(1));

        let header = packet.payload.body.header();
        if let Some(in_reply_to) = header.as_ref().ok().and_then(|header| header.in_reply_to()) {
            self.timeouts.on_late_reply(now, packet.dest, in_reply_to);
        }

        // A late error from an adapter, which passes requests on to a server, is not a violation.
        // The adapter is only passing on a timeout of its client library.
        let is_error = header.is_ok_and(|header| header.kind == "error");
        let node = author(packet).index();
        if is_error && cx.directory.adapter(node).is_some() {
            return;
        }

        let client = cx.directory.name(packet.dest).clone();
        cx.record_violation(now, node, ViolationKind::LateReply, || {
            format!(
                "replied to {client} after the request had timed out or was already answered: `{}`",
                excerpt(packet.payload.body.as_bytes(), MAX_QUOTED_MESSAGE)
            )
        });
    }

    /// Drops a node's second `init_ok`. Maelstrom has closed the client by then, and stops reading
    /// from a node that writes to a closed client.
    pub(crate) fn drop_duplicate_init_ok(now: Time, packet: &Packet, cx: &mut Context) {
        cx.record_drop(now, packet.id, DropReason::ClientGone);

        let kind = ViolationKind::DuplicateInitOk;
        cx.record_violation(now, author(packet).index(), kind, || {
            "sent a second `init_ok`; expected one, which a library may send for you".to_owned()
        });
    }

    /// Drops a message that matches none of its client's requests.
    pub(crate) fn drop_unexpected_message(now: Time, packet: &Packet, cx: &mut Context) {
        cx.record_drop(now, packet.id, DropReason::ClientGone);

        let client = cx.directory.name(packet.dest).clone();
        let kind = ViolationKind::UnexpectedReply;
        cx.record_violation(now, author(packet).index(), kind, || {
            format!(
                "sent {client} a message that matches none of its requests: `{}`; expected \
                 `in_reply_to` to be the request's `msg_id`, as an integer",
                excerpt(packet.payload.body.as_bytes(), MAX_QUOTED_MESSAGE)
            )
        });
    }
}

/// Converts an `error` reply into a failure.
fn parse_error(now: Time, reply: &AwaitedReply, cx: &mut Context) -> Failure {
    match error_failure(&reply.packet.payload.body) {
        Ok(failure) => failure,
        Err(error) => {
            let reason = format!("expected an `error` with a numeric `code`: {error}");
            malformed(now, reply, reason, cx)
        }
    }
}

/// Converts the body of an `error` into a failure. The outcome is `fail` if the error code is
/// definite, and otherwise `info`.
fn error_failure(body: &Body) -> serde_json::Result<Failure> {
    let error: ErrorBody = body.parse()?;
    let code = ErrorCode::from_code(error.code);

    let outcome = if code.is_definite() {
        Outcome::Fail
    } else {
        Outcome::Info
    };
    let kind = match code {
        ErrorCode::Crash => CauseKind::Indefinite,
        ErrorCode::Other(number) => CauseKind::from(format!("error-{number}")),
        named => CauseKind::from(named.name()),
    };
    let text = match error.text {
        Some(serde_json::Value::String(text)) => text,
        Some(other) => other.to_string(),
        None => String::new(),
    };
    Ok(Failure {
        outcome,
        kind,
        text: excerpt(text, MAX_ERROR_TEXT),
    })
}

/// Records the violation of a malformed reply, and returns the failure.
fn malformed(now: Time, reply: &AwaitedReply, reason: String, cx: &mut Context) -> Failure {
    let packet = reply.packet;
    cx.record_violation(
        now,
        author(packet).index(),
        ViolationKind::MalformedReply,
        || {
            let snippet = excerpt(packet.payload.body.as_bytes(), 160);
            // Name the message that the node received. Its operation may have another name.
            let header = reply.request.header();
            let request = excerpt(
                header.as_ref().map_or("", |header| &header.kind),
                MAX_QUOTED_FIELD,
            );
            format!("replied to {request} with `{snippet}`: {reason}")
        },
    );
    Failure {
        outcome: Outcome::Info,
        kind: CauseKind::MalformedReply,
        text: reason,
    }
}
