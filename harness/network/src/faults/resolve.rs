//! Resolves a file against the nodes of a run and its seed: names become endpoints,
//! words become choices, `every` and `[random]` become faults with times.
//!
//! Each fault draws from a stream named after it, `kill-1` or the name the file
//! gives it, so that adding a fault at the end, or one of another kind anywhere,
//! leaves all others as they were. A name pins a fault's choices for good.

use std::collections::BTreeMap;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::diagnostic::{Diagnostic, Source, Span};
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Rng, Seed};

use super::file::{FaultEntry, File, Place};
use super::format::{NameList, Spanned};
use super::kinds::{FaultEffect, FaultKind};
use super::places::between_nodes;
use super::{
    Action, Fault, NetworkPlan, Participants, PermanentFault, Plan, Schedule, Scope, describe,
    random,
};
use crate::{Endpoint, EndpointSet, LinkFault, Links};

/// No schedule has more faults: it would be a mistake in a unit.
pub(super) const MOST_FAULTS: usize = 100_000;

/// Makes a plan of a file: the same for the same file, nodes and seed.
///
/// # Errors
/// Returns the first error that depends on the cluster, such as an unknown name or overlapping sides.
pub fn resolve(file: &File, cluster: &Participants, seed: Seed) -> Result<Plan, Diagnostic> {
    let seed = seed.child("faults");
    let mut resolver = Resolver::new(&file.source, cluster);
    resolver.groups(file)?;
    let network = resolver.network(file, seed.child("network"))?;
    let mut faults = Vec::new();
    let mut names: FxHashSet<String> = FxHashSet::default();
    names.extend(
        file.faults
            .iter()
            .filter_map(|e| e.name.as_ref().map(|n| n.get_ref().clone())),
    );
    let mut unnamed = FxHashMap::default();
    for entry in &file.faults {
        let name = match &entry.name {
            Some(name) => name.get_ref().clone(),
            None => fresh(
                &format!("{}-", entry.kind.get_ref()),
                unnamed.entry(*entry.kind.get_ref()).or_default(),
                &mut names,
            ),
        };
        resolver.entry(entry, &name, seed.child(&name), &mut names, &mut faults)?;
    }
    for section in &file.random {
        random::expand(
            section,
            file.operation_gap,
            &mut resolver,
            seed,
            &mut names,
            &mut faults,
        );
    }
    if faults.len() > MOST_FAULTS {
        let message = format!("the schedule has more than {MOST_FAULTS} faults");
        return Err(Diagnostic::error(message).with_help("check the unit of `every` or `interval`"));
    }
    // Stable: faults of the same moment begin in the order of the file.
    faults.sort_by_key(|fault| fault.at);
    let mut warnings = resolver.warnings;
    warnings.sort_by_key(|warning| warning.span().map(|span| span.start));
    Ok(Plan {
        schedule: Schedule { faults },
        network,
        warnings,
    })
}

/// The next name with this prefix that nobody has: `kill-1`, `kill-2`.
pub(super) fn fresh(prefix: &str, number: &mut usize, names: &mut FxHashSet<String>) -> String {
    loop {
        *number += 1;
        let name = format!("{prefix}{number}");
        if names.insert(name.clone()) {
            return name;
        }
    }
}

/// Looks names up and draws what words mean; `names.rs` and `places.rs` have the rest of it.
pub(super) struct Resolver<'a> {
    pub(super) source: &'a Source,
    pub(super) cluster: &'a Participants,
    pub(super) groups: BTreeMap<String, EndpointSet>,
    warnings: Vec<Diagnostic>,
}

impl<'a> Resolver<'a> {
    fn new(source: &'a Source, cluster: &'a Participants) -> Resolver<'a> {
        Resolver {
            source,
            cluster,
            groups: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    pub(super) fn warn(&mut self, warning: Diagnostic) {
        self.warnings.push(warning);
    }

    pub(super) fn empty(&self) -> EndpointSet {
        EndpointSet::empty(self.cluster.layout())
    }

    fn groups(&mut self, file: &File) -> Result<(), Diagnostic> {
        let mut groups = BTreeMap::new();
        for group in &file.groups {
            let name = group.name.get_ref();
            if self.cluster.find(name).is_some() {
                let message = format!("group `{name}` has the name of a node or a service");
                return Err(self.source.error(group.name.span(), message));
            }
            // Groups cannot contain groups: `self.groups` is still empty.
            groups.insert(name.clone(), self.list(&group.members)?);
        }
        self.groups = groups;
        Ok(())
    }

    fn network(&mut self, file: &File, seed: Seed) -> Result<NetworkPlan, Diagnostic> {
        let mut standing = Vec::new();
        let mut stand = |links: Links, fault: &LinkFault| {
            standing.push(PermanentFault {
                summary: describe::link_fault(fault, &links, self.cluster),
                links,
                fault: fault.clone(),
            });
        };
        let everywhere = between_nodes(self.cluster);
        for fault in &file.network.everywhere {
            stand(everywhere.clone(), fault);
        }
        for (number, link) in file.network.links.iter().enumerate() {
            let mut rng = seed.fork(&format!("link-{}", number + 1));
            let links = self.links(None, &link.place, &mut rng)?;
            self.warn_if_nowhere(&links, link.span.clone());
            for fault in &link.faults {
                standing.push(PermanentFault {
                    summary: describe::link_fault(fault, &links, self.cluster),
                    links: links.clone(),
                    fault: fault.clone(),
                });
            }
        }
        Ok(NetworkPlan {
            latency: file.network.latency,
            client_latency: file.network.client_latency,
            standing,
        })
    }

    /// One `[[fault]]`, as often as `every` says.
    fn entry(
        &mut self,
        entry: &FaultEntry,
        name: &str,
        seed: Seed,
        names: &mut FxHashSet<String>,
        faults: &mut Vec<Fault>,
    ) -> Result<(), Diagnostic> {
        let first = *entry.at.get_ref();
        let count = self.occurrences(entry, name)?;
        if count == 0 {
            // What it says is checked all the same.
            self.action(entry, &mut seed.fork("1"))?;
        }
        let every = entry
            .every
            .as_ref()
            .map_or(Duration::ZERO, |e| *e.get_ref());
        let mut suffix = 0;
        for number in 0..count {
            let before = self.warnings.len();
            let action = self.action(entry, &mut seed.fork(&(number + 1).to_string()))?;
            if number > 0 {
                // Only the first occurrence reports warnings; later ones would repeat them.
                self.warnings.truncate(before);
            }
            faults.push(Fault {
                name: match entry.every {
                    Some(_) => fresh(&format!("{name}."), &mut suffix, names),
                    None => name.to_owned(),
                },
                at: first + every * number,
                lasts: entry.lasts,
                summary: describe::action(&action, self.cluster),
                scope: Scope::of(&action, self.cluster),
                action,
            });
        }
        Ok(())
    }

    /// How often a fault begins before the time limit.
    fn occurrences(&mut self, entry: &FaultEntry, name: &str) -> Result<u32, Diagnostic> {
        let limit = self.cluster.time_limit;
        let Some(left) = limit
            .checked_sub(*entry.at.get_ref())
            .filter(|left| !left.is_zero())
        else {
            let title = format!("`{name}` would begin when operations have ended");
            let label = format!("the time limit is {}", exact_duration(limit));
            let warning = self.source.warning(entry.at.span(), title);
            self.warn(
                warning
                    .with_label(label)
                    .with_help("this fault is left out"),
            );
            return Ok(0);
        };
        let Some(every) = &entry.every else {
            return Ok(1);
        };
        let wanted = left.as_nanos().div_ceil(every.get_ref().as_nanos().max(1));
        if wanted > MOST_FAULTS as u128 {
            let message = format!("`every` generates {wanted} faults; the limit is {MOST_FAULTS}");
            let error = self.source.error(every.span(), message);
            return Err(error.with_label("expected a longer duration"));
        }
        Ok(wanted as u32)
    }

    fn action(&mut self, entry: &FaultEntry, rng: &mut Rng) -> Result<Action, Diagnostic> {
        let kind = *entry.kind.get_ref();
        Ok(match (&entry.effect, &entry.place) {
            (FaultEffect::Process(fault), Place::Targets(names)) => Action::Process {
                nodes: self.nodes(kind, names, rng)?,
                fault: *fault,
                forever: entry.forever,
            },
            (FaultEffect::Process(_), _) => unreachable!("`parse` requires `targets`"),
            (FaultEffect::Link(fault), place) => {
                let links = self.links(Some(kind), place, rng)?;
                self.warn_if_nowhere(&links, entry.kind.span());
                Action::Link {
                    links,
                    fault: fault.clone(),
                }
            }
        })
    }

    fn warn_if_nowhere(&mut self, links: &Links, span: Span) {
        if !acts(links, self.cluster) {
            let title = "this acts on no link";
            let label = "there is nobody at one of its ends";
            self.warn(self.source.warning(span, title).with_label(label));
        }
    }

    /// The nodes that a fault on processes names.
    fn nodes(
        &mut self,
        kind: FaultKind,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<Vec<usize>, Diagnostic> {
        let set = self.set(Some(kind), names, rng)?;
        let ends = self.cluster.layout();
        let ends = ends.nodes + ends.services;
        let nodes: Vec<usize> = (0..ends)
            .filter(|&end| set.contains(Endpoint(end)))
            .map(|end| end as usize)
            .collect();
        let stranger = match nodes.iter().find(|&&end| end >= self.cluster.nodes.len()) {
            Some(&service) => Some(format!("`{}` is a service", self.cluster.name(service))),
            None if set.contains(Endpoint(u32::MAX)) => {
                Some("`clients` are not processes".to_owned())
            }
            None => None,
        };
        if let Some(stranger) = stranger {
            let label = format!("expected nodes: {}", self.known_nodes());
            let title = format!("{stranger}: {kind} acts on nodes");
            return Err(self.source.error(names.span(), title).with_label(label));
        }
        if nodes.is_empty() {
            let title = format!("this {kind} hits no node");
            let label = match names.get_ref() {
                NameList::One(word) => format!("{word} of {} is none", self.cluster.nodes.len()),
                NameList::List(_) => "the list is empty".to_owned(),
            };
            self.warn(self.source.warning(names.span(), title).with_label(label));
        }
        Ok(nodes)
    }
}

/// Whether there is any link in the set.
pub(super) fn acts(links: &Links, cluster: &Participants) -> bool {
    let layout = cluster.layout();
    let nobody = EndpointSet::empty(layout);
    match links {
        Links::Between { from, to } => *from != nobody && *to != nobody,
        Links::Both(a, b)
        | Links::Touching {
            these: a,
            others: b,
        } => *a != nobody && *b != nobody,
        Links::Sides(sides) => super::sides_of(sides).len() > 1,
        Links::Deaf(senders) => senders.iter().any(|set| *set != nobody),
    }
}
