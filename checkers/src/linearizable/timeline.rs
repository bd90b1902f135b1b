//! Selects the operations that a report draws for a register that is not linearizable.
//!
//! The *offender* is the operation that is blamed for the violation.

use std::collections::BTreeSet;

use super::accesses::Accesses;
use super::blame::is_overwritten;
use super::order;
use super::register::{Access, Call, INITIAL, Value, sources};
use super::violation::Reduction;
use crate::counterexample::{Action, Origin, Reason, Register, RegisterOperation, value_text};
use crate::history::History;

/// The maximum number of operations that are listed because the violation needs them.
const MAX_NEEDED: usize = 40;
/// The maximum number of indeterminate writes that are listed because they wrote the value that the
/// offender observed.
const MAX_ALTERNATIVES: usize = 4;

/// The calls that demonstrate a violation, apart from the offender.
struct Selection {
    reason: Reason,
    /// The value that the calls start from, or `None` for any value.
    initial: Option<Value>,
    required: Vec<usize>,
    optional: Vec<usize>,
}

/// The calls that a counterexample lists.
struct Listing {
    calls: BTreeSet<usize>,
    /// The number of calls at the start of the order that do not fit into the list.
    cut: usize,
    /// The number of needed calls that are not listed.
    omitted: usize,
}

/// A proof that a call observed an overwritten value.
#[derive(Clone, Copy)]
struct Stale {
    /// The last write of that value, or `None` for the initial value.
    source: Option<usize>,
    /// A call with another value that lies between the source and the observer.
    newer: usize,
}

/// Returns the counterexample of a violation.
pub(super) fn build(history: &History, accesses: &Accesses, reduction: &Reduction) -> Register {
    Builder {
        history,
        accesses,
        reduction,
    }
    .build()
}

struct Builder<'a> {
    history: &'a History,
    accesses: &'a Accesses,
    reduction: &'a Reduction<'a>,
}

impl Builder<'_> {
    fn build(&self) -> Register {
        let calls = &self.reduction.calls;
        let selection = match find_stale(calls, self.reduction.excerpt.blamed) {
            Some(stale) => self.select_stale(stale),
            None => self.select_excerpt(),
        };
        let order = order::longest(
            calls,
            selection.initial,
            &selection.required,
            &selection.optional,
        );
        self.to_register(selection, &order)
    }

    /// Converts the selected calls, and a valid `order` of some of them, to the stored form.
    fn to_register(&self, selection: Selection, order: &[usize]) -> Register {
        let Reduction {
            calls,
            excerpt,
            failed_source,
            later_write,
            ..
        } = self.reduction;
        let listing = self.list(&selection, order);
        let mut operations: Vec<RegisterOperation> = listing
            .calls
            .iter()
            .map(|&index| self.operation(self.id(index), &calls[index]))
            .collect();
        if let Some(write) = later_write
            && listing
                .calls
                .iter()
                .all(|&index| self.id(index) != write.operation())
        {
            operations.push(self.operation(write.operation(), &write.call));
            operations.sort_by_key(|operation| operation.begin);
        }

        // If the start of the order is cut off, the rest starts from an unknown value.
        let listed_order = order.iter().skip(listing.cut);
        let initial = match selection.initial {
            Some(value) if listing.cut == 0 => Some(self.text(value)),
            _ => None,
        };

        let key = self.accesses.key_name(self.reduction.blamed().key);
        let failed_write = failed_source.as_ref().map(|source| &source.write);
        Register {
            key: key.map(value_text),
            initial,
            operations,
            failed_write: failed_write.map(|write| self.operation(write.operation, &write.call)),
            omitted: listing.omitted,
            offender: self.id(excerpt.blamed),
            reason: selection.reason,
            order: listed_order.map(|&index| self.id(index)).collect(),
        }
    }

    /// Lists the end of `order`, the other required calls, the offender, and a few indeterminate
    /// writes of the value that the offender observed.
    fn list(&self, selection: &Selection, order: &[usize]) -> Listing {
        let unplaced = selection
            .required
            .iter()
            .filter(|index| !order.contains(index));
        let needed: Vec<usize> = order.iter().chain(unplaced).copied().collect();

        let cut = needed.len().saturating_sub(MAX_NEEDED);
        let mut listed: BTreeSet<usize> = needed[cut..].iter().copied().collect();
        // The reason refers to the source and the newer call, so they are never cut.
        if matches!(selection.reason, Reason::Stale { .. }) {
            listed.extend(&selection.required);
        }
        let omitted = needed.len() - listed.len();

        let calls = &self.reduction.calls;
        let offender = self.reduction.excerpt.blamed;
        let alternatives = sources(calls, offender)
            .rev()
            .filter(|&index| calls[index].end.is_none() && !order.contains(&index));
        listed.extend(alternatives.take(MAX_ALTERNATIVES));
        listed.insert(offender);

        Listing {
            calls: listed,
            cut,
            omitted,
        }
    }

    /// Selects the source of a stale value and the call that replaced it.
    fn select_stale(&self, stale: Stale) -> Selection {
        let (initial, required) = match stale.source {
            Some(source) => (None, vec![source, stale.newer]),
            None => (Some(INITIAL), vec![stale.newer]),
        };
        Selection {
            reason: Reason::Stale {
                source: stale.source.map(|index| self.id(index)),
                newer: self.id(stale.newer),
            },
            initial,
            required,
            optional: writes_between(&self.reduction.calls, stale),
        }
    }

    /// Selects the calls of the excerpt.
    fn select_excerpt(&self) -> Selection {
        let excerpt = &self.reduction.excerpt;
        let (required, optional) = excerpt
            .calls
            .iter()
            .filter(|&&index| index != excerpt.blamed)
            .partition(|index| excerpt.required.contains(index));
        let initial = if excerpt.any_initial_value {
            None
        } else {
            Some(INITIAL)
        };
        Selection {
            reason: self.excerpt_reason(),
            initial,
            required,
            optional,
        }
    }

    /// Returns the reason why the blamed call of the excerpt is impossible.
    fn excerpt_reason(&self) -> Reason {
        let Reduction {
            calls,
            excerpt,
            only_node,
            failed_source,
            later_write,
            ..
        } = self.reduction;
        let offender = excerpt.blamed;

        if let (Some(write), None) = (later_write, failed_source) {
            return Reason::WrittenLater {
                write: write.operation(),
            };
        }

        let expected = calls[offender].operation.expected();
        let needs_writer = expected.is_some_and(|value| value != INITIAL);
        if needs_writer && sources(calls, offender).next().is_none() {
            return Reason::Unwritten;
        }

        Reason::Conflict {
            possible: excerpt
                .possible
                .iter()
                .map(|&value| self.text(value))
                .collect(),
            overwritten: is_overwritten(calls, offender),
            only_node: *only_node,
        }
    }

    /// Converts `call`, whose index in [`History::operations`] is `id`.
    fn operation(&self, id: usize, call: &Call) -> RegisterOperation {
        let action = match call.operation {
            Access::Read(_) if self.history.operations[id].f == "cas" => Action::CasNotFound,
            Access::Read(value) => Action::Read {
                value: self.text(value),
            },
            Access::Write(value) => Action::Write {
                value: self.text(value),
            },
            Access::Cas(from, to) => Action::Cas {
                from: self.text(from),
                to: self.text(to),
            },
            Access::FailedCas(from) => Action::RejectedCas {
                from: self.text(from),
            },
        };
        RegisterOperation {
            origin: Origin::new(self.history, id),
            action,
            begin: call.begin,
            end: call.end,
        }
    }

    /// Converts the index of a call to its index in [`History::operations`].
    fn id(&self, index: usize) -> usize {
        self.reduction.entries[index].operation()
    }

    fn text(&self, value: Value) -> String {
        value_text(self.accesses.values.text(value))
    }
}

/// Tries to prove that `reader` observed an overwritten value.
fn find_stale(calls: &[Call], reader: usize) -> Option<Stale> {
    let observed = calls[reader].operation.expected()?;
    let source = sources(calls, reader).max_by_key(|&index| calls[index].deadline());
    let written_until = match source {
        // An indeterminate write may have taken effect just before the reader.
        Some(index) => calls[index].end?,
        None if observed == INITIAL => 0,
        None => return None,
    };

    // These calls left another value entirely between the source and the reader.
    let in_between = (0..calls.len()).filter(|&index| {
        let call = &calls[index];
        written_until < call.begin
            && call.ends_before(calls[reader].begin)
            && call
                .operation
                .result()
                .is_some_and(|value| value != observed)
    });

    // Prefer a call that replaces the value directly, because it needs no further explanation.
    let newer = in_between.min_by_key(|&index| {
        let expected = calls[index].operation.expected();
        let is_indirect = expected.is_some_and(|value| value != observed);
        (is_indirect, calls[index].end)
    })?;
    Some(Stale { source, newer })
}

/// Returns the writes that can have taken effect between the source of a stale value and the newer
/// call.
fn writes_between(calls: &[Call], Stale { source, newer }: Stale) -> Vec<usize> {
    let start = source.map_or(0, |index| calls[index].begin);
    (0..calls.len())
        .filter(|&index| Some(index) != source && index != newer)
        .filter(|&index| {
            let call = &calls[index];
            !call.operation.is_read_only()
                && start < call.deadline()
                && call.begins_before_end_of(&calls[newer])
        })
        .collect()
}
