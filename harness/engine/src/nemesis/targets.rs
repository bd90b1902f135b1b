//! Resolves the targets of faults that depend on the run, such as `busiest`, by tracking which
//! nodes send which messages.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use swelkie_faults::{Fault, Pattern, Reference, Schedule};
use swelkie_network::{Endpoint, EndpointSet};
use swelkie_protocol::Time;

use super::Nemesis;
use super::matching::Fields;
use super::triggers::Occurrence;

/// The period over which `busiest` counts messages.
const WINDOW: Duration = Duration::from_secs(1);

/// The state from which a schedule's *dynamic names* are resolved. Such a name, like `busiest`,
/// stands for different nodes at different times.
pub(super) struct Senders {
    /// The `last-sent` groups, by name.
    groups: BTreeMap<String, LastSentGroup>,
    /// `None` if the schedule does not use `busiest`.
    pub(super) activity: Option<RecentMessages>,
}

/// A `last-sent` group, whose member is the node that last sent a matching message.
struct LastSentGroup {
    pattern: Pattern,
    last_sender: Option<Endpoint>,
}

impl Senders {
    pub(super) fn new(schedule: &Schedule, nodes: usize) -> Senders {
        let mut groups = BTreeMap::new();
        let mut activity = None;

        let faults = schedule.faults.iter();
        for reference in faults.flat_map(|fault| fault.reactive.references()) {
            match reference {
                Reference::LastSent { group, pattern } => {
                    let state = LastSentGroup {
                        pattern: pattern.clone(),
                        last_sender: None,
                    };
                    groups.insert(group.clone(), state);
                }
                Reference::Busiest => activity = Some(RecentMessages::new(nodes)),
                Reference::Sender
                | Reference::Receiver
                | Reference::Victim
                | Reference::Fault(_)
                | Reference::Random { .. } => {}
            }
        }
        Senders { groups, activity }
    }

    pub(super) fn has_groups(&self) -> bool {
        !self.groups.is_empty()
    }

    /// Makes `node` the member of each group that its message matches.
    pub(super) fn update_groups(&mut self, node: Endpoint, fields: &Fields) {
        for group in self.groups.values_mut() {
            if fields.matches(&group.pattern) {
                group.last_sender = Some(node);
            }
        }
    }
}

/// The messages from nodes to nodes or adapters in the [`WINDOW`] that ends with the latest such message.
pub(super) struct RecentMessages {
    /// Oldest first.
    recent: VecDeque<Burst>,
    /// The totals of `recent`, by node.
    totals: Vec<u64>,
}

/// Consecutive messages from one node at one instant.
#[derive(Clone, Copy)]
struct Burst {
    time: Time,
    sender: Endpoint,
    count: u64,
}

impl RecentMessages {
    fn new(nodes: usize) -> RecentMessages {
        RecentMessages {
            recent: VecDeque::new(),
            totals: vec![0; nodes],
        }
    }

    /// Counts a message from `node` to another node or to an adapter.
    pub(super) fn record(&mut self, now: Time, node: Endpoint) {
        self.totals[node.index()] += 1;
        match self.recent.back_mut() {
            Some(last) if last.time == now && last.sender == node => last.count += 1,
            _ => self.recent.push_back(Burst {
                time: now,
                sender: node,
                count: 1,
            }),
        }

        while let Some(&oldest) = self.recent.front()
            && now - oldest.time > WINDOW
        {
            self.totals[oldest.sender.index()] -= oldest.count;
            self.recent.pop_front();
        }
    }

    /// Returns the node that sent the most messages in the window before `now` or, if that window
    /// is empty, in the window before the latest message. Ties go to the first node.
    fn busiest(&self, now: Time) -> Option<Endpoint> {
        let latest = self.recent.back()?.time;
        let end = if now - latest > WINDOW { latest } else { now };

        let mut totals = self.totals.clone();
        let bursts = self.recent.iter();
        for expired in bursts.take_while(|burst| end - burst.time > WINDOW) {
            totals[expired.sender.index()] -= expired.count;
        }

        let node = (0..totals.len()).min_by_key(|&node| Reverse(totals[node]))?;
        Some(Endpoint(node as u32))
    }
}

impl Nemesis {
    /// Returns the endpoints of a dynamic name in `fault`. `cause` is the event that started the
    /// fault.
    pub(super) fn lookup(
        &self,
        now: Time,
        fault: &Fault,
        reference: &Reference,
        cause: Option<Occurrence>,
    ) -> EndpointSet {
        let endpoint = match reference {
            Reference::Sender => cause.map(|cause| cause.sender),
            Reference::Receiver => cause.and_then(|cause| cause.receiver),
            Reference::Busiest => self
                .senders
                .activity
                .as_ref()
                .and_then(|activity| activity.busiest(now)),
            Reference::Victim => self.victim.map(|node| Endpoint(node as u32)),
            Reference::LastSent { group, .. } => self.senders.groups[group].last_sender,
            Reference::Fault(name) => match self.targets.get(name) {
                Some(targets) => return targets.clone(),
                None => None,
            },
            Reference::Random { keyword, opposite } => {
                let mut taken = opposite.fixed.clone();
                for name in &opposite.dynamic {
                    taken.insert_all(&self.lookup(now, fault, name, cause));
                }
                let seed = self.seed.child("random-side").child(&fault.name);
                return keyword.choose_opposite(&taken, &self.cluster, seed);
            }
        };

        let mut set = EndpointSet::empty(self.cluster.layout());
        if let Some(endpoint) = endpoint {
            set.insert(endpoint);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busiest_prefers_the_last_second() {
        let at = |millis: u64| Time(millis * 1_000_000);
        let mut activity = RecentMessages::new(3);
        assert_eq!(activity.busiest(at(0)), None);
        for (millis, node) in [
            (0, 0),
            (0, 0),
            (0, 0),
            (0, 0),
            (1100, 2),
            (1100, 2),
            (1100, 2),
        ] {
            activity.record(at(millis), Endpoint(node));
        }
        activity.record(at(1900), Endpoint(2));
        activity.record(at(2000), Endpoint(1));
        assert_eq!(activity.busiest(at(2000)), Some(Endpoint(2)));
        // One message each is a tie.
        assert_eq!(activity.busiest(at(2500)), Some(Endpoint(1)));
        // After a silence, the second before the latest message counts.
        assert_eq!(activity.busiest(at(9000)), Some(Endpoint(2)));
    }
}
