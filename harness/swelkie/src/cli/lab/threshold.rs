//! `swelkie lab threshold`: the smallest parameter at which everybody is reached.

use std::path::PathBuf;

use clap::Args;
use swelkie_nodes::registry;

use super::{ExperimentFlags, PlayFlags, play, usage};
use crate::cli::Failure;
use crate::input::InputFile;
use swelkie_lab::experiment::{Block, Experiment, SearchBlock, Values};

/// Shown under `swelkie lab threshold --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie lab threshold --builtin sample --vary fanout --target 0.99,0.999 --n 5,10,25,100,1000
  swelkie lab threshold --builtin sample --vary share --n 25 --loss 5% --trials 1000000
  swelkie lab threshold --builtin rumor:direction=pull --vary k --n 100 --target 0.9

A range, 16…17, is all that so many trials can tell; more --trials make it narrower.";

/// What is asked.
#[derive(Args, Debug)]
pub struct ThresholdArguments {
    /// The strategy: sample, rumor:direction=pull
    #[arg(long, value_name = "SPEC")]
    builtin: String,
    /// Its parameter whose smallest sufficient value is sought: a count or a share
    #[arg(long, value_name = "PARAMETER")]
    vary: String,
    /// P(everybody reached) that it must give; several are separated by commas
    #[arg(
        long,
        value_name = "P",
        value_delimiter = ',',
        default_value = "0.99,0.999"
    )]
    target: Vec<String>,
    /// Numbers of nodes, separated by commas
    #[arg(
        long = "n",
        value_name = "NODES",
        value_delimiter = ',',
        default_value = "5,10,25,100,1000"
    )]
    nodes: Vec<String>,
    /// Trials of each candidate at most [default: what takes some seconds]
    #[arg(long)]
    trials: Option<u64>,
    /// The step between shares [default: 0.001 for up to 100 nodes, finer for more]
    #[arg(long, value_name = "STEP")]
    resolution: Option<f64>,
    /// Who is whose neighbour: total, grid, tree4, …
    #[arg(long, default_value = "total")]
    topology: String,
    /// How long a message takes
    #[arg(long, default_value = "1ms")]
    latency: String,
    /// The share of messages that are lost
    #[arg(long, default_value = "0%")]
    loss: String,
    /// What else goes wrong: a fault schedule
    #[arg(long, value_name = "FILE")]
    faults: Option<PathBuf>,
    /// Where results are kept; the same command goes on where it was interrupted
    #[arg(long, value_name = "DIR", default_value = "store/lab")]
    out: PathBuf,
    /// Forgets earlier results and plays everything anew
    #[arg(long)]
    anew: bool,
    /// Where all chance comes from
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Threads [default: all cores]
    #[arg(long, short = 'j', value_name = "N")]
    jobs: Option<usize>,
    /// No progress and no table
    #[arg(long, short)]
    quiet: bool,
}

/// Finds them.
pub fn run(arguments: &ThresholdArguments) -> Result<u8, Failure> {
    let experiment = arguments.experiment()?;
    let how = PlayFlags {
        what: ExperimentFlags {
            out: arguments.out.clone(),
            seed: Some(arguments.seed),
            full: true,
            figures: Vec::new(),
            quiet: arguments.quiet,
        },
        anew: arguments.anew,
        jobs: arguments.jobs,
        shard: None,
    };
    play::all(vec![experiment], &how)
}

impl ThresholdArguments {
    fn experiment(&self) -> Result<Experiment, Failure> {
        let spec = self.builtin.trim();
        registry::resolve(spec).map_err(usage)?;
        let (name, assignments) = spec.split_once(':').unwrap_or((spec, ""));
        let sets =
            |assignment: &str| assignment.split('=').next().map(str::trim) == Some(&self.vary);
        if assignments.split(',').any(sets) {
            return Err(Failure::Usage(format!(
                "--builtin {spec} sets `{}`, which --vary seeks: leave one out",
                self.vary
            )));
        }
        let before = if assignments.is_empty() { "" } else { "," };
        let strategy = format!(
            "{name}:{assignments}{before}{vary}={{{vary}}}",
            vary = self.vary
        );
        // `InputFile` resolves `-` to standard input.
        let faults = self.faults.as_ref().map(InputFile::new);
        let block = SearchBlock {
            seek: self.vary.clone(),
            of: Block {
                strategy: Some(Values::one(strategy)),
                nodes: Values::new(&self.nodes),
                topology: Some(Values::one(&self.topology)),
                latency: Some(Values::one(&self.latency)),
                loss: Some(Values::one(&self.loss)),
                faults: faults.map(|file| Values::one(file.path().to_string_lossy())),
                ..Block::default()
            },
            target: Values::new(&self.target).expect("--target has a default"),
            resolution: self.resolution,
            trials: self.trials,
            expect: None,
        };
        let title = format!(
            "The smallest {} of {spec} that reaches everybody",
            self.vary
        );
        let directory = format!("threshold-{name}-{}", self.vary);
        Experiment::from_search(&directory, title, block).map_err(usage)
    }
}
