//! Jepsen's `set-full` analysis, which Maelstrom uses for broadcast and g-set. Reported for
//! comparison with [`set`](crate::set).
//!
//! The successful reads of all nodes and all phases are pooled and ordered by invocation. Among the
//! reads that completed after a value's add was invoked, the analysis considers the last one that
//! contains the value and the last one that omits it:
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
//! `never-read-count`, `stale-count`, `duplicated-count`, `stable-latency.*`, `lost-latency.*` and
//! `maelstrom.valid` (1 if valid, 0 if invalid, unset if unknown). The lost values have no metric
//! here, because `lost-count` is the count in Swelkie's own verdict. If values have classes, there
//! is also `stable-latency.<class>.*`. For a value with a restricted audience, only the reads of
//! that audience count.
//!
//! A value that one node never receives can still be stable, with a latency that lasts until that
//! node's last read. Such values distort the stable latencies. If the last read of a checked node
//! omits a known value, the metrics `arrived-latency.*` and `arrived-latency.<class>.*` therefore
//! give the stable latencies of only the other values.
//!
//! Latencies are observed through reads, so rare reads make them look too low, and without any
//! reads they are 0. The metric `read-gap` says how often the clients read, and
//! [`bound_latencies`] adds an upper end to the stable latencies.

mod read_gap;

use std::collections::BTreeMap;

use crate::catalog::MetricCatalog;
use crate::history::{History, Nanos, Outcome, Value};
use crate::index::Index;
use crate::metrics::{Metric, ORDER_STATISTICS};
use crate::range::TimeRange;
use crate::set::{ARRIVED_LATENCY, Audiences, Read, Reads, Rules};
use crate::value_table::ValueId;
use crate::verdict::{Latency, StaleRead, Validity, Verdict};

pub(crate) use read_gap::measure_read_gap;

const MILLISECOND: Nanos = 1_000_000;

const COUNTS: [&str; 6] = [
    "attempt-count",
    "acknowledged-count",
    "stable-count",
    "never-read-count",
    "stale-count",
    "duplicated-count",
];

/// The result of the `set-full` analysis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetFull {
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
    pub stable_latencies: Vec<Latency>,
    /// The stable latencies, grouped by class.
    pub stable_latencies_by_class: BTreeMap<&'static str, Vec<Latency>>,
    /// For each lost value, the time from becoming known to the last read that returned it.
    pub lost_latencies: Vec<Latency>,
    /// The known values that the last read of some checked node omits.
    missed_count: usize,
    /// The latency and class of each stable value that is not missed.
    arrived_latencies: Vec<(Latency, Option<&'static str>)>,
}

/// Runs the `set-full` analysis without restricted audiences.
#[cfg(test)]
pub(crate) fn set_full(history: &History, rules: &Rules) -> SetFull {
    let unrestricted = Audiences::default();
    analyze(history, rules, &Reads::new(history, rules), &unrestricted)
}

/// Turns each statistic of the stable latencies in `verdict` into a range, whose lower end and
/// number are Maelstrom's figure.
///
/// `last_doubt` returns the latest time at which a read might have lacked a value, or
/// [`Nanos::MAX`] if there is no such bound.
pub fn bound_latencies(verdict: &mut Verdict, last_doubt: impl Fn(ValueId) -> Nanos) {
    for (name, sample) in std::mem::take(&mut verdict.stable_latencies) {
        let upper_end = |latency: &Latency| match last_doubt(latency.value) {
            Nanos::MAX => Nanos::MAX,
            time => time.saturating_sub(latency.known).max(latency.nanos),
        };
        let mut upper_ends: Vec<Nanos> = sample.iter().map(upper_end).collect();
        upper_ends.sort_unstable();

        for (suffix, quantile) in ORDER_STATISTICS {
            let figure = select(&sample, quantile).nanos;
            let range = TimeRange::new(figure, select(&upper_ends, quantile));
            let metric = Metric::with_number(range, figure);
            verdict.metrics.set(format!("{name}.{suffix}"), metric);
        }
    }
}

/// Returns the `quantile` of a `sorted` sample that is not empty, as Maelstrom defines it.
fn select<T: Copy>(sorted: &[T], quantile: f64) -> T {
    let index = (sorted.len() as f64 * quantile) as usize;
    sorted[index.min(sorted.len() - 1)]
}

/// The state of one value across all nodes.
#[derive(Clone, Copy, Default)]
struct ValueState {
    /// The invocation time of the value's first add.
    first_invoked: Option<Nanos>,
    /// The earliest time at which the value was acknowledged.
    acknowledged: Option<Nanos>,
    /// The earliest time at which the value was acknowledged or read.
    known: Option<Nanos>,
    /// The last-invoked read that contains the value, and the last-invoked read that omits it.
    last_present: Option<Index>,
    last_absent: Option<Index>,
    duplicated: bool,
    /// `true` if the last read of some checked node omits the value.
    missed: bool,
}

impl ValueState {
    fn mark_known(&mut self, time: Nanos) {
        self.known = Some(self.known.map_or(time, |known| known.min(time)));
    }
}

/// Runs the analysis, ignoring the reads of nodes outside each value's audience.
pub(crate) fn analyze(
    history: &History,
    rules: &Rules,
    reads: &Reads,
    audiences: &Audiences,
) -> SetFull {
    let mut states = states_after_adds(history, rules);

    for node in 0..history.nodes.len() {
        NodeScan::new(states.len()).run(
            reads.for_node(history, node),
            |value| audiences.includes(value, node),
            history.nodes[node].checked,
            &mut states,
        );
    }

    let mut summary = SetFull::default();
    for (value, state) in (0..).zip(&states) {
        summary.add_value(history, value, state, audiences.class(value));
    }
    summary
}

/// Returns the state of each value as far as its adds determine it, without any read.
fn states_after_adds(history: &History, rules: &Rules) -> Vec<ValueState> {
    let mut states = vec![ValueState::default(); history.values.len()];
    for operation in &history.operations {
        if operation.f == rules.add
            && let Value::Interned(value) = operation.input
        {
            let state = &mut states[value as usize];
            state.first_invoked.get_or_insert(operation.invoked);
            if operation.outcome == Outcome::Ok {
                state.mark_known(operation.end_time());
                state.acknowledged = state.known;
            }
        }
    }
    states
}

/// A scan over the reads of one node. Each read has a *position*, and a value is present or absent
/// over contiguous ranges of positions.
struct NodeScan {
    /// The completion time of the read at each position.
    completed: Vec<Nanos>,
    /// The position and operation of each read that was invoked later than every read at a higher
    /// position. The first entry at or after a position is thus the last-invoked read from that
    /// position on.
    latest: Vec<(usize, Index)>,
    /// For each value, `true` if it is currently present.
    present: Vec<bool>,
    /// For each value, the position at which its current range started.
    since: Vec<u32>,
}

impl NodeScan {
    fn new(value_count: usize) -> NodeScan {
        NodeScan {
            completed: Vec::new(),
            latest: Vec::new(),
            present: vec![false; value_count],
            since: vec![0; value_count],
        }
    }

    /// Updates `states` with the reads of one node, which must be in completion order.
    fn run<'a>(
        mut self,
        reads: impl Iterator<Item = Read<'a>>,
        in_audience: impl Fn(ValueId) -> bool,
        is_checked: bool,
        states: &mut [ValueState],
    ) {
        for read in reads {
            for &value in read.diff.removed.iter().chain(&read.diff.added) {
                if in_audience(value) {
                    self.toggle(value, &mut states[value as usize]);
                }
            }
            for &value in &read.diff.repeated {
                states[value as usize].duplicated = true;
            }
            self.assign_position(&read);
        }

        // End the last range of every value.
        for (value, state) in (0..).zip(states) {
            if in_audience(value) {
                state.missed |= is_checked && !self.present[value as usize];
                self.toggle(value, state);
            }
        }
    }

    fn assign_position(&mut self, read: &Read) {
        while self
            .latest
            .last()
            .is_some_and(|&(_, other)| other < read.index)
        {
            self.latest.pop();
        }
        self.latest.push((self.completed.len(), read.index));
        self.completed.push(read.operation.end_time());
    }

    /// Ends the range of reads in which `value` was present or absent, records that range in
    /// `state`, and starts the opposite range.
    fn toggle(&mut self, value: ValueId, state: &mut ValueState) {
        let was_present = self.present[value as usize];
        let since = self.since[value as usize] as usize;
        self.present[value as usize] = !was_present;
        self.since[value as usize] = self.completed.len() as u32;

        let Some(add_invoked) = state.first_invoked else {
            return;
        };

        // Reads that completed before the add was invoked do not count for this value. On equal
        // timestamps the read came first, unless it returned the value.
        let earliest = if was_present {
            add_invoked
        } else {
            add_invoked + 1
        };
        let Some(start) = self.first_completed_from(since, earliest) else {
            return;
        };

        let last_invoked = Some(self.last_invoked_from(start));
        if was_present {
            state.mark_known(self.completed[start]);
            state.last_present = state.last_present.max(last_invoked);
        } else {
            state.last_absent = state.last_absent.max(last_invoked);
        }
    }

    /// Returns the read that was invoked last among those from position `start` on.
    fn last_invoked_from(&self, start: usize) -> Index {
        let entry = self
            .latest
            .partition_point(|&(position, _)| position < start);
        let (_, read) = self.latest[entry];
        read
    }

    /// Returns the first position at or after `since` whose read completed at or after `time`.
    fn first_completed_from(&self, since: usize, time: Nanos) -> Option<usize> {
        let range = &self.completed[since..];
        // Most ranges lie entirely on one side of `time`, and need no binary search.
        if *range.first()? >= time {
            return Some(since);
        }
        if *range.last()? < time {
            return None;
        }
        Some(since + range.partition_point(|&completed| completed < time))
    }
}

impl SetFull {
    /// Classifies a value as stable, lost or never read.
    fn add_value(
        &mut self,
        history: &History,
        value: ValueId,
        state: &ValueState,
        class: Option<&'static str>,
    ) {
        self.duplicated_count += usize::from(state.duplicated);

        // A value that no client tried to add is neither stable, lost nor never read.
        if state.first_invoked.is_none() {
            return;
        }
        self.attempt_count += 1;
        self.acknowledged_count += usize::from(state.acknowledged.is_some());

        let Some(known) = state.known else {
            // The value was neither acknowledged nor read.
            self.never_read_count += 1;
            return;
        };
        self.missed_count += usize::from(state.missed);

        let present_at = state
            .last_present
            .map(|read| history.operations[read.get()].invoked);
        let absent_at = state
            .last_absent
            .map(|read| history.operations[read.get()].invoked);

        // Operations are indexed in invocation order, and `None` is less than any index.
        if state.last_present > state.last_absent {
            let last_absent = state.last_absent.map(|read| StaleRead {
                value,
                read: read.get(),
                was_acknowledged: state.acknowledged == Some(known),
            });
            let latency = self.add_stable(value, known, absent_at, last_absent, class);
            if !state.missed {
                self.arrived_latencies.push((latency, class));
            }
        } else if absent_at.is_some_and(|time| known <= time) {
            self.lost_count += 1;
            self.lost_latencies.push(Latency {
                nanos: present_at.map_or(0, |time| time.saturating_sub(known)),
                value,
                known,
                stale_read: None,
            });
        } else {
            // No read was invoked after the value became known, so its absence proves nothing.
            self.never_read_count += 1;
        }
    }

    /// Counts a stable value, and returns its latency.
    fn add_stable(
        &mut self,
        value: ValueId,
        known: Nanos,
        absent_at: Option<Nanos>,
        last_absent: Option<StaleRead>,
        class: Option<&'static str>,
    ) -> Latency {
        self.stable_count += 1;
        // Maelstrom adds one nanosecond before truncating to milliseconds.
        if absent_at.is_some_and(|time| (time + 1).saturating_sub(known) >= MILLISECOND) {
            self.stale_count += 1;
        }

        let nanos = absent_at.map_or(0, |time| time.saturating_sub(known));
        let latency = Latency {
            nanos,
            value,
            known,
            stale_read: last_absent.filter(|_| nanos > 0),
        };
        self.stable_latencies.push(latency);
        if let Some(class) = class {
            self.stable_latencies_by_class
                .entry(class)
                .or_default()
                .push(latency);
        }
        latency
    }

    /// Returns the verdict that Maelstrom would give.
    pub(crate) fn validity(&self) -> Validity {
        if self.lost_count > 0 {
            Validity::Invalid
        } else if self.stable_count == 0 {
            Validity::Unknown
        } else {
            Validity::Valid
        }
    }

    /// Adds the results to the metrics of `verdict`, under `prefix`.
    pub(crate) fn write_metrics(self, prefix: &str, verdict: &mut Verdict) {
        let metrics = &mut verdict.metrics;
        let counts = [
            self.attempt_count,
            self.acknowledged_count,
            self.stable_count,
            self.never_read_count,
            self.stale_count,
            self.duplicated_count,
        ];
        for (name, count) in COUNTS.iter().zip(counts) {
            metrics.count(format!("{prefix}.{name}"), count);
        }

        let valid = format!("{prefix}.maelstrom.valid");
        match self.validity() {
            Validity::Valid => metrics.count(valid, 1),
            Validity::Invalid => metrics.count(valid, 0),
            Validity::Unknown => {}
        }

        let mut lost = self.lost_latencies;
        write_quantiles(verdict, &format!("{prefix}.lost-latency"), &mut lost);

        let name = format!("{prefix}.stable-latency");
        let mut samples = BTreeMap::from([(name.clone(), self.stable_latencies)]);
        for (class, sample) in self.stable_latencies_by_class {
            samples.insert(format!("{name}.{class}"), sample);
        }
        if self.missed_count > 0 {
            let name = format!("{prefix}.{ARRIVED_LATENCY}");
            for (latency, class) in self.arrived_latencies {
                samples.entry(name.clone()).or_default().push(latency);
                if let Some(class) = class {
                    samples
                        .entry(format!("{name}.{class}"))
                        .or_default()
                        .push(latency);
                }
            }
        }

        samples.retain(|_, sample| !sample.is_empty());
        for (name, sample) in &mut samples {
            write_quantiles(verdict, name, sample);
        }
        verdict.stable_latencies = samples;
    }
}

/// Sorts `sample`, and sets its quantiles unless it is empty.
fn write_quantiles(verdict: &mut Verdict, name: &str, sample: &mut [Latency]) {
    if sample.is_empty() {
        return;
    }

    sample.sort_by_key(|latency| latency.nanos);
    for (suffix, quantile) in ORDER_STATISTICS {
        let latency = select(sample, quantile);
        let name = format!("{name}.{suffix}");
        if let Some(read) = latency.stale_read {
            verdict.stale_reads.insert(name.clone(), read);
        }
        verdict.metrics.set(name, Metric::Duration(latency.nanos));
    }
}

/// Registers the metrics that [`SetFull::write_metrics`] sets.
pub(crate) fn register_metrics(catalog: &mut MetricCatalog, prefix: &str) {
    catalog.add_all(prefix, &COUNTS);
    catalog.add(format!("{prefix}.maelstrom.valid"));
    catalog.add(format!("{prefix}.read-gap"));
    for name in ["stable-latency", "lost-latency", ARRIVED_LATENCY] {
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
        add_quantiles(catalog, &format!("{prefix}.{ARRIVED_LATENCY}.{class}"));
    }
}

fn add_quantiles(catalog: &mut MetricCatalog, name: &str) {
    for (quantile, _) in ORDER_STATISTICS {
        catalog.add(format!("{name}.{quantile}"));
    }
}

#[cfg(test)]
mod tests;
