//! The single-key operations that all key-value services share.

use swelkie_checkers::canonical;
use swelkie_protocol::ErrorCode;
use swelkie_protocol::text::short;

use super::request::{Request, ServiceReply, malformed, unsupported};

/// The types of the requests that a key-value service supports.
pub(super) const REQUEST_TYPES: &[&str] = &["read", "write", "cas"];

/// An operation on one key. Values are JSON text, in which numbers are as the node wrote them.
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
    /// Returns the error reply if the type is missing or unknown, or if the key is nested too
    /// deeply.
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
                let (from, to) = request.cas_values();
                let create = request.creates_key();
                KeyAction::Cas { from, to, create }
            }
            other => return Err(unsupported(service, "read, write and cas", other)),
        };

        let key = canonical(request.key())
            .map_err(|error| malformed(format!("invalid `key`: {error}")))?;
        Ok(KeyOperation { key, action })
    }
}

impl<'a> KeyAction<'a> {
    /// Applies the action to a key's `current` value, which is `None` if the key does not exist.
    pub(super) fn apply<'v>(&self, current: Option<&'v str>) -> Transition<'v>
    where
        'a: 'v,
    {
        match (self, current) {
            (KeyAction::Read, Some(value)) => Transition::unchanged(ServiceReply::Value(value)),
            (KeyAction::Write { value }, _) => Transition::written("write_ok", value),
            (KeyAction::Cas { from, to, .. }, Some(value)) if json_equal(value, from) => {
                Transition::written("cas_ok", to)
            }
            (KeyAction::Cas { from, .. }, Some(value)) => {
                let text = format!("current value {} is not {}", short(value), short(from));
                Transition::unchanged(ServiceReply::Error(ErrorCode::PreconditionFailed, text))
            }
            (KeyAction::Cas { to, create, .. }, None) if *create => {
                Transition::written("cas_ok", to)
            }
            (KeyAction::Read | KeyAction::Cas { .. }, None) => {
                let text = "key does not exist".to_owned();
                Transition::unchanged(ServiceReply::Error(ErrorCode::KeyDoesNotExist, text))
            }
        }
    }
}

impl<'v> Transition<'v> {
    fn unchanged(reply: ServiceReply<'v>) -> Transition<'v> {
        Transition { reply, value: None }
    }

    /// Returns the transition that writes `value` and replies with the type `acknowledgment`.
    fn written(acknowledgment: &'static str, value: &'v str) -> Transition<'v> {
        Transition {
            reply: ServiceReply::Ack(acknowledgment),
            value: Some(value),
        }
    }
}

/// Returns `true` if two JSON texts represent the same value.
pub(super) fn json_equal(left: &str, right: &str) -> bool {
    left == right
        || matches!((canonical(left), canonical(right)), (Ok(left), Ok(right)) if left == right)
}
