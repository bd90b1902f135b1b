//! The single-key operations that all key-value services share.

use swelkie_checkers::canonical;
use swelkie_protocol::ErrorCode;
use swelkie_protocol::text::short;

use super::request::{Request, ServiceReply, malformed, unsupported};

/// An operation on one key. Values are JSON text, exactly as the node wrote them.
pub(super) struct KeyOperation<'a> {
    /// The key as canonical JSON, so that equal values are equal keys.
    pub key: String,
    /// The operation to apply.
    pub action: KeyAction<'a>,
}

/// A read, write or compare-and-set.
pub(super) enum KeyAction<'a> {
    Read,
    Write {
        value: &'a str,
    },
    Cas {
        from: &'a str,
        to: &'a str,
        /// `true` to create the key if it does not exist.
        create: bool,
    },
}

/// The result of applying a [`KeyAction`] to a key's current value.
pub(super) struct Transition<'v> {
    /// The reply to send.
    pub reply: ServiceReply<'v>,
    /// The key's new value, if the action writes one.
    pub value: Option<&'v str>,
}

impl<'a> KeyOperation<'a> {
    /// Parses a request to `service`.
    ///
    /// # Errors
    /// Returns the error reply if the type is unknown, or the key is missing or malformed.
    pub(super) fn parse(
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
                let ((from, to), create) = (request.cas_values(), request.creates_key());
                KeyAction::Cas { from, to, create }
            }
            other => return Err(unsupported(service, "read, write and cas", other)),
        };
        let key = canonical(request.key(&kind)?);
        let key = key.map_err(|error| malformed(format!("invalid `key`: {error}")))?;
        Ok(KeyOperation { key, action })
    }
}

impl<'a> KeyAction<'a> {
    /// Applies the action to a key's `current` value, which is `None` if the key does not exist.
    pub(super) fn apply<'v>(&self, current: Option<&'v str>) -> Transition<'v>
    where
        'a: 'v,
    {
        let error = |code, text: &str| Transition {
            reply: ServiceReply::Error(code, text.to_owned()),
            value: None,
        };
        let absent = || error(ErrorCode::KeyDoesNotExist, "key does not exist");
        match (self, current) {
            (KeyAction::Read, Some(value)) => Transition {
                reply: ServiceReply::Value(value),
                value: None,
            },
            (KeyAction::Write { value }, _) => Transition {
                reply: ServiceReply::Ack("write_ok"),
                value: Some(value),
            },
            (KeyAction::Cas { from, to, .. }, Some(value)) if json_equal(value, from) => {
                Transition {
                    reply: ServiceReply::Ack("cas_ok"),
                    value: Some(to),
                }
            }
            (KeyAction::Cas { from, .. }, Some(value)) => {
                let (value, from) = (short(value), short(from));
                let text = format!("current value {value} is not {from}");
                error(ErrorCode::PreconditionFailed, &text)
            }
            (
                KeyAction::Cas {
                    to, create: true, ..
                },
                None,
            ) => Transition {
                reply: ServiceReply::Ack("cas_ok"),
                value: Some(to),
            },
            (KeyAction::Read | KeyAction::Cas { .. }, None) => absent(),
        }
    }
}

/// Returns `true` if two JSON texts represent the same value.
pub(super) fn json_equal(left: &str, right: &str) -> bool {
    left == right
        || matches!((canonical(left), canonical(right)), (Ok(left), Ok(right)) if left == right)
}
