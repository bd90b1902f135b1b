//! Transactions on a database that is one value in `lin-kv`.
//!
//! ```text
//!   client ── txn ──► n1 ── read root ──────► lin-kv
//!                        ◄─ {"8":[1,2]} ─────
//!                        runs the transaction on it
//!                        ── cas root to … ──► lin-kv     refused if another was faster:
//!          ◄─ txn_ok ──  ◄─ cas_ok ──────────            it reads the root and runs again
//! ```
//!
//! - Idea: whoever replaces the root has seen all that was there, so transactions happen one
//!   after the other, each at the moment of its `cas`. `read-committed` differs in one thing:
//!   when it runs again, reads keep what they saw at first. They saw what was committed, but
//!   the writes land on a newer database: updates get lost, and sums do not add up.
//! - Cost: four messages with `lin-kv` per transaction and two more each time another was
//!   faster, as large as the database.
//! - Survives loss between nodes, cuts and kills: nodes hold nothing, and never talk to each
//!   other.
//! - Parameters: `isolation` (serializable) or read-committed.

use std::borrow::Cow;
use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{ErrorCode, Message, NodeId};

use crate::node::{Context, Node};
use crate::requests;

/// How transactions are kept apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// As if one ran after the other.
    Serializable,
    /// Reads show what was committed, at some time.
    ReadCommitted,
    /// Deliberately broken: the root is written, whatever it has become.
    None,
}

/// The node. See the module.
#[derive(Debug)]
pub struct Transactions {
    isolation: Isolation,
    /// What waits for an answer of the service, by the number of the request.
    running: FxHashMap<u64, Running>,
}

/// A step: name, key, value.
type Step = (String, Box<RawValue>, Box<RawValue>);

/// Values by the text of their keys.
type Database = BTreeMap<String, Box<RawValue>>;

#[derive(Debug)]
struct Running {
    request: Message,
    /// With what reads saw, once it has run.
    steps: Vec<Step>,
    /// It has run before.
    again: bool,
}

#[derive(Deserialize)]
struct TransactionFields<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    in_reply_to: Option<u64>,
    txn: Option<Vec<Step>>,
    /// What a read of the root found.
    #[serde(borrow)]
    value: Option<&'a RawValue>,
}

/// A request to the service.
#[derive(Serialize)]
struct ServiceRequest<'a> {
    r#type: &'static str,
    key: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'a Database>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<&'a Database>,
    create_if_not_exists: bool,
}

const READ: ServiceRequest = ServiceRequest {
    r#type: "read",
    key: "root",
    value: None,
    from: None,
    to: None,
    create_if_not_exists: false,
};

#[derive(Serialize)]
struct TransactionResult<'a> {
    r#type: &'static str,
    txn: &'a [Step],
}

impl Transactions {
    /// With this isolation.
    #[must_use]
    pub fn new(isolation: Isolation) -> Transactions {
        Transactions {
            isolation,
            running: FxHashMap::default(),
        }
    }

    fn ask(&mut self, ask: &ServiceRequest, running: Running, cx: &mut Context) {
        let number = cx.request(&"lin-kv".into(), ask);
        self.running.insert(number, running);
    }

    /// Runs a transaction on what the root is now.
    fn run(&mut self, mut running: Running, root: Option<&RawValue>, cx: &mut Context) {
        let mut database = match root.map(|root| serde_json::from_str(root.get())) {
            None => Database::new(),
            Some(Ok(database)) => database,
            Some(Err(_)) => return cx.error(&running.request, ErrorCode::Abort, "no database"),
        };
        let keeps = running.again && self.isolation == Isolation::ReadCommitted;
        let mut written = FxHashSet::default();
        for (name, key, value) in &mut running.steps {
            let key = key.get().to_owned();
            let held = database.get(&key);
            match &**name {
                "r" if keeps && !written.contains(&key) => {}
                "r" => *value = held.cloned().unwrap_or_else(|| raw("null".to_owned())),
                "append" => {
                    let list = held.map_or("[]", |list| list.get()).trim_end_matches(']');
                    let comma = if list == "[" { "" } else { "," };
                    let list = raw(format!("{list}{comma}{}]", value.get()));
                    database.insert(key.clone(), list);
                    written.insert(key);
                }
                _ => {
                    database.insert(key.clone(), value.clone());
                    written.insert(key);
                }
            }
        }
        running.again = true;
        if written.is_empty() {
            return answer(&running, cx);
        }
        let ask = match self.isolation {
            Isolation::None => ServiceRequest {
                r#type: "write",
                value: Some(&database),
                ..READ
            },
            _ => ServiceRequest {
                r#type: "cas",
                from: root,
                to: Some(&database),
                create_if_not_exists: true,
                ..READ
            },
        };
        self.ask(&ask, running, cx);
    }
}

fn raw(json: String) -> Box<RawValue> {
    RawValue::from_string(json).expect("joined from JSON")
}

fn answer(running: &Running, cx: &mut Context) {
    let done = TransactionResult {
        r#type: "txn_ok",
        txn: &running.steps,
    };
    cx.reply(&running.request, &done);
}

impl Node for Transactions {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(body) = message.body.parse::<TransactionFields>() else {
            return requests::malformed(
                cx,
                message,
                "txn wants a list of steps, each a name, a key and a value",
            );
        };
        if let Some(number) = body.in_reply_to {
            let Some(running) = self.running.remove(&number) else {
                return;
            };
            return match &*body.kind {
                "cas_ok" | "write_ok" => answer(&running, cx),
                "read_ok" => self.run(running, body.value, cx),
                // There is no root yet.
                _ if !running.again => self.run(running, None, cx),
                // Another was faster.
                _ => self.ask(&READ, running, cx),
            };
        }
        match (&*body.kind, body.txn) {
            ("txn", Some(steps)) => {
                let running = Running {
                    request: message.clone(),
                    steps,
                    again: false,
                };
                self.ask(&READ, running, cx);
            }
            ("txn", None) => requests::malformed(cx, message, "txn wants a field `txn`"),
            _ => requests::unknown(cx, message),
        }
    }
}
