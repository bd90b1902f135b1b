//! Conversion between messages and lines of JSON.

use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, Message, NodeId};

/// One line of input or output. Other top-level keys are ignored.
#[derive(Serialize, Deserialize)]
struct Envelope<'a> {
    src: NodeId,
    dest: NodeId,
    #[serde(borrow)]
    body: &'a RawValue,
}

/// Parses one line of input.
pub(super) fn read(line: &[u8]) -> serde_json::Result<Message> {
    let Envelope { src, dest, body } = serde_json::from_slice(line)?;
    if !body.get().starts_with('{') {
        return Err(serde_json::Error::custom("the body is not an object"));
    }
    let body = Body::from_json(Bytes::copy_from_slice(body.get().as_bytes()));
    Ok(Message { src, dest, body })
}

/// Appends a message to `output` as one line. `body` must not contain a newline.
pub(super) fn write(src: NodeId, dest: NodeId, body: &Body, output: &mut Vec<u8>) {
    let body = body.parse().expect("a body is JSON");
    serde_json::to_writer(&mut *output, &Envelope { src, dest, body }).expect("writing to memory");
    output.push(b'\n');
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(line: &str) -> Option<(String, String, String)> {
        let message = read(line.as_bytes()).ok()?;
        let body = String::from_utf8(message.body.as_bytes().to_vec()).unwrap();
        Some((message.src.to_string(), message.dest.to_string(), body))
    }

    #[test]
    fn key_order_whitespace_and_unknown_keys_are_accepted() {
        for body in [
            "{}",
            r#"{"type":"a","n":[1, 2]}"#,
            r#"{"a":{"b":"}"}}"#,
            r#"{"a":"\\\"}"}"#,
        ] {
            let expected = Some(("c1".to_owned(), "n1".to_owned(), body.to_owned()));
            for line in [
                format!(r#"{{"id":7,"src":"c1","dest":"n1","body":{body}}}"#),
                format!(r#"{{"src":"c1","dest":"n1","body":{body}}}"#),
                format!(r#"{{"src":"c1","dest":"n1","body":{body},"x":{{}}}}"#),
                format!(r#"{{"src":"c1","dest":"n1","body":{body},"x":2}}"#),
                format!(
                    r#" {{"body" : {body} , "dest":"n1", "src":"\u00631","id":18446744073709551615}} "#
                ),
            ] {
                assert_eq!(parts(&line), expected, "{line}");
            }
        }
    }

    #[test]
    fn rejects_malformed_lines() {
        for line in [
            "",
            "{}",
            "null",
            r#"{"src":"c1","dest":"n1","body":{}"#,
            r#"{"src":"c1","dest":"n1","body":[]}"#,
            r#"{"src":"c1","dest":"n1","body":{}}}"#,
            r#"{"src":"c1","dest":"n1","body":{}}{"src":"c1","dest":"n1","body":{}}"#,
            r#"{"src":"c1","dest":7,"body":{}}"#,
            r#"{"src":"c1,"dest":"n1","body":{}}"#,
            r#"{"id":,"src":"c1","dest":"n1","body":{}}"#,
        ] {
            assert_eq!(parts(line), None, "{line}");
        }
    }
}
