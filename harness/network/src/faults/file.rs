//! A parsed schedule file. Its keys, units and kinds are valid, but its names and keywords are not
//! yet resolved.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_protocol::diagnostic::{Source, did_you_mean};
use swelkie_protocol::text::alternatives;

use super::format::{GroupValue, NameList, SendersByReceiver, Sides, Spanned};
use super::kinds::{FaultEffect, FaultKind};
use super::reactive::{Event, MessageFilter};
use crate::{Latency, LinkFault};

/// The faults requested by a schedule file, by `--nemesis`, or by both.
#[derive(Clone, Debug, Default)]
pub struct ScheduleSpec {
    pub(super) source: Source,
    pub(super) network: NetworkSection,
    pub(super) groups: Vec<Group>,
    pub(super) faults: Vec<FaultEntry>,
    pub(super) random: Vec<RandomFaults>,
    pub(super) operation_gap: Duration,
    /// `true` if random kills and power failures wait for crash points.
    pub(super) prefers_crash_points: bool,
}

impl ScheduleSpec {
    /// Creates a specification without faults.
    #[must_use]
    pub fn empty() -> ScheduleSpec {
        ScheduleSpec::default()
    }

    /// Returns the text of the schedule file, which is empty if there is no file.
    #[must_use]
    pub fn text(&self) -> &str {
        self.source.text()
    }

    /// Returns `true` if the file specifies neither a fault nor any latency.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let network = &self.network;
        let mut latencies = network.latency.iter().chain(&network.client_latency);
        self.faults.is_empty()
            && self.random.iter().all(|section| section.kinds.is_empty())
            && network.all_links.is_empty()
            && network.links.is_empty()
            && latencies.all(|latency| latency.mean.is_zero())
    }

    /// Sets the longest time between two operations, for which random faults leave room.
    pub fn set_operation_gap(&mut self, gap: Duration) {
        self.operation_gap = gap;
    }

    /// Lets most random kills and power failures wait briefly for a crash point. Only simulated
    /// programs have crash points.
    pub fn prefer_crash_points(&mut self) {
        self.prefers_crash_points = true;
    }

    /// Returns `true` if there are random choices, so that the plan may depend on the seed.
    #[must_use]
    pub fn is_random(&self) -> bool {
        let faults = self.faults.iter().map(|entry| &entry.selection);
        let links = self.network.links.iter().map(|link| &link.selection);
        !self.random.is_empty() || faults.chain(links).any(Selection::is_random)
    }

    /// Adds the random faults for `--nemesis` and `--nemesis-interval`.
    ///
    /// `kinds` is a comma-separated list such as `partition,kill`. This is equivalent to a
    /// `[random]` table with those kinds and the given mean interval.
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

/// An error from [`ScheduleSpec::add_nemesis`].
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
    did_you_mean(name, kinds).unwrap_or_else(|| format!("expected {}", alternatives(kinds, "`")))
}

/// The `[network]` table.
#[derive(Clone, Debug, Default)]
pub(super) struct NetworkSection {
    pub(super) latency: Option<Latency>,
    pub(super) client_latency: Option<Latency>,
    /// The conditions of all links between nodes, in the order in which they are serialized.
    pub(super) all_links: Vec<LinkFault>,
    pub(super) links: Vec<LinkSection>,
}

/// A `[[network.link]]` table.
#[derive(Clone, Debug)]
pub(super) struct LinkSection {
    pub(super) selection: Selection,
    pub(super) faults: Vec<LinkFault>,
    pub(super) span: std::ops::Range<usize>,
}

/// An entry of the `[groups]` table.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) name: Spanned<String>,
    pub(super) members: GroupValue,
}

/// A `[[fault]]` table.
#[derive(Clone, Debug)]
pub(super) struct FaultEntry {
    pub(super) kind: Spanned<FaultKind>,
    pub(super) name: Option<Spanned<String>>,
    pub(super) at: Spanned<Duration>,
    pub(super) duration: Option<Duration>,
    pub(super) every: Option<Spanned<Duration>>,
    pub(super) selection: Selection,
    pub(super) effect: FaultEffect,
    pub(super) forever: bool,
    pub(super) wipe: Option<bool>,
    pub(super) after: Option<Spanned<String>>,
    pub(super) on: Option<TriggerEntry>,
    pub(super) until: Option<TriggerEntry>,
    pub(super) filter: Option<MessageFilter>,
    pub(super) optional: bool,
}

impl FaultEntry {
    fn count(&self) -> Option<u64> {
        self.filter.as_ref()?.count
    }

    fn has_end(&self) -> bool {
        self.duration.is_some() || self.until.is_some()
    }

    /// Returns `true` if the fault can end before the final heal.
    pub(super) fn can_end(&self) -> bool {
        self.has_end() || self.count().is_some() || self.kind.get_ref().is_instantaneous()
    }

    /// Returns `true` for a hold that its first message ends, and that therefore delays nothing.
    pub(super) fn is_instant_hold(&self) -> bool {
        *self.kind.get_ref() == FaultKind::Hold && self.count() == Some(1) && !self.has_end()
    }
}

/// The value of `on` or `until`.
#[derive(Clone, Debug)]
pub(super) struct TriggerEntry {
    pub(super) event: Event,
    pub(super) from: Option<Spanned<NameList>>,
    pub(super) to: Option<Spanned<NameList>>,
    pub(super) skip: u64,
    pub(super) times: u32,
    pub(super) within: Option<Duration>,
}

impl TriggerEntry {
    /// Returns the names and keywords in `from` and `to`.
    pub(super) fn names(&self) -> Vec<Spanned<String>> {
        let lists = self.from.iter().chain(&self.to);
        lists.flat_map(Spanned::to_list).collect()
    }
}

/// The unresolved targets of a fault.
#[derive(Clone, Debug)]
pub(super) enum Selection {
    /// No selector was given. Selects all links between nodes.
    AllLinks,
    Targets(Spanned<NameList>),
    Between(Spanned<NameList>, Spanned<NameList>),
    FromTo(Option<Spanned<NameList>>, Option<Spanned<NameList>>),
    Sides(Spanned<Sides>),
    Grudge(SendersByReceiver),
}

impl Selection {
    /// Returns the names and keywords in those places where a dynamic name is valid.
    pub(super) fn names(&self) -> Vec<Spanned<String>> {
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
pub(super) enum Keyword {
    One,
    Minority,
    MinorityThird,
    Majority,
    MajoritiesRing,
    All,
    Random,
}

impl Keyword {
    pub(super) const ALL: [Keyword; 7] = [
        Keyword::One,
        Keyword::Minority,
        Keyword::MinorityThird,
        Keyword::Majority,
        Keyword::MajoritiesRing,
        Keyword::All,
        Keyword::Random,
    ];

    pub(super) fn name(self) -> &'static str {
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

    pub(super) fn parse(name: &str) -> Option<Keyword> {
        Keyword::ALL
            .into_iter()
            .find(|keyword| keyword.name() == name)
    }

    /// Returns `true` if the keyword is valid for `kind`. A partition needs nodes on both sides,
    /// and only partitions and holds can form a ring.
    pub(super) fn is_valid_for(self, kind: FaultKind) -> bool {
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
pub(super) struct RandomFaults {
    /// The prefix of generated names: `random` as in `random-kill-1`, or `nemesis`.
    pub(super) prefix: &'static str,
    pub(super) kinds: Vec<FaultKind>,
    /// The location of `kinds` in the file. `None` for `--nemesis`.
    pub(super) span: Option<std::ops::Range<usize>>,
    pub(super) interval: Duration,
    pub(super) at: Duration,
    pub(super) until: Option<Duration>,
    /// The keywords to draw targets from. `None` selects the defaults of each kind.
    pub(super) targets: Option<Vec<Keyword>>,
    /// The effects whose parameters the file sets. Other kinds use their default effect.
    pub(super) effects: Vec<FaultEffect>,
}

/// The default mean duration of a random fault, and of the gap until the next one.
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

    /// Returns the effect of generated faults of this kind.
    pub(super) fn effect(&self, kind: FaultKind) -> FaultEffect {
        let configured = self.effects.iter().find(|effect| effect.kind() == kind);
        configured.cloned().unwrap_or_else(|| kind.default_effect())
    }
}
