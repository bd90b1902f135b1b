//! A star topology: all nodes send to a hub, which broadcasts in batches.
//!
//! ```text
//!   n7   ──┐ up: immediately      down: 180 ms after the first rumor  ┌──► n1
//!   n12  ──┴────► n0  · · · · wait, collect · · · · · · · · ► n0 ─────┼──► n2 …
//! ```
//!
//! A node sends each rumor from a client to the hub, which is the first member. The hub waits for
//! `down` after the first pending rumor, and then flushes all pending rumors to every node. An idle
//! cluster sends nothing.
//!
//! # Parameters
//! - `down` (180ms): the time for which the hub collects rumors.
//! - `up` (`at-once`): nodes send to the hub `at-once`, or in a batch that is `timed` to arrive
//!   just before the hub flushes.
//!
//! # Phase locking
//! With `up=timed`, the hub flushes at multiples of `down` on its own clock. A node includes the
//! send time on its own clock in each batch. With its next flush, the hub tells the node the latest
//! time at which it could have sent that batch and still have caught the flush. This needs no extra
//! messages, and no knowledge of the latency or of the other node's clock:
//!
//! ```text
//!   node  ─┬ sent at 1000 ────────────────────── reported: 1120 ─► next at 1120 + k·down − 5 ms
//!           ╲                                     ╱
//!   hub  ────┴ arrives, waits 120 ms · · · ┬ flush
//! ```
//!
//! If the latency varies by more than `down`, the estimate is useless and rumors wait twice. Use
//! `timed` only on networks with stable latency.
//!
//! # Cost
//! At b broadcasts per second on n nodes, b(n−1)/n messages per second go up and (n−1)/(down + 1/b)
//! go down. A rumor reaches all nodes after two hops and a wait of at most `down`. If the other
//! nodes collected rumors without regard to the hub's flushes, their wait would add as much latency
//! as the same wait at the hub, and save fewer messages. A `timed` wait adds no latency, because
//! the rumor would have waited at the hub anyway. Both sides then collect for a whole period, so
//! (n−1)(1 − e^(−b·down/n))/down messages per second go up and (n−1)/down go down.
//!
//! The table shows means over 20 seeds for 25 nodes, a constant latency of 100 ms, and 100
//! operations per second (half of them reads) for 20 s.
//!
//! | parameters | messages per operation | median latency | maximum latency |
//! |---|---|---|---|
//! | `down=180ms` | 1.68 | 274 ms | 380 ms |
//! | `down=250ms` | 1.37 | 309 ms | 450 ms |
//! | `down=200ms,up=timed` | 1.59 | 281 ms | 402 ms |
//! | `down=370ms,up=timed` | 0.99 | 363 ms | 570 ms |
//!
//! # Fault tolerance
//! Tolerates delay and reordering. Does not tolerate message loss, partitions or kills, because
//! nothing is resent or stored and the hub has no failover. See [`hub_acked`](super::hub_acked) for
//! a fault-tolerant variant.
//!
//! # References
//! A star with batching is a common solution to challenge 3e of Fly.io's Gossip Glomers. The cost
//! analysis and the phase locking are original to Swelkie.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire};

/// The node that acts as the hub.
const HUB: Peer = Peer(0);
/// The target time between the arrival of a timed batch and the hub's flush, in microseconds.
const MARGIN: u64 = 5_000;
/// The tag of the only timer, which flushes the pending rumors.
const FLUSH: Tag = Tag(0);

/// The `hub` strategy. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct Hub {
    /// The rumors that have not been forwarded yet. A timer is set whenever this is non-empty.
    pending: Vec<Rumor>,
    /// At the hub, the timed batches that have arrived since the last flush.
    arrivals: Vec<BatchTimes>,
    /// At a node other than the hub, the time at which to send, modulo `down`, in microseconds.
    /// `None` until the hub has reported a deadline.
    phase: Option<u64>,
}

/// A batch's send time on the sender's clock, and its arrival time on the hub's clock.
#[derive(Clone, Copy, Debug)]
struct BatchTimes {
    from: Peer,
    sent: u64,
    arrived: u64,
}

impl BatchTimes {
    /// Returns the latest time, on the sender's clock, at which the batch could have been sent to
    /// catch the flush at time `flushed`. That is its send time plus the time that it waited at the
    /// hub.
    fn deadline(self, flushed: u64) -> Deadline {
        let waited = flushed.saturating_sub(self.arrived);
        Deadline {
            node: self.from,
            time: self.sent.saturating_add(waited),
        }
    }
}

/// The parameters of [`Hub`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    down: Duration,
    /// `true` if nodes time their batches to arrive just before the hub flushes.
    timed: bool,
}

impl Config {
    /// Returns the time between the hub's flushes in microseconds, which is at least 1.
    fn period(&self) -> u64 {
        (self.down.as_micros() as u64).max(1)
    }
}

/// A message of the `hub` strategy. Times are in microseconds on the non-hub node's clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "WireMessage", into = "WireMessage")]
pub(crate) enum Message {
    /// New rumors for the hub.
    Up {
        rumors: Vec<Rumor>,
        /// The send time, if `up=timed`.
        sent: Option<u64>,
    },
    /// New rumors from the hub.
    Down {
        rumors: Vec<Rumor>,
        /// The deadline of each node whose timed batch is part of this flush.
        deadlines: Vec<Deadline>,
    },
}

/// The latest time at which a node could have sent its batch and still have caught the hub's flush.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Deadline {
    node: Peer,
    time: u64,
}

/// The wire format of a [`Message`], in which timed messages have their own types.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum WireMessage {
    Up {
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    UpTimed {
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        sent: u64,
    },
    Down {
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    DownTimed {
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        #[serde(with = "wire::peers")]
        from: Vec<Peer>,
        times: Vec<u64>,
    },
}

impl From<Message> for WireMessage {
    fn from(message: Message) -> Self {
        match message {
            Message::Up { rumors, sent: None } => Self::Up { rumors },
            Message::Up {
                rumors,
                sent: Some(sent),
            } => Self::UpTimed { rumors, sent },
            Message::Down { rumors, deadlines } if deadlines.is_empty() => Self::Down { rumors },
            Message::Down { rumors, deadlines } => Self::DownTimed {
                rumors,
                from: deadlines.iter().map(|deadline| deadline.node).collect(),
                times: deadlines.iter().map(|deadline| deadline.time).collect(),
            },
        }
    }
}

impl From<WireMessage> for Message {
    /// Merges the timed and untimed forms of each message, and pairs each node with its deadline.
    fn from(message: WireMessage) -> Self {
        match message {
            WireMessage::Up { rumors } => Self::Up { rumors, sent: None },
            WireMessage::UpTimed { rumors, sent } => Self::Up {
                rumors,
                sent: Some(sent),
            },
            WireMessage::Down { rumors } => Self::Down {
                rumors,
                deadlines: Vec::new(),
            },
            WireMessage::DownTimed {
                rumors,
                from,
                times,
            } => {
                let deadlines = from
                    .into_iter()
                    .zip(times)
                    .map(|(node, time)| Deadline { node, time })
                    .collect();
                Self::Down { rumors, deadlines }
            }
        }
    }
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Up { rumors, .. } | Message::Down { rumors, .. } => rumors.len(),
        }
    }
}

impl Hub {
    /// Queues `rumors`. If the queue was empty, schedules a flush or flushes immediately.
    fn enqueue(&mut self, rumors: &[Rumor], cx: &mut Context<Self>) {
        let is_flush_scheduled = !self.pending.is_empty();
        self.pending.extend_from_slice(rumors);
        if is_flush_scheduled || rumors.is_empty() {
            return;
        }

        match self.flush_delay(cx) {
            Some(delay) => cx.set_timer(delay, FLUSH),
            None => self.flush(cx),
        }
    }

    /// Returns the time for which this node collects rumors, or `None` if it sends them at once.
    fn flush_delay(&self, cx: &Context<Self>) -> Option<Duration> {
        if cx.id() != HUB {
            self.phase.map(|phase| time_until_phase(phase, cx))
        } else if cx.config().timed {
            Some(time_until_phase(0, cx))
        } else {
            Some(cx.config().down)
        }
    }

    /// Sends the pending rumors: from the hub to all nodes, or from another node to the hub.
    fn flush(&mut self, cx: &mut Context<Self>) {
        let rumors = std::mem::take(&mut self.pending);
        let now = micros(cx.now());

        if cx.id() == HUB {
            let deadlines = self
                .arrivals
                .drain(..)
                .map(|batch| batch.deadline(now))
                .collect();
            cx.send_to_all(cx.others(), None, Message::Down { rumors, deadlines });
        } else {
            let sent = cx.config().timed.then_some(now);
            cx.send(HUB, Message::Up { rumors, sent });
        }
    }

    /// Records the arrival of a timed batch at the hub. Only a node's latest batch counts.
    fn record_arrival(&mut self, from: Peer, sent: u64, cx: &Context<Self>) {
        let arrived = micros(cx.now());
        self.arrivals.retain(|batch| batch.from != from);
        self.arrivals.push(BatchTimes {
            from,
            sent,
            arrived,
        });
    }

    /// Sets the phase to [`MARGIN`] before this node's deadline, if the hub reported one.
    fn lock_phase(&mut self, deadlines: &[Deadline], cx: &Context<Self>) {
        let Some(deadline) = deadlines.iter().find(|deadline| deadline.node == cx.id()) else {
            return;
        };
        let period = cx.config().period();
        self.phase = Some(subtract_modulo(deadline.time, MARGIN, period));
    }
}

/// Returns the time until the node's clock next equals `phase` modulo the hub's period.
fn time_until_phase(phase: u64, cx: &Context<Hub>) -> Duration {
    let period = cx.config().period();
    let elapsed = subtract_modulo(micros(cx.now()), phase, period);
    Duration::from_micros(period - elapsed)
}

/// Returns `left - right` modulo `modulus`.
fn subtract_modulo(left: u64, right: u64, modulus: u64) -> u64 {
    (left % modulus + modulus - right % modulus) % modulus
}

fn micros(time: Time) -> u64 {
    time.since(Time::ZERO).as_micros() as u64
}

impl Strategy for Hub {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "sends values to the first node, which broadcasts batches; in memory only",
        parameters: &[
            Parameter {
                name: "down",
                kind: Kind::Duration,
                default: "180ms",
                summary: "time for which the hub collects values before broadcasting them",
            },
            Parameter {
                name: "up",
                kind: Kind::Choice(&["at-once", "timed"]),
                default: "at-once",
                summary: "send to the hub immediately, or just before it broadcasts",
            },
        ],
        topology: TopologyUse::Never,
        guarantees: Some(Guarantees::FAULT_FREE),
    };

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            down: settings.duration("down"),
            timed: settings.choice("up") == "timed",
        })
    }

    fn new(_config: &Config) -> Hub {
        Hub::default()
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.enqueue(&[rumor], cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        match message {
            Message::Up { rumors, sent } => {
                if let Some(sent) = *sent {
                    self.record_arrival(from, sent, cx);
                }
                let new = cx.deliver_all(rumors);
                self.enqueue(&new, cx);
            }
            Message::Down { rumors, deadlines } => {
                for &rumor in rumors {
                    cx.deliver(rumor);
                }
                self.lock_phase(deadlines, cx);
            }
        }
    }

    fn on_timer(&mut self, _tag: Tag, cx: &mut Context<Self>) {
        self.flush(cx);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::probe::Probe;
    use crate::testing::Cluster;

    fn up(rumors: &[u32], sent: Option<u64>) -> Message {
        let rumors = rumors.iter().copied().map(Rumor).collect();
        Message::Up { rumors, sent }
    }

    fn down(rumors: &[u32], deadlines: &[Deadline]) -> Message {
        Message::Down {
            rumors: rumors.iter().copied().map(Rumor).collect(),
            deadlines: deadlines.to_vec(),
        }
    }

    #[test]
    fn hub_broadcasts_one_batch() {
        let mut probe = Probe::<Hub>::new("hub:down=50ms", 4);
        assert_eq!(probe.receive(2, up(&[7], None)), []);
        assert_eq!(probe.receive(3, up(&[8, 7], None)), []);
        assert_eq!(probe.broadcast(5), []);
        let expected = format!("{:?}", down(&[7, 8, 5], &[]));
        assert_eq!(probe.wait(), [(vec![1, 2, 3], expected)]);
        assert_eq!(probe.now, Time::ZERO + Duration::from_millis(50));
        assert_eq!(probe.receive(2, up(&[7], None)), []);
        assert!(probe.timers.is_empty(), "a duplicate sets no timer");
    }

    #[test]
    fn spokes_send_only_to_the_hub() {
        let mut probe = Probe::<Hub>::new("hub", 4);
        probe.id = Peer(2);
        let expected = |rumor: u32| vec![(vec![0], format!("{:?}", up(&[rumor], None)))];
        assert_eq!(probe.broadcast(5), expected(5));
        assert_eq!(probe.broadcast(6), expected(6));
        assert_eq!(probe.receive(0, down(&[9], &[])), []);
        assert_eq!(probe.known(), [5, 6, 9]);
        assert!(probe.timers.is_empty());
    }

    #[test]
    fn timed_node_locks_to_hub_phase() {
        let mut hub = Probe::<Hub>::new("hub:down=200ms,up=timed", 3);
        let mut node = Probe::<Hub>::new("hub:down=200ms,up=timed", 3);
        node.id = Peer(1);
        // The node's clock is 1 s ahead, and the latency is 30 ms.
        node.now = Time::ZERO + Duration::from_millis(1050);
        let sent = node.broadcast(1);
        assert_eq!(
            sent,
            [(vec![0], format!("{:?}", up(&[1], Some(1_050_000))))]
        );
        hub.now = Time::ZERO + Duration::from_millis(80);
        hub.receive(1, up(&[1], Some(1_050_000)));
        let deadline = Deadline {
            node: Peer(1),
            time: 1_170_000,
        };
        let expected = format!("{:?}", down(&[1], &[deadline]));
        assert_eq!(hub.wait(), [(vec![1, 2], expected)]);
        assert_eq!(hub.now, Time::ZERO + Duration::from_millis(200));
        node.receive(0, down(&[1], &[deadline]));

        node.now = Time::ZERO + Duration::from_millis(1230);
        assert_eq!(node.broadcast(2), []);
        assert_eq!(node.broadcast(3), []);
        assert_eq!(node.wait().len(), 1);
        // On the hub's clock, the batch is sent at 365 ms, arrives at 395 and is flushed at 400.
        assert_eq!(node.now, Time::ZERO + Duration::from_millis(1365));
    }

    fn cluster(spec: &'static str) -> Cluster {
        let mut cluster = Cluster::new(7, 6, move || crate::Registry::new().build(spec).unwrap());
        cluster.topology(&crate::testing::line(6));
        cluster
    }

    fn broadcast(cluster: &mut Cluster, values: usize) {
        for value in 0..values {
            cluster.broadcast(value % 6, value);
            cluster.run_for(Duration::from_millis(20));
        }
        cluster.run_for(Duration::from_secs(2));
    }

    #[test]
    fn converges_and_then_idles() {
        for spec in ["hub", "hub:up=timed", "hub:down=3ms,up=timed"] {
            let mut cluster = cluster(spec);
            broadcast(&mut cluster, 60);
            let all: Vec<i64> = (0..60).collect();
            assert!((0..6).all(|node| cluster.read(node, "messages") == all));
            assert!(cluster.is_idle(), "{spec}");
        }
        let mut cluster = cluster("hub");
        broadcast(&mut cluster, 60);
        // 50 of the 60 values go up. For 1.2 s, the hub sends to 5 nodes about every 180 ms.
        assert_eq!(cluster.sent(), 50 + 7 * 5);
    }
}
