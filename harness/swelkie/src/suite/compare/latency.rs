//! The latencies that `swelkie compare` shows.

use swelkie_checkers::catalog::{TIME_TO_ALL, TIME_TO_REPLY};
use swelkie_spec::RunSpec;

use super::contender::{Contender, reports};
use super::entry::Spread;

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

    /// Returns the name of the metric for a `statistic` of the latency in `workload`, such as `p50`
    /// or `urgent.p50`.
    pub(super) fn metric_name(self, workload: &str, statistic: &str) -> String {
        match self {
            Latency::TimeToAll => format!("{workload}.propagation.time-to-all.{statistic}"),
            Latency::TimeToReply => format!("ops.latency.{statistic}"),
        }
    }

    /// Returns the spread of a `statistic` of the latency over the runs of `node`.
    pub(super) fn spread(self, node: &Contender, statistic: &str) -> Option<Spread> {
        let name = self.metric_name(node.test.spec.workload(), statistic);
        Spread::of(reports(node.runs).filter_map(|report| report.metrics.get(&name)))
    }
}
