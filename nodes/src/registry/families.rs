//! Registry entries for the gossip strategies.
//!
//! One line in the `strategies!` list makes a strategy available in specs, as a protocol node and
//! in `swelkie lab`, and states its use case.

use super::{ConfigError, NodeEntry, Settings, Visitor};
use crate::strategies::{
    WORKLOADS, anti_entropy, flood, hierarchy, lifetime, rumor, sample, shared_with, state, tree,
};
use crate::strategy::{Strategy, StrategyNode};

/// Returns the registry entry of the strategy `S`.
const fn entry<S: Strategy + 'static>(use_case: &'static str) -> NodeEntry {
    let info = S::INFO;
    NodeEntry {
        name: info.name,
        summary: info.summary,
        workloads: WORKLOADS,
        parameters: info.parameters,
        guarantees: info.guarantees,
        hidden: false,
        family: Some(info.family),
        use_case: Some(use_case),
        process_only: false,
        causes_storm: S::CAUSES_STORM,
        construct: |settings| Ok(Box::new(StrategyNode::<S>::new(S::configure(settings)?))),
    }
}

macro_rules! strategies {
    ($($strategy:ty => $use_case:literal,)*) => {
        /// The strategies, grouped by family.
        pub(super) static STRATEGIES: &[NodeEntry] = &[$(entry::<$strategy>($use_case),)*];

        /// Calls `visitor` with the strategy called `name`, or returns `None` if there is none.
        pub(super) fn visit<V: Visitor>(
            name: &str,
            settings: &Settings,
            visitor: V,
        ) -> Option<Result<V::Output, ConfigError>> {
            $(
                if name == <$strategy>::INFO.name {
                    let config = <$strategy>::configure(settings);
                    return Some(config.map(|config| visitor.visit::<$strategy>(config)));
                }
            )*
            None
        }
    };
}

strategies! {
    anti_entropy::AntiEntropy<anti_entropy::FullSet> => "a simple fault-tolerant baseline for small sets",
    anti_entropy::AntiEntropy<anti_entropy::SetHash> => "sets that are usually in sync",
    anti_entropy::AntiEntropy<anti_entropy::Bloom> => "large sets whose updates must spread quickly",
    anti_entropy::AntiEntropy<anti_entropy::Merkle> => "large sets with few differences",
    anti_entropy::AntiEntropy<anti_entropy::Scuttlebutt> => "low message and byte counts without a hub",
    flood::Flood => "a first implementation",
    flood::Forever => "demonstrating a message storm",
    flood::OwnFile => "inspecting each node's values on disk",
    flood::Retry => "the simplest fault-tolerant node",
    flood::GSet => "the lowest latency, at any message cost",
    sample::Sample => "measuring the required fanout (swelkie lab)",
    sample::SampleRounds => "high update rates, if some loss is acceptable",
    sample::Gossip => "radio networks, where few nodes need to forward",
    sample::RandomViews => "large lossless clusters, at 3 messages per node",
    rumor::Monger => "reaching most of a large cluster cheaply",
    hierarchy::Leader => "values with priorities or limited audiences",
    lifetime::Expiring => "values that become obsolete",
    lifetime::Strangers => "distant groups that rarely communicate",
    shared_with::SharedWith => "tracking which peers have each value",
    state::HopLimit => "values that only nearby nodes need",
    state::Visited => "nodes that keep no per-peer state",
    tree::Hub => "the fewest messages, as long as the hub is up",
    tree::HubAcked => "the fewest messages with fault tolerance",
    tree::Plumtree => "large clusters with churn",
}
