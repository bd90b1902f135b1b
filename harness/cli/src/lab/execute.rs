//! Runs experiments. Stored results are reused, and each new result is stored as soon as it is
//! complete, so that an interrupted experiment can be resumed.

use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use anyhow::Result;
use swelkie::ExitStatus;
use swelkie_lab::cell::CellError;
use swelkie_lab::result::{self, CellResult};
use swelkie_lab::runner::{self, Control};
use swelkie_protocol::Seed;
use swelkie_protocol::units::short_duration;

use super::progress::ExperimentProgress;
use super::results::{ExperimentResults, report_results};
use super::{ExperimentFlags, RunFlags};
use crate::error::{bail_usage, usage_error};
use crate::{Signals, print, terminal};
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::store::{Record, ResultStore};
use swelkie_lab::experiment::table::Table;

/// The status of an interrupted experiment, whichever signal arrived.
const INTERRUPTED: ExitStatus = ExitStatus::Interrupted {
    signal: libc::SIGINT as u8,
};

/// Runs the experiments in sequence. Returns the exit status.
#[expect(clippy::disallowed_methods, reason = "reports the wall time")]
pub(crate) fn run_all(experiments: Vec<Experiment>, flags: &RunFlags) -> Result<ExitStatus> {
    if flags.jobs == Some(0) {
        bail_usage!("--jobs 0: expected at least 1 thread");
    }
    let signals = Signals::install()?;
    if !flags.common.quiet {
        terminal::note_if_unoptimized();
    }
    let has_several = experiments.len() > 1;
    let headers = ["experiment", "agree", "disagree", "inconclusive", "time"];
    let mut summary = Table {
        headers: headers.map(str::to_owned).to_vec(),
        rows: Vec::new(),
        text_columns: 1,
    };
    let mut worst = ExitStatus::Success;
    for experiment in experiments {
        let (start, name) = (Instant::now(), experiment.name.clone());
        let (status, results) = run_experiment(experiment, flags, signals.flag())?;
        let mut row = vec![name];
        row.extend(results.counts().map(|count| count.to_string()));
        row.push(short_duration(start.elapsed()));
        summary.rows.push(row);
        worst = worst.max(status);
        if status == INTERRUPTED {
            break;
        }
    }
    if has_several && !flags.common.quiet {
        print(&format!("\n{summary}\n"))?;
    }
    Ok(worst)
}

/// Applies `--seed` and `--full` to an experiment.
pub(crate) fn prepare(experiment: &mut Experiment, flags: &ExperimentFlags) {
    if let Some(seed) = flags.seed {
        experiment.seed = Seed(seed);
    }
    experiment.prepare(flags.full);
}

fn run_experiment(
    mut experiment: Experiment,
    flags: &RunFlags,
    stop: &AtomicBool,
) -> Result<(ExitStatus, ExperimentResults)> {
    prepare(&mut experiment, &flags.common);
    let mut directory = flags.common.out.join(&experiment.name);
    if let Some(shard) = flags.shard {
        directory = directory.join(shard.directory());
        if !experiment.searches.is_empty() {
            let name = &experiment.name;
            eprintln!("{name}: threshold searches are not sharded; run them without --shard");
        }
        experiment.searches.clear();
        experiment.cells = shard.select(std::mem::take(&mut experiment.cells));
        // Expected values are checked only after merging, so that a batch system does not mistake
        // a mismatch for a failed shard.
        let expected = experiment.cells.iter_mut().map(|cell| &mut cell.expect);
        expected.for_each(Vec::clear);
        experiment.title += &format!(": shard {shard}");
    }
    let task_count = experiment.cells.len() + experiment.searches.len();
    let progress = ExperimentProgress::new(task_count, flags.common.quiet);
    let cores = || std::thread::available_parallelism().map_or(1, usize::from);
    let control = Control {
        jobs: flags.jobs.unwrap_or_else(cores),
        stop,
        progress: &|trials| progress.add_trials(trials),
    };
    let cells = run_or_load(
        &experiment.cells,
        &directory,
        flags.from_scratch,
        |cell| result::key(cell, experiment.seed, experiment.trials),
        |index, cell| {
            progress.start_task(index);
            runner::run_cell(cell, experiment.seed, experiment.trials, control)
        },
    )?;
    // Take labels and expected values from the current file, not from the stored results.
    let pairs = cells.into_iter().zip(&experiment.cells);
    let cells =
        pairs.map(|(stored, cell)| CellResult::new(cell, experiment.seed, stored.measurements));
    let thresholds = run_or_load(
        &experiment.searches,
        &directory,
        flags.from_scratch,
        |search| search.key(experiment.seed),
        |index, search| {
            progress.start_task(experiment.cells.len() + index);
            search.run(experiment.seed, control)
        },
    )?;
    progress.clear();
    let results = ExperimentResults {
        cells: cells.collect(),
        thresholds,
    };
    let done = results.cells.len() + results.thresholds.len();
    let status = report_results(&experiment, &results, &flags.common, &directory)?;
    if done < task_count {
        eprintln!(
            "interrupted: {done} of {task_count} results are stored; rerun the same command to resume"
        );
        return Ok((INTERRUPTED, results));
    }
    if let Some(shard) = flags.shard.filter(|_| !flags.common.quiet) {
        eprintln!("shard {shard} is done; combine all shards with `swelkie lab merge`");
    }
    Ok((status, results))
}

/// Returns the result of each task, from the store if present, and otherwise by executing the task
/// and storing its result. Stops at the first task that is interrupted.
fn run_or_load<P, R: Record + Clone>(
    tasks: &[P],
    directory: &Path,
    from_scratch: bool,
    key: impl Fn(&P) -> String,
    execute: impl Fn(usize, &P) -> Result<Option<R>, CellError>,
) -> Result<Vec<R>> {
    let mut results = Vec::new();
    if tasks.is_empty() {
        return Ok(results);
    }
    let file = directory.join(R::FILE);
    if from_scratch && file.exists() {
        std::fs::remove_file(file)?;
    }
    let store = ResultStore::<R>::open(directory);
    let mut store = store.map_err(usage_error)?;
    for (index, task) in tasks.iter().enumerate() {
        if let Some(stored) = store.get(&key(task)) {
            results.push(stored.clone());
            continue;
        }
        let Some(result) = execute(index, task).map_err(usage_error)? else {
            break;
        };
        store.append(&result)?;
        results.push(result);
    }
    Ok(results)
}
