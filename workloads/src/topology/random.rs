//! Random graph generators. Callers must first check that the graph exists for the given size.

use std::collections::BTreeSet;

use rand::RngExt;
use rand::seq::SliceRandom;
use swelkie_protocol::Rng;

use super::shape::ring;
use super::{Topology, reaches_all};

/// Undirected links, with the smaller endpoint first.
type Links = BTreeSet<(usize, usize)>;

fn link(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

/// Returns a connected random graph in which every node has `degree` neighbors.
pub(super) fn regular(n: usize, degree: usize, rng: &mut Rng) -> Topology {
    if degree == 2 {
        // A connected 2-regular graph is a ring, which rejection sampling would rarely produce.
        let mut order: Vec<usize> = (0..n).collect();
        order.shuffle(rng);
        return Topology::symmetric(n, ring(n, 1).map(|(a, b)| (order[a], order[b])));
    }
    loop {
        let topology = match 2 * degree < n {
            true => Topology::symmetric(n, pairing(n, degree, rng)),
            false => dense(n, degree, rng),
        };
        if reaches_all(&topology.graph) {
            return topology;
        }
    }
}

/// Returns a dense regular graph as the complement of a sparse one, which is easier to sample.
fn dense(n: usize, degree: usize, rng: &mut Rng) -> Topology {
    let absent = pairing(n, n - 1 - degree, rng);
    let all = (0..n).flat_map(|b| (0..b).map(move |a| (a, b)));
    Topology::symmetric(n, all.filter(|pair| !absent.contains(pair)))
}

/// Samples a regular graph nearly uniformly.
///
/// Pairs `degree` stubs per node at random (the configuration model), then removes each self-loop
/// and duplicate link by switching it with a random link (McKay & Wormald, J. Algorithms 11, 1990).
fn pairing(n: usize, degree: usize, rng: &mut Rng) -> Links {
    loop {
        let mut stubs: Vec<usize> = (0..n * degree).map(|stub| stub / degree).collect();
        stubs.shuffle(rng);
        let mut links = Links::new();
        let mut order = Vec::with_capacity(stubs.len() / 2);
        let mut bad = Vec::new();
        for pair in stubs.chunks_exact(2) {
            let (a, b) = (pair[0], pair[1]);
            match a != b && links.insert(link(a, b)) {
                true => order.push((a, b)),
                false => bad.push((a, b)),
            }
        }
        if bad
            .into_iter()
            .all(|pair| switch(pair, &mut links, &mut order, rng))
        {
            return links;
        }
    }
}

/// Inserts the pair (a, b) by replacing a random link (c, d) with the links a–c and b–d. Returns
/// `false` if no suitable link is found, which can happen in very small graphs.
fn switch(
    (a, b): (usize, usize),
    links: &mut Links,
    order: &mut Vec<(usize, usize)>,
    rng: &mut Rng,
) -> bool {
    const MAX_ATTEMPTS: usize = 1000;
    for _ in 0..MAX_ATTEMPTS {
        if order.is_empty() {
            return false;
        }
        let chosen = rng.random_range(0..order.len());
        let (mut c, mut d) = order[chosen];
        if rng.random_bool(0.5) {
            (c, d) = (d, c);
        }
        let (first, second) = (link(a, c), link(b, d));
        let free = a != c
            && b != d
            && first != second
            && !links.contains(&first)
            && !links.contains(&second);
        if free {
            links.remove(&link(c, d));
            links.extend([first, second]);
            order[chosen] = first;
            order.push(second);
            return true;
        }
    }
    false
}

/// Returns a ring lattice of degree `nearest` with random shortcuts (Newman & Watts, 1999). No ring
/// link is removed, so the graph is connected.
pub(super) fn small_world(n: usize, nearest: usize, shortcuts: f64, rng: &mut Rng) -> Topology {
    let ring_links: Vec<(usize, usize)> = ring(n, nearest / 2).collect();
    let mut links: Links = ring_links.iter().map(|&(a, b)| link(a, b)).collect();
    let mut degrees = vec![nearest; n];
    for (node, _) in ring_links {
        // A node that is adjacent to all others cannot get a shortcut.
        if !rng.random_bool(shortcuts) || degrees[node] == n - 1 {
            continue;
        }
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
    let mut edges: Vec<(usize, usize)> = (0..core)
        .flat_map(|b| (0..b).map(move |a| (a, b)))
        .collect();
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
