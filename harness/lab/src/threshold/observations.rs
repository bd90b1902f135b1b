//! The trials of a search, and what they establish about each candidate.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};
use statrs::distribution::{ContinuousCDF as _, Normal, StudentsT};

use super::{PROGRAM_TEST_CONFIDENCE, Search};
use crate::effect::Activity;
use crate::interval::{Confidence, Proportion};

/// The trials of a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Observations {
    /// The trials of each candidate that was tried, by its index.
    pub candidates: BTreeMap<usize, Tally>,
    /// The kinds of event that occurred in any trial.
    pub activity: Activity,
    /// The messages per value of flooding under the same conditions, if they were measured.
    pub flooding: Option<f64>,
}

/// The sums over the trials of one candidate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Tally {
    /// The trials that reached all nodes.
    pub reached_all: Proportion,
    /// The same for each run of a program. Empty for a strategy, whose trials are independent.
    pub runs: Vec<Proportion>,
    /// The number of messages between nodes.
    pub messages: u64,
    /// `true` if a trial ended while nodes were still sending, so that `messages` is not a total.
    pub is_cut_off: bool,
    /// The number of trials that the horizon cut off before they reached all nodes.
    pub timed_out: u64,
    /// The cost of the trials in simulated events.
    pub work: u64,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Tally) {
        self.reached_all += other.reached_all;
        self.runs.extend(other.runs);
        self.messages += other.messages;
        self.is_cut_off |= other.is_cut_off;
        self.timed_out += other.timed_out;
        self.work += other.work;
    }
}

impl Tally {
    /// Returns Pearson's χ² for the differences between the runs, and its degrees of freedom.
    /// Returns `None` if there are no differences to measure.
    fn chi_squared(&self) -> Option<(f64, f64)> {
        let mean = self.reached_all.estimate()?;
        if self.runs.len() < 2 || mean == 0.0 || mean == 1.0 {
            return None;
        }

        let mut sum = 0.0;
        for run in &self.runs {
            let expected = run.trials as f64 * mean;
            let deviation = run.successes as f64 - expected;
            sum += deviation * deviation / (expected * (1.0 - mean));
        }
        Some((sum, self.runs.len() as f64 - 1.0))
    }
}

/// The trials of a candidate, reduced to as many independent trials as they are worth.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Evidence {
    /// The observed probability of reaching all nodes.
    pub estimate: f64,
    /// The equivalent independent trials.
    pub independent: Proportion,
    /// The number of trials that are worth one independent trial.
    pub design_effect: f64,
}

impl Evidence {
    /// Returns `true` if this candidate is significantly more reliable than `other`.
    fn is_better_than(&self, other: &Evidence) -> bool {
        let interval = |evidence: &Evidence| evidence.independent.interval(Confidence::P95);
        self.estimate > other.estimate && interval(self).low > interval(other).high
    }
}

/// What the trials establish about the threshold, in indices of candidates.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// The first candidate that may be sufficient, or the number of candidates.
    pub low: usize,
    /// The first candidate that is sufficient, or the number of candidates.
    pub high: usize,
    /// The first candidate after `low` at which the curve has fallen below the target again.
    pub fall: Option<usize>,
}

impl Observations {
    /// Returns the evidence about each candidate that was tried.
    ///
    /// The values of one run may succeed or fail together, for example if a node draws its peers
    /// once. The number of trials is therefore divided by the design effect: the ratio of the
    /// variance between runs to that of independent trials (Rao and Scott, Biometrics 48, 1992).
    pub(crate) fn evidence(&self) -> BTreeMap<usize, Evidence> {
        let pooled = self.pooled_design_effect();

        let mut all = BTreeMap::new();
        for (&candidate, tally) in &self.candidates {
            let Some(estimate) = tally.reached_all.estimate() else {
                continue;
            };
            let trials = tally.reached_all.trials as f64;

            let mut design_effect = 1.0;
            if !tally.runs.is_empty() {
                let own = tally.chi_squared().map_or(1.0, |(sum, df)| sum / df);
                // Runs are independent, so at worst each is worth one trial.
                design_effect = own.max(pooled).clamp(1.0, trials / tally.runs.len() as f64);
            }

            let worth = (trials / design_effect).round();
            let evidence = Evidence {
                estimate,
                independent: Proportion {
                    successes: (estimate * worth).round() as u64,
                    trials: worth as u64,
                },
                design_effect,
            };
            all.insert(candidate, evidence);
        }
        all
    }

    /// Returns the design effect over all candidates.
    ///
    /// A candidate that has never failed shows nothing about how its failures would be spread over
    /// runs, so it relies on the candidates that have. An estimate from few runs is raised by the
    /// ratio of Student's t to the normal quantile (Korn and Graubard, Survey Methodology 24, 1998).
    fn pooled_design_effect(&self) -> f64 {
        let mut sum = 0.0;
        let mut degrees_of_freedom = 0.0;
        for (own_sum, own_df) in self.candidates.values().filter_map(Tally::chi_squared) {
            sum += own_sum;
            degrees_of_freedom += own_df;
        }

        let Ok(student) = StudentsT::new(0.0, 1.0, degrees_of_freedom) else {
            return f64::INFINITY;
        };
        let tail = PROGRAM_TEST_CONFIDENCE.0 / 2.0;
        let ratio = student.inverse_cdf(tail) / Normal::standard().inverse_cdf(tail);
        sum / degrees_of_freedom * ratio * ratio
    }

    /// Returns the cost of all trials in simulated events.
    pub(super) fn work(&self) -> u64 {
        self.candidates.values().map(|tally| tally.work).sum()
    }
}

/// Returns the bounds of the threshold of `search`.
pub(super) fn bounds(search: &Search, evidence: &BTreeMap<usize, Evidence>) -> Bounds {
    let mut bounds = Bounds {
        low: 0,
        high: search.candidates.len(),
        fall: None,
    };
    for (&candidate, own) in evidence {
        match own
            .independent
            .compare(search.target, search.test_confidence())
        {
            Some(Ordering::Greater) => {
                bounds.high = candidate;
                break;
            }
            Some(Ordering::Less) if bounds.fall.is_none() => {
                // An insufficient candidate rules out the smaller ones, unless one did better.
                let mut smaller = evidence.range(bounds.low..candidate);
                if smaller.any(|(_, other)| other.is_better_than(own)) {
                    bounds.fall = Some(candidate);
                } else {
                    bounds.low = candidate + 1;
                }
            }
            _ => {}
        }
    }
    bounds
}

/// Returns the most reliable candidate, if a larger one did significantly worse.
pub(crate) fn peak(evidence: &BTreeMap<usize, Evidence>) -> Option<usize> {
    let (&candidate, best) = evidence
        .iter()
        .max_by(|(_, left), (_, right)| left.estimate.total_cmp(&right.estimate))?;
    let mut larger = evidence.range(candidate + 1..);
    larger
        .any(|(_, other)| best.is_better_than(other))
        .then_some(candidate)
}
