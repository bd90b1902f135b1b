//! A breadth-first search for a linearization, for any [`Model`].
//!
//! The search moves from completion to completion with all configurations that are possible there:
//! the state, the open calls that have taken effect, and the indeterminate calls that were used.
//!
//! ```text
//!   write 1  |----------|             1st completion: {1 done, state 1}, {both done, state 1}
//!   write 2     |-----------|         2nd completion: {both done, state 2}, {both done, state 1}
//!   read 1                   |-----|  3rd completion: {all done, state 1}
//! ```
//!
//! Calls are linearized just in time (Lowe, 2017), read-only calls as early as possible. A
//! configuration dominates an otherwise equal one that has linearized fewer read-only calls or used
//! more indeterminate calls. Dominated configurations are dropped.

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hash;

use rustc_hash::FxHashMap;

use super::search::{Search, SearchResult};
use super::slots::{Event, Slots, events};
use super::{Call, Model, Position};

/// The approximate maximum size of the configurations in bytes, without their index.
const MEMORY: usize = 16 << 20;

/// Starts a search. Returns `None` if more than 4,096 calls are open at once.
pub(super) fn start<'a, M: Model>(
    model: &'a M,
    calls: &'a [Call<M::Operation>],
) -> Option<Box<dyn Search + 'a>> {
    let (events, slots) = events(calls);
    // Most of the time is spent on sets of slots, and most histories need few slots.
    Some(match slots {
        0..=64 => Box::new(BreadthFirst::<M, 1>::new(model, calls, events)),
        65..=512 => Box::new(BreadthFirst::<M, 8>::new(model, calls, events)),
        513..=4096 => Box::new(BreadthFirst::<M, 64>::new(model, calls, events)),
        _ => return None,
    })
}

#[derive(Clone)]
struct Configuration<S, const W: usize> {
    state: S,
    /// The open calls that have yet to take effect, and the indeterminate calls that were used.
    marked: Slots<W>,
}

/// Configurations of which none dominates another.
struct Front<S, const W: usize> {
    /// `None` marks a configuration that was dominated after its insertion.
    all: Vec<Option<Configuration<S, W>>>,
    /// Indices into `all` by state and outstanding updates. Empty while `all` is short.
    index: FxHashMap<(S, Slots<W>), Vec<u32>>,
}

impl<S: Clone + Ord + Hash, const W: usize> Front<S, W> {
    const UNINDEXED: usize = 24;
    /// The costs in steps of comparing two configurations, and of using the index.
    const COMPARISON: u64 = 1 + W as u64 / 8;
    const LOOKUP: u64 = 24 + W as u64;

    fn new() -> Self {
        Front {
            all: Vec::new(),
            index: FxHashMap::default(),
        }
    }

    fn clear(&mut self) {
        self.all.clear();
        // Clearing in place takes time in proportion to the largest front so far.
        self.index = FxHashMap::default();
    }

    /// Adds `new` unless it is dominated, and removes the configurations that it dominates.
    fn add(&mut self, new: Configuration<S, W>, updates: &Slots<W>, steps: &mut u64) {
        let key = new.marked.intersection(updates);
        if self.all.len() < Self::UNINDEXED {
            *steps += Self::COMPARISON * (1 + self.all.len() as u64 / 2);
            for entry in &mut self.all {
                let Some(old) = entry else { continue };
                if old.state == new.state && old.marked.intersection(updates) == key {
                    if old.marked.is_subset(&new.marked) {
                        return;
                    }
                    if new.marked.is_subset(&old.marked) {
                        *entry = None;
                    }
                }
            }
            self.all.push(Some(new));
            return;
        }
        if self.index.is_empty() {
            *steps += Self::LOOKUP * self.all.len() as u64;
            for (index, old) in (0..).zip(&self.all) {
                if let Some(old) = old {
                    let key = (old.state.clone(), old.marked.intersection(updates));
                    self.index.entry(key).or_default().push(index);
                }
            }
        }
        *steps += Self::LOOKUP;
        let comparable = self.index.entry((new.state.clone(), key)).or_default();
        for &old in &*comparable {
            *steps += Self::COMPARISON;
            let old = self.all[old as usize].as_ref().expect("indexed");
            if old.marked.is_subset(&new.marked) {
                return;
            }
        }
        *steps += Self::COMPARISON * comparable.len() as u64;
        comparable.retain(|&old| {
            let dominated = self.all[old as usize].take_if(|old| new.marked.is_subset(&old.marked));
            dominated.is_none()
        });
        comparable.push(self.all.len() as u32);
        self.all.push(Some(new));
    }
}

struct BreadthFirst<'a, M: Model, const W: usize> {
    model: &'a M,
    calls: &'a [Call<M::Operation>],
    events: Vec<Event>,
    /// The index of the current event.
    event: usize,
    /// The configurations before the current event that are not in a front yet.
    frontier: VecDeque<Configuration<M::State, W>>,
    /// The configurations in which the call that completes has not, and has, taken effect.
    waiting: Front<M::State, W>,
    done: Front<M::State, W>,
    /// The number of configurations in `waiting` that were expanded. `None` between completions.
    expanded: Option<usize>,
    /// The call in each slot.
    open: Vec<u32>,
    /// The open calls that complete and may change the state.
    updates: Slots<W>,
    /// The open calls that complete and are read-only.
    reads: Slots<W>,
    /// The slots of indeterminate calls. Equal calls are used in invocation order.
    indeterminate: BTreeMap<&'a M::Operation, Vec<u32>>,
}

impl<M: Model, const W: usize> Search for BreadthFirst<'_, M, W> {
    fn advance(&mut self, steps: &mut u64) -> Option<SearchResult> {
        let Some(event) = self.events.get(self.event) else {
            return Some(SearchResult::Linearizable);
        };
        let (call, slot, position) = (event.call, event.slot, event.position);
        *steps += 1;
        let Some(expanded) = self.expanded else {
            *steps += self.frontier.len() as u64;
            if event.is_invocation {
                self.invoke(call, slot);
            } else if self
                .frontier
                .iter()
                .any(|configuration| configuration.marked.contains(slot))
            {
                self.expanded = Some(0);
            } else {
                self.complete(slot);
            }
            return None;
        };
        let count = self.waiting.all.len() + self.done.all.len();
        if count * size_of::<Option<Configuration<M::State, W>>>() > MEMORY {
            return Some(SearchResult::Unknown { before: position });
        }
        if let Some(configuration) = self.frontier.pop_front() {
            let front = match configuration.marked.contains(slot) {
                true => &mut self.waiting,
                false => &mut self.done,
            };
            front.add(configuration, &self.updates, steps);
        } else if let Some(configuration) = self.waiting.all.get(expanded) {
            self.expanded = Some(expanded + 1);
            if let Some(configuration) = configuration.clone() {
                self.expand(&configuration, slot, steps);
            }
        } else {
            self.frontier.extend(self.done.all.drain(..).flatten());
            if self.frontier.is_empty() {
                return Some(SearchResult::NotLinearizable {
                    prefix_end: position,
                });
            }
            self.waiting.clear();
            self.done.clear();
            self.expanded = None;
            self.complete(slot);
        }
        None
    }

    fn progress(&self) -> Position {
        let event = self.events.get(self.event);
        event.map_or(Position::MAX, |event| event.position)
    }
}

impl<'a, M: Model, const W: usize> BreadthFirst<'a, M, W> {
    fn new(model: &'a M, calls: &'a [Call<M::Operation>], events: Vec<Event>) -> Self {
        let initial = Configuration {
            state: model.init(),
            marked: Slots::EMPTY,
        };
        BreadthFirst {
            model,
            calls,
            events,
            event: 0,
            frontier: VecDeque::from([initial]),
            waiting: Front::new(),
            done: Front::new(),
            expanded: None,
            open: vec![0; 64 * W],
            updates: Slots::EMPTY,
            reads: Slots::EMPTY,
            indeterminate: BTreeMap::new(),
        }
    }

    fn invoke(&mut self, call: u32, slot: u32) {
        self.event += 1;
        self.open[slot as usize] = call;
        let Call { operation, end, .. } = &self.calls[call as usize];
        let read_only = self.model.is_read_only(operation);
        match (end, read_only) {
            (None, true) => return,
            (None, false) => return self.indeterminate.entry(operation).or_default().push(slot),
            (Some(_), true) => self.reads.insert(slot),
            (Some(_), false) => self.updates.insert(slot),
        }
        for configuration in &mut self.frontier {
            if !read_only || self.model.step(&configuration.state, operation).is_none() {
                configuration.marked.insert(slot);
            }
        }
    }

    fn complete(&mut self, slot: u32) {
        self.event += 1;
        self.updates.remove(slot);
        self.reads.remove(slot);
    }

    /// Adds the successors of `from` to the fronts. The call in slot `target` is completing.
    fn expand(&mut self, from: &Configuration<M::State, W>, target: u32, steps: &mut u64) {
        let operation = |slot: u32| &self.calls[self.open[slot as usize] as usize].operation;
        let mut scanned = W as u64;
        let unused = self.indeterminate.values().filter_map(|slots| {
            let mut slots = slots.iter().copied().inspect(|_| scanned += 1);
            slots.find(|&slot| !from.marked.contains(slot))
        });
        for slot in from.marked.intersection(&self.updates).iter().chain(unused) {
            *steps += 1;
            let Some(state) = self.model.step(&from.state, operation(slot)) else {
                continue;
            };
            let mut marked = from.marked;
            if marked.contains(slot) {
                marked.remove(slot);
            } else if state == from.state {
                continue;
            } else {
                marked.insert(slot);
            }
            *steps += W as u64;
            for read in marked.intersection(&self.reads).iter() {
                *steps += 1;
                if self.model.step(&state, operation(read)).is_some() {
                    marked.remove(read);
                }
            }
            let front = match marked.contains(target) {
                true => &mut self.waiting,
                false => &mut self.done,
            };
            front.add(Configuration { state, marked }, &self.updates, steps);
        }
        *steps += scanned;
    }
}
