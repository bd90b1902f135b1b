//! What there is: workloads, built-in nodes, kinds of faults; for people, for help
//! and for completions.

use std::fmt::Write as _;

use swelkie_network::faults::FaultKind;
use swelkie_nodes::registry as nodes;
use swelkie_protocol::text::hint;
use swelkie_workloads::registry as workloads;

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
    format!("What the nodes promise: {}", workload_names())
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

/// `swelkie workloads`: the guide's page on the protocol, up to the workloads, or on one of them.
pub fn workloads(name: Option<&str>) -> &'static str {
    part(include_str!("../../../guide/protocol.md"), name)
}

/// `swelkie services`: the guide's page on services, up to the first, or on one of them.
pub fn services(name: Option<&str>) -> &'static str {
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
        _ => format!("{}, …: swelkie strategies", names[..SHOWN].join(", ")),
    }
}

/// `swelkie nodes`
pub fn nodes() -> String {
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
    out.push_str("\nThe dissemination strategies: swelkie strategies\n");
    out.push_str(
        "\nSet parameters after a colon: swelkie test -w broadcast --builtin flood-retry:retry=50ms,batch=16\n\
         As a process of its own:      swelkie node flood\n",
    );
    out
}

/// `swelkie strategies`
pub fn strategies() -> String {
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
