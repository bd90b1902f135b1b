//! Searches for failures across seeds and configurations, and groups them by cause.
//!
//! ```text
//!   profile the node ─► search: draw and execute runs ─► leads ─► shrink each ─► findings
//! ```
//!
//! The search is a suite with one test per stage: a few simple runs, and then one run per seed until
//! the budget is exhausted. For a node that stores nothing, a first pass over the seeds omits
//! crashes.

mod budget;
mod failure;
mod finding;
mod hazard;
mod hunter;
mod leads;
mod merge;
mod ordering;
mod outcome;
mod suspicion;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;

use self::budget::{MAX_SEARCH_TIME, SearchBudget};
use self::finding::Investigator;
use self::hunter::{Hunter, Tally};
use super::coverage::Coverage;
use super::observer::{Event, Observer, StopWatcher};
use super::profile::{MAX_LIVE_RECOVERY, Profile};
use super::shrink::MAX_SHRINKING_TIME;
use super::swarm::{Stage, Swarm};
use super::trial::{GRACE, Limit, SearchOptions};
use crate::error::{RunError, UsageError};
use crate::harness::Harness;
use crate::paths::create_numbered_directory;
use crate::plan::Plan;
use crate::shards::Shard;
use crate::suite::{self, RunOutcome, RunResult, Seeds, Stress, SuiteLimits, TestCase};

pub(super) use failure::{is_safety_violation, violates_safety};
pub use finding::{Finding, Reproduction};
pub use hazard::Hazard;

/// The seed of the runs that profile the node. It is fixed, so that all hunts agree on the profile.
const PROFILE_SEED: u64 = 0;

/// The divisor of the search's time that gives the time of its pass without crashes.
const CRASH_FREE_DIVISOR: u32 = 3;

/// The number of runs below which the absence of findings means too little.
const MIN_RUNS: u64 = 10;

/// The extent of a hunt.
#[derive(Clone, Debug, Default)]
pub struct HuntOptions {
    /// The resources for the whole hunt. For live runs, profiling and the
    /// repetitions of findings add to the budget.
    pub search: SearchOptions,
    /// A limit on the number of drawn runs, or on their time. With a count that fits the budget,
    /// the result does not depend on the speed of the machine or on the number of jobs. For a node
    /// that stores nothing, the runs without crashes must fit the first third of the search.
    pub stress: Stress,
    /// `true` to end the search with the first run that fails.
    pub fail_fast: bool,
    /// The share of the runs to execute, or `None` for all.
    pub shard: Option<Shard>,
    /// The settings for all runs, including the registry of nodes.
    pub harness: Harness,
    /// The names of the generator's rows to leave out, with which the benchmark measures their value.
    #[doc(hidden)]
    pub disabled_patterns: Vec<String>,
}

/// Searches for failures of the node in `spec`, and minimizes one run for each cause.
///
/// See [`Hunt::new`] for the meaning of `spec`.
///
/// # Errors
/// Returns an error if the specification is invalid or the harness fails. Failures of the node are
/// not errors: they are part of the report.
pub fn hunt(spec: &RunSpec, options: HuntOptions) -> Result<HuntReport, RunError> {
    Hunt::new(spec, options)?.run(&())
}

/// A validated hunt, ready to be [run](Hunt::run).
#[derive(Debug)]
pub struct Hunt {
    spec: RunSpec,
    options: SearchOptions,
    fail_fast: bool,
    disabled_patterns: Vec<String>,
    harness: Harness,
    stages: Vec<Stage>,
    tests: Vec<TestCase>,
}

impl Hunt {
    /// Validates a hunt.
    ///
    /// The options that `spec` sets apply to every run, and [others](super::DRAWN_OPTIONS) are
    /// drawn. Its seed is the first seed, and `nemesis` limits the kinds of fault. Runs are
    /// simulated unless `sim` is `Some(false)`.
    ///
    /// # Errors
    /// Returns an error if the first run cannot be planned, or if `no_store` or `keep` is set.
    pub fn new(spec: &RunSpec, options: HuntOptions) -> Result<Hunt, UsageError> {
        if spec.no_store.is_some() || spec.keep.is_some() {
            return Err(UsageError::RetentionInHunt);
        }
        let mut spec = spec.clone();
        spec.sim.get_or_insert(true);

        // The node is not profiled yet, so only the fault-free run can be drawn.
        let swarm = Swarm {
            given: &spec,
            profile: &Profile::default(),
            disabled: &options.disabled_patterns,
        };
        let first_run = validate_first_run(swarm, &options.harness)?;
        let stages = swarm.stages();

        // The swarm must also know if it is the user's schedule that orders the links.
        let is_fifo = Plan::with_harness(&first_run, &options.harness)?.is_fifo();
        spec.fifo = is_fifo.then_some(true);

        let mut tests: Vec<TestCase> = stages
            .iter()
            .map(|&stage| stage_test(stage, &first_run, &options))
            .collect();
        if let Some(shard) = options.shard {
            suite::select_shard(&mut tests, shard);
        }

        Ok(Hunt {
            spec,
            options: options.search,
            fail_fast: options.fail_fast,
            disabled_patterns: options.disabled_patterns,
            harness: options.harness,
            stages,
            tests,
        })
    }

    /// Returns one test per stage, which supplies the seeds of the stage.
    ///
    /// Every test has the specification of the first, fault-free run.
    #[must_use]
    pub fn tests(&self) -> &[TestCase] {
        &self.tests
    }

    /// Executes the hunt. Only the minimized run of each finding is stored.
    ///
    /// # Errors
    /// Returns an error if the node cannot be profiled, or if the first finding cannot be saved.
    /// Any other error is part of the report, and ends the search or the shrinking that it hits.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn run(&self, observer: &dyn Observer) -> Result<HuntReport, RunError> {
        let start = Instant::now();
        let Some(profile) = self.profile(start, observer)? else {
            return Ok(HuntReport {
                coverage: Coverage {
                    missing_single_runs: self.single_runs(),
                    ..Coverage::default()
                },
                is_budget_too_short: true,
                signal: observer.stop(),
                ..HuntReport::default()
            });
        };
        let swarm = Swarm {
            given: &self.spec,
            profile: &profile,
            disabled: &self.disabled_patterns,
        };
        let budget = self.budget(start);

        let available = budget.map(Budget::remaining);
        let (runs, mut tally) = self.search(swarm, available, start.elapsed(), observer);
        tally.coverage.missing_single_runs = self.single_runs().saturating_sub(tally.single_runs);
        tally.coverage.kinds.require(self.spec.nemesis(), &profile);
        let is_budget_too_short = self.has_too_few_runs(swarm, &runs, &tally);
        let mut report = HuntReport {
            findings: Vec::new(),
            unconfirmed: tally.unconfirmed.into_iter().map(|each| each.key).collect(),
            is_budget_too_short,
            coverage: tally.coverage,
            directory: None,
            runs,
            error: None,
            signal: None,
        };

        if !tally.leads.is_empty() {
            let directory = create_hunt_directory(self.spec.store(), self.spec.seed().0)?;
            let investigator = Investigator {
                swarm,
                stages: &self.stages,
                leads: &tally.leads,
                directory: &directory,
                harness: &self.harness,
                jobs: self.options.jobs(&self.spec),
                observer,
            };
            let budget = budget.unwrap_or(Budget {
                start: Instant::now(),
                total: MAX_SHRINKING_TIME,
            });
            let patience = self.options.nominal_budget(&self.spec);
            investigate_all(&investigator, budget, patience, &mut report)?;
            report.directory = Some(directory);
        }
        report.remove_confirmed();
        report.signal = observer.stop();
        Ok(report)
    }

    /// Returns the user's budget for a hunt that began at `start`, and has just profiled the node.
    fn budget(&self, start: Instant) -> Option<Budget> {
        let mut total = self.options.budget?;
        if !self.spec.sim() {
            // Profiling can take longer than the whole budget, which would leave nothing to search.
            total = total.saturating_add(start.elapsed());
        }
        Some(Budget { start, total })
    }

    /// Profiles the node in a hunt that began at `start`. Returns `None` if that takes too long.
    ///
    /// A partial profile is of no use, because the meaning of a seed would depend on the speed of the
    /// machine.
    fn profile(
        &self,
        start: Instant,
        observer: &dyn Observer,
    ) -> Result<Option<Profile>, RunError> {
        let swarm = Swarm {
            given: &self.spec,
            profile: &Profile::unmeasured(&self.spec)?,
            disabled: &[],
        };
        let spec = swarm.draw(Stage::FaultFree, PROFILE_SEED).spec;
        let needs_recovery_time = self.spec.recovery.is_none();
        let recovery_wait = (needs_recovery_time && !spec.sim()).then_some(MAX_LIVE_RECOVERY);

        let limit = self
            .options
            .budget
            .unwrap_or(MAX_SEARCH_TIME)
            .saturating_add(GRACE);
        let mut is_expired = false;
        let mut watcher = StopWatcher(|| {
            observer.on_event(Event::Profiling { recovery_wait });
            // Live runs end by their own time limits.
            is_expired = spec.sim() && start.elapsed() >= limit;
            observer.stop().or(is_expired.then_some(libc::SIGTERM))
        });
        let profile = Profile::measure(&self.spec, &spec, &self.harness, &mut watcher)?;
        Ok((!is_expired).then_some(profile))
    }

    /// Executes runs until the seeds or the time are exhausted. `available` is the rest of the user's
    /// budget.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    fn search(
        &self,
        swarm: Swarm,
        available: Option<Duration>,
        profiling_time: Duration,
        observer: &dyn Observer,
    ) -> (Vec<RunResult>, Tally) {
        let budget = SearchBudget {
            limit: self.options.limit(&self.spec, MAX_SEARCH_TIME),
            available,
            max_runs: self.requested_runs(),
        };
        let hunter = Hunter::new(
            swarm,
            &self.stages,
            &self.harness,
            budget,
            self.fail_fast,
            observer,
        );
        // Each job would make as many runs as profiling has made in that time.
        let jobs = self.options.jobs(&self.spec) as u64;
        hunter.predict(profiling_time, jobs * swarm.profile.runs);

        if !swarm.profile.stores_nothing() || self.spec.nemesis.is_some() {
            let runs = self.execute(&self.tests, &hunter, observer);
            return hunter.finish(runs, &self.tests);
        }

        // A node that stores nothing is expected to lose data in a crash, and each such failure
        // costs a control run. Its other bugs matter more.
        let start = Instant::now();
        // The search may last longer, but must not end before the crashes have had their turn.
        let search_time = budget.search_limit(false).min;
        let early_tests = self.tests_with_duration(|given| {
            Some(given.unwrap_or(Duration::MAX).min(search_time) / CRASH_FREE_DIVISOR)
        });
        let mut runs = hunter.without_crashes(|| self.execute(&early_tests, &hunter, observer));

        if observer.stop().is_none() {
            let tests =
                self.tests_with_duration(|given| Some(given?.saturating_sub(start.elapsed())));
            runs.extend(self.execute(&tests, &hunter, observer));
            runs.sort_by_key(|run| (run.test, run.seed));
        }
        hunter.finish(runs, &self.tests)
    }

    /// Returns the tests with another limit on the time in which drawn runs start.
    fn tests_with_duration(
        &self,
        change: impl Fn(Option<Duration>) -> Option<Duration>,
    ) -> Vec<TestCase> {
        let mut tests = self.tests.clone();
        for test in &mut tests {
            if let Seeds::Consecutive { duration, .. } = &mut test.seeds {
                *duration = change(*duration);
            }
        }
        tests
    }

    /// Makes one pass over the seeds of `tests`.
    fn execute(
        &self,
        tests: &[TestCase],
        hunter: &Hunter,
        observer: &dyn Observer,
    ) -> Vec<RunResult> {
        let limits = SuiteLimits {
            jobs: self.options.jobs(&self.spec),
            // The hunter ends the search, so that unstarted runs are not reported as skipped.
            budget: None,
            fail_fast: false,
            reports: false,
            stop: &|| observer.stop(),
        };
        suite::run_suite_with(tests, &limits, hunter, &mut LineForwarder(observer))
    }

    /// Returns the number of runs that any node gets, if the user has limited the seeds.
    fn requested_runs(&self) -> Option<u64> {
        std::iter::zip(&self.stages, &self.tests)
            .filter(|(stage, _)| !matches!(stage, Stage::Profiling | Stage::Blackout))
            .try_fold(0, |sum, (_, test)| test.len()?.checked_add(sum))
    }

    /// Returns the number of runs of a [`Stage::Single`] that belong to this shard.
    fn single_runs(&self) -> u64 {
        std::iter::zip(&self.stages, &self.tests)
            .filter(|(stage, _)| matches!(stage, Stage::Single(_)))
            .filter_map(|(_, test)| test.len())
            .sum()
    }

    /// Returns `true` if the search found nothing, but ran out of time before that meant much.
    fn has_too_few_runs(&self, swarm: Swarm, runs: &[RunResult], tally: &Tally) -> bool {
        let coverage = &tally.coverage;
        let requested = self.requested_runs();
        let has_all_runs = requested.is_some_and(|requested| coverage.runs >= requested)
            && coverage.missing_single_runs == 0;
        let has_error = runs
            .iter()
            .any(|run| matches!(run.outcome, RunOutcome::Error { .. }));
        if !tally.leads.is_empty() || has_error || has_all_runs {
            return false;
        }

        let mut draws = (0..MIN_RUNS).map(|seed| swarm.draw(Stage::Swarm, seed));
        if coverage.missing_single_runs == 0 && draws.all(|draw| draw.kinds.is_empty()) {
            coverage.runs < MIN_RUNS
        } else {
            !is_enough(coverage)
        }
    }
}

/// Returns `true` if a search that can inject faults has made enough runs to pass.
fn is_enough(coverage: &Coverage) -> bool {
    // No number of other runs makes up for never having crashed or partitioned the nodes.
    coverage.runs >= MIN_RUNS && coverage.runs_with_faults > 0 && coverage.missing_single_runs == 0
}

/// Creates an unused directory in `store` for the hunt that starts at `seed`, such as `hunt/7-1`.
///
/// # Errors
/// Returns an error if the directory cannot be created.
pub fn create_hunt_directory(store: &Path, seed: u64) -> io::Result<PathBuf> {
    create_numbered_directory(&store.join("hunt"), &seed.to_string())
}

/// Draws the fault-free run, and checks that it can be planned with all of the user's options.
fn validate_first_run(swarm: Swarm, harness: &Harness) -> Result<RunSpec, UsageError> {
    let mut fault_free = swarm.draw(Stage::FaultFree, swarm.given.seed().0).spec;

    // Drawing drops the user's `--nemesis`, which must be validated too.
    let with_nemesis = swarm.given.or(&fault_free);
    Plan::with_harness(&with_nemesis, harness)?;

    fault_free.nemesis = None;
    Ok(fault_free)
}

/// Returns the test that supplies the seeds of `stage`, starting with the seed of `first_run`. The
/// hunter draws the specification of each run from its seed.
fn stage_test(stage: Stage, first_run: &RunSpec, options: &HuntOptions) -> TestCase {
    let mut test = TestCase::new(stage.name(), first_run.clone());
    test.harness = options.harness.clone();
    if stage == Stage::Swarm {
        test.seeds = Seeds::Consecutive {
            first: first_run.seed().0,
            count: options.stress.count,
            duration: options.stress.duration,
        };
    }
    test
}

/// Investigates the leads, worst first, and adds the findings to `report`. Each lead may use all of the
/// time that remains, because one minimized run helps more than several large ones. It is given up
/// if shrinking makes no progress for the `patience`.
fn investigate_all(
    investigator: &Investigator,
    budget: Budget,
    patience: Duration,
    report: &mut HuntReport,
) -> Result<(), RunError> {
    for index in 0..investigator.leads.len() {
        let limit = Limit {
            min: patience,
            max: budget.remaining(),
        };
        if let Err(error) = investigator.investigate(index, limit, report) {
            if report.findings.is_empty() {
                return Err(error);
            }
            // This error replaces any earlier one, because it quotes the unsaved regression test.
            report.error = Some(HuntError::from(&error));
            break;
        }
    }
    Ok(())
}

/// A wall time that several phases of a hunt share.
#[derive(Clone, Copy)]
struct Budget {
    start: Instant,
    total: Duration,
}

impl Budget {
    fn remaining(self) -> Duration {
        self.total.saturating_sub(self.start.elapsed())
    }
}

/// Passes the log lines of runs to the observer.
struct LineForwarder<'a>(&'a dyn Observer);

impl suite::Watcher for LineForwarder<'_> {
    fn on_line(&mut self, line: &str) {
        self.0.on_event(Event::Line(line));
    }
}

/// The results of a hunt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HuntReport {
    /// The causes of failure: violations of safety, wrong final states, crashes, and then other
    /// failures of liveness. Those that only show that a node stores nothing come last.
    pub findings: Vec<Finding>,
    /// The keys of the other causes that a run showed, but that the hunt had no time to confirm.
    pub unconfirmed: BTreeSet<String>,
    /// The statistics of the search.
    pub coverage: Coverage,
    /// `true` if the time ran out before enough runs had finished.
    pub is_budget_too_short: bool,
    /// The directory with the regression tests, or `None` if there is no finding.
    pub directory: Option<PathBuf>,
    /// The runs of the search, ordered by stage and seed.
    pub runs: Vec<RunResult>,
    /// The error that kept a finding from being shrunk or stored, if any.
    pub error: Option<HuntError>,
    /// The signal with which the observer stopped the hunt, if any.
    pub signal: Option<i32>,
}

/// A [`RunError`] in the report of a hunt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HuntError {
    /// The error message.
    pub reason: String,
    /// [`ExitStatus::Usage`], or [`ExitStatus::Internal`] for a failure of the harness.
    pub exit_status: ExitStatus,
}

impl From<&RunError> for HuntError {
    fn from(error: &RunError) -> HuntError {
        HuntError {
            reason: error.to_string(),
            exit_status: error.exit_status(),
        }
    }
}

impl HuntReport {
    /// Records `error` unless there was an earlier one, from which it probably follows.
    fn record_error(&mut self, error: &RunError) {
        self.error.get_or_insert_with(|| error.into());
    }

    /// Removes the unconfirmed causes that another run has confirmed.
    fn remove_confirmed(&mut self) {
        for finding in &self.findings {
            self.unconfirmed
                .retain(|key| key != finding.cause() && !finding.symptoms.contains(key));
        }
    }

    /// Returns the status with which `swelkie hunt` exits.
    ///
    /// Unlike a suite, a hunt tolerates [some](Coverage::is_mostly_undecided) undecided runs.
    #[must_use]
    pub fn exit_status(&self) -> ExitStatus {
        let mut status = suite::exit_status(&self.runs, self.signal);
        if let Some(error) = &self.error {
            status = status.max(error.exit_status);
        }
        let is_error_or_interrupt = status > ExitStatus::Failure;
        let tested_too_little = self.coverage.runs == 0
            || self.coverage.is_mostly_undecided()
            || !self.coverage.kinds.missing().is_empty()
            || self.is_budget_too_short;

        if is_error_or_interrupt {
            status
        } else if !self.findings.is_empty() {
            ExitStatus::Failure
        } else if tested_too_little || !self.unconfirmed.is_empty() {
            ExitStatus::Inconclusive
        } else {
            ExitStatus::Success
        }
    }

    /// Asserts that the hunt tested enough and found no failure. Intended for tests.
    ///
    /// # Panics
    /// Panics otherwise. The message contains each cause and the command that reproduces it.
    #[track_caller]
    pub fn assert_passed(&self) {
        if self.exit_status() == ExitStatus::Success {
            return;
        }
        if self.findings.is_empty() {
            if let Some(key) = self.unconfirmed.first() {
                panic!("the hunt is inconclusive: it had no time to confirm {key}");
            }
            if let Some((kind, reason)) = self.coverage.kinds.missing().first() {
                panic!("the hunt is inconclusive: `{kind}` tested nothing: {reason}");
            }
            let first_problem = self.runs.iter().find(|run| !run.passed());
            let reason = first_problem.map_or("too few runs finished", RunResult::description);
            panic!("the hunt is inconclusive: {reason}");
        }
        let mut findings = self.findings.iter().map(|finding| {
            format!(
                "{}\n    reproduce: {}",
                finding.cause(),
                finding.report.run.command
            )
        });
        panic!("the hunt found failures:\n  {}", findings.join("\n  "));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_runs_pass_only_if_the_user_asked_for_them() {
        let spec = RunSpec::builder("echo").builtin("echo").build();
        // Three simple runs precede the drawn ones.
        for (count, runs, missing_single_runs, is_too_few) in [
            (None, 4, 0, true),
            (Some(50), 4, 0, true),
            (Some(1), 4, 0, false),
            (Some(1), 4, 1, true),
            (None, 10, 0, false),
            (None, 800, 1, true),
        ] {
            let mut options = HuntOptions::default();
            options.stress.count = count;
            let hunt = Hunt::new(&spec, options).unwrap();
            let swarm = Swarm {
                given: &hunt.spec,
                profile: &Profile::default(),
                disabled: &[],
            };

            let mut tally = Tally::default();
            tally.coverage.missing_single_runs = missing_single_runs;
            tally.coverage.runs = runs;
            tally.coverage.runs_with_faults = runs - 1;
            assert_eq!(
                hunt.has_too_few_runs(swarm, &[], &tally),
                is_too_few,
                "{runs} of {count:?}"
            );
        }
    }

    #[test]
    fn other_shards_do_not_make_up_for_a_missing_single_run() {
        let spec = RunSpec::builder("echo").builtin("echo").build();
        let options = HuntOptions {
            search: SearchOptions {
                budget: Some(Duration::ZERO),
                jobs: Some(1),
            },
            ..HuntOptions::default()
        };
        let starved = hunt(&spec, options).unwrap();
        assert!(starved.coverage.missing_single_runs > 0);

        let mut busy = HuntReport::default();
        busy.coverage.runs = 800;
        busy.coverage.runs_with_faults = 700;
        let merged_status = |shard| HuntReport::merge(vec![shard, busy.clone()]).exit_status();
        assert_eq!(merged_status(starved.clone()), ExitStatus::Inconclusive);

        let mut short = starved;
        short.coverage.missing_single_runs = 0;
        assert_eq!(merged_status(short), ExitStatus::Success);
    }
}
