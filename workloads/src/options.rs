//! The configuration of workloads.

use swelkie_checkers::bank::NegativeBalances;
use swelkie_checkers::set::Duplicates;
use swelkie_checkers::transactions::Model;

use crate::keys::KeyConfig;
use crate::labels::Labels;

/// Workload configuration. Each workload ignores the options that do not apply to it.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The policy for a value that is returned twice, or `None` for the workload's default.
    pub duplicates: Option<Duplicates>,
    /// The labels for the values of `broadcast` or `g-set`, or `None` for plain integers.
    pub labels: Option<Labels>,
    /// The key distribution for `kafka` and the transaction workloads.
    pub keys: KeyConfig,
    /// Configuration for the transaction workloads.
    pub transactions: TransactionOptions,
    /// `true` if every write of `lin-kv` has a unique value.
    pub unique_values: bool,
    /// `true` if `lin-kv` issues only reads and writes.
    pub no_cas: bool,
    /// `true` if no read of a counter or a set may be stale.
    pub fresh_reads: bool,
    /// The policy of `bank` for overdrawn accounts.
    pub negative_balances: NegativeBalances,
    /// `true` if `queue` dequeues only in the final drain.
    pub drain_only: bool,
}

/// Configuration for `txn-list-append` and `txn-rw-register`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionOptions {
    /// The maximum number of steps per transaction.
    pub max_length: usize,
    /// The consistency models to check.
    pub models: Vec<Model>,
    /// `true` if the final reads continue until some node has returned a value that was written on
    /// another node.
    pub awaits_replication: bool,
}

impl Default for TransactionOptions {
    fn default() -> TransactionOptions {
        TransactionOptions {
            max_length: 4,
            models: vec![Model::STRICT_SERIALIZABLE],
            awaits_replication: false,
        }
    }
}
