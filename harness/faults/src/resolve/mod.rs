//! Resolves a schedule against a cluster and a seed. Names become endpoints, keywords become random
//! choices, and `every` and `[random]` expand to individual faults.
//!
//! Each fault draws from a random stream derived from its name, which is either user-defined or
//! generated like `kill-1`. Appending a fault, or inserting one of another kind, therefore does not
//! change the other faults. An explicit name keeps a fault's choices stable under any edit.
//!
//! | module | responsibility |
//! |---|---|
//! | `dependencies` | checks the references between faults |
//! | `expand` | turns a `[[fault]]` table into faults |
//! | `names`, `links` | resolve selectors that are known in advance |
//! | `references` | resolves triggers and dynamic selectors |
//! | `random` | generates random faults |
//! | `clocks` | checks that no clock can stop |

mod clocks;
mod dependencies;
mod expand;
mod links;
mod names;
mod operations;
mod random;
mod references;

use std::collections::BTreeMap;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_network::EndpointSet;
use swelkie_protocol::Seed;
use swelkie_protocol::diagnostic::Diagnostic;

use crate::cluster::Participants;
use crate::diagnostics::error_at;
use crate::dynamic::Reference;
use crate::entries::{Entries, FaultEntry, Group, NetworkSection, RandomFaults};
use crate::format::GroupValue;
use crate::kinds::FaultKind;
use crate::nemesis::RandomOptions;
use crate::plan::{
    Fault, MAX_FAULTS, NetworkPlan, PermanentFault, Plan, Schedule, ScheduledOperation,
};
use crate::spec::ScheduleSpec;

/// Resolves a schedule to a plan. The result is determined by the schedule, the cluster and the
/// seed.
///
/// # Errors
/// Returns the first error that depends on the cluster, such as an unknown name or overlapping
/// sides.
pub fn resolve(
    spec: &ScheduleSpec,
    cluster: &Participants,
    seed: Seed,
) -> Result<Plan, Diagnostic> {
    resolve_with(
        spec,
        &RandomOptions::default(),
        cluster,
        &BTreeMap::new(),
        seed,
    )
}

/// Resolves a schedule like [`resolve`], and adds the faults of `--nemesis`. The schedule can name
/// `roles`, which list the indices of their nodes, as it names its own groups.
///
/// # Errors
/// Returns the same errors as [`resolve`].
pub fn resolve_with(
    spec: &ScheduleSpec,
    options: &RandomOptions,
    cluster: &Participants,
    roles: &BTreeMap<String, Vec<usize>>,
    seed: Seed,
) -> Result<Plan, Diagnostic> {
    let mut resolver = Resolver::new(cluster);
    for (name, nodes) in roles {
        resolver
            .groups
            .insert(name.clone(), cluster.node_set(nodes));
    }

    let mut plan = resolver
        .resolve(spec.entries(), options, seed.child("faults"))
        .map_err(|error| spec.locate(error))?;
    plan.warnings = plan
        .warnings
        .into_iter()
        .map(|warning| spec.locate(warning))
        .collect();
    Ok(plan)
}

/// The state of the resolution of one schedule. The submodules add methods.
struct Resolver<'a> {
    cluster: &'a Participants,
    /// The groups whose members are known in advance.
    groups: BTreeMap<String, EndpointSet>,
    /// The names that are resolved during the run.
    references: BTreeMap<String, Reference>,
    /// The fault names that are taken.
    fault_names: FxHashSet<String>,
    /// The faults that have been resolved so far.
    faults: Vec<Fault>,
    warnings: Vec<Diagnostic>,
}

impl<'a> Resolver<'a> {
    fn new(cluster: &'a Participants) -> Resolver<'a> {
        Resolver {
            cluster,
            groups: BTreeMap::new(),
            references: BTreeMap::new(),
            fault_names: FxHashSet::default(),
            faults: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Builds the plan from the tables of a schedule and the faults of `--nemesis`.
    fn resolve(
        mut self,
        entries: &Entries,
        options: &RandomOptions,
        seed: Seed,
    ) -> Result<Plan, Diagnostic> {
        self.define_groups(&entries.groups)?;
        let network = self.resolve_network(&entries.network, seed.child("network"))?;

        // All faults are named before any is expanded, because a fault can refer to a later one.
        let names = self.define_faults(&entries.faults);
        let dependencies = self.check_dependencies(&entries.faults, &names)?;
        for (entry, name) in entries.faults.iter().zip(&names) {
            self.expand_entry(entry, name, &dependencies, seed.child(name))?;
            self.check_fault_count()?;
        }

        if let Some(section) = &entries.random {
            self.expand_random(section, options, seed);
        }
        self.expand_random(&RandomFaults::from(&options.nemesis), options, seed);

        self.check_fault_count()?;
        clocks::check(&self.faults, &entries.faults, &names, self.cluster)?;

        let operations = self.resolve_operations(&entries.operations)?;
        Ok(self.into_plan(network, operations, entries.operations_until))
    }

    fn check_fault_count(&self) -> Result<(), Diagnostic> {
        if self.faults.len() > MAX_FAULTS {
            let message = format!("the schedule has more than {MAX_FAULTS} faults");
            let help = "check the unit of `every` or `interval`";
            return Err(Diagnostic::error(message).with_help(help));
        }
        Ok(())
    }

    fn into_plan(
        mut self,
        network: NetworkPlan,
        operations: Vec<ScheduledOperation>,
        operations_until: Option<Duration>,
    ) -> Plan {
        // The sort is stable, so simultaneous faults start in file order.
        self.faults.sort_by_key(|fault| match fault.reactive.after {
            None => fault.at,
            Some(_) => Duration::MAX,
        });
        self.warnings
            .sort_by_key(|warning| warning.span().map(|span| span.start));

        Plan {
            schedule: Schedule {
                faults: self.faults,
                operations,
                operations_until: operations_until.filter(|&until| until < self.cluster.time_limit),
            },
            network,
            warnings: self.warnings,
        }
    }

    fn warn(&mut self, warning: Diagnostic) {
        self.warnings.push(warning);
    }

    /// Defines the names in `[groups]`, and then the built-in dynamic names.
    fn define_groups(&mut self, groups: &[Group]) -> Result<(), Diagnostic> {
        // Add the groups to `self.groups` only when all are resolved, so that a group can contain
        // roles, but not other groups.
        let mut resolved = BTreeMap::new();
        for group in groups {
            let name = group.name.get_ref();
            if self.cluster.index_of(name).is_some() || self.groups.contains_key(name) {
                let message = format!("group `{name}` has the name of a node, a role or a service");
                return Err(error_at(group.name.span(), message));
            }

            match &group.members {
                GroupValue::List(members) => {
                    resolved.insert(name.clone(), self.resolve_list(members)?);
                }
                GroupValue::Dynamic(table) => self.define(Reference::LastSent {
                    group: name.clone(),
                    pattern: table.last_sent.clone(),
                }),
            }
        }
        self.groups.extend(resolved);

        // `define` skips a name that is taken, so a group shadows a built-in of the same name.
        for reference in Reference::BUILT_IN {
            self.define(reference);
        }
        Ok(())
    }

    /// Resolves `[network]` and `[[network.link]]` to permanent faults, with those of `[network]`
    /// first.
    fn resolve_network(
        &mut self,
        network: &NetworkSection,
        seed: Seed,
    ) -> Result<NetworkPlan, Diagnostic> {
        let mut permanent = Vec::new();
        for fault in &network.all_links {
            let links = self.cluster.between_nodes();
            permanent.push(PermanentFault::new(links, fault.clone(), self.cluster));
        }

        for (index, section) in network.links.iter().enumerate() {
            let mut rng = seed.fork(&format!("link-{}", index + 1));
            let links = self.resolve_links(None, &section.selection, &mut rng)?;
            self.warn_if_no_links(&links, section.span.clone());
            for fault in &section.faults {
                permanent.push(PermanentFault::new(
                    links.clone(),
                    fault.clone(),
                    self.cluster,
                ));
            }
        }

        Ok(NetworkPlan {
            latency: network.latency,
            client_latency: network.client_latency,
            fifo: network.fifo,
            permanent,
        })
    }

    /// Returns the name of each `[[fault]]` table, and lets other faults refer to it by that name.
    fn define_faults(&mut self, entries: &[FaultEntry]) -> Vec<String> {
        // Reserve the explicit names first, so that a generated name cannot take one that a later
        // table uses.
        for name in entries.iter().filter_map(|entry| entry.name.as_ref()) {
            self.fault_names.insert(name.get_ref().clone());
        }

        let mut last_numbers: FxHashMap<FaultKind, usize> = FxHashMap::default();
        let mut names = Vec::new();
        for entry in entries {
            let kind = *entry.kind.get_ref();
            let name = match &entry.name {
                Some(name) => name.get_ref().clone(),
                None => self.next_name(&format!("{kind}-"), last_numbers.entry(kind).or_default()),
            };
            self.define(Reference::Fault(name.clone()));
            names.push(name);
        }
        names
    }

    /// Reserves and returns the next unused name with this prefix, such as `kill-1` or `kill-2`.
    ///
    /// The search starts after `last_number`, which is then set to the number in the name.
    fn next_name(&mut self, prefix: &str, last_number: &mut usize) -> String {
        loop {
            *last_number += 1;
            let name = format!("{prefix}{last_number}");
            if self.fault_names.insert(name.clone()) {
                return name;
            }
        }
    }
}
