//! Matches message bodies against patterns, and decides which messages a link fault applies to.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use memchr::memmem;
use rustc_hash::FxHashMap;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use swelkie_faults::{MessageFilter, Pattern};
use swelkie_network::{FaultId, Filter};
use swelkie_protocol::text::excerpt;

use crate::messaging::{Packet, Payload};
use crate::sockets::Segment;

/// The fields of a JSON object. Values are parsed only when a pattern mentions them.
pub(super) struct Fields<'a> {
    values: BTreeMap<Cow<'a, str>, &'a RawValue>,
    /// The segment that the object describes, if it does.
    segment: Option<&'a Segment>,
}

impl<'a> Fields<'a> {
    pub(super) fn parse(payload: &'a Payload) -> Fields<'a> {
        Fields {
            values: payload.body.parse().unwrap_or_default(),
            segment: payload.segment(),
        }
    }

    pub(super) fn matches(&self, pattern: &Pattern) -> bool {
        self.contains(pattern.fields())
    }

    fn contains(&self, expected: &Map<String, Value>) -> bool {
        let mut fields = expected.iter();
        fields.all(|(key, expected)| self.has_field(key, expected))
    }

    fn has_field(&self, key: &str, expected: &Value) -> bool {
        match (self.segment, key) {
            (Some(segment), "port") => {
                *expected == segment.from.port || *expected == segment.to.port
            }
            // Search the segment's own data, because its description contains only the first bytes.
            (Some(segment), "text") => segment
                .data()
                .zip(expected.as_str())
                .is_some_and(|(data, text)| memmem::find(data, text.as_bytes()).is_some()),
            (Some(segment), "hex") => expected
                .as_str()
                .is_some_and(|digits| segment.starts_with_hex(digits)),
            _ => {
                let actual = self.values.get(key);
                actual.is_some_and(|actual| value_matches(expected, actual))
            }
        }
    }

    /// Returns the `type` field, shortened and escaped for display.
    pub(super) fn kind(&self) -> Option<String> {
        let kind: String = serde_json::from_str(self.values.get("type")?.get()).ok()?;
        Some(excerpt(kind, 40))
    }
}

/// Compares objects as subsets, arrays element by element, and numbers by value.
fn value_matches(expected: &Value, actual: &RawValue) -> bool {
    let text = actual.get();
    match expected {
        Value::Object(expected) => serde_json::from_str(text).is_ok_and(|values| {
            let segment = None;
            Fields { values, segment }.contains(expected)
        }),
        Value::Array(expected) => serde_json::from_str(text).is_ok_and(|items: Vec<&RawValue>| {
            let mut pairs = expected.iter().zip(&items);
            items.len() == expected.len()
                && pairs.all(|(expected, actual)| value_matches(expected, actual))
        }),
        _ => serde_json::from_str(text).is_ok_and(|actual: Value| {
            let is_float = expected.is_f64() || actual.is_f64();
            actual == *expected || (is_float && actual.as_f64() == expected.as_f64())
        }),
    }
}

/// The types of the messages that were sent, escaped for display. They help to correct a pattern.
#[derive(Clone, Debug, Default)]
pub struct MessageTypes {
    /// The types of messages between nodes.
    pub between_nodes: BTreeSet<String>,
    /// The types of messages from or to a client or a service.
    pub other: BTreeSet<String>,
}

impl MessageTypes {
    /// The maximum number of types in each set.
    const LIMIT: usize = 64;

    pub(super) fn insert(&mut self, kind: Option<String>, is_between_nodes: bool) {
        let types = if is_between_nodes {
            &mut self.between_nodes
        } else {
            &mut self.other
        };
        if let Some(kind) = kind
            && types.len() < Self::LIMIT
        {
            types.insert(kind);
        }
    }
}

/// The network's [`Filter`]. A fault without a selection applies to all messages on its links.
#[derive(Default)]
pub(crate) struct Selections {
    by_fault: BTreeMap<FaultId, Selection>,
    /// The faults that have reached their `count` and that the nemesis has not seen yet.
    exhausted: Vec<FaultId>,
}

/// The messages to which one activation, or start, of a link fault applies. Its filter passes over
/// the first `skip` messages that match, and selects the next `count`.
#[derive(Default)]
struct Selection {
    filter: Option<MessageFilter>,
    /// The number of messages that have matched, including skipped ones.
    matched: u64,
    /// The decisions that cannot be recomputed from the pattern, by message id. These concern
    /// messages that are exempt, or that counted toward `skip` or `count`.
    decided: FxHashMap<u64, bool>,
}

impl Selections {
    /// Limits `fault` to the messages that pass `filter`.
    pub(super) fn add(&mut self, fault: FaultId, filter: MessageFilter) {
        self.by_fault.entry(fault).or_default().filter = Some(filter);
    }

    /// Excludes the message that triggered the start or the end of `fault`.
    pub(super) fn exempt(&mut self, fault: FaultId, message: u64) {
        let selection = self.by_fault.entry(fault).or_default();
        selection.decided.insert(message, false);
    }

    /// Forgets a fault that has ended. Returns `true` if its filter selected a message.
    pub(super) fn remove(&mut self, fault: FaultId) -> bool {
        let Some(Selection {
            filter, matched, ..
        }) = self.by_fault.remove(&fault)
        else {
            return false;
        };
        filter.is_some_and(|filter| matched > filter.skip)
    }

    /// Iterates over the faults whose filter has yet to select a message.
    pub(super) fn waiting(&self) -> impl Iterator<Item = FaultId> {
        self.by_fault.iter().filter_map(|(&fault, selection)| {
            let filter = selection.filter.as_ref()?;
            (selection.matched <= filter.skip).then_some(fault)
        })
    }

    /// Takes a fault that has reached its `count`.
    pub(super) fn pop_exhausted(&mut self) -> Option<FaultId> {
        self.exhausted.pop()
    }
}

impl Filter<Payload> for Selections {
    /// Returns `true` if `fault` applies to `packet`. The network may ask about a message more than
    /// once, but each message counts only once toward `skip` and `count`.
    fn applies(&mut self, fault: FaultId, packet: &Packet) -> bool {
        // A fault with neither a filter nor an exempt message applies to everything on its links.
        let Some(selection) = self.by_fault.get_mut(&fault) else {
            return true;
        };
        if let Some(&decision) = selection.decided.get(&packet.id) {
            return decision;
        }

        // Without a filter, the selection only exempts messages, and those are in `decided`.
        let Some(filter) = &selection.filter else {
            return true;
        };

        if is_exhausted(filter, selection.matched) {
            return false;
        }
        if !Fields::parse(&packet.payload).matches(&filter.pattern) {
            return false;
        }

        // Do not count TCP acknowledgments and the like toward `skip` or `count`, because the user
        // cannot see them. They are affected only if the fault has neither key.
        if packet
            .payload
            .segment()
            .is_some_and(Segment::is_bookkeeping)
        {
            return filter.skip == 0 && filter.count.is_none();
        }

        selection.matched += 1;
        if is_exhausted(filter, selection.matched) {
            self.exhausted.push(fault);
        }

        // Remember the decision in case the network asks again. If the fault has no `count`, only
        // the skipped messages need to be remembered, because it applies to all others that match.
        let is_skipped = selection.matched <= filter.skip;
        if is_skipped || filter.count.is_some() {
            selection.decided.insert(packet.id, !is_skipped);
        }
        !is_skipped
    }
}

/// Returns `true` if `matched` messages use up both the `skip` and the `count` of `filter`.
fn is_exhausted(filter: &MessageFilter, matched: u64) -> bool {
    filter
        .count
        .is_some_and(|count| matched == filter.skip.saturating_add(count))
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Body;

    use super::*;

    #[test]
    fn patterns_match_subsets() {
        let body = r#"{"type":"a\u0062","n":2.0,"big":1e400,"e":{"t":3,"l":[1,{"x":1,"y":2}]}}"#;
        let payload = Payload::new(Body::concat(&[body]));
        for (pattern, expected) in [
            ("{}", true),
            (r#"{"type":"ab","n":2}"#, true),
            (r#"{"e":{"t":3}}"#, true),
            (r#"{"e":{"l":[1,{"y":2}]}}"#, true),
            (r#"{"type":"a"}"#, false),
            (r#"{"type":"ab","n":3}"#, false),
            (r#"{"n":"2"}"#, false),
            (r#"{"t":3}"#, false),
            (r#"{"type":{}}"#, false),
            (r#"{"big":1}"#, false),
            (r#"{"e":{"l":[1]}}"#, false),
        ] {
            let fields = serde_json::from_str(pattern).unwrap();
            assert_eq!(
                Fields::parse(&payload).contains(&fields),
                expected,
                "{pattern}"
            );
        }
    }
}
