//! Protocol violations by nodes. These are results of a run, not errors of the harness.
//!
//! Only the first example and a count are kept for each kind and node, so a node that writes a
//! million invalid lines takes up a single entry.

use std::collections::BTreeMap;

use serde::Serialize;
use swelkie_checkers::Crash;
pub use swelkie_checkers::ViolationKind;
use swelkie_protocol::{NodeId, Time};

use crate::lifecycle::ThreadDeath;

/// The number of characters of a message or a line that a description quotes.
pub(crate) const MAX_QUOTED_MESSAGE: usize = 120;
/// The number of characters of a single field or name that a description quotes.
pub(crate) const MAX_QUOTED_FIELD: usize = 60;

/// All violations of one kind by one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Violation {
    /// The kind of violation.
    pub kind: ViolationKind,
    /// The node's index.
    pub node: usize,
    /// The time of the first occurrence.
    pub first_time: Time,
    /// The time of the last occurrence.
    #[serde(skip)]
    pub last_time: Time,
    /// Number of occurrences.
    pub count: u64,
    /// A description of the first occurrence: what happened, what was expected, and how to fix it.
    pub description: String,
    /// The end of the node's stderr if the violation is fatal, or the trace of a dead thread.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stderr_tail: String,
    /// The signature by which a crash or a dead thread is recognized.
    #[serde(skip)]
    pub crash: Option<Box<Crash>>,
    /// For a dead thread, the time of its death and the last message before that.
    #[serde(skip)]
    pub thread_death: Option<Box<ThreadDeath>>,
    /// `true` if the description of the node's startup timeout quotes this violation.
    #[serde(skip)]
    pub is_quoted: bool,
}

/// A panic or stack trace in the stderr of a node that may have kept running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedPanic {
    /// The text, with a long stack trace abbreviated.
    pub excerpt: String,
    /// The signature by which the panic is recognized, if its format is known.
    pub crash: Option<Crash>,
}

/// The messages that a simulated node has left in its stdin at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadInput {
    /// The number of messages.
    pub count: u64,
    /// The time at which input was first seen waiting, with nothing read since. `None` if no input
    /// is waiting.
    pub since: Option<Time>,
    /// An excerpt of the last line that the node has read in full, escaped for display.
    pub last_line: String,
    /// The latest reply that the node has left unread for long, even if it has read it since.
    pub reply: Option<UnreadReply>,
}

/// A reply that waited unread in the stdin of a node, while the node sent nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadReply {
    /// The node or service that replied.
    pub src: NodeId,
    /// The time of the delivery.
    pub since: Time,
    /// The latest time at which the reply was seen to be unread.
    pub until: Time,
}

/// The protocol violations of a run.
#[derive(Clone, Debug, Default)]
pub struct ViolationLog {
    entries: BTreeMap<(ViolationKind, usize), Violation>,
    /// The violations that `close` has set aside. A later occurrence of the same kind starts a new
    /// entry.
    closed: Vec<Violation>,
}

impl ViolationLog {
    /// Records a violation. `description` is called only for the first one of each kind and node.
    pub fn record(
        &mut self,
        kind: ViolationKind,
        node: usize,
        now: Time,
        description: impl FnOnce() -> String,
    ) {
        let violation = self
            .entries
            .entry((kind, node))
            .or_insert_with(|| Violation {
                kind,
                node,
                first_time: now,
                last_time: now,
                count: 0,
                description: description(),
                stderr_tail: String::new(),
                crash: None,
                thread_death: None,
                is_quoted: false,
            });
        violation.count += 1;
        violation.last_time = now;
    }

    /// Removes the violation of this `kind` by `node`, because a more serious finding has replaced
    /// it.
    pub(crate) fn withdraw(&mut self, kind: ViolationKind, node: usize) {
        self.entries.remove(&(kind, node));
    }

    /// Sets aside the violations of `node` that first occurred at or after `since`. They are still
    /// reported, but the next occurrence of the same kind is recorded as a new violation.
    pub(crate) fn close(&mut self, node: usize, since: Time) {
        self.entries.retain(|_, violation| {
            let stays_open = violation.node != node || violation.first_time < since;
            if !stays_open {
                self.closed.push(violation.clone());
            }
            stays_open
        });
    }

    /// Looks for a violation that may explain a missing reply of `node`, such as a line that is not
    /// JSON. Returns its description, and marks it as quoted.
    pub(crate) fn quote_lost_reply(&mut self, node: usize) -> Option<&str> {
        // Prefer a message that did go to a client. Any other line may only have been a log.
        let violation = self
            .entries
            .values_mut()
            .filter(|violation| violation.node == node && violation.kind.can_lose_reply())
            .min_by_key(|violation| violation.kind != ViolationKind::UnexpectedReply)?;
        violation.is_quoted = true;
        Some(&violation.description)
    }

    /// Attaches the end of a node's stderr to each of its fatal violations.
    pub(crate) fn attach_stderr(&mut self, node: usize, tail: &str) {
        let node_violations = self
            .entries
            .values_mut()
            .filter(|violation| violation.node == node);
        for violation in node_violations.filter(|violation| violation.kind.is_fatal()) {
            tail.clone_into(&mut violation.stderr_tail);
        }
    }

    /// Attaches the signature `crash` to the `Crashed` violation of `node`, if there is one.
    pub(crate) fn identify_crash(&mut self, node: usize, crash: Option<Crash>) {
        if let Some(violation) = self.entries.get_mut(&(ViolationKind::Crashed, node)) {
            violation.crash = crash.map(Box::new);
        }
    }

    /// Attaches the record of its `death` to the dead thread of `node`.
    pub(crate) fn attach_thread_death(&mut self, node: usize, death: &ThreadDeath) {
        if let Some(violation) = self.entries.get_mut(&(ViolationKind::DeadThread, node)) {
            violation.stderr_tail.clone_from(&death.report.excerpt);
            violation.crash = death.report.crash.clone().map(Box::new);
            violation.thread_death = Some(Box::new(death.clone()));
        }
    }

    /// Returns the violations, most severe kind first.
    pub fn iter(&self) -> impl Iterator<Item = &Violation> {
        let mut all: Vec<&Violation> = self.closed.iter().chain(self.entries.values()).collect();
        all.sort_by_key(|violation| (violation.kind, violation.node));
        all.into_iter()
    }
}
