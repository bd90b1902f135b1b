//! The faults that a correct node may not be designed for.

use serde::{Deserialize, Serialize};
use swelkie_faults::{Action, Fault, FaultKind, Participants};
use swelkie_spec::RunSpec;

use crate::swarm::Draw;

/// An optional fault is one that a correct node need not be designed to tolerate.
///
/// After a finding that needs such a fault, the hunt usually
/// [avoids](super::Finding::avoided_fault) that fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OptionalFault {
    /// A crash of a node that uses neither its data directory nor a service.
    DisklessCrash,
    /// A duplicated message, which Maelstrom never produces.
    Duplication,
    /// A lost or late message between a node and a service, which Maelstrom never produces.
    ServiceFault,
}

impl OptionalFault {
    /// Returns `true` if `fault` is such a fault for the nodes of `spec` and `cluster`.
    pub(crate) fn includes(self, fault: &Fault, spec: &RunSpec, cluster: &Participants) -> bool {
        match self {
            // Crashes of frontends alone do not count if there are other nodes that hold the data.
            OptionalFault::DisklessCrash => {
                let is_frontend = |&node: &usize| spec.is_frontend(cluster.nodes[node].as_str());
                let has_backends = spec.frontends().len() < cluster.nodes.len();
                let spares_backends = matches!(&fault.action, Action::Process { nodes, .. }
                    if !nodes.is_empty() && nodes.iter().all(is_frontend));
                fault.scope.action.terminates() && !(has_backends && spares_backends)
            }
            OptionalFault::Duplication => fault.scope.action == FaultKind::Duplicate,
            OptionalFault::ServiceFault => match &fault.action {
                Action::Link { links, .. } => {
                    let mut services = cluster.layout().service_endpoints();
                    services.any(|service| links.involves(service))
                }
                Action::Process { .. } | Action::Operator { .. } => false,
            },
        }
    }

    /// Returns `true` if a drawn run has such a fault.
    pub(super) fn is_in(self, draw: &Draw) -> bool {
        match self {
            OptionalFault::DisklessCrash => draw.kinds.iter().any(|kind| kind.terminates()),
            OptionalFault::Duplication => draw.kinds.contains(&FaultKind::Duplicate),
            OptionalFault::ServiceFault => draw.has_service_fault,
        }
    }
}
