//! The part of a run that an anomaly concerns.

use std::collections::BTreeSet;

use swelkie_checkers::Anomaly;
use swelkie_checkers::node_assertions::{Evidence, reports_key};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_store::archive::{Operations, StoredOperation};
use swelkie_store::report::Report;
use swelkie_store::timeline::{Activity, EventKind, ProcessEvent};

use super::entries::Entry;
use super::subject::Subject;

/// If a run has at most this many operations before its recovery phase, an excerpt of its timeline
/// shows them all.
const MAX_FEATURED: usize = 20;

/// An anomaly, with the part of the run that it concerns.
pub(super) struct Focus<'a> {
    pub anomaly: &'a Anomaly,
    pub subject: Subject,
    /// The nodes at which the evidence was observed.
    pub nodes: BTreeSet<String>,
    /// The time of the anomaly.
    pub time: Time,
    /// The time of the last piece of evidence, or of the last featured operation.
    pub end: Time,
    /// The operations that are always shown, even if they concern other keys or values.
    pub featured: BTreeSet<usize>,
    /// The faults of the run.
    pub faults: &'a [FaultRecord],
    /// If the anomaly is a failed assertion in a node's code, the reports that nodes logged about
    /// that assertion.
    reports: &'a [Evidence],
}

impl<'a> Focus<'a> {
    pub(super) fn new(report: &'a Report, history: &Operations, anomaly: &'a Anomaly) -> Focus<'a> {
        let reports = assertion_reports(report, anomaly);
        let operations: Vec<&StoredOperation> = history
            .all
            .iter()
            .filter(|operation| anomaly.operations.contains(&operation.op))
            .collect();

        // An anomaly without a time, such as a failed `--assert`, is about the run as a whole.
        let operations_end = operations.iter().copied().map(end_time).max();
        let time = match anomaly.time {
            Some(time) => Time(time),
            None => operations_end.unwrap_or(report.milestones.end),
        };

        let mut nodes = BTreeSet::from_iter(anomaly.node_name.clone());
        nodes.extend(operations.iter().map(|operation| operation.node.clone()));
        nodes.extend(reports.iter().map(|evidence| evidence.node.clone()));

        let arguments = operations.iter().map(|operation| operation.input.as_str());
        Focus {
            anomaly,
            subject: Subject::new(report.spec.workload(), anomaly, arguments),
            nodes,
            time,
            end: operations_end.map_or(time, |end| end.max(time)),
            featured: BTreeSet::new(),
            faults: &report.faults,
            reports,
        }
    }

    /// Marks all operations before the recovery phase as featured, if there are few. In a minimized
    /// run, every operation is needed for the failure, even those on other keys or values.
    pub(super) fn feature_few_operations(&mut self, history: &Operations) {
        let mut operations: Vec<&StoredOperation> = history.all.iter().collect();
        operations.retain(|operation| !operation.recovery && !operation.progress);
        if operations.len() > MAX_FEATURED {
            return;
        }
        for operation in operations {
            self.featured.insert(operation.op);
            self.end = self.end.max(end_time(operation));
        }
    }

    pub(super) fn is_evidence(&self, entry: &Entry) -> bool {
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
                // An assertion can fail because two reports with the same key disagree. Only the
                // second report is then marked as failed, so recognize the first by its key.
                is_same_step && (*failed || self.is_conflicting_report(text, report))
            }),
            Activity::Start
            | Activity::Log { .. }
            | Activity::Disk(_)
            | Activity::DiskError(_)
            | Activity::Damage(_)
            | Activity::LogsOmitted => false,
        }
    }

    /// Returns `true` if `line` is a report of the failed assertion, with the same key as `report`.
    fn is_conflicting_report(&self, line: &str, report: &Evidence) -> bool {
        match (&self.anomaly.assertion, &report.key) {
            (Some(name), Some(key)) => reports_key(line, name, key),
            _ => false,
        }
    }
}

/// Returns the first anomaly that supports the verdict, preferably one that has a time or names
/// some operations.
pub(super) fn first_anomaly(report: &Report) -> Option<&Anomaly> {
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
