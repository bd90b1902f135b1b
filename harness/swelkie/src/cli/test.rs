//! `swelkie test`: plan, run, summarise.

use std::ffi::{OsStr, OsString};
use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;

use crate::plan::Plan;
use swelkie_report::ci::{self, Case};
use swelkie_report::summary::on_screen;
use swelkie_report::warnings::Warnings;
use swelkie_store::report::Report;

use super::arguments::TestArguments;
use super::progress::Screen;
use super::reporter::Reporter;
use super::signals::Signals;
use super::test_options::{TestOptions, value};
use super::{Failure, print, screen, shrink, sweep};

/// Shown under `swelkie test --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie test -w broadcast --bin ./my-node --time-limit 20 --latency 100 --nemesis partition,kill
  swelkie test -w broadcast --builtin flood --sim --nemesis partition --test-count 100
  swelkie test -w g-set --bin ./my_node.py --faults faults.toml -- --verbose

Exit status: 0 valid, 1 invalid, 2 unknown, 254 wrong usage, 255 Swelkie failed, 130 and 143 interrupted.";

/// Runs once, or as often as was asked for. Returns the exit status.
pub fn run(arguments: &TestArguments, command: &[OsString]) -> Result<u8, Failure> {
    let seed = arguments.runner.base_seed(value(&arguments.options.seed))?;
    arguments
        .carried
        .ignored
        .iter()
        .for_each(|told| screen::warn(told));
    let program = &command[0];
    let status = match arguments.sweep_seeds(seed) {
        Some(seeds) => sweep::run(arguments, seeds, program)?,
        None if arguments.runner.dry_run => {
            let plan = plan(&arguments.options, program, seed)?;
            print(&super::plan::plan(&plan))?;
            0
        }
        None => once(arguments, program, seed)?,
    };
    if !arguments.runner.json && !arguments.runner.dry_run && is_maelstrom(command) {
        print(closing(status))?;
    }
    Ok(status)
}

fn once(arguments: &TestArguments, program: &OsStr, seed: u64) -> Result<u8, Failure> {
    let workload = &arguments.options.workload_name();
    let mut reporter = Reporter::new(&arguments.runner, workload)?;
    let mut directory = None;
    let judged = plan(&arguments.options, program, seed).and_then(|plan| watch(plan, arguments));
    let status = match judged {
        Ok(report) => {
            let status = report.exit_status;
            directory = (report.run.directory.clone()).filter(|_| arguments.runner.shrink);
            let case = Case::judged(workload, report);
            let shown = show(&case, arguments, &reporter);
            reporter.add(case);
            shown.map(|()| status)
        }
        Err(failure) => {
            let class = ci::class(workload, &arguments.options.target_name());
            reporter.add(Case::not_run(workload, class, seed, failure.to_string()));
            Err(failure)
        }
    };
    reporter.finish();
    if let (Ok(1), Some(directory)) = (&status, &directory) {
        return shrink::after(directory, 1);
    }
    status
}

/// Whether scripts took us for the reference: `ln -s swelkie maelstrom`.
fn is_maelstrom(command: &[OsString]) -> bool {
    let name = command.first().map(Path::new).and_then(Path::file_name);
    name.is_some_and(|name| name == "maelstrom")
}

/// The reference's last line, which they look for.
fn closing(status: u8) -> &'static str {
    match status {
        0 => "\nEverything looks good! ヽ(‘ー`)ノ\n",
        1 => "\nAnalysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻\n",
        2 => "\nErrors occurred during analysis, but no anomalies found. ಠ~ಠ\n",
        _ => "",
    }
}

/// Plans a single run of `swelkie test`.
pub fn plan(test: &TestOptions, program: &OsStr, seed: u64) -> Result<Plan, Failure> {
    let mut options = test.resolve(seed)?;
    options.command = test.command_with_stored_inputs(program, &options)(seed);
    options
        .plan()
        .map_err(|error| Failure::Usage(error.to_string()))
}

fn watch(plan: Plan, arguments: &TestArguments) -> Result<Report, Failure> {
    let mut screen = Screen::new(&plan, arguments.runner.quiet, Signals::install()?);
    let result = plan.run(&mut screen);
    screen.clear();
    Ok(result?)
}

fn show(case: &Case, arguments: &TestArguments, reporter: &Reporter) -> Result<(), Failure> {
    let Some(report) = case.report() else {
        return Ok(());
    };
    let color = screen::color_on_stdout();
    let width = screen::width_of_stdout().unwrap_or(usize::MAX);
    let valid = report.exit_status == 0;
    if arguments.runner.json {
        let json = serde_json::to_string_pretty(report)
            .map_err(|error| Failure::Ours(error.to_string()))?;
        print(&format!("{}\n", ci::inert_json(&json)))?;
    } else if valid && arguments.runner.quiet {
        screen::warn_all(&Warnings::of(report).lines());
    } else {
        print(&reporter.folded(case, &on_screen(report, color, width, false)))?;
    }
    Ok(())
}

/// A seed from the system's randomness, short enough to type.
pub fn drawn_seed() -> u64 {
    RandomState::new().hash_one("seed") % 1_000_000_000
}
