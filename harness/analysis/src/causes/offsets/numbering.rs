//! Detects polls that return messages at other offsets than their sends did.

use std::collections::BTreeSet;

use swelkie_store::report::OffsetMistake;

use super::records::{LogRecords, Poll, Sent};
use super::{Diagnosis, MIN_CASES};

/// An acknowledged message in the reply to a poll.
#[derive(Clone, Copy)]
struct Sighting<'a> {
    sent: &'a Sent<'a>,
    poll: &'a Poll<'a>,
    /// The position of the message in the poll's entries.
    position: usize,
}

impl Sighting<'_> {
    fn polled_offset(&self) -> i64 {
        self.poll.entries[self.position].offset
    }

    /// Returns the polled offset minus the acknowledged one.
    fn shift(&self) -> i64 {
        self.polled_offset().saturating_sub(self.sent.offset)
    }
}

/// Returns the mistakes in the numbering of messages, the most specific first.
pub(super) fn diagnose(records: &LogRecords) -> Vec<Diagnosis> {
    let sightings = sightings(records);
    let diagnoses = [
        swapped_pairs(records),
        constant_shift(records, &sightings),
        relative_offsets(records, &sightings),
    ];
    diagnoses.into_iter().flatten().collect()
}

/// Returns `true` if polls return every message at the offset that its send returned.
pub(super) fn is_consistent(records: &LogRecords) -> bool {
    sightings(records)
        .iter()
        .all(|sighting| sighting.shift() == 0)
}

fn sightings<'a>(records: &'a LogRecords<'a>) -> Vec<Sighting<'a>> {
    let mut sightings = Vec::new();
    for poll in &records.polls {
        for (position, entry) in poll.entries.iter().enumerate() {
            if let Some(send) = entry.send {
                sightings.push(Sighting {
                    sent: &records.sends[send],
                    poll,
                    position,
                });
            }
        }
    }
    sightings
}

/// Detects that polls return `[message, offset]`. Messages are small integers, so such a reply is
/// well-formed, and can look like a shift.
fn swapped_pairs(records: &LogRecords) -> Option<Diagnosis> {
    let mut swapped = Vec::new();
    for poll in &records.polls {
        for (position, entry) in poll.entries.iter().enumerate() {
            // Read the entry the other way around. Every entry has to fit that reading, so a
            // message that is not a valid offset refutes the diagnosis.
            let actual_offset: i64 = entry.message.parse().ok()?;
            match records.sends_at_offset(&poll.key, actual_offset) {
                [sent] if sent.message.parse() == Ok(entry.offset) => swapped.push(Sighting {
                    sent,
                    poll,
                    position,
                }),
                // The send of this message may have timed out.
                [] => {}
                // A different message, or more than one, was sent at this offset.
                _ => return None,
            }
        }
    }

    // Ignore a message that equals its offset, because it looks the same in either order.
    swapped.retain(|sighting| sighting.shift() != 0);
    if count_messages(&swapped) < MIN_CASES {
        return None;
    }
    let summary = "polls return [message, offset] instead of [offset, message]".to_owned();
    with_evidence(records, OffsetMistake::PollSwapsPairs, summary, &swapped)
}

/// Detects that every polled offset differs from the acknowledged one by the same amount.
fn constant_shift(records: &LogRecords, sightings: &[Sighting]) -> Option<Diagnosis> {
    let shift = sightings.first()?.shift();
    let is_constant = sightings.iter().all(|sighting| sighting.shift() == shift);
    if shift == 0 || !is_constant || count_messages(sightings) < MIN_CASES {
        return None;
    }

    let direction = if shift > 0 { "higher" } else { "lower" };
    let summary = format!(
        "polls return every message at an offset that is {} {direction} than its send returned",
        shift.unsigned_abs()
    );
    with_evidence(records, OffsetMistake::OffsetShifted, summary, sightings)
}

/// Detects that every poll numbers its messages from the same offset, such as 0, whichever offset
/// was requested.
fn relative_offsets(records: &LogRecords, sightings: &[Sighting]) -> Option<Diagnosis> {
    let first_offsets: BTreeSet<i64> = records
        .polls
        .iter()
        .filter_map(|poll| Some(poll.entries.first()?.offset))
        .collect();
    let base = *first_offsets.first()?;

    let renumbered: Vec<Sighting> = sightings
        .iter()
        .filter(|sighting| sighting.poll.start > base && sighting.shift() < 0)
        .copied()
        .collect();
    if first_offsets.len() > 1 || count_messages(&renumbered) < MIN_CASES {
        return None;
    }

    let summary =
        format!("every poll numbers its messages from {base}, whichever offset was requested");
    with_evidence(records, OffsetMistake::OffsetRelative, summary, &renumbered)
}

fn count_messages(sightings: &[Sighting]) -> usize {
    let sends: BTreeSet<usize> = sightings
        .iter()
        .map(|sighting| sighting.sent.index)
        .collect();
    sends.len()
}

/// Returns a diagnosis that quotes the first of `cases`, or `None` if there are no cases.
fn with_evidence(
    records: &LogRecords,
    mistake: OffsetMistake,
    summary: String,
    cases: &[Sighting],
) -> Option<Diagnosis> {
    let first = cases.first()?;
    Some(Diagnosis {
        mistake,
        summary,
        example: vec![
            records.quote_send(first.sent),
            records.quote_poll(first.poll, first.position),
        ],
        operations: cases
            .iter()
            .flat_map(|case| [case.sent.index, case.poll.index])
            .collect(),
    })
}
