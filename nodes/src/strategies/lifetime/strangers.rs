//! Flooding with random long-range shortcuts and anti-entropy.
//!
//! ```text
//!   disconnected overlay           n1 ── greet: digest ───────────► n9   a random member
//!     n1 ─ n2     n8 ─ n9          n1 ◄─ have: all keys ─────────── n9   if digests differ
//!       \ /         \ /            n1 ── rumors, wanted keys ─────► n9   n9 floods new rumors
//!        n3          n7            n1 ◄─ wanted rumors ──────────── n9
//! ```
//!
//! A node forwards each new rumor to its neighbors and, with the given `probability`, to a
//! *stranger*: a node outside its neighborhood. A few such shortcuts turn any overlay into a
//! small-world network.
//!
//! Once per `interval`, a node also runs push-pull anti-entropy with a random member, which is
//! usually a stranger unless the cluster is small. This repairs lost messages and bridges a
//! disconnected overlay.
//!
//! # Parameters
//! - `probability` (10%): the chance of also forwarding to a stranger.
//! - `interval` (200ms): the time between anti-entropy rounds, or `never`.
//!
//! # Cost
//! One flood per rumor, plus `probability` messages per node and rumor. While the sets are equal,
//! each node sends one small message per interval, indefinitely. Otherwise a round takes up to
//! three more messages. One of them has 8 bytes per known rumor, so the strategy suits sets of
//! thousands of rumors, not millions.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions, a disconnected overlay and kills, unless `interval` is
//! `never`. A rumor is stored before it is acknowledged or forwarded.
//!
//! # References
//! - Watts, Strogatz, "Collective dynamics of small-world networks", Nature 393 (1998).
//! - Demers et al., CSL-89-1, section 1.3, for anti-entropy.

use std::time::Duration;

use rand::RngExt as _;
use serde::{Deserialize, Serialize};

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire};

/// The number of random members that a node tries when it looks for a stranger.
const STRANGER_DRAWS: u32 = 32;

/// The `strangers` strategy. See the [module documentation](self).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Strangers {
    /// The wrapping sum of the keys (64-bit hashes) of all known rumors.
    digest: u64,
}

/// The parameters of [`Strangers`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    probability: f64,
    interval: Option<Duration>,
}

/// A message of the `strangers` strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Message {
    /// Rumors that are new or that the receiver lacks, and a request for missing ones.
    #[serde(rename = "news")]
    Gossip {
        /// The rumors.
        #[serde(rename = "messages", with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// The keys of the rumors that the sender lacks.
        #[serde(with = "wire::keys")]
        wanted: Vec<u64>,
    },
    /// The first message of an anti-entropy round.
    Greet {
        /// The digest of the sender's set.
        #[serde(with = "wire::key")]
        digest: u64,
    },
    /// The reply to `Greet` if the digests of the two nodes differ.
    Have {
        /// The keys of all rumors that the sender knows.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Gossip { rumors, .. } => rumors.len(),
            Message::Greet { .. } | Message::Have { .. } => 0,
        }
    }
}

impl Strategy for Strangers {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "durable flooding with random shortcuts to non-neighbors, plus anti-entropy",
        parameters: &[
            Parameter {
                name: "probability",
                kind: Kind::Fraction,
                default: "10%",
                summary: "probability of also forwarding a new value to a non-neighbor",
            },
            Parameter {
                name: "interval",
                kind: Kind::Period,
                default: "200ms",
                summary: "time between anti-entropy rounds with a random member",
            },
        ],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::ALL),
    };

    const DURABLE: bool = true;

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            probability: settings.fraction("probability"),
            interval: settings.period("interval"),
        })
    }

    fn new(_config: &Config) -> Strangers {
        Strangers::default()
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        self.digest = cx.known_keys().fold(0, u64::wrapping_add);
        self.arm_timer(cx);
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.spread(vec![rumor], None, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        match message {
            Message::Gossip { rumors, wanted } => {
                let new = cx.deliver_all(rumors);
                self.spread(new, Some(from), cx);
                Strangers::send_gossip(from, cx.find_known(wanted), Vec::new(), cx);
            }
            Message::Greet { digest } => {
                if *digest != self.digest {
                    let keys = cx.known_keys().collect();
                    cx.send(from, Message::Have { keys });
                }
            }
            Message::Have { keys } => Strangers::reconcile(from, keys, cx),
        }
    }

    fn on_timer(&mut self, _tag: Tag, cx: &mut Context<Self>) {
        if let Some(peer) = cx.pick(cx.others()) {
            let digest = self.digest;
            cx.send(peer, Message::Greet { digest });
        }
        self.arm_timer(cx);
    }
}

impl Strangers {
    fn arm_timer(self, cx: &mut Context<Self>) {
        if let Some(interval) = cx.config().interval {
            cx.set_cycle_timer(interval, Tag::default());
        }
    }

    /// Adds new rumors to the digest, and forwards them to the neighbors and, with probability
    /// `probability`, to a stranger.
    fn spread(&mut self, rumors: Vec<Rumor>, from: Option<Peer>, cx: &mut Context<Self>) {
        if rumors.is_empty() {
            return;
        }
        for &rumor in &rumors {
            self.digest = self.digest.wrapping_add(cx.key(rumor));
        }

        let probability = cx.config().probability;
        let stranger = if cx.rng().random_bool(probability) {
            pick_stranger(cx)
        } else {
            None
        };

        let dests = cx
            .neighbors()
            .iter()
            .chain(stranger)
            .filter(|&peer| Some(peer) != from);
        let wanted = Vec::new();
        cx.send_to(dests, Message::Gossip { rumors, wanted });
    }

    /// Sends `peer`, whose rumors have `keys`, the rumors that it lacks, and requests those that
    /// this node lacks.
    fn reconcile(peer: Peer, keys: &[u64], cx: &mut Context<Self>) {
        let mut remote_keys = keys.to_vec();
        remote_keys.sort_unstable();

        let missing = cx.known_except(&remote_keys);
        let wanted = remote_keys
            .into_iter()
            .filter(|&key| !cx.has_key(key))
            .collect();
        Strangers::send_gossip(peer, missing, wanted, cx);
    }

    fn send_gossip(to: Peer, rumors: Vec<Rumor>, wanted: Vec<u64>, cx: &mut Context<Self>) {
        if !rumors.is_empty() || !wanted.is_empty() {
            cx.send(to, Message::Gossip { rumors, wanted });
        }
    }
}

/// Returns a random non-neighbor. Returns `None` if there is none, or if [`STRANGER_DRAWS`] draws
/// find none, which can happen when nearly all members are neighbors.
fn pick_stranger(cx: &mut Context<Strangers>) -> Option<Peer> {
    let neighbors = cx.neighbors();
    if neighbors.len() >= cx.others().len() {
        return None;
    }

    for _ in 0..STRANGER_DRAWS {
        let peer = cx.pick(cx.others())?;
        if !neighbors.contains(peer) {
            return Some(peer);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;
    use crate::strategy::Names as _;
    use crate::strategy::probe::Probe;
    use crate::testing::{Cluster, LATENCY, Mean, StrategyCluster, line};
    use swelkie_protocol::Seed;

    fn gossip(rumors: &[u32], wanted: &[u64]) -> Message {
        Message::Gossip {
            rumors: rumors.iter().copied().map(Rumor).collect(),
            wanted: wanted.to_vec(),
        }
    }

    #[test]
    fn reconciles_only_when_digests_differ() {
        let mut probe = Probe::<Strangers>::new("strangers:probability=0", 9);
        probe.neighbors = vec![Peer(2)];
        probe.broadcast(1);
        probe.broadcast(2);
        let [key1, key2, key3] = [1, 2, 3].map(|rumor| probe.names.key(Rumor(rumor)));
        let own_digest = key1.wrapping_add(key2);
        assert_eq!(
            probe.wait()[0].1,
            format!("Greet {{ digest: {own_digest} }}")
        );
        assert_eq!(probe.receive(4, Message::Greet { digest: own_digest }), []);
        let to = |peer: u32, message: Message| (vec![peer], format!("{message:?}"));
        let have = to(
            4,
            Message::Have {
                keys: vec![key1, key2],
            },
        );
        assert_eq!(probe.receive(4, Message::Greet { digest: 7 }), [have]);
        let reply = probe.receive(
            4,
            Message::Have {
                keys: vec![key3, key2],
            },
        );
        assert_eq!(reply, [to(4, gossip(&[1], &[key3]))]);
        let reply = probe.receive(4, gossip(&[3], &[key2]));
        assert_eq!(reply, [to(2, gossip(&[3], &[])), to(4, gossip(&[2], &[]))]);
        let new_digest = own_digest.wrapping_add(key3);
        assert_eq!(
            probe.wait()[0].1,
            format!("Greet {{ digest: {new_digest} }}")
        );
    }

    #[test]
    fn shortcut_targets_a_non_neighbor() {
        let mut probe = Probe::<Strangers>::new("strangers:probability=100%", 5);
        probe.neighbors = vec![Peer(2), Peer(4)];
        for rumor in 0..50 {
            let dests = &probe.broadcast(rumor)[0].0;
            assert_eq!(dests[..2], [2, 4]);
            assert!(matches!(dests[2..], [1 | 3]), "{dests:?}");
        }
        probe.neighbors.clear();
        assert_eq!(
            probe.broadcast(99)[0].0,
            [1, 2, 3, 4],
            "all members are neighbors"
        );
    }

    fn ring(size: u32) -> Vec<Vec<Peer>> {
        let neighbors = |id: u32| vec![Peer((id + size - 1) % size), Peer((id + 1) % size)];
        (0..size).map(neighbors).collect()
    }

    /// Returns the mean number of hops in which a rumor reaches a whole ring of 400 nodes.
    fn hops_around_ring(probability: &str) -> f64 {
        let spec = format!("strangers:interval=never,probability={probability}");
        let mut hops = Vec::new();
        for seed in 0..50 {
            let mut cluster =
                StrategyCluster::<Strangers>::with_topology(&spec, 400, ring(400), Seed(seed));
            cluster.broadcast(0, 0);
            cluster.run_for(Duration::from_secs(2));
            assert_eq!(cluster.reached(0), 400);
            hops.push((cluster.last_delivery().nanos() / LATENCY.as_nanos() as u64) as f64);
        }
        Mean::from_samples(&hops).mean
    }

    #[test]
    fn shortcuts_shorten_paths_in_a_ring() {
        let without = hops_around_ring("0");
        let with = hops_around_ring("10%");
        println!("hops around a ring of 400: {without}, with shortcuts {with}");
        assert!((without - 200.0).abs() < 1e-9);
        assert!(with < 50.0);
    }

    #[test]
    fn only_strangers_bridge_a_disconnected_overlay() {
        for (spec, reached) in [
            ("strangers", 60),
            ("strangers:interval=never,probability=0", 30),
        ] {
            let mut topology = ring(30);
            for neighbors in ring(30) {
                topology.push(neighbors.iter().map(|peer| Peer(peer.0 + 30)).collect());
            }

            let mut cluster =
                StrategyCluster::<Strangers>::with_topology(spec, 60, topology, Seed(5));
            cluster.set_loss(if reached == 60 { 0.3 } else { 0.0 });
            for rumor in 0..20 {
                cluster.broadcast(rumor, rumor);
            }
            cluster.run_for(Duration::from_secs(4));
            for rumor in 0..20 {
                assert_eq!(cluster.reached(rumor), reached, "{spec}");
            }
        }
    }

    #[test]
    fn tolerates_all_faults_except_wipes() {
        (0..20).for_each(converges_after_faults);
    }

    fn converges_after_faults(seed: u64) {
        let make = || {
            Registry::new()
                .build("strangers")
                .expect("the spec is valid")
        };
        let mut cluster = Cluster::new(seed, 6, make);
        cluster.topology(&line(6));
        cluster.set_partitioned(true);
        for value in 0..20 {
            cluster.broadcast(value % 6, value);
        }
        cluster.broadcast(0, 99);
        cluster.run_for(Duration::from_millis(500));
        for node in 1..6 {
            cluster.restart(node);
        }
        cluster.wipe(0);
        cluster.set_partitioned(false);
        cluster.set_loss(0.3);
        // A pull takes four messages, so only 0.7^4 = 24% succeed. Allow 50 rounds.
        cluster.run_for(Duration::from_secs(10));
        for node in 0..6 {
            let surviving: Vec<i64> = (0..20).filter(|value| value % 6 != 0).collect();
            assert_eq!(cluster.read(node, "messages"), surviving, "n{node}");
        }
    }
}
