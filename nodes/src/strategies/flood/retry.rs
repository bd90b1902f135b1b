//! Reliable flooding: store, forward, and resend until acknowledged.
//!
//! A node stores each new rumor before acknowledging it. The node immediately forwards the rumor to
//! all of its neighbors except the sender, and resends it until each neighbor acknowledges that it
//! has stored the rumor. See [`replica`](super::replica) for the protocol. After a restart, a node
//! sends all stored rumors to its neighbors.
//!
//! # Parameters
//! - `retry` (200ms): the time to wait for an acknowledgment. It backs off to four times as long
//!   for an unresponsive neighbor.
//! - `batch` (1000): the maximum number of rumors per message.
//!
//! # Cost
//! Without loss, about twice the messages of [`flood`](super::once), because each is acknowledged.
//! At a loss rate of p, each rumor is sent about 1/(1−p)² times per link. An idle cluster sends
//! nothing. After a restart or a topology change, every rumor crosses the node's links once more,
//! in batches.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions that heal, kills (even of all nodes at once), delay and
//! duplication. Does not tolerate wiped storage: rumors that no neighbor had are lost, and
//! neighbors do not resend rumors that the wiped node had acknowledged. Does not tolerate a machine
//! crash either, because records are written but not synced.
//!
//! # References
//! RFC 2328 (OSPF), sections 13.3, 13.5 and 13.6, for reliable flooding in link-state routing.

use super::replica::{BATCH, Policy, Replica};
use crate::parameters::{Guarantees, Kind, Parameter, TopologyUse};
use crate::strategy::StrategyInfo;

/// The `flood-retry` strategy. See the [module documentation](self).
pub type Retry = Replica<Eager>;

/// The [`Policy`] that immediately forwards to the topology's neighbors.
#[derive(Clone, Copy, Debug)]
pub struct Eager;

impl Policy for Eager {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "stores each new value and resends it until every neighbor acknowledges it",
        parameters: &[
            Parameter {
                name: "retry",
                kind: Kind::Duration,
                default: "200ms",
                summary: "time to wait for an acknowledgment; backs off to 4 times as long while \
                          a neighbor is unresponsive",
            },
            BATCH,
        ],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::ALL),
    };
    const INTERVAL: &'static str = "retry";
    const EAGER: bool = true;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::replica::Config;
    use super::*;
    use crate::strategies::GossipMessage;
    use crate::strategy::probe::Probe;
    use crate::strategy::{Peer, Rumor, Strategy, StrategyNode};
    use crate::testing::{Cluster, TestBench, line};
    use swelkie_protocol::Seed;
    use swelkie_protocol::Time;

    const TOPOLOGY: &str = r#"{"type":"topology","topology":{"n1":["n2","n3"]},"msg_id":1}"#;

    fn node(batch: usize) -> StrategyNode<Retry> {
        let interval = Duration::from_millis(200);
        StrategyNode::new(Config { interval, batch })
    }

    #[test]
    fn stores_before_sending() {
        let mut bench = TestBench::new(node(3));
        bench.receive("c0", TOPOLOGY);
        let sent = bench.receive(
            "c1",
            r#"{"type":"broadcast","message":{"a": 1},"msg_id":5}"#,
        );
        assert_eq!(
            sent,
            [
                r#"store {"rumor":{"a": 1}}"#,
                r#"c1 {"type":"broadcast_ok","in_reply_to":5}"#,
                r#"n2 {"type":"gossip","messages":[{"a": 1}]}"#,
                r#"n3 {"type":"gossip","messages":[{"a": 1}]}"#,
            ]
        );
        let sent = bench.receive("n2", r#"{"type":"gossip","messages":[7,8]}"#);
        assert_eq!(
            sent,
            [
                r#"store {"rumor":7}"#,
                r#"store {"rumor":8}"#,
                r#"n3 {"type":"gossip","messages":[7,8]}"#,
                r#"n2 {"type":"gossip_ok","messages":[7,8]}"#,
            ]
        );
    }

    #[test]
    fn retries_back_off_until_acknowledged() {
        let mut bench = TestBench::new(node(3));
        bench.receive("c0", TOPOLOGY);
        bench.receive("c1", r#"{"type":"broadcast","message":1,"msg_id":5}"#);
        bench.receive("n2", r#"{"type":"gossip_ok","messages":[1]}"#);
        let mut retry_times = Vec::new();
        while retry_times.len() < 6 {
            let sent = bench.wait();
            if !sent.is_empty() {
                assert_eq!(sent, [r#"n3 {"type":"gossip","messages":[1]}"#]);
                retry_times.push(bench.now().as_millis());
            }
        }
        assert_eq!(retry_times, [200, 600, 1400, 2200, 3000, 3800]);
        bench.receive("n3", r#"{"type":"gossip_ok","messages":[1]}"#);
        while bench.has_timer() {
            assert!(
                bench.wait().is_empty(),
                "nothing should be sent once all neighbors have acknowledged"
            );
        }
    }

    #[test]
    fn acknowledgment_resets_backoff() {
        let mut probe = Probe::<Retry>::new("flood-retry", 2);
        probe.broadcast(1);
        probe.broadcast(2);
        for _ in 0..2 {
            assert_eq!(probe.wait().len(), 1);
        }
        assert_eq!(
            probe.now.nanos(),
            600_000_000,
            "the next retry is due at 1400 ms"
        );
        probe.now = Time(900_000_000);
        let rest = vec![(vec![1], "Gossip { rumors: [Rumor(2)] }".to_owned())];
        assert_eq!(
            probe.receive(
                1,
                GossipMessage::Ack {
                    rumors: vec![Rumor(1)]
                }
            ),
            rest
        );
        for millis in [1400, 1600, 2000] {
            assert_eq!(probe.wait(), rest);
            assert_eq!(probe.now.nanos(), millis * 1_000_000);
        }
    }

    #[test]
    fn restarted_node_resends_batch_by_batch() {
        let stored = ["1", "2", "\"x\"", "4"].map(|value| format!("{{\"rumor\":{value}}}\n"));
        let stored = stored.concat() + "{\"rumor\":5"; // truncated by the kill
        let mut bench = TestBench::start(node(3), "n1", &["n1", "n2"], Seed(2), stored.into());
        let sent = bench.receive(
            "c0",
            r#"{"type":"topology","topology":{"n1":["n2"]},"msg_id":1}"#,
        );
        assert_eq!(sent[2..], [r#"n2 {"type":"gossip","messages":[1,2,"x"]}"#]);
        let sent = bench.receive("n2", r#"{"type":"gossip_ok","messages":[1,2,"x"]}"#);
        assert_eq!(sent, [r#"n2 {"type":"gossip","messages":[4]}"#]);
        assert_eq!(
            bench.receive("c1", r#"{"type":"read","msg_id":7}"#),
            [r#"c1 {"type":"read_ok","messages":[1,2,"x",4],"in_reply_to":7}"#]
        );
    }

    #[test]
    fn restart_without_topology_resends_to_all() {
        let mut bench = TestBench::new(node(3));
        bench.receive("c1", r#"{"type":"add","element":1,"msg_id":5}"#);
        let stored = bench.stored.clone();
        let mut bench = TestBench::start(node(3), "n1", &["n1", "n2"], Seed(2), stored);
        // The node sent the value when it started. This is the retry.
        assert_eq!(bench.wait(), [r#"n2 {"type":"gossip","messages":[1]}"#]);
    }

    #[test]
    fn ignores_acknowledgment_of_unknown_value() {
        let mut bench = TestBench::new(node(3));
        bench.receive("c0", TOPOLOGY);
        assert!(
            bench
                .receive("n2", r#"{"type":"gossip_ok","messages":[99]}"#)
                .is_empty()
        );
        let sent = bench.receive("c1", r#"{"type":"broadcast","message":1,"msg_id":5}"#);
        assert_eq!(sent.len(), 4, "{sent:?}");
    }

    #[test]
    fn idle_node_keeps_no_peer_state() {
        let mut probe = Probe::<Retry>::new("flood-retry", 4);
        let initial_state = format!("{:?}", probe.node);
        for rumor in [5, 3, 9, 4] {
            assert_eq!(probe.broadcast(rumor).len(), 1);
        }
        for peer in [1, 2] {
            let all = [3, 4, 5, 9].map(Rumor).to_vec();
            assert_eq!(probe.receive(peer, GossipMessage::Ack { rumors: all }), []);
        }
        // Receiving a rumor from a peer counts as an acknowledgment, and is itself acknowledged.
        let sent = probe.receive(
            3,
            GossipMessage::Gossip {
                rumors: [9, 5, 3, 4].map(Rumor).to_vec(),
            },
        );
        assert_eq!(sent.len(), 1);
        for _ in 0..3 {
            assert_eq!(probe.wait(), []);
        }
        assert!(probe.timers.is_empty());
        assert_eq!(format!("{:?}", probe.node), initial_state);
    }

    #[test]
    fn stops_sending_to_former_neighbors() {
        let mut probe = Probe::<Retry>::new("flood-retry", 4);
        probe.neighbors = vec![Peer(1), Peer(2)];
        probe.broadcast(7);
        probe.neighbors = vec![Peer(2), Peer(3)];
        let sent = probe.call(Strategy::on_neighbors);
        assert_eq!(
            sent,
            [(vec![3], "Gossip { rumors: [Rumor(7)] }".to_owned())]
        );
        for _ in 0..9 {
            let sent = probe.wait();
            assert!(sent.iter().all(|(to, _)| *to != [1]), "{sent:?}");
        }
    }

    fn cluster(seed: u64) -> Cluster {
        let mut cluster = Cluster::new(seed, 5, || Box::new(node(1000)));
        cluster.topology(&line(5));
        cluster
    }

    #[test]
    fn converges_under_heavy_loss() {
        for seed in 0..10 {
            let mut cluster = cluster(seed);
            cluster.set_loss(0.5);
            for value in 0..30 {
                cluster.broadcast(value % 5, value);
                cluster.run_for(Duration::from_millis(20));
            }
            cluster.run_for(Duration::from_secs(30));
            for node in 0..5 {
                assert_eq!(
                    cluster.read(node, "messages"),
                    (0..30).collect::<Vec<i64>>(),
                    "n{node}"
                );
            }
            assert!(cluster.is_idle(), "a converged cluster should be idle");
        }
    }
}
