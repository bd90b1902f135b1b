//! The edges of the dependency graph, each of which says why one transaction must precede another.

use std::ops::BitOr;

use super::versions::VersionId;
use crate::counterexample::DependencyKind;

/// The reason why the source of an edge must precede its target. Each kind is one bit of
/// [`EdgeKinds`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub(super) enum EdgeKind {
    /// The target wrote the next version of a key that the source wrote.
    Ww = 1 << 0,
    /// The target read a version that the source wrote.
    Wr = 1 << 1,
    /// The target wrote the version after the one that the source read.
    Rw = 1 << 2,
    /// One process ran the source and then the target.
    Process = 1 << 3,
    /// The source completed before the target was invoked.
    Realtime = 1 << 4,
    /// An anti-dependency that was inferred from process order.
    RwProcess = 1 << 5,
    /// An anti-dependency that was inferred from real time.
    RwRealtime = 1 << 6,
    /// A write dependency that was inferred from process order.
    WwProcess = 1 << 7,
    /// A write dependency that was inferred from real time.
    WwRealtime = 1 << 8,
    /// An edge that only continues a path. For example, an anti-dependency can be routed through
    /// auxiliary nodes, which are not transactions. The edges out of those nodes have this kind.
    Continuation = 1 << 9,
    /// A write dependency that holds only if the indeterminate target committed.
    WwIndeterminate = 1 << 10,
}

impl EdgeKind {
    pub(super) fn is_anti_dependency(self) -> bool {
        (EdgeKind::Rw | EdgeKind::RwProcess | EdgeKind::RwRealtime).contains(self)
    }

    /// Returns the kind of dependency that is shown to the user.
    pub(super) fn dependency_kind(self) -> DependencyKind {
        match self {
            Self::Ww | Self::WwIndeterminate | Self::WwProcess | Self::WwRealtime => {
                DependencyKind::Ww
            }
            Self::Wr => DependencyKind::Wr,
            Self::Rw | Self::RwProcess | Self::RwRealtime | Self::Continuation => {
                DependencyKind::Rw
            }
            Self::Process => DependencyKind::Process,
            Self::Realtime => DependencyKind::Realtime,
        }
    }
}

/// A set of [`EdgeKind`]s.
#[derive(Clone, Copy, Debug)]
pub(super) struct EdgeKinds(u16);

impl EdgeKinds {
    pub(super) const NONE: EdgeKinds = EdgeKinds(0);

    /// The write and read dependencies of a model that forbids aborted reads. Such a model may
    /// assume that an observed write committed.
    pub(super) const COMMITTED: EdgeKinds =
        EdgeKinds(EdgeKind::Ww as u16 | EdgeKind::WwIndeterminate as u16 | EdgeKind::Wr as u16);

    pub(super) fn contains(self, kind: EdgeKind) -> bool {
        self.0 & kind as u16 != 0
    }
}

impl From<EdgeKind> for EdgeKinds {
    fn from(kind: EdgeKind) -> EdgeKinds {
        EdgeKinds(kind as u16)
    }
}

impl<T: Into<EdgeKinds>> BitOr<T> for EdgeKinds {
    type Output = EdgeKinds;

    fn bitor(self, other: T) -> EdgeKinds {
        EdgeKinds(self.0 | other.into().0)
    }
}

impl BitOr for EdgeKind {
    type Output = EdgeKinds;

    fn bitor(self, other: EdgeKind) -> EdgeKinds {
        EdgeKinds::from(self) | other
    }
}

/// A dependency: node `from` must precede node `to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Edge {
    pub from: u32,
    pub to: u32,
    pub kind: EdgeKind,
    /// The version that causes the dependency, or `None` for process order and real time.
    pub version: Option<VersionId>,
}

/// A cycle of dependencies between transactions. The last edge leads back to the source of the
/// first.
pub(super) type Cycle = Vec<Edge>;
