//! Transactional isolation, judged by the dependencies between transactions, after Adya and
//! after Kingsbury and Alvaro ("Elle").
//!
//! ```text
//!   operations ─► log ─► versions and their order ─► dependencies ─► cycles ─┐
//!                  └───────────┴─► what single reads show to be wrong ───────┴─► which models
//!                                                                                are ruled out
//! ```
//!
//! Every write has a value of its own, so a read tells who wrote what it saw. What is judged
//! is what was asked for: a history that breaks a stronger model keeps a weaker one. A model
//! that is not ruled out may still not hold, for clients see only part of what happens.

mod cycles;
mod dependencies;
mod evidence;
mod graph;
mod inferred;
mod lists;
mod log;
mod models;
mod reading;
mod registers;
mod search;
mod tell;
#[cfg(test)]
mod tests;
mod versions;
mod visibility;

use swelkie_text::units::moment;
use swelkie_text::{Arrange as _, counted, excerpt};

use crate::catalogue::{Catalogue, Quantity};
use crate::elements::Element;
use crate::history::{History, Outcome, Value};
use crate::silence;
use crate::verdict::{Anomaly, Validity, Verdict};

use evidence::{Anomalies, Evidence};
use log::TransactionLog;
use versions::Versions;

pub use log::Data;
pub use models::{Model, Unknown};

/// What a log shows.
struct Analysis {
    found: Anomalies,
    /// The models that do not hold.
    ruled_out: Vec<Model>,
    /// Keys of which nothing can be said.
    ambiguous: Vec<Element>,
    /// Whether a G-single-item may have been missed.
    undecided: bool,
}

fn analyse(log: &TransactionLog) -> Analysis {
    let mut found = Anomalies::default();
    let mut versions = Versions::written(log);
    match log.data {
        Data::Lists => lists::order(log, &mut versions, &mut found),
        Data::Registers => registers::order(log, &mut versions, &mut found),
    }
    visibility::check(log, &versions, &mut found);
    let graph = dependencies::graph(log, &versions);
    let cycles = cycles::find(&graph);
    for kind in cycles.cycles {
        let findings = found.0.entry(kind.name).or_default();
        findings.first = (kind.examples.iter())
            .map(|cycle| tell::cycle(log, &versions, cycle))
            .collect();
        findings.count = kind.count;
    }
    Analysis {
        ruled_out: models::ruled_out(found.0.keys().copied()),
        found,
        ambiguous: versions.ambiguous,
        undecided: cycles.undecided,
    }
}

/// Judges `txn` operations by these models. One that is ruled out makes the verdict invalid;
/// anomalies that all of them allow are only counted.
///
/// Figures: `txn.committed`, the transactions that the verdict rests on, and
/// `txn.anomalies.<kind>`; of cycles there are at least so many.
#[must_use]
pub fn check(history: &History, data: Data, models: &[Model]) -> Verdict {
    let (log, unreadable) = reading::read(history, data);
    let analysis = analyse(&log);
    let mut verdict = Verdict::valid();
    // What single reads show is easier to follow than a cycle.
    let mut found: Vec<_> = analysis.found.0.iter().collect();
    found.arrange_by_key(|(kind, _)| cycles::rank(kind));
    for (&kind, findings) in found {
        let figure = format!("txn.anomalies.{kind}");
        verdict.figures.count(&figure, findings.count);
        if forbidden(models, kind) {
            for evidence in &findings.first {
                verdict.blame(Validity::Invalid, anomaly(history, &log, kind, evidence));
            }
            match findings.more() {
                0 => {}
                more if cycles::rank(kind).is_some() => {
                    let text = format!("and at least {more} more of this kind");
                    verdict.blame(Validity::Invalid, Anomaly::new(kind, text));
                }
                more => verdict.blame_more(Validity::Invalid, kind, more, &figure),
            }
        }
    }
    for anomaly in unsettled(&log, &analysis, models, unreadable) {
        verdict.blame(Validity::Unknown, anomaly);
    }
    let committed = (log.transactions.iter()).filter(|one| one.outcome == Outcome::Ok);
    let committed = committed.count();
    verdict.figures.count("txn.committed", committed);
    if committed > 0 {
        verdict.remark = Some(left(&analysis, committed));
    }
    silence::blame(history, false, &mut verdict);
    verdict
}

/// The strongest models that may hold, for all that was seen.
fn left(analysis: &Analysis, committed: usize) -> String {
    let left = Model::all().filter(|model| !analysis.ruled_out.contains(model));
    let names: Vec<&str> = (models::strongest(&left.collect::<Vec<_>>()).into_iter())
        .map(Model::name)
        .collect();
    let committed = counted(committed as u64, "transaction", "transactions");
    match &*names {
        [] => format!("{committed} rule out every consistency model"),
        names => format!("{committed} do not rule out {}", names.join(", ")),
    }
}

/// Whether one of these models does not hold if there is an anomaly of this kind.
fn forbidden(models: &[Model], kind: &str) -> bool {
    let ruled_out = models::ruled_out([kind]);
    models.iter().any(|model| ruled_out.contains(model))
}

/// What keeps the verdict from being valid though nothing is known to be wrong.
fn unsettled(
    log: &TransactionLog,
    analysis: &Analysis,
    models: &[Model],
    unreadable: Option<(usize, String)>,
) -> Vec<Anomaly> {
    let mut unsettled = Vec::new();
    if let Some((operation, why)) = unreadable {
        let text = format!("T{operation} cannot be read as a transaction: {why}");
        unsettled.push(Anomaly::new("unreadable", text).shown_by([operation]));
    }
    if let Some(&key) = analysis.ambiguous.first() {
        let text = format!(
            "one value was written twice to {}, the first of them key {}: who wrote what was read there cannot be told, so it was not judged",
            counted(analysis.ambiguous.len() as u64, "key", "keys"),
            log.text(key)
        );
        let key = log.elements.text(key);
        unsettled.push(Anomaly::new("ambiguous-write", text).of(key));
    }
    if analysis.undecided
        && !forbidden(models, "G-nonadjacent-item")
        && forbidden(models, "G-single-item")
    {
        let text = "there are cycles with several anti-dependencies, and so many that the search for one with a single one was given up; snapshot-isolation is ruled out, consistent-view may not be";
        unsettled.push(Anomaly::new("undecided", text));
    }
    unsettled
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
    let mut anomaly = Anomaly::new(kind, text).shown_by(operations);
    if let Some(key) = evidence.key {
        anomaly = anomaly.of(log.elements.text(key));
    }
    match last {
        Some(last) => anomaly.when(last.completed.unwrap_or(last.invoked)),
        None => anomaly,
    }
}

/// So many of the transactions that show an anomaly are told in full.
const TOLD: usize = 6;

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
    catalogue.add(Quantity::Count, "txn.anomalies.*");
}
