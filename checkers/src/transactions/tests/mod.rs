//! Tests against a brute-force oracle, stores of known isolation, and published examples.

mod exactness;
mod lost;
mod oracle;
mod published;
mod simulated;
mod verdicts;

use std::collections::BTreeSet;

use super::Analysis;
use super::decide::{BUDGET, Decider, Status};
use super::log::{DataType, TransactionLog};
use super::models::Model;
use crate::kinds::AnomalyKind;

fn model(name: &str) -> Model {
    Model::from_name(name).unwrap()
}

fn status(log: &TransactionLog, model: Model) -> Status {
    Decider::new(&mut Analysis::new(log)).decide(model, BUDGET)
}

/// Returns the kinds of anomalies that the first stage finds.
fn kinds(log: &TransactionLog) -> BTreeSet<AnomalyKind> {
    Analysis::new(log).anomalies.by_kind.into_keys().collect()
}

/// Formats a log for assertion messages.
fn format_log(log: &TransactionLog) -> String {
    let mut text = String::new();
    for (index, transaction) in log.ids().zip(&log.transactions) {
        let steps = log.steps_of(index).map(|step| {
            let name = if log.steps[step].is_write {
                log.data.write_name()
            } else {
                "r"
            };
            format!(
                "{name} {} {}",
                log.text(log.steps[step].key),
                log.format_values(step, &[])
            )
        });
        let steps: Vec<String> = steps.collect();
        text += &format!(
            "T{index} p{} {}–{} {:?}: {}\n",
            transaction.process,
            transaction.invoked,
            transaction.completed,
            transaction.outcome,
            steps.join(", ")
        );
    }
    text
}

const DATA_TYPES: [DataType; 2] = [DataType::Lists, DataType::Registers];
