//! Phrases for the first line of a valid verdict, which says what was checked.

use swelkie_checkers::Verdict;
use swelkie_protocol::text::counted;

/// The reads on which the final state was checked.
#[derive(Clone, Copy, Debug)]
pub enum FinalReads {
    /// The final read of each node that was up at the end of a run.
    Run {
        /// The number of nodes that were up.
        up: usize,
        /// The number of nodes that were down.
        down: usize,
        /// `true` if the run had further nodes, which serve no clients and so were not read.
        has_backends: bool,
    },
    /// The final reads of those nodes of a recorded history that have one.
    NamedNodes {
        /// The number of nodes with a final read.
        read: usize,
        /// The number of nodes without one.
        unread: usize,
    },
    /// This many final reads of a recorded history, not all of which name their node.
    Anonymous(usize),
    /// The last read of a recorded history that marks no final reads.
    LastRead,
}

impl FinalReads {
    /// Returns a noun phrase for the nodes or reads that were checked.
    pub(crate) fn describe_checked(self) -> String {
        match self {
            FinalReads::Run {
                up,
                has_backends: true,
                ..
            } => all_counted(up as u64, "checked frontend"),
            FinalReads::Run {
                up: nodes, down: 0, ..
            }
            | FinalReads::NamedNodes {
                read: nodes,
                unread: 0,
            } => all_counted(nodes as u64, "node"),
            FinalReads::Run { up, .. } => all_counted(up as u64, "surviving node"),
            FinalReads::NamedNodes { read, .. } => all_counted(read as u64, "checked node"),
            FinalReads::Anonymous(reads) => all_counted(reads as u64, "final read"),
            FinalReads::LastRead => "the last read".to_owned(),
        }
    }

    /// Returns a parenthesis about the nodes that were not checked, if there are any.
    pub(crate) fn describe_unchecked(self) -> String {
        let (nodes, reason) = match self {
            FinalReads::Run {
                down: down @ 1.., ..
            } => (down, "down at the end"),
            FinalReads::NamedNodes {
                unread: unread @ 1..,
                ..
            } => (unread, "without a final read"),
            _ => return String::new(),
        };
        format!(" ({} {reason})", plural(nodes as u64, "node"))
    }
}

/// States that no read of a counter or a set was stale.
pub(crate) fn fresh_reads(verdict: &Verdict) -> String {
    format!(
        "{} included everything that had been acknowledged",
        all_counted(verdict.metrics.count_of("ops.read.ok"), "read")
    )
}

/// Formats `the only node`, `both nodes` or `all 5 nodes`.
pub(crate) fn all_counted(count: u64, noun: &str) -> String {
    match count {
        1 => format!("the only {noun}"),
        2 => format!("both {noun}s"),
        _ => format!("all {}", plural(count, noun)),
    }
}

/// Formats a count with a noun whose plural ends in `s`.
pub(crate) fn plural(count: u64, noun: &str) -> String {
    counted(count, noun, &format!("{noun}s"))
}
