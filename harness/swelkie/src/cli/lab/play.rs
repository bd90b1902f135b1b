//! Playing experiments: what is known already is taken from the store, the rest is played and
//! written down piece by piece.

use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use swelkie_lab::cell::CellError;
use swelkie_lab::result::{self, CellResult};
use swelkie_lab::runner::{self, Control};
use swelkie_protocol::Seed;
use swelkie_protocol::units::short_duration;

use super::conclude::{ExperimentResults, conclude};
use super::progress::ExperimentProgress;
use super::{ExperimentFlags, PlayFlags, usage};
use crate::cli::{Failure, Signals, print};
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::store::{Record, ResultStore};
use swelkie_lab::experiment::table::Table;

const INTERRUPTED: u8 = 130;

/// Plays experiments one after the other. Returns the exit status.
#[expect(clippy::disallowed_methods, reason = "says how long each took")]
pub fn all(experiments: Vec<Experiment>, how: &PlayFlags) -> Result<u8, Failure> {
    if how.jobs == Some(0) {
        let text = "--jobs 0: expected at least 1 thread".to_owned();
        return Err(Failure::Usage(text));
    }
    let signals = Signals::install()?;
    let several = experiments.len() > 1;
    let heads = ["experiment", "agree", "missed", "undecided", "took"];
    let mut summary = Table {
        heads: heads.map(str::to_owned).to_vec(),
        rows: Vec::new(),
        texts: 1,
    };
    let mut worst = 0;
    for experiment in experiments {
        let (start, name) = (Instant::now(), experiment.name.clone());
        let (status, results) = one(experiment, how, signals.flag())?;
        let mut row = vec![name];
        row.extend(results.counts().map(|count| count.to_string()));
        row.push(short_duration(start.elapsed()));
        summary.rows.push(row);
        worst = worse(worst, status);
        if status == INTERRUPTED {
            break;
        }
    }
    if several && !how.what.quiet {
        print(&format!("\n{summary}\n"))?;
    }
    Ok(worst)
}

/// The exit status that says more: interrupted, missed, undecided, done.
pub fn worse(one: u8, other: u8) -> u8 {
    let order = [0, 2, 1, INTERRUPTED];
    let rank = |status: &u8| order.iter().position(|known| known == status);
    [one, other].into_iter().max_by_key(rank).unwrap_or(one)
}

/// Makes an experiment what was asked for.
pub fn prepare(experiment: &mut Experiment, what: &ExperimentFlags) {
    if let Some(seed) = what.seed {
        experiment.seed = Seed(seed);
    }
    experiment.prepare(what.full);
}

fn one(
    mut experiment: Experiment,
    how: &PlayFlags,
    stop: &AtomicBool,
) -> Result<(u8, ExperimentResults), Failure> {
    prepare(&mut experiment, &how.what);
    let mut directory = how.what.out.join(&experiment.name);
    if let Some(shard) = how.shard {
        directory = directory.join(shard.directory());
        if !experiment.searches.is_empty() {
            let name = &experiment.name;
            eprintln!("{name}: thresholds are not shared out to parts; play them without --shard");
        }
        experiment.searches.clear();
        experiment.cells = shard.own(std::mem::take(&mut experiment.cells));
        // Targets are judged when all parts are together, so that no batch system takes a missed
        // target for a part that failed.
        let expected = experiment.cells.iter_mut().map(|cell| &mut cell.expect);
        expected.for_each(Vec::clear);
        experiment.title += &format!(": part {shard}");
    }
    let pieces = experiment.cells.len() + experiment.searches.len();
    let progress = ExperimentProgress::new(pieces, how.what.quiet);
    let cores = || std::thread::available_parallelism().map_or(1, usize::from);
    let control = Control {
        jobs: how.jobs.unwrap_or_else(cores),
        stop,
        progress: &|trials| progress.more(trials),
    };
    let cells = pieces_of(
        &experiment.cells,
        &directory,
        how.anew,
        |cell| result::key(cell, experiment.seed, experiment.trials),
        |at, cell| {
            progress.begin(at);
            runner::play(cell, experiment.seed, experiment.trials, control)
        },
    )?;
    // Labels and targets are those of the file as it is now.
    let with = cells.into_iter().zip(&experiment.cells);
    let cells = with.map(|(known, cell)| CellResult::new(cell, experiment.seed, known.measures));
    let thresholds = pieces_of(
        &experiment.searches,
        &directory,
        how.anew,
        |search| search.key(experiment.seed),
        |at, search| {
            progress.begin(experiment.cells.len() + at);
            search.run(experiment.seed, control)
        },
    )?;
    progress.clear();
    let results = ExperimentResults {
        cells: cells.collect(),
        thresholds,
    };
    let done = results.cells.len() + results.thresholds.len();
    let status = conclude(&experiment, &results, &how.what, &directory)?;
    if done < pieces {
        eprintln!(
            "interrupted: {done} of {pieces} are done and kept; the same command goes on from there"
        );
        return Ok((INTERRUPTED, results));
    }
    if let Some(shard) = how.shard.filter(|_| !how.what.quiet) {
        eprintln!("part {shard} is done; `swelkie lab merge` puts all parts together");
    }
    Ok((status, results))
}

/// What came of each piece, up to the one that was interrupted: known already, or played now and
/// written down.
fn pieces_of<P, R: Record + Clone>(
    pieces: &[P],
    directory: &Path,
    anew: bool,
    key: impl Fn(&P) -> String,
    play: impl Fn(usize, &P) -> Result<Option<R>, CellError>,
) -> Result<Vec<R>, Failure> {
    let mut results = Vec::new();
    if pieces.is_empty() {
        return Ok(results);
    }
    let file = directory.join(R::FILE);
    if anew && file.exists() {
        std::fs::remove_file(file)?;
    }
    let store = ResultStore::<R>::open(directory);
    let mut store = store.map_err(|error| Failure::Usage(error.to_string()))?;
    for (at, piece) in pieces.iter().enumerate() {
        if let Some(known) = store.find(&key(piece)) {
            results.push(known.clone());
            continue;
        }
        let Some(result) = play(at, piece).map_err(usage)? else {
            break;
        };
        store.write(&result)?;
        results.push(result);
    }
    Ok(results)
}
