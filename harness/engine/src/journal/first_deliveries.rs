//! What a message brings to somebody for the first time, in whatever protocol nodes speak.
//!
//! A full journal keeps first arrivals of elements alone. Which fields carry elements is not
//! known while a run goes on, so every number that could be one counts, apart by the type of
//! the message and the name it stands under: an element that was only asked for or
//! acknowledged has not come yet. What is new for the field that carries elements is then
//! always found, and beside it perhaps some that matter to nobody.

use std::fmt;
use std::hash::{BuildHasher as _, Hash};

use foldhash::fast::FixedState;
use rustc_hash::FxHashMap;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use swelkie_protocol::Body;

/// What came to whom since the journal is full.
#[derive(Default)]
pub struct Deliveries {
    /// By receiver, and by type and name: a bit for each number.
    came: FxHashMap<(u32, u64), Vec<u64>>,
    /// How many words of bits there are.
    words: usize,
}

/// More is not kept track of: 256 MiB of bits, and what the map itself takes.
const MOST_WORDS: usize = 1 << 25;
const MOST_FIELDS: usize = 1 << 20;

impl Deliveries {
    /// Whether a message names a number below `elements` that its receiver was not sent
    /// before in the same place. None if there is no more room to know.
    pub fn brings(&mut self, receiver: u32, body: &Body, elements: u64) -> Option<bool> {
        let kind = body.header().map_or(0, |header| hash(&header.kind));
        let mut new = false;
        let mut found = |name: u64, number: u64| {
            if number >= elements {
                return;
            }
            let bits = self.came.entry((receiver, kind ^ name)).or_default();
            let word = (number / 64) as usize;
            if word >= bits.len() {
                self.words += word + 1 - bits.len();
                bits.resize(word + 1, 0);
            }
            new |= bits[word] >> (number % 64) & 1 == 0;
            bits[word] |= 1 << (number % 64);
        };
        let mut reader = serde_json::Deserializer::from_str(body.text());
        let numbers = NumberVisitor {
            name: 0,
            found: &mut found,
        };
        // What is nested too deep for a parser is new, for all we know.
        new |= numbers.deserialize(&mut reader).is_err();
        (self.words < MOST_WORDS && self.came.len() < MOST_FIELDS).then_some(new)
    }
}

fn hash(text: &(impl Hash + ?Sized)) -> u64 {
    FixedState::default().hash_one(text)
}

/// Hands over every whole number of a JSON text with a hash of the name it stands under;
/// digits in quotes are numbers too, and so are names of digits.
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
        f.write_str("any JSON")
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
        let mut next = || {
            list.next_element_seed(NumberVisitor {
                name,
                found: &mut *found,
            })
        };
        while next()?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(name) = map.next_key::<std::borrow::Cow<str>>()? {
            if matches!(&*name, "msg_id" | "in_reply_to") {
                map.next_value::<IgnoredAny>()?;
                continue;
            }
            // A name of digits is an element itself, not what its value stands under.
            let number = name.parse::<u64>();
            let name = match number {
                Ok(_) => self.name,
                Err(_) => hash(&name),
            };
            if let Ok(number) = number {
                (self.found)(name, number);
            }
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
    fn a_number_is_new_once_for_each_receiver_and_place() {
        let mut news = Deliveries::default();
        let mut brings = |receiver, text: &'static str| {
            let body = Body::from_json(text.as_bytes().into());
            news.brings(receiver, &body, 100).expect("room")
        };
        let gossip = r#"{"type":"gossip","messages":[1,2],"msg_id":3}"#;
        assert!(brings(0, gossip) && !brings(0, gossip) && brings(1, gossip));
        // To be asked for 3 is not to have it.
        assert!(brings(0, r#"{"type":"want","messages":[3]}"#));
        assert!(brings(0, r#"{"type":"gossip","seen":{"3":[1]}}"#));
        assert!(brings(0, r#"{"type":"gossip","messages":["3",2]}"#));
        assert!(!brings(
            0,
            r#"{"type":"gossip","messages":[3,1],"msg_id":7}"#
        ));
        // No element is a number that high.
        assert!(!brings(
            0,
            r#"{"type":"gossip","round":100,"at":1.5,"x":null}"#
        ));
    }
}
