//! Measures how long values take to become visible on each node, as observed by reads.
//!
//! A value is visible on a node when the first read that contains it completes there, in any phase.
//! This is an upper bound on the arrival time, and is looser the rarer the reads are. Only checked
//! nodes in the value's audience count, and only values whose add did not fail.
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
use crate::set::{Ledger, NONE, Reads, Rules};
use crate::verdict::Metrics;

/// The number of nodes on which a value is visible so far, and the latest of those times.
#[derive(Clone, Copy, Default)]
struct Coverage {
    nodes: usize,
    last: Nanos,
    /// The 1-based number of the last node counted, so that no node is counted twice.
    node: usize,
}

/// Adds the visibility metrics of `history` to `metrics`.
#[cfg(test)]
fn write_metrics(history: &History, rules: &Rules, metrics: &mut Metrics) {
    measure(
        history,
        rules,
        &Ledger::new(history, rules, &crate::set::Audiences::default()),
        &Reads::new(history, rules),
        metrics,
    );
}

pub(crate) fn measure(
    history: &History,
    rules: &Rules,
    ledger: &Ledger,
    reads: &Reads,
    metrics: &mut Metrics,
) {
    let invoked = |operation: u32| {
        history
            .operations
            .get(operation as usize)
            .map(|add| add.invoked)
    };
    let acked = |operation: u32| {
        history
            .operations
            .get(operation as usize)
            .and_then(|add| add.completed)
    };
    let mut coverages = vec![Coverage::default(); ledger.len()];
    let (mut to_node, mut acked_to_node) = (Vec::new(), Vec::new());
    let checked = (0..history.nodes.len()).filter(|&node| history.nodes[node].checked);
    let mut nodes = 0;
    for node in checked {
        nodes += 1;
        for read in reads.for_node(history, node) {
            let time = read.operation.completed.unwrap_or(read.operation.invoked);
            for &value in &read.diff.added {
                let entry = ledger.entry(value);
                let coverage = &mut coverages[value as usize];
                let in_audience = ledger.audiences.includes(value, node);
                if entry.sent == NONE || coverage.node == nodes || !in_audience {
                    continue;
                }
                *coverage = Coverage {
                    nodes: coverage.nodes + 1,
                    last: coverage.last.max(time),
                    node: nodes,
                };
                to_node.extend(invoked(entry.sent).map(|invoked| time.saturating_sub(invoked)));
                acked_to_node.extend(acked(entry.acked).map(|acked| time.saturating_sub(acked)));
            }
        }
    }
    let (mut to_all, mut acked_to_all, mut reached_all) = (Vec::new(), Vec::new(), 0);
    let mut by_class: BTreeMap<&str, Vec<Nanos>> = BTreeMap::new();
    let audience_size = |value| match ledger.audiences.get(value) {
        None => nodes,
        Some(members) => members
            .iter()
            .filter(|&&node| history.nodes[node].checked)
            .count(),
    };
    for (value, coverage) in (0..)
        .zip(&coverages)
        .filter(|&(value, coverage)| coverage.nodes > 0 && coverage.nodes == audience_size(value))
    {
        let entry = ledger.entry(value);
        reached_all += 1;
        let latency = invoked(entry.sent).map(|invoked| coverage.last.saturating_sub(invoked));
        to_all.extend(latency);
        if let Some(class) = ledger.audiences.class(value) {
            by_class.entry(class).or_default().extend(latency);
        }
        acked_to_all.extend(acked(entry.acked).map(|acked| coverage.last.saturating_sub(acked)));
    }
    let prefix = rules.prefix;
    metrics.count(format!("{prefix}.visibility.reached-all"), reached_all);
    for (name, sample) in NAMES
        .iter()
        .zip([to_node, to_all, acked_to_node, acked_to_all])
    {
        metrics.quantiles(&format!("{prefix}.visibility.{name}"), sample);
    }
    for (class, sample) in by_class {
        metrics.quantiles(&format!("{prefix}.visibility.{TO_ALL}.{class}"), sample);
    }
}

const TO_ALL: &str = "time-to-all";

const NAMES: [&str; 4] = ["time-to-node", TO_ALL, "acked-to-node", "acked-to-all"];

/// Registers the metrics that [`measure`] sets.
pub(crate) fn register_metrics(catalog: &mut MetricCatalog, prefix: &str) {
    catalog.add(
        MetricKind::Count,
        format!("{prefix}.visibility.reached-all"),
    );
    for name in NAMES {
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
    use crate::testing::{HistoryBuilder, info, ms, ok};
    use crate::verdict::Metric;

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
        write_metrics(&builder.build(), &RULES, &mut measured);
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
