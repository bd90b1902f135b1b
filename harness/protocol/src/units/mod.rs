//! Parsing and formatting of durations, percentages, sizes and rates.
//!
//! Flags and configuration files share one grammar, a decimal number followed by a unit: `100ms`,
//! `1.5s`, `1m30s`, `25%`, `64KiB/s`. The `exact_*` functions produce text that parses back to the
//! same value. The other formatting functions round for display.

mod quantity;

use std::fmt;
use std::time::Duration;

use bytesize::ByteSize;

pub use quantity::{
    ByteRate, HumanDuration, NUMBER_PATTERN, Percentage, TIME_UNIT_PATTERN, deserialize_quantity,
};

/// An error from parsing a quantity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct UnitError {
    /// The problem, with the input escaped: `"10" lacks a unit`.
    pub problem: String,
    /// The expected format: `a duration such as "250ms" or "1.5s"`.
    pub expected: String,
    /// Suggested corrections, quoted: `"10s" or "10ms"`.
    pub suggestion: Option<String>,
}

impl UnitError {
    /// Creates an error from its three parts.
    #[must_use]
    pub fn new(problem: String, expected: &str, suggestion: Option<String>) -> UnitError {
        let expected = expected.to_owned();
        UnitError {
            problem,
            expected,
            suggestion,
        }
    }
}

impl fmt::Display for UnitError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}; expected {}", self.problem, self.expected)?;
        match &self.suggestion {
            Some(suggestion) => write!(f, "; did you mean {suggestion}?"),
            None => Ok(()),
        }
    }
}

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
        let word = word.to_lowercase();
        Some(match word.as_str() {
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
        })
    }
}

const DURATION: &str =
    r#"a duration such as "250ms", "1.5s" or "1m30s" (units: h, m, s, ms, us, ns)"#;
const FRACTION: &str = r#"a percentage such as "25%", from "0%" to "100%""#;
const RATE: &str = r#"a rate such as "64KiB/s", "1MB/s" or "10Mbit/s""#;

const SIZE: &str = r#"a size above 0, such as "500B", "1KB" or "64KiB""#;

/// Parses a duration: `100ms`, `1.5s`, `250us`, `2m`, `1h`, `1m30s`.
///
/// A number without a unit is interpreted in `default_unit`. The result is rounded to nanoseconds.
///
/// # Errors
/// Returns an error if the text is malformed, the unit is unknown, the unit is missing and there is
/// no default, or the duration exceeds `u64::MAX` nanoseconds (584 years).
pub fn parse_duration(text: &str, default_unit: Option<Unit>) -> Result<Duration, UnitError> {
    let text = text.trim();
    let fail = |problem: String, suggestion| UnitError::new(problem, DURATION, suggestion);
    let mut rest = text;
    let mut total: u128 = 0;
    let mut previous_unit: Option<Unit> = None;
    loop {
        let Some((number, after)) = split_number(rest) else {
            return Err(fail(invalid_quantity("duration", text), None));
        };
        let end = after
            .find(|c: char| c.is_ascii_digit())
            .unwrap_or(after.len());
        let symbol = after[..end].trim();
        rest = &after[end..];
        let unit = match (Unit::parse(symbol), default_unit) {
            (Some(unit), _) => unit,
            (None, Some(unit)) if symbol.is_empty() && number.len() == text.len() => unit,
            (None, _) if symbol.is_empty() => {
                let suggestion = format!("\"{text}s\" or \"{text}ms\"");
                return Err(fail(
                    format!("{text:?} lacks a unit of time"),
                    Some(suggestion),
                ));
            }
            (None, _) => {
                let whole = previous_unit.is_none() && rest.is_empty();
                let suggestion = Unit::guess(symbol).filter(|_| whole);
                let suggestion = suggestion.map(|unit| format!("\"{number}{}\"", unit.symbol()));
                let problem = format!("{symbol:?} in {text:?} is not a unit of time");
                return Err(fail(problem, suggestion));
            }
        };
        if previous_unit.is_some_and(|earlier| earlier.nanos() <= unit.nanos()) {
            let problem = format!("the units in {text:?} are not in descending order");
            return Err(fail(problem, None));
        }
        previous_unit = Some(unit);
        total = scaled(number, unit.nanos())
            .and_then(|nanos| total.checked_add(nanos))
            .filter(|&nanos| nanos <= u128::from(u64::MAX))
            .ok_or_else(|| fail(format!("{text:?} is longer than 584 years"), None))?;
        if rest.is_empty() {
            return Ok(Duration::from_nanos(total as u64));
        }
    }
}

/// Parses a percentage, which may exceed 100%. `99.9%` gives exactly 0.999, unlike `99.9 / 100.0`.
#[must_use]
pub fn parse_percent(text: &str) -> Option<f64> {
    let (number, after) = split_number(text.trim())?;
    (after.trim() == "%").then(|| decimal(number, -2))
}

/// Parses a percentage, such as `25%`, into a fraction from 0 to 1.
///
/// If `allow_bare` is set, a plain number from 0 to 1 is accepted as well.
///
/// # Errors
/// Returns an error if the text is malformed, lacks a required percent sign, or is out of range.
pub fn parse_fraction(text: &str, allow_bare: bool) -> Result<f64, UnitError> {
    let text = text.trim();
    let fail = |problem: String, suggestion| UnitError::new(problem, FRACTION, suggestion);
    let Some((number, after)) = split_number(text) else {
        return Err(fail(invalid_quantity("fraction", text), None));
    };
    match parse_percent(text) {
        Some(value @ ..=1.0) => Ok(value),
        Some(_) => Err(fail(format!("{text:?} is more than 100%"), None)),
        None if after.is_empty() => {
            let value = decimal(number, 0);
            if allow_bare && value <= 1.0 {
                return Ok(value);
            }
            // 0.25 is a fraction, 25 was meant as a percentage.
            let percent = if value <= 1.0 {
                shift(number, 2)
            } else {
                number.to_owned()
            };
            let suggestion = (value <= 100.0).then(|| format!("\"{percent}%\""));
            Err(fail(format!("{text:?} lacks a percent sign"), suggestion))
        }
        _ => Err(fail(invalid_quantity("fraction", text), None)),
    }
}

/// Rate units as (symbol, decimal exponent, factor). One unit is `10^exponent · factor` bytes per second.
const RATES: [(&str, i32, f64); 12] = [
    ("GB/s", 9, 1.0),
    ("MB/s", 6, 1.0),
    ("kB/s", 3, 1.0),
    ("B/s", 0, 1.0),
    ("KB/s", 3, 1.0),
    ("KiB/s", 0, 1024.0),
    ("MiB/s", 0, 1_048_576.0),
    ("GiB/s", 0, 1_073_741_824.0),
    ("bit/s", 0, 0.125),
    ("kbit/s", 3, 0.125),
    ("Mbit/s", 6, 0.125),
    ("Gbit/s", 9, 0.125),
];

/// Parses a rate into bytes per second: `500B/s`, `1MB/s` (10⁶), `64KiB/s` (2¹⁰), `10Mbit/s`.
///
/// # Errors
/// Returns an error if the text is malformed, the unit is missing or unknown, or the rate is zero.
pub fn parse_rate(text: &str) -> Result<f64, UnitError> {
    let text = text.trim();
    let fail = |problem: String, suggestion| UnitError::new(problem, RATE, suggestion);
    let Some((number, after)) = split_number(text) else {
        return Err(fail(invalid_quantity("rate", text), None));
    };
    let symbol = after.trim();
    let Some(&(_, exponent, factor)) = RATES.iter().find(|row| row.0 == symbol) else {
        let guess = guess_rate(symbol).map(|symbols| {
            let quoted: Vec<String> = symbols.iter().map(|s| format!("\"{number}{s}\"")).collect();
            quoted.join(" or ")
        });
        let problem = match symbol {
            "" => format!("{text:?} lacks a unit"),
            _ => format!("{symbol:?} in {text:?} is not a rate unit"),
        };
        return Err(fail(problem, guess));
    };
    let rate = decimal(number, exponent) * factor;
    if rate == 0.0 {
        let problem =
            format!("{text:?} is zero (to block a link, use a `partition` or `hold` fault)");
        return Err(fail(problem, None));
    }
    if !rate.is_finite() {
        return Err(fail(format!("{text:?} is too large"), None));
    }
    Ok(rate)
}

/// Parses a size into bytes: `500`, `500B`, `1.5KB` (10³), `64KiB` (2¹⁰).
///
/// # Errors
/// Returns an error if the text is malformed, the unit is unknown, or the size is less than one byte.
pub fn parse_size(text: &str) -> Result<u64, UnitError> {
    let text = text.trim();
    match text.parse() {
        // `ByteSize` saturates on overflow.
        Ok(ByteSize(bytes)) if bytes > 0 && bytes < u64::MAX => Ok(bytes),
        _ => Err(UnitError::new(invalid_quantity("size", text), SIZE, None)),
    }
}

/// Suggests valid rate units for an unknown symbol such as `MBps`, `Mb/s` or `MB`.
fn guess_rate(symbol: &str) -> Option<Vec<&'static str>> {
    if symbol.is_empty() {
        return Some(vec!["B/s", "kB/s"]);
    }
    let bare = symbol.trim_end_matches("/s").trim_end_matches("ps");
    let same = |row: &&(&'static str, i32, f64), exact: &str| {
        row.0.trim_end_matches("/s").eq_ignore_ascii_case(exact)
    };
    // A small b after a prefix may be bits or bytes: offer both.
    let bits = bare.ends_with('b').then(|| format!("{bare}it"));
    let found: Vec<_> = RATES
        .iter()
        .filter(|row| row.0 != "KB/s")
        .filter(|row| same(row, bare) || bits.as_deref().is_some_and(|bits| same(row, bits)))
        .map(|row| row.0)
        .collect();
    (!found.is_empty()).then_some(found)
}

/// Formats a duration losslessly for [`parse_duration`]: `1.5s`, `100ms`, `2m`, `1h`.
#[must_use]
pub fn exact_duration(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    let whole = [Unit::Hours, Unit::Minutes].into_iter();
    let whole = whole.filter(|unit| nanos.is_multiple_of(u128::from(unit.nanos())));
    let fractional = [Unit::Seconds, Unit::Millis, Unit::Micros].into_iter();
    let unit = whole
        .chain(fractional)
        .find(|unit| nanos >= u128::from(unit.nanos()));
    let unit = match nanos {
        0 => Unit::Seconds,
        _ => unit.unwrap_or(Unit::Nanos),
    };
    let scale = u128::from(unit.nanos());
    let (integer, rest) = (nanos / scale, nanos % scale);
    if rest == 0 {
        return format!("{integer}{}", unit.symbol());
    }
    // The unit is a power of ten here, so the decimal expansion is finite.
    let width = scale.ilog10() as usize;
    let fraction = format!("{rest:0width$}");
    format!(
        "{integer}.{}{}",
        fraction.trim_end_matches('0'),
        unit.symbol()
    )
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
    let (value, unit) = match duration.as_nanos() {
        0 => return "0 s".to_owned(),
        1..1_000 => return format!("{} ns", duration.as_nanos()),
        1_000..999_500 => (seconds * 1e6, "µs"),
        999_500..999_500_000 => (seconds * 1e3, "ms"),
        999_500_000..119_500_000_000 => (seconds, "s"),
        _ => {
            let seconds = seconds.round() as u64;
            let (minutes, hours) = (seconds / 60, seconds / 3600);
            return match hours {
                0 | 1 => format!("{minutes} min {} s", seconds % 60),
                _ => format!("{hours} h {} min", minutes % 60),
            };
        }
    };
    let digits = match value {
        ..9.995 => 2,
        ..99.95 => 1,
        _ => 0,
    };
    format!("{value:.digits$} {unit}")
}

/// Formats a fraction as a percentage, with more decimals close to 0% and 100%: `42%`, `99.95%`.
#[must_use]
pub fn percent(fraction: f64) -> String {
    let percent = fraction * 100.0;
    let small = percent.min(100.0 - percent);
    let digits = match small {
        _ if percent == 0.0 || percent == 100.0 => 0,
        10.0.. => 0,
        1.0.. => 1,
        0.1.. => 2,
        _ => 3,
    };
    format!("{percent:.digits$}%")
}

/// Formats a size for display: `512 B`, `1.5 MiB`.
#[must_use]
pub fn short_size(bytes: u64) -> String {
    ByteSize(bytes).display().iec().to_string()
}

/// Formats a fraction losslessly for [`parse_fraction`]: `25%`.
#[must_use]
pub fn exact_fraction(fraction: f64) -> String {
    format!("{}%", shift(&fraction.to_string(), 2))
}

/// Formats a rate in bytes per second losslessly for [`parse_rate`]: `1MB/s`, `65.536kB/s`.
#[must_use]
pub fn exact_rate(rate: f64) -> String {
    let unit = RATES[..4].iter().find(|row| rate >= 10f64.powi(row.1));
    let (symbol, exponent, _) = unit.unwrap_or(&RATES[3]);
    format!("{}{symbol}", shift(&rate.to_string(), -exponent))
}

fn invalid_quantity(kind: &str, text: &str) -> String {
    match text {
        "" => format!("the {kind} is empty"),
        _ if text.starts_with('-') => format!("{text:?} is negative"),
        _ => format!("{text:?} is not a {kind}"),
    }
}

/// Splits a leading decimal number (`12`, `1.5`) from the rest of `text`.
fn split_number(text: &str) -> Option<(&str, &str)> {
    let end = text
        .find(|c: char| !c.is_ascii_digit() && c != '.')
        .unwrap_or(text.len());
    let (number, rest) = text.split_at(end);
    let (integer, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let some = !number.is_empty() && !fraction.is_empty();
    let plain = some && !fraction.contains('.') && !integer.contains('.');
    plain.then_some((number, rest))
}

/// Returns the decimal `number` times `unit`, rounded to an integer, or `None` on overflow.
fn scaled(number: &str, unit: u64) -> Option<u128> {
    let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
    // `.5` is a number, too.
    let integer = format!("0{integer}").parse::<u128>().ok()?;
    let integer = integer.checked_mul(unit.into())?;
    // 20 digits of a fraction of an hour are far below a nanosecond.
    let fraction = &fraction[..fraction.len().min(20)];
    if fraction.is_empty() {
        return Some(integer);
    }
    let scale = 10u128.pow(fraction.len() as u32);
    let part = fraction.parse::<u128>().ok()? * u128::from(unit);
    integer.checked_add((part + scale / 2) / scale)
}

/// Returns the `f64` nearest to the decimal `number` times 10^`exponent`.
fn decimal(number: &str, exponent: i32) -> f64 {
    let text = format!("{number}e{exponent}");
    text.parse().expect("a plain decimal number parses as f64")
}

/// Moves the decimal point of a plain decimal number `places` to the right.
fn shift(number: &str, places: i32) -> String {
    let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
    let mut digits = format!("{integer}{fraction}");
    let mut point = integer.len() as i32 + places;
    if point < 1 {
        digits = "0".repeat((1 - point) as usize) + &digits;
        point = 1;
    }
    let point = point as usize;
    if digits.len() < point {
        digits += &"0".repeat(point - digits.len());
    }
    let (integer, fraction) = digits.split_at(point);
    let integer = match integer.trim_start_matches('0') {
        "" => "0",
        trimmed => trimmed,
    };
    match fraction.trim_end_matches('0') {
        "" => integer.to_owned(),
        fraction => format!("{integer}.{fraction}"),
    }
}

#[cfg(test)]
mod tests;
