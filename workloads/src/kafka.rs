//! `kafka`: logs that clients append to and read from where they left off.
//!
//! ```text
//!   client                         node
//!     │ assign ["9"] ── list_committed_offsets {keys} ─► {offsets: {"9": 3}}   goes on at 4
//!     │ poll ────────── poll {offsets: {"9": 4}} ──────► {msgs: {"9": [[4, a], [5, b]]}}
//!     │      ────────── commit_offsets {"9": 5} ───────► ok
//!     │ send ────────── send {key, msg} ───────────────► {offset: 6}
//!     │ crash: forgets all this and goes on as another client
//! ```
//!
//! A client resumes after a reported offset only if some client has sent a commit at or above it.
//! Otherwise, and when `assign` fails, it reads its new keys from offset 0.
//!
//! In the end a new client of each node reads every log from its beginning, until it has
//! seen all that was acknowledged or is shown nothing more.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::{NEVER_SUCCEEDED, Role};
use swelkie_checkers::logs::{self, Shown};
use swelkie_checkers::{Elements, History, Operation, Outcome, Phase, Value, Verdict, stats};
use swelkie_protocol::Body;
use swelkie_protocol::text::{counted, short};

use crate::keys::{KeyRange, Keys};
use crate::recorded::Schema;
use crate::reply::{Form, ReplyFields};
use crate::workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};

/// One in so many operations makes a client forget, and one in so many assigns keys anew.
const CRASHES: u32 = 100;
const ASSIGNMENTS: u32 = 32;

pub(crate) const OPERATIONS: [&str; 4] = ["send", "poll", "assign", "crash"];

const SENT: Form = Form {
    kind: "send_ok",
    field: Some("offset"),
    phrase: "a `send_ok` with `offset`, an integer",
};
const POLLED: Form = Form {
    kind: "poll_ok",
    field: Some("msgs"),
    phrase: "a `poll_ok` with `msgs`, an object of lists of [offset, message]",
};
const COMMITTED: Form = Form {
    kind: "list_committed_offsets_ok",
    field: Some("offsets"),
    phrase: "a `list_committed_offsets_ok` with `offsets`, an object of integers",
};
const COMMIT_ACKNOWLEDGED: Form = Form {
    kind: "commit_offsets_ok",
    field: None,
    phrase: "a `commit_offsets_ok`",
};

/// By key: the offset a client reads next, or the highest that it read.
type Offsets = BTreeMap<String, i64>;

/// `[["send", key, message]]`, or with `[offset, message]` what came of it.
type Sent<'a, T> = ((&'a str, &'a str, T),);

/// A workload that sends and polls.
pub(crate) struct Kafka {
    keys: Keys,
    /// By process. One that is not here has nothing assigned.
    clients: FxHashMap<u64, Offsets>,
    /// The highest offset of each key that any client has sent a commit for, acknowledged or not.
    commits: Offsets,
    /// By key: acknowledged offsets that no poll has shown since.
    unseen: BTreeMap<String, BTreeSet<i64>>,
    /// Every key with an acknowledged message.
    known: BTreeSet<String>,
    acknowledged: usize,
    /// By node: the process that reads it in the end, and whether its last poll showed anything.
    readers: FxHashMap<usize, (u64, bool)>,
}

impl Kafka {
    pub fn new(range: KeyRange) -> Kafka {
        Kafka {
            keys: Keys::new(range),
            clients: FxHashMap::default(),
            commits: Offsets::new(),
            unseen: BTreeMap::new(),
            known: BTreeSet::new(),
            acknowledged: 0,
            readers: FxHashMap::default(),
        }
    }

    /// Some key, and now and then all that hold what nobody has seen.
    fn assignment(&self, turn: &mut Turn) -> Invocation {
        let mut keys = BTreeSet::new();
        keys.insert(self.keys.pick(turn.rng).to_string());
        if turn.rng.random_bool(0.5) {
            keys.extend(self.unseen.keys().cloned());
        }
        invocation("assign", &json!(keys))
    }

    /// Returns whether some client has sent a commit for `key` at or above `offset`.
    fn is_committed(&self, key: &str, offset: i64) -> bool {
        self.commits.get(key).is_some_and(|&sent| sent >= offset)
    }
}

/// Parses a reply to `list_committed_offsets`. A null offset is the same as an omitted key.
fn reported_offsets(body: &ReplyFields) -> Result<Offsets, Malformed> {
    let offsets: Option<BTreeMap<String, Option<i64>>> = COMMITTED.parsed(body)?;
    let offsets = offsets.into_iter().flatten();
    Ok(offsets
        .filter_map(|(key, offset)| Some((key, offset?)))
        .collect())
}

fn invocation(f: &'static str, input: &serde_json::Value) -> Invocation {
    let input = Value::Json(input.to_string().into());
    Invocation { f, input }
}

fn object(offsets: impl Iterator<Item = (String, i64)>) -> serde_json::Value {
    let mut object = json!({});
    offsets.for_each(|(key, offset)| object[key] = offset.into());
    object
}

/// A value that this workload wrote itself.
fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<T> {
    match value {
        Value::Json(text) => serde_json::from_str(text).ok(),
        _ => None,
    }
}

/// By key: the offsets that a poll showed.
fn shown(output: &Value) -> Vec<(String, Vec<i64>)> {
    let polled: Option<((&str, Option<Shown>),)> = parse(output);
    let shown = polled.and_then(|((_, shown),)| shown).unwrap_or_default();
    let offsets = |entries: Vec<(i64, &RawValue)>| entries.iter().map(|entry| entry.0).collect();
    shown
        .into_iter()
        .filter_map(|(key, entries)| Some((key, entries?)))
        .filter(|(_, entries)| !entries.is_empty())
        .map(|(key, entries)| (key, offsets(entries)))
        .collect()
}

/// Describes the first failure if `commit_offsets` was sent and never succeeded.
///
/// A commit is part of its poll, which is `ok` either way and records the commit's failure as its
/// cause. Coverage by kind of operation therefore does not see it.
fn failed_commits(history: &History) -> Option<String> {
    let polls = history.operations.iter().filter(|poll| poll.f == "poll");
    let commits = polls.filter(|poll| !shown(&poll.output).is_empty());
    let failures: Option<Vec<_>> = commits.map(|poll| poll.cause.as_deref()).collect();
    let failures = failures?;
    Some(format!(
        "commit_offsets was tried {} and never succeeded; the first attempt ended with {}",
        counted(failures.len() as u64, "time", "times"),
        short(&failures.first()?.kind),
    ))
}

impl Workload for Kafka {
    fn name(&self) -> &'static str {
        "kafka"
    }

    fn generate(&mut self, turn: &mut Turn) -> Option<Invocation> {
        let Some(next) = self.clients.get(&turn.process) else {
            return Some(self.assignment(turn));
        };
        if turn.rng.random_ratio(1, CRASHES) {
            return Some(invocation("crash", &serde_json::Value::Null));
        }
        if turn.rng.random_ratio(1, ASSIGNMENTS) {
            return Some(self.assignment(turn));
        }
        if turn.rng.random_bool(0.5) {
            return Some(invocation("poll", &json!([["poll", next]])));
        }
        let (key, message) = self.keys.write(turn.rng);
        Some(invocation(
            "send",
            &json!([["send", key.to_string(), message]]),
        ))
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        if step == 0 {
            let start = object(self.known.iter().map(|key| (key.clone(), 0)));
            return Some(invocation("assign", &start));
        }
        let &(process, progress) = self.readers.get(&node)?;
        let next = self.clients.get(&process)?;
        let behind = |(key, offsets): (&String, &BTreeSet<i64>)| {
            let next = next.get(key).copied().unwrap_or(0);
            offsets.last().is_some_and(|&last| next <= last)
        };
        // A node that makes up messages without end is left after as many polls as could matter.
        let more = self.unseen.iter().any(behind) && progress && step <= self.acknowledged + 1;
        more.then(|| invocation("poll", &json!([["poll", next]])))
    }

    fn request(&self, invocation: &Invocation, _elements: &Elements) -> Option<Body> {
        let body = match invocation.f {
            "send" => {
                let ((_, key, msg),): Sent<u64> = parse(&invocation.input)?;
                json!({"type": "send", "key": key, "msg": msg})
            }
            "poll" => {
                let ((_, offsets),): ((&str, Offsets),) = parse(&invocation.input)?;
                json!({"type": "poll", "offsets": offsets})
            }
            "assign" => {
                // With offsets to start at there is nothing to ask.
                let keys: Vec<String> = parse(&invocation.input)?;
                json!({"type": "list_committed_offsets", "keys": keys})
            }
            _ => return None,
        };
        Some(Body::encode(&body))
    }

    fn ends_client(&self, f: &str) -> bool {
        f == "crash"
    }

    fn follow_up(&mut self, invocation: &Invocation, output: &ReplyValue) -> Option<Body> {
        let shown = (invocation.f == "poll").then(|| shown(&output.value))?;
        let highest = shown
            .iter()
            .filter_map(|(key, offsets)| Some((key.clone(), *offsets.iter().max()?)));
        let offsets: Offsets = highest.collect();
        for (key, &offset) in &offsets {
            if !self.is_committed(key, offset) {
                self.commits.insert(key.clone(), offset);
            }
        }
        (!shown.is_empty())
            .then(|| Body::encode(&json!({"type": "commit_offsets", "offsets": offsets})))
    }

    fn validate_follow_up(&self, body: &ReplyFields) -> Result<(), Malformed> {
        COMMIT_ACKNOWLEDGED.acknowledgement(body).map(drop)
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed> {
        let json = match reply.invocation.f {
            "send" => {
                let offset = SENT.integer(SENT.field(reply.body)?)?;
                let sent: Option<Sent<u64>> = parse(&reply.invocation.input);
                let ((_, key, message),) = sent.expect("what was sent");
                json!([["send", key, [offset, message]]]).to_string()
            }
            "poll" => {
                POLLED.parsed::<Option<Shown>>(reply.body)?;
                let text = POLLED.canonical_field(reply.body)?;
                format!(r#"[["poll",{text}]]"#)
            }
            _ => {
                let offsets = reported_offsets(reply.body)?;
                let keys: Vec<String> = parse(&reply.invocation.input).expect("keys");
                let next = keys.into_iter().map(|key| {
                    let committed = offsets
                        .get(&key)
                        .filter(|&&last| self.is_committed(&key, last));
                    let next = committed.map_or(0, |last| last.saturating_add(1).max(0));
                    (key, next)
                });
                object(next).to_string()
            }
        };
        let value = Value::Json(json.as_str().into());
        Ok(ReplyValue {
            value,
            json: Cow::Owned(json),
        })
    }

    fn inconsistency(&self, invocation: &Invocation, body: &ReplyFields) -> Option<String> {
        if invocation.f != "assign" {
            return None;
        }
        // Many programs report their map's default, 0, for a key without a commit.
        let mut reported = reported_offsets(body).ok()?.into_iter();
        let (key, offset) =
            reported.find(|(key, offset)| *offset != 0 && !self.is_committed(key, *offset))?;
        let expected = match self.commits.get(&key) {
            Some(sent) => format!("the highest offset that a client has committed is {sent}"),
            None => "no client has committed that key; omit the key or report 0".to_owned(),
        };
        let key = short(key);
        Some(format!(
            "reported committed offset {offset} for key {key}, but {expected}"
        ))
    }

    fn completed(&mut self, operation: &Operation) {
        let process = operation.process;
        if operation.outcome == Outcome::Info || operation.f == "crash" {
            self.clients.remove(&process);
            return;
        }
        if operation.outcome != Outcome::Ok {
            if operation.f == "assign" {
                // Drop no key: the checker tracks each position until an assign succeeds, so
                // starting a key over would look like a skipped or nonmonotonic poll.
                let next = self.clients.entry(process).or_default();
                for key in parse::<Vec<String>>(&operation.input).unwrap_or_default() {
                    next.entry(key).or_insert(0);
                }
            }
            return;
        }
        match operation.f {
            "assign" => {
                let start: Option<Offsets> = parse(&operation.input);
                let anew = start.is_some();
                let mut next = start
                    .or_else(|| parse(&operation.output))
                    .unwrap_or_default();
                if let Some(before) = self.clients.get(&process).filter(|_| !anew) {
                    for (key, offset) in &mut next {
                        *offset = before.get(key).copied().unwrap_or(*offset);
                    }
                }
                self.clients.insert(process, next);
                if operation.phase == Phase::Final {
                    self.readers.insert(operation.node, (process, true));
                }
            }
            "send" => {
                let sent: Option<Sent<(i64, u64)>> = parse(&operation.output);
                let Some(((_, key, (offset, _)),)) = sent else {
                    return;
                };
                self.known.insert(key.to_owned());
                self.unseen
                    .entry(key.to_owned())
                    .or_default()
                    .insert(offset);
                self.acknowledged += 1;
            }
            "poll" => {
                let shown = shown(&operation.output);
                if let Some(reader) = self.readers.get_mut(&operation.node) {
                    *reader = (process, !shown.is_empty());
                    // After an indefinite error, a new process retries the final poll.
                    if let Some(((_, start),)) = parse::<((&str, Offsets),)>(&operation.input) {
                        self.clients.entry(process).or_insert(start);
                    }
                }
                for (key, offsets) in shown {
                    let last = offsets.iter().max().copied().unwrap_or(0);
                    if let Some(next) = self
                        .clients
                        .get_mut(&process)
                        .and_then(|next| next.get_mut(&key))
                    {
                        *next = (*next).max(last.saturating_add(1));
                    }
                    let Some(unseen) = self.unseen.get_mut(&key) else {
                        continue;
                    };
                    for offset in offsets {
                        unseen.remove(&offset);
                    }
                    if unseen.is_empty() {
                        self.unseen.remove(&key);
                    }
                }
            }
            _ => {}
        }
    }

    fn answer(&self, f: &str) -> Option<&'static str> {
        match f {
            "send" => SENT.field,
            "poll" => POLLED.field,
            _ => COMMITTED.field,
        }
    }

    /// A poll that fails may have moved the client on.
    fn only_reads(&self, invocation: &Invocation) -> bool {
        invocation.f == "assign"
    }

    fn recovered(&self, _history: &History) -> bool {
        self.unseen.is_empty()
    }

    fn schema(&self) -> Schema {
        Schema::Logs
    }

    fn role(&self, operation: &Operation) -> Role {
        match operation.f {
            "send" => Role::Write,
            "poll" => Role::Read,
            // An assignment with explicit offsets sends no request.
            "assign" if parse::<Offsets>(&operation.input).is_none() => Role::Auxiliary,
            _ => Role::Local,
        }
    }

    fn check(&self, history: &History) -> Verdict {
        let mut verdict = logs::check(history);
        if let Some(text) = failed_commits(history) {
            verdict.warn(NEVER_SUCCEEDED, text);
        }
        verdict
    }

    fn figures(&self, catalogue: &mut Catalogue) {
        stats::names(catalogue, &OPERATIONS);
        logs::names(catalogue);
    }
}
