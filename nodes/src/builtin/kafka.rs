//! A node for the `kafka` workload that stores its logs in the `lin-kv` service.
//!
//! ```text
//!   client         n0                         lin-kv
//!     │ send 9, c ─►│ read log/9 ─────────────►│ [a, b]
//!     │             │ cas [a, b] → [a, b, c] ──►│ ok, or a conflict: read again
//!     │◄─ offset 2 ─┤
//! ```
//!
//! Each log is a single value, so a compare-and-set appends an entry at exactly one offset or not
//! at all. The node keeps no log state, so every node serves every log.
//!
//! - Cost: two service requests per `send`, and one per log that is polled or committed. Reads and
//!   appends transfer the entire log, so logs should stay short.
//! - Fault tolerance: tolerates loss, partitions and kills. If a reply is lost, the `send` is
//!   indeterminate and is not retried.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use swelkie_protocol::{ErrorCode, Message, NodeId};

use crate::node::{Context, Node};
use crate::requests;

/// A Kafka-style log server backed by `lin-kv`. See the [module documentation](self).
#[derive(Debug, Default)]
pub struct Kafka {
    /// A seeded bug: append with `write` instead of `cas`, so two sends can get the same offset.
    blind_writes: bool,
    /// The client requests in progress, by task id.
    tasks: FxHashMap<u64, Task>,
    last_task_id: u64,
    /// The task id and log key of each pending service request, by `msg_id`.
    calls: FxHashMap<u64, (u64, String)>,
}

#[derive(Debug)]
struct Task {
    request: Message,
    operation: Request,
    /// The number of outstanding service replies.
    outstanding: usize,
    /// The results so far, by log key.
    results: BTreeMap<String, Value>,
}

/// A client request.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Request {
    Send { key: String, msg: Value },
    Poll { offsets: BTreeMap<String, usize> },
    CommitOffsets { offsets: BTreeMap<String, usize> },
    ListCommittedOffsets { keys: Vec<String> },
}

/// A request to `lin-kv`.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum ServiceRequest<'a> {
    Read {
        key: &'a str,
    },
    Write {
        key: &'a str,
        value: Value,
    },
    Cas {
        key: &'a str,
        from: Value,
        to: Value,
        create_if_not_exists: bool,
    },
}

/// A reply to a client.
#[derive(Serialize)]
#[serde(tag = "type")]
enum ClientReply<'a> {
    #[serde(rename = "send_ok")]
    Sent { offset: &'a Value },
    #[serde(rename = "poll_ok")]
    Polled { msgs: &'a BTreeMap<String, Value> },
    #[serde(rename = "commit_offsets_ok")]
    Committed,
    #[serde(rename = "list_committed_offsets_ok")]
    Listed {
        offsets: &'a BTreeMap<String, Value>,
    },
}

/// A reply from `lin-kv`.
#[derive(Deserialize)]
struct ServiceReply {
    in_reply_to: u64,
    value: Option<Value>,
    code: Option<u64>,
}

fn log_key(key: &str) -> String {
    ["log/", key].concat()
}

fn committed_key(key: &str) -> String {
    ["committed/", key].concat()
}

impl Kafka {
    /// Creates a node with a seeded bug: it overwrites concurrent appends.
    #[must_use]
    pub(crate) fn with_blind_writes() -> Kafka {
        Kafka {
            blind_writes: true,
            ..Kafka::default()
        }
    }

    /// Sends a service request on behalf of a task.
    fn call(&mut self, task: u64, key: &str, body: &ServiceRequest, cx: &mut Context) {
        let call = cx.request(&NodeId::from("lin-kv"), body);
        self.calls.insert(call, (task, key.to_owned()));
    }

    fn read(&mut self, task: u64, key: &str, service_key: &str, cx: &mut Context) {
        self.call(task, key, &ServiceRequest::Read { key: service_key }, cx);
    }

    fn start_task(&mut self, request: &Message, operation: Request, cx: &mut Context) {
        self.last_task_id += 1;
        let task = self.last_task_id;
        let outstanding = match &operation {
            Request::Send { key, .. } => {
                self.read(task, key, &log_key(key), cx);
                1
            }
            Request::Poll { offsets } => {
                for key in offsets.keys() {
                    self.read(task, key, &log_key(key), cx);
                }
                offsets.len()
            }
            Request::CommitOffsets { offsets } => {
                for (key, offset) in offsets {
                    let write = ServiceRequest::Write {
                        key: &committed_key(key),
                        value: (*offset).into(),
                    };
                    self.call(task, key, &write, cx);
                }
                offsets.len()
            }
            Request::ListCommittedOffsets { keys } => {
                for key in keys {
                    self.read(task, key, &committed_key(key), cx);
                }
                keys.len()
            }
        };
        let (request, results) = (request.clone(), BTreeMap::new());
        self.tasks.insert(
            task,
            Task {
                request,
                operation,
                outstanding,
                results,
            },
        );
        self.finish_if_done(task, cx);
    }

    /// Handles a reply from the service.
    fn on_service_reply(&mut self, reply: ServiceReply, cx: &mut Context) {
        let Some((task_id, key)) = self.calls.remove(&reply.in_reply_to) else {
            return;
        };
        let Some(task) = self.tasks.get_mut(&task_id) else {
            return;
        };
        let service_key = log_key(&key);
        match (
            &task.operation,
            reply.value,
            reply.code.map(ErrorCode::from_code),
        ) {
            (Request::Send { .. }, _, Some(ErrorCode::PreconditionFailed)) => {
                self.read(task_id, &key, &service_key, cx);
                return;
            }
            // The reply to the read: the current log, or an error if the log does not exist yet.
            (Request::Send { msg, .. }, value, code) if value.is_some() || code.is_some() => {
                let before = value.unwrap_or(Value::Null);
                let mut after = before.as_array().cloned().unwrap_or_default();
                task.results.insert(key.clone(), after.len().into());
                after.push(msg.clone());
                let change = match self.blind_writes {
                    true => ServiceRequest::Write {
                        key: &service_key,
                        value: after.into(),
                    },
                    false => ServiceRequest::Cas {
                        key: &service_key,
                        from: before,
                        to: after.into(),
                        create_if_not_exists: true,
                    },
                };
                self.call(task_id, &key, &change, cx);
                return;
            }
            (_, Some(value), _) => drop(task.results.insert(key, value)),
            _ => {}
        }
        task.outstanding -= 1;
        self.finish_if_done(task_id, cx);
    }

    /// Replies to the client if the task has no outstanding service replies.
    fn finish_if_done(&mut self, task_id: u64, cx: &mut Context) {
        if self.tasks[&task_id].outstanding > 0 {
            return;
        }
        let Task {
            request,
            operation,
            mut results,
            ..
        } = self
            .tasks
            .remove(&task_id)
            .expect("the task was looked up above");
        let body = match operation {
            Request::Send { key, .. } => ClientReply::Sent {
                offset: &results[&key],
            },
            Request::Poll { offsets } => {
                let mut entries = BTreeMap::new();
                for (key, log) in results {
                    let Value::Array(log) = log else { continue };
                    if log.len() > offsets[&key] {
                        let rest = log.into_iter().enumerate().skip(offsets[&key]);
                        let rest = rest.map(|(offset, msg)| Value::Array(vec![offset.into(), msg]));
                        entries.insert(key, rest.collect());
                    }
                }
                results = entries;
                ClientReply::Polled { msgs: &results }
            }
            Request::CommitOffsets { .. } => ClientReply::Committed,
            Request::ListCommittedOffsets { .. } => ClientReply::Listed { offsets: &results },
        };
        cx.reply(&request, &body);
    }
}

impl Node for Kafka {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if message.src.as_str() == "lin-kv"
            && let Ok(reply) = message.body.parse::<ServiceReply>()
        {
            return self.on_service_reply(reply, cx);
        }
        match message.body.parse::<Request>() {
            Ok(operation) => self.start_task(message, operation, cx),
            Err(_) => requests::unknown(cx, message),
        }
    }
}
