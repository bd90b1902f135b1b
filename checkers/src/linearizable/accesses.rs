//! Parses the operations of a history into register accesses.

use serde_json::value::RawValue;

use super::register::{Access, Call, INITIAL};
use crate::diagram::{completion_position, invocation_position};
use crate::history::{History, Operation, Outcome, Value};
use crate::index::Index;
use crate::kinds::CauseKind;
use crate::value_table::{ValueId, ValueTable};
use crate::verdict::Findings;

/// The JSON of a key that does not exist.
const NULL: &str = "null";

/// The key, as JSON, that is used for a history of a single register without keys.
const NO_KEY: &str = "null";

/// An operation on one key.
#[derive(Clone, Debug)]
pub(super) struct KeyAccess {
    pub key: ValueId,
    operation: u32,
    pub call: Call,
    /// `true` if the operation failed with an error that reveals something about the value.
    pub rejected: bool,
}

impl KeyAccess {
    /// Returns the index in [`History::operations`].
    pub(super) fn operation(&self) -> usize {
        self.operation as usize
    }
}

/// A write or cas that definitely failed.
pub(super) struct FailedWrite {
    /// The index in [`History::operations`].
    pub operation: usize,
    /// The call that the operation would be if it had succeeded.
    pub call: Call,
}

/// An operation is not a read, write or cas with a value of the expected shape.
struct Malformed;

/// The register accesses of a history.
pub(super) struct Accesses {
    /// The accesses, ordered by key and then by invocation.
    entries: Vec<KeyAccess>,
    /// The interned JSON of the keys.
    pub keys: ValueTable,
    /// The interned JSON of the values.
    pub values: ValueTable,
    /// The indices of the operations that could not be parsed.
    pub malformed: Findings<usize>,
}

impl Accesses {
    /// Parses a history whose registers start with the JSON value `initial`.
    pub(super) fn parse(history: &History, initial: &str) -> Accesses {
        let mut accesses = Accesses::empty(initial, history.operations.len());
        let completion_ranks = history.completion_ranks();
        for (index, operation) in history.operations.iter().enumerate() {
            match accesses.parse_operation(operation) {
                Ok(Some((key, access))) => accesses.entries.push(KeyAccess {
                    key,
                    operation: index as u32,
                    rejected: operation.outcome == Outcome::Fail,
                    call: to_call(operation, access, completion_ranks[index]),
                }),
                // The operation neither changes nor reveals a value.
                Ok(None) => {}
                Err(Malformed) => accesses.malformed.push(index),
            }
        }
        accesses.group_by_key();
        accesses
    }

    /// Creates a collection in which only the JSON value `initial` is interned, as [`INITIAL`].
    fn empty(initial: &str, capacity: usize) -> Accesses {
        let mut values = ValueTable::default();
        let initial_id = values.intern(initial).expect("the initial value is JSON");
        assert_eq!(initial_id, INITIAL);

        Accesses {
            entries: Vec::with_capacity(capacity),
            keys: ValueTable::default(),
            values,
            malformed: Findings::default(),
        }
    }

    /// Sorts the entries by key. The sort is stable, so each key stays in invocation order.
    fn group_by_key(&mut self) {
        // Check first, because a stable sort allocates even if the entries are already sorted.
        if !self.entries.is_sorted_by_key(|entry| entry.key) {
            self.entries.sort_by_key(|entry| entry.key);
        }
    }

    /// Returns the accesses of each key, in invocation order.
    pub(super) fn by_key(&self) -> impl Iterator<Item = &[KeyAccess]> {
        self.entries.chunk_by(|entry, next| entry.key == next.key)
    }

    /// Returns the JSON text of a key, or `None` in a history of a single register.
    pub(super) fn key_name(&self, key: ValueId) -> Option<&str> {
        let text = self.keys.text(key);
        (text != NO_KEY).then_some(text)
    }

    /// Returns the failed operations that tried to write `value` to `key`, in completion order.
    ///
    /// These are parsed on demand, because they are needed only to explain a violation.
    pub(super) fn failed_writes(
        &self,
        history: &History,
        key: ValueId,
        value: ValueId,
    ) -> Vec<FailedWrite> {
        let mut writes = Vec::new();
        for (rank, (index, operation)) in history.completed().enumerate() {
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
        let (key_text, argument) = split_key(operation.f, &operation.input).ok()?;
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

    /// Parses an operation into a key and an access, or `None` if it neither changes nor reveals
    /// the value.
    fn parse_operation(
        &mut self,
        operation: &Operation,
    ) -> Result<Option<(ValueId, Access)>, Malformed> {
        let (key, argument) = split_key(operation.f, &operation.input)?;
        let access = match operation.f {
            "read" => self.parse_read(operation)?,
            "write" if operation.outcome == Outcome::Fail => None,
            "write" => Some(Access::Write(self.intern_value(argument)?)),
            "cas" => self.parse_cas(operation, argument)?,
            _ => return Err(Malformed),
        };

        let Some(access) = access else {
            return Ok(None);
        };
        let key = self.keys.intern(key).map_err(|_| Malformed)?;
        Ok(Some((key, access)))
    }

    fn parse_read(&mut self, read: &Operation) -> Result<Option<Access>, Malformed> {
        let value = match (read.outcome, read.cause_kind()) {
            (Outcome::Ok, _) => split_key(read.f, &read.output)?.1,
            (Outcome::Fail, Some(CauseKind::KeyDoesNotExist)) => NULL,
            _ => return Ok(None),
        };
        Ok(Some(Access::Read(self.intern_value(value)?)))
    }

    fn parse_cas(&mut self, cas: &Operation, argument: &str) -> Result<Option<Access>, Malformed> {
        let (from, to) = split_pair(argument).ok_or(Malformed)?;
        let expected = self.intern_value(from)?;
        if cas.outcome != Outcome::Fail {
            return Ok(Some(Access::Cas(expected, self.intern_value(to)?)));
        }

        Ok(match cas.cause_kind() {
            Some(CauseKind::PreconditionFailed) => Some(Access::FailedCas(expected)),
            Some(CauseKind::KeyDoesNotExist) => Some(Access::Read(self.intern_value(NULL)?)),
            _ => None,
        })
    }

    fn intern_value(&mut self, json: &str) -> Result<ValueId, Malformed> {
        self.values.intern(json).map_err(|_| Malformed)
    }
}

/// Places `access` in real time. `completion_rank` is the index of `operation` in
/// [`History::completions`], if it has completed.
fn to_call(operation: &Operation, access: Access, completion_rank: Option<Index>) -> Call {
    // An `info` operation may take effect after its completion, so its call stays open.
    let end = match operation.outcome {
        Outcome::Info => None,
        _ => completion_rank.map(|rank| completion_position(rank.get())),
    };
    Call {
        operation: access,
        begin: invocation_position(operation),
        end,
    }
}

/// Splits `[7,3]` or `[7,[3,4]]` into the key and the argument. In a history of a single register
/// there is no key (`3` or `[3,4]`), and the result has [`NO_KEY`].
fn split_key<'a>(f: &str, value: &'a Value) -> Result<(&'a str, &'a str), Malformed> {
    let Value::Json(text) = value else {
        return Err(Malformed);
    };
    match split_pair(text) {
        // The argument of a cas is a pair itself.
        Some((key, argument)) if f != "cas" || argument.starts_with('[') => Ok((key, argument)),
        _ => Ok((NO_KEY, text)),
    }
}

/// Splits a JSON array of two elements into the JSON text of each.
fn split_pair(text: &str) -> Option<(&str, &str)> {
    // A first element that is an integer needs no JSON parser. If the array has more than two
    // elements, `second` is invalid JSON and the caller fails to parse it.
    if let Some(rest) = text.strip_prefix('[')
        && let Some(contents) = rest.strip_suffix(']')
        && let Some((first, second)) = contents.split_once(',')
        && !first.is_empty()
        && first.bytes().all(|byte| byte.is_ascii_digit())
    {
        return Some((first, second));
    }

    let (first, second): (&RawValue, &RawValue) = serde_json::from_str(text).ok()?;
    Some((first.get(), second.get()))
}
