//! A hub's log of rumors, and each peer's acknowledged position in it.
//!
//! ```text
//!               base     acked by n7    flushed      end
//!   trimmed ···  │ ──────────┴────────────│───────────│
//!   acked by all       n7 may lack these    not sent yet
//! ```
//!
//! Positions start at 0 in each incarnation of the hub, and the hub's epoch distinguishes the
//! incarnations. Entries that all peers have acknowledged are trimmed.

use crate::strategy::{Peer, Rumor};

/// The log of a hub.
#[derive(Clone, Debug, Default)]
pub(crate) struct HubLog {
    /// The entries that have not been trimmed.
    rumors: Vec<Rumor>,
    /// The position of the first of `rumors`.
    base: u64,
    /// The position before which all entries have been sent to every peer.
    flushed: u64,
    /// The position that each peer has acknowledged. Empty until the node acts as a hub.
    acked: Vec<u64>,
}

/// A contiguous part of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    /// The position of the first rumor.
    pub from: u64,
    /// The rumors.
    pub rumors: Vec<Rumor>,
}

impl HubLog {
    /// Appends `rumors`, for a cluster of `size` members. Returns `true` if they are the first
    /// unflushed entries, in which case the caller must schedule a flush.
    pub(super) fn append(&mut self, rumors: impl IntoIterator<Item = Rumor>, size: u32) -> bool {
        let was_flushed = self.end() == self.flushed;
        self.rumors.extend(rumors);
        self.acked
            .resize(size as usize, self.base.min(self.flushed));
        was_flushed && self.end() > self.flushed
    }

    /// Marks the unflushed entries as flushed, and returns them.
    pub(super) fn flush(&mut self) -> Segment {
        let segment = self.segment(self.flushed, usize::MAX);
        self.flushed = self.end();
        segment
    }

    /// Returns the position before which all entries have been sent to every peer.
    pub(super) fn flushed(&self) -> u64 {
        self.flushed
    }

    /// Records that `peer` has all entries before `position`.
    pub(super) fn acknowledge(&mut self, peer: Peer, position: u64) {
        let position = position.min(self.flushed);
        if let Some(acked) = self.acked.get_mut(peer.index()) {
            *acked = position.max(*acked);
        }
    }

    /// Returns the peers, other than `me`, whose acknowledged position is less than `position`.
    pub(super) fn behind(&self, me: Peer, position: u64) -> Vec<Peer> {
        self.positions_of_others(me)
            .filter(|&(_, acked)| acked < position)
            .map(|(peer, _)| peer)
            .collect()
    }

    /// Returns up to `limit` flushed entries that `peer` has not acknowledged.
    pub(super) fn missing(&self, peer: Peer, limit: usize) -> Segment {
        let acked = self.acked.get(peer.index()).copied().unwrap_or_default();
        let unacked = self.flushed.saturating_sub(acked) as usize;
        self.segment(acked, limit.min(unacked))
    }

    /// Drops the entries that all peers have acknowledged.
    pub(super) fn trim(&mut self, me: Peer) {
        let min_acked = self.positions_of_others(me).map(|(_, acked)| acked).min();
        let base = min_acked.unwrap_or(self.flushed).max(self.base);
        self.rumors.drain(..(base - self.base) as usize);
        self.base = base;
    }

    /// Returns each peer other than `me` with its acknowledged position.
    fn positions_of_others(&self, me: Peer) -> impl Iterator<Item = (Peer, u64)> {
        (0..)
            .map(Peer)
            .zip(self.acked.iter().copied())
            .filter(move |&(peer, _)| peer != me)
    }

    fn end(&self) -> u64 {
        self.base + self.rumors.len() as u64
    }

    fn segment(&self, from: u64, limit: usize) -> Segment {
        let from = from.max(self.base);
        let rest = &self.rumors[(from - self.base) as usize..];
        let rumors = rest[..limit.min(rest.len())].to_vec();
        Segment { from, rumors }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rumors(numbers: std::ops::Range<u32>) -> Vec<Rumor> {
        numbers.map(Rumor).collect()
    }

    #[test]
    fn missing_returns_flushed_unacknowledged_entries() {
        let mut log = HubLog::default();
        assert!(log.append(rumors(0..3), 3));
        assert!(!log.append(rumors(3..5), 3));
        assert_eq!(log.flush().rumors, rumors(0..5));
        assert!(log.append(rumors(5..7), 3));
        assert_eq!(log.missing(Peer(1), 9).rumors, rumors(0..5));
        log.acknowledge(Peer(1), 2);
        log.acknowledge(Peer(1), 1);
        let segment = log.missing(Peer(1), 2);
        assert_eq!((segment.from, segment.rumors), (2, rumors(2..4)));
        assert_eq!(log.behind(Peer(0), 2), [Peer(2)]);
        // A peer cannot acknowledge entries that were never flushed.
        log.acknowledge(Peer(2), 99);
        assert_eq!(log.behind(Peer(0), 5), [Peer(1)]);
        let segment = log.flush();
        assert_eq!((segment.from, segment.rumors), (5, rumors(5..7)));
        assert_eq!(log.behind(Peer(0), 7), [Peer(1), Peer(2)]);
    }

    #[test]
    fn trim_preserves_positions() {
        let mut log = HubLog::default();
        log.append(rumors(0..6), 3);
        log.flush();
        log.acknowledge(Peer(1), 6);
        log.trim(Peer(0));
        assert_eq!(log.missing(Peer(2), 9).rumors.len(), 6);
        log.acknowledge(Peer(2), 4);
        log.trim(Peer(0));
        let segment = log.missing(Peer(2), 9);
        assert_eq!((segment.from, segment.rumors), (4, rumors(4..6)));
        log.append(rumors(6..7), 3);
        assert_eq!(log.flush().from, 6);
    }
}
