//! The syntax of clock drift.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use swelkie_protocol::units::{
    NUMBER_PATTERN, deserialize_quantity, exact_fraction, parse_fraction,
};

const EXPECTED: &str = r#"a percentage above -100% and up to 100%, such as "1%" or "-10%""#;

/// The rate at which clocks gain time, written as `"1%"`, or lose it, written as `"-1%"`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Drift(pub f64);

impl Drift {
    /// The total slowdown at which a clock counts as stopped, allowing for rounding errors.
    pub(crate) const STOPPED: f64 = 1.0 - 1e-9;

    /// Returns `true` if the drift is above -100% and at most 100%.
    pub(crate) fn is_in_range(self) -> bool {
        -self.0 < Drift::STOPPED && self.0 <= 1.0
    }

    fn parse(text: &str) -> Result<Drift, String> {
        let Some(magnitude) = text.trim().strip_prefix('-') else {
            return parse_fraction(text, false)
                .map(Drift)
                .map_err(|error| error.to_string());
        };
        match parse_fraction(magnitude, false) {
            Ok(slowdown) if slowdown < Drift::STOPPED => Ok(Drift(-slowdown)),
            _ => Err(format!("invalid drift {text:?}; expected {EXPECTED}")),
        }
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let sign = if self.0 < 0.0 { "-" } else { "" };
        write!(f, "{sign}{}", exact_fraction(self.0.abs()))
    }
}

impl Serialize for Drift {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Drift {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_quantity(deserializer, EXPECTED, Drift::parse)
    }
}

impl JsonSchema for Drift {
    fn schema_name() -> Cow<'static, str> {
        "Drift".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "pattern": format!(r"^\s*-?{NUMBER_PATTERN}\s*%\s*$"),
            "examples": ["1%", "-10%"],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drift_is_above_minus_100_percent() {
        assert_eq!(Drift::parse("-99.5%").unwrap().to_string(), "-99.5%");
        for text in ["-100%", "-150%", "-0.1", "--1%", "101%"] {
            assert!(Drift::parse(text).is_err(), "{text}");
        }
    }
}
