//! What a trial is like, apart from the strategy: the cluster, the network, the news.

use std::sync::Arc;
use std::time::Duration;

use swelkie_network::faults::{Action, Fault, Plan, ProcessFault};
use swelkie_network::{Latency, LinkFault};
use swelkie_protocol::Peer;

use super::Neighbourhoods;

/// What every trial of an experiment's cell has in common.
#[derive(Clone, Debug)]
pub struct Conditions {
    /// How many nodes the cluster has; at least one.
    pub nodes: u32,
    /// Who is whose neighbour; none: everybody is everybody's.
    pub neighbours: Option<Arc<Neighbourhoods>>,
    /// What is broadcast; rumor i is the i-th of these. In the order of `at`.
    pub broadcasts: Vec<Broadcast>,
    /// How long a message takes.
    pub latency: Latency,
    /// Whether all nodes begin their rounds together; otherwise each has a phase of its own.
    pub in_step: bool,
    /// The probability that a message is lost, each on its own.
    pub loss: f64,
    /// Bytes per second at which a node's messages leave, one after the other; none: at once.
    pub uplink: Option<f64>,
    /// Bytes that each rumor adds to the messages that carry it.
    pub payload: u32,
    /// What goes wrong beside that; time zero is the start of the trial.
    pub faults: Option<Arc<Plan>>,
    /// What is due later does not happen.
    pub horizon: Duration,
    /// More messages sent, or timers fired, are a storm, which ends a trial.
    pub events: u64,
    /// So are more messages on their way at once.
    pub underway: u64,
    /// Ends a trial as soon as everybody knows every rumor: for strategies that never rest.
    pub until_everybody: bool,
    /// Ends it once no message carried a rumor for so long: for strategies that poll for ever.
    pub idle: Option<Duration>,
    /// Also measures what costs more: hops, the sizes of messages as JSON, and the most messages
    /// that a node receives in any stretch of this length, counted from the start of the trial.
    pub closely: Option<Duration>,
}

impl Conditions {
    /// One rumor from node 0 at time 0 in a complete cluster without loss or faults.
    #[must_use]
    pub fn new(nodes: u32, latency: Latency) -> Conditions {
        Conditions {
            nodes,
            neighbours: None,
            broadcasts: vec![Broadcast::default()],
            latency,
            in_step: false,
            loss: 0.0,
            uplink: None,
            payload: 0,
            faults: None,
            horizon: Duration::from_secs(3600),
            events: 1_000_000_000,
            underway: 1_000_000_000,
            until_everybody: false,
            idle: None,
            closely: None,
        }
    }
}

impl Conditions {
    /// Whether the sizes of messages matter: somebody asks for them, or they take time.
    pub(super) fn sizes(&self) -> bool {
        let limits = |links: &LinkFault| matches!(links, LinkFault::Bandwidth(_));
        let limited = self.faults.as_ref().is_some_and(|plan| {
            let begun = plan.schedule.faults.iter().map(|fault| &fault.action);
            let mut begun = begun.filter_map(|action| match action {
                Action::Link { fault, .. } => Some(fault),
                Action::Process { .. } => None,
            });
            begun.any(limits) || plan.network.standing.iter().any(|one| limits(&one.fault))
        });
        self.closely.is_some() || self.uplink.is_some() || limited
    }

    /// Whether a fault stops its nodes and does not start them again before the horizon: then
    /// they are not among the "everybody" that is to be reached.
    pub(super) fn stops_for_good(&self, fault: &Fault) -> bool {
        let forever = match fault.action {
            Action::Process { fault, forever, .. } if fault != ProcessFault::Restart => forever,
            _ => return false,
        };
        let ends = fault.lasts.map(|lasts| fault.at + lasts);
        forever || ends.is_none_or(|end| end > self.horizon)
    }
}

/// A client gives a node a rumor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Broadcast {
    /// When, since the start of the trial.
    pub at: Duration,
    /// To which node.
    pub origin: Origin,
}

/// Where a rumor starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// At this node.
    Node(Peer),
    /// At any node that is among everybody, drawn anew in each trial.
    Random,
}

impl Default for Origin {
    fn default() -> Self {
        Origin::Node(Peer(0))
    }
}
