//! Collects the scalars of a message body of unknown format.

use std::borrow::Cow;
use std::fmt;

use serde::Serialize;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use swelkie_checkers::ValueId;
use swelkie_protocol::json::Str;

use super::fields::{ENTRIES, Field, Fields, KeyPath, MessageType, NUMERIC_KEYS};
use crate::propagation::endpoints::EndpointKind;
use crate::propagation::values::{AddedValues, plain_integer};

/// The keys whose contents are skipped. So is `id`, unless it names a labeled value.
const SKIPPED: [&str; 8] = [
    "msg_id",
    "in_reply_to",
    "offset",
    "src",
    "dest",
    "time",
    "timestamp",
    "ts",
];

/// A number or string in a message body.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scalar {
    path: KeyPath,
    /// The added value that the scalar equals, if any.
    pub value: Option<ValueId>,
}

/// The scalars of one message.
#[derive(Default)]
pub(super) struct Candidates {
    pub message_type: MessageType,
    scalars: Vec<Scalar>,
}

impl Candidates {
    /// Returns each run of consecutive scalars that are in the same field.
    pub(super) fn by_field(&self) -> impl Iterator<Item = (Field, &[Scalar])> {
        self.scalars
            .chunk_by(|scalar, next| scalar.path == next.path)
            .map(|scalars| {
                let field = Field {
                    message_type: self.message_type,
                    path: scalars[0].path,
                };
                (field, scalars)
            })
    }

    /// Returns the scalars that are added values, without duplicates, or `None` if there are none.
    pub(super) fn distinct_values(&self) -> Option<Candidates> {
        let mut scalars: Vec<Scalar> = self
            .scalars
            .iter()
            .filter(|scalar| scalar.value.is_some())
            .copied()
            .collect();
        if scalars.is_empty() {
            return None;
        }
        scalars.sort_unstable();
        scalars.dedup();
        Some(Candidates {
            message_type: self.message_type,
            scalars,
        })
    }
}

/// Replaces `candidates` with the scalars of `body`. Returns `false` if the body is malformed.
pub(super) fn scan(
    body: &[u8],
    sender: EndpointKind,
    added: &AddedValues,
    fields: &mut Fields,
    candidates: &mut Candidates,
) -> bool {
    candidates.scalars.clear();
    let mut message_type = None;
    let mut has_nested_id = false;
    let scanner = Scanner {
        fields,
        added,
        scalars: &mut candidates.scalars,
        message_type: &mut message_type,
        has_nested_id: &mut has_nested_id,
        path: Fields::ROOT,
        is_top_level: true,
    };
    let mut json = serde_json::Deserializer::from_str(str::from_utf8(body).unwrap_or_default());
    let is_well_formed = scanner.deserialize(&mut json).is_ok();

    // Beside a labeled value, an `id` at the top level is the node's own number for the message.
    if has_nested_id {
        let own_id = fields.child(Fields::ROOT, "id");
        candidates.scalars.retain(|scalar| scalar.path != own_id);
    }

    candidates.message_type = fields.message_type(message_type.as_deref().unwrap_or(""), sender);
    is_well_formed
}

/// A visitor of the JSON value at `path`.
struct Scanner<'a, 'de> {
    fields: &'a mut Fields,
    added: &'a AddedValues,
    scalars: &'a mut Vec<Scalar>,
    message_type: &'a mut Option<Cow<'de, str>>,
    has_nested_id: &'a mut bool,
    path: KeyPath,
    is_top_level: bool,
}

impl<'de> Scanner<'_, 'de> {
    fn below(&mut self, key: &str) -> Scanner<'_, 'de> {
        let path = self.fields.child(self.path, key);
        self.at_path(path)
    }

    fn at_path(&mut self, path: KeyPath) -> Scanner<'_, 'de> {
        Scanner {
            path,
            fields: self.fields,
            added: self.added,
            scalars: self.scalars,
            message_type: self.message_type,
            has_nested_id: self.has_nested_id,
            is_top_level: false,
        }
    }

    fn push(&mut self, value: Option<ValueId>) {
        self.scalars.push(Scalar {
            path: self.path,
            value,
        });
    }

    /// Adds a scalar that is not a small non-negative integer.
    fn push_json(&mut self, scalar: &(impl Serialize + ?Sized)) {
        // Most runs add only small integers. This scalar then cannot be a value, and need not be
        // serialized.
        if !self.added.has_others() {
            self.push(None);
            return;
        }
        let json = serde_json::to_string(scalar).ok();
        self.push(json.and_then(|json| self.added.find(&json)));
    }
}

impl<'de> DeserializeSeed<'de> for Scanner<'_, 'de> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Scanner<'_, 'de> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_u64<E>(mut self, value: u64) -> Result<(), E> {
        let value_id = self.added.find_number(value);
        self.push(value_id);
        Ok(())
    }

    fn visit_i64<E>(mut self, value: i64) -> Result<(), E> {
        self.push_json(&value);
        Ok(())
    }

    fn visit_f64<E>(mut self, value: f64) -> Result<(), E> {
        self.push_json(&value);
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(mut self, value: &str) -> Result<(), E> {
        match plain_integer(value.as_bytes()).and_then(|integer| self.added.find_number(integer)) {
            Some(value_id) => self.push(Some(value_id)),
            None => self.push_json(value),
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<(), A::Error> {
        let entries = self.fields.child(self.path, ENTRIES);
        while list.next_element_seed(self.at_path(entries))?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some(Str(key)) = map.next_key()? {
            if self.is_top_level && key == "type" {
                // Some programs send a type that is not a string.
                let json: &RawValue = map.next_value()?;
                *self.message_type = serde_json::from_str(json.get()).ok().map(|Str(name)| name);
            } else if SKIPPED.contains(&&*key) || (key == "id" && !self.added.are_labeled()) {
                map.next_value::<IgnoredAny>()?;
            } else {
                // The key itself may be a value, as in a set that is encoded as `{"3":{}}`.
                if let Some(integer) = plain_integer(key.as_bytes()) {
                    let value_id = self.added.find_number(integer);
                    self.below(NUMERIC_KEYS).push(value_id);
                }

                let start = self.scalars.len();
                map.next_value_seed(self.below(&key))?;
                if key == "id" && !self.is_top_level {
                    let mut ids = self.scalars[start..].iter();
                    *self.has_nested_id |= ids.any(|id| id.value.is_some());
                }
            }
        }
        Ok(())
    }
}
