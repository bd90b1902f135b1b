//! The timeouts of a run. They scale with the network latency, so that a correct node is not
//! blamed for a slow network.

use std::time::Duration;

use swelkie_engine::Recovery;
use swelkie_faults::NetworkPlan;
use swelkie_network::{Latency, LatencyShape, LinkFault};
use swelkie_protocol::units::exact_duration;
use swelkie_workloads::Workload;
use swelkie_workloads::topology::Topology;

use crate::options::{Options, UsageError};

/// The number of sequential messages that every timeout allows for, because a node may have to
/// contact other nodes before it replies.
const SEQUENTIAL_MESSAGES: u32 = 10;

/// The effective timeouts of a run.
pub(crate) struct Timeouts {
    /// The timeout for `init` and `topology`.
    pub init: Duration,
    /// The timeout for client requests.
    pub rpc: Duration,
    /// The recovery phase, with its timeout adjusted to the network.
    pub recovery: Recovery,
    /// A warning if `--rpc-timeout` leaves a node no time to contact another node.
    pub warning: Option<String>,
}

impl Timeouts {
    /// Computes the timeouts from the options, raising them if the network is slow.
    ///
    /// # Errors
    /// Returns an error if clients would time out before any reply can arrive.
    pub(crate) fn new(
        options: &Options,
        workload: &dyn Workload,
        network: &NetworkPlan,
        topology: Option<&Topology>,
    ) -> Result<Timeouts, UsageError> {
        let client = network.client_latency.unwrap_or(Latency::ZERO);
        if let Some(rpc) = options.rpc_timeout {
            check_rpc_timeout(rpc, client)?;
        }
        let permanent = network
            .permanent
            .iter()
            .map(|permanent| match permanent.fault {
                LinkFault::Latency(latency) | LinkFault::Delay(latency) => latency.mean,
                LinkFault::Reorder { delay, .. } => delay.mean,
                _ => Duration::ZERO,
            });
        let link = network.latency.unwrap_or(Latency::ZERO).mean;
        let link = link.saturating_add(permanent.max().unwrap_or_default());
        let client_and_link = link.saturating_add(client.mean);
        let mut recovery = options.recovery;
        // The diameter of the graph is at most twice the eccentricity of the first node.
        let hops = topology.map_or(0, |topology| 2 * topology.eccentricity() as u32);
        let traversal = link.saturating_mul(hops.max(SEQUENTIAL_MESSAGES));
        recovery.timeout = recovery.timeout.max(traversal);
        let forwarded_round_trip = client_and_link.saturating_mul(2);
        let short_timeout = options
            .rpc_timeout
            .filter(|&rpc| !link.is_zero() && rpc <= forwarded_round_trip);
        Ok(Timeouts {
            warning: short_timeout.map(|rpc| {
                format!(
                    "--rpc-timeout {} is too short for a node that contacts another node or a service before it replies, which takes {} on this network; raise --rpc-timeout above that, or omit it",
                    exact_duration(rpc),
                    exact_duration(forwarded_round_trip),
                )
            }),
            init: options.init_timeout.max(link.saturating_mul(SEQUENTIAL_MESSAGES)),
            rpc: options
                .rpc_timeout
                .unwrap_or(workload.default_timeout().max(client_and_link.saturating_mul(SEQUENTIAL_MESSAGES))),
            recovery,
        })
    }
}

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
