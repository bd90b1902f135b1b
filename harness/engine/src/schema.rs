//! Checks successful replies against Maelstrom's schema.
//!
//! Maelstrom allows only `type`, the workload's result field, an integer `in_reply_to` and an
//! optional integer `msg_id`, and fails the operation otherwise. Swelkie records a protocol
//! violation but accepts the reply.

use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use swelkie_workloads::ReplyFields;

use crate::context::Context;
use crate::messaging::wire::is_integer;
use crate::messaging::{Packet, author};
use crate::violations::{MAX_QUOTED_FIELD, MAX_QUOTED_MESSAGE, ViolationKind};

/// Records the ways in which a successful reply deviates from Maelstrom's schema.
///
/// `fields` are those of the packet's body. `result_field` is the field that the workload defines
/// for this reply, if any.
pub(crate) fn check_reply_schema(
    now: Time,
    packet: &Packet,
    fields: &ReplyFields,
    result_field: Option<&str>,
    cx: &mut Context,
) {
    let node = author(packet).index();
    let body = packet.payload.body.as_bytes();

    let mut names = fields.others.iter().map(|(name, _)| &**name);
    if let Some(extra) = names.find(|&name| Some(name) != result_field) {
        cx.record_violation(now, node, ViolationKind::ExtraField, || {
            format!(
                "replied `{}`; unexpected field `{}` for the type `{}`",
                excerpt(body, MAX_QUOTED_MESSAGE),
                excerpt(extra, MAX_QUOTED_FIELD),
                fields.kind().unwrap_or_default()
            )
        });
    }

    if let Some(msg_id) = fields.msg_id
        && !is_integer(msg_id)
    {
        cx.record_violation(now, node, ViolationKind::InvalidId, || {
            format!(
                "replied `{}`; expected `msg_id` to be an integer or absent, found {}",
                excerpt(body, MAX_QUOTED_MESSAGE),
                excerpt(msg_id.get(), MAX_QUOTED_FIELD)
            )
        });
    }
}
