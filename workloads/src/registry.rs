//! The workloads by name.

use swelkie_checkers::set::Duplicates;
use swelkie_checkers::transactions::Model;
use swelkie_protocol::text::{hint, short};

use crate::keys::KeyRange;
use crate::labels::Labels;
use crate::workload::Workload;
use crate::{broadcast, counter, echo, g_set, kafka, lin_kv, transactions, unique_ids};

/// What the user may choose about a workload.
#[derive(Clone, Debug)]
pub struct Options {
    /// Whether a read of `broadcast` or `g-set` may list an element more than once.
    pub duplicates: Duplicates,
    /// How urgent the elements of `broadcast` or `g-set` are and how far they may travel;
    /// none for plain numbers.
    pub labels: Option<Labels>,
    /// Which keys `kafka` and transactions write to.
    pub keys: KeyRange,
    /// How transactions are made and judged.
    pub transactions: TransactionOptions,
    /// Whether every write of `lin-kv` has a value of its own.
    pub unique_values: bool,
}

/// What the user may choose about transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionOptions {
    /// The most steps of one.
    pub length: usize,
    /// What they promise.
    pub models: Vec<Model>,
}

impl Default for TransactionOptions {
    fn default() -> TransactionOptions {
        TransactionOptions {
            length: 4,
            models: vec![Model::STRICT_SERIALIZABLE],
        }
    }
}

impl Default for Options {
    fn default() -> Options {
        Options {
            duplicates: Duplicates::Forbid,
            labels: None,
            keys: KeyRange::default(),
            transactions: TransactionOptions::default(),
            unique_values: false,
        }
    }
}

/// A workload that can be built by name.
pub struct WorkloadEntry {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it demands of the nodes, in one line.
    pub summary: &'static str,
    build: fn(&Options) -> Box<dyn Workload>,
}

/// Every workload, simplest first.
pub const WORKLOADS: &[WorkloadEntry] = &[
    WorkloadEntry {
        name: "echo",
        summary: "a node sends back what it was sent",
        build: |_| Box::new(echo::Echo),
    },
    WorkloadEntry {
        name: "unique-ids",
        summary: "no id is given out twice, by any node",
        build: |_| Box::new(unique_ids::UniqueIds),
    },
    WorkloadEntry {
        name: "broadcast",
        summary: "a message given to one node reaches every node",
        build: |options| Box::new(broadcast::workload(options)),
    },
    WorkloadEntry {
        name: "g-set",
        summary: "a set that only grows and is the same on every node in the end",
        build: |options| Box::new(g_set::workload(options)),
    },
    WorkloadEntry {
        name: "g-counter",
        summary: "a counter that only grows: every node ends at the sum of what was added",
        build: |_| Box::new(counter::grow_only()),
    },
    WorkloadEntry {
        name: "pn-counter",
        summary: "a counter that goes up and down: every node ends at the sum of what was added",
        build: |_| Box::new(counter::positive_negative()),
    },
    WorkloadEntry {
        name: "lin-kv",
        summary: "a map that is read, written, compared and set as if there were one copy of it",
        build: |options| Box::new(lin_kv::LinKv::new(options.unique_values)),
    },
    WorkloadEntry {
        name: "kafka",
        summary: "logs that keep what was sent to them and show it in order",
        build: |options| Box::new(kafka::Kafka::new(options.keys)),
    },
    WorkloadEntry {
        name: "txn-list-append",
        summary: "transactions on lists are isolated as --consistency-models says",
        build: |options| Box::new(transactions::list_append(options)),
    },
    WorkloadEntry {
        name: "txn-rw-register",
        summary: "transactions on registers are isolated as --consistency-models says",
        build: |options| Box::new(transactions::rw_register(options)),
    },
];

/// The workload of this name.
///
/// # Errors
/// If there is none; the message lists those there are.
pub fn build(name: &str, options: &Options) -> Result<Box<dyn Workload>, Unknown> {
    let entry = WORKLOADS.iter().find(|entry| entry.name == name);
    entry
        .map(|entry| (entry.build)(options))
        .ok_or_else(|| Unknown {
            name: name.to_owned(),
        })
}

/// Whether the elements of the workload of this name travel from node to node.
#[must_use]
pub fn spreads(name: &str) -> bool {
    build(name, &Options::default()).is_ok_and(|workload| workload.spreads())
}

fn names() -> impl Iterator<Item = &'static str> {
    WORKLOADS.iter().map(|entry| entry.name)
}

/// An unknown workload name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "no workload is called `{}`{} (there are {})",
    short(.name),
    hint(.name, names()),
    names().collect::<Vec<_>>().join(", ")
)]
pub struct Unknown {
    /// The name asked for.
    pub name: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_workload_is_built_under_its_own_name() {
        for entry in WORKLOADS {
            let workload = build(entry.name, &Options::default()).unwrap();
            assert_eq!(workload.name(), entry.name);
        }
    }

    #[test]
    fn a_mistyped_name_gets_the_nearest_and_the_list() {
        let error = build("brodcast", &Options::default()).err().unwrap();
        assert_eq!(
            error.to_string(),
            "no workload is called `brodcast`; did you mean `broadcast`? (there are echo, \
             unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv, kafka, txn-list-append, \
             txn-rw-register)"
        );
        let error = build("paxos", &Options::default()).err().unwrap();
        assert!(!error.to_string().contains("did you mean"), "{error}");
    }
}
