//! Checks successful replies against Maelstrom's schema.
//!
//! Maelstrom allows only `type`, the workload's result field, an integer `in_reply_to` and an
//! optional integer `msg_id`, and fails the operation otherwise. Swelkie records a protocol
//! violation but accepts the reply.

use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use swelkie_workloads::ReplyFields;

use crate::messaging::wire::is_integer;
use crate::{Engine, Packet, Payload, ViolationKind};

impl Engine {
    /// Records the ways in which a successful reply deviates from Maelstrom's schema.
    /// `result_field` is the field that the workload defines for this reply, if any.
    pub(crate) fn check_reply_schema(
        &mut self,
        now: Time,
        packet: &Packet<Payload>,
        fields: &ReplyFields,
        result_field: Option<&str>,
    ) {
        let node = packet.src.index();
        let name = &self.config.nodes[node];
        let snippet = || excerpt(packet.payload.body.as_bytes(), 120);
        let mut others = fields.others.iter().map(|(name, _)| name);
        if let Some(other) = others.find(|other| Some(&***other) != result_field) {
            self.violations
                .record(ViolationKind::ExtraField, node, now, || {
                    let kind = fields.kind().unwrap_or_default();
                    let other = excerpt(other.as_bytes(), 60);
                    format!(
                        "{name} replied `{}`; unexpected field `{other}` in a {kind}",
                        snippet()
                    )
                });
        }
        if let Some(id) = fields.msg_id.filter(|id| !is_integer(id)) {
            self.violations.record(ViolationKind::InvalidId, node, now, || {
                let id = excerpt(id.get().as_bytes(), 60);
                format!(
                    "{name} replied `{}`; expected `msg_id` to be an integer or absent, found {id}",
                    snippet()
                )
            });
        }
    }
}
