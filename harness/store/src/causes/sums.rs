//! A counter on whose wrong sum all nodes agree: it is not that one of them missed or forgot something.

use swelkie_checkers::{History, Outcome, Phase, Verdict};

use super::{Cause, count};

const KIND: &str = "wrong-sum";

pub(super) fn agreed(verdict: &Verdict, history: &History) -> Option<Cause> {
    let all = &verdict.anomalies;
    let anomalies: Vec<usize> = (0..all.len()).filter(|&at| all[at].kind == KIND).collect();
    let first = &all[*anomalies.first()?];
    let wrong = &history.operations[*first.operations.first()?].output;
    let reads = history
        .operations
        .iter()
        .filter(|read| read.phase == Phase::Final);
    let alike = reads.filter(|read| {
        read.outcome == Outcome::Ok && read.incarnation == 0 && read.output == *wrong
    });
    let nodes = history.nodes.len();
    (nodes > 1 && alike.count() == nodes).then(|| Cause {
        key: format!("{KIND}/agreed"),
        cases: [(KIND.to_owned(), count(all, &verdict.figures, KIND))].into(),
        text: format!(
            "{}. Every node shows that sum, and none was restarted",
            first.text
        ),
        faults: Vec::new(),
        anomalies,
    })
}
