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

use super::error::{EventError, unexpected};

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
    pub op: Option<&'a str>,
    pub index: Option<&'a str>,
    client: Option<&'a str>,
    incarnation: Option<&'a str>,
    pub is_final: Option<&'a str>,
    pub recovery: Option<&'a str>,
    pub progress: Option<&'a str>,
    pub value_omitted: Option<&'a str>,
    pub value: Option<&'a str>,
    key: Option<&'a str>,
    rewind: Option<&'a str>,
    error: Option<&'a str>,
}

impl<'a> Event<'a> {
    /// Parses the JSON object at the start of `text`, and returns it with its length.
    pub(super) fn parse(text: &'a str) -> serde_json::Result<(Event<'a>, usize)> {
        match Event::parse_compact(text) {
            Some(parsed) => Ok(parsed),
            None => Event::parse_any(text),
        }
    }

    /// Passes the canonical value and key of an operation `f` to `decoder`.
    pub(super) fn decode<T>(
        &self,
        f: &'static str,
        decoder: impl FnOnce(Fields) -> Result<T, DecodeError>,
    ) -> Result<T, EventError> {
        let value = canonical_field(f, self.value)?;
        let key = canonical_field(f, self.key)?;
        let fields = Fields {
            value: value.as_deref(),
            key: key.as_deref().filter(|&key| key != "null"),
            rewind: flag("seek-to-beginning?", self.rewind)?,
        };
        decoder(fields).map_err(|source| EventError::InvalidValue { f, source })
    }

    /// Removes the key of an independent object from the `key` field, or else from a value
    /// `[key, value]`. Returns it as canonical JSON.
    pub(super) fn take_key(&mut self) -> Option<String> {
        let key = match self.key.take() {
            Some(key) if key != "null" => key,
            _ => {
                let [key, value]: [&RawValue; 2] = serde_json::from_str(self.value?).ok()?;
                self.value = Some(value.get());
                key.get()
            }
        };
        Some(canonicalize(key).ok()?.into_owned())
    }

    /// Returns the process, or `None` for the nemesis. In a history without processes, it is 0.
    pub(super) fn client_process(&self) -> Option<u64> {
        self.process.map_or(Some(0), |process| process.parse().ok())
    }

    /// Returns the number in a client id such as `c4`.
    pub(super) fn client(&self) -> Option<u32> {
        name(self.client)?.strip_prefix('c')?.parse().ok()
    }

    pub(super) fn incarnation(&self) -> Result<Option<u32>, EventError> {
        name(self.incarnation)
            .map(|number| number.parse())
            .transpose()
            .map_err(|_| unexpected("incarnation", self.incarnation, "a non-negative integer"))
    }

    /// Returns the cause in `error`. Its kind is empty unless `error` is a string, or a list that
    /// starts with one.
    pub(super) fn cause(&self) -> Cause {
        let json = self.error.unwrap_or("null");
        let parts: Vec<&RawValue> = serde_json::from_str(json).unwrap_or_default();
        let first = parts.first().map_or(json, |part| part.get());
        let (kind, text) = match serde_json::from_str::<String>(first) {
            Ok(kind) => (short(kind), parts.get(1).map(|part| part.get())),
            Err(_) => (String::new(), self.error),
        };
        Cause {
            kind: kind.into(),
            text: name(text).unwrap_or_default().into_owned(),
            // Assume that a fault affected the operation. A recorded history cannot rule that out,
            // so no node is blamed for being unresponsive.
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
            b"op" => &mut self.op,
            b"index" => &mut self.index,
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

    /// Parses the object at the start of `text`, and returns it with its length in bytes.
    ///
    /// This is the fast path for objects without whitespace. It returns `None` for any other input,
    /// even if that is valid JSON.
    fn parse_compact(text: &'a str) -> Option<(Event<'a>, usize)> {
        let bytes = text.as_bytes();
        if bytes.first() != Some(&b'{') {
            return None;
        }

        let mut event = Event::default();
        let mut field_start = 1;
        loop {
            let colon = end_of_string(bytes, field_start)?;
            if bytes.get(colon) != Some(&b':') {
                return None;
            }
            let [b'"', name @ .., b'"'] = &bytes[field_start..colon] else {
                return None;
            };

            let value_start = colon + 1;
            let field_end = end_of_value(bytes, value_start, DEPTH)?;
            let is_consistent = event.set(name, &text[value_start..field_end]);
            if !is_consistent {
                return None;
            }

            match bytes.get(field_end)? {
                b',' => field_start = field_end + 1,
                b'}' => return Some((event, field_end + 1)),
                _ => return None,
            }
        }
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

/// Canonicalizes a field of an operation `f`.
fn canonical_field<'a>(
    f: &'static str,
    json: Option<&'a str>,
) -> Result<Option<Cow<'a, str>>, EventError> {
    json.map(canonicalize)
        .transpose()
        .map_err(|error| EventError::InvalidValue {
            f,
            source: DecodeError::Json(error),
        })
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
        _ => Err(unexpected(field, json, "true or false")),
    }
}

/// Returns the index after the string without escapes that starts at `position`.
fn end_of_string(bytes: &[u8], position: usize) -> Option<usize> {
    let [b'"', inside @ ..] = &bytes[position..] else {
        return None;
    };
    let length = inside
        .iter()
        .position(|byte| matches!(byte, b'"' | b'\\' | ..b' '))?;
    (inside[length] == b'"').then_some(position + length + 2)
}

/// Returns the index after the value that starts at `position`, if it is an unsigned integer, null,
/// a string without escapes, or an array of those that is at most `depth` levels deep.
fn end_of_value(bytes: &[u8], position: usize, depth: u8) -> Option<usize> {
    match &bytes[position..] {
        [b'0', ..] => Some(position + 1),
        rest @ [b'1'..=b'9', ..] => {
            Some(position + rest.iter().position(|byte| !byte.is_ascii_digit())?)
        }
        [b'n', b'u', b'l', b'l', ..] => Some(position + 4),
        [b'[', b']', ..] => Some(position + 2),
        [b'[', ..] => end_of_entries(bytes, position + 1, depth.checked_sub(1)?),
        _ => end_of_string(bytes, position),
    }
}

/// Returns the index after the array whose first entry starts at `position`.
fn end_of_entries(bytes: &[u8], mut position: usize, depth: u8) -> Option<usize> {
    loop {
        let entry_end = end_of_value(bytes, position, depth)?;
        match bytes.get(entry_end)? {
            b',' => position = entry_end + 1,
            b']' => return Some(entry_end + 1),
            _ => return None,
        }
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
