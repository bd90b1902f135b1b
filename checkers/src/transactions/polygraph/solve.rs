//! Searches for write orders that leave the polygraph acyclic.
//!
//! There are quadratically many pairs of writes, but a topological order that is close to real
//! time already satisfies nearly all of them. So the search only decides the pairs that the
//! current order violates, earliest first, and repairs the order after each decision. When no pair
//! is violated, the order proves that the model holds.
//!
//! Dead ends are handled by conflict-directed backjumping (Prosser 1993) with nogood learning.
//! Undoing a decision removes its edges but keeps the topological order. That order still satisfies
//! the unrelated decisions that a backjump has undone, so they need not be made again.

use std::ops::RangeInclusive;

use petgraph::Direction;
use rustc_hash::FxHashMap;

use super::lifetimes::{Polygraph, Refutation};
use super::pairs::Pairs;
use crate::transactions::budget::{Budget, EDGE, Exhausted, RECORD};
use crate::transactions::dag::{Label, Link, Node, WriteOrder};
use crate::transactions::proof::Failure;

/// An index into [`Solver::nogoods`].
type NogoodId = usize;

/// Write orders that cannot all hold.
struct Nogood {
    orders: Vec<WriteOrder>,
    source: Source,
}

enum Source {
    Cycle(Vec<Link>),
    /// Resolution of two nogoods that contain opposite orders.
    Resolution(NogoodId, NogoodId),
}

struct Assignment {
    order: WriteOrder,
    /// The number of edges before this assignment.
    edges: usize,
    /// The nogood that excludes the opposite order, unless this is a guess.
    forced_by: Option<NogoodId>,
}

/// The outcome of [`Solver::assign`].
enum Attempt {
    Assigned,
    /// The order cannot hold together with the earlier assignments in this nogood.
    Conflict(NogoodId),
}

/// The outcome of [`Solver::reorder`].
enum Reordering {
    /// The source of the new edge precedes its target.
    Ordered,
    /// This path leads from the target of the new edge back to its source.
    PathBack(Vec<Link>),
}

struct Solver<'a> {
    polygraph: &'a mut Polygraph,
    budget: &'a mut Budget,
    /// The number of edges before the search.
    fixed_edges: usize,
    pairs: Pairs,
    trail: Vec<Assignment>,
    /// The index in `trail` of each assigned order.
    assigned: FxHashMap<WriteOrder, usize>,
    nogoods: Vec<Nogood>,
    /// The learned nogoods that contain each order.
    learned: FxHashMap<WriteOrder, Vec<NogoodId>>,
    /// For each node, the number of the last traversal that reached it.
    marks: Vec<usize>,
    traversals: usize,
}

/// Decides a sorted polygraph, and leaves its edges as they were.
pub(super) fn solve(
    polygraph: &mut Polygraph,
    budget: &mut Budget,
) -> Result<(), Failure<Refutation>> {
    budget.spend(4 * RECORD * polygraph.unordered.len())?;
    let mut solver = Solver {
        fixed_edges: polygraph.dag.edge_count(),
        pairs: Pairs::new(polygraph),
        trail: Vec::new(),
        assigned: FxHashMap::default(),
        nogoods: Vec::new(),
        learned: FxHashMap::default(),
        marks: vec![0; polygraph.dag.node_count()],
        traversals: 0,
        polygraph,
        budget,
    };

    let result = solver.run();
    solver.polygraph.dag.truncate(solver.fixed_edges);
    result
}

impl Solver<'_> {
    fn run(&mut self) -> Result<(), Failure<Refutation>> {
        while let Some(order) = self.pairs.next_violation(self.polygraph, self.budget)? {
            self.decide(order)?;
        }
        Ok(())
    }

    /// Assigns `order` or its opposite, or else revises the latest assignment that prevents both.
    fn decide(&mut self, mut order: WriteOrder) -> Result<(), Failure<Refutation>> {
        let mut forced_by = None;
        while let Attempt::Conflict(mut conflict) = self.assign(order, forced_by)? {
            // If the opposite order has failed too, an earlier assignment is to blame. Undo
            // assignments until the one to blame is a guess, whose opposite has not been tried yet.
            while let Some(opposite_conflict) = forced_by {
                conflict = self.resolve(conflict, opposite_conflict, order)?;
                let Some(latest) = self.latest_assignment(conflict) else {
                    return Err(Failure::Refuted(self.cycles(conflict)));
                };

                let undone = self.backjump(latest);
                order = undone.order;
                forced_by = undone.forced_by;
            }

            order = order.opposite();
            forced_by = Some(conflict);
        }
        Ok(())
    }

    /// Returns the index in the trail of the latest order of `nogood`, or `None` if it is empty.
    fn latest_assignment(&self, nogood: NogoodId) -> Option<usize> {
        self.nogoods[nogood]
            .orders
            .iter()
            .map(|order| self.assigned[order])
            .max()
    }

    /// Tries to add the edges of `order` to the graph.
    ///
    /// A conflict leaves the edges unchanged, and comes with a *nogood*: a set of `order` and
    /// earlier assignments that cannot all hold.
    fn assign(
        &mut self,
        order: WriteOrder,
        forced_by: Option<NogoodId>,
    ) -> Result<Attempt, Exhausted> {
        if let Some(nogood) = self.find_learned(order)? {
            return Ok(Attempt::Conflict(nogood));
        }

        self.budget.spend(3 * RECORD)?;
        let edges_before = self.polygraph.dag.edge_count();
        let label = Label::Assumed(order);
        for (from, to) in self.polygraph.edges(order) {
            if let Reordering::PathBack(mut cycle) = self.reorder(from, to)? {
                // This edge would close a cycle, so undo the earlier edges of `order`.
                self.polygraph.dag.truncate(edges_before);
                cycle.push(Link {
                    from,
                    to,
                    label,
                    index: edges_before,
                });
                return self.record_cycle(cycle).map(Attempt::Conflict);
            }
            self.polygraph.dag.add_edge(from, to, label);
        }

        self.assigned.insert(order, self.trail.len());
        self.trail.push(Assignment {
            order,
            edges: edges_before,
            forced_by,
        });
        Ok(Attempt::Assigned)
    }

    /// Returns a learned nogood that would hold entirely if `order` were assigned.
    fn find_learned(&mut self, order: WriteOrder) -> Result<Option<NogoodId>, Exhausted> {
        let Some(candidates) = self.learned.get(&order) else {
            return Ok(None);
        };

        for &nogood in candidates {
            let orders = &self.nogoods[nogood].orders;
            let holding = orders
                .iter()
                .take_while(|&other| *other == order || self.assigned.contains_key(other))
                .count();
            self.budget.spend(EDGE * (1 + holding))?;
            if holding == orders.len() {
                return Ok(Some(nogood));
            }
        }
        Ok(None)
    }

    /// Records that the assignments on `cycle` cannot all hold.
    fn record_cycle(&mut self, cycle: Vec<Link>) -> Result<NogoodId, Exhausted> {
        self.budget.spend(RECORD * cycle.len())?;

        // The orders that pruning inferred are facts, not assignments.
        let orders = cycle
            .iter()
            .filter_map(|link| match link.label {
                Label::Assumed(order) if link.index >= self.fixed_edges => Some(order),
                _ => None,
            })
            .collect();
        self.record(orders, Source::Cycle(cycle))
    }

    /// Undoes the assignment at `index` and all later ones. Returns the assignment at `index`.
    fn backjump(&mut self, index: usize) -> Assignment {
        for assignment in &self.trail[index..] {
            self.assigned.remove(&assignment.order);
        }
        self.polygraph.dag.truncate(self.trail[index].edges);
        self.trail.truncate(index + 1);
        self.trail.pop().expect("the index is on the trail")
    }

    fn record(
        &mut self,
        mut orders: Vec<WriteOrder>,
        source: Source,
    ) -> Result<NogoodId, Exhausted> {
        self.budget.spend(RECORD * (2 + orders.len()))?;
        orders.sort_unstable();
        orders.dedup();
        self.nogoods.push(Nogood { orders, source });
        Ok(self.nogoods.len() - 1)
    }

    /// Learns the resolvent of a nogood that contains `pivot` and one that contains its opposite.
    fn resolve(
        &mut self,
        a: NogoodId,
        b: NogoodId,
        pivot: WriteOrder,
    ) -> Result<NogoodId, Exhausted> {
        let mut orders = [&*self.nogoods[a].orders, &self.nogoods[b].orders].concat();
        orders.retain(|&order| order != pivot && order != pivot.opposite());

        let nogood = self.record(orders, Source::Resolution(a, b))?;
        for &order in &self.nogoods[nogood].orders {
            self.learned.entry(order).or_default().push(nogood);
        }
        Ok(nogood)
    }

    /// Returns the cycles from which `nogood` was derived.
    fn cycles(&self, nogood: NogoodId) -> Refutation {
        let mut needed = vec![false; nogood + 1];
        needed[nogood] = true;

        // A nogood is derived only from earlier ones.
        let mut cycles = Vec::new();
        for index in (0..=nogood).rev() {
            if !needed[index] {
                continue;
            }
            match &self.nogoods[index].source {
                Source::Cycle(cycle) => cycles.push(cycle.clone()),
                &Source::Resolution(first, second) => {
                    needed[first] = true;
                    needed[second] = true;
                }
            }
        }
        cycles
    }

    /// Reorders the nodes so that `from` precedes `to`, or returns a path from `to` to `from`.
    ///
    /// Such a path means that an edge from `from` to `to` would close a cycle.
    fn reorder(&mut self, from: Node, to: Node) -> Result<Reordering, Exhausted> {
        let dag = &self.polygraph.dag;
        let between = dag.position(to)..=dag.position(from);
        // `from` already precedes `to`.
        if between.is_empty() {
            return Ok(Reordering::Ordered);
        }

        let descendants = self.traverse(to, from, Direction::Outgoing, &between)?;
        if let Some(path) = descendants.path_to(from) {
            return Ok(Reordering::PathBack(path));
        }
        let ancestors = self.traverse(from, to, Direction::Incoming, &between)?;

        // Every moved node can violate other pairs, so move the smaller set.
        let moved = if ancestors.visits.len() <= descendants.visits.len() {
            ancestors
        } else {
            descendants
        };
        self.budget
            .spend((between.end() - between.start()) as usize)?;
        self.polygraph.dag.shift(between, moved.direction, |node| {
            self.marks[node as usize] == moved.mark
        });

        for visit in moved.visits {
            self.pairs.recheck_node(self.polygraph, visit.node);
        }
        Ok(Reordering::Ordered)
    }

    /// Traverses the nodes at `positions` breadth first, and stops early at `goal`.
    fn traverse(
        &mut self,
        start: Node,
        goal: Node,
        direction: Direction,
        positions: &RangeInclusive<u32>,
    ) -> Result<Traversal, Exhausted> {
        let mut traversal = self.start_traversal(start, direction);
        let dag = &self.polygraph.dag;

        // The visits double as the queue: those from `queue_front` on are not expanded yet.
        let mut queue_front = 0;
        while let Some(visit) = traversal.visits.get(queue_front) {
            for link in dag.edges_at(visit.node, direction) {
                self.budget.spend(EDGE)?;
                let node = far_end(link, direction);
                let is_visited = self.marks[node as usize] == traversal.mark;
                if is_visited || !positions.contains(&dag.position(node)) {
                    continue;
                }

                self.marks[node as usize] = traversal.mark;
                traversal.visits.push(Visit {
                    node,
                    reached_by: Some((queue_front, link)),
                });
                if node == goal {
                    return Ok(traversal);
                }
            }
            queue_front += 1;
        }
        Ok(traversal)
    }

    /// Returns a traversal that has visited only `start`.
    fn start_traversal(&mut self, start: Node, direction: Direction) -> Traversal {
        // Each traversal has its own mark for visited nodes, so the marks need no reset.
        self.traversals += 1;
        let mark = self.traversals;
        self.marks[start as usize] = mark;

        let first_visit = Visit {
            node: start,
            reached_by: None,
        };
        Traversal {
            visits: vec![first_visit],
            direction,
            mark,
        }
    }
}

/// Returns the node that a traversal in `direction` reaches through `link`.
fn far_end(link: Link, direction: Direction) -> Node {
    match direction {
        Direction::Outgoing => link.to,
        Direction::Incoming => link.from,
    }
}

/// The result of a breadth-first traversal.
struct Traversal {
    visits: Vec<Visit>,
    direction: Direction,
    /// The entry of [`Solver::marks`] for the visited nodes.
    mark: usize,
}

struct Visit {
    node: Node,
    /// The index of the previous visit, and the edge from there.
    reached_by: Option<(usize, Link)>,
}

impl Traversal {
    /// Returns the path from the start to `goal`, if the traversal ended there.
    fn path_to(&self, goal: Node) -> Option<Vec<Link>> {
        let mut visit = self.visits.last()?;
        if visit.node != goal {
            return None;
        }

        let mut path = Vec::new();
        while let Some((previous, link)) = visit.reached_by {
            path.push(link);
            visit = &self.visits[previous];
        }
        path.reverse();
        Some(path)
    }
}
