//! Registers: what Knossos made of them.

use serde::Deserialize;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::linearizable::keys;

#[derive(Deserialize)]
struct Recorded {
    file: String,
    failing_keys: Vec<u64>,
}

#[test]
fn registers_are_judged_as_by_the_reference() {
    let verdicts = super::folder("lin-kv").join("verdicts.jsonl");
    for line in std::fs::read_to_string(verdicts).unwrap().lines() {
        let recorded: Recorded = serde_json::from_str(line).unwrap();
        let verdict = keys::check(&super::history("lin-kv", &recorded.file));
        let found = verdict.anomalies.iter();
        let found: Vec<String> = found.filter_map(|one| one.element.clone()).collect();
        let expected = recorded.failing_keys.iter().map(u64::to_string);
        let expected: Vec<String> = expected.collect();
        assert_eq!(found, expected, "{}: {verdict:#?}", recorded.file);
    }
}

#[test]
fn the_evidence_is_what_cannot_be_placed_and_what_the_value_could_be() {
    let verdict = keys::check(&super::history("lin-kv", "kv-stale.jsonl"));
    assert_eq!(
        verdict.anomalies[0].text,
        "process 0 answered a read of key 0 with 4 (asked at 1.389 s, answered at 1.394 s), but the value \
         could only be 3 by then, given the operations below and any initial value\
         \n  c1 write 4  |--|\
         \n  c0 read 3         |--|\
         \n  c0 read 4               |--|"
    );
    let names = &mut Catalogue::default();
    keys::names(names);
    for (name, &figure) in &verdict.figures.0 {
        assert_eq!(names.find(name), Some(figure.into()), "{name}");
    }
}
