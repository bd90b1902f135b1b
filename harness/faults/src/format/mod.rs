//! The tables of a fault schedule, which [`ScheduleSpec::new`](crate::ScheduleSpec::new) accepts.
//!
//! These types are the only list of keys. They are deserialized by [`parse`](crate::parse),
//! serialized by [`to_toml`](crate::to_toml), and their doc comments are the descriptions in the
//! [JSON Schema](schema()). To add a key, add a field. If the key is valid only for some kinds
//! of fault, also list it in their specs in `kinds.rs`.
//!
//! Some tables repeat the same fields because `#[serde(flatten)]` discards source locations and
//! does not support `deny_unknown_fields`.

mod drift;
mod group;
mod schema;
mod selection;
mod values;

use std::collections::BTreeMap;
use std::num::{NonZeroU8, NonZeroU32, NonZeroU64};
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_network::{Latency, LinkFault};
use swelkie_protocol::units::{ByteRate, HumanDuration, Percentage};
use swelkie_protocol::{CrashPoint, DamageMode, DiskError, FallibleCall, FileGlob, Unsynced};

use crate::disk_errors::DiskErrors;
use crate::kinds::{FaultKind, ProcessFault};
use schema::{
    add_rules_per_kind, require_one_event, require_unique_items, suggest_dynamic_names,
    suggest_keywords,
};

pub use crate::keyword::Keyword;
pub use crate::operator::Request;
pub use crate::pattern::Pattern;
pub use drift::Drift;
pub use group::{DynamicGroupTable, GroupValue};
pub(crate) use selection::Selector;
pub use selection::{NameList, Selection, SendersByReceiver, Sides};
pub use values::{OneOrMany, Spanned, SyncedKeyword, SyncedValue};

/// Returns the JSON Schema (draft 2020-12) of a schedule file.
#[must_use]
pub fn schema() -> serde_json::Value {
    schemars::schema_for!(Document).to_value()
}

/// A fault schedule: the faults to inject, with their targets and times.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[schemars(title = "Swelkie fault schedule")]
pub struct Document {
    /// Network conditions for the whole run. They override the command line.
    pub network: Option<NetworkTable>,
    /// Named sets of nodes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<Spanned<String>, GroupValue>,
    /// Scheduled faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fault: Vec<FaultTable>,
    /// Faults that are generated from the seed of the run.
    pub random: Option<RandomTable>,
    /// The operations of the clients. If there are any, the workload generates none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operation: Vec<OperationTable>,
    /// The time from which the clients invoke no more operations, while the faults continue. The
    /// time limit by default.
    pub operations_until: Option<Spanned<HumanDuration>>,
}

impl Document {
    pub(crate) fn to_toml(&self) -> String {
        toml::to_string(self).expect("a schedule contains only types that TOML supports")
    }
}

/// The `[network]` table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", expecting = "a table")]
pub struct NetworkTable {
    /// The latency of links without a client.
    pub latency: Option<Latency>,
    /// The latency of links with a client. Zero by default.
    pub client_latency: Option<Latency>,
    /// Whether each link delivers in order and at most once, as TCP does. Faults can still drop
    /// messages.
    pub fifo: Option<bool>,
    /// The probability that a message between nodes is lost.
    pub loss: Option<Percentage>,
    /// The probability that a message between nodes is delivered twice.
    pub duplicate: Option<Percentage>,
    /// Reordering of messages between nodes.
    pub reorder: Option<ReorderTable>,
    /// The bandwidth of each link between nodes.
    pub bandwidth: Option<ByteRate>,
    /// Conditions of individual links.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub link: Vec<Spanned<LinkTable>>,
}

/// A `[[network.link]]` table. Without a selector, it applies to all links between nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table")]
pub struct LinkTable {
    /// The probability that a message is lost.
    pub loss: Option<Percentage>,
    /// The probability that a message is delivered twice.
    pub duplicate: Option<Percentage>,
    /// Reordering of messages.
    pub reorder: Option<ReorderTable>,
    /// The latency, which replaces that of the network.
    pub latency: Option<Latency>,
    /// Additional latency.
    pub slow: Option<Latency>,
    /// The bandwidth of each link.
    pub bandwidth: Option<ByteRate>,
    /// Selects the links of these nodes.
    #[schemars(transform = suggest_keywords)]
    pub targets: Option<Spanned<NameList>>,
    /// Selects the links between two sets of endpoints, in both directions.
    #[schemars(length(equal = 2))]
    pub between: Option<Spanned<Vec<Spanned<NameList>>>>,
    /// Selects the links from these endpoints.
    pub from: Option<Spanned<NameList>>,
    /// Selects the links to these endpoints.
    pub to: Option<Spanned<NameList>>,
    /// Selects the links between different sides.
    #[schemars(length(min = 2))]
    pub sides: Option<Spanned<Sides>>,
    /// Selects, for each recipient, the links from the listed senders (a grudge, as in Jepsen).
    pub grudge: Option<Spanned<SendersByReceiver>>,
}

/// A `[[fault]]` table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table")]
#[schemars(transform = add_rules_per_kind)]
pub struct FaultTable {
    /// The name of the fault in reports. By default, its kind and a number.
    #[schemars(length(min = 1))]
    pub name: Option<Spanned<String>>,
    /// The kind of fault.
    pub kind: Spanned<FaultKind>,
    /// The name of a fault that must end first. `at` then counts from that end.
    pub after: Option<Spanned<String>>,
    /// The start time, or with `on` the time from which the trigger can fire. Time zero, the
    /// default, is when operations start.
    pub at: Option<Spanned<HumanDuration>>,
    /// The event that starts the fault.
    pub on: Option<Spanned<TriggerTable>>,
    /// The event that ends the fault, unless `for` or `count` ends it first.
    pub until: Option<Spanned<TriggerTable>>,
    /// The duration. By default, the fault lasts until the final heal, or 100ms for `corrupt`.
    #[serde(rename = "for")]
    pub duration: Option<Spanned<HumanDuration>>,
    /// The period at which the fault repeats.
    pub every: Option<Spanned<HumanDuration>>,
    /// The number of times that a fault with `every` starts. By default, it repeats until the time
    /// limit.
    pub times: Option<Spanned<NonZeroU32>>,
    /// Limits a link fault to messages whose body contains these fields.
    #[serde(rename = "match")]
    pub pattern: Option<Pattern>,
    /// The number of matching messages, over all links, that pass before the fault applies.
    pub skip: Option<u64>,
    /// The number of matching messages, over all links, after which the fault ends. A hold with
    /// `for` or `until` keeps that many messages until then.
    pub count: Option<NonZeroU64>,
    /// The probability that a message or a disk call is affected. 100% by default with `match` or
    /// `count`, and for `disk-error`.
    pub probability: Option<Percentage>,
    /// The additional delay of an affected message.
    pub delay: Option<Latency>,
    /// The latency while the fault is active.
    pub latency: Option<Latency>,
    /// The bandwidth of each link while the fault is active.
    pub bandwidth: Option<ByteRate>,
    /// The offset that is added to the time of day.
    pub ahead: Option<HumanDuration>,
    /// The offset that is subtracted from the time of day.
    pub behind: Option<HumanDuration>,
    /// The rate at which clocks gain time, or lose time if it is negative. Zero by default.
    pub drift: Option<Drift>,
    /// The way in which disk calls fail. By default, each failing call gets a random error.
    pub error: Option<DiskError>,
    /// Limits disk errors to writes or to syncs.
    pub call: Option<FallibleCall>,
    /// The way in which a file is damaged. `flip` by default.
    pub mode: Option<DamageMode>,
    /// A glob of the files, relative to the data directory, of which one is damaged.
    pub file: Option<FileGlob>,
    /// The position of the damage in bytes, or from the end of the file's data if it is negative. By
    /// default, a random one within that data.
    pub offset: Option<i64>,
    /// The mask of the bits that `flip` inverts. By default, one random bit.
    pub bits: Option<NonZeroU8>,
    /// If true, only data before the file's last synced write is damaged. With "preferred", as in
    /// random faults, data before the last write to a file that was never synced is the fallback.
    pub synced: Option<SyncedValue>,
    /// The request of an operator, such as `{ type = "add-node", node = "n3" }`. By default, one of
    /// the actions that the nodes list in `init_ok`.
    pub request: Option<Request>,
    /// Selects nodes, or their links: by name, by group, or with a keyword for a random choice.
    /// `sender`, `receiver`, `busiest`, `corruption-victim` and the name of another fault are resolved
    /// at the start. With `next`, a fault that repeats takes the nodes in turn.
    #[schemars(transform = suggest_keywords, transform = suggest_dynamic_names)]
    pub targets: Option<Spanned<NameList>>,
    /// Selects the links between two sets of endpoints, in both directions.
    #[schemars(length(equal = 2))]
    pub between: Option<Spanned<Vec<Spanned<NameList>>>>,
    /// Selects the links from these endpoints.
    pub from: Option<Spanned<NameList>>,
    /// Selects the links to these endpoints.
    pub to: Option<Spanned<NameList>>,
    /// Selects the links between different sides.
    #[schemars(length(min = 2))]
    pub sides: Option<Spanned<Sides>>,
    /// Selects, for each recipient, the links from the listed senders (a grudge, as in Jepsen).
    pub grudge: Option<Spanned<SendersByReceiver>>,
    /// If true, the nodes stay down after the final heal. Such nodes are not checked.
    pub forever: Option<bool>,
    /// If true, the nodes restart with empty data directories. Overrides `--wipe`.
    pub wipe: Option<bool>,
    /// The fate of unsynced changes in a power failure. `random` by default.
    pub unsynced: Option<Unsynced>,
    /// If true, the run can be valid even if this fault never fires.
    pub optional: Option<bool>,
}

/// An event that starts or ends a fault. It needs one of `sent`, `delivered`, `log` and `disk`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(expecting = r#"an event such as { sent = { type = "add_ok" } }"#)]
#[schemars(transform = require_one_event)]
pub struct TriggerTable {
    /// Fires when a message whose body contains these fields is sent.
    pub sent: Option<Pattern>,
    /// Fires when a message whose body contains these fields is delivered.
    pub delivered: Option<Pattern>,
    /// Fires when a node writes a line to stderr in which this regular expression is found.
    pub log: Option<Spanned<String>>,
    /// Fires when a simulated program reaches a crash point of this kind.
    pub disk: Option<CrashPoint>,
    /// If true, `disk` fires just after a call has succeeded, instead of before it takes effect.
    pub completed: Option<Spanned<bool>>,
    /// Limits the event to these senders, or to the stderr or the disks of these nodes.
    pub from: Option<Spanned<NameList>>,
    /// Limits the event to these recipients.
    pub to: Option<Spanned<NameList>>,
    /// The number of matching events to ignore first.
    pub skip: Option<u64>,
    /// The number of times that `on` fires. Once by default.
    pub times: Option<Spanned<NonZeroU32>>,
    /// The longest wait for `disk`, after which the fault starts anyway. It starts immediately if
    /// the nodes have not used their disks yet.
    pub within: Option<Spanned<HumanDuration>>,
}

/// An `[[operation]]` table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table")]
pub struct OperationTable {
    /// The time of the invocation.
    pub at: Spanned<HumanDuration>,
    /// The node that receives the request.
    pub node: Spanned<String>,
    /// The name of the operation in histories, such as `read`.
    pub f: String,
    /// The argument as JSON text, as in histories, such as `"[0, 3]"`. None by default.
    pub value: Option<String>,
}

/// The `[random]` table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", expecting = "a table")]
pub struct RandomTable {
    /// The kinds of fault. Each kind starts and ends independently of the others.
    #[schemars(transform = require_unique_items)]
    pub kinds: Spanned<OneOrMany<FaultKind>>,
    /// The mean duration of a fault, and of the gap between faults. 10s by default.
    pub interval: Option<Spanned<HumanDuration>>,
    /// The time at which random faults start. 0s by default.
    pub at: Option<HumanDuration>,
    /// The time at which random faults stop. The time limit by default.
    pub until: Option<Spanned<HumanDuration>>,
    /// The keywords from which each fault draws its targets.
    pub targets: Option<Spanned<OneOrMany<Keyword>>>,
    /// The `probability` of `loss` faults.
    pub loss: Option<Spanned<Percentage>>,
    /// The `probability` of `duplicate` faults.
    pub duplicate: Option<Spanned<Percentage>>,
    /// The parameters of `reorder` faults.
    pub reorder: Option<Spanned<ReorderTable>>,
    /// The `latency` of `latency` faults.
    pub latency: Option<Spanned<Latency>>,
    /// The `delay` of `slow` faults.
    pub slow: Option<Spanned<Latency>>,
    /// The `bandwidth` of `bandwidth` faults.
    pub bandwidth: Option<Spanned<ByteRate>>,
    /// The parameters of `clock` faults.
    pub clock: Option<Spanned<ClockTable>>,
    /// The parameters of `disk-error` faults.
    pub disk_error: Option<Spanned<DiskErrorTable>>,
}

/// The parameters of message reordering.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(expecting = r#"a table such as { probability = "25%", delay = "100ms" }"#)]
pub struct ReorderTable {
    /// The probability that a message is delayed, so that later messages overtake it.
    pub probability: Percentage,
    /// The additional delay of such a message.
    pub delay: Latency,
}

impl From<ReorderTable> for LinkFault {
    fn from(table: ReorderTable) -> LinkFault {
        LinkFault::Reorder {
            probability: table.probability.0,
            delay: table.delay,
        }
    }
}

/// The parameters of a clock fault.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(expecting = r#"a table such as { ahead = "5s", drift = "1%" }"#)]
pub struct ClockTable {
    /// The offset that is added to the time of day.
    #[serde(default)]
    pub ahead: HumanDuration,
    /// The offset that is subtracted from the time of day.
    #[serde(default)]
    pub behind: HumanDuration,
    /// The rate at which clocks gain time, or lose time if it is negative.
    #[serde(default)]
    pub drift: Drift,
}

impl From<ClockTable> for ProcessFault {
    fn from(table: ClockTable) -> ProcessFault {
        ProcessFault::Clock {
            ahead: table.ahead.0,
            behind: table.behind.0,
            drift: table.drift.0,
        }
    }
}

/// The parameters of a disk-error fault.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(expecting = r#"a table such as { error = "eio", probability = "20%" }"#)]
pub struct DiskErrorTable {
    /// The way in which calls fail. By default, each failing call gets a random error.
    pub error: Option<DiskError>,
    /// Limits the errors to writes or to syncs.
    pub call: Option<FallibleCall>,
    /// The probability that a call fails. 100% by default.
    pub probability: Option<Percentage>,
}

impl From<DiskErrorTable> for ProcessFault {
    fn from(table: DiskErrorTable) -> ProcessFault {
        ProcessFault::DiskError(DiskErrors {
            error: table.error,
            call: table.call,
            probability: table.probability.map_or(1.0, |probability| probability.0),
        })
    }
}

impl FaultTable {
    /// Creates a table with only `kind`, `at` and the keys of `selection`.
    #[must_use]
    pub fn new(kind: FaultKind, at: Duration, selection: Selection) -> FaultTable {
        let selector = Selector::from(selection);
        FaultTable {
            name: None,
            kind: kind.into(),
            after: None,
            at: Some(HumanDuration(at).into()),
            on: None,
            until: None,
            duration: None,
            every: None,
            times: None,
            pattern: None,
            skip: None,
            count: None,
            probability: None,
            delay: None,
            latency: None,
            bandwidth: None,
            ahead: None,
            behind: None,
            drift: None,
            error: None,
            call: None,
            mode: None,
            file: None,
            offset: None,
            bits: None,
            synced: None,
            request: None,
            targets: selector.targets,
            between: selector.between,
            from: selector.from,
            to: selector.to,
            sides: selector.sides,
            grudge: selector.grudge,
            forever: None,
            wipe: None,
            unsynced: None,
            optional: None,
        }
    }

    /// Moves the selector keys out of the table.
    pub(crate) fn take_selector(&mut self) -> Selector {
        Selector {
            targets: self.targets.take(),
            between: self.between.take(),
            from: self.from.take(),
            to: self.to.take(),
            sides: self.sides.take(),
            grudge: self.grudge.take(),
        }
    }
}

impl LinkTable {
    /// Creates a table with only the keys of `selection`.
    #[must_use]
    pub fn new(selection: Selection) -> LinkTable {
        let selector = Selector::from(selection);
        LinkTable {
            targets: selector.targets,
            between: selector.between,
            from: selector.from,
            to: selector.to,
            sides: selector.sides,
            grudge: selector.grudge,
            ..LinkTable::default()
        }
    }

    /// Returns the selector keys of the table.
    pub(crate) fn into_selector(self) -> Selector {
        Selector {
            targets: self.targets,
            between: self.between,
            from: self.from,
            to: self.to,
            sides: self.sides,
            grudge: self.grudge,
        }
    }
}
