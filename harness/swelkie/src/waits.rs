//! How long the harness waits for nodes. No wait is shorter than what the network takes:
//! a correct node would be blamed for it.

use std::time::Duration;

use swelkie_engine::Recovery;
use swelkie_network::faults::NetworkPlan;
use swelkie_network::{Latency, LatencyShape, LinkFault};
use swelkie_protocol::units::exact_duration;
use swelkie_workloads::Workload;
use swelkie_workloads::topology::Topology;

use crate::options::{Options, UsageError};

/// Every wait has time for so many messages one after the other: a node may have to ask
/// others before it answers.
const MESSAGES: u32 = 10;

/// The waits of a run.
pub(crate) struct Waits {
    /// For the answers to `init` and `topology`.
    pub init: Duration,
    /// For the answer to an operation.
    pub reply: Duration,
    /// For the nodes to agree.
    pub recovery: Recovery,
    /// What the user should know of a wait that was asked for.
    pub warning: Option<String>,
}

impl Waits {
    /// What was asked for, or more if the network is slow.
    ///
    /// # Errors
    /// If clients were to give up before any reply could reach them.
    pub fn of(
        options: &Options,
        workload: &dyn Workload,
        network: &NetworkPlan,
        topology: Option<&Topology>,
    ) -> Result<Waits, UsageError> {
        let client = network.client_latency.unwrap_or(Latency::ZERO);
        if let Some(reply) = options.rpc_timeout {
            check_reply(reply, client)?;
        }
        let standing = network
            .standing
            .iter()
            .map(|standing| match standing.fault {
                LinkFault::Latency(latency) | LinkFault::Delay(latency) => latency.mean,
                LinkFault::Reorder { delay, .. } => delay.mean,
                _ => Duration::ZERO,
            });
        let link = network.latency.unwrap_or(Latency::ZERO).mean;
        let link = link.saturating_add(standing.max().unwrap_or_default());
        let both = link.saturating_add(client.mean);
        let mut recovery = options.recovery;
        // From any node to any other it is twice as far as from the first at most.
        let hops = topology.map_or(0, |topology| 2 * topology.reach() as u32);
        let across = link.saturating_mul(hops.max(MESSAGES));
        recovery.bound = recovery.bound.max(across);
        let asks_others = both.saturating_mul(2);
        let hasty = options
            .rpc_timeout
            .filter(|&reply| !link.is_zero() && reply <= asks_others);
        Ok(Waits {
            warning: hasty.map(|reply| {
                format!(
                    "--rpc-timeout {}: a node that asks another, or a service, before it answers takes {} in this network, and its clients give up before; expected more than that, or no --rpc-timeout",
                    exact_duration(reply),
                    exact_duration(asks_others),
                )
            }),
            init: options.init_timeout.max(link.saturating_mul(MESSAGES)),
            reply: options
                .rpc_timeout
                .unwrap_or(workload.patience().max(both.saturating_mul(MESSAGES))),
            recovery,
        })
    }
}

fn check_reply(reply: Duration, client: Latency) -> Result<(), UsageError> {
    let both_ways = client.mean.saturating_mul(2);
    if client.shape != LatencyShape::Constant || both_ways < reply {
        return Ok(());
    }
    Err(UsageError(format!(
        "--rpc-timeout {}: no reply could come in time, since with a client latency of {client} a request and its reply take {}; expected more than that, or no --rpc-timeout",
        exact_duration(reply),
        exact_duration(both_ways),
    )))
}
