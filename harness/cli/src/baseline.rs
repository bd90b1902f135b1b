//! The flags `--baseline` and `--save-baseline`.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use swelkie::internal::Plan;
use swelkie::suite::{self, Baseline, OpenSeeds, Seeds, TestBaseline, TestCase, Unfit};
use swelkie::{Harness, RunSpec, UsageError};
use swelkie_report::shell::quote;
use swelkie_store::output::{OutputFile, OutputKind};

use crate::arguments::{RunnerArguments, TestArguments};
use crate::error::usage_error;
use crate::flags::OUTPUT;
use crate::{output, runner, terminal};

/// The flags `--baseline` and `--save-baseline`.
#[derive(Args, Clone, Debug)]
pub(crate) struct BaselineFlags {
    /// Compare with an earlier result: a file that --save-baseline wrote, or the directory of a run
    /// or a suite. To skip the limits that refer to a baseline, pass none
    #[arg(long, value_name = "PATH", help_heading = OUTPUT, hide_short_help = true)]
    baseline: Option<PathBuf>,
    #[command(flatten)]
    pub save: SaveFlag,
}

/// The flag `--save-baseline`.
#[derive(Args, Clone, Debug)]
pub(crate) struct SaveFlag {
    /// Save the figures in this file, which you can commit and later pass to --baseline
    #[arg(long, value_name = "FILE", help_heading = OUTPUT, hide_short_help = true)]
    save_baseline: Option<PathBuf>,
}

impl SaveFlag {
    /// Checks the file. Call this before the work starts. `store` is the results directory, if any.
    pub(crate) fn open(&self, store: Option<&Path>) -> Result<Option<OutputFile>> {
        let Some(path) = &self.save_baseline else {
            return Ok(None);
        };
        let file = output::named("--save-baseline", path, OutputKind::Baseline)?;
        Ok(Some(file.keeping_copies(store)))
    }
}

/// Writes `baseline` to `file`, or says why the file stays as it is.
pub(crate) fn save(
    file: &OutputFile,
    mut baseline: Result<Baseline, Unfit>,
    arguments: &RunnerArguments,
) -> Result<()> {
    if file.has_earlier_output()
        && let Ok(earlier) = Baseline::read(file.path())
    {
        baseline = baseline.and_then(|new| new.may_replace(&earlier).map(|()| new));
    }

    let path = quote(file.path());
    match baseline {
        _ if arguments.shard.is_some() => terminal::note(&format!(
            "{path} was not written, because this is one shard; pass --save-baseline to `merge`"
        )),
        Err(reason) => terminal::note(&format!("{path} was not written, because {reason}")),
        Ok(baseline) => {
            let json = serde_json::to_string_pretty(&baseline)?;
            file.write(json + "\n").map_err(usage_error)?;
            if !arguments.quiet {
                terminal::note(&format!("saved the baseline in {path}"));
            }
        }
    }
    Ok(())
}

/// What the user has asked to compare with.
pub(crate) enum Reference {
    /// No `--baseline`. A limit that refers to a baseline is then an error, so that a forgotten flag
    /// cannot make a test pass.
    Absent,
    /// `--baseline none`, or `--save-baseline` alone, which leaves such limits out.
    First,
    /// The results that `--baseline` names.
    Earlier(Baseline),
}

impl BaselineFlags {
    /// Reads the baseline.
    pub(crate) fn read(&self) -> Result<Reference> {
        Ok(match &self.baseline {
            None if self.save.save_baseline.is_some() => Reference::First,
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
