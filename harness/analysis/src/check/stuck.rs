//! Reports a member that has stopped answering a kind of request that others still serve.

use std::fmt::Write as _;

use swelkie_checkers::excuses::Scope;
use swelkie_checkers::{Anomaly, AnomalyKind, MAX_EXAMPLES, Verdict};
use swelkie_engine::{FinishedRun, StuckMember};
use swelkie_protocol::units::timestamp;

/// Returns the `stopped-answering` anomaly, if the progress phase has found such a member.
///
/// A member that answers nothing at all is left to the workload's `verdict`, if that already calls
/// it unresponsive.
pub(super) fn check(run: &FinishedRun, verdict: &Verdict) -> Option<Anomaly> {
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

/// Describes the evidence, without a final period.
fn describe(run: &FinishedRun, stuck: &StuckMember) -> String {
    let history = &run.history;
    let workload = &*run.workload;
    let name = &run.nodes[stuck.node];

    let last_answered = history.operation(stuck.last_answer.operation);
    let request = stuck.probe.request(last_answered, workload);
    // One type of request can be of several kinds, as a transaction that writes or only reads is.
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
