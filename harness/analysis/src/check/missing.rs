//! Adds evidence to the anomalies that report a missing value: why it is missing, or else which
//! faults were active.

use std::collections::BTreeMap;

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{
    Anomaly, AnomalyKind, History, MissingValue, Operation, Phase, Value, Verdict,
};
use swelkie_engine::{FaultRecord, FinishedRun};
use swelkie_protocol::Time;
use swelkie_protocol::units::timestamp;

use crate::causes::{Records, explain_values};
use crate::faults::format_faults;
use crate::propagation::is_missing_value;

/// Explains the missing values that `verdict` lists, by the index of their anomaly.
pub(super) fn explain(verdict: &Verdict, records: &Records) -> BTreeMap<usize, String> {
    let mut indices = Vec::new();
    let mut values: Vec<&MissingValue> = Vec::new();
    for (index, anomaly) in verdict.anomalies.iter().enumerate() {
        let value = verdict.missing.iter().find(|missing| {
            missing.kind == anomaly.kind
                && anomaly.value.as_deref() == Some(records.history.values.text(missing.value))
        });
        if let Some(value) = value {
            indices.push(index);
            values.push(value);
        }
    }

    let (Some(propagation), [_, ..]) = (records.propagation, values.as_slice()) else {
        return BTreeMap::new();
    };
    let explanations = explain_values(&values, propagation, records.history, records.faults);
    indices
        .into_iter()
        .zip(explanations)
        .filter_map(|(index, paragraphs)| Some((index, paragraphs.into_iter().next()?)))
        .collect()
}

/// Suggests a longer recovery if the reads show that a missing value reached some node between its
/// last two reads of the recovery. It is used if the value's path explains nothing.
pub(super) fn describe_late_arrival(history: &History, anomaly: &Anomaly) -> Option<String> {
    if !matches!(anomaly.kind, AnomalyKind::Lost | AnomalyKind::Partial) {
        return None;
    }
    let value = anomaly.value.as_deref()?;

    let mut last_reads = vec![None; history.nodes.len()];
    for (_, read) in history.completed() {
        let Value::ReadDiff(diff) = &read.output else {
            continue;
        };
        if read.phase == Phase::Recovery {
            last_reads[read.node] = Some(read.invoked);
        } else if read.phase == Phase::Final
            && let Some(lacked) = last_reads[read.node]
            && diff
                .added
                .iter()
                .any(|&id| history.values.text(id) == value)
        {
            return Some(format!(
                "{} got the value only after {}, so it may still have been spreading. Pass a \
                 longer `--recovery` to find out.",
                history.nodes[read.node].name,
                timestamp(lacked),
            ));
        }
    }
    None
}

/// Returns a sentence that lists the faults of the period in which a value went missing, without
/// blaming any of them. It is used if the value's path explains nothing, for example because the
/// nodes talk over sockets.
pub(super) fn describe_faults(
    run: &FinishedRun,
    anomaly: &Anomaly,
    paused_threads: bool,
) -> Option<String> {
    let spreads = run.workload.properties().propagates || run.sockets.is_between_nodes;
    // Skip anomalies without a value. The reads of a counter do not show which add is missing, nor
    // when it was made.
    if !spreads || !is_missing_value(anomaly) || anomaly.value.is_none() {
        return None;
    }
    let operations = anomaly
        .operations
        .iter()
        .map(|&index| run.history.operation(index));
    let since = operations
        .clone()
        .map(|operation| operation.invoked)
        .min()?;
    // A value vanishes between two reads. Any other value could have arrived until the final reads.
    let until = if anomaly.kind == AnomalyKind::Vanished {
        operations.map(Operation::end_time).max()?
    } else {
        let end = run.milestones.healed.unwrap_or(run.milestones.end);
        end.nanos().max(since)
    };

    let effective = run.faults.iter().filter(|fault| fault.affected > 0);
    let (active, others): (Vec<&FaultRecord>, Vec<&FaultRecord>) =
        effective.partition(|fault| fault.overlaps(Time(since), Time(until)));
    let period = format!("between {} and {}", timestamp(since), timestamp(until));
    if !active.is_empty() {
        let active = format_faults(&active);
        return Some(format!("Faults {period}: {active}."));
    }

    // The losses of `--loss` belong to no fault of the schedule, and may have happened at any time.
    let mut circumstances = run.circumstances.iter();
    if circumstances.any(|each| each.kind == CircumstanceKind::MessageLoss) {
        return Some("The network could lose messages throughout the run.".to_owned());
    }

    // Mention the last earlier fault, which may have broken a connection permanently.
    let earlier = others
        .iter()
        .copied()
        .filter(|fault| fault.overlaps(Time::ZERO, Time(since)));
    Some(match earlier.max_by_key(|fault| fault.end) {
        Some(last) => format!(
            "No fault was in effect {period}. The last earlier fault: {}.",
            format_faults(&[last])
        ),
        // Do not claim that the nodes were left alone. The summary mentions the pauses.
        None if paused_threads => return None,
        None if others.is_empty() => "No fault affected a node or a message.".to_owned(),
        None => format!(
            "No fault had affected a node or a message by {}.",
            timestamp(until)
        ),
    })
}
