//! Sizes, and rates in bytes per second.

use bytesize::ByteSize;

use super::decimal::{decimal, shift, split_number};
use super::error::{UnitError, invalid_quantity};

pub(super) const RATE: &str = r#"a rate such as "64KiB/s", "1MB/s" or "10Mbit/s""#;
const SIZE: &str = r#"a size above 0, such as "500B", "1KB" or "64KiB""#;

/// A unit of `10^exponent · factor` bytes per second.
struct RateUnit {
    symbol: &'static str,
    exponent: i32,
    factor: f64,
}

impl RateUnit {
    const fn new(symbol: &'static str, exponent: i32, factor: f64) -> RateUnit {
        RateUnit {
            symbol,
            exponent,
            factor,
        }
    }

    /// Returns `true` if `name` is the symbol without its `/s`, in any case.
    fn has_name(&self, name: &str) -> bool {
        self.symbol
            .trim_end_matches("/s")
            .eq_ignore_ascii_case(name)
    }
}

const BYTES_PER_SECOND: RateUnit = RateUnit::new("B/s", 0, 1.0);

/// The units that [`exact_rate`] writes, largest first.
const DECIMAL_RATES: [RateUnit; 4] = [
    RateUnit::new("GB/s", 9, 1.0),
    RateUnit::new("MB/s", 6, 1.0),
    RateUnit::new("kB/s", 3, 1.0),
    BYTES_PER_SECOND,
];

/// The units that are only read.
const OTHER_RATES: [RateUnit; 7] = [
    RateUnit::new("KiB/s", 0, 1024.0),
    RateUnit::new("MiB/s", 0, 1_048_576.0),
    RateUnit::new("GiB/s", 0, 1_073_741_824.0),
    RateUnit::new("bit/s", 0, 0.125),
    RateUnit::new("kbit/s", 3, 0.125),
    RateUnit::new("Mbit/s", 6, 0.125),
    RateUnit::new("Gbit/s", 9, 0.125),
];

fn rate_units() -> impl Iterator<Item = RateUnit> {
    DECIMAL_RATES.into_iter().chain(OTHER_RATES)
}

/// Parses a rate into bytes per second: `500B/s`, `1MB/s` (10⁶), `64KiB/s` (2¹⁰), `10Mbit/s`.
///
/// # Errors
/// Returns an error if the text is malformed, the unit is missing or unknown, or the rate is zero.
pub fn parse_rate(text: &str) -> Result<f64, UnitError> {
    let text = text.trim();
    let Some((number, after)) = split_number(text) else {
        return Err(rate_error(invalid_quantity("rate", text), None));
    };

    // `KB/s` is accepted as a common spelling of `kB/s`.
    let symbol = match after.trim() {
        "KB/s" => "kB/s",
        symbol => symbol,
    };
    let Some(unit) = rate_units().find(|unit| unit.symbol == symbol) else {
        return Err(unknown_rate_unit(number, symbol, text));
    };

    let rate = decimal(number, unit.exponent) * unit.factor;
    if rate == 0.0 {
        let problem =
            format!("{text:?} is zero (to block a link, use a `partition` or `hold` fault)");
        return Err(rate_error(problem, None));
    }
    if !rate.is_finite() {
        return Err(rate_error(format!("{text:?} is too large"), None));
    }
    Ok(rate)
}

fn rate_error(problem: String, suggestion: Option<String>) -> UnitError {
    UnitError::new(problem, RATE, suggestion)
}

/// Returns the error for a `text` that consists of `number` and an invalid or empty `symbol`.
fn unknown_rate_unit(number: &str, symbol: &str, text: &str) -> UnitError {
    let problem = match symbol {
        "" => format!("{text:?} lacks a unit"),
        _ => format!("{symbol:?} in {text:?} is not a rate unit"),
    };
    let guesses: Vec<String> = guess_rate_units(symbol)
        .iter()
        .map(|guess| format!("\"{number}{guess}\""))
        .collect();
    let suggestion = (!guesses.is_empty()).then(|| guesses.join(" or "));
    rate_error(problem, suggestion)
}

/// Suggests valid rate units for an unknown symbol such as `MBps`, `Mb/s` or `MB`.
fn guess_rate_units(symbol: &str) -> Vec<&'static str> {
    if symbol.is_empty() {
        return vec!["B/s", "kB/s"];
    }

    let name = symbol.trim_end_matches("/s").trim_end_matches("ps");
    let mut names = vec![name.to_owned()];
    // A lowercase `b` may stand for bytes or bits, so offer both.
    if name.ends_with('b') {
        names.push(format!("{name}it"));
    }

    rate_units()
        .filter(|unit| names.iter().any(|name| unit.has_name(name)))
        .map(|unit| unit.symbol)
        .collect()
}

/// Formats a rate in bytes per second losslessly for [`parse_rate`]: `1MB/s`, `65.536kB/s`.
#[must_use]
pub fn exact_rate(rate: f64) -> String {
    let unit = DECIMAL_RATES
        .into_iter()
        .find(|unit| rate >= decimal("1", unit.exponent))
        .unwrap_or(BYTES_PER_SECOND);
    format!(
        "{}{}",
        shift(&rate.to_string(), -unit.exponent),
        unit.symbol
    )
}

/// Parses a size into bytes: `500`, `500B`, `1.5KB` (10³), `64KiB` (2¹⁰).
///
/// # Errors
/// Returns an error if the text is malformed, the unit is unknown, or the size is less than one byte.
pub fn parse_size(text: &str) -> Result<u64, UnitError> {
    let text = text.trim();
    // Refuse `1.5`, whose unit was probably forgotten. `ByteSize` would read it as one byte.
    let lacks_unit = text.contains('.') && !text.ends_with(char::is_alphabetic);

    // A pasted size may have a no-break space before its unit.
    match text.replace(char::is_whitespace, " ").parse() {
        // `ByteSize` saturates on overflow.
        Ok(ByteSize(bytes)) if !lacks_unit && bytes > 0 && bytes < u64::MAX => Ok(bytes),
        _ => Err(UnitError::new(invalid_quantity("size", text), SIZE, None)),
    }
}

/// Formats a size for display: `512 B`, `1.5 MiB`.
#[must_use]
pub fn short_size(bytes: u64) -> String {
    ByteSize(bytes).display().iec().to_string()
}
