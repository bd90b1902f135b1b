//! Sums up the runs of each setting of a program's parameter in a row, and tests whether the
//! setting is above or below the target reliability. A setting's *share* is the fraction of its
//! broadcast values that reached all nodes.
//!
//! The values of one run may succeed or fail together, for example if a node draws its peers once.
//! The number of values is therefore divided by the design effect: the ratio of the variance
//! between runs to the variance that independent values would have (Rao and Scott, Biometrics 48,
//! 1992).
//!
//! The design effect is estimated from the runs, which may by luck contain no such joint failure.
//! The test allows only for the variance that was observed, so it has no guaranteed confidence
//! level.

use std::cmp::Ordering;
use std::time::Duration;

use statrs::distribution::{ContinuousCDF as _, Normal, StudentsT};

use super::{Curve, ProgramRun, VALUES_PER_RUN};
use crate::interval::{Confidence, Proportion};

/// The probability with which one test may put a setting on the wrong side of the target.
const TAIL: f64 = 0.005;

/// Replaces `TAIL` for a setting that has lost no value. Other settings are tested again whenever
/// they get more runs, so their chances of error add up. Here they do not, because a single lost
/// value bars a setting from this test permanently. The test can therefore be less strict.
const TAIL_IF_FLAWLESS: f64 = 0.05;

/// The fewest runs that can confirm a verdict. Several are needed to reveal differences between
/// runs. The verdict "enough" needs more runs, because the user will act on it.
const MIN_RUNS_IF_ENOUGH: u64 = 12;
const MIN_RUNS_IF_SHORT: u64 = 4;

/// A side of the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Enough,
    Short,
}

/// The measurements of a setting or a reference.
#[derive(Clone, Copy, Debug)]
pub(super) struct Figures {
    /// The values that reached all nodes, out of those that were broadcast. The total is at least 1.
    pub reached_all: Proportion,
    pub runs: u64,
    /// The messages per value, or `None` if the nodes may not have stopped sending.
    pub cost: Option<f64>,
    /// The median time to reach all nodes, of the values that did.
    pub time: Option<Duration>,
    /// See [`ProgramRun::is_spreading`].
    pub is_spreading: bool,
}

impl Figures {
    pub(super) fn of(runs: &[ProgramRun]) -> Figures {
        let reached_all = reached_all(runs);
        let messages: Option<u64> = runs.iter().map(|run| run.messages).sum();
        Figures {
            reached_all,
            runs: runs.len() as u64,
            cost: messages.map(|messages| messages as f64 / reached_all.trials as f64),
            time: median_time(runs),
            is_spreading: runs.iter().any(|run| run.is_spreading),
        }
    }

    /// Returns the fraction of the values that reached all nodes.
    pub(super) fn share(&self) -> f64 {
        self.reached_all.successes as f64 / self.reached_all.trials as f64
    }
}

fn reached_all(runs: &[ProgramRun]) -> Proportion {
    Proportion {
        successes: runs.iter().map(|run| run.reached_all).sum(),
        trials: runs.len() as u64 * VALUES_PER_RUN,
    }
}

/// Returns the median of the runs' median times, each weighted by the number of the run's values
/// that reached all nodes. Returns `None` unless most values that arrived were timed.
fn median_time(runs: &[ProgramRun]) -> Option<Duration> {
    let mut times: Vec<(Duration, u64)> = runs
        .iter()
        .filter_map(|run| Some((run.median_time?, run.reached_all)))
        .collect();
    times.sort_unstable();
    let timed: u64 = times.iter().map(|(_, values)| values).sum();
    if 2 * timed <= reached_all(runs).successes {
        return None;
    }

    let mut so_far = 0;
    for (time, values) in times {
        so_far += values;
        if 2 * so_far >= timed {
            return Some(time);
        }
    }
    None
}

/// A setting that was tried.
#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    /// The index of the setting among the candidates.
    pub candidate: usize,
    pub figures: Figures,
    /// The side of the target on which the measured share lies. This may be due to chance.
    pub leaning: Side,
    /// `true` if the row's own runs confirm its leaning.
    pub is_confirmed: bool,
    /// The leaning, if the row's own runs confirm it or its confirmed neighbors imply it.
    pub verdict: Option<Side>,
    /// The number of values that carry as much information as one independent trial.
    pub design_effect: f64,
}

impl Row {
    pub(super) fn share(&self) -> f64 {
        self.figures.share()
    }

    /// Returns `true` if no value was lost.
    pub(super) fn is_flawless(&self) -> bool {
        self.share() == 1.0
    }
}

impl Curve {
    /// Returns the settings that were tried, in ascending order.
    pub(super) fn rows(&self) -> Vec<Row> {
        let pooled = self.pooled_design_effect();
        let mut rows: Vec<Row> = self
            .runs
            .iter()
            .map(|(&candidate, runs)| self.row(candidate, runs, pooled))
            .collect();
        for index in 0..rows.len() {
            if rows[index].is_confirmed || is_implied(&rows, index) {
                rows[index].verdict = Some(rows[index].leaning);
            }
        }
        rows
    }

    /// Returns each setting that was tried, with the fraction of its values that reached all nodes.
    pub(crate) fn points(&self) -> Vec<(f64, f64)> {
        let candidates = &self.question.candidates;
        self.rows()
            .iter()
            .map(|row| (candidates.value(row.candidate), row.share()))
            .collect()
    }

    /// Returns the limit on runs per setting that the user has set.
    pub(super) fn requested_runs(&self) -> Option<u64> {
        Some(self.question.trials?.div_ceil(VALUES_PER_RUN))
    }

    /// Returns the fewest runs that can confirm that a setting is on `side`.
    pub(super) fn min_runs(&self, side: Side) -> u64 {
        let runs = match side {
            Side::Enough => MIN_RUNS_IF_ENOUGH,
            Side::Short => MIN_RUNS_IF_SHORT,
        };
        runs.min(self.requested_runs().unwrap_or(runs))
    }

    /// Returns a row without a verdict.
    fn row(&self, candidate: usize, runs: &[ProgramRun], pooled: Option<f64>) -> Row {
        let figures = Figures::of(runs);
        let share = figures.share();
        let (leaning, ordering) = if share >= self.target() {
            (Side::Enough, Ordering::Greater)
        } else {
            (Side::Short, Ordering::Less)
        };

        // Runs are independent, so at worst each is worth one trial.
        let worst = VALUES_PER_RUN as f64;
        let own = chi_squared(runs).map_or(1.0, |(sum, df)| sum / df);
        let design_effect = match pooled {
            Some(pooled) => own.max(pooled).min(worst),
            // No setting shows a variance that can be measured, so treat the values of a flawless
            // setting as independent. Assuming the worst would take hundreds of runs to confirm a
            // program that may not even be random.
            None if share == 1.0 => 1.0,
            None => worst,
        };

        let worth = (figures.reached_all.trials as f64 / design_effect).round();
        let independent = Proportion {
            successes: (share * worth).round() as u64,
            trials: worth as u64,
        };
        let side = independent.compare(self.target(), Confidence(2.0 * tail(share)));
        Row {
            candidate,
            figures,
            leaning,
            is_confirmed: side == Some(ordering) && figures.runs >= self.min_runs(leaning),
            verdict: None,
            design_effect,
        }
    }

    /// Returns the design effect over all settings, or `None` if none has differences to measure.
    ///
    /// A setting that has never lost a value does not show how its losses would be spread over
    /// runs, so it uses this estimate from the other settings. An estimate from few runs is raised
    /// by the squared ratio of Student's t to the normal quantile (Korn and Graubard, Survey
    /// Methodology 24, 1998).
    fn pooled_design_effect(&self) -> Option<f64> {
        let mut sum = 0.0;
        let mut degrees_of_freedom = 0.0;
        for (own_sum, own_df) in self.runs.values().filter_map(|runs| chi_squared(runs)) {
            sum += own_sum;
            degrees_of_freedom += own_df;
        }

        let student = StudentsT::new(0.0, 1.0, degrees_of_freedom).ok()?;
        let ratio = student.inverse_cdf(TAIL) / Normal::standard().inverse_cdf(TAIL);
        Some((sum / degrees_of_freedom).max(1.0) * ratio * ratio)
    }
}

/// Returns the probability of error that the test of a setting with this `share` is allowed.
pub(super) fn tail(share: f64) -> f64 {
    if share == 1.0 { TAIL_IF_FLAWLESS } else { TAIL }
}

/// Returns the row at `index` and those next to it.
pub(super) fn around(rows: &[Row], index: usize) -> &[Row] {
    &rows[index.saturating_sub(1)..rows.len().min(index + 2)]
}

/// Returns Pearson's χ² for the differences between `runs`, and its degrees of freedom. Returns
/// `None` if there are no differences to measure.
fn chi_squared(runs: &[ProgramRun]) -> Option<(f64, f64)> {
    let mean = reached_all(runs).estimate()?;
    if runs.len() < 2 || mean == 0.0 || mean == 1.0 {
        return None;
    }

    let expected = VALUES_PER_RUN as f64 * mean;
    let mut sum = 0.0;
    for run in runs {
        let deviation = run.reached_all as f64 - expected;
        sum += deviation * deviation / (expected * (1.0 - mean));
    }
    Some((sum, runs.len() as f64 - 1.0))
}

/// Returns the nearest confirmed row on each side of the row at `index`, where there is one.
pub(super) fn confirmed_neighbors(rows: &[Row], index: usize) -> Vec<&Row> {
    let below = rows[..index].iter().rfind(|row| row.is_confirmed);
    let above = rows[index + 1..].iter().find(|row| row.is_confirmed);
    below.into_iter().chain(above).collect()
}

/// Returns `true` if the row at `index` needs no confirmation of its own: its confirmed neighbors
/// are on its side of the target, and one of them is no further from the target.
fn is_implied(rows: &[Row], index: usize) -> bool {
    let row = &rows[index];

    // If all rows lean the same way, the first and last need their own confirmation. The curve
    // could approach the target at either end.
    let is_end = index == 0 || index == rows.len() - 1;
    if is_end && rows.iter().all(|other| other.leaning == row.leaning) {
        return false;
    }

    // A row that seems to be enough needs its own confirmation if it is in a stretch of unconfirmed
    // rows of which one seems to fall short. Its few good runs may be luck.
    let is_open = |other: &&Row| !other.is_confirmed;
    let below = rows[..index].iter().rev().take_while(is_open);
    let mut open = below.chain(rows[index..].iter().take_while(is_open));
    if row.leaning == Side::Enough && open.any(|other| other.leaning == Side::Short) {
        return false;
    }

    let has_answer = rows
        .iter()
        .any(|other| other.is_confirmed && other.leaning == Side::Enough);
    let neighbors = confirmed_neighbors(rows, index);
    neighbors.iter().all(|other| other.leaning == row.leaning)
        && neighbors.iter().any(|other| match row.leaning {
            Side::Enough => row.share() >= other.share(),
            // Once some setting is enough, a row that falls short needs no confirmation, even if it
            // did better than its neighbors. The best of the insufficient settings is then of no
            // interest.
            Side::Short => row.share() <= other.share() || has_answer,
        })
}

/// Returns the row with the highest share, and among those the one with the most runs.
pub(super) fn best(rows: &[Row]) -> Option<&Row> {
    rows.iter().max_by(|left, right| {
        let by_runs = left.figures.runs.cmp(&right.figures.runs);
        left.share().total_cmp(&right.share()).then(by_runs)
    })
}

/// Returns the rows with the verdict `side` that are next to a row without that verdict.
pub(super) fn borders(rows: &[Row], side: Side) -> Vec<&Row> {
    let mut borders = Vec::new();
    for (index, row) in rows.iter().enumerate() {
        let around = around(rows, index);
        if row.verdict == Some(side) && around.iter().any(|other| other.verdict != Some(side)) {
            borders.push(row);
        }
    }
    borders
}

/// Returns the cheapest row that is confirmed to be enough. If costs are unknown or tied, prefers a
/// row at the edge of a range of sufficient settings.
pub(super) fn cheapest(rows: &[Row]) -> Option<&Row> {
    borders(rows, Side::Enough)
        .into_iter()
        .chain(rows)
        .filter(|row| row.is_confirmed && row.leaning == Side::Enough)
        .min_by(|left, right| {
            let [left, right] = [left, right].map(|row| row.figures.cost.unwrap_or(f64::INFINITY));
            left.total_cmp(&right)
        })
}
