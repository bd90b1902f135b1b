//! Decodes the values in a recorded history into the shapes that the checkers expect.
//!
//! A malformed or ambiguous value is an error, because a guess could produce a false verdict. All
//! JSON passed to this module must be [canonical](swelkie_checkers::canonical).

use std::collections::BTreeMap;

use compact_str::CompactString;
use rustc_hash::FxHashSet;
use serde_json::value::RawValue;
use swelkie_checkers::bank::{self, Balances, Transfer};
use swelkie_checkers::logs::PollResult;
use swelkie_checkers::set::Rules;
use swelkie_checkers::transactions::DataType;
use swelkie_checkers::{Operation, ReadTracker, Value, ValueTable, queue};
use swelkie_protocol::text::short;

use crate::json::{items, null_as_empty, tuple};
use crate::{kafka, steps};

pub use crate::steps::{ReplyError, RequestError};

const BALANCES: &str = r#"an integer for each account, such as {"0": 60, "1": 40}"#;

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
    /// The event has a `key` field, but the decoder is for a single object.
    #[error("this event has a `key` field, but earlier events have none")]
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
///
/// Other crates call its methods instead of matching on it, so that a new variant needs no change
/// there.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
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
    /// `transfer` between accounts, and `read` of all balances.
    Bank,
    /// `enqueue` and `dequeue` of any value but null, and `drain`, which returns a list.
    Queue,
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
            Schema::Bank => vec![bank::TRANSFER, bank::READ],
            Schema::Queue => vec![queue::ENQUEUE, queue::DEQUEUE, queue::DRAIN],
            Schema::Unchecked => Vec::new(),
        }
    }

    /// Returns `true` if another tool records operations named `f` that say nothing about the data.
    #[must_use]
    pub fn ignores(self, f: &str) -> bool {
        // Jepsen's kafka test logs the state of the brokers before its final polls.
        self.has_logs() && f == "debug-topic-partitions"
    }

    /// Returns `true` if an `ok` completion with this `value`, which need not be canonical, has no
    /// result and is therefore indeterminate.
    ///
    /// Maelstrom ends a kafka history with such polls. They are not empty polls, which would claim
    /// that the logs have no further messages.
    #[must_use]
    pub fn lacks_result(self, f: &str, value: &str) -> bool {
        self.has_logs()
            && f == kafka::POLL
            && matches!(
                serde_json::from_str::<[[&str; 1]; 1]>(value),
                Ok([[kafka::POLL]])
            )
    }

    /// Returns `true` if the workload generates operations and checks their history.
    #[must_use]
    pub fn is_checked(self) -> bool {
        !matches!(self, Schema::Unchecked)
    }

    /// Returns `true` if a history can start from an initial value.
    #[must_use]
    pub fn has_initial_value(self) -> bool {
        self.has_registers() || matches!(self, Schema::Bank)
    }

    /// Checks the shape of an initial value.
    ///
    /// # Errors
    /// Returns a noun phrase for the required shape if `json` does not have it.
    pub fn validate_initial_value(self, json: &str) -> Result<(), &'static str> {
        match self {
            Schema::Bank if Balances::parse(json).is_none() => Err(BALANCES),
            _ => Ok(()),
        }
    }

    /// Returns `true` if the workload can require, or always requires, that no read is stale.
    #[must_use]
    pub fn supports_linearizable(self) -> bool {
        matches!(self, Schema::Set(_) | Schema::Counter | Schema::Registers)
    }

    /// Returns `true` if the data are registers.
    #[must_use]
    pub fn has_registers(self) -> bool {
        matches!(
            self,
            Schema::Registers | Schema::Transactions(DataType::Registers)
        )
    }

    /// Returns `true` if the data are logs, whose records have offsets.
    #[must_use]
    pub fn has_logs(self) -> bool {
        matches!(self, Schema::Logs)
    }

    /// Returns `true` if every operation is a `txn`, as in Elle's histories.
    #[must_use]
    pub fn is_transactional(self) -> bool {
        matches!(self, Schema::Transactions(_))
    }

    /// Returns `true` if an operation tries to change the data, other than by consuming it.
    #[must_use]
    pub fn is_write(self, operation: &Operation) -> bool {
        match self {
            Schema::Echo | Schema::UniqueIds | Schema::Unchecked => false,
            Schema::Set(_) | Schema::Counter | Schema::Registers => operation.f != "read",
            Schema::Logs => operation.f == kafka::SEND,
            Schema::Bank => operation.f == bank::TRANSFER,
            Schema::Queue => operation.f == queue::ENQUEUE,
            Schema::Transactions(_) => steps::has_write(argument(operation)),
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
    /// Returns the value, or an error if the event has none.
    fn required(self) -> Result<&'a str, DecodeError> {
        self.value.ok_or(DecodeError::MissingValue)
    }

    /// Returns the value, or null if the event has none.
    fn optional(self) -> &'a str {
        self.value.unwrap_or("null")
    }

    /// Returns `true` if the value is null or missing.
    fn is_null(self) -> bool {
        self.optional() == "null"
    }

    /// Returns the error for a value that does not have this shape.
    fn expected(self, shape: &'static str) -> DecodeError {
        DecodeError::UnexpectedValue {
            found: short(self.optional()),
            expected: shape,
        }
    }

    /// Returns the error for a completion whose value differs from its invocation's.
    fn mismatch(self) -> DecodeError {
        self.expected("the value of its invocation")
    }
}

/// The way in which a register history names its keys. The first operation determines it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KeyLayout {
    /// The event has a `key` field.
    Field,
    /// The value is `[key, argument]`.
    InValue,
    /// There is only one register, which gets the key null.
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
    /// The initial value of the registers that transactions access, or `None` if it is null.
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
            initial: if schema.has_registers() {
                initial.map(Into::into)
            } else {
                None
            },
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
        match self.schema {
            _ if fields.key.is_none() => {}
            // Accept a `key` field for registers, and for the user's own model. For a model, the
            // caller stores the key separately from the input.
            Schema::Registers | Schema::Unchecked => {}
            _ => return Err(DecodeError::UnsupportedKey),
        }

        match (self.schema, f) {
            (Schema::Echo, _) => fields.required().map(json),
            (Schema::UniqueIds, _) | (Schema::Set(_) | Schema::Counter, "read") => no_input(fields),
            (Schema::Set(_), _) => interned(fields, values),
            (Schema::Counter, _) => integer(fields),
            (Schema::Registers, _) => self.register_input(f, fields),
            (Schema::Logs, kafka::SEND) => self.send_input(fields),
            (Schema::Logs, kafka::POLL) => poll_input(fields),
            (Schema::Logs, kafka::ASSIGN) => assignment(fields),
            (Schema::Logs, _) => Ok(Value::Nothing),
            (Schema::Unchecked, _) => Ok(payload(fields, "msg_id", f)),
            (Schema::Transactions(data), _) => self.transaction_input(data, fields),
            (Schema::Bank, bank::TRANSFER) => transfer(fields),
            (Schema::Queue, queue::ENQUEUE) if fields.is_null() => Err(fields.expected("an item")),
            (Schema::Queue, queue::ENQUEUE) => interned(fields, values),
            (Schema::Bank | Schema::Queue, _) => no_input(fields),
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
            (Schema::Set(_), "read") => self.set_read_output(operation.node, fields, values),
            // Treat null as 0, because a counter may not exist before its first add.
            (Schema::Counter, "read") if fields.value == Some("null") => Ok(Value::Int(0)),
            (Schema::Counter, "read") => integer(fields),
            (Schema::Set(_) | Schema::Counter, _) => self.add_output(operation, fields, values),
            (Schema::Registers, _) => self.register_output(operation, fields),
            (Schema::Logs, kafka::SEND) => send_output(operation, fields),
            (Schema::Logs, kafka::POLL) => poll_output(fields),
            (Schema::Logs, kafka::ASSIGN) if !fields.is_null() => assignment(fields),
            (Schema::Logs, _) => Ok(Value::Nothing),
            (Schema::Unchecked, f) => Ok(payload(fields, "in_reply_to", &format!("{f}_ok"))),
            (Schema::Transactions(data), _) => self.transaction_output(data, operation, fields),
            (Schema::Bank, bank::READ) => balances(fields),
            (Schema::Bank, _) => Ok(Value::Nothing),
            (Schema::Queue, queue::ENQUEUE) => self.add_output(operation, fields, values),
            (Schema::Queue, queue::DRAIN) => drained(fields, values),
            (Schema::Queue, _) if fields.required()? == "null" => Ok(Value::Nothing),
            (Schema::Queue, _) => interned(fields, values),
        }
    }

    fn set_read_output(
        &mut self,
        node: usize,
        fields: Fields,
        values: &mut ValueTable,
    ) -> Result<Value, DecodeError> {
        let list = null_as_empty(fields.required()?);
        if !list.starts_with('[') {
            return Err(fields.expected("a list"));
        }
        let elements = values.intern_list(list)?;
        Ok(Value::ReadDiff(self.reads.observe(node, &elements)))
    }

    /// Checks that the completion of an add or an enqueue has no value, or repeats the value of its
    /// invocation.
    fn add_output(
        &mut self,
        add: &Operation,
        fields: Fields,
        values: &mut ValueTable,
    ) -> Result<Value, DecodeError> {
        if !fields.is_null() && self.input(add.f, fields, values)? != add.input {
            return Err(fields.mismatch());
        }
        Ok(Value::Nothing)
    }

    fn register_input(&mut self, f: &str, fields: Fields) -> Result<Value, DecodeError> {
        let [key, value] = self.register(f, fields)?;
        if f == "read" && fields.key.is_some() && tuple(value) == Some([key, "null"]) {
            return Err(fields.expected("null, because `key` already names the key"));
        }
        Ok(pair(key, value))
    }

    /// Checks a completion against its invocation. Returns `[key, value]` for a read, and no value
    /// for a write or a cas.
    fn register_output<'a>(
        &mut self,
        operation: &'a Operation,
        mut fields: Fields<'a>,
    ) -> Result<Value, DecodeError> {
        let [invoked_key, invoked_value] = tuple(argument(operation)).expect("decoded as a pair");
        let is_read = operation.f == "read";

        // The completion of a write or a cas need not repeat its value.
        if !is_read && fields.is_null() {
            return Ok(Value::Nothing);
        }
        if fields.value.is_none() {
            return Err(DecodeError::MissingValue);
        }

        // No completion needs to repeat the `key` field.
        if self.layout == Some(KeyLayout::Field) {
            fields.key.get_or_insert(invoked_key);
        }
        let [key, value] = self.register(operation.f, fields)?;
        if key != invoked_key {
            return Err(DecodeError::KeyMismatch {
                found: short(key),
                expected: short(invoked_key),
            });
        }

        if is_read {
            Ok(pair(key, value))
        } else if value == invoked_value {
            Ok(Value::Nothing)
        } else {
            Err(fields.mismatch())
        }
    }

    /// Returns the key and value of a register operation. A single register has the key null.
    fn register<'a>(&mut self, f: &str, fields: Fields<'a>) -> Result<[&'a str; 2], DecodeError> {
        let raw = if f == "read" {
            fields.optional()
        } else {
            fields.required()?
        };
        let is_cas = f == "cas";

        let (layout, [key, value]) = match (fields.key, tuple(raw)) {
            (Some(key), _) => (KeyLayout::Field, [key, raw]),
            // A pair is `[key, argument]`, except in a cas, where it is `[from, to]` unless its
            // second item is a list.
            (None, Some([key, value])) if !is_cas || value.starts_with('[') => {
                (KeyLayout::InValue, [key, value])
            }
            (None, _) => (KeyLayout::SingleRegister, ["null", raw]),
        };
        if is_cas && tuple::<2>(value).is_none() {
            return Err(fields.expected("[from, to] or [key, [from, to]]"));
        }

        let first_layout = *self.layout.get_or_insert(layout);
        if layout != first_layout {
            return Err(DecodeError::MixedKeyLayouts {
                value: short(raw),
                layout: layout.describe(),
                first: first_layout.describe(),
            });
        }
        Ok([key, value])
    }

    fn transaction_input(&self, data: DataType, fields: Fields) -> Result<Value, DecodeError> {
        let requested = null_as_empty(fields.required()?);
        steps::validate_request(data, requested)?;

        if let Some(initial) = &self.initial
            && steps::writes_value(requested, initial)
        {
            let shape = "no write of the initial value: a read must identify its writer";
            return Err(fields.expected(shape));
        }
        Ok(json(requested))
    }

    fn transaction_output(
        &self,
        data: DataType,
        operation: &Operation,
        fields: Fields,
    ) -> Result<Value, DecodeError> {
        let returned = null_as_empty(fields.required()?);
        steps::validate_reply(data, argument(operation), returned)?;

        match &self.initial {
            Some(initial) => Ok(json(&steps::replace_with_null(returned, initial))),
            None => Ok(json(returned)),
        }
    }

    fn send_input(&mut self, fields: Fields) -> Result<Value, DecodeError> {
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
    match fields.required()?.parse() {
        Ok(integer) => Ok(Value::Int(integer)),
        Err(_) => Err(fields.expected("a 64-bit integer")),
    }
}

/// Decodes the input of an operation without an argument. Any value is ignored, except for
/// `[key, null]`, which suggests a history of several independent objects.
fn no_input(fields: Fields) -> Result<Value, DecodeError> {
    match tuple(fields.optional()) {
        Some([_key, "null"]) => Err(fields.expected("null, as the earlier events have no keys")),
        _ => Ok(Value::Nothing),
    }
}

fn transfer(fields: Fields) -> Result<Value, DecodeError> {
    let value = fields.required()?;
    match serde_json::from_str::<Transfer>(value) {
        Ok(_) => Ok(json(value)),
        Err(_) => Err(fields.expected("an object with `from`, `to` and an integer `amount`")),
    }
}

fn balances(fields: Fields) -> Result<Value, DecodeError> {
    let value = fields.required()?;
    match Balances::parse(value) {
        Some(_) => Ok(json(value)),
        None => Err(fields.expected(BALANCES)),
    }
}

/// Decodes the result of a `drain`, and interns its items.
fn drained(fields: Fields, values: &mut ValueTable) -> Result<Value, DecodeError> {
    let list = null_as_empty(fields.required()?);
    if !list.starts_with('[') {
        return Err(fields.expected("a list"));
    }
    values.intern_list(list)?;
    Ok(json(list))
}

/// Returns the echoed payload. Maelstrom records the whole `echo_ok` body as the result.
fn echoed(request: &str, result: &str) -> Value {
    if request != result
        && let Ok(body) = serde_json::from_str::<BTreeMap<&str, &RawValue>>(result)
        && body
            .get("type")
            .is_some_and(|kind| kind.get() == r#""echo_ok""#)
        && let Some(payload) = body.get("echo")
    {
        return json(payload.get());
    }
    json(result)
}

/// Returns the value of an operation that only the user's model understands.
///
/// In the history of a client program, each value is the body of a message, with a `type` and an
/// `id_field`. This function removes the ids, and the `type` if it is `usual_type`, so that equal
/// operations have equal values.
fn payload(fields: Fields, id_field: &str, usual_type: &str) -> Value {
    let value = fields.optional();
    let mut body: BTreeMap<String, &RawValue> = serde_json::from_str(value).unwrap_or_default();
    if !body.contains_key("type") || body.remove(id_field).is_none() {
        return json(value);
    }

    body.remove("msg_id");
    if body["type"].get() == format!(r#""{usual_type}""#) {
        body.remove("type");
    }
    json(&serde_json::to_string(&body).expect("the fields are JSON"))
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
    let [r#""send""#, key, value] = tuple(step)? else {
        return None;
    };
    Some((log_key(key)?, value))
}

/// Returns the key and message of `[["send", key, [offset, message]]]`.
fn acknowledged_send(steps: &str) -> Option<(&str, &str)> {
    let (key, entry) = send_step(steps)?;
    let [offset, message] = tuple(entry)?;
    offset.parse::<i64>().is_ok().then_some((key, message))
}

fn send_output(send: &Operation, fields: Fields) -> Result<Value, DecodeError> {
    let steps = fields.required()?;
    if acknowledged_send(steps) != send_step(argument(send)) {
        return Err(fields.expected(
            r#"[["send", key, [offset, message]]] with the key and message of its invocation"#,
        ));
    }
    Ok(json(steps))
}

fn poll_input(fields: Fields) -> Result<Value, DecodeError> {
    let steps = fields.optional();
    let step_name = tuple(steps).and_then(|[step]| items(step)?.next());
    if !fields.is_null() && step_name != Some(r#""poll""#) {
        return Err(fields.expected(r#"[["poll"]]"#));
    }
    Ok(json(steps))
}

fn poll_output(fields: Fields) -> Result<Value, DecodeError> {
    let steps = fields.required()?;
    match serde_json::from_str::<[(&str, Option<PollResult>); 1]>(steps) {
        Ok([(kafka::POLL, _)]) => Ok(json(steps)),
        _ => Err(fields.expected(r#"[["poll", {key: [[offset, message], …]}]]"#)),
    }
}

/// Decodes a list of keys, or an object with the offset at which to start each key.
fn assignment(fields: Fields) -> Result<Value, DecodeError> {
    let value = null_as_empty(fields.required()?);
    let keys: Option<Vec<&str>> = items(value).and_then(|keys| keys.map(log_key).collect());

    match keys {
        Some(keys) if fields.rewind => Ok(json(&zero_offsets(keys))),
        Some(_) => Ok(json(value)),
        None if serde_json::from_str::<BTreeMap<String, i64>>(value).is_ok() => Ok(json(value)),
        None => Err(fields.expected("a list of keys or an object of offsets")),
    }
}

/// Returns a canonical object with offset 0 for each key. The keys are already escaped.
fn zero_offsets(mut keys: Vec<&str>) -> String {
    keys.sort_unstable();
    let entries: Vec<String> = keys.iter().map(|key| format!(r#""{key}":0"#)).collect();
    format!("{{{}}}", entries.join(","))
}
