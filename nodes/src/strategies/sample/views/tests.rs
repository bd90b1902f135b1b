//! Tests of a single node, and comparisons with theory.

use swelkie_protocol::Seed;
use swelkie_testing::test_size;

use super::*;
use crate::registry::Registry;
use crate::strategy::probe::Probe;
use crate::testing::{Cluster, LATENCY, Mean, StrategyCluster};

/// Returns the number of trials per measurement. An optimized build can afford more.
fn trials() -> u64 {
    test_size(15, if cfg!(debug_assertions) { 50 } else { 1000 })
}

#[test]
fn links_are_retried_and_symmetric() {
    let mut probe = Probe::<RandomViews>::new("views:picks=3", 25);
    let picked: Vec<u32> = probe.node.outbound.iter().map(|peer| peer.0).collect();
    assert_eq!(picked.len(), 3);
    probe.receive(picked[1], Message::Linked { rumors: Vec::new() });
    let request = (
        vec![picked[0], picked[2]],
        "Link { joins: true }".to_owned(),
    );
    assert_eq!(probe.wait(), std::slice::from_ref(&request));
    assert_eq!(probe.now.since(Time::ZERO), Duration::from_millis(100));
    assert_eq!(probe.wait(), [request]);
    assert_eq!(probe.now.since(Time::ZERO), Duration::from_millis(300));
    probe.receive(picked[0], Message::Linked { rumors: Vec::new() });
    probe.receive(picked[2], Message::Linked { rumors: Vec::new() });
    assert_eq!(probe.wait(), []);
    assert!(
        probe.timers.is_empty(),
        "no timer once all links are confirmed"
    );

    let other = (1..25).find(|peer| !picked.contains(peer)).unwrap();
    for from in [other, picked[0], other] {
        assert_eq!(
            probe.receive(from, Message::Link { joins: false }),
            [(vec![from], "Linked { rumors: [] }".to_owned())]
        );
    }
    let pushed = |to: &[u32]| vec![(to.to_vec(), "Push { rumor: Rumor(7) }".to_owned())];
    assert_eq!(
        probe.receive(picked[1], Message::Push { rumor: Rumor(7) }),
        pushed(&[picked[0], picked[2], other])
    );
    assert_eq!(probe.receive(other, Message::Push { rumor: Rumor(7) }), []);
    let reply = probe.receive(picked[0], Message::Link { joins: true });
    assert_eq!(
        reply,
        [(vec![picked[0]], "Linked { rumors: [Rumor(7)] }".to_owned())]
    );
    let pushed = "Push { rumor: Rumor(8) }".to_owned();
    let view = vec![picked[1], picked[2], other];
    let forwarded = probe.receive(
        picked[0],
        Message::Linked {
            rumors: vec![Rumor(7), Rumor(8)],
        },
    );
    assert_eq!(forwarded, [(view, pushed)]);
}

#[test]
fn restarted_node_catches_up() {
    let mut cluster = Cluster::new(7, 9, || {
        Registry::new().build("views").expect("the spec is valid")
    });
    for value in 0..20 {
        cluster.broadcast(value % 9, value);
    }
    cluster.run_for(Duration::from_secs(1));
    let all: Vec<i64> = (0..20).collect();
    for node in 0..9 {
        cluster.restart(node);
        cluster.run_for(Duration::from_secs(1));
        assert_eq!(cluster.read(node, "value"), all, "n{node}");
    }
}

/// Lets the links form, and then broadcasts `rumors` rumors from node 0, one at a time.
fn run_broadcasts(
    spec: &str,
    size: u32,
    rumors: u32,
    loss: f64,
    seed: u64,
) -> StrategyCluster<RandomViews> {
    let mut cluster = StrategyCluster::<RandomViews>::from_spec(spec, size, Seed(seed).child(spec));
    cluster.set_loss(loss);
    for rumor in 0..rumors {
        cluster.run_for(Duration::from_secs(10));
        cluster.broadcast(0, rumor);
    }
    cluster.run_for(Duration::from_secs(5));
    cluster
}

#[test]
fn two_picks_cost_three_messages_per_node() {
    for (size, hops) in [(25, 3.8), (100, 5.3), (1000, 7.7), (10_000, 10.0)] {
        let mut messages = Vec::new();
        let mut last = Vec::new();
        let trials = (trials() * 1000 / u64::from(size)).clamp(4, 1000);
        for seed in 0..trials {
            let cluster = run_broadcasts("views", size, 1, 0.0, seed);
            assert_eq!(cluster.reached(0), size as usize, "n = {size}, seed {seed}");
            messages.push(cluster.nodes.rumors_sent as f64 / f64::from(size));
            let elapsed = cluster.last_delivery() - cluster.nodes.deliveries[0].0;
            last.push((elapsed.as_nanos() / LATENCY.as_nanos()) as f64);
        }

        let messages = Mean::from_samples(&messages);
        let last = Mean::from_samples(&last);
        println!("n = {size}, {trials} trials: messages {messages:?}, hops {last:?}");
        // In a larger cluster, fewer links are picked by both ends.
        let links = 2.0 - 2.0 / f64::from(size - 1);
        let expected = 2.0 * links - 1.0 + 1.0 / f64::from(size);
        messages.assert_near(expected, 0.001, &format!("messages at n = {size}"));
        last.assert_near(hops, 0.1, &format!("hops at n = {size}"));
    }
}

#[test]
fn more_picks_mask_message_loss() {
    for (picks, target) in [(2, 0.68), (3, 0.992), (4, 0.9997)] {
        let spec = format!("views:picks={picks}");
        let reached: Vec<f64> = (0..trials())
            .map(|seed| {
                let cluster = run_broadcasts(&spec, 1000, 1, 0.05, seed);
                f64::from(cluster.reached(0) == 1000)
            })
            .collect();
        let mut mean = Mean::from_samples(&reached);
        mean.error = f64::sqrt(target * (1.0 - target) / trials() as f64);
        println!("{picks} picks: {mean:?}, target {target}");
        mean.assert_near(target, 0.01, &spec);
    }
}

/// Broadcasts 8 rumors among 200 nodes, and returns the nodes that each rumor missed.
fn missed(spec: &str) -> Vec<Vec<Peer>> {
    let cluster = run_broadcasts(spec, 200, 8, 0.0, 1);
    let known = &cluster.nodes.known;
    (0..8)
        .map(Rumor)
        .map(|rumor| {
            (0..200)
                .map(Peer)
                .filter(|&peer| !known.contains(peer, rumor))
                .collect()
        })
        .collect()
}

#[test]
fn directed_views_miss_same_nodes_until_redrawn() {
    let never = missed("views:links=directed");
    assert!(!never[0].is_empty());
    assert!(never.iter().all(|peers| *peers == never[0]));
    let redrawn = missed("views:links=directed,redraw=1s");
    assert!(redrawn.iter().all(|peers| !peers.is_empty()));
    assert!(redrawn.windows(2).all(|pair| pair[0] != pair[1]));
}
