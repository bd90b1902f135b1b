//! Reports the changes of membership that bear on a verdict.

use swelkie_checkers::{Anomaly, Outcome};
use swelkie_engine::{Answer, EndReason, FinishedRun};
use swelkie_faults::{Change, FaultKind, Origin};
use swelkie_protocol::text::list;
use swelkie_store::report::{Warning, WarningKind};

use crate::check::{MAX_LISTED, list_nodes};
use crate::faults::list_nearest;
use crate::propagation::is_missing_value;

/// Returns a sentence that lists the confirmed changes, if `anomaly` is about a missing value.
pub(crate) fn describe_changes(run: &FinishedRun, anomaly: &Anomaly) -> Option<String> {
    if !is_missing_value(anomaly) {
        return None;
    }

    let mut changes = Vec::new();
    for fault in run
        .faults
        .iter()
        .filter(|fault| fault.answer() == Some(Answer::Accepted))
    {
        if let (Some(request), Some(end)) = (&fault.scope.request, fault.end)
            && request.change().is_some()
        {
            changes.push((end, format!("{request} at {end}")));
        }
    }
    if changes.is_empty() {
        return None;
    }
    let changes = list_nearest(changes, anomaly, &run.history);
    Some(format!("Confirmed changes: {changes}."))
}

/// Returns the warnings about nodes that joined or left.
pub(crate) fn warnings(run: &FinishedRun) -> impl Iterator<Item = Warning> {
    [
        unused_spares(run),
        uncertain_nodes(run),
        unread_joiners(run),
    ]
    .into_iter()
    .flatten()
}

/// Warns about the spare nodes that no `operator` fault asked to add to the cluster.
fn unused_spares(run: &FinishedRun) -> Option<Warning> {
    let mut spares: Vec<&str> = (0..run.nodes.len())
        .filter(|&node| !run.membership.is_founder(node))
        .map(|node| run.nodes[node].as_str())
        .collect();
    for fault in run.faults.iter().filter(|fault| fault.start.is_some()) {
        if let Some(request) = &fault.scope.request
            && request.change() == Some(Change::Add)
        {
            // If any random fault asked to add a node, warn about no spare, because random requests
            // need not cover them all.
            let is_random = fault.origin == Origin::Random;
            spares.retain(|&spare| !is_random && request.subject() != Some(spare));
        }
    }
    if spares.is_empty() || run.end_reason != EndReason::Complete {
        return None;
    }

    let text = format!(
        "--spares kept {} out of the test, because no `operator` fault sent `add-node` for {}",
        list(&spares, MAX_LISTED),
        if spares.len() == 1 { "it" } else { "them" }
    );
    Some(Warning::new(WarningKind::MissingFault, text).about("spares"))
}

/// Warns about the first new member whose state should have been read, but on which no read
/// succeeded.
fn unread_joiners(run: &FinishedRun) -> Option<Warning> {
    if run.workload.properties().final_state.is_none() || run.end_reason != EndReason::Complete {
        return None;
    }

    let node = run
        .membership
        .members()
        .filter(|node| !run.membership.is_founder(*node) && run.frontends.contains(node))
        .find(|&node| {
            !run.history.operations.iter().any(|operation| {
                operation.node == node
                    && operation.outcome == Outcome::Ok
                    && run.workload.role(operation).reads()
            })
        })?;
    let text = format!(
        "no read succeeded on {}, so it is unknown whether it caught up after it joined",
        run.nodes[node]
    );
    Some(Warning::new(WarningKind::Schedule, text).about("unread-joiner"))
}

/// Warns about the nodes that were not checked because their membership is unknown.
fn uncertain_nodes(run: &FinishedRun) -> Option<Warning> {
    let uncertain: Vec<usize> = run.membership.uncertain().collect();
    if uncertain.is_empty() || run.end_reason != EndReason::Complete {
        return None;
    }

    let text = format!(
        "the final checks left out {}: a change of membership had no definite outcome, and no retry \
         succeeded",
        list_nodes(run, uncertain)
    );
    Some(Warning::new(WarningKind::Schedule, text).about(FaultKind::Operator.name()))
}
