//! Adds evidence to the anomalies that report a missing value: why it is missing, or else which
//! faults were active.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, MissingValue, Verdict};
use swelkie_engine::{FaultRecord, FinishedRun};
use swelkie_protocol::Time;
use swelkie_protocol::units::timestamp;

use crate::causes::{Records, explain_values};
use crate::faults::{format_faults, overlaps};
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

/// Returns a sentence that lists the faults since a missing value was added, without blaming any of
/// them. It is used if the value's path explains nothing, for example because the nodes talk over
/// sockets.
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
    let operations = anomaly.operations.iter();
    let since = operations
        .map(|&index| run.history.operation(index))
        .map(|operation| operation.invoked)
        .min()?;
    let until = run.milestones.healed.unwrap_or(Time::MAX).nanos();

    let effective = run.faults.iter().filter(|fault| fault.affected > 0);
    let (active, others): (Vec<&FaultRecord>, Vec<&FaultRecord>) =
        effective.partition(|fault| overlaps(fault, since, until));
    let time = timestamp(since);
    if !active.is_empty() {
        let active = format_faults(&active);
        return Some(format!("Faults in effect since {time}: {active}."));
    }

    // Mention the last earlier fault, which may have broken a connection permanently.
    let earlier = others.into_iter().filter(|fault| overlaps(fault, 0, since));
    Some(match earlier.max_by_key(|fault| fault.end) {
        Some(last) => format!(
            "No fault was in effect since {time}. The last earlier fault: {}.",
            format_faults(&[last])
        ),
        // Do not claim that the nodes were left alone. The summary mentions the pauses.
        None if paused_threads => return None,
        None => "No fault affected a node or a message.".to_owned(),
    })
}
