//! Raft's persistent state: the current term, the vote and the log.
//!
//! The store is append-only. A record that starts in the middle of the log replaces the entries
//! from that point on.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::NodeId;

use crate::node::Context;

/// A log entry, which holds one client request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    /// The term of the leader that created the entry.
    pub term: u64,
    /// The client that sent the request. Empty for the no-op entry of a new leader.
    pub client: NodeId,
    /// The node that received the request and must relay the reply.
    pub node: NodeId,
    /// The unmodified body of the request.
    pub request: Box<RawValue>,
}

/// The current term and the vote cast in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HardState {
    /// The latest term that this node has seen.
    pub term: u64,
    /// The candidate that this node voted for in this term, if any.
    pub vote: Option<NodeId>,
}

/// A stored record that replaces the end of the log.
#[derive(Serialize, Deserialize)]
struct LogTail<'a> {
    /// The number of existing entries to keep.
    after: usize,
    #[serde(borrow)]
    entries: Vec<&'a RawValue>,
}

/// The replicated log. Indices start at 1, and index 0 denotes the position before the first entry.
///
/// Each entry is kept with its JSON encoding, because it is sent many times.
#[derive(Debug, Default)]
pub(super) struct Log(Vec<(Entry, Box<RawValue>)>);

impl Log {
    /// Restores the state that earlier incarnations stored.
    pub(super) fn restore(cx: &Context) -> (HardState, Log) {
        let (mut hard_state, mut log) = (HardState::default(), Log::default());
        for record in cx.stored().flat_map(std::str::from_utf8) {
            if let Ok(LogTail { after, entries }) = serde_json::from_str(record) {
                log.0.truncate(after);
                log.0.extend(entries.into_iter().map_while(parse_entry));
            } else if let Ok(stored) = serde_json::from_str(record) {
                hard_state = stored;
            }
        }
        (hard_state, log)
    }

    /// Returns the number of entries, which is also the last index.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the term of an entry: 0 for index 0, and `None` beyond the end of the log.
    pub(super) fn term(&self, index: usize) -> Option<u64> {
        match index {
            0 => Some(0),
            _ => self.0.get(index - 1).map(|(entry, _)| entry.term),
        }
    }

    /// Returns the entry at `index`, which must be in `1..=len`.
    pub(super) fn entry(&self, index: usize) -> &Entry {
        &self.0[index - 1].0
    }

    /// Returns up to `limit` entries that follow `index`.
    pub(crate) fn entries_after(&self, index: usize, limit: usize) -> Vec<&RawValue> {
        self.0[index..]
            .iter()
            .take(limit)
            .map(|(_, json)| &**json)
            .collect()
    }

    /// Stores `entries` after the index `after`, and returns the index of the last of them.
    ///
    /// The log is truncated only at the first conflicting entry, so that a delayed message cannot
    /// remove entries that a newer message appended.
    pub(super) fn splice(
        &mut self,
        after: usize,
        entries: &[&RawValue],
        cx: &mut Context,
    ) -> usize {
        let parsed: Vec<_> = entries.iter().copied().map_while(parse_entry).collect();
        let end = after + parsed.len();
        let matching = parsed.iter().zip(after + 1..);
        let matching = matching
            .take_while(|((entry, _), index)| self.term(*index) == Some(entry.term))
            .count();
        if matching < parsed.len() {
            let (after, entries) = (after + matching, entries[matching..parsed.len()].to_vec());
            cx.store(&LogTail { after, entries });
            cx.sync();
            self.0.truncate(after);
            self.0.extend(parsed.into_iter().skip(matching));
        }
        end
    }
}

fn parse_entry(json: &RawValue) -> Option<(Entry, Box<RawValue>)> {
    Some((serde_json::from_str(json.get()).ok()?, json.to_owned()))
}
