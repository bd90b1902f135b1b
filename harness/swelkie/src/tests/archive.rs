//! A run that was written is read back as it was.

use std::time::Duration;

use swelkie_network::Latency;
use swelkie_protocol::Time;
use swelkie_store::archive::*;
use swelkie_store::propagation::Follow;
use swelkie_store::report::Report;

use crate::options::{Options, Target};

fn run(change: impl FnOnce(&mut Options)) -> (tempfile::TempDir, Archive) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut options = Options::new("broadcast", Target::Builtin("flood".to_owned()));
    options.sim = true;
    options.latency = Latency::constant(Duration::from_millis(20));
    options.store = directory.path().join("store");
    change(&mut options);
    options.run().expect("it runs");
    let archive = Archive::open(&options.store.join("latest")).expect("a run");
    (directory, archive)
}

#[test]
fn rows_agree_with_what_the_network_counted() {
    let (_keep, archive) = run(|options| {
        options.nemesis = ["partition", "loss", "duplicate", "kill"]
            .map(str::to_owned)
            .into();
    });
    let messages = archive.messages(&Window::ALL).expect("read");
    let count = |name: &str| archive.report.figures.get(name).map_or(0.0, |f| f.as_f64()) as usize;
    let dropped = |row: &&Row| matches!(row.fate, MessageOutcome::Dropped { .. });
    assert_eq!(
        messages.rows.iter().filter(dropped).count(),
        count("net.dropped")
    );
    let copies = messages.rows.iter().filter(|row| row.copy).count();
    assert_eq!(copies, count("net.duplicates"));
    assert!(count("net.dropped") > 0 && copies > 0, "the run had both");
    let is_node = |end: u32| messages.roles[end as usize] == Role::Node;
    let between = |row: &&Row| is_node(row.src) && is_node(row.dest) && !row.copy;
    assert_eq!(
        messages.rows.iter().filter(between).count(),
        count("net.servers.msgs")
    );
}

#[test]
fn a_reply_knows_its_request_and_bodies_are_as_they_were_sent() {
    let (_keep, archive) = run(|_| ());
    let messages = archive.messages(&Window::ALL).expect("read");
    let replies = messages.rows.iter().filter(|row| row.cause != NONE);
    let mut counted = 0;
    for reply in replies {
        let request = &messages.rows[reply.cause as usize];
        assert_eq!((request.src, request.dest), (reply.dest, reply.src));
        let kind = |row: &Row| messages.kinds[row.kind as usize].clone();
        assert_eq!(kind(reply), format!("{}_ok", kind(request)));
        let body = messages.body(reply).expect("read").expect("recorded");
        assert!(body.starts_with('{') && body.ends_with('}') && body.contains(&kind(reply)));
        counted += 1;
    }
    assert!(counted > 100);
}

#[test]
fn a_window_has_what_was_sent_in_it_and_how_that_ended_and_a_limit_says_what_is_missing() {
    let (_keep, archive) = run(|_| ());
    let all = archive.messages(&Window::ALL).expect("read");
    let second = 1_000_000_000;
    let window = Window {
        from: 5 * second,
        to: 6 * second,
        limit: usize::MAX,
    };
    let some = archive.messages(&window).expect("read");
    let inside: Vec<(u64, MessageOutcome)> = (all.rows.iter())
        .filter(|row| (window.from..window.to).contains(&row.sent))
        .map(|row| (row.id, row.fate))
        .collect();
    let found: Vec<(u64, MessageOutcome)> =
        some.rows.iter().map(|row| (row.id, row.fate)).collect();
    assert!(!inside.is_empty() && found == inside);
    let first = archive.messages(&Window::first(10)).expect("read");
    assert_eq!(first.rows.len(), 10);
    assert_eq!(first.left_out.since, Some(all.rows[10].sent));
}

#[test]
fn operations_and_the_way_of_every_element_are_read_back() {
    let (_keep, archive) = run(|_| ());
    let operations = archive.operations().expect("read");
    let count = |name: &str| archive.report.figures.get(name).map_or(0.0, |f| f.as_f64()) as usize;
    let main = operations.all.iter().filter(|one| !one.recovery);
    // The judged round of final reads, one per node, counts; those before it do not.
    assert_eq!(main.count() + 5, count("ops.count"));
    let read = operations.all.iter().rfind(|one| one.f == "read");
    let read = read.expect("final reads");
    assert!(operations.output(read).starts_with('[') && operations.input(read) == "null");
    let propagation = archive.propagation(&operations, Follow::All, 1 << 30);
    let propagation = propagation.expect("read");
    let path = propagation.path(0).expect("it is followed");
    assert!(path.places[4].has_it() && path.exact);
}

#[test]
fn a_directory_without_a_run_says_what_was_expected() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let error = Archive::open(directory.path()).expect_err("there is none");
    assert!(
        error
            .to_string()
            .contains("expected the directory of a run")
    );
    std::fs::write(directory.path().join("results.json"), "{}").expect("written");
    let error = Archive::open(directory.path()).expect_err("that is none");
    assert!(error.to_string().contains("no report of a run"), "{error}");
}

#[test]
fn a_report_that_was_written_and_read_again_is_the_same() {
    let mut options = Options::new("broadcast", Target::Builtin("flood".to_owned()));
    options.sim = true;
    options.nemesis = vec!["partition".to_owned(), "kill".to_owned()];
    options.store = tempfile::tempdir().expect("a temporary directory").keep();
    let report = options.run().expect("it runs");
    assert!(!report.anomalies.is_empty() && !report.causes.is_empty());
    let written = std::fs::read(options.store.join("latest/results.json")).expect("written");
    let read = Report::from_json(&written).expect("a report");
    // Indices, what time could mend, the time limit and the nodes hit are not in the file.
    let strip = |report: &Report| {
        let mut report = report.clone();
        for anomaly in &mut report.anomalies {
            (anomaly.node, anomaly.mendable) = (None, false);
        }
        report.faults.iter_mut().for_each(|one| one.hit.clear());
        report.milestones.limit = Time::ZERO;
        format!("{report:#?}")
    };
    let (read, report) = (strip(&read), strip(&report));
    for (read, written) in read.lines().zip(report.lines()) {
        assert_eq!(read, written);
    }
    assert_eq!(read.len(), report.len());
    std::fs::remove_dir_all(&options.store).expect("removed");
}
