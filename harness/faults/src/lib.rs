//! Fault schedules: parsing, random generation, resolution and serialization.
//!
//! Random faults are expanded into a concrete [`Schedule`] before the run starts, and the engine
//! executes only that schedule. Every run can therefore save the schedule it executed, and the
//! saved file reproduces the faults.
//!
//! ```text
//!   faults.toml ─► parse ─┐
//!   Document ────► new ───┴► ScheduleSpec ─ resolve (nodes, seed, --nemesis) ─► Plan ─► engine
//!                                                                                └─► to_toml
//! ```
//!
//! A [`ScheduleSpec`] selects targets by name, by group or with a keyword for a random choice, and
//! its faults may repeat. A [`Plan`] has concrete nodes and times. Each fault draws from a random
//! stream derived from its name, so adding a fault does not change the others. [`to_toml`] writes
//! an ordinary schedule file without random choices, which resolves to the same plan for any seed.
//!
//! A fault can also depend on the course of the run: see [`Reactive`]. A plan keeps those parts
//! unresolved, and the engine evaluates them.
//!
//! Time zero is when operations start. Faults compose: ending one leaves the others active.
//!
//! # Example
//! ```
//! use std::time::Duration;
//! use swelkie_faults::{Participants, parse, resolve};
//! use swelkie_protocol::Seed;
//!
//! let file = parse(
//!     "faults.toml",
//!     r#"
//!     [network]                          # conditions for the whole run
//!     latency = "100ms exponential"
//!
//!     [groups]
//!     left = ["n0", "n1"]
//!
//!     [[fault]]
//!     kind = "partition"
//!     at = "5s"                          # relative to the start of operations
//!     for = "10s"                        # default: until the final heal
//!     targets = "left"                   # isolated from all other nodes
//!
//!     [[fault]]
//!     kind = "kill"
//!     at = "2s"
//!     for = "1s"
//!     every = "8s"
//!     targets = "one"                    # chosen at random each time
//!     "#,
//! )?;
//! let cluster = Participants {
//!     nodes: ["n0", "n1", "n2"].map(Into::into).to_vec(),
//!     services: Vec::new(),
//!     time_limit: Duration::from_secs(20),
//! };
//! let plan = resolve(&file, &cluster, Seed(7))?;
//! assert_eq!(plan.schedule.faults[1].summary, "partition n0 n1 | n2");
//! assert_eq!(plan.schedule.faults[2].name, "kill-1.2");
//! # Ok::<(), swelkie_protocol::diagnostic::Diagnostic>(())
//! ```

mod choice;
mod describe;
mod diagnostics;
mod drift;
mod dynamic;
mod entries;
pub mod format;
mod kinds;
mod links;
mod names;
mod nemesis;
mod random;
mod reactive;
mod read;
mod references;
mod resolve;
mod restrict;
mod schema;
mod scope;
mod spec;
#[cfg(test)]
mod tests;
mod write;

use std::time::Duration;

use swelkie_protocol::NodeId;
use swelkie_protocol::diagnostic::Diagnostic;

use kinds::FaultEffect;
use swelkie_network::{Latency, Layout, LinkFault, Links};

pub use dynamic::{Binding, DynamicTargets, Members, Reference};
pub use kinds::{FaultKind, ProcessFault};
pub use nemesis::{DEFAULT_INTERVAL, Nemesis, NemesisError, RandomOptions};
pub use random::random_kind;
pub use reactive::{Event, LogPattern, MessageFilter, Pattern, Reactive, Trigger};
pub use resolve::{resolve, resolve_with};
pub use schema::schema;
pub use scope::Scope;
pub use spec::{ScheduleSpec, parse};
pub use write::to_toml;

/// The cluster that a schedule is resolved against, and the length of the run.
#[derive(Clone, Debug)]
pub struct Participants {
    /// The node names, in endpoint order.
    pub nodes: Vec<NodeId>,
    /// The service names, in endpoint order.
    pub services: Vec<NodeId>,
    /// The time at which operations and faults end.
    pub time_limit: Duration,
}

impl Participants {
    /// Returns the number of nodes and services.
    #[must_use]
    pub fn layout(&self) -> Layout {
        Layout {
            nodes: self.nodes.len() as u32,
            services: self.services.len() as u32,
        }
    }

    /// Returns the name of the node or service with the given endpoint index.
    fn name(&self, endpoint: usize) -> &str {
        let mut names = self.nodes.iter().chain(&self.services);
        names.nth(endpoint).map_or("?", NodeId::as_str)
    }

    /// Returns the endpoint index of the node or service with the given name.
    fn index_of(&self, name: &str) -> Option<usize> {
        let mut names = self.nodes.iter().chain(&self.services);
        names.position(|id| id.as_str() == name)
    }
}

/// A resolved schedule file, in which all random choices have been made.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// The timed faults.
    pub schedule: Schedule,
    /// The network conditions for the whole run.
    pub network: NetworkPlan,
    /// Warnings about the schedule, in source order.
    pub warnings: Vec<Diagnostic>,
}

/// The network conditions that a schedule file sets for the whole run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NetworkPlan {
    /// The latency of links without a client. `None` defers to the command line.
    pub latency: Option<Latency>,
    /// The latency of links with a client. `None` defers to the command line.
    pub client_latency: Option<Latency>,
    /// Link conditions that apply from before time zero to the end of the run, even after the final
    /// heal. They must be applied in this order.
    pub permanent: Vec<PermanentFault>,
}

/// A link condition that lasts for the whole run.
#[derive(Clone, Debug, PartialEq)]
pub struct PermanentFault {
    /// The affected links.
    pub links: Links,
    /// The effect. Never a partition or a hold.
    pub fault: LinkFault,
    /// A short description, such as `loss 1% between nodes`.
    pub summary: String,
}

/// Groups the endpoints of [`Links::Sides`] by side. Both levels are in ascending order.
fn group_by_side(sides: &[u16]) -> Vec<Vec<usize>> {
    let mut members: std::collections::BTreeMap<u16, Vec<usize>> = Default::default();
    for (endpoint, &side) in sides.iter().enumerate() {
        if side != Links::NO_SIDE {
            members.entry(side).or_default().push(endpoint);
        }
    }
    members.into_values().collect()
}

/// Faults ordered by [`Fault::at`], followed by those that wait for another fault.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schedule {
    /// The faults. A [`FaultId`](swelkie_network::FaultId) is an index into this vector.
    pub faults: Vec<Fault>,
}

/// The start or end of a fault. Ends sort before starts, so they run first at equal times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultEdge {
    /// The fault ends.
    End,
    /// The fault starts.
    Start,
}

impl Schedule {
    /// Returns the starts and ends of all faults as sorted `(time, edge, fault index)` tuples.
    ///
    /// Times are in nanoseconds since time zero. A fault that lasts until the final heal has no
    /// end step. [`Fault::reactive`] is ignored.
    #[must_use]
    pub fn steps(&self) -> Vec<(u64, FaultEdge, usize)> {
        let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let mut steps = Vec::new();
        for (index, fault) in self.faults.iter().enumerate() {
            steps.push((nanos(fault.at), FaultEdge::Start, index));
            if let Some(duration) = fault.duration {
                steps.push((nanos(fault.at + duration), FaultEdge::End, index));
            }
        }
        steps.sort_by(Ord::cmp);
        steps
    }
}

/// A fault whose random choices have been made.
#[derive(Clone, Debug, PartialEq)]
pub struct Fault {
    /// The name in reports and in `faults.toml`: user-defined, or generated like `partition-1`.
    pub name: String,
    /// The time at which the fault is armed, relative to time zero or to [`Reactive::after`].
    pub at: Duration,
    /// The duration. `None` means until the final heal. Ignored for `restart`.
    pub duration: Option<Duration>,
    /// The effect and its targets. It has no targets if [`Reactive::targets`] is set.
    pub action: Action,
    /// The parts that depend on the course of the run.
    pub reactive: Reactive,
    /// A short description, such as `partition n0 | n1 n2`, `kill n2` or `loss 25% between nodes`.
    pub summary: String,
    /// A machine-readable form of `summary`.
    pub scope: Scope,
}

impl Fault {
    /// Returns `true` if the fault works only on programs that run in simulation.
    #[must_use]
    pub fn requires_simulation(&self) -> bool {
        let needs_disk = |on: &Trigger| matches!(on.event, Event::Disk(_)) && on.within.is_none();
        self.action.effect().kind().requires_simulation()
            || self.reactive.triggers().any(needs_disk)
    }

    /// Creates a fault and derives its `summary` and `scope`.
    fn new(
        name: String,
        (at, duration): (Duration, Option<Duration>),
        action: Action,
        reactive: Reactive,
        cluster: &Participants,
    ) -> Fault {
        Fault {
            summary: describe::fault(&action, &reactive, cluster),
            scope: Scope::new(&action, cluster),
            name,
            at,
            duration,
            action,
            reactive,
        }
    }
}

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
        /// `true` if the nodes stay down after the final heal. Such nodes are not checked.
        forever: bool,
        /// `true` to empty the nodes' data directories before they restart, `false` to keep them,
        /// and `None` to follow the run's options.
        wipe: Option<bool>,
    },
}

impl Action {
    /// Returns `true` if the action is a power failure, which may undo unsynced changes.
    #[must_use]
    pub fn is_power_failure(&self) -> bool {
        let power = ProcessFault::Power;
        matches!(self, Action::Process { fault, .. } if *fault == power)
    }

    fn effect(&self) -> FaultEffect {
        match self {
            Action::Link { fault, .. } => FaultEffect::Link(fault.clone()),
            Action::Process { fault, .. } => FaultEffect::Process(*fault),
        }
    }
}
