//! Runs experiments. Stored results are reused, and each new result is stored as soon as it is
//! complete, so that an interrupted experiment can be resumed. An experiment consists of cells,
//! which are combinations of its settings, and of searches for the threshold of a parameter.

use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::Result;
use swelkie::shards::Shard;
use swelkie::{ExitStatus, Harness};
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shard;
use swelkie_lab::experiment::store::{Record, ResultStore};
use swelkie_lab::experiment::table::Table;
use swelkie_lab::result::{self, CellResult};
use swelkie_lab::runner::{self, Control};
use swelkie_lab::threshold::{Outcome, Threshold};
use swelkie_protocol::Seed;
use swelkie_protocol::units::short_duration;
use swelkie_report::summary::safe;
use swelkie_spec::parse::MAX_JOBS;

use super::progress::ExperimentProgress;
use super::results::{ExperimentResults, ResultFiles, report_results, task_count};
use super::shards::RunningShard;
use super::{ExperimentFlags, RunFlags};
use crate::error::{bail_usage, usage_error};
use crate::{Signals, cores, print, terminal};

/// The status of an interrupted experiment, until [`run_all`] looks up which signal arrived.
const INTERRUPTED: ExitStatus = ExitStatus::Interrupted {
    signal: libc::SIGINT as u8,
};

/// Checks `flags`, and installs the signal handlers.
pub(super) fn start(flags: &RunFlags) -> Result<Signals> {
    if let Some(jobs) = flags.jobs
        && !(1..=MAX_JOBS).contains(&jobs)
    {
        bail_usage!("--jobs {jobs}: expected from 1 to {MAX_JOBS} threads");
    }
    let signals = Signals::install()?;
    if !swelkie_lab::IS_OPTIMIZED && !flags.common.quiet {
        terminal::note_unoptimized();
    }
    Ok(signals)
}

/// Runs the experiments in sequence. Returns the exit status.
#[expect(clippy::disallowed_methods, reason = "reports the wall time")]
pub(crate) fn run_all(
    experiments: Vec<Experiment>,
    flags: &RunFlags,
    harness: &Harness,
) -> Result<ExitStatus> {
    let signals = start(flags)?;

    // Check all files first, so that a refusal does not come after the work on other experiments.
    let files: Vec<ResultFiles> = experiments
        .iter()
        .map(|experiment| result_files(experiment, flags))
        .collect::<Result<_>>()?;

    let has_several = experiments.len() > 1;
    let mut summary_rows = Vec::new();
    let mut worst = ExitStatus::Success;
    for (mut experiment, files) in experiments.into_iter().zip(&files) {
        if has_several && !flags.common.quiet {
            let separator = if summary_rows.is_empty() { "" } else { "\n" };
            print(&format!("{separator}# {}\n", safe(&experiment.name)))?;
        }
        let start = Instant::now();
        let (status, results) =
            run_experiment(&mut experiment, flags, files, harness, signals.flag())?;
        summary_rows.push(summary_row(experiment.name, &results, start.elapsed()));
        if status == INTERRUPTED {
            worst = signals.exit_status().unwrap_or(status);
            break;
        }
        worst = worst.max(status);
    }

    if has_several && !flags.common.quiet {
        print(&format!("\n{}\n", format_summary(summary_rows)))?;
    }
    Ok(worst)
}

fn result_files(experiment: &Experiment, flags: &RunFlags) -> Result<ResultFiles> {
    let mut directory = flags.common.out.join(&experiment.name);
    if let Some(shard) = flags.shard {
        directory.push(shard.directory());
    }
    ResultFiles::new(&directory, &flags.common.out, "--out")
}

/// Returns the row of one experiment for [`format_summary`].
fn summary_row(name: String, results: &ExperimentResults, elapsed: Duration) -> Vec<String> {
    let counts = results.counts();
    vec![
        name,
        counts.agree.to_string(),
        counts.disagree.to_string(),
        counts.inconclusive.to_string(),
        short_duration(elapsed),
    ]
}

/// Formats the table that summarizes several experiments.
fn format_summary(rows: Vec<Vec<String>>) -> String {
    let headers = ["experiment", "agree", "disagree", "inconclusive", "time"];
    let table = Table {
        headers: headers.map(str::to_owned).to_vec(),
        rows,
        text_columns: 1,
    };
    table.render(terminal::stdout_width())
}

/// Applies `--seed`, `--metrics` and `--full` to an experiment.
fn prepare(experiment: &mut Experiment, flags: &ExperimentFlags) {
    if let Some(seed) = flags.seed {
        experiment.seed = Seed(seed);
    }
    if !flags.metrics.is_empty() {
        experiment.metrics.clone_from(&flags.metrics);
    }
    experiment.prepare(flags.full);
}

/// Runs one experiment, or its selected shard, and reports the results.
fn run_experiment(
    experiment: &mut Experiment,
    flags: &RunFlags,
    files: &ResultFiles,
    harness: &Harness,
    stop: &AtomicBool,
) -> Result<(ExitStatus, ExperimentResults)> {
    prepare(experiment, &flags.common);
    let mut running_shard = None;
    if let Some(shard) = flags.shard {
        running_shard = RunningShard::start(experiment, shard, &files.directory)?;
        restrict_to_shard(experiment, shard);
    }

    let results = run_tasks(experiment, flags, files, stop)?;
    if let Some(running_shard) = running_shard {
        running_shard.end(&results.cells)?;
    }
    let status = report_results(experiment, &results, &flags.common, files)?;

    // Only an interrupt leaves a task without a result, because errors have returned above.
    let done = results.finished_tasks();
    let total = task_count(experiment);
    if done < total {
        eprintln!(
            "interrupted: {done} of {total} results are stored; rerun the same command to resume"
        );
        return Ok((INTERRUPTED, results));
    }
    if let Some(shard) = flags.shard
        && !flags.common.quiet
    {
        let program = harness.program_name();
        eprintln!("shard {shard} is done; combine all shards with `{program} merge`");
    }
    Ok((status, results))
}

fn restrict_to_shard(experiment: &mut Experiment, shard: Shard) {
    if !experiment.searches.is_empty() {
        let name = &experiment.name;
        eprintln!("{name}: threshold searches are not sharded; run them without --shard");
        experiment.searches.clear();
    }
    let cells = std::mem::take(&mut experiment.cells);
    experiment.cells = shard::select(cells, shard.index, shard.count);
    experiment.title += &format!(": shard {shard}");
    experiment.conclusion = None;
    experiment.note = None;

    // Expected values are checked only after merging, so that a batch system does not mistake a
    // mismatch for a failed shard.
    for cell in &mut experiment.cells {
        cell.expect.clear();
    }
}

/// Runs the cells and then the threshold searches. The results are incomplete if `stop` is set.
fn run_tasks(
    experiment: &Experiment,
    flags: &RunFlags,
    files: &ResultFiles,
    stop: &AtomicBool,
) -> Result<ExperimentResults> {
    let progress = ExperimentProgress::new(task_count(experiment), flags.common.quiet);
    let control = Control {
        jobs: flags.jobs.unwrap_or_else(cores),
        stop,
        progress: &|trials| progress.add_trials(trials),
    };

    let stored_cells = run_or_load(
        &experiment.cells,
        files,
        flags,
        &progress,
        |cell| result::key(cell, experiment.seed, experiment.trials),
        |index, cell| {
            progress.start_task(index);
            let result = runner::run_cell(cell, experiment.seed, experiment.trials, control);
            Ok(result?)
        },
    )?;
    let mut unfinished = None;
    let stored_thresholds = run_or_load(
        &experiment.searches,
        files,
        flags,
        &progress,
        |search| search.key(experiment.seed),
        |index, search| {
            let task = experiment.cells.len() + index;
            progress.start_task(task);
            let on_step = |so_far: &Threshold| {
                progress.show_status(task, &format!("{} so far: {so_far}", so_far.parameter));
            };
            match search.run(experiment.seed, control, &on_step)? {
                Outcome::Finished(threshold) => Ok(Some(threshold)),
                Outcome::Canceled(so_far) => {
                    unfinished = Some(so_far).filter(|so_far| so_far.trials() > 0);
                    Ok(None)
                }
            }
        },
    )?;

    // Pair the results with their tasks by position, which works because an interrupt omits only
    // the last results. Take only the measurements from a stored result. Take the labels and
    // expected values from the experiment, where the user may have edited them since.
    let cells = stored_cells
        .into_iter()
        .zip(&experiment.cells)
        .map(|(stored, cell)| CellResult::new(cell, experiment.seed, stored.measurements))
        .collect();
    let has_unfinished_search = unfinished.is_some();
    let thresholds = stored_thresholds
        .into_iter()
        .chain(unfinished)
        .zip(&experiment.searches)
        .map(|(stored, search)| Threshold::new(search, experiment.seed, stored.observed))
        .collect();
    Ok(ExperimentResults {
        cells,
        thresholds,
        has_unfinished_search,
        is_shard: flags.shard.is_some(),
        shard_problems: Vec::new(),
    })
}

/// Returns the result of each task, from the store if present, and otherwise by executing the task
/// and storing its result. Stops at the first task that is interrupted.
fn run_or_load<T, R: Record + Clone>(
    tasks: &[T],
    files: &ResultFiles,
    flags: &RunFlags,
    progress: &ExperimentProgress,
    key: impl Fn(&T) -> String,
    mut execute: impl FnMut(usize, &T) -> Result<Option<R>>,
) -> Result<Vec<R>> {
    // If there are no tasks of this kind, neither create nor remove the file for their results.
    if tasks.is_empty() {
        return Ok(Vec::new());
    }

    // Open the file even to discard it, because that checks that it has nothing but results.
    let mut store = ResultStore::<R>::open(&files.directory).map_err(usage_error)?;
    if flags.from_scratch {
        store.clear().map_err(usage_error)?;
    }
    if tasks.iter().any(|task| store.get(&key(task)).is_none()) {
        progress
            .suspend(|| files.keep_outdated(&store))
            .map_err(usage_error)?;
    }

    let mut results = Vec::new();
    for (index, task) in tasks.iter().enumerate() {
        if let Some(stored) = store.get(&key(task)) {
            results.push(stored.clone());
            continue;
        }
        // `None` means that the task was interrupted.
        let Some(result) = execute(index, task)? else {
            break;
        };
        store.append(&result).map_err(usage_error)?;
        results.push(result);
    }
    Ok(results)
}
