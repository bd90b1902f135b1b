//! Direct mail with a stored set, for each rumor, of the peers that have it.
//!
//! ```text
//!   storage of n0          round 1                    round 2
//!   7: []                  7 ──► n1, n2               7 ──► n3, n4
//!                          on=send  7: [n1, n2]       7: [n1, n2, n3, n4]   done
//!                          on=ack   n1 ── gossip_ok ──► 7: [n1]; n2 is retried later
//! ```
//!
//! The entry `7: [n1, n2]` means that the node has rumor 7 and has shared it with n1 and n2. In
//! each round, a node samples `fanout` of the peers that are missing from at least one set. It
//! sends each of them one message with the rumors that the peer may lack. A peer that sends a rumor
//! also joins that rumor's set. A rumor whose set is complete is never sent again.
//!
//! The node stores a record whenever a send or an acknowledgment grows the sets, so it resumes
//! where it left off after a restart. It does not store who sent it a rumor, so after a restart it
//! may send the rumor back. Rounds occur at multiples of the interval on the node's clock. A node
//! with nothing to send sets no timer.
//!
//! # Parameters
//! - `on` (`ack`): with `send`, a peer joins a set when the rumor is sent. With `ack`, it joins
//!   when it acknowledges that it has stored the rumor.
//! - `fanout` (3): the number of peers per round.
//! - `interval` (100ms): the length of a round.
//! - `retry` (500ms): the time to wait for an acknowledgment before a peer is eligible again.
//! - `batch` (1000): the maximum number of rumors per message.
//! - `among` (`others`): a complete set has all `others`, or the topology's `neighbours`.
//!
//! # Cost
//! Each pair of nodes exchanges each rumor once, or twice if the messages cross. That is n(n−1)/2
//! to n(n−1) transmissions per rumor, although several rumors can share a message. `on=ack` adds an
//! acknowledgment per message. By design, memory and storage are O(n) per rumor and node.
//!
//! # Fault tolerance
//! With `on=ack`, tolerates message loss, partitions that heal and kills, because an acknowledged
//! rumor is stored and resent until every node has it. With `on=send`, tolerates only delay and
//! reordering: the recipient of a lost message is already in the set, so the node never resends.
//!
//! # References
//! Demers et al., "Epidemic algorithms for replicated database maintenance", PODC 1987, section
//! 1.2, for direct mail with its queue in stable storage. This strategy adds rounds.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings};
use crate::strategy::{Context, Neighbors, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire};

/// The `shared-with` strategy. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct SharedWith {
    /// The rumors whose sets are incomplete.
    incomplete: BTreeMap<Rumor, Holders>,
    /// `true` if the timer for the next round is pending.
    timer_armed: bool,
}

/// The peers that one rumor has been shared with.
#[derive(Debug, Default)]
struct Holders {
    /// The peers that count as having the rumor, in ascending order.
    peers: Vec<Peer>,
    /// The peers that have not acknowledged the rumor yet, with the time at which it was sent.
    unacked: Vec<(Peer, Time)>,
}

/// The parameters of [`SharedWith`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    /// `true` if a set grows when its rumor is acknowledged, and `false` if when it is sent.
    wait_for_ack: bool,
    fanout: u32,
    interval: Duration,
    retry: Duration,
    batch: usize,
    neighbors_only: bool,
}

/// A message of the `shared-with` strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Message {
    /// A batch of rumors.
    #[serde(rename = "gossip")]
    Gossip {
        /// The rumors.
        #[serde(rename = "messages", with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    /// An acknowledgment that the sender has stored these rumors.
    #[serde(rename = "gossip_ok")]
    Ack {
        /// The rumors.
        #[serde(rename = "messages", with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Gossip { rumors } => rumors.len(),
            Message::Ack { .. } => 0,
        }
    }
}

/// A stored record that a peer joined the sets of some rumors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "shared")]
pub(crate) struct SetUpdate {
    /// The peer that joined the sets.
    #[serde(with = "wire::peer")]
    pub with: Peer,
    /// The rumors whose sets the peer joined.
    #[serde(rename = "messages", with = "wire::rumors")]
    pub rumors: Vec<Rumor>,
}

impl Wire for SetUpdate {}

impl Holders {
    fn contains(&self, peer: Peer) -> bool {
        self.peers.binary_search(&peer).is_ok()
    }

    /// Adds `peer` to the set. Returns `true` if it was not already present.
    fn insert(&mut self, peer: Peer) -> bool {
        self.unacked.retain(|&(recipient, _)| recipient != peer);
        let position = self.peers.binary_search(&peer);
        if let Err(index) = position {
            self.peers.insert(index, peer);
        }
        position.is_err()
    }

    /// Returns `true` if `peer` is not in the set and no acknowledgment is expected from it now.
    fn is_due(&self, peer: Peer, now: Time, retry: Duration) -> bool {
        let awaits_ack =
            |&(recipient, sent_at): &(Peer, Time)| recipient == peer && now.since(sent_at) < retry;
        !self.contains(peer) && !self.unacked.iter().any(awaits_ack)
    }
}

impl SharedWith {
    fn among<'a>(cx: &Context<'a, Self>) -> Neighbors<'a> {
        if cx.config().neighbors_only {
            cx.neighbors()
        } else {
            cx.others()
        }
    }

    /// Reopens the sets of all known rumors, because any of them may need to be sent.
    fn reopen_known(&mut self, cx: &mut Context<Self>) {
        for rumor in cx.known() {
            self.incomplete.entry(rumor).or_default();
        }
        self.arm_timer(cx);
    }

    /// Sets the timer for the next round, if there is anything to send.
    fn arm_timer(&mut self, cx: &mut Context<Self>) {
        if self.timer_armed || self.incomplete.is_empty() || Self::among(cx).is_empty() {
            return;
        }
        self.timer_armed = true;
        cx.set_cycle_timer(cx.config().interval, Tag(0));
    }

    /// Adds `with` to the sets of `rumors`, and stores the change.
    fn add_holder(&mut self, with: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let mut rumors = rumors.to_vec();
        rumors.retain(|rumor| {
            let holders = self.incomplete.get_mut(rumor);
            holders.is_some_and(|holders| holders.insert(with))
        });
        if !rumors.is_empty() {
            cx.store(SetUpdate { with, rumors });
        }
    }

    /// Returns the peers for which at least one rumor is due.
    fn due_peers(&self, cx: &Context<Self>) -> Vec<Peer> {
        let (now, retry) = (cx.now(), cx.config().retry);
        let among = Self::among(cx);
        let due = |peer: &Peer| {
            let mut incomplete = self.incomplete.values();
            incomplete.any(|holders| holders.is_due(*peer, now, retry))
        };
        among.iter().filter(due).collect()
    }

    /// Sends `peer` a batch of the rumors that it may lack.
    fn send_due(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let (now, config) = (cx.now(), cx.config());
        let due = self
            .incomplete
            .iter_mut()
            .filter(|(_, holders)| holders.is_due(peer, now, config.retry));
        let mut rumors = Vec::new();
        for (&rumor, holders) in due.take(config.batch) {
            rumors.push(rumor);
            if config.wait_for_ack {
                holders.unacked.retain(|&(recipient, _)| recipient != peer);
                holders.unacked.push((peer, now));
            }
        }
        if !config.wait_for_ack {
            self.add_holder(peer, &rumors, cx);
        }
        cx.send(peer, Message::Gossip { rumors });
    }
}

impl Strategy for SharedWith {
    const INFO: StrategyInfo = StrategyInfo {
        name: "shared-with",
        family: "shared_with",
        summary: "stores which peers have each value, and sends it to a few others per round",
        parameters: &[
            Parameter {
                name: "on",
                kind: Kind::Choice(&["ack", "send"]),
                default: "ack",
                summary: "event after which a peer counts as having a value",
            },
            Parameter {
                name: "fanout",
                kind: Kind::Count,
                default: "3",
                summary: "number of peers to send to per round",
            },
            Parameter {
                name: "interval",
                kind: Kind::Duration,
                default: "100ms",
                summary: "length of a round",
            },
            Parameter {
                name: "retry",
                kind: Kind::Duration,
                default: "500ms",
                summary: "time to wait for an acknowledgment before resending",
            },
            Parameter {
                name: "batch",
                kind: Kind::Count,
                default: "1000",
                summary: "maximum number of values per message",
            },
            Parameter {
                name: "among",
                kind: Kind::Choice(&["others", "neighbours"]),
                default: "others",
                summary: "peers to send to: all other nodes, or the topology's neighbors",
            },
        ],
        guarantees: Guarantees::ALL,
    };
    const DURABLE: bool = true;

    type Config = Config;
    type Message = Message;
    type Record = SetUpdate;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            wait_for_ack: settings.choice("on") == "ack",
            fanout: u32::try_from(settings.number("fanout")).unwrap_or(u32::MAX),
            interval: settings.duration("interval"),
            retry: settings.duration("retry"),
            batch: settings.number("batch"),
            neighbors_only: settings.choice("among") == "neighbours",
        })
    }

    fn new(_config: &Config) -> SharedWith {
        SharedWith::default()
    }

    fn on_record(&mut self, record: SetUpdate, _cx: &mut Context<Self>) {
        for rumor in record.rumors {
            self.incomplete
                .entry(rumor)
                .or_default()
                .insert(record.with);
        }
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        if !cx.config().neighbors_only {
            self.reopen_known(cx);
        }
    }

    fn on_neighbors(&mut self, cx: &mut Context<Self>) {
        if cx.config().neighbors_only {
            self.reopen_known(cx);
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.incomplete.insert(rumor, Holders::default());
        self.arm_timer(cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        match message {
            Message::Gossip { rumors } => {
                for &rumor in rumors {
                    if cx.deliver(rumor) {
                        self.incomplete.insert(rumor, Holders::default());
                    }
                    if let Some(holders) = self.incomplete.get_mut(&rumor) {
                        holders.insert(from);
                    }
                }
                if cx.config().wait_for_ack {
                    let rumors = rumors.clone();
                    cx.send(from, Message::Ack { rumors });
                }
                self.arm_timer(cx);
            }
            Message::Ack { rumors } => self.add_holder(from, rumors, cx),
        }
    }

    fn on_timer(&mut self, _round: Tag, cx: &mut Context<Self>) {
        self.timer_armed = false;
        let due = self.due_peers(cx);
        for peer in cx.pick_many(Neighbors::Listed(&due), cx.config().fanout) {
            self.send_due(peer, cx);
        }
        let among = Self::among(cx);
        self.incomplete
            .retain(|_, holders| !among.iter().all(|peer| holders.contains(peer)));
        self.arm_timer(cx);
    }
}

#[cfg(test)]
mod tests;
