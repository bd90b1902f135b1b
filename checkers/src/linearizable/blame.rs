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
//! A node that serves stale reads tends to do so repeatedly. This module therefore removes the
//! reads of each suspected node in turn, and blames the node without which the history stays
//! linearizable for longest. The choice affects only the evidence, never a verdict.

use std::collections::BTreeSet;

use super::accesses::KeyAccess;
use super::decide::check_register;
use super::excerpt::Excerpt;
use super::register::{Access, Call, INITIAL, Position, Value};
use super::search::SearchResult;
use crate::history::History;

/// The budget, in search steps, for checking the history without the reads of one node.
const BUDGET: u64 = 10_000_000;
/// The maximum number of nodes that are compared with the one that is blamed at first.
const MAX_SUSPECTS: usize = 3;
/// The maximum number of calls that are tested for staleness, which takes linear time for each.
const MAX_EXAMINED: usize = 64;

/// The point up to which a history is linearizable. A later point compares as greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// The history appears linearizable up to this position.
    Until(Position),
    /// The whole history is proved linearizable.
    End,
}

/// The node whose read should be blamed.
enum Culprit {
    /// The best call to blame is still the one that `Excerpt::new` picks if it is given no
    /// suspected reads.
    Default { only_node: bool },
    /// The reads of another node are a better explanation.
    Other { node: usize, only_node: bool },
}

/// A counterexample, and the extent to which one node is to blame for it.
pub(super) struct Attribution {
    pub excerpt: Excerpt,
    /// `true` if other nodes were suspects too, and the key's whole history is linearizable without
    /// the reads of the blamed node.
    pub only_node: bool,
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
    /// Reduces the calls to an excerpt that blames the most likely call.
    pub(super) fn attribute(&self) -> Attribution {
        let default = Excerpt::new(self.calls, self.prefix_end, &|_| false);
        let (node, only_node) = match self.find_culprit(&default) {
            Culprit::Default { only_node } => {
                return Attribution {
                    excerpt: default,
                    only_node,
                };
            }
            Culprit::Other { node, only_node } => (node, only_node),
        };

        // Reduce again with a preference for the node's reads, which may still blame another call.
        let excerpt = Excerpt::new(self.calls, self.prefix_end, &|index| {
            self.is_read_of(index, node)
        });
        if self.is_read_of(excerpt.blamed, node) {
            Attribution { excerpt, only_node }
        } else {
            Attribution {
                excerpt: default,
                only_node: false,
            }
        }
    }

    /// Compares the node that `excerpt` blames with the other nodes that served a stale value. The
    /// culprit is the one without whose reads the history stays linearizable for longest.
    fn find_culprit(&self, excerpt: &Excerpt) -> Culprit {
        // This is `None` if the blamed call is a cas.
        let blamed_node = self.reading_node(self.entries[excerpt.blamed]);
        let suspects = self.suspects(excerpt);
        let Some((other_reach, other_node)) = self.best_other_suspect(&suspects, blamed_node)
        else {
            return Culprit::Default { only_node: false };
        };

        let blamed_reach = match blamed_node {
            Some(node) => self.reach_without(node),
            None => Reach::Until(self.prefix_end),
        };
        if blamed_reach > other_reach {
            return Culprit::Default {
                only_node: blamed_reach == Reach::End,
            };
        }

        // If both nodes get equally far, blame the other node only if the reads of the currently
        // blamed node do not look stale.
        let looks_innocent = blamed_node.is_some_and(|node| !suspects.contains(&node));
        if blamed_reach == other_reach && !looks_innocent {
            return Culprit::Default { only_node: false };
        }
        Culprit::Other {
            node: other_node,
            only_node: other_reach == Reach::End,
        }
    }

    /// Returns the greatest [`Blame::reach_without`] of a suspect other than `excluded`, and that
    /// suspect.
    fn best_other_suspect(
        &self,
        suspects: &BTreeSet<usize>,
        excluded: Option<usize>,
    ) -> Option<(Reach, usize)> {
        suspects
            .iter()
            .filter(|&&node| Some(node) != excluded)
            .take(MAX_SUSPECTS)
            .map(|&node| (self.reach_without(node), node))
            .max()
    }

    /// Returns the nodes that served an overwritten value in one of the calls that `excerpt`
    /// requires. At most `MAX_EXAMINED` of those calls are examined.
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

    let Some(replaced_at) = last_replacement(calls, observed, reader.begin) else {
        return false;
    };

    let was_held = observed == INITIAL
        || calls
            .iter()
            .any(|call| call.ends_before(replaced_at) && call.operation.result() == Some(observed));
    let was_restored = calls.iter().any(|call| {
        call.operation.provides(observed)
            && call.end.is_some_and(|end| end >= replaced_at)
            && call.begins_before_end_of(reader)
    });
    was_held && !was_restored
}

/// Returns the latest invocation among the writes that completed before `position`, and wrote
/// something other than `value`.
fn last_replacement(calls: &[Call], value: Value, position: Position) -> Option<Position> {
    calls
        .iter()
        .filter(|call| call.ends_before(position))
        .filter(|call| {
            call.operation
                .written()
                .is_some_and(|written| written != value)
        })
        .map(|call| call.begin)
        .max()
}
