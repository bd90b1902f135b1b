//! The fields of a request or reply that the analysis needs.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::canonical;
use swelkie_protocol::ErrorCode;
use swelkie_store::journal::SentMessage;

/// The identity of a request: its sender and its `msg_id`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct RequestId {
    pub sender: String,
    pub msg_id: i64,
}

/// A request, or the reply to one.
pub(super) struct RpcMessage {
    /// The message itself, or the request that it replies to.
    pub request: RequestId,
    /// The recipient of that request.
    pub server: String,
    pub is_reply: bool,
    /// The message type.
    pub kind: String,
    /// The key, as canonical JSON.
    pub key: Option<String>,
    /// The value that is written or was read, as canonical JSON.
    pub value: Option<String>,
    /// The value that a `cas` expects, as canonical JSON.
    pub from: Option<String>,
    /// `true` for the error that a key does not exist.
    pub is_not_found: bool,
}

#[derive(Deserialize)]
struct BodyFields<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    msg_id: Option<i64>,
    in_reply_to: Option<i64>,
    #[serde(borrow)]
    code: Option<&'a RawValue>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(borrow)]
    from: Option<&'a RawValue>,
    #[serde(borrow)]
    to: Option<&'a RawValue>,
}

impl RpcMessage {
    /// Returns `None` if the body is missing or malformed, or is neither a request nor a reply.
    pub(super) fn parse(message: &SentMessage, is_for_service: bool) -> Option<RpcMessage> {
        let mut body: BodyFields =
            serde_json::from_str(str::from_utf8(message.body?).ok()?).ok()?;
        // A service answers a request even if the request has a leftover `in_reply_to`.
        if is_for_service && body.kind != "error" && !body.kind.ends_with("_ok") {
            body.in_reply_to = None;
        }

        let (sender, server, msg_id) = match body.in_reply_to {
            Some(msg_id) => (&message.dest, &message.src, msg_id),
            None => (&message.src, &message.dest, body.msg_id?),
        };
        Some(RpcMessage {
            request: RequestId {
                sender: sender.to_string(),
                msg_id,
            },
            server: server.to_string(),
            is_reply: body.in_reply_to.is_some(),
            kind: body.kind.into_owned(),
            key: body.key.map(canonical_text),
            // A cas has its new value in `to`.
            value: body.to.or(body.value).map(canonical_text),
            from: body.from.map(canonical_text),
            is_not_found: body.code.is_some_and(|code| {
                serde_json::from_str(code.get()).ok() == Some(ErrorCode::KeyDoesNotExist.code())
            }),
        })
    }
}

/// Returns `json` in canonical form, because services compare keys and values regardless of their
/// formatting.
fn canonical_text(json: &RawValue) -> String {
    canonical(json.get()).unwrap_or_else(|_| json.to_string())
}
