//! The shortest cycle in a part of the graph, within a budget.

use std::collections::VecDeque;

use super::graph::{Graph, Rule, Visit, Walks, kind};

/// How many edges the examples of one history may cost beyond the first cycle of each part.
const BUDGET: usize = 20_000_000;

/// One transaction before the next; the last of a cycle leads to its first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CycleStep {
    pub from: u32,
    pub to: u32,
    pub kind: u16,
    /// The version that proves it.
    pub why: u32,
}

/// Transactions each of which must come before the next.
pub(super) type Cycle = Vec<CycleStep>;

/// Looks for cycles; its tables serve one search after the other.
pub(super) struct CycleSearch<'a> {
    pub graph: &'a Graph,
    transactions: u32,
    /// Per place: the search that reached it last, its distance, the edge that led there and
    /// where that came from.
    reached: Vec<Reached>,
    searches: u32,
    spent: usize,
}

#[derive(Clone, Copy, Default)]
struct Reached {
    search: u32,
    length: u32,
    edge: u32,
    from: Visit,
}

impl<'a> CycleSearch<'a> {
    pub fn new(graph: &'a Graph) -> CycleSearch<'a> {
        CycleSearch {
            graph,
            transactions: graph.transactions,
            reached: vec![Reached::default(); 2 * graph.nodes as usize],
            searches: 0,
            spent: 0,
        }
    }

    /// Whether the budget is used up.
    pub fn is_spent(&self) -> bool {
        self.spent >= BUDGET
    }

    /// Returns the shortest cycle among these nodes that the budget allows to find.
    pub fn shortest(&mut self, walks: Walks, places: &[Visit]) -> Option<Cycle> {
        let mut best: Option<Cycle> = None;
        let transactions = self.transactions;
        let starts = places
            .iter()
            .filter(|&place| place % 2 == 0 && place / 2 < transactions);
        for &start in starts {
            let most = best
                .as_ref()
                .map_or(u32::MAX, |cycle| cycle.len() as u32 - 1);
            // None is shorter than two.
            if most < 2 {
                break;
            }
            if self.is_spent() && (best.is_some() || walks.rule == Rule::One) {
                break;
            }
            best = self.from(walks, start, most).or(best);
        }
        best
    }

    /// The shortest cycle through a place of at most so many transactions.
    fn from(&mut self, walks: Walks, start: Visit, most: u32) -> Option<Cycle> {
        self.searches += 1;
        let search = self.searches;
        // With one anti-dependency allowed, a walk without any proves nothing here.
        let end = start + u32::from(walks.rule == Rule::One);
        let mut next = VecDeque::from([(start, 0)]);
        while let Some((place, length)) = next.pop_front() {
            let known = self.reached[place as usize];
            if known.search == search && known.length < length {
                continue;
            }
            if place == end && length > 0 {
                return Some(self.cycle(start, end));
            }
            for edge in self.graph.edges_of(place / 2) {
                self.spent += 1;
                let to = self.graph.edges[edge].to;
                let same_part = walks.parts[to as usize] == walks.parts[(place / 2) as usize];
                let came = walks.arrival(place % 2, self.graph.edges[edge].kind);
                let Some(came) = came.filter(|_| same_part) else {
                    continue;
                };
                // Only transactions count, not what passes on from one to another.
                let step = u32::from(to < self.transactions);
                let (to, length) = (2 * to + came, length + step);
                let reached = &mut self.reached[to as usize];
                if length > most || reached.search == search && reached.length <= length {
                    continue;
                }
                *reached = Reached {
                    search,
                    length,
                    edge: edge as u32,
                    from: place,
                };
                match step {
                    0 => next.push_front((to, length)),
                    _ => next.push_back((to, length)),
                }
            }
        }
        None
    }

    /// Reads a cycle off the table, from its end.
    fn cycle(&self, start: Visit, end: Visit) -> Cycle {
        let mut links: Cycle = Vec::new();
        let mut place = end;
        loop {
            let reached = self.reached[place as usize];
            let edge = self.graph.edges[reached.edge as usize];
            if edge.to < self.transactions {
                links.push(CycleStep {
                    from: edge.from,
                    to: edge.to,
                    kind: edge.kind,
                    why: edge.why,
                });
            } else {
                let link = links.last_mut().expect("a cycle begins at a transaction");
                link.from = edge.from;
                if edge.kind != kind::ONWARD {
                    link.kind = edge.kind;
                }
            }
            place = reached.from;
            if place == start {
                break;
            }
        }
        links.reverse();
        links
    }
}
