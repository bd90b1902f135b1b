//! Detects copies of a message without knowing the nodes' protocol.
//!
//! Two bodies are copies if they have the same fields, in any order, except for `msg_id`. Replies
//! are never copies, because all acknowledgments look alike.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde_json::value::RawValue;
use swelkie_protocol::json::Str;

/// Returns a hash that is equal for copies of a body, or `None` for a reply, an error or a
/// malformed body.
pub(super) fn fingerprint(body: &[u8]) -> Option<u64> {
    let mut fields: BTreeMap<Str, &RawValue> = serde_json::from_slice(body).ok()?;

    let is_reply = fields
        .get("in_reply_to")
        .is_some_and(|id| id.get() != "null");
    let kind = fields.get("type").map_or(r#""""#, |kind| kind.get());
    let Str(kind) = serde_json::from_str(kind).ok()?;
    if is_reply || kind == "error" {
        return None;
    }

    fields.remove("msg_id");
    let fields: Vec<_> = fields
        .iter()
        .map(|(name, value)| (name, value.get()))
        .collect();
    Some(BuildHasherDefault::<DefaultHasher>::new().hash_one(fields))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn are_copies(left: &str, right: &str) -> bool {
        fingerprint(left.as_bytes()) == fingerprint(right.as_bytes())
    }

    #[test]
    fn ignores_field_order_and_msg_id() {
        let original = r#"{"type":"tell","message":3,"to":["n1","n2"]}"#;
        assert!(are_copies(
            original,
            r#"{"msg_id":7, "to":["n1","n2"],"message":3 ,"type":"tell"}"#
        ));
        for other in [
            r#"{"type":"tell","message":4,"to":["n1","n2"]}"#,
            r#"{"type":"tell","message":3,"to":["n2","n1"]}"#,
            r#"{"type":"tell","message":3,"to":["n1","n2"],"hops":1}"#,
        ] {
            assert!(!are_copies(original, other), "{other}");
        }
    }

    #[test]
    fn replies_and_errors_have_no_fingerprint() {
        for body in [
            r#"{"type":"tell_ok","in_reply_to":4}"#,
            r#"{"type":"error","code":11,"text":"not now"}"#,
        ] {
            assert_eq!(fingerprint(body.as_bytes()), None, "{body}");
        }
        assert!(fingerprint(br#"{"type":"tell","in_reply_to":null}"#).is_some());
    }
}
