//! Encodes the messages of a run as columns.

use swelkie_store::archive::{MessageOutcome, Messages, NONE, Row};

use super::bodies::Blocks;
use super::columns::Columns;

/// Adds one column for each field of a message row.
pub(super) fn add(columns: &mut Columns, messages: &Messages, blocks: &Blocks) {
    let rows = &messages.rows;
    let column = |field: fn(&Row) -> u64| rows.iter().map(field);
    columns.add_deltas("message.id", column(|row| row.id));
    columns.add_deltas("message.sent", column(|row| row.sent));
    // The duration plus one, or 0 if the message is still in flight.
    let duration = |row: &Row| {
        row.completed
            .map_or(0, |completed| completed.saturating_sub(row.sent) + 1)
    };
    columns.add_plain("message.duration", column(duration));
    columns.add_plain("message.src", column(|row| u64::from(row.src)));
    columns.add_plain("message.dest", column(|row| u64::from(row.dest)));
    columns.add_plain("message.kind", column(|row| u64::from(row.kind)));
    columns.add_plain("message.outcome", column(outcome_code));
    columns.add_plain(
        "message.reason",
        column(|row| encode_optional(drop_details(row).0)),
    );
    columns.add_plain(
        "message.fault",
        column(|row| encode_optional(drop_details(row).1)),
    );
    // For a reply, the distance in rows back to its request. Otherwise 0.
    let request_distance = |(index, row): (usize, &Row)| match row.request {
        NONE => 0,
        request => (index as u64).saturating_sub(u64::from(request)),
    };
    columns.add_plain(
        "message.request",
        rows.iter().enumerate().map(request_distance),
    );
    columns.add_plain("message.size", column(|row| u64::from(row.size)));
    columns.add_plain(
        "message.duplicate",
        column(|row| u64::from(row.is_duplicate)),
    );
    let has_body = |(index, row): (usize, &Row)| u64::from(index < blocks.end && row.has_body());
    columns.add_plain("message.body", rows.iter().enumerate().map(has_body));
}

fn outcome_code(row: &Row) -> u64 {
    match row.outcome {
        MessageOutcome::Delivered => 0,
        MessageOutcome::InFlight => 1,
        MessageOutcome::Dropped { .. } => 2,
    }
}

fn drop_details(row: &Row) -> (u32, u32) {
    match row.outcome {
        MessageOutcome::Dropped { reason, fault } => (reason, fault),
        _ => (NONE, NONE),
    }
}

/// Encodes an optional index as the index plus one, or as 0 for [`NONE`].
fn encode_optional(number: u32) -> u64 {
    match number {
        NONE => 0,
        number => u64::from(number) + 1,
    }
}
