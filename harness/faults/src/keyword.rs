//! Jepsen's keywords for random targets, and the choices that they stand for.
//!
//! | keyword | nodes chosen out of n |
//! |---|---|
//! | `one` | 1 |
//! | `minority-third` | ⌊(n−1)/3⌋: fewer than a third; none if n < 4 |
//! | `minority` | ⌊(n−1)/2⌋: the complement of a majority; none if n < 3 |
//! | `majority` | ⌊n/2⌋+1 |
//! | `all` | n |
//! | `random` | a uniformly random number from 1 to n |
//!
//! A partition needs nodes on both sides. If it names only one side, `majority` therefore splits
//! the nodes into two random halves, and `random` leaves out at least one node. With
//! `majorities-ring`, every node receives from a different majority.
//!
//! In `from` or `to` alone, `random` also leaves out a node, because the others form the other side.
//! If a selector names two sides, a keyword avoids the other side: see [`Keyword::choose_opposite`].

use rand::RngExt as _;
use rand::seq::SliceRandom;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};
use swelkie_network::EndpointSet;
use swelkie_protocol::{Rng, Seed};

use crate::cluster::Participants;

/// Keywords for fixed sets of endpoints, which are valid wherever a name is.
pub(crate) const SET_KEYWORDS: [&str; 3] = ["nodes", "services", "clients"];

/// The `targets` with which a repeating fault takes the nodes in turn. It is not reserved, so a node,
/// a group or a fault of this name takes precedence.
pub(crate) const NEXT: &str = "next";

/// A keyword for a random choice of nodes.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Keyword {
    /// One node.
    One,
    /// The largest number of nodes that is less than half.
    Minority,
    /// The largest number of nodes that is less than a third.
    MinorityThird,
    /// The smallest number of nodes that is more than half. For a partition, a bisection.
    Majority,
    /// A partition in which every node receives from a different majority.
    MajoritiesRing,
    /// All nodes.
    All,
    /// A random number of nodes.
    Random,
}

impl Keyword {
    pub(crate) const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    pub(crate) fn name(self) -> &'static str {
        self.into()
    }

    pub(crate) fn parse(name: &str) -> Option<Keyword> {
        Keyword::ALL
            .into_iter()
            .find(|keyword| keyword.name() == name)
    }

    /// Chooses one side of some links from the nodes that are not on the `opposite` side. If too
    /// few of those nodes are left, chooses all of them.
    ///
    /// If `opposite` contains every node, as in `between = ["one", "nodes"]`, any node may be
    /// chosen, because it still has links to the others.
    #[must_use]
    pub fn choose_opposite(
        self,
        opposite: &EndpointSet,
        cluster: &Participants,
        seed: Seed,
    ) -> EndpointSet {
        let node_count = cluster.nodes.len();
        let mut nodes = cluster.nodes_in(&cluster.other_nodes(opposite));
        if nodes.is_empty() && node_count > 1 {
            nodes.extend(0..node_count);
        }

        // Rank the nodes by name instead of shuffling them, so that a chosen node stays chosen when
        // `swelkie shrink` removes other nodes.
        nodes.sort_by_cached_key(|&node| seed.child(cluster.name(node)).0);
        nodes.truncate(self.size(node_count, nodes.len(), &mut seed.rng()));
        cluster.node_set(&nodes)
    }

    /// Returns the number of nodes to choose in a cluster of `n`, which is at most `available`.
    fn size(self, n: usize, available: usize, rng: &mut Rng) -> usize {
        let size = match self {
            Keyword::One => 1,
            Keyword::Minority => n.saturating_sub(1) / 2,
            Keyword::MinorityThird => n.saturating_sub(1) / 3,
            Keyword::Majority => n / 2 + 1,
            Keyword::MajoritiesRing | Keyword::All => n,
            Keyword::Random if available == 0 => 0,
            Keyword::Random => rng.random_range(1..=available),
        };
        size.min(available)
    }
}

/// Returns `true` if `name` is a keyword of any kind, and so cannot be the name of a group.
#[must_use]
pub fn is_reserved(name: &str) -> bool {
    Keyword::parse(name).is_some() || SET_KEYWORDS.contains(&name)
}

/// Chooses nodes from `0..n` for `keyword`, in ascending order. `majorities-ring` selects all
/// nodes.
pub(crate) fn choose(keyword: Keyword, n: usize, rng: &mut Rng) -> Vec<usize> {
    sample(keyword.size(n, n, rng), n, rng)
}

/// Chooses one side of a partition, in ascending order. The other nodes form the other side.
pub(crate) fn choose_side(keyword: Keyword, n: usize, rng: &mut Rng) -> Vec<usize> {
    match keyword {
        Keyword::Majority => sample(n / 2, n, rng),
        Keyword::One | Keyword::Random if n < 2 => Vec::new(),
        Keyword::Random => sample(rng.random_range(1..n), n, rng),
        keyword => choose(keyword, n, rng),
    }
}

/// Draws `size` distinct nodes from `0..n`, in ascending order.
fn sample(size: usize, n: usize, rng: &mut Rng) -> Vec<usize> {
    let mut nodes = shuffled(n, rng);
    nodes.truncate(size);
    nodes.sort_unstable();
    nodes
}

fn shuffled(n: usize, rng: &mut Rng) -> Vec<usize> {
    let mut nodes: Vec<usize> = (0..n).collect();
    nodes.shuffle(rng);
    nodes
}

/// Chooses a random ring in which each node receives only from the ⌊n/2⌋+1 nodes around it,
/// including itself. Returns, for each node, the senders that are blocked.
pub(crate) fn majorities_ring(n: usize, rng: &mut Rng) -> Vec<Vec<usize>> {
    let ring = shuffled(n, rng);
    let majority = n / 2 + 1;

    let mut grudge = vec![Vec::new(); n];
    for start in 0..n {
        // Take `majority` consecutive nodes of the ring. The node in their middle receives from
        // those nodes, and from nobody else.
        let middle = ring[(start + majority / 2) % n];
        let mut blocked: Vec<usize> = (majority..n).map(|step| ring[(start + step) % n]).collect();
        blocked.sort_unstable();
        grudge[middle] = blocked;
    }
    grudge
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the distinct sizes of the selections over many seeds, in ascending order.
    fn sizes(n: usize, draw: impl Fn(&mut Rng) -> Vec<usize>) -> Vec<usize> {
        let mut sizes: Vec<usize> = (0..200)
            .map(|seed| {
                let nodes = draw(&mut Seed(seed).rng());
                assert!(
                    nodes.is_sorted_by(|a, b| a < b),
                    "not strictly ascending: {nodes:?}"
                );
                assert!(nodes.iter().all(|&node| node < n));
                nodes.len()
            })
            .collect();
        sizes.sort_unstable();
        sizes.dedup();
        sizes
    }

    #[test]
    fn keywords_select_expected_sizes() {
        let keywords = [
            Keyword::One,
            Keyword::MinorityThird,
            Keyword::Minority,
            Keyword::Majority,
            Keyword::All,
        ];
        let expected = [
            [1, 0, 0, 1, 1],
            [1, 0, 0, 2, 2],
            [1, 0, 1, 2, 3],
            [1, 1, 1, 3, 4],
            [1, 1, 2, 3, 5],
            [1, 1, 2, 4, 6],
            [1, 2, 3, 4, 7],
            [1, 2, 3, 5, 8],
            [1, 2, 4, 5, 9],
        ];
        for (n, row) in (1..=9).zip(expected) {
            for (keyword, size) in keywords.into_iter().zip(row) {
                assert_eq!(
                    sizes(n, |rng| choose(keyword, n, rng)),
                    [size],
                    "{} of {n}",
                    keyword.name()
                );
            }
            let all_sizes: Vec<usize> = (1..=n).collect();
            assert_eq!(sizes(n, |rng| choose(Keyword::Random, n, rng)), all_sizes);
        }
    }

    #[test]
    fn partition_side_never_contains_all_nodes() {
        for n in 1..=9 {
            assert_eq!(
                sizes(n, |rng| choose_side(Keyword::Majority, n, rng)),
                [n / 2],
                "bisection of {n}"
            );
            assert_eq!(
                sizes(n, |rng| choose_side(Keyword::One, n, rng)),
                [usize::from(n > 1)]
            );
            let proper: Vec<usize> = if n == 1 { vec![0] } else { (1..n).collect() };
            assert_eq!(sizes(n, |rng| choose_side(Keyword::Random, n, rng)), proper);
        }
    }

    #[test]
    fn nodes_are_chosen_uniformly() {
        let mut drawn = [0u32; 5];
        for seed in 0..5000 {
            drawn[choose(Keyword::One, 5, &mut Seed(seed).rng())[0]] += 1;
        }
        // The expected count is 1000 with a standard deviation of 28. Allow 5 sigma.
        assert!(
            drawn.iter().all(|count| (860..1140).contains(count)),
            "{drawn:?}"
        );
    }

    #[test]
    fn ring_gives_each_node_distinct_majority() {
        for n in 1..=9 {
            for seed in 0..50 {
                let grudge = majorities_ring(n, &mut Seed(seed).rng());
                let mut reachable: Vec<Vec<usize>> = (0..n)
                    .map(|node| {
                        (0..n)
                            .filter(|other| !grudge[node].contains(other))
                            .collect()
                    })
                    .collect();
                for (node, reachable) in reachable.iter().enumerate() {
                    assert_eq!(reachable.len(), n / 2 + 1, "{n} nodes, seed {seed}");
                    assert!(reachable.contains(&node), "a node must receive from itself");
                }
                reachable.sort();
                reachable.dedup();
                assert_eq!(
                    reachable.len(),
                    if n < 3 { 1 } else { n },
                    "{n} nodes, seed {seed}"
                );
            }
        }
    }
}
