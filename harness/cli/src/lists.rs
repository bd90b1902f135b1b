//! `swelkie list`: the built-in nodes, workloads, services and kinds of fault.

use std::fmt::Write as _;

use anyhow::Result;
use clap::Subcommand;
use swelkie::{ExitStatus, Harness};
use swelkie_faults::FaultKind;
use swelkie_nodes::registry::{Guarantees, Kind, NodeEntry, Registry, TopologyUse};
use swelkie_protocol::text::unknown;

use super::error::{bail_usage, usage_error};
use super::flags::workload_parser;
use super::print;

/// The subcommands of `swelkie list`.
#[derive(Subcommand, Debug)]
pub(crate) enum Topic {
    /// List the built-in nodes, or describe one
    Nodes {
        /// The node: echo, raft, …
        name: Option<String>,
    },
    /// List the gossip strategies and their parameters, or describe one
    Strategies {
        /// The strategy: flood, sample, …
        name: Option<String>,
    },
    /// Explain the protocol and list the workloads, or show the messages of one workload
    Workloads {
        /// The workload: echo, broadcast, …
        #[arg(value_parser = workload_parser())]
        name: Option<String>,
    },
    /// List the services that nodes may use, or show the messages of one service
    Services {
        /// The service
        #[arg(value_parser = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"])]
        name: Option<String>,
    },
    /// List the fault kinds that --nemesis accepts, or describe one
    Faults {
        /// The kind: partition, kill, …
        name: Option<String>,
    },
}

/// Prints the list to stdout.
pub(crate) fn run(topic: &Topic, harness: &Harness) -> Result<ExitStatus> {
    let text = match topic {
        Topic::Nodes { name: None } => nodes(harness),
        Topic::Strategies { name: None } => strategies(harness),
        // Look the name up among both nodes and strategies. `--builtin` accepts both, so users need
        // not know which list has the name.
        Topic::Nodes { name: Some(name) } | Topic::Strategies { name: Some(name) } => {
            let mut out = String::new();
            describe(harness.registry.get(name).map_err(usage_error)?, &mut out);
            out
        }
        Topic::Workloads { name } => workloads(name.as_deref()).to_owned(),
        Topic::Services { name } => services(name.as_deref()).to_owned(),
        Topic::Faults { name: None } => faults(&harness.program_name()),
        Topic::Faults { name: Some(name) } => {
            let Some(kind) = FaultKind::parse(name) else {
                let names = FaultKind::ALL.map(FaultKind::name);
                bail_usage!("{}", unknown("fault kind", name, names));
            };
            describe_fault(kind)
        }
    };
    print(&text)?;
    Ok(ExitStatus::Success)
}

/// Returns the built-in nodes for `workload`, except buggy nodes, separated by commas.
pub(crate) fn nodes_for(workload: &str, registry: &Registry) -> String {
    let names: Vec<&str> = registry
        .entries()
        .filter(|entry| !entry.hidden && entry.workloads.contains(&workload))
        .map(|entry| entry.name)
        .collect();
    names.join(", ")
}

/// Returns the guide's section on the workload `name`, or its introduction to the protocol.
fn workloads(name: Option<&str>) -> &'static str {
    guide_section(include_str!("../guide/protocol.md"), name)
}

/// Returns the guide's section on the service `name`, or its introduction to services.
fn services(name: Option<&str>) -> &'static str {
    guide_section(include_str!("../guide/services.md"), name)
}

/// Returns the section of a Markdown page with the heading `name`, or the text before all sections.
fn guide_section(page: &'static str, name: Option<&str>) -> &'static str {
    let mut sections = page.split("\n## ");
    let section = match name {
        None => sections.next(),
        Some(name) => sections.find(|section| section.lines().next() == Some(name)),
    };
    section.expect("the guide has a section for every workload and service")
}

/// Returns the output of `swelkie list nodes`.
fn nodes(harness: &Harness) -> String {
    let mut out = String::new();
    // Gossip strategies have their own list.
    let (hidden, regular): (Vec<_>, Vec<_>) = harness
        .registry
        .entries()
        .filter(|entry| !entry.is_strategy())
        .partition(|entry| entry.hidden);

    for entry in regular {
        describe(entry, &mut out);
    }
    out.push_str("\nNodes that misbehave on purpose, so that you can see what Swelkie reports:\n");
    for entry in hidden {
        describe(entry, &mut out);
    }

    let program = harness.program_name();
    let _ = writeln!(
        out,
        "\nList the gossip strategies: {program} list strategies"
    );
    let _ = write!(
        out,
        "\nSet parameters after a colon: {program} test -w broadcast --builtin flood-retry:retry=50ms,batch=16\n\
         Run as a standalone process:  {program} node flood\n",
    );
    out
}

/// Returns the output of `swelkie list strategies`.
fn strategies(harness: &Harness) -> String {
    let mut out = String::new();
    let mut current_family = None;
    for entry in harness
        .registry
        .entries()
        .filter(|entry| entry.is_strategy())
    {
        let family = entry.family.unwrap_or("custom");
        // Consecutive strategies of one family share a heading.
        if current_family != Some(family) {
            if current_family.is_some() {
                out.push('\n');
            }
            let _ = writeln!(out, "# {family}");
            current_family = Some(family);
        }
        describe(entry, &mut out);
    }

    let program = harness.program_name();
    let _ = write!(
        out,
        "\nRun live:         {program} test -w broadcast --builtin sample:fanout=7\n\
         Simulate:         {program} test -w broadcast --builtin sample:fanout=7 --sim\n\
         Run experiments:  {program} lab list\n",
    );
    out
}

/// The keys with which a fault in a schedule file reacts to the run.
const REACTIVE_KEYS: &str = r#"
In a schedule file, a fault can also react to the run:
    match = { type = "ack" }          Apply a link fault only to matching messages
    skip = 2, count = 1               Let two matching messages pass, and end after one more
    on = { sent = { type = "ack" } }  Start on an event: `sent`, `delivered` or `log = "regex"`,
                                      with optional `from`, `to`, `skip` and `times`
    until = { log = "elected" }       End on an event
    after = "first-ack"               Wait until the fault with this name has ended
    targets = "sender"                Or `receiver`, `busiest`, a `last-sent` group, a fault's name
    optional = true                   Allow a Valid verdict even if the fault never fires
"#;

/// Returns the output of `swelkie list faults`.
fn faults(program: &str) -> String {
    let mut out = String::new();
    for kind in FaultKind::ALL {
        out.push_str(&describe_fault(kind));
    }
    out.push_str(REACTIVE_KEYS);
    let _ = write!(
        out,
        "\nInject at random:  {program} test -w broadcast --builtin flood --nemesis partition,kill\n\
         Use a schedule:    {program} test -w broadcast --builtin flood --faults faults.toml\n",
    );
    out
}

fn describe_fault(kind: FaultKind) -> String {
    format!("{kind}\n    {}\n", kind.doc())
}

/// Appends the summary, guarantees and parameters of a node to `out`.
fn describe(entry: &NodeEntry, out: &mut String) {
    out.push_str(entry.name);
    if !entry.workloads.is_empty() {
        let _ = write!(out, "  [{}]", entry.workloads.join(", "));
    }
    out.push('\n');

    if !entry.summary.is_empty() {
        let _ = writeln!(out, "    {}", entry.summary);
    }
    if let Some(good_for) = entry.use_case {
        let _ = writeln!(out, "    good for: {good_for}");
    }
    // Omit the guarantees of a hidden node, which misbehaves on purpose. It may have a deliberate
    // bug that breaks them.
    if let Some(guarantees) = entry.guarantees
        && !entry.hidden
    {
        let _ = writeln!(out, "    {}", describe_guarantees(guarantees));
    }
    match entry.topology {
        TopologyUse::Never => out.push_str("    ignores the topology\n"),
        TopologyUse::WhenNamed => out.push_str("    naming a topology sets among=neighbors\n"),
        // Add no line here. The node's summary or its `among` parameter already says how it uses
        // the topology.
        TopologyUse::Always | TopologyUse::ByParameter | TopologyUse::Undeclared => {}
    }
    if entry.process_only {
        let _ = writeln!(out, "    runs as real processes only, not with --sim");
    }

    for parameter in entry.parameters {
        let _ = write!(
            out,
            "    {}={}  {}",
            parameter.name, parameter.default, parameter.summary
        );
        if let Kind::Choice(choices) = &parameter.kind {
            let _ = write!(out, " ({})", choices.join(" | "));
        }
        out.push('\n');
    }
}

fn describe_guarantees(guarantees: Guarantees) -> &'static str {
    if !guarantees.reaches_all {
        return "probabilistic: does not guarantee delivery to all nodes";
    }
    match (guarantees.survives_kill, guarantees.tolerates_loss) {
        (true, true) => "tolerates kills and message loss",
        (true, false) => "tolerates kills",
        (false, true) => "tolerates message loss",
        (false, false) => "correct only without faults",
    }
}
