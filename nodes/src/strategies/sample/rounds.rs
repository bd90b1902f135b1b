//! Infect-and-die gossip in rounds: new rumors are sent once, in a batch, to a random sample.
//!
//! ```text
//!   ──┬── round 6 ──────────┬── round 7 ──────┬── round 8 ──
//!     │   receives 3, 8     │ samples n4, n9: │ nothing new:
//!     │                     ▼ [3, 8] to both  ▼ no message, no timer
//! ```
//!
//! A node collects new rumors during a round. At the end of the round, it chooses one random sample
//! of `fanout` peers, and sends each peer all of the collected rumors or a random subset of them.
//!
//! # Parameters
//! - `fanout` (4): the number of peers per round.
//! - `share`: if set, select this share of the peers instead, rounded up.
//! - `probability`: if set, select each peer with this probability instead.
//! - `subset` (1): the probability that a selected peer receives a given rumor.
//! - `interval` (100ms): the length of a round.
//! - `among`: sample from all `others`, or from the topology's `neighbors`. The default is
//!   `neighbors` if the user names a topology.
//!
//! # Cost
//! `fanout` messages per node for each round in which the node received new rumors, regardless of
//! their number. A rumor takes about log n rounds to spread.
//!
//! # Fault tolerance
//! Like [`sample`](super::fanout), it has no guarantees. An unlucky sample misses the same nodes
//! for all rumors of its round, so batching reduces messages but not risk.
//!
//! # References
//! The rounds of Birman, Hayden, Ozkasap, Xiao, Budiu, Minsky, "Bimodal Multicast", ACM TOCS 17
//! (1999), without the repair phase. The fanout thresholds are those of `sample`.

use std::time::Duration;

use rand::RngExt as _;
use serde::{Deserialize, Serialize};
use swelkie_protocol::Rng;

use super::fanout::{SampleSize, share_of};
use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{
    Among, Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire,
};

/// The `sample-rounds` strategy. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct SampleRounds {
    /// The rumors learned in this round. A timer is pending whenever this is non-empty.
    pending: Vec<Rumor>,
}

/// The parameters of [`SampleRounds`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    size: SampleSize,
    /// The probability that a selected peer receives a given rumor.
    subset: f64,
    interval: Duration,
    among: Among,
}

/// A message that carries the new rumors of one round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "news")]
pub(crate) struct Batch {
    /// The rumors.
    #[serde(rename = "messages", with = "wire::rumors")]
    pub rumors: Vec<Rumor>,
}

impl Wire for Batch {
    fn rumor_count(&self) -> usize {
        self.rumors.len()
    }
}

impl Strategy for SampleRounds {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "sends each round's new values to a random sample of peers",
        parameters: &[
            Parameter {
                name: "fanout",
                kind: Kind::Peers,
                default: "4",
                summary: "number of peers to send to per round",
            },
            Parameter {
                name: "share",
                kind: Kind::Fraction,
                default: "0",
                summary: "if set, send to this share of the peers instead, rounded up",
            },
            Parameter {
                name: "probability",
                kind: Kind::Fraction,
                default: "0",
                summary: "if set, send to each peer with this probability instead",
            },
            Parameter {
                name: "subset",
                kind: Kind::Fraction,
                default: "1",
                summary: "probability that a selected peer receives a given value",
            },
            Parameter {
                name: "interval",
                kind: Kind::Duration,
                default: "100ms",
                summary: "length of a round",
            },
            Among::PARAMETER,
        ],
        topology: TopologyUse::WhenNamed,
        guarantees: Some(Guarantees::NONE),
    };

    type Config = Config;
    type Message = Batch;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            size: SampleSize::from_settings(settings)?,
            subset: settings.fraction("subset"),
            interval: settings.duration("interval"),
            among: Among::from_settings(settings),
        })
    }

    fn new(_config: &Config) -> SampleRounds {
        SampleRounds::default()
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.enqueue(rumor, cx);
    }

    fn on_receive(&mut self, _from: Peer, Batch { rumors }: &Batch, cx: &mut Context<Self>) {
        for &rumor in rumors {
            if cx.deliver(rumor) {
                self.enqueue(rumor, cx);
            }
        }
    }

    fn on_timer(&mut self, _tag: Tag, cx: &mut Context<Self>) {
        let rumors = std::mem::take(&mut self.pending);
        if cx.config().subset < 1.0 {
            send_subsets(&rumors, cx);
        } else {
            send_all(rumors, cx);
        }
    }
}

impl SampleRounds {
    fn enqueue(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        if self.pending.is_empty() {
            cx.set_cycle_timer(cx.config().interval, Tag::default());
        }
        self.pending.push(rumor);
    }
}

/// Sends all of `rumors` to a sample of the peers.
fn send_all(rumors: Vec<Rumor>, cx: &mut Context<SampleRounds>) {
    let among = cx.config().among.peers(cx);
    cx.config().size.send(among, None, Batch { rumors }, cx);
}

/// Sends an independent random subset of `rumors` to each peer of a sample.
fn send_subsets(rumors: &[Rumor], cx: &mut Context<SampleRounds>) {
    let config = cx.config();
    let among = config.among.peers(cx);
    let peers = match config.size {
        SampleSize::Fixed(count) => cx.pick_many(among, count),
        SampleSize::Share(share) => cx.pick_many(among, share_of(among.len(), share)),
        SampleSize::Bernoulli(probability) => random_subset(among.iter(), probability, cx.rng()),
    };

    for peer in peers {
        let subset = random_subset(rumors.iter().copied(), config.subset, cx.rng());
        if !subset.is_empty() {
            cx.send(peer, Batch { rumors: subset });
        }
    }
}

/// Returns each of `items` independently with the given probability.
fn random_subset<T>(items: impl Iterator<Item = T>, probability: f64, rng: &mut Rng) -> Vec<T> {
    let mut subset = Vec::new();
    for item in items {
        if rng.random_bool(probability) {
            subset.push(item);
        }
    }
    subset
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::probe::Probe;
    use crate::testing::{Mean, StrategyCluster};
    use swelkie_protocol::Seed;
    use swelkie_testing::test_size;

    #[test]
    fn batches_new_rumors_per_round() {
        let mut probe = Probe::<SampleRounds>::new("sample-rounds:fanout=3", 25);
        assert_eq!(probe.broadcast(1), []);
        assert_eq!(
            probe.receive(
                4,
                Batch {
                    rumors: vec![Rumor(1), Rumor(2)]
                }
            ),
            []
        );
        assert_eq!(probe.timers.len(), 1);
        let sent = probe.wait();
        assert_eq!(sent.len(), 1);
        assert_eq!(sent[0].0.len(), 3);
        assert_eq!(sent[0].1, "Batch { rumors: [Rumor(1), Rumor(2)] }");
        assert!(probe.timers.is_empty(), "an idle node sets no timer");
        probe.broadcast(3);
        assert_eq!(probe.wait()[0].1, "Batch { rumors: [Rumor(3)] }");
    }

    #[test]
    fn each_peer_gets_an_independent_subset() {
        let spec = "sample-rounds:fanout=24,subset=.3";
        let mut probe = Probe::<SampleRounds>::new(spec, 25);
        for rumor in 0..200 {
            probe.broadcast(rumor);
        }
        let sent = probe.wait();
        assert_eq!(sent.len(), 24);
        let rumors_sent: usize = sent
            .iter()
            .map(|(_, batch)| batch.matches('R').count())
            .sum();
        let expected = 24.0 * 200.0 * 0.3;
        let deviation = f64::sqrt(24.0 * 200.0 * 0.21);
        assert!(
            (rumors_sent as f64 - expected).abs() < 4.0 * deviation,
            "{rumors_sent}"
        );
        assert!(sent.windows(2).all(|pair| pair[0].1 != pair[1].1));
    }

    #[test]
    fn reliability_matches_per_rumor_sampling() {
        for (spec, target) in [
            ("sample-rounds:fanout=7", 0.994),
            // Every peer is selected, and receives each rumor with this probability.
            ("sample-rounds:fanout=24,subset=.278", 0.99),
            ("sample-rounds:probability=.278", 0.99),
        ] {
            let reached: Vec<f64> = (0..test_size(500, 2000))
                .map(|seed| {
                    let mut cluster =
                        StrategyCluster::<SampleRounds>::from_spec(spec, 25, Seed(seed));
                    cluster.broadcast(0, 0);
                    cluster.run_for(Duration::from_secs(10));
                    assert!(cluster.is_idle());
                    f64::from(cluster.reached(0) == 25)
                })
                .collect();
            let mean = Mean::from_samples(&reached);
            println!("{spec} {mean:?}");
            mean.assert_near(target, 0.01, spec);
        }
    }
}
