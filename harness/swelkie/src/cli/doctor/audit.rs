//! `swelkie doctor audit`: does a program do the same again?

use std::fs;
use std::path::Path;

use swelkie_protocol::text::{excerpt, grouped};

use crate::cli::arguments::TestArguments;
use crate::cli::test_options::{Setting, value};
use crate::cli::{Failure, print, screen};
use crate::options::Options;

/// Shown under `swelkie doctor audit --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie doctor audit --bin ./my-node
  swelkie doctor audit -w broadcast --bin ./my_node.py --time-limit 20 --nemesis kill

Exit status: 0 it does the same, 1 it does not.";

const TURNS: [&str; 2] = ["first", "other"];

const FILES: &str = "\
What a program keeps in files of its own is not part of the run: let it keep them in $SWELKIE_DATA,
or delete them before each run.
";

const UNSEEN: &str = "\
Something in it comes from outside the run: a file that is not in $SWELKIE_DATA, what the kernel says of
files and processes (times, inodes, free ports, memory), or the processor's own random numbers (RDRAND).
Leave that out, or ask the system for the time and for random numbers instead.
";

/// What each node asked of the system, in words.
type Calls = Vec<Vec<String>>;

/// Plays the same run twice in virtual time and compares what the nodes asked of the system, and sent.
pub fn run(arguments: &TestArguments) -> Result<u8, Failure> {
    let mut test = arguments.options.clone();
    test.sim = Some(true);
    test.workload = test.workload.or(Setting::parse("echo").ok());
    let place = tempfile::tempdir()?;
    let mut options = test.resolve(value(&test.seed).unwrap_or(1))?;
    (options.calls, options.report) = (true, false);
    let [first, second] = TURNS.map(|turn| {
        options.store = place.path().join(turn);
        play(&options)
    });
    if told(&options.nodes, &first?, &second?)? {
        return Ok(1);
    }
    let [first, second] =
        TURNS.map(|turn| read(&place.path().join(turn).join("latest/messages.jsonl")));
    let (first, second) = (first?, second?);
    let Some((_, both)) = difference(&first, &second) else {
        print("Every node does the same again: the same system calls, the same messages.\n")?;
        return Ok(0);
    };
    print(&format!(
        "The nodes make the same system calls, but a message differs:\n{both}\n{UNSEEN}"
    ))?;
    Ok(1)
}

/// Where two lists first differ, and what each has there.
fn difference(first: &[String], second: &[String]) -> Option<(usize, String)> {
    let at = (0..first.len().max(second.len())).find(|&at| first.get(at) != second.get(at))?;
    let line =
        |lines: &[String]| excerpt(lines.get(at).map_or("nothing more", String::as_str), 300);
    Some((
        at,
        format!("  first   {}\n  second  {}\n", line(first), line(second)),
    ))
}

fn play(options: &Options) -> Result<Calls, Failure> {
    let report = options.run()?;
    report
        .warnings
        .iter()
        .for_each(|warning| screen::warn(warning));
    if report.milestones.zero.is_none() && options.store.ends_with(TURNS[0]) {
        let why = excerpt(&report.headline, 200);
        screen::warn(&format!(
            "the nodes did not come up ({why}), so only their start is compared; `swelkie test` says more"
        ));
    }
    let nodes = options.store.join("latest/nodes");
    let read = |node: &String| read(&nodes.join(format!("{node}.calls.log")));
    options.nodes.iter().map(read).collect()
}

fn read(path: &Path) -> Result<Vec<String>, Failure> {
    let text =
        fs::read(path).map_err(|error| Failure::Ours(format!("{}: {error}", path.display())))?;
    Ok(String::from_utf8_lossy(&text)
        .lines()
        .map(str::to_owned)
        .collect())
}

/// Says where nodes first make other calls. Tells whether any does.
fn told(names: &[String], first: &Calls, second: &Calls) -> Result<bool, Failure> {
    let mut differs = false;
    for ((name, first), second) in names.iter().zip(first).zip(second) {
        let Some((at, both)) = difference(first, second) else {
            continue;
        };
        differs = true;
        let opened = first[..at].iter().rfind(|call| call.starts_with("open"));
        print(&format!(
            "{name} does something else the second time, from its call {} on:\n{both}It had opened last: {}\n",
            grouped(at as u64 + 1),
            opened.map_or("nothing", String::as_str),
        ))?;
    }
    if differs {
        print(&format!("\n{FILES}"))?;
    }
    Ok(differs)
}
