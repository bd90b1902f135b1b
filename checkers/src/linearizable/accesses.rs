//! Parses the operations of a history into register accesses.

use serde_json::value::RawValue;

use super::chains::INITIAL;
use super::models::Access;
use super::{Call, Position};
use crate::history::{History, Operation, Outcome, Value};
use crate::value_table::{ValueId, ValueTable};
use crate::verdict::Findings;

/// The errors that reveal something about a register's value: codes 20 and 22.
pub(super) const KEY_DOES_NOT_EXIST: &str = "key-does-not-exist";
const PRECONDITION_FAILED: &str = "precondition-failed";

/// The key, as JSON, that is used for a history of a single register without keys.
pub(super) const NO_KEY: &str = "null";

/// An operation on one key.
#[derive(Clone, Debug)]
pub(super) struct KeyAccess {
    pub key: ValueId,
    /// The index in [`History::operations`].
    pub operation: u32,
    pub call: Call<Access>,
    /// `true` if the operation failed with an error that reveals something about the value.
    pub rejected: bool,
}

/// A write or cas that definitely failed.
pub(super) struct FailedWrite {
    /// The index in [`History::operations`].
    pub operation: usize,
    /// The call that the operation would be if it had succeeded.
    pub call: Call<Access>,
}

/// The register accesses of a history.
pub(super) struct Accesses {
    /// The accesses, in invocation order until the checker sorts them by key.
    pub entries: Vec<KeyAccess>,
    /// The interned JSON of the keys and of the values.
    pub keys: ValueTable,
    pub values: ValueTable,
    /// The indices of the operations that could not be parsed.
    pub malformed: Findings<usize>,
}

impl Accesses {
    /// Parses a history whose registers start with the JSON value `initial`.
    pub(super) fn parse(history: &History, initial: &str) -> Accesses {
        let mut accesses = Accesses {
            entries: Vec::with_capacity(history.operations.len()),
            keys: ValueTable::default(),
            values: ValueTable::default(),
            malformed: Findings::default(),
        };
        let initial = accesses
            .values
            .intern(initial)
            .expect("the initial value is JSON");
        assert_eq!(initial, INITIAL);
        let mut completions = vec![None; history.operations.len()];
        for (rank, &index) in (0..).zip(&history.completions) {
            completions[index] = Some(completion_position(rank));
        }
        for (index, operation) in history.operations.iter().enumerate() {
            match accesses.parse_operation(operation) {
                Some(None) => {}
                Some(Some((key, access))) => accesses.entries.push(KeyAccess {
                    key,
                    operation: index as u32,
                    rejected: operation.outcome == Outcome::Fail,
                    call: Call {
                        operation: access,
                        begin: invocation_position(operation),
                        end: completions[index].filter(|_| operation.outcome != Outcome::Info),
                    },
                }),
                None => accesses.malformed.push(index),
            }
        }
        accesses
    }

    /// Returns the failed operations that tried to write `value` to `key`, in completion order.
    ///
    /// Only evidence needs them, so they are not parsed in advance.
    pub(super) fn failed_writes(
        &self,
        history: &History,
        key: ValueId,
        value: ValueId,
    ) -> Vec<FailedWrite> {
        let mut writes = Vec::new();
        for (rank, (index, operation)) in (0..).zip(history.completed()) {
            if operation.outcome == Outcome::Fail
                && let Some(access) = self.attempted_write(operation, key, value)
            {
                writes.push(FailedWrite {
                    operation: index,
                    call: Call {
                        operation: access,
                        begin: invocation_position(operation),
                        end: Some(completion_position(rank)),
                    },
                });
            }
        }
        writes
    }

    /// Returns the access of `operation` if it tries to change `key` to `value`.
    fn attempted_write(
        &self,
        operation: &Operation,
        key: ValueId,
        value: ValueId,
    ) -> Option<Access> {
        let (key_text, argument) = split_key(operation.f, &operation.input)?;
        if key_text != self.keys.text(key) {
            return None;
        }
        let value_text = self.values.text(value);
        match operation.f {
            "write" if argument == value_text => Some(Access::Write(value)),
            "cas" => {
                let (from, to) = split_pair(argument)?;
                if to != value_text || from == to {
                    return None;
                }
                Some(Access::Cas(self.values.find(from)?, value))
            }
            _ => None,
        }
    }

    /// Parses an operation into a key and an access.
    ///
    /// Returns `None` if the operation is malformed, and `Some(None)` if it neither changes nor
    /// reveals the value.
    fn parse_operation(&mut self, operation: &Operation) -> Option<Option<(ValueId, Access)>> {
        let failed_with = |kinds: &[&str]| {
            let cause = operation.cause.as_ref();
            cause.is_some_and(|cause| kinds.contains(&&*cause.kind))
        };
        let succeeded = operation.outcome == Outcome::Ok;
        let failed = operation.outcome == Outcome::Fail;
        let (key, argument) = split_key(operation.f, &operation.input)?;
        let access = match operation.f {
            "read" if succeeded => {
                let (_, value) = split_key(operation.f, &operation.output)?;
                Access::Read(self.values.intern(value).ok()?)
            }
            "read" if failed && failed_with(&[KEY_DOES_NOT_EXIST]) => {
                Access::Read(self.values.intern("null").ok()?)
            }
            "read" => return Some(None),
            "write" if failed => return Some(None),
            "write" => Access::Write(self.values.intern(argument).ok()?),
            "cas" => {
                let (from, to) = split_pair(argument)?;
                let from = self.values.intern(from).ok()?;
                match failed {
                    // A missing key reads as null, so this error does not imply that the value was
                    // different from the expected one.
                    true if self.values.text(from) == "null"
                        && failed_with(&[KEY_DOES_NOT_EXIST]) =>
                    {
                        return Some(None);
                    }
                    true if failed_with(&[KEY_DOES_NOT_EXIST, PRECONDITION_FAILED]) => {
                        Access::FailedCas(from)
                    }
                    true => return Some(None),
                    false => Access::Cas(from, self.values.intern(to).ok()?),
                }
            }
            _ => return None,
        };
        Some(Some((self.keys.intern(key).ok()?, access)))
    }
}

/// Invocations have even positions and completions odd ones. Position 0 is the initial value.
fn invocation_position(operation: &Operation) -> Position {
    2 * operation.prior_completions as Position + 2
}

/// Returns the position of the completion with index `rank` in [`History::completions`].
fn completion_position(rank: Position) -> Position {
    2 * rank + 3
}

/// Splits `[7,3]` or `[7,[3,4]]` into the key and the argument. In a history of a single register
/// there is no key (`3` or `[3,4]`), and the result has [`NO_KEY`].
fn split_key<'a>(f: &str, value: &'a Value) -> Option<(&'a str, &'a str)> {
    let Value::Json(text) = value else {
        return None;
    };
    let pair = split_pair(text).filter(|(_, second)| f != "cas" || second.starts_with('['));
    pair.or(Some((NO_KEY, text)))
}

/// Splits a JSON array of two elements into the JSON text of each.
fn split_pair(text: &str) -> Option<(&str, &str)> {
    let contents = text
        .strip_prefix('[')
        .and_then(|text| text.strip_suffix(']'));
    let at_comma = contents.and_then(|contents| contents.split_once(','));
    if let Some((first, second)) = at_comma
        && first.bytes().all(|byte| byte.is_ascii_digit())
        && !first.is_empty()
    {
        // If the array has more elements, `second` is invalid JSON and the caller fails to parse
        // it.
        return Some((first, second));
    }
    let (first, second): (&RawValue, &RawValue) = serde_json::from_str(text).ok()?;
    Some((first.get(), second.get()))
}
