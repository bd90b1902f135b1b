//! Infers the write orders whose opposite closes a cycle.

use super::lifetimes::{Lifetime, Polygraph, Refutation};
use crate::transactions::budget::{Budget, EDGE, Exhausted, RECORD};
use crate::transactions::dag::{Label, WriteOrder};
use crate::transactions::proof::Failure;
use crate::transactions::reachability::{Bits, Block, Site, sweep};

/// Adds the edges of inferred write orders until there are no more, considering paths that span
/// up to `window` nodes. The graph stays sorted.
pub(super) fn prune(
    polygraph: &mut Polygraph,
    window: usize,
    budget: &mut Budget,
) -> Result<(), Failure<Refutation>> {
    let (mut sources, mut targets) = sites(polygraph);
    loop {
        budget.spend(EDGE * (polygraph.dag.node_count() + polygraph.dag.edge_count()))?;
        let mut inferred = Vec::new();
        let swept = sweep(
            &polygraph.dag,
            &mut sources,
            &mut targets,
            window,
            budget,
            |block, target, same_key, budget| {
                infer(polygraph, block, target, same_key, budget, &mut inferred)
            },
        );
        if inferred.is_empty() {
            swept?;
            return Ok(());
        }

        // The inferred orders hold even if the sweep ran out of budget.
        for order in inferred {
            for (from, to) in polygraph.edges(order) {
                polygraph.dag.add_edge(from, to, Label::Assumed(order));
            }
        }
        polygraph.sort()?;
        swept?;
    }
}

/// Returns the lifetime of each unordered version as a source, and its commit and release as
/// targets.
fn sites(polygraph: &Polygraph) -> (Vec<Site<3>>, Vec<Site<1>>) {
    let mut sources = Vec::new();
    let mut targets = Vec::new();
    for &version in &polygraph.unordered {
        let Lifetime {
            key,
            begin,
            commit,
            release,
        } = polygraph.lifetime(version);
        sources.push(Site {
            nodes: [begin, commit, release],
            key,
            version,
        });

        // The release may be beyond the window when the commit is not.
        targets.push(Site {
            nodes: [commit],
            key,
            version,
        });
        if release != commit {
            targets.push(Site {
                nodes: [release],
                key,
                version,
            });
        }
    }
    (sources, targets)
}

/// Adds an order to `inferred` for each version in `block` that must precede the version of
/// `target`, unless the graph already implies the edges of that order.
fn infer(
    polygraph: &Polygraph,
    block: &Block<3>,
    target: Site<1>,
    same_key: Bits,
    budget: &mut Budget,
    inferred: &mut Vec<WriteOrder>,
) -> Result<(), Exhausted> {
    let later = polygraph.lifetime(target.version);
    let [begins_before_commit, _, releases_before_commit] = block.reaching(later.commit);
    let [_, commits_before_begin, _] = block.reaching(later.begin);

    // The opposite order would add edges from the later commit to the earlier begin, and from the
    // later release to the earlier commit. Each target tests one of them for a cycle.
    let forced = if target.nodes == [later.commit] {
        begins_before_commit
    } else {
        let [_, commits_before_release, _] = block.reaching(later.release);
        commits_before_release & !begins_before_commit
    };
    let implied = commits_before_begin & releases_before_commit;

    let mut missing = same_key & forced & !implied;
    while let Some(source) = block.pop(&mut missing) {
        let [_, commit, _] = source.nodes;
        if commit == later.commit || commit == later.release {
            continue;
        }

        // Writes that are forced to precede this one follow by transitivity.
        let [begins_before_source, _, _] = block.reaching(commit);
        missing &= !begins_before_source;

        budget.spend(RECORD)?;
        inferred.push(WriteOrder {
            earlier: source.version,
            later: target.version,
        });
    }
    Ok(())
}
