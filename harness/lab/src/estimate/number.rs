//! Formats numbers and estimates with only their significant digits.

use std::fmt;

use swelkie_protocol::text::three_digits;

use super::Estimate;

/// Magnitudes outside `SMALL..LARGE` use scientific notation.
const SMALL: f64 = 1e-3;
const LARGE: f64 = 1e9;

/// The maximum number of decimal places of a percentage.
const MAX_PERCENT_PLACES: i32 = 4;

/// Formats `value` with `digits` significant digits. The integer part is never shortened.
///
/// ```
/// use swelkie_lab::estimate::format_significant;
///
/// assert_eq!(format_significant(12.3456, 4), "12.35");
/// assert_eq!(format_significant(0.99966, 3), "1.000");
/// assert_eq!(format_significant(5.8e-4, 2), "5.8e-4");
/// assert_eq!(format_significant(1234.6, 2), "1235");
/// ```
#[must_use]
pub fn format_significant(value: f64, digits: u32) -> String {
    if value == 0.0 || !value.is_finite() {
        return value.to_string();
    }
    let places = places_for(value, digits);
    format_places(value, places, Notation::for_magnitude(value))
}

/// Formats a margin of error with two significant digits, rounding up so it is never understated.
#[must_use]
pub(super) fn format_margin(margin: f64) -> String {
    if margin == 0.0 || !margin.is_finite() {
        return margin.to_string();
    }
    let places = places_for(margin, 2);
    format_places(
        rounded(margin, places, f64::ceil),
        places,
        Notation::for_magnitude(margin),
    )
}

/// Formats as `0.0365 [0.0336, 0.0396]`. The precision is two significant digits of the interval's
/// half-width, and the bounds are rounded outward.
impl fmt::Display for Estimate {
    /// Writes `value [low, high]`, with two significant digits of the interval's half width. The
    /// bounds are rounded outward.
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let half_width = self.interval.half_width();
        if self.value.is_nan() {
            return f.write_str("no trials");
        }
        if !half_width.is_finite() {
            return write!(f, "{} [too few trials]", format_significant(self.value, 3));
        }
        if half_width == 0.0 {
            return write!(f, "{} [no variance]", format_trimmed(self.value));
        }

        // All three numbers share one notation. The lower bound does not affect the choice, because
        // it can be close to zero whatever the scale of the value.
        let notation = Notation::for_magnitude(self.value.abs().max(self.interval.high.abs()));
        let places = places_for(half_width, 2);
        let low = rounded(self.interval.low, places, f64::floor);
        let high = rounded(self.interval.high, places, f64::ceil);
        write!(
            f,
            "{} [{}, {}]",
            format_places(self.value, places, notation),
            format_places(low, places, notation),
            format_places(high, places, notation)
        )
    }
}

impl Estimate {
    /// Formats a fraction as a percentage without its interval: `14%`, `99.2%` or `≈0.06%`.
    ///
    /// Only the last digit is uncertain. The result is `0%` or `100%` only if the value is exactly
    /// that. A value that would be rounded to either gets a `≈` and the first digit that differs.
    #[must_use]
    pub fn format_percent(&self) -> String {
        let percent = self.value * 100.0;
        if percent == 0.0 || percent == 100.0 {
            return format!("{percent}%");
        }

        // Aim for three significant digits, or near 100% for two significant digits of the distance
        // to 100%. Show fewer if the interval is too wide to support them.
        let wanted = places_for(percent, 3).max(places_for(100.0 - percent, 2));
        let half_width = self.interval.half_width() * 100.0;
        let places = supported_places(half_width, wanted.min(MAX_PERCENT_PLACES));
        let distance = percent.min(100.0 - percent);
        if distance <= power_of_ten(-places) / 2.0 {
            // Rounding can carry into the previous digit, as from 99.904 to 99.90.
            let digits = format_places(percent, places_for(distance, 1), Notation::Plain);
            format!("≈{}%", digits.trim_end_matches('0'))
        } else {
            format!("{}%", format_places(percent, places, Notation::Plain))
        }
    }

    /// Formats the value without its interval. Only the last digit is uncertain, and decimals
    /// end at the third significant digit. The first two digits of an integer are always kept.
    #[must_use]
    pub fn format_value(&self) -> String {
        let wanted = places_for(self.value, 3);
        let half_width = self.interval.half_width();

        let integer_places = if half_width.is_finite() {
            places_for(2.0 * half_width, 1).max(places_for(self.value, 2))
        } else {
            places_for(self.value, 2)
        };
        if integer_places < 0 {
            let unit = power_of_ten(-integer_places);
            return three_digits((self.value / unit).round() * unit);
        }

        let places = supported_places(half_width, wanted);
        if places >= wanted {
            three_digits(self.value)
        } else {
            format_places(self.value, places, Notation::Plain)
        }
    }

    /// Formats as `18.04 ± 0.02`. Suitable for means, whose intervals are symmetric.
    #[must_use]
    pub(crate) fn format_with_margin(&self) -> String {
        let half_width = self.interval.half_width();
        if self.value.is_nan() || !half_width.is_finite() || half_width == 0.0 {
            return self.to_string();
        }

        let notation = Notation::for_magnitude(self.value.abs().max(half_width));
        let places = places_for(half_width, 2);
        let margin = rounded(half_width, places, f64::ceil);
        format!(
            "{} ± {}",
            format_places(self.value, places, notation),
            format_places(margin, places, notation)
        )
    }
}

/// Returns the number of decimal places, from 0 to `wanted`, that an interval supports: those up
/// to the leading digit of its width.
fn supported_places(half_width: f64, wanted: i32) -> i32 {
    let supported = if half_width == 0.0 {
        wanted
    } else if half_width.is_finite() {
        places_for(2.0 * half_width, 1)
    } else {
        0
    };
    supported.min(wanted).max(0)
}

/// Formats a fraction as a percentage that is rounded up to two significant digits, so that a
/// sufficient value remains sufficient. Above 99%, nothing is rounded.
pub(crate) fn format_percent_up(fraction: f64) -> String {
    let percent = fraction * 100.0;
    let shown = if percent > 99.0 {
        percent
    } else {
        rounded(percent, places_for(percent, 2), f64::ceil)
    };
    format!("{}%", format_trimmed(shown))
}

/// Formats with at most six significant digits and no trailing zeros, such as `3` or `0.25`.
pub(crate) fn format_trimmed(value: f64) -> String {
    let text = format_significant(value, 6);
    if !text.contains('.') || text.contains('e') {
        return text;
    }
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Plain notation, or scientific notation with an exponent shared by a group of numbers.
#[derive(Clone, Copy)]
enum Notation {
    Plain,
    Exponent(i32),
}

impl Notation {
    /// Chooses the notation for a group of numbers, given its largest magnitude.
    fn for_magnitude(largest: f64) -> Notation {
        let largest = largest.abs();
        if largest == 0.0 || (SMALL..LARGE).contains(&largest) {
            Notation::Plain
        } else {
            Notation::Exponent(magnitude(largest))
        }
    }
}

fn power_of_ten(exponent: i32) -> f64 {
    libm::exp10(f64::from(exponent))
}

/// Returns the decimal exponent of the leading digit.
fn magnitude(value: f64) -> i32 {
    libm::log10(value.abs()).floor() as i32
}

/// Returns the number of decimal places needed for `digits` significant digits. The result is
/// negative if the last such digit is left of the decimal point, and 0 if `value` is zero.
fn places_for(value: f64, digits: u32) -> i32 {
    if value == 0.0 {
        return 0;
    }
    digits.cast_signed() - 1 - magnitude(value)
}

/// Rounds `value` with `direction` to `places` decimal places, or to an integer if that is
/// negative.
///
/// Values within a relative 1e-9 of a step count as exact, because decimals such as 0.3 have no
/// exact binary representation.
fn rounded(value: f64, places: i32, direction: fn(f64) -> f64) -> f64 {
    let scale = power_of_ten(places.max(0));
    let scaled = value * scale;
    if (scaled - scaled.round()).abs() < 1e-9 * scaled.abs().max(1.0) {
        return scaled.round() / scale;
    }
    direction(scaled) / scale
}

/// Formats `value` to the absolute precision of `places` decimal places, in either notation.
fn format_places(value: f64, places: i32, notation: Notation) -> String {
    if value == 0.0 {
        return "0".to_owned();
    }
    match notation {
        Notation::Plain => format!("{value:.*}", usize::try_from(places).unwrap_or(0)),
        Notation::Exponent(exponent) => {
            let mantissa = value / power_of_ten(exponent);
            let places = usize::try_from(places + exponent).unwrap_or(0);
            format!("{mantissa:.places$}e{exponent}")
        }
    }
}
