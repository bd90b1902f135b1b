//! Serde helpers for reading JSON without copying it.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// A JSON string that borrows from the input unless it contains escapes.
///
/// Serde borrows a `Cow<str>` only as the direct field of a struct. This wrapper also borrows as a
/// map key, inside an `Option` and at the top level.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
pub struct Str<'a>(#[serde(borrow)] pub Cow<'a, str>);

impl std::borrow::Borrow<str> for Str<'_> {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// Deserializes an optional field so that `null` is `Some`, and only a missing field is `None`.
/// Use it with `#[serde(default, deserialize_with = "present")]`.
///
/// # Errors
/// Returns an error if the input is not JSON.
pub fn present<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}
