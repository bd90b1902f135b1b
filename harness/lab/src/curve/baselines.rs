//! The strategies that a program is compared with. Their values spread independently and without
//! timers, so trials of single values measure them at any rate.

use std::sync::atomic::Ordering;
use std::time::Duration;

use swelkie_protocol::Seed;

use super::rows::Figures;
use crate::cell::{Cell, CellError};
use crate::interval::Proportion;
use crate::measure::Detail;
use crate::runner::Control;
use crate::threshold::{FLOODING, STRATEGY_BUDGET, Search, min_trials};
use crate::{Cluster, Milestone};

/// The strategy that a rule has to beat.
pub const SAMPLING: &str = "sample";

/// [`SAMPLING`] as it is measured. On a complete graph, it would by default also send a value back to
/// its sender, and so cost more than flooding.
pub const SAMPLING_SPEC: &str = "sample:back=no";

/// The parameter of [`SAMPLING`] whose threshold is searched.
pub const SAMPLING_PARAMETER: &str = "probability";

/// The limits of that search, which is far more precise than a program's even with little work.
const SAMPLING_BUDGET: u64 = STRATEGY_BUDGET / 4;
const SAMPLING_TRIALS: u64 = 20_000;

/// The number of trials from which a median time is taken.
const TIMED_TRIALS: u64 = 1000;

/// The reason why the baselines cannot be measured under the faults of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The lab cannot inject one of the faults, such as one with a trigger.
    UnsupportedFault,
    /// The values of a program's run meet different faults, depending on when they are broadcast.
    ChangingFaults,
}

impl Obstacle {
    /// Returns the obstacle under the conditions of `cell`, if there is one. The program gets its
    /// values over a period of `load`.
    pub(super) fn find(cell: &Cell, load: Duration) -> Option<Obstacle> {
        let Ok(plan) = cell.draw_faults(Seed(0)) else {
            return Some(Obstacle::UnsupportedFault);
        };

        // A trial broadcasts its value at time zero, so it stands for all values only if they meet
        // the same faults. The last value takes at most one hop per node.
        let spreading_ends = load + cell.latency.mean * cell.nodes;
        let is_constant = plan?.schedule.faults.iter().all(|fault| {
            fault.at.is_zero() && fault.duration.is_none_or(|time| time > spreading_ends)
        });
        (!is_constant).then_some(Obstacle::ChangingFaults)
    }
}

/// The measurements of flooding and sampling.
#[derive(Clone, Debug)]
pub(super) struct Baselines {
    pub flooding: Figures,
    /// `None` if no probability was found to be enough.
    pub sampling: Option<Sampling>,
}

/// The measurements of sampling, with the smallest probability that is known to be enough.
#[derive(Clone, Debug)]
pub(super) struct Sampling {
    /// The strategy with all its parameters, such as `sample:back=no,probability=0.3`.
    pub strategy: String,
    pub figures: Figures,
    /// The messages per value with the largest probability that is known to fall short.
    pub least_cost: f64,
}

impl Baselines {
    /// Measures the baselines under the conditions of `search`. Returns `None` if that was canceled.
    pub(super) fn measure(
        search: &Search,
        seed: Seed,
        control: Control,
    ) -> Result<Option<Baselines>, CellError> {
        let search = Search {
            trials: SAMPLING_TRIALS.max(10 * min_trials(search.target)),
            budget: Some(SAMPLING_BUDGET),
            ..search.clone()
        };
        let silent = Control {
            progress: &|_| {},
            ..control
        };
        let Some(threshold) = search.run(seed, silent, &|_| {})?.finished() else {
            return Ok(None);
        };

        let mut sampling = None;
        if let Some(sufficient) = threshold.sufficient() {
            let [low, high] = threshold.range;
            let Some(timed) = run_timed(&search.candidate_cell(high), seed, control)? else {
                return Ok(None);
            };
            let short = threshold.observed.candidates.range(..low).next_back();
            sampling = Some(Sampling {
                strategy: search.candidate_cell(high).strategy,
                figures: Figures {
                    reached_all: sufficient.reached_all,
                    runs: sufficient.reached_all.trials,
                    cost: threshold.messages_per_value(),
                    ..timed
                },
                least_cost: short.map_or(0.0, |(_, tally)| {
                    tally.messages as f64 / tally.reached_all.trials as f64
                }),
            });
        }

        let cell = Cell {
            strategy: FLOODING.to_owned(),
            ..search.cell
        };
        let flooding = run_timed(&cell, seed, control)?;
        Ok(flooding.map(|flooding| Baselines { flooding, sampling }))
    }
}

/// Runs trials one by one, because the sums of the runner have no median. Returns `None` if they
/// were canceled.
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
