//! Breaks down a latency or message count, to explain a failed assertion on it.

use std::time::Duration;

use swelkie_checkers::{History, Metric, Metrics, ValueId};
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::short_duration;

use super::Propagation;

/// Counts of messages between nodes and services, by usefulness.
#[derive(Clone, Copy, Default)]
pub(super) struct MessageCounts {
    /// The number of messages that contained values.
    pub with_values: u64,
    /// The number of those that delivered a value that was new to the recipient.
    pub with_new_values: u64,
}

impl Propagation {
    /// Returns a sentence that breaks down a `msgs-per-op` or `stable-latency` metric.
    ///
    /// Returns `None` for other metrics, or if the journal lacks the data.
    #[must_use]
    pub(crate) fn breakdown(
        &self,
        metric: &str,
        history: &History,
        metrics: &Metrics,
    ) -> Option<String> {
        if self.skipped || self.message_counts.with_new_values == 0 {
            return None;
        }
        let text = if metric.ends_with(".msgs-per-op") {
            self.describe_messages(metrics.get("net.servers.msgs")?.as_f64())
        } else {
            let (workload, quantile) = metric.split_once(".stable-latency.")?;
            let time = format!("{workload}.propagation.time-to-all.{quantile}");
            self.describe_latency(metrics.get(&time)?, history)?
        };
        let caveat = " (message contents are inferred)";
        Some(text + if self.exact { "" } else { caveat })
    }

    fn describe_messages(&self, total: f64) -> String {
        let percent = |count: u64| (count as f64 / total * 100.0).round();
        let (new, with_values) = (
            percent(self.message_counts.with_new_values),
            percent(self.message_counts.with_values),
        );
        format!(
            "{new}% of messages between nodes delivered a new value, {}% only redundant values, \
             and {}% no values",
            with_values - new,
            100.0 - with_values,
        )
    }

    /// Describes the path of a value that took exactly `time` to reach all nodes.
    fn describe_latency(&self, time: Metric, history: &History) -> Option<String> {
        let slowest_node = |value: ValueId| {
            let add = self.added.add_times(value).filter(|add| !add.failed)?;
            let nodes = (0..history.nodes.len()).filter(|&node| history.nodes[node].checked);
            let arrivals =
                nodes.map(|node| Some((self.arrivals.first_arrival(value, node)?, node)));
            let (arrival, node) = arrivals.collect::<Option<Vec<_>>>()?.into_iter().max()?;
            let latency = arrival.saturating_sub(add.invoked);
            (time == Metric::Duration(latency)).then_some((
                value,
                node,
                Duration::from_nanos(latency),
            ))
        };
        let (value, node, latency) =
            (0..self.added.id_bound() as ValueId).find_map(slowest_node)?;
        let in_flight = self.arrivals.time_in_flight(value, node);
        Some(format!(
            "value {} reached the last node, {}, after {}: {}, {} in flight, {} waiting",
            short(history.values.text(value)),
            history.nodes[node].name,
            short_duration(latency),
            counted(self.arrivals.hops(value, node), "hop", "hops"),
            short_duration(in_flight),
            short_duration(latency.saturating_sub(in_flight)),
        ))
    }
}
