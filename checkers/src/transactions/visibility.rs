//! What one transaction saw of another's work, whatever the order of all: values of those
//! that failed (G1a) or were not done yet (G1b), and updates made of the same value.

use crate::history::Outcome;

use super::evidence::{Anomalies, Evidence};
use super::log::TransactionLog;
use super::versions::{Id, NOBODY, UNKNOWN, Versions};

/// Looks at every read, and at what was written after it.
pub(super) fn check(log: &TransactionLog, versions: &Versions, found: &mut Anomalies) {
    // Who read a version and then wrote the key.
    let mut updates: Vec<(Id, u32)> = Vec::new();
    for (reader, transaction) in (0..).zip(&log.transactions) {
        if transaction.outcome != Outcome::Ok {
            continue;
        }
        for step in log.steps_of(reader as usize) {
            let version = match (log.steps[step].writes, versions.earlier[step]) {
                (false, _) => versions.seen[step],
                (true, Some(read)) if !log.steps[read as usize].writes => {
                    updates.push((versions.seen[read as usize], reader));
                    continue;
                }
                (true, _) => continue,
            };
            if version == UNKNOWN {
                continue;
            }
            let seen = versions.list[version as usize];
            if seen.intermediate && seen.writer != reader {
                found.add("G1b", || intermediate_read(log, versions, step, version));
            }
        }
    }
    updates.retain(|&(version, _)| version != UNKNOWN);
    updates.sort_unstable();
    updates.dedup();
    for group in updates.chunk_by(|one, other| one.0 == other.0) {
        if group.len() > 1 {
            found.add("lost-update", || lost_update(log, versions, group));
        }
    }
}

fn value(log: &TransactionLog, versions: &Versions, version: Id) -> String {
    let value = versions.list[version as usize].value;
    value.map_or_else(|| "null".to_owned(), |value| log.text(value))
}

/// A read that shows a version whose writer failed.
pub(super) fn aborted_read(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    version: Id,
) -> Evidence {
    let reader = log.transaction_of(step);
    let writer = versions.list[version as usize].writer;
    let key = log.steps[step].key;
    Evidence {
        text: format!(
            "{} saw in key {} the value {} of {}, which failed: it must never be seen",
            log.name(reader),
            log.text(key),
            value(log, versions, version),
            log.name(writer)
        ),
        key: Some(key),
        transactions: vec![writer, reader],
    }
}

fn intermediate_read(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    version: Id,
) -> Evidence {
    let reader = log.transaction_of(step);
    let writer = versions.list[version as usize].writer;
    let key = log.steps[step].key;
    Evidence {
        text: format!(
            "{} read key {} as {} left it for a moment, at {}: it wrote that key once more",
            log.name(reader),
            log.text(key),
            log.name(writer),
            value(log, versions, version)
        ),
        key: Some(key),
        transactions: vec![writer, reader],
    }
}

fn lost_update(log: &TransactionLog, versions: &Versions, group: &[(Id, u32)]) -> Evidence {
    let version = group[0].0;
    let (key, writer) = (
        versions.list[version as usize].key,
        versions.list[version as usize].writer,
    );
    let names: Vec<String> = group.iter().map(|&(_, one)| log.name(one)).collect();
    let source = match writer {
        NOBODY => "the initial value".to_owned(),
        writer => format!(
            "{}, written by {},",
            value(log, versions, version),
            log.name(writer)
        ),
    };
    Evidence {
        text: format!(
            "{} each read {source} of key {} and then wrote the key: all but one missed another's update",
            swelkie_protocol::text::list(&names, 4),
            log.text(key),
        ),
        key: Some(key),
        transactions: group.iter().map(|&(_, one)| one).take(8).collect(),
    }
}
