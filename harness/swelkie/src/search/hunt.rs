//! Runs a hunt, which searches for failures under many random configurations, and reports its
//! results.
//!
//! The search itself is in the crate `swelkie_search`, and proceeds in stages. This module presents
//! each stage as one test of a suite, so that a hunt can reuse the suite's code for seeds and
//! shards.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_search::{
    Coverage, Finding, HuntError, HuntOutcome, Observer, RunId, SearchOptions, StageInfo,
    UnconfirmedRun,
};
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, RunError};

use crate::harness::Harness;
use crate::shards::Shard;
use crate::suite::{
    self, MAX_KEPT_REPORTS, RunOutcome, RunResult, RunSummary, Seeds, Stress, TestCase,
};

/// The limits and settings of a hunt.
#[derive(Clone, Debug, Default)]
pub struct HuntOptions {
    /// The resources for the whole hunt. A live hunt can exceed the time budget, because the budget
    /// does not cover the initial measurement of the node, or repeating the failures that were
    /// found.
    pub search: SearchOptions,
    /// A limit on the number of randomly configured runs, or on their time.
    ///
    /// If you set a count, and that many runs fit the budget, the result does not depend on the
    /// speed of the machine or on the number of jobs. There is one more condition if the node
    /// stores nothing on disk. The hunt then postpones the runs that crash nodes for up to a third
    /// of its search time, and all other runs must start within that period.
    pub stress: Stress,
    /// `true` to end the search with the first run that fails.
    pub fail_fast: bool,
    /// The share of the runs to execute, or `None` for all.
    #[doc(hidden)]
    pub shard: Option<Shard>,
    /// The settings for all runs, including the registry of nodes.
    pub harness: Harness,
    /// The names of the fault patterns that the search must not generate. A pattern is a recipe for
    /// a random schedule. The benchmark leaves patterns out to measure how much each contributes.
    #[doc(hidden)]
    pub disabled_patterns: Vec<String>,
    /// The seed of the runs that measure the node before the search. Only tests change it.
    #[doc(hidden)]
    pub profile_seed: u64,
}

/// Searches for failures of the node in `spec`, and minimizes one run for each cause.
///
/// The options that `spec` sets apply to every run. Whatever it leaves open about the load and the
/// faults is chosen at random. The seed of `spec` is the first seed, and its `nemesis` limits the
/// kinds of fault. Runs are simulated unless `sim` is `Some(false)`. A hunt stores its findings, so
/// `spec` must not set `no_store` or `keep`.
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
    /// Validates a hunt. See [`hunt()`] for the meaning of `spec`.
    ///
    /// # Errors
    /// Returns an error if the first run cannot be planned, or if `no_store` or `keep` is set.
    pub fn new(spec: &RunSpec, options: HuntOptions) -> Result<Hunt, UsageError> {
        let mut search =
            swelkie_search::Hunt::new(spec, options.search, options.fail_fast, &options.harness)?;
        search.disable_patterns(&options.disabled_patterns);
        search.set_profile_seed(options.profile_seed);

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

    /// Executes the hunt. Only the first and the minimized run of each finding are stored.
    ///
    /// # Errors
    /// Returns an error if the initial measurement of the node fails, or if the first finding
    /// cannot be saved. Any other error is part of the report, and ends the search or the shrinking
    /// that it hits.
    pub fn run(&self, observer: &dyn Observer) -> Result<HuntReport, RunError> {
        let mut runs = Vec::new();
        let mut kept_reports = 0;
        let mut on_run = |RunId { stage, seed }, report: Report| {
            let test = &self.tests[stage];
            let mut summary = RunSummary::new(report, test, false);
            kept_reports += u64::from(summary.report.is_some());
            if kept_reports > MAX_KEPT_REPORTS {
                summary.report = None;
            }
            runs.push(RunResult {
                unlisted: 0,
                test: stage,
                seed,
                repetition: 1,
                command: test.command(seed),
                outcome: RunOutcome::Completed(Box::new(summary)),
            });
        };

        let seeds = StageSeeds(&self.tests);
        let outcome = self
            .search
            .run(&self.harness, &seeds, observer, &mut on_run)?;
        Ok(HuntReport::new(outcome, runs))
    }
}

/// Returns the test that supplies the seeds of `stage`, starting with the seed of `first_run`. The
/// search chooses the options of each run at random, based on the run's seed.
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

/// The seeds of the tests of a hunt's stages.
struct StageSeeds<'a>(&'a [TestCase]);

impl swelkie_search::Seeds for StageSeeds<'_> {
    fn get(&self, stage: usize, position: u64) -> Option<u64> {
        self.0[stage].nth_run(position).map(|(seed, _)| seed)
    }

    fn count(&self, stage: usize) -> Option<u64> {
        self.0[stage].len()
    }

    fn duration(&self) -> Option<Duration> {
        self.0.iter().find_map(|test| test.seeds.duration())
    }
}

/// The results of a hunt.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HuntReport {
    /// One finding for each cause of failure, in this order: violations of safety, wrong final
    /// states, crashes, and other failures of liveness. A finding comes last if it only shows that
    /// a node which stores nothing on disk loses its data in a crash.
    pub findings: Vec<Finding>,
    /// The causes that some run showed, but that the hunt had no time to confirm. Maps the key of
    /// each cause to that run.
    pub unconfirmed: BTreeMap<String, UnconfirmedRun>,
    /// The statistics of the search.
    #[doc(hidden)]
    pub coverage: Coverage,
    /// `true` if the time ran out before enough runs had finished.
    pub is_budget_too_short: bool,
    /// The directory with the regression tests, or `None` if there is no finding.
    pub directory: Option<PathBuf>,
    /// The completed runs of the search, ordered by stage and seed.
    #[doc(hidden)]
    pub runs: Vec<RunResult>,
    /// The error that ended the search, or kept a finding from being shrunk or stored, if any.
    #[doc(hidden)]
    pub error: Option<HuntError>,
    /// The signal with which the observer stopped the hunt, if any.
    #[doc(hidden)]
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
    /// Unlike a suite, a hunt can pass although some runs are undecided, which means that they
    /// ended without a verdict.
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
            || self.is_budget_too_short
            || self.error.is_some();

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
            if let Some(error) = &self.error {
                panic!("the hunt is inconclusive: {}", error.reason);
            }
            if let Some((key, UnconfirmedRun { command, .. })) = self.unconfirmed.first_key_value()
            {
                panic!(
                    "the hunt is inconclusive: it had no time to confirm {key}\n  reproduce: {command}"
                );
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
