//! User-defined conditions on metrics, such as `net.servers.msgs-per-op < 20`,
//! `ops.latency.p99 < 600ms` or `availability >= 99.9%`.
//!
//! An assertion is checked twice. Before the run, [`Assertion::verify`] uses the [`MetricCatalog`]
//! to reject unknown metrics and mismatched units. After the run, [`Assertion::evaluate`] compares
//! the measured value. A known metric can have no value in a run, such as the latency of reads that
//! never succeeded. The assertion is then undecided: it was shown neither to hold nor to fail. The same
//! goes for a time that the records only bound, if just a part of its range meets the limit.

mod limit;
mod relative;

use std::fmt;

use swelkie_protocol::text::{alternatives, short};
use swelkie_protocol::units::{UnitError, parse_duration, parse_percent, parse_size};

use crate::catalog::{
    Description, Direction, MEDIAN, MetricCatalog, MetricKind, counts_bytes, describe,
};
use crate::kinds::AnomalyKind;
use crate::metrics::{Metric, Metrics};
use crate::transactions;
use crate::verdict::{Anomaly, Validity};
use limit::Comparison;

pub use limit::{Limit, Operand};
pub use relative::{Margin, format_change};

/// A condition on one metric, parsed from `<metric> <operator> <value>`.
///
/// Create one from its text with `into()`. A malformed text is reported when the run is planned. In
/// the name of the metric, the suffix `.median` is another spelling of `.p50`.
#[derive(Clone, Debug, PartialEq)]
pub struct Assertion {
    name: String,
    condition: Condition,
    /// The text as the user wrote it.
    text: String,
}

/// What an [`Assertion`] requires of its metric.
#[derive(Clone, Debug, PartialEq)]
enum Condition {
    Fixed(Limit),
    /// A limit that refers to a baseline.
    Relative(Margin),
    /// The bound that an earlier release has derived from a baseline, for one run.
    Resolved(Limit),
    Malformed(Reason),
}

/// An assertion that is malformed, or that does not fit its metric.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{}`: {reason}", short(.assertion))]
pub struct AssertionError {
    assertion: String,
    reason: Reason,
}

const EXPECTED: &str = "expected a metric, one of < <= > >= == != and a value, such as \
                        `ops.latency.p99 < 600ms`";

/// The cause of an [`AssertionError`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Reason {
    #[error("{EXPECTED}")]
    Syntax,
    #[error("{EXPECTED}; use `==` to test for equality")]
    SingleEquals,
    #[error(transparent)]
    Operand(OperandError),
    #[error(
        "this limit needs a baseline\n\
         help: pass --baseline baseline.json to `swelkie test` or `swelkie suite`\n\
         help: to make that file, pass --save-baseline baseline.json"
    )]
    NoBaseline,
    #[error(
        "expected `baseline` with an optional margin, such as `baseline + 10%` or `baseline - 50ms`"
    )]
    Margin,
    #[error("unknown metric; did you mean `{0}`?")]
    MisspelledMetric(String),
    #[error("expected {distribution}.STATISTIC, where the statistic is {statistics}")]
    UnknownStatistic {
        distribution: String,
        statistics: String,
    },
    #[error("unknown metric; `swelkie show --metrics` lists the metrics of a stored run")]
    UnknownMetric,
    #[error("{name} is a duration; add a unit, such as `{number}ms` or `{number}s`")]
    MissingUnit { name: String, number: String },
    #[error("{0} is a duration; expected a value in ns, us, ms, s or m")]
    ExpectedDuration(String),
    #[error("{0} is not a duration; remove the time unit")]
    UnexpectedDuration(String),
    #[error("a share is at most 1; did you mean `{}%`?", short(.0))]
    ShareAboveOne(String),
    #[error("{0} is a count; remove the `%`")]
    UnexpectedPercent(String),
}

/// An error from parsing the right-hand side of an assertion.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum OperandError {
    #[error(transparent)]
    Unit(#[from] UnitError),
    #[error("`{}` is not a number with an optional unit, such as `20`, `600ms` or `99%`", short(.0))]
    NotANumber(String),
}

impl From<&str> for Assertion {
    fn from(text: &str) -> Assertion {
        parse_assertion(text).unwrap_or_else(|reason| Assertion {
            name: String::new(),
            condition: Condition::Malformed(reason),
            text: text.to_owned(),
        })
    }
}

impl From<String> for Assertion {
    fn from(text: String) -> Assertion {
        text.as_str().into()
    }
}

fn parse_assertion(text: &str) -> Result<Assertion, Reason> {
    let (name, comparison, value) = split_condition(text)?;

    let condition = if let Some(bound) = relative::parse_resolved(&name, value) {
        Condition::Resolved(Limit::new(comparison, bound))
    } else if relative::mentions_baseline(value) {
        Condition::Relative(relative::parse(&name, comparison, value).ok_or(Reason::Margin)?)
    } else {
        let is_share = describe(&name).kind == MetricKind::Share;
        let operand = match parse_operand(&name, value).map_err(Reason::Operand)? {
            Operand::Plain(share) if is_share && share > 1.0 => {
                return Err(Reason::ShareAboveOne(value.to_owned()));
            }
            Operand::Plain(share) if is_share => Operand::Percent(share),
            operand => operand,
        };
        Condition::Fixed(Limit::new(comparison, operand))
    };
    Ok(Assertion {
        name,
        condition,
        text: text.trim().to_owned(),
    })
}

/// Splits a condition into the name of its metric, its comparison, and its right-hand side.
fn split_condition(text: &str) -> Result<(String, Comparison, &str), Reason> {
    let operator_start = text.find(['<', '>', '=', '!']).ok_or(Reason::Syntax)?;
    let (name, condition) = text.split_at(operator_start);
    let (comparison, value) = split_operator(condition)?;

    let name = name.trim();
    if name.is_empty() || name.contains(char::is_whitespace) {
        return Err(Reason::Syntax);
    }

    let name = match name.strip_suffix(".median") {
        Some(distribution) => format!("{distribution}.{MEDIAN}"),
        None => name.to_owned(),
    };
    Ok((name, comparison, value.trim()))
}

/// Parses the operator at the start of `condition`, and returns it with the remaining text.
fn split_operator(condition: &str) -> Result<(Comparison, &str), Reason> {
    for (operator, comparison) in Comparison::OPERATORS {
        if let Some(rest) = condition.strip_prefix(operator) {
            return Ok((comparison, rest));
        }
    }

    if condition.starts_with('=') {
        Err(Reason::SingleEquals)
    } else {
        Err(Reason::Syntax)
    }
}

/// Parses the right-hand side of a limit on the metric called `name`.
fn parse_operand(name: &str, value: &str) -> Result<Operand, OperandError> {
    match value.parse::<f64>() {
        Ok(number) if number.is_finite() => return Ok(Operand::Plain(number)),
        Ok(_) => return Err(OperandError::NotANumber(value.to_owned())),
        Err(_) => {}
    }
    if let Some(fraction) = parse_percent(value) {
        return Ok(Operand::Percent(fraction));
    }

    if counts_bytes(name) && !value.ends_with('%') {
        return Ok(Operand::Plain(parse_size(value)? as f64));
    }

    // The error for a duration lists the time units, which would be confusing for any other value.
    let is_time = describe(name).kind == MetricKind::Duration;
    match parse_duration(value, None) {
        Ok(time) => Ok(Operand::Time(time.as_nanos() as f64)),
        Err(error) if is_time && value.contains(char::is_numeric) && !value.ends_with('%') => {
            Err(error.into())
        }
        Err(_) => Err(OperandError::NotANumber(value.to_owned())),
    }
}

#[doc(hidden)]
impl Assertion {
    /// Returns the name of the metric.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns what the catalog says about the metric.
    #[must_use]
    pub fn metric(&self) -> &'static Description {
        describe(&self.name)
    }

    /// Returns the condition that the metric must meet, or `None` if the assertion is malformed or
    /// needs a baseline.
    #[must_use]
    pub fn limit(&self) -> Option<Limit> {
        match &self.condition {
            Condition::Fixed(limit) | Condition::Resolved(limit) => Some(*limit),
            Condition::Relative(_) | Condition::Malformed(_) => None,
        }
    }

    /// Returns the limit as it is written. For a relative limit, its operand is the margin.
    fn written_limit(&self) -> Result<Limit, Reason> {
        match &self.condition {
            Condition::Fixed(limit) | Condition::Resolved(limit) => Ok(*limit),
            Condition::Relative(margin) => Ok(margin.limit),
            Condition::Malformed(reason) => Err(reason.clone()),
        }
    }

    /// Returns the direction in which the metric is free to move, unless the operator is `==` or `!=`.
    #[must_use]
    pub fn direction(&self) -> Option<Direction> {
        self.written_limit().ok()?.direction()
    }

    /// Returns `true` if the limit refers to a baseline.
    #[must_use]
    pub fn is_relative(&self) -> bool {
        matches!(
            self.condition,
            Condition::Relative(_) | Condition::Resolved(_)
        )
    }

    /// Returns the condition of a limit that needs a baseline.
    #[must_use]
    pub fn margin(&self) -> Option<&Margin> {
        match &self.condition {
            Condition::Relative(margin) => Some(margin),
            _ => None,
        }
    }

    /// Returns the text as the user wrote it.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Checks that a run can evaluate the assertion. Call this before the run.
    ///
    /// # Errors
    /// Returns an error if [`Assertion::verify_metric`] does, or if the limit needs a baseline.
    pub fn verify(&self, catalog: &MetricCatalog) -> Result<(), AssertionError> {
        if self.margin().is_some() {
            return Err(self.error(Reason::NoBaseline));
        }
        self.verify_metric(catalog)
    }

    /// Checks that the assertion is well-formed, that its metric exists, and that its unit fits.
    ///
    /// # Errors
    /// Returns an error that suggests a similar name or the unit to use.
    pub fn verify_metric(&self, catalog: &MetricCatalog) -> Result<(), AssertionError> {
        let limit = self.written_limit().map_err(|reason| self.error(reason))?;
        let Some(kind) = catalog.find(&self.name) else {
            return Err(self.error(self.explain_unknown(catalog)));
        };
        self.check_unit(kind, limit.operand)
            .map_err(|reason| self.error(reason))
    }

    fn error(&self, reason: Reason) -> AssertionError {
        AssertionError {
            assertion: self.text.clone(),
            reason,
        }
    }

    /// Returns the most helpful reason why `catalog` does not have the metric.
    fn explain_unknown(&self, catalog: &MetricCatalog) -> Reason {
        // If the name is that of a distribution, with no statistic or with an unknown one, list the
        // statistics that exist.
        let without_suffix = self.name.rsplit_once('.').map(|(stem, _)| stem);
        for distribution in [self.name.as_str()].into_iter().chain(without_suffix) {
            let statistics = catalog.statistics_of(distribution);
            if !statistics.is_empty() {
                let spellings = statistics
                    .into_iter()
                    .map(|name| if name == MEDIAN { "median" } else { name });
                return Reason::UnknownStatistic {
                    distribution: short(distribution),
                    statistics: alternatives(spellings, "`"),
                };
            }
        }

        match catalog.nearest(&self.name) {
            Some(suggestion) => Reason::MisspelledMetric(suggestion.to_owned()),
            None => Reason::UnknownMetric,
        }
    }

    /// Checks that the operand can be compared with a metric of this kind.
    fn check_unit(&self, kind: MetricKind, operand: Operand) -> Result<(), Reason> {
        let name = short(&self.name);
        match (kind, operand) {
            // A margin can be a percentage of any figure.
            (_, Operand::Percent(_)) if self.is_relative() => Ok(()),
            (MetricKind::Duration, Operand::Plain(number)) => {
                let number = number.to_string();
                Err(Reason::MissingUnit { name, number })
            }
            (MetricKind::Duration, Operand::Percent(_)) => Err(Reason::ExpectedDuration(name)),
            (MetricKind::Count | MetricKind::Number | MetricKind::Share, Operand::Time(_)) => {
                Err(Reason::UnexpectedDuration(name))
            }
            (MetricKind::Count, Operand::Percent(_)) => Err(Reason::UnexpectedPercent(name)),
            _ => Ok(()),
        }
    }

    /// Evaluates the assertion against the metrics of a run.
    ///
    /// # Errors
    /// Returns an `assertion` anomaly with the validity that it implies: [`Validity::Invalid`] if
    /// the condition is false, and [`Validity::Unknown`] if the run has no value for the metric, or
    /// only a range that does not decide the condition.
    #[expect(clippy::result_large_err, reason = "evaluated once per run")]
    pub fn evaluate(&self, metrics: &Metrics) -> Result<(), (Validity, Anomaly)> {
        let Some((limit, metric)) = self.limit().zip(metrics.get(&self.name)) else {
            return Err(self.undecided(self.describe_unmeasured()));
        };
        match limit.judge(metric) {
            Validity::Valid => return Ok(()),
            Validity::Unknown => return Err(self.undecided(describe_range(limit, metric))),
            Validity::Invalid => {}
        }

        // The text ends with the measured value, so that its unit can be appended.
        let measured = limit.format_measured(metric);
        let text = format!("`{}` does not hold: measured {measured}", short(&self.text));
        let anomaly = Anomaly {
            metric: Some(self.name.clone()),
            ..Anomaly::new(AnomalyKind::Assertion, text)
        };
        Err((Validity::Invalid, anomaly))
    }

    /// Returns the result of an assertion that cannot be evaluated for this `reason`.
    fn undecided(&self, reason: impl fmt::Display) -> (Validity, Anomaly) {
        let text = format!("`{}` cannot be evaluated: {reason}", short(&self.text));
        (
            Validity::Unknown,
            Anomaly::new(AnomalyKind::Assertion, text),
        )
    }

    fn describe_unmeasured(&self) -> String {
        if self.name == transactions::REPLICATED {
            return "replication was not observed, not even during the recovery".to_owned();
        }
        format!("this run has no value for {}", short(&self.name))
    }
}

/// Says what is known about a time that neither meets nor misses its limit.
fn describe_range(limit: Limit, metric: Metric) -> String {
    if metric.ends() == [0.0, f64::INFINITY] {
        return "the records do not show this time".to_owned();
    }
    let range = limit.format_measured(metric);
    format!("the records show only that it was {range}")
}

/// Formats the text from which the assertion can be parsed again.
impl fmt::Display for Assertion {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metrics() -> Metrics {
        let mut metrics = Metrics::default();
        metrics.set("net.servers.msgs-per-op", Metric::Number(19.5));
        metrics.set(
            "broadcast.stable-latency.p99",
            Metric::Duration(600_000_000),
        );
        metrics.set("broadcast.read-gap", Metric::Duration(20_000_000));
        metrics.set("availability", Metric::Number(0.99));
        metrics.count("broadcast.lost-count", 0);
        metrics
    }

    fn catalog() -> MetricCatalog {
        let mut catalog = MetricCatalog::default();
        for name in metrics().0.into_keys() {
            catalog.add(name);
        }
        catalog.add_quantiles("ops.read.latency");
        catalog
    }

    fn holds(text: &str) -> bool {
        let assertion = Assertion::from(text);
        assertion.verify(&catalog()).unwrap();
        assertion.evaluate(&metrics()).is_ok()
    }

    #[test]
    fn evaluates_each_operator() {
        let name = "net.servers.msgs-per-op";
        for (operator, below, equal, above) in [
            ("<", false, false, true),
            ("<=", false, true, true),
            (">", true, false, false),
            (">=", true, true, false),
            ("==", false, true, false),
            ("!=", true, false, true),
        ] {
            assert_eq!(
                holds(&format!("{name} {operator} 19")),
                below,
                "19.5 {operator} 19"
            );
            assert_eq!(
                holds(&format!("{name}{operator}19.5")),
                equal,
                "19.5 {operator} 19.5"
            );
            assert_eq!(
                holds(&format!(" {name}  {operator}  2e1 ")),
                above,
                "19.5 {operator} 20"
            );
        }
    }

    #[test]
    fn accepts_duration_units_and_percentages() {
        for value in ["600ms", "0.6s", "600000us", "600000000 ns", "0.01m"] {
            assert!(
                holds(&format!("broadcast.stable-latency.p99 == {value}")),
                "{value}"
            );
        }
        assert!(!holds("broadcast.stable-latency.p99 < 600ms"));
        assert!(
            holds("availability >= 99%")
                && holds("availability >= 0.99")
                && !holds("availability > 99 %")
        );
        assert!(holds("broadcast.lost-count == 0"));
    }

    #[test]
    fn equality_is_exact_after_unit_conversion() {
        for (metric, value) in [
            (Metric::Number(999.0 / 1000.0), "99.9%"),
            (Metric::Number(1.5), "150%"),
            (Metric::Duration(4_100_000), "4.1ms"),
            (Metric::Duration(90_000_000_000), "1m30s"),
        ] {
            let mut metrics = Metrics::default();
            metrics.set("a", metric);
            let assertion = Assertion::from(format!("a == {value}"));
            assert!(assertion.evaluate(&metrics).is_ok(), "{value}");
        }
    }

    #[test]
    fn rejects_malformed_assertions() {
        for (text, expected) in [
            ("availability", "expected a metric, one of"),
            ("availability = 1", "use `==` to test for equality"),
            ("< 3", "expected a metric"),
            ("a b < 3", "expected a metric"),
            ("a < ", "is not a number"),
            ("a < fast", "is not a number"),
            ("a < 3 parsecs", "3 parsecs"),
            ("a < 1e999", "is not a number"),
        ] {
            let error = Assertion::from(text)
                .verify(&catalog())
                .unwrap_err()
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn verify_rejects_unknown_metrics_and_wrong_units() {
        let reason = |text: &str| {
            let assertion = Assertion::from(text);
            assertion.verify(&catalog()).unwrap_err().reason
        };
        let latency = "broadcast.stable-latency.p99";
        let count = "broadcast.lost-count";
        assert_eq!(
            reason("broadcast.stabel-latency.p99 < 1s"),
            Reason::MisspelledMetric(latency.into())
        );
        assert_eq!(reason("temperature < 30"), Reason::UnknownMetric);
        assert_eq!(
            reason(&format!("{latency} < 600")),
            Reason::MissingUnit {
                name: latency.into(),
                number: "600".into()
            }
        );
        assert_eq!(
            reason(&format!("{count} < 3s")),
            Reason::UnexpectedDuration(count.into())
        );
        assert_eq!(
            reason(&format!("{count} < 3%")),
            Reason::UnexpectedPercent(count.into())
        );
    }

    #[test]
    fn limit_is_parsed_in_the_unit_of_its_metric() {
        let limit = Assertion::from("net.busiest-node.bytes < 10KB").limit();
        assert_eq!(limit.unwrap().operand(), Operand::Plain(10_000.0));
        let relative = Assertion::from("net.servers.bytes-per-op <= baseline + 1KiB");
        assert!(relative.margin().is_some());

        for (text, expected) in [
            ("net.servers.bytes < 10 apples", "is not a size"),
            ("net.servers.msgs-per-op < 10KB", "is not a number"),
            ("availability >= 99", "did you mean `99%`?"),
        ] {
            let error = Assertion::from(text).verify(&catalog()).unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn median_is_p50() {
        let mut metrics = Metrics::default();
        metrics.quantiles("ops.read.latency", vec![1, 20, 300]);
        let assertion = Assertion::from("ops.read.latency.median == 20ns");
        assertion.verify(&catalog()).unwrap();
        assert!(assertion.evaluate(&metrics).is_ok());
    }

    #[test]
    fn no_other_statistic_is_suggested() {
        let error = |name: &str| {
            let assertion = Assertion::from(format!("{name} < 1s"));
            assertion.verify(&catalog()).unwrap_err().reason.to_string()
        };
        for suffix in ["", ".p90", ".avg", ".medain", ".mix"] {
            assert_eq!(
                error(&format!("ops.read.latency{suffix}")),
                "expected ops.read.latency.STATISTIC, where the statistic is `min`, `median`, \
                 `p95`, `p99`, `max` or `mean`"
            );
        }
        assert!(error("ops.read.latncy.median").ends_with("`ops.read.latency.p50`?"));
        for name in [
            "ops.read.latncy.p90",
            "ops.read.lat",
            "broadcast.stabel-latency.max",
        ] {
            assert_eq!(error(name), Reason::UnknownMetric.to_string(), "{name}");
        }
    }

    #[test]
    fn unmeasured_metric_leaves_the_assertion_undecided() {
        let assertion = Assertion::from("ops.read.latency.p99 < 1s");
        assertion.verify(&catalog()).unwrap();
        let (validity, anomaly) = assertion.evaluate(&metrics()).unwrap_err();
        assert_eq!(validity, Validity::Unknown);
        assert_eq!(anomaly.kind, "assertion");
        assert!(
            anomaly
                .text
                .contains("this run has no value for ops.read.latency.p99"),
            "{}",
            anomaly.text
        );
    }

    #[test]
    fn error_that_never_occurred_has_the_count_zero() {
        let mut catalog = MetricCatalog::default();
        crate::stats::register_metrics(&mut catalog, &["read"]);
        let mut metrics = Metrics::default();
        metrics.count("ops.fail", 1);
        metrics.count("ops.fail.temporarily-unavailable", 1);

        let holds = |text| Assertion::from(text).evaluate(&metrics).is_ok();
        assert!(holds("ops.fail.timeout == 0"));
        // No read was counted, and error 11 is counted under its name.
        assert!(!holds("ops.read.fail.timeout == 0"));
        assert!(!holds("ops.fail.error-11 == 0"));

        let mistyped = Assertion::from("ops.fail.timout == 0").verify(&catalog);
        let suggestion = Reason::MisspelledMetric("ops.fail.timeout".into());
        assert_eq!(mistyped.unwrap_err().reason, suggestion);
    }

    #[test]
    fn unmeasured_metric_is_not_taken_for_a_typo() {
        let mut metrics = Metrics::default();
        metrics.count("net.servers.msgs", 0);

        let assertion = Assertion::from("net.servers.msgs-per-op < 30");
        let (_, anomaly) = assertion.evaluate(&metrics).unwrap_err();
        assert!(!anomaly.text.contains("did you mean"), "{}", anomaly.text);
    }

    #[test]
    fn range_meets_a_limit_only_as_a_whole() {
        use Validity::{Invalid, Unknown, Valid};

        for (limit, bounded, unbounded) in [
            ("< 501ns", Valid, Unknown),
            ("< 500ns", Unknown, Unknown),
            ("< 100ns", Invalid, Invalid),
            ("> 50ns", Valid, Valid),
            ("> 500ns", Invalid, Unknown),
            ("== 300ns", Unknown, Unknown),
            ("== 50ns", Invalid, Invalid),
            ("!= 300ns", Unknown, Unknown),
        ] {
            let assertion = Assertion::from(format!("time.recovery {limit}"));
            for (upper, expected) in [(500, bounded), (u64::MAX, unbounded)] {
                let metric = Metric::within(crate::TimeRange::new(100, upper));
                assert_eq!(
                    assertion.limit().unwrap().judge(metric),
                    expected,
                    "{limit}, {metric}"
                );
            }
        }
    }

    #[test]
    fn failure_reports_the_measured_value() {
        let evaluate = |text: &str| {
            let assertion = Assertion::from(text);
            let (validity, anomaly) = assertion.evaluate(&metrics()).unwrap_err();
            assert_eq!(validity, Validity::Invalid);
            anomaly.text
        };
        let text = evaluate("broadcast.stable-latency.p99 < 500ms");
        assert_eq!(
            text,
            "`broadcast.stable-latency.p99 < 500ms` does not hold: measured 600 ms"
        );
        assert!(evaluate("availability >= 99.9%").ends_with("measured 99.0%"));
    }

    #[test]
    fn rounding_never_moves_a_value_to_the_other_side_of_its_limit() {
        for (condition, metric, expected) in [
            ("< 30", Metric::Number(53.831_182), "53.8"),
            ("<= 30", Metric::Number(30.131_182), "30.1"),
            ("<= 30", Metric::Number(30.004_2), "30.004"),
            ("< 30", Metric::Number(29.996), "29.996"),
            ("< 30", Metric::Number(30.0), "30"),
            ("== 0", Metric::Number(0.002), "0.002"),
            ("< 5", Metric::Count(12_345), "12,345"),
            ("< 1s", Metric::Duration(1_234_567_890), "1,235 ms"),
            ("<= 1s", Metric::Duration(1_000_200_000), "1000.2 ms"),
            (">= 80%", Metric::Number(0.798), "79.8%"),
            (">= 80%", Metric::Number(0.612_3), "61%"),
        ] {
            let assertion = Assertion::from(format!("metric {condition}"));
            assert_eq!(assertion.limit().unwrap().format_measured(metric), expected);
        }
    }
}
