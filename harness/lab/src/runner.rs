//! Plays trials on all cores.
//!
//! Every trial has a seed of its own, from the cell's conditions and the trial's number, and
//! sums are exact: how many cores there are, and how fast, changes no result.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::{panic, thread};

use swelkie_protocol::Seed;

use super::Cluster;
use super::cell::{Cell, CellError};
use super::measure::Measures;
use super::result::CellResult;

/// So many trials of a cell are measured closely: hops, bytes, load.
const CLOSELY: u64 = 256;

/// A cell is not played if the first so many trials are storms.
const STORMS: u64 = 3;

/// How playing is shared out, watched and ended.
#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// So many threads play, one at least.
    pub jobs: usize,
    /// Ends it once it is set.
    pub stop: &'a AtomicBool,
    /// Hears of so many more trials.
    pub progress: &'a (dyn Fn(u64) + Sync),
}

/// Plays so many trials of one cell; none if it was stopped before it was done.
///
/// # Errors
/// If a trial's topology or faults do not fit the cluster, or the strategy does not come to rest.
pub fn play(
    cell: &Cell,
    seed: Seed,
    all: u64,
    control: Control,
) -> Result<Option<CellResult>, CellError> {
    let first = STORMS.min(all);
    let play = |range| trials(cell, seed, range, CLOSELY, control);
    let Some(mut measures) = play(0..first)? else {
        return Ok(None);
    };
    if measures.storms == first {
        return Err(CellError::Storm {
            strategy: cell.strategy.clone(),
            nodes: cell.nodes,
        });
    }
    let Some(rest) = play(first..all)? else {
        return Ok(None);
    };
    measures.merge(&rest);
    Ok(Some(CellResult::new(cell, seed, measures)))
}

/// Plays these trials of a cell, the first ones `closely` measured; none if that was stopped.
///
/// # Errors
/// If a trial's topology or faults do not fit the cluster.
pub fn trials(
    cell: &Cell,
    seed: Seed,
    trials: Range<u64>,
    closely: u64,
    control: Control,
) -> Result<Option<Measures>, CellError> {
    let seed = seed.child(&cell.key());
    let count = trials.end - trials.start;
    let size = (count / 8 / control.jobs as u64).clamp(1, 8192);
    let next = AtomicU64::new(trials.start);
    let work = || -> Result<Option<Measures>, CellError> {
        let mut sum = Measures::default();
        while !control.stop.load(Ordering::Relaxed) {
            let first = next.fetch_add(size, Ordering::Relaxed);
            if first >= trials.end {
                return Ok(Some(sum));
            }
            let chunk = first..trials.end.min(first + size);
            (control.progress)(chunk.end - chunk.start);
            sum.merge(&one_after_the_other(cell, seed, chunk, closely)?);
        }
        Ok(None)
    };
    thread::scope(|scope| {
        // What a thread that cannot be started would have played, the others do.
        let start = |_| thread::Builder::new().spawn_scoped(scope, work).ok();
        let others: Vec<_> = (1..count.min(control.jobs as u64))
            .map_while(start)
            .collect();
        let mut sum = work()?;
        for other in others {
            let more = other
                .join()
                .unwrap_or_else(|bug| panic::resume_unwind(bug))?;
            match (&mut sum, more) {
                (Some(sum), Some(more)) => sum.merge(&more),
                _ => return Ok(None),
            }
        }
        Ok(sum)
    })
}

fn one_after_the_other(
    cell: &Cell,
    seed: Seed,
    trials: Range<u64>,
    closely: u64,
) -> Result<Measures, CellError> {
    let mut measures = Measures::default();
    // The last cluster, which can be used again if the next trial is under the same conditions.
    let mut last: Option<(bool, Cluster)> = None;
    for trial in trials {
        let (seed, closely) = (seed.child(&trial.to_string()), trial < closely);
        let same = last.take_if(|(before, _)| *before == closely && !cell.is_random());
        let mut cluster = match same {
            Some((_, cluster)) => cluster,
            None => Cluster::new(&cell.strategy, &cell.conditions(seed, closely)?)?,
        };
        measures.add(cluster.run(seed), closely);
        last = Some((closely, cluster));
    }
    Ok(measures)
}
