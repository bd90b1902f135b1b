//! Small histories against every way to run them under snapshot isolation.

use std::collections::BTreeSet;

use crate::elements::Element;
use crate::history::Outcome;
use crate::transactions::log::{Data, TransactionLog};

use super::orders::{State, run};
use super::simulated::{Isolation, Size, history};
use super::{analyse, rules_out, text};

/// What was committed, each time with the keys that were written then.
type Commits = Vec<(State, BTreeSet<Element>)>;

/// Whether the rest can commit in some order, each on some snapshot: what was committed up to
/// some time, since when nobody has written a key that it writes.
fn explains(log: &TransactionLog, rest: &[usize], commits: &mut Commits) -> bool {
    let answered = |&one: &usize| log.transactions[one].outcome == Outcome::Ok;
    if !rest.iter().any(answered) {
        return true;
    }
    for place in 0..rest.len() {
        let next = rest[place];
        let steps = log.steps_of(next).filter(|&step| log.steps[step].writes);
        let keys: BTreeSet<Element> = steps.map(|step| log.steps[step].key).collect();
        for snapshot in 0..commits.len() {
            let since = &commits[snapshot + 1..];
            if since.iter().any(|(_, written)| !written.is_disjoint(&keys)) {
                continue;
            }
            let Some(after) = run(log, next, commits[snapshot].0.clone()) else {
                continue;
            };
            let mut state = commits.last().expect("the empty state").0.clone();
            for key in &keys {
                state.insert(*key, after[key].clone());
            }
            let mut rest = rest.to_vec();
            rest.remove(place);
            commits.push((state, keys.clone()));
            let explained = explains(log, &rest, commits);
            commits.pop();
            if explained {
                return true;
            }
        }
    }
    false
}

#[test]
fn snapshot_isolation_is_ruled_out_if_and_only_if_no_snapshots_explain_a_small_history() {
    const SIZE: Size = Size {
        clients: 3,
        transactions: 5,
        keys: 2,
        steps: 3,
    };
    let (mut impossible, mut skewed) = (0, 0);
    for isolation in [
        Isolation::StaleReads,
        Isolation::Snapshot,
        Isolation::ReadCommitted,
        Isolation::Nothing,
    ] {
        for seed in 0..3_000 {
            let log = history(isolation, Data::Lists, SIZE, seed);
            let analysis = analyse(&log);
            let all: Vec<usize> = (0..log.transactions.len())
                .filter(|&one| log.transactions[one].outcome != Outcome::Fail)
                .collect();
            let explained = explains(&log, &all, &mut vec![Default::default()]);
            let ruled_out = rules_out(&analysis, "snapshot-isolation");
            assert_eq!(
                explained,
                !ruled_out,
                "{isolation:?} {seed}:\n{}",
                text(&log)
            );
            impossible += usize::from(!explained);
            skewed += usize::from(explained && rules_out(&analysis, "serializable"));
        }
    }
    println!("{impossible} are impossible; {skewed} are possible, but not serializable");
    assert!(impossible > 1_000 && skewed > 50, "{impossible} {skewed}");
}
