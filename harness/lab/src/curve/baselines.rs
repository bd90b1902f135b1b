//! Measures the two built-in strategies that a user's program is compared with: flooding, and
//! sampling, which forwards a value to each peer with some probability, or to a fixed number of
//! peers (the *fanout*).
//!
//! *Reliability* is the fraction of the broadcast values that reach all nodes. Neither strategy
//! uses timers, and each value spreads independently of the others. Trials with a single value
//! therefore give results that hold at any rate of broadcasts.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use itertools::Itertools as _;
use swelkie_protocol::Seed;

use super::comparison::{CONFIDENCE, Performance};
use super::rows::Figures;
use crate::cell::{Cell, CellError};
use crate::estimate::Estimate;
use crate::interval::{Interval, Proportion};
use crate::measure::{CutOff, Detail, Measurements, Metric, Scale};
use crate::runner::{self, Control};
use crate::threshold::{FLOODING, placeholder};
use crate::{Cluster, Milestone};

/// The name of the sampling strategy, which the user's program has to beat.
pub const SAMPLING: &str = "sample";

/// [`SAMPLING`] with the parameters that it is measured with. Without `back=no`, a node in a
/// complete graph could send a value back to its sender, and sampling could cost more than
/// flooding.
pub const SAMPLING_SPEC: &str = "sample:back=no";

/// The parameter of [`SAMPLING`] that is varied.
pub const SAMPLING_PARAMETER: &str = "probability";

/// The number of equal steps into which the probabilities from 0 to 1 are divided. On a tree of 25
/// nodes, a single step changes the reliability by a quarter of a percent.
const STEPS: u32 = 10_000;

/// The number of trials for each point of the curve of sampling.
const CURVE_TRIALS: u64 = 4000;

/// The number of trials of sampling per value that the program broadcast, up to `MAX_TRIALS`. It
/// applies to the points of the curve that are about as reliable as the program.
///
/// With this many trials, sampling adds little uncertainty to the comparison. The trials also add
/// little time, because the lab simulates a value hundreds of times faster than a program spreads
/// it.
const TRIALS_PER_VALUE: u64 = 10;
const MAX_TRIALS: u64 = 100_000;

/// The number of trials from which a median time is taken.
const TIMED_TRIALS: u64 = 1000;

/// The measurements of flooding and sampling.
#[derive(Clone, Debug)]
pub(super) struct Baselines {
    pub flooding: Figures,
    /// Sampling with a probability.
    pub sampling: SamplingCurve,
    /// Sampling with each fanout from 1 up, as far as a higher fanout is of any use.
    pub fanouts: SamplingCurve,
    /// Sampling that is tuned to be as reliable as the program, at the end of the search. It stays
    /// `None` if the tuning is interrupted, or if none of the program's values reached all nodes.
    pub tuned: Option<TunedSampling>,
}

/// The cheapest sampling that is about as reliable as a program.
#[derive(Clone, Debug)]
pub(super) struct TunedSampling {
    /// The strategy with all its parameters, such as `sample:back=no,probability=0.3`.
    pub strategy: String,
    pub figures: Figures,
    pub choice: Choice,
}

/// The way in which [`TunedSampling`] chooses its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    /// Each peer, with a probability below 1.
    Probability,
    /// This number of peers.
    Fanout(u32),
    /// All peers, so that sampling cannot be more reliable.
    All,
}

impl Baselines {
    /// Measures flooding under the conditions of `cell`, and starts empty curves of sampling.
    /// Returns `None` if that was canceled.
    pub(super) fn new(
        cell: &Cell,
        seed: Seed,
        control: Control,
    ) -> Result<Option<Baselines>, CellError> {
        let flooding = Cell {
            strategy: FLOODING.to_owned(),
            ..cell.clone()
        };
        let flooding = run_timed(&flooding, seed, control)?;
        Ok(flooding.map(|flooding| Baselines {
            flooding,
            sampling: SamplingCurve::new(Parameter::Probability, cell, seed),
            fanouts: SamplingCurve::new(Parameter::Fanout, cell, seed),
            tuned: None,
        }))
    }

    /// Measures sampling with a reliability of `lowest` or more, well enough for a chart. Returns
    /// early if that is canceled.
    pub(super) fn outline(&mut self, lowest: f64, control: Control) -> Result<(), CellError> {
        let range = Interval {
            low: lowest,
            high: 1.0,
        };
        self.refine(range, CURVE_TRIALS, control)
    }

    /// Measures sampling precisely around the reliability of `program`, and sets
    /// [`tuned`](Self::tuned). Returns early if that is canceled.
    pub(super) fn tune(
        &mut self,
        program: &Performance,
        control: Control,
    ) -> Result<(), CellError> {
        let trials =
            (TRIALS_PER_VALUE * program.reliability.trials).clamp(CURVE_TRIALS, MAX_TRIALS);
        self.refine(program.reliability.interval, trials, control)?;
        if control.stop.load(Ordering::Relaxed) {
            return Ok(());
        }

        // If the program sends more messages than even the last point, at probability 1, give that
        // point more trials, because it may decide the winner. The point is expensive to measure,
        // so it otherwise gets more trials only if it is about as reliable as the program.
        if self.sampling.performance(STEPS).is_cheaper_than(program) {
            self.sampling.extend(STEPS, trials, control)?;
        }

        let step = self.sampling.interpolate(program.shown_reliability());
        self.sampling.extend(step, trials, control)?;
        if control.stop.load(Ordering::Relaxed) {
            return Ok(());
        }

        let with_probability = self.sampling.performance(step);
        self.tuned = match self.matching_fanout(program) {
            Some(fanout)
                if self
                    .fanouts
                    .performance(fanout)
                    .is_cheaper_than(&with_probability) =>
            {
                self.fanouts.tuned_to(fanout, control)?
            }
            _ => self.sampling.tuned_to(step, control)?,
        };
        Ok(())
    }

    /// Measures both kinds of sampling, with `trials` trials for each point within the `range` of
    /// reliability. Returns early if canceled.
    fn refine(&mut self, range: Interval, trials: u64, control: Control) -> Result<(), CellError> {
        self.sampling.refine(range, trials, control)?;

        for fanout in 1..self.fanouts.cell.nodes {
            self.fanouts.extend(fanout, CURVE_TRIALS, control)?;
            if control.stop.load(Ordering::Relaxed) {
                break;
            }

            // A fanout that covers all neighbors is flooding, which the other curve already has.
            let flooding = self.sampling.performance(STEPS);
            let rough = self.fanouts.performance(fanout);
            if !rough.is_cheaper_than(&flooding) {
                self.fanouts.points.retain(|&lower, _| lower < fanout);
                break;
            }
            let interval = rough.reliability.interval;
            if interval.low <= range.high && range.low <= interval.high {
                self.fanouts.extend(fanout, trials, control)?;
            }

            // Stop at the reliability of flooding, because higher fanouts only cost more.
            let limit = if flooding.is_flawless() {
                1.0
            } else {
                flooding.reliability.interval.low
            };
            if self.fanouts.performance(fanout).reliability.value >= limit {
                break;
            }
        }
        Ok(())
    }

    /// Returns the lowest fanout that is as reliable as `program`. If that fanout costs more than
    /// the program, prefers a lower one that may have fallen short only by chance.
    fn matching_fanout(&self, program: &Performance) -> Option<u32> {
        let mut rival = None;
        for &fanout in self.fanouts.points.keys() {
            let point = self.fanouts.performance(fanout);
            if point.keeps_up_with(program) {
                rival = Some(fanout);
            }
            if point.reliability.value >= program.shown_reliability() {
                return rival.or(Some(fanout));
            }
        }
        rival
    }
}

/// The parameter that a [`SamplingCurve`] varies.
#[derive(Clone, Copy, Debug)]
enum Parameter {
    Probability,
    Fanout,
}

/// The reliability and cost of sampling, both of which rise with its parameter.
#[derive(Clone, Debug)]
pub(super) struct SamplingCurve {
    parameter: Parameter,
    /// The conditions. The strategy has a placeholder for the probability.
    cell: Cell,
    seed: Seed,
    /// The trials of each *step* that was tried, which is a fanout, or a probability times [`STEPS`].
    points: BTreeMap<u32, Measurements>,
}

impl SamplingCurve {
    fn new(parameter: Parameter, cell: &Cell, seed: Seed) -> SamplingCurve {
        SamplingCurve {
            parameter,
            cell: cell.clone(),
            seed,
            points: BTreeMap::new(),
        }
    }

    /// Returns the performance at each step that was tried, in ascending order.
    pub(super) fn performances(&self) -> Vec<Performance> {
        let steps = self.points.keys();
        steps.map(|&step| self.performance(step)).collect()
    }

    /// Returns the sampling at `step`, which must have been tried. Returns `None` if canceled.
    fn tuned_to(&self, step: u32, control: Control) -> Result<Option<TunedSampling>, CellError> {
        let cell = self.cell_at(step);
        let Some(timed) = run_timed(&cell, self.seed, control)? else {
            return Ok(None);
        };

        let reached_all = self.points[&step].reaching(Milestone::P100);
        Ok(Some(TunedSampling {
            strategy: cell.strategy,
            figures: Figures {
                reached_all,
                runs: reached_all.trials,
                cost: self.performance(step).cost.map(|cost| cost.value),
                ..timed
            },
            choice: match self.parameter {
                Parameter::Fanout => Choice::Fanout(step),
                Parameter::Probability if step == STEPS => Choice::All,
                Parameter::Probability => Choice::Probability,
            },
        }))
    }

    /// Adds probabilities within the `range` of reliability, until no two adjacent points differ
    /// significantly. Gives each of these points at least `trials` trials. Returns early if
    /// canceled.
    fn refine(&mut self, range: Interval, trials: u64, control: Control) -> Result<(), CellError> {
        for end in [0, STEPS] {
            self.extend(end, CURVE_TRIALS, control)?;
        }

        while !control.stop.load(Ordering::Relaxed) {
            let mut gaps = self.points.keys().tuple_windows();
            let next = gaps.find_map(|(&low, &high)| self.next_in_gap([low, high], range, trials));
            match next {
                Some(step) => self.extend(step, trials, control)?,
                None => break,
            }
        }
        Ok(())
    }

    /// Returns the step that [`refine`](Self::refine) must measure next between two neighboring
    /// points, or at one of them.
    fn next_in_gap(&self, [low, high]: [u32; 2], range: Interval, trials: u64) -> Option<u32> {
        let [below, above] = [low, high].map(|step| self.performance(step).reliability);
        // Beyond the first point without a loss, the curve is flat.
        if above.value < range.low || below.value > range.high || below.value == 1.0 {
            return None;
        }

        if below.interval.high < above.interval.low && high - low > 1 {
            return Some(low.midpoint(high));
        }
        [low, high]
            .into_iter()
            .find(|step| self.points[step].trials() < trials)
    }

    /// Returns the step at which the curve first gets to `reliability`, or the last step if it never does.
    fn interpolate(&self, reliability: f64) -> u32 {
        let mut previous: Option<(u32, f64)> = None;
        for &step in self.points.keys() {
            let reached = self.performance(step).reliability.value;
            if reached >= reliability {
                let Some((low, below)) = previous else {
                    return step;
                };
                let fraction = (reliability - below) / (reached - below);
                return low + (fraction * f64::from(step - low)).round() as u32;
            }
            previous = Some((step, reached));
        }
        STEPS
    }

    /// Runs more trials at `step` until it has `trials` in total. Returns early if canceled.
    fn extend(&mut self, step: u32, trials: u64, control: Control) -> Result<(), CellError> {
        let so_far = self.points.get(&step).map_or(0, Measurements::trials);
        if so_far >= trials {
            return Ok(());
        }

        // Do not report these trials as progress, which counts only the values of the program.
        let silent = Control {
            progress: &|_| {},
            ..control
        };
        let batch = runner::run_trials(&self.cell_at(step), self.seed, so_far..trials, 0, silent)?;
        if let Some(batch) = batch {
            self.points.entry(step).or_default().merge(&batch);
        }
        Ok(())
    }

    fn cell_at(&self, step: u32) -> Cell {
        let template = format!("{SAMPLING_PARAMETER}={}", placeholder(SAMPLING_PARAMETER));
        let assignment = match self.parameter {
            Parameter::Probability => format!(
                "{SAMPLING_PARAMETER}={}",
                f64::from(step) / f64::from(STEPS)
            ),
            Parameter::Fanout => format!("fanout={step}"),
        };
        Cell {
            strategy: self.cell.strategy.replace(&template, &assignment),
            ..self.cell.clone()
        }
    }

    /// Returns the performance at `step`, which must have been tried.
    fn performance(&self, step: u32) -> Performance {
        let measured = &self.points[&step];
        // A trial has one value, and the length of a round does not affect a count of messages.
        let scale = Scale {
            nodes: self.cell.nodes,
            rumors: 1,
            round: 1,
        };
        let cost = measured.observed(Metric::MessagesPerBroadcast, scale, CONFIDENCE);
        Performance {
            reliability: Estimate::proportion(measured.reaching(Milestone::P100), CONFIDENCE),
            cost: cost.filter(|_| measured.cut_off == CutOff::default()),
        }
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
