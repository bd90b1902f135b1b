//! Selects the operations that a report draws for a register that is not linearizable.

use std::collections::BTreeSet;

use super::accesses::{Accesses, KeyAccess, NO_KEY};
use super::blame::is_overwritten;
use super::chains::INITIAL;
use super::excerpt::Excerpt;
use super::failed::FailedSource;
use super::models::{Access, Value};
use super::{Call, order};
use crate::counterexample::{Action, Origin, Reason, Register, RegisterOperation, value_text};
use crate::history::History;

/// The maximum number of operations that are listed because the violation needs them.
const MAX_NEEDED: usize = 40;
/// The maximum number of indeterminate writes that are listed because they seem to explain it.
const MAX_ALTERNATIVES: usize = 4;

/// The calls that demonstrate a violation, apart from the offender.
struct Selection {
    reason: Reason,
    /// `true` if the calls start from the register's initial value, and not from any value.
    from_initial: bool,
    required: Vec<usize>,
    optional: Vec<usize>,
}

/// Returns the counterexample for `excerpt`, whose indices refer to both `entries` and `calls`.
/// `only_node` is passed on to [`Reason::Conflict`].
pub(super) fn build(
    history: &History,
    accesses: &Accesses,
    entries: &[&KeyAccess],
    calls: &[Call<Access>],
    excerpt: &Excerpt,
    only_node: bool,
    failed: Option<&FailedSource>,
) -> Register {
    let text = |value: Value| value_text(accesses.values.text(value));
    let id = |index: usize| entries[index].operation as usize;
    let offender = excerpt.blamed;
    let selection = match stale(calls, offender) {
        Some((source, newer)) => Selection {
            reason: Reason::Stale {
                source: source.map(id),
                newer: id(newer),
            },
            from_initial: source.is_none(),
            required: source.into_iter().chain([newer]).collect(),
            optional: writes_between(calls, source, newer),
        },
        None => {
            let observed = calls[offender].operation.expected();
            let unwritten = observed.is_some_and(|value| value != INITIAL)
                && sources(calls, offender).next().is_none();
            let others = excerpt.calls.iter().filter(|&&index| index != offender);
            let (required, optional) = others.partition(|index| excerpt.required.contains(index));
            Selection {
                reason: match unwritten {
                    true => Reason::Unwritten,
                    false => Reason::Conflict {
                        possible: excerpt.possible.iter().copied().map(text).collect(),
                        overwritten: is_overwritten(calls, offender),
                        only_node,
                    },
                },
                from_initial: !excerpt.any_initial_value,
                required,
                optional,
            }
        }
    };

    let initial = selection.from_initial.then_some(INITIAL);
    let order = order::longest(calls, initial, &selection.required, &selection.optional);
    let unplaced = (selection.required.iter()).filter(|index| !order.contains(index));
    let needed: Vec<usize> = order.iter().chain(unplaced).copied().collect();
    // A suffix of the order is still valid, from the value that the omitted calls left.
    let cut = needed.len().saturating_sub(MAX_NEEDED);
    let mut listed: BTreeSet<usize> = needed[cut..].iter().copied().collect();
    if matches!(selection.reason, Reason::Stale { .. }) {
        listed.extend(&selection.required);
    }
    let omitted = needed.len() - listed.len();
    let alternatives = sources(calls, offender)
        .rev()
        .filter(|index| calls[*index].end.is_none() && !order.contains(index));
    listed.extend(alternatives.take(MAX_ALTERNATIVES).chain([offender]));
    let operation = |index: usize, call: &Call<Access>| RegisterOperation {
        origin: Origin::new(history, index),
        action: match call.operation {
            Access::Read(value) => Action::Read { value: text(value) },
            Access::Write(value) => Action::Write { value: text(value) },
            Access::Cas(from, to) => Action::Cas {
                from: text(from),
                to: text(to),
            },
            Access::FailedCas(from) => Action::RejectedCas { from: text(from) },
        },
        begin: call.begin,
        end: call.end,
    };
    let key = accesses.keys.text(entries[offender].key);
    Register {
        key: (key != NO_KEY).then(|| value_text(key)),
        initial: initial.filter(|_| cut == 0).map(text),
        operations: listed
            .into_iter()
            .map(|index| operation(id(index), &calls[index]))
            .collect(),
        failed_write: failed.map(|failed| operation(failed.write.operation, &failed.write.call)),
        omitted,
        offender: id(offender),
        reason: selection.reason,
        order: order.into_iter().skip(cut).map(id).collect(),
    }
}

/// Returns the writes of the value that `reader` observed that began before it completed.
pub(super) fn sources(
    calls: &[Call<Access>],
    reader: usize,
) -> impl DoubleEndedIterator<Item = usize> {
    let observed = calls[reader].operation.expected();
    (0..calls.len()).filter(move |&index| {
        let access = calls[index].operation;
        observed.is_some()
            // A cas from the value to itself cannot provide the value.
            && access.expected() != observed
            && access.written() == observed
            && Some(calls[index].begin) < calls[reader].end
    })
}

/// Proves that `reader` observed an overwritten value. Returns the last write of that value, or
/// `None` for the initial value, and a call with another value that lies between it and `reader`.
fn stale(calls: &[Call<Access>], reader: usize) -> Option<(Option<usize>, usize)> {
    let observed = calls[reader].operation.expected()?;
    let source =
        sources(calls, reader).max_by_key(|&index| (calls[index].end.is_none(), calls[index].end));
    let written_until = match source {
        Some(index) => calls[index].end?,
        None if observed == INITIAL => 0,
        None => return None,
    };
    let newer = (0..calls.len()).filter(|&index| {
        let call = &calls[index];
        written_until < call.begin
            && call.end.is_some_and(|end| end < calls[reader].begin)
            && (call.operation.result()).is_some_and(|value| value != observed)
    });
    // Prefer a call that replaces the value directly, because it needs no further explanation.
    let newer = newer.min_by_key(|&index| {
        let expected = calls[index].operation.expected();
        let indirect = expected.is_some_and(|value| value != observed);
        (indirect, calls[index].end)
    })?;
    Some((source, newer))
}

/// Returns the writes that can have taken effect after `source` and before `newer`.
fn writes_between(calls: &[Call<Access>], source: Option<usize>, newer: usize) -> Vec<usize> {
    let start = source.map_or(0, |index| calls[index].begin);
    let between = (0..calls.len()).filter(|&index| {
        let call = &calls[index];
        ![source, Some(newer)].contains(&Some(index))
            && call.operation.written().is_some()
            && call.end.is_none_or(|end| start < end)
            && Some(call.begin) < calls[newer].end
    });
    between.collect()
}
