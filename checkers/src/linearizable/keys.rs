//! Checks the history of a map of registers, one key at a time.
//!
//! Linearizability is compositional: the map is linearizable if each register is. A key is null
//! until it is written. The value of a `read` or `write` is `[key, value]`, and that of a `cas` is
//! `[key, [from, to]]`.
//!
//! Rejected operations are checked too. A read that fails with error 20 implies that the value was
//! null, and a cas that fails with error 20 or 22 implies that the value was not `from`. If the
//! history is linearizable without them, the anomaly is `wrongly-rejected` instead of
//! `not-linearizable`.
//!
//! Sets the metrics `lin-kv.key-count` and `lin-kv.invalid-key-count`, the number of keys that are
//! not linearizable.

use swelkie_protocol::text::counted;

use super::accesses::{Accesses, KeyAccess};
use super::chains::{Chains, INITIAL, ZoneResult};
use super::models::{Access, Value};
use super::search::{search_register, with_limit};
use super::{Call, Position, SearchResult, evidence, excerpt, stale};
use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::History;
use crate::liveness;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The search steps available to a history of any length: a few seconds.
const BUDGET: u64 = 1_000_000_000;
/// Additional steps per operation, so that length alone does not exhaust the budget.
const BUDGET_PER_OPERATION: u64 = 1_000;

/// A key whose history is not linearizable.
pub(super) struct Violation {
    pub key: ValueId,
    /// The end of a prefix that is not linearizable.
    pub prefix_end: Position,
    pub rejections: Rejections,
}

/// The role of rejected operations in a violation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rejections {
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
    check_with_budget(history, initial, BUDGET + BUDGET_PER_OPERATION * operations)
}

/// Like [`check_from`], with a budget of `budget` search steps.
pub(super) fn check_with_budget(history: &History, initial: &str, mut budget: u64) -> Verdict {
    let mut accesses = Accesses::parse(history, initial);
    let mut numbering = DenseValues::new(accesses.values.len());
    let mut violations = Findings::default();
    let mut undecided = Findings::default();
    let mut keys = 0;
    // The sort is stable, so each key's accesses stay in invocation order.
    let sorted = accesses.entries.is_sorted_by_key(|entry| entry.key);
    if !sorted {
        accesses.entries.sort_by_key(|entry| entry.key);
    }
    let reserved = budget / 2 / accesses.keys.len().max(1) as u64;
    for entries in accesses
        .entries
        .chunk_by(|entry, next| entry.key == next.key)
    {
        let key = entries[0].key;
        // Few keys are hard, so each may use its reserved steps and half of the unreserved ones.
        let later = (accesses.keys.len() - keys - 1) as u64;
        let spare = budget.saturating_sub(reserved * (later + 1));
        let limit = reserved + if later == 0 { spare } else { spare / 2 };
        keys += 1;
        match with_limit(&mut budget, limit, |steps| numbering.check(entries, steps)) {
            (SearchResult::Linearizable, _) => {}
            (SearchResult::NotLinearizable { prefix_end }, rejections) => {
                violations.push(Violation {
                    key,
                    prefix_end,
                    rejections,
                })
            }
            (SearchResult::Unknown { before }, _) => undecided.push((key, before)),
        }
    }
    let mut verdict = Verdict::valid();
    for violation in &violations.examples {
        verdict.add_anomaly(
            Validity::Invalid,
            evidence::violation(history, &accesses, violation),
        );
    }
    let name = "lin-kv.invalid-key-count";
    verdict.add_omitted(
        Validity::Invalid,
        evidence::NOT_LINEARIZABLE,
        violations.omitted(),
        name,
    );
    for &(key, position) in &undecided.examples {
        verdict.add_anomaly(
            Validity::Unknown,
            evidence::undecided(history, &accesses, key, position),
        );
    }
    if let Some(&index) = accesses.malformed.examples.first() {
        let description = format!(
            "{} could not be parsed: expected a read, write or cas with [key, value]",
            counted(accesses.malformed.count as u64, "operation", "operations")
        );
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new("unreadable", description).with_operations([index]),
        );
    }
    verdict.metrics.count("lin-kv.key-count", keys);
    verdict.metrics.count(name, violations.count);
    liveness::check(history, false, &mut verdict);
    verdict
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = ["key-count", "invalid-key-count"];
    catalog.add_all(MetricKind::Count, "lin-kv", &counts);
}

/// Checks one register. `calls` are in invocation order, and their values are below `values`.
pub(super) fn check_register(
    calls: &[Call<Access>],
    values: usize,
    budget: &mut u64,
) -> SearchResult {
    let zone_result = Chains::new(calls, values)
        .map(|chains| with_limit(budget, *budget / 2, |steps| chains.check(steps)));
    if zone_result == Some(ZoneResult::Linearizable) {
        SearchResult::Linearizable
    } else if let Some(prefix_end) = stale::first_stale_read(calls, values) {
        SearchResult::NotLinearizable { prefix_end }
    } else if zone_result == Some(ZoneResult::NotLinearizable) {
        let prefix_end = Chains::locate_conflict(calls, values);
        SearchResult::NotLinearizable { prefix_end }
    } else {
        // A short attempt comes first, so that a local contradiction is found early.
        match with_limit(budget, *budget / 64, |steps| search(calls, steps)) {
            SearchResult::Unknown { .. } => search(calls, budget),
            definite => definite,
        }
    }
}

/// Searches the whole history, and then the calls around the point where that search got stuck.
fn search(calls: &[Call<Access>], budget: &mut u64) -> SearchResult {
    let limit = *budget - *budget / 4;
    let result = with_limit(budget, limit, |steps| {
        search_register(INITIAL, calls, steps)
    });
    let SearchResult::Unknown { before } = result else {
        return result;
    };
    excerpt::refute_locally(calls, before, budget).map_or(result, |prefix_end| {
        SearchResult::NotLinearizable { prefix_end }
    })
}

/// Renumbers the values of one key densely from [`INITIAL`], so that tables indexed by value grow
/// with the number of values of that key, not of the whole history.
struct DenseValues {
    numbers: Vec<Value>,
    values: Vec<ValueId>,
}

impl DenseValues {
    fn new(values: usize) -> DenseValues {
        DenseValues {
            numbers: vec![Value::MAX; values],
            values: Vec::new(),
        }
    }

    fn number(&mut self, value: ValueId) -> Value {
        let number = &mut self.numbers[value as usize];
        if *number == Value::MAX {
            *number = self.values.len() as Value;
            self.values.push(value);
        }
        *number
    }

    fn check(&mut self, entries: &[KeyAccess], budget: &mut u64) -> (SearchResult, Rejections) {
        self.number(INITIAL);
        let number = |entry: &KeyAccess| {
            let mut call = entry.call.clone();
            call.operation = match call.operation {
                Access::Read(value) => Access::Read(self.number(value)),
                Access::Write(value) => Access::Write(self.number(value)),
                Access::FailedCas(value) => Access::FailedCas(self.number(value)),
                Access::Cas(from, to) => Access::Cas(self.number(from), self.number(to)),
            };
            call
        };
        let calls: Vec<Call<Access>> = entries.iter().map(number).collect();
        let values = self.values.len();
        let has_rejections = entries.iter().any(|entry| entry.rejected);
        // Keep some steps for the second check, which can succeed where the first one does not.
        let limit = *budget - if has_rejections { *budget / 4 } else { 0 };
        let mut result = with_limit(budget, limit, |steps| check_register(&calls, values, steps));
        let mut rejections = Rejections::Irrelevant;
        if has_rejections && result != SearchResult::Linearizable {
            // Prefer a violation that Maelstrom, which ignores rejected operations, would also
            // report.
            let accepted = calls.into_iter().zip(entries);
            let accepted = accepted.filter_map(|(call, entry)| (!entry.rejected).then_some(call));
            match check_register(&accepted.collect::<Vec<_>>(), values, budget) {
                SearchResult::Linearizable => rejections = Rejections::Essential,
                violation @ SearchResult::NotLinearizable { .. } => result = violation,
                SearchResult::Unknown { .. } => rejections = Rejections::Undecided,
            }
        }
        for value in self.values.drain(..) {
            self.numbers[value as usize] = Value::MAX;
        }
        (result, rejections)
    }
}
