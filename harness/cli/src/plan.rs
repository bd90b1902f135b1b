//! Formats a plan for `--dry-run`.

use itertools::Itertools as _;
use swelkie::Rate;
use swelkie::internal::Plan;
use swelkie_protocol::text::{counted, three_digits};
use swelkie_protocol::units::exact_duration;
use swelkie_report::summary::{SummaryWriter, safe};

/// The maximum number of nodes that are named.
const MAX_NAMED_NODES: usize = 8;
/// The maximum number of nodes whose neighbors are listed.
const MAX_LISTED_NODES: usize = 25;

/// Formats a resolved plan for the terminal.
#[must_use]
pub(crate) fn format_plan(plan: &Plan) -> String {
    let spec = plan.spec();
    let nodes = spec.nodes();
    let target = safe(&spec.target());

    let mut out = SummaryWriter::new(false);
    out.fact("workload", spec.workload());
    out.fact(
        "nodes",
        &format!("{} ({target}, {})", format_names(&nodes), spec.mode()),
    );
    out.fact("operations", &format_operations(plan));
    if let Some(client) = &spec.client {
        out.fact("client", &safe(&client.to_string_lossy()));
    }
    if let Some(labels) = plan.labels() {
        out.fact("labels", &labels.to_string());
    }
    out.fact("latency", &plan.latency().to_string());
    for condition in plan.link_conditions() {
        out.fact("network", &safe(condition));
    }
    out.fact("seed", &spec.seed().0.to_string());
    write_topology(&mut out, plan, &nodes);
    for warning in plan.warnings() {
        out.fact("warning", &safe(&warning.text));
    }
    write_schedule(&mut out, plan);
    out.into_text()
}

fn format_names(nodes: &[String]) -> String {
    let named = nodes.iter().take(MAX_NAMED_NODES).join(" ");
    match nodes.last() {
        Some(last) if nodes.len() > MAX_NAMED_NODES => {
            format!("{named} … {last}, {} in total", nodes.len())
        }
        _ => named,
    }
}

fn format_operations(plan: &Plan) -> String {
    let spec = plan.spec();
    let schedule = plan.schedule();
    let limit = exact_duration(spec.time_limit());
    if !spec.has_operations() {
        return format!("none for {limit}");
    }
    let rate = match spec.rate() {
        Rate::PerSecond(rate) => format!("{} per second", three_digits(rate)),
        Rate::Max => "as fast as possible".to_owned(),
    };
    let clients = counted(spec.clients() as u64, "client", "clients");
    match (schedule.operations.len(), schedule.operations_until) {
        (0, None) => format!("{rate} for {limit} from {clients}"),
        (0, Some(until)) => {
            let until = exact_duration(until);
            format!("{rate} for the first {until} of {limit} from {clients}")
        }
        (listed, _) => format!("{listed} as listed, for {limit} from {clients}"),
    }
}

fn write_topology(out: &mut SummaryWriter, plan: &Plan, nodes: &[String]) {
    let (Some(topology), Some(choice)) = (plan.topology(), plan.spec().topology()) else {
        return;
    };
    out.fact("topology", &safe(&choice.to_string()));
    for (node, name) in nodes.iter().enumerate().take(MAX_LISTED_NODES) {
        let neighbors = topology
            .neighbors(node)
            .iter()
            .map(|&other| &nodes[other])
            .join(" ");
        out.fact("", &format!("{name}: {neighbors}"));
    }
    if nodes.len() > MAX_LISTED_NODES {
        out.fact(
            "",
            &format!("… and {} more", nodes.len() - MAX_LISTED_NODES),
        );
    }
}

fn write_schedule(out: &mut SummaryWriter, plan: &Plan) {
    let count = plan.schedule().faults.len();
    if count == 0 {
        out.fact("faults", "none");
        return;
    }
    out.fact(
        "faults",
        &format!("{count}, reproducible with this schedule:"),
    );
    out.blank_line();
    for line in plan.schedule_toml().lines() {
        out.line(line);
    }
}
