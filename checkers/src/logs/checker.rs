//! Compares the values that were sent with those that clients found in the logs.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clients::{self, EmptyPolls};
use super::evidence::{Finding, LogFindings};
use super::order::LogOrder;
use super::parse::{Key, LogEntry, LogParser, ParseError, Record};
use crate::history::{History, Nanos, Outcome};
use crate::range::TimeRange;
use crate::verdict::Verdict;

/// The send of a record, and its fate.
struct SendRecord {
    operation: usize,
    /// The offset of the record, if the send was acknowledged.
    offset: Option<i64>,
    /// The earliest completion time of a poll that returned the record.
    first_polled: Option<Nanos>,
}

/// The sends and the anomalies of a history.
pub(super) struct Analysis<'a> {
    history: &'a History,
    parser: LogParser,
    sends: BTreeMap<Record, SendRecord>,
    findings: LogFindings,
    empty_polls: EmptyPolls,
}

impl<'a> Analysis<'a> {
    pub(super) fn new(history: &'a History) -> Analysis<'a> {
        let mut analysis = Analysis {
            history,
            parser: LogParser::default(),
            sends: BTreeMap::new(),
            findings: LogFindings::default(),
            empty_polls: EmptyPolls::default(),
        };
        analysis.collect_entries();

        let order = LogOrder::new(&analysis.parser.entries);
        analysis.check_offsets(&order);
        analysis.empty_polls = clients::check(
            history,
            &order,
            &mut analysis.parser,
            &mut analysis.findings,
        );
        analysis.check_polled(&order);
        analysis.check_unpolled();
        analysis
    }

    pub(super) fn verdict(&self) -> Verdict {
        self.findings.verdict(self.history, &self.parser)
    }

    /// Returns the result of [`lags`](super::lags), ordered by record.
    pub(super) fn lags(&self) -> Vec<(usize, Option<TimeRange>)> {
        let mut lags = Vec::new();
        for (record, send) in &self.sends {
            if let Some(offset) = send.offset
                && let Some(acknowledged) = self.history.operations[send.operation].completed
            {
                let lag = send.first_polled.map(|polled| {
                    let missed =
                        self.empty_polls
                            .last_miss(record.key, offset, acknowledged..polled);
                    let at_least = missed.map_or(0, |time| time - acknowledged);
                    TimeRange::new(at_least, polled.saturating_sub(acknowledged))
                });
                lags.push((send.operation, lag));
            }
        }
        lags
    }

    /// Collects all sends, and all log entries that clients observed.
    fn collect_entries(&mut self) {
        for (index, operation) in self.history.operations.iter().enumerate() {
            let result = match operation.f {
                "send" => self.collect_send(index),
                "poll" if operation.outcome == Outcome::Ok => {
                    self.parser.parse_poll(index, &operation.output)
                }
                _ => Ok(()),
            };
            if let Err(error) = result {
                self.findings.add_unreadable(index, error);
            }
        }
    }

    /// Records the `send` at `index` in the history, with its offset if it was acknowledged.
    fn collect_send(&mut self, index: usize) -> Result<(), ParseError> {
        let operation = &self.history.operations[index];
        let record = self.parser.parse_send(&operation.input)?;

        let mut send = SendRecord {
            operation: index,
            offset: None,
            first_polled: None,
        };
        if operation.outcome == Outcome::Ok {
            let entry = self.parser.parse_send_result(index, &operation.output)?;
            if entry.record() != record {
                return Err(ParseError::MismatchedResult);
            }
            send.offset = Some(entry.offset);
        }

        if self.sends.insert(record, send).is_some() {
            let record = self.parser.describe_record(record);
            return Err(ParseError::DuplicateSend { record });
        }
        Ok(())
    }

    /// Finds offsets with several values, and values with several offsets.
    fn check_offsets(&mut self, order: &LogOrder) {
        for (first, second) in order.conflicts() {
            self.findings
                .add(Finding::InconsistentOffsets(first, second));
        }
        for (first, second) in order.duplicates() {
            self.findings.add(Finding::Duplicate(first, second));
        }
    }

    /// Checks that a send explains each polled value, and records when each was first polled.
    fn check_polled(&mut self, order: &LogOrder) {
        let completion_ranks = self.history.completion_ranks();
        let mut premature = BTreeSet::new();

        for &entry in &self.parser.entries {
            let poll = &self.history.operations[entry.operation()];
            if poll.f != "poll" {
                continue;
            }

            let Some(send) = self.sends.get_mut(&entry.record()) else {
                // Report the value once, however many polls returned it.
                if order.is_first(&entry) {
                    self.findings.add(Finding::Unexpected(entry));
                }
                continue;
            };

            // Premature and aborted reads are also reported only once for each value.
            let completed_before_send = self.history.operations[send.operation].prior_completions;
            if completion_ranks[entry.operation()]
                .is_some_and(|rank| rank.get() < completed_before_send)
                && premature.insert(entry.record())
            {
                self.findings.add(Finding::Premature {
                    polled: entry,
                    send: send.operation,
                });
            }

            let send_failed = self.history.operations[send.operation].outcome == Outcome::Fail;
            let was_polled_before = send.first_polled.is_some();
            if send_failed && !was_polled_before {
                self.findings.add(Finding::AbortedRead {
                    polled: entry,
                    send: send.operation,
                });
            }

            // Entries are in invocation order, so a later poll may have completed earlier.
            let time = poll.end_time();
            send.first_polled = Some(send.first_polled.map_or(time, |first| first.min(time)));
        }
    }

    /// Maps each polled offset of the `keys` to the best proof that the polls have passed it. That is
    /// the entry at or after that offset whose poll had come from the lowest one.
    fn proofs(&mut self, keys: &BTreeSet<Key>) -> BTreeMap<(Key, i64), LogEntry> {
        let mut passed: Vec<(LogEntry, i64)> = Vec::new();
        for (index, poll) in self.history.operations.iter().enumerate() {
            if keys.is_empty() || poll.f != "poll" {
                continue;
            }
            let mut next = self
                .parser
                .parse_poll_start(&poll.input)
                .unwrap_or_default();
            for &entry in self.parser.entries_of(index) {
                let from = next.insert(entry.key, entry.offset.saturating_add(1));
                if keys.contains(&entry.key) {
                    passed.push((entry, from.unwrap_or(entry.offset)));
                }
            }
        }
        passed.sort_by_key(|(entry, _)| Reverse((entry.key, entry.offset)));

        let mut proofs = BTreeMap::new();
        for own in passed.chunk_by(|(a, _), (b, _)| a.key == b.key) {
            let mut best = own[0];
            for &(entry, from) in own {
                if from <= best.1 {
                    best = (entry, from);
                }
                proofs.insert((entry.key, entry.offset), best.0);
            }
        }
        proofs
    }

    /// Classifies the acknowledged values that no poll returned.
    fn check_unpolled(&mut self) {
        let unpolled = self
            .sends
            .iter()
            .filter(|(_, send)| send.offset.is_some() && send.first_polled.is_none());
        let proofs = self.proofs(&unpolled.map(|(record, _)| record.key).collect());

        let completion_ranks = self.history.completion_ranks();
        for (record, send) in &self.sends {
            let (Some(offset), None) = (send.offset, send.first_polled) else {
                continue;
            };
            let sent = LogEntry::new(*record, offset, send.operation);

            // The value is lost if a poll reached or passed its offset. Otherwise it is unseen only
            // if a poll for it began after the acknowledgment and returned nothing.
            if let Some((_, &later)) = proofs
                .range((record.key, offset)..=(record.key, i64::MAX))
                .next()
            {
                self.findings.add(Finding::LostWrite { sent, later });
            } else if let Some(rank) = completion_ranks[send.operation]
                && self.empty_polls.any_missed(&sent, rank.get())
            {
                self.findings.add(Finding::Unseen(sent));
            } else {
                self.findings.add(Finding::NotPolled(sent));
            }
        }
    }
}
