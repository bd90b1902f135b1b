//! Registers: a read shows one value, and who wrote it, but not what was there before.
//!
//! A write came after what its transaction had read of the key before; of a blind one only
//! the initial version is known to be older. [`dependencies`] adds what real
//! time tells, for those models that promise to keep it.
//!
//! [`dependencies`]: super::dependencies

use crate::elements::Element;

use super::evidence::{Anomalies, Evidence};
use super::log::TransactionLog;
use super::versions::{Id, UNKNOWN, Versions};
use super::visibility::aborted_read;

/// Finds out what every read saw and what is known of the order of versions.
pub(super) fn order(log: &TransactionLog, versions: &mut Versions, found: &mut Anomalies) {
    // For each version, whether the steps so far include its write.
    let mut is_written = vec![false; versions.list.len()];
    for transaction in 0..log.transactions.len() as u32 {
        for step in log.steps_of(transaction as usize) {
            let key = log.steps[step].key;
            if versions.is_ambiguous(key) {
                continue;
            }
            if log.steps[step].writes {
                follow(log, versions, step);
            } else {
                read(log, versions, step, found);
            }
            let version = versions.seen[step];
            if version == UNKNOWN || versions.writer(version) != transaction {
                continue;
            }
            is_written[version as usize] |= log.steps[step].writes;
            if !is_written[version as usize] {
                found.add("future-read", || {
                    let (key, value) = (log.text(key), shown(log, step));
                    tell(
                        log,
                        step,
                        &format!("read key {key} as {value} before it wrote that itself"),
                    )
                });
            }
        }
    }
    break_cycles(log, versions, found);
}

fn tell(log: &TransactionLog, step: usize, told: &str) -> Evidence {
    let transaction = log.transaction_of(step);
    Evidence {
        text: format!("{} {told}", log.name(transaction)),
        key: Some(log.steps[step].key),
        transactions: vec![transaction],
    }
}

/// What a read shows, as it may be printed.
fn shown(log: &TransactionLog, step: usize) -> String {
    let value = log.values(step).first();
    value.map_or_else(|| "null".to_owned(), |&value| log.text(value))
}

fn read(log: &TransactionLog, versions: &mut Versions, step: usize, found: &mut Anomalies) {
    let key = log.steps[step].key;
    let version = match log.values(step).first() {
        None => Some(versions.initial(key)),
        Some(&value) => {
            let written = versions.find(key, value);
            // In many languages a number that was never set is 0.
            let unset = written.is_none() && log.elements.text(value) == "0";
            written.or_else(|| unset.then(|| versions.initial(key)))
        }
    };
    versions.seen[step] = version.unwrap_or(UNKNOWN);
    if version.is_none() {
        found.add("phantom", || {
            let (key, value) = (log.text(key), shown(log, step));
            tell(
                log,
                step,
                &format!("read key {key} as {value}, which nobody wrote"),
            )
        });
    }
    if let Some(version) = version.filter(|&version| versions.aborted(log, version)) {
        found.add("G1a", || aborted_read(log, versions, step, version));
    }
    let own_write = versions.own_write_before(step);
    let Some(earlier) = own_write.or(versions.steps_before(step).next()) else {
        return;
    };
    let expected = versions.seen[earlier];
    if expected != UNKNOWN && versions.seen[step] != expected {
        let (kind, did) = match own_write {
            Some(_) => ("internal", "written"),
            None => ("non-repeatable-read", "read"),
        };
        found.add(kind, || {
            let (key, now, then) = (log.text(key), shown(log, step), shown(log, earlier));
            tell(
                log,
                step,
                &format!("read key {key} as {now} after it had {did} {then}"),
            )
        });
    }
}

/// The last write of a key in its transaction comes after what that read of the key before it
/// wrote there. Those before it are no versions that anyone else should see.
fn follow(log: &TransactionLog, versions: &mut Versions, step: usize) {
    let (key, version) = (log.steps[step].key, versions.seen[step]);
    if version == UNKNOWN || versions.aborted(log, version) {
        return;
    }
    let seen = |step: usize| versions.seen[step];
    if versions.list[version as usize].intermediate {
        return;
    }
    let first = versions.steps_before(step).last();
    let first = first.filter(|&step| !log.steps[step].writes);
    let known = first
        .map(seen)
        .filter(|&known| known != version && known != UNKNOWN && !versions.aborted(log, known));
    versions.before[version as usize] = known.unwrap_or_else(|| versions.initial(key));
}

/// Versions that come before one another: nothing is known of their order then.
fn break_cycles(log: &TransactionLog, versions: &mut Versions, found: &mut Anomalies) {
    // Per version: the walk that came by, towards the initial version.
    let mut walks: Vec<Id> = vec![UNKNOWN; versions.list.len()];
    for start in 0..versions.list.len() as Id {
        let mut version = start;
        while version != UNKNOWN && walks[version as usize] == UNKNOWN {
            walks[version as usize] = start;
            version = versions.before[version as usize];
        }
        if version == UNKNOWN || walks[version as usize] != start {
            continue;
        }
        let mut cycle = Vec::new();
        while versions.before[version as usize] != UNKNOWN {
            cycle.push(version);
            version = std::mem::replace(&mut versions.before[version as usize], UNKNOWN);
        }
        let key = versions.list[version as usize].key;
        for &version in &cycle {
            versions.before[version as usize] = versions.initial(key);
        }
        found.add("cyclic-versions", || cyclic(log, versions, key, &cycle));
    }
}

fn cyclic(log: &TransactionLog, versions: &Versions, key: Element, cycle: &[Id]) -> Evidence {
    let writers = cycle.iter().map(|&version| versions.list[version as usize]);
    let told = writers.clone().map(|version| {
        let value = version.value.map(|value| log.text(value));
        format!(
            "{} ({})",
            value.unwrap_or_default(),
            log.name(version.writer)
        )
    });
    let told: Vec<String> = told.take(8).collect();
    Evidence {
        text: format!(
            "of key {} each of these values was written by who had seen the next one, and the last by who had seen the first: {}",
            log.text(key),
            told.join(", ")
        ),
        key: Some(key),
        transactions: writers.map(|version| version.writer).collect(),
    }
}
