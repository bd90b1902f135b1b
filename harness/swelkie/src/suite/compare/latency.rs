//! Measures, for `swelkie compare`, how long values took to reach all nodes. In a workload that
//! spreads no values, the latency is that of the clients' operations instead.
//!
//! As in the summary of a test, the latency is taken from the recorded messages if possible, and
//! otherwise from the clients' reads. Reads give lower figures than messages, so all contenders
//! must use the same source.

use std::time::Duration;

use swelkie_checkers::Metric;
use swelkie_checkers::catalog::{STABLE_LATENCY, TIME_TO_ALL, TIME_TO_REPLY};
use swelkie_checkers::set::ARRIVED_LATENCY;
use swelkie_checkers::set_full::Resolution;
use swelkie_protocol::Priority;
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::report::Report;

use super::reports;
use crate::suite::TestResults;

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

/// The reason why a latency was not measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    NoMessages,
    NoRoutes,
    RareReads,
    ShortLoad,
}

impl LatencySource {
    /// Returns the source for a comparison of `nodes`.
    pub(super) fn choose(nodes: &[TestResults]) -> LatencySource {
        let mut specs = nodes.iter().map(|node| &node.test.spec);
        if !specs.any(|spec| spec.workload_properties().propagates) {
            return LatencySource::Operations;
        }

        let (traced, untraced): (Vec<_>, Vec<_>) = nodes
            .iter()
            .partition(|node| LatencySource::Messages.obstacles(node).next().is_none());

        // Fall back on reads only if no other contender loses a figure that way.
        let mut losses = traced
            .into_iter()
            .flat_map(|node| LatencySource::Reads.obstacles(node));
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

    /// Returns the reason for each latency of `node` that this source did not measure.
    pub(super) fn obstacles(self, node: &TestResults) -> impl Iterator<Item = Obstacle> {
        const FIGURES: [(Option<Priority>, &str); 5] = [
            (None, MEDIAN),
            (None, MAX),
            (Some(Priority::Urgent), MEDIAN),
            (Some(Priority::Normal), MEDIAN),
            (Some(Priority::Bulk), MEDIAN),
        ];

        reports(node)
            .flat_map(move |report| {
                FIGURES.map(|(priority, quantile)| self.latency(report, priority, quantile))
            })
            .filter_map(Result::err)
    }

    /// Returns a `quantile` of the latency in milliseconds, of the values with `priority` or of all.
    /// Returns `Ok(None)` if no such value reached all nodes.
    pub(super) fn latency(
        self,
        report: &Report,
        priority: Option<Priority>,
        quantile: &str,
    ) -> Result<Option<f64>, Obstacle> {
        if self == LatencySource::Operations {
            // Only values have priorities.
            return Ok(match priority {
                Some(_) => None,
                None => operation_latency(report, quantile),
            });
        }

        // Do not fall back on the reads, or --no-messages would change the figures.
        if report.spec.no_messages() {
            return Err(Obstacle::NoMessages);
        }

        // Look up the latency by messages even if the source is reads. If only the messages give a
        // latency, the reads may have ended too early, while a fault still held the values back.
        let by_messages = report
            .time_to_all(priority, quantile)
            .filter(|_| report.metrics.get(MESSAGES_PER_OPERATION).is_some());
        if self == LatencySource::Messages {
            // A run in which no value reached all nodes has no latency by either source.
            if !report.has_followed_values() && stable(report, priority, MEDIAN).is_some() {
                return Err(Obstacle::NoRoutes);
            }
            return Ok(by_messages.map(millis));
        }
        let Some(by_reads) = stable(report, priority, quantile) else {
            return match by_messages {
                Some(_) if report.milestones.operations_until.is_some() => Err(Obstacle::ShortLoad),
                _ => Ok(None),
            };
        };

        let load = report.spec.time_limit();
        if stable(report, priority, MEDIAN) > Some(load.mul_f64(LONGEST_MEDIAN))
            || by_reads > load.mul_f64(LONGEST_MAX)
        {
            return Err(Obstacle::ShortLoad);
        }
        let name = format!("{}.stable-latency", report.spec.workload());
        match Resolution::of(&name, &report.metrics) {
            Some(resolution) if resolution.resolves(by_reads.as_nanos() as u64) => {
                Ok(Some(millis(by_reads)))
            }
            _ => Err(Obstacle::RareReads),
        }
    }
}

/// Returns a `quantile` of the time from a request to its reply in milliseconds, or `None` if no
/// operation succeeded.
pub(super) fn operation_latency(report: &Report, quantile: &str) -> Option<f64> {
    let latency = report.metrics.get(&format!("ops.latency.{quantile}"));
    latency.map(Metric::as_f64)
}

/// Returns a `quantile` of the latency as reads measure it: the time for which reads still missed a
/// value that eventually reached all nodes.
fn stable(report: &Report, priority: Option<Priority>, quantile: &str) -> Option<Duration> {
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
    match report.metrics.get(&name)? {
        Metric::Duration(nanos) => Some(Duration::from_nanos(nanos)),
        _ => None,
    }
}

fn millis(duration: Duration) -> f64 {
    duration.as_nanos() as f64 / 1e6
}
