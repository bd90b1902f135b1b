//! Tests against a brute-force oracle, stores of known isolation, and published examples.

mod exactness;
mod oracle;
mod published;
mod simulated;
mod verdicts;

use std::collections::BTreeSet;

use super::Analysis;
use super::decide::{BUDGET, Decider, Status};
use super::log::{Data, TransactionLog};
use super::models::Model;

fn model(name: &str) -> Model {
    Model::named(name).unwrap()
}

fn status(log: &TransactionLog, model: Model) -> Status {
    Decider::new(&mut Analysis::new(log)).decide(model, BUDGET)
}

/// Returns the kinds of anomalies that the first stage finds.
fn kinds(log: &TransactionLog) -> BTreeSet<&'static str> {
    Analysis::new(log).found.0.into_keys().collect()
}

/// A log as text, for messages.
fn text(log: &TransactionLog) -> String {
    let mut text = String::new();
    for (index, transaction) in log.transactions.iter().enumerate() {
        let steps = log.steps_of(index).map(|step| {
            let name = if log.steps[step].writes {
                log.data.write()
            } else {
                "r"
            };
            format!(
                "{name} {} {}",
                log.text(log.steps[step].key),
                log.shown(step)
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

const BOTH: [Data; 2] = [Data::Lists, Data::Registers];
