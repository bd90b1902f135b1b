//! `swelkie lab`: experiments over thousands of simulated clusters.
//!
//! Exit statuses: 0 done, 1 a target is missed, 2 a target cannot be judged by so few
//! trials, 130 interrupted (finished cells are kept), 254 wrong usage, 255 we failed.

mod conclude;
mod merge;
mod play;
mod progress;
mod threshold;

use std::error::Error;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use swelkie_lab::measure::Figure;

use super::{Failure, print};
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shard::Shard;
use swelkie_lab::experiment::shipped;

/// Shown under `swelkie lab --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie lab my-experiment.toml
  swelkie lab run demers rounds
  swelkie lab threshold --builtin sample --vary fanout --n 25
  swelkie lab list
  swelkie lab my-experiment.toml --shard 3/8 --out /shared/results
  swelkie lab merge my-experiment.toml --out /shared/results

Exit status: 0 done, 1 a target is missed, 2 too few trials to judge one, 130 interrupted, 254 wrong usage.";

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct LabArguments {
    #[command(subcommand)]
    command: Option<LabCommand>,
    /// The experiment: a TOML file
    #[arg(required = true)]
    file: Option<PathBuf>,
    #[command(flatten)]
    how: PlayFlags,
}

/// What is played, and what is shown of it.
#[derive(Args, Clone, Debug, Default)]
pub struct ExperimentFlags {
    /// Where results are kept; the same command goes on where it was interrupted
    #[arg(long, value_name = "DIR", default_value = "store/lab")]
    out: PathBuf,
    /// Another seed than the file's
    #[arg(long)]
    seed: Option<u64>,
    /// Ten times as many trials, and also what an experiment keeps for those with time
    #[arg(long)]
    full: bool,
    /// Shows these figures, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    figures: Vec<Figure>,
    /// No progress and no table: only what is wrong
    #[arg(long, short)]
    quiet: bool,
}

/// How experiments are played.
#[derive(Args, Clone, Debug, Default)]
pub struct PlayFlags {
    #[command(flatten)]
    what: ExperimentFlags,
    /// Forgets earlier results and plays everything anew
    #[arg(long)]
    anew: bool,
    /// Threads [default: all cores]
    #[arg(long, short = 'j', value_name = "N")]
    jobs: Option<usize>,
    /// Plays only this part, counted from 1/n to n/n, into a directory of its own; `swelkie lab
    /// merge` puts the parts together
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,
}

#[derive(Subcommand, Debug)]
enum LabCommand {
    /// Plays experiments that come with Swelkie, each beside the numbers it reproduces
    Run {
        /// Which; `all` for all of them
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        how: PlayFlags,
    },
    /// Puts together what the parts of `--shard` found, as if one machine had played it all
    Merge {
        /// Which: names of experiments that come with Swelkie (`all` for all of them), or files
        #[arg(required = true)]
        names: Vec<String>,
        #[command(flatten)]
        what: ExperimentFlags,
    },
    /// Finds the smallest parameter at which everybody is reached, theory beside it
    #[command(after_help = threshold::EXAMPLES)]
    Threshold(threshold::ThresholdArguments),
    /// Lists the experiments that come with Swelkie
    List,
}

/// Does what the arguments say. Returns the exit status.
pub fn run(arguments: &LabArguments) -> Result<u8, Failure> {
    match &arguments.command {
        Some(LabCommand::Run { names, how }) => play::all(named(names)?, how),
        Some(LabCommand::Merge { names, what }) => merge::all(named(names)?, what),
        Some(LabCommand::Threshold(arguments)) => threshold::run(arguments),
        Some(LabCommand::List) => {
            let line = |(name, title)| format!("{name:<14} {title}\n");
            print(&shipped::list().map(line).collect::<String>())?;
            Ok(0)
        }
        None => match &arguments.file {
            Some(file) => play::all(vec![read(file)?], &arguments.how),
            None => unreachable!("clap asks for a file or a command"),
        },
    }
}

/// The experiments of these names, or in files of these names.
fn named(names: &[String]) -> Result<Vec<Experiment>, Failure> {
    let known = shipped::list().map(|(name, _)| name.to_owned());
    let names = match names {
        [all] if all == "all" => known.collect(),
        names => names.to_vec(),
    };
    let one = |name: &String| match (shipped::find(name), Path::new(name)) {
        (Err(_), file) if file.exists() => read(file),
        (found, _) => found.map_err(usage),
    };
    names.iter().map(one).collect()
}

fn read(path: &Path) -> Result<Experiment, Failure> {
    let shown = path.display();
    let text = std::fs::read_to_string(path)
        .map_err(|error| Failure::Usage(format!("{shown} cannot be read: {error}")))?;
    Experiment::parse(path, &text).map_err(usage)
}

/// Reports `error` as one that the user can fix.
fn usage(error: impl Error) -> Failure {
    Failure::Usage(error.to_string())
}
