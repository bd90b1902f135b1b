//! Named measurements of a run.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use swelkie_protocol::text::{grouped, three_digits};
use swelkie_protocol::units::short_duration;

use crate::catalog::{MetricKind, describe};
use crate::history::Nanos;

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
}

impl Metric {
    /// Returns the value as it is serialized, with durations in milliseconds.
    #[must_use]
    pub fn as_f64(self) -> f64 {
        match self {
            Metric::Count(count) => count as f64,
            Metric::Number(number) => number,
            Metric::Duration(nanos) => nanos as f64 / 1e6,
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
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(transparent)]
pub struct Metrics(pub BTreeMap<String, Metric>);

/// Restores the unit of each metric, which JSON does not preserve.
impl<'de> Deserialize<'de> for Metrics {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Metrics, D::Error> {
        let mut metrics = BTreeMap::<String, Metric>::deserialize(deserializer)?;
        for (name, metric) in &mut metrics {
            *metric = match describe(name).kind {
                MetricKind::Duration => Metric::Duration((metric.as_f64() * 1e6).round() as u64),
                MetricKind::Number | MetricKind::Share => Metric::Number(metric.as_f64()),
                MetricKind::Count => *metric,
            };
        }
        Ok(Metrics(metrics))
    }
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
    pub fn quantiles(&mut self, name: &str, mut sample: Vec<Nanos>) {
        if sample.is_empty() {
            return;
        }
        let count = sample.len();

        // `select_nth_unstable` moves all larger values to the right, so the search for the next
        // quantile can start at the index of this one.
        let mut start = 0;
        for (suffix, quantile) in ORDER_STATISTICS {
            let rank = (quantile * count as f64).ceil() as usize;
            let index = rank.clamp(1, count) - 1;
            sample[start..].select_nth_unstable(index - start);
            start = index;
            self.set(format!("{name}.{suffix}"), Metric::Duration(sample[index]));
        }

        let sum: u128 = sample.iter().map(|&nanos| u128::from(nanos)).sum();
        let mean = (sum / count as u128) as Nanos;
        self.set(format!("{name}.mean"), Metric::Duration(mean));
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

#[cfg(test)]
mod tests {
    use super::*;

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
