//! The latencies that `swelkie compare` shows.

use swelkie_checkers::Metric;
use swelkie_checkers::catalog::{TIME_TO_ALL, TIME_TO_REPLY};
use swelkie_protocol::Priority;
use swelkie_spec::RunSpec;
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::report::Report;

use super::contender::{Spread, reports};
use crate::suite::RunResult;

pub(super) const MEDIAN: &str = "p50";
pub(super) const MAX: &str = "max";

/// A kind of latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Latency {
    /// The time that values took to reach all nodes.
    TimeToAll,
    /// The time from a request to its reply.
    TimeToReply,
}

impl Latency {
    /// Returns the latency by which contenders with `spec` are ranked.
    pub(super) fn of(spec: &RunSpec) -> Latency {
        if spec.workload_properties().propagates {
            Latency::TimeToAll
        } else {
            Latency::TimeToReply
        }
    }

    /// Returns the words for a `quantile` of the latency, such as `median time to all nodes`.
    pub(super) fn label(self, quantile: &str) -> String {
        let metric = match self {
            Latency::TimeToAll => TIME_TO_ALL,
            Latency::TimeToReply => TIME_TO_REPLY,
        };
        metric.label_of(quantile).unwrap_or_default()
    }

    /// Returns the name of the metric for a `quantile` of the latency in `workload`.
    pub(super) fn metric_name(self, workload: &str, quantile: &str) -> String {
        match self {
            Latency::TimeToAll => format!("{workload}.propagation.time-to-all.{quantile}"),
            Latency::TimeToReply => format!("ops.latency.{quantile}"),
        }
    }

    /// Returns the spread of a [figure](Latency::figure) over `runs`.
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
        match (self, priority) {
            (Latency::TimeToAll, _) => {
                // A run that ended early has no such metric, and has measured only some latencies.
                report.metrics.get(MESSAGES_PER_OPERATION)?;
                report.time_to_all(priority, quantile).map(Metric::within)
            }
            (Latency::TimeToReply, None) => report.metrics.get(&format!("ops.latency.{quantile}")),
            (Latency::TimeToReply, Some(_)) => None,
        }
    }
}
