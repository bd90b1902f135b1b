//! A coverage measure for runs: the set of event orderings that occurred.
//!
//! ```text
//!   at n0      receive broadcast   send gossip   send gossip   drop gossip_ok   receive init
//!   orderings  └────────────────────────────────────────────────────────────┘
//!                                  └───────────────────────────────────────────────────────┘
//! ```
//!
//! An ordering is a sequence of three consecutive events at one node, where repetitions of an
//! event count once. Node names, values and times are ignored. Comparing entire runs would be
//! useless, because no two runs are alike.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hash};

use foldhash::quality::FixedState;
use rustc_hash::FxHashMap;
use swelkie_protocol::Header;

use super::{Event, InFlight, Lines};

/// The event orderings in the part of a journal that has been read.
pub struct EventOrderings {
    nodes: FxHashMap<String, usize>,
    /// The hashes of the last three events at each node.
    recent: Vec<[u64; 3]>,
    /// The recipient and the hashed type of each message in flight.
    in_flight: InFlight<(usize, u64)>,
    /// The hash of each ordering. Hashes are comparable across runs.
    pub seen: BTreeSet<u64>,
}

impl EventOrderings {
    /// Creates an empty set for a run with the given nodes.
    #[must_use]
    pub fn new(nodes: &[String]) -> EventOrderings {
        EventOrderings {
            nodes: nodes.iter().cloned().zip(0..).collect(),
            recent: vec![[0; 3]; nodes.len()],
            in_flight: InFlight::default(),
            seen: BTreeSet::new(),
        }
    }

    /// Processes the next part of the journal, which must consist of complete lines.
    pub fn read(&mut self, journal: &[u8]) {
        let mut lines = Lines::new(journal);
        while let Ok(Some(line)) = lines.read() {
            let Some(record) = line.record() else {
                continue;
            };
            match (&record.event, self.in_flight.update(&record).copied()) {
                (Event::Send(message), _) => {
                    let text = str::from_utf8(message.body.unwrap_or_default());
                    let body = serde_json::from_str::<Header>(text.unwrap_or_default());
                    let kind = hash(body.ok().map(|body| body.kind));
                    if let Some(&src) = self.nodes.get(&*message.src) {
                        self.record_event(src, "sent", kind);
                    }
                    if let Some(&dest) = self.nodes.get(&*message.dest) {
                        self.in_flight.send(record.id, (dest, kind));
                    }
                }
                (Event::Deliver(_), Some((dest, kind))) => self.record_event(dest, "got", kind),
                (Event::Drop { .. }, Some((dest, kind))) => self.record_event(dest, "missed", kind),
                _ => {}
            }
        }
    }

    fn record_event(&mut self, node: usize, verb: &str, kind: u64) {
        let ([_, before, last], event) = (self.recent[node], hash((verb, kind)));
        if event != last {
            self.recent[node] = [before, last, event];
            self.seen.insert(hash(self.recent[node]));
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the orderings at a node that is sent one message per letter. Capitals are dropped.
    fn orderings(node: &str, types: &str) -> BTreeSet<u64> {
        let mut orderings = EventOrderings::new(&[node.to_owned()]);
        for (id, kind) in types.char_indices() {
            let event = if kind.is_uppercase() {
                r#""drop","reason":"partition""#
            } else {
                r#""deliver""#
            };
            let body = format!(r#"{{"type":"{}","value":{id}}}"#, kind.to_lowercase());
            let send = format!(r#""send","src":"c1","dest":"{node}","body":{body}"#);
            for event in [&send, event] {
                orderings.read(format!(r#"{{"time":{id},"id":{id},"event":{event}}}"#).as_bytes());
            }
        }
        orderings.seen
    }

    #[test]
    fn orderings_depend_on_sequence_and_drops() {
        assert_eq!(orderings("n0", "abc"), orderings("n1", "aabbbc"));
        assert_ne!(orderings("n0", "abc"), orderings("n0", "acb"));
        assert_ne!(orderings("n0", "abc"), orderings("n0", "aBc"));
    }
}
