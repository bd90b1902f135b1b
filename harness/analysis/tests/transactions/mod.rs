//! Compares the transaction checker with Elle's verdicts and the models that Elle ruled out.

use std::collections::BTreeSet;

use serde::Deserialize;
use swelkie_checkers::Validity;
use swelkie_checkers::transactions::{self, DataType, Model};

#[derive(Deserialize)]
struct Recorded {
    file: String,
    /// The model that was checked. `None` means strict-serializable.
    models: Option<String>,
    valid: bool,
    /// The weakest models that were ruled out, and those stronger than them.
    #[serde(default)]
    not: Vec<String>,
    #[serde(default)]
    also_not: Vec<String>,
}

/// Models that a history violates although Elle does not say so, with every stronger model.
const STRICTER: [(&str, &str); 2] = [
    // A long fork that exists in both orders of two writes to key 89.
    ("hat-snapshot.jsonl", "prefix"),
    // T1 appends 2 to key 9, and T9 of the same process does not see it. Elle only looked at
    // real time.
    ("txn-stale.jsonl", "causal"),
];

fn compare(workload: &str, data: DataType) {
    let verdicts = super::fixture_dir(workload).join("verdicts.jsonl");
    for line in std::fs::read_to_string(verdicts).unwrap().lines() {
        let recorded: Recorded = serde_json::from_str(line).unwrap();
        let file = &*recorded.file;
        let history = super::history(workload, file);
        let named = |name: &str| Model::from_name(name).unwrap();
        let requested = recorded.models.as_deref().unwrap_or("strict-serializable");
        let verdict = transactions::check(&history, data, &[named(requested)]);
        let valid = verdict.validity == Validity::Valid;
        assert_eq!(valid, recorded.valid, "{file}: {:#?}", verdict.anomalies);
        if valid {
            continue;
        }
        let ruled_out = Model::all().filter(|&model| {
            transactions::check(&history, data, &[model]).validity == Validity::Invalid
        });
        let stricter = STRICTER.iter().filter(|(name, _)| *name == file);
        let known: Vec<Model> = (recorded.not.iter().chain(&recorded.also_not))
            .map(|name| named(name))
            .chain(stricter.map(|(_, model)| named(model)))
            .collect();
        let expected = Model::all().filter(|model| known.iter().any(|&other| model.implies(other)));
        let names = |models: BTreeSet<Model>| -> Vec<&str> {
            models.into_iter().map(Model::name).collect()
        };
        assert_eq!(
            names(ruled_out.collect()),
            names(expected.collect()),
            "{file}"
        );
    }
}

#[test]
fn list_append_verdicts_match_maelstrom() {
    compare("txn-list-append", DataType::Lists);
}

#[test]
fn rw_register_verdicts_match_maelstrom() {
    compare("txn-rw-register", DataType::Registers);
}
