//! Decodes the values in a recorded history into the shapes that the checkers expect.
//!
//! A malformed or ambiguous value is an error, because a guess could produce a false verdict. All
//! JSON passed to this module must be [canonical](swelkie_checkers::canonical).

use std::collections::BTreeMap;

use compact_str::CompactString;
use rustc_hash::FxHashSet;
use swelkie_checkers::logs::PollResult;
use swelkie_checkers::set::Rules;
use swelkie_checkers::transactions::DataType;
use swelkie_checkers::{Operation, ReadTracker, Value, ValueTable};
use swelkie_protocol::text::short;

use crate::json::{items, null_as_empty, tuple};
use crate::{kafka, transactions};

pub use transactions::{ReplyError, RequestError};

/// An error from decoding the value of an event.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The event has no `value` field.
    #[error("`value` is missing")]
    MissingValue,
    /// The value does not have the shape that the operation requires.
    #[error("`value` is {found}; expected {expected}")]
    UnexpectedValue {
        /// An excerpt of the value.
        found: String,
        /// The required shape.
        expected: &'static str,
    },
    /// The event has a `key` field, but the workload has no registers.
    #[error("only lin-kv supports a `key` field")]
    UnsupportedKey,
    /// A completion names a different key than its invocation.
    #[error("the key is {found}; expected {expected}, as in its invocation")]
    KeyMismatch {
        /// The key of the completion.
        found: String,
        /// The key of the invocation.
        expected: String,
    },
    /// Two operations name their keys in different ways.
    #[error(
        "{value} has {layout}, but the first operation has {first}\n\
         help: name keys in one way throughout; if registers hold lists, use a `key` field"
    )]
    MixedKeyLayouts {
        /// An excerpt of the value.
        value: String,
        /// The key layout of this operation.
        layout: &'static str,
        /// The key layout of the first operation.
        first: &'static str,
    },
    /// A transaction is malformed.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// A transaction's result does not match its invocation.
    #[error("{0}; expected the steps of its invocation, with the result of each read")]
    Reply(#[from] ReplyError),
    /// A value cannot be canonicalized.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// The operations of a workload and the shapes of their values.
#[derive(Clone, Copy, Debug)]
pub enum Schema {
    /// `echo` of any value.
    Echo,
    /// `generate`, which returns any value.
    UniqueIds,
    /// Adds of any value, and reads that return a list.
    Set(Rules),
    /// `add` and `read` of integers.
    Counter,
    /// `read`, `write` and `cas`.
    Registers,
    /// `send`, `poll`, `assign` and `crash`.
    Logs,
    /// `txn` with a list of steps.
    Transactions(DataType),
    /// No built-in operations or checks. The verdict depends on the user's own checks.
    Unchecked,
}

impl Schema {
    /// Returns the names of the operations.
    #[must_use]
    pub fn operations(self) -> Vec<&'static str> {
        match self {
            Schema::Echo => vec!["echo"],
            Schema::UniqueIds => vec!["generate"],
            Schema::Set(rules) => vec![rules.add, rules.read],
            Schema::Counter => vec!["add", "read"],
            Schema::Registers => vec!["read", "write", "cas"],
            Schema::Logs => kafka::OPERATIONS.to_vec(),
            Schema::Transactions(_) => vec!["txn"],
            Schema::Unchecked => Vec::new(),
        }
    }

    /// Returns `true` if the workload generates operations and checks their history.
    #[must_use]
    pub fn is_checked(self) -> bool {
        !matches!(self, Schema::Unchecked)
    }

    /// Returns `true` if the data are registers, which can have an initial value.
    #[must_use]
    pub fn has_registers(self) -> bool {
        matches!(
            self,
            Schema::Registers | Schema::Transactions(DataType::Registers)
        )
    }

    /// Returns `true` if an operation tries to change the data.
    #[must_use]
    pub fn is_write(self, operation: &Operation) -> bool {
        match self {
            Schema::Echo | Schema::UniqueIds | Schema::Unchecked => false,
            Schema::Set(_) | Schema::Counter | Schema::Registers => operation.f != "read",
            Schema::Logs => operation.f == "send",
            Schema::Transactions(_) => transactions::has_write(argument(operation)),
        }
    }
}

/// The fields of a history event whose meaning depends on the workload.
#[derive(Clone, Copy, Debug)]
pub struct Fields<'a> {
    /// The `value` field.
    pub value: Option<&'a str>,
    /// The `key` field.
    pub key: Option<&'a str>,
    /// Jepsen's `seek-to-beginning?` flag on an `assign`.
    pub rewind: bool,
}

impl<'a> Fields<'a> {
    fn required(self) -> Result<&'a str, DecodeError> {
        self.value.ok_or(DecodeError::MissingValue)
    }

    fn optional(self) -> &'a str {
        self.value.unwrap_or("null")
    }

    fn expected(self, shape: &'static str) -> DecodeError {
        DecodeError::UnexpectedValue {
            found: short(self.optional()),
            expected: shape,
        }
    }

    fn mismatch(self) -> DecodeError {
        self.expected("the value of its invocation")
    }
}

/// The way in which a register history names its keys. The first operation determines it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KeyLayout {
    Field,
    InValue,
    SingleRegister,
}

impl KeyLayout {
    fn describe(self) -> &'static str {
        match self {
            KeyLayout::Field => "a `key` field",
            KeyLayout::InValue => "a key in its value ([key, value] or [key, [from, to]])",
            KeyLayout::SingleRegister => "no key",
        }
    }
}

/// Decoder for the events of one history, in order.
pub struct Decoder {
    schema: Schema,
    /// The initial value of the registers of transactions, unless it is null.
    initial: Option<CompactString>,
    reads: ReadTracker,
    layout: Option<KeyLayout>,
    /// The key and message of every kafka `send` so far.
    sent: FxHashSet<(CompactString, CompactString)>,
}

impl Decoder {
    /// Creates a decoder. A transaction's read of a register that returns `initial` is decoded
    /// as a read of null.
    #[must_use]
    pub fn new(schema: Schema, initial: Option<&str>) -> Decoder {
        Decoder {
            schema,
            initial: initial.filter(|_| schema.has_registers()).map(Into::into),
            reads: ReadTracker::default(),
            layout: None,
            sent: FxHashSet::default(),
        }
    }

    /// Decodes the argument of an invocation of `f`, one of [`Schema::operations`].
    ///
    /// # Errors
    /// Returns an error if `fields` does not have the shape that `f` requires, or is ambiguous.
    pub fn input(
        &mut self,
        f: &str,
        fields: Fields,
        values: &mut ValueTable,
    ) -> Result<Value, DecodeError> {
        match (self.schema, f) {
            (Schema::Registers, _) => {
                let [key, value] = self.register(f, fields)?;
                if f == "read" && fields.key.is_some() && tuple(value) == Some([key, "null"]) {
                    return Err(fields.expected("null, because `key` already names the key"));
                }
                Ok(pair(key, value))
            }
            _ if fields.key.is_some() => Err(DecodeError::UnsupportedKey),
            (Schema::Echo, _) => fields.required().map(json),
            (Schema::UniqueIds, _) | (Schema::Set(_) | Schema::Counter, "read") => {
                match tuple(fields.optional()) {
                    Some([_, "null"]) => Err(fields.expected("null: this workload has no keys")),
                    _ => Ok(Value::Nothing),
                }
            }
            (Schema::Set(_), _) => interned(fields, values),
            (Schema::Counter, _) => integer(fields),
            (Schema::Logs, "send") => self.send(fields),
            (Schema::Logs, "poll") => {
                let step = tuple(fields.optional()).and_then(|[step]| items(step)?.next());
                if step != Some(r#""poll""#) && fields.optional() != "null" {
                    return Err(fields.expected(r#"[["poll"]]"#));
                }
                Ok(json(fields.optional()))
            }
            (Schema::Logs, "assign") => assignment(fields),
            (Schema::Logs | Schema::Unchecked, _) => Ok(Value::Nothing),
            (Schema::Transactions(data), _) => {
                let steps = null_as_empty(fields.required()?);
                transactions::validate_request(data, steps)?;
                if let Some(initial) = &self.initial
                    && transactions::writes_value(steps, initial)
                {
                    return Err(fields.expected(
                        "no write of the initial value: a read must identify its writer",
                    ));
                }
                Ok(json(steps))
            }
        }
    }

    /// Decodes the result of an operation that completed `ok`.
    ///
    /// # Errors
    /// Returns an error if `fields` has the wrong shape, or does not match the invocation.
    pub fn output(
        &mut self,
        operation: &Operation,
        fields: Fields,
        values: &mut ValueTable,
    ) -> Result<Value, DecodeError> {
        match (self.schema, operation.f) {
            (Schema::Echo, _) => Ok(echoed(argument(operation), fields.required()?)),
            (Schema::UniqueIds, _) => interned(fields, values),
            (Schema::Set(_), "read") => {
                let list = null_as_empty(fields.required()?);
                if !list.starts_with('[') {
                    return Err(fields.expected("a list"));
                }
                let list = values.intern_list(list)?;
                Ok(Value::ReadDiff(self.reads.observe(operation.node, &list)))
            }
            (Schema::Counter, "read") => integer(fields),
            (Schema::Registers, f) => {
                let [key, invoked] = tuple(argument(operation)).expect("decoded as a pair");
                if f != "read" && fields.optional() == "null" {
                    return Ok(Value::Nothing);
                }
                fields.required()?;
                // A completion need not repeat the `key` field.
                let inherited = (self.layout == Some(KeyLayout::Field)).then_some(key);
                let fields = Fields {
                    key: fields.key.or(inherited),
                    ..fields
                };
                match self.register(f, fields)? {
                    [other, _] if other != key => Err(DecodeError::KeyMismatch {
                        found: short(other),
                        expected: short(key),
                    }),
                    [_, value] if f == "read" => Ok(pair(key, value)),
                    [_, value] if value == invoked => Ok(Value::Nothing),
                    _ => Err(fields.mismatch()),
                }
            }
            (Schema::Set(_) | Schema::Counter, f) => {
                if fields.optional() != "null" && self.input(f, fields, values)? != operation.input
                {
                    return Err(fields.mismatch());
                }
                Ok(Value::Nothing)
            }
            (Schema::Logs, "send") => {
                let acknowledged = send_step(fields.required()?).and_then(|(key, entry)| {
                    let [offset, message] = tuple(entry)?;
                    offset.parse::<i64>().is_ok().then_some((key, message))
                });
                if acknowledged != send_step(argument(operation)) {
                    return Err(fields.expected(
                        r#"[["send", key, [offset, message]]] with the key and message of its invocation"#,
                    ));
                }
                Ok(json(fields.optional()))
            }
            (Schema::Logs, "poll") => {
                match serde_json::from_str::<[(&str, Option<PollResult>); 1]>(fields.required()?) {
                    Ok([("poll", _)]) => Ok(json(fields.optional())),
                    _ => Err(fields.expected(r#"[["poll", {key: [[offset, message], …]}]]"#)),
                }
            }
            (Schema::Logs, "assign") if fields.optional() != "null" => assignment(fields),
            (Schema::Logs | Schema::Unchecked, _) => Ok(Value::Nothing),
            (Schema::Transactions(data), _) => {
                let steps = null_as_empty(fields.required()?);
                transactions::validate_reply(data, argument(operation), steps)?;
                Ok(match &self.initial {
                    Some(initial) => json(&transactions::replace_with_null(steps, initial)),
                    None => json(steps),
                })
            }
        }
    }

    /// Returns the key and value of a register operation. A single register has the key null.
    fn register<'a>(&mut self, f: &str, fields: Fields<'a>) -> Result<[&'a str; 2], DecodeError> {
        let raw = if f == "read" {
            fields.optional()
        } else {
            fields.required()?
        };
        let keyed = tuple(raw).filter(|[_, value]| f != "cas" || value.starts_with('['));
        let (layout, [key, value]) = match (fields.key, keyed) {
            (Some(key), _) => (KeyLayout::Field, [key, raw]),
            (None, Some(keyed)) => (KeyLayout::InValue, keyed),
            (None, None) => (KeyLayout::SingleRegister, ["null", raw]),
        };
        if f == "cas" && tuple::<2>(value).is_none() {
            return Err(fields.expected("[from, to] or [key, [from, to]]"));
        }
        let first = *self.layout.get_or_insert(layout);
        if layout != first {
            return Err(DecodeError::MixedKeyLayouts {
                value: short(raw),
                layout: layout.describe(),
                first: first.describe(),
            });
        }
        Ok([key, value])
    }

    fn send(&mut self, fields: Fields) -> Result<Value, DecodeError> {
        let Some((key, message)) = send_step(fields.required()?) else {
            return Err(fields.expected(r#"exactly one step, [["send", key, message]]"#));
        };
        if !self.sent.insert((key.into(), message.into())) {
            return Err(fields.expected("a message that was not sent to this key before"));
        }
        Ok(json(fields.optional()))
    }
}

fn json(text: &str) -> Value {
    Value::Json(text.into())
}

fn pair(key: &str, value: &str) -> Value {
    Value::Json(["[", key, ",", value, "]"].into_iter().collect())
}

fn argument(operation: &Operation) -> &str {
    match &operation.input {
        Value::Json(text) => text,
        _ => "null",
    }
}

fn interned(fields: Fields, values: &mut ValueTable) -> Result<Value, DecodeError> {
    Ok(Value::Interned(values.intern(fields.required()?)?))
}

fn integer(fields: Fields) -> Result<Value, DecodeError> {
    let integer = fields.required()?.parse();
    integer
        .map(Value::Int)
        .map_err(|_| fields.expected("a 64-bit integer"))
}

/// Returns the echoed payload. Maelstrom records the whole `echo_ok` body as the result.
fn echoed(request: &str, result: &str) -> Value {
    if request != result
        && let Ok(body) =
            serde_json::from_str::<BTreeMap<&str, &serde_json::value::RawValue>>(result)
        && body
            .get("type")
            .is_some_and(|kind| kind.get() == r#""echo_ok""#)
        && let Some(payload) = body.get("echo")
    {
        return json(payload.get());
    }
    json(result)
}

/// Returns a log's key without quotes. `9` and `"9"` are one key, as JSON objects have string keys.
fn log_key(key: &str) -> Option<&str> {
    match key.as_bytes() {
        [b'"', ..] => Some(&key[1..key.len() - 1]),
        [b'-' | b'0'..=b'9', ..] => Some(key),
        _ => None,
    }
}

/// Returns the key and value of `[["send", key, value]]`.
fn send_step(steps: &str) -> Option<(&str, &str)> {
    let [step] = tuple(steps)?;
    let [name, key, value] = tuple(step)?;
    (name == r#""send""#).then_some((log_key(key)?, value))
}

/// Decodes a list of keys, or an object with the offset at which to start each key.
fn assignment(fields: Fields) -> Result<Value, DecodeError> {
    let value = null_as_empty(fields.required()?);
    let keys: Option<Vec<&str>> = items(value).and_then(|keys| keys.map(log_key).collect());
    match keys {
        Some(mut keys) if fields.rewind => {
            keys.sort_unstable();
            let offsets: Vec<String> = keys.iter().map(|key| format!("\"{key}\":0")).collect();
            Ok(json(&format!("{{{}}}", offsets.join(","))))
        }
        None if serde_json::from_str::<BTreeMap<String, i64>>(value).is_err() => {
            Err(fields.expected("a list of keys or an object of offsets"))
        }
        _ => Ok(json(value)),
    }
}
