//! Registry entries for the built-in gossip strategies.

use super::NodeEntry;
use crate::strategies::{
    anti_entropy, flood, hierarchy, lifetime, rumor, sample, shared_with, state, tree,
};
use crate::strategy::Strategy;

/// The name of the strategy whose parameters define a hierarchy.
pub(super) const LEADER: &str = "leader";

/// Returns the entry of a built-in strategy `S` that treats all priorities alike. `family` and
/// `use_case` appear in listings.
const fn entry<S: Strategy + 'static>(
    name: &'static str,
    family: &'static str,
    use_case: &'static str,
) -> NodeEntry {
    NodeEntry {
        family: Some(family),
        use_case: Some(use_case),
        ignores_priorities: true,
        ..NodeEntry::strategy::<S>(name)
    }
}

/// The strategies, grouped by family.
pub(super) static STRATEGIES: &[NodeEntry] = &[
    entry::<anti_entropy::AntiEntropy<anti_entropy::FullSet>>(
        "full-set",
        "anti-entropy",
        "a simple fault-tolerant baseline for small sets",
    ),
    entry::<anti_entropy::AntiEntropy<anti_entropy::SetHash>>(
        "set-hash",
        "anti-entropy",
        "sets that are usually in sync",
    ),
    entry::<anti_entropy::AntiEntropy<anti_entropy::Bloom>>(
        "bloom",
        "anti-entropy",
        "large sets whose updates must spread quickly",
    ),
    entry::<anti_entropy::AntiEntropy<anti_entropy::Merkle>>(
        "merkle",
        "anti-entropy",
        "large sets with few differences",
    ),
    entry::<anti_entropy::AntiEntropy<anti_entropy::Scuttlebutt>>(
        "scuttlebutt",
        "anti-entropy",
        "low message and byte counts without a hub",
    ),
    entry::<flood::Flood>("flood", "flood", "a first implementation"),
    entry::<flood::Forever>("flood-forever", "flood", "demonstrating a message storm"),
    entry::<flood::OwnFile>("own-file", "flood", "inspecting each node's values on disk"),
    entry::<flood::Retry>("flood-retry", "flood", "the simplest fault-tolerant node"),
    entry::<flood::GSet>("g-set", "flood", "the lowest latency, at any message cost"),
    entry::<sample::Sample>(
        "sample",
        "sample",
        "measuring the required fanout (swelkie lab)",
    ),
    entry::<sample::SampleRounds>(
        "sample-rounds",
        "sample",
        "high update rates, if some loss is acceptable",
    ),
    entry::<sample::Gossip>(
        "gossip",
        "sample",
        "radio networks, where few nodes need to forward",
    ),
    entry::<sample::RandomViews>(
        "views",
        "sample",
        "large lossless clusters, at 3 messages per node",
    ),
    entry::<rumor::Monger>("rumor", "rumor", "reaching most of a large cluster cheaply"),
    NodeEntry {
        ignores_priorities: false,
        ..entry::<hierarchy::Leader>(
            LEADER,
            "hierarchy",
            "values with priorities or limited audiences",
        )
    },
    entry::<lifetime::Expiring>("expiring", "lifetime", "values that become obsolete"),
    entry::<lifetime::Strangers>(
        "strangers",
        "lifetime",
        "distant groups that rarely communicate",
    ),
    entry::<shared_with::SharedWith>(
        "shared-with",
        "shared_with",
        "tracking which peers have each value",
    ),
    entry::<state::HopLimit>("hop-limit", "state", "values that only nearby nodes need"),
    entry::<state::Visited>("visited", "state", "nodes that keep no per-peer state"),
    entry::<tree::Hub>(
        "hub",
        "tree",
        "the fewest messages, as long as the hub is up",
    ),
    entry::<tree::HubAcked>(
        "hub-acked",
        "tree",
        "the fewest messages with fault tolerance",
    ),
    entry::<tree::Plumtree>("plumtree", "tree", "large clusters with churn"),
];
