//! `swelkie merge`: combines the shards of a suite, a sweep, a comparison, a hunt or experiments.

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use swelkie::shards::{self, HuntShard, Merge, Merged, SuiteShard};
use swelkie::suite::{self, Extent, Ranking, Results, Rules, SuiteKind};
use swelkie::{ExitStatus, Harness};
use swelkie_store::output::OutputFile;

use crate::arguments::{CiRule, RunnerArguments, default_store};
use crate::baseline::SaveFlag;
use crate::compare;
use crate::error::{bail_usage, usage_error};
use crate::reporter::Reporter;
use crate::runner::{Runner, Suite};
use crate::{hunt, lab};

/// The text at the end of `swelkie merge --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie suite ci.toml --seed 1 --shard 1/2
  swelkie suite ci.toml --seed 1 --shard 2/2
  swelkie merge
  swelkie merge artifacts --junit junit.xml

You can split `test`, `suite`, `hunt` and `lab` with --shard, and run the shards on different
machines. `merge` then prints what the command would have printed without --shard, and writes one
report. If a shard is missing, duplicated, interrupted or from another command, `merge` says so,
and the result cannot pass.

Exit status: 0 passed, 1 failed, 2 unknown or incomplete, 254 no shards were found.";

/// The arguments of `swelkie merge`.
#[derive(Args, Clone, Debug)]
pub(crate) struct MergeArguments {
    /// The results directories of the shards, or directories that contain them [default: the
    /// directory of --store]
    #[arg(value_name = "DIR")]
    paths: Vec<PathBuf>,
    /// Write the combined report and its files to this directory
    #[arg(long, value_name = "DIR", default_value = default_store())]
    store: PathBuf,
    /// Print the results as JSON instead of a summary
    #[arg(long)]
    json: bool,
    /// Write the results to this file as JUnit XML
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Report to this CI system: auto, github (annotations, job summary), gitlab or none
    #[arg(
        long,
        value_name = "SYSTEM",
        default_value = "auto",
        hide_possible_values = true
    )]
    ci: CiRule,
    #[command(flatten)]
    save: SaveFlag,
}

/// Merges the shards and reports the results. Returns the exit status.
pub(crate) fn run(arguments: &MergeArguments, harness: &Harness) -> Result<ExitStatus> {
    let store = &arguments.store;
    let paths = if arguments.paths.is_empty() {
        std::slice::from_ref(store)
    } else {
        &arguments.paths
    };
    let output = RunnerArguments {
        json: arguments.json,
        junit: arguments.junit.clone(),
        ci: arguments.ci,
        ..RunnerArguments::default()
    };

    Reporter::run(&output, "merge", |reporter| {
        let mut merged = shards::merge(paths, harness).map_err(usage_error)?;
        let baseline_file = arguments.save.open(Some(store))?;
        let has_tests = matches!(
            &merged,
            Merged::Suite(merge) if matches!(merge.results.kind, SuiteKind::Suite | SuiteKind::Sweep)
        );
        if baseline_file.is_some() && !has_tests {
            bail_usage!("--save-baseline needs the shards of `swelkie test` or `swelkie suite`");
        }

        if let Err(error) = merged.gather_runs(store, harness) {
            eprintln!(
                "warning: cannot copy the runs into {}: {error}",
                store.display()
            );
        }

        match merged {
            Merged::Suite(merge) => {
                report_suite(&merge, store, baseline_file, &output, harness, reporter)
            }
            Merged::Hunt(merge) => report_hunt(*merge, store, &output, harness, reporter),
            Merged::Experiments(merges) => lab::report_merges(merges, store, &output, reporter),
        }
    })
}

fn report_suite(
    merge: &Merge<SuiteShard>,
    store: &Path,
    baseline_file: Option<OutputFile>,
    output: &RunnerArguments,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let SuiteShard { kind, tests, runs } = &merge.results;
    let suite = Suite::new(&merge.title(), tests.clone(), output);
    let mut runner = Runner::new(&suite, output, harness, reporter)?;
    runner.adopt(runs);
    let mut results = Results::new(&suite.title, tests, runs, None, merge.wall);
    results.set_shard_problems(&merge.problems);

    let rules = match *kind {
        SuiteKind::Suite | SuiteKind::Sweep => None,
        SuiteKind::Comparison(rules) => Some(rules),
        // Only a comparison by a suite has another name.
        SuiteKind::EarlierComparison(sort, kind) => {
            Some(Rules::new(sort, kind, tests, merge.name != compare::NAME))
        }
    };
    if let Some(rules) = rules {
        let ranking = Ranking::new(results, rules, Extent::Merged);
        runner.publish_ranking(&ranking, Some(store))?;
        return runner.finish(&ranking.results);
    }

    let write = match kind {
        SuiteKind::Sweep => suite::write_sweep,
        _ => suite::write_suite,
    };
    runner.baseline_file = baseline_file;
    runner.report_skipped = *kind != SuiteKind::Sweep;
    runner.publish(&results, Some(store), write)?;
    runner.finish(&results)
}

fn report_hunt(
    mut merge: Merge<HuntShard>,
    store: &Path,
    output: &RunnerArguments,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    merge.results.spec.store = Some(store.to_owned());
    let HuntShard {
        spec,
        tests,
        report,
    } = &merge.results;
    let suite = Suite::new(&merge.title(), tests.clone(), output);
    let runner = Runner::new(&suite, output, harness, reporter)?;
    runner.adopt(&report.runs);

    let mut results = Results::new(&suite.title, tests, &report.runs, None, merge.wall);
    results.exit_status = report.exit_status();
    results.set_shard_problems(&merge.problems);
    hunt::publish(report, &results, spec, harness, runner)
}
