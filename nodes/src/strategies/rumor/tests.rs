//! Tests of a single node, and reproductions of the tables in Demers et al.

use std::time::Duration;

use swelkie_protocol::{Seed, Time};
use swelkie_testing::test_size;

use super::Monger;
use super::message::{Contact, Feedback};
use crate::strategy::probe::Probe;
use crate::strategy::{Names as _, Rumor};
use crate::testing::{Cluster, Mean, StrategyCluster};

const CYCLE: Duration = Duration::from_millis(100);

/// The number of trials per measurement. An optimized build can afford more.
const TRIALS: u64 = if cfg!(debug_assertions) { 25 } else { 400 };

fn call(rumors: &[u32], pull: bool) -> Contact {
    let rumors = rumors.iter().copied().map(Rumor).collect();
    Contact::Call { rumors, pull }
}

fn answer(probe: &Probe<Monger>, rumors: &[u32], needed: &[u32], unnecessary: &[u32]) -> Contact {
    let key = |&rumor: &u32| probe.names.key(Rumor(rumor));
    Contact::Answer {
        rumors: rumors.iter().copied().map(Rumor).collect(),
        feedback: Feedback {
            needed: needed.iter().map(key).collect(),
            unnecessary: unnecessary.iter().map(key).collect(),
        },
    }
}

/// Returns the destination and text of the only message in `sent`.
#[track_caller]
fn only_message(sent: Vec<(Vec<u32>, String)>) -> (u32, String) {
    match &sent[..] {
        [(dests, message)] if dests.len() == 1 => (dests[0], message.clone()),
        _ => panic!("expected one message to one peer, found {sent:?}"),
    }
}

#[test]
fn pushes_hot_rumors_until_counter_expires() {
    let mut probe = Probe::<Monger>::new("rumor:k=2", 9);
    assert!(probe.timers.is_empty(), "an idle node sets no timer");
    assert_eq!(probe.broadcast(5), []);
    assert_eq!(probe.broadcast(3), []);
    assert_eq!(probe.timers.len(), 1);
    // Unnecessary, needed, unnecessary: a needed contact resets only that rumor's counter.
    for needed in [&[][..], &[5], &[]] {
        let (peer, message) = only_message(probe.wait());
        let rumors: &[u32] = if probe.now < Time::ZERO + CYCLE * 3 {
            &[3, 5]
        } else {
            &[5]
        };
        assert_eq!(message, format!("{:?}", call(rumors, false)));
        let unnecessary: Vec<u32> = rumors
            .iter()
            .copied()
            .filter(|rumor| !needed.contains(rumor))
            .collect();
        let feedback = answer(&probe, &[], needed, &unnecessary);
        assert_eq!(probe.receive(peer, feedback), []);
    }
    let (peer, _) = only_message(probe.wait());
    let feedback = answer(&probe, &[], &[], &[5]);
    probe.receive(peer, feedback);
    assert_eq!(probe.wait(), [], "no rumor should be hot");
    assert!(probe.timers.is_empty(), "an idle node sets no timer");
    assert_eq!(probe.known(), [3, 5]);
}

#[test]
fn unanswered_calls_count_only_when_blind() {
    let mut probe = Probe::<Monger>::new("rumor:k=1", 9);
    probe.broadcast(5);
    assert!((0..20).all(|_| !probe.wait().is_empty()));
    let mut probe = Probe::<Monger>::new("rumor:k=3,interest=blind", 9);
    probe.broadcast(5);
    let calls = (0..20).filter(|_| !probe.wait().is_empty()).count();
    assert_eq!(calls, 3);
}

#[test]
fn new_rumor_spreads_from_next_cycle() {
    let mut probe = Probe::<Monger>::new("rumor:direction=push-pull", 9);
    probe.wait();
    let needed = format!("{:?}", answer(&probe, &[], &[7], &[]));
    let unnecessary = format!("{:?}", answer(&probe, &[], &[], &[7]));
    assert_eq!(
        only_message(probe.receive(4, call(&[7], false))),
        (4, needed.clone())
    );
    assert_eq!(
        only_message(probe.receive(5, call(&[7], false))),
        (5, needed)
    );
    assert_eq!(
        probe.receive(6, call(&[], true)),
        [],
        "7 was learned in this cycle"
    );
    let (_, message) = only_message(probe.wait());
    assert_eq!(message, format!("{:?}", call(&[7], true)));
    // A rumor that the caller pushed is not sent back, and the contact counts as unnecessary.
    assert_eq!(
        only_message(probe.receive(5, call(&[7], true))),
        (5, unnecessary)
    );
    let expected = format!("{:?}", answer(&probe, &[7], &[], &[]));
    assert_eq!(
        only_message(probe.receive(6, call(&[], true))),
        (6, expected)
    );
}

#[test]
fn rejects_excess_calls_and_hunts() {
    let mut probe = Probe::<Monger>::new("rumor:limit=2,hunt=1", 9);
    for from in 1..=2 {
        assert_ne!(
            only_message(probe.receive(from, call(&[1], false))).1,
            "Busy"
        );
    }
    assert_eq!(only_message(probe.receive(3, call(&[8], false))).1, "Busy");
    assert_eq!(probe.known(), [1], "a rejected call delivers nothing");
    let first = only_message(probe.wait());
    let second = only_message(probe.receive(first.0, Contact::Busy));
    assert_eq!(first.1, second.1);
    assert_eq!(
        probe.receive(second.0, Contact::Busy),
        [],
        "the hunt limit is 1"
    );
    assert_ne!(
        only_message(probe.receive(3, call(&[8], false))).1,
        "Busy",
        "the limit resets in each cycle"
    );
}

#[test]
fn concurrent_rumors_share_messages() {
    let mut cluster = StrategyCluster::<Monger>::from_spec("rumor:k=5", 100, Seed(3));
    for rumor in 0..60 {
        cluster.broadcast(rumor * 7 % 100, rumor);
        cluster.run_for(Duration::from_millis(37));
    }
    cluster.run_for(Duration::from_secs(60));
    assert!(cluster.is_idle());
    let reached: usize = (0..60).map(|rumor| cluster.reached(rumor)).sum();
    assert!(reached > 5900, "{reached}");
    // A rumor on its own takes about 6.7 messages per node. Concurrent rumors share messages.
    assert!(cluster.nodes.rumors_sent > 30_000);
    assert!(cluster.sent() < 2 * 20_000, "{}", cluster.sent());
}

#[test]
fn json_values_spread_only_while_hot() {
    let spec = "rumor:direction=push-pull,k=2";
    let make = || {
        crate::Registry::new()
            .build(spec)
            .expect("the spec is valid")
    };
    let mut cluster = Cluster::new(7, 9, make);
    cluster.set_partitioned(true);
    cluster.request(0, r#"{"type":"broadcast","message":{"a":[1]}}"#);
    cluster.run_for(Duration::from_secs(3));
    cluster.set_partitioned(false);
    cluster.run_for(Duration::from_secs(5));
    let all = serde_json::json!([{"a": [1]}]);
    assert!((0..9).all(|node| cluster.read_value(node, "value") == all));
    // Half of the nodes restart and lose the value. It is no longer hot, so they never regain it.
    for node in 0..5 {
        cluster.restart(node);
    }
    cluster.run_for(Duration::from_secs(5));
    assert_eq!(cluster.read(0, "value"), [0i64; 0]);
}

/// Returns the number of the cycle in which the last node learned the rumor.
fn last_cycle(cluster: &StrategyCluster<Monger>) -> f64 {
    (cluster.last_delivery().nanos() / CYCLE.as_nanos() as u64) as f64
}

/// Returns each trial's residue, traffic (rumors sent per node) and cycle of the last delivery.
fn measure(spec: &str, size: u32, trials: u64) -> [Vec<f64>; 3] {
    let mut residues = Vec::new();
    let mut traffic = Vec::new();
    let mut last_cycles = Vec::new();

    for trial in 0..trials {
        let mut cluster = StrategyCluster::<Monger>::from_spec(spec, size, Seed(trial).child(spec));
        cluster.broadcast(0, 0);
        // The epidemic is over once no rumor has been sent for 20 cycles.
        let mut quiet = 0;
        while quiet < 20 && !cluster.is_idle() {
            let before = cluster.nodes.rumors_sent;
            cluster.run_for(CYCLE);
            quiet = if cluster.nodes.rumors_sent == before {
                quiet + 1
            } else {
                0
            };
        }

        let nodes = f64::from(size);
        residues.push(1.0 - cluster.reached(0) as f64 / nodes);
        traffic.push(cluster.nodes.rumors_sent as f64 / nodes);
        last_cycles.push(last_cycle(&cluster));
    }
    [residues, traffic, last_cycles]
}

/// A published value, and the magnitude of its last digit.
type Published = (f64, f64);

fn assert_table(spec: &str, trials: u64, rows: &[(u32, [Published; 3])]) {
    for (k, targets) in rows {
        let spec = format!("rumor:{spec},k={k}");
        let samples = measure(&spec, 1000, trials);
        for ((name, values), (target, digit)) in
            ["s", "m", "t_last"].iter().zip(samples).zip(targets)
        {
            let mut mean = Mean::from_samples(&values);
            if *name == "s" {
                // A tiny residue may never be observed, so use at least the Poisson error.
                mean.error = mean.error.max((target / 1000.0 / trials as f64).sqrt());
            }
            println!(
                "{spec} {name} {:.6} ± {:.6}, published {target}",
                mean.mean, mean.error
            );
            mean.assert_near(*target, *digit, &format!("{spec} {name}"));
        }
    }
}

#[test]
fn push_feedback_counter_matches_table_1() {
    assert_table(
        "direction=push,interest=feedback,loss=counter",
        test_size(12, TRIALS),
        &[
            (1, [(0.18, 0.01), (1.7, 0.1), (16.8, 0.1)]),
            (2, [(0.037, 0.001), (3.3, 0.1), (16.9, 0.1)]),
            (3, [(0.011, 0.001), (4.5, 0.1), (17.4, 0.1)]),
            (4, [(0.0036, 0.0001), (5.6, 0.1), (17.5, 0.1)]),
            (5, [(0.0012, 0.0001), (6.7, 0.1), (17.7, 0.1)]),
        ],
    );
}

#[test]
fn push_blind_coin_matches_table_2() {
    // The paper prints residues of 0.021 and 0.008 for k = 4 and 5, which about 400 trials can
    // refute. A site makes k contacts on average, so m = k(1 − s). The printed m confirms
    // s = e^(−m), which gives residues of 0.0198 and 0.00698.
    assert_table(
        "direction=push,interest=blind,loss=coin",
        TRIALS,
        &[
            (1, [(0.96, 0.01), (0.04, 0.01), (38.0, 1.0)]),
            (2, [(0.20, 0.01), (1.6, 0.1), (33.0, 1.0)]),
            (3, [(0.060, 0.001), (2.8, 0.1), (32.0, 1.0)]),
            (4, [(0.0198, 0.0001), (3.9, 0.1), (32.0, 1.0)]),
            (5, [(0.00698, 1e-5), (4.9, 0.1), (32.0, 1.0)]),
        ],
    );
}

#[test]
fn pull_feedback_counter_matches_table_3() {
    assert_table(
        "direction=pull,interest=feedback,loss=counter",
        test_size(5, TRIALS),
        &[
            (1, [(0.031, 0.001), (2.7, 0.1), (17.6, 0.1)]),
            (2, [(5.8e-4, 1e-5), (4.5, 0.1), (15.4, 0.1)]),
            (3, [(4.0e-6, 1e-7), (6.1, 0.1), (14.0, 0.1)]),
        ],
    );
}

#[test]
fn si_epidemic_rounds_match_theory() {
    for (direction, rounds) in [
        ("push", [12.30, 18.04]),
        ("pull", [9.81, 13.78]),
        ("push-pull", [6.53, 9.15]),
    ] {
        for (size, target) in [100, 1000].into_iter().zip(rounds) {
            let spec = format!("rumor:direction={direction},k=0");
            let rounds: Vec<f64> = (0..test_size(12, TRIALS))
                .map(|trial| {
                    let mut cluster =
                        StrategyCluster::<Monger>::from_spec(&spec, size, Seed(trial));
                    cluster.broadcast(0, 0);
                    while cluster.nodes.deliveries.len() < size as usize {
                        cluster.run_for(CYCLE);
                    }
                    last_cycle(&cluster)
                })
                .collect();
            let mean = Mean::from_samples(&rounds);
            println!("{spec} n={size} {mean:?} {target}");
            mean.assert_near(target, 0.01, &format!("{spec}, n = {size}"));
        }
    }
}

/// Returns −ln s / m for the residue s and the accepted calls per node m. Random pushes achieve 1.
fn efficiency(options: &str) -> f64 {
    let spec = format!("rumor:interest=blind,loss=coin,k=4,{options}");
    let mut missed = 0.0;
    let mut accepted = 0.0;

    for trial in 0..TRIALS {
        let mut cluster = StrategyCluster::<Monger>::from_spec(&spec, 1000, Seed(trial));
        cluster.broadcast(0, 0);
        cluster.run_for(CYCLE * 300);
        assert!(cluster.is_idle());

        missed += 1000.0 - cluster.reached(0) as f64;
        // The blind variant sends no feedback, so every message without a rumor is a rejection.
        let rejected = cluster.sent() - cluster.nodes.rumors_sent;
        accepted += (cluster.nodes.rumors_sent - rejected) as f64;
    }

    let nodes = 1000.0 * TRIALS as f64;
    -libm::log(missed / nodes) / (accepted / nodes)
}

#[test]
fn connection_limit_and_hunting_reduce_residue() {
    // Section 1.4 of the paper: accepted calls reach distinct nodes, so for the same number of
    // calls the residue is less than the e^(−m) of random pushes. With hunting, the calls
    // approach a permutation of the nodes.
    let unlimited = efficiency("limit=0");
    let limited = efficiency("limit=1");
    let hunting = efficiency("limit=1,hunt=9");
    println!("-ln s / m: {unlimited:.3}, with a limit {limited:.3}, hunting {hunting:.3}");
    assert!((unlimited - 1.0).abs() < 0.03, "{unlimited}");
    assert!(limited > 1.1 && hunting > limited + 0.03);
}
