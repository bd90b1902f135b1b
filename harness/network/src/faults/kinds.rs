//! The kinds of fault, with their keys and defaults.
//!
//! A new kind needs a variant and a row in this module, and the compiler points out the matches to
//! extend. Its behaviour belongs in the network or, for processes, in the engine and the drivers.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_protocol::units::{exact_duration, exact_fraction, exact_rate};

use super::file::Word;
use crate::{Latency, LinkFault};

/// A kind of fault, as the file names it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// A two-way cut.
    Partition,
    /// A cut in one direction.
    OneWay,
    /// A cut that queues instead of dropping.
    Hold,
    /// Lost messages.
    Loss,
    /// Messages delivered twice.
    Duplicate,
    /// Some messages delayed, so that later ones overtake them.
    Reorder,
    /// Another latency.
    Latency,
    /// Latency added.
    Slow,
    /// Bytes per second.
    Bandwidth,
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP.
    Pause,
    /// SIGKILL and a start at once.
    Restart,
    /// SIGKILL, and what was not synced is lost.
    Power,
    /// Clocks that show something else.
    Clock,
}

/// What a fault does, without where.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultEffect {
    /// To links.
    Link(LinkFault),
    /// To processes.
    Process(ProcessFault),
}

/// What a fault does to the processes it acts on.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ProcessFault {
    /// SIGKILL; started again when the last fault that keeps the node down ends.
    Kill,
    /// SIGTERM, otherwise as `Kill`.
    Stop,
    /// SIGSTOP, and SIGCONT when the last pause of the node ends.
    Pause,
    /// SIGKILL and start again at once.
    Restart,
    /// As `Kill`, and what was not synced is lost.
    Power,
    /// The time of day is ahead by so much, and clocks gain such a share of the time.
    Clock {
        /// By how much the time of day is ahead.
        ahead: Duration,
        /// How much faster all clocks are.
        drift: f64,
    },
}

impl ProcessFault {
    /// Whether its nodes are down until it ends, which may be never.
    #[must_use]
    pub fn takes_down(self) -> bool {
        matches!(
            self,
            ProcessFault::Kill | ProcessFault::Stop | ProcessFault::Power
        )
    }
}

/// A line of the table.
struct KindSpec {
    name: &'static str,
    doc: &'static str,
    /// The keys that can select its nodes or links.
    selectors: &'static [&'static str],
    /// Its required parameters.
    required: &'static [&'static str],
    /// Its optional parameters.
    optional: &'static [&'static str],
    /// A random one, unless the file says how much.
    usual: FaultEffect,
    /// Whom a random one hits, unless the file says so.
    words: &'static [Word],
}

const SEPARATED: &[&str] = &["targets", "between", "sides", "deaf"];
const DIRECTED: &[&str] = &["from", "to"];
const LINKS: &[&str] = &["targets", "between", "from", "to", "sides", "deaf"];
const NODES: &[&str] = &["targets"];

impl FaultKind {
    /// Every kind.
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

    fn row(self) -> KindSpec {
        use Word::{All, MajoritiesRing, Majority, Minority, MinorityThird, One, Random};
        let ms = |count| Latency::constant(Duration::from_millis(count));
        let link = |name, doc, required, fault| KindSpec {
            name,
            doc,
            selectors: LINKS,
            required,
            optional: &[],
            usual: FaultEffect::Link(fault),
            words: &[All],
        };
        let process = |name, doc, fault| KindSpec {
            name,
            doc,
            selectors: NODES,
            required: &[],
            optional: &[],
            usual: FaultEffect::Process(fault),
            words: &[Random, One, MinorityThird, Minority, Majority, All],
        };
        match self {
            FaultKind::Partition => KindSpec {
                selectors: SEPARATED,
                words: &[One, MinorityThird, Majority, MajoritiesRing],
                ..link(
                    "partition",
                    "Messages between the sides are dropped, both ways.",
                    &[],
                    LinkFault::Cut,
                )
            },
            FaultKind::OneWay => KindSpec {
                selectors: DIRECTED,
                words: &[One, MinorityThird, Minority, Majority],
                ..link(
                    "one-way",
                    "Messages in one direction are dropped.",
                    &[],
                    LinkFault::Cut,
                )
            },
            FaultKind::Hold => KindSpec {
                words: &[One, MinorityThird, Majority, MajoritiesRing],
                ..link(
                    "hold",
                    "Messages wait; the end of the fault delivers them in order.",
                    &[],
                    LinkFault::Hold,
                )
            },
            FaultKind::Loss => link(
                "loss",
                "Each message is lost with a probability.",
                &["probability"],
                LinkFault::Loss(0.2),
            ),
            FaultKind::Duplicate => link(
                "duplicate",
                "Each message is delivered twice with a probability.",
                &["probability"],
                LinkFault::Duplicate(0.2),
            ),
            FaultKind::Reorder => link(
                "reorder",
                "Each message is delayed with a probability, so that later ones overtake it.",
                &["probability", "delay"],
                LinkFault::Reorder {
                    probability: 0.2,
                    delay: ms(100),
                },
            ),
            FaultKind::Latency => link(
                "latency",
                "The links' latency is replaced.",
                &["latency"],
                LinkFault::Latency(Latency::exponential(Duration::from_millis(500))),
            ),
            FaultKind::Slow => KindSpec {
                words: &[One, MinorityThird, Minority, Random],
                ..link(
                    "slow",
                    "Latency is added, both ways.",
                    &["delay"],
                    LinkFault::Delay(ms(250)),
                )
            },
            FaultKind::Bandwidth => link(
                "bandwidth",
                "The links carry so many bytes per second; messages queue.",
                &["bandwidth"],
                LinkFault::Bandwidth(125_000.0),
            ),
            FaultKind::Kill => KindSpec {
                optional: &["power"],
                ..process(
                    "kill",
                    "SIGKILL; the end of the fault starts the node again.",
                    ProcessFault::Kill,
                )
            },
            FaultKind::Stop => process(
                "stop",
                "SIGTERM; the end of the fault starts the node again.",
                ProcessFault::Stop,
            ),
            FaultKind::Pause => process(
                "pause",
                "SIGSTOP; the end of the fault resumes the node.",
                ProcessFault::Pause,
            ),
            FaultKind::Restart => process(
                "restart",
                "SIGKILL and a start at once.",
                ProcessFault::Restart,
            ),
            FaultKind::Power => process(
                "power",
                "As kill, and files are as they were synced; programs in virtual time only.",
                ProcessFault::Power,
            ),
            FaultKind::Clock => KindSpec {
                required: &["ahead"],
                optional: &["drift"],
                ..process(
                    "clock",
                    "The nodes' clocks are wrong until the end; programs in virtual time only.",
                    ProcessFault::Clock {
                        ahead: Duration::from_secs(5),
                        drift: 0.0,
                    },
                )
            },
        }
    }

    /// The kind's word: `partition`, `one-way`, `kill`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.row().name
    }

    /// The kind of that name.
    #[must_use]
    pub fn parse(name: &str) -> Option<FaultKind> {
        FaultKind::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// What it does, in a sentence.
    #[must_use]
    pub fn doc(self) -> &'static str {
        self.row().doc
    }

    /// Returns the keys that can select the nodes or links of such a fault.
    pub(super) fn selector_keys(self) -> &'static [&'static str] {
        self.row().selectors
    }

    /// Returns whether a selector is required. Other kinds default to all links between nodes.
    pub(super) fn requires_selector(self) -> bool {
        self.on_processes() || matches!(self, FaultKind::Partition | FaultKind::OneWay)
    }

    /// Returns the parameters that such a fault must have.
    pub(super) fn required_keys(self) -> &'static [&'static str] {
        self.row().required
    }

    /// Returns whether a `[[fault]]` key is valid for this kind.
    ///
    /// A key that is in the row of some kind is valid only for the kinds that list it.
    pub(super) fn accepts_key(self, key: &str) -> bool {
        let lists_key = |kind: FaultKind| {
            let row = kind.row();
            let lists = [row.selectors, row.required, row.optional];
            lists.iter().any(|keys| keys.contains(&key))
        };
        match key {
            "for" => !self.is_over_at_once(),
            "forever" => self.takes_down(),
            _ => lists_key(self) || !FaultKind::ALL.into_iter().any(lists_key),
        }
    }

    /// What a random one does, unless the file says how much.
    pub(super) fn usual(self) -> FaultEffect {
        self.row().usual
    }

    /// The words a random one draws its targets from, unless the file names some.
    pub(super) fn words(self) -> &'static [Word] {
        self.row().words
    }

    /// Whether it acts on processes rather than on links.
    #[must_use]
    pub fn on_processes(self) -> bool {
        matches!(self.usual(), FaultEffect::Process(_))
    }

    /// Whether it separates sides, so that `targets` stand against the rest.
    pub(super) fn separates(self) -> bool {
        matches!(
            self.usual(),
            FaultEffect::Link(LinkFault::Cut | LinkFault::Hold)
        )
    }

    /// Whether it is over as it begins.
    pub(super) fn is_over_at_once(self) -> bool {
        self == FaultKind::Restart
    }

    /// Whether only programs in virtual time can have it.
    #[must_use]
    pub fn is_virtual(self) -> bool {
        matches!(self, FaultKind::Power | FaultKind::Clock)
    }

    /// Whether its nodes are down until it ends, which may be never.
    pub(super) fn takes_down(self) -> bool {
        matches!(self.usual(), FaultEffect::Process(fault) if fault.takes_down())
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FaultEffect {
    /// Returns the kind. A cut is reported as a partition, because its direction depends on its links.
    pub(super) fn kind(&self) -> FaultKind {
        match self {
            FaultEffect::Link(LinkFault::Cut) => FaultKind::Partition,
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

    /// `cut`, `loss 25%`, `reorder 25% by 100ms`, `clock ahead by 5s, drift 0%`, `kill`
    pub(super) fn words(&self) -> String {
        use FaultEffect::{Link, Process};

        let name = self.word();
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
            Process(ProcessFault::Clock { ahead, drift }) => {
                let (ahead, drift) = (exact_duration(ahead), exact_fraction(drift));
                format!("{name} ahead by {ahead}, drift {drift}")
            }
            Link(LinkFault::Cut | LinkFault::Hold) | Process(_) => name.to_owned(),
        }
    }

    /// The kind's name; `cut` for those that cut.
    pub(super) fn word(&self) -> &'static str {
        match self {
            FaultEffect::Link(LinkFault::Cut) => "cut",
            _ => self.kind().name(),
        }
    }
}
