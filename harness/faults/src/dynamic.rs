//! Targets that are resolved when a fault starts, such as `sender` or `busiest`.

use swelkie_network::EndpointSet;
use swelkie_protocol::Seed;

use crate::keyword::Keyword;
use crate::pattern::Pattern;

/// A name whose endpoints are known only during a run.
#[derive(Clone, Debug, PartialEq)]
pub enum Reference {
    /// The sender of the message that started the fault, or the node whose log line or disk call
    /// started it.
    Sender,
    /// The recipient of the message that started the fault.
    Receiver,
    /// The node that recently sent the most messages to other nodes.
    Busiest,
    /// The node that all random corruptions of a run strike. No restart undoes their damage, so
    /// they must stay within a minority of the cluster. A single node remains a minority even if an
    /// operator changes the membership.
    ///
    /// The first corruption with this target that can damage something chooses the node. See
    /// [`victim_rank`].
    Victim,
    /// A dynamic group: the node that most recently sent a matching message.
    LastSent {
        /// The name of the group.
        group: String,
        /// The pattern of the message.
        pattern: Pattern,
    },
    /// The [`Binding::targets`](crate::Binding::targets) of the latest activation of the fault with this name.
    Fault(String),
    /// A random side whose other side has a dynamic name, like `one` in
    /// `between = ["leader", "one"]`. The choice has to wait until the other side is known.
    Random {
        /// The keyword that chooses the nodes.
        keyword: Keyword,
        /// The other side, which the choice avoids.
        opposite: Members,
    },
}

impl Reference {
    /// The references that need no definition.
    pub(crate) const BUILT_IN: [Reference; 4] = [
        Reference::Sender,
        Reference::Receiver,
        Reference::Busiest,
        Reference::Victim,
    ];

    /// Returns the name used in schedule files.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Reference::Sender => "sender",
            Reference::Receiver => "receiver",
            Reference::Busiest => "busiest",
            Reference::Victim => "corruption-victim",
            Reference::LastSent { group: name, .. } | Reference::Fault(name) => name,
            Reference::Random { keyword, .. } => keyword.name(),
        }
    }
}

/// Returns the rank of `node` in the run with `seed`. Of the nodes whose files suit a corruption
/// equally well, the one with the lowest rank becomes the [`Reference::Victim`].
///
/// The rank does not depend on the other nodes. The victim therefore stays the same when
/// `swelkie shrink` removes other nodes to minimize a failing run.
#[must_use]
pub fn victim_rank(seed: Seed, node: &str) -> u64 {
    seed.child("victim").child(node).0
}

/// A set of endpoints, some of which may be known only during a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Members {
    /// The endpoints that are known in advance.
    pub fixed: EndpointSet,
    /// The names of the endpoints that are known only during a run.
    pub dynamic: Vec<Reference>,
}

impl Members {
    pub(crate) fn is_empty(&self) -> bool {
        self.fixed.is_empty() && self.dynamic.is_empty()
    }
}

/// The selector of a fault whose targets are resolved when it starts. Each variant corresponds to
/// the keys of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum DynamicTargets {
    /// Nodes, or their links.
    Targets(Members),
    /// The links between two sets, in both directions.
    Between(Members, Members),
    /// The links from one set to another. A missing set stands for all other nodes.
    FromTo(Option<Members>, Option<Members>),
    /// The links between different sides. An endpoint belongs to the first side that has a dynamic
    /// name for it, or else to the side that lists it.
    Sides(Vec<Members>),
}

impl DynamicTargets {
    /// Returns the sets of the selector, in the order in which they are written.
    pub(crate) fn sets(&self) -> Vec<&Members> {
        match self {
            DynamicTargets::Targets(targets) => vec![targets],
            DynamicTargets::Between(left, right) => vec![left, right],
            DynamicTargets::FromTo(from, to) => from.iter().chain(to).collect(),
            DynamicTargets::Sides(sides) => sides.iter().collect(),
        }
    }

    /// Returns a selector of the same shape with each set converted.
    pub(crate) fn map(&self, convert: impl Fn(&Members) -> Members) -> DynamicTargets {
        match self {
            DynamicTargets::Targets(targets) => DynamicTargets::Targets(convert(targets)),
            DynamicTargets::Between(left, right) => {
                DynamicTargets::Between(convert(left), convert(right))
            }
            DynamicTargets::FromTo(from, to) => {
                DynamicTargets::FromTo(from.as_ref().map(&convert), to.as_ref().map(&convert))
            }
            DynamicTargets::Sides(sides) => {
                DynamicTargets::Sides(sides.iter().map(convert).collect())
            }
        }
    }
}
