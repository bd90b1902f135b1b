//! Runs trials in parallel.
//!
//! Each trial's seed is derived from the cell's key and the trial number, and sums are exact.
//! Results therefore do not depend on the number or speed of threads.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::{panic, thread};

use swelkie_protocol::Seed;

use super::Cluster;
use super::cell::{Cell, CellError};
use super::measure::Measurements;
use super::result::CellResult;

/// The number of trials per cell that also measure hops, bytes and load.
const DETAILED_TRIALS: u64 = 256;

/// A cell is abandoned if this many initial trials all end in a message storm.
const STORM_PROBE_TRIALS: u64 = 3;

/// The parallelism, cancellation flag and progress callback of a run.
#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// The number of threads. At least 1.
    pub jobs: usize,
    /// Cancels the run when set.
    pub stop: &'a AtomicBool,
    /// Called with the number of trials in each batch, when the batch starts.
    pub progress: &'a (dyn Fn(u64) + Sync),
}

/// Runs `trial_count` trials of a cell. Returns `None` if the run was canceled.
///
/// # Errors
/// Returns an error if a trial's topology or faults do not fit the cluster, or if the first trials
/// all end in a message storm.
pub fn run_cell(
    cell: &Cell,
    seed: Seed,
    trial_count: u64,
    control: Control,
) -> Result<Option<CellResult>, CellError> {
    let probe_count = STORM_PROBE_TRIALS.min(trial_count);
    let run_range = |range| run_trials(cell, seed, range, DETAILED_TRIALS, control);
    let Some(mut measurements) = run_range(0..probe_count)? else {
        return Ok(None);
    };
    if measurements.storms == probe_count {
        return Err(CellError::MessageStorm {
            strategy: cell.strategy.clone(),
            nodes: cell.nodes,
        });
    }
    let Some(rest) = run_range(probe_count..trial_count)? else {
        return Ok(None);
    };
    measurements.merge(&rest);
    Ok(Some(CellResult::new(cell, seed, measurements)))
}

/// Runs a range of trials of a cell. Returns `None` if the run was canceled.
///
/// Trials numbered below `detailed` also measure hops, bytes and load.
///
/// # Errors
/// Returns an error if a trial's topology or faults do not fit the cluster.
pub fn run_trials(
    cell: &Cell,
    seed: Seed,
    trials: Range<u64>,
    detailed: u64,
    control: Control,
) -> Result<Option<Measurements>, CellError> {
    let seed = seed.child(&cell.key());
    let count = trials.end - trials.start;
    let batch_size = (count / 8 / control.jobs as u64).clamp(1, 8192);
    let next = AtomicU64::new(trials.start);
    let work = || -> Result<Option<Measurements>, CellError> {
        let mut sum = Measurements::default();
        while !control.stop.load(Ordering::Relaxed) {
            let first = next.fetch_add(batch_size, Ordering::Relaxed);
            if first >= trials.end {
                return Ok(Some(sum));
            }
            let chunk = first..trials.end.min(first + batch_size);
            (control.progress)(chunk.end - chunk.start);
            sum.merge(&run_sequentially(cell, seed, chunk, detailed)?);
        }
        Ok(None)
    };
    thread::scope(|scope| {
        // If a thread cannot be spawned, the remaining threads do its work.
        let spawn = |_| thread::Builder::new().spawn_scoped(scope, work).ok();
        let workers: Vec<_> = (1..count.min(control.jobs as u64))
            .map_while(spawn)
            .collect();
        let mut sum = work()?;
        for worker in workers {
            let partial = worker
                .join()
                .unwrap_or_else(|payload| panic::resume_unwind(payload))?;
            match (&mut sum, partial) {
                (Some(sum), Some(partial)) => sum.merge(&partial),
                _ => return Ok(None),
            }
        }
        Ok(sum)
    })
}

fn run_sequentially(
    cell: &Cell,
    seed: Seed,
    trials: Range<u64>,
    detailed: u64,
) -> Result<Measurements, CellError> {
    let mut measurements = Measurements::default();
    // The previous cluster, which is reused if the next trial has the same conditions.
    let mut last: Option<(bool, Cluster)> = None;
    for trial in trials {
        let (seed, detailed) = (seed.child(&trial.to_string()), trial < detailed);
        let reusable =
            last.take_if(|(was_detailed, _)| *was_detailed == detailed && !cell.is_random());
        let mut cluster = match reusable {
            Some((_, cluster)) => cluster,
            None => Cluster::new(&cell.strategy, &cell.conditions(seed, detailed)?)?,
        };
        measurements.add(cluster.run(seed), detailed);
        last = Some((detailed, cluster));
    }
    Ok(measurements)
}
