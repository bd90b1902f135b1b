//! Stores a [`Report`] within another record as the text of its `results.json`, for `#[serde(with)]`.
//!
//! This goes through [`Report::from_json`] instead of the derived `Deserialize`, because that
//! function restores the units of metrics. It also avoids compiling the large derived code a second
//! time.

use serde::{Deserialize as _, Deserializer, Serializer, de, ser};

use crate::report::Report;

/// Writes `report` as a string.
pub fn serialize<S: Serializer>(report: &Report, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&report.to_json().map_err(ser::Error::custom)?)
}

/// Reads a report from a string.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Report, D::Error> {
    Report::from_json(String::deserialize(deserializer)?.as_bytes()).map_err(de::Error::custom)
}

/// The same for an optional report.
pub mod optional {
    use super::{Deserializer, Report, Serializer, de};

    /// Writes `report` as a string, if there is one.
    pub fn serialize<S: Serializer>(
        report: &Option<Report>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match report {
            Some(report) => super::serialize(report, serializer),
            None => serializer.serialize_none(),
        }
    }

    /// Reads a report from an optional string.
    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Report>, D::Error> {
        let json: Option<String> = serde::Deserialize::deserialize(deserializer)?;
        let report = json.map(|json| Report::from_json(json.as_bytes()));
        report.transpose().map_err(de::Error::custom)
    }
}
