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
//! Each [`RangeCause`] makes the first delivery only the lower end of the time.
//!
//! A node may forget its values when it goes down. Over the whole run, that changes an arrival only
//! if a read has shown the loss. A catch-up needs more, so each *incarnation* has its own arrivals too.

use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Nanos, Outcome, TimeRange, ValueId};
use swelkie_engine::FinishedRun;
use swelkie_faults::Change;
use swelkie_protocol::Time;
use swelkie_store::report::RangeCause;

use super::Requirements;
use super::blame::Blame;
use crate::propagation::reads::{Read, Sightings, reads_by_node};
use crate::propagation::{MAX_HANDLING_TIME, Propagation, Window};

/// The number of syncs that a message may take, because a node may sync each value of a batch.
const MAX_SYNCS: u32 = 50;

/// The arrival of a value at a node.
pub(super) struct Arrival {
    /// The time from which the node had the value.
    pub time: TimeRange,
    /// The reason why the time is a range, if it is one.
    pub cause: RangeCause,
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
    /// The time that the node may need to store the values of a message.
    storing_time: Nanos,
}

/// The way in which the reads fit the messages, from best to worst.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    InTime,
    /// A node still lacked a value well after its delivery.
    Late,
    /// A node got a value, or got it back, although no message had brought it. Other values may then
    /// have come before their messages too.
    Unseen,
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
        requirements: &Requirements,
        blame: &Blame,
        propagation: Option<&'a Propagation>,
        mut visit: impl FnMut(usize, &Incarnation, &dyn Fn(ValueId) -> Arrival),
    ) -> Table<'a> {
        let mut table = Table {
            columns: columns(run, requirements, blame),
            messages: propagation.filter(|messages| messages.has_deliveries()),
            is_late: false,
        };
        match (0..run.nodes.len()).map(|node| table.fit(node)).max() {
            Some(Fit::Late) => table.is_late = true,
            Some(Fit::Unseen) => table.messages = None,
            Some(Fit::InTime) | None => {}
        }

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
            cause: RangeCause::Unfollowed,
            may_have_kept: false,
            unanswered: unanswered[..count].last().copied().unwrap_or(0),
        };
        let Some(messages) = self.messages else {
            return arrival;
        };

        let since = incarnation.since.max(column.incarnation_at(lacked).since);
        let windows = messages.windows(value, node);
        let (earlier, own) =
            windows.split_at(windows.partition_point(|each| !each.is_after(since)));
        let may_have_kept = !has_lacked && !earlier.is_empty();
        let (first, last) = match column.bound(own, returned, messages) {
            Some(bounds) => bounds,
            // The node returned the value although no message had brought it back, so it kept it.
            None if may_have_kept && returned < Nanos::MAX && messages.has_all_deliveries() => {
                (incarnation.up, incarnation.up)
            }
            None => return arrival,
        };

        // The reads overrule a message that did not leave the value on the node. A node that refuses
        // to answer may have the message, but it does not serve the value.
        let is_lost = returned.min(incarnation.down) == Nanos::MAX;
        let (at_most, cause) = if arrival.unanswered > last {
            (returned, RangeCause::UnansweredRead)
        } else if self.is_late || is_lost || lacked > last.saturating_add(MAX_HANDLING_TIME) {
            (returned, RangeCause::Late)
        } else if own.first().is_some_and(|first| column.is_cut_short(first)) {
            (last, RangeCause::Restart)
        } else {
            (last, RangeCause::Digest)
        };
        arrival.time = TimeRange::new(arrival.time.at_least.max(first), at_most);
        arrival.cause = cause;
        arrival.may_have_kept = may_have_kept;
        arrival
    }

    /// Returns the worst way in which a value that `node` has returned fits the messages.
    fn fit(&self, node: usize) -> Fit {
        let Some(messages) = self.messages else {
            return Fit::Unseen;
        };
        let column = &self.columns[node];

        let mut fit = Fit::InTime;
        for Read { times, diff } in &column.reads {
            let since = column.incarnation_at(times.lacked).since;
            for &value in &diff.added {
                let windows = messages.windows(value, node);
                let own = &windows[windows.partition_point(|each| !each.is_after(since))..];
                match column.bound(own, times.returned, messages) {
                    None => return Fit::Unseen,
                    Some((_, last)) if last + MAX_HANDLING_TIME < times.lacked => fit = Fit::Late,
                    Some(_) => {}
                }
            }
        }
        fit
    }
}

impl Column<'_> {
    /// Returns the earliest and the latest time at which one of the `windows` can have brought a value
    /// that the node `returned` at that time. Returns `None` if they all came later.
    fn bound(
        &self,
        windows: &[Window],
        returned: Nanos,
        messages: &Propagation,
    ) -> Option<(Nanos, Nanos)> {
        let windows = &windows[..windows.partition_point(|each| each.first <= returned)];
        let (oldest, newest) = (windows.first()?, windows.last()?);

        let firm = windows
            .iter()
            .find(|each| each.is_proven && !self.is_cut_short(each));
        let last = match firm {
            Some(window) => window.last,
            // Nothing else can have brought the value, so one of these windows did.
            None if returned < Nanos::MAX && messages.has_all_deliveries() => newest.last,
            None => returned,
        };
        Some((oldest.first, last.min(returned)))
    }

    /// Returns `true` if the node went down so soon after `window` that it may not have handled it.
    fn is_cut_short(&self, window: &Window) -> bool {
        let own = self
            .incarnations
            .partition_point(|each| window.is_after(each.down));
        self.incarnations[own].down.saturating_sub(window.last) <= self.storing_time
    }

    /// Returns the incarnation that was running at `time`. The first one counts as the whole run.
    fn incarnation_at(&self, time: Nanos) -> &Incarnation {
        match self.incarnations.partition_point(|each| each.down <= time) {
            0 => &WHOLE_RUN,
            index => &self.incarnations[index],
        }
    }
}

fn columns<'a>(
    run: &'a FinishedRun,
    requirements: &Requirements,
    blame: &Blame,
) -> Vec<Column<'a>> {
    let syncs = Time::ZERO + requirements.disk_latency.saturating_mul(MAX_SYNCS);
    let mut columns = Vec::new();
    for (node, reads) in reads_by_node(&run.history).into_iter().enumerate() {
        let joined = joining_time(run, node);
        columns.push(Column {
            reads,
            sightings: Sightings::new(run.history.values.len()),
            unanswered: Vec::new(),
            storing_time: MAX_HANDLING_TIME.max(syncs.nanos()),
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
