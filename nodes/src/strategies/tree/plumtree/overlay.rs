//! The HyParView membership protocol, which maintains the overlay.
//!
//! ```text
//!   n9 ─ join ─► n4 ─ forward-join ─► its neighbors ─ … 6 steps ─► n7 ─ neighbour ─► n9
//!   every tick:     alive ─► all neighbors and one non-neighbor
//!   after 5 ticks:  an unresponsive neighbor is dropped and a passive peer is promoted:
//!                   n9 ─ neighbour ─► n3 ─ accept ─► n9
//!   every 4 ticks:  a shuffle of 6 steps exchanges passive peers
//! ```
//!
//! The paper detects failures through TCP, whereas this implementation uses heartbeats. If a lost
//! message leaves a link asymmetric, the next heartbeat completes or removes the link.

use rand::RngExt as _;

use super::message::Message;
use super::views::{self, ViewSizes};
use super::{Plumtree, TICK};
use crate::strategy::{Context, Peer};

/// The length of a join's or shuffle's random walk (the paper's active random walk length).
const ACTIVE_WALK_LENGTH: u64 = 6;
/// The remaining steps at which a joining node enters the passive view (passive walk length).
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
        let linked: Vec<Peer> = self.views.active.iter().map(|link| link.peer).collect();
        cx.send_to(linked, self.heartbeat(true, cx));
        let Some(stranger) = cx.pick(cx.others()) else {
            return;
        };
        if self.views.active.is_empty() {
            self.connect(stranger, cx);
            cx.send(stranger, Message::Join);
        } else if !self.views.is_active(stranger) {
            if cx.rng().random_ratio(1, RANDOM_LINK_ODDS) {
                self.connect(stranger, cx);
                cx.send(stranger, Message::Neighbor { urgent: true });
            } else {
                cx.send(stranger, self.heartbeat(false, cx));
            }
        }
        if self.ticks.is_multiple_of(SHUFFLE_TICKS) {
            self.shuffle(cx);
        }
    }

    fn drop_unresponsive(&mut self, cx: &mut Context<Self>) {
        let (now, timeout) = (cx.now(), cx.config().interval * NEIGHBOR_TIMEOUT_TICKS);
        self.views
            .active
            .retain(|link| now - link.last_seen < timeout);
        if let Some((peer, since)) = self.neighbor_request
            && now - since > cx.config().interval * REQUEST_TIMEOUT_TICKS
        {
            self.views.passive.retain(|&candidate| candidate != peer);
            self.neighbor_request = None;
        }
    }

    fn promote_passive(&mut self, cx: &mut Context<Self>) {
        let has_room = self.views.active.len() < cx.config().sizes.active;
        if !has_room || self.neighbor_request.is_some() {
            return;
        }
        if let Some(candidate) = views::choose(&self.views.passive, cx.rng()) {
            self.neighbor_request = Some((candidate, cx.now()));
            let urgent = self.views.active.is_empty();
            cx.send(candidate, Message::Neighbor { urgent });
        }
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

    /// Adds `peer` to the active view. The lower-numbered node of the two sends its inventory.
    pub(super) fn connect(&mut self, peer: Peer, cx: &mut Context<Self>) {
        if peer == cx.id() || self.views.is_active(peer) {
            return;
        }
        let (sizes, now): (ViewSizes, _) = (cx.config().sizes, cx.now());
        if let Some(evicted) = self.views.connect(peer, sizes, now, cx.rng()) {
            cx.send(evicted, Message::Disconnect);
        }
        if cx.id() < peer && cx.known_count() > 0 {
            cx.send(peer, self.inventory(cx));
        }
    }

    fn add_passive(&mut self, peers: &[Peer], cx: &mut Context<Self>) {
        let sizes = cx.config().sizes;
        let me = cx.id();
        for &peer in peers.iter().filter(|&&peer| peer != me) {
            self.views.add_passive(peer, sizes, cx.rng());
        }
    }

    /// Handles a HyParView message.
    pub(super) fn on_membership(&mut self, from: Peer, message: &Message, cx: &mut Context<Self>) {
        match message {
            Message::Join => {
                if self.views.is_active(from) {
                    // The peer has restarted, or has dropped its side of the link.
                    cx.send(from, self.inventory(cx));
                }
                self.connect(from, cx);
                let neighbors = self.views.active.iter().map(|link| link.peer);
                let neighbors: Vec<Peer> = neighbors.filter(|&peer| peer != from).collect();
                let message = Message::ForwardJoin {
                    node: from,
                    steps: ACTIVE_WALK_LENGTH,
                };
                cx.send_to(neighbors, message);
            }
            &Message::ForwardJoin { node, steps } => self.forward_join(from, node, steps, cx),
            Message::Neighbor { urgent } => {
                let has_room = self.views.active.len() < cx.config().sizes.active;
                let accepted = *urgent || has_room || self.views.is_active(from);
                if accepted {
                    self.connect(from, cx);
                }
                cx.send(from, Message::Accept { accepted });
            }
            Message::Accept { accepted } => {
                self.neighbor_request = self.neighbor_request.filter(|(peer, _)| *peer != from);
                if *accepted {
                    self.connect(from, cx);
                }
            }
            Message::Disconnect => {
                let removed = self.views.disconnect(from).then_some(from);
                self.add_passive(removed.as_slice(), cx);
            }
            Message::Shuffle {
                origin,
                nodes,
                steps,
            } => self.on_shuffle(from, *origin, nodes, *steps, cx),
            Message::ShuffleReply { nodes } => self.add_passive(nodes, cx),
            _ => {}
        }
    }

    fn forward_join(&mut self, from: Peer, node: Peer, steps: u64, cx: &mut Context<Self>) {
        if node == cx.id() {
            return;
        }
        let next = self.views.random_active(&[from, node], cx.rng());
        let Some(next) = next.filter(|_| steps > 0) else {
            if !self.views.is_active(node) {
                self.connect(node, cx);
                cx.send(node, Message::Neighbor { urgent: true });
            }
            return;
        };
        if steps == PASSIVE_WALK_LENGTH {
            self.add_passive(&[node], cx);
        }
        let message = Message::ForwardJoin {
            node,
            steps: steps.min(ACTIVE_WALK_LENGTH) - 1,
        };
        cx.send(next, message);
    }

    fn on_shuffle(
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
        let next = self.views.random_active(&[from, origin], cx.rng());
        if let Some(next) = next.filter(|_| steps > 0) {
            let steps = steps.min(ACTIVE_WALK_LENGTH) - 1;
            let message = Message::Shuffle {
                origin,
                nodes: nodes.to_vec(),
                steps,
            };
            cx.send(next, message);
            return;
        }
        let others = self.views.sample(0, nodes.len(), cx.rng());
        cx.send(origin, Message::ShuffleReply { nodes: others });
        self.add_passive(nodes, cx);
        self.add_passive(&[origin], cx);
    }

    /// Handles a heartbeat.
    pub(super) fn on_heartbeat(
        &mut self,
        from: Peer,
        heartbeat: (u64, bool, bool),
        cx: &mut Context<Self>,
    ) {
        let (sum, quiet, linked) = heartbeat;
        if linked && !self.views.is_active(from) {
            if self.views.active.len() < cx.config().sizes.active {
                self.connect(from, cx);
            } else {
                cx.send(from, Message::Disconnect);
            }
        }
        if sum != self.checksum && quiet && self.is_quiet(cx) {
            cx.send(from, self.inventory(cx));
        }
    }
}
