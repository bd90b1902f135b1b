//! Checks that enough operations succeed.
//!
//! The `availability` metric is the fraction of completed main-phase operations that were served.

use std::fmt;
use std::str::FromStr;

use swelkie_protocol::text::short;
use swelkie_protocol::units::{UnitError, parse_fraction};

use crate::catalog::MetricCatalog;
use crate::history::{History, MAX_EXAMPLES, Operation, Outcome, Phase};
use crate::kinds::{AnomalyKind, CauseKind};
use crate::metrics::Metric;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The operations that must succeed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Availability {
    /// Every operation must succeed.
    Total,
    /// At least this fraction, from 0 to 1, must succeed.
    AtLeast(f64),
    /// Each basic operation must succeed while only a majority of the nodes works. The engine tests
    /// this in a separate phase of the run, and this module does not check it.
    Majority,
}

#[doc(hidden)]
impl Availability {
    /// Returns the fraction of operations that must succeed, if there is one.
    #[must_use]
    pub fn fraction(self) -> Option<f64> {
        match self {
            Availability::Total => Some(1.0),
            Availability::AtLeast(fraction) => Some(fraction),
            Availability::Majority => None,
        }
    }
}

impl FromStr for Availability {
    type Err = UnitError;

    /// Parses `total`, `majority`, a fraction such as `0.999`, or a percentage such as `99.9%`.
    fn from_str(text: &str) -> Result<Self, UnitError> {
        match text {
            "total" => return Ok(Availability::Total),
            "majority" => return Ok(Availability::Majority),
            _ => {}
        }

        let fraction = parse_fraction(text, true).map_err(|mut error| {
            error.expected =
                "`total`, `majority`, a fraction such as `0.999` or a percentage such as `99.9%`"
                    .to_owned();
            error
        });
        fraction.map(Availability::AtLeast)
    }
}

impl fmt::Display for Availability {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Availability::Total => f.write_str("total"),
            Availability::Majority => f.write_str("majority"),
            Availability::AtLeast(fraction) => write!(f, "{fraction}"),
        }
    }
}

/// Measures the `availability` metric and checks it against the strictest of `required`.
///
/// `is_served` says whether an operation succeeded. It may accept an error that is the correct answer,
/// such as `key-does-not-exist`.
///
/// Reports `unavailable` (invalid) if too few operations succeeded, and `no-operations` (unknown)
/// if there is a requirement but no operation completed.
#[must_use]
pub fn check(
    history: &History,
    required: &[Availability],
    is_served: impl Fn(&Operation) -> bool,
) -> Verdict {
    let fractions = required.iter().filter_map(|each| each.fraction());
    let required = fractions.reduce(f64::max);
    let tally = Tally::new(history, is_served);
    let mut verdict = Verdict::valid();
    if tally.completed() == 0 {
        if required.is_some() {
            let text = "no operation completed, so availability cannot be checked";
            let anomaly = Anomaly::new(AnomalyKind::NoOperations, text);
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        return verdict;
    }

    verdict
        .metrics
        .set("availability", Metric::Number(tally.fraction()));
    if let Some(required) = required
        && tally.fraction() < required
    {
        verdict.add_anomaly(Validity::Invalid, unavailable(history, tally, required));
    }
    verdict
}

/// The completed operations of the main phase.
#[derive(Default)]
struct Tally {
    ok: usize,
    /// The indices of the operations that were not served.
    failed: Findings<usize>,
}

impl Tally {
    fn new(history: &History, is_served: impl Fn(&Operation) -> bool) -> Tally {
        let mut tally = Tally::default();
        for (index, operation) in history.operations.iter().enumerate() {
            if operation.phase != Phase::Main || operation.outcome == Outcome::Pending {
                continue;
            }
            if is_served(operation) {
                tally.ok += 1;
            } else {
                tally.failed.push(index);
            }
        }
        tally
    }

    fn completed(&self) -> usize {
        self.ok + self.failed.count
    }

    fn fraction(&self) -> f64 {
        self.ok as f64 / self.completed() as f64
    }
}

/// Returns the anomaly for a `tally` that falls short of the `required` availability.
fn unavailable(history: &History, tally: Tally, required: f64) -> Anomaly {
    let expected = if required < 1.0 {
        format!("at least {}%", percent(required))
    } else {
        "every operation".to_owned()
    };

    // A requirement is at most 100%, so a tally that falls short has at least one failure.
    let first = &history.operations[tally.failed.examples[0]];
    let cause = match first.cause_kind().map(CauseKind::as_str) {
        None | Some("") => "no cause given".to_owned(),
        Some(kind) => short(kind),
    };

    let text = format!(
        "{} of {} operations succeeded ({}%), expected {expected}; \
         the first failure was {} on {}{} ({cause})",
        tally.ok,
        tally.completed(),
        percent(tally.fraction()),
        first.f,
        history.nodes[first.node].name,
        history.when("at", first.invoked),
    );
    Anomaly::new(AnomalyKind::Unavailable, text)
        .with_time(first.invoked)
        .with_operations(tally.failed.listed(MAX_EXAMPLES).iter().copied())
}

/// Converts a fraction to a percentage, rounded down to four decimal places.
fn percent(fraction: f64) -> f64 {
    (fraction * 1e6).floor() / 1e4
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add("availability");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, fail, info, ok, pending};

    fn check(history: &History, required: &[Availability]) -> Verdict {
        super::check(history, required, |operation| {
            operation.outcome == Outcome::Ok
        })
    }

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
        let verdict = check(&history(3, 1), &[]);
        assert_eq!(
            verdict.metrics.get("availability"),
            Some(Metric::Number(0.75))
        );
        assert_eq!(verdict.validity, Validity::Valid);
    }

    #[test]
    fn enforces_the_required_fraction() {
        let required = |text: &str| -> Vec<Availability> {
            text.split(' ').map(|word| word.parse().unwrap()).collect()
        };
        assert_eq!(
            check(&history(3, 0), &required("total")).validity,
            Validity::Valid
        );
        assert_eq!(
            check(&history(3, 1), &required("total")).validity,
            Validity::Invalid
        );
        assert_eq!(
            check(&history(3, 1), &required("0.75")).validity,
            Validity::Valid
        );
        let verdict = check(&history(3, 1), &required("majority 75.1% 50%"));
        assert_eq!(verdict.validity, Validity::Invalid);
        assert!(
            verdict.anomalies[0]
                .text
                .contains("3 of 4 operations succeeded (75%)"),
            "{}",
            verdict.anomalies[0].text
        );
        assert_eq!(
            check(&history(0, 0), &required("0")).validity,
            Validity::Unknown
        );
        assert_eq!(
            check(&history(0, 2), &required("0")).validity,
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
