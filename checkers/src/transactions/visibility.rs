//! Anomalies that do not depend on the order of transactions: aborted reads (G1a), intermediate
//! reads (G1b), reads of values that did not exist yet, and lost updates.

use swelkie_protocol::text::list;

use super::evidence::{Anomalies, Evidence};
use super::log::{TransactionId, TransactionLog};
use super::versions::{Version, VersionId, VersionRead, Versions};
use crate::history::MAX_EXAMPLES;
use crate::history::Outcome;
use crate::kinds::AnomalyKind;

/// The maximum number of transactions that the text of a lost update names.
const MAX_NAMED_UPDATERS: usize = 4;

/// Reports the premature reads, intermediate reads and lost updates of committed transactions.
pub(super) fn check(log: &TransactionLog, versions: &Versions, anomalies: &mut Anomalies) {
    // Look for premature reads only if the history has timestamps. Without them, it may list its
    // transactions in any order, as Elle's examples do.
    if log.is_timed {
        report_premature_reads(log, versions, anomalies);
    }
    report_intermediate_reads(log, versions, anomalies);
    report_lost_updates(log, versions, anomalies);
}

/// Returns each step of the committed transactions, with its transaction.
fn committed_steps(log: &TransactionLog) -> impl Iterator<Item = (TransactionId, usize)> {
    log.ids()
        .filter(|&id| log.transaction(id).outcome == Outcome::Ok)
        .flat_map(|id| log.steps_of(id).map(move |step| (id, step)))
}

/// Reports each read of a value that no client had asked to write when the reader completed.
///
/// A model without real time would allow the writer to be ordered before the reader. But the node
/// cannot have got the value from a request that had not been sent yet, and in Adya's histories,
/// every read follows the write that it observes. The value is therefore `unexpected` in every
/// model, just as it would be if the run had ended before the write.
fn report_premature_reads(log: &TransactionLog, versions: &Versions, anomalies: &mut Anomalies) {
    // The first transaction that tried to write each version. It differs from the version's writer
    // if it failed and was retried.
    let mut first_writers = vec![None; versions.len()];
    for writer in log.ids() {
        for step in log.writes_of(writer) {
            if let Some(version) = versions.find(log.steps[step].key, log.values(step)[0]) {
                first_writers[version.get()].get_or_insert(writer);
            }
        }
    }

    for (reader, step) in committed_steps(log) {
        if log.steps[step].is_write {
            continue;
        }
        for version in versions.read_by(log, step) {
            if let Some(writer) = first_writers[version.get()]
                && log.transaction(reader).completed < log.transaction(writer).invoked
                && !log.may_be_unset(log.values(step)[0])
            {
                anomalies.add(AnomalyKind::Unexpected, || {
                    premature_read(log, step, &versions[version], writer)
                });
                break;
            }
        }
    }
}

fn report_intermediate_reads(log: &TransactionLog, versions: &Versions, anomalies: &mut Anomalies) {
    for (reader, step) in committed_steps(log) {
        if !log.steps[step].is_write
            && let Some(version) = versions.by_step[step]
            && versions[version].intermediate
            && versions[version].writer != Some(reader)
        {
            anomalies.add(AnomalyKind::G1b, || {
                intermediate_read(log, versions, step, version)
            });
        }
    }
}

/// Reports each version that several committed transactions read before they wrote its key.
fn report_lost_updates(log: &TransactionLog, versions: &Versions, anomalies: &mut Anomalies) {
    // The reads whose transaction went on to write the same key.
    let mut updates = Vec::new();
    for (reader, step) in committed_steps(log) {
        if log.steps[step].is_write
            && let Some(previous) = versions.step_before(step)
            && !log.steps[previous].is_write
            && let Some(version) = versions.by_step[previous]
        {
            updates.push(VersionRead { version, reader });
        }
    }

    updates.sort_unstable();
    updates.dedup();
    for group in updates.chunk_by(|a, b| a.version == b.version) {
        if group.len() > 1 {
            anomalies.add(AnomalyKind::LostUpdate, || {
                lost_update(log, versions, group)
            });
        }
    }
}

/// Describes a read of a version whose writer aborted (G1a).
pub(super) fn aborted_read(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    version: VersionId,
) -> Evidence {
    let reader = log.transaction_of(step);
    let writer = versions.expect_writer(version);
    let text = format!(
        "{} read key {} and observed {}, written by {}, which aborted",
        log.name(reader),
        log.format_key(step),
        versions[version].format_value(log),
        log.name(writer)
    );
    Evidence::new(text, log.steps[step].key, vec![writer, reader])
}

fn premature_read(
    log: &TransactionLog,
    step: usize,
    version: &Version,
    writer: TransactionId,
) -> Evidence {
    let reader = log.transaction_of(step);
    let text = format!(
        "{} read key {} and observed {}, but completed before its writer {} was invoked",
        log.name(reader),
        log.format_key(step),
        version.format_value(log),
        log.name(writer)
    );
    Evidence::new(text, log.steps[step].key, vec![reader, writer])
}

fn intermediate_read(
    log: &TransactionLog,
    versions: &Versions,
    step: usize,
    version: VersionId,
) -> Evidence {
    let reader = log.transaction_of(step);
    let writer = versions.expect_writer(version);
    let text = format!(
        "{} read key {} and observed {}'s intermediate write of {}, which was not its final \
         write of that key",
        log.name(reader),
        log.format_key(step),
        log.name(writer),
        versions[version].format_value(log)
    );
    Evidence::new(text, log.steps[step].key, vec![writer, reader])
}

/// Describes several `updates` that are based on the same version.
fn lost_update(log: &TransactionLog, versions: &Versions, updates: &[VersionRead]) -> Evidence {
    let version = &versions[updates[0].version];
    let source = match version.writer {
        Some(writer) => format!(
            "the value {} (written by {})",
            version.format_value(log),
            log.name(writer)
        ),
        None => "the initial value".to_owned(),
    };

    let names: Vec<String> = updates
        .iter()
        .map(|update| log.name(update.reader))
        .collect();
    let text = format!(
        "{} each read {source} of key {} and then wrote that key: all but one of them missed \
         another's update",
        list(&names, MAX_NAMED_UPDATERS),
        log.text(version.key),
    );

    let cited = updates
        .iter()
        .take(MAX_EXAMPLES)
        .map(|update| update.reader);
    Evidence::new(text, version.key, cited.collect())
}
