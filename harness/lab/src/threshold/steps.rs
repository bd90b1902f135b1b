//! Chooses which candidate value of a parameter gets the next trials in a threshold search.
//!
//! The search first doubles the parameter until a candidate looks sufficient, because small
//! candidates are the cheapest to run. It then narrows the range by successive elimination: of a
//! few evenly spaced candidates in the range, it gives more trials to the one that is closest to
//! being decided. Unlike bisection, this spends little on a candidate that happens to lie on the
//! threshold, and it has a valid range after every step.

use std::cmp::Reverse;

use super::observations::{Bounds, Crossing, Observations, peak};
use super::{INITIAL_TRIALS, Search, TEST_CONFIDENCE};
use crate::interval::divergence;

/// The range is divided into this many parts, or up to twice as many.
const RANGE_PARTS: usize = 3;

/// Like `RANGE_PARTS`, but for the candidates below the range, which are measured only for the
/// chart.
const CURVE_PARTS: usize = 4;

/// The factor by which a search may exceed its budget while it has found no sufficient candidate.
const BUDGET_WITHOUT_ANSWER: f64 = 8.0;

/// Caps the estimate of the trials that a candidate needs, as a multiple of the trials that it has.
/// Without the cap, a candidate whose first trials happen to be close to the target would look too
/// expensive ever to get more.
const MAX_FORESEEN_GROWTH: f64 = 16.0;

/// The number of trials that each larger candidate gets if the first candidate is sufficient and no
/// trial has failed. It is small, because reliability is then unlikely to fall, and large
/// candidates are expensive.
const SPOT_CHECK_TRIALS: u64 = 32;

/// A request for more trials of one candidate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub candidate: usize,
    /// The number of trials to add.
    pub trials: u64,
}

/// Returns the next step of `search`, or `None` if the search is over.
pub(super) fn next(search: &Search, observed: &Observations) -> Option<Step> {
    let planner = Planner {
        search,
        observed,
        crossing: Crossing::new(search, observed),
    };
    planner.next()
}

struct Planner<'a> {
    search: &'a Search,
    observed: &'a Observations,
    crossing: Crossing,
}

impl Planner<'_> {
    fn next(&self) -> Option<Step> {
        let is_promising = self.crossing.has_promising_candidate();
        // If the first candidate is sufficient and no other looks insufficient, there is no range
        // to narrow.
        let probes = if self.crossing.is_inverted && !is_promising {
            Vec::new()
        } else {
            self.probes()
        };

        let mut untried = Vec::new();
        if is_promising {
            // Try the indices that are multiples of the highest powers of two first, which amounts
            // to bisection.
            untried.extend(&probes);
            untried.sort_by_key(|candidate: &usize| Reverse(candidate.trailing_zeros()));
            untried.extend(grid(0, self.crossing.bounds.low, CURVE_PARTS));
        } else {
            untried.extend(self.explore());
            untried.extend(&probes);
        }

        let steps = probes.iter().filter_map(|&probe| self.extension(probe));
        let extension = steps.min_by(|(_, left), (_, right)| left.total_cmp(right));
        // If reliability seems to fall but too slightly to confirm, try larger candidates, where it
        // may fall further.
        let seeks_fall =
            self.crossing.is_inverted && self.crossing.bounds.high == self.search.candidates.len();
        if seeks_fall && extension.is_none() {
            untried.extend(self.explore());
        }

        let Some(&candidate) = untried.iter().find(|&&index| !self.was_tried(index)) else {
            return extension.map(|(step, _)| step);
        };
        let mut failure_rates = self.crossing.evidence.values().map(|each| each.estimate);
        let wanted = if seeks_fall && failure_rates.all(|rate| rate == 0.0) {
            SPOT_CHECK_TRIALS
        } else {
            INITIAL_TRIALS
        };
        let trials = wanted.min(self.search.trials);
        (self.remaining_work(true) > 0.0).then_some(Step { candidate, trials })
    }

    fn was_tried(&self, candidate: usize) -> bool {
        self.observed.candidates.contains_key(&candidate)
    }

    fn trials(&self, candidate: usize) -> u64 {
        self.observed.candidates[&candidate].reached_all.trials
    }

    /// Returns the candidates to try while none looks sufficient: one twice as large as any so far,
    /// and those around the peak of a curve that falls again.
    fn explore(&self) -> Vec<usize> {
        let last = self.search.candidates.len() - 1;
        let Some((&largest, _)) = self.observed.candidates.last_key_value() else {
            return vec![0];
        };

        let mut candidates = vec![last.min(doubled(largest))];
        if let Some(peak) = peak(&self.crossing.evidence) {
            let below = self.crossing.evidence.range(..peak).next_back();
            let above = self.crossing.evidence.range(peak + 1..).next();
            for (&neighbor, _) in above.into_iter().chain(below) {
                candidates.push(peak.midpoint(neighbor));
            }
        }
        candidates
    }

    /// Returns the candidates in the range that are worth more trials.
    fn probes(&self) -> Vec<usize> {
        let Bounds { low, high, fall } = self.crossing.bounds;
        let largest = self.observed.candidates.keys().next_back();
        let explored = largest.map_or(0, |&largest| doubled(largest));
        let mut end = high.min(fall.unwrap_or(high)).min(explored).max(low);

        // Probe nothing above the first candidate that has never failed, because no larger
        // candidate can be confirmed with fewer trials.
        let mut probes = Vec::new();
        let flawless = self
            .crossing
            .evidence
            .range(low..end)
            .find(|&(&candidate, evidence)| {
                evidence.estimate == 1.0 && self.trials(candidate) < self.search.trials
            });
        if let Some((&candidate, _)) = flawless {
            probes.push(candidate);
            end = candidate;
        }

        // Candidates that have used up their trials are too close to the target, as are those between
        // them. Only the parts of the range on either side can still shrink.
        let exhausted: Vec<usize> = self
            .crossing
            .evidence
            .range(low..end)
            .map(|(&candidate, _)| candidate)
            .filter(|&candidate| self.trials(candidate) >= self.search.trials)
            .collect();
        match exhausted.first().zip(exhausted.last()) {
            Some((&first, &last)) => {
                probes.extend(grid(low, first, 1));
                probes.extend(grid(last + 1, end, 1));
            }
            None => probes.extend(grid(low, end, RANGE_PARTS)),
        }
        probes
    }

    /// Returns the next step for an undecided candidate, and the expected number of trials until it
    /// is decided. Returns `None` if the budget does not allow for the step.
    fn extension(&self, candidate: usize) -> Option<(Step, f64)> {
        let evidence = self.crossing.evidence.get(&candidate)?;
        let tally = &self.observed.candidates[&candidate];
        let so_far = tally.reached_all.trials as f64;

        // Estimate the trials needed for a decision with the Chernoff bound, which is exact for a
        // candidate that has never failed.
        let divergence = divergence(evidence.estimate, self.crossing.target);
        let tail = TEST_CONFIDENCE.0 / 2.0;
        let needed = -libm::log(tail) / divergence;

        // Grow the number of trials by 25% to 100%. Smaller steps would mean too many significance
        // tests, and larger steps could waste trials.
        let total = needed.clamp(1.25 * so_far, 2.0 * so_far).ceil() as u64;
        let trials = total.min(self.search.trials) - tally.reached_all.trials;

        // For a candidate that has never failed, require a budget for all the trials that it needs.
        // Fewer trials cannot confirm it, and would be wasted.
        let least = match evidence.estimate {
            1.0 => (needed - so_far).max(trials as f64),
            _ => trials as f64,
        };
        let work = least * tally.work as f64 / so_far;
        if work > self.remaining_work(evidence.estimate > self.crossing.target) {
            return None;
        }

        let expected = (needed - so_far).clamp(trials as f64, MAX_FORESEEN_GROWTH * so_far);
        Some((Step { candidate, trials }, expected))
    }

    /// Returns the work that is left for a candidate, given whether it may be sufficient.
    fn remaining_work(&self, may_suffice: bool) -> f64 {
        let Some(budget) = self.search.budget else {
            return f64::INFINITY;
        };
        let is_inverted = self.crossing.is_inverted;
        let has_answer = is_inverted || self.crossing.bounds.high < self.search.candidates.len();
        let factor = if may_suffice && !has_answer {
            BUDGET_WITHOUT_ANSWER
        } else {
            1.0
        };

        // If the first candidate is sufficient, do not charge its trials to the budget. Confirming
        // it could otherwise leave nothing for finding where reliability falls.
        let charged = self.observed.candidates.range(usize::from(is_inverted)..);
        let work: u64 = charged.map(|(_, tally)| tally.work).sum();
        factor * budget as f64 - work as f64
    }
}

/// Returns the index to explore after `largest`. Doubling gives powers of two, whose trials
/// [`grid`] can reuse later.
fn doubled(largest: usize) -> usize {
    (2 * largest).max(2)
}

/// Returns evenly spaced indices in `from..to`. There are between `parts` and twice that many,
/// unless the range is too short.
///
/// They are the multiples of a power of two, so that a narrower range reuses the candidates, and
/// hence the trials, of a wider range.
fn grid(from: usize, to: usize, parts: usize) -> impl Iterator<Item = usize> {
    let stride = 1 << (to.saturating_sub(from) / parts).max(1).ilog2();
    (from.next_multiple_of(stride)..to).step_by(stride)
}
