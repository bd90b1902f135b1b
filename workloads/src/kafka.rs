//! The `kafka` workload: append-only logs with committed consumer offsets.
//!
//! ```text
//!   client                         node
//!     │ assign ["9"] ── list_committed_offsets {keys} ─► {offsets: {"9": 3}}   resumes at 4
//!     │ poll ────────── poll {offsets: {"9": 4}} ──────► {msgs: {"9": [[4, a], [5, b]]}}
//!     │      ────────── commit_offsets {"9": 5} ───────► ok
//!     │ send ────────── send {key, msg} ───────────────► {offset: 6}
//!     │ crash: discards its offsets and continues as a new client
//! ```
//!
//! A client resumes after a reported offset only if some client has sent a commit at or above it.
//! Otherwise, and when `assign` fails, it reads its new keys from offset 0.
//!
//! In the final phase, a new client of each node reads every log from offset 0. It stops when it
//! has seen all acknowledged messages, or when a poll returns nothing.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::{NEVER_SUCCEEDED, Role};
use swelkie_checkers::logs::{self, PollResult};
use swelkie_checkers::{History, Operation, Outcome, Phase, Value, ValueTable, Verdict, stats};
use swelkie_protocol::Body;
use swelkie_protocol::text::{counted, short};

use crate::keys::{KeyConfig, KeyPool};
use crate::progress::{Probe, ProbeKind};
use crate::recorded::Schema;
use crate::reply::{ReplyFields, ReplyFormat};
use crate::workload::{GeneratorContext, Invocation, MalformedReply, Reply, ReplyValue, Workload};

/// One in this many operations is a `crash`, and one in this many of the rest is an `assign`.
const CRASH_ONE_IN: u32 = 100;
const ASSIGN_ONE_IN: u32 = 32;

pub(crate) const OPERATIONS: [&str; 4] = ["send", "poll", "assign", "crash"];

const SEND_OK: ReplyFormat = ReplyFormat {
    kind: "send_ok",
    field: Some("offset"),
    description: "a `send_ok` with an integer in `offset`",
};
const POLL_OK: ReplyFormat = ReplyFormat {
    kind: "poll_ok",
    field: Some("msgs"),
    description: "a `poll_ok` with an object of [offset, message] lists in `msgs`",
};
const LIST_COMMITTED_OFFSETS_OK: ReplyFormat = ReplyFormat {
    kind: "list_committed_offsets_ok",
    field: Some("offsets"),
    description: "a `list_committed_offsets_ok` with an object of integers in `offsets`",
};
const COMMIT_OFFSETS_OK: ReplyFormat = ReplyFormat {
    kind: "commit_offsets_ok",
    field: None,
    description: "a `commit_offsets_ok`",
};

/// An offset for each key: the next one that a client reads, or the highest that it has read.
type Offsets = BTreeMap<String, i64>;

/// The value of a `send`: `[["send", key, message]]`, with `[offset, message]` once it completes.
type SendValue<'a, T> = ((&'a str, &'a str, T),);

/// A workload that appends to logs and polls them.
pub(crate) struct Kafka {
    keys: KeyPool,
    /// The next offsets of each process. A process without an entry has no keys assigned.
    clients: FxHashMap<u64, Offsets>,
    /// The highest offset of each key that any client has sent a commit for, acknowledged or not.
    commits: Offsets,
    /// For each key, the acknowledged offsets that no poll has returned since.
    unpolled: BTreeMap<String, BTreeSet<i64>>,
    /// Every key with an acknowledged message.
    written_keys: BTreeSet<String>,
    acknowledged: usize,
    /// For each node, the process of its final reads, and `true` if its last poll made progress.
    final_readers: FxHashMap<usize, (u64, bool)>,
}

impl Kafka {
    pub(crate) fn new(range: KeyConfig) -> Kafka {
        Kafka {
            keys: KeyPool::new(range),
            clients: FxHashMap::default(),
            commits: Offsets::new(),
            unpolled: BTreeMap::new(),
            written_keys: BTreeSet::new(),
            acknowledged: 0,
            final_readers: FxHashMap::default(),
        }
    }

    /// Generates an `assign` of one random key. Half of the time, adds all keys with messages that
    /// no poll has returned.
    fn assignment(&self, cx: &mut GeneratorContext) -> Invocation {
        let mut keys = BTreeSet::new();
        keys.insert(self.keys.pick(cx.rng).to_string());
        if cx.rng.random_bool(0.5) {
            keys.extend(self.unpolled.keys().cloned());
        }
        invocation("assign", &json!(keys))
    }

    /// Generates a `send` of a new message to a random key.
    fn send(&mut self, cx: &mut GeneratorContext) -> Invocation {
        let (key, message) = self.keys.next_write(cx.rng);
        invocation("send", &json!([["send", key.to_string(), message]]))
    }

    /// Returns `true` if some client has sent a commit for `key` at or above `offset`.
    fn is_committed(&self, key: &str, offset: i64) -> bool {
        self.commits.get(key).is_some_and(|&sent| sent >= offset)
    }
}

/// Parses a reply to `list_committed_offsets`. A null offset is the same as an omitted key.
fn reported_offsets(body: &ReplyFields) -> Result<Offsets, MalformedReply> {
    let offsets: Option<BTreeMap<String, Option<i64>>> =
        LIST_COMMITTED_OFFSETS_OK.deserialize_field(body)?;
    let offsets = offsets.into_iter().flatten();
    Ok(offsets
        .filter_map(|(key, offset)| Some((key, offset?)))
        .collect())
}

fn invocation(f: &'static str, input: &serde_json::Value) -> Invocation {
    let input = Value::Json(input.to_string().into());
    Invocation { f, input }
}

fn offsets_to_json(offsets: impl Iterator<Item = (String, i64)>) -> serde_json::Value {
    let mut object = json!({});
    offsets.for_each(|(key, offset)| object[key] = offset.into());
    object
}

/// Parses a value that this workload produced.
fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<T> {
    match value {
        Value::Json(text) => serde_json::from_str(text).ok(),
        _ => None,
    }
}

/// Returns the offsets in the result of a poll, by key. Omits keys without messages.
fn polled_offsets(output: &Value) -> Vec<(String, Vec<i64>)> {
    let polled: Option<((&str, Option<PollResult>),)> = parse(output);
    let logs = polled.and_then(|((_, logs),)| logs).unwrap_or_default();
    let offsets = |entries: Vec<(i64, &RawValue)>| entries.iter().map(|entry| entry.0).collect();
    logs.into_iter()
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
    let commits = polls.filter(|poll| !polled_offsets(&poll.output).is_empty());
    let failures: Option<Vec<_>> = commits.map(|poll| poll.cause.as_deref()).collect();
    let failures = failures?;
    Some(format!(
        "commit_offsets was tried {} and never succeeded; the first attempt ended with {}",
        counted(failures.len() as u64, "time", "times"),
        short(failures.first()?.kind.as_str()),
    ))
}

impl Workload for Kafka {
    fn name(&self) -> &'static str {
        "kafka"
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        let Some(next) = self.clients.get(&cx.process) else {
            return Some(self.assignment(cx));
        };
        if cx.rng.random_ratio(1, CRASH_ONE_IN) {
            return Some(invocation("crash", &serde_json::Value::Null));
        }
        if cx.rng.random_ratio(1, ASSIGN_ONE_IN) {
            return Some(self.assignment(cx));
        }
        if cx.rng.random_bool(0.5) {
            return Some(invocation("poll", &json!([["poll", next]])));
        }
        Some(self.send(cx))
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        if step == 0 {
            let start = offsets_to_json(self.written_keys.iter().map(|key| (key.clone(), 0)));
            return Some(invocation("assign", &start));
        }
        let &(process, progress) = self.final_readers.get(&node)?;
        let next = self.clients.get(&process)?;
        let behind = |(key, offsets): (&String, &BTreeSet<i64>)| {
            let next = next.get(key).copied().unwrap_or(0);
            offsets.last().is_some_and(|&last| next <= last)
        };
        // Bound the number of polls, in case a node keeps returning messages that were never sent.
        let more = self.unpolled.iter().any(behind) && progress && step <= self.acknowledged + 1;
        more.then(|| invocation("poll", &json!([["poll", next]])))
    }

    fn has_final_state(&self) -> bool {
        true
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![
            Probe::write("send", "a send"),
            Probe::read("poll", "a poll"),
        ]
    }

    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        match kind {
            ProbeKind::Write => self.send(cx),
            ProbeKind::Read | ProbeKind::ReadKey(_) => {
                let key = self.written_keys.first().map_or("0", String::as_str);
                invocation("poll", &json!([["poll", { key: 0 }]]))
            }
        }
    }

    fn request(&self, invocation: &Invocation, _values: &ValueTable) -> Option<Body> {
        let body = match invocation.f {
            "send" => {
                let ((_, key, msg),): SendValue<u64> = parse(&invocation.input)?;
                json!({"type": "send", "key": key, "msg": msg})
            }
            "poll" => {
                let ((_, offsets),): ((&str, Offsets),) = parse(&invocation.input)?;
                json!({"type": "poll", "offsets": offsets})
            }
            "assign" => {
                // An `assign` with explicit offsets is not a list, and needs no request.
                let keys: Vec<String> = parse(&invocation.input)?;
                json!({"type": "list_committed_offsets", "keys": keys})
            }
            _ => return None,
        };
        Some(Body::encode(&body))
    }

    fn resets_client(&self, f: &str) -> bool {
        f == "crash"
    }

    fn follow_up(&mut self, invocation: &Invocation, output: &ReplyValue) -> Option<Body> {
        let polled = (invocation.f == "poll").then(|| polled_offsets(&output.value))?;
        let highest = polled
            .iter()
            .filter_map(|(key, offsets)| Some((key.clone(), *offsets.iter().max()?)));
        let offsets: Offsets = highest.collect();
        for (key, &offset) in &offsets {
            if !self.is_committed(key, offset) {
                self.commits.insert(key.clone(), offset);
            }
        }
        (!polled.is_empty())
            .then(|| Body::encode(&json!({"type": "commit_offsets", "offsets": offsets})))
    }

    fn validate_follow_up(&self, body: &ReplyFields) -> Result<(), MalformedReply> {
        COMMIT_OFFSETS_OK.acknowledgment(body).map(drop)
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let json = match reply.invocation.f {
            "send" => {
                let offset = SEND_OK.integer(SEND_OK.field(reply.body)?)?;
                let sent: Option<SendValue<u64>> = parse(&reply.invocation.input);
                let ((_, key, message),) =
                    sent.expect("the input of a send has a key and a message");
                json!([["send", key, [offset, message]]]).to_string()
            }
            "poll" => {
                POLL_OK.deserialize_field::<Option<PollResult>>(reply.body)?;
                let text = POLL_OK.canonical_field(reply.body)?;
                format!(r#"[["poll",{text}]]"#)
            }
            _ => {
                let offsets = reported_offsets(reply.body)?;
                let keys: Vec<String> =
                    parse(&reply.invocation.input).expect("the input is a list of keys");
                let next = keys.into_iter().map(|key| {
                    let committed = offsets
                        .get(&key)
                        .filter(|&&last| self.is_committed(&key, last));
                    let next = committed.map_or(0, |last| last.saturating_add(1).max(0));
                    (key, next)
                });
                offsets_to_json(next).to_string()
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
                let has_explicit_offsets = start.is_some();
                let mut next = start
                    .or_else(|| parse(&operation.output))
                    .unwrap_or_default();
                if let Some(before) = self.clients.get(&process).filter(|_| !has_explicit_offsets) {
                    for (key, offset) in &mut next {
                        *offset = before.get(key).copied().unwrap_or(*offset);
                    }
                }
                self.clients.insert(process, next);
                if operation.phase == Phase::Final {
                    self.final_readers.insert(operation.node, (process, true));
                }
            }
            "send" => {
                let sent: Option<SendValue<(i64, u64)>> = parse(&operation.output);
                let Some(((_, key, (offset, _)),)) = sent else {
                    return;
                };
                self.written_keys.insert(key.to_owned());
                self.unpolled
                    .entry(key.to_owned())
                    .or_default()
                    .insert(offset);
                self.acknowledged += 1;
            }
            "poll" => {
                let polled = polled_offsets(&operation.output);
                if let Some(reader) = self.final_readers.get_mut(&operation.node) {
                    *reader = (process, !polled.is_empty());
                    // After an indefinite error, a new process retries the final poll.
                    if let Some(((_, start),)) = parse::<((&str, Offsets),)>(&operation.input) {
                        self.clients.entry(process).or_insert(start);
                    }
                }
                for (key, offsets) in polled {
                    let last = offsets.iter().max().copied().unwrap_or(0);
                    if let Some(next) = self
                        .clients
                        .get_mut(&process)
                        .and_then(|next| next.get_mut(&key))
                    {
                        *next = (*next).max(last.saturating_add(1));
                    }
                    let Some(unpolled) = self.unpolled.get_mut(&key) else {
                        continue;
                    };
                    for offset in offsets {
                        unpolled.remove(&offset);
                    }
                    if unpolled.is_empty() {
                        self.unpolled.remove(&key);
                    }
                }
            }
            _ => {}
        }
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        match f {
            "send" => SEND_OK.field,
            "poll" => POLL_OK.field,
            _ => LIST_COMMITTED_OFFSETS_OK.field,
        }
    }

    /// A poll is not read-only, because one that times out may have advanced the client's position.
    fn is_read_only(&self, invocation: &Invocation) -> bool {
        invocation.f == "assign"
    }

    fn recovered(&self, _history: &History) -> bool {
        self.unpolled.is_empty()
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

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &OPERATIONS);
        logs::register_metrics(catalog);
    }
}
