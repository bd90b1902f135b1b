//! Errors in the options of a run.

use std::error::Error;
use std::io;
use std::time::Duration;

use swelkie_drivers::trace::TraceFormat;
use swelkie_network::Latency;
use swelkie_protocol::hierarchy::HierarchyShape;
use swelkie_protocol::units::exact_duration;

type BoxError = Box<dyn Error + Send + Sync>;

/// An error in the [`Options`](crate::Options) of a run, found before any node starts.
///
/// Messages name options by their command-line flags, and may end with a `help:` line. The
/// `swelkie` command exits with status 254 on these errors.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UsageError {
    /// The value of an option was rejected.
    #[error("{option}: {error}")]
    InvalidValue {
        /// The flag, followed by its value if `error` does not mention the value.
        option: String,
        /// The reason for the rejection.
        error: BoxError,
    },
    /// The workload, the built-in node or the fault schedule could not be resolved.
    #[error(transparent)]
    Unresolved(BoxError),
    /// The current directory, which relative paths are resolved against, is not accessible.
    #[error("cannot determine the current directory: {0}")]
    CurrentDir(io::Error),

    /// The list of nodes is empty.
    #[error("a run needs at least one node\nhelp: pass --node-count 1")]
    NoNodes,
    /// Two nodes have this name.
    #[error("duplicate node name `{0}` in --nodes")]
    DuplicateNodeName(String),
    /// A node name is malformed or reserved.
    #[error("invalid node name `{name}`: {reason}\nhelp: the usual names are n0, n1, …")]
    InvalidNodeName {
        /// The name, escaped and truncated.
        name: String,
        /// The rule that the name violates.
        reason: &'static str,
    },
    /// A program was given for a node that does not exist.
    #[error("--bin {name}=…: unknown node `{name}` (expected one of: {})", .nodes.join(", "))]
    UnknownNode {
        /// The unknown name.
        name: String,
        /// The names of all nodes.
        nodes: Vec<String>,
    },

    /// The rate is negative or not finite.
    #[error("invalid --rate: expected operations per second, or `max`")]
    InvalidRate,
    /// A simulation was requested with an unlimited rate.
    #[error(
        "--rate max cannot be used with --sim: operations take no virtual time, so the run would never end\n\
         help: pass a number, such as --rate 10000"
    )]
    MaxRateInSimulation,
    /// A simulation would invoke more operations than a run can hold in memory.
    #[error(
        "--rate {rate} for {} is {:.0} operations, but a run holds at most {max} in memory\n\
         help: lower --rate or --time-limit",
        exact_duration(*.time_limit),
            .rate * .time_limit.as_secs_f64()
    )]
    TooManyOperations {
        /// Operations per second.
        rate: f64,
        /// The time limit of the run.
        time_limit: Duration,
        /// The maximum number of operations.
        max: usize,
    },
    /// The concurrency is zero.
    #[error("invalid --concurrency: expected at least one client, or `2n` for two per node")]
    NoClients,
    /// The concurrency exceeds the supported maximum.
    #[error("--concurrency results in {clients} clients for {nodes} nodes; the maximum is {max}")]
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
         help: omit -w, and check the history with --checker"
    )]
    ClientWithWorkload(String),
    /// Clients would time out before any reply can arrive.
    #[error(
        "--rpc-timeout {} is too short: with a client latency of {latency}, a round trip takes {}\n\
         help: raise --rpc-timeout above that, or omit it",
        exact_duration(*.timeout),
        exact_duration(.latency.mean.saturating_mul(2))
    )]
    RpcTimeoutTooShort {
        /// The requested timeout.
        timeout: Duration,
        /// The one-way latency between clients and nodes.
        latency: Latency,
    },

    /// Programs cannot be simulated on this platform.
    #[error(
        "cannot simulate programs on this platform: --sim with --bin or --client requires x86-64 Linux\n\
         help: {}",
        .live_command.as_ref().map_or(
            "run the test live, without --sim".to_owned(),
            |command| format!("run the test live: {command}"),
        )
    )]
    TracerUnavailable {
        /// The command that runs the same test in real time, if the options have a command.
        live_command: Option<String>,
    },
    /// Random preemption was requested for something other than a simulated program.
    #[error("--explore requires --sim and --bin: it preempts the threads of simulated programs")]
    ExploreRequiresSimulatedProgram,
    /// A disk latency was set for something other than a simulated program.
    #[error("--disk-latency requires --sim and --bin: only simulated programs have a virtual disk")]
    DiskLatencyRequiresSimulatedProgram,
    /// A start date was set for something other than a simulated program.
    #[error("--start-date requires --sim and --bin: only simulated programs have a virtual date")]
    StartDateRequiresSimulatedProgram,
    /// The start date is too early or too late.
    #[error("--start-date is out of range; expected a date in the years 1971 to 2199")]
    StartDateOutOfRange,
    /// The named fault was scheduled for something other than a simulated program.
    #[error(
        "fault `{0}` requires --sim and --bin: it applies only to simulated programs, on x86-64 Linux"
    )]
    FaultRequiresSimulatedProgram(String),
    /// The named built-in node runs only as real processes.
    #[error(
        "--sim cannot be used with --builtin {0}: its nodes share a real file and a real lock, which are not simulated\n\
         help: omit --sim"
    )]
    ProcessOnlyNode(&'static str),

    /// A profile was requested for a program, which has no instrumented spans.
    #[error(
        "--trace {0} cannot be used with --bin: it records the spans of built-in nodes\n\
         help: run your program under a profiler instead: --wrap 'perf record -g'"
    )]
    TraceWithProgram(TraceFormat),
    /// A profile was requested for a simulation.
    #[error(
        "--trace {0} cannot be used with --sim: computation takes no virtual time\n\
         help: omit --sim"
    )]
    TraceInSimulation(TraceFormat),
    /// A profile was requested for a run that has no directory.
    #[error(
        "--trace {0} cannot be used with --no-store: the trace is written to the run's directory\n\
         help: omit --no-store"
    )]
    TraceWithoutStore(TraceFormat),

    /// A hierarchy was configured, but no value has a sensitivity that refers to it.
    #[error(
        "--team-size and --branching have no effect without --sensitivities\n\
         help: add --sensitivities team,department,everyone"
    )]
    HierarchyWithoutSensitivities,
    /// Labels were requested for the named workload, which does not disseminate values.
    #[error("--priorities and --sensitivities apply to `broadcast` and `g-set`, not to `{0}`")]
    LabelsUnsupported(String),
    /// The requested hierarchy differs from the hierarchy of the built-in node.
    #[error(
        "--team-size and --branching specify team={team},branching={branching}, but `{node}` uses team={},branching={}\n\
         help: set them only in the node's spec: --builtin leader:team={team},branching={branching}",
             .node_shape.team,
             .node_shape.branching
    )]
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

impl UsageError {
    pub(crate) fn invalid(option: impl Into<String>, error: impl Into<BoxError>) -> UsageError {
        UsageError::InvalidValue {
            option: option.into(),
            error: error.into(),
        }
    }

    pub(crate) fn unresolved(error: impl Into<BoxError>) -> UsageError {
        UsageError::Unresolved(error.into())
    }
}
