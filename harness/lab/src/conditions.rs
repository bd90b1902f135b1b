//! The setup of a trial apart from the strategy: cluster, network and broadcasts.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use swelkie_faults::{Action, Fault, Plan};
use swelkie_network::{Latency, LinkFault};
use swelkie_protocol::Peer;

use super::Adjacency;

/// The setup of a trial apart from the strategy.
#[derive(Clone, Debug)]
pub struct Conditions {
    /// The number of nodes. At least 1.
    pub nodes: u32,
    /// The neighbor graph. `None` is the complete graph.
    pub neighbors: Option<Arc<Adjacency>>,
    /// The broadcasts, sorted by time. Broadcast `i` starts rumor `i`, a value that must reach all
    /// nodes.
    pub broadcasts: Vec<Broadcast>,
    /// The message latency.
    pub latency: Latency,
    /// `true` if all nodes start their rounds together. Otherwise each has a random phase.
    pub synchronized: bool,
    /// The probability that a message is lost. Losses are independent.
    pub loss: f64,
    /// The outgoing bandwidth of each node in bytes per second. `None` is unlimited.
    pub uplink: Option<f64>,
    /// The number of bytes that each rumor adds to a message.
    pub payload: u32,
    /// Additional faults. Time zero is the start of the trial.
    pub faults: Option<Arc<Plan>>,
    /// The time limit. Events that are due later do not run.
    pub horizon: Duration,
    /// The limit on messages sent and on timers fired. A trial that exceeds it is stopped, and
    /// counts as a *message storm*.
    pub max_events: u64,
    /// The limit on messages in flight. Exceeding it is a message storm.
    pub max_in_flight: u64,
    /// Ends the trial once all nodes have all rumors.
    pub until_reached_all: bool,
    /// `true` if the nodes never quiesce. The trial then ends once all nodes have all rumors, and no
    /// fault remains that could make a node lose one.
    pub is_endless: bool,
    /// Ends the trial after this long without rumor traffic. Needed for strategies that poll.
    /// Silence counts only after the last broadcast, and after the faults that end in time.
    pub idle: Option<Duration>,
    /// The window over which peak load is measured. Windows are aligned to the start of the trial.
    ///
    /// Setting this also enables the other expensive measurements: hops and JSON message sizes.
    pub load_window: Option<Duration>,
}

impl Conditions {
    /// Creates a fault-free complete graph in which node 0 broadcasts one rumor at time zero.
    #[must_use]
    pub fn new(nodes: u32, latency: Latency) -> Conditions {
        Conditions {
            nodes,
            neighbors: None,
            broadcasts: vec![Broadcast::default()],
            latency,
            synchronized: false,
            loss: 0.0,
            uplink: None,
            payload: 0,
            faults: None,
            horizon: Duration::from_secs(3600),
            max_events: 1_000_000_000,
            max_in_flight: 1_000_000_000,
            until_reached_all: false,
            is_endless: false,
            idle: None,
            load_window: None,
        }
    }

    /// Panics if the fields contradict each other or their documentation.
    pub(super) fn assert_consistent(&self) {
        assert!(self.nodes > 0, "a cluster needs at least one node");
        assert!(
            self.broadcasts.is_sorted_by_key(|broadcast| broadcast.at),
            "broadcasts must be sorted by time"
        );

        for broadcast in &self.broadcasts {
            if let Origin::Node(node) = broadcast.origin {
                assert!(
                    node.0 < self.nodes,
                    "the origin of a broadcast does not exist"
                );
            }
        }

        if let Some(neighbors) = &self.neighbors {
            assert_eq!(
                neighbors.nodes(),
                self.nodes,
                "the graph does not match the cluster size"
            );
        }
    }

    /// Returns `true` if message sizes are needed, for metrics or for a bandwidth limit.
    pub(super) fn needs_sizes(&self) -> bool {
        self.load_window.is_some()
            || self.uplink.is_some()
            || self.faults.as_deref().is_some_and(limits_bandwidth)
    }

    /// Returns `true` if `fault` keeps its nodes down or paused past the horizon, which removes
    /// them from the [audience](crate::Trial::audience).
    pub(super) fn stops_permanently(&self, fault: &Fault) -> bool {
        matches!(fault.action, Action::Process { .. }) && self.end_of(fault).is_none()
    }

    /// Returns the time at which `fault` ends, or `None` if it lasts beyond the horizon.
    fn end_of(&self, fault: &Fault) -> Option<Duration> {
        let end = match fault.duration {
            Some(duration) => fault.at + duration,
            None if fault.scope.action.is_instantaneous() => fault.at,
            None => return None,
        };
        (end <= self.horizon).then_some(end)
    }

    /// Returns the time from which the trial only waits for the nodes to catch up: that of the last
    /// broadcast, or the last end of a fault if that is later.
    pub(super) fn wait_start(&self) -> Duration {
        let faults = self.faults.iter().flat_map(|plan| &plan.schedule.faults);
        let ends = faults.filter_map(|fault| self.end_of(fault));
        let broadcasts = self.broadcasts.iter().map(|broadcast| broadcast.at);
        ends.chain(broadcasts).max().unwrap_or_default()
    }
}

/// Returns `true` if a scheduled or permanent fault of `plan` limits the bandwidth of a link.
fn limits_bandwidth(plan: &Plan) -> bool {
    let scheduled = plan
        .schedule
        .faults
        .iter()
        .filter_map(|fault| match &fault.action {
            Action::Link { fault, .. } => Some(fault),
            Action::Process { .. } | Action::Operator { .. } => None,
        });
    let permanent = plan
        .network
        .permanent
        .iter()
        .map(|permanent| &permanent.fault);
    scheduled
        .chain(permanent)
        .any(|fault| matches!(fault, LinkFault::Bandwidth(_)))
}

/// A client request that starts a rumor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Broadcast {
    /// The time since the start of the trial.
    pub at: Duration,
    /// The node that receives the request.
    pub origin: Origin,
}

/// The node at which a rumor starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A fixed node.
    Node(Peer),
    /// A node chosen at random for each broadcast, from those that no fault has stopped
    /// permanently.
    Random,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Origin::Node(node) => write!(f, "n{}", node.0),
            Origin::Random => f.write_str("random"),
        }
    }
}

impl Default for Origin {
    fn default() -> Self {
        Origin::Node(Peer(0))
    }
}
