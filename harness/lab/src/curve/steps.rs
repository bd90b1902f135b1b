//! Chooses which setting of a program's parameter to run next, in the search for the settings that
//! meet a target reliability. The choice depends only on the runs so far. The *candidates* are the
//! settings that may be tried, and a *row* holds the measurements of one of them. A row's *leaning*
//! is the side of the target on which it was measured, and becomes its *verdict* once the runs
//! support it well enough. A *flawless* row has lost no value.
//!
//! 1. Sweep the range, and halve each wide gap in which the curve may cross the target.
//! 2. If there is no such gap, give more runs to the undecided setting whose verdict is expected to
//!    settle the most candidates for the least work.
//! 3. Stop when each crossing is narrow, or when no further verdict is expected within the budget.
//!
//! Judge any change by `tests/benchmark.rs`.

use itertools::Itertools as _;

use super::rows::{Row, Side, around, best, cheapest, confirmed_neighbors, tail};
use super::{Curve, ProgramRun, VALUES_PER_RUN};
use crate::interval::divergence;

/// The number of parts into which the sweep, a first coarse pass, divides the range.
const SWEEP_PARTS: usize = 4;

/// The maximum number of parts into which new settings may divide an undecided range.
const UNDECIDED_PARTS: usize = 8;

/// The number of runs with which a new setting starts. Two are needed to see how much runs differ.
const INITIAL_RUNS: u64 = 2;

/// Caps the estimate of the runs that a setting needs, as a multiple of the runs that it has.
/// Without the cap, a setting whose first runs happen to be close to the target would look too
/// expensive ever to get more.
const MAX_FORESEEN_GROWTH: f64 = 8.0;

/// The default limit on work, in events and system calls: a few CPU minutes. Unlike a time limit, it
/// keeps the result reproducible.
pub(super) const BUDGET: u64 = 5_000_000;

/// The least work that a run is charged, which limits the number of runs of a cheap program.
const MIN_WORK_PER_RUN: u64 = BUDGET / 100;

/// The factor by which a search may exceed its budget while it has found no sufficient setting. If
/// each run loses either all its values or none, confirming a target of 99% takes 300 flawless
/// runs.
const BUDGET_WITHOUT_ANSWER: u64 = 5;

/// The search stops narrowing the gap in which the curve crosses the target once the gap's width is
/// at most this fraction of the setting at its upper end. Halving the width would take four times
/// the runs.
const TOLERANCE: f64 = 0.06;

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
    if planner.work + INITIAL_RUNS * MIN_WORK_PER_RUN > planner.budget() {
        return None;
    }
    planner
        .split()
        .or_else(|| planner.decide())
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

    /// Tries the middle of the widest gap in which the curve may cross the target.
    fn split(&self) -> Option<Step> {
        let best = best(&self.rows)?;
        let (low, high) = self
            .rows
            .iter()
            .tuple_windows()
            .filter(|(low, high)| {
                !self.are_close(low, high) && self.is_worth_splitting(low, high, best)
            })
            .max_by_key(|(low, high)| distance(low, high))?;
        Some(self.first_runs(low.candidate.midpoint(high.candidate)))
    }

    fn is_worth_splitting(&self, low: &Row, high: &Row, best: &Row) -> bool {
        let candidates = self.curve.question.candidates.len();
        if best.leaning == Side::Short {
            // No setting seems to be enough, so look for a peak in the gaps next to the best
            // setting. If the curve is flat, a peak could be anywhere, so split only the wide gaps.
            let is_flat = low.share() == high.share();
            let is_wide = distance(low, high) as f64 > (TOLERANCE * candidates as f64).ceil();
            return low.share().max(high.share()) == best.share() && (is_wide || !is_flat);
        }

        // A setting that stays undecided despite extra runs may lie exactly on the target. Only new
        // settings beside it can then narrow the range.
        let is_stuck = |row: &Row| row.figures.runs > INITIAL_RUNS && !row.is_flawless();
        let may_cross = match (low.verdict, high.verdict) {
            _ if low.leaning != high.leaning => true,
            (None, None) => low.is_flawless() != high.is_flawless(),
            (None, Some(_)) => is_stuck(low),
            (Some(_), None) => is_stuck(high),
            (Some(_), Some(_)) => false,
        };

        // Limit how finely an undecided range is divided, because the leanings that guide the
        // bisection may be due to chance. If runs tend to lose all their values together and the
        // default budget applies, only halve the range: the first runs of a setting then say almost
        // nothing, and the budget allows for few verdicts.
        let do_whole_runs_fail = best.design_effect > VALUES_PER_RUN as f64 / 2.0;
        let parts = if do_whole_runs_fail && self.curve.question.trials.is_none() {
            2
        } else {
            UNDECIDED_PARTS
        };
        let mut decided = self
            .rows
            .iter()
            .filter(|row| row.verdict.is_some())
            .map(|row| row.candidate);
        let from = decided.clone().rfind(|&other| other <= low.candidate);
        let to = decided.find(|&other| other >= high.candidate);
        let undecided = to.unwrap_or(candidates - 1) - from.unwrap_or(0);
        may_cross && distance(low, high) * parts > undecided
    }

    /// Gives more runs to the undecided setting that is expected to settle the most candidates per
    /// unit of work.
    fn decide(&self) -> Option<Step> {
        let has_losses = !self.rows.iter().all(Row::is_flawless);
        let mut options = Vec::new();
        for (index, row) in self.rows.iter().enumerate() {
            let neighbors = confirmed_neighbors(&self.rows, index);
            let is_in_narrow_crossing = matches!(
                neighbors[..],
                [low, high] if low.leaning != high.leaning && self.are_close(low, high)
            );
            // While some row has losses and no setting is confirmed to be enough, postpone a
            // flawless row whose neighbors are flawless too. Every flawless row takes the same
            // number of runs to confirm, and confirming the one next to the lossy rows implies the
            // others.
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

        // Estimate the trials needed for a verdict with the Chernoff bound, which is exact for a
        // setting that has lost no value.
        let trials = -libm::log(tail(row.share())) / divergence(row.share(), self.curve.target());
        let needed = (trials * row.design_effect / VALUES_PER_RUN as f64)
            .max(self.curve.min_runs(row.leaning) as f64)
            .max(so_far + 1.0);
        let foreseen = if row.is_flawless() {
            needed
        } else {
            needed.min(MAX_FORESEEN_GROWTH * so_far)
        };

        let limit = self.curve.requested_runs().unwrap_or(u64::MAX);
        // Grow the number of runs by 25% to 100%. Smaller steps would mean too many significance
        // tests, and larger steps could waste runs.
        let total = (needed.clamp(1.25 * so_far, 2.0 * so_far).ceil() as u64).min(limit);
        let step = Step {
            candidate: row.candidate,
            runs: total.saturating_sub(row.figures.runs),
        };

        let work = (foreseen - so_far).max(step.runs as f64) * work_per_run;
        // While no setting is confirmed to be enough, keep running a flawless setting even if its
        // confirmation is unaffordable. Many runs without a loss are the next best answer.
        let is_best_effort = row.is_flawless()
            && !self.has_answer()
            && self.work as f64 + step.runs as f64 * work_per_run <= BUDGET as f64;
        let is_affordable = self.work as f64 + work <= self.budget() as f64;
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
        // Require adjacent candidates if the user chose the number of trials, or if `high` is the
        // last candidate. An answer such as "a probability of 1 is enough" would tell the user
        // little.
        if self.curve.question.trials.is_some() || high.candidate == candidates.len() - 1 {
            return distance(low, high) <= 1;
        }

        // Apply the tolerance to the span of all candidates if that is smaller than the value. A
        // user who gives narrow bounds wants a precise answer.
        let span = candidates.value(candidates.len() - 1) - candidates.value(0);
        let [from, to] = [low, high].map(|row| candidates.value(row.candidate));
        distance(low, high) <= 1 || to - from <= TOLERANCE * to.min(span)
    }

    fn has_answer(&self) -> bool {
        cheapest(&self.rows).is_some()
    }

    /// Returns the limit on the work of all runs.
    fn budget(&self) -> u64 {
        if self.curve.question.trials.is_some() {
            u64::MAX
        } else if self.has_answer() {
            BUDGET
        } else {
            BUDGET * BUDGET_WITHOUT_ANSWER
        }
    }
}

fn work_of(runs: &[ProgramRun]) -> u64 {
    runs.iter().map(|run| run.work.max(MIN_WORK_PER_RUN)).sum()
}

/// Returns the number of steps between the candidates of two rows.
fn distance(one: &Row, other: &Row) -> usize {
    one.candidate.abs_diff(other.candidate)
}
