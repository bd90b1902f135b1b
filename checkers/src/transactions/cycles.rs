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

use std::collections::BTreeMap;

use petgraph::algo::kosaraju_scc;

use super::edge::{Cycle, EdgeKind, EdgeKinds};
use super::graph::{AntiDependencyRule, Graph, GraphView, State};
use super::search::CycleSearch;
use crate::index::Index;
use crate::kinds::{CycleKind, CycleOrder, Phenomenon};
use crate::verdict::Findings;

/// The columns of the table in the module's documentation. G-single shares its column with
/// G-nonadjacent.
const COLUMNS: [Phenomenon; 4] = [
    Phenomenon::G0,
    Phenomenon::G1c,
    Phenomenon::GNonadjacent,
    Phenomenon::G2,
];

/// The cycles of each kind. The counts are lower bounds.
pub(super) type Cycles = BTreeMap<CycleKind, Findings<Cycle>>;

/// The strongly connected components for one cell of the table.
struct Level {
    /// The components that have more than one state. Each node of the graph has two states, for
    /// whether or not it was reached through an anti-dependency.
    components: Vec<Vec<State>>,
    /// For each node, the index of its component if it is in one.
    component_of: Vec<Option<Index>>,
}

impl Level {
    fn new(graph: &Graph, components: Vec<Vec<State>>) -> Level {
        let mut component_of = vec![None; graph.nodes as usize];
        for (index, component) in components.iter().enumerate() {
            for state in component {
                // If the two states of a node are in different components, use that of the state
                // that was not reached through an anti-dependency.
                let assigned = &mut component_of[state.node() as usize];
                if assigned.is_none() || !state.via_anti() {
                    *assigned = Some(Index::new(index));
                }
            }
        }
        Level {
            components,
            component_of,
        }
    }

    fn contains(&self, node: u32) -> bool {
        self.component_of[node as usize].is_some()
    }
}

/// Returns the kinds of cycles in `graph`, each with up to `max_examples` examples.
pub(super) fn find(graph: &Graph, max_examples: usize) -> Cycles {
    let levels = find_levels(graph);
    let mut cycles = Cycles::new();
    if levels.is_empty() {
        return cycles;
    }

    let mut search = CycleSearch::new(graph);
    for (&kind, level) in &levels {
        // Only the first few components get an example, so start with the smallest.
        let mut new_components = components_new_in(kind, level, &levels);
        new_components.sort_by_key(|component| component.len());
        if !new_components.is_empty() {
            add_examples(
                &mut search,
                &new_components,
                kind,
                max_examples,
                &mut cycles,
            );
        }
    }
    cycles
}

/// Returns the components of `level` that have no cycle of a narrower kind than `kind`.
fn components_new_in<'a>(
    kind: CycleKind,
    level: &'a Level,
    levels: &BTreeMap<CycleKind, Level>,
) -> Vec<&'a [State]> {
    let narrower: Vec<&Level> = narrower_kinds(kind)
        .filter_map(|other| levels.get(&other))
        .collect();
    level
        .components
        .iter()
        .map(Vec::as_slice)
        .filter(|component| !narrower.iter().any(|other| overlaps(component, other)))
        .collect()
}

fn overlaps(component: &[State], level: &Level) -> bool {
    component.iter().any(|state| level.contains(state.node()))
}

/// Returns the strongly connected components for each kind of cycle that `graph` has.
fn find_levels(graph: &Graph) -> BTreeMap<CycleKind, Level> {
    let whole_graph = Level {
        components: Vec::new(),
        component_of: vec![Some(Index::new(0)); graph.nodes as usize],
    };

    // Start with the largest edge set: a node that is on no cycle there is on none in a subset.
    let mut levels = BTreeMap::new();
    for order in CycleOrder::ALL.into_iter().rev() {
        for phenomenon in COLUMNS.into_iter().rev() {
            let kind = CycleKind { order, phenomenon };
            let enclosing = match wider_kind(kind) {
                Some(wider) => levels.get(&wider),
                None => Some(&whole_graph),
            };

            if let Some(enclosing) = enclosing
                && let Some(level) = find_components(graph, kind, enclosing)
            {
                levels.insert(kind, level);
            }
        }
    }
    levels
}

/// Returns the cell to the right of `kind` or, from the last column, the cell below.
fn wider_kind(kind: CycleKind) -> Option<CycleKind> {
    match COLUMNS.into_iter().find(|&column| column > kind.phenomenon) {
        Some(phenomenon) => Some(CycleKind { phenomenon, ..kind }),
        None => kind
            .order
            .stronger()
            .map(|order| CycleKind { order, ..kind }),
    }
}

/// Returns the cells to the left of and above `kind`.
fn narrower_kinds(kind: CycleKind) -> impl Iterator<Item = CycleKind> {
    let column = COLUMNS
        .into_iter()
        .rfind(|&column| column < kind.phenomenon);
    let left = column.map(|phenomenon| CycleKind { phenomenon, ..kind });
    let above = kind.order.weaker().map(|order| CycleKind { order, ..kind });
    [left, above].into_iter().flatten()
}

/// Returns the edge kinds that a cycle may use. The ww and rw edges that were inferred from process
/// order or real time are included only for the kinds of cycle that allow anti-dependencies. The
/// inference is unsound in the weaker models that forbid only G0 or G1c.
fn edge_kinds(kind: CycleKind) -> EdgeKinds {
    let (ordering, inferred) = match kind.order {
        CycleOrder::Data => (EdgeKinds::NONE, EdgeKinds::NONE),
        CycleOrder::Process => (
            EdgeKind::Process.into(),
            EdgeKind::RwProcess | EdgeKind::WwProcess,
        ),
        CycleOrder::Realtime => (
            EdgeKind::Realtime.into(),
            EdgeKind::RwRealtime | EdgeKind::WwRealtime,
        ),
    };

    match kind.phenomenon {
        Phenomenon::G0 => ordering | EdgeKind::Ww,
        Phenomenon::G1c => ordering | EdgeKinds::COMMITTED,
        Phenomenon::GSingle | Phenomenon::GNonadjacent | Phenomenon::G2 => {
            ordering | EdgeKinds::COMMITTED | EdgeKind::Rw | inferred
        }
    }
}

fn rule(phenomenon: Phenomenon) -> AntiDependencyRule {
    match phenomenon {
        Phenomenon::GSingle => AntiDependencyRule::AtMostOne,
        Phenomenon::GNonadjacent => AntiDependencyRule::NonAdjacent,
        Phenomenon::G0 | Phenomenon::G1c | Phenomenon::G2 => AntiDependencyRule::Any,
    }
}

/// Returns the components with cycles of this `kind`, or `None` if there are none. They all lie
/// within the components of `enclosing`, which allows more edges.
fn find_components(graph: &Graph, kind: CycleKind, enclosing: &Level) -> Option<Level> {
    let nodes: Vec<u32> = (0..graph.nodes)
        .filter(|&node| enclosing.contains(node))
        .collect();
    let mut components = kosaraju_scc(GraphView {
        graph,
        kinds: edge_kinds(kind),
        rule: rule(kind.phenomenon),
        nodes: &nodes,
        component_of: &enclosing.component_of,
    });
    components.retain(|component| component.len() > 1);
    if components.is_empty() {
        return None;
    }
    Some(Level::new(graph, components))
}

/// Classifies and counts the `components` with cycles of this `kind`, and adds examples to
/// `cycles`.
fn add_examples(
    search: &mut CycleSearch,
    components: &[&[State]],
    kind: CycleKind,
    max_examples: usize,
    cycles: &mut Cycles,
) {
    let graph = search.graph;
    let mut component_of = vec![None; graph.nodes as usize];

    for (index, &component) in components.iter().enumerate() {
        // A transaction's two states may be in different components. Assign the transaction to the
        // component that is about to be searched.
        for state in component {
            component_of[state.node() as usize] = Some(Index::new(index));
        }
        let view = GraphView {
            graph,
            kinds: edge_kinds(kind),
            rule: rule(kind.phenomenon),
            // The search starts from `component`, and never enumerates the view's nodes.
            nodes: &[],
            component_of: &component_of,
        };

        if kind.phenomenon == Phenomenon::GNonadjacent {
            // Search every component, even if there is no room for another example, because only
            // its cycle shows whether it is G-single.
            let (phenomenon, cycle) = classify_nonadjacent(search, view, component);
            let findings = cycles.entry(CycleKind { phenomenon, ..kind }).or_default();
            count_component(findings, max_examples, || cycle);

            // The remaining components are not counted, so the count is a lower bound.
            if search.is_exhausted() {
                break;
            }
        } else {
            let findings = cycles.entry(kind).or_default();
            count_component(findings, max_examples, || search.shortest(view, component));
        }
    }
}

/// Counts a component. Calls `find_cycle` only if there is room for another example.
fn count_component(
    findings: &mut Findings<Cycle>,
    max_examples: usize,
    find_cycle: impl FnOnce() -> Option<Cycle>,
) {
    findings.count += 1;
    if findings.examples.len() < max_examples
        && let Some(cycle) = find_cycle()
    {
        findings.examples.push(cycle);
    }
}

/// Finds a cycle without adjacent anti-dependencies, preferably with only one.
fn classify_nonadjacent(
    search: &mut CycleSearch,
    view: GraphView,
    component: &[State],
) -> (Phenomenon, Option<Cycle>) {
    let single = GraphView {
        rule: rule(Phenomenon::GSingle),
        ..view
    };
    let found = search
        .shortest(single, component)
        .or_else(|| search.shortest(view, component));

    // Also count a cycle without any anti-dependency as G-single. Such a cycle has a ww edge that
    // was inferred from a read. If the two writes were in the opposite order, that read would have
    // an anti-dependency instead.
    let phenomenon = match &found {
        Some(cycle) if count_anti_dependencies(cycle) <= 1 => Phenomenon::GSingle,
        _ => Phenomenon::GNonadjacent,
    };
    (phenomenon, found)
}

fn count_anti_dependencies(cycle: &Cycle) -> usize {
    cycle
        .iter()
        .filter(|edge| edge.kind.is_anti_dependency())
        .count()
}

#[cfg(test)]
mod tests {
    use super::super::edge::Edge;
    use super::*;

    #[test]
    fn reports_cycles_that_share_a_transaction() {
        // T0 has an outgoing anti-dependency in one cycle, and an incoming one in the other.
        let edges = [
            (0, 1, EdgeKind::Rw),
            (1, 0, EdgeKind::Ww),
            (2, 0, EdgeKind::Rw),
            (0, 2, EdgeKind::Ww),
        ];
        let edges = edges.map(|(from, to, kind)| Edge {
            from,
            to,
            kind,
            version: None,
        });
        let found = find(&Graph::new(3, 3, &edges), crate::MAX_EXAMPLES);
        let found: Vec<_> = found
            .iter()
            .map(|(kind, cycles)| (kind.phenomenon, kind.order, cycles.examples.len()))
            .collect();
        assert_eq!(found, [(Phenomenon::GSingle, CycleOrder::Data, 2)]);
    }
}
