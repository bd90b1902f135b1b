//! The facts about a key that is not linearizable, from which its evidence is written.

use super::accesses::{Accesses, KeyAccess};
use super::blame::Blame;
use super::excerpt::Excerpt;
use super::failed::{self, FailedSource};
use super::register::{Call, Position};
use crate::history::History;

/// A key whose history is not linearizable.
pub(super) struct Violation<'a> {
    /// All accesses of the key, in invocation order.
    pub entries: &'a [KeyAccess],
    /// The end of a prefix that is not linearizable.
    pub prefix_end: Position,
    pub rejections: Rejections,
}

/// The role of rejected operations in a violation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rejections {
    /// The prefix is not linearizable even without them.
    Irrelevant,
    /// The history is linearizable without them.
    Essential,
    /// The check without them exhausted the budget.
    Undecided,
}

/// A violation that was reduced to a counterexample.
pub(super) struct Reduction<'a> {
    /// The accesses that were reduced. The indices of `excerpt` refer to them and to `calls`.
    pub entries: Vec<&'a KeyAccess>,
    pub calls: Vec<Call>,
    pub excerpt: Excerpt,
    /// `true` if other nodes were suspects too, and the key's whole history is linearizable without
    /// the reads of the blamed node.
    pub only_node: bool,
    pub failed_source: Option<FailedSource>,
}

impl<'a> Reduction<'a> {
    pub(super) fn new(
        history: &History,
        accesses: &Accesses,
        violation: &Violation<'a>,
    ) -> Reduction<'a> {
        let prefix_end = violation.prefix_end;
        let keeps_rejections = violation.rejections != Rejections::Irrelevant;
        let entries: Vec<&KeyAccess> = violation
            .entries
            .iter()
            .filter(|entry| entry.call.begin < prefix_end && (keeps_rejections || !entry.rejected))
            .collect();
        let calls: Vec<Call> = entries.iter().map(|entry| entry.call).collect();

        let blame = Blame {
            history,
            all: violation.entries,
            value_count: accesses.values.len(),
            entries: &entries,
            calls: &calls,
            prefix_end,
        };
        let (excerpt, only_node) = blame.excerpt();

        let blamed = excerpt.blamed;
        let failed_source = failed::find_source(
            history,
            accesses,
            entries[blamed],
            &calls,
            blamed,
            prefix_end,
        );
        Reduction {
            entries,
            calls,
            excerpt,
            only_node,
            failed_source,
        }
    }

    /// Returns the access that the evidence blames.
    pub(super) fn blamed(&self) -> &'a KeyAccess {
        self.entries[self.excerpt.blamed]
    }
}
