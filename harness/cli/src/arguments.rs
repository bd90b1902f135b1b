//! The arguments of `swelkie test`, and the flags of every command that runs many tests.
//!
//! The flags that describe a test are in [`TestFlags`].

use std::hash::{BuildHasher as _, RandomState};
use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, ValueEnum};
use swelkie::shards::Shard;
use swelkie::suite::Seeds;
use swelkie::{RunSpec, Seed};
use swelkie_spec::{Key, parse};

use crate::error::bail_usage;
use crate::flags::{OUTPUT, STRESS_COUNT, STRESS_DURATION, SWEEPS, TestFlags};
use crate::maelstrom::MaelstromFlags;

/// Returns the default directory of stored runs.
pub(crate) fn default_store() -> String {
    RunSpec::default().store().display().to_string()
}

/// The arguments of `swelkie test`.
#[derive(Args, Clone, Debug)]
pub(crate) struct TestArguments {
    #[command(flatten)]
    pub flags: TestFlags,
    /// Run with up to N different seeds, and stop at the first run that is not valid [default: 1]
    #[arg(long, value_name = "N", help_heading = SWEEPS)]
    #[arg(allow_negative_numbers = true, value_parser = parse::count)]
    #[arg(conflicts_with_all = [STRESS_COUNT, STRESS_DURATION])]
    pub test_count: Option<usize>,
    #[command(flatten)]
    pub runner: RunnerArguments,
    #[command(flatten)]
    pub maelstrom: MaelstromFlags,
}

impl TestArguments {
    /// Returns the seeds to repeat the test with, starting at `first`, or `None` for a single run.
    /// `default_count` is the number of seeds to use if the arguments give none.
    pub(crate) fn sweep_seeds(&self, first: u64, default_count: usize) -> Option<Seeds> {
        if let Some(seeds) = self.flags.stress.seeds(first) {
            return Some(seeds);
        }
        let count = self.test_count.unwrap_or(default_count);
        if count == 1 && self.runner.shard.is_none() {
            return None;
        }
        Some(Seeds::Consecutive {
            first,
            count: Some(count as u64),
            duration: None,
        })
    }
}

/// The flags that `test`, `suite`, `compare` and `hunt` share.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct RunnerArguments {
    /// Run N simulations in parallel [default: one per core]
    #[arg(long, short = 'j', value_name = "N", help_heading = SWEEPS, hide_short_help = true)]
    #[arg(allow_negative_numbers = true, value_parser = parse::jobs)]
    pub jobs: Option<usize>,
    /// Split the runs into N parts, called shards, and run only part I, so that several CI jobs can
    /// share the work
    #[arg(long, value_name = "I/N", help_heading = SWEEPS, hide_short_help = true)]
    pub shard: Option<Shard>,
    /// Afterward, reduce the first invalid run to a small example, as `swelkie shrink` does
    #[arg(long, conflicts_with_all = ["json", Key::NoStore.name()], help_heading = SWEEPS)]
    pub shrink: bool,
    /// Print the plan without running anything
    #[arg(long, help_heading = OUTPUT, hide_short_help = true)]
    pub dry_run: bool,
    /// Print the results as JSON instead of a summary
    #[arg(long, help_heading = OUTPUT)]
    pub json: bool,
    /// Hide progress, and print only warnings if everything passes
    #[arg(short, long, help_heading = OUTPUT, hide_short_help = true)]
    pub quiet: bool,
    /// Write the results to this file as JUnit XML
    #[arg(long, value_name = "FILE", help_heading = OUTPUT)]
    pub junit: Option<PathBuf>,
    /// Report to this CI system: auto, github (annotations, job summary), gitlab (collapsible
    /// sections) or none
    #[arg(
        long,
        value_name = "SYSTEM",
        default_value = "auto",
        hide_possible_values = true
    )]
    #[arg(help_heading = OUTPUT, hide_short_help = true)]
    pub ci: CiRule,
}

impl RunnerArguments {
    /// Returns the number of parallel simulations.
    pub(crate) fn jobs(&self) -> usize {
        self.jobs.unwrap_or_else(crate::cores)
    }

    /// Returns `spec` with a random seed, unless it has a seed.
    ///
    /// # Errors
    /// Returns an error if `--shard` is used without a seed.
    pub(crate) fn with_seed(&self, spec: &RunSpec) -> Result<RunSpec> {
        let mut spec = spec.clone();
        if spec.seed.is_none() {
            spec.seed = Some(Seed(self.random_seed()?));
        }
        Ok(spec)
    }

    /// Returns a random seed that is short enough to type.
    ///
    /// # Errors
    /// Returns an error with `--shard`.
    pub(crate) fn random_seed(&self) -> Result<u64> {
        if self.shard.is_some() {
            bail_usage!(
                "--shard requires a seed, because all shards must split the same runs\n\
                 help: pass the same --seed to every shard"
            );
        }
        Ok(RandomState::new().hash_one("seed") % 1_000_000_000)
    }
}

/// The CI system to report to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum CiRule {
    /// Detect the system from the environment
    #[default]
    Auto,
    /// GitHub Actions
    Github,
    /// GitLab CI
    Gitlab,
    /// No CI system
    None,
}
