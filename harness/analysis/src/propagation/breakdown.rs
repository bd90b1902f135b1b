//! Breaks down a latency or message count, to explain a failed assertion on it.

use std::time::Duration;

use swelkie_checkers::{History, Metric, Metrics, Nanos, ValueId};
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::short_duration;

use super::{INFERRED_CAVEAT, Propagation};

/// The time that a value took to reach the last of the checked nodes.
struct LastArrival {
    node: usize,
    latency: Nanos,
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

        let mut text = if metric.ends_with(".msgs-per-op") {
            self.describe_messages(metrics.get("net.servers.msgs")?.as_f64())
        } else {
            let (workload, quantile) = metric.split_once(".stable-latency.")?;
            let time = format!("{workload}.propagation.time-to-all.{quantile}");
            self.describe_latency(metrics.get(&time)?, history)?
        };
        if !self.exact {
            text += INFERRED_CAVEAT;
        }
        Some(text)
    }

    fn describe_messages(&self, total: f64) -> String {
        let new = percent(self.message_counts.with_new_values, total);
        let with_values = percent(self.message_counts.with_values, total);
        format!(
            "{new}% of messages between nodes delivered a new value, {}% only redundant values, \
             and {}% no values",
            with_values - new,
            100.0 - with_values,
        )
    }

    /// Describes the path of a value that took exactly `time` to reach all nodes.
    fn describe_latency(&self, time: Metric, history: &History) -> Option<String> {
        let (value, last) = (0..self.added.id_bound() as ValueId)
            .filter_map(|value| Some((value, self.last_arrival(value, history)?)))
            .find(|(_, last)| time == Metric::Duration(last.latency))?;

        let latency = Duration::from_nanos(last.latency);
        let in_flight = self.arrivals.time_in_flight(value, last.node);
        Some(format!(
            "value {} reached the last node, {}, after {}: {}, {} in flight, {} waiting",
            short(history.values.text(value)),
            history.nodes[last.node].name,
            short_duration(latency),
            counted(self.arrivals.hops(value, last.node), "hop", "hops"),
            short_duration(in_flight),
            short_duration(latency.saturating_sub(in_flight)),
        ))
    }

    /// Returns `None` if the value's add failed, or the value did not reach every checked node.
    fn last_arrival(&self, value: ValueId, history: &History) -> Option<LastArrival> {
        let add = self.added.add_times(value).filter(|add| !add.failed)?;
        let mut last = None;
        for node in (0..history.nodes.len()).filter(|&node| history.nodes[node].checked) {
            let arrival = self.arrivals.first_arrival(value, node)?;
            last = last.max(Some((arrival, node)));
        }

        let (arrival, node) = last?;
        Some(LastArrival {
            node,
            latency: arrival.saturating_sub(add.invoked),
        })
    }
}

fn percent(count: u64, total: f64) -> f64 {
    (count as f64 / total * 100.0).round()
}
