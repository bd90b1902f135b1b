//! One event of a history.
//!
//! Parsing JSON takes longer than checking it, so compact events (no whitespace, escapes or nested
//! objects) take a fast path. All others, and all errors, are left to `serde_json`.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, Error, MapAccess, Visitor};
use serde_json::value::RawValue;
use swelkie_checkers::{Cause, canonicalize};
use swelkie_protocol::json::Str;
use swelkie_protocol::text::short;
use swelkie_workloads::recorded::{DecodeError, Fields};

use super::EventError;

/// The deepest nesting of arrays that the fast path follows.
const DEPTH: u8 = 4;

/// The known fields of an event, each as valid JSON text.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Event<'a> {
    pub process: Option<&'a str>,
    pub kind: Option<&'a str>,
    pub f: Option<&'a str>,
    pub time: Option<&'a str>,
    pub node: Option<&'a str>,
    pub client: Option<&'a str>,
    pub incarnation: Option<&'a str>,
    pub is_final: Option<&'a str>,
    pub recovery: Option<&'a str>,
    pub progress: Option<&'a str>,
    pub value_omitted: Option<&'a str>,
    value: Option<&'a str>,
    key: Option<&'a str>,
    rewind: Option<&'a str>,
    error: Option<&'a str>,
}

impl<'a> Event<'a> {
    /// Parses the JSON object at the start of `text`, and returns it with its length.
    pub(super) fn parse(text: &'a str) -> serde_json::Result<(Event<'a>, usize)> {
        Event::parse_compact(text).map_or_else(|| Event::parse_any(text), Ok)
    }

    /// Passes the canonical value and key of an operation `f` to `decoder`.
    pub(super) fn decode<T>(
        &self,
        f: &'static str,
        decoder: impl FnOnce(Fields) -> Result<T, DecodeError>,
    ) -> Result<T, EventError> {
        let invalid = |source| EventError::InvalidValue { f, source };
        let canonical = |json: Option<&'a str>| {
            json.map(canonicalize)
                .transpose()
                .map_err(|error| invalid(DecodeError::Json(error)))
        };
        let (value, key) = (canonical(self.value)?, canonical(self.key)?);
        let fields = Fields {
            value: value.as_deref(),
            key: key.as_deref().filter(|&key| key != "null"),
            rewind: flag("seek-to-beginning?", self.rewind)?,
        };
        decoder(fields).map_err(invalid)
    }

    /// Returns the cause in `error`: a string, or a list that starts with one.
    pub(super) fn cause(&self) -> Cause {
        let json = self.error.unwrap_or("null");
        let parts: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
        let part = |index: usize| parts.get(index).map(|part| part.get());
        let (kind, text) = match serde_json::from_str::<String>(part(0).unwrap_or(json)) {
            Ok(kind) => (short(kind), part(1)),
            Err(_) => (String::new(), self.error),
        };
        Cause {
            kind: kind.into(),
            text: name(text).unwrap_or_default().into_owned(),
            // A history cannot rule out a fault, so no node is blamed for being unresponsive.
            affected: true,
        }
    }

    /// Stores a field if it is known. Returns `false` if the field already has another value.
    fn set(&mut self, name: &[u8], json: &'a str) -> bool {
        let field = match name {
            b"process" => &mut self.process,
            b"type" => &mut self.kind,
            b"f" => &mut self.f,
            b"value" => &mut self.value,
            b"key" => &mut self.key,
            b"time" => &mut self.time,
            b"node" => &mut self.node,
            b"client" => &mut self.client,
            b"incarnation" => &mut self.incarnation,
            b"error" => &mut self.error,
            b"final" | b"final?" => &mut self.is_final,
            b"recovery" => &mut self.recovery,
            b"progress" => &mut self.progress,
            b"seek-to-beginning?" => &mut self.rewind,
            b"value_omitted" => &mut self.value_omitted,
            _ => return true,
        };
        field.replace(json).is_none_or(|earlier| earlier == json)
    }

    fn parse_any(text: &'a str) -> serde_json::Result<(Event<'a>, usize)> {
        let mut stream = serde_json::Deserializer::from_str(text).into_iter();
        let event = stream
            .next()
            .unwrap_or_else(|| Err(Error::custom("expected an event")))?;
        Ok((event, stream.byte_offset()))
    }

    fn parse_compact(text: &'a str) -> Option<(Event<'a>, usize)> {
        let (mut event, bytes, mut position) = (Event::default(), text.as_bytes(), 0);
        while *bytes.get(position)? == if position == 0 { b'{' } else { b',' } {
            let colon =
                end_of_string(bytes, position + 1).filter(|&end| bytes.get(end) == Some(&b':'))?;
            let name = &bytes[position + 2..colon - 1];
            position = end_of_value(bytes, colon + 1, DEPTH)?;
            if !event.set(name, &text[colon + 1..position]) {
                return None;
            }
        }
        (position > 0 && bytes[position] == b'}').then_some((event, position + 1))
    }
}

impl<'a> Deserialize<'a> for Event<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Event::default())
    }
}

impl<'a> Visitor<'a> for Event<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((Str(name), json)) = map.next_entry::<_, &RawValue>()? {
            if !self.set(name.as_bytes(), json.get()) {
                return Err(Error::custom(format!("`{name}` has two values")));
            }
        }
        Ok(self)
    }
}

/// Returns the contents of a string, `None` for null, and the canonical text of any other value.
pub(super) fn name(json: Option<&str>) -> Option<Cow<'_, str>> {
    let json = json?;
    let decoded = match json.as_bytes() {
        b"null" => return None,
        [b'"', inside @ .., _] if !inside.contains(&b'\\') => Ok(json[1..=inside.len()].into()),
        [b'"', ..] => serde_json::from_str(json),
        _ => canonicalize(json),
    };
    Some(decoded.unwrap_or(json.into()))
}

/// Parses an optional boolean field.
pub(super) fn flag(field: &'static str, json: Option<&str>) -> Result<bool, EventError> {
    match json {
        None | Some("null" | "false") => Ok(false),
        Some("true") => Ok(true),
        _ => Err(super::unexpected(field, json, "true or false")),
    }
}

fn end_of_string(bytes: &[u8], position: usize) -> Option<usize> {
    let [b'"', inside @ ..] = &bytes[position..] else {
        return None;
    };
    let length = inside
        .iter()
        .position(|byte| matches!(byte, b'"' | b'\\' | ..b' '))?;
    (inside[length] == b'"').then_some(position + length + 2)
}

fn end_of_value(bytes: &[u8], mut position: usize, depth: u8) -> Option<usize> {
    match &bytes[position..] {
        [b'0', ..] => Some(position + 1),
        rest @ [b'1'..=b'9', ..] => {
            Some(position + rest.iter().position(|byte| !byte.is_ascii_digit())?)
        }
        [b'n', b'u', b'l', b'l', ..] => Some(position + 4),
        [b'[', b']', ..] => Some(position + 2),
        [b'[', ..] => loop {
            position = end_of_value(bytes, position + 1, depth.checked_sub(1)?)?;
            if *bytes.get(position)? != b',' {
                break (bytes[position] == b']').then_some(position + 1);
            }
        },
        _ => end_of_string(bytes, position),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_path_matches_json_parser() {
        let line = r#"{"time":10,"process":0,"type":"ok","f":"txn","g":1,"value":[["r",17,null],[]],"node":"n0","error":"x"}"#;
        assert!(Event::parse_compact(line).is_some());
        for position in 0..line.len() {
            for new in "{}[],:\"\\ \t01-.fné".split("") {
                for end in [position, position + 1, line.len()] {
                    let line = [&line[..position], new, &line[end..]].concat();
                    assert_eq!(
                        Event::parse(&line).ok(),
                        Event::parse_any(&line).ok(),
                        "{line}"
                    );
                }
            }
        }
    }
}
