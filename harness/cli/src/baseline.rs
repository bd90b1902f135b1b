//! The flag `--baseline` of `swelkie test` and `swelkie suite`.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use swelkie::internal::Plan;
use swelkie::suite::{self, Baseline, OpenSeeds, Seeds, TestBaseline, TestCase};
use swelkie::{Harness, RunSpec, UsageError};

use crate::arguments::TestArguments;
use crate::error::usage_error;
use crate::flags::OUTPUT;
use crate::{runner, terminal};

/// The flag `--baseline`.
#[derive(Args, Clone, Debug)]
pub(crate) struct BaselineFlag {
    /// Compare with an earlier result: a file that --json wrote, or the directory of a run or a
    /// suite. To make the first baseline of a test whose limits refer to one, pass none
    #[arg(long, value_name = "PATH", help_heading = OUTPUT, hide_short_help = true)]
    baseline: Option<PathBuf>,
}

/// What the user has asked to compare with.
pub(crate) enum Reference {
    /// No `--baseline`. A limit that refers to a baseline is then an error, so that a forgotten flag
    /// cannot make a test pass.
    Absent,
    /// `--baseline none`, which leaves such limits out.
    First,
    /// The results that `--baseline` names.
    Earlier(Baseline),
}

impl BaselineFlag {
    /// Reads the baseline.
    pub(crate) fn read(&self) -> Result<Reference> {
        Ok(match &self.baseline {
            None => Reference::Absent,
            Some(path) if path == Path::new("none") => {
                terminal::note(
                    "with --baseline none, limits that refer to a baseline are not checked",
                );
                Reference::First
            }
            Some(path) => Reference::Earlier(Baseline::read(path).map_err(usage_error)?),
        })
    }
}

impl Reference {
    /// Returns the baseline, if there is one to compare with.
    pub(crate) fn earlier(&self) -> Option<&Baseline> {
        match self {
            Reference::Earlier(baseline) => Some(baseline),
            Reference::Absent | Reference::First => None,
        }
    }

    /// Like [`runner::plan_test`], but with `--baseline` the test may have limits that refer to a
    /// baseline. The test must then be paired with the [earlier](Reference::earlier) results.
    pub(crate) fn plan_test(
        &self,
        name: &str,
        spec: RunSpec,
        seeds: Seeds,
        harness: &Harness,
    ) -> Result<(TestCase, Plan), UsageError> {
        if matches!(self, Reference::Absent) {
            return runner::plan_test(name, spec, seeds, harness);
        }

        let mut fixed = spec.clone();
        suite::remove_relative_limits(&mut fixed);
        let (mut test, plan) = runner::plan_test(name, fixed, seeds, harness)?;
        suite::verify_relative_limits(&spec)?;

        test.spec.assert = spec.assert;
        // Until the test is paired, it has no baseline, and planning a run would reject its limits.
        test.baseline = matches!(self, Reference::First).then_some(TestBaseline::First);
        Ok((test, plan))
    }

    /// Plans the test of `swelkie test`, and pairs it with the baseline, which may replace `seeds`.
    pub(crate) fn plan_only_test(
        &self,
        arguments: &TestArguments,
        spec: RunSpec,
        seeds: Seeds,
        harness: &Harness,
    ) -> Result<(TestCase, Plan)> {
        let name = crate::test::name(&spec).to_owned();
        let (mut test, plan) = self.plan_test(&name, spec, seeds, harness)?;
        let Some(baseline) = self.earlier() else {
            return Ok((test, plan));
        };

        let flags = &arguments.flags;
        test.open_seeds = if flags.spec.seed.is_some() {
            OpenSeeds::None
        } else if arguments.test_count.is_some() || flags.stress.count.is_some() {
            OpenSeeds::First
        } else {
            OpenSeeds::All
        };
        baseline.pair_test(&mut test).map_err(usage_error)?;

        let plan = Plan::with_harness(&test.spec_with_seed(test.spec.seed().0), harness)?;
        Ok((test, plan))
    }
}
