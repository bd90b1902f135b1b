//! Detects messages that may deliver a value to their recipient for the first time.
//!
//! Once the journal has reached its size limit, it keeps the bodies of only such first deliveries.
//! The nodes' protocol is unknown during the run, so every integer below the number of values so
//! far counts as a value. Integers are tracked separately for each message type and field name,
//! because a value that was only requested or acknowledged has not been delivered. The result may
//! have false positives. As long as the values are numbered consecutively, it never misses a first
//! delivery in the field that actually carries them.

use std::fmt;
use std::hash::{BuildHasher as _, Hash};

use foldhash::fast::FixedState;
use rustc_hash::FxHashMap;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use swelkie_protocol::Body;
use swelkie_protocol::json::Str;

/// The integers delivered to each recipient since the journal reached its limit.
#[derive(Default)]
pub(crate) struct DeliveryTracker {
    /// A bitset of integers for each recipient and hash of message type and field name.
    delivered: FxHashMap<(u32, u64), Vec<u64>>,
    /// The total number of words in all bitsets.
    words: usize,
}

/// Memory limits: 256 MiB of bitsets, and a bounded number of map entries.
const MAX_WORDS: usize = 1 << 25;
const MAX_FIELDS: usize = 1 << 20;

impl DeliveryTracker {
    /// Records a delivery. Returns `true` if `body` has an integer below `value_count` that
    /// `receiver` has not yet received in the same message type and field.
    ///
    /// Returns `None` once the memory limit is reached.
    pub(super) fn record(&mut self, receiver: u32, body: &Body, value_count: u64) -> Option<bool> {
        let kind = body.header().map_or(0, |header| hash(&header.kind));
        let mut is_new = false;
        let mut reader = serde_json::Deserializer::from_str(body.text());
        let numbers = NumberVisitor {
            name: 0,
            found: &mut |name, number| {
                if number < value_count {
                    is_new |= self.insert(receiver, kind ^ name, number);
                }
            },
        };
        // Treat a body that is too deeply nested to parse as new, so that no first delivery is
        // missed.
        let is_too_deep = numbers.deserialize(&mut reader).is_err();

        if self.words >= MAX_WORDS || self.delivered.len() >= MAX_FIELDS {
            return None;
        }
        Some(is_new || is_too_deep)
    }

    /// Records that `receiver` got `number` in `field`. Returns `true` the first time.
    fn insert(&mut self, receiver: u32, field: u64, number: u64) -> bool {
        let bits = self.delivered.entry((receiver, field)).or_default();
        let word = (number / 64) as usize;
        if word >= bits.len() {
            self.words += word + 1 - bits.len();
            bits.resize(word + 1, 0);
        }

        let bit = 1 << (number % 64);
        let is_new = bits[word] & bit == 0;
        bits[word] |= bit;
        is_new
    }
}

fn hash(text: &(impl Hash + ?Sized)) -> u64 {
    FixedState::default().hash_one(text)
}

/// A visitor that calls `found` with the hashed field name and value of each unsigned integer.
/// Strings and object keys that consist of digits also count as integers.
struct NumberVisitor<'a> {
    name: u64,
    found: &'a mut dyn FnMut(u64, u64),
}

impl<'de> DeserializeSeed<'de> for NumberVisitor<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for NumberVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("any JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E: Error>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E: Error>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<(), E> {
        (self.found)(self.name, number);
        Ok(())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        if let Ok(number) = text.parse() {
            (self.found)(self.name, number);
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let NumberVisitor { name, found } = self;
        loop {
            let entry = NumberVisitor {
                name,
                found: &mut *found,
            };
            if list.next_element_seed(entry)?.is_none() {
                return Ok(());
            }
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(Str(key)) = map.next_key()? {
            if matches!(&*key, "msg_id" | "in_reply_to") {
                map.next_value::<IgnoredAny>()?;
                continue;
            }

            // A numeric key is itself a possible value, so it inherits the enclosing field name.
            let name = match key.parse() {
                Ok(number) => {
                    (self.found)(self.name, number);
                    self.name
                }
                Err(_) => hash(&key),
            };
            map.next_value_seed(NumberVisitor {
                name,
                found: &mut *self.found,
            })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integer_is_new_once_per_receiver_and_field() {
        let mut tracker = DeliveryTracker::default();
        let mut is_new = |receiver, text: &'static str| {
            let body = Body::from_json(text.as_bytes().into());
            tracker
                .record(receiver, &body, 100)
                .expect("below the memory limit")
        };
        let gossip = r#"{"type":"gossip","messages":[1,2],"msg_id":3}"#;
        assert!(is_new(0, gossip) && !is_new(0, gossip) && is_new(1, gossip));
        // A request for 3 does not count as a delivery of 3.
        assert!(is_new(0, r#"{"type":"want","messages":[3]}"#));
        assert!(is_new(0, r#"{"type":"gossip","seen":{"3":[1]}}"#));
        assert!(is_new(0, r#"{"type":"gossip","messages":["3",2]}"#));
        assert!(!is_new(
            0,
            r#"{"type":"gossip","messages":[3,1],"msg_id":7}"#
        ));
        // Integers at or above the value count cannot be values.
        assert!(!is_new(
            0,
            r#"{"type":"gossip","round":100,"at":1.5,"x":null}"#
        ));
    }
}
