//! What each metric is: its unit, its better direction, its label, and what it is measured from.
//!
//! Code that treats some metrics differently asks [`describe`], and never inspects their names.

use swelkie_protocol::units::percent;

use super::{MEDIAN, MetricKind, is_statistic, last_segment, matches};
use crate::metrics::Metric;

/// The properties of a metric, or of all statistics of a distribution.
#[derive(Debug, PartialEq, Eq)]
pub struct Description {
    /// The names that the description applies to.
    pattern: &'static str,
    /// The unit.
    pub kind: MetricKind,
    /// The direction in which the metric improves, if there is one.
    pub better: Option<Direction>,
    /// The records from which the metric is measured.
    pub source: Source,
    /// `true` for a part of a total, which a run stores only if it is not zero.
    pub is_zero_if_absent: bool,
    /// The [version](super::METRICS_VERSION) since which the metric has had its meaning.
    pub since: u32,
    /// The words for the metric. No two descriptions have the same.
    label: Option<&'static str>,
}

/// The direction in which a metric improves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Lower values are better.
    Lower,
    /// Higher values are better.
    Higher,
}

/// The records from which a metric is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// What the clients' reads returned, including those of the recovery.
    Reads,
    /// The deliveries of values or, if those are not known, the reads.
    Arrivals,
    /// The paths that values took through the recorded messages.
    Paths,
    /// The messages that the nodes sent until the end of the recovery.
    Traffic,
    /// The times of the replies to clients.
    Replies,
    /// Any other records.
    Other,
}

/// The time for which reads still lacked a value after it was known to have been added.
pub const STABLE_LATENCY: Description = stable("*.stable-latency.*").label("stable latency");
/// The time from a client's request until all nodes had its value.
pub const TIME_TO_ALL: Description = time("*.propagation.time-to-all.*")
    .source(Source::Arrivals)
    .label("time to all nodes");
/// The time from a request to its reply.
pub const TIME_TO_REPLY: Description = reply("ops.latency.*").label("time to reply");
/// The longest time that the nodes took to catch up after a fault, or after the last operation.
pub const RECOVERY_TIME: Description = time("time.recovery").source(Source::Reads).since(2);
/// The time from the end of all faults until an operation succeeded.
pub const FIRST_SUCCESS: Description = time("time.first-success").source(Source::Reads).since(1);

/// The first description that matches a name applies. Any other metric is a plain count.
const DESCRIPTIONS: &[Description] = &[
    // Operations.
    TIME_TO_REPLY,
    reply("ops.*.latency.*"),
    new("ops.rate", MetricKind::Number),
    new("ops.refused", MetricKind::Share)
        .better(Direction::Lower)
        .label("refused requests")
        .since(3),
    new("availability", MetricKind::Share)
        .better(Direction::Higher)
        .label("served operations"),
    // A limit may give the number of an error that is counted under its name, so an absent count
    // proves nothing. Only error 13 is known to be counted under its number.
    part("**.error-13"),
    new("**.error-*", MetricKind::Count),
    part("**.fail.*"),
    part("**.info.*"),
    // Messages.
    cost("net.servers.msgs-per-op", MetricKind::Number).label("messages per operation"),
    cost("net.servers.bytes-per-op", MetricKind::Number).label("bytes per operation"),
    cost("net.servers.*", MetricKind::Count),
    cost("net.all.*", MetricKind::Count),
    cost("net.busiest-node.*", MetricKind::Count),
    part("net.dropped.*"),
    // The spread of values. The longer names are those of one priority.
    STABLE_LATENCY,
    stable("*.stable-latency.*.*"),
    stable("*.arrived-latency.**"),
    time("*.lost-latency.*").source(Source::Reads),
    time("*.read-gap"),
    new("*.lost-count", MetricKind::Count).since(1),
    TIME_TO_ALL,
    time("*.propagation.time-to-*.**").source(Source::Arrivals),
    new("*.propagation.reached-all", MetricKind::Count).source(Source::Arrivals),
    new("*.propagation.redundant-deliveries", MetricKind::Number).source(Source::Paths),
    new("*.propagation.**", MetricKind::Count).source(Source::Paths),
    // Other workloads.
    time("kafka.lag.*").source(Source::Reads),
    new("*.acceptable.*", MetricKind::Number),
    new("unique-ids.range.*", MetricKind::Number),
    // The phases of a run.
    RECOVERY_TIME,
    FIRST_SUCCESS,
    time("time.longest-outage").since(1),
    time("time.*"),
    time("harness.lateness.*"),
];

const PLAIN_COUNT: Description = new("**", MetricKind::Count);

const fn new(pattern: &'static str, kind: MetricKind) -> Description {
    Description {
        pattern,
        kind,
        better: None,
        source: Source::Other,
        is_zero_if_absent: false,
        since: 0,
        label: None,
    }
}

const fn time(pattern: &'static str) -> Description {
    new(pattern, MetricKind::Duration).better(Direction::Lower)
}

const fn reply(pattern: &'static str) -> Description {
    time(pattern).source(Source::Replies).since(2)
}

/// Describes a stable latency. It has no better direction, because it starts at the acknowledgment,
/// so a node can lower it by replying later.
const fn stable(pattern: &'static str) -> Description {
    new(pattern, MetricKind::Duration)
        .source(Source::Reads)
        .since(2)
}

const fn cost(pattern: &'static str, kind: MetricKind) -> Description {
    new(pattern, kind)
        .better(Direction::Lower)
        .source(Source::Traffic)
}

const fn part(pattern: &'static str) -> Description {
    Description {
        is_zero_if_absent: true,
        ..new(pattern, MetricKind::Count)
    }
}

impl Description {
    const fn better(mut self, direction: Direction) -> Description {
        self.better = Some(direction);
        self
    }

    const fn source(mut self, source: Source) -> Description {
        self.source = source;
        self
    }

    const fn since(mut self, version: u32) -> Description {
        self.since = version;
        self
    }

    const fn label(mut self, label: &'static str) -> Description {
        self.label = Some(label);
        self
    }

    /// Formats a value of the metric for display.
    #[must_use]
    pub fn format(&self, metric: Metric) -> String {
        match self.kind {
            MetricKind::Share => percent(metric.as_f64()),
            _ => metric.to_string(),
        }
    }

    /// Returns the words for the metric or for one of its statistics, such as
    /// `median stable latency`. Returns `None` if the metric is known only by its name.
    #[must_use]
    pub fn label_of(&self, statistic: &str) -> Option<String> {
        let label = self.label?;
        Some(match statistic {
            MEDIAN => format!("median {label}"),
            _ if is_statistic(statistic) => format!("{statistic} {label}"),
            _ => label.to_owned(),
        })
    }
}

/// Returns the description of the metric called `name`.
#[must_use]
pub fn describe(name: &str) -> &'static Description {
    let mut descriptions = DESCRIPTIONS.iter();
    descriptions
        .find(|description| matches(description.pattern, name))
        .unwrap_or(&PLAIN_COUNT)
}

/// Returns the words for the metric called `name`, if it has any.
#[must_use]
pub fn label(name: &str) -> Option<String> {
    describe(name).label_of(last_segment(name))
}

/// Returns the name of the time to all nodes with the same workload, class and statistic as the
/// stable latency called `name`. Returns `None` for any other metric.
#[must_use]
pub fn as_time_to_all(name: &str) -> Option<String> {
    let (workload, statistic) = name.split_once(".stable-latency.")?;
    Some(format!("{workload}.propagation.time-to-all.{statistic}"))
}

/// Returns `true` if the unit of the metric called `name` is a byte.
#[must_use]
pub fn counts_bytes(name: &str) -> bool {
    matches("**.bytes*", name)
}

/// Returns `true` if the metric called `name` is one of those that are most often used in limits:
/// outcomes of operations, costs of messages, and tail latencies.
#[must_use]
pub fn is_key_metric(name: &str) -> bool {
    const PATTERNS: [&str; 8] = [
        "ops.count",
        "ops.ok",
        "ops.fail",
        "ops.info",
        "time.recovery",
        "net.servers.msgs-per-op",
        "**.p99",
        "*.*-count",
    ];
    PATTERNS.iter().any(|pattern| matches(pattern, name))
}

#[cfg(test)]
mod tests {
    use itertools::Itertools as _;

    use super::*;

    #[test]
    fn each_label_has_one_meaning() {
        let mut labels = DESCRIPTIONS.iter().filter_map(|each| each.label);
        assert!(labels.all_unique());

        for (name, expected) in [
            ("g-set.stable-latency.p50", Some("median stable latency")),
            ("ops.latency.max", Some("max time to reply")),
            ("net.servers.msgs-per-op", Some("messages per operation")),
            ("ops.read.latency.max", None),
            ("broadcast.stable-latency.urgent.p50", None),
        ] {
            assert_eq!(label(name).as_deref(), expected);
        }
    }

    #[test]
    fn rounding_hides_no_failure() {
        for (name, value, expected) in [
            ("availability", 0.9985, "99.85%"),
            ("availability", 0.999_999, "99.9999%"),
            ("availability", 1.0, "100%"),
            ("net.servers.msgs-per-op", 0.001_23, "0.0012"),
        ] {
            assert_eq!(describe(name).format(Metric::Number(value)), expected);
        }
    }
}
