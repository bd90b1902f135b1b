//! Carries a plan over to another cluster, one with fewer nodes: who is gone is in no set.

use rustc_hash::FxHashSet;

use super::resolve::acts;
use super::{
    Action, Fault, Participants, PermanentFault, Plan, Schedule, Scope, describe, sides_of,
};
use crate::{Endpoint, EndpointSet, Links};

impl Plan {
    /// The same faults among those who are in `to` as well, by name, as far as they still do
    /// something and begin before its time is over.
    #[must_use]
    pub fn carried(&self, from: &Participants, to: &Participants) -> Plan {
        let carrier = Carrier { from, to };
        let fault = |fault: &Fault| {
            let action = carrier.action(&fault.action)?;
            (fault.at < to.time_limit).then(|| Fault {
                summary: describe::action(&action, to),
                scope: Scope::of(&action, to),
                action,
                ..fault.clone()
            })
        };
        let standing = |standing: &PermanentFault| {
            let links = carrier.links(&standing.links);
            acts(&links, to).then(|| PermanentFault {
                summary: describe::link_fault(&standing.fault, &links, to),
                links,
                fault: standing.fault.clone(),
            })
        };
        let mut network = self.network.clone();
        network.standing = network.standing.iter().filter_map(standing).collect();
        Plan {
            schedule: Schedule {
                faults: self.schedule.faults.iter().filter_map(fault).collect(),
            },
            network,
            warnings: Vec::new(),
        }
    }
}

struct Carrier<'a> {
    from: &'a Participants,
    to: &'a Participants,
}

impl Carrier<'_> {
    /// Who is called the same there: endpoints of the old cluster, in the order of the new one.
    fn ends(&self) -> impl Iterator<Item = Option<usize>> {
        let names = self.to.nodes.iter().chain(&self.to.services);
        names.map(|name| self.from.find(name.as_str()))
    }

    fn action(&self, action: &Action) -> Option<Action> {
        match action {
            Action::Link { links, fault } => {
                let links = self.links(links);
                let fault = fault.clone();
                acts(&links, self.to).then_some(Action::Link { links, fault })
            }
            Action::Process {
                nodes,
                fault,
                forever,
            } => {
                let hit: FxHashSet<usize> = nodes.iter().copied().collect();
                let nodes = self.ends().enumerate();
                let nodes = nodes.filter(|(_, old)| old.is_some_and(|old| hit.contains(&old)));
                let nodes: Vec<usize> = nodes.map(|(new, _)| new).collect();
                (!nodes.is_empty()).then_some(Action::Process {
                    nodes,
                    fault: *fault,
                    forever: *forever,
                })
            }
        }
    }

    fn set(&self, set: &EndpointSet) -> EndpointSet {
        let mut carried = EndpointSet::empty(self.to.layout());
        for (new, old) in self.ends().enumerate() {
            if old.is_some_and(|old| set.contains(Endpoint(old as u32))) {
                carried.insert(Endpoint(new as u32));
            }
        }
        if set.contains(Endpoint(u32::MAX)) {
            carried.insert_clients();
        }
        carried
    }

    fn links(&self, links: &Links) -> Links {
        match links {
            Links::Between { from, to } => Links::Between {
                from: self.set(from),
                to: self.set(to),
            },
            Links::Both(a, b) => Links::Both(self.set(a), self.set(b)),
            Links::Touching { these, others } => Links::Touching {
                these: self.set(these),
                others: self.set(others),
            },
            Links::Sides(sides) => {
                let side = |old: Option<usize>| old.and_then(|old| sides.get(old).copied());
                let sides = self.ends().map(|old| side(old).unwrap_or(Links::NO_SIDE));
                let mut sides: Vec<u16> = sides.collect();
                // Sides that are gone leave no gap in the numbers.
                for (number, members) in sides_of(&sides).into_iter().enumerate() {
                    members.iter().for_each(|&end| sides[end] = number as u16);
                }
                Links::Sides(sides)
            }
            Links::Deaf(senders) => {
                let deaf = |old: Option<usize>| old.and_then(|old| senders.get(old));
                let nobody = EndpointSet::empty(self.to.layout());
                let senders = self.ends().map(deaf);
                Links::Deaf(
                    senders
                        .map(|set| set.map_or(nobody.clone(), |set| self.set(set)))
                        .collect(),
                )
            }
        }
    }
}
