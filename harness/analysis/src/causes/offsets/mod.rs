//! Explains the anomalies of a `kafka` run by patterns in the offsets of its sends and polls.
//!
//! One mistake, such as an offset that is off by one, produces hundreds of anomalies of several
//! kinds. Each detector looks for one pattern in the whole history, and quotes the requests and
//! replies that conflict.

mod numbering;
mod ranges;
mod records;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use swelkie_checkers::{Anomaly, AnomalyKind, History};
use swelkie_store::report::{Cause, OffsetMistake, Reason};

use super::{count_anomalies, positions};
use records::LogRecords;

/// The minimum number of cases for a claim about every message or every poll. Fewer cases could fit
/// the pattern by chance.
const MIN_CASES: usize = 3;

/// The anomalies that result if offsets do not identify messages.
const MISNUMBERED: &[AnomalyKind] = &[
    AnomalyKind::Duplicate,
    AnomalyKind::InconsistentOffsets,
    AnomalyKind::NonmonotonicSend,
];
/// The anomalies that result if polls pass over a message.
const SKIPPED: &[AnomalyKind] = &[AnomalyKind::PollSkip, AnomalyKind::InternalPollSkip];
/// The anomalies that result if polls go backward.
const BACKWARD: &[AnomalyKind] = &[
    AnomalyKind::NonmonotonicPoll,
    AnomalyKind::InternalNonmonotonicPoll,
];
/// The anomalies that result if no poll returns a message.
const MISSING: &[AnomalyKind] = &[AnomalyKind::LostWrite, AnomalyKind::Unseen];
/// All anomalies that a mistake with offsets can explain.
const LOG_ANOMALIES: [&[AnomalyKind]; 5] = [
    MISNUMBERED,
    SKIPPED,
    BACKWARD,
    MISSING,
    &[AnomalyKind::Unexpected],
];

/// A mistake that the history proves.
struct Diagnosis {
    mistake: OffsetMistake,
    /// A sentence that states the pattern, without its final punctuation.
    summary: String,
    /// The requests and replies of one case, a line for each operation.
    example: Vec<String>,
    /// The operations of all cases.
    operations: BTreeSet<usize>,
}

impl Diagnosis {
    /// Returns `true` if the mistake produces anomalies of this kind, and every listed one involves
    /// an operation that shows the mistake.
    fn explains(&self, kind: &AnomalyKind, anomalies: &[Anomaly]) -> bool {
        symptoms(self.mistake).contains(kind)
            && anomalies
                .iter()
                .filter(|anomaly| anomaly.kind == *kind && anomaly.omitted.is_none())
                .all(|anomaly| self.is_involved_in(anomaly))
    }

    fn is_involved_in(&self, anomaly: &Anomaly) -> bool {
        match (&anomaly.kind, anomaly.operations.as_slice()) {
            // Only the send must show the mistake. The poll merely proves that a client got past
            // the lost message.
            (AnomalyKind::LostWrite, [send, _poll]) => self.operations.contains(send),
            (_, involved) => involved.iter().any(|index| self.operations.contains(index)),
        }
    }

    fn into_cause(self, kinds: &BTreeSet<AnomalyKind>, anomalies: &[Anomaly]) -> Cause {
        let cases = kinds
            .iter()
            .map(|kind| (kind.clone(), count_anomalies(anomalies, kind)))
            .collect();
        Cause {
            // The key omits the anomaly kind, which varies from run to run.
            key: self.mistake.name().to_owned(),
            kind: None,
            reason: Some(Reason::Offsets(self.mistake)),
            cases,
            text: Some(format!("{}:\n{}", self.summary, self.example.join("\n"))),
            example: None,
            example_node: None,
            faults: Vec::new(),
            anomalies: positions(anomalies, |anomaly| kinds.contains(&anomaly.kind)),
        }
    }
}

/// Returns the kinds of anomaly that `mistake` can produce.
fn symptoms(mistake: OffsetMistake) -> Vec<AnomalyKind> {
    match mistake {
        OffsetMistake::OffsetShifted | OffsetMistake::OffsetRelative => {
            [MISNUMBERED, SKIPPED, BACKWARD].concat()
        }
        OffsetMistake::PollSwapsPairs => LOG_ANOMALIES.concat(),
        OffsetMistake::PollStartsEarly => BACKWARD.to_vec(),
        OffsetMistake::PollStartsLate => [SKIPPED, MISSING].concat(),
    }
}

/// Returns the mistakes with offsets that explain some of the anomalies.
pub(super) fn find(anomalies: &[Anomaly], history: &History) -> Vec<Cause> {
    let log_kinds = LOG_ANOMALIES.concat();
    let mut unexplained: BTreeSet<AnomalyKind> = anomalies
        .iter()
        .map(|anomaly| anomaly.kind.clone())
        .filter(|kind| log_kinds.contains(kind))
        .collect();
    if unexplained.is_empty() {
        return Vec::new();
    }

    // Each kind of anomaly goes to the first diagnosis that explains it.
    let mut causes = Vec::new();
    for diagnosis in diagnose(&LogRecords::new(history)) {
        let explained: BTreeSet<AnomalyKind>;
        (explained, unexplained) = unexplained
            .into_iter()
            .partition(|kind| diagnosis.explains(kind, anomalies));
        if !explained.is_empty() {
            causes.push(diagnosis.into_cause(&explained, anomalies));
        }
    }
    causes
}

/// Returns the mistakes that the records prove, the most specific first.
fn diagnose(records: &LogRecords) -> Vec<Diagnosis> {
    let mut diagnoses = numbering::diagnose(records);
    // Examine the ranges of polls only if sends and polls agree on the offsets. Otherwise, the
    // ranges mean nothing.
    if diagnoses.is_empty() && numbering::is_consistent(records) {
        diagnoses = ranges::diagnose(records);
    }
    diagnoses
}
