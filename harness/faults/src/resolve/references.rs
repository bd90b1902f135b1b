//! Resolves the reactive keys of a fault, which may contain dynamic names such as `sender`.

use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::Diagnostic;

use super::Resolver;
use super::dependencies::Dependencies;
use crate::diagnostics::error_at;
use crate::dynamic::{DynamicTargets, Members, Reference};
use crate::entries::{FaultEntry, TriggerEntry};
use crate::format::{NameList, Selection, Sides, Spanned};
use crate::keyword::is_reserved;
use crate::kinds::FaultKind;
use crate::reactive::{Reactive, Trigger, TriggerEvent};

/// A list of names, divided by when their endpoints are known.
#[derive(Default)]
struct SplitNames {
    fixed: Vec<Spanned<String>>,
    dynamic: Vec<Reference>,
}

impl Resolver<'_> {
    /// Makes `reference` available by its name, unless that name already has a meaning.
    pub(super) fn define(&mut self, reference: Reference) {
        let name = reference.name();
        if !self.is_defined(name) && !is_reserved(name) {
            self.references.insert(name.to_owned(), reference);
        }
    }

    /// Returns `true` if `name` is that of an endpoint, a group or a dynamic target.
    pub(super) fn is_defined(&self, name: &str) -> bool {
        self.cluster.index_of(name).is_some()
            || self.groups.contains_key(name)
            || self.references.contains_key(name)
    }

    /// Resolves the keys that make the fault `name` depend on events of the run: `after`, `on`,
    /// `until`, `match`, and a selector with dynamic names.
    pub(super) fn resolve_reactive(
        &mut self,
        entry: &FaultEntry,
        name: &str,
        dependencies: &Dependencies,
        rng: &mut Rng,
    ) -> Result<Reactive, Diagnostic> {
        self.check_dynamic_names(entry, name)?;

        let has_dynamic_names = entry
            .selection
            .names()
            .iter()
            .any(|selected| self.references.contains_key(selected.get_ref()));

        // Another fault can use this fault's name to select the same nodes. The run records those
        // nodes only for dynamic targets, so treat this fault's targets as dynamic in that case,
        // even if its names are fixed.
        let is_used_as_target = dependencies.targeted.contains(name);
        let targets = if has_dynamic_names || is_used_as_target {
            self.resolve_dynamic_targets(entry, rng)?
        } else {
            None
        };

        Ok(Reactive {
            after: entry.after.clone().map(Spanned::into_inner),
            on: self.resolve_trigger(entry.on.as_ref(), rng)?,
            until: self.resolve_trigger(entry.until.as_ref(), rng)?,
            filter: entry.filter.clone(),
            targets,
            optional: entry.optional,
        })
    }

    /// Checks that the fault `name` does not use a dynamic name, such as `sender`, before that name
    /// has a value.
    ///
    /// `on` is evaluated before the fault starts, the selector at its start, and `until`
    /// afterwards.
    fn check_dynamic_names(&self, entry: &FaultEntry, name: &str) -> Result<(), Diagnostic> {
        let start_event = entry.on.as_ref().map(|on| &on.event);
        self.check_available(&entry.selection.names(), start_event, Some(name))?;
        if let Some(on) = &entry.on {
            self.check_available(&on.names(), None, Some(name))?;
        }
        if let Some(until) = &entry.until {
            self.check_available(&until.names(), start_event, None)?;
        }
        Ok(())
    }

    /// Rejects names that can have no value yet. `event` is the event that has started the fault,
    /// and `unstarted` is the fault's own name if it has not started.
    fn check_available(
        &self,
        names: &[Spanned<String>],
        event: Option<&TriggerEvent>,
        unstarted: Option<&str>,
    ) -> Result<(), Diagnostic> {
        for name in names {
            let label = match (self.references.get(name.get_ref()), event) {
                (Some(Reference::Sender | Reference::Receiver), None) => {
                    "it refers to the event with which `on` has started this fault"
                }
                (Some(Reference::Receiver), Some(TriggerEvent::Log(_))) => {
                    "a log line has only a `sender`"
                }
                (Some(Reference::Receiver), Some(TriggerEvent::Disk(..))) => {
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

    fn resolve_trigger(
        &mut self,
        entry: Option<&TriggerEntry>,
        rng: &mut Rng,
    ) -> Result<Option<Trigger>, Diagnostic> {
        let Some(entry) = entry else {
            return Ok(None);
        };
        let [from, to] = self.resolve_from_to(None, entry.from.as_ref(), entry.to.as_ref(), rng)?;
        Ok(Some(Trigger {
            event: entry.event.clone(),
            from,
            to,
            skip: entry.skip,
            times: entry.times,
            within: entry.within,
        }))
    }

    /// Returns the selector of a fault, or `None` if it cannot have dynamic names.
    fn resolve_dynamic_targets(
        &mut self,
        entry: &FaultEntry,
        rng: &mut Rng,
    ) -> Result<Option<DynamicTargets>, Diagnostic> {
        let kind = *entry.kind.get_ref();
        let targets = match &entry.selection {
            Selection::AllLinks | Selection::Grudge(_) => return Ok(None),
            Selection::Targets(names) => {
                let members = self.resolve_members(Some(kind), names, rng)?;
                if kind.targets_processes() {
                    self.check_only_nodes(kind, &members.fixed, names.span())?;
                }
                DynamicTargets::Targets(members)
            }
            Selection::Between(left, right) => {
                let [left, right] = self.resolve_dynamic_pair(Some(kind), [left, right], rng)?;
                DynamicTargets::Between(left, right)
            }
            Selection::FromTo(from, to) => {
                let [from, to] =
                    self.resolve_from_to(Some(kind), from.as_ref(), to.as_ref(), rng)?;
                DynamicTargets::FromTo(from, to)
            }
            Selection::Sides(sides) => DynamicTargets::Sides(self.resolve_dynamic_sides(sides)?),
        };
        Ok(Some(targets))
    }

    /// Resolves the fixed names of each side, which must be disjoint, and keeps the dynamic ones.
    fn resolve_dynamic_sides(
        &mut self,
        sides: &Spanned<Sides>,
    ) -> Result<Vec<Members>, Diagnostic> {
        let mut fixed_names = Vec::new();
        let mut dynamic_names = Vec::new();
        for side in sides.get_ref() {
            let names = self.split(side);
            fixed_names.push(names.fixed);
            dynamic_names.push(names.dynamic);
        }

        let fixed_sets = self.resolve_sides(&Spanned::new(sides.span(), fixed_names))?;
        Ok(fixed_sets
            .into_iter()
            .zip(dynamic_names)
            .map(|(fixed, dynamic)| Members { fixed, dynamic })
            .collect())
    }

    /// Resolves the keys `from` and `to`, either of which may be missing.
    fn resolve_from_to(
        &mut self,
        kind: Option<FaultKind>,
        from: Option<&Spanned<NameList>>,
        to: Option<&Spanned<NameList>>,
        rng: &mut Rng,
    ) -> Result<[Option<Members>; 2], Diagnostic> {
        Ok(match (from, to) {
            (Some(from), Some(to)) => self.resolve_dynamic_pair(kind, [from, to], rng)?.map(Some),
            (Some(from), None) => [Some(self.resolve_members(kind, from, rng)?), None],
            (None, Some(to)) => [None, Some(self.resolve_members(kind, to, rng)?)],
            (None, None) => [None, None],
        })
    }

    /// Like [`Resolver::resolve_pair`], but accepts dynamic names. If one side has such a name, a
    /// random choice on the other side is left to the run.
    fn resolve_dynamic_pair(
        &mut self,
        kind: Option<FaultKind>,
        [left, right]: [&Spanned<NameList>; 2],
        rng: &mut Rng,
    ) -> Result<[Members; 2], Diagnostic> {
        let names = [left.to_list(), right.to_list()].concat();
        if self.split(&names).dynamic.is_empty() {
            let sets = self.resolve_pair(kind, [left, right], rng)?;
            return Ok(sets.map(|fixed| Members {
                fixed,
                dynamic: Vec::new(),
            }));
        }

        let mut sides = [
            self.resolve_members(kind, left, rng)?,
            self.resolve_members(kind, right, rng)?,
        ];
        for (index, names) in [left, right].into_iter().enumerate() {
            if let Some(keyword) = self.random_keyword(kind, names)? {
                let opposite = sides[1 - index].clone();
                sides[index] = Members {
                    fixed: self.cluster.empty_set(),
                    dynamic: vec![Reference::Random { keyword, opposite }],
                };
            }
        }
        Ok(sides)
    }

    /// Like [`Resolver::resolve_set`], but accepts dynamic names.
    fn resolve_members(
        &mut self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<Members, Diagnostic> {
        let split = self.split(&names.to_list());
        let fixed = if split.dynamic.is_empty() {
            // Use `resolve_set`, because `names` may be a keyword if it has no dynamic names.
            self.resolve_set(kind, names, rng)?
        } else {
            self.resolve_list(&split.fixed)?
        };
        Ok(Members {
            fixed,
            dynamic: split.dynamic,
        })
    }

    fn split(&self, names: &[Spanned<String>]) -> SplitNames {
        let mut split = SplitNames::default();
        for name in names {
            match self.references.get(name.get_ref()) {
                Some(reference) => split.dynamic.push(reference.clone()),
                None => split.fixed.push(name.clone()),
            }
        }
        split
    }
}
