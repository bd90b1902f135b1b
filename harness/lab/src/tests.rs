//! What a trial says about what happened.

use std::sync::Arc;
use std::time::Duration;

use swelkie_network::Latency;
use swelkie_protocol::{Peer, Seed, Time};

use super::*;

const MS: Duration = Duration::from_millis(1);

/// A line of nodes, 10 ms apart.
fn line(nodes: u32) -> Conditions {
    let beside = |node: u32| {
        let right = Some(node + 1).filter(|&next| next < nodes);
        let both = node.checked_sub(1).into_iter().chain(right);
        both.map(Peer)
    };
    let lists = Neighbourhoods::new((0..nodes).map(beside));
    Conditions {
        neighbours: Some(Arc::new(lists)),
        closely: Some(10 * MS),
        ..Conditions::new(nodes, Latency::constant(10 * MS))
    }
}

fn cluster(strategy: &str, conditions: &Conditions) -> Cluster {
    Cluster::new(strategy, conditions).expect("there is such a strategy")
}

fn flood(conditions: &Conditions) -> Trial {
    cluster("flood", conditions).run(Seed(1)).clone()
}

#[test]
fn a_rumor_that_runs_down_a_line_is_measured_to_the_node() {
    let trial = flood(&line(10));
    assert!(trial.everybody());
    let reach = trial.rumors[0];
    assert_eq!((reach.origin, reach.reached), (Some(Peer(0)), 10));
    // 5, 9, 10 and 10 of 10.
    assert_eq!(reach.times, [40, 80, 90, 90].map(|at| Some(at * MS)));
    assert_eq!((reach.last, reach.last_hop), (90 * MS, 9));
    assert_eq!((trial.end, trial.ended), (End::Quiet, Time::ZERO + 90 * MS));
    assert_eq!(trial.peak_load, 1);
    let TrialTraffic {
        sent,
        carrying,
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
fn a_horizon_ends_a_trial_and_what_comes_later_does_not_happen() {
    let mut conditions = line(10);
    conditions.horizon = 45 * MS;
    let trial = flood(&conditions);
    assert_eq!((trial.end, trial.rumors[0].reached), (End::Horizon, 5));
    assert_eq!(trial.rumors[0].times[1], None);
    assert!(!trial.everybody());
    assert!((trial.coverage() - 0.5).abs() < 1e-12);
    conditions.horizon = 40 * MS;
    assert_eq!(
        flood(&conditions).rumors[0].reached,
        5,
        "what is due then happens"
    );
}

#[test]
fn a_trial_can_end_as_soon_as_everybody_knows_every_rumor() {
    let mut conditions = Conditions::new(50, Latency::constant(10 * MS));
    conditions.until_everybody = true;
    let at = 25 * MS;
    let origin = Origin::default();
    conditions.broadcasts.push(Broadcast { at, origin });
    let trial = flood(&conditions);
    assert_eq!(
        (trial.end, trial.ended),
        (End::Everybody, Time::ZERO + 35 * MS)
    );
    assert!(trial.traffic.received < trial.traffic.sent);
}

#[test]
fn too_many_messages_are_a_storm() {
    let mut conditions = Conditions::new(100, Latency::ZERO);
    conditions.events = 1000;
    let trial = flood(&conditions);
    assert_eq!(trial.end, End::Storm);
    assert!((1000..1200).contains(&trial.traffic.sent));
}

#[test]
fn loads_are_counted_by_node_and_stretch() {
    let mut conditions = Conditions::new(20, Latency::constant(10 * MS));
    conditions.closely = Some(15 * MS);
    // n1 … n19 hear n0 at 10 ms, and each of them 18 others at 20 ms.
    assert_eq!(flood(&conditions).peak_load, 18);
    conditions.closely = Some(100 * MS);
    assert_eq!(flood(&conditions).peak_load, 19);
}

/// Of five nodes with fan-out 3, all are reached with probability 63/64: each of the
/// four others is missed by those that the origin told with probability 1/4 each.
#[test]
fn five_nodes_with_fan_out_three_are_all_reached_63_times_of_64() {
    const TRIALS: u64 = 20_000;
    for latency in ["10ms", "10ms exponential"] {
        let latency = Latency::parse(latency, None).unwrap();
        let conditions = Conditions::new(5, latency);
        let mut cluster = cluster("sample:fanout=3", &conditions);
        let all = (0..TRIALS).filter(|&seed| cluster.run(Seed(seed)).everybody());
        let share = all.count() as f64 / TRIALS as f64;
        let expected = 63.0 / 64.0;
        let sigma = (expected * (1.0 - expected) / TRIALS as f64).sqrt();
        assert!((share - expected).abs() < 4.0 * sigma, "{latency}: {share}");
    }
}

#[test]
fn names_in_the_lab_are_those_of_the_broadcast_workload() {
    use swelkie_nodes::strategy::{Names, Rumor};
    let mut names = names::Numbered::new(12, 3);
    assert_eq!(names.rumor_json(Rumor(2)), "2");
    assert_eq!(names.peer_id(Peer(11)).as_str(), "n11");
    assert_eq!(names.read_rumor("2"), Rumor(2));
    assert_eq!(names.read_peer("n11"), Some(Peer(11)));
    assert_eq!(names.read_peer("n12"), None);
    let keys: Vec<u64> = (0..3).map(|rumor| names.key(Rumor(rumor))).collect();
    assert!((0..3).all(|rumor| names.find(keys[rumor as usize]) == Some(Rumor(rumor))));
    assert_eq!(names.find(keys[0] ^ 1), None);
}

#[test]
fn rounds_have_phases_of_their_own_unless_they_are_to_begin_together() {
    let mean = |in_step, latency| {
        let mut conditions = Conditions::new(25, Latency::constant(latency * MS));
        conditions.in_step = in_step;
        let mut cluster = cluster("shared-with", &conditions);
        let last = |seed| cluster.run(Seed(seed)).rumors[0].last.as_secs_f64();
        (0..300).map(last).sum::<f64>()
    };
    // In step, what takes 99 ms is there just before the next round, and after 100 ms it has begun.
    let [apart, together] = [false, true].map(|in_step| mean(in_step, 100) / mean(in_step, 99));
    assert!((apart - 1.0).abs() < 0.05, "{apart}");
    assert!(together > 1.25, "{together}");
}
