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
//! In the final phase, a new client of each node reads every log from offset 0, until it has seen
//! all messages that were acknowledged or that another node returned.

mod commits;
mod final_reader;
mod listed;

use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::json;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::{Requests, Role};
use swelkie_checkers::logs::{self, LaggingNode, PollResult};
use swelkie_checkers::{
    CaveatKind, History, MetricExample, Operation, Outcome, Phase, Value, ValueTable, Verdict,
    ViolationKind, liveness, stats,
};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, all_counted};
use crate::keys::{KeyConfig, KeyPool, Write};
use crate::progress::{Probe, ProbeKind, has_worked};
use crate::properties::{FinalState, Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFields, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, natural, require_null};
use crate::workload::{GeneratorContext, Inconsistency, Invocation, Reply, Workload};
use final_reader::FinalReader;

/// One in this many operations is a `crash`.
const CRASH_ONE_IN: u32 = 100;
/// One in this many of the other operations is an `assign`.
const ASSIGN_ONE_IN: u32 = 32;

// These metrics count events that are otherwise only warnings, so that a test can forbid them with
// an assertion.
const FORGOTTEN_COMMITS: &str = "kafka.forgotten-commits";
const INVENTED_COMMITS: &str = "kafka.invented-commits";
const LAGGING_NODES: &str = "kafka.lagging-nodes";

pub(crate) const SEND: &str = "send";
pub(crate) const POLL: &str = "poll";
pub(crate) const ASSIGN: &str = "assign";
const CRASH: &str = "crash";
pub(crate) const OPERATIONS: [&str; 4] = [SEND, POLL, ASSIGN, CRASH];

const LIST_COMMITTED_OFFSETS: &str = "list_committed_offsets";
const COMMIT_OFFSETS: &str = "commit_offsets";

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

/// The offsets of some messages, by key.
type Messages = BTreeMap<String, BTreeSet<i64>>;

/// A workload that appends to logs and polls them.
pub(crate) struct Kafka {
    keys: KeyPool,
    /// The key and message of each `send` that a schedule file lists in place of generated ones. If
    /// there are any, they are used instead of `keys`.
    adopted: BTreeSet<(u64, u64)>,
    /// The highest message that was sent to each key, acknowledged or not.
    highest_messages: BTreeMap<u64, u64>,
    /// The next offsets of each process. A process without an entry has no keys assigned.
    clients: FxHashMap<u64, Offsets>,
    /// The highest offset of each key that any client has sent a commit for, acknowledged or not.
    commits: Offsets,
    /// For each key, the acknowledged offsets that no poll has returned since their acknowledgment.
    unpolled: Messages,
    /// The messages that every node should return: those that were acknowledged, and the others of
    /// the same keys that a final poll has returned.
    expected: Messages,
    /// The number of sends, acknowledged or not.
    sends: usize,
    /// The final reader of each node.
    final_readers: BTreeMap<usize, FinalReader>,
    /// The key that the latest probe of `commit_offsets` used.
    probed_commit: Option<String>,
}

impl Kafka {
    pub(crate) fn new(config: KeyConfig) -> Kafka {
        Kafka {
            keys: KeyPool::new(config),
            adopted: BTreeSet::new(),
            highest_messages: BTreeMap::new(),
            clients: FxHashMap::default(),
            commits: Offsets::new(),
            unpolled: BTreeMap::new(),
            expected: BTreeMap::new(),
            sends: 0,
            final_readers: BTreeMap::new(),
            probed_commit: None,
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
        invocation(ASSIGN, &json!(keys))
    }

    /// Returns a `send`, and records its message as used.
    fn send(&mut self, write: Write) -> Invocation {
        let highest = self.highest_messages.entry(write.key).or_default();
        *highest = write.value.max(*highest);
        self.sends += 1;
        invocation(SEND, &json!([[SEND, write.key.to_string(), write.value]]))
    }

    /// Returns a `send` of a new message to `key`. `self.keys` must not generate writes afterwards,
    /// because it could choose the same message again.
    fn probe_send(&mut self, key: u64) -> Invocation {
        let value = self.highest_messages.get(&key).map_or(1, |last| last + 1);
        self.send(Write { key, value })
    }

    /// Returns a `poll` of `key` alone, from the position of `process`.
    fn probe_poll(&mut self, key: String, process: u64) -> Invocation {
        let positions = self.clients.entry(process).or_default();
        let next = *positions.entry(key.clone()).or_insert(0);
        poll(&Offsets::from([(key, next)]))
    }

    /// Returns a `poll` that should find messages, so that a commit follows. `process` must be new.
    ///
    /// Consecutive attempts use different keys if they can, because one key may be blocked.
    fn probe_commit(&mut self, process: u64) -> Invocation {
        let previous = self.probed_commit.take();
        // Prefer a key with uncommitted messages, because a node may refuse a commit that does not
        // advance the offset.
        let uncommitted = self.expected.iter().find_map(|(key, offsets)| {
            let is_other_key = Some(key) != previous.as_ref();
            (is_other_key && !self.is_committed(key, *offsets.last()?)).then_some(key)
        });
        let following = self
            .expected
            .keys()
            .find(|&key| Some(key) > previous.as_ref());
        let key = match uncommitted.or(following) {
            Some(key) => key.clone(),
            None => self.first_key().to_owned(),
        };
        self.probed_commit = Some(key.clone());

        // Start at the committed offset. A message is certain to be there, because some poll has
        // returned it.
        let start = self.commits.get(&key).copied().unwrap_or(0);
        let positions = Offsets::from([(key.clone(), start)]);
        self.clients.insert(process, positions);
        self.probe_poll(key, process)
    }

    /// Returns a key with acknowledged messages, if there is one.
    fn first_key(&self) -> &str {
        self.expected.keys().next().map_or("0", String::as_str)
    }

    /// Returns `true` if some client has sent a commit for `key` at or above `offset`.
    fn is_committed(&self, key: &str, offset: i64) -> bool {
        self.commits.get(key).is_some_and(|&sent| sent >= offset)
    }

    /// Replaces the keys of a client after a successful `assign`.
    fn on_assigned(&mut self, assign: &Operation) {
        let reported: Offsets = parse(&assign.output).unwrap_or_default();
        let previous = self.clients.remove(&assign.process).unwrap_or_default();

        let mut offsets = Offsets::new();
        for key in parse::<Vec<String>>(&assign.input).unwrap_or_default() {
            let next = match (previous.get(&key), reported.get(&key)) {
                (Some(&position), _) => position,
                (_, Some(&last)) if self.is_committed(&key, last) => last.saturating_add(1).max(0),
                _ => 0,
            };
            offsets.insert(key, next);
        }
        self.clients.insert(assign.process, offsets);
    }

    /// Adds the keys of a failed `assign` to its client, at offset 0.
    fn on_assign_failed(&mut self, assign: &Operation) {
        // Drop no key: the checker tracks each position until an assign succeeds, so starting a key
        // over would look like a skipped or nonmonotonic poll.
        let next = self.clients.entry(assign.process).or_default();
        for key in parse::<Vec<String>>(&assign.input).unwrap_or_default() {
            next.entry(key).or_insert(0);
        }
    }

    /// Records the message of a successful `send` as unpolled.
    fn on_sent(&mut self, send: &Operation) {
        let Some((key, (offset, _message))) = parse_send::<(i64, u64)>(&send.output) else {
            return;
        };
        for messages in [&mut self.expected, &mut self.unpolled] {
            messages.entry(key.to_owned()).or_default().insert(offset);
        }
    }

    /// Moves a client past the messages of a successful `poll`, and records them as polled.
    ///
    /// If the poll has returned a log that it did not ask for, the client follows that log from now
    /// on, as Maelstrom's client does.
    fn on_polled(&mut self, poll: &Operation) {
        for log in polled_offsets(&poll.output) {
            if let Some(client) = self.clients.get_mut(&poll.process) {
                let next = client.entry(log.key.clone()).or_insert(0);
                *next = log.highest.saturating_add(1).max(*next);
            }
            self.mark_polled(&log);
        }
    }

    /// Updates the final readers after an `assign` or a `poll` of the final phase.
    fn on_final_read(&mut self, read: &Operation) {
        let polled = polled_offsets(&read.output);
        for log in &polled {
            self.mark_polled(log);

            // Once a node has returned a message that was never acknowledged, expect it from all
            // nodes.
            if let Some(expected) = self.expected.get_mut(&log.key)
                && log.offsets.iter().any(|offset| !expected.contains(offset))
            {
                expected.extend(&log.offsets);
                for reader in self.final_readers.values_mut() {
                    reader.revisit(&log.key);
                }
            }
        }

        let reader = self.final_readers.entry(read.node).or_default();
        if read.outcome != Outcome::Ok {
            reader.on_failed();
        } else if let Some(requested) = parse_poll(&read.input) {
            reader.on_polled(&requested, &polled, &self.expected);
        } else if let Some(start) = parse(&read.input) {
            reader.start_round(start, &self.unpolled);
        }
    }

    fn mark_polled(&mut self, log: &PolledLog) {
        let Some(unpolled) = self.unpolled.get_mut(&log.key) else {
            return;
        };
        for offset in &log.offsets {
            unpolled.remove(offset);
        }
        if unpolled.is_empty() {
            self.unpolled.remove(&log.key);
        }
    }
}

/// Parses a reply to `list_committed_offsets`. A null offset is the same as an omitted key.
fn reported_offsets(body: &ReplyFields) -> Result<Offsets, MalformedReply> {
    let reported: Option<BTreeMap<String, Option<i64>>> =
        LIST_COMMITTED_OFFSETS_OK.deserialize_field(body)?;
    let offsets = reported
        .unwrap_or_default()
        .into_iter()
        .filter_map(|(key, offset)| Some((key, offset?)))
        .collect();
    Ok(offsets)
}

fn invocation(f: &'static str, input: &serde_json::Value) -> Invocation {
    let input = Value::Json(input.to_string().into());
    Invocation { f, input }
}

/// Returns a `poll` that starts each key at its entry in `offsets`.
fn poll(offsets: &Offsets) -> Invocation {
    invocation(POLL, &json!([[POLL, offsets]]))
}

/// Parses a value that this workload produced.
fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<T> {
    match value {
        Value::Json(text) => serde_json::from_str(text).ok(),
        _ => None,
    }
}

/// Returns the key and argument of `[["send", key, argument]]`. The argument is the message in an
/// invocation, and `[offset, message]` in a completion.
fn parse_send<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<(&'a str, T)> {
    let [(_name, key, argument)]: [(&str, &str, T); 1] = parse(value)?;
    Some((key, argument))
}

/// Returns the argument of `[["poll", argument]]`. The argument has the first offsets in an
/// invocation, and the messages in a completion.
fn parse_poll<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<T> {
    let [(_name, argument)]: [(&str, T); 1] = parse(value)?;
    Some(argument)
}

/// The offsets of the messages that a poll returned for one key.
struct PolledLog {
    key: String,
    offsets: Vec<i64>,
    /// The highest of `offsets`.
    highest: i64,
}

/// Returns the offsets in the result of a poll, by key. Omits keys without messages.
fn polled_offsets(output: &Value) -> Vec<PolledLog> {
    let mut polled = Vec::new();
    for (key, entries) in parse_poll::<PollResult>(output).unwrap_or_default() {
        let offsets: Vec<i64> = entries
            .iter()
            .flatten()
            .map(|&(offset, _)| offset)
            .collect();
        if let Some(&highest) = offsets.iter().max() {
            polled.push(PolledLog {
                key,
                offsets,
                highest,
            });
        }
    }
    polled
}

impl Workload for Kafka {
    fn name(&self) -> &'static str {
        "kafka"
    }

    fn properties(&self) -> Properties {
        Properties {
            final_state: Some(FinalState::Shared),
            search: SearchHints {
                orders_operations: true,
                max_operations: 3000,
                keys: Keys::Shared {
                    // Include long logs, because only those are split into segments or polled in
                    // several batches.
                    max_writes_per_key: &[16, 128, 1024],
                    max_txn_length: &[],
                },
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        // A new client needs keys before it can poll.
        let Some(next) = self.clients.get(&cx.process) else {
            return Some(self.assignment(cx));
        };

        let generated = if cx.rng.random_ratio(1, CRASH_ONE_IN) {
            invocation(CRASH, &serde_json::Value::Null)
        } else if cx.rng.random_ratio(1, ASSIGN_ONE_IN) {
            self.assignment(cx)
        } else if cx.rng.random_bool(0.5) {
            poll(next)
        } else {
            let write = self.keys.next_write(cx.rng);
            self.send(write)
        };
        Some(generated)
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        match f {
            SEND => self.adopt_send(value),
            POLL => self.adopt_poll(value, cx.process),
            ASSIGN => listed::adopt_assign(value),
            CRASH => require_null(value).map(|()| invocation(CRASH, &serde_json::Value::Null)),
            _ => Err(AdoptError::UnknownFunction(OPERATIONS.to_vec())),
        }
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        let new_reader = FinalReader::default();
        let reader = self.final_readers.get(&node).unwrap_or(&new_reader);

        // The first step positions the client in every log. The other steps are polls.
        if step == 0 {
            let offsets = reader.start_offsets(&self.expected);
            return Some(invocation(ASSIGN, &json!(offsets)));
        }

        // Bound the number of polls, in case nodes keep returning messages that were never sent.
        // A correct node needs at most one for each message, and one for the end of each log.
        if step > (self.sends + self.expected.len()) * final_reader::MAX_ATTEMPTS {
            return None;
        }
        reader.next_poll(&self.expected).as_ref().map(poll)
    }

    fn probes(&self, history: &History) -> Vec<Probe> {
        // Probe every key, because each log can have its own leader. That is unnecessary once the
        // final reads have begun, since they cover every key.
        let mut probes = Vec::new();
        if self.final_readers.is_empty() {
            for key in self.expected.keys().filter_map(|key| natural(key)) {
                probes.extend([Probe::read_key(POLL, key), Probe::write_key(SEND, key)]);
            }
        }
        probes.extend([Probe::write(SEND, "a send"), Probe::read(POLL, "a poll")]);

        // Before the final reads, probe `list_committed_offsets` only if it has never worked. A
        // short run may have sent it only at its start, before the nodes had a leader.
        let listing = Probe {
            f: ASSIGN,
            kind: ProbeKind::Auxiliary,
            description: "a list_committed_offsets",
        };
        let has_final_reads = !self.final_readers.is_empty();
        if has_final_reads || !has_worked(&listing, self, history) {
            probes.push(listing);
        }
        // Probe `commit_offsets` only after the final reads. Before them, no poll is certain to
        // find a message that it could commit.
        if has_final_reads {
            probes.push(Probe {
                f: POLL,
                kind: ProbeKind::FollowUp,
                description: "a commit_offsets",
            });
        }
        probes
    }

    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        match kind {
            ProbeKind::WriteKey(key) => self.probe_send(key),
            ProbeKind::Write | ProbeKind::CompareAndSet => match self.adopted.last() {
                Some(&(key, _)) => self.probe_send(key),
                None => self.probe_send(self.keys.pick(cx.rng)),
            },
            ProbeKind::ReadKey(key) => self.probe_poll(key.to_string(), cx.process),
            ProbeKind::Read => self.probe_poll(self.first_key().to_owned(), cx.process),
            ProbeKind::Auxiliary => invocation(ASSIGN, &json!([self.first_key()])),
            ProbeKind::FollowUp => self.probe_commit(cx.process),
        }
    }

    fn probe_other_key(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        let highest_key = self.highest_messages.keys().next_back();
        let key = highest_key.map_or(0, |highest| highest + 1);
        self.highest_messages.insert(key, 0);
        match kind {
            ProbeKind::Write => self.probe_send(key),
            ProbeKind::Read => self.probe_poll(key.to_string(), cx.process),
            ProbeKind::Auxiliary => invocation(ASSIGN, &json!([key.to_string()])),
            _ => self.probe(kind, cx),
        }
    }

    fn keys(&self, operation: &Operation) -> Vec<u64> {
        if let Some((key, _message)) = parse_send::<u64>(&operation.input) {
            return Vec::from_iter(natural(key));
        }
        let offsets: Offsets = parse_poll(&operation.input).unwrap_or_default();
        offsets.keys().filter_map(|key| natural(key)).collect()
    }

    fn request(&self, invocation: &Invocation, _values: &ValueTable) -> Option<Body> {
        let body = match invocation.f {
            SEND => {
                let (key, msg) = parse_send::<u64>(&invocation.input)?;
                json!({"type": "send", "key": key, "msg": msg})
            }
            POLL => {
                let offsets: Offsets = parse_poll(&invocation.input)?;
                json!({"type": "poll", "offsets": offsets})
            }
            ASSIGN => {
                // `parse` returns `None` for an `assign` with explicit offsets, which needs no
                // request.
                let keys: Vec<String> = parse(&invocation.input)?;
                json!({"type": LIST_COMMITTED_OFFSETS, "keys": keys})
            }
            _ => return None,
        };
        Some(Body::encode(&body))
    }

    fn resets_client(&self, f: &str) -> bool {
        f == CRASH
    }

    /// Commits the highest offset of each key that a poll returned.
    fn follow_up(&mut self, invocation: &Invocation, output: &ReplyValue) -> Option<Body> {
        if invocation.f != POLL {
            return None;
        }
        let offsets: Offsets = polled_offsets(&output.value)
            .into_iter()
            .map(|log| (log.key, log.highest))
            .collect();
        if offsets.is_empty() {
            return None;
        }

        for (key, &offset) in &offsets {
            if !self.is_committed(key, offset) {
                self.commits.insert(key.clone(), offset);
            }
        }
        Some(Body::encode(
            &json!({"type": COMMIT_OFFSETS, "offsets": offsets}),
        ))
    }

    fn validate_follow_up(&self, body: &ReplyFields) -> Result<(), MalformedReply> {
        COMMIT_OFFSETS_OK.acknowledgment(body).map(drop)
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let input = &reply.invocation.input;
        let json = match reply.invocation.f {
            SEND => {
                let offset = SEND_OK.integer(SEND_OK.field(reply.body)?)?;
                let (key, message) =
                    parse_send::<u64>(input).expect("the input has a key and a message");
                json!([[SEND, key, [offset, message]]]).to_string()
            }
            POLL => {
                // Check the shape of the messages, but record their text.
                POLL_OK.deserialize_field::<Option<PollResult>>(reply.body)?;
                let messages = POLL_OK.canonical_field(reply.body)?;
                format!(r#"[["poll",{messages}]]"#)
            }
            // This must be an `assign`, because a `crash` sends no request.
            _ => json!(reported_offsets(reply.body)?).to_string(),
        };
        Ok(ReplyValue::from_json(json))
    }

    fn inconsistencies(&self, history: &History) -> Vec<Inconsistency> {
        commits::invented(history)
    }

    fn completed(&mut self, operation: &Operation) {
        if operation.phase == Phase::Final {
            return self.on_final_read(operation);
        }

        match (operation.f, operation.outcome) {
            // The client continues as a new process, without keys.
            (CRASH, _) | (_, Outcome::Info) => {
                self.clients.remove(&operation.process);
            }
            (ASSIGN, Outcome::Ok) => self.on_assigned(operation),
            (ASSIGN, _) => self.on_assign_failed(operation),
            (SEND, Outcome::Ok) => self.on_sent(operation),
            (POLL, Outcome::Ok) => self.on_polled(operation),
            _ => {}
        }
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        match f {
            SEND => SEND_OK.field,
            POLL => POLL_OK.field,
            _ => LIST_COMMITTED_OFFSETS_OK.field,
        }
    }

    /// A poll is not read-only, because one that times out may have advanced the client's position.
    fn is_read_only(&self, invocation: &Invocation) -> bool {
        invocation.f == ASSIGN
    }

    fn recovered(&self, history: &History) -> bool {
        self.unpolled.is_empty() && !liveness::has_suspect(history)
    }

    fn has_caught_up(&self, history: &History) -> bool {
        logs::lagging_nodes(history).is_empty()
    }

    fn needs_more_reads(&self, history: &History) -> bool {
        let lagging = logs::lagging_nodes(history);
        lagging.iter().any(|node| !node.is_persistent)
    }

    fn lagging_nodes(&self, history: &History) -> Vec<LaggingNode> {
        let mut lagging = logs::lagging_nodes(history);
        lagging.retain(|node| node.is_persistent);
        lagging
    }

    fn schema(&self) -> Schema {
        Schema::Logs
    }

    fn role(&self, operation: &Operation) -> Role {
        match operation.f {
            SEND => Role::Write,
            POLL => Role::Read,
            // An assignment with explicit offsets sends no request.
            ASSIGN if parse::<Offsets>(&operation.input).is_none() => Role::Auxiliary,
            _ => Role::Local,
        }
    }

    fn requests(&self, operation: &Operation) -> Requests {
        let has_commit = operation.f == POLL && !polled_offsets(&operation.output).is_empty();
        Requests {
            main: logs::request_type(operation),
            follow_up: has_commit.then_some(COMMIT_OFFSETS),
        }
    }

    fn check(&self, history: &History) -> Verdict {
        let mut verdict = logs::check(history);

        let lagging = logs::lagging_nodes(history);
        let persistent: Vec<_> = lagging.iter().filter(|node| node.is_persistent).collect();
        verdict.metrics.count(LAGGING_NODES, persistent.len());
        if let Some(node) = persistent.first() {
            verdict.examples.push(MetricExample {
                metric: LAGGING_NODES,
                text: node.text.clone(),
                warning: Some(CaveatKind::StalePolls),
                violation: Some(ViolationKind::NotServing),
            });
        }
        for node in lagging {
            verdict.warn(CaveatKind::StalePolls, node.text);
        }

        commits::check(history, &mut verdict);
        verdict
    }

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        let count = verdict.metrics.count_of("kafka.sent");
        let values = all_counted(count, "acknowledged value");
        (count > 0).then(|| format!("consumers polled {values}, and no log anomalies were found"))
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &OPERATIONS);
        logs::register_metrics(catalog);
        for name in [FORGOTTEN_COMMITS, INVENTED_COMMITS, LAGGING_NODES] {
            catalog.add(name);
        }
    }
}
