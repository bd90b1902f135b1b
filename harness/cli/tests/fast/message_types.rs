//! Tests of the table of messages and bytes by type.

use std::fs;

use swelkie::Report;

use crate::common::{self, split_words, text};

#[test]
fn show_and_report_list_the_cost_of_each_type() {
    let directory = tempfile::tempdir().unwrap();
    let run = |line: &str| common::swelkie(directory.path(), &split_words(line)).stdout;
    let test = "test -w broadcast --builtin flood-retry --sim --time-limit 3 --seed 1";
    let report = Report::from_json(&run(&format!("{test} --json"))).unwrap();

    let totals = || report.message_types.values();
    let messages: u64 = totals().map(|total| total.messages).sum();
    let bytes: u64 = totals().map(|total| total.bytes).sum();
    assert_eq!(messages, report.metrics.count_of("net.servers.msgs"));
    assert_eq!(bytes, report.metrics.count_of("net.servers.bytes"));

    // Every message is acknowledged, so each of the two types is half of the traffic.
    assert_eq!(report.message_types.len(), 2);
    let shown = text(&run("show"));
    let page = fs::read_to_string(directory.path().join("store/latest/report.html")).unwrap();
    for name in report.message_types.keys() {
        let mut rows = shown
            .lines()
            .map(|line| Vec::from_iter(line.split_whitespace()));
        let expected = [name.as_str(), &(messages / 2).to_string(), "50%"];
        assert!(rows.any(|row| row.starts_with(&expected)), "{shown}");
        assert!(page.contains(&format!("<th scope=\"row\">{name}</th>")));
    }
}
