//! Finds a valid order of a few calls, to illustrate a counterexample.
//!
//! The searches that decide a verdict do not keep the order that they found, but this search does.
//! It tries to place all *required* calls, and adds an *optional* call only where a required call
//! needs it, to keep the order short. It may miss a valid order, so a verdict must never depend on
//! it.

use std::cmp::Reverse;

use rustc_hash::FxHashSet;

use super::register::{Access, Call, Value};

/// The number of times that a search may look at a call.
const BUDGET: usize = 2_000_000;
/// The maximum length of an order, which limits the depth of the recursion.
const MAX_LENGTH: usize = 500;

/// The value of the register, or `None` while it can be anything.
type State = Option<Value>;

/// Returns a valid order of as many `required` calls as it can, as indices into `calls`. No
/// required call that is left out completed before a call in the order began.
pub(super) fn longest(
    calls: &[Call],
    initial: State,
    required: &[usize],
    optional: &[usize],
) -> Vec<usize> {
    let mut search = Search {
        calls,
        required: by_urgency(calls, required),
        optional: by_urgency(calls, optional),
        order: Vec::new(),
        placed: vec![false; calls.len()],
        visited: FxHashSet::default(),
        best: Vec::new(),
        best_count: 0,
        budget: BUDGET,
    };
    search.extend(&[initial], 0);
    search.best
}

/// Sorts calls by their completion, so that the most urgent ones are tried first. Indeterminate
/// calls come last, latest first, because a recent one is the most likely source of a value.
fn by_urgency(calls: &[Call], indices: &[usize]) -> Vec<usize> {
    let mut sorted = indices.to_vec();
    sorted.sort_by_key(|&index| (calls[index].deadline(), Reverse(index)));
    sorted
}

/// Returns the value after `access`, or `None` if its result is impossible in `state`.
fn step(state: State, access: Access) -> Option<Value> {
    match state {
        Some(value) => access.apply(value),
        // While the value is unknown, a failed cas is not placed, because `State` cannot represent
        // "any value except this one".
        None => access.result(),
    }
}

struct Search<'a> {
    calls: &'a [Call],
    required: Vec<usize>,
    optional: Vec<usize>,
    order: Vec<usize>,
    placed: Vec<bool>,
    /// The sets of placed calls that were extended, each with the state after them.
    visited: FxHashSet<(Vec<usize>, State)>,
    /// The order with the most required calls so far, and their number.
    best: Vec<usize>,
    best_count: usize,
    budget: usize,
}

impl Search<'_> {
    /// Extends the order in every way, depth first. Returns `true` if the search is over.
    ///
    /// `required_count` is the number of required calls in the order so far. `states` is never
    /// empty: it starts with the state after the last required call (or the initial state), and
    /// has one more state for each optional call that was placed since.
    fn extend(&mut self, states: &[State], required_count: usize) -> bool {
        self.record_progress(required_count);
        if self.is_over(required_count) {
            return true;
        }

        let state_after_required = states[0];
        let current_state = states[states.len() - 1];
        let ends_with_required = states.len() == 1;

        // The memo applies only after a required call. After an optional call, the possible moves
        // also depend on the earlier `states`.
        if ends_with_required {
            let is_first_visit = self.visit(current_state);
            if !is_first_visit {
                return false;
            }
        }

        // Optional calls are placed only to unblock a required call. The next required call after
        // them must therefore be one that was impossible without them.
        let ready = self.ready(&self.required);
        let mut blocked = ready.clone();
        blocked.retain(|&index| !self.allows(state_after_required, index));
        let candidates = if ends_with_required { &ready } else { &blocked };

        for &index in candidates {
            if let Some(next) = step(current_state, self.calls[index].operation)
                && self.place(index, &[Some(next)], required_count + 1)
            {
                return true;
            }
        }
        if blocked.is_empty() {
            return false;
        }
        self.unblock(&blocked, states, required_count)
    }

    /// Keeps the current order if it is the best so far, and charges the budget for extending it.
    fn record_progress(&mut self, required_count: usize) {
        if required_count > self.best_count {
            self.best.clone_from(&self.order);
            self.best_count = required_count;
        }

        let cost = self.required.len() + self.optional.len();
        self.budget = self.budget.saturating_sub(cost);
    }

    fn is_over(&self, required_count: usize) -> bool {
        required_count == self.required.len() || self.budget == 0 || self.order.len() == MAX_LENGTH
    }

    /// Continues with an optional call, so that one of the `blocked` calls may become possible.
    /// Returns `true` if the search is over.
    fn unblock(&mut self, blocked: &[usize], states: &[State], required_count: usize) -> bool {
        // The moves that unblock a call at once come first.
        let mut moves = self.optional_moves(states);
        moves.sort_by_key(|&(_, next)| !blocked.iter().any(|&index| self.allows(next, index)));

        for (index, next) in moves {
            if self.place(index, &[states, &[next]].concat(), required_count) {
                return true;
            }
        }
        false
    }

    /// Returns each optional call that can follow `states` and reach a new state, with that state.
    fn optional_moves(&self, states: &[State]) -> Vec<(usize, State)> {
        let current_state = states[states.len() - 1];
        let follows_optional = states.len() > 1;

        let mut tried = FxHashSet::default();
        let mut moves = Vec::new();
        for index in self.ready(&self.optional) {
            // Skip a call that equals one already tried. Also skip a write after another optional
            // call, because it would overwrite that call's value before anything has used it.
            let operation = self.calls[index].operation;
            let is_repeat = !tried.insert(operation);
            if is_repeat || (follows_optional && operation.expected().is_none()) {
                continue;
            }

            let next = step(current_state, operation);
            if next.is_some() && !states.contains(&next) {
                moves.push((index, next));
            }
        }
        moves
    }

    /// Returns `true` if the placed calls have not led to `state` before, in any order.
    fn visit(&mut self, state: State) -> bool {
        let mut placed = self.order.clone();
        placed.sort_unstable();
        self.visited.insert((placed, state))
    }

    fn allows(&self, state: State, index: usize) -> bool {
        step(state, self.calls[index].operation).is_some()
    }

    /// Returns the calls among `indices` that real time allows to come next.
    fn ready(&self, indices: &[usize]) -> Vec<usize> {
        let now = self
            .order
            .iter()
            .map(|&index| self.calls[index].begin)
            .max();
        let deadline = self
            .unplaced(&self.required)
            .map(|index| self.calls[index].deadline())
            .min();

        self.unplaced(indices)
            .filter(|&index| deadline.is_some_and(|deadline| self.calls[index].begin < deadline))
            .filter(|&index| now.is_none_or(|now| now < self.calls[index].deadline()))
            .collect()
    }

    fn unplaced(&self, indices: &[usize]) -> impl Iterator<Item = usize> {
        indices.iter().copied().filter(|&index| !self.placed[index])
    }

    /// Extends the order with a call, searches on from there, and takes the call back.
    fn place(&mut self, index: usize, states: &[State], count: usize) -> bool {
        self.order.push(index);
        self.placed[index] = true;
        let finished = self.extend(states, count);
        self.placed[index] = false;
        self.order.pop();
        finished
    }
}
