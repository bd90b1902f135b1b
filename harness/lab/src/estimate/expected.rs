//! Expected values, and the rule for comparing them with estimates.

use std::fmt;
use std::str::FromStr;

use super::number::format_trimmed;
use super::{Estimate, format_margin, format_significant};

/// A decimal number whose last digit gives its precision, as in a published table: `.037`, `5.8e-4`
/// or `12.30`.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpectedValue {
    text: String,
    value: f64,
    unit: f64,
}

/// The result of comparing a measurement with an expected value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Agreement {
    /// The measurement is consistent with the value. Holds the precision, such as `to ±0.0031`.
    Agrees(String),
    /// The measurement rules out the value. Holds a description of the difference.
    Disagrees(String),
    /// The trials are insufficient to decide. Holds the reason and a suggestion.
    Inconclusive(String),
}

impl ExpectedValue {
    /// Returns the numeric value.
    #[must_use]
    pub fn value(&self) -> f64 {
        self.value
    }

    /// Returns the unit of the last digit: 0.001 for `.037`, or 1e-5 for `5.8e-4`.
    #[must_use]
    pub fn unit(&self) -> f64 {
        self.unit
    }

    /// Compares this value with an estimate, which by convention has a 99.9% interval.
    ///
    /// The two agree if the interval, widened by half a unit of the last digit, contains the value.
    /// The result is inconclusive in two cases. An interval whose half-width exceeds both a fifth
    /// of the value and one unit would agree with almost anything. An interval of zero width, from
    /// identical trials, cannot rule anything out.
    #[must_use]
    pub fn check(&self, estimate: &Estimate) -> Agreement {
        let max_half_width = (self.value.abs() / 5.0).max(self.unit);
        let Estimate {
            value,
            interval,
            trials,
        } = *estimate;
        if trials == 0 || value.is_nan() {
            return Agreement::Inconclusive("no trials yet".to_owned());
        }
        // Allow for floating-point error, so that a difference of exactly half a unit agrees.
        let slack = 1e-9 * self.unit;
        let within = interval
            .widened(self.unit / 2.0 + slack)
            .contains(self.value);
        let half_width = interval.half_width();
        if within && half_width <= max_half_width * (1.0 + 1e-9) {
            let margin = (interval.high - self.value).max(self.value - interval.low);
            return Agreement::Agrees(match format_margin(margin) {
                margin if margin == "0" => "exactly".to_owned(),
                margin => format!("to ±{margin}"),
            });
        }
        if within {
            return Agreement::Inconclusive(format!(
                "the margin is ±{} after {trials} trials, but ±{} is required; run more trials",
                format_margin(half_width),
                format_margin(max_half_width)
            ));
        }
        if half_width <= 0.0 {
            return Agreement::Inconclusive(format!(
                "all {trials} trials gave {}, so the variance is unknown; run more trials",
                format_trimmed(value)
            ));
        }
        let (side, bound) = if self.value < interval.low {
            ("below", interval.low)
        } else {
            ("above", interval.high)
        };
        let distance = (self.value - bound).abs();
        Agreement::Disagrees(format!(
            "{self} is {} {side} the interval {estimate}; the rounding tolerance is {}",
            format_margin(distance),
            format_significant(self.unit / 2.0, 1)
        ))
    }
}

impl fmt::Display for ExpectedValue {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// A string that is not a valid [`ExpectedValue`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid expected value {text:?}: use a decimal number with only its significant digits, \
     such as \".037\", \"12.30\" or \"5.8e-4\""
)]
pub struct ParseExpectedValueError {
    text: String,
}

impl FromStr for ExpectedValue {
    type Err = ParseExpectedValueError;

    fn from_str(text: &str) -> Result<ExpectedValue, ParseExpectedValueError> {
        parse_decimal(text).ok_or_else(|| ParseExpectedValueError {
            text: text.to_owned(),
        })
    }
}

/// Parses `[-]digits[.digits][e exponent]`. Stricter than `f64::from_str`: rejects `1.` and `nan`.
fn parse_decimal(text: &str) -> Option<ExpectedValue> {
    let (mantissa, exponent) = match text.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().ok()?),
        None => (text, 0),
    };
    let unsigned = mantissa.strip_prefix('-').unwrap_or(mantissa);
    let (integer, decimals) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if !is_digits(integer)
        || !is_digits(decimals)
        || (unsigned.contains('.') && decimals.is_empty())
        || unsigned.is_empty()
    {
        return None;
    }
    let places = i32::try_from(decimals.len()).ok()?;
    let value: f64 = text.parse().ok()?;
    let unit: f64 = format!("1e{}", exponent.checked_sub(places)?)
        .parse()
        .ok()?;
    (value.is_finite() && unit.is_normal()).then(|| ExpectedValue {
        text: text.to_owned(),
        value,
        unit,
    })
}
