//! Turns a `[[fault]]` table into one fault for each of its occurrences.

use std::borrow::Cow;
use std::time::Duration;

use swelkie_network::Links;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::short;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Rng, Seed};

use super::Resolver;
use super::dependencies::Dependencies;
use crate::action::Action;
use crate::diagnostics::{error_at, warning_at};
use crate::dynamic::{DynamicTargets, Members};
use crate::entries::FaultEntry;
use crate::format::{NameList, Selection, Spanned};
use crate::keyword::NEXT;
use crate::kinds::FaultEffect;
use crate::plan::{Fault, MAX_FAULTS};
use crate::reactive::Reactive;

/// The limit on the repeats of a fault on links, multiplied by the number of nodes. The record of each
/// repeat lists the nodes at both ends of its links.
const MAX_LISTED_NODES: u128 = 5_000_000;

/// The parts of a fault that can differ between the occurrences of one `[[fault]]` table.
struct Occurrence {
    at: Duration,
    action: Action,
    reactive: Reactive,
}

impl Resolver<'_> {
    /// Adds each occurrence of the `[[fault]]` table called `name`.
    pub(super) fn expand_entry(
        &mut self,
        entry: &FaultEntry,
        name: &str,
        dependencies: &Dependencies,
        seed: Seed,
    ) -> Result<(), Diagnostic> {
        let count = self.count_occurrences(entry, name)?;
        self.warn_if_instant_hold(entry);

        // The first occurrence is resolved even if it never starts, to validate the table.
        let first = self.resolve_occurrence(entry, name, dependencies, seed, 0)?;

        // Keep a fault that cannot start before the time limit, so that the run reports that it never
        // fired. Drop it only if it is optional, and nothing else in the run depends on it.
        let must_stay =
            !entry.optional || !first.reactive.is_static() || dependencies.awaited.contains(name);
        if count == 0 && !must_stay {
            return Ok(());
        }

        // Discard the warnings of the later occurrences, which only repeat those of the first.
        let mut occurrences = vec![first];
        let warning_count = self.warnings.len();
        for index in 1..count {
            occurrences.push(self.resolve_occurrence(entry, name, dependencies, seed, index)?);
        }
        self.warnings.truncate(warning_count);

        self.add_occurrences(entry, name, occurrences);
        Ok(())
    }

    fn warn_if_instant_hold(&mut self, entry: &FaultEntry) {
        if entry.is_instant_hold() {
            let message = "this hold releases its message immediately";
            let help = "add `for` or `until` to keep the message back";
            self.warn(warning_at(entry.kind.span(), message).with_help(help));
        }
    }

    /// Resolves the occurrence of `entry` with this `index`, which counts from zero.
    fn resolve_occurrence(
        &mut self,
        entry: &FaultEntry,
        name: &str,
        dependencies: &Dependencies,
        seed: Seed,
        index: u32,
    ) -> Result<Occurrence, Diagnostic> {
        let entry = &*self.take_turn(entry, index)?;

        // Each occurrence has its own random stream, and so chooses its own targets.
        let mut rng = seed.fork(&(index + 1).to_string());
        let mut reactive = self.resolve_reactive(entry, name, dependencies, &mut rng)?;
        let action = self.resolve_action(entry, &reactive, &mut rng)?;

        // An operator's action without nodes goes to any member. If its `targets` select no node,
        // keep that empty selector, so that the fault does not start.
        if let (Action::Operator { nodes, .. }, Selection::Targets(_)) = (&action, &entry.selection)
            && nodes.is_empty()
        {
            reactive
                .targets
                .get_or_insert(DynamicTargets::Targets(Members {
                    fixed: self.cluster.empty_set(),
                    dynamic: Vec::new(),
                }));
        }

        let mut at = *entry.at.get_ref();
        if let Some(period) = &entry.every {
            at += *period.get_ref() * index;
        }
        Ok(Occurrence {
            at,
            action,
            reactive,
        })
    }

    /// Replaces `targets = "next"` in `entry` with the node whose turn is the occurrence `index`.
    fn take_turn<'a>(
        &self,
        entry: &'a FaultEntry,
        index: u32,
    ) -> Result<Cow<'a, FaultEntry>, Diagnostic> {
        let Selection::Targets(names) = &entry.selection else {
            return Ok(Cow::Borrowed(entry));
        };
        let is_next = matches!(names.get_ref(), NameList::One(name) if name == NEXT);
        if !is_next || self.is_defined(NEXT) {
            return Ok(Cow::Borrowed(entry));
        }
        if entry.every.is_none() {
            let message = "`next` takes the nodes in turn, but this fault starts only once";
            return Err(
                error_at(names.span(), message).with_help(r#"add a key such as every = "1s""#)
            );
        }

        let nodes = &self.cluster.nodes;
        let node = Spanned::new(
            names.span(),
            nodes[index as usize % nodes.len()].to_string(),
        );
        let targets = Spanned::new(names.span(), NameList::List(vec![node]));
        Ok(Cow::Owned(FaultEntry {
            selection: Selection::Targets(targets),
            ..entry.clone()
        }))
    }

    /// Adds a fault for each occurrence. With `every`, they are called `name.1`, `name.2` and so
    /// on.
    fn add_occurrences(&mut self, entry: &FaultEntry, name: &str, occurrences: Vec<Occurrence>) {
        let mut last_suffix = 0;
        for occurrence in occurrences {
            let occurrence_name = match entry.every {
                Some(_) => self.next_name(&format!("{name}."), &mut last_suffix),
                None => name.to_owned(),
            };
            self.faults.push(Fault::new(
                occurrence_name,
                entry.origin(),
                occurrence.at,
                entry.duration,
                occurrence.action,
                occurrence.reactive,
                self.cluster,
            ));
        }
    }

    /// Returns the number of times the fault starts before the time limit.
    fn count_occurrences(&mut self, entry: &FaultEntry, name: &str) -> Result<u32, Diagnostic> {
        let limit = self.cluster.time_limit;
        let remaining = limit.saturating_sub(*entry.at.get_ref());
        if remaining.is_zero() {
            let message = format!("`{name}` would start after operations have ended");
            let warning = warning_at(entry.at.span(), message)
                .with_label(format!("the time limit is {}", exact_duration(limit)))
                .with_help("start the fault earlier, or raise --time-limit");
            self.warn(warning);
            return Ok(0);
        }

        let Some(every) = &entry.every else {
            return Ok(1);
        };

        // The first occurrence starts at `at`, so a partial period counts too.
        let mut count = remaining.as_nanos().div_ceil(every.get_ref().as_nanos());
        if let Some(times) = &entry.times {
            let requested = u128::from(*times.get_ref());
            if count < requested {
                let message = format!("`{name}` would start only {count} of {requested} times");
                let warning = warning_at(times.span(), message)
                    .with_label(format!("the time limit is {}", exact_duration(limit)))
                    .with_help("shorten `every`, or raise --time-limit");
                self.warn(warning);
            }
            count = count.min(requested);
        }

        if count > MAX_FAULTS as u128 {
            let message = format!("`every` generates {count} faults; the limit is {MAX_FAULTS}");
            return Err(error_at(every.span(), message).with_label("expected a longer duration"));
        }
        let nodes = self.cluster.nodes.len() as u128;
        if matches!(entry.effect, FaultEffect::Link(_)) && count * nodes > MAX_LISTED_NODES {
            let message = format!(
                "`every` generates {count} faults on the links of {nodes} nodes; the limit for that many nodes is {}",
                MAX_LISTED_NODES / nodes
            );
            return Err(error_at(every.span(), message).with_label("expected a longer duration"));
        }
        Ok(count as u32)
    }

    /// Resolves the effect and the targets of a fault.
    ///
    /// If `reactive` has dynamic targets, the action's targets stay empty until the fault starts.
    fn resolve_action(
        &mut self,
        entry: &FaultEntry,
        reactive: &Reactive,
        rng: &mut Rng,
    ) -> Result<Action, Diagnostic> {
        let kind = *entry.kind.get_ref();
        let is_dynamic = reactive.targets.is_some();

        match &entry.effect {
            FaultEffect::Process(fault) => {
                let nodes = match &entry.selection {
                    _ if is_dynamic => Vec::new(),
                    Selection::Targets(names) => self.resolve_nodes(kind, names, rng)?,
                    _ => unreachable!("validation requires `targets` for a process fault"),
                };
                Ok(Action::Process {
                    nodes,
                    fault: fault.clone(),
                    forever: entry.forever,
                    wipe: entry.wipe,
                })
            }
            FaultEffect::Operator(request) => {
                if let Some(request) = request
                    && let Some(name) = request.unknown_subject(self.cluster)
                {
                    let message = format!("`request` names the unknown node `{}`", short(name));
                    let label = format!("nodes: {}", self.known_nodes());
                    return Err(error_at(entry.kind.span(), message).with_label(label));
                }

                let nodes = match &entry.selection {
                    Selection::Targets(names) if !is_dynamic => {
                        self.resolve_nodes(kind, names, rng)?
                    }
                    _ => Vec::new(),
                };
                Ok(Action::Operator {
                    nodes,
                    request: request.clone(),
                })
            }
            FaultEffect::Link(fault) if is_dynamic => Ok(Action::Link {
                links: Links::Sides(Vec::new()),
                fault: fault.clone(),
            }),
            FaultEffect::Link(fault) => {
                let links = self.resolve_links(Some(kind), &entry.selection, rng)?;
                self.warn_if_no_links(&links, entry.kind.span());
                Ok(Action::Link {
                    links,
                    fault: fault.clone(),
                })
            }
        }
    }
}
