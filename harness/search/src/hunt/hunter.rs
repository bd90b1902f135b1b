//! The search phase of a hunt: executes the drawn runs, and collects their failures.
//!
//! A failure can make the hunt omit later runs. Parallel jobs start those runs before that is known,
//! so the results are tallied in start order, and those that one job would have omitted are dropped.
//! Likewise, a run that one job would have [shortened](Suspicion) counts with its first trial only.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use swelkie_analysis::check::Strictness;
use swelkie_faults::Change;
use swelkie_spec::RunSpec;
use swelkie_store::report::{Report, WarningKind};
use swelkie_store::{ExitStatus, RunError, Watcher};
use tracing::info;

use super::Scheduler;
use super::budget::{SearchBudget, event_limit};
use super::failure::Failure;
use super::hazard::Hazard;
use super::leads::{self, Lead, RunId, Sighting};
use super::outcome::{self, as_judged, is_cut_short};
use super::suspicion::{Signature, Suspicion};
use crate::coverage::Coverage;
use crate::observer::{Event, Observer, StopWatcher};
use crate::runner::{Rules, Runner};
use crate::shrink::{FailingRun, Setup};
use crate::swarm::{Draw, Stage, Swarm};
use crate::trial::{Evidence, Limit, lock, run_for_evidence, run_trial};

/// The results of the runs so far.
#[derive(Default)]
pub(super) struct Tally {
    /// The number of runs of a [`Stage::Single`].
    pub single_runs: u64,
    pub coverage: Coverage,
    pub leads: Vec<Lead>,
    /// The failures whose confirmation ran out of time or of events.
    pub unconfirmed: BTreeSet<Signature>,
}

/// The state that the jobs share.
#[derive(Default)]
struct State {
    tally: Tally,
    /// The runs that are not tallied yet, in start order, each with its results once it has any.
    pending: VecDeque<(RunId, Option<CompletedRun>)>,
    /// The runs that were executed, but turned out to be omitted.
    dropped: BTreeSet<RunId>,
    /// The first trial of each run that was settled, but turned out to be shortened.
    shortened: BTreeMap<RunId, Report>,
    /// `true` once any run has failed, even if it is pending.
    has_failure: bool,
    /// The number of completed runs, even if they are pending.
    completed: u64,
    /// `true` once the observer knows that the search takes longer than usual.
    is_prolonged: bool,
}

/// What a run adds to the [`Tally`].
struct CompletedRun {
    suspicion: Option<Suspicion>,
    /// `None` if the suspicion was known in time to shorten the run.
    settled: Option<SettledRun>,
}

/// The meaning of a run that has had all its reruns.
struct SettledRun {
    /// `None` if the run was interrupted.
    coverage: Option<Coverage>,
    failures: Vec<Failure>,
    /// The run, if there are failures.
    sighting: Option<Sighting>,
    unconfirmed: Vec<Signature>,
}

/// What the trials of one run have shown so far.
#[derive(Default)]
struct Observations {
    evidence: Vec<Arc<Evidence>>,
    /// The latest failures that no complete trial has refuted.
    suspected: Vec<Signature>,
    /// `true` if the latest trial was cut short.
    is_cut_short: bool,
}

impl Observations {
    /// Adds a trial, and returns its report.
    fn add(&mut self, (report, evidence): (Report, Option<Arc<Evidence>>)) -> Report {
        self.evidence.extend(evidence);
        let failures = Signature::all(&report);
        self.is_cut_short = is_cut_short(&report);
        if !failures.is_empty() || !self.is_cut_short {
            self.suspected = failures;
        }
        report
    }
}

/// Executes and tallies the runs that a [`Scheduler`] starts.
pub struct Hunter<'a> {
    swarm: Swarm<'a>,
    stages: &'a [Stage],
    runner: &'a dyn Runner,
    observer: &'a dyn Observer,
    start: Instant,
    budget: SearchBudget,
    fail_fast: bool,
    state: Mutex<State>,
    /// `true` if a run could not be started, which ends the hunt.
    has_error: AtomicBool,
    /// `true` while the runs that crash a node are left for a later pass over the seeds.
    defers_crashes: AtomicBool,
    /// The runs that were executed while crashes were deferred.
    early_runs: Mutex<BTreeSet<RunId>>,
}

impl<'a> Hunter<'a> {
    /// Starts the clock of the search.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(super) fn new(
        swarm: Swarm<'a>,
        stages: &'a [Stage],
        runner: &'a dyn Runner,
        budget: SearchBudget,
        fail_fast: bool,
        observer: &'a dyn Observer,
    ) -> Hunter<'a> {
        Hunter {
            swarm,
            stages,
            runner,
            observer,
            start: Instant::now(),
            budget,
            fail_fast,
            state: Mutex::default(),
            has_error: AtomicBool::new(false),
            defers_crashes: AtomicBool::new(false),
            early_runs: Mutex::default(),
        }
    }

    /// Calls `pass`, during which the runs that crash a node are omitted. A later pass over the
    /// same seeds executes only the runs that this one did not.
    pub(super) fn without_crashes<T>(&self, pass: impl FnOnce() -> T) -> T {
        self.defers_crashes.store(true, Ordering::Relaxed);
        let result = pass();
        self.defers_crashes.store(false, Ordering::Relaxed);
        result
    }

    /// Returns `true` if `run` belongs to another pass than the current one.
    fn is_in_other_pass(&self, run: RunId) -> bool {
        if !self.defers_crashes.load(Ordering::Relaxed) {
            return lock(&self.early_runs).contains(&run);
        }
        let kinds = self.swarm.draw(self.stages[run.stage], run.seed).kinds;
        kinds.iter().any(|kind| kind.terminates())
    }

    /// Returns `true` if the `leads` have ended the search, or say to avoid a hazard of `run`. Omitting
    /// runs, instead of changing their faults, keeps the meaning of a seed independent of other runs.
    fn is_avoided(&self, run: RunId, leads: &[Lead]) -> bool {
        if self.fail_fast && !leads.is_empty() {
            return true;
        }
        // A profiling run is repeated only if it has failed, and the first run has not shown why.
        if self.stages[run.stage] == Stage::Profiling {
            return self.swarm.profile.failed_run.is_none() || !leads.is_empty();
        }
        if self.stages[run.stage] == Stage::Blackout && !self.swarm.needs_blackout() {
            return true;
        }
        // The faults that the user asked for are never avoided.
        if self.swarm.given.nemesis.is_some() {
            return false;
        }
        let mut hazards = leads
            .iter()
            .filter_map(|lead| lead.failure.avoided_hazard());
        hazards.any(|hazard| hazard.is_in(&self.swarm.draw(self.stages[run.stage], run.seed)))
    }

    /// Tells `scheduler` which of the executed runs count. Returns their tally, with one lead per
    /// bug as far as that can be told.
    pub(super) fn finish(self, scheduler: &mut dyn Scheduler) -> Tally {
        // A run that had an error still holds up the later ones.
        let mut state = std::mem::take(&mut *lock(&self.state));
        state.pending.retain(|(_, completed)| completed.is_some());
        self.tally_pending(&mut state);

        scheduler.revise(&state.dropped, state.shortened);
        Tally {
            leads: leads::merge(state.tally.leads),
            ..state.tally
        }
    }

    /// Returns the hazards that apply to the node.
    ///
    /// A failure is attributed to the first hazard without which it disappears, even if by chance.
    fn hazards(&self) -> &'static [Hazard] {
        if self.swarm.profile.stores_nothing() {
            &[
                Hazard::ServiceFault,
                Hazard::DisklessCrash,
                Hazard::Duplication,
            ]
        } else {
            &[Hazard::ServiceFault, Hazard::Duplication]
        }
    }

    /// Returns `false` for a warning about faults that the hunt has drawn, which the user cannot
    /// change. The coverage shows their effect.
    fn concerns_user(&self, warning: WarningKind) -> bool {
        let given = &self.swarm.given;
        match warning {
            WarningKind::Schedule => given.faults.is_some() || given.nemesis.is_some(),
            WarningKind::IneffectiveFaults
            | WarningKind::UnstartedFaults
            | WarningKind::UntestedRecovery => given.faults.is_some(),
            // Other runs have the fault, unless it is an action that the nodes do not list.
            WarningKind::MissingFault => {
                let mut actions = self.swarm.profile.actions.iter();
                given.spares.is_some() && actions.all(|each| each.change() != Some(Change::Add))
            }
            _ => true,
        }
    }

    fn event_limit(&self, spec: &RunSpec) -> Option<u64> {
        event_limit(spec, self.swarm.profile.cost, self.budget.limit.min)
    }

    /// Returns the index of the lead that has confirmed a failure with this `signature` before `run`.
    fn confirming_lead(&self, leads: &[Lead], run: RunId, signature: &Signature) -> Option<usize> {
        let draw = || self.swarm.draw(self.stages[run.stage], run.seed);
        leads.iter().position(|lead| {
            let mut confirmed = lead.signatures.iter();
            confirmed.any(|known| known.explains(signature))
                && lead
                    .failure
                    .hazard
                    .is_none_or(|hazard| hazard.is_in(&draw()))
        })
    }

    /// Returns `true` if earlier runs have been given the time to confirm all of a `suspicion`.
    /// Later additions to the `tally` cannot change that.
    fn is_known(&self, tally: &Tally, run: RunId, suspicion: &Suspicion) -> bool {
        suspicion.signatures.iter().all(|signature| {
            let mut attempted = tally.unconfirmed.iter();
            self.confirming_lead(&tally.leads, run, signature).is_some()
                || attempted.any(|known| known.explains(signature))
        })
    }

    /// Executes the reruns that it takes to [settle](outcome::settle) a run after its `first` trial.
    /// Returns the report that counts, and its failures.
    fn settle(
        &self,
        spec: &RunSpec,
        first: Report,
        max_events: Option<u64>,
        mut execute: impl FnMut(RunSpec, Rules) -> Result<Report, RunError>,
    ) -> Result<(Report, Vec<Failure>), RunError> {
        let (mut report, outcome) =
            outcome::settle(self.swarm, spec, first, max_events, |trial| {
                execute(trial.spec, rules(trial.max_events))
            })?;
        let failures = outcome.annotate(&mut report, self.swarm.profile.cost);
        Ok((report, failures))
    }

    /// Executes and settles a run without haste, and discards its files.
    fn judge(
        &self,
        spec: &RunSpec,
        max_events: Option<u64>,
        watcher: &mut dyn Watcher,
    ) -> Result<(Report, Vec<Failure>), RunError> {
        let first = run_trial(spec, rules(max_events), self.runner, watcher)?;
        self.settle(spec, first, max_events, |spec, rules| {
            run_trial(&spec, rules, self.runner, watcher)
        })
    }

    /// Executes a run. Returns its report, and what it adds to the tally.
    fn run(
        &self,
        run: RunId,
        watcher: &mut dyn Watcher,
    ) -> Result<(Report, CompletedRun), RunError> {
        let stage = self.stages[run.stage];
        let Draw {
            spec,
            pattern,
            backgrounds,
            ..
        } = self.swarm.draw(stage, run.seed);
        let max_events = self.event_limit(&spec);
        let log = |report: &Report| {
            info!(
                seed = run.seed,
                pattern,
                backgrounds = backgrounds.join(","),
                events = report.run.events.total,
                validity = ?report.validity,
                result = ?report.headline,
                "drawn run finished"
            );
        };

        // The first trial is hasty whatever is known, so that it is the same with any number of jobs.
        let hasty = Rules {
            is_hasty: true,
            ..rules(max_events)
        };
        let mut seen = Observations::default();
        let mut first = seen.add(run_for_evidence(spec.clone(), hasty, self.runner, watcher)?);
        self.filter_warnings(&mut first);

        let suspicion = Suspicion::of(&first);
        let is_known =
            |suspicion: &&Suspicion| self.is_known(&lock(&self.state).tally, run, suspicion);
        let known = || suspicion.as_ref().filter(is_known);

        let mut result = None;
        if known().is_none() {
            result = Some(self.settle(&spec, first, max_events, |spec, rules| {
                let is_confirmation = !seen.suspected.is_empty();
                let mut watcher = StopWatcher(|| match known() {
                    Some(_) => Some(libc::SIGTERM),
                    None if is_confirmation => self.stop_confirmation(watcher),
                    None => watcher.stop(),
                });
                Ok(seen.add(run_for_evidence(spec, rules, self.runner, &mut watcher)?))
            })?);
        }

        // Another job may have confirmed the suspicion in the meantime.
        if let Some(known) = known() {
            let report = known.report.clone();
            log(&report);
            let settled = None;
            return Ok((report, CompletedRun { suspicion, settled }));
        }

        let (mut report, mut failures) = result.expect("what is known stays known");
        self.filter_warnings(&mut report);
        log(&report);
        if !failures.is_empty() {
            let spec = as_judged(spec, &report);
            let failing = FailingRun {
                setup: Setup::plan(&spec, self.runner)?,
                report,
                evidence: None,
            };
            (report, failures) = self.find_hazards(failing, failures, watcher)?;
        }

        let settled = Some(self.summarize(run, &report, failures, seen));
        Ok((report, CompletedRun { suspicion, settled }))
    }

    fn filter_warnings(&self, report: &mut Report) {
        let warnings = &mut report.warnings;
        warnings.retain(|warning| self.concerns_user(warning.kind));
    }

    /// Returns the signal that cancels the confirmation of a failure. Until the hunt has a finding,
    /// that run may outlast the search, and use the time for shrinking.
    fn stop_confirmation(&self, watcher: &mut dyn Watcher) -> Option<i32> {
        let has_failure = lock(&self.state).has_failure;
        if has_failure || self.start.elapsed() >= self.budget.hard_limit() {
            watcher.stop()
        } else {
            self.observer.stop()
        }
    }

    fn summarize(
        &self,
        run: RunId,
        report: &Report,
        failures: Vec<Failure>,
        seen: Observations,
    ) -> SettledRun {
        let mut settled = SettledRun {
            coverage: (!report.exit_status.is_interrupted()).then(|| Coverage::of(report)),
            failures,
            sighting: None,
            unconfirmed: Vec::new(),
        };
        if !settled.failures.is_empty() {
            settled.sighting = Some(Sighting {
                run,
                report: report.clone(),
                after: self.start.elapsed(),
                evidence: seen.evidence,
            });
        } else if seen.is_cut_short || report.exit_status.is_interrupted() {
            settled.unconfirmed = seen.suspected;
        }
        settled
    }

    /// Repeats a `failing` run without each hazard, and marks the `failures` that disappear.
    ///
    /// Returns the report of `failing` and the marked failures. If a control run is interrupted
    /// after the hunt has found a lead, returns the control run's report and no failures instead.
    fn find_hazards(
        &self,
        failing: FailingRun,
        mut failures: Vec<Failure>,
        watcher: &mut dyn Watcher,
    ) -> Result<(Report, Vec<Failure>), RunError> {
        for &hazard in self.hazards() {
            // A failure keeps its first hazard, so another control run would change nothing.
            if failures.iter().all(|failure| failure.hazard.is_some()) {
                break;
            }

            // A run without any fault of the hazard cannot depend on the hazard.
            let Some(harmless) = failing.without(hazard) else {
                continue;
            };

            let spec = harmless.trial_spec();
            let max_events = self.event_limit(&spec);
            let (control, _) = self.judge(&spec, max_events, watcher)?;
            match control.exit_status {
                ExitStatus::Success | ExitStatus::Failure | ExitStatus::Inconclusive => {
                    attribute_to_hazard(&mut failures, hazard, &control);
                }
                // The failures can no longer be classified, and probably repeat an existing lead.
                // Report the whole run as interrupted, so that they are not recorded.
                ExitStatus::Interrupted { .. } if lock(&self.state).has_failure => {
                    return Ok((control, Vec::new()));
                }
                // Any other control run without a verdict says nothing about the hazard. Keep the
                // failures. Without any lead, they cannot be repetitions.
                _ => {}
            }
        }
        Ok((failing.report, failures))
    }

    /// Records the results of a run.
    fn record(&self, run: RunId, mut completed: CompletedRun) {
        let mut state = lock(&self.state);
        let settled = completed.settled.as_ref();
        state.completed += u64::from(settled.is_none_or(|settled| settled.coverage.is_some()));

        if let Some(SettledRun {
            failures,
            sighting: Some(sighting),
            ..
        }) = &mut completed.settled
        {
            // The time for shrinking is reserved at once, because an earlier run may take long.
            state.has_failure = true;

            // Many runs can be pending, and only the first of each lead needs its files.
            let has_earlier_lead = |failure: &Failure| {
                let mut leads = state.tally.leads.iter();
                leads.any(|lead| lead.first_run < run && lead.failure.is_same_finding(failure))
            };
            if failures.iter().all(has_earlier_lead) {
                sighting.evidence.clear();
            }
        }

        let entry = state.pending.iter_mut().rfind(|(id, _)| *id == run);
        let (_, slot) = entry.expect("the run was admitted");
        *slot = Some(completed);
        self.tally_pending(&mut state);
    }

    /// Tallies or drops the pending runs up to the first one that has no results.
    fn tally_pending(&self, state: &mut State) {
        while let Some((run, completed)) = state.pending.front_mut()
            && let Some(CompletedRun { suspicion, settled }) = completed.take()
        {
            let run = *run;
            state.pending.pop_front();
            if self.is_avoided(run, &state.tally.leads) {
                state.dropped.insert(run);
                continue;
            }

            if let Some(suspicion) = suspicion
                && self.is_known(&state.tally, run, &suspicion)
            {
                self.add_shortened(&mut state.tally, run, &suspicion);
                if settled.is_some() {
                    state.shortened.insert(run, suspicion.report);
                }
            } else if let Some(settled) = settled {
                self.add_settled(&mut state.tally, run, settled);
            }
            self.report_progress(state);
        }
    }

    fn add_coverage(&self, tally: &mut Tally, run: RunId, coverage: &Coverage) {
        tally.coverage.merge(coverage);
        tally.single_runs += u64::from(matches!(self.stages[run.stage], Stage::Single(_)));
    }

    /// Adds a run to the `tally` as a repetition of earlier failures. It starts no lead.
    fn add_shortened(&self, tally: &mut Tally, run: RunId, suspicion: &Suspicion) {
        self.add_coverage(tally, run, &Coverage::of(&suspicion.report));
        for signature in &suspicion.signatures {
            if let Some(index) = self.confirming_lead(&tally.leads, run, signature) {
                tally.leads[index].runs.insert(run);
            }
        }
    }

    /// Adds a run to the `tally`, and tells the observer about new leads.
    fn add_settled(&self, tally: &mut Tally, run: RunId, settled: SettledRun) {
        let known_count = tally.leads.len();
        tally.unconfirmed.extend(settled.unconfirmed);
        if let Some(coverage) = &settled.coverage {
            self.add_coverage(tally, run, coverage);
        }
        if let Some(sighting) = &settled.sighting {
            leads::record(&mut tally.leads, settled.failures, sighting);
        }

        // New leads are appended, so these are the causes that this run showed first.
        for lead in &tally.leads[known_count..] {
            self.observer.on_event(Event::Found {
                cause: &lead.failure.key,
                after: lead.found_after,
            });
        }
    }

    fn report_progress(&self, state: &mut State) {
        let elapsed = self.start.elapsed();
        let estimate = self.estimate(state, elapsed, state.completed);
        // The first few runs say little about the others.
        if elapsed >= self.budget.limit.min / 2 {
            self.announce(state, estimate);
        }
        self.observer.on_event(Event::Searching {
            coverage: &state.tally.coverage,
            findings: state.tally.leads.len(),
            remaining: estimate.saturating_sub(elapsed),
        });
    }

    /// Predicts the length of the search from the `time` that a number of profiling `runs` took.
    pub(super) fn predict(&self, time: Duration, runs: u64) {
        let mut state = lock(&self.state);
        let estimate = self.estimate(&state, time, runs);
        self.announce(&mut state, estimate);
    }

    fn estimate(&self, state: &State, time: Duration, runs: u64) -> Duration {
        self.limit(state).estimate(time, runs, self.budget.max_runs)
    }

    /// Tells the observer, once, that the search takes longer than usual, if the `estimate` says so.
    fn announce(&self, state: &mut State, estimate: Duration) {
        if estimate > self.budget.limit.min && !state.is_prolonged {
            state.is_prolonged = true;
            self.observer.on_event(Event::Prolonged { estimate });
        }
    }

    fn limit(&self, state: &State) -> Limit {
        self.budget.search_limit(state.has_failure)
    }
}

/// Returns the rules of a trial that waits for as long as its specification says, unless it has
/// violated safety.
fn rules(max_events: Option<u64>) -> Rules {
    Rules {
        strictness: Strictness::PartialFailures,
        max_events,
        ends_at_violation: true,
        ..Rules::default()
    }
}

/// Marks the `failures` that do not occur in `control`, the same run without `hazard`.
fn attribute_to_hazard(failures: &mut [Failure], hazard: Hazard, control: &Report) {
    for failure in failures {
        if !failure.occurs_in(control) {
            failure.hazard.get_or_insert(hazard);
        }
    }
}

/// The methods for a [`Scheduler`].
impl Hunter<'_> {
    /// Executes an [admitted](Hunter::admit) run with all its reruns, and returns the report that
    /// counts.
    ///
    /// # Errors
    /// Returns an error if a run cannot be planned or started, which ends the search.
    pub fn execute(&self, run: RunId, watcher: &mut dyn Watcher) -> Result<Report, RunError> {
        if self.defers_crashes.load(Ordering::Relaxed) {
            lock(&self.early_runs).insert(run);
        }

        let (report, completed) = self
            .run(run, watcher)
            .inspect_err(|_| self.has_error.store(true, Ordering::Relaxed))?;
        self.record(run, completed);
        Ok(report)
    }

    /// Announces the next run. Returns `false` if it must be left out.
    ///
    /// The calls must be in the order of the stages and their seeds, with any number of jobs.
    pub fn admit(&self, run: RunId) -> bool {
        if self.is_in_other_pass(run) {
            return false;
        }
        let mut state = lock(&self.state);
        if self.is_avoided(run, &state.tally.leads) {
            return false;
        }
        state.pending.push_back((run, None));
        true
    }

    /// Returns `true` if no further results are needed, so that runs in progress must be canceled.
    pub fn is_finished(&self) -> bool {
        let state = lock(&self.state);
        let has_failed_fast = self.fail_fast && !state.tally.leads.is_empty();
        let elapsed = self.start.elapsed();
        let is_expired = match state.completed {
            0 => elapsed >= self.budget.hard_limit(),
            runs => self.limit(&state).is_reached(elapsed, runs),
        };
        is_expired || has_failed_fast || self.has_error.load(Ordering::Relaxed)
    }
}
