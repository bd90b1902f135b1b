//! Searches for the smallest parameter value that reaches all nodes with a target probability.
//!
//! The probability is assumed to be monotonic in the parameter. Each candidate starts with 1,000
//! trials. While its confidence interval contains the target, the number of trials is quadrupled,
//! up to [`Search::trials`]. A candidate ends up below the target, above it, or too close to
//! decide:
//!
//! ```text
//!   P   1 ┤                    ·  ·  ·  ·
//!  target ┼ ─ ─ ─ ─ ─ ─ ─ ┼ ─ ┼ ─ ─ ─ ─ ─      the result is a range: from the first candidate
//!         │           ·                        not below the target to the first one above it
//!       0 ┤ ·  ·  ·
//! ```
//!
//! A search examines a few dozen intervals and almost never more than 200. With a Bonferroni
//! correction for 200 intervals, they hold simultaneously with 99.9% confidence.

mod candidates;
mod result;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_nodes::registry::ParsedSpec;
use swelkie_protocol::Seed;
use swelkie_workloads::topology::Shape;

use super::cell::{Cell, CellError, CellTopology};
use super::effect::Activity;
use super::estimate::ExpectedValue;
use super::interval::{Confidence, Interval, Proportion};
use super::runner::{self, Control};
use super::{Milestone, theory};

pub use candidates::{Candidates, CandidatesError};
pub use result::Threshold;

/// A search for one threshold.
#[derive(Clone, Debug)]
pub struct Search {
    /// The conditions. The strategy contains a placeholder for the parameter, such as `{fanout}`.
    pub cell: Cell,
    /// The name of the parameter to minimize.
    pub parameter: String,
    /// The candidate values of the parameter.
    pub candidates: Candidates,
    /// The required probability of reaching all nodes.
    pub target: f64,
    /// The maximum number of trials per candidate.
    pub trials: u64,
    /// The expected threshold.
    pub expect: Option<ExpectedValue>,
}

/// The trials of a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Observations {
    /// The trials that reached all nodes, by the index of their candidate.
    pub reached_all: BTreeMap<usize, Proportion>,
    /// The kinds of event that occurred in any trial.
    pub activity: Activity,
}

/// The key of the target probability among the values of a search.
pub(crate) const TARGET: &str = "target";

/// The number of intervals assumed by the Bonferroni correction.
const MAX_INTERVALS: f64 = 200.0;
/// The confidence level of each individual interval.
const INTERVAL_CONFIDENCE: Confidence = Confidence(0.001 / MAX_INTERVALS);

/// The number of trials before a candidate's interval is first examined.
const INITIAL_TRIALS: u64 = 1000;

/// The factor by which the trials of an undecided candidate grow.
const TRIALS_GROWTH: u64 = 4;

/// The number of evenly spaced candidates below the threshold that are measured for its chart.
const CURVE_POINTS: usize = 12;

/// The number of trials for each of those candidates.
const CURVE_TRIALS: u64 = 400;

/// Returns the default limit on trials per candidate: about ten seconds on one core, at most
/// 100,000 trials, but always at least twice [`min_trials`].
#[must_use]
pub(crate) fn default_trials(nodes: u32, target: f64) -> u64 {
    const MESSAGE_BUDGET: f64 = 1e9;
    const MAX_TRIALS: f64 = 100_000.0;

    // Near the threshold, each node sends about ln n + 7 messages.
    let nodes = f64::from(nodes);
    let messages_per_trial = nodes * (nodes.ln() + 7.0);
    let affordable = (MESSAGE_BUDGET / messages_per_trial).min(MAX_TRIALS) as u64;
    affordable.max(2 * min_trials(target))
}

/// Returns the number of consecutive successes needed to establish a probability of `target`.
#[must_use]
pub(crate) fn min_trials(target: f64) -> u64 {
    ((INTERVAL_CONFIDENCE.0 / 2.0).ln() / target.ln()).ceil() as u64
}

/// Returns the text that stands for `parameter` in a strategy, such as `{fanout}`.
pub(crate) fn placeholder(parameter: &str) -> String {
    format!("{{{parameter}}}")
}

/// The reason why a search ended early.
enum Aborted {
    Canceled,
    Failed(CellError),
}

impl Search {
    /// Returns the cell for the candidate with the given index.
    #[must_use]
    pub(crate) fn candidate_cell(&self, candidate: usize) -> Cell {
        let placeholder = placeholder(&self.parameter);
        let value = self.candidates.format(candidate);
        Cell {
            strategy: self.cell.strategy.replace(&placeholder, &value),
            ..self.cell.clone()
        }
    }

    /// Returns a string that identifies the inputs of the search.
    #[must_use]
    pub fn key(&self, seed: Seed) -> String {
        format!(
            "{} parameter={} candidates={} target={} trials={} seed={}",
            self.cell.result_key(),
            self.parameter,
            self.candidates,
            self.target,
            self.trials,
            seed.0
        )
    }

    /// Runs the search. Returns `None` if it was canceled.
    ///
    /// # Errors
    /// Returns an error if a trial's topology or faults do not fit the cluster.
    pub fn run(&self, seed: Seed, control: Control) -> Result<Option<Threshold>, CellError> {
        match self.find(seed, control) {
            Ok(threshold) => Ok(Some(threshold)),
            Err(Aborted::Canceled) => Ok(None),
            Err(Aborted::Failed(error)) => Err(error),
        }
    }

    /// Finds the range of the threshold: from the first candidate that may reach the target to the
    /// first one that is known to exceed it.
    fn find(&self, seed: Seed, control: Control) -> Result<Threshold, Aborted> {
        // The second search reuses the trials of the first.
        let mut observed = Observations::default();
        let count = self.candidates.len();

        let first_possible = exponential_search(0, count, |candidate| {
            let interval = self.measure(candidate, &mut observed, seed, control)?;
            Ok(interval.high >= self.target)
        })?;
        let first_certain = exponential_search(first_possible, count, |candidate| {
            let interval = self.measure(candidate, &mut observed, seed, control)?;
            Ok(interval.low > self.target)
        })?;

        // The searches leave wide gaps in the curve. Without a threshold, filling them would mean
        // running the most expensive candidates.
        if first_possible < count {
            let step = first_possible.div_ceil(CURVE_POINTS).max(1);
            for candidate in (0..first_possible).step_by(step) {
                if !observed.reached_all.contains_key(&candidate) {
                    let trials = CURVE_TRIALS.min(self.trials);
                    self.extend(candidate, trials, &mut observed, seed, control)?;
                }
            }
        }

        let range = [first_possible, first_certain];
        Ok(Threshold::new(self, seed, range, observed))
    }

    /// Adds trials of `candidate` to `observed` until its interval excludes the target or the trial
    /// limit is reached. Returns that interval.
    fn measure(
        &self,
        candidate: usize,
        observed: &mut Observations,
        seed: Seed,
        control: Control,
    ) -> Result<Interval, Aborted> {
        loop {
            // There are no trials yet, unless the first search has measured this candidate.
            let so_far = *observed.reached_all.entry(candidate).or_default();
            let interval = so_far.interval(INTERVAL_CONFIDENCE);
            let is_final = !interval.contains(self.target) || so_far.trials >= self.trials;
            if so_far.trials > 0 && is_final {
                return Ok(interval);
            }

            let total = (TRIALS_GROWTH * so_far.trials)
                .max(INITIAL_TRIALS)
                .min(self.trials);
            self.extend(candidate, total, observed, seed, control)?;
        }
    }

    /// Runs trials of `candidate` until `observed` has `total` of them.
    fn extend(
        &self,
        candidate: usize,
        total: u64,
        observed: &mut Observations,
        seed: Seed,
        control: Control,
    ) -> Result<(), Aborted> {
        let cell = self.candidate_cell(candidate);
        let so_far = observed.reached_all.entry(candidate).or_default();

        // Only coverage matters, so none of the trials is detailed.
        let batch = runner::run_trials(&cell, seed, so_far.trials..total, 0, control)
            .map_err(Aborted::Failed)?
            .ok_or(Aborted::Canceled)?;
        *so_far += batch.reaching(Milestone::P100);
        observed.activity |= batch.activity;
        Ok(())
    }

    /// Returns the theoretical threshold, if there is one. Theory covers a single broadcast with
    /// the `sample` strategy among all nodes, which nothing but message loss hinders or cuts short.
    #[must_use]
    pub fn theory(&self) -> Option<f64> {
        let cell = self.candidate_cell(0);
        let parsed = cell.parsed_strategy();
        let is_among_others = parsed.follows_topology() == Some(false);
        let is_complete_graph =
            is_among_others || matches!(cell.topology, CellTopology::Shape(Shape::Total));
        let may_end_early =
            cell.idle.is_some() || cell.written.iter().any(|(key, _)| key == "horizon");

        let ParsedSpec { entry, settings } = parsed;
        let is_plain_sampling = entry.name == "sample"
            && is_complete_graph
            && matches!(
                (settings.choice("back"), is_among_others),
                ("yes", _) | ("auto", true)
            )
            && cell.faults.is_none()
            && cell.immune == 0.0
            && cell.immune_hubs == 0.0
            && cell.broadcasts == 1;
        if !is_plain_sampling || may_end_early {
            return None;
        }

        match self.parameter.as_str() {
            "fanout" => theory::min_fanout(cell.nodes, self.target, cell.loss).map(f64::from),
            "probability" => theory::min_probability(cell.nodes, self.target, cell.loss),
            _ => None,
        }
    }
}

/// Returns the first index in `from..to` that satisfies the monotonic `predicate`, or `to` if none
/// does. Uses exponential search, because small candidates are the cheapest to run.
fn exponential_search(
    from: usize,
    to: usize,
    mut predicate: impl FnMut(usize) -> Result<bool, Aborted>,
) -> Result<usize, Aborted> {
    let mut low = from;
    let mut high = to;
    while low < high {
        // Double the distance from `from` until an index satisfies the predicate, then bisect.
        let middle = if high == to {
            (2 * low - from).min(high - 1)
        } else {
            usize::midpoint(low, high)
        };
        if predicate(middle)? {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Ok(low)
}

#[test]
fn exponential_search_finds_first_match() {
    for from in 0..4 {
        for to in from..40 {
            for expected in from..=to {
                let found = exponential_search(from, to, |index| Ok(index >= expected));
                assert_eq!(found.ok(), Some(expected), "{from}..{to}");
            }
        }
    }
}
