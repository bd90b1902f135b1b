//! Interning of JSON values.

use rustc_hash::FxHashMap;
use serde_json::value::RawValue;

use crate::canonical::canonical;
use crate::index::Index;

/// The id of a JSON value in a [`ValueTable`], such as a broadcast value or a member of a g-set.
pub type ValueId = u32;

/// An interner for the JSON values that a run added or read.
///
/// Ids are assigned consecutively from 0. Equal JSON values get the same id regardless of
/// formatting, for example `{"a":1,"b":2}` and `{ "b":2, "a":1 }`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ValueTable {
    texts: Vec<String>,
    by_text: FxHashMap<String, ValueId>,
    /// Fast path for small non-negative integers: the id of each, if it has one.
    integers: Vec<Option<Index>>,
}

/// The integers below this bound are looked up in an array instead of a hash table.
const SMALL_INTEGERS: u64 = 1 << 22;

/// The length up to which a text is treated as an integer. Every such integer fits in a `u64`.
const MAX_INTEGER_DIGITS: usize = 15;

impl ValueTable {
    /// Interns a non-negative integer.
    pub fn intern_int(&mut self, value: u64) -> ValueId {
        if value >= SMALL_INTEGERS {
            return self.intern_text(value.to_string());
        }

        let slot = value as usize;
        if self.integers.len() <= slot {
            self.integers.resize(slot + 1, None);
        }
        if let Some(id) = self.integers[slot] {
            return id.get() as ValueId;
        }

        let id = self.push(value.to_string());
        self.integers[slot] = Some(Index::new(id as usize));
        id
    }

    /// Interns a value given as JSON text.
    ///
    /// # Errors
    /// Returns an error if `json` is not valid JSON or is nested too deeply.
    pub fn intern(&mut self, json: &str) -> serde_json::Result<ValueId> {
        let bytes = json.as_bytes();
        let is_short_integer = matches!(bytes, [b'0'] | [b'1'..=b'9', ..])
            && bytes.len() <= MAX_INTEGER_DIGITS
            && bytes.iter().all(u8::is_ascii_digit);
        if is_short_integer {
            return Ok(self.intern_int(json.parse().expect("15 digits should fit in a u64")));
        }

        // Nodes usually return a value exactly as it was sent, which is its canonical text.
        if let Some(&id) = self.by_text.get(json) {
            return Ok(id);
        }

        let text = canonical(json)?;
        match text.parse() {
            Ok(integer) if text.len() <= MAX_INTEGER_DIGITS => Ok(self.intern_int(integer)),
            _ => Ok(self.intern_text(text)),
        }
    }

    /// Interns each entry of a JSON array.
    ///
    /// # Errors
    /// Returns an error if `json` is not an array, or if an entry is nested too deeply.
    pub fn intern_list(&mut self, json: &str) -> serde_json::Result<Vec<ValueId>> {
        // Integers are the common case, and need no canonicalization.
        if let Ok(integers) = serde_json::from_str::<Vec<u64>>(json) {
            let ids = integers.iter().map(|&integer| self.intern_int(integer));
            return Ok(ids.collect());
        }

        let entries: Vec<&RawValue> = serde_json::from_str(json)?;
        entries
            .iter()
            .map(|entry| self.intern(entry.get()))
            .collect()
    }

    /// Returns the id of a value that is given as canonical JSON text, if it was interned.
    pub(crate) fn find(&self, text: &str) -> Option<ValueId> {
        match text.parse::<usize>() {
            Ok(slot) if (slot as u64) < SMALL_INTEGERS => {
                let id = self.integers.get(slot).copied().flatten()?;
                Some(id.get() as ValueId)
            }
            _ => self.by_text.get(text).copied(),
        }
    }

    /// Returns the canonical JSON text of a value.
    ///
    /// # Panics
    /// Panics if `id` is not from this table.
    #[must_use]
    pub fn text(&self, id: ValueId) -> &str {
        &self.texts[id as usize]
    }

    /// Returns the number of values. The valid ids are `0..len`.
    #[must_use]
    pub fn len(&self) -> usize {
        self.texts.len()
    }

    /// Returns `true` if no value has been interned.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    fn intern_text(&mut self, text: String) -> ValueId {
        if let Some(&id) = self.by_text.get(&text) {
            return id;
        }
        let id = self.push(text.clone());
        self.by_text.insert(text, id);
        id
    }

    fn push(&mut self, text: String) -> ValueId {
        let id =
            ValueId::try_from(self.texts.len()).expect("a run should have fewer than 2^32 values");
        self.texts.push(text);
        id
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_equal_values_share_an_id() {
        let mut values = ValueTable::default();
        let mut intern = |text: &str| values.intern(text).unwrap();
        assert_eq!(intern("{\"a\":1,\"b\":2}"), intern("{ \"b\":2, \"a\":1 }"));
        assert_eq!(intern("7"), intern(" 7 "));
        assert_ne!(intern("7"), intern("\"7\""));
        assert_ne!(intern("7"), intern("7.0"));
        assert_ne!(intern("-7"), intern("7"));
        let large = "100000000000000000000000000000000000001";
        assert_ne!(
            intern(large),
            intern("100000000000000000000000000000000000002")
        );
        assert_eq!(values.intern_int(7), values.intern("7").unwrap());
        assert_eq!(
            values.intern_int(1 << 40),
            values.intern(&(1_u64 << 40).to_string()).unwrap()
        );
        assert!(values.intern("[1").is_err());
        let id = values.intern(large).unwrap();
        assert_eq!(values.text(id), large);
    }

    #[test]
    fn intern_list_agrees_with_intern() {
        for text in [
            "0",
            "7",
            "4194304",
            "18446744073709551615",
            "123456789012345678901234567890",
            "-1",
            "-0",
            "1.5",
            "1e2",
            "1E400",
            "true",
            "null",
            "\"a\\u0062\\n\"",
            "\"\"",
            "[1, [2]]",
            "{ \"b\": [1.0], \"a\": null }",
            "[]",
            "{}",
        ] {
            let mut values = ValueTable::default();
            let ids = values.intern_list(&format!("[{text}]"));
            match values.clone().intern(text) {
                Ok(alone) => assert_eq!(ids.unwrap(), [alone], "{text}"),
                Err(_) => assert!(ids.is_err(), "{text}"),
            }
        }
    }
}
