//! Turns a `[[fault]]` table into one fault for each of its occurrences.

use std::time::Duration;

use swelkie_network::Links;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Rng, Seed};

use super::Resolver;
use super::dependencies::Dependencies;
use crate::action::Action;
use crate::diagnostics::{error_at, warning_at};
use crate::entries::FaultEntry;
use crate::format::Selection;
use crate::kinds::FaultEffect;
use crate::plan::{Fault, MAX_FAULTS};
use crate::reactive::Reactive;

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
        if entry.is_instant_hold() {
            let warning = warning_at(
                entry.kind.span(),
                "this hold releases its message immediately",
            );
            self.warn(warning.with_help("add `for` or `until` to keep the message back"));
        }

        let period = entry
            .every
            .as_ref()
            .map_or(Duration::ZERO, |every| *every.get_ref());
        let mut last_suffix = 0;

        // The targets are validated even if the fault never starts.
        for index in 0..count.max(1) {
            let warning_count = self.warnings.len();

            // Each occurrence has its own random stream, and so chooses its own targets.
            let mut rng = seed.fork(&(index + 1).to_string());
            let mut reactive = self.resolve_reactive(entry, name, dependencies, &mut rng)?;
            let action = self.resolve_action(entry, &reactive, &mut rng)?;

            // A reactive fault stays, so that the run reports that it never fired.
            if count == 0 && reactive.is_static() && !dependencies.awaited.contains(name) {
                break;
            }

            if index > 0 {
                // Only the first occurrence reports warnings; later ones would repeat them.
                self.warnings.truncate(warning_count);
                // The time limit may leave a later occurrence no time to fire.
                reactive.optional |= !reactive.is_static();
            }

            let occurrence_name = match entry.every {
                Some(_) => self.next_name(&format!("{name}."), &mut last_suffix),
                None => name.to_owned(),
            };
            self.faults.push(Fault::new(
                occurrence_name,
                entry.origin(),
                *entry.at.get_ref() + period * index,
                entry.duration,
                action,
                reactive,
                self.cluster,
            ));
        }
        Ok(())
    }

    /// Returns the number of times the fault starts before the time limit.
    fn count_occurrences(&mut self, entry: &FaultEntry, name: &str) -> Result<u32, Diagnostic> {
        let limit = self.cluster.time_limit;
        let remaining = limit.saturating_sub(*entry.at.get_ref());
        if remaining.is_zero() {
            let message = format!("`{name}` would start after operations have ended");
            let warning = warning_at(entry.at.span(), message)
                .with_label(format!("the time limit is {}", exact_duration(limit)))
                .with_help("this fault is skipped");
            self.warn(warning);
            return Ok(0);
        }

        let Some(every) = &entry.every else {
            return Ok(1);
        };

        // The first occurrence starts at `at`, so a partial period counts too.
        let count = remaining.as_nanos().div_ceil(every.get_ref().as_nanos());
        if count > MAX_FAULTS as u128 {
            let message = format!("`every` generates {count} faults; the limit is {MAX_FAULTS}");
            return Err(error_at(every.span(), message).with_label("expected a longer duration"));
        }
        Ok(count as u32)
    }

    /// Resolves the effect and, unless `reactive` has them, the targets of a fault.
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
                    fault: *fault,
                    forever: entry.forever,
                    wipe: entry.wipe,
                })
            }
            // The empty set of links is a placeholder, which is replaced when the fault starts.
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
