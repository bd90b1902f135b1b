//! Expected values, and the rule for comparing them with estimates.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::number::format_trimmed;
use super::{Estimate, format_margin, format_significant};

/// The relative floating-point error that comparisons allow for. With it, two values still agree if
/// they differ by exactly half a unit of the last digit.
pub(crate) const FLOAT_TOLERANCE: f64 = 1e-9;

/// A decimal number whose last digit gives its precision, as in a published table: `.037`, `5.8e-4`
/// or `12.30`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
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

impl fmt::Display for Agreement {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Agreement::Agrees(precision) => write!(f, "agrees {precision}"),
            Agreement::Disagrees(reason) => write!(f, "DISAGREES: {reason}"),
            Agreement::Inconclusive(reason) => write!(f, "inconclusive: {reason}"),
        }
    }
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
        if estimate.trials == 0 || estimate.value.is_nan() {
            return Agreement::Inconclusive("no trials yet".to_owned());
        }

        if self.is_within(estimate) {
            self.check_precision(estimate)
        } else {
            self.explain_mismatch(estimate)
        }
    }

    /// Compares this value with two estimates of a metric. `observed` reflects only the trials that
    /// ran. `estimate` is wider, because it allows for rare outcomes that no trial had.
    ///
    /// The value is confirmed if it agrees with `observed`, but is ruled out only if it disagrees
    /// with `estimate`.
    pub(crate) fn check_allowing_for_unseen(
        &self,
        observed: &Estimate,
        estimate: &Estimate,
    ) -> Agreement {
        if !self.is_within(estimate) {
            return self.check(estimate);
        }
        match self.check(observed) {
            Agreement::Agrees(_) => self.agreement(estimate),
            Agreement::Disagrees(_) => Agreement::Inconclusive(format!(
                "{} trials gave {}, but a rare outcome could explain the difference; run more \
                 trials",
                estimate.trials, estimate
            )),
            inconclusive @ Agreement::Inconclusive(_) => inconclusive,
        }
    }

    fn is_within(&self, estimate: &Estimate) -> bool {
        // The expected value was rounded to its last digit, so it may be off by half a unit.
        let rounding = self.unit / 2.0 + FLOAT_TOLERANCE * self.unit;
        estimate.interval.widened(rounding).contains(self.value)
    }

    /// Decides whether an estimate that covers this value is precise enough to confirm it.
    fn check_precision(&self, estimate: &Estimate) -> Agreement {
        let half_width = estimate.interval.half_width();
        let max_half_width = (self.value.abs() / 5.0).max(self.unit);
        if half_width > max_half_width * (1.0 + FLOAT_TOLERANCE) {
            return Agreement::Inconclusive(format!(
                "the margin is ±{} after {} trials, but ±{} is required; run more trials",
                format_margin(half_width),
                estimate.trials,
                format_margin(max_half_width)
            ));
        }
        self.agreement(estimate)
    }

    /// Returns [`Agreement::Agrees`]. Its precision is the distance from this value to the farther
    /// bound of `estimate`.
    fn agreement(&self, estimate: &Estimate) -> Agreement {
        let interval = estimate.interval;
        let margin = (interval.high - self.value).max(self.value - interval.low);
        if margin == 0.0 {
            Agreement::Agrees("exactly".to_owned())
        } else {
            Agreement::Agrees(format!("to ±{}", format_margin(margin)))
        }
    }

    /// Decides whether an estimate that misses this value rules it out.
    fn explain_mismatch(&self, estimate: &Estimate) -> Agreement {
        let interval = estimate.interval;
        if interval.half_width() <= 0.0 {
            return Agreement::Inconclusive(format!(
                "all {} trials gave {}, so the variance is unknown; run more trials",
                estimate.trials,
                format_trimmed(estimate.value)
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

impl From<ExpectedValue> for String {
    fn from(expected: ExpectedValue) -> String {
        expected.text
    }
}

impl TryFrom<String> for ExpectedValue {
    type Error = ParseExpectedValueError;

    fn try_from(text: String) -> Result<ExpectedValue, ParseExpectedValueError> {
        text.parse()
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
    let all_digits = integer
        .bytes()
        .chain(decimals.bytes())
        .all(|byte| byte.is_ascii_digit());
    if !all_digits || unsigned.is_empty() || unsigned.ends_with('.') {
        return None;
    }

    // The unit is the place value of the last digit, such as 0.01 for `12.30`. Parsing gives the
    // float nearest to that power of ten, which `powi` does not guarantee.
    let unit_exponent = exponent.checked_sub(i32::try_from(decimals.len()).ok()?)?;
    let unit: f64 = format!("1e{unit_exponent}").parse().ok()?;
    let value: f64 = text.parse().ok()?;
    if !value.is_finite() || !unit.is_normal() {
        return None;
    }

    Some(ExpectedValue {
        text: text.to_owned(),
        value,
        unit,
    })
}
