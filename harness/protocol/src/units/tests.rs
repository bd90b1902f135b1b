use std::time::Duration;

use proptest::prelude::*;

use super::*;

fn nanos(text: &str) -> u64 {
    parse_duration(text, None).unwrap().as_nanos() as u64
}

#[test]
fn parses_durations_exactly() {
    for (text, expected) in [
        ("100ms", 100_000_000),
        ("1.5s", 1_500_000_000),
        ("250us", 250_000),
        ("250µs", 250_000),
        ("7ns", 7),
        ("2m", 120_000_000_000),
        ("1h", 3_600_000_000_000),
        ("1m30s", 90_000_000_000),
        ("1h 2m 3.5s", 3_723_500_000_000),
        (" 0.1 ms ", 100_000),
        ("0s", 0),
        ("0.000000001s", 1),
        ("0.0000000004s", 0),
        ("0.0000000005s", 1),
        ("18446744073.709551615s", u64::MAX),
    ] {
        assert_eq!(nanos(text), expected, "{text}");
    }
}

#[test]
fn bare_number_needs_a_default_unit() {
    let ms = parse_duration("1.5", Some(Unit::Millis)).unwrap();
    assert_eq!(ms, Duration::from_micros(1500));
    let error = parse_duration("10", None).unwrap_err();
    assert_eq!(
        error.to_string(),
        "\"10\" lacks a unit of time; expected a duration such as \"250ms\", \"1.5s\" or \
         \"1m30s\" (units: h, m, s, ms, us, ns); did you mean \"10s\" or \"10ms\"?"
    );
    assert!(parse_duration("1m30", Some(Unit::Millis)).is_err());
}

#[test]
fn invalid_durations_get_suggestions() {
    for (text, problem, suggestion) in [
        (
            "10sec",
            "\"sec\" in \"10sec\" is not a unit of time",
            Some("\"10s\""),
        ),
        (
            "10 MS",
            "\"MS\" in \"10 MS\" is not a unit of time",
            Some("\"10ms\""),
        ),
        (
            "3 fortnights",
            "\"fortnights\" in \"3 fortnights\" is not a unit of time",
            None,
        ),
        ("-1s", "\"-1s\" is negative", None),
        ("", "the duration is empty", None),
        ("1,5s", "\",\" in \"1,5s\" is not a unit of time", None),
        ("1e3s", "\"e\" in \"1e3s\" is not a unit of time", None),
        ("s", "\"s\" is not a duration", None),
        ("1.s", "\"1.s\" is not a duration", None),
        ("1.2.3s", "\"1.2.3s\" is not a duration", None),
        (
            "1s1s",
            "the units in \"1s1s\" are not in descending order",
            None,
        ),
        (
            "1s2m",
            "the units in \"1s2m\" are not in descending order",
            None,
        ),
        ("6000000h", "\"6000000h\" is longer than 584 years", None),
        (
            "1\u{7}s",
            "\"\\u{7}s\" in \"1\\u{7}s\" is not a unit of time",
            None,
        ),
    ] {
        let error = parse_duration(text, None).unwrap_err();
        assert_eq!(error.problem, problem);
        assert_eq!(error.suggestion.as_deref(), suggestion, "{text}");
    }
    let digits = "9".repeat(60);
    assert!(parse_duration(&format!("{digits}s"), None).is_err());
    assert_eq!(nanos(&format!("0.{digits}s")), 1_000_000_000);
}

#[test]
fn fractions_require_a_percent_sign() {
    assert_eq!(parse_fraction("25%", false), Ok(0.25));
    assert_eq!(parse_fraction("0.1 %", false), Ok(0.001));
    assert_eq!(parse_fraction("100%", true), Ok(1.0));
    assert_eq!(parse_fraction("0.999", true), Ok(0.999));
    for (text, bare, suggestion) in [
        ("25", false, Some("\"25%\"")),
        ("25", true, Some("\"25%\"")),
        ("0.25", false, Some("\"25%\"")),
        ("1", false, Some("\"1%\" or \"100%\"")),
        ("250", false, None),
        ("101%", false, None),
        ("25 percent", false, None),
        ("-5%", false, None),
    ] {
        let error = parse_fraction(text, bare).unwrap_err();
        assert_eq!(error.suggestion.as_deref(), suggestion, "{text}");
    }
}

#[test]
fn share_of_failures_cannot_be_a_bare_one() {
    for (text, share) in [("1%", 0.01), ("100%", 1.0), ("0.05", 0.05), ("0", 0.0)] {
        assert_eq!(parse_failure_share(text), Ok(share));
    }
    for text in ["1", "1.0", " 01 "] {
        let error = parse_failure_share(text).unwrap_err();
        assert_eq!(error.suggestion.as_deref(), Some(r#""1%" or "100%""#));
    }
}

#[test]
fn duration_ends_before_the_first_other_word() {
    for (text, duration, rest) in [
        ("", "", ""),
        (" 20 ms ", "20 ms", ""),
        ("20\u{a0}µs uniform", "20\u{a0}µs", "uniform"),
        ("1 m 30 s  normal sd=1 s", "1 m 30 s", "normal sd=1 s"),
        ("20 exponential", "20", "exponential"),
        ("20 millis", "20 millis", ""),
        ("slow uniform", "slow", "uniform"),
    ] {
        assert_eq!(split_duration(text), (duration, rest));
    }
}

#[test]
fn rates_are_bytes_per_second() {
    for (text, expected) in [
        ("500B/s", 500.0),
        ("1MB/s", 1e6),
        ("1.5 kB/s", 1500.0),
        ("64KiB/s", 65536.0),
        ("2GiB/s", 2_147_483_648.0),
        ("10Mbit/s", 1_250_000.0),
        ("1bit/s", 0.125),
    ] {
        assert_eq!(parse_rate(text), Ok(expected), "{text}");
    }
    for (text, suggestion) in [
        ("100", Some("\"100B/s\" or \"100kB/s\"")),
        ("1Mbps", Some("\"1MB/s\" or \"1Mbit/s\"")),
        ("1MB", Some("\"1MB/s\"")),
        ("1mbit", Some("\"1Mbit/s\"")),
        ("1 furlong", None),
        ("0B/s", None),
    ] {
        let error = parse_rate(text).unwrap_err();
        assert_eq!(error.suggestion.as_deref(), suggestion, "{text}");
    }
    assert!(parse_rate(&format!("{}B/s", "9".repeat(400))).is_err());
}

#[test]
fn formats_quantities() {
    for (nanos, exact, short) in [
        (0, "0s", "0 s"),
        (999, "999ns", "999 ns"),
        (1_500, "1.5us", "1.50 µs"),
        (100_000_000, "100ms", "100 ms"),
        (98_654_321, "98.654321ms", "98.7 ms"),
        (999_600_000, "999.6ms", "1.00 s"),
        (1_500_000_000, "1.5s", "1.50 s"),
        (90_000_000_000, "90s", "90.0 s"),
        (120_000_000_000, "2m", "2 min 0 s"),
        (125_000_000_000, "125s", "2 min 5 s"),
        (7_200_000_000_000, "2h", "2 h 0 min"),
    ] {
        let duration = Duration::from_nanos(nanos);
        assert_eq!(exact_duration(duration), exact);
        assert_eq!(short_duration(duration), short);
    }
    assert_eq!(exact_fraction(0.25), "25%");
    assert_eq!(exact_fraction(0.001), "0.1%");
    assert_eq!(exact_fraction(1.0), "100%");
    assert_eq!(exact_fraction(0.0), "0%");
    assert_eq!(exact_rate(1e6), "1MB/s");
    assert_eq!(exact_rate(65536.0), "65.536kB/s");
    assert_eq!(exact_rate(0.125), "0.125B/s");
}

proptest! {
    #[test]
    fn exact_formats_round_trip(
        nanos in prop_oneof![any::<u64>(), 0u64..10_000_000, (0u64..1_000_000).prop_map(|ms| ms * 1_000_000)],
        fraction in prop_oneof![0.0..=1.0, 0.0..1e-9],
        rate in prop_oneof![1e-3..1e12, (1u32..2_000_000_000).prop_map(f64::from)],
    ) {
        let duration = Duration::from_nanos(nanos);
        prop_assert_eq!(parse_duration(&exact_duration(duration), None), Ok(duration));
        prop_assert_eq!(parse_fraction(&exact_fraction(fraction), false), Ok(fraction));
        prop_assert_eq!(parse_rate(&exact_rate(rate)), Ok(rate));
    }

    #[test]
    fn parsers_never_panic(text in r"[0-9.]{0,4}[ a-zA-Zµ%/-]{0,6}[0-9.é]{0,3}") {
        let _ = parse_duration(&text, None);
        let _ = parse_duration(&text, Some(Unit::Millis));
        let _ = parse_fraction(&text, true);
        let _ = parse_rate(&text);
    }
}

#[test]
fn parses_sizes() {
    for (text, bytes) in [
        ("5000", 5000),
        ("1.5MB", 1_500_000),
        ("1M", 1_000_000),
        ("1\u{a0}MB", 1_000_000),
        ("64MiB", 64 << 20),
    ] {
        assert_eq!(parse_size(text), Ok(bytes));
    }
    for text in ["0", "0.5B", "1.5", "1X", "-1", "", "99999999999999GB"] {
        assert!(parse_size(text).is_err(), "{text}");
    }
}
