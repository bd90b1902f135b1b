//! Tests of how long hunts and shrinking wait for a node, and of what they report if time runs out.

use std::collections::VecDeque;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{ErrorCode, Message, NodeId, Time};
use swelkie_store::archive::Archive;

use super::mutations::Store;
use crate::replay::{self, Replay};
use crate::search::{self, Event, Hunt, HuntOptions, HuntReport, Observer, SearchOptions};
use crate::{ExitStatus, FaultKind, Harness, Report, RunSpec, RunSpecBuilder};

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

/// Hunts a node that hides new elements for a minute. The hunt adds no faults.
fn hunt(spec: RunSpecBuilder) -> HuntReport {
    let store = tempfile::tempdir().unwrap();
    let spec = spec.nemesis([]).store(store.path()).build();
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
#[ignore = "slow"]
fn lost_is_not_shrunk_to_late() {
    let report = hunt(restarts(2));
    let finding = &report.findings[0];
    assert_eq!(finding.report.faults.len(), 2);
    assert_ne!(finding.minimized_size, finding.original_size);
    assert!(finding.report.spec.recovery > Some(Duration::from_secs(60)));
}

/// Returns the hunt of a single node, in which every run has the faults of `spec`.
fn hunt_of(spec: RunSpecBuilder, store: &tempfile::TempDir, options: HuntOptions) -> Hunt {
    let spec = spec.nemesis([]).store(store.path());
    Hunt::new(&spec.build(), options).unwrap()
}

#[test]
#[ignore = "slow"]
fn stall_is_waited_out_once_with_any_number_of_jobs() {
    let results = [1, 4].map(|jobs| {
        let mut options = options::<Sluggish<true>>();
        options.search.jobs = Some(jobs);
        options.stress.count = Some(5);
        let store = tempfile::tempdir().unwrap();
        let hunt = hunt_of(restarts(2), &store, options).run(&()).unwrap();

        let [finding] = &hunt.findings[..] else {
            panic!("expected one finding: {:?}", hunt.findings);
        };
        assert_eq!(finding.cause(), "no-progress");
        assert_eq!(finding.run_count(), 6);
        assert_eq!(hunt.coverage.undecided.runs, 0);
        assert!(hunt.runs.iter().all(|run| !run.passed()));

        let lengths = Vec::from_iter(hunt.runs.iter().map(|run| {
            let report = run.report().unwrap();
            report
                .milestones
                .end
                .since(Time::ZERO)
                .div_duration_f64(report.spec.recovery().timeout)
        }));
        assert!(lengths[0] > 10.0, "{lengths:?}");
        assert!(
            lengths[1..].iter().all(|&length| length < 2.0),
            "{lengths:?}"
        );

        let test = std::fs::read_to_string(&finding.regression_test).unwrap();
        (lengths, hunt.coverage.run_time, test)
    });
    assert_eq!(results[0], results[1]);
}

#[test]
fn new_stall_gets_its_full_time() {
    let store = tempfile::tempdir().unwrap();
    let hunt = hunt_of(restarts(1), &store, options::<Sluggish<true>>());
    hunt.run(&()).unwrap().assert_passed();
}

#[test]
fn slow_node_is_judged_alike_with_any_number_of_jobs() {
    let results = [1, 4].map(|jobs| {
        let mut options = options::<Sluggish<false>>();
        options.search.jobs = Some(jobs);
        options.stress.count = Some(4);
        let store = tempfile::tempdir().unwrap();
        let hunt = hunt_of(restarts(1), &store, options).run(&()).unwrap();
        hunt.assert_passed();
        serde_json::to_value(&hunt.coverage).unwrap()
    });
    assert_eq!(results[0], results[1]);
}

/// A store whose read-only transactions see its state of `LAG` seconds ago.
#[derive(Default)]
struct Stale<const LAG: u64> {
    current: Store,
    snapshot: Store,
    /// The transactions that the snapshot lacks, with the times at which it gets them.
    unapplied: VecDeque<(Time, Value)>,
}

impl<const LAG: u64> Node for Stale<LAG> {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let due = self.unapplied.partition_point(|(at, _)| *at <= cx.now());
        for (_, request) in self.unapplied.drain(..due) {
            self.snapshot.execute("txn-list-append", &request);
        }

        let request: Value = message.body.parse().unwrap();
        let mut steps = request["txn"].as_array().unwrap().iter();
        let store = if steps.all(|step| step[0] == "r") {
            &mut self.snapshot
        } else {
            let at = cx.now() + Duration::from_secs(LAG);
            self.unapplied.push_back((at, request.clone()));
            &mut self.current
        };
        cx.reply(message, &store.execute("txn-list-append", &request));
    }
}

/// Hunts in three runs of a [`Stale`] store that has a minute to recover.
fn hunt_stale<const LAG: u64>() -> HuntReport {
    let store = tempfile::tempdir().unwrap();
    let mut options = options::<Stale<LAG>>();
    options.stress.count = Some(2);
    let spec = fault_free("txn-list-append").recovery(Duration::from_secs(60));
    let spec = spec.time_limit(Duration::from_secs(1));
    hunt_of(spec, &store, options).run(&()).unwrap()
}

#[test]
fn stale_reads_are_no_loss() {
    // The second store outlasts the wait of a shortened trial.
    for hunt in [hunt_stale::<1>(), hunt_stale::<20>()] {
        assert!(!hunt.findings.is_empty() && hunt.unconfirmed.is_empty());
        let findings = serde_json::to_string(&hunt.findings).unwrap();
        assert!(!findings.contains("lost-append"), "{findings}");
    }
}

#[test]
fn loss_is_confirmed_with_the_full_wait_once() {
    let hunt = hunt_stale::<1000>();
    assert_eq!(hunt.findings[0].cause(), "lost-append");

    let full_wait = Time::ZERO + Duration::from_secs(60);
    let has_waited = |report: &Report| report.milestones.end > full_wait;
    assert!(has_waited(&hunt.findings[0].report));
    let reports = hunt.runs.iter().map(|run| run.report().unwrap());
    assert_eq!(
        Vec::from_iter(reports.map(has_waited)),
        [true, false, false]
    );
}

/// The number of times that a `Forgetful<true>` has started.
static STARTS: AtomicU64 = AtomicU64::new(0);

/// A set that drops its first element once it has five.
#[derive(Default)]
struct Forgetful<const IS_COUNTED: bool>(Vec<Value>);

impl<const IS_COUNTED: bool> Node for Forgetful<IS_COUNTED> {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {
        STARTS.fetch_add(u64::from(IS_COUNTED), Ordering::Relaxed);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if body["type"] == "read" {
            let kept = &self.0[usize::from(self.0.len() >= 5)..];
            cx.reply(message, &json!({"type": "read_ok", "value": kept}));
        } else {
            self.0.push(body["element"].clone());
            cx.reply(message, &json!({"type": "add_ok"}));
        }
    }
}

/// A set that loses its third element, and returns one that nobody has added.
#[derive(Default)]
struct TwoBugs(Vec<Value>);

impl Node for TwoBugs {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if body["type"] == "read" {
            let mut elements = self.0.clone();
            if let Some(third) = elements.get_mut(2) {
                *third = json!(-1);
            }
            cx.reply(message, &json!({"type": "read_ok", "value": elements}));
        } else {
            self.0.push(body["element"].clone());
            cx.reply(message, &json!({"type": "add_ok"}));
        }
    }
}

#[test]
fn violation_of_safety_hides_no_lost_element() {
    let store = tempfile::tempdir().unwrap();
    let hunt = hunt_of(fault_free("g-set"), &store, options::<TwoBugs>());
    let findings = hunt.run(&()).unwrap().findings;
    assert_eq!(findings[0].cause(), "lost/not-stored");
    assert!(findings[0].symptoms.contains_key("unexpected"));
}

/// Returns a run of one node without faults, which lasts for three seconds.
fn fault_free(workload: &str) -> RunSpecBuilder {
    RunSpec::builder(workload)
        .builtin("tested")
        .seed(1)
        .node_count(1)
        .rate(10.0)
        .time_limit(Duration::from_secs(3))
}

#[test]
fn violation_of_safety_gets_one_round_of_final_reads() {
    let store = tempfile::tempdir().unwrap();
    let mut options = options::<Forgetful<false>>();
    options.fail_fast = true;
    let harness = options.harness.clone();
    let hunt = hunt_of(fault_free("g-set"), &store, options)
        .run(&())
        .unwrap();
    assert!(hunt.coverage.run_time < Duration::from_millis(3100));

    let [finding] = &hunt.findings[..] else {
        panic!("expected one finding: {:?}", hunt.findings);
    };
    assert_eq!(finding.cause(), "vanished");
    let drawn = &hunt.runs[0].report().unwrap().spec;
    assert_eq!(finding.report.spec.recovery, drawn.recovery);

    // The stored run is the shortened one, but its options fail in the same way.
    let stored = Archive::open(finding.report.run.directory.as_ref().unwrap()).unwrap();
    let replayed = Replay::new(&stored, &harness)
        .unwrap()
        .run(&mut ())
        .unwrap();
    let comparison = replay::compare(&stored, &replayed.run).unwrap();
    assert_eq!(comparison.first, None);
    let whole = harness.run(&finding.report.spec).unwrap();
    assert!(
        whole
            .invalidating_causes()
            .any(|cause| cause.key == "vanished")
    );
}

/// An echo server whose first reply is wrong, and which refuses all requests after the tenth.
#[derive(Default)]
struct WrongAndStuck(u32);

impl Node for WrongAndStuck {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        self.0 += 1;
        match self.0 {
            1 => cx.reply(message, &json!({"type": "echo_ok", "echo": "wrong"})),
            2..=10 => cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]})),
            _ => cx.error(message, ErrorCode::TemporarilyUnavailable, "stuck"),
        }
    }
}

#[test]
fn stall_after_a_violation_of_safety_is_not_waited_out() {
    let store = tempfile::tempdir().unwrap();
    let mut options = options::<WrongAndStuck>();
    options.fail_fast = true;
    let hunt = hunt_of(fault_free("echo"), &store, options)
        .run(&())
        .unwrap();
    assert_eq!(hunt.findings[0].cause(), "mismatch");
    assert!(hunt.coverage.run_time < Duration::from_secs(9));
}

/// An observer that interrupts a hunt at its first finding, and notes the [`STARTS`] until then.
#[derive(Default)]
struct FirstFinding(OnceLock<u64>);

impl Observer for FirstFinding {
    fn on_event(&self, event: Event) {
        if matches!(event, Event::Found { .. }) {
            self.0.get_or_init(|| STARTS.load(Ordering::Relaxed));
        }
    }

    fn stop(&self) -> Option<i32> {
        self.0.get().map(|_| libc::SIGINT)
    }
}

#[test]
fn interrupted_hunt_stores_its_finding_without_another_run() {
    let store = swelkie_testing::resolved_temp_dir();
    let mut options = options::<Forgetful<true>>();
    options.search.jobs = Some(1);
    let harness = options.harness.clone();
    let observer = FirstFinding::default();
    let hunt = hunt_of(fault_free("g-set"), &store, options);
    let hunt = hunt.run(&observer).unwrap();
    assert_eq!(observer.0.get(), Some(&STARTS.load(Ordering::Relaxed)));

    let finding = &hunt.findings[0];
    assert!(!finding.is_minimized);
    assert!(finding.report.run.report.as_ref().unwrap().is_file());

    let stored = Archive::open(finding.report.run.directory.as_ref().unwrap()).unwrap();
    assert!(stored.directory.starts_with(store.path()));
    assert!(stored.operations().unwrap().all.len() > 10);
    let replayed = Replay::new(&stored, &harness)
        .unwrap()
        .run(&mut ())
        .unwrap();
    let comparison = replay::compare(&stored, &replayed.run).unwrap();
    assert_eq!(comparison.first, None);
}

/// The real time that [`Expensive`] needs for a tick of its timer, in milliseconds.
static TICK_MILLIS: AtomicU64 = AtomicU64::new(0);

/// The period of the timers with which nodes use up real time.
const TICK: Duration = Duration::from_millis(500);

/// A set that stays empty. After half a minute, it needs much real time.
#[derive(Default)]
struct Expensive;

impl Node for Expensive {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        cx.set_timer(Duration::from_secs(30));
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        std::thread::sleep(Duration::from_millis(TICK_MILLIS.load(Ordering::Relaxed)));
        cx.set_timer(TICK);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if body["type"] == "read" {
            cx.reply(message, &json!({"type": "read_ok", "value": []}));
        } else {
            cx.reply(message, &json!({"type": "add_ok"}));
        }
    }
}

#[test]
fn failure_that_the_budget_leaves_unconfirmed_is_named() {
    let store = tempfile::tempdir().unwrap();

    // A busy machine needs a larger budget to get to the failure. No budget suffices to confirm it.
    let mut hunts = [1, 4, 16, 64].into_iter().map(|seconds| {
        TICK_MILLIS.store(100 * seconds, Ordering::Relaxed);
        let mut options = options::<Expensive>();
        options.search.budget = Some(Duration::from_secs(seconds));
        let hunt = hunt_of(fault_free("g-set"), &store, options)
            .run(&())
            .unwrap();
        assert!(hunt.findings.is_empty());
        hunt
    });
    let mut hunt = hunts.find(|hunt| !hunt.unconfirmed.is_empty()).unwrap();
    let (key, run) = hunt.unconfirmed.first_key_value().unwrap();
    let command = &run.command;
    assert!(key.starts_with("lost"));
    assert!(command.starts_with("swelkie test -w g-set "), "{command}");

    // No number of other runs makes up for it.
    hunt.coverage.runs = 100;
    hunt.is_budget_too_short = false;
    assert_eq!(hunt.exit_status(), ExitStatus::Inconclusive);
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

    // Kill all nodes, because shrinking would otherwise keep a second node as a survivor.
    let kill = "fault = [{ kind = 'kill', targets = 'all', at = '1s', for = '10ms' }]";
    let spec = restarts(0).faults(swelkie_faults::parse("faults", kill).unwrap());
    let mut spec = spec.node_count(3).store(store.path()).build();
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

/// The number of runs in which a [`Blank`] has been up for a minute.
static LONG_RUNS: AtomicU64 = AtomicU64::new(0);
/// `true` once a `Blank<true>` needs much real time after its first minute.
static IS_SLOW: AtomicBool = AtomicBool::new(false);

/// A set that stays empty.
#[derive(Default)]
struct Blank<const MAY_BE_SLOW: bool>;

impl<const MAY_BE_SLOW: bool> Node for Blank<MAY_BE_SLOW> {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        cx.set_timer(Duration::from_secs(60));
    }

    fn timeout(&mut self, _: Timer, cx: &mut Context) {
        if !MAY_BE_SLOW {
            LONG_RUNS.fetch_add(1, Ordering::Relaxed);
        } else if IS_SLOW.load(Ordering::Relaxed) {
            std::thread::sleep(TICK);
            cx.set_timer(TICK);
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if body["type"] == "read" {
            cx.reply(message, &json!({"type": "read_ok", "value": []}));
        } else {
            cx.reply(message, &json!({"type": "add_ok"}));
        }
    }
}

#[test]
fn shrinking_waits_out_a_long_recovery_only_at_its_start_and_end() {
    let store = tempfile::tempdir().unwrap();
    let options = options::<Blank<false>>();
    let recovery = Duration::from_secs(200);
    let spec = restarts(1).recovery(recovery).store(store.path()).build();
    let report = options.harness.run(&spec).unwrap();
    LONG_RUNS.store(0, Ordering::Relaxed);

    let stored = Archive::open(&report.run.directory.unwrap()).unwrap();
    let mut shrunk = search::shrink(&stored, &options.harness, &options.search, &()).unwrap();
    assert!(shrunk.is_complete && shrunk.minimized.report.faults.is_empty());
    assert_eq!(shrunk.spec.recovery, Some(recovery));

    // The run that is stored is the confirmation, which is not executed again.
    let minimized = shrunk.store(&options.harness).unwrap().unwrap();
    assert_eq!(minimized.spec.recovery, Some(recovery));
    assert_eq!(LONG_RUNS.load(Ordering::Relaxed), 2);

    shrunk.is_confirmed = false;
    assert!(shrunk.store(&options.harness).unwrap().is_none());
}

/// An observer that makes a `Blank<true>` slow, and interrupts, once a hunt has a smaller run.
#[derive(Default)]
struct SlowConfirmation(OneStep);

impl Observer for SlowConfirmation {
    fn on_event(&self, event: Event) {
        self.0.on_event(event);
        IS_SLOW.store(self.stop().is_some(), Ordering::Relaxed);
    }

    fn stop(&self) -> Option<i32> {
        self.0.stop()
    }
}

#[test]
fn interrupted_confirmation_keeps_the_smaller_run_and_the_original() {
    let store = tempfile::tempdir().unwrap();
    let mut options = options::<Blank<true>>();
    options.fail_fast = true;
    let hunt = hunt_of(fault_free("g-set"), &store, options);
    let hunt = hunt.run(&SlowConfirmation::default()).unwrap();

    let finding = &hunt.findings[0];
    assert!(!finding.is_confirmed && !finding.is_minimized);
    assert_ne!(finding.minimized_size, finding.original_size);
    assert!(finding.report.run.directory.is_some());

    let original = Archive::open(&finding.symptoms[finding.cause()]).unwrap();
    assert!(original.report.spec.recovery > finding.report.spec.recovery);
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

#[test]
fn regression_test_is_the_same_if_shrinking_stops_early() {
    let store = tempfile::tempdir().unwrap();
    let options = options::<DeafHub<false>>();
    let spec = restarts(2).node_count(3).store(store.path()).build();
    let report = options.harness.run(&spec).unwrap();
    let stored = Archive::open(&report.run.directory.unwrap()).unwrap();

    let observers: [&dyn Observer; 2] = [&(), &OneStep::default()];
    let [finished, stopped] = observers.map(|observer| {
        let shrunk = search::shrink(&stored, &options.harness, &options.search, observer).unwrap();
        let test = std::fs::read_to_string(shrunk.regression_test.unwrap()).unwrap();
        (shrunk.is_complete, test)
    });
    assert!(finished.0 && !stopped.0);
    assert_eq!(finished.1, stopped.1);
    assert_eq!(finished.1.matches("[[test.faults.fault]]").count(), 2);
}

/// A set whose nodes send each element to `n2`, which passes it on to nobody. Without `n2`, a node
/// sends the element all the same, or panics if it `CHECKS` the members.
#[derive(Default)]
struct DeafHub<const CHECKS: bool>(Vec<Value>);

impl<const CHECKS: bool> Node for DeafHub<CHECKS> {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        if body["type"] == "read" {
            cx.reply(message, &json!({"type": "read_ok", "value": self.0}));
        } else if body["type"] == "add" {
            self.0.push(body["element"].clone());
            cx.reply(message, &json!({"type": "add_ok"}));

            let hub = NodeId::from("n2");
            assert!(!CHECKS || cx.members().contains(&hub), "no hub");
            cx.send(&hub, &json!({"type": "copy"}));
        }
    }
}

#[test]
fn smaller_run_has_no_new_crash_or_protocol_violation() {
    for options in [options::<DeafHub<false>>(), options::<DeafHub<true>>()] {
        let store = tempfile::tempdir().unwrap();
        let spec = restarts(0).node_count(4).store(store.path()).build();
        let report = options.harness.run(&spec).unwrap();

        let stored = Archive::open(&report.run.directory.unwrap()).unwrap();
        let shrunk = search::shrink(&stored, &options.harness, &options.search, &()).unwrap();

        // This is the smallest cluster that has the hub, and no gap in its names.
        assert_eq!(shrunk.spec.nodes(), ["n0", "n1", "n2"]);
    }
}

#[test]
fn smaller_run_keeps_maelstroms_names_without_a_gap() {
    let options = options::<DeafHub<false>>();
    let store = tempfile::tempdir().unwrap();
    let mut spec = restarts(0).store(store.path()).build();
    spec.set_nodes(["n1", "n2", "n3", "n4", "n5"].map(String::from).into());
    let report = options.harness.run(&spec).unwrap();

    let stored = Archive::open(&report.run.directory.unwrap()).unwrap();
    let shrunk = search::shrink(&stored, &options.harness, &options.search, &()).unwrap();
    assert_eq!(shrunk.spec.nodes(), ["n1", "n2"]);
}
