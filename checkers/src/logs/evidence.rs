//! The findings of the log checker, and their descriptions.

use std::collections::BTreeMap;

use swelkie_protocol::text::counted;

use super::parse::{Key, LogEntry, LogParser, ParseError, Record};
use crate::history::{History, Outcome, Phase};
use crate::kinds::{AnomalyKind, CauseKind};
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The kinds of anomaly that make a history invalid, most significant first.
pub(super) const VIOLATIONS: [AnomalyKind; 11] = [
    AnomalyKind::LostWrite,
    AnomalyKind::Unseen,
    AnomalyKind::Duplicate,
    AnomalyKind::InconsistentOffsets,
    AnomalyKind::G1a,
    AnomalyKind::Unexpected,
    AnomalyKind::NonmonotonicSend,
    AnomalyKind::InternalNonmonotonicPoll,
    AnomalyKind::InternalPollSkip,
    AnomalyKind::NonmonotonicPoll,
    AnomalyKind::PollSkip,
];

/// Returns the name of the metric that counts the anomalies of one kind.
pub(super) fn metric_name(kind: &AnomalyKind) -> String {
    format!("kafka.anomalies.{kind}")
}

/// Two values of a key that one process sent, or polled, one after the other.
#[derive(Clone, Copy)]
pub(super) struct Succession {
    pub key: Key,
    pub first_value: ValueId,
    pub first_operation: usize,
    pub second_value: ValueId,
    pub second_operation: usize,
}

impl Succession {
    fn is_within_one_operation(&self) -> bool {
        self.first_operation == self.second_operation
    }
}

/// An anomaly, before it is described.
#[derive(Clone, Copy)]
pub(super) enum Finding {
    /// No poll returned an acknowledged value, although one returned its offset or a later one.
    LostWrite { sent: LogEntry, later: LogEntry },
    /// Polls for an acknowledged value returned nothing.
    Unseen(LogEntry),
    /// No poll returned an acknowledged value, but no poll shows that the value is missing.
    NotPolled(LogEntry),
    /// One value at two offsets.
    Duplicate(LogEntry, LogEntry),
    /// Two values at one offset.
    InconsistentOffsets(LogEntry, LogEntry),
    /// A poll returned a value whose send failed.
    AbortedRead { polled: LogEntry, send: usize },
    /// A poll returned a value that was never sent.
    Unexpected(LogEntry),
    /// A poll returned a value, and completed before its send was invoked.
    Premature { polled: LogEntry, send: usize },
    /// The second of two sends does not follow the first in the log.
    NonmonotonicSend(Succession),
    /// A poll does not begin at the offset that it asked for. It skipped an entry or, if `skipped` is
    /// `None`, began too early.
    WrongStart {
        first: LogEntry,
        requested: i64,
        skipped: Option<LogEntry>,
    },
    /// Two consecutively polled values are not consecutive in the log. The consumer skipped an
    /// entry or, if `skipped` is `None`, repeated a value or went backward.
    PollOutOfOrder {
        polls: Succession,
        skipped: Option<LogEntry>,
    },
}

impl Finding {
    pub(super) fn kind(&self) -> AnomalyKind {
        match self {
            Finding::LostWrite { .. } => AnomalyKind::LostWrite,
            Finding::Unseen(_) => AnomalyKind::Unseen,
            Finding::NotPolled(_) => AnomalyKind::NotPolled,
            Finding::Duplicate(..) => AnomalyKind::Duplicate,
            Finding::InconsistentOffsets(..) => AnomalyKind::InconsistentOffsets,
            Finding::AbortedRead { .. } => AnomalyKind::G1a,
            Finding::Unexpected(_) | Finding::Premature { .. } => AnomalyKind::Unexpected,
            Finding::NonmonotonicSend(_) => AnomalyKind::NonmonotonicSend,
            Finding::WrongStart { skipped: None, .. } => AnomalyKind::NonmonotonicPoll,
            Finding::WrongStart { .. } => AnomalyKind::PollSkip,
            Finding::PollOutOfOrder { polls, skipped } => {
                match (polls.is_within_one_operation(), skipped) {
                    (true, None) => AnomalyKind::InternalNonmonotonicPoll,
                    (true, Some(_)) => AnomalyKind::InternalPollSkip,
                    (false, None) => AnomalyKind::NonmonotonicPoll,
                    (false, Some(_)) => AnomalyKind::PollSkip,
                }
            }
        }
    }

    fn key(&self) -> Key {
        match self {
            Finding::LostWrite { sent: entry, .. }
            | Finding::Unseen(entry)
            | Finding::NotPolled(entry)
            | Finding::Duplicate(entry, _)
            | Finding::InconsistentOffsets(entry, _)
            | Finding::AbortedRead { polled: entry, .. }
            | Finding::Premature { polled: entry, .. }
            | Finding::WrongStart { first: entry, .. }
            | Finding::Unexpected(entry) => entry.key,
            Finding::NonmonotonicSend(pair) | Finding::PollOutOfOrder { polls: pair, .. } => {
                pair.key
            }
        }
    }

    /// Returns the operations that show the finding, which may be one operation twice.
    fn operations(&self) -> (usize, usize) {
        match self {
            Finding::LostWrite {
                sent: first,
                later: second,
            }
            | Finding::Duplicate(first, second)
            | Finding::InconsistentOffsets(first, second) => {
                (first.operation(), second.operation())
            }
            Finding::Unseen(entry) | Finding::NotPolled(entry) | Finding::Unexpected(entry) => {
                (entry.operation(), entry.operation())
            }
            Finding::WrongStart { first, skipped, .. } => {
                (skipped.unwrap_or(*first).operation(), first.operation())
            }
            Finding::AbortedRead { polled, send } | Finding::Premature { polled, send } => {
                (*send, polled.operation())
            }
            Finding::PollOutOfOrder {
                polls,
                skipped: Some(skipped),
            } if polls.is_within_one_operation() => (skipped.operation(), polls.second_operation),
            Finding::NonmonotonicSend(pair) | Finding::PollOutOfOrder { polls: pair, .. } => {
                (pair.first_operation, pair.second_operation)
            }
        }
    }
}

/// The findings of a history, by kind.
#[derive(Default)]
pub(super) struct LogFindings {
    by_kind: BTreeMap<AnomalyKind, Findings<Finding>>,
    unreadable: Findings<(usize, ParseError)>,
}

impl LogFindings {
    pub(super) fn add(&mut self, finding: Finding) {
        self.by_kind
            .entry(finding.kind())
            .or_default()
            .push(finding);
    }

    pub(super) fn add_unreadable(&mut self, operation: usize, error: ParseError) {
        self.unreadable.push((operation, error));
    }

    /// Returns the verdict. `not-polled` values and unreadable operations only make it unknown.
    pub(super) fn verdict(&self, history: &History, parser: &LogParser) -> Verdict {
        let writer = EvidenceWriter { history, parser };
        let mut verdict = Verdict::valid();

        let max = history.max_examples();
        for (index, error) in self.unreadable.listed(max) {
            let text = format!("{} cannot be checked: {error}", writer.operation(*index));
            let anomaly = Anomaly::new(AnomalyKind::Unreadable, text).with_operations([*index]);
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        verdict.add_omitted_without_metric(self.unreadable.omitted(max));

        // Report nothing else if an operation is unreadable. It may have sent a value that seems
        // unexpected, or polled one that seems lost.
        if self.unreadable.count > 0 {
            return verdict;
        }

        for kind in VIOLATIONS {
            let findings = self.by_kind.get(&kind).cloned().unwrap_or_default();
            let metric = metric_name(&kind);
            verdict.add_violations(history, kind, findings, &metric, |finding| {
                writer.anomaly(finding)
            });
        }

        if let Some(not_polled) = self.by_kind.get(&AnomalyKind::NotPolled) {
            if let Some(timeout) = writer.final_timeout(not_polled.count) {
                verdict.add_anomaly(Validity::Unknown, timeout);
            } else {
                for &finding in not_polled.listed(max) {
                    verdict.add_anomaly(Validity::Unknown, writer.anomaly(finding));
                }
                verdict.add_omitted_without_metric(not_polled.omitted(max));
            }
        }

        verdict
    }
}

struct EvidenceWriter<'a> {
    history: &'a History,
    parser: &'a LogParser,
}

impl EvidenceWriter<'_> {
    fn anomaly(&self, finding: Finding) -> Anomaly {
        let (first, last) = finding.operations();
        let operation = &self.history.operations[last];
        let mut anomaly = Anomaly::new(finding.kind(), self.describe(finding))
            .with_value(&self.parser.key_json(finding.key()))
            .with_node(self.history, operation.node)
            .with_time(operation.end_time())
            .with_operations([first]);
        if last != first {
            anomaly.operations.push(last);
        }
        anomaly
    }

    /// Returns one anomaly for all `unread` messages, if the last of the final polls timed out.
    fn final_timeout(&self, unread: usize) -> Option<Anomaly> {
        let operations = &self.history.operations;
        let index = operations
            .iter()
            .rposition(|each| each.phase == Phase::Final)?;
        let poll = &operations[index];
        // Check the outcome too, because a poll is still `ok` if only its commit has timed out.
        if poll.outcome == Outcome::Ok || poll.cause_kind() != Some(&CauseKind::Timeout) {
            return None;
        }

        let text = format!(
            "the final polls ended with a timeout on {}, before they had read {}\n\
             help: if the node is only slow, raise --rpc-timeout",
            self.history.describe_origin(index),
            counted(unread as u64, "acknowledged value", "acknowledged values"),
        );
        let anomaly = Anomaly::new(AnomalyKind::NotPolled, text)
            .with_node(self.history, poll.node)
            .with_time(poll.end_time())
            .with_operations([index]);
        Some(anomaly)
    }

    /// Returns the text of the anomaly for `finding`.
    fn describe(&self, finding: Finding) -> String {
        match finding {
            Finding::LostWrite { sent, later } => format!(
                "{}, but no poll ever returned it, although offset {} was returned by {}",
                self.acknowledgment(sent),
                later.offset,
                self.operation(later.operation()),
            ),
            Finding::Unseen(sent) => {
                format!(
                    "{}, but later polls for it returned nothing",
                    self.acknowledgment(sent)
                )
            }
            Finding::NotPolled(sent) => format!(
                "{}, and no successful poll reached that offset afterward",
                self.acknowledgment(sent)
            ),
            Finding::Duplicate(first, second) => self.duplicate(first, second),
            Finding::InconsistentOffsets(first, second) => self.inconsistent_offsets(first, second),
            Finding::AbortedRead { polled, send } => format!(
                "{} was returned by {}, although {} definitely failed",
                self.parser.describe_record(polled.record()),
                self.operation(polled.operation()),
                self.operation(send),
            ),
            Finding::Unexpected(polled) => format!(
                "{} returned {}, which was never sent",
                self.operation(polled.operation()),
                self.parser.describe_record(polled.record()),
            ),
            Finding::Premature { polled, send } => format!(
                "{} returned {}, which was sent only later, by {}",
                self.operation(polled.operation()),
                self.parser.describe_record(polled.record()),
                self.operation(send),
            ),
            Finding::WrongStart {
                first,
                requested,
                skipped,
            } => self.wrong_start(first, requested, skipped),
            Finding::NonmonotonicSend(sends) => self.nonmonotonic_send(sends),
            Finding::PollOutOfOrder { polls, skipped } => self.poll_out_of_order(polls, skipped),
        }
    }

    fn acknowledgment(&self, sent: LogEntry) -> String {
        format!(
            "{} was acknowledged at offset {} by {}",
            self.parser.describe_record(sent.record()),
            sent.offset,
            self.operation(sent.operation())
        )
    }

    fn duplicate(&self, first: LogEntry, second: LogEntry) -> String {
        format!(
            "{} is at offset {} according to {} and at offset {} according to {}, \
             but was sent only once",
            self.parser.describe_record(first.record()),
            first.offset,
            self.operation(first.operation()),
            second.offset,
            self.operation(second.operation()),
        )
    }

    fn inconsistent_offsets(&self, first: LogEntry, second: LogEntry) -> String {
        format!(
            "offset {} of key {} holds {} according to {}, but {} according to {}; \
             expected one value per offset",
            first.offset,
            self.parser.key_name(first.key),
            self.parser.value_text(first.value),
            self.operation(first.operation()),
            self.parser.value_text(second.value),
            self.operation(second.operation()),
        )
    }

    fn nonmonotonic_send(&self, sends: Succession) -> String {
        format!(
            "c{} sent {} in {} after sending {} in {}, \
             but the later value has no higher offset in the log of key {}",
            self.history.operations[sends.second_operation].client,
            self.parser.value_text(sends.second_value),
            self.operation(sends.second_operation),
            self.parser.value_text(sends.first_value),
            self.operation(sends.first_operation),
            self.parser.key_name(sends.key),
        )
    }

    fn wrong_start(&self, first: LogEntry, requested: i64, skipped: Option<LogEntry>) -> String {
        let start = format!(
            "{} asked for key {} from offset {requested}, but its reply began at offset {}",
            self.operation(first.operation()),
            self.parser.key_name(first.key),
            first.offset,
        );
        match skipped {
            Some(skipped) => format!(
                "{start}, and skipped value {} at offset {}",
                self.parser.value_text(skipped.value),
                skipped.offset
            ),
            None => start,
        }
    }

    /// Describes two consecutive values that a consumer polled. Either it `skipped` an entry
    /// between them, or it went backward.
    fn poll_out_of_order(&self, polls: Succession, skipped: Option<LogEntry>) -> String {
        let previous = self.parser.value_text(polls.first_value);
        // Do not say "right after", because the check ignores duplicated values between the two.
        let position = if polls.is_within_one_operation() {
            format!("after {previous}")
        } else {
            let earlier_poll = self.operation(polls.first_operation);
            format!("after {previous} (returned by {earlier_poll})")
        };

        let problem = match skipped {
            Some(skipped) => format!(
                "and skipped {}, which is between them at offset {}",
                self.parser.value_text(skipped.value),
                skipped.offset
            ),
            None => "which does not precede it in the log".to_owned(),
        };

        let poll = self.operation(polls.second_operation);
        let record = self.parser.describe_record(Record {
            key: polls.key,
            value: polls.second_value,
        });
        format!("{poll} returned {record} {position}, {problem}")
    }

    /// Describes an operation, for example `the poll of n1 at 3.200 s (operation 12)`.
    fn operation(&self, index: usize) -> String {
        let operation = &self.history.operations[index];
        format!(
            "the {} of {}{} ({})",
            operation.f,
            self.history.nodes[operation.node].name,
            self.history.when("at", operation.end_time()),
            self.history.cite(index)
        )
    }
}
