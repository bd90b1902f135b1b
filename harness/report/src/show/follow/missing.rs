//! Explains, for each node or service that lacks a value, why the value is missing there.

use swelkie_analysis::propagation::{DropGroup, EndpointState, Path};
use swelkie_checkers::Nanos;
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{counted, excerpt};

use super::ValueTrace;
use super::text::{describe_drops, format_time};
use crate::summary::{BAD, FAINT, GOOD, SummaryWriter, TITLE, UNDECIDED, safe};

/// Writes an entry for each relevant node and service that lacks the value.
pub(super) fn write(out: &mut SummaryWriter, trace: &ValueTrace, path: &Path) {
    let requests = &trace.requests;
    if !requests.is_empty() && requests.iter().all(|request| request.outcome == "fail") {
        out.blank_line();
        out.line("The request failed, so no node is required to have the value.");
    }
    // Nodes to which the value was never sent share one entry.
    let never_sent = never_sent_to(trace, path);
    let shared = never_sent.len() > 1 && trace.node.is_none();
    if shared {
        out.blank_line();
        let names: Vec<String> = never_sent
            .iter()
            .map(|presence| safe(presence.name.as_str()))
            .collect();
        let names = out.paint(&names.join(", "), TITLE);
        let status = out.paint("never received the value", BAD);
        out.line(&format!("{names}  {status}"));
        out.line("    no message with the value was sent to these nodes");
    }
    for presence in &path.endpoints {
        if !(shared && never_sent.contains(&presence)) && is_relevant(trace, presence) {
            write_entry(out, trace, path, presence);
        }
    }
}

fn is_in_audience(trace: &ValueTrace, presence: &EndpointState) -> bool {
    trace
        .audience
        .iter()
        .any(|node| node == presence.name.as_str())
}

fn is_relevant(trace: &ValueTrace, presence: &EndpointState) -> bool {
    let is_selected = trace
        .node
        .as_ref()
        .is_none_or(|node| presence.name.as_str() == node);
    let is_involved = presence.has_undelivered() || presence.latest.is_some() && !presence.service;
    is_selected && !presence.has_value() && (is_involved || is_in_audience(trace, presence))
}

/// Writes the entry for one node or service that lacks the value.
fn write_entry(out: &mut SummaryWriter, trace: &ValueTrace, path: &Path, presence: &EndpointState) {
    out.blank_line();
    let name = out.paint(&safe(presence.name.as_str()), TITLE);
    let in_audience = is_in_audience(trace, presence);
    let state = describe_state(out, trace, path, presence, in_audience);
    out.line(&format!("{name}  {state}"));
    for dropped in &presence.dropped {
        out.line(&format!("    {}", describe_drops(dropped)));
        if let Some(fault) = describe_fault(trace, dropped) {
            let fault = out.paint(&fault, FAINT);
            out.line(&format!("        {fault}"));
        }
    }
    if presence.in_flight > 0 {
        let in_flight = counted(presence.in_flight, "message", "messages");
        out.line(&format!(
            "    {in_flight} with the value still in flight when the recording ended"
        ));
    }
    if !presence.has_undelivered() && in_audience {
        let again = if presence.latest.is_some() {
            " again"
        } else {
            ""
        };
        out.line(&format!(
            "    no message with the value was sent to this node{again}"
        ));
    }
    for (name, received) in &trace.neighbors {
        let status = received.map_or_else(
            || "never had the value".to_owned(),
            |time| format!("had the value from {}", format_time(time)),
        );
        let name = safe(name.as_str());
        out.line(&format!("    possible sender {name} {status}"));
    }
}

/// Returns the nodes in the audience to which the value was never sent.
fn never_sent_to<'a>(trace: &ValueTrace, path: &'a Path) -> Vec<&'a EndpointState> {
    let is_never_sent = |presence: &&EndpointState| {
        is_in_audience(trace, presence) && presence.latest.is_none() && !presence.has_undelivered()
    };
    path.endpoints.iter().filter(is_never_sent).collect()
}

/// Describes the state of the value at one node: never received, or received before a restart.
fn describe_state(
    out: &SummaryWriter,
    trace: &ValueTrace,
    path: &Path,
    presence: &EndpointState,
    in_audience: bool,
) -> String {
    let Some(latest) = presence.latest else {
        return match (presence.service, in_audience) {
            (false, true) => out.paint("never received the value", BAD),
            _ => "did not receive the value".to_owned(),
        };
    };
    let arrival = &path.arrivals[latest];
    let restarts: Vec<String> = presence
        .restarts_ns
        .iter()
        .copied()
        .map(format_time)
        .collect();
    // Only a read of the last incarnation shows what survived the restarts.
    let retained = trace
        .last_read(presence.name.as_str())
        .filter(|read| presence.restarts_ns.iter().all(|&time| time < read.at_ns))
        .and_then(|read| read.contains_value);
    let state = match retained {
        Some(true) => out.paint("kept the value across a restart", GOOD),
        Some(false) => out.paint("lost the value", BAD),
        None => out.paint("may have lost the value", UNDECIDED),
    };
    format!(
        "{state}: received at {}, restarted at {}{}",
        format_time(arrival.at_ns),
        restarts.join(", "),
        restart_faults(trace, presence.name.as_str(), arrival.at_ns)
    )
}

/// Lists the faults that took `node` down at or after `since`, such as ` (nemesis-kill-2)`.
fn restart_faults(trace: &ValueTrace, node: &str, since: Nanos) -> String {
    let took_down = |fault: &&FaultRecord| {
        fault
            .took_down(node)
            .is_some_and(|start| start.nanos() >= since)
    };
    let names = trace.faults.iter().filter(took_down);
    let names: Vec<String> = names.map(|fault| safe(&fault.name)).collect();
    match names.len() {
        0 => String::new(),
        1..=4 => format!(" ({})", names.join(", ")),
        count => format!(" ({} and {} more faults)", names[..3].join(", "), count - 3),
    }
}

/// Describes the fault that caused a drop, such as
/// `partition-1: partition n0 | n1 n2, 1.2 s to 4.5 s`.
fn describe_fault(trace: &ValueTrace, dropped: &DropGroup) -> Option<String> {
    let name = dropped.fault.as_ref()?;
    let fault = trace.faults.iter().find(|fault| fault.name == *name)?;
    let end = fault
        .end
        .map_or_else(|| "the end".to_owned(), |time| time.to_string());
    let summary = excerpt(fault.summary.as_bytes(), 100);
    Some(format!(
        "{}: {summary}, {} to {end}",
        safe(name),
        fault.start?
    ))
}
