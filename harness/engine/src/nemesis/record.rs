//! The record of what a fault did in a run, as it is stored in the results.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_checkers::TimeRange;
use swelkie_faults::{FaultKind, Origin, Scope};
use swelkie_protocol::text::counted;
use swelkie_protocol::{Damage, FailedCall, Intact, Time};

use crate::io::Exit;

/// The outcome of one *activation*, which is one start of a fault. A fault that never started has a
/// record too.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FaultRecord {
    /// The fault's name in the schedule. If its trigger can fire several times, the number of the
    /// activation is appended, as in `kill-1.2`.
    pub name: String,
    /// The fault's name in the schedule, if that differs from `name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activation_of: Option<String>,
    /// The part of the schedule that the fault comes from.
    #[serde(default)]
    pub origin: Origin,
    /// The fault's index in the schedule.
    #[serde(skip)]
    pub index: usize,
    /// A short human-readable description of the action and its targets.
    pub summary: String,
    /// The action and its targets, in machine-readable form.
    #[serde(flatten)]
    pub scope: Scope,
    /// The start time, or `None` if the fault never started.
    #[serde(rename = "start_ns")]
    pub start: Option<Time>,
    /// The end time, or `None` if the fault never ended.
    #[serde(rename = "end_ns")]
    pub end: Option<Time>,
    /// Number of connections (for a reset), messages (for another link fault) or nodes (for a
    /// process fault) that were affected. For an operator's request, such as `add-node`, it is the
    /// number of nodes that were asked and did not refuse.
    pub affected: u64,
    /// The indices of the nodes that a process fault affected.
    #[serde(skip)]
    pub affected_nodes: BTreeSet<usize>,
    /// The time that the nodes took to catch up after the fault's end, if the workload spreads values.
    /// The check of the run sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up: Option<TimeRange>,
    /// `true` for a link fault.
    pub on_links: bool,
    /// `true` if the fault lets no message over its links, as a partition does.
    #[serde(skip)]
    pub cuts_links: bool,
    /// `true` if the schedule allows the fault to have no effect.
    #[serde(skip)]
    pub optional: bool,
    /// `true` if a condition was never met, such as a trigger, a target or a file to damage. It is
    /// not stored, so it is `false` in a record that was read from a file.
    #[serde(skip)]
    pub is_unfired: bool,
    /// The events that started and ended the fault, details of its effects, and explanations for a
    /// lack of effect.
    pub notes: Vec<FaultNote>,
}

impl FaultRecord {
    /// Creates the record of a fault that has not started.
    #[must_use]
    pub fn new(name: impl Into<String>, summary: impl Into<String>, scope: Scope) -> FaultRecord {
        FaultRecord {
            name: name.into(),
            activation_of: None,
            origin: Origin::Named,
            index: 0,
            summary: summary.into(),
            on_links: !scope.action.targets_processes(),
            scope,
            start: None,
            end: None,
            affected: 0,
            affected_nodes: BTreeSet::new(),
            catch_up: None,
            cuts_links: false,
            optional: false,
            is_unfired: false,
            notes: Vec::new(),
        }
    }

    /// Returns the first of `faults` whose catch-up determines the `recovery` time of their run.
    #[must_use]
    pub fn slowest(faults: &[FaultRecord], recovery: TimeRange) -> Option<&FaultRecord> {
        // Go by the lower end, because only that proves a delay. If it is 0, use the upper end.
        let key = |time: TimeRange| match recovery.at_least {
            0 => time.upper(),
            _ => time.at_least,
        };
        let longest = key(recovery);
        let mut faults = faults.iter();
        faults.find(|fault| longest > 0 && fault.catch_up.map(key) == Some(longest))
    }

    /// Returns `true` if the fault was active at any time from `since` to `until`, inclusive.
    #[must_use]
    pub fn overlaps(&self, since: Time, until: Time) -> bool {
        self.start.is_some_and(|start| start <= until) && self.end.is_none_or(|end| since <= end)
    }

    /// Returns the fault's name in the schedule, without the number of the activation.
    #[must_use]
    pub fn scheduled_name(&self) -> &str {
        self.activation_of.as_ref().unwrap_or(&self.name)
    }

    /// Returns [`affected`](Self::affected) with its unit, such as `40 messages` or `1 node`.
    #[must_use]
    pub fn describe_affected(&self) -> String {
        if self.scope.action == FaultKind::Reset {
            counted(self.affected, "connection", "connections")
        } else if self.on_links {
            counted(self.affected, "message", "messages")
        } else {
            counted(self.affected, "node", "nodes")
        }
    }

    /// Returns the outcome of an operator's request, or `None` if the fault has sent none.
    #[must_use]
    pub fn answer(&self) -> Option<Answer> {
        if self.scope.action != FaultKind::Operator || self.start.is_none() {
            return None;
        }

        let is_accepted = self.notes.iter().any(|note| {
            matches!(
                note,
                FaultNote::Answered {
                    answer: Answer::Accepted,
                    ..
                }
            )
        });
        Some(if is_accepted {
            Answer::Accepted
        } else if self.affected == 0 && self.end.is_some() {
            Answer::Refused
        } else {
            Answer::Unknown
        })
    }

    /// Returns `true` if the fault had no effect on its target `node`.
    #[must_use]
    pub fn spared(&self, node: &str) -> bool {
        self.notes.iter().any(|note| note.spares(node))
    }

    /// Returns the time at which the fault terminated `node`, undid its disk writes or made it give
    /// up, if it did.
    #[must_use]
    pub fn took_down(&self, node: &str) -> Option<Time> {
        let was_already_down = self.notes.iter().any(|note| {
            note.spares(node) || matches!(note, FaultNote::Prolonged { node: on } if on == node)
        });
        if self.scope.terminates(node) && !was_already_down {
            self.start
        } else {
            self.made_give_up(node)
        }
    }

    /// Returns the time at which `node` gave up on a disk error of this fault, if it did.
    #[must_use]
    pub fn made_give_up(&self, node: &str) -> Option<Time> {
        self.notes.iter().find_map(|note| match note {
            FaultNote::GaveUp { node: on, time, .. } if on == node => Some(*time),
            _ => None,
        })
    }

    /// Iterates over the damage that the fault did, with the name of each node.
    pub fn damage(&self) -> impl Iterator<Item = (&str, &Damage)> {
        self.notes.iter().filter_map(|note| match note {
            FaultNote::Damaged { node, damage } => Some((node.as_str(), damage)),
            _ => None,
        })
    }

    /// Describes the changes that the fault undid on `node`, such as `rename of a to b was undone`.
    pub fn undone(&self, node: &str) -> impl Iterator<Item = String> {
        self.notes.iter().filter_map(move |note| match note {
            FaultNote::Undone { node: on, change } if on == node => Some(change.clone()),
            FaultNote::MoreUndone { node: on, count } if on == node => Some(more_undone(*count)),
            _ => None,
        })
    }
}

/// Something that happened to one activation of a fault. `Display` gives a lowercase clause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum FaultNote {
    /// The fault's `on` trigger fired.
    Started {
        /// A description of the event, such as `n0 sent vote to n1`.
        event: String,
    },
    /// The fault's `until` trigger fired.
    Ended {
        /// A description of the event.
        event: String,
    },
    /// The fault waited in vain for an event or a message, or found no targets.
    Unfired {
        /// A description of the condition that was not met.
        reason: String,
    },
    /// A process fault did not change the state of one of its targets.
    NoEffect {
        /// The name of the target.
        node: String,
        /// The state that the target was in.
        reason: NoEffectReason,
    },
    /// A process fault found a target already down or paused, and kept it in that state for longer.
    Prolonged {
        /// The name of the target.
        node: String,
    },
    /// A power failure undid an unsynced change, or writes vanished after their sync had failed.
    Undone {
        /// The name of the node.
        node: String,
        /// A description that is escaped for display, such as `rename of a to b was undone`.
        change: String,
    },
    /// A power failure undid more changes than the [`FaultNote::Undone`] notes list.
    MoreUndone {
        /// The name of the node.
        node: String,
        /// The number of changes that are not listed.
        count: u64,
    },
    /// A `disk-error` fault made a call fail.
    CallFailed {
        /// The name of the node.
        node: String,
        /// The call and its error.
        #[serde(flatten)]
        call: FailedCall,
    },
    /// More calls failed than the [`FaultNote::CallFailed`] notes list.
    MoreFailed {
        /// The number of calls that are not listed.
        count: u64,
    },
    /// A node stopped because of a disk error, which is not a crash.
    GaveUp {
        /// The name of the node.
        node: String,
        /// The time at which the node stopped.
        #[serde(rename = "time_ns")]
        time: Time,
        /// The exit status, or `None` if the node replied to `init` or `topology` with an error.
        status: Option<Exit>,
    },
    /// A `corrupt` fault damaged a file.
    Damaged {
        /// The name of the node.
        node: String,
        /// The file, the offset and the change.
        #[serde(flatten)]
        damage: Damage,
    },
    /// A `corrupt` fault found nothing to damage on one of its targets.
    Undamaged {
        /// The name of the node.
        node: String,
        /// The state of the node's files.
        reason: Intact,
    },
    /// A node answered an operator's request, or let it time out.
    Answered {
        /// The name of the node.
        node: String,
        /// The meaning of the answer.
        answer: Answer,
        /// The error, escaped for display. Empty after a success.
        detail: String,
    },
}

/// The outcome of an operator's request. If several nodes were asked, `Accepted` outranks
/// `Unknown`, which outranks `Refused`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// The request had no effect.
    Refused,
    /// The request may take effect at any time, or never.
    Unknown,
    /// The request has taken effect.
    Accepted,
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Answer::Refused => "refused",
            Answer::Unknown => "unknown",
            Answer::Accepted => "done",
        })
    }
}

impl FaultNote {
    /// Returns `true` if the note says that the fault had no effect on `node`.
    pub(super) fn spares(&self, node: &str) -> bool {
        matches!(self, FaultNote::NoEffect { node: spared, .. } if spared == node)
    }
}

impl fmt::Display for FaultNote {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            FaultNote::Started { event } => write!(f, "started when {event}"),
            FaultNote::Ended { event } => write!(f, "ended when {event}"),
            FaultNote::Unfired { reason } => f.write_str(reason),
            FaultNote::Answered {
                node,
                answer,
                detail,
            } => match answer {
                Answer::Accepted => write!(f, "done by {node}"),
                Answer::Refused => write!(f, "refused by {node}: {detail}"),
                Answer::Unknown => write!(f, "outcome unknown on {node}: {detail}"),
            },
            FaultNote::NoEffect { node, reason } => write!(f, "no effect on {node}: {reason}"),
            FaultNote::Prolonged { node } => {
                write!(f, "kept {node} from running for longer")
            }
            FaultNote::Undone { node, change } => write!(f, "on {node}, {change}"),
            FaultNote::MoreUndone { node, count } => {
                write!(f, "on {node}, {}", more_undone(*count))
            }
            FaultNote::CallFailed { node, call } => write!(f, "on {node}, {call}"),
            FaultNote::Damaged { node, damage } => write!(f, "on {node}, {damage}"),
            FaultNote::Undamaged { node, reason } => {
                write!(f, "no effect on the files of {node}: {reason}")
            }
            FaultNote::MoreFailed { count } => {
                f.write_str(&counted(*count, "more call failed", "more calls failed"))
            }
            FaultNote::GaveUp { node, time, status } => match status {
                Some(status) => write!(f, "{node} gave up at {time}, and {status}"),
                None => write!(f, "{node} gave up at {time}, and refused to initialize"),
            },
        }
    }
}

fn more_undone(count: u64) -> String {
    counted(count, "more change was undone", "more changes were undone")
}

/// The reason why a process fault had no effect on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NoEffectReason {
    /// The node's process was not running when the fault started.
    AlreadyDown,
    /// Another fault had paused the node.
    AlreadyPaused,
    /// The node had crashed or had failed to start.
    Crashed,
    /// The node's process did not run at any time during a pause.
    DownThroughout,
    /// The node will never read its files again.
    DownForGood,
}

impl fmt::Display for NoEffectReason {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            NoEffectReason::AlreadyDown => "it was already down",
            NoEffectReason::AlreadyPaused => "it was already paused",
            NoEffectReason::Crashed => "it had crashed",
            NoEffectReason::DownThroughout => "it was down for the whole duration",
            NoEffectReason::DownForGood => "it was down for good",
        })
    }
}
