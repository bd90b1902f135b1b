//! Says what happens to a node's unsynced changes in a simulated power failure.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The fate of a node's unsynced changes in a power failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Unsynced {
    /// The seed decides whether none, some or all of them survive, and whether a write is torn.
    #[default]
    Random,
    /// None of them survives.
    Lost,
}
