//! Plumtree: an epidemic broadcast tree that is built and repaired by gossip.
//!
//! ```text
//!        eager ═══ the rumor, immediately      n1 ═══► n2 ═══► n4
//!        lazy  ··· announcements, batched      ║        ·       ║
//!                                              ▼        ·       ▼
//!   n6 announces 7, but n3 never sends it:     n3 ═ X ► n5 ◄··· n6
//!   after `wait`, n5 ── graft 7 ──► n6         n6 sends 7 to n5, and the link becomes eager
//! ```
//!
//! The membership protocol HyParView chooses each node's links. Every link starts eager. A node
//! that receives a duplicate prunes the link that delivered it: the link becomes lazy and carries
//! only announcements. The remaining eager links form a spanning tree. If an announced rumor does
//! not arrive within `wait`, the node grafts: it requests the rumor and makes that link eager.
//!
//! All origins share one tree. Concurrent rumors from different origins would prune different links
//! of a cycle, so the tree would break and be repaired endlessly. Therefore only the rumors of one
//! origin, the *root*, cause pruning. The root is the lowest-numbered origin that was seen in the
//! last ten *ticks*, which occur once per `interval`. (The paper measures one origin at a time.)
//!
//! # Parameters
//! - `active` (5) and `passive` (12): the maximum numbers of neighbors and of backup peers, which
//!   are HyParView's two *views*.
//! - `wait` (600ms): the time to wait for an announced rumor. It should exceed the time that a
//!   rumor takes to cross the tree.
//! - `lazy` (200ms): the time for which announcements are batched.
//! - `interval` (500ms): the time between ticks, at which nodes send heartbeats.
//!
//! # Cost
//! n−1 messages per broadcast once the tree has formed. Announcements add up to n(active−2)
//! messages per `lazy` while there is something to announce. Heartbeats add n(active+1) messages
//! per `interval`, indefinitely. A node's state is its views and one checksum.
//!
//! # Fault tolerance
//! Tolerates delay, message loss, partitions and kills. This needs three additions to the papers:
//! - Delivered rumors are stored.
//! - New neighbors reconcile their sets.
//! - Heartbeats, which go to all neighbors and one non-neighbor, carry a checksum, which is the XOR
//!   of the keys (64-bit hashes) of all known rumors. Two nodes reconcile if their checksums differ
//!   and neither has learned a rumor for two ticks.
//!
//! Reconciliation lists all keys and is therefore expensive, but it is not needed without faults.
//!
//! # References
//! - Leitão, Pereira, Rodrigues, "Epidemic Broadcast Trees", SRDS 2007, section 3. The optimization
//!   of section 3.8, which trades stability for a shallower tree, is omitted.
//! - Leitão, Pereira, Rodrigues, "HyParView", DSN 2007, for the overlay.

mod message;
mod overlay;
#[cfg(test)]
mod tests;
mod views;

use std::time::Duration;

use swelkie_protocol::Time;

use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag};
use message::Message;
use views::{PartialViews, ViewSizes};

const TICK: Tag = Tag(0);
const ANNOUNCE: Tag = Tag(1);
const GRAFT: Tag = Tag(2);

/// The number of ticks without a new rumor after which a node is quiet. If two quiet nodes have
/// different sets, a rumor was lost, and is not merely in flight.
const QUIET_TICKS: u32 = 2;
/// The number of ticks without a rumor from the root after which another origin replaces it.
const ROOT_TIMEOUT_TICKS: u32 = 10;
/// The maximum number of rumors per message.
const BATCH: usize = 1000;

/// The `plumtree` strategy. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct Plumtree {
    views: PartialViews,
    neighbor_request: Option<NeighborRequest>,
    /// The number of ticks so far, modulo 2^32.
    ticks: u32,
    /// The origin whose rumors prune links.
    root: Option<Peer>,
    root_last_seen: Time,
    /// The XOR of the keys of all known rumors.
    checksum: u64,
    /// The time at which the node last learned a new rumor.
    last_delivery: Time,
    /// The new rumors that have not been announced to lazy neighbors yet.
    announcements: Vec<Announcement>,
    /// The rumors that have been announced but not received.
    missing: Vec<AnnouncedRumor>,
    /// `true` if the [`GRAFT`] timer is pending.
    graft_armed: bool,
}

/// An unanswered request to a passive peer to become a neighbor.
#[derive(Clone, Copy, Debug)]
struct NeighborRequest {
    peer: Peer,
    sent_at: Time,
}

/// A rumor to announce to lazy neighbors.
#[derive(Clone, Copy, Debug)]
struct Announcement {
    key: u64,
    /// The peer that sent the rumor, which needs no announcement.
    from: Option<Peer>,
}

/// A rumor that has been announced but not received.
#[derive(Clone, Debug)]
struct AnnouncedRumor {
    key: u64,
    /// The peers that announced the rumor and have not been asked for it yet.
    sources: Vec<Peer>,
    /// The time at which to ask the next source.
    due: Time,
}

/// The parameters of [`Plumtree`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Config {
    sizes: ViewSizes,
    wait: Duration,
    lazy: Duration,
    interval: Duration,
}

impl Plumtree {
    /// Records new rumors, pushes `message` over eager links, and queues lazy announcements.
    fn forward(
        &mut self,
        from: Option<Peer>,
        rumors: &[Rumor],
        message: Message,
        cx: &mut Context<Self>,
    ) {
        self.last_delivery = cx.now();
        let keys: Vec<u64> = rumors.iter().map(|&rumor| cx.key(rumor)).collect();
        for key in &keys {
            self.checksum ^= key;
        }
        self.missing.retain(|missing| !keys.contains(&missing.key));

        let eager_peers = self
            .views
            .active
            .iter()
            .filter(|link| !link.lazy && Some(link.peer) != from)
            .map(|link| link.peer);
        cx.send_to(eager_peers, message);

        if self.views.active.iter().any(|link| link.lazy) {
            // The timer is already pending if any announcement is queued.
            if self.announcements.is_empty() {
                cx.set_timer(cx.config().lazy, ANNOUNCE);
            }
            self.announcements
                .extend(keys.iter().map(|&key| Announcement { key, from }));
        }
    }

    /// Sends the queued announcements over the lazy links.
    fn announce(&mut self, cx: &mut Context<Self>) {
        let announcements = std::mem::take(&mut self.announcements);
        for link in self.views.active.iter().filter(|link| link.lazy) {
            let keys: Vec<u64> = announcements
                .iter()
                .filter(|announcement| announcement.from != Some(link.peer))
                .map(|announcement| announcement.key)
                .collect();
            if !keys.is_empty() {
                cx.send(link.peer, Message::IHave { keys });
            }
        }
    }

    /// Forwards a new rumor, or prunes the link that delivered a duplicate from the root.
    fn on_gossip(&mut self, from: Peer, rumor: Rumor, origin: Peer, cx: &mut Context<Self>) {
        self.update_root(origin, cx);

        if cx.deliver(rumor) {
            self.forward(Some(from), &[rumor], Message::Gossip { rumor, origin }, cx);
        } else if self.root == Some(origin)
            && let Some(link) = self.views.link(from)
        {
            link.lazy = true;
            cx.send(from, Message::Prune);
        }
    }

    /// Makes `origin` the root, unless a lower-numbered origin has been seen recently.
    fn update_root(&mut self, origin: Peer, cx: &Context<Self>) {
        let now = cx.now();
        let timeout = cx.config().interval * ROOT_TIMEOUT_TICKS;
        let has_expired = now - self.root_last_seen > timeout;
        if has_expired || self.root.is_none_or(|root| origin <= root) {
            self.root = Some(origin);
            self.root_last_seen = now;
        }
    }

    /// Delivers rumors that this node had missed, and forwards the new ones.
    fn on_missed(&mut self, from: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        let new = cx.deliver_all(rumors);
        if !new.is_empty() {
            let message = Message::Missed {
                rumors: new.clone(),
            };
            self.forward(Some(from), &new, message, cx);
        }
    }

    /// Makes the link to `from` eager, and sends the rumors that it requested.
    fn on_graft(&mut self, from: Peer, keys: &[u64], cx: &mut Context<Self>) {
        if let Some(link) = self.views.link(from) {
            link.lazy = false;
        }
        Plumtree::send_missed(from, &cx.find_known(keys), cx);
    }

    /// Records that `from` has the rumors with these keys. For each unknown rumor, schedules a
    /// graft after `wait`, in case the rumor has not arrived by then.
    fn expect_rumors(&mut self, from: Peer, keys: &[u64], wait: Duration, cx: &mut Context<Self>) {
        let due = cx.now() + wait;
        for &key in keys {
            if cx.has_key(key) {
                continue;
            }
            match self.missing.iter_mut().find(|missing| missing.key == key) {
                Some(missing) if missing.sources.contains(&from) => {}
                Some(missing) => missing.sources.push(from),
                None => self.missing.push(AnnouncedRumor {
                    key,
                    sources: vec![from],
                    due,
                }),
            }
        }
        self.arm_graft_timer(cx);
    }

    fn arm_graft_timer(&mut self, cx: &mut Context<Self>) {
        if self.graft_armed {
            return;
        }
        if let Some(due) = self.missing.iter().map(|missing| missing.due).min() {
            self.graft_armed = true;
            cx.set_timer(due - cx.now(), GRAFT);
        }
    }

    /// Requests the announced rumors that are overdue.
    fn graft(&mut self, cx: &mut Context<Self>) {
        self.graft_armed = false;
        let now = cx.now();

        // Forget the overdue rumors whose sources have all been asked. A later announcement or
        // inventory can add them again.
        self.missing
            .retain(|missing| missing.due > now || !missing.sources.is_empty());

        // Ask the earliest remaining source of each overdue rumor, with one message per source.
        let mut keys_by_source: Vec<(Peer, Vec<u64>)> = Vec::new();
        for missing in self.missing.iter_mut().filter(|missing| missing.due <= now) {
            let source = missing.sources.remove(0);
            missing.due = now + cx.config().wait;
            match keys_by_source.iter_mut().find(|(peer, _)| *peer == source) {
                Some((_, keys)) => keys.push(missing.key),
                None => keys_by_source.push((source, vec![missing.key])),
            }
        }

        for (source, keys) in keys_by_source {
            if let Some(link) = self.views.link(source) {
                link.lazy = false;
            }
            cx.send(source, Message::Graft { keys });
        }
        self.arm_graft_timer(cx);
    }

    fn send_missed(to: Peer, rumors: &[Rumor], cx: &mut Context<Self>) {
        for batch in rumors.chunks(BATCH) {
            let rumors = batch.to_vec();
            cx.send(to, Message::Missed { rumors });
        }
    }

    /// Handles a peer's inventory: sends the rumors that it lacks, and expects the unknown ones.
    fn on_inventory(&mut self, from: Peer, remote_keys: &[u64], cx: &mut Context<Self>) {
        let mut sorted = remote_keys.to_vec();
        sorted.sort_unstable();
        Plumtree::send_missed(from, &cx.known_except(&sorted), cx);
        self.expect_rumors(from, remote_keys, cx.config().lazy, cx);
    }

    fn send_inventory(to: Peer, cx: &mut Context<Self>) {
        let keys = cx.known_keys().collect();
        cx.send(to, Message::Inventory { keys });
    }

    fn is_quiet(&self, cx: &Context<Self>) -> bool {
        cx.now() - self.last_delivery >= cx.config().interval * QUIET_TICKS
    }
}

impl Strategy for Plumtree {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "a durable, self-repairing epidemic broadcast tree over HyParView",
        parameters: &[
            Parameter {
                name: "active",
                kind: Kind::Peers,
                default: "5",
                summary: "maximum number of neighbors (the active view)",
            },
            Parameter {
                name: "passive",
                kind: Kind::Peers,
                default: "12",
                summary: "maximum number of backup peers (the passive view)",
            },
            Parameter {
                name: "wait",
                kind: Kind::Duration,
                default: "600ms",
                summary: "time to wait for an announced value before requesting it",
            },
            Parameter {
                name: "lazy",
                kind: Kind::Duration,
                default: "200ms",
                summary: "time for which announcements are batched",
            },
            Parameter {
                name: "interval",
                kind: Kind::Duration,
                default: "500ms",
                summary: "time between heartbeats",
            },
        ],
        topology: TopologyUse::Never,
        guarantees: Some(Guarantees::ALL),
    };

    const DURABLE: bool = true;

    type Config = Config;
    type Message = Message;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        Ok(Config {
            sizes: ViewSizes {
                active: settings.number("active"),
                passive: settings.number("passive"),
            },
            wait: settings.duration("wait"),
            lazy: settings.duration("lazy"),
            interval: settings.duration("interval"),
        })
    }

    fn new(_config: &Config) -> Plumtree {
        Plumtree::default()
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        self.checksum = cx.known_keys().fold(0, |sum, key| sum ^ key);
        self.last_delivery = cx.now();
        self.join(cx);
        cx.set_cycle_timer(cx.config().interval, TICK);
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let message = Message::Gossip {
            rumor,
            origin: cx.id(),
        };
        self.forward(None, &[rumor], message, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        if let Some(link) = self.views.link(from) {
            link.last_seen = cx.now();
        }

        match message {
            // The broadcast tree.
            Message::Gossip { rumor, origin } => self.on_gossip(from, *rumor, *origin, cx),
            Message::Missed { rumors } => self.on_missed(from, rumors, cx),
            Message::IHave { keys } => self.expect_rumors(from, keys, cx.config().wait, cx),
            Message::Graft { keys } => self.on_graft(from, keys, cx),
            Message::Prune => {
                if let Some(link) = self.views.link(from) {
                    link.lazy = true;
                }
            }
            Message::Inventory { keys } => self.on_inventory(from, keys, cx),

            // The overlay.
            Message::Alive(heartbeat) => self.on_heartbeat(from, *heartbeat, cx),
            Message::Join => self.on_join(from, cx),
            Message::ForwardJoin { node, steps } => self.on_forward_join(from, *node, *steps, cx),
            Message::Neighbor { urgent } => self.on_neighbor_request(from, *urgent, cx),
            Message::Accept { accepted } => {
                self.neighbor_request
                    .take_if(|request| request.peer == from);
                if *accepted {
                    self.connect(from, cx);
                }
            }
            Message::Disconnect => self.on_disconnect(from, cx),
            Message::Shuffle {
                origin,
                nodes,
                steps,
            } => self.on_shuffle(from, *origin, nodes, *steps, cx),
            Message::ShuffleReply { nodes } => self.add_passive(nodes, cx),
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        match tag {
            TICK => self.tick(cx),
            ANNOUNCE => self.announce(cx),
            GRAFT => self.graft(cx),
            _ => unreachable!("no timer has {tag:?}"),
        }
    }
}
