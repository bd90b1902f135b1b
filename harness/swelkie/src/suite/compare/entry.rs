//! The input of [`decide`](super::decide::decide): what each contender has achieved, and the rules of
//! the comparison. An entry's figures are computed once, because it is compared with many others.

use std::cmp::Ordering;

use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_checkers::Metric;
use swelkie_checkers::catalog::Direction;
use swelkie_lab::interval::Proportion;
use swelkie_spec::RunSpec;
use swelkie_store::baseline::Trend;

use super::decision::{Id, Standing};
use super::{RankingKind, RankingMetric, Tolerance};
use crate::suite::TestCase;
use crate::suite::judge::{self, MIN_CHANGE, Occasion, Sample};

/// The factor by which a contender may be worse by one metric, if chance explains that, and still
/// beat a rival by the other.
const NEGLIGIBLE_FACTOR: f64 = 1.05;

/// The rules by which a comparison is decided. Each of its shards stores them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    /// The metric of `--sort`.
    pub sort: RankingMetric,
    /// The purpose of the comparison.
    pub kind: RankingKind,
    /// `true` if there are limits, within which only the cost matters.
    pub has_limits: bool,
    /// `true` if a winner must pass further runs, as in a sweep or a comparison by a suite.
    pub confirms: bool,
    /// `true` if those runs include other tests of a suite.
    pub has_other_tests: bool,
    /// `true` if the user has chosen the number of runs, and so needs no advice on it.
    pub is_run_count_given: bool,
}

impl Rules {
    /// Returns the rules for `tests`. `is_by_suite` is `true` if they come from a suite.
    #[must_use]
    pub fn new(
        sort: RankingMetric,
        kind: RankingKind,
        tests: &[TestCase],
        is_by_suite: bool,
    ) -> Rules {
        let is_sweep = tests.iter().any(|test| !test.settings.is_empty());
        let is_by_suite = is_by_suite && kind == RankingKind::Comparison;
        Rules {
            sort,
            kind,
            has_limits: tests.iter().any(|test| !test.spec.assertions().is_empty()),
            confirms: is_sweep || is_by_suite,
            has_other_tests: is_by_suite,
            is_run_count_given: false,
        }
    }

    /// Returns the metric that is the cost.
    pub(super) fn cost(self) -> RankingMetric {
        match self.sort {
            RankingMetric::Bytes => RankingMetric::Bytes,
            _ => RankingMetric::Messages,
        }
    }
}

/// The figures and outcomes of one contender on one network.
pub(super) struct Entry {
    pub id: Id,
    /// The contender's name, which breaks exact ties.
    pub name: String,
    /// `true` if the contender comes from `--vary`.
    pub is_setting: bool,
    pub tolerance: Tolerance,
    /// `true` for the strategy that a survey recommends trying first.
    pub is_first_choice: bool,
    pub outcome: Outcome,
    /// `true` if no run broke a limit, or left it undecided.
    pub meets_limits: bool,
    /// `false` if the comparison lacks some runs, as a shard does.
    pub is_complete: bool,
    pub confirmation: Option<Confirmed>,
    /// The share of the operations that the nodes served, also with fresh seeds.
    pub served: Proportion,
    pub sample: Sample,
    /// The figure for each of [`RankingMetric::ALL`].
    pub figures: [Figure; RankingMetric::ALL.len()],
}

/// How the runs of a contender ended, from the best case to the worst. Whether they met their
/// limits is a separate question.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    /// Every run was valid, apart from missed limits.
    Passed,
    /// The nodes refused values for no reason, which must be no better than losing them.
    RefusedValues,
    /// Some values did not reach all nodes. That is a measurement, and not a failure.
    LostValues,
    NoVerdict,
    /// A run went wrong in another way, such as a crash or wrong data.
    Failed,
    /// No run was completed.
    Skipped,
}

impl Outcome {
    /// Returns `true` if nothing went wrong, apart from missing values and missed limits.
    pub(super) fn is_comparable(self) -> bool {
        self <= Outcome::LostValues
    }

    pub(super) fn standing(self) -> Standing {
        match self {
            Outcome::Passed => Standing::Passed,
            Outcome::RefusedValues => Standing::RefusedValues,
            Outcome::LostValues => Standing::LostValues,
            Outcome::NoVerdict => Standing::NoVerdict,
            Outcome::Failed => Standing::Failed,
            Outcome::Skipped => Standing::Skipped,
        }
    }
}

/// The result of the further runs of a contender that would be the winner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Confirmed {
    Passed,
    /// The runs were interrupted before any of them went wrong.
    Unfinished,
    Stopped(Setback),
}

/// The run at which a confirmation has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setback {
    pub outcome: Outcome,
    /// `true` if the run only missed a limit, or left one undecided.
    pub is_about_limits: bool,
    /// `true` if the run belongs to another test of the suite, and `false` if it had a fresh seed.
    pub is_in_other_test: bool,
}

impl Setback {
    pub(super) fn standing(self) -> Standing {
        match self.outcome {
            Outcome::Passed => Standing::MissedLimit,
            outcome => outcome.standing(),
        }
    }
}

impl Entry {
    pub(super) fn setback(&self) -> Option<Setback> {
        match self.confirmation? {
            Confirmed::Stopped(setback) => Some(setback),
            Confirmed::Passed | Confirmed::Unfinished => None,
        }
    }

    /// Orders entries by `metric`, and then by their `cost`, by how much they served and by name.
    /// One without a figure comes last.
    pub(super) fn order(
        &self,
        other: &Entry,
        metric: RankingMetric,
        cost: RankingMetric,
    ) -> Ordering {
        let [own_work, work] = [self, other].map(|entry| entry.sample.served_per_run());
        self.score_order(other, metric)
            .then_with(|| self.score_order(other, cost))
            .then(work.total_cmp(&own_work))
            .then_with(|| self.name.cmp(&other.name))
    }

    pub(super) fn score_order(&self, other: &Entry, metric: RankingMetric) -> Ordering {
        let [[own_low, own_high], [low, high]] =
            [self, other].map(|entry| entry.score(metric).unwrap_or([f64::INFINITY; 2]));
        own_high.total_cmp(&high).then(own_low.total_cmp(&low))
    }

    /// Orders entries by the share of their values that reached all nodes.
    pub(super) fn reach_order(&self, other: &Entry) -> Ordering {
        let [own, other] = [self, other].map(|entry| entry.reached_all().unwrap_or(1.0));
        own.total_cmp(&other)
    }

    /// Returns the spread of `metric` over the runs that have it.
    pub(super) fn measure(&self, metric: RankingMetric) -> Option<Spread> {
        self.figures[metric as usize].spread
    }

    /// Returns the lowest and the highest possible figure by which the contender is ranked.
    fn score(&self, metric: RankingMetric) -> Option<[f64; 2]> {
        self.figures[metric as usize].score
    }

    /// Returns `true` if this contender has a clearly lower `metric`, however reliable it is.
    pub(super) fn is_lower(&self, other: &Entry, metric: RankingMetric) -> bool {
        let name = &self.figures[metric as usize].name;
        judge::is_lower(name, &self.sample, &other.sample)
    }

    /// Returns `true` if this contender is better than `other` by `metric`.
    pub(super) fn is_better(&self, other: &Entry, metric: RankingMetric) -> bool {
        let name = &self.figures[metric as usize].name;
        let samples = [&other.sample, &self.sample];
        judge::trend(name, Some(Direction::Lower), samples, Occasion::Same) == Trend::Better
    }

    /// Returns `true` if this contender is no worse than `other` by either of the `metrics`, and better
    /// by one.
    pub(super) fn dominates(&self, other: &Entry, metrics: [RankingMetric; 2]) -> bool {
        // Look at the means first. They settle nearly all pairs, without the cost of a statistical test.
        let mut may_be_better = false;
        for metric in metrics {
            let (Some([own_low, own_high]), Some([low, high])) =
                (self.score(metric), other.score(metric))
            else {
                return false;
            };
            if own_low > NEGLIGIBLE_FACTOR * low || own_high > NEGLIGIBLE_FACTOR * high {
                return false;
            }
            may_be_better |= own_low * (1.0 + MIN_CHANGE) < low;
        }
        may_be_better
            && !metrics.iter().any(|&metric| other.is_lower(self, metric))
            && metrics.iter().any(|&metric| self.is_better(other, metric))
    }

    /// Returns the share of the acknowledged values that reached all nodes.
    pub(super) fn reached_all(&self) -> Option<f64> {
        self.sample.reach?.estimate()
    }
}

/// Returns those `entries` that pass `test`.
pub(super) fn those<'a>(entries: &[&'a Entry], test: impl Fn(&Entry) -> bool) -> Vec<&'a Entry> {
    entries
        .iter()
        .copied()
        .filter(|entry| test(entry))
        .collect()
}

pub(super) fn ids(entries: &[&Entry]) -> Vec<Id> {
    entries.iter().map(|entry| entry.id).collect()
}

/// Returns the first of `entries` with the lowest `metric`, followed by those that it is not better
/// than. The result is empty if fewer than two were measured, or if a range leaves the lead open.
pub(super) fn leaders<'a>(entries: &[&'a Entry], metric: RankingMetric) -> Vec<&'a Entry> {
    let mut leaders = those(entries, |entry| entry.score(metric).is_some());
    leaders.sort_by(|a, b| a.score_order(b, metric));
    let [best, _, ..] = leaders[..] else {
        return Vec::new();
    };
    leaders.retain(|entry| !best.is_better(entry, metric));

    // Ranges of which neither is lower are no tie, because they may hide any difference.
    let mut scores = leaders.iter().filter_map(|entry| entry.score(metric));
    if leaders.len() > 1 && scores.any(|[low, high]| low < high) {
        return Vec::new();
    }
    leaders
}

/// What a contender has achieved by one [`RankingMetric`].
pub(super) struct Figure {
    /// The name under which the contender's sample has the figure.
    name: String,
    spread: Option<Spread>,
    /// The ends of the mean by which the contender is ranked. A cost is per unit of work.
    score: Option<[f64; 2]>,
}

impl Figure {
    /// Measures `metric` in a `sample` of runs of `spec`.
    pub(super) fn new(metric: RankingMetric, spec: &RunSpec, sample: &Sample) -> Figure {
        let name = metric.name(spec);
        let spread = Spread::of(sample.runs.iter().filter_map(|run| run.figures.get(&name)));
        let score = match metric {
            RankingMetric::Messages | RankingMetric::Bytes => Metric::mean(&sample.costs(&name)),
            _ => spread.map(|spread| spread.mean),
        };
        Figure {
            name,
            spread,
            score: score.map(Metric::ends),
        }
    }
}

/// The distribution of a metric over the runs of a contender.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Spread {
    /// The mean, which is a range if the figure of some run is.
    pub mean: Metric,
    /// The lowest possible figure of a run.
    pub min: f64,
    /// The highest possible figure of a run, which is infinite if a range has no upper end.
    pub max: f64,
}

impl Spread {
    /// Returns the spread of `values`, or `None` if there are none.
    pub(super) fn of(values: impl Iterator<Item = Metric>) -> Option<Spread> {
        let values: Vec<Metric> = values.collect();
        let ends = values.iter().flat_map(|value| value.ends());
        let (min, max) = ends.minmax().into_option()?;
        let mean = Metric::mean(&values)?;
        Some(Spread { mean, min, max })
    }

    /// Returns `false` for a time that has neither a lower nor an upper bound.
    pub(super) fn is_known(self) -> bool {
        self.mean.ends() != [0.0, f64::INFINITY]
    }

    /// Returns the mean, unless it is a range.
    pub(super) fn exact(self) -> Option<f64> {
        let [low, high] = self.mean.ends();
        (low == high).then_some(low)
    }
}
