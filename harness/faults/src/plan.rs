//! A resolved schedule, which the engine executes.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use swelkie_network::{Latency, LinkFault, Links};
use swelkie_protocol::diagnostic::Diagnostic;

use crate::action::Action;
use crate::cluster::Participants;
use crate::describe;
use crate::dynamic::DynamicTargets;
use crate::kinds::FaultKind;
use crate::reactive::{Reactive, Trigger};
use crate::scope::Scope;

/// The maximum number of faults in a schedule. Exceeding it usually indicates a wrong unit.
pub(crate) const MAX_FAULTS: usize = 100_000;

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

impl Plan {
    /// Returns `true` if a fault or a network condition duplicates messages.
    #[must_use]
    pub fn has_duplication(&self) -> bool {
        let mut scheduled = self.schedule.faults.iter();
        let mut permanent = self.network.permanent.iter();
        scheduled.any(|fault| fault.scope.action == FaultKind::Duplicate)
            || permanent.any(|condition| matches!(condition.fault, LinkFault::Duplicate(_)))
    }
}

/// The network conditions that a schedule file sets for the whole run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NetworkPlan {
    /// The latency of links without a client. `None` defers to the command line.
    pub latency: Option<Latency>,
    /// The latency of links with a client. `None` defers to the command line.
    pub client_latency: Option<Latency>,
    /// `true` if each link delivers in order and at most once. `None` defers to the command line.
    pub fifo: Option<bool>,
    /// Link conditions that apply from before time zero (the start of operations) to the end of the
    /// run. The final heal, which ends the other faults, leaves them in place. They must be applied
    /// in this order.
    pub permanent: Vec<PermanentFault>,
}

impl NetworkPlan {
    /// Returns `true` if some links drop every message for the whole run.
    #[must_use]
    pub fn has_total_loss(&self) -> bool {
        let mut conditions = self.permanent.iter();
        conditions.any(|condition| condition.fault == LinkFault::Loss(1.0))
    }

    /// Drops messages between nodes with this `probability`, as `loss` in `[network]` does.
    pub fn add_loss(&mut self, probability: f64, cluster: &Participants) {
        let loss = LinkFault::Loss(probability);
        // Insert the loss at the front, where a schedule file would put it. The keys of `[network]`
        // come before other conditions, and `loss` is the first of them.
        self.permanent.insert(
            0,
            PermanentFault::new(cluster.between_nodes(), loss, cluster),
        );
    }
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

impl PermanentFault {
    pub(crate) fn new(links: Links, fault: LinkFault, cluster: &Participants) -> PermanentFault {
        PermanentFault {
            summary: describe::link_fault(&fault, &links, cluster),
            links,
            fault,
        }
    }
}

/// Faults ordered by [`Fault::at`], followed by those that wait for another fault.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Schedule {
    /// The faults. A [`FaultId`](swelkie_network::FaultId) is an index into this vector.
    pub faults: Vec<Fault>,
    /// The operations of the clients, ordered by time. If there are none, the workload generates
    /// them.
    pub operations: Vec<ScheduledOperation>,
    /// The time at which the workload stops generating operations, if that is before the time
    /// limit. `None` if the operations are listed.
    pub operations_until: Option<Duration>,
}

/// An operation that a client invokes at a given time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduledOperation {
    /// The time of the invocation, relative to time zero.
    pub at: Duration,
    /// The index of the node that receives the request.
    pub node: usize,
    /// The name of the operation in histories. Only the workload can validate it.
    pub f: String,
    /// The argument as JSON text, if the operation has one. Only the workload can validate it.
    pub value: Option<String>,
}

impl ScheduledOperation {
    /// Returns the argument as in a history, where it is `null` if there is none.
    #[must_use]
    pub fn json(&self) -> &str {
        self.value.as_deref().unwrap_or("null")
    }
}

/// The start or end of a fault. Ends sort before starts, so they run first at equal times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultEdge {
    /// The fault ends.
    End,
    /// The fault starts.
    Start,
}

/// The start or end of one fault of a [`Schedule`]. Steps sort in the order of their execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultStep {
    /// The time in nanoseconds since time zero.
    pub at: u64,
    /// Whether the fault starts or ends.
    pub edge: FaultEdge,
    /// The index of the fault in the schedule.
    pub fault: usize,
}

impl FaultStep {
    fn new(at: Duration, edge: FaultEdge, fault: usize) -> FaultStep {
        let at = u64::try_from(at.as_nanos()).unwrap_or(u64::MAX);
        FaultStep { at, edge, fault }
    }
}

impl Schedule {
    /// Returns the starts and ends of all faults, in the order of their execution.
    ///
    /// A fault that lasts until the final heal has no end step. [`Fault::reactive`] is ignored.
    #[must_use]
    pub fn steps(&self) -> Vec<FaultStep> {
        let mut steps = Vec::new();
        for (index, fault) in self.faults.iter().enumerate() {
            steps.push(FaultStep::new(fault.at, FaultEdge::Start, index));
            if let Some(duration) = fault.duration {
                steps.push(FaultStep::new(fault.at + duration, FaultEdge::End, index));
            }
        }
        steps.sort_by(Ord::cmp);
        steps
    }

    /// Groups the indices of the faults that are [repeats](Fault::is_repeat_of) of each other. A
    /// fault that does not repeat is a group by itself.
    #[must_use]
    pub fn repeats(&self) -> Vec<Vec<usize>> {
        let mut groups: Vec<Vec<usize>> = Vec::new();
        let mut by_name: FxHashMap<&str, Vec<usize>> = FxHashMap::default();
        for (index, fault) in self.faults.iter().enumerate() {
            let namesakes = by_name.entry(fault.base_name()).or_default();
            let found = namesakes
                .iter()
                .find(|&&group| fault.is_repeat_of(&self.faults[groups[group][0]]));
            if let Some(&group) = found {
                groups[group].push(index);
            } else {
                namesakes.push(groups.len());
                groups.push(vec![index]);
            }
        }
        groups
    }

    /// Removes the faults that depend, directly or not, on a fault that is not in the schedule.
    pub fn remove_orphans(&mut self) {
        // Removing a fault can orphan others, so repeat until nothing changes.
        loop {
            let names: FxHashSet<String> =
                self.faults.iter().map(|fault| fault.name.clone()).collect();
            let count_before = self.faults.len();

            self.faults.retain(|fault| {
                let mut dependencies = fault.reactive.dependencies();
                dependencies.all(|name| names.contains(name))
            });
            if self.faults.len() == count_before {
                return;
            }
        }
    }
}

/// The part of a schedule that a fault comes from.
///
/// [`to_toml`](crate::to_toml) names every fault, so all faults of a saved schedule are `Named`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    /// A `[[fault]]` table with a `name`.
    #[default]
    Named,
    /// A `[[fault]]` table without a `name`. Its generated name is like `kill-1`.
    Unnamed,
    /// `[random]` or `--nemesis`. The generated name is like `random-kill.1` or `nemesis-kill-1`.
    Random,
    /// `--availability majority`. The engine adds this fault, and a saved schedule lacks it.
    MajorityPhase,
    /// The repetition of a change of membership whose outcome was still unknown at the final heal.
    /// The engine adds this fault, and a saved schedule lacks it.
    Retry,
}

/// A fault whose random choices have been made.
#[derive(Clone, Debug, PartialEq)]
pub struct Fault {
    /// The name in reports and in `faults.toml`: user-defined, or generated like `partition-1`.
    pub name: String,
    /// The part of the schedule that the fault comes from.
    pub origin: Origin,
    /// The time at which the fault starts or, if it has a trigger, begins to wait for that trigger.
    /// It counts from time zero, or from the end of the fault [`Reactive::after`].
    pub at: Duration,
    /// The duration. With `None`, the fault lasts until the final heal, unless its `until` or
    /// `count` ends it. An instantaneous fault, such as `restart`, has `None` and ends at once.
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
    /// Creates a fault and derives its `summary` and `scope`.
    pub(crate) fn new(
        name: String,
        origin: Origin,
        at: Duration,
        duration: Option<Duration>,
        action: Action,
        reactive: Reactive,
        cluster: &Participants,
    ) -> Fault {
        let mut scope = Scope::of_action(&action, cluster);

        // Recognize a one-way partition by its selector. If the targets are dynamic, the action has
        // no links yet from which to tell the direction.
        let is_directed = matches!(reactive.targets, Some(DynamicTargets::FromTo(..)));
        if scope.action == FaultKind::Partition && is_directed {
            scope.action = FaultKind::OneWay;
        }

        Fault {
            summary: describe::fault(&action, &reactive, cluster),
            scope,
            name,
            origin,
            at,
            duration,
            action,
            reactive,
        }
    }

    /// Returns the name without the number of a [repeat](Schedule::repeats): `crash` for `crash.2`.
    #[must_use]
    pub fn base_name(&self) -> &str {
        match self.name.rsplit_once('.') {
            Some((base, number)) if number.parse::<u32>().is_ok() => base,
            _ => &self.name,
        }
    }

    /// Returns `true` if both faults could come from one table with `every`.
    ///
    /// A saved schedule lists each repeat separately, so in a schedule file, names such as `crash.1`
    /// and `crash.2` mark repeats. A user may also number unrelated faults in this way, so repeats
    /// must have the same effect, and wait for the same things.
    #[must_use]
    pub fn is_repeat_of(&self, other: &Fault) -> bool {
        self.base_name() == other.base_name()
            && self.action.effect() == other.action.effect()
            && self.reactive.conditions() == other.reactive.conditions()
    }

    /// Returns `true` if the fault has a `count` that ends it. A `hold` with its own `for` or `until`
    /// goes on, because its end would release the held messages too early.
    #[must_use]
    pub fn ends_at_count(&self) -> bool {
        let count = self
            .reactive
            .filter
            .as_ref()
            .and_then(|filter| filter.count);
        let has_own_end = self.duration.is_some() || self.reactive.until.is_some();
        count.is_some() && !(self.scope.action == FaultKind::Hold && has_own_end)
    }

    /// Returns `true` if the fault works only on programs that run in simulation.
    #[must_use]
    pub fn requires_simulation(&self) -> bool {
        self.action.kind().requires_simulation()
            || self.reactive.triggers().any(Trigger::requires_simulation)
    }
}
