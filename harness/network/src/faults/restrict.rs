//! Restricts a plan to a smaller cluster.

use rustc_hash::FxHashSet;

use super::resolve::has_links;
use super::{
    Action, Fault, Participants, PermanentFault, Plan, Schedule, Scope, describe, group_by_side,
};
use crate::{Endpoint, EndpointSet, Links};

impl Plan {
    /// Restricts a plan that was resolved for the cluster `from` to the cluster `to`.
    ///
    /// Endpoints are matched by name. Faults are omitted if they no longer affect anything, or if
    /// they start at or after the time limit of `to`.
    #[must_use]
    pub fn restrict(&self, from: &Participants, to: &Participants) -> Plan {
        let restriction = Restriction { from, to };
        let fault = |fault: &Fault| {
            let action = restriction.action(&fault.action)?;
            (fault.at < to.time_limit).then(|| Fault {
                summary: describe::action(&action, to),
                scope: Scope::new(&action, to),
                action,
                ..fault.clone()
            })
        };
        let permanent = |permanent: &PermanentFault| {
            let links = restriction.links(&permanent.links);
            has_links(&links, to).then(|| PermanentFault {
                summary: describe::link_fault(&permanent.fault, &links, to),
                links,
                fault: permanent.fault.clone(),
            })
        };
        let mut network = self.network.clone();
        network.permanent = network.permanent.iter().filter_map(permanent).collect();
        Plan {
            schedule: Schedule {
                faults: self.schedule.faults.iter().filter_map(fault).collect(),
            },
            network,
            warnings: Vec::new(),
        }
    }
}

struct Restriction<'a> {
    from: &'a Participants,
    to: &'a Participants,
}

impl Restriction<'_> {
    /// Returns, for each endpoint of the new cluster, its index in the old cluster.
    fn old_indices(&self) -> impl Iterator<Item = Option<usize>> {
        let names = self.to.nodes.iter().chain(&self.to.services);
        names.map(|name| self.from.index_of(name.as_str()))
    }

    fn action(&self, action: &Action) -> Option<Action> {
        match action {
            Action::Link { links, fault } => {
                let links = self.links(links);
                let fault = fault.clone();
                has_links(&links, self.to).then_some(Action::Link { links, fault })
            }
            Action::Process {
                nodes,
                fault,
                forever,
            } => {
                let targets: FxHashSet<usize> = nodes.iter().copied().collect();
                let nodes = self.old_indices().enumerate();
                let nodes = nodes.filter(|(_, old)| old.is_some_and(|old| targets.contains(&old)));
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
        let mut restricted = EndpointSet::empty(self.to.layout());
        for (new, old) in self.old_indices().enumerate() {
            if old.is_some_and(|old| set.contains(Endpoint(old as u32))) {
                restricted.insert(Endpoint(new as u32));
            }
        }
        if set.contains(Endpoint(u32::MAX)) {
            restricted.insert_clients();
        }
        restricted
    }

    fn links(&self, links: &Links) -> Links {
        match links {
            Links::Between { from, to } => Links::Between {
                from: self.set(from),
                to: self.set(to),
            },
            Links::Both(a, b) => Links::Both(self.set(a), self.set(b)),
            Links::Incident { targets, peers } => Links::Incident {
                targets: self.set(targets),
                peers: self.set(peers),
            },
            Links::Sides(sides) => {
                let side = |old: Option<usize>| old.and_then(|old| sides.get(old).copied());
                let sides = self
                    .old_indices()
                    .map(|old| side(old).unwrap_or(Links::NO_SIDE));
                let mut sides: Vec<u16> = sides.collect();
                // Renumber the sides to close the gaps left by removed ones.
                for (number, members) in group_by_side(&sides).into_iter().enumerate() {
                    members
                        .iter()
                        .for_each(|&endpoint| sides[endpoint] = number as u16);
                }
                Links::Sides(sides)
            }
            Links::Grudge(senders) => {
                let old_senders = |old: Option<usize>| old.and_then(|old| senders.get(old));
                let empty = EndpointSet::empty(self.to.layout());
                let senders = self.old_indices().map(old_senders);
                Links::Grudge(
                    senders
                        .map(|set| set.map_or(empty.clone(), |set| self.set(set)))
                        .collect(),
                )
            }
        }
    }
}
