//! What else is in a good reply.
//!
//! The reference checks good replies against a schema: a type, one field of the workload's,
//! `in_reply_to` and perhaps a `msg_id`, both integers. Anything else fails the operation
//! there. Here it is told and changes nothing.

use swelkie_protocol::Time;
use swelkie_protocol::text::excerpt;
use swelkie_workloads::ReplyFields;

use crate::messaging::wire::is_integer;
use crate::{Engine, Offence, Packet, Payload};

impl Engine {
    /// Charges the node with what the reference would refuse in a good reply, of which the
    /// workload lists the field `listed`.
    pub(crate) fn compare(
        &mut self,
        now: Time,
        packet: &Packet<Payload>,
        fields: &ReplyFields,
        listed: Option<&str>,
    ) {
        let node = packet.src.index();
        let name = &self.config.nodes[node];
        let shown = || excerpt(packet.payload.body.as_bytes(), 120);
        let mut others = fields.others.iter().map(|(name, _)| name);
        if let Some(other) = others.find(|other| Some(&***other) != listed) {
            self.conduct.charge(Offence::ExtraField, node, now, || {
                let kind = fields.kind().unwrap_or_default();
                let other = excerpt(other.as_bytes(), 60);
                format!(
                    "{name} answered `{}`; a {kind} has no field `{other}`",
                    shown()
                )
            });
        }
        if let Some(id) = fields.msg_id.filter(|id| !is_integer(id)) {
            self.conduct.charge(Offence::OddId, node, now, || {
                let id = excerpt(id.get().as_bytes(), 60);
                format!(
                    "{name} answered `{}`; a msg_id is an integer or missing, not {id}",
                    shown()
                )
            });
        }
    }
}
