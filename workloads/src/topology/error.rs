//! Errors from parsing and building topologies.

use super::Shape;

/// An invalid topology name, shape or file. User input in the fields is escaped and truncated.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum TopologyError {
    /// No shape has this name.
    #[error("unknown topology `{name}`{hint} (expected one of: {})", super::shape::EXAMPLES.join(", "))]
    UnknownShape {
        /// The given name.
        name: String,
        /// A "did you mean" suffix, or an empty string.
        hint: String,
    },
    /// The argument list of a shape has no closing parenthesis.
    #[error("unclosed parenthesis in topology `{0}`")]
    UnclosedParenthesis(String),
    /// A shape without parameters was given arguments.
    #[error("topology `{0}` takes no arguments")]
    UnexpectedArguments(String),
    /// A shape was given the wrong number of arguments.
    #[error(
        "topology `{name}` takes {expected} argument{}, as in `{example}`, found {found}",
        if *.expected == 1 { "" } else { "s" }
    )]
    ArgumentCount {
        /// The name of the shape.
        name: String,
        /// The number of parameters.
        expected: usize,
        /// The number of arguments.
        found: usize,
        /// A valid specification of the shape.
        example: String,
    },
    /// An argument is not a number in the allowed range.
    #[error("invalid argument for topology `{name}`: expected {expected}, found `{found}`")]
    InvalidArgument {
        /// The name of the shape.
        name: String,
        /// A description of the allowed values.
        expected: &'static str,
        /// The given argument.
        found: String,
    },
    /// The shape does not exist for this number of nodes.
    #[error("cannot build topology `{shape}` with {nodes} nodes: {reason}")]
    InvalidSize {
        /// The requested shape.
        shape: Shape,
        /// The number of nodes.
        nodes: usize,
        /// The constraint that is violated.
        reason: SizeError,
    },
    /// A file is not a JSON object of lists of strings. Contains the parser's message.
    #[error(
        r#"{0}; expected an object that maps each node to its neighbors, such as {{"n0": ["n1"], "n1": []}}"#
    )]
    InvalidJson(String),
    /// A key of a file is not the name of a node.
    #[error(transparent)]
    UnknownNode(#[from] UnknownNode),
    /// A neighbor in a file is not the name of a node.
    #[error("in the neighbors of `{node}`: {neighbor}")]
    UnknownNeighbor {
        /// The node whose list contains the name.
        node: String,
        /// The unknown name.
        neighbor: UnknownNode,
    },
    /// A file has two entries for this node.
    #[error("duplicate entry for `{0}`; list all of its neighbors in one entry")]
    DuplicateNode(String),
    /// A file has no entry for some nodes.
    #[error(
        "missing entry for `{first}`{}; write \"{first}\": [] for a node without neighbors",
        if *.others == 0 { String::new() } else { format!(" and {others} more") }
    )]
    MissingNodes {
        /// The first node without an entry.
        first: String,
        /// The number of further nodes without an entry.
        others: usize,
    },
    /// A file lists this node as its own neighbor.
    #[error("in the neighbors of `{0}`: a node cannot be its own neighbor")]
    SelfLoop(String),
    /// A file lists a neighbor of a node twice.
    #[error("in the neighbors of `{node}`: `{neighbor}` is listed twice")]
    DuplicateNeighbor {
        /// The node whose list contains the duplicate.
        node: String,
        /// The neighbor that is listed twice.
        neighbor: String,
    },
}

/// The reason why a shape does not exist for a number of nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    /// The shape needs at least this many nodes.
    #[error("it requires at least {0}")]
    TooFewNodes(usize),
    /// A 1-regular graph of more than two nodes is not connected.
    #[error("with one neighbor each, only 2 nodes can be connected")]
    Disconnected,
    /// The degrees of a graph cannot have an odd sum.
    #[error("the sum of the degrees must be even, but {n} × {degree} is odd")]
    OddDegreeSum {
        /// The number of nodes.
        n: usize,
        /// The degree of each node.
        degree: usize,
    },
    /// The shape would need too much memory.
    #[error("it would have {links} links, and the limit is {max}")]
    TooManyLinks {
        /// The number of links.
        links: usize,
        /// The limit.
        max: usize,
    },
}

/// A name in a topology file that is not the name of a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown node `{name}`{hint} (the cluster has {members})")]
pub struct UnknownNode {
    pub(super) name: String,
    pub(super) hint: String,
    /// A summary of the valid names, such as `2 nodes, n0 … n1`.
    pub(super) members: String,
}
