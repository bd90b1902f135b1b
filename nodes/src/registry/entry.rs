//! The description and the constructors of one node.

use std::sync::Arc;

use crate::lab::{Adjacency, Nodes, TypedNodes};
use crate::node::Node;
use crate::parameters::{ConfigError, Guarantees, Parameter, Settings, TopologyUse};
use crate::strategies::WORKLOADS;
use crate::strategy::{Strategy, StrategyNode};

/// A function that creates one node, and fails if the parameters conflict.
pub type Constructor = fn(&Settings) -> Result<Box<dyn Node>, ConfigError>;

/// A function that creates all nodes of a cluster in the lab, given its neighbor graph.
pub type LabConstructor =
    fn(&Settings, Option<Arc<Adjacency>>) -> Result<Box<dyn Nodes>, ConfigError>;

/// A node in a [`Registry`](super::Registry).
///
/// Start from [`NodeEntry::node`] or [`NodeEntry::strategy`], and set other fields with struct
/// update syntax.
#[derive(Clone, Copy, Debug)]
pub struct NodeEntry {
    /// The name by which a spec, such as `NAME:PARAMETER=VALUE`, selects the node.
    pub name: &'static str,
    /// A one-line description, which may be empty.
    pub summary: &'static str,
    /// The workloads that the node supports, for listings.
    pub workloads: &'static [&'static str],
    /// The parameters that a spec can set.
    pub parameters: &'static [Parameter],
    /// The faults under which the node is correct, or `None` if it makes no claim.
    #[doc(hidden)]
    pub guarantees: Option<Guarantees>,
    /// The conditions under which the node sends along the links of the topology.
    pub topology: TopologyUse,
    /// `true` if the node is known to treat values of all priorities alike.
    #[doc(hidden)]
    pub ignores_priorities: bool,
    /// `true` for nodes that are not meant for users: buggy nodes and the benchmark load.
    #[doc(hidden)]
    pub hidden: bool,
    /// The heading under which a gossip strategy is listed.
    #[doc(hidden)]
    pub family: Option<&'static str>,
    /// The situation that a gossip strategy suits.
    #[doc(hidden)]
    pub use_case: Option<&'static str>,
    /// `true` if the node uses real files or locks, so that it cannot run in simulation.
    #[doc(hidden)]
    pub process_only: bool,
    /// `true` if one broadcast can cause an unbounded number of messages.
    #[doc(hidden)]
    pub causes_storm: bool,
    /// The constructor, which is called for each incarnation of each node.
    pub construct: Constructor,
    /// The constructor for the lab, or `None` if the node is not a gossip strategy.
    #[doc(hidden)]
    pub construct_for_lab: Option<LabConstructor>,
}

impl NodeEntry {
    /// Returns the entry of a node without parameters or a description.
    #[must_use]
    pub const fn node(name: &'static str, construct: Constructor) -> NodeEntry {
        NodeEntry {
            name,
            summary: "",
            workloads: &[],
            parameters: &[],
            guarantees: None,
            topology: TopologyUse::Undeclared,
            ignores_priorities: false,
            hidden: false,
            family: None,
            use_case: None,
            process_only: false,
            causes_storm: false,
            construct,
            construct_for_lab: None,
        }
    }

    /// Returns the entry of the gossip strategy `S`, as described by [`Strategy::INFO`].
    #[must_use]
    pub const fn strategy<S: Strategy + 'static>(name: &'static str) -> NodeEntry {
        NodeEntry {
            summary: S::INFO.summary,
            workloads: WORKLOADS,
            parameters: S::INFO.parameters,
            guarantees: S::INFO.guarantees,
            topology: S::INFO.topology,
            causes_storm: S::CAUSES_STORM,
            construct_for_lab: Some(construct_for_lab::<S>),
            ..NodeEntry::node(name, construct::<S>)
        }
    }

    /// Returns `true` if the node is a gossip strategy, which the lab can run.
    #[must_use]
    #[doc(hidden)]
    pub fn is_strategy(&self) -> bool {
        self.construct_for_lab.is_some()
    }

    /// Returns `true` if the node comes with Swelkie, and `false` if a user registered it.
    #[must_use]
    #[doc(hidden)]
    pub fn is_builtin(&self) -> bool {
        // Comparing names is enough, because a registry does not let a user's node take the name of
        // a built-in one.
        super::builtins().any(|builtin| builtin.name == self.name)
    }
}

fn construct<S: Strategy + 'static>(settings: &Settings) -> Result<Box<dyn Node>, ConfigError> {
    let config = S::configure(settings)?;
    Ok(Box::new(StrategyNode::<S>::new(config)))
}

fn construct_for_lab<S: Strategy + 'static>(
    settings: &Settings,
    neighbors: Option<Arc<Adjacency>>,
) -> Result<Box<dyn Nodes>, ConfigError> {
    let config = S::configure(settings)?;
    Ok(Box::new(TypedNodes::<S>::new(config, neighbors)))
}
