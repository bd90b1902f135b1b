//! One node at a time, then the paper's tables.

use std::time::Duration;

use swelkie_protocol::{Seed, Time};

use super::message::Feedback;
use super::{Contact, Monger};
use crate::strategy::probe::Probe;
use crate::strategy::{Names as _, Rumor};
use crate::testing::{Cluster, Mean, StrategyCluster};

const CYCLE: Duration = Duration::from_millis(100);

/// Trials per figure: an optimized build can afford more.
const TRIALS: u64 = if cfg!(debug_assertions) { 25 } else { 400 };

fn call(rumors: &[u32], asks: bool) -> Contact {
    let rumors = rumors.iter().copied().map(Rumor).collect();
    Contact::Call { rumors, asks }
}

fn answer(probe: &Probe<Monger>, rumors: &[u32], needed: &[u32], in_vain: &[u32]) -> Contact {
    let key = |&rumor: &u32| probe.names.key(Rumor(rumor));
    Contact::Answer {
        rumors: rumors.iter().copied().map(Rumor).collect(),
        opinion: Feedback {
            needed: needed.iter().map(key).collect(),
            in_vain: in_vain.iter().map(key).collect(),
        },
    }
}

/// What one peer was told.
#[track_caller]
fn only(sent: Vec<(Vec<u32>, String)>) -> (u32, String) {
    match &sent[..] {
        [(dests, said)] if dests.len() == 1 => (dests[0], said.clone()),
        _ => panic!("one message to one peer: {sent:?}"),
    }
}

#[test]
fn all_that_is_hot_goes_into_one_call_per_cycle_until_enough_were_in_vain() {
    let mut probe = Probe::<Monger>::new("rumor:k=2", 9);
    assert!(probe.timers.is_empty(), "silent when idle");
    assert_eq!(probe.broadcast(5), []);
    assert_eq!(probe.broadcast(3), []);
    assert_eq!(probe.timers.len(), 1);
    // In vain, needed, in vain: a useful contact resets the counter of that rumor only.
    for needed in [&[][..], &[5], &[]] {
        let (peer, said) = only(probe.wait());
        let rumors: &[u32] = if probe.now < Time::ZERO + CYCLE * 3 {
            &[3, 5]
        } else {
            &[5]
        };
        assert_eq!(said, format!("{:?}", call(rumors, false)));
        let in_vain: Vec<u32> = (rumors.iter().copied())
            .filter(|rumor| !needed.contains(rumor))
            .collect();
        let opinion = answer(&probe, &[], needed, &in_vain);
        assert_eq!(probe.receive(peer, opinion), []);
    }
    let (peer, _) = only(probe.wait());
    let opinion = answer(&probe, &[], &[], &[5]);
    probe.receive(peer, opinion);
    assert_eq!(probe.wait(), [], "nothing is hot any more");
    assert!(probe.timers.is_empty(), "silent when idle");
    assert_eq!(probe.known(), [3, 5]);
}

#[test]
fn an_unanswered_call_counts_for_the_blind_only() {
    let mut probe = Probe::<Monger>::new("rumor:k=1", 9);
    probe.broadcast(5);
    assert!((0..20).all(|_| !probe.wait().is_empty()));
    let mut probe = Probe::<Monger>::new("rumor:k=3,interest=blind", 9);
    probe.broadcast(5);
    let calls = (0..20).filter(|_| !probe.wait().is_empty()).count();
    assert_eq!(calls, 3);
}

#[test]
fn what_was_learnt_in_this_cycle_was_needed_and_waits_for_the_next() {
    let mut probe = Probe::<Monger>::new("rumor:direction=push-pull", 9);
    probe.wait();
    let needed = format!("{:?}", answer(&probe, &[], &[7], &[]));
    let in_vain = format!("{:?}", answer(&probe, &[], &[], &[7]));
    assert_eq!(
        only(probe.receive(4, call(&[7], false))),
        (4, needed.clone())
    );
    assert_eq!(only(probe.receive(5, call(&[7], false))), (5, needed));
    assert_eq!(probe.receive(6, call(&[], true)), [], "learnt just now");
    let (_, said) = only(probe.wait());
    assert_eq!(said, format!("{:?}", call(&[7], true)));
    // One that knows it is not told it again, and says so itself.
    assert_eq!(only(probe.receive(5, call(&[7], true))), (5, in_vain));
    let told = format!("{:?}", answer(&probe, &[7], &[], &[]));
    assert_eq!(only(probe.receive(6, call(&[], true))), (6, told));
}

#[test]
fn too_many_calls_are_refused_and_the_refused_hunt_for_another() {
    let mut probe = Probe::<Monger>::new("rumor:limit=2,hunt=1", 9);
    for from in 1..=2 {
        assert_ne!(only(probe.receive(from, call(&[1], false))).1, "Busy");
    }
    assert_eq!(only(probe.receive(3, call(&[8], false))).1, "Busy");
    assert_eq!(probe.known(), [1], "what was refused was not heard");
    let first = only(probe.wait());
    let second = only(probe.receive(first.0, Contact::Busy));
    assert_eq!(first.1, second.1);
    assert_eq!(probe.receive(second.0, Contact::Busy), [], "one hunt only");
    assert_ne!(
        only(probe.receive(3, call(&[8], false))).1,
        "Busy",
        "a new cycle"
    );
}

#[test]
fn many_rumors_spread_side_by_side_and_then_it_is_silent() {
    let mut cluster = StrategyCluster::<Monger>::from_spec("rumor:k=5", 100, Seed(3));
    for rumor in 0..60 {
        cluster.broadcast(rumor * 7 % 100, rumor);
        cluster.run_for(Duration::from_millis(37));
    }
    cluster.run_for(Duration::from_secs(60));
    assert!(cluster.is_idle());
    let reached: usize = (0..60).map(|rumor| cluster.reached(rumor)).sum();
    assert!(reached > 5900, "{reached}");
    // One by one each takes about 6.7 messages per node; in company they share them.
    assert!(cluster.nodes.carried > 30_000);
    assert!(cluster.sent() < 2 * 20_000, "{}", cluster.sent());
}

#[test]
fn values_travel_as_json_and_whoever_is_cut_off_too_long_misses_them() {
    let spec = "rumor:direction=push-pull,k=2";
    let make = || crate::registry::build(spec).expect("a spec");
    let mut cluster = Cluster::new(7, 9, make);
    cluster.set_partitioned(true);
    cluster.request(0, r#"{"type":"broadcast","message":{"a":[1]}}"#);
    cluster.run_for(Duration::from_secs(3));
    cluster.set_partitioned(false);
    cluster.run_for(Duration::from_secs(5));
    let all = serde_json::json!([{"a": [1]}]);
    assert!((0..9).all(|node| cluster.read_value(node, "value") == all));
    // Half of them forget what they told; nobody tells it again.
    for node in 0..5 {
        cluster.restart(node, false);
    }
    cluster.run_for(Duration::from_secs(5));
    assert_eq!(cluster.read(0, "value"), [0i64; 0]);
}

/// Residue, rumors carried per node, and the cycle of the last infection, over trials.
fn monger(spec: &str, size: u32) -> [Vec<f64>; 3] {
    let mut figures = [const { Vec::new() }; 3];
    for trial in 0..TRIALS {
        let mut cluster = StrategyCluster::<Monger>::from_spec(spec, size, Seed(trial).child(spec));
        cluster.broadcast(0, 0);
        // Quiet is when nothing was carried for 20 cycles.
        let mut quiet = 0;
        while quiet < 20 && !cluster.is_idle() {
            let before = cluster.nodes.carried;
            cluster.run_for(CYCLE);
            quiet = if cluster.nodes.carried == before {
                quiet + 1
            } else {
                0
            };
        }
        let n = f64::from(size);
        let last = cluster.nodes.deliveries.last().expect("the origin").0;
        figures[0].push(1.0 - cluster.reached(0) as f64 / n);
        figures[1].push(cluster.nodes.carried as f64 / n);
        figures[2].push((last.nanos() / CYCLE.as_nanos() as u64) as f64);
    }
    figures
}

/// A target and the size of its last digit.
type Printed = (f64, f64);

fn assert_table(spec: &str, rows: &[(u32, [Printed; 3])]) {
    for (k, targets) in rows {
        let spec = format!("rumor:{spec},k={k}");
        let figures = monger(&spec, 1000);
        for ((name, values), (target, digit)) in
            ["s", "m", "t_last"].iter().zip(figures).zip(targets)
        {
            let mut mean = Mean::of(&values);
            if *name == "s" {
                // Rare enough, none may be seen: then the error is that of a rare event.
                mean.error = mean.error.max((target / 1000.0 / TRIALS as f64).sqrt());
            }
            println!(
                "{spec} {name} {:.6} ± {:.6}, printed {target}",
                mean.mean, mean.error
            );
            mean.assert_near(*target, *digit, &format!("{spec} {name}"));
        }
    }
}

#[test]
fn push_with_feedback_and_a_counter_is_table_1_of_the_paper() {
    assert_table(
        "direction=push,interest=feedback,loss=counter",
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
fn push_blind_with_a_coin_is_table_2_of_the_paper() {
    // Printed are residues of .021 and .008 for k = 4 and 5, which some 400 trials tell from
    // the truth. A site makes k contacts on average, so m = k(1 − s), and with s = e^(−m),
    // of which the printed m does not leave a doubt, s is .0198 and .00698.
    assert_table(
        "direction=push,interest=blind,loss=coin",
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
fn pull_with_feedback_and_a_counter_is_table_3_of_the_paper() {
    assert_table(
        "direction=pull,interest=feedback,loss=counter",
        &[
            (1, [(0.031, 0.001), (2.7, 0.1), (17.6, 0.1)]),
            (2, [(5.8e-4, 1e-5), (4.5, 0.1), (15.4, 0.1)]),
            (3, [(4.0e-6, 1e-7), (6.1, 0.1), (14.0, 0.1)]),
        ],
    );
}

#[test]
fn interest_that_is_never_lost_reaches_everybody_in_the_rounds_of_theory() {
    for (direction, rounds) in [
        ("push", [12.30, 18.04]),
        ("pull", [9.81, 13.78]),
        ("push-pull", [6.53, 9.15]),
    ] {
        for (size, target) in [100, 1000].into_iter().zip(rounds) {
            let spec = format!("rumor:direction={direction},k=0");
            let rounds: Vec<f64> = (0..TRIALS)
                .map(|trial| {
                    let mut cluster =
                        StrategyCluster::<Monger>::from_spec(&spec, size, Seed(trial));
                    cluster.broadcast(0, 0);
                    while cluster.nodes.deliveries.len() < size as usize {
                        cluster.run_for(CYCLE);
                    }
                    let last = cluster.nodes.deliveries.last().expect("the origin").0;
                    (last.nanos() / CYCLE.as_nanos() as u64) as f64
                })
                .collect();
            let mean = Mean::of(&rounds);
            println!("{spec} n={size} {mean:?} {target}");
            mean.assert_near(target, 0.01, &format!("{spec}, n = {size}"));
        }
    }
}

#[test]
fn a_node_that_accepts_one_call_per_cycle_makes_the_most_of_pushes_and_hunting_more() {
    // The paper, section 1.4: calls that are accepted hit different nodes, so with as many
    // of them the residue is smaller than the e^(−m) of pushes at random; with hunting
    // they come close to a permutation of the nodes.
    let yields = |options: &str| {
        let spec = format!("rumor:interest=blind,loss=coin,k=4,{options}");
        let (mut missed, mut accepted) = (0.0, 0.0);
        for trial in 0..TRIALS {
            let mut cluster = StrategyCluster::<Monger>::from_spec(&spec, 1000, Seed(trial));
            cluster.broadcast(0, 0);
            cluster.run_for(CYCLE * 300);
            assert!(cluster.is_idle());
            missed += 1000.0 - cluster.reached(0) as f64;
            // Blind, what carries nothing is a refusal.
            let refused = cluster.sent() - cluster.nodes.carried;
            accepted += (cluster.nodes.carried - refused) as f64;
        }
        let nodes = 1000.0 * TRIALS as f64;
        -(missed / nodes).ln() / (accepted / nodes)
    };
    let (free, limited, hunting) = (
        yields("limit=0"),
        yields("limit=1"),
        yields("limit=1,hunt=9"),
    );
    println!("-ln s / m: {free:.3}, with a limit {limited:.3}, hunting {hunting:.3}");
    assert!((free - 1.0).abs() < 0.03, "{free}");
    assert!(limited > 1.1 && hunting > limited + 0.03);
}
