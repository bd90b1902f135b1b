//! Infers the version order of registers, whose reads reveal only one version.
//!
//! If a transaction read a key before writing it, its write follows the version that it read first.
//! Any other write is only known to follow the initial version. [`inferred`] adds the order that
//! process order and real time imply, for the models that respect them.
//!
//! [`inferred`]: super::inferred

use itertools::Itertools as _;

use super::evidence::{Anomalies, Evidence};
use super::log::{TransactionId, TransactionLog};
use super::versions::{VersionId, Versions};
use super::visibility::aborted_read;
use crate::history::MAX_EXAMPLES;
use crate::kinds::AnomalyKind;

/// Resolves each read to a version, orders the versions, and reports anomalies of single reads.
pub(super) fn infer_order(
    log: &TransactionLog,
    versions: &mut Versions,
    anomalies: &mut Anomalies,
) {
    // For each version, whether the steps so far include its write.
    let mut is_written = vec![false; versions.len()];

    for transaction in log.ids() {
        for step in log.steps_of(transaction) {
            if versions.is_ambiguous(log.steps[step].key) {
                continue;
            }

            if !log.steps[step].is_write {
                versions.by_step[step] = resolve_read(log, versions, step);
                check_read(log, versions, transaction, step, &is_written, anomalies);
            } else if let Some(version) = versions.by_step[step] {
                is_written[version.get()] = true;
                order_write(log, versions, step, version);
            }
        }
    }
    break_cycles(log, versions, anomalies);
}

/// Reports the anomalies of a resolved `read` of `transaction`. `is_written` tells for each version
/// whether the steps before the read include its write.
fn check_read(
    log: &TransactionLog,
    versions: &Versions,
    transaction: TransactionId,
    read: usize,
    is_written: &[bool],
    anomalies: &mut Anomalies,
) {
    check_writer(log, versions, read, anomalies);
    check_internal(log, versions, read, anomalies);
    if reads_own_later_write(versions, transaction, read, is_written) {
        anomalies.add(AnomalyKind::FutureRead, || {
            describe_read(log, read, " before its own write of that value")
        });
    }
}

/// Describes an anomaly as `T3 read key 5 as 2`, followed by `problem`.
fn describe_read(log: &TransactionLog, read: usize, problem: &str) -> Evidence {
    let predicate = format!(
        "read key {} as {}{problem}",
        log.format_key(read),
        log.format_value(read)
    );
    Evidence::of_step(log, read, &predicate)
}

/// Returns the version that `read` observed, or `None` if nobody wrote its value.
fn resolve_read(log: &TransactionLog, versions: &Versions, read: usize) -> Option<VersionId> {
    let key = log.steps[read].key;
    let Some(&value) = log.values(read).first() else {
        return Some(versions.initial(key));
    };

    match versions.find(key, value) {
        None if log.may_be_unset(value) => Some(versions.initial(key)),
        written => written,
    }
}

/// Returns `true` if `read` observed a version that its own transaction has yet to write.
fn reads_own_later_write(
    versions: &Versions,
    reader: TransactionId,
    read: usize,
    is_written: &[bool],
) -> bool {
    versions.by_step[read].is_some_and(|version| {
        versions[version].writer == Some(reader) && !is_written[version.get()]
    })
}

/// Checks that a resolved read observed a value that was written, and not by a failed transaction.
fn check_writer(log: &TransactionLog, versions: &Versions, read: usize, anomalies: &mut Anomalies) {
    match versions.by_step[read] {
        None => anomalies.add(AnomalyKind::Unexpected, || {
            describe_read(log, read, ", which no transaction wrote")
        }),
        Some(version) if versions[version].aborted => {
            anomalies.add(AnomalyKind::G1a, || {
                aborted_read(log, versions, read, version)
            });
        }
        Some(_) => {}
    }
}

/// Checks that a resolved read returns its transaction's last write of the key or, without one,
/// repeats its previous read.
fn check_internal(
    log: &TransactionLog,
    versions: &Versions,
    read: usize,
    anomalies: &mut Anomalies,
) {
    let (earlier, kind, verb) = if let Some(own_write) = versions.own_write_before(read) {
        (own_write, AnomalyKind::Internal, "written")
    } else if let Some(own_read) = versions.step_before(read) {
        (own_read, AnomalyKind::NonRepeatableRead, "read")
    } else {
        return;
    };

    let expected = versions.by_step[earlier];
    if expected.is_some() && versions.by_step[read] != expected {
        anomalies.add(kind, || {
            let problem = format!(" after it had {verb} {}", log.format_value(earlier));
            describe_read(log, read, &problem)
        });
    }
}

/// Orders a transaction's final write of a key after the version that it read before writing.
/// Intermediate writes are not ordered, because no other transaction should observe them.
fn order_write(log: &TransactionLog, versions: &mut Versions, step: usize, version: VersionId) {
    if versions[version].aborted || versions[version].intermediate {
        return;
    }

    let mut predecessor = versions.initial(log.steps[step].key);
    if let Some(first_step) = versions.steps_before(step).last()
        && !log.steps[first_step].is_write
        && let Some(observed) = versions.by_step[first_step]
        && observed != version
        && !versions[observed].aborted
    {
        predecessor = observed;
    }
    versions.set_predecessor(version, predecessor);
}

/// Reports each cycle in the version order, and resets its versions to follow the initial version.
fn break_cycles(log: &TransactionLog, versions: &mut Versions, anomalies: &mut Anomalies) {
    let mut visited_from = vec![None; versions.len()];
    for start in versions.ids() {
        let Some(cycle) = walk(versions, start, &mut visited_from) else {
            continue;
        };

        let initial = versions.initial(versions[start].key);
        for &version in &cycle {
            versions.set_predecessor(version, initial);
        }
        anomalies.add(AnomalyKind::CyclicVersions, || {
            cyclic_versions(log, versions, &cycle)
        });
    }
}

/// Follows the predecessors of `start`, and returns the cycle that they end in, if no earlier walk
/// has found it. `visited_from` holds, for each version, the start of the walk that visited it.
fn walk(
    versions: &Versions,
    start: VersionId,
    visited_from: &mut [Option<VersionId>],
) -> Option<Vec<VersionId>> {
    let mut version = start;
    while visited_from[version.get()].is_none() {
        visited_from[version.get()] = Some(start);
        version = versions.predecessor(version)?;
    }
    if visited_from[version.get()] != Some(start) {
        return None;
    }

    let cycle = std::iter::successors(Some(version), |&member| {
        versions.predecessor(member).filter(|&next| next != version)
    });
    Some(cycle.collect())
}

/// Describes a `cycle` of versions of one key, each of which replaced the next.
fn cyclic_versions(log: &TransactionLog, versions: &Versions, cycle: &[VersionId]) -> Evidence {
    let key = versions[cycle[0]].key;
    let writers: Vec<_> = cycle
        .iter()
        .map(|&version| versions.expect_writer(version))
        .collect();
    let entries = cycle
        .iter()
        .zip(&writers)
        .take(MAX_EXAMPLES)
        .map(|(&version, &writer)| {
            format!(
                "{} ({})",
                versions[version].format_value(log),
                log.name(writer)
            )
        });

    let text = format!(
        "the versions of key {} form a cycle, in which each value's writer had read the next \
         value: {}",
        log.text(key),
        entries.format(", ")
    );
    Evidence::new(text, key, writers)
}
