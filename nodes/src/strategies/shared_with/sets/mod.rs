//! Direct mail: a node sends each rumor to every peer itself. For each rumor, it stores the set of
//! peers that have it.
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
//! also joins that rumor's set. When a rumor's set is complete, the node stops sending the rumor.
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
//! - `among` (`others`): a complete set has all `others`, or the topology's `neighbors`.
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

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategies::GossipMessage;
use crate::strategy::{
    Among, Context, Neighbors, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire, wire,
};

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
    /// The latest send to each peer that has not acknowledged the rumor yet.
    unacked: Vec<UnackedSend>,
}

#[derive(Debug)]
struct UnackedSend {
    to: Peer,
    sent_at: Time,
}

/// The tag of the timer that starts each round.
const ROUND: Tag = Tag(0);

/// The parameters of [`SharedWith`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    /// `true` if a peer joins a rumor's set when it acknowledges the rumor, and `false` if it joins
    /// as soon as the rumor is sent.
    wait_for_ack: bool,
    fanout: u32,
    interval: Duration,
    retry: Duration,
    batch: usize,
    among: Among,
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
        self.unacked.retain(|send| send.to != peer);
        match self.peers.binary_search(&peer) {
            Ok(_) => false,
            Err(index) => {
                self.peers.insert(index, peer);
                true
            }
        }
    }

    /// Records that the rumor is being sent to `peer`, which must acknowledge it.
    fn await_ack(&mut self, peer: Peer, now: Time) {
        self.unacked.retain(|send| send.to != peer);
        self.unacked.push(UnackedSend {
            to: peer,
            sent_at: now,
        });
    }

    /// Returns `true` if `peer` is not in the set and no acknowledgment is expected from it now.
    fn is_due(&self, peer: Peer, now: Time, retry: Duration) -> bool {
        if self.contains(peer) {
            return false;
        }
        let is_awaited = self
            .unacked
            .iter()
            .any(|send| send.to == peer && now.since(send.sent_at) < retry);
        !is_awaited
    }
}

impl SharedWith {
    /// Returns the peers that a complete set contains.
    fn among<'a>(cx: &Context<'a, Self>) -> Neighbors<'a> {
        cx.config().among.peers(cx)
    }

    /// Marks the sets of all known rumors as incomplete, because any of those rumors may still need
    /// to be sent.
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
        cx.set_cycle_timer(cx.config().interval, ROUND);
    }

    /// Adds `peer` to the sets of `rumors`, and stores the change.
    fn add_holder(&mut self, peer: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let mut changed = Vec::new();
        for &rumor in rumors {
            if let Some(holders) = self.incomplete.get_mut(&rumor)
                && holders.insert(peer)
            {
                changed.push(rumor);
            }
        }

        if !changed.is_empty() {
            cx.store(SetUpdate {
                with: peer,
                rumors: changed,
            });
        }
    }

    /// Returns the peers for which at least one rumor is due.
    fn due_peers(&self, cx: &Context<Self>) -> Vec<Peer> {
        let now = cx.now();
        let retry = cx.config().retry;
        Self::among(cx)
            .iter()
            .filter(|&peer| {
                self.incomplete
                    .values()
                    .any(|holders| holders.is_due(peer, now, retry))
            })
            .collect()
    }

    /// Sends `peer` a batch of the rumors that it may lack.
    fn send_due(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let now = cx.now();
        let config = cx.config();

        let due = self
            .incomplete
            .iter_mut()
            .filter(|(_, holders)| holders.is_due(peer, now, config.retry));
        let mut rumors = Vec::new();
        for (&rumor, holders) in due.take(config.batch) {
            rumors.push(rumor);
            if config.wait_for_ack {
                holders.await_ack(peer, now);
            }
        }

        if !config.wait_for_ack {
            self.add_holder(peer, &rumors, cx);
        }
        cx.send(peer, GossipMessage::Gossip { rumors });
    }

    /// Delivers a peer's rumors, and adds the peer to their sets.
    fn on_gossip(&mut self, from: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        for &rumor in rumors {
            if cx.deliver(rumor) {
                self.incomplete.insert(rumor, Holders::default());
            }
            if let Some(holders) = self.incomplete.get_mut(&rumor) {
                holders.insert(from);
            }
        }

        if cx.config().wait_for_ack {
            let rumors = rumors.to_vec();
            cx.send(from, GossipMessage::Ack { rumors });
        }
        self.arm_timer(cx);
    }
}

impl Strategy for SharedWith {
    const INFO: StrategyInfo = StrategyInfo {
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
                kind: Kind::Peers,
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
            Among::PARAMETER,
        ],
        topology: TopologyUse::ByParameter,
        guarantees: Some(Guarantees::ALL),
    };
    const DURABLE: bool = true;

    type Config = Config;
    type Message = GossipMessage;
    type Record = SetUpdate;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            wait_for_ack: settings.choice("on") == "ack",
            fanout: settings.number_u32("fanout"),
            interval: settings.duration("interval"),
            retry: settings.duration("retry"),
            batch: settings.number("batch"),
            among: Among::from_settings(settings),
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
        if cx.config().among == Among::Others {
            self.reopen_known(cx);
        }
    }

    fn on_neighbors(&mut self, cx: &mut Context<Self>) {
        if cx.config().among == Among::Neighbors {
            self.reopen_known(cx);
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.incomplete.insert(rumor, Holders::default());
        self.arm_timer(cx);
    }

    fn on_receive(&mut self, from: Peer, message: &GossipMessage, cx: &mut Context<Self>) {
        match message {
            GossipMessage::Gossip { rumors } => self.on_gossip(from, rumors, cx),
            GossipMessage::Ack { rumors } => self.add_holder(from, rumors, cx),
        }
    }

    fn on_timer(&mut self, _round: Tag, cx: &mut Context<Self>) {
        self.timer_armed = false;

        let due = self.due_peers(cx);
        for peer in cx.pick_many(Neighbors::Listed(&due), cx.config().fanout) {
            self.send_due(peer, cx);
        }

        // Drop the sets that are complete.
        let among = Self::among(cx);
        self.incomplete
            .retain(|_, holders| !among.iter().all(|peer| holders.contains(peer)));
        self.arm_timer(cx);
    }
}

#[cfg(test)]
mod tests;
