//! Prepares a history that was read from a file for the check of its final state.
//!
//! That check needs to know which reads are final, and which node served them. A Swelkie run
//! records both, but an imported history may not. This module uses what the history states, and
//! warns where it falls back on a weaker rule.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use swelkie_checkers::{CaveatKind, History, Phase, Verdict};
use swelkie_protocol::text::list;

use crate::recorded::Schema;

/// The maximum number of nodes to list by name.
const MAX_NAMES: usize = 5;

/// A history from a file, and what its events stated about the run.
pub struct ImportedHistory<'a> {
    /// The operations. The check may change their phases, and which nodes count as checked.
    pub history: &'a mut History,
    /// The schema with which the history was decoded.
    pub schema: Schema,
    /// The initial value of the registers or balances as canonical JSON, or `None` if it is null.
    pub initial: Option<&'a str>,
    /// The index of each node that an event names.
    pub nodes: &'a BTreeMap<String, usize>,
    /// The indices of the reads that the history marks as `recovery`. A Swelkie run makes these
    /// reads in rounds, after the faults have ended.
    pub recovery: &'a [usize],
    /// `true` if the history has a nemesis event.
    pub has_faults: bool,
    /// Set by a check that found no final reads, and therefore checked only the last read.
    pub is_pooled: bool,
}

impl ImportedHistory<'_> {
    /// Returns the indices of the operations that [follow](History::after_writes) all writes.
    pub(crate) fn after_writes(&self) -> BTreeSet<usize> {
        self.history
            .after_writes(|operation| self.schema.is_write(operation))
    }

    /// Decides which marked reads are final and which nodes must have one. Returns `true` if there
    /// are any final reads.
    pub(crate) fn select_final_reads(&mut self, verdict: &mut Verdict) -> bool {
        self.demote_superseded_reads();
        self.demote_early_reads(verdict);

        let history = &mut self.history;
        for operation in &history.operations {
            history.nodes[operation.node].checked |= operation.phase == Phase::Final;
        }
        if !history.nodes.iter().any(|node| node.checked) {
            return false;
        }

        self.check_nodes_without_final_read(verdict);
        true
    }

    /// Keeps only the last `recovery` read of each node as final. A run reads in rounds until the
    /// nodes converge, and the earlier rounds do not count.
    fn demote_superseded_reads(&mut self) {
        let mut read_later = FxHashSet::default();
        for &index in self.recovery.iter().rev() {
            let read = &mut self.history.operations[index];
            if !read_later.insert(read.node) {
                read.phase = Phase::Recovery;
            }
        }
    }

    /// Treats a final read as an ordinary one, with a warning, if it does not follow all writes.
    /// Such a read need not show the final state, whatever its marker says.
    fn demote_early_reads(&mut self, verdict: &mut Verdict) {
        let after_writes = self.after_writes();
        let mut any_demoted = false;
        for (index, operation) in self.history.operations.iter_mut().enumerate() {
            if operation.phase == Phase::Final && !after_writes.contains(&index) {
                operation.phase = Phase::Main;
                any_demoted = true;
            }
        }
        if any_demoted {
            verdict.warn(
                CaveatKind::EarlyFinalRead,
                "final-read markers before the end of the last write were ignored",
            );
        }
    }

    /// Decides how to treat the named nodes that have no final read.
    ///
    /// Only a fault can have removed a node permanently. Without faults, such a node is therefore
    /// required to have a final read. With faults, the node is exempt and gets a warning.
    fn check_nodes_without_final_read(&mut self, verdict: &mut Verdict) {
        if self.nodes.is_empty() {
            verdict.warn(
                CaveatKind::NoNodes,
                "the history names no nodes, so the final reads of all processes were pooled: \
                 a node that served no final read was not checked",
            );
        }

        // Consider only the nodes that the history names. The others are placeholders for the
        // processes that name no node.
        let named: BTreeSet<usize> = self.nodes.values().copied().collect();

        let mut unread = Vec::new();
        for (index, node) in self.history.nodes.iter_mut().enumerate() {
            if node.checked || !named.contains(&index) {
                continue;
            }
            if self.has_faults {
                unread.push(node.name.as_str());
            } else {
                // The checker expects a final read from every node that is marked `checked`.
                node.checked = true;
            }
        }
        if !unread.is_empty() {
            let text = format!(
                "the final state of {} was not checked: there is no final read",
                list(&unread, MAX_NAMES)
            );
            verdict.warn(CaveatKind::UnreadNodes, text);
        }
    }
}
