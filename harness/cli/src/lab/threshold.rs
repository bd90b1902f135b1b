//! `swelkie lab threshold`: finds the smallest parameter value that reaches all nodes.

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use swelkie::nodes::registry::SpecError;
use swelkie::{ExitStatus, Harness, InputFile, Registry, Seed};
use swelkie_lab::PROGRAM_HELP;
use swelkie_lab::experiment::{Block, Experiment, SearchBlock, Values};

use super::{ExperimentFlags, RunFlags, execute};
use crate::error::{bail_usage, usage_error};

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
        match registry.resolve(spec) {
            Ok(_) => {}
            Err(error @ SpecError::UnknownNode { similar: None, .. }) => {
                bail_usage!("{error}\nhelp: {PROGRAM_HELP}");
            }
            Err(error) => return Err(usage_error(error)),
        }

        let vary = &self.vary;
        let (name, assignments) = spec.split_once(':').unwrap_or((spec, ""));
        if assigns_parameter(assignments, vary) {
            bail_usage!(
                "--builtin {spec} sets `{vary}`, which --vary searches for\n\
                 help: remove the parameter from --builtin, or vary another"
            );
        }

        // The search replaces the placeholder in braces with each candidate value.
        let separator = if assignments.is_empty() { "" } else { "," };
        let strategy = format!("{name}:{assignments}{separator}{vary}={{{vary}}}");

        let title = format!(
            "The smallest {vary} of {spec} that reaches all nodes ({})",
            self.describe_conditions()
        );
        let directory = format!("threshold-{name}-{vary}");
        let block = self.search_block(strategy);
        Experiment::from_search(&directory, title, block, Seed(self.seed), registry)
            .map_err(usage_error)
    }

    /// Describes the conditions that all searches share, such as `topology grid, latency 1ms, …`.
    fn describe_conditions(&self) -> String {
        let mut text = format!(
            "topology {}, latency {}, loss {}",
            self.topology, self.latency, self.loss
        );
        if let Some(path) = &self.faults {
            text += &format!(", faults {}", path.display());
        }
        text
    }

    fn search_block(&self, strategy: String) -> SearchBlock {
        // `InputFile` resolves `-` to standard input.
        let faults = self.faults.as_ref().map(InputFile::new);
        SearchBlock {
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
        }
    }
}

/// Returns `true` if `assignments`, such as `fanout=3,share=0.5`, sets `parameter`.
fn assigns_parameter(assignments: &str, parameter: &str) -> bool {
    assignments
        .split(',')
        .filter_map(|assignment| assignment.split('=').next())
        .any(|name| name.trim() == parameter)
}
