//! Flooding with a hop limit (time to live) in each message.
//!
//! ```text
//!   c1 ──► n1 ── hops 2 ──► n2 ── hops 1 ──► n3 ── hops 0 ──► n4      n5 never receives it
//!          hops=3
//! ```
//!
//! Each message carries the number of remaining hops. A node forwards a new rumor with one hop
//! fewer, unless none remain. With `memory=no`, a node also forwards duplicates, and only the limit
//! ends the broadcast storm.
//!
//! # Parameters
//! - `hops` (32): the maximum number of hops.
//! - `fanout` (0): the number of random peers to forward to, or 0 for all.
//! - `among` (`neighbors`): forward to the topology's `neighbors`, or to all `others`.
//! - `memory` (`yes`): with `no`, forward every copy instead of only the first.
//!
//! # Cost
//! The messages of `flood` within the limit, each longer by the `hops` field. With `memory=no` and
//! k neighbors per node, there are k·(k−1)^(h−1) copies at hop h, because a node skips only the
//! sender.
//!
//! # Fault tolerance
//! Tolerates delay and reordering if every node is within `hops` hops *along the path of the first
//! copy*. A copy that takes a longer path can arrive first, with fewer hops left. The copy on the
//! shortest path is then dropped as a duplicate. The path of a first copy never repeats a node, so
//! a limit of n − 1 always suffices. With a `fanout`, however, delivery is probabilistic. Does not
//! tolerate message loss, partitions or kills, because nothing is resent or stored.
//!
//! # References
//! The time to live of the Internet Protocol (RFC 791, section 3.2) and of Gnutella descriptors
//! ("The Annotated Gnutella Protocol Specification v0.4").

use serde::{Deserialize, Serialize};

use super::forwarding::{AMONG, FANOUT, Forwarding, MEMORY};
use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Wire, wire};

/// The `hop-limit` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HopLimit;

/// The parameters of [`HopLimit`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    hops: u32,
    forwarding: Forwarding,
}

/// A message that carries one rumor and its remaining hops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "broadcast")]
pub(crate) struct Message {
    /// The rumor.
    #[serde(rename = "message", with = "wire::rumor")]
    pub rumor: Rumor,
    /// The number of hops that remain after this one.
    pub hops: u32,
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        1
    }
}

impl HopLimit {
    /// Forwards `rumor` if it has any hops left.
    fn forward(rumor: Rumor, hops_left: u32, from: Option<Peer>, cx: &mut Context<Self>) {
        let Some(hops) = hops_left.checked_sub(1) else {
            return;
        };
        let Forwarding { fanout, among, .. } = cx.config().forwarding;
        cx.send_to_sample(among.peers(cx), fanout, from, Message { rumor, hops });
    }
}

impl Strategy for HopLimit {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "floods each new value with a hop limit",
        parameters: &[
            Parameter {
                name: "hops",
                kind: Kind::Count,
                default: "32",
                summary: "maximum number of hops that a value travels",
            },
            FANOUT,
            AMONG,
            MEMORY,
        ],
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::FAULT_FREE),
    };

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            hops: settings.number_u32("hops"),
            forwarding: Forwarding::from_settings(settings),
        })
    }

    fn new(_config: &Config) -> HopLimit {
        HopLimit
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        HopLimit::forward(rumor, cx.config().hops, None, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        if cx.config().forwarding.deliver(message.rumor, cx) {
            HopLimit::forward(message.rumor, message.hops, Some(from), cx);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::registry::Registry;
    use crate::strategy::probe::Probe;
    use crate::testing::{Cluster, line};

    fn message(rumor: u32, hops: u32) -> Message {
        let rumor = Rumor(rumor);
        Message { rumor, hops }
    }

    fn sent(to: &[u32], rumor: u32, hops: u32) -> Vec<(Vec<u32>, String)> {
        vec![(to.to_vec(), format!("{:?}", message(rumor, hops)))]
    }

    #[test]
    fn decrements_hops_and_stops_at_zero() {
        let mut probe = Probe::<HopLimit>::new("hop-limit:hops=3", 9);
        probe.neighbors = vec![Peer(1), Peer(2)];
        assert_eq!(probe.broadcast(5), sent(&[1, 2], 5, 2));
        assert_eq!(probe.receive(1, message(6, 2)), sent(&[2], 6, 1));
        assert_eq!(probe.receive(2, message(6, 2)), [], "duplicate");
        assert_eq!(probe.receive(1, message(7, 0)), [], "no hops left");
        assert_eq!(probe.known(), [5, 6, 7]);
    }

    #[test]
    fn forwards_duplicates_without_memory() {
        let mut probe = Probe::<HopLimit>::new("hop-limit:memory=no", 9);
        probe.neighbors = vec![Peer(1), Peer(2)];
        assert_eq!(probe.receive(1, message(6, 2)), sent(&[2], 6, 1));
        assert_eq!(probe.receive(2, message(6, 2)), sent(&[1], 6, 1));
        assert_eq!(probe.receive(2, message(6, 0)), []);
    }

    #[test]
    fn fanout_samples_the_configured_peers() {
        let mut probe = Probe::<HopLimit>::new("hop-limit:fanout=3,among=others", 9);
        probe.neighbors = vec![Peer(1)];
        for rumor in 0..50 {
            let [(to, _)] = &probe.receive(4, message(rumor, 9))[..] else {
                panic!("expected one message")
            };
            assert!(to.len() == 3 && !to.contains(&4) && !to.contains(&0));
        }
    }

    /// Broadcasts from one end of a line. Returns the number of nodes reached and the number of
    /// messages sent.
    fn reached(spec: &'static str, nodes: usize) -> (usize, usize) {
        let mut cluster = Cluster::new(7, nodes, move || Registry::new().build(spec).unwrap());
        cluster.topology(&line(nodes));
        cluster.broadcast(0, 1);
        cluster.run_for(Duration::from_secs(1));
        let read = |node| cluster.read(node, "messages").len();
        ((0..nodes).map(read).sum(), cluster.sent())
    }

    #[test]
    fn rumor_travels_exactly_its_hop_limit() {
        assert_eq!(reached("hop-limit:hops=3", 6), (4, 3));
        assert_eq!(reached("hop-limit:hops=5", 6), (6, 5));
        assert_eq!(reached("hop-limit", 33), (33, 32));
        assert_eq!(reached("hop-limit", 34), (33, 32));
    }
}
