//! Parses and validates the steps of a transaction, such as `[["r",1,null],["append",1,3]]`.
//!
//! All JSON passed to this module must be [canonical](swelkie_checkers::canonical).

use swelkie_checkers::transactions::DataType;
use swelkie_protocol::text::short;

use crate::json::{items, tuple};

/// The name of a read step, as JSON.
const READ: &str = r#""r""#;

/// A transaction that is not a list of reads and writes.
#[derive(Debug, thiserror::Error)]
#[error(r#"found {found}; expected a list of steps ["r", key, null] and ["{write}", key, non-null value]"#)]
pub struct RequestError {
    found: String,
    write: &'static str,
}

impl RequestError {
    fn new(data: DataType, found: &str) -> RequestError {
        RequestError {
            found: short(found),
            write: data.write_name(),
        }
    }
}

/// A transaction's result that does not match its request.
#[derive(Debug, thiserror::Error)]
pub enum ReplyError {
    /// The result is not a list.
    #[error("`txn` is {0}")]
    NotAList(String),
    /// The result has a different number of steps.
    #[error("`txn` has {returned} steps instead of {requested}")]
    StepCount {
        /// The number of steps in the result.
        returned: usize,
        /// The number of steps in the request.
        requested: usize,
    },
    /// A step differs from the requested step in more than the value read.
    #[error("step {step} was returned as {result}")]
    StepMismatch {
        /// The requested step.
        step: String,
        /// The returned step.
        result: String,
    },
}

/// One step of a transaction, with each part as JSON.
#[derive(Clone, Copy)]
pub(crate) struct Step<'a> {
    name: &'a str,
    pub key: &'a str,
    pub value: &'a str,
}

impl<'a> Step<'a> {
    /// Parses `[name, key, value]`, or `[name, key]` with the value null.
    fn parse(json: &'a str) -> Option<Step<'a>> {
        if let Some([name, key, value]) = tuple(json) {
            return Some(Step { name, key, value });
        }
        let [name, key] = tuple(json)?;
        Some(Step {
            name,
            key,
            value: "null",
        })
    }

    pub(crate) fn is_read(self) -> bool {
        self.name == READ
    }

    fn is_valid_request(self, data: DataType) -> bool {
        let is_write = self.name.trim_matches('"') == data.write_name();
        self.is_read() || (is_write && self.value != "null")
    }
}

/// Returns the well-formed steps of a transaction.
pub(crate) fn parse(steps: &str) -> impl Iterator<Item = Step<'_>> {
    items(steps).into_iter().flatten().filter_map(Step::parse)
}

/// Returns `true` if a transaction has a read step.
pub(crate) fn has_read(steps: &str) -> bool {
    parse(steps).any(Step::is_read)
}

/// Returns `true` if a transaction has a write step.
pub(crate) fn has_write(steps: &str) -> bool {
    parse(steps).any(|step| !step.is_read())
}

/// Returns `true` if a transaction writes `value` to any key.
pub(crate) fn writes_value(steps: &str, value: &str) -> bool {
    parse(steps).any(|step| !step.is_read() && step.value == value)
}

/// Returns a transaction with null in every step that has the value `replaced`.
pub(crate) fn replace_with_null(steps: &str, replaced: &str) -> String {
    let mut rewritten = Vec::new();
    for step in parse(steps) {
        let value = if step.value == replaced {
            "null"
        } else {
            step.value
        };
        rewritten.push(format!("[{},{},{value}]", step.name, step.key));
    }
    format!("[{}]", rewritten.join(","))
}

/// Checks that `request` is a list of reads and writes.
pub(crate) fn validate_request(data: DataType, request: &str) -> Result<(), RequestError> {
    let Some(steps) = items(request) else {
        return Err(RequestError::new(data, request));
    };
    for json in steps {
        let is_valid = Step::parse(json).is_some_and(|step| step.is_valid_request(data));
        if !is_valid {
            return Err(RequestError::new(data, json));
        }
    }
    Ok(())
}

/// Checks that `reply` repeats the steps of the valid `request`, with a result in each read.
pub(crate) fn validate_reply(data: DataType, request: &str, reply: &str) -> Result<(), ReplyError> {
    let mut requested = items(request).expect("the request was validated");
    let mut returned = items(reply).ok_or_else(|| ReplyError::NotAList(short(reply)))?;

    loop {
        match (requested.next(), returned.next()) {
            (None, None) => return Ok(()),
            (Some(step), Some(result)) if is_result_of(data, step, result) => {}
            (Some(step), Some(result)) => {
                return Err(ReplyError::StepMismatch {
                    step: short(step),
                    result: short(result),
                });
            }
            (Some(_), None) | (None, Some(_)) => {
                return Err(ReplyError::StepCount {
                    returned: step_count(reply),
                    requested: step_count(request),
                });
            }
        }
    }
}

/// Returns `true` if `result` is a valid result of the `requested` step.
fn is_result_of(data: DataType, requested: &str, result: &str) -> bool {
    let read = match Step::parse(requested) {
        Some(step) if step.is_read() => step,
        // A write is returned unchanged.
        _ => return requested == result,
    };
    let Some([READ, key, value]) = tuple(result) else {
        return false;
    };

    let has_right_type = match data {
        DataType::Lists => value.starts_with('[') || value == "null",
        DataType::Registers => true,
    };
    key == read.key && has_right_type
}

fn step_count(steps: &str) -> usize {
    items(steps).map_or(0, Iterator::count)
}
