//! The strategies: one line each makes a name in specs, a protocol node and a lab node, and says
//! what it is good for.

use super::{ConfigError, NodeEntry, Settings, Visitor};
use crate::strategies::{
    WORKLOADS, anti_entropy, flood, hierarchy, lifetime, rumor, sample, shared_with, state, tree,
};
use crate::strategy::{Strategy, StrategyNode};

/// The entry of a strategy.
const fn entry<S: Strategy + 'static>() -> NodeEntry {
    let about = S::ABOUT;
    NodeEntry {
        name: about.name,
        summary: about.summary,
        workloads: WORKLOADS,
        parameters: about.parameters,
        promises: about.promises,
        planted: false,
        family: Some(about.family),
        process_only: false,
        storms: S::STORMS,
        make: |settings| Ok(Box::new(StrategyNode::<S>::new(S::configure(settings)?))),
    }
}

macro_rules! strategies {
    ($($strategy:ty => $good_for:literal,)*) => {
        /// The strategies, family by family.
        pub(super) static STRATEGIES: &[NodeEntry] = &[$(entry::<$strategy>(),)*];

        /// What each of them is good for.
        pub(super) static GOOD_FOR: &[(&str, &str)] = &[$((<$strategy>::ABOUT.name, $good_for),)*];

        /// Calls the visitor with the type of the strategy of this name, if there is one.
        pub(super) fn visit<V: Visitor>(
            name: &str,
            settings: &Settings,
            visitor: V,
        ) -> Option<Result<V::Output, ConfigError>> {
            $(
                if name == <$strategy>::ABOUT.name {
                    let config = <$strategy>::configure(settings);
                    return Some(config.map(|config| visitor.visit::<$strategy>(config)));
                }
            )*
            None
        }
    };
}

strategies! {
    anti_entropy::Entropy<anti_entropy::FullSet> => "a first strategy that survives everything, for small sets",
    anti_entropy::Entropy<anti_entropy::SetHash> => "sets that are the same most of the time",
    anti_entropy::Entropy<anti_entropy::Bloom> => "large sets, and news that is wanted soon",
    anti_entropy::Entropy<anti_entropy::Merkle> => "large sets of which little differs",
    anti_entropy::Entropy<anti_entropy::Scuttlebutt> => "a cluster without a centre: few messages, few bytes",
    flood::Flood => "the first node to write",
    flood::Forever => "seeing what a storm looks like",
    flood::OwnFile => "seeing on disk what each node knows",
    flood::Retry => "the simplest node that survives everything",
    flood::GSet => "the least delay, if messages cost nothing",
    sample::Sample => "finding out how many a node must tell (swelkie lab)",
    sample::SampleRounds => "much news at once, if some may be missed",
    sample::Gossip => "radio: some nodes keep silent, most still hear",
    sample::RandomViews => "large clusters without loss: 3 messages per node",
    rumor::Monger => "telling most of many nodes cheaply",
    hierarchy::Leader => "teams: messages that are urgent, or for some only",
    lifetime::Expiring => "news that nobody wants after a while",
    lifetime::Strangers => "distant groups that seldom talk to each other",
    shared_with::SharedWith => "knowing of each message who has it",
    state::HopLimit => "news for the neighbourhood",
    state::Visited => "nodes that need not remember whom they told",
    tree::Hub => "the fewest messages, as long as the centre lives",
    tree::HubAcked => "the fewest messages that survive everything",
    tree::Plumtree => "large clusters whose members come and go",
}
