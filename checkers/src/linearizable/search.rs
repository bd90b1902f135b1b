//! The search for an order, for any [`Model`].
//!
//! It goes from completion to completion with all configurations that are possible there: the
//! state, which open operations have happened, and which unanswered ones were used.
//!
//! ```text
//!   write 1  |----------|                   at the first end: {1 done, state 1}, {2 and 1 done, state 1}
//!   write 2     |-----------|               at the second:    {both done, state 2}, {both done, state 1}
//!   read 1                     |-----|      at the third:     {all done, state 1}
//! ```
//!
//! An operation is placed only when one must be that has ended; one that only looks, as soon as it
//! can be. Of two configurations that are otherwise equal, the one in which fewer have looked or
//! more unanswered operations were used is dropped: whatever it can do, the other can. So the
//! unanswered operations of an invalid history do not multiply.

use std::collections::BTreeMap;
use std::hash::Hash;

use rustc_hash::FxHashMap;
use swelkie_text::Arrange as _;

use super::{Call, Model, Position};

/// What a search found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer<S> {
    /// There is an order.
    Linearizable,
    /// There is none.
    Not(Contradiction<S>),
    /// The budget was used up; what had ended before this place can be ordered.
    Unknown {
        /// The place.
        before: Position,
    },
}

/// Where no order goes on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contradiction<S> {
    /// The call whose end cannot be explained, as an index.
    pub call: usize,
    /// The states that are possible before it, in order.
    pub states: Vec<S>,
}

/// As many configurations as are kept at once.
const MOST: usize = 1 << 19;

/// Whether calls can be put in an order that the model and their places allow.
///
/// `budget` is how many steps of the model may be tried; the ones used are taken from it.
pub fn search<M: Model>(
    model: &M,
    calls: &[Call<M::Operation>],
    budget: &mut u64,
) -> Answer<M::State> {
    let part = |call: &Call<M::Operation>| model.partition(&call.operation);
    let first = calls.first().map_or(0, part);
    if calls.iter().all(|call| part(call) == first) {
        return search_part(model, calls, budget);
    }
    let mut parts: BTreeMap<u64, (Vec<usize>, Vec<_>)> = BTreeMap::new();
    for (index, call) in calls.iter().enumerate() {
        let (among, calls) = parts.entry(part(call)).or_default();
        among.push(index);
        calls.push(call.clone());
    }
    let mut answer = Answer::Linearizable;
    for (among, calls) in parts.values() {
        match search_part(model, calls, budget) {
            Answer::Linearizable => {}
            Answer::Not(mut contradiction) => {
                contradiction.call = among[contradiction.call];
                return Answer::Not(contradiction);
            }
            unknown @ Answer::Unknown { .. } => answer = unknown,
        }
    }
    answer
}

fn search_part<M: Model>(
    model: &M,
    calls: &[Call<M::Operation>],
    budget: &mut u64,
) -> Answer<M::State> {
    let (events, slots) = events(calls);
    // Most of the time is spent on these sets, and they are mostly small.
    match slots {
        0..=64 => OrderSearch::<M, 1>::new(model, calls, budget).run(&events),
        65..=512 => OrderSearch::<M, 8>::new(model, calls, budget).run(&events),
        513..=4096 => OrderSearch::<M, 64>::new(model, calls, budget).run(&events),
        _ => Answer::Unknown { before: 0 },
    }
}

/// A call begins or ends; it has a slot as long as it is open.
struct CallBoundary {
    place: Position,
    begins: bool,
    call: u32,
    slot: u32,
}

/// The events in their order, and how many slots they need.
fn events<O>(calls: &[Call<O>]) -> (Vec<CallBoundary>, usize) {
    let mut events = Vec::with_capacity(2 * calls.len());
    for (call, one) in (0..).zip(calls) {
        let event = |place, begins| CallBoundary {
            place,
            begins,
            call,
            slot: 0,
        };
        events.push(event(one.begin, true));
        events.extend(one.end.map(|place| event(place, false)));
    }
    events.sort_by_key(|event| (event.place, !event.begins));
    let mut free = Vec::new();
    let mut slots = 0;
    let mut slot_of = vec![0; calls.len()];
    for event in &mut events {
        let slot = &mut slot_of[event.call as usize];
        if event.begins {
            *slot = free.pop().unwrap_or_else(|| {
                slots += 1;
                slots - 1
            });
        } else {
            free.push(*slot);
        }
        event.slot = *slot;
    }
    (events, slots as usize)
}

/// A set of slots.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Slots<const W: usize>([u64; W]);

impl<const W: usize> Slots<W> {
    const NONE: Slots<W> = Slots([0; W]);

    fn has(&self, slot: u32) -> bool {
        self.0[slot as usize / 64] >> (slot % 64) & 1 == 1
    }

    fn add(&mut self, slot: u32) {
        self.0[slot as usize / 64] |= 1 << (slot % 64);
    }

    fn remove(&mut self, slot: u32) {
        self.0[slot as usize / 64] &= !(1 << (slot % 64));
    }

    fn and(&self, other: &Self) -> Self {
        Slots(std::array::from_fn(|word| self.0[word] & other.0[word]))
    }

    fn within(&self, other: &Self) -> bool {
        self.0
            .iter()
            .zip(&other.0)
            .all(|(one, all)| one & !all == 0)
    }

    fn iter(self) -> impl Iterator<Item = u32> {
        (0..).zip(self.0).flat_map(|(word, mut bits)| {
            std::iter::from_fn(move || {
                let slot = bits.trailing_zeros();
                (bits != 0).then(|| {
                    bits &= bits - 1;
                    word * 64 + slot
                })
            })
        })
    }
}

/// One way in which things can stand.
#[derive(Clone)]
struct Configuration<S, const W: usize> {
    state: S,
    /// Open calls that have yet to happen, and unanswered ones that were used: the fewer the
    /// better.
    burden: Slots<W>,
}

/// Configurations of which none makes another one needless.
struct Front<S, const W: usize> {
    all: Vec<Option<Configuration<S, W>>>,
    /// By state and changes yet to happen, as soon as there are many.
    index: FxHashMap<(S, Slots<W>), Vec<u32>>,
}

impl<S: Clone + Ord + Hash, const W: usize> Front<S, W> {
    const FEW: usize = 24;

    fn new() -> Self {
        Front {
            all: Vec::new(),
            index: FxHashMap::default(),
        }
    }

    fn clear(&mut self) {
        self.all.clear();
        self.index.clear();
    }

    /// Adds a configuration unless one that is there can do all that it can.
    fn add(&mut self, new: Configuration<S, W>, changes: &Slots<W>) {
        let key = new.burden.and(changes);
        if self.all.len() < Self::FEW {
            for place in &mut self.all {
                let Some(old) = place else { continue };
                if old.state == new.state && old.burden.and(changes) == key {
                    if old.burden.within(&new.burden) {
                        return;
                    }
                    if new.burden.within(&old.burden) {
                        *place = None;
                    }
                }
            }
            self.all.push(Some(new));
            return;
        }
        if self.index.is_empty() {
            for (place, one) in (0..).zip(&self.all) {
                if let Some(one) = one {
                    let key = (one.state.clone(), one.burden.and(changes));
                    self.index.entry(key).or_default().push(place);
                }
            }
        }
        let alike = self.index.entry((new.state.clone(), key)).or_default();
        let all = &mut self.all;
        let burden = |place: u32| all[place as usize].as_ref().map(|one| one.burden);
        if (alike.iter()).any(|&old| burden(old).is_some_and(|old| old.within(&new.burden))) {
            return;
        }
        alike.retain(|&old| {
            let keep = !new
                .burden
                .within(&all[old as usize].as_ref().expect("indexed").burden);
            if !keep {
                all[old as usize] = None;
            }
            keep
        });
        alike.push(all.len() as u32);
        all.push(Some(new));
    }
}

struct OrderSearch<'a, M: Model, const W: usize> {
    model: &'a M,
    calls: &'a [Call<M::Operation>],
    budget: &'a mut u64,
    possible: Vec<Configuration<M::State, W>>,
    /// The call in each slot.
    open: Vec<u32>,
    /// Open calls that were answered and may change something.
    changes: Slots<W>,
    /// Open calls that only look.
    looks: Slots<W>,
    /// Unanswered calls by what they do, each list in the order of invocation, in which they are used.
    unanswered: Vec<(u32, Vec<u32>)>,
}

impl<'a, M: Model, const W: usize> OrderSearch<'a, M, W> {
    fn new(model: &'a M, calls: &'a [Call<M::Operation>], budget: &'a mut u64) -> Self {
        let first = Configuration {
            state: model.init(),
            burden: Slots::NONE,
        };
        OrderSearch {
            model,
            calls,
            budget,
            possible: vec![first],
            open: vec![0; 64 * W],
            changes: Slots::NONE,
            looks: Slots::NONE,
            unanswered: Vec::new(),
        }
    }

    fn run(mut self, events: &[CallBoundary]) -> Answer<M::State> {
        let mut before = Front::new();
        let mut after = Front::new();
        for event in events {
            if event.begins {
                self.begin(event.call, event.slot);
                continue;
            }
            let waits = |one: &Configuration<M::State, W>| one.burden.has(event.slot);
            if self.possible.iter().any(waits) {
                before.clear();
                after.clear();
                if !self.place(event.slot, &mut before, &mut after) {
                    return Answer::Unknown {
                        before: event.place,
                    };
                }
                self.possible.extend(after.all.drain(..).flatten());
                if self.possible.is_empty() {
                    let states = before.all.into_iter().flatten().map(|one| one.state);
                    let mut states: Vec<_> = states.collect();
                    states.arrange_by(Ord::cmp);
                    states.dedup();
                    let call = event.call as usize;
                    return Answer::Not(Contradiction { call, states });
                }
            }
            self.changes.remove(event.slot);
            self.looks.remove(event.slot);
        }
        Answer::Linearizable
    }

    fn begin(&mut self, call: u32, slot: u32) {
        self.open[slot as usize] = call;
        let Call { operation, end, .. } = &self.calls[call as usize];
        let looks = self.model.only_looks(operation);
        if end.is_none() {
            // One that looked and was not answered says nothing.
            if !looks {
                let calls = self.calls;
                let same = |&&mut (one, _): &&mut (u32, Vec<u32>)| {
                    calls[one as usize].operation == *operation
                };
                match self.unanswered.iter_mut().find(same) {
                    Some((_, slots)) => slots.push(slot),
                    None => self.unanswered.push((call, vec![slot])),
                }
            }
            return;
        }
        let kind = if looks {
            &mut self.looks
        } else {
            &mut self.changes
        };
        kind.add(slot);
        for one in &mut self.possible {
            if !looks || self.model.step(&one.state, operation).is_none() {
                one.burden.add(slot);
            }
        }
    }

    /// Turns the possible configurations into those in which the call in this slot has happened;
    /// false if that is too much.
    fn place(
        &mut self,
        slot: u32,
        before: &mut Front<M::State, W>,
        after: &mut Front<M::State, W>,
    ) -> bool {
        for one in std::mem::take(&mut self.possible) {
            let front = if one.burden.has(slot) {
                &mut *before
            } else {
                &mut *after
            };
            front.add(one, &self.changes);
        }
        let mut next = 0;
        while next < before.all.len() {
            next += 1;
            let Some(one) = before.all[next - 1].clone() else {
                continue;
            };
            let waiting = one.burden.and(&self.changes).iter();
            let unused = self
                .unanswered
                .iter()
                .filter_map(|(_, slots)| slots.iter().copied().find(|&slot| !one.burden.has(slot)));
            for moved in waiting.chain(unused) {
                if *self.budget == 0 || before.all.len() + after.all.len() > MOST {
                    return false;
                }
                *self.budget -= 1;
                let operation = &self.calls[self.open[moved as usize] as usize].operation;
                let Some(state) = self.model.step(&one.state, operation) else {
                    continue;
                };
                let mut burden = one.burden;
                if burden.has(moved) {
                    burden.remove(moved);
                } else if state == one.state {
                    continue;
                } else {
                    burden.add(moved);
                }
                for look in burden.and(&self.looks).iter() {
                    let operation = &self.calls[self.open[look as usize] as usize].operation;
                    if self.model.step(&state, operation).is_some() {
                        burden.remove(look);
                    }
                }
                let front = if burden.has(slot) {
                    &mut *before
                } else {
                    &mut *after
                };
                front.add(Configuration { state, burden }, &self.changes);
            }
        }
        true
    }
}
