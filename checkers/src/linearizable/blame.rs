//! Chooses the operation to blame when the reads of several nodes contradict each other.
//!
//! An indeterminate write can explain a stale read. The contradiction then appears only at the
//! next operation of a healthy node:
//!
//! ```text
//!   n0      |-write 4 ·····························
//!   n1  |-write 4-|  |-write 2-|            |-read 2-|      the first prefix that is invalid
//!   n0                          |-read 4-|                  the stale read
//! ```
//!
//! A node that serves stale reads does so repeatedly, so the history stays linearizable for longest
//! without the reads of that node. The choice affects only the evidence, never a verdict.

use std::collections::BTreeSet;

use super::accesses::KeyAccess;
use super::decide::check_register;
use super::excerpt::Excerpt;
use super::register::{Access, Call, INITIAL, Position};
use super::search::SearchResult;
use crate::history::History;

/// The search steps for the history without the reads of one node.
const BUDGET: u64 = 10_000_000;
/// The maximum number of nodes that are compared with the one that is blamed at first.
const MAX_SUSPECTS: usize = 3;
/// The maximum number of calls that are tested for staleness, which takes linear time for each.
const MAX_EXAMINED: usize = 64;

/// The extent to which a history is linearizable. Further is greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// The history appears linearizable up to this position.
    Until(Position),
    /// The whole history is proved linearizable.
    End,
}

/// The operations on a key that is not linearizable.
pub(super) struct Blame<'a> {
    pub history: &'a History,
    /// All accesses of the key, in invocation order.
    pub all: &'a [KeyAccess],
    /// An upper bound on the values.
    pub value_count: usize,
    /// The accesses to reduce, which are not linearizable up to `prefix_end`.
    pub entries: &'a [&'a KeyAccess],
    /// The calls of `entries`.
    pub calls: &'a [Call],
    pub prefix_end: Position,
}

impl Blame<'_> {
    /// Reduces the calls to an excerpt.
    ///
    /// Also returns `true` if other nodes were suspects too, and the key's whole history is
    /// linearizable without the reads of the blamed node.
    pub(super) fn excerpt(&self) -> (Excerpt, bool) {
        // The incumbent is the node whose read is blamed when no read is preferred. Its rivals are
        // the other nodes that served an overwritten value.
        let first = Excerpt::new(self.calls, self.prefix_end, &|_| false);
        let incumbent = self.reading_node(self.entries[first.blamed]);
        let suspects = self.suspects(&first);

        let best_rival = suspects
            .iter()
            .filter(|&&node| Some(node) != incumbent)
            .take(MAX_SUSPECTS)
            .map(|&node| (self.reach_without(node), node))
            .max();
        let Some((rival_reach, rival)) = best_rival else {
            return (first, false);
        };

        // The incumbent wins a tie, unless it is a node whose own reads do not look stale.
        let reach = incumbent.map_or(Reach::Until(self.prefix_end), |node| {
            self.reach_without(node)
        });
        let wins_tie = incumbent.is_none_or(|node| suspects.contains(&node));
        if reach > rival_reach {
            return (first, reach == Reach::End);
        }
        if reach == rival_reach && wins_tie {
            return (first, false);
        }

        // The rival wins. Reduce again with a preference for its reads, and keep the first excerpt
        // if the new one still blames another call.
        let second = Excerpt::new(self.calls, self.prefix_end, &|index| {
            self.is_read_of(index, rival)
        });
        if self.is_read_of(second.blamed, rival) {
            (second, rival_reach == Reach::End)
        } else {
            (first, false)
        }
    }

    /// Returns the nodes that served an overwritten value in one of the required calls.
    fn suspects(&self, excerpt: &Excerpt) -> BTreeSet<usize> {
        excerpt
            .required
            .iter()
            .rev()
            .take(MAX_EXAMINED)
            .filter(|&&index| is_overwritten(self.calls, index))
            .filter_map(|&index| self.reading_node(self.entries[index]))
            .collect()
    }

    /// Returns the node that served `entry`, if it is a read.
    fn reading_node(&self, entry: &KeyAccess) -> Option<usize> {
        match entry.call.operation {
            Access::Read(_) => Some(self.history.operations[entry.operation()].node),
            _ => None,
        }
    }

    fn is_read_of(&self, index: usize, node: usize) -> bool {
        self.reading_node(self.entries[index]) == Some(node)
    }

    /// Checks the key's whole history without the reads of `node`.
    fn reach_without(&self, node: usize) -> Reach {
        let calls: Vec<Call> = self
            .all
            .iter()
            .filter(|entry| self.reading_node(entry) != Some(node))
            .map(|entry| entry.call)
            .collect();

        let mut budget = BUDGET;
        match check_register(&calls, self.value_count, &mut budget) {
            SearchResult::Linearizable => Reach::End,
            SearchResult::NotLinearizable { prefix_end } => Reach::Until(prefix_end),
            SearchResult::Unknown { before } => Reach::Until(before),
        }
    }
}

/// Returns `true` if `reader` observed a value that the register had held, and that an acknowledged
/// write replaced before `reader` began. Only an indeterminate write can have restored the value.
pub(super) fn is_overwritten(calls: &[Call], reader: usize) -> bool {
    let reader = &calls[reader];
    let Some(observed) = reader.operation.expected() else {
        return false;
    };

    // The invocation of the last write of another value that completed before the reader began.
    let last_replacement = calls
        .iter()
        .filter(|call| call.ends_before(reader.begin))
        .filter(|call| {
            call.operation
                .written()
                .is_some_and(|value| value != observed)
        })
        .map(|call| call.begin)
        .max();
    let Some(replaced) = last_replacement else {
        return false;
    };

    let was_held = observed == INITIAL
        || calls
            .iter()
            .any(|call| call.ends_before(replaced) && call.operation.result() == Some(observed));
    let was_restored = calls.iter().any(|call| {
        call.operation.provides(observed)
            && call.end.is_some_and(|end| end >= replaced)
            && call.begins_before_end_of(reader)
    });
    was_held && !was_restored
}
