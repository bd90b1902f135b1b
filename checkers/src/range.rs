//! Times that the records of a run only bound.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_protocol::units::short_duration;

use crate::history::Nanos;

/// The bounds on a time. For example, a value has reached a node at some point between the last
/// read that lacked it and the first read that returned it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TimeRange {
    /// The lower end.
    #[serde(rename = "at_least_ns")]
    pub at_least: Nanos,
    /// The upper end, or `None` if the records give none.
    #[serde(rename = "at_most_ns")]
    pub at_most: Option<Nanos>,
}

#[doc(hidden)]
impl TimeRange {
    /// Creates a range. An upper end of [`Nanos::MAX`] stands for none.
    #[must_use]
    pub fn new(at_least: Nanos, at_most: Nanos) -> TimeRange {
        TimeRange {
            at_least,
            at_most: (at_most < Nanos::MAX).then_some(at_most.max(at_least)),
        }
    }

    /// Creates the range of a time that is known exactly.
    #[must_use]
    pub fn exact(time: Nanos) -> TimeRange {
        TimeRange::new(time, time)
    }

    /// Returns `true` if both ends are the same.
    #[must_use]
    pub fn is_exact(self) -> bool {
        self.at_most == Some(self.at_least)
    }

    /// Returns the upper end, or [`Nanos::MAX`] if there is none.
    #[must_use]
    pub fn upper(self) -> Nanos {
        self.at_most.unwrap_or(Nanos::MAX)
    }

    /// Returns the range of the longer of two times.
    #[must_use]
    pub fn max(self, other: TimeRange) -> TimeRange {
        let at_least = self.at_least.max(other.at_least);
        TimeRange::new(at_least, self.upper().max(other.upper()))
    }

    /// Returns the range of the mean of several times, or `None` if there are none.
    #[must_use]
    pub fn mean(ranges: impl Iterator<Item = TimeRange> + Clone) -> Option<TimeRange> {
        let count = ranges.clone().count() as u128;
        let lower: u128 = ranges.clone().map(|range| u128::from(range.at_least)).sum();
        let upper: Option<u128> = ranges.map(|range| range.at_most.map(u128::from)).sum();
        Some(TimeRange {
            at_least: lower.checked_div(count)? as Nanos,
            at_most: upper.map(|sum| (sum / count) as Nanos),
        })
    }

    /// Describes the range, with each end as `format` writes it.
    #[must_use]
    pub fn format(self, format: impl Fn(Nanos) -> String) -> String {
        let least = format(self.at_least);
        match (self.at_least, self.at_most.map(format)) {
            (0, None) => "unknown".to_owned(),
            (_, None) => format!("at least {least}"),
            (_, Some(most)) if most == least => most,
            (0, Some(most)) => format!("at most {most}"),
            (_, Some(most)) => format!("{least} to {most}"),
        }
    }
}

/// Formats the range as in `3.01 s to 3.05 s`, `at most 200 ms` or `at least 5.00 s`.
impl fmt::Display for TimeRange {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.format(|nanos| short_duration(Duration::from_nanos(nanos))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_is_printed_as_a_range() {
        for (least, most, expected) in [
            (0, 0, "0 s"),
            (5, 5, "5 ns"),
            (0, 7, "at most 7 ns"),
            (5, 7, "5 ns to 7 ns"),
            (5, Nanos::MAX, "at least 5 ns"),
            (0, Nanos::MAX, "unknown"),
        ] {
            assert_eq!(TimeRange::new(least, most).to_string(), expected);
        }
    }
}
