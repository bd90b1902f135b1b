//! What the stores have in common: the operations on one key.

use swelkie_checkers::canonical;
use swelkie_protocol::ErrorCode;
use swelkie_protocol::text::short;

use super::request::{Request, ServiceReply, malformed, unsupported};

/// An operation on one key. Values are JSON texts as their authors wrote them.
pub(super) struct KeyOperation<'a> {
    /// The key's canonical text: equal JSON values are equal keys.
    pub key: String,
    /// What is done to it.
    pub action: KeyAction<'a>,
}

/// What is done to a key.
pub(super) enum KeyAction<'a> {
    Read,
    Write {
        value: &'a str,
    },
    Cas {
        from: &'a str,
        to: &'a str,
        /// Whether a key that is not there is created.
        create: bool,
    },
}

/// What an action does to a key in a certain state.
pub(super) struct Transition<'v> {
    /// The answer it gets there.
    pub answer: ServiceReply<'v>,
    /// The value it gives the key, if it gives it one.
    pub value: Option<&'v str>,
}

impl<'a> KeyOperation<'a> {
    /// The operation a request asks `service` for.
    ///
    /// # Errors
    /// With the answer, if the type is unknown, or the key is missing or malformed.
    pub fn of(
        service: &str,
        request: &Request<'a>,
    ) -> Result<KeyOperation<'a>, ServiceReply<'static>> {
        let kind = request.kind()?;
        let action = match &*kind {
            "read" => KeyAction::Read,
            "write" => KeyAction::Write {
                value: request.value(),
            },
            "cas" => {
                let ((from, to), create) = (request.exchange(), request.creates());
                KeyAction::Cas { from, to, create }
            }
            other => return Err(unsupported(service, "read, write and cas", other)),
        };
        let key = canonical(request.key(&kind)?);
        let key = key.map_err(|error| malformed(format!("`key` cannot be a key: {error}")))?;
        Ok(KeyOperation { key, action })
    }
}

impl<'a> KeyAction<'a> {
    /// What it does to a key whose value is `current`, none if the key is not there.
    pub fn on<'v>(&self, current: Option<&'v str>) -> Transition<'v>
    where
        'a: 'v,
    {
        let refused = |code, story: &str| Transition {
            answer: ServiceReply::Refused(code, story.to_owned()),
            value: None,
        };
        let absent = || refused(ErrorCode::KeyDoesNotExist, "key does not exist");
        match (self, current) {
            (KeyAction::Read, Some(value)) => Transition {
                answer: ServiceReply::Value(value),
                value: None,
            },
            (KeyAction::Write { value }, _) => Transition {
                answer: ServiceReply::Done("write_ok"),
                value: Some(value),
            },
            (KeyAction::Cas { from, to, .. }, Some(value)) if same(value, from) => Transition {
                answer: ServiceReply::Done("cas_ok"),
                value: Some(to),
            },
            (KeyAction::Cas { from, .. }, Some(value)) => {
                let (value, from) = (short(value), short(from));
                let story = format!("current value {value} is not {from}");
                refused(ErrorCode::PreconditionFailed, &story)
            }
            (
                KeyAction::Cas {
                    to, create: true, ..
                },
                None,
            ) => Transition {
                answer: ServiceReply::Done("cas_ok"),
                value: Some(to),
            },
            (KeyAction::Read | KeyAction::Cas { .. }, None) => absent(),
        }
    }
}

/// Whether two JSON texts are the same value.
pub(super) fn same(one: &str, other: &str) -> bool {
    one == other
        || matches!((canonical(one), canonical(other)), (Ok(one), Ok(other)) if one == other)
}
