//! User-defined conditions on metrics, such as `net.servers.msgs-per-op < 20`,
//! `broadcast.stable-latency.p99 < 600ms` or `availability >= 99.9%`.
//!
//! An assertion is checked twice. Before the run, [`Assertion::verify`] uses the [`MetricCatalog`]
//! to reject unknown metrics and mismatched units. After the run, [`Assertion::evaluate`] compares
//! the measured value. A known metric can have no value in a run, such as the latency of reads that
//! never succeeded. The assertion is then undecided: it was shown neither to hold nor to fail. An
//! upper limit on stable latency (the time until reads stop missing a value) is also undecided if
//! the measurement meets it, but the reads were too rare to measure the latency precisely.

mod relative;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use swelkie_protocol::text::{alternatives, grouped, short, three_digits};
use swelkie_protocol::units::{UnitError, parse_duration, parse_percent, percent, short_duration};

use crate::catalog::{MEDIAN, MetricCatalog, MetricKind};
use crate::kinds::AnomalyKind;
use crate::metrics::{Metric, Metrics};
use crate::set_full::Resolution;
use crate::transactions;
use crate::verdict::{Anomaly, Validity};

pub use relative::{RelativeAssertion, format_change};

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `>`
    Greater,
    /// `>=`
    AtLeast,
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
}

impl Comparison {
    /// The comparison operators. Two-character operators come first, so that `<=` is not parsed as
    /// `<`.
    const OPERATORS: [(&str, Comparison); 6] = [
        ("<=", Comparison::AtMost),
        (">=", Comparison::AtLeast),
        ("==", Comparison::Equal),
        ("!=", Comparison::NotEqual),
        ("<", Comparison::Less),
        (">", Comparison::Greater),
    ];

    fn symbol(self) -> &'static str {
        let (symbol, _) = Comparison::OPERATORS
            .into_iter()
            .find(|&(_, comparison)| comparison == self)
            .expect("every comparison has an operator");
        symbol
    }

    fn holds(self, left: f64, right: f64) -> bool {
        match self {
            Comparison::Less => left < right,
            Comparison::AtMost => left <= right,
            Comparison::Greater => left > right,
            Comparison::AtLeast => left >= right,
            Comparison::Equal => left == right,
            Comparison::NotEqual => left != right,
        }
    }
}

/// The right-hand side of an assertion.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operand {
    /// A number without a unit.
    Plain(f64),
    /// A percentage, stored as a fraction: 99% is 0.99.
    Percent(f64),
    /// A duration in nanoseconds.
    Time(f64),
}

/// The operator and the value of an assertion, such as `< 600ms`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Limit {
    comparison: Comparison,
    operand: Operand,
}

impl Limit {
    /// Creates the limit `>= operand`.
    #[must_use]
    pub fn at_least(operand: Operand) -> Limit {
        Limit {
            comparison: Comparison::AtLeast,
            operand,
        }
    }

    /// Returns the operator, such as `<=`.
    #[must_use]
    pub fn operator(self) -> &'static str {
        self.comparison.symbol()
    }

    /// Returns the value that a metric is compared with.
    #[must_use]
    pub fn operand(self) -> Operand {
        self.operand
    }

    /// Returns `true` if the operator is `>` or `>=`.
    #[must_use]
    pub fn is_lower_bound(self) -> bool {
        matches!(self.comparison, Comparison::Greater | Comparison::AtLeast)
    }

    /// Returns `true` if `metric`, whose unit must fit the operand, meets the limit.
    #[must_use]
    pub fn holds_for(self, metric: Metric) -> bool {
        let (Operand::Plain(bound) | Operand::Percent(bound) | Operand::Time(bound)) = self.operand;
        self.comparison.holds(in_base_unit(metric), bound)
    }

    /// Formats `metric` in the unit of this limit, with about three digits. A value that is close to
    /// the limit gets as many decimals as it takes to show on which side it lies.
    ///
    /// Durations are in milliseconds, because `980 ms` is hard to compare with `1.075 s`.
    #[must_use]
    pub fn format_measured(self, metric: Metric) -> String {
        let (value, bound, unit) = match self.operand {
            Operand::Plain(bound) => (metric.as_f64(), bound, ""),
            Operand::Percent(bound) => (metric.as_f64() * 100.0, bound * 100.0, "%"),
            Operand::Time(nanos) => (metric.as_f64(), nanos / 1e6, " ms"),
        };

        // `rounding` is the largest error that the usual format can introduce by rounding. If the
        // value is closer to the limit than that, show more decimals. The usual format of a
        // percentage shows two digits of its distance from 0% or 100%.
        let rounding = match self.operand {
            Operand::Percent(_) => (value.min(100.0 - value) / 20.0).clamp(0.0005, 0.5),
            _ => (value / 200.0).clamp(0.005, 0.5),
        };
        let distance = (value - bound).abs();
        if distance > 0.0 && distance <= rounding {
            let is_enough = |&decimals: &u32| distance * 10_u64.pow(decimals) as f64 > 0.6;
            let decimals = (1..=9).find(is_enough).unwrap_or(9) as usize;
            return format!("{value:.decimals$}{unit}");
        }

        match (metric, self.operand) {
            (_, Operand::Percent(_)) => percent(metric.as_f64()),
            (Metric::Count(count), _) => grouped(count),
            // Use a smaller unit below 1 ms, where two decimals of a millisecond would be too
            // coarse.
            (Metric::Duration(nanos @ 1..1_000_000), _) => {
                short_duration(Duration::from_nanos(nanos))
            }
            _ => format!("{}{unit}", three_digits(value)),
        }
    }

    /// Returns the resolution of the metric `name`, which depends on how often the nodes were read,
    /// if the metric meets this limit but was measured too coarsely for that to mean anything.
    ///
    /// This applies only to an upper limit that is met. Rare reads can only make a stable latency
    /// look lower than it is, so a measurement that exceeds the limit is reliable.
    #[must_use]
    pub fn insufficient_resolution(self, name: &str, metrics: &Metrics) -> Option<Resolution> {
        let Operand::Time(bound) = self.operand else {
            return None;
        };
        if self.is_lower_bound() || !self.holds_for(metrics.get(name)?) {
            return None;
        }
        Resolution::of(name, metrics).filter(|resolution| !resolution.resolves(bound as u64))
    }
}

/// Returns `metric` in the unit of an [`Operand`], which is nanoseconds for a duration.
fn in_base_unit(metric: Metric) -> f64 {
    match metric {
        Metric::Count(count) => count as f64,
        Metric::Number(number) => number,
        Metric::Duration(nanos) => nanos as f64,
    }
}

/// A condition on one metric, parsed from `<metric> <operator> <value>`.
///
/// In the name of the metric, the suffix `.median` is another spelling of `.p50`.
#[derive(Clone, Debug, PartialEq)]
pub struct Assertion {
    name: String,
    limit: Limit,
    /// The text as the user wrote it.
    text: String,
    /// The earlier figure that the limit is based on, if it comes from a [`RelativeAssertion`].
    baseline: Option<Metric>,
}

/// An assertion that is malformed, or that does not fit its metric.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{}`: {reason}", short(.assertion))]
pub struct AssertionError {
    assertion: String,
    reason: Reason,
}

const EXPECTED: &str = "expected a metric, one of < <= > >= == != and a value, such as \
                        `broadcast.stable-latency.p99 < 600ms`";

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
         help: to make that file, pass --baseline none --json > baseline.json"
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
    #[error("{0} is a count; remove the `%`")]
    UnexpectedPercent(String),
}

/// An error from parsing the right-hand side of an assertion.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum OperandError {
    #[error(transparent)]
    Duration(#[from] UnitError),
    #[error("`{}` is not a number with an optional unit, such as `20`, `600ms` or `99%`", short(.0))]
    NotANumber(String),
}

impl FromStr for Assertion {
    type Err = AssertionError;

    fn from_str(text: &str) -> Result<Self, AssertionError> {
        parse_assertion(text).map_err(|reason| AssertionError {
            assertion: text.to_owned(),
            reason,
        })
    }
}

fn parse_assertion(text: &str) -> Result<Assertion, Reason> {
    let (name, comparison, value) = split_condition(text)?;
    if relative::mentions_baseline(value) {
        return relative::parse_resolved(&name, comparison, value);
    }

    let operand = parse_operand(value).map_err(Reason::Operand)?;
    Ok(Assertion {
        name,
        limit: Limit {
            comparison,
            operand,
        },
        text: text.trim().to_owned(),
        baseline: None,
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

fn parse_operand(value: &str) -> Result<Operand, OperandError> {
    match value.parse::<f64>() {
        Ok(number) if number.is_finite() => return Ok(Operand::Plain(number)),
        Ok(_) => return Err(OperandError::NotANumber(value.to_owned())),
        Err(_) => {}
    }
    if let Some(fraction) = parse_percent(value) {
        return Ok(Operand::Percent(fraction));
    }

    // Parse the value as a duration only if it looks like one. The error for a duration lists the
    // time units, which would be confusing otherwise.
    let resembles_duration = value.contains(char::is_numeric) && !value.ends_with('%');
    if !resembles_duration {
        return Err(OperandError::NotANumber(value.to_owned()));
    }
    let time = parse_duration(value, None)?;
    Ok(Operand::Time(time.as_nanos() as f64))
}

impl Assertion {
    /// Returns the name of the metric.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the condition that the metric must meet.
    #[must_use]
    pub fn limit(&self) -> Limit {
        self.limit
    }

    /// Returns `true` if the limit was resolved from a [`RelativeAssertion`].
    #[must_use]
    pub fn has_baseline(&self) -> bool {
        self.baseline.is_some()
    }

    /// Checks that the metric exists and that the value's unit fits it. Call this before the run.
    ///
    /// # Errors
    /// Returns an error if the metric is unknown or the unit does not fit. The message suggests a
    /// similar name or the unit to use.
    pub fn verify(&self, catalog: &MetricCatalog) -> Result<(), AssertionError> {
        let result = match catalog.find(&self.name) {
            Some(kind) => self.check_unit(kind),
            None => Err(self.explain_unknown(catalog)),
        };
        result.map_err(|reason| AssertionError {
            assertion: self.text.clone(),
            reason,
        })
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
    fn check_unit(&self, kind: MetricKind) -> Result<(), Reason> {
        let name = short(&self.name);
        match (kind, self.limit.operand) {
            (MetricKind::Duration, Operand::Plain(number)) => {
                let number = number.to_string();
                Err(Reason::MissingUnit { name, number })
            }
            (MetricKind::Duration, Operand::Percent(_)) => Err(Reason::ExpectedDuration(name)),
            (MetricKind::Count | MetricKind::Number, Operand::Time(_)) => {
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
    /// the condition is false, and [`Validity::Unknown`] if the run has no value for the metric, the
    /// value is too coarse, or the unit does not fit.
    #[expect(clippy::result_large_err, reason = "evaluated once per run")]
    pub fn evaluate(&self, metrics: &Metrics) -> Result<(), (Validity, Anomaly)> {
        let Some(metric) = metrics.get(&self.name) else {
            return Err(self.undecided(self.describe_unmeasured()));
        };
        if let Err(mismatch) = self.check_unit(metric.into()) {
            return Err(self.undecided(mismatch));
        }
        if let Some(resolution) = self.limit.insufficient_resolution(&self.name, metrics) {
            return Err(self.undecided(format!("only reads show this latency, and {resolution}")));
        }
        if self.limit.holds_for(metric) {
            return Ok(());
        }

        let measured = self.describe_measured(metric);
        let text = format!("`{}` does not hold: {measured}", short(&self.text));
        let anomaly = Anomaly {
            metric: Some(self.name.clone()),
            ..Anomaly::new(AnomalyKind::Assertion, text)
        };
        Err((Validity::Invalid, anomaly))
    }

    /// Returns a phrase that ends with the measured value, so that its unit can be appended.
    fn describe_measured(&self, metric: Metric) -> String {
        let new = self.limit.format_measured(metric);
        let Some(baseline) = self.baseline else {
            return format!("measured {new}");
        };
        let old = self.limit.format_measured(baseline);
        match format_change(baseline.as_f64(), metric.as_f64()) {
            Some(change) => format!("changed by {change}, from {old} to {new}"),
            None => format!("changed from {old} to {new}"),
        }
    }

    /// Returns the result of an assertion that cannot be evaluated for this `reason`.
    pub fn undecided(&self, reason: impl fmt::Display) -> (Validity, Anomaly) {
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
        for (name, &metric) in &metrics().0 {
            catalog.add(metric.into(), name.as_str());
        }
        catalog.add_quantiles("ops.read.latency");
        catalog
    }

    fn holds(text: &str) -> bool {
        let assertion: Assertion = text.parse().unwrap();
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
            let assertion: Assertion = format!("a == {value}").parse().unwrap();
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
            let error = text.parse::<Assertion>().unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn verify_rejects_unknown_metrics_and_wrong_units() {
        let reason = |text: &str| {
            let assertion: Assertion = text.parse().unwrap();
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
    fn median_is_p50() {
        let mut metrics = Metrics::default();
        metrics.quantiles("ops.read.latency", vec![1, 20, 300]);
        let assertion: Assertion = "ops.read.latency.median == 20ns".parse().unwrap();
        assertion.verify(&catalog()).unwrap();
        assert!(assertion.evaluate(&metrics).is_ok());
    }

    #[test]
    fn no_other_statistic_is_suggested() {
        let error = |name: &str| {
            let assertion: Assertion = format!("{name} < 1s").parse().unwrap();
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
        let assertion: Assertion = "ops.read.latency.p99 < 1s".parse().unwrap();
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
    fn unmeasured_metric_is_not_taken_for_a_typo() {
        let mut metrics = Metrics::default();
        metrics.count("net.servers.msgs", 0);

        let assertion: Assertion = "net.servers.msgs-per-op < 30".parse().unwrap();
        let (_, anomaly) = assertion.evaluate(&metrics).unwrap_err();
        assert!(!anomaly.text.contains("did you mean"), "{}", anomaly.text);
    }

    #[test]
    fn rare_reads_can_break_a_limit_on_latency_but_not_meet_it() {
        let validity = |limit: &str, gap: Option<u64>| {
            let mut metrics = Metrics::default();
            metrics.set("g-set.stable-latency.max", Metric::Duration(100));
            if let Some(gap) = gap {
                metrics.set("g-set.read-gap", Metric::Duration(gap));
            }
            let assertion: Assertion = format!("g-set.stable-latency.max {limit}").parse().unwrap();
            let failure = assertion.evaluate(&metrics).err();
            failure.map_or(Validity::Valid, |(validity, _)| validity)
        };
        assert_eq!(validity("< 500ns", Some(500)), Validity::Valid);
        assert_eq!(validity("< 500ns", Some(501)), Validity::Unknown);
        assert_eq!(validity("< 500ns", None), Validity::Unknown);
        assert_eq!(validity("< 50ns", Some(501)), Validity::Invalid);
        assert_eq!(validity("> 50ns", Some(501)), Validity::Valid);
    }

    #[test]
    fn failure_reports_the_measured_value() {
        let evaluate = |text: &str| {
            let assertion: Assertion = text.parse().unwrap();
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
            let assertion: Assertion = format!("metric {condition}").parse().unwrap();
            assert_eq!(assertion.limit().format_measured(metric), expected);
        }
    }
}
