//! `swelkie lab threshold`: finds the smallest parameter value that reaches all nodes.

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use swelkie::nodes::registry::{SpecError, assignments, with_parameter};
use swelkie::{ExitStatus, Harness, InputFile, Registry, Seed};
use swelkie_lab::PROGRAM_HELP;
use swelkie_lab::experiment::{Block, Experiment, SearchBlock, Values};

use super::{ExperimentFlags, RunFlags, execute};
use crate::error::{bail_usage, usage_error};

/// The text at the end of `swelkie lab threshold --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie lab threshold --builtin sample --vary share --n 25 --topology grid
  swelkie lab threshold --builtin sample --vary fanout --n 10,100 --loss 5% --target 99%
  swelkie lab threshold --builtin rumor --vary k --n 100 --target 0.9

A range such as 16–17 means that the trials cannot resolve the threshold further. Increase --trials
to narrow it.";

/// The arguments of `swelkie lab threshold`.
#[derive(Args, Debug)]
pub(crate) struct ThresholdArguments {
    /// Test this strategy, such as sample or rumor:interest=blind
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
    /// Run at most this many trials per candidate; fewer are faster, but less precise [default:
    /// 100,000, or fewer for over 700 nodes]
    #[arg(long)]
    trials: Option<u64>,
    /// Set the step between candidate fractions [default: 0.001 up to 100 nodes, finer for more]
    #[arg(long, value_name = "STEP")]
    resolution: Option<f64>,
    /// Use this neighbor graph: grid, line, tree4, … [default: total, the complete graph]
    #[arg(long)]
    topology: Option<String>,
    /// Set the message latency [default: 1ms]
    #[arg(long)]
    latency: Option<String>,
    /// Drop this fraction of messages [default: 0%]
    #[arg(long)]
    loss: Option<String>,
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
pub(crate) fn run(arguments: &ThresholdArguments, harness: &Harness) -> Result<ExitStatus> {
    let experiment = arguments.experiment(&harness.registry)?;
    let flags = RunFlags {
        common: ExperimentFlags {
            out: arguments.out.clone(),
            seed: None,
            full: true,
            metrics: Vec::new(),
            quiet: arguments.quiet,
        },
        from_scratch: arguments.from_scratch,
        jobs: arguments.jobs,
        shard: None,
    };
    execute::run_all(vec![experiment], &flags, harness)
}

impl ThresholdArguments {
    /// Returns an experiment that consists of the requested search.
    fn experiment(&self, registry: &Registry) -> Result<Experiment> {
        let spec = self.builtin.trim();
        let name = match registry.resolve(spec) {
            Ok(entry) => entry.name,
            Err(error @ SpecError::UnknownNode { similar: None, .. }) => {
                bail_usage!("{error}\nhelp: {PROGRAM_HELP}");
            }
            Err(error) => return Err(usage_error(error)),
        };

        let vary = &self.vary;
        if assignments(spec).any(|(parameter, _)| parameter == vary) {
            bail_usage!(
                "--builtin {spec} sets `{vary}`, which --vary searches for\n\
                 help: remove the parameter from --builtin, or vary another"
            );
        }

        // The search replaces the placeholder in braces with each candidate value.
        let strategy = with_parameter(spec, vary, &format!("{{{vary}}}"));

        let title = format!("The smallest {vary} of {spec} that reaches all nodes");
        let directory = format!("threshold-{name}-{vary}");
        let block = self.search_block(strategy);
        Experiment::from_search(&directory, title, block, Seed(self.seed), registry)
            .map_err(usage_error)
    }

    fn search_block(&self, strategy: String) -> SearchBlock {
        // `InputFile` resolves `-` to standard input.
        let faults = self.faults.as_ref().map(InputFile::new);
        SearchBlock {
            parameter: self.vary.clone(),
            conditions: Block {
                strategy: Some(Values::single(strategy)),
                nodes: Values::new(&self.nodes),
                topology: Values::new(&self.topology),
                latency: Values::new(&self.latency),
                loss: Values::new(&self.loss),
                faults: faults.map(|file| Values::single(file.path().to_string_lossy())),
                ..Block::default()
            },
            target: Values::new(&self.target).expect("--target has a default"),
            resolution: self.resolution,
            trials: self.trials,
            expect: None,
        }
    }
}
