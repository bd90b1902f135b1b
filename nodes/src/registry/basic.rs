//! Registry entries for the built-in nodes that are not gossip strategies.

use super::{Guarantees, Kind, NodeEntry, Parameter, TopologyUse};
use crate::builtin::counter::{Counter, DeltaSign};
use crate::builtin::echo::Echo;
use crate::builtin::kafka::Kafka;
use crate::builtin::proxy::Proxy;
use crate::builtin::raft::Raft;
use crate::builtin::shared_file::{Durability, FileAccess, SharedFile};
use crate::builtin::table::Table;
use crate::builtin::transactions::{Isolation, Transactions};
use crate::builtin::unique_ids::UniqueIds;
use crate::parameters::Settings;

const GOSSIP: Parameter = Parameter {
    name: "gossip",
    kind: Kind::Duration,
    default: "100ms",
    summary: "the gossip interval; backs off to 4 times as long for unresponsive peers",
};

const ACCESS: Parameter = Parameter {
    name: "access",
    kind: Kind::Choice(&["whole", "new"]),
    default: "whole",
    summary: "whether to read and write the whole file under the lock, or only new lines",
};
const SYNC: Parameter = Parameter {
    name: "sync",
    kind: Kind::Choice(&["no", "yes"]),
    default: "no",
    summary: "whether to sync writes under the lock, which makes it the bottleneck",
};

const ISOLATION: Parameter = Parameter {
    name: "isolation",
    kind: Kind::Choice(&["serializable", "read-committed"]),
    default: "serializable",
    summary: "the isolation level; under read-committed, a retry keeps its earlier reads",
};

fn isolation(settings: &Settings) -> Isolation {
    match settings.choice("isolation") {
        "read-committed" => Isolation::ReadCommitted,
        _ => Isolation::Serializable,
    }
}

const ELECTION: Parameter = Parameter {
    name: "election",
    kind: Kind::Duration,
    default: "500ms",
    summary: "the minimum election timeout, randomized up to twice as long; should be several \
              times the latency",
};

/// The defaults for the entries below.
const DEFAULTS: NodeEntry = NodeEntry {
    guarantees: Some(Guarantees::ALL),
    ..NodeEntry::node("", |_| unreachable!("every entry overrides `construct`"))
};

/// The built-in nodes that are neither strategies nor hidden.
pub(super) static ENTRIES: &[NodeEntry] = &[
    NodeEntry {
        name: "echo",
        summary: "replies with the request's payload",
        workloads: &["echo"],
        guarantees: Some(Guarantees {
            reaches_all: true,
            tolerates_loss: false,
            survives_kill: true,
        }),
        construct: |_| Ok(Box::new(Echo)),
        ..DEFAULTS
    },
    NodeEntry {
        name: "unique-ids",
        summary: "IDs made of the node id, a random number per incarnation and a counter",
        workloads: &["unique-ids"],
        construct: |_| Ok(Box::new(UniqueIds::default())),
        ..DEFAULTS
    },
    NodeEntry {
        name: "g-counter",
        summary: "a persistent grow-only counter CRDT, gossiped until acknowledged",
        workloads: &["g-counter"],
        parameters: &[GOSSIP],
        construct: |settings| {
            let gossip = settings.duration("gossip");
            Ok(Box::new(Counter::new(DeltaSign::NonNegative, gossip)))
        },
        ..DEFAULTS
    },
    NodeEntry {
        name: "pn-counter",
        summary: "a persistent counter CRDT, gossiped until acknowledged",
        workloads: &["pn-counter", "g-counter"],
        parameters: &[GOSSIP],
        construct: |settings| {
            let gossip = settings.duration("gossip");
            Ok(Box::new(Counter::new(DeltaSign::Any, gossip)))
        },
        ..DEFAULTS
    },
    NodeEntry {
        name: "lin-kv-proxy",
        summary: "forwards every request to the lin-kv service",
        workloads: &["lin-kv"],
        construct: |_| Ok(Box::new(Proxy::default())),
        ..DEFAULTS
    },
    NodeEntry {
        name: "raft",
        summary: "a key-value store replicated with Raft",
        workloads: &["lin-kv"],
        parameters: &[ELECTION],
        construct: |settings| Ok(Box::new(Raft::new(settings.duration("election")))),
        ..DEFAULTS
    },
    NodeEntry {
        name: "kafka",
        summary: "logs stored in the lin-kv service and appended by compare-and-set",
        workloads: &["kafka"],
        construct: |_| Ok(Box::new(Kafka::default())),
        ..DEFAULTS
    },
    NodeEntry {
        name: "txn",
        summary: "optimistic transactions on a database stored as one value in lin-kv",
        workloads: &["txn-list-append", "txn-rw-register"],
        parameters: &[ISOLATION],
        construct: |settings| Ok(Box::new(Transactions::new(isolation(settings)))),
        ..DEFAULTS
    },
    NodeEntry {
        name: "bank",
        summary: "accounts stored as one value in lin-kv and updated by compare-and-set",
        workloads: &["bank"],
        parameters: &[ISOLATION],
        construct: |settings| Ok(Box::new(Table::bank(isolation(settings)))),
        ..DEFAULTS
    },
    NodeEntry {
        name: "queue",
        summary: "a queue stored as one value in lin-kv and updated by compare-and-set",
        workloads: &["queue"],
        parameters: &[ISOLATION],
        construct: |settings| Ok(Box::new(Table::queue(isolation(settings)))),
        ..DEFAULTS
    },
    NodeEntry {
        name: "shared-file",
        summary: "all nodes share one file in $SWELKIE_SHARED and lock it for every request",
        workloads: &["broadcast", "g-set"],
        parameters: &[ACCESS, SYNC],
        topology: TopologyUse::Never,
        ignores_priorities: true,
        process_only: true,
        construct: |settings| {
            let access = match settings.choice("access") {
                "new" => FileAccess::New,
                _ => FileAccess::Whole,
            };
            let durability = match settings.choice("sync") {
                "yes" => Durability::Synced,
                _ => Durability::Cached,
            };
            Ok(Box::new(SharedFile::new(access, durability)))
        },
        ..DEFAULTS
    },
];
