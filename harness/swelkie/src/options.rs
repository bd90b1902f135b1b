//! What a user asks for: the options of a run, as the command line and the
//! library API fill them in. Nothing is looked up or read yet; see
//! [`Plan`](crate::plan::Plan) for that.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use swelkie_checkers::availability::Availability;
use swelkie_engine::{EngineOptions, Rate, Recovery};
use swelkie_network::{Latency, node_names};
use swelkie_protocol::{Priority, Seed, Sensitivity};
use swelkie_workloads::topology::Shape;
use swelkie_workloads::{KeyRange, registry};

use crate::input::InputFile;

pub use swelkie_drivers::trace::TraceFormat;

/// The options of a run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The workload's name.
    pub workload: String,
    /// What is tested.
    pub target: Target,
    /// In-process nodes in virtual time instead of processes.
    pub sim: bool,
    /// The nodes' names.
    pub nodes: Vec<String>,
    /// The file that `nodes` was read from, if any. The run stores a copy.
    pub nodes_file: Option<InputFile>,
    /// How long operations are invoked.
    pub time_limit: Duration,
    /// How often, over all clients.
    pub rate: Rate,
    /// How many clients there are; none for as many as the workload wants.
    pub concurrency: Option<Concurrency>,
    /// Latency between nodes, and between nodes and services.
    pub latency: Latency,
    /// Latency of links with a client at either end.
    pub client_latency: Latency,
    /// Who is whose neighbour.
    pub topology: TopologyChoice,
    /// How urgent elements are and how far they may travel.
    pub labels: LabelChoice,
    /// The kinds of random faults; empty for none.
    pub nemesis: Vec<String>,
    /// Mean interval between their beginnings and ends.
    pub nemesis_interval: Duration,
    /// A schedule file.
    pub faults: Option<InputFile>,
    /// What the engine takes as it is: limits, and what a kill takes away.
    pub engine: EngineOptions,
    /// Where every random choice comes from.
    pub seed: Seed,
    /// How long a node may take to answer `init` and `topology`; ten times the latency at
    /// least.
    pub init_timeout: Duration,
    /// How long a client waits; none for 5 s (`lin-kv`: 1 s), or ten times the latency.
    pub rpc_timeout: Option<Duration>,
    /// How the run waits for recovery; ten times the latency at least.
    pub recovery: Recovery,
    /// How long the nodes must go on agreeing before the run ends, up to the bound of
    /// recovery; none for 2 s, and for all the time to the bound in a simulation.
    pub agreement: Option<Duration>,
    /// Keep the system calls of programs in virtual time.
    pub calls: bool,
    /// Stop threads of programs at random moments, to find races; in virtual time alone.
    pub explore: bool,
    /// The share of operations that must succeed.
    pub availability: Option<Availability>,
    /// Conditions on figures: `net.servers.msgs-per-op < 20`.
    pub assertions: Vec<String>,
    /// Every offence of a node makes the run invalid.
    pub strict: bool,
    /// Reads may show an element twice.
    pub allow_duplicates: bool,
    /// Which keys `kafka` and transactions write to.
    pub keys: KeyRange,
    /// How transactions are made and judged.
    pub transactions: registry::TransactionOptions,
    /// Every write of `lin-kv` has a value of its own.
    pub unique_values: bool,
    /// Where runs are kept.
    pub store: PathBuf,
    /// Write nothing to disk at all.
    pub no_store: bool,
    /// Draw `report.html`, the page of the run, when it is over.
    pub report: bool,
    /// Whose records stay on disk when the run is over.
    pub keep: Keep,
    /// Record messages.
    pub journal_messages: bool,
    /// Past this many bytes of messages bodies are left out of the journal, past twice as many
    /// messages that bring nobody anything new.
    pub journal_limit: u64,
    /// More bytes queued than this end the run as an overload.
    pub queue_limit: u64,
    /// The longest line a node may write, in bytes.
    pub line_limit: usize,
    /// Copy nodes' stderr to ours.
    pub log_stderr: bool,
    /// Print every message a node sends.
    pub log_net_send: bool,
    /// Print every message a node receives.
    pub log_net_recv: bool,
    /// Record where the time of built-in nodes goes.
    pub trace: Option<TraceFormat>,
    /// The command that runs this again, for reports; empty in the library.
    pub command: String,
}

/// Which runs keep their records: history, messages, what nodes wrote, what is drawn of
/// them. `results.json` and `faults.toml` stay in any case, so that a run is listed and
/// can be repeated.
///
/// A simulation that may lose its records is held in memory until it is over (up to
/// [`store::HELD`](swelkie_store::store::HELD) bytes), so that nothing is written to be deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// Every run does.
    #[default]
    All,
    /// Those that are not valid.
    Failed,
    /// None.
    None,
}

impl Keep {
    /// Whether a run that ends with this status keeps its records.
    #[must_use]
    pub fn keeps(self, exit_status: u8) -> bool {
        match self {
            Keep::All => true,
            Keep::Failed => exit_status != 0,
            Keep::None => false,
        }
    }
}

/// What is tested.
#[derive(Clone, Debug)]
pub enum Target {
    /// Processes.
    Binary(Binary),
    /// A built-in node: `flood`, `flood-retry:retry=100ms`.
    Builtin(String),
}

/// How node processes are started.
#[derive(Clone, Debug, Default)]
pub struct Binary {
    /// The program, as the user names it.
    pub program: PathBuf,
    /// Other programs for some nodes, by node name.
    pub programs: BTreeMap<String, PathBuf>,
    /// Arguments.
    pub args: Vec<OsString>,
    /// Variables added to the environment.
    pub env: Vec<(OsString, OsString)>,
    /// Working directory; none for the node's own data directory.
    pub cwd: Option<PathBuf>,
    /// Whether each node gets a HOME of its own.
    pub home: bool,
    /// A command the node's command is appended to: `strace -f`.
    pub wrap: Vec<OsString>,
}

/// How many clients there are.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Concurrency {
    /// This many in all.
    Clients(usize),
    /// This many times the number of nodes.
    PerNode(usize),
}

/// Who is whose neighbour.
#[derive(Clone, Debug)]
pub enum TopologyChoice {
    /// A shape by name.
    Shape(Shape),
    /// A JSON file: `{"n0": ["n1"], …}`.
    File(InputFile),
}

/// The labels that elements get.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelChoice {
    /// What priorities are drawn from; empty for none.
    pub priorities: Vec<Priority>,
    /// What sensitivities are drawn from; empty for none.
    pub sensitivities: Vec<Sensitivity>,
    /// How many members a team has; none for the node's own idea, or the default.
    pub team_size: Option<u32>,
    /// How many teams make a department, and so on.
    pub branching: Option<u32>,
}

/// What the user wrote is wrong; the text says what, where, what was expected and
/// what to do. Exit status 254.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UsageError(pub String);

impl From<String> for UsageError {
    fn from(text: String) -> UsageError {
        UsageError(text)
    }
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

    /// A run of this program as every node, with the defaults of [`Options::new`].
    #[must_use]
    pub fn binary(workload: &str, program: impl Into<PathBuf>) -> Options {
        let program = program.into();
        let node = Binary {
            program,
            ..Binary::default()
        };
        Options::new(workload, Target::Binary(node))
    }

    /// The defaults, also of the command line: five nodes called n0 to n4, a minute at 5
    /// operations a second on a clean and instant network, one client per node, a grid.
    ///
    /// The seed is 0; the command line draws one instead.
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
                bound: Duration::from_secs(10),
                fixed: false,
            },
            agreement: None,
            availability: None,
            assertions: Vec::new(),
            calls: false,
            explore: false,
            strict: false,
            allow_duplicates: false,
            keys: KeyRange::default(),
            transactions: registry::TransactionOptions::default(),
            unique_values: false,
            store: PathBuf::from("store"),
            no_store: false,
            report: true,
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
    /// The conditions on figures as this run can judge them: only one that waits for recovery
    /// to the end counts the messages of all that time.
    #[must_use]
    pub fn conditions(&self) -> Vec<String> {
        let workload = registry::build(&self.workload, &registry::Options::default());
        let waits = workload.is_ok_and(|workload| workload.final_invocation(0, 0).is_some());
        let waited_out = self.recovery.fixed || (self.sim && self.agreement.is_none());
        let sooner = waits && !waited_out;
        let mut conditions = self.assertions.clone();
        for text in conditions.iter_mut().filter(|_| sooner) {
            for name in ["msgs-per-op", "bytes-per-op"] {
                *text = text.replace(
                    &format!("net.servers.{name}"),
                    &format!("net.until-recovery.{name}"),
                );
            }
        }
        conditions
    }

    /// What is judged instead of what was asked for.
    pub(crate) fn other_conditions(&self) -> Vec<String> {
        let judged = self.conditions();
        let pairs = self.assertions.iter().zip(&judged);
        let other = pairs.filter(|(asked, judged)| asked != judged);
        let story = |(asked, judged)| {
            format!(
                "--assert '{asked}' is judged as '{judged}': Maelstrom counts messages for all its wait for recovery, and this run ends when the nodes agree; --recovery-fixed waits, too"
            )
        };
        other.map(story).collect()
    }
}
