//! `swelkie doctor audit`: checks that a program is deterministic in simulation.

use std::path::Path;

use anyhow::{Context as _, Result};
use swelkie::ExitStatus;
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_store::regular_file;

use crate::arguments::TestArguments;
use crate::test_options::{Setting, value};
use crate::{print, terminal};
use swelkie::options::Options;

/// The text at the end of `swelkie doctor audit --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie doctor audit --bin ./my-node
  swelkie doctor audit -w broadcast --bin ./my_node.py --time-limit 20 --nemesis kill

Exit status: 0 the two runs are identical, 1 they diverge.";

/// The names of the store directories of the two runs.
const RUN_NAMES: [&str; 2] = ["first", "other"];

const DIVERGENT_CALLS_HELP: &str = "\
help: files outside $SWELKIE_DATA are not part of the run. Keep the program's files in $SWELKIE_DATA,
or delete them before each run.
";

const DIVERGENT_MESSAGES_HELP: &str = "\
The message depends on something outside the run: a file that is not in $SWELKIE_DATA, kernel metadata
about files and processes (timestamps, inodes, free ports, memory), or hardware random numbers (RDRAND).
help: remove that dependency, or get the time and random numbers from the operating system.
";

/// The system call log of each node, one line per call.
type SyscallLogs = Vec<Vec<String>>;

/// Simulates the same run twice, and compares the nodes' system calls and messages.
pub(crate) fn run(arguments: &TestArguments) -> Result<ExitStatus> {
    let mut test = arguments.options.clone();
    test.sim = Some(true);
    if test.client.is_none() {
        test.workload = test.workload.or(Setting::parse("echo").ok());
    }
    let scratch = tempfile::tempdir()?;
    let mut options = test.resolve(value(&test.seed).unwrap_or(1))?;
    (options.log_syscalls, options.report) = (true, false);
    let [first, second] = RUN_NAMES.map(|name| {
        options.store = scratch.path().join(name);
        record_syscalls(&options)
    });
    if report_divergence(&options.nodes, &first?, &second?)? {
        return Ok(ExitStatus::Failure);
    }
    let [first, second] =
        RUN_NAMES.map(|name| read_lines(&scratch.path().join(name).join("latest/messages.jsonl")));
    let (first, second) = (first?, second?);
    let Some((_, comparison)) = first_difference(&first, &second) else {
        print(
            "Deterministic: every node made the same system calls and sent the same messages in both runs.\n",
        )?;
        return Ok(ExitStatus::Success);
    };
    print(&format!(
        "The nodes made the same system calls, but a message differs:\n{comparison}\n{DIVERGENT_MESSAGES_HELP}"
    ))?;
    Ok(ExitStatus::Failure)
}

/// Returns the index at which two logs first differ, and both lines formatted for display.
fn first_difference(first: &[String], second: &[String]) -> Option<(usize, String)> {
    let index =
        (0..first.len().max(second.len())).find(|&index| first.get(index) != second.get(index))?;
    let line =
        |lines: &[String]| excerpt(lines.get(index).map_or("(end of log)", String::as_str), 300);
    Some((
        index,
        format!("  first   {}\n  second  {}\n", line(first), line(second)),
    ))
}

fn record_syscalls(options: &Options) -> Result<SyscallLogs> {
    let report = options.run()?;
    report
        .warnings
        .iter()
        .for_each(|warning| terminal::warn(warning));
    if report.milestones.zero.is_none() && options.store.ends_with(RUN_NAMES[0]) {
        let headline = excerpt(&report.headline, 200);
        terminal::warn(&format!(
            "the nodes failed to start ({headline}), so only startup is compared; run `swelkie test` for details"
        ));
    }
    let nodes = options.store.join("latest/nodes");
    let read_log = |node: &String| read_lines(&nodes.join(format!("{node}.calls.log")));
    options.nodes.iter().map(read_log).collect()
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
fn report_divergence(names: &[String], first: &SyscallLogs, second: &SyscallLogs) -> Result<bool> {
    let mut differs = false;
    for ((name, first), second) in names.iter().zip(first).zip(second) {
        let Some((index, comparison)) = first_difference(first, second) else {
            continue;
        };
        differs = true;
        let last_open = first[..index].iter().rfind(|call| call.starts_with("open"));
        print(&format!(
            "{name} diverges at system call {}:\n{comparison}last open before the divergence: {}\n",
            grouped(index as u64 + 1),
            last_open.map_or("none", String::as_str),
        ))?;
    }
    if differs {
        print(&format!("\n{DIVERGENT_CALLS_HELP}"))?;
    }
    Ok(differs)
}
