//! `swelkie compare`: runs several nodes on one workload, as a suite with one test per node.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use swelkie::ExitStatus;
use swelkie_nodes::registry;

use super::arguments::TestArguments;
use super::error::{bail_usage, usage_error};
use super::lists;
use super::progress::SuiteProgress;
use super::runner::{Runner, Suite};
use super::suite::{SuiteFile, hide_overridden_defaults};
use super::test_options::{OUTPUT, Setting, TARGET, TestOptions, value};
use swelkie::suite::{self, Ranking, RankingKind, RankingMetric, Seeds};

/// Returns the text at the end of `swelkie compare --help`.
pub(crate) fn examples() -> String {
    let (scoreboard, _) = suite::find_builtin(SCOREBOARD).expect("the suite is built in");
    format!(
        "\
Examples:
  swelkie compare --all --sort median
  swelkie compare --builtin flood --builtin sample:fanout=7 --bin ./my-node
  swelkie compare --builtin flood-retry --builtin sample --nemesis partition,kill --stress-count 20

The workload is defined by this suite. The options of `swelkie test` override it:

{scoreboard}
Exit status: 0 every run is valid, 1 a run is invalid, 2 unknown or incomplete, 254 usage error,
255 internal error, 130 or 143 interrupted."
    )
}

/// The built-in suite whose defaults define the workload.
const SCOREBOARD: &str = "scoreboard";

/// The arguments of `swelkie compare`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(hide_overridden_defaults(SCOREBOARD)),
    mut_arg("quiet", |argument| argument.help("Hide progress")),
)]
pub(crate) struct CompareArguments {
    /// Compare every gossip strategy, and show what each is good for
    #[arg(long, help_heading = TARGET)]
    all: bool,
    /// Run built-in nodes as real processes instead of simulating them
    #[arg(long, help_heading = TARGET, conflicts_with = "sim")]
    live: bool,
    #[command(flatten)]
    test: TestArguments,
    /// Sort the table by msgs, median, max, bytes or lost
    #[arg(long, help_heading = OUTPUT, value_name = "METRIC", default_value = "msgs", value_parser = metric_parser(), hide_possible_values = true)]
    sort: RankingMetric,
    /// Also write the table to this file as CSV
    #[arg(long, help_heading = OUTPUT, value_name = "FILE")]
    csv: Option<PathBuf>,
}

fn metric_parser() -> impl TypedValueParser<Value = RankingMetric> {
    PossibleValuesParser::new(RankingMetric::ALL.map(RankingMetric::key))
        .map(|key| RankingMetric::from_key(&key).expect("clap accepts only the listed keys"))
}

/// Runs every node and prints the ranking. Returns the exit status.
pub(crate) fn run(arguments: &CompareArguments, command: &[OsString]) -> Result<ExitStatus> {
    let flags = &arguments.test.runner;
    let suite = arguments.suite(&command[0])?;
    if flags.dry_run {
        return suite.dry_run();
    }
    // Create the file first, so that a mistyped path does not waste the runs.
    let create = |path: &PathBuf| {
        File::create(path)
            .with_context(|| format!("cannot write {}", path.display()))
            .map_err(usage_error)
    };
    let csv = arguments.csv.as_ref().map(create).transpose()?;

    let mut runner = Runner::new(&suite, flags)?;
    runner.keep_reports = true;
    let runs = runner.run(SuiteProgress::suite(&suite.name, &suite.tests, flags.quiet));
    let kind = if arguments.all {
        RankingKind::Survey
    } else {
        RankingKind::Comparison
    };
    let ranking = Ranking::new(runner.results(&runs), arguments.sort, kind);
    let written = csv.map_or(Ok(()), |file| ranking.csv(file));
    runner.print(|| ranking.json(), |out| ranking.write(out))?;
    let status = runner.finish(&ranking.results)?;
    written?;
    Ok(status)
}

impl CompareArguments {
    /// Returns a suite with one test per node.
    fn suite(&self, program: &OsStr) -> Result<Suite> {
        let flags = &self.test.runner;
        let seed = flags.base_seed(value(&self.test.options.seed))?;
        let seeds = self
            .test
            .sweep_seeds(seed)
            .unwrap_or(Seeds::List(vec![seed]));
        let mut tests = Vec::new();
        let mut first = None;
        for (name, options) in self.nodes() {
            let (test, plan) = options.to_test(&name, seeds.clone(), program)?;
            // A built-in node may define its own hierarchy, which changes the audiences.
            let labels = plan.summary.labels;
            let (first_name, first_labels) =
                first.get_or_insert_with(|| (name.clone(), labels.clone()));
            if *first_labels != labels {
                bail_usage!(
                    "cannot compare {first_name} and {name}, because their workloads differ:\n  {}\n  {}\n\
                     help: give both nodes the same hierarchy, or omit --sensitivities",
                    first_labels.as_deref().unwrap_or_default(),
                    labels.as_deref().unwrap_or_default(),
                );
            }
            tests.push(test);
        }
        if tests.is_empty() {
            bail_usage!(
                "nothing to compare\n\
                 help: pass --all, or any number of --bin and --builtin options (built-in nodes for broadcast: {})",
                lists::nodes_for("broadcast")
            );
        }
        Ok(Suite::new("compare", tests, flags))
    }

    /// Returns the name and the options of each node.
    fn nodes(&self) -> Vec<(String, TestOptions)> {
        let mut shared = self
            .test
            .options
            .or(&SuiteFile::builtin(SCOREBOARD).defaults);
        let programs = shared.bin.take().unwrap_or_default();
        let strategies = registry::entries()
            .filter(|entry| self.all && entry.family.is_some())
            .map(|entry| Setting::parse(entry.name).expect("the registry lists valid names"));
        let builtins = strategies.chain(shared.builtin.take().unwrap_or_default());

        let mut nodes = Vec::new();
        for builtin in builtins {
            let name = builtin.text().to_string_lossy().into_owned();
            let mut options = TestOptions {
                builtin: Some(vec![builtin]),
                ..shared.clone()
            };
            // In a mixed comparison, the options for programs apply only to the programs.
            if !programs.is_empty() {
                options = TestOptions {
                    env: None,
                    cwd: None,
                    home: None,
                    wrap: None,
                    args: None,
                    ..options
                };
            }
            let needs_processes = registry::resolve(&name).is_ok_and(|entry| entry.process_only);
            if !self.live && !needs_processes {
                options.sim = Some(true);
            }
            nodes.push((name, options));
        }
        for program in programs {
            let name = program.text().to_string_lossy().into_owned();
            nodes.push((
                name,
                TestOptions {
                    bin: Some(vec![program]),
                    ..shared.clone()
                },
            ));
        }
        nodes
    }
}
