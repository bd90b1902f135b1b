//! Measures the two built-in strategies that the table shows below a user's program: flooding, and
//! sampling, which forwards a value to a fixed number of random peers (the *fanout*).
//!
//! Neither strategy uses timers, and each value spreads independently of the others. Trials with a
//! single value therefore give results that hold at any rate of broadcasts.

use std::sync::atomic::Ordering;

use swelkie_protocol::Seed;

use super::rows::Figures;
use crate::cell::{Cell, CellError};
use crate::interval::Proportion;
use crate::measure::Detail;
use crate::runner::Control;
use crate::threshold::{FLOODING, STRATEGY_BUDGET, Search, default_trials};
use crate::{Cluster, Milestone};

/// The name of the sampling strategy.
pub const SAMPLING: &str = "sample";

/// [`SAMPLING`] with the parameters that it is measured with. Without `back=no`, a node in a
/// complete graph could send a value back to its sender, and sampling could cost more than
/// flooding.
pub const SAMPLING_SPEC: &str = "sample:back=no,fanout={fanout}";

/// The parameter of [`SAMPLING`] that is varied.
pub const SAMPLING_PARAMETER: &str = "fanout";

/// The number of trials from which a median time is taken.
const TIMED_TRIALS: u64 = 1000;

/// The measurements of flooding and sampling.
#[derive(Clone, Debug)]
pub(super) struct References {
    pub flooding: Figures,
    /// Sampling with the smallest fanout that is known to meet the target, if there is one. The
    /// text is the strategy with all its parameters.
    pub sampling: Option<(String, Figures)>,
}

impl References {
    /// Measures both strategies under the conditions of `search`. Returns `None` if canceled.
    pub(super) fn measure(
        search: &Search,
        seed: Seed,
        control: Control,
    ) -> Result<Option<References>, CellError> {
        // The user's limit on trials is meant for the program, whose trials are far more expensive.
        let search = Search {
            trials: default_trials(search.target),
            budget: Some(STRATEGY_BUDGET),
            ..search.clone()
        };
        // Do not report these trials as progress, which counts only the values of the program.
        let silent = Control {
            progress: &|_| {},
            ..control
        };
        let Some(threshold) = search.run(seed, silent, &|_| {})?.finished() else {
            return Ok(None);
        };

        let mut sampling = None;
        let [_, sufficient] = threshold.range;
        let smallest = if threshold.is_falling { 0 } else { sufficient };
        if let Some(tally) = threshold.observed.candidates.get(&smallest) {
            let cell = search.candidate_cell(smallest);
            let Some(timed) = run_timed(&cell, seed, control)? else {
                return Ok(None);
            };

            // Show the trials that have met the target. The few timed ones may miss it by chance.
            let figures = Figures {
                reached_all: tally.reached_all,
                runs: tally.reached_all.trials,
                ..timed
            };
            sampling = Some((cell.strategy, figures));
        }

        let flooding = Cell {
            strategy: FLOODING.to_owned(),
            ..search.cell
        };
        let flooding = run_timed(&flooding, seed, control)?;
        Ok(flooding.map(|flooding| References { flooding, sampling }))
    }
}

/// Measures `cell`, including the median time to reach all nodes. Returns `None` if canceled.
///
/// This does not use the parallel runner, which keeps only sums and so cannot give a median.
fn run_timed(cell: &Cell, seed: Seed, control: Control) -> Result<Option<Figures>, CellError> {
    let mut times = Vec::new();
    let mut messages = 0;
    let mut is_cut_off = false;
    for number in 0..TIMED_TRIALS {
        if control.stop.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let seed = seed.child(&format!("{} {number}", cell.strategy));
        let conditions = cell.conditions(seed, Detail::Basic)?;
        let mut cluster = Cluster::new(&cell.registry, &cell.strategy, &conditions)?;
        let trial = cluster.run(seed);
        times.extend(trial.rumors[0].time_to(Milestone::P100));
        messages += trial.traffic.sent;
        is_cut_off |= trial.is_cut_off;
    }

    times.sort_unstable();
    Ok(Some(Figures {
        reached_all: Proportion {
            successes: times.len() as u64,
            trials: TIMED_TRIALS,
        },
        runs: TIMED_TRIALS,
        cost: (!is_cut_off).then_some(messages as f64 / TIMED_TRIALS as f64),
        time: times.get(times.len() / 2).copied(),
        is_spreading: false,
    }))
}
