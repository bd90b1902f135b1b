//! Bounds the time at which each node got each value.
//!
//! A value has arrived after the last read that lacked it, and before the first read that returned
//! it. If Swelkie could follow the value through the messages, its delivery narrows that range:
//!
//! ```text
//!   read lacks v          v is delivered          read has v
//!        ├──────────────────────┼──────────────────────┤
//! ```
//!
//! A node may forget its values when it goes down, so each of its *incarnations* has its own arrivals.

use swelkie_checkers::coverage::Role;
use swelkie_checkers::set::{Presence, Whereabouts};
use swelkie_checkers::{Nanos, Outcome, ReadDiff, TimeRange, Value, ValueId};
use swelkie_engine::FinishedRun;
use swelkie_faults::Change;

use super::Blur;
use super::blame::Blame;
use crate::propagation::{AddTimes, AddedValues, Propagation};

/// The longest time for which a node can go unread, after the load or during a slow read, without
/// that counting as a pause. It is a little more than two steps of a frequent recovery.
const MAX_UNREAD: Nanos = 250_000_000;

/// The arrival of a value at one incarnation of a node.
pub(super) struct Arrival {
    pub value: ValueId,
    pub add: AddTimes,
    pub node: usize,
    /// The time at which the previous incarnation went down, or 0 for the first one.
    pub since: Nanos,
    /// The time from which the node had the value, or at which it went down again without it.
    pub time: TimeRange,
    /// The reason why `time` is not exact, if it is not.
    pub blur: Blur,
    /// The end of the last read that the node left unanswered before it returned the value.
    pub unanswered: Option<Nanos>,
    /// `true` if the value was new to the node, and may have arrived while no client was reading, or
    /// while the node kept its client waiting.
    pub is_unobserved: bool,
}

/// A successful read.
struct Read<'a> {
    invoked: Nanos,
    completed: Nanos,
    diff: &'a ReadDiff,
    /// The end of the last read that the node has left unanswered since its previous success.
    unanswered: Option<Nanos>,
}

/// The life of one process of a node.
struct Incarnation {
    /// See [`Arrival::since`].
    since: Nanos,
    /// The time from which the node served clients.
    up: Nanos,
    /// The time at which the node went down, or [`Nanos::MAX`].
    down: Nanos,
}

/// What the reads show about one value in one incarnation.
#[derive(Clone, Copy)]
struct Sighting<'a> {
    /// The invocation of the incarnation's last read that lacked the value.
    lacked: Option<Nanos>,
    /// The read that then returned the value. It may be that of a later incarnation.
    returned: Option<&'a Read<'a>>,
    /// `true` if the node's last read before this incarnation lacked the value.
    is_new: bool,
}

/// The records from which arrivals are taken.
pub(super) struct Records<'a> {
    pub run: &'a FinishedRun,
    pub whereabouts: &'a Whereabouts,
    pub blame: &'a Blame,
    /// The analysis of the messages, if it can be relied on.
    pub messages: Option<&'a Propagation>,
    /// The time at which the clients stopped their regular reads.
    pub end_of_load: Nanos,
}

impl Records<'_> {
    /// Passes the arrivals of each incarnation of each checked node to `visit`.
    pub(super) fn for_each_incarnation(&self, mut visit: impl FnMut(&[Arrival])) {
        let history = &self.run.history;
        let added = AddedValues::from_history(history);
        let nodes = self
            .reads_by_node()
            .into_iter()
            .zip(self.incarnations_by_node());

        for (node, (reads, incarnations)) in nodes.enumerate() {
            if !history.nodes[node].checked {
                continue;
            }

            let mut is_present = vec![false; history.values.len()];
            let mut remaining = reads.as_slice();
            for incarnation in incarnations {
                let count = remaining
                    .iter()
                    .take_while(|read| read.invoked < incarnation.down)
                    .count();
                let (own, later) = remaining.split_at(count);
                remaining = later;

                let sightings = scan(own, later.first(), &mut is_present);
                visit(&self.arrivals(node, &incarnation, &sightings, &added));
            }
        }
    }

    /// Returns the successful reads of each node, in completion order.
    fn reads_by_node(&self) -> Vec<Vec<Read<'_>>> {
        let run = self.run;
        let mut reads: Vec<Vec<Read>> = run.nodes.iter().map(|_| Vec::new()).collect();
        let mut unanswered = vec![None; run.nodes.len()];
        for (index, operation) in run.history.completed() {
            if let Value::ReadDiff(diff) = &operation.output {
                reads[operation.node].push(Read {
                    invoked: operation.invoked,
                    completed: operation.end_time(),
                    diff,
                    unanswered: unanswered[operation.node].take(),
                });
            } else if operation.outcome != Outcome::Ok
                && run.workload.role(operation) == Role::Read
                && !self.blame.was_out_of_reach(index, operation)
            {
                unanswered[operation.node] = operation.completed;
            }
        }
        reads
    }

    fn incarnations_by_node(&self) -> Vec<Vec<Incarnation>> {
        let run = self.run;
        let mut all = Vec::new();
        for node in 0..run.nodes.len() {
            let joined = joining_time(run, node);
            all.push(vec![Incarnation {
                since: joined,
                up: joined,
                down: Nanos::MAX,
            }]);
        }

        for downtime in &run.downtimes {
            let (start, end) = (downtime.start.nanos(), downtime.end.nanos());
            let own = &mut all[downtime.node];
            // Skip the further downtime of a node that went down again while it was starting.
            let Some(current) = own.last_mut().filter(|current| current.up <= start) else {
                continue;
            };
            if end < Nanos::MAX {
                current.down = start;
                own.push(Incarnation {
                    since: start,
                    up: end,
                    down: Nanos::MAX,
                });
            }
        }
        all
    }

    /// Returns the arrival of each value that `node` must have.
    fn arrivals(
        &self,
        node: usize,
        incarnation: &Incarnation,
        sightings: &[Sighting],
        added: &AddedValues,
    ) -> Vec<Arrival> {
        let values = (0..).zip(sightings).filter_map(|(value, sighting)| {
            let add = added
                .add_times(value)
                .filter(|add| add.invoked < incarnation.down)?;
            let is_required = self.whereabouts.get(value, node) != Presence::NotRequired;
            is_required.then_some((value, *add, sighting))
        });

        let arrivals = values.map(|(value, add, sighting)| {
            let (low, high) = self.bounds(value, node, incarnation, sighting);
            let time = TimeRange::new(low.min(incarnation.down), high.min(incarnation.down));

            let unanswered = sighting.returned.and_then(|read| read.unanswered);
            let unread_since = self
                .end_of_load
                .max(sighting.lacked.unwrap_or(incarnation.up));
            let next_read = sighting
                .returned
                .map_or(incarnation.down, |read| read.invoked);
            let was_unread = next_read.saturating_sub(unread_since) > MAX_UNREAD;
            let was_slow = sighting
                .returned
                .is_some_and(|read| read.completed - read.invoked > MAX_UNREAD);
            let blur = if unanswered.is_some() || was_slow {
                Blur::Unanswered
            } else if was_unread || sighting.lacked >= Some(self.end_of_load) {
                Blur::AfterLoad
            } else {
                Blur::RareReads
            };

            Arrival {
                value,
                add,
                node,
                since: incarnation.since,
                time,
                blur,
                unanswered,
                is_unobserved: sighting.is_new
                    && (was_slow || (was_unread && time.upper() > self.end_of_load)),
            }
        });
        arrivals.collect()
    }

    /// Returns the first delivery of `value` to `incarnation` or to a later one, and whether an
    /// earlier one had the value delivered. Returns `None` if the messages do not tell.
    fn delivery(
        &self,
        value: ValueId,
        node: usize,
        incarnation: &Incarnation,
    ) -> Option<(Option<Nanos>, bool)> {
        let mut was_delivered_earlier = false;
        for time in self.messages?.deliveries(value, node) {
            if time > incarnation.since || incarnation.since == 0 {
                return Some((Some(time), was_delivered_earlier));
            }
            was_delivered_earlier = true;
        }
        Some((None, was_delivered_earlier))
    }

    /// Returns the earliest and the latest time at which `value` can have reached `incarnation`.
    fn bounds(
        &self,
        value: ValueId,
        node: usize,
        incarnation: &Incarnation,
        sighting: &Sighting,
    ) -> (Nanos, Nanos) {
        let mut low = sighting.lacked.unwrap_or(0).max(incarnation.up);
        let mut high = sighting.returned.map_or(Nanos::MAX, |read| read.completed);
        let Some((delivered, was_delivered_earlier)) = self.delivery(value, node, incarnation)
        else {
            return (low, high);
        };

        let may_be_on_disk = was_delivered_earlier && sighting.lacked.is_none();
        let held_since = match delivered.filter(|&time| time <= high) {
            Some(time) => {
                if !may_be_on_disk && !self.messages.is_some_and(Propagation::has_upper_bounds) {
                    low = low.max(time);
                }
                // The reads overrule a message that did not leave the value on the node.
                let is_lost = sighting.returned.is_none() && incarnation.down == Nanos::MAX;
                if is_lost || sighting.lacked > Some(time) {
                    return (low, high);
                }
                time.max(low)
            }
            // The node returned the value although no message had brought it back, so it kept it.
            None if may_be_on_disk && sighting.returned.is_some() => incarnation.up,
            None => return (low, high),
        };

        // A node that refuses to answer may have the message, but it does not serve the value.
        if sighting.returned.and_then(|read| read.unanswered) < Some(held_since) {
            high = high.min(held_since);
        }
        (low, high)
    }
}

/// Returns what the `reads` of one incarnation show about each value. `next` is the node's first
/// read after those. `is_present` has the contents of the node's previous read, and is updated.
fn scan<'a>(
    reads: &'a [Read<'a>],
    next: Option<&'a Read<'a>>,
    is_present: &mut [bool],
) -> Vec<Sighting<'a>> {
    let last_read = reads.last().map(|read| read.invoked);
    let unseen = |was_present: bool| Sighting {
        lacked: last_read,
        returned: None,
        is_new: !was_present,
    };
    let mut sightings: Vec<Sighting> = is_present.iter().map(|&each| unseen(each)).collect();

    // Without a read of its own, the next read tells what the incarnation may have left on disk.
    // That read belongs to a later incarnation, so it must not change `is_present` yet.
    if let Some(first) = reads.first().or(next) {
        let mut contents = is_present.to_vec();
        apply(first.diff, &mut contents);
        for (sighting, _) in sightings
            .iter_mut()
            .zip(contents)
            .filter(|&(_, is_in)| is_in)
        {
            sighting.lacked = None;
            sighting.returned = Some(first);
        }
    }

    let mut previous = None;
    for read in reads {
        apply(read.diff, is_present);
        for &value in &read.diff.added {
            let sighting = &mut sightings[value as usize];
            if sighting.returned.is_none() {
                sighting.lacked = previous;
                sighting.returned = Some(read);
            }
        }
        previous = previous.max(Some(read.invoked));
    }
    sightings
}

fn apply(diff: &ReadDiff, contents: &mut [bool]) {
    for &value in &diff.removed {
        contents[value as usize] = false;
    }
    for &value in &diff.added {
        contents[value as usize] = true;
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
