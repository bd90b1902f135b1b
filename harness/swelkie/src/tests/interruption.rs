//! Tests of simulations that are interrupted at a chosen time.

use std::time::Duration;

use swelkie_analysis::check::{CheckResult, JournalAnalysis, OwnChecks, check_run};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, Input};
use swelkie_nodes::{Context, Node, Registry};
use swelkie_protocol::{Message, NodeId, Time};
use swelkie_store::archive::Archive;

use crate::interrupt::Interrupt;
use crate::{Harness, RunSpec};

/// Simulates five nodes for 10 s, and interrupts the run after `after_ms` milliseconds. With 0, the
/// run is interrupted before the nodes start.
fn run_interrupted(workload: &str, node: &str, after_ms: u64, assertions: &[&str]) -> CheckResult {
    let mut options = RunSpec::builder(workload).builtin(node).build();
    options.sim = Some(true);
    options.run_to_end = Some(true);
    options.time_limit = Some(Duration::from_secs(10));
    options.latency = Some(Duration::from_millis(100));
    options.assert = Some(assertions.iter().map(|&text| text.into()).collect());
    let plan = crate::plan::Plan::new(&options).unwrap();
    let mut engine = Engine::new(plan.config);
    if after_ms == 0 {
        engine.handle(Time::ZERO, Input::Interrupt { signal: 15 });
    }
    let names: Vec<NodeId> = options
        .nodes()
        .iter()
        .map(|name| (&**name).into())
        .collect();
    let mut make_node = |_: usize| Registry::new().build(node).unwrap();
    let limits = Limits::default();
    let simulation = Simulation::new(&mut engine, &mut make_node, options.seed(), &names, limits);
    simulation.run(&mut |engine, now| {
        // Between two rounds of final reads, the next deadline is near. During a round, it is not.
        let soon = now + Duration::from_secs(1);
        let is_between_rounds = engine.next_deadline().is_some_and(|due| due < soon);
        if now >= Time(after_ms * 1_000_000) && is_between_rounds {
            engine.handle(now, Input::Interrupt { signal: 15 });
        }
    });
    let checked = check_run(
        &engine.into_outcome(),
        &plan.resolved.requirements,
        &OwnChecks::default(),
        |_| JournalAnalysis::default(),
    );
    assert_eq!(checked.exit_status.code(), 143);
    checked
}

#[test]
fn only_safety_violations_invalidate_interrupted_runs() {
    for (workload, node, after_ms, expected_kind) in [
        // Interrupt during the main phase (5 s) and during recovery (10.5 s).
        ("broadcast", "broken-never-gossip", 5_000, None),
        ("broadcast", "broken-never-gossip", 10_500, None),
        ("g-counter", "broken-counter-loses-add", 10_500, None),
        ("broadcast", "flood", 0, None),
        (
            "broadcast",
            "broken-invents-value",
            5_000,
            Some("unexpected"),
        ),
        (
            "broadcast",
            "broken-duplicate-reads",
            5_000,
            Some("duplicate"),
        ),
        ("unique-ids", "broken-id-reuse", 5_000, Some("duplicate-id")),
    ] {
        let verdict = run_interrupted(workload, node, after_ms, &[]).verdict;
        let kinds: Vec<&str> = verdict
            .anomalies
            .iter()
            .map(|anomaly| anomaly.kind.as_str())
            .collect();
        let (last, before) = kinds.split_last().expect("no anomalies");
        let expected = expected_kind.map_or(Validity::Unknown, |_| Validity::Invalid);
        assert_eq!(
            verdict.validity, expected,
            "{node} at {after_ms}: {kinds:?}"
        );
        assert_eq!(*last, "interrupted", "{node} at {after_ms}: {kinds:?}");
        assert!(
            before.iter().all(|kind| Some(*kind) == expected_kind),
            "{node} at {after_ms}: {kinds:?}"
        );
    }
}

#[test]
fn interruption_reports_phase_and_skipped_checks() {
    let assertions = ["ops.count > 1000000"];
    let text = |after_ms| {
        let checked = run_interrupted("broadcast", "broken-never-gossip", after_ms, &assertions);
        assert_eq!(checked.headline, "interrupted");
        checked.verdict.anomalies[0].text.clone()
    };
    insta::assert_snapshot!(text(10_500), @"the run was interrupted before the end of the recovery period; anomalies that more time might have resolved were ignored: lost ×30, assertion");
    insta::assert_snapshot!(text(5_000), @"the run was interrupted before the time limit; anomalies that more time might have resolved were ignored: no-final-read ×5, assertion");
    insta::assert_snapshot!(text(0), @"the run was interrupted while nodes were starting");
}

#[test]
fn run_that_does_not_poll_for_a_signal_is_abandoned() {
    static INTERRUPT: Interrupt = Interrupt::new();

    /// A node that blocks the thread of its run, as a long check does.
    #[derive(Default)]
    struct Blocking;

    impl Node for Blocking {
        fn init(&mut self, _: &[NodeId], _: &mut Context) {
            INTERRUPT.raise(2);
            std::thread::sleep(Duration::from_secs(60));
        }

        fn receive(&mut self, _: &Message, _: &mut Context) {}
    }

    let harness = Harness {
        interrupt: Some(&INTERRUPT),
        ..Harness::new(Registry::new().node::<Blocking>("blocking").unwrap())
    };
    let store = tempfile::tempdir().unwrap();
    let spec = RunSpec::builder("echo")
        .builtin("blocking")
        .sim(true)
        .node_count(1)
        .store(store.path())
        .build();
    let report = harness.run(&spec).unwrap();

    let stored = Archive::open(&report.run.directory.unwrap())
        .unwrap()
        .report;
    assert_eq!(stored.validity, Validity::Unknown);
    assert_eq!(stored.exit_status.code(), 130);
    assert!(stored.is_finished() && !stored.has_known_end());
}
