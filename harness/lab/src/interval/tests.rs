//! Tests of interval bounds, coverage and exact merging.
//!
//! Reference values are from SciPy 1.16 (`beta.ppf`, `t.ppf`).

use proptest::prelude::*;

use super::*;

fn assert_close(actual: f64, expected: f64, relative: f64) {
    assert!(
        (actual - expected).abs() <= relative * expected.abs(),
        "expected {expected}, found {actual}"
    );
}

fn proportion(successes: u64, trials: u64) -> Proportion {
    Proportion { successes, trials }
}

#[test]
fn clopper_pearson_matches_scipy() {
    for (observed, confidence, low, high) in [
        (
            proportion(5, 10),
            Confidence::P95,
            0.187_086_028_447,
            0.812_913_971_553,
        ),
        (
            proportion(990, 1000),
            Confidence::P999,
            0.974_936_566_858,
            0.997_292_424_401,
        ),
        (
            proportion(500_000_000, 1_000_000_000),
            Confidence::P95,
            0.499_969_009_748,
            0.500_030_990_252,
        ),
        (proportion(0, 1000), Confidence::P95, 0.0, 0.003_682_083_896),
        (
            proportion(1000, 1000),
            Confidence::P95,
            0.996_317_916_104,
            1.0,
        ),
    ] {
        let interval = observed.interval(confidence);
        assert_close(interval.low, low, 1e-8);
        assert_close(interval.high, high, 1e-8);
    }
}

#[test]
fn clopper_pearson_has_nominal_coverage() {
    // Sum the exact probabilities of all outcomes whose interval misses the true value.
    for p in [0.5_f64, 0.9, 0.99, 0.037] {
        for trials in [10, 100, 300] {
            let mut probability = libm::pow(1.0 - p, trials as f64);
            let mut miss_probability = 0.0;
            for successes in 0..=trials {
                if !proportion(successes, trials)
                    .interval(Confidence::P95)
                    .contains(p)
                {
                    miss_probability += probability;
                }
                let odds = p / (1.0 - p);
                probability *= odds * (trials - successes) as f64 / (successes + 1) as f64;
            }
            assert!(
                miss_probability <= 0.05,
                "{miss_probability} at {p} of {trials} trials"
            );
        }
    }
}

#[test]
fn mean_interval_uses_student_t() {
    let mut moments = Moments::default();
    [12, 11, 13, 12]
        .into_iter()
        .for_each(|rounds| moments.record(rounds));
    let half_width = 3.182_446_305 * (2.0_f64 / 3.0 / 4.0).sqrt();
    assert_close(
        moments.interval(Confidence::P95).low,
        12.0 - half_width,
        1e-8,
    );
    assert_close(
        moments.interval(Confidence::P95).high,
        12.0 + half_width,
        1e-8,
    );
}

#[test]
fn variance_of_large_values_is_exact() {
    let mut moments = Moments::default();
    let base = 1_i64 << 47;
    (0..5).for_each(|offset| moments.record(base + offset));
    assert_eq!(moments.mean(), (base + 2) as f64);
    assert_eq!(moments.variance(), Some(2.5));
    let mut negative = Moments::default();
    [-3, -4, -5, -8]
        .into_iter()
        .for_each(|value| negative.record(value));
    assert_close(negative.variance().unwrap(), 14.0 / 3.0, 1e-15);
}

proptest! {
    #[test]
    fn merged_moments_equal_sequential_moments(
        values in prop::collection::vec(-1_000_000_000_000_i64..1_000_000_000_000, 1..60),
        assignment in prop::collection::vec(0_usize..5, 60),
    ) {
        let mut total = Moments::default();
        let mut parts = [Moments::default(); 5];
        for (value, part) in values.iter().zip(&assignment) {
            total.record(*value);
            parts[*part].record(*value);
        }
        let mut backwards = Moments::default();
        parts.iter().rev().for_each(|part| backwards += *part);
        prop_assert_eq!(total, backwards);
        let text = serde_json::to_string(&backwards).unwrap();
        prop_assert_eq!(serde_json::from_str::<Moments>(&text).unwrap(), total);
    }

    #[test]
    fn interval_contains_estimate_and_widens_with_confidence(
        trials in 1_u64..100_000_000, fraction in 0.0..=1.0_f64,
    ) {
        let observed = proportion(((fraction * trials as f64) as u64).min(trials), trials);
        let narrow = observed.interval(Confidence::P95);
        let wide = observed.interval(Confidence::P999);
        prop_assert!(narrow.contains(observed.estimate().unwrap()), "{:?} does not contain {:?}", narrow, observed);
        prop_assert!(wide.low <= narrow.low && narrow.high <= wide.high);
        prop_assert!(wide.low >= 0.0 && wide.high <= 1.0);
    }
}

#[test]
fn comparison_agrees_with_the_interval() {
    for successes in 0..=200 {
        let observed = Proportion {
            successes,
            trials: 200,
        };
        let interval = observed.interval(Confidence::P999);
        for probability in [0.01, 0.5, 0.9] {
            let expected =
                (!interval.contains(probability)).then(|| interval.low.total_cmp(&probability));
            assert_eq!(observed.compare(probability, Confidence::P999), expected);
        }
    }
}
