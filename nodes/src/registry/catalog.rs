//! The built-in nodes that spread no news, or not as a strategy.

use super::{Kind, NodeEntry, Parameter, Promises};
use crate::builtin::counter::{Counter, Sign};
use crate::builtin::echo::Echo;
use crate::builtin::kafka::Kafka;
use crate::builtin::proxy::Proxy;
use crate::builtin::raft::Raft;
use crate::builtin::shared_file::{FileAccess, SharedFile};
use crate::builtin::transactions::{Isolation, Transactions};
use crate::builtin::unique_ids::UniqueIds;

const GOSSIP: Parameter = Parameter {
    name: "gossip",
    kind: Kind::Duration,
    default: "100ms",
    summary: "the interval in which others are told, up to 4 times as long while they are silent",
};

const ACCESS: Parameter = Parameter {
    name: "access",
    kind: Kind::Choice(&["whole", "new"]),
    default: "whole",
    summary: "under the lock the whole file is read and written, or only what is new",
};
const SYNC: Parameter = Parameter {
    name: "sync",
    kind: Kind::Choice(&["no", "yes"]),
    default: "no",
    summary: "whether what was written is forced to the disk before the lock is released",
};

const ISOLATION: Parameter = Parameter {
    name: "isolation",
    kind: Kind::Choice(&["serializable", "read-committed"]),
    default: "serializable",
    summary: "read-committed: a transaction that runs again keeps what it had read at first",
};

const ELECTION: Parameter = Parameter {
    name: "election",
    kind: Kind::Duration,
    default: "500ms",
    summary: "how long a node hears from no leader before it wants to be one, up to twice as long; several times as long as a message takes",
};

/// What most of them have in common.
const SOUND: NodeEntry = NodeEntry {
    name: "",
    summary: "",
    workloads: &[],
    parameters: &[],
    promises: Promises::ALL,
    planted: false,
    family: None,
    process_only: false,
    storms: false,
    make: |_| unreachable!("every entry overrides `make`"),
};

/// The nodes that are no strategies.
pub(super) static ENTRIES: &[NodeEntry] = &[
    NodeEntry {
        name: "echo",
        summary: "says what it was told",
        workloads: &["echo"],
        promises: Promises {
            everybody: true,
            loss: false,
            kill: true,
        },
        make: |_| Ok(Box::new(Echo)),
        ..SOUND
    },
    NodeEntry {
        name: "unique-ids",
        summary: "ids from its name, a random number per incarnation and a count",
        workloads: &["unique-ids"],
        make: |_| Ok(Box::new(UniqueIds::default())),
        ..SOUND
    },
    NodeEntry {
        name: "g-counter",
        summary: "a grow-only counter as a CRDT, stored, spread in intervals until acknowledged",
        workloads: &["g-counter"],
        parameters: &[GOSSIP],
        make: |set| Ok(Box::new(Counter::new(Sign::Grow, set.duration("gossip")))),
        ..SOUND
    },
    NodeEntry {
        name: "pn-counter",
        summary: "a counter as a CRDT, stored, spread in intervals until acknowledged",
        workloads: &["pn-counter", "g-counter"],
        parameters: &[GOSSIP],
        make: |set| Ok(Box::new(Counter::new(Sign::Any, set.duration("gossip")))),
        ..SOUND
    },
    NodeEntry {
        name: "lin-kv-proxy",
        summary: "asks the service lin-kv for everything",
        workloads: &["lin-kv"],
        make: |_| Ok(Box::new(Proxy::default())),
        ..SOUND
    },
    NodeEntry {
        name: "raft",
        summary: "a map on a log that a majority of nodes has stored: Raft",
        workloads: &["lin-kv"],
        parameters: &[ELECTION],
        make: |set| Ok(Box::new(Raft::new(set.duration("election")))),
        ..SOUND
    },
    NodeEntry {
        name: "kafka",
        summary: "logs in the service lin-kv, appended to by compare-and-set",
        workloads: &["kafka"],
        make: |_| Ok(Box::new(Kafka::default())),
        ..SOUND
    },
    NodeEntry {
        name: "txn",
        summary: "transactions on a database that is one value in lin-kv",
        workloads: &["txn-list-append", "txn-rw-register"],
        parameters: &[ISOLATION],
        make: |set| {
            let isolation = match set.choice("isolation") {
                "read-committed" => Isolation::ReadCommitted,
                _ => Isolation::Serializable,
            };
            Ok(Box::new(Transactions::new(isolation)))
        },
        ..SOUND
    },
    NodeEntry {
        name: "shared-file",
        summary: "all nodes share one file, locked for every message (SWELKIE_SHARED says where)",
        workloads: &["broadcast", "g-set"],
        parameters: &[ACCESS, SYNC],
        process_only: true,
        make: |set| {
            let access = match set.choice("access") {
                "new" => FileAccess::New,
                _ => FileAccess::Whole,
            };
            let sync = set.choice("sync") == "yes";
            Ok(Box::new(SharedFile::new(access, sync)))
        },
        ..SOUND
    },
];
