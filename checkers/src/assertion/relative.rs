//! Limits that refer to an earlier result, such as `net.servers.bytes-per-op <= baseline + 10%`.
//!
//! No single run can check such a limit. It is judged afterward, on the means over a test's seeds.

use std::fmt;

use itertools::Itertools as _;

use super::limit::{Comparison, Limit, Operand, ends_in_base_unit, to_validity};
use super::parse_operand;
use crate::metrics::Metric;
use crate::verdict::Validity;

const KEYWORD: &str = "baseline";

/// The way in which a metric is compared with its value in a baseline.
#[derive(Clone, Debug, PartialEq)]
pub struct Margin {
    /// The comparison, with the margin as its operand. A margin that is subtracted is negative.
    pub(super) limit: Limit,
    /// The margin as it was written, such as `+ 10%`. It is empty if there is none.
    text: String,
}

impl Margin {
    /// Judges the `current` figure against that of the `baseline`.
    ///
    /// Ranges are compared end by end, so that an unchanged figure meets `<= baseline`. The result
    /// is unknown if only one end meets the limit.
    #[must_use]
    pub fn judge(&self, baseline: Metric, current: Metric) -> Validity {
        let ends = current.ends().into_iter().zip(self.bounds(baseline));
        to_validity(ends.map(|(value, bound)| self.limit.comparison.holds(value, bound)))
    }

    /// Returns `true` if the limit is missed wherever the two figures lie within their ranges.
    #[must_use]
    pub fn is_certainly_missed(&self, baseline: Metric, current: Metric) -> bool {
        let mut pairs = current
            .ends()
            .into_iter()
            .cartesian_product(self.bounds(baseline));
        pairs.all(|(value, bound)| !self.limit.comparison.holds(value, bound))
    }

    /// Returns the bound for each of the [ends](Metric::ends) of a figure, given that of the
    /// `baseline`.
    #[must_use]
    pub fn bounds(&self, baseline: Metric) -> [f64; 2] {
        ends_in_base_unit(baseline).map(|base| {
            let bound = match self.limit.operand {
                _ if base.is_infinite() => base,
                Operand::Percent(share) => base + base * share,
                Operand::Plain(margin) | Operand::Time(margin) => base + margin,
            };
            // Round a time to nanoseconds, so that a figure can be exactly on its bound.
            match baseline.range() {
                Some(_) => bound.round() / 1e6,
                None => bound,
            }
        })
    }
}

/// Formats the condition as in `<= baseline + 10%`.
impl fmt::Display for Margin {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let text = format!("{} {KEYWORD} {}", self.limit.operator(), self.text);
        f.write_str(text.trim_end())
    }
}

/// Parses a margin such as `+ 10%` or `- 50ms`. No margin is the same as 0%.
fn parse_margin(name: &str, text: &str) -> Option<Operand> {
    let (sign, size) = match text.split_at_checked(1) {
        Some(("+", size)) => (1.0, size),
        Some(("-", size)) => (-1.0, size),
        _ => return text.is_empty().then_some(Operand::Percent(0.0)),
    };
    Some(match parse_operand(name, size.trim()).ok()? {
        Operand::Plain(number) => Operand::Plain(sign * number),
        Operand::Percent(share) => Operand::Percent(sign * share),
        Operand::Time(nanos) => Operand::Time(sign * nanos),
    })
}

/// Returns `true` if the right-hand side of an assertion mentions the baseline.
pub(super) fn mentions_baseline(value: &str) -> bool {
    value.to_lowercase().contains(KEYWORD)
}

/// Parses a `value` such as `baseline + 10%`.
pub(super) fn parse(name: &str, comparison: Comparison, value: &str) -> Option<Margin> {
    let text = value.strip_prefix(KEYWORD)?.trim();
    Some(Margin {
        limit: Limit::new(comparison, parse_margin(name, text)?),
        text: text.to_owned(),
    })
}

/// Returns the bound of a `value` such as `440 (baseline 400 + 10%)`. Stored runs can have a limit
/// in this form, which an earlier release had worked out for their seed.
pub(super) fn parse_resolved(name: &str, value: &str) -> Option<Operand> {
    let (bound, origin) = value.strip_suffix(')')?.split_once('(')?;
    origin.strip_prefix(KEYWORD)?;
    parse_operand(name, bound.trim()).ok()
}

/// Formats the change from `old` to `new`, such as `+12%`. Returns `None` for a change from zero,
/// which is no percentage.
#[must_use]
pub fn format_change(old: f64, new: f64) -> Option<String> {
    if (new - old).abs() == 0.0 {
        return Some("0%".to_owned());
    }
    let percent = (new - old) / old * 100.0;
    let decimals = match percent.abs() {
        20.0.. => 0,
        0.05.. => 1,
        _ => return Some("about 0%".to_owned()),
    };
    percent
        .is_finite()
        .then(|| format!("{percent:+.decimals$}%"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::assertion::{Assertion, Reason};
    use crate::catalog::MetricCatalog;
    use crate::history::Nanos;
    use crate::metrics::Metrics;
    use crate::range::TimeRange;

    const MS: u64 = 1_000_000;

    fn judge(text: &str, old: Metric, new: Metric) -> Validity {
        Assertion::from(text).margin().unwrap().judge(old, new)
    }

    fn range(at_least: Nanos, at_most: Nanos) -> Metric {
        Metric::within(TimeRange::new(at_least * MS, at_most.saturating_mul(MS)))
    }

    #[test]
    fn margin_is_met_up_to_its_bound() {
        let [count, time] = [Metric::Count, Metric::Duration];
        for (text, old, last, beyond) in [
            ("a <= baseline + 10%", count(100), count(110), count(111)),
            ("a>=baseline-3", count(7), count(4), count(3)),
            (
                "a <= baseline + 50ms",
                time(100_100_000),
                time(150_100_000),
                time(150_100_001),
            ),
            ("a < baseline - 50%", time(80), time(39), time(40)),
        ] {
            assert_eq!(judge(text, old, last), Validity::Valid, "{text}");
            assert_eq!(judge(text, old, beyond), Validity::Invalid, "{text}");
        }
    }

    #[test]
    fn unchanged_figure_is_exactly_on_the_limit() {
        for figure in [
            Metric::Number(1.0 / 3.0),
            Metric::Number(0.0),
            Metric::Count(104),
            Metric::Duration(0),
            Metric::Duration(1_234_567_891),
            range(0, 7),
            range(7, Nanos::MAX),
        ] {
            assert_eq!(judge("a == baseline", figure, figure), Validity::Valid);
            assert_eq!(judge("a < baseline", figure, figure), Validity::Invalid);
        }
    }

    #[test]
    fn ranges_are_compared_end_by_end() {
        let judge = |new| judge("a <= baseline + 10%", range(100, 200), new);
        assert_eq!(judge(range(110, 220)), Validity::Valid);
        assert_eq!(judge(range(111, 221)), Validity::Invalid);
        assert_eq!(judge(range(111, 220)), Validity::Unknown);
        assert_eq!(judge(range(0, Nanos::MAX)), Validity::Unknown);
    }

    #[test]
    fn limit_of_a_stored_run_keeps_its_bound_and_its_text() {
        let text = "a <= 440 (baseline 400 + 10%)";
        let limit = Assertion::from(text);
        assert!(limit.is_relative() && limit.margin().is_none());
        assert_eq!(limit.to_string(), text);

        for (count, holds) in [(440, true), (441, false)] {
            let mut metrics = Metrics::default();
            metrics.count("a", count);
            assert_eq!(limit.evaluate(&metrics).is_ok(), holds);
        }
    }

    #[test]
    fn unresolved_or_malformed_limit_is_no_assertion() {
        let reason = |text: &str| {
            Assertion::from(text)
                .verify(&MetricCatalog::default())
                .unwrap_err()
                .reason
        };
        assert_eq!(reason("a <= baseline + 10%"), Reason::NoBaseline);
        for value in [
            "baseline * 2",
            "baseline +",
            "baseline 5",
            "Baseline",
            "1 + baseline",
            "baseline − 1",
        ] {
            let text = format!("a <= {value}");
            assert_eq!(reason(&text), Reason::Margin, "{text}");
        }
    }

    #[test]
    fn margin_is_a_percentage_or_has_the_unit_of_the_metric() {
        let mut catalog = MetricCatalog::default();
        catalog.add("time.startup");
        catalog.add("count");
        for (text, is_valid) in [
            ("time.startup < baseline", true),
            ("time.startup < baseline + 5%", true),
            ("time.startup < baseline + 5ms", true),
            ("time.startup < baseline + 5", false),
            ("count < baseline + 5%", true),
            ("count < baseline + 5", true),
            ("count < baseline + 5ms", false),
            ("cuont < baseline", false),
        ] {
            let limit = Assertion::from(text);
            assert_eq!(limit.verify_metric(&catalog).is_ok(), is_valid, "{text}");
        }
    }
}
