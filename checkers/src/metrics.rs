//! Named measurements of a run.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use swelkie_protocol::text::{grouped, three_digits};
use swelkie_protocol::units::short_duration;

use crate::catalog::{MetricKind, describe};
use crate::history::Nanos;
use crate::range::TimeRange;

/// The suffixes of the names under which the ends of a range are serialized.
const AT_LEAST: &str = "at-least";
const AT_MOST: &str = "at-most";

/// The quantiles that summarize a sample, in ascending order, with their suffixes.
pub(crate) const ORDER_STATISTICS: [(&str, f64); 5] = [
    ("min", 0.0),
    ("p50", 0.5),
    ("p95", 0.95),
    ("p99", 0.99),
    ("max", 1.0),
];

/// A measurement. Durations are a separate variant so that reports and assertions can use units.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Metric {
    /// A number of events or items.
    Count(u64),
    /// A ratio or rate.
    Number(f64),
    /// A duration in nanoseconds. Serialized in milliseconds.
    Duration(Nanos),
    /// A duration that the records only bound.
    Range {
        /// The bounds.
        range: TimeRange,
        /// The end of the range that JSON has under the name of the metric.
        number: Nanos,
    },
}

impl Metric {
    /// Returns the metric for a time within `range`. Its number is the upper end if there is one, so
    /// that a script that compares only the number with a limit errs on the safe side.
    #[must_use]
    #[doc(hidden)]
    pub fn within(range: TimeRange) -> Metric {
        Metric::with_number(range, range.at_most.unwrap_or(range.at_least))
    }

    /// Like [`Metric::within`], for a time whose definition says which end is its `number`.
    #[must_use]
    #[doc(hidden)]
    pub fn with_number(range: TimeRange, number: Nanos) -> Metric {
        if range.is_exact() {
            return Metric::Duration(range.at_least);
        }
        Metric::Range { range, number }
    }

    /// Returns the mean of some values of one metric, or `None` if there are none. Ranges are
    /// averaged end by end.
    #[must_use]
    #[doc(hidden)]
    pub fn mean(values: &[Metric]) -> Option<Metric> {
        let sum: f64 = values.iter().map(|value| value.as_f64()).sum();
        let number = sum / values.len() as f64;
        if values.first()?.range().is_none() {
            return Some(Metric::Number(number));
        }
        let range = TimeRange::mean(values.iter().filter_map(|value| value.range()))?;
        Some(Metric::with_number(range, to_nanos(number)))
    }

    /// Returns the bounds of a duration, which are equal if it is exact.
    #[must_use]
    pub fn range(self) -> Option<TimeRange> {
        match self {
            Metric::Count(_) | Metric::Number(_) => None,
            Metric::Duration(nanos) => Some(TimeRange::exact(nanos)),
            Metric::Range { range, .. } => Some(range),
        }
    }

    /// Returns the lowest and the highest possible value, in the unit of [`Metric::as_f64`].
    #[must_use]
    #[doc(hidden)]
    pub fn ends(self) -> [f64; 2] {
        let Metric::Range { range, .. } = self else {
            return [self.as_f64(); 2];
        };
        let millis = |nanos| Metric::Duration(nanos).as_f64();
        [
            millis(range.at_least),
            range.at_most.map_or(f64::INFINITY, millis),
        ]
    }

    /// Returns the value as it is serialized, with durations in milliseconds. For a
    /// [range](Metric::Range), that is only one of its ends.
    #[must_use]
    pub fn as_f64(self) -> f64 {
        match self {
            Metric::Count(count) => count as f64,
            Metric::Number(number) => number,
            Metric::Duration(nanos) | Metric::Range { number: nanos, .. } => nanos as f64 / 1e6,
        }
    }
}

/// Formats a duration with its unit, a count with thousands separators, and any other number with
/// about three digits.
impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&match *self {
            Metric::Count(count) => grouped(count),
            Metric::Number(number) => three_digits(number),
            Metric::Duration(nanos) => short_duration(Duration::from_nanos(nanos)),
            Metric::Range { range, .. } => range.to_string(),
        })
    }
}

impl Serialize for Metric {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Metric::Count(count) => serializer.serialize_u64(*count),
            other => serializer.serialize_f64(other.as_f64()),
        }
    }
}

/// A serialized duration is a plain number, so it is never read back as [`Metric::Duration`].
// `Metrics` recovers the variant from the metric's name.
impl<'de> Deserialize<'de> for Metric {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Metric, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged, expecting = "expected a number as the value of a metric")]
        enum Serialized {
            Count(u64),
            Number(f64),
        }

        match Serialized::deserialize(deserializer)? {
            Serialized::Count(count) => Ok(Metric::Count(count)),
            Serialized::Number(number) => Ok(Metric::Number(number)),
        }
    }
}

/// Metrics by dotted name, such as `broadcast.stable-latency.p99` or `net.servers.msgs-per-op`.
///
/// The names are stable, because users write assertions against them.
///
/// They serialize as a map of plain numbers. For a [range](Metric::Range), the map also has
/// `<name>.at-least` and, if the range has an upper end, `<name>.at-most`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Metrics(pub BTreeMap<String, Metric>);

impl Serialize for Metrics {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.numbers())
    }
}

/// Restores the unit of each metric, which JSON does not preserve, and its range.
impl<'de> Deserialize<'de> for Metrics {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Metrics, D::Error> {
        let mut metrics = BTreeMap::<String, Metric>::deserialize(deserializer)?;
        for (name, metric) in &mut metrics {
            *metric = match describe(name).kind {
                MetricKind::Duration => Metric::Duration(to_nanos(metric.as_f64())),
                MetricKind::Number | MetricKind::Share => Metric::Number(metric.as_f64()),
                MetricKind::Count => *metric,
            };
        }
        for (name, number) in metrics.clone() {
            let Metric::Duration(number) = number else {
                continue;
            };
            let mut take = |end| {
                let millis = metrics.remove(&format!("{name}.{end}"))?;
                Some(to_nanos(millis.as_f64()))
            };
            if let Some(at_least) = take(AT_LEAST) {
                let range = TimeRange::new(at_least, take(AT_MOST).unwrap_or(Nanos::MAX));
                metrics.insert(name, Metric::with_number(range, number));
            }
        }
        Ok(Metrics(metrics))
    }
}

fn to_nanos(millis: f64) -> Nanos {
    (millis * 1e6).round() as Nanos
}

impl Metrics {
    /// The suffixes that [`Metrics::quantiles`] appends to a name.
    #[doc(hidden)]
    pub const QUANTILES: [&str; 6] = ["min", "p50", "p95", "p99", "max", "mean"];

    /// Sets a metric, replacing any previous value.
    #[doc(hidden)]
    pub fn set(&mut self, name: impl Into<String>, metric: Metric) {
        self.0.insert(name.into(), metric);
    }

    /// Returns the names and values that stand for the metrics in files.
    #[must_use]
    #[doc(hidden)]
    pub fn numbers(&self) -> BTreeMap<String, Metric> {
        let mut numbers = self.0.clone();
        for (name, metric) in &self.0 {
            let Metric::Range { range, .. } = metric else {
                continue;
            };
            numbers.insert(
                format!("{name}.{AT_LEAST}"),
                Metric::Duration(range.at_least),
            );
            if let Some(at_most) = range.at_most {
                numbers.insert(format!("{name}.{AT_MOST}"), Metric::Duration(at_most));
            }
        }
        numbers
    }

    /// Sets a [`Metric::Count`].
    #[doc(hidden)]
    pub fn count(&mut self, name: impl Into<String>, count: usize) {
        self.set(name, Metric::Count(count as u64));
    }

    /// Summarizes a sample of durations as `<name>.min`, `.p50`, `.p95`, `.p99`, `.max` and
    /// `.mean`.
    ///
    /// `sample` need not be sorted. If it is empty, nothing is set. Quantile `q` is the value at
    /// rank `⌈q·n⌉` (the nearest-rank method).
    #[doc(hidden)]
    pub fn quantiles(&mut self, name: &str, sample: Vec<Nanos>) {
        self.quantiles_between(name, sample.clone(), sample);
    }

    /// Like [`Metrics::quantiles`], for times of which only the `lower` and the `upper` ends are
    /// known. Each statistic is computed at both ends, so a few wide ranges leave the median narrow.
    /// An upper end of [`Nanos::MAX`] stands for none.
    #[doc(hidden)]
    pub fn quantiles_between(&mut self, name: &str, lower: Vec<Nanos>, upper: Vec<Nanos>) {
        for ((suffix, at_least), (_, at_most)) in
            statistics(lower).into_iter().zip(statistics(upper))
        {
            let range = TimeRange::new(at_least, at_most);
            self.set(format!("{name}.{suffix}"), Metric::within(range));
        }
    }

    /// Returns the metric called `name`. A count of something that never happened, such as
    /// `ops.fail.timeout`, is 0.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Metric> {
        if let Some(&metric) = self.0.get(name) {
            return Some(metric);
        }

        // Require the total, because a run that lacks it has not counted the parts either.
        let (total, _) = name.rsplit_once('.')?;
        let is_zero = self.0.contains_key(total) && describe(name).is_zero_if_absent;
        is_zero.then_some(Metric::Count(0))
    }

    /// Returns the count called `name`, or 0 if it is not set.
    #[must_use]
    pub fn count_of(&self, name: &str) -> u64 {
        self.get(name).map_or(0, |metric| metric.as_f64() as u64)
    }
}

/// Returns each of the [`Metrics::QUANTILES`] of `sample` with its suffix, or nothing if it is empty.
fn statistics(mut sample: Vec<Nanos>) -> Vec<(&'static str, Nanos)> {
    let times = sample.iter().map(|&nanos| TimeRange::new(0, nanos));
    let Some(mean) = TimeRange::mean(times) else {
        return Vec::new();
    };
    let mut statistics = vec![("mean", mean.upper())];

    // `select_nth_unstable` moves all larger values to the right, so the search for the next
    // quantile can start at the index of this one.
    let count = sample.len();
    let mut start = 0;
    for (suffix, quantile) in ORDER_STATISTICS {
        let rank = (quantile * count as f64).ceil() as usize;
        let index = rank.clamp(1, count) - 1;
        sample[start..].select_nth_unstable(index - start);
        start = index;
        statistics.push((suffix, sample[index]));
    }
    statistics
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_without_an_upper_end_leaves_the_median_decided() {
        let mut metrics = Metrics::default();
        metrics.quantiles_between("ops.latency", vec![1, 2, 9], vec![1, 2, Nanos::MAX]);
        let shown = |name: &str| {
            metrics
                .get(&format!("ops.latency.{name}"))
                .unwrap()
                .to_string()
        };
        assert_eq!(shown("p50"), "2 ns");
        assert_eq!(shown("max"), "at least 9 ns");
        assert_eq!(shown("mean"), "at least 4 ns");
    }

    #[test]
    fn ranges_are_stored_as_plain_numbers() {
        let mut metrics = Metrics::default();
        metrics.set(
            "time.recovery",
            Metric::within(TimeRange::new(1_000_000, 2_500_000)),
        );
        metrics.set(
            "ops.latency.max",
            Metric::within(TimeRange::new(7_000_000, Nanos::MAX)),
        );

        let json = serde_json::to_value(&metrics).unwrap();
        let expected = serde_json::json!({
            "ops.latency.max": 7.0,
            "ops.latency.max.at-least": 7.0,
            "time.recovery": 2.5,
            "time.recovery.at-least": 1.0,
            "time.recovery.at-most": 2.5,
        });
        assert_eq!(json, expected);
        assert_eq!(serde_json::from_value::<Metrics>(json).unwrap(), metrics);
    }

    #[test]
    fn quantiles_use_nearest_rank() {
        for count in [1, 2, 3, 7, 100, 101, 1_000] {
            // 7919 is a prime that divides none of the counts, so this is a permutation.
            let sample: Vec<Nanos> = (0..count).map(|index| index * 7919 % count * 10).collect();
            let mut metrics = Metrics::default();
            metrics.quantiles("x", sample.clone());
            for (name, q) in [
                ("min", 0.0),
                ("p50", 0.5),
                ("p95", 0.95),
                ("p99", 0.99),
                ("max", 1.0),
            ] {
                let rank = ((q * count as f64).ceil() as u64).max(1);
                let expected = Some(Metric::Duration((rank - 1) * 10));
                assert_eq!(
                    metrics.get(&format!("x.{name}")),
                    expected,
                    "{name} of {count}"
                );
            }
            let mean = sample.iter().sum::<u64>() / count;
            assert_eq!(metrics.get("x.mean"), Some(Metric::Duration(mean)));
        }
        let mut metrics = Metrics::default();
        metrics.quantiles("x", Vec::new());
        assert!(metrics.0.is_empty());
    }
}
