//! Explains duplicate IDs by what happened to the node between the requests.

use std::collections::BTreeMap;

use swelkie_checkers::{AnomalyKind, History, Operation, Outcome, Value, ValueId, Verdict};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::short;
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::Records;

const KIND: AnomalyKind = AnomalyKind::DuplicateId;

/// An event between two requests to one node that can make it repeat an ID.
#[derive(Clone, Copy)]
enum Reset<'a> {
    /// The node restarted. Contains the fault that killed it, if the records show one.
    Restart(Option<&'a FaultRecord>),
    /// The start or the end of a fault set the node's clock back.
    ClockRollback { fault: &'a FaultRecord, time: Time },
}

impl<'a> Reset<'a> {
    fn reason(self) -> Reason {
        match self {
            Reset::Restart(_) => Reason::StateReset,
            Reset::ClockRollback { .. } => Reason::ClockRollback,
        }
    }

    fn fault(self) -> Option<&'a FaultRecord> {
        match self {
            Reset::Restart(fault) => fault,
            Reset::ClockRollback { fault, .. } => Some(fault),
        }
    }

    /// Describes the event as a predicate of the node: `was killed by kill-1 at 2.000 s`.
    fn describe(self) -> String {
        match self {
            Reset::Restart(Some(fault)) if !fault.scope.action.terminates() => {
                format!("gave up on an error of {}", short(&fault.name))
            }
            Reset::Restart(Some(FaultRecord {
                name,
                start: Some(time),
                ..
            })) => format!("was killed by {} at {time}", short(name)),
            Reset::Restart(_) => "was restarted".to_owned(),
            Reset::ClockRollback { fault, time } => {
                let verb = if fault.scope.behind {
                    "started"
                } else {
                    "ended"
                };
                let name = short(&fault.name);
                format!("had its clock set back when {name} {verb} at {time}")
            }
        }
    }
}

/// Finds duplicates that a restart or a clock rollback of the node explains.
pub(super) fn find(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    if !verdict.anomalies.iter().any(|anomaly| anomaly.kind == KIND) {
        return Vec::new();
    }

    // The verdict lists only the first duplicates, so the history is searched for all of them.
    let mut causes: Vec<Cause> = Vec::new();
    for (id, requests) in requests_by_id(records.history) {
        if requests.len() < 2 {
            continue;
        }
        // If IDs also repeat without a reset, some repetitions span a reset by chance.
        let Some(reset) = explain(&requests, records.faults, records.history) else {
            return Vec::new();
        };
        let id = records.history.values.text(id);
        let anomaly_index = verdict
            .anomalies
            .iter()
            .position(|anomaly| anomaly.kind == KIND && anomaly.value.as_deref() == Some(id));

        let existing = causes
            .iter_mut()
            .find(|cause| cause.reason == Some(reset.reason()));
        match (existing, anomaly_index) {
            (Some(cause), _) => {
                *cause.cases.entry(KIND).or_default() += 1;
                cause.anomalies.extend(anomaly_index);
            }
            (None, Some(index)) => {
                let text = describe(id, &requests, reset, records.history);
                causes.push(new_cause(index, reset, text));
            }
            // Only a listed duplicate can start a cause, because it serves as the example.
            (None, None) => {}
        }
    }
    causes
}

/// Creates the cause of one duplicate, which is the anomaly at `anomaly_index`.
fn new_cause(anomaly_index: usize, reset: Reset, text: String) -> Cause {
    let mut cause =
        Cause::unexplained(KIND, 1, vec![anomaly_index]).explained_by(reset.reason(), text);
    if let Some(fault) = reset.fault() {
        cause.faults.push(fault.name.clone());
    }
    cause
}

/// Returns the requests that returned each ID, in completion order.
fn requests_by_id(history: &History) -> BTreeMap<ValueId, Vec<&Operation>> {
    let mut requests: BTreeMap<ValueId, Vec<&Operation>> = BTreeMap::new();
    for (_, operation) in history.completed() {
        if let (Outcome::Ok, &Value::Interned(id)) = (operation.outcome, &operation.output) {
            requests.entry(id).or_default().push(operation);
        }
    }
    requests
}

/// Returns the reset before the first repetition of an ID, if every repetition follows a reset.
fn explain<'a>(
    requests: &[&Operation],
    faults: &'a [FaultRecord],
    history: &History,
) -> Option<Reset<'a>> {
    let resets: Option<Vec<Reset>> = requests
        .windows(2)
        .map(|pair| reset_between(pair[0], pair[1], faults, history))
        .collect();
    resets?.first().copied()
}

/// Returns the restart or clock rollback between two requests, if one node served both.
fn reset_between<'a>(
    first: &Operation,
    second: &Operation,
    faults: &'a [FaultRecord],
    history: &History,
) -> Option<Reset<'a>> {
    if first.node != second.node {
        return None;
    }
    let node = &history.nodes[first.node].name;
    let between = Time(first.completed?)..=Time(second.invoked);

    if first.incarnation != second.incarnation {
        let kill = faults.iter().find(|fault| {
            let killed = fault.took_down(node);
            killed.is_some_and(|time| between.contains(&time))
        });
        return Some(Reset::Restart(kill));
    }
    faults.iter().find_map(|fault| {
        let time = rollback_time(fault, node)?;
        between
            .contains(&time)
            .then_some(Reset::ClockRollback { fault, time })
    })
}

/// Returns the time at which `fault` set the clock of `node` back, if it did.
fn rollback_time(fault: &FaultRecord, node: &str) -> Option<Time> {
    if !fault.scope.skews_clock(node) || fault.spared(node) {
        None
    } else if fault.scope.behind {
        fault.start
    } else if fault.scope.ahead {
        fault.end
    } else {
        // Drift alone never sets a clock back.
        None
    }
}

fn describe(id: &str, requests: &[&Operation], reset: Reset, history: &History) -> String {
    let [first, second] = [requests[0], requests[1]]
        .map(|request| timestamp(request.completed.unwrap_or(request.invoked)));
    format!(
        "{} returned {} at {first}, {}, and returned it again at {second}",
        history.nodes[requests[0].node].name,
        short(id),
        reset.describe(),
    )
}

#[cfg(test)]
mod tests {
    use swelkie_checkers::unique_ids;
    use swelkie_workloads::registry::{self, Options};

    use super::*;
    use crate::causes::requests::RequestAnalysis;
    use crate::histories;

    /// Returns the key and count of each cause, for a node that returns these IDs in these
    /// incarnations.
    fn causes(replies: &[(u32, u32)]) -> Vec<(String, u64)> {
        let mut events = String::new();
        for (_, id) in replies {
            events += r#"{"process":0,"type":"invoke","f":"generate","node":"n0"}"#;
            events += &format!(r#"{{"process":0,"type":"ok","f":"generate","value":{id}}}"#);
        }
        let workload = registry::build("unique-ids", &Options::default()).unwrap();
        let mut history = histories::read(&mut events.as_bytes(), &*workload).unwrap();
        for (operation, &(incarnation, _)) in history.operations.iter_mut().zip(replies) {
            operation.incarnation = incarnation;
        }

        let records = Records {
            history: &history,
            faults: &[],
            propagation: None,
            requests: &RequestAnalysis::default(),
            panics: &[],
            violations: &swelkie_engine::ViolationLog::default(),
        };
        find(&unique_ids::check(&history), &records)
            .into_iter()
            .map(|cause| (cause.key, cause.cases[&KIND]))
            .collect()
    }

    #[test]
    fn restart_is_not_blamed_for_an_id_that_repeats_anyway() {
        assert_eq!(causes(&[(0, 7), (1, 7), (1, 7)]), []);
        assert_eq!(causes(&[(0, 7), (0, 8), (0, 8), (1, 7)]), []);
    }

    #[test]
    fn unlisted_duplicates_are_counted() {
        let before = (0..20).map(|id| (0, id));
        let after = (0..20).map(|id| (1, id));
        let replies: Vec<_> = before.chain(after).collect();
        assert_eq!(causes(&replies), [(format!("{KIND}/state-reset"), 20)]);
    }
}
