//! Tests of parsing expected values, comparing them with estimates, and formatting numbers.

use proptest::prelude::*;

use super::*;

fn expected_value(text: &str) -> ExpectedValue {
    text.parse().expect("the value is valid")
}

fn estimate(value: f64, low: f64, high: f64) -> Estimate {
    Estimate {
        value,
        interval: Interval { low, high },
        trials: 1000,
    }
}

#[test]
fn last_digit_determines_unit() {
    let cases = [
        (".037", 0.037, 1e-3),
        ("5.8e-4", 5.8e-4, 1e-5),
        ("12.30", 12.3, 1e-2),
        ("4.0e-6", 4e-6, 1e-7),
        ("17", 17.0, 1.0),
        (".0000", 0.0, 1e-4),
        ("-1.5", -1.5, 0.1),
        ("1E3", 1000.0, 1000.0),
    ];
    for (text, value, unit) in cases {
        let parsed = expected_value(text);
        assert_eq!(parsed.value().to_bits(), f64::to_bits(value), "{text}");
        assert_eq!(parsed.unit().to_bits(), f64::to_bits(unit), "{text}");
        assert_eq!(parsed.to_string(), text);
    }
}

#[test]
fn invalid_decimals_are_rejected() {
    for text in [
        "", ".", "-", "1.", "e3", "1e", "1e2.5", "nan", "inf", "0x1", "1 %", "~13", "1_000",
        "1e999", "1e-400", "--1", "+1",
    ] {
        let error = text.parse::<ExpectedValue>().expect_err(text);
        assert!(
            error
                .to_string()
                .starts_with(&format!("invalid expected value {text:?}"))
        );
    }
}

fn agrees(precision: &str) -> Agreement {
    Agreement::Agrees(precision.to_owned())
}

#[test]
fn agreement_allows_half_a_unit() {
    let expected = expected_value(".037");
    for (measured, precision) in [
        (estimate(0.0372, 0.0370, 0.0374), "to ±4.0e-4"),
        (estimate(0.0380, 0.0375, 0.0385), "to ±0.0015"),
        (estimate(0.0360, 0.0355, 0.0365), "to ±0.0015"),
        (estimate(0.0370, 0.0340, 0.0400), "to ±0.0030"),
    ] {
        assert_eq!(expected.check(&measured), agrees(precision));
    }
    let Agreement::Disagrees(description) = expected.check(&estimate(0.0381, 0.0376, 0.0386))
    else {
        panic!("a difference of more than half a unit must disagree");
    };
    assert_eq!(
        description,
        ".037 is 6.0e-4 below the interval 0.03810 [0.03760, 0.03860]; the rounding tolerance is 5e-4"
    );
    assert!(matches!(
        expected.check(&estimate(0.0359, 0.0354, 0.0364)),
        Agreement::Disagrees(_)
    ));
}

#[test]
fn wide_interval_is_inconclusive() {
    let expected = expected_value("12.30");
    let Agreement::Inconclusive(reason) = expected.check(&estimate(12.1, 9.1, 15.1)) else {
        panic!("a wide interval must be inconclusive");
    };
    assert_eq!(
        reason,
        "the margin is ±3.0 after 1000 trials, but ±2.5 is required; run more trials"
    );
    let measured = estimate(12.1, 11.9, 12.4);
    assert_eq!(expected.check(&measured), agrees("to ±0.40"));
    // Even a wide interval rules out the values outside it.
    assert!(matches!(
        expected.check(&estimate(17.0, 13.0, 21.0)),
        Agreement::Disagrees(_)
    ));
    let none = Estimate::proportion(Proportion::default(), Confidence::P999);
    assert_eq!(
        expected.check(&none),
        Agreement::Inconclusive("no trials yet".to_owned())
    );
}

#[test]
fn zero_variance_never_disagrees() {
    let constant = estimate(1.0, 1.0, 1.0);
    assert!(matches!(
        expected_value(".9997").check(&constant),
        Agreement::Inconclusive(_)
    ));
    let exactly = agrees("exactly");
    assert_eq!(expected_value("1.000").check(&constant), exactly);
}

#[test]
fn large_sample_distinguishes_close_values() {
    let successes = 993_902;
    let trials = 1_000_000;
    let observed = Proportion { successes, trials };
    let measured = Estimate::proportion(observed, Confidence::P999);
    assert!(matches!(
        expected_value(".9939").check(&measured),
        Agreement::Agrees(_)
    ));
    assert!(matches!(
        expected_value(".9950").check(&measured),
        Agreement::Disagrees(_)
    ));
}

#[test]
fn precision_follows_interval_width() {
    assert_eq!(
        estimate(0.993_21, 0.992_13, 0.994_08).to_string(),
        "0.99321 [0.99213, 0.99408]"
    );
    assert_eq!(
        estimate(0.9932, 0.9811, 0.9989).to_string(),
        "0.9932 [0.9811, 0.9989]"
    );
    assert_eq!(
        estimate(1.0, 0.992_427, 1.0).to_string(),
        "1.0000 [0.9924, 1.0000]"
    );
    assert_eq!(estimate(0.0, 0.0, 0.007_572).to_string(), "0 [0, 0.0076]");
    assert_eq!(
        estimate(18.0384, 18.017, 18.0598).to_string(),
        "18.038 [18.017, 18.060]"
    );
    assert_eq!(
        estimate(5.8e-4, 5.1e-4, 6.6e-4).to_string(),
        "5.80e-4 [5.10e-4, 6.60e-4]"
    );
    assert_eq!(
        estimate(1234.6, 1100.0, 1369.0).to_string(),
        "1235 [1100, 1369]"
    );
    assert_eq!(estimate(3.0, 3.0, 3.0).to_string(), "3 [no variance]");
    assert_eq!(
        Estimate::proportion(Proportion::default(), Confidence::P95).to_string(),
        "no trials"
    );
    let mut single_trial = Moments::default();
    single_trial.record(12);
    assert_eq!(
        Estimate::mean(single_trial, 0.5, Confidence::P95).to_string(),
        "6.00 [too few trials]"
    );
}

#[test]
fn means_show_their_margin() {
    assert_eq!(
        estimate(18.0384, 18.017, 18.0598).format_with_margin(),
        "18.038 ± 0.022"
    );
    assert_eq!(
        estimate(3.0, 3.0, 3.0).format_with_margin(),
        "3 [no variance]"
    );
    assert_eq!(
        estimate(5.8e-4, 5.1e-4, 6.5e-4).format_with_margin(),
        "5.80e-4 ± 0.70e-4"
    );
}

#[test]
fn only_extreme_magnitudes_use_scientific_notation() {
    assert_eq!(format_significant(0.0, 3), "0");
    assert_eq!(format_significant(0.001, 2), "0.0010");
    assert_eq!(format_significant(0.000_58, 2), "5.8e-4");
    assert_eq!(format_significant(-4.0e-6, 2), "-4.0e-6");
    assert_eq!(format_significant(290.6, 4), "290.6");
    assert_eq!(format_significant(4.2e9, 3), "4.20e9");
    assert_eq!(format_significant(f64::NAN, 3), "NaN");
    assert_eq!(format_margin(0.0421), "0.043");
    assert_eq!(format_margin(0.3), "0.30");
    assert_eq!(format_margin(0.0), "0");
}

proptest! {
    #[test]
    fn formatted_interval_contains_exact_interval(trials in 1_u64..100_000_000, fraction in 0.0..=1.0_f64) {
        let successes = (fraction * trials as f64) as u64;
        let measured = Estimate::proportion(Proportion { successes, trials }, Confidence::P999);
        let text = measured.to_string();
        let bounds = text.split(['[', ',', ']']).map(|part| part.trim().parse::<f64>());
        let bounds: Vec<f64> = bounds.skip(1).take(2).collect::<Result<_, _>>().expect("the bounds are numbers");
        let slack = 1e-8 * measured.interval.half_width();
        prop_assert!(bounds[0] <= measured.interval.low + slack && measured.interval.high - slack <= bounds[1], "{}", text);
        prop_assert!(text.len() < 50, "{}", text);
    }

    #[test]
    fn decimals_round_trip(value in -1_000_000_i64..1_000_000, places in 0_usize..8) {
        let text = format!("{:.places$}", value as f64 / 1000.0);
        let read = expected_value(&text);
        prop_assert_eq!(format!("{:.places$}", read.value()), text);
    }
}

#[test]
fn only_an_interval_that_allows_for_unseen_outcomes_rules_a_value_out() {
    let observed = around(0.5, 0.001);
    let check = |text: &str| {
        let expected: ExpectedValue = text.parse().unwrap();
        expected.check_allowing_for_unseen(&observed, &around(0.5, 0.2))
    };
    assert_eq!(check(".500"), Agreement::Agrees("to ±0.20".to_owned()));
    assert!(matches!(check(".600"), Agreement::Inconclusive(_)));
    assert!(matches!(check(".800"), Agreement::Disagrees(_)));
}

fn around(value: f64, half_width: f64) -> Estimate {
    Estimate {
        value,
        interval: Interval {
            low: value - half_width,
            high: value + half_width,
        },
        trials: 1000,
    }
}

#[test]
fn brief_forms_have_only_the_digits_that_the_interval_supports() {
    for (fraction, half_width, expected) in [
        (0.1423, 0.0097, "14%"),
        (0.1423, 0.0002, "14.2%"),
        (0.9921, 0.0025, "99.2%"),
        (0.9996, 0.0007, "≈99.96%"),
        (0.996, 0.02, "≈99.6%"),
        (0.99904, 0.02, "≈99.9%"),
        (0.00096, 0.02, "≈0.1%"),
        (0.0036, 0.01, "≈0.4%"),
        (0.00058, 0.01, "≈0.06%"),
        (0.9996, 0.0001, "99.96%"),
        (0.0002, 0.0006, "≈0.02%"),
        (0.999_999_8, 1e-7, "≈99.99998%"),
        (1.0, 0.002, "100%"),
        (0.0, 0.002, "0%"),
        (0.75, 0.0, "75.0%"),
    ] {
        assert_eq!(around(fraction, half_width).format_percent(), expected);
    }
    for (value, half_width, expected) in [
        (8.0, 0.0, "8"),
        (2.863, 0.077, "2.9"),
        (3.9466, 0.006, "3.95"),
        (39.31, 3.5, "39"),
        (3152.04, 2.8, "3,152"),
        (3152.04, 9.8, "3,150"),
        (3152.04, 980.0, "3,200"),
        (7.25, f64::INFINITY, "7"),
    ] {
        assert_eq!(around(value, half_width).format_value(), expected);
    }
}

#[test]
fn sufficient_percentage_is_rounded_up() {
    for (fraction, expected) in [
        (0.952, "96%"),
        (0.96, "96%"),
        (0.0115, "1.2%"),
        (0.994, "99.4%"),
        (1.0, "100%"),
    ] {
        assert_eq!(format_percent_up(fraction), expected);
    }
}
