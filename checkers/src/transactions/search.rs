//! Finds short cycles in a component of the dependency graph, within a budget.

use std::collections::VecDeque;

use super::edge::{Cycle, EdgeKind};
use super::graph::{AntiDependencyRule, Graph, GraphView, State};

/// The number of edges that the searches may visit for one history. The search for the first cycle
/// of a component can exceed it.
const BUDGET: usize = 20_000_000;

/// The number of transactions in the shortest possible cycle.
const MIN_LENGTH: u32 = 2;

/// A breadth-first search for cycles, which reuses its tables between searches.
pub(super) struct CycleSearch<'a> {
    pub graph: &'a Graph,
    /// For each state, the best path to it in the last search that reached it. A *state* is a node
    /// of the graph, together with whether the path reached it through an anti-dependency.
    reached: Vec<Reached>,
    /// The number of the current search, starting at 1.
    search: u32,
    spent: usize,
}

#[derive(Clone, Copy, Default)]
struct Reached {
    search: u32,
    /// The number of transactions on the path, without the start.
    length: u32,
    /// The last edge of the path, as an index into [`Graph::edges`].
    edge: u32,
    from: State,
}

impl<'a> CycleSearch<'a> {
    pub(super) fn new(graph: &'a Graph) -> CycleSearch<'a> {
        CycleSearch {
            graph,
            reached: vec![Reached::default(); State::count(graph)],
            search: 0,
            spent: 0,
        }
    }

    /// Returns `true` if the budget is exhausted.
    pub(super) fn is_exhausted(&self) -> bool {
        self.spent >= BUDGET
    }

    /// Returns the shortest cycle through `states` that can be found within the budget.
    pub(super) fn shortest(&mut self, view: GraphView, states: &[State]) -> Option<Cycle> {
        let mut best: Option<Cycle> = None;
        for &start in states {
            if start.via_anti() || !self.graph.is_transaction(start.node()) {
                continue;
            }

            let max_length = best
                .as_ref()
                .map_or(u32::MAX, |cycle| cycle.len() as u32 - 1);
            // Keep searching past the budget until one cycle is found, because a component always
            // has one. The exception is the search for a cycle with a single anti-dependency, which
            // may not exist.
            let may_give_up = best.is_some() || view.rule == AntiDependencyRule::AtMostOne;
            if max_length < MIN_LENGTH || (may_give_up && self.is_exhausted()) {
                break;
            }

            if let Some(shorter) = self.shortest_through(view, start, max_length) {
                best = Some(shorter);
            }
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
        self.search += 1;
        // When looking for G-single, the cycle must contain its one anti-dependency.
        let end = State::new(start.node(), view.rule == AntiDependencyRule::AtMostOne);

        // The start has no entry in `reached` yet, so a path can return to it.
        let mut queue = VecDeque::from([(start, 0)]);
        while let Some((state, length)) = queue.pop_front() {
            // A shorter path to this state was found after this entry was queued.
            if self.distance(state).is_some_and(|known| known < length) {
                continue;
            }
            if state == end && length > 0 {
                return Some(self.reconstruct(start, end));
            }
            self.expand(view, state, length, max_length, &mut queue);
        }
        None
    }

    /// Queues each successor of `state` to which it gives a shorter path, of at most `max_length`.
    /// `length` is the length of the path to `state`.
    fn expand(
        &mut self,
        view: GraphView,
        state: State,
        length: u32,
        max_length: u32,
        queue: &mut VecDeque<(State, u32)>,
    ) {
        for edge in self.graph.edges_of(state.node()) {
            self.spent += 1;
            let Some(next) = view.follow(state, &self.graph.edges[edge]) else {
                continue;
            };

            // Auxiliary nodes do not count toward the length.
            let is_transaction = self.graph.is_transaction(next.node());
            let next_length = length + u32::from(is_transaction);
            let is_shorter = self.distance(next).is_none_or(|known| next_length < known);
            if !is_shorter || next_length > max_length {
                continue;
            }

            self.reached[next.index()] = Reached {
                search: self.search,
                length: next_length,
                edge: edge as u32,
                from: state,
            };

            // A step of length 0 goes to the front, which keeps the queue sorted by length.
            if is_transaction {
                queue.push_back((next, next_length));
            } else {
                queue.push_front((next, next_length));
            }
        }
    }

    /// Returns the length of the best path to `state` that the current search has found.
    fn distance(&self, state: State) -> Option<u32> {
        let reached = &self.reached[state.index()];
        (reached.search == self.search).then_some(reached.length)
    }

    /// Reconstructs the cycle by following the predecessors from `end`.
    fn reconstruct(&self, start: State, end: State) -> Cycle {
        let mut cycle = Cycle::new();
        let mut state = end;
        loop {
            let reached = self.reached[state.index()];
            let edge = self.graph.edges[reached.edge as usize];
            if self.graph.is_transaction(edge.to) {
                cycle.push(edge);
            } else {
                // A path through auxiliary nodes is one dependency, of the kind of its first edge.
                let dependency = cycle.last_mut().expect("a cycle begins at a transaction");
                dependency.from = edge.from;
                if edge.kind != EdgeKind::Continuation {
                    dependency.kind = edge.kind;
                }
            }

            state = reached.from;
            if state == start {
                break;
            }
        }
        cycle.reverse();
        cycle
    }
}
