//! The numbers by which evidence refers to operations.
//!
//! Checkers identify an operation by its index in [`History::operations`]. Swelkie's own histories
//! state that index, but the file of another tool does not, so a user could not look it up there.

use serde::{Deserialize, Serialize};

use crate::history::History;

/// The meaning of the number of an operation.
///
/// In the file of another tool, an operation has the number of its completion, as in Elle. If it
/// never completed, it has the number of its invocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Numbering {
    /// The index in [`History::operations`].
    #[default]
    Operation,
    /// The `index` field of an event.
    Index,
    /// The line on which an event starts, from 1.
    Line,
    /// The position of an event among all events, from 1, in a file with several on one line.
    Event,
}

impl Numbering {
    /// Returns `true` for the numbering of Swelkie's own histories.
    #[must_use]
    pub fn is_own(&self) -> bool {
        *self == Numbering::Operation
    }

    /// Refers to the operation with this `number`, as in `operation 7` or `line 16`.
    #[must_use]
    pub fn cite(self, number: usize) -> String {
        let noun = match self {
            Numbering::Operation => "operation",
            Numbering::Index => "index",
            Numbering::Line => "line",
            Numbering::Event => "event",
        };
        format!("{noun} {number}")
    }
}

#[doc(hidden)]
impl History {
    /// Returns the number by which a user can find the operation at `index`.
    #[must_use]
    pub fn number(&self, index: usize) -> usize {
        self.numbers.get(index).copied().unwrap_or(index)
    }

    /// Refers to the operation at `index`, as in `operation 7` or `line 16`.
    #[must_use]
    pub fn cite(&self, index: usize) -> String {
        self.numbering.cite(self.number(index))
    }

    /// Returns a prefix for the row of an operation in a diagram, such as `line  6: `. The prefixes
    /// of one history have the same length. They are empty for Swelkie's own histories.
    pub(crate) fn row_prefix(&self, index: usize) -> String {
        let Some(&highest) = self.numbers.iter().max() else {
            return String::new();
        };
        let width = self.numbering.cite(highest).len() + ": ".len();
        format!("{:width$}", self.cite(index) + ":")
    }
}
