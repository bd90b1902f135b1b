//! The [`Strategy`] trait: a typed, sans-IO dissemination protocol.
//!
//! A strategy is written once and runs in three ways:
//!
//! ```text
//!                      ┌─ StrategyNode<S>, a Node ─┬─ stdio process (Swelkie or Maelstrom)
//!   S: Strategy ───────┤    JSON, any value        └─ in-process node of a simulated cluster
//!                      └─ `swelkie lab`: typed messages, no JSON, up to a million nodes
//! ```
//!
//! A strategy refers to nodes as [`Peer`]s and to broadcast values as [`Rumor`]s. Both are small
//! integers. The *driver*, which is the code that runs the strategy, owns the set of rumors that
//! each node knows. A strategy queries the set with [`Context::has`] and adds to it with
//! [`Context::deliver`]. [`Strategy::Config`] holds the parameters, which all nodes share. The
//! strategy value holds any other per-node state, and the simplest strategies have none.
//!
//! [`Registry::strategy`](crate::Registry::strategy) gives a strategy a name, which then works
//! wherever the name of a built-in strategy does.
//!
//! # Examples
//!
//! This strategy forwards each new rumor to the neighbors of its node. For a crate with parameters,
//! timers, a test and an experiment, run `swelkie new NAME --strategy`.
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use swelkie_nodes::Registry;
//! use swelkie_nodes::strategy::{
//!     ConfigError, Context, NoRecord, Peer, Rumor, Settings, Strategy, Wire, wire,
//! };
//!
//! struct Forward;
//!
//! #[derive(Debug, Serialize, Deserialize)]
//! struct Push {
//!     #[serde(with = "wire::rumor")]
//!     rumor: Rumor,
//! }
//!
//! impl Wire for Push {
//!     fn rumor_count(&self) -> usize {
//!         1
//!     }
//! }
//!
//! impl Strategy for Forward {
//!     type Config = ();
//!     type Message = Push;
//!     type Record = NoRecord;
//!
//!     fn configure(_: &Settings) -> Result<(), ConfigError> {
//!         Ok(())
//!     }
//!
//!     fn new(_: &()) -> Forward {
//!         Forward
//!     }
//!
//!     fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
//!         cx.send_to_all(cx.neighbors(), None, Push { rumor });
//!     }
//!
//!     fn on_receive(&mut self, from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
//!         if cx.deliver(rumor) {
//!             cx.send_to_all(cx.neighbors(), Some(from), Push { rumor });
//!         }
//!     }
//! }
//!
//! let registry = Registry::new().strategy::<Forward>("forward")?;
//! # Ok::<(), swelkie_nodes::registry::RegisterError>(())
//! ```
//!
//! # Contract
//!
//! An *incarnation* is one life of a node, from its start until it is killed. At the start of each
//! incarnation, the driver calls [`Strategy::on_record`] for each record that earlier incarnations
//! stored, and then calls [`Strategy::start`] once. Only then does it call the other handlers. A
//! handler only queues effects. After the handler returns, the driver first stores records and then
//! sends messages.
//!
//! ```text
//!   driver                          strategy
//!     │ on_broadcast(r), r is known   │
//!     ├──────────────────────────────►│ cx.send_to_all(cx.neighbors(), None, message)
//!     │◄──────────────────────────────┤
//!     │ store r if the strategy is durable, acknowledge, send
//! ```

mod among;
mod context;
mod effects;
mod known;
mod names;
mod neighbors;
mod node;
#[cfg(test)]
pub(crate) mod probe;
mod sample;
pub mod wire;

use std::fmt;

pub use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
pub use among::Among;
pub use context::Context;
pub use neighbors::Neighbors;
pub use node::StrategyNode;
pub use swelkie_protocol::{Peer, Priority, Sensitivity};
pub use wire::{NoRecord, Wire};

// The state that the lab keeps for a strategy.
#[doc(hidden)]
pub use {
    context::{ContextParts, SharedContext},
    effects::{Effects, Multicast, Payloads},
    known::KnownRumors,
    names::Names,
    sample::Scratch,
};

/// An interned broadcast value.
///
/// In a process, each node numbers values independently. In the lab, all nodes use the same
/// numbers. Only the value crosses the network, so a message must hold a rumor as a `Rumor` (see
/// [`wire`]) and never as its raw index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rumor(pub u32);

impl Rumor {
    /// Returns the rumor's number as a `usize`.
    #[must_use]
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// A token that identifies the purpose of a timer, chosen by the strategy.
///
/// Timers cannot be canceled. A strategy ignores a timer that it no longer needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(pub u32);

/// The priority and sensitivity of a rumor.
///
/// In a process, they are read from the broadcast value, if that is an object with a `priority`
/// field (`"bulk"`, `"normal"` or `"urgent"`) or a `sensitivity` field (`"team"`, `"department"`,
/// `"everyone"` or a level number). In the lab, they have their default values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Attributes {
    /// The urgency of the rumor.
    pub priority: Priority,
    /// The part of the hierarchy that may receive the rumor.
    pub sensitivity: Sensitivity,
}

/// The metadata of a strategy, used by node specs and listings.
#[derive(Clone, Copy, Debug)]
pub struct StrategyInfo {
    /// A one-line description.
    pub summary: &'static str,
    /// The parameters that a node spec can set.
    pub parameters: &'static [Parameter],
    /// The conditions under which the strategy sends along the links of the topology.
    pub topology: TopologyUse,
    /// The faults under which the strategy guarantees delivery, or `None` if it makes no claim.
    pub guarantees: Option<Guarantees>,
}

impl StrategyInfo {
    /// No description, no parameters and no claims. Use it with struct update syntax.
    pub const DEFAULT: StrategyInfo = StrategyInfo {
        summary: "",
        parameters: &[],
        topology: TopologyUse::Undeclared,
        guarantees: None,
    };
}

/// A dissemination protocol. See the [module documentation](self) for the contract.
pub trait Strategy: Sized + Send {
    /// The strategy's description, parameters and guarantees.
    const INFO: StrategyInfo = StrategyInfo::DEFAULT;

    /// `true` if the driver stores each delivered rumor before it is acknowledged or forwarded, so
    /// that the rumor survives a kill.
    const DURABLE: bool = false;

    /// `true` if a single broadcast can cause an unbounded number of messages. A run or trial of
    /// such a strategy must be short or limited.
    const CAUSES_STORM: bool = false;

    /// The parameters, shared by all nodes.
    type Config: Clone + fmt::Debug + Send + Sync;

    /// The message that nodes exchange.
    type Message: Wire + fmt::Debug + Send;

    /// The record that a node stores in addition to delivered rumors, or [`NoRecord`].
    type Record: Wire + fmt::Debug + Send;

    /// Builds the configuration from the parameters of a node spec.
    ///
    /// # Errors
    /// Returns an error if the parameters contradict each other.
    fn configure(settings: &Settings) -> Result<Self::Config, ConfigError>;

    /// Creates the initial state of a node.
    fn new(config: &Self::Config) -> Self;

    /// Restores a record that an earlier incarnation stored. Records arrive oldest first.
    fn on_record(&mut self, record: Self::Record, cx: &mut Context<Self>) {
        let _ = (record, cx);
    }

    /// Starts an incarnation. The cluster membership and the rumors that earlier incarnations
    /// stored are available. The neighbors may not be known yet.
    fn start(&mut self, cx: &mut Context<Self>) {
        let _ = cx;
    }

    /// Handles the arrival of the topology, or a change of this node's neighbors.
    fn on_neighbors(&mut self, cx: &mut Context<Self>) {
        let _ = cx;
    }

    /// Handles a new rumor from a client. The driver has already delivered the rumor.
    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>);

    /// Handles a message from a peer.
    fn on_receive(&mut self, from: Peer, message: &Self::Message, cx: &mut Context<Self>);

    /// Handles an expired timer.
    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        let _ = (tag, cx);
    }
}
