//! Rumors with a time to live, which are resent periodically until they expire.
//!
//! ```text
//!   n1 ── created ─┬────────┬── expires, no longer sent        lifetime 1s
//!                  │ age 0  │ age .4s
//!   n2 partitioned ✗ ───────▼── delivers, .6s left ────┬ expires
//!                                                      │ age 1s
//!   n3 partitioned ────────────────────────────────────▼ too late: ignored
//! ```
//!
//! A node immediately forwards each new rumor to its neighbors. Then, once per interval, it sends
//! all unexpired rumors to a few random neighbors. When a rumor's age reaches `lifetime`, nodes
//! stop sending it and ignore any copies that they receive.
//!
//! Clocks are not synchronized, so messages carry each rumor's age. A node adds the time for which
//! it held the rumor, by its own clock, and `transit` for each hop. If it receives different ages
//! for a rumor, it keeps the greatest.
//!
//! # Parameters
//! - `lifetime` (1s): the time to live, or `never`.
//! - `interval` (100ms): the time between resends.
//! - `fanout` (1): the number of neighbors per resend.
//! - `transit` (1ms): the assumed latency of a message.
//! - `shown` (`forever`): clients see a value `forever`, or only during its `lifetime`.
//!
//! # Cost
//! One flood per rumor, plus `fanout`·`lifetime`/`interval` messages per node, which all unexpired
//! rumors share. A node without unexpired rumors sends nothing.
//!
//! # Fault tolerance
//! Tolerates occasional message loss, and partitions that are shorter than the lifetime. By design,
//! it does not tolerate longer partitions. It does not tolerate kills, because nothing is stored.
//!
//! # References
//! The relevancy time of opportunistic networks. RFC 9171 (Bundle Protocol 7), section 4.4.2,
//! "Bundle Age", for sending an age instead of a timestamp.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire};

/// The `expiring` strategy. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct Expiring {
    live: Vec<LiveRumor>,
    /// `true` if the timer for the next interval is pending.
    timer_armed: bool,
}

#[derive(Clone, Copy, Debug)]
struct LiveRumor {
    rumor: Rumor,
    /// The expiry time on this node's clock.
    expires_at: Time,
}

/// The parameters of [`Expiring`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    lifetime: Option<Duration>,
    interval: Duration,
    fanout: u32,
    transit: Duration,
    /// `true` if expired values stay visible to clients.
    keep_expired: bool,
}

/// A message that carries unexpired rumors and their ages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "aging")]
pub(crate) struct AgedRumors {
    /// The rumors.
    #[serde(rename = "messages", with = "wire::rumors")]
    pub rumors: Vec<Rumor>,
    /// The age of each rumor at the time of sending, in microseconds.
    pub ages: Vec<u64>,
}

impl Wire for AgedRumors {
    fn is_valid(&self) -> bool {
        self.rumors.len() == self.ages.len()
    }

    fn rumor_count(&self) -> usize {
        self.rumors.len()
    }
}

impl Strategy for Expiring {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "floods each value and resends it to neighbors until it expires",
        parameters: &[
            Parameter {
                name: "lifetime",
                kind: Kind::Period,
                default: "1s",
                summary: "time to live of a value, from its broadcast",
            },
            Parameter {
                name: "interval",
                kind: Kind::Duration,
                default: "100ms",
                summary: "time between resends of unexpired values",
            },
            Parameter {
                name: "fanout",
                kind: Kind::Peers,
                default: "1",
                summary: "number of neighbors per resend",
            },
            Parameter {
                name: "transit",
                kind: Kind::Duration,
                default: "1ms",
                summary: "assumed latency, added to a value's age at each hop",
            },
            Parameter {
                name: "shown",
                kind: Kind::Choice(&["forever", "lifetime"]),
                default: "forever",
                summary: "period for which clients can read a value",
            },
        ],
        topology: TopologyUse::Always,
        guarantees: Some(Guarantees::FAULT_FREE),
    };

    type Config = Config;
    type Message = AgedRumors;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        let lifetime = settings.period("lifetime");
        let transit = settings.duration("transit");
        if lifetime.is_some_and(|lifetime| lifetime <= transit) {
            return Err(ConfigError::LifetimeTooShort);
        }
        Ok(Config {
            lifetime,
            interval: settings.duration("interval"),
            fanout: settings.number_u32("fanout"),
            transit,
            keep_expired: settings.choice("shown") == "forever",
        })
    }

    fn new(_config: &Config) -> Expiring {
        Expiring::default()
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let expires_at = match cx.config().lifetime {
            Some(lifetime) => cx.now() + lifetime,
            None => Time::MAX,
        };
        self.flood(vec![LiveRumor { rumor, expires_at }], None, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &AgedRumors, cx: &mut Context<Self>) {
        let mut new = Vec::new();
        for (&rumor, &age) in message.rumors.iter().zip(&message.ages) {
            let Some(expires_at) = expiry_time(age, cx) else {
                continue;
            };
            if cx.deliver(rumor) {
                new.push(LiveRumor { rumor, expires_at });
            } else if let Some(live) = self.live.iter_mut().find(|entry| entry.rumor == rumor) {
                // Of two different ages, keep the greater, which expires earlier.
                live.expires_at = live.expires_at.min(expires_at);
            }
        }
        self.flood(new, Some(from), cx);
    }

    fn on_timer(&mut self, _tag: Tag, cx: &mut Context<Self>) {
        self.timer_armed = false;
        self.remove_expired(cx);

        if !self.live.is_empty() {
            let message = aged_rumors(&self.live, cx);
            cx.send_to_sample(cx.neighbors(), cx.config().fanout, None, message);
            self.arm_timer(cx);
        }
    }
}

impl Expiring {
    /// Stops resending the expired rumors, and hides them from clients if so configured.
    fn remove_expired(&mut self, cx: &mut Context<Self>) {
        let now = cx.now();
        for expired in self.live.extract_if(.., |live| live.expires_at <= now) {
            if !cx.config().keep_expired {
                cx.withdraw(expired.rumor);
            }
        }
    }

    /// Starts tracking `new` rumors, and sends them to all neighbors other than `except`.
    fn flood(&mut self, new: Vec<LiveRumor>, except: Option<Peer>, cx: &mut Context<Self>) {
        if !new.is_empty() {
            let message = aged_rumors(&new, cx);
            cx.send_to_all(cx.neighbors(), except, message);
            self.live.extend(new);
            self.arm_timer(cx);
        }
    }

    fn arm_timer(&mut self, cx: &mut Context<Self>) {
        if !self.timer_armed {
            self.timer_armed = true;
            cx.set_cycle_timer(cx.config().interval, Tag::default());
        }
    }
}

/// Returns the local expiry time of a rumor that was `age` microseconds old when it was sent, or
/// `None` if it has already expired.
fn expiry_time(age: u64, cx: &Context<Expiring>) -> Option<Time> {
    let Some(lifetime) = cx.config().lifetime else {
        return Some(Time::MAX);
    };
    let age = Duration::from_micros(age).saturating_add(cx.config().transit);
    let remaining = lifetime.checked_sub(age)?;
    if remaining.is_zero() {
        return None;
    }
    Some(cx.now() + remaining)
}

/// Builds a message with `rumors` and their current ages.
fn aged_rumors(rumors: &[LiveRumor], cx: &Context<Expiring>) -> AgedRumors {
    AgedRumors {
        rumors: rumors.iter().map(|live| live.rumor).collect(),
        ages: rumors.iter().map(|live| age_micros(live, cx)).collect(),
    }
}

/// Returns the age of a rumor in microseconds. Rumors that never expire do not age.
fn age_micros(live: &LiveRumor, cx: &Context<Expiring>) -> u64 {
    let Some(lifetime) = cx.config().lifetime else {
        return 0;
    };
    let remaining = live.expires_at - cx.now();
    let age = lifetime.saturating_sub(remaining);
    u64::try_from(age.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;
    use crate::strategy::probe::Probe;
    use crate::testing::{Cluster, StrategyCluster, line};
    use swelkie_protocol::Seed;

    fn aged(rumors: &[u32], ages: &[u64]) -> AgedRumors {
        AgedRumors {
            rumors: rumors.iter().copied().map(Rumor).collect(),
            ages: ages.to_vec(),
        }
    }

    #[test]
    fn age_includes_holding_and_transit_time() {
        let mut probe = Probe::<Expiring>::new("expiring:lifetime=300ms,transit=5ms", 9);
        probe.neighbors = vec![Peer(2), Peer(3)];
        let expected =
            |to: &[u32], message: AgedRumors| vec![(to.to_vec(), format!("{message:?}"))];
        let forwarded = probe.receive(2, aged(&[7], &[80_000]));
        assert_eq!(forwarded, expected(&[3], aged(&[7], &[85_000])));
        probe.now = probe.now + Duration::from_millis(50);
        assert_eq!(probe.broadcast(8), expected(&[2, 3], aged(&[8], &[0])));
        let first = probe.wait();
        assert_eq!(first[0].0.len(), 1, "expected one of the two neighbors");
        let both = format!("{:?}", aged(&[7, 8], &[185_000, 50_000]));
        assert_eq!(first[0].1, both);
        // A greater age replaces a smaller one, and an expired rumor is ignored.
        probe.receive(3, aged(&[8, 9], &[150_000, 295_000]));
        assert_eq!(probe.known(), [7, 8]);
        let second = probe.wait();
        assert_eq!(
            second[0].1,
            format!("{:?}", aged(&[7, 8], &[285_000, 255_000]))
        );
        assert_eq!(probe.wait(), []);
        assert!(probe.timers.is_empty(), "no timer once all rumors expire");
    }

    #[test]
    fn tolerates_only_partitions_shorter_than_lifetime() {
        for (partition_ms, reached) in [(1500, true), (4500, false)] {
            let make = || {
                Registry::new()
                    .build("expiring:lifetime=3s")
                    .expect("the spec is valid")
            };
            let mut cluster = Cluster::new(7, 5, make);
            cluster.topology(&line(5));
            cluster.set_partitioned(true);
            cluster.broadcast(0, 7);
            cluster.run_for(Duration::from_millis(partition_ms));
            cluster.set_partitioned(false);
            cluster.run_for(Duration::from_secs(10));
            assert_eq!(
                !cluster.read(4, "messages").is_empty(),
                reached,
                "{partition_ms} ms"
            );
            assert_eq!(cluster.read(0, "messages"), [7]);
            assert!(cluster.is_idle());
        }
    }

    #[test]
    fn hides_expired_values_if_configured() {
        let make = || {
            Registry::new()
                .build("expiring:shown=lifetime")
                .expect("the spec is valid")
        };
        let mut cluster = Cluster::new(7, 5, make);
        for value in [1, 2] {
            cluster.broadcast(0, value);
            cluster.run_for(Duration::from_millis(600));
        }
        assert_eq!(cluster.read(3, "value"), [2]);
        cluster.run_for(Duration::from_millis(600));
        assert_eq!(cluster.read(3, "value"), [0i64; 0]);
        // The node still knows the expired value, so a second broadcast has no effect.
        cluster.broadcast(3, 1);
        assert_eq!(cluster.read(3, "value"), [0i64; 0]);
    }

    #[test]
    fn resends_repair_loss_within_lifetime() {
        let mut cluster =
            StrategyCluster::<Expiring>::from_spec("expiring:lifetime=5s", 30, Seed(2));
        cluster.set_loss(0.8);
        for rumor in 0..10 {
            cluster.broadcast(rumor, rumor);
            cluster.run_for(Duration::from_millis(70));
        }
        cluster.run_for(Duration::from_secs(10));
        assert!((0..10).all(|rumor| cluster.reached(rumor) == 30));
        assert!(cluster.is_idle());
    }
}
