//! Restricts a plan to a smaller cluster.

use rustc_hash::FxHashSet;
use swelkie_network::{Endpoint, EndpointSet, Links};

use crate::action::Action;
use crate::cluster::{Participants, group_by_side};
use crate::dynamic::{Members, Reference};
use crate::plan::{Fault, NetworkPlan, PermanentFault, Plan, Schedule, ScheduledOperation};
use crate::reactive::{Reactive, Trigger};

impl Plan {
    /// Restricts a plan that was resolved for the cluster `from` to the cluster `to`.
    ///
    /// Endpoints are matched by name. Faults are omitted if they no longer affect anything, if they
    /// start at or after the time limit of `to`, or if they depend on a fault that is omitted.
    /// Operations are omitted if they are too late, or if their node is missing.
    #[must_use]
    pub fn restrict(&self, from: &Participants, to: &Participants) -> Plan {
        let restriction = Restriction {
            cluster: to,
            old_indices: to.names().map(|name| from.index_of(name)).collect(),
        };
        Plan {
            schedule: restriction.schedule(&self.schedule),
            network: restriction.network(&self.network),
            warnings: Vec::new(),
        }
    }
}

/// Translates the parts of a plan to a new cluster.
struct Restriction<'a> {
    /// The new cluster.
    cluster: &'a Participants,
    /// For each endpoint of the new cluster, its index in the old cluster.
    old_indices: Vec<Option<usize>>,
}

impl Restriction<'_> {
    /// Iterates over the `(new, old)` indices of the endpoints that are in both clusters.
    fn shared_endpoints(&self) -> impl Iterator<Item = (usize, usize)> {
        self.old_indices
            .iter()
            .enumerate()
            .filter_map(|(new, &old)| Some((new, old?)))
    }

    fn schedule(&self, schedule: &Schedule) -> Schedule {
        let faults = schedule.faults.iter().filter_map(|fault| self.fault(fault));
        let operations = schedule.operations.iter();
        let mut restricted = Schedule {
            faults: faults.collect(),
            operations: operations.filter_map(|each| self.operation(each)).collect(),
            operations_until: schedule
                .operations_until
                .filter(|&until| until < self.cluster.time_limit),
        };
        restricted.remove_orphans();
        restricted
    }

    fn operation(&self, operation: &ScheduledOperation) -> Option<ScheduledOperation> {
        if operation.at >= self.cluster.time_limit {
            return None;
        }
        Some(ScheduledOperation {
            node: *self.nodes(&[operation.node]).first()?,
            ..operation.clone()
        })
    }

    fn network(&self, network: &NetworkPlan) -> NetworkPlan {
        let mut permanent = Vec::new();
        for condition in &network.permanent {
            let links = self.links(&condition.links);
            if self.cluster.has_links(&links) {
                permanent.push(PermanentFault::new(
                    links,
                    condition.fault.clone(),
                    self.cluster,
                ));
            }
        }
        NetworkPlan {
            latency: network.latency,
            client_latency: network.client_latency,
            fifo: network.fifo,
            permanent,
        }
    }

    /// Returns `None` if the fault starts too late, has no targets left, or asks to add or remove a
    /// node that is gone.
    fn fault(&self, fault: &Fault) -> Option<Fault> {
        if fault.at >= self.cluster.time_limit {
            return None;
        }

        if let Some(request) = &fault.scope.request
            && request.unknown_subject(self.cluster).is_some()
        {
            return None;
        }

        let reactive = self.reactive(&fault.reactive)?;
        let action = match reactive.targets {
            // The action gets its targets only when the fault starts.
            Some(_) => fault.action.clone(),
            None => self.action(&fault.action)?,
        };
        Some(Fault::new(
            fault.name.clone(),
            fault.origin,
            fault.at,
            fault.duration,
            action,
            reactive,
            self.cluster,
        ))
    }

    /// Returns `None` if one of the sets that select the targets becomes empty.
    fn reactive(&self, reactive: &Reactive) -> Option<Reactive> {
        let mut restricted = reactive.clone();
        restricted.on = reactive.on.as_ref().map(|on| self.trigger(on));
        restricted.until = reactive.until.as_ref().map(|until| self.trigger(until));

        if let Some(targets) = &mut restricted.targets {
            *targets = targets.map(|members| self.members(members));
            if targets.sets().into_iter().any(Members::is_empty) {
                return None;
            }
        }
        Some(restricted)
    }

    fn trigger(&self, trigger: &Trigger) -> Trigger {
        Trigger {
            from: trigger.from.as_ref().map(|from| self.members(from)),
            to: trigger.to.as_ref().map(|to| self.members(to)),
            ..trigger.clone()
        }
    }

    fn members(&self, members: &Members) -> Members {
        let mut dynamic = members.dynamic.clone();
        for reference in &mut dynamic {
            if let Reference::Random { opposite, .. } = reference {
                *opposite = self.members(opposite);
            }
        }
        Members {
            fixed: self.set(&members.fixed),
            dynamic,
        }
    }

    /// Returns `None` if the action has no targets left.
    fn action(&self, action: &Action) -> Option<Action> {
        let mut restricted = action.clone();
        let has_targets = match &mut restricted {
            Action::Link { links, .. } => {
                *links = self.links(links);
                self.cluster.has_links(links)
            }
            Action::Operator { nodes, .. } if nodes.is_empty() => true,
            Action::Process { nodes, .. } | Action::Operator { nodes, .. } => {
                *nodes = self.nodes(nodes);
                !nodes.is_empty()
            }
        };
        has_targets.then_some(restricted)
    }

    /// Returns the new indices of those `nodes` that remain.
    fn nodes(&self, nodes: &[usize]) -> Vec<usize> {
        let targets: FxHashSet<usize> = nodes.iter().copied().collect();
        self.shared_endpoints()
            .filter(|(_, old)| targets.contains(old))
            .map(|(new, _)| new)
            .collect()
    }

    fn set(&self, set: &EndpointSet) -> EndpointSet {
        let mut restricted = self.cluster.empty_set();
        for (new, old) in self.shared_endpoints() {
            if set.contains(Endpoint(old as u32)) {
                restricted.insert(Endpoint(new as u32));
            }
        }
        if set.has_clients() {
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
            Links::Both(left, right) => Links::Both(self.set(left), self.set(right)),
            Links::Sides(sides) => Links::Sides(self.sides(sides)),
            Links::Grudge(grudge) => Links::Grudge(self.grudge(grudge)),
        }
    }

    fn sides(&self, sides: &[u16]) -> Vec<u16> {
        let mut restricted = vec![Links::NO_SIDE; self.cluster.named_count()];
        for (new, old) in self.shared_endpoints() {
            if let Some(&side) = sides.get(old) {
                restricted[new] = side;
            }
        }

        // Renumber the sides to close the gaps left by removed ones.
        for (number, members) in group_by_side(&restricted).into_iter().enumerate() {
            for endpoint in members {
                restricted[endpoint] = number as u16;
            }
        }
        restricted
    }

    fn grudge(&self, grudge: &[EndpointSet]) -> Vec<EndpointSet> {
        let mut restricted = vec![self.cluster.empty_set(); self.cluster.named_count()];
        for (new, old) in self.shared_endpoints() {
            if let Some(senders) = grudge.get(old) {
                restricted[new] = self.set(senders);
            }
        }
        restricted
    }
}
