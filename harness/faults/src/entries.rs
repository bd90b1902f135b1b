//! The validated form of a [`Document`](crate::format::Document). Its names and keywords are not
//! yet resolved.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_network::{Latency, LinkFault};

use super::format::{GroupValue, NameList, SendersByReceiver, Sides, Spanned};
use super::kinds::{FaultEffect, FaultKind};
use super::nemesis::DEFAULT_INTERVAL;
use super::reactive::{Event, MessageFilter};

/// The validated tables of a schedule.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entries {
    pub(crate) network: NetworkSection,
    pub(crate) groups: Vec<Group>,
    pub(crate) faults: Vec<FaultEntry>,
    pub(crate) random: Option<RandomFaults>,
}

impl Entries {
    /// Returns `true` if there is neither a fault nor any latency.
    pub(crate) fn is_empty(&self) -> bool {
        let network = &self.network;
        let mut latencies = network.latency.iter().chain(&network.client_latency);
        self.faults.is_empty()
            && self.random.is_none()
            && network.all_links.is_empty()
            && network.links.is_empty()
            && latencies.all(|latency| latency.mean.is_zero())
    }

    /// Returns `true` if there are random choices.
    pub(crate) fn is_random(&self) -> bool {
        let faults = self.faults.iter().map(|entry| &entry.selection);
        let links = self.network.links.iter().map(|link| &link.selection);
        self.random.is_some() || faults.chain(links).any(Selection::is_random)
    }
}

/// The `[network]` table.
#[derive(Clone, Debug, Default)]
pub(crate) struct NetworkSection {
    pub(crate) latency: Option<Latency>,
    pub(crate) client_latency: Option<Latency>,
    /// The conditions of all links between nodes, in the order in which they are serialized.
    pub(crate) all_links: Vec<LinkFault>,
    pub(crate) links: Vec<LinkSection>,
}

/// A `[[network.link]]` table.
#[derive(Clone, Debug)]
pub(crate) struct LinkSection {
    pub(crate) selection: Selection,
    pub(crate) faults: Vec<LinkFault>,
    pub(crate) span: std::ops::Range<usize>,
}

/// An entry of the `[groups]` table.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) name: Spanned<String>,
    pub(crate) members: GroupValue,
}

/// A `[[fault]]` table.
#[derive(Clone, Debug)]
pub(crate) struct FaultEntry {
    pub(crate) kind: Spanned<FaultKind>,
    pub(crate) name: Option<Spanned<String>>,
    pub(crate) at: Spanned<Duration>,
    pub(crate) duration: Option<Duration>,
    pub(crate) every: Option<Spanned<Duration>>,
    pub(crate) selection: Selection,
    pub(crate) effect: FaultEffect,
    pub(crate) forever: bool,
    pub(crate) wipe: Option<bool>,
    pub(crate) after: Option<Spanned<String>>,
    pub(crate) on: Option<TriggerEntry>,
    pub(crate) until: Option<TriggerEntry>,
    pub(crate) filter: Option<MessageFilter>,
    pub(crate) optional: bool,
}

impl FaultEntry {
    fn count(&self) -> Option<u64> {
        self.filter.as_ref()?.count
    }

    fn has_end(&self) -> bool {
        self.duration.is_some() || self.until.is_some()
    }

    /// Returns `true` if the fault can end before the final heal.
    pub(crate) fn can_end(&self) -> bool {
        self.has_end() || self.count().is_some() || self.kind.get_ref().is_instantaneous()
    }

    /// Returns `true` for a hold that its first message ends, and that therefore delays nothing.
    pub(crate) fn is_instant_hold(&self) -> bool {
        *self.kind.get_ref() == FaultKind::Hold && self.count() == Some(1) && !self.has_end()
    }
}

/// The value of `on` or `until`.
#[derive(Clone, Debug)]
pub(crate) struct TriggerEntry {
    pub(crate) event: Event,
    pub(crate) from: Option<Spanned<NameList>>,
    pub(crate) to: Option<Spanned<NameList>>,
    pub(crate) skip: u64,
    pub(crate) times: u32,
    pub(crate) within: Option<Duration>,
}

impl TriggerEntry {
    /// Returns the names and keywords in `from` and `to`.
    pub(crate) fn names(&self) -> Vec<Spanned<String>> {
        let lists = self.from.iter().chain(&self.to);
        lists.flat_map(Spanned::to_list).collect()
    }
}

/// The unresolved targets of a fault. Each variant corresponds to the keys of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum Selection {
    /// All links between nodes, which is the default if no key selects anything.
    AllLinks,
    /// Nodes, or their links.
    Targets(Spanned<NameList>),
    /// The links between two sets, in both directions.
    Between(Spanned<NameList>, Spanned<NameList>),
    /// The links from one set to another. A missing set stands for all other nodes.
    FromTo(Option<Spanned<NameList>>, Option<Spanned<NameList>>),
    /// The links between different sides.
    Sides(Spanned<Sides>),
    /// For each recipient, the links from the listed senders.
    Grudge(SendersByReceiver),
}

impl Selection {
    /// Selects nodes or their links, like the key `targets`.
    pub fn targets(names: impl Into<NameList>) -> Selection {
        Selection::Targets(Spanned::from(names.into()))
    }

    /// Selects the links between two sets in both directions, like the key `between`.
    pub fn between(near: impl Into<NameList>, far: impl Into<NameList>) -> Selection {
        Selection::Between(Spanned::from(near.into()), Spanned::from(far.into()))
    }

    /// Selects the links from one set to another, like the keys `from` and `to`.
    pub fn directed(from: impl Into<NameList>, to: impl Into<NameList>) -> Selection {
        Selection::FromTo(
            Some(Spanned::from(from.into())),
            Some(Spanned::from(to.into())),
        )
    }

    /// Returns the names and keywords in those places where a dynamic name is valid.
    pub(crate) fn names(&self) -> Vec<Spanned<String>> {
        match self {
            Selection::AllLinks | Selection::Grudge(_) => Vec::new(),
            Selection::Targets(names) => names.to_list(),
            Selection::Between(a, b) => [a.to_list(), b.to_list()].concat(),
            Selection::FromTo(from, to) => {
                from.iter().chain(to).flat_map(Spanned::to_list).collect()
            }
            Selection::Sides(sides) => sides.get_ref().concat(),
        }
    }

    /// Returns `true` if the selection contains a keyword for a random choice.
    fn is_random(&self) -> bool {
        let is_keyword = |names: &Spanned<NameList>| match names.get_ref() {
            NameList::One(text) => {
                Keyword::parse(text).is_some_and(|keyword| keyword != Keyword::All)
            }
            NameList::List(_) => false,
        };
        match self {
            Selection::AllLinks | Selection::Sides(_) => false,
            Selection::Targets(names) => is_keyword(names),
            Selection::Between(a, b) => is_keyword(a) || is_keyword(b),
            Selection::FromTo(from, to) => from.iter().chain(to).any(is_keyword),
            Selection::Grudge(grudge) => grudge.values().any(is_keyword),
        }
    }
}

/// A keyword for a random choice of nodes.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Keyword {
    /// One node.
    One,
    /// The largest number of nodes that is less than half.
    Minority,
    /// The largest number of nodes that is less than a third.
    MinorityThird,
    /// The smallest number of nodes that is more than half. For a partition, a bisection.
    Majority,
    /// A partition in which every node receives from a different majority.
    MajoritiesRing,
    /// All nodes.
    All,
    /// A random number of nodes.
    Random,
}

impl Keyword {
    pub(crate) const ALL: [Keyword; 7] = [
        Keyword::One,
        Keyword::Minority,
        Keyword::MinorityThird,
        Keyword::Majority,
        Keyword::MajoritiesRing,
        Keyword::All,
        Keyword::Random,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Keyword::One => "one",
            Keyword::Minority => "minority",
            Keyword::MinorityThird => "minority-third",
            Keyword::Majority => "majority",
            Keyword::MajoritiesRing => "majorities-ring",
            Keyword::All => "all",
            Keyword::Random => "random",
        }
    }

    pub(crate) fn parse(name: &str) -> Option<Keyword> {
        Keyword::ALL
            .into_iter()
            .find(|keyword| keyword.name() == name)
    }

    /// Returns `true` if the keyword is valid for `kind`. A partition needs nodes on both sides,
    /// and only partitions and holds can form a ring.
    pub(crate) fn is_valid_for(self, kind: FaultKind) -> bool {
        match self {
            Keyword::MajoritiesRing => matches!(kind, FaultKind::Partition | FaultKind::Hold),
            Keyword::All => !kind.is_partitioning(),
            _ => true,
        }
    }
}

/// A `[random]` table or `--nemesis`. Each kind of fault starts and ends repeatedly, at intervals
/// that are uniform on `[0, 2 · interval]`.
#[derive(Clone, Debug)]
pub(crate) struct RandomFaults {
    /// The prefix of generated names: `random` as in `random-kill-1`, or `nemesis`.
    pub(crate) prefix: &'static str,
    pub(crate) kinds: Vec<FaultKind>,
    /// The location of `kinds` in the file. `None` for `--nemesis`.
    pub(crate) span: Option<std::ops::Range<usize>>,
    pub(crate) interval: Duration,
    pub(crate) at: Duration,
    pub(crate) until: Option<Duration>,
    /// The keywords to draw targets from. `None` selects the defaults of each kind.
    pub(crate) targets: Option<Vec<Keyword>>,
    /// The effects whose parameters the file sets. Other kinds use their default effect.
    pub(crate) effects: Vec<FaultEffect>,
}

impl RandomFaults {
    pub(crate) fn new(prefix: &'static str, kinds: Vec<FaultKind>) -> RandomFaults {
        RandomFaults {
            prefix,
            kinds,
            span: None,
            interval: DEFAULT_INTERVAL,
            at: Duration::ZERO,
            until: None,
            targets: None,
            effects: Vec::new(),
        }
    }

    /// Returns the effect of generated faults of this kind.
    pub(crate) fn effect(&self, kind: FaultKind) -> FaultEffect {
        let configured = self.effects.iter().find(|effect| effect.kind() == kind);
        configured.cloned().unwrap_or_else(|| kind.default_effect())
    }
}
