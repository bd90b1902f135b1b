//! Parsing of service requests and formatting of replies.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::json::present;
use swelkie_protocol::text::short;
use swelkie_protocol::{Body, ErrorCode};

/// The unparsed fields of a service request. As in Maelstrom, a missing `msg_id`, `key`, `value`,
/// `from` or `to` is treated as null.
#[derive(Deserialize)]
pub(super) struct Request<'a> {
    #[serde(rename = "type", borrow, default, deserialize_with = "present")]
    kind: Option<&'a RawValue>,
    #[serde(borrow, default)]
    msg_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    key: Option<&'a RawValue>,
    #[serde(borrow, default)]
    value: Option<&'a RawValue>,
    #[serde(borrow, default)]
    from: Option<&'a RawValue>,
    #[serde(borrow, default)]
    to: Option<&'a RawValue>,
    #[serde(borrow, default)]
    create_if_not_exists: Option<&'a RawValue>,
}

/// Parses a request and passes it to `serve`, turning any error into an error reply.
pub(super) fn respond(
    body: &Body,
    serve: impl FnOnce(&Request) -> Result<Body, ServiceReply<'static>>,
) -> Body {
    match body.parse::<Request>() {
        Ok(request) => serve(&request).unwrap_or_else(|error| request.reply(&error)),
        // Parsing fails if a field is repeated. The engine has removed repeated fields, unless they
        // spell their name with different escapes.
        Err(error) => malformed(error.to_string()).body(None),
    }
}

/// A service's reply, before it is addressed to a request.
pub(super) enum ServiceReply<'v> {
    /// `read_ok` with this JSON text as its value.
    Value(&'v str),
    /// `ts_ok` with this timestamp.
    Timestamp(u64),
    /// A reply of this type with no other fields.
    Ack(&'static str),
    /// An error with its code and text.
    Error(ErrorCode, String),
}

impl<'a> Request<'a> {
    /// Returns the request's `type`.
    ///
    /// # Errors
    /// Returns the error reply if `type` is missing or not a string.
    pub(super) fn kind(&self) -> Result<Cow<'a, str>, ServiceReply<'static>> {
        let Some(kind) = self.kind else {
            return Err(malformed("`type` is missing".to_owned()));
        };
        serde_json::from_str(kind.get()).map_err(|_| {
            let found = short(kind.get());
            malformed(format!("`type` must be a string, found {found}"))
        })
    }

    /// Returns the request's `key` as JSON text.
    pub(super) fn key(&self) -> &'a str {
        text_or_null(self.key)
    }

    /// Returns the `value` of a write.
    pub(super) fn value(&self) -> &'a str {
        text_or_null(self.value)
    }

    /// Returns the `from` and `to` of a `cas`.
    pub(crate) fn cas_values(&self) -> (&'a str, &'a str) {
        (text_or_null(self.from), text_or_null(self.to))
    }

    /// Returns `true` if `create_if_not_exists` is present and neither null nor false.
    pub(crate) fn creates_key(&self) -> bool {
        self.create_if_not_exists
            .is_some_and(|create| create.get() != "false")
    }

    /// Formats the body of a reply to this request.
    pub(super) fn reply(&self, reply: &ServiceReply) -> Body {
        reply.body(self.msg_id)
    }
}

/// Creates a `malformed-request` error.
pub(super) fn malformed(text: String) -> ServiceReply<'static> {
    ServiceReply::Error(ErrorCode::MalformedRequest, text)
}

/// Creates a `not-supported` error for a request of type `kind`.
pub(super) fn unsupported(service: &str, supported: &str, kind: &str) -> ServiceReply<'static> {
    let text = format!("{service} supports {supported}, not {}", short(kind));
    ServiceReply::Error(ErrorCode::NotSupported, text)
}

impl ServiceReply<'_> {
    /// Formats the reply as a message body. `msg_id` is that of the request, if it has one.
    fn body(&self, msg_id: Option<&RawValue>) -> Body {
        #[derive(Serialize)]
        struct Error<'a> {
            r#type: &'static str,
            code: u64,
            text: &'a str,
        }

        let body = match self {
            ServiceReply::Value(value) => {
                raw_body(format!(r#"{{"type":"read_ok","value":{value}}}"#))
            }
            ServiceReply::Timestamp(ts) => raw_body(format!(r#"{{"type":"ts_ok","ts":{ts}}}"#)),
            ServiceReply::Ack(kind) => raw_body(format!(r#"{{"type":"{kind}"}}"#)),
            ServiceReply::Error(code, text) => Body::encode(&Error {
                r#type: "error",
                code: code.code(),
                text,
            }),
        };

        body.with_field("in_reply_to", text_or_null(msg_id))
    }
}

fn text_or_null(value: Option<&RawValue>) -> &str {
    value.map_or("null", RawValue::get)
}

fn raw_body(text: String) -> Body {
    Body::from_json(text.into())
}
