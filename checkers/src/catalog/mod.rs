//! The catalog of metrics. [`describe`] says what a metric is, and a [`MetricCatalog`] lists the
//! metrics that a workload has, so that a mistyped name is rejected before a run starts.
//!
//! Both use patterns of dotted names. A `*` matches any text within one segment, and a first or
//! last segment `**` matches one or more segments.

mod descriptions;

use swelkie_protocol::text::closest;

use crate::metrics::{Metric, Metrics};

pub use descriptions::{
    Description, Direction, FIRST_SUCCESS, RECOVERY_TIME, STABLE_LATENCY, Source, TIME_TO_ALL,
    TIME_TO_REPLY, as_time_to_all, counts_bytes, describe, is_key_metric, label,
};

/// The version of the rules by which runs are measured. Results record it, and those that lack it
/// have version 0.
pub const METRICS_VERSION: u32 = 3;

/// The suffix of the median of a distribution.
pub const MEDIAN: &str = "p50";

/// The unit of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A number of events or items.
    Count,
    /// A ratio or rate.
    Number,
    /// A fraction from 0 to 1, which is stored as a [`Metric::Number`].
    Share,
    /// A length of time.
    Duration,
}

impl From<Metric> for MetricKind {
    fn from(metric: Metric) -> Self {
        match metric {
            Metric::Count(_) => MetricKind::Count,
            Metric::Number(_) => MetricKind::Number,
            Metric::Duration(_) | Metric::Range { .. } => MetricKind::Duration,
        }
    }
}

/// The names of all metrics that a run can produce.
#[derive(Clone, Debug, Default)]
pub struct MetricCatalog {
    patterns: Vec<String>,
}

impl MetricCatalog {
    /// Adds a name, or a pattern for parts that are only known at run time.
    pub fn add(&mut self, pattern: impl Into<String>) {
        self.patterns.push(pattern.into());
    }

    /// Adds `<prefix>.<name>` for each of `names`.
    pub fn add_all(&mut self, prefix: &str, names: &[&str]) {
        for name in names {
            self.add(format!("{prefix}.{name}"));
        }
    }

    /// Adds the names that [`Metrics::quantiles`] sets for `name`.
    pub fn add_quantiles(&mut self, name: &str) {
        self.add_all(name, &Metrics::QUANTILES);
    }

    /// Returns the unit of the metric called `name`, or `None` if a run cannot produce it.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<MetricKind> {
        let is_listed = self.names().any(|pattern| matches(pattern, name));
        is_listed.then(|| describe(name).kind)
    }

    /// Returns all names and patterns, in insertion order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.patterns.iter().map(String::as_str)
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

/// Returns `true` if `name` matches `pattern`.
fn matches(pattern: &str, name: &str) -> bool {
    if let Some(end) = pattern.strip_prefix("**.") {
        return segments_match(end.rsplit('.'), name.rsplit('.'), true);
    }
    match pattern.strip_suffix(".**") {
        Some(start) => segments_match(start.split('.'), name.split('.'), true),
        None => segments_match(pattern.split('.'), name.split('.'), false),
    }
}

/// Returns `true` if the `segments` start with matches for the `patterns`, and have further ones
/// exactly if `has_more` is set.
fn segments_match<'a>(
    mut patterns: impl Iterator<Item = &'a str>,
    mut segments: impl Iterator<Item = &'a str>,
    has_more: bool,
) -> bool {
    let is_match = |pattern: &str, segment: &str| match pattern.split_once('*') {
        Some((start, end)) => {
            !segment.is_empty() && segment.starts_with(start) && segment.ends_with(end)
        }
        None => pattern == segment,
    };
    patterns.all(|pattern| segments.next().is_some_and(|next| is_match(pattern, next)))
        && segments.next().is_some() == has_more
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
        catalog.add("ops.read.fail.*");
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
