//! Tests that a stored run can be read back.

use std::time::Duration;

use crate::FaultKind;
use swelkie_analysis::propagation::{Selection, StoredValues};
use swelkie_checkers::excuses::Scope;
use swelkie_protocol::Time;
use swelkie_store::archive::*;
use swelkie_store::report::Report;

use crate::RunSpec;

fn run(configure: impl FnOnce(&mut RunSpec)) -> (tempfile::TempDir, Archive) {
    let directory = tempfile::tempdir().unwrap();
    let mut options = RunSpec::builder("broadcast").builtin("flood").build();
    options.sim = Some(true);
    options.latency = Some(Duration::from_millis(20));
    options.store = Some(directory.path().join("store"));
    configure(&mut options);
    crate::run(&options).unwrap();
    let archive = Archive::open(&options.store().join("latest")).unwrap();
    (directory, archive)
}

#[test]
fn rows_match_network_metrics() {
    let (_directory, archive) = run(|options| {
        options.nemesis = Some(
            [
                FaultKind::Partition,
                FaultKind::Loss,
                FaultKind::Duplicate,
                FaultKind::Kill,
            ]
            .into(),
        );
    });
    let messages = archive.messages(&Window::ALL).unwrap();
    let count = |name: &str| {
        archive
            .report
            .metrics
            .get(name)
            .map_or(0.0, |metric| metric.as_f64()) as usize
    };
    let dropped = |row: &&Row| matches!(row.outcome, MessageOutcome::Dropped { .. });
    assert_eq!(
        messages.rows.iter().filter(dropped).count(),
        count("net.dropped")
    );
    let copies = messages.rows.iter().filter(|row| row.is_duplicate).count();
    assert_eq!(copies, count("net.duplicates"));
    assert!(
        count("net.dropped") > 0 && copies > 0,
        "expected both drops and duplicates"
    );
    let is_node = |endpoint: u32| messages.roles[endpoint as usize] == Role::Node;
    let is_between_nodes = |row: &&Row| is_node(row.src) && is_node(row.dest) && !row.is_duplicate;
    // The metrics exclude the progress phase.
    let end = archive.report.milestones.end_of_recovery().nanos();
    let measured = messages.rows.iter().filter(|row| row.sent < end);
    assert_eq!(
        measured.filter(is_between_nodes).count(),
        count("net.servers.msgs")
    );
}

#[test]
fn replies_link_to_requests_and_keep_bodies() {
    let (_directory, archive) = run(|_| ());
    let messages = archive.messages(&Window::ALL).unwrap();
    let replies = messages.rows.iter().filter(|row| row.request != NONE);
    let mut reply_count = 0;
    for reply in replies {
        let request = &messages.rows[reply.request as usize];
        assert_eq!((request.src, request.dest), (reply.dest, reply.src));
        let kind = |row: &Row| messages.kinds[row.kind as usize].clone();
        assert_eq!(kind(reply), format!("{}_ok", kind(request)));
        let body = messages
            .body(reply)
            .unwrap()
            .expect("the body was not recorded");
        assert!(body.starts_with('{') && body.ends_with('}') && body.contains(&kind(reply)));
        reply_count += 1;
    }
    assert!(reply_count > 100);
}

#[test]
fn window_and_limit_select_messages() {
    let (_directory, archive) = run(|_| ());
    let all = archive.messages(&Window::ALL).unwrap();
    let second = 1_000_000_000;
    let window = Window {
        from: 5 * second,
        to: 6 * second,
        limit: usize::MAX,
    };
    let windowed = archive.messages(&window).unwrap();
    let inside: Vec<(u64, MessageOutcome)> = (all.rows.iter())
        .filter(|row| (window.from..window.to).contains(&row.sent))
        .map(|row| (row.id, row.outcome))
        .collect();
    let found: Vec<(u64, MessageOutcome)> = windowed
        .rows
        .iter()
        .map(|row| (row.id, row.outcome))
        .collect();
    assert!(!inside.is_empty() && found == inside);
    let first = archive.messages(&Window::first(10)).unwrap();
    assert_eq!(first.rows.len(), 10);
    assert_eq!(first.omissions.since, Some(all.rows[10].sent));
}

#[test]
fn operations_and_propagation_are_read_back() {
    let (_directory, archive) = run(|_| ());
    let operations = archive.operations().unwrap();
    let count = |name: &str| {
        archive
            .report
            .metrics
            .get(name)
            .map_or(0.0, |metric| metric.as_f64()) as usize
    };
    let main = operations
        .all
        .iter()
        .filter(|operation| !operation.recovery && !operation.progress);
    // Only the last round of final reads, one per node, is counted.
    assert_eq!(main.count() + 5, count("ops.count"));
    let read = operations
        .all
        .iter()
        .rfind(|operation| operation.f == "read");
    let read = read.expect("no final read");
    assert!(operations.output(read).unwrap().starts_with('[') && read.input == "null");
    let propagation = StoredValues::new(&archive, &operations).trace(Selection::All, 1 << 30);
    let propagation = propagation.unwrap();
    let path = propagation.path(0).expect("the value has no path");
    assert!(path.endpoints[4].latest.is_some() && path.exact);
}

#[test]
fn directory_without_a_run_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let error = Archive::open(directory.path()).expect_err("the directory is empty");
    insta::assert_snapshot!(error.to_string().replace(&*directory.path().to_string_lossy(), "DIR"), @"DIR/results.json: No such file or directory (os error 2); expected a run directory, such as store/latest (`swelkie show --list` lists runs)");
    std::fs::write(directory.path().join("results.json"), "{}").unwrap();
    let error = Archive::open(directory.path()).expect_err("`{}` is not a report");
    insta::assert_snapshot!(error.to_string().replace(&*directory.path().to_string_lossy(), "DIR"), @"DIR/results.json: invalid results file: missing field `version` at line 1 column 2");
}

#[test]
fn report_round_trips() {
    let mut options = RunSpec::builder("broadcast").builtin("flood").build();
    options.sim = Some(true);
    options.nemesis = Some(vec![FaultKind::Partition, FaultKind::Kill]);
    options.store = Some(tempfile::tempdir().unwrap().keep());
    let report = crate::run(&options).unwrap();
    assert!(!report.anomalies.is_empty() && !report.causes.is_empty());
    let written = std::fs::read(options.store().join("latest/results.json")).unwrap();
    let read = Report::from_json(&written).unwrap();
    // Clear the fields that are not serialized.
    let strip = |report: &Report| {
        let mut report = report.clone();
        for anomaly in &mut report.anomalies {
            anomaly.node = None;
            anomaly.scope = Scope::default();
        }
        for fault in &mut report.faults {
            fault.index = 0;
            fault.cuts_links = false;
            fault.affected_nodes.clear();
        }
        report.milestones.limit = Time::ZERO;
        report.served_requests.clear();
        report.last_gossip = swelkie_store::report::LastGossip::default();
        report.run.events = swelkie_engine::EventCount::default();
        format!("{report:#?}")
    };
    let read = strip(&read);
    let report = strip(&report);
    for (read, written) in read.lines().zip(report.lines()) {
        assert_eq!(read, written);
    }
    assert_eq!(read.len(), report.len());
    std::fs::remove_dir_all(options.store()).unwrap();
}

#[test]
fn long_run_leaves_large_replies_to_the_history() {
    let (_directory, archive) = run(|options| {
        options.node_count = Some(2);
        options.rate = Some(swelkie_engine::Rate::PerSecond(100.0));
        options.time_limit = Some(Duration::from_secs(10));
        options.journal_limit = Some(2 << 20);
    });
    assert!(archive.report.warnings.is_empty() && archive.report.propagation.is_some());

    let Tables {
        operations,
        messages,
        ..
    } = archive.tables(&Window::ALL, &mut |_, _| ());
    assert!(messages.omissions.bodies > 0);
    for row in messages.rows.iter().filter(|row| !row.has_body()) {
        assert_eq!(messages.kinds[row.kind as usize], "read_ok");
        assert!(row.request != NONE && row.wire_size > 1024, "{row:?}");
    }
    let read = operations.all.iter().find(|read| read.recovery).unwrap();
    let values: Vec<u64> = serde_json::from_str(&operations.output(read).unwrap()).unwrap();
    assert!(values.len() > 400);

    // The replies that remain do not count toward the limit of the analysis.
    let size = archive
        .directory
        .join("messages.jsonl")
        .metadata()
        .unwrap()
        .len();
    let mut stored = StoredValues::new(&archive, &operations);
    assert!(
        !stored
            .trace(Selection::All, size * 9 / 10)
            .unwrap()
            .is_skipped()
    );
    assert!(
        stored
            .trace(Selection::All, size / 10)
            .unwrap()
            .is_skipped()
    );
}
