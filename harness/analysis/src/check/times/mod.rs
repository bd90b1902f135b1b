//! Measures how long the values took to spread, and how long the nodes took to catch up after each
//! fault.
//!
//! Such a time is a [`TimeRange`], unless the records prove it. `arrivals` bounds when each node got
//! each value, and `spread` and `catch_up` take their times from those bounds.

mod arrivals;
mod blame;
mod catch_up;
mod spread;

use std::collections::BTreeSet;

use swelkie_checkers::coverage::Role;
use swelkie_checkers::set::Presence;
use swelkie_checkers::{Metric, Nanos, Outcome, TimeRange, ValueId, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::Time;
use swelkie_store::report::RangeCause;

use super::Requirements;
use super::metrics::has_finished_recovery;
use crate::propagation::{AddedValues, Propagation};
use arrivals::Table;
use catch_up::{CatchUps, Wait};

pub(super) use blame::Blame;
pub(super) use spread::TimeToAll;

/// What [`measure`] has found besides the metrics.
#[derive(Default)]
pub(super) struct Times {
    /// The catch-up after each fault, by its index, if the workload spreads values.
    pub catch_ups: Vec<(usize, TimeRange)>,
    /// `true` if a node has refused a read of its values, or let it time out.
    pub has_unanswered_reads: bool,
    /// The values that reached all nodes.
    pub values: Vec<TimeToAll>,
    /// The reasons why the times of some values are ranges.
    pub range_causes: BTreeSet<RangeCause>,
}

/// Sets `time.recovery` and the times of the values in `found`.
pub(super) fn measure(
    run: &FinishedRun,
    requirements: &Requirements,
    propagation: Option<&Propagation>,
    blame: &Blame,
    found: &mut Verdict,
) -> Times {
    let mut catch_ups = CatchUps::new(run, blame);
    add_restarts(run, blame, &mut catch_ups);

    let has_values = !found.whereabouts.is_empty();
    let mut times = Times::default();
    if has_values {
        times = follow_values(run, requirements, propagation, blame, &mut catch_ups, found);
    }

    let longest = catch_ups
        .times()
        .map(|(_, time)| time)
        .reduce(TimeRange::max);
    let recovery = if has_values {
        // A run in which some node never caught up has no such time.
        longest.filter(|time| time.at_most.is_some() && has_finished_recovery(run))
    } else {
        // Other workloads show only in their final reads whether the nodes have caught up.
        time_until_final_reads(run).map(|time| longest.map_or(time, |restart| time.max(restart)))
    };
    if let Some(recovery) = recovery {
        found.metrics.set("time.recovery", Metric::within(recovery));
    }
    times
}

/// Adds the restarts to `catch_ups`. A restart lasts until the node has answered `init`, and for as
/// long as it then refuses or ignores every read while no fault is active.
fn add_restarts(run: &FinishedRun, blame: &Blame, catch_ups: &mut CatchUps) {
    let mut reads = vec![Vec::new(); run.nodes.len()];
    for read in &run.history.operations {
        let is_telling = read.outcome == Outcome::Ok || !blame.was_disturbed(read);
        if is_telling && run.workload.role(read) == Role::Read {
            reads[read.node].push(read);
        }
    }

    // A node that stays down for good has nothing to catch up with.
    for downtime in run.downtimes.iter().filter(|each| each.end < Time::MAX) {
        let mut up = TimeRange::exact(downtime.end.nanos());
        let reads = &reads[downtime.node];
        let later = &reads[reads.partition_point(|read| read.invoked < up.at_least)..];
        if let Some(served @ 1..) = later.iter().position(|read| read.outcome == Outcome::Ok) {
            up = TimeRange::new(later[served - 1].invoked, later[served].end_time());
        }
        catch_ups.add(Wait {
            node: downtime.node,
            since: downtime.start.nanos(),
            until: up,
            down: Nanos::MAX,
            is_certain: true,
        });
    }
}

/// Returns the time from the final heal until the final reads were correct for good.
fn time_until_final_reads(run: &FinishedRun) -> Option<TimeRange> {
    let healed = run.milestones.healed?.nanos();
    let recovered = run.milestones.recovered?.nanos();
    let behind = run.last_behind.map_or(healed, |time| time.nanos());
    Some(TimeRange::new(behind - healed, recovered - healed))
}

/// Adds the arrivals of all values to `catch_ups`, and sets the times of the values in `found`.
fn follow_values(
    run: &FinishedRun,
    requirements: &Requirements,
    propagation: Option<&Propagation>,
    blame: &Blame,
    catch_ups: &mut CatchUps,
    found: &mut Verdict,
) -> Times {
    let added = AddedValues::from_history(&run.history);

    let table = Table::build(
        run,
        requirements,
        blame,
        propagation,
        |node, incarnation, arrival_of| {
            if !run.history.nodes[node].checked {
                return;
            }
            for value in 0..run.history.values.len() as ValueId {
                if let Some(acked) = added.add_times(value).and_then(|add| add.acked)
                    && acked < incarnation.down
                    && found.whereabouts.get(value, node) != Presence::NotRequired
                {
                    let arrival = arrival_of(value);
                    catch_ups.add(Wait {
                        node,
                        since: acked.max(incarnation.since),
                        until: arrival.time,
                        down: incarnation.down,
                        is_certain: !arrival.may_have_kept,
                    });
                }
            }
        },
    );

    let (values, range_causes) = spread::measure(run, requirements, &table, &added, found);
    let of_faults = catch_ups.times();
    Times {
        catch_ups: Vec::from_iter(of_faults.filter_map(|(fault, time)| Some((fault?, time)))),
        has_unanswered_reads: table.has_unanswered_reads(),
        values,
        range_causes,
    }
}
