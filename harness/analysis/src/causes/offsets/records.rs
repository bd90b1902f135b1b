//! Collects the successful sends and polls of a `kafka` history, and formats them for explanations.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use swelkie_checkers::logs::PollResult;
use swelkie_checkers::{History, Operation, Outcome, Value};
use swelkie_protocol::text::short;
use swelkie_protocol::units::timestamp;

/// The maximum number of entries to quote from the reply to a poll.
const MAX_QUOTED_ENTRIES: usize = 3;

/// An acknowledged send.
pub(super) struct Sent<'a> {
    /// The index of `operation` in the history.
    pub index: usize,
    pub operation: &'a Operation,
    pub key: String,
    pub offset: i64,
    /// The message, as JSON text.
    pub message: &'a str,
}

/// The part of a successful poll that concerns one requested key.
pub(super) struct Poll<'a> {
    /// The index of `operation` in the history.
    pub index: usize,
    pub operation: &'a Operation,
    pub key: String,
    /// The requested offset.
    pub start: i64,
    pub entries: Vec<Entry<'a>>,
}

impl Poll<'_> {
    /// Returns `true` if the poll was invoked after `sent` had been acknowledged.
    pub(super) fn follows(&self, sent: &Sent) -> bool {
        sent.operation.end_time() < self.operation.invoked
    }
}

/// A message in the reply to a poll.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub offset: i64,
    /// The message, as JSON text.
    pub message: &'a str,
    /// The position of the message's send in [`LogRecords::sends`], if that was acknowledged.
    pub send: Option<usize>,
}

pub(super) struct LogRecords<'a> {
    history: &'a History,
    /// Sorted by key and offset, and then by invocation.
    pub sends: Vec<Sent<'a>>,
    /// In the order of invocation.
    pub polls: Vec<Poll<'a>>,
}

impl<'a> LogRecords<'a> {
    /// Collects the sends and polls. Skips unreadable ones, which the checker has reported.
    pub(super) fn new(history: &'a History) -> LogRecords<'a> {
        let mut sends = Vec::new();
        let mut polls = Vec::new();
        for (index, operation) in history.operations.iter().enumerate() {
            match (operation.f, operation.outcome) {
                ("send", Outcome::Ok) => sends.extend(parse_send(index, operation)),
                ("poll", Outcome::Ok) => {
                    polls.extend(parse_poll(index, operation).unwrap_or_default());
                }
                _ => {}
            }
        }

        sends.sort_by(|a, b| (&a.key, a.offset).cmp(&(&b.key, b.offset)));
        link(&sends, &mut polls);
        LogRecords {
            history,
            sends,
            polls,
        }
    }

    /// Returns the sends to `key` that were acknowledged at one of `offsets`.
    pub(super) fn sends_in_range(&self, key: &str, offsets: Range<i64>) -> &[Sent<'a>] {
        let [start, end] = [offsets.start, offsets.end].map(|offset| {
            self.sends
                .partition_point(|sent| (sent.key.as_str(), sent.offset) < (key, offset))
        });
        &self.sends[start..end.max(start)]
    }

    /// Returns the sends to `key` that were acknowledged at `offset`.
    pub(super) fn sends_at_offset(&self, key: &str, offset: i64) -> &[Sent<'a>] {
        self.sends_in_range(key, offset..offset.saturating_add(1))
    }

    /// Formats a send with its reply.
    pub(super) fn quote_send(&self, sent: &Sent) -> String {
        format!(
            r#"{} send {{"key":"{}","msg":{}}} → {{"offset":{}}}"#,
            self.origin(sent.operation),
            short(&sent.key),
            short(sent.message),
            sent.offset
        )
    }

    /// Formats a poll with its reply, of which it shows a few entries up to the one at `position`.
    pub(super) fn quote_poll(&self, poll: &Poll, position: usize) -> String {
        let first = (position + 1).saturating_sub(MAX_QUOTED_ENTRIES);
        let mut entries: Vec<String> = poll.entries[first..]
            .iter()
            .take(MAX_QUOTED_ENTRIES)
            .map(|entry| format!("[{},{}]", entry.offset, short(entry.message)))
            .collect();
        if first + entries.len() < poll.entries.len() {
            entries.push("…".to_owned());
        }
        if first > 0 {
            entries.insert(0, "…".to_owned());
        }

        let key = short(&poll.key);
        format!(
            r#"{} poll {{"offsets":{{"{key}":{}}}}} → {{"msgs":{{"{key}":[{}]}}}}"#,
            self.origin(poll.operation),
            poll.start,
            entries.join(",")
        )
    }

    /// Formats the start of a quotation, such as `c1 to n0 at 0.038 s:`.
    fn origin(&self, operation: &Operation) -> String {
        let node = &self.history.nodes[operation.node].name;
        let time = timestamp(operation.invoked);
        format!("c{} to {node} at {time}:", operation.client)
    }
}

/// Connects each polled entry to its send.
fn link<'a>(sends: &[Sent<'a>], polls: &mut [Poll<'a>]) {
    let mut positions = BTreeMap::new();
    for (position, sent) in sends.iter().enumerate() {
        positions.insert((sent.key.clone(), sent.message), position);
    }

    for poll in polls {
        for entry in &mut poll.entries {
            entry.send = positions.get(&(poll.key.clone(), entry.message)).copied();
        }
    }
}

/// Parses the result `[["send", key, [offset, message]]]`.
fn parse_send(index: usize, operation: &Operation) -> Option<Sent<'_>> {
    let [(_, key, (offset, message))]: [(IgnoredAny, String, (i64, &RawValue)); 1] =
        parse(&operation.output)?;
    Some(Sent {
        index,
        operation,
        key,
        offset,
        message: message.get(),
    })
}

/// Parses the argument `[["poll", offsets]]` and the result `[["poll", messages]]`.
fn parse_poll(index: usize, operation: &Operation) -> Option<Vec<Poll<'_>>> {
    let [(_, requested)]: [(IgnoredAny, BTreeMap<String, i64>); 1] = parse(&operation.input)?;
    let [(_, returned)]: [(IgnoredAny, Option<PollResult>); 1] = parse(&operation.output)?;
    let mut returned = returned.unwrap_or_default();

    let mut polls = Vec::new();
    for (key, start) in requested {
        let pairs = returned.remove(&key).flatten().unwrap_or_default();
        let entries = pairs
            .into_iter()
            .map(|(offset, message)| Entry {
                offset,
                message: message.get(),
                send: None,
            })
            .collect();
        polls.push(Poll {
            index,
            operation,
            key,
            start,
            entries,
        });
    }
    Some(polls)
}

fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Option<T> {
    match value {
        Value::Json(text) => serde_json::from_str(text).ok(),
        _ => None,
    }
}
