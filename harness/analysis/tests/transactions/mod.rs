//! Compares the transaction checker with Elle's verdicts and the models that Elle ruled out.

use serde::Deserialize;
use swelkie_checkers::Validity;
use swelkie_checkers::transactions::{self, DataType, Model};
use swelkie_testing::test_size;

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

impl Recorded {
    /// Returns the models that the history is known to violate.
    fn violated_models(&self) -> Vec<Model> {
        let stricter = STRICTER
            .iter()
            .filter(|(file, _)| *file == self.file)
            .map(|(_, name)| *name);
        let known: Vec<Model> = self
            .not
            .iter()
            .chain(&self.also_not)
            .map(String::as_str)
            .chain(stricter)
            .map(|name| Model::from_name(name).unwrap())
            .collect();

        Model::all()
            .filter(|model| known.iter().any(|&other| model.implies(other)))
            .collect()
    }
}

fn assert_verdicts_match(workload: &str, data: DataType) {
    // Checking every model is slow without optimizations.
    let history_count = test_size(1, usize::MAX);
    let verdicts =
        std::fs::read_to_string(super::fixture_dir(workload).join("verdicts.jsonl")).unwrap();

    for line in verdicts.lines().rev().take(history_count) {
        let recorded: Recorded = serde_json::from_str(line).unwrap();
        let file = &recorded.file;
        let history = super::history(workload, file);

        let requested = recorded.models.as_deref().unwrap_or("strict-serializable");
        let verdict = transactions::check(&history, data, &[Model::from_name(requested).unwrap()]);
        let is_valid = verdict.validity == Validity::Valid;
        assert_eq!(is_valid, recorded.valid, "{file}: {:#?}", verdict.anomalies);

        if !is_valid {
            let violated: Vec<Model> = Model::all()
                .filter(|&model| {
                    transactions::check(&history, data, &[model]).validity == Validity::Invalid
                })
                .collect();
            assert_eq!(violated, recorded.violated_models(), "{file}");
        }
    }
}

#[test]
fn list_append_verdicts_match_maelstrom() {
    assert_verdicts_match("txn-list-append", DataType::Lists);
}

#[test]
fn rw_register_verdicts_match_maelstrom() {
    assert_verdicts_match("txn-rw-register", DataType::Registers);
}
