//! The table that says which circumstances of a run excuse which classes of anomaly. The nodes are
//! to blame for any anomaly that it does not excuse.
//!
//! If the whole cluster made no progress, its own nodes are all those that should have served the
//! requests. Some circumstances are reported under narrower conditions than their names suggest:
//!
//! - `PeerDown`: the node fails to restart, it normally talks to peers, or no majority is left.
//! - `RespondsToPeers`: the node does not ignore a kind of request that all nodes used to answer.
//! - `StoresNothing`: the node saves nothing to disk, to a service or to another node.
//! - `OnlyCopy` and `NoPath`: the corrupted node has stopped working. `NoPath` is no excuse with
//!   `--availability majority`.
//! - `EarlierOutage`: no fault caused the outage. In a simulation, it lasted at least half of the
//!   recovery time and at least a tenth of the time limit.

use super::CircumstanceKind::{
    self, AllAdaptersSilent, BackingOff, Corrupted, CorruptedPeer, CorruptedQuorum, DiskError,
    EarlierOutage, EndedEarly, Joining, Leaving, LineDiscarded, Live, MessageLoss, NoPath,
    NoReconnect, NodeDown, OnlyCopy, PeerDown, RespondsToPeers, SharedHost, SilentAdapter,
    StoresNothing, Supervised, Throttled, UncertainMember, UnprovenAdapter, UnreachableAddress,
    UnreachableState, Wiped,
};
use super::Class::{self, Convergence, Exit, Panic, Service, Shortfall, Silence, Stall, Timeout};
use super::Effect::{self, Doubt, Expected, Premature};
use super::{Circumstance, Scope};
use crate::classes::LIVENESS;
use Nodes::{Any, Own};
use Timing::{AtEnd, During};

const UNAVAILABILITY: &[Class] = &[Silence, Stall, Shortfall, Service, Timeout];

/// The excuses. If several rows apply to an anomaly, the first one counts.
#[rustfmt::skip]
pub(super) const TABLE: &[Row] = &[
    row(Corrupted,          &[Silence, Timeout, Exit, Panic],   Own, AtEnd,  Expected),
    row(DiskError,          &[Exit, Panic],                     Own, AtEnd,  Expected),
    row(Leaving,            &[Exit],                            Own, AtEnd,  Expected),
    row(Joining,            &[Exit],                            Own, AtEnd,  Expected),
    row(Supervised,         &[Exit],                            Own, AtEnd,  Expected),
    row(NodeDown,           &[Service],                         Any, AtEnd,  Expected),
    row(Wiped,              &[Service],                         Own, AtEnd,  Expected),
    row(EndedEarly,         &[Convergence, Silence],            Any, AtEnd,  Premature),
    row(EndedEarly,         &[Shortfall, Service],              Any, AtEnd,  Premature),
    row(CorruptedPeer,      UNAVAILABILITY,                     Any, AtEnd,  Doubt),
    row(CorruptedQuorum,    &[Exit, Panic],                     Any, AtEnd,  Doubt),
    row(OnlyCopy,           &[Convergence],                     Any, AtEnd,  Doubt),
    row(NoPath,             &[Convergence],                     Any, AtEnd,  Doubt),
    row(NodeDown,           &[Stall],                           Own, AtEnd,  Doubt),
    row(UncertainMember,    &[Stall],                           Any, AtEnd,  Doubt),
    row(LineDiscarded,      LIVENESS,                           Any, During, Doubt),
    row(PeerDown,           &[Silence],                         Own, During, Doubt),
    row(PeerDown,           &[Timeout, Exit],                   Own, AtEnd,  Doubt),
    row(UnreachableAddress, UNAVAILABILITY,                     Any, During, Doubt),
    row(UnreachableAddress, &[Exit, Panic],                     Own, During, Doubt),
    row(UnreachableState,   &[Convergence],                     Any, During, Doubt),
    row(NoReconnect,        &[Silence, Stall],                  Own, AtEnd,  Doubt),
    row(NoReconnect,        &[Shortfall, Service],              Own, AtEnd,  Doubt),
    row(SilentAdapter,      &[Silence],                         Own, During, Doubt),
    row(AllAdaptersSilent,  &[Stall],                           Any, AtEnd,  Doubt),
    row(RespondsToPeers,    &[Silence],                         Own, During, Doubt),
    row(Wiped,              &[Stall],                           Any, AtEnd,  Doubt),
    row(StoresNothing,      &[Stall],                           Any, AtEnd,  Doubt),
    row(MessageLoss,        &[Stall],                           Any, During, Doubt),
    row(Live,               &[Stall],                           Any, During, Doubt),
    row(BackingOff,         &[Silence],                         Own, During, Doubt),
    row(UnprovenAdapter,    &[Stall],                           Any, AtEnd,  Doubt),
    row(EarlierOutage,      &[Stall],                           Any, AtEnd,  Doubt),
    row(Throttled,          LIVENESS,                           Any, During, Doubt),
    row(SharedHost,         LIVENESS,                           Any, During, Doubt),
    row(SharedHost,         &[Exit, Panic],                     Any, During, Doubt),
];

/// The rule that a kind of circumstance excuses some classes of anomaly.
pub(super) struct Row {
    pub circumstance: CircumstanceKind,
    pub classes: &'static [Class],
    pub nodes: Nodes,
    pub timing: Timing,
    pub effect: Effect,
}

/// The nodes that a circumstance must be about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Nodes {
    /// Any node or none, because nodes depend on each other.
    Any,
    /// One of the anomaly's own nodes.
    Own,
}

/// The time at which a circumstance must have held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timing {
    /// Any time in the anomaly's period.
    During,
    /// The end of the anomaly's period.
    AtEnd,
}

const fn row(
    circumstance: CircumstanceKind,
    classes: &'static [Class],
    nodes: Nodes,
    timing: Timing,
    effect: Effect,
) -> Row {
    Row {
        circumstance,
        classes,
        nodes,
        timing,
        effect,
    }
}

impl Row {
    /// Returns `true` if `circumstance` is of this row's kind, and concerns an anomaly's `scope`.
    pub(super) fn applies(&self, circumstance: &Circumstance, scope: &Scope) -> bool {
        let has_node = match self.nodes {
            Any => true,
            Own => circumstance.node.is_some_and(|node| scope.includes(node)),
        };

        let held = &circumstance.period;
        let has_time = match self.timing {
            During => held.start() <= scope.period.end() && scope.period.start() <= held.end(),
            AtEnd => held.contains(scope.period.end()),
        };
        circumstance.kind == self.circumstance && has_node && has_time
    }
}
