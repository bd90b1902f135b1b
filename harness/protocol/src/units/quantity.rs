//! Newtypes that serialize a quantity as a string with a unit, for use in configuration files.
//!
//! Serialization is lossless. A number without a unit is rejected, with a suggested unit.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::bytes::{RATE, exact_rate, parse_rate};
use super::duration::{DURATION, exact_duration, parse_duration};
use super::fraction::{FRACTION, exact_fraction, parse_fraction};

/// A regular expression for the number in a quantity, for use in JSON Schemas.
pub const NUMBER_PATTERN: &str = r"(\d+(\.\d+)?|\.\d+)";

/// A regular expression for a unit of time, for use in JSON Schemas.
pub const TIME_UNIT_PATTERN: &str = "(h|m|s|ms|us|µs|μs|ns)";

/// A duration, written as `"250ms"` or `"1m30s"`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HumanDuration(pub Duration);

/// A fraction from 0 to 1, written as `"25%"`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Percentage(pub f64);

/// A rate in bytes per second, written as `"64KiB/s"` or `"10Mbit/s"`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ByteRate(pub f64);

impl Serialize for HumanDuration {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&exact_duration(self.0))
    }
}

impl<'de> Deserialize<'de> for HumanDuration {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_quantity(deserializer, DURATION, |text| parse_duration(text, None)).map(Self)
    }
}

impl JsonSchema for HumanDuration {
    fn schema_name() -> Cow<'static, str> {
        "HumanDuration".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "pattern": format!(r"^\s*({NUMBER_PATTERN}\s*{TIME_UNIT_PATTERN}\s*)+$"),
            "examples": ["250ms", "5s", "1m30s"],
        })
    }
}

impl Serialize for Percentage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&exact_fraction(self.0))
    }
}

impl<'de> Deserialize<'de> for Percentage {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_quantity(deserializer, FRACTION, |text| parse_fraction(text, false)).map(Self)
    }
}

impl JsonSchema for Percentage {
    fn schema_name() -> Cow<'static, str> {
        "Percentage".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "pattern": format!(r"^\s*{NUMBER_PATTERN}\s*%\s*$"),
            "examples": ["25%", "0.1%"],
        })
    }
}

impl Serialize for ByteRate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&exact_rate(self.0))
    }
}

impl<'de> Deserialize<'de> for ByteRate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_quantity(deserializer, RATE, parse_rate).map(Self)
    }
}

impl JsonSchema for ByteRate {
    fn schema_name() -> Cow<'static, str> {
        "ByteRate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "pattern": format!(r"^\s*{NUMBER_PATTERN}\s*([kKMG]?B|[KMG]iB|[kMG]?bit)/s\s*$"),
            "examples": ["1MB/s", "64KiB/s", "10Mbit/s"],
        })
    }
}

/// Deserializes a string or a number by passing its text to `parse`.
///
/// Numbers are passed on so that `parse` can apply a default unit or report the missing one.
///
/// # Errors
/// Returns the error of `parse`, or for a value of any other type an error that cites `expected`.
pub fn deserialize_quantity<'de, D: Deserializer<'de>, T, E: fmt::Display>(
    deserializer: D,
    expected: &'static str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<T, D::Error> {
    deserializer.deserialize_any(QuantityVisitor { expected, parse })
}

struct QuantityVisitor<T, P> {
    expected: &'static str,
    parse: fn(&str) -> Result<T, P>,
}

impl<T, P: fmt::Display> Visitor<'_> for QuantityVisitor<T, P> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        (self.parse)(text).map_err(E::custom)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }
}
