//! The options of a test, defined once for the command line and for suite files.
//!
//! ```text
//!   command line ─ clap ──┐                      ┌─ resolve ─► Options of a run
//!   [[test]]     ─ serde ─┼─ or ─► TestOptions ──┤
//!   [defaults]   ─ serde ─┘                      └─ command ─► reproduce command
//! ```

mod reproduce;
mod resolve;
mod setting;
mod suite_keys;
pub(crate) mod syntax;

use std::ffi::{OsStr, OsString};
use std::num::NonZeroU32;
use std::path::{Component, Path, PathBuf};

use clap::{Arg, Args};
use merge::Merge;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use swelkie_protocol::diagnostic::Spanned;

use self::setting::List;
use super::arguments::{DuplicateRule, KeepRule, TraceRule};
use super::lists;
use swelkie::options::TopologyChoice;

pub(crate) use setting::{ParseError, Setting, Syntax, value, values};
pub(crate) use suite_keys::{ExpectKey, SeedsKey};

pub(crate) const TARGET: &str = "Node under test";
const NODES: &str = "Nodes";
const OPERATIONS: &str = "Operations";
const NETWORK: &str = "Network";
const FAULTS: &str = "Faults";
const VERDICT: &str = "Verdict";
pub(crate) const OUTPUT: &str = "Output";
pub(crate) const SWEEPS: &str = "Sweeps";
const LIMITS: &str = "Limits";

/// The options of a test.
//
// Every field is optional, so that the command line, a test and the defaults of its suite can be
// layered. The struct is flat because `#[serde(flatten)]` loses spans and unknown-key errors.
//
// `skip_serializing` keeps an option out of reproduce commands, `skip_deserializing` keeps it out
// of suite files, and `#[arg(skip)]` keeps it off the command line.
#[derive(Args, Clone, Debug, Default, Deserialize, JsonSchema, Merge, Serialize)]
#[command(mut_args(allow_negative_numbers))]
#[merge(strategy = merge::option::overwrite_none)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct TestOptions {
    /// Run this workload
    #[arg(short, long, value_name = "NAME", hide_possible_values = true, help = lists::workload_help(), help_heading = TARGET)]
    pub workload: Option<Setting<syntax::Workload>>,

    /// Test this program; NODE=PATH sets the program of one node (repeatable)
    #[arg(long, value_name = "PATH", help_heading = TARGET)]
    #[serde(default, with = "List::<syntax::Program>")]
    pub bin: Option<Vec<Setting<syntax::Program>>>,

    /// Test a built-in node, such as flood or flood-retry:retry=50ms (see `swelkie list nodes`)
    #[arg(long, value_name = "SPEC", hide_possible_values = true, help_heading = TARGET)]
    #[serde(default, deserialize_with = "setting::single")]
    #[schemars(with = "Setting<syntax::Builtin>")]
    pub builtin: Option<Vec<Setting<syntax::Builtin>>>,

    /// Simulate in virtual time: much faster, and deterministic for a given seed
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = TARGET)]
    pub sim: Option<bool>,

    /// Arguments for the node program; put them after -- if they start with a dash
    #[arg(value_name = "NODE ARGUMENTS", help_heading = TARGET)]
    #[serde(default, with = "List::<syntax::Argument>")]
    pub args: Option<Vec<Setting<syntax::Argument>>>,

    /// Run N nodes, named n0, n1, … [default: 5]
    #[arg(long, value_name = "N", help_heading = NODES)]
    pub node_count: Option<Setting<syntax::NodeCount>>,

    /// Run nodes with these names instead of n0, n1, …
    #[arg(long, value_name = "A,B,…", value_delimiter = ',', alias = "node", short_alias = 'n', conflicts_with = "node_count", help_heading = NODES, hide_short_help = true)]
    #[serde(default, with = "List::<syntax::NodeName>")]
    pub nodes: Option<Vec<Setting<syntax::NodeName>>>,

    /// Read node names from this file, one per line, as Maelstrom does
    #[arg(long, value_name = "FILE", conflicts_with = "node_count", hide = true, help_heading = NODES)]
    #[serde(skip_deserializing)]
    pub nodes_file: Option<Setting<syntax::NodesFile>>,

    /// Add a variable to the nodes' environment (repeatable)
    #[arg(long, value_name = "KEY=VALUE", help_heading = NODES, hide_short_help = true)]
    #[serde(default, with = "List::<syntax::Variable>")]
    pub env: Option<Vec<Setting<syntax::Variable>>>,

    /// Run the nodes in this directory [default: each node's data directory]
    #[arg(long, value_name = "DIR", help_heading = NODES, hide_short_help = true)]
    pub cwd: Option<Setting<syntax::Path>>,

    /// Give each node its own HOME
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = NODES, hide_short_help = true)]
    pub home: Option<bool>,

    /// Start each node through a command, such as 'strace -f'
    #[arg(long, value_name = "COMMAND", help_heading = NODES, hide_short_help = true)]
    pub wrap: Option<Setting<syntax::Command>>,

    /// Wait this long for a node to answer init and topology [default: 10s]
    #[arg(long, value_name = "TIME", help_heading = NODES, hide_short_help = true)]
    pub init_timeout: Option<Setting<syntax::PositiveSeconds>>,

    /// Delete a node's data directory when the node is killed
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = NODES, hide_short_help = true)]
    pub wipe: Option<bool>,

    /// Invoke operations for this long; a bare number means seconds [default: 1m]
    #[arg(long, value_name = "TIME", help_heading = OPERATIONS)]
    pub time_limit: Option<Setting<syntax::Seconds>>,

    /// Set the total operations per second, or max [default: 5]
    #[arg(long, value_name = "HZ", help_heading = OPERATIONS)]
    pub rate: Option<Setting<syntax::Rate>>,

    /// Use this many clients: 10, or 2n for two per node [default: 1n; lin-kv: 2n]
    #[arg(long, value_name = "CLIENTS", help_heading = OPERATIONS)]
    pub concurrency: Option<Setting<syntax::Concurrency>>,

    /// Run this program as each client, instead of a workload; --rate paces its requests
    #[arg(long, value_name = "PROGRAM", help_heading = OPERATIONS, hide_short_help = true)]
    pub client: Option<Setting<syntax::Path>>,

    /// Time out client requests after this long [default: 5s, lin-kv: 1s, or ten latencies]
    #[arg(long, value_name = "TIME", help_heading = OPERATIONS, hide_short_help = true)]
    pub rpc_timeout: Option<Setting<syntax::PositiveSeconds>>,

    /// Use this neighbor graph: line, grid, tree, tree3, tree4, total, ring, star,
    /// random-regular(4), small-world(4,0.1), scale-free(2), or a .json file [default: grid]
    #[arg(long, value_name = "SHAPE", help_heading = OPERATIONS)]
    pub topology: Option<Setting<syntax::Topology>>,

    /// Use N keys at a time in kafka and transactional workloads [default: 10]
    #[arg(long, value_name = "N", help_heading = OPERATIONS, hide_short_help = true)]
    pub key_count: Option<Setting<syntax::Count>>,

    /// Retire a key after N writes [default: 16]
    #[arg(long, value_name = "N", help_heading = OPERATIONS, hide_short_help = true)]
    pub max_writes_per_key: Option<Setting<syntax::Count>>,

    /// Limit transactions to N reads and writes [default: 4]
    #[arg(long, value_name = "N", help_heading = OPERATIONS, hide_short_help = true)]
    pub max_txn_length: Option<Setting<syntax::Count>>,

    /// Give every lin-kv write a unique value and let half of the cas operations succeed, so that
    /// histories of any length can be checked
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OPERATIONS, hide_short_help = true)]
    pub unique_values: Option<bool>,

    /// Send only reads and writes in lin-kv, for registers without compare-and-set
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OPERATIONS, hide_short_help = true)]
    pub no_cas: Option<bool>,

    /// Draw each value's priority from urgent, normal and bulk; values then are objects such as
    /// {"id":17,"priority":"urgent"}
    #[arg(long, value_name = "WORDS", value_delimiter = ',', help_heading = OPERATIONS, hide_short_help = true)]
    #[serde(default, with = "List::<syntax::Priority>")]
    pub priorities: Option<Vec<Setting<syntax::Priority>>>,

    /// Draw each value's sensitivity from team, department, everyone, or a level number (1 is the
    /// team); values then are objects that name the nodes allowed to see them, such as
    /// {"id":17,"sensitivity":"team","audience":["n0","n1"]}
    #[arg(long, value_name = "WORDS", value_delimiter = ',', help_heading = OPERATIONS, hide_short_help = true)]
    #[serde(default, with = "List::<syntax::Sensitivity>")]
    pub sensitivities: Option<Vec<Setting<syntax::Sensitivity>>>,

    /// Group N consecutive nodes into a team [default: 3, or the built-in node's]
    #[arg(long, value_name = "N", help_heading = OPERATIONS, hide_short_help = true)]
    pub team_size: Option<Setting<syntax::GroupSize>>,

    /// Group N teams into a department, and so on upward [default: 3, or the built-in node's]
    #[arg(long, value_name = "N", help_heading = OPERATIONS, hide_short_help = true)]
    pub branching: Option<Setting<syntax::GroupSize>>,

    /// Set the mean latency between nodes; a bare number means ms [default: 0s]
    #[arg(long, value_name = "TIME", help_heading = NETWORK)]
    pub latency: Option<Setting<syntax::Millis>>,

    /// Set the latency distribution: constant, uniform, exponential, normal(sd=20ms),
    /// lognormal(sd=20ms) or pareto(alpha=2.5) [default: constant]
    #[arg(long, value_name = "NAME", help_heading = NETWORK, hide_short_help = true)]
    pub latency_dist: Option<Setting<syntax::Text>>,

    /// Set the standard deviation of normal and lognormal latency [default: a quarter of the mean]
    #[arg(long, value_name = "TIME", help_heading = NETWORK, hide_short_help = true)]
    pub latency_sd: Option<Setting<syntax::Millis>>,

    /// Set the tail index of pareto latency [default: 3]
    #[arg(long, value_name = "ALPHA", help_heading = NETWORK, hide_short_help = true)]
    pub latency_alpha: Option<Setting<syntax::Alpha>>,

    /// Set the latency between clients and nodes: 5ms, '5ms exponential' [default: 0s]
    #[arg(long, value_name = "TIME", help_heading = NETWORK, hide_short_help = true)]
    pub client_latency: Option<Setting<syntax::Latency>>,

    /// Inject random faults of these kinds, separated by commas
    #[arg(long, value_name = "KINDS", value_delimiter = ',', help_heading = FAULTS)]
    #[serde(default, with = "List::<syntax::Fault>")]
    pub nemesis: Option<Vec<Setting<syntax::Fault>>>,

    /// Set the mean time between the starts and ends of random faults; a bare number means seconds
    /// [default: 10s]
    #[arg(long, value_name = "TIME", help_heading = FAULTS)]
    pub nemesis_interval: Option<Setting<syntax::PositiveSeconds>>,

    /// Inject the faults of this schedule, such as an earlier run's faults.toml; - for stdin
    #[arg(long, value_name = "FILE", help_heading = FAULTS)]
    pub faults: Option<Setting<syntax::Path>>,

    /// With --sim, also preempt threads at random to find races
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = FAULTS, hide_short_help = true)]
    pub explore: Option<bool>,

    /// With --sim, set the mean time of a sync in the data directory; other changes take a tenth as
    /// long; a bare number means ms [default: 0.2 ms]
    #[arg(long, value_name = "TIME", help_heading = FAULTS, hide_short_help = true)]
    pub disk_latency: Option<Setting<syntax::Millis>>,

    /// With --sim, start the nodes' clocks at this UTC date, such as 2038-01-19 or
    /// 2038-01-19T03:14:00Z [default: early in January 2035, depending on the seed]
    #[arg(long, value_name = "DATE", help_heading = FAULTS, hide_short_help = true)]
    pub start_date: Option<Setting<syntax::Date>>,

    /// Set the seed of every random choice [default: random, and printed]
    #[arg(long, value_name = "N", help_heading = FAULTS)]
    #[serde(skip_serializing)]
    pub seed: Option<Setting<syntax::Seed>>,

    /// Require this fraction of operations to succeed: total, 0.999 or 99.9%
    #[arg(long, value_name = "FRACTION", help_heading = VERDICT, hide_short_help = true)]
    pub availability: Option<Setting<syntax::Availability>>,

    /// Require a condition on a metric: 'net.until-recovery.msgs-per-op < 20'
    #[arg(long, value_name = "CONDITION", help_heading = VERDICT)]
    #[serde(default, with = "List::<syntax::Text>")]
    pub assert: Option<Vec<Setting<syntax::Text>>>,

    /// Also check the run with this program, which gets the run directory and exits with 0
    /// (valid), 1 (invalid) or 2 (unknown)
    #[arg(long, value_name = "PROGRAM", help_heading = VERDICT, hide_short_help = true)]
    pub checker: Option<Setting<syntax::Path>>,

    /// Wait this long for --checker [default: 1m]
    #[arg(long, value_name = "TIME", help_heading = VERDICT, hide_short_help = true)]
    pub checker_timeout: Option<Setting<syntax::PositiveSeconds>>,

    /// Treat every protocol violation as a failure
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = VERDICT, hide_short_help = true)]
    pub strict: Option<bool>,

    /// Forbid or allow reads that contain a value twice [default: forbid]
    #[arg(long, value_name = "RULE", hide_possible_values = true, help_heading = VERDICT, hide_short_help = true)]
    pub duplicates: Option<DuplicateRule>,

    /// Check transactions against these models: serializable, snapshot-isolation, read-committed,
    /// … [default: strict-serializable]
    #[arg(long, value_name = "MODELS", value_delimiter = ',', help_heading = VERDICT)]
    #[serde(default, with = "List::<syntax::Model>")]
    pub consistency_models: Option<Vec<Setting<syntax::Model>>>,

    /// Allow this long for recovery after faults; at least ten latencies [default: 10s]
    #[arg(long, value_name = "TIME", help_heading = VERDICT, hide_short_help = true)]
    pub recovery: Option<Setting<syntax::Seconds>>,

    /// Require the nodes to keep agreeing for this long [default: 2s; --sim: all of --recovery]
    #[arg(long, value_name = "TIME", help_heading = VERDICT, hide_short_help = true)]
    pub agreement: Option<Setting<syntax::Seconds>>,

    /// Wait for all of --recovery, then read once, as Maelstrom does; errors are retried
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = VERDICT, hide_short_help = true)]
    pub recovery_fixed: Option<bool>,

    /// Store runs in this directory [default: store]
    #[arg(long, value_name = "DIR", help_heading = OUTPUT, hide_short_help = true)]
    pub store: Option<Setting<syntax::Path>>,

    /// Write nothing to disk
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OUTPUT, hide_short_help = true)]
    pub no_store: Option<bool>,

    /// Do not write report.html; `swelkie report` can write it later
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OUTPUT, hide_short_help = true)]
    #[serde(skip_serializing)]
    pub no_report: Option<bool>,

    /// Do not record messages
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OUTPUT, hide_short_help = true)]
    pub no_messages: Option<bool>,

    /// Profile built-in nodes: flame (flame.svg)
    #[arg(long, value_name = "FORMAT", hide_possible_values = true, help_heading = OUTPUT, hide_short_help = true)]
    pub trace: Option<TraceRule>,

    /// Print what nodes write to stderr
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OUTPUT)]
    #[serde(skip)]
    pub log_stderr: Option<bool>,

    /// Print every message that is sent
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OUTPUT, hide_short_help = true)]
    #[serde(skip)]
    pub log_net_send: Option<bool>,

    /// Print every message that is delivered
    #[arg(long, num_args = 0, default_missing_value = "true", help_heading = OUTPUT, hide_short_help = true)]
    #[serde(skip)]
    pub log_net_recv: Option<bool>,

    /// Run this many seeds, regardless of the verdicts
    #[arg(long, value_name = "N", help_heading = SWEEPS)]
    #[serde(skip_serializing)]
    pub stress_count: Option<Setting<syntax::Count>>,

    /// Run seeds for this long, regardless of the verdicts; a bare number means seconds
    #[arg(long, value_name = "TIME", help_heading = SWEEPS, hide_short_help = true)]
    #[serde(skip_serializing)]
    pub stress_duration: Option<Setting<syntax::PositiveSeconds>>,

    /// Keep the records of these runs: failed, all or none [default: all for a single run, else
    /// failed]
    #[arg(long, value_name = "RUNS", hide_possible_values = true, help_heading = SWEEPS, hide_short_help = true)]
    #[serde(skip_serializing)]
    pub keep: Option<KeepRule>,

    /// End the run as overloaded when this much data is queued for slow readers [default: 1GiB]
    #[arg(long, value_name = "SIZE", help_heading = LIMITS, hide_short_help = true)]
    pub queue_limit: Option<Setting<syntax::Bytes>>,

    /// End the run as a message storm when this many copies of a message are in flight on one link
    /// [default: 5000]
    #[arg(long, value_name = "COPIES", help_heading = LIMITS, hide_short_help = true)]
    pub storm_limit: Option<Setting<syntax::Count>>,

    /// Discard and report output lines of nodes that are longer than this [default: 64MiB]
    #[arg(long, value_name = "SIZE", help_heading = LIMITS, hide_short_help = true)]
    pub line_limit: Option<Setting<syntax::Bytes>>,

    /// Omit message bodies from the journal beyond this size, and redundant messages beyond twice
    /// this size [default: 1GiB]
    #[arg(long, value_name = "SIZE", help_heading = LIMITS, hide_short_help = true)]
    pub journal_limit: Option<Setting<syntax::Bytes>>,

    /// Start at most N nodes at a time [default: 32]
    #[arg(long, value_name = "N", help_heading = LIMITS, hide_short_help = true)]
    pub spawn_limit: Option<Setting<syntax::Count>>,

    /// The name of the test, unique within the suite
    #[arg(skip)]
    #[serde(skip_serializing)]
    #[schemars(with = "Option<String>")]
    pub name: Option<Spanned<String>>,

    /// An earlier test that must pass; otherwise this test is skipped
    #[arg(skip)]
    #[serde(skip_serializing)]
    #[schemars(with = "Option<String>")]
    pub needs: Option<Spanned<String>>,

    /// The seeds to run: an array, a range such as "1..=20", or a count
    #[arg(skip)]
    #[serde(skip_serializing)]
    pub seeds: Option<SeedsKey>,

    /// The number of runs per seed
    #[arg(skip)]
    #[serde(skip_serializing)]
    pub repeat: Option<NonZeroU32>,

    /// The expected result: "valid", "invalid", "unknown", or a table such as
    /// { validity = "invalid", kind = "lost" }
    #[arg(skip)]
    #[serde(skip_serializing)]
    pub expect: Option<ExpectKey>,

    /// The time limit for all runs of the test together, such as "1m"
    #[arg(skip)]
    #[serde(skip_serializing)]
    pub budget: Option<Setting<syntax::PositiveSeconds>>,
}

/// Passes negative numbers to the value parser, whose error is clearer than "unexpected argument".
fn allow_negative_numbers(argument: Arg) -> Arg {
    const NUMERIC: [&str; 7] = ["N", "TIME", "HZ", "CLIENTS", "ALPHA", "FRACTION", "COPIES"];
    let names = argument.get_value_names().unwrap_or_default();
    let is_numeric = names.iter().any(|name| NUMERIC.contains(&name.as_str()));
    argument.allow_negative_numbers(is_numeric)
}

impl TestOptions {
    /// Fills the options that are not set from `defaults`.
    ///
    /// An option also overrides its alternative. For example, `builtin` overrides a default `bin`.
    #[must_use]
    pub(crate) fn or(&self, defaults: &TestOptions) -> TestOptions {
        let mut defaults = defaults.clone();
        if self.bin.is_some() || self.builtin.is_some() {
            (defaults.bin, defaults.builtin) = (None, None);
        }
        if self.nodes.is_some() || self.nodes_file.is_some() || self.node_count.is_some() {
            (defaults.nodes, defaults.node_count) = (None, None);
        }
        if self.store.is_some() || self.no_store == Some(true) {
            (defaults.store, defaults.no_store) = (None, None);
        }
        let mut merged = self.clone();
        merged.merge(defaults);
        merged
    }

    /// Converts paths that are relative to `directory` into paths from the current directory.
    pub(crate) fn rebase_paths(&mut self, directory: &Path) {
        if directory.as_os_str().is_empty() {
            return;
        }
        for setting in self.bin.iter_mut().flatten() {
            let program = setting.value();
            // A program without a slash is looked up in PATH.
            if program.path.to_string_lossy().contains('/') {
                let mut text =
                    OsString::from(program.node.map(|node| node + "=").unwrap_or_default());
                text.push(join(directory, &program.path));
                *setting = Setting::parse(text).expect("the path is not empty");
            }
        }
        let has_slash =
            |program: &&mut Setting<_>| program.text().as_encoded_bytes().contains(&b'/');
        let programs = self.checker.iter_mut().chain(&mut self.client);
        for program in programs.filter(has_slash) {
            rebase(program, directory);
        }
        let is_not_stdin = |text: &OsStr| text != "-";
        let schedule = self
            .faults
            .iter_mut()
            .filter(|file| is_not_stdin(file.text()));
        for setting in schedule.chain(&mut self.cwd).chain(&mut self.store) {
            rebase(setting, directory);
        }
        if let Some(setting) = &mut self.topology
            && matches!(setting.value(), TopologyChoice::File(_))
            && is_not_stdin(setting.text())
        {
            rebase(setting, directory);
        }
    }
}

fn rebase<S: Syntax>(setting: &mut Setting<S>, directory: &Path) {
    let path = join(directory, Path::new(setting.text()));
    *setting = Setting::parse(path).expect("a path with a directory is still a valid path");
}

/// Joins `directory` and `path`, without a redundant `./` in between.
fn join(directory: &Path, path: &Path) -> PathBuf {
    let components = path.components().filter(|part| *part != Component::CurDir);
    directory.join(components.collect::<PathBuf>())
}
