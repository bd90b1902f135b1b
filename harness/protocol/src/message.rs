//! Messages, message bodies and error codes of the Maelstrom protocol.
//!
//! A message is `{"src": string, "dest": string, "body": object}` on one line. A [`Body`] holds the
//! JSON text instead of a parsed value, so numbers keep their precision and unknown keys survive.

use std::borrow::Cow;
use std::fmt;

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// The id of a node, client or service, such as `n0`, `c3` or `lin-kv`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(CompactString);

/// The end of the id of every *adapter*, which speaks this protocol for a server that does not. No
/// node may have such an id.
const ADAPTER_SUFFIX: &str = "-adapter";

impl NodeId {
    /// Returns the id as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the id of the adapter of the server that has this id, such as `n0-adapter`.
    #[must_use]
    #[doc(hidden)]
    pub fn adapter(&self) -> NodeId {
        NodeId::from(format!("{self}{ADAPTER_SUFFIX}"))
    }

    /// Returns the id of the server for which `name` speaks, if `name` is the id of an adapter.
    #[must_use]
    #[doc(hidden)]
    pub fn server_of(name: &str) -> Option<&str> {
        name.strip_suffix(ADAPTER_SUFFIX)
    }

    /// Returns `true` if `name` is the id of a client: `c` and a number.
    #[must_use]
    pub fn is_client(name: &str) -> bool {
        name.strip_prefix('c').is_some_and(|digits| {
            !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
        })
    }

    /// Returns the id as a file name, with path separators and other special characters percent-encoded.
    #[must_use]
    #[doc(hidden)]
    pub fn file_name(&self) -> String {
        let mut file = String::new();
        for (index, character) in self.0.char_indices() {
            // A leading dot would make the file hidden, or refer to a parent directory.
            let is_safe = character.is_alphanumeric()
                || matches!(character, '-' | '_')
                || (character == '.' && index > 0);
            if is_safe {
                file.push(character);
            } else {
                for byte in character.to_string().bytes() {
                    file += &format!("%{byte:02X}");
                }
            }
        }
        file
    }
}

impl From<&str> for NodeId {
    fn from(name: &str) -> Self {
        NodeId(name.into())
    }
}

impl From<String> for NodeId {
    fn from(name: String) -> Self {
        NodeId(name.into())
    }
}

impl std::borrow::Borrow<str> for NodeId {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// The body of a message: the text of one JSON object. Cloning is cheap.
#[derive(Clone, PartialEq, Eq)]
pub struct Body(Bytes);

impl Body {
    /// Wraps `text`, which the caller must have validated to be one JSON object.
    #[must_use]
    #[doc(hidden)]
    pub fn from_json(text: Bytes) -> Body {
        debug_assert!(text.first() == Some(&b'{') && text.last() == Some(&b'}'));
        Body(text)
    }

    /// Concatenates `pieces`, which must form one JSON object. This avoids serializing text twice.
    #[must_use]
    #[doc(hidden)]
    pub fn concat(pieces: &[&str]) -> Body {
        Body::from_json(pieces.concat().into())
    }

    /// Serializes a struct or a map.
    ///
    /// # Panics
    /// Panics if `value` does not serialize to a JSON object.
    pub fn encode(value: &(impl Serialize + ?Sized)) -> Body {
        Body(encode_object(value).into())
    }

    /// Serializes `value` and appends an integer field, such as `msg_id` or `in_reply_to`.
    ///
    /// # Panics
    /// Panics if `value` does not serialize to a JSON object.
    #[doc(hidden)]
    pub fn encode_with(value: &(impl Serialize + ?Sized), field: &str, number: &str) -> Body {
        let mut text = encode_object(value);
        splice(&mut text, field, number);
        Body(text.into())
    }

    /// Returns a copy with one more field. `json` is the field's value as JSON text.
    #[must_use]
    #[doc(hidden)]
    pub fn with_field(&self, field: &str, json: &str) -> Body {
        let added_length = field.len() + json.len() + r#","":"#.len();
        let mut text = Vec::with_capacity(self.0.len() + added_length);
        text.extend_from_slice(&self.0);
        splice(&mut text, field, json);
        Body(text.into())
    }

    /// Removes the whitespace between tokens, and all but the last of each repeated field, as
    /// Maelstrom does with the messages that it passes on. The body must be on one line.
    #[must_use]
    #[doc(hidden)]
    pub fn compact(self) -> Body {
        Body(crate::compact::compact(self.0))
    }

    /// Replaces line breaks with spaces, because a message must fit on one line.
    ///
    /// The value is unchanged, as JSON allows raw line breaks only as whitespace.
    #[must_use]
    #[doc(hidden)]
    pub fn on_one_line(self) -> Body {
        if memchr::memchr2(b'\n', b'\r', &self.0).is_none() {
            return self;
        }

        let bytes = self.0.iter().map(|&byte| match byte {
            b'\n' | b'\r' => b' ',
            other => other,
        });
        Body(bytes.collect())
    }

    /// Returns the JSON text.
    #[must_use]
    #[doc(hidden)]
    pub fn as_bytes(&self) -> &Bytes {
        &self.0
    }

    /// Returns the length of the JSON text in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Always returns `false`, because the shortest body is `{}`.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Deserializes the body, borrowing from it where possible.
    ///
    /// # Errors
    /// Returns an error if the body does not match `T`.
    pub fn parse<'a, T: Deserialize<'a>>(&'a self) -> serde_json::Result<T> {
        serde_json::from_str(self.text())
    }

    /// Returns the JSON text, or an empty string if it is not valid UTF-8.
    #[must_use]
    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }

    /// Parses the fields that all message types share.
    ///
    /// # Errors
    /// Returns an error if `type` is present and is not a string.
    pub fn header(&self) -> serde_json::Result<Header<'_>> {
        self.parse()
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.0))
    }
}

fn encode_object(value: &(impl Serialize + ?Sized)) -> Vec<u8> {
    let text = serde_json::to_vec(value).expect("a message body is serializable");
    assert!(
        text.first() == Some(&b'{'),
        "a message body is a JSON object, got {}",
        String::from_utf8_lossy(&text)
    );
    text
}

/// Adds `"field":json` before the closing brace.
fn splice(text: &mut Vec<u8>, field: &str, json: &str) {
    // Reopen the object: remove the closing brace and the whitespace around it.
    while text.last() != Some(&b'}') {
        text.pop();
    }
    text.pop();
    while text.last().is_some_and(u8::is_ascii_whitespace) {
        text.pop();
    }

    if text.last() != Some(&b'{') {
        text.push(b',');
    }
    text.push(b'"');
    text.extend_from_slice(field.as_bytes());
    text.extend_from_slice(b"\":");
    text.extend_from_slice(json.as_bytes());
    text.push(b'}');
}

/// The fields that all message types share.
///
/// The ids are raw values because nodes put arbitrary JSON there, including null and strings.
#[derive(Debug, Deserialize, serde::Serialize)]
pub struct Header<'a> {
    /// The `type` field, or an empty string if it is missing.
    #[serde(rename = "type", borrow, default)]
    pub kind: Cow<'a, str>,
    /// The `msg_id` field, or `None` if it is missing or null.
    #[serde(borrow, default)]
    pub msg_id: Option<&'a RawValue>,
    /// The `in_reply_to` field, or `None` if it is missing or null.
    #[serde(borrow, default)]
    pub in_reply_to: Option<&'a RawValue>,
}

impl Header<'_> {
    /// Returns `in_reply_to` if it is a non-negative integer.
    #[must_use]
    pub fn in_reply_to(&self) -> Option<u64> {
        self.in_reply_to.and_then(|raw| raw.get().parse().ok())
    }
}

/// One message between two endpoints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender.
    pub src: NodeId,
    /// The recipient.
    pub dest: NodeId,
    /// The payload.
    pub body: Body,
}

/// The code of a Maelstrom `error` reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ErrorCode {
    /// 0: the request timed out. Indefinite.
    Timeout,
    /// 1: the destination does not exist.
    NodeNotFound,
    /// 10: the request type is not supported.
    NotSupported,
    /// 11: the request cannot be served now, but may succeed later.
    TemporarilyUnavailable,
    /// 12: the request does not have the expected shape.
    MalformedRequest,
    /// 13: internal error. Indefinite.
    Crash,
    /// 14: a general failure; the operation did not take place.
    Abort,
    /// 20: the key does not exist.
    KeyDoesNotExist,
    /// 21: the key exists already.
    KeyAlreadyExists,
    /// 22: the state is not what the request expected.
    PreconditionFailed,
    /// 30: the transaction was aborted.
    TxnConflict,
    /// Any other code. Codes from 1000 are application-defined. Indefinite.
    Other(u64),
}

impl ErrorCode {
    /// Returns the numeric code.
    #[must_use]
    pub fn code(self) -> u64 {
        match self {
            ErrorCode::Timeout => 0,
            ErrorCode::NodeNotFound => 1,
            ErrorCode::NotSupported => 10,
            ErrorCode::TemporarilyUnavailable => 11,
            ErrorCode::MalformedRequest => 12,
            ErrorCode::Crash => 13,
            ErrorCode::Abort => 14,
            ErrorCode::KeyDoesNotExist => 20,
            ErrorCode::KeyAlreadyExists => 21,
            ErrorCode::PreconditionFailed => 22,
            ErrorCode::TxnConflict => 30,
            ErrorCode::Other(code) => code,
        }
    }

    /// Converts a numeric code.
    #[must_use]
    pub fn from_code(code: u64) -> ErrorCode {
        match code {
            0 => ErrorCode::Timeout,
            1 => ErrorCode::NodeNotFound,
            10 => ErrorCode::NotSupported,
            11 => ErrorCode::TemporarilyUnavailable,
            12 => ErrorCode::MalformedRequest,
            13 => ErrorCode::Crash,
            14 => ErrorCode::Abort,
            20 => ErrorCode::KeyDoesNotExist,
            21 => ErrorCode::KeyAlreadyExists,
            22 => ErrorCode::PreconditionFailed,
            30 => ErrorCode::TxnConflict,
            other => ErrorCode::Other(other),
        }
    }

    /// Returns Maelstrom's name for the code, or `other` if it has none.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            ErrorCode::Timeout => "timeout",
            ErrorCode::NodeNotFound => "node-not-found",
            ErrorCode::NotSupported => "not-supported",
            ErrorCode::TemporarilyUnavailable => "temporarily-unavailable",
            ErrorCode::MalformedRequest => "malformed-request",
            ErrorCode::Crash => "crash",
            ErrorCode::Abort => "abort",
            ErrorCode::KeyDoesNotExist => "key-does-not-exist",
            ErrorCode::KeyAlreadyExists => "key-already-exists",
            ErrorCode::PreconditionFailed => "precondition-failed",
            ErrorCode::TxnConflict => "txn-conflict",
            ErrorCode::Other(_) => "other",
        }
    }

    /// Returns `true` if the operation did not and will not take effect.
    #[must_use]
    pub fn is_definite(self) -> bool {
        !matches!(
            self,
            ErrorCode::Timeout | ErrorCode::Crash | ErrorCode::Other(_)
        )
    }
}

/// A cluster member, identified by its index in `node_ids`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Peer(pub u32);

impl Peer {
    /// Returns the index as a `usize`.
    #[must_use]
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn file_name_cannot_escape_its_directory() {
        for (name, file) in [
            ("n0", "n0"),
            ("../x", "%2E.%2Fx"),
            ("a b", "a%20b"),
            ("né.1", "né.1"),
        ] {
            assert_eq!(NodeId::from(name).file_name(), file);
        }
    }

    #[test]
    fn body_preserves_original_text() {
        let text = r#"{"type":"x", "n":12345678901234567890123, "z":1,"a":2}"#;
        let body = Body::from_json(Bytes::from_static(text.as_bytes()));
        assert_eq!(body.as_bytes(), text);
        let with = body.with_field("in_reply_to", "7");
        assert_eq!(
            with.as_bytes(),
            r#"{"type":"x", "n":12345678901234567890123, "z":1,"a":2,"in_reply_to":7}"#
        );
    }

    #[test]
    fn line_breaks_become_spaces() {
        let body = Body::from_json(Bytes::from_static(b"{\n \"a\": 1\r\n}"));
        assert_eq!(body.on_one_line().as_bytes(), "{  \"a\": 1  }");
    }

    #[test]
    fn appends_field_to_empty_object() {
        let body = Body::encode_with(&json!({}), "msg_id", "1");
        assert_eq!(body.as_bytes(), r#"{"msg_id":1}"#);
    }

    #[test]
    fn header_accepts_any_json_as_ids() {
        for (text, reply) in [
            (r#"{"type":"a","in_reply_to":3}"#, Some(3)),
            (r#"{"type":"a","in_reply_to":null,"msg_id":"uuid"}"#, None),
            (r#"{"in_reply_to":"x"}"#, None),
            (r#"{"type":"a","msg_id":0}"#, None),
        ] {
            let body = Body::from_json(Bytes::from_static(text.as_bytes()));
            assert_eq!(body.header().unwrap().in_reply_to(), reply, "{text}");
        }
    }

    #[test]
    fn error_codes_round_trip() {
        for code in 0..40 {
            assert_eq!(ErrorCode::from_code(code).code(), code);
        }
        assert!(ErrorCode::TxnConflict.is_definite());
        assert!(!ErrorCode::Crash.is_definite());
        assert!(!ErrorCode::Other(1000).is_definite());
        assert_eq!(ErrorCode::from_code(22).name(), "precondition-failed");
    }
}
