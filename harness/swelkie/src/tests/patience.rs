//! Tests of how long hunts and shrinking wait for a node, and of what they report if time runs out.

use std::sync::OnceLock;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{ErrorCode, Message, NodeId, Time};

use crate::search::{self, Event, HuntOptions, HuntReport, Observer, SearchOptions};
use crate::{Archive, FaultKind, Harness, RunSpec, RunSpecBuilder};

/// A set that needs a minute to come back after one restart, and never does after two. Until
/// then, it `REJECTS` adds, or else hides the new elements.
#[derive(Default)]
struct Sluggish<const REJECTS: bool> {
    ready: Time,
    /// The elements, with a null for each start.
    records: Vec<Value>,
}

impl<const REJECTS: bool> Node for Sluggish<REJECTS> {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.records = cx
            .stored()
            .map(|record| serde_json::from_slice(record).unwrap())
            .collect();
        self.ready = match self
            .records
            .iter()
            .filter(|record| record.is_null())
            .count()
        {
            0 => Time::ZERO,
            1 => cx.now() + Duration::from_secs(60),
            _ => Time::MAX,
        };
        self.records.push(Value::Null);
        cx.store(&Value::Null);
        cx.sync();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let is_ready = cx.now() >= self.ready;
        if body["type"] == "read" {
            let mut records = self.records.clone();
            if !is_ready && !REJECTS {
                // Elements from before the first restart stay visible, so that none vanishes.
                records = records
                    .into_iter()
                    .skip(1)
                    .take_while(|record| !record.is_null())
                    .collect();
            }
            records.retain(|record| !record.is_null());
            cx.reply(message, &json!({"type": "read_ok", "value": records}));
        } else if !is_ready && REJECTS {
            cx.error(message, ErrorCode::TemporarilyUnavailable, "not yet");
        } else {
            self.records.push(body["element"].clone());
            cx.store(&body["element"]);
            cx.sync();
            cx.reply(message, &json!({"type": "add_ok"}));
        }
    }
}

/// Returns the options for a hunt of one seed on `N`.
fn options<N: Node + Default + 'static>() -> HuntOptions {
    let registry = Harness::default().registry.node::<N>("tested").unwrap();
    let mut options = HuntOptions {
        harness: Harness::new(registry),
        ..HuntOptions::default()
    };
    options.search.budget = Some(Duration::from_secs(600));
    options.stress.count = Some(1);
    options
}

/// Returns a run of one node that restarts a number of times.
fn restarts(count: u32) -> RunSpecBuilder {
    let faults = (1..=count).map(|at| {
        format!("[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '{at}s'\nfor = '10ms'\n")
    });
    let schedule = Vec::from_iter(faults).concat();
    RunSpec::builder("g-set")
        .builtin("tested")
        .sim(true)
        .seed(1)
        .node_count(1)
        .rate(10.0)
        .time_limit(Duration::from_secs(3))
        .faults(swelkie_faults::parse("faults", &schedule).unwrap())
}

/// Hunts a node that hides new elements for a minute. A single node has no partitions to add.
fn hunt(spec: RunSpecBuilder) -> HuntReport {
    let store = tempfile::tempdir().unwrap();
    let spec = spec
        .nemesis([FaultKind::Partition])
        .store(store.path())
        .build();
    search::hunt(&spec, options::<Sluggish<false>>()).unwrap()
}

#[test]
fn late_is_not_lost_unless_the_user_has_set_the_recovery() {
    let report = hunt(restarts(1));
    report.assert_passed();
    assert!(
        report
            .coverage
            .warnings
            .lines()
            .concat()
            .contains("slow recovery")
    );

    let report = hunt(restarts(1).recovery(Duration::from_secs(10)));
    assert!(report.findings[0].cause().starts_with("lost"));
}

#[test]
fn lost_is_not_shrunk_to_late() {
    let report = hunt(restarts(2));
    let finding = &report.findings[0];
    assert_eq!(finding.report.faults.len(), 2);
    assert_ne!(finding.minimized_size, finding.original_size);
    assert!(finding.report.spec.recovery > Some(Duration::from_secs(60)));
}

/// An echo server that fails in the same way for two reasons: after a restart, and without a peer.
#[derive(Default)]
struct NeedsPeer {
    is_broken: bool,
}

impl Node for NeedsPeer {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        self.is_broken = members.len() < 2 || cx.stored().next().is_some();
        cx.store(&Value::Null);
        cx.sync();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let mut body: Value = message.body.parse().unwrap();
        if self.is_broken {
            body["echo"] = "wrong".into();
        }
        cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]}));
    }
}

#[test]
fn cluster_is_not_shrunk_to_one_that_never_works() {
    let store = tempfile::tempdir().unwrap();
    let options = options::<NeedsPeer>();
    let mut spec = restarts(1).node_count(3).store(store.path()).build();
    spec.workload = Some("echo".into());
    let report = options.harness.run(&spec).unwrap();

    let stored = Archive::open(&report.run.directory.unwrap()).unwrap();
    let shrunk = search::shrink(&stored, &options.harness, &options.search, &()).unwrap();
    assert_eq!(shrunk.spec.nodes().len(), 2);
    assert_eq!(shrunk.minimized.report.faults.len(), 1);
}

#[test]
fn profiling_run_is_a_test_if_its_faults_are_allowed() {
    use FaultKind::{Pause, Restart};

    let store = tempfile::tempdir().unwrap();
    for (kinds, expected) in [
        (vec![Pause, Restart], vec!["profiling"]),
        (vec![Pause], vec![]),
    ] {
        let spec = RunSpec::builder("echo").builtin("tested").nemesis(kinds);
        let report = search::hunt(&spec.store(store.path()).build(), options::<NeedsPeer>());
        let findings = report.unwrap().findings;
        assert_eq!(
            Vec::from_iter(findings.iter().map(|finding| &finding.pattern)),
            expected
        );
    }
}

#[test]
fn stuck_is_not_shrunk_to_slow() {
    let store = tempfile::tempdir().unwrap();
    let options = options::<Sluggish<true>>();
    let report = options
        .harness
        .run(&restarts(2).store(store.path()).build())
        .unwrap();

    let stored = Archive::open(&report.run.directory.unwrap()).unwrap();
    let shrunk = search::shrink(&stored, &options.harness, &options.search, &()).unwrap();
    assert_eq!(shrunk.cause, "no-progress");
    assert_eq!(shrunk.minimized.report.faults.len(), 2);
}

/// An observer that ends shrinking after its first step.
#[derive(Default)]
struct OneStep(OnceLock<i32>);

impl Observer for OneStep {
    fn on_event(&self, event: Event) {
        if matches!(event, Event::Shrinking { .. }) {
            self.0.get_or_init(|| libc::SIGTERM);
        }
    }

    fn stop(&self) -> Option<i32> {
        self.0.get().copied()
    }
}

#[test]
fn interrupt_keeps_a_smaller_run_that_needs_confirmation() {
    let store = tempfile::tempdir().unwrap();
    let options = options::<Sluggish<true>>();
    let time_limit = Duration::from_secs(12);
    let spec = restarts(2).time_limit(time_limit);
    let spec = spec.store(store.path()).build();
    let report = options.harness.run(&spec).unwrap();

    let stored = Archive::open(&report.run.directory.unwrap()).unwrap();
    let observer = OneStep::default();
    let shrunk = search::shrink(&stored, &options.harness, &options.search, &observer).unwrap();
    assert!(!shrunk.is_complete);
    assert!(shrunk.spec.time_limit() < time_limit);
}

#[test]
fn unfinished_shrinking_reports_no_larger_run() {
    // The first step removes the pause, during which the client invokes nothing.
    let schedule = "fault = [{ kind = 'pause', targets = 'n0', at = '1s', for = '2s' }]";
    let store = tempfile::tempdir().unwrap();
    let spec = RunSpec::builder("echo")
        .builtin("broken-echo-garbles")
        .sim(true)
        .seed(1)
        .node_count(1)
        .rate(50.0)
        .time_limit(Duration::from_secs(4))
        .faults(swelkie_faults::parse("faults", schedule).unwrap())
        .store(store.path())
        .build();
    let stored = Archive::open(&crate::run(&spec).unwrap().run.directory.unwrap()).unwrap();

    let observer = OneStep::default();
    let shrunk = search::shrink(
        &stored,
        &Harness::default(),
        &SearchOptions::default(),
        &observer,
    )
    .unwrap();
    assert!(!shrunk.is_complete);
    assert_eq!(shrunk.minimized.to_string(), shrunk.original.to_string());
}
