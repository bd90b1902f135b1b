//! `swelkie doctor audit`: checks that a program is deterministic in simulation.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::{ArgGroup, ArgMatches, Args, Command, FromArgMatches};
use swelkie::internal::Plan;
use swelkie::{ExitStatus, Harness, Report, RunSpec, Seed};
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_spec::Key;
use swelkie_store::regular_file;

use crate::{environment, flags, print, terminal};

/// The text at the end of `swelkie doctor audit --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie doctor audit -w echo --bin ./my-node
  swelkie doctor audit -w broadcast --bin ./my_node.py --time-limit 20 --nemesis kill

An audit only compares the two runs. To find out whether they are correct, use `swelkie test`.

Exit status: 0 the two runs are identical, 1 they diverge, 2 they did too little to say.";

/// The names of the store directories of the two runs. They have the same length, because nodes
/// can see the paths of their data directories.
const RUN_NAMES: [&str; 2] = ["first", "other"];

const DIVERGENT_CALLS_HELP: &str = "\
help: a common cause is a file outside $SWELKIE_DATA, which is not part of the run. Keep the program's
files in $SWELKIE_DATA, or delete them before each run.
";

const DIVERGENT_MESSAGES_HELP: &str = "\
The message depends on something outside the run: a file that is not in $SWELKIE_DATA, kernel metadata
about files and processes (timestamps, inodes, free ports, memory), or the CPU's random numbers or counter.
help: remove that dependency, or get the time and random numbers from the operating system.
";

/// The maximum number of bytes that are shown of a differing line.
const MAX_LINE_LENGTH: usize = 300;

/// The number of system calls before a divergence in which an opened file is worth mentioning.
const RECENT_CALLS: usize = 20;

/// The options of a test that an audit does not have. It traces only programs, gives no verdict on
/// their answers, and keeps no records.
const OMITTED_OPTIONS: &[Key] = &[
    Key::Builtin,
    Key::Assert,
    Key::Availability,
    Key::Checker,
    Key::Model,
    Key::ConsistencyModels,
    Key::CheckerTimeout,
    Key::Strict,
    Key::Store,
    Key::NoStore,
    Key::NoReport,
    Key::NoMessages,
    Key::Trace,
    Key::LogStderr,
    Key::LogNetSend,
    Key::LogNetRecv,
    Key::Keep,
];

/// The arguments of `swelkie doctor audit`.
#[derive(Debug)]
pub(crate) struct AuditArguments {
    spec: RunSpec,
}

fn options() -> impl Iterator<Item = Key> {
    Key::ALL
        .iter()
        .copied()
        .filter(|key| !OMITTED_OPTIONS.contains(key))
}

impl Args for AuditArguments {
    fn augment_args(command: Command) -> Command {
        let program = ArgGroup::new("program")
            .args([Key::Bin.name(), Key::Server.name()])
            .multiple(true)
            .required(true);
        command.args(options().map(flags::flag)).group(program)
    }

    fn augment_args_for_update(command: Command) -> Command {
        AuditArguments::augment_args(command)
    }
}

impl FromArgMatches for AuditArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<AuditArguments, clap::Error> {
        let spec = flags::parse_spec(matches, options())?;
        Ok(AuditArguments { spec })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = AuditArguments::from_arg_matches(matches)?;
        Ok(())
    }
}

/// The logs of one run, with one line per call or message.
struct Recording {
    report: Report,
    /// The system calls of each node.
    calls: Vec<Vec<String>>,
    directory: PathBuf,
}

/// Simulates the same run twice, and compares the nodes' system calls and messages.
pub(crate) fn run(arguments: &AuditArguments, harness: &Harness) -> Result<ExitStatus> {
    let spec = audit_spec(arguments);
    environment::warn_about_dropped([&spec], harness);
    let scratch = swelkie_drivers::scratch::create()?;
    let [first_store, second_store] = RUN_NAMES.map(|name| scratch.path().join(name));
    let first = record(&spec, first_store, harness)?;
    let second = record(&spec, second_store, harness)?;

    // Messages are compared only if the system calls agree, which narrows down the cause.
    if report_divergent_calls(&first, &second)? || report_divergent_message(&first, &second)? {
        return Ok(ExitStatus::Failure);
    }

    let successes = first.report.metrics.get("ops.ok");
    let has_succeeded = successes.is_some_and(|count| count.as_f64() > 0.0);
    let obstacle = if first.report.milestones.zero.is_none() {
        Some("the nodes failed to start")
    } else if spec.has_operations() && !has_succeeded {
        Some("no operation succeeded")
    } else {
        None
    };
    if let Some(obstacle) = obstacle {
        print(&format!(
            "UNKNOWN: the two runs are identical, but {obstacle}\n\
             help: to see why, run `swelkie test --sim` with the same options\n"
        ))?;
        return Ok(ExitStatus::Inconclusive);
    }

    print(
        "Deterministic: every node made the same system calls and sent the same messages in both runs.\n",
    )?;
    Ok(ExitStatus::Success)
}

/// Returns the user's options as a simulation, with a seed if they have none.
fn audit_spec(arguments: &AuditArguments) -> RunSpec {
    let mut spec = arguments.spec.clone();
    spec.sim = Some(true);
    spec.no_report = Some(true);
    spec.run_to_end = Some(true);
    spec.seed.get_or_insert(Seed(1));
    spec
}

/// Executes a run in `store`, prints its warnings, and reads its system calls.
fn record(spec: &RunSpec, store: PathBuf, harness: &Harness) -> Result<Recording> {
    let directory = store.join("latest");
    let spec = RunSpec {
        store: Some(store),
        ..spec.clone()
    };
    let harness = Harness {
        log_syscalls: true,
        ..harness.clone()
    };
    let report = Plan::with_harness(&spec, &harness)?.run(&mut ())?;
    for warning in &report.warnings {
        terminal::warn(&warning.text);
    }

    let mut calls = Vec::new();
    for node in report.nodes() {
        calls.push(read_lines(
            &directory.join(format!("nodes/{node}.calls.log")),
        )?);
    }
    Ok(Recording {
        report,
        calls,
        directory,
    })
}

fn read_lines(path: &Path) -> Result<Vec<String>> {
    let text =
        regular_file::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(String::from_utf8_lossy(&text)
        .lines()
        .map(str::to_owned)
        .collect())
}

/// Prints the first divergent system call of each node. Returns `true` if any node diverges.
fn report_divergent_calls(first: &Recording, second: &Recording) -> Result<bool> {
    let mut warnings = first.report.warnings.iter().chain(&second.report.warnings);
    let has_known_cause = warnings.any(|warning| warning.kind.is_nondeterminism());

    let mut has_diverged = false;
    for (node, name) in first.report.nodes().iter().enumerate() {
        let calls = &first.calls[node];
        let Some(difference) = Difference::find(calls, &second.calls[node]) else {
            continue;
        };
        has_diverged = true;

        let position = grouped(difference.index as u64 + 1);
        print(&format!(
            "{name} diverges at system call {position}:\n{difference}"
        ))?;

        // Unless the cause is known, show the last `open` among the calls shortly before the
        // divergence. That file may hold state from outside the run.
        let mut recent_calls = calls[..difference.index].iter().rev().take(RECENT_CALLS);
        if !has_known_cause && let Some(open) = recent_calls.find(|call| call.starts_with("open")) {
            print(&format!("last open before the divergence: {open}\n"))?;
        }
    }
    if has_diverged && has_known_cause {
        print("\nThe warnings above name what the seed did not determine.\n")?;
    } else if has_diverged {
        print(&format!("\n{DIVERGENT_CALLS_HELP}"))?;
    }
    Ok(has_diverged)
}

/// Prints the first message that differs. Returns `true` if there is one.
fn report_divergent_message(first: &Recording, second: &Recording) -> Result<bool> {
    let first_messages = read_lines(&first.directory.join("messages.jsonl"))?;
    let second_messages = read_lines(&second.directory.join("messages.jsonl"))?;
    let Some(difference) = Difference::find(&first_messages, &second_messages) else {
        return Ok(false);
    };
    print(&format!(
        "The nodes made the same system calls, but a message differs:\n{difference}\n{DIVERGENT_MESSAGES_HELP}"
    ))?;
    Ok(true)
}

/// The first line at which two logs differ. It is displayed as that line of each log.
struct Difference<'a> {
    index: usize,
    first: Option<&'a String>,
    second: Option<&'a String>,
}

impl<'a> Difference<'a> {
    fn find(first: &'a [String], second: &'a [String]) -> Option<Difference<'a>> {
        (0..first.len().max(second.len()))
            .map(|index| Difference {
                index,
                first: first.get(index),
                second: second.get(index),
            })
            .find(|lines| lines.first != lines.second)
    }
}

impl fmt::Display for Difference<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        for (label, line) in [("first ", self.first), ("second", self.second)] {
            let line = line.map_or("(end of log)", String::as_str);
            writeln!(f, "  {label}  {}", excerpt(line, MAX_LINE_LENGTH))?;
        }
        Ok(())
    }
}
