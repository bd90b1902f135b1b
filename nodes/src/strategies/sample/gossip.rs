//! Probabilistic flooding: each node forwards a new rumor with a fixed probability.
//!
//! When a node first receives a rumor, it forwards the rumor to all neighbors except the sender
//! with the given `probability`, and otherwise to none. Nodes fewer than `sure` hops from the
//! origin always forward, so that the rumor does not die out immediately. Messages carry a hop
//! count that saturates at `sure`.
//!
//! # Parameters
//! - `probability` (70%): p in the paper.
//! - `sure` (1): the number of hops with certain forwarding, k in the paper. The origin is hop 0,
//!   so with 1 only the origin always forwards.
//!
//! # Cost
//! The cost of `flood`, multiplied by `probability`. The outcome is bimodal: a rumor reaches almost
//! all nodes or almost none. In most networks, a probability of 0.6 to 0.8 reaches almost all.
//!
//! # Fault tolerance
//! Tolerates only delay, and has no guarantees. A node misses a rumor if none of its neighbors
//! forwards it. On a line, a single node that does not forward stops the rumor.
//!
//! # References
//! Haas, Halpern, Li, "Gossip-Based Ad Hoc Routing", IEEE/ACM ToN 14 (2006), cs/0209011:
//! GOSSIP1(p, k).

use rand::RngExt as _;
use serde::{Deserialize, Serialize};

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Wire, wire};

/// The `gossip` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Gossip;

/// The parameters of [`Gossip`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    probability: f64,
    certain_hops: u32,
}

/// A message that carries one rumor and its hop count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "gossip")]
pub(crate) struct Message {
    /// The rumor.
    #[serde(rename = "message", with = "wire::rumor")]
    pub rumor: Rumor,
    /// The number of hops from the origin, starting at 1 and saturating at the `sure` parameter.
    pub hops: u32,
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        1
    }
}

impl Strategy for Gossip {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "forwards each new value to all neighbors with a fixed probability",
        parameters: &[
            Parameter {
                name: "probability",
                kind: Kind::Fraction,
                default: "70%",
                summary: "probability that a node forwards a value",
            },
            Parameter {
                name: "sure",
                kind: Kind::Number,
                default: "1",
                summary: "number of initial hops that always forward; 1 means only the origin",
            },
        ],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::NONE),
    };

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            probability: settings.fraction("probability"),
            certain_hops: settings.number_u32("sure"),
        })
    }

    fn new(_config: &Config) -> Gossip {
        Gossip
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        Gossip::forward(rumor, 0, None, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        if cx.deliver(message.rumor) {
            Gossip::forward(message.rumor, message.hops, Some(from), cx);
        }
    }
}

impl Gossip {
    fn forward(rumor: Rumor, hops: u32, from: Option<Peer>, cx: &mut Context<Self>) {
        let Config {
            probability,
            certain_hops,
        } = *cx.config();
        if hops < certain_hops || cx.rng().random_bool(probability) {
            let hops = (hops + 1).min(certain_hops);
            cx.send_to_all(cx.neighbors(), from, Message { rumor, hops });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::probe::Probe;
    use crate::testing::{Mean, StrategyCluster, line};
    use std::time::Duration;
    use swelkie_protocol::Seed;

    #[test]
    fn always_forwards_only_near_the_origin() {
        let mut probe = Probe::<Gossip>::new("gossip:probability=40%,sure=2", 9);
        probe.neighbors = vec![Peer(2), Peer(3)];
        let expected = |to: &[u32], rumor: u32, hops: u32| {
            let text = format!("Message {{ rumor: Rumor({rumor}), hops: {hops} }}");
            vec![(to.to_vec(), text)]
        };
        let message = |rumor: u32, hops: u32| Message {
            rumor: Rumor(rumor),
            hops,
        };
        let mut forwarded = 0;
        for rumor in (0..3000).step_by(3) {
            assert_eq!(probe.broadcast(rumor), expected(&[2, 3], rumor, 1));
            let near = rumor + 1;
            assert_eq!(probe.receive(2, message(near, 1)), expected(&[3], near, 2));
            assert_eq!(probe.receive(3, message(near, 1)), []);
            let far = rumor + 2;
            let sent = probe.receive(3, message(far, 2));
            forwarded += sent.len();
            assert!(sent.is_empty() || sent == expected(&[2], far, 2));
        }
        let deviation = f64::sqrt(1000.0 * 0.24);
        assert!((forwarded as f64 - 400.0).abs() < 4.0 * deviation);
    }

    #[test]
    fn line_reliability_matches_theory() {
        let line: Vec<Vec<Peer>> = line(10)
            .into_iter()
            .map(|neighbors| neighbors.into_iter().map(|id| Peer(id as u32)).collect())
            .collect();
        let reached: Vec<f64> = (0..4000)
            .map(|seed| {
                let mut cluster = StrategyCluster::<Gossip>::with_topology(
                    "gossip:probability=.9",
                    10,
                    line.clone(),
                    Seed(seed),
                );
                cluster.broadcast(0, 0);
                cluster.run_for(Duration::from_secs(1));
                f64::from(cluster.reached(0) == 10)
            })
            .collect();
        // The origin always forwards, and the last node does not need to.
        Mean::from_samples(&reached).assert_near(libm::pow(0.9, 8.0), 0.0, "a line of 10");
    }
}
