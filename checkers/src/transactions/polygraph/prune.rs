//! Infers the write orders whose opposite closes a cycle.

use crate::transactions::budget::{Budget, EDGE, RECORD};
use crate::transactions::dag::{Label, WriteOrder};
use crate::transactions::proof::Failure;
use crate::transactions::reachability::{Site, sweep};

use super::{Polygraph, Refutation};

/// Adds the edges of inferred write orders until there are no more, considering paths that span
/// up to `window` nodes. The graph stays sorted.
pub(super) fn prune(
    polygraph: &mut Polygraph,
    window: usize,
    budget: &mut Budget,
) -> Result<(), Failure<Refutation>> {
    let (mut sources, mut targets) = (Vec::new(), Vec::new());
    for &version in &polygraph.unordered {
        let lifetime = polygraph.lifetimes[version as usize];
        let (key, commit, release) = (lifetime.key, lifetime.commit, lifetime.release);
        sources.push(Site {
            nodes: [lifetime.begin, commit, release],
            key,
            version,
        });
        // The release may be beyond the window when the commit is not.
        for node in std::iter::once(commit).chain((release != commit).then_some(release)) {
            targets.push(Site {
                nodes: [node],
                key,
                version,
            });
        }
    }
    loop {
        budget.spend(EDGE * (polygraph.dag.node_count() + polygraph.dag.edge_count()))?;
        let mut inferred: Vec<WriteOrder> = Vec::new();
        let (dag, lifetimes) = (&polygraph.dag, &polygraph.lifetimes);
        let swept = sweep(
            dag,
            &mut sources,
            &mut targets,
            window,
            budget,
            |block, target, same_key, budget| {
                let later = lifetimes[target.version as usize];
                let [begins, _, releases] = block.reaching(later.commit);
                let [_, commits, _] = block.reaching(later.begin);
                let forced = match target.nodes[0] == later.commit {
                    true => begins,
                    false => block.reaching(later.release)[1] & !begins,
                };
                let mut missing = same_key & forced & !(commits & releases);
                while let Some(source) = block.pop(&mut missing) {
                    let commit = source.nodes[1];
                    if commit != later.commit && commit != later.release {
                        // Writes that are forced to precede this one follow by transitivity.
                        missing &= !block.reaching(commit)[0];
                        budget.spend(RECORD)?;
                        inferred.push((source.version, target.version));
                    }
                }
                Ok::<(), Failure<Refutation>>(())
            },
        );
        for &order in &inferred {
            for (from, to) in polygraph.edges(order) {
                polygraph.dag.add_edge(from, to, Label::Assumed(order));
            }
        }
        if inferred.is_empty() {
            return swept.map(drop);
        }
        polygraph.sort()?;
        swept?;
    }
}
