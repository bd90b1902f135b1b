//! Finds acknowledged appends that were lost.
//!
//! A lost append surfaces as a cycle of dependencies, which is hard to recognize as data loss. This
//! module names the loss. It only explains a history that already violates a requested model.
//!
//! An append is lost if all of these hold:
//!
//! 1. Its transaction committed, but no other transaction read it.
//! 2. A transaction that began after that commit read the key.
//! 3. A requested model requires some read to contain the append. Under serializability, for
//!    example, a stale read alone proves nothing.
//!
//! If another append of the same transaction was read, the transaction was applied in part.

use itertools::Itertools as _;
use rustc_hash::FxHashMap;

use super::evidence::{Anomalies, Evidence};
use super::graph::kind;
use super::log::{DataType, TransactionLog};
use super::models::Model;
use super::versions::{UNKNOWN, VersionId, Versions};
use super::{Analysis, is_forbidden};
use crate::history::Outcome;
use crate::value_table::ValueId;

/// The anomaly kind for a lost append of a transaction of which no append was read.
pub const LOST_APPEND: &str = "lost-append";
/// The anomaly kind for a lost append of a transaction of which another append was read.
pub const PARTIAL_COMMIT: &str = "partial-commit";

/// Returns the lost appends of a history that violates one of `models`.
pub(super) fn find(analysis: &Analysis, models: &[Model]) -> Anomalies {
    let mut anomalies = Anomalies::default();
    let log = analysis.log;
    if log.data != DataType::Lists {
        return anomalies;
    }

    let reads = Reads::new(log, &analysis.versions);
    let unread = unread_appends(log, &analysis.versions, &reads);
    let fractured = if is_forbidden(models, "fractured-read") {
        fractured_reads(log, &analysis.versions, &unread)
    } else {
        FxHashMap::default()
    };
    let respects_real_time = is_forbidden(models, "G-single-item-realtime");
    let respects_sessions = is_forbidden(models, "causality-violation-process");
    let overtaken = overtaken_versions(analysis, models);

    for append in &unread {
        let process = log.transactions[append.writer as usize].process;
        let session_read = reads
            .last_by_process
            .get(&(append.key, process))
            .filter(|&&read| begins_after(log, read, append.writer));

        // A read that a requested model requires to contain the append.
        let witness = if respects_real_time {
            append.last_read
        } else if respects_sessions && let Some(&read) = session_read {
            read
        } else if let Some(&read) = fractured.get(&append.version) {
            read
        } else if overtaken.contains(&append.version) {
            append.last_read
        } else {
            continue;
        };

        let applied = reads.applied_append(log, &analysis.versions, append.writer);
        let kind = match applied {
            Some(_) => PARTIAL_COMMIT,
            None => LOST_APPEND,
        };
        anomalies.add(kind, || describe(log, append, witness, applied));
    }
    anomalies
}

/// A committed append that no other transaction read, although a later one read its key.
struct UnreadAppend {
    step: usize,
    writer: u32,
    key: ValueId,
    version: VersionId,
    /// The step of the read of the key that began last.
    last_read: usize,
}

/// An append, and a transaction other than its writer that read it.
#[derive(Clone, Copy)]
struct AppliedAppend {
    step: usize,
    reader: u32,
}

/// An index of the reads of a log.
struct Reads {
    /// For each version, the first transaction other than its writer that read it.
    readers: Vec<Option<u32>>,
    /// The step of the read that began last, by key.
    last: FxHashMap<ValueId, usize>,
    /// The same, by key and process.
    last_by_process: FxHashMap<(ValueId, u64), usize>,
}

impl Reads {
    fn new(log: &TransactionLog, versions: &Versions) -> Reads {
        let mut reads = Reads {
            readers: vec![None; versions.list.len()],
            last: FxHashMap::default(),
            last_by_process: FxHashMap::default(),
        };
        for (reader, transaction) in (0..).zip(&log.transactions) {
            for step in read_steps(log, reader) {
                let key = log.steps[step].key;
                reads.last.insert(key, step);
                reads
                    .last_by_process
                    .insert((key, transaction.process), step);

                for version in versions_read(log, versions, step) {
                    if versions.writer(version) != reader {
                        reads.readers[version as usize].get_or_insert(reader);
                    }
                }
            }
        }
        reads
    }

    /// Returns the first append of `writer` that another transaction read.
    fn applied_append(
        &self,
        log: &TransactionLog,
        versions: &Versions,
        writer: u32,
    ) -> Option<AppliedAppend> {
        append_steps(log, versions, writer).find_map(|step| {
            let reader = self.readers[versions.by_step[step] as usize]?;
            Some(AppliedAppend { step, reader })
        })
    }
}

fn read_steps(log: &TransactionLog, transaction: u32) -> impl Iterator<Item = usize> {
    log.steps_of(transaction as usize)
        .filter(|&step| !log.steps[step].is_write)
}

/// Returns the steps of a transaction that append a value that identifies its writer.
fn append_steps(
    log: &TransactionLog,
    versions: &Versions,
    transaction: u32,
) -> impl Iterator<Item = usize> {
    log.steps_of(transaction as usize)
        .filter(|&step| log.steps[step].is_write && versions.by_step[step] != UNKNOWN)
}

/// Returns the version of each element of the list that the step `read` returned.
fn versions_read(
    log: &TransactionLog,
    versions: &Versions,
    read: usize,
) -> impl Iterator<Item = VersionId> {
    let key = log.steps[read].key;
    log.values(read)
        .iter()
        .filter_map(move |&value| versions.find(key, value))
}

/// Returns `true` if the transaction of `step` was invoked after `earlier` had committed.
fn begins_after(log: &TransactionLog, step: usize, earlier: u32) -> bool {
    let later = &log.transactions[log.transaction_of(step) as usize];
    log.transactions[earlier as usize].completed < later.invoked
}

fn unread_appends(log: &TransactionLog, versions: &Versions, reads: &Reads) -> Vec<UnreadAppend> {
    let mut unread = Vec::new();
    for (writer, transaction) in (0..).zip(&log.transactions) {
        if transaction.outcome != Outcome::Ok {
            continue;
        }
        for step in append_steps(log, versions, writer) {
            let key = log.steps[step].key;
            let version = versions.by_step[step];
            if reads.readers[version as usize].is_none()
                && let Some(&last_read) = reads.last.get(&key)
                && begins_after(log, last_read, writer)
            {
                unread.push(UnreadAppend {
                    step,
                    writer,
                    key,
                    version,
                    last_read,
                });
            }
        }
    }
    unread
}

/// Returns, by unread version, a read of its key in a transaction that read another append of the
/// same writer.
fn fractured_reads(
    log: &TransactionLog,
    versions: &Versions,
    unread: &[UnreadAppend],
) -> FxHashMap<VersionId, usize> {
    let mut by_writer: FxHashMap<u32, Vec<&UnreadAppend>> = FxHashMap::default();
    for append in unread {
        by_writer.entry(append.writer).or_default().push(append);
    }

    let mut fractured = FxHashMap::default();
    for reader in 0..log.transactions.len() as u32 {
        let missed = read_steps(log, reader)
            .flat_map(|read| versions_read(log, versions, read))
            .filter_map(|version| by_writer.get(&versions.writer(version)))
            .flatten()
            .filter(|append| append.writer != reader);
        for append in missed {
            let read = read_steps(log, reader).find(|&read| log.steps[read].key == append.key);
            if let Some(read) = read {
                fractured.insert(append.version, read);
            }
        }
    }
    fractured
}

/// Returns the versions that a forbidden cycle orders after a transaction that depends on their
/// writer. Any list that contains such a transaction's append, or that it read, should contain them.
fn overtaken_versions(analysis: &Analysis, models: &[Model]) -> Vec<VersionId> {
    let cases = analysis
        .anomalies
        .0
        .iter()
        .filter(|(kind, _)| is_forbidden(models, kind))
        .flat_map(|(_, findings)| &findings.examples)
        .flat_map(|evidence| &evidence.cases)
        .filter(|case| case.assumptions.is_empty());

    let mut overtaken = Vec::new();
    for case in cases {
        // An anti-dependency elsewhere in the cycle is no dependency on the writer.
        let anti_dependencies = case.cycle.iter().filter(|step| step.kind & kind::ANTI != 0);
        match anti_dependencies.at_most_one() {
            Ok(Some(step)) => overtaken.push(step.version),
            Ok(None) => overtaken.extend(case.cycle.iter().map(|step| step.version)),
            Err(_) => {}
        }
    }
    overtaken
}

fn describe(
    log: &TransactionLog,
    append: &UnreadAppend,
    witness: usize,
    applied: Option<AppliedAppend>,
) -> Evidence {
    let writer = log.name(append.writer);
    let lost = describe_append(log, append.step);
    let loss = match applied {
        Some(applied) => format!(
            "{writer} was applied in part: {} read its {}, but its {lost} was lost",
            log.name(applied.reader),
            describe_append(log, applied.step),
        ),
        None => format!("{writer} committed, but its {lost} was lost"),
    };

    let read = if begins_after(log, witness, append.writer) {
        witness
    } else {
        append.last_read
    };
    let reader = log.transaction_of(read);
    let text = format!(
        "{loss}. No other transaction read it, although {} began after {writer} had committed, and \
         read the key as {}",
        log.name(reader),
        log.format_values(read),
    );

    let mut transactions = vec![append.writer];
    transactions.extend(applied.map(|applied| applied.reader));
    transactions.extend([log.transaction_of(witness), reader]);
    Evidence {
        text,
        key: Some(append.key),
        transactions: transactions.into_iter().unique().collect(),
        cases: Vec::new(),
    }
}

/// Formats an append as `append of 3 to key 5`.
fn describe_append(log: &TransactionLog, step: usize) -> String {
    let value = log.text(log.values(step)[0]);
    format!("append of {value} to key {}", log.text(log.steps[step].key))
}
