//! Forward once: the simplest broadcast.
//!
//! ```text
//!   c1 ── broadcast 7 ──► n1 ──► n2 ──► n3      each node tells the neighbours that
//!      ◄─ broadcast_ok ──      └► n4 ──► n5     did not tell it, the first time only
//! ```
//!
//! - Idea: what is new is told to the topology's neighbours except its sender, at
//!   once and once. Between nodes it is a `broadcast` without `msg_id`, which
//!   nobody answers.
//! - Source: folklore; the baseline of every comparison.
//! - Parameters: none.
//! - Cost: 2·links − (nodes − 1) messages per broadcast in all, and as few hops as
//!   the topology has.
//! - Survives delay and reordering. Does not survive loss, cuts or kills: nothing
//!   is repeated and nothing is stored.

use serde::{Deserialize, Serialize};

use crate::parameters::{ConfigError, Promises, Settings};
use crate::strategy::{About, Context, NoRecord, Peer, Rumor, Strategy, Wire, wire};

/// The flood strategy. See the module.
#[derive(Clone, Copy, Debug, Default)]
pub struct Flood;

/// What nodes say: here is a rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "broadcast")]
pub struct Push {
    /// The rumor.
    #[serde(rename = "message", with = "wire::rumor")]
    pub rumor: Rumor,
}

impl Wire for Push {
    fn carried(&self) -> usize {
        1
    }
}

impl Strategy for Flood {
    const ABOUT: About = About {
        name: "flood",
        family: "flood",
        summary: "tells its neighbours once what is new; keeps it in memory only",
        parameters: &[],
        promises: Promises::CALM,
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
        cx.tell(cx.neighbours(), None, Push { rumor });
    }

    fn on_receive(&mut self, from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            cx.tell(cx.neighbours(), Some(from), Push { rumor });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::strategy::StrategyNode;
    use crate::strategy::probe::Probe;
    use crate::testing::{Bench, Cluster, line};

    fn node() -> StrategyNode<Flood> {
        StrategyNode::new(())
    }

    #[test]
    fn what_is_new_is_told_once_to_the_neighbours_except_its_sender() {
        let mut probe = Probe::<Flood>::new("flood", 9);
        probe.neighbours = vec![Peer(2), Peer(3)];
        let told = |to: &[u32], rumor: u32| {
            vec![(to.to_vec(), format!("Push {{ rumor: Rumor({rumor}) }}"))]
        };
        assert_eq!(probe.broadcast(5), told(&[2, 3], 5));
        assert_eq!(probe.receive(2, Push { rumor: Rumor(7) }), told(&[3], 7));
        assert_eq!(probe.receive(3, Push { rumor: Rumor(7) }), []);
        assert_eq!(probe.known(), [5, 7]);
    }

    #[test]
    fn a_client_sees_any_value_as_it_was_written_and_peers_are_told_in_the_same_text() {
        let mut node = Bench::new(node());
        let topology =
            r#"{"type":"topology","topology":{"n1":["n2","n3"],"n2":["n1"]},"msg_id":1}"#;
        assert_eq!(
            node.receive("c0", topology),
            [
                r#"c0 {"type":"topology_ok","in_reply_to":1}"#,
                r#"store {"neighbours":["n2","n3"]}"#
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
        let again = node.receive("c1", r#"{"type":"broadcast","message":7,"msg_id":6}"#);
        assert_eq!(again, [r#"c1 {"type":"broadcast_ok","in_reply_to":6}"#]);
        assert_eq!(
            node.receive("c1", r#"{"type":"read","msg_id":7}"#),
            [r#"c1 {"type":"read_ok","messages":[{"b": 1,"a":2},7],"in_reply_to":7}"#]
        );
    }

    #[test]
    fn every_node_of_a_line_hears_everything_when_nothing_is_lost() {
        let mut cluster = Cluster::new(7, 6, || Box::new(node()));
        cluster.topology(&line(6));
        for value in 0..30 {
            cluster.request(
                value % 6,
                &format!(r#"{{"type":"broadcast","message":{value}}}"#),
            );
        }
        cluster.run_for(Duration::from_secs(1));
        for node in 0..6 {
            assert_eq!(
                cluster.read(node, "messages"),
                (0..30).collect::<Vec<i64>>(),
                "n{node}"
            );
        }
        // Each of the 5 links carries each message once: a line has no cycle.
        assert_eq!(cluster.sent(), 30 * 5);
    }
}
