//! Runs that are interrupted, at a given moment of a simulation.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, Input};
use swelkie_network::Latency;
use swelkie_nodes::registry;
use swelkie_protocol::{NodeId, Time};
use swelkie_store::judge::{JournalFacts, Judgement, judge};

use crate::options::{Options, Target};

/// Simulates five nodes for 10 s and interrupts them after so many milliseconds; at 0
/// before they have started.
fn interrupted(workload: &str, node: &str, at: u64, assertions: &[&str]) -> Judgement {
    let mut options = Options::new(workload, Target::Builtin(node.to_owned()));
    options.sim = true;
    options.time_limit = Duration::from_secs(10);
    options.latency = Latency::constant(Duration::from_millis(100));
    options.assertions = assertions.iter().map(|&text| text.to_owned()).collect();
    let plan = options.plan().expect("a plan");
    let mut engine = Engine::new(plan.config);
    if at == 0 {
        engine.handle(Time::ZERO, Input::Interrupt { signal: 15 });
    }
    let names: Vec<NodeId> = options.nodes.iter().map(|name| (&**name).into()).collect();
    let mut make = |_: usize| registry::build(node).expect("a node");
    let limits = Limits::default();
    let simulation = Simulation::new(&mut engine, &mut make, options.seed, &names, limits);
    simulation.run(&mut |engine, now| {
        // Between two rounds of reads the next one is due soon, in the middle of one nothing is.
        let soon = now + Duration::from_secs(1);
        let between = engine.next_deadline().is_some_and(|due| due < soon);
        if now >= Time(at * 1_000_000) && between {
            engine.handle(now, Input::Interrupt { signal: 15 });
        }
    });
    let judgement = judge(&engine.into_outcome(), &plan.demands, |_| {
        JournalFacts::default()
    });
    assert_eq!(judgement.exit_status, 143);
    judgement
}

#[test]
fn after_an_interruption_only_what_more_time_could_not_mend_is_invalid() {
    for (workload, node, at, broken) in [
        // In the middle, and while the nodes recover.
        ("broadcast", "broken-never-gossip", 5_000, None),
        ("broadcast", "broken-never-gossip", 10_500, None),
        ("g-counter", "broken-counter-loses-add", 10_500, None),
        ("broadcast", "flood", 0, None),
        ("broadcast", "broken-invents-value", 5_000, Some("phantom")),
        (
            "broadcast",
            "broken-duplicate-reads",
            5_000,
            Some("duplicate"),
        ),
        ("unique-ids", "broken-id-reuse", 5_000, Some("duplicate-id")),
    ] {
        let verdict = interrupted(workload, node, at, &[]).verdict;
        let kinds: Vec<&str> = verdict.anomalies.iter().map(|one| &*one.kind).collect();
        let (last, before) = kinds.split_last().expect("evidence");
        let expected = broken.map_or(Validity::Unknown, |_| Validity::Invalid);
        assert_eq!(verdict.validity, expected, "{node} at {at}: {kinds:?}");
        assert_eq!(*last, "interrupted", "{node} at {at}: {kinds:?}");
        assert!(
            before.iter().all(|kind| Some(*kind) == broken),
            "{node} at {at}: {kinds:?}"
        );
    }
}

#[test]
fn an_interrupted_run_says_when_it_was_and_what_is_not_judged_for_that_reason() {
    let assertions = ["ops.count > 1000000"];
    let text = |at| {
        let judgement = interrupted("broadcast", "broken-never-gossip", at, &assertions);
        assert_eq!(judgement.headline, "interrupted");
        judgement.verdict.anomalies[0].text.clone()
    };
    let recovering = text(10_500);
    assert!(
        recovering.contains("had their time to recover"),
        "{recovering}"
    );
    assert!(recovering.contains(": lost ×"), "{recovering}");
    assert!(
        recovering.ends_with("assertions were not evaluated (1)"),
        "{recovering}"
    );
    assert!(text(5_000).contains("before the time limit"));
    assert!(text(0).contains("while nodes were starting"));
}
