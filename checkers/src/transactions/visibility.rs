//! Anomalies that do not depend on the order of transactions: aborted reads (G1a), intermediate
//! reads (G1b) and lost updates.

use crate::history::Outcome;

use super::evidence::{Anomalies, Evidence};
use super::log::TransactionLog;
use super::versions::{NO_TRANSACTION, UNKNOWN, VersionId, Versions};

/// Reports the intermediate reads and lost updates of committed transactions.
pub(super) fn check(log: &TransactionLog, versions: &Versions, anomalies: &mut Anomalies) {
    // Pairs of a version and a transaction that read it and then wrote the same key.
    let mut updates: Vec<(VersionId, u32)> = Vec::new();
    for (reader, transaction) in (0..).zip(&log.transactions) {
        if transaction.outcome != Outcome::Ok {
            continue;
        }
        for step in log.steps_of(reader as usize) {
            let version = match (log.steps[step].is_write, versions.previous_step[step]) {
                (false, _) => versions.by_step[step],
                (true, Some(read)) if !log.steps[read as usize].is_write => {
                    updates.push((versions.by_step[read as usize], reader));
                    continue;
                }
                (true, _) => continue,
            };
            if version == UNKNOWN {
                continue;
            }
            let observed = versions.list[version as usize];
            if observed.intermediate && observed.writer != reader {
                anomalies.add("G1b", || intermediate_read(log, versions, step, version));
            }
        }
    }
    updates.retain(|&(version, _)| version != UNKNOWN);
    updates.sort_unstable();
    updates.dedup();
    for group in updates.chunk_by(|a, b| a.0 == b.0) {
        if group.len() > 1 {
            anomalies.add("lost-update", || lost_update(log, versions, group));
        }
    }
}

fn format_value(log: &TransactionLog, versions: &Versions, version: VersionId) -> String {
    let value = versions.list[version as usize].value;
    value.map_or_else(|| "null".to_owned(), |value| log.text(value))
}

/// Describes a read of a version whose writer aborted (G1a).
pub(super) fn aborted_read(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    version: VersionId,
) -> Evidence {
    let reader = log.transaction_of(step);
    let writer = versions.list[version as usize].writer;
    let key = log.steps[step].key;
    Evidence {
        text: format!(
            "{} read key {} and observed {}, written by {}, which aborted",
            log.name(reader),
            log.text(key),
            format_value(log, versions, version),
            log.name(writer)
        ),
        key: Some(key),
        transactions: vec![writer, reader],
        cases: Vec::new(),
    }
}

fn intermediate_read(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    version: VersionId,
) -> Evidence {
    let reader = log.transaction_of(step);
    let writer = versions.list[version as usize].writer;
    let key = log.steps[step].key;
    Evidence {
        text: format!(
            "{} read key {} and observed {}'s intermediate write of {}, which was not its final write of that key",
            log.name(reader),
            log.text(key),
            log.name(writer),
            format_value(log, versions, version)
        ),
        key: Some(key),
        transactions: vec![writer, reader],
        cases: Vec::new(),
    }
}

fn lost_update(log: &TransactionLog, versions: &Versions, group: &[(VersionId, u32)]) -> Evidence {
    let version = group[0].0;
    let (key, writer) = (
        versions.list[version as usize].key,
        versions.list[version as usize].writer,
    );
    let names: Vec<String> = group.iter().map(|&(_, reader)| log.name(reader)).collect();
    let source = match writer {
        NO_TRANSACTION => "the initial value".to_owned(),
        writer => format!(
            "the value {} (written by {})",
            format_value(log, versions, version),
            log.name(writer)
        ),
    };
    Evidence {
        text: format!(
            "{} each read {source} of key {} and then wrote that key: all but one of them missed another's update",
            swelkie_protocol::text::list(&names, 4),
            log.text(key),
        ),
        key: Some(key),
        transactions: group.iter().map(|&(_, reader)| reader).take(8).collect(),
        cases: Vec::new(),
    }
}
