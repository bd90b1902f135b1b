//! Explains anomalies by a read-modify-write of a service's key that was not atomic.
//!
//! ```text
//!   n0  read ─► 5 ─────────────── write 8 ─►
//!   n2     read ─► 5 ── write 7 ─►
//! ```
//!
//! Such a race is often harmless, as with the committed offset of a log. A read and a later write
//! of one key may also belong to different requests. A race is therefore blamed only if the read
//! and the write served the same client operation, and if the write destroyed the data that the
//! anomaly is about.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use swelkie_checkers::{Anomaly, AnomalyKind, Class, History, Nanos, Operation, Value};
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::counter::WrongSum;
use super::requests::services::{KeyLog, Location, Read, ServiceLog, Write};
use super::{Explanation, group_explained};

/// A key is treated as a counter if at least this percentage of its writes are [`Increment`]s. The
/// threshold is high because a few writes of any key look like increments by chance. It is below
/// 100 because a write is recognized as an increment only if it was sent during a client's
/// operation, and a node may send it after the client has timed out.
const MIN_INCREMENT_PERCENT: usize = 90;

/// The name of a key, and a log message or a transaction's value that was written to it.
type Item = (String, i64);

/// A plain write (not a `cas`) that applied an `add`, or allocated the offset of a `send`.
struct Increment<'a> {
    version: usize,
    /// The read that it was computed from.
    read: &'a Read,
}

/// A key that holds a counter or the next offset of a log, and is written without `cas`.
struct Counter<'a> {
    location: &'a Location,
    log: &'a KeyLog,
    increments: Vec<Increment<'a>>,
}

/// A plain write (not a `cas`) that removed an item which the writer had not read.
struct Removal<'a> {
    location: &'a Location,
    /// The write that had added the item.
    origin: &'a Write,
    write: &'a Write,
}

/// Returns the cause of the anomalies that follow from lost updates, if there are any.
pub(super) fn find(
    anomalies: &[Anomaly],
    history: &History,
    services: &ServiceLog,
) -> Option<Cause> {
    if services.is_empty() {
        return None;
    }
    let operations = Operations::new(history);
    let counters: Vec<Counter> = services
        .iter()
        .filter_map(|(location, log)| Counter::detect(location, log, &operations))
        .collect();
    let removals = removals(services, &operations);

    let mut explanations = Vec::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if !anomaly.kind.may_follow_lost_update() {
            continue;
        }
        let mut counters = counters.iter();
        let text = match WrongSum::of(anomaly, history) {
            Some(sum) => counters.find_map(|counter| counter.explain_sum(&sum)),
            None => explain_removal(anomaly, history, &removals)
                .or_else(|| counters.find_map(|counter| counter.explain_offset(anomaly, history))),
        };
        explanations.extend(text.map(|text| Explanation {
            anomaly: index,
            text,
            faults: Vec::new(),
        }));
    }

    let cause = group_explained(Reason::Overwritten, &explanations, anomalies)?;
    Some(Cause {
        // The key of the cause omits the anomaly kind, which varies from run to run.
        key: Reason::Overwritten.name().to_owned(),
        kind: None,
        ..cause
    })
}

/// The client operations, indexed by node and time.
struct Operations<'a> {
    /// In the order of invocation.
    by_node: BTreeMap<&'a str, Vec<&'a Operation>>,
    /// The duration of the longest operation.
    longest: Nanos,
}

impl<'a> Operations<'a> {
    fn new(history: &'a History) -> Operations<'a> {
        let mut by_node: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
        let mut longest = 0;
        for operation in &history.operations {
            let node = &history.nodes[operation.node].name;
            by_node.entry(node).or_default().push(operation);
            longest = longest.max(operation.end_time() - operation.invoked);
        }
        Operations { by_node, longest }
    }

    /// Returns the operations that the writer was serving when it sent `write`.
    fn during(&self, write: &Write) -> impl Iterator<Item = &'a Operation> {
        let all = self.by_node.get(write.writer.as_str());
        let all = all.map_or(&[][..], Vec::as_slice);
        let start = all.partition_point(|each| each.invoked + self.longest < write.sent);
        let end = all.partition_point(|each| each.invoked <= write.sent);
        let candidates = all[start..end].iter().copied();
        candidates.filter(|each| each.end_time() >= write.sent)
    }
}

impl<'a> Counter<'a> {
    /// Returns `None` if the writes of the key are not increments.
    fn detect(location: &'a Location, log: &'a KeyLog, operations: &Operations) -> Option<Self> {
        let mut increments = Vec::new();
        let mut write_count = 0;
        for (version, write) in log.writes.iter().enumerate() {
            // Nodes often initialize a counter with 0.
            if write.is_cas || write.sum == 0 {
                continue;
            }
            write_count += 1;
            let read = operations
                .during(write)
                .find_map(|operation| incremented_read(log, write, operation));
            increments.extend(read.map(|read| Increment { version, read }));
        }

        let is_counter = 100 * increments.len() >= MIN_INCREMENT_PERCENT * write_count;
        (is_counter && !increments.is_empty()).then_some(Counter {
            location,
            log,
            increments,
        })
    }

    /// Describes the lost increments of this key, if the node computed `sum` from the key, and some
    /// lost increment has the same sign as the shortfall.
    fn explain_sum(&self, sum: &WrongSum) -> Option<String> {
        let log = self.log;
        let end = sum.read.end_time();
        // The node may have answered from a cache. Accept an earlier read of the key if it returned
        // the same sum.
        let last_read = log.reads_between(sum.node, 0, end).next()?;
        if last_read.sent < sum.read.invoked && log.sum(last_read.returned) != sum.returned {
            return None;
        }

        let mut count = 0;
        let mut example = None;
        for &Increment { version, read } in &self.increments {
            let write = &log.writes[version];
            let replaced = version.checked_sub(1);
            let lost = log.sum(replaced) - log.sum(read.returned);
            if lost != 0 && write.newest_read < replaced && write.time <= end {
                count += 1;
                if example.is_none() && lost.signum() == sum.shortfall.signum() {
                    example = Some((read, write, &log.writes[version - 1]));
                }
            }
        }

        let (read, write, replaced) = example?;
        let owner = if replaced.writer == write.writer {
            "its own".to_owned()
        } else {
            format!("{}'s", replaced.writer)
        };
        Some(format!(
            "In {}, {} to key {} replaced a value that the writer had not read. At {}, {} wrote {} \
             over {owner} {}, after it had read {}",
            self.location.service,
            counted(count, "write", "writes"),
            short(&self.location.key),
            timestamp(write.time),
            write.writer,
            write.excerpt,
            replaced.excerpt,
            self.describe_result(read),
        ))
    }

    /// Describes two increments with the same result, if a send of `anomaly` got its offset from one.
    fn explain_offset(&self, anomaly: &Anomaly, history: &History) -> Option<String> {
        let log = self.log;
        let until = shown_at(anomaly, history);
        let sends: Vec<&Operation> = subjects(anomaly, history)
            .filter(|operation| acknowledged_offset(operation).is_some())
            .collect();
        let own = self.increments.iter().find(|increment| {
            let write = &log.writes[increment.version];
            sends.iter().any(|send| {
                history.nodes[send.node].name == write.writer
                    && write.sent <= send.end_time()
                    && incremented_read(log, write, send).is_some()
                    && self.twin(increment, until).is_some()
            })
        })?;
        let twin = self.twin(own, until)?;

        let first = &log.writes[own.version.min(twin.version)];
        let second = &log.writes[own.version.max(twin.version)];
        Some(format!(
            "In {}, {} read {} from key {}, and wrote {} at {}. At {}, {} did the same",
            self.location.service,
            first.writer,
            self.describe_result(own.read),
            short(&self.location.key),
            first.excerpt,
            timestamp(first.time),
            timestamp(second.time),
            second.writer,
        ))
    }

    /// Returns another increment with the same result, no later than `until`.
    fn twin(&self, increment: &Increment, until: Nanos) -> Option<&Increment<'a>> {
        let write = &self.log.writes[increment.version];
        self.increments.iter().find(|other| {
            let other_write = &self.log.writes[other.version];
            // Ignore a write that was only sent or delivered twice. Both copies follow the same
            // read.
            let is_repetition =
                other_write.writer == write.writer && std::ptr::eq(other.read, increment.read);
            other_write.sum == write.sum && !is_repetition && other_write.time <= until
        })
    }

    fn describe_result(&self, read: &Read) -> &'a str {
        match read.returned {
            Some(version) => &self.log.writes[version].excerpt,
            None => "`key-does-not-exist`",
        }
    }
}

/// If `write` stores the result of a read plus the increment of `operation`, and that read was made
/// during the operation, returns the read.
fn incremented_read<'a>(log: &'a KeyLog, write: &Write, operation: &Operation) -> Option<&'a Read> {
    let step = match (operation.f, &operation.input) {
        ("add", &Value::Int(delta)) => delta.into(),
        ("send", _) => {
            // The key holds either the last offset or the next one.
            let offset = acknowledged_offset(operation);
            if offset.is_some_and(|offset| offset != write.sum && offset + 1 != write.sum) {
                return None;
            }
            1
        }
        _ => return None,
    };
    log.reads_between(&write.writer, operation.invoked, write.sent)
        .find(|read| log.sum(read.returned) + step == write.sum)
}

/// Returns the first removal of each item that a read-modify-write removed without having read it.
fn removals<'a>(services: &'a ServiceLog, operations: &Operations) -> BTreeMap<Item, Removal<'a>> {
    let mut removals = BTreeMap::new();
    for (location, log) in services {
        for write in &log.writes {
            if write.is_cas || write.removed.is_empty() {
                continue;
            }
            let Some(read) = modified_read(log, write, operations) else {
                continue;
            };

            for &(number, version) in &write.removed {
                // Skip an item that the node had read, because it may have removed that item on
                // purpose.
                if Some(version) <= read.returned {
                    continue;
                }
                let origin = &log.writes[version];
                let items = operations.during(origin).flat_map(written_items);
                for item in items.filter(|&(_, value)| value == number) {
                    removals.entry(item).or_insert(Removal {
                        location,
                        origin,
                        write,
                    });
                }
            }
        }
    }
    removals
}

/// Returns the read of the key that saw the oldest version within a transaction or send that may
/// have made `write`, if there is such a read.
fn modified_read<'a>(log: &'a KeyLog, write: &Write, operations: &Operations) -> Option<&'a Read> {
    let served = operations.during(write).filter(|operation| {
        let items = written_items(operation);
        let adds_item = items.iter().any(|(_, value)| write.added.contains(value));
        match operation.f {
            // Even a transaction that only reads may write the database back.
            "txn" => adds_item || write.added.is_empty(),
            // A single number is an offset or one message, and not a log that was extended.
            "send" => adds_item && !write.is_number,
            _ => false,
        }
    });
    served
        .flat_map(|operation| log.reads_between(&write.writer, operation.invoked, write.sent))
        .min_by_key(|read| read.returned)
}

/// Describes the write that removed an item of the anomaly's key. The item must be one that the
/// anomaly's operations wrote or returned.
fn explain_removal(
    anomaly: &Anomaly,
    history: &History,
    removals: &BTreeMap<Item, Removal>,
) -> Option<String> {
    let key = key_name(&serde_json::from_str(anomaly.value.as_deref()?).ok()?);
    let mut items: Vec<Item> = subjects(anomaly, history).flat_map(written_items).collect();
    if matches!(
        anomaly.kind,
        AnomalyKind::IncompatibleOrder | AnomalyKind::InconsistentOffsets
    ) {
        items.extend(subjects(anomaly, history).flat_map(returned_items));
    }

    items.iter().find_map(|item| {
        let removal = removals.get(item)?;
        let Removal { origin, write, .. } = removal;
        (item.0 == key && write.time <= shown_at(anomaly, history)).then(|| {
            format!(
                "In {}, {} wrote value {} to key {} at {}. {} had read that key without it, and \
                 removed it with a write at {}",
                removal.location.service,
                origin.writer,
                item.1,
                short(&removal.location.key),
                timestamp(origin.time),
                write.writer,
                timestamp(write.time),
            )
        })
    })
}

/// Returns the operations whose effects `anomaly` is about.
fn subjects<'a>(anomaly: &Anomaly, history: &'a History) -> impl Iterator<Item = &'a Operation> {
    let count = match anomaly.kind {
        // The other operations only show that the first one's value is missing.
        AnomalyKind::LostWrite | AnomalyKind::LostAppend | AnomalyKind::PartialCommit => 1,
        _ => usize::MAX,
    };
    let indices = anomaly.operations.iter().take(count);
    indices.map(|&index| history.operation(index))
}

/// Returns the time by which `anomaly` had become visible to the clients.
fn shown_at(anomaly: &Anomaly, history: &History) -> Nanos {
    // Set no bound for an anomaly of the final state, because it may not cite the final reads that
    // show it.
    if anomaly.class == Class::Convergence {
        return Nanos::MAX;
    }
    let operations = anomaly.operations.iter();
    let ends = operations.map(|&index| history.operation(index).end_time());
    ends.max().unwrap_or(0)
}

/// Returns the micro-operations of a transaction, a send or a poll, such as `["append", 9, 4]`.
fn steps(value: &Value) -> Vec<Vec<Json>> {
    match value {
        Value::Json(text) => serde_json::from_str(text).unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// Returns the offset in the result `[["send", key, [offset, message]]]`.
fn acknowledged_offset(operation: &Operation) -> Option<i128> {
    if operation.f != "send" {
        return None;
    }
    let offset = steps(&operation.output).first()?.get(2)?[0].as_i64()?;
    Some(offset.into())
}

fn written_items(operation: &Operation) -> Vec<Item> {
    steps(&operation.input)
        .iter()
        .filter_map(|step| match &step[..] {
            [f, key, value] if f != "r" => Some((key_name(key), value.as_i64()?)),
            _ => None,
        })
        .collect()
}

/// Returns the items in the lists that a transaction read, or in the result of a poll.
fn returned_items(operation: &Operation) -> Vec<Item> {
    let mut items = Vec::new();
    for step in steps(&operation.output) {
        match &step[..] {
            [f, key, Json::Array(list)] if f == "r" => {
                let values = list.iter().filter_map(Json::as_i64);
                items.extend(values.map(|value| (key_name(key), value)));
            }
            [_, Json::Object(logs)] => {
                for (key, entries) in logs {
                    let entries = entries.as_array().into_iter().flatten();
                    let messages = entries.filter_map(|entry| entry[1].as_i64());
                    items.extend(messages.map(|message| (key.clone(), message)));
                }
            }
            _ => {}
        }
    }
    items
}

fn key_name(key: &Json) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}
