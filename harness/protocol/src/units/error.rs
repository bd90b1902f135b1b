//! The error for a quantity that cannot be parsed.

use std::fmt;

/// An error from parsing a quantity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct UnitError {
    /// The problem, with the input escaped: `"10" lacks a unit`.
    pub problem: String,
    /// The expected format: `a duration such as "250ms" or "1.5s"`.
    pub expected: String,
    /// Suggested corrections, quoted: `"10s" or "10ms"`.
    pub suggestion: Option<String>,
}

impl UnitError {
    /// Creates an error from its three parts.
    #[must_use]
    pub fn new(problem: String, expected: &str, suggestion: Option<String>) -> UnitError {
        UnitError {
            problem,
            expected: expected.to_owned(),
            suggestion,
        }
    }
}

impl fmt::Display for UnitError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}; expected {}", self.problem, self.expected)?;
        match &self.suggestion {
            Some(suggestion) => write!(f, "; did you mean {suggestion}?"),
            None => Ok(()),
        }
    }
}

/// Describes the problem with a `text` that does not even start like a quantity of this `kind`.
pub(super) fn invalid_quantity(kind: &str, text: &str) -> String {
    if text.is_empty() {
        format!("the {kind} is empty")
    } else if text.starts_with('-') {
        format!("{text:?} is negative")
    } else {
        format!("{text:?} is not a {kind}")
    }
}
