//! Runs the further tests that confirm the winner of a sweep, or of a comparison by a suite.

use anyhow::{Context as _, Result};
use swelkie::internal::Plan;
use swelkie::suite::{Confirmation, Ranking, Seeds, SuiteKind, TestCase};

use super::Comparison;
use crate::arguments::RunnerArguments;
use crate::error::usage_error;
use crate::progress::SuiteProgress;
use crate::runner::{Runner, Suite};

impl Comparison {
    /// Checks that the further tests can run, so that a mistake in them does not waste the sweep.
    pub(super) fn check_confirmation(&self) -> Result<()> {
        for test in self.further_tests(&self.suite.tests[0], 0, 1) {
            Plan::with_harness(&test.spec_with_seed(0), &test.harness)
                .with_context(|| format!("cannot run test `{}`", test.name.escape_debug()))
                .map_err(usage_error)?;
        }
        Ok(())
    }

    /// Confirms the best contenders of `ranking` one after another, until it needs no more runs.
    pub(super) fn confirm(
        &self,
        ranking: &mut Ranking,
        runner: &mut Runner,
        arguments: &RunnerArguments,
    ) {
        let seeds = ranking.results.runs().map(|run| run.seed);
        let first_seed = seeds.max().unwrap_or_default().wrapping_add(1);

        runner.fail_fast = true;
        while let Some((contender, count)) = ranking.next_to_confirm()
            && runner.signals.received().is_none()
        {
            let name = format!("confirming {}", contender.name);
            let tests = self.further_tests(contender, first_seed, count);
            let suite = Suite::new(&name, tests, arguments);
            let progress = SuiteProgress::comparison(&suite.title, &suite.tests, arguments.quiet);
            let runs = runner.execute(&suite, SuiteKind::Suite, progress);
            ranking.results.wall = runner.start.elapsed();

            let confirmation = Confirmation {
                contender: contender.name.clone(),
                tests: suite.tests,
                runs,
            };
            ranking.add_confirmation(confirmation, runner.signals.received());
        }
    }

    /// Returns the suite's other tests for `contender`, and then its own test with `count` fresh seeds.
    pub(super) fn further_tests(
        &self,
        contender: &TestCase,
        first_seed: u64,
        count: u64,
    ) -> Vec<TestCase> {
        let mut tests = match &self.template {
            Some(template) => template.other_tests(contender, &self.flags, first_seed),
            None => Vec::new(),
        };
        tests.push(TestCase {
            seeds: Seeds::Consecutive {
                first: first_seed,
                count: Some(count),
                duration: None,
            },
            harness: contender.harness.clone(),
            ..TestCase::new("fresh seeds", contender.spec.clone())
        });
        tests
    }
}
