//! Recognizes the keys and values of an anomaly in messages and log lines.
//!
//! Nodes choose their own formats. The workloads' keys and values are small integers, which are
//! easily confused with other numbers, such as Raft terms and log indices. A number is therefore
//! recognized only if the text around it says what it is. This works for JSON, for JSON inside a
//! string, and for prose.

use std::collections::BTreeSet;

use swelkie_checkers::Anomaly;
use swelkie_checkers::counterexample::Counterexample;
use swelkie_protocol::text::list;
use swelkie_workloads::{Keys, registry};

/// The words that introduce a key, as in `["append",5,1]`. Any word that contains `key` does too.
const KEY_LABELS: [&str; 8] = ["k", "r", "w", "read", "write", "cas", "append", "send"];
/// The words that introduce a value.
const VALUE_LABELS: [&str; 6] = ["v", "val", "value", "msg", "message", "element"];
const MAX_NAMED_KEYS: usize = 4;

/// What the text around a number says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Slot {
    Key,
    Value,
    /// The name of a member of an object, which may be a key.
    Member,
    /// The first element of a list.
    Head,
    /// A further element of a list.
    Tail,
    Unknown,
}

/// Returns the integers in `text`, except for those that are part of a name such as `n1`.
pub(super) fn numbers(mut text: &str) -> Vec<(Slot, u64)> {
    let mut found = Vec::new();
    while let Some(start) = text.find(|c: char| c.is_ascii_digit()) {
        let (before, rest) = text.split_at(start);
        text = rest.trim_start_matches(|c: char| c.is_ascii_digit());
        let digits = &rest[..rest.len() - text.len()];

        let field = before.rsplit([',', '{']).next().unwrap_or_default();
        let label = before
            .rsplit(|c: char| !c.is_ascii_alphabetic())
            .find(|word| !word.is_empty())
            .unwrap_or_default();
        let slot = if KEY_LABELS
            .iter()
            .any(|word| word.eq_ignore_ascii_case(label))
        {
            Slot::Key
        } else if before.ends_with(|c: char| c.is_ascii_alphabetic()) {
            continue;
        } else if field.contains("key") || field.contains("Key") {
            Slot::Key
        } else if text.starts_with("\":") {
            Slot::Member
        } else if before.ends_with('[') {
            Slot::Head
        } else if before.trim() == "," {
            Slot::Tail
        } else if VALUE_LABELS
            .iter()
            .any(|word| word.eq_ignore_ascii_case(label))
        {
            Slot::Value
        } else {
            Slot::Unknown
        };
        found.extend(digits.parse().map(|number| (slot, number)));
    }
    found
}

/// Returns `true` if a text with these [`numbers`] names any key.
pub(super) fn has_key(numbers: &[(Slot, u64)]) -> bool {
    numbers.iter().any(|&(slot, _)| slot == Slot::Key)
}

/// The data that an anomaly is about.
pub(super) enum Subject {
    None,
    /// A value that propagates from node to node.
    Value(u64),
    /// Some keys, and the numbers in the arguments of the anomaly's operations.
    Keys {
        keys: BTreeSet<u64>,
        values: BTreeSet<u64>,
    },
}

impl Subject {
    /// Returns the subject of `anomaly`, whose operations have these `arguments`.
    pub(super) fn new<'a>(
        workload: &str,
        anomaly: &Anomaly,
        arguments: impl Iterator<Item = &'a str>,
    ) -> Subject {
        let Ok(workload) = registry::build(workload, &registry::Options::default()) else {
            return Subject::None;
        };
        let Some(number) = anomaly.value.as_deref().and_then(parse) else {
            return Subject::None;
        };
        let properties = workload.properties();
        if properties.propagates {
            return Subject::Value(number);
        }
        if properties.search.keys == Keys::Fixed {
            return Subject::None;
        }

        let mut keys = BTreeSet::from([number]);
        if let Some(Counterexample::Transactions(group)) = anomaly.counterexample.as_deref() {
            let edges = group.cycles.iter().flat_map(|cycle| &cycle.edges);
            keys.extend(edges.filter_map(|edge| parse(edge.key.as_deref()?)));
        }
        // Skip the first number of each argument, because that number is a key and not a value.
        let values = arguments
            .flat_map(|argument| numbers(argument).into_iter().skip(1))
            .filter(|&(slot, _)| slot != Slot::Key)
            .map(|(_, value)| value)
            .collect();
        Subject::Keys { keys, values }
    }

    /// Returns `true` if a text with these [`numbers`] mentions the subject.
    pub(super) fn is_in(&self, numbers: &[(Slot, u64)]) -> bool {
        match self {
            Subject::None => false,
            Subject::Value(value) => numbers
                .iter()
                .any(|(slot, number)| number == value && *slot != Slot::Unknown),
            Subject::Keys { keys, values } => {
                // Match on a value only if the text names no key, because other keys can have the
                // same values.
                let is_keyless = !numbers
                    .iter()
                    .any(|(slot, _)| matches!(slot, Slot::Key | Slot::Member));
                numbers.iter().enumerate().any(|(index, (slot, number))| match slot {
                    Slot::Key | Slot::Member => keys.contains(number),
                    Slot::Value => is_keyless && values.contains(number),
                    // A pair such as `[key, value]`.
                    Slot::Head => {
                        let next = numbers.get(index + 1);
                        is_keyless && keys.contains(number) && matches!(next, Some((Slot::Tail, value)) if values.contains(value))
                    }
                    Slot::Tail | Slot::Unknown => false,
                })
            }
        }
    }

    /// Names the subject, as in `keys 3 and 4`.
    pub(super) fn name(&self) -> Option<String> {
        match self {
            Subject::None => None,
            Subject::Value(value) => Some(format!("value {value}")),
            Subject::Keys { keys, .. } => {
                let noun = if keys.len() == 1 { "key" } else { "keys" };
                let keys: Vec<String> = keys.iter().map(u64::to_string).collect();
                Some(format!("{noun} {}", list(&keys, MAX_NAMED_KEYS)))
            }
        }
    }
}

/// Parses the JSON text of an integer, or of a string that holds one.
fn parse(json: &str) -> Option<u64> {
    json.trim_matches('"').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_counts_only_in_the_place_of_a_key_or_value() {
        let subject = Subject::Keys {
            keys: BTreeSet::from([5]),
            values: BTreeSet::from([7]),
        };
        for (text, expected) in [
            (r#"{"entries":[{"key":4},{"key": 5}]}"#, true),
            (r#"{"key":"log-5"}"#, true),
            (r#"{"data":"{\"Key\":\"5\"}"}"#, true),
            (r#"{"txn":[["r",4,null],["append",5,1]]}"#, true),
            (r#"{"offsets":{"5":0}}"#, true),
            (r#"{"writes":[[5, 7]]}"#, true),
            (r#"{"slot":2,"value":7}"#, true),
            ("promised key=5 to n1", true),
            (r#"{"key":50,"value":7}"#, false),
            (r#"{"key":"n5"}"#, false),
            (r#"{"term":5,"msg_id":7,"ballot":[5,1]}"#, false),
        ] {
            assert_eq!(subject.is_in(&numbers(text)), expected, "{text}");
        }
    }
}
