//! Finds and classifies cycles in the dependency graph.
//!
//! Each kind of cycle is defined by the edges that it may use. Strongly connected components decide
//! in linear time whether the history has a cycle of each kind:
//!
//! ```text
//!                     ww        + wr       + non-adjacent rw            + any rw
//!   data only         G0   ◄──  G1c   ◄──  G-single, G-nonadjacent ◄──  G2-item
//!   + process order   G0-process   …
//!   + real time       G0-realtime  …       (each kind includes those that it points to)
//! ```
//!
//! A component counts as an anomaly of a kind if it contains no cycle of a kind further left or up.
//! A search is only needed for the examples, which are the shortest cycles found within a budget.

use petgraph::algo::kosaraju_scc;

use super::graph::{AntiDependencyRule, Graph, GraphView, State, kind};
use super::search::{Cycle, CycleSearch};
use crate::verdict::MAX_EXAMPLES;

/// The number of columns (dependency relations) and rows (orders) of the table of cycle kinds.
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

/// The names of cycles with a single anti-dependency, by order.
const SINGLE: [&str; ORDERS] = [
    "G-single-item",
    "G-single-item-process",
    "G-single-item-realtime",
];

/// Returns the severity rank of a kind of cycle, 0 for the worst, or `None` for other anomalies.
pub(super) fn rank(name: &str) -> Option<usize> {
    let mut names = NAMES.iter().zip(SINGLE).flat_map(|(names, single)| {
        let [g0, g1c, nonadjacent, g2] = *names;
        [g0, g1c, single, nonadjacent, g2]
    });
    names.position(|other| other == name)
}

/// The column of the cycles whose anti-dependencies are not adjacent.
const NONADJACENT: usize = 2;

/// All cycles of one kind.
pub(super) struct Cycles {
    pub name: &'static str,
    /// Up to [`MAX_EXAMPLES`] example cycles.
    pub examples: Vec<Cycle>,
    /// A lower bound on the number of cycles.
    pub count: usize,
}

/// The strongly connected components for one cell of the table of cycle kinds.
struct Level {
    /// The components that have more than one state.
    components: Vec<Vec<State>>,
    /// For each node, the number of its component starting at 1, or 0 if it is in none.
    component_of: Vec<u32>,
}

/// Returns the kinds of cycles in `graph`, each with up to [`MAX_EXAMPLES`] examples.
pub(super) fn find(graph: &Graph) -> Vec<Cycles> {
    let mut levels: [[Option<Level>; RELATIONS]; ORDERS] = Default::default();
    // Start with the largest edge set: a node that is on no cycle there is on none in a subset.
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
                (above, _) => find_components(graph, order, relation, above),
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
            let is_new = |component: &&Vec<State>| {
                let mut nodes = component.iter().map(|state| (state / 2) as usize);
                !nodes.any(|node| below.iter().any(|level| level.component_of[node] != 0))
            };
            let mut new_components: Vec<&Vec<State>> =
                level.components.iter().filter(is_new).collect();
            new_components.sort_by_key(|component| component.len());
            if !new_components.is_empty() {
                let search = search.get_or_insert_with(|| CycleSearch::new(graph));
                add_examples(search, &new_components, order, relation, &mut findings);
            }
        }
    }
    findings
}

/// Returns the edge kinds that a cycle may use. Edges inferred from process order or real time are
/// included only along with anti-dependencies, because the inference is unsound in weaker models.
fn edge_kinds(order: usize, relation: usize) -> u16 {
    // A model that forbids aborted reads may assume that an observed write committed.
    let committed = kind::WW | kind::WW_INDETERMINATE | kind::WR;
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

fn rule(relation: usize) -> AntiDependencyRule {
    if relation == NONADJACENT {
        AntiDependencyRule::NonAdjacent
    } else {
        AntiDependencyRule::Any
    }
}

fn find_components(
    graph: &Graph,
    order: usize,
    relation: usize,
    above: Option<&Level>,
) -> Option<Level> {
    let single_component;
    let (nodes, component_of): (Vec<u32>, &[u32]) = match above {
        Some(above) => {
            let nodes = 0..graph.nodes;
            let inside = nodes.filter(|&node| above.component_of[node as usize] != 0);
            (inside.collect(), &above.component_of)
        }
        None => {
            single_component = vec![1; graph.nodes as usize];
            ((0..graph.nodes).collect(), &single_component)
        }
    };
    let walks = GraphView {
        graph,
        kinds: edge_kinds(order, relation),
        rule: rule(relation),
        nodes: &nodes,
        component_of,
    };
    let mut components = kosaraju_scc(walks);
    components.retain(|component| component.len() > 1);
    if components.is_empty() {
        return None;
    }
    let mut component_of = vec![0; graph.nodes as usize];
    for (number, component) in (1..).zip(&components) {
        // A node with states in two components belongs to that of its unrestricted state.
        for state in component.iter().filter(|&state| state % 2 == 0) {
            component_of[(state / 2) as usize] = number;
        }
    }
    for (number, component) in (1..).zip(&components) {
        for state in component {
            let part = &mut component_of[(state / 2) as usize];
            if *part == 0 {
                *part = number;
            }
        }
    }
    Some(Level {
        components,
        component_of,
    })
}

/// Classifies and counts `components`, smallest first, and adds example cycles to `findings`.
fn add_examples(
    search: &mut CycleSearch,
    components: &[&Vec<State>],
    order: usize,
    relation: usize,
    findings: &mut Vec<Cycles>,
) {
    let empty = |name| Cycles {
        name,
        examples: Vec::new(),
        count: 0,
    };
    let (mut cycles, mut single) = (empty(NAMES[order][relation]), empty(SINGLE[order]));
    let mut component_of = vec![0; search.graph.nodes as usize];
    for (number, component) in (1..).zip(components) {
        // A transaction's two states may be in different components. Assign it to the current one.
        for state in *component {
            component_of[(state / 2) as usize] = number;
        }
        let walks = |rule| GraphView {
            graph: search.graph,
            kinds: edge_kinds(order, relation),
            rule,
            nodes: &[],
            component_of: &component_of,
        };
        let mut found = None;
        if relation == NONADJACENT {
            found = search.shortest(walks(AntiDependencyRule::AtMostOne), component);
        }
        if found.is_none() && (relation == NONADJACENT || cycles.examples.len() < MAX_EXAMPLES) {
            found = search.shortest(walks(rule(relation)), component);
        }
        // An inferred ww edge represents an unobserved anti-dependency, so a cycle may show none.
        let anti_dependencies = |cycle: &Cycle| {
            cycle
                .iter()
                .filter(|link| link.kind & kind::ANTI != 0)
                .count()
        };
        let is_single = relation == NONADJACENT
            && found
                .as_ref()
                .is_some_and(|cycle| anti_dependencies(cycle) <= 1);
        let target = if is_single { &mut single } else { &mut cycles };
        target.count += 1;
        if target.examples.len() < MAX_EXAMPLES {
            target.examples.extend(found);
        }
        if relation == NONADJACENT && search.is_exhausted() {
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
    fn reports_cycles_that_share_a_transaction() {
        // T0 has an outgoing anti-dependency in one cycle, and an incoming one in the other.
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
            version: 0,
        });
        let found = find(&Graph::new(3, 3, edges.into()));
        let found: Vec<_> = found
            .iter()
            .map(|cycles| (cycles.name, cycles.examples.len()))
            .collect();
        assert_eq!(found, [("G-single-item", 2)]);
    }
}
