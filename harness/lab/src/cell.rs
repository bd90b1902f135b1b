//! One combination of conditions.

use std::fmt::{self, Write as _};
use std::sync::Arc;
use std::time::Duration;

use rand::seq::SliceRandom as _;
use swelkie_network::faults::{
    self, Action, Fault, File, Participants as Roster, ProcessFault, Scope,
};
use swelkie_network::{Latency, node_names};
use swelkie_nodes::registry::{self, SpecError};
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{NodeId, Peer, Seed};
use swelkie_workloads::topology::{Shape, TopologyError};

use super::estimate::ExpectedValue;
use super::interval::Moments;
use super::measure::{Figure, Scale};
use super::{Broadcast, Conditions, Neighbourhoods, Origin, typed};

/// One combination of conditions.
#[derive(Clone, Debug)]
pub struct Cell {
    /// The strategy and its parameters: `sample:fanout=7`.
    pub strategy: String,
    /// How many nodes.
    pub nodes: u32,
    /// Who is whose neighbour.
    pub topology: CellTopology,
    /// How long a message takes.
    pub latency: Latency,
    /// Whether all nodes begin their rounds together.
    pub in_step: bool,
    /// The probability that a message is lost.
    pub loss: f64,
    /// The share of nodes that take no part, drawn at random.
    pub immune: f64,
    /// The share that takes no part because it has the most neighbours.
    pub immune_hubs: f64,
    /// Bytes per second at which a node's messages leave, one after the other.
    pub uplink: Option<f64>,
    /// Bytes that each rumor adds to the messages that carry it.
    pub payload: u32,
    /// What else goes wrong: the name of the schedule and what it says.
    pub faults: Option<(String, Arc<File>)>,
    /// Where rumors start.
    pub origin: Origin,
    /// How many rumors.
    pub broadcasts: u32,
    /// The time from one to the next.
    pub every: Duration,
    /// When the first one starts.
    pub start: Duration,
    /// Whether a trial ends as soon as everybody knows everything.
    pub until_everybody: bool,
    /// It also ends once nobody passed a rumor on for so long.
    pub idle: Option<Duration>,
    /// When it ends at the latest.
    pub horizon: Duration,
    /// The unit in which figures count rounds.
    pub round: Duration,
    /// Only for those with time: played when everything is asked for.
    pub full: bool,
    /// What tells this cell from the others of its experiment: names and values.
    pub labels: Vec<(String, String)>,
    /// What it is compared with.
    pub expect: Vec<Expectation>,
}

/// Who is whose neighbour.
#[derive(Clone, Debug)]
pub enum CellTopology {
    /// A shape by name.
    Shape(Shape),
    /// What a file says.
    File {
        /// As the experiment names it.
        name: String,
        /// A hash of its text.
        digest: u64,
        /// The neighbours.
        neighbours: Arc<Neighbourhoods>,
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

/// A figure that a cell is expected to show.
#[derive(Clone, Debug, PartialEq)]
pub struct Expectation {
    /// Which.
    pub figure: Figure,
    /// What it should be.
    pub target: ExpectedValue,
}

/// Trials longer than this many messages and timers are storms.
const STORM: u64 = 200_000_000;

/// So are those with more messages on their way at once than this, and than so many times
/// what everybody would send to tell everybody every rumor.
const UNDERWAY: u64 = 100_000;
const TIMES: u64 = 20;

/// More rumors for a node to know, over all nodes, would take gigabytes.
const MOST_KNOWN: u64 = 1_000_000_000;

/// The longest time that [`Moments`] can record.
const MAX_HORIZON: Duration = Duration::from_nanos(Moments::LARGEST);

/// What nodes are called.
pub fn names(nodes: u32) -> Vec<NodeId> {
    let names = node_names(nodes as usize);
    names.iter().map(|name| name.as_str().into()).collect()
}

/// These nodes take no part: they are down from the beginning, and nobody waits for them.
fn down_for_good(nodes: Vec<usize>) -> Fault {
    Fault {
        name: "immune".to_owned(),
        at: Duration::ZERO,
        lasts: None,
        action: Action::Process {
            nodes,
            fault: ProcessFault::Kill,
            forever: true,
        },
        summary: String::new(),
        scope: Scope::default(),
    }
}

impl Cell {
    /// All that determines its trials, as one line: equal lines, equal trials. Their seeds come
    /// from it, so that another cell beside this one changes nothing.
    #[must_use]
    pub fn key(&self) -> String {
        let span = exact_duration;
        let faults = self.faults.as_ref();
        let mut key = format!(
            "{} nodes={} topology={} latency={}{} loss={} faults={} origin={:?} broadcasts={} every={} start={} until={} idle={} horizon={} round={}",
            self.strategy,
            self.nodes,
            self.topology,
            self.latency,
            if self.in_step { " in-step" } else { "" },
            self.loss,
            faults.map_or(String::new(), |(_, file)| format!("{file:?}")),
            self.origin,
            self.broadcasts,
            span(self.every),
            span(self.start),
            match self.until_everybody {
                true => "Everybody",
                false => "Quiet",
            },
            self.idle.map_or(String::new(), span),
            span(self.horizon),
            span(self.round),
        );
        // Named only where they are there, so that what is played without them stays as it is.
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

    /// Every condition by name, for programs and charts: spans in milliseconds, shares from 0 to 1,
    /// sizes in bytes. A strategy's parameter that is called like a condition says whose it is.
    #[must_use]
    pub fn by_name(&self) -> Vec<(String, String)> {
        let millis = |span: Duration| (span.as_nanos() as f64 / 1e6).to_string();
        let (strategy, settings) =
            registry::settings(&self.strategy).expect("the cell was checked");
        let origin = match self.origin {
            Origin::Node(node) => format!("n{}", node.0),
            Origin::Random => "random".to_owned(),
        };
        let either = |first: bool, words: [&str; 2]| words[usize::from(!first)].to_owned();
        let optional = |value: Option<String>| value.unwrap_or("inf".to_owned());
        let named = [
            ("strategy", strategy.to_owned()),
            ("nodes", self.nodes.to_string()),
            ("topology", self.topology.to_string()),
            ("latency-ms", millis(self.latency.mean)),
            ("latency-shape", self.latency.shape.name().to_owned()),
            ("clocks", either(self.in_step, ["in-step", "apart"])),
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
                either(self.until_everybody, ["everybody", "quiet"]),
            ),
            ("idle-ms", optional(self.idle.map(millis))),
            ("horizon-ms", millis(self.horizon)),
            ("round-ms", millis(self.round)),
        ];
        let own = settings.plain().map(|(name, value)| {
            match named.iter().any(|condition| condition.0 == name) {
                true => (format!("{strategy}.{name}"), value),
                false => (name, value),
            }
        });
        let own: Vec<(String, String)> = own.collect();
        let named = named.map(|(name, value)| (name.to_owned(), value));
        named.into_iter().chain(own).collect()
    }

    /// Whether each trial has a topology, immune nodes or faults of its own.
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

    /// How many messages may be on their way at once.
    fn underway(&self) -> u64 {
        let (nodes, rumors) = (u64::from(self.nodes), u64::from(self.broadcasts));
        let everything = nodes.saturating_mul(nodes).saturating_mul(rumors);
        everything.saturating_mul(TIMES).clamp(UNDERWAY, STORM)
    }

    /// What its trials are like, `closely` measured or not. `seed` is where a random topology
    /// and random faults come from.
    ///
    /// # Errors
    /// If the topology or the faults do not fit the cluster.
    pub fn conditions(&self, seed: Seed, closely: bool) -> Result<Conditions, CellError> {
        let broadcasts = (0..self.broadcasts).map(|number| Broadcast {
            at: self.start + self.every * number,
            origin: self.origin,
        });
        let neighbours = match &self.topology {
            CellTopology::Shape(Shape::Total) => None,
            CellTopology::File { neighbours, .. } => Some(neighbours.clone()),
            CellTopology::Shape(shape) => {
                let mut rng = seed.fork("topology");
                let topology = shape.build(self.nodes as usize, &mut rng)?;
                Some(Arc::new(Neighbourhoods::from(&topology)))
            }
        };
        let mut faults = match &self.faults {
            None => None,
            Some((_, file)) => {
                let roster = Roster {
                    nodes: names(self.nodes),
                    services: Vec::new(),
                    time_limit: self.horizon,
                };
                Some(faults::resolve(file, &roster, seed.child("faults"))?)
            }
        };
        let immune = self.draw_immune(neighbours.as_deref(), seed);
        if !immune.is_empty() {
            let plan = faults.get_or_insert_default();
            plan.schedule.faults.push(down_for_good(immune));
        }
        Ok(Conditions {
            neighbours,
            broadcasts: broadcasts.collect(),
            in_step: self.in_step,
            loss: self.loss,
            uplink: self.uplink,
            payload: self.payload,
            faults: faults.map(Arc::new),
            horizon: self.horizon,
            events: STORM,
            underway: self.underway(),
            until_everybody: self.until_everybody,
            idle: self.idle,
            closely: closely.then_some(self.round),
            ..Conditions::new(self.nodes, self.latency)
        })
    }

    /// The nodes that take no part: those with the most neighbours, then any; not the origin.
    fn draw_immune(&self, neighbours: Option<&Neighbourhoods>, seed: Seed) -> Vec<usize> {
        let count = |share: f64| (share * f64::from(self.nodes)).round() as usize;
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
        if let Some(neighbours) = neighbours.filter(|_| hubs > 0) {
            nodes.sort_by_key(|&node| std::cmp::Reverse(neighbours.of(node).len()));
            let others = hubs.min(nodes.len());
            nodes[others..].shuffle(&mut rng);
        }
        nodes.truncate(hubs + others);
        let mut immune: Vec<usize> = nodes.into_iter().map(Peer::index).collect();
        immune.sort_unstable();
        immune
    }

    /// What its figures are relative to.
    #[must_use]
    pub fn scale(&self) -> Scale {
        Scale {
            nodes: self.nodes,
            rumors: self.broadcasts,
            round: self.round.as_nanos() as u64,
        }
    }

    /// Checks that it can be played.
    ///
    /// # Errors
    /// If there is no such strategy, the topology or the faults do not fit, or it is too large.
    pub fn check(&self) -> Result<(), CellError> {
        let known = u64::from(self.nodes) * u64::from(self.broadcasts);
        if known > MOST_KNOWN {
            return Err(CellError::TooLarge(known));
        }
        if self.horizon > MAX_HORIZON {
            return Err(CellError::HorizonTooLong(self.horizon));
        }
        typed::nodes(&self.strategy, &self.conditions(Seed(0), false)?)?;
        Ok(())
    }
}

/// The reason why a cell cannot be run.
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
    /// The product of nodes and broadcasts would need too much memory.
    #[error(
        "`nodes` times `broadcasts` is {0}: expected at most {MOST_KNOWN}, to limit memory use"
    )]
    TooLarge(u64),
    /// The horizon is too long for times to be summed exactly.
    #[error("`horizon` is {}: expected at most {}h", exact_duration(*.0), MAX_HORIZON.as_secs() / 3600)]
    HorizonTooLong(Duration),
    /// The first trials all ended in a message storm.
    #[error(
        "`{strategy}` does not come to rest with {nodes} nodes: every trial ended in a message \
         storm; end trials sooner, with until = \"everybody\" or a horizon"
    )]
    Storm {
        /// The strategy and its parameters.
        strategy: String,
        /// The cluster size.
        nodes: u32,
    },
}
