//! Reports a member that has stopped answering a kind of request that others still serve.

use std::fmt::Write as _;

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, Scope, WHOLE_RUN};
use swelkie_checkers::{Anomaly, AnomalyKind, MAX_EXAMPLES, Verdict};
use swelkie_engine::{FinishedRun, StuckMember};
use swelkie_protocol::units::timestamp;

/// Returns the `stopped-answering` anomaly, if such a member was found in the progress phase.
///
/// A member that answers nothing at all is left to the workload's `verdict`, if that already calls
/// it unresponsive.
pub(crate) fn check(run: &FinishedRun, verdict: &Verdict) -> Option<Anomaly> {
    let stuck = run.stuck_member()?;
    let is_unresponsive = verdict.anomalies.iter().any(|anomaly| {
        anomaly.kind == AnomalyKind::Unresponsive
            && anomaly.node == Some(stuck.node)
            && !anomaly.inconclusive
    });
    if is_unresponsive && stuck.other_answer.is_none() {
        return None;
    }

    let mut anomaly = Anomaly::new(AnomalyKind::StoppedAnswering, describe(run, stuck));
    anomaly.node = Some(stuck.node);
    anomaly.time = Some(run.history.operation(stuck.ignored[0]).invoked);
    anomaly.operations = stuck.ignored.iter().copied().take(MAX_EXAMPLES).collect();
    let period = stuck.last_answer.time.nanos()..=run.milestones.end.nanos();
    anomaly.scope = Scope::of_node(stuck.node, period);
    Some(anomaly)
}

/// Returns a circumstance that may excuse the `stopped-answering` anomaly of a live run: if a fault
/// was active while the member's first unanswered request was waiting, the member may only be
/// backing off before a retry.
pub(crate) fn circumstance(run: &FinishedRun) -> Option<Circumstance> {
    let stuck = run.stuck_member()?;
    let mut circumstances = run.circumstances.iter();
    let live = circumstances.find(|each| each.kind == CircumstanceKind::Live)?;

    // Consider unanswered requests of any kind. While the node retries one, it may hold a lock that
    // its other requests need.
    let mut unanswered = run.timed_out.values().filter(|request| {
        request.late_reply.is_none() && run.history.operation(request.operation).node == stuck.node
    });
    let first = unanswered.clone().next();
    // Also consider the first one since the node's last answer. The very first may be unrelated,
    // for example if it was dropped before the first election.
    let first_since_answer =
        unanswered.find(|request| request.operation > stuck.last_answer.operation);

    let was_disturbed = first.into_iter().chain(first_since_answer).any(|request| {
        let mut faults = run.faults.iter();
        faults.any(|fault| fault.overlaps(request.sent, request.timed_out))
    });
    if !was_disturbed {
        return None;
    }

    let text = format!(
        "{} may still be waiting to retry after a fault, and {}",
        run.nodes[stuck.node], live.text
    );
    Some(Circumstance {
        help: live.help,
        ..Circumstance::new(CircumstanceKind::BackingOff, WHOLE_RUN, text).with_node(stuck.node)
    })
}

/// Describes the evidence, without a final period.
fn describe(run: &FinishedRun, stuck: &StuckMember) -> String {
    let history = &run.history;
    let workload = &*run.workload;
    let name = &run.nodes[stuck.node];

    let last_answered = history.operation(stuck.last_answer.operation);
    let request = stuck.probe.request(last_answered, workload);
    // Say whether the requests read or write if their type can do either, as a transaction can.
    let mut probes = workload.probes(history).into_iter();
    let has_sibling = probes
        .any(|other| other.f == stuck.probe.f && other.kind.writes() != stuck.probe.kind.writes());
    let qualifier = match (has_sibling, stuck.probe.kind.writes()) {
        (false, _) => "",
        (true, true) => " that write",
        (true, false) => " that read",
    };

    let first_ignored = history.operation(stuck.ignored[0]);
    let last_ignored = history.operation(stuck.ignored[stuck.ignored.len() - 1]);
    let mut text = format!(
        "{name} stopped answering `{request}` requests{qualifier}. It last answered one at {}, and \
         never replied to the {} that were sent to it from {} to {}.",
        stuck.last_answer.time,
        stuck.ignored.len(),
        timestamp(first_ignored.invoked),
        timestamp(last_ignored.invoked),
    );
    if let Some(index) = stuck.other_answer {
        let other = history.operation(index);
        let _ = write!(
            text,
            " It still answered other requests, such as the `{}` that was sent at {}.",
            workload.requests(other).main,
            timestamp(other.invoked),
        );
    }

    let success = history.operation(stuck.success_elsewhere);
    let _ = write!(
        text,
        "\nMore than one node had been answering such requests during the same period, and such \
         a request still succeeded through {} at {}",
        run.nodes[success.node],
        timestamp(success.end_time()),
    );
    text
}
