//! `swelkie list`, and the same lists for help texts, argument validation and completions.

use std::fmt::Write as _;

use clap::Subcommand;
use swelkie_network::faults::FaultKind;
use swelkie_nodes::registry as nodes;
use swelkie_protocol::text::hint;
use swelkie_workloads::registry as workloads;

use super::values::Word;
use super::{Failure, print};

/// The subcommands of `swelkie list`.
#[derive(Subcommand, Debug)]
pub enum Topic {
    /// List the built-in nodes
    Nodes,
    /// List the gossip strategies and their parameters
    Strategies,
    /// Explain the protocol and list the workloads, or show the messages of one workload
    Workloads {
        /// The workload: echo, broadcast, …
        #[arg(value_parser = Word { known: workload_words, check: check_workload })]
        name: Option<String>,
    },
    /// List the services that nodes may use, or show the messages of one service
    Services {
        /// The service
        #[arg(value_parser = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"])]
        name: Option<String>,
    },
    /// List the fault kinds that --nemesis accepts
    Faults,
}

/// Prints the list to stdout.
pub fn run(topic: &Topic) -> Result<u8, Failure> {
    match topic {
        Topic::Nodes => print(&nodes()),
        Topic::Strategies => print(&strategies()),
        Topic::Workloads { name } => print(workloads(name.as_deref())),
        Topic::Services { name } => print(services(name.as_deref())),
        Topic::Faults => print(&faults()),
    }?;
    Ok(0)
}

/// Every workload and what it demands.
pub fn workload_words() -> Vec<(&'static str, &'static str)> {
    let entries = workloads::WORKLOADS.iter();
    entries.map(|entry| (entry.name, entry.summary)).collect()
}

/// What is wrong with a workload's name.
pub fn check_workload(name: &str) -> Result<(), String> {
    if workloads::WORKLOADS.iter().any(|entry| entry.name == name) {
        return Ok(());
    }
    let name = name.to_owned();
    Err(workloads::Unknown { name }.to_string())
}

/// The workloads' names, separated by commas.
pub fn workload_names() -> String {
    let names: Vec<&str> = workload_words().iter().map(|word| word.0).collect();
    names.join(", ")
}

/// The help of `--workload`.
pub fn workload_help() -> String {
    format!("The workload to run: {}", workload_names())
}

/// Every built-in node and what it does.
pub fn node_words() -> Vec<(&'static str, &'static str)> {
    let entries = nodes::entries();
    entries.map(|entry| (entry.name, entry.summary)).collect()
}

/// What is wrong with a built-in node's spec.
pub fn check_node(spec: &str) -> Result<(), String> {
    nodes::resolve(spec)
        .map(|_| ())
        .map_err(|error| error.to_string())
}

/// Every kind of fault.
pub fn fault_words() -> Vec<(&'static str, &'static str)> {
    FaultKind::ALL
        .into_iter()
        .map(|kind| (kind.name(), kind.doc()))
        .collect()
}

/// What is wrong with the name of a kind of fault.
pub fn check_fault(word: &str) -> Result<(), String> {
    if FaultKind::parse(word).is_some() {
        return Ok(());
    }
    let names = FaultKind::ALL.map(FaultKind::name);
    let hint = hint(word, names);
    Err(format!(
        "no such fault{hint} (there are {})",
        names.join(", ")
    ))
}

/// The sound built-in nodes that answer a workload's requests, separated by commas.
pub fn nodes_for(workload: &str) -> String {
    let entries = nodes::entries();
    let fitting = entries.filter(|entry| !entry.planted && entry.workloads.contains(&workload));
    let names: Vec<&str> = fitting.map(|entry| entry.name).collect();
    names.join(", ")
}

/// `swelkie list workloads`: the guide's page on the protocol, up to the workloads, or on one of them.
fn workloads(name: Option<&str>) -> &'static str {
    part(include_str!("../../../guide/protocol.md"), name)
}

/// `swelkie list services`: the guide's page on services, up to the first, or on one of them.
fn services(name: Option<&str>) -> &'static str {
    part(include_str!("../../../guide/services.md"), name)
}

/// The section of this name, or what stands before all sections.
fn part(page: &'static str, name: Option<&str>) -> &'static str {
    let mut sections = page.split("\n## ");
    let section = match name {
        None => sections.next(),
        Some(name) => sections.find(|section| section.lines().next() == Some(name)),
    };
    section.expect("a section for each name")
}

/// Some of those nodes, where a whole list would hide what is said.
pub fn some_nodes_for(workload: &str) -> String {
    const SHOWN: usize = 4;
    let entries = nodes::entries().filter(|entry| entry.workloads.contains(&workload));
    let mut names: Vec<&str> = entries
        .filter(|entry| !entry.planted && !entry.storms)
        .map(|entry| entry.name)
        .collect();
    // The ones to begin with.
    names.sort_by_key(|name| !name.starts_with("flood"));
    match names.len() {
        0..=SHOWN => names.join(", "),
        _ => format!("{}, …: swelkie list strategies", names[..SHOWN].join(", ")),
    }
}

/// `swelkie list nodes`
fn nodes() -> String {
    let mut out = String::new();
    for planted in [false, true] {
        out.push_str(match planted {
            false => "",
            true => "\nDeliberately broken, to see what a verdict on them looks like:\n",
        });
        let others = nodes::entries().filter(|entry| entry.family.is_none());
        for entry in others.filter(|entry| entry.planted == planted) {
            describe(entry, &mut out);
        }
    }
    out.push_str("\nThe dissemination strategies: swelkie list strategies\n");
    out.push_str(
        "\nSet parameters after a colon: swelkie test -w broadcast --builtin flood-retry:retry=50ms,batch=16\n\
         As a process of its own:      swelkie node flood\n",
    );
    out
}

/// `swelkie list strategies`
fn strategies() -> String {
    let mut out = String::new();
    let mut family = "";
    for entry in nodes::entries() {
        let Some(its) = entry.family else { continue };
        if its != family {
            family = its;
            let _ = writeln!(out, "{}# {its}", if out.is_empty() { "" } else { "\n" });
        }
        describe(entry, &mut out);
    }
    out.push_str(
        "\nAs processes:     swelkie test -w broadcast --builtin sample:fanout=7\n\
         Simulated:        swelkie test -w broadcast --builtin sample:fanout=7 --sim\n\
         In the lab:       swelkie lab list\n",
    );
    out
}

/// `swelkie list faults`
fn faults() -> String {
    let mut out = String::new();
    for (name, description) in fault_words() {
        let _ = writeln!(out, "{name}\n    {description}");
    }
    out.push_str(
        "\nAt random:      swelkie test -w broadcast --builtin flood --nemesis partition,kill\n\
         By a schedule:  swelkie test -w broadcast --builtin flood --faults faults.toml\n",
    );
    out
}

/// What an entry does, promises and can be told.
fn describe(entry: &nodes::NodeEntry, out: &mut String) {
    let workloads = entry.workloads.join(", ");
    let _ = writeln!(out, "{}  [{workloads}]\n    {}", entry.name, entry.summary);
    if let Some(good_for) = nodes::good_for(entry.name) {
        let _ = writeln!(out, "    good for: {good_for}");
    }
    if !entry.planted {
        let _ = writeln!(out, "    {}", promises(entry.promises));
    }
    if entry.process_only {
        let _ = writeln!(out, "    runs as real processes only, not with --sim");
    }
    for parameter in entry.parameters {
        let nodes::Parameter {
            name,
            default,
            summary,
            kind,
        } = parameter;
        let _ = write!(out, "    {name}={default}  {summary}");
        match kind {
            nodes::Kind::Choice(words) => {
                let _ = writeln!(out, " ({})", words.join(" | "));
            }
            _ => out.push('\n'),
        }
    }
}

fn promises(promises: nodes::Promises) -> &'static str {
    if !promises.everybody {
        return "reaches everybody with a probability only";
    }
    match (promises.kill, promises.loss) {
        (true, true) => "keeps its promises when nodes are killed and messages are lost",
        (true, false) => "keeps its promises when nodes are killed",
        (false, true) => "keeps its promises when messages are lost",
        (false, false) => "keeps its promises as long as nothing goes wrong",
    }
}
