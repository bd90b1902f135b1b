//! What a service is asked, and how it answers.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::json::present;
use swelkie_protocol::text::short;
use swelkie_protocol::{Body, ErrorCode};

/// The fields services know, as the node wrote them. A key that is null is there; of all
/// that has a value, what is missing is null.
#[derive(Deserialize)]
pub(super) struct Request<'a> {
    #[serde(rename = "type", borrow, default, deserialize_with = "present")]
    kind: Option<&'a RawValue>,
    #[serde(borrow, default)]
    msg_id: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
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

/// Reads a request and lets `serve` answer it.
pub(super) fn respond(
    body: &Body,
    serve: impl FnOnce(&Request) -> Result<Body, ServiceReply<'static>>,
) -> Body {
    match body.parse::<Request>() {
        Ok(request) => serve(&request).unwrap_or_else(|refused| request.reply(&refused)),
        Err(error) => {
            // A field is there twice; the type or the id may be one of them.
            let header = body.header().ok();
            malformed(error.to_string()).body(header.and_then(|header| header.msg_id))
        }
    }
}

/// What a service answers.
pub(super) enum ServiceReply<'v> {
    /// `read_ok` with this JSON text as its value.
    Value(&'v str),
    /// `ts_ok` with this timestamp.
    Timestamp(u64),
    /// A reply of this type and no more.
    Done(&'static str),
    /// An error with its story.
    Refused(ErrorCode, String),
}

impl<'a> Request<'a> {
    /// Its type.
    ///
    /// # Errors
    /// With the answer, if it is missing or not a string.
    pub fn kind(&self) -> Result<Cow<'a, str>, ServiceReply<'static>> {
        let Some(kind) = self.kind else {
            return Err(malformed("`type` is missing".to_owned()));
        };
        let string = serde_json::from_str::<String>(kind.get());
        let string = string.map_err(|_| malformed(format!("`type` is {}", short(kind.get()))));
        string.map(Cow::Owned)
    }

    /// The key that this type of request is about, as JSON text.
    ///
    /// # Errors
    /// With the answer, if it is missing.
    pub fn key(&self, kind: &str) -> Result<&'a str, ServiceReply<'static>> {
        let missing = || malformed(format!("a {kind} wants `key`, which is missing"));
        self.key.map(RawValue::get).ok_or_else(missing)
    }

    /// What a write gives the key.
    pub fn value(&self) -> &'a str {
        self.value.map_or("null", RawValue::get)
    }

    /// What a cas expects, and what it gives the key.
    pub fn exchange(&self) -> (&'a str, &'a str) {
        let text = |value: Option<&'a RawValue>| value.map_or("null", RawValue::get);
        (text(self.from), text(self.to))
    }

    /// Whether a cas creates a key that is not there: `create_if_not_exists` is neither
    /// missing, null nor false.
    pub fn creates(&self) -> bool {
        self.create_if_not_exists
            .is_some_and(|create| create.get() != "false")
    }

    /// The reply that gives this answer to this request.
    pub fn reply(&self, answer: &ServiceReply) -> Body {
        answer.body(self.msg_id)
    }
}

/// The answer to a request that cannot be understood.
pub(super) fn malformed(story: String) -> ServiceReply<'static> {
    ServiceReply::Refused(ErrorCode::MalformedRequest, story)
}

/// The answer to a request of a type the service does not know.
pub(super) fn unsupported(service: &str, knows: &str, kind: &str) -> ServiceReply<'static> {
    let story = format!("{service} answers {knows}, not {}", short(kind));
    ServiceReply::Refused(ErrorCode::NotSupported, story)
}

impl ServiceReply<'_> {
    fn body(&self, msg_id: Option<&RawValue>) -> Body {
        #[derive(Serialize)]
        struct Error<'a> {
            r#type: &'static str,
            code: u64,
            text: &'a str,
        }
        let body = match self {
            ServiceReply::Value(value) => plain(format!(r#"{{"type":"read_ok","value":{value}}}"#)),
            ServiceReply::Timestamp(ts) => plain(format!(r#"{{"type":"ts_ok","ts":{ts}}}"#)),
            ServiceReply::Done(kind) => plain(format!(r#"{{"type":"{kind}"}}"#)),
            ServiceReply::Refused(code, text) => Body::encode(&Error {
                r#type: "error",
                code: code.code(),
                text,
            }),
        };
        match msg_id {
            Some(id) => body.with_field("in_reply_to", id.get()),
            None => body,
        }
    }
}

fn plain(text: String) -> Body {
    Body::from_json(text.into())
}
