//! The kinds of faults: all that is to be said of one, once.
//!
//! The file's reader and writer, its messages and its schema, the words in reports and random
//! faults follow from this table. A new kind is a row here and a line in [`FaultEffect::parts`];
//! what it does stands in the network, or for processes in the engine and its drivers.

use std::fmt;
use std::time::Duration;

use swelkie_protocol::units::{exact_duration, exact_fraction, exact_rate};

use super::file::Word;
use super::spec::{TableKey, Value, key, required};
use crate::{Latency, LinkFault};

/// A kind of fault, as the file names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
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

/// A value that says how much, to be read or set.
#[derive(Debug)]
pub(super) enum Quantity<'a> {
    Share(&'a mut f64),
    Latency(&'a mut Latency),
    Rate(&'a mut f64),
    Span(&'a mut Duration),
}

/// A line of the table.
struct KindSpec {
    name: &'static str,
    doc: &'static str,
    /// The keys that may say where.
    places: &'static [&'static str],
    /// The keys that say how much.
    keys: &'static [TableKey],
    /// A random one, unless the file says how much.
    usual: FaultEffect,
    /// Whom a random one hits, unless the file says so.
    words: &'static [Word],
}

const SEPARATED: &[&str] = &["targets", "between", "sides", "deaf"];
const DIRECTED: &[&str] = &["from", "to"];
const LINKS: &[&str] = &["targets", "between", "from", "to", "sides", "deaf"];
const NODES: &[&str] = &["targets"];

const PROBABILITY: TableKey = required(
    "probability",
    Value::Probability,
    "How likely for each message.",
);
const DELAY: TableKey = required("delay", Value::Latency, "By how much.");
const LATENCY: TableKey = required("latency", Value::Latency, "The latency meanwhile.");
const AHEAD: TableKey = required(
    "ahead",
    Value::Duration,
    "How much later it is by these clocks.",
);
const DRIFT: TableKey = key(
    "drift",
    Value::Probability,
    "How much faster they are; not at all by default.",
);
const BANDWIDTH: TableKey = required("bandwidth", Value::Rate, "Bytes per second.");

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
        let link = |name, doc, keys, fault| KindSpec {
            name,
            doc,
            places: LINKS,
            keys,
            usual: FaultEffect::Link(fault),
            words: &[All],
        };
        let process = |name, doc, fault| KindSpec {
            name,
            doc,
            places: NODES,
            keys: &[],
            usual: FaultEffect::Process(fault),
            words: &[Random, One, MinorityThird, Minority, Majority, All],
        };
        match self {
            FaultKind::Partition => KindSpec {
                places: SEPARATED,
                words: &[One, MinorityThird, Majority, MajoritiesRing],
                ..link(
                    "partition",
                    "Messages between the sides are dropped, both ways.",
                    &[],
                    LinkFault::Cut,
                )
            },
            FaultKind::OneWay => KindSpec {
                places: DIRECTED,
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
                &[PROBABILITY],
                LinkFault::Loss(0.2),
            ),
            FaultKind::Duplicate => link(
                "duplicate",
                "Each message is delivered twice with a probability.",
                &[PROBABILITY],
                LinkFault::Duplicate(0.2),
            ),
            FaultKind::Reorder => link(
                "reorder",
                "Each message is delayed with a probability, so that later ones overtake it.",
                &[PROBABILITY, DELAY],
                LinkFault::Reorder {
                    probability: 0.2,
                    delay: ms(100),
                },
            ),
            FaultKind::Latency => link(
                "latency",
                "The links' latency is replaced.",
                &[LATENCY],
                LinkFault::Latency(Latency::exponential(Duration::from_millis(500))),
            ),
            FaultKind::Slow => KindSpec {
                words: &[One, MinorityThird, Minority, Random],
                ..link(
                    "slow",
                    "Latency is added, both ways.",
                    &[DELAY],
                    LinkFault::Delay(ms(250)),
                )
            },
            FaultKind::Bandwidth => link(
                "bandwidth",
                "The links carry so many bytes per second; messages queue.",
                &[BANDWIDTH],
                LinkFault::Bandwidth(125_000.0),
            ),
            FaultKind::Kill => process(
                "kill",
                "SIGKILL; the end of the fault starts the node again.",
                ProcessFault::Kill,
            ),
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
                keys: &[AHEAD, DRIFT],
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

    /// The keys that may say where it acts.
    pub(super) fn places(self) -> &'static [&'static str] {
        self.row().places
    }

    /// The keys that say how much of it.
    pub(super) fn keys(self) -> &'static [TableKey] {
        self.row().keys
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
    /// What kind it is, and its values in the order of the kind's keys. A cut is a partition,
    /// unless its links say otherwise.
    pub(super) fn parts(&mut self) -> (FaultKind, Vec<Quantity<'_>>) {
        use Quantity::{Latency, Rate, Share, Span};
        match self {
            FaultEffect::Link(LinkFault::Cut) => (FaultKind::Partition, vec![]),
            FaultEffect::Link(LinkFault::Hold) => (FaultKind::Hold, vec![]),
            FaultEffect::Link(LinkFault::Loss(share)) => (FaultKind::Loss, vec![Share(share)]),
            FaultEffect::Link(LinkFault::Duplicate(share)) => {
                (FaultKind::Duplicate, vec![Share(share)])
            }
            FaultEffect::Link(LinkFault::Reorder { probability, delay }) => {
                (FaultKind::Reorder, vec![Share(probability), Latency(delay)])
            }
            FaultEffect::Link(LinkFault::Latency(latency)) => {
                (FaultKind::Latency, vec![Latency(latency)])
            }
            FaultEffect::Link(LinkFault::Delay(latency)) => {
                (FaultKind::Slow, vec![Latency(latency)])
            }
            FaultEffect::Link(LinkFault::Bandwidth(rate)) => {
                (FaultKind::Bandwidth, vec![Rate(rate)])
            }
            FaultEffect::Process(ProcessFault::Kill) => (FaultKind::Kill, vec![]),
            FaultEffect::Process(ProcessFault::Stop) => (FaultKind::Stop, vec![]),
            FaultEffect::Process(ProcessFault::Pause) => (FaultKind::Pause, vec![]),
            FaultEffect::Process(ProcessFault::Restart) => (FaultKind::Restart, vec![]),
            FaultEffect::Process(ProcessFault::Power) => (FaultKind::Power, vec![]),
            FaultEffect::Process(ProcessFault::Clock { ahead, drift }) => {
                (FaultKind::Clock, vec![Span(ahead), Share(drift)])
            }
        }
    }

    /// Its kind, and its values as text under the kind's keys.
    pub(super) fn told(&self) -> (FaultKind, Vec<(&'static str, String)>) {
        let mut copy = self.clone();
        let (kind, values) = copy.parts();
        let told = kind.keys().iter().zip(values).map(|(key, value)| {
            let text = match value {
                Quantity::Share(share) => exact_fraction(*share),
                Quantity::Latency(latency) => latency.to_string(),
                Quantity::Rate(rate) => exact_rate(*rate),
                Quantity::Span(span) => exact_duration(*span),
            };
            (key.name, text)
        });
        (kind, told.collect())
    }

    /// `cut`, `loss 25%`, `reorder 25% by 100ms`, `clock ahead by 5s, drift 0%`, `kill`
    pub(super) fn words(&self) -> String {
        let (_, values) = self.told();
        let mut words = self.word().to_owned();
        for (key, value) in values {
            words.push_str(match key {
                "delay" => " by ",
                "ahead" => " ahead by ",
                "drift" => ", drift ",
                _ => " ",
            });
            words.push_str(&value);
        }
        words
    }

    /// The kind's name; `cut` for those that cut.
    pub(super) fn word(&self) -> &'static str {
        match self {
            FaultEffect::Link(LinkFault::Cut) => "cut",
            _ => self.told().0.name(),
        }
    }
}
