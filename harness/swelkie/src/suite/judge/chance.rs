//! Statistical tests of whether chance explains a difference.

use swelkie_lab::interval::{Confidence, Moments, Proportion};

/// The factor by which two figures must differ to count as different without a statistical test.
const CLEAR_FACTOR: f64 = 2.0;

/// The factor that replaces [`CLEAR_FACTOR`] for a [noisy](Pair::is_noisy) pair.
const CLEAR_FACTOR_IF_NOISY: f64 = 5.0;

/// The number of standard errors by which two shares must differ, for a confidence of 95%.
const CLEAR_STANDARD_ERRORS: f64 = 1.96;

/// Two figures that belong to the same seed.
#[derive(Clone, Copy)]
pub(in crate::suite) struct Pair {
    pub first: f64,
    pub second: f64,
    /// `true` if a run had faults or few operations, which make its figures vary more.
    pub is_noisy: bool,
}

/// Returns `true` if a paired t-test shows that the first figure is lower, or if it is lower by a
/// large factor in every pair. With a single run, that rule of thumb is the only possible test.
///
/// The test is across runs, because only runs are independent of each other. The values within one
/// run are not: a node may choose its peers once, and one fault affects many values.
pub(in crate::suite) fn first_is_lower(pairs: &[Pair]) -> bool {
    // `Moments` holds integers, so each difference is counted in billionths of the largest one.
    const SCALE: f64 = 1e9;

    if !pairs.is_empty() && pairs.iter().all(Pair::is_clear) {
        return true;
    }

    let differences = pairs.iter().map(|pair| pair.second - pair.first);
    let largest = differences.clone().map(f64::abs).fold(0.0, f64::max);
    let mut moments = Moments::default();
    for difference in differences {
        moments.record((difference / largest * SCALE).round() as i64);
    }
    moments.interval(Confidence::P95).low > 0.0
}

impl Pair {
    fn is_clear(&self) -> bool {
        let factor = if self.is_noisy {
            CLEAR_FACTOR_IF_NOISY
        } else {
            CLEAR_FACTOR
        };
        self.first * factor < self.second
    }
}

/// Returns `true` if the `first` share is lower than the `second`, by a two-proportion z-test.
///
/// Unlike the t-test for costs and latencies, this test treats the values of a run as independent,
/// and so may see a difference where there is none. That error is the safer one, because it can
/// only rule out a contender that did lose a larger share in these runs. A test across just three
/// runs could let a contender win although it loses every tenth value.
pub(super) fn share_is_lower(first: Proportion, second: Proportion) -> bool {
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
    fn small_difference_counts_only_if_runs_agree_on_it() {
        let is_lower = |figures: &[(f64, f64)]| {
            let pairs = figures.iter().map(|&(first, second)| Pair {
                first,
                second,
                is_noisy: false,
            });
            first_is_lower(&pairs.collect::<Vec<Pair>>())
        };
        assert!(!is_lower(&[]));
        assert!(!is_lower(&[(0.0, 0.0), (0.0, 0.0)]));
        assert!(!is_lower(&[(10.0, 12.0)]));
        assert!(is_lower(&[(10.0, 30.0)]));
        assert!(is_lower(&[(10.0, 12.0), (20.0, 22.1), (15.0, 16.9)]));
        assert!(!is_lower(&[(10.0, 30.0), (20.0, 18.0), (15.0, 16.0)]));
        assert!(!is_lower(&[(f64::INFINITY, 1.0), (1.0, 1e300)]));
    }
}
