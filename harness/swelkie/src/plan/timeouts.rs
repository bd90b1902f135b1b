//! The timeouts of a run. They scale with the network latency, so that a correct node is not
//! blamed for a slow network.

use std::time::Duration;

use swelkie_engine::Recovery;
use swelkie_faults::NetworkPlan;
use swelkie_network::{Latency, LatencyShape, LinkFault};
use swelkie_protocol::units::exact_duration;
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::Workload;
use swelkie_workloads::topology::Topology;

/// Timeouts are raised, if necessary, to the time that this many messages take one after another. A
/// node may have to contact other nodes before it replies. An explicit `--rpc-timeout` is never
/// raised.
const SEQUENTIAL_MESSAGES: u32 = 10;

/// The effective timeouts of a run.
pub(super) struct Timeouts {
    /// The timeout for `init` and `topology`.
    pub init: Duration,
    /// The timeout for client requests.
    pub rpc: Duration,
    /// The recovery phase, with its timeout adjusted to the network.
    pub recovery: Recovery,
    /// A warning if `--rpc-timeout` leaves a node no time to contact another node.
    pub warning: Option<Warning>,
}

impl Timeouts {
    /// Computes the timeouts from the options, raising them if the network is slow.
    ///
    /// # Errors
    /// Returns an error if clients would time out before any reply can arrive.
    pub(super) fn new(
        spec: &RunSpec,
        workload: &dyn Workload,
        network: &NetworkPlan,
        topology: Option<&Topology>,
    ) -> Result<Timeouts, UsageError> {
        let client_latency = network.client_latency.unwrap_or(Latency::ZERO);
        let link_latency = slowest_link(network);

        let slowest_init = link_latency.saturating_mul(SEQUENTIAL_MESSAGES);
        let init = spec.init_timeout().max(slowest_init);

        // Raise only the default timeout for requests. An explicit `--rpc-timeout` is checked, and
        // used as given.
        let slowest_request = link_latency
            .saturating_add(client_latency.mean)
            .saturating_mul(SEQUENTIAL_MESSAGES);
        let mut rpc = workload.properties().default_timeout.max(slowest_request);
        let mut warning = None;
        if let Some(explicit) = spec.rpc_timeout {
            check_rpc_timeout(explicit, client_latency)?;
            warning = forwarding_warning(explicit, client_latency.mean, link_latency);
            rpc = explicit;
        }

        let mut recovery = spec.recovery();
        recovery.timeout = recovery.timeout.max(traversal_time(topology, link_latency));

        Ok(Timeouts {
            init,
            rpc,
            recovery,
            warning,
        })
    }
}

/// Returns the time to allow for a value to reach every node, if each hop takes `link_latency`.
fn traversal_time(topology: Option<&Topology>, link_latency: Duration) -> Duration {
    // Allow for twice the eccentricity of the first node, which is its distance from the farthest
    // node. No two nodes are farther apart than that.
    let hops = topology.map_or(0, |topology| 2 * topology.eccentricity() as u32);
    link_latency.saturating_mul(hops.max(SEQUENTIAL_MESSAGES))
}

/// Returns an upper bound on the mean latency between two nodes, without scheduled faults.
fn slowest_link(network: &NetworkPlan) -> Duration {
    let delays = network
        .permanent
        .iter()
        .map(|permanent| match permanent.fault {
            LinkFault::Latency(latency) | LinkFault::Delay(latency) => latency.mean,
            LinkFault::Reorder { delay, .. } => delay.mean,
            _ => Duration::ZERO,
        });
    let base = network.latency.unwrap_or(Latency::ZERO).mean;
    base.saturating_add(delays.max().unwrap_or_default())
}

/// Rejects a timeout that every request would exceed. With a random latency, some replies may still
/// arrive in time, so only a constant latency is rejected.
fn check_rpc_timeout(rpc: Duration, client: Latency) -> Result<(), UsageError> {
    let round_trip = client.mean.saturating_mul(2);
    if client.shape != LatencyShape::Constant || round_trip < rpc {
        return Ok(());
    }
    Err(UsageError::RpcTimeoutTooShort {
        timeout: rpc,
        latency: client,
    })
}

/// Returns a warning if a request that a node forwards over a `link` cannot be answered in time.
fn forwarding_warning(rpc: Duration, client: Duration, link: Duration) -> Option<Warning> {
    let round_trip = link.saturating_add(client).saturating_mul(2);
    if link.is_zero() || rpc > round_trip {
        return None;
    }
    let text = format!(
        "--rpc-timeout {} is too short for a node that contacts another node or a service before \
         it replies, which takes {} on this network; raise --rpc-timeout above that, or omit it",
        exact_duration(rpc),
        exact_duration(round_trip),
    );
    Some(Warning::new(WarningKind::Option, text).about(swelkie_spec::Key::RpcTimeout.name()))
}
