//! The state from which a history starts.

use std::str::FromStr;

use swelkie_checkers::canonical;

use super::edn;

/// The value of every register or the balances of a bank before the first write, as canonical JSON.
#[derive(Clone, Debug)]
pub struct InitialValue(String);

impl InitialValue {
    /// Returns the value as canonical JSON.
    #[must_use]
    pub fn json(&self) -> &str {
        &self.0
    }
}

/// An error from parsing an [`InitialValue`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected one JSON or EDN value, such as 0 or '\"\"'")]
pub struct ParseInitialValueError;

impl FromStr for InitialValue {
    type Err = ParseInitialValueError;

    /// Parses one JSON or EDN value. A bare word is an EDN symbol, and thus a string.
    fn from_str(text: &str) -> Result<InitialValue, Self::Err> {
        let json = canonical(text).ok().or_else(|| from_edn(text));
        json.map(InitialValue).ok_or(ParseInitialValueError)
    }
}

/// Converts exactly one EDN value to canonical JSON.
fn from_edn(text: &str) -> Option<String> {
    let mut parser = edn::Parser { rest: text };
    let mut json = String::new();
    parser.form(&mut json, 0).ok()?;
    if !edn::skip_blanks(parser.rest).is_empty() {
        return None;
    }
    canonical(&json).ok()
}
