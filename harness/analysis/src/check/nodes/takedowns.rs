//! Lists the nodes that went down while an anomaly arose. The list does not blame a fault.

use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, AnomalyKind, Operation};
use swelkie_engine::{FinishedRun, ViolationKind};
use swelkie_protocol::Time;
use swelkie_protocol::text::{list, short};

use crate::check::progress::hangs;
use crate::faults::list_nearest;

/// The maximum number of nodes or undone changes in a list.
const MAX_LISTED: usize = 3;

/// Returns a sentence about the crash of the node that was known to have a lost value, if it crashed.
pub(crate) fn describe_crash(run: &FinishedRun, anomaly: &Anomaly) -> Option<String> {
    if anomaly.kind != AnomalyKind::Lost {
        return None;
    }
    let origin = run.history.operation(*anomaly.operations.first()?);
    let crash = run.violations.iter().find(|violation| {
        violation.kind == ViolationKind::Crashed
            && violation.node == origin.node
            && violation.first_time >= Time(origin.invoked)
    })?;
    Some(format!(
        "{} had the value, but crashed at {}.",
        run.nodes[origin.node], crash.first_time
    ))
}

/// Returns a sentence about the faults that took nodes down between the operations of `anomaly`, if
/// there are any.
pub(crate) fn describe(run: &FinishedRun, anomaly: &Anomaly) -> Option<String> {
    let lists_its_faults =
        hangs::is_unanswering_node(anomaly) || anomaly.kind == AnomalyKind::NoProgress;
    if lists_its_faults || anomaly.inconclusive {
        return None;
    }

    let operations = anomaly
        .operations
        .iter()
        .map(|&index| run.history.operation(index));
    let start = operations
        .clone()
        .map(|operation| operation.invoked)
        .min()?;
    let end = operations.map(Operation::end_time).max()?;
    // For a failure of liveness, list the faults of the whole run. Such a failure is about the
    // final state, which any of them may have affected.
    let (period, introduction) = if anomaly.class.is_liveness() {
        (Time::ZERO..=Time::MAX, "During the run")
    } else {
        (Time(start)..=Time(end), "In that period")
    };

    let mut clauses = Vec::new();
    for fault in &run.faults {
        let mut times = Vec::new();
        let mut nodes = Vec::new();
        let mut undone = Vec::new();
        for node in &run.nodes {
            if let Some(time) = fault.took_down(node.as_str())
                && period.contains(&time)
            {
                times.push(time);
                nodes.push(node.as_str());
                undone.extend(
                    fault
                        .undone(node.as_str())
                        .map(|change| format!("on {node}, {change}")),
                );
            }
        }
        let Some(time) = times.iter().min() else {
            continue;
        };

        let nodes = list(&nodes, MAX_LISTED);
        let mut clause = format!("{} took down {nodes} at {time}", short(&fault.name));
        if !undone.is_empty() {
            let _ = write!(clause, " ({})", list(&undone, MAX_LISTED));
        }
        clauses.push((*time, clause));
    }

    if clauses.is_empty() {
        return None;
    }
    let clauses = list_nearest(clauses, anomaly, &run.history);
    Some(format!("{introduction}, {clauses}."))
}
