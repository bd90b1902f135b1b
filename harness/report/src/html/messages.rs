//! Encodes the messages of a run as columns.

use swelkie_store::archive::{MessageOutcome, Messages, NONE, Row};

use super::bodies::Blocks;
use super::columns::Columns;

/// Adds one column for each field of a message row.
pub(super) fn add(columns: &mut Columns, messages: &Messages, blocks: &Blocks) {
    let rows = &messages.rows;

    columns.add_deltas("message.id", rows.iter().map(|row| row.id));
    columns.add_deltas("message.sent", rows.iter().map(|row| row.sent));
    columns.add_plain("message.src", rows.iter().map(|row| row.src.into()));
    columns.add_plain("message.dest", rows.iter().map(|row| row.dest.into()));
    columns.add_plain("message.kind", rows.iter().map(|row| row.kind.into()));
    columns.add_plain("message.size", rows.iter().map(|row| row.size.into()));
    if rows.iter().any(|row| row.wire_size != row.size) {
        let sizes = rows.iter().map(|row| row.wire_size.into());
        columns.add_plain("message.wireSize", sizes);
    }
    columns.add_plain(
        "message.duplicate",
        rows.iter().map(|row| row.is_duplicate.into()),
    );

    columns.add_plain("message.outcome", rows.iter().map(outcome_code));
    columns.add_optional("message.duration", rows.iter().map(duration));
    columns.add_optional("message.reason", rows.iter().map(drop_reason));
    columns.add_optional("message.fault", rows.iter().map(dropping_fault));

    let request_distances = (0..)
        .zip(rows)
        .map(|(index, row)| request_distance(index, row));
    columns.add_plain("message.request", request_distances);

    let has_body = rows
        .iter()
        .enumerate()
        .map(|(index, row)| u64::from(index < blocks.end && row.has_body()));
    columns.add_plain("message.body", has_body);
}

/// Returns the time in flight, or `None` if the message is still in flight.
fn duration(row: &Row) -> Option<u64> {
    Some(row.completed?.saturating_sub(row.sent))
}

/// Returns the distance in rows from the reply at `index` back to its request, or 0 if `row` is not
/// a reply.
fn request_distance(index: u64, row: &Row) -> u64 {
    optional_index(row.request).map_or(0, |request| index.saturating_sub(request))
}

fn outcome_code(row: &Row) -> u64 {
    match row.outcome {
        MessageOutcome::Delivered => 0,
        MessageOutcome::InFlight => 1,
        MessageOutcome::Dropped { .. } => 2,
    }
}

fn drop_reason(row: &Row) -> Option<u64> {
    match row.outcome {
        MessageOutcome::Dropped { reason, .. } => optional_index(reason),
        MessageOutcome::Delivered | MessageOutcome::InFlight => None,
    }
}

fn dropping_fault(row: &Row) -> Option<u64> {
    match row.outcome {
        MessageOutcome::Dropped { fault, .. } => optional_index(fault),
        MessageOutcome::Delivered | MessageOutcome::InFlight => None,
    }
}

/// Converts an index of a [`Row`], which uses [`NONE`] to save memory.
fn optional_index(index: u32) -> Option<u64> {
    (index != NONE).then_some(u64::from(index))
}
