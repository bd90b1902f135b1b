//! `swelkie shrink`: minimizes a failing run, and prints a command that reproduces the result.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use swelkie::search::{self, SearchOptions, ShrinkError, Shrunk};
use swelkie::{ExitStatus, Harness, RunError};
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_spec::parse;
use swelkie_store::archive::Archive;
use swelkie_store::paths::relative_to_current_dir;

use crate::error::usage_error;
use crate::runs::{self, RunSelector};
use crate::search::{SearchProgress, regression_command};
use crate::signals::Signals;
use crate::{environment, print, terminal, test};

/// The text at the end of `swelkie shrink --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie shrink
  swelkie shrink broadcast/2026-11-22T12-18-54-1 --budget 5m

Swelkie tries smaller and smaller runs, and keeps the smallest that still fails for the same reason.
If the run was live, Swelkie first tries to repeat the failure in simulation, which is faster. The
small run explains the failure. The original run is saved as a test, in the file regression.toml in
its directory. You can commit that file, and run it with `swelkie suite`. If you shrink a small run
further, you get no new test.

Exit status: 1 the failure was reproduced, 254 it was not, 255 Swelkie failed, 130 or 143
interrupted.";

/// The arguments of `swelkie shrink`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ShrinkArguments {
    #[command(flatten)]
    selection: RunSelector,
    /// Limit the time spent shrinking; a bare number means seconds [default: as long as it
    /// makes progress, up to 5m]
    #[arg(long, value_name = "TIME", value_parser = parse::positive_seconds)]
    budget: Option<Duration>,
    /// Execute N runs in parallel [default: one per core, or three if they are live]
    #[arg(long, short = 'j', value_name = "N")]
    #[arg(allow_negative_numbers = true, value_parser = parse::jobs)]
    jobs: Option<usize>,
}

/// Shrinks the selected run. Returns the exit status.
pub(crate) fn run(arguments: &ShrinkArguments, harness: &Harness) -> Result<ExitStatus> {
    let options = SearchOptions {
        budget: arguments.budget,
        jobs: arguments.jobs,
    };
    keep_failure(shrink(&arguments.selection.open()?, &options, harness))
}

/// Shrinks a run that has just been shown. Returns `status` unless shrinking is interrupted.
pub(crate) fn shrink_after_run(
    directory: &Path,
    status: ExitStatus,
    jobs: Option<usize>,
    harness: &Harness,
) -> Result<ExitStatus> {
    print("\n")?;
    let options = SearchOptions { budget: None, jobs };
    match keep_failure(shrink(&runs::open_run(directory)?, &options, harness))? {
        interrupted @ ExitStatus::Interrupted { .. } => Ok(interrupted),
        _ => Ok(status),
    }
}

/// Reports a change of the program, which ends the shrinking, with the status of the run that has
/// failed before.
fn keep_failure(result: Result<ExitStatus>) -> Result<ExitStatus> {
    match result {
        Err(error) if matches!(error.downcast_ref(), Some(RunError::ProgramChanged(_))) => {
            terminal::print_error(&error.to_string());
            Ok(ExitStatus::Failure)
        }
        result => result,
    }
}

/// Shrinks a run, then stores and prints the minimized run.
fn shrink(run: &Archive, options: &SearchOptions, harness: &Harness) -> Result<ExitStatus> {
    let harness = &runs::restore_environment(run, harness)?;
    environment::note_shim([&swelkie::internal::stored_spec(run)]);
    let signals = Signals::install()?;
    let progress = SearchProgress::new(false, &signals);
    let result = search::shrink(run, harness, options, &progress);
    progress.clear();

    let shrunk = match result {
        Ok(shrunk) => shrunk,
        Err(ShrinkError::Interrupted(signal)) => {
            print("Interrupted before a smaller run was found.\n")?;
            return Ok(ExitStatus::interrupted(signal));
        }
        Err(ShrinkError::Aborted { error, shrunk }) => {
            print(&format!("{shrunk}\n\n"))?;
            print_commands(&shrunk, harness)?;
            return Err(error.into());
        }
        Err(ShrinkError::Run(error)) => return Err(error.into()),
        Err(error) => return Err(usage_error(error)),
    };
    // Name the cause that was shrunk. The summary of the minimized run may start with another
    // cause. For example, the minimized run may lose a value, whereas the original run stopped
    // before that could be detected.
    print(&format!("{}: {shrunk}\n\n", safe(&shrunk.cause)))?;
    if let Some(status) = signals.exit_status() {
        print("Interrupted.\n")?;
        print_commands(&shrunk, harness)?;
        return Ok(status);
    }

    // The regression test is named even if the minimized run cannot be stored.
    let shown = show_minimized(&shrunk, run, harness);
    print_regression_command(&shrunk, harness)?;
    if let Some(status) = signals.exit_status() {
        return Ok(status);
    }
    shown?;
    Ok(ExitStatus::Failure)
}

/// Stores the minimized run, and prints its summary. If its failure is not confirmed, points to the
/// `original` run instead.
fn show_minimized(shrunk: &Shrunk, original: &Archive, harness: &Harness) -> Result<()> {
    environment::warn_about_dropped([&shrunk.spec], harness);
    if let Some(report) = shrunk.store(harness)? {
        return Ok(print(&test::format_summary(&report))?);
    }

    print("The small run is not shown, because there was no time to confirm that it fails.\n")?;
    let directory = quote(relative_to_current_dir(&original.directory));
    let show = format!("{} show {directory}", harness.program_name());
    print_command("original", &show)?;
    print_command("reproduce", &shrunk.save_command(harness)?)
}

/// Prints the commands for the smallest run so far, which is not stored, and for the regression test.
fn print_commands(shrunk: &Shrunk, harness: &Harness) -> Result<()> {
    // Leave out the first command if its files cannot be stored. A full disk may be the very reason
    // why shrinking has stopped.
    if let Ok(command) = shrunk.save_command(harness) {
        print_command("reproduce", &command)?;
    }
    print_regression_command(shrunk, harness)
}

/// Prints the command for the regression test. If the small run was live, also warns that its own
/// command, which comes before this one, is less reliable.
fn print_regression_command(shrunk: &Shrunk, harness: &Harness) -> Result<()> {
    if let Some(file) = &shrunk.regression_test {
        print_command("regression", &regression_command(harness, file))?;
    }
    if shrunk.spec.sim() {
        return Ok(());
    }

    let mut out = terminal::summary_writer(terminal::color_on_stdout());
    out.fact(
        "note",
        "The small run was live, so its `reproduce` command may pass by chance.",
    );
    if shrunk.regression_test.is_some() {
        out.fact(
            "",
            "The regression test repeats the original run, at its full size.",
        );
    }
    print(&out.into_text())?;
    Ok(())
}

fn print_command(label: &str, command: &str) -> Result<()> {
    let mut out = terminal::summary_writer(terminal::color_on_stdout());
    out.fact_unwrapped(label, &safe(command));
    print(&out.into_text())?;
    Ok(())
}
