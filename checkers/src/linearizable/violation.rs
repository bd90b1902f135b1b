//! Describes a key that is not linearizable, and reduces it to the few calls that the anomaly
//! shows.

use super::accesses::{Accesses, KeyAccess};
use super::blame::{Attribution, Blame};
use super::excerpt::Excerpt;
use super::failed::{self, FailedSource};
use super::register::{Call, INITIAL, Position};
use crate::history::History;

/// A key whose history is not linearizable.
pub(super) struct Violation<'a> {
    /// All accesses of the key, in invocation order.
    pub entries: &'a [KeyAccess],
    /// The end of a prefix that is not linearizable.
    pub prefix_end: Position,
    pub rejections: Rejections,
}

impl<'a> Violation<'a> {
    /// Returns the first write of the value that `reader` observed, unless that write began in time.
    fn later_write(&self, reader: &KeyAccess) -> Option<&'a KeyAccess> {
        let observed = reader.call.operation.expected()?;
        let first = self
            .entries
            .iter()
            .find(|entry| entry.call.operation.provides(observed))?;
        (observed != INITIAL && !first.call.begins_before_end_of(&reader.call)).then_some(first)
    }

    /// Returns the accesses of the prefix, without the rejected ones if those play no part.
    fn relevant_entries(&self) -> Vec<&'a KeyAccess> {
        let needs_rejections = self.rejections != Rejections::Irrelevant;
        self.entries
            .iter()
            .filter(|entry| entry.call.begin < self.prefix_end)
            .filter(|entry| needs_rejections || !entry.rejected)
            .collect()
    }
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
    /// The first write of the value that the blamed call observed, if that write began only after
    /// the call had ended. Failed writes do not count.
    pub later_write: Option<&'a KeyAccess>,
}

impl<'a> Reduction<'a> {
    /// Reduces `violation` to the few calls that contradict each other, and picks one to blame.
    pub(super) fn new(
        history: &History,
        accesses: &Accesses,
        violation: &Violation<'a>,
    ) -> Reduction<'a> {
        let prefix_end = violation.prefix_end;
        let entries = violation.relevant_entries();
        let calls: Vec<Call> = entries.iter().map(|entry| entry.call).collect();

        let blame = Blame {
            history,
            all: violation.entries,
            value_count: accesses.values.len(),
            entries: &entries,
            calls: &calls,
            prefix_end,
        };
        let Attribution { excerpt, only_node } = blame.attribute();

        // The blamed call may have observed a write that the node had reported as failed.
        let blamed = excerpt.blamed;
        let failed_source = failed::find_source(
            history,
            accesses,
            entries[blamed],
            &calls,
            blamed,
            prefix_end,
        );
        let later_write = violation.later_write(entries[blamed]);
        Reduction {
            entries,
            calls,
            excerpt,
            only_node,
            failed_source,
            later_write,
        }
    }

    /// Returns the access that the evidence blames.
    pub(super) fn blamed(&self) -> &'a KeyAccess {
        self.entries[self.excerpt.blamed]
    }
}
