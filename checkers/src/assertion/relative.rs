//! Limits that refer to an earlier result, such as `net.servers.bytes-per-op <= baseline + 10%`.
//!
//! Such a limit cannot be checked as it is written. Before each run, it is *resolved* into an
//! ordinary [`Assertion`], whose text starts with the number that the limit came to:
//! `net.servers.bytes-per-op <= 440 (baseline 400 + 10%)`. The run stores that text, so it can be
//! repeated without the baseline.

use std::time::Duration;

use swelkie_protocol::units::exact_duration;

use super::{
    Assertion, AssertionError, Comparison, Limit, Operand, Reason, in_base_unit, parse_operand,
    split_condition,
};
use crate::catalog::{MetricCatalog, MetricKind};
use crate::metrics::Metric;

const KEYWORD: &str = "baseline";

/// A condition that compares a metric with its value in a baseline.
#[derive(Clone, Debug, PartialEq)]
pub struct RelativeAssertion {
    /// The condition, with the margin as its operand. A margin that is subtracted is negative.
    condition: Assertion,
    /// The margin as it was written, such as `+ 10%`. It is empty if there is none.
    margin: String,
}

impl RelativeAssertion {
    /// Parses `text`. Returns `None` unless it is a well-formed limit that has yet to be resolved.
    #[must_use]
    pub fn parse(text: &str) -> Option<RelativeAssertion> {
        let (name, comparison, value) = split_condition(text).ok()?;
        let margin = value.strip_prefix(KEYWORD)?.trim();
        let limit = Limit {
            comparison,
            operand: parse_margin(margin)?,
        };
        Some(RelativeAssertion {
            condition: Assertion {
                name,
                limit,
                text: text.trim().to_owned(),
                baseline: None,
            },
            margin: margin.to_owned(),
        })
    }

    /// Returns the name of the metric.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.condition.name
    }

    /// Returns the comparison. Its operand is the margin, and not the bound.
    #[must_use]
    pub fn margin(&self) -> Limit {
        self.condition.limit
    }

    /// Checks that the metric exists, and that the unit of the margin fits it.
    ///
    /// # Errors
    /// Returns the same errors as [`Assertion::verify`].
    pub fn verify(&self, catalog: &MetricCatalog) -> Result<(), AssertionError> {
        let is_percent = matches!(self.margin().operand, Operand::Percent(_));
        if is_percent && catalog.find(self.name()).is_some() {
            return Ok(());
        }
        self.condition.verify(catalog)
    }

    /// Returns the limit that the condition comes to if the baseline has measured `figure`.
    #[must_use]
    pub fn limit(&self, figure: Metric) -> Limit {
        let base = in_base_unit(figure);
        let bound = match self.margin().operand {
            Operand::Percent(share) => base + base * share,
            Operand::Plain(margin) | Operand::Time(margin) => base + margin,
        };
        Limit {
            operand: operand(bound, figure.into()),
            ..self.margin()
        }
    }

    /// Returns the text of the [`Assertion`] for a run whose baseline has measured `figure`.
    #[must_use]
    pub fn resolve(&self, figure: Metric) -> String {
        let limit = self.limit(figure);
        let bound = format_exactly(limit.operand);
        let base = format_exactly(operand(in_base_unit(figure), figure.into()));
        let origin = format!("{KEYWORD} {base} {}", self.margin);
        let (name, operator) = (self.name(), limit.operator());
        format!("{name} {operator} {bound} ({})", origin.trim_end())
    }
}

fn operand(value: f64, kind: MetricKind) -> Operand {
    match kind {
        MetricKind::Duration => Operand::Time(value.round().max(0.0)),
        MetricKind::Count | MetricKind::Number => Operand::Plain(value),
    }
}

/// Formats an operand without rounding it, so that an unchanged figure meets `<= baseline`.
fn format_exactly(operand: Operand) -> String {
    match operand {
        Operand::Plain(number) | Operand::Percent(number) => number.to_string(),
        Operand::Time(nanos) => exact_duration(Duration::from_nanos(nanos as u64)),
    }
}

/// Parses a margin such as `+ 10%` or `- 50ms`. No margin is the same as 0%.
fn parse_margin(text: &str) -> Option<Operand> {
    let (sign, size) = match text.split_at_checked(1) {
        Some(("+", size)) => (1.0, size),
        Some(("-", size)) => (-1.0, size),
        _ => return text.is_empty().then_some(Operand::Percent(0.0)),
    };
    Some(match parse_operand(size.trim()).ok()? {
        Operand::Plain(number) => Operand::Plain(sign * number),
        Operand::Percent(share) => Operand::Percent(sign * share),
        Operand::Time(nanos) => Operand::Time(sign * nanos),
    })
}

/// Returns `true` if the right-hand side of an assertion mentions the baseline.
pub(super) fn mentions_baseline(value: &str) -> bool {
    value.to_lowercase().contains(KEYWORD)
}

/// Parses a resolved limit, whose `value` is a text such as `440 (baseline 400 + 10%)`.
pub(super) fn parse_resolved(
    name: &str,
    comparison: Comparison,
    value: &str,
) -> Result<Assertion, Reason> {
    if value
        .strip_prefix(KEYWORD)
        .is_some_and(|margin| parse_margin(margin.trim()).is_some())
    {
        return Err(Reason::NoBaseline);
    }

    let parse = || {
        let (bound, origin) = value.strip_suffix(')')?.split_once('(')?;
        let origin = origin.strip_prefix(KEYWORD)?.trim();
        let (base, margin) = origin.split_once(' ').unwrap_or((origin, ""));
        let baseline = match parse_operand(base).ok()? {
            Operand::Plain(number) | Operand::Percent(number) => Metric::Number(number),
            Operand::Time(nanos) => Metric::Duration(nanos as u64),
        };

        // Messages quote the limit as the user has written it.
        let text = format!("{name} {} {KEYWORD} {margin}", comparison.symbol());
        Some(Assertion {
            name: name.to_owned(),
            limit: Limit {
                comparison,
                operand: parse_operand(bound.trim()).ok()?,
            },
            text: text.trim_end().to_owned(),
            baseline: Some(baseline),
        })
    };
    parse().ok_or(Reason::Margin)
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
        0.1.. => 1,
        _ => 3,
    };
    percent
        .is_finite()
        .then(|| format!("{percent:+.decimals$}%"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    const MS: u64 = 1_000_000;

    fn resolve(text: &str, figure: Metric) -> String {
        RelativeAssertion::parse(text).unwrap().resolve(figure)
    }

    /// Returns the message of the anomaly, or `None` if the limit holds.
    fn evaluate(text: &str, old: Metric, new: Metric) -> Option<String> {
        let assertion: Assertion = resolve(text, old).parse().unwrap();
        let mut metrics = Metrics::default();
        metrics.set(assertion.name(), new);
        Some(assertion.evaluate(&metrics).err()?.1.text)
    }

    #[test]
    fn resolved_limit_starts_with_its_number() {
        for (text, figure, expected) in [
            (
                "a <= baseline + 10%",
                Metric::Number(400.0),
                "a <= 440 (baseline 400 + 10%)",
            ),
            ("a>=baseline-3", Metric::Count(7), "a >= 4 (baseline 7 -3)"),
            ("a == baseline", Metric::Count(7), "a == 7 (baseline 7)"),
            (
                "a.median < baseline + 50ms",
                Metric::Duration(MS),
                "a.p50 < 51ms (baseline 1ms + 50ms)",
            ),
            (
                "a < baseline - 50%",
                Metric::Duration(80 * MS),
                "a < 40ms (baseline 80ms - 50%)",
            ),
            (
                "a > baseline - 1s",
                Metric::Duration(MS),
                "a > 0s (baseline 1ms - 1s)",
            ),
        ] {
            assert_eq!(resolve(text, figure), expected);
            assert!(expected.parse::<Assertion>().unwrap().has_baseline());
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
        ] {
            assert_eq!(evaluate("a == baseline", figure, figure), None);
            assert!(evaluate("a < baseline", figure, figure).is_some());
        }
    }

    #[test]
    fn missed_limit_gives_both_figures() {
        let message = |old, new| evaluate("a <= baseline + 10%", old, new);
        assert_eq!(message(Metric::Count(100), Metric::Count(110)), None);
        assert_eq!(
            message(Metric::Count(100), Metric::Count(111)).unwrap(),
            "`a <= baseline + 10%` does not hold: changed by +11.0%, from 100 to 111"
        );
        assert_eq!(
            message(Metric::Duration(0), Metric::Duration(30 * MS)).unwrap(),
            "`a <= baseline + 10%` does not hold: changed from 0 ms to 30 ms"
        );
    }

    #[test]
    fn unresolved_or_malformed_limit_is_no_assertion() {
        let reason = |text: &str| text.parse::<Assertion>().unwrap_err().reason;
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
            assert_eq!(RelativeAssertion::parse(&text), None, "{text}");
        }
    }

    #[test]
    fn margin_is_a_percentage_or_has_the_unit_of_the_metric() {
        let mut catalog = MetricCatalog::default();
        catalog.add(MetricKind::Duration, "time");
        catalog.add(MetricKind::Count, "count");
        for (text, is_valid) in [
            ("time < baseline", true),
            ("time < baseline + 5%", true),
            ("time < baseline + 5ms", true),
            ("time < baseline + 5", false),
            ("count < baseline + 5%", true),
            ("count < baseline + 5", true),
            ("count < baseline + 5ms", false),
            ("cuont < baseline", false),
        ] {
            let limit = RelativeAssertion::parse(text).unwrap();
            assert_eq!(limit.verify(&catalog).is_ok(), is_valid, "{text}");
        }
    }
}
