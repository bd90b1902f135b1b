//! Ids that a node gave twice, and what happened to it in between.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, Verdict};
use swelkie_protocol::Time;
use swelkie_protocol::text::short;
use swelkie_protocol::units::moment;

use super::{Cause, Records, count};

const KIND: &str = "duplicate-id";

/// Those between which the node began anew, or its clock was set back.
pub(super) fn find(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    let told = verdict.anomalies.iter().enumerate();
    let told = told.filter(|(_, one)| one.kind == KIND && one.element.is_some());
    let (mut causes, mut open) = (Vec::<Cause>::new(), 0);
    for (index, anomaly) in told {
        let Some(cause) = between(index, anomaly, records) else {
            open += 1;
            continue;
        };
        match causes.iter_mut().find(|known| known.key == cause.key) {
            Some(known) => known.anomalies.push(index),
            None => causes.push(cause),
        }
    }
    // Those that are not told are like those that are.
    let all = count(&verdict.anomalies, &verdict.figures, KIND);
    let alike = causes.len() == 1 && open == 0;
    for cause in &mut causes {
        let cases = if alike {
            all
        } else {
            cause.anomalies.len() as u64
        };
        cause.cases.insert(KIND.to_owned(), cases);
    }
    causes
}

/// What happened to a node from one time to the other.
fn between(index: usize, anomaly: &Anomaly, records: &Records) -> Option<Cause> {
    let [once, again, ..] = anomaly.operations[..] else {
        return None;
    };
    let [once, again] = [once, again].map(|index| &records.history.operations[index]);
    if once.node != again.node {
        return None;
    }
    let (name, then) = (&records.history.nodes[once.node].name, once.completed?);
    let meanwhile = |at: &Time| (then..=again.invoked).contains(&at.nanos());
    let mut faults = records.faults.iter();
    let (reason, fault, did) = if once.incarnation == again.incarnation {
        let mut back = faults.filter(|fault| fault.scope.sets_clock(name));
        let (fault, at) =
            back.find_map(|fault| Some((fault, fault.ended.filter(|at| meanwhile(at))?)))?;
        let did = format!(
            "had its clock set back as {} ended at {at}",
            short(&fault.name)
        );
        ("clock-set-back", Some(fault), did)
    } else {
        let killed = faults
            .find(|fault| fault.scope.ends(name) && fault.began.is_some_and(|at| meanwhile(&at)));
        let by = killed.and_then(|fault| Some((short(&fault.name), fault.began?)));
        let by = by.map(|(fault, at)| format!(" by {fault} at {at}"));
        (
            "begun-anew",
            killed,
            format!("was ended{}", by.unwrap_or_default()),
        )
    };
    let text = format!(
        "{name} gave {} at {}, {did}, and gave it again at {}",
        short(anomaly.element.as_deref()?),
        moment(then),
        moment(again.completed.unwrap_or(again.invoked)),
    );
    Some(Cause {
        key: format!("{KIND}/{reason}"),
        cases: BTreeMap::new(),
        text,
        faults: fault.iter().map(|fault| fault.name.clone()).collect(),
        anomalies: vec![index],
    })
}
