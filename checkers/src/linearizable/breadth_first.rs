//! A breadth-first search for a linearization of a register.
//!
//! The search moves from one completion to the next, and keeps all *configurations* that are
//! possible there. A configuration consists of the register's value, the open calls that have taken
//! effect, and the indeterminate calls that were used. Each open call has a *slot*, which is its
//! number in bit sets.
//!
//! ```text
//!   write 1  |----------|             1st completion: {1 done, value 1}, {both done, value 1}
//!   write 2     |-----------|         2nd completion: {both done, value 2}, {both done, value 1}
//!   read 1                   |-----|  3rd completion: {all done, value 1}
//! ```
//!
//! Calls are linearized just in time (Lowe, 2017), except for read-only calls, which are linearized
//! as early as possible. A configuration *dominates* an otherwise equal one that has linearized
//! fewer read-only calls or used more indeterminate calls. Dominated configurations are dropped.

use std::collections::{BTreeMap, VecDeque};

use rustc_hash::FxHashMap;

use super::register::{Access, Call, Position, Value};
use super::search::{Search, SearchResult};
use super::slots::{Event, Slots, events};

/// The approximate maximum size of the configurations in bytes, without their index.
const MEMORY: usize = 16 << 20;

/// Starts a search. Returns `None` if more than 4,096 calls are open at once.
pub(super) fn start(initial: Value, calls: &[Call]) -> Option<Box<dyn Search + '_>> {
    let (events, slots) = events(calls);
    // Use the smallest bit set that fits, in 64-bit words. Most of the time is spent on sets of
    // slots, and most histories need few slots.
    match slots {
        0..=64 => Some(Box::new(BreadthFirst::<1>::new(initial, calls, events))),
        65..=512 => Some(Box::new(BreadthFirst::<8>::new(initial, calls, events))),
        513..=4096 => Some(Box::new(BreadthFirst::<64>::new(initial, calls, events))),
        _ => None,
    }
}

#[derive(Clone, Copy)]
struct Configuration<const W: usize> {
    value: Value,
    /// The open calls that have yet to take effect, and the indeterminate calls that were used.
    marked: Slots<W>,
}

impl<const W: usize> Configuration<W> {
    /// Returns the value, and those of the `updates` that have yet to take effect. A configuration
    /// dominates another if their keys are equal and its marks are a subset of the other's.
    fn key(&self, updates: &Slots<W>) -> (Value, Slots<W>) {
        (self.value, self.marked.intersection(updates))
    }
}

/// Configurations of which none dominates another.
#[derive(Default)]
struct Front<const W: usize> {
    /// `None` marks a configuration that was dominated after its insertion.
    all: Vec<Option<Configuration<W>>>,
    /// Indices into `all` by key. Empty while `all` is short.
    index: FxHashMap<(Value, Slots<W>), Vec<u32>>,
}

impl<const W: usize> Front<W> {
    /// The length up to which a scan is faster than the index.
    const UNINDEXED: usize = 24;
    /// The cost in steps of comparing two configurations.
    const COMPARISON: u64 = 1 + W as u64 / 8;
    /// The cost in steps of using the index.
    const LOOKUP: u64 = 24 + W as u64;

    fn clear(&mut self) {
        self.all.clear();
        // Replace the index instead of clearing it, which would take time in proportion to the
        // largest front so far.
        self.index = FxHashMap::default();
    }

    /// Adds `new` unless it is dominated, and removes the configurations that it dominates.
    fn add(&mut self, new: Configuration<W>, updates: &Slots<W>, steps: &mut u64) {
        if self.all.len() < Self::UNINDEXED {
            self.add_by_scan(new, updates, steps);
            return;
        }

        if self.index.is_empty() {
            self.build_index(updates, steps);
        }
        self.add_by_index(new, updates, steps);
    }

    fn add_by_scan(&mut self, new: Configuration<W>, updates: &Slots<W>, steps: &mut u64) {
        *steps += Self::COMPARISON * (1 + self.all.len() as u64 / 2);

        let outstanding = new.marked.intersection(updates);
        for entry in &mut self.all {
            let Some(old) = entry else { continue };
            if old.value != new.value || old.marked.intersection(updates) != outstanding {
                continue;
            }

            if old.marked.is_subset(&new.marked) {
                return;
            }
            if new.marked.is_subset(&old.marked) {
                *entry = None;
            }
        }
        self.all.push(Some(new));
    }

    fn build_index(&mut self, updates: &Slots<W>, steps: &mut u64) {
        *steps += Self::LOOKUP * self.all.len() as u64;
        for (index, entry) in (0..).zip(&self.all) {
            if let Some(configuration) = entry {
                self.index
                    .entry(configuration.key(updates))
                    .or_default()
                    .push(index);
            }
        }
    }

    /// Adds `new` unless it is dominated, and removes the configurations that it dominates.
    ///
    /// A configuration dominates one with the same key if its marks are a subset of the other's.
    /// The work is added to `steps`, which counts against the budget of the search.
    fn add_by_index(&mut self, new: Configuration<W>, updates: &Slots<W>, steps: &mut u64) {
        *steps += Self::LOOKUP;
        let comparable = self.index.entry(new.key(updates)).or_default();

        for &index in &*comparable {
            *steps += Self::COMPARISON;
            let old = self.all[index as usize]
                .as_ref()
                .expect("dominated entries are not indexed");
            if old.marked.is_subset(&new.marked) {
                return;
            }
        }

        *steps += Self::COMPARISON * comparable.len() as u64;
        comparable.retain(|&index| {
            let slot = &mut self.all[index as usize];
            let is_dominated = slot
                .as_ref()
                .is_some_and(|old| new.marked.is_subset(&old.marked));
            if is_dominated {
                // Leave a tombstone, so that the other indices stay valid.
                *slot = None;
            }
            !is_dominated
        });

        comparable.push(self.all.len() as u32);
        self.all.push(Some(new));
    }
}

/// The configurations at the completion of a call, the *target*.
#[derive(Default)]
struct Fronts<const W: usize> {
    /// The configurations in which the target has not taken effect yet.
    waiting: Front<W>,
    /// The configurations in which the target has taken effect.
    done: Front<W>,
}

impl<const W: usize> Fronts<W> {
    /// Returns the front in which `configuration` belongs.
    fn select(&mut self, configuration: &Configuration<W>, target: u32) -> &mut Front<W> {
        if configuration.marked.contains(target) {
            &mut self.waiting
        } else {
            &mut self.done
        }
    }

    fn size_in_bytes(&self) -> usize {
        (self.waiting.all.len() + self.done.all.len()) * size_of::<Option<Configuration<W>>>()
    }
}

struct BreadthFirst<'a, const W: usize> {
    calls: &'a [Call],
    events: Vec<Event>,
    /// The index of the current event.
    event: usize,
    /// The configurations before the current event that are not in a front yet.
    frontier: VecDeque<Configuration<W>>,
    fronts: Fronts<W>,
    /// The number of waiting configurations that were expanded. `None` between completions.
    expanded: Option<usize>,
    /// The call in each slot.
    open: Vec<u32>,
    /// The open calls that complete and may change the value.
    updates: Slots<W>,
    /// The open calls that complete and are read-only.
    reads: Slots<W>,
    /// The slots of indeterminate calls. Equal calls are used in invocation order.
    indeterminate: BTreeMap<Access, Vec<u32>>,
}

impl<const W: usize> Search for BreadthFirst<'_, W> {
    fn advance(&mut self, steps: &mut u64) -> Option<SearchResult> {
        let Some(&event) = self.events.get(self.event) else {
            return Some(SearchResult::Linearizable);
        };
        *steps += 1;

        if let Some(expanded_count) = self.expanded {
            return self.continue_expansion(event, expanded_count, steps);
        }

        // Starting an event may scan the whole frontier.
        *steps += self.frontier.len() as u64;
        self.begin_event(event);
        None
    }

    fn progress(&self) -> Position {
        let event = self.events.get(self.event);
        event.map_or(Position::MAX, |event| event.position)
    }
}

impl<'a, const W: usize> BreadthFirst<'a, W> {
    fn new(initial: Value, calls: &'a [Call], events: Vec<Event>) -> Self {
        BreadthFirst {
            calls,
            events,
            event: 0,
            frontier: VecDeque::from([Configuration {
                value: initial,
                marked: Slots::EMPTY,
            }]),
            fronts: Fronts::default(),
            expanded: None,
            open: vec![0; 64 * W],
            updates: Slots::EMPTY,
            reads: Slots::EMPTY,
            indeterminate: BTreeMap::new(),
        }
    }

    /// Processes `event`. If it completes a call that some configuration has not linearized, starts
    /// an *expansion* instead, which searches for the configurations in which that call has taken
    /// effect.
    fn begin_event(&mut self, event: Event) {
        if event.is_invocation {
            self.invoke(event.call, event.slot);
        } else if self
            .frontier
            .iter()
            .any(|configuration| configuration.marked.contains(event.slot))
        {
            self.expanded = Some(0);
        } else {
            self.complete(event.slot);
        }
    }

    /// Takes one step toward the configurations in which the call that `event` completes has taken
    /// effect. Returns a result only if this ends the search.
    fn continue_expansion(
        &mut self,
        event: Event,
        expanded_count: usize,
        steps: &mut u64,
    ) -> Option<SearchResult> {
        if self.fronts.size_in_bytes() > MEMORY {
            return Some(SearchResult::Unknown {
                before: event.position,
            });
        }

        // First, divide the configurations by whether the call has already taken effect.
        if let Some(configuration) = self.frontier.pop_front() {
            let front = self.fronts.select(&configuration, event.slot);
            front.add(configuration, &self.updates, steps);
            return None;
        }

        // Then expand those in which it has not, unless they were dominated in the meantime.
        let Some(&next_waiting) = self.fronts.waiting.all.get(expanded_count) else {
            return self.finish_completion(event);
        };
        self.expanded = Some(expanded_count + 1);
        if let Some(configuration) = next_waiting {
            self.expand(&configuration, event.slot, steps);
        }
        None
    }

    /// Ends an expansion. The history is not linearizable if no configuration has survived it.
    fn finish_completion(&mut self, event: Event) -> Option<SearchResult> {
        self.frontier
            .extend(self.fronts.done.all.drain(..).flatten());
        if self.frontier.is_empty() {
            return Some(SearchResult::NotLinearizable {
                prefix_end: event.position,
            });
        }

        self.fronts.waiting.clear();
        self.fronts.done.clear();
        self.expanded = None;
        self.complete(event.slot);
        None
    }

    /// Opens `call` in `slot`, and moves on to the next event.
    fn invoke(&mut self, call: u32, slot: u32) {
        self.event += 1;
        self.open[slot as usize] = call;
        let Call { operation, end, .. } = self.calls[call as usize];

        // An indeterminate call need not take effect, so it is marked only once it is used.
        if end.is_none() {
            if !operation.is_read_only() {
                self.indeterminate.entry(operation).or_default().push(slot);
            }
            return;
        }

        if operation.is_read_only() {
            self.reads.insert(slot);
        } else {
            self.updates.insert(slot);
        }

        // Mark the call as outstanding, except where it is read-only and accepts the current value:
        // there it takes effect at once.
        for configuration in &mut self.frontier {
            if !operation.observes(configuration.value) {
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
    ///
    /// The work is added to `steps`: one step for each word of a slot set or slot that is scanned.
    fn expand(&mut self, from: &Configuration<W>, target: u32, steps: &mut u64) {
        // Try each write or cas that completes. Such a call is marked until it takes effect.
        *steps += W as u64;
        let outstanding_updates = from.marked.intersection(&self.updates);
        for slot in outstanding_updates.iter() {
            if let Some(next) = self.successor(from, slot, steps) {
                self.fronts
                    .select(&next, target)
                    .add(next, &self.updates, steps);
            }
        }

        // An indeterminate call is the reverse: it is marked once it is used. Equal calls are
        // interchangeable, so only the first unused one is tried.
        for equal_calls in self.indeterminate.values() {
            let first_unused = equal_calls
                .iter()
                .position(|&slot| !from.marked.contains(slot));
            let scanned_slots = first_unused.map_or(equal_calls.len(), |index| index + 1);
            *steps += scanned_slots as u64;

            if let Some(index) = first_unused
                && let Some(next) = self.successor(from, equal_calls[index], steps)
            {
                self.fronts
                    .select(&next, target)
                    .add(next, &self.updates, steps);
            }
        }
    }

    /// Linearizes the write or cas in `slot`, and then the reads that observe its value. Returns
    /// `None` if that is impossible or pointless.
    #[inline]
    fn successor(
        &self,
        from: &Configuration<W>,
        slot: u32,
        steps: &mut u64,
    ) -> Option<Configuration<W>> {
        *steps += 1;
        let value = self.operation(slot).apply(from.value)?;

        // Taking effect clears the mark of a call that completes, and sets the mark of an
        // indeterminate call.
        let mut marked = from.marked;
        if marked.contains(slot) {
            marked.remove(slot);
        } else if value == from.value {
            // This would use up an indeterminate call without changing anything.
            return None;
        } else {
            marked.insert(slot);
        }

        *steps += W as u64;
        for read in marked.intersection(&self.reads).iter() {
            *steps += 1;
            if self.operation(read).observes(value) {
                marked.remove(read);
            }
        }
        Some(Configuration { value, marked })
    }

    fn operation(&self, slot: u32) -> Access {
        self.calls[self.open[slot as usize] as usize].operation
    }
}
