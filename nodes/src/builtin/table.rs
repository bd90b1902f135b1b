//! A node for the `bank` and `queue` workloads, which keeps a table of integers in one value of the
//! `lin-kv` service.
//!
//! The rows of a bank are its accounts, and those of a queue are its positions. Each request reads
//! the table, and commits its changes with a `cas`. After a conflict, it starts over, up to a
//! limited number of times.
//!
//! Under `read-committed`, a retry writes the rows that the first attempt computed from its
//! outdated read. An SQL transaction that selects and then updates has the same flaw. A bank then
//! creates or destroys money, and a queue loses and repeats items.
//!
//! - Cost: four messages with `lin-kv` per attempt at a change. They contain the entire table.
//! - Fault tolerance: tolerates kills, partitions between nodes and loss, although clients may
//!   time out. It does not tolerate duplication of messages to the service.
//! - Parameters: `isolation`, either `serializable` (the default) or `read-committed`.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::{Value, json};
use swelkie_protocol::{ErrorCode, Message, NodeId};

use super::transactions::Isolation;
use crate::node::{Context, Node};
use crate::requests;

const SERVICE: &str = "lin-kv";
const KEY: &str = "table";
/// The number of conflicts after which a request is rejected, so that its client gets an answer.
const MAX_CONFLICTS: u32 = 5;

type Rows = BTreeMap<u64, i64>;

/// A bank or a queue backed by `lin-kv`. See the [module documentation](self).
#[derive(Debug)]
pub(crate) struct Table {
    isolation: Isolation,
    /// The rows before the first commit.
    initial: Rows,
    /// The transactions that are waiting for the service, by the `msg_id` of their request.
    pending: FxHashMap<u64, Transaction>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Request {
    Transfer {
        from: u64,
        to: u64,
        amount: u32,
    },
    Read,
    Enqueue {
        item: i64,
    },
    Dequeue,
    #[serde(other)]
    Unknown,
}

#[derive(Debug)]
struct Transaction {
    message: Message,
    request: Request,
    /// The writes and the reply that were last computed. Under `read-committed`, only the first
    /// attempt computes them.
    effect: Option<Execution>,
    conflicts: u32,
}

#[derive(Debug)]
struct Execution {
    /// The new value of each changed row, or `None` to delete the row.
    writes: Vec<(u64, Option<i64>)>,
    reply: Value,
}

#[derive(Deserialize)]
struct ServiceReply {
    r#type: String,
    in_reply_to: u64,
    value: Option<Rows>,
    code: Option<u64>,
}

impl Request {
    /// Returns the effect of the request on `rows`, or `None` if the rows do not permit it.
    fn execute(self, rows: &Rows) -> Option<Execution> {
        let mut writes = Vec::new();
        let reply = match self {
            Request::Transfer { from, to, amount } => {
                let debited = rows.get(&from)? - i64::from(amount);
                let credited = rows.get(&to)? + i64::from(amount);
                if debited < 0 || from == to {
                    return None;
                }
                writes.extend([(from, Some(debited)), (to, Some(credited))]);
                json!({"type": "transfer_ok"})
            }
            Request::Read => json!({"type": "read_ok", "balances": rows}),
            Request::Enqueue { item } => {
                let tail = rows.last_key_value().map_or(0, |(last, _)| last + 1);
                writes.push((tail, Some(item)));
                json!({"type": "enqueue_ok"})
            }
            Request::Dequeue => {
                let head = rows.first_key_value();
                writes.extend(head.map(|(&position, _)| (position, None)));
                json!({"type": "dequeue_ok", "item": head.map(|(_, item)| item)})
            }
            Request::Unknown => return None,
        };
        Some(Execution { writes, reply })
    }
}

impl Table {
    /// Creates a bank with the accounts that the `bank` workload expects: five, with 20 in each.
    pub(crate) fn bank(isolation: Isolation) -> Table {
        Table {
            initial: (0..5).map(|account| (account, 20)).collect(),
            ..Table::queue(isolation)
        }
    }

    /// Creates an empty queue.
    pub(crate) fn queue(isolation: Isolation) -> Table {
        Table {
            isolation,
            initial: Rows::new(),
            pending: FxHashMap::default(),
        }
    }

    fn read(&mut self, transaction: Transaction, cx: &mut Context) {
        let msg_id = cx.request(&SERVICE.into(), &json!({"type": "read", "key": KEY}));
        self.pending.insert(msg_id, transaction);
    }

    /// Executes a transaction on `rows`, then commits it if it wrote anything.
    fn execute(&mut self, mut transaction: Transaction, rows: &Rows, cx: &mut Context) {
        if transaction.effect.is_none() || self.isolation == Isolation::Serializable {
            transaction.effect = transaction.request.execute(rows);
        }
        let Some(effect) = &transaction.effect else {
            let text = "the accounts do not permit this transfer";
            return cx.error(&transaction.message, ErrorCode::PreconditionFailed, text);
        };
        if effect.writes.is_empty() {
            return cx.reply(&transaction.message, &effect.reply);
        }

        let mut updated = rows.clone();
        for &(row, value) in &effect.writes {
            match value {
                Some(value) => updated.insert(row, value),
                None => updated.remove(&row),
            };
        }
        let commit = json!({
            "type": "cas", "key": KEY, "from": rows, "to": updated, "create_if_not_exists": true,
        });
        let msg_id = cx.request(&SERVICE.into(), &commit);
        self.pending.insert(msg_id, transaction);
    }

    fn on_service_reply(&mut self, reply: ServiceReply, cx: &mut Context) {
        let Some(mut transaction) = self.pending.remove(&reply.in_reply_to) else {
            return;
        };

        let error = reply.code.map(ErrorCode::from_code);
        if let Some(rows) = reply.value {
            self.execute(transaction, &rows, cx);
        } else if error == Some(ErrorCode::KeyDoesNotExist) {
            self.execute(transaction, &self.initial.clone(), cx);
        } else if error == Some(ErrorCode::PreconditionFailed) {
            transaction.conflicts += 1;
            if transaction.conflicts == MAX_CONFLICTS {
                return cx.error(
                    &transaction.message,
                    ErrorCode::TxnConflict,
                    "too many conflicts",
                );
            }
            self.read(transaction, cx);
        } else if reply.r#type == "cas_ok"
            && let Some(effect) = &transaction.effect
        {
            cx.reply(&transaction.message, &effect.reply);
        }
    }
}

impl Node for Table {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if message.src.as_str() == SERVICE {
            if let Ok(reply) = message.body.parse() {
                self.on_service_reply(reply, cx);
            }
            return;
        }

        match message.body.parse() {
            Ok(Request::Unknown) => requests::unknown(cx, message),
            Ok(request) => {
                let transaction = Transaction {
                    message: message.clone(),
                    request,
                    effect: None,
                    conflicts: 0,
                };
                self.read(transaction, cx);
            }
            Err(error) => requests::malformed(cx, message, &error.to_string()),
        }
    }
}
