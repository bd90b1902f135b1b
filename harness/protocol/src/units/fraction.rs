//! Percentages.

use super::decimal::{decimal, shift, split_number};
use super::error::{UnitError, invalid_quantity};
use crate::text::leading_zeros;

pub(super) const FRACTION: &str = r#"a percentage such as "25%", from "0%" to "100%""#;

/// The two things that a person can mean by a bare 1.
const READINGS_OF_ONE: &str = r#""1%" or "100%""#;

/// Parses a percentage, which may exceed 100%. `99.9%` gives exactly 0.999, unlike `99.9 / 100.0`.
#[must_use]
pub fn parse_percent(text: &str) -> Option<f64> {
    let (number, after) = split_number(text.trim())?;
    if after.trim() != "%" {
        return None;
    }
    Some(decimal(number, -2))
}

/// Parses a percentage, such as `25%`, into a fraction from 0 to 1.
///
/// If `allow_bare` is set, a plain number from 0 to 1 is accepted as well.
///
/// # Errors
/// Returns an error if the text is malformed, lacks a required percent sign, or is out of range.
pub fn parse_fraction(text: &str, allow_bare: bool) -> Result<f64, UnitError> {
    let text = text.trim();
    if let Some(fraction) = parse_percent(text) {
        if fraction > 1.0 {
            return Err(error(format!("{text:?} is more than 100%"), None));
        }
        return Ok(fraction);
    }

    let Some((number, "")) = split_number(text) else {
        return Err(error(invalid_quantity("fraction", text), None));
    };
    let value = decimal(number, 0);
    if allow_bare && value <= 1.0 {
        return Ok(value);
    }

    // 0.25 was probably meant as a fraction, and 25 as a percentage.
    let suggestion = match value {
        1.0 => Some(READINGS_OF_ONE.to_owned()),
        ..=1.0 => Some(format!("\"{}%\"", shift(number, 2))),
        ..=100.0 => Some(format!("\"{number}%\"")),
        _ => None,
    };
    Err(error(format!("{text:?} lacks a percent sign"), suggestion))
}

/// Parses the share of messages or nodes that fail, such as `5%` or `0.05`.
///
/// Unlike [`parse_fraction`], this function refuses a bare 1. Total failure is rarely wanted, so
/// that is more likely 1% without its sign than the fraction for 100%.
///
/// # Errors
/// Returns an error if the text is malformed, out of range, or a bare 1.
pub fn parse_failure_share(text: &str) -> Result<f64, UnitError> {
    let share = parse_fraction(text, true)?;
    if share == 1.0 {
        return parse_fraction(text, false);
    }
    Ok(share)
}

fn error(problem: String, suggestion: Option<String>) -> UnitError {
    UnitError::new(problem, FRACTION, suggestion)
}

/// Formats a fraction as a percentage, with more decimals close to 0% and 100%: `42%`, `99.95%`.
#[must_use]
pub fn percent(fraction: f64) -> String {
    let percent = fraction * 100.0;
    let distance_to_bound = percent.min(100.0 - percent);
    let decimals = match distance_to_bound {
        _ if percent == 0.0 || percent == 100.0 => 0,
        10.0.. => 0,
        1.0.. => 1,
        0.1.. => 2,
        // Never round to 0% or 100%, which would hide a rare failure.
        0.0..0.001 => leading_zeros(distance_to_bound) + 1,
        _ => 3,
    };
    format!("{percent:.decimals$}%")
}

/// Formats a fraction losslessly for [`parse_fraction`]: `25%`.
#[must_use]
pub fn exact_fraction(fraction: f64) -> String {
    format!("{}%", shift(&fraction.to_string(), 2))
}
