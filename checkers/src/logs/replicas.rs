//! Finds nodes of the `kafka` workload that never catch up, by comparing their final polls with
//! those of the other nodes.
//!
//! The main checker accepts a message if any node returns it, because a poll may always be stale. A
//! node that never catches up is still of no use to its consumers, so it is reported separately.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use swelkie_protocol::text::counted;

use super::parse::{Key, LogEntry, LogParser};
use crate::history::{History, Nanos, Outcome, Phase};

/// If this many polls start at the offset of one message and return nothing, staleness is no longer
/// a plausible explanation. Even if half of all polls were stale, the odds of so many empty ones
/// would be one in a million.
const MIN_EMPTY_POLLS: usize = 20;

/// A node whose final polls succeeded, but omitted messages that other final polls returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaggingNode {
    /// The node, as an index into [`History::nodes`].
    pub node: usize,
    /// The invocation time of the node's first poll in the recovery phase.
    pub since: Nanos,
    /// `true` if the node has clearly failed to catch up: another node returned the message before
    /// the last round, or many polls from its offset were empty. Otherwise the message may just
    /// have arrived, or the polls may have been stale.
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
    /// The keys and start offsets of the polls that returned something for that key.
    served_starts: BTreeSet<(Key, i64)>,
    /// For each key whose last poll was empty, the offset at which that poll started.
    dead_ends: BTreeMap<Key, i64>,
    /// The number of empty polls that started at each offset.
    empty_counts: BTreeMap<(Key, i64), usize>,
}

impl NodePolls {
    /// Records that a poll from the offsets `start` returned `entries`.
    fn record(&mut self, start: BTreeMap<Key, i64>, entries: &[LogEntry]) {
        for entry in entries {
            self.returned.insert((entry.key, entry.offset));
            if let Some(&offset) = start.get(&entry.key) {
                self.served_starts.insert((entry.key, offset));
            }
        }

        // A key counts as empty only if the whole reply was. A reply with messages of some keys may
        // have had no room for the others.
        for (key, offset) in start {
            if entries.is_empty() {
                self.dead_ends.insert(key, offset);
                *self.empty_counts.entry((key, offset)).or_default() += 1;
            } else {
                self.dead_ends.remove(&key);
            }
        }
    }
}

/// Returns the checked nodes whose polls still omit messages at the end of the recovery phase.
///
/// The final polls of each node must cover the same keys, from the start of each log. A node that
/// answered no poll of the last round does not count.
#[must_use]
pub fn lagging_nodes(history: &History) -> Vec<LaggingNode> {
    let mut parser = LogParser::default();
    let mut nodes: BTreeMap<usize, NodePolls> = BTreeMap::new();
    for (index, poll) in history.operations.iter().enumerate() {
        let is_final = matches!(poll.phase, Phase::Recovery | Phase::Final);
        if poll.f != "poll" || !is_final || !history.nodes[poll.node].checked {
            continue;
        }
        let polls = nodes.entry(poll.node).or_default();
        polls.operations.push(index);
        let start = parser.parse_poll_start(&poll.input).unwrap_or_default();
        if poll.outcome != Outcome::Ok {
            polls.dead_ends.retain(|key, _| !start.contains_key(key));
            continue;
        }

        // An unreadable poll may have returned any message. `check` reports it.
        if parser.parse_poll(index, &poll.output).is_err() {
            return Vec::new();
        }
        polls.record(start, parser.entries_of(index));
    }

    // The entries are in invocation order, so this keeps the first observation of each message.
    let mut messages: BTreeMap<(Key, i64), LogEntry> = BTreeMap::new();
    for &entry in &parser.entries {
        messages.entry((entry.key, entry.offset)).or_insert(entry);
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
    let last = polls
        .operations
        .iter()
        .map(|&index| &history.operations[index])
        .rfind(|poll| poll.phase == Phase::Final && poll.outcome == Outcome::Ok)?;

    // A message counts as omitted if the node returned a later offset, or if its last poll of the
    // key was empty. Otherwise the reader may just not have reached the message yet.
    let mut omitted = Vec::new();
    for (&(key, offset), entry) in messages {
        let mut from_here = polls.returned.range((key, offset)..=(key, i64::MAX));
        let is_omitted = match from_here.next() {
            Some(&(_, next)) => next > offset,
            None => polls.dead_ends.contains_key(&key),
        };
        if is_omitted {
            omitted.push(entry);
        }
    }

    let (is_persistent, problem) = if let Some(example) =
        omitted.iter().min_by_key(|entry| entry.operation())
    {
        let other = &history.operations[example.operation()];
        let problem = format!(
            "never returned {} that other nodes did: {} returned offset {} of key {}",
            counted(omitted.len() as u64, "message", "messages"),
            history.nodes[other.node].name,
            example.offset,
            parser.key_name(example.key),
        );
        (other.phase == Phase::Recovery, problem)
    } else {
        // The node has returned every message. Look for an offset from which its polls always
        // return nothing, because a consumer that starts there would never get that message.
        let (key, offset) = polls
            .dead_ends
            .iter()
            .map(|(&key, &offset)| (key, offset))
            .filter(|start| polls.returned.contains(start) && !polls.served_starts.contains(start))
            .min_by_key(|start| Reverse(polls.empty_counts[start]))?;
        let problem = format!(
            "those that started at offset {offset} of key {} returned nothing, although an \
             earlier poll had returned the message at that offset",
            parser.key_name(key),
        );
        (
            polls.empty_counts[&(key, offset)] >= MIN_EMPTY_POLLS,
            problem,
        )
    };

    Some(LaggingNode {
        node,
        since: history.operations[polls.operations[0]].invoked,
        is_persistent,
        text: format!(
            "{} answered final polls{}, but {problem}",
            history.nodes[node].name,
            history.when("until", last.end_time()),
        ),
    })
}
