//! Executes a hunt as a suite with one test per stage, which supplies its seeds, shards and jobs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_search::{
    Coverage, Event, Finding, HuntError, HuntOutcome, Hunter, Observer, RunId, Scheduler,
    SearchOptions, StageInfo,
};
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, RunError, Watcher};

use crate::harness::Harness;
use crate::shards::Shard;
use crate::suite::{
    self, Executor, RunOutcome, RunResult, RunSummary, Seeds, Stress, SuiteLimits, TestCase,
};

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
    search: swelkie_search::Hunt,
    harness: Harness,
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
        let mut search =
            swelkie_search::Hunt::new(spec, options.search, options.fail_fast, &options.harness)?;
        search.disable_patterns(&options.disabled_patterns);

        let mut tests: Vec<TestCase> = search
            .stages()
            .map(|stage| stage_test(stage, search.first_run(), &options))
            .collect();
        if let Some(shard) = options.shard {
            suite::select_shard(&mut tests, shard);
        }

        Ok(Hunt {
            search,
            harness: options.harness,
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
    pub fn run(&self, observer: &dyn Observer) -> Result<HuntReport, RunError> {
        let mut scheduler = SuiteScheduler {
            tests: &self.tests,
            observer,
            runs: Vec::new(),
        };
        let outcome = self.search.run(&self.harness, &mut scheduler, observer)?;
        Ok(HuntReport::new(outcome, scheduler.runs))
    }
}

/// Returns the test that supplies the seeds of `stage`, starting with the seed of `first_run`. The
/// hunter draws the specification of each run from its seed.
fn stage_test(stage: StageInfo, first_run: &RunSpec, options: &HuntOptions) -> TestCase {
    let mut test = TestCase::new(stage.name, first_run.clone());
    test.harness = options.harness.clone();
    if stage.is_open_ended {
        test.seeds = Seeds::Consecutive {
            first: first_run.seed().0,
            count: options.stress.count,
            duration: options.stress.duration,
        };
    }
    test
}

/// Starts the runs of a hunt with the runner for suites.
struct SuiteScheduler<'a> {
    tests: &'a [TestCase],
    observer: &'a dyn Observer,
    /// The results of all passes so far.
    runs: Vec<RunResult>,
}

impl Scheduler for SuiteScheduler<'_> {
    fn run_count(&self, index: usize) -> Option<u64> {
        self.tests[index].len()
    }

    fn duration(&self) -> Option<Duration> {
        self.tests.iter().find_map(|test| match test.seeds {
            Seeds::Consecutive { duration, .. } => duration,
            _ => None,
        })
    }

    fn execute(&mut self, hunter: &Hunter, jobs: usize, duration: Option<Duration>) {
        let mut tests = self.tests.to_vec();
        for test in &mut tests {
            if let Seeds::Consecutive {
                duration: limit, ..
            } = &mut test.seeds
            {
                *limit = duration;
            }
        }

        let observer = self.observer;
        let limits = SuiteLimits {
            jobs,
            // The hunter ends the search, so that unstarted runs are not reported as skipped.
            budget: None,
            fail_fast: false,
            reports: false,
            stop: &|| observer.stop(),
        };
        let runs = suite::run_suite_with(&tests, &limits, hunter, &mut LineForwarder(observer));
        self.runs.extend(runs);
    }

    fn revise(&mut self, dropped: &BTreeSet<RunId>, mut shortened: BTreeMap<RunId, Report>) {
        self.runs.retain_mut(|run| {
            let id = RunId {
                stage: run.test,
                seed: run.seed,
            };
            if let Some(report) = shortened.remove(&id) {
                let summary = RunSummary::new(report, &self.tests[run.test], false);
                run.outcome = RunOutcome::Completed(Box::new(summary));
            }
            !dropped.contains(&id)
        });
    }

    fn has_error(&self) -> bool {
        let mut runs = self.runs.iter();
        runs.any(|run| matches!(run.outcome, RunOutcome::Error { .. }))
    }
}

impl Executor for Hunter<'_> {
    fn execute(
        &self,
        stage: usize,
        _test: &TestCase,
        seed: u64,
        watcher: &mut dyn Watcher,
    ) -> Result<Report, RunError> {
        Hunter::execute(self, RunId { stage, seed }, watcher)
    }

    fn admit(&self, stage: usize, seed: u64) -> bool {
        Hunter::admit(self, RunId { stage, seed })
    }

    fn overlaps_live_runs(&self) -> bool {
        true
    }

    fn is_finished(&self) -> bool {
        Hunter::is_finished(self)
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

impl HuntReport {
    fn new(outcome: HuntOutcome, mut runs: Vec<RunResult>) -> HuntReport {
        runs.sort_by_key(|run| (run.test, run.seed));
        HuntReport {
            findings: outcome.findings,
            unconfirmed: outcome.unconfirmed,
            coverage: outcome.coverage,
            is_budget_too_short: outcome.is_budget_too_short,
            directory: outcome.directory,
            runs,
            error: outcome.error,
            signal: outcome.signal,
        }
    }

    /// Combines the reports of disjoint shards of one hunt.
    pub(crate) fn merge(shards: Vec<HuntReport>) -> HuntReport {
        let mut runs = Vec::new();
        let mut outcomes = Vec::new();
        for shard in shards {
            runs.extend(shard.runs);
            outcomes.push(HuntOutcome {
                findings: shard.findings,
                unconfirmed: shard.unconfirmed,
                coverage: shard.coverage,
                is_budget_too_short: shard.is_budget_too_short,
                directory: shard.directory,
                error: shard.error,
                signal: shard.signal,
            });
        }
        HuntReport::new(HuntOutcome::merge(outcomes), runs)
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
