//! Finds a valid order of a few calls, to illustrate a counterexample.
//!
//! The searches that decide a verdict do not keep the order that they found. This search does, and
//! it uses an optional call only where a required one needs it, which keeps the order short. It is
//! not complete, so a verdict must never depend on it.

use rustc_hash::FxHashSet;

use super::models::{Access, Value};
use super::{Call, Position};

/// The number of times that a search may look at a call.
const BUDGET: usize = 2_000_000;
/// The maximum length of an order, which limits the depth of the recursion.
const MAX_LENGTH: usize = 500;

/// The value of the register, or `None` while it can be anything.
type State = Option<Value>;

/// Returns a valid order of as many `required` calls as it can, as indices into `calls`. No
/// required call that is left out completed before a call in the order began.
pub(super) fn longest(
    calls: &[Call<Access>],
    initial: State,
    required: &[usize],
    optional: &[usize],
) -> Vec<usize> {
    let mut search = Search {
        calls,
        required: required.to_vec(),
        optional: optional.to_vec(),
        order: Vec::new(),
        placed: vec![false; calls.len()],
        visited: FxHashSet::default(),
        best: (0, Vec::new()),
        budget: BUDGET,
    };
    // Use up the calls that complete first. Among the others, a recent one is the likely source.
    let urgency = |&index: &usize| (end(&calls[index]), std::cmp::Reverse(index));
    search.required.sort_by_key(urgency);
    search.optional.sort_by_key(urgency);
    search.extend(&[initial], 0);
    search.best.1
}

fn end(call: &Call<Access>) -> Position {
    call.end.unwrap_or(Position::MAX)
}

/// Returns the state after `access`, or `None` if its result is impossible in `state`.
fn step(state: State, access: Access) -> Option<State> {
    let possible = state.is_none_or(|value| {
        access.expected().is_none_or(|expected| expected == value)
            && access.excluded() != Some(value)
    });
    // An unknown value that is constrained only by a failed cas cannot be represented.
    access.result().or(state).filter(|_| possible).map(Some)
}

struct Search<'a> {
    calls: &'a [Call<Access>],
    required: Vec<usize>,
    optional: Vec<usize>,
    order: Vec<usize>,
    placed: Vec<bool>,
    visited: FxHashSet<(Vec<usize>, State)>,
    /// The order with the most required calls so far, and their number.
    best: (usize, Vec<usize>),
    budget: usize,
}

impl Search<'_> {
    /// Extends the order, which has `count` required calls. `states` has the state after the last
    /// of those, and after each optional call since. Returns `true` if the search is over.
    fn extend(&mut self, states: &[State], count: usize) -> bool {
        let calls = self.calls;
        let (first, state) = (states[0], states[states.len() - 1]);
        if count > self.best.0 {
            self.best = (count, self.order.clone());
        }
        let cost = self.required.len() + self.optional.len();
        self.budget = self.budget.saturating_sub(cost);
        if count == self.required.len() || self.budget == 0 || self.order.len() == MAX_LENGTH {
            return true;
        }
        if states.len() == 1 {
            let mut placed = self.order.clone();
            placed.sort_unstable();
            if !self.visited.insert((placed, state)) {
                return false;
            }
        }

        let (ready, optional) = self.candidates();
        let allows = |state, index: usize| step(state, calls[index].operation).is_some();
        let blocked: Vec<usize> = (ready.iter().copied())
            .filter(|&index| !allows(first, index))
            .collect();
        for &index in if states.len() == 1 { &ready } else { &blocked } {
            if let Some(next) = step(state, calls[index].operation)
                && self.place(index, &[next], count + 1)
            {
                return true;
            }
        }
        if blocked.is_empty() {
            return false;
        }

        let mut tried = FxHashSet::default();
        let mut moves: Vec<(usize, State)> = (optional.into_iter())
            .filter(|&index| tried.insert(calls[index].operation))
            // A write would make the optional calls before it pointless.
            .filter(|&index| states.len() == 1 || calls[index].operation.expected().is_some())
            .filter_map(|index| Some((index, step(state, calls[index].operation)?)))
            .filter(|(_, next)| !states.contains(next))
            .collect();
        moves.sort_by_key(|&(_, next)| !blocked.iter().any(|&index| allows(next, index)));
        (moves.into_iter())
            .any(|(index, next)| self.place(index, &[states, &[next]].concat(), count))
    }

    /// Returns the required and the optional calls that real time allows to come next.
    fn candidates(&self) -> (Vec<usize>, Vec<usize>) {
        let calls = self.calls;
        let is_open = |index: &usize| !self.placed[*index];
        let open = self.required.iter().copied().filter(is_open);
        let deadline = open.map(|index| end(&calls[index])).min();
        let now = self.order.iter().map(|&index| calls[index].begin).max();
        let ready = |indices: &[usize]| {
            let open = indices.iter().copied().filter(is_open);
            open.filter(|&index| Some(calls[index].begin) < deadline)
                .filter(|&index| now < Some(end(&calls[index])))
                .collect()
        };
        (ready(&self.required), ready(&self.optional))
    }

    fn place(&mut self, index: usize, states: &[State], count: usize) -> bool {
        self.order.push(index);
        self.placed[index] = true;
        let finished = self.extend(states, count);
        self.placed[index] = false;
        self.order.pop();
        finished
    }
}
