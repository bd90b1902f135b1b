//! Creates workloads by name.

use swelkie_protocol::text::{hint, short};

use crate::properties::Properties;
use crate::workload::Workload;
use crate::{
    bank, broadcast, counter, echo, g_set, kafka, lin_kv, none, queue, transactions, unique_ids,
};

pub use crate::options::{Options, TransactionOptions};

/// A workload that can be built by name.
pub struct WorkloadEntry {
    /// The name on the command line.
    pub name: &'static str,
    /// A one-line description of the property that the workload checks.
    pub summary: &'static str,
    build: fn(&Options) -> Box<dyn Workload>,
}

/// All workloads, simplest first.
pub const WORKLOADS: &[WorkloadEntry] = &[
    WorkloadEntry {
        name: "echo",
        summary: "a node returns the payload that it receives",
        build: |_| Box::new(echo::Echo),
    },
    WorkloadEntry {
        name: "unique-ids",
        summary: "generated ids are unique across all nodes",
        build: |_| Box::new(unique_ids::UniqueIds),
    },
    WorkloadEntry {
        name: "broadcast",
        summary: "a value broadcast at one node reaches every node",
        build: |options| Box::new(broadcast::workload(options)),
    },
    WorkloadEntry {
        name: "g-set",
        summary: "a grow-only set converges on every node",
        build: |options| Box::new(g_set::workload(options)),
    },
    WorkloadEntry {
        name: "g-counter",
        summary: "a grow-only counter converges to the sum of all increments",
        build: |options| Box::new(counter::grow_only(options)),
    },
    WorkloadEntry {
        name: "pn-counter",
        summary: "a counter converges to the sum of all increments and decrements",
        build: |options| Box::new(counter::positive_negative(options)),
    },
    WorkloadEntry {
        name: "lin-kv",
        summary: "a key-value store with read, write and compare-and-set is linearizable",
        build: |options| Box::new(lin_kv::LinKv::new(options)),
    },
    WorkloadEntry {
        name: "kafka",
        summary: "append-only logs retain all messages and return them in order",
        build: |options| Box::new(kafka::Kafka::new(options.keys)),
    },
    WorkloadEntry {
        name: "txn-list-append",
        summary: "transactions on lists satisfy --consistency-models",
        build: |options| Box::new(transactions::list_append(options)),
    },
    WorkloadEntry {
        name: "txn-rw-register",
        summary: "transactions on registers satisfy --consistency-models",
        build: |options| Box::new(transactions::rw_register(options)),
    },
    WorkloadEntry {
        name: "bank",
        summary: "transfers between accounts take effect, preserve the total and overdraw no account",
        build: |options| Box::new(bank::Bank::new(options)),
    },
    WorkloadEntry {
        name: "queue",
        summary: "every item that is enqueued is eventually dequeued",
        build: |options| Box::new(queue::Queue::new(options)),
    },
    WorkloadEntry {
        name: "none",
        summary: "no client operations; assertions in the nodes or --checker decide",
        build: |_| Box::new(none::NoOperations),
    },
];

/// Returns the names of the workloads that have operations and a checker for them.
pub fn checked_names() -> impl Iterator<Item = &'static str> {
    names_where(|workload| workload.schema().is_checked())
}

/// Returns the names of the workloads that satisfy `predicate` with their default options.
pub fn names_where(predicate: fn(&dyn Workload) -> bool) -> impl Iterator<Item = &'static str> {
    WORKLOADS
        .iter()
        .filter(move |entry| predicate(&*(entry.build)(&Options::default())))
        .map(|entry| entry.name)
}

/// Creates the workload with this name.
///
/// # Errors
/// Returns an error that lists the known names if there is no such workload.
pub fn build(name: &str, options: &Options) -> Result<Box<dyn Workload>, UnknownWorkload> {
    match WORKLOADS.iter().find(|entry| entry.name == name) {
        Some(entry) => Ok((entry.build)(options)),
        None => Err(UnknownWorkload {
            name: name.to_owned(),
        }),
    }
}

/// Returns the properties of the named workload with its default options, or the default
/// properties if there is no such workload.
#[must_use]
pub fn properties(name: &str) -> Properties {
    match build(name, &Options::default()) {
        Ok(workload) => workload.properties(),
        Err(_) => Properties::default(),
    }
}

fn names() -> impl Iterator<Item = &'static str> {
    WORKLOADS.iter().map(|entry| entry.name)
}

/// An unknown workload name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "unknown workload `{}`{} (expected one of: {})",
    short(.name),
    hint(.name, names()),
    names().collect::<Vec<_>>().join(", ")
)]
pub struct UnknownWorkload {
    /// The given name.
    pub name: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workload_names_match_the_registry() {
        for entry in WORKLOADS {
            let workload = build(entry.name, &Options::default()).unwrap();
            assert_eq!(workload.name(), entry.name);
        }
    }

    #[test]
    fn unknown_name_gets_a_suggestion() {
        let error = build("brodcast", &Options::default()).err().unwrap();
        assert_eq!(
            error.to_string(),
            "unknown workload `brodcast`; did you mean `broadcast`? (expected one of: echo, \
             unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv, kafka, txn-list-append, \
             txn-rw-register, bank, queue, none)"
        );
        let error = build("paxos", &Options::default()).err().unwrap();
        assert!(!error.to_string().contains("did you mean"), "{error}");
    }
}
