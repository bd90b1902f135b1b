//! The flags of `swelkie test`, and the flags of every command that runs many tests.
//!
//! The options that describe a test are in [`TestOptions`].

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_lab::experiment::shard::Shard;

use super::carried::Carried;
use super::test::drawn_seed;
use super::test_options::{OUTPUT, SWEEPS, TestOptions};
use super::{Failure, cores, values};
use crate::options::{Keep, Options, Target};
use crate::suite::Seeds;

/// Returns the default directory of stored runs.
pub fn store() -> String {
    let defaults = Options::new("", Target::Builtin(String::new()));
    defaults.store.display().to_string()
}

/// The arguments of `swelkie test`.
#[derive(Args, Clone, Debug)]
pub struct TestArguments {
    #[command(flatten)]
    pub options: TestOptions,
    /// Run up to this many seeds, and stop at the first run that is not valid
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = values::count, conflicts_with_all = ["stress_count", "stress_duration"], help_heading = SWEEPS)]
    pub test_count: usize,
    #[command(flatten)]
    pub runner: RunnerArguments,
    #[command(flatten)]
    pub carried: Carried,
}

impl TestArguments {
    /// Returns the seeds from `first` on if the arguments ask for a sweep.
    pub fn sweep_seeds(&self, first: u64) -> Option<Seeds> {
        let counted = Seeds::From {
            first,
            count: Some(self.test_count as u64),
            during: None,
        };
        let is_sweep = self.test_count > 1 || self.runner.shard.is_some();
        self.options
            .stress_seeds(first)
            .or(is_sweep.then_some(counted))
    }
}

/// The flags that `test`, `suite`, `compare` and `hunt` share.
#[derive(Args, Clone, Debug)]
pub struct RunnerArguments {
    /// The number of simulations to run in parallel [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = values::count, help_heading = SWEEPS, hide_short_help = true)]
    jobs: Option<usize>,
    /// Run only the i-th of n disjoint parts of the runs, for a CI matrix or a Slurm array
    #[arg(long, value_name = "I/N", help_heading = SWEEPS, hide_short_help = true)]
    pub shard: Option<Shard>,
    /// Afterwards, minimize the first invalid run, as `swelkie shrink` does
    #[arg(long, conflicts_with_all = ["json", "no_store"], help_heading = SWEEPS)]
    pub shrink: bool,
    /// Show what would be run, and run nothing
    #[arg(long, help_heading = OUTPUT, hide_short_help = true)]
    pub dry_run: bool,
    /// Print the results as JSON instead of a summary
    #[arg(long, help_heading = OUTPUT)]
    pub json: bool,
    /// Show no progress, and only the warnings if everything passes
    #[arg(short, long, help_heading = OUTPUT, hide_short_help = true)]
    pub quiet: bool,
    /// Write the results to this file as JUnit XML
    #[arg(long, value_name = "FILE", help_heading = OUTPUT)]
    pub junit: Option<PathBuf>,
    /// The CI system to report to: auto, github (annotations, job summary), gitlab (collapsible
    /// sections) or none
    #[arg(long, value_name = "SYSTEM", default_value = "auto", hide_possible_values = true, help_heading = OUTPUT, hide_short_help = true)]
    pub ci: CiRule,
}

impl RunnerArguments {
    /// Returns the number of parallel simulations.
    pub fn jobs(&self) -> usize {
        self.jobs.unwrap_or_else(cores)
    }

    /// Returns the `given` seed, or else a random one.
    ///
    /// # Errors
    /// Fails if a shard would have to draw its own seed.
    pub fn base_seed(&self, given: Option<u64>) -> Result<u64, Failure> {
        match (given, self.shard) {
            (Some(seed), _) => Ok(seed),
            (None, None) => Ok(drawn_seed()),
            (None, Some(_)) => Err(Failure::Usage(
                "--shard requires a seed, because all shards must split the same runs\n\
                 help: pass the same --seed to every shard"
                    .to_owned(),
            )),
        }
    }
}

/// Whether a read may list an element twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DuplicateRule {
    /// Report duplicates as an anomaly
    Forbid,
    /// Accept duplicates
    Allow,
}

/// The runs that keep their records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum KeepRule {
    /// Runs that are not valid
    Failed,
    /// All runs
    All,
    /// No run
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
pub enum CiRule {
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
pub enum TraceRule {
    /// A flame graph
    Flame,
    /// Events for ui.perfetto.dev
    Chrome,
}
