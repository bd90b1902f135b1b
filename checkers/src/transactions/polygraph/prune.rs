//! Prunes the polygraph before the search. If one order of two writes would close a cycle, the
//! opposite order must hold, and its edges are added.

use super::lifetimes::{Lifetime, Polygraph, Refutation};
use crate::transactions::budget::{Budget, EDGE, Exhausted, RECORD};
use crate::transactions::dag::{Label, Node, WriteOrder};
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

        // The inferred orders hold even if the sweep ran out of budget.
        if !inferred.is_empty() {
            add_orders(polygraph, &inferred);
            polygraph.sort()?;
        }
        swept?;
        if inferred.is_empty() {
            return Ok(());
        }
    }
}

fn add_orders(polygraph: &mut Polygraph, orders: &[WriteOrder]) {
    for &order in orders {
        for (from, to) in polygraph.edges(order) {
            polygraph.dag.add_edge(from, to, Label::Assumed(order));
        }
    }
}

/// Returns the sources and the targets of the paths that [`sweep`] looks for.
///
/// A path from one version's lifetime to the commit or release of another version can force their
/// write order. Each unordered version is therefore a source with the three nodes of its lifetime,
/// and its commit and release are targets with one node each.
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

        // The commit and the release are separate targets because the sweep only follows paths
        // within a window of nodes, which may include the commit but not the release.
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
    let mut missing =
        same_key & forced_before(block, later, target) & !ordered_before(block, later);
    while let Some(source) = block.pop(&mut missing) {
        // Skip `later` itself. Also skip a version whose writer has read `later`, and so serves as
        // its release. That version is already known to come after `later`.
        let [_, commit, _] = source.nodes;
        if commit == later.commit || commit == later.release {
            continue;
        }

        // Skip the versions that must precede `source`, because transitivity orders them too.
        missing &= !Ancestors::of(block, commit).by_begin;

        budget.spend(RECORD)?;
        inferred.push(WriteOrder {
            earlier: source.version,
            later: target.version,
        });
    }
    Ok(())
}

/// The versions of a block that have a path to some node, by the node of their lifetime from which
/// the path starts.
struct Ancestors {
    by_begin: Bits,
    by_commit: Bits,
    by_release: Bits,
}

impl Ancestors {
    fn of(block: &Block<3>, node: Node) -> Ancestors {
        let [by_begin, by_commit, by_release] = block.reaching(node);
        Ancestors {
            by_begin,
            by_commit,
            by_release,
        }
    }
}

/// Returns the versions of `block` that cannot follow `later`, because that would close a cycle.
///
/// For a version to follow `later`, it needs two edges: from the commit of `later` to its begin,
/// and from the release of `later` to its commit. `target` is either the commit or the release of
/// `later`, and selects the edge that is tested.
fn forced_before(block: &Block<3>, later: Lifetime, target: Site<1>) -> Bits {
    let forced_by_commit = Ancestors::of(block, later.commit).by_begin;
    if target.nodes == [later.commit] {
        return forced_by_commit;
    }
    let forced_by_release = Ancestors::of(block, later.release).by_commit;
    forced_by_release & !forced_by_commit
}

/// Returns the versions of `block` that already have both of the paths that order them before
/// `later`.
fn ordered_before(block: &Block<3>, later: Lifetime) -> Bits {
    Ancestors::of(block, later.begin).by_commit & Ancestors::of(block, later.commit).by_release
}
