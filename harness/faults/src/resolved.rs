//! A plan together with the cluster that it refers to.

use crate::cluster::Participants;
use crate::plan::Plan;
use crate::write::to_toml;

/// The faults of a run, with every target and time resolved.
#[derive(Clone, Debug)]
pub struct ResolvedFaults {
    /// The faults and the network conditions. Both latencies are set.
    pub plan: Plan,
    /// The endpoints and the time limit that `plan` refers to.
    pub cluster: Participants,
}

impl ResolvedFaults {
    /// Returns the faults as a schedule file. `header` is the comment at its top, and `comment`
    /// maps the index of a fault to the comment above that fault.
    pub fn to_toml(&self, header: &str, comment: impl Fn(usize) -> Option<String>) -> String {
        let plan = &self.plan;
        to_toml(
            &plan.schedule,
            &plan.network,
            &self.cluster,
            header,
            comment,
        )
    }
}
