//! The operator and the value of an assertion, such as `< 600ms`.

use std::time::Duration;

use itertools::Itertools as _;
use swelkie_protocol::text::{grouped, three_digits};
use swelkie_protocol::units::{percent, short_duration};

use crate::catalog::Direction;
use crate::metrics::Metric;
use crate::verdict::Validity;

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

    pub(super) fn holds(self, left: f64, right: f64) -> bool {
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

impl Operand {
    pub(super) fn value(self) -> f64 {
        let (Operand::Plain(value) | Operand::Percent(value) | Operand::Time(value)) = self;
        value
    }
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

    /// Judges `metric`, whose unit must fit the operand. A range is valid if all of it meets the
    /// limit, invalid if none of it does, and otherwise unknown.
    #[must_use]
    pub fn judge(self, metric: Metric) -> Validity {
        let [low, high] = ends_in_base_unit(metric);
        let bound = self.operand.value();

        // Also try the value that is closest to the bound, which matters for `==` and `!=`.
        let values = [low, high, bound.clamp(low, high)].into_iter();
        to_validity(values.map(|value| self.comparison.holds(value, bound)))
    }

    /// Formats `metric` in the unit of this limit, with about three digits. A value that is close to
    /// the limit gets as many decimals as it takes to show on which side it lies.
    ///
    /// Durations are in milliseconds, because `980 ms` is hard to compare with `1.075 s`.
    #[must_use]
    pub fn format_measured(self, metric: Metric) -> String {
        if let Metric::Range { range, .. } = metric {
            return range.format(|nanos| self.format_measured(Metric::Duration(nanos)));
        }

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
}

/// Returns the verdict on a range from the `results` of comparing some of its values with a limit.
pub(super) fn to_validity(mut results: impl Iterator<Item = bool>) -> Validity {
    match results.all_equal_value() {
        Ok(true) => Validity::Valid,
        Ok(false) => Validity::Invalid,
        Err(_) => Validity::Unknown,
    }
}

/// Returns the [ends](Metric::ends) of `metric` in the unit of an [`Operand`], which is nanoseconds
/// for a duration.
pub(super) fn ends_in_base_unit(metric: Metric) -> [f64; 2] {
    match metric.range() {
        Some(range) => {
            let high = range.at_most.map_or(f64::INFINITY, |nanos| nanos as f64);
            [range.at_least as f64, high]
        }
        None => metric.ends(),
    }
}
