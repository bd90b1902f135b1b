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
//! - Cost: two service requests per attempt at a `send`, and one per log that any other request
//!   names. Reads and appends transfer the entire log, so logs should stay short.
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
pub(crate) struct Kafka {
    append_mode: AppendMode,
    /// The client requests in progress, by task id.
    tasks: FxHashMap<u64, Task>,
    last_task_id: u64,
    /// The pending service requests, by `msg_id`.
    calls: FxHashMap<u64, Call>,
}

/// The id of the backing service.
const SERVICE: &str = "lin-kv";

/// The service request that replaces a log with a longer one.
#[derive(Clone, Copy, Debug, Default)]
enum AppendMode {
    #[default]
    CompareAndSet,
    /// A seeded bug: two sends can get the same offset.
    BlindWrite,
}

/// A pending service request.
#[derive(Debug)]
struct Call {
    task_id: u64,
    /// The client's key of the log that the request concerns.
    key: String,
    step: Step,
}

/// The purpose of a service request, which determines what its reply means.
#[derive(Debug)]
enum Step {
    /// The first step of a `send`: reading the log to which `msg` will be appended.
    ReadBeforeAppend { msg: Value },
    /// The second step of a `send`: storing the log with `msg` at `offset`.
    Append { msg: Value, offset: usize },
    /// Reading a log or a committed offset for the client.
    Read,
    /// Writing a committed offset.
    Commit,
}

/// A client request in progress.
#[derive(Debug)]
struct Task {
    request: Message,
    operation: Request,
    /// The number of keys whose last step has not finished.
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
    Polled {
        msgs: BTreeMap<String, Vec<(usize, Value)>>,
    },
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
    /// The code of an error. Our requests can fail in only two ways: a read finds no such key, or a
    /// compare-and-set conflicts.
    code: Option<u64>,
}

fn log_key(key: &str) -> String {
    ["log/", key].concat()
}

fn committed_key(key: &str) -> String {
    ["committed/", key].concat()
}

/// Returns the offsets and messages of each log, starting at its entry in `offsets`. Omits the
/// logs that have no such messages.
fn polled_entries(
    logs: BTreeMap<String, Value>,
    offsets: &BTreeMap<String, usize>,
) -> BTreeMap<String, Vec<(usize, Value)>> {
    let mut polled = BTreeMap::new();
    for (key, log) in logs {
        let Value::Array(msgs) = log else { continue };
        let entries: Vec<_> = msgs.into_iter().enumerate().skip(offsets[&key]).collect();
        if !entries.is_empty() {
            polled.insert(key, entries);
        }
    }
    polled
}

impl Kafka {
    /// Creates a node with a seeded bug: it overwrites concurrent appends.
    #[must_use]
    pub(crate) fn with_blind_writes() -> Kafka {
        Kafka {
            append_mode: AppendMode::BlindWrite,
            ..Kafka::default()
        }
    }

    /// Sends a service request on behalf of a task.
    fn call(
        &mut self,
        task_id: u64,
        key: &str,
        step: Step,
        request: &ServiceRequest,
        cx: &mut Context,
    ) {
        let msg_id = cx.request(&SERVICE.into(), request);
        let key = key.to_owned();
        self.calls.insert(msg_id, Call { task_id, key, step });
    }

    fn read_log(&mut self, task_id: u64, key: &str, step: Step, cx: &mut Context) {
        let read = ServiceRequest::Read { key: &log_key(key) };
        self.call(task_id, key, step, &read, cx);
    }

    fn start_task(&mut self, request: &Message, operation: Request, cx: &mut Context) {
        self.last_task_id += 1;
        let task_id = self.last_task_id;

        let outstanding = self.send_first_calls(task_id, &operation, cx);
        let task = Task {
            request: request.clone(),
            operation,
            outstanding,
            results: BTreeMap::new(),
        };
        self.tasks.insert(task_id, task);

        // A request without keys needs no service request.
        self.finish_if_done(task_id, cx);
    }

    /// Sends one service request for each key of `operation`, and returns their number.
    fn send_first_calls(&mut self, task_id: u64, operation: &Request, cx: &mut Context) -> usize {
        match operation {
            Request::Send { key, msg } => {
                let step = Step::ReadBeforeAppend { msg: msg.clone() };
                self.read_log(task_id, key, step, cx);
                1
            }
            Request::Poll { offsets } => {
                for key in offsets.keys() {
                    self.read_log(task_id, key, Step::Read, cx);
                }
                offsets.len()
            }
            Request::CommitOffsets { offsets } => {
                for (key, &offset) in offsets {
                    let write = ServiceRequest::Write {
                        key: &committed_key(key),
                        value: offset.into(),
                    };
                    self.call(task_id, key, Step::Commit, &write, cx);
                }
                offsets.len()
            }
            Request::ListCommittedOffsets { keys } => {
                for key in keys {
                    let read = ServiceRequest::Read {
                        key: &committed_key(key),
                    };
                    self.call(task_id, key, Step::Read, &read, cx);
                }
                keys.len()
            }
        }
    }

    /// Continues a task after the service has replied to one of its requests.
    fn on_service_reply(&mut self, reply: ServiceReply, cx: &mut Context) {
        // Ignore a reply that nothing waits for, such as a duplicate.
        let Some(Call { task_id, key, step }) = self.calls.remove(&reply.in_reply_to) else {
            return;
        };
        let error = reply.code.map(ErrorCode::from_code);

        // A read has no value if its key does not exist yet.
        match step {
            Step::ReadBeforeAppend { msg } => {
                let log = reply.value.unwrap_or(Value::Null);
                self.append(task_id, &key, log, msg, cx);
            }
            // Another append came first, so start again.
            Step::Append { msg, .. } if error == Some(ErrorCode::PreconditionFailed) => {
                self.read_log(task_id, &key, Step::ReadBeforeAppend { msg }, cx);
            }
            Step::Append { offset, .. } => self.finish_key(task_id, key, Some(offset.into()), cx),
            Step::Read => self.finish_key(task_id, key, reply.value, cx),
            Step::Commit => self.finish_key(task_id, key, None, cx),
        }
    }

    /// Asks the service to replace `log`, which is null if it does not exist, with one that ends
    /// with `msg`.
    fn append(&mut self, task_id: u64, key: &str, log: Value, msg: Value, cx: &mut Context) {
        let mut extended = log.as_array().cloned().unwrap_or_default();
        let offset = extended.len();
        extended.push(msg.clone());

        let service_key = log_key(key);
        let request = match self.append_mode {
            AppendMode::CompareAndSet => ServiceRequest::Cas {
                key: &service_key,
                from: log,
                to: extended.into(),
                create_if_not_exists: true,
            },
            AppendMode::BlindWrite => ServiceRequest::Write {
                key: &service_key,
                value: extended.into(),
            },
        };
        self.call(task_id, key, Step::Append { msg, offset }, &request, cx);
    }

    /// Records that a task has finished its last step for `key`.
    fn finish_key(&mut self, task_id: u64, key: String, result: Option<Value>, cx: &mut Context) {
        let task = self
            .tasks
            .get_mut(&task_id)
            .expect("a task outlives its calls");
        if let Some(result) = result {
            task.results.insert(key, result);
        }
        task.outstanding -= 1;
        self.finish_if_done(task_id, cx);
    }

    /// Replies to the client if the task has no outstanding keys.
    fn finish_if_done(&mut self, task_id: u64, cx: &mut Context) {
        if self.tasks[&task_id].outstanding > 0 {
            return;
        }
        let task = self
            .tasks
            .remove(&task_id)
            .expect("the task was looked up above");

        let reply = match task.operation {
            Request::Send { key, .. } => ClientReply::Sent {
                offset: &task.results[&key],
            },
            Request::Poll { offsets } => ClientReply::Polled {
                msgs: polled_entries(task.results, &offsets),
            },
            Request::CommitOffsets { .. } => ClientReply::Committed,
            Request::ListCommittedOffsets { .. } => ClientReply::Listed {
                offsets: &task.results,
            },
        };
        cx.reply(&task.request, &reply);
    }
}

impl Node for Kafka {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if message.src.as_str() == SERVICE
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
