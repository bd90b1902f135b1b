//! `swelkie test`: plans a run, executes it, and prints its summary.

use std::ffi::{OsStr, OsString};
use std::hash::{BuildHasher as _, RandomState};

use anyhow::Result;
use swelkie::ExitStatus;
use swelkie_report::ci::{self, Case};
use swelkie_report::export::maelstrom::verdict_line;
use swelkie_report::summary::{Detail, wrapped_summary};
use swelkie_report::warnings::Warnings;
use swelkie_store::report::Report;
use swelkie_store::store;

use super::arguments::{TestArguments, default_store};
use super::error::error_message;
use super::progress::RunProgress;
use super::reporter::Reporter;
use super::signals::Signals;
use super::test_options::{TestOptions, value};
use super::{maelstrom, print, shrink, sweep, terminal};
use swelkie::plan::Plan;

/// The text at the end of `swelkie test --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie test -w broadcast --bin ./my-node --time-limit 20 --latency 100 --nemesis partition,kill
  swelkie test -w broadcast --builtin flood --sim --nemesis partition --test-count 100
  swelkie test -w g-set --bin ./my_node.py --faults faults.toml -- --verbose

Exit status: 0 valid, 1 invalid, 2 unknown, 254 usage error, 255 internal error, 130 or 143 interrupted.";

/// Executes a single run or a sweep. Returns the exit status.
pub(crate) fn run(arguments: &TestArguments, command: &[OsString]) -> Result<ExitStatus> {
    let seed = arguments.runner.base_seed(value(&arguments.options.seed))?;
    arguments
        .maelstrom
        .warnings
        .iter()
        .for_each(|warning| terminal::warn(warning));
    let program = &command[0];
    let result = match arguments.sweep_seeds(seed) {
        Some(seeds) => sweep::run(arguments, seeds, program),
        None if arguments.runner.dry_run => {
            let plan = plan(&arguments.options, program, seed)?;
            print(&super::plan::format_plan(&plan))?;
            Ok(ExitStatus::Success)
        }
        None => run_once(arguments, program, seed),
    };
    let is_alias = maelstrom::is_alias(program) && !arguments.runner.dry_run;
    if is_alias
        && arguments.options.no_store.is_none()
        && matches!(
            result,
            Err(_) | Ok(ExitStatus::Usage | ExitStatus::Internal)
        )
    {
        // A script must not read an earlier run's verdict as the verdict of this command.
        let root = value(&arguments.options.store).unwrap_or_else(|| default_store().into());
        store::unlink(&root, &arguments.options.workload_name());
    }
    let status = result?;
    if is_alias && !arguments.runner.json {
        print(verdict_line(status))?;
    }
    Ok(status)
}

fn run_once(arguments: &TestArguments, program: &OsStr, seed: u64) -> Result<ExitStatus> {
    let workload = &arguments.options.workload_name();
    let mut reporter = Reporter::new(&arguments.runner, workload)?;
    let mut directory = None;
    let result =
        plan(&arguments.options, program, seed).and_then(|plan| run_with_progress(plan, arguments));
    let status = match result {
        Ok(report) => {
            let status = report.exit_status;
            directory = (report.run.directory.clone()).filter(|_| arguments.runner.shrink);
            let case = Case::from_report(workload, report);
            let printed = print_report(&case, arguments, &reporter);
            reporter.add(case);
            printed.map(|()| status)
        }
        Err(error) => {
            let class = ci::class_name(workload, &arguments.options.target_name());
            reporter.add(Case::not_run(workload, class, seed, error_message(&error)));
            Err(error)
        }
    };
    reporter.finish();
    if let (Ok(ExitStatus::Failure), Some(directory)) = (&status, &directory) {
        return shrink::shrink_after_run(directory, ExitStatus::Failure);
    }
    status
}

/// Plans a single run of `swelkie test`.
pub(crate) fn plan(test: &TestOptions, program: &OsStr, seed: u64) -> Result<Plan> {
    let mut options = test.resolve(seed)?;
    options.command = test.command_with_stored_inputs(program, &options)(seed);
    options.maelstrom_files = maelstrom::is_alias(program);
    Ok(options.plan()?)
}

fn run_with_progress(plan: Plan, arguments: &TestArguments) -> Result<Report> {
    let mut progress = RunProgress::new(&plan, arguments.runner.quiet, Signals::install()?);
    let result = plan.run(&mut progress);
    progress.clear();
    Ok(result?)
}

fn print_report(case: &Case, arguments: &TestArguments, reporter: &Reporter) -> Result<()> {
    let Some(report) = case.report() else {
        return Ok(());
    };
    let color = terminal::color_on_stdout();
    let width = terminal::stdout_width().unwrap_or(usize::MAX);
    let is_valid = report.exit_status == ExitStatus::Success;
    if arguments.runner.json {
        let json = serde_json::to_string_pretty(report)?;
        print(&format!("{}\n", ci::escape_json_for_log(&json)))?;
    } else if is_valid && arguments.runner.quiet {
        terminal::warn_all(&Warnings::from_report(report).lines());
    } else {
        print(&reporter.fold_output(
            case,
            &wrapped_summary(report, color, width, Detail::Abridged),
        ))?;
    }
    Ok(())
}

/// Returns a random seed that is short enough to type.
pub(crate) fn random_seed() -> u64 {
    RandomState::new().hash_one("seed") % 1_000_000_000
}
