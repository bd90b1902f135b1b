//! Explains the anomalies that are only consequences of malformed replies.
//!
//! For example, if a node misspells a field of `read_ok`, none of its reads succeeds, and so it
//! also has no final read.

use swelkie_checkers::{Anomaly, AnomalyKind, CauseKind, Operation, Outcome, ViolationKind};
use swelkie_store::report::{Cause, Reason};

use super::{Records, positions};

/// Adds a cause for each kind of operation that never succeeded because its replies were malformed.
pub(super) fn add(causes: &mut Vec<Cause>, anomalies: &[Anomaly], records: &Records) {
    let operations = &records.history.operations;
    // Skip operations that are `ok`. For those, only the reply to a follow-up request was
    // malformed.
    let is_malformed = |reply: &Operation| {
        reply.outcome != Outcome::Ok && reply.cause_kind() == Some(&CauseKind::MalformedReply)
    };

    // For an unexcused `never-succeeded` or `no-final-read` that cites only operations with
    // malformed replies, returns the name (`f`) of the first of those operations.
    let malformed_kind = |anomaly: &Anomaly| {
        let is_symptom = matches!(
            anomaly.kind,
            AnomalyKind::NeverSucceeded | AnomalyKind::NoFinalRead
        );
        let indices = anomaly.operations.iter();
        let mut evidence = indices.map(|&index| records.history.operation(index));
        let f = evidence.clone().next()?.f;
        (is_symptom && anomaly.excuse.is_none() && evidence.all(is_malformed)).then_some(f)
    };

    for (index, anomaly) in anomalies.iter().enumerate() {
        if anomaly.kind != AnomalyKind::NeverSucceeded {
            continue;
        }
        let Some(f) = malformed_kind(anomaly) else {
            continue;
        };

        // Find a recorded violation that belongs to this kind of operation. Only the first
        // malformed reply of each node is recorded, and it may answer another kind of request.
        let example = records.violations.iter().find(|violation| {
            let mut replies = operations.iter().filter(|reply| is_malformed(reply));
            violation.kind == ViolationKind::MalformedReply
                && replies.any(|reply| {
                    reply.f == f
                        && reply.node == violation.node
                        && reply.completed == Some(violation.first_time.nanos())
                })
        });
        let Some(example) = example else {
            continue;
        };

        let mut cause = Cause::unexplained(AnomalyKind::NeverSucceeded, 1, vec![index])
            .explained_by(Reason::MalformedReply, example.description.clone());
        let symptoms = positions(anomalies, |other| {
            other.kind == AnomalyKind::NoFinalRead && malformed_kind(other) == Some(f)
        });
        for symptom in symptoms {
            if !causes
                .iter()
                .any(|other| other.anomalies.contains(&symptom))
            {
                cause.anomalies.push(symptom);
                *cause.cases.entry(AnomalyKind::NoFinalRead).or_default() += 1;
            }
        }
        causes.push(cause);
    }
}
