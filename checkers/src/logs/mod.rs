//! Checks the `kafka` workload: each acknowledged value is in its log exactly once, and consumers
//! read the log in order.
//!
//! ```text
//!   key 9, offset     0    1    2    3          gaps between offsets are allowed
//!   values            a    b    c    d
//!   a poll returns    a    b         d          int-poll-skip; lost-write if c is never polled
//!   the next poll          b                    nonmonotonic-poll
//! ```
//!
//! | anomaly | meaning |
//! |---|---|
//! | `lost-write` | an acknowledged value was never polled, although a later one was |
//! | `unseen` | an acknowledged value is not returned to consumers that poll for it |
//! | `duplicate` | a value appears at several offsets |
//! | `inconsistent-offsets` | several values share an offset |
//! | `G1a` | a value was polled although its send definitely failed |
//! | `unexpected` | a value was polled but never sent |
//! | `nonmonotonic-send` | a value precedes one that the same process sent earlier |
//! | `int-nonmonotonic-poll`, `int-poll-skip` | a single poll goes backward, or skips values |
//! | `nonmonotonic-poll`, `poll-skip` | the same, between consecutive polls of one process |
//!
//! The metrics are `kafka.sent` (acknowledged sends), `kafka.unseen` (those never polled),
//! `kafka.lag.*` (from acknowledgment to first poll) and `kafka.anomalies.<anomaly>`.

mod order;
mod parse;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::text::short;

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::{History, Nanos, Operation, Outcome};
use crate::liveness;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};
use order::LogOrder;

pub use parse::PollResult;
use parse::{Key, LogEntry, LogParser, ParseError};

/// The anomaly kinds, most significant first.
const KINDS: [&str; 11] = [
    "lost-write",
    "unseen",
    "duplicate",
    "inconsistent-offsets",
    "G1a",
    "unexpected",
    "nonmonotonic-send",
    "int-nonmonotonic-poll",
    "int-poll-skip",
    "nonmonotonic-poll",
    "poll-skip",
];

/// Checks a history of `send`, `poll` and `assign` operations.
///
/// Their inputs and outputs are [`Value::Json`](crate::Value::Json):
///
/// ```text
/// send    [["send","9",4]]     -> [["send","9",[17,4]]]             value 4 is at offset 17
/// poll    [["poll",{"9":12}]]  -> [["poll",{"9":[[12,1],[13,2]]}]]  [offset, value] by key
/// assign  ["9","8"]            -> {"9":12,"8":0}                    the offsets to resume from
/// ```
#[must_use]
pub fn check(history: &History) -> Verdict {
    let mut verdict = LogChecker::analyze(history).into_verdict();
    liveness::check(history, false, &mut verdict);
    verdict
}

/// Returns the operation index of each acknowledged send, with the time from its acknowledgment to
/// the first poll that returned its value, or `None` if no poll did.
#[must_use]
pub fn lags(history: &History) -> Vec<(usize, Option<Nanos>)> {
    let mut lags: Vec<_> = LogChecker::analyze(history).lags().collect();
    lags.sort_by(Ord::cmp);
    lags
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add_all(MetricKind::Count, "kafka", &["sent", "unseen"]);
    catalog.add_quantiles("kafka.lag");
    catalog.add_all(MetricKind::Count, "kafka.anomalies", &KINDS);
}

/// A value in the log of a key.
type Record = (Key, ValueId);

/// The send of a record, and its fate.
struct SendRecord {
    operation: usize,
    outcome: Outcome,
    /// The send's index in [`History::completions`].
    completion_index: usize,
    offset: i64,
    /// The earliest completion time of a poll that returned the record.
    first_polled: Option<Nanos>,
}

/// The read position of a process.
#[derive(Default)]
struct Consumer {
    /// The next offset to read, for each assigned key.
    next: BTreeMap<Key, i64>,
    /// The last value read from each key, and the poll that returned it.
    last: FxHashMap<Key, (ValueId, usize)>,
}

struct LogChecker<'a> {
    history: &'a History,
    reader: LogParser,
    sends: BTreeMap<Record, SendRecord>,
    /// For each key and offset, the `prior_completions` of the last poll from that offset that
    /// returned nothing for the key.
    empty_polls: BTreeMap<(Key, i64), usize>,
    /// The out-of-order pairs already reported, by anomaly kind and key.
    reported_pairs: FxHashSet<(&'static str, Key, ValueId, ValueId)>,
    findings: BTreeMap<&'static str, Findings<Anomaly>>,
    unreadable: Findings<(usize, ParseError)>,
}

impl<'a> LogChecker<'a> {
    fn analyze(history: &'a History) -> LogChecker<'a> {
        let mut check = LogChecker {
            history,
            reader: LogParser::default(),
            sends: BTreeMap::new(),
            empty_polls: BTreeMap::new(),
            reported_pairs: FxHashSet::default(),
            findings: BTreeMap::new(),
            unreadable: Findings::default(),
        };
        check.collect_entries();
        let order = LogOrder::new(&check.reader.entries);
        check.check_offsets(&order);
        check.check_consumers(&order);
        check.check_polled_values(&order);
        check
    }

    fn lags(&self) -> impl Iterator<Item = (usize, Option<Nanos>)> {
        let acknowledged = self
            .sends
            .values()
            .filter(|send| send.outcome == Outcome::Ok);
        acknowledged.filter_map(|send| {
            let time = self.history.operations[send.operation].completed?;
            Some((
                send.operation,
                send.first_polled.map(|seen| seen.saturating_sub(time)),
            ))
        })
    }

    /// Collects all sends, and all log entries that clients observed.
    fn collect_entries(&mut self) {
        let mut completion_indices = vec![usize::MAX; self.history.operations.len()];
        for (position, &index) in self.history.completions.iter().enumerate() {
            completion_indices[index] = position;
        }
        for (index, operation) in self.history.operations.iter().enumerate() {
            let result = match operation.f {
                "send" => self.collect_send(index, operation, completion_indices[index]),
                "poll" if operation.outcome == Outcome::Ok => {
                    let result = self.reader.parse_poll(index, &operation.output);
                    result.map(|_| ())
                }
                _ => Ok(()),
            };
            if let Err(error) = result {
                self.unreadable.push((index, error));
            }
        }
    }

    fn collect_send(
        &mut self,
        index: usize,
        operation: &Operation,
        completion_index: usize,
    ) -> Result<(), ParseError> {
        let (key, value) = self.reader.parse_send(&operation.input)?;
        let mut offset = i64::MAX;
        if operation.outcome == Outcome::Ok {
            let entry = self.reader.parse_send_result(index, &operation.output)?;
            if (entry.key, entry.value) != (key, value) {
                return Err(ParseError::MismatchedResult);
            }
            offset = entry.offset;
        }
        let send = SendRecord {
            operation: index,
            outcome: operation.outcome,
            completion_index,
            offset,
            first_polled: None,
        };
        match self.sends.insert((key, value), send) {
            None => Ok(()),
            Some(_) => Err(ParseError::DuplicateSend {
                record: self.describe_record((key, value)),
            }),
        }
    }

    /// Finds offsets with several values, and values with several offsets.
    fn check_offsets(&mut self, order: &LogOrder) {
        for (first, second) in order.conflicts() {
            let text = format!(
                "offset {} of key {} holds {} according to {}, but {} according to {}; expected one value per offset",
                first.offset,
                self.reader.key_name(first.key),
                self.value_text(first.value),
                self.describe_operation(first.operation as usize),
                self.value_text(second.value),
                self.describe_operation(second.operation as usize),
            );
            self.report(
                "inconsistent-offsets",
                text,
                &[first.operation, second.operation],
            );
        }
        for (first, second) in order.duplicates() {
            let text = format!(
                "{} is at offset {} according to {} and at offset {} according to {}, but was sent only once",
                self.describe_record((first.key, first.value)),
                first.offset,
                self.describe_operation(first.operation as usize),
                second.offset,
                self.describe_operation(second.operation as usize),
            );
            self.report("duplicate", text, &[first.operation, second.operation]);
        }
    }

    /// Checks the order of each process's sends and polls.
    fn check_consumers(&mut self, order: &LogOrder) {
        let history = self.history;
        let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
        let mut sent: FxHashMap<(u64, Key), (ValueId, usize)> = FxHashMap::default();
        for (index, operation) in history.completed() {
            // Another tool's history may reuse a process whose position is no longer known.
            if operation.f == "crash" || operation.outcome == Outcome::Info {
                consumers.remove(&operation.process);
            }
            if operation.outcome != Outcome::Ok {
                continue;
            }
            let consumer = consumers.entry(operation.process).or_default();
            match operation.f {
                "assign" => match self
                    .reader
                    .parse_assign(&operation.input, &operation.output)
                {
                    Ok(assignment) => assignment.apply(&mut consumer.next, &mut consumer.last),
                    Err(error) => self.unreadable.push((index, error)),
                },
                "send" => {
                    let Ok((key, value)) = self.reader.parse_send(&operation.input) else {
                        continue;
                    };
                    let producer = (operation.process, key);
                    if let Some((previous, earlier)) = sent.insert(producer, (value, index))
                        && order
                            .distance(key, previous, value)
                            .is_some_and(|distance| distance < 1)
                    {
                        let text = format!(
                            "c{} sent {} in {} after sending {} in {}, but the later value comes first in the log of key {}",
                            operation.client,
                            self.value_text(value),
                            self.describe_operation(index),
                            self.value_text(previous),
                            self.describe_operation(earlier),
                            self.reader.key_name(key),
                        );
                        self.report("nonmonotonic-send", text, &[earlier as u32, index as u32]);
                    }
                }
                "poll" => self.check_poll(order, consumer, index),
                _ => {}
            }
        }
    }

    fn check_poll(&mut self, order: &LogOrder, consumer: &mut Consumer, index: usize) {
        let operation = &self.history.operations[index];
        let entries = self.reader.entries_of(index);
        let mut polled_keys: FxHashSet<Key> = FxHashSet::default();
        for position in entries.clone() {
            let LogEntry {
                key, offset, value, ..
            } = self.reader.entries[position];
            let (previous, earlier, kinds) = if !polled_keys.insert(key) {
                let previous = self.reader.entries[position - 1].value;
                (
                    Some(previous),
                    index,
                    ["int-nonmonotonic-poll", "int-poll-skip"],
                )
            } else {
                let last = consumer.last.get(&key);
                let (previous, earlier) = last.map_or((None, index), |last| (Some(last.0), last.1));
                (previous, earlier, ["nonmonotonic-poll", "poll-skip"])
            };
            if let Some(previous) = previous
                && let Some(distance) = order.distance(key, previous, value)
                && distance != 1
            {
                let kind = kinds[usize::from(distance > 1)];
                // Report each pair only once.
                if self.reported_pairs.insert((kind, key, previous, value)) {
                    let pair = (key, previous, value);
                    let text = self.describe_out_of_order(order, pair, (earlier, index));
                    self.report(kind, text, &[earlier as u32, index as u32]);
                }
            }
            consumer.last.insert(key, (value, index));
            if let Some(next) = consumer.next.get_mut(&key) {
                *next = (*next).max(offset.saturating_add(1));
            }
        }
        for (&key, &next) in &consumer.next {
            if !polled_keys.contains(&key) {
                let after = self.empty_polls.entry((key, next)).or_default();
                *after = (*after).max(operation.prior_completions);
            }
        }
    }

    /// Describes two values that were polled consecutively but are not consecutive in the log.
    fn describe_out_of_order(
        &self,
        order: &LogOrder,
        (key, previous, value): (Key, ValueId, ValueId),
        (earlier, index): (usize, usize),
    ) -> String {
        let record = self.describe_record((key, value));
        let (poll, previous_text) = (self.describe_operation(index), self.value_text(previous));
        let detail = match order.between(key, previous, value) {
            Some(skipped) => format!(
                "and skipped {}, which is between them at offset {}",
                self.value_text(skipped.value),
                skipped.offset
            ),
            None => "which does not precede it in the log".to_owned(),
        };
        match earlier == index {
            true => format!("{poll} returned {record} right after {previous_text}, {detail}"),
            false => {
                let earlier = self.describe_operation(earlier);
                format!(
                    "{poll} returned {record} next after {previous_text} (returned by {earlier}), {detail}"
                )
            }
        }
    }

    /// Compares the polled values with the sent values.
    fn check_polled_values(&mut self, order: &LogOrder) {
        let mut highest: BTreeMap<Key, LogEntry> = BTreeMap::new();
        for position in 0..self.reader.entries.len() {
            let entry = self.reader.entries[position];
            let operation = &self.history.operations[entry.operation as usize];
            if operation.f != "poll" {
                continue;
            }
            let highest = highest.entry(entry.key).or_insert(entry);
            if entry.offset > highest.offset {
                *highest = entry;
            }
            let completed = operation.completed.unwrap_or(operation.invoked);
            match self.sends.get_mut(&(entry.key, entry.value)) {
                Some(send) => {
                    let first = send.first_polled.is_none();
                    send.first_polled = Some(
                        send.first_polled
                            .map_or(completed, |seen| seen.min(completed)),
                    );
                    if first && send.outcome == Outcome::Fail {
                        let (sent, poll) = (send.operation, entry.operation as usize);
                        let text = format!(
                            "{} was returned by {}, although {} definitely failed",
                            self.describe_record((entry.key, entry.value)),
                            self.describe_operation(poll),
                            self.describe_operation(sent),
                        );
                        self.report("G1a", text, &[sent as u32, entry.operation]);
                    }
                }
                None if order.is_first(&entry) => {
                    let text = format!(
                        "{} returned {}, which was never sent",
                        self.describe_operation(entry.operation as usize),
                        self.describe_record((entry.key, entry.value)),
                    );
                    self.report("unexpected", text, &[entry.operation]);
                }
                None => {}
            }
        }
        let sends = std::mem::take(&mut self.sends);
        let unpolled = (sends.iter())
            .filter(|(_, send)| send.outcome == Outcome::Ok && send.first_polled.is_none());
        for (&record, send) in unpolled {
            self.report_unpolled(record, send, highest.get(&record.0));
        }
        self.sends = sends;
    }

    fn report_unpolled(&mut self, record: Record, send: &SendRecord, highest: Option<&LogEntry>) {
        let acknowledged = format!(
            "{} was acknowledged at offset {} by {}",
            self.describe_record(record),
            send.offset,
            self.describe_operation(send.operation)
        );
        if let Some(later) = highest.filter(|later| later.offset >= send.offset) {
            let text = format!(
                "{acknowledged}, but no poll ever returned it, although offset {} was returned by {}",
                later.offset,
                self.describe_operation(later.operation as usize),
            );
            self.report(
                "lost-write",
                text,
                &[send.operation as u32, later.operation],
            );
            return;
        }
        let mut polls = self
            .empty_polls
            .range((record.0, i64::MIN)..=(record.0, send.offset));
        let was_polled = polls.any(|(_, &after)| after > send.completion_index);
        let text = match was_polled {
            true => format!("{acknowledged}, but later polls for it returned nothing"),
            false => {
                format!("{acknowledged}, and no successful poll reached that offset afterward")
            }
        };
        let kind = if was_polled { "unseen" } else { "not-polled" };
        self.report(kind, text, &[send.operation as u32]);
    }

    fn report(&mut self, kind: &'static str, text: String, operations: &[u32]) {
        let mut operations: Vec<usize> = operations.iter().map(|&index| index as usize).collect();
        operations.dedup();
        let last = &self.history.operations[*operations.last().expect("an operation")];
        let anomaly = Anomaly::new(kind, text)
            .with_node(self.history, last.node)
            .with_time(last.completed.unwrap_or(last.invoked))
            .with_operations(operations);
        self.findings.entry(kind).or_default().push(anomaly);
    }

    fn into_verdict(mut self) -> Verdict {
        let mut verdict = Verdict::valid();
        for kind in KINDS {
            let findings = self.findings.remove(kind).unwrap_or_default();
            let name = format!("kafka.anomalies.{kind}");
            let omitted = findings.omitted();
            verdict.metrics.count(name.as_str(), findings.count);
            for anomaly in findings.examples {
                // A later poll might still return the value.
                let anomaly = if kind == "unseen" {
                    anomaly.provisional()
                } else {
                    anomaly
                };
                verdict.add_anomaly(Validity::Invalid, anomaly);
            }
            verdict.add_omitted(Validity::Invalid, kind, omitted, &name);
        }
        let not_polled = self.findings.remove("not-polled").unwrap_or_default();
        let omitted = not_polled.omitted();
        for anomaly in not_polled.examples {
            verdict.add_anomaly(Validity::Unknown, anomaly.provisional());
        }
        verdict.add_omitted_without_metric(omitted);
        for (index, error) in &self.unreadable.examples {
            let text = format!(
                "{} cannot be checked: {error}",
                self.describe_operation(*index)
            );
            let anomaly = Anomaly::new("unreadable", text).with_operations([*index]);
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        verdict.add_omitted_without_metric(self.unreadable.omitted());
        let lags: Vec<Nanos> = self.lags().filter_map(|(_, lag)| lag).collect();
        let sent = self.lags().count();
        verdict.metrics.count("kafka.sent", sent);
        verdict.metrics.count("kafka.unseen", sent - lags.len());
        verdict.metrics.quantiles("kafka.lag", lags);
        verdict
    }

    fn value_text(&self, value: ValueId) -> String {
        short(self.reader.values.text(value))
    }

    fn describe_record(&self, (key, describe_record): Record) -> String {
        format!(
            "value {} of key {}",
            self.value_text(describe_record),
            self.reader.key_name(key)
        )
    }

    /// Describes an operation, for example `the poll of n1 at 3.200 s (operation 12)`.
    fn describe_operation(&self, index: usize) -> String {
        let operation = &self.history.operations[index];
        let time = operation.completed.unwrap_or(operation.invoked);
        let node = &self.history.nodes[operation.node].name;
        format!(
            "the {} of {node}{} (operation {index})",
            operation.f,
            self.history.when("at", time)
        )
    }
}
