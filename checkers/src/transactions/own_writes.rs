//! Warns about transactions that do not see their own writes.
//!
//! Models below monotonic atomic view allow the anomaly `internal`, because without isolation,
//! another transaction may overwrite a register between a write and a read. Those models also allow
//! a miss that no such overwrite explains. That is hardly ever intended, so this module warns about
//! it.

use super::MIN_MISSES;
use super::analysis::Analysis;
use super::log::{DataType, TransactionId};
use crate::history::History;
use crate::kinds::CaveatKind;
use crate::verdict::Verdict;

/// Adds a warning if several reads of the `committed` transactions missed their own writes.
/// Call this only if the requested models allow such misses, because the warning says that they do.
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
        DataType::Lists => log.format_values(read, log.values(write)),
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
    verdict.warn(CaveatKind::Internal, text);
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

    // A write from another node may explain the read even if it committed earlier, because it can
    // arrive at any later time.
    let node_of = |id| history.operations[log.transaction(id).operation].node;
    versions.writers(log, read).any(|writer| {
        let is_earlier = log.transaction(writer).completed < log.transaction(reader).invoked;
        writer != reader && (!is_earlier || node_of(writer) != node_of(reader))
    })
}
