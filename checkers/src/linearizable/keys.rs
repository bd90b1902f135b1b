//! The history of a map of registers, key by key.
//!
//! A set of registers is linearizable if each of them is. A key has no value, null, until it is
//! written. Operations are `read`, `write` and `cas`, their values `[key, value]`, and
//! `[key, [from, to]]` for cas.
//!
//! What a node refuses is judged, too: a read with error 20 says that the value was null, a cas with
//! error 20 or 22 that it was not `from`. Where only that is wrong, the anomaly says so.
//!
//! Figures: `lin-kv.key-count`, and how many keys are not linearizable (`.invalid-key-count`).

use swelkie_protocol::text::counted;

use super::accesses::{Accesses, KeyAccess};
use super::chains::{Chains, Finding, INITIAL};
use super::models::{Access, Value};
use super::search::{search_register, with_limit};
use super::{Answer, Call, Position, evidence, excerpt, stale};
use crate::catalogue::{Catalogue, Quantity};
use crate::elements::Element;
use crate::history::History;
use crate::silence;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The search steps available to a history of any length: a few seconds.
const BUDGET: u64 = 1_000_000_000;
/// Additional steps per operation, so that length alone does not exhaust the budget.
const BUDGET_PER_OPERATION: u64 = 1_000;

/// A key whose history is not linearizable.
pub(super) struct Violation {
    pub key: Element,
    /// The end of a prefix that is not linearizable.
    pub at: Position,
    pub refusals: Refusals,
}

/// The part that refused operations have in a violation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusals {
    /// The prefix is not linearizable even without them.
    Irrelevant,
    /// The history is linearizable without them.
    Essential,
    /// The check without them exhausted the budget.
    Undecided,
}

/// Checks that the history of each key is linearizable.
///
/// Indeterminate operations may take effect at any point after their invocation, or never. The
/// searches share a deterministic budget. A key that exhausts its part of the budget makes the
/// verdict [`Validity::Unknown`], as does an operation that is not a `read`, `write` or `cas`.
///
/// The operations of each reported violation are not linearizable on their own.
#[must_use]
pub fn check(history: &History) -> Verdict {
    check_from(history, "null")
}

/// Like [`check`], but every register starts with the JSON value `initial` instead of null.
///
/// # Panics
/// Panics if `initial` is not JSON.
#[must_use]
pub fn check_from(history: &History, initial: &str) -> Verdict {
    let operations = history.operations.len() as u64;
    check_within(history, initial, BUDGET + BUDGET_PER_OPERATION * operations)
}

/// Like [`check_from`], with a budget of `budget` search steps.
pub(super) fn check_within(history: &History, initial: &str, mut budget: u64) -> Verdict {
    let mut accesses = Accesses::of(history, initial);
    let mut local = ValueNumbers::new(accesses.values.len());
    let mut broken = Findings::default();
    let mut undecided = Findings::default();
    let mut keys = 0;
    // Within a key the order of invocation stays.
    let sorted = accesses.entries.is_sorted_by_key(|entry| entry.key);
    if !sorted {
        accesses.entries.sort_by_key(|entry| entry.key);
    }
    let reserved = budget / 2 / accesses.keys.len().max(1) as u64;
    for of_key in accesses.entries.chunk_by(|one, next| one.key == next.key) {
        let key = of_key[0].key;
        // Few keys are hard, so each may use its reserved steps and half of the unreserved ones.
        let later = (accesses.keys.len() - keys - 1) as u64;
        let spare = budget.saturating_sub(reserved * (later + 1));
        let limit = reserved + if later == 0 { spare } else { spare / 2 };
        keys += 1;
        match with_limit(&mut budget, limit, |steps| local.check(of_key, steps)) {
            (Answer::Linearizable, _) => {}
            (Answer::Not { at }, refusals) => broken.push(Violation { key, at, refusals }),
            (Answer::Unknown { before }, _) => undecided.push((key, before)),
        }
    }
    let mut verdict = Verdict::valid();
    for one in &broken.first {
        verdict.blame(
            Validity::Invalid,
            evidence::violation(history, &accesses, one),
        );
    }
    let name = "lin-kv.invalid-key-count";
    verdict.blame_more(Validity::Invalid, evidence::KIND, broken.more(), name);
    for &(key, place) in &undecided.first {
        verdict.blame(
            Validity::Unknown,
            evidence::undecided(history, &accesses, key, place),
        );
    }
    if let Some(&index) = accesses.unreadable.first.first() {
        let story = format!(
            "{} cannot be understood; expected read, write or cas with [key, value]",
            counted(accesses.unreadable.count as u64, "operation", "operations")
        );
        verdict.blame(
            Validity::Unknown,
            Anomaly::new("unreadable", story).shown_by([index]),
        );
    }
    verdict.figures.count("lin-kv.key-count", keys);
    verdict.figures.count(name, broken.count);
    silence::blame(history, false, &mut verdict);
    verdict
}

/// The figures that [`check`] sets.
pub fn names(catalogue: &mut Catalogue) {
    let counts = ["key-count", "invalid-key-count"];
    catalogue.add_all(Quantity::Count, "lin-kv", &counts);
}

/// Checks one register. `calls` are in invocation order, and their values are below `values`.
pub(super) fn decide(calls: &[Call<Access>], values: usize, budget: &mut u64) -> Answer {
    let finding = Chains::new(calls, values)
        .map(|chains| with_limit(budget, *budget / 2, |steps| chains.check(steps)));
    if finding == Some(Finding::Linearizable) {
        Answer::Linearizable
    } else if let Some(at) = stale::first_stale_read(calls, values) {
        Answer::Not { at }
    } else if finding == Some(Finding::Not) {
        let at = Chains::locate_conflict(calls, values);
        Answer::Not { at }
    } else {
        // A short attempt comes first, so that a local contradiction is found early.
        match with_limit(budget, *budget / 64, |steps| search(calls, steps)) {
            Answer::Unknown { .. } => search(calls, budget),
            definite => definite,
        }
    }
}

/// Searches the whole history, and then the calls around the point where that search got stuck.
fn search(calls: &[Call<Access>], budget: &mut u64) -> Answer {
    let limit = *budget - *budget / 4;
    let answer = with_limit(budget, limit, |steps| {
        search_register(INITIAL, calls, steps)
    });
    let Answer::Unknown { before } = answer else {
        return answer;
    };
    excerpt::refute_locally(calls, before, budget).map_or(answer, |at| Answer::Not { at })
}

/// Numbers the values of one key after the other from [`INITIAL`], so that what is known of them
/// takes no more room than they are many.
struct ValueNumbers {
    of_value: Vec<Value>,
    values: Vec<Element>,
}

impl ValueNumbers {
    fn new(values: usize) -> ValueNumbers {
        ValueNumbers {
            of_value: vec![Value::MAX; values],
            values: Vec::new(),
        }
    }

    fn number(&mut self, value: Element) -> Value {
        let number = &mut self.of_value[value as usize];
        if *number == Value::MAX {
            *number = self.values.len() as Value;
            self.values.push(value);
        }
        *number
    }

    fn check(&mut self, entries: &[KeyAccess], budget: &mut u64) -> (Answer, Refusals) {
        self.number(INITIAL);
        let number = |entry: &KeyAccess| {
            let mut call = entry.call.clone();
            call.operation = match call.operation {
                Access::Read(value) => Access::Read(self.number(value)),
                Access::Write(value) => Access::Write(self.number(value)),
                Access::Not(value) => Access::Not(self.number(value)),
                Access::Cas(from, to) => Access::Cas(self.number(from), self.number(to)),
            };
            call
        };
        let calls: Vec<Call<Access>> = entries.iter().map(number).collect();
        let values = self.values.len();
        let has_refusals = entries.iter().any(|entry| entry.refused);
        // Keep some steps for the second check, which can succeed where the first one does not.
        let limit = *budget - if has_refusals { *budget / 4 } else { 0 };
        let mut answer = with_limit(budget, limit, |steps| decide(&calls, values, steps));
        let mut refusals = Refusals::Irrelevant;
        if has_refusals && answer != Answer::Linearizable {
            // Prefer a violation that Maelstrom, which ignores refusals, would also report.
            let accepted = calls.into_iter().zip(entries);
            let accepted = accepted.filter_map(|(call, entry)| (!entry.refused).then_some(call));
            match decide(&accepted.collect::<Vec<_>>(), values, budget) {
                Answer::Linearizable => refusals = Refusals::Essential,
                violation @ Answer::Not { .. } => answer = violation,
                Answer::Unknown { .. } => refusals = Refusals::Undecided,
            }
        }
        for value in self.values.drain(..) {
            self.of_value[value as usize] = Value::MAX;
        }
        (answer, refusals)
    }
}
