//! The HyParView membership protocol, which maintains the overlay.
//!
//! A node's *active view* holds its neighbors, and its *passive view* holds backup peers. A *tick*
//! occurs once per `interval`.
//!
//! ```text
//!   n9 ─ join ─► n4 ─ forward-join ─► its neighbors ─ … 6 steps ─► n7 ─ neighbor ─► n9
//!   every tick:     alive ─► all neighbors and one non-neighbor
//!   after 5 ticks:  an unresponsive neighbor is dropped and a passive peer is promoted:
//!                   n9 ─ neighbor ─► n3 ─ accept ─► n9
//!   every 4 ticks:  a shuffle of 6 steps exchanges passive peers
//! ```
//!
//! The paper detects failures through TCP, whereas this implementation uses heartbeats. If a lost
//! message leaves a link asymmetric, the next heartbeat completes or removes the link.

use rand::RngExt as _;

use super::message::{Heartbeat, Message};
use super::{NeighborRequest, Plumtree, TICK, views};
use crate::strategy::{Context, Peer};

/// The length of a join's or shuffle's random walk (the paper's active random walk length).
const ACTIVE_WALK_LENGTH: u64 = 6;
/// A joining node is added to the passive view of the node at which its random walk has this many
/// steps left (the paper's passive random walk length).
const PASSIVE_WALK_LENGTH: u64 = 3;
/// The number of ticks after which an unresponsive neighbor is dropped.
const NEIGHBOR_TIMEOUT_TICKS: u32 = 5;
/// The number of ticks to wait for the reply to a neighbor request.
const REQUEST_TIMEOUT_TICKS: u32 = 2;
/// The number of ticks between shuffles.
const SHUFFLE_TICKS: u32 = 4;
/// The number of active peers in a shuffle.
const SHUFFLE_ACTIVE: usize = 3;
/// The number of passive peers in a shuffle.
const SHUFFLE_PASSIVE: usize = 4;
/// On average, one in this many contacted non-neighbors becomes a neighbor. This merges overlays
/// that separated during a long partition, even if none of their links fails.
const RANDOM_LINK_ODDS: u32 = 64;

/// One step of a random walk through the overlay.
struct WalkStep {
    peer: Peer,
    /// The number of steps that remain after this one.
    remaining: u64,
}

impl Plumtree {
    /// Joins through a lower-numbered member, so that the initial overlay is connected.
    pub(super) fn join(&mut self, cx: &mut Context<Self>) {
        let Peer(me) = cx.id();
        if me > 0 {
            let contact = Peer(cx.rng().random_range(0..me));
            self.connect(contact, cx);
            cx.send(contact, Message::Join);
        }
    }

    /// Sends heartbeats and repairs the overlay.
    pub(super) fn tick(&mut self, cx: &mut Context<Self>) {
        cx.set_cycle_timer(cx.config().interval, TICK);
        self.ticks = self.ticks.wrapping_add(1);

        self.drop_unresponsive(cx);
        self.promote_passive(cx);

        let heartbeat = Heartbeat {
            sum: self.checksum,
            quiet: self.is_quiet(cx),
            linked: true,
        };
        cx.send_to(self.views.active_peers(), Message::Alive(heartbeat));
        self.contact_stranger(heartbeat, cx);

        if self.ticks.is_multiple_of(SHUFFLE_TICKS) {
            self.shuffle(cx);
        }
    }

    /// Contacts a random member, unless it is a neighbor. This finds nodes that the overlay does
    /// not connect to this one.
    fn contact_stranger(&mut self, mut heartbeat: Heartbeat, cx: &mut Context<Self>) {
        let Some(stranger) = cx.pick(cx.others()) else {
            return;
        };
        if self.views.is_active(stranger) {
            return;
        }

        // An isolated node joins again through the stranger. Any other node occasionally links to
        // it, and otherwise sends a heartbeat only so that the two can compare their checksums.
        if self.views.active.is_empty() {
            self.connect(stranger, cx);
            cx.send(stranger, Message::Join);
        } else if cx.rng().random_ratio(1, RANDOM_LINK_ODDS) {
            self.connect(stranger, cx);
            cx.send(stranger, Message::Neighbor { urgent: true });
        } else {
            heartbeat.linked = false;
            cx.send(stranger, Message::Alive(heartbeat));
        }
    }

    /// Returns `true` if the active view is not full.
    fn has_room(&self, cx: &Context<Self>) -> bool {
        self.views.active.len() < cx.config().sizes.active
    }

    /// Drops the silent neighbors, and the passive peer that has not answered a neighbor request.
    fn drop_unresponsive(&mut self, cx: &Context<Self>) {
        let now = cx.now();
        let tick = cx.config().interval;

        let timeout = tick * NEIGHBOR_TIMEOUT_TICKS;
        self.views
            .active
            .retain(|link| now - link.last_seen < timeout);

        if let Some(request) = self.neighbor_request
            && now - request.sent_at > tick * REQUEST_TIMEOUT_TICKS
        {
            self.views.passive.retain(|&peer| peer != request.peer);
            self.neighbor_request = None;
        }
    }

    /// Asks a random passive peer to become a neighbor, if there is room for one.
    fn promote_passive(&mut self, cx: &mut Context<Self>) {
        if !self.has_room(cx) || self.neighbor_request.is_some() {
            return;
        }
        let Some(peer) = views::choose(&self.views.passive, cx.rng()) else {
            return;
        };

        let sent_at = cx.now();
        self.neighbor_request = Some(NeighborRequest { peer, sent_at });
        let urgent = self.views.active.is_empty();
        cx.send(peer, Message::Neighbor { urgent });
    }

    fn shuffle(&mut self, cx: &mut Context<Self>) {
        let Some(peer) = self.views.random_active(&[], cx.rng()) else {
            return;
        };
        let sample = self.views.sample(SHUFFLE_ACTIVE, SHUFFLE_PASSIVE, cx.rng());
        let message = Message::Shuffle {
            origin: cx.id(),
            nodes: sample,
            steps: ACTIVE_WALK_LENGTH,
        };
        cx.send(peer, message);
    }

    /// Adds `peer` to the active view. The lower-numbered node of the two sends its inventory,
    /// which lists the rumors that it knows, so that they can reconcile their sets.
    pub(super) fn connect(&mut self, peer: Peer, cx: &mut Context<Self>) {
        if peer == cx.id() || self.views.is_active(peer) {
            return;
        }

        let sizes = cx.config().sizes;
        if let Some(evicted) = self.views.connect(peer, sizes, cx.now(), cx.rng()) {
            cx.send(evicted, Message::Disconnect);
        }
        if cx.id() < peer && cx.known_count() > 0 {
            Plumtree::send_inventory(peer, cx);
        }
    }

    pub(super) fn add_passive(&mut self, peers: &[Peer], cx: &mut Context<Self>) {
        let sizes = cx.config().sizes;
        let me = cx.id();
        for &peer in peers.iter().filter(|&&peer| peer != me) {
            self.views.add_passive(peer, sizes, cx.rng());
        }
    }

    /// Accepts a joining node, and starts a random walk for it at each other neighbor.
    pub(super) fn on_join(&mut self, node: Peer, cx: &mut Context<Self>) {
        if self.views.is_active(node) {
            // The peer has restarted, or has dropped its side of the link.
            Plumtree::send_inventory(node, cx);
        }
        self.connect(node, cx);

        let others = self.views.active_peers().filter(|&peer| peer != node);
        let steps = ACTIVE_WALK_LENGTH;
        cx.send_to(others, Message::ForwardJoin { node, steps });
    }

    /// Answers a request to become a neighbor. An urgent request may evict another neighbor.
    pub(super) fn on_neighbor_request(&mut self, from: Peer, urgent: bool, cx: &mut Context<Self>) {
        let accepted = urgent || self.has_room(cx) || self.views.is_active(from);
        if accepted {
            self.connect(from, cx);
        }
        cx.send(from, Message::Accept { accepted });
    }

    /// Moves a neighbor that dropped its side of the link to the passive view.
    pub(super) fn on_disconnect(&mut self, from: Peer, cx: &mut Context<Self>) {
        let was_active = self.views.disconnect(from);
        if was_active {
            self.add_passive(&[from], cx);
        }
    }

    /// Returns the next step of a random walk with `steps` remaining, or `None` if it ends here.
    fn continue_walk(
        &self,
        excluded: &[Peer],
        steps: u64,
        cx: &mut Context<Self>,
    ) -> Option<WalkStep> {
        let peer = self.views.random_active(excluded, cx.rng())?;
        // The limit keeps a malformed message from starting an endless walk.
        let remaining = steps.min(ACTIVE_WALK_LENGTH).checked_sub(1)?;
        Some(WalkStep { peer, remaining })
    }

    /// Continues the random walk of a joining node, or links to the node if the walk ends here.
    pub(super) fn on_forward_join(
        &mut self,
        from: Peer,
        node: Peer,
        steps: u64,
        cx: &mut Context<Self>,
    ) {
        if node == cx.id() {
            return;
        }

        if let Some(next) = self.continue_walk(&[from, node], steps, cx) {
            if steps == PASSIVE_WALK_LENGTH {
                self.add_passive(&[node], cx);
            }
            let message = Message::ForwardJoin {
                node,
                steps: next.remaining,
            };
            cx.send(next.peer, message);
        } else if !self.views.is_active(node) {
            self.connect(node, cx);
            cx.send(node, Message::Neighbor { urgent: true });
        }
    }

    /// Continues the random walk of a shuffle, or exchanges passive peers if the walk ends here.
    pub(super) fn on_shuffle(
        &mut self,
        from: Peer,
        origin: Peer,
        nodes: &[Peer],
        steps: u64,
        cx: &mut Context<Self>,
    ) {
        if origin == cx.id() {
            return;
        }

        if let Some(next) = self.continue_walk(&[from, origin], steps, cx) {
            let message = Message::Shuffle {
                origin,
                nodes: nodes.to_vec(),
                steps: next.remaining,
            };
            cx.send(next.peer, message);
        } else {
            let offered = self.views.sample(0, nodes.len(), cx.rng());
            cx.send(origin, Message::ShuffleReply { nodes: offered });
            self.add_passive(nodes, cx);
            self.add_passive(&[origin], cx);
        }
    }

    /// Repairs an asymmetric link. Starts a reconciliation if both nodes are quiet and their sets
    /// differ.
    pub(super) fn on_heartbeat(
        &mut self,
        from: Peer,
        heartbeat: Heartbeat,
        cx: &mut Context<Self>,
    ) {
        if heartbeat.linked && !self.views.is_active(from) {
            if self.has_room(cx) {
                self.connect(from, cx);
            } else {
                cx.send(from, Message::Disconnect);
            }
        }

        if heartbeat.sum != self.checksum && heartbeat.quiet && self.is_quiet(cx) {
            Plumtree::send_inventory(from, cx);
        }
    }
}
