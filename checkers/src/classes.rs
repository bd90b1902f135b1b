//! The facts about an anomaly by which [`excuses`](crate::excuses) decides who is to blame.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::history::Nanos;
use crate::kinds::AnomalyKind::{self, Violation};
use crate::violation_kind::ViolationKind;
use Class::{Convergence, Exit, Panic, Service, Shortfall, Silence, Stall, Timeout};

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

pub(crate) const LIVENESS: &[Class] = &[Convergence, Silence, Stall, Shortfall, Service, Timeout];

/// The kinds of anomaly that belong to each class by default. Any other kind is a violation of
/// safety, unless the anomaly is given another class when it is reported.
pub(crate) const CLASSES: &[(Class, &[AnomalyKind])] = &[
    (
        Convergence,
        &[
            AnomalyKind::Lost,
            AnomalyKind::Partial,
            AnomalyKind::WrongSum,
            AnomalyKind::WrongBalances,
            AnomalyKind::Unseen,
            AnomalyKind::NotPolled,
            AnomalyKind::IncompleteDrain,
        ],
    ),
    (
        Silence,
        &[
            AnomalyKind::Unresponsive,
            AnomalyKind::StoppedAnswering,
            AnomalyKind::NoFinalRead,
        ],
    ),
    (Stall, &[AnomalyKind::NoProgress]),
    (
        Shortfall,
        &[
            AnomalyKind::Assertion,
            AnomalyKind::NoOperations,
            AnomalyKind::NeverSucceeded,
            AnomalyKind::Unavailable,
        ],
    ),
    (Service, &[Violation(ViolationKind::NotServing)]),
    (
        Timeout,
        &[
            Violation(ViolationKind::InitTimeout),
            Violation(ViolationKind::TopologyTimeout),
        ],
    ),
    (
        Exit,
        &[
            Violation(ViolationKind::InitRejected),
            Violation(ViolationKind::TopologyRejected),
        ],
    ),
    (Panic, &[Violation(ViolationKind::DeadThread)]),
];

impl Class {
    /// Returns the class that the anomalies of a `kind` have, unless they are given another.
    pub(crate) fn of(kind: &AnomalyKind) -> Class {
        let row = CLASSES.iter().find(|(_, kinds)| kinds.contains(kind));
        row.map_or(Class::Safety, |&(class, _)| class)
    }

    /// Returns `true` if the nodes did too little, rather than something wrong.
    #[must_use]
    pub fn is_liveness(self) -> bool {
        LIVENESS.contains(&self)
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

    pub(crate) fn includes(&self, node: usize) -> bool {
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
