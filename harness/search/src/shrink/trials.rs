//! Runs the candidates of shrinking, in parallel and within a budget.
//!
//! To save time, candidates wait only briefly for the cluster to recover. The smallest failing
//! candidate is then *confirmed*: it is repeated with the full waits, in case it was only slow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use swelkie_checkers::{AnomalyKind, Crash};
use swelkie_engine::ViolationKind;
use swelkie_protocol::{Seed, Time};
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;
use swelkie_store::{RunError, Watcher};

use super::messages::is_drawn;
use super::recording::Recording;
use super::setup::{FailingRun, Setup};
use crate::hunt::{is_safety_violation, waits_out_recovery};
use crate::observer::{Event, Observer, StopWatcher};
use crate::runner::{Rules, Runner};
use crate::trial::lock;
use crate::trial::{Evidence, GRACE, Limit, run_for_evidence, run_parallel};

/// The number of attempts at a candidate whose failure may depend on luck.
pub(super) const ATTEMPTS: u64 = 3;

/// The factor by which a candidate may have more events than the original run.
const MAX_EVENT_GROWTH: u64 = 3;
/// The lowest limit on the events of a candidate, however small the original run was.
const MIN_EVENT_LIMIT: u64 = 50_000;
/// The factor by which the limit on events grows when a candidate is confirmed with a longer wait.
const MAX_RERUN_GROWTH: u64 = 10;

/// Candidates get the original recovery time divided by this number. The result is then confirmed
/// with the whole time.
const RECOVERY_DIVISOR: u32 = 10;
/// The shortest recovery time that a candidate gets. With less, many candidates would fail only
/// because their nodes are slow.
const MIN_RECOVERY: Duration = Duration::from_secs(10);

/// The time for which a confirmation may continue after an interrupt.
const INTERRUPT_GRACE: Duration = Duration::from_millis(300);

/// The runs of one search for a smaller run that fails with a given cause.
///
/// Unless the time limit ends the search, the results do not depend on the number of jobs. Parallel
/// jobs only try later candidates in advance, and those attempts are forgotten if an earlier
/// candidate fails.
pub(crate) struct Trials<'a> {
    /// The key of the cause that every candidate must show.
    pub cause: &'a str,
    /// A longer recovery time with which the result must also fail.
    pub long_recovery: Option<Duration>,
    /// `true` while candidates wait only briefly, so that the result must be [confirmed](Trials::confirm).
    pub(super) is_shortened: bool,
    /// The number of events after which a candidate is rejected.
    max_events: Option<u64>,
    /// `true` if the cause is a violation of safety, which needs no wait for recovery.
    ends_at_violation: bool,
    /// The violations of the original run, or `None` until that run has been reproduced.
    original_violations: Option<Vec<Violation>>,
    /// The part of the limit that is left for the confirmation of the result.
    reserve: Duration,
    runner: &'a dyn Runner,
    jobs: usize,
    /// The limit on the time without progress. Its maximum also applies to the whole search.
    limit: Limit,
    observer: &'a dyn Observer,
    start: Instant,
    plateau: Mutex<Plateau>,
    runs: AtomicU64,
    /// The simulated candidates that missed their goal.
    rejected: Mutex<BTreeSet<SetupKey>>,
    latest_recording: Mutex<Option<(SetupKey, Arc<Recording>)>>,
    /// The first failure of the harness or the machine, which stops the search.
    error: Mutex<Option<RunError>>,
}

/// The period without progress, which began when a candidate last failed.
struct Plateau {
    start: Instant,
    runs: u64,
    /// `true` once the period has reached the limit. It stays `true` even if a run that was still
    /// under way then fails.
    is_final: bool,
}

/// A form of a setup that can be compared.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SetupKey {
    options: String,
    schedule: String,
}

impl SetupKey {
    fn new(setup: &Setup) -> SetupKey {
        SetupKey {
            options: serde_json::to_string(&setup.spec).expect("a specification serializes"),
            schedule: setup.schedule(),
        }
    }
}

/// What a candidate must do to replace the current run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    Fail,
    /// Fail before the final heal, which ends the faults. Without this goal, shrinking a run
    /// without clients could move the failure into the recovery phase. A later step could then not
    /// replace the network's random behavior with faults on single messages, because such faults do
    /// not apply during recovery.
    FailBeforeHeal,
}

impl Goal {
    /// Returns the goal of a candidate that is to replace `current`.
    pub(super) fn preserving(current: &FailingRun) -> Goal {
        let setup = &current.setup;
        let is_network_random =
            is_drawn(setup.latency()) || !setup.faults.plan.network.permanent.is_empty();
        if !setup.spec.has_workload() && is_network_random && fails_before_heal(&current.report) {
            Goal::FailBeforeHeal
        } else {
            Goal::Fail
        }
    }
}

/// The result of one attempt at a candidate.
enum Attempt {
    Failed(Box<FailingRun>),
    Rejected(SetupKey),
    /// The candidate is invalid or was rejected before, or the search has stopped.
    NotRun,
}

/// The result of repeating a candidate with all the time to recover.
pub(super) enum Confirmation {
    /// The run still shows the cause.
    Confirmed(Arc<Evidence>),
    /// The run does not show the same bug, or has too many events.
    Refuted,
    /// The limit, an interrupt or an error has ended the run.
    CutShort,
}

impl<'a> Trials<'a> {
    /// Prepares for `jobs` parallel runs, and starts the clock of the `limit`.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(crate) fn new(
        cause: &'a str,
        runner: &'a dyn Runner,
        jobs: usize,
        limit: Limit,
        observer: &'a dyn Observer,
    ) -> Trials<'a> {
        Trials {
            cause,
            long_recovery: None,
            is_shortened: false,
            max_events: None,
            ends_at_violation: false,
            original_violations: None,
            reserve: Duration::ZERO,
            runner,
            jobs,
            limit,
            observer,
            start: Instant::now(),
            plateau: Mutex::new(Plateau {
                start: Instant::now(),
                runs: 0,
                is_final: false,
            }),
            runs: AtomicU64::new(0),
            rejected: Mutex::default(),
            latest_recording: Mutex::default(),
            error: Mutex::default(),
        }
    }

    /// Returns the number of runs so far, without the forgotten attempts of parallel jobs.
    pub(super) fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Returns `true` if the search was canceled, has had an error, or has reached its limit.
    pub(super) fn should_stop(&self) -> bool {
        self.observer.stop().is_some()
            || lock(&self.error).is_some()
            || self.start.elapsed() + self.reserve >= self.limit.max
            || self.has_stalled()
    }

    fn has_stalled(&self) -> bool {
        let mut plateau = lock(&self.plateau);
        plateau.is_final |= self.limit.is_reached(plateau.start.elapsed(), plateau.runs);
        plateau.is_final
    }

    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    fn record_progress(&self) {
        let mut plateau = lock(&self.plateau);
        plateau.start = Instant::now();
        plateau.runs = 0;
    }

    /// Removes and returns the error that has stopped the search, if any.
    pub(super) fn take_error(&self) -> Option<RunError> {
        lock(&self.error).take()
    }

    /// Returns the value of a run's `result`. A failure of the harness stops the search.
    fn accept<T>(&self, result: Result<T, RunError>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            // A candidate may be invalid, for example if an option names a removed node.
            Err(RunError::Usage(_)) => None,
            Err(error) => {
                lock(&self.error).get_or_insert(error);
                None
            }
        }
    }

    /// Makes the trials cheap, and returns the run from which the search starts: `original`, or the
    /// same with less time to recover. The result of the search must be [confirmed](Trials::confirm).
    pub(super) fn prepare(&mut self, original: &FailingRun) -> FailingRun {
        self.is_shortened = true;
        self.ends_at_violation = is_safety_violation(&original.report, self.cause);
        self.original_violations = Some(violations(&original.report));

        // Reserve time to confirm the result. That takes at most about as long as confirming the
        // original did.
        if let Some(evidence) = &original.evidence {
            let time = Duration::from_secs_f64(evidence.report.run.wall_s);
            self.reserve = time.min(self.limit.max / 2);
        }

        // Limit the events of each candidate. Otherwise, a candidate without latency could exchange
        // messages endlessly, and use up the budget.
        self.max_events = event_limit(original);
        let Some(shorter) = self.with_shorter_recovery(original) else {
            return original.clone();
        };
        self.long_recovery = Some(original.setup.spec.recovery().timeout);
        self.max_events = event_limit(&shorter);
        shorter
    }

    /// Returns `original` with less time to recover, if it waits out that time and still fails.
    fn with_shorter_recovery(&self, original: &FailingRun) -> Option<FailingRun> {
        let spec = &original.setup.spec;
        let recovery = spec.recovery().timeout;

        // Do this only for simulations. The result must later be confirmed with the long recovery,
        // and a live run would not repeat itself.
        let is_worthwhile = spec.sim()
            && recovery > MIN_RECOVERY
            && self.long_recovery.is_none()
            && waits_out_recovery(&original.report, self.cause);
        if !is_worthwhile {
            return None;
        }

        let mut setup = original.setup.clone();
        setup.spec.recovery = Some((recovery / RECOVERY_DIVISOR).max(MIN_RECOVERY));
        let (_, shorter) = self.first_failing(&[setup], Goal::preserving(original), 1)?;
        Some(shorter)
    }

    fn rules(&self) -> Rules {
        Rules {
            max_events: self.max_events,
            is_shortened: self.is_shortened,
            ends_at_violation: self.ends_at_violation,
            ..Rules::default()
        }
    }

    /// Repeats the `failing` result of shrinking with the full waits and recovery time, unless its
    /// trial already had them.
    ///
    /// This run may continue for the [`GRACE`] after the time limit, and for the
    /// [`INTERRUPT_GRACE`] after an interrupt.
    pub(super) fn confirm(&self, failing: &FailingRun) -> Confirmation {
        if self.long_recovery.is_none()
            && let Some(evidence) = &failing.evidence
        {
            return Confirmation::Confirmed(Arc::clone(evidence));
        }

        let mut end = self.limit.max.saturating_add(GRACE);
        let mut watcher = StopWatcher(|| {
            let elapsed = self.start.elapsed();
            if self.observer.stop().is_some() {
                end = end.min(elapsed + INTERRUPT_GRACE);
            }
            (elapsed >= end).then_some(libc::SIGTERM)
        });
        self.run_patiently(&failing.setup, &mut watcher)
    }

    /// Returns the specification of `setup`, with all the time to recover.
    pub(super) fn patient_spec(&self, setup: &Setup) -> RunSpec {
        let mut spec = setup.complete_spec();
        spec.recovery = self.long_recovery.or(spec.recovery);
        spec
    }

    /// Executes `setup` with all the time to recover.
    fn run_patiently(&self, setup: &Setup, watcher: &mut dyn Watcher) -> Confirmation {
        let spec = self.patient_spec(setup);
        let rules = Rules {
            max_events: self.max_events.map(|limit| limit * MAX_RERUN_GROWTH),
            is_shortened: false,
            ..self.rules()
        };

        let result = run_for_evidence(spec, rules, self.runner, watcher);
        let Some((report, evidence)) = self.accept(result) else {
            return Confirmation::CutShort;
        };
        if report.exit_status.is_interrupted() {
            return Confirmation::CutShort;
        }

        match evidence {
            Some(evidence) if self.shows_same_bug(&report) => Confirmation::Confirmed(evidence),
            _ => Confirmation::Refuted,
        }
    }

    /// Returns `true` if a candidate has run to its end, has the cause, and has no violation that the
    /// original run lacks. Such a violation could produce the same cause through another bug. For
    /// example, values get lost if the nodes send them to a hub that shrinking has removed.
    fn shows_same_bug(&self, report: &Report) -> bool {
        let has_new_violation = self
            .original_violations
            .as_ref()
            .is_some_and(|known| violations(report).iter().any(|each| !known.contains(each)));
        let is_complete = report.run.events.exceeded_limit.is_none();
        is_complete && shows_cause(report, self.cause) && !has_new_violation
    }

    /// Reruns `setup` to confirm the failure, preferring simulation if the failure occurs there.
    ///
    /// Returns `None` if no attempt fails with the same cause.
    pub(super) fn reproduce(&self, setup: Setup) -> Result<Option<FailingRun>, RunError> {
        if !setup.spec.sim() {
            let mut simulated = setup.clone();
            simulated.spec.sim = Some(true);
            if setup.latency().mean.is_zero() {
                // Give the simulation its default latency. A live message takes time even without
                // latency, and a race may depend on that time.
                simulated.faults.plan.network.latency = Some(simulated.spec.latency());
            }
            let found = self.first_failing(&[simulated], Goal::Fail, ATTEMPTS);
            // Ignore an error of the simulation, because the machine may simply forbid tracing. Any
            // other problem will recur in the live run below.
            self.take_error();
            if let Some((_, failing)) = found {
                return Ok(Some(failing));
            }
        }

        // `first_failing` skips an invalid specification, so run once directly to report that.
        self.count_run();
        let spec = setup.trial_spec();
        let (report, evidence) =
            run_for_evidence(spec, self.rules(), self.runner, &mut self.watcher())?;
        if shows_cause(&report, self.cause) {
            return Ok(Some(FailingRun {
                setup,
                report,
                evidence,
            }));
        }
        let retried = self.first_failing(&[setup], Goal::Fail, ATTEMPTS);
        match self.take_error() {
            Some(error) => Err(error),
            None => Ok(retried.map(|(_, failing)| failing)),
        }
    }

    /// Returns the messages and operations of `failing`, for which the run is repeated.
    ///
    /// Returns `None` for a live run, which would not repeat itself, and also if the search has
    /// stopped or the repetition cannot be executed.
    pub(super) fn record(&self, failing: &FailingRun) -> Option<Arc<Recording>> {
        if !failing.setup.spec.sim() || self.should_stop() {
            return None;
        }
        let key = SetupKey::new(&failing.setup);
        let mut latest = lock(&self.latest_recording);
        if let Some((recorded, recording)) = &*latest
            && *recorded == key
        {
            return Some(Arc::clone(recording));
        }

        self.count_run();
        let rules = Rules {
            is_shortened: true,
            ..self.rules()
        };
        let recording = Recording::of(&failing.setup, rules, self.runner, &mut self.watcher());
        let recording = Arc::new(self.accept(recording)?);
        *latest = Some((key, Arc::clone(&recording)));
        Some(recording)
    }

    /// Returns the first of `candidates` that meets the `goal` within that many `attempts`, with
    /// its index. Each candidate is tried once before any is tried again.
    pub(super) fn first_failing(
        &self,
        candidates: &[Setup],
        goal: Goal,
        attempts: u64,
    ) -> Option<(usize, FailingRun)> {
        let count = candidates.len();
        let total = count * attempts as usize;

        let results = Mutex::new(BTreeMap::new());
        run_parallel(self.jobs.min(total), &|position| {
            if position >= total {
                return false;
            }
            let setup = setup_for_attempt(&candidates[position % count], position / count);
            let attempt = self.attempt(&setup, goal);

            // Stop once any attempt has failed. Attempts start in order, so a further one could not
            // be the first to fail.
            let mut results = lock(&results);
            results.insert(position, attempt);
            !results
                .values()
                .any(|result| matches!(result, Attempt::Failed(_)))
        });

        let results = std::mem::take(&mut *lock(&results));
        for (position, attempt) in results {
            match attempt {
                Attempt::Failed(failing) => {
                    self.count_run();
                    self.record_progress();
                    self.observer.on_event(Event::Shrinking {
                        runs: self.runs(),
                        size: &failing,
                    });
                    return Some((position % count, *failing));
                }
                Attempt::Rejected(key) => {
                    self.count_run();
                    lock(&self.rejected).insert(key);
                }
                Attempt::NotRun => {}
            }
        }
        None
    }

    fn attempt(&self, setup: &Setup, goal: Goal) -> Attempt {
        // Skip a candidate that was rejected before, unless it is live. A live run may have a
        // different result each time.
        let key = SetupKey::new(setup);
        let is_known = setup.spec.sim() && lock(&self.rejected).contains(&key);
        if is_known || self.should_stop() {
            return Attempt::NotRun;
        }

        let spec = setup.complete_spec();
        let result = run_for_evidence(spec.clone(), self.rules(), self.runner, &mut self.watcher());
        let Some((report, mut evidence)) = self.accept(result) else {
            return Attempt::NotRun;
        };
        // Discard a canceled run. It may already show the cause, but its report describes only a
        // part of the run.
        if report.exit_status.is_interrupted() {
            return Attempt::NotRun;
        }

        let is_too_late = goal == Goal::FailBeforeHeal && !fails_before_heal(&report);
        if is_too_late || !self.shows_same_bug(&report) {
            return Attempt::Rejected(key);
        }
        if !self.is_shortened && self.long_recovery.is_some() {
            match self.run_patiently(setup, &mut self.watcher()) {
                Confirmation::Confirmed(confirmed) => evidence = Some(confirmed),
                Confirmation::Refuted => return Attempt::Rejected(key),
                Confirmation::CutShort => return Attempt::NotRun,
            }
        }

        // Plan the setup again, which sorts the edited faults and updates their descriptions.
        let Ok(setup) = Setup::plan(&spec, self.runner) else {
            return Attempt::NotRun;
        };
        Attempt::Failed(Box::new(FailingRun {
            setup,
            report,
            evidence,
        }))
    }

    fn count_run(&self) {
        self.runs.fetch_add(1, Ordering::Relaxed);
        lock(&self.plateau).runs += 1;
    }

    fn watcher(&self) -> impl Watcher {
        StopWatcher(|| self.should_stop().then_some(libc::SIGTERM))
    }
}

/// Returns the number of events at which a candidate costs much more than `original`.
fn event_limit(original: &FailingRun) -> Option<u64> {
    let limit = MAX_EVENT_GROWTH * original.report.run.events.total;
    let is_simulated = original.setup.spec.sim();
    is_simulated.then_some(limit.max(MIN_EVENT_LIMIT))
}

/// Returns the setup for attempt number `attempt` (from 0) at `candidate`. A simulation repeats
/// itself, so each of its attempts has another seed.
fn setup_for_attempt(candidate: &Setup, attempt: usize) -> Setup {
    let mut setup = candidate.clone();
    if setup.spec.sim() {
        setup.spec.seed = Some(Seed(setup.spec.seed().0.wrapping_add(attempt as u64)));
    }
    setup
}

/// Returns `true` if a run is invalid, and has the cause with this `key`.
pub(crate) fn shows_cause(report: &Report, key: &str) -> bool {
    report.invalidating_causes().any(|cause| cause.matches(key))
}

/// A kind of protocol violation, with the signature of the crash if it is one.
#[derive(PartialEq)]
struct Violation {
    kind: ViolationKind,
    crash: Option<Box<Crash>>,
}

/// Returns the crashes and protocol violations of a run, whether or not they have made it invalid.
fn violations(report: &Report) -> Vec<Violation> {
    let mut found = Vec::new();
    for anomaly in &report.anomalies {
        if let AnomalyKind::Violation(kind) = anomaly.kind {
            let crash = anomaly.crash.clone();
            found.push(Violation { kind, crash });
        }
    }
    found.extend(report.violations.iter().map(|violation| Violation {
        kind: violation.kind,
        crash: None,
    }));

    // Leave out the kinds that depend on how long a run waits, because trials shorten the waits.
    found.retain(|each| {
        !matches!(
            each.kind,
            ViolationKind::LateReply | ViolationKind::NotServing
        )
    });
    found
}

fn fails_before_heal(report: &Report) -> bool {
    let healed = report.milestones.healed.unwrap_or(Time::MAX);
    let mut times = report.anomalies.iter().filter_map(|anomaly| anomaly.time);
    times.any(|time| time <= healed.nanos())
}
