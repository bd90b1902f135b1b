//! The properties that describe a workload to the rest of the harness, so that no other crate has
//! to check for a workload by name.

use std::time::Duration;

/// The properties of a workload. The defaults suit a strongly consistent store.
#[derive(Clone, Copy, Debug)]
pub struct Properties {
    /// `true` if nodes receive a `topology` request after `init`.
    pub uses_topology: bool,
    /// The default number of clients per node.
    pub clients_per_node: usize,
    /// The default number of operations per second.
    pub default_rate: f64,
    /// The default client timeout on a network without significant latency.
    pub default_timeout: Duration,
    /// `true` if values propagate from node to node, so that their paths can be traced.
    pub propagates: bool,
    /// `true` if the checker decides linearizability.
    pub is_linearizable: bool,
    /// `Some` if the checker treats the final reads as the final state of the nodes. Later
    /// operations could repair or disturb that state, so they must be checked separately.
    pub final_state: Option<FinalState>,
    /// `true` if messages that are still in flight can make a converged cluster invalid, for
    /// example a retry that is applied twice. Convergence must then persist for some time.
    pub may_diverge_after_recovery: bool,
    /// `Some` if the nodes are expected to work without talking to each other. It is then normal
    /// that a partition affects no message, and there is no warning about that.
    pub independence: Option<Independence>,
    /// The hints for `swelkie hunt`.
    pub search: SearchHints,
}

impl Properties {
    /// Returns `true` if the nodes converge by gossip, which may continue after they agree.
    #[must_use]
    pub fn converges(&self) -> bool {
        self.propagates || self.may_diverge_after_recovery
    }
}

impl Default for Properties {
    fn default() -> Properties {
        Properties {
            uses_topology: false,
            clients_per_node: 1,
            default_rate: 5.0,
            default_timeout: Duration::from_secs(5),
            propagates: false,
            is_linearizable: false,
            final_state: None,
            may_diverge_after_recovery: false,
            independence: None,
            search: SearchHints::default(),
        }
    }
}

/// The state that the final reads observe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FinalState {
    /// Each node has a copy, which one read returns. The check needs that read from every node.
    PerNode,
    /// All nodes serve the same state, and reading all of it may take several operations.
    Shared,
}

/// The way in which nodes can work without sending messages to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Independence {
    /// Each node works alone.
    Local,
    /// The nodes keep their state in a service.
    Service,
}

/// Hints with which `swelkie hunt` chooses the options of its runs. They never affect the verdict
/// of a run.
#[derive(Clone, Copy, Debug)]
pub struct SearchHints {
    /// `false` if nodes can execute operations without agreeing on an order.
    pub orders_operations: bool,
    /// `true` if operations are transactions, whose isolation can fail without any fault.
    pub has_transactions: bool,
    /// The largest number of operations that is cheap to execute and to check.
    pub max_operations: u32,
    /// What determines the keys that clients contend for.
    pub keys: Keys,
    /// `true` if a read removes what it returns, so that a lost reply can hide a lost write.
    pub has_destructive_reads: bool,
}

impl Default for SearchHints {
    fn default() -> SearchHints {
        SearchHints {
            orders_operations: true,
            has_transactions: false,
            max_operations: 1000,
            keys: Keys::Fixed,
            has_destructive_reads: false,
        }
    }
}

/// The way in which a workload chooses the keys that are in use at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// There are no keys, or no option changes them.
    Fixed,
    /// Each group of clients has its own key, so more clients use more keys.
    PerClientGroup,
    /// All clients share `--key-count` keys.
    ///
    /// Each list has the values from which a hunt chooses an option at random. A repeated value is
    /// more likely, and an empty list leaves the option alone.
    Shared {
        /// The values of `--max-writes-per-key`.
        max_writes_per_key: &'static [u64],
        /// The values of `--max-txn-length`.
        max_txn_length: &'static [usize],
    },
}
