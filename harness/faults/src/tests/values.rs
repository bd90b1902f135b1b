//! Schedules that are built in code or deserialized, rather than read from a file.

use swelkie_protocol::units::Percentage;

use super::*;
use crate::format::{Document, Drift, FaultTable, Selection};

fn table(kind: FaultKind) -> FaultTable {
    FaultTable::new(kind, Duration::ZERO, Selection::targets(["n9"]))
}

fn build(fault: FaultTable) -> Result<ScheduleSpec, Diagnostic> {
    ScheduleSpec::new(Document {
        fault: vec![fault],
        ..Document::default()
    })
}

#[test]
fn invalid_values_are_rejected() {
    let cases = [
        (table(FaultKind::Loss), "a `loss` fault needs `probability`"),
        (
            FaultTable {
                forever: Some(true),
                ..table(FaultKind::Pause)
            },
            "a `pause` fault has no key `forever`",
        ),
        (
            FaultTable {
                probability: Some(Percentage(1.5)),
                ..table(FaultKind::Loss)
            },
            "invalid probability 1.5",
        ),
        (
            FaultTable {
                drift: Some(Drift(-1.0)),
                ..table(FaultKind::Clock)
            },
            "invalid drift -1",
        ),
    ];
    for (fault, message) in cases {
        assert_eq!(build(fault).unwrap_err().message(), message);
    }
}

#[test]
fn resolution_errors_have_no_location() {
    let spec = build(table(FaultKind::Kill)).unwrap();
    let error = resolve(&spec, &cluster(1), Seed(7)).unwrap_err();
    assert!(
        error.to_line().starts_with("unknown node or group `n9`"),
        "{error}"
    );
}

#[test]
fn json_has_the_structure_of_a_file_and_is_validated() {
    let json = serde_json::to_value(build(table(FaultKind::Kill)).unwrap()).unwrap();
    let fault = serde_json::json!({ "kind": "kill", "at": "0s", "targets": ["n9"] });
    assert_eq!(json, serde_json::json!({ "fault": [fault] }));

    let error =
        serde_json::from_str::<ScheduleSpec>(r#"{"fault": [{"kind": "kill"}]}"#).unwrap_err();
    assert!(error.to_string().contains("needs `targets`"), "{error}");
}
