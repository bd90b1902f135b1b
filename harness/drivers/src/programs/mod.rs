//! Process handling shared by the live and traced drivers: command lines, data directories, stderr
//! logs and line framing.

pub(crate) mod antithesis;
mod command;
pub(crate) mod crash;
pub mod crash_logs;
mod excerpt;
mod files;
mod lines;
mod logs;
mod panics;
mod races;
mod resolve;
mod secrets;
pub(crate) mod stacks;
mod stderr;
mod traces;
mod wire;

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use swelkie_protocol::{NodeId, Seed, Time};

use crate::trace::Trace;
use crate::traced::DebuggedNode;

pub use command::{DATA, NodeCommand, SEED, SHARED, node_seed};
pub(crate) use files::{NodeFiles, copy_entries, create_data_dir, create_node_files};
pub(crate) use lines::{LineReader, line_input};
pub(crate) use logs::LogBatch;
pub use races::lacks_race_detector;
pub use resolve::{
    ProgramError, find_shim, is_compiled, resolve_argument, resolve_program, resolve_wrapped,
};
pub(crate) use secrets::StdoutRedactor;
pub(crate) use stderr::StderrLog;
pub(crate) use wire::push_line;

/// Returns a regular expression that is compiled on first use.
macro_rules! regex {
    ($pattern:expr) => {{
        static REGEX: std::sync::LazyLock<regex_lite::Regex> = std::sync::LazyLock::new(|| {
            regex_lite::Regex::new($pattern).expect("the pattern is valid")
        });
        &*REGEX
    }};
}
use regex;

/// The configuration of one node, adapter or client program.
#[derive(Clone, Debug)]
pub struct NodeSettings {
    /// The node's id in messages.
    pub name: NodeId,
    /// The command that starts the node.
    pub command: NodeCommand,
}

/// The configuration of a run whose nodes are child processes.
#[derive(Clone, Debug)]
pub struct ProgramSettings {
    /// The settings of each [process](swelkie_engine::ProcessId): the nodes, followed by any adapters
    /// and client programs.
    pub nodes: Vec<NodeSettings>,
    /// The run directory. The driver creates `nodes/<name>.stderr.log`, `nodes/<name>/data` and an
    /// empty `shared` directory in it.
    pub run_dir: PathBuf,
    /// `true` if the run directory is discarded after the run, so that no report may refer to it.
    pub temporary: bool,
    /// If this run repeats an earlier one, the path at which that run's traced programs saw their
    /// run directory.
    pub earlier_run_dir: Option<PathBuf>,
    /// The destination of the spans that the nodes record, if profiling is enabled.
    pub trace: Option<Trace>,
    /// The environment variables of the harness that traced programs inherit. In a live run,
    /// programs inherit all variables.
    pub inherited_variables: Vec<(OsString, OsString)>,
    /// `true` to preempt the threads of traced programs at random points, in order to find races.
    pub explore: bool,
    /// `true` to start traced programs in order, a little apart, because the engine starts all at once.
    pub staggers_starts: bool,
    /// `true` to give traced programs real sockets instead of simulated ones.
    pub host_network: bool,
    /// `true` to log the intercepted system calls of traced programs to `nodes/<name>.calls.log`.
    pub log_syscalls: bool,
    /// The traced node that gdb debugs, if any.
    pub debugged: Option<DebuggedNode>,
    /// The mean duration of a sync in the data directory of a traced program.
    pub disk_latency: Duration,
    /// The wall-clock time of traced programs at the start of the run. `None` means a time in the
    /// first days of 2035 that depends on the seed.
    pub start_date: Option<SystemTime>,
    /// The time that nodes have to exit at the end of the run: after their stdin is closed, and in
    /// a live run again after SIGTERM.
    pub shutdown_timeout: Duration,
    /// The seed of the run, from which the seed of each incarnation is derived.
    pub seed: Seed,
    /// The maximum length of a line in bytes.
    pub line_limit: usize,
    /// The number of bytes queued for one node above which its senders are throttled.
    pub backlog_limit: u64,
    /// The total number of queued and in-flight bytes above which the run ends with an overload.
    pub queue_limit: u64,
}

impl ProgramSettings {
    /// Creates settings with the default limits: 64 MiB per line, a backlog of 64 MiB per node, and
    /// 1 GiB queued in total.
    #[must_use]
    pub fn new(
        nodes: Vec<NodeSettings>,
        run_dir: impl Into<PathBuf>,
        seed: Seed,
    ) -> ProgramSettings {
        ProgramSettings {
            nodes,
            run_dir: run_dir.into(),
            temporary: false,
            earlier_run_dir: None,
            trace: None,
            inherited_variables: Vec::new(),
            explore: false,
            staggers_starts: true,
            host_network: false,
            log_syscalls: false,
            debugged: None,
            disk_latency: Duration::ZERO,
            start_date: None,
            shutdown_timeout: Duration::from_secs(1),
            seed,
            line_limit: 64 << 20,
            backlog_limit: 64 << 20,
            queue_limit: 1 << 30,
        }
    }

    /// Returns a warning if the user has redirected the records of the Antithesis SDKs to a file
    /// of their own, which the drivers do not read. `is_live` is `false` if the nodes are traced.
    #[must_use]
    pub fn antithesis_warning(&self, is_live: bool) -> Option<String> {
        let is_overridden = self
            .nodes
            .iter()
            .any(|node| antithesis::is_overridden(&node.command));
        (is_overridden || (is_live && antithesis::is_inherited())).then(|| {
            format!(
                "{} is set, so the assertions in that file were not checked; unset the variable to \
                 check them",
                antithesis::VARIABLE
            )
        })
    }
}

/// Callbacks that the driver invokes during a run.
pub struct Hooks<'a, C> {
    /// Called about every 100 ms or more often, and once at the end of the run. Use it to flush the
    /// journal, show progress or interrupt the core. Returning an error aborts the run.
    pub tick: &'a mut (dyn FnMut(&mut C, Time) -> io::Result<()> + Send),
}

/// A failure of the harness or the operating system that aborts a run. Never a node's failure.
#[derive(Debug, thiserror::Error)]
#[error("{context}: {source}")]
pub struct Error {
    context: String,
    source: io::Error,
    cause: Cause,
}

/// The cause of an [`Error`], as far as callers distinguish it.
#[derive(Debug, PartialEq, Eq)]
enum Cause {
    WrongArchitecture,
    PtraceDenied,
    Other,
}

impl Error {
    /// Returns `true` if a program, or Swelkie itself, is not built for this machine's architecture.
    /// The user can fix that.
    #[must_use]
    pub fn is_wrong_architecture(&self) -> bool {
        self.cause == Cause::WrongArchitecture
    }

    /// Returns `true` if the system does not permit Swelkie to trace a node.
    #[must_use]
    pub fn is_ptrace_denied(&self) -> bool {
        self.cause == Cause::PtraceDenied
    }

    pub(crate) fn new(context: impl Into<String>, source: io::Error) -> Error {
        Error {
            context: context.into(),
            source,
            cause: Cause::Other,
        }
    }

    pub(crate) fn wrong_architecture(context: impl Into<String>, reason: String) -> Error {
        Error {
            cause: Cause::WrongArchitecture,
            ..Error::new(context, io::Error::other(reason))
        }
    }

    pub(crate) fn ptrace_denied(source: io::Error) -> Error {
        let context = "failed to trace the node, which simulation requires (run `swelkie doctor` \
                       for advice, or omit --sim to run in real time)";
        Error {
            cause: Cause::PtraceDenied,
            ..Error::new(context, source)
        }
    }

    /// Returns the error for a node that the system has no resources to start.
    pub(crate) fn exhausted(reason: impl std::fmt::Display) -> Error {
        let help = "help: use fewer nodes or --jobs, or raise the limits that `ulimit -a` lists";
        let source = io::Error::other(format!("{reason}\n{help}"));
        Error::new("not enough system resources to start a node", source)
    }

    /// Wraps an error of [`Hooks::tick`].
    pub(crate) fn from_tick(source: io::Error) -> Error {
        Error::new("failed to write the results", source)
    }

    pub(crate) fn from_write(path: &Path, source: io::Error) -> Error {
        Error::with_path("failed to write", path, source)
    }

    pub(crate) fn with_path(context: &str, path: &Path, source: io::Error) -> Error {
        Error::new(format!("{context} {}", path.display()), source)
    }
}
