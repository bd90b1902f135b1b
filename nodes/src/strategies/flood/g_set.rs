//! A grow-only set (G-Set) CRDT that resends deltas until every node acknowledges them.
//!
//! Once per `gossip` interval, each node sends every other node the values that the other node may
//! lack, until they are acknowledged. See [`replica`](super::replica) for the protocol. The set
//! only grows, so reordering, duplication and delay do not matter. A value is stored before it is
//! acknowledged, and is sent again after a restart. The topology is ignored.
//!
//! # Parameters
//! - `gossip` (100ms): the interval. It backs off to four times as long for an unresponsive node.
//! - `batch` (1000): the maximum number of values per message.
//!
//! # Cost
//! Up to 2·n·(n−1) messages per interval in which a value was added, regardless of the number of
//! values. An idle cluster sends nothing. Every node is one hop away, and a hop takes up to one
//! interval.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions that heal, kills, delay, duplication and reordering. Does not
//! tolerate wiped storage: values that no other node had are lost, and the other nodes do not
//! resend values that the wiped node had acknowledged.
//!
//! # References
//! - Shapiro, Preguiça, Baquero, Zawirski, "A comprehensive study of Convergent and Commutative
//!   Replicated Data Types", INRIA RR-7506 (2011), section 3.3.1, for the G-Set.
//! - Almeida, Shoker, Baquero, "Delta State Replicated Data Types", JPDC 111 (2018), for resending
//!   deltas until they are acknowledged.

use super::replica::{BATCH, Policy, Replica};
use crate::parameters::{Guarantees, Kind, Parameter, TopologyUse};
use crate::strategy::StrategyInfo;

/// The `g-set` strategy. See the [module documentation](self).
pub type GSet = Replica<Periodic>;

/// The [`Policy`] that sends to all other nodes once per interval.
#[derive(Clone, Copy, Debug)]
pub struct Periodic;

impl Policy for Periodic {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "a durable grow-only set CRDT that sends deltas until they are acknowledged",
        parameters: &[
            Parameter {
                name: "gossip",
                kind: Kind::Duration,
                default: "100ms",
                summary: "time between deltas; backs off to 4 times as long while a peer is \
                          unresponsive",
            },
            BATCH,
        ],
        topology: TopologyUse::Never,
        guarantees: Some(Guarantees::ALL),
    };
    const INTERVAL: &'static str = "gossip";
    const EAGER: bool = false;
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::replica::Config;
    use super::*;
    use crate::strategy::StrategyNode;
    use crate::testing::{Cluster, TestBench};
    use swelkie_protocol::Seed;

    fn node() -> StrategyNode<GSet> {
        let interval = Duration::from_millis(100);
        StrategyNode::new(Config {
            interval,
            batch: 1000,
        })
    }

    #[test]
    fn batches_adds_per_interval() {
        let mut bench = TestBench::new(node());
        assert_eq!(
            bench.receive("c1", r#"{"type":"add","element":1,"msg_id":5}"#),
            [
                r#"store {"neighbors":"all"}"#,
                r#"store {"rumor":1}"#,
                r#"c1 {"type":"add_ok","in_reply_to":5}"#,
            ]
        );
        bench.receive("c1", r#"{"type":"add","element":"x","msg_id":6}"#);
        assert_eq!(bench.wait(), [r#"n2 {"type":"gossip","messages":[1,"x"]}"#]);
        assert_eq!(bench.wait(), [r#"n3 {"type":"gossip","messages":[1,"x"]}"#]);
        assert_eq!(bench.now(), Duration::from_millis(100));
        assert_eq!(
            bench.receive("c1", r#"{"type":"read","msg_id":7}"#),
            [r#"c1 {"type":"read_ok","value":[1,"x"],"in_reply_to":7}"#]
        );
    }

    #[test]
    fn restarted_node_resends_without_client_request() {
        let stored = b"{\"rumor\":1}\n{\"rumor\":2}\n".to_vec();
        let mut bench = TestBench::start(node(), "n1", &["n1", "n2"], Seed(2), stored);
        assert_eq!(bench.wait(), [r#"n2 {"type":"gossip","messages":[1,2]}"#]);
    }

    #[test]
    fn sets_converge_under_loss_and_across_restarts() {
        for seed in 0..10 {
            let mut cluster = Cluster::new(seed, 5, || Box::new(node()));
            cluster.set_loss(0.5);
            for value in 0..40 {
                let added =
                    cluster.request(value % 5, &format!(r#"{{"type":"add","element":{value}}}"#));
                assert!(added.is_some());
                cluster.run_for(Duration::from_millis(30));
                if value % 10 == 9 {
                    cluster.restart(value % 4);
                }
            }
            cluster.run_for(Duration::from_secs(30));
            for node in 0..5 {
                assert_eq!(
                    cluster.read(node, "value"),
                    (0..40).collect::<Vec<i64>>(),
                    "n{node}"
                );
            }
            assert!(cluster.is_idle());
        }
    }
}
