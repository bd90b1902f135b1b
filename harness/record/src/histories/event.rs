//! One line of a history.
//!
//! Parsing JSON would take longer than judging it. So the usual line (no blanks, no escapes, no objects
//! inside) is taken apart by hand; any other, and every mistake, is the JSON parser's.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;

/// Lists that are deeper are not usual.
const DEPTH: u8 = 4;

/// What a line says; `process`, `value` and `error` as JSON.
#[derive(Debug, Deserialize, PartialEq)]
#[serde(expecting = "an object")]
pub(super) struct HistoryEvent<'a> {
    #[serde(deserialize_with = "json")]
    pub process: &'a str,
    #[serde(borrow, rename = "type")]
    pub kind: Cow<'a, str>,
    #[serde(borrow)]
    pub f: Cow<'a, str>,
    #[serde(default, deserialize_with = "some_json")]
    pub value: Option<&'a str>,
    pub time: Option<Nanos>,
    pub node: Option<Cow<'a, str>>,
    pub client: Option<Cow<'a, str>>,
    #[serde(default, deserialize_with = "some_json")]
    pub error: Option<&'a str>,
}

fn json<'a, D: Deserializer<'a>>(from: D) -> Result<&'a str, D::Error> {
    <&RawValue>::deserialize(from).map(RawValue::get)
}

fn some_json<'a, D: Deserializer<'a>>(from: D) -> Result<Option<&'a str>, D::Error> {
    json(from).map(Some)
}

impl<'a> HistoryEvent<'a> {
    pub(super) fn parse(line: &'a str) -> serde_json::Result<HistoryEvent<'a>> {
        HistoryEvent::usual(line).map_or_else(|| serde_json::from_str(line), Ok)
    }

    fn usual(line: &'a str) -> Option<HistoryEvent<'a>> {
        let [
            mut process,
            mut kind,
            mut f,
            mut value,
            mut time,
            mut node,
            mut client,
            mut error,
        ] = [None; 8];
        let (bytes, mut at) = (line.as_bytes(), 0);
        while *bytes.get(at)? == if at == 0 { b'{' } else { b',' } {
            let colon = end_of_text(bytes, at + 1).filter(|&end| bytes.get(end) == Some(&b':'))?;
            let field = match &bytes[at + 2..colon - 1] {
                b"process" => &mut process,
                b"type" => &mut kind,
                b"f" => &mut f,
                b"value" => &mut value,
                b"time" => &mut time,
                b"node" => &mut node,
                b"client" => &mut client,
                b"error" => &mut error,
                _ => &mut None,
            };
            at = end_of_value(bytes, colon + 1, DEPTH)?;
            if field.replace(&line[colon + 1..at]).is_some() {
                return None;
            }
        }
        let text = |json: &'a str| {
            matches!(json.as_bytes(), [b'"', ..]).then(|| json[1..json.len() - 1].into())
        };
        let name = |json: Option<&'a str>| json.map_or(Some(None), |json| text(json).map(Some));
        (&bytes[at..] == b"}").then_some(HistoryEvent {
            process: process?,
            kind: text(kind?)?,
            f: text(f?)?,
            value,
            time: time.map(str::parse).transpose().ok()?,
            node: name(node)?,
            client: name(client)?,
            error,
        })
    }
}

#[inline(always)]
fn end_of_text(bytes: &[u8], at: usize) -> Option<usize> {
    let [b'"', inside @ ..] = &bytes[at..] else {
        return None;
    };
    let length = inside
        .iter()
        .position(|byte| matches!(byte, b'"' | b'\\' | ..b' '))?;
    (inside[length] == b'"').then_some(at + length + 2)
}

fn end_of_value(bytes: &[u8], mut at: usize, depth: u8) -> Option<usize> {
    match &bytes[at..] {
        [b'0', ..] => Some(at + 1),
        rest @ [b'1'..=b'9', ..] => Some(at + rest.iter().position(|byte| !byte.is_ascii_digit())?),
        [b'n', b'u', b'l', b'l', ..] => Some(at + 4),
        [b'[', b']', ..] => Some(at + 2),
        [b'[', ..] => loop {
            at = end_of_value(bytes, at + 1, depth.checked_sub(1)?)?;
            if *bytes.get(at)? != b',' {
                break (bytes[at] == b']').then_some(at + 1);
            }
        },
        _ => end_of_text(bytes, at),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whatever_is_changed_in_a_line_it_is_read_as_the_json_parser_reads_it() {
        let line = r#"{"time":10,"process":0,"type":"ok","f":"txn","g":1,"value":[["r",17,null],[]],"node":"n0","error":"x"}"#;
        assert!(HistoryEvent::usual(line).is_some());
        for at in 0..line.len() {
            for new in "{}[],:\"\\ \t01-.fné".split("") {
                for end in [at, at + 1, line.len()] {
                    let line = [&line[..at], new, &line[end..]].concat();
                    assert_eq!(
                        HistoryEvent::parse(&line).ok(),
                        serde_json::from_str(&line).ok(),
                        "{line}"
                    );
                }
            }
        }
    }
}
