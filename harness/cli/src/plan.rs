//! Formats a plan for `--dry-run`.

use std::time::Duration;

use swelkie_protocol::text::{counted, three_digits};
use swelkie_protocol::units::exact_duration;
use swelkie_report::summary::{SummaryWriter, safe};

use swelkie::plan::Plan;

/// The maximum number of nodes whose neighbors are listed.
const MAX_LISTED_NODES: usize = 25;

/// Formats a resolved plan for the terminal.
#[must_use]
pub(crate) fn format_plan(plan: &Plan) -> String {
    let mut out = SummaryWriter::new(false);
    let summary = &plan.summary;
    out.fact("workload", &summary.workload);
    out.fact(
        "nodes",
        &format!(
            "{} ({}, {})",
            format_names(&summary.nodes),
            safe(&summary.target),
            summary.mode
        ),
    );
    let limit = exact_duration(Duration::from_secs_f64(summary.time_limit_s));
    let rate = match summary.rate {
        Some(rate) => format!("{} per second", three_digits(rate)),
        None => "as fast as possible".to_owned(),
    };
    let clients = counted(summary.concurrency as u64, "client", "clients");
    let operations = match &*summary.workload {
        "none" if summary.client.is_none() => format!("none for {limit}"),
        _ => format!("{rate} for {limit} from {clients}"),
    };
    out.fact("operations", &operations);
    if let Some(client) = &summary.client {
        out.fact("client", &safe(client));
    }
    if let Some(labels) = &summary.labels {
        out.fact("labels", labels);
    }
    out.fact("latency", &summary.latency);
    out.fact("seed", &summary.seed.to_string());
    write_topology(&mut out, plan);
    for warning in &plan.warnings {
        out.fact("warning", &safe(warning));
    }
    write_schedule(&mut out, plan);
    out.into_text()
}

fn format_names(nodes: &[String]) -> String {
    let listed = nodes
        .iter()
        .take(8)
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(" ");
    match nodes.len() {
        ..=8 => listed,
        count => format!("{listed} … {}, {count} in total", nodes[count - 1]),
    }
}

fn write_topology(out: &mut SummaryWriter, plan: &Plan) {
    let (Some(topology), Some(name)) = (&plan.topology, &plan.summary.topology) else {
        return;
    };
    out.fact("topology", &safe(name));
    let nodes = &plan.summary.nodes;
    for (node, name) in nodes.iter().enumerate().take(MAX_LISTED_NODES) {
        let neighbors: Vec<&str> = topology
            .neighbors(node)
            .iter()
            .map(|&other| nodes[other].as_str())
            .collect();
        out.fact("", &format!("{name}: {}", neighbors.join(" ")));
    }
    if nodes.len() > MAX_LISTED_NODES {
        out.fact(
            "",
            &format!("… and {} more", nodes.len() - MAX_LISTED_NODES),
        );
    }
}

fn write_schedule(out: &mut SummaryWriter, plan: &Plan) {
    match plan.summary.faults {
        0 => out.fact("faults", "none"),
        count => out.fact(
            "faults",
            &format!("{count}, reproducible with this schedule:"),
        ),
    }
    if !plan.schedule_toml.trim().is_empty() && plan.summary.faults > 0 {
        out.blank_line();
        for line in plan.schedule_toml.lines() {
            out.line(line);
        }
    }
}
