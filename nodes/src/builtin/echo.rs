//! A node for the `echo` workload.
//!
//! It copies the request's `echo` field into the `echo_ok` reply byte for byte.
//!
//! - Cost: one reply per request, and no messages between nodes.
//! - Fault tolerance: the node is stateless, so it tolerates all faults. A lost request gets no
//!   reply.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::{Message, NodeId};

use crate::node::{Context, Node};
use crate::requests;

/// A node that replies to `echo` with the same payload.
#[derive(Debug, Default)]
pub(crate) struct Echo;

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    msg_id: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "requests::present")]
    echo: Option<&'a RawValue>,
}

impl Node for Echo {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(request) = message.body.parse::<Request>() else {
            return requests::malformed(cx, message, "duplicate field in request");
        };
        match (&*request.kind, request.echo) {
            ("echo", Some(echo)) => {
                requests::reply(cx, message, request.msg_id, "echo_ok", ("echo", echo));
            }
            ("echo", None) => requests::malformed(cx, message, "missing field `echo`"),
            _ => requests::unknown(cx, message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TestBench;

    #[test]
    fn echoes_payload_byte_for_byte() {
        let mut node = TestBench::new(Echo);
        for echo in [
            "\"hi\"",
            "null",
            "[1, 2.50,{\"b\":1,\"a\":1}]",
            "12345678901234567890123",
        ] {
            let sent = node.receive(
                "c1",
                &format!(r#"{{"type":"echo","echo":{echo},"msg_id":7}}"#),
            );
            assert_eq!(
                sent,
                [format!(
                    r#"c1 {{"type":"echo_ok","echo":{echo},"in_reply_to":7}}"#
                )]
            );
        }
    }

    #[test]
    fn rejects_only_bad_client_requests() {
        let mut node = TestBench::new(Echo);
        let rejected = node.receive("c1", r#"{"type":"sing","msg_id":1}"#);
        assert!(rejected[0].contains(r#""code":10"#), "{rejected:?}");
        let malformed = node.receive("c1", r#"{"type":"echo","msg_id":1}"#);
        assert!(malformed[0].contains(r#""code":12"#), "{malformed:?}");
        assert!(
            node.receive("n2", r#"{"type":"sing","msg_id":1}"#)
                .is_empty()
        );
        assert!(
            node.receive("c1", r#"{"type":"sing_ok","msg_id":1,"in_reply_to":1}"#)
                .is_empty()
        );
    }
}
