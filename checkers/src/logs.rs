//! `kafka`: what was sent to a log stands in it, once, and consumers see it in order.
//!
//! ```text
//!   key 9, offset     0    1    2    3          gaps between offsets are normal
//!   messages          a    b    c    d
//!   a poll shows      a    b         d          int-poll-skip; if nobody ever sees c: lost-write
//!   the next poll          b                    nonmonotonic-poll
//! ```
//!
//! | anomaly | a message that |
//! |---|---|
//! | `lost-write` | was acknowledged and never shown, though a later one was |
//! | `unseen` | was acknowledged and is not shown to one who polls for it |
//! | `duplicate` | stands at several offsets |
//! | `inconsistent-offsets` | shares its offset with another |
//! | `G1a` | was shown though its send definitely failed |
//! | `phantom` | was shown though nobody sent it |
//! | `nonmonotonic-send` | stands before one that its process sent earlier |
//! | `int-nonmonotonic-poll`, `int-poll-skip` | comes too early, or too late, within one poll |
//! | `nonmonotonic-poll`, `poll-skip` | the same between two polls of one process |
//!
//! Figures: `kafka.sent` (acknowledged), `kafka.unseen` (of these, by anyone), `kafka.lag.*`
//! (from the acknowledgement until a poll has shown it) and `kafka.anomalies.<anomaly>`.

mod order;
mod reading;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::text::short;
use swelkie_protocol::units::moment;

use crate::catalogue::{Catalogue, Quantity};
use crate::elements::Element;
use crate::history::{History, Nanos, Operation, Outcome};
use crate::silence;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};
use order::Order;

pub use reading::Shown;
use reading::{Key, LogEntry, PollReader, ReadError};

/// Most telling first.
const KINDS: [&str; 11] = [
    "lost-write",
    "unseen",
    "duplicate",
    "inconsistent-offsets",
    "G1a",
    "phantom",
    "nonmonotonic-send",
    "int-nonmonotonic-poll",
    "int-poll-skip",
    "nonmonotonic-poll",
    "poll-skip",
];

/// Judges the operations `send`, `poll` and `assign`, whose values are
/// [`Value::Json`](crate::Value::Json) in the words of the workload's page.
#[must_use]
pub fn check(history: &History) -> Verdict {
    let mut verdict = Check::of(history).verdict();
    silence::blame(history, false, &mut verdict);
    verdict
}

/// Each acknowledged send, as an index into the operations, and how much later a poll had shown its
/// message, if one did.
#[must_use]
pub fn lags(history: &History) -> Vec<(usize, Option<Nanos>)> {
    let mut lags: Vec<_> = Check::of(history).lags().collect();
    lags.sort_by(Ord::cmp);
    lags
}

/// The figures that [`check`] sets.
pub fn names(catalogue: &mut Catalogue) {
    catalogue.add_all(Quantity::Count, "kafka", &["sent", "unseen"]);
    catalogue.add_quantiles("kafka.lag");
    catalogue.add_all(Quantity::Count, "kafka.anomalies", &KINDS);
}

/// A message of a key.
type Message = (Key, Element);

/// Who sent a message, and what became of it.
struct SendRecord {
    operation: usize,
    outcome: Outcome,
    /// Its place among the completions.
    ended: usize,
    offset: i64,
    /// When a poll that showed it had completed first.
    seen: Option<Nanos>,
}

/// How far a process has read.
#[derive(Default)]
struct Consumer {
    /// By key it has assigned to itself: the offset it reads next.
    next: BTreeMap<Key, i64>,
    /// By key: the message it saw last, and the operation that showed it.
    last: FxHashMap<Key, (Element, usize)>,
}

struct Check<'a> {
    history: &'a History,
    reader: PollReader,
    sends: BTreeMap<Message, SendRecord>,
    /// By key and offset: how many operations had completed when the last poll from there
    /// began that showed nothing of the key.
    empty: BTreeMap<(Key, i64), usize>,
    /// Messages of a key that were shown one after the other and are no neighbours.
    pairs: FxHashSet<(&'static str, Key, Element, Element)>,
    findings: BTreeMap<&'static str, Findings<Anomaly>>,
    unreadable: Findings<(usize, ReadError)>,
}

impl<'a> Check<'a> {
    fn of(history: &'a History) -> Check<'a> {
        let mut check = Check {
            history,
            reader: PollReader::default(),
            sends: BTreeMap::new(),
            empty: BTreeMap::new(),
            pairs: FxHashSet::default(),
            findings: BTreeMap::new(),
            unreadable: Findings::default(),
        };
        check.read();
        let order = Order::new(&check.reader.entries);
        check.placed(&order);
        check.consumed(&order);
        check.shown(&order);
        check
    }

    fn lags(&self) -> impl Iterator<Item = (usize, Option<Nanos>)> {
        let acknowledged = self
            .sends
            .values()
            .filter(|send| send.outcome == Outcome::Ok);
        acknowledged.filter_map(|send| {
            let at = self.history.operations[send.operation].completed?;
            Some((
                send.operation,
                send.seen.map(|seen| seen.saturating_sub(at)),
            ))
        })
    }

    /// Every send, and every entry of a log that a client got to know.
    fn read(&mut self) {
        let mut ended = vec![usize::MAX; self.history.operations.len()];
        for (place, &index) in self.history.completions.iter().enumerate() {
            ended[index] = place;
        }
        for (index, operation) in self.history.operations.iter().enumerate() {
            let read = match operation.f {
                "send" => self.read_send(index, operation, ended[index]),
                "poll" if operation.outcome == Outcome::Ok => {
                    let read = self.reader.poll(index, &operation.output);
                    read.map(|_| ())
                }
                _ => Ok(()),
            };
            if let Err(why) = read {
                self.unreadable.push((index, why));
            }
        }
    }

    fn read_send(
        &mut self,
        index: usize,
        operation: &Operation,
        ended: usize,
    ) -> Result<(), ReadError> {
        let (key, message) = self.reader.sent(&operation.input)?;
        let mut offset = i64::MAX;
        if operation.outcome == Outcome::Ok {
            let entry = self.reader.acknowledged(index, &operation.output)?;
            if (entry.key, entry.message) != (key, message) {
                return Err(ReadError::OtherMessage);
            }
            offset = entry.offset;
        }
        let send = SendRecord {
            operation: index,
            outcome: operation.outcome,
            ended,
            offset,
            seen: None,
        };
        match self.sends.insert((key, message), send) {
            None => Ok(()),
            Some(_) => Err(ReadError::DuplicateSend {
                message: self.message((key, message)),
            }),
        }
    }

    /// What is wrong with the logs themselves.
    fn placed(&mut self, order: &Order) {
        for (first, second) in order.conflicts() {
            let story = format!(
                "offset {} of key {} holds {} for {}, but {} for {}; an offset has one message",
                first.offset,
                self.reader.key(first.key),
                self.text(first.message),
                self.operation(first.operation as usize),
                self.text(second.message),
                self.operation(second.operation as usize),
            );
            self.find(
                "inconsistent-offsets",
                story,
                &[first.operation, second.operation],
            );
        }
        for (first, second) in order.duplicates() {
            let story = format!(
                "{} stands at offset {} for {} and at offset {} for {}; it was sent once",
                self.message((first.key, first.message)),
                first.offset,
                self.operation(first.operation as usize),
                second.offset,
                self.operation(second.operation as usize),
            );
            self.find("duplicate", story, &[first.operation, second.operation]);
        }
    }

    /// What each process saw, and in what order its messages stand.
    fn consumed(&mut self, order: &Order) {
        let history = self.history;
        let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
        let mut sent: FxHashMap<(u64, Key), (Element, usize)> = FxHashMap::default();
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
                "assign" => match self.reader.assigned(&operation.input, &operation.output) {
                    Ok(assignment) => assignment.apply(&mut consumer.next, &mut consumer.last),
                    Err(why) => self.unreadable.push((index, why)),
                },
                "send" => {
                    let Ok((key, message)) = self.reader.sent(&operation.input) else {
                        continue;
                    };
                    let place = (operation.process, key);
                    if let Some((before, earlier)) = sent.insert(place, (message, index))
                        && order
                            .distance(key, before, message)
                            .is_some_and(|steps| steps < 1)
                    {
                        let story = format!(
                            "c{} sent {} by {} after {} by {}, but it stands before it in key {}",
                            operation.client,
                            self.text(message),
                            self.operation(index),
                            self.text(before),
                            self.operation(earlier),
                            self.reader.key(key),
                        );
                        self.find("nonmonotonic-send", story, &[earlier as u32, index as u32]);
                    }
                }
                "poll" => self.polled(order, consumer, index),
                _ => {}
            }
        }
    }

    fn polled(&mut self, order: &Order, consumer: &mut Consumer, index: usize) {
        let operation = &self.history.operations[index];
        let entries = self.reader.entries_of(index);
        let mut shown: FxHashSet<Key> = FxHashSet::default();
        for place in entries.clone() {
            let LogEntry {
                key,
                offset,
                message,
                ..
            } = self.reader.entries[place];
            let (before, earlier, kinds) = if !shown.insert(key) {
                let before = self.reader.entries[place - 1].message;
                (
                    Some(before),
                    index,
                    ["int-nonmonotonic-poll", "int-poll-skip"],
                )
            } else {
                let last = consumer.last.get(&key);
                let (before, earlier) = last.map_or((None, index), |last| (Some(last.0), last.1));
                (before, earlier, ["nonmonotonic-poll", "poll-skip"])
            };
            if let Some(before) = before
                && let Some(steps) = order.distance(key, before, message)
                && steps != 1
            {
                let kind = kinds[usize::from(steps > 1)];
                // The same pair again shows nothing new.
                if self.pairs.insert((kind, key, before, message)) {
                    let pair = (key, before, message);
                    let story = self.out_of_order(order, pair, (earlier, index));
                    self.find(kind, story, &[earlier as u32, index as u32]);
                }
            }
            consumer.last.insert(key, (message, index));
            if let Some(next) = consumer.next.get_mut(&key) {
                *next = (*next).max(offset.saturating_add(1));
            }
        }
        for (&key, &next) in &consumer.next {
            if !shown.contains(&key) {
                let after = self.empty.entry((key, next)).or_default();
                *after = (*after).max(operation.after);
            }
        }
    }

    /// One message after another that is not its neighbour in the log.
    fn out_of_order(
        &self,
        order: &Order,
        (key, before, message): (Key, Element, Element),
        (earlier, index): (usize, usize),
    ) -> String {
        let shown = self.message((key, message));
        let (here, before_text) = (self.operation(index), self.text(before));
        let then = match order.between(key, before, message) {
            Some(skipped) => format!(
                "and skipped {}, which stands between them at offset {}",
                self.text(skipped.message),
                skipped.offset
            ),
            None => "which does not stand before it in the log".to_owned(),
        };
        match earlier == index {
            true => format!("{here} showed {shown} right after {before_text}, {then}"),
            false => {
                let earlier = self.operation(earlier);
                format!("{here} showed {shown} next after {before_text}, seen by {earlier}, {then}")
            }
        }
    }

    /// What was shown of what was sent.
    fn shown(&mut self, order: &Order) {
        let mut highest: BTreeMap<Key, LogEntry> = BTreeMap::new();
        for place in 0..self.reader.entries.len() {
            let entry = self.reader.entries[place];
            let operation = &self.history.operations[entry.operation as usize];
            if operation.f != "poll" {
                continue;
            }
            let highest = highest.entry(entry.key).or_insert(entry);
            if entry.offset > highest.offset {
                *highest = entry;
            }
            let completed = operation.completed.unwrap_or(operation.invoked);
            match self.sends.get_mut(&(entry.key, entry.message)) {
                Some(send) => {
                    let first = send.seen.is_none();
                    send.seen = Some(send.seen.map_or(completed, |seen| seen.min(completed)));
                    if first && send.outcome == Outcome::Fail {
                        let (sent, shown) = (send.operation, entry.operation as usize);
                        let story = format!(
                            "{} was shown by {}, though {} had definitely failed",
                            self.message((entry.key, entry.message)),
                            self.operation(shown),
                            self.operation(sent),
                        );
                        self.find("G1a", story, &[sent as u32, entry.operation]);
                    }
                }
                None if order.is_first(&entry) => {
                    let story = format!(
                        "{} showed {}, which nobody sent",
                        self.operation(entry.operation as usize),
                        self.message((entry.key, entry.message)),
                    );
                    self.find("phantom", story, &[entry.operation]);
                }
                None => {}
            }
        }
        let sends = std::mem::take(&mut self.sends);
        let never =
            (sends.iter()).filter(|(_, send)| send.outcome == Outcome::Ok && send.seen.is_none());
        for (&message, send) in never {
            self.never_shown(message, send, highest.get(&message.0));
        }
        self.sends = sends;
    }

    fn never_shown(&mut self, message: Message, send: &SendRecord, highest: Option<&LogEntry>) {
        let acknowledged = format!(
            "{} was acknowledged at offset {} by {}",
            self.message(message),
            send.offset,
            self.operation(send.operation)
        );
        if let Some(later) = highest.filter(|later| later.offset >= send.offset) {
            let story = format!(
                "{acknowledged}, but no poll ever showed it, though offset {} was shown by {}",
                later.offset,
                self.operation(later.operation as usize),
            );
            self.find(
                "lost-write",
                story,
                &[send.operation as u32, later.operation],
            );
            return;
        }
        let mut polls = self
            .empty
            .range((message.0, i64::MIN)..=(message.0, send.offset));
        let asked = polls.any(|(_, &after)| after > send.ended);
        let story = match asked {
            true => format!("{acknowledged}, but those who polled for it later were shown nothing"),
            false => format!("{acknowledged}, and nobody polled for it later"),
        };
        let kind = if asked { "unseen" } else { "not-polled" };
        self.find(kind, story, &[send.operation as u32]);
    }

    fn find(&mut self, kind: &'static str, story: String, operations: &[u32]) {
        let mut operations: Vec<usize> = operations.iter().map(|&index| index as usize).collect();
        operations.dedup();
        let last = &self.history.operations[*operations.last().expect("an operation")];
        let anomaly = Anomaly::new(kind, story)
            .on(self.history, last.node)
            .when(last.completed.unwrap_or(last.invoked))
            .shown_by(operations);
        self.findings.entry(kind).or_default().push(anomaly);
    }

    fn verdict(mut self) -> Verdict {
        let mut verdict = Verdict::valid();
        for kind in KINDS {
            let findings = self.findings.remove(kind).unwrap_or_default();
            let name = format!("kafka.anomalies.{kind}");
            let more = findings.more();
            verdict.figures.count(name.as_str(), findings.count);
            for anomaly in findings.first {
                // More polls may show it yet.
                let anomaly = if kind == "unseen" {
                    anomaly.mendable()
                } else {
                    anomaly
                };
                verdict.blame(Validity::Invalid, anomaly);
            }
            verdict.blame_more(Validity::Invalid, kind, more, &name);
        }
        let not_polled = self.findings.remove("not-polled").unwrap_or_default();
        let omitted = not_polled.more();
        for anomaly in not_polled.first {
            verdict.blame(Validity::Unknown, anomaly.mendable());
        }
        verdict.count_omitted(omitted);
        for (index, why) in &self.unreadable.first {
            let story = format!("{} cannot be judged: {why}", self.operation(*index));
            let anomaly = Anomaly::new("unreadable", story).shown_by([*index]);
            verdict.blame(Validity::Unknown, anomaly);
        }
        verdict.count_omitted(self.unreadable.more());
        let lags: Vec<Nanos> = self.lags().filter_map(|(_, lag)| lag).collect();
        let sent = self.lags().count();
        verdict.figures.count("kafka.sent", sent);
        verdict.figures.count("kafka.unseen", sent - lags.len());
        verdict.figures.quantiles("kafka.lag", lags);
        verdict
    }

    fn text(&self, message: Element) -> String {
        short(self.reader.messages.text(message))
    }

    fn message(&self, (key, message): Message) -> String {
        format!(
            "message {} of key {}",
            self.text(message),
            self.reader.key(key)
        )
    }

    /// `the poll of n1 at 3.2 s (operation 12)`
    fn operation(&self, index: usize) -> String {
        let operation = &self.history.operations[index];
        let at = operation.completed.unwrap_or(operation.invoked);
        let node = &self.history.nodes[operation.node].name;
        format!(
            "the {} of {node} at {} (operation {index})",
            operation.f,
            moment(at)
        )
    }
}
