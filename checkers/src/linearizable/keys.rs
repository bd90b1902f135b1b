//! Checks the history of a map of registers, one key at a time.
//!
//! Linearizability is compositional: the map is linearizable if each register is. A key is null
//! until it is written. The value of a `read` or `write` is `[key, value]`, and that of a `cas` is
//! `[key, [from, to]]`.
//!
//! Rejected operations are checked too. A read or cas that fails with `key-does-not-exist` implies
//! that the value was null, and a cas that fails with `precondition-failed` implies that the value
//! was not `from`. If the history is linearizable without them, the anomaly is `wrongly-rejected`
//! instead of `not-linearizable`.
//!
//! Sets the metrics `lin-kv.key-count` and `lin-kv.invalid-key-count`, the number of keys that are
//! not linearizable.

use swelkie_protocol::text::counted;

use super::accesses::{Accesses, KeyAccess};
use super::decide::check_register;
use super::evidence;
use super::register::{Access, Call, INITIAL, Position, Value};
use super::search::{SearchResult, with_limit};
use super::violation::{Rejections, Violation};
use crate::catalog::MetricCatalog;
use crate::history::{History, Operation, Outcome};
use crate::kinds::AnomalyKind;
use crate::liveness;
use crate::value_table::ValueId;
use crate::verdict::{Findings, Validity, Verdict};

/// The search steps available to a history of any length: a few seconds.
const BUDGET: u64 = 1_000_000_000;
/// Additional steps per operation, so that length alone does not exhaust the budget.
const BUDGET_PER_OPERATION: u64 = 1_000;

/// Checks that the history of each key is linearizable.
///
/// Indeterminate operations may take effect at any point after their invocation, or never. The
/// searches share a deterministic budget. A key that exhausts its part of the budget makes the
/// verdict [`Validity::Unknown`], as does an operation that is not a `read`, `write` or `cas`.
///
/// Each reported violation cites operations that suffice to show it: even without the rest of the
/// history, they are not linearizable.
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
    check_with_budget(history, initial, BUDGET + BUDGET_PER_OPERATION * operations)
}

/// Like [`check_from`], with a budget of `budget` search steps.
pub(super) fn check_with_budget(history: &History, initial: &str, budget: u64) -> Verdict {
    let accesses = Accesses::parse(history, initial);

    // Give up if an unreadable operation may have changed a value. Without that operation, correct
    // reads would look like violations.
    let malformed = &accesses.malformed;
    if malformed
        .examples
        .iter()
        .any(|&index| may_write(&history.operations[index]))
    {
        return unreadable(malformed);
    }

    let KeyResults {
        violations,
        undecided,
    } = check_keys(&accesses, budget);

    let mut verdict = Verdict::valid();
    verdict
        .metrics
        .count("lin-kv.key-count", accesses.keys.len());
    verdict.add_violations(
        history,
        AnomalyKind::NotLinearizable,
        violations,
        "lin-kv.invalid-key-count",
        |violation| evidence::violation(history, &accesses, &violation),
    );
    verdict.is_out_of_budget = undecided.count > 0;
    for &UndecidedKey { entries, before } in undecided.listed(history.max_examples()) {
        let anomaly = evidence::undecided(history, &accesses, entries, before);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    verdict.add_omitted_without_metric(undecided.omitted(history.max_examples()));
    if malformed.count > 0 {
        verdict = verdict.merge(unreadable(malformed));
    }

    liveness::check(history, &mut verdict);
    verdict
}

/// Registers the metrics that [`check`] sets.
#[doc(hidden)]
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = ["key-count", "invalid-key-count"];
    catalog.add_all("lin-kv", &counts);
}

/// The keys that were not shown to be linearizable.
#[derive(Default)]
struct KeyResults<'a> {
    violations: Findings<Violation<'a>>,
    undecided: Findings<UndecidedKey<'a>>,
}

/// A key whose search ran out of budget.
struct UndecidedKey<'a> {
    entries: &'a [KeyAccess],
    /// The position that the search had reached.
    before: Position,
}

/// Checks every key, within a total of `budget` search steps.
fn check_keys(accesses: &Accesses, mut budget: u64) -> KeyResults<'_> {
    // Half of the budget is divided evenly among the keys.
    let key_count = accesses.keys.len();
    let reserved = budget / 2 / key_count.max(1) as u64;

    let mut numbering = DenseValues::new(accesses.values.len());
    let mut results = KeyResults::default();
    for (checked, entries) in accesses.by_key().enumerate() {
        let calls = numbering.renumber(entries);
        let limit = key_limit(budget, reserved, key_count - checked);
        let (result, rejections) = with_limit(&mut budget, limit, |steps| {
            check_key(entries, &calls, numbering.len(), steps)
        });

        match result {
            SearchResult::Linearizable => {}
            SearchResult::NotLinearizable { prefix_end } => {
                results.violations.push(Violation {
                    entries,
                    prefix_end,
                    rejections,
                });
            }
            SearchResult::Unknown { before } => {
                results.undecided.push(UndecidedKey { entries, before });
            }
        }
    }
    results
}

/// Returns the number of steps that the next key may use. Of the remaining `budget`, `reserved`
/// steps are set aside for each of the `remaining_keys`, which include that key.
fn key_limit(budget: u64, reserved: u64, remaining_keys: usize) -> u64 {
    let spare = budget.saturating_sub(reserved * remaining_keys as u64);
    // Few keys are hard, so let each key use half of the spare steps. The last key may use all of
    // them.
    if remaining_keys == 1 {
        reserved + spare
    } else {
        reserved + spare / 2
    }
}

/// Checks one key. `calls` are the calls of `entries`, with values below `value_count`.
///
/// Also returns the role of rejected operations, which is meaningful only for a violation.
fn check_key(
    entries: &[KeyAccess],
    calls: &[Call],
    value_count: usize,
    budget: &mut u64,
) -> (SearchResult, Rejections) {
    if !entries.iter().any(|entry| entry.rejected) {
        return (
            check_register(calls, value_count, budget),
            Rejections::Irrelevant,
        );
    }

    // Keep a quarter of the steps for the check without rejections, which is easier to decide.
    let limit = *budget - *budget / 4;
    let result = with_limit(budget, limit, |steps| {
        check_register(calls, value_count, steps)
    });
    if result == SearchResult::Linearizable {
        return (result, Rejections::Irrelevant);
    }

    // Prefer a violation that Maelstrom, which ignores rejected operations, would also report.
    let accepted: Vec<Call> = calls
        .iter()
        .zip(entries)
        .filter(|(_, entry)| !entry.rejected)
        .map(|(&call, _)| call)
        .collect();
    match check_register(&accepted, value_count, budget) {
        SearchResult::Linearizable => (result, Rejections::Essential),
        violation @ SearchResult::NotLinearizable { .. } => (violation, Rejections::Irrelevant),
        SearchResult::Unknown { .. } => (result, Rejections::Undecided),
    }
}

fn may_write(operation: &Operation) -> bool {
    operation.f != "read" && operation.outcome != Outcome::Fail
}

fn unreadable(operations: &Findings<usize>) -> Verdict {
    let text = format!(
        "{} could not be parsed: expected a read, write or cas with [key, value]",
        counted(operations.count as u64, "operation", "operations")
    );
    Verdict::unreadable(operations.examples[0], text)
}

/// Renumbers the values of one key densely from [`INITIAL`], so that tables indexed by value grow
/// with the number of values of that key, not of the whole history.
struct DenseValues {
    /// For each value of the history, its number if the current key has the value.
    numbers: Vec<Option<Value>>,
    /// The values of the current key, by number.
    values: Vec<ValueId>,
}

impl DenseValues {
    fn new(value_count: usize) -> DenseValues {
        DenseValues {
            numbers: vec![None; value_count],
            values: Vec::new(),
        }
    }

    /// Returns the number of values of the current key.
    fn len(&self) -> usize {
        self.values.len()
    }

    /// Switches to the key of `entries`, and returns its calls with renumbered values.
    fn renumber(&mut self, entries: &[KeyAccess]) -> Vec<Call> {
        for value in self.values.drain(..) {
            self.numbers[value as usize] = None;
        }
        self.number(INITIAL);

        let mut calls = Vec::with_capacity(entries.len());
        for entry in entries {
            let operation = match entry.call.operation {
                Access::Read(value) => Access::Read(self.number(value)),
                Access::Write(value) => Access::Write(self.number(value)),
                Access::FailedCas(value) => Access::FailedCas(self.number(value)),
                Access::Cas(from, to) => Access::Cas(self.number(from), self.number(to)),
            };
            calls.push(Call {
                operation,
                ..entry.call
            });
        }
        calls
    }

    fn number(&mut self, value: ValueId) -> Value {
        *self.numbers[value as usize].get_or_insert_with(|| {
            self.values.push(value);
            self.values.len() as Value - 1
        })
    }
}
