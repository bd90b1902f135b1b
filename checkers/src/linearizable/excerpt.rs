//! Reduces the history of a register that is not linearizable to a small counterexample.
//!
//! Simply deleting operations for as long as the rest stays invalid would give a misleading result,
//! because any read is invalid without its write. The history is therefore only *weakened*, in ways
//! that keep a linearizable history linearizable:
//!
//! - An operation becomes optional: it takes effect within its interval, or never.
//! - The history starts at an *anchor*, an operation after which the value is known. Operations
//!   that completed before the anchor are dropped, and those that overlap it become optional.
//!
//! If the weakened history has no linearization, its required operations contradict each other
//! whatever the optional ones do. The required operations therefore remain a counterexample,
//! whichever of the optional ones are shown with them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rustc_hash::FxHashSet;

use super::depth_first::{self, Obligation};
use super::register::{Access, Call, INITIAL, Position, Value};
use super::search::{SearchResult, interleave, with_limit};

/// The search steps for each stage of one reduction, and for one attempt within a stage. When they
/// run out, the excerpt is larger than necessary, but still a counterexample.
const STAGE_BUDGET: u64 = 30_000_000;
const ATTEMPT_BUDGET: u64 = 3_000_000;
/// The cost in steps of preparing one call for a search.
const SETUP: u64 = 16;
/// The number of optional writes shown only because they could explain a rejected cas.
const MAX_UNRELATED_WRITES: usize = 4;

/// Calls that are not linearizable on their own, as indices.
pub(super) struct Excerpt {
    /// The calls, in invocation order.
    pub calls: Vec<usize>,
    /// The calls that contradict each other, whichever of the others take effect.
    pub required: Vec<usize>,
    /// The call to blame, which is one of the required calls. The first choice is a *suspected*
    /// read, which is a read that the `is_suspect` argument of `Excerpt::new` selects. The second
    /// choice is a failed cas, and the third is any read or cas. Among equal choices, the call that
    /// completed last is blamed.
    pub blamed: usize,
    /// A superset of the values that the other calls allow the blamed one to observe. Empty if
    /// unknown.
    pub possible: Vec<Value>,
    /// `true` if the calls are a counterexample from any initial value, not only from null.
    pub any_initial_value: bool,
}

impl Excerpt {
    /// Reduces `calls`, which are in invocation order and not linearizable up to `prefix_end`.
    /// `is_suspect` selects the reads that should be blamed if possible.
    pub(super) fn new(
        calls: &[Call],
        prefix_end: Position,
        is_suspect: &dyn Fn(usize) -> bool,
    ) -> Excerpt {
        let mut budget = STAGE_BUDGET;
        let mut window = Window::anchored(calls, prefix_end, is_suspect, &mut budget)
            .unwrap_or_else(|| Window::new(calls, None, prefix_end));
        window.minimize(STAGE_BUDGET);
        window.drop_unrelated();

        let blamed = window.blame(is_suspect);
        let possible = window
            .possible_values(blamed, STAGE_BUDGET)
            .unwrap_or_default();

        let mut required = window.required;
        if let Some(anchor) = window.anchor {
            required.push(anchor);
        }

        let mut shown = [&required[..], &window.optional].concat();
        // For context, show where a stale value came from.
        if let Some(source) = unshown_source(calls, &shown, blamed, prefix_end) {
            shown.push(source);
        }
        // If the anchor only observes the register, and an earlier write is shown, also show the
        // write of the value that the anchor observed. Otherwise, the register would seem to change
        // from the earlier write's value to the anchor's value without a cause.
        if let Some(anchor) = window.anchor
            && calls[anchor].operation.is_read_only()
            && shown.iter().any(|&index| index < anchor)
            && let Some(source) = unshown_source(calls, &shown, anchor, calls[anchor].deadline())
        {
            shown.push(source);
        }
        shown.sort_unstable();

        Excerpt {
            calls: shown,
            required,
            blamed,
            possible,
            any_initial_value: window.anchor.is_some(),
        }
    }
}

/// Returns the last write before `prefix_end` of the value that `reader` observed, unless such a
/// write is `shown` already.
fn unshown_source(
    calls: &[Call],
    shown: &[usize],
    reader: usize,
    prefix_end: Position,
) -> Option<usize> {
    let observed = calls[reader].operation.expected()?;
    if shown
        .iter()
        .any(|&index| writes_before(&calls[index], observed, prefix_end))
    {
        return None;
    }
    calls
        .iter()
        .rposition(|call| writes_before(call, observed, prefix_end))
}

/// Returns `true` if `call` writes `value` and was invoked before `position`.
fn writes_before(call: &Call, value: Value, position: Position) -> bool {
    call.operation.written() == Some(value) && call.begin < position
}

/// Looks for a contradiction among the calls around `position`, where a search is stuck. Returns
/// the end of a prefix that is not linearizable.
///
/// This can succeed where a search of the whole history is stuck, because that search also has to
/// rule out every order of all earlier calls.
pub(super) fn refute_locally(
    calls: &[Call],
    position: Position,
    budget: &mut u64,
) -> Option<Position> {
    // Extend the prefix to the completion of every call that is open at `position`. The depth-first
    // search looks ahead, so any of those calls can be the obstacle.
    let invoked = calls.iter().filter(|call| call.begin < position);
    let prefix_end = invoked.filter_map(|call| call.end).max()?;

    let refuted = with_limit(budget, STAGE_BUDGET, |steps| {
        Window::anchored(calls, prefix_end, &|_| false, steps)
    });
    refuted.is_some().then_some(prefix_end)
}

/// Returns the number of anchors to skip after this many `attempts`: 0, 0, 0, 0, 1, 1, 2, 2, 4, …
///
/// Nearby anchors give the smallest excerpts, but a distant one must be reached in few attempts.
fn anchors_to_skip(attempts: u32) -> usize {
    (1 << (attempts / 2)) / 4
}

/// A weakened history, as indices into `calls`.
#[derive(Clone)]
struct Window<'a> {
    calls: &'a [Call],
    anchor: Option<usize>,
    required: Vec<usize>,
    /// Writes and cas only, because an optional read constrains nothing.
    optional: Vec<usize>,
}

impl<'a> Window<'a> {
    /// Returns the window from `anchor`, or from the start of the history, to `prefix_end`.
    ///
    /// The calls that lie entirely within it are required. Writes that cross an edge are optional.
    fn new(calls: &'a [Call], anchor: Option<usize>, prefix_end: Position) -> Window<'a> {
        let mut window = Window {
            calls,
            anchor,
            required: Vec::new(),
            optional: Vec::new(),
        };
        let anchor_call = anchor.map(|index| &calls[index]);

        let invoked = calls.iter().take_while(|call| call.begin < prefix_end);
        for (index, call) in invoked.enumerate() {
            let precedes_anchor = anchor_call.is_some_and(|anchor| call.ends_before(anchor.begin));
            if Some(index) == anchor || precedes_anchor {
                continue;
            }

            let follows_anchor = anchor_call.is_none_or(|anchor| anchor.ends_before(call.begin));
            if follows_anchor && call.end.is_some_and(|end| end <= prefix_end) {
                window.required.push(index);
            } else if !call.operation.is_read_only() {
                window.optional.push(index);
            }
        }
        window
    }

    /// Returns a window that is not linearizable, trying ever earlier anchors. A suspected read is
    /// never used as the anchor, because the window takes the anchor's value on trust.
    ///
    /// Returns `None` if the anchors or the budget run out first.
    fn anchored(
        calls: &'a [Call],
        prefix_end: Position,
        is_suspect: &dyn Fn(usize) -> bool,
        budget: &mut u64,
    ) -> Option<Window<'a>> {
        let last = calls
            .iter()
            .rposition(|call| call.end == Some(prefix_end))?;
        let mut anchors = (0..last).rev().filter(|&index| {
            let call = &calls[index];
            call.ends_before(calls[last].begin)
                && call.operation.result().is_some()
                && !is_suspect(index)
        });

        let mut attempts = 0;
        while *budget > 0 {
            let anchor = anchors.nth(anchors_to_skip(attempts))?;
            attempts += 1;

            // Building a window scans the calls from the start of the history.
            *budget = budget.saturating_sub(last as u64);
            let window = Window::new(calls, Some(anchor), prefix_end);
            if window.is_refuted(budget) {
                return Some(window);
            }
        }
        None
    }

    fn operation(&self, index: usize) -> Access {
        self.calls[index].operation
    }

    /// Makes as many calls optional as possible, in chunks of decreasing size, as delta debugging
    /// does (Zeller and Hildebrandt, 2002).
    fn minimize(&mut self, mut budget: u64) {
        let mut size = self.required.len();
        while size > 1 {
            size = size.div_ceil(2);

            let mut start = 0;
            while start < self.required.len() && budget > 0 {
                let end = self.required.len().min(start + size);
                let weaker = self.with_optional(start..end);
                if weaker.is_refuted(&mut budget) {
                    *self = weaker;
                } else {
                    start += size;
                }
            }
        }
    }

    /// Returns a copy in which a range of the required calls is optional.
    fn with_optional(&self, range: Range<usize>) -> Window<'a> {
        let mut weaker = self.clone();
        for index in weaker.required.drain(range) {
            if !self.operation(index).is_read_only() {
                weaker.optional.push(index);
            }
        }
        weaker
    }

    /// Returns the call for [`Excerpt::blamed`].
    fn blame(&self, is_suspect: &dyn Fn(usize) -> bool) -> usize {
        self.required
            .iter()
            .copied()
            .filter(|&index| !self.operation(index).is_blind_write())
            .max_by_key(|&index| {
                let is_failed_cas = self.operation(index).excluded().is_some();
                (is_suspect(index), is_failed_cas, self.calls[index].end)
            })
            .expect("writes alone are linearizable")
    }

    /// Splits the optional calls into `(related, unrelated)`.
    ///
    /// A call is related if it writes a *mentioned* value. A value is mentioned if a required call
    /// expects or excludes it, or if an optional cas replaces it with a mentioned value.
    fn split_optional(&self) -> (Vec<usize>, Vec<usize>) {
        // For each value, the values that an optional cas replaces with it.
        let mut sources: BTreeMap<Value, Vec<Value>> = BTreeMap::new();
        for &index in &self.optional {
            if let Access::Cas(from, to) = self.operation(index) {
                sources.entry(to).or_default().push(from);
            }
        }

        // Compute the transitive closure, from the required calls backward through the cas.
        let mut pending: Vec<Value> = self
            .required
            .iter()
            .map(|&index| self.operation(index))
            .filter_map(|access| access.expected().or(access.excluded()))
            .collect();
        let mut mentioned = FxHashSet::default();
        while let Some(value) = pending.pop() {
            mentioned.insert(value);
            pending.extend(sources.remove(&value).unwrap_or_default());
        }

        self.optional.iter().partition(|&&index| {
            let written = self.operation(index).written();
            written.is_some_and(|value| mentioned.contains(&value))
        })
    }

    fn has_failed_cas(&self) -> bool {
        self.required
            .iter()
            .any(|&index| self.operation(index).excluded().is_some())
    }

    /// Drops the optional calls that are irrelevant to the counterexample.
    fn drop_unrelated(&mut self) {
        let (mut kept, mut unrelated) = self.split_optional();
        if self.has_failed_cas() {
            unrelated.sort_unstable();
            kept.extend(unrelated.iter().rev().take(MAX_UNRELATED_WRITES));
        }
        self.optional = kept;
    }

    fn initial(&self) -> Value {
        let anchored = self.anchor.and_then(|index| self.operation(index).result());
        anchored.unwrap_or(INITIAL)
    }

    /// Returns `true` if a search shows that the window is not linearizable.
    fn is_refuted(&self, budget: &mut u64) -> bool {
        // Leave out the optional writes of values that no required call mentions. Such a write can
        // matter only by explaining a failed cas.
        let optional = if self.has_failed_cas() {
            self.optional.clone()
        } else {
            let (mentioned, _) = self.split_optional();
            mentioned
        };

        let required = self.required.iter().map(|&index| self.calls[index]);
        let result = self.search(required, &optional, budget);
        matches!(result, SearchResult::NotLinearizable { .. })
    }

    /// Returns the values that `blamed` could have observed, or `None` if the budget runs out.
    fn possible_values(&self, blamed: usize, mut budget: u64) -> Option<Vec<Value>> {
        let candidates: BTreeSet<Value> = self
            .required
            .iter()
            .chain(&self.optional)
            .filter_map(|&index| self.operation(index).written())
            .chain([self.initial()])
            .collect();

        let mut possible = Vec::new();
        for value in candidates {
            // Replace the blamed call with one that observes the candidate.
            let operation = match self.operation(blamed) {
                Access::Cas(_, to) => Access::Cas(value, to),
                _ => Access::Read(value),
            };
            let probe = Call {
                operation,
                ..self.calls[blamed]
            };
            let others = self.required.iter().filter(|&&index| index != blamed);
            let required = others.map(|&index| self.calls[index]).chain([probe]);

            match self.search(required, &self.optional, &mut budget) {
                SearchResult::Linearizable => possible.push(value),
                SearchResult::NotLinearizable { .. } => {}
                SearchResult::Unknown { .. } => return None,
            }
        }
        Some(possible)
    }

    fn search(
        &self,
        required: impl Iterator<Item = Call>,
        optional: &[usize],
        budget: &mut u64,
    ) -> SearchResult {
        let size = (self.required.len() + self.optional.len()) as u64;
        *budget = budget.saturating_sub(SETUP * size);

        let calls = required.map(|call| (call, Obligation::Required)).chain(
            optional
                .iter()
                .map(|&index| (self.calls[index], Obligation::Optional)),
        );
        let search = depth_first::start(self.initial(), calls);
        with_limit(budget, ATTEMPT_BUDGET, |steps| interleave(search, steps))
    }
}
