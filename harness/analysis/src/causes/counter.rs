//! Detects counters that converged on a wrong sum.
//!
//! If all nodes agree and none restarted, the error is not an update that one node missed or lost.

use swelkie_checkers::{History, Outcome, Phase, Verdict};

use super::{Cause, count_anomalies};

const KIND: &str = "wrong-sum";

pub(super) fn find_converged_wrong(verdict: &Verdict, history: &History) -> Option<Cause> {
    let all = &verdict.anomalies;
    let anomalies: Vec<usize> = (0..all.len())
        .filter(|&index| all[index].kind == KIND)
        .collect();
    let first = &all[*anomalies.first()?];
    let wrong_sum = &history.operations[*first.operations.first()?].output;
    let agrees = |node: usize| {
        let last_read = history
            .operations
            .iter()
            .rfind(|read| read.node == node && read.phase == Phase::Final);
        last_read.is_some_and(|read| {
            read.outcome == Outcome::Ok && read.incarnation == 0 && read.output == *wrong_sum
        })
    };
    let nodes = history.nodes.len();
    (nodes > 1 && (0..nodes).all(agrees)).then(|| Cause {
        key: format!("{KIND}/converged-wrong"),
        cases: [(
            KIND.to_owned(),
            count_anomalies(all, &verdict.metrics, KIND),
        )]
        .into(),
        text: format!(
            "{}. Every node returned that sum, and none was restarted",
            first.text
        ),
        faults: Vec::new(),
        anomalies,
    })
}
