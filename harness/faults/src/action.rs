//! Defines [`Action`], which says what a fault does and which nodes or links it strikes.

use swelkie_network::{LinkFault, Links};

use crate::kinds::{FaultEffect, FaultKind, ProcessFault};
use crate::operator::Request;

/// The effect of a fault together with its targets.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// A fault on links.
    Link {
        /// The affected links.
        links: Links,
        /// The effect on messages that cross the selected links.
        fault: LinkFault,
    },
    /// A fault on node processes.
    Process {
        /// The indices of the affected nodes, in ascending order.
        nodes: Vec<usize>,
        /// The effect on the processes of the target nodes.
        fault: ProcessFault,
        /// `true` if the nodes stay down even after the final heal, which ends all other faults at
        /// the time limit. Such nodes are not checked.
        forever: bool,
        /// `true` to empty the nodes' data directories before they restart, `false` to keep them,
        /// and `None` to follow the run's options.
        wipe: Option<bool>,
    },
    /// An operator's request.
    Operator {
        /// The indices of the nodes that each get the request. If the list is empty, the members of
        /// the cluster are asked in turn until one does not refuse.
        nodes: Vec<usize>,
        /// The request, or `None` for one of the actions that the nodes list.
        request: Option<Request>,
    },
}

impl Action {
    /// Returns `true` if the action lets no message over its links, as opposed to disturbing some.
    #[must_use]
    pub fn cuts_links(&self) -> bool {
        matches!(
            self,
            Action::Link {
                fault: LinkFault::Partition | LinkFault::Hold | LinkFault::Loss(1.0..),
                ..
            }
        )
    }

    /// Returns `true` if the action is a power failure, which may undo unsynced changes.
    #[must_use]
    pub fn is_power_failure(&self) -> bool {
        match self {
            Action::Link { .. } | Action::Operator { .. } => false,
            Action::Process { fault, .. } => matches!(fault, ProcessFault::Power(_)),
        }
    }

    /// Returns the kind of fault. A partition is `one-way` if it is given as the links from one set
    /// of endpoints to a different set.
    pub(crate) fn kind(&self) -> FaultKind {
        match self {
            Action::Link {
                links: Links::Between { from, to },
                fault: LinkFault::Partition,
            } if from != to => FaultKind::OneWay,
            _ => self.effect().kind(),
        }
    }

    pub(crate) fn effect(&self) -> FaultEffect {
        match self {
            Action::Link { fault, .. } => FaultEffect::Link(fault.clone()),
            Action::Process { fault, .. } => FaultEffect::Process(fault.clone()),
            Action::Operator { request, .. } => FaultEffect::Operator(request.clone()),
        }
    }
}
