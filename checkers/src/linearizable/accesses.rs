//! The operations of a history of registers, read once: who asked which key for what.

use serde_json::value::RawValue;

use super::chains::INITIAL;
use super::models::Access;
use super::{Call, Position};
use crate::elements::{Element, Elements};
use crate::history::{History, Operation, Outcome, Value};
use crate::verdict::Findings;

/// What says that a key has no value, or another one than the cas expected.
const MISSING: &str = "key-does-not-exist";
const OTHER: &str = "precondition-failed";

/// The key of a single register, as JSON.
pub(super) const NO_KEY: &str = "null";

/// An operation on one key.
#[derive(Clone, Debug)]
pub(super) struct KeyAccess {
    /// Its key.
    pub key: Element,
    /// Its place in [`History::operations`].
    pub operation: u32,
    /// What it says about the value.
    pub call: Call<Access>,
    /// Whether it was refused for what the register holds.
    pub refused: bool,
}

/// What a history says about its registers.
pub(super) struct Accesses {
    /// In the order of invocation.
    pub entries: Vec<KeyAccess>,
    /// The names of keys and values.
    pub keys: Elements,
    pub values: Elements,
    /// Operations that cannot be understood.
    pub unreadable: Findings<usize>,
}

impl Accesses {
    /// Reads a history whose registers start with the JSON value `initial`.
    pub(super) fn of(history: &History, initial: &str) -> Accesses {
        let mut accesses = Accesses {
            entries: Vec::with_capacity(history.operations.len()),
            keys: Elements::default(),
            values: Elements::default(),
            unreadable: Findings::default(),
        };
        let initial = accesses
            .values
            .intern(initial)
            .expect("the initial value is JSON");
        assert_eq!(initial, INITIAL);
        let mut ended = vec![None; history.operations.len()];
        for (rank, &index) in (0..).zip(&history.completions) {
            ended[index] = Some(2 * rank + 3);
        }
        for (index, operation) in history.operations.iter().enumerate() {
            match accesses.read(operation) {
                Some(None) => {}
                Some(Some((key, access))) => accesses.entries.push(KeyAccess {
                    key,
                    operation: index as u32,
                    refused: operation.outcome == Outcome::Fail,
                    call: Call {
                        operation: access,
                        begin: 2 * operation.after as Position + 2,
                        end: ended[index].filter(|_| operation.outcome != Outcome::Info),
                    },
                }),
                None => accesses.unreadable.push(index),
            }
        }
        accesses
    }

    /// What an operation says, if anything; none if it cannot be understood.
    fn read(&mut self, operation: &Operation) -> Option<Option<(Element, Access)>> {
        let refused = |kinds: &[&str]| {
            let cause = operation.cause.as_ref();
            cause.is_some_and(|cause| kinds.contains(&&*cause.kind))
        };
        let definite = operation.outcome == Outcome::Ok;
        let failed = operation.outcome == Outcome::Fail;
        let (key, asked) = keyed(operation.f, &operation.input)?;
        let access = match operation.f {
            "read" if definite => {
                let (_, value) = keyed(operation.f, &operation.output)?;
                Access::Read(self.values.intern(value).ok()?)
            }
            "read" if failed && refused(&[MISSING]) => {
                Access::Read(self.values.intern("null").ok()?)
            }
            "read" => return Some(None),
            "write" if failed => return Some(None),
            "write" => Access::Write(self.values.intern(asked).ok()?),
            "cas" => {
                let (from, to) = split(asked)?;
                let from = self.values.intern(from).ok()?;
                match failed {
                    // The value was null, as it should be: that is another quarrel.
                    true if self.values.text(from) == "null" && refused(&[MISSING]) => {
                        return Some(None);
                    }
                    true if refused(&[MISSING, OTHER]) => Access::Not(from),
                    true => return Some(None),
                    false => Access::Cas(from, self.values.intern(to).ok()?),
                }
            }
            _ => return None,
        };
        Some(Some((self.keys.intern(key).ok()?, access)))
    }
}

/// The key and what is said of its value: `[7,3]`, `[7,[3,4]]`. A history of a single register names
/// no key: `3`, `[3,4]`.
fn keyed<'a>(f: &str, value: &'a Value) -> Option<(&'a str, &'a str)> {
    let Value::Json(text) = value else {
        return None;
    };
    let pair = split(text).filter(|(_, second)| f != "cas" || second.starts_with('['));
    pair.or(Some((NO_KEY, text)))
}

/// The two entries of a list, as JSON texts.
fn split(text: &str) -> Option<(&str, &str)> {
    let inside = text
        .strip_prefix('[')
        .and_then(|text| text.strip_suffix(']'));
    let plain = inside.and_then(|inside| inside.split_once(','));
    if let Some((first, second)) = plain
        && first.bytes().all(|byte| byte.is_ascii_digit())
        && !first.is_empty()
    {
        // If there is more, it is no JSON, and whoever reads it will see.
        return Some((first, second));
    }
    let (first, second): (&RawValue, &RawValue) = serde_json::from_str(text).ok()?;
    Some((first.get(), second.get()))
}
