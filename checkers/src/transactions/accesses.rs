//! The reads and writes through which committed transactions interact.

use crate::history::Outcome;
use crate::value_table::ValueId;

use super::log::{DataType, TransactionLog};
use super::versions::{NO_TRANSACTION, UNKNOWN, VersionId, Versions};

/// A read or write of one version.
#[derive(Clone, Copy, Debug)]
pub(super) struct Access {
    pub transaction: u32,
    pub key: ValueId,
    pub version: VersionId,
}

/// The external reads and final writes of the committed transactions.
///
/// An indeterminate transaction counts as committed only if one of its writes was read. Leaving
/// out the others can only remove constraints, so it never causes a false anomaly.
pub(super) struct Accesses {
    /// Reads of other transactions' versions or initial versions, in program order. A read of a
    /// list counts as a read of the version that precedes the reader's own appends.
    pub reads: Vec<Access>,
    /// Each transaction's last write of each key, sorted by transaction and key.
    writes: Vec<Access>,
    /// The index in `writes` of each transaction's first write, followed by the total.
    offsets: Vec<u32>,
}

impl Accesses {
    /// Collects the accesses of a history that satisfies read committed.
    pub(super) fn new(log: &TransactionLog, versions: &Versions) -> Accesses {
        let mut committed: Vec<bool> = (log.transactions.iter())
            .map(|transaction| transaction.outcome == Outcome::Ok)
            .collect();
        let reads: Vec<Access> = external_reads(log, versions).collect();
        let in_lists =
            (0..versions.list.len() as VersionId).filter(|&id| versions.index(id).is_some());
        for version in reads.iter().map(|read| read.version).chain(in_lists) {
            if versions.writer(version) != NO_TRANSACTION {
                committed[versions.writer(version) as usize] = true;
            }
        }

        let (mut writes, mut offsets) = (Vec::new(), vec![0]);
        for (transaction, committed) in (0..).zip(committed) {
            let first = writes.len();
            for step in log.steps_of(transaction as usize) {
                let version = versions.by_step[step];
                if committed
                    && log.steps[step].is_write
                    && version != UNKNOWN
                    && !versions.list[version as usize].intermediate
                {
                    writes.push(Access {
                        transaction,
                        key: log.steps[step].key,
                        version,
                    });
                }
            }
            writes[first..].sort_unstable_by_key(|write| write.key);
            offsets.push(writes.len() as u32);
        }
        Accesses {
            reads,
            writes,
            offsets,
        }
    }

    pub(super) fn writes(&self) -> &[Access] {
        &self.writes
    }

    /// Returns a transaction's final writes, sorted by key.
    pub(crate) fn writes_of(&self, transaction: u32) -> &[Access] {
        let index = transaction as usize;
        &self.writes[self.offsets[index] as usize..self.offsets[index + 1] as usize]
    }

    /// Returns the version of `key` that a transaction installed.
    pub(super) fn written(&self, transaction: u32, key: ValueId) -> Option<VersionId> {
        let writes = self.writes_of(transaction);
        let index = writes.binary_search_by_key(&key, |write| write.key).ok()?;
        Some(writes[index].version)
    }
}

fn external_reads(log: &TransactionLog, versions: &Versions) -> impl Iterator<Item = Access> {
    (0..log.transactions.len() as u32).flat_map(move |transaction| {
        let steps = log.steps_of(transaction as usize);
        steps.filter_map(move |step| {
            if log.steps[step].is_write {
                return None;
            }
            let mut version = versions.by_step[step];
            while version != UNKNOWN && versions.writer(version) == transaction {
                version = match log.data {
                    DataType::Lists => versions.predecessor[version as usize],
                    DataType::Registers => UNKNOWN,
                };
            }
            (version != UNKNOWN).then_some(Access {
                transaction,
                key: log.steps[step].key,
                version,
            })
        })
    })
}
