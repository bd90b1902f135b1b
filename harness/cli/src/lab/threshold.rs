//! `swelkie lab threshold`: finds the settings of a parameter that are enough to reach all nodes.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use clap::Args;
use swelkie::nodes::registry::{SpecError, assignments, with_parameter};
use swelkie::{ExitStatus, Harness, NodePath, Registry, RunSpec, Seed, Shape};
use swelkie_lab::PROGRAM_HELP;
use swelkie_lab::cell::CellTopology;
use swelkie_lab::curve::{Curve, Question, SAMPLING, SAMPLING_PARAMETER, SAMPLING_SPEC};
use swelkie_lab::experiment::{Block, Experiment, SearchBlock, Values};
use swelkie_lab::threshold::{Candidates, CandidatesError, placeholder};
use swelkie_spec::Key;

use super::program::{FailedRun, NodeProgram};
use super::{ExperimentFlags, RunFlags, curves, execute};
use crate::environment;
use crate::error::{bail_usage, usage_error};
use crate::value_list::{self, ValueList};

/// The text at the end of `swelkie lab threshold --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie lab threshold --bin ./my-node --vary p=0..1 --node-count 25 --topology grid -- {p}
  swelkie lab threshold --bin ./my-node --vary k=1..24 --env FANOUT={k}
  swelkie lab threshold --builtin sample --vary probability --node-count 25 --topology grid
  swelkie lab threshold --builtin sample --vary fanout --node-count 10,100 --loss 5% --target 99%

A search stops after a fixed amount of work. If it leaves some settings undecided, or answers with a
range such as 16–17, pass --trials to let it work longer.

To measure a few settings, or to inject faults, use `swelkie compare --vary` instead.";

/// The arguments of `swelkie lab threshold`.
#[derive(Args, Debug)]
#[command(group = clap::ArgGroup::new("node").args(["bin", "builtin"]).required(true))]
pub(crate) struct ThresholdArguments {
    /// Test your own program in simulation. Write {NAME} in its arguments or in --env, and the search
    /// replaces that with each setting
    #[arg(long, value_name = "PATH")]
    bin: Option<PathBuf>,
    /// Test this built-in strategy, such as sample or rumor:interest=blind
    #[arg(long, value_name = "SPEC")]
    builtin: Option<String>,
    /// Try different settings of this parameter. For a program, also give the range: k=1..24 tries
    /// whole numbers, while p=0..1 and c=0.0..4.0 try fractions
    #[arg(long, value_name = "NAME[=MIN..MAX]", value_parser = parse_parameter)]
    vary: Parameter,
    /// Set a variable in the program's environment (repeatable)
    #[arg(long, value_name = "NAME[=VALUE]", conflicts_with = "builtin")]
    env: Vec<OsString>,
    /// Arguments for the program
    #[arg(last = true, conflicts_with = "builtin")]
    args: Vec<OsString>,
    /// Call a setting enough if this share of the broadcast values reaches all nodes. Separate
    /// several targets with commas [default: 99%,99.9%; with --bin: 99%]
    #[arg(long, value_name = "P", value_parser = |text: &str| value_list::split(None, text))]
    target: Option<ValueList>,
    /// Use a cluster of this many nodes. Separate several sizes with commas [default:
    /// 5,10,25,100,1000; with --bin: 10]
    #[arg(long, value_name = "N", value_parser = |text: &str| value_list::split(Some(Key::NodeCount), text))]
    node_count: Option<ValueList>,
    /// Test each setting with up to this many broadcasts, however long that takes. A program gets 100
    /// broadcasts per run, so 5000 allows 50 runs [default: stop after a fixed amount of work]
    #[arg(long, value_name = "N")]
    trials: Option<u64>,
    /// Try settings that are this far apart; for example, 0.1 tries 0.1, 0.2 and so on [default: 0.01
    /// for the range 0..1, and 0.001 or less if --vary has no range]
    #[arg(long, value_name = "STEP")]
    resolution: Option<f64>,
    /// Choose which nodes are neighbors, for example grid, line or tree4 [default: total, in which
    /// all nodes are neighbors]
    #[arg(long)]
    topology: Option<String>,
    /// Set the time that a message takes between two nodes [default: 1ms]
    #[arg(long)]
    latency: Option<String>,
    /// Drop this share of the messages. Separate several shares with commas [default: 0%]
    #[arg(long, value_parser = |text: &str| value_list::split(Some(Key::Loss), text))]
    loss: Option<ValueList>,
    /// Broadcast this many values per second in each run of a program
    #[arg(
        long,
        value_name = "N",
        default_value = "100",
        conflicts_with = "builtin"
    )]
    #[arg(value_parser = parse_rate)]
    rate: f64,
    /// Give a program this long after the last broadcast to get the values to all nodes. Swelkie waits
    /// longer if messages need more time to cross the cluster [default: 10s]
    #[arg(long, value_name = "SECONDS", conflicts_with = "builtin")]
    recovery: Option<OsString>,
    /// Store results in this directory. With --builtin, the same command reuses finished searches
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

/// The value of `--vary`.
#[derive(Clone, Debug)]
struct Parameter {
    name: String,
    candidates: Option<Candidates>,
}

fn parse_parameter(text: &str) -> Result<Parameter, CandidatesError> {
    let (name, candidates) = match text.split_once('=') {
        Some((name, bounds)) => (name, Some(bounds.parse()?)),
        None => (text, None),
    };
    Ok(Parameter {
        name: name.to_owned(),
        candidates,
    })
}

fn parse_rate(text: &str) -> Result<f64, &'static str> {
    match text.parse() {
        Ok(rate @ 0.01..=10_000.0) => Ok(rate),
        _ => Err("expected a number of values per second, from 0.01 to 10000"),
    }
}

/// Runs the threshold search. Returns the exit status.
pub(crate) fn run(arguments: &ThresholdArguments, harness: &Harness) -> Result<ExitStatus> {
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

    match (&arguments.bin, &arguments.builtin) {
        (Some(path), _) => match arguments.run_program(path, &flags, harness) {
            Ok(status) => Ok(status),
            Err(error) => error.downcast::<FailedRun>()?.report(harness),
        },
        (None, Some(spec)) => {
            let experiment = arguments.for_strategy(spec.trim(), &harness.registry)?;
            execute::run_all(vec![experiment], &flags, harness)
        }
        (None, None) => unreachable!("clap requires a program or a strategy"),
    }
}

impl ThresholdArguments {
    /// Measures, for each cluster size, loss and target, how the program's reliability depends on the
    /// parameter. Stored results are never reused, because any file that a program reads may have
    /// been edited since.
    fn run_program(&self, path: &Path, flags: &RunFlags, harness: &Harness) -> Result<ExitStatus> {
        let vary = &self.vary.name;
        let Some(mut candidates) = self.vary.candidates else {
            bail_usage!(
                "--vary {vary}: a program's parameter needs bounds\n\
                 help: use --vary {vary}=0..1 for fractions, or --vary {vary}=1..24 for whole numbers"
            );
        };
        if let Some(step) = self.resolution {
            candidates = candidates.with_step(step, vary).map_err(usage_error)?;
        }

        let mut spec = RunSpec {
            bin: Some(vec![NodePath::new(path)]),
            args: Some(self.args.clone()).filter(|args| !args.is_empty()),
            ..RunSpec::default()
        };
        if !self.env.is_empty() {
            spec.parse_option(Key::Env, &self.env)
                .map_err(usage_error)?;
        }
        if self.recovery.is_some() {
            spec.parse_option(Key::Recovery, self.recovery.as_slice())
                .map_err(|error| usage_error(anyhow!("{}: {error}", Key::Recovery)))?;
        }
        let wait = spec.recovery().timeout;
        let program = NodeProgram::new(spec.clone(), vary, self.rate, harness)?;

        let block = SearchBlock {
            parameter: SAMPLING_PARAMETER.to_owned(),
            resolution: None,
            candidates: None,
            ..self.search_block(SAMPLING_SPEC.to_owned())
        };
        let reference = self.experiment(SAMPLING, block, &harness.registry)?;

        let questions = reference.searches.into_iter().map(|sampling| Question {
            parameter: vary.clone(),
            candidates,
            rate: self.rate,
            recovery: wait,
            trials: self.trials,
            sampling,
        });
        if !flags.common.quiet {
            environment::note_shim([&spec]);
        }
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let status = curves::run(
            questions.map(Curve::new).collect(),
            &program,
            reference.seed,
            &format!("threshold-{stem}-{vary}"),
            flags,
        );
        crate::stale::warn_if_outdated([&spec]);
        status
    }

    /// Returns an experiment that consists of the search for a strategy.
    fn for_strategy(&self, spec: &str, registry: &Registry) -> Result<Experiment> {
        let name = match registry.resolve(spec) {
            Ok(entry) => entry.name,
            Err(error @ SpecError::UnknownNode { similar: None, .. }) => {
                bail_usage!("{error}\nhelp: {PROGRAM_HELP}");
            }
            Err(error) => return Err(usage_error(error)),
        };

        let vary = &self.vary.name;
        if assignments(spec).any(|(parameter, _)| parameter == vary) {
            bail_usage!(
                "--builtin {spec} sets `{vary}`, which --vary searches for\n\
                 help: remove the parameter from --builtin, or vary another"
            );
        }

        // The search replaces the placeholder in braces with each candidate value.
        let strategy = with_parameter(spec, vary, &placeholder(vary));

        let mut experiment = self.experiment(name, self.search_block(strategy), registry)?;

        // Unless all nodes are neighbors, the strategy may get the parameter `among=neighbors`.
        // Show that in the title.
        let label = match experiment.searches[0].cell.topology {
            CellTopology::Shape(Shape::Total) => spec.to_owned(),
            _ => registry.for_named_topology(spec),
        };
        experiment.title = format!("The {vary} with which {label} reaches all nodes");
        Ok(experiment)
    }

    fn experiment(
        &self,
        node: &str,
        block: SearchBlock,
        registry: &Registry,
    ) -> Result<Experiment> {
        let directory = format!("threshold-{node}-{}", self.vary.name);
        Experiment::from_search(&directory, String::new(), block, Seed(self.seed), registry)
            .map_err(usage_error)
    }

    fn search_block(&self, strategy: String) -> SearchBlock {
        // A program gets more modest defaults, because it is too slow to simulate on large
        // clusters, or often enough to measure rare failures.
        let (nodes, targets): (&[&str], &[&str]) = match self.bin {
            Some(_) => (&["10"], &["0.99"]),
            None => (&["5", "10", "25", "100", "1000"], &["0.99", "0.999"]),
        };
        let or_default = |given: &Option<ValueList>, default: &[&str]| match given {
            Some(list) => Values::new(list.texts()),
            None => Values::new(default.iter().copied()),
        };

        SearchBlock {
            parameter: self.vary.name.clone(),
            conditions: Block {
                strategy: Some(Values::single(strategy)),
                nodes: or_default(&self.node_count, nodes),
                topology: Values::new(&self.topology),
                latency: Values::new(&self.latency),
                loss: or_default(&self.loss, &[]),
                ..Block::default()
            },
            target: or_default(&self.target, targets).expect("there are default targets"),
            resolution: self.resolution,
            trials: self.trials,
            expect: None,
            candidates: self.vary.candidates,
        }
    }
}
