//! The orders of events that a run shows: how runs differ if names, values and times are left aside.
//!
//! ```text
//!   at n0    got broadcast   sent gossip   sent gossip   missed gossip_ok   got init
//!   orders   └────────────────────────────────────────────────────────────┘
//!                            └──────────────────────────────────────────────────────┘
//! ```
//!
//! An order is three events in a row at one node; the same one again counts once. Whole runs would not do:
//! no two are alike.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hash};

use foldhash::quality::FixedState;
use rustc_hash::FxHashMap;
use swelkie_protocol::Header;

use super::{Event, InFlight, Lines};

/// The orders of one run, as far as its journal was read.
pub struct Orders {
    nodes: FxHashMap<String, usize>,
    /// The last events of each node.
    recent: Vec<[u64; 3]>,
    /// To which node a message goes, and its type.
    in_flight: InFlight<(usize, u64)>,
    /// Each as a number that is the same in all runs.
    pub seen: BTreeSet<u64>,
}

impl Orders {
    /// Of a run of these nodes.
    #[must_use]
    pub fn new(nodes: &[String]) -> Orders {
        Orders {
            nodes: nodes.iter().cloned().zip(0..).collect(),
            recent: vec![[0; 3]; nodes.len()],
            in_flight: InFlight::default(),
            seen: BTreeSet::new(),
        }
    }

    /// Reads the next whole lines of the journal.
    pub fn read(&mut self, journal: &[u8]) {
        let mut lines = Lines::new(journal);
        while let Ok(Some(line)) = lines.read() {
            let Some(record) = line.record() else {
                continue;
            };
            match (&record.event, self.in_flight.follow(&record).copied()) {
                (Event::Send(message), _) => {
                    let text = str::from_utf8(message.body.unwrap_or_default());
                    let body = serde_json::from_str::<Header>(text.unwrap_or_default());
                    let kind = number(body.ok().map(|body| body.kind));
                    if let Some(&src) = self.nodes.get(&*message.src) {
                        self.note(src, "sent", kind);
                    }
                    if let Some(&dest) = self.nodes.get(&*message.dest) {
                        self.in_flight.send(record.id, (dest, kind));
                    }
                }
                (Event::Deliver(_), Some((dest, kind))) => self.note(dest, "got", kind),
                (Event::Drop { .. }, Some((dest, kind))) => self.note(dest, "missed", kind),
                _ => {}
            }
        }
    }

    fn note(&mut self, node: usize, verb: &str, kind: u64) {
        let ([_, before, last], event) = (self.recent[node], number((verb, kind)));
        if event != last {
            self.recent[node] = [before, last, event];
            self.seen.insert(number(self.recent[node]));
        }
    }
}

fn number(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The orders of a node that is sent messages of these types; capitals are dropped.
    fn orders(node: &str, types: &str) -> BTreeSet<u64> {
        let mut orders = Orders::new(&[node.to_owned()]);
        for (id, kind) in types.char_indices() {
            let event = if kind.is_uppercase() {
                r#""drop","why":"cut""#
            } else {
                r#""deliver""#
            };
            let body = format!(r#"{{"type":"{}","value":{id}}}"#, kind.to_lowercase());
            let send = format!(r#""send","src":"c1","dest":"{node}","body":{body}"#);
            for event in [&send, event] {
                orders.read(format!(r#"{{"time":{id},"id":{id},"event":{event}}}"#).as_bytes());
            }
        }
        orders.seen
    }

    #[test]
    fn another_sequence_or_a_drop_is_a_new_order_and_other_names_values_or_repetitions_are_not() {
        assert_eq!(orders("n0", "abc"), orders("n1", "aabbbc"));
        assert_ne!(orders("n0", "abc"), orders("n0", "acb"));
        assert_ne!(orders("n0", "abc"), orders("n0", "aBc"));
    }
}
