//! The state machine, which is also the content of a snapshot.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::message::{Entry, Offsets, Operation, Position};
use crate::variant::Variant;

/// The latest applied request of a client.
#[derive(Clone, Serialize, Deserialize)]
struct Session {
    msg_id: u64,
    reply: Value,
}

/// The result of applying all entries up to `applied`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    /// The last applied entry. Entries are applied as soon as they are known to be committed.
    pub(crate) applied: Position,
    /// The messages of each key. The offset of a message is its index.
    messages: BTreeMap<String, Vec<Value>>,
    committed_offsets: Offsets,
    sessions: BTreeMap<String, Session>,
}

impl State {
    /// Applies the next entry, unless it repeats a request. Returns the body of the reply, or `None`
    /// if the client has moved on to a later request.
    pub(crate) fn apply(&mut self, entry: &Entry) -> Option<Value> {
        self.applied = Position {
            index: self.applied.index + 1,
            epoch: entry.epoch,
        };

        let client = &entry.command.client;
        let request = &entry.command.request;
        match self.sessions.get(client) {
            Some(session) if session.msg_id > request.msg_id => return None,
            Some(session) if session.msg_id == request.msg_id => {
                return Some(session.reply.clone());
            }
            _ => {}
        }

        let reply = self.execute(&request.operation);
        let session = Session {
            msg_id: request.msg_id,
            reply: reply.clone(),
        };
        self.sessions.insert(client.clone(), session);
        Some(reply)
    }

    /// Executes an operation, and returns the body of the reply.
    pub(crate) fn execute(&mut self, operation: &Operation) -> Value {
        match operation {
            Operation::Send { key, msg } => {
                let messages = self.messages.entry(key.clone()).or_default();
                messages.push(msg.clone());
                json!({"type": "send_ok", "offset": messages.len() - 1})
            }
            Operation::CommitOffsets { offsets } => {
                for (key, &offset) in offsets {
                    let committed = self.committed_offsets.entry(key.clone()).or_default();
                    *committed = offset.max(*committed);
                }
                json!({"type": "commit_offsets_ok"})
            }
            Operation::Poll { offsets } => {
                let messages: BTreeMap<_, _> = offsets
                    .iter()
                    .map(|(key, &offset)| (key, self.messages_from(key, offset)))
                    .collect();
                json!({"type": "poll_ok", "msgs": messages})
            }
            Operation::ListCommittedOffsets { keys } => {
                let offsets: BTreeMap<_, _> = keys
                    .iter()
                    .filter_map(|key| self.committed_offsets.get_key_value(key))
                    .collect();
                json!({"type": "list_committed_offsets_ok", "offsets": offsets})
            }
        }
    }

    /// Returns a copy to store or to send.
    pub(crate) fn snapshot(&self, variant: Variant) -> State {
        let mut snapshot = self.clone();
        if variant == Variant::SnapshotWithoutSessions {
            snapshot.sessions.clear();
        }
        snapshot
    }

    fn messages_from(&self, key: &str, offset: usize) -> Vec<(usize, &Value)> {
        let messages = self.messages.get(key).into_iter().flatten();
        messages.enumerate().skip(offset).collect()
    }
}
