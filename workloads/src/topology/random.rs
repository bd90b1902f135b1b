//! Random graph generators. Callers must first check that the graph exists for the given size.

use std::collections::BTreeSet;

use petgraph::visit::{Bfs, Walker as _};
use rand::RngExt;
use rand::seq::SliceRandom;
use swelkie_protocol::Rng;

use super::lattice::{clique, ring};
use super::{Edge, Topology};

/// The number of random links that [`Pairing::switch_in`] tries.
const MAX_SWITCH_ATTEMPTS: usize = 1000;

/// Undirected links, with the smaller endpoint first.
type Links = BTreeSet<Edge>;

/// Returns the link between two nodes, with the smaller endpoint first.
fn link(a: usize, b: usize) -> Edge {
    (a.min(b), a.max(b))
}

/// Returns a connected random graph in which every node has `degree` neighbors.
pub(super) fn regular(n: usize, degree: usize, rng: &mut Rng) -> Topology {
    if degree == 2 {
        // Build a shuffled ring directly. Every connected 2-regular graph is a ring, and rejection
        // sampling would rarely produce one.
        let mut order: Vec<usize> = (0..n).collect();
        order.shuffle(rng);
        return Topology::symmetric(n, ring(n, 1).map(|(a, b)| (order[a], order[b])));
    }

    loop {
        // A sample may be disconnected, in which case it is rejected.
        let topology = if 2 * degree < n {
            Topology::symmetric(n, sample_regular(n, degree, rng))
        } else {
            dense(n, degree, rng)
        };
        let graph = &topology.graph;
        if Bfs::new(graph, 0).iter(graph).count() == n {
            return topology;
        }
    }
}

/// Returns a dense regular graph as the complement of a sparse one, which is easier to sample.
fn dense(n: usize, degree: usize, rng: &mut Rng) -> Topology {
    let absent = sample_regular(n, n - 1 - degree, rng);
    Topology::symmetric(n, clique(n).filter(|pair| !absent.contains(pair)))
}

/// Samples a regular graph nearly uniformly.
///
/// Pairs `degree` stubs per node at random (the configuration model), then removes each self-loop
/// and duplicate link by switching it with a random link (McKay & Wormald, J. Algorithms 11, 1990).
fn sample_regular(n: usize, degree: usize, rng: &mut Rng) -> Links {
    loop {
        if let Some(pairing) = Pairing::sample(n, degree, rng) {
            return pairing.links;
        }
    }
}

/// A graph without self-loops or duplicate links that is being sampled.
#[derive(Default)]
struct Pairing {
    links: Links,
    /// The same links in a list, from which one can be chosen at random.
    list: Vec<Edge>,
}

impl Pairing {
    /// Makes one attempt at sampling a regular graph with the configuration model.
    ///
    /// Returns `None` if a self-loop or duplicate link cannot be removed by switching it with
    /// another link, which can happen if the graph is very small. `n * degree` must be even.
    fn sample(n: usize, degree: usize, rng: &mut Rng) -> Option<Pairing> {
        // Each node appears `degree` times, once for each end of a link that it needs.
        let mut stubs: Vec<usize> = (0..n * degree).map(|stub| stub / degree).collect();
        stubs.shuffle(rng);
        let (pairs, _remainder) = stubs.as_chunks::<2>();

        let mut pairing = Pairing::default();
        let mut rejected = Vec::new();
        for &[a, b] in pairs {
            if pairing.can_link(a, b) {
                pairing.links.insert(link(a, b));
                pairing.list.push((a, b));
            } else {
                rejected.push((a, b));
            }
        }

        for pair in rejected {
            if !pairing.switch_in(pair, rng) {
                return None;
            }
        }
        Some(pairing)
    }

    /// Returns `true` if a link between two nodes would be neither a self-loop nor a duplicate.
    fn can_link(&self, a: usize, b: usize) -> bool {
        a != b && !self.links.contains(&link(a, b))
    }

    /// Adds the stubs of the pair (a, b) by replacing a random link (c, d) with the links a–c and
    /// b–d. Returns `false` if no suitable link is found.
    fn switch_in(&mut self, (a, b): Edge, rng: &mut Rng) -> bool {
        if self.list.is_empty() {
            return false;
        }

        for _ in 0..MAX_SWITCH_ATTEMPTS {
            let chosen = rng.random_range(0..self.list.len());

            // Links are undirected, so either end may be joined to `a`.
            let (mut c, mut d) = self.list[chosen];
            if rng.random_bool(0.5) {
                std::mem::swap(&mut c, &mut d);
            }

            if self.can_link(a, c) && self.can_link(b, d) && link(a, c) != link(b, d) {
                self.links.remove(&link(c, d));
                self.links.extend([link(a, c), link(b, d)]);
                self.list[chosen] = link(a, c);
                self.list.push(link(b, d));
                return true;
            }
        }
        false
    }
}

/// Returns a ring lattice of degree `nearest` with random shortcuts (Newman & Watts, 1999). No ring
/// link is removed, so the graph is connected.
///
/// Each ring link adds a shortcut from one of its ends with the probability `shortcuts`.
pub(super) fn small_world(n: usize, nearest: usize, shortcuts: f64, rng: &mut Rng) -> Topology {
    let ring_links: Vec<Edge> = ring(n, nearest / 2).collect();
    let mut links: Links = ring_links.iter().map(|&(a, b)| link(a, b)).collect();
    let mut degrees = vec![nearest; n];

    for (node, _) in ring_links {
        // A node that is adjacent to all others cannot get a shortcut.
        if !rng.random_bool(shortcuts) || degrees[node] == n - 1 {
            continue;
        }

        // Choose random nodes until the link is new. The check above ensures that such a link
        // exists.
        let end = loop {
            let end = rng.random_range(0..n);
            if end != node && links.insert(link(node, end)) {
                break end;
            }
        };
        degrees[node] += 1;
        degrees[end] += 1;
    }
    Topology::symmetric(n, links)
}

/// Returns a preferential-attachment graph (Barabási & Albert, 1999), grown from a clique of
/// `links + 1` nodes. Every node links to an earlier one, so the graph is connected.
///
/// Choosing an endpoint of a random existing link selects nodes in proportion to their degree
/// (Batagelj & Brandes, Phys. Rev. E 71, 2005).
pub(super) fn scale_free(n: usize, links: usize, rng: &mut Rng) -> Topology {
    let core = links + 1;
    let mut edges: Vec<Edge> = clique(core).collect();
    let mut endpoints: Vec<usize> = edges.iter().flat_map(|&(a, b)| [a, b]).collect();

    for node in core..n {
        let mut chosen = BTreeSet::new();
        while chosen.len() < links {
            chosen.insert(endpoints[rng.random_range(0..endpoints.len())]);
        }
        for earlier in chosen {
            edges.push((earlier, node));
            endpoints.extend([earlier, node]);
        }
    }
    Topology::symmetric(n, edges)
}
