//! Handles the operator action `add-node`. A *spare* is a node that runs from the start but is not
//! yet a member, and it exchanges no gossip until it has been added.
//!
//! ```text
//!   operator ─ add-node ─► member ─ admit ─► spare ─ add-node_ok ─► operator
//! ```

use serde::{Deserialize, Serialize};
use serde_json::json;
use swelkie_protocol::{Message, NodeId};

use super::{NodeState, StoredLine};
use crate::node::Context;

#[derive(Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
enum Admission {
    AddNode { node: NodeId, msg_id: u64 },
    Admit { operator: NodeId, request: u64 },
}

impl NodeState {
    /// Handles `message` if it is a step of `add-node`. Returns `true` if it was.
    pub(super) fn on_admission(&mut self, message: &Message, cx: &mut Context) -> bool {
        match message.body.parse() {
            Ok(Admission::AddNode { node, msg_id }) => {
                cx.send(
                    &node,
                    &Admission::Admit {
                        operator: message.src.clone(),
                        request: msg_id,
                    },
                );
            }
            Ok(Admission::Admit { operator, request }) => {
                self.is_spare = false;
                cx.store(&StoredLine::Admitted);
                cx.sync();
                cx.send(
                    &operator,
                    &json!({"type": "add-node_ok", "in_reply_to": request}),
                );
            }
            Err(_) => return false,
        }
        true
    }
}
