//! Durations.

use std::time::Duration;

use super::decimal::{scaled, split_number};
use super::error::{UnitError, invalid_quantity};
use crate::text::decimals_for_three_digits;

pub(super) const DURATION: &str =
    r#"a duration such as "250ms", "1.5s" or "1m30s" (units: h, m, s, ms, us, ns)"#;

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// `h`
    Hours,
    /// `m`
    Minutes,
    /// `s`
    Seconds,
    /// `ms`
    Millis,
    /// `us`, also `µs`
    Micros,
    /// `ns`
    Nanos,
}

impl Unit {
    /// Longest first.
    const ALL: [Unit; 6] = [
        Unit::Hours,
        Unit::Minutes,
        Unit::Seconds,
        Unit::Millis,
        Unit::Micros,
        Unit::Nanos,
    ];

    /// Returns the unit's symbol, such as `ms`.
    #[must_use]
    pub fn symbol(self) -> &'static str {
        match self {
            Unit::Hours => "h",
            Unit::Minutes => "m",
            Unit::Seconds => "s",
            Unit::Millis => "ms",
            Unit::Micros => "us",
            Unit::Nanos => "ns",
        }
    }

    /// Returns the length of the unit in nanoseconds.
    #[must_use]
    pub fn nanos(self) -> u64 {
        match self {
            Unit::Hours => 3_600_000_000_000,
            Unit::Minutes => 60_000_000_000,
            Unit::Seconds => 1_000_000_000,
            Unit::Millis => 1_000_000,
            Unit::Micros => 1_000,
            Unit::Nanos => 1,
        }
    }

    fn parse(symbol: &str) -> Option<Unit> {
        if matches!(symbol, "µs" | "μs") {
            return Some(Unit::Micros);
        }
        Unit::ALL.into_iter().find(|unit| unit.symbol() == symbol)
    }

    /// Maps a common misspelling, such as `sec`, to its unit.
    fn guess(word: &str) -> Option<Unit> {
        let unit = match word.to_lowercase().as_str() {
            "hr" | "hrs" | "hour" | "hours" | "h" => Unit::Hours,
            "min" | "mins" | "minute" | "minutes" => Unit::Minutes,
            "sec" | "secs" | "second" | "seconds" | "s" => Unit::Seconds,
            "msec" | "msecs" | "milli" | "millis" | "millisecond" | "milliseconds" | "ms" => {
                Unit::Millis
            }
            "usec" | "usecs" | "micro" | "micros" | "microsecond" | "microseconds" | "us" => {
                Unit::Micros
            }
            "nsec" | "nsecs" | "nano" | "nanos" | "nanosecond" | "nanoseconds" | "ns" => {
                Unit::Nanos
            }
            _ => return None,
        };
        Some(unit)
    }
}

/// Parses a duration: `100ms`, `1.5s`, `250us`, `2m`, `1h`, `1m30s`.
///
/// A number without a unit is interpreted in `default_unit`. The result is rounded to nanoseconds.
///
/// # Errors
/// Returns an error if the text is malformed, the unit is unknown, the unit is missing and there is
/// no default, or the duration exceeds `u64::MAX` nanoseconds (584 years).
pub fn parse_duration(text: &str, default_unit: Option<Unit>) -> Result<Duration, UnitError> {
    let text = text.trim();

    // The default applies only to a bare number, not to the `30` of `1m30`.
    if let Some(unit) = default_unit
        && let Some((term, _)) = Term::split(text)
        && term.number == text
    {
        let nanos = term.nanos(unit).ok_or_else(|| too_long(text))?;
        return Ok(Duration::from_nanos(nanos));
    }

    sum_terms(text)
}

/// Splits `text` into a leading duration and the words that follow it, such as `20 ms` and
/// `exponential`. The duration is not validated.
#[must_use]
pub fn split_duration(text: &str) -> (&str, &str) {
    let text = text.trim();
    let mut rest = text;
    while !rest.is_empty() {
        let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));

        // Keep a misspelled unit with its number, so that the error for the duration corrects it.
        let is_unit = Unit::parse(word).or_else(|| Unit::guess(word)).is_some();
        let is_first = rest.len() == text.len();
        if !is_first && !is_unit && split_number(word).is_none() {
            break;
        }
        rest = after.trim_start();
    }
    (text[..text.len() - rest.len()].trim_end(), rest)
}

/// Adds up the terms of the duration `text`. Each term must have a unit, in descending order.
fn sum_terms(text: &str) -> Result<Duration, UnitError> {
    let mut rest = text;
    let mut total_nanos: u64 = 0;
    let mut previous_unit: Option<Unit> = None;
    loop {
        let Some((term, after)) = Term::split(rest) else {
            return Err(error(invalid_quantity("duration", text), None));
        };

        let is_only_term = previous_unit.is_none() && after.is_empty();
        let unit = explicit_unit(&term, text, is_only_term)?;
        if previous_unit.is_some_and(|previous| previous.nanos() <= unit.nanos()) {
            return Err(misordered_units(text));
        }

        total_nanos = term
            .nanos(unit)
            .and_then(|nanos| total_nanos.checked_add(nanos))
            .ok_or_else(|| too_long(text))?;
        if after.is_empty() {
            return Ok(Duration::from_nanos(total_nanos));
        }

        previous_unit = Some(unit);
        rest = after;
    }
}

/// Returns the unit that `term`, which is part of the duration `text`, must have.
fn explicit_unit(term: &Term, text: &str, is_only_term: bool) -> Result<Unit, UnitError> {
    match Unit::parse(term.symbol) {
        Some(unit) => Ok(unit),
        None if term.symbol.is_empty() => Err(missing_unit(text)),
        None => Err(unknown_unit(term, text, is_only_term)),
    }
}

/// A number with its unit, such as the `30s` of `1m30s`.
struct Term<'a> {
    number: &'a str,
    /// The text between the number and the next digit, which need not be a valid unit.
    symbol: &'a str,
}

impl<'a> Term<'a> {
    /// Splits the leading term from the rest of `text`.
    fn split(text: &'a str) -> Option<(Term<'a>, &'a str)> {
        let (number, after) = split_number(text)?;
        let end = after
            .find(|character: char| character.is_ascii_digit())
            .unwrap_or(after.len());
        let symbol = after[..end].trim();
        Some((Term { number, symbol }, &after[end..]))
    }

    /// Returns the length of the term in `unit` as nanoseconds, or `None` on overflow.
    fn nanos(&self, unit: Unit) -> Option<u64> {
        u64::try_from(scaled(self.number, unit.nanos())?).ok()
    }
}

fn error(problem: String, suggestion: Option<String>) -> UnitError {
    UnitError::new(problem, DURATION, suggestion)
}

fn too_long(text: &str) -> UnitError {
    error(format!("{text:?} is longer than 584 years"), None)
}

fn misordered_units(text: &str) -> UnitError {
    let problem = format!("the units in {text:?} are not in descending order");
    error(problem, None)
}

fn missing_unit(text: &str) -> UnitError {
    let suggestion = format!("\"{text}s\" or \"{text}ms\"");
    error(format!("{text:?} lacks a unit of time"), Some(suggestion))
}

fn unknown_unit(term: &Term, text: &str, is_only_term: bool) -> UnitError {
    let Term { number, symbol } = term;
    let suggestion = match Unit::guess(symbol) {
        // Suggest a unit only if this is the only term, because a suggestion replaces the whole
        // text.
        Some(unit) if is_only_term => Some(format!("\"{number}{}\"", unit.symbol())),
        _ => None,
    };
    error(
        format!("{symbol:?} in {text:?} is not a unit of time"),
        suggestion,
    )
}

/// Formats a duration losslessly for [`parse_duration`]: `1.5s`, `100ms`, `2m`, `1h`.
#[must_use]
pub fn exact_duration(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    let unit = exact_unit(nanos);
    let symbol = unit.symbol();

    let scale = u128::from(unit.nanos());
    let integer = nanos / scale;
    let remainder = nanos % scale;
    if remainder == 0 {
        return format!("{integer}{symbol}");
    }

    // The unit is a power of ten here, so the decimal expansion is finite.
    let width = scale.ilog10() as usize;
    let fraction = format!("{remainder:0width$}");
    format!("{integer}.{}{symbol}", fraction.trim_end_matches('0'))
}

/// Returns the largest unit that is no longer than `nanos`. Hours and minutes qualify only if
/// `nanos` is a whole number of them.
fn exact_unit(nanos: u128) -> Unit {
    for unit in Unit::ALL {
        let scale = u128::from(unit.nanos());
        let allows_fraction = !matches!(unit, Unit::Hours | Unit::Minutes);
        if nanos >= scale && (allows_fraction || nanos.is_multiple_of(scale)) {
            return unit;
        }
    }
    // The duration is zero.
    Unit::Seconds
}

/// Formats nanoseconds since the start of the run as seconds: `2.317 s`.
#[must_use]
pub fn timestamp(nanos: u64) -> String {
    format!("{:.3} s", nanos as f64 / 1e9)
}

/// Formats a duration for display, with three significant digits: `98.7 ms`, `1.50 s`, `2 min 5 s`.
#[must_use]
pub fn short_duration(duration: Duration) -> String {
    let seconds = duration.as_secs_f64();

    // The bounds are where rounding reaches the next unit: 999.5 µs is shown as `1.00 ms`.
    let (value, unit) = match duration.as_nanos() {
        0 => return "0 s".to_owned(),
        nanos @ 1..1_000 => return format!("{nanos} ns"),
        1_000..999_500 => (seconds * 1e6, "µs"),
        999_500..999_500_000 => (seconds * 1e3, "ms"),
        999_500_000..119_500_000_000 => (seconds, "s"),
        _ => return long_duration(seconds.round() as u64),
    };
    let decimals = decimals_for_three_digits(value);
    format!("{value:.decimals$} {unit}")
}

/// Formats minutes and seconds, or from two hours on, hours and minutes.
fn long_duration(seconds: u64) -> String {
    let minutes = seconds / 60;
    let hours = minutes / 60;
    if hours < 2 {
        format!("{minutes} min {} s", seconds % 60)
    } else {
        format!("{hours} h {} min", minutes % 60)
    }
}
