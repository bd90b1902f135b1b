//! Parses the JSON inputs and outputs of log operations.
//!
//! ```text
//!   send    [["send","9",4]]        ─► [["send","9",[17,4]]]         at offset 17
//!   poll    [["poll",{"9":12}]]     ─► [["poll",{"9":[[12,1],[13,2]]}]]
//!   assign  ["9","8"]               ─► {"9":11}, the committed offsets
//!   assign  {"9":0}                 seeks to these offsets, regardless of earlier polls
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde::de::{Deserializer, Error, IgnoredAny};
use serde_json::value::RawValue;
use swelkie_protocol::text::short;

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

/// A value in the log of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Record {
    pub key: Key,
    pub value: ValueId,
}

/// An observation of a value at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogEntry {
    pub key: Key,
    pub offset: i64,
    pub value: ValueId,
    operation: u32,
}

impl LogEntry {
    pub(super) fn new(record: Record, offset: i64, operation: usize) -> LogEntry {
        LogEntry {
            key: record.key,
            offset,
            value: record.value,
            operation: operation as u32,
        }
    }

    pub(super) fn record(&self) -> Record {
        Record {
            key: self.key,
            value: self.value,
        }
    }

    /// Returns the index of the operation that made the observation.
    pub(super) fn operation(&self) -> usize {
        self.operation as usize
    }
}

/// The keys and offsets that a client consumes after an `assign`.
pub(super) struct Assignment {
    pub offsets: BTreeMap<Key, i64>,
    /// `true` if the client keeps its position in keys that were already assigned.
    pub resumes: bool,
}

/// A parser that interns keys and values, and collects the log entries that it encounters.
#[derive(Default)]
pub(super) struct LogParser {
    /// The observed entries, ordered by operation.
    pub entries: Vec<LogEntry>,
    values: ValueTable,
    keys: Vec<String>,
    key_ids: FxHashMap<String, Key>,
}

impl LogParser {
    pub(super) fn key_name(&self, key: Key) -> String {
        short(&self.keys[key as usize])
    }

    pub(super) fn key_json(&self, key: Key) -> String {
        serde_json::Value::from(self.keys[key as usize].as_str()).to_string()
    }

    pub(super) fn value_text(&self, value: ValueId) -> String {
        short(self.values.text(value))
    }

    /// Describes a record, for example `value 4 of key 9`.
    pub(super) fn describe_record(&self, record: Record) -> String {
        format!(
            "value {} of key {}",
            self.value_text(record.value),
            self.key_name(record.key)
        )
    }

    /// Parses the key and value of a `send`.
    pub(super) fn parse_send(&mut self, input: &Value) -> Result<Record, ParseError> {
        let ((_, key, value),): ((IgnoredAny, KeyName, &RawValue),) = parse(input)?;
        Ok(Record {
            key: self.intern_key(&key.0),
            value: self.intern_value(value)?,
        })
    }

    /// Parses the result of a `send` and appends it to `entries`.
    pub(super) fn parse_send_result(
        &mut self,
        operation: usize,
        output: &Value,
    ) -> Result<LogEntry, ParseError> {
        let ((_, key, (offset, value)),): ((IgnoredAny, KeyName, (i64, &RawValue)),) =
            parse(output)?;
        let record = Record {
            key: self.intern_key(&key.0),
            value: self.intern_value(value)?,
        };

        let entry = LogEntry::new(record, offset, operation);
        self.entries.push(entry);
        Ok(entry)
    }

    /// Parses the result of a `poll` and appends it to `entries`.
    pub(super) fn parse_poll(
        &mut self,
        operation: usize,
        output: &Value,
    ) -> Result<(), ParseError> {
        let ((_, polled),): ((IgnoredAny, Option<PollResult>),) = parse(output)?;
        for (name, entries) in polled.unwrap_or_default() {
            let key = self.intern_key(&name);
            for (offset, value) in entries.unwrap_or_default() {
                let record = Record {
                    key,
                    value: self.intern_value(value)?,
                };
                self.entries.push(LogEntry::new(record, offset, operation));
            }
        }
        Ok(())
    }

    /// Returns the entries that `operation` observed.
    pub(super) fn entries_of(&self, operation: usize) -> &[LogEntry] {
        let start = self
            .entries
            .partition_point(|entry| entry.operation() < operation);
        let end = self
            .entries
            .partition_point(|entry| entry.operation() <= operation);
        &self.entries[start..end]
    }

    /// Returns the offsets that a `poll` asked for, or `None` if its `input` lacks them, as it does
    /// in Jepsen's histories.
    pub(super) fn parse_poll_start(&mut self, input: &Value) -> Option<BTreeMap<Key, i64>> {
        let ((_, by_name),): ((IgnoredAny, _),) = parse(input).ok()?;
        Some(self.intern_keys(by_name))
    }

    /// Parses an `assign`. If the input lists keys without offsets, each key starts after its
    /// committed offset in `output`, or at 0 if it has none.
    pub(super) fn parse_assign(
        &mut self,
        input: &Value,
        output: &Value,
    ) -> Result<Assignment, ParseError> {
        if !matches!(input, Value::Json(_)) {
            return Err(ParseError::MissingArgument);
        }

        // Unless the argument gives offsets to seek to, the client keeps its position in the keys
        // that were already assigned.
        let seeks = is_object(input);
        let by_name = if seeks {
            parse(input)?
        } else {
            // In Jepsen's histories, the output only repeats the keys.
            let committed: BTreeMap<String, i64> = parse(output).unwrap_or_default();
            let keys: Vec<KeyName> = parse(input)?;
            keys.into_iter()
                .map(|key| {
                    let name = key.0.into_owned();
                    let start = committed
                        .get(&name)
                        .map_or(0, |last| last.saturating_add(1));
                    (name, start)
                })
                .collect()
        };

        Ok(Assignment {
            offsets: self.intern_keys(by_name),
            resumes: !seeks,
        })
    }

    fn intern_keys(&mut self, by_name: BTreeMap<String, i64>) -> BTreeMap<Key, i64> {
        by_name
            .into_iter()
            .map(|(name, offset)| (self.intern_key(&name), offset))
            .collect()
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

fn is_object(value: &Value) -> bool {
    matches!(value, Value::Json(text) if text.starts_with('{'))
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
