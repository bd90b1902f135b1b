//! Checks the references between faults: `after`, and the name of a fault in place of a node's.

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_protocol::diagnostic::{Diagnostic, did_you_mean};
use swelkie_protocol::text::list;

use super::Resolver;
use crate::diagnostics::{error_at, warning_at};
use crate::dynamic::Reference;
use crate::entries::FaultEntry;
use crate::format::{Selection, Spanned};

/// The maximum number of fault names that an error lists.
const MAX_LISTED_FAULTS: usize = 8;

/// The names of the faults on which other faults depend.
#[derive(Default)]
pub(super) struct Dependencies {
    /// The faults whose name is used in place of a node's.
    pub(super) targeted: FxHashSet<String>,
    /// The faults that an `after` names.
    pub(super) awaited: FxHashSet<String>,
}

/// The `[[fault]]` tables by name.
type EntriesByName<'a> = FxHashMap<&'a str, &'a FaultEntry>;

impl Resolver<'_> {
    /// Checks the references between `entries`, whose names are `names`. Returns the names of the
    /// faults that are referred to.
    pub(super) fn check_dependencies(
        &mut self,
        entries: &[FaultEntry],
        names: &[String],
    ) -> Result<Dependencies, Diagnostic> {
        let by_name: EntriesByName = names.iter().map(String::as_str).zip(entries).collect();

        let mut dependencies = Dependencies::default();
        for (entry, name) in entries.iter().zip(names) {
            if let Some(after) = &entry.after {
                self.check_after(name, after, &by_name, names)?;
                dependencies.awaited.insert(after.get_ref().clone());
            }

            for used in entry.endpoint_names() {
                if let Some(Reference::Fault(_)) = self.references.get(used.get_ref()) {
                    let targeted = by_name[used.get_ref().as_str()];
                    check_not_repeated(&used, targeted)?;
                    check_has_targets(&used, targeted)?;
                    dependencies.targeted.insert(used.into_inner());
                }
            }
        }
        check_no_cycles(names, &by_name)?;
        Ok(dependencies)
    }

    /// Checks that the fault `name` can wait for the fault `after`. If that fault cannot end
    /// before the time limit, the result is a warning instead of an error.
    fn check_after(
        &mut self,
        name: &str,
        after: &Spanned<String>,
        by_name: &EntriesByName,
        names: &[String],
    ) -> Result<(), Diagnostic> {
        let Some(awaited) = by_name.get(after.get_ref().as_str()) else {
            return Err(unknown_fault(after, names));
        };
        check_not_repeated(after, awaited)?;

        if !awaited.can_end() {
            let message = format!("`{}` lasts until the time limit", after.get_ref());
            let warning = warning_at(after.span(), message)
                .with_label(format!("`{name}` can never start"))
                .with_help("end it with `for`, `until` or `count`");
            self.warn(warning);
        }
        Ok(())
    }
}

fn unknown_fault(name: &Spanned<String>, names: &[String]) -> Diagnostic {
    let text = name.get_ref();
    let known = list(names, MAX_LISTED_FAULTS);
    error_at(name.span(), format!("unknown fault `{text}`"))
        .with_label(format!("expected the name of a fault: {known}"))
        .with_suggestion(did_you_mean(text, names.iter().map(String::as_str)))
}

/// Rejects a reference to `entry` if it stands for several faults.
fn check_not_repeated(name: &Spanned<String>, entry: &FaultEntry) -> Result<(), Diagnostic> {
    if entry.every.is_none() {
        return Ok(());
    }
    let message = format!("cannot refer to `{}`, which has `every`", name.get_ref());
    let label = "expected a fault that does not repeat";
    Err(error_at(name.span(), message).with_label(label))
}

/// Rejects a chain of `after` keys that leads back to one of its faults. Every name in an `after`
/// must be that of a fault.
fn check_no_cycles(names: &[String], by_name: &EntriesByName) -> Result<(), Diagnostic> {
    // A walk ends at a fault that an earlier walk has visited, so each fault is visited only once.
    let mut visited = FxHashSet::default();
    for name in names {
        let mut path = Vec::new();
        let mut current = name.as_str();
        while let Some(after) = &by_name[current].after {
            if !visited.insert(current) {
                let Some(start) = path.iter().position(|&earlier| earlier == current) else {
                    break;
                };
                path.push(current);
                let cycle = path[start..].join(" after ");
                return Err(error_at(after.span(), "`after` forms a cycle").with_label(cycle));
            }
            path.push(current);
            current = after.get_ref();
        }
    }
    Ok(())
}

fn check_has_targets(name: &Spanned<String>, entry: &FaultEntry) -> Result<(), Diagnostic> {
    if !matches!(entry.selection, Selection::AllLinks | Selection::Grudge(_)) {
        return Ok(());
    }
    let message = format!("fault `{}` does not target any nodes", name.get_ref());
    let label = "expected a fault with `targets`, `from`, `to`, `between` or `sides`";
    Err(error_at(name.span(), message).with_label(label))
}
