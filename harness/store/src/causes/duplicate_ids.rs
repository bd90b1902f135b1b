//! Explains duplicate IDs by what happened to the node between the two requests.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, Verdict};
use swelkie_protocol::Time;
use swelkie_protocol::text::short;
use swelkie_protocol::units::timestamp;

use super::{Cause, Records, count_anomalies};

const KIND: &str = "duplicate-id";

/// Finds duplicates that a restart or a clock rollback of the node explains.
pub(super) fn find(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    let listed = verdict.anomalies.iter().enumerate();
    let listed = listed.filter(|(_, anomaly)| anomaly.kind == KIND && anomaly.value.is_some());
    let (mut causes, mut unexplained) = (Vec::<Cause>::new(), 0);
    for (index, anomaly) in listed {
        let Some(cause) = explain(index, anomaly, records) else {
            unexplained += 1;
            continue;
        };
        match causes.iter_mut().find(|existing| existing.key == cause.key) {
            Some(existing) => existing.anomalies.push(index),
            None => causes.push(cause),
        }
    }
    // If all listed duplicates have one cause, attribute the unlisted ones to it too.
    let total = count_anomalies(&verdict.anomalies, &verdict.metrics, KIND);
    let single_cause = causes.len() == 1 && unexplained == 0;
    for cause in &mut causes {
        let cases = if single_cause {
            total
        } else {
            cause.anomalies.len() as u64
        };
        cause.cases.insert(KIND.to_owned(), cases);
    }
    causes
}

/// Returns the cause if one node returned the ID twice, with a restart or rollback in between.
fn explain(index: usize, anomaly: &Anomaly, records: &Records) -> Option<Cause> {
    let [first, second, ..] = anomaly.operations[..] else {
        return None;
    };
    let [first, second] = [first, second].map(|index| &records.history.operations[index]);
    if first.node != second.node {
        return None;
    }
    let (name, first_time) = (&records.history.nodes[first.node].name, first.completed?);
    let is_between = |time: &Time| (first_time..=second.invoked).contains(&time.nanos());
    let mut faults = records.faults.iter();
    let (reason, fault, event) = if first.incarnation == second.incarnation {
        let mut clock_faults = faults.filter(|fault| fault.scope.skews_clock(name));
        let (fault, verb, time) = clock_faults.find_map(|fault| {
            let (verb, time) = match (fault.scope.behind, fault.scope.ahead) {
                (true, _) => ("started", fault.start),
                (_, true) => ("ended", fault.end),
                // Drift alone never sets a clock back.
                _ => return None,
            };
            Some((fault, verb, time.filter(is_between)?))
        })?;
        let event = format!(
            "had its clock set back when {} {verb} at {time}",
            short(&fault.name)
        );
        ("clock-rollback", Some(fault), event)
    } else {
        let kill = faults.find(|fault| fault.took_down(name).is_some_and(|time| is_between(&time)));
        let culprit = kill.and_then(|fault| Some((short(&fault.name), fault.start?)));
        let culprit = culprit.map(|(fault, time)| format!(" by {fault} at {time}"));
        (
            "state-reset",
            kill,
            format!("was killed{}", culprit.unwrap_or_default()),
        )
    };
    let text = format!(
        "{name} returned {} at {}, {event}, and returned it again at {}",
        short(anomaly.value.as_deref()?),
        timestamp(first_time),
        timestamp(second.completed.unwrap_or(second.invoked)),
    );
    Some(Cause {
        key: format!("{KIND}/{reason}"),
        cases: BTreeMap::new(),
        text,
        faults: fault.iter().map(|fault| fault.name.clone()).collect(),
        anomalies: vec![index],
    })
}
