//! Reports on the majority phase, in which `--availability majority` impairs one minority after
//! another to check that the other nodes suffice.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, AnomalyKind};
use swelkie_engine::{FinishedRun, MajorityObstacle};
use swelkie_protocol::text::counted;

use crate::check::list_nodes;

/// Returns an anomaly if the phase could not impair a minority that it should have.
pub(crate) fn omission(run: &FinishedRun) -> Option<Anomaly> {
    let record = run.majority.as_ref()?;
    let reason = match record.obstacle? {
        MajorityObstacle::UncertainMember(node) => format!(
            "it is unknown whether {} is a member\n\
             help: reply with a success to a change of membership that is already in effect",
            run.nodes[node]
        ),
        MajorityObstacle::NoMajority => {
            "the cluster needs members that are down for good or corrupted".to_owned()
        }
        MajorityObstacle::TooFewMembers => {
            "it takes three members of one kind, or two --frontends, to spare one".to_owned()
        }
        MajorityObstacle::NoRecovery => "not all members worked again after it".to_owned(),
        MajorityObstacle::Crash => "a node had crashed".to_owned(),
    };

    let text = match record.rounds.len() {
        0 => format!("--availability majority was not tested, because {reason}"),
        rounds => format!("the majority phase ended with round {rounds}, because {reason}"),
    };
    Some(Anomaly::new(AnomalyKind::FaultNeverFired, text))
}

/// Returns a clause for the headline of a valid run, if it had a majority phase.
pub(crate) fn describe(run: &FinishedRun) -> Option<String> {
    let rounds = &run.majority.as_ref()?.rounds;
    let impaired: BTreeSet<usize> = rounds
        .iter()
        .flat_map(|round| round.minority.iter().copied())
        .collect();
    let (spared, needed): (Vec<usize>, Vec<usize>) = run
        .membership
        .members()
        .partition(|node| impaired.contains(node));

    let mut text = format!(
        "a majority sufficed in {}",
        counted(rounds.len() as u64, "round", "rounds")
    );
    if needed.is_empty() {
        text += " that left out each member";
    } else {
        let [spared, needed] = [spared, needed].map(|nodes| list_nodes(run, nodes));
        let _ = write!(text, " that left out {spared}, but never {needed}");
    }
    Some(text)
}
