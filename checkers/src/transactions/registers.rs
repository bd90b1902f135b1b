//! Infers the version order of registers, whose reads reveal only one version.
//!
//! A write follows the version that its transaction first read from the key. A blind write is only
//! known to follow the initial version. [`inferred`] adds the order that process order and real
//! time imply, for the models that respect them.
//!
//! [`inferred`]: super::inferred

use crate::value_table::ValueId;

use super::evidence::{Anomalies, Evidence};
use super::log::TransactionLog;
use super::versions::{UNKNOWN, VersionId, Versions};
use super::visibility::aborted_read;

/// Resolves each read to a version, orders the versions, and reports anomalies of single reads.
pub(super) fn infer_order(
    log: &TransactionLog,
    versions: &mut Versions,
    anomalies: &mut Anomalies,
) {
    // For each version, whether the steps so far include its write.
    let mut is_written = vec![false; versions.list.len()];
    for transaction in 0..log.transactions.len() as u32 {
        for step in log.steps_of(transaction as usize) {
            let key = log.steps[step].key;
            if versions.is_ambiguous(key) {
                continue;
            }
            if log.steps[step].is_write {
                order_write(log, versions, step);
            } else {
                check_read(log, versions, step, anomalies);
            }
            let version = versions.by_step[step];
            if version == UNKNOWN || versions.writer(version) != transaction {
                continue;
            }
            is_written[version as usize] |= log.steps[step].is_write;
            if !is_written[version as usize] {
                anomalies.add("future-read", || {
                    let (key, value) = (log.text(key), format_value(log, step));
                    step_evidence(
                        log,
                        step,
                        &format!("read key {key} as {value} before its own write of that value"),
                    )
                });
            }
        }
    }
    break_cycles(log, versions, anomalies);
}

fn step_evidence(log: &TransactionLog, step: usize, message: &str) -> Evidence {
    let transaction = log.transaction_of(step);
    Evidence {
        text: format!("{} {message}", log.name(transaction)),
        key: Some(log.steps[step].key),
        transactions: vec![transaction],
        cases: Vec::new(),
    }
}

/// Formats the value of a step for display, or `null` for a read of the initial version.
fn format_value(log: &TransactionLog, step: usize) -> String {
    let value = log.values(step).first();
    value.map_or_else(|| "null".to_owned(), |&value| log.text(value))
}

fn check_read(
    log: &TransactionLog,
    versions: &mut Versions,
    step: usize,
    anomalies: &mut Anomalies,
) {
    let key = log.steps[step].key;
    let version = match log.values(step).first() {
        None => Some(versions.initial(key)),
        Some(&value) => {
            let written = versions.find(key, value);
            // In many languages an unset number defaults to 0, so accept 0 as the initial value.
            let unset = written.is_none() && log.interned.text(value) == "0";
            written.or_else(|| unset.then(|| versions.initial(key)))
        }
    };
    versions.by_step[step] = version.unwrap_or(UNKNOWN);
    if version.is_none() {
        anomalies.add("unexpected", || {
            let (key, value) = (log.text(key), format_value(log, step));
            step_evidence(
                log,
                step,
                &format!("read key {key} as {value}, which no transaction wrote"),
            )
        });
    }
    if let Some(version) = version.filter(|&version| versions.is_aborted(log, version)) {
        anomalies.add("G1a", || aborted_read(log, versions, step, version));
    }
    let own_write = versions.own_write_before(step);
    let Some(earlier) = own_write.or(versions.steps_before(step).next()) else {
        return;
    };
    let expected = versions.by_step[earlier];
    if expected != UNKNOWN && versions.by_step[step] != expected {
        let (kind, verb) = match own_write {
            Some(_) => ("internal", "written"),
            None => ("non-repeatable-read", "read"),
        };
        anomalies.add(kind, || {
            let (key, actual, previous) = (
                log.text(key),
                format_value(log, step),
                format_value(log, earlier),
            );
            step_evidence(
                log,
                step,
                &format!("read key {key} as {actual} after it had {verb} {previous}"),
            )
        });
    }
}

/// Orders a transaction's final write of a key after the version that it read before writing.
/// Intermediate writes are not ordered, because no other transaction should observe them.
fn order_write(log: &TransactionLog, versions: &mut Versions, step: usize) {
    let (key, version) = (log.steps[step].key, versions.by_step[step]);
    if version == UNKNOWN || versions.is_aborted(log, version) {
        return;
    }
    let seen = |step: usize| versions.by_step[step];
    if versions.list[version as usize].intermediate {
        return;
    }
    let first = versions.steps_before(step).last();
    let first = first.filter(|&step| !log.steps[step].is_write);
    let known = first
        .map(seen)
        .filter(|&known| known != version && known != UNKNOWN && !versions.is_aborted(log, known));
    versions.predecessor[version as usize] = known.unwrap_or_else(|| versions.initial(key));
}

/// Reports each cycle in the version order, and resets its versions to follow the initial version.
fn break_cycles(log: &TransactionLog, versions: &mut Versions, anomalies: &mut Anomalies) {
    // For each version, the start of the walk toward the initial version that visited it.
    let mut walks: Vec<VersionId> = vec![UNKNOWN; versions.list.len()];
    for start in 0..versions.list.len() as VersionId {
        let mut version = start;
        while version != UNKNOWN && walks[version as usize] == UNKNOWN {
            walks[version as usize] = start;
            version = versions.predecessor[version as usize];
        }
        if version == UNKNOWN || walks[version as usize] != start {
            continue;
        }
        let mut cycle = Vec::new();
        while versions.predecessor[version as usize] != UNKNOWN {
            cycle.push(version);
            version = std::mem::replace(&mut versions.predecessor[version as usize], UNKNOWN);
        }
        let key = versions.list[version as usize].key;
        for &version in &cycle {
            versions.predecessor[version as usize] = versions.initial(key);
        }
        anomalies.add("cyclic-versions", || {
            cyclic_versions(log, versions, key, &cycle)
        });
    }
}

fn cyclic_versions(
    log: &TransactionLog,
    versions: &Versions,
    key: ValueId,
    cycle: &[VersionId],
) -> Evidence {
    let writers = cycle.iter().map(|&version| versions.list[version as usize]);
    let entries = writers.clone().map(|version| {
        let value = version.value.map(|value| log.text(value));
        format!(
            "{} ({})",
            value.unwrap_or_default(),
            log.name(version.writer)
        )
    });
    let entries: Vec<String> = entries.take(8).collect();
    Evidence {
        text: format!(
            "the versions of key {} form a cycle, in which each value's writer had read the next value: {}",
            log.text(key),
            entries.join(", ")
        ),
        key: Some(key),
        transactions: writers.map(|version| version.writer).collect(),
        cases: Vec::new(),
    }
}
