//! Finds acknowledged appends that were lost.
//!
//! Without this module, a lost append would show up as a cycle of dependencies that looks like a
//! stale read, or would not show up at all. This module reports it as a loss. It never makes a
//! history invalid that satisfies the requested models.
//!
//! A committed append is lost in either of these cases:
//!
//! 1. Its key has several final reads, and none of them returned it. The *final reads* are those
//!    that began after the last write had committed, and not before the recovery phase of a run.
//! 2. No other transaction read it, although the last read of its key contains a newer append,
//!    which began after the missing one had committed. Without a newer append, the read might just
//!    be stale.
//!
//! The loss is a violation if a requested model requires some read to contain the append. Not every
//! model does: under serializability, for example, every later read may be stale. A loss of the
//! first kind is then only a warning. If most keys have a final read, there is also a warning for
//! an append that the only final read of its key lacks.
//!
//! A transaction was applied only in part (`partial-commit`) if one of its appends was never read
//! although it had to be visible, and another of its appends was still there afterward. It is not
//! enough that the other append was read earlier, because the whole transaction may have been lost
//! since.

use itertools::Itertools as _;
use rustc_hash::FxHashMap;
use swelkie_protocol::text::counted;

use super::analysis::Analysis;
use super::evidence::{Anomalies, Evidence};
use super::log::{DataType, TransactionId, TransactionLog};
use super::models::{Model, is_forbidden};
use super::versions::{VersionId, Versions};
use crate::history::MAX_EXAMPLES;
use crate::history::{History, Outcome, Phase};
use crate::kinds::{AnomalyKind, CycleOrder, Phenomenon};
use crate::value_table::ValueId;

/// The number of final reads that must miss an append. A single one may just be stale.
const MIN_FINAL_READS: usize = 2;

/// The lost appends of a history.
pub(super) struct Losses {
    /// The losses that a requested model forbids.
    pub forbidden: Anomalies,
    /// A description of the other appends that no final read returned, if there are any.
    pub warning: Option<String>,
}

/// Returns the lost appends of `history`. The `models` must already have been decided, with their
/// violations added to `analysis`.
pub(super) fn find(history: &History, analysis: &Analysis, models: &[Model]) -> Losses {
    let log = analysis.log;
    let mut losses = Losses {
        forbidden: Anomalies::new(log),
        warning: None,
    };
    if log.data != DataType::Lists {
        return losses;
    }

    let reads = Reads::new(history, log, &analysis.versions);
    let is_violated = models.iter().any(|&model| analysis.rules_out(model));

    // A single final read proves no loss, but many histories have only one for each key. If the
    // history is otherwise valid, let that one read cause a warning.
    let min_misses = if !is_violated && reads.has_final_sweep(log) {
        1
    } else {
        MIN_FINAL_READS
    };
    let missing = missing_appends(history, log, &analysis.versions, &reads, min_misses);
    let witnesses = is_violated.then(|| Witnesses::new(analysis, models, &reads, &missing));

    let mut allowed = Vec::new();
    for append in &missing {
        let Some(witness) = witnesses.as_ref().and_then(|all| all.find(append)) else {
            if append.final_misses >= min_misses {
                allowed.push(append);
            }
            continue;
        };

        let applied = reads.applied_append(log, &analysis.versions, append);
        let is_overwritten = analysis
            .versions
            .writers(log, append.last_read)
            .any(|later| log.transaction(append.writer).completed < log.transaction(later).invoked);
        let kind = match applied {
            Some(_) => AnomalyKind::PartialCommit,
            None if append.is_gone() || is_overwritten => AnomalyKind::LostAppend,
            None => continue,
        };
        losses
            .forbidden
            .add(kind, || describe(log, append, witness, applied));
    }

    let strongest = allowed.iter().find(|append| append.is_gone());
    losses.warning = strongest.or(allowed.first()).map(|example| {
        let times = match example.final_misses {
            1 => "only once, so that read may just be stale".to_owned(),
            count => format!("{count} times"),
        };
        format!(
            "no final read returned {}, such as {}'s {}, whose key was read {times}; the \
             requested models allow that",
            counted(
                allowed.len() as u64,
                "acknowledged append",
                "acknowledged appends"
            ),
            log.name(example.writer),
            describe_append(log, example.step),
        )
    });
    losses
}

/// Finds a *witness* for a missing append: a read that a requested model requires to contain it.
struct Witnesses<'a> {
    log: &'a TransactionLog,
    versions: &'a Versions,
    reads: &'a Reads,
    respects_real_time: bool,
    respects_sessions: bool,
    /// The result of [`fractured_reads`], or nothing if the models allow such reads.
    fractured: FxHashMap<VersionId, usize>,
    /// The result of [`overtaken_versions`].
    overtaken: Vec<VersionId>,
}

impl<'a> Witnesses<'a> {
    fn new(
        analysis: &'a Analysis,
        models: &[Model],
        reads: &'a Reads,
        missing: &[MissingAppend],
    ) -> Witnesses<'a> {
        let fractured = if is_forbidden(models, &AnomalyKind::FracturedRead) {
            fractured_reads(analysis.log, &analysis.versions, missing)
        } else {
            FxHashMap::default()
        };

        // The anomalies that the models forbid show which orders they respect.
        let stale_read = Phenomenon::GSingle.with_order(CycleOrder::Realtime);
        Witnesses {
            log: analysis.log,
            versions: &analysis.versions,
            reads,
            respects_real_time: is_forbidden(models, &stale_read),
            respects_sessions: is_forbidden(models, &AnomalyKind::CausalityViolationProcess),
            fractured,
            overtaken: overtaken_versions(analysis, models),
        }
    }

    /// Returns the step of a read that must contain `append`, if there is one.
    fn find(&self, append: &MissingAppend) -> Option<usize> {
        if self.respects_real_time {
            return Some(append.last_read);
        }
        if self.respects_sessions
            && let Some(read) = self.later_read_in_session(append)
        {
            return Some(read);
        }
        if let Some(&read) = self.fractured.get(&append.version) {
            return Some(read);
        }
        self.overtaken
            .contains(&append.version)
            .then_some(append.last_read)
    }

    /// Returns the last read of the key by the process of `append`, if it followed and missed it.
    fn later_read_in_session(&self, append: &MissingAppend) -> Option<usize> {
        let process = self.log.transaction(append.writer).process;
        let read = *self.reads.last_by_process.get(&(append.key, process))?;
        let is_missed = !self
            .versions
            .read_by(self.log, read)
            .contains(&append.version);
        (is_missed && begins_after(self.log, read, append.writer)).then_some(read)
    }
}

/// A committed append that the last read of its key lacks, although that read began afterward.
struct MissingAppend {
    step: usize,
    writer: TransactionId,
    key: ValueId,
    version: VersionId,
    /// The step of the read of the key that began last.
    last_read: usize,
    /// The number of final reads of the key, or 0 if one of them returned the append.
    final_misses: usize,
}

impl MissingAppend {
    /// Returns `true` if the append is missing from the final state.
    fn is_gone(&self) -> bool {
        self.final_misses >= MIN_FINAL_READS
    }
}

/// An append, and a transaction other than its writer that read it.
#[derive(Clone, Copy)]
struct AppliedAppend {
    step: usize,
    reader: TransactionId,
}

/// An index of the reads of a log.
struct Reads {
    /// For each version, `true` if a transaction other than its writer read it.
    is_read: Vec<bool>,
    /// For each version, `true` if a final read returned it.
    is_in_final_read: Vec<bool>,
    /// The number of transactions with a final read of each key.
    final_counts: FxHashMap<ValueId, usize>,
    /// The steps of the reads of each key, in invocation order.
    by_key: FxHashMap<ValueId, Vec<usize>>,
    /// The step of the read that began last, by key and process.
    last_by_process: FxHashMap<(ValueId, u64), usize>,
}

impl Reads {
    /// Indexes the reads. Relies on the transactions being in invocation order.
    fn new(history: &History, log: &TransactionLog, versions: &Versions) -> Reads {
        let first_final = first_final_read(history, log);
        let mut reads = Reads {
            is_read: vec![false; versions.len()],
            is_in_final_read: vec![false; versions.len()],
            final_counts: FxHashMap::default(),
            by_key: FxHashMap::default(),
            last_by_process: FxHashMap::default(),
        };
        for (reader, transaction) in (0..).zip(&log.transactions) {
            let is_final = reader as usize >= first_final;
            // Do not count the reads of the progress phase, which does not wait for a stale node
            // to catch up.
            if is_final && history.operations[transaction.operation].phase != Phase::Progress {
                let keys = log.reads_of(reader).map(|step| log.steps[step].key);
                for key in keys.unique() {
                    *reads.final_counts.entry(key).or_default() += 1;
                }
            }

            for step in log.reads_of(reader) {
                let key = log.steps[step].key;
                reads.by_key.entry(key).or_default().push(step);
                reads
                    .last_by_process
                    .insert((key, transaction.process), step);

                for version in versions.read_by(log, step) {
                    reads.is_read[version.get()] |= versions[version].writer != Some(reader);
                    reads.is_in_final_read[version.get()] |= is_final;
                }
            }
        }
        reads
    }

    /// Returns `true` if most of the keys that were written have a final read. Otherwise, the
    /// history may have been cut off, and ordinary reads just happen to follow its last write.
    fn has_final_sweep(&self, log: &TransactionLog) -> bool {
        let writes = log.steps.iter().filter(|step| step.is_write);
        let keys: Vec<ValueId> = writes.map(|step| step.key).unique().collect();
        let read = keys
            .iter()
            .filter(|key| self.final_counts.contains_key(key));
        2 * read.count() > keys.len()
    }

    /// Returns the step of the read of `key` that began last.
    fn last(&self, key: ValueId) -> Option<usize> {
        self.by_key.get(&key)?.last().copied()
    }

    /// Returns another append of the same transaction that survived the loss of `lost`. That append
    /// must be in the last read of its own key, and that read must be no older than the first read
    /// that should have contained `lost`.
    fn applied_append(
        &self,
        log: &TransactionLog,
        versions: &Versions,
        lost: &MissingAppend,
    ) -> Option<AppliedAppend> {
        // If the lost append was ever read, it was applied, so the commit was not partial.
        if self.is_read[lost.version.get()] {
            return None;
        }

        let reads = &self.by_key[&lost.key];
        let first_miss =
            reads[reads.partition_point(|&read| !begins_after(log, read, lost.writer))];
        let missed_by = log.transaction_of(first_miss);

        appends(log, versions, lost.writer).find_map(|(step, version)| {
            let last_read = self.last(log.steps[step].key)?;
            let reader = log.transaction_of(last_read);
            let is_later = reader == missed_by || begins_after(log, last_read, missed_by);
            (is_later && versions.read_by(log, last_read).contains(&version))
                .then_some(AppliedAppend { step, reader })
        })
    }
}

/// Returns the step and the version of each append of a transaction. Skips the appends without a
/// version, such as all appends to a key to which some value was appended twice.
fn appends(
    log: &TransactionLog,
    versions: &Versions,
    transaction: TransactionId,
) -> impl Iterator<Item = (usize, VersionId)> {
    log.writes_of(transaction)
        .filter_map(|step| Some((step, versions.by_step[step]?)))
}

/// Returns `true` if the transaction of `step` was invoked after `earlier` had committed.
fn begins_after(log: &TransactionLog, step: usize, earlier: TransactionId) -> bool {
    let later = log.transaction(log.transaction_of(step));
    log.transaction(earlier).completed < later.invoked
}

/// Returns the committed appends that are missing in one of two ways. Either no other transaction
/// read the append, although a later one read its key. Or its key has at least `min_misses` final
/// reads, and none of them returned it.
fn missing_appends(
    history: &History,
    log: &TransactionLog,
    versions: &Versions,
    reads: &Reads,
    min_misses: usize,
) -> Vec<MissingAppend> {
    let mut missing = Vec::new();
    for (writer, transaction) in (0..).zip(&log.transactions) {
        if transaction.outcome != Outcome::Ok {
            continue;
        }
        // A write of the progress phase comes after the final reads, so they cannot have missed it.
        let is_probe = history.operations[transaction.operation].phase == Phase::Progress;
        for (step, version) in appends(log, versions, writer) {
            let key = log.steps[step].key;
            let Some(last_read) = reads.last(key) else {
                continue;
            };
            let final_misses = match reads.final_counts.get(&key) {
                Some(&count) if !is_probe && !reads.is_in_final_read[version.get()] => count,
                _ => 0,
            };
            let append = MissingAppend {
                step,
                writer,
                key,
                version,
                last_read,
                final_misses,
            };
            let is_unread = !reads.is_read[version.get()] && begins_after(log, last_read, writer);
            if is_unread || final_misses >= min_misses {
                missing.push(append);
            }
        }
    }
    missing
}

/// Returns the first transaction whose reads are final. Those of all later ones are final too.
fn first_final_read(history: &History, log: &TransactionLog) -> usize {
    let phase = |id| history.operations[log.transaction(id).operation].phase;
    let last_commit = log
        .ids()
        .filter(|&id| log.transaction(id).outcome == Outcome::Ok && phase(id) != Phase::Progress)
        .filter(|&id| log.writes_of(id).next().is_some())
        .map(|id| log.transaction(id).completed)
        .max();
    let after_writes = log
        .transactions
        .partition_point(|transaction| Some(transaction.invoked) < last_commit);

    // Count only the reads from the recovery phase on. An earlier read may have returned an append
    // that a fault destroyed afterward.
    let recovery = log
        .ids()
        .position(|id| matches!(phase(id), Phase::Recovery | Phase::Final));
    after_writes.max(recovery.unwrap_or(0))
}

/// Finds the fractured reads of the `missing` appends. A read is fractured if it misses an append,
/// although its transaction observed another append of the same writer.
///
/// Returns a map from the version of the missed append to the step of such a read.
fn fractured_reads(
    log: &TransactionLog,
    versions: &Versions,
    missing: &[MissingAppend],
) -> FxHashMap<VersionId, usize> {
    let mut by_writer: FxHashMap<TransactionId, Vec<&MissingAppend>> = FxHashMap::default();
    for append in missing {
        by_writer.entry(append.writer).or_default().push(append);
    }

    let mut fractured = FxHashMap::default();
    for reader in log.ids() {
        // These are the missing appends of the other transactions that `reader` observed.
        let missed = log
            .reads_of(reader)
            .flat_map(|read| versions.read_by(log, read))
            .filter_map(|version| by_writer.get(&versions.expect_writer(version)))
            .flatten()
            .filter(|append| append.writer != reader);
        for append in missed {
            let read = log
                .reads_of(reader)
                .find(|&read| log.steps[read].key == append.key);
            if let Some(read) = read
                && !versions.read_by(log, read).contains(&append.version)
            {
                fractured.insert(append.version, read);
            }
        }
    }
    fractured
}

/// Returns the versions that are overtaken in a forbidden cycle.
///
/// A version is *overtaken* if a transaction depends on the version's writer, but is ordered before
/// the version. The lists that this transaction read or appended to should contain the version.
fn overtaken_versions(analysis: &Analysis, models: &[Model]) -> Vec<VersionId> {
    let cases = analysis
        .anomalies
        .by_kind
        .iter()
        .filter(|(kind, _)| is_forbidden(models, kind))
        // Use a fixed number of cycles, so that the result does not depend on
        // `lists_all_anomalies`.
        .flat_map(|(_, findings)| findings.listed(MAX_EXAMPLES))
        .flat_map(|evidence| &evidence.cases)
        .filter(|case| case.assumptions.is_empty());

    let mut overtaken = Vec::new();
    for case in cases {
        // An edge overtakes its version only if the rest of the cycle has no anti-dependency,
        // because only then does its source depend on the version's writer.
        let anti_dependencies = case
            .cycle
            .iter()
            .filter(|step| step.kind.is_anti_dependency());
        match anti_dependencies.at_most_one() {
            Ok(None) => overtaken.extend(case.cycle.iter().filter_map(|edge| edge.version)),
            Ok(Some(only)) => overtaken.extend(only.version),
            Err(_several) => {}
        }
    }
    overtaken
}

/// Describes a lost `append`. `witness` is the step of a read that should have contained it, and
/// `applied` is another append of the same transaction that was read.
fn describe(
    log: &TransactionLog,
    append: &MissingAppend,
    witness: usize,
    applied: Option<AppliedAppend>,
) -> Evidence {
    let writer = log.name(append.writer);
    let lost = describe_append(log, append.step);
    let loss = match applied {
        Some(applied) => format!(
            "{writer} was applied in part: {} read its {}, but its {lost} is missing",
            log.name(applied.reader),
            describe_append(log, applied.step),
        ),
        None => format!("{writer} committed, but its {lost} was lost"),
    };

    // Choose the read to quote. For a loss, it is the last read, because only that one proves it.
    // For a partial commit, it is the witness, provided that it began after the commit, which a
    // fractured read need not have done.
    let read = if applied.is_some() && begins_after(log, witness, append.writer) {
        witness
    } else {
        append.last_read
    };
    let reader = log.transaction_of(read);
    let text = if applied.is_none() && append.is_gone() {
        format!(
            "{loss}. None of the {} final reads of the key returned it, and {} read the key as {}",
            append.final_misses,
            log.name(reader),
            log.format_values(read, log.values(append.step)),
        )
    } else {
        format!(
            "{loss}. No other transaction read it, although {} began after {writer} had committed, \
             and read the key as {}",
            log.name(reader),
            log.format_values(read, log.values(append.step)),
        )
    };

    let transactions = std::iter::once(append.writer)
        .chain(applied.map(|applied| applied.reader))
        .chain([log.transaction_of(witness), reader]);
    Evidence::new(text, append.key, transactions.collect())
}

/// Formats an append as `append of 3 to key 5`.
fn describe_append(log: &TransactionLog, step: usize) -> String {
    format!(
        "append of {} to key {}",
        log.format_value(step),
        log.format_key(step)
    )
}
