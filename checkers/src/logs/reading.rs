//! What the values of operations say, in JSON.
//!
//! ```text
//!   send    [["send","9",4]]        ─► [["send","9",[17,4]]]         at offset 17
//!   poll    [["poll",{"9":12}]]     ─► [["poll",{"9":[[12,1],[13,2]]}]]
//!   assign  ["9","8"]               ─► {"9":12,"8":0}, the offsets to go on with
//!   assign  {"9":0}                 the client starts there, whatever it has seen
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde::de::{Deserializer, Error, IgnoredAny};
use serde_json::value::RawValue;

use crate::elements::{Element, Elements};
use crate::history::Value;

/// A key, numbered in the order of first sight.
pub(super) type Key = u32;

/// The offsets and messages that a poll returned, by key. Null stands for an empty list.
pub type Shown<'a> = BTreeMap<String, Option<Vec<(i64, &'a RawValue)>>>;

/// The reason why an operation cannot be checked.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("its argument is missing")]
    MissingArgument,
    #[error("its value is missing")]
    MissingValue,
    #[error("its result names a different message")]
    OtherMessage,
    #[error("{message} was sent once before; messages of a key must differ")]
    DuplicateSend { message: String },
}

/// A message at its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogEntry {
    pub key: Key,
    pub offset: i64,
    pub message: Element,
    /// The operation that got to know it.
    pub operation: u32,
}

/// Reads values and remembers every entry in them.
#[derive(Default)]
pub(super) struct PollReader {
    pub messages: Elements,
    pub entries: Vec<LogEntry>,
    keys: Vec<String>,
    numbers: FxHashMap<String, Key>,
}

/// What a client reads from now on.
pub(super) struct Assignment {
    next: BTreeMap<Key, i64>,
    /// Whether it goes on where it was, for keys it had.
    goes_on: bool,
}

impl Assignment {
    pub fn apply<T>(self, next: &mut BTreeMap<Key, i64>, last: &mut FxHashMap<Key, T>) {
        let before = std::mem::replace(next, self.next);
        if !self.goes_on {
            last.clear();
            return;
        }
        last.retain(|key, _| next.contains_key(key));
        for (key, offset) in next {
            *offset = before.get(key).copied().unwrap_or(*offset);
        }
    }
}

impl PollReader {
    pub fn key(&self, key: Key) -> String {
        swelkie_protocol::text::short(&self.keys[key as usize])
    }

    /// What an operation sends.
    pub fn sent(&mut self, input: &Value) -> Result<(Key, Element), ReadError> {
        let ((_, key, message),): ((IgnoredAny, Name, &RawValue),) = parse(input)?;
        Ok((self.number(&key.0), self.element(message)?))
    }

    /// Where it was stored.
    pub fn acknowledged(
        &mut self,
        operation: usize,
        output: &Value,
    ) -> Result<LogEntry, ReadError> {
        let ((_, key, (offset, message)),): ((IgnoredAny, Name, (i64, &RawValue)),) =
            parse(output)?;
        let entry = LogEntry {
            key: self.number(&key.0),
            offset,
            message: self.element(message)?,
            operation: operation as u32,
        };
        self.entries.push(entry);
        Ok(entry)
    }

    /// What a poll showed; it stays in `entries`.
    pub fn poll(&mut self, operation: usize, output: &Value) -> Result<(), ReadError> {
        let ((_, shown),): ((IgnoredAny, Option<Shown>),) = parse(output)?;
        for (key, entries) in shown.unwrap_or_default() {
            let key = self.number(&key);
            for (offset, message) in entries.unwrap_or_default() {
                let message = self.element(message)?;
                let operation = operation as u32;
                self.entries.push(LogEntry {
                    key,
                    offset,
                    message,
                    operation,
                });
            }
        }
        Ok(())
    }

    /// Where the entries of an operation stand in `entries`.
    pub fn entries_of(&self, operation: usize) -> Range<usize> {
        let place = |operation: usize| {
            self.entries
                .partition_point(|one| (one.operation as usize) < operation)
        };
        place(operation)..place(operation + 1)
    }

    /// What a client assigns itself, and where it goes on.
    pub fn assigned(&mut self, input: &Value, output: &Value) -> Result<Assignment, ReadError> {
        let Value::Json(text) = input else {
            return Err(ReadError::MissingArgument);
        };
        let goes_on = !text.starts_with('{');
        let offsets = match output {
            Value::Json(text) if text.starts_with('{') => output,
            _ => input,
        };
        let next: BTreeMap<String, i64> = match offsets {
            Value::Json(text) if text.starts_with('{') => parse(offsets)?,
            _ => {
                let keys: Vec<Name> = parse(offsets)?;
                keys.into_iter()
                    .map(|key| (key.0.into_owned(), 0))
                    .collect()
            }
        };
        let next = next
            .into_iter()
            .map(|(key, offset)| (self.number(&key), offset));
        let next = next.collect();
        Ok(Assignment { next, goes_on })
    }

    fn number(&mut self, key: &str) -> Key {
        if let Some(&number) = self.numbers.get(key) {
            return number;
        }
        let number = self.keys.len() as Key;
        self.keys.push(key.to_owned());
        self.numbers.insert(key.to_owned(), number);
        number
    }

    fn element(&mut self, message: &RawValue) -> Result<Element, ReadError> {
        Ok(self.messages.intern(message.get())?)
    }
}

fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Result<T, ReadError> {
    match value {
        Value::Json(text) => Ok(serde_json::from_str(text)?),
        _ => Err(ReadError::MissingValue),
    }
}

/// A key, a string or a number.
struct Name<'a>(Cow<'a, str>);

impl<'de: 'a, 'a> Deserialize<'de> for Name<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get();
        if text.starts_with('"') {
            let name: Cow<str> = serde_json::from_str(text).map_err(D::Error::custom)?;
            return Ok(Name(Cow::Owned(name.into_owned())));
        }
        Ok(Name(Cow::Borrowed(text)))
    }
}
