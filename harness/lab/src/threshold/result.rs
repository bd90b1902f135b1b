//! The stored result of a search: one line of JSON in `thresholds.jsonl`.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;

use super::observations::Crossing;
use super::{Candidates, Observations, Search, Tally};
use crate::effect::Ineffective;
use crate::estimate::{Agreement, ExpectedValue, FLOAT_TOLERANCE};
use crate::result::VERSION;

/// The largest difference between the bounds of an integer threshold that still confirms an
/// expected value.
const MAX_COUNT_STEPS: usize = 2;

/// The maximum half-width of a threshold range that confirms an expected value, as a fraction of
/// that value.
const MAX_RELATIVE_MARGIN: f64 = 0.1;

/// The result of a threshold search.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Threshold {
    /// The version of the format.
    pub version: u32,
    /// The inputs of the search. See [`Search::key`].
    pub key: String,
    /// The topology, and the other conditions that distinguish this search from others, except for
    /// `nodes` and `target`.
    pub labels: Vec<(String, String)>,
    /// The conditions that the experiment sets, but that had no effect.
    pub ineffective: Vec<Ineffective>,
    /// The strategy, with a placeholder for the parameter.
    pub strategy: String,
    /// The name of the parameter.
    pub parameter: String,
    /// The candidate values of the parameter.
    pub candidates: Candidates,
    /// The number of nodes.
    pub nodes: u32,
    /// The number of values in each trial.
    pub broadcasts: u32,
    /// The required probability of reaching all nodes.
    pub target: f64,
    /// The expected threshold, as written in the experiment.
    pub expect: Option<ExpectedValue>,
    /// The theoretical threshold, if there is one.
    pub theory: Option<f64>,
    /// The indices of the smallest and largest candidates that could be the threshold. An index
    /// equal to the number of candidates means that no candidate is known to reach the target.
    pub range: [usize; 2],
    /// `true` if the first candidate is sufficient and a larger one seems not to be. The threshold is
    /// then the last sufficient candidate before that fall.
    pub is_falling: bool,
    /// The trials of the candidates.
    pub observed: Observations,
}

/// Formats as `7`, `95.2%–95.8%`, `23 or more, or none`, `at most 5`, `up to 3`, `unknown` or
/// `none found`.
impl fmt::Display for Threshold {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let [low, high] = self
            .values()
            .map(|bound| bound.map(|value| self.candidates.display(value)));
        if self.is_falling {
            f.write_str("up to ")?;
        }
        match (low, high) {
            (None, _) => f.write_str("none found"),
            (_, Some(high)) if self.may_be_below_bounds() => write!(f, "at most {high}"),
            (_, None) if self.range[0] == 0 => f.write_str("unknown"),
            (Some(low), None) => write!(f, "{low} or more, or none"),
            (Some(low), Some(high)) if low == high => f.write_str(&low),
            (Some(low), Some(high)) => write!(f, "{low}–{high}"),
        }
    }
}

/// Returns the adjective for the parameter in a heading above `thresholds`.
pub(crate) fn adjective<'a>(thresholds: impl IntoIterator<Item = &'a Threshold>) -> &'static str {
    // A falling threshold is not called "largest", because reliability may rise again beyond its
    // first fall.
    if thresholds.into_iter().any(|found| found.is_falling) {
        "sufficient"
    } else {
        "smallest"
    }
}

impl Threshold {
    /// Creates the result of `search`.
    #[must_use]
    pub fn new(search: &Search, seed: Seed, observed: Observations) -> Threshold {
        let crossing = Crossing::new(search, &observed);
        let is_falling = crossing.is_inverted && crossing.has_promising_candidate();
        let bounds = crossing.bounds;
        let range = if is_falling {
            [bounds.low - 1, bounds.high - 1]
        } else if crossing.is_inverted {
            [0, 0]
        } else {
            [bounds.low, bounds.high]
        };

        // The number of nodes has its own column.
        let mut labels = search.cell.labels.clone();
        labels.retain(|(name, _)| name != "nodes");
        // A threshold means little without its topology, so that is shown even if it never varies.
        if !labels.iter().any(|(name, _)| name == "topology") {
            labels.push(("topology".to_owned(), search.cell.topology.to_string()));
        }

        Threshold {
            version: VERSION,
            key: search.key(seed),
            labels,
            ineffective: search
                .candidate_cell(0)
                .ineffective_conditions(observed.activity),
            strategy: search.cell.strategy.clone(),
            parameter: search.parameter.clone(),
            candidates: search.candidates,
            nodes: search.cell.nodes,
            broadcasts: search.cell.broadcasts,
            target: search.target,
            expect: search.expect.clone(),
            theory: search.theory(),
            range,
            is_falling,
            observed,
        }
    }

    /// Returns the lower and upper bounds of the threshold. A bound is `None` if it is beyond the
    /// last candidate.
    #[must_use]
    pub fn values(&self) -> [Option<f64>; 2] {
        let candidates = &self.candidates;
        self.range
            .map(|index| (index < candidates.len()).then(|| candidates.value(index)))
    }

    /// Returns the indices of the candidates that the trials put on neither side of the target.
    pub(crate) fn undecided(&self) -> Option<RangeInclusive<usize>> {
        let [low, high] = self.range;
        // Leave out the end of the range that is known to be sufficient.
        (low < high).then(|| {
            if self.is_falling {
                low + 1..=high
            } else {
                low..=high - 1
            }
        })
    }

    /// Returns `true` if the threshold may be a value below the first candidate.
    pub(crate) fn may_be_below_bounds(&self) -> bool {
        !self.is_falling && self.range[0] == 0 && self.candidates.omits_smaller_values()
    }

    /// Returns the bound of the threshold that is known to be sufficient, if there is one.
    pub(crate) fn sufficient_value(&self) -> Option<f64> {
        let [low, high] = self.values();
        if self.is_falling { low } else { high }
    }

    /// Returns the trials of the candidate at [`Self::sufficient_value`].
    pub(crate) fn sufficient(&self) -> Option<&Tally> {
        let [low, high] = self.range;
        let candidate = if self.is_falling { low } else { high };
        self.observed.candidates.get(&candidate)
    }

    /// Returns the messages per value at [`Self::sufficient_value`]. Returns `None` if trials ended
    /// before the nodes had finished, because the count would then mostly measure the length of a
    /// trial.
    pub(crate) fn messages_per_value(&self) -> Option<f64> {
        let tally = self.sufficient().filter(|tally| !tally.is_cut_off)?;
        let values = tally.reached_all.trials * u64::from(self.broadcasts);
        Some(tally.messages as f64 / values as f64)
    }

    /// Returns the total number of trials over all candidates.
    #[must_use]
    pub fn trials(&self) -> u64 {
        let tallies = self.observed.candidates.values();
        tallies.map(|tally| tally.reached_all.trials).sum()
    }

    /// Compares the range with the expected threshold. Returns `None` if there is none.
    ///
    /// A count must be in the range exactly, and a fraction to within half a unit of its last
    /// digit. A wide range is inconclusive.
    #[must_use]
    pub fn check(&self) -> Option<Agreement> {
        let expected = self.expect.as_ref()?;

        // A bound beyond the last candidate leaves the range open-ended.
        let [low, high] = self.values().map(|value| value.unwrap_or(f64::INFINITY));

        let plausible = match self.candidates {
            Candidates::Counts { .. } => low..=high,
            Candidates::Fractions { step, .. } => {
                // The true threshold is up to one step beyond the sufficient candidates.
                let rounding = expected.unit() / 2.0 * (1.0 + FLOAT_TOLERANCE);
                if self.is_falling {
                    low - rounding..=high + step + rounding
                } else {
                    low - step - rounding..=high + rounding
                }
            }
        };

        // The width is measured in candidates for counts, and relative to the value for fractions.
        let [low_index, high_index] = self.range;
        let is_narrow = match self.candidates {
            Candidates::Counts { .. } => high_index - low_index <= MAX_COUNT_STEPS,
            Candidates::Fractions { .. } => {
                high - low <= 2.0 * MAX_RELATIVE_MARGIN * expected.value()
            }
        };

        let agreement = if !plausible.contains(&expected.value()) {
            Agreement::Disagrees(format!("{expected} is ruled out: {self}"))
        } else if !is_narrow {
            Agreement::Inconclusive(format!("the range {self} is too wide; run more trials"))
        } else if low == high {
            Agreement::Agrees("exactly".to_owned())
        } else {
            Agreement::Agrees(format!("within {self}"))
        };
        Some(agreement)
    }
}
