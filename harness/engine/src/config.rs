//! The fully resolved configuration of a run.
//!
//! Once the nodes have started, a run has these phases. The *main phase* invokes operations and
//! injects faults. The optional *majority phase* checks that the cluster works without a minority
//! of its nodes. Then all faults end, which is the *final heal*. The *recovery phase* lets the
//! nodes catch up and takes the final reads. Last, the *progress phase* retries some requests until
//! the cluster serves them again.

use std::fmt;
use std::time::Duration;

use swelkie_faults::Schedule;
use swelkie_network::{Latency, LinkFault, Links};
use swelkie_protocol::{NodeId, Seed};
use swelkie_workloads::Workload;
use swelkie_workloads::topology::Topology;

use crate::services::Service;

/// The configuration of an [`Engine`](crate::Engine).
pub struct Config {
    /// The nodes under test. At least one member must be a *frontend*, which is a node that clients
    /// send requests to.
    pub nodes: Vec<NodeConfig>,
    /// The workload, which generates operations and interprets replies.
    pub workload: Box<dyn Workload>,
    /// The neighbors that the `topology` request assigns, for workloads that send one.
    pub topology: Option<Topology>,
    /// The services that nodes can send requests to.
    pub services: Vec<Box<dyn Service>>,
    /// The seed from which all random streams are derived.
    pub seed: Seed,
    /// `true` if the run is in virtual time, where the progress phase can afford to wait much
    /// longer for the cluster to work again.
    pub simulated: bool,
    /// The length of the main phase, during which operations are generated.
    pub time_limit: Duration,
    /// The rate at which operations are invoked.
    pub rate: Rate,
    /// Number of client slots. The slots are assigned to the frontends in turn.
    pub concurrency: usize,
    /// `true` if each slot is a client program, which chooses its own requests and nodes.
    pub client_programs: bool,
    /// The timeout for each node's replies to `init` (counted from its own start) and `topology`.
    pub init_timeout: Duration,
    /// The timeout for a reply to a client request.
    pub rpc_timeout: Duration,
    /// The settings for the recovery phase, which precedes the check.
    pub recovery: Recovery,
    /// The time for which final reads must stay correct before recovery ends. Capped by
    /// [`Recovery::timeout`].
    pub agreement: Duration,
    /// The behavior of the network in the absence of faults.
    pub network: NetworkConfig,
    /// The fault schedule, which may also list the operations that the clients invoke. An operation
    /// that the workload cannot [adopt](Workload::adopt) is skipped, so the caller should validate
    /// the list first.
    pub schedule: Schedule,
    /// The options that are passed through from the command line.
    pub options: EngineOptions,
    /// The journal settings.
    pub journal: JournalConfig,
}

impl Config {
    /// Returns the ids of the nodes.
    #[must_use]
    pub fn node_names(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// Returns how long the progress phase waits for a request to succeed. In a simulation, the
    /// phase extends this time if the network is slow or a clock has stepped.
    pub(crate) fn progress_timeout(&self) -> Duration {
        /// A simulation waits for this many recovery timeouts, in case the cluster is only slow.
        const RECOVERY_TIMEOUTS: u32 = 10;
        /// The time beyond which that factor does not extend the wait. A long recovery timeout
        /// allows for slow nodes already: in a regression test, the hunt has multiplied it.
        const MAX_EXTENDED: Duration = Duration::from_secs(300);

        let recovery = self.recovery.timeout;
        if !self.simulated {
            return recovery;
        }
        // Wait for at least twice the time limit, because a node with exponential backoff can pause
        // for about as long as the faults have lasted.
        let longest_backoff = self.time_limit.saturating_mul(2);
        let extended = recovery.saturating_mul(RECOVERY_TIMEOUTS).min(MAX_EXTENDED);
        recovery.max(extended).max(longest_backoff)
    }
}

/// Options that are passed from the command line to the engine unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EngineOptions {
    /// The maximum number of operations, all of which are kept in memory. Reaching it ends the main
    /// phase early.
    pub max_operations: usize,
    /// The number of [events](crate::EventCount) after which the run is cut short.
    pub max_events: Option<u64>,
    /// An upper limit on how long the progress phase of a simulation retries its requests without a
    /// success, and on how long it applies a steady load without one.
    ///
    /// If this limit ends a wait, the cluster might still have recovered later, so a run without
    /// the limit must confirm the failure. See
    /// [`FinishedRun::was_shortened`](crate::FinishedRun::was_shortened).
    pub max_progress_wait: Duration,
    /// How long a run that should [end at a violation](Self::ends_at_violation) keeps waiting for a
    /// write that seems lost, counted from the start of recovery.
    ///
    /// If this limit ends the wait, a run without the limit must confirm the loss.
    pub max_loss_wait: Duration,
    /// `true` to stop invoking operations if a violation of safety is found early in the main
    /// phase. Safety is checked again before the majority phase, where a violation ends the run,
    /// and before the progress phase, which is skipped after a violation.
    pub stops_early: bool,
    /// `true` to end a run that has violated safety, instead of waiting for its nodes to recover.
    /// Searches set this, because they need only one reason for which a run has failed.
    pub ends_at_violation: bool,
    /// `true` to send most requests to the nodes that did not refuse their last one.
    pub sticky_clients: bool,
    /// `true` to reproduce Maelstrom's timing, in which the nodes start in no order, the clients take
    /// turns, and each recipient takes one message at a time.
    pub maelstrom_timing: bool,
    /// `true` to empty a node's data directory when it restarts.
    pub wipe: bool,
    /// The maximum number of copies of one message in flight from one node to another. Exceeding it
    /// ends the run as a [message storm](crate::storm). Applies to workloads that propagate values.
    pub storm_limit: u64,
    /// The maximum number of processes that have been spawned but have not yet replied to `init`.
    pub spawn_limit: usize,
    /// `true` to require progress of a majority of the nodes before the final heal.
    pub majority_phase: bool,
    /// The number of spares, which are nodes that are not members of the cluster at the start. The
    /// spares are the last nodes. At least one node must be a member.
    pub spares: usize,
    /// `true` to start a node again when it exits by itself, as a service manager does.
    pub restart: bool,
}

/// The configuration of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeConfig {
    /// The node's id.
    pub name: NodeId,
    /// The way in which messages reach the node.
    pub interface: Interface,
    /// `true` if clients send their requests to this node, including final reads and probes.
    pub is_frontend: bool,
    /// The names of the node's roles.
    pub roles: Vec<String>,
}

/// Configures a frontend that speaks the protocol itself.
impl From<NodeId> for NodeConfig {
    fn from(name: NodeId) -> NodeConfig {
        NodeConfig {
            name,
            interface: Interface::Stdio,
            is_frontend: true,
            roles: Vec::new(),
        }
    }
}

/// The way in which messages reach a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interface {
    /// The node speaks the protocol.
    Stdio,
    /// The node is a server, for which an adapter on another host speaks the protocol.
    Adapter,
    /// The node is a server without an adapter, and receives no messages.
    None,
}

impl Default for EngineOptions {
    fn default() -> EngineOptions {
        EngineOptions {
            max_operations: 10_000_000,
            max_events: None,
            max_progress_wait: Duration::MAX,
            max_loss_wait: Duration::MAX,
            stops_early: false,
            ends_at_violation: false,
            sticky_clients: false,
            maelstrom_timing: false,
            wipe: false,
            storm_limit: crate::storm::DEFAULT_LIMIT,
            spawn_limit: 32,
            majority_phase: false,
            spares: 0,
            restart: false,
        }
    }
}

/// The rate at which operations are invoked, summed over all clients.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rate {
    /// A mean number of operations per second. The intervals between operations are uniformly
    /// distributed between 0 and `2 / rate`. If a timer fires slightly late, the next intervals are
    /// shortened to keep the rate. With a rate of zero, only the final reads are performed.
    PerSecond(f64),
    /// An operation is invoked as soon as a client is free.
    Max,
}

#[doc(hidden)]
impl Rate {
    /// Returns the longest time between two invocations, provided that a client is free.
    #[must_use]
    pub fn max_interval(self) -> Duration {
        self.interval(1.0)
    }

    /// Maps a `uniform` sample from 0 to 1 to an interval between 0 and `2 / rate` seconds.
    pub(crate) fn interval(self, uniform: f64) -> Duration {
        match self {
            // Without a minimum of 1 ns, virtual time would never advance.
            Rate::PerSecond(rate) => {
                Duration::from_secs_f64((2.0 * uniform / rate).clamp(1e-9, 1e9))
            }
            Rate::Max => Duration::ZERO,
        }
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Rate::PerSecond(rate) => write!(f, "{rate}"),
            Rate::Max => f.write_str("max"),
        }
    }
}

/// Settings for the recovery phase. Recovery ends once repeated reads of every node have satisfied
/// the workload for [`Config::agreement`], or when it times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The time for which nodes that have not caught up are left alone.
    pub timeout: Duration,
    /// The way in which the clients read.
    pub kind: RecoveryKind,
}

/// The way in which the clients read while the nodes have not caught up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryKind {
    /// They read for a short time, and then leave the nodes alone.
    Default,
    /// They read often for up to the whole timeout, and only then leave the nodes alone.
    Frequent,
    /// They wait for the whole timeout and then read once, as Maelstrom does.
    Fixed,
}

impl Recovery {
    /// Returns `true` if the kind is [`RecoveryKind::Fixed`].
    #[must_use]
    pub fn is_fixed(self) -> bool {
        self.kind == RecoveryKind::Fixed
    }
}

/// The behavior of the network in the absence of scheduled faults.
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkConfig {
    /// Latency of links without a client at either end.
    pub latency: Latency,
    /// Latency of links with a client at either end.
    pub client_latency: Latency,
    /// `true` if each link delivers in order and at most once.
    pub fifo: bool,
    /// Link faults that last for the whole run, such as base loss and per-link overrides.
    pub permanent_faults: Vec<(Links, LinkFault)>,
}

impl NetworkConfig {
    /// Returns an upper bound on the mean latency of any link between nodes.
    pub(crate) fn mean_latency(&self) -> Duration {
        let extra = self.permanent_faults.iter().map(|(_, fault)| match fault {
            LinkFault::Latency(latency) | LinkFault::Delay(latency) => latency.mean,
            LinkFault::Reorder { delay, .. } => delay.mean,
            LinkFault::Partition
            | LinkFault::Hold
            | LinkFault::Loss(_)
            | LinkFault::Duplicate(_)
            | LinkFault::Bandwidth(_)
            | LinkFault::Reset => Duration::ZERO,
        });
        let largest_extra = extra.max().unwrap_or_default();
        self.latency.mean.saturating_add(largest_extra)
    }
}

/// Settings for the [`Journal`](crate::Journal).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalConfig {
    /// Record every send, delivery and drop.
    pub messages: bool,
    /// Record the starts, exits and log lines of processes, and the order of all records.
    pub events: bool,
    /// The size limit of each file, in bytes. Beyond it, the message log omits bodies, the history
    /// omits read results, and the event log omits log lines.
    pub body_limit: u64,
    /// The bytes that replies to clients may take in the message log. Beyond that, a large reply
    /// loses its body, because the history has its result too.
    pub reply_limit: u64,
}
