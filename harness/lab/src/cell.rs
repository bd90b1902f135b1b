//! Cells: the individual combinations of conditions in an experiment. A cell is run for many
//! *trials*. Each trial simulates one cluster, in which clients broadcast values, called *rumors*.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use swelkie_faults::{
    self as faults, Action, Fault, Participants, ProcessFault, RandomOptions, ScheduleSpec, Scope,
};
use swelkie_network::{Latency, node_names};
use swelkie_nodes::Panic;
use swelkie_nodes::registry::{ParsedSpec, Registry, SpecError};
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::printable;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{NodeId, Peer, Seed};
use swelkie_workloads::topology::{Shape, Topology, TopologyError};

use super::estimate::ExpectedValue;
use super::interval::Moments;
use super::measure::{Detail, Metric, Scale};
use super::sweep::Number;
use super::{Adjacency, Broadcast, Conditions, Origin};

/// One combination of conditions in an experiment, which is run for many trials.
#[derive(Clone, Debug)]
pub struct Cell {
    /// The strategy and its parameters, such as `sample:fanout=7`.
    pub strategy: String,
    /// The registry in which the strategy is looked up.
    pub registry: Registry,
    /// A hash of the executable that contains the strategy, or `None` if the strategy is built in.
    pub build: Option<u64>,
    /// The number of nodes.
    pub nodes: u32,
    /// The neighbor graph.
    pub topology: CellTopology,
    /// The message latency.
    pub latency: Latency,
    /// Whether all nodes start their gossip rounds at the same time.
    pub clocks: ClockMode,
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
    /// The fault schedule.
    pub faults: Option<ScheduleFile>,
    /// The node at which rumors start.
    pub origin: Origin,
    /// The number of rumors.
    pub broadcasts: u32,
    /// The interval between broadcasts.
    pub every: Duration,
    /// The time of the first broadcast.
    pub start: Duration,
    /// The time for which the nodes run before time zero, from which `start`, `horizon` and the
    /// faults are counted. The runner derives it from the other fields.
    pub setup: Duration,
    /// See [`Conditions::is_endless`]. The runner derives it from the other fields.
    pub is_endless: bool,
    /// The condition that ends a trial.
    pub until: Until,
    /// The time without rumor traffic after which a trial ends.
    pub idle: Option<Duration>,
    /// The time limit of a trial.
    pub horizon: Duration,
    /// The length of a round, for metrics that measure time in rounds.
    pub round: Duration,
    /// `true` if the cell is expensive and runs only with `--full`.
    pub full: bool,
    /// The conditions that the experiment sets, apart from the strategy, with their values as
    /// written.
    pub written: Vec<(String, String)>,
    /// The `(name, value)` pairs that distinguish this cell from the others in its experiment.
    pub labels: Vec<(String, String)>,
    /// The `label` of the cell's block, which names its series in tables and charts.
    pub series: Option<String>,
    /// The settings that a chart can have on its x axis.
    pub numbers: Vec<Number>,
    /// The expected results.
    pub expect: Vec<Expectation>,
}

/// The timing of the nodes' gossip rounds relative to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum ClockMode {
    /// Each node starts its rounds at a random offset.
    Unsynchronized,
    /// All nodes start their rounds at the same time.
    Synchronized,
}

/// The condition that ends a trial before its horizon.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum Until {
    /// No messages or timers are pending.
    Quiescent,
    /// All nodes have all rumors.
    ReachedAll,
}

/// A fault schedule loaded from a file.
#[derive(Clone, Debug)]
pub struct ScheduleFile {
    /// The path as written in the experiment.
    pub name: String,
    /// The parsed schedule.
    pub spec: Arc<ScheduleSpec>,
}

impl ScheduleFile {
    /// Iterates over the first periods of the faults that recur. The broadcasts must span that much
    /// time to meet a fair sample of those faults.
    pub(crate) fn first_periods(&self) -> impl Iterator<Item = Range<Duration>> {
        let repeated = self.spec.document().fault.iter().filter_map(|table| {
            let at = table.at.as_ref().map(|at| at.get_ref().0);
            let at = at.unwrap_or_default();
            Some(at..at + table.every.as_ref()?.get_ref().0)
        });
        let random = self.spec.document().random.as_ref().map(|random| {
            let at = random.at.unwrap_or_default().0;
            let interval = random.interval.as_ref();
            let interval = interval.map_or(faults::DEFAULT_INTERVAL, |time| time.get_ref().0);
            let until = random.until.as_ref();
            let until = until.map_or(Duration::MAX, |time| time.get_ref().0);
            at..until.clamp(at, at + interval)
        });
        repeated.chain(random)
    }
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

/// The name under which the strategy appears in a cell's labels and in [`Cell::named_conditions`].
pub(crate) const STRATEGY: &str = "strategy";

/// The value that [`Cell::named_conditions`] gives to a limit that is not set.
const UNLIMITED: &str = "inf";

/// The value of the condition `faults` for a cluster without a fault schedule.
pub(crate) const NO_FAULTS: &str = "none";

/// A trial with more messages or timer events than this is stopped, and counts as a *message
/// storm*.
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
pub(crate) fn node_ids(nodes: u32) -> Vec<NodeId> {
    let names = node_names(nodes as usize);
    names.iter().map(|name| name.as_str().into()).collect()
}

/// Converts a topology to the compact form that clusters use.
pub(crate) fn adjacency(topology: &Topology) -> Adjacency {
    Adjacency::new((0..topology.len()).map(|node| {
        let neighbors = topology.neighbors(node);
        neighbors.iter().map(|&index| Peer(index as u32))
    }))
}

/// Returns a fault that kills `nodes` at time zero. Rumors are not required to reach these nodes.
fn immunity_fault(nodes: Vec<usize>) -> Fault {
    Fault {
        name: "immune".to_owned(),
        origin: faults::Origin::Named,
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
        scope: Scope::new(faults::FaultKind::Kill),
    }
}

fn format_millis(duration: Duration) -> String {
    (duration.as_nanos() as f64 / 1e6).to_string()
}

impl Cell {
    /// Returns a one-line string that identifies everything the cell's trials depend on.
    ///
    /// Trial seeds are derived from the key, so results do not depend on the other cells of the
    /// experiment. Any change to the format of the key changes the seeds, and therefore all
    /// results.
    #[must_use]
    pub fn key(&self) -> String {
        let clocks = match self.clocks {
            ClockMode::Synchronized => " synchronized",
            ClockMode::Unsynchronized => "",
        };
        let faults = match &self.faults {
            Some(file) => format!("{:?}", file.spec.text()),
            None => String::new(),
        };
        let mut key = format!(
            "{strategy} nodes={nodes} topology={topology} latency={latency}{clocks} loss={loss} \
             faults={faults} origin={origin:?} broadcasts={broadcasts} every={every} \
             start={start} until={until} idle={idle} horizon={horizon} round={round}",
            strategy = self.strategy,
            nodes = self.nodes,
            topology = self.topology,
            latency = self.latency,
            loss = self.loss,
            origin = self.origin,
            broadcasts = self.broadcasts,
            every = exact_duration(self.every),
            start = exact_duration(self.start),
            until = self.until,
            idle = self.idle.map(exact_duration).unwrap_or_default(),
            horizon = exact_duration(self.horizon),
            round = exact_duration(self.round),
        );

        self.append_optional_conditions(&mut key);
        key
    }

    /// Appends the optional conditions that are set. The others are omitted, so that a new
    /// condition does not change the seeds of existing cells.
    fn append_optional_conditions(&self, key: &mut String) {
        if let CellTopology::File { digest, .. } = self.topology {
            let _ = write!(key, " graph={digest:x}");
        }

        let optional = [
            ("immune", self.immune),
            ("immune-hubs", self.immune_hubs),
            ("uplink", self.uplink.unwrap_or(0.0)),
            ("payload", f64::from(self.payload)),
        ];
        for (name, value) in optional {
            if value > 0.0 {
                let _ = write!(key, " {name}={value}");
            }
        }
    }

    /// Returns the key of the cell's stored results: [`Cell::key`], and the build of the strategy.
    ///
    /// A user may edit a strategy without renaming it, so the results of another build must not be
    /// reused. Seeds do not depend on the build.
    #[must_use]
    pub(crate) fn result_key(&self) -> String {
        match self.build {
            Some(build) => format!("{} build={build:x}", self.key()),
            None => self.key(),
        }
    }

    /// Returns `true` if the experiment sets the condition `key`.
    pub(crate) fn sets(&self, key: &str) -> bool {
        self.written.iter().any(|(name, _)| name == key)
    }

    /// Returns the strategy and its parameters. The cell must have passed [`Cell::check`].
    pub(crate) fn parsed_strategy(&self) -> ParsedSpec {
        let parsed = self.registry.parse(&self.strategy);
        parsed.expect("the strategy was validated")
    }

    /// Returns all conditions and the written strategy parameters as `(name, value)` pairs.
    ///
    /// Durations are in milliseconds, fractions range from 0 to 1, and sizes are in bytes. A
    /// parameter with the same name as a condition is prefixed with the name of the strategy.
    #[must_use]
    pub(crate) fn named_conditions(&self) -> Vec<(String, String)> {
        let ParsedSpec { entry, settings } = self.parsed_strategy();
        let strategy = entry.name;
        let conditions = self.format_conditions(strategy);

        let mut named: Vec<(String, String)> = conditions
            .iter()
            .map(|(name, value)| (name.to_string(), value.clone()))
            .collect();
        for (parameter, value) in settings.unitless() {
            if conditions.iter().any(|(name, _)| *name == parameter) {
                named.push((format!("{strategy}.{parameter}"), value));
            } else {
                named.push((parameter, value));
            }
        }
        named
    }

    /// Returns the name and the formatted value of each condition.
    fn format_conditions(&self, strategy: &str) -> Vec<(&'static str, String)> {
        let uplink = self
            .uplink
            .map_or(UNLIMITED.to_owned(), |rate| rate.to_string());
        let idle = self.idle.map_or(UNLIMITED.to_owned(), format_millis);
        let faults = self.faults.as_ref().map_or(NO_FAULTS, |file| &file.name);

        vec![
            (STRATEGY, strategy.to_owned()),
            ("nodes", self.nodes.to_string()),
            ("topology", self.topology.to_string()),
            ("latency-ms", format_millis(self.latency.mean)),
            ("latency-shape", self.latency.shape.name().to_owned()),
            ("clocks", self.clocks.to_string()),
            ("loss", self.loss.to_string()),
            ("immune", self.immune.to_string()),
            ("immune-hubs", self.immune_hubs.to_string()),
            ("uplink", uplink),
            ("payload", self.payload.to_string()),
            ("faults", faults.to_owned()),
            ("origin", self.origin.to_string()),
            ("broadcasts", self.broadcasts.to_string()),
            ("every-ms", format_millis(self.every)),
            ("start-ms", format_millis(self.start)),
            ("until", self.until.to_string()),
            ("idle-ms", idle),
            ("horizon-ms", format_millis(self.horizon)),
            ("round-ms", format_millis(self.round)),
        ]
    }

    /// Returns `true` if the topology, the immune nodes, the faults or the times of the broadcasts
    /// differ between trials.
    #[must_use]
    pub(crate) fn is_random(&self) -> bool {
        let random_topology = matches!(
            self.topology,
            CellTopology::Shape(
                Shape::RandomRegular { .. } | Shape::SmallWorld { .. } | Shape::ScaleFree { .. }
            )
        );
        let has_immune_nodes = self.immune + self.immune_hubs > 0.0;
        let random_faults = self
            .faults
            .as_ref()
            .is_some_and(|file| file.spec.is_random() || self.broadcasts > 1);
        random_topology || has_immune_nodes || random_faults
    }

    /// Returns the number of messages in flight above which a trial is a message storm.
    fn max_in_flight(&self) -> u64 {
        let nodes = u64::from(self.nodes);
        let rumors = u64::from(self.broadcasts);
        let all_to_all = nodes.saturating_mul(nodes).saturating_mul(rumors);
        all_to_all
            .saturating_mul(IN_FLIGHT_FACTOR)
            .clamp(MIN_IN_FLIGHT_LIMIT, MAX_EVENTS)
    }

    /// Returns the times of `count` broadcasts, one per `interval`, counted from the first.
    ///
    /// Under a fault schedule, each later broadcast comes at a random time in the interval that
    /// leads up to it. Evenly spaced values could all hit a fault that repeats, or all miss it.
    pub(crate) fn broadcast_times(
        &self,
        count: u32,
        interval: Duration,
        seed: Seed,
    ) -> Vec<Duration> {
        let mut times: Vec<Duration> = (0..count).map(|index| interval * index).collect();
        if self.faults.is_some() {
            let mut rng = seed.fork("broadcast times");
            for time in times.iter_mut().skip(1) {
                *time -= interval.mul_f64(rng.random());
            }
        }
        times
    }

    /// Builds the conditions of a trial. `seed` determines those that are random.
    ///
    /// # Errors
    /// Returns an error if the topology or the faults do not fit the cluster.
    pub(crate) fn conditions(&self, seed: Seed, detail: Detail) -> Result<Conditions, CellError> {
        let neighbors = self.draw_neighbors(seed)?;
        let mut faults = self.draw_faults(seed)?;
        for fault in faults.iter_mut().flat_map(|plan| &mut plan.schedule.faults) {
            fault.at += self.setup;
        }

        let immune = self.draw_immune(neighbors.as_deref(), seed);
        if !immune.is_empty() {
            let plan = faults.get_or_insert_default();
            plan.schedule.faults.push(immunity_fault(immune));
        }

        let broadcasts = self
            .broadcast_times(self.broadcasts, self.every, seed)
            .into_iter()
            .map(|time| Broadcast {
                at: self.setup + self.start + time,
                origin: self.origin,
            })
            .collect();

        // Setting a load window also turns on the measurement of hops and message sizes.
        let load_window = match detail {
            Detail::Basic => None,
            Detail::Full => Some(self.round),
        };

        Ok(Conditions {
            neighbors,
            broadcasts,
            synchronized: self.clocks == ClockMode::Synchronized,
            loss: self.loss,
            uplink: self.uplink,
            payload: self.payload,
            faults: faults.map(Arc::new),
            horizon: self.setup + self.horizon,
            max_events: MAX_EVENTS,
            max_in_flight: self.max_in_flight(),
            until_reached_all: self.until == Until::ReachedAll,
            is_endless: self.is_endless,
            idle: self.idle,
            load_window,
            ..Conditions::new(self.nodes, self.latency)
        })
    }

    /// Builds the neighbor graph of a trial. Returns `None` for the complete graph.
    fn draw_neighbors(&self, seed: Seed) -> Result<Option<Arc<Adjacency>>, CellError> {
        match &self.topology {
            CellTopology::Shape(Shape::Total) => Ok(None),
            CellTopology::File { neighbors, .. } => Ok(Some(Arc::clone(neighbors))),
            CellTopology::Shape(shape) => {
                let mut rng = seed.fork("topology");
                let topology = shape.build(self.nodes as usize, &mut rng)?;
                Ok(Some(Arc::new(adjacency(&topology))))
            }
        }
    }

    /// Returns the equivalent of a test's time limit, at which random and repeating faults end. It
    /// is the latest time for the last broadcast, unless the schedule in `file` has a later `until`.
    fn fault_time_limit(&self, file: &ScheduleFile) -> Result<Duration, CellError> {
        // Only the broadcasts from the start of a period on count toward its length.
        let needed = file
            .first_periods()
            .map(|period| period.start.saturating_sub(self.start) + (period.end - period.start))
            .max();
        let Some(needed) = needed else {
            return Ok(self.horizon);
        };
        let span = self.every * (self.broadcasts - 1);
        if span < needed {
            let file = file.name.clone();
            return Err(CellError::TooFewBroadcasts { file, needed, span });
        }

        let random = file.spec.document().random.as_ref();
        let until = random.and_then(|random| random.until.as_ref());
        let until = until.map_or(Duration::ZERO, |time| time.get_ref().0);
        let limit = until.max(self.start + span);
        if limit >= self.horizon {
            return Err(CellError::NoTimeToCatchUp(limit));
        }
        Ok(limit)
    }

    /// Makes the random choices of the fault schedule, if the cell has one.
    pub(crate) fn draw_faults(&self, seed: Seed) -> Result<Option<faults::Plan>, CellError> {
        let Some(file) = &self.faults else {
            return Ok(None);
        };

        let participants = Participants {
            nodes: node_ids(self.nodes),
            services: Vec::new(),
            time_limit: self.fault_time_limit(file)?,
        };
        let options = RandomOptions {
            operation_gap: self.every,
            ..RandomOptions::default()
        };
        let roles = BTreeMap::new();
        let seed = seed.child("faults");
        let mut plan = faults::resolve_with(&file.spec, &options, &participants, &roles, seed)?;

        // End the random faults that are active at the time limit, as a test's final heal does.
        for fault in &mut plan.schedule.faults {
            if fault.origin == faults::Origin::Random && !fault.scope.action.is_instantaneous() {
                let remaining = participants.time_limit.saturating_sub(fault.at);
                fault.duration.get_or_insert(remaining);
            }
        }

        if !plan.schedule.operations.is_empty() || plan.schedule.operations_until.is_some() {
            return Err(CellError::ListedOperations(file.name.clone()));
        }
        let scheduled = &plan.schedule.faults;
        if let Some(fault) = scheduled.iter().rfind(|fault| {
            !fault.reactive.is_static() || matches!(fault.action, Action::Operator { .. })
        }) {
            return Err(CellError::ReactiveFault {
                file: file.name.clone(),
                fault: fault.name.clone(),
            });
        }
        if let Some(fault) = scheduled.iter().find(|fault| fault.requires_simulation()) {
            return Err(CellError::UnmodeledFault {
                file: file.name.clone(),
                fault: fault.name.clone(),
            });
        }
        Ok(Some(plan))
    }

    /// Returns the number of nodes that make up `fraction` of the cluster.
    pub(crate) fn count_nodes(&self, fraction: f64) -> usize {
        (fraction * f64::from(self.nodes)).round() as usize
    }

    /// Chooses the immune nodes, which are down for the whole trial: first the hubs (the nodes of
    /// highest degree), then random nodes. A fixed origin is never immune.
    fn draw_immune(&self, neighbors: Option<&Adjacency>, seed: Seed) -> Vec<usize> {
        let hubs = self.count_nodes(self.immune_hubs);
        let total = hubs + self.count_nodes(self.immune);
        if total == 0 {
            return Vec::new();
        }

        let mut rng = seed.fork("immune");
        let mut candidates: Vec<Peer> = (0..self.nodes)
            .map(Peer)
            .filter(|&node| self.origin != Origin::Node(node))
            .collect();
        candidates.shuffle(&mut rng);

        // In a complete graph all degrees are equal, so any node is a hub.
        if let Some(graph) = neighbors
            && hubs > 0
        {
            // The sort is stable, so the shuffle above breaks ties between equal degrees.
            candidates.sort_by_key(|&node| Reverse(graph.neighbors(node).len()));
            let first_non_hub = hubs.min(candidates.len());
            // Undo the sort among the other nodes, which must be chosen regardless of degree.
            candidates[first_non_hub..].shuffle(&mut rng);
        }

        let mut immune: Vec<usize> = candidates
            .into_iter()
            .take(total)
            .map(Peer::index)
            .collect();
        immune.sort_unstable();
        immune
    }

    /// Returns the quantities by which the cell's metrics are normalized.
    #[must_use]
    pub(crate) fn scale(&self) -> Scale {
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
    pub(crate) fn check(&self) -> Result<(), CellError> {
        let pairs = u64::from(self.nodes) * u64::from(self.broadcasts);
        if pairs > MAX_NODE_RUMOR_PAIRS {
            return Err(CellError::TooLarge(pairs));
        }
        if self.horizon > MAX_HORIZON {
            return Err(CellError::HorizonTooLong(self.horizon));
        }

        // Build one trial with an arbitrary seed, only to find errors.
        let conditions = self.conditions(Seed(0), Detail::Basic)?;
        self.registry
            .build_for_lab(&self.strategy, conditions.neighbors)?;

        // Reject a `horizon` that the user has set if it cuts a fault short, because that fault would
        // count as permanent. Beyond the default horizon, as with `for = "1h"`, that is intended.
        let faults = self
            .draw_faults(Seed(0))?
            .unwrap_or_default()
            .schedule
            .faults;
        let started = faults.iter().filter(|fault| fault.at < self.horizon);
        if let Some(end) = started
            .filter_map(|fault| Some(fault.at + fault.duration?))
            .max()
            && end >= self.horizon
            && self.sets("horizon")
        {
            return Err(CellError::NoTimeToCatchUp(end));
        }
        self.check_overlap()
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
        "fault `{fault}` in {file} depends on the run, but the lab supports only timed faults with \
         fixed targets; use `swelkie test` for this schedule"
    )]
    ReactiveFault {
        /// The name of the schedule file.
        file: String,
        /// The name of the fault.
        fault: String,
    },
    /// A fault needs a simulated program. A test does not inject it into a built-in node either.
    #[error(
        "fault `{fault}` in {file} affects a clock, a disk or a connection, which the lab does not \
         model; use `swelkie test` for this schedule"
    )]
    UnmodeledFault {
        /// The name of the schedule file.
        file: String,
        /// The name of the fault.
        fault: String,
    },
    /// The broadcasts are over too soon to measure random or repeating faults.
    #[error(
        "the faults of {file} recur, so the broadcasts must span at least {}, but they span {}",
        exact_duration(*needed),
        exact_duration(*span)
    )]
    TooFewBroadcasts {
        /// The name of the schedule file.
        file: String,
        /// The shortest span that includes a whole period of each fault.
        needed: Duration,
        /// The time from the first broadcast to the last.
        span: Duration,
    },
    /// Too few broadcasts come after the start of a fault.
    #[error(
        "a fault of {file} starts at {}, which is too late for broadcasts that end at {}",
        exact_duration(*start),
        exact_duration(*last)
    )]
    FaultTooLate {
        /// The name of the schedule file.
        file: String,
        /// The start of the fault.
        start: Duration,
        /// The latest time of the last broadcast.
        last: Duration,
    },
    /// A fault is over before the first broadcast.
    #[error(
        "a fault of {file} is over at {}, but the broadcasts only start at {}",
        exact_duration(*end),
        exact_duration(*first)
    )]
    FaultTooEarly {
        /// The name of the schedule file.
        file: String,
        /// The end of the fault.
        end: Duration,
        /// The time of the first broadcast.
        first: Duration,
    },
    /// A fault lasts until this time, which is not before the horizon.
    #[error(
        "the faults go on for {}, so `horizon` must be longer to let the nodes catch up",
        exact_duration(*.0)
    )]
    NoTimeToCatchUp(Duration),
    /// The schedule file with this name lists or ends the operations, but the lab has no clients.
    #[error("{0} controls the clients, but the lab has none; use `swelkie test` for this schedule")]
    ListedOperations(String),
    /// The product of nodes and broadcasts would need too much memory.
    #[error(
        "`nodes` times `broadcasts` is {0}: expected at most {MAX_NODE_RUMOR_PAIRS}, to limit \
         memory use"
    )]
    TooLarge(u64),
    /// The horizon is too long for times to be summed exactly.
    #[error("`horizon` is {}: expected at most {}h", exact_duration(*.0), MAX_HORIZON.as_secs() / 3600)]
    HorizonTooLong(Duration),
    /// A handler of the strategy panicked.
    #[error(
        "`{strategy}` {}\nnote: in trial {trial} with {nodes} nodes",
        printable(&panic.to_string())
    )]
    Panicked {
        /// The strategy and its parameters.
        strategy: String,
        /// The cluster size.
        nodes: u32,
        /// The number of the trial, counted from 0.
        trial: u64,
        /// The message and location of the panic.
        panic: Panic,
    },
    /// A threshold search has nothing to measure.
    #[error(
        "no value was accepted, because each was given to a node that was down\n\
         help: change the faults, or choose another `origin` or `start`"
    )]
    NothingAccepted,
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
