//! Hierarchical broadcast through team leaders, with priorities and restricted audiences.
//!
//! A node sends each rumor to its team's leader. The leader forwards the rumor to the team and to
//! its own leader, which forwards it to the other leaders below. Teams and the larger groups above
//! them are called *units*, and [`swelkie_protocol::hierarchy`] defines them. At each hop, the
//! rumor is stored and is resent until it is acknowledged.
//!
//! ```text
//!   n8 ─► n6 ─► n0 ─► n1, n2            a normal rumor for everyone: n8 sends it to its
//!          │    ├──► n3 ─► n4, n5       leader n6, which forwards it to its team and to
//!          └► n7└──► n9 ─► …            the top leader n0
//! ```
//!
//! A rumor's attributes control its speed and scope:
//! - The origin sends an `urgent` rumor directly to its whole *audience*, the nodes that may
//!   receive it. Leaders resend it in a batch, in case the origin fails.
//! - A `bulk` rumor waits for a batch at each hop.
//! - The `sensitivity` selects the level of the unit that may receive the rumor. The rumor is never
//!   sent outside that unit.
//!
//! # Failover
//! A node *suspects* a peer that owes it a reply and has sent nothing for `timeout`. For each node,
//! the leader of a unit is the first member that it does not suspect. When the leader's successor
//! learns of a suspicion and has not heard from the leader for `timeout` either, it pings the
//! leader, and takes over if there is no reply within `retry`. Suspected peers are pinged
//! repeatedly, and any message from a peer clears the suspicion, so a leader that returns leads
//! again. Two simultaneous leaders only cause duplicates, because a node resends a rumor until it
//! is acknowledged, regardless of leadership.
//!
//! ```text
//!   n2  gossip ──► n0 ✗  retry ──► n0 ✗  retry ──► n0 ✗   the timeout expires
//!       gossip, suspected: n0 ──► n1                      n1 leads, pings n0 periodically,
//!   n1  ping ──► n0 …  ping ──► n0 pong                   and sends n0 what it missed
//! ```
//!
//! # Parameters
//! - `team` (3) and `branching` (3): the shape of the hierarchy.
//! - `retry` (250ms): the time to wait for an acknowledgment. If it does not exceed a round trip,
//!   rumors are sent twice.
//! - `timeout` (700ms): the time without a message after which a peer is suspected. It should
//!   exceed two round trips.
//! - `batch` (250ms): the longest time that a bulk rumor waits at each hop.
//! - `watch` (2s): the delay between a leader's acknowledgment and a ping, which checks that the
//!   leader stayed up to forward the rumor.
//!
//! # Cost
//! A normal rumor takes 2·(audience − 1) messages including acknowledgments, plus a ping and a pong
//! per team when traffic stops. An urgent rumor takes about twice as many, and bulk rumors take
//! fewer the more of them share a batch. An urgent rumor takes one hop, and any other at most twice
//! the depth. An idle cluster sends only pings to suspected peers, about one per second. After a
//! failover, every rumor is sent to the new leader. A restarted node resends every rumor over its
//! links.
//!
//! State grows with a node's links. The top leader has (branching − 1)·(depth − 1) + team − 1
//! links. The origin of an urgent rumor keeps a link to each member of the audience.
//!
//! # Fault tolerance
//! Tolerates message loss, partitions that heal, kills of any or all nodes, duplication, delay, two
//! simultaneous leaders, and the permanent failure of a leader. Does not tolerate wiped storage. A
//! rumor is lost if only permanently failed nodes have it. If a leader cannot forward a rumor for
//! `watch` and then fails permanently, the rumor reaches its unit only after the next suspicion.
//!
//! # References
//! - van Renesse, Birman, Vogels, "Astrolabe", ACM TOCS 21 (2003), section 3, for zones and their
//!   representatives. This strategy uses a fixed order of succession instead of elections.
//! - Das, Gupta, Motivala, "SWIM", DSN 2002, section 4.2, for refutable suspicion.

mod failure_detector;
mod link;
mod message;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_protocol::hierarchy::{Hierarchy, HierarchyShape, Unit};

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Priority, Rumor, Strategy, StrategyInfo, Tag};
use link::PeerLink;

pub(crate) use message::Message;

/// The `leader` strategy. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct Leader {
    /// The state of each peer that this node has dealt with.
    links: BTreeMap<Peer, PeerLink>,
    /// The peers whose reply is overdue.
    suspected: BTreeSet<Peer>,
    /// `true` if the batch timer is pending.
    batching: bool,
}

/// The parameters of [`Leader`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    /// The shape of the hierarchy.
    pub shape: HierarchyShape,
    retry: Duration,
    timeout: Duration,
    batch: Duration,
    watch: Duration,
}

/// The tag of the batch timer. The tag of a link's timer is its peer's number.
const BATCH: Tag = Tag(u32::MAX);
/// The maximum number of rumors per message.
const MAX_BATCH: usize = 1000;

fn hierarchy(cx: &Context<Leader>) -> Hierarchy {
    Hierarchy::new(cx.config().shape, cx.size())
}

impl Leader {
    /// Returns the first member of `unit` that this node does not suspect, or the first member if
    /// it suspects all of them. A node never suspects itself.
    fn leader(&self, unit: Unit) -> Peer {
        let is_trusted = |peer: &Peer| !self.suspected.contains(peer);
        unit.members().find(is_trusted).unwrap_or(Peer(unit.first))
    }

    /// Returns the peers to which this node forwards a rumor that is meant for its unit at `level`.
    /// For each unit that this node leads, those are the leaders of the child units. If this node
    /// does not lead all of its units up to `level`, the last target is the leader of the lowest
    /// unit that it does not lead.
    fn forwarding_targets(&self, level: u8, cx: &Context<Self>) -> Vec<Peer> {
        let hierarchy = hierarchy(cx);
        let me = cx.id();

        let mut targets = Vec::new();
        for unit in (1..=level).map(|level| hierarchy.unit(me, level)) {
            let leader = self.leader(unit);
            // Stop at the first unit that this node does not lead. Its leader covers the higher
            // levels.
            if leader != me {
                targets.push(leader);
                break;
            }

            // A child unit at level 0 is a single member, which is a target even if it is
            // suspected.
            let child_leaders = hierarchy.children(unit).map(|child| match child.level {
                0 => Peer(child.first),
                _ => self.leader(child),
            });
            targets.extend(child_leaders.filter(|&peer| peer != me));
        }
        targets
    }

    /// Sends `rumors` to the peers that need them, or queues them for a batch, by priority.
    fn forward(&mut self, rumors: &[Rumor], cx: &mut Context<Self>) {
        let hierarchy = hierarchy(cx);
        let now = cx.now();
        let batch = cx.config().batch;

        // The targets depend only on the audience's level, so they are computed once per level.
        let mut targets_by_level = vec![None; usize::from(hierarchy.depth()) + 1];
        let mut send_now: BTreeMap<Peer, Vec<Rumor>> = BTreeMap::new();

        for &rumor in rumors {
            let attributes = cx.attributes(rumor);
            let level = hierarchy.audience_level(attributes.sensitivity);
            let targets = targets_by_level[usize::from(level)]
                .get_or_insert_with(|| self.forwarding_targets(level, cx));

            for &peer in targets.iter() {
                let link = self.links.entry(peer).or_default();
                if link.is_acked_or_pending(rumor) {
                    continue;
                }
                match attributes.priority {
                    Priority::Normal => send_now.entry(peer).or_default().push(rumor),
                    Priority::Bulk => link.enqueue(rumor, now),
                    // The origin has already sent an urgent rumor to the whole audience, so this
                    // copy is only a backup, and can wait for the next batch.
                    Priority::Urgent if peer > cx.id() => link.enqueue(rumor, now),
                    // A peer with a lower number is a leader of this node. Wait longer before
                    // sending to it. The leader's own backup copy usually arrives first, and shows
                    // that the leader already has the rumor.
                    Priority::Urgent => link.enqueue(rumor, now + batch + batch),
                }
            }
        }

        for (peer, rumors) in send_now {
            self.send_reliably(peer, &rumors, cx);
        }
        self.set_batch_timer(cx);
    }

    /// Sends `rumors` to `peer`, and schedules retries until they are acknowledged.
    fn send_reliably(&mut self, peer: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        self.await_ack(peer, rumors, cx);
        for chunk in rumors.chunks(MAX_BATCH) {
            cx.send(peer, self.gossip(chunk));
        }
    }

    /// Records that `rumors` are being sent to `peer`, and sets the timer for their retry.
    fn await_ack(&mut self, peer: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let now = cx.now();
        let Config { retry, timeout, .. } = *cx.config();

        let link = self.links.entry(peer).or_default();
        for &rumor in rumors {
            link.mark_sent(rumor, now, timeout);
        }
        link.arm_timer(peer, now + retry, cx);
    }

    fn gossip(&self, rumors: &[Rumor]) -> Message {
        Message::Gossip {
            rumors: rumors.to_vec(),
            suspected: self.suspected.iter().copied().collect(),
        }
    }

    /// Sends `rumor` directly to its whole audience.
    fn send_to_audience(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let me = cx.id();
        let audience = hierarchy(cx).audience(me, cx.attributes(rumor).sensitivity);
        let recipients: Vec<Peer> = audience.members().filter(|&peer| peer != me).collect();

        for &peer in &recipients {
            self.await_ack(peer, &[rumor], cx);
        }
        cx.send_to(recipients, self.gossip(&[rumor]));
    }

    fn set_batch_timer(&mut self, cx: &mut Context<Self>) {
        if !self.batching && self.links.values().any(PeerLink::has_batch) {
            self.batching = true;
            cx.set_timer(cx.config().batch, BATCH);
        }
    }

    /// Handles the batch timer: sends the queued rumors that are due.
    fn send_batch(&mut self, cx: &mut Context<Self>) {
        let now = cx.now();
        let due: Vec<(Peer, Vec<Rumor>)> = self
            .links
            .iter()
            .map(|(&peer, link)| (peer, link.due_batch(now)))
            .filter(|(_, rumors)| !rumors.is_empty())
            .collect();
        for (peer, rumors) in due {
            self.send_reliably(peer, &rumors, cx);
        }

        self.batching = false;
        self.set_batch_timer(cx);
    }

    /// Forwards all known rumors again, so that new leaders get what their predecessors had.
    fn forward_known(&mut self, cx: &mut Context<Self>) {
        let known: Vec<Rumor> = cx.known().collect();
        self.forward(&known, cx);
    }

    fn on_gossip(&mut self, from: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let keys = rumors.iter().map(|&rumor| cx.key(rumor)).collect();
        cx.send(from, Message::Ack { keys });

        // The sender has these rumors, so they are not forwarded back to it.
        let link = self.links.entry(from).or_default();
        for &rumor in rumors {
            link.mark_acked(rumor);
        }

        let new = cx.deliver_all(rumors);
        self.forward(&new, cx);
    }
}

const fn duration(name: &'static str, default: &'static str, summary: &'static str) -> Parameter {
    Parameter {
        name,
        kind: Kind::Duration,
        default,
        summary,
    }
}

const fn count(name: &'static str, default: &'static str, summary: &'static str) -> Parameter {
    Parameter {
        name,
        kind: Kind::Count,
        default,
        summary,
    }
}

impl Strategy for Leader {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "routes values through a hierarchy of leaders, by priority and sensitivity",
        parameters: &[
            count("team", "3", "number of members per team"),
            count(
                "branching",
                "3",
                "number of units per unit of the next level; at least 2",
            ),
            duration("retry", "250ms", "time to wait for an acknowledgment"),
            duration(
                "timeout",
                "700ms",
                "time without a reply after which a leader's successor takes over",
            ),
            duration(
                "batch",
                "250ms",
                "longest time that a bulk value waits at each hop",
            ),
            duration(
                "watch",
                "2s",
                "delay before checking that a leader that acknowledged a value is still up",
            ),
        ],
        topology: TopologyUse::Never,
        guarantees: Some(Guarantees::ALL),
    };

    const DURABLE: bool = true;

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        let team = settings.number_u32("team");
        let branching = settings.number_u32("branching");
        Ok(Config {
            shape: HierarchyShape::new(team, branching)?,
            retry: settings.duration("retry"),
            timeout: settings.duration("timeout"),
            batch: settings.duration("batch"),
            watch: settings.duration("watch"),
        })
    }

    fn new(_config: &Config) -> Leader {
        Leader::default()
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        self.forward_known(cx);
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        if cx.attributes(rumor).priority == Priority::Urgent {
            self.send_to_audience(rumor, cx);
        }
        self.forward(&[rumor], cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        self.mark_alive(from, cx);
        match message {
            Message::Gossip { rumors, suspected } => {
                self.on_gossip(from, rumors, cx);
                self.on_suspects(suspected, cx);
            }
            Message::Ack { keys } => self.on_ack(from, keys, cx),
            Message::Ping => cx.send(from, Message::Pong),
            Message::Pong => {}
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        match tag {
            BATCH => self.send_batch(cx),
            Tag(peer) => self.on_link_timer(Peer(peer), cx),
        }
    }
}
