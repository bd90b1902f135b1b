//! Decides the outcome of one run of a hunt, and repeats the run with other options if necessary.
//!
//! The hunt has guessed the run's length, recovery time and latency, and must not blame the nodes
//! for a bad guess. It therefore repeats some runs with other values. Each execution of a run is
//! called a *trial*. The hunt never changes a verdict: the result is the report of one of the
//! trials, as `swelkie test` would have judged it.

use std::time::Duration;

use swelkie_checkers::{Anomaly, AnomalyKind, Class, Validity};
use swelkie_protocol::text::grouped;
use swelkie_protocol::units::short_duration;
use swelkie_spec::RunSpec;
use swelkie_store::report::{Report, Warning, WarningKind};
use swelkie_store::{ExitStatus, RunError};

use super::budget::{CONFIRMATION_GROWTH, is_storm, long_recovery};
use super::failure::{Failure, may_recover_later};
use crate::profile::Cost;
use crate::swarm::Swarm;

/// A reason to repeat a run, with the option that changes.
#[derive(Clone, Copy, Debug)]
enum Rerun {
    /// The nodes have not converged, but may only be late.
    LongerRecovery(Duration),
    /// The faults have left too little time for some kind of operation to succeed. In a longer run,
    /// the faults still end at the same times, which leaves more time after them.
    LongerRun(Duration),
    /// The run is undecided, and the nodes may be unable to work at the drawn latency. The rerun
    /// has the latency at which they worked during profiling.
    LowerLatency(Duration),
    /// A storm of messages has cut the run short. On a slower network, messages that trigger each
    /// other complete fewer rounds in the same time.
    HigherLatency(Duration),
    /// A storm of messages has cut short a run without clients, after the run had `waited` a long
    /// time for recovery. A cluster that does not converge may send ever more messages, so that
    /// only a run with a short recovery can reach a verdict.
    ShorterRecovery {
        recovery: Duration,
        waited: Duration,
    },
}

/// Executes any reruns of a `drawn` run, whose first trial has this `report`. Returns the report
/// that counts, and the failures that more time would not have resolved.
///
/// `execute` runs a specification up to a number of events. Live runs have no such limit.
pub(super) fn settle(
    swarm: Swarm,
    drawn: &RunSpec,
    mut report: Report,
    max_events: Option<u64>,
    mut execute: impl FnMut(RunSpec, Option<u64>) -> Result<Report, RunError>,
) -> Result<(Report, Vec<Failure>), RunError> {
    // A trial whose waits were shortened proves nothing, so repeat it with the full waits. If it
    // failed, allow more events, because the rerun will probably have to sit through those waits.
    let has_failed = report.exit_status == ExitStatus::Failure;
    if report.run.was_shortened && (has_failed || !is_cut_short(&report)) {
        let factor = if has_failed { CONFIRMATION_GROWTH } else { 1 };
        let limit = max_events.map(|limit| limit.saturating_mul(factor));
        report = execute(drawn.clone(), limit)?;
    }

    let mut reruns = Vec::new();
    let mut first_storm = None;

    // Only simulations have `max_events`. Live runs get no reruns, because they would not repeat
    // themselves.
    while let Some(max_events) = max_events
        && let Some(rerun) = next_rerun(swarm, &report, max_events, &reruns)
    {
        let (spec, limit) = rerun.trial(drawn, &report, max_events);
        let mut repeated = execute(spec, Some(limit))?;
        reruns.push(rerun);

        // If two trials have the same failure, return the shorter one, because it is faster to
        // shrink.
        match rerun {
            Rerun::LongerRecovery(recovery) => {
                let remaining = Failure::reportable(&repeated);
                let failures = lasting_failures(&report, recovery, |failure| {
                    remaining.iter().any(|other| other.key == failure.key)
                });
                if !failures.is_empty() {
                    return Ok((report, failures));
                }
                if repeated.validity == Validity::Valid && first_storm.is_none() {
                    warn_of_slow_recovery(&mut repeated, report.spec.recovery().timeout);
                    return Ok((repeated, Vec::new()));
                }
                report = repeated;
            }
            Rerun::LongerRun(_) | Rerun::LowerLatency(_) => report = repeated,
            Rerun::HigherLatency(_) => first_storm = Some(std::mem::replace(&mut report, repeated)),
            Rerun::ShorterRecovery { waited, .. } => {
                let failures =
                    lasting_failures(&repeated, waited, |failure| failure.is_excused_in(&report));
                if !failures.is_empty() {
                    return Ok((repeated, failures));
                }
            }
        }
    }

    let failures = Failure::reportable(&report);
    if !failures.is_empty() {
        return Ok((report, failures));
    }

    // If the drawn run ended in a storm, report that run, even if the rerun on a slower network
    // passed.
    let mut report = first_storm.unwrap_or(report);
    if let Some(limit) = report.run.events.exceeded_limit {
        warn_of_event_limit(&mut report, limit, swarm.profile.cost);
    }
    Ok((report, Vec::new()))
}

/// Returns the rerun that the latest `report` calls for after the `earlier` reruns, if any. It never
/// changes an option that the user has set.
fn next_rerun(swarm: Swarm, report: &Report, max_events: u64, earlier: &[Rerun]) -> Option<Rerun> {
    let has_drawn_recovery = swarm.given.recovery.is_none();
    if !Failure::reportable(report).is_empty() {
        let may_be_late = has_drawn_recovery
            && may_recover_later(report)
            && !matches!(earlier.last(), Some(Rerun::LongerRecovery(_)));
        return may_be_late.then(|| Rerun::LongerRecovery(long_recovery(report, max_events)));
    }

    if earlier.is_empty()
        && swarm.given.latency.is_none()
        && swarm.profile.is_valid
        && let Some(latency) = swarm.profile.latency
        && report.spec.latency > Some(latency)
        && may_lack_speed(report)
    {
        return Some(Rerun::LowerLatency(latency));
    }

    let has_drawn_length = swarm.given.time_limit.is_none() && swarm.given.faults.is_none();
    let is_first_attempt = matches!(earlier, [] | [Rerun::LowerLatency(_)]);
    if is_first_attempt && has_drawn_length && swarm.profile.is_valid && is_unexercised(report) {
        return Some(Rerun::LongerRun(report.spec.time_limit() * 2));
    }

    if !is_storm(report, swarm.profile.cost)
        || matches!(earlier.last(), Some(Rerun::ShorterRecovery { .. }))
    {
        return None;
    }
    let is_slower = earlier
        .iter()
        .any(|rerun| matches!(rerun, Rerun::HigherLatency(_)));
    if swarm.given.latency.is_none() && !is_slower {
        return Some(Rerun::HigherLatency(swarm.max_latency()));
    }

    let end = report.milestones.end;
    let waited = end.since(report.milestones.settled.unwrap_or(end));
    let recovery = Duration::from_secs_f64(swarm.min_recovery().ceil());
    let may_diverge = has_drawn_recovery && !report.spec.has_operations() && waited > recovery;
    may_diverge.then_some(Rerun::ShorterRecovery {
        recovery,
        waited: Duration::from_secs(waited.as_secs()),
    })
}

/// Returns `true` if a run was ended by its limit of events, by the budget or by an interrupt.
pub(super) fn is_cut_short(report: &Report) -> bool {
    report.run.events.exceeded_limit.is_some() || report.exit_status.is_interrupted()
}

/// Returns `true` if a run is undecided only because its nodes did too little. A stall does not
/// count: it may be a bug that needs a high latency, which a faster run would hide.
fn may_lack_speed(report: &Report) -> bool {
    let did_too_little = |anomaly: &Anomaly| {
        let is_plain = anomaly.class != Class::Stall && anomaly.excuse.is_none();
        is_plain && (anomaly.class.is_liveness() || anomaly.kind.is_unexercised())
    };
    report.exit_status == ExitStatus::Inconclusive && report.anomalies.iter().all(did_too_little)
}

/// Returns `true` if a run with faults is undecided only because too few operations succeeded.
fn is_unexercised(report: &Report) -> bool {
    let mut kinds = report.anomalies.iter().map(|anomaly| &anomaly.kind);
    report.exit_status == ExitStatus::Inconclusive
        && report.run.events.exceeded_limit.is_none()
        && !report.faults.is_empty()
        && kinds.all(AnomalyKind::is_unexercised)
}

impl Rerun {
    /// Returns the trial that follows the one with the `latest` report, and its limit on events.
    fn trial(self, drawn: &RunSpec, latest: &Report, mut max_events: u64) -> (RunSpec, u64) {
        let mut spec = as_judged(drawn.clone(), latest);
        match self {
            Rerun::LongerRecovery(recovery) => {
                spec.recovery = Some(recovery);
                max_events = max_events.saturating_mul(CONFIRMATION_GROWTH);
            }
            Rerun::LongerRun(time_limit) => spec.time_limit = Some(time_limit),
            Rerun::LowerLatency(latency) => spec.latency = Some(latency),
            Rerun::HigherLatency(latency) => {
                spec.latency = Some(latency);
                spec.recovery = drawn.recovery;
            }
            Rerun::ShorterRecovery { recovery, .. } => {
                spec.recovery = Some(recovery);
                max_events = latest.run.events.exceeded_limit.unwrap_or(max_events);
            }
        }
        (spec, max_events)
    }
}

/// Returns the failures of the `shorter` run that more time does not resolve. `persists` tells
/// whether a run that has `waited` for longer shows a failure too.
fn lasting_failures(
    shorter: &Report,
    waited: Duration,
    persists: impl Fn(&Failure) -> bool,
) -> Vec<Failure> {
    let mut failures = Failure::reportable(shorter);
    failures.retain(|failure| !failure.may_be_late || persists(failure));
    for failure in failures.iter_mut().filter(|failure| failure.may_be_late) {
        failure.outlasted_recovery = Some(waited);
    }
    failures
}

/// Notes in a valid `report` that the run was invalid with a `shorter` recovery time.
fn warn_of_slow_recovery(report: &mut Report, shorter: Duration) {
    let text = format!(
        "slow recovery: a run failed with {} to recover, but passed with {}; to require a time, set \
         --recovery",
        short_duration(shorter),
        short_duration(report.spec.recovery().timeout)
    );
    let warning = Warning::new(WarningKind::SlowRecovery, text);
    report.warnings.push(warning);
}

/// Explains in `report` that the run has reached its `limit` of events before it had a verdict.
fn warn_of_event_limit(report: &mut Report, limit: u64, cost: Cost) {
    let remark = if is_storm(report, cost) {
        "the nodes were far busier than without faults"
    } else {
        "a much larger --budget allows more"
    };
    let text = format!(
        "a run was cut short at {}, after {} events; {remark}",
        report.milestones.end,
        grouped(limit)
    );
    report.headline = format!("too many events with seed {}", report.spec.seed().0);
    report.warnings = vec![Warning::new(WarningKind::EventLimit, text)];
}

/// Returns the `drawn` run with the time limit, recovery time and latency of its `report`. They
/// differ from the drawn values if the report is that of a rerun.
pub(super) fn as_judged(drawn: RunSpec, report: &Report) -> RunSpec {
    RunSpec {
        time_limit: report.spec.time_limit,
        recovery: report.spec.recovery,
        latency: report.spec.latency,
        ..drawn
    }
}

#[cfg(test)]
mod tests {
    use swelkie_checkers::excuses::CircumstanceKind;
    use swelkie_engine::FaultRecord;
    use swelkie_faults::{FaultKind, Scope};
    use swelkie_protocol::Time;
    use swelkie_store::report::{Cause, RunInfo};

    use super::*;
    use crate::profile::Profile;

    const PROFILED: Duration = Duration::from_millis(10);
    const DRAWN: Duration = Duration::from_millis(32);

    /// Returns the latency and the length in seconds of each rerun of a run that has a fault, and
    /// is always undecided because of `anomaly`.
    fn reruns(given: &RunSpec, latency: Duration, anomaly: &Anomaly) -> Vec<(Duration, u64)> {
        let mut drawn = RunSpec::builder("echo")
            .builtin("echo")
            .sim(true)
            .time_limit(Duration::from_secs(1))
            .build();
        drawn.latency = Some(latency);
        let pause = FaultRecord::new("pause", "", Scope::new(FaultKind::Pause));
        let undecided = |spec: RunSpec| Report {
            anomalies: vec![anomaly.clone()],
            faults: vec![pause.clone()],
            ..Report::in_progress(spec, RunInfo::default())
        };

        let profile = &Profile {
            is_valid: true,
            latency: Some(PROFILED),
            ..Profile::default()
        };
        let mut reruns = Vec::new();
        let first = undecided(drawn.clone());
        let swarm = Swarm {
            given,
            profile,
            disabled: &[],
        };
        let (report, _) = settle(swarm, &drawn, first, Some(1), |spec, _| {
            reruns.push((spec.latency.unwrap(), spec.time_limit().as_secs()));
            Ok(undecided(spec))
        })
        .unwrap();
        if let Some(&(_, seconds)) = reruns.last() {
            assert_eq!(report.spec.time_limit().as_secs(), seconds);
        }
        reruns
    }

    #[test]
    fn undecided_run_gets_the_latency_of_the_profile_and_then_more_time() {
        let unexercised = Anomaly::new(AnomalyKind::NeverSucceeded, "");
        let mut given = RunSpec::default();
        let expected = [(PROFILED, 1), (PROFILED, 2)];
        assert_eq!(reruns(&given, DRAWN, &unexercised), expected);
        assert_eq!(reruns(&given, PROFILED, &unexercised), [(PROFILED, 2)]);

        given.latency = Some(DRAWN);
        assert_eq!(reruns(&given, DRAWN, &unexercised), [(DRAWN, 2)]);
    }

    #[test]
    fn stall_keeps_its_latency() {
        let mut stall = Anomaly::new(AnomalyKind::NoProgress, "").with_class(Class::Stall);
        for excuse in [None, Some(CircumstanceKind::EarlierOutage)] {
            stall.excuse = excuse;
            assert_eq!(reruns(&RunSpec::default(), DRAWN, &stall), []);
        }
    }

    /// Returns the report of a cluster without clients that converges `convergence` seconds into its
    /// recovery, and whose storm exhausts the events of the run after `storm` seconds.
    fn stormy_report(spec: RunSpec, convergence: u64, storm: u64) -> Report {
        let recovery = spec.recovery().timeout.as_secs();
        let waited = recovery.min(storm);
        let mut report = Report::in_progress(spec, RunInfo::default());
        report.milestones.settled = Some(Time::ZERO);
        report.milestones.end = Time::ZERO + Duration::from_secs(waited);

        let divergence =
            Anomaly::new(AnomalyKind::NodeAssertion, "").with_class(Class::Convergence);
        let anomalies = Vec::from_iter((waited < convergence).then_some(divergence));
        if waited == storm {
            report.run.events.total = 8001;
            report.run.events.exceeded_limit = Some(8000);
            report.excused = anomalies;
        } else if anomalies.is_empty() {
            report.validity = Validity::Valid;
            report.exit_status = ExitStatus::Success;
        } else {
            report.exit_status = ExitStatus::Failure;
            report.causes = vec![Cause::unexplained(AnomalyKind::NodeAssertion, 1, vec![0])];
            report.anomalies = anomalies;
        }
        report
    }

    #[test]
    fn storm_hides_no_failure_and_is_none() {
        for (convergence, storm, recovery, is_failure) in [
            (9999, 30, 100, true),
            (0, 30, 100, false),
            // The storm cuts only the longer recovery short, before the node converges.
            (18, 8, 2, false),
        ] {
            let drawn = RunSpec::builder("none")
                .seed(7)
                .recovery(Duration::from_secs(recovery))
                .build();
            let swarm = Swarm {
                given: &RunSpec::default(),
                profile: &Profile::default(),
                disabled: &[],
            };
            let first = stormy_report(drawn.clone(), convergence, storm);
            let (report, failures) = settle(swarm, &drawn, first, Some(8000), |spec, _| {
                Ok(stormy_report(spec, convergence, storm))
            })
            .unwrap();

            assert_eq!(!failures.is_empty(), is_failure, "{failures:?}");
            if !is_failure {
                assert_eq!(report.exit_status, ExitStatus::Inconclusive);
                assert_eq!(report.headline, "too many events with seed 7");
            }
        }
    }
}
