//! Searches for write orders that leave the polygraph acyclic.
//!
//! There are quadratically many pairs of writes, but a topological order that is close to real
//! time already satisfies nearly all of them. So the search only decides the pairs that the
//! current order violates, earliest first, and repairs the order after each decision. When no pair
//! is violated, the order is a witness.
//!
//! Dead ends are handled by conflict-directed backjumping (Prosser 1993) with nogood learning.
//! Undoing a decision removes its edges but keeps the order, so unrelated decisions that a
//! backjump passes over need not be made again.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use petgraph::Direction;
use rustc_hash::FxHashMap;

use crate::transactions::budget::{Budget, EDGE, Exhausted, RECORD};
use crate::transactions::dag::{Label, Link, Node, WriteOrder};
use crate::transactions::proof::Failure;
use crate::transactions::versions::VersionId;

use super::{Polygraph, Refutation};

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

fn opposite((earlier, later): WriteOrder) -> WriteOrder {
    (later, earlier)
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
        while let Some(mut conflict) = self.assign(order, forced_by)? {
            while let Some(other) = forced_by {
                conflict = self.resolve(conflict, other, order)?;
                let orders = self.nogoods[conflict].orders.iter();
                let Some(culprit) = orders.map(|order| self.assigned[order]).max() else {
                    return Err(Failure::Refuted(self.cycles(conflict)));
                };
                Assignment {
                    order,
                    forced_by,
                    ..
                } = self.backjump(culprit);
            }
            (order, forced_by) = (opposite(order), Some(conflict));
        }
        Ok(())
    }

    /// Adds the edges of `order`, or returns a nogood of `order` and earlier assignments.
    fn assign(
        &mut self,
        order: WriteOrder,
        forced_by: Option<NogoodId>,
    ) -> Result<Option<NogoodId>, Exhausted> {
        for &nogood in self.learned.get(&order).into_iter().flatten() {
            let orders = &self.nogoods[nogood].orders;
            let holds = |&other: &&WriteOrder| *other == order || self.assigned.contains_key(other);
            let holding = orders.iter().take_while(holds).count();
            self.budget.spend(EDGE * (1 + holding))?;
            if holding == orders.len() {
                return Ok(Some(nogood));
            }
        }
        self.budget.spend(3 * RECORD)?;
        let edges = self.polygraph.dag.edge_count();
        for (from, to) in self.polygraph.edges(order) {
            let label = Label::Assumed(order);
            if let Some(mut cycle) = self.reorder(from, to)? {
                self.polygraph.dag.truncate(edges);
                cycle.push(Link {
                    from,
                    to,
                    label,
                    index: edges,
                });
                let orders = cycle.iter().filter_map(|link| match link.label {
                    Label::Assumed(order) if link.index >= self.fixed_edges => Some(order),
                    _ => None,
                });
                self.budget.spend(RECORD * cycle.len())?;
                return self
                    .record(orders.collect(), Source::Cycle(cycle))
                    .map(Some);
            }
            self.polygraph.dag.add_edge(from, to, label);
        }
        self.assigned.insert(order, self.trail.len());
        self.trail.push(Assignment {
            order,
            edges,
            forced_by,
        });
        Ok(None)
    }

    /// Undoes the assignment at `index` and all later ones, and returns the former.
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
        orders.retain(|&order| order != pivot && order != opposite(pivot));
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
        let mut cycles = Vec::new();
        for index in (0..=nogood).rev() {
            match &self.nogoods[index].source {
                _ if !needed[index] => {}
                Source::Cycle(cycle) => cycles.push(cycle.clone()),
                &Source::Resolution(a, b) => (needed[a], needed[b]) = (true, true),
            }
        }
        cycles
    }

    /// Reorders the nodes so that `from` precedes `to`, or returns a path from `to` to `from`.
    fn reorder(&mut self, from: Node, to: Node) -> Result<Option<Vec<Link>>, Exhausted> {
        let dag = &self.polygraph.dag;
        let range = (dag.position(to), dag.position(from));
        if range.0 > range.1 {
            return Ok(None);
        }
        let descendants = self.traverse(to, from, Direction::Outgoing, range)?;
        if descendants.last().is_some_and(|last| last.node == from) {
            let mut path = Vec::new();
            let mut visit = &descendants[descendants.len() - 1];
            while let Some((parent, link)) = visit.reached_by {
                path.push(link);
                visit = &descendants[parent];
            }
            path.reverse();
            return Ok(Some(path));
        }
        let ancestors = self.traverse(from, to, Direction::Incoming, range)?;
        // Every moved node can violate other pairs, so move the smaller set.
        let (moved, direction, mark) = match ancestors.len() <= descendants.len() {
            true => (ancestors, Direction::Incoming, self.traversals),
            false => (descendants, Direction::Outgoing, self.traversals - 1),
        };
        self.budget.spend((range.1 - range.0) as usize)?;
        (self.polygraph.dag).shift(range, direction, |node| self.marks[node as usize] == mark);
        for visit in moved {
            self.pairs.recheck_node(self.polygraph, visit.node);
        }
        Ok(None)
    }

    /// Traverses the positions in `range` breadth first, and stops early at `goal`.
    fn traverse(
        &mut self,
        start: Node,
        goal: Node,
        direction: Direction,
        range: (u32, u32),
    ) -> Result<Vec<Visit>, Exhausted> {
        let dag = &self.polygraph.dag;
        self.traversals += 1;
        self.marks[start as usize] = self.traversals;
        let mut visits = vec![Visit {
            node: start,
            reached_by: None,
        }];
        let mut next = 0;
        while let Some(visit) = visits.get(next) {
            for link in dag.edges_at(visit.node, direction) {
                self.budget.spend(EDGE)?;
                let node = match direction {
                    Direction::Outgoing => link.to,
                    Direction::Incoming => link.from,
                };
                let in_range = (range.0..=range.1).contains(&dag.position(node));
                if in_range && self.marks[node as usize] != self.traversals {
                    self.marks[node as usize] = self.traversals;
                    let reached_by = Some((next, link));
                    visits.push(Visit { node, reached_by });
                    if node == goal {
                        return Ok(visits);
                    }
                }
            }
            next += 1;
        }
        Ok(visits)
    }
}

struct Visit {
    node: Node,
    /// The index of the previous visit, and the edge from there.
    reached_by: Option<(usize, Link)>,
}

/// Finds the pairs of versions whose lifetimes overlap in the current order of the nodes.
///
/// Each key's versions are kept in a sequence. If every version precedes its successor, then by
/// transitivity all pairs are ordered. Of any other adjacent pair, one version is in `queue`.
struct Pairs {
    /// The versions, grouped by key.
    sequence: Vec<VersionId>,
    /// Each version's index in `sequence`.
    slots: Vec<u32>,
    /// The nodes of all lifetimes with their versions, sorted.
    versions_at: Vec<(Node, VersionId)>,
    /// The versions to compare with their neighbors, by the position of their commit.
    queue: BinaryHeap<Reverse<(u32, VersionId)>>,
    queued: Vec<bool>,
}

impl Pairs {
    fn new(polygraph: &Polygraph) -> Pairs {
        let lifetime = |version: VersionId| polygraph.lifetimes[version as usize];
        let mut sequence = polygraph.unordered.clone();
        sequence.sort_by_cached_key(|&id| {
            (
                lifetime(id).key,
                polygraph.dag.position(lifetime(id).commit),
            )
        });
        let mut pairs = Pairs {
            sequence,
            slots: vec![0; polygraph.lifetimes.len()],
            versions_at: Vec::new(),
            queue: BinaryHeap::new(),
            queued: vec![false; polygraph.lifetimes.len()],
        };
        for slot in 0..pairs.sequence.len() {
            let version = pairs.sequence[slot];
            pairs.slots[version as usize] = slot as u32;
            let lifetime = lifetime(version);
            let nodes = [lifetime.begin, lifetime.commit, lifetime.release];
            pairs.versions_at.extend(nodes.map(|node| (node, version)));
            if pairs.misordered(polygraph, slot).is_some() {
                pairs.recheck(polygraph, version);
            }
        }
        pairs.versions_at.sort_unstable();
        pairs.versions_at.dedup();
        pairs
    }

    /// Returns the version at `slot` and its successor, unless the nodes' order agrees with theirs.
    fn misordered(&self, polygraph: &Polygraph, slot: usize) -> Option<WriteOrder> {
        let order = (self.sequence[slot], *self.sequence.get(slot + 1)?);
        let key = |version: VersionId| polygraph.lifetimes[version as usize].key;
        (key(order.0) == key(order.1) && displacement(polygraph, order) > 0).then_some(order)
    }

    fn recheck(&mut self, polygraph: &Polygraph, version: VersionId) {
        if !std::mem::replace(&mut self.queued[version as usize], true) {
            let commit = polygraph.lifetimes[version as usize].commit;
            (self.queue).push(Reverse((polygraph.dag.position(commit), version)));
        }
    }

    fn recheck_node(&mut self, polygraph: &Polygraph, node: Node) {
        let mut index = self.versions_at.partition_point(|&(other, _)| other < node);
        while let Some(&(_, version)) = self.versions_at.get(index).filter(|entry| entry.0 == node)
        {
            self.recheck(polygraph, version);
            index += 1;
        }
    }

    /// Returns a pair that is in neither order, in the order that needs the smaller repair.
    fn next_violation(
        &mut self,
        polygraph: &Polygraph,
        budget: &mut Budget,
    ) -> Result<Option<WriteOrder>, Exhausted> {
        while let Some(&Reverse((_, version))) = self.queue.peek() {
            budget.spend(4 * EDGE)?;
            let slot = self.slots[version as usize] as usize;
            let mut adjacent = slot.saturating_sub(1)..=slot;
            let Some(order) = adjacent.find_map(|slot| self.misordered(polygraph, slot)) else {
                self.queue.pop();
                self.queued[version as usize] = false;
                continue;
            };
            match displacement(polygraph, opposite(order)) {
                0 => self.swap(polygraph, order),
                distance if distance < displacement(polygraph, order) => {
                    return Ok(Some(opposite(order)));
                }
                _ => return Ok(Some(order)),
            }
        }
        Ok(None)
    }

    fn swap(&mut self, polygraph: &Polygraph, (a, b): WriteOrder) {
        let slot = self.slots[a as usize] as usize;
        self.sequence.swap(slot, slot + 1);
        self.slots.swap(a as usize, b as usize);
        self.recheck(polygraph, a);
        self.recheck(polygraph, b);
    }
}

/// Returns how many positions the edges of `order` point backwards, at most.
fn displacement(polygraph: &Polygraph, order: WriteOrder) -> u32 {
    let position = |node| polygraph.dag.position(node);
    let distances =
        (polygraph.edges(order)).map(|(from, to)| position(from).saturating_sub(position(to)));
    distances.max().unwrap_or(0)
}
