//! Plain flooding: the simplest broadcast, and the baseline of every comparison.
//!
//! ```text
//!   c1 ── broadcast 7 ──► n1 ──► n2 ──► n3
//!      ◄─ broadcast_ok ──      └► n4 ──► n5
//! ```
//!
//! When a node first receives a rumor, it immediately forwards the rumor to all of its neighbors
//! except the sender. Nodes forward with a `broadcast` message that has no `msg_id` and gets no
//! reply. The strategy has no parameters.
//!
//! # Cost
//! 2·links − (nodes − 1) messages per broadcast, and the fewest hops that the topology allows.
//!
//! # Fault tolerance
//! Tolerates delay and reordering. Does not tolerate message loss, partitions or kills, because
//! nothing is resent or stored.

use serde::{Deserialize, Serialize};

use crate::parameters::{ConfigError, Guarantees, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Wire, wire};

/// The `flood` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Flood;

/// A message that carries one rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "broadcast")]
pub struct Push {
    /// The rumor.
    #[serde(rename = "message", with = "wire::rumor")]
    pub rumor: Rumor,
}

impl Wire for Push {
    fn rumor_count(&self) -> usize {
        1
    }
}

impl Strategy for Flood {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "forwards each new value to its neighbors once; in memory only",
        parameters: &[],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::FAULT_FREE),
    };

    type Config = ();
    type Message = Push;
    type Record = NoRecord;

    fn configure(_settings: &Settings) -> Result<(), ConfigError> {
        Ok(())
    }

    fn new(_config: &()) -> Flood {
        Flood
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        cx.send_to_all(cx.neighbors(), None, Push { rumor });
    }

    fn on_receive(&mut self, from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            cx.send_to_all(cx.neighbors(), Some(from), Push { rumor });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::strategy::StrategyNode;
    use crate::strategy::probe::Probe;
    use crate::testing::{Cluster, TestBench, line};

    fn node() -> StrategyNode<Flood> {
        StrategyNode::new(())
    }

    #[test]
    fn forwards_once_to_neighbors_except_sender() {
        let mut probe = Probe::<Flood>::new("flood", 9);
        probe.neighbors = vec![Peer(2), Peer(3)];
        let pushed = |to: &[u32], rumor: u32| {
            vec![(to.to_vec(), format!("Push {{ rumor: Rumor({rumor}) }}"))]
        };
        assert_eq!(probe.broadcast(5), pushed(&[2, 3], 5));
        assert_eq!(probe.receive(2, Push { rumor: Rumor(7) }), pushed(&[3], 7));
        assert_eq!(probe.receive(3, Push { rumor: Rumor(7) }), []);
        assert_eq!(probe.known(), [5, 7]);
    }

    #[test]
    fn preserves_the_text_of_values() {
        let mut node = TestBench::new(node());
        let topology =
            r#"{"type":"topology","topology":{"n1":["n2","n3"],"n2":["n1"]},"msg_id":1}"#;
        assert_eq!(
            node.receive("c0", topology),
            [
                r#"c0 {"type":"topology_ok","in_reply_to":1}"#,
                r#"store {"neighbors":["n2","n3"]}"#
            ]
        );
        let sent = node.receive(
            "c1",
            r#"{"type":"broadcast","message":{"b": 1,"a":2},"msg_id":5}"#,
        );
        assert_eq!(
            sent,
            [
                r#"c1 {"type":"broadcast_ok","in_reply_to":5}"#,
                r#"n2 {"type":"broadcast","message":{"b": 1,"a":2}}"#,
                r#"n3 {"type":"broadcast","message":{"b": 1,"a":2}}"#,
            ]
        );
        let sent = node.receive("n2", r#"{"type":"broadcast","message":7}"#);
        assert_eq!(sent, [r#"n3 {"type":"broadcast","message":7}"#]);
        assert!(
            node.receive("n3", r#"{"type":"broadcast","message":7}"#)
                .is_empty()
        );
        let duplicate = node.receive("c1", r#"{"type":"broadcast","message":7,"msg_id":6}"#);
        assert_eq!(duplicate, [r#"c1 {"type":"broadcast_ok","in_reply_to":6}"#]);
        assert_eq!(
            node.receive("c1", r#"{"type":"read","msg_id":7}"#),
            [r#"c1 {"type":"read_ok","messages":[{"b": 1,"a":2},7],"in_reply_to":7}"#]
        );
    }

    #[test]
    fn reaches_all_nodes_without_loss() {
        let mut cluster = Cluster::new(7, 6, || Box::new(node()));
        cluster.topology(&line(6));
        for value in 0..30 {
            cluster.broadcast(value % 6, value);
        }
        cluster.run_for(Duration::from_secs(1));
        for node in 0..6 {
            assert_eq!(
                cluster.read(node, "messages"),
                (0..30).collect::<Vec<i64>>(),
                "n{node}"
            );
        }
        // A line has no cycles, so each of the 5 links carries each value once.
        assert_eq!(cluster.sent(), 30 * 5);
    }
}
