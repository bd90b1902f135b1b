//! `swelkie compare SUITE`: takes the conditions and the limits from one test of a suite, and uses
//! its other tests to confirm the winner.

use std::path::PathBuf;
use std::slice;

use anyhow::Result;
use swelkie::RunSpec;
use swelkie::suite::{self, SuiteTest, TestCase};
use swelkie_checkers::Validity;

use crate::error::bail_usage;
use crate::flags::TestFlags;
use crate::placeholders;
use crate::suite::{LoadedSuite, check_selection, explain_stray_word, load};

/// A suite, and the test of it that every contender runs.
pub(super) struct Template {
    suite: LoadedSuite,
    test: SuiteTest,
}

impl Template {
    /// Reads the suite at `path`. Chooses the test called `only`, or else the first with limits.
    pub(super) fn load(path: &PathBuf, only: Option<&String>) -> Result<Template> {
        let mut suites =
            load(slice::from_ref(path)).map_err(|error| explain_stray_word(error, path))?;
        let only = only.map(slice::from_ref).unwrap_or_default();
        check_selection(&suites, only)?;
        let suite = suites.remove(0);

        let mut tests = passing_tests(&suite, only);
        if tests.is_empty() {
            bail_usage!(
                "{}: every selected test expects a failure\n\
                 help: a comparison needs a test that the contenders should pass",
                path.display()
            );
        }
        // The limits of a test that Swelkie has added to a challenge are not about cost or speed.
        let has_limits =
            |test: &SuiteTest| test.added.is_none() && !test.spec.assertions().is_empty();
        let test = tests.swap_remove(tests.iter().position(has_limits).unwrap_or(0));
        Ok(Template { suite, test })
    }

    pub(super) fn is_builtin(&self) -> bool {
        self.suite.is_builtin()
    }

    /// Returns the name of the test that every contender runs.
    pub(super) fn name(&self) -> &str {
        &self.test.name
    }

    /// Returns the options of that test, overridden by `flags`.
    pub(super) fn spec(&self, flags: &TestFlags) -> RunSpec {
        let mut spec = self.suite.apply_flags(&self.test, flags).spec;
        spec.seed = flags.spec.seed.or(self.suite.seed().map(swelkie::Seed));
        spec
    }

    /// Returns the other tests of the suite for `contender`. Those without seeds of their own start
    /// at `first_seed`.
    pub(super) fn other_tests(
        &self,
        contender: &TestCase,
        flags: &TestFlags,
        first_seed: u64,
    ) -> Vec<TestCase> {
        let node = &contender.spec;
        let flags = TestFlags {
            spec: RunSpec {
                bin: node.bin.clone(),
                builtin: node.builtin.clone(),
                server: node.server.clone(),
                args: node.args.clone(),
                sim: node.sim,
                // The user's limits are meant for the compared test, and would not hold in a test
                // with other faults.
                assert: None,
                availability: None,
                ..flags.spec.clone()
            },
            ..TestFlags::default()
        };

        let mut tests = Vec::new();
        let mut seen = vec![self.test.spec.clone()];
        for written in passing_tests(&self.suite, &[]) {
            // Several challenges have an identical test.
            let is_repeated = self.is_builtin() && seen.contains(&written.spec);
            if written.name == self.test.name || is_repeated || !self.has_same_node(&written) {
                continue;
            }

            let mut test = self.suite.apply_flags(&written, &flags);
            for setting in &contender.settings {
                test.spec = placeholders::fill(&test.spec, &setting.parameter, &setting.value);
            }
            if node.builtin.is_some() {
                super::unset_program_options(&mut test.spec);
            }
            test.spec.keep = node.keep;

            tests.push(TestCase {
                seeds: test.seeds(Some(first_seed)).expect("there is a base seed"),
                harness: contender.harness.clone(),
                repeat: test.repeat,
                expect: test.expect,
                added: test.added,
                ..TestCase::new(test.name, test.spec)
            });
            seen.push(written.spec);
        }
        tests
    }

    /// Returns `true` if `other` is meant for the same node as the compared test.
    fn has_same_node(&self, other: &SuiteTest) -> bool {
        let [own, other] = [&self.test.spec, &other.spec];
        if self.is_builtin() {
            // The challenges name no node, and each workload needs another one.
            return own.workload() == other.workload();
        }
        // The arguments can name the script that an interpreter runs.
        own.bin == other.bin
            && own.builtin == other.builtin
            && own.server == other.server
            && own.args == other.args
    }
}

/// Returns the tests of `suite` that `only` selects, and that do not expect a failure. They lose the
/// limits that refer to a baseline, because a comparison has none.
fn passing_tests(suite: &LoadedSuite, only: &[String]) -> Vec<SuiteTest> {
    let mut tests: Vec<SuiteTest> = suite.select(only).map(|(_, test)| test.clone()).collect();
    tests.retain(|test| test.expect.validity == Validity::Valid);
    for test in &mut tests {
        suite::remove_relative_limits(&mut test.spec);
    }
    tests
}
