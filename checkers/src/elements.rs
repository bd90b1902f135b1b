//! Values that a run met, each with a number of its own.

use rustc_hash::FxHashMap;
use serde_json::value::RawValue;

use crate::canonical::canonical;

/// A set element (a broadcast message, a g-set element), numbered in the order
/// in which the run met it; its JSON text is in [`Elements`].
pub type Element = u32;

/// The elements of a run: every JSON value that was added or shown, numbered in
/// the order of first sight. Equal JSON values get equal numbers whatever their
/// spelling (`{"a":1,"b":2}` and `{ "b":2, "a":1 }`).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Elements {
    texts: Vec<String>,
    numbers: FxHashMap<String, Element>,
    /// Small non-negative integers, the usual case, by value; `u32::MAX` for unseen.
    integers: Vec<Element>,
}

impl Elements {
    const UNSEEN: Element = Element::MAX;
    const SMALL: usize = 1 << 22;

    /// The element of a non-negative integer.
    pub fn intern_int(&mut self, value: u64) -> Element {
        let small = usize::try_from(value).ok();
        let Some(index) = small.filter(|&index| index < Self::SMALL) else {
            return self.intern_text(value.to_string());
        };
        if self.integers.len() <= index {
            self.integers.resize(index + 1, Self::UNSEEN);
        }
        if self.integers[index] == Self::UNSEEN {
            self.integers[index] = self.push(value.to_string());
        }
        self.integers[index]
    }

    /// The element of a JSON text.
    ///
    /// # Errors
    /// If the text is not JSON.
    pub fn intern(&mut self, json: &str) -> serde_json::Result<Element> {
        let bytes = json.as_bytes();
        let plain = matches!(bytes, [b'0'] | [b'1'..=b'9', ..])
            && bytes.len() < 16
            && bytes.iter().all(u8::is_ascii_digit);
        if plain {
            return Ok(self.intern_int(json.parse().expect("fewer than 16 digits")));
        }
        // Nodes mostly show a value as it was sent, which was its canonical text.
        if let Some(&number) = self.numbers.get(json) {
            return Ok(number);
        }
        let text = canonical(json)?;
        match text.parse() {
            Ok(integer) if text.len() < 16 => Ok(self.intern_int(integer)),
            _ => Ok(self.intern_text(text)),
        }
    }

    /// Interns each entry of a JSON array.
    ///
    /// # Errors
    /// Returns an error if `json` is not an array, or if an entry is nested too deeply.
    pub fn list(&mut self, json: &str) -> serde_json::Result<Vec<Element>> {
        // Integers are the common case, and need no canonicalization.
        if let Ok(integers) = serde_json::from_str::<Vec<u64>>(json) {
            let elements = integers.iter().map(|&integer| self.intern_int(integer));
            return Ok(elements.collect());
        }
        let entries: Vec<&RawValue> = serde_json::from_str(json)?;
        entries
            .iter()
            .map(|entry| self.intern(entry.get()))
            .collect()
    }

    /// The JSON text of an element.
    #[must_use]
    pub fn text(&self, element: Element) -> &str {
        &self.texts[element as usize]
    }

    /// How many there are; elements are `0..len`.
    #[must_use]
    pub fn len(&self) -> usize {
        self.texts.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    fn intern_text(&mut self, text: String) -> Element {
        if let Some(&number) = self.numbers.get(&text) {
            return number;
        }
        let number = self.push(text.clone());
        self.numbers.insert(text, number);
        number
    }

    fn push(&mut self, text: String) -> Element {
        let number = Element::try_from(self.texts.len()).expect("fewer than 2^32 elements");
        self.texts.push(text);
        number
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_json_values_are_one_element_and_different_ones_are_not() {
        let mut elements = Elements::default();
        let mut number = |text: &str| elements.intern(text).unwrap();
        assert_eq!(number("{\"a\":1,\"b\":2}"), number("{ \"b\":2, \"a\":1 }"));
        assert_eq!(number("7"), number(" 7 "));
        assert_ne!(number("7"), number("\"7\""));
        assert_ne!(number("7"), number("7.0"));
        assert_ne!(number("-7"), number("7"));
        let large = "100000000000000000000000000000000000001";
        assert_ne!(
            number(large),
            number("100000000000000000000000000000000000002")
        );
        assert_eq!(elements.intern_int(7), elements.intern("7").unwrap());
        assert_eq!(
            elements.intern_int(1 << 40),
            elements.intern(&(1_u64 << 40).to_string()).unwrap()
        );
        assert!(elements.intern("[1").is_err());
        let element = elements.intern(large).unwrap();
        assert_eq!(elements.text(element), large);
    }

    #[test]
    fn an_entry_of_a_list_is_the_same_element_as_its_text_alone() {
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
            let mut elements = Elements::default();
            let list = elements.list(&format!("[{text}]"));
            match elements.clone().intern(text) {
                Ok(alone) => assert_eq!(list.unwrap(), [alone], "{text}"),
                Err(_) => assert!(list.is_err(), "{text}"),
            }
        }
    }
}
