//! The options of a run, as set by the command line or through the library API.
//!
//! Options are not validated, and no files are read, until [`Options::plan`] is called.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use swelkie_checkers::availability::Availability;
use swelkie_engine::{EngineOptions, Rate, Recovery};
use swelkie_network::{Latency, node_names};
use swelkie_protocol::{Priority, Seed, Sensitivity};
use swelkie_store::ExitStatus;
use swelkie_workloads::topology::Shape;
use swelkie_workloads::{KeyConfig, registry};

use crate::input::InputFile;

pub use crate::error::UsageError;
pub use swelkie_drivers::trace::TraceFormat;

/// The default of [`Options::disk_latency`], which is typical of a fast SSD.
pub const DEFAULT_DISK_LATENCY: Duration = Duration::from_micros(200);

/// The range of [`Options::start_date`], in seconds since 1970: the years 1971 to 2199. It leaves
/// room for clock faults in a signed 64-bit count of nanoseconds.
const START_DATES: std::ops::Range<u64> = 31_536_000..7_258_118_400;

/// Returns `true` if a simulation can start at `date`.
pub(crate) fn is_valid_start_date(date: SystemTime) -> bool {
    date.duration_since(SystemTime::UNIX_EPOCH)
        .is_ok_and(|elapsed| START_DATES.contains(&elapsed.as_secs()))
}

/// The options of a run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The name of the workload, such as `broadcast`.
    pub workload: String,
    /// The node under test.
    pub target: Target,
    /// `true` to simulate the run in virtual time, `false` to run it live.
    pub sim: bool,
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The file that `nodes` was read from, if any. The run stores a copy.
    pub nodes_file: Option<InputFile>,
    /// The period during which operations are invoked.
    pub time_limit: Duration,
    /// The rate of operations over all clients.
    pub rate: Rate,
    /// The number of clients, or `None` for the workload's default.
    pub concurrency: Option<Concurrency>,
    /// A program to run as each client, or `None` for the workload's own clients. Requires the
    /// workload `none`.
    pub client: Option<PathBuf>,
    /// Latency between nodes, and between nodes and services.
    pub latency: Latency,
    /// Latency of links with a client at either end.
    pub client_latency: Latency,
    /// The neighbor graph sent in `topology` messages.
    pub topology: TopologyChoice,
    /// The priorities and sensitivities assigned to values.
    pub labels: LabelChoice,
    /// The kinds of random faults to inject. Empty for none.
    pub nemesis: Vec<String>,
    /// Mean time between the starts and ends of random faults.
    pub nemesis_interval: Duration,
    /// A fault schedule in TOML.
    pub faults: Option<InputFile>,
    /// Options passed unchanged to the engine: limits, and whether a kill wipes the node's data.
    pub engine: EngineOptions,
    /// The seed of every random choice.
    pub seed: Seed,
    /// The timeout for `init` and `topology`. Raised to at least ten times the latency.
    pub init_timeout: Duration,
    /// The timeout for client requests. `None` means 5 s (1 s for `lin-kv`) or ten times the
    /// latency, whichever is longer.
    pub rpc_timeout: Option<Duration>,
    /// The recovery phase. Its timeout is raised to at least ten times the latency.
    pub recovery: Recovery,
    /// The time for which the nodes must keep agreeing before the run ends, capped by the recovery
    /// timeout. `None` means 2 s in a live run, and the entire recovery phase in a simulation.
    pub agreement: Option<Duration>,
    /// `true` to log the system calls of simulated programs.
    pub log_syscalls: bool,
    /// `true` to preempt the threads of simulated programs at random, to find races.
    pub explore: bool,
    /// The mean duration of a sync in the data directory of a simulated program. Other changes take
    /// a tenth as long. `None` means [`DEFAULT_DISK_LATENCY`].
    pub disk_latency: Option<Duration>,
    /// The wall-clock time of a simulated program at the start of the run, in the years 1971 to
    /// 2199. `None` means a time in the first days of 2035 that depends on the seed.
    pub start_date: Option<SystemTime>,
    /// The fraction of operations that must succeed.
    pub availability: Option<Availability>,
    /// Assertions on metrics, such as `net.servers.msgs-per-op < 20`.
    pub assertions: Vec<String>,
    /// A program that checks the run directory in addition to the built-in checks: a path, or a
    /// name to look up in `PATH`.
    pub checker: Option<PathBuf>,
    /// The wall time after which `checker` is killed and the verdict is unknown.
    pub checker_timeout: Duration,
    /// `true` if any protocol violation makes the run invalid.
    pub strict: bool,
    /// `true` if a read may contain a value twice.
    pub allow_duplicates: bool,
    /// The keys that `kafka` and the transactional workloads write to.
    pub keys: KeyConfig,
    /// The length of transactions, and the consistency models to check.
    pub transactions: registry::TransactionOptions,
    /// `true` to give every `lin-kv` write a unique value.
    pub unique_values: bool,
    /// `true` to leave `cas` out of `lin-kv`.
    pub no_cas: bool,
    /// The directory in which runs are stored.
    pub store: PathBuf,
    /// `true` to write nothing to disk.
    pub no_store: bool,
    /// `true` to write `report.html` when the run ends.
    pub report: bool,
    /// `true` to also write the files that scripts for Maelstrom read: `results.edn`,
    /// `history.edn`, `node-logs/` and the store's `current` link.
    pub maelstrom_files: bool,
    /// The retention policy for the run's records.
    pub keep: Keep,
    /// `true` to record messages in `messages.jsonl`.
    pub journal_messages: bool,
    /// The journal size in bytes beyond which message bodies are omitted. Beyond twice this size,
    /// redundant messages are omitted too.
    pub journal_limit: u64,
    /// The number of queued bytes beyond which the run ends as overloaded.
    pub queue_limit: u64,
    /// The maximum length of a line written by a node, in bytes.
    pub line_limit: usize,
    /// `true` to copy the nodes' stderr to the stderr of this process.
    pub log_stderr: bool,
    /// `true` to print every message that is sent.
    pub log_net_send: bool,
    /// `true` to print every message that is delivered.
    pub log_net_recv: bool,
    /// The format in which to profile built-in nodes, or `None` for no profile.
    pub trace: Option<TraceFormat>,
    /// The command that reproduces the run, shown in reports. Empty by default.
    pub command: String,
}

/// The retention policy for a run's records: history, messages, node logs and HTML report.
///
/// `results.json` and `faults.toml` are always kept, so that the run can be listed and reproduced.
///
/// A simulation whose records may be discarded buffers them in memory, up to a limit, to avoid
/// writing files only to delete them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// Keep the records of every run.
    #[default]
    All,
    /// Keep the records of runs that are not valid.
    Failed,
    /// Keep no records.
    None,
}

impl Keep {
    /// Returns `true` if a run with this exit status keeps its records.
    #[must_use]
    pub fn keeps(self, exit_status: ExitStatus) -> bool {
        match self {
            Keep::All => true,
            Keep::Failed => exit_status != ExitStatus::Success,
            Keep::None => false,
        }
    }
}

/// The node under test.
#[derive(Clone, Debug)]
pub enum Target {
    /// An external program, run as one process per node.
    Binary(Binary),
    /// The spec of a built-in node, such as `flood` or `flood-retry:retry=100ms`.
    Builtin(String),
}

/// The command and environment of node processes.
#[derive(Clone, Debug, Default)]
pub struct Binary {
    /// The program, as given by the user: a path, or a name to look up in `PATH`.
    pub program: PathBuf,
    /// Per-node overrides of `program`, keyed by node name.
    pub programs: BTreeMap<String, PathBuf>,
    /// Arguments passed to the program.
    pub args: Vec<OsString>,
    /// Variables added to the environment.
    pub env: Vec<(OsString, OsString)>,
    /// The working directory, or `None` for each node's data directory.
    pub cwd: Option<PathBuf>,
    /// `true` to give each node its own `HOME`.
    pub home: bool,
    /// A command that prefixes the node's command, such as `strace -f`.
    pub wrap: Vec<OsString>,
}

/// The number of clients.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Concurrency {
    /// A total number of clients.
    Clients(usize),
    /// A number of clients per node.
    PerNode(usize),
}

/// The source of the neighbor graph.
#[derive(Clone, Debug)]
pub enum TopologyChoice {
    /// A generated shape, such as a grid.
    Shape(Shape),
    /// A JSON file: `{"n0": ["n1"], …}`.
    File(InputFile),
}

/// The priorities and sensitivities to assign to values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelChoice {
    /// The priorities to draw from. Empty for none.
    pub priorities: Vec<Priority>,
    /// The sensitivities to draw from. Empty for none.
    pub sensitivities: Vec<Sensitivity>,
    /// The number of members per team, or `None` for the built-in node's value or the default.
    pub team_size: Option<u32>,
    /// The number of teams per department, and so on upward. `None` is as for `team_size`.
    pub branching: Option<u32>,
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Target::Binary(binary) => write!(f, "{}", binary.program.display()),
            Target::Builtin(spec) => f.write_str(spec),
        }
    }
}

impl fmt::Display for Concurrency {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Concurrency::Clients(count) => write!(f, "{count}"),
            Concurrency::PerNode(count) => write!(f, "{count}n"),
        }
    }
}

impl fmt::Display for TopologyChoice {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            TopologyChoice::Shape(shape) => shape.fmt(f),
            TopologyChoice::File(file) => write!(f, "{}", file.path().display()),
        }
    }
}

impl Options {
    /// The number of nodes in [`Options::new`].
    pub const DEFAULT_NODE_COUNT: usize = 5;

    /// Creates options that run `program` on every node, with the defaults of [`Options::new`].
    #[must_use]
    pub fn binary(workload: &str, program: impl Into<PathBuf>) -> Options {
        let program = program.into();
        let node = Binary {
            program,
            ..Binary::default()
        };
        Options::new(workload, Target::Binary(node))
    }

    /// Creates options with the same defaults as the command line.
    ///
    /// The defaults are five nodes named `n0` to `n4` in a grid, one client per node, and five
    /// operations per second for one minute, without faults or latency. The seed is 0, whereas the
    /// command line picks a random seed.
    #[must_use]
    pub fn new(workload: &str, target: Target) -> Options {
        Options {
            workload: workload.to_owned(),
            target,
            sim: false,
            nodes: node_names(Options::DEFAULT_NODE_COUNT),
            nodes_file: None,
            time_limit: Duration::from_secs(60),
            rate: Rate::PerSecond(5.0),
            concurrency: None,
            client: None,
            latency: Latency::constant(Duration::ZERO),
            client_latency: Latency::constant(Duration::ZERO),
            topology: TopologyChoice::Shape(Shape::Grid),
            labels: LabelChoice::default(),
            nemesis: Vec::new(),
            nemesis_interval: Duration::from_secs(10),
            faults: None,
            engine: EngineOptions::default(),
            seed: Seed(0),
            init_timeout: Duration::from_secs(10),
            rpc_timeout: None,
            recovery: Recovery {
                timeout: Duration::from_secs(10),
                fixed: false,
            },
            agreement: None,
            availability: None,
            assertions: Vec::new(),
            checker: None,
            checker_timeout: Duration::from_secs(60),
            log_syscalls: false,
            explore: false,
            disk_latency: None,
            start_date: None,
            strict: false,
            allow_duplicates: false,
            keys: KeyConfig::default(),
            transactions: registry::TransactionOptions::default(),
            unique_values: false,
            no_cas: false,
            store: PathBuf::from("store"),
            no_store: false,
            report: true,
            maelstrom_files: false,
            keep: Keep::All,
            journal_messages: true,
            journal_limit: 1 << 30,
            queue_limit: 1 << 30,
            line_limit: 64 << 20,
            log_stderr: false,
            log_net_send: false,
            log_net_recv: false,
            trace: None,
            command: String::new(),
        }
    }
}

impl Options {
    /// Returns the assertions as they are evaluated for this run.
    ///
    /// Only a run that waits for the entire recovery phase counts the messages of that phase. In
    /// other runs, per-operation `net.servers` metrics are replaced by `net.until-recovery`.
    #[must_use]
    pub fn effective_assertions(&self) -> Vec<String> {
        let workload = registry::build(&self.workload, &registry::Options::default());
        let has_final_reads =
            workload.is_ok_and(|workload| workload.final_invocation(0, 0).is_some());
        let waits_for_timeout = self.recovery.fixed || (self.sim && self.agreement.is_none());
        let may_end_early = has_final_reads && !waits_for_timeout;
        let mut assertions = self.assertions.clone();
        for text in assertions.iter_mut().filter(|_| may_end_early) {
            for name in ["msgs-per-op", "bytes-per-op"] {
                *text = text.replace(
                    &format!("net.servers.{name}"),
                    &format!("net.until-recovery.{name}"),
                );
            }
        }
        assertions
    }

    /// Returns a warning for each assertion that [`Options::effective_assertions`] rewrites.
    pub(crate) fn assertion_warnings(&self) -> Vec<String> {
        let effective = self.effective_assertions();
        let pairs = self.assertions.iter().zip(&effective);
        let rewritten = pairs.filter(|(given, effective)| given != effective);
        let warning = |(given, effective)| {
            format!(
                "--assert '{given}' is evaluated as '{effective}': Maelstrom counts messages for the entire recovery phase, but this run ends when the nodes agree; pass --recovery-fixed to wait as Maelstrom does"
            )
        };
        rewritten.map(warning).collect()
    }
}
