//! Sweeps: `swelkie test` with `--test-count`, `--stress-count`, `--stress-duration` or `--shard`.

use std::ffi::OsStr;

use anyhow::Result;
use swelkie::ExitStatus;
use swelkie_store::store;

use super::arguments::TestArguments;
use super::progress::SuiteProgress;
use super::runner::{Runner, Suite};
use super::{maelstrom, terminal};
use swelkie::options::Keep;
use swelkie::suite::{self, RunResult, Seeds};

/// Runs one test with many seeds. Returns the exit status.
pub(crate) fn run(arguments: &TestArguments, seeds: Seeds, program: &OsStr) -> Result<ExitStatus> {
    let name = arguments.options.workload_name();
    let (mut test, plan) = arguments.options.to_test(&name, seeds, program)?;
    if maelstrom::is_alias(program) {
        test.options.maelstrom_files = true;
        // Maelstrom keeps the records of valid runs too.
        test.options.keep = arguments.options.keep.map_or(Keep::All, Keep::from);
    }
    let suite = Suite::new(name, vec![test], &arguments.runner);
    if arguments.runner.dry_run {
        return suite.dry_run();
    }
    let quiet = arguments.runner.quiet;
    let progress = match arguments.runner.shard {
        Some(_) => SuiteProgress::suite(&suite.name, &suite.tests, quiet),
        None => SuiteProgress::sweep(&plan.summary, &suite.tests[0], quiet),
    };
    let mut runner = Runner::new(&suite, &arguments.runner)?;
    runner.fail_fast = arguments.test_count > 1;
    runner.report_skipped = false;
    let runs = runner.run(progress);
    let results = runner.results(&runs);
    // Scripts read the verdict from `latest`, where a run that started later may have passed.
    let failures = runs.iter().filter(|run| run.failed());
    if let Some(directory) =
        (failures.filter_map(RunResult::summary)).find_map(|run| run.directory.as_ref())
        && let Err(error) = store::relink(&suite.tests[0].options.store, directory)
    {
        terminal::warn(&error.to_string());
    }
    runner.print_results(&results, |out, results| {
        suite::write_sweep(out, results, terminal::color_on_stdout());
    })?;
    runner.finish(&results)
}
