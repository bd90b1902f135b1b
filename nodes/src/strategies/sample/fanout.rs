//! Infect-and-die gossip: each node forwards a new rumor once, to a random sample of peers.
//!
//! When a node first receives a rumor, it forwards the rumor to a random sample of its peers. It
//! never sends the rumor again.
//!
//! # Parameters
//! - `fanout` (4): the number of peers to forward to.
//! - `share`: if set, forward to this share of the peers instead, rounded up. If the sample
//!   excludes the sender, it is a share of the remaining peers.
//! - `probability`: if set, forward to each peer with this probability instead.
//! - `among`: sample from all `others`, or from the topology's `neighbors`. The default is
//!   `neighbors` if the user names a topology.
//! - `back` (`auto`): with `no`, the sample excludes the rumor's sender. `auto` means `no` among
//!   `neighbors`, as in flooding, and `yes` among `others`, as in the literature.
//!
//! # Cost
//! `fanout` messages per node reached. The number of hops grows as log n.
//!
//! # Fault tolerance
//! Delivery is probabilistic, with or without message loss and dead peers. Nothing is resent, so
//! there are no guarantees.
//!
//! # References
//! Kermarrec, Massoulié, Ganesh, "Probabilistic Reliable Dissemination in Large-Scale Systems",
//! IEEE TPDS 14 (2003): a fanout of ln n + c reaches all n nodes with probability exp(−e^(−c)).

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategies::flood::once::Push;
use crate::strategy::{Among, Context, Neighbors, NoRecord, Peer, Rumor, Strategy, StrategyInfo};

/// The `sample` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sample;

/// The parameters of [`Sample`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    size: SampleSize,
    among: Among,
    /// `true` if the sample may include the rumor's sender.
    include_sender: bool,
}

/// The number of peers in a sample.
#[derive(Clone, Copy, Debug)]
pub(super) enum SampleSize {
    /// A fixed number of peers.
    Fixed(u32),
    /// This fraction of the peers, rounded up.
    Share(f64),
    /// Each peer, independently with this probability.
    Bernoulli(f64),
}

impl SampleSize {
    /// Reads the `fanout`, `share` and `probability` parameters of a node spec, which may set only
    /// one of them.
    pub(super) fn from_settings(settings: &Settings) -> Result<SampleSize, ConfigError> {
        match ["fanout", "share", "probability"].map(|name| settings.is_given(name)) {
            [_, false, false] => Ok(SampleSize::Fixed(settings.number_u32("fanout"))),
            [false, true, false] => Ok(SampleSize::Share(settings.fraction("share"))),
            [false, false, true] => Ok(SampleSize::Bernoulli(settings.fraction("probability"))),
            _ => Err(ConfigError::SeveralSampleSizes),
        }
    }

    /// Sends `message` to a sample of this size from the peers in `among` other than `except`.
    #[inline]
    pub(super) fn send<S: Strategy>(
        self,
        among: Neighbors,
        except: Option<Peer>,
        message: S::Message,
        cx: &mut Context<S>,
    ) {
        match self {
            SampleSize::Fixed(count) => cx.send_to_sample(among, count, except, message),
            SampleSize::Share(share) => {
                let has_exception = except.is_some_and(|peer| among.contains(peer));
                let count = share_of(among.len() - u32::from(has_exception), share);
                cx.send_to_sample(among, count, except, message);
            }
            SampleSize::Bernoulli(probability) => {
                cx.send_with_probability(among, probability, except, message);
            }
        }
    }
}

/// Returns `share` of `peers`, rounded up.
pub(crate) fn share_of(peers: u32, share: f64) -> u32 {
    // Subtract a tolerance before rounding up, because decimal fractions are inexact in binary. For
    // example, 0.28 × 25 is slightly more than 7.
    const TOLERANCE: f64 = 1e-12;

    (share * f64::from(peers) * (1.0 - TOLERANCE)).ceil() as u32
}

impl Sample {
    // A separate function, so that `on_receive` is small enough to inline into the driver's loop.
    fn forward(rumor: Rumor, from: Option<Peer>, cx: &mut Context<Self>) {
        let config = cx.config();
        let among = config.among.peers(cx);
        let except = if config.include_sender { None } else { from };
        config.size.send(among, except, Push { rumor }, cx);
    }
}

impl Strategy for Sample {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "forwards each new value once to a random sample of peers",
        parameters: &[
            Parameter {
                name: "fanout",
                kind: Kind::Peers,
                default: "4",
                summary: "number of peers to forward to",
            },
            Parameter {
                name: "share",
                kind: Kind::Fraction,
                default: "0",
                summary: "if set, forward to this share of the peers instead, rounded up",
            },
            Parameter {
                name: "probability",
                kind: Kind::Fraction,
                default: "0",
                summary: "if set, forward to each peer with this probability instead",
            },
            Among::PARAMETER,
            Parameter {
                name: "back",
                kind: Kind::Choice(&["auto", "yes", "no"]),
                default: "auto",
                summary: "whether the sample may include the sender; auto: only among others",
            },
        ],
        topology: TopologyUse::WhenNamed,
        guarantees: Some(Guarantees::NONE),
    };

    type Config = Config;
    type Message = Push;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        let among = Among::from_settings(settings);
        let include_sender = match settings.choice("back") {
            "auto" => among == Among::Others,
            back => back == "yes",
        };

        Ok(Config {
            size: SampleSize::from_settings(settings)?,
            among,
            include_sender,
        })
    }

    fn new(_config: &Config) -> Sample {
        Sample
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        Sample::forward(rumor, None, cx);
    }

    fn on_receive(&mut self, from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            Sample::forward(rumor, Some(from), cx);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::probe::Probe;
    use crate::testing::{Mean, StrategyCluster};
    use std::time::Duration;
    use swelkie_protocol::Seed;

    #[test]
    fn forwards_once_to_fanout_distinct_peers() {
        let mut probe = Probe::<Sample>::new("sample:fanout=7", 25);
        for rumor in 0..100 {
            let sent = if rumor % 2 == 0 {
                probe.broadcast(rumor)
            } else {
                probe.receive(
                    3,
                    Push {
                        rumor: Rumor(rumor),
                    },
                )
            };
            let [(dests, message)] = &sent[..] else {
                panic!("expected one message, found {sent:?}")
            };
            assert_eq!(message, &format!("Push {{ rumor: Rumor({rumor}) }}"));
            let mut dests = dests.clone();
            dests.sort_unstable();
            dests.dedup();
            assert_eq!(dests.len(), 7);
            assert!(dests.iter().all(|&dest| dest > 0 && dest < 25));
            assert_eq!(
                probe.receive(
                    5,
                    Push {
                        rumor: Rumor(rumor)
                    }
                ),
                []
            );
        }
    }

    #[test]
    fn sender_is_skipped_by_default_only_among_neighbors() {
        for (parameters, expected) in [
            ("among=neighbors", &[4, 2][..]),
            ("among=neighbors,back=yes", &[4, 3, 2]),
            ("among=others", &[1, 2, 3, 4]),
            ("among=others,back=no", &[1, 2, 4]),
        ] {
            let mut probe = Probe::<Sample>::new(&format!("sample:share=100%,{parameters}"), 5);
            probe.neighbors = vec![Peer(4), Peer(3), Peer(2)];
            let sent = probe.receive(3, Push { rumor: Rumor(1) });
            assert_eq!(sent[0].0, expected, "{parameters}");
        }
    }

    #[test]
    fn share_is_rounded_up_without_float_error() {
        for percent in 0..=100 {
            for peers in 0..=200 {
                let count = share_of(peers, f64::from(percent) / 100.0);
                assert_eq!(
                    count,
                    (percent * peers).div_ceil(100),
                    "{percent}% of {peers}"
                );
            }
        }
    }

    #[test]
    fn share_is_of_the_neighbors_other_than_the_sender() {
        let mut probe = Probe::<Sample>::new("sample:share=63%,among=neighbors", 25);
        probe.neighbors = vec![Peer(1), Peer(2), Peer(3), Peer(4)];
        assert_eq!(probe.broadcast(0)[0].0.len(), 3);

        // Node 9 is not a neighbor, so all four remain.
        for (from, count) in [(2, 2), (9, 3)] {
            let sent = probe.receive(from, Push { rumor: Rumor(from) });
            assert_eq!(sent[0].0.len(), count, "from {from}");
        }
    }

    /// Returns the fraction of broadcasts from node 0 that reach all nodes.
    fn all_reached(probability: f64, topology: &[Vec<Peer>]) -> Mean {
        let spec = format!("sample:probability={probability},among=neighbors");
        let size = topology.len() as u32;
        let reached: Vec<f64> = (0..2000)
            .map(|seed| {
                let mut cluster = StrategyCluster::<Sample>::with_topology(
                    &spec,
                    size,
                    topology.to_vec(),
                    Seed(seed),
                );
                cluster.broadcast(0, 0);
                cluster.run_for(Duration::from_secs(1));
                f64::from(cluster.reached(0) == topology.len())
            })
            .collect();
        Mean::from_samples(&reached)
    }

    fn build_topology(size: u32, linked: impl Fn(u32, u32) -> bool) -> Vec<Vec<Peer>> {
        let neighbors_of = |a: u32| {
            let neighbors = (0..size).filter(|&b| linked(a, b) || linked(b, a));
            neighbors.map(Peer).collect()
        };
        (0..size).map(neighbors_of).collect()
    }

    #[test]
    fn grid_and_tree_reliability_matches_theory() {
        let right = |a, b| b == a + 1 && b % 5 > 0;
        let grid = build_topology(25, |a, b| right(a, b) || b == a + 5);
        for (probability, target) in [(0.63, 0.142), (0.8, 0.702), (0.9, 0.940)] {
            all_reached(probability, &grid).assert_near(
                target,
                0.001,
                &format!("grid, {probability}"),
            );
        }
        let tree = build_topology(25, |a, b| b > 0 && (b - 1) / 2 == a);
        for probability in [0.8, 0.9, 0.95] {
            let target = libm::pow(probability, 24.0);
            all_reached(probability, &tree).assert_near(
                target,
                0.0,
                &format!("tree, {probability}"),
            );
        }
    }
}
