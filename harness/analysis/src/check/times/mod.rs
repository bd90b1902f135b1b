//! Measures the times that only the clients' reads and the deliveries of values reveal: the catch-up
//! after each fault, `time.recovery`, and the upper ends of the stable latencies.
//!
//! Such a time is a [`TimeRange`]. `arrivals` bounds when each node got each value, and the other
//! times follow from those bounds.

mod arrivals;
mod blame;
mod catch_up;

use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Metric, Nanos, Outcome, TimeRange, Verdict, set_full};
use swelkie_engine::FinishedRun;
use swelkie_protocol::Time;

use super::Requirements;
use super::metrics::has_finished_recovery;
use crate::propagation::Propagation;
use arrivals::{Arrival, Records};
use catch_up::CatchUps;

pub(super) use blame::Blame;

/// The reason why a time is known only as a range.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Blur {
    /// The clients read too rarely before the time limit.
    RareReads,
    /// The clients did not read, or read too rarely, after the time limit.
    #[default]
    AfterLoad,
    /// A node answered reads late or not at all.
    Unanswered,
}

/// What [`measure`] has found besides the metrics.
#[derive(Default)]
pub(super) struct Times {
    /// The catch-up after each fault, by its index, if the workload spreads values.
    pub catch_ups: Vec<(usize, TimeRange)>,
    /// The reason for the upper end of `time.recovery`.
    pub recovery_blur: Blur,
    /// The reason for the widest range of a stable latency, apart from the gap between reads.
    pub latency_blur: Blur,
}

/// Sets `time.recovery` in `found`, and turns its stable latencies into ranges.
pub(super) fn measure(
    run: &FinishedRun,
    requirements: &Requirements,
    propagation: Option<&Propagation>,
    blame: &Blame,
    found: &mut Verdict,
) -> Times {
    let mut catch_ups = CatchUps::new(run);
    add_restarts(run, blame, &mut catch_ups);

    let mut times = Times::default();
    let recovery = if found.whereabouts.is_empty() {
        // Other workloads show only in their final reads whether the nodes have caught up.
        time_until_final_reads(run).map(|time| {
            catch_ups
                .longest()
                .map_or(time, |restart| time.max(restart))
        })
    } else {
        times = follow_values(run, requirements, propagation, blame, &mut catch_ups, found);
        // A run in which some node never caught up has no such time.
        catch_ups
            .longest()
            .filter(|time| time.at_most.is_some() && has_finished_recovery(run))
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
        if run.workload.role(read) == Role::Read && blame.is_own_doing(read) {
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
        catch_ups.add(downtime.node, downtime.start.nanos(), up);
    }
}

/// Returns the time from the final heal until the final reads were correct for good.
fn time_until_final_reads(run: &FinishedRun) -> Option<TimeRange> {
    let healed = run.milestones.healed?.nanos();
    let recovered = run.milestones.recovered?.nanos();
    let behind = run.last_behind.map_or(healed, |time| time.nanos());
    Some(TimeRange::new(behind - healed, recovered - healed))
}

/// Adds the arrivals of all values to `catch_ups`, and bounds the stable latencies in `found`.
fn follow_values(
    run: &FinishedRun,
    requirements: &Requirements,
    propagation: Option<&Propagation>,
    blame: &Blame,
    catch_ups: &mut CatchUps,
    found: &mut Verdict,
) -> Times {
    // Only reads confirm that a node serves what was delivered to it, so each node needs a client.
    let has_reads = !requirements.has_node_without_client;
    let records = Records {
        run,
        whereabouts: &found.whereabouts,
        blame,
        messages: propagation.filter(|paths| has_reads && paths.has_reliable_deliveries()),
        end_of_load: run.load_period().map_or(0, |period| period.end.nanos()),
    };

    let mut longest_recovery = (0, Blur::default());
    let mut longest_doubt = (0, Blur::default());
    let mut last_doubts = vec![0; run.history.values.len()];
    records.for_each_incarnation(|arrivals| {
        for arrival in arrivals {
            if let Some(acked) = arrival.add.acked {
                let at_most = catch_ups.add(arrival.node, acked.max(arrival.since), arrival.time);
                longest_recovery = longest_recovery.max((at_most, arrival.blur));
            }

            let doubt = last_doubt(run, blame, arrival);
            longest_doubt =
                longest_doubt.max((doubt.saturating_sub(arrival.add.invoked), arrival.blur));
            let latest = &mut last_doubts[arrival.value as usize];
            *latest = doubt.max(*latest);
        }
    });

    let gap = match set_full::read_gap(run.workload.name(), &found.metrics) {
        Some(gap) if has_reads => gap,
        _ => Nanos::MAX,
    };
    set_full::bound_latencies(found, gap, |value| last_doubts[value as usize]);

    Times {
        catch_ups: catch_ups.of_faults().collect(),
        recovery_blur: longest_recovery.1,
        latency_blur: longest_doubt.1,
    }
}

/// Returns the latest time at which the node may have lacked the value of `arrival` without a read
/// showing it, or 0 if the reads were as they are in Maelstrom.
///
/// Maelstrom stops reading at the time limit too. Without faults, the values before that moment
/// show what its last ones would, so the challenges' limits are set for such a measurement.
fn last_doubt(run: &FinishedRun, blame: &Blame, arrival: &Arrival) -> Nanos {
    let latest = arrival.time.upper();
    let may_be_delayed =
        run.operations_until.is_some() || blame.was_disturbed(arrival.add.invoked, latest);
    let unobserved = (arrival.is_unobserved && may_be_delayed).then_some(latest);
    unobserved.max(arrival.unanswered).unwrap_or(0)
}
