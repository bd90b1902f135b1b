//! Broadcast with audiences and priorities: values must reach exactly their audience, and urgent
//! values must arrive sooner.

use std::time::Duration;

use swelkie::FaultKind;
use swelkie::RunSpec;
use swelkie_checkers::Validity;
use swelkie_drivers::traced;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_protocol::{Priority, Seed, Sensitivity};
use swelkie_store::report::Report;

use crate::common::{Run, report_json};

fn with_labels(options: &mut RunSpec) {
    options.rate = Some(Rate::PerSecond(40.0));
    options.time_limit = Some(Duration::from_secs(5));
    options.priorities = Some(vec![Priority::Urgent, Priority::Normal, Priority::Bulk]);
    options.sensitivities = Some(vec![
        Sensitivity::Team,
        Sensitivity::Department,
        Sensitivity::Everyone,
    ]);
}

fn sim(spec: &str, nodes: usize) -> Run {
    Run::sim("broadcast", spec).nodes(nodes).with(with_labels)
}

/// Returns a run of a program under `tests/nodes`. It is simulated where possible, so that a busy
/// machine cannot delay values until they count as lost.
fn script(name: &str) -> Run {
    Run::script("broadcast", name, &[])
        .nodes(7)
        .with(with_labels)
        .with(|options| options.sim = Some(traced::is_available()))
}

fn kinds(report: &Report) -> Vec<&str> {
    let mut kinds: Vec<_> = report
        .anomalies
        .iter()
        .map(|anomaly| anomaly.kind.as_str())
        .collect();
    kinds.sort_unstable();
    kinds.dedup();
    kinds
}

#[test]
#[ignore = "slow"]
fn leader_respects_audiences_under_faults() {
    for seed in 0..4 {
        let run = sim("leader", 12).with(|options| {
            options.seed = Some(Seed(seed));
            options.set_latency(Latency::exponential(Duration::from_millis(50)));
            options.nemesis = Some(
                [
                    FaultKind::Partition,
                    FaultKind::Kill,
                    FaultKind::Pause,
                    FaultKind::Loss,
                ]
                .into(),
            );
            options.nemesis_interval = Some(Duration::from_secs(1));
        });
        let report = run.report();
        assert_eq!(
            report.validity,
            Validity::Valid,
            "seed {seed}: {}",
            report_json(&report)
        );
    }
}

#[test]
#[ignore = "slow"]
fn killed_leader_loses_only_unsent_values() {
    // Bulk values wait at the leader that acknowledged them, so killing it can lose them.
    let killed = "[[fault]]\nkind = 'kill'\ntargets = ['n0']\nat = '4900ms'\nforever = true";
    for seed in 0..8 {
        let run = sim("leader", 12).schedule(killed).with(|options| {
            options.seed = Some(Seed(seed));
            options.latency = Some(Duration::from_millis(20));
            options.priorities = Some(vec![Priority::Bulk]);
        });
        let report = run.report();
        for anomaly in &report.anomalies {
            let acknowledged_by_leader = anomaly.text.contains("was acknowledged by n0 ");
            assert!(
                acknowledged_by_leader,
                "seed {seed}: {}",
                report_json(&report)
            );
        }
    }
}

#[test]
fn leaks_and_losses_are_detected() {
    for (spec, expected) in [
        ("broken-leaks", "leaked"),
        ("flood", "leaked"),
        ("broken-skips-n1", "lost"),
    ] {
        let report = sim(spec, 9).report();
        assert_eq!(report.validity, Validity::Invalid, "{spec}");
        assert_eq!(
            kinds(&report),
            [expected],
            "{spec}: {}",
            report_json(&report)
        );
    }
}

#[test]
#[ignore = "slow"]
fn latency_follows_priority() {
    let run = sim("leader", 25).with(|options| {
        options.rate = Some(Rate::PerSecond(100.0));
        options.latency = Some(Duration::from_millis(50));
        options.sensitivities = Some(vec![Sensitivity::Everyone]);
    });
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    let median = |priority: &str| {
        let name = format!("broadcast.stable-latency.{priority}.p50");
        report.metrics.get(&name).unwrap().as_f64()
    };
    let [urgent, normal, bulk] = ["urgent", "normal", "bulk"].map(median);
    assert!(
        urgent < normal && normal < bulk,
        "{urgent} < {normal} < {bulk} ms"
    );
    assert!(urgent <= 50.0, "one hop: {urgent} ms");
}

#[test]
#[ignore = "slow"]
fn external_node_can_use_audience_field() {
    let report = script("audience.py").report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));

    let report = script("gossip.py").report();
    assert_eq!(kinds(&report), ["leaked"], "{}", report_json(&report));
}
