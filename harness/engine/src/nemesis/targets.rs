//! Tracks who sends what, in order to resolve dynamic names such as `busiest`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use swelkie_faults::{Pattern, Reference, Schedule};
use swelkie_network::{Endpoint, EndpointSet};
use swelkie_protocol::Time;

use super::Nemesis;
use super::matching::Fields;
use super::triggers::Occurrence;

/// The period over which `busiest` counts messages.
const WINDOW: Duration = Duration::from_secs(1);

/// The state behind the dynamic names that a schedule uses.
pub(super) struct Senders {
    /// The pattern and the latest sender of each `last-sent` group, by name.
    pub(super) groups: BTreeMap<String, (Pattern, Option<Endpoint>)>,
    /// `None` if the schedule does not use `busiest`.
    pub(super) activity: Option<Activity>,
}

impl Senders {
    pub(super) fn new(schedule: &Schedule, nodes: usize) -> Senders {
        let (mut groups, mut activity) = (BTreeMap::new(), None);
        for reference in (schedule.faults.iter()).flat_map(|fault| fault.reactive.references()) {
            match reference {
                Reference::LastSent { group, pattern } => {
                    groups.insert(group.clone(), (pattern.clone(), None));
                }
                Reference::Busiest => activity = Some(Activity::new(nodes)),
                Reference::Sender | Reference::Receiver | Reference::Fault(_) => {}
            }
        }
        Senders { groups, activity }
    }

    /// Makes `node` the member of each group that its message matches.
    pub(super) fn update_groups(&mut self, node: Endpoint, fields: &Fields) {
        for (pattern, sender) in self.groups.values_mut() {
            if fields.matches(pattern) {
                *sender = Some(node);
            }
        }
    }
}

/// The messages between nodes in the [`WINDOW`] that ends with the latest such message.
pub(super) struct Activity {
    /// Runs of `(time, sender, number of messages)`, oldest first.
    recent: VecDeque<(Time, Endpoint, u64)>,
    /// The totals of `recent`, by node.
    totals: Vec<u64>,
}

impl Activity {
    fn new(nodes: usize) -> Activity {
        Activity {
            recent: VecDeque::new(),
            totals: vec![0; nodes],
        }
    }

    /// Counts a message from `node` to another node.
    pub(super) fn record(&mut self, now: Time, node: Endpoint) {
        self.totals[node.index()] += 1;
        match self.recent.back_mut() {
            Some((time, sender, count)) if (*time, *sender) == (now, node) => *count += 1,
            _ => self.recent.push_back((now, node, 1)),
        }
        while let Some(&(time, sender, count)) = self.recent.front()
            && now - time > WINDOW
        {
            self.totals[sender.index()] -= count;
            self.recent.pop_front();
        }
    }

    /// Returns the node that sent the most messages in the window before `now` or, if that window
    /// is empty, in the window before the latest message. Ties go to the first node.
    fn busiest(&self, now: Time) -> Option<Endpoint> {
        let &(latest, ..) = self.recent.back()?;
        let end = if now - latest > WINDOW { latest } else { now };
        let mut totals = self.totals.clone();
        for (_, sender, count) in self.recent.iter().take_while(|run| end - run.0 > WINDOW) {
            totals[sender.index()] -= count;
        }
        let node = (0..totals.len()).min_by_key(|&node| Reverse(totals[node]))?;
        Some(Endpoint(node as u32))
    }
}

impl Nemesis {
    /// Returns the endpoints of a dynamic name. `cause` is the event that started the fault.
    pub(super) fn lookup(
        &self,
        now: Time,
        reference: &Reference,
        cause: Option<Occurrence>,
    ) -> EndpointSet {
        let endpoint = match reference {
            Reference::Sender => cause.map(|cause| cause.sender),
            Reference::Receiver => cause.and_then(|cause| cause.receiver),
            Reference::Busiest => (self.senders.activity.as_ref()).and_then(|a| a.busiest(now)),
            Reference::LastSent { group, .. } => self.senders.groups[group].1,
            Reference::Fault(name) => match self.targets.get(name) {
                Some(targets) => return targets.clone(),
                None => None,
            },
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
        let mut activity = Activity::new(3);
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
