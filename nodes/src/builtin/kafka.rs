//! Logs kept in the service `lin-kv`, so that every node shows all of them.
//!
//! ```text
//!   client         n0                         lin-kv
//!     │ send 9, c ─►│ read log/9 ─────────────►│ [a, b]
//!     │             │ cas [a, b] → [a, b, c] ──►│ ok; or somebody was faster: read again
//!     │◄─ offset 2 ─┤
//! ```
//!
//! - Idea: a log is one value, so a compare-and-set appends one message at one place or not
//!   at all. Nothing is kept in the node.
//! - Cost: two messages to the service per message sent, one per log polled or committed;
//!   each carries the whole log, so logs should stay short.
//! - Survives loss, cuts and kills: a client whose answer is lost does not know whether its
//!   message was stored, and nobody sends it twice.
//! - Parameters: none.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use swelkie_protocol::{ErrorCode, Message, NodeId};

use crate::node::{Context, Node};
use crate::requests;

/// The log node. See the module.
#[derive(Debug, Default)]
pub struct Kafka {
    /// Writes without comparing: two nodes may then put their messages at one offset.
    careless: bool,
    /// What clients wait for, by number.
    tasks: FxHashMap<u64, Task>,
    last: u64,
    /// By `msg_id` of a request to the service: the task it is for, and the log.
    calls: FxHashMap<u64, (u64, String)>,
}

#[derive(Debug)]
struct Task {
    request: Message,
    asked: Request,
    /// How many answers of the service are missing.
    missing: usize,
    /// What they said so far, by log.
    found: BTreeMap<String, Value>,
}

/// What a client asks.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Request {
    Send { key: String, msg: Value },
    Poll { offsets: BTreeMap<String, usize> },
    CommitOffsets { offsets: BTreeMap<String, usize> },
    ListCommittedOffsets { keys: Vec<String> },
}

/// What the service is asked.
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

/// What a client is answered.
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

/// What the service answers.
#[derive(Deserialize)]
struct StoreReply {
    in_reply_to: u64,
    value: Option<Value>,
    code: Option<u64>,
}

fn log(key: &str) -> String {
    ["log/", key].concat()
}

fn committed(key: &str) -> String {
    ["committed/", key].concat()
}

impl Kafka {
    /// One that overwrites what others appended in the meantime.
    #[must_use]
    pub fn careless() -> Kafka {
        Kafka {
            careless: true,
            ..Kafka::default()
        }
    }

    /// Asks the service something for a task.
    fn call(&mut self, task: u64, key: &str, body: &ServiceRequest, cx: &mut Context) {
        let call = cx.request(&NodeId::from("lin-kv"), body);
        self.calls.insert(call, (task, key.to_owned()));
    }

    fn read(&mut self, task: u64, key: &str, place: &str, cx: &mut Context) {
        self.call(task, key, &ServiceRequest::Read { key: place }, cx);
    }

    fn begin(&mut self, request: &Message, asked: Request, cx: &mut Context) {
        self.last += 1;
        let task = self.last;
        let missing = match &asked {
            Request::Send { key, .. } => {
                self.read(task, key, &log(key), cx);
                1
            }
            Request::Poll { offsets } => {
                for key in offsets.keys() {
                    self.read(task, key, &log(key), cx);
                }
                offsets.len()
            }
            Request::CommitOffsets { offsets } => {
                for (key, offset) in offsets {
                    let write = ServiceRequest::Write {
                        key: &committed(key),
                        value: (*offset).into(),
                    };
                    self.call(task, key, &write, cx);
                }
                offsets.len()
            }
            Request::ListCommittedOffsets { keys } => {
                for key in keys {
                    self.read(task, key, &committed(key), cx);
                }
                keys.len()
            }
        };
        let (request, found) = (request.clone(), BTreeMap::new());
        self.tasks.insert(
            task,
            Task {
                request,
                asked,
                missing,
                found,
            },
        );
        self.finish(task, cx);
    }

    /// An answer of the service.
    fn hear(&mut self, reply: StoreReply, cx: &mut Context) {
        let Some((number, key)) = self.calls.remove(&reply.in_reply_to) else {
            return;
        };
        let Some(task) = self.tasks.get_mut(&number) else {
            return;
        };
        let place = log(&key);
        match (
            &task.asked,
            reply.value,
            reply.code.map(ErrorCode::from_code),
        ) {
            (Request::Send { .. }, _, Some(ErrorCode::PreconditionFailed)) => {
                self.read(number, &key, &place, cx);
                return;
            }
            // What was read is the log as it stands; without it there is none yet.
            (Request::Send { msg, .. }, value, code) if value.is_some() || code.is_some() => {
                let before = value.unwrap_or(Value::Null);
                let mut after = before.as_array().cloned().unwrap_or_default();
                task.found.insert(key.clone(), after.len().into());
                after.push(msg.clone());
                let change = match self.careless {
                    true => ServiceRequest::Write {
                        key: &place,
                        value: after.into(),
                    },
                    false => ServiceRequest::Cas {
                        key: &place,
                        from: before,
                        to: after.into(),
                        create_if_not_exists: true,
                    },
                };
                self.call(number, &key, &change, cx);
                return;
            }
            (_, Some(value), _) => drop(task.found.insert(key, value)),
            _ => {}
        }
        task.missing -= 1;
        self.finish(number, cx);
    }

    /// Answers the client when nothing is missing any more.
    fn finish(&mut self, number: u64, cx: &mut Context) {
        if self.tasks[&number].missing > 0 {
            return;
        }
        let Task {
            request,
            asked,
            mut found,
            ..
        } = self.tasks.remove(&number).expect("just seen");
        let body = match asked {
            Request::Send { key, .. } => ClientReply::Sent {
                offset: &found[&key],
            },
            Request::Poll { offsets } => {
                let mut shown = BTreeMap::new();
                for (key, log) in found {
                    let Value::Array(log) = log else { continue };
                    if log.len() > offsets[&key] {
                        let rest = log.into_iter().enumerate().skip(offsets[&key]);
                        let rest = rest.map(|(offset, msg)| Value::Array(vec![offset.into(), msg]));
                        shown.insert(key, rest.collect());
                    }
                }
                found = shown;
                ClientReply::Polled { msgs: &found }
            }
            Request::CommitOffsets { .. } => ClientReply::Committed,
            Request::ListCommittedOffsets { .. } => ClientReply::Listed { offsets: &found },
        };
        cx.reply(&request, &body);
    }
}

impl Node for Kafka {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if message.src.as_str() == "lin-kv"
            && let Ok(reply) = message.body.parse::<StoreReply>()
        {
            return self.hear(reply, cx);
        }
        match message.body.parse::<Request>() {
            Ok(asked) => self.begin(message, asked, cx),
            Err(_) => requests::unknown(cx, message),
        }
    }
}
