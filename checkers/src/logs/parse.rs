//! Parses the JSON inputs and outputs of log operations.
//!
//! ```text
//!   send    [["send","9",4]]        ─► [["send","9",[17,4]]]         at offset 17
//!   poll    [["poll",{"9":12}]]     ─► [["poll",{"9":[[12,1],[13,2]]}]]
//!   assign  ["9","8"]               ─► {"9":12,"8":0}, the offsets to resume from
//!   assign  {"9":0}                 seeks to these offsets, regardless of earlier polls
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde::de::{Deserializer, Error, IgnoredAny};
use serde_json::value::RawValue;

use crate::history::Value;
use crate::value_table::{ValueId, ValueTable};

/// An interned key.
pub(super) type Key = u32;

/// The `(offset, value)` pairs that a poll returned, by key. `None` means an empty list.
pub type PollResult<'a> = BTreeMap<String, Option<Vec<(i64, &'a RawValue)>>>;

/// The reason why an operation cannot be checked.
#[derive(Debug, thiserror::Error)]
pub(super) enum ParseError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("its argument is missing")]
    MissingArgument,
    #[error("its value is missing")]
    MissingValue,
    #[error("its result names a different key or value")]
    MismatchedResult,
    #[error("{record} was already sent; the values of a key must be unique")]
    DuplicateSend { record: String },
}

/// An observation of a value at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogEntry {
    pub key: Key,
    pub offset: i64,
    pub value: ValueId,
    /// The operation that made the observation.
    pub operation: u32,
}

/// A parser that interns keys and values, and collects the log entries that it encounters.
#[derive(Default)]
pub(super) struct LogParser {
    pub values: ValueTable,
    pub entries: Vec<LogEntry>,
    keys: Vec<String>,
    key_ids: FxHashMap<String, Key>,
}

/// The keys and offsets that a client consumes after an `assign`.
pub(super) struct Assignment {
    next: BTreeMap<Key, i64>,
    /// `true` if the client keeps its position in keys that were already assigned.
    resumes: bool,
}

impl Assignment {
    pub(super) fn apply<T>(self, next: &mut BTreeMap<Key, i64>, last: &mut FxHashMap<Key, T>) {
        let previous = std::mem::replace(next, self.next);
        if !self.resumes {
            last.clear();
            return;
        }
        last.retain(|key, _| next.contains_key(key));
        for (key, offset) in next {
            *offset = previous.get(key).copied().unwrap_or(*offset);
        }
    }
}

impl LogParser {
    pub(crate) fn key_name(&self, key: Key) -> String {
        swelkie_protocol::text::short(&self.keys[key as usize])
    }

    /// Parses the key and value of a `send`.
    pub(crate) fn parse_send(&mut self, input: &Value) -> Result<(Key, ValueId), ParseError> {
        let ((_, key, value),): ((IgnoredAny, KeyName, &RawValue),) = parse(input)?;
        Ok((self.intern_key(&key.0), self.intern_value(value)?))
    }

    /// Parses the result of a `send` and appends it to `entries`.
    pub(crate) fn parse_send_result(
        &mut self,
        operation: usize,
        output: &Value,
    ) -> Result<LogEntry, ParseError> {
        let ((_, key, (offset, value)),): ((IgnoredAny, KeyName, (i64, &RawValue)),) =
            parse(output)?;
        let entry = LogEntry {
            key: self.intern_key(&key.0),
            offset,
            value: self.intern_value(value)?,
            operation: operation as u32,
        };
        self.entries.push(entry);
        Ok(entry)
    }

    /// Parses the result of a `poll` and appends it to `entries`.
    pub(crate) fn parse_poll(
        &mut self,
        operation: usize,
        output: &Value,
    ) -> Result<(), ParseError> {
        let ((_, polled),): ((IgnoredAny, Option<PollResult>),) = parse(output)?;
        for (key, entries) in polled.unwrap_or_default() {
            let key = self.intern_key(&key);
            for (offset, value) in entries.unwrap_or_default() {
                let value = self.intern_value(value)?;
                let operation = operation as u32;
                self.entries.push(LogEntry {
                    key,
                    offset,
                    value,
                    operation,
                });
            }
        }
        Ok(())
    }

    /// Returns the range of `entries` that `operation` observed.
    pub(crate) fn entries_of(&self, operation: usize) -> Range<usize> {
        let lower_bound = |operation: usize| {
            self.entries
                .partition_point(|entry| (entry.operation as usize) < operation)
        };
        lower_bound(operation)..lower_bound(operation + 1)
    }

    /// Parses an `assign`.
    pub(crate) fn parse_assign(
        &mut self,
        input: &Value,
        output: &Value,
    ) -> Result<Assignment, ParseError> {
        let Value::Json(text) = input else {
            return Err(ParseError::MissingArgument);
        };
        let resumes = !text.starts_with('{');
        let offsets = match output {
            Value::Json(text) if text.starts_with('{') => output,
            _ => input,
        };
        let next: BTreeMap<String, i64> = match offsets {
            Value::Json(text) if text.starts_with('{') => parse(offsets)?,
            _ => {
                let keys: Vec<KeyName> = parse(offsets)?;
                keys.into_iter()
                    .map(|key| (key.0.into_owned(), 0))
                    .collect()
            }
        };
        let next = next
            .into_iter()
            .map(|(key, offset)| (self.intern_key(&key), offset));
        let next = next.collect();
        Ok(Assignment { next, resumes })
    }

    fn intern_key(&mut self, key: &str) -> Key {
        if let Some(&id) = self.key_ids.get(key) {
            return id;
        }
        let id = self.keys.len() as Key;
        self.keys.push(key.to_owned());
        self.key_ids.insert(key.to_owned(), id);
        id
    }

    fn intern_value(&mut self, value: &RawValue) -> Result<ValueId, ParseError> {
        Ok(self.values.intern(value.get())?)
    }
}

fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Result<T, ParseError> {
    match value {
        Value::Json(text) => Ok(serde_json::from_str(text)?),
        _ => Err(ParseError::MissingValue),
    }
}

/// A key, given as a JSON string or number.
struct KeyName<'a>(Cow<'a, str>);

impl<'de: 'a, 'a> Deserialize<'de> for KeyName<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get();
        if text.starts_with('"') {
            let name: Cow<str> = serde_json::from_str(text).map_err(D::Error::custom)?;
            return Ok(KeyName(Cow::Owned(name.into_owned())));
        }
        Ok(KeyName(Cow::Borrowed(text)))
    }
}
