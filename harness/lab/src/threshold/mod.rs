//! Searches for the parameter values that reach all nodes with a target probability.
//!
//! A *candidate* is one value of the parameter. It gets more trials until it is known to be below
//! the target or above it. Those that are too close to decide within [`Search::trials`] and
//! [`Search::budget`] remain in the result:
//!
//! ```text
//!   P   1 ┤                    ·  ·  ·  ·
//!  target ┼ ─ ─ ─ ─ ─ ─ ─ ┼ ─ ┼ ─ ─ ─ ─ ─      the result is a range: from the first candidate
//!         │           ·                        not below the target to the first one above it
//!       0 ┤ ·  ·  ·
//! ```
//!
//! If the smallest candidate is already sufficient, a larger value may be less reliable. The search
//! then continues upward, and looks for the first candidate that falls short. It never starts with
//! the largest candidates, where a single trial of a large cluster can cost the whole budget.
//!
//! A search makes a significance test after each step, and almost never takes more than 400 steps.
//! With a Bonferroni correction for 400 tests, all its tests hold simultaneously with 99.9%
//! confidence.

mod candidates;
mod observations;
mod result;
mod steps;

use std::collections::btree_map::{BTreeMap, Entry};

use swelkie_nodes::registry::ParsedSpec;
use swelkie_protocol::{Peer, Seed};
use swelkie_workloads::topology::Shape;

use super::cell::{Cell, CellError, CellTopology, Until};
use super::estimate::ExpectedValue;
use super::interval::Confidence;
use super::measure::{CutOff, Detail};
use super::runner::{self, Control};
use super::{Milestone, theory};
use steps::Step;

pub use candidates::{Candidates, CandidatesError};
pub(crate) use observations::peak;
pub use observations::{Observations, Tally};
pub use result::Threshold;
pub(crate) use result::adjective;

/// A search for one threshold.
#[derive(Clone, Debug)]
pub struct Search {
    /// The conditions. The strategy contains a placeholder for the parameter, such as `{fanout}`.
    pub cell: Cell,
    /// The name of the parameter to vary.
    pub parameter: String,
    /// The candidate values of the parameter.
    pub candidates: Candidates,
    /// The required probability of reaching all nodes.
    pub target: f64,
    /// The maximum number of trials per candidate.
    pub trials: u64,
    /// The number of simulated events after which the search stops, and returns the range that it
    /// has found so far. Until a candidate is known to be sufficient, the search may use up to
    /// eight times as many. Unlike a time limit, this keeps the result reproducible.
    pub budget: Option<u64>,
    /// The expected threshold.
    pub expect: Option<ExpectedValue>,
}

/// The end of a search.
#[derive(Debug)]
pub enum Outcome {
    /// The range is as narrow as the limits of the search allow.
    Finished(Threshold),
    /// The search was canceled, with this range so far.
    Canceled(Threshold),
}

impl Outcome {
    /// Returns the result, or `None` if the search was canceled.
    #[must_use]
    pub fn finished(self) -> Option<Threshold> {
        match self {
            Outcome::Finished(threshold) => Some(threshold),
            Outcome::Canceled(_) => None,
        }
    }
}

/// The strategy whose cost a threshold is compared with.
pub(crate) const FLOODING: &str = "flood";

/// The key of the target probability among the values of a search.
pub(crate) const TARGET: &str = "target";

/// The confidence level of each of up to 400 tests. α is doubled, because a candidate lies on one
/// side of the target, so only one of the two tails can lead to a wrong decision.
const TEST_CONFIDENCE: Confidence = Confidence(2.0 * 0.001 / 400.0);

/// The number of trials with which a candidate starts.
const INITIAL_TRIALS: u64 = 256;

/// The default budget for a strategy: a few CPU seconds.
pub(crate) const STRATEGY_BUDGET: u64 = 100_000_000;

/// The work that a trial is charged for each node, in events, in addition to messages and timers.
const EVENTS_PER_NODE: u64 = 5;

/// The most messages to simulate, and the most trials to run, to measure the cost of flooding.
const FLOODING_MESSAGES: u64 = 4_000_000;
const FLOODING_TRIALS: u64 = 1000;

/// Returns the default limit on trials per candidate: 100,000, or twice [`min_trials`].
#[must_use]
pub(crate) fn default_trials(target: f64) -> u64 {
    (2 * min_trials(target)).max(100_000)
}

/// Returns the number of consecutive successes needed to establish a probability of `target`.
#[must_use]
pub(crate) fn min_trials(target: f64) -> u64 {
    (libm::log(TEST_CONFIDENCE.0 / 2.0) / libm::log(target)).ceil() as u64
}

/// Returns the text that stands for `parameter` in a strategy, such as `{fanout}`.
#[must_use]
pub fn placeholder(parameter: &str) -> String {
    format!("{{{parameter}}}")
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
            "{} parameter={} candidates={} target={} trials={} budget={:?} seed={}",
            self.cell.result_key(),
            self.parameter,
            self.candidates,
            self.target,
            self.trials,
            self.budget,
            seed.0
        )
    }

    /// Runs the search, and calls `on_step` with the range so far after each step.
    ///
    /// # Errors
    /// Returns an error if a trial's topology or faults do not fit the cluster, if the strategy
    /// panics, or if no node accepts a value.
    pub fn run(
        &self,
        seed: Seed,
        control: Control,
        on_step: &dyn Fn(&Threshold),
    ) -> Result<Outcome, CellError> {
        let mut observed = Observations {
            flooding: self.measure_flooding(seed, control)?,
            ..Observations::default()
        };

        let mut cells = BTreeMap::new();
        while let Some(step) = steps::next(self, &observed) {
            let cell = match cells.entry(step.candidate) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let cell = self.candidate_cell(step.candidate);
                    entry.insert(runner::calibrate(cell, seed, control)?)
                }
            };
            let Some(tally) = Self::run_step(cell, step, &mut observed, seed, control)? else {
                return Ok(Outcome::Canceled(Threshold::new(self, seed, observed)));
            };
            *observed.candidates.entry(step.candidate).or_default() += tally;
            on_step(&Threshold::new(self, seed, observed.clone()));
        }
        Ok(Outcome::Finished(Threshold::new(self, seed, observed)))
    }

    /// Runs the trials that follow those in `observed`. Returns `None` if they were canceled.
    fn run_step(
        cell: &Cell,
        step: Step,
        observed: &mut Observations,
        seed: Seed,
        control: Control,
    ) -> Result<Option<Tally>, CellError> {
        let so_far = observed.candidates.get(&step.candidate);

        // Hops and bytes do not matter, so none of the trials is detailed.
        let first = so_far.map_or(0, |tally| tally.reached_all.trials + tally.empty);
        let trials = first..first + step.trials;
        let Some(batch) = runner::run_trials(cell, seed, trials, 0, control)? else {
            return Ok(None);
        };
        if so_far.is_none() && batch.empty == step.trials {
            return Err(CellError::NothingAccepted);
        }
        observed.activity |= batch.activity;

        let setup = step.trials * u64::from(cell.nodes) * EVENTS_PER_NODE;
        Ok(Some(Tally {
            reached_all: batch.reaching(Milestone::P100),
            empty: batch.empty,
            messages: batch.messages(),
            is_cut_off: batch.cut_off != CutOff::default() || batch.storms > 0,
            timed_out: batch.timed_out,
            work: batch.events + setup,
        }))
    }

    /// Returns the messages per value of flooding, or `None` if that is too expensive to measure.
    fn measure_flooding(&self, seed: Seed, control: Control) -> Result<Option<f64>, CellError> {
        let mut cell = Cell {
            strategy: FLOODING.to_owned(),
            until: Until::Quiescent,
            ..self.cell.clone()
        };
        // If the strategy ignores the topology, compare it with flooding on the complete graph.
        if self.candidate_cell(0).parsed_strategy().follows_topology() == Some(false) {
            cell.topology = CellTopology::Shape(Shape::Total);
        }

        let nodes = u64::from(cell.nodes);
        let links = match cell.conditions(seed, Detail::Basic)?.neighbors {
            Some(graph) => (0..cell.nodes)
                .map(|node| graph.neighbors(Peer(node)).len() as u64)
                .sum(),
            None => nodes * nodes,
        };
        let broadcasts = u64::from(cell.broadcasts);
        let trials = (FLOODING_MESSAGES / links.max(1) / broadcasts).min(FLOODING_TRIALS);
        if trials == 0 {
            return Ok(None);
        }

        let silent = Control {
            progress: &|_| {},
            ..control
        };
        let totals = runner::run_trials(&cell, seed, 0..trials, 0, silent)?
            .filter(|batch| batch.cut_off == CutOff::default() && batch.empty < trials);
        Ok(totals
            .map(|batch| batch.messages() as f64 / ((trials - batch.empty) * broadcasts) as f64))
    }

    /// Returns the theoretical threshold, if there is one. The theory covers only a single
    /// broadcast with the `sample` strategy choosing among all nodes. It allows for message loss,
    /// but not for other faults or for limits that end a trial early.
    #[must_use]
    pub fn theory(&self) -> Option<f64> {
        let cell = self.candidate_cell(0);
        let parsed = cell.parsed_strategy();
        let is_among_others = parsed.follows_topology() == Some(false);
        let is_complete_graph =
            is_among_others || matches!(cell.topology, CellTopology::Shape(Shape::Total));
        let may_end_early = cell.idle.is_some() || cell.sets("horizon");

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
