//! The names of the operations of client programs, which are the types of their requests.

use std::collections::BTreeSet;

use swelkie_checkers::intern_name;

/// The maximum number of request types in a run. Each type has its own metrics.
const MAX_TYPES: usize = 100;
/// The maximum length of a request type, in bytes.
const MAX_TYPE_LEN: usize = 64;

/// The request types that a run has seen.
#[derive(Default)]
pub(super) struct OperationNames(BTreeSet<&'static str>);

impl OperationNames {
    /// Validates a request type and returns it as the name of an operation. An error states what
    /// was expected.
    pub(super) fn get_or_insert(&mut self, kind: &str) -> Result<&'static str, String> {
        if let Some(name) = self.0.get(kind) {
            return Ok(name);
        }

        let is_plain = kind
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        if !is_plain || !(1..=MAX_TYPE_LEN).contains(&kind.len()) {
            return Err(format!(
                "expected a `type` of 1 to {MAX_TYPE_LEN} letters, digits, `_` or `-`"
            ));
        }
        if self.0.len() == MAX_TYPES {
            return Err(format!(
                "expected at most {MAX_TYPES} request types in a run"
            ));
        }

        let name = intern_name(kind);
        self.0.insert(name);
        Ok(name)
    }
}
