//! Measures, for `swelkie compare`, how long values took to reach all nodes. In a workload that
//! spreads no values, the latency is that of the clients' operations instead.
//!
//! As in the summary of a test, the latency is taken from the recorded messages if possible, and
//! otherwise from the clients' reads. Reads give lower figures than messages, so all contenders
//! must use the same source.

use std::time::Duration;

use swelkie_checkers::catalog::{STABLE_LATENCY, TIME_TO_ALL, TIME_TO_REPLY};
use swelkie_checkers::set::ARRIVED_LATENCY;
use swelkie_checkers::set_full::read_gap;
use swelkie_checkers::{Metric, Nanos, TimeRange};
use swelkie_protocol::Priority;
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::report::Report;

use super::contender::{Spread, reports};
use crate::suite::{RunResult, TestResults};

pub(super) const MEDIAN: &str = "p50";
pub(super) const MAX: &str = "max";

/// The longest median and maximum latency that reads can measure, as fractions of the time limit.
///
/// Clients stop reading at the time limit, which cuts short the latency of every value that is
/// still spreading. However slow a node is, its measured median therefore only approaches half of
/// the time limit, and its maximum the whole time limit. The limits here stay well below those
/// ceilings.
const LONGEST_MEDIAN: f64 = 0.25;
const LONGEST_MAX: f64 = 0.75;

/// The records from which latencies are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LatencySource {
    Reads,
    Messages,
    /// The successful operations, in a workload that spreads no values.
    Operations,
}

/// The reason why a latency was not measured, or is known only as a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    NoMessages,
    NoRoutes,
    RareReads,
    ShortLoad,
    /// Reads were left unanswered, or had stopped while a fault was delaying values.
    MissingReads,
    Timeouts,
}

impl LatencySource {
    /// Returns the source for a comparison of `nodes`.
    pub(super) fn choose(nodes: &[TestResults]) -> LatencySource {
        let mut specs = nodes.iter().map(|node| &node.test.spec);
        if !specs.any(|spec| spec.workload_properties().propagates) {
            return LatencySource::Operations;
        }

        let (traced, untraced): (Vec<_>, Vec<_>) = nodes.iter().partition(|node| {
            let mut obstacles = LatencySource::Messages.obstacles(node.runs);
            obstacles.all(|obstacle| obstacle == Obstacle::RareReads)
        });

        // Fall back on reads only if no other contender loses a figure that way.
        let mut losses = traced
            .into_iter()
            .flat_map(|node| LatencySource::Reads.obstacles(node.runs));
        if !untraced.is_empty() && losses.next().is_none() {
            LatencySource::Reads
        } else {
            LatencySource::Messages
        }
    }

    /// Returns the words for a `quantile` of the latency, such as `median time to all nodes`.
    pub(super) fn label(self, quantile: &str) -> String {
        let metric = match self {
            LatencySource::Reads => STABLE_LATENCY,
            LatencySource::Messages => TIME_TO_ALL,
            LatencySource::Operations => TIME_TO_REPLY,
        };
        metric.label_of(quantile).unwrap_or_default()
    }

    /// Returns the name of the metric that this source measures for a `quantile` in `workload`.
    pub(super) fn metric_name(self, workload: &str, quantile: &str) -> String {
        match self {
            LatencySource::Reads => format!("{workload}.stable-latency.{quantile}"),
            LatencySource::Messages => format!("{workload}.propagation.time-to-all.{quantile}"),
            LatencySource::Operations => format!("ops.latency.{quantile}"),
        }
    }

    /// Returns the reason for each latency of `runs` that this source did not measure exactly.
    pub(super) fn obstacles(self, runs: &[RunResult]) -> impl Iterator<Item = Obstacle> {
        const FIGURES: [(Option<Priority>, &str); 5] = [
            (None, MEDIAN),
            (None, MAX),
            (Some(Priority::Urgent), MEDIAN),
            (Some(Priority::Normal), MEDIAN),
            (Some(Priority::Bulk), MEDIAN),
        ];

        reports(runs)
            .flat_map(move |report| {
                FIGURES.map(
                    |(priority, quantile)| match self.range(report, priority, quantile) {
                        Ok(Some(range)) if range.at_least < range.upper() => {
                            Some(self.explain_range(report, range))
                        }
                        Ok(_) => None,
                        Err(obstacle) => Some(obstacle),
                    },
                )
            })
            .flatten()
    }

    /// Returns the spread of a [figure](LatencySource::figure) over `runs`.
    pub(super) fn spread(
        self,
        runs: &[RunResult],
        priority: Option<Priority>,
        quantile: &str,
    ) -> Option<Spread> {
        Spread::of(reports(runs).filter_map(|report| self.figure(report, priority, quantile)))
    }

    /// Returns a `quantile` of the latency of the values with `priority`, or of all.
    pub(super) fn figure(
        self,
        report: &Report,
        priority: Option<Priority>,
        quantile: &str,
    ) -> Option<Metric> {
        let range = match self.range(report, priority, quantile) {
            Ok(range) => range?,
            // A value had not reached all nodes for as long as some read still lacked it.
            Err(Obstacle::NoRoutes) => {
                TimeRange::new(stable(report, priority, quantile)?.at_least, Nanos::MAX)
            }
            Err(_) => return None,
        };
        Some(Metric::within(range))
    }

    /// Returns the reason why a latency of `report` is known only as this `range`.
    fn explain_range(self, report: &Report, range: TimeRange) -> Obstacle {
        let gap = read_gap(report.spec.workload(), &report.metrics);
        match self {
            LatencySource::Operations => Obstacle::Timeouts,
            LatencySource::Reads if gap.is_some_and(|gap| range.upper() > gap) => {
                if is_cut_short(report, range.at_least, LONGEST_MEDIAN) {
                    Obstacle::ShortLoad
                } else {
                    Obstacle::MissingReads
                }
            }
            LatencySource::Reads | LatencySource::Messages => Obstacle::RareReads,
        }
    }

    /// Returns the bounds on a latency, or `Ok(None)` if no such value reached all nodes.
    fn range(
        self,
        report: &Report,
        priority: Option<Priority>,
        quantile: &str,
    ) -> Result<Option<TimeRange>, Obstacle> {
        if self == LatencySource::Operations {
            // Only values have priorities.
            if priority.is_some() {
                return Ok(None);
            }
            let latency = report.metrics.get(&format!("ops.latency.{quantile}"));
            return Ok(latency.and_then(Metric::range));
        }

        // Do not fall back on the reads, or --no-messages would change the figures.
        if report.spec.no_messages() {
            return Err(Obstacle::NoMessages);
        }

        if self == LatencySource::Messages {
            // A run in which no value reached all nodes has no latency by either source.
            if !report.has_followed_values() && stable(report, priority, MEDIAN).is_some() {
                return Err(Obstacle::NoRoutes);
            }
            // A run that ended early has no such metric, and has measured only some latencies.
            if report.metrics.get(MESSAGES_PER_OPERATION).is_none() {
                return Ok(None);
            }
            return Ok(report.time_to_all(priority, quantile));
        }

        let (Some(mut time), Some(median)) = (
            stable(report, priority, quantile),
            stable(report, priority, MEDIAN),
        ) else {
            return Ok(None);
        };
        if is_cut_short(report, median.at_least, LONGEST_MEDIAN)
            || is_cut_short(report, time.at_least, LONGEST_MAX)
        {
            time.at_most = None;
        }
        Ok(Some(time))
    }
}

/// Returns `true` if `latency` exceeds this `share` of the time limit.
fn is_cut_short(report: &Report, latency: Nanos, share: f64) -> bool {
    Duration::from_nanos(latency) > report.spec.time_limit().mul_f64(share)
}

/// Returns a `quantile` of the latency as reads measure it: the time for which reads still missed a
/// value that eventually reached all nodes.
fn stable(report: &Report, priority: Option<Priority>, quantile: &str) -> Option<TimeRange> {
    // Return `None` for a run that ended early, as in a message storm. Such a run has measured only
    // some of its latencies. It is recognized by the absence of the metric
    // `MESSAGES_PER_OPERATION`.
    report.metrics.get(MESSAGES_PER_OPERATION)?;

    let workload = report.spec.workload();
    // If values were lost, use the latency of the values that arrived. The usual metric,
    // `stable-latency`, would include a lost value if the node that was read last has it.
    let has_losses = report
        .metrics
        .count_of(&format!("{workload}.anomalies.lost"))
        > 0;
    let distribution = if has_losses {
        ARRIVED_LATENCY
    } else {
        "stable-latency"
    };
    let name = match priority {
        Some(priority) => format!("{workload}.{distribution}.{}.{quantile}", priority.as_str()),
        None => format!("{workload}.{distribution}.{quantile}"),
    };
    report.metrics.get(&name)?.range()
}
