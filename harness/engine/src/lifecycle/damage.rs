//! Nodes whose files are damaged. Such a node may detect the damage at any later time, and stop.
//!
//! It is then *written off*: it counts as down for good, like the target of a permanent kill. If its
//! process still runs, it is left running, because it must not harm the healthy nodes either.

use std::collections::BTreeSet;
use std::fmt;

use swelkie_faults::Termination;
use swelkie_protocol::Time;

use super::{Fleet, Takedown};
use crate::circumstances;
use crate::context::Context;
use crate::io::Exit;

/// A node that has stopped working after its files were damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteOff {
    /// The node's index.
    pub node: usize,
    /// The way in which the node has stopped working.
    pub breakdown: Breakdown,
    /// The last line that the node has logged, not escaped for display.
    pub last_line: Option<String>,
}

/// The way in which a damaged node has stopped working. `Display` gives a verb phrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breakdown {
    /// The process ended.
    Exited(Exit),
    /// The node refused to initialize, or did not become ready in time.
    NotReady,
    /// The node ignored or refused its requests after the faults.
    NotServing,
}

impl fmt::Display for Breakdown {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Breakdown::Exited(status) => status.fmt(f),
            Breakdown::NotReady => f.write_str("did not become ready"),
            Breakdown::NotServing => f.write_str("stopped serving its clients"),
        }
    }
}

impl Fleet {
    /// Records that a file of the node has been damaged.
    pub(crate) fn note_damage(&mut self, now: Time, node: usize) {
        self.nodes[node].damaged_since.get_or_insert(now);
    }

    /// Returns the time at which the node's files were first damaged, unless they were wiped since.
    pub(crate) fn damaged_since(&self, node: usize) -> Option<Time> {
        self.nodes[node].damaged_since
    }

    pub(crate) fn is_damaged(&self, node: usize) -> bool {
        self.damaged_since(node).is_some()
    }

    /// Forgets the damage of a node that is starting with an empty data directory.
    pub(super) fn forget_damage(&mut self, now: Time, node: usize, cx: &mut Context) {
        if let Some(since) = self.nodes[node].damaged_since.take() {
            // What the new incarnation does in this instant has no excuse.
            let end = Time(now.nanos().saturating_sub(1)).max(since);
            circumstances::note_damage(since..=end, node, self, cx);
        }
    }

    /// Returns the members on which the cluster cannot count, because they are lost or damaged.
    pub(crate) fn unreliable_members(&self) -> BTreeSet<usize> {
        let members = self.membership.members();
        members
            .filter(|&node| self.is_lost(node) || self.is_damaged(node))
            .collect()
    }

    /// Counts a damaged node as down for good, unless it already is.
    pub(crate) fn write_off(&mut self, node: usize, breakdown: Breakdown, cx: &mut Context) {
        if !self.is_lost(node) {
            self.write_offs.push((node, breakdown));
            self.keep_down(node, cx);
        }

        if breakdown == Breakdown::NotReady {
            let takedown = Takedown {
                termination: Termination::Forced,
                awaits_replies: false,
            };
            self.take_down(node, takedown, cx);
        }
    }

    /// Records a line of the node's log, of which a damaged node's last is reported.
    pub(crate) fn note_log(&mut self, node: usize, line: &[u8]) {
        if self.is_damaged(node) && !line.trim_ascii().is_empty() {
            self.nodes[node].last_line = Some(String::from_utf8_lossy(line).into_owned());
        }
    }

    /// Returns the nodes that were written off, in order.
    pub(crate) fn write_offs(&self) -> Vec<WriteOff> {
        let write_offs = self.write_offs.iter();
        write_offs
            .map(|&(node, breakdown)| WriteOff {
                node,
                breakdown,
                last_line: self.nodes[node].last_line.clone(),
            })
            .collect()
    }
}
