//! An index of the values that clients added, for looking them up in message bodies.

use rustc_hash::FxHashMap;
use serde_json::value::RawValue;
use swelkie_checkers::{History, Nanos, Outcome, Value, ValueId, canonical};
use swelkie_workloads::labels;

/// The timing and outcome of the attempts to add a value.
#[derive(Clone, Copy, Debug)]
pub struct AddTimes {
    /// The time of the first invocation.
    pub invoked: Nanos,
    /// The time of the first acknowledgment, if any.
    pub acked: Option<Nanos>,
    /// `true` if every attempt definitely failed.
    pub failed: bool,
}

/// The values that clients tried to add. Values that only appear in reads are excluded.
pub struct AddedValues {
    adds: Vec<Option<AddTimes>>,
    /// The ids of small non-negative integers, indexed by the integer. Gaps hold [`Self::NONE`].
    integers: Vec<ValueId>,
    /// The ids of all other values, by canonical JSON text.
    others: FxHashMap<String, ValueId>,
    /// The ids of the labeled values, by the number in their field `id`.
    labeled: FxHashMap<u64, ValueId>,
}

impl AddedValues {
    const NONE: ValueId = ValueId::MAX;
    /// The exclusive bound on the integers that are looked up by index.
    const SMALL: u64 = 1 << 22;

    /// Indexes the added values of `history`.
    #[must_use]
    pub fn from_history(history: &History) -> AddedValues {
        let mut added = AddedValues {
            adds: vec![None; history.values.len()],
            integers: Vec::new(),
            others: FxHashMap::default(),
            labeled: FxHashMap::default(),
        };
        for operation in &history.operations {
            let Value::Interned(id) = operation.input else {
                continue;
            };
            let failed = operation.outcome == Outcome::Fail;
            let acked = match operation.outcome {
                Outcome::Ok => operation.completed,
                Outcome::Pending | Outcome::Fail | Outcome::Info => None,
            };

            let slot = &mut added.adds[id as usize];
            if let Some(times) = slot {
                // A value that was added several times failed only if every add did, and counts as
                // acknowledged from the earliest acknowledgment on.
                times.failed &= failed;
                times.acked = [times.acked, acked].into_iter().flatten().min();
            } else {
                *slot = Some(AddTimes {
                    invoked: operation.invoked,
                    acked,
                    failed,
                });
                added.insert(id, history.values.text(id));
            }
        }
        added
    }

    fn insert(&mut self, id: ValueId, text: &str) {
        match text.parse::<u64>() {
            Ok(integer) if integer < Self::SMALL => {
                let index = integer as usize;
                if self.integers.len() <= index {
                    self.integers.resize(index + 1, Self::NONE);
                }
                self.integers[index] = id;
            }
            _ => {
                self.others.insert(text.to_owned(), id);
                if let Some(number) = labels::id_of(text) {
                    self.labeled.insert(number, id);
                }
            }
        }
    }

    /// Returns the exclusive upper bound of value ids.
    pub(super) fn id_bound(&self) -> usize {
        self.adds.len()
    }

    /// Returns the attempts to add a value, or `None` if no client added it.
    ///
    /// # Panics
    /// Panics if the id is not from the indexed history.
    #[must_use]
    pub fn add_times(&self, id: ValueId) -> Option<&AddTimes> {
        self.adds[id as usize].as_ref()
    }

    /// Returns `true` if any value is not a small non-negative integer.
    pub(super) fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    /// Returns `true` if the values are objects with labels.
    pub(super) fn are_labeled(&self) -> bool {
        !self.labeled.is_empty()
    }

    /// Returns the id of the value for which `number` stands in a message between nodes: that
    /// integer, or the labeled value that has it as its `id`.
    pub(super) fn find_number(&self, number: u64) -> Option<ValueId> {
        if self.are_labeled() {
            self.labeled.get(&number).copied()
        } else {
            self.find_integer(number)
        }
    }

    /// Returns the id of an integer value.
    fn find_integer(&self, integer: u64) -> Option<ValueId> {
        if integer < Self::SMALL {
            let id = self.integers.get(integer as usize).copied();
            return id.filter(|&id| id != Self::NONE);
        }
        self.find_other(&integer.to_string())
    }

    /// Returns the id of the value that `json` denotes, regardless of its formatting.
    #[must_use]
    pub fn find(&self, json: &str) -> Option<ValueId> {
        match plain_integer(json.as_bytes()) {
            Some(integer) => self.find_integer(integer),
            None => self.find_other(json),
        }
    }

    fn find_other(&self, json: &str) -> Option<ValueId> {
        if self.others.is_empty() {
            return None;
        }
        self.others.get(&canonical(json).ok()?).copied()
    }

    /// Appends the ids of the values in a JSON array to `found`. `null` counts as an empty array.
    /// Returns `false` for other JSON.
    pub fn find_all(&self, list: &str, found: &mut Vec<ValueId>) -> bool {
        // Integers are the common case, and need no canonicalization.
        if let Ok(integers) = serde_json::from_str::<Option<Vec<u64>>>(list) {
            let integers = integers.into_iter().flatten();
            found.extend(integers.filter_map(|integer| self.find_integer(integer)));
            return true;
        }
        let Ok(values) = serde_json::from_str::<Vec<&RawValue>>(list) else {
            return false;
        };
        found.extend(values.iter().filter_map(|value| self.find(value.get())));
        true
    }
}

/// Parses a decimal integer of at most 15 digits with no sign or leading zero.
pub(super) fn plain_integer(digits: &[u8]) -> Option<u64> {
    if !matches!(digits, [b'0'] | [b'1'..=b'9', ..]) || digits.len() > 15 {
        return None;
    }
    let mut number = 0;
    for digit in digits {
        if !digit.is_ascii_digit() {
            return None;
        }
        number = number * 10 + u64::from(digit - b'0');
    }
    Some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_integers_are_not_plain() {
        assert_eq!(plain_integer(&[b'9'; 15]), Some(999_999_999_999_999));
        assert_eq!(plain_integer(&[b'9'; 16]), None);
        assert_eq!(plain_integer(&[b'9'; 39]), None);
    }
}
