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
mod evidence;
mod graph;
mod inferred;
mod lists;
mod log;
mod models;
mod polygraph;
mod proof;
mod reachability;
mod reading;
mod registers;
mod saturation;
mod search;
mod tell;
#[cfg(test)]
mod tests;
mod versions;
mod visibility;

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, excerpt};
use swelkie_protocol::units::moment;

use crate::catalogue::{Catalogue, Quantity};
use crate::history::{History, Outcome, Value};
use crate::silence;
use crate::verdict::{Anomaly, Validity, Verdict};
use decide::{Decider, Status};
use evidence::{Anomalies, Evidence};
use graph::Graph;
use log::TransactionLog;
use models::Method;
use versions::Versions;

pub use log::Data;
pub use models::{Model, Unknown};

/// The dependencies of a log, and the anomalies found so far.
struct Analysis<'a> {
    log: &'a TransactionLog,
    versions: Versions,
    graph: Graph,
    found: Anomalies,
}

impl Analysis<'_> {
    /// Runs the first stage.
    fn new(log: &TransactionLog) -> Analysis<'_> {
        let mut found = Anomalies::default();
        let mut versions = Versions::written(log);
        match log.data {
            Data::Lists => lists::order(log, &mut versions, &mut found),
            Data::Registers => registers::order(log, &mut versions, &mut found),
        }
        visibility::check(log, &versions, &mut found);
        let graph = dependencies::graph(log, &versions);
        for kind in cycles::find(&graph) {
            let findings = found.0.entry(kind.name).or_default();
            findings.first = (kind.examples.iter())
                .map(|cycle| tell::cycle(log, &versions, cycle))
                .collect();
            findings.count = kind.count;
        }
        Analysis {
            log,
            versions,
            graph,
            found,
        }
    }

    /// Returns whether the anomalies found so far violate `model`.
    fn rules_out(&self, model: Model) -> bool {
        models::ruled_out(self.found.0.keys().copied()).contains(&model)
    }

    /// Returns whether any transaction read a value that another transaction wrote.
    fn has_foreign_read(&self) -> bool {
        let (log, versions) = (self.log, &self.versions);
        (0..log.steps.len()).any(|step| {
            let (key, reader) = (log.steps[step].key, log.transaction_of(step));
            let is_foreign = |&value| match versions.find(key, value) {
                Some(version) => versions.writer(version) != reader,
                None => versions.is_ambiguous(key),
            };
            !log.steps[step].writes && log.values(step).iter().any(is_foreign)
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
pub fn check(history: &History, data: Data, models: &[Model]) -> Verdict {
    check_within(history, data, models, decide::BUDGET)
}

fn check_within(history: &History, data: Data, models: &[Model], budget: usize) -> Verdict {
    let (log, unreadable) = reading::read(history, data);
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
    report_anomalies(history, &analysis, models, &mut verdict);
    let violated = verdict.validity == Validity::Invalid;
    for anomaly in
        unchecked(&analysis, unreadable).chain(with_status(Status::Undecided).map(undecided))
    {
        verdict.blame(Validity::Unknown, anomaly);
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
    let committed = (log.transactions.iter()).filter(|one| one.outcome == Outcome::Ok);
    let committed = committed.count();
    if !violated && committed > 0 && !analysis.has_foreign_read() {
        let text = "no transaction read another transaction's write, so isolation was not tested; \
                    a node that stores nothing behaves the same way";
        verdict.warn("no-read-dependencies", text);
    }
    verdict.figures.count("txn.committed", committed);
    verdict.figures.count("txn.complete", complete.into());
    verdict.remark = (committed > 0)
        .then(|| summary(&analysis, models, &verdict, complete))
        .flatten();
    silence::blame(history, false, &mut verdict);
    verdict
}

fn report_anomalies(
    history: &History,
    analysis: &Analysis,
    models: &[Model],
    verdict: &mut Verdict,
) {
    // The anomalies of single reads are easier to follow than cycles.
    let mut found: Vec<_> = analysis.found.0.iter().collect();
    found.sort_by_key(|(kind, _)| cycles::rank(kind));
    for (&kind, findings) in found {
        let figure = format!("txn.anomalies.{kind}");
        verdict.figures.count(&figure, findings.count);
        if forbidden(models, kind) {
            for evidence in &findings.first {
                verdict.blame(
                    Validity::Invalid,
                    anomaly(history, analysis.log, kind, evidence),
                );
            }
            match findings.more() {
                0 => {}
                more if cycles::rank(kind).is_some() => {
                    let text = format!("and at least {more} more of this kind");
                    let mut rest = Anomaly::new(kind, text);
                    rest.omitted = Some(more as u64);
                    verdict.blame(Validity::Invalid, rest);
                }
                more => verdict.blame_more(Validity::Invalid, kind, more, &figure),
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
    let names = |models: &[Model]| models.iter().map(|model| model.name()).unique().join(", ");
    match (verdict.validity, complete) {
        (Validity::Valid, true) => Some(format!(
            "the history satisfies {} (complete check)",
            names(models)
        )),
        (Validity::Valid, false) => Some(format!(
            "found no violation of {} (incomplete check)",
            names(models)
        )),
        (Validity::Invalid, _) => {
            let kinds = analysis.found.0.keys().copied();
            let reported = kinds.filter(|kind| forbidden(models, kind));
            let weakest = names(&models::weakest(&models::ruled_out(reported)));
            Some(format!(
                "the history violates {weakest} and every stronger model"
            ))
        }
        (Validity::Unknown, _) => None,
    }
}

/// Whether one of these models does not hold if there is an anomaly of this kind.
fn forbidden(models: &[Model], kind: &str) -> bool {
    let ruled_out = models::ruled_out([kind]);
    models.iter().any(|model| ruled_out.contains(model))
}

/// Describes the parts of the history that could not be checked.
fn unchecked(
    analysis: &Analysis,
    unreadable: Option<(usize, reading::ReadError)>,
) -> impl Iterator<Item = Anomaly> {
    let (log, ambiguous) = (analysis.log, &analysis.versions.ambiguous);
    let unreadable = unreadable.map(|(operation, why)| {
        let text = format!("T{operation} cannot be read as a transaction: {why}");
        Anomaly::new("unreadable", text).shown_by([operation])
    });
    let ambiguous = ambiguous.first().map(|&key| {
        let text = format!(
            "{} not checked, starting with key {}: the same value was written twice, so reads do not identify their writer",
            counted(ambiguous.len() as u64, "key was", "keys were"),
            log.text(key)
        );
        Anomaly::new("ambiguous-write", text).of(log.elements.text(key))
    });
    unreadable.into_iter().chain(ambiguous)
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
    log: &TransactionLog,
    kind: &'static str,
    evidence: &Evidence,
) -> Anomaly {
    let operation = |&one: &u32| log.transactions[one as usize].operation;
    let operations: Vec<usize> = evidence.transactions.iter().map(operation).collect();
    let last = operations.iter().map(|&index| &history.operations[index]);
    let last = last.max_by_key(|operation| operation.completed.unwrap_or(operation.invoked));
    let mut text = evidence.text.clone();
    for &index in operations.iter().take(TOLD) {
        text.push('\n');
        text.push_str(&told(history, index));
    }
    if operations.len() > TOLD {
        let more = counted(
            (operations.len() - TOLD) as u64,
            "more transaction",
            "more transactions",
        );
        text += &format!("\nand {more}; the JSON results list all");
    }
    let mut anomaly = Anomaly::new(kind, text).shown_by(operations);
    if let Some(key) = evidence.key {
        anomaly = anomaly.of(log.elements.text(key));
    }
    match last {
        Some(last) => anomaly.when(last.completed.unwrap_or(last.invoked)),
        None => anomaly,
    }
}

/// The number of an anomaly's transactions that are shown in full.
const TOLD: usize = 12;

/// `T7: [["r",1,[1,2]]] on n0 at 0.31 s, ok`
fn told(history: &History, index: usize) -> String {
    let operation = &history.operations[index];
    let (value, end) = match operation.outcome {
        Outcome::Ok => (&operation.output, "ok"),
        Outcome::Fail => (&operation.input, "failed"),
        Outcome::Info | Outcome::Pending => (&operation.input, "never answered"),
    };
    let text = match value {
        Value::Json(text) => excerpt(text, 100),
        _ => String::new(),
    };
    let node = &history.nodes[operation.node].name;
    format!(
        "T{index}: {text} on {node} at {}, {end}",
        moment(operation.invoked)
    )
}

/// The figures that [`check`] sets.
pub fn names(catalogue: &mut Catalogue) {
    catalogue.add(Quantity::Count, "txn.committed");
    catalogue.add(Quantity::Count, "txn.complete");
    catalogue.add(Quantity::Count, "txn.anomalies.*");
}
