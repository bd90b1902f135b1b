//! Runs the trials of a cell (one combination of an experiment's conditions) in parallel.
//!
//! Each trial's seed is derived from the cell's key and the trial number, and sums are exact.
//! Results therefore do not depend on the number or speed of threads.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{panic, thread};

use swelkie_nodes::catch_panic;
use swelkie_protocol::Seed;

use super::Cluster;
use super::cell::{Cell, CellError};
use super::measure::{Detail, Measurements};
use super::result::CellResult;

/// The number of trials per cell that also measure hops, bytes and load.
const DETAILED_TRIALS: u64 = 256;

/// A cell is abandoned if this many initial trials all end in a message storm, which means that
/// they exceed a limit on messages or timers.
const STORM_PROBE_TRIALS: u64 = 3;

/// Nodes that send messages when they start get at least this long, and at least `SETUP_HOPS` times
/// the latency, to set themselves up. Waiting for silence would not work for nodes with heartbeats.
const MIN_SETUP: Duration = Duration::from_secs(1);
const SETUP_HOPS: u32 = 20;

/// The most trials that test whether the nodes fall silent. One is enough if it has an accepted
/// value to gossip about.
const MAX_ENDLESS_PROBES: u64 = 100;

/// The number of batches per thread. With several, threads that finish early take over more work.
const BATCHES_PER_THREAD: u64 = 8;

/// The maximum number of trials in a batch. Progress is reported once per batch.
const MAX_BATCH_SIZE: u64 = 8192;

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
/// Returns an error if a trial's topology or faults do not fit the cluster, if the strategy
/// panics, or if the first trials all end in a message storm.
pub fn run_cell(
    cell: &Cell,
    seed: Seed,
    trial_count: u64,
    control: Control,
) -> Result<Option<CellResult>, CellError> {
    let cell = &calibrate(cell.clone(), seed, control)?;

    // A message storm is slow to simulate, so run a few trials before committing to all of them.
    let probe_count = STORM_PROBE_TRIALS.min(trial_count);
    let probe = run_trials(cell, seed, 0..probe_count, DETAILED_TRIALS, control)?;
    let Some(mut measurements) = probe else {
        return Ok(None);
    };
    if measurements.storms == probe_count {
        return Err(CellError::MessageStorm {
            strategy: cell.strategy.clone(),
            nodes: cell.nodes,
        });
    }

    let remaining = probe_count..trial_count;
    let Some(rest) = run_trials(cell, seed, remaining, DETAILED_TRIALS, control)? else {
        return Ok(None);
    };
    measurements.merge(&rest);
    Ok(Some(CellResult::new(cell, seed, measurements)))
}

/// Tries out the strategy of `cell`, to decide when its trials start and end. Sets [`Cell::setup`]
/// and [`Cell::is_endless`], unless the experiment has made these choices itself.
///
/// # Errors
/// Returns the same errors as [`run_trials`].
pub(crate) fn calibrate(mut cell: Cell, seed: Seed, control: Control) -> Result<Cell, CellError> {
    let silent = Control {
        progress: &|_| {},
        ..control
    };

    if !cell.sets("start") {
        let first_instant = Cell {
            horizon: Duration::ZERO,
            faults: None,
            ..cell.clone()
        };
        let probe = run_trials(&first_instant, seed, 0..1, 0, silent)?;
        if probe.is_some_and(|probe| probe.activity.setup) {
            let scheduled = cell
                .draw_faults(seed)?
                .and_then(|plan| plan.network.latency);
            cell.setup = MIN_SETUP.max(scheduled.unwrap_or(cell.latency).mean * SETUP_HOPS);
        }
    }

    if !cell.sets("until") {
        for trial in 0..MAX_ENDLESS_PROBES {
            let Some(probe) = run_trials(&cell, seed, trial..trial + 1, 0, silent)? else {
                break;
            };
            cell.is_endless = probe.cut_off.horizon > 0;
            if cell.is_endless || probe.empty == 0 {
                break;
            }
        }
    }
    Ok(cell)
}

/// Runs a range of trials of a cell. Returns `None` if the run was canceled.
///
/// Trials numbered below `detailed_trials` also measure hops, bytes and load.
///
/// # Errors
/// Returns an error if a trial's topology or faults do not fit the cluster, or if the strategy
/// panics.
pub(crate) fn run_trials(
    cell: &Cell,
    seed: Seed,
    trials: Range<u64>,
    detailed_trials: u64,
    control: Control,
) -> Result<Option<Measurements>, CellError> {
    let count = trials.end - trials.start;
    let jobs = control.jobs as u64;
    let queue = TrialQueue {
        cell,
        cell_seed: seed.child(&cell.key()),
        next: AtomicU64::new(trials.start),
        end: trials.end,
        batch_size: (count / BATCHES_PER_THREAD / jobs).clamp(1, MAX_BATCH_SIZE),
        detailed_trials,
        control,
    };
    queue.work_in_parallel(count.min(jobs))
}

/// The trials of a cell, which threads claim in batches.
struct TrialQueue<'a> {
    cell: &'a Cell,
    cell_seed: Seed,
    /// The number of the first trial that no thread has claimed.
    next: AtomicU64,
    end: u64,
    batch_size: u64,
    /// Trials with a lower number are run with [`Detail::Full`].
    detailed_trials: u64,
    control: Control<'a>,
}

impl TrialQueue<'_> {
    /// Runs all trials on up to `threads` threads, including this one. Returns their sum, or `None`
    /// if the run was canceled.
    fn work_in_parallel(&self, threads: u64) -> Result<Option<Measurements>, CellError> {
        thread::scope(|scope| {
            let mut helpers = Vec::new();
            for _ in 1..threads {
                match thread::Builder::new().spawn_scoped(scope, || self.work()) {
                    Ok(helper) => helpers.push(helper),
                    // If a thread cannot be spawned, the existing threads do the remaining work.
                    Err(_) => break,
                }
            }

            let mut total = self.work()?;
            for helper in helpers {
                let partial = helper
                    .join()
                    .unwrap_or_else(|payload| panic::resume_unwind(payload))?;
                match (&mut total, partial) {
                    (Some(total), Some(partial)) => total.merge(&partial),
                    // A canceled thread returns no measurements, so the total is incomplete.
                    _ => return Ok(None),
                }
            }
            Ok(total)
        })
    }

    /// Runs batches until none remain. Returns their sum, or `None` if the run was canceled.
    fn work(&self) -> Result<Option<Measurements>, CellError> {
        let mut total = Measurements::default();
        while !self.control.stop.load(Ordering::Relaxed) {
            let first = self.next.fetch_add(self.batch_size, Ordering::Relaxed);
            if first >= self.end {
                return Ok(Some(total));
            }

            let batch = first..self.end.min(first + self.batch_size);
            (self.control.progress)(batch.end - batch.start);
            match self.run_batch(batch) {
                Ok(measurements) => total.merge(&measurements),
                Err(error) => {
                    // Claim the remaining trials, so that the other threads stop too.
                    self.next.fetch_max(self.end, Ordering::Relaxed);
                    return Err(error);
                }
            }
        }
        Ok(None)
    }

    /// Runs `trials` sequentially on this thread, and returns the sum of their measurements.
    fn run_batch(&self, trials: Range<u64>) -> Result<Measurements, CellError> {
        let cell = self.cell;
        let mut measurements = Measurements::default();
        let mut previous: Option<(Detail, Cluster)> = None;

        for trial in trials {
            let seed = self.cell_seed.child(&trial.to_string());
            let detail = if trial < self.detailed_trials {
                Detail::Full
            } else {
                Detail::Basic
            };

            // Building a cluster allocates, so reuse the previous one if the conditions are the
            // same.
            let mut cluster = match previous.take() {
                Some((previous_detail, cluster))
                    if previous_detail == detail && !cell.is_random() =>
                {
                    cluster
                }
                _ => {
                    let conditions = cell.conditions(seed, detail)?;
                    Cluster::new(&cell.registry, &cell.strategy, &conditions)?
                }
            };

            // After a stop, `work` discards the measurements.
            let stop = self.control.stop;
            let outcome = catch_panic(|| measurements.add(cluster.run_until(seed, stop), detail));
            outcome.map_err(|panic| CellError::Panicked {
                strategy: cell.strategy.clone(),
                nodes: cell.nodes,
                trial,
                panic,
            })?;
            previous = Some((detail, cluster));
        }
        Ok(measurements)
    }
}
