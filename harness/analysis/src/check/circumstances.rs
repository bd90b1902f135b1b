//! Collects the circumstances of a run: the facts that may excuse an anomaly, such as a node that
//! stayed down. Each circumstance has a period, which is compared with that of the anomaly.

use std::ops::RangeInclusive;

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind};
use swelkie_checkers::{AnomalyKind, Nanos, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::Time;
use swelkie_store::report::{Warning, WarningKind};

use super::Requirements;
use super::nodes::{damage, exits};
use super::progress::{no_progress, stopped_answering};
use super::traffic::sockets;

/// Returns the circumstances that the engine has reported, and those that its records show.
pub(super) fn of_run(run: &FinishedRun, requirements: &Requirements) -> Vec<Circumstance> {
    let mut circumstances = run.circumstances.clone();

    // A node that responds to its peers but not to clients is usually excused, because it may be a
    // follower. Remove that excuse for a *stuck* member, which has stopped answering a kind of
    // request that it used to answer.
    if let Some(stuck) = run.stuck_member() {
        circumstances.retain(|each| {
            each.kind != CircumstanceKind::RespondsToPeers || each.node != Some(stuck.node)
        });
    }
    if run.end_reason.is_early() {
        let end = run.milestones.end;
        let text = format!("the run ended early, at {end}");
        let period = end.nanos()..=Nanos::MAX;
        circumstances.push(Circumstance::new(
            CircumstanceKind::EndedEarly,
            period,
            text,
        ));
    }
    circumstances.extend(exits::circumstances(run));
    circumstances.extend(damage::circumstance(run));
    circumstances.extend(sockets::circumstances(run, requirements));
    circumstances.extend(no_progress::circumstances(run));
    circumstances.extend(stopped_answering::circumstance(run));
    circumstances
}

/// Returns the period from the end of the initial startup until `end`. The startup is left out
/// because it has no bearing on the operations. If the startup failed, the period begins with the
/// run.
pub(super) fn until(run: &FinishedRun, end: Time) -> RangeInclusive<Nanos> {
    // Start one nanosecond later, to also leave out the event that ended the startup.
    let start = run.milestones.zero.map_or(0, |zero| zero.nanos() + 1);
    start.min(end.nanos())..=end.nanos()
}

/// Returns a warning if the simulator throttled (slowed down) a busy node after the startup, unless
/// an anomaly has reported it.
pub(super) fn throttling_warning(run: &FinishedRun, verdict: &Verdict) -> Option<Warning> {
    let is_reported = verdict.anomalies.iter().any(|anomaly| {
        anomaly.excuse == Some(CircumstanceKind::Throttled)
            || anomaly.kind == AnomalyKind::SimulatorLimit
    });
    if is_reported {
        return None;
    }

    let period = until(run, run.milestones.end);
    let mut throttled: Vec<&Circumstance> = run
        .circumstances
        .iter()
        .filter(|each| {
            each.kind == CircumstanceKind::Throttled && period.contains(each.period.end())
        })
        .collect();
    throttled.dedup_by_key(|each| each.node);

    let (first, others) = throttled.split_first()?;
    let text = match others.len() {
        0 => first.text.clone(),
        count => format!("{}; {count} more did so too", first.text),
    };
    Some(Warning::new(WarningKind::Throttled, text))
}
