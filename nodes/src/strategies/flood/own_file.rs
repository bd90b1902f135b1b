//! Flooding with a write-ahead log in a separate file for each node.
//!
//! ```text
//!   n1 ── 7 ──► n2   stores 7 and forwards it
//!               n2   is killed, restarts, reads 7 and sends it to all neighbors again
//!   n1 ── 8 ──► n2   is down: n1 does not notice, and n2 never receives 8
//! ```
//!
//! A node appends each new rumor to its own file, and then forwards the rumor once to all of its
//! neighbors except the sender. No other node opens the file, so no locking is needed. After a
//! restart, a node sends everything in its file to its neighbors once. This covers any rumors that
//! the node had stored, but not yet forwarded, when it was killed.
//!
//! # Parameters
//! - `batch` (1000): the maximum number of rumors per message after a restart.
//!
//! # Cost
//! The messages of [`flood`](super::once), plus one append per node and rumor. After a restart,
//! every rumor crosses the node's links once more.
//!
//! # Fault tolerance
//! Tolerates delay and reordering, and acknowledged rumors survive a kill. If all nodes are killed
//! at once, they exchange the contents of their files when they restart. Does not tolerate message
//! loss, partitions, or a kill while messages are in flight: a message to a node that is down is
//! lost, the sender does not retry, and the restarted node does not ask for what it missed.
//!
//! # References
//! Gray, "Notes on Data Base Operating Systems" (1978), for the write-ahead log.

use serde::{Deserialize, Serialize};

use super::replica::BATCH;
use crate::parameters::{ConfigError, Guarantees, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Wire, wire};

/// The `own-file` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct OwnFile;

/// A message that carries a batch of rumors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "gossip")]
pub struct Batch {
    /// The rumors.
    #[serde(rename = "messages", with = "wire::rumors")]
    pub rumors: Vec<Rumor>,
}

impl Wire for Batch {
    fn rumor_count(&self) -> usize {
        self.rumors.len()
    }
}

impl Strategy for OwnFile {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "stores each new value in its own file and forwards it to its neighbors once",
        parameters: &[BATCH],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::FAULT_FREE),
    };
    const DURABLE: bool = true;

    /// The maximum number of rumors per message.
    type Config = usize;
    type Message = Batch;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<usize, ConfigError> {
        Ok(settings.number(BATCH.name))
    }

    fn new(_batch: &usize) -> OwnFile {
        OwnFile
    }

    fn on_neighbors(&mut self, cx: &mut Context<Self>) {
        let stored: Vec<Rumor> = cx.known().collect();
        for batch in stored.chunks(*cx.config()) {
            let rumors = batch.to_vec();
            cx.send_to_all(cx.neighbors(), None, Batch { rumors });
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let rumors = vec![rumor];
        cx.send_to_all(cx.neighbors(), None, Batch { rumors });
    }

    fn on_receive(&mut self, from: Peer, message: &Batch, cx: &mut Context<Self>) {
        let new = cx.deliver_all(&message.rumors);
        if !new.is_empty() {
            cx.send_to_all(cx.neighbors(), Some(from), Batch { rumors: new });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::registry::Registry;
    use crate::strategy::StrategyNode;
    use crate::testing::{Cluster, TestBench, line};
    use swelkie_protocol::Seed;

    const TOPOLOGY: &str = r#"{"type":"topology","topology":{"n1":["n2","n3"]},"msg_id":1}"#;

    #[test]
    fn stores_before_forwarding_once() {
        let mut bench = TestBench::new(StrategyNode::<OwnFile>::new(1000));
        bench.receive("c0", TOPOLOGY);
        let gossip = r#"{"type":"gossip","messages":[7,8]}"#;
        assert_eq!(
            bench.receive("n2", gossip),
            [
                r#"store {"rumor":7}"#.to_owned(),
                r#"store {"rumor":8}"#.to_owned(),
                format!("n3 {gossip}")
            ]
        );
        assert!(bench.receive("n3", gossip).is_empty());
        assert!(!bench.has_timer());
    }

    #[test]
    fn restarted_node_resends_file_in_batches() {
        let stored = b"{\"rumor\":1}\n{\"rumor\":2}\n{\"rumor\":3}\n".to_vec();
        let node = StrategyNode::<OwnFile>::new(2);
        let mut bench = TestBench::start(node, "n1", &["n1", "n2", "n3"], Seed(2), stored);
        assert_eq!(
            bench.receive("c0", TOPOLOGY)[2..],
            [
                r#"n2 {"type":"gossip","messages":[1,2]}"#,
                r#"n3 {"type":"gossip","messages":[1,2]}"#,
                r#"n2 {"type":"gossip","messages":[3]}"#,
                r#"n3 {"type":"gossip","messages":[3]}"#,
            ]
        );
    }

    /// Returns a line of five nodes that each received four values during a total partition.
    fn cluster_after_partition() -> Cluster {
        let mut cluster = Cluster::new(3, 5, || Registry::new().build("own-file").unwrap());
        cluster.topology(&line(5));
        cluster.set_partitioned(true);
        for value in 0..20 {
            cluster.broadcast(value % 5, value);
        }
        cluster.run_for(Duration::from_millis(100));
        cluster.set_partitioned(false);
        cluster
    }

    fn read_counts(cluster: &mut Cluster) -> Vec<usize> {
        (0..5)
            .map(|node| cluster.read(node, "messages").len())
            .collect()
    }

    #[test]
    fn lost_messages_are_not_recovered() {
        let mut cluster = cluster_after_partition();
        cluster.run_for(Duration::from_secs(60));
        assert_eq!(read_counts(&mut cluster), [4; 5]);
        cluster.restart(2);
        cluster.run_for(Duration::from_secs(60));
        // Every node receives the values in n2's file, but n2 receives nothing from the others.
        assert_eq!(read_counts(&mut cluster), [8, 8, 4, 8, 8]);
    }
}
