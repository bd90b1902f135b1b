//! Measures how long values take to become visible on each node, as observed by reads.
//!
//! A value is visible on a node when the first read that contains it completes there, in any phase.
//! This is an upper bound on the arrival time, and is looser the rarer the reads are. A node counts
//! only if its final state is checked and the value is meant for it. A value counts only if its add
//! did not fail.
//!
//! The metrics are under `<prefix>.visibility`:
//!
//! | metric | one sample per | measured from |
//! |---|---|---|
//! | `time-to-node.*` | value and node | the add's invocation |
//! | `time-to-all.*` | value that reached all nodes | the add's invocation |
//! | `acked-to-node.*` | value and node | the add's acknowledgment, or 0 if visible earlier |
//! | `acked-to-all.*` | value that reached all nodes | the same |
//!
//! `reached-all` counts the values that reached all nodes. If values have classes, there is also
//! `time-to-all.<class>.*`.

use std::collections::BTreeMap;

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::{History, Nanos};
use crate::index::Index;
use crate::metrics::Metrics;
use crate::set::{Ledger, Reads, Rules};
use crate::value_table::ValueId;

const TO_NODE: &str = "time-to-node";
const TO_ALL: &str = "time-to-all";
const ACKED_TO_NODE: &str = "acked-to-node";
const ACKED_TO_ALL: &str = "acked-to-all";

/// The nodes on which a value is visible so far.
#[derive(Clone, Copy, Default)]
struct Spread {
    node_count: usize,
    /// The latest time at which the value became visible on one of them.
    latest: Nanos,
    /// The last node that was counted, so that no node is counted twice.
    last_node: Option<Index>,
}

/// The times that values took to become visible.
#[derive(Default)]
struct Latencies {
    from_invocation: Vec<Nanos>,
    from_acknowledgment: Vec<Nanos>,
}

impl Latencies {
    /// Records that a value that was sent became visible at `time`. Returns the latency from the
    /// invocation of its add.
    fn record(&mut self, history: &History, ledger: &Ledger, value: ValueId, time: Nanos) -> Nanos {
        let entry = ledger.entry(value);
        if let Some(acked) = entry.acked
            && let Some(completed) = history.operations[acked.get()].completed
        {
            self.from_acknowledgment
                .push(time.saturating_sub(completed));
        }

        let sent = entry.sent.expect("only values that were sent are measured");
        let latency = time.saturating_sub(history.operations[sent.get()].invoked);
        self.from_invocation.push(latency);
        latency
    }
}

/// Adds the visibility metrics of `history` to `metrics`.
pub(crate) fn measure(
    history: &History,
    rules: &Rules,
    ledger: &Ledger,
    reads: &Reads,
    metrics: &mut Metrics,
) {
    let (spreads, to_node) = replay_reads(history, ledger, reads);
    let (to_all, by_class) = latencies_to_all(history, ledger, &spreads);

    let prefix = format!("{}.visibility", rules.prefix);
    metrics.count(
        format!("{prefix}.reached-all"),
        to_all.from_invocation.len(),
    );
    for (name, sample) in [
        (TO_NODE, to_node.from_invocation),
        (TO_ALL, to_all.from_invocation),
        (ACKED_TO_NODE, to_node.from_acknowledgment),
        (ACKED_TO_ALL, to_all.from_acknowledgment),
    ] {
        metrics.quantiles(&format!("{prefix}.{name}"), sample);
    }
    for (class, sample) in by_class {
        metrics.quantiles(&format!("{prefix}.{TO_ALL}.{class}"), sample);
    }
}

/// Returns the latency of each value that became visible on all checked nodes of its audience. Also
/// returns the latencies from the invocation, by the class of the value.
fn latencies_to_all(
    history: &History,
    ledger: &Ledger,
    spreads: &[Spread],
) -> (Latencies, BTreeMap<&'static str, Vec<Nanos>>) {
    let checked_count = history.checked_nodes().count();
    let mut to_all = Latencies::default();
    let mut by_class: BTreeMap<&str, Vec<Nanos>> = BTreeMap::new();
    for (value, spread) in ledger.values().zip(spreads) {
        let audience_size = match ledger.audiences.get(value) {
            Some(nodes) => nodes
                .iter()
                .filter(|&&node| history.nodes[node].checked)
                .count(),
            None => checked_count,
        };
        if spread.node_count == 0 || spread.node_count != audience_size {
            continue;
        }

        let latency = to_all.record(history, ledger, value, spread.latest);
        if let Some(class) = ledger.audiences.class(value) {
            by_class.entry(class).or_default().push(latency);
        }
    }
    (to_all, by_class)
}

/// Returns the spread of each value, and the latency of each value to each node.
fn replay_reads(history: &History, ledger: &Ledger, reads: &Reads) -> (Vec<Spread>, Latencies) {
    let mut spreads = vec![Spread::default(); ledger.len()];
    let mut latencies = Latencies::default();

    for node in history.checked_nodes() {
        let this_node = Some(Index::new(node));
        for read in reads.for_node(history, node) {
            let time = read.operation.end_time();
            for &value in &read.diff.added {
                let spread = &mut spreads[value as usize];
                let is_measured =
                    ledger.entry(value).sent.is_some() && ledger.audiences.includes(value, node);
                // A value can disappear and be added again. Only its first appearance counts.
                if !is_measured || spread.last_node == this_node {
                    continue;
                }

                spread.node_count += 1;
                spread.latest = spread.latest.max(time);
                spread.last_node = this_node;
                latencies.record(history, ledger, value, time);
            }
        }
    }
    (spreads, latencies)
}

/// Registers the metrics that [`measure`] sets.
pub(crate) fn register_metrics(catalog: &mut MetricCatalog, prefix: &str) {
    catalog.add(
        MetricKind::Count,
        format!("{prefix}.visibility.reached-all"),
    );
    for name in [TO_NODE, TO_ALL, ACKED_TO_NODE, ACKED_TO_ALL] {
        catalog.add_quantiles(&format!("{prefix}.visibility.{name}"));
    }
}

/// Registers the additional metrics for values of the given classes.
pub(crate) fn register_class_metrics(
    catalog: &mut MetricCatalog,
    prefix: &str,
    classes: &[&'static str],
) {
    for class in classes {
        catalog.add_quantiles(&format!("{prefix}.visibility.{TO_ALL}.{class}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Phase;
    use crate::metrics::Metric;
    use crate::set::Audiences;
    use crate::testing::{HistoryBuilder, info, ms, ok};

    const RULES: Rules = Rules::G_SET;

    #[test]
    fn measures_to_first_read_containing_the_value() {
        let mut builder = HistoryBuilder::new(3);
        builder.nodes[2].checked = false;
        builder.add(0, 0, ok(10, 12));
        builder.read(0, Phase::Main, ok(20, 21), &[0]);
        builder.read(0, Phase::Main, ok(30, 31), &[]);
        builder.read(0, Phase::Main, ok(40, 41), &[0]);
        builder.read(1, Phase::Main, ok(20, 22), &[]);
        builder.read(1, Phase::Recovery, ok(50, 60), &[0]);
        builder.read(2, Phase::Main, ok(90, 95), &[0]);
        // Value 1 is never acknowledged and becomes visible on one node only.
        builder.add(0, 1, info(10, 90));
        builder.read(0, Phase::Final, ok(100, 110), &[0, 1]);
        let mut measured = Metrics::default();
        let history = builder.build();
        let audiences = Audiences::default();
        let ledger = Ledger::new(&history, &RULES, &audiences);
        measure(
            &history,
            &RULES,
            &ledger,
            &Reads::new(&history, &RULES),
            &mut measured,
        );
        for (name, latency) in [
            ("time-to-node.min", 11),
            ("time-to-node.max", 100),
            ("time-to-all.max", 50),
            ("acked-to-all.min", 48),
            ("acked-to-node.max", 48),
        ] {
            let metric = measured.get(&format!("g-set.visibility.{name}"));
            assert_eq!(metric, Some(Metric::Duration(ms(latency))), "{name}");
        }
        assert_eq!(
            measured.get("g-set.visibility.reached-all"),
            Some(Metric::Count(1))
        );
        let mut catalog = MetricCatalog::default();
        register_metrics(&mut catalog, "g-set");
        for (name, &metric) in &measured.0 {
            assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
        }
    }
}
