//! Compares the timelines of a stored run and of its replay.

use std::io;
use std::sync::Arc;

use swelkie_engine::Omitted;
use swelkie_protocol::Time;
use swelkie_store::archive::Archive;
use swelkie_store::report::WarningKind;
use swelkie_store::timeline::{Activity, Event, EventKind};

/// The result of [`compare`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The number of identical events before the first difference.
    pub identical: u64,
    /// The first event that differs in any way.
    pub first: Option<Difference>,
    /// The first event that differs in more than its times. It may be the same as `first`.
    pub first_in_content: Option<Difference>,
    /// The time at which the comparison ends, if one of the runs is incomplete.
    pub cutoff: Option<Time>,
}

/// The events at the same position in two runs. `None` means that the run has no more events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The event of the stored run.
    pub stored: Option<Event>,
    /// The event of the replay.
    pub replayed: Option<Event>,
}

/// Compares the operations, messages, faults, starts, exits, damage to files and failed assertions
/// of two runs.
///
/// Log lines are ignored, so that a program can be rebuilt with more logging.
///
/// # Errors
/// Returns an error if the records of a run cannot be read.
pub fn compare(stored: &Archive, replayed: &Archive) -> io::Result<Comparison> {
    // Compare only the period for which both runs have complete records.
    let earliest_cutoff = [cutoff(stored)?, cutoff(replayed)?]
        .into_iter()
        .flatten()
        .min();
    let scope = Scope {
        cutoff: earliest_cutoff,
        has_messages: !stored.report.spec.no_messages(),
    };
    let mut stored_events = scope.events(stored);
    let mut replayed_events = scope.events(replayed);

    let mut comparison = Comparison {
        cutoff: earliest_cutoff,
        ..Comparison::default()
    };

    // Continue past events that differ only in their times, to find a difference in content.
    while comparison.first_in_content.is_none() {
        let stored_event = stored_events.next().transpose()?;
        let replayed_event = replayed_events.next().transpose()?;
        if stored_event.is_none() && replayed_event.is_none() {
            break;
        }
        comparison.add(stored_event, replayed_event);
    }
    Ok(comparison)
}

/// Returns the time from which the records of a run are incomplete, because it was interrupted,
/// killed or ran out of disk space, or is still in progress.
///
/// # Errors
/// Returns an error if the records cannot be read.
pub fn cutoff(run: &Archive) -> io::Result<Option<Time>> {
    let report = &run.report;
    let has_storage_warning = report
        .warnings
        .iter()
        .any(|warning| warning.kind == WarningKind::Storage);

    if !report.has_known_end() || has_storage_warning {
        Ok(Some(end_of_records(run)?))
    } else if report.exit_status.is_interrupted() {
        Ok(Some(report.milestones.end))
    } else {
        Ok(None)
    }
}

/// Returns the time of the last event up to which the records of a run are complete.
fn end_of_records(run: &Archive) -> io::Result<Time> {
    let mut end = Time::ZERO;
    let mut last_message = Time::ZERO;
    for event in run.timeline() {
        let event = event?;
        match event.kind {
            // On a full disk, this marker replaces the end of the message journal. The records are
            // then complete only up to the last send that remains.
            EventKind::Omit(Omitted::Everything) => return Ok(last_message),
            EventKind::Send(_) => last_message = event.time,
            _ => {}
        }
        end = event.time;
    }
    Ok(end)
}

impl Comparison {
    fn add(&mut self, stored: Option<Event>, replayed: Option<Event>) {
        if stored == replayed {
            self.identical += u64::from(self.first.is_none());
            return;
        }

        let difference = Difference { stored, replayed };
        if !difference.is_only_in_time() {
            self.first_in_content = Some(difference.clone());
        }
        self.first.get_or_insert(difference);
    }
}

impl Difference {
    /// Returns `true` if the same event happens in both runs, but at different times.
    #[must_use]
    pub fn is_only_in_time(&self) -> bool {
        match (&self.stored, &self.replayed) {
            (Some(stored), Some(replayed)) => without_times(stored) == without_times(replayed),
            _ => false,
        }
    }
}

fn without_times(event: &Event) -> EventKind {
    let mut kind = event.kind.clone();
    match &mut kind {
        EventKind::Send(message)
        | EventKind::Deliver(message)
        | EventKind::Duplicate { message, .. }
        | EventKind::Drop { message, .. } => Arc::make_mut(message).sent = None,
        EventKind::Operation(_)
        | EventKind::Fault(_)
        | EventKind::Process(_)
        | EventKind::Omit(_) => {}
    }
    kind
}

/// A filter that selects the events to compare: those that both runs have recorded, and that a
/// faithful replay must repeat.
#[derive(Clone, Copy)]
struct Scope {
    cutoff: Option<Time>,
    has_messages: bool,
}

impl Scope {
    fn events(self, run: &Archive) -> impl Iterator<Item = io::Result<Event>> {
        run.timeline().filter(move |event| match event {
            Ok(event) => self.contains(event),
            Err(_) => true,
        })
    }

    fn contains(self, event: &Event) -> bool {
        if self.cutoff.is_some_and(|cutoff| event.time >= cutoff) {
            return false;
        }
        match &event.kind {
            EventKind::Operation(_) | EventKind::Fault(_) => true,
            EventKind::Process(event) => match event.activity {
                Activity::Start | Activity::Exit { .. } | Activity::Damage(_) => true,
                Activity::Assertion { failed, .. } => failed,
                Activity::Log { .. }
                | Activity::Disk(_)
                | Activity::DiskError(_)
                | Activity::LogsOmitted => false,
            },
            EventKind::Send(_)
            | EventKind::Deliver(_)
            | EventKind::Duplicate { .. }
            | EventKind::Drop { .. }
            | EventKind::Omit(_) => self.has_messages,
        }
    }
}
