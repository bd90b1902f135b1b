//! Helpers for validating the operations that a schedule file lists in place of randomly generated
//! ones.

use swelkie_protocol::text::{alternatives, short};

/// The reason why a workload cannot [adopt](crate::Workload::adopt) an operation.
#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    /// The workload has no operations that could be listed.
    #[error("this workload has no operations to list")]
    Unsupported,
    /// The workload has no operation with this name.
    #[error("unknown `f`; expected {}", alternatives(.0.iter().copied(), "`"))]
    UnknownFunction(Vec<&'static str>),
    /// The value does not suit the operation.
    #[error("`value` is {found}; expected {expected}")]
    InvalidValue {
        /// An excerpt of the value.
        found: String,
        /// The required shape.
        expected: &'static str,
    },
}

impl AdoptError {
    pub(crate) fn invalid_value(found: &str, expected: &'static str) -> AdoptError {
        AdoptError::InvalidValue {
            found: short(found),
            expected,
        }
    }
}

/// Checks the value of an operation that has no argument.
pub(crate) fn require_null(value: &str) -> Result<(), AdoptError> {
    if value == "null" {
        Ok(())
    } else {
        Err(AdoptError::invalid_value(value, "no value"))
    }
}

/// Parses a key or a written value. It must fit in 32 bits, which leaves room for the larger values
/// that the workload generates later.
pub(crate) fn natural(json: &str) -> Option<u64> {
    json.parse::<u32>().ok().map(u64::from)
}
