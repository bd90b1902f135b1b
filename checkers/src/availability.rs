//! Checks that enough operations succeed.
//!
//! The `availability` metric is the fraction of completed main-phase operations that were `ok`.

use std::fmt;
use std::str::FromStr;

use swelkie_protocol::text::short;
use swelkie_protocol::units::{UnitError, parse_fraction};

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::{History, Outcome, Phase};
use crate::verdict::{Anomaly, Metric, Validity, Verdict};

/// The fraction of operations that must succeed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Availability {
    /// Every operation must succeed.
    Total,
    /// At least this fraction, from 0 to 1, must succeed.
    AtLeast(f64),
}

impl FromStr for Availability {
    type Err = UnitError;

    /// Parses `total`, a fraction such as `0.999`, or a percentage such as `99.9%`.
    fn from_str(text: &str) -> Result<Self, UnitError> {
        if text == "total" {
            return Ok(Availability::Total);
        }
        let fraction = parse_fraction(text, true).map_err(|mut error| {
            error.expected =
                "`total`, a fraction such as `0.999` or a percentage such as `99.9%`".to_owned();
            error
        });
        fraction.map(Availability::AtLeast)
    }
}

impl fmt::Display for Availability {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Availability::Total => f.write_str("total"),
            Availability::AtLeast(fraction) => write!(f, "{fraction}"),
        }
    }
}

/// Measures the `availability` metric and checks it against `required`, if given.
///
/// Reports `unavailable` (invalid) if too few operations succeeded, and `no-operations` (unknown)
/// if there is a requirement but no operation completed.
#[must_use]
pub fn check(history: &History, required: Option<Availability>) -> Verdict {
    let main = || {
        history
            .operations
            .iter()
            .enumerate()
            .filter(|(_, operation)| operation.phase == Phase::Main)
    };
    let completed = main()
        .filter(|(_, operation)| operation.outcome != Outcome::Pending)
        .count();
    let ok = main()
        .filter(|(_, operation)| operation.outcome == Outcome::Ok)
        .count();
    let mut verdict = Verdict::valid();
    if completed == 0 {
        if required.is_some() {
            let text = "no operation completed, so availability cannot be checked";
            let anomaly = Anomaly::new("no-operations", text).provisional();
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        return verdict;
    }
    let fraction = ok as f64 / completed as f64;
    verdict
        .metrics
        .set("availability", Metric::Number(fraction));
    let (enough, expected) = match required {
        None => return verdict,
        Some(Availability::Total) => (ok == completed, "every operation".to_owned()),
        Some(Availability::AtLeast(minimum)) => (
            fraction >= minimum,
            format!("at least {}%", percent(minimum)),
        ),
    };
    if !enough {
        let failed = main()
            .filter(|(_, operation)| matches!(operation.outcome, Outcome::Fail | Outcome::Info));
        let failed: Vec<usize> = failed
            .map(|(index, _)| index)
            .take(crate::MAX_EXAMPLES)
            .collect();
        let first = &history.operations[failed[0]];
        let cause = first.cause.as_ref().map_or("", |cause| cause.kind.as_str());
        let text = format!(
            "{ok} of {completed} operations succeeded ({}%), expected {expected}; \
             the first failure was {} on {}{} ({})",
            percent(fraction),
            first.f,
            history.nodes[first.node].name,
            history.when("at", first.invoked),
            if cause.is_empty() {
                "no cause given".to_owned()
            } else {
                short(cause)
            },
        );
        let anomaly = Anomaly::new("unavailable", text)
            .provisional()
            .with_time(first.invoked)
            .with_operations(failed);
        verdict.add_anomaly(Validity::Invalid, anomaly);
    }
    verdict
}

/// Converts a fraction to a percentage, rounded down to four decimal places.
fn percent(fraction: f64) -> f64 {
    (fraction * 1e6).floor() / 1e4
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add(MetricKind::Number, "availability");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, fail, info, ok, pending};

    fn history(oks: u64, fails: u64) -> History {
        let mut builder = HistoryBuilder::new(1);
        for index in 0..oks {
            builder.add(0, index as u32, ok(index * 10, index * 10 + 1));
        }
        for index in 0..fails {
            builder.add(
                0,
                1000 + index as u32,
                if index % 2 == 0 {
                    fail(index * 10 + 3, index * 10 + 4)
                } else {
                    info(index * 10, 5000)
                },
            );
        }
        builder.add(0, 2000, pending(1));
        builder.read(0, Phase::Final, fail(6000, 6001), &[]);
        builder.build()
    }

    #[test]
    fn counts_only_completed_main_phase_operations() {
        let verdict = check(&history(3, 1), None);
        assert_eq!(
            verdict.metrics.get("availability"),
            Some(Metric::Number(0.75))
        );
        assert_eq!(verdict.validity, Validity::Valid);
    }

    #[test]
    fn enforces_the_required_fraction() {
        let required = |text: &str| Some(text.parse().unwrap());
        assert_eq!(
            check(&history(3, 0), required("total")).validity,
            Validity::Valid
        );
        assert_eq!(
            check(&history(3, 1), required("total")).validity,
            Validity::Invalid
        );
        assert_eq!(
            check(&history(3, 1), required("0.75")).validity,
            Validity::Valid
        );
        let verdict = check(&history(3, 1), required("75.1%"));
        assert_eq!(verdict.validity, Validity::Invalid);
        assert!(
            verdict.anomalies[0]
                .text
                .contains("3 of 4 operations succeeded (75%)"),
            "{}",
            verdict.anomalies[0].text
        );
        assert_eq!(
            check(&history(0, 0), required("0")).validity,
            Validity::Unknown
        );
        assert_eq!(
            check(&history(0, 2), required("0")).validity,
            Validity::Valid
        );
    }

    #[test]
    fn percentage_equals_fraction() {
        for (percent, fraction) in [("99.9%", "0.999"), ("99.99%", "0.9999"), ("50%", "0.5")] {
            assert_eq!(percent.parse::<Availability>(), fraction.parse());
        }
    }

    #[test]
    fn rejects_invalid_requirements() {
        assert!(
            "99.9"
                .parse::<Availability>()
                .unwrap_err()
                .to_string()
                .contains("`99.9%`")
        );
        for text in ["-1", "101%", "nan", "most", ""] {
            assert!(text.parse::<Availability>().is_err(), "{text}");
        }
    }
}
