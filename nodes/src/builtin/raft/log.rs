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

/// An entry together with its JSON encoding, which is kept because it is sent many times.
#[derive(Debug)]
struct EncodedEntry {
    entry: Entry,
    json: Box<RawValue>,
}

impl EncodedEntry {
    fn parse(json: &RawValue) -> Option<EncodedEntry> {
        Some(EncodedEntry {
            entry: serde_json::from_str(json.get()).ok()?,
            json: json.to_owned(),
        })
    }
}

/// The replicated log. Indices start at 1, and index 0 denotes the position before the first entry.
#[derive(Debug, Default)]
pub(super) struct Log {
    entries: Vec<EncodedEntry>,
}

impl Log {
    /// Restores the state that earlier incarnations stored.
    pub(super) fn restore(cx: &Context) -> (HardState, Log) {
        let mut hard_state = HardState::default();
        let mut entries = Vec::new();
        for record in cx.stored() {
            if let Ok(tail) = serde_json::from_slice::<LogTail>(record) {
                entries.truncate(tail.after);
                entries.extend(tail.entries.into_iter().map_while(EncodedEntry::parse));
            } else if let Ok(stored) = serde_json::from_slice(record) {
                hard_state = stored;
            }
        }
        (hard_state, Log { entries })
    }

    /// Returns the number of entries, which is also the last index.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the term of an entry: 0 for index 0, and `None` beyond the end of the log.
    pub(super) fn term(&self, index: usize) -> Option<u64> {
        match index {
            0 => Some(0),
            _ => self
                .entries
                .get(index - 1)
                .map(|encoded| encoded.entry.term),
        }
    }

    /// Returns the term of the last entry, or 0 if the log is empty.
    pub(super) fn last_term(&self) -> u64 {
        self.entries.last().map_or(0, |encoded| encoded.entry.term)
    }

    /// Returns the entry at `index`, which must be in `1..=len`.
    pub(super) fn entry(&self, index: usize) -> &Entry {
        &self.entries[index - 1].entry
    }

    /// Returns up to `limit` entries that follow `index`.
    pub(crate) fn entries_after(&self, index: usize, limit: usize) -> Vec<&RawValue> {
        self.entries[index..]
            .iter()
            .take(limit)
            .map(|encoded| &*encoded.json)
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
        let parsed: Vec<_> = entries
            .iter()
            .copied()
            .map_while(EncodedEntry::parse)
            .collect();
        let last_index = after + parsed.len();

        // The number of leading entries that the log already has.
        let matching = parsed
            .iter()
            .zip(after + 1..)
            .take_while(|(encoded, index)| self.term(*index) == Some(encoded.entry.term))
            .count();

        // Nothing is new, as in a duplicate or an empty heartbeat, so nothing needs to be stored.
        if matching == parsed.len() {
            return last_index;
        }

        let tail = LogTail {
            after: after + matching,
            entries: entries[matching..parsed.len()].to_vec(),
        };
        cx.store(&tail);
        cx.sync();

        self.entries.truncate(tail.after);
        self.entries.extend(parsed.into_iter().skip(matching));
        last_index
    }
}
