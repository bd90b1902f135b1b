//! Executes one run of a hunt, with all its reruns. A worker knows nothing about other runs. It
//! also tests whether a failure needs an *optional fault*, which is one that a correct node need
//! not tolerate, such as a duplicated message.
//!
//! Each execution of a run is called a *trial*. The first trial has
//! [shortened](Rules::is_shortened) waits. Some of its failures, such as a stall or a lost value,
//! may be due to a lack of time. Confirming such a failure with longer waits can cost more than a
//! hundred ordinary runs, so that is a separate step, which the dispatcher may leave out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use swelkie_analysis::check::Strictness;
use swelkie_checkers::Validity;
use swelkie_faults::Change;
use swelkie_spec::RunSpec;
use swelkie_store::report::{Report, WarningKind};
use swelkie_store::{ExitStatus, RunError, Watcher};

use super::budget::event_limit;
use super::failure::{Failure, may_recover_later};
use super::optional_fault::OptionalFault;
use super::reruns::{self, as_judged, is_cut_short};
use crate::runner::{Rules, Runner};
use crate::shrink::{FailingRun, Setup};
use crate::swarm::Swarm;
use crate::trial::{Evidence, run_for_evidence};

/// What the trials of one run have shown.
#[derive(Clone)]
pub(super) struct JudgedRun {
    /// The report of the trial that counts.
    pub report: Report,
    /// The confirmed failures.
    pub failures: Vec<Failure>,
    /// The keys of the failures that no trial has confirmed or refuted, each with the run that has
    /// shown it.
    pub unconfirmed: BTreeMap<String, RunSpec>,
    /// `true` if the run has had only its first trial, and can be [confirmed](Worker::confirm).
    pub needs_confirmation: bool,
    /// `true` if a [control run](Worker::run_controls) was canceled, so it is unknown whether the
    /// failures need an optional fault.
    pub lacks_control: bool,
    /// The trials that have failed, in order.
    pub evidence: Vec<Arc<Evidence>>,
    /// The number of events in all trials.
    pub events: u64,
}

/// The inputs that all runs of a hunt have in common.
#[derive(Clone, Copy)]
pub(super) struct Worker<'a> {
    pub swarm: Swarm<'a>,
    pub runner: &'a dyn Runner,
    /// The nominal length of the search. A longer search allows more events in each run.
    pub search_time: Duration,
}

impl Worker<'_> {
    /// Executes the run of `spec`, but stops short of confirming a failure that needs a long wait.
    pub(super) fn start(
        self,
        spec: &RunSpec,
        watcher: &mut dyn Watcher,
    ) -> Result<JudgedRun, RunError> {
        let shortened = Rules {
            is_shortened: true,
            ..rules(self.event_limit(spec))
        };
        let mut run = self.first_trial(spec, shortened, watcher)?;

        let report = &run.report;
        match report.exit_status {
            ExitStatus::Failure => {
                run.needs_confirmation = report.run.was_shortened || may_recover_later(report);
            }
            // With the full waits, this undecided run may turn out to fail. Repeating it costs as
            // much as confirming a failure, so it is treated as a confirmation.
            ExitStatus::Inconclusive if report.run.was_shortened && !is_cut_short(report) => {
                let kinds = report.anomalies.iter().map(|each| each.kind.to_string());
                run.unconfirmed
                    .extend(kinds.take(1).map(|kind| (kind, spec.clone())));
                run.needs_confirmation = !run.unconfirmed.is_empty();
            }
            _ => {}
        }
        if run.needs_confirmation {
            return Ok(run);
        }
        self.confirm(spec, run, watcher)
    }

    /// Executes all that follows the `first` trial of `spec`: its reruns, and its control runs.
    pub(super) fn confirm(
        self,
        spec: &RunSpec,
        first: JudgedRun,
        watcher: &mut dyn Watcher,
    ) -> Result<JudgedRun, RunError> {
        let mut run = self.settle(spec, first, watcher)?;
        if !run.failures.is_empty() {
            self.run_controls(spec, &mut run, watcher)?;
        }
        Ok(run)
    }

    fn first_trial(
        self,
        spec: &RunSpec,
        rules: Rules,
        watcher: &mut dyn Watcher,
    ) -> Result<JudgedRun, RunError> {
        let (mut report, evidence) = run_for_evidence(spec.clone(), rules, self.runner, watcher)?;
        self.filter_warnings(&mut report);
        Ok(JudgedRun {
            failures: Vec::new(),
            unconfirmed: shown_failures(spec, &report),
            needs_confirmation: false,
            lacks_control: false,
            evidence: Vec::from_iter(evidence),
            events: report.run.events.total,
            report,
        })
    }

    /// Executes the reruns that it takes to [settle](reruns::settle) a run after its first trial.
    fn settle(
        self,
        spec: &RunSpec,
        mut run: JudgedRun,
        watcher: &mut dyn Watcher,
    ) -> Result<JudgedRun, RunError> {
        let mut was_cut_short = is_cut_short(&run.report);
        let max_events = self.event_limit(spec);
        let execute = |spec: RunSpec, max_events| {
            let rules = rules(max_events);
            let (report, evidence) = run_for_evidence(spec.clone(), rules, self.runner, watcher)?;
            run.evidence.extend(evidence);
            run.events += report.run.events.total;

            // A trial that was cut short cannot refute a failure, so keep the earlier unconfirmed
            // failures unless this trial shows its own.
            was_cut_short = is_cut_short(&report);
            let shown = shown_failures(&spec, &report);
            if !shown.is_empty() || !was_cut_short {
                run.unconfirmed = shown;
            }
            Ok(report)
        };
        let (mut report, failures) =
            reruns::settle(self.swarm, spec, run.report, max_events, execute)?;

        if !failures.is_empty() || !was_cut_short {
            run.unconfirmed.clear();
        }
        self.filter_warnings(&mut report);
        Ok(JudgedRun {
            report,
            failures,
            needs_confirmation: false,
            ..run
        })
    }

    /// Repeats a failing `run` without each optional fault, and marks the failures that disappear.
    /// These repetitions are called *control runs*.
    ///
    /// A failure is attributed to the first fault without which it disappears, even if by chance.
    /// Each control run also lacks the faults that the earlier ones have removed. The last one in
    /// which a failure occurs therefore has none of the faults that it was shown not to need.
    fn run_controls(
        self,
        spec: &RunSpec,
        run: &mut JudgedRun,
        watcher: &mut dyn Watcher,
    ) -> Result<(), RunError> {
        let mut failing = self.failing_run(spec, run)?;
        for fault in [
            OptionalFault::ServiceFault,
            OptionalFault::DisklessCrash,
            OptionalFault::Duplication,
        ] {
            let mut failures = run.failures.iter();
            if failures.all(|failure| failure.optional_fault.is_some()) {
                break;
            }
            if fault == OptionalFault::DisklessCrash && !self.swarm.profile.stores_nothing() {
                continue;
            }
            let Some(control) = failing.without(fault) else {
                continue;
            };

            let spec = control.trial_spec();
            let first = self.first_trial(&spec, rules(self.event_limit(&spec)), watcher)?;
            let control = self.settle(&spec, first, watcher)?;
            run.events += control.events;

            match control.report.exit_status {
                ExitStatus::Success | ExitStatus::Failure | ExitStatus::Inconclusive => {
                    failing = self.failing_run(&spec, &control)?;
                    for failure in &mut run.failures {
                        if failure.optional_fault.is_some() {
                            continue;
                        }
                        if failure.occurs_in(&control.report) {
                            failure.control = Some(Arc::clone(&failing));
                        } else {
                            failure.optional_fault = Some(fault);
                        }
                    }
                }
                ExitStatus::Interrupted { .. } => {
                    run.lacks_control = true;
                    break;
                }
                // Any other control run without a verdict says nothing about the optional fault.
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the trial that counts for a `run` of `spec`, in the form that can be edited.
    fn failing_run(self, spec: &RunSpec, run: &JudgedRun) -> Result<Arc<FailingRun>, RunError> {
        Ok(Arc::new(FailingRun {
            setup: Setup::plan(&as_judged(spec.clone(), &run.report), self.runner)?,
            report: run.report.clone(),
            evidence: None,
        }))
    }

    /// Removes the warnings about faults that the hunt has drawn, because the user cannot change
    /// those faults. The hunt's coverage reports whether they had an effect.
    fn filter_warnings(self, report: &mut Report) {
        let given = self.swarm.given;
        report.warnings.retain(|warning| match warning.kind {
            WarningKind::Schedule => given.faults.is_some() || given.nemesis.is_some(),
            WarningKind::IneffectiveFaults
            | WarningKind::UnstartedFaults
            | WarningKind::UntestedRecovery => given.faults.is_some(),
            // A fault that this run lacks occurs in other runs of the hunt. Keep the warning only
            // if the user has asked for spare nodes, but the nodes list no operator action that
            // adds a member.
            WarningKind::MissingFault => {
                let mut actions = self.swarm.profile.actions.iter();
                given.spares.is_some() && actions.all(|each| each.change() != Some(Change::Add))
            }
            _ => true,
        });
    }

    fn event_limit(self, spec: &RunSpec) -> Option<u64> {
        event_limit(spec, self.swarm.profile.cost, self.search_time)
    }
}

/// Returns the rules for a trial whose waits are not shortened. The trial still ends early if it
/// violates safety.
fn rules(max_events: Option<u64>) -> Rules {
    Rules {
        strictness: Strictness::PartialFailures,
        max_events,
        ends_at_violation: true,
        ..Rules::default()
    }
}

/// Returns the keys of the failures that a trial of `spec` shows, even if it was interrupted, each with
/// the specification of a run that repeats it.
fn shown_failures(spec: &RunSpec, report: &Report) -> BTreeMap<String, RunSpec> {
    if report.exit_status.is_interrupted() && report.validity == Validity::Invalid {
        let main_cause = report.causes.first();
        return BTreeMap::from_iter(main_cause.map(|cause| (cause.key.clone(), spec.clone())));
    }

    let mut failures = Failure::reportable(report);
    Failure::split_off_consequences(&mut failures);
    failures
        .iter()
        .map(|failure| (failure.key.clone(), failure.reproducing(spec)))
        .collect()
}
