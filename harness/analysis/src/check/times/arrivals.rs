//! The table of the times at which each node got each value. Every time of a value comes from here.
//!
//! A value has arrived after the last read that lacked it, and before the next read that returned
//! it. If Swelkie could follow the value through the messages, its delivery makes that time exact:
//!
//! ```text
//!   read lacks v          v is delivered          read has v
//!        ├──────────────────────┼──────────────────────┤
//! ```
//!
//! A delivery is only the lower end if the reads show that the nodes apply messages late, or if the
//! node then refused a read. It is only the upper end if a field may be a digest.
//!
//! A node may forget its values when it goes down. Over the whole run, that changes an arrival only
//! if a read has shown the loss. A catch-up needs more, so each *incarnation* has its own arrivals too.

use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Nanos, Outcome, TimeRange, ValueId};
use swelkie_engine::FinishedRun;
use swelkie_faults::Change;

use super::blame::Blame;
use crate::propagation::reads::{Read, Sightings, reads_by_node};
use crate::propagation::{MAX_HANDLING_TIME, Propagation};

/// The arrival of a value at a node.
pub(super) struct Arrival {
    /// The time from which the node had the value.
    pub time: TimeRange,
    /// `true` if the node may instead have kept the value from an earlier incarnation.
    pub may_have_kept: bool,
    /// The end of the last read that the node left unanswered before it returned the value, or 0.
    pub unanswered: Nanos,
}

/// The life of one process of a node.
#[derive(Clone, Copy)]
pub(super) struct Incarnation {
    /// The time at which the previous incarnation went down, or at which the node joined.
    pub since: Nanos,
    /// The time from which the node served clients.
    up: Nanos,
    /// The time at which the node went down, or [`Nanos::MAX`].
    pub down: Nanos,
    /// The completion of the first read of this incarnation or of a later one, or [`Nanos::MAX`].
    first_read: Nanos,
}

/// The whole run, as if no node had ever restarted.
const WHOLE_RUN: Incarnation = Incarnation {
    since: 0,
    up: 0,
    down: Nanos::MAX,
    first_read: 0,
};

/// What the clients and the engine have recorded about one node.
struct Column<'a> {
    reads: Vec<Read<'a>>,
    sightings: Sightings,
    /// The ends of the reads that the node refused or let time out, in order.
    unanswered: Vec<Nanos>,
    incarnations: Vec<Incarnation>,
}

/// The records from which the arrivals of all values at all nodes follow.
pub(super) struct Table<'a> {
    columns: Vec<Column<'a>>,
    /// The analysis of the messages, if it has found their deliveries.
    messages: Option<&'a Propagation>,
    /// `true` if some value has appeared on a node later than its delivery explains.
    is_late: bool,
}

impl<'a> Table<'a> {
    /// Builds the table. On the way, passes each incarnation of each node to `visit`, together with
    /// a function that returns the arrival of a value at that incarnation.
    pub(super) fn build(
        run: &'a FinishedRun,
        blame: &Blame,
        propagation: Option<&'a Propagation>,
        mut visit: impl FnMut(usize, &Incarnation, &dyn Fn(ValueId) -> Arrival),
    ) -> Table<'a> {
        let mut table = Table {
            columns: columns(run, blame),
            messages: propagation.filter(|messages| messages.has_deliveries()),
            is_late: false,
        };
        table.is_late = (0..run.nodes.len()).any(|node| table.has_late_value(node));

        for node in 0..run.nodes.len() {
            let mut start = 0;
            for mut incarnation in table.columns[node].incarnations.clone() {
                let Column {
                    reads, sightings, ..
                } = &mut table.columns[node];
                let is_own = |read: &&Read| read.times.asked < incarnation.down;
                let end = start + reads[start..].iter().take_while(is_own).count();

                // Without a read of its own, the next read tells what the incarnation may have had.
                if let Some(first) = reads.get(start) {
                    incarnation.first_read = first.times.returned;
                    sightings.advance(&reads[..end.max(start + 1)]);
                }
                start = end;

                visit(node, &incarnation, &|value| {
                    table.arrival_at(value, node, &incarnation)
                });
            }
        }
        table
    }

    /// Returns the arrival of `value` at `node`. If a read shows that the node lost the value, this
    /// is its return.
    pub(super) fn arrival(&self, value: ValueId, node: usize) -> Arrival {
        self.arrival_at(value, node, &WHOLE_RUN)
    }

    /// Returns `true` if a node has refused a read, or let it time out.
    pub(super) fn has_unanswered_reads(&self) -> bool {
        self.columns.iter().any(|each| !each.unanswered.is_empty())
    }

    fn arrival_at(&self, value: ValueId, node: usize, incarnation: &Incarnation) -> Arrival {
        let column = &self.columns[node];
        let (lacked, returned) = column.sightings.bounds(value);
        let returned = returned.max(incarnation.first_read);
        // A read of another incarnation does not show that this one lacked the value.
        let has_lacked = (incarnation.since..incarnation.down).contains(&lacked);
        let lacked = if has_lacked { lacked } else { 0 };

        let unanswered = &column.unanswered;
        let count = unanswered.partition_point(|&end| end <= returned.min(incarnation.down));
        let mut arrival = Arrival {
            time: TimeRange::new(lacked.max(incarnation.up), returned),
            may_have_kept: false,
            unanswered: unanswered[..count].last().copied().unwrap_or(0),
        };
        let Some(messages) = self.messages else {
            return arrival;
        };

        let since = incarnation.since.max(column.incarnation_at(lacked).since);
        let first_delivery = messages.delivery(value, node, 0);
        let may_have_kept = !has_lacked && first_delivery.is_some_and(|time| time <= since);
        let delivered = match messages.delivery(value, node, since) {
            Some(time) if time <= returned => time,
            // The node returned the value although no message had brought it back, so it kept it.
            _ if may_have_kept && returned < Nanos::MAX && messages.has_all_deliveries() => {
                incarnation.up
            }
            _ => return arrival,
        };

        let mut at_least = arrival.time.at_least;
        if !messages.may_have_digests() {
            at_least = at_least.max(delivered);
            arrival.may_have_kept = may_have_kept;
        }

        // The reads overrule a message that did not leave the value on the node. A node that refuses
        // to answer may have the message, but it does not serve the value.
        let is_lost = returned.min(incarnation.down) == Nanos::MAX;
        let is_overruled =
            is_lost || lacked > delivered + MAX_HANDLING_TIME || arrival.unanswered > delivered;
        let at_most = if self.is_late || is_overruled {
            returned
        } else {
            delivered
        };
        arrival.time = TimeRange::new(at_least, at_most);
        arrival
    }

    /// Returns `true` if `node` has returned a value that it had still lacked well after its
    /// delivery, or that no message had brought back after a restart.
    fn has_late_value(&self, node: usize) -> bool {
        let Some(messages) = self.messages else {
            return false;
        };
        let column = &self.columns[node];
        column.reads.iter().any(|Read { times, diff }| {
            let since = column.incarnation_at(times.lacked).since;
            let in_time = times.lacked.saturating_sub(MAX_HANDLING_TIME)..=times.returned;
            diff.added.iter().any(|&value| {
                let delivered = messages.delivery(value, node, since);
                !delivered.is_some_and(|time| in_time.contains(&time))
            })
        })
    }
}

impl Column<'_> {
    /// Returns the incarnation that was running at `time`. The first one counts as the whole run.
    fn incarnation_at(&self, time: Nanos) -> &Incarnation {
        match self.incarnations.partition_point(|each| each.down <= time) {
            0 => &WHOLE_RUN,
            index => &self.incarnations[index],
        }
    }
}

fn columns<'a>(run: &'a FinishedRun, blame: &Blame) -> Vec<Column<'a>> {
    let mut columns = Vec::new();
    for (node, reads) in reads_by_node(&run.history).into_iter().enumerate() {
        let joined = joining_time(run, node);
        columns.push(Column {
            reads,
            sightings: Sightings::new(run.history.values.len()),
            unanswered: Vec::new(),
            incarnations: vec![Incarnation::new(joined, joined)],
        });
    }

    for (index, operation) in run.history.completed() {
        if operation.outcome != Outcome::Ok
            && run.workload.role(operation) == Role::Read
            && !blame.was_out_of_reach(index, operation)
        {
            let column = &mut columns[operation.node];
            column.unanswered.push(operation.end_time());
        }
    }

    for downtime in &run.downtimes {
        let (start, end) = (downtime.start.nanos(), downtime.end.nanos());
        let own = &mut columns[downtime.node].incarnations;
        // Skip the further downtime of a node that went down again while it was starting.
        if let Some(current) = own.last_mut().filter(|current| current.up <= start)
            && end < Nanos::MAX
        {
            current.down = start;
            own.push(Incarnation::new(start, end));
        }
    }
    columns
}

impl Incarnation {
    fn new(since: Nanos, up: Nanos) -> Incarnation {
        Incarnation {
            since,
            up,
            down: Nanos::MAX,
            first_read: Nanos::MAX,
        }
    }
}

/// Returns the time of the last request to add `node` to the cluster, or 0 if it was a founder.
fn joining_time(run: &FinishedRun, node: usize) -> Nanos {
    if run.membership.is_founder(node) {
        return 0;
    }
    let additions = run.faults.iter().filter(|fault| {
        fault.scope.request.as_ref().is_some_and(|request| {
            request.change() == Some(Change::Add)
                && request.subject() == Some(run.nodes[node].as_str())
        })
    });
    let latest = additions.filter_map(|fault| fault.start).max();
    latest.map_or(0, |time| time.nanos())
}
