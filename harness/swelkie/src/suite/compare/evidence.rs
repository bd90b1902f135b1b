//! Decides whether the runs tell two contenders apart.
//!
//! Only runs are independent of each other. The values of one run are not: a node may draw its peers
//! once, and one fault decides about many values. A difference therefore counts if it is significant
//! across runs. One run has no variance to test against, so it shows only differences of a large
//! factor. That is a rule of thumb, and the conclusion says when it rests on one run.

use swelkie_lab::interval::{Confidence, Moments};

use super::{LatencySource, RankingMetric, finished_report};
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

#[cfg(test)]
mod tests {
    use super::*;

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
