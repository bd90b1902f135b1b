//! Flooding without duplicate suppression, which causes a broadcast storm.
//!
//! ```text
//!   c1 ── 7 ──► n1 ─┬─► n2 ─┬─► n1 ─┬─► …      a copy follows every walk in the topology
//!                   │       └─► n3 ─┴─► …
//!                   └─► n3 ─┬─► n1 ─┬─► …
//!                           └─► n2 ─┴─► …
//! ```
//!
//! A node immediately forwards every rumor that it receives to all of its neighbors, including
//! duplicates and including the sender. Forwarding needs no state, but it never terminates. The
//! strategy exists to show the broadcast storm in comparisons. It has no parameters.
//!
//! # Cost
//! Unbounded. If every node has k neighbors, one rumor causes kʰ messages at hop h. With two nodes,
//! one message bounces back and forth forever. The storm dies out if the network loses a fraction
//! of messages greater than 1 − 1/k.
//!
//! # Fault tolerance
//! There are no guarantees: a run ends when a queue is full or the time limit is reached. Until
//! then, the node answers every read, and its redundancy usually masks message loss.
//!
//! # References
//! Ni, Tseng, Chen, Sheu, "The broadcast storm problem in a mobile ad hoc network", MobiCom 1999.
//! Unlike the nodes in the paper, these do not remember what they have forwarded.

use super::once::Push;
use crate::parameters::{ConfigError, Guarantees, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo};

/// The `flood-forever` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Forever;

impl Strategy for Forever {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "floods without duplicate suppression, which causes a broadcast storm",
        parameters: &[],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::NONE),
    };
    const CAUSES_STORM: bool = true;

    type Config = ();
    type Message = Push;
    type Record = NoRecord;

    fn configure(_settings: &Settings) -> Result<(), ConfigError> {
        Ok(())
    }

    fn new(_config: &()) -> Forever {
        Forever
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        cx.send_to_all(cx.neighbors(), None, Push { rumor });
    }

    fn on_receive(&mut self, _from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
        cx.deliver(rumor);
        cx.send_to_all(cx.neighbors(), None, Push { rumor });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::registry::Registry;
    use crate::strategy::probe::Probe;
    use crate::testing::{Cluster, line};

    #[test]
    fn forwards_duplicates_to_all_neighbors() {
        let mut probe = Probe::<Forever>::new("flood-forever", 9);
        probe.neighbors = vec![Peer(2), Peer(3)];
        let expected = vec![(vec![2, 3], "Push { rumor: Rumor(7) }".to_owned())];
        for _ in 0..3 {
            assert_eq!(probe.receive(2, Push { rumor: Rumor(7) }), expected);
        }
        assert_eq!(probe.known(), [7]);
    }

    /// Returns the number of messages that one broadcast causes within `hops` hops, and the number
    /// of nodes that it reaches.
    fn storm(nodes: usize, topology: &[Vec<usize>], hops: u64) -> (usize, usize) {
        let mut cluster =
            Cluster::new(7, nodes, || Registry::new().build("flood-forever").unwrap());
        cluster.topology(topology);
        cluster.broadcast(0, 1);
        cluster.run_for(Duration::from_millis(hops));
        let sent = cluster.sent();
        assert!(!cluster.is_idle(), "the storm should never end");
        let read = |node| cluster.read(node, "messages").len();
        (sent, (0..nodes).map(read).sum())
    }

    #[test]
    fn messages_grow_exponentially_with_hops() {
        let topology: Vec<Vec<usize>> = (0..4)
            .map(|node| (0..4).filter(|&other| other != node).collect())
            .collect();
        // 3 + 9 + 27 + …, at one hop per millisecond.
        assert_eq!(storm(4, &topology, 0), (3, 1));
        assert_eq!(storm(4, &topology, 1), (3 + 9, 4));
        assert_eq!(storm(4, &topology, 8).0, (3usize.pow(10) - 3) / 2);
        // With two nodes, one copy bounces back and forth.
        assert_eq!(storm(2, &line(2), 1000), (1001, 2));
    }
}
