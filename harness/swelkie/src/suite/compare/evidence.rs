//! Decides whether one contender of `swelkie compare` is really better than another, or whether the
//! difference could be chance. A contender is one of the programs or built-in nodes being compared.
//!
//! A difference in cost or latency counts if it is significant across runs, because only runs are
//! independent of each other. The values within one run are not: a node may choose its peers once,
//! and one fault affects many values. A difference also counts if the figures differ by a large
//! factor in every run. With a single run, no other test is possible. The factor is only a rule of
//! thumb, so the conclusion suggests more runs if there was only one. Reliability is compared over
//! the values and the operations of all runs together.
//!
//! A node that sends nothing is cheap, but useless. In both the conclusion and the charts, a
//! contender is therefore better than another only if it is not [less reliable](is_less_reliable).

use swelkie_lab::interval::{Confidence, Moments, Proportion};

use super::{
    ContenderOutcome, LatencySource, RankingMetric, availability, finished_report, measure,
    reach_in_total, reports, served_operations,
};
use crate::suite::{FaultActivity, RunResult, RunSummary, TestResults};

/// The factor by which two figures must differ to count as different without a statistical test.
const CLEAR_FACTOR: f64 = 2.0;

/// The factor that replaces [`CLEAR_FACTOR`] for a run with faults, or with fewer than
/// [`FEW_OPERATIONS`] operations. The figures of such runs vary more.
const CLEAR_FACTOR_IF_NOISY: f64 = 5.0;
const FEW_OPERATIONS: u64 = 100;

/// A contender counts as less reliable than a rival if its share of acknowledged values is below
/// this fraction of the rival's.
const MIN_RELATIVE_AVAILABILITY: f64 = 0.9;

/// The factor by which a contender may be worse by one metric, if chance explains that, and still
/// beat a rival by the other. It may also serve fewer operations by this factor.
const NEGLIGIBLE_FACTOR: f64 = 1.05;

/// The number of standard errors by which two shares must differ, for a confidence of 95%.
const CLEAR_STANDARD_ERRORS: f64 = 1.96;

/// Returns those of `nodes` that have not failed, and that are no less reliable than any other.
pub(super) fn most_reliable<'a>(nodes: &[&'a TestResults<'a>]) -> Vec<&'a TestResults<'a>> {
    let mut measured = nodes.to_vec();
    measured.retain(|node| ContenderOutcome::of(node).is_comparable());

    // Remove the contenders that refuse values before comparing losses. Such a contender may lose
    // none of the few values that it accepts, and would make the others look unreliable.
    let mut available = measured.clone();
    available.retain(|node| !measured.iter().any(|other| refuses_more(node, other)));

    let mut lossless = available.clone();
    lossless.retain(|node| !available.iter().any(|other| loses_more(node, other)));

    // Compare the numbers of operations last. A contender that replies at once and loses values
    // must not displace one that takes the time to deliver them.
    let mut reliable = lossless.clone();
    reliable.retain(|node| !lossless.iter().any(|other| succeeds_less(node, other)));
    reliable
}

/// Returns `true` if `first` is better than `second` by messages and by `metric`: it is no less
/// reliable, no worse by either, and clearly better by one.
pub(super) fn is_better(
    first: &TestResults,
    second: &TestResults,
    metric: RankingMetric,
    source: LatencySource,
) -> bool {
    let mut is_clearly_better = false;
    for metric in [RankingMetric::Messages, metric] {
        if metric == RankingMetric::Lost {
            is_clearly_better |= is_less_reliable(second, first);
            continue;
        }
        let [Some(own), Some(other)] = [first, second].map(|node| measure(node, metric, source))
        else {
            return false;
        };
        if is_worse(own.median, other.median, || {
            is_lower(second, first, metric, source)
        }) {
            return false;
        }
        is_clearly_better |= is_lower(first, second, metric, source);
    }
    is_clearly_better && !is_less_reliable(first, second)
}

/// Returns `true` if the figure `own` is higher than `other`, and either the difference is not
/// negligible, or it `is_clear`.
fn is_worse(own: f64, other: f64, is_clear: impl FnOnce() -> bool) -> bool {
    own > other && (own > NEGLIGIBLE_FACTOR * other || is_clear())
}

/// Returns `true` if `first` served clearly less than `second`, or lost clearly more values.
fn is_less_reliable(first: &TestResults, second: &TestResults) -> bool {
    refuses_more(first, second) || loses_more(first, second) || succeeds_less(first, second)
}

/// Returns `true` if clearly fewer operations succeeded with `first` than with `second`.
///
/// Compares the numbers of operations, and not the shares that succeeded. Clients wait for a reply
/// before they send their next request, so a slow node gets few requests, and may serve them all.
fn succeeds_less(first: &TestResults, second: &TestResults) -> bool {
    let mut own = Proportion::default();
    let mut other = Proportion::default();
    for runs in paired_runs(first, second) {
        let [Some(own_run), Some(other_run)] = runs.map(finished_report) else {
            continue;
        };

        // Both were offered at least as many operations as the faster one received.
        let offered = [own_run, other_run].map(|run| run.metrics.count_of("ops.count"));
        let trials = offered[0].max(offered[1]);
        for (total, run) in [(&mut own, own_run), (&mut other, other_run)] {
            let successes = served_operations(run);
            *total += Proportion { successes, trials };
        }
    }

    own.successes as f64 * NEGLIGIBLE_FACTOR < other.successes as f64 && share_is_lower(own, other)
}

/// Returns the runs of `first` and `second` that have the same seed, in pairs.
fn paired_runs<'a>(
    first: &TestResults<'a>,
    second: &TestResults<'a>,
) -> impl Iterator<Item = [&'a RunResult; 2]> + use<'a> {
    let others = second.runs;
    first.runs.iter().filter_map(move |run| {
        let mut others = others.iter();
        let other =
            others.find(|other| (other.seed, other.repetition) == (run.seed, run.repetition))?;
        Some([run, other])
    })
}

/// Returns `true` if `first` acknowledged clearly fewer values than `second`. A node that refuses
/// values has nothing to spread, and would look cheap.
pub(super) fn refuses_more(first: &TestResults, second: &TestResults) -> bool {
    matches!(
        [first, second].map(acknowledged),
        [Some(own), Some(other)] if own < MIN_RELATIVE_AVAILABILITY * other
    )
}

/// Returns the share of the values sent to `node` that it acknowledged. Returns `None` if no values
/// were sent, as in a workload that has none.
pub(super) fn acknowledged(node: &TestResults) -> Option<f64> {
    let workload = node.test.spec.workload();
    let total = |name: &str| -> u64 {
        let metric = format!("{workload}.{name}");
        reports(node)
            .map(|report| report.metrics.count_of(&metric))
            .sum()
    };
    let share = Proportion {
        successes: total("acknowledged-count"),
        trials: total("attempt-count"),
    };
    share.estimate()
}

/// Returns `true` if `first` lost a clearly larger share of its values than `second`.
pub(super) fn loses_more(first: &TestResults, second: &TestResults) -> bool {
    match [first, second].map(reach_in_total) {
        [Some(own), Some(other)] => share_is_lower(own, other),
        // Without counts, compare the outcomes: a contender that lost any value loses more than one
        // that lost none.
        _ => ContenderOutcome::of(first) > ContenderOutcome::of(second),
    }
}

/// Returns `true` if the `first` share is lower than the `second`, by a two-proportion z-test.
///
/// Unlike the t-test for costs and latencies, this test treats the values of a run as independent,
/// and so may see a difference where there is none. That error is the safer one, because it can
/// only rule out a contender that did lose a larger share in these runs. A test across just three
/// runs could let a contender win although it loses every tenth value.
fn share_is_lower(first: Proportion, second: Proportion) -> bool {
    let mut both = first;
    both += second;
    let [Some(own), Some(other), Some(pooled)] = [first, second, both].map(Proportion::estimate)
    else {
        return false;
    };

    let variance =
        pooled * (1.0 - pooled) * (1.0 / first.trials as f64 + 1.0 / second.trials as f64);
    other - own > CLEAR_STANDARD_ERRORS * variance.sqrt()
}

/// The figures of two runs with the same seed: of two contenders, or of a test and its baseline.
#[derive(Clone, Copy)]
pub(in crate::suite) struct Pair {
    pub first: f64,
    pub second: f64,
    pub clear_factor: f64,
}

/// Returns `true` if the runs show that `first` has a lower `metric` than `second`.
pub(super) fn is_lower(
    first: &TestResults,
    second: &TestResults,
    metric: RankingMetric,
    source: LatencySource,
) -> bool {
    let pairs = paired_runs(first, second).filter_map(|[run, other]| {
        let own_report = finished_report(run)?;
        let other_report = finished_report(other)?;

        // A refused request costs nothing, so count only a saving that exceeds the refusals.
        let [own_share, other_share] = [own_report, other_report].map(availability);
        let is_cost = matches!(metric, RankingMetric::Messages | RankingMetric::Bytes);
        let handicap = if is_cost && own_share > 0.0 && own_share < other_share {
            other_share / own_share
        } else {
            1.0
        };
        Some(Pair {
            first: metric.value(own_report, source).ok()?? * handicap,
            second: metric.value(other_report, source).ok()??,
            clear_factor: clear_factor(run.summary()?),
        })
    });
    first_is_lower(&pairs.collect::<Vec<Pair>>())
}

/// Returns the factor by which a figure of `run` must differ to count without a statistical test.
pub(in crate::suite) fn clear_factor(run: &RunSummary) -> f64 {
    if run.faults == FaultActivity::Fired || run.operations.total < FEW_OPERATIONS {
        CLEAR_FACTOR_IF_NOISY
    } else {
        CLEAR_FACTOR
    }
}

/// Returns `true` if the first figure is lower by a large factor in every pair, or if a paired
/// t-test shows that it is lower.
pub(in crate::suite) fn first_is_lower(pairs: &[Pair]) -> bool {
    // `Moments` holds integers, so the differences are counted in thousandths.
    const SCALE: f64 = 1e3;

    let is_clear = |pair: &Pair| pair.first * pair.clear_factor < pair.second;
    if !pairs.is_empty() && pairs.iter().all(is_clear) {
        return true;
    }

    let mut differences = Moments::default();
    for pair in pairs {
        differences.record(((pair.second - pair.first) * SCALE).round() as i64);
    }
    differences.interval(Confidence::P95).low > 0.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_is_lower_only_if_there_are_enough_values_to_show_it() {
        let is_lower = |first, second, trials| {
            let [first, second] = [first, second].map(|successes| Proportion { successes, trials });
            share_is_lower(first, second)
        };
        assert!(!is_lower(0, 0, 0));
        assert!(!is_lower(100, 100, 100));
        assert!(!is_lower(99, 100, 100));
        assert!(!is_lower(900, 915, 1000));
        assert!(is_lower(94, 100, 100));
        assert!(!is_lower(100, 94, 100));
        assert!(is_lower(9000, 9150, 10_000));
    }

    #[test]
    fn slightly_higher_figure_is_worse_only_if_the_runs_show_it() {
        assert!(!is_worse(300.0, 300.0, || true));
        assert!(!is_worse(301.0, 300.0, || false));
        assert!(is_worse(301.0, 300.0, || true));
        assert!(is_worse(400.0, 300.0, || false));
    }

    #[test]
    fn small_difference_counts_only_if_runs_agree_on_it() {
        let is_lower = |figures: &[(f64, f64)]| {
            let pairs = figures.iter().map(|&(first, second)| Pair {
                first,
                second,
                clear_factor: CLEAR_FACTOR,
            });
            first_is_lower(&pairs.collect::<Vec<Pair>>())
        };
        assert!(!is_lower(&[]));
        assert!(!is_lower(&[(0.0, 0.0)]));
        assert!(!is_lower(&[(10.0, 12.0)]));
        assert!(is_lower(&[(10.0, 30.0)]));
        assert!(is_lower(&[(10.0, 12.0), (20.0, 22.1), (15.0, 16.9)]));
        assert!(!is_lower(&[(10.0, 30.0), (20.0, 18.0), (15.0, 16.0)]));
    }
}
