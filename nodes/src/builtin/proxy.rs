//! `lin-kv` by asking the service of that name for everything.
//!
//! ```text
//!   c4 ─ write ─► n1 ─ write ─► lin-kv
//!   c4 ◄ write_ok ─ n1 ◄ write_ok ┘
//! ```
//!
//! - Idea: the node keeps nothing but who asked what. It tries nothing twice: a write whose answer
//!   was lost has happened, and to repeat it later would undo what came between.
//! - Cost: two messages per request.
//! - Survives kills, cuts between nodes and loss: a client may wait in vain, which is allowed.
//!   Does not survive duplicates on the way to the service.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::value::RawValue;
use swelkie_protocol::{Message, NodeId};

use crate::node::{Context, Node};

/// The service that knows.
const SERVICE: &str = "lin-kv";

/// The proxy node. See the module.
#[derive(Debug, Default)]
pub struct Proxy {
    /// What clients asked, by the `msg_id` with which the service was asked the same.
    asked: FxHashMap<u64, Message>,
}

impl Node for Proxy {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(mut fields) = message.body.parse::<BTreeMap<String, Box<RawValue>>>() else {
            return;
        };
        fields.remove("msg_id");
        if message.src.as_str() != SERVICE {
            let number = cx.request(&SERVICE.into(), &fields);
            self.asked.insert(number, message.clone());
            return;
        }
        let number = fields.remove("in_reply_to");
        let number = number.and_then(|number| number.get().parse().ok());
        if let Some(request) = number.and_then(|number: u64| self.asked.remove(&number)) {
            cx.reply(&request, &fields);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Bench;

    #[test]
    fn a_request_goes_to_the_service_and_its_answer_to_the_client_once() {
        let mut bench = Bench::new(Proxy::default());
        let asked = bench.receive("c1", r#"{"type":"read","key":3,"msg_id":7}"#);
        let start = r#"lin-kv {"key":3,"type":"read","msg_id":"#;
        let number = asked[0].strip_prefix(start).unwrap().trim_end_matches('}');
        let answer = format!(r#"{{"type":"read_ok","value":4,"in_reply_to":{number}}}"#);
        assert_eq!(
            bench.receive("lin-kv", &answer),
            [r#"c1 {"type":"read_ok","value":4,"in_reply_to":7}"#]
        );
        assert!(bench.receive("lin-kv", &answer).is_empty());
    }
}
