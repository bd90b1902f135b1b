//! The set of valid metric names, used to reject a mistyped name before a run starts.
//!
//! An entry is a dotted name. A `*` segment matches any one segment, for parts that are only known
//! at run time, such as the error kind in `ops.read.fail.*`.

use swelkie_protocol::text::closest;

use crate::metrics::{Metric, Metrics};

/// The suffix of the median of a distribution.
pub const MEDIAN: &str = "p50";

/// The type of a metric: the variant of [`Metric`] without its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A number of events or items.
    Count,
    /// A ratio or rate.
    Number,
    /// A length of time.
    Duration,
}

impl From<Metric> for MetricKind {
    fn from(metric: Metric) -> Self {
        match metric {
            Metric::Count(_) => MetricKind::Count,
            Metric::Number(_) => MetricKind::Number,
            Metric::Duration(_) => MetricKind::Duration,
        }
    }
}

/// The names and kinds of all metrics that a run can produce.
#[derive(Clone, Debug, Default)]
pub struct MetricCatalog {
    entries: Vec<(String, MetricKind)>,
}

impl MetricCatalog {
    /// Adds a name, or a pattern in which some segments are `*`.
    pub fn add(&mut self, kind: MetricKind, pattern: impl Into<String>) {
        self.entries.push((pattern.into(), kind));
    }

    /// Adds `<prefix>.<name>` for each of `names`.
    pub fn add_all(&mut self, kind: MetricKind, prefix: &str, names: &[&str]) {
        for name in names {
            self.add(kind, format!("{prefix}.{name}"));
        }
    }

    /// Adds the names that [`Metrics::quantiles`] sets for `name`.
    pub(crate) fn add_quantiles(&mut self, name: &str) {
        self.add_all(MetricKind::Duration, name, &Metrics::QUANTILES);
    }

    /// Returns the kind of the metric called `name`, or `None` if no entry matches.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<MetricKind> {
        self.entries
            .iter()
            .find(|(pattern, _)| matches(pattern, name))
            .map(|&(_, kind)| kind)
    }

    /// Converts deserialized metrics to their cataloged kinds, which JSON does not preserve.
    pub fn restore_kinds(&self, metrics: &mut Metrics) {
        for (name, metric) in &mut metrics.0 {
            match self.find(name) {
                Some(MetricKind::Duration) => {
                    *metric = Metric::Duration((metric.as_f64() * 1e6).round() as u64);
                }
                Some(MetricKind::Number) => *metric = Metric::Number(metric.as_f64()),
                Some(MetricKind::Count) | None => {}
            }
        }
    }

    /// Returns all names and patterns, in insertion order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(|(pattern, _)| pattern.as_str())
    }

    /// Returns the statistics that are measured for `distribution`, such as `p50` and `max`.
    pub(crate) fn statistics_of(&self, distribution: &str) -> Vec<&str> {
        self.names()
            .filter_map(|pattern| pattern.rsplit_once('.'))
            .filter(|(stem, suffix)| is_statistic(suffix) && matches(stem, distribution))
            .map(|(_, suffix)| suffix)
            .collect()
    }

    /// Returns the entry that a mistyped `name` most likely refers to.
    #[must_use]
    pub fn nearest(&self, name: &str) -> Option<&str> {
        nearest(name, self.names())
    }
}

/// Returns `true` if `name` has the segments of `pattern`, where `*` matches any that is not empty.
fn matches(pattern: &str, name: &str) -> bool {
    let mut segments = name.split('.');
    for expected in pattern.split('.') {
        let Some(actual) = segments.next() else {
            return false;
        };
        let is_wildcard_match = expected == "*" && !actual.is_empty();
        if expected != actual && !is_wildcard_match {
            return false;
        }
    }
    segments.next().is_none()
}

fn is_statistic(segment: &str) -> bool {
    Metrics::QUANTILES.contains(&segment)
}

fn last_segment(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(_, last)| last)
}

/// Returns a candidate that is spelled like `name`, or else one that starts or ends with `name`.
///
/// If `name` ends in a statistic such as `p50`, the candidate must end in the same one. Otherwise
/// it must not end in a statistic. For example, `min` is spelled much like `median`, but would be a
/// misleading suggestion.
fn nearest<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let suffix = last_segment(name).to_lowercase();
    let candidates: Vec<&str> = candidates
        .filter(|candidate| {
            let other = last_segment(candidate);
            other == suffix || !(is_statistic(other) || is_statistic(&suffix))
        })
        .collect();

    if let Some(similar) = closest(name, candidates.iter().copied()) {
        return Some(similar);
    }
    candidates
        .into_iter()
        .find(|candidate| candidate.starts_with(name) || candidate.ends_with(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_wildcards_and_suggests_names() {
        let mut catalog = MetricCatalog::default();
        catalog.add(MetricKind::Count, "ops.read.fail.*");
        catalog.add_quantiles("broadcast.stable-latency");
        assert_eq!(
            catalog.find("ops.read.fail.timeout"),
            Some(MetricKind::Count)
        );
        assert_eq!(catalog.find("ops.read.fail"), None);
        assert_eq!(catalog.find("ops.read.fail.a.b"), None);
        assert_eq!(
            catalog.find("broadcast.stable-latency.p99"),
            Some(MetricKind::Duration)
        );
        assert_eq!(
            catalog.nearest("broadcast.stabel-latency.p99"),
            Some("broadcast.stable-latency.p99")
        );
        assert_eq!(catalog.nearest("temperature"), None);
    }
}
