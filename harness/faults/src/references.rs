//! Resolves the reactive keys of a fault, and checks the references between faults.

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::{Diagnostic, did_you_mean};
use swelkie_protocol::text::list;

use super::diagnostics::{error_at, warning_at};
use super::dynamic::{DynamicTargets, Members, Reference};
use super::entries::{FaultEntry, Keyword, Selection, TriggerEntry};
use super::format::{NameList, Spanned};
use super::kinds::FaultKind;
use super::names::SET_KEYWORDS;
use super::reactive::{Event, Reactive, Trigger};
use super::resolve::Resolver;

/// The names of the faults on which other faults depend.
#[derive(Default)]
pub(crate) struct Dependencies {
    /// The faults whose name is used in place of a node's.
    pub(crate) targeted: FxHashSet<String>,
    /// The faults that an `after` names.
    pub(crate) awaited: FxHashSet<String>,
}

/// The `[[fault]]` tables by name.
type Entries<'a> = FxHashMap<&'a str, &'a FaultEntry>;

impl Resolver<'_> {
    /// Makes `reference` available by its name, unless that name already has a meaning.
    pub(crate) fn define(&mut self, reference: Reference) {
        let name = reference.name();
        let is_taken = self.cluster.index_of(name).is_some()
            || self.groups.contains_key(name)
            || SET_KEYWORDS.contains(&name)
            || Keyword::parse(name).is_some();
        if !is_taken {
            self.references.entry(name.to_owned()).or_insert(reference);
        }
    }

    /// Checks the references between `entries`, whose names are `names`.
    pub(crate) fn check_dependencies(
        &mut self,
        entries: &[FaultEntry],
        names: &[String],
    ) -> Result<Dependencies, Diagnostic> {
        let by_name: Entries = names.iter().map(String::as_str).zip(entries).collect();
        let mut dependencies = Dependencies::default();
        for (entry, name) in entries.iter().zip(names) {
            if let Some(after) = &entry.after {
                if !by_name.contains_key(after.get_ref().as_str()) {
                    return Err(self.unknown_fault(after, names));
                }
                let awaited = self.single_fault(after, &by_name)?;
                self.check_no_cycle(name, after, &by_name)?;
                if !awaited.can_end() {
                    let message = format!("`{}` lasts until the time limit", after.get_ref());
                    let warning = warning_at(after.span(), message);
                    let warning = warning.with_label(format!("`{name}` can never start"));
                    self.warn(warning.with_help("end it with `for`, `until` or `count`"));
                }
                dependencies.awaited.insert(after.get_ref().clone());
            }
            let selected = entry.selection.names();
            let triggers = entry.on.iter().chain(&entry.until);
            for used in triggers.flat_map(TriggerEntry::names).chain(selected) {
                if let Some(Reference::Fault(_)) = self.references.get(used.get_ref()) {
                    self.check_has_targets(&used, self.single_fault(&used, &by_name)?)?;
                    dependencies.targeted.insert(used.into_inner());
                }
            }
        }
        Ok(dependencies)
    }

    fn unknown_fault(&self, name: &Spanned<String>, names: &[String]) -> Diagnostic {
        let text = name.get_ref();
        error_at(name.span(), format!("unknown fault `{text}`"))
            .with_label(format!("expected the name of a fault: {}", list(names, 8)))
            .with_suggestion(did_you_mean(text, names.iter().map(String::as_str)))
    }

    /// Returns the fault `name`, which must exist, unless it stands for several faults.
    fn single_fault<'e>(
        &self,
        name: &Spanned<String>,
        entries: &Entries<'e>,
    ) -> Result<&'e FaultEntry, Diagnostic> {
        let entry = entries[name.get_ref().as_str()];
        if entry.every.is_none() {
            return Ok(entry);
        }
        let message = format!("cannot refer to `{}`, which has `every`", name.get_ref());
        let error = error_at(name.span(), message);
        Err(error.with_label("expected a fault that does not repeat until the time limit"))
    }

    fn check_no_cycle(
        &self,
        name: &str,
        after: &Spanned<String>,
        entries: &Entries,
    ) -> Result<(), Diagnostic> {
        let predecessor = |name: &&str| {
            let after = entries.get(name)?.after.as_ref();
            after.map(|after| after.get_ref().as_str())
        };
        let chain = std::iter::successors(Some(after.get_ref().as_str()), predecessor);
        let mut path = vec![name];
        for next in chain.take(entries.len()) {
            path.push(next);
            if next == name {
                let label = path.join(" after ");
                let error = error_at(after.span(), "`after` forms a cycle");
                return Err(error.with_label(label));
            }
        }
        Ok(())
    }

    fn check_has_targets(
        &self,
        name: &Spanned<String>,
        entry: &FaultEntry,
    ) -> Result<(), Diagnostic> {
        if !matches!(entry.selection, Selection::AllLinks | Selection::Grudge(_)) {
            return Ok(());
        }
        let message = format!("fault `{}` does not target any nodes", name.get_ref());
        let label = "expected a fault with `targets`, `from`, `to`, `between` or `sides`";
        Err(error_at(name.span(), message).with_label(label))
    }

    /// Resolves the reactive keys of the fault `name`. If `is_targeted`, its selector is kept even
    /// if it has no dynamic names.
    pub(crate) fn reactive(
        &mut self,
        entry: &FaultEntry,
        name: &str,
        is_targeted: bool,
        rng: &mut Rng,
    ) -> Result<Reactive, Diagnostic> {
        let selected = entry.selection.names();
        let event = entry.on.as_ref().map(|on| &on.event);
        self.check_available(&selected, event, Some(name))?;
        if let Some(on) = &entry.on {
            self.check_available(&on.names(), None, Some(name))?;
        }
        if let Some(until) = &entry.until {
            self.check_available(&until.names(), event, None)?;
        }
        let is_dynamic = |name: &Spanned<String>| self.references.contains_key(name.get_ref());
        let targets = if is_targeted || selected.iter().any(is_dynamic) {
            self.dynamic_targets(entry, rng)?
        } else {
            None
        };
        Ok(Reactive {
            after: entry.after.clone().map(Spanned::into_inner),
            on: self.trigger(entry.on.as_ref(), rng)?,
            until: self.trigger(entry.until.as_ref(), rng)?,
            filter: entry.filter.clone(),
            targets,
            optional: entry.optional,
        })
    }

    /// Rejects names that can have no value yet. `event` is the event that has started the fault,
    /// and `unstarted` is the fault's own name if it has not started.
    fn check_available(
        &self,
        names: &[Spanned<String>],
        event: Option<&Event>,
        unstarted: Option<&str>,
    ) -> Result<(), Diagnostic> {
        for name in names {
            let label = match (self.references.get(name.get_ref()), event) {
                (Some(Reference::Sender | Reference::Receiver), None) => {
                    "it refers to the event with which `on` has started this fault"
                }
                (Some(Reference::Receiver), Some(Event::Log(_))) => {
                    "a log line has only a `sender`"
                }
                (Some(Reference::Receiver), Some(Event::Disk(_))) => {
                    "a crash point has only a `sender`"
                }
                (Some(Reference::Fault(fault)), _) if unstarted == Some(fault) => {
                    "a fault cannot start from its own targets"
                }
                _ => continue,
            };
            let message = format!("`{}` has no value here", name.get_ref());
            return Err(error_at(name.span(), message).with_label(label));
        }
        Ok(())
    }

    fn trigger(
        &mut self,
        entry: Option<&TriggerEntry>,
        rng: &mut Rng,
    ) -> Result<Option<Trigger>, Diagnostic> {
        let Some(entry) = entry else {
            return Ok(None);
        };
        Ok(Some(Trigger {
            event: entry.event.clone(),
            from: self.optional_members(None, entry.from.as_ref(), rng)?,
            to: self.optional_members(None, entry.to.as_ref(), rng)?,
            skip: entry.skip,
            times: entry.times,
            within: entry.within,
        }))
    }

    /// Returns the selector of a fault, or `None` if it cannot have dynamic names.
    fn dynamic_targets(
        &mut self,
        entry: &FaultEntry,
        rng: &mut Rng,
    ) -> Result<Option<DynamicTargets>, Diagnostic> {
        let kind = Some(*entry.kind.get_ref());
        Ok(Some(match &entry.selection {
            Selection::AllLinks | Selection::Grudge(_) => return Ok(None),
            Selection::Targets(names) => {
                let members = self.members(kind, names, rng)?;
                if let Some(kind) = kind.filter(|kind| kind.targets_processes()) {
                    self.check_only_nodes(kind, &members.fixed, names.span())?;
                }
                DynamicTargets::Targets(members)
            }
            Selection::Between(a, b) => {
                DynamicTargets::Between(self.members(kind, a, rng)?, self.members(kind, b, rng)?)
            }
            Selection::FromTo(from, to) => DynamicTargets::FromTo(
                self.optional_members(kind, from.as_ref(), rng)?,
                self.optional_members(kind, to.as_ref(), rng)?,
            ),
            Selection::Sides(sides) => {
                let split = sides.get_ref().iter().map(|side| self.split(side.clone()));
                let (fixed, dynamic): (Vec<_>, Vec<_>) = split.unzip();
                let fixed = self.sides(&Spanned::new(sides.span(), fixed))?;
                let members = |(fixed, dynamic)| Members { fixed, dynamic };
                DynamicTargets::Sides(fixed.into_iter().zip(dynamic).map(members).collect())
            }
        }))
    }

    fn optional_members(
        &mut self,
        kind: Option<FaultKind>,
        names: Option<&Spanned<NameList>>,
        rng: &mut Rng,
    ) -> Result<Option<Members>, Diagnostic> {
        (names.map(|names| self.members(kind, names, rng))).transpose()
    }

    fn members(
        &mut self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<Members, Diagnostic> {
        let (fixed, dynamic) = self.split(names.to_list());
        let fixed = if dynamic.is_empty() {
            self.resolve_set(kind, names, rng)?
        } else {
            self.resolve_list(&fixed)?
        };
        Ok(Members { fixed, dynamic })
    }

    /// Separates the fixed names from the dynamic ones.
    fn split(&self, mut names: Vec<Spanned<String>>) -> (Vec<Spanned<String>>, Vec<Reference>) {
        let mut dynamic = Vec::new();
        names.retain(|name| {
            let reference = self.references.get(name.get_ref());
            dynamic.extend(reference.cloned());
            reference.is_none()
        });
        (names, dynamic)
    }
}
