//! Parses the JSON of transactions, such as `[["r",1,[1,2]],["append",1,3]]`, into a log.

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::text::short;

use super::log::{DataType, TransactionLog};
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

/// Parses the transactions of a history. Also returns the first error, with its operation index.
pub(super) fn parse_history(
    history: &History,
    data: DataType,
) -> (TransactionLog, Option<(usize, ParseError)>) {
    let mut log = TransactionLog::new(data);
    let mut malformed = None;
    let mut ends = vec![0; history.operations.len()];
    for (rank, &operation) in (0..).zip(&history.completions) {
        ends[operation] = 2 * rank + 1;
    }
    let mut steps = Vec::new();
    for (index, operation) in history.operations.iter().enumerate() {
        steps.clear();
        if let Err(error) = parse_transaction(operation, data, &mut log.interned, &mut steps) {
            malformed.get_or_insert((index, error));
            continue;
        }
        let invoked =
            u32::try_from(2 * operation.prior_completions).expect("fewer than 2^31 operations");
        log.begin(
            index,
            operation.process,
            operation.outcome,
            invoked,
            ends[index],
        );
        for (key, is_write, values) in steps.drain(..) {
            log.push_step(key, is_write, values);
        }
    }
    (log, malformed)
}

type Steps = Vec<(ValueId, bool, Vec<ValueId>)>;

/// Parses one transaction into `steps`. Skips its reads unless it completed `ok`.
fn parse_transaction(
    operation: &Operation,
    data: DataType,
    interned: &mut ValueTable,
    steps: &mut Steps,
) -> Result<(), ParseError> {
    let ok = operation.outcome == Outcome::Ok;
    let value = if ok {
        &operation.output
    } else {
        &operation.input
    };
    let Value::Json(text) = value else {
        return Err(ParseError::NotATransaction);
    };
    let raw_steps: Vec<RawStep> = serde_json::from_str(text)?;
    for RawStep { name, key, value } in raw_steps {
        let is_write = match name.get() {
            "\"r\"" => false,
            name if name.trim_matches('"') == data.write_name() => true,
            name => {
                return Err(ParseError::UnknownStep {
                    name: name.to_owned(),
                    write: data.write_name(),
                });
            }
        };
        if !is_write && !ok {
            continue;
        }
        let key = interned.intern(key.get())?;
        let values = match (value, is_write, data) {
            (None, true, _) => return Err(ParseError::NullWrite),
            (None, false, _) => Vec::new(),
            (Some(value), false, DataType::Lists) => parse_list(interned, value)?,
            (Some(value), ..) => vec![interned.intern(value.get())?],
        };
        steps.push((key, is_write, values));
    }
    Ok(())
}

fn parse_list(interned: &mut ValueTable, text: &RawValue) -> Result<Vec<ValueId>, ParseError> {
    if !text.get().starts_with('[') {
        return Err(ParseError::NotAList(short(text.get())));
    }
    Ok(interned.intern_list(text.get())?)
}
