//! Compares the linearizability checker with the verdicts of Knossos.

use serde::Deserialize;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::linearizable::keys;

#[derive(Deserialize)]
struct Recorded {
    file: String,
    failing_keys: Vec<u64>,
}

#[test]
fn register_verdicts_match_maelstrom() {
    let verdicts = super::fixture_dir("lin-kv").join("verdicts.jsonl");
    for line in std::fs::read_to_string(verdicts).unwrap().lines() {
        let recorded: Recorded = serde_json::from_str(line).unwrap();
        let verdict = keys::check(&super::history("lin-kv", &recorded.file));

        let found: Vec<String> = verdict
            .anomalies
            .iter()
            .filter_map(|anomaly| anomaly.value.clone())
            .collect();
        let expected: Vec<String> = recorded.failing_keys.iter().map(u64::to_string).collect();
        assert_eq!(found, expected, "{}: {verdict:#?}", recorded.file);
    }
}

#[test]
fn stale_read_shows_possible_values() {
    let verdict = keys::check(&super::history("lin-kv", "kv-stale.jsonl"));
    assert_eq!(
        verdict.anomalies[0].text,
        "process 0 returned 4 for a read of key 0 (invoked at 1.389 s, completed at 1.394 s), but the value \
         at that point could only be 3, given the operations below and any initial value\
         \n  c1 (process 1) write 4  |--|\
         \n  c1 (process 1) write 3        |--|\
         \n  c0 (process 0) read 3               |--|\
         \n  c0 (process 0) read 4                     |--|"
    );
    let catalog = &mut MetricCatalog::default();
    keys::register_metrics(catalog);
    for (name, &metric) in &verdict.metrics.0 {
        assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
    }
}
