//! Decides whether the runs tell two contenders apart.
//!
//! Only runs are independent of each other. The values of one run are not: a node may draw its peers
//! once, and one fault decides about many values. A difference therefore counts if it is significant
//! across runs. One run has no variance to test against, so it shows only differences of a large
//! factor. That is a rule of thumb, and the conclusion says when it rests on one run.

use swelkie_lab::estimate::Estimate;
use swelkie_lab::interval::{Confidence, Moments};

use super::{LatencySource, RankingMetric, finished_report, reached_all, reports};
use crate::suite::{FaultActivity, RunSummary, TestResults};

/// The factor between two figures that counts as a difference without a test.
const CLEAR_FACTOR: f64 = 2.0;

/// The same for a run with faults, or with fewer than [`FEW_OPERATIONS`], whose figures vary more.
const CLEAR_FACTOR_IF_NOISY: f64 = 5.0;
const FEW_OPERATIONS: u64 = 100;

/// The figures of two contenders in their runs with the same seed.
#[derive(Clone, Copy)]
struct Pair {
    first: f64,
    second: f64,
    clear_factor: f64,
}

/// Returns `true` if the runs show that `first` has a lower `metric` than `second`.
pub(super) fn is_lower(
    first: &TestResults,
    second: &TestResults,
    metric: RankingMetric,
    source: LatencySource,
) -> bool {
    let pairs = first.runs.iter().filter_map(|run| {
        let mut others = second.runs.iter();
        let other =
            others.find(|other| (other.seed, other.repetition) == (run.seed, run.repetition))?;
        Some(Pair {
            first: metric.value(finished_report(run)?, source).ok()??,
            second: metric.value(finished_report(other)?, source).ok()??,
            clear_factor: clear_factor(run.summary()?),
        })
    });
    first_is_lower(&pairs.collect::<Vec<Pair>>())
}

fn clear_factor(run: &RunSummary) -> f64 {
    if run.faults == FaultActivity::Fired || run.operations.total < FEW_OPERATIONS {
        CLEAR_FACTOR_IF_NOISY
    } else {
        CLEAR_FACTOR
    }
}

/// Returns `true` if the first figure is clearly lower in every run, or by a paired t-test.
fn first_is_lower(pairs: &[Pair]) -> bool {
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

/// Returns `true` if the runs show that more of the values of `first` reach all nodes.
pub(super) fn is_more_reliable(first: &TestResults, second: &TestResults) -> bool {
    let runs = reports(first).count().min(reports(second).count());
    match (reached_all(first), reached_all(second)) {
        (Some(first), Some(second)) => reach_is_higher(&first, &second, runs),
        _ => false,
    }
}

fn reach_is_higher(first: &Estimate, second: &Estimate, runs: usize) -> bool {
    // The intervals allow for dependent values only if there are several runs.
    let is_clear = runs > 1 || first.value > second.value * CLEAR_FACTOR;
    is_clear && first.interval.low > second.interval.high
}

#[cfg(test)]
mod tests {
    use swelkie_lab::interval::Proportion;

    use super::*;
    use crate::suite::compare::pool;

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

    #[test]
    fn many_values_do_not_make_up_for_few_runs() {
        let is_higher = |first: &[u64], second: &[u64]| {
            let [first_reach, second_reach] = [first, second].map(|runs| {
                let runs = runs.iter().map(|&successes| Proportion {
                    successes,
                    trials: 1000,
                });
                pool(&runs.collect::<Vec<Proportion>>()).unwrap()
            });
            reach_is_higher(&first_reach, &second_reach, first.len())
        };
        assert!(!is_higher(&[1000], &[900]));
        assert!(is_higher(&[1000], &[150]));
        assert!(is_higher(&[1000; 3], &[900, 905, 895]));
        assert!(!is_higher(&[1000; 3], &[1000, 0, 1000]));
    }
}
