//! Breaks down a latency or message count, to explain a failed limit on it.

use std::time::Duration;

use swelkie_checkers::{History, Metrics, StaleRead, ValueId};
use swelkie_protocol::text::{counted, list};

use super::{INFERRED_CAVEAT, Propagation};

impl Propagation {
    /// Returns a sentence about what the messages between nodes carried, if the journal shows it.
    pub(crate) fn describe_messages(&self, metrics: &Metrics) -> Option<String> {
        if self.skipped || self.message_counts.with_new_values == 0 {
            return None;
        }
        let total = metrics.get("net.servers.msgs")?.as_f64();
        let new = percent(self.message_counts.with_new_values as f64, total);
        let with_values = percent(self.message_counts.with_values as f64, total);

        let shares = [
            (new, "brought their recipient a new value"),
            (with_values - new, "only values that it had"),
            (
                100.0 - with_values,
                "no value at all, like an acknowledgment",
            ),
        ];
        let clauses: Vec<String> = shares
            .iter()
            .enumerate()
            // Leave out a share of 0%, except for the first one, whose clause has the verb that the
            // other clauses rely on.
            .filter(|(index, (share, _))| *index == 0 || *share > 0.0)
            .map(|(_, (share, what))| format!("{share}% {what}"))
            .collect();
        let text = format!(
            "Of the messages between nodes, {}",
            list(&clauses, shares.len())
        );
        Some(self.with_caveat(text))
    }

    /// Returns a sentence about why the value had not reached the node of a `stale` read.
    pub(crate) fn describe_delay(&self, history: &History, stale: &StaleRead) -> Option<String> {
        let read = &history.operations[stale.read];
        if self.first_arrival(stale.value, read.node)? < read.invoked {
            let text = "A message had already delivered it there".to_owned();
            return Some(self.with_caveat(text));
        }
        self.describe_route(stale.value, read.node)
    }

    /// Returns a sentence about the path on which `value` reached `node`.
    ///
    /// The sentence gives the waiting time as a share, and not as a duration. The duration of the
    /// path can differ from the reported latency, which would confuse the reader.
    pub(crate) fn describe_route(&self, value: ValueId, node: usize) -> Option<String> {
        let arrival = self.first_arrival(value, node)?;
        let added = self.added.add_times(value)?.invoked;
        let total = Duration::from_nanos(arrival.saturating_sub(added));
        let waiting = total.saturating_sub(self.arrivals.time_in_flight(value, node));

        let hops = counted(self.arrivals.hops(value, node), "hop", "hops");
        let share = percent(waiting.as_secs_f64(), total.as_secs_f64());
        let text = if share > 0.0 {
            format!("It took {hops} to get there, and waited on nodes for {share}% of the time")
        } else {
            format!("It took {hops} to get there, without waiting on any node")
        };
        Some(self.with_caveat(text))
    }

    fn with_caveat(&self, text: String) -> String {
        if self.is_ambiguous() {
            text + INFERRED_CAVEAT
        } else {
            text
        }
    }
}

fn percent(part: f64, total: f64) -> f64 {
    (part / total * 100.0).round()
}
