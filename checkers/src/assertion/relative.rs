//! Limits that refer to an earlier result, such as `net.servers.bytes-per-op <= baseline + 10%`.
//!
//! Such a limit cannot be checked as it is written. Before each run, it is *resolved*, which gives
//! it the baseline's figure. The run stores it as `net.servers.bytes-per-op <= 440 (baseline 400 +
//! 10%)`, so that it can be repeated without the baseline.

use std::fmt;
use std::time::Duration;

use swelkie_protocol::units::{exact_duration, parse_duration};

use super::limit::{Comparison, Limit, Operand, ends_in_base_unit};
use super::parse_operand;
use crate::history::Nanos;
use crate::metrics::Metric;
use crate::range::TimeRange;

const KEYWORD: &str = "baseline";

/// The way in which a metric is compared with its value in a baseline.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Margin {
    /// The comparison, with the margin as its operand. A margin that is subtracted is negative.
    pub limit: Limit,
    /// The margin as it was written, such as `+ 10%`. It is empty if there is none.
    text: String,
}

impl Margin {
    /// Returns the limit that the condition comes to if the baseline has measured `figure`.
    pub(super) fn limit(&self, figure: Metric) -> Limit {
        let ends = ends_in_base_unit(figure).map(|end| operand(self.apply(end), figure).value());
        let [low, high] = ends;
        let shown = if high.is_finite() { high } else { low };
        Limit {
            ends: Some(ends),
            ..Limit::new(self.limit.comparison, operand(shown, figure))
        }
    }

    fn apply(&self, base: f64) -> f64 {
        if base.is_infinite() {
            return base;
        }
        match self.limit.operand {
            Operand::Percent(share) => base + base * share,
            Operand::Plain(margin) | Operand::Time(margin) => base + margin,
        }
    }

    /// Formats the condition for a baseline with this `figure`, as in `<= 440 (baseline 400 + 10%)`.
    pub(super) fn format_resolved(&self, figure: Metric) -> String {
        let bound = format_exactly(self.limit(figure).operand);
        let base = format_figure(figure);
        let origin = format!("{KEYWORD} {base} {}", self.text);
        format!("{} {bound} ({})", self.limit.operator(), origin.trim_end())
    }
}

/// Formats the condition as in `<= baseline + 10%`.
impl fmt::Display for Margin {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let text = format!("{} {KEYWORD} {}", self.limit.operator(), self.text);
        f.write_str(text.trim_end())
    }
}

/// Returns `value` as an operand with the unit of `figure`.
fn operand(value: f64, figure: Metric) -> Operand {
    match figure {
        Metric::Count(_) | Metric::Number(_) => Operand::Plain(value),
        Metric::Duration(_) | Metric::Range { .. } => Operand::Time(value.round().max(0.0)),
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

/// Parses a `value` such as `baseline + 10%`, or `440 (baseline 400 + 10%)`, which also has the
/// baseline's figure.
pub(super) fn parse(comparison: Comparison, value: &str) -> Option<(Margin, Option<Metric>)> {
    let (text, figure) = match value.strip_prefix(KEYWORD) {
        Some(margin) => (margin.trim(), None),
        None => {
            // The bound follows from the rest, and is only there for the reader.
            let (bound, origin) = value.strip_suffix(')')?.split_once('(')?;
            parse_operand(bound.trim()).ok()?;

            let origin = origin.strip_prefix(KEYWORD)?.trim();
            let (figure, margin) = origin.split_once(' ').unwrap_or((origin, ""));
            (margin, Some(parse_figure(figure)?))
        }
    };

    let margin = Margin {
        limit: Limit::new(comparison, parse_margin(text)?),
        text: text.to_owned(),
    };
    Some((margin, figure))
}

/// Formats the figure of a baseline without rounding it. A range is written as `1s..2s` or `1s..`.
fn format_figure(figure: Metric) -> String {
    let format = |nanos| exact_duration(Duration::from_nanos(nanos));
    match figure {
        Metric::Count(_) | Metric::Number(_) => figure.as_f64().to_string(),
        Metric::Duration(nanos) => format(nanos),
        Metric::Range { range, .. } => {
            let at_most = range.at_most.map(format).unwrap_or_default();
            format!("{}..{at_most}", format(range.at_least))
        }
    }
}

/// Parses the result of [`format_figure`].
fn parse_figure(text: &str) -> Option<Metric> {
    if let Some((at_least, at_most)) = text.split_once("..") {
        let parse = |end| Some(parse_duration(end, None).ok()?.as_nanos() as Nanos);
        let at_most = if at_most.is_empty() {
            Nanos::MAX
        } else {
            parse(at_most)?
        };
        return Some(Metric::within(TimeRange::new(parse(at_least)?, at_most)));
    }

    Some(match parse_operand(text).ok()? {
        Operand::Plain(number) | Operand::Percent(number) => Metric::Number(number),
        Operand::Time(nanos) => Metric::Duration(nanos as u64),
    })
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
    use crate::metrics::Metrics;

    const MS: u64 = 1_000_000;

    fn resolve(text: &str, figure: Metric) -> String {
        let mut assertion = Assertion::from(text);
        assertion.set_baseline(figure);
        assertion.to_string()
    }

    /// Returns the message of the anomaly, or `None` if the limit holds.
    fn evaluate(text: &str, old: Metric, new: Metric) -> Option<String> {
        let assertion = Assertion::from(resolve(text, old));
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
            assert_eq!(Assertion::from(expected).to_string(), expected);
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
            Metric::within(TimeRange::new(0, 7 * MS)),
            Metric::within(TimeRange::new(7 * MS, Nanos::MAX)),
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
