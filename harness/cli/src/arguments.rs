//! The flags of `swelkie test`, and the flags of every command that runs many tests.
//!
//! The options that describe a test are in [`TestOptions`].

use std::path::PathBuf;

use anyhow::Result;
use clap::{Args, ValueEnum};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_lab::experiment::shard::Shard;

use super::error::bail_usage;
use super::maelstrom::MaelstromFlags;
use super::test::random_seed;
use super::test_options::{OUTPUT, SWEEPS, TestOptions};
use super::{cores, values};
use swelkie::options::{Keep, Options, Target};
use swelkie::suite::Seeds;

/// Returns the default directory of stored runs.
pub(crate) fn default_store() -> String {
    let defaults = Options::new("", Target::Builtin(String::new()));
    defaults.store.display().to_string()
}

/// The arguments of `swelkie test`.
#[derive(Args, Clone, Debug)]
pub(crate) struct TestArguments {
    #[command(flatten)]
    pub options: TestOptions,
    /// Run up to N seeds, and stop at the first run that is not valid
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = values::count, conflicts_with_all = ["stress_count", "stress_duration"], help_heading = SWEEPS)]
    pub test_count: usize,
    #[command(flatten)]
    pub runner: RunnerArguments,
    #[command(flatten)]
    pub maelstrom: MaelstromFlags,
}

impl TestArguments {
    /// Returns the seeds starting at `first` if the arguments request a sweep.
    pub(crate) fn sweep_seeds(&self, first: u64) -> Option<Seeds> {
        let counted = Seeds::Consecutive {
            first,
            count: Some(self.test_count as u64),
            duration: None,
        };
        let is_sweep = self.test_count > 1 || self.runner.shard.is_some();
        self.options
            .stress_seeds(first)
            .or(is_sweep.then_some(counted))
    }
}

/// The flags that `test`, `suite`, `compare` and `hunt` share.
#[derive(Args, Clone, Debug)]
pub(crate) struct RunnerArguments {
    /// Run N simulations in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = values::count, help_heading = SWEEPS, hide_short_help = true)]
    pub jobs: Option<usize>,
    /// Run only shard I of N disjoint shards, for a CI matrix or a Slurm array
    #[arg(long, value_name = "I/N", help_heading = SWEEPS, hide_short_help = true)]
    pub shard: Option<Shard>,
    /// Minimize the first invalid run afterward, as `swelkie shrink` does
    #[arg(long, conflicts_with_all = ["json", "no_store"], help_heading = SWEEPS)]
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
    #[arg(long, value_name = "SYSTEM", default_value = "auto", hide_possible_values = true, help_heading = OUTPUT, hide_short_help = true)]
    pub ci: CiRule,
}

impl RunnerArguments {
    /// Returns the number of parallel simulations.
    pub(crate) fn jobs(&self) -> usize {
        self.jobs.unwrap_or_else(cores)
    }

    /// Returns the `given` seed, or else a random one.
    ///
    /// # Errors
    /// Returns an error if `--shard` is used without a seed.
    pub(crate) fn base_seed(&self, given: Option<u64>) -> Result<u64> {
        match (given, self.shard) {
            (Some(seed), _) => Ok(seed),
            (None, None) => Ok(random_seed()),
            (None, Some(_)) => bail_usage!(
                "--shard requires a seed, because all shards must split the same runs\n\
                 help: pass the same --seed to every shard"
            ),
        }
    }
}

/// The treatment of reads that contain a value twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DuplicateRule {
    /// Report duplicates as an anomaly
    Forbid,
    /// Accept duplicates
    Allow,
}

/// The retention policy for the records of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum KeepRule {
    /// Keep the records of runs that are not valid
    Failed,
    /// Keep the records of all runs
    All,
    /// Keep no records
    None,
}

impl From<KeepRule> for Keep {
    fn from(rule: KeepRule) -> Keep {
        match rule {
            KeepRule::Failed => Keep::Failed,
            KeepRule::All => Keep::All,
            KeepRule::None => Keep::None,
        }
    }
}

/// The CI system to report to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CiRule {
    /// Detect the system from the environment
    Auto,
    /// GitHub Actions
    Github,
    /// GitLab CI
    Gitlab,
    /// No CI system
    None,
}

/// The format of a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TraceRule {
    /// Write a flame graph
    Flame,
}
