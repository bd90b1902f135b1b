//! The rows of the built-in strategies below those of a program.

use super::*;
use crate::theory;

/// Returns a finished search for a target of 90%. `conditions` are those of an experiment file.
fn search_under(conditions: &str) -> Curve {
    let text = format!(
        "[[threshold]]\nparameter = 'fanout'\ntarget = 0.9\nconditions = {{ {conditions} }}"
    );
    let mut experiment = Experiment::parse("test", &text, &Registry::new()).unwrap();
    let curve = Curve::new(Question {
        sampling: experiment.searches.remove(0),
        ..curve("1..2").question
    });
    search_with_references(curve, &model(|_| 1.0), 0)
}

#[test]
fn sampling_has_the_smallest_fanout_for_the_target_however_reliable_the_program_is() {
    let found = search_under("strategy = 'sample:fanout={fanout}', nodes = 6");
    let fanout = theory::min_fanout(6, 0.9, 0.0).unwrap();
    let strategy = format!("sample:fanout={fanout}");

    let rows = found.table().rows;
    let names: Vec<&str> = rows.iter().map(|row| row[0].as_str()).collect();
    assert_eq!(names, ["x=1", "x=2", &strategy, "flood"]);
    assert_eq!(rows[3][1..3], ["100%", "25"]);
    assert_eq!(found.rematch().unwrap().strategy, strategy);
}

#[test]
fn flooding_is_the_only_reference_if_no_fanout_is_enough() {
    let found = search_under(&format!(
        "strategy = '{SAMPLING_SPEC}', nodes = 3, topology = 'line', loss = '30%'"
    ));
    assert_eq!(found.table().rows.len(), 3);
    assert_eq!(found.rematch().unwrap().strategy, "flood");
    assert!(found.notes().join(" ").contains("No fanout of `sample`"));
}
