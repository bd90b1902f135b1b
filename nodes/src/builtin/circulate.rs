//! A load generator for benchmarks that passes messages around a ring forever.
//!
//! After `init`, each node sends `window` messages to the next member. It forwards every message
//! from a member to the next member unchanged. It also serves `echo` requests, so that a run has
//! a history to check.
//!
//! - Cost: as many messages as the machine can process. With zero latency, a simulation never
//!   ends by itself.
//! - Parameters: `window`, the number of messages that each node sends initially.

use swelkie_protocol::{Body, Message, NodeId};

use super::echo::Echo;
use crate::node::{Context, Node};

/// A node that forwards messages around a ring. See the [module documentation](self).
#[derive(Debug)]
pub(crate) struct Circulate {
    window: usize,
    next: NodeId,
}

impl Circulate {
    /// Creates a node that initially sends `window` messages.
    #[must_use]
    pub(crate) fn new(window: usize) -> Circulate {
        Circulate {
            window,
            next: NodeId::default(),
        }
    }
}

impl Node for Circulate {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        let index = members.iter().position(|id| id == cx.id()).unwrap_or(0);
        self.next = members[(index + 1) % members.len()].clone();
        for number in 0..self.window {
            let text = format!(r#"{{"type":"token","message":{number}}}"#);
            cx.send_body(&self.next, Body::from_json(text.into()));
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if cx.members().contains(&message.src) {
            cx.send_body(&self.next, message.body.clone());
        } else {
            Echo.receive(message, cx);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::TestBench;

    #[test]
    fn forwards_to_next_member_unchanged() {
        let mut node = TestBench::new(Circulate::new(2));
        let token = r#"{"type":"token","message":0}"#;
        assert_eq!(node.receive("n3", token), [format!("n2 {token}")]);
        let echo = node.receive("c1", r#"{"type":"echo","echo":1,"msg_id":1}"#);
        assert_eq!(echo, [r#"c1 {"type":"echo_ok","echo":1,"in_reply_to":1}"#]);
    }
}
