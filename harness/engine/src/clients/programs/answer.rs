//! The messages that the engine writes to client programs.

use serde_json::json;
use swelkie_checkers::{CauseKind, Operation, Outcome};
use swelkie_protocol::{Body, ErrorCode};

use crate::clients::slots::Slot;
use crate::context::{Context, Effect};
use crate::io::Output;
use crate::messaging::{Packet, Payload};

/// Passes the result of a completed operation to its client. The result is normally the node's
/// `reply`. If there is no usable reply, it is an `error`, whose code is definite only if the
/// outcome of the operation is `fail`.
pub(in crate::clients) fn send_result(
    state: &Slot,
    operation: &Operation,
    reply: Option<Box<Packet>>,
    cx: &mut Context,
) {
    let cause = operation.cause.as_deref();
    let kind = cause.map(|cause| &cause.kind);
    if let Some(reply) = reply
        && kind != Some(&CauseKind::MalformedReply)
    {
        deliver(&reply, cx);
        return;
    }

    // Of these codes, only `temporarily-unavailable` is definite.
    let code = match (operation.outcome, kind) {
        (Outcome::Fail, _) => ErrorCode::TemporarilyUnavailable,
        (_, Some(CauseKind::Timeout)) => ErrorCode::Timeout,
        _ => ErrorCode::Crash,
    };
    let error = json!({
        "type": "error",
        "in_reply_to": state.last_msg_id,
        "code": code.code(),
        "text": cause.map_or("", |cause| &cause.text),
    });

    // Send the error from the control client, so that no fault can drop it, but with the node's
    // name as `src`.
    let node = cx.directory.node_name(operation.node).clone();
    cx.emit(Effect::Send {
        src: cx.control,
        dest: state.client,
        payload: Payload::with_claimed_src(Body::encode(&error), node),
    });
}

/// Writes a message to the stdin of the client program that it is addressed to.
pub(crate) fn deliver(packet: &Packet, cx: &mut Context) {
    let src = match packet.payload.claimed_src() {
        Some(claimed_src) => claimed_src,
        None => cx.directory.name(packet.src),
    };
    let program = cx.directory.speaker(packet.dest);
    cx.output(Output::Deliver {
        process: program.expect("the recipient is a client program"),
        id: packet.id,
        src: src.clone(),
        body: packet.payload.body.clone(),
    });
}
