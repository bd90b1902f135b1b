//! Renders a [`ValueTrace`] as terminal text.

use std::time::Duration;

use swelkie_analysis::propagation::{DropGroup, EndpointState, Path};
use swelkie_checkers::Nanos;
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt};
use swelkie_protocol::units::short_duration;

use super::{AddRequest, LastRead, ValueTrace, missing, tree};
use crate::show::Terminal;
use crate::show::glyphs;
use crate::summary::{BAD, FAINT, GOOD, SummaryWriter, TITLE, safe};

/// Renders the trace of a value. The tree of arrivals is truncated unless `all` is set.
#[must_use]
pub fn render(trace: &ValueTrace, terminal: &Terminal, all: bool) -> String {
    let mut out = SummaryWriter::new(terminal.color);
    let value = excerpt(trace.value.as_bytes(), 200);
    let scope = match &trace.node {
        None => String::new(),
        Some(node) => format!(" (path to {})", safe(node)),
    };
    let title = out.paint(&format!("{value}{scope}"), TITLE);
    out.line(&title);
    for request in &trace.requests {
        write_request(&mut out, request);
    }
    if let Some(path) = &trace.path {
        let glyphs = glyphs::tree(terminal.ascii);
        tree::write(&mut out, trace, path, glyphs, all);
        write_totals(&mut out, trace, path);
        missing::write(&mut out, trace, path);
    }
    write_last_reads(&mut out, trace);
    if !trace.notes.is_empty() {
        out.blank_line();
    }
    for note in &trace.notes {
        let note = out.paint(&safe(note), FAINT);
        out.line(&note);
    }
    terminal.finish(out)
}

pub(super) fn format_time(time: Nanos) -> String {
    Time(time).to_string()
}

fn write_request(out: &mut SummaryWriter, request: &AddRequest) {
    let (client, node) = (safe(&request.client), safe(&request.node));
    out.fact(
        "invoked",
        &format!(
            "{} by {client} on {node} (operation {})",
            format_time(request.invoked_ns),
            request.op
        ),
    );
    let elapsed = |time: Nanos| {
        let elapsed = Duration::from_nanos(time.saturating_sub(request.invoked_ns));
        format!("{}, after {}", format_time(time), short_duration(elapsed))
    };
    match (request.completed_ns, request.outcome) {
        (Some(time), "ok") => out.fact("acknowledged", &elapsed(time)),
        (Some(time), outcome) => {
            let error = request
                .error
                .as_ref()
                .map_or_else(String::new, |(kind, description)| {
                    let separator = if description.is_empty() { "" } else { ": " };
                    format!(
                        ", {}{separator}{}",
                        safe(kind),
                        excerpt(description.as_bytes(), 120)
                    )
                });
            out.fact(outcome, &format!("{}{error}", elapsed(time)));
        }
        (None, _) => out.fact("pending", "the operation never completed"),
    }
}

/// Describes a group of drops, such as
/// `3 messages dropped: partition by partition-1, the first from n0, 1.310 s to 2.410 s`.
pub(super) fn describe_drops(dropped: &DropGroup) -> String {
    let by = dropped
        .fault
        .as_deref()
        .map_or_else(String::new, |fault| format!(" by {}", safe(fault)));
    let when = match dropped.times_ns[0] == dropped.last_ns {
        true => format!("at {}", format_time(dropped.times_ns[0])),
        false => format!(
            "{} to {}",
            format_time(dropped.times_ns[0]),
            format_time(dropped.last_ns)
        ),
    };
    let first = if dropped.count > 1 { "the first " } else { "" };
    format!(
        "{} dropped: {}{by}, {first}from {}, {when}",
        counted(dropped.count, "message", "messages"),
        dropped.reason.as_str(),
        safe(dropped.from.as_str())
    )
}

/// Writes the number of nodes that the value reached and the number of redundant deliveries.
fn write_totals(out: &mut SummaryWriter, trace: &ValueTrace, path: &Path) {
    let is_selected = |presence: &&EndpointState| {
        trace
            .node
            .as_ref()
            .is_none_or(|node| presence.name.as_str() == node)
    };
    let nodes = || path.endpoints.iter().filter(|presence| !presence.service);
    out.blank_line();
    if trace.node.is_none() {
        let in_audience = |presence: &&EndpointState| {
            trace
                .audience
                .iter()
                .any(|node| node == presence.name.as_str())
        };
        let reached = nodes()
            .filter(in_audience)
            .filter(|presence| presence.latest.is_some())
            .count();
        let total = trace.audience.len();
        let style = if reached == total { GOOD } else { BAD };
        let text = out.paint(&format!("{reached} of {total} nodes"), style);
        let caveat = if path.exact {
            ""
        } else {
            " (inferred from message bodies)"
        };
        out.fact("reached", &format!("{text}{caveat}"));
    }
    let redundant: Vec<String> = nodes()
        .filter(is_selected)
        .filter(|presence| presence.redundant_deliveries > 0)
        .map(|presence| {
            format!(
                "{} {}",
                safe(presence.name.as_str()),
                presence.redundant_deliveries
            )
        })
        .collect();
    let sum: u64 = nodes()
        .filter(is_selected)
        .map(|presence| presence.redundant_deliveries)
        .sum();
    if sum > 0 {
        let sum = counted(sum, "delivery", "deliveries");
        let listed = match redundant.len() {
            ..=16 => format!(": {}", redundant.join(", ")),
            count => format!(" to {count} nodes"),
        };
        out.fact(
            "redundant",
            &format!("{sum} to nodes that already had the value{listed}"),
        );
    }
}

/// Writes which nodes returned the value in their last read.
fn write_last_reads(out: &mut SummaryWriter, trace: &ValueTrace) {
    let mut rows: [Vec<&LastRead>; 3] = Default::default();
    for read in &trace.last_reads {
        let row = match read.contains_value {
            Some(true) => 0,
            Some(false) => 1,
            None => 2,
        };
        if trace.node.as_ref().is_none_or(|node| *node == read.node) {
            rows[row].push(read);
        }
    }
    if rows.iter().any(|row| !row.is_empty()) {
        out.blank_line();
        let text = out.paint("last successful read of each node", FAINT);
        out.line(&text);
    }
    let labels = [
        ("present on", GOOD),
        ("missing on", BAD),
        ("not recorded", FAINT),
    ];
    for (row, (label, style)) in rows.iter().zip(labels) {
        let times = row.iter().map(|read| read.at_ns);
        let (Some(first), Some(last)) = (times.clone().min(), times.max()) else {
            continue;
        };
        let names: Vec<String> = row.iter().map(|read| safe(&read.node)).collect();
        let names = out.paint(&names.join(", "), style);
        let when = match first == last {
            true => format!("at {}", format_time(last)),
            false => format!("between {} and {}", format_time(first), format_time(last)),
        };
        out.fact(label, &format!("{names} {when}"));
    }
}
