//! The two partial views of HyParView: a small, symmetric active view of neighbors, and a larger
//! passive view of backup peers.

use rand::RngExt as _;
use swelkie_protocol::{Rng, Time};

use crate::strategy::Peer;

/// A link to a peer in the active view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ActiveLink {
    /// The other end of the link.
    pub peer: Peer,
    /// `true` if the link is not part of the tree, and carries only announcements.
    pub lazy: bool,
    /// The time of the peer's last message.
    pub last_seen: Time,
}

/// A node's active and passive views.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartialViews {
    /// The links to the node's neighbors.
    pub active: Vec<ActiveLink>,
    /// The backup peers that can replace failed neighbors.
    pub passive: Vec<Peer>,
}

impl PartialViews {
    /// Returns the link to `peer`, if it is in the active view.
    pub(super) fn link(&mut self, peer: Peer) -> Option<&mut ActiveLink> {
        self.active.iter_mut().find(|link| link.peer == peer)
    }

    /// Returns the peers in the active view.
    pub(super) fn active_peers(&self) -> impl Iterator<Item = Peer> {
        self.active.iter().map(|link| link.peer)
    }

    /// Returns `true` if `peer` is in the active view.
    pub(super) fn is_active(&self, peer: Peer) -> bool {
        self.active.iter().any(|link| link.peer == peer)
    }

    /// Adds an eager link to a new peer. If the active view is full, moves a random neighbor to the
    /// passive view and returns it.
    pub(super) fn connect(
        &mut self,
        peer: Peer,
        sizes: ViewSizes,
        now: Time,
        rng: &mut Rng,
    ) -> Option<Peer> {
        self.passive.retain(|&candidate| candidate != peer);

        let evicted = if self.active.len() >= sizes.active {
            let index = rng.random_range(0..self.active.len());
            Some(self.active.swap_remove(index).peer)
        } else {
            None
        };
        self.active.push(ActiveLink {
            peer,
            lazy: false,
            last_seen: now,
        });

        if let Some(evicted) = evicted {
            self.add_passive(evicted, sizes, rng);
        }
        evicted
    }

    /// Removes the link to `peer`. Returns `true` if there was one.
    pub(crate) fn disconnect(&mut self, peer: Peer) -> bool {
        let before = self.active.len();
        self.active.retain(|link| link.peer != peer);
        self.active.len() < before
    }

    /// Adds `peer` to the passive view, replacing a random entry if the view is full.
    pub(crate) fn add_passive(&mut self, peer: Peer, sizes: ViewSizes, rng: &mut Rng) {
        if self.is_active(peer) || self.passive.contains(&peer) {
            return;
        }
        if self.passive.len() < sizes.passive {
            self.passive.push(peer);
        } else {
            let index = rng.random_range(0..self.passive.len());
            self.passive[index] = peer;
        }
    }

    /// Returns a random active peer that is not in `excluded`.
    pub(crate) fn random_active(&self, excluded: &[Peer], rng: &mut Rng) -> Option<Peer> {
        let candidates: Vec<Peer> = self
            .active_peers()
            .filter(|peer| !excluded.contains(peer))
            .collect();
        choose(&candidates, rng)
    }

    /// Returns up to `active` random active peers, followed by up to `passive` random passive ones.
    pub(super) fn sample(&self, active: usize, passive: usize, rng: &mut Rng) -> Vec<Peer> {
        let mut sample = choose_many(self.active_peers().collect(), active, rng);
        sample.extend(choose_many(self.passive.clone(), passive, rng));
        sample
    }
}

/// The capacities of the two views. Each is at least 1.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ViewSizes {
    /// The capacity of the active view.
    pub active: usize,
    /// The capacity of the passive view.
    pub passive: usize,
}

/// Returns a random element of `peers`, or `None` if it is empty.
pub(super) fn choose(peers: &[Peer], rng: &mut Rng) -> Option<Peer> {
    if peers.is_empty() {
        return None;
    }
    Some(peers[rng.random_range(0..peers.len())])
}

fn choose_many(mut peers: Vec<Peer>, count: usize, rng: &mut Rng) -> Vec<Peer> {
    let mut drawn = Vec::new();
    while drawn.len() < count && !peers.is_empty() {
        drawn.push(peers.swap_remove(rng.random_range(0..peers.len())));
    }
    drawn
}

#[cfg(test)]
mod tests {
    use super::*;
    use swelkie_protocol::Seed;

    const SIZES: ViewSizes = ViewSizes {
        active: 2,
        passive: 3,
    };

    #[test]
    fn full_active_view_evicts_to_passive_view() {
        let mut views = PartialViews::default();
        let mut rng = Seed(1).rng();
        assert_eq!(views.connect(Peer(1), SIZES, Time::ZERO, &mut rng), None);
        assert_eq!(views.connect(Peer(2), SIZES, Time::ZERO, &mut rng), None);
        for peer in 3..20 {
            views.add_passive(Peer(peer), SIZES, &mut rng);
            let evicted = views.connect(Peer(peer), SIZES, Time::ZERO, &mut rng);
            let evicted = evicted.expect("the view is full");
            assert!(!views.is_active(evicted) && views.passive.contains(&evicted));
            assert!(views.is_active(Peer(peer)) && !views.passive.contains(&Peer(peer)));
            assert!(views.active.len() == 2 && views.passive.len() <= 3);
        }
        assert_eq!(views.sample(9, 9, &mut rng).len(), 5);
    }
}
