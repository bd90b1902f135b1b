//! Oracles: stores whose isolation is known, all small histories against every order, and
//! examples from the literature.

mod orders;
mod published;
mod simulated;
mod snapshots;

use std::collections::BTreeSet;

use super::log::{Data, TransactionLog};
use super::models::Model;
use super::{Analysis, analyse};

fn model(name: &str) -> Model {
    Model::named(name).unwrap()
}

fn rules_out(analysis: &Analysis, name: &str) -> bool {
    analysis.ruled_out.contains(&model(name))
}

/// The kinds of anomalies that a log shows.
fn kinds(log: &TransactionLog) -> BTreeSet<&'static str> {
    analyse(log).found.0.into_keys().collect()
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
