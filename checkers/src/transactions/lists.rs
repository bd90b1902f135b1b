//! Infers the version order of append-only lists, in which a read reveals all earlier appends.
//!
//! Every read of a key must be a prefix of the longest read. An append that no read observed
//! follows all observed appends.
//!
//! ```text
//!   longest read   1 2 3 4
//!   another read   1 2          a prefix: it observed version 2, but not 3
//!   another read   1 3          incompatible-order: neither is a prefix of the other
//! ```

use std::iter::successors;

use crate::history::Outcome;
use crate::value_table::ValueId;

use super::evidence::{Anomalies, Evidence};
use super::log::TransactionLog;
use super::versions::{UNKNOWN, UNOBSERVED, VersionId, Versions};
use super::visibility::aborted_read;

/// The step index for a key that was never read.
const NO_STEP: u32 = u32::MAX;

/// The version order that the longest read of a key reveals.
#[derive(Clone, Default)]
struct ListOrder {
    /// The version at each index. A duplicate or unexpected element repeats the previous version.
    versions: Vec<VersionId>,
    /// The last version whose writer did not fail.
    last: VersionId,
    /// The index and id of the first version whose writer failed.
    aborted: Option<(usize, VersionId)>,
}

/// Resolves each read to a version, orders the versions, and reports anomalies within the lists.
pub(super) fn infer_order(
    log: &TransactionLog,
    versions: &mut Versions,
    anomalies: &mut Anomalies,
) {
    let longest = longest_reads(log, versions);
    // For each version, its index in the longest read.
    let mut indices = vec![UNOBSERVED; versions.list.len()];
    let orders: Vec<ListOrder> = (0..)
        .zip(&longest)
        .map(|(key, &step)| append_order(log, versions, key, step, &mut indices, anomalies))
        .collect();
    for (writer, _) in log.transactions.iter().enumerate() {
        for step in log.steps_of(writer) {
            let key = log.steps[step].key;
            if versions.is_ambiguous(key) {
                continue;
            }
            let order = &orders[key as usize];
            if log.steps[step].is_write {
                order_unobserved_append(log, versions, step, order, &indices);
                check_append_order(log, versions, step, &longest, &indices, anomalies);
            } else {
                let longest = longest[key as usize] as usize;
                check_read(log, versions, step, order, longest, anomalies);
            }
        }
    }
    // For each key, the longest read so far in the current transaction.
    let mut own_longest: Vec<Option<usize>> = vec![None; log.interned.len()];
    for step in 0..log.steps.len() {
        let longest = &mut own_longest[log.steps[step].key as usize];
        *longest = longest.filter(|_| versions.previous_step[step].is_some());
        check_internal(log, versions, step, &indices, *longest, anomalies);
        let longer = longest.is_none_or(|read| log.values(read).len() < log.values(step).len());
        if longer && !log.steps[step].is_write {
            *longest = Some(step);
        }
    }
    versions.indices = indices;
}

/// Returns the step of the first longest read of each key, or [`NO_STEP`].
fn longest_reads(log: &TransactionLog, versions: &Versions) -> Vec<u32> {
    let mut longest = vec![NO_STEP; log.interned.len()];
    for (index, step) in (0..).zip(&log.steps) {
        let best = &mut longest[step.key as usize];
        let longer = || {
            *best == NO_STEP || log.values(*best as usize).len() < log.values(index as usize).len()
        };
        if !step.is_write && longer() && !versions.is_ambiguous(step.key) {
            *best = index;
        }
    }
    longest
}

/// Derives the order of a key's versions from its longest read, `step`.
fn append_order(
    log: &TransactionLog,
    versions: &mut Versions,
    key: ValueId,
    step: u32,
    indices: &mut [u32],
    anomalies: &mut Anomalies,
) -> ListOrder {
    let mut order = ListOrder::default();
    if versions.for_key(key).is_empty() {
        return order;
    }
    order.last = versions.initial(key);
    if step == NO_STEP {
        return order;
    }
    let reader = log.transaction_of(step as usize);
    let describe = |problem: &str, value| Evidence {
        text: format!(
            "{} read key {} as {}, {problem} {}",
            log.name(reader),
            log.text(key),
            log.format_values(step as usize),
            log.text(value)
        ),
        key: Some(key),
        transactions: vec![reader],
        cases: Vec::new(),
    };
    let (mut latest, mut aborted) = (order.last, None);
    for (index, &value) in log.values(step as usize).iter().enumerate() {
        match versions.find(key, value) {
            None => anomalies.add("unexpected", || {
                describe("but no transaction appended", value)
            }),
            Some(version) if indices[version as usize] != UNOBSERVED => {
                anomalies.add("duplicate-elements", || {
                    describe("which contains a duplicate of", value)
                });
            }
            Some(version) => {
                indices[version as usize] = index as u32;
                versions.predecessor[version as usize] = order.last;
                latest = version;
                let writer = versions.list[version as usize].writer;
                match log.transactions[writer as usize].outcome {
                    Outcome::Fail => {
                        order.aborted.get_or_insert((index, version));
                        aborted = Some(writer);
                    }
                    outcome => {
                        order.last = version;
                        if let Some(aborted) = aborted.filter(|_| outcome == Outcome::Ok) {
                            anomalies.add("dirty-update", || {
                                dirty_update(log, key, value, aborted, writer)
                            });
                        }
                        aborted = aborted.filter(|_| outcome != Outcome::Ok);
                    }
                }
            }
        }
        order.versions.push(latest);
    }
    order
}

fn dirty_update(
    log: &TransactionLog,
    key: ValueId,
    value: ValueId,
    aborted: u32,
    writer: u32,
) -> Evidence {
    Evidence {
        text: format!(
            "{} appended {} to key {} on top of an append by {}, which aborted",
            log.name(writer),
            log.text(value),
            log.text(key),
            log.name(aborted)
        ),
        key: Some(key),
        transactions: vec![aborted, writer],
        cases: Vec::new(),
    }
}

/// Orders an append that no read observed: it follows all observed appends, and the earlier
/// unobserved appends of its own transaction.
fn order_unobserved_append(
    log: &TransactionLog,
    versions: &mut Versions,
    step: usize,
    order: &ListOrder,
    indices: &[u32],
) {
    let version = versions.by_step[step];
    if version == UNKNOWN
        || indices[version as usize] != UNOBSERVED
        || versions.is_aborted(log, version)
    {
        return;
    }
    let own_write = versions.own_write_before(step);
    let own_write = own_write.map(|own_write| versions.by_step[own_write]);
    let unobserved = own_write
        .filter(|&own_write| own_write != UNKNOWN && indices[own_write as usize] == UNOBSERVED);
    versions.predecessor[version as usize] = unobserved.unwrap_or(order.last);
    let version = &mut versions.list[version as usize];
    version.indeterminate = log.transactions[version.writer as usize].outcome != Outcome::Ok;
}

/// Checks that two appends of one transaction appear in the list in program order.
fn check_append_order(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    longest: &[u32],
    indices: &[u32],
    anomalies: &mut Anomalies,
) {
    let index_of = |step: usize| match versions.by_step[step] {
        UNKNOWN => UNOBSERVED,
        version => indices[version as usize],
    };
    let own_write = versions.own_write_before(step);
    let Some(own_write) = own_write
        .filter(|&own_write| index_of(step) != UNOBSERVED && index_of(own_write) > index_of(step))
    else {
        return;
    };
    let writer = log.transaction_of(step);
    if log.transactions[writer as usize].outcome == Outcome::Fail {
        return;
    }
    anomalies.add("internal", || {
        let key = log.steps[step].key;
        let read = longest[key as usize] as usize;
        let reader = log.transaction_of(read);
        let value = |step: usize| log.text(log.values(step)[0]);
        Evidence {
            text: format!(
                "{} appended {} to key {} and then {}, but {} read it as {}",
                log.name(writer),
                value(own_write),
                log.text(key),
                value(step),
                log.name(reader),
                log.format_values(read)
            ),
            key: Some(key),
            transactions: vec![writer, reader],
            cases: Vec::new(),
        }
    });
}

/// Resolves a read to a version, and checks it for `incompatible-order` and G1a.
fn check_read(
    log: &TransactionLog,
    versions: &mut Versions,
    step: usize,
    order: &ListOrder,
    longest: usize,
    anomalies: &mut Anomalies,
) {
    let (key, list) = (log.steps[step].key, log.values(step));
    let aborted = if list.is_empty() {
        versions.by_step[step] = versions.initial(key);
        None
    } else if log.values(longest).starts_with(list) {
        versions.by_step[step] = order.versions[list.len() - 1];
        let aborted = order.aborted.filter(|&(index, _)| index < list.len());
        aborted.map(|(_, version)| version)
    } else {
        anomalies.add("incompatible-order", || incompatible(log, step, longest));
        let mut observed = list.iter().filter_map(|&value| versions.find(key, value));
        observed.find(|&version| versions.is_aborted(log, version))
    };
    if let Some(version) = aborted {
        anomalies.add("G1a", || aborted_read(log, versions, step, version));
    }
}

fn incompatible(log: &TransactionLog, step: usize, longest: usize) -> Evidence {
    let readers = [log.transaction_of(step), log.transaction_of(longest)];
    Evidence {
        text: format!(
            "{} read key {} as {}, but {} read it as {}: neither is a prefix of the other",
            log.name(readers[0]),
            log.text(log.steps[step].key),
            log.format_values(step),
            log.name(readers[1]),
            log.format_values(longest)
        ),
        key: Some(log.steps[step].key),
        transactions: readers.into(),
        cases: Vec::new(),
    }
}

/// Checks a step for internal consistency: a transaction must observe its own earlier appends but
/// not its later ones, and must otherwise read the same list each time.
fn check_internal(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    indices: &[u32],
    longest_read: Option<usize>,
    anomalies: &mut Anomalies,
) {
    let key = log.steps[step].key;
    let describe = |message: String| {
        let transaction = log.transaction_of(step);
        Evidence {
            text: format!("{} {message}", log.name(transaction)),
            key: Some(key),
            transactions: vec![transaction],
            cases: Vec::new(),
        }
    };
    if log.steps[step].is_write {
        let version = versions.by_step[step];
        if version != UNKNOWN
            && let Some(read) = longest_read
            && (indices[version as usize] as usize) < log.values(read).len()
        {
            anomalies.add("future-read", || {
                let (list, value) = (log.format_values(read), log.text(log.values(step)[0]));
                let key = log.text(key);
                describe(format!(
                    "read key {key} as {list} before its own append of {value}"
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
        return anomalies.add("internal", || {
            let (key, list) = (log.text(key), log.format_values(step));
            describe(format!(
                "read key {key} as {list}, which does not end with its own appends"
            ))
        });
    }
    // Apart from the appends since then, the read must repeat the previous one.
    let mut earlier = versions.steps_before(step).enumerate();
    if let Some((appends, read)) = earlier.find(|&(_, earlier)| !log.steps[earlier].is_write)
        && log.values(read) != &result[..result.len() - appends]
    {
        anomalies.add("non-repeatable-read", || {
            let (key, first, second) = (
                log.text(key),
                log.format_values(read),
                log.format_values(step),
            );
            describe(format!("read key {key} as {first} and then as {second}"))
        });
    }
}
