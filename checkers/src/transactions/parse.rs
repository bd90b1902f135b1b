//! Parses the JSON of transactions, such as `[["r",1,[1,2]],["append",1,3]]`, into a log.

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::text::short;

use super::log::{DataType, NEVER, TransactionLog};
use crate::history::{History, Operation, Outcome, Value};
use crate::value_table::{ValueId, ValueTable};

/// An unparsed step, such as `["r", 4, null]`. Some histories omit a value that is not known yet.
#[derive(Deserialize)]
struct RawStep<'a> {
    #[serde(borrow)]
    name: &'a RawValue,
    #[serde(borrow)]
    key: &'a RawValue,
    #[serde(borrow, default)]
    value: Option<&'a RawValue>,
}

/// An error in parsing an operation as a transaction.
#[derive(Debug, thiserror::Error)]
pub(super) enum ParseError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("expected an array of steps")]
    NotATransaction,
    #[error(r#"unknown step {name}: expected "r" or "{write}""#)]
    UnknownStep { name: String, write: &'static str },
    #[error("a write has the value null")]
    NullWrite,
    #[error("a read returned {0}: expected a list")]
    NotAList(String),
}

/// An operation that is not a well-formed transaction.
pub(super) struct Malformed {
    /// The index in [`History::operations`].
    pub operation: usize,
    pub error: ParseError,
}

struct ParsedStep {
    key: ValueId,
    is_write: bool,
    values: Vec<ValueId>,
}

/// Parses the transactions of a history.
///
/// Malformed operations are skipped. The first of them is returned with the log.
pub(super) fn parse_history(
    history: &History,
    data: DataType,
) -> (TransactionLog, Option<Malformed>) {
    let mut log = TransactionLog::new(data);
    log.is_timed = !history.is_order_unconfirmed;
    log.numbers.clone_from(&history.numbers);
    let mut malformed = None;
    let completion_ranks = history.completion_ranks();

    let mut steps = Vec::new();
    for (index, operation) in history.operations.iter().enumerate() {
        steps.clear();
        if let Err(error) = parse_transaction(operation, data, &mut log.interned, &mut steps) {
            malformed.get_or_insert(Malformed {
                operation: index,
                error,
            });
            continue;
        }

        // Positions order the events: an invocation after `n` completions is at `2n`, and the next
        // completion is at `2n + 1`.
        let invoked = position(2 * operation.prior_completions);
        let completed = completion_ranks[index].map_or(NEVER, |rank| position(2 * rank.get() + 1));
        log.begin(
            index,
            operation.process,
            operation.outcome,
            invoked,
            completed,
        );
        for step in steps.drain(..) {
            log.push_step(step.key, step.is_write, step.values);
        }
    }
    (log, malformed)
}

fn position(event: usize) -> u32 {
    u32::try_from(event).expect("fewer than 2^31 operations")
}

/// Parses one transaction into `steps`. Skips its reads unless it completed `ok`.
fn parse_transaction(
    operation: &Operation,
    data: DataType,
    interned: &mut ValueTable,
    steps: &mut Vec<ParsedStep>,
) -> Result<(), ParseError> {
    let is_ok = operation.outcome == Outcome::Ok;
    // Only an `ok` transaction has an output. The input still lists the attempted writes.
    let value = if is_ok {
        &operation.output
    } else {
        &operation.input
    };
    let Value::Json(text) = value else {
        return Err(ParseError::NotATransaction);
    };

    let raw_steps: Vec<RawStep> = serde_json::from_str(text)?;
    for RawStep { name, key, value } in raw_steps {
        let is_write = is_write(name.get(), data)?;
        if !is_write && !is_ok {
            continue;
        }

        let key = interned.intern(key.get())?;
        let values = match value {
            None if is_write => return Err(ParseError::NullWrite),
            None => Vec::new(),
            Some(list) if !is_write && data == DataType::Lists => parse_list(interned, list)?,
            Some(value) => vec![interned.intern(value.get())?],
        };
        steps.push(ParsedStep {
            key,
            is_write,
            values,
        });
    }
    Ok(())
}

/// Returns `true` if the JSON string `name` names a write, and `false` if it names a read.
fn is_write(name: &str, data: DataType) -> Result<bool, ParseError> {
    if name == r#""r""# {
        Ok(false)
    } else if name.trim_matches('"') == data.write_name() {
        Ok(true)
    } else {
        Err(ParseError::UnknownStep {
            name: name.to_owned(),
            write: data.write_name(),
        })
    }
}

fn parse_list(interned: &mut ValueTable, text: &RawValue) -> Result<Vec<ValueId>, ParseError> {
    if !text.get().starts_with('[') {
        return Err(ParseError::NotAList(short(text.get())));
    }
    Ok(interned.intern_list(text.get())?)
}
