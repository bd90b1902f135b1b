//! Handles nodes whose files a fault has damaged. Such a node is allowed to detect the damage at
//! any later time, and to stop working.
//!
//! A node that stops is *written off*: it counts as down for good, like the target of a permanent
//! kill. If its process is still running, the engine leaves it running, in order to test that it
//! does not harm the healthy nodes. The exception is a node that has failed to start up, which is
//! killed.
//!
//! A fault that wipes the node brings it back, as when an operator replaces a disk. From its next
//! start on, the damage excuses nothing that the node does.

use std::collections::BTreeSet;
use std::fmt;

use swelkie_checkers::Operation;
use swelkie_faults::Termination;
use swelkie_protocol::Time;

use super::{Fleet, Takedown};
use crate::circumstances;
use crate::context::{Context, Effect};
use crate::io::Exit;
use crate::process::ProcessId;

/// A node that has stopped working after its files were damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteOff {
    /// The node's index.
    pub node: usize,
    /// The way in which the node has stopped working.
    pub breakdown: Breakdown,
    /// The last line that the node has logged, not escaped for display.
    pub last_line: Option<String>,
    /// The time at which a wipe brought the node back, or `None` if the node stayed down.
    pub replaced: Option<Time>,
}

impl WriteOff {
    /// Returns `true` if `operation` was sent to this node, unless a wipe had already brought the
    /// node back. Whatever the node stored for such an operation is gone.
    #[must_use]
    pub fn includes(&self, operation: &Operation) -> bool {
        operation.node == self.node
            && self
                .replaced
                .is_none_or(|time| operation.invoked < time.nanos())
    }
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
            // End the period 1 ns early, so that it does not excuse what the new incarnation does
            // at `now`.
            let end = Time(now.nanos().saturating_sub(1)).max(since);
            circumstances::note_damage(since..=end, node, self, cx);

            // Close the violations since the damage, so that later ones are recorded separately.
            // The log keeps only the first occurrence of each kind, and the verdict is based on
            // that. A violation that the damage excuses would otherwise hide a later violation of
            // the same kind by the wiped node.
            cx.violations.close(node, since);
            self.forget_dead_thread_since(since, node);
        }
    }

    /// Returns the members on which the cluster cannot count, because they are down for good or
    /// damaged.
    pub(crate) fn unreliable_members(&self) -> BTreeSet<usize> {
        let members = self.membership.members();
        members
            .filter(|&node| self.is_lost(node) || self.is_damaged(node))
            .collect()
    }

    /// Counts a damaged node as down for good, unless it already is.
    pub(crate) fn write_off(&mut self, node: usize, breakdown: Breakdown, cx: &mut Context) {
        if !self.is_lost(node) {
            self.keep_down(node, cx);
            self.nodes[node].is_replaceable = true;
            self.write_offs.push(WriteOff {
                node,
                breakdown,
                last_line: None,
                replaced: None,
            });
        }

        if breakdown == Breakdown::NotReady {
            let takedown = Takedown {
                termination: Termination::Forced,
                awaits_replies: false,
            };
            self.take_down(node, takedown, cx);
        }
    }

    /// Ends the write-off of a node that is to be wiped, unless the node is also down for another
    /// reason. Returns `true` if it did. The node restarts once no fault holds it down.
    pub(crate) fn bring_back_if_wiped(&mut self, now: Time, node: usize, cx: &mut Context) -> bool {
        let process = self.process(node);
        if !self.nodes[node].is_replaceable || !process.needs_wipe || process.has_failed() {
            return false;
        }

        let mut write_offs = self.write_offs.iter_mut();
        let latest = write_offs.rfind(|each| each.node == node);
        let write_off = latest.expect("a replaceable node has been written off");
        write_off.replaced = Some(now);
        write_off.last_line = self.nodes[node].last_line.take();

        self.nodes[node].is_replaceable = false;
        self.process_mut(node).stays_down = false;
        cx.emit(Effect::NodeBack { node });
        self.restart_if_released(ProcessId::of_node(node), cx);
        true
    }

    /// Remembers the latest log line of a damaged node, which is reported if the node is written
    /// off.
    pub(crate) fn note_log(&mut self, node: usize, line: &[u8]) {
        if self.is_damaged(node) && !line.trim_ascii().is_empty() {
            self.nodes[node].last_line = Some(String::from_utf8_lossy(line).into_owned());
        }
    }

    /// Returns the nodes that were written off, in order.
    pub(crate) fn write_offs(&self) -> Vec<WriteOff> {
        let mut write_offs = self.write_offs.clone();
        for write_off in write_offs.iter_mut().filter(|each| each.replaced.is_none()) {
            write_off
                .last_line
                .clone_from(&self.nodes[write_off.node].last_line);
        }
        write_offs
    }
}
