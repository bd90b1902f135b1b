//! Jepsen's `set-full` analysis, which Maelstrom uses for broadcast and g-set. Reported for
//! comparison with [`set`](crate::set).
//!
//! The reads of all nodes are pooled and ordered by invocation. Among the reads that completed
//! after a value's add was invoked, the analysis considers the last one that contains the value and
//! the last one that omits it:
//!
//! ```text
//!   add v  |---|ok                          known: v was acknowledged, or a read returned it
//!   n0        |- read -| omits v            absent: invocation of the last read that omits v
//!   n4             |- read -| has v         stable: a read with v was invoked after that
//!             known ──► absent              stable latency: absent − known, or 0 if negative
//! ```
//!
//! - A value is *stable* if the last read that contains it follows the last read that omits it.
//! - It is *lost* if the order is reversed, and the omitting read was invoked after the value
//!   became known.
//! - It is *never-read* otherwise.
//! - A stable value is *stale* if its latency is at least 1 ms (Maelstrom counts whole
//!   milliseconds).
//!
//! As in Maelstrom, quantile `q` of `n` latencies is the one at index `⌊q·n⌋`. On equal timestamps,
//! completions precede invocations.
//!
//! Maelstrom calls a history valid if no value is lost and at least one is stable. This misses two
//! bugs. First, a value that one node never received is stable if another node is read later.
//! Second, Maelstrom's duplicate test has an inverted comparison and never fires. Here,
//! `duplicated-count` is what that test was meant to count: the values that some read lists more
//! than once. Like Maelstrom, `maelstrom.valid` ignores them.
//!
//! The metrics, under `<prefix>`, are `attempt-count`, `acknowledged-count`, `stable-count`,
//! `lost-count`, `never-read-count`, `stale-count`, `duplicated-count`, `stable-latency.*`,
//! `lost-latency.*` and `maelstrom.valid` (1 if valid, 0 if invalid, unset if unknown). If values
//! have classes, there is also `stable-latency.<class>.*`. For a value with a restricted audience,
//! only the reads of that audience count.

use std::collections::BTreeMap;

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::{History, Nanos, Outcome, Phase, Value};
use crate::set::{Audiences, Read, Reads, Rules};
use crate::value_table::ValueId;
use crate::verdict::{Metric, Metrics, Validity};

const MILLISECOND: Nanos = 1_000_000;
const QUANTILES: [(&str, f64); 5] = [
    ("min", 0.0),
    ("p50", 0.5),
    ("p95", 0.95),
    ("p99", 0.99),
    ("max", 1.0),
];
const COUNTS: [&str; 7] = [
    "attempt-count",
    "acknowledged-count",
    "stable-count",
    "lost-count",
    "never-read-count",
    "stale-count",
    "duplicated-count",
];

/// The result of the `set-full` analysis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SetFull {
    /// The verdict that Maelstrom would give.
    pub validity: Validity,
    /// Number of values for which an add was invoked.
    pub attempt_count: usize,
    /// Number of values whose add was acknowledged.
    pub acknowledged_count: usize,
    /// Number of stable values.
    pub stable_count: usize,
    /// Number of lost values.
    pub lost_count: usize,
    /// Number of attempted values that are neither stable nor lost.
    pub never_read_count: usize,
    /// Number of stable values that a read omitted at least 1 ms after they became known.
    pub stale_count: usize,
    /// Number of values that some read listed more than once.
    pub duplicated_count: usize,
    /// For each stable value, the time from becoming known to the last read that omitted it.
    pub stable_latencies: Vec<Nanos>,
    /// The stable latencies, grouped by class.
    pub stable_latencies_by_class: BTreeMap<&'static str, Vec<Nanos>>,
    /// For each lost value, the time from becoming known to the last read that returned it.
    pub lost_latencies: Vec<Nanos>,
}

/// Runs the `set-full` analysis on the main phase and the last round of final reads.
#[cfg(test)]
pub(crate) fn set_full(history: &History, rules: &Rules) -> SetFull {
    let unrestricted = Audiences::default();
    analyze(history, rules, &Reads::new(history, rules), &unrestricted)
}

/// The state of one value across all nodes. Reads are operation indices plus 1, or 0 for none.
#[derive(Clone, Copy, Default)]
struct ValueState {
    /// The invocation time of the value's first add.
    first_invoked: Option<Nanos>,
    acknowledged: bool,
    known: Option<Nanos>,
    last_present: u32,
    last_absent: u32,
    duplicated: bool,
}

/// Runs the analysis, ignoring the reads of nodes outside each value's audience.
pub(crate) fn analyze(
    history: &History,
    rules: &Rules,
    reads: &Reads,
    audiences: &Audiences,
) -> SetFull {
    let mut states = vec![ValueState::default(); history.values.len()];
    for operation in history
        .operations
        .iter()
        .filter(|operation| operation.f == rules.add)
    {
        let Value::Interned(value) = operation.input else {
            continue;
        };
        let state = &mut states[value as usize];
        state.first_invoked = state.first_invoked.or(Some(operation.invoked));
        if operation.outcome == Outcome::Ok {
            state.acknowledged = true;
            state.mark_known(operation.completed.unwrap_or(operation.invoked));
        }
    }
    let mut scan = NodeScan::default();
    for node in 0..history.nodes.len() {
        let in_audience = |value| audiences.includes(value, node);
        scan.scan_node(reads.for_node(history, node), in_audience, &mut states);
    }
    summarize(history, &states, audiences)
}

impl ValueState {
    fn mark_known(&mut self, time: Nanos) {
        self.known = Some(self.known.map_or(time, |known| known.min(time)));
    }
}

/// A scan over the reads of one node. Each read outside [`Phase::Recovery`] has a *position*,
/// and a value is present or absent over contiguous ranges of positions.
#[derive(Default)]
struct NodeScan {
    /// The completion time of the read at each position.
    completed: Vec<Nanos>,
    /// The position and operation of each read that was invoked after all reads that completed
    /// later. The first entry at or after a position is thus the last-invoked read from that
    /// position on.
    latest: Vec<(u32, u32)>,
    /// For each value, `true` if it is currently present. `since` is where that range started.
    present: Vec<bool>,
    since: Vec<u32>,
}

impl NodeScan {
    fn scan_node<'a>(
        &mut self,
        reads: impl Iterator<Item = Read<'a>>,
        in_audience: impl Fn(ValueId) -> bool,
        states: &mut [ValueState],
    ) {
        self.completed.clear();
        self.latest.clear();
        self.present.clear();
        self.present.resize(states.len(), false);
        self.since.clear();
        self.since.resize(states.len(), 0);
        for read in reads {
            let changed = read.diff.removed.iter().chain(&read.diff.added);
            for &value in changed.filter(|&&value| in_audience(value)) {
                self.toggle(value, &mut states[value as usize]);
            }
            for &value in &read.diff.repeated {
                states[value as usize].duplicated = true;
            }
            if read.operation.phase == Phase::Recovery {
                continue;
            }
            let position = self.completed.len() as u32;
            self.completed
                .push(read.operation.completed.unwrap_or(read.operation.invoked));
            while self
                .latest
                .last()
                .is_some_and(|&(_, earlier)| earlier < read.index)
            {
                self.latest.pop();
            }
            self.latest.push((position, read.index));
        }
        for (value, state) in (0..).zip(states).filter(|&(value, _)| in_audience(value)) {
            self.toggle(value, state);
        }
    }

    /// Ends the value's current range of presence or absence, and starts the opposite one.
    fn toggle(&mut self, value: ValueId, state: &mut ValueState) {
        let index = value as usize;
        let was_present = self.present[index];
        self.present[index] = !was_present;
        let since = std::mem::replace(&mut self.since[index], self.completed.len() as u32);
        let Some(first_invoked) = state.first_invoked else {
            return;
        };
        // Reads that completed before the add was invoked do not count for this value.
        let start = self.first_from(since, first_invoked + Nanos::from(!was_present));
        let Some(&first) = self.completed.get(start as usize) else {
            return;
        };
        let latest = self
            .latest
            .partition_point(|&(position, _)| position < start);
        let operation = self.latest[latest].1 + 1;
        if was_present {
            state.mark_known(first);
            state.last_present = state.last_present.max(operation);
        } else {
            state.last_absent = state.last_absent.max(operation);
        }
    }

    /// Returns the first position at or after `since` whose read completed at or after `time`.
    fn first_from(&self, since: u32, time: Nanos) -> u32 {
        match self.completed[since as usize..] {
            [first, ..] if first >= time => since,
            [.., last] if last >= time => {
                since
                    + self.completed[since as usize..]
                        .partition_point(|&completed| completed < time) as u32
            }
            _ => self.completed.len() as u32,
        }
    }
}

fn summarize(history: &History, states: &[ValueState], audiences: &Audiences) -> SetFull {
    let mut summary = SetFull {
        validity: Validity::Valid,
        attempt_count: 0,
        acknowledged_count: 0,
        stable_count: 0,
        lost_count: 0,
        never_read_count: 0,
        stale_count: 0,
        duplicated_count: states.iter().filter(|state| state.duplicated).count(),
        stable_latencies: Vec::new(),
        stable_latencies_by_class: BTreeMap::new(),
        lost_latencies: Vec::new(),
    };
    let invoked = |operation: u32| {
        operation
            .checked_sub(1)
            .map(|index| history.operations[index as usize].invoked)
    };
    let first_invoked = (0..).zip(states);
    for (value, state) in first_invoked.filter(|(_, state)| state.first_invoked.is_some()) {
        summary.attempt_count += 1;
        summary.acknowledged_count += usize::from(state.acknowledged);
        let (present, absent) = (invoked(state.last_present), invoked(state.last_absent));
        match (state.known, absent) {
            (Some(known), absent) if state.last_present > state.last_absent => {
                let latency = absent.map_or(0, |missed| missed.saturating_sub(known));
                summary.stable_count += 1;
                // Maelstrom adds one nanosecond before truncating to milliseconds.
                let stale =
                    absent.is_some_and(|missed| (missed + 1).saturating_sub(known) >= MILLISECOND);
                summary.stale_count += usize::from(stale);
                summary.stable_latencies.push(latency);
                if let Some(class) = audiences.class(value) {
                    let class_latencies = summary.stable_latencies_by_class.entry(class);
                    class_latencies.or_default().push(latency);
                }
            }
            (Some(known), Some(missed)) if known <= missed => {
                summary.lost_count += 1;
                summary
                    .lost_latencies
                    .push(present.map_or(0, |present| present.saturating_sub(known)));
            }
            _ => summary.never_read_count += 1,
        }
    }
    summary.validity = match (summary.lost_count, summary.stable_count) {
        (1.., _) => Validity::Invalid,
        (0, 0) => Validity::Unknown,
        (0, _) => Validity::Valid,
    };
    summary
}

impl SetFull {
    /// Adds the results to `metrics`, under `prefix`.
    pub(crate) fn write_metrics(self, prefix: &str, metrics: &mut Metrics) {
        let counts = [
            self.attempt_count,
            self.acknowledged_count,
            self.stable_count,
            self.lost_count,
            self.never_read_count,
            self.stale_count,
            self.duplicated_count,
        ];
        for (name, count) in COUNTS.iter().zip(counts) {
            metrics.count(format!("{prefix}.{name}"), count);
        }
        let mut latencies = vec![
            ("stable-latency".to_owned(), self.stable_latencies),
            ("lost-latency".to_owned(), self.lost_latencies),
        ];
        for (class, sample) in self.stable_latencies_by_class {
            latencies.push((format!("stable-latency.{class}"), sample));
        }
        for (name, mut sample) in latencies {
            sample.sort_unstable();
            for (quantile, q) in QUANTILES {
                let index = (sample.len() as f64 * q) as usize;
                if let Some(&latency) = sample.get(index.min(sample.len().saturating_sub(1))) {
                    metrics.set(
                        format!("{prefix}.{name}.{quantile}"),
                        Metric::Duration(latency),
                    );
                }
            }
        }
        let name = format!("{prefix}.maelstrom.valid");
        match self.validity {
            Validity::Valid => metrics.count(name, 1),
            Validity::Invalid => metrics.count(name, 0),
            Validity::Unknown => {}
        }
    }
}

/// Registers the metrics that [`SetFull::write_metrics`] sets.
pub(crate) fn register_metrics(catalog: &mut MetricCatalog, prefix: &str) {
    catalog.add_all(MetricKind::Count, prefix, &COUNTS);
    catalog.add(MetricKind::Count, format!("{prefix}.maelstrom.valid"));
    for name in ["stable-latency", "lost-latency"] {
        add_quantiles(catalog, &format!("{prefix}.{name}"));
    }
}

/// Registers the additional metrics for values of the given classes.
pub(crate) fn register_class_metrics(
    catalog: &mut MetricCatalog,
    prefix: &str,
    classes: &[&'static str],
) {
    for class in classes {
        add_quantiles(catalog, &format!("{prefix}.stable-latency.{class}"));
    }
}

fn add_quantiles(catalog: &mut MetricCatalog, name: &str) {
    for (quantile, _) in QUANTILES {
        catalog.add(MetricKind::Duration, format!("{name}.{quantile}"));
    }
}

#[cfg(test)]
mod tests;
