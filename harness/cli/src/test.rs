//! `swelkie test`: plans a run, executes it, and prints its summary.

use std::path::Path;

use anyhow::Result;
use swelkie::internal::{Plan, is_maelstrom_alias, maelstrom_switches, postpone_html};
use swelkie::suite::{self, Baseline, Seeds, TestCase};
use swelkie::{ExitStatus, Harness, Report, RunSpec, Seed};
use swelkie_analysis::warnings::Warnings;
use swelkie_report::ci::{self, Case};
use swelkie_report::export::maelstrom::{results_line, results_text, verdict_line};
use swelkie_report::summary::baseline::overview;
use swelkie_report::summary::{Detail, wrapped_summary};
use swelkie_store::store::{self, Store};

use crate::arguments::TestArguments;
use crate::baseline::{self, BaselineFlags, Reference, SaveFlag};
use crate::error::{error_message, exit_status};
use crate::plan::format_plan;
use crate::progress::RunProgress;
use crate::reporter::Reporter;
use crate::signals::{self, Signals};
use crate::{environment, maelstrom, print, shrink, sweep, terminal};

/// The text at the end of `swelkie test --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie test -w broadcast --bin ./my-node --time-limit 20 --latency 100 --nemesis partition,kill
  swelkie test -w broadcast --builtin flood --sim --nemesis partition --test-count 100
  swelkie test -w g-set --bin ./my_node.py --faults faults.toml -- --verbose

Exit status: 0 valid, 1 invalid, 2 unknown, 254 usage error, 255 internal error, 130 or 143 interrupted.";

/// Executes a single run or a sweep. Returns the exit status.
pub(crate) fn run(
    arguments: &TestArguments,
    baseline: &BaselineFlags,
    harness: &Harness,
) -> Result<ExitStatus> {
    Reporter::run(&arguments.runner, name(&arguments.flags.spec), |reporter| {
        run_and_report(arguments, baseline, harness, reporter)
    })
}

fn run_and_report(
    arguments: &TestArguments,
    baseline: &BaselineFlags,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let reference = &baseline.read()?;
    let save = &baseline.save;

    let mut spec = arguments.flags.spec.clone();
    if let Some(baseline) = reference.earlier() {
        spec.seed.get_or_insert(Seed(baseline.any_seed()));
    }
    let mut spec = arguments.runner.with_seed(&spec)?;
    for warning in &arguments.maelstrom.warnings {
        terminal::warn(warning);
    }
    let harness = Harness {
        maelstrom_files: is_maelstrom_alias(&harness.program),
        ..harness.clone()
    };

    // Use Maelstrom's default names, because some nodes rely on them.
    if harness.maelstrom_files && !spec.specifies_nodes() {
        spec.set_nodes(maelstrom::DEFAULT_NODES.map(String::from).into());
    }

    if harness.maelstrom_files {
        for (_, switch) in maelstrom_switches(&mut spec) {
            switch.get_or_insert(true);
        }
    }

    let result = run_with_seeds(arguments, &spec, reference, save, &harness, reporter);
    if result.is_ok() {
        crate::stale::warn_if_outdated([&spec]);
    }
    if harness.maelstrom_files && !arguments.runner.dry_run {
        finish_as_maelstrom(arguments, &spec, &result)?;
    }
    result
}

/// Executes a sweep if the flags or the baseline call for several seeds, and otherwise a single run.
fn run_with_seeds(
    arguments: &TestArguments,
    spec: &RunSpec,
    reference: &Reference,
    save: &SaveFlag,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    if let Some(seeds) = arguments.sweep_seeds(spec.seed().0, 1) {
        return sweep::run(arguments, spec, seeds, reference, save, harness, reporter);
    }

    let mut test = TestCase {
        harness: harness.clone(),
        ..TestCase::new(name(spec), spec.clone())
    };
    if !matches!(reference, Reference::Absent) {
        let seeds = Seeds::Consecutive {
            first: spec.seed().0,
            count: Some(1),
            duration: None,
        };
        (test, _) = reference.plan_only_test(arguments, spec.clone(), seeds, harness)?;
    }

    if test.len() != Some(1) {
        sweep::run(
            arguments, spec, test.seeds, reference, save, harness, reporter,
        )
    } else if arguments.runner.dry_run {
        let plan = Plan::with_harness(&test.spec_with_seed(test.spec.seed().0), harness)?;
        print(&format_plan(&plan))?;
        Ok(ExitStatus::Success)
    } else {
        run_once(arguments, &test, save, harness, reporter)
    }
}

/// Leaves the store and the output as scripts for Maelstrom expect them.
fn finish_as_maelstrom(
    arguments: &TestArguments,
    spec: &RunSpec,
    result: &Result<ExitStatus>,
) -> Result<()> {
    let has_no_verdict = matches!(
        result,
        Err(_) | Ok(ExitStatus::Usage | ExitStatus::Internal)
    );
    if has_no_verdict && !spec.no_store() {
        // Remove the links to the latest run, so that a script cannot mistake an earlier run's
        // verdict for that of this command.
        store::unlink(spec.store(), name(spec));
    }
    if let Ok(status) = result
        && !arguments.runner.json
    {
        print(verdict_line(*status))?;
    }
    Ok(())
}

/// Under the name `maelstrom`, prints the text of `results.edn` for each of the `reports`.
pub(crate) fn print_maelstrom_results<'a>(
    reports: impl IntoIterator<Item = &'a Report>,
    arguments: &TestArguments,
    harness: &Harness,
) -> Result<()> {
    if harness.maelstrom_files && !arguments.runner.json && !arguments.runner.quiet {
        for report in reports {
            print(&format!("{}\n", results_text(report)))?;
        }
    }
    Ok(())
}

/// Under the name `maelstrom`, prints the path of the `results.edn` in a run's `directory`.
pub(crate) fn announce_results_file(
    directory: Option<&Path>,
    arguments: &TestArguments,
    harness: &Harness,
) -> Result<()> {
    if harness.maelstrom_files
        && !arguments.runner.json
        && let Some(line) = directory.and_then(results_line)
    {
        print(&line)?;
    }
    Ok(())
}

/// Returns the name of the test in reports: its workload, or a placeholder if it has none.
pub(crate) fn name(spec: &RunSpec) -> &str {
    if spec.workload.is_some() || spec.client.is_some() {
        spec.workload()
    } else {
        "swelkie"
    }
}

/// Executes a single run, reports its result, and shrinks it if requested. Returns the exit status.
fn run_once(
    arguments: &TestArguments,
    test: &TestCase,
    save: &SaveFlag,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let baseline_file = save.open((!test.spec.no_store()).then(|| test.spec.store()))?;
    let spec = &test.spec_with_seed(test.spec.seed().0);
    let name = name(spec);
    let mut report = match execute(spec, &test.harness, arguments.runner.quiet) {
        Ok(report) => report,
        Err(error) => {
            // A run that could not be executed still appears in the CI reports.
            let class = ci::class_name(name, &spec.target());
            reporter.add([Case::not_run(
                name,
                class,
                spec.seed().0,
                error_message(&error),
            )]);
            reporter.finish(exit_status(&error));
            return Err(error);
        }
    };

    // Shrinking repeats the run without its baseline, so it needs a failure of the run itself.
    let should_shrink = arguments.runner.shrink && report.exit_status == ExitStatus::Failure;
    if let Err(error) = suite::judge_only_run(test, &mut report) {
        terminal::warn(&error.to_string());
    }
    let has_input_files = arguments.runner.json && suite::embed_input_files(&mut report);
    if (report.baseline.is_some() || has_input_files)
        && let Err(error) = Store::reopen(report.run.directory.clone()).write_results(&report)
    {
        terminal::warn(&error.to_string());
    }

    if let Some(changes) = &report.baseline {
        reporter.overview = overview(changes);
    }

    let status = report.exit_status;
    let directory = report.run.directory.clone();
    let case = Case::from_report(name, report.clone());
    reporter.add([case.clone()]);
    postpone_html(report, harness);
    print_maelstrom_results(case.report(), arguments, harness)?;
    print_report(&case, arguments, reporter)?;
    announce_results_file(directory.as_deref(), arguments, harness)?;
    reporter.finish(status);
    signals::render_postponed();
    if let (Some(file), Some(report)) = (&baseline_file, case.report()) {
        baseline::save(file, Baseline::of_run(test, report), &arguments.runner)?;
    }

    match directory {
        Some(directory) if should_shrink => {
            shrink::shrink_after_run(&directory, status, arguments.runner.jobs, harness)
        }
        _ => Ok(status),
    }
}

/// Executes a run, and shows its progress. Leaves the HTML report to the caller.
pub(crate) fn execute(spec: &RunSpec, harness: &Harness, quiet: bool) -> Result<Report> {
    let plan = Plan::with_harness(spec, harness)?;
    environment::warn_about_dropped([spec], harness);
    let mut progress = RunProgress::new(plan.spec(), quiet, Signals::install()?);
    let result = plan.run_to_verdict(&mut progress);
    progress.clear();
    Ok(result?)
}

/// Formats the summary of a run for stdout.
pub(crate) fn format_summary(report: &Report) -> String {
    let width = terminal::stdout_width().unwrap_or(usize::MAX);
    wrapped_summary(report, terminal::color_on_stdout(), width, Detail::Brief)
}

fn print_report(case: &Case, arguments: &TestArguments, reporter: &Reporter) -> Result<()> {
    let Some(report) = case.report() else {
        return Ok(());
    };
    if arguments.runner.json {
        let json = serde_json::to_string_pretty(report)?;
        print(&format!("{}\n", ci::escape_json_for_log(&json)))?;
    } else if arguments.runner.quiet && report.exit_status == ExitStatus::Success {
        terminal::warn_all(&Warnings::from_report(report).lines());
    } else {
        print(&reporter.fold_output(case, &format_summary(report)))?;
    }
    Ok(())
}
