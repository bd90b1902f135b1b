//! Explains the timeouts of a node that seems to hang, but writes lines that reach no client.

use swelkie_checkers::{Anomaly, AnomalyKind, History, Operation, liveness};
use swelkie_engine::{Violation, ViolationKind, ViolationLog};
use swelkie_store::report::{Cause, Reason};

use super::Records;

/// Adds the cause of such timeouts. It replaces other explanations of the same timeouts, because
/// those assume that the node wrote nothing.
pub(super) fn add(causes: &mut Vec<Cause>, anomalies: &[Anomaly], records: &Records) {
    let mut explained = anomalies.iter().enumerate().filter_map(|(index, anomaly)| {
        let violation = discarded_reply(anomaly, records.history, records.violations)?;
        Some((index, violation))
    });
    let Some((first, example)) = explained.next() else {
        return;
    };

    let text = format!("{}\n{}", example.description, anomalies[first].text);
    let mut cause = Cause::unexplained(anomalies[first].kind.clone(), 1, vec![first])
        .explained_by(Reason::DiscardedReply, text);
    for (index, _) in explained.filter(|(_, violation)| violation.kind == example.kind) {
        cause.anomalies.push(index);
        let kind = anomalies[index].kind.clone();
        *cause.cases.entry(kind).or_default() += 1;
    }

    causes.retain(|other| !other.anomalies.iter().any(|i| cause.anomalies.contains(i)));
    causes.push(cause);
}

/// Returns the violation that may have lost the replies to the requests that `anomaly` cites.
///
/// A node that logs to stdout can also really hang. A violation therefore counts only if it began
/// during a request that timed out, and went on at least until the last cited request.
pub(crate) fn discarded_reply<'a>(
    anomaly: &Anomaly,
    history: &History,
    violations: &'a ViolationLog,
) -> Option<&'a Violation> {
    let is_symptom = matches!(
        anomaly.kind,
        AnomalyKind::Unresponsive
            | AnomalyKind::StoppedAnswering
            | AnomalyKind::NoFinalRead
            | AnomalyKind::NeverSucceeded
    );
    if !is_symptom {
        return None;
    }
    let last = history.operation(*anomaly.operations.last()?);
    if !liveness::timed_out(last) {
        return None;
    }

    let mut own = violations.iter().filter(|each| each.node == last.node);
    own.find(|violation| {
        let was_waiting = |request: &Operation| {
            request.node == last.node
                && liveness::timed_out(request)
                && (request.invoked..=request.end_time()).contains(&violation.first_time.nanos())
        };
        // A line that is never completed also takes in everything that the node writes later.
        let went_on = violation.last_time.nanos() >= last.invoked
            || violation.kind == ViolationKind::IncompleteLine;
        violation.kind.can_lose_reply() && went_on && history.operations.iter().any(was_waiting)
    })
}
