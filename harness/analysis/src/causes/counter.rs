//! Detects counters that converged on a wrong sum.
//!
//! If all nodes agree and none restarted, the error is not an update that one node missed or lost.

use swelkie_checkers::{Anomaly, AnomalyKind, History, Outcome, Phase, Value};
use swelkie_store::report::{Cause, Reason};

use super::{count_anomalies, positions};

/// Explains the wrong sums if all of several nodes returned the same one.
pub(super) fn find_converged_wrong(anomalies: &[Anomaly], history: &History) -> Option<Cause> {
    let wrong_sums = positions(anomalies, |anomaly| anomaly.kind == AnomalyKind::WrongSum);
    let first = &anomalies[*wrong_sums.first()?];
    let sum = &history.operations[*first.operations.first()?].output;

    let nodes = history.nodes.len();
    if nodes < 2 || !(0..nodes).all(|node| returns_without_restart(history, node, sum)) {
        return None;
    }

    let count = count_anomalies(anomalies, &AnomalyKind::WrongSum);
    let text = format!(
        "{}. Every node returned that sum, and none was restarted",
        first.text
    );
    let group = Cause::unexplained(AnomalyKind::WrongSum, count, wrong_sums);
    Some(group.explained_by(Reason::ConvergedWrong, text))
}

/// Returns `true` if the first incarnation of `node` returned `sum` in its final read.
fn returns_without_restart(history: &History, node: usize, sum: &Value) -> bool {
    history
        .operations
        .iter()
        .rfind(|read| read.node == node && read.phase == Phase::Final)
        .is_some_and(|read| {
            read.outcome == Outcome::Ok && read.incarnation == 0 && read.output == *sum
        })
}
