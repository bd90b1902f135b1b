//! Explains duplicate IDs by what happened to the node between the requests, or by rounding.

use std::collections::BTreeMap;

use swelkie_checkers::{AnomalyKind, History, Operation, Outcome, Value, ValueId, Verdict};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::{grouped, short};
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::{Records, count_anomalies, positions};

const KIND: AnomalyKind = AnomalyKind::DuplicateId;
/// The minimum number of distinct IDs for a diagnosis of rounding. Fewer IDs could all look rounded
/// by chance.
const MIN_ROUNDED_IDS: usize = 8;

/// An event that can make a node repeat an ID, if it occurs between two requests to that node.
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

/// Finds duplicates that rounding, a restart or a clock rollback explains.
pub(super) fn find(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    if !verdict.anomalies.iter().any(|anomaly| anomaly.kind == KIND) {
        return Vec::new();
    }

    // The verdict lists only the first duplicates, so the history is searched for all of them.
    let by_id = requests_by_id(records.history);
    let mut causes: Vec<Cause> = Vec::new();
    for (&id, requests) in &by_id {
        if requests.len() < 2 {
            continue;
        }
        // If any ID repeats without a reset, blame no reset at all, because the other repetitions
        // may span one only by chance. Rounding may still explain the duplicates.
        let Some(reset) = explain(requests, records.faults, records.history) else {
            return Vec::from_iter(rounding(verdict, &by_id, records));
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
                let text = describe(id, requests, reset, records.history);
                causes.push(new_cause(index, reset, text));
            }
            // A new cause needs a duplicate that the verdict lists, because that anomaly serves as
            // its example.
            (None, None) => {}
        }
    }
    causes
}

/// Returns the cause of all duplicates, if the IDs have lost their low bits in a conversion to a
/// 64-bit float (a double).
fn rounding(
    verdict: &Verdict,
    by_id: &BTreeMap<ValueId, Vec<&Operation>>,
    records: &Records,
) -> Option<Cause> {
    let history = records.history;
    let ids = by_id
        .keys()
        .map(|&id| history.values.text(id).trim_start_matches('-').parse().ok());
    let ids: Vec<u128> = ids.collect::<Option<_>>()?;

    // Require that some node repeats its own ID. If nodes only repeat each other, they may be
    // generating the same random numbers, which has nothing to do with rounding.
    let mut repetitions = by_id.values().flat_map(|requests| requests.windows(2));
    let repeats_itself = repetitions.any(|pair| {
        pair[0].node == pair[1].node
            && reset_between(pair[0], pair[1], records.faults, history).is_none()
    });
    if !repeats_itself || !are_rounded(&ids) {
        return None;
    }

    let anomalies = &verdict.anomalies;
    let listed = positions(anomalies, |anomaly| anomaly.kind == KIND);
    let text = format!(
        "{}. All {} distinct ids are values of a 64-bit float, which rounds integers above 2^53",
        anomalies[*listed.first()?].text,
        grouped(ids.len() as u64),
    );
    let cause = Cause::unexplained(KIND, count_anomalies(anomalies, &KIND), listed);
    Some(cause.explained_by(Reason::Rounded, text))
}

/// Returns `true` if `ids` look like large integers that were rounded to the precision of an `f64`.
///
/// IDs that merely end in zeros, such as a shifted or scaled timestamp, fit into an `f64` too. Such
/// IDs never use the last significant bit or digit of the `f64`, so at least one of `ids` must use
/// it.
fn are_rounded(ids: &[u128]) -> bool {
    if ids.len() < MIN_ROUNDED_IDS || ids.iter().any(|&id| spacing(id) == 1) {
        return false;
    }

    // C and Python print the exact value of a double.
    if ids.iter().all(|&id| id.is_multiple_of(spacing(id))) {
        return ids.iter().any(|&id| id & spacing(id) != 0);
    }
    // Go and JavaScript print its shortest digits and pad them with zeros, as Rust does.
    ids.iter()
        .all(|&id| (id as f64).to_string() == id.to_string())
        && ids
            .iter()
            .any(|&id| !id.is_multiple_of(10_u128.pow(spacing(id).ilog10() + 1)))
}

/// Returns the distance between the integers around `id` that a double can hold.
fn spacing(id: u128) -> u128 {
    let bits = u128::BITS - id.leading_zeros();
    1 << bits.saturating_sub(f64::MANTISSA_DIGITS)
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
    fn causes(replies: &[(u32, u64)]) -> Vec<(String, u64)> {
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
            unread_input: &BTreeMap::new(),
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
    fn only_ids_with_the_precision_of_a_double_count_as_rounded() {
        const MILLIS: u64 = 1_700_000_000_000;

        fn is_blamed(id: fn(u64) -> u64) -> bool {
            let replies: Vec<_> = (0..100).map(|count| (0, id(count))).collect();
            causes(&replies)
                .iter()
                .any(|(key, _)| key == "duplicate-id/rounded")
        }
        fn snowflake(count: u64) -> u64 {
            ((MILLIS + count / 2) << 22) + count % 2
        }

        assert!(is_blamed(|count| ((1 << 55) + count) as f64 as u64));
        assert!(is_blamed(|count| (snowflake(count) as f64)
            .to_string()
            .parse()
            .unwrap()));

        assert!(!is_blamed(|count| (1 << 55) + count / 2));
        assert!(!is_blamed(|count| (MILLIS + count / 2) << 22));
        assert!(!is_blamed(|count| (MILLIS * 1000 + count / 2) * 1000));
        assert!(!is_blamed(|count| count / 2));
    }

    #[test]
    fn unlisted_duplicates_are_counted() {
        let before = (0..20).map(|id| (0, id));
        let after = (0..20).map(|id| (1, id));
        let replies: Vec<_> = before.chain(after).collect();
        assert_eq!(causes(&replies), [(format!("{KIND}/state-reset"), 20)]);
    }
}
