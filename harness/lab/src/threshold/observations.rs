//! The trials that a threshold search has run, and what they establish about each candidate value
//! of the parameter. A candidate is *sufficient* if it reaches all nodes with at least the target
//! probability. The *curve* is that probability as a function of the parameter.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

use super::{Search, TEST_CONFIDENCE};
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
    /// The number of further trials, in which no value was accepted.
    pub empty: u64,
    /// The number of messages between nodes.
    pub messages: u64,
    /// `true` if a trial ended while nodes were still sending, so that `messages` is not a total.
    pub is_cut_off: bool,
    /// The number of trials that the horizon cut off while their values were still spreading.
    pub timed_out: u64,
    /// The cost of the trials in simulated events.
    pub work: u64,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Tally) {
        self.reached_all += other.reached_all;
        self.empty += other.empty;
        self.messages += other.messages;
        self.is_cut_off |= other.is_cut_off;
        self.timed_out += other.timed_out;
        self.work += other.work;
    }
}

/// The reliability of a candidate that has trials.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Evidence {
    /// The observed probability of reaching all nodes.
    pub estimate: f64,
    /// The trials behind the estimate.
    pub reached_all: Proportion,
}

impl Evidence {
    /// Returns `true` if this candidate is significantly more reliable than `other`.
    fn is_better_than(&self, other: &Evidence) -> bool {
        let interval = |evidence: &Evidence| evidence.reached_all.interval(Confidence::P95);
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
    pub(crate) fn evidence(&self) -> BTreeMap<usize, Evidence> {
        let mut all = BTreeMap::new();
        for (&candidate, &Tally { reached_all, .. }) in &self.candidates {
            if let Some(estimate) = reached_all.estimate() {
                all.insert(
                    candidate,
                    Evidence {
                        estimate,
                        reached_all,
                    },
                );
            }
        }
        all
    }
}

/// The trials of a search, arranged so that the curve always rises through the target. A curve that
/// falls is inverted, so that the same search handles both cases.
pub(super) struct Crossing {
    /// `true` if the first candidate is sufficient, so that reliability can only fall through the
    /// target. The other fields then count a failed trial as a success.
    pub is_inverted: bool,
    pub target: f64,
    pub evidence: BTreeMap<usize, Evidence>,
    pub bounds: Bounds,
}

impl Crossing {
    /// Returns `true` if a candidate that is not ruled out looks as if it were above the target.
    pub(super) fn has_promising_candidate(&self) -> bool {
        let mut open = self.evidence.range(self.bounds.low..);
        open.any(|(_, evidence)| evidence.estimate >= self.target)
    }

    pub(super) fn new(search: &Search, observed: &Observations) -> Crossing {
        let mut target = search.target;
        let mut evidence = observed.evidence();
        let is_inverted = bounds(search, target, &evidence).high == 0;
        if is_inverted {
            target = 1.0 - target;
            for own in evidence.values_mut() {
                own.estimate = 1.0 - own.estimate;
                own.reached_all.successes = own.reached_all.trials - own.reached_all.successes;
            }
        }
        Crossing {
            is_inverted,
            target,
            bounds: bounds(search, target, &evidence),
            evidence,
        }
    }
}

/// Returns the bounds of the first candidate of `search` that is above `target`.
fn bounds(search: &Search, target: f64, evidence: &BTreeMap<usize, Evidence>) -> Bounds {
    let mut bounds = Bounds {
        low: 0,
        high: search.candidates.len(),
        fall: None,
    };
    for (&candidate, own) in evidence {
        match own.reached_all.compare(target, TEST_CONFIDENCE) {
            Some(Ordering::Greater) => {
                bounds.high = candidate;
                break;
            }
            Some(Ordering::Less) if bounds.fall.is_none() => {
                // An insufficient candidate rules out all smaller ones, unless the curve is
                // falling. It may be falling if a smaller candidate did significantly better, or if
                // the very first candidate still looks sufficient.
                let mut smaller = evidence.range(bounds.low..candidate);
                if smaller.any(|(&index, other)| {
                    other.is_better_than(own) || (index == 0 && other.estimate > target)
                }) {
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
