//! The verdict on a recorded history.

use std::io::Read;

use swelkie_checkers::{
    Anomaly, AnomalyKind, Operation, Outcome, Phase, Validity, Verdict, coverage, stats,
    transactions,
};
use swelkie_workloads::recorded::Schema;
use swelkie_workloads::{FinalReads, ImportedHistory, Workload, progress};

use super::error::Error;
use super::initial::InitialValue;
use super::reader::Recording;
use super::sequence::{Sequence, Survey};
use super::source::decode;
use super::ties::Order;
use super::{citations, independent, order};
use crate::check::headline;

/// Reads and checks a history of `workload`.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn check(input: &mut dyn Read, workload: &dyn Workload) -> Result<Verdict, Error> {
    check_from(input, workload, None)
}

/// Like [`check`], but the data start with `initial`. Workloads without an
/// [initial value](swelkie_workloads::recorded::Schema::has_initial_value) ignore it.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn check_from(
    input: &mut dyn Read,
    workload: &dyn Workload,
    initial: Option<&InitialValue>,
) -> Result<Verdict, Error> {
    // Registers start with null by default.
    let initial = initial.filter(|value| value.json() != "null");
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    let text = decode(&bytes)?;

    let has_final_state = workload.properties().final_state.is_some();
    order::check(&text, has_final_state, |sequence, order| {
        check_sequence(sequence, order, workload, initial)
    })
}

/// Checks a `sequence` of events under one assumption about its `order`.
fn check_sequence(
    sequence: Sequence,
    order: Order,
    workload: &dyn Workload,
    initial: Option<&InitialValue>,
) -> Result<(Verdict, Survey), Error> {
    // First read the history without independent keys. A value such as `[1, 2]` is taken for
    // `[key, value]` only if that fails.
    let error = match Recording::parse(sequence, workload, initial, &[]) {
        Ok(mut recording) => {
            order.apply(&mut recording.history);
            let survey = recording.survey;
            return Ok((check_recording(recording, workload, initial), survey));
        }
        // Do not try independent keys for registers, whose values already include a key.
        Err(error) if matches!(workload.schema(), Schema::Registers) => return Err(error),
        Err(error) => error,
    };

    match independent::read(sequence, workload, initial) {
        Ok((mut recordings, survey)) => {
            for (_, recording) in &mut recordings {
                order.apply(&mut recording.history);
            }
            Ok((independent::check(recordings, workload, initial), survey))
        }
        // Report the error of the attempt that got further, which is probably the intended format.
        Err(keyed) if keyed.line() > error.line() => Err(keyed),
        Err(_) => Err(error),
    }
}

/// Checks a history that has been read. Registers start with `initial`, or else with null.
pub(super) fn check_recording(
    recording: Recording,
    workload: &dyn Workload,
    initial: Option<&InitialValue>,
) -> Verdict {
    let mut check = Check {
        workload,
        recording,
        is_pooled: false,
    };
    let mut verdict = check.check_workload(initial);
    add_facts(&check.recording, &mut verdict);
    if verdict.validity == Validity::Valid {
        let history = &check.recording.history;
        let remark = headline::describe_valid(workload, history, check.final_reads(), &verdict);
        verdict.remark = Some(remark);
    }
    verdict
}

/// Adds the statistics of `recording` to its verdict, and puts the evidence in terms of the file.
/// That removes the nodes and times that the reader made up, and renumbers the operations.
pub(super) fn add_facts(recording: &Recording, verdict: &mut Verdict) {
    verdict
        .metrics
        .0
        .extend(stats::metrics(&recording.history).0);
    remove_placeholders(recording, verdict);
    citations::renumber(&recording.history, verdict);
}

fn is_ok(operation: &Operation) -> bool {
    operation.outcome == Outcome::Ok
}

/// Removes made-up nodes and unreliable times from the verdict.
fn remove_placeholders(recording: &Recording, verdict: &mut Verdict) {
    if recording.history.untimed {
        let metrics = &mut verdict.metrics.0;
        metrics.retain(|_, metric| metric.range().is_none());
        metrics.remove("ops.rate");
    }

    if recording.nodes.is_empty() {
        verdict.metrics.0.remove(transactions::REPLICATED);
    }

    let history = &recording.history;
    for anomaly in &mut verdict.anomalies {
        if history.untimed {
            anomaly.time = None;
        }
        let Some(counterexample) = &mut anomaly.counterexample else {
            continue;
        };
        for origin in counterexample.origins_mut() {
            if recording.is_anonymous(history.operation(origin.index)) {
                origin.node = None;
            }
            if history.untimed {
                origin.invoked = None;
                origin.completed = None;
            }
        }
    }
}

/// A check of a recording, which fills in the facts that the checkers need.
struct Check<'a> {
    workload: &'a dyn Workload,
    recording: Recording,
    /// `true` if the history marks no final reads, so that only its last read is checked.
    is_pooled: bool,
}

impl Check<'_> {
    /// Checks the workload's property and, unless that is violated, that the history tests it.
    fn check_workload(&mut self, initial: Option<&InitialValue>) -> Verdict {
        let revealed = self.split_off_probes();
        let mut imported = ImportedHistory {
            history: &mut self.recording.history,
            schema: self.workload.schema(),
            initial: initial.map(InitialValue::json),
            nodes: &self.recording.nodes,
            recovery: &self.recording.recovery,
            has_faults: self.recording.first_fault.is_some(),
            is_pooled: false,
        };
        let verdict = self.workload.check_imported(&mut imported);
        self.is_pooled = imported.is_pooled;

        let verdict = progress::with_revealed(verdict, &revealed);
        if verdict.validity == Validity::Invalid {
            return verdict;
        }
        verdict.merge(self.check_coverage())
    }

    /// If the workload checks a final state, removes the operations of the progress phase. Returns
    /// the violations that those operations revealed.
    fn split_off_probes(&mut self) -> Vec<Anomaly> {
        if self.workload.properties().final_state.is_none() {
            return Vec::new();
        }
        self.assign_incarnations();

        let recording = &mut self.recording;
        let revealed = progress::split_off_probes(self.workload, &mut recording.history);
        let remaining = recording.history.operations.len();
        recording.recovery.retain(|&index| index < remaining);
        revealed
    }

    /// Returns the reads on which the final state was checked.
    fn final_reads(&self) -> FinalReads {
        if self.is_pooled {
            return FinalReads::LastRead;
        }

        let history = &self.recording.history;
        let mut placeholders = self.recording.placeholders.values();
        if placeholders.any(|&node| history.nodes[node].checked) {
            let reads = history
                .operations
                .iter()
                .filter(|read| read.phase == Phase::Final && is_ok(read));
            return FinalReads::Anonymous(reads.count());
        }

        let read = history.nodes.iter().filter(|node| node.checked).count();
        let unread = self.recording.nodes.len() - read;
        FinalReads::NamedNodes { read, unread }
    }

    /// Returns an unknown verdict if too few operations succeeded to test the workload, for example
    /// if no write or no read did.
    fn check_coverage(&self) -> Verdict {
        let history = &self.recording.history;
        if history.operations.is_empty() {
            return Verdict::unknown(
                AnomalyKind::NoOperations,
                "the history has no client operations",
            );
        }

        let requests = history
            .operations
            .iter()
            .filter(|operation| !self.workload.resets_client(operation.f));
        if !requests.clone().any(is_ok) {
            return Verdict::unknown(
                AnomalyKind::NeverSucceeded,
                "no operation in the history is ok",
            );
        }

        let schema = self.workload.schema();
        let mut writes = requests
            .filter(|operation| schema.is_write(operation))
            .peekable();
        if writes.peek().is_some() && !writes.any(is_ok) {
            return Verdict::unknown(
                AnomalyKind::NeverSucceeded,
                "writes were attempted, but none is ok",
            );
        }
        coverage::check_written_and_read(history, |operation| self.workload.role(operation))
    }

    /// Assigns incarnations, so that two operations have the same one only if one node is known to
    /// have served both without a restart.
    fn assign_incarnations(&mut self) {
        let recording = &mut self.recording;
        for (rank, &index) in recording.history.completions.iter().enumerate() {
            let is_anonymous = recording.is_anonymous(&recording.history.operations[index]);
            let is_before_faults = recording.first_fault.is_none_or(|first| rank < first);
            let incarnation = match recording.incarnations[index] {
                Some(stated) if !is_anonymous => stated,
                None if !is_anonymous && is_before_faults => 0,
                // The incarnation is unknown, so it gets a number that no other operation has.
                _ => u32::MAX - rank as u32,
            };
            recording.history.operations[index].incarnation = incarnation;
        }
    }
}
