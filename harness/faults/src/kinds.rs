//! The kinds of fault, with their keys and defaults.
//!
//! To add a kind, add a variant in this module. Code that depends on the kind should use an exhaustive
//! `match` or one of the predicates here, so that the compiler points out what a new kind must extend.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::VariantArray;
use swelkie_network::{Latency, LinkFault};
use swelkie_protocol::{Corruption, DamageMode, Synced, Unsynced};

use crate::disk_errors::DiskErrors;
use crate::keyword::Keyword;
use crate::operator::Request;

/// The `kind` of a fault in a schedule file.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// Drops messages between the sides, in both directions.
    Partition,
    /// Drops messages in one direction.
    OneWay,
    /// Buffers messages and delivers them when the fault ends.
    Hold,
    /// Drops messages at random.
    Loss,
    /// Delivers messages twice at random.
    Duplicate,
    /// Delays some messages, so that later ones overtake them.
    Reorder,
    /// Replaces the latency of links.
    Latency,
    /// Adds latency to links.
    Slow,
    /// Limits the bandwidth of links.
    Bandwidth,
    /// Resets the TCP connections on links.
    Reset,
    /// Kills nodes with SIGKILL.
    Kill,
    /// Stops nodes with SIGTERM.
    Stop,
    /// Pauses nodes with SIGSTOP.
    Pause,
    /// Kills nodes with SIGKILL and restarts them immediately.
    Restart,
    /// Kills nodes with SIGKILL and undoes some of their unsynced changes.
    Power,
    /// Skews the clocks of nodes.
    Clock,
    /// Makes writes and syncs in the data directories of nodes fail.
    DiskError,
    /// Kills nodes with SIGKILL and damages a file in their data directories.
    Corrupt,
    /// Sends an operator's request to nodes.
    Operator,
}

/// The effect of a fault, without its targets.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FaultEffect {
    /// An effect on links.
    Link(LinkFault),
    /// An effect on node processes.
    Process(ProcessFault),
    /// An operator's request, or `None` for one of the actions that the nodes list.
    Operator(Option<Request>),
}

/// The effect of a fault on the nodes that it targets.
#[derive(Clone, Debug, PartialEq)]
pub enum ProcessFault {
    /// Sends SIGKILL. The node restarts when the last fault that keeps it down ends.
    Kill,
    /// Like `Kill`, but sends SIGTERM.
    Stop,
    /// Sends SIGSTOP, and SIGCONT when the node's last pause ends.
    Pause,
    /// Sends SIGKILL and restarts the node immediately.
    Restart,
    /// Like `Kill`, but also undoes unsynced changes.
    Power(Unsynced),
    /// Skews the node's clocks.
    Clock {
        /// The offset that is added to the time of day.
        ahead: Duration,
        /// The offset that is subtracted from the time of day.
        behind: Duration,
        /// The rate at which all clocks gain time: 0.01 is 1% fast, and -0.01 is 1% slow.
        drift: f64,
    },
    /// Makes writes and syncs fail. A node that exits on such an error restarts when the fault ends.
    DiskError(DiskErrors),
    /// Like `Kill`, but also damages a file. A node that then stops working stays down.
    Corrupt(Corruption),
}

/// The way in which a fault ends a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Termination {
    /// SIGTERM, which lets the process shut down.
    Graceful,
    /// SIGKILL.
    Forced,
    /// SIGKILL, after which unsynced changes are undone.
    PowerLoss(Unsynced),
}

impl Termination {
    /// Returns the fate of unsynced changes, or `None` if the power stays on.
    #[must_use]
    pub fn power_loss(self) -> Option<Unsynced> {
        match self {
            Termination::PowerLoss(unsynced) => Some(unsynced),
            Termination::Graceful | Termination::Forced => None,
        }
    }
}

impl ProcessFault {
    /// Returns the way in which the fault ends the targeted processes, or `None` if they survive.
    #[must_use]
    pub fn termination(&self) -> Option<Termination> {
        match self {
            ProcessFault::Kill | ProcessFault::Restart | ProcessFault::Corrupt(_) => {
                Some(Termination::Forced)
            }
            ProcessFault::Stop => Some(Termination::Graceful),
            ProcessFault::Power(unsynced) => Some(Termination::PowerLoss(*unsynced)),
            ProcessFault::Pause | ProcessFault::Clock { .. } | ProcessFault::DiskError(_) => None,
        }
    }

    /// Returns `true` if the fault ends as soon as it starts.
    #[must_use]
    pub fn is_instantaneous(&self) -> bool {
        match self {
            ProcessFault::Restart => true,
            ProcessFault::Kill
            | ProcessFault::Stop
            | ProcessFault::Pause
            | ProcessFault::Power(_)
            | ProcessFault::Clock { .. }
            | ProcessFault::DiskError(_)
            | ProcessFault::Corrupt(_) => false,
        }
    }

    /// Returns `true` if the fault accepts `wipe`, which deletes the nodes' data. Every fault that
    /// ends processes does, except for a corruption, whose damage a wipe would hide. The same
    /// faults accept `forever`, unless they are instantaneous.
    #[must_use]
    pub fn can_wipe(&self) -> bool {
        self.termination().is_some() && !matches!(self, ProcessFault::Corrupt(_))
    }

    /// Returns `true` if the fault works only on programs that run in simulation.
    fn requires_simulation(&self) -> bool {
        match self {
            ProcessFault::Power(_)
            | ProcessFault::Clock { .. }
            | ProcessFault::DiskError(_)
            | ProcessFault::Corrupt(_) => true,
            ProcessFault::Kill
            | ProcessFault::Stop
            | ProcessFault::Pause
            | ProcessFault::Restart => false,
        }
    }
}

/// The static properties of a [`FaultKind`].
struct KindSpec {
    name: &'static str,
    doc: &'static str,
    /// The keys that can select nodes or links.
    selectors: &'static [&'static str],
    /// The required parameters.
    required: &'static [&'static str],
    /// The optional parameters.
    optional: &'static [&'static str],
    /// The effect of a random fault whose parameters `[random]` does not set.
    default_effect: FaultEffect,
    /// The keywords from which a random fault draws its targets by default.
    default_targets: &'static [Keyword],
}

impl KindSpec {
    /// Returns the spec of a link fault without parameters, which by default covers all links.
    fn link(name: &'static str, doc: &'static str, fault: LinkFault) -> KindSpec {
        KindSpec {
            name,
            doc,
            selectors: LINK_SELECTORS,
            required: &[],
            optional: &[],
            default_effect: FaultEffect::Link(fault),
            default_targets: &[Keyword::All],
        }
    }

    /// Returns the spec of a process fault without parameters.
    fn process(name: &'static str, doc: &'static str, fault: ProcessFault) -> KindSpec {
        KindSpec {
            name,
            doc,
            selectors: NODE_SELECTORS,
            required: &[],
            optional: &[],
            default_effect: FaultEffect::Process(fault),
            default_targets: PROCESS_TARGETS,
        }
    }

    fn selectors(self, selectors: &'static [&'static str]) -> KindSpec {
        KindSpec { selectors, ..self }
    }

    fn required(self, required: &'static [&'static str]) -> KindSpec {
        KindSpec { required, ..self }
    }

    fn optional(self, optional: &'static [&'static str]) -> KindSpec {
        KindSpec { optional, ..self }
    }

    fn default_targets(self, default_targets: &'static [Keyword]) -> KindSpec {
        KindSpec {
            default_targets,
            ..self
        }
    }

    /// Returns `true` if `key` is one of the selectors or parameters.
    fn lists(&self, key: &str) -> bool {
        self.selectors.contains(&key)
            || self.required.contains(&key)
            || self.optional.contains(&key)
    }
}

/// The keys of which a clock fault needs at least one.
pub(crate) const CLOCK_KEYS: [&str; 3] = ["ahead", "behind", "drift"];

const PARTITION_SELECTORS: &[&str] = &["targets", "between", "sides", "grudge"];
const ONE_WAY_SELECTORS: &[&str] = &["from", "to"];
const LINK_SELECTORS: &[&str] = &["targets", "between", "from", "to", "sides", "grudge"];
const NODE_SELECTORS: &[&str] = &["targets"];

const PARTITION_TARGETS: &[Keyword] = &[
    Keyword::One,
    Keyword::MinorityThird,
    Keyword::Majority,
    Keyword::MajoritiesRing,
];
const ONE_WAY_TARGETS: &[Keyword] = &[
    Keyword::One,
    Keyword::MinorityThird,
    Keyword::Minority,
    Keyword::Majority,
];
const SLOW_TARGETS: &[Keyword] = &[
    Keyword::One,
    Keyword::MinorityThird,
    Keyword::Minority,
    Keyword::Random,
];
const RESET_TARGETS: &[Keyword] = &[Keyword::One, Keyword::All];
const PROCESS_TARGETS: &[Keyword] = &[
    Keyword::Random,
    Keyword::One,
    Keyword::MinorityThird,
    Keyword::Minority,
    Keyword::Majority,
    Keyword::All,
];

// The parameters of random faults, unless `[random]` sets them.
const DEFAULT_PROBABILITY: f64 = 0.2;
const DEFAULT_REORDER: LinkFault = LinkFault::Reorder {
    probability: DEFAULT_PROBABILITY,
    delay: Latency::constant(Duration::from_millis(100)),
};
const DEFAULT_LATENCY: Latency = Latency::exponential(Duration::from_millis(500));
const DEFAULT_SLOW_DELAY: Latency = Latency::constant(Duration::from_millis(250));
/// 1 Mbit/s, in bytes per second.
const DEFAULT_BANDWIDTH: f64 = 125_000.0;
const DEFAULT_CLOCK: ProcessFault = ProcessFault::Clock {
    ahead: Duration::from_secs(5),
    behind: Duration::ZERO,
    drift: 0.0,
};
const DEFAULT_DISK_ERRORS: ProcessFault = ProcessFault::DiskError(DiskErrors {
    error: None,
    call: None,
    probability: DEFAULT_PROBABILITY,
});
/// Random corruptions flip bits, in synced data if possible. A correct node may mistake any other
/// damage for a write that a crash cut short, and discard the data.
const DEFAULT_CORRUPTION: ProcessFault = ProcessFault::Corrupt(Corruption {
    mode: DamageMode::Flip,
    file: None,
    offset: None,
    bits: None,
    synced: Synced::Preferred,
});

impl FaultKind {
    /// All kinds, in documentation order.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// Returns the name, description, default effect and schedule keys of this kind.
    #[expect(clippy::too_many_lines, reason = "a table with one entry per kind")]
    fn spec(self) -> KindSpec {
        match self {
            FaultKind::Partition => KindSpec::link(
                "partition",
                "Drop messages between the sides, in both directions.",
                LinkFault::Partition,
            )
            .selectors(PARTITION_SELECTORS)
            .default_targets(PARTITION_TARGETS),
            FaultKind::OneWay => KindSpec::link(
                "one-way",
                "Drop messages in one direction.",
                LinkFault::Partition,
            )
            .selectors(ONE_WAY_SELECTORS)
            .default_targets(ONE_WAY_TARGETS),
            FaultKind::Hold => KindSpec::link(
                "hold",
                "Buffer messages, and deliver them in order when the fault ends.",
                LinkFault::Hold,
            )
            .default_targets(PARTITION_TARGETS),
            FaultKind::Loss => KindSpec::link(
                "loss",
                "Drop each message with a given probability.",
                LinkFault::Loss(DEFAULT_PROBABILITY),
            )
            .required(&["probability"]),
            FaultKind::Duplicate => KindSpec::link(
                "duplicate",
                "Deliver each message twice with a given probability.",
                LinkFault::Duplicate(DEFAULT_PROBABILITY),
            )
            .required(&["probability"]),
            FaultKind::Reorder => KindSpec::link(
                "reorder",
                "Delay each message with a given probability, so that later ones overtake it.",
                DEFAULT_REORDER,
            )
            .required(&["probability", "delay"]),
            FaultKind::Latency => KindSpec::link(
                "latency",
                "Replace the latency of the links.",
                LinkFault::Latency(DEFAULT_LATENCY),
            )
            .required(&["latency"]),
            FaultKind::Slow => KindSpec::link(
                "slow",
                "Add latency in both directions.",
                LinkFault::Delay(DEFAULT_SLOW_DELAY),
            )
            .required(&["delay"])
            .default_targets(SLOW_TARGETS),
            FaultKind::Bandwidth => KindSpec::link(
                "bandwidth",
                "Limit the bytes per second on each link, queueing messages.",
                LinkFault::Bandwidth(DEFAULT_BANDWIDTH),
            )
            .required(&["bandwidth"]),
            FaultKind::Reset => KindSpec::link(
                "reset",
                "Reset the TCP connections on the links (simulated programs only).",
                LinkFault::Reset,
            )
            .default_targets(RESET_TARGETS),
            FaultKind::Kill => KindSpec::process(
                "kill",
                "Send SIGKILL, and restart the node when the fault ends.",
                ProcessFault::Kill,
            ),
            FaultKind::Stop => KindSpec::process(
                "stop",
                "Send SIGTERM, and restart the node when the fault ends.",
                ProcessFault::Stop,
            ),
            FaultKind::Pause => KindSpec::process(
                "pause",
                "Send SIGSTOP, and resume the node when the fault ends.",
                ProcessFault::Pause,
            ),
            FaultKind::Restart => KindSpec::process(
                "restart",
                "Send SIGKILL, and restart the node immediately.",
                ProcessFault::Restart,
            ),
            FaultKind::Power => KindSpec::process(
                "power",
                "Kill the node and discard unsynced writes (simulated programs only).",
                ProcessFault::Power(Unsynced::Random),
            )
            .optional(&["unsynced"]),
            FaultKind::Clock => KindSpec::process(
                "clock",
                "Skew the node's clocks until the fault ends (simulated programs only).",
                DEFAULT_CLOCK,
            )
            .optional(&CLOCK_KEYS),
            FaultKind::DiskError => KindSpec::process(
                "disk-error",
                "Make writes and syncs fail, or cut writes short (simulated programs only).",
                DEFAULT_DISK_ERRORS,
            )
            .optional(&["error", "call", "probability"]),
            FaultKind::Corrupt => KindSpec::process(
                "corrupt",
                "Kill the node, damage one of its files, and restart it (simulated programs only).",
                DEFAULT_CORRUPTION,
            )
            .optional(&["mode", "file", "offset", "bits", "synced"]),
            FaultKind::Operator => KindSpec {
                name: "operator",
                doc: "Request an action that the nodes list, such as a change of membership.",
                selectors: NODE_SELECTORS,
                required: &[],
                optional: &["request"],
                default_effect: FaultEffect::Operator(None),
                default_targets: &[Keyword::One],
            },
        }
    }

    /// Returns the name used in schedule files, such as `partition` or `one-way`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.spec().name
    }

    /// Returns the kind with the given name, if any.
    #[must_use]
    #[doc(hidden)]
    pub fn parse(name: &str) -> Option<FaultKind> {
        FaultKind::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Returns a one-sentence description for help output.
    #[must_use]
    #[doc(hidden)]
    pub fn doc(self) -> &'static str {
        self.spec().doc
    }

    /// Returns the keys that can select the nodes or links of such a fault.
    pub(crate) fn selector_keys(self) -> &'static [&'static str] {
        self.spec().selectors
    }

    /// Returns the parameters that such a fault must have.
    pub(crate) fn required_keys(self) -> &'static [&'static str] {
        self.spec().required
    }

    /// Returns `true` if a `[[fault]]` key is valid for this kind.
    ///
    /// A key that is in the [`KindSpec`] of some kind is valid only for the kinds that list it.
    pub(crate) fn accepts_key(self, key: &str) -> bool {
        match key {
            "for" | "until" => !self.is_instantaneous(),
            "match" => !self.targets_processes(),
            "skip" | "count" => !self.targets_processes() && !self.is_instantaneous(),
            "forever" => self.accepts_key("wipe") && !self.is_instantaneous(),
            "wipe" => self.process_fault().is_some_and(|fault| fault.can_wipe()),
            _ => {
                self.spec().lists(key) || !FaultKind::ALL.iter().any(|kind| kind.spec().lists(key))
            }
        }
    }

    /// Returns `true` if `keyword` can select the targets of this kind. A partition needs nodes on
    /// both sides, and only partitions and holds can form a ring.
    pub(crate) fn accepts_keyword(self, keyword: Keyword) -> bool {
        match keyword {
            Keyword::MajoritiesRing => self.blocks_messages() && self != FaultKind::OneWay,
            Keyword::All => !self.blocks_messages(),
            Keyword::One
            | Keyword::Minority
            | Keyword::MinorityThird
            | Keyword::Majority
            | Keyword::Random => true,
        }
    }

    /// Returns the effect of a random fault whose parameters `[random]` does not set.
    pub(crate) fn default_effect(self) -> FaultEffect {
        self.spec().default_effect
    }

    /// Returns the keywords from which a random fault draws its targets by default.
    pub(crate) fn default_targets(self) -> &'static [Keyword] {
        self.spec().default_targets
    }

    /// Returns the default effect, if this kind targets node processes.
    fn process_fault(self) -> Option<ProcessFault> {
        match self.default_effect() {
            FaultEffect::Link(_) | FaultEffect::Operator(_) => None,
            FaultEffect::Process(fault) => Some(fault),
        }
    }

    /// Returns `true` if this kind targets node processes rather than links.
    #[must_use]
    #[doc(hidden)]
    pub fn targets_processes(self) -> bool {
        !matches!(self.default_effect(), FaultEffect::Link(_))
    }

    /// Returns `true` if such a fault must have `targets`.
    pub(crate) fn requires_targets(self) -> bool {
        self.process_fault().is_some()
    }

    /// Returns `true` if this kind ends the processes of its targets, even if they restart at once.
    #[must_use]
    #[doc(hidden)]
    pub fn terminates(self) -> bool {
        self.process_fault()
            .is_some_and(|fault| fault.termination().is_some())
    }

    /// Returns the duration of a fault without `for` or `until`, or `None` if such a fault lasts
    /// until the final heal.
    pub(crate) fn default_duration(self) -> Option<Duration> {
        (self == FaultKind::Corrupt).then_some(Duration::from_millis(100))
    }

    /// Returns `true` if a schedule cannot give this kind a duration.
    #[must_use]
    #[doc(hidden)]
    pub fn is_instantaneous(self) -> bool {
        match self.default_effect() {
            FaultEffect::Link(fault) => fault == LinkFault::Reset,
            FaultEffect::Process(fault) => fault.is_instantaneous(),
            FaultEffect::Operator(_) => true,
        }
    }

    /// Returns `true` if this kind works only on programs that run in simulation.
    #[must_use]
    pub fn requires_simulation(self) -> bool {
        match self.default_effect() {
            FaultEffect::Link(fault) => fault == LinkFault::Reset,
            FaultEffect::Process(fault) => fault.requires_simulation(),
            FaultEffect::Operator(_) => false,
        }
    }

    /// Returns `true` if this kind drops every message on its links, in one or both directions.
    #[must_use]
    #[doc(hidden)]
    pub fn is_partition(self) -> bool {
        self.default_effect() == FaultEffect::Link(LinkFault::Partition)
    }

    /// Returns `true` if this kind blocks messages, so that `targets` are isolated from the rest.
    pub(crate) fn blocks_messages(self) -> bool {
        let FaultEffect::Link(fault) = self.default_effect() else {
            return false;
        };
        match fault {
            LinkFault::Partition | LinkFault::Hold => true,
            LinkFault::Loss(_)
            | LinkFault::Duplicate(_)
            | LinkFault::Reorder { .. }
            | LinkFault::Delay(_)
            | LinkFault::Latency(_)
            | LinkFault::Bandwidth(_)
            | LinkFault::Reset => false,
        }
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FaultEffect {
    /// Returns the kind. A one-way partition yields `Partition`, because its direction is a
    /// property of its links, and not of its effect.
    pub(crate) fn kind(&self) -> FaultKind {
        match self {
            FaultEffect::Link(LinkFault::Partition) => FaultKind::Partition,
            FaultEffect::Link(LinkFault::Hold) => FaultKind::Hold,
            FaultEffect::Link(LinkFault::Loss(_)) => FaultKind::Loss,
            FaultEffect::Link(LinkFault::Duplicate(_)) => FaultKind::Duplicate,
            FaultEffect::Link(LinkFault::Reorder { .. }) => FaultKind::Reorder,
            FaultEffect::Link(LinkFault::Latency(_)) => FaultKind::Latency,
            FaultEffect::Link(LinkFault::Delay(_)) => FaultKind::Slow,
            FaultEffect::Link(LinkFault::Bandwidth(_)) => FaultKind::Bandwidth,
            FaultEffect::Link(LinkFault::Reset) => FaultKind::Reset,
            FaultEffect::Process(ProcessFault::Kill) => FaultKind::Kill,
            FaultEffect::Process(ProcessFault::Stop) => FaultKind::Stop,
            FaultEffect::Process(ProcessFault::Pause) => FaultKind::Pause,
            FaultEffect::Process(ProcessFault::Restart) => FaultKind::Restart,
            FaultEffect::Process(ProcessFault::Power(_)) => FaultKind::Power,
            FaultEffect::Process(ProcessFault::Clock { .. }) => FaultKind::Clock,
            FaultEffect::Process(ProcessFault::DiskError(_)) => FaultKind::DiskError,
            FaultEffect::Process(ProcessFault::Corrupt(_)) => FaultKind::Corrupt,
            FaultEffect::Operator(_) => FaultKind::Operator,
        }
    }
}

impl From<LinkFault> for FaultEffect {
    fn from(fault: LinkFault) -> FaultEffect {
        FaultEffect::Link(fault)
    }
}

impl From<ProcessFault> for FaultEffect {
    fn from(fault: ProcessFault) -> FaultEffect {
        FaultEffect::Process(fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_has_every_variant_under_its_serialized_name() {
        // The schema is derived from the enum, so it cannot miss a variant.
        let schema = schemars::schema_for!(FaultKind).to_value();
        let variants = schema["oneOf"]
            .as_array()
            .expect("the variants are documented");
        let names: Vec<&str> = variants
            .iter()
            .map(|variant| variant["const"].as_str().unwrap())
            .collect();
        assert_eq!(names, FaultKind::ALL.map(FaultKind::name));
    }
}
