//! From a history's JSON to a log: `[["r",1,[1,2]],["append",1,3]]`.

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::text::short;

use super::log::{Data, TransactionLog};
use crate::elements::{Element, Elements};
use crate::history::{History, Operation, Outcome, Value};

/// A step as its author wrote it, `["r", 4, null]`; some leave out what is not known yet.
#[derive(Deserialize)]
struct Written<'a> {
    #[serde(borrow)]
    name: &'a RawValue,
    #[serde(borrow)]
    key: &'a RawValue,
    #[serde(borrow, default)]
    value: Option<&'a RawValue>,
}

/// The reason why an operation cannot be read as a transaction.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("it is no transaction")]
    NotATransaction,
    #[error(r#"its step {name} is neither "r" nor "{write}""#)]
    UnknownStep { name: String, write: &'static str },
    #[error("it writes null")]
    NullWrite,
    #[error("it read {0}, which is no list")]
    NotAList(String),
}

/// The transactions of a history, and the first operation that cannot be read, with why.
pub(super) fn read(history: &History, data: Data) -> (TransactionLog, Option<(usize, ReadError)>) {
    let mut log = TransactionLog::new(data);
    let mut unreadable = None;
    let mut ends = vec![0; history.operations.len()];
    for (place, &operation) in (0..).zip(&history.completions) {
        ends[operation] = 2 * place + 1;
    }
    let mut steps = Vec::new();
    for (index, operation) in history.operations.iter().enumerate() {
        steps.clear();
        if let Err(why) = transaction(operation, data, &mut log.elements, &mut steps) {
            unreadable.get_or_insert((index, why));
            continue;
        }
        let invoked = u32::try_from(2 * operation.after).expect("fewer than 2^31 operations");
        log.begin(
            index,
            operation.process,
            operation.outcome,
            invoked,
            ends[index],
        );
        for (key, writes, values) in steps.drain(..) {
            log.step(key, writes, values);
        }
    }
    (log, unreadable)
}

type Steps = Vec<(Element, bool, Vec<Element>)>;

/// The steps of one transaction. What one that did not end ok read was never shown.
fn transaction(
    operation: &Operation,
    data: Data,
    elements: &mut Elements,
    steps: &mut Steps,
) -> Result<(), ReadError> {
    let ok = operation.outcome == Outcome::Ok;
    let value = if ok {
        &operation.output
    } else {
        &operation.input
    };
    let Value::Json(text) = value else {
        return Err(ReadError::NotATransaction);
    };
    let written: Vec<Written> = serde_json::from_str(text)?;
    for Written { name, key, value } in written {
        let writes = match name.get() {
            "\"r\"" => false,
            name if name.trim_matches('"') == data.write() => true,
            name => {
                return Err(ReadError::UnknownStep {
                    name: name.to_owned(),
                    write: data.write(),
                });
            }
        };
        if !writes && !ok {
            continue;
        }
        let key = elements.intern(key.get())?;
        let values = match (value, writes, data) {
            (None, true, _) => return Err(ReadError::NullWrite),
            (None, false, _) => Vec::new(),
            (Some(value), false, Data::Lists) => list(elements, value)?,
            (Some(value), ..) => vec![elements.intern(value.get())?],
        };
        steps.push((key, writes, values));
    }
    Ok(())
}

fn list(elements: &mut Elements, text: &RawValue) -> Result<Vec<Element>, ReadError> {
    if !text.get().starts_with('[') {
        return Err(ReadError::NotAList(short(text.get())));
    }
    Ok(elements.list(text.get())?)
}
