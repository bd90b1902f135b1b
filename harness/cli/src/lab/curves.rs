//! Runs the searches of `swelkie lab threshold --bin`, and reports their results. Each search
//! measures a curve: how reliably the user's program reaches all nodes at different settings of a
//! parameter.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::SystemTime;

use anyhow::{Result, anyhow};
use itertools::Itertools as _;
use swelkie::{ExitStatus, Seed};
use swelkie_lab::curve::{self, Curve, CurveError};
use swelkie_lab::experiment::html;
use swelkie_lab::runner::Control;
use swelkie_report::page::{Badge, Page, PageKind};
use swelkie_report::parts::Fact;
use swelkie_report::summary::safe;
use swelkie_store::paths::create_numbered_directory;
use swelkie_store::regular_file;

use super::program::{self, NodeProgram, WatchedProgram};
use super::progress::ExperimentProgress;
use super::{RunFlags, execute, results};
use crate::error::usage_error;
use crate::{cores, print};

/// Measures `curves` in sequence, and stores them in a new directory whose name starts with `name`.
/// Whatever ends the search, the finished runs are reported. Returns the exit status.
#[expect(clippy::disallowed_methods, reason = "records the start time")]
pub(super) fn run(
    mut curves: Vec<Curve>,
    program: &NodeProgram,
    seed: Seed,
    name: &str,
    flags: &RunFlags,
) -> Result<ExitStatus> {
    let started = SystemTime::now();
    let signals = execute::start(flags)?;
    let directory = &create_directory(&flags.common.out, name)?;
    let progress = ExperimentProgress::new(curves.len(), flags.common.quiet);
    let control = Control {
        jobs: flags.jobs.unwrap_or_else(cores),
        stop: signals.flag(),
        progress: &|trials| progress.add_trials(trials),
    };
    let outcome = measure(&mut curves, program, seed, directory, control, &progress);
    drop(progress);

    let is_finished = curves.iter().all(Curve::is_finished);
    let finished = curves.iter().filter(|curve| curve.is_finished()).count();
    let total = curves.len();
    curves.retain(|curve| !curve.is_empty());

    let mut reported = Ok(());
    if curves.is_empty() {
        // This removes only an empty directory.
        let _ = fs::remove_dir(directory);
    } else {
        let commands: Vec<String> = curves
            .iter()
            .filter(|curve| curve.is_finished())
            .filter_map(|curve| Some(program.compare_command(&curve.rematch()?, curve.cell())))
            .collect();
        let summary = format_summary(&curves, &commands, directory);
        if !flags.common.quiet {
            print(&summary)?;
        }

        let mut facts = vec![Fact::new("seed", seed.0)];
        for command in &commands {
            facts.push(Fact::command("compare", command));
        }
        let (body, charts) = html::render_curves(&curves);
        let page = Page {
            attachments: super::results::attach(charts),
            kind: PageKind::Experiment,
            badge: (!is_finished).then_some(Badge::Incomplete),
            subject: format!("The settings of {program} that reach all nodes"),
            headline: curves.iter().map(Curve::answer).join("\n"),
            facts,
            body,
        };
        let status = match &outcome {
            Ok(()) if is_finished => ExitStatus::Success,
            _ => signals.exit_status().unwrap_or(ExitStatus::Inconclusive),
        };
        reported = page.save(directory, &summary, status, started);
    }
    // Return the error from measuring first, because it has ended the search.
    outcome?;
    reported.map_err(usage_error)?;

    match signals.exit_status() {
        Some(status) if !is_finished => {
            eprintln!("interrupted: {finished} of {total} searches have finished");
            Ok(status)
        }
        _ => Ok(ExitStatus::Success),
    }
}

/// Creates the directory of a search. Earlier searches keep theirs, because the same command gives
/// other results once the user has edited the program.
fn create_directory(out: &Path, name: &str) -> Result<PathBuf> {
    // Keep only the kind of the error, because its own message would suggest `--store`.
    create_numbered_directory(out, name).map_err(|error| {
        usage_error(anyhow!(
            "cannot store results in {}: {}\nhelp: choose another directory with --out",
            out.display(),
            error.kind()
        ))
    })
}

fn measure(
    curves: &mut [Curve],
    program: &NodeProgram,
    seed: Seed,
    directory: &Path,
    control: Control,
    progress: &ExperimentProgress,
) -> Result<()> {
    let program = WatchedProgram { program, progress };
    for index in 0..curves.len() {
        progress.start_task(index);
        if curves.len() > 1 && !control.stop.load(Ordering::Relaxed) {
            progress.print(&format!("{}:", curves[index].heading()));
        }
        while !curves[index].is_finished() && !control.stop.load(Ordering::Relaxed) {
            if let Some(runs) = curves[index].next_runs() {
                progress.show_status(index, &safe(&runs));
            }
            let step = curves[index].advance(&program, seed, control);
            // Store each result before printing it, so that not even SIGKILL loses a printed
            // result.
            if !curves[index].is_empty() {
                store(curves, directory)?;
            }
            match step {
                Ok(Some(line)) => progress.print(&safe(&line)),
                Ok(None) => {}
                // Unwrap the inner error, because its type decides how it is reported.
                Err(CurveError::Cell(error)) => return Err(error.into()),
                Err(CurveError::Program(error)) => return Err(program::unbox(error)),
            }
        }
        if !curves[index].is_empty() {
            progress.print("");
        }
    }
    Ok(())
}

/// Replaces `settings.csv` atomically.
fn store(curves: &[Curve], directory: &Path) -> Result<()> {
    let mut csv = Vec::new();
    curve::write_csv(curves, &mut csv)?;
    let path = directory.join("settings.csv");
    regular_file::replace(&path, csv)
        .map_err(|error| usage_error(anyhow!("cannot write {}: {error}", path.display())))
}

/// Formats the measurements, and then the answers, which come last so that they stay on the screen.
fn format_summary(curves: &[Curve], commands: &[String], directory: &Path) -> String {
    let mut out = results::summary_writer();
    for curve in curves {
        out.line(&format!("{}:", curve.heading()));
        results::write_table(&mut out, &curve.table());
        for paragraphs in [curve.notes(), curve.remarks()] {
            if !paragraphs.is_empty() {
                out.blank_line();
            }
            for paragraph in paragraphs {
                out.wrapped(&safe(&paragraph), 2);
            }
        }
        out.blank_line();
    }

    results::write_page_path(&mut out, directory);
    if let ([_], [command]) = (curves, commands) {
        out.line("To see your node beside a built-in strategy under the same conditions, run:");
        out.line(&safe(command));
    }

    out.blank_line();
    for sentence in curves.iter().map(Curve::answer) {
        out.wrapped(&safe(&sentence), 2);
    }
    out.into_text()
}
