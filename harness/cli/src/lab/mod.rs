//! `swelkie lab`: experiments over thousands of simulated clusters.
//!
//! Exit statuses: 0 done, 1 a result disagrees with its expected value or a node misbehaved, 2
//! too few trials, 130 interrupted (finished cells are kept), 254 usage error, 255 internal error.

mod curves;
mod execute;
mod program;
mod progress;
mod results;
mod shards;
mod threshold;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use swelkie::shards::Shard;
use swelkie::{ExitStatus, Harness, Registry};
use swelkie_lab::PROGRAM_HELP;
use swelkie_lab::experiment::{Experiment, shipped};
use swelkie_lab::measure::Metric;
use swelkie_protocol::text::closest;
use swelkie_protocol::text::encoding::read_file;
use swelkie_report::shell::quote;

use super::error::{bail_usage, usage_error};
use super::print;

pub(crate) use shards::report_merges;

/// The text at the end of `swelkie lab --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie lab list
  swelkie lab run sparse
  swelkie lab threshold --builtin sample --vary share --node-count 25 --topology grid
  swelkie lab my-experiment.toml
  swelkie lab my-experiment.toml --shard 3/8 --out /shared/results
  swelkie merge /shared/results

Exit status: 0 done, 1 a result disagrees with its expected value or a node misbehaved,
2 too few trials, 254 usage error, 130 interrupted.";

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct LabArguments {
    #[command(subcommand)]
    command: Option<LabCommand>,
    /// The experiment file, in TOML
    #[arg(required = true)]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: RunFlags,
}

/// The flags that select the trials of an experiment and its output.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ExperimentFlags {
    /// Store results in this directory. If you interrupt an experiment, the same command resumes it
    #[arg(long, value_name = "DIR", default_value = "store/lab")]
    out: PathBuf,
    /// Override the experiment's seed
    #[arg(long)]
    seed: Option<u64>,
    /// Run more trials for more precise results, and include the settings that are slow to simulate
    #[arg(long)]
    full: bool,
    /// Choose the columns of the table, for example coverage,hops
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    metrics: Vec<Metric>,
    /// Hide progress and tables, and print only problems
    #[arg(long, short)]
    quiet: bool,
}

/// The flags of commands that run experiments.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct RunFlags {
    #[command(flatten)]
    common: ExperimentFlags,
    /// Discard stored results and rerun everything
    #[arg(long)]
    from_scratch: bool,
    /// Use N threads [default: one per core]
    #[arg(long, short = 'j', value_name = "N")]
    jobs: Option<usize>,
    /// Split the work into N parts, called shards, and run only part I (counted from 1); combine
    /// the results with `swelkie merge`
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,
}

#[derive(Subcommand, Debug)]
enum LabCommand {
    /// Run built-in experiments and compare the results with their reference values
    Run {
        /// The experiments to run, or `all`
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        flags: RunFlags,
    },
    /// Find out which settings of a parameter get values to all nodes, and how many messages they cost
    #[command(after_help = threshold::EXAMPLES)]
    Threshold(Box<threshold::ThresholdArguments>),
    /// List the built-in experiments
    List,
}

/// Runs the requested subcommand. Returns the exit status.
pub(crate) fn run(arguments: &LabArguments, harness: &Harness) -> Result<ExitStatus> {
    let registry = &harness.registry;
    match &arguments.command {
        Some(LabCommand::Run { names, flags }) => {
            execute::run_all(load_all(names, registry)?, flags, harness)
        }
        Some(LabCommand::Threshold(arguments)) => threshold::run(arguments, harness),
        Some(LabCommand::List) => list(),
        None => match &arguments.file {
            Some(file) => {
                reject_misplaced_name(file, harness)?;
                execute::run_all(vec![read(file, registry)?], &arguments.flags, harness)
            }
            None => unreachable!("clap requires a file or a subcommand"),
        },
    }
}

/// Returns a usage error if `file` does not exist, but resembles a built-in experiment or a
/// subcommand.
fn reject_misplaced_name(file: &Path, harness: &Harness) -> Result<()> {
    if file.exists() {
        return Ok(());
    }

    let word = file.to_string_lossy();
    let experiments = shipped::list().map(|(name, _)| name).chain(["all"]);
    let command = if let Some(subcommand) = closest(&word, ["run", "threshold", "list"]) {
        subcommand.to_owned()
    } else if let Some(name) = closest(word.trim_end_matches(".toml"), experiments) {
        format!("run {name}")
    } else {
        return Ok(());
    };
    bail_usage!(
        "there is no file {}\nhelp: did you mean `{} lab {command}`?",
        quote(file),
        harness.program_name()
    );
}

fn list() -> Result<ExitStatus> {
    for (name, title) in shipped::list() {
        print(&format!("{name:<14} {title}\n"))?;
    }
    Ok(ExitStatus::Success)
}

/// Loads the named experiments. The single name `all` selects every built-in experiment.
fn load_all(names: &[String], registry: &Registry) -> Result<Vec<Experiment>> {
    if names == ["all"] {
        return shipped::list()
            .map(|(name, _)| load(name, registry))
            .collect();
    }
    names.iter().map(|name| load(name, registry)).collect()
}

/// Loads the built-in experiment called `name`, or else the file at that path.
fn load(name: &str, registry: &Registry) -> Result<Experiment> {
    let path = Path::new(name);
    match shipped::find(name) {
        Ok(experiment) => Ok(experiment),
        Err(_) if path.exists() => read(path, registry),
        Err(error) => Err(usage_error(error)),
    }
}

fn read(path: &Path, registry: &Registry) -> Result<Experiment> {
    let text = read_file(path)
        .with_context(|| format!("cannot read {}", path.display()))
        .map_err(usage_error)?;
    if text.starts_with("#!") {
        bail_usage!(
            "{} is a program, not an experiment\nhelp: {PROGRAM_HELP}",
            path.display()
        );
    }
    Experiment::parse(path, &text, registry).map_err(usage_error)
}
