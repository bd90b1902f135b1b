//! Searches for failures across seeds and configurations, and groups them by cause.
//!
//! ```text
//!   profile the node ─► search: draw and execute runs ─► group by cause ─► shrink each ─► findings
//! ```
//!
//! *Profiling* measures how the nodes behave. Each run is then *drawn*, which means that its
//! options and faults are chosen at random from a seed. The search has stages: a few simple runs,
//! and then one run per seed until the budget is exhausted.
//!
//! A failure that may only be due to a lack of time is *confirmed* by repeating its run with longer
//! waits. A *storm* is a run whose nodes send far more messages than they do without faults.

mod budget;
mod dispatcher;
mod failure;
mod finding;
mod groups;
mod merge;
mod optional_fault;
mod ordering;
mod queue;
mod reruns;
mod tally;
mod worker;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::paths::create_numbered_directory;
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, RunError};

use self::budget::{MAX_SEARCH_TIME, SearchBudget};
use self::dispatcher::Dispatcher;
use self::finding::Investigator;
use self::tally::Tally;
use self::worker::Worker;
use super::coverage::Coverage;
use super::observer::{Event, Observer, StopWatcher};
use super::profile::{MAX_LIVE_RECOVERY, Profile};
use super::shrink::MAX_SHRINKING_TIME;
use super::swarm::{Stage, Swarm};
use super::trial::{GRACE, Limit, SearchOptions};
use crate::runner::Runner;

pub(super) use failure::{is_safety_violation, violates_safety, waits_out_recovery};
pub use finding::{Finding, Reproduction};
pub use groups::RunId;
pub use optional_fault::OptionalFault;

/// The minimum number of runs that a hunt must complete before it may pass, unless the user has
/// asked for fewer.
const MIN_RUNS: u64 = 10;

/// The seeds of each stage of a hunt. Stages are identified by their index in [`Hunt::stages`].
pub trait Seeds {
    /// Returns the seed at `position` in a stage, or `None` after its last seed.
    fn get(&self, stage: usize, position: u64) -> Option<u64>;

    /// Returns the number of seeds of a stage, or `None` if only time limits them.
    fn count(&self, stage: usize) -> Option<u64>;

    /// Returns the user's time limit, after which no further run of an open-ended stage starts.
    fn duration(&self) -> Option<Duration>;
}

/// A stage of a hunt, for which [`Seeds`] must be supplied.
#[derive(Clone, Debug)]
pub struct StageInfo {
    /// The name, such as `fault-free`.
    pub name: String,
    /// `true` if the stage has a run for each of many seeds, rather than only for the first.
    pub is_open_ended: bool,
}

/// A validated hunt, ready to be [run](Hunt::run).
#[derive(Debug)]
pub struct Hunt {
    spec: RunSpec,
    options: SearchOptions,
    fail_fast: bool,
    disabled_patterns: Vec<String>,
    /// The seed of the runs that profile the node. It does not follow the hunt's seed, so that all
    /// hunts agree on the profile.
    profile_seed: u64,
    stages: Vec<Stage>,
    first_run: RunSpec,
}

impl Hunt {
    /// Validates a hunt.
    ///
    /// The options that `spec` sets apply to every run. Any of the [drawn
    /// options](super::DRAWN_OPTIONS) that it leaves unset are chosen for each run. The seed of
    /// `spec` is the first seed, and `nemesis` limits the kinds of fault. Runs are simulated unless
    /// `sim` is `Some(false)`. With `fail_fast`, the first failure ends the search.
    ///
    /// # Errors
    /// Returns an error if the first run cannot be planned, or if `no_store` or `keep` is set.
    pub fn new(
        spec: &RunSpec,
        options: SearchOptions,
        fail_fast: bool,
        runner: &dyn Runner,
    ) -> Result<Hunt, UsageError> {
        if spec.no_store.is_some() || spec.keep.is_some() {
            return Err(UsageError::RetentionInHunt);
        }
        let mut spec = spec.clone();
        spec.sim.get_or_insert(true);
        // Keep the clients going after a violation. If a stale read stopped them, the run could not
        // show that data is lost later.
        spec.run_to_end = Some(true);

        // The node is not profiled yet, so only the fault-free run can be drawn.
        let swarm = Swarm {
            given: &spec,
            profile: &Profile::default(),
            disabled: &[],
        };
        let first_run = validate_first_run(swarm, runner)?;
        let stages = swarm.stages();

        // The user's schedule can order the links, as `--fifo` does. Copy that setting into the
        // options, from which the runs are drawn.
        let (_, faults) = runner.plan(&first_run)?;
        spec.fifo = faults.plan.network.fifo.filter(|&is_fifo| is_fifo);

        Ok(Hunt {
            spec,
            options,
            fail_fast,
            disabled_patterns: Vec::new(),
            profile_seed: 0,
            stages,
            first_run,
        })
    }

    /// Profiles the node with another `seed`, so that a test can check that luck does not decide the
    /// profile.
    pub fn set_profile_seed(&mut self, seed: u64) {
        self.profile_seed = seed;
    }

    /// Disables the patterns and backgrounds (see `swarm::table`) with these `names`, so that a
    /// benchmark can measure how much they help to find bugs.
    pub fn disable_patterns(&mut self, names: &[String]) {
        self.disabled_patterns = names.to_vec();
    }

    /// Returns the specification of the first, fault-free run, which has the first seed.
    #[must_use]
    pub fn first_run(&self) -> &RunSpec {
        &self.first_run
    }

    /// Returns the stages, in the order of their indices.
    pub fn stages(&self) -> impl Iterator<Item = StageInfo> {
        self.stages.iter().map(|&stage| StageInfo {
            name: stage.name(),
            is_open_ended: stage == Stage::Swarm,
        })
    }

    /// Executes the hunt, and passes each completed run of its search to `on_run`. Only the runs of
    /// its findings are stored.
    ///
    /// # Errors
    /// Returns an error if the node cannot be profiled, or if the first finding or its directory
    /// cannot be saved. Any other error is recorded in the outcome, and ends only the search or the
    /// shrinking during which it occurs.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn run(
        &self,
        runner: &dyn Runner,
        seeds: &dyn Seeds,
        observer: &dyn Observer,
        on_run: &mut dyn FnMut(RunId, Report),
    ) -> Result<HuntOutcome, RunError> {
        let start = Instant::now();
        let Some(profile) = self.profile(start, runner, observer)? else {
            return Ok(HuntOutcome {
                coverage: Coverage {
                    missing_single_runs: self.single_runs(seeds),
                    ..Coverage::default()
                },
                is_budget_too_short: true,
                signal: observer.stop(),
                ..HuntOutcome::default()
            });
        };
        let swarm = Swarm {
            given: &self.spec,
            profile: &profile,
            disabled: &self.disabled_patterns,
        };
        let budget = self.budget(start);

        let search_budget = SearchBudget {
            limit: self.options.limit(&self.spec, MAX_SEARCH_TIME),
            available: budget.map(Budget::remaining),
            max_runs: self.requested_runs(seeds),
        };
        let worker = Worker {
            swarm,
            runner,
            search_time: search_budget.limit.min,
        };
        let dispatcher = Dispatcher::new(self, worker, seeds, search_budget, observer);
        let mut tally = dispatcher.run(on_run);

        tally.coverage.missing_single_runs =
            self.single_runs(seeds).saturating_sub(tally.single_runs);
        tally.coverage.kinds.require(self.spec.nemesis(), &profile);
        let is_budget_too_short = self.has_too_few_runs(swarm, seeds, &tally);
        let mut outcome = HuntOutcome {
            findings: Vec::new(),
            unconfirmed: BTreeMap::new(),
            is_budget_too_short,
            coverage: tally.coverage,
            directory: None,
            error: tally.error.as_ref().map(HuntError::from),
            signal: None,
        };

        for (key, spec) in tally.unconfirmed {
            match runner.save_unconfirmed(&spec) {
                Ok(run) => _ = outcome.unconfirmed.insert(key, run),
                Err(error) => outcome.record_error(&error.into()),
            }
        }
        if let Some(spec) = tally.undecided_assertion {
            match runner.save_unconfirmed(&spec) {
                Ok(run) => outcome.coverage.undecided.failed_assertion = Some(run),
                Err(error) => outcome.record_error(&error.into()),
            }
        }

        let groups = groups::merge(tally.groups);
        if !groups.is_empty() {
            let directory = create_hunt_directory(self.spec.store(), self.spec.seed().0)
                .map_err(RunError::Store)?;
            let investigator = Investigator {
                swarm,
                stages: &self.stages,
                groups: &groups,
                directory: &directory,
                runner,
                jobs: self.options.jobs(&self.spec),
                observer,
            };
            let budget = budget.unwrap_or(Budget {
                start: Instant::now(),
                total: MAX_SHRINKING_TIME,
            });
            let patience = self.options.nominal_budget(&self.spec);
            investigate_all(&investigator, budget, patience, &mut outcome)?;
            outcome.directory = Some(directory);
        }
        outcome.remove_confirmed();
        outcome.signal = observer.stop();
        Ok(outcome)
    }

    /// Returns the user's budget for a hunt that began at `start`, and has just profiled the node.
    fn budget(&self, start: Instant) -> Option<Budget> {
        let mut total = self.options.budget?;
        if !self.spec.sim() {
            // Do not count the profiling of live nodes against the budget. It can take longer than
            // the whole budget, which would leave no time for the search.
            total = total.saturating_add(start.elapsed());
        }
        Some(Budget { start, total })
    }

    /// Profiles the node in a hunt that began at `start`. Returns `None` if that takes too long.
    ///
    /// A partial profile is discarded. Runs are drawn from the profile, so the run that a seed
    /// stands for would otherwise depend on the speed of the machine.
    fn profile(
        &self,
        start: Instant,
        runner: &dyn Runner,
        observer: &dyn Observer,
    ) -> Result<Option<Profile>, RunError> {
        let swarm = Swarm {
            given: &self.spec,
            profile: &Profile::unmeasured(&self.spec)?,
            disabled: &[],
        };
        let spec = swarm.draw(Stage::FaultFree, self.profile_seed).spec;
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
            // Only simulations are interrupted. Live runs end by their own time limits.
            is_expired = spec.sim() && start.elapsed() >= limit;
            observer.stop().or(is_expired.then_some(libc::SIGTERM))
        });
        let profile = Profile::measure(&self.spec, &spec, runner, &mut watcher)?;
        Ok((!is_expired).then_some(profile))
    }

    /// Returns the number of runs that the user has asked for, or `None` if only time limits them.
    /// The stages that run only for some nodes are not counted.
    fn requested_runs(&self, seeds: &dyn Seeds) -> Option<u64> {
        self.stages
            .iter()
            .positions(|stage| !matches!(stage, Stage::Profiling | Stage::Blackout))
            .try_fold(0, |sum, index| seeds.count(index)?.checked_add(sum))
    }

    /// Returns the number of runs with a single kind of fault ([`Stage::Single`]) for which `seeds`
    /// has a seed. A shard of a hunt may have only some of them.
    fn single_runs(&self, seeds: &dyn Seeds) -> u64 {
        self.stages
            .iter()
            .positions(|stage| matches!(stage, Stage::Single(_)))
            .filter_map(|index| seeds.count(index))
            .sum()
    }

    /// Returns `true` if the search found nothing, but ran out of time before it had made enough
    /// runs to pass.
    fn has_too_few_runs(&self, swarm: Swarm, seeds: &dyn Seeds, tally: &Tally) -> bool {
        let coverage = &tally.coverage;
        let requested = self.requested_runs(seeds);
        let has_all_runs = requested.is_some_and(|requested| coverage.runs >= requested)
            && coverage.missing_single_runs == 0;
        if !tally.groups.is_empty() || tally.error.is_some() || has_all_runs {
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
    // Every run with a single kind of fault must have completed. The other runs are random, and may
    // never have crashed or partitioned the nodes.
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
fn validate_first_run(swarm: Swarm, runner: &dyn Runner) -> Result<RunSpec, UsageError> {
    let mut fault_free = swarm.draw(Stage::FaultFree, swarm.given.seed().0).spec;

    // Drawing drops the user's `--nemesis`, which must be validated too.
    let with_nemesis = swarm.given.or(&fault_free);
    runner.plan(&with_nemesis)?;

    fault_free.nemesis = None;
    Ok(fault_free)
}

/// Investigates the groups of failures, worst first, and adds the findings to `outcome`.
///
/// Each group may use all of the remaining time, because one minimized run helps the user more than
/// several large ones. A group is given up once shrinking has made no progress for at least the
/// time `patience` and at least `DEFAULT_RUNS` runs.
fn investigate_all(
    investigator: &Investigator,
    budget: Budget,
    patience: Duration,
    outcome: &mut HuntOutcome,
) -> Result<(), RunError> {
    for index in 0..investigator.groups.len() {
        let limit = Limit {
            min: patience,
            max: budget.remaining(),
        };
        if let Err(error) = investigator.investigate(index, limit, outcome) {
            if outcome.findings.is_empty() {
                return Err(error);
            }
            // This error replaces any earlier one, because it quotes the unsaved regression test.
            outcome.error = Some(HuntError::from(&error));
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

/// A run that showed a failure, which the hunt had no time to confirm.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnconfirmedRun {
    /// The options of the run. Its input files are the store's copies.
    pub spec: RunSpec,
    /// The shell command that repeats the run.
    pub command: String,
}

/// The results of a hunt as a whole. The reports of individual runs are not included.
#[derive(Clone, Debug, Default)]
pub struct HuntOutcome {
    /// The causes of failure, in this order: lost data, violations of safety, wrong final states,
    /// crashes, and other failures of liveness. Findings that only show that a node loses its state
    /// in a crash, because it stores nothing, come last.
    pub findings: Vec<Finding>,
    /// The keys of the other causes that a run showed, but that the hunt had no time to confirm, each
    /// with that run.
    pub unconfirmed: BTreeMap<String, UnconfirmedRun>,
    /// The statistics of the search.
    pub coverage: Coverage,
    /// `true` if the time ran out before enough runs had finished.
    pub is_budget_too_short: bool,
    /// The directory with the regression tests, or `None` if there is no finding.
    pub directory: Option<PathBuf>,
    /// The error that ended the search, or kept a finding from being shrunk or stored, if any.
    pub error: Option<HuntError>,
    /// The signal with which the observer stopped the hunt, if any.
    pub signal: Option<i32>,
}

/// A [`RunError`] in the report of a hunt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HuntError {
    /// The error message.
    pub reason: String,
    /// The [exit status](RunError::exit_status) of the error.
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

impl HuntOutcome {
    /// Records `error`, unless an error is already recorded. A later error is probably a
    /// consequence of the first.
    fn record_error(&mut self, error: &RunError) {
        self.error.get_or_insert_with(|| error.into());
    }

    /// Removes the unconfirmed causes that another run has confirmed.
    fn remove_confirmed(&mut self) {
        for finding in &self.findings {
            self.unconfirmed
                .retain(|key, _| key != finding.cause() && !finding.symptoms.contains_key(key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Planner;

    /// Seeds of which only the number in each stage is known.
    struct Counts(Vec<Option<u64>>);

    impl Seeds for Counts {
        fn get(&self, _: usize, _: u64) -> Option<u64> {
            None
        }

        fn count(&self, stage: usize) -> Option<u64> {
            self.0[stage]
        }

        fn duration(&self) -> Option<Duration> {
            None
        }
    }

    #[test]
    fn few_runs_pass_only_if_the_user_asked_for_them() {
        let spec = RunSpec::builder("echo").builtin("echo").build();
        // Four simple runs precede the drawn ones.
        for (count, runs, missing_single_runs, is_too_few) in [
            (None, 5, 0, true),
            (Some(50), 5, 0, true),
            (Some(1), 5, 0, false),
            (Some(1), 5, 1, true),
            (None, 10, 0, false),
            (None, 800, 1, true),
        ] {
            let hunt = Hunt::new(&spec, SearchOptions::default(), false, &Planner).unwrap();
            let counts = hunt
                .stages()
                .map(|stage| if stage.is_open_ended { count } else { Some(1) });
            let seeds = Counts(counts.collect());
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
                hunt.has_too_few_runs(swarm, &seeds, &tally),
                is_too_few,
                "{runs} of {count:?}"
            );
        }
    }
}
