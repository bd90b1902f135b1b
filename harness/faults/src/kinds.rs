//! The kinds of fault, with their keys and defaults.
//!
//! A new kind needs a variant and a spec in this module, and the compiler points out the matches to
//! extend. Its behavior belongs in the network or, for processes, in the engine and the drivers.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_protocol::units::{exact_duration, exact_fraction, exact_rate};

use super::drift::Drift;
use super::entries::Keyword;
use super::format::ClockTable;
use swelkie_network::{Latency, LinkFault};

/// The `kind` of a fault in a schedule file.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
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
}

/// The effect of a fault, without its targets.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FaultEffect {
    /// An effect on links.
    Link(LinkFault),
    /// An effect on node processes.
    Process(ProcessFault),
}

/// The effect of a fault on the nodes that it targets.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ProcessFault {
    /// Sends SIGKILL. The node restarts when the last fault that keeps it down ends.
    Kill,
    /// Like `Kill`, but sends SIGTERM.
    Stop,
    /// Sends SIGSTOP, and SIGCONT when the node's last pause ends.
    Pause,
    /// Sends SIGKILL and restarts the node immediately.
    Restart,
    /// Like `Kill`, but also undoes some unsynced changes.
    Power,
    /// Skews the node's clocks.
    Clock {
        /// The offset that is added to the time of day.
        ahead: Duration,
        /// The offset that is subtracted from the time of day.
        behind: Duration,
        /// The rate at which all clocks gain time: 0.01 is 1% fast, and -0.01 is 1% slow.
        drift: f64,
    },
}

impl ProcessFault {
    /// Returns `true` if the targeted nodes stay down until the fault ends.
    #[must_use]
    pub fn takes_down(self) -> bool {
        matches!(
            self,
            ProcessFault::Kill | ProcessFault::Stop | ProcessFault::Power
        )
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

const PARTITION_SELECTORS: &[&str] = &["targets", "between", "sides", "grudge"];
const ONE_WAY_SELECTORS: &[&str] = &["from", "to"];
const LINK_SELECTORS: &[&str] = &["targets", "between", "from", "to", "sides", "grudge"];
const NODE_SELECTORS: &[&str] = &["targets"];

impl FaultKind {
    /// All kinds, in documentation order.
    pub const ALL: [FaultKind; 15] = [
        FaultKind::Partition,
        FaultKind::OneWay,
        FaultKind::Hold,
        FaultKind::Loss,
        FaultKind::Duplicate,
        FaultKind::Reorder,
        FaultKind::Latency,
        FaultKind::Slow,
        FaultKind::Bandwidth,
        FaultKind::Kill,
        FaultKind::Stop,
        FaultKind::Pause,
        FaultKind::Restart,
        FaultKind::Power,
        FaultKind::Clock,
    ];

    fn spec(self) -> KindSpec {
        use Keyword::{All, MajoritiesRing, Majority, Minority, MinorityThird, One, Random};
        let ms = |count| Latency::constant(Duration::from_millis(count));
        let link = |name, doc, required, fault| KindSpec {
            name,
            doc,
            selectors: LINK_SELECTORS,
            required,
            optional: &[],
            default_effect: FaultEffect::Link(fault),
            default_targets: &[All],
        };
        let process = |name, doc, fault| KindSpec {
            name,
            doc,
            selectors: NODE_SELECTORS,
            required: &[],
            optional: &[],
            default_effect: FaultEffect::Process(fault),
            default_targets: &[Random, One, MinorityThird, Minority, Majority, All],
        };
        match self {
            FaultKind::Partition => KindSpec {
                selectors: PARTITION_SELECTORS,
                default_targets: &[One, MinorityThird, Majority, MajoritiesRing],
                ..link(
                    "partition",
                    "Drop messages between the sides, in both directions.",
                    &[],
                    LinkFault::Partition,
                )
            },
            FaultKind::OneWay => KindSpec {
                selectors: ONE_WAY_SELECTORS,
                default_targets: &[One, MinorityThird, Minority, Majority],
                ..link(
                    "one-way",
                    "Drop messages in one direction.",
                    &[],
                    LinkFault::Partition,
                )
            },
            FaultKind::Hold => KindSpec {
                default_targets: &[One, MinorityThird, Majority, MajoritiesRing],
                ..link(
                    "hold",
                    "Buffer messages, and deliver them in order when the fault ends.",
                    &[],
                    LinkFault::Hold,
                )
            },
            FaultKind::Loss => link(
                "loss",
                "Drop each message with a given probability.",
                &["probability"],
                LinkFault::Loss(0.2),
            ),
            FaultKind::Duplicate => link(
                "duplicate",
                "Deliver each message twice with a given probability.",
                &["probability"],
                LinkFault::Duplicate(0.2),
            ),
            FaultKind::Reorder => link(
                "reorder",
                "Delay each message with a given probability, so that later ones overtake it.",
                &["probability", "delay"],
                LinkFault::Reorder {
                    probability: 0.2,
                    delay: ms(100),
                },
            ),
            FaultKind::Latency => link(
                "latency",
                "Replace the latency of the links.",
                &["latency"],
                LinkFault::Latency(Latency::exponential(Duration::from_millis(500))),
            ),
            FaultKind::Slow => KindSpec {
                default_targets: &[One, MinorityThird, Minority, Random],
                ..link(
                    "slow",
                    "Add latency in both directions.",
                    &["delay"],
                    LinkFault::Delay(ms(250)),
                )
            },
            FaultKind::Bandwidth => link(
                "bandwidth",
                "Limit the bytes per second on each link, queueing messages.",
                &["bandwidth"],
                LinkFault::Bandwidth(125_000.0),
            ),
            FaultKind::Kill => KindSpec {
                optional: &["power"],
                ..process(
                    "kill",
                    "Send SIGKILL, and restart the node when the fault ends.",
                    ProcessFault::Kill,
                )
            },
            FaultKind::Stop => process(
                "stop",
                "Send SIGTERM, and restart the node when the fault ends.",
                ProcessFault::Stop,
            ),
            FaultKind::Pause => process(
                "pause",
                "Send SIGSTOP, and resume the node when the fault ends.",
                ProcessFault::Pause,
            ),
            FaultKind::Restart => process(
                "restart",
                "Send SIGKILL, and restart the node immediately.",
                ProcessFault::Restart,
            ),
            FaultKind::Power => process(
                "power",
                "Kill the node and discard unsynced writes (simulated programs only).",
                ProcessFault::Power,
            ),
            FaultKind::Clock => KindSpec {
                optional: &ClockTable::KEYS,
                ..process(
                    "clock",
                    "Skew the node's clocks until the fault ends (simulated programs only).",
                    ProcessFault::Clock {
                        ahead: Duration::from_secs(5),
                        behind: Duration::ZERO,
                        drift: 0.0,
                    },
                )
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
    pub fn parse(name: &str) -> Option<FaultKind> {
        FaultKind::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Returns a one-sentence description for help output.
    #[must_use]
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
        let lists_key = |kind: FaultKind| {
            let spec = kind.spec();
            let lists = [spec.selectors, spec.required, spec.optional];
            lists.iter().any(|keys| keys.contains(&key))
        };
        match key {
            "for" | "until" => !self.is_instantaneous(),
            "match" | "skip" | "count" => !self.targets_processes(),
            "forever" => self.takes_down(),
            "wipe" => self.takes_down() || self == FaultKind::Restart,
            _ => lists_key(self) || !FaultKind::ALL.into_iter().any(lists_key),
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

    /// Returns `true` if this kind targets node processes rather than links.
    #[must_use]
    pub fn targets_processes(self) -> bool {
        matches!(self.default_effect(), FaultEffect::Process(_))
    }

    /// Returns `true` if this kind blocks messages, so that `targets` are isolated from the rest.
    pub(crate) fn is_partitioning(self) -> bool {
        matches!(
            self.default_effect(),
            FaultEffect::Link(LinkFault::Partition | LinkFault::Hold)
        )
    }

    /// Returns `true` if this kind has no duration.
    pub(crate) fn is_instantaneous(self) -> bool {
        self == FaultKind::Restart
    }

    /// Returns `true` if this kind works only on programs that run in simulation.
    #[must_use]
    pub fn requires_simulation(self) -> bool {
        matches!(self, FaultKind::Power | FaultKind::Clock)
    }

    /// Returns `true` if the targeted nodes stay down until the fault ends.
    pub(crate) fn takes_down(self) -> bool {
        matches!(self.default_effect(), FaultEffect::Process(fault) if fault.takes_down())
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FaultEffect {
    /// Returns the kind. A one-way partition yields `Partition`: direction is part of the links.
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
            FaultEffect::Process(ProcessFault::Kill) => FaultKind::Kill,
            FaultEffect::Process(ProcessFault::Stop) => FaultKind::Stop,
            FaultEffect::Process(ProcessFault::Pause) => FaultKind::Pause,
            FaultEffect::Process(ProcessFault::Restart) => FaultKind::Restart,
            FaultEffect::Process(ProcessFault::Power) => FaultKind::Power,
            FaultEffect::Process(ProcessFault::Clock { .. }) => FaultKind::Clock,
        }
    }

    /// Describes the effect, such as `loss 25%`, `reorder 25% by 100ms` or `kill`.
    pub(crate) fn describe(&self) -> String {
        use FaultEffect::{Link, Process};

        let name = self.kind().name();
        match *self {
            Link(LinkFault::Loss(probability) | LinkFault::Duplicate(probability)) => {
                format!("{name} {}", exact_fraction(probability))
            }
            Link(LinkFault::Reorder { probability, delay }) => {
                format!("{name} {} by {delay}", exact_fraction(probability))
            }
            Link(LinkFault::Latency(latency)) => format!("{name} {latency}"),
            Link(LinkFault::Delay(delay)) => format!("{name} by {delay}"),
            Link(LinkFault::Bandwidth(rate)) => format!("{name} {}", exact_rate(rate)),
            Process(ProcessFault::Clock {
                ahead,
                behind,
                drift,
            }) => {
                let direction = if behind > ahead { "behind" } else { "ahead" };
                let offset = exact_duration(ahead.abs_diff(behind));
                format!("{name} {direction} by {offset}, drift {}", Drift(drift))
            }
            Link(LinkFault::Partition | LinkFault::Hold) | Process(_) => name.to_owned(),
        }
    }
}
