//! Reports nodes that the simulator has slowed down, because their work seemed endless.

use swelkie_checkers::{Anomaly, AnomalyKind, Validity, Verdict};
use swelkie_engine::{FinishedRun, ViolationKind};
use swelkie_protocol::text::list;
use swelkie_store::report::{Warning, WarningKind};

/// The maximum number of nodes in a list.
const MAX_LISTED: usize = 3;

/// Returns the reason why a run is unknown instead of invalid, if it has failed only on time, and
/// a node was throttled.
pub(super) fn excuse(run: &FinishedRun, verdict: &Verdict) -> Option<String> {
    let mut failures = verdict.anomalies.iter().filter(|each| !each.inconclusive);
    let first = failures.clone().next()?;
    if verdict.validity != Validity::Invalid || !failures.all(depends_on_speed) {
        return None;
    }
    Some(format!(
        "{}. That may be why the run failed\n{}: {}",
        describe(run)?,
        first.kind,
        first.text
    ))
}

/// Returns the warning about throttled nodes, unless an anomaly has reported them.
pub(super) fn warning(run: &FinishedRun, verdict: &Verdict) -> Option<Warning> {
    let is_reported = verdict.anomalies.iter().any(|anomaly| {
        matches!(
            anomaly.kind,
            AnomalyKind::SimulatorLimit | AnomalyKind::MessageStorm
        )
    });
    if is_reported {
        return None;
    }
    Some(Warning::new(WarningKind::Throttled, describe(run)?))
}

/// Returns `true` if a faster node might have avoided the anomaly.
fn depends_on_speed(anomaly: &Anomaly) -> bool {
    anomaly.provisional
        || matches!(
            anomaly.kind,
            AnomalyKind::NoProgress | AnomalyKind::Assertion
        )
        || anomaly.kind == ViolationKind::InitTimeout.as_str()
        || anomaly.kind == ViolationKind::TopologyTimeout.as_str()
}

fn describe(run: &FinishedRun) -> Option<String> {
    if run.throttled.is_empty() {
        return None;
    }
    let names: Vec<&str> = run.throttled.iter().map(|node| node.as_str()).collect();
    Some(format!(
        "{} kept making system calls without ever becoming idle, as in an endless loop, so the \
         simulator made each call take up to 1 ms",
        list(&names, MAX_LISTED)
    ))
}
