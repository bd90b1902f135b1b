//! Chooses the runs that a curve needs next. The choice depends only on the runs so far.
//!
//! 1. Sweep the whole range coarsely.
//! 2. Bisect wherever two neighbors lean to different sides of the target. If all fall short, look
//!    around the best.
//! 3. Give more runs to the undecided setting that settles the most for the least work, until each
//!    crossing lies between two confirmed settings that are close. Unlike bisection, this spends
//!    little on a setting that happens to lie on the target.

use std::mem;

use itertools::Itertools as _;

use super::rows::{Row, Side, around, best, cheapest, confirmed_neighbors, tail};
use super::{Curve, ProgramRun, VALUES_PER_RUN};
use crate::interval::divergence;
use crate::threshold::Candidates;

/// The number of parts into which the sweep divides the range.
const SWEEP_PARTS: usize = 4;

/// The same for a flat curve below the target, which gives no hint where a hump could be.
const FLAT_PARTS: usize = 16;

/// The least number of parts into which the settings within a crossing divide it.
const CROSSING_PARTS: usize = 3;

/// The runs of a new setting. It takes two to see how much they differ.
const INITIAL_RUNS: u64 = 2;

/// The runs after which a setting that loses values is left undecided.
const MAX_RUNS: u64 = 200;

/// If even a flawless setting needs more runs than this, a search can afford few attempts.
const MANY_RUNS: f64 = 100.0;

/// A setting is assumed to need at most this many times the runs that it has. A few runs that happen
/// to be close to the target would otherwise postpone it forever.
const MAX_FORESEEN_GROWTH: f64 = 8.0;

/// The default limit on work, in events and system calls: a few CPU minutes. Unlike a time limit, it
/// keeps the result reproducible.
pub(super) const BUDGET: u64 = 6_000_000;

/// The least work that a run is charged, for starting its nodes. Few events do not make a run free.
const MIN_WORK_PER_RUN: u64 = BUDGET / 400;

/// The factor by which a search may exceed its budget to find any sufficient setting at all.
const BUDGET_WITHOUT_ANSWER: u64 = 4;

/// The width of a crossing, relative to its upper bound, that is narrow enough. Halving the width
/// takes four times the runs.
const TOLERANCE: f64 = 0.045;

/// A request for more runs of one setting.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub candidate: usize,
    /// The number of runs to add. At least 1.
    pub runs: u64,
}

/// Returns the candidates of the coarse sweep, in ascending order.
pub(super) fn sweep(curve: &Curve) -> Vec<usize> {
    let last = curve.question.candidates.len() - 1;
    (0..=SWEEP_PARTS)
        .map(|part| last * part / SWEEP_PARTS)
        .dedup()
        .collect()
}

/// Returns the next step, or `None` if the search is over.
pub(super) fn next(curve: &Curve) -> Option<Step> {
    let planner = Planner {
        curve,
        rows: curve.rows(),
        work: curve.runs.values().map(|runs| work_of(runs)).sum(),
    };
    let mut sweep = sweep(curve).into_iter();
    if let Some(candidate) = sweep.find(|candidate| !curve.runs.contains_key(candidate)) {
        return Some(planner.first_runs(candidate));
    }
    if planner.remaining_work(Side::Enough) <= 0.0 {
        return None;
    }

    if planner.rows.iter().all(|row| row.leaning == Side::Short) {
        return planner.look_around_best().or_else(|| planner.decide());
    }
    planner
        .bisect()
        .or_else(|| planner.subdivide_crossing())
        .or_else(|| planner.confirm_with_margin())
        .or_else(|| planner.decide())
        .or_else(|| planner.look_around_best())
        .or_else(|| planner.complete_answer())
}

struct Planner<'a> {
    curve: &'a Curve,
    rows: Vec<Row>,
    /// The work of all runs so far.
    work: u64,
}

impl Planner<'_> {
    fn first_runs(&self, candidate: usize) -> Step {
        let runs = INITIAL_RUNS.min(self.curve.requested_runs().unwrap_or(INITIAL_RUNS));
        Step { candidate, runs }
    }

    /// Tries the middle of the widest gap between two neighbors that `is_wanted` selects.
    fn split(&self, is_wanted: impl Fn(&Row, &Row) -> bool) -> Option<Step> {
        let (low, high) = self
            .rows
            .iter()
            .tuple_windows()
            .filter(|(low, high)| distance(low, high) > 1 && is_wanted(low, high))
            .max_by_key(|(low, high)| distance(low, high))?;
        Some(self.first_runs(low.candidate.midpoint(high.candidate)))
    }

    fn bisect(&self) -> Option<Step> {
        self.split(|low, high| low.leaning != high.leaning && !self.are_close(low, high))
    }

    /// Extends the middle of the widest flawless stretch, if a first answer takes many runs. A setting
    /// next to the losses would likely fail halfway, and one at the far end would say little.
    fn confirm_with_margin(&self) -> Option<Step> {
        // A setting that falls short comes first: it takes few runs, and shows how much they differ.
        if self.has_answer() || !self.rows.iter().any(|row| row.is_confirmed) {
            return None;
        }
        let lossy = self.rows.iter().filter(|row| !row.is_flawless());
        let ends = lossy
            .map(|row| row.candidate)
            .chain([self.curve.question.candidates.len()]);
        let mut start = 0;
        let stretch = ends
            .map(|end| mem::replace(&mut start, end + 1)..end)
            .filter(|stretch| self.rows.iter().any(|row| stretch.contains(&row.candidate)))
            .max_by_key(ExactSizeIterator::len)?;

        let middle = stretch.start.midpoint(stretch.end - 1);
        let offset = |row: &&Row| row.candidate.abs_diff(middle);
        let row = self
            .rows
            .iter()
            .min_by_key(offset)
            .filter(|row| self.needs_many_runs(row))?;
        if offset(&row) > stretch.len() / 4 {
            return Some(self.first_runs(middle));
        }
        self.extension(row).map(|(step, _)| step)
    }

    /// Returns the runs that confirm `row` if it ends up with `share`, by the Chernoff bound, which is
    /// exact for a setting that has lost no value.
    fn runs_to_confirm(&self, row: &Row, share: f64) -> f64 {
        let trials = -libm::log(tail(share)) / divergence(share, self.curve.target());
        trials * row.design_effect / VALUES_PER_RUN as f64
    }

    fn needs_many_runs(&self, row: &Row) -> bool {
        self.runs_to_confirm(row, 1.0) > MANY_RUNS
    }

    fn look_around_best(&self) -> Option<Step> {
        if self.has_answer() {
            return None;
        }
        // Nothing can do better than a setting that has lost no value.
        let highest = best(&self.rows).filter(|row| !row.is_flawless())?.share();
        let flat_gap = self.curve.question.candidates.len().div_ceil(FLAT_PARTS);
        self.split(
            |low, high| match (low.share() == highest, high.share() == highest) {
                (true, true) => distance(low, high) > flat_gap,
                (false, false) => false,
                _ => !self.are_close(low, high),
            },
        )
    }

    /// Adds a setting to a crossing that has too few to be narrowed from both sides.
    fn subdivide_crossing(&self) -> Option<Step> {
        let confirmed = self.rows.iter().filter(|row| row.is_confirmed);
        confirmed
            .tuple_windows()
            .filter(|(from, to)| from.leaning != to.leaning && !self.are_close(from, to))
            .find_map(|(from, to)| {
                self.split(|low, high| {
                    (from.candidate..to.candidate).contains(&low.candidate)
                        && distance(low, high) * CROSSING_PARTS > distance(from, to)
                })
            })
    }

    /// Extends the undecided setting that is expected to settle the most candidates per work.
    fn decide(&self) -> Option<Step> {
        let has_losses = !self.rows.iter().all(Row::is_flawless);
        let mut options = Vec::new();
        for (index, row) in self.rows.iter().enumerate() {
            let neighbors = confirmed_neighbors(&self.rows, index);
            let is_in_narrow_crossing = matches!(
                neighbors[..],
                [low, high] if low.leaning != high.leaning && self.are_close(low, high)
            );
            // Flawless rows need equally many runs, and the one next to the losses implies the rest.
            let can_wait = has_losses
                && !self.has_answer()
                && around(&self.rows, index).iter().all(Row::is_flawless);
            if row.verdict.is_some() || is_in_narrow_crossing || can_wait {
                continue;
            }

            let settled = match neighbors.iter().find(|other| other.leaning == row.leaning) {
                Some(neighbor) => distance(neighbor, row),
                None => self.curve.question.candidates.len(),
            };
            if let Some((step, work)) = self.extension(row) {
                options.push((step, work / settled as f64));
            }
        }
        let (step, _) = options
            .into_iter()
            .min_by(|(_, left), (_, right)| left.total_cmp(right))?;
        Some(step)
    }

    /// Returns the next step for an undecided setting, and the expected work until it is decided.
    /// Returns `None` if the limits leave no prospect of that.
    fn extension(&self, row: &Row) -> Option<(Step, f64)> {
        let so_far = row.figures.runs as f64;
        let runs = &self.curve.runs[&row.candidate];
        let work_per_run = work_of(runs) as f64 / so_far;

        let needed = self
            .runs_to_confirm(row, row.share())
            .max(self.curve.min_runs(row.leaning) as f64)
            .max(so_far + 1.0);
        let foreseen = if row.is_flawless() {
            needed
        } else {
            needed.min(MAX_FORESEEN_GROWTH * so_far)
        };

        let limit = match self.curve.requested_runs() {
            Some(runs) => runs,
            None if row.is_flawless() => u64::MAX,
            // The forecast is rough, so only one far beyond the limit ends the attempt.
            None if foreseen > 2.0 * MAX_RUNS as f64 => return None,
            None => MAX_RUNS,
        };
        // Growing by at least a quarter limits the number of tests, and by at most double the waste.
        let total = (needed.clamp(1.25 * so_far, 2.0 * so_far).ceil() as u64).min(limit);
        let step = Step {
            candidate: row.candidate,
            runs: total.saturating_sub(row.figures.runs),
        };

        let work = (foreseen - so_far).max(step.runs as f64) * work_per_run;
        // If no setting can be confirmed, many runs without a loss are the next best answer.
        let is_best_effort = row.is_flawless()
            && !self.has_answer()
            && self.work as f64 + step.runs as f64 * work_per_run <= BUDGET as f64;
        let is_affordable = work <= self.remaining_work(row.leaning);
        (step.runs > 0 && (is_affordable || is_best_effort)).then_some((step, work))
    }

    /// Gives the recommended setting all the runs that the user has allowed, which is the only way
    /// to reveal a rare failure of a whole run.
    fn complete_answer(&self) -> Option<Step> {
        let row = cheapest(&self.rows)?;
        let missing = self.curve.requested_runs()? - row.figures.runs;
        (missing > 0).then_some(Step {
            candidate: row.candidate,
            runs: missing.min(row.figures.runs),
        })
    }

    /// Returns `true` if the settings between two rows are not worth telling apart.
    fn are_close(&self, low: &Row, high: &Row) -> bool {
        let candidates = &self.curve.question.candidates;
        if self.curve.question.trials.is_some() {
            return distance(low, high) <= 1;
        }

        // Narrow bounds ask for a precise answer, however large their values are.
        let span = candidates.value(candidates.len() - 1) - candidates.value(0);
        let [from, to] = [low, high].map(|row| candidates.value(row.candidate));
        let is_within_tolerance = to - from <= TOLERANCE * to.min(span);
        // One of many fractions almost always lies on the target, and could never be decided.
        let is_fine = match *candidates {
            Candidates::Fractions { step, .. } => 2.0 * step <= TOLERANCE * span,
            Candidates::Counts { .. } => false,
        };
        is_within_tolerance || distance(low, high) <= 1 + usize::from(is_fine)
    }

    fn has_answer(&self) -> bool {
        cheapest(&self.rows).is_some()
    }

    /// Returns the work that is left for a setting with this `leaning`.
    fn remaining_work(&self, leaning: Side) -> f64 {
        if self.curve.question.trials.is_some() {
            return f64::INFINITY;
        }
        // An answer needs a confirmed setting on each side of the target.
        let mut confirmed = self.rows.iter().filter(|row| row.is_confirmed);
        // Where that takes hundreds of runs, it is enough to report how many lost no value.
        let is_too_dear = leaning == Side::Enough
            && self.rows.iter().all(|row| self.needs_many_runs(row))
            && self.rows.iter().any(|row| row.is_confirmed);
        let budget = if is_too_dear || confirmed.any(|row| row.leaning == leaning) {
            BUDGET
        } else {
            BUDGET * BUDGET_WITHOUT_ANSWER
        };
        budget as f64 - self.work as f64
    }
}

fn work_of(runs: &[ProgramRun]) -> u64 {
    runs.iter().map(|run| run.work.max(MIN_WORK_PER_RUN)).sum()
}

/// Returns the number of steps between the candidates of two rows.
fn distance(one: &Row, other: &Row) -> usize {
    one.candidate.abs_diff(other.candidate)
}
