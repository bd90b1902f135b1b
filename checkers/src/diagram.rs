//! Places operations in real time, and draws them as text.

use std::fmt::Write as _;

use itertools::Itertools as _;

use crate::history::Operation;

/// The width of one event in a diagram, in columns.
const EVENT_WIDTH: usize = 3;

/// The position of an event in a history. Later events have greater positions.
///
/// Positions are used instead of timestamps, because the order of two events matters even if their
/// timestamps are equal.
pub(crate) type Position = u32;

/// Returns the position of the invocation of `operation`. Invocations have even positions and
/// completions have odd ones. Position 0 is reserved for the initial value.
pub(crate) fn invocation_position(operation: &Operation) -> Position {
    2 * operation.prior_completions as Position + 2
}

/// Returns the position of the completion with index `rank` in [`crate::History::completions`].
pub(crate) fn completion_position(rank: usize) -> Position {
    2 * rank as Position + 3
}

/// One operation in a diagram.
pub(crate) struct Row {
    /// The index in [`History::operations`](crate::History::operations).
    pub operation: usize,
    pub label: String,
    /// A remark on what is left out before this row.
    pub gap: Option<String>,
    pub begin: Position,
    /// The position of the completion, or `None` if the operation is indeterminate.
    pub end: Option<Position>,
}

/// Draws each row on a new line, with a column for each invocation and completion in order. Marks
/// the row of the operation `blamed` if it is not the last one.
pub(crate) fn draw(rows: &[Row], blamed: Option<usize>) -> String {
    let begins = rows.iter().map(|row| row.begin);
    let ends = rows.iter().filter_map(|row| row.end);
    let positions: Vec<Position> = begins.chain(ends).sorted_unstable().dedup().collect();
    let label_width = rows
        .iter()
        .map(|row| row.label.chars().count())
        .max()
        .unwrap_or(0);

    let mut text = String::new();
    for (index, row) in rows.iter().enumerate() {
        if let Some(gap) = &row.gap {
            let _ = write!(text, "\n  ({gap})");
        }

        let indent = column(&positions, row.begin);
        // An indeterminate call has no column for its end, so its track runs past the last event.
        // The opening `|` takes one column.
        let length = column(&positions, row.end.unwrap_or(Position::MAX)) - indent - 1;
        let track = match row.end {
            Some(_) => format!("|{}|", "-".repeat(length)),
            None => format!("|{}", "·".repeat(length)),
        };

        let _ = write!(
            text,
            "\n  {:label_width$}  {:indent$}{track}",
            row.label, ""
        );
        if Some(row.operation) == blamed && index + 1 < rows.len() {
            text.push_str(" ✗");
        }
    }
    text
}

/// Returns the column of `position` in a diagram of the sorted `positions`.
fn column(positions: &[Position], position: Position) -> usize {
    positions.partition_point(|&other| other < position) * EVENT_WIDTH
}
