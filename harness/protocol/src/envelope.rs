//! The envelope of a message: one line of JSON with `src`, `dest` and `body`.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;

/// A message whose body is left unparsed. Other top-level keys are ignored.
#[derive(Debug, Deserialize)]
pub struct Envelope<'a> {
    /// The sender it names.
    #[serde(borrow)]
    pub src: Cow<'a, str>,
    /// The destination it names.
    #[serde(borrow)]
    pub dest: Cow<'a, str>,
    /// Any JSON; a message's is an object.
    #[serde(borrow)]
    pub body: &'a RawValue,
}
