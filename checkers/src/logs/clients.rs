//! Checks that the sends and the polls of each process follow the order of the log.
//!
//! A value that was stored twice has no single position, so these checks leave it out. It is
//! reported as a `duplicate` anyway.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};

use super::evidence::{Finding, LogFindings, Succession};
use super::order::LogOrder;
use super::parse::{Assignment, Key, LogEntry, LogParser, Record};
use crate::history::{History, Nanos, Operation, Outcome, Phase};
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;

/// The polls that returned nothing for a key. Maps the key and the requested offset to the number
/// of operations that had completed when the last such poll was invoked.
#[derive(Default)]
pub(super) struct EmptyPolls {
    /// Only the polls that may not be stale.
    binding: BTreeMap<(Key, i64), usize>,
    /// All empty polls, as their key, the time of their invocation, and their offset.
    all: BTreeSet<(Key, Nanos, i64)>,
}

impl EmptyPolls {
    /// Records the keys for which a `poll` from the offsets `start` returned none of its `entries`.
    fn record(
        &mut self,
        poll: &Operation,
        start: &BTreeMap<Key, i64>,
        entries: &[LogEntry],
        is_binding: bool,
    ) {
        let polled_keys: FxHashSet<Key> = entries.iter().map(|entry| entry.key).collect();
        for (&key, &offset) in start {
            if polled_keys.contains(&key) {
                continue;
            }
            self.all.insert((key, poll.invoked, offset));
            if is_binding {
                let latest = self.binding.entry((key, offset)).or_default();
                *latest = poll.prior_completions.max(*latest);
            }
        }
    }

    /// Returns the invocation of the last poll within `period` that asked for the record at `offset`
    /// of `key`, and returned nothing.
    pub(super) fn last_miss(&self, key: Key, offset: i64, period: Range<Nanos>) -> Option<Nanos> {
        let end = period.end.max(period.start);
        let mut polls = self
            .all
            .range((key, period.start, i64::MIN)..(key, end, i64::MIN));
        let &(_, invoked, _) = polls.rfind(|&&(_, _, start)| start <= offset)?;
        Some(invoked)
    }

    /// Returns `true` if a poll that should have returned `entry` returned nothing, although it was
    /// invoked after the completion with index `rank`.
    pub(super) fn any_missed(&self, entry: &LogEntry, rank: usize) -> bool {
        self.binding
            .range((entry.key, i64::MIN)..=(entry.key, entry.offset))
            .any(|(_, &prior_completions)| prior_completions > rank)
    }
}

/// A value, and the operation that sent or polled it.
#[derive(Clone, Copy)]
struct Observation {
    value: ValueId,
    operation: usize,
}

/// The read position of a process.
#[derive(Default)]
struct Consumer {
    /// The next offset to read, for each assigned key.
    next: BTreeMap<Key, i64>,
    /// The last value read from each key.
    last: FxHashMap<Key, Observation>,
}

impl Consumer {
    fn assign(&mut self, assignment: Assignment) {
        let previous = std::mem::replace(&mut self.next, assignment.offsets);
        if !assignment.resumes {
            self.last.clear();
            return;
        }

        self.last.retain(|key, _| self.next.contains_key(key));
        for (key, offset) in &mut self.next {
            if let Some(&reached) = previous.get(key) {
                *offset = reached;
            }
        }
    }

    /// Forgets the last value of each log that is among a poll's `entries`, although the poll did
    /// not ask for it. `start` has the offsets that the poll asked for, or is `None` if the history
    /// does not record them.
    fn forget_unrequested(&mut self, start: Option<&BTreeMap<Key, i64>>, entries: &[LogEntry]) {
        for entry in entries {
            if start.is_some_and(|start| !start.contains_key(&entry.key)) {
                self.last.remove(&entry.key);
            }
        }
    }
}

/// Adds the anomalies in the order of each process's operations to `findings`.
///
/// Returns the polls that found nothing for one of their keys. The caller needs them to distinguish
/// an `unseen` value from one that nobody polled for.
pub(super) fn check(
    history: &History,
    order: &LogOrder,
    parser: &mut LogParser,
    findings: &mut LogFindings,
) -> EmptyPolls {
    let mut checker = ClientChecker {
        history,
        order,
        findings,
        last_sent: FxHashMap::default(),
        reported: FxHashSet::default(),
    };
    let mut consumers: FxHashMap<u64, Consumer> = FxHashMap::default();
    let mut empty_polls = EmptyPolls::default();
    let has_recovery = history
        .operations
        .iter()
        .any(|each| each.phase == Phase::Final);

    for (index, operation) in history.completed() {
        // Forget the position of a process after a crash or an indeterminate operation. Another
        // tool's history may keep using that process, although its position is no longer known.
        if operation.f == "crash" || operation.outcome == Outcome::Info {
            consumers.remove(&operation.process);
        }
        if operation.outcome != Outcome::Ok {
            continue;
        }

        let consumer = consumers.entry(operation.process).or_default();
        match operation.f {
            "assign" => match parser.parse_assign(&operation.input, &operation.output) {
                Ok(assignment) => consumer.assign(assignment),
                Err(error) => checker.findings.add_unreadable(index, error),
            },
            "send" => {
                // An unreadable send was reported when the entries were collected.
                if let Ok(record) = parser.parse_send(&operation.input) {
                    checker.check_send(index, record);
                }
            }
            "poll" => {
                let start = parser.parse_poll_start(&operation.input);

                // A node may also return a log that the poll did not ask for. The client named no
                // offset for that log, so its messages need not continue from the previous poll, and
                // the next poll need not continue from them.
                let entries = parser.entries_of(index);
                consumer.forget_unrequested(start.as_ref(), entries);
                if let Some(start) = &start {
                    checker.check_start(start, entries, consumer);
                }
                checker.check_poll(index, entries, consumer);
                consumer.forget_unrequested(start.as_ref(), entries);

                // If the history has final polls, do not hold an empty poll of the main phase
                // against the nodes. Until they have recovered, any poll may be stale.
                let is_binding = operation.phase != Phase::Main || !has_recovery;
                let start = start.as_ref().unwrap_or(&consumer.next);
                empty_polls.record(operation, start, entries, is_binding);
            }
            _ => {}
        }
    }
    empty_polls
}

struct ClientChecker<'a> {
    history: &'a History,
    order: &'a LogOrder,
    findings: &'a mut LogFindings,
    /// The last acknowledged send of each process to each key.
    last_sent: FxHashMap<(u64, Key), Observation>,
    /// The pairs of values that were polled out of order. Each is reported once per kind.
    reported: FxHashSet<(AnomalyKind, Key, ValueId, ValueId)>,
}

impl ClientChecker<'_> {
    fn check_send(&mut self, index: usize, record: Record) {
        if self.order.is_duplicated(record) {
            return;
        }

        let process = self.history.operations[index].process;
        let sent = Observation {
            value: record.value,
            operation: index,
        };
        let Some(previous) = self.last_sent.insert((process, record.key), sent) else {
            return;
        };

        let distance = self.order.distance(record.key, previous.value, sent.value);
        if distance.is_some_and(|distance| distance < 1) {
            let sends = succession(record.key, previous, sent);
            self.findings.add(Finding::NonmonotonicSend(sends));
        }
    }

    /// Checks that the `entries` of a poll begin at the offsets that it asked for in `start`.
    fn check_start(
        &mut self,
        start: &BTreeMap<Key, i64>,
        entries: &[LogEntry],
        consumer: &Consumer,
    ) {
        for log in entries.chunk_by(|left, right| left.key == right.key) {
            // A reply that is merely out of order is reported as such, so use its lowest offset.
            let first = *log.iter().min().expect("a chunk is not empty");
            let Some(&requested) = start.get(&first.key) else {
                continue;
            };
            // If the poll continues an earlier one, `check_poll` compares the two.
            if consumer.last.contains_key(&first.key) {
                continue;
            }

            let skipped = self
                .order
                .first_in(first.key, requested..first.offset)
                .copied();
            if skipped.is_none() && first.offset >= requested {
                continue;
            }
            let finding = Finding::WrongStart {
                first,
                requested,
                skipped,
            };
            if self
                .reported
                .insert((finding.kind(), first.key, first.value, first.value))
            {
                self.findings.add(finding);
            }
        }
    }

    /// Checks the poll at `index`, which returned `entries`, and advances its consumer.
    fn check_poll(&mut self, index: usize, entries: &[LogEntry], consumer: &mut Consumer) {
        for entry in entries {
            let polled = Observation {
                value: entry.value,
                operation: index,
            };
            if !self.order.is_duplicated(entry.record())
                && let Some(previous) = consumer.last.insert(entry.key, polled)
            {
                self.check_consecutive(succession(entry.key, previous, polled));
            }

            if let Some(next) = consumer.next.get_mut(&entry.key) {
                *next = entry.offset.saturating_add(1).max(*next);
            }
        }
    }

    /// Checks that two values that were polled one after the other are consecutive in the log.
    fn check_consecutive(&mut self, polls: Succession) {
        let Succession {
            key,
            first_value,
            second_value,
            ..
        } = polls;
        let distance = self.order.distance(key, first_value, second_value);
        let skipped = self.order.between(key, first_value, second_value).copied();
        if skipped.is_none() && distance.is_none_or(|distance| distance >= 1) {
            return;
        }

        let finding = Finding::PollOutOfOrder { polls, skipped };
        if self
            .reported
            .insert((finding.kind(), key, first_value, second_value))
        {
            self.findings.add(finding);
        }
    }
}

fn succession(key: Key, first: Observation, second: Observation) -> Succession {
    Succession {
        key,
        first_value: first.value,
        first_operation: first.operation,
        second_value: second.value,
        second_operation: second.operation,
    }
}
