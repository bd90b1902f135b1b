//! Measures how long the values took to spread, from the [`Table`] of their arrivals.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::set::Presence;
use swelkie_checkers::{Metrics, Nanos, TimeRange, ValueId, Verdict, set_full};
use swelkie_engine::FinishedRun;
use swelkie_store::report::RangeCause;

use super::Requirements;
use super::arrivals::Table;
use crate::check::metrics::has_finished_recovery;
use crate::propagation::AddedValues;

/// The time that one value took to reach all nodes.
pub(in crate::check) struct TimeToAll {
    pub value: ValueId,
    pub time: TimeRange,
    /// The node that is known to have lacked the value for longest.
    pub slowest: usize,
}

/// The lower and the upper ends of some times.
#[derive(Default)]
struct Sample([Vec<Nanos>; 2]);

impl Sample {
    fn push(&mut self, time: TimeRange) {
        self.0[0].push(time.at_least);
        self.0[1].push(time.upper());
    }

    /// Returns the range of the time with this `rank`, where 1 is the shortest.
    fn select(&mut self, rank: usize) -> Option<TimeRange> {
        if !(1..=self.0[0].len()).contains(&rank) {
            return None;
        }
        let [lower, upper] = self.0.each_mut();
        let (_, &mut at_least, _) = lower.select_nth_unstable(rank - 1);
        let (_, &mut at_most, _) = upper.select_nth_unstable(rank - 1);
        Some(TimeRange::new(at_least, at_most))
    }

    fn set_metrics(self, name: &str, metrics: &mut Metrics) {
        let [lower, upper] = self.0;
        metrics.quantiles_between(name, lower, upper);
    }
}

/// Sets the times and `reached-all` under `<workload>.propagation`, and turns the stable latencies
/// of `found` into ranges. Returns the time of each value that reached all nodes, and the reasons
/// why any times are ranges.
///
/// The times count from the invocation of the add. A value has reached a node only if the checker
/// has found it present there.
pub(super) fn measure(
    run: &FinishedRun,
    requirements: &Requirements,
    table: &Table,
    added: &AddedValues,
    found: &mut Verdict,
) -> (Vec<TimeToAll>, BTreeSet<RangeCause>) {
    let value_count = run.history.values.len();
    let mut to_node = Sample::default();
    let mut to_ninety_percent = Sample::default();
    let mut to_all = Vec::new();
    let mut causes = BTreeSet::new();
    // For each value, the latest time at which a read might have lacked it.
    let mut last_doubts = vec![0; value_count];

    for value in 0..value_count as ValueId {
        let Some(add) = added.add_times(value) else {
            continue;
        };

        let mut own = Sample::default();
        let mut recipient_count: usize = 0;
        let mut slowest = (0, 0);
        for node in found.whereabouts.recipients(value) {
            let arrival = table.arrival(value, node);
            let (at_least, at_most) = (arrival.time.at_least, arrival.time.upper());
            recipient_count += 1;
            slowest = slowest.max((at_least, node));

            // The challenges' limits are set for Maelstrom's figure, which goes by the reads alone.
            // But a node must not improve that figure by leaving reads unanswered.
            let doubt = if requirements.has_maelstrom_timing {
                arrival.unanswered
            } else {
                at_most
            };
            last_doubts[value as usize] = doubt.max(last_doubts[value as usize]);

            if found.whereabouts.get(value, node) == Presence::Present {
                let time = TimeRange::new(
                    at_least.saturating_sub(add.invoked),
                    at_most.saturating_sub(add.invoked),
                );
                own.push(time);
                to_node.push(time);
                if !time.is_exact() {
                    causes.insert(arrival.cause);
                }
            }
        }

        if let Some(time) = own.select((recipient_count * 9).div_ceil(10)) {
            to_ninety_percent.push(time);
        }
        if let Some(time) = own.select(recipient_count) {
            to_all.push(TimeToAll {
                value,
                time,
                slowest: slowest.1,
            });
        }
    }
    set_full::bound_latencies(found, |value| last_doubts[value as usize]);

    // A run that ended early has timed only the values that happened to be quick.
    if !has_finished_recovery(run) {
        return (Vec::new(), causes);
    }

    let prefix = format!("{}.propagation", run.workload.name());
    let metrics = &mut found.metrics;
    metrics.count(format!("{prefix}.reached-all"), to_all.len());
    to_node.set_metrics(&format!("{prefix}.time-to-node"), metrics);
    to_ninety_percent.set_metrics(&format!("{prefix}.time-to-90%"), metrics);

    // The class `None` stands for all values.
    let audiences = run.workload.audiences();
    let mut by_class: BTreeMap<Option<&str>, Sample> = BTreeMap::new();
    for &TimeToAll { value, time, .. } in &to_all {
        by_class.entry(None).or_default().push(time);
        if let Some(class) = audiences.and_then(|audiences| audiences.class(value)) {
            by_class.entry(Some(class)).or_default().push(time);
        }
    }
    for (class, sample) in by_class {
        let suffix = class.map(|class| format!(".{class}")).unwrap_or_default();
        sample.set_metrics(&format!("{prefix}.time-to-all{suffix}"), metrics);
    }
    (to_all, causes)
}
