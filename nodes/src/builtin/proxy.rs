//! A node for the `lin-kv` workload that forwards every request to the `lin-kv` service.
//!
//! ```text
//!   c4 ─ write ─► n1 ─ write ─► lin-kv
//!   c4 ◄ write_ok ─ n1 ◄ write_ok ┘
//! ```
//!
//! The only state is the set of pending requests. The node never retries, because a write whose
//! reply was lost has already taken effect, and repeating it could overwrite a later write.
//!
//! - Cost: two messages between the node and the service per request.
//! - Fault tolerance: tolerates kills, partitions between nodes and loss, although clients may
//!   time out. It does not tolerate duplication of messages to the service.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::value::RawValue;
use swelkie_protocol::{Message, NodeId};

use crate::node::{Context, Node};

/// The id of the backing service.
const SERVICE: &str = "lin-kv";

/// A proxy for the `lin-kv` service. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct Proxy {
    /// The pending client requests, by the `msg_id` of the forwarded request.
    pending: FxHashMap<u64, Message>,
}

/// The fields of a body, with their original text.
type Fields = BTreeMap<String, Box<RawValue>>;

impl Proxy {
    /// Sends a reply from the service to the client that is waiting for it, if any.
    fn relay_reply(&mut self, mut reply: Fields, cx: &mut Context) {
        if let Some(in_reply_to) = reply.remove("in_reply_to")
            && let Ok(msg_id) = in_reply_to.get().parse::<u64>()
            && let Some(request) = self.pending.remove(&msg_id)
        {
            cx.reply(&request, &reply);
        }
    }
}

impl Node for Proxy {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(mut fields) = message.body.parse::<Fields>() else {
            return;
        };
        fields.remove("msg_id");

        if message.src.as_str() == SERVICE {
            self.relay_reply(fields, cx);
        } else {
            let msg_id = cx.request(&SERVICE.into(), &fields);
            self.pending.insert(msg_id, message.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TestBench;

    #[test]
    fn forwards_request_and_relays_reply_once() {
        let mut bench = TestBench::new(Proxy::default());
        let forwarded = bench.receive("c1", r#"{"type":"read","key":3,"msg_id":7}"#);
        let start = r#"lin-kv {"key":3,"type":"read","msg_id":"#;
        let msg_id = forwarded[0]
            .strip_prefix(start)
            .unwrap()
            .trim_end_matches('}');
        let reply = format!(r#"{{"type":"read_ok","value":4,"in_reply_to":{msg_id}}}"#);
        assert_eq!(
            bench.receive("lin-kv", &reply),
            [r#"c1 {"type":"read_ok","value":4,"in_reply_to":7}"#]
        );
        assert!(bench.receive("lin-kv", &reply).is_empty());
    }
}
