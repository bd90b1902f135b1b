//! Registers that start with a value other than null.

use std::str::FromStr;

use swelkie_checkers::canonical;

use super::edn;

/// The value of every register before its first write, as canonical JSON.
#[derive(Clone, Debug)]
pub struct InitialValue(pub(super) String);

/// An error from parsing an [`InitialValue`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected one JSON or EDN value, such as 0 or '\"\"'")]
pub struct ParseInitialValueError;

impl FromStr for InitialValue {
    type Err = ParseInitialValueError;

    /// Parses one JSON or EDN value. A bare word is an EDN symbol, and thus a string.
    fn from_str(text: &str) -> Result<InitialValue, Self::Err> {
        let from_edn = || {
            let (mut parser, mut json) = (edn::Parser { rest: text }, String::new());
            parser.form(&mut json, 0).ok()?;
            let is_complete = edn::skip_blanks(parser.rest).is_empty();
            canonical(&json).ok().filter(|_| is_complete)
        };
        let json = canonical(text).ok().or_else(from_edn);
        json.map(InitialValue).ok_or(ParseInitialValueError)
    }
}
