//! Converts the `kafka` operations that a schedule file lists into invocations.
//!
//! Any list of operations must be safe to check, because `swelkie shrink` removes arbitrary ones.
//! The checker assumes that a client reads each log from its start or from a committed offset, and
//! leaves no gaps. A schedule therefore chooses only the keys that a client reads, and never the
//! offsets.

use std::collections::BTreeSet;

use serde_json::json;
use swelkie_checkers::Value;

use super::{ASSIGN, Kafka, Offsets, invocation, parse, parse_poll, parse_send, poll};
use crate::keys::Write;
use crate::script::{AdoptError, natural};
use crate::workload::Invocation;

const EXPECTED_SEND: &str =
    r#"`[["send", "9", 4]]`, with natural numbers and a message that is new for its key"#;
const EXPECTED_POLL: &str = r#"`[["poll", {"9": 0}]]`, with an offset for each key"#;
const EXPECTED_ASSIGN: &str = r#"a list of keys, such as `["8", "9"]`"#;

impl Kafka {
    pub(super) fn adopt_send(&mut self, value: &str) -> Result<Invocation, AdoptError> {
        match parse_write(value) {
            Some(write) if self.adopted.insert((write.key, write.value)) => Ok(self.send(write)),
            _ => Err(AdoptError::invalid_value(value, EXPECTED_SEND)),
        }
    }

    /// Returns a poll of all keys that are assigned to `process`, from the offsets that it has
    /// reached. Any other key in `value` is first assigned to it at offset 0, as after a failed
    /// `assign`.
    pub(super) fn adopt_poll(
        &mut self,
        value: &str,
        process: u64,
    ) -> Result<Invocation, AdoptError> {
        let listed = parse_poll::<Offsets>(&Value::Json(value.into()))
            .filter(|offsets| offsets.keys().all(|key| is_key(key)))
            .ok_or_else(|| AdoptError::invalid_value(value, EXPECTED_POLL))?;

        let next = self.clients.entry(process).or_default();
        for key in listed.into_keys() {
            next.entry(key).or_insert(0);
        }
        Ok(poll(next))
    }
}

pub(super) fn adopt_assign(value: &str) -> Result<Invocation, AdoptError> {
    let keys = parse::<BTreeSet<String>>(&Value::Json(value.into()))
        .filter(|keys| keys.iter().all(|key| is_key(key)))
        .ok_or_else(|| AdoptError::invalid_value(value, EXPECTED_ASSIGN))?;
    Ok(invocation(ASSIGN, &json!(keys)))
}

fn parse_write(value: &str) -> Option<Write> {
    let value = Value::Json(value.into());
    let (key, message) = parse_send::<u32>(&value)?;
    Some(Write {
        key: natural(key)?,
        value: message.into(),
    })
}

fn is_key(text: &str) -> bool {
    natural(text).is_some()
}
