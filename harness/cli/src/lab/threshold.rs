//! `swelkie lab threshold`: finds the smallest parameter value that reaches all nodes.

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use swelkie::ExitStatus;
use swelkie_nodes::registry;

use super::{ExperimentFlags, RunFlags, execute};
use crate::error::{bail_usage, usage_error};
use swelkie::InputFile;
use swelkie_lab::experiment::{Block, Experiment, SearchBlock, Values};

/// The text at the end of `swelkie lab threshold --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie lab threshold --builtin sample --vary fanout --target 0.99,0.999 --n 5,10,25,100,1000
  swelkie lab threshold --builtin sample --vary share --n 25 --loss 5% --trials 1000000
  swelkie lab threshold --builtin rumor:direction=pull --vary k --n 100 --target 0.9

A range such as 16…17 means that the trials cannot resolve the threshold further. Increase --trials
to narrow it.";

/// The arguments of `swelkie lab threshold`.
#[derive(Args, Debug)]
pub(crate) struct ThresholdArguments {
    /// Test this strategy, such as sample or rumor:direction=pull
    #[arg(long, value_name = "SPEC")]
    builtin: String,
    /// Search for the smallest sufficient value of this parameter, which is a count or a fraction
    #[arg(long, value_name = "PARAMETER")]
    vary: String,
    /// Require these comma-separated probabilities of reaching all nodes
    #[arg(
        long,
        value_name = "P",
        value_delimiter = ',',
        default_value = "0.99,0.999"
    )]
    target: Vec<String>,
    /// Use these comma-separated cluster sizes
    #[arg(
        long = "n",
        value_name = "NODES",
        value_delimiter = ',',
        default_value = "5,10,25,100,1000"
    )]
    nodes: Vec<String>,
    /// Run at most this many trials per candidate [default: as many as take a few seconds]
    #[arg(long)]
    trials: Option<u64>,
    /// Set the step between candidate fractions [default: 0.001 up to 100 nodes, finer for more]
    #[arg(long, value_name = "STEP")]
    resolution: Option<f64>,
    /// Use this neighbor graph: total, grid, tree4, …
    #[arg(long, default_value = "total")]
    topology: String,
    /// Set the message latency
    #[arg(long, default_value = "1ms")]
    latency: String,
    /// Drop this fraction of messages
    #[arg(long, default_value = "0%")]
    loss: String,
    /// Inject the faults of this schedule
    #[arg(long, value_name = "FILE")]
    faults: Option<PathBuf>,
    /// Store results in this directory; rerunning an interrupted command resumes it
    #[arg(long, value_name = "DIR", default_value = "store/lab")]
    out: PathBuf,
    /// Discard stored results and rerun everything
    #[arg(long)]
    from_scratch: bool,
    /// Set the seed of every random choice
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Use N threads [default: one per core]
    #[arg(long, short = 'j', value_name = "N")]
    jobs: Option<usize>,
    /// Hide progress and tables
    #[arg(long, short)]
    quiet: bool,
}

/// Runs the threshold search. Returns the exit status.
pub(crate) fn run(arguments: &ThresholdArguments) -> Result<ExitStatus> {
    let experiment = arguments.experiment()?;
    let flags = RunFlags {
        common: ExperimentFlags {
            out: arguments.out.clone(),
            seed: Some(arguments.seed),
            full: true,
            metrics: Vec::new(),
            quiet: arguments.quiet,
        },
        from_scratch: arguments.from_scratch,
        jobs: arguments.jobs,
        shard: None,
    };
    execute::run_all(vec![experiment], &flags)
}

impl ThresholdArguments {
    fn experiment(&self) -> Result<Experiment> {
        let spec = self.builtin.trim();
        registry::resolve(spec).map_err(usage_error)?;
        let (name, assignments) = spec.split_once(':').unwrap_or((spec, ""));
        let sets_varied =
            |assignment: &str| assignment.split('=').next().map(str::trim) == Some(&self.vary);
        if assignments.split(',').any(sets_varied) {
            bail_usage!(
                "--builtin {spec} sets `{}`, which --vary searches for\n\
                 help: remove the parameter from --builtin, or vary another",
                self.vary
            );
        }
        let separator = if assignments.is_empty() { "" } else { "," };
        let strategy = format!(
            "{name}:{assignments}{separator}{vary}={{{vary}}}",
            vary = self.vary
        );
        // `InputFile` resolves `-` to standard input.
        let faults = self.faults.as_ref().map(InputFile::new);
        let block = SearchBlock {
            parameter: self.vary.clone(),
            conditions: Block {
                strategy: Some(Values::single(strategy)),
                nodes: Values::new(&self.nodes),
                topology: Some(Values::single(&self.topology)),
                latency: Some(Values::single(&self.latency)),
                loss: Some(Values::single(&self.loss)),
                faults: faults.map(|file| Values::single(file.path().to_string_lossy())),
                ..Block::default()
            },
            target: Values::new(&self.target).expect("--target has a default"),
            resolution: self.resolution,
            trials: self.trials,
            expect: None,
        };
        let title = format!(
            "The smallest {} of {spec} that reaches all nodes",
            self.vary
        );
        let directory = format!("threshold-{name}-{}", self.vary);
        Experiment::from_search(&directory, title, block).map_err(usage_error)
    }
}
