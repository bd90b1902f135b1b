//! Parsing and formatting of durations, percentages, sizes and rates.
//!
//! Flags and configuration files share one grammar, a decimal number followed by a unit: `100ms`,
//! `1.5s`, `1m30s`, `25%`, `64KiB/s`. The `exact_*` functions produce text that parses back to the
//! same value. The other formatting functions round for display.

mod bytes;
mod decimal;
mod duration;
mod error;
mod fraction;
mod quantity;
#[cfg(test)]
mod tests;

pub use bytes::{exact_rate, parse_rate, parse_size, short_size};
pub use duration::{
    Unit, exact_duration, parse_duration, short_duration, split_duration, timestamp,
};
pub use error::UnitError;
pub use fraction::{exact_fraction, parse_failure_share, parse_fraction, parse_percent, percent};
pub use quantity::{
    ByteRate, HumanDuration, NUMBER_PATTERN, Percentage, TIME_UNIT_PATTERN, deserialize_quantity,
};
