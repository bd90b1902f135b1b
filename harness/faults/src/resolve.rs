//! Resolves a schedule file against a cluster and a seed. Names become endpoints, keywords become
//! random choices, and `every` and `[random]` expand to individual faults.
//!
//! Each fault draws from a random stream derived from its name, which is either user-defined or
//! generated like `kill-1`. Appending a fault, or inserting one of another kind, therefore does not
//! change the other faults. An explicit name keeps a fault's choices stable under any edit.

use std::collections::BTreeMap;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::diagnostic::{Diagnostic, Span};
use swelkie_protocol::text::list;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Rng, Seed};

use super::diagnostics::{error_at, warning_at};
use super::dynamic::Reference;
use super::entries::{Entries, FaultEntry, RandomFaults, Selection};
use super::format::{GroupValue, NameList, Spanned};
use super::kinds::{FaultEffect, FaultKind};
use super::links::between_nodes;
use super::nemesis::RandomOptions;
use super::references::Dependencies;
use super::spec::ScheduleSpec;
use super::{
    Action, Fault, NetworkPlan, Participants, PermanentFault, Plan, Schedule, describe, drift,
    random,
};
use swelkie_network::{Endpoint, EndpointSet, LinkFault, Links};

/// The maximum number of faults in a schedule. Exceeding it usually indicates a wrong unit.
pub(crate) const MAX_FAULTS: usize = 100_000;

/// Resolves a schedule to a plan. The result is determined by the schedule, the cluster and the seed.
///
/// # Errors
/// Returns the first error that depends on the cluster, such as an unknown name or overlapping
/// sides.
pub fn resolve(
    spec: &ScheduleSpec,
    cluster: &Participants,
    seed: Seed,
) -> Result<Plan, Diagnostic> {
    resolve_with(spec, &RandomOptions::default(), cluster, seed)
}

/// Resolves a schedule like [`resolve`], and adds the faults of `--nemesis`.
///
/// # Errors
/// Returns the same errors as [`resolve`].
pub fn resolve_with(
    spec: &ScheduleSpec,
    options: &RandomOptions,
    cluster: &Participants,
    seed: Seed,
) -> Result<Plan, Diagnostic> {
    let mut plan = resolve_entries(spec.entries(), options, cluster, seed)
        .map_err(|error| spec.locate(error))?;
    let warnings = plan.warnings.into_iter();
    plan.warnings = warnings.map(|warning| spec.locate(warning)).collect();
    Ok(plan)
}

fn resolve_entries(
    file: &Entries,
    options: &RandomOptions,
    cluster: &Participants,
    seed: Seed,
) -> Result<Plan, Diagnostic> {
    let seed = seed.child("faults");
    let mut resolver = Resolver::new(cluster);
    resolver.resolve_groups(file)?;
    let network = resolver.resolve_network(file, seed.child("network"))?;
    let mut faults = Vec::new();
    let mut names: FxHashSet<String> = FxHashSet::default();
    names.extend(
        file.faults
            .iter()
            .filter_map(|entry| entry.name.as_ref().map(|name| name.get_ref().clone())),
    );
    let mut unnamed = FxHashMap::default();
    let mut entry_names = Vec::new();
    for entry in &file.faults {
        let name = match &entry.name {
            Some(name) => name.get_ref().clone(),
            None => unique_name(
                &format!("{}-", entry.kind.get_ref()),
                unnamed.entry(*entry.kind.get_ref()).or_default(),
                &mut names,
            ),
        };
        resolver.define(Reference::Fault(name.clone()));
        entry_names.push(name);
    }
    resolver.dependencies = resolver.check_dependencies(&file.faults, &entry_names)?;
    for (entry, name) in file.faults.iter().zip(&entry_names) {
        resolver.expand_entry(entry, name, seed.child(name), &mut names, &mut faults)?;
    }
    let nemesis = RandomFaults {
        interval: options.nemesis.interval,
        ..RandomFaults::new("nemesis", options.nemesis.kinds.clone())
    };
    for section in file.random.iter().chain([&nemesis]) {
        random::expand(
            section,
            options,
            &mut resolver,
            seed,
            &mut names,
            &mut faults,
        );
    }
    if faults.len() > MAX_FAULTS {
        let message = format!("the schedule has more than {MAX_FAULTS} faults");
        return Err(Diagnostic::error(message).with_help("check the unit of `every` or `interval`"));
    }
    if let Some((node, slow)) = drift::find_stopped_clock(&faults, cluster) {
        let names: Vec<&str> = slow.iter().map(|fault| &*fault.name).collect();
        let message = format!(
            "the drift of {} can add up to -100% or less on {}, which would stop its clocks",
            list(&names, 5),
            cluster.name(node)
        );
        let error = match entry_names
            .iter()
            .rposition(|name| names.contains(&&**name))
        {
            Some(entry) => error_at(file.faults[entry].kind.span(), message),
            None => Diagnostic::error(message),
        };
        return Err(error.with_help("use smaller drifts, or faults that cannot overlap"));
    }
    // The sort is stable, so simultaneous faults start in file order.
    faults.sort_by_key(|fault| match fault.reactive.after {
        None => fault.at,
        Some(_) => Duration::MAX,
    });
    let mut warnings = resolver.warnings;
    warnings.sort_by_key(|warning| warning.span().map(|span| span.start));
    Ok(Plan {
        schedule: Schedule { faults },
        network,
        warnings,
    })
}

/// Reserves and returns the next unused name with this prefix, such as `kill-1` or `kill-2`.
pub(crate) fn unique_name(
    prefix: &str,
    number: &mut usize,
    names: &mut FxHashSet<String>,
) -> String {
    loop {
        *number += 1;
        let name = format!("{prefix}{number}");
        if names.insert(name.clone()) {
            return name;
        }
    }
}

/// The state of name and keyword resolution. More methods are in `names.rs`, `links.rs` and
/// `references.rs`.
pub(crate) struct Resolver<'a> {
    pub(crate) cluster: &'a Participants,
    pub(crate) groups: BTreeMap<String, EndpointSet>,
    /// The names that are resolved during the run.
    pub(crate) references: BTreeMap<String, Reference>,
    dependencies: Dependencies,
    warnings: Vec<Diagnostic>,
}

impl<'a> Resolver<'a> {
    fn new(cluster: &'a Participants) -> Resolver<'a> {
        Resolver {
            cluster,
            groups: BTreeMap::new(),
            references: BTreeMap::new(),
            dependencies: Dependencies::default(),
            warnings: Vec::new(),
        }
    }

    pub(crate) fn warn(&mut self, warning: Diagnostic) {
        self.warnings.push(warning);
    }

    fn resolve_groups(&mut self, file: &Entries) -> Result<(), Diagnostic> {
        let mut groups = BTreeMap::new();
        for group in &file.groups {
            let name = group.name.get_ref();
            if self.cluster.index_of(name).is_some() {
                let message = format!("group `{name}` has the name of a node or a service");
                return Err(error_at(group.name.span(), message));
            }
            match &group.members {
                // Groups cannot contain groups: `self.groups` is still empty.
                GroupValue::List(members) => {
                    groups.insert(name.clone(), self.resolve_list(members)?);
                }
                GroupValue::Dynamic(table) => self.define(Reference::LastSent {
                    group: name.clone(),
                    pattern: table.last_sent.clone(),
                }),
            }
        }
        self.groups = groups;
        for reference in Reference::BUILT_IN {
            self.define(reference);
        }
        Ok(())
    }

    fn resolve_network(&mut self, file: &Entries, seed: Seed) -> Result<NetworkPlan, Diagnostic> {
        let mut permanent = Vec::new();
        let mut add_permanent = |links: Links, fault: &LinkFault| {
            permanent.push(PermanentFault {
                summary: describe::link_fault(fault, &links, self.cluster),
                links,
                fault: fault.clone(),
            });
        };
        let all_links = between_nodes(self.cluster);
        for fault in &file.network.all_links {
            add_permanent(all_links.clone(), fault);
        }
        for (number, link) in file.network.links.iter().enumerate() {
            let mut rng = seed.fork(&format!("link-{}", number + 1));
            let links = self.resolve_links(None, &link.selection, &mut rng)?;
            self.warn_if_no_links(&links, link.span.clone());
            for fault in &link.faults {
                permanent.push(PermanentFault {
                    summary: describe::link_fault(fault, &links, self.cluster),
                    links: links.clone(),
                    fault: fault.clone(),
                });
            }
        }
        Ok(NetworkPlan {
            latency: file.network.latency,
            client_latency: file.network.client_latency,
            permanent,
        })
    }

    /// Appends each occurrence of a `[[fault]]` to `faults`.
    fn expand_entry(
        &mut self,
        entry: &FaultEntry,
        name: &str,
        seed: Seed,
        names: &mut FxHashSet<String>,
        faults: &mut Vec<Fault>,
    ) -> Result<(), Diagnostic> {
        let first = *entry.at.get_ref();
        let count = self.occurrences(entry, name)?;
        let is_targeted = self.dependencies.targeted.contains(name);
        let is_awaited = self.dependencies.awaited.contains(name);
        if entry.is_instant_hold() {
            let message = "this hold releases its message immediately";
            let warning = warning_at(entry.kind.span(), message);
            self.warn(warning.with_help("add `for` or `until` to keep the message back"));
        }
        let every = entry
            .every
            .as_ref()
            .map_or(Duration::ZERO, |entry| *entry.get_ref());
        let mut suffix = 0;
        // The targets are validated even if the fault never starts.
        for number in 0..count.max(1) {
            let before = self.warnings.len();
            let mut rng = seed.fork(&(number + 1).to_string());
            let mut reactive = self.reactive(entry, name, is_targeted, &mut rng)?;
            let action = self.action(entry, reactive.targets.is_some(), &mut rng)?;
            // A reactive fault stays, so that the run reports that it never fired.
            if count == 0 && reactive.is_static() && !is_awaited {
                break;
            }
            if number > 0 {
                // Only the first occurrence reports warnings; later ones would repeat them.
                self.warnings.truncate(before);
                // The time limit may leave a later occurrence no time to fire.
                reactive.optional |= !reactive.is_static();
            }
            let name = match entry.every {
                Some(_) => unique_name(&format!("{name}."), &mut suffix, names),
                None => name.to_owned(),
            };
            let timing = (first + every * number, entry.duration);
            faults.push(Fault::new(name, timing, action, reactive, self.cluster));
        }
        Ok(())
    }

    /// Returns the number of times the fault starts before the time limit.
    fn occurrences(&mut self, entry: &FaultEntry, name: &str) -> Result<u32, Diagnostic> {
        let limit = self.cluster.time_limit;
        let Some(remaining) = limit
            .checked_sub(*entry.at.get_ref())
            .filter(|remaining| !remaining.is_zero())
        else {
            let message = format!("`{name}` would start after operations have ended");
            let label = format!("the time limit is {}", exact_duration(limit));
            let warning = warning_at(entry.at.span(), message);
            self.warn(warning.with_label(label).with_help("this fault is skipped"));
            return Ok(0);
        };
        let Some(every) = &entry.every else {
            return Ok(1);
        };
        let count = remaining
            .as_nanos()
            .div_ceil(every.get_ref().as_nanos().max(1));
        if count > MAX_FAULTS as u128 {
            let message = format!("`every` generates {count} faults; the limit is {MAX_FAULTS}");
            let error = error_at(every.span(), message);
            return Err(error.with_label("expected a longer duration"));
        }
        Ok(count as u32)
    }

    /// Resolves the effect and, unless they are dynamic, the targets of a fault.
    fn action(
        &mut self,
        entry: &FaultEntry,
        is_dynamic: bool,
        rng: &mut Rng,
    ) -> Result<Action, Diagnostic> {
        let kind = *entry.kind.get_ref();
        Ok(match (&entry.effect, &entry.selection) {
            (FaultEffect::Process(fault), Selection::Targets(names)) => Action::Process {
                nodes: if is_dynamic {
                    Vec::new()
                } else {
                    self.nodes(kind, names, rng)?
                },
                fault: *fault,
                forever: entry.forever,
                wipe: entry.wipe,
            },
            (FaultEffect::Process(_), _) => unreachable!("`parse` requires `targets`"),
            (FaultEffect::Link(fault), _) if is_dynamic => Action::Link {
                links: Links::Sides(Vec::new()),
                fault: fault.clone(),
            },
            (FaultEffect::Link(fault), selection) => {
                let links = self.resolve_links(Some(kind), selection, rng)?;
                self.warn_if_no_links(&links, entry.kind.span());
                Action::Link {
                    links,
                    fault: fault.clone(),
                }
            }
        })
    }

    fn warn_if_no_links(&mut self, links: &Links, span: Span) {
        if !has_links(links, self.cluster) {
            let message = "no links are selected";
            let label = "one side has no endpoints";
            self.warn(warning_at(span, message).with_label(label));
        }
    }

    /// Resolves the targets of a process fault to node indices.
    fn nodes(
        &mut self,
        kind: FaultKind,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<Vec<usize>, Diagnostic> {
        let set = self.resolve_set(Some(kind), names, rng)?;
        self.check_only_nodes(kind, &set, names.span())?;
        let nodes = self.cluster.nodes_in(&set);
        if nodes.is_empty() {
            let message = format!("this `{kind}` fault targets no nodes");
            let label = match names.get_ref() {
                NameList::One(keyword) => format!(
                    "`{keyword}` selects 0 of {} nodes",
                    self.cluster.nodes.len()
                ),
                NameList::List(_) => "the list is empty".to_owned(),
            };
            self.warn(warning_at(names.span(), message).with_label(label));
        }
        Ok(nodes)
    }

    /// Rejects services and clients among the targets of a process fault.
    pub(crate) fn check_only_nodes(
        &self,
        kind: FaultKind,
        targets: &EndpointSet,
        span: Span,
    ) -> Result<(), Diagnostic> {
        let layout = self.cluster.layout();
        let mut services = (layout.nodes..layout.nodes + layout.services).map(Endpoint);
        let non_node = match services.find(|&service| targets.contains(service)) {
            Some(service) => format!("`{}` is a service", self.cluster.name(service.index())),
            None if targets.contains(Endpoint(u32::MAX)) => {
                "`clients` are not processes".to_owned()
            }
            None => return Ok(()),
        };
        let label = format!("expected nodes: {}", self.known_nodes());
        let message = format!("a `{kind}` fault can only target nodes, but {non_node}");
        Err(error_at(span, message).with_label(label))
    }
}

/// Returns `true` if `links` contains at least one link.
pub(crate) fn has_links(links: &Links, cluster: &Participants) -> bool {
    let layout = cluster.layout();
    let empty = EndpointSet::empty(layout);
    match links {
        Links::Between { from, to } => *from != empty && *to != empty,
        Links::Both(a, b)
        | Links::Incident {
            targets: a,
            peers: b,
        } => *a != empty && *b != empty,
        Links::Sides(sides) => super::group_by_side(sides).len() > 1,
        Links::Grudge(senders) => senders.iter().any(|set| *set != empty),
    }
}
