//! Checks transactional isolation.
//!
//! The function of each operation is `txn`, and its value is a list of `[function, key, value]`, as
//! in Elle. The [`DataType`] determines the functions. A read has the value null until it completes.
//!
//! # Examples
//! ```
//! use serde_json::json;
//! use swelkie_checkers::transactions::{self, DataType, Model};
//! use swelkie_checkers::{History, Validity};
//!
//! // A transaction reads an append that has failed.
//! let mut history = History::builder();
//! history.invoke(0, "txn", json!([["append", 7, 1]])).fail(0, "txn-conflict");
//! history.invoke(1, "txn", json!([["r", 7, null]])).ok(1, json!([["r", 7, [1]]]));
//!
//! let models = [Model::from_name("read-committed")?];
//! let verdict = transactions::check(&history.build(), DataType::Lists, &models);
//! assert_eq!(verdict.validity, Validity::Invalid);
//! assert_eq!(verdict.anomalies[0].kind, "G1a");
//! # Ok::<(), transactions::UnknownModel>(())
//! ```
//!
//! # Algorithm
//!
//! ```text
//!   operations ─► log ─► versions ─► dependencies ─► cycles ─► exact check of each
//!                  └────────┴─► anomalies of single reads ──┘   requested model
//! ```
//!
//! Every write has a unique value, so a read identifies the transaction it read from. The first
//! stage follows Adya (1999) and Elle (Kingsbury and Alvaro 2020): it looks for cycles among the
//! dependencies that the history shows. That stage is fast and finds every kind of anomaly at
//! once, but it misses violations that depend on the unknown order of writes. The second stage
//! decides each requested model that the first did not rule out. For models such as read atomic, it
//! adds the orders of writes that the reads force, and looks for a cycle (*saturation*). For models
//! such as serializability, it searches for an order of the writes without a cycle (a *polygraph*).

mod accesses;
mod analysis;
mod budget;
mod cycles;
mod dag;
mod decide;
mod dependencies;
mod diagram;
mod edge;
mod evidence;
mod explain;
mod graph;
mod inferred;
mod lists;
mod log;
mod lost;
mod models;
mod own_writes;
mod parse;
mod polygraph;
mod proof;
mod reachability;
mod registers;
mod report;
mod saturation;
mod search;
#[cfg(test)]
mod tests;
mod versions;
mod visibility;

use itertools::Itertools as _;

use crate::catalog::MetricCatalog;
use crate::history::{History, Outcome, Phase};
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::liveness;
use crate::verdict::{Anomaly, Validity, Verdict};
use analysis::Analysis;
use decide::{Decider, Status};
use log::{TransactionId, TransactionLog};
use models::{Method, is_forbidden};
use parse::Malformed;
use report::Reporter;
use versions::Versions;

pub use log::DataType;
pub use models::{Model, UnknownModel};

/// The metric that is 1 if a transaction read a value that was written on another node.
///
/// The metric is otherwise unset, and never 0. Weak models set no deadline for replication, so no
/// history proves that the nodes do not replicate.
#[doc(hidden)]
pub const REPLICATED: &str = "txn.replicated";

/// The number of reads that must miss earlier writes to suggest that the nodes do not store or
/// replicate them. A few may simply have come too early.
const MIN_MISSES: usize = 5;

/// Checks that the `txn` operations of a history satisfy each of `models`.
///
/// The verdict is invalid if one of the models is violated. Anomalies that all of them allow are
/// only counted. The verdict is unknown if a model has no exact check and is not settled by
/// stronger or weaker models, if a value was written twice to one key, or if the nodes seem to store
/// nothing, which weak models allow. If a transaction cannot be parsed, nothing is checked: the
/// verdict is unknown, and has no metrics.
///
/// The exact checks share a deterministic budget of work and memory. If the budget runs out before
/// a violation is found, the verdict is valid, with an `incomplete-check` warning.
///
/// Sets these metrics:
/// - `txn.committed`: the number of `ok` transactions.
/// - `txn.complete`: 1 if every model was decided, otherwise 0.
/// - `txn.anomalies.<kind>`: the number of anomalies. For cycles it is a lower bound.
#[must_use]
pub fn check(history: &History, data: DataType, models: &[Model]) -> Verdict {
    check_with_budget(history, data, models, decide::BUDGET)
}

/// Like [`check`], with a total of `budget` steps for the exact checks.
fn check_with_budget(
    history: &History,
    data: DataType,
    models: &[Model],
    budget: usize,
) -> Verdict {
    let (mut log, malformed) = parse::parse_history(history, data);

    // Give up if a transaction is unreadable. Without its writes, correct reads would look like
    // violations.
    if let Some(Malformed { operation, error }) = malformed {
        let number = history.number(operation);
        let text = format!("T{number} could not be parsed as a transaction: {error}");
        return Verdict::unreadable(operation, text);
    }

    log.max_examples = history.max_examples();
    let mut analysis = Analysis::new(&log);
    if may_be_refuted_by_aborts(&analysis, models) {
        let mut known = analysis.anomalies.by_kind;
        for transaction in &mut log.transactions {
            if transaction.outcome != Outcome::Ok {
                transaction.outcome = Outcome::Fail;
            }
        }
        analysis = Analysis::new(&log);

        // Restore the original findings for these two kinds. The aborts are only assumed, so reads
        // of their writes must not be counted as anomalies.
        for kind in [AnomalyKind::G1a, AnomalyKind::DirtyUpdate] {
            analysis.anomalies.by_kind.remove(&kind);
            analysis.anomalies.by_kind.extend(known.remove_entry(&kind));
        }
    }
    let open_models = decide_all(&mut analysis, models, budget);
    let mut verdict = report_findings(history, &analysis, models, &open_models);

    let committed = committed_transactions(history, &log);
    let is_complete = is_complete(verdict.validity, &open_models);
    verdict.metrics.count("txn.committed", committed.len());
    verdict.metrics.count("txn.complete", is_complete.into());
    if has_remote_read(history, &log, &analysis.versions) {
        verdict.metrics.count(REPLICATED, 1);
    }
    verdict.is_out_of_budget = !open_models.incomplete.is_empty();

    if verdict.validity != Validity::Invalid {
        warn_if_incomplete(&open_models.incomplete, &mut verdict);
        check_read_dependencies(&analysis, &committed, &mut verdict);
        warn_if_unreplicated(history, &analysis, &committed, &mut verdict);
        own_writes::warn_if_missed(history, &analysis, &committed, &mut verdict);
    }
    if !committed.is_empty() {
        verdict.remark = summary(&analysis, models, &open_models, verdict.validity);
    }

    liveness::check(history, &mut verdict);
    verdict
}

/// Returns `true` if `analysis` has a violation that may vanish if the indeterminate transactions abort.
///
/// The analysis assumes that a transaction has committed if one of its writes was read. That is sound
/// only if the alternative, an aborted read, violates the `models` too.
fn may_be_refuted_by_aborts(analysis: &Analysis, models: &[Model]) -> bool {
    let mut outcomes = analysis.log.transactions.iter().map(|each| each.outcome);
    !is_forbidden(models, &AnomalyKind::G1a)
        && models.iter().any(|&model| analysis.rules_out(model))
        && outcomes.any(|outcome| matches!(outcome, Outcome::Info | Outcome::Pending))
}

/// Returns `true` if a committed transaction read a value that was written on another node.
#[must_use]
#[doc(hidden)]
pub fn is_replicated(history: &History, data: DataType) -> bool {
    let (log, _malformed) = parse::parse_history(history, data);
    has_remote_read(history, &log, &Versions::from_writes(&log))
}

fn has_remote_read(history: &History, log: &TransactionLog, versions: &Versions) -> bool {
    let node_of = |id| history.operations[log.transaction(id).operation].node;
    for reader in committed_transactions(history, log) {
        let mut writers = log
            .reads_of(reader)
            .flat_map(|read| versions.writers(log, read));
        if writers.any(|writer| node_of(writer) != node_of(reader)) {
            return true;
        }
    }
    false
}

/// Returns a verdict with the anomalies of `analysis`, and with what could not be checked.
fn report_findings(
    history: &History,
    analysis: &Analysis,
    models: &[Model],
    open_models: &OpenModels,
) -> Verdict {
    let reporter = Reporter {
        history,
        analysis,
        models,
    };
    let mut verdict = Verdict::valid();

    // Lost appends come first, because they explain many of the cycles.
    reporter.add_lost_appends(&mut verdict);
    reporter.add_anomalies(&mut verdict);

    reporter.add_unchecked(&mut verdict);
    for &model in &open_models.undecided {
        verdict.add_anomaly(Validity::Unknown, report::undecided(model));
    }
    verdict
}

/// Returns the `ok` transactions outside the progress phase. In that phase, one transaction reads
/// what another has just written, which would make any run look as if it had tested something.
fn committed_transactions(history: &History, log: &TransactionLog) -> Vec<TransactionId> {
    log.ids()
        .filter(|&id| {
            let operation = &history.operations[log.transaction(id).operation];
            operation.outcome == Outcome::Ok && operation.phase != Phase::Progress
        })
        .collect()
}

/// Returns `true` if more checking could not change the verdict.
fn is_complete(validity: Validity, open_models: &OpenModels) -> bool {
    match validity {
        // A violation settles the verdict, even if the check of another model did not finish.
        Validity::Invalid => true,
        Validity::Unknown => false,
        Validity::Valid => open_models.incomplete.is_empty(),
    }
}

/// The requested models that are neither known to hold nor known to be violated, strongest first.
#[derive(Default)]
struct OpenModels {
    /// The models whose check ran out of budget.
    incomplete: Vec<Model>,
    /// The models without an exact check.
    undecided: Vec<Model>,
}

/// Runs the exact check of each model, and adds the violations that it finds to `analysis`.
fn decide_all(analysis: &mut Analysis, models: &[Model], budget: usize) -> OpenModels {
    // The budget is split evenly among the exact checks that the models need. The first stage has
    // already decided the models that Adya's anomalies define.
    let exact_checks = models
        .iter()
        .map(|model| model.checked_as())
        .filter(|model| model.method() != Method::Adya)
        .sorted()
        .dedup()
        .count();
    let budget_per_check = budget / exact_checks.max(1);

    let mut decider = Decider::new(analysis);
    let mut open = OpenModels::default();
    // Strongest first, because a model that holds settles those that it implies.
    for &model in models.iter().sorted().rev().dedup() {
        match decider.decide(model, budget_per_check) {
            Status::Holds | Status::Violated => {}
            Status::Incomplete => open.incomplete.push(model),
            Status::Undecided => open.undecided.push(model),
        }
    }
    open
}

fn warn_if_incomplete(incomplete: &[Model], verdict: &mut Verdict) {
    if incomplete.is_empty() {
        return;
    }

    let text = format!(
        "the exact check of {} ran out of budget. The cycle search finished and found no \
         violation, but one that depends on the order of concurrent writes may have been missed. \
         Shorter histories can be checked completely",
        list_names(incomplete)
    );
    verdict.warn(CaveatKind::IncompleteCheck, text);
}

/// Reports a history in which no transaction read the write of another.
fn check_read_dependencies(
    analysis: &Analysis,
    committed: &[TransactionId],
    verdict: &mut Verdict,
) {
    if committed.is_empty() || analysis.has_foreign_read(committed) {
        return;
    }

    let observation = if analysis.has_read_value(committed) {
        "no transaction read another transaction's write"
    } else {
        "no read ever returned a value"
    };
    let conclusion = "so isolation was not tested; a node that stores nothing behaves the same way";

    // If few reads could have seen another transaction's write, add a warning instead of making the
    // verdict unknown. A short history, as in a minimized run, may not need such a read to show
    // its bug.
    let misses = analysis.count_misses_if_unshared(committed, |id| id);
    if misses < MIN_MISSES {
        verdict.warn(
            CaveatKind::NoReadDependencies,
            format!("{observation}, {conclusion}"),
        );
        return;
    }

    let text = format!(
        "{observation}, although {misses} reads followed a committed write of their key, {conclusion}"
    );
    verdict.add_anomaly(
        Validity::Unknown,
        Anomaly::new(AnomalyKind::NoOperations, text),
    );
}

fn warn_if_unreplicated(
    history: &History,
    analysis: &Analysis,
    committed: &[TransactionId],
    verdict: &mut Verdict,
) {
    // If no transaction read another's write at all, `check_read_dependencies` has already reported
    // that.
    if !analysis.has_foreign_read(committed) {
        return;
    }

    let node_of = |id| history.operations[analysis.log.transaction(id).operation].node;
    let misses = analysis.count_misses_if_unshared(committed, node_of);
    if misses >= MIN_MISSES {
        let text = format!(
            "no transaction read a value that was written on another node, although {misses} reads \
             followed such a write of their key; nodes that never communicate behave the same way"
        );
        verdict.warn(CaveatKind::NoReplication, text);
    }
}

/// Returns a phrase for the headline: the models that hold, or some that are violated.
fn summary(
    analysis: &Analysis,
    models: &[Model],
    open: &OpenModels,
    validity: Validity,
) -> Option<String> {
    let requested = list_names(models);
    match validity {
        Validity::Valid if open.incomplete.is_empty() => {
            Some(format!("the history satisfies {requested}"))
        }
        Validity::Valid => Some(format!(
            "found no violation of {requested} (incomplete check)"
        )),
        Validity::Invalid => {
            let kinds = analysis.anomalies.by_kind.keys();
            let violated = models::ruled_out(kinds.filter(|kind| is_forbidden(models, kind)));
            let weakest = models::weakest(&violated);

            // Say nothing about still weaker models. They were not checked, and may be violated too.
            let mut implied = models.to_vec();
            implied.retain(|model| violated.contains(model) && !weakest.contains(model));
            let mut text = format!("the history violates {}", list_names(&weakest));
            if !implied.is_empty() {
                text += &format!(", so it also violates {}", list_names(&implied));
            }
            Some(text)
        }
        Validity::Unknown => None,
    }
}

fn list_names(models: &[Model]) -> String {
    models.iter().map(|model| model.name()).unique().join(", ")
}

/// Registers the metrics that [`check`] sets.
#[doc(hidden)]
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add("txn.committed");
    catalog.add("txn.complete");
    catalog.add(REPLICATED);
    catalog.add("txn.anomalies.*");
}
