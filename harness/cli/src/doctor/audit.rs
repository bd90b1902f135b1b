//! `swelkie doctor audit`: checks that a program is deterministic in simulation.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use swelkie::internal::Plan;
use swelkie::{ExitStatus, Harness, Report, RunSpec, Seed};
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_store::regular_file;
use swelkie_store::report::WarningKind;

use crate::arguments::TestArguments;
use crate::{environment, print, terminal};

/// The text at the end of `swelkie doctor audit --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie doctor audit --bin ./my-node
  swelkie doctor audit -w broadcast --bin ./my_node.py --time-limit 20 --nemesis kill

Exit status: 0 the two runs are identical, 1 they diverge.";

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

/// The logs of one run, with one line per call or message.
struct Recording {
    report: Report,
    /// The system calls of each node.
    calls: Vec<Vec<String>>,
    directory: PathBuf,
}

/// Simulates the same run twice, and compares the nodes' system calls and messages.
pub(crate) fn run(arguments: &TestArguments, harness: &Harness) -> Result<ExitStatus> {
    let spec = audit_spec(arguments);
    environment::warn_about_dropped([&spec], harness);
    let scratch = swelkie_drivers::scratch::create()?;
    let [first_store, second_store] = RUN_NAMES.map(|name| scratch.path().join(name));
    let first = record(&spec, first_store, harness)?;
    let has_started = first.report.milestones.zero.is_some();
    if !has_started {
        let headline = excerpt(&first.report.headline, 200);
        terminal::warn(&format!(
            "the nodes failed to start ({headline}), so only startup is compared; run `swelkie test` for details"
        ));
    }
    let second = record(&spec, second_store, harness)?;

    // Messages are compared only if the system calls agree, which narrows down the cause.
    if report_divergent_calls(&first, &second)? || report_divergent_message(&first, &second)? {
        return Ok(ExitStatus::Failure);
    }
    print(
        "Deterministic: every node made the same system calls and sent the same messages in both runs.\n",
    )?;
    Ok(ExitStatus::Success)
}

/// Returns the user's options as a simulation, with a seed and a workload if they are missing.
fn audit_spec(arguments: &TestArguments) -> RunSpec {
    let mut spec = arguments.flags.spec.clone();
    spec.sim = Some(true);
    spec.no_report = Some(true);
    spec.run_to_end = Some(true);
    spec.seed.get_or_insert(Seed(1));
    if spec.client.is_none() {
        spec.workload.get_or_insert_with(|| "echo".to_owned());
    }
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
    let has_known_cause = warnings.any(|warning| warning.kind == WarningKind::Nondeterminism);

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
