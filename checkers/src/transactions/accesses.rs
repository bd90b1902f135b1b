//! Extracts the reads and writes through which committed transactions interact: each read of an
//! initial version or of another transaction's write, and each transaction's last write of a key.

use super::log::{DataType, TransactionId, TransactionLog};
use super::versions::{VersionId, Versions};
use crate::history::Outcome;
use crate::value_table::ValueId;

/// A read or write of one version.
#[derive(Clone, Copy, Debug)]
pub(super) struct Access {
    pub transaction: TransactionId,
    pub key: ValueId,
    pub version: VersionId,
}

/// The external reads and final writes of the committed transactions.
///
/// An indeterminate transaction counts as committed only if one of its writes was read. Leaving out
/// the other indeterminate transactions can only remove constraints, so it never causes a false
/// anomaly.
pub(super) struct Accesses {
    /// Reads of other transactions' versions or initial versions, in program order. A read of a
    /// list counts as a read of the version that precedes the reader's own appends.
    pub reads: Vec<Access>,
    /// Each transaction's last write of each key, sorted by transaction and key.
    pub writes: Vec<Access>,
    /// The index in `writes` of each transaction's first write, followed by the total.
    offsets: Vec<u32>,
}

impl Accesses {
    /// Collects the accesses of a history that satisfies read committed.
    pub(super) fn new(log: &TransactionLog, versions: &Versions) -> Accesses {
        let reads = external_reads(log, versions);
        let committed = known_to_commit(log, versions, &reads);

        // The writes of transaction `t` are `writes[offsets[t]..offsets[t + 1]]`.
        let mut writes = Vec::new();
        let mut offsets = vec![0];
        for transaction in log.ids() {
            if committed[transaction as usize] {
                let first = writes.len();
                writes.extend(final_writes(log, versions, transaction));
                writes[first..].sort_unstable_by_key(|write| write.key);
            }
            offsets.push(writes.len() as u32);
        }

        Accesses {
            reads,
            writes,
            offsets,
        }
    }

    /// Returns a transaction's final writes, sorted by key.
    pub(super) fn writes_of(&self, transaction: TransactionId) -> &[Access] {
        let index = transaction as usize;
        &self.writes[self.offsets[index] as usize..self.offsets[index + 1] as usize]
    }

    /// Returns a transaction's final write of `key`.
    pub(super) fn write_of(&self, transaction: TransactionId, key: ValueId) -> Option<&Access> {
        let writes = self.writes_of(transaction);
        let index = writes.binary_search_by_key(&key, |write| write.key).ok()?;
        Some(&writes[index])
    }
}

fn final_writes(
    log: &TransactionLog,
    versions: &Versions,
    transaction: TransactionId,
) -> impl Iterator<Item = Access> {
    log.writes_of(transaction)
        .filter_map(|step| versions.by_step[step])
        .filter(|&version| !versions[version].intermediate)
        .map(move |version| Access {
            transaction,
            key: versions[version].key,
            version,
        })
}

/// Returns, for each transaction, whether it was acknowledged or one of its writes was observed.
fn known_to_commit(log: &TransactionLog, versions: &Versions, reads: &[Access]) -> Vec<bool> {
    let mut committed: Vec<bool> = log
        .transactions
        .iter()
        .map(|transaction| transaction.outcome == Outcome::Ok)
        .collect();

    // A read of a list observes every element, not only the last.
    let observed = reads
        .iter()
        .map(|read| read.version)
        .chain(versions.listed());
    for version in observed {
        if let Some(writer) = versions[version].writer {
            committed[writer as usize] = true;
        }
    }
    committed
}

fn external_reads(log: &TransactionLog, versions: &Versions) -> Vec<Access> {
    let mut reads = Vec::new();
    for transaction in log.ids() {
        for step in log.reads_of(transaction) {
            if let Some(version) = external_version(log, versions, transaction, step) {
                reads.push(Access {
                    transaction,
                    key: log.steps[step].key,
                    version,
                });
            }
        }
    }
    reads
}

/// Returns the version that a read observed, apart from the writes of its own transaction.
fn external_version(
    log: &TransactionLog,
    versions: &Versions,
    reader: TransactionId,
    step: usize,
) -> Option<VersionId> {
    let mut version = versions.by_step[step]?;
    while versions[version].writer == Some(reader) {
        version = match log.data {
            DataType::Lists => versions.predecessor(version)?,
            // A write of a register hides the earlier version.
            DataType::Registers => return None,
        };
    }
    Some(version)
}
