//! Defines [`UsageError`], which reports a mistake in the options of a run.

use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use swelkie_network::Latency;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::hierarchy::HierarchyShape;
use swelkie_protocol::units::exact_duration;
use swelkie_workloads::registry::WORKLOADS;

use crate::options::Key;

type BoxError = Box<dyn Error + Send + Sync>;

/// An error in a [`RunSpec`](crate::RunSpec), usually found before any node starts.
///
/// Messages name options by their command-line flags, and may end with a `help:` line.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UsageError {
    /// The value of an option was rejected.
    #[error("{key}{}: {error}", .value.as_ref().map_or_else(String::new, |value| format!(" {value}")))]
    #[doc(hidden)]
    InvalidValue {
        /// The option.
        key: Key,
        /// The value, unless `error` mentions it.
        value: Option<String>,
        /// The reason for the rejection.
        error: BoxError,
    },
    /// The workload, the built-in node or the random faults could not be resolved.
    #[error("{error}")]
    #[doc(hidden)]
    Unresolved {
        /// The option.
        key: Key,
        /// The reason, which names what could not be resolved.
        error: BoxError,
    },
    /// The fault schedule is invalid, or does not fit the run.
    #[error(transparent)]
    #[doc(hidden)]
    Schedule(Diagnostic),
    /// The current directory, which relative paths are resolved against, is not accessible.
    #[error("cannot determine the current directory: {0}")]
    #[doc(hidden)]
    CurrentDir(io::Error),

    /// Neither a workload nor a client program was given.
    #[error(
        "no workload specified; pass -w with one of {}\n\
         help: `swelkie list workloads` describes them; Maelstrom's default is lin-kv\n\
         help: for operations of your own, pass a program with --client",
        WORKLOADS.iter().map(|entry| entry.name).collect::<Vec<_>>().join(", ")
    )]
    #[doc(hidden)]
    NoWorkload,
    /// Neither a program nor a built-in node was given.
    #[error(
        "nothing to test\n\
         help: pass your program with --bin ./my-node, or a built-in node with --builtin ({})",
        example_nodes(.examples)
    )]
    #[doc(hidden)]
    NothingToTest {
        /// The built-in nodes to suggest, best first.
        examples: Vec<&'static str>,
    },
    /// Both a program and a built-in node were given.
    #[error(
        "--bin cannot be used with --builtin\n\
         help: to mix nodes, start the built-in node as a program: --bin n0=swelkie … -- node flood"
    )]
    #[doc(hidden)]
    ProgramWithBuiltin,
    /// An option that applies only to programs was given for a built-in node.
    #[error(
        "{key} cannot be used with --builtin, which takes its parameters in its spec (see `{program} list nodes`)\n\
         help: start the built-in node as a program: --bin {program} -- node {node}"
    )]
    #[doc(hidden)]
    ProgramOptionWithBuiltin {
        /// The option.
        key: Key,
        /// The built-in node.
        node: String,
        /// The program that has the node, quoted for a shell.
        program: String,
    },
    /// A user's registered node must run as a process, but the harness has no program for it.
    #[error(
        "cannot run `{0}` as a process, because `Harness::node_program` is not set\n\
         help: simulate the node with `sim(true)`, or set the field to a binary that registers it"
    )]
    #[doc(hidden)]
    NoNodeProgram(&'static str),
    /// An option has two paths for the same nodes.
    #[error(
        "{key} has two paths for {}: {} and {}\n\
         help: give each node one path; NODES=PATH overrides a PATH without names",
        .node.as_deref().unwrap_or("all nodes"),
        .first.display(),
        .second.display()
    )]
    #[doc(hidden)]
    TwoPaths {
        /// The option.
        key: Key,
        /// The node, or `None` for all nodes.
        node: Option<String>,
        /// The first path.
        first: PathBuf,
        /// The second path.
        second: PathBuf,
    },
    /// A node has no program.
    #[error(
        "no program for node {node}\n\
         help: pass {key} {node}=PATH for this node, or {key} PATH for all remaining nodes"
    )]
    #[doc(hidden)]
    NoProgram {
        /// The option that gives the other nodes their programs.
        key: Key,
        /// The node.
        node: String,
    },
    /// An option names a node or a role that does not exist.
    #[error(
        "{key} {value}: unknown node `{name}` (expected one of: {})\nhelp: {}",
        first_names(.known),
        match .key {
            Key::Role => "name the nodes with --nodes".to_owned(),
            Key::Frontends => "name the nodes with --nodes, and their roles with --role".to_owned(),
            _ => format!("define it with --nodes or --role; if this is a file name, write ./{value}"),
        }
    )]
    #[doc(hidden)]
    UnknownNode {
        /// The option.
        key: Key,
        /// The option's value.
        value: String,
        /// The unknown name, escaped and truncated.
        name: String,
        /// The names that would be valid.
        known: Vec<String>,
    },

    /// The nodes were both named and counted.
    #[error("--nodes cannot be used with --node-count")]
    #[doc(hidden)]
    NamesWithNodeCount,
    /// Two nodes have this name.
    #[error("duplicate node name `{0}` in --nodes")]
    #[doc(hidden)]
    DuplicateNodeName(String),
    /// A node name is malformed or reserved.
    #[error("invalid node name `{name}`: {reason}\nhelp: the usual names are n0, n1, …")]
    #[doc(hidden)]
    InvalidNodeName {
        /// The name, escaped and truncated.
        name: String,
        /// The rule that the name violates.
        reason: &'static str,
    },

    /// A simulation was requested with an unlimited rate.
    #[error(
        "--rate max cannot be used with --sim: operations take no virtual time, so the run would never end\n\
         help: pass a number, such as --rate 10000"
    )]
    #[doc(hidden)]
    MaxRateInSimulation,
    /// A simulation would invoke more operations than a run can hold in memory.
    #[error(
        "--rate {rate} for {} is {:.0} operations, but a run holds at most {max} in memory\n\
         help: lower --rate or --time-limit",
        exact_duration(*.time_limit),
        .rate * .time_limit.as_secs_f64()
    )]
    #[doc(hidden)]
    TooManyOperations {
        /// Operations per second.
        rate: f64,
        /// The time limit of the run.
        time_limit: Duration,
        /// The maximum number of operations.
        max: usize,
    },
    /// The concurrency exceeds the supported maximum.
    #[error("--concurrency results in {clients} clients for {nodes} nodes; the maximum is {max}")]
    #[doc(hidden)]
    TooManyClients {
        /// The total number of clients.
        clients: usize,
        /// The number of nodes.
        nodes: usize,
        /// The maximum number of clients.
        max: usize,
    },
    /// A client program was combined with the named workload, which has its own clients.
    #[error(
        "--client cannot be used with -w {0}, which generates its own operations\n\
         help: omit -w, and check the history with --model or --checker"
    )]
    #[doc(hidden)]
    ClientWithWorkload(String),
    /// Linearizability was requested of the named workload, which does not check it.
    #[error(
        "--consistency-models linearizable applies to lin-kv, counters and sets, not to {0}\n\
         help: the equivalent for transactions is strict-serializable"
    )]
    #[doc(hidden)]
    LinearizabilityUnsupported(String),
    /// Clients would time out before any reply can arrive.
    #[error(
        "--rpc-timeout {} is too short: with a client latency of {latency}, a round trip takes {}\n\
         help: raise --rpc-timeout above that, or omit it",
        exact_duration(*.timeout),
        exact_duration(.latency.mean.saturating_mul(2))
    )]
    #[doc(hidden)]
    RpcTimeoutTooShort {
        /// The requested timeout.
        timeout: Duration,
        /// The one-way latency between clients and nodes.
        latency: Latency,
    },

    /// Programs cannot be simulated on this platform.
    #[error(
        "cannot simulate programs on this platform: --sim with --bin or --client requires Linux on x86-64 or aarch64\n\
         help: run the test live: {live_command}\n\
         help: or simulate it in a container: {container_command}\n\
         note: the guide's page \"Using a Mac\" explains how to build the image, and the node for Linux"
    )]
    #[doc(hidden)]
    TracerUnavailable {
        /// The command that runs the same test in real time.
        live_command: String,
        /// The command that simulates the same test in a Linux container.
        container_command: String,
    },
    /// A simulated program, or Swelkie itself, is built for another architecture. This can also be
    /// found during a run, when a node starts such a program.
    #[error("{0}")]
    #[doc(hidden)]
    WrongArchitecture(BoxError),
    /// An option that only simulated programs support was given for other nodes.
    #[error("{key} requires --sim and --bin: {reason}")]
    #[doc(hidden)]
    RequiresSimulatedProgram {
        /// The option.
        key: Key,
        /// The reason why other nodes do not support the option.
        reason: &'static str,
    },
    /// A fault that only simulated programs support was scheduled for other nodes.
    #[error(
        "fault `{name}` requires --sim and --bin: it applies only to simulated programs, on Linux"
    )]
    #[doc(hidden)]
    FaultRequiresSimulatedProgram {
        /// The option that asks for the fault.
        key: Key,
        /// The name of the fault.
        name: String,
    },
    /// The named built-in node runs only as real processes.
    #[error(
        "--sim cannot be used with --builtin {0}: its nodes share a real file and a real lock, which are not simulated\n\
         help: omit --sim"
    )]
    #[doc(hidden)]
    ProcessOnlyNode(&'static str),

    /// A limit is on a metric that is measured from the messages, which are not to be recorded.
    #[error(
        "the limit `{0}` needs the messages, which --no-messages does not record\n\
         help: omit --no-messages"
    )]
    #[doc(hidden)]
    LimitNeedsMessages(String),

    /// A profile was requested for a simulation.
    #[error(
        "--trace flame cannot be used with --sim: computation takes no virtual time\n\
         help: omit --sim"
    )]
    #[doc(hidden)]
    TraceInSimulation,
    /// A profile was requested for a run that has no directory.
    #[error(
        "--trace flame cannot be used with --no-store: the trace is written to the run's directory\n\
         help: omit --no-store"
    )]
    #[doc(hidden)]
    TraceWithoutStore,
    /// `--no-store` or `--keep` was given to `swelkie hunt`, which decides itself what to store.
    #[error(
        "--no-store and --keep do not apply to `swelkie hunt`, which stores only the minimized run of each cause"
    )]
    #[doc(hidden)]
    RetentionInHunt,

    /// A hierarchy was configured, but no value has a sensitivity that refers to it.
    #[error(
        "--team-size and --branching have no effect without --sensitivities\n\
         help: add --sensitivities team,department,everyone"
    )]
    #[doc(hidden)]
    HierarchyWithoutSensitivities,
    /// Priorities or sensitivities were requested for the named workload, which does not
    /// disseminate values.
    #[error("--priorities and --sensitivities apply to `broadcast` and `g-set`, not to `{0}`")]
    #[doc(hidden)]
    LabelsUnsupported(String),
    /// The requested hierarchy differs from the hierarchy of the built-in node.
    #[error(
        "--team-size and --branching specify team={team},branching={branching}, but `{node}` uses team={},branching={}\n\
         help: set them only in the node's spec: --builtin leader:team={team},branching={branching}",
        .node_shape.team,
        .node_shape.branching
    )]
    #[doc(hidden)]
    HierarchyMismatch {
        /// The requested team size.
        team: u32,
        /// The requested branching factor.
        branching: u32,
        /// The spec of the built-in node.
        node: String,
        /// The hierarchy of the built-in node.
        node_shape: HierarchyShape,
    },
}

#[doc(hidden)]
impl UsageError {
    /// Returns the options that the error is about, starting with the one most likely to be wrong.
    #[must_use]
    pub fn keys(&self) -> &[Key] {
        match self {
            Self::InvalidValue { key, .. }
            | Self::Unresolved { key, .. }
            | Self::TwoPaths { key, .. }
            | Self::NoProgram { key, .. }
            | Self::UnknownNode { key, .. }
            | Self::ProgramOptionWithBuiltin { key, .. }
            | Self::RequiresSimulatedProgram { key, .. }
            | Self::FaultRequiresSimulatedProgram { key, .. } => std::slice::from_ref(key),
            Self::CurrentDir(_) | Self::NoWorkload | Self::NothingToTest { .. } => &[],
            Self::Schedule(_) => &[Key::Faults, Key::NemesisInterval, Key::Nemesis],
            Self::ProgramWithBuiltin => &[Key::Bin, Key::Builtin],
            Self::NamesWithNodeCount => &[Key::Nodes, Key::NodeCount],
            Self::DuplicateNodeName(_) | Self::InvalidNodeName { .. } => &[Key::Nodes],
            Self::MaxRateInSimulation => &[Key::Rate, Key::Sim],
            Self::TooManyOperations { .. } => &[Key::Rate, Key::TimeLimit],
            Self::TooManyClients { .. } => &[Key::Concurrency, Key::NodeCount],
            Self::ClientWithWorkload(_) => &[Key::Client, Key::Workload],
            Self::LinearizabilityUnsupported(_) => &[Key::ConsistencyModels, Key::Workload],
            Self::RpcTimeoutTooShort { .. } => &[Key::RpcTimeout, Key::ClientLatency],
            Self::TracerUnavailable { .. } | Self::WrongArchitecture(_) => {
                &[Key::Sim, Key::Bin, Key::Client]
            }
            Self::ProcessOnlyNode(_) | Self::NoNodeProgram(_) => &[Key::Sim, Key::Builtin],
            Self::LimitNeedsMessages(_) => &[Key::Assert, Key::NoMessages],
            Self::TraceInSimulation => &[Key::Trace, Key::Sim],
            Self::TraceWithoutStore => &[Key::Trace, Key::NoStore],
            Self::RetentionInHunt => &[Key::NoStore, Key::Keep],
            Self::LabelsUnsupported(_) => &[Key::Priorities, Key::Sensitivities],
            Self::HierarchyWithoutSensitivities | Self::HierarchyMismatch { .. } => {
                &[Key::TeamSize, Key::Branching]
            }
        }
    }

    /// Creates a [`UsageError::InvalidValue`] for an `error` that mentions the value.
    pub fn invalid(key: Key, error: impl Into<BoxError>) -> UsageError {
        UsageError::InvalidValue {
            key,
            value: None,
            error: error.into(),
        }
    }

    /// Like [`UsageError::invalid`], for an `error` that does not mention the `value`.
    pub fn invalid_value(key: Key, value: impl ToString, error: impl Into<BoxError>) -> UsageError {
        UsageError::InvalidValue {
            key,
            value: Some(value.to_string()),
            error: error.into(),
        }
    }

    /// Creates a [`UsageError::Unresolved`].
    pub fn unresolved(key: Key, error: impl Into<BoxError>) -> UsageError {
        UsageError::Unresolved {
            key,
            error: error.into(),
        }
    }
}

/// Lists the first few built-in nodes, separated by commas.
fn example_nodes(names: &[&str]) -> String {
    const MAX_LISTED: usize = 4;
    if names.len() <= MAX_LISTED {
        return names.join(", ");
    }
    let listed = names[..MAX_LISTED].join(", ");
    format!("{listed}, …; see `swelkie list strategies`")
}

/// Lists the first few `names`, separated by commas.
fn first_names(names: &[String]) -> String {
    const MAX_LISTED: usize = 8;
    if names.len() <= MAX_LISTED {
        names.join(", ")
    } else {
        names[..MAX_LISTED].join(", ") + ", …"
    }
}
