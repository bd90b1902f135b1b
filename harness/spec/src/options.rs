//! The table of all options of `swelkie test`.
//!
//! Each entry of the table defines a field of [`RunSpec`] and a variant of [`Key`]. The flag on the
//! command line and the key in suite files are generated from the same entry.

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::availability::Availability;
use swelkie_checkers::bank::NegativeBalances;
use swelkie_checkers::set::Duplicates;
use swelkie_engine::Rate;
use swelkie_faults::FaultKind;
use swelkie_network::Latency;
use swelkie_protocol::units::split_duration;
use swelkie_protocol::{Priority, Seed, Sensitivity};

use crate::syntax::{
    ARGUMENT, ASSERTION, AVAILABILITY, COMMAND, CONCURRENCY, COUNT, DATE, DISTRIBUTION, DUPLICATES,
    FAULT_KIND, FAULTS, FRACTION, Form, GROUP_SIZE, InvalidValue, KEEP, LATENCY, LONG_COUNT, List,
    MILLIS, MODEL, NAME, NEGATIVE_BALANCES, NODE_COUNT, NODE_PATH, NODES_FILE, PATH,
    POSITIVE_SECONDS, PRIORITY, RATE, ROLE, SECONDS, SEED, SENSITIVITY, SIZE, SWITCH, Shorthand,
    Syntax as _, TOPOLOGY, TRACE, VARIABLE, Written,
};
use crate::values::{
    Concurrency, Faults, Keep, LatencyDistribution, ModelName, NodeList, NodePath, Role,
    TopologyChoice, TraceFormat, Variable,
};

/// Defines [`RunSpec`] and [`Key`], and the methods that access a field by its key.
///
/// An entry has the form `Variant("name") => field: Type = SYNTAX;`. Its doc comment is also the
/// help of the flag and the description in the schema of suite files. An optional
/// `#[default = "…"]` describes the default value for the same readers.
macro_rules! options {
    ($(
        $(#[doc = $doc:literal])+
        $(#[default = $default:literal])?
        $key:ident($name:literal) => $field:ident: $type:ty = $syntax:expr;
    )+) => {
        /// The specification of a run: one field for each option of `swelkie test`.
        ///
        /// `None` means that an option has its default value. Each field is documented with the help
        /// of its flag, so `--time-limit` stands for `time_limit`. Relative paths refer to the current
        /// directory.
        ///
        /// Create a specification with [`RunSpec::builder`], or set fields directly. Nothing is
        /// validated, and no file is read, until the run starts.
        ///
        /// A specification serializes as a map of the options that are set, with the keys and
        /// values of a suite file. A value that is not UTF-8 becomes `{"bytes": […]}`.
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct RunSpec {
            $(
                // Wrap the help in HTML tags so that rustdoc treats it as plain text. As Markdown,
                // `--sim` would be rendered with an en dash.
                #[doc = "<p>"]
                $(#[doc = $doc])+
                $(#[doc = concat!("</p><p>Default: ", $default)])?
                #[doc = "</p>"]
                pub $field: Option<$type>,
            )+
            /// `true` if the files in `args` have been looked up, for example in the directory of a
            /// suite. Otherwise, planning looks them up in the current directory.
            #[doc(hidden)]
            pub has_resolved_args: bool,
        }

        /// An option of a [`RunSpec`]. It is displayed as its flag, such as `--time-limit`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Key {
            $(
                #[doc = concat!("The option `", $name, "`.")]
                $key,
            )+
        }

        impl Key {
            /// All options, in the order of the help and of reproduce commands.
            pub const ALL: &[Key] = &[$(Key::$key),+];

            /// Returns the name of the option in files, which is also its flag without the dashes.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Key::$key => $name,)+
                }
            }

            /// Returns the description of the option, as an imperative sentence.
            #[must_use]
            pub fn description(self) -> &'static str {
                match self {
                    $(Key::$key => concat!($($doc),+).trim_start(),)+
                }
            }

            /// Returns the [description](Key::description), followed by the default value.
            #[must_use]
            pub fn help(self) -> &'static str {
                match self {
                    $(Key::$key => concat!($($doc),+ $(, " [default: ", $default, "]")?).trim_start(),)+
                }
            }

            /// Returns the way in which the option is written.
            #[must_use]
            pub fn form(self) -> Form {
                match self {
                    $(Key::$key => $syntax.form(),)+
                }
            }
        }

        #[doc(hidden)]
        impl RunSpec {
            /// Returns `true` if the option is set.
            #[must_use]
            pub fn is_set(&self, key: Key) -> bool {
                match key {
                    $(Key::$key => self.$field.is_some(),)+
                }
            }

            /// Unsets an option.
            pub fn unset(&mut self, key: Key) {
                match key {
                    $(Key::$key => self.$field = None,)+
                }
            }

            /// Parses and sets the field of an option.
            fn parse_field(&mut self, key: Key, texts: &[OsString]) -> Result<(), InvalidValue> {
                match key {
                    $(Key::$key => self.$field = Some($syntax.parse(texts)?),)+
                }
                Ok(())
            }

            /// Checks an option that was set in code.
            ///
            /// # Errors
            /// Returns an error if the value is outside the range that the flag accepts.
            pub fn check_option(&self, key: Key) -> Result<(), InvalidValue> {
                match key {
                    $(Key::$key => self.$field.iter().try_for_each(|value| $syntax.check(value)),)+
                }
            }

            /// Returns the written form of an option, or `None` if it is not set.
            pub(crate) fn write_option(&self, key: Key) -> Option<Vec<Written>> {
                match key {
                    $(Key::$key => self.$field.as_ref().map(|value| $syntax.write(value)),)+
                }
            }

            /// Takes each option that is not set from `defaults`.
            pub(crate) fn fill(self, defaults: RunSpec) -> RunSpec {
                RunSpec {
                    has_resolved_args: match self.args {
                        Some(_) => self.has_resolved_args,
                        None => defaults.has_resolved_args,
                    },
                    $($field: self.$field.or(defaults.$field),)+
                }
            }
        }
    };
}

options! {
    /// Run this workload
    Workload("workload") => workload: String = NAME;

    /// With --sim, run this server on each node. --bin then names the adapter that passes requests
    /// to the server from another host. To use a different server on some nodes or roles, add
    /// --server n0=PATH
    Server("server") => server: Vec<NodePath> = List(NODE_PATH, Shorthand::Table);

    /// Test this program. To run a different program on some nodes, repeat the flag, as in --bin
    /// n0,n1=./other
    Bin("bin") => bin: Vec<NodePath> = List(NODE_PATH, Shorthand::Table);

    /// Test a built-in node, such as flood or flood-retry:retry=50ms (see `swelkie list nodes`)
    Builtin("builtin") => builtin: String = NAME;

    /// Simulate the run on a virtual clock. This is usually faster, and the same seed repeats the
    /// run exactly
    Sim("sim") => sim: bool = SWITCH;

    /// Arguments for the node program, which follow -- at the end of the command
    Args("args") => args: Vec<OsString> = List(ARGUMENT, Shorthand::None);

    /// Run N nodes, named n0, n1, …
    #[default = "5"]
    NodeCount("node-count") => node_count: usize = NODE_COUNT;

    /// Run nodes with these names instead of n0, n1, …
    Nodes("nodes") => nodes: Vec<String> = List(NAME, Shorthand::Commas);

    /// Read node names from this file, one per line, as Maelstrom does
    NodesFile("nodes-file") => nodes_file: NodeList = NODES_FILE;

    /// Name a group of nodes, as in web=n1,n2, for other options and fault schedules (repeatable)
    Role("role") => role: Vec<Role> = List(ROLE, Shorthand::TableOfLists);

    /// Send client operations only to these nodes or roles; faults still reach all nodes
    #[default = "all nodes"]
    Frontends("frontends") => frontends: Vec<String> = List(NAME, Shorthand::Commas);

    /// Keep the last N nodes out of the cluster until an operator fault adds them
    Spares("spares") => spares: usize = NODE_COUNT;

    /// Start each node's data directory as a copy of this directory. To use a different one for
    /// some nodes or roles, add --initial-data n0=DIR
    InitialData("initial-data") => initial_data: Vec<NodePath> = List(NODE_PATH, Shorthand::Table);

    /// Set a variable in the nodes' environment; a name alone passes on Swelkie's own value, which
    /// simulated nodes would not inherit (repeatable)
    Env("env") => env: Vec<Variable> = List(VARIABLE, Shorthand::Table);

    /// Run the nodes in this directory
    #[default = "each node's data directory"]
    Cwd("cwd") => cwd: PathBuf = PATH;

    /// Give each node its own HOME
    Home("home") => home: bool = SWITCH;

    /// Start each node through a command, such as 'strace -f'
    Wrap("wrap") => wrap: Vec<OsString> = COMMAND;

    /// Wait this long for a node to answer init and topology
    #[default = "10s"]
    InitTimeout("init-timeout") => init_timeout: Duration = POSITIVE_SECONDS;

    /// Wait this long for nodes to exit after their input ends, and again after SIGTERM
    #[default = "1s"]
    ShutdownTimeout("shutdown-timeout") => shutdown_timeout: Duration = SECONDS;

    /// Start a node again a second after it exits by itself, as a service manager would
    Restart("restart") => restart: bool = SWITCH;

    /// Delete a node's data directory when the node is killed
    Wipe("wipe") => wipe: bool = SWITCH;

    /// Send requests for this long; a bare number means seconds
    #[default = "1m"]
    TimeLimit("time-limit") => time_limit: Duration = SECONDS;

    /// Send this many requests per second in total; max sends as many as possible
    #[default = "5; bank: 100"]
    Rate("rate") => rate: Rate = RATE;

    /// Use this many clients, such as 10, or 2n for two per node
    #[default = "1n; lin-kv: 2n; bank: 4n"]
    Concurrency("concurrency") => concurrency: Concurrency = CONCURRENCY;

    /// Run this program as each client, instead of a workload; --rate paces its requests
    Client("client") => client: PathBuf = PATH;

    /// Send most requests to the nodes that served their last one, as clients that follow a leader do
    StickyClients("sticky-clients") => sticky_clients: bool = SWITCH;

    /// Time out client requests after this long
    #[default = "5s, lin-kv: 1s, or ten latencies"]
    RpcTimeout("rpc-timeout") => rpc_timeout: Duration = POSITIVE_SECONDS;

    /// Choose which nodes are neighbors: line, grid, tree, tree3, tree4, total, ring, star,
    /// random-regular(4), small-world(4,0.1), scale-free(2), or a .json file
    #[default = "grid"]
    Topology("topology") => topology: TopologyChoice = TOPOLOGY;

    /// Use N keys at a time in kafka and transactional workloads
    #[default = "10"]
    KeyCount("key-count") => key_count: usize = COUNT;

    /// Retire a key after N writes
    #[default = "16"]
    MaxWritesPerKey("max-writes-per-key") => max_writes_per_key: u64 = LONG_COUNT;

    /// Limit transactions to N reads and writes
    #[default = "4"]
    MaxTxnLength("max-txn-length") => max_txn_length: usize = COUNT;

    /// Give every lin-kv write a unique value and let half of the cas operations succeed, so that
    /// histories of any length can be checked
    UniqueValues("unique-values") => unique_values: bool = SWITCH;

    /// Send only reads and writes in lin-kv, for registers without compare-and-set
    NoCas("no-cas") => no_cas: bool = SWITCH;

    /// Generate no dequeues before the final drain of queue, so that no timeout can excuse a lost item
    DrainOnly("drain-only") => drain_only: bool = SWITCH;

    /// Choose each value's priority at random from urgent, normal and bulk; values then are objects
    /// such as {"id":17,"priority":"urgent"}
    Priorities("priorities") => priorities: Vec<Priority> = List(PRIORITY, Shorthand::Commas);

    /// Choose each value's sensitivity at random from team, department, everyone, or a level number
    /// (1 is the team); values then are objects that name the nodes allowed to see them, such as
    /// {"id":17,"sensitivity":"team","audience":["n0","n1"]}
    Sensitivities("sensitivities") => sensitivities: Vec<Sensitivity> = List(SENSITIVITY, Shorthand::Commas);

    /// Group N consecutive nodes into a team
    #[default = "3, or the built-in node's"]
    TeamSize("team-size") => team_size: u32 = GROUP_SIZE;

    /// Group N teams into a department, and so on upward
    #[default = "3, or the built-in node's"]
    Branching("branching") => branching: u32 = GROUP_SIZE;

    /// Delay each message between nodes by this long, such as 100ms or 1s; a bare number means
    /// milliseconds
    #[default = "0s, or 200us with --sim"]
    Latency("latency") => latency: Duration = MILLIS;

    /// Set the latency distribution: constant, uniform (from zero to twice the mean), exponential,
    /// normal(sd=20ms), lognormal(sd=20ms) or pareto(alpha=2.5)
    #[default = "constant"]
    LatencyDist("latency-dist") => latency_dist: LatencyDistribution = DISTRIBUTION;

    /// Drop this share of the messages between nodes, such as 5%, from the start of the run to its end
    #[default = "0%"]
    Loss("loss") => loss: f64 = FRACTION;

    /// Delay each message between a client and a node by this long, such as 5ms or '5ms
    /// exponential'
    #[default = "0s"]
    ClientLatency("client-latency") => client_latency: Latency = LATENCY;

    /// Deliver the messages of each link in order and at most once, as TCP does; faults can still
    /// drop messages
    Fifo("fifo") => fifo: bool = SWITCH;

    /// Reproduce Maelstrom's timing, which lowers the measured latency of broadcasts: the nodes start
    /// in no order, the clients take turns, and a request waits for the first message that is on its
    /// way to the same node
    MaelstromTiming("maelstrom-timing") => maelstrom_timing: bool = SWITCH;

    /// With --sim, give programs real sockets on this machine instead of simulated ones; no fault
    /// affects them, and the run is not reproducible
    HostNetwork("host-network") => host_network: bool = SWITCH;

    /// Inject random faults of these kinds, separated by commas
    Nemesis("nemesis") => nemesis: Vec<FaultKind> = List(FAULT_KIND, Shorthand::Commas);

    /// Start or end each kind of fault this often, on average; a bare number means seconds
    #[default = "10s"]
    NemesisInterval("nemesis-interval") => nemesis_interval: Duration = POSITIVE_SECONDS;

    /// Inject the faults that this schedule lists, such as the faults.toml of an earlier run. To
    /// read it from stdin, pass -
    Faults("faults") => faults: Faults = FAULTS;

    /// With --sim, also preempt threads at random to find races
    Explore("explore") => explore: bool = SWITCH;

    /// With --sim, set the mean time of a sync in the data directory; other changes take a tenth as
    /// long; a bare number means ms
    #[default = "0.2 ms"]
    DiskLatency("disk-latency") => disk_latency: Duration = MILLIS;

    /// With --sim, start the nodes' clocks at this UTC date, such as 2038-01-19 or
    /// 2038-01-19T03:14:00Z; most TLS certificates have expired by the default date
    #[default = "early in January 2035, depending on the seed"]
    StartDate("start-date") => start_date: SystemTime = DATE;

    /// Base all random choices on this number, so that you can repeat them
    #[default = "a new seed, which is printed"]
    Seed("seed") => seed: Seed = SEED;

    /// Require this share of the operations to succeed, such as 99.9% or total. Pass majority to
    /// require that the cluster keeps working while a minority of its nodes is down (repeatable)
    Availability("availability") => availability: Vec<Availability> = List(AVAILABILITY, Shorthand::None);

    /// Fail unless a metric meets this condition, such as 'net.servers.msgs-per-op < 20'
    Assert("assert") => assert: Vec<Assertion> = List(ASSERTION, Shorthand::None);

    /// Also check the run with this program, which gets the run directory and exits with 0
    /// (valid), 1 (invalid) or 2 (unknown)
    Checker("checker") => checker: PathBuf = PATH;

    /// Also check that the history is linearizable, using this program as the model of a correct
    /// system
    Model("model") => model: PathBuf = PATH;

    /// Wait this long for --checker, and for each answer of --model
    #[default = "1m"]
    CheckerTimeout("checker-timeout") => checker_timeout: Duration = POSITIVE_SECONDS;

    /// Treat every protocol violation as a failure
    Strict("strict") => strict: bool = SWITCH;

    /// Forbid or allow a value that one read lists twice, or that is dequeued twice
    #[default = "forbid; queue: allow"]
    Duplicates("duplicates") => duplicates: Duplicates = DUPLICATES;

    /// Forbid or allow a balance below zero in bank
    #[default = "forbid"]
    NegativeBalances("negative-balances") => negative_balances: NegativeBalances = NEGATIVE_BALANCES;

    /// Check transactions against these models, such as serializable or read-committed. For
    /// counters and sets, pass linearizable to forbid stale reads
    #[default = "strict-serializable"]
    ConsistencyModels("consistency-models") => consistency_models: Vec<ModelName> = List(MODEL, Shorthand::Commas);

    /// Give the nodes this long to catch up at the end of the test; they always get at least ten
    /// times the latency
    #[default = "10s"]
    Recovery("recovery") => recovery: Duration = SECONDS;

    /// End the recovery early once the nodes have agreed for this long
    #[default = "2s; --sim: all of --recovery"]
    Agreement("agreement") => agreement: Duration = SECONDS;

    /// Wait for all of --recovery, then read once, as Maelstrom does; errors are retried
    RecoveryFixed("recovery-fixed") => recovery_fixed: bool = SWITCH;

    /// Read about every 100 ms during --recovery, to measure when the nodes catch up. A limit on a
    /// time that reads measure, such as time.recovery, turns this on
    RecoveryFrequent("recovery-frequent") => recovery_frequent: bool = SWITCH;

    /// Finish the test even after a node has returned something impossible, instead of stopping
    /// early
    RunToEnd("run-to-end") => run_to_end: bool = SWITCH;

    /// Store runs in this directory
    #[default = "store"]
    Store("store") => store: PathBuf = PATH;

    /// Keep no files: record the run in a temporary directory, and delete that afterward
    NoStore("no-store") => no_store: bool = SWITCH;

    /// Do not write report.html; `swelkie report` can write it later
    NoReport("no-report") => no_report: bool = SWITCH;

    /// Do not record messages. This saves time, but leaves only the reads to time the values
    NoMessages("no-messages") => no_messages: bool = SWITCH;

    /// Profile the `tracing` spans of Rust nodes: flame (flame.svg)
    Trace("trace") => trace: TraceFormat = TRACE;

    /// Print what nodes write to stderr
    LogStderr("log-stderr") => log_stderr: bool = SWITCH;

    /// Print every message that is sent
    LogNetSend("log-net-send") => log_net_send: bool = SWITCH;

    /// Print every message that is delivered
    LogNetRecv("log-net-recv") => log_net_recv: bool = SWITCH;

    /// Keep the records and the nodes' data directories of these runs: failed, all or none
    #[default = "all for a single run, else failed"]
    Keep("keep") => keep: Keep = KEEP;

    /// End the run as overloaded when this much data is queued for slow readers
    #[default = "1GiB"]
    QueueLimit("queue-limit") => queue_limit: u64 = SIZE;

    /// End the run as a message storm when this many copies of a message are in flight on one link
    #[default = "5000"]
    StormLimit("storm-limit") => storm_limit: u64 = LONG_COUNT;

    /// Discard and report output lines of nodes that are longer than this
    #[default = "64MiB"]
    LineLimit("line-limit") => line_limit: u64 = SIZE;

    /// Omit message bodies from the journal beyond this size, and redundant messages beyond twice
    /// this size
    #[default = "1GiB"]
    JournalLimit("journal-limit") => journal_limit: u64 = SIZE;

    /// Start at most N nodes at a time
    #[default = "32"]
    SpawnLimit("spawn-limit") => spawn_limit: usize = COUNT;
}

#[doc(hidden)]
impl RunSpec {
    /// Parses and sets an option. `texts` are the elements of a list. Any other option takes the
    /// last text, which for a switch is `true` or `false`.
    ///
    /// A `latency` such as `2ms exponential` also sets `latency-dist`.
    ///
    /// # Errors
    /// Returns an error, and leaves the option unchanged, if a text is malformed or out of range,
    /// or names another distribution of latency than the one that is set.
    pub fn parse_option(&mut self, key: Key, texts: &[OsString]) -> Result<(), InvalidValue> {
        let text = texts
            .last()
            .and_then(|text| text.to_str())
            .unwrap_or_default();
        let (mean, distribution) = match (key, split_duration(text)) {
            (Key::Latency, (mean, rest)) if !rest.is_empty() => (
                Some(MILLIS.parse(&[mean.into()])?),
                DISTRIBUTION.parse(&[rest.into()])?,
            ),
            (Key::LatencyDist, _) => (None, DISTRIBUTION.parse(texts)?),
            _ => return self.parse_field(key, texts),
        };

        if self.latency_dist.is_some_and(|other| other != distribution) {
            return Err(InvalidValue {
                text: text.to_owned(),
                reason: "`latency` and `latency-dist` name different distributions".into(),
            });
        }
        self.latency = mean.or(self.latency);
        self.latency_dist = Some(distribution);
        Ok(())
    }
}

impl Key {
    /// Returns the option with this [name](Key::name).
    #[must_use]
    pub fn from_name(name: &str) -> Option<Key> {
        Key::ALL.iter().copied().find(|key| key.name() == name)
    }

    /// Returns `true` if the values from a suite's defaults, a test and the command line add up.
    /// For any other option, the last of these replaces the others.
    #[must_use]
    #[doc(hidden)]
    pub fn adds_up(self) -> bool {
        matches!(self, Key::Assert | Key::Availability | Key::Env)
    }

    /// Returns `false` if the option affects only what is printed or kept. Such options are omitted
    /// from reproduce commands and stored runs.
    #[must_use]
    pub fn is_reproduced(self) -> bool {
        !matches!(
            self,
            Key::NoReport | Key::Keep | Key::LogStderr | Key::LogNetSend | Key::LogNetRecv
        )
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Key::Args => f.write_str("node arguments"),
            key => write!(f, "--{}", key.name()),
        }
    }
}
