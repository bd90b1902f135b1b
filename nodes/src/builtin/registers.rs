//! The key-value state machine of the `lin-kv` workload: `read`, `write` and `cas`.

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, ErrorCode};

use crate::requests::present;
use crate::values::canonical;

/// A map of registers. Keys and values are stored as canonical JSON, so they compare as strings.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registers(FxHashMap<String, String>);

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(borrow, default, deserialize_with = "present")]
    key: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    value: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    from: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    to: Option<&'a RawValue>,
}

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Reply<'a> {
    ReadOk { value: &'a RawValue },
    WriteOk,
    CasOk,
    Error { code: u64, text: &'a str },
}

impl Registers {
    /// Applies a request and returns the reply, without `in_reply_to`.
    pub(crate) fn apply(&mut self, request: &Body) -> Body {
        let Ok(request) = request.parse::<Request>() else {
            let text = "expected a request with a `type`";
            return error_reply(ErrorCode::MalformedRequest, text);
        };
        let Some(key) = request.key.map(|key| canonical(key.get())) else {
            return error_reply(ErrorCode::MalformedRequest, "expected a field `key`");
        };

        match (request.kind, self.0.get(&key)) {
            ("write", _) => {
                self.0.insert(key, canonical_or_null(request.value));
                Body::encode(&Reply::WriteOk)
            }
            ("read" | "cas", None) => {
                error_reply(ErrorCode::KeyDoesNotExist, "there is no such key")
            }
            ("read", Some(current)) => {
                let value = serde_json::from_str(current).expect("a register holds JSON");
                Body::encode(&Reply::ReadOk { value })
            }
            ("cas", Some(current)) if *current != canonical_or_null(request.from) => {
                error_reply(ErrorCode::PreconditionFailed, "unexpected current value")
            }
            ("cas", Some(_)) => {
                self.0.insert(key, canonical_or_null(request.to));
                Body::encode(&Reply::CasOk)
            }
            _ => error_reply(ErrorCode::NotSupported, "expected read, write or cas"),
        }
    }
}

/// Returns the canonical text of a field. A missing field counts as null.
fn canonical_or_null(field: Option<&RawValue>) -> String {
    canonical(field.map_or("null", RawValue::get))
}

/// Returns an error reply without `in_reply_to`.
pub(crate) fn error_reply(code: ErrorCode, text: &str) -> Body {
    let code = code.code();
    Body::encode(&Reply::Error { code, text })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_values_as_canonical_json() {
        let mut registers = Registers::default();
        for (request, expected) in [
            (r#"{"type":"read","key":1}"#, r#""code":20"#),
            (r#"{"type":"cas","key":1,"from":2,"to":3}"#, r#""code":20"#),
            (
                r#"{"type":"write","key":1,"value":{"a":1, "b":2}}"#,
                "write_ok",
            ),
            (r#"{"type":"cas","key":1,"from":3,"to":4}"#, r#""code":22"#),
            (
                r#"{"type":"cas","key":1,"from":{"b":2,"a":1},"to":4}"#,
                "cas_ok",
            ),
            (
                r#"{"type":"read","key":1}"#,
                r#"{"type":"read_ok","value":4}"#,
            ),
            (r#"{"type":"read","key":"1"}"#, r#""code":20"#),
            (r#"{"type":"read"}"#, r#""code":12"#),
            (r#"{"type":"add","key":1}"#, r#""code":10"#),
        ] {
            let reply = registers.apply(&Body::from_json(request.as_bytes().into()));
            assert!(
                format!("{reply:?}").contains(expected),
                "{request}: {reply:?}"
            );
        }
    }
}
