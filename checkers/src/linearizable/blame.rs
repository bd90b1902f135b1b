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
use super::chains::INITIAL;
use super::excerpt::Excerpt;
use super::keys::check_register;
use super::models::Access;
use super::{Call, Position, SearchResult};
use crate::history::History;

/// The search steps for the history without the reads of one node.
const BUDGET: u64 = 10_000_000;
/// The maximum number of nodes that are compared with the one that is blamed at first.
const MAX_SUSPECTS: usize = 3;
/// The maximum number of calls that are tested for staleness, which takes linear time for each.
const MAX_EXAMINED: usize = 64;

/// The operations on one key.
pub(super) struct Key<'a> {
    pub history: &'a History,
    /// All accesses of the key, in invocation order.
    pub all: &'a [KeyAccess],
    /// An upper bound on the values.
    pub values: usize,
}

impl Key<'_> {
    /// Reduces `calls`, which are the calls of `entries` and not linearizable up to `prefix_end`.
    ///
    /// Also returns `true` if other nodes were suspects too, and the key's whole history is
    /// linearizable without the reads of the blamed node.
    pub(super) fn excerpt(
        &self,
        entries: &[&KeyAccess],
        calls: &[Call<Access>],
        prefix_end: Position,
    ) -> (Excerpt, bool) {
        let first = Excerpt::new(calls, prefix_end, &|_| false);
        let reader = |index: usize| self.reader(entries[index]);
        let incumbent = reader(first.blamed);
        let recent = first.required.iter().rev().take(MAX_EXAMINED);
        let stale = recent.filter(|&&index| is_overwritten(calls, index));
        let suspects: BTreeSet<usize> = stale.filter_map(|&index| reader(index)).collect();
        let rivals = suspects.iter().filter(|&&node| Some(node) != incumbent);
        let rivals = rivals.take(MAX_SUSPECTS);
        let Some((reach, rival)) = rivals.map(|&node| (self.reach(node), node)).max() else {
            return (first, false);
        };
        let (own_reach, is_suspect) = match incumbent {
            Some(node) => (self.reach(node), suspects.contains(&node)),
            None => (prefix_end, true),
        };
        if (reach, true) <= (own_reach, is_suspect) {
            return (first, own_reach == Position::MAX && reach < own_reach);
        }
        let second = Excerpt::new(calls, prefix_end, &|index| reader(index) == Some(rival));
        match reader(second.blamed) == Some(rival) {
            true => (second, reach == Position::MAX),
            false => (first, false),
        }
    }

    /// Returns the node that served `entry`, if it is a read.
    fn reader(&self, entry: &KeyAccess) -> Option<usize> {
        let node = self.history.operations[entry.operation as usize].node;
        matches!(entry.call.operation, Access::Read(_)).then_some(node)
    }

    /// Returns the position up to which the history appears linearizable without the reads of
    /// `node`. [`Position::MAX`] means that all of it is proved linearizable.
    fn reach(&self, node: usize) -> Position {
        let others = (self.all.iter()).filter(|entry| self.reader(entry) != Some(node));
        let calls: Vec<_> = others.map(|entry| entry.call.clone()).collect();
        match check_register(&calls, self.values, &mut { BUDGET }) {
            SearchResult::Linearizable => Position::MAX,
            SearchResult::NotLinearizable { prefix_end } => prefix_end,
            SearchResult::Unknown { before } => before.min(Position::MAX - 1),
        }
    }
}

/// Returns `true` if `reader` observed a value that the register had held, and that an acknowledged
/// write replaced before `reader` began. Only an indeterminate write can have restored the value.
pub(super) fn is_overwritten(calls: &[Call<Access>], reader: usize) -> bool {
    let Some(observed) = calls[reader].operation.expected() else {
        return false;
    };
    let earlier = || (calls.iter()).filter(|call| call.end < Some(calls[reader].begin));
    let replacements = earlier().filter(|call| {
        call.end.is_some() && (call.operation.written()).is_some_and(|value| value != observed)
    });
    let Some(replaced) = replacements.map(|call| call.begin).max() else {
        return false;
    };
    let is_before = |call: &Call<Access>| call.end.is_some_and(|end| end < replaced);
    let held = |call: &Call<Access>| is_before(call) && call.operation.result() == Some(observed);
    let restored = |call: &Call<Access>| {
        call.operation.written() == Some(observed)
            && call.operation.expected() != Some(observed)
            && call.end.is_some()
            && !is_before(call)
            && Some(call.begin) < calls[reader].end
    };
    (observed == INITIAL || calls.iter().any(held)) && !calls.iter().any(restored)
}
