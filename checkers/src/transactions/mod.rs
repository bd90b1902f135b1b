//! Checks transactional isolation.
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
//! decides each requested model that the first did not rule out, by saturation or with a polygraph.

mod accesses;
mod budget;
mod cycles;
mod dag;
mod decide;
mod dependencies;
mod diagram;
mod evidence;
mod explain;
mod graph;
mod inferred;
mod lists;
mod log;
mod lost;
mod models;
mod parse;
mod polygraph;
mod proof;
mod reachability;
mod registers;
mod saturation;
mod search;
#[cfg(test)]
mod tests;
mod versions;
mod visibility;

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, excerpt};

use crate::catalog::{MetricCatalog, MetricKind};
use crate::counterexample::Counterexample;
use crate::history::{History, Outcome, Value};
use crate::liveness;
use crate::verdict::{Anomaly, Validity, Verdict};
use decide::{Decider, Status};
use evidence::{Anomalies, Evidence};
use graph::Graph;
use log::TransactionLog;
use models::Method;
use versions::Versions;

pub use log::DataType;
pub use lost::{LOST_APPEND, PARTIAL_COMMIT};
pub use models::{Model, UnknownModel};

/// The dependencies of a log, and the anomalies found so far.
struct Analysis<'a> {
    log: &'a TransactionLog,
    versions: Versions,
    graph: Graph,
    anomalies: Anomalies,
}

impl Analysis<'_> {
    /// Runs the first stage.
    fn new(log: &TransactionLog) -> Analysis<'_> {
        let mut anomalies = Anomalies::default();
        let mut versions = Versions::from_writes(log);
        match log.data {
            DataType::Lists => lists::infer_order(log, &mut versions, &mut anomalies),
            DataType::Registers => registers::infer_order(log, &mut versions, &mut anomalies),
        }
        visibility::check(log, &versions, &mut anomalies);
        let graph = dependencies::build_graph(log, &versions);
        for kind in cycles::find(&graph) {
            let findings = anomalies.0.entry(kind.name).or_default();
            findings.examples = (kind.examples.iter())
                .map(|cycle| explain::cycle(log, &versions, cycle))
                .collect();
            findings.count = kind.count;
        }
        Analysis {
            log,
            versions,
            graph,
            anomalies,
        }
    }

    /// Returns `true` if the anomalies found so far violate `model`.
    fn rules_out(&self, model: Model) -> bool {
        models::ruled_out(self.anomalies.0.keys().copied()).contains(&model)
    }

    /// Returns `true` if any read returned something other than null or an empty list.
    fn has_read_value(&self) -> bool {
        let log = self.log;
        (0..log.steps.len()).any(|step| !log.steps[step].is_write && !log.values(step).is_empty())
    }

    /// Returns `true` if any transaction read a value that another transaction wrote.
    fn has_foreign_read(&self) -> bool {
        let (log, versions) = (self.log, &self.versions);
        (0..log.steps.len()).any(|step| {
            let (key, reader) = (log.steps[step].key, log.transaction_of(step));
            let is_foreign = |&value| match versions.find(key, value) {
                Some(version) => versions.writer(version) != reader,
                None => versions.is_ambiguous(key),
            };
            !log.steps[step].is_write && log.values(step).iter().any(is_foreign)
        })
    }
}

/// Checks that the `txn` operations of a history satisfy each of `models`.
///
/// The verdict is invalid if one of the models is violated. Anomalies that all of them allow are
/// only counted. The verdict is unknown if a model has no exact check and is not settled by
/// stronger or weaker models, or if a value was written twice to one key.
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

fn check_with_budget(
    history: &History,
    data: DataType,
    models: &[Model],
    budget: usize,
) -> Verdict {
    let (log, malformed) = parse::parse_history(history, data);
    let mut analysis = Analysis::new(&log);
    let mut decider = Decider::new(&mut analysis);
    let checks = models
        .iter()
        .map(|model| model.checked_as())
        .unique_by(|model| model.name());
    let budget = budget
        / checks
            .filter(|model| model.method() != Method::Adya)
            .count()
            .max(1);
    // Strongest first, because a model that holds settles those that it implies.
    let statuses: Vec<(Model, Status)> = (models.iter().sorted().rev().dedup())
        .map(|&model| (model, decider.decide(model, budget)))
        .collect();
    let with_status = |wanted| {
        let matching = statuses.iter().filter(move |(_, status)| *status == wanted);
        matching.map(|&(model, _)| model)
    };

    let mut verdict = Verdict::valid();
    // A transaction that could not be parsed may have read an append that seems lost.
    if malformed.is_none() && models.iter().any(|&model| analysis.rules_out(model)) {
        report_lost_appends(history, &analysis, models, &mut verdict);
    }
    report_anomalies(history, &analysis, models, &mut verdict);
    let violated = verdict.validity == Validity::Invalid;
    for anomaly in
        unchecked(&analysis, malformed).chain(with_status(Status::Undecided).map(undecided))
    {
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    let incomplete = with_status(Status::Incomplete).map(Model::name).join(", ");
    let complete = violated || (incomplete.is_empty() && verdict.validity == Validity::Valid);
    if !violated && !incomplete.is_empty() {
        let text = format!(
            "the exact check of {incomplete} ran out of budget. The cycle search finished and found \
             no violation, but one that depends on the order of concurrent writes may have been \
             missed. Shorter histories can be checked completely"
        );
        verdict.warn("incomplete-check", text);
    }
    let committed =
        (log.transactions.iter()).filter(|transaction| transaction.outcome == Outcome::Ok);
    let committed = committed.count();
    if !violated && committed > 0 && !analysis.has_foreign_read() {
        let observation = if analysis.has_read_value() {
            "no transaction read another transaction's write"
        } else {
            "no read ever returned a value"
        };
        let text = format!(
            "{observation}, so isolation was not tested; a node that stores nothing behaves the \
             same way"
        );
        verdict.warn("no-read-dependencies", text);
    }
    verdict.metrics.count("txn.committed", committed);
    verdict.metrics.count("txn.complete", complete.into());
    verdict.remark = (committed > 0)
        .then(|| summary(&analysis, models, &verdict, complete))
        .flatten();
    liveness::check(history, false, &mut verdict);
    verdict
}

/// Reports lost appends. They come first, because they explain many of the cycles.
fn report_lost_appends(
    history: &History,
    analysis: &Analysis,
    models: &[Model],
    verdict: &mut Verdict,
) {
    for (kind, findings) in lost::find(analysis, models).0 {
        for evidence in &findings.examples {
            let anomaly = anomaly(history, analysis, kind, evidence);
            verdict.add_anomaly(Validity::Invalid, anomaly);
        }
        let metric = format!("txn.anomalies.{kind}");
        verdict.add_omitted(Validity::Invalid, kind, findings.omitted(), &metric);
        verdict.metrics.count(metric, findings.count);
    }
}

fn report_anomalies(
    history: &History,
    analysis: &Analysis,
    models: &[Model],
    verdict: &mut Verdict,
) {
    // The anomalies of single reads are easier to follow than cycles.
    let mut anomalies: Vec<_> = analysis.anomalies.0.iter().collect();
    anomalies.sort_by_key(|(kind, _)| cycles::rank(kind));
    for (&kind, findings) in anomalies {
        let metric = format!("txn.anomalies.{kind}");
        verdict.metrics.count(&metric, findings.count);
        if is_forbidden(models, kind) {
            for evidence in &findings.examples {
                verdict.add_anomaly(
                    Validity::Invalid,
                    anomaly(history, analysis, kind, evidence),
                );
            }
            match findings.omitted() {
                0 => {}
                more if cycles::rank(kind).is_some() => {
                    let text = format!("and at least {more} more of this kind");
                    let mut rest = Anomaly::new(kind, text);
                    rest.omitted = Some(more as u64);
                    verdict.add_anomaly(Validity::Invalid, rest);
                }
                more => verdict.add_omitted(Validity::Invalid, kind, more, &metric),
            }
        }
    }
}

/// Returns a phrase for the headline: the models that hold, or the weakest that are violated.
fn summary(
    analysis: &Analysis,
    models: &[Model],
    verdict: &Verdict,
    complete: bool,
) -> Option<String> {
    let model_names =
        |models: &[Model]| models.iter().map(|model| model.name()).unique().join(", ");
    match (verdict.validity, complete) {
        (Validity::Valid, true) => Some(format!(
            "the history satisfies {} (complete check)",
            model_names(models)
        )),
        (Validity::Valid, false) => Some(format!(
            "found no violation of {} (incomplete check)",
            model_names(models)
        )),
        (Validity::Invalid, _) => {
            let kinds = analysis.anomalies.0.keys().copied();
            let reported = kinds.filter(|kind| is_forbidden(models, kind));
            let weakest = model_names(&models::weakest(&models::ruled_out(reported)));
            Some(format!(
                "the history violates {weakest} and every stronger model"
            ))
        }
        (Validity::Unknown, _) => None,
    }
}

/// Returns `true` if one of `models` forbids anomalies of this kind.
fn is_forbidden(models: &[Model], kind: &str) -> bool {
    let ruled_out = models::ruled_out([kind]);
    models.iter().any(|model| ruled_out.contains(model))
}

/// Describes the parts of the history that could not be checked.
fn unchecked(
    analysis: &Analysis,
    malformed: Option<(usize, parse::ParseError)>,
) -> impl Iterator<Item = Anomaly> {
    let (log, ambiguous) = (analysis.log, &analysis.versions.ambiguous);
    let malformed = malformed.map(|(operation, error)| {
        let text = format!("T{operation} could not be parsed as a transaction: {error}");
        Anomaly::new("unreadable", text).with_operations([operation])
    });
    let ambiguous = ambiguous.first().map(|&key| {
        let text = format!(
            "{} not checked, starting with key {}: the same value was written twice, so reads do not identify their writer",
            counted(ambiguous.len() as u64, "key was", "keys were"),
            log.text(key)
        );
        Anomaly::new("ambiguous-write", text).with_value(log.interned.text(key))
    });
    malformed.into_iter().chain(ambiguous)
}

fn undecided(model: Model) -> Anomaly {
    let (name, stronger) = (model.name(), model.checked_as().name());
    let text = format!(
        "{name} has no exact check. The history violates the stronger {stronger}, but no anomaly \
         that {name} forbids was found. Check {stronger} to see that violation"
    );
    Anomaly::new("undecided", text)
}

fn anomaly(
    history: &History,
    analysis: &Analysis,
    kind: &'static str,
    evidence: &Evidence,
) -> Anomaly {
    let log = analysis.log;
    let operation = |&transaction: &u32| log.transactions[transaction as usize].operation;
    let operations: Vec<usize> = evidence.transactions.iter().map(operation).collect();
    let last = operations.iter().map(|&index| &history.operations[index]);
    let last = last.max_by_key(|operation| operation.completed.unwrap_or(operation.invoked));
    let mut text = evidence.text.clone();
    for &index in operations.iter().take(MAX_LISTED_TRANSACTIONS) {
        text.push('\n');
        text.push_str(&describe_operation(history, index));
    }
    if operations.len() > MAX_LISTED_TRANSACTIONS {
        let more = counted(
            (operations.len() - MAX_LISTED_TRANSACTIONS) as u64,
            "more transaction",
            "more transactions",
        );
        text += &format!("\nand {more}; see the JSON results");
    }
    let transactions = diagram::build(history, log, &analysis.versions, evidence);
    let mut anomaly = Anomaly::new(kind, text)
        .with_operations(operations)
        .with_counterexample(Counterexample::Transactions(transactions));
    if let Some(key) = evidence.key {
        anomaly = anomaly.with_value(log.interned.text(key));
    }
    match last {
        Some(last) => anomaly.with_time(last.completed.unwrap_or(last.invoked)),
        None => anomaly,
    }
}

/// The number of an anomaly's transactions that are shown in full.
const MAX_LISTED_TRANSACTIONS: usize = 12;

/// Formats an operation on one line: `T7: [["r",1,[1,2]]] on n0 at 0.31 s, ok`.
fn describe_operation(history: &History, index: usize) -> String {
    let operation = &history.operations[index];
    let (value, outcome) = match operation.outcome {
        Outcome::Ok => (&operation.output, "ok"),
        Outcome::Fail => (&operation.input, "failed"),
        Outcome::Info | Outcome::Pending => (&operation.input, "indeterminate"),
    };
    let text = match value {
        Value::Json(text) => excerpt(text, 100),
        _ => String::new(),
    };
    let node = &history.nodes[operation.node].name;
    format!(
        "T{index}: {text} on {node}{}, {outcome}",
        history.when("at", operation.invoked)
    )
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add(MetricKind::Count, "txn.committed");
    catalog.add(MetricKind::Count, "txn.complete");
    catalog.add(MetricKind::Count, "txn.anomalies.*");
}
