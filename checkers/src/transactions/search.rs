//! Finds short cycles in a component of the dependency graph, within a budget.

use std::collections::VecDeque;

use super::graph::{AntiDependencyRule, Graph, GraphView, State, kind};

/// The number of edges that may be visited per history, beyond the first cycle of each component.
const BUDGET: usize = 20_000_000;

/// A dependency between two consecutive transactions of a cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CycleStep {
    pub from: u32,
    pub to: u32,
    pub kind: u16,
    /// The version that causes the dependency, or `UNKNOWN` for process order and real time.
    pub version: u32,
}

/// A cycle of dependencies. The last step leads back to the source of the first.
pub(super) type Cycle = Vec<CycleStep>;

/// A breadth-first search for cycles, which reuses its tables between searches.
pub(super) struct CycleSearch<'a> {
    pub graph: &'a Graph,
    transactions: u32,
    /// For each state, the last search that reached it, with the distance, edge and previous state.
    reached: Vec<Reached>,
    searches: u32,
    spent: usize,
}

#[derive(Clone, Copy, Default)]
struct Reached {
    search: u32,
    length: u32,
    edge: u32,
    from: State,
}

impl<'a> CycleSearch<'a> {
    pub(super) fn new(graph: &'a Graph) -> CycleSearch<'a> {
        CycleSearch {
            graph,
            transactions: graph.transactions,
            reached: vec![Reached::default(); 2 * graph.nodes as usize],
            searches: 0,
            spent: 0,
        }
    }

    /// Returns `true` if the budget is exhausted.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.spent >= BUDGET
    }

    /// Returns the shortest cycle through `states` that can be found within the budget.
    pub(super) fn shortest(&mut self, view: GraphView, states: &[State]) -> Option<Cycle> {
        let mut best: Option<Cycle> = None;
        let transactions = self.transactions;
        let starts = states
            .iter()
            .filter(|&state| state % 2 == 0 && state / 2 < transactions);
        for &start in starts {
            let max_length = best
                .as_ref()
                .map_or(u32::MAX, |cycle| cycle.len() as u32 - 1);
            // A cycle has at least two transactions.
            if max_length < 2 {
                break;
            }
            if self.is_exhausted() && (best.is_some() || view.rule == AntiDependencyRule::AtMostOne)
            {
                break;
            }
            best = self.shortest_through(view, start, max_length).or(best);
        }
        best
    }

    /// Returns the shortest cycle through `start` that has at most `max_length` transactions.
    fn shortest_through(
        &mut self,
        view: GraphView,
        start: State,
        max_length: u32,
    ) -> Option<Cycle> {
        self.searches += 1;
        let search = self.searches;
        // When looking for G-single, the cycle must contain its one anti-dependency.
        let end = start + u32::from(view.rule == AntiDependencyRule::AtMostOne);
        let mut queue = VecDeque::from([(start, 0)]);
        while let Some((state, length)) = queue.pop_front() {
            let known = self.reached[state as usize];
            if known.search == search && known.length < length {
                continue;
            }
            if state == end && length > 0 {
                return Some(self.reconstruct(start, end));
            }
            for edge in self.graph.edges_of(state / 2) {
                self.spent += 1;
                let to = self.graph.edges[edge].to;
                let same_component =
                    view.component_of[to as usize] == view.component_of[(state / 2) as usize];
                let via_anti = view.follow(state % 2, self.graph.edges[edge].kind);
                let Some(via_anti) = via_anti.filter(|_| same_component) else {
                    continue;
                };
                // Auxiliary nodes do not count toward the length.
                let step = u32::from(to < self.transactions);
                let (to, length) = (2 * to + via_anti, length + step);
                let reached = &mut self.reached[to as usize];
                if length > max_length || reached.search == search && reached.length <= length {
                    continue;
                }
                *reached = Reached {
                    search,
                    length,
                    edge: edge as u32,
                    from: state,
                };
                match step {
                    0 => queue.push_front((to, length)),
                    _ => queue.push_back((to, length)),
                }
            }
        }
        None
    }

    /// Reconstructs the cycle by following the predecessors from `end`.
    fn reconstruct(&self, start: State, end: State) -> Cycle {
        let mut links: Cycle = Vec::new();
        let mut state = end;
        loop {
            let reached = self.reached[state as usize];
            let edge = self.graph.edges[reached.edge as usize];
            if edge.to < self.transactions {
                links.push(CycleStep {
                    from: edge.from,
                    to: edge.to,
                    kind: edge.kind,
                    version: edge.version,
                });
            } else {
                let link = links.last_mut().expect("a cycle begins at a transaction");
                link.from = edge.from;
                if edge.kind != kind::CONTINUATION {
                    link.kind = edge.kind;
                }
            }
            state = reached.from;
            if state == start {
                break;
            }
        }
        links.reverse();
        links
    }
}
