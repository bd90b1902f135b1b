//! The envelope of a message: one line of JSON with `src`, `dest` and `body`.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;

/// A message whose body is left unparsed. Other top-level keys are ignored.
#[derive(Debug, Deserialize)]
pub struct Envelope<'a> {
    /// The sender's id.
    #[serde(borrow)]
    pub src: Cow<'a, str>,
    /// The recipient's id.
    #[serde(borrow)]
    pub dest: Cow<'a, str>,
    /// The unparsed body. This can be any JSON value, but a valid message has an object.
    #[serde(borrow)]
    pub body: &'a RawValue,
}
