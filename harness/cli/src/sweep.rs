//! Sweeps, which run one test with many seeds: `swelkie test` with `--test-count`,
//! `--stress-count`, `--stress-duration` or `--shard`.

use anyhow::Result;
use swelkie::suite::{self, RunResult, Seeds, SuiteKind};
use swelkie::{ExitStatus, Harness, Keep, RunSpec};

use crate::arguments::TestArguments;
use crate::baseline::{Reference, SaveFlag};
use crate::progress::SuiteProgress;
use crate::reporter::Reporter;
use crate::runner::{Runner, Suite};
use crate::test;

/// Runs one test with many seeds. Returns the exit status.
pub(crate) fn run(
    arguments: &TestArguments,
    spec: &RunSpec,
    seeds: Seeds,
    reference: &Reference,
    save: &SaveFlag,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let name = test::name(spec);
    let mut spec = spec.clone();
    if harness.maelstrom_files {
        // Maelstrom keeps the records of valid runs too.
        spec.keep.get_or_insert(Keep::All);
    } else {
        // The records of many valid runs would fill the disk.
        spec.keep.get_or_insert(Keep::Failed);
    }
    let (test, plan) = reference.plan_only_test(arguments, spec, seeds, harness)?;
    let suite = Suite::new(name, vec![test], &arguments.runner);
    if arguments.runner.dry_run {
        return suite.dry_run();
    }

    let quiet = arguments.runner.quiet;
    let only_test = &suite.tests[0];
    let progress = match arguments.runner.shard {
        // Use a suite's display for a shard. A sweep's display would announce consecutive seeds,
        // but a shard runs only some of them.
        Some(_) => SuiteProgress::suite(&suite.title, &suite.tests, quiet),
        None => SuiteProgress::sweep(plan.spec(), only_test, quiet),
    };

    // `--test-count` stops at the first failure. `--stress-count` and `--stress-duration`, which
    // cannot be combined with it, keep going after a failure.
    let mut runner = Runner::new(&suite, &arguments.runner, harness, reporter)?;
    runner.fail_fast = arguments.test_count.is_some_and(|count| count > 1);
    runner.report_skipped = false;
    runner.baseline_file = save.open(suite.store())?;
    runner.keep_reports = harness.maelstrom_files;
    let runs = runner.run(SuiteKind::Sweep, progress)?;

    let results = runner.results(&runs);
    runner.link_first_failure(&results);
    let reports = runs.iter().filter_map(RunResult::report);
    test::print_maelstrom_results(reports, arguments, harness)?;
    runner.publish(&results, suite.page_store(), suite::write_sweep)?;
    for summary in runs.iter().filter_map(RunResult::summary) {
        test::announce_results_file(summary.directory.as_deref(), arguments, harness)?;
    }
    runner.finish(&results)
}
