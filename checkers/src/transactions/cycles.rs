//! Cycles among dependencies: what no order of the transactions explains.
//!
//! Each kind of cycle is one that needs certain edges. Whether there is one is decided for
//! the whole history, in linear time, by strongly connected components:
//!
//! ```text
//!                     ww        + wr       + rw, none after another     + any rw
//!   alone             G0   ◄──  G1c   ◄──  G-single, G-nonadjacent ◄──  G2-item
//!   + process order   G0-process   …                                    (each allows what
//!   + real time       G0-realtime  …                                    those it points to do)
//! ```
//!
//! A component that holds none of a kind further left or up is an anomaly of this kind. Only
//! the examples are searched for, the shortest within a budget.

use petgraph::algo::kosaraju_scc;

use super::graph::{Graph, Rule, Visit, Walks, kind};
use super::search::{Cycle, CycleSearch};
use crate::verdict::EVIDENCE;

/// Kinds by the edges they need, and orders that they may need besides.
const RELATIONS: usize = 4;
const ORDERS: usize = 3;

const NAMES: [[&str; RELATIONS]; ORDERS] = [
    ["G0", "G1c", "G-nonadjacent-item", "G2-item"],
    [
        "G0-process",
        "G1c-process",
        "G-nonadjacent-item-process",
        "G2-item-process",
    ],
    [
        "G0-realtime",
        "G1c-realtime",
        "G-nonadjacent-item-realtime",
        "G2-item-realtime",
    ],
];

/// Where one anti-dependency is enough.
const SINGLE: [&str; ORDERS] = [
    "G-single-item",
    "G-single-item-process",
    "G-single-item-realtime",
];

/// How far a kind of cycle is from the worst; nothing for other anomalies.
pub(super) fn rank(name: &str) -> Option<usize> {
    let mut names = NAMES.iter().zip(SINGLE).flat_map(|(names, single)| {
        let [g0, g1c, apart, g2] = *names;
        [g0, g1c, single, apart, g2]
    });
    names.position(|one| one == name)
}

/// The kinds whose anti-dependencies stand apart.
const APART: usize = 2;

/// All cycles of one kind.
pub(super) struct Cycles {
    pub name: &'static str,
    /// The first few.
    pub examples: Vec<Cycle>,
    /// How many there are at least.
    pub count: usize,
}

/// The places of a level's cycles.
struct Level {
    /// Each a set of places that lead to one another.
    components: Vec<Vec<Visit>>,
    /// Per node: its component, from 1; 0 for none.
    parts: Vec<u32>,
}

/// Finds out which kinds of cycles there are, with examples of at most [`EVIDENCE`] each.
pub(super) fn find(graph: &Graph) -> Vec<Cycles> {
    let mut levels: [[Option<Level>; RELATIONS]; ORDERS] = Default::default();
    // From the one that allows most: what is in no cycle there is in none elsewhere.
    for order in (0..ORDERS).rev() {
        for relation in (0..RELATIONS).rev() {
            let above = match relation + 1 < RELATIONS {
                true => levels[order][relation + 1].as_ref(),
                false => levels
                    .get(order + 1)
                    .and_then(|above| above[relation].as_ref()),
            };
            let first = order + 1 == ORDERS && relation + 1 == RELATIONS;
            levels[order][relation] = match (above, first) {
                (None, false) => None,
                (above, _) => level(graph, order, relation, above),
            };
        }
    }
    let mut findings = Vec::new();
    let mut search = None;
    for order in 0..ORDERS {
        for relation in 0..RELATIONS {
            let Some(level) = &levels[order][relation] else {
                continue;
            };
            let below = [
                (relation > 0).then(|| levels[order][relation - 1].as_ref()),
                (order > 0).then(|| levels[order - 1][relation].as_ref()),
            ];
            let below: Vec<&Level> = below.into_iter().flatten().flatten().collect();
            let own = |component: &&Vec<Visit>| {
                let mut nodes = component.iter().map(|place| (place / 2) as usize);
                !nodes.any(|node| below.iter().any(|level| level.parts[node] != 0))
            };
            let mut own: Vec<&Vec<Visit>> = level.components.iter().filter(own).collect();
            own.sort_by_key(|component| component.len());
            if !own.is_empty() {
                let search = search.get_or_insert_with(|| CycleSearch::new(graph));
                examples(search, &own, order, relation, &mut findings);
            }
        }
    }
    findings
}

/// What a cycle of a kind may consist of. What only follows from an order counts where
/// anti-dependencies do: from less one cannot tell.
fn kinds(order: usize, relation: usize) -> u16 {
    // Who forbids to see what was taken back may take it that what was seen was not.
    let committed = kind::WW | kind::WW_OPEN | kind::WR;
    let (order, inferred) = match order {
        0 => (0, 0),
        1 => (kind::PROCESS, kind::RW_PROCESS | kind::WW_PROCESS),
        _ => (kind::REALTIME, kind::RW_REALTIME | kind::WW_REALTIME),
    };
    match relation {
        0 => order | kind::WW,
        1 => order | committed,
        _ => order | committed | kind::RW | inferred,
    }
}

fn rule(relation: usize) -> Rule {
    if relation == APART {
        Rule::Apart
    } else {
        Rule::Any
    }
}

fn level(graph: &Graph, order: usize, relation: usize, above: Option<&Level>) -> Option<Level> {
    let whole;
    let (nodes, parts): (Vec<u32>, &[u32]) = match above {
        Some(above) => {
            let nodes = 0..graph.nodes;
            let inside = nodes.filter(|&node| above.parts[node as usize] != 0);
            (inside.collect(), &above.parts)
        }
        None => {
            whole = vec![1; graph.nodes as usize];
            ((0..graph.nodes).collect(), &whole)
        }
    };
    let walks = Walks {
        graph,
        kinds: kinds(order, relation),
        rule: rule(relation),
        nodes: &nodes,
        parts,
    };
    let mut components = kosaraju_scc(walks);
    components.retain(|component| component.len() > 1);
    if components.is_empty() {
        return None;
    }
    let mut parts = vec![0; graph.nodes as usize];
    for (number, component) in (1..).zip(&components) {
        // A node that others reach in both ways belongs to where it is free to go on.
        for place in component.iter().filter(|&place| place % 2 == 0) {
            parts[(place / 2) as usize] = number;
        }
    }
    for (number, component) in (1..).zip(&components) {
        for place in component {
            let part = &mut parts[(place / 2) as usize];
            if *part == 0 {
                *part = number;
            }
        }
    }
    Some(Level { components, parts })
}

/// The shortest cycles of some components, the smallest ones first.
fn examples(
    search: &mut CycleSearch,
    own: &[&Vec<Visit>],
    order: usize,
    relation: usize,
    findings: &mut Vec<Cycles>,
) {
    let of_kind = |name| Cycles {
        name,
        examples: Vec::new(),
        count: 0,
    };
    let (mut cycles, mut single) = (of_kind(NAMES[order][relation]), of_kind(SINGLE[order]));
    let mut parts = vec![0; search.graph.nodes as usize];
    for (number, component) in (1..).zip(own) {
        // A transaction may be in two components, by how it is reached: now it belongs to this one.
        for place in *component {
            parts[(place / 2) as usize] = number;
        }
        let walks = |rule| Walks {
            graph: search.graph,
            kinds: kinds(order, relation),
            rule,
            nodes: &[],
            parts: &parts,
        };
        let mut found = None;
        if relation == APART {
            found = search.shortest(walks(Rule::One), component);
        }
        if found.is_none() && (relation == APART || cycles.examples.len() < EVIDENCE) {
            found = search.shortest(walks(rule(relation)), component);
        }
        // What only follows from an order stands for an anti-dependency that nobody saw.
        let anti = |cycle: &Cycle| {
            cycle
                .iter()
                .filter(|link| link.kind & kind::ANTI != 0)
                .count()
        };
        let is_single = relation == APART && found.as_ref().is_some_and(|cycle| anti(cycle) <= 1);
        let of_kind = if is_single { &mut single } else { &mut cycles };
        of_kind.count += 1;
        if of_kind.examples.len() < EVIDENCE {
            of_kind.examples.extend(found);
        }
        if relation == APART && search.is_spent() {
            break;
        }
    }
    findings.extend(
        [single, cycles]
            .into_iter()
            .filter(|cycles| cycles.count > 0),
    );
}

#[cfg(test)]
mod tests {
    use super::super::graph::Edge;
    use super::*;

    #[test]
    fn two_cycles_that_share_a_transaction_both_have_their_name_and_an_example() {
        // T0 is left by an anti-dependency in one of them, and reached by one in the other.
        let edges = [
            (0, 1, kind::RW),
            (1, 0, kind::WW),
            (2, 0, kind::RW),
            (0, 2, kind::WW),
        ];
        let edges = edges.map(|(from, to, kind)| Edge {
            from,
            to,
            kind,
            why: 0,
        });
        let found = find(&Graph::new(3, 3, edges.into()));
        let found: Vec<_> = found
            .iter()
            .map(|one| (one.name, one.examples.len()))
            .collect();
        assert_eq!(found, [("G-single-item", 2)]);
    }
}
