//! What a node of a Raft cluster must not forget: its term, its vote, its log.
//!
//! The store only grows: a record that begins in the middle of the log replaces what follows.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::NodeId;

use crate::node::Context;

/// What a client asked for, at its place in the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// The term of the leader that put it there.
    pub term: u64,
    /// Who asked; nobody for the entry that a new leader begins with.
    pub client: NodeId,
    /// Which node was asked, and answers.
    pub node: NodeId,
    /// The request as the client wrote it.
    pub request: Box<RawValue>,
}

/// The term and whom this node voted for in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    /// The latest term it knows of.
    pub term: u64,
    /// Whom it voted for in this term.
    pub vote: Option<NodeId>,
}

#[derive(Serialize, Deserialize)]
struct LogTail<'a> {
    /// How many entries stay.
    after: usize,
    #[serde(borrow)]
    entries: Vec<&'a RawValue>,
}

/// The log. Entries are counted from 1, so that 0 is before the first one.
/// Each is kept with its JSON, since it is sent many times.
#[derive(Debug, Default)]
pub struct Log(Vec<(Entry, Box<RawValue>)>);

impl Log {
    /// What earlier incarnations stored.
    pub fn restore(cx: &Context) -> (Ballot, Log) {
        let (mut ballot, mut log) = (Ballot::default(), Log::default());
        for record in cx.stored().flat_map(std::str::from_utf8) {
            if let Ok(LogTail { after, entries }) = serde_json::from_str(record) {
                log.0.truncate(after);
                log.0.extend(entries.into_iter().map_while(read));
            } else if let Ok(stored) = serde_json::from_str(record) {
                ballot = stored;
            }
        }
        (ballot, log)
    }

    /// How many entries there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// The term of an entry; 0 before the first one, none after the last one.
    pub fn term(&self, index: usize) -> Option<u64> {
        match index {
            0 => Some(0),
            _ => self.0.get(index - 1).map(|(entry, _)| entry.term),
        }
    }

    /// The entry at this place.
    pub fn entry(&self, index: usize) -> &Entry {
        &self.0[index - 1].0
    }

    /// Up to `most` entries after this place.
    pub fn after(&self, index: usize, most: usize) -> Vec<&RawValue> {
        self.0[index..]
            .iter()
            .take(most)
            .map(|(_, json)| &**json)
            .collect()
    }

    /// Makes these entries follow the first `after`. What is there already stays, with all that
    /// follows it: an old message must not undo what a newer one brought.
    /// Returns where they end.
    pub fn splice(&mut self, after: usize, entries: &[&RawValue], cx: &mut Context) -> usize {
        let read: Vec<_> = entries.iter().copied().map_while(read).collect();
        let end = after + read.len();
        let known = read.iter().zip(after + 1..);
        let known = known
            .take_while(|((entry, _), index)| self.term(*index) == Some(entry.term))
            .count();
        if known < read.len() {
            let (after, entries) = (after + known, entries[known..read.len()].to_vec());
            cx.store(&LogTail { after, entries });
            cx.sync();
            self.0.truncate(after);
            self.0.extend(read.into_iter().skip(known));
        }
        end
    }
}

fn read(json: &RawValue) -> Option<(Entry, Box<RawValue>)> {
    Some((serde_json::from_str(json.get()).ok()?, json.to_owned()))
}
