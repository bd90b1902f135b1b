//! Renders a [`ValueTrace`] as terminal text.

use std::time::Duration;

use swelkie_analysis::propagation::{EndpointState, Path};
use swelkie_checkers::set::Presence;
use swelkie_protocol::text::{counted, excerpt};
use swelkie_protocol::units::short_duration;
use swelkie_store::archive::Completion;

use super::format::{describe_drops, format_time};
use super::{AddRequest, ValueTrace, tree};
use crate::show::Terminal;
use crate::show::glyphs::TreeGlyphs;
use crate::summary::{BAD, Detail, FAINT, GOOD, SummaryWriter, TITLE, safe};

/// Maximum length of the value in the title, and of the description of an error.
const MAX_VALUE_CHARS: usize = 200;
const MAX_ERROR_CHARS: usize = 120;
/// If more nodes had redundant deliveries, they are counted instead of listed.
const MAX_REDUNDANT_NODES: usize = 16;
/// The number of paragraphs of an abridged explanation.
const MAX_PARAGRAPHS: usize = 4;

/// Renders the trace of a value. `detail` applies to the tree of arrivals and to the explanation.
#[must_use]
pub fn render(trace: &ValueTrace, terminal: &Terminal, detail: Detail) -> String {
    let mut out = SummaryWriter::new(terminal.color).with_width(terminal.width);
    let value = excerpt(trace.value.as_bytes(), MAX_VALUE_CHARS);
    let title = match &trace.node {
        Some(node) => format!("{value} (path to {})", safe(node)),
        None => value,
    };
    out.line(&out.paint(&title, TITLE));
    for request in &trace.requests {
        write_request(&mut out, request);
    }
    if trace.requests.is_empty() {
        out.fact("invoked", "never: no client added this value");
    }
    if let Some(read) = &trace.first_read {
        let time = format_time(read.at_ns);
        let text = format!("{time} on {} (operation {})", safe(&read.node), read.op);
        out.fact("first read", &text);
    }

    if let Some(path) = &trace.path {
        let glyphs = if terminal.ascii {
            TreeGlyphs::ASCII
        } else {
            TreeGlyphs::UNICODE
        };
        tree::write(&mut out, trace, path, glyphs, detail);
        if !path.exact {
            out.line(&out.paint("(inferred from message bodies)", FAINT));
        }
    }

    if !trace.nodes.is_empty() {
        out.blank_line();
        write_states(&mut out, trace);
    }
    if let Some(path) = &trace.path {
        write_redundant(&mut out, trace, path);
        write_undelivered(&mut out, trace, path);
    }
    write_explanation(&mut out, trace, detail);

    if !trace.notes.is_empty() {
        out.blank_line();
    }
    for note in &trace.notes {
        out.line(&out.paint(&safe(note), FAINT));
    }
    terminal.finish(out)
}

/// Writes the invocation and the completion of a request.
fn write_request(out: &mut SummaryWriter, request: &AddRequest) {
    let invocation = format!(
        "{} by {} on {} (operation {})",
        format_time(request.invoked_ns),
        safe(&request.client),
        safe(&request.node),
        request.op
    );
    out.fact("invoked", &invocation);

    let Some(completed_ns) = request.completed_ns else {
        out.fact("pending", "the operation never completed");
        return;
    };
    let latency = Duration::from_nanos(completed_ns.saturating_sub(request.invoked_ns));
    let when = format!(
        "{}, after {}",
        format_time(completed_ns),
        short_duration(latency)
    );

    if request.outcome == Completion::Ok {
        out.fact("acknowledged", &when);
    } else if let Some((kind, description)) = &request.error {
        let error = describe_error(kind, description);
        out.fact(request.outcome.as_str(), &format!("{when}, {error}"));
    } else {
        out.fact(request.outcome.as_str(), &when);
    }
}

fn describe_error(kind: &str, description: &str) -> String {
    if description.is_empty() {
        return safe(kind);
    }
    format!(
        "{}: {}",
        safe(kind),
        excerpt(description.as_bytes(), MAX_ERROR_CHARS)
    )
}

/// Iterates over the endpoints of `path` that are not services.
fn nodes(path: &Path) -> impl Iterator<Item = &EndpointState> {
    path.endpoints.iter().filter(|endpoint| !endpoint.service)
}

/// Writes the number of deliveries to nodes that already had the value, if there were any.
fn write_redundant(out: &mut SummaryWriter, trace: &ValueTrace, path: &Path) {
    let receivers: Vec<&EndpointState> = nodes(path)
        .filter(|node| trace.is_selected(node.name.as_str()) && node.redundant_deliveries > 0)
        .collect();
    if receivers.is_empty() {
        return;
    }

    let breakdown = if receivers.len() > MAX_REDUNDANT_NODES {
        format!(" to {} nodes", receivers.len())
    } else {
        let counts: Vec<String> = receivers
            .iter()
            .map(|node| format!("{} {}", safe(node.name.as_str()), node.redundant_deliveries))
            .collect();
        format!(": {}", counts.join(", "))
    };

    let total = receivers.iter().map(|node| node.redundant_deliveries).sum();
    let deliveries = counted(total, "delivery", "deliveries");
    out.fact(
        "redundant",
        &format!("{deliveries} to nodes that already had the value{breakdown}"),
    );
}

/// Writes, for each endpoint that may lack the value, the messages that carried the value but did
/// not arrive there. Only messages after the last successful delivery are included.
fn write_undelivered(out: &mut SummaryWriter, trace: &ValueTrace, path: &Path) {
    for endpoint in &path.endpoints {
        let has_value = endpoint.latest.is_some() && endpoint.restarts_ns.is_empty();
        if has_value || !trace.is_selected(endpoint.name.as_str()) {
            continue;
        }

        let label = format!("to {}", safe(endpoint.name.as_str()));
        for dropped in &endpoint.dropped {
            out.fact(&label, &describe_drops(dropped));
        }
        if endpoint.in_flight > 0 {
            let messages = counted(endpoint.in_flight, "message", "messages");
            out.fact(&label, &format!("{messages} still in flight"));
        }
    }
}

fn write_explanation(out: &mut SummaryWriter, trace: &ValueTrace, detail: Detail) {
    if trace.has_failed() {
        out.blank_line();
        out.line("The request failed, so no node is required to have the value.");
    }

    let (shown, rest) = detail.split(&trace.explanation, MAX_PARAGRAPHS);
    for paragraph in shown {
        out.blank_line();
        out.wrapped(&safe(paragraph), 0);
    }
    if !rest.is_empty() {
        let more = format!("… and {} more; use --all to list them", rest.len());
        out.line(&out.paint(&more, FAINT));
    }
}

/// Lists the nodes by the state in which the checker found the value there.
fn write_states(out: &mut SummaryWriter, trace: &ValueTrace) {
    for (presence, label, style, remark) in [
        (Presence::Present, "present on", GOOD, ""),
        (Presence::Missing, "missing on", BAD, ""),
        (
            Presence::Lapsed,
            "missing on",
            BAD,
            " in a read during the run",
        ),
        (
            Presence::WronglyPresent,
            "returned by",
            BAD,
            ", wrongly or more than once",
        ),
        (Presence::NotRequired, "not required", FAINT, ""),
        (Presence::NotChecked, "not checked", FAINT, ""),
    ] {
        let names: Vec<String> = trace
            .nodes
            .iter()
            .filter(|state| state.presence == presence && trace.is_selected(&state.node))
            .map(|state| safe(&state.node))
            .collect();
        if !names.is_empty() {
            out.fact(label, &(out.paint(&names.join(", "), style) + remark));
        }
    }
}
