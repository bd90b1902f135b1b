//! Retransmission until acknowledged: the protocol that `flood-retry` and `g-set` share.
//!
//! ```text
//!   n1                                       n2
//!    │ store 7                                │
//!    ├── gossip [7] ────────── lost ✗         │
//!    │   … retry …                            │
//!    ├── gossip [7, 8] ──────────────────────►│ store 7, 8
//!    │◄───────────────────── gossip_ok [7,8] ─┤   and forward them
//!    │ n2 lacks nothing, so n1 stops          │
//! ```
//!
//! A rumor is stored before it is forwarded or acknowledged. An acknowledgment lists the rumors
//! themselves, so it stays valid across delays and restarts. Receiving a rumor from a peer also
//! counts as an acknowledgment. Retries to an unresponsive peer back off from one interval to two
//! and then four.
//!
//! A node keeps state only for peers with unacknowledged rumors, so an idle node keeps none. The
//! state for a peer, its *backlog*, exists for exactly as long as that peer's retry timer is
//! pending.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Kind, Parameter, Settings};
use crate::strategies::GossipMessage;
use crate::strategy::{Context, Neighbors, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag};

/// The choices that distinguish the strategies built on [`Replica`].
pub trait Policy: fmt::Debug + Send + 'static {
    /// The strategy's description, parameters and guarantees.
    const INFO: StrategyInfo;

    /// The name of the parameter that sets [`Config::interval`].
    const INTERVAL: &'static str;

    /// If `true`, new rumors are sent immediately to the topology's neighbors. If `false`, they are
    /// sent to all other nodes when the interval has elapsed.
    const EAGER: bool;
}

/// The parameters of a [`Replica`].
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// The time to wait for an acknowledgment before resending.
    pub interval: Duration,
    /// The maximum number of rumors per message.
    pub batch: usize,
}

impl Default for Config {
    /// Returns the defaults of `flood-retry`.
    fn default() -> Config {
        Config {
            interval: Duration::from_millis(200),
            batch: 1000,
        }
    }
}

/// The parameter that sets [`Config::batch`].
pub(super) const BATCH: Parameter = Parameter {
    name: "batch",
    kind: Kind::Count,
    default: "1000",
    summary: "maximum number of values per message",
};

/// The maximum number of times that the retry interval doubles.
const MAX_DOUBLINGS: u32 = 2;

/// A strategy that resends rumors until acknowledged. See the [module documentation](self).
#[derive(Debug)]
pub struct Replica<M> {
    /// The peers that have a pending retry timer, sorted by peer.
    backlogs: Vec<Backlog>,
    policy: PhantomData<M>,
}

#[derive(Debug)]
struct Backlog {
    peer: Peer,
    /// The rumors that the peer has not acknowledged, in ascending order.
    missing: Vec<MissingRumor>,
    /// The number of times that the retry interval has doubled because the peer is unresponsive.
    doublings: u32,
    /// `true` if the peer has sent an acknowledgment since the timer was set.
    acked: bool,
    /// `true` if the last message to the peer was a full batch.
    last_batch_full: bool,
}

#[derive(Clone, Copy, Debug)]
struct MissingRumor {
    rumor: Rumor,
    last_sent: LastSent,
}

/// The time at which a rumor was last sent to a peer, if ever. This takes half the memory of an
/// `Option<Time>`, which matters because a simulation of a large cluster keeps one for each message
/// in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LastSent(Time);

impl LastSent {
    const NEVER: LastSent = LastSent(Time::MAX);

    fn time(self) -> Option<Time> {
        (self != LastSent::NEVER).then_some(self.0)
    }
}

impl<M: Policy> Replica<M> {
    fn peers<'a>(cx: &Context<'a, Self>) -> Neighbors<'a> {
        if M::EAGER {
            cx.neighbors()
        } else {
            cx.others()
        }
    }

    /// Returns the entry for `peer`. If there is none, creates it and starts its retry timer.
    fn backlog(&mut self, peer: Peer, cx: &mut Context<Self>) -> &mut Backlog {
        let index = match self.find(peer) {
            Ok(index) => index,
            Err(index) => {
                cx.set_timer(cx.config().interval, Tag(peer.0));
                self.backlogs.insert(index, Backlog::new(peer));
                index
            }
        };
        &mut self.backlogs[index]
    }

    fn find(&self, peer: Peer) -> Result<usize, usize> {
        self.backlogs
            .binary_search_by_key(&peer, |entry| entry.peer)
    }

    /// Sends or queues new rumors for all peers except the one that they came from.
    fn forward(&mut self, new: Vec<Rumor>, from: Option<Peer>, cx: &mut Context<Self>) {
        let peers = Self::peers(cx);
        // An eager policy sends the rumors now. Otherwise they wait for the retry timer.
        let last_sent = if M::EAGER {
            LastSent(cx.now())
        } else {
            LastSent::NEVER
        };

        for peer in peers.iter().filter(|&peer| Some(peer) != from) {
            let backlog = self.backlog(peer, cx);
            for &rumor in &new {
                backlog.mark_missing(rumor, last_sent);
            }
        }

        if M::EAGER {
            cx.send_to_all(peers, from, GossipMessage::Gossip { rumors: new });
        }
    }

    /// Delivers and acknowledges a peer's rumors, and forwards the new ones.
    fn on_gossip(&mut self, from: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let new = cx.deliver_all(rumors);

        // The sender evidently has these rumors, so remove them from its backlog. Skip that if all
        // of them are new, because a backlog contains only rumors that this node already knew.
        if new.len() < rumors.len()
            && let Ok(index) = self.find(from)
        {
            self.backlogs[index].mark_received(rumors);
        }

        if !new.is_empty() {
            self.forward(new, Some(from), cx);
        }
        let rumors = rumors.to_vec();
        cx.send(from, GossipMessage::Ack { rumors });
    }

    /// Marks every known rumor as missing at every current peer, and stops sending to former peers.
    fn resync(&mut self, cx: &mut Context<Self>) {
        let peers = Self::peers(cx);

        // Empty the backlogs of former peers. Each is removed when its timer fires.
        for backlog in &mut self.backlogs {
            if !peers.contains(backlog.peer) {
                backlog.missing.clear();
            }
        }

        let known: Vec<Rumor> = cx.known().collect();
        if known.is_empty() {
            return;
        }
        for peer in peers.iter() {
            let backlog = self.backlog(peer, cx);
            for &rumor in &known {
                backlog.mark_missing(rumor, LastSent::NEVER);
            }
            if M::EAGER {
                backlog.send_due(cx);
            }
        }
    }
}

impl Backlog {
    fn new(peer: Peer) -> Backlog {
        Backlog {
            peer,
            missing: Vec::new(),
            doublings: 0,
            acked: false,
            last_batch_full: false,
        }
    }

    /// Records that the peer may lack `rumor`, unless that is already recorded.
    fn mark_missing(&mut self, rumor: Rumor, last_sent: LastSent) {
        let missing = MissingRumor { rumor, last_sent };

        // A new rumor usually has the highest number, which saves the search.
        if self.missing.last().is_none_or(|last| last.rumor < rumor) {
            self.missing.push(missing);
        } else if let Err(index) = self.position(rumor) {
            self.missing.insert(index, missing);
        }
    }

    /// Records that the peer has `rumors`.
    fn mark_received(&mut self, rumors: &[Rumor]) {
        // Most messages have one rumor, which needs no sorted copy.
        if let [rumor] = rumors {
            if let Ok(index) = self.position(*rumor) {
                self.missing.remove(index);
            }
            return;
        }

        let mut sorted = rumors.to_vec();
        sorted.sort_unstable();
        self.missing
            .retain(|missing| sorted.binary_search(&missing.rumor).is_err());
    }

    fn position(&self, rumor: Rumor) -> Result<usize, usize> {
        self.missing
            .binary_search_by_key(&rumor, |missing| missing.rumor)
    }

    /// Sends a batch of unsent or overdue rumors. Returns `true` if there were any.
    fn send_due<M: Policy>(&mut self, cx: &mut Context<Replica<M>>) -> bool {
        let now = cx.now();
        let Config { interval, batch } = *cx.config();

        let due = self.missing.iter_mut().filter(|missing| {
            let sent_at = missing.last_sent.time();
            sent_at.is_none_or(|sent_at| now.since(sent_at) >= interval)
        });
        let mut rumors = Vec::new();
        for missing in due.take(batch) {
            rumors.push(missing.rumor);
            missing.last_sent = LastSent(now);
        }
        self.last_batch_full = rumors.len() == batch;

        if rumors.is_empty() {
            return false;
        }
        cx.send(self.peer, GossipMessage::Gossip { rumors });
        true
    }

    /// Handles the retry timer: resends the overdue rumors and sets the timer again.
    fn retry<M: Policy>(&mut self, cx: &mut Context<Replica<M>>) {
        // Silence counts against the peer only if it has been sent something to acknowledge.
        let is_unresponsive = !self.acked
            && self
                .missing
                .iter()
                .any(|missing| missing.last_sent.time().is_some());
        let has_sent = self.send_due(cx);
        if has_sent && is_unresponsive {
            self.doublings = (self.doublings + 1).min(MAX_DOUBLINGS);
        }

        self.acked = false;
        let wait = cx.config().interval.saturating_mul(1 << self.doublings);
        cx.set_timer(wait, Tag(self.peer.0));
    }

    /// Handles an acknowledgment of `rumors`.
    fn on_ack<M: Policy>(&mut self, rumors: &[Rumor], cx: &mut Context<Replica<M>>) {
        self.mark_received(rumors);

        // Send the due rumors without waiting for the timer in two cases: the last batch was full,
        // so more may be waiting, or the peer was unresponsive, so its timer has backed off.
        let send_now = self.last_batch_full || self.doublings > 0;
        self.acked = true;
        self.doublings = 0;
        if send_now {
            self.send_due(cx);
        }
    }
}

impl<M: Policy> Strategy for Replica<M> {
    const INFO: StrategyInfo = M::INFO;
    const DURABLE: bool = true;

    type Config = Config;
    type Message = GossipMessage;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            interval: settings.duration(M::INTERVAL),
            batch: settings.number(BATCH.name),
        })
    }

    fn new(_config: &Config) -> Replica<M> {
        Replica {
            backlogs: Vec::new(),
            policy: PhantomData,
        }
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        if !M::EAGER {
            self.resync(cx);
        }
    }

    fn on_neighbors(&mut self, cx: &mut Context<Self>) {
        if M::EAGER {
            self.resync(cx);
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.forward(vec![rumor], None, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &GossipMessage, cx: &mut Context<Self>) {
        match message {
            GossipMessage::Gossip { rumors } => self.on_gossip(from, rumors, cx),
            GossipMessage::Ack { rumors } => {
                if let Ok(index) = self.find(from) {
                    self.backlogs[index].on_ack(rumors, cx);
                }
            }
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        // The tag of a retry timer is its peer's number.
        let Ok(index) = self.find(Peer(tag.0)) else {
            return;
        };
        if self.backlogs[index].missing.is_empty() {
            self.backlogs.remove(index);
        } else {
            self.backlogs[index].retry(cx);
        }

        // Free the allocation, because `swelkie lab` simulates up to a million mostly idle nodes.
        if self.backlogs.is_empty() {
            self.backlogs = Vec::new();
        }
    }
}
