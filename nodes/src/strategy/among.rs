//! The `among` parameter, which many strategies share.

use super::{Context, Kind, Neighbors, Parameter, Settings, Strategy};

/// The peers from which a strategy chooses its destinations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Among {
    /// All other members of the cluster.
    Others,
    /// The node's neighbors in the topology.
    Neighbors,
}

impl Among {
    /// The declaration of the parameter, for [`StrategyInfo::parameters`](super::StrategyInfo).
    pub const PARAMETER: Parameter = Parameter {
        name: "among",
        kind: Kind::Choice(&["others", "neighbors"]),
        default: "others",
        summary: "peers to choose from: all other nodes, or the topology's neighbors",
    };

    /// Reads the `among` parameter of a node spec.
    ///
    /// # Panics
    /// Panics if the node does not declare the parameter.
    #[must_use]
    #[track_caller]
    pub fn from_settings(settings: &Settings) -> Among {
        match settings.choice(Among::PARAMETER.name) {
            "neighbors" => Among::Neighbors,
            _ => Among::Others,
        }
    }

    /// Returns the peers that the node can choose from.
    #[must_use]
    pub fn peers<'a, S: Strategy>(self, cx: &Context<'a, S>) -> Neighbors<'a> {
        match self {
            Among::Others => cx.others(),
            Among::Neighbors => cx.neighbors(),
        }
    }
}
