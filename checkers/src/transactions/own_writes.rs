//! Warns about transactions that do not see their own writes.
//!
//! Models below monotonic atomic view allow the anomaly `internal`, because without isolation,
//! another transaction may overwrite a register between a write and a read. The misses that no such
//! overwrite explains are allowed too, but hardly ever intended.

use super::MIN_MISSES;
use super::analysis::Analysis;
use super::log::{DataType, TransactionId};
use crate::history::History;
use crate::verdict::Verdict;

/// Adds a warning if several reads of the `committed` transactions missed their own writes.
/// Requires that the requested models allow that.
pub(super) fn warn_if_missed(
    history: &History,
    analysis: &Analysis,
    committed: &[TransactionId],
    verdict: &mut Verdict,
) {
    let Analysis { log, versions, .. } = analysis;

    // Each miss is the step of a read, and that of the write which it lacks.
    let mut misses = Vec::new();
    for &reader in committed {
        for read in log.reads_of(reader) {
            if let Some(write) = versions.own_write_before(read)
                && !log.values(read).contains(&log.values(write)[0])
                && !may_be_overwritten(history, analysis, reader, read)
            {
                misses.push((read, write));
            }
        }
    }
    if misses.len() < MIN_MISSES {
        return;
    }

    let (read, write) = misses[0];
    let result = match log.data {
        DataType::Lists => log.format_values(read),
        DataType::Registers => log.format_value(read),
    };
    let text = format!(
        "transactions missed their own writes in at least {} reads, which the requested models \
         allow; {} wrote {} to key {}, and then read {result}",
        misses.len(),
        log.name(log.transaction_of(read)),
        log.format_value(write),
        log.format_key(read),
    );
    verdict.warn("internal", text);
}

/// Returns `true` if `read` returned a value that may have been stored while `reader` was running.
fn may_be_overwritten(
    history: &History,
    analysis: &Analysis,
    reader: TransactionId,
    read: usize,
) -> bool {
    let Analysis { log, versions, .. } = analysis;
    if log.data == DataType::Lists {
        return false;
    }

    // The write of another node can arrive at any time after its commit.
    let node_of = |id| history.operations[log.transaction(id).operation].node;
    versions.writers(log, read).any(|writer| {
        let is_earlier = log.transaction(writer).completed < log.transaction(reader).invoked;
        writer != reader && (!is_earlier || node_of(writer) != node_of(reader))
    })
}
