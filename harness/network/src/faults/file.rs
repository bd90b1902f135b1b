//! A schedule file as it was read: keys, units and kinds are right, names and
//! words for random choices are not looked up yet.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_protocol::diagnostic::{Source, did_you_mean};
use swelkie_protocol::text::either;

use super::format::{NameList, SendersByReceiver, Sides, Spanned};
use super::kinds::{FaultEffect, FaultKind};
use crate::{Latency, LinkFault};

/// What is to go wrong: a schedule file, the command line's sugar, or both.
#[derive(Clone, Debug, Default)]
pub struct File {
    pub(super) source: Source,
    pub(super) network: NetworkSection,
    pub(super) groups: Vec<Group>,
    pub(super) faults: Vec<FaultEntry>,
    pub(super) random: Vec<RandomFaults>,
    pub(super) operation_gap: Duration,
}

impl File {
    /// No file: nothing goes wrong.
    #[must_use]
    pub fn empty() -> File {
        File::default()
    }

    /// Returns whether the file specifies neither a fault nor any latency.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let network = &self.network;
        let mut latencies = network.latency.iter().chain(&network.client_latency);
        self.faults.is_empty()
            && self.random.iter().all(|section| section.kinds.is_empty())
            && network.everywhere.is_empty()
            && network.links.is_empty()
            && latencies.all(|latency| latency.mean.is_zero())
    }

    /// Sets the longest time between two operations, for which random faults leave room.
    pub fn set_operation_gap(&mut self, gap: Duration) {
        self.operation_gap = gap;
    }

    /// Whether anything is left to chance, so that another seed may mean another plan.
    #[must_use]
    pub fn is_random(&self) -> bool {
        let faults = self.faults.iter().map(|entry| &entry.place);
        let links = self.network.links.iter().map(|link| &link.place);
        !self.random.is_empty() || faults.chain(links).any(Place::is_random)
    }

    /// Adds what `--nemesis partition,kill --nemesis-interval 10s` means: a
    /// `[random]` section with these kinds and this mean interval.
    ///
    /// # Errors
    /// Returns an error if a kind is unknown or repeated, or if the interval is zero.
    pub fn add_nemesis(&mut self, kinds: &str, interval: Duration) -> Result<(), NemesisError> {
        if interval.is_zero() {
            return Err(NemesisError::ZeroInterval);
        }
        let mut chosen = Vec::new();
        for name in kinds
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
        {
            let kind =
                FaultKind::parse(name).ok_or_else(|| NemesisError::UnknownKind(name.to_owned()))?;
            if chosen.contains(&kind) {
                return Err(NemesisError::DuplicateKind(kind));
            }
            chosen.push(kind);
        }
        if !chosen.is_empty() {
            self.random.push(RandomFaults {
                interval,
                ..RandomFaults::new("nemesis", chosen)
            });
        }
        Ok(())
    }
}

/// An error from [`File::add_nemesis`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NemesisError {
    /// The name is not that of a [`FaultKind`].
    #[error("--nemesis: unknown fault kind {:?}; {}", .0, suggest_kind(.0))]
    UnknownKind(String),
    /// A kind is listed more than once.
    #[error("--nemesis: duplicate fault kind `{0}`")]
    DuplicateKind(FaultKind),
    /// The mean interval is zero.
    #[error("--nemesis-interval 0: expected a positive duration; the default is 10s")]
    ZeroInterval,
}

fn suggest_kind(name: &str) -> String {
    let kinds = FaultKind::ALL.map(FaultKind::name);
    did_you_mean(name, kinds).unwrap_or_else(|| format!("expected {}", either(kinds, "`")))
}

/// `[network]`
#[derive(Clone, Debug, Default)]
pub(super) struct NetworkSection {
    pub(super) latency: Option<Latency>,
    pub(super) client_latency: Option<Latency>,
    /// What all links between nodes are like, in the order it is written back.
    pub(super) everywhere: Vec<LinkFault>,
    pub(super) links: Vec<LinkSection>,
}

/// `[[network.link]]`
#[derive(Clone, Debug)]
pub(super) struct LinkSection {
    pub(super) place: Place,
    pub(super) faults: Vec<LinkFault>,
    pub(super) span: std::ops::Range<usize>,
}

/// A line of `[groups]`.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) name: Spanned<String>,
    pub(super) members: Vec<Spanned<String>>,
}

/// `[[fault]]`
#[derive(Clone, Debug)]
pub(super) struct FaultEntry {
    pub(super) kind: Spanned<FaultKind>,
    pub(super) name: Option<Spanned<String>>,
    pub(super) at: Spanned<Duration>,
    pub(super) lasts: Option<Duration>,
    pub(super) every: Option<Spanned<Duration>>,
    pub(super) place: Place,
    pub(super) effect: FaultEffect,
    pub(super) forever: bool,
}

/// Where a fault acts.
#[derive(Clone, Debug)]
pub(super) enum Place {
    /// Not said: every link between nodes.
    Anywhere,
    Targets(Spanned<NameList>),
    Between(Spanned<NameList>, Spanned<NameList>),
    FromTo(Option<Spanned<NameList>>, Option<Spanned<NameList>>),
    Sides(Spanned<Sides>),
    Deaf(SendersByReceiver),
}

impl Place {
    /// Whether a word says where.
    fn is_random(&self) -> bool {
        let drawn = |names: &Spanned<NameList>| match names.get_ref() {
            NameList::One(text) => Word::parse(text).is_some_and(|word| word != Word::All),
            NameList::List(_) => false,
        };
        match self {
            Place::Anywhere | Place::Sides(_) => false,
            Place::Targets(names) => drawn(names),
            Place::Between(these, those) => drawn(these) || drawn(those),
            Place::FromTo(from, to) => from.iter().chain(to).any(drawn),
            Place::Deaf(deaf) => deaf.values().any(drawn),
        }
    }
}

/// A keyword for a random choice of nodes.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Word {
    One,
    Minority,
    MinorityThird,
    Majority,
    MajoritiesRing,
    All,
    Random,
}

impl Word {
    pub(super) const ALL: [Word; 7] = [
        Word::One,
        Word::Minority,
        Word::MinorityThird,
        Word::Majority,
        Word::MajoritiesRing,
        Word::All,
        Word::Random,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Word::One => "one",
            Word::Minority => "minority",
            Word::MinorityThird => "minority-third",
            Word::Majority => "majority",
            Word::MajoritiesRing => "majorities-ring",
            Word::All => "all",
            Word::Random => "random",
        }
    }

    pub(super) fn parse(name: &str) -> Option<Word> {
        Word::ALL.into_iter().find(|word| word.name() == name)
    }

    /// Whether it can be said of this kind: a cut needs someone on the other side,
    /// and only what separates can go around in a ring.
    pub(super) fn suits(self, kind: FaultKind) -> bool {
        match self {
            Word::MajoritiesRing => matches!(kind, FaultKind::Partition | FaultKind::Hold),
            Word::All => !kind.separates(),
            _ => true,
        }
    }
}

/// `[random]`, or `--nemesis`: each kind begins and ends, over and over, at
/// intervals uniform on 0…2·`interval`.
#[derive(Clone, Debug)]
pub(super) struct RandomFaults {
    /// The faults are named `random-kill-1` or `nemesis-kill-1`.
    pub(super) prefix: &'static str,
    pub(super) kinds: Vec<FaultKind>,
    /// Where the kinds are said, if in a file.
    pub(super) span: Option<std::ops::Range<usize>>,
    pub(super) interval: Duration,
    pub(super) at: Duration,
    pub(super) until: Option<Duration>,
    /// None: what suits the kind.
    pub(super) targets: Option<Vec<Word>>,
    /// What those do that the file says how much of; the others do the usual.
    pub(super) effects: Vec<FaultEffect>,
}

/// Mean time between the begin of a random fault and its end, and until the next begins.
pub const DEFAULT_INTERVAL: Duration = Duration::from_secs(10);

impl RandomFaults {
    pub(super) fn new(prefix: &'static str, kinds: Vec<FaultKind>) -> RandomFaults {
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

    /// What a fault of this kind does.
    pub(super) fn effect(&self, kind: FaultKind) -> FaultEffect {
        let said = self.effects.iter().find(|effect| effect.kind() == kind);
        said.cloned().unwrap_or_else(|| kind.usual())
    }
}
