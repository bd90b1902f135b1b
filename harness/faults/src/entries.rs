//! The validated form of a [`Document`](crate::format::Document). Its names and keywords are not
//! yet resolved.

use std::time::Duration;

use swelkie_network::{Latency, LinkFault};
use swelkie_protocol::diagnostic::Span;

use crate::format::{GroupValue, NameList, OperationTable, Selection, Spanned};
use crate::keyword::Keyword;
use crate::kinds::{FaultEffect, FaultKind};
use crate::nemesis::{DEFAULT_INTERVAL, Nemesis};
use crate::plan::Origin;
use crate::reactive::{MessageFilter, TriggerEvent};

/// The validated tables of a schedule.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entries {
    pub(crate) network: NetworkSection,
    pub(crate) groups: Vec<Group>,
    pub(crate) faults: Vec<FaultEntry>,
    pub(crate) random: Option<RandomFaults>,
    pub(crate) operations: Vec<OperationTable>,
    pub(crate) operations_until: Option<Duration>,
}

impl Entries {
    /// Returns `true` if the schedule has no faults, no operations and no network conditions other
    /// than a latency of zero.
    pub(crate) fn is_empty(&self) -> bool {
        let network = &self.network;
        let mut latencies = network.latency.iter().chain(&network.client_latency);
        self.faults.is_empty()
            && self.random.is_none()
            && self.operations.is_empty()
            && self.operations_until.is_none()
            && network.fifo.is_none()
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
    pub(crate) fifo: Option<bool>,
    /// The conditions of all links between nodes, in the order in which they are serialized.
    pub(crate) all_links: Vec<LinkFault>,
    pub(crate) links: Vec<LinkSection>,
}

/// A `[[network.link]]` table.
#[derive(Clone, Debug)]
pub(crate) struct LinkSection {
    pub(crate) selection: Selection,
    pub(crate) faults: Vec<LinkFault>,
    pub(crate) span: Span,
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
    /// The limit on the occurrences of `every`.
    pub(crate) times: Option<Spanned<u32>>,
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
    pub(crate) fn origin(&self) -> Origin {
        match self.name {
            Some(_) => Origin::Named,
            None => Origin::Unnamed,
        }
    }

    /// Returns the names and keywords in the triggers and in the selector.
    pub(crate) fn endpoint_names(&self) -> Vec<Spanned<String>> {
        let triggers = self.on.iter().chain(&self.until);
        let mut names: Vec<_> = triggers.flat_map(TriggerEntry::names).collect();
        names.extend(self.selection.names());
        names
    }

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

    /// Returns `true` for a hold that ends with its first message, and therefore delays nothing.
    pub(crate) fn is_instant_hold(&self) -> bool {
        *self.kind.get_ref() == FaultKind::Hold && self.count() == Some(1) && !self.has_end()
    }
}

/// The value of `on` or `until`.
#[derive(Clone, Debug)]
pub(crate) struct TriggerEntry {
    pub(crate) event: TriggerEvent,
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

/// A `[random]` table or `--nemesis`. Each kind of fault starts and ends repeatedly, at intervals
/// that are uniform on `[0, 2 · interval]`.
#[derive(Clone, Debug)]
pub(crate) struct RandomFaults {
    /// The prefix of generated names: `random` as in `random-kill.1`, or `nemesis`.
    pub(crate) prefix: &'static str,
    /// `true` if a fault of each kind must fire, which `--nemesis` does not require.
    pub(crate) is_required: bool,
    pub(crate) kinds: Vec<FaultKind>,
    /// The location of `kinds` in the file. `None` for `--nemesis`.
    pub(crate) span: Option<Span>,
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
            is_required: true,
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

impl From<&Nemesis> for RandomFaults {
    fn from(nemesis: &Nemesis) -> RandomFaults {
        RandomFaults {
            interval: nemesis.interval,
            is_required: false,
            ..RandomFaults::new("nemesis", nemesis.kinds.clone())
        }
    }
}
