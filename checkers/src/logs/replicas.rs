//! Compares the final polls of the nodes with each other.
//!
//! The logs are correct if any node returns each message, because a poll may always be stale. A node
//! that never catches up is still of no use to its consumers.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_protocol::text::counted;

use super::parse::{Key, LogEntry, LogParser};
use crate::history::{History, Nanos, Outcome, Phase};

/// The kind of the warning about a [`LaggingNode`].
pub const STALE_POLLS: &str = "stale-polls";

/// A node whose final polls succeeded, but omitted messages that those of other nodes returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaggingNode {
    /// The node, as an index into [`History::nodes`].
    pub node: usize,
    /// The invocation time of the node's first poll in the recovery phase.
    pub since: Nanos,
    /// `true` if another node had returned an omitted message before the last round. Otherwise the
    /// message may just have arrived, or one poll may have been stale.
    pub is_persistent: bool,
    /// A sentence with the evidence, without a final period.
    pub text: String,
}

/// The polls of one node in all rounds of the recovery phase.
#[derive(Default)]
struct NodePolls {
    /// The indices of the polls in the history.
    operations: Vec<usize>,
    returned: BTreeSet<(Key, i64)>,
}

/// Returns the checked nodes that lag behind the others at the end of the recovery phase.
///
/// The final polls of each node must cover the same keys, from the start of each log. A node whose
/// last poll failed does not count.
#[must_use]
pub fn lagging_nodes(history: &History) -> Vec<LaggingNode> {
    let mut parser = LogParser::default();
    let mut nodes: BTreeMap<usize, NodePolls> = BTreeMap::new();
    for (index, poll) in history.operations.iter().enumerate() {
        let is_final = matches!(poll.phase, Phase::Recovery | Phase::Final);
        if poll.f != "poll" || !is_final || !history.nodes[poll.node].checked {
            continue;
        }
        // An unreadable poll may have returned any message. `check` reports it.
        if poll.outcome == Outcome::Ok && parser.parse_poll(index, &poll.output).is_err() {
            return Vec::new();
        }
        nodes.entry(poll.node).or_default().operations.push(index);
    }

    // The entries are in invocation order, so this keeps the first observation of each message.
    let mut messages: BTreeMap<(Key, i64), LogEntry> = BTreeMap::new();
    for &entry in &parser.entries {
        let position = (entry.key, entry.offset);
        messages.entry(position).or_insert(entry);
        let node = history.operations[entry.operation()].node;
        nodes.entry(node).or_default().returned.insert(position);
    }

    nodes
        .iter()
        .filter_map(|(&node, polls)| find_lag(history, &parser, &messages, node, polls))
        .collect()
}

/// Compares the `polls` of `node` with the `messages` that any node returned.
fn find_lag(
    history: &History,
    parser: &LogParser,
    messages: &BTreeMap<(Key, i64), LogEntry>,
    node: usize,
    polls: &NodePolls,
) -> Option<LaggingNode> {
    let last = *polls.operations.last()?;
    if history.operations[last].outcome != Outcome::Ok {
        return None;
    }

    // A reader that was still receiving messages has missed only those that it has passed.
    let has_reached_end = parser.entries_of(last).is_empty();
    let mut omitted = Vec::new();
    for (&(key, offset), entry) in messages {
        let mut from_here = polls.returned.range((key, offset)..=(key, i64::MAX));
        let is_omitted = match from_here.next() {
            Some(&(_, next)) => next > offset,
            None => has_reached_end,
        };
        if is_omitted {
            omitted.push(entry);
        }
    }

    let example = omitted.iter().min_by_key(|entry| entry.operation())?;
    let other = &history.operations[example.operation()];
    let since = history.operations[polls.operations[0]].invoked;
    let text = format!(
        "the final polls of {}{} succeeded, but never returned {} that other nodes did, such as \
         offset {} of key {} on {}",
        history.nodes[node].name,
        history.when("until", history.operations[last].end_time()),
        counted(omitted.len() as u64, "message", "messages"),
        example.offset,
        parser.key_name(example.key),
        history.nodes[other.node].name,
    );
    Some(LaggingNode {
        node,
        since,
        is_persistent: other.phase == Phase::Recovery,
        text,
    })
}
