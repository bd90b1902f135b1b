//! Decides whether the nodes are to blame for an anomaly.
//!
//! Some anomalies have an innocent explanation. For example, a value may be missing from a final
//! read only because the run was interrupted before the nodes had time to recover. Such a fact
//! about a run is a [`Circumstance`].
//!
//! The checkers report anomalies without considering circumstances, and the engine reports
//! circumstances without considering anomalies. [`apply`] then looks up each anomaly in a table,
//! which says which circumstances *excuse* it. The guide has a copy of that table, under "Excuses".
//!
//! To add an excuse, add a [`CircumstanceKind`] and a row in `table.rs`. Then report the
//! circumstance from the code that can observe it.

mod table;
#[cfg(test)]
mod tests;

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::history::Nanos;
use crate::kinds::AnomalyKind;
use crate::verdict::{Anomaly, Validity};
use table::TABLE;

/// The period of something that holds throughout a run.
pub const WHOLE_RUN: RangeInclusive<Nanos> = 0..=Nanos::MAX;

/// A group of anomalies that have the same excuses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Class {
    /// An anomaly that no circumstance excuses, such as a duplicate id, a protocol violation or a
    /// segfault.
    #[default]
    Safety,
    /// The final state is wrong, but more time might have repaired it.
    Convergence,
    /// A node stopped answering its clients.
    Silence,
    /// An operation never succeeded in a phase that requires progress.
    Stall,
    /// Too few operations succeeded, or a metric missed its bound.
    Shortfall,
    /// A member fails operations, or stays behind, although the cluster as a whole works.
    Service,
    /// A node did not come up in time.
    Timeout,
    /// A node gave up: it exited with a status, or rejected its initialization.
    Exit,
    /// A node or one of its threads died of an uncaught error, or aborted.
    Panic,
}

impl Class {
    /// Returns the class that the anomalies of a `kind` have, unless they are given another.
    pub(crate) fn of(kind: &AnomalyKind) -> Class {
        let row = table::CLASSES
            .iter()
            .find(|(_, kinds)| kinds.contains(kind));
        row.map_or(Class::Safety, |&(class, _)| class)
    }

    /// Returns `true` if the nodes did too little, rather than something wrong.
    #[must_use]
    pub fn is_liveness(self) -> bool {
        table::LIVENESS.contains(&self)
    }
}

/// The nodes and the period in which an anomaly arose. The default is the whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    /// The indices of the nodes, or `None` for all.
    pub nodes: Option<Vec<usize>>,
    /// The period.
    pub period: RangeInclusive<Nanos>,
}

impl Scope {
    /// Creates the scope of an anomaly of a single node.
    #[must_use]
    pub fn of_node(node: usize, period: RangeInclusive<Nanos>) -> Scope {
        Scope {
            nodes: Some(vec![node]),
            period,
        }
    }

    fn includes(&self, node: usize) -> bool {
        self.nodes.as_ref().is_none_or(|all| all.contains(&node))
    }
}

impl Default for Scope {
    fn default() -> Scope {
        Scope {
            nodes: None,
            period: WHOLE_RUN,
        }
    }
}

/// A condition under which even a correct node may show some anomalies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CircumstanceKind {
    /// A fault has damaged a file of the node.
    Corrupted,
    /// The node is corrupted, and the other nodes may need it. Either the test does not require the
    /// cluster to work with only a majority, or no undamaged majority is left.
    CorruptedPeer,
    /// The node is corrupted, and its cluster cannot spare it.
    CorruptedQuorum,
    /// Corrupted nodes that have stopped working may have had the only copy of the missing data. No
    /// other node is known to have had it.
    OnlyCopy,
    /// Like `OnlyCopy`, but some values are also missing because the topology has no path around those
    /// nodes.
    NoPath,
    /// A fault has recently made a write or a sync of the node fail.
    DiskError,
    /// The removal of the node has been requested.
    Leaving,
    /// The node is a server that was added, and has never been ready.
    Joining,
    /// A supervisor restarts the node whenever it exits.
    Supervised,
    /// The run was cut short.
    EndedEarly,
    /// The node is a member, but is down.
    NodeDown,
    /// The node may need a peer that is down for good.
    PeerDown,
    /// The node may or may not be a member.
    UncertainMember,
    /// The harness discarded a line that the node wrote, because it was too long.
    LineDiscarded,
    /// The simulator slowed the node down.
    Throttled,
    /// The nodes have used a resource of the host that they share, because they do not run in
    /// separate Linux namespaces.
    SharedHost,
    /// The node tried to reach an address that the simulation lacks, and no fault had any effect.
    UnreachableAddress,
    /// Like `UnreachableAddress`, and the nodes are not known to agree on their final state.
    UnreachableState,
    /// The node's adapter, the program that translates the clients' requests for a server, is
    /// failing. It has attempted no connection since its server restarted.
    NoReconnect,
    /// The node's adapter does not reply, and may have hung instead of its server.
    SilentAdapter,
    /// No adapter replied in a whole phase.
    AllAdaptersSilent,
    /// The node ignores its clients, but still responds to other nodes.
    RespondsToPeers,
    /// The node has restarted with its data deleted.
    Wiped,
    /// The node has restarted, and keeps its state only in memory.
    StoresNothing,
    /// The network loses messages even without faults.
    MessageLoss,
    /// The run is live (in real time), so it cannot wait long enough to be sure that the cluster is
    /// stuck.
    Live,
    /// The run is live, and the node stopped answering during a fault. It may be waiting to retry.
    BackingOff,
    /// The adapters may be faulty, because no operation of the kinds that stalled has ever
    /// succeeded through them.
    UnprovenAdapter,
    /// The cluster has recovered from a long outage earlier in the run, so it may recover from this
    /// one too.
    EarlierOutage,
}

/// Something that happened in a run, and may excuse an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Circumstance {
    /// The kind.
    pub kind: CircumstanceKind,
    /// The index of the node, or `None` if the circumstance is not about a single node.
    pub node: Option<usize>,
    /// The period in which the circumstance is known to have held.
    pub period: RangeInclusive<Nanos>,
    /// A clause that describes the circumstance, such as `n2 stayed down`.
    pub text: String,
    /// Advice on how to get a conclusive result.
    pub help: Option<&'static str>,
}

impl Circumstance {
    /// Creates a circumstance that is not about a single node.
    #[must_use]
    pub fn new(
        kind: CircumstanceKind,
        period: RangeInclusive<Nanos>,
        text: impl Into<String>,
    ) -> Circumstance {
        Circumstance {
            kind,
            node: None,
            period,
            text: text.into(),
            help: None,
        }
    }

    /// Sets the node.
    #[must_use]
    pub fn with_node(mut self, node: usize) -> Circumstance {
        self.node = Some(node);
        self
    }

    /// Sets the advice.
    #[must_use]
    pub fn with_help(mut self, help: &'static str) -> Circumstance {
        self.help = Some(help);
        self
    }
}

/// What an excuse means for a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The verdict is unaffected. The anomaly is what a correct node does.
    Expected,
    /// The run is at best unknown. The anomaly is no evidence of a bug, because the nodes had no
    /// time to resolve it.
    Premature,
    /// The run is at best unknown. The anomaly may or may not be a bug.
    Doubt,
}

/// Returns `true` if an anomaly of this `class` is what a correct node does in this `circumstance`.
///
/// The engine asks this during the run, to decide whether the exit of a node is a crash. A node
/// that has crashed is not restarted.
#[must_use]
pub fn is_expected(class: Class, circumstance: CircumstanceKind) -> bool {
    TABLE.iter().any(|row| {
        row.effect == Effect::Expected
            && row.circumstance == circumstance
            && row.classes.contains(&class)
    })
}

/// Returns the excuse for `anomaly`, if it has one. If several apply, the first in the table wins.
#[must_use]
pub fn find<'a>(
    anomaly: &Anomaly,
    circumstances: &'a [Circumstance],
) -> Option<(Effect, &'a Circumstance)> {
    TABLE
        .iter()
        .filter(|row| row.classes.contains(&anomaly.class))
        // An inconclusive anomaly is one that its checker could not confirm. It blames no node, so
        // the only excuse that matters for it is that the run ended too early.
        .filter(|row| !anomaly.inconclusive || row.effect == Effect::Premature)
        .find_map(|row| {
            let mut candidates = circumstances.iter();
            let circumstance = candidates.find(|each| row.applies(each, &anomaly.scope))?;
            Some((row.effect, circumstance))
        })
}

/// An anomaly, together with what excuses it.
#[derive(Clone, Copy, Debug)]
pub struct Assessment<'a> {
    /// The anomaly, as it was reported.
    pub anomaly: &'a Anomaly,
    /// The result of [`find`].
    pub excuse: Option<(Effect, &'a Circumstance)>,
}

impl Assessment<'_> {
    /// Returns the effect of the excuse, if there is one.
    #[must_use]
    pub fn effect(&self) -> Option<Effect> {
        self.excuse.map(|(effect, _)| effect)
    }

    /// Returns the validity of a run that has only this anomaly.
    #[must_use]
    pub fn validity(&self) -> Validity {
        match self.effect() {
            Some(Effect::Expected) => Validity::Valid,
            Some(Effect::Premature | Effect::Doubt) => Validity::Unknown,
            None if self.anomaly.inconclusive => Validity::Unknown,
            None => Validity::Invalid,
        }
    }
}

/// Pairs each anomaly with its excuse, in the order of `anomalies`.
#[must_use]
pub fn apply<'a>(
    anomalies: &'a [Anomaly],
    circumstances: &'a [Circumstance],
) -> Vec<Assessment<'a>> {
    anomalies
        .iter()
        .map(|anomaly| Assessment {
            anomaly,
            excuse: find(anomaly, circumstances),
        })
        .collect()
}
