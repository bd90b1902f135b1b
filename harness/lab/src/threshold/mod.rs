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

use swelkie_nodes::registry;
use swelkie_protocol::Seed;

use super::cell::{Cell, CellError};
use super::estimate::ExpectedValue;
use super::interval::{Confidence, Interval, Proportion};
use super::runner::{self, Control};
use super::theory;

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

/// The number of intervals assumed by the Bonferroni correction.
const MAX_INTERVALS: f64 = 200.0;
/// The confidence level of each individual interval.
const INTERVAL_CONFIDENCE: Confidence = Confidence(0.001 / MAX_INTERVALS);

/// The number of trials before a candidate's interval is first examined.
const INITIAL_TRIALS: u64 = 1000;

/// Returns the default limit on trials per candidate: about ten seconds on one core, at most
/// 100,000 trials, but always at least twice [`min_trials`].
#[must_use]
pub(crate) fn default_trials(nodes: u32, target: f64) -> u64 {
    let nodes = f64::from(nodes);
    let trials = 1e9 / (nodes * (nodes.ln() + 7.0));
    (trials.min(100_000.0) as u64).max(2 * min_trials(target))
}

/// Returns the number of consecutive successes needed to establish a probability of `target`.
#[must_use]
pub(crate) fn min_trials(target: f64) -> u64 {
    ((INTERVAL_CONFIDENCE.0 / 2.0).ln() / target.ln()).ceil() as u64
}

/// The reason why a search ended early: an error, or `None` if it was canceled.
type Aborted = Option<CellError>;

impl Search {
    /// Returns the cell for the candidate with the given index.
    #[must_use]
    pub(crate) fn candidate_cell(&self, candidate: usize) -> Cell {
        let placeholder = format!("{{{}}}", self.parameter);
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
            self.cell.key(),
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
            Err(None) => Ok(None),
            Err(Some(error)) => Err(error),
        }
    }

    fn find(&self, seed: Seed, control: Control) -> Result<Threshold, Aborted> {
        let mut results: BTreeMap<usize, Proportion> = BTreeMap::new();
        // Runs a candidate until its interval excludes the target or the trial limit is reached.
        let mut interval = |candidate: usize| loop {
            let observed = results.entry(candidate).or_default();
            let interval = observed.interval(INTERVAL_CONFIDENCE);
            if observed.trials > 0
                && (!interval.contains(self.target) || observed.trials >= self.trials)
            {
                return Ok::<Interval, Aborted>(interval);
            }
            let until = (4 * observed.trials).max(INITIAL_TRIALS).min(self.trials);
            let trials = observed.trials..until;
            let batch =
                runner::run_trials(&self.candidate_cell(candidate), seed, trials, 0, control);
            *observed += batch.map_err(Some)?.ok_or(None)?.reaching(100);
        };
        let count = self.candidates.len();
        let low = exponential_search(0, count, |index| Ok(interval(index)?.high >= self.target))?;
        let high = exponential_search(low, count, |index| Ok(interval(index)?.low > self.target))?;
        Ok(Threshold::new(self, seed, [low, high], &results))
    }

    /// Returns the theoretical threshold, if there is one. Theory covers a single broadcast with
    /// the `sample` strategy among all nodes, without a fault schedule.
    #[must_use]
    pub fn theory(&self) -> Option<f64> {
        let (name, settings) = registry::settings(&self.candidate_cell(0).strategy).ok()?;
        let (cell, target) = (&self.cell, self.target);
        let is_plain_sampling = name == "sample"
            && settings.choice("among") == "others"
            && settings.choice("back") == "yes"
            && cell.faults.is_none()
            && cell.immune == 0.0
            && cell.immune_hubs == 0.0
            && cell.broadcasts == 1;
        match self.parameter.as_str() {
            "fanout" if is_plain_sampling && settings.fraction("share") == 0.0 => {
                theory::min_fanout(cell.nodes, target, cell.loss).map(f64::from)
            }
            "share" if is_plain_sampling => theory::min_share(cell.nodes, target, cell.loss),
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
    let (mut low, mut high) = (from, to);
    while low < high {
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
