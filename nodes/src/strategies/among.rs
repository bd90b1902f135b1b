//! The `among` parameter, which many strategies share.

use crate::parameters::Settings;
use crate::strategy::{Context, Neighbors, Strategy};

/// The peers from which a strategy chooses its destinations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Among {
    /// All other members of the cluster.
    Others,
    /// The node's neighbors in the topology.
    Neighbors,
}

impl Among {
    /// Reads the `among` parameter of a node spec.
    pub(crate) fn from_settings(settings: &Settings) -> Among {
        match settings.choice("among") {
            "neighbours" => Among::Neighbors,
            _ => Among::Others,
        }
    }

    /// Returns the peers that the node can choose from.
    pub(crate) fn peers<'a, S: Strategy>(self, cx: &Context<'a, S>) -> Neighbors<'a> {
        match self {
            Among::Others => cx.others(),
            Among::Neighbors => cx.neighbors(),
        }
    }
}
