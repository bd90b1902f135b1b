//! Compares the search with brute force on random polygraphs. Small histories hardly exercise it,
//! because pruning decides them.

use itertools::Itertools as _;
use petgraph::algo::is_cyclic_directed;
use petgraph::graph::DiGraph;
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use swelkie_testing::test_size;

use super::lifetimes::Lifetime;
use super::*;
use crate::transactions::dag::Dag;
use crate::transactions::versions::VersionId;

const KEYS: u32 = 9;

/// Returns a polygraph with two versions per key, and one more for the first key.
fn random_polygraph(seed: u64) -> Polygraph {
    let rng = &mut Xoshiro256PlusPlus::seed_from_u64(seed);
    let mut dag = Dag::default();
    let mut lifetimes = Vec::new();
    for version in 0..=2 * KEYS {
        let commit = dag.add_node(Some(version));
        let release = dag.add_node(None);
        dag.add_edge(commit, release, Label::CONTINUATION);
        let mut begin = commit;
        if rng.random_bool(0.3) {
            begin = dag.add_node(Some(version));
            dag.add_edge(begin, commit, Label::CONTINUATION);
        }
        lifetimes.push(Lifetime {
            key: version % KEYS,
            begin,
            commit,
            release,
        });
    }
    // Edges between different keys constrain combinations of choices, but force no single choice.
    for _ in 0..rng.random_range(70..170) {
        let [a, b] = [(); 2].map(|()| lifetimes[rng.random_range(0..lifetimes.len())]);
        if a.key != b.key {
            dag.add_edge(a.commit, b.release, Label::CONTINUATION);
        }
    }
    let times: Vec<u32> = (0..dag.node_count()).map(|_| rng.random()).collect();
    dag.prefer(|node| times[node as usize]);
    Polygraph {
        dag,
        unordered: (0..lifetimes.len()).map(VersionId::new).collect(),
        lifetimes,
    }
}

/// Returns every total order of each key's versions, as the pairs that it orders.
fn choices(polygraph: &Polygraph) -> impl Iterator<Item = Vec<WriteOrder>> {
    let per_key = (0..KEYS).map(|key| {
        let versions: Vec<VersionId> = (key as usize..polygraph.lifetimes.len())
            .step_by(KEYS as usize)
            .map(VersionId::new)
            .collect();
        let orders = versions.iter().copied().permutations(versions.len());
        let pairs = |order: Vec<VersionId>| {
            order
                .into_iter()
                .array_combinations()
                .map(|[earlier, later]| WriteOrder { earlier, later })
                .collect_vec()
        };
        orders.map(pairs).collect_vec()
    });
    per_key
        .multi_cartesian_product()
        .map(|orders| orders.concat())
}

fn is_acyclic(polygraph: &Polygraph, choice: &[WriteOrder]) -> bool {
    let known = polygraph.dag.edges().map(|edge| (edge.from, edge.to));
    let chosen = choice.iter().flat_map(|order| {
        let earlier = polygraph.lifetime(order.earlier);
        let later = polygraph.lifetime(order.later);
        [
            (earlier.commit, later.begin),
            (earlier.release, later.commit),
        ]
    });
    !is_cyclic_directed(&DiGraph::<(), ()>::from_edges(known.chain(chosen)))
}

#[test]
fn search_agrees_with_brute_force() {
    let mut solved = 0;
    let mut refuted = 0;
    let seeds = test_size(24, 400);
    for seed in 0..seeds {
        let mut polygraph = random_polygraph(seed);
        polygraph.sort().unwrap();
        match solve::solve(&mut polygraph, &mut Budget(usize::MAX)) {
            Ok(()) => {
                let position =
                    |id: VersionId| polygraph.dag.position(polygraph.lifetime(id).commit);
                let witness = choices(&polygraph).find(|choice| {
                    choice
                        .iter()
                        .all(|order| position(order.earlier) < position(order.later))
                });
                assert!(is_acyclic(&polygraph, &witness.unwrap()), "seed {seed}");
                solved += 1;
            }
            Err(Failure::Refuted(cycles)) => {
                for choice in choices(&polygraph) {
                    let holds = |link: &Link| match link.label {
                        Label::Assumed(order) => choice.contains(&order),
                        Label::Known(..) => true,
                    };
                    assert!(!is_acyclic(&polygraph, &choice), "seed {seed}");
                    assert!(
                        cycles.iter().any(|cycle| cycle.iter().all(holds)),
                        "seed {seed}"
                    );
                }
                refuted += 1;
            }
            Err(Failure::Exhausted) => unreachable!(),
        }
    }
    assert!(
        solved > seeds / 8 && refuted > seeds / 8,
        "{solved} solved, {refuted} refuted"
    );
}

#[test]
fn pruning_preserves_the_result() {
    let mut inferred = 0;
    let seeds = test_size(100, 2_000);
    for seed in 0..seeds {
        let decide = |window: Option<usize>| {
            let mut polygraph = random_polygraph(seed);
            let mut budget = Budget(usize::MAX);
            // Force one choice, so that there is something to infer.
            let [a, b] = [1, 1 + KEYS as usize].map(|version| polygraph.lifetimes[version]);
            polygraph
                .dag
                .add_edge(a.commit, b.release, Label::CONTINUATION);
            polygraph.sort().unwrap();
            let edges = polygraph.dag.edge_count();
            let pruned = window.map_or(Ok(()), |window| {
                prune::prune(&mut polygraph, window, &mut budget)
            });
            let holds = pruned.is_ok() && solve::solve(&mut polygraph, &mut budget).is_ok();
            (holds, polygraph.dag.edge_count() - edges)
        };
        let (expected, _) = decide(None);
        for window in [2, usize::MAX] {
            let (holds, edges) = decide(Some(window));
            assert_eq!(holds, expected, "seed {seed}");
            inferred += edges;
        }
    }
    assert!(inferred > 5 * seeds as usize, "{inferred}");
}
