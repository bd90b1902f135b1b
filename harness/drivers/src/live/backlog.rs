//! Tracks the bytes queued for each node and their senders, in order to apply backpressure. The
//! bytes that wait to be written to a node's stdin are its *backlog*.
//!
//! ```text
//!   bytes queued   0 ──── limit/4 ──────────── limit/2 ──────────── limit ────►
//!                         senders are tracked  throttling stops     throttling starts
//! ```
//!
//! Below a quarter of the limit, nothing is recorded per sender, so the common case costs one
//! addition per message. Senders are throttled from when the backlog exceeds the limit until it has
//! fallen to half of the limit.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use rustc_hash::FxHashMap;
use swelkie_protocol::NodeId;
use swelkie_protocol::units::short_size;

/// The description of an overload names at most this many slow nodes, and at most this many senders
/// for each of them.
const MAX_LISTED: usize = 3;

/// The number of bytes queued for the stdin of each node.
pub(super) struct Backlog {
    limit: u64,
    total: u64,
    /// `true` if a backlog has crossed the limit since the last [`Backlog::take_overflow`].
    overflowed: bool,
    nodes: Vec<NodeBacklog>,
    names: Vec<NodeId>,
    index: FxHashMap<NodeId, usize>,
}

#[derive(Default)]
struct NodeBacklog {
    bytes: u64,
    /// `true` if the senders to this node are throttled.
    over_limit: bool,
    /// Bytes queued per sender since the backlog exceeded a quarter of the limit.
    senders: BTreeMap<NodeId, u64>,
}

impl Backlog {
    pub(super) fn new(limit: u64, names: Vec<NodeId>) -> Backlog {
        Backlog {
            limit,
            total: 0,
            overflowed: false,
            nodes: names.iter().map(|_| NodeBacklog::default()).collect(),
            index: names.iter().cloned().zip(0..).collect(),
            names,
        }
    }

    /// Returns the number of bytes queued for all nodes.
    pub(super) fn total(&self) -> u64 {
        self.total
    }

    /// Records that a message of `bytes` bytes from `src` was queued for `node`.
    pub(super) fn add(&mut self, node: usize, src: &NodeId, bytes: u64) {
        self.total += bytes;
        let backlog = &mut self.nodes[node];
        backlog.bytes += bytes;

        if backlog.bytes > self.limit / 4 {
            // The entry API would clone the name for every message.
            if let Some(sent) = backlog.senders.get_mut(src) {
                *sent += bytes;
            } else {
                backlog.senders.insert(src.clone(), bytes);
            }
        }
        if !backlog.over_limit && backlog.bytes > self.limit {
            backlog.over_limit = true;
            self.overflowed = true;
        }
    }

    /// Returns `true` if the backlog of any node has crossed the limit since the last call.
    pub(super) fn take_overflow(&mut self) -> bool {
        std::mem::take(&mut self.overflowed)
    }

    /// Records that `bytes` queued bytes were written to `node` or discarded.
    pub(super) fn remove(&mut self, node: usize, bytes: u64) {
        self.total -= bytes;
        let backlog = &mut self.nodes[node];
        backlog.bytes -= bytes;
        backlog.over_limit &= backlog.bytes > self.limit / 2;
        if backlog.bytes <= self.limit / 4 {
            backlog.senders.clear();
        }
    }

    /// Returns the nodes that have sent to a node whose backlog is over the limit.
    pub(super) fn senders_to_throttle(&self) -> BTreeSet<usize> {
        let over_limit = self.nodes.iter().filter(|backlog| backlog.over_limit);
        over_limit
            .flat_map(|backlog| backlog.senders.keys())
            .filter_map(|name| self.index.get(name).copied())
            .collect()
    }

    /// Describes an overload, naming the slowest readers and their largest senders.
    pub(super) fn describe_overload(&self, in_flight: u64, limit: u64) -> String {
        let mut text = format!(
            "{} queued for delivery, which exceeds the queue limit of {}",
            short_size(self.total + in_flight),
            short_size(limit)
        );
        if in_flight > 0 {
            let _ = write!(text, "; {} in flight in the network", short_size(in_flight));
        }

        for node in self.slowest_readers() {
            let backlog = &self.nodes[node];
            let _ = write!(
                text,
                "; {} is not reading fast enough and has {} queued",
                self.names[node].as_str().escape_debug(),
                short_size(backlog.bytes)
            );
            if !backlog.senders.is_empty() {
                let _ = write!(text, ", sent by {}", backlog.top_senders());
            }
        }
        text
    }

    /// Returns the nodes with the largest backlogs, among those with more than 5% of the total.
    fn slowest_readers(&self) -> Vec<usize> {
        let mut readers: Vec<usize> = (0..self.nodes.len())
            .filter(|&node| self.nodes[node].bytes > self.total / 20)
            .collect();
        readers.sort_by_key(|&node| Reverse(self.nodes[node].bytes));
        readers.truncate(MAX_LISTED);
        readers
    }
}

impl NodeBacklog {
    /// Formats the largest senders, for example `n1 (3.0 GiB), n2 (1.0 MiB)`.
    fn top_senders(&self) -> String {
        let mut senders: Vec<_> = self.senders.iter().collect();
        senders.sort_by_key(|&(_, &bytes)| Reverse(bytes));

        let mut entries: Vec<String> = senders
            .iter()
            .take(MAX_LISTED)
            .map(|&(name, &bytes)| {
                format!("{} ({})", name.as_str().escape_debug(), short_size(bytes))
            })
            .collect();
        if senders.len() > MAX_LISTED {
            entries.push(format!("{} more", senders.len() - MAX_LISTED));
        }
        entries.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backlog() -> Backlog {
        Backlog::new(1000, ["n0", "n1", "n2"].map(NodeId::from).to_vec())
    }

    #[test]
    fn throttles_until_backlog_halves() {
        let mut backlog = backlog();
        backlog.add(1, &"n0".into(), 900);
        assert!(backlog.senders_to_throttle().is_empty());
        backlog.add(1, &"n2".into(), 200);
        assert_eq!(backlog.senders_to_throttle(), BTreeSet::from([0, 2]));
        backlog.remove(1, 500);
        assert_eq!(backlog.senders_to_throttle(), BTreeSet::from([0, 2]));
        backlog.remove(1, 101);
        assert!(backlog.senders_to_throttle().is_empty());
        assert_eq!(backlog.total(), 499);
    }

    #[test]
    fn clients_are_not_throttled() {
        let mut backlog = backlog();
        backlog.add(0, &"c1".into(), 2000);
        assert!(backlog.senders_to_throttle().is_empty());
    }

    #[test]
    fn overload_names_readers_and_senders() {
        let mut backlog = backlog();
        backlog.add(1, &"n0".into(), 3 << 20);
        backlog.add(1, &"n2".into(), 1 << 20);
        backlog.add(2, &"n0".into(), 10);
        assert_eq!(
            backlog.describe_overload(1 << 20, 2 << 20),
            "5.0 MiB queued for delivery, which exceeds the queue limit of 2.0 MiB; \
             1.0 MiB in flight in the network; n1 is not reading fast enough \
             and has 4.0 MiB queued, sent by n0 (3.0 MiB), n2 (1.0 MiB)"
        );
    }
}
