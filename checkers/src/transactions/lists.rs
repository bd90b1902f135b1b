//! Lists that transactions append to: a read shows the order of all appends so far.
//!
//! Every read of a key should show a beginning of the longest one. What was never seen was
//! appended after all that was.
//!
//! ```text
//!   longest read   1 2 3 4
//!   another        1 2          a beginning: it saw version 2, and not yet 3
//!   another        1 3          incompatible-order: no list grows into both
//! ```

use std::iter::successors;

use crate::elements::Element;
use crate::history::Outcome;

use super::evidence::{Anomalies, Evidence};
use super::log::TransactionLog;
use super::versions::{Id, UNKNOWN, UNSEEN, Versions};
use super::visibility::aborted_read;

/// No read of this key.
const NO_STEP: u32 = u32::MAX;

/// What the longest read of a key shows.
#[derive(Clone, Default)]
struct Order {
    /// The last version at each place, leaving out repetitions and what nobody wrote.
    versions: Vec<Id>,
    /// The last version that did not fail.
    last: Id,
    /// The first version that did, and its place.
    aborted: Option<(usize, Id)>,
}

/// Finds out what every read saw and in which order versions came, and what is wrong with
/// the lists themselves.
pub(super) fn order(log: &TransactionLog, versions: &mut Versions, found: &mut Anomalies) {
    let longest = longest_reads(log, versions);
    // Per version: its place in the longest list.
    let mut places = vec![UNSEEN; versions.list.len()];
    let orders: Vec<Order> = (0..)
        .zip(&longest)
        .map(|(key, &step)| append_order(log, versions, key, step, &mut places, found))
        .collect();
    for (writer, _) in log.transactions.iter().enumerate() {
        for step in log.steps_of(writer) {
            let key = log.steps[step].key;
            if versions.is_ambiguous(key) {
                continue;
            }
            let order = &orders[key as usize];
            if log.steps[step].writes {
                append_unseen(log, versions, step, order, &places);
                in_order(log, versions, step, &longest, &places, found);
            } else {
                let longest = longest[key as usize] as usize;
                read(log, versions, step, order, longest, found);
            }
        }
    }
    // For each key, the longest read so far in the current transaction.
    let mut own_longest: Vec<Option<usize>> = vec![None; log.elements.len()];
    for step in 0..log.steps.len() {
        let longest = &mut own_longest[log.steps[step].key as usize];
        *longest = longest.filter(|_| versions.earlier[step].is_some());
        within(log, versions, step, &places, *longest, found);
        let longer = longest.is_none_or(|read| log.values(read).len() < log.values(step).len());
        if longer && !log.steps[step].writes {
            *longest = Some(step);
        }
    }
    versions.indices = places;
}

/// Per key: the first of its longest reads.
fn longest_reads(log: &TransactionLog, versions: &Versions) -> Vec<u32> {
    let mut longest = vec![NO_STEP; log.elements.len()];
    for (number, step) in (0..).zip(&log.steps) {
        let best = &mut longest[step.key as usize];
        let longer = || {
            *best == NO_STEP || log.values(*best as usize).len() < log.values(number as usize).len()
        };
        if !step.writes && longer() && !versions.is_ambiguous(step.key) {
            *best = number;
        }
    }
    longest
}

/// Takes the order of a key's versions from its longest read.
fn append_order(
    log: &TransactionLog,
    versions: &mut Versions,
    key: Element,
    step: u32,
    places: &mut [u32],
    found: &mut Anomalies,
) -> Order {
    let mut order = Order::default();
    if versions.of(key).is_empty() {
        return order;
    }
    order.last = versions.initial(key);
    if step == NO_STEP {
        return order;
    }
    let reader = log.transaction_of(step as usize);
    let tell = |what: &str, value| Evidence {
        text: format!(
            "{} read key {} as {}, {what} {}",
            log.name(reader),
            log.text(key),
            log.shown(step as usize),
            log.text(value)
        ),
        key: Some(key),
        transactions: vec![reader],
    };
    let (mut shown, mut aborted) = (order.last, None);
    for (place, &value) in log.values(step as usize).iter().enumerate() {
        match versions.find(key, value) {
            None => found.add("phantom", || tell("but nobody appended", value)),
            Some(version) if places[version as usize] != UNSEEN => {
                found.add("duplicate-elements", || tell("which repeats", value));
            }
            Some(version) => {
                places[version as usize] = place as u32;
                versions.before[version as usize] = order.last;
                shown = version;
                let writer = versions.list[version as usize].writer;
                match log.transactions[writer as usize].outcome {
                    Outcome::Fail => {
                        order.aborted.get_or_insert((place, version));
                        aborted = Some(writer);
                    }
                    outcome => {
                        order.last = version;
                        if let Some(aborted) = aborted.filter(|_| outcome == Outcome::Ok) {
                            found.add("dirty-update", || {
                                dirty_update(log, key, value, aborted, writer)
                            });
                        }
                        aborted = aborted.filter(|_| outcome != Outcome::Ok);
                    }
                }
            }
        }
        order.versions.push(shown);
    }
    order
}

fn dirty_update(
    log: &TransactionLog,
    key: Element,
    value: Element,
    aborted: u32,
    writer: u32,
) -> Evidence {
    Evidence {
        text: format!(
            "{} appended {} to key {} on top of what {} had appended, which failed",
            log.name(writer),
            log.text(value),
            log.text(key),
            log.name(aborted)
        ),
        key: Some(key),
        transactions: vec![aborted, writer],
    }
}

/// An append that no read shows came after all that were shown, and after the unseen ones
/// of its own transaction.
fn append_unseen(
    log: &TransactionLog,
    versions: &mut Versions,
    step: usize,
    order: &Order,
    places: &[u32],
) {
    let version = versions.seen[step];
    if version == UNKNOWN || places[version as usize] != UNSEEN || versions.aborted(log, version) {
        return;
    }
    let own = versions.own_write_before(step);
    let own = own.map(|own| versions.seen[own]);
    let unseen = own.filter(|&own| own != UNKNOWN && places[own as usize] == UNSEEN);
    versions.before[version as usize] = unseen.unwrap_or(order.last);
    let version = &mut versions.list[version as usize];
    version.open = log.transactions[version.writer as usize].outcome != Outcome::Ok;
}

/// What a transaction appended twice stands in the list in that order.
fn in_order(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    longest: &[u32],
    places: &[u32],
    found: &mut Anomalies,
) {
    let place = |step: usize| match versions.seen[step] {
        UNKNOWN => UNSEEN,
        version => places[version as usize],
    };
    let own = versions.own_write_before(step);
    let Some(own) = own.filter(|&own| place(step) != UNSEEN && place(own) > place(step)) else {
        return;
    };
    let writer = log.transaction_of(step);
    if log.transactions[writer as usize].outcome == Outcome::Fail {
        return;
    }
    found.add("internal", || {
        let key = log.steps[step].key;
        let read = longest[key as usize] as usize;
        let reader = log.transaction_of(read);
        let value = |step: usize| log.text(log.values(step)[0]);
        Evidence {
            text: format!(
                "{} appended {} to key {} and then {}, but {} read it as {}",
                log.name(writer),
                value(own),
                log.text(key),
                value(step),
                log.name(reader),
                log.shown(read)
            ),
            key: Some(key),
            transactions: vec![writer, reader],
        }
    });
}

/// What a read saw, and whether it could.
fn read(
    log: &TransactionLog,
    versions: &mut Versions,
    step: usize,
    order: &Order,
    longest: usize,
    found: &mut Anomalies,
) {
    let (key, list) = (log.steps[step].key, log.values(step));
    let aborted = if list.is_empty() {
        versions.seen[step] = versions.initial(key);
        None
    } else if log.values(longest).starts_with(list) {
        versions.seen[step] = order.versions[list.len() - 1];
        let aborted = order.aborted.filter(|&(place, _)| place < list.len());
        aborted.map(|(_, version)| version)
    } else {
        found.add("incompatible-order", || incompatible(log, step, longest));
        let mut shown = list.iter().filter_map(|&value| versions.find(key, value));
        shown.find(|&version| versions.aborted(log, version))
    };
    if let Some(version) = aborted {
        found.add("G1a", || aborted_read(log, versions, step, version));
    }
}

fn incompatible(log: &TransactionLog, step: usize, longest: usize) -> Evidence {
    let readers = [log.transaction_of(step), log.transaction_of(longest)];
    Evidence {
        text: format!(
            "{} read key {} as {}, but {} read it as {}: no list grows into both",
            log.name(readers[0]),
            log.text(log.steps[step].key),
            log.shown(step),
            log.name(readers[1]),
            log.shown(longest)
        ),
        key: Some(log.steps[step].key),
        transactions: readers.into(),
    }
}

/// Whether a transaction sees its own appends, no earlier than it makes them, and otherwise
/// what it saw before.
fn within(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    places: &[u32],
    longest_read: Option<usize>,
    found: &mut Anomalies,
) {
    let key = log.steps[step].key;
    let tell = |told: String| {
        let transaction = log.transaction_of(step);
        Evidence {
            text: format!("{} {told}", log.name(transaction)),
            key: Some(key),
            transactions: vec![transaction],
        }
    };
    if log.steps[step].writes {
        let version = versions.seen[step];
        if version != UNKNOWN
            && let Some(read) = longest_read
            && (places[version as usize] as usize) < log.values(read).len()
        {
            found.add("future-read", || {
                let (shown, value) = (log.shown(read), log.text(log.values(step)[0]));
                let key = log.text(key);
                tell(format!(
                    "read key {key} as {shown} before it appended {value} itself"
                ))
            });
        }
        return;
    }
    let result = log.values(step);
    let previous_append = |&step: &usize| versions.own_write_before(step);
    let mut own_appends = successors(previous_append(&step), previous_append);
    let mut latest_first = result.iter().rev();
    if !own_appends.all(|write| latest_first.next() == log.values(write).first()) {
        return found.add("internal", || {
            let (key, shown) = (log.text(key), log.shown(step));
            tell(format!(
                "read key {key} as {shown}, which does not end with its own appends"
            ))
        });
    }
    // Apart from the appends since then, the read must repeat the previous one.
    let mut earlier = versions.steps_before(step).enumerate();
    if let Some((appends, read)) = earlier.find(|&(_, earlier)| !log.steps[earlier].writes)
        && log.values(read) != &result[..result.len() - appends]
    {
        found.add("non-repeatable-read", || {
            let (key, then, now) = (log.text(key), log.shown(read), log.shown(step));
            tell(format!("read key {key} as {then} and then as {now}"))
        });
    }
}
