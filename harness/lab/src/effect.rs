//! Detection of the conditions that an experiment sets, but that do not affect the trials of a cell
//! (one combination of conditions).
//!
//! A result that is labeled with such a condition would be misread, so every table, sentence and
//! chart marks the condition.

use std::fmt;
use std::ops::BitOrAssign;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;
use swelkie_workloads::topology::Shape;

use crate::Trial;
use crate::cell::{Cell, CellTopology, ClockMode};

/// The kinds of event that occurred in at least one trial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activity {
    /// `true` if a timer fired.
    pub timers: bool,
    /// `true` if a node sent a message before the first broadcast.
    pub setup: bool,
}

impl Activity {
    pub(crate) fn of(trial: &Trial) -> Activity {
        Activity {
            timers: trial.traffic.timers > 0,
            setup: trial.setup.sent > 0,
        }
    }
}

impl BitOrAssign for Activity {
    fn bitor_assign(&mut self, other: Activity) {
        self.timers |= other.timers;
        self.setup |= other.setup;
    }
}

/// A condition that an experiment sets, but that does not affect a cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ineffective {
    /// The key of the condition.
    pub name: String,
    /// The value, as written in the experiment.
    pub value: String,
    /// The reason why the condition has no effect.
    pub reason: Reason,
}

/// The reason why a condition has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The strategy chooses its peers without regard to the topology.
    IgnoresTopology,
    /// The strategy ignores the topology. The topology still has one effect: it decides which nodes
    /// have the highest degree, and are therefore taken down by `immune-hubs`.
    OnlyPicksHubs,
    /// The strategy does not declare whether it follows the topology, so the effect is unknown.
    UndeclaredTopology,
    /// No timer fired, so there were no rounds to synchronize.
    NoRounds,
    /// The fraction of immune nodes (those that are down from the start) rounds to zero nodes.
    NoNodes,
    /// A single broadcast has no interval.
    SingleBroadcast,
    /// The fault schedule has its own latency.
    LatencyOverridden,
}

impl Ineffective {
    /// Returns `true` if the condition is known to have had no effect at all.
    pub(crate) fn is_certain(&self) -> bool {
        !matches!(
            self.reason,
            Reason::UndeclaredTopology | Reason::OnlyPicksHubs
        )
    }

    /// Returns the words that follow the value of the condition in tables and charts.
    #[must_use]
    pub fn mark(&self) -> &'static str {
        match self.reason {
            Reason::UndeclaredTopology => "(effect unknown)",
            Reason::OnlyPicksHubs => "(only picks hubs)",
            _ => "(no effect)",
        }
    }
}

/// Returns the `value` of the condition `name`, marked as in `grid (no effect)` if necessary.
pub(crate) fn with_mark(ineffective: &[Ineffective], name: &str, value: &str) -> String {
    match ineffective.iter().find(|condition| condition.name == name) {
        Some(condition) => format!("{value} {}", condition.mark()),
        None => value.to_owned(),
    }
}

/// Explains the [mark](Ineffective::mark), as in `clocks (no effect): the strategy has no rounds`.
impl fmt::Display for Ineffective {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let reason = match self.reason {
            Reason::IgnoresTopology | Reason::OnlyPicksHubs => {
                "the strategy chooses its peers without it"
            }
            Reason::UndeclaredTopology => "the strategy's `INFO` does not declare a `topology`",
            Reason::NoRounds => "the strategy has no rounds",
            Reason::NoNodes => "the percentage rounds to no node",
            Reason::SingleBroadcast => "there is only one broadcast",
            Reason::LatencyOverridden => "the fault schedule sets the latency",
        };
        write!(f, "{} {}: {reason}", self.name, self.mark())
    }
}

impl Cell {
    /// Returns the conditions that the experiment sets, but that had no effect on trials with this
    /// `activity`.
    pub(crate) fn ineffective_conditions(&self, activity: Activity) -> Vec<Ineffective> {
        let mut conditions = Vec::new();
        for (name, value) in &self.written {
            if let Some(reason) = self.why_ineffective(name, activity) {
                conditions.push(Ineffective {
                    name: name.clone(),
                    value: value.clone(),
                    reason,
                });
            }
        }
        conditions
    }

    fn why_ineffective(&self, key: &str, activity: Activity) -> Option<Reason> {
        match key {
            "topology" => self.why_topology_is_ineffective(),
            "clocks" if self.clocks == ClockMode::Synchronized && !activity.timers => {
                Some(Reason::NoRounds)
            }
            "immune" if self.rounds_to_no_node(self.immune) => Some(Reason::NoNodes),
            "immune-hubs" if self.rounds_to_no_node(self.immune_hubs) => Some(Reason::NoNodes),
            "every" if self.broadcasts == 1 => Some(Reason::SingleBroadcast),
            "latency" if self.schedule_sets_latency() => Some(Reason::LatencyOverridden),
            _ => None,
        }
    }

    fn why_topology_is_ineffective(&self) -> Option<Reason> {
        // The complete graph is never marked, because even a strategy that ignores the topology
        // sends only along its edges.
        if matches!(self.topology, CellTopology::Shape(Shape::Total)) {
            return None;
        }
        match self.parsed_strategy().follows_topology() {
            Some(true) => None,
            Some(false) if self.count_nodes(self.immune_hubs) > 0 => Some(Reason::OnlyPicksHubs),
            Some(false) => Some(Reason::IgnoresTopology),
            None => Some(Reason::UndeclaredTopology),
        }
    }

    fn rounds_to_no_node(&self, fraction: f64) -> bool {
        fraction > 0.0 && self.count_nodes(fraction) == 0
    }

    fn schedule_sets_latency(&self) -> bool {
        // The network settings of a schedule do not depend on the seed.
        let plan = self.draw_faults(Seed(0)).ok().flatten();
        plan.is_some_and(|plan| plan.network.latency.is_some())
    }
}
