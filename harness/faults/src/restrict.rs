//! Restricts a plan to a smaller cluster.

use rustc_hash::FxHashSet;

use super::resolve::has_links;
use super::{
    Action, Fault, Members, Participants, PermanentFault, Plan, Reactive, Schedule, Trigger,
    describe, group_by_side,
};
use swelkie_network::{Endpoint, EndpointSet, Links};

impl Plan {
    /// Restricts a plan that was resolved for the cluster `from` to the cluster `to`.
    ///
    /// Endpoints are matched by name. Faults are omitted if they no longer affect anything, if they
    /// start at or after the time limit of `to`, or if they depend on a fault that is omitted.
    #[must_use]
    pub fn restrict(&self, from: &Participants, to: &Participants) -> Plan {
        let restriction = Restriction { from, to };
        let fault = |fault: &Fault| {
            let reactive = restriction.reactive(&fault.reactive)?;
            let action = match reactive.targets {
                Some(_) => fault.action.clone(),
                None => restriction.action(&fault.action)?,
            };
            let (name, timing) = (fault.name.clone(), (fault.at, fault.duration));
            (fault.at < to.time_limit).then(|| Fault::new(name, timing, action, reactive, to))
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
        let mut schedule = Schedule {
            faults: self.schedule.faults.iter().filter_map(fault).collect(),
        };
        schedule.remove_orphans();
        Plan {
            schedule,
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

    /// Returns `None` if one of the sets that select the targets becomes empty.
    fn reactive(&self, reactive: &Reactive) -> Option<Reactive> {
        let members = |members: &Members| Members {
            fixed: self.set(&members.fixed),
            dynamic: members.dynamic.clone(),
        };
        let trigger = |trigger: &Trigger| Trigger {
            from: trigger.from.as_ref().map(members),
            to: trigger.to.as_ref().map(members),
            ..trigger.clone()
        };
        let targets = reactive
            .targets
            .as_ref()
            .map(|targets| targets.map(members));
        if (targets.iter().flat_map(|targets| targets.sets())).any(Members::is_empty) {
            return None;
        }
        Some(Reactive {
            on: reactive.on.as_ref().map(trigger),
            until: reactive.until.as_ref().map(trigger),
            targets,
            ..reactive.clone()
        })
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
                wipe,
            } => {
                let targets: FxHashSet<usize> = nodes.iter().copied().collect();
                let nodes = self.old_indices().enumerate();
                let nodes = nodes.filter(|(_, old)| old.is_some_and(|old| targets.contains(&old)));
                let nodes: Vec<usize> = nodes.map(|(new, _)| new).collect();
                (!nodes.is_empty()).then_some(Action::Process {
                    nodes,
                    fault: *fault,
                    forever: *forever,
                    wipe: *wipe,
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
