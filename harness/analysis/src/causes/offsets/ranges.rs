//! Detects polls that return the wrong part of a log whose offsets are consistent.

use std::collections::BTreeSet;

use swelkie_protocol::text::counted;
use swelkie_store::report::OffsetMistake;

use super::records::{LogRecords, Poll, Sent};
use super::{Diagnosis, MIN_CASES};

/// An acknowledged message that a poll did not return.
#[derive(Clone, Copy)]
struct Omission<'a> {
    sent: &'a Sent<'a>,
    poll: &'a Poll<'a>,
}

/// Returns the mistakes in the ranges of polls, the most specific first.
pub(super) fn diagnose(records: &LogRecords) -> Vec<Diagnosis> {
    let diagnoses = [starts_early(records), starts_late(records)];
    diagnoses.into_iter().flatten().collect()
}

fn starts_early(records: &LogRecords) -> Option<Diagnosis> {
    let mut example = None;
    let mut operations = BTreeSet::new();
    for poll in &records.polls {
        let mut entries = poll.entries.iter();
        if let Some(position) = entries.position(|entry| entry.offset < poll.start) {
            example.get_or_insert_with(|| records.quote_poll(poll, position));
            operations.insert(poll.index);
        }
    }

    let polls = counted(operations.len() as u64, "poll", "polls");
    Some(Diagnosis {
        mistake: OffsetMistake::PollStartsEarly,
        summary: format!("{polls} returned messages from before the requested offset"),
        example: vec![example?],
        operations,
    })
}

/// Detects that no poll returns the message at the requested offset, but polls return the next.
fn starts_late(records: &LogRecords) -> Option<Diagnosis> {
    let any_starts_correctly = records.polls.iter().any(|poll| {
        let first_offset = poll.entries.first().map(|entry| entry.offset);
        first_offset == Some(poll.start)
    });
    if any_starts_correctly {
        return None;
    }

    let mut omissions = Vec::new();
    for poll in &records.polls {
        // The poll's missing first message is known only if exactly one send has its offset.
        if let [sent] = records.sends_at_offset(&poll.key, poll.start) {
            omissions.push(Omission { sent, poll });
        }
    }

    // Only an omission that is off by one shows where the poll started. Those cases come first, so
    // that one of them becomes the example.
    let (mut cases, inconclusive): (Vec<Omission>, Vec<Omission>) = omissions
        .iter()
        .partition(|omission| is_off_by_one(records, omission));
    if cases.len() < MIN_CASES {
        return None;
    }
    cases.extend(inconclusive);

    let summary = "no poll returns the message at the requested offset, only later ones";
    Some(Diagnosis {
        mistake: OffsetMistake::PollStartsLate,
        summary: summary.to_owned(),
        example: vec![
            records.quote_send(cases[0].sent),
            records.quote_poll(cases[0].poll, 0),
        ],
        operations: cases
            .iter()
            .flat_map(|case| [case.sent.index, case.poll.index])
            .collect(),
    })
}

/// Returns `true` if the omitted message was acknowledged before the poll began, and is the only
/// acknowledged message that the poll skipped at its start.
fn is_off_by_one(records: &LogRecords, omission: &Omission) -> bool {
    let Omission { sent, poll } = omission;
    let Some(first) = poll.entries.first() else {
        return false;
    };
    poll.follows(sent)
        && records
            .sends_in_range(&poll.key, poll.start..first.offset)
            .len()
            == 1
}
