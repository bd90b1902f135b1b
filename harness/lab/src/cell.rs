//! Cells: the individual combinations of conditions in an experiment.

use std::fmt::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use rand::seq::SliceRandom as _;
use swelkie_faults::{
    self as faults, Action, Fault, Participants, ProcessFault, ScheduleSpec, Scope,
};
use swelkie_network::{Latency, node_names};
use swelkie_nodes::registry::{self, SpecError};
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{NodeId, Peer, Seed};
use swelkie_workloads::topology::{Shape, TopologyError};

use super::estimate::ExpectedValue;
use super::interval::Moments;
use super::measure::{Metric, Scale};
use super::{Adjacency, Broadcast, Conditions, Origin, typed};

/// One combination of conditions in an experiment, which is run for many trials.
#[derive(Clone, Debug)]
pub struct Cell {
    /// The strategy and its parameters, such as `sample:fanout=7`.
    pub strategy: String,
    /// The number of nodes.
    pub nodes: u32,
    /// The neighbor graph.
    pub topology: CellTopology,
    /// The message latency.
    pub latency: Latency,
    /// `true` if all nodes start their rounds at the same time.
    pub synchronized: bool,
    /// The probability that a message is lost.
    pub loss: f64,
    /// The fraction of nodes that are down from the start, chosen at random.
    pub immune: f64,
    /// The fraction of nodes that are down from the start, chosen by highest degree.
    pub immune_hubs: f64,
    /// The outgoing bandwidth of each node in bytes per second. `None` is unlimited.
    pub uplink: Option<f64>,
    /// The number of bytes that each rumor adds to a message.
    pub payload: u32,
    /// The file name and contents of the fault schedule.
    pub faults: Option<(String, Arc<ScheduleSpec>)>,
    /// The node at which rumors start.
    pub origin: Origin,
    /// The number of rumors.
    pub broadcasts: u32,
    /// The interval between broadcasts.
    pub every: Duration,
    /// The time of the first broadcast.
    pub start: Duration,
    /// `true` if a trial ends as soon as all nodes have all rumors.
    pub until_reached_all: bool,
    /// The time without rumor traffic after which a trial ends.
    pub idle: Option<Duration>,
    /// The time limit of a trial.
    pub horizon: Duration,
    /// The length of a round in metrics.
    pub round: Duration,
    /// `true` if the cell is expensive and runs only with `--full`.
    pub full: bool,
    /// The `(name, value)` pairs that distinguish this cell from the others in its experiment.
    pub labels: Vec<(String, String)>,
    /// The expected results.
    pub expect: Vec<Expectation>,
}

/// The neighbor graph of a cell.
#[derive(Clone, Debug)]
pub enum CellTopology {
    /// A generated graph.
    Shape(Shape),
    /// A graph loaded from a file.
    File {
        /// The path as written in the experiment.
        name: String,
        /// A hash of the file's contents.
        digest: u64,
        /// The neighbors of each node.
        neighbors: Arc<Adjacency>,
    },
}

impl fmt::Display for CellTopology {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            CellTopology::Shape(shape) => shape.fmt(f),
            CellTopology::File { name, .. } => f.write_str(name),
        }
    }
}

/// The expected value of a metric.
#[derive(Clone, Debug, PartialEq)]
pub struct Expectation {
    /// The metric.
    pub metric: Metric,
    /// The expected value.
    pub expected: ExpectedValue,
}

/// A trial with more messages or timer events than this is a message storm.
const MAX_EVENTS: u64 = 200_000_000;

/// A trial is also a message storm if the number of messages in flight exceeds both this minimum
/// and `IN_FLIGHT_FACTOR` times the cost of sending every rumor between every pair of nodes.
const MIN_IN_FLIGHT_LIMIT: u64 = 100_000;
const IN_FLIGHT_FACTOR: u64 = 20;

/// The limit on nodes times rumors. Larger trials would need gigabytes of memory.
const MAX_NODE_RUMOR_PAIRS: u64 = 1_000_000_000;

/// The longest time that [`Moments`] can record.
const MAX_HORIZON: Duration = Duration::from_nanos(Moments::MAX_VALUE);

/// Returns the ids of the nodes in a cluster of the given size.
pub fn node_ids(nodes: u32) -> Vec<NodeId> {
    let names = node_names(nodes as usize);
    names.iter().map(|name| name.as_str().into()).collect()
}

/// Returns a fault that kills `nodes` at time zero, which removes them from the audience.
fn immunity_fault(nodes: Vec<usize>) -> Fault {
    Fault {
        name: "immune".to_owned(),
        at: Duration::ZERO,
        duration: None,
        action: Action::Process {
            nodes,
            fault: ProcessFault::Kill,
            forever: true,
            wipe: None,
        },
        reactive: faults::Reactive::default(),
        summary: String::new(),
        scope: Scope::default(),
    }
}

impl Cell {
    /// Returns a one-line string that identifies everything the cell's trials depend on.
    ///
    /// Trial seeds are derived from the key, so results do not depend on the other cells of the
    /// experiment. Changing the spelling of the key changes all results.
    #[must_use]
    pub fn key(&self) -> String {
        let duration = exact_duration;
        let faults = self.faults.as_ref();
        let mut key = format!(
            "{} nodes={} topology={} latency={}{} loss={} faults={} origin={:?} broadcasts={} every={} start={} until={} idle={} horizon={} round={}",
            self.strategy,
            self.nodes,
            self.topology,
            self.latency,
            if self.synchronized {
                " synchronized"
            } else {
                ""
            },
            self.loss,
            faults.map_or(String::new(), |(_, file)| format!("{:?}", file.text())),
            self.origin,
            self.broadcasts,
            duration(self.every),
            duration(self.start),
            match self.until_reached_all {
                true => "reached-all",
                false => "quiescent",
            },
            self.idle.map_or(String::new(), duration),
            duration(self.horizon),
            duration(self.round),
        );
        // Optional conditions are omitted when unset, so that they do not change other cells'
        // seeds.
        if let CellTopology::File { digest, .. } = self.topology {
            let _ = write!(key, " graph={digest:x}");
        }
        let numbers = [
            ("immune", self.immune),
            ("immune-hubs", self.immune_hubs),
            ("uplink", self.uplink.unwrap_or(0.0)),
            ("payload", f64::from(self.payload)),
        ];
        for (name, number) in numbers.into_iter().filter(|number| number.1 > 0.0) {
            let _ = write!(key, " {name}={number}");
        }
        key
    }

    /// Returns all conditions and strategy parameters as `(name, value)` pairs, for CSV and charts.
    ///
    /// Durations are in milliseconds, fractions range from 0 to 1, and sizes are in bytes. A
    /// parameter with the same name as a condition is prefixed with the name of the strategy.
    #[must_use]
    pub(crate) fn named_conditions(&self) -> Vec<(String, String)> {
        let millis = |duration: Duration| (duration.as_nanos() as f64 / 1e6).to_string();
        let (strategy, settings) =
            registry::settings(&self.strategy).expect("the strategy was validated");
        let origin = match self.origin {
            Origin::Node(node) => format!("n{}", node.0),
            Origin::Random => "random".to_owned(),
        };
        let either = |first: bool, options: [&str; 2]| options[usize::from(!first)].to_owned();
        let optional = |value: Option<String>| value.unwrap_or("inf".to_owned());
        let conditions = [
            ("strategy", strategy.to_owned()),
            ("nodes", self.nodes.to_string()),
            ("topology", self.topology.to_string()),
            ("latency-ms", millis(self.latency.mean)),
            ("latency-shape", self.latency.shape.name().to_owned()),
            (
                "clocks",
                either(self.synchronized, ["synchronized", "unsynchronized"]),
            ),
            ("loss", self.loss.to_string()),
            ("immune", self.immune.to_string()),
            ("immune-hubs", self.immune_hubs.to_string()),
            ("uplink", optional(self.uplink.map(|rate| rate.to_string()))),
            ("payload", self.payload.to_string()),
            (
                "faults",
                self.faults
                    .as_ref()
                    .map_or("none".to_owned(), |faults| faults.0.clone()),
            ),
            ("origin", origin),
            ("broadcasts", self.broadcasts.to_string()),
            ("every-ms", millis(self.every)),
            ("start-ms", millis(self.start)),
            (
                "until",
                either(self.until_reached_all, ["reached-all", "quiescent"]),
            ),
            ("idle-ms", optional(self.idle.map(millis))),
            ("horizon-ms", millis(self.horizon)),
            ("round-ms", millis(self.round)),
        ];
        let parameters = settings.unitless().map(|(name, value)| {
            match conditions.iter().any(|condition| condition.0 == name) {
                true => (format!("{strategy}.{name}"), value),
                false => (name, value),
            }
        });
        let parameters: Vec<(String, String)> = parameters.collect();
        let conditions = conditions.map(|(name, value)| (name.to_owned(), value));
        conditions.into_iter().chain(parameters).collect()
    }

    /// Returns `true` if the topology, the immune nodes or the faults differ between trials.
    #[must_use]
    pub fn is_random(&self) -> bool {
        let topology = matches!(
            self.topology,
            CellTopology::Shape(
                Shape::RandomRegular { .. } | Shape::SmallWorld { .. } | Shape::ScaleFree { .. }
            )
        );
        topology
            || self.immune + self.immune_hubs > 0.0
            || self
                .faults
                .as_ref()
                .is_some_and(|(_, file)| file.is_random())
    }

    /// Returns the number of messages in flight above which a trial is a message storm.
    fn max_in_flight(&self) -> u64 {
        let (nodes, rumors) = (u64::from(self.nodes), u64::from(self.broadcasts));
        let all_to_all = nodes.saturating_mul(nodes).saturating_mul(rumors);
        all_to_all
            .saturating_mul(IN_FLIGHT_FACTOR)
            .clamp(MIN_IN_FLIGHT_LIMIT, MAX_EVENTS)
    }

    /// Builds the conditions of a trial, drawing any random topology and faults from `seed`.
    ///
    /// `detailed` enables the more expensive measurements. See [`Conditions::load_window`].
    ///
    /// # Errors
    /// Returns an error if the topology or the faults do not fit the cluster.
    pub fn conditions(&self, seed: Seed, detailed: bool) -> Result<Conditions, CellError> {
        let broadcasts = (0..self.broadcasts).map(|index| Broadcast {
            at: self.start + self.every * index,
            origin: self.origin,
        });
        let neighbors = match &self.topology {
            CellTopology::Shape(Shape::Total) => None,
            CellTopology::File { neighbors, .. } => Some(neighbors.clone()),
            CellTopology::Shape(shape) => {
                let mut rng = seed.fork("topology");
                let topology = shape.build(self.nodes as usize, &mut rng)?;
                Some(Arc::new(Adjacency::from(&topology)))
            }
        };
        let mut faults = match &self.faults {
            None => None,
            Some((name, file)) => {
                let participants = Participants {
                    nodes: node_ids(self.nodes),
                    services: Vec::new(),
                    time_limit: self.horizon,
                };
                let plan = faults::resolve(file, &participants, seed.child("faults"))?;
                let mut faults = plan.schedule.faults.iter();
                if let Some(fault) = faults.rfind(|fault| !fault.reactive.is_static()) {
                    let (file, fault) = (name.clone(), fault.name.clone());
                    return Err(CellError::ReactiveFault { file, fault });
                }
                Some(plan)
            }
        };
        let immune = self.draw_immune(neighbors.as_deref(), seed);
        if !immune.is_empty() {
            let plan = faults.get_or_insert_default();
            plan.schedule.faults.push(immunity_fault(immune));
        }
        Ok(Conditions {
            neighbors,
            broadcasts: broadcasts.collect(),
            synchronized: self.synchronized,
            loss: self.loss,
            uplink: self.uplink,
            payload: self.payload,
            faults: faults.map(Arc::new),
            horizon: self.horizon,
            max_events: MAX_EVENTS,
            max_in_flight: self.max_in_flight(),
            until_reached_all: self.until_reached_all,
            idle: self.idle,
            load_window: detailed.then_some(self.round),
            ..Conditions::new(self.nodes, self.latency)
        })
    }

    /// Chooses the immune nodes: first the hubs, then random nodes. A fixed origin is never immune.
    fn draw_immune(&self, neighbors: Option<&Adjacency>, seed: Seed) -> Vec<usize> {
        let count = |fraction: f64| (fraction * f64::from(self.nodes)).round() as usize;
        let (hubs, others) = (count(self.immune_hubs), count(self.immune));
        if hubs + others == 0 {
            return Vec::new();
        }
        let nodes = (0..self.nodes).map(Peer);
        let mut nodes: Vec<Peer> = nodes
            .filter(|&node| self.origin != Origin::Node(node))
            .collect();
        let mut rng = seed.fork("immune");
        nodes.shuffle(&mut rng);
        if let Some(neighbors) = neighbors.filter(|_| hubs > 0) {
            nodes.sort_by_key(|&node| std::cmp::Reverse(neighbors.neighbors(node).len()));
            let others = hubs.min(nodes.len());
            nodes[others..].shuffle(&mut rng);
        }
        nodes.truncate(hubs + others);
        let mut immune: Vec<usize> = nodes.into_iter().map(Peer::index).collect();
        immune.sort_unstable();
        immune
    }

    /// Returns the quantities by which the cell's metrics are normalized.
    #[must_use]
    pub fn scale(&self) -> Scale {
        Scale {
            nodes: self.nodes,
            rumors: self.broadcasts,
            round: self.round.as_nanos() as u64,
        }
    }

    /// Checks that the cell can be run.
    ///
    /// # Errors
    /// Returns an error if the strategy is invalid, if the topology or the faults do not fit the
    /// cluster, or if the cell is too large.
    pub fn check(&self) -> Result<(), CellError> {
        let pairs = u64::from(self.nodes) * u64::from(self.broadcasts);
        if pairs > MAX_NODE_RUMOR_PAIRS {
            return Err(CellError::TooLarge(pairs));
        }
        if self.horizon > MAX_HORIZON {
            return Err(CellError::HorizonTooLong(self.horizon));
        }
        typed::create_nodes(&self.strategy, &self.conditions(Seed(0), false)?)?;
        Ok(())
    }
}

/// An error that prevents a cell from running.
#[derive(Debug, thiserror::Error)]
pub enum CellError {
    /// The strategy is unknown or has invalid parameters.
    #[error(transparent)]
    Strategy(#[from] SpecError),
    /// The topology does not fit the cluster.
    #[error(transparent)]
    Topology(#[from] TopologyError),
    /// The fault schedule does not fit the cluster.
    #[error(transparent)]
    Faults(#[from] Diagnostic),
    /// A fault depends on the course of the run, which only the engine can evaluate.
    #[error(
        "fault `{fault}` in {file} reacts to the run, but the lab supports only timed faults with \
         fixed targets; use `swelkie test` for this schedule"
    )]
    ReactiveFault {
        /// The name of the schedule file.
        file: String,
        /// The name of the fault.
        fault: String,
    },
    /// The product of nodes and broadcasts would need too much memory.
    #[error(
        "`nodes` times `broadcasts` is {0}: expected at most {MAX_NODE_RUMOR_PAIRS}, to limit \
         memory use"
    )]
    TooLarge(u64),
    /// The horizon is too long for times to be summed exactly.
    #[error("`horizon` is {}: expected at most {}h", exact_duration(*.0), MAX_HORIZON.as_secs() / 3600)]
    HorizonTooLong(Duration),
    /// The first trials all ended in a message storm.
    #[error(
        "`{strategy}` does not quiesce with {nodes} nodes: every trial ended in a message storm; \
         end trials sooner with until = \"reached-all\" or a shorter `horizon`"
    )]
    MessageStorm {
        /// The strategy and its parameters.
        strategy: String,
        /// The cluster size.
        nodes: u32,
    },
}
