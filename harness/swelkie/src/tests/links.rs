//! Tests of hunts on nodes that assume ordered links, or reliable services.

use std::collections::{BTreeMap, VecDeque};
use std::sync::OnceLock;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_network::Latency;
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Message, NodeId};

use crate::search::{Event, Finding, Hunt, HuntOptions, HuntReport, Observer, OptionalFault};
use crate::{FaultKind, Harness, RunSpec, RunSpecBuilder};

const LATENCY: Duration = Duration::from_millis(5);
/// The time between two rounds of a [`Sequence`].
const PERIOD: Duration = Duration::from_millis(200);

/// A node that sends increasing numbers to its peers, and panics if they arrive out of order.
#[derive(Default)]
struct Sequence {
    sent: u64,
    received: BTreeMap<NodeId, u64>,
}

impl Node for Sequence {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        cx.set_timer(PERIOD);
    }

    fn receive(&mut self, message: &Message, _cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let number = body["number"].as_u64().unwrap();
        let previous = self.received.insert(message.src.clone(), number);
        assert!(previous < Some(number), "out of order");
    }

    fn timeout(&mut self, _timer: Timer, cx: &mut Context) {
        let mut peers = cx.members().to_vec();
        peers.retain(|peer| peer != cx.id());
        for peer in peers.iter().chain(&peers) {
            self.sent += 1;
            cx.send(peer, &json!({"type": "count", "number": self.sent}));
        }
        cx.set_timer(PERIOD);
    }
}

/// A `unique-ids` node that gets each ID from `lin-tso`, and answers its clients in order.
///
/// If a reply is missing when a later one arrives, the node answers with 0 if it `GUESSES`.
/// Otherwise, it never answers again.
#[derive(Default)]
struct Stamper<const GUESSES: bool> {
    /// The clients' requests, each with the `msg_id` of its request to the service.
    requests: VecDeque<(Message, u64)>,
    /// The timestamps that have arrived, by `msg_id`.
    stamps: BTreeMap<u64, u64>,
}

impl<const GUESSES: bool> Node for Stamper<GUESSES> {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let Some(answered) = body["in_reply_to"].as_u64() else {
            let msg_id = cx.request(&"lin-tso".into(), &json!({"type": "ts"}));
            self.requests.push_back((message.clone(), msg_id));
            return;
        };
        if self.requests.iter().all(|(_, msg_id)| *msg_id != answered) {
            return;
        }

        self.stamps.insert(answered, body["ts"].as_u64().unwrap());
        while let Some((request, msg_id)) = self.requests.front() {
            let id = match self.stamps.remove(msg_id) {
                Some(stamp) => stamp,
                None if GUESSES && *msg_id < answered => 0,
                None => return,
            };
            cx.reply(request, &json!({"type": "generate_ok", "id": id}));
            self.requests.pop_front();
        }
    }
}

/// Returns the options for a [`Stamper`], whose replies are in order unless the service has faults.
fn stamper_spec() -> RunSpecBuilder {
    RunSpec::builder("unique-ids")
        .rate(10.0)
        .latency(Latency::constant(LATENCY))
}

/// Hunts through a number of `seeds` with the options of `spec`, and `N` as the node.
fn findings<N: Node + Default + 'static>(spec: RunSpecBuilder, seeds: u64) -> Vec<Finding> {
    let report = hunt::<N>(spec, seeds, 1);
    // A node that fails early may never reach its faults.
    assert!(report.coverage.runs_with_faults > 0 || !report.findings.is_empty());
    report.findings
}

fn hunt<N: Node + Default + 'static>(spec: RunSpecBuilder, seeds: u64, jobs: usize) -> HuntReport {
    observed_hunt::<N>(spec, seeds, jobs, &())
}

fn observed_hunt<N: Node + Default + 'static>(
    spec: RunSpecBuilder,
    seeds: u64,
    jobs: usize,
    observer: &dyn Observer,
) -> HuntReport {
    let store = tempfile::tempdir().unwrap();
    let mut spec = spec.builtin("tested").store(store.path()).seed(1).build();
    spec.no_report = Some(true);

    let registry = Harness::default().registry.node::<N>("tested").unwrap();
    let mut options = HuntOptions {
        harness: Harness::new(registry),
        ..HuntOptions::default()
    };
    options.search.budget = Some(Duration::from_secs(600));
    options.search.jobs = Some(jobs);
    options.stress.count = Some(seeds);

    Hunt::new(&spec, options).unwrap().run(observer).unwrap()
}

#[track_caller]
fn only(findings: &[Finding]) -> &Finding {
    let causes = Vec::from_iter(findings.iter().map(Finding::cause));
    assert_eq!(causes.len(), 1, "{causes:?}");
    &findings[0]
}

#[test]
fn finding_that_needs_reordering_says_so() {
    let spec = RunSpec::builder("none").nemesis([FaultKind::Partition]);
    assert!(only(&findings::<Sequence>(spec, 1)).needs_reordering);
}

#[test]
fn finding_that_survives_fifo_does_not_blame_reordering() {
    // A restarted node counts from the beginning.
    let spec = RunSpec::builder("none")
        .nemesis([FaultKind::Kill])
        .latency(Latency::constant(LATENCY));
    assert!(!only(&findings::<Sequence>(spec, 1)).needs_reordering);
}

#[test]
fn fifo_keeps_the_order_under_every_link_fault_and_pauses() {
    let mut kinds = FaultKind::ALL.to_vec();
    kinds.retain(|kind| !kind.targets_processes() || *kind == FaultKind::Pause);
    kinds.retain(|kind| !kind.requires_simulation());
    let spec = RunSpec::builder("none").nemesis(kinds).fifo();
    assert!(findings::<Sequence>(spec, 15).is_empty());
}

#[test]
fn unsafe_timeout_of_a_service_is_reported_once() {
    let findings = findings::<Stamper<true>>(stamper_spec(), 15);
    let finding = only(&findings);
    assert_eq!(finding.cause(), "duplicate-id");
    assert!(
        finding.needs_optional_fault,
        "{:?}: {}",
        finding.optional_fault(),
        finding.minimized_size
    );
    assert_eq!(finding.avoided_fault(), Some(OptionalFault::ServiceFault));
    assert_eq!(finding.run_count(), 1);
}

/// An observer that interrupts a hunt when it starts to shrink.
#[derive(Default)]
struct NoShrinking(OnceLock<i32>);

impl Observer for NoShrinking {
    fn on_event(&self, event: Event) {
        if matches!(event, Event::Investigating { .. }) {
            self.0.get_or_init(|| libc::SIGINT);
        }
    }

    fn stop(&self) -> Option<i32> {
        self.0.get().copied()
    }
}

#[test]
fn optional_fault_is_not_blamed_before_shrinking_has_finished() {
    let report = observed_hunt::<Stamper<true>>(stamper_spec(), 15, 1, &NoShrinking::default());
    let finding = only(&report.findings);
    assert_eq!(finding.optional_fault(), Some(OptionalFault::ServiceFault));
    assert!(!finding.is_minimized && !finding.needs_optional_fault);
}

#[test]
#[ignore = "slow"]
fn omitted_runs_do_not_depend_on_the_number_of_jobs() {
    const SEEDS: usize = 30;

    // With a job for each run, all of them start before any has failed.
    let [serial, parallel] = [1, 2 * SEEDS].map(|jobs| {
        let report = hunt::<Stamper<true>>(stamper_spec(), SEEDS as u64, jobs);
        let runs = Vec::from_iter(report.runs.iter().map(|run| (run.test, run.seed)));
        let coverage = serde_json::to_value(&report.coverage).unwrap();
        (runs, only(&report.findings).run_count(), coverage)
    });
    let drawn = serial.0.chunk_by(|a, b| a.0 == b.0).last().unwrap();
    assert!(drawn.len() < SEEDS, "no run was omitted");
    assert_eq!(serial, parallel);
}

#[test]
#[ignore = "slow"]
fn hang_after_a_lost_reply_does_not_end_the_faults_of_services() {
    let findings = findings::<Stamper<false>>(stamper_spec(), 25);
    let finding = only(&findings);
    assert_eq!(finding.optional_fault(), Some(OptionalFault::ServiceFault));
    assert!(finding.run_count() > 1);
}
