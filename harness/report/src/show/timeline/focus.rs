//! Chooses the entries that lead up to the first anomaly of a run.
//!
//! The evidence of an anomaly can be far apart, such as an acknowledged write and a final read that
//! lacks it. Like `grep --context`, the excerpt therefore shows each piece of evidence with the
//! entries around it. It also shows faults, exits and restarts, which are rare and often the cause.

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::time::Duration;

use swelkie_checkers::Anomaly;
use swelkie_checkers::node_assertions::{Evidence, reports_key};
use swelkie_protocol::Time;
use swelkie_store::archive::{Archive, StoredOperation};
use swelkie_store::report::Report;
use swelkie_store::timeline::{Activity, EventKind, ProcessEvent};

use super::entries::{Entries, Entry, Filter};

/// The number of entries that are shown before the anomaly.
const LEAD_UP: usize = 40;
/// The number of entries that are shown on each side of a piece of evidence.
const CONTEXT: usize = 6;
/// The number of operations of the evidence that get context. The first ones matter most.
const MAX_OPERATIONS_WITH_CONTEXT: usize = 3;

/// The number of exits and restarts that get context. The last ones matter most.
const MAX_OUTAGE_EVENTS_WITH_CONTEXT: usize = 2;
/// The number of targets above which a fault does not single out any node.
const MAX_SUSPECTS: usize = 2;

/// The reason why an entry is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relevance {
    Evidence,
    Context,
}

/// An anomaly, with the part of the run that it concerns.
pub(super) struct Focus<'a> {
    pub anomaly: &'a Anomaly,
    /// The nodes that are involved, up to the last piece of evidence.
    pub filter: Filter,
    /// The time of the anomaly.
    time: Time,
    /// The reports of the node assertion that failed, if that is the anomaly.
    reports: &'a [Evidence],
}

impl<'a> Focus<'a> {
    /// Returns the focus of a run, or `None` if the run has no anomaly.
    pub(super) fn on_first_anomaly(archive: &'a Archive) -> io::Result<Option<Focus<'a>>> {
        let report = &archive.report;
        let Some(anomaly) = first_anomaly(report) else {
            return Ok(None);
        };
        let reports = assertion_reports(report, anomaly);
        let mut operations = archive.operations()?.all;
        operations.retain(|operation| anomaly.operations.contains(&operation.op));

        // An anomaly without a time, such as a failed `--assert`, is about the run as a whole.
        let operations_end = operations.iter().map(end_time).max();
        let time = match anomaly.time {
            Some(time) => Time(time),
            None => operations_end.unwrap_or(report.milestones.end),
        };
        let last_evidence = operations_end.map_or(time, |end| end.max(time));

        let mut nodes = BTreeSet::from_iter(anomaly.node_name.clone());
        nodes.extend(operations.into_iter().map(|operation| operation.node));
        nodes.extend(reports.iter().map(|evidence| evidence.node.clone()));
        // Without any node, the filter already selects all of them.
        if !nodes.is_empty() {
            nodes.extend(suspects(report, last_evidence).iter().cloned());
        }

        let filter = Filter {
            nodes: nodes.into_iter().collect(),
            // The bound is exclusive.
            to: Some(last_evidence + Duration::from_nanos(1)),
            ..Filter::default()
        };
        Ok(Some(Focus {
            anomaly,
            filter,
            time,
            reports,
        }))
    }

    /// Reads the entries that pass the filter. Assertions that held are left out unless they are
    /// evidence, because a node may report so many that they would fill the excerpt.
    pub(super) fn entries(
        &self,
        archive: &Archive,
    ) -> io::Result<impl Iterator<Item = io::Result<Entry>>> {
        let entries = Entries::read(archive, &self.filter)?;
        Ok(entries.filter(|entry| match entry {
            Ok(entry) => !is_passing_assertion(entry) || self.is_evidence(entry),
            Err(_) => true,
        }))
    }

    /// Chooses the [entries](Focus::entries) to show.
    pub(super) fn excerpt(&self, archive: &Archive) -> io::Result<Excerpt> {
        let landmarks = self.find_landmarks(archive)?;
        let anomaly_position = landmarks.anomaly_position(self.time);

        let mut excerpt = Excerpt {
            evidence: landmarks.evidence,
            ..Excerpt::default()
        };
        for position in landmarks.evidence_with_context {
            excerpt.add_context(position);
        }

        let latest_outages = landmarks.exits_and_restarts.into_iter().rev();
        for position in latest_outages.take(MAX_OUTAGE_EVENTS_WITH_CONTEXT) {
            excerpt.add_context(position);
        }

        let lead_up = anomaly_position.saturating_sub(LEAD_UP)..=anomaly_position;
        excerpt.context.push(lead_up);

        let first = excerpt.first_position();
        excerpt.start = landmarks.times.get(first).copied().unwrap_or_default();
        Ok(excerpt)
    }

    /// Reads all entries, and notes the positions around which the excerpt is built.
    fn find_landmarks(&self, archive: &Archive) -> io::Result<Landmarks> {
        let mut landmarks = Landmarks::default();
        for (position, entry) in self.entries(archive)?.enumerate() {
            let entry = entry?;
            landmarks.times.push(entry.event.time);
            if is_exit_or_restart(&entry) {
                landmarks.exits_and_restarts.push(position);
            }
            if self.is_evidence(&entry) {
                landmarks.evidence.insert(position);
                if self.needs_context(&entry) {
                    landmarks.evidence_with_context.push(position);
                }
            }
        }
        Ok(landmarks)
    }

    fn is_evidence(&self, entry: &Entry) -> bool {
        match &entry.event.kind {
            EventKind::Operation(operation) => self.anomaly.operations.contains(&operation.op),
            EventKind::Process(process) => self.is_evidence_of_process(entry.event.time, process),
            _ => false,
        }
    }

    fn is_evidence_of_process(&self, time: Time, process: &ProcessEvent) -> bool {
        match &process.activity {
            Activity::Exit { .. } => {
                time == self.time && self.anomaly.node_name.as_ref() == Some(&process.node)
            }
            Activity::Assertion { text, failed } => self.reports.iter().any(|report| {
                let is_same_step = report.node == process.node && report.time_ns == time.nanos();
                // Of two reports that disagree, only the second is known to have failed.
                is_same_step && (*failed || self.is_conflicting_report(text, report))
            }),
            Activity::Start
            | Activity::Log { .. }
            | Activity::DiskError(_)
            | Activity::LogsOmitted => false,
        }
    }

    /// Returns `true` if `line` gives the key of `report` a value, for the assertion that failed.
    fn is_conflicting_report(&self, line: &str, report: &Evidence) -> bool {
        match (&self.anomaly.assertion, &report.key) {
            (Some(name), Some(key)) => reports_key(line, name, key),
            _ => false,
        }
    }

    fn needs_context(&self, evidence: &Entry) -> bool {
        let EventKind::Operation(operation) = &evidence.event.kind else {
            return true;
        };
        let mut first = self
            .anomaly
            .operations
            .iter()
            .take(MAX_OPERATIONS_WITH_CONTEXT);
        first.any(|&op| op == operation.op)
    }
}

/// The positions of the notable entries, among [`Focus::entries`].
#[derive(Default)]
struct Landmarks {
    /// The time of every entry, by position.
    times: Vec<Time>,
    evidence: BTreeSet<usize>,
    /// The part of the evidence that is shown with the entries around it.
    evidence_with_context: Vec<usize>,
    exits_and_restarts: Vec<usize>,
}

impl Landmarks {
    /// Returns the position of the entry that best represents an anomaly at `anomaly_time`.
    fn anomaly_position(&self, anomaly_time: Time) -> usize {
        // Many entries can have the time of the anomaly, so its evidence is a better anchor.
        let last_evidence = self
            .evidence
            .iter()
            .copied()
            .rfind(|&position| self.times[position] == anomaly_time);
        let last_entry = self.times.iter().rposition(|&time| time <= anomaly_time);
        last_evidence.or(last_entry).unwrap_or(0)
    }
}

/// The positions of the entries to show, among [`Focus::entries`].
#[derive(Default)]
pub(super) struct Excerpt {
    /// The time of the first entry that is evidence or context.
    pub start: Time,
    evidence: BTreeSet<usize>,
    context: Vec<RangeInclusive<usize>>,
}

impl Excerpt {
    fn add_context(&mut self, position: usize) {
        let around = position.saturating_sub(CONTEXT)..=position + CONTEXT;
        self.context.push(around);
    }

    fn first_position(&self) -> usize {
        let starts = self.context.iter().map(RangeInclusive::start);
        starts.chain(&self.evidence).copied().min().unwrap_or(0)
    }

    /// Returns the reason to show `entry`, which is at `position`, or `None` to leave it out.
    pub(super) fn relevance(&self, position: usize, entry: &Entry) -> Option<Relevance> {
        if self.evidence.contains(&position) {
            return Some(Relevance::Evidence);
        }
        let is_context = self.context.iter().any(|range| range.contains(&position));
        (is_context || is_landmark(entry)).then_some(Relevance::Context)
    }
}

fn is_passing_assertion(entry: &Entry) -> bool {
    let EventKind::Process(process) = &entry.event.kind else {
        return false;
    };
    matches!(process.activity, Activity::Assertion { failed: false, .. })
}

/// Returns `true` if `entry` is a fault, an exit, a restart or the start of an omission.
fn is_landmark(entry: &Entry) -> bool {
    match &entry.event.kind {
        EventKind::Fault(_) | EventKind::Omit(_) => true,
        EventKind::Process(process) if process.activity == Activity::LogsOmitted => true,
        _ => is_exit_or_restart(entry),
    }
}

fn is_exit_or_restart(entry: &Entry) -> bool {
    let EventKind::Process(process) = &entry.event.kind else {
        return false;
    };
    match process.activity {
        Activity::Start => process.incarnation > 0,
        Activity::Exit { .. } => true,
        Activity::Log { .. }
        | Activity::Assertion { .. }
        | Activity::DiskError(_)
        | Activity::LogsOmitted => false,
    }
}

/// Returns the targets of the last process fault up to `time`, unless they are many.
///
/// The node that misbehaves after a fault is often not the one at which a client notices.
fn suspects(report: &Report, time: Time) -> &[String] {
    let last_fault = report
        .faults
        .iter()
        .filter(|fault| !fault.on_links && fault.start.is_some_and(|start| start <= time))
        .max_by_key(|fault| fault.start);
    match last_fault {
        Some(fault) if fault.scope.nodes.len() <= MAX_SUSPECTS => &fault.scope.nodes,
        _ => &[],
    }
}

/// Returns the first anomaly that supports the verdict, preferably one with a place in the run.
fn first_anomaly(report: &Report) -> Option<&Anomaly> {
    report.anomalies.iter().min_by_key(|anomaly| {
        let is_unplaced = anomaly.time.is_none() && anomaly.operations.is_empty();
        (anomaly.inconclusive, is_unplaced)
    })
}

/// Returns the reports up to the failure of a node assertion, or none for another kind of anomaly.
fn assertion_reports<'a>(report: &'a Report, anomaly: &Anomaly) -> &'a [Evidence] {
    let failed = report.assertions.iter().find(|assertion| {
        anomaly.assertion.as_ref() == Some(&assertion.name) && !assertion.evidence.is_empty()
    });
    let Some(assertion) = failed else {
        return &[];
    };
    let count = assertion
        .evidence
        .partition_point(|evidence| Some(evidence.time_ns) <= anomaly.time);
    &assertion.evidence[..count]
}

fn end_time(operation: &StoredOperation) -> Time {
    Time(operation.completed.unwrap_or(operation.invoked))
}
