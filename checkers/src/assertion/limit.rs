//! The operator and the value of an assertion, such as `< 600ms`.

use std::time::Duration;

use swelkie_protocol::text::{grouped, three_digits};
use swelkie_protocol::units::{percent, short_duration};

use crate::catalog::Direction;
use crate::metrics::{Metric, Metrics};
use crate::set_full::Resolution;

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Comparison {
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
    pub(super) const OPERATORS: [(&str, Comparison); 6] = [
        ("<=", Comparison::AtMost),
        (">=", Comparison::AtLeast),
        ("==", Comparison::Equal),
        ("!=", Comparison::NotEqual),
        ("<", Comparison::Less),
        (">", Comparison::Greater),
    ];

    pub(super) fn symbol(self) -> &'static str {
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
    pub(super) comparison: Comparison,
    pub(super) operand: Operand,
}

impl Limit {
    pub(super) fn new(comparison: Comparison, operand: Operand) -> Limit {
        Limit {
            comparison,
            operand,
        }
    }

    /// Creates the limit `>= operand`.
    #[must_use]
    pub fn at_least(operand: Operand) -> Limit {
        Limit::new(Comparison::AtLeast, operand)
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
        self.direction() == Some(Direction::Higher)
    }

    /// Returns the direction in which a metric is free to move, unless the operator is `==` or `!=`.
    #[must_use]
    pub fn direction(self) -> Option<Direction> {
        match self.comparison {
            Comparison::Less | Comparison::AtMost => Some(Direction::Lower),
            Comparison::Greater | Comparison::AtLeast => Some(Direction::Higher),
            Comparison::Equal | Comparison::NotEqual => None,
        }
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
pub(super) fn in_base_unit(metric: Metric) -> f64 {
    match metric {
        Metric::Count(count) => count as f64,
        Metric::Number(number) => number,
        Metric::Duration(nanos) => nanos as f64,
    }
}
