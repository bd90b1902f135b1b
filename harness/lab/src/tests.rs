//! Tests of the measurements of a single trial.

use std::sync::Arc;
use std::time::Duration;

use swelkie_network::Latency;
use swelkie_nodes::Registry;
use swelkie_protocol::{Peer, Seed, Time};
use swelkie_testing::test_size;

use super::*;

const MS: Duration = Duration::from_millis(1);

/// Returns the conditions of a line topology with 10 ms latency.
fn line(nodes: u32) -> Conditions {
    let neighbors = |node: u32| {
        let right = Some(node + 1).filter(|&next| next < nodes);
        let both = node.checked_sub(1).into_iter().chain(right);
        both.map(Peer)
    };
    let lists = Adjacency::new((0..nodes).map(neighbors));
    Conditions {
        neighbors: Some(Arc::new(lists)),
        load_window: Some(10 * MS),
        ..Conditions::new(nodes, Latency::constant(10 * MS))
    }
}

fn cluster(strategy: &str, conditions: &Conditions) -> Cluster {
    Cluster::new(&Registry::new(), strategy, conditions).expect("the strategy exists")
}

fn flood(conditions: &Conditions) -> Trial {
    cluster("flood", conditions).run(Seed(1)).clone()
}

#[test]
fn flood_on_line_has_exact_measurements() {
    let trial = flood(&line(10));
    assert!(trial.reached_all());
    let reach = trial.rumors[0];
    assert_eq!((reach.origin, reach.reached), (Some(Peer(0)), 10));
    // 50%, 90%, 99% and 100% of 10 nodes round up to 5, 9, 10 and 10.
    assert_eq!(
        reach.times,
        [40, 80, 90, 90].map(|millis| Some(millis * MS))
    );
    assert_eq!((reach.last_delivery, reach.last_hop), (90 * MS, 9));
    assert_eq!(
        (trial.end_reason, trial.end_time),
        (EndReason::Quiescent, Time::ZERO + 90 * MS)
    );
    assert_eq!(trial.peak_load, 1);
    let TrialTraffic {
        sent,
        rumor_messages: carrying,
        copies,
        received,
        learned,
        ..
    } = trial.traffic;
    assert_eq!([sent, carrying, copies, received, learned], [9; 5]);
    assert_eq!(
        trial.traffic.bytes,
        9 * r#"{"type":"broadcast","message":0}"#.len() as u64
    );
    assert_eq!(trial.redundancy(), Some(0.0));
    assert!((trial.coverage() - 1.0).abs() < 1e-12);
}

#[test]
fn horizon_ends_trial() {
    let mut conditions = line(10);
    conditions.horizon = 45 * MS;
    let trial = flood(&conditions);
    assert_eq!(
        (trial.end_reason, trial.rumors[0].reached),
        (EndReason::Horizon, 5)
    );
    assert_eq!(trial.rumors[0].times[1], None);
    assert!(!trial.reached_all());
    assert!((trial.coverage() - 0.5).abs() < 1e-12);
    conditions.horizon = 40 * MS;
    assert_eq!(
        flood(&conditions).rumors[0].reached,
        5,
        "events due exactly at the horizon must run"
    );
}

#[test]
fn until_reached_all_ends_trial_early() {
    let mut conditions = Conditions::new(50, Latency::constant(10 * MS));
    conditions.until_reached_all = true;
    let at = 25 * MS;
    let origin = Origin::default();
    conditions.broadcasts.push(Broadcast { at, origin });
    let trial = flood(&conditions);
    assert_eq!(
        (trial.end_reason, trial.end_time),
        (EndReason::ReachedAll, Time::ZERO + 35 * MS)
    );
    assert!(trial.traffic.received < trial.traffic.sent);
}

#[test]
fn exceeding_event_limit_is_message_storm() {
    let mut conditions = Conditions::new(100, Latency::ZERO);
    conditions.max_events = 1000;
    let trial = flood(&conditions);
    assert_eq!(trial.end_reason, EndReason::MessageStorm);
    assert!((1000..1200).contains(&trial.traffic.sent));
}

#[test]
fn peak_load_is_per_node_and_window() {
    let mut conditions = Conditions::new(20, Latency::constant(10 * MS));
    conditions.load_window = Some(15 * MS);
    // n1 to n19 each receive one message from n0 at 10 ms, and 18 from the others at 20 ms.
    assert_eq!(flood(&conditions).peak_load, 18);
    conditions.load_window = Some(100 * MS);
    assert_eq!(flood(&conditions).peak_load, 19);
}

/// The origin sends to three of the four other nodes. Each of those misses the fourth with
/// probability 1/4, so all nodes are reached with probability 1 − (1/4)³ = 63/64.
#[test]
fn small_cluster_matches_exact_probability() {
    const TRIALS: u64 = 20_000;
    for latency in ["10ms", "10ms exponential"] {
        let latency = Latency::parse(latency, None).unwrap();
        let conditions = Conditions::new(5, latency);
        let mut cluster = cluster("sample:fanout=3", &conditions);
        let successes = (0..TRIALS).filter(|&seed| cluster.run(Seed(seed)).reached_all());
        let fraction = successes.count() as f64 / TRIALS as f64;
        let expected = 63.0 / 64.0;
        let sigma = (expected * (1.0 - expected) / TRIALS as f64).sqrt();
        assert!(
            (fraction - expected).abs() < 4.0 * sigma,
            "{latency}: {fraction}"
        );
    }
}

#[test]
fn round_phases_are_random_unless_synchronized() {
    // With synchronized rounds, a 99 ms message arrives just before the next round. At 100 ms it is
    // late.
    let [unsynchronized, synchronized] = [false, true].map(|synchronized| {
        total_spread_time(synchronized, 100 * MS) / total_spread_time(synchronized, 99 * MS)
    });
    assert!((unsynchronized - 1.0).abs() < 0.05, "{unsynchronized}");
    assert!(synchronized > 1.25, "{synchronized}");
}

/// Returns the seconds until the last delivery of a round-based strategy, summed over many trials.
fn total_spread_time(synchronized: bool, latency: Duration) -> f64 {
    let trials = test_size(40, 300);

    let mut conditions = Conditions::new(25, Latency::constant(latency));
    conditions.synchronized = synchronized;
    let mut cluster = cluster("shared-with", &conditions);
    (0..trials)
        .map(|seed| {
            cluster.run(Seed(seed)).rumors[0]
                .last_delivery
                .as_secs_f64()
        })
        .sum()
}
