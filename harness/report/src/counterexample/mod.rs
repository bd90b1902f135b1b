//! Draws the [`Counterexample`] of an anomaly as HTML and inline SVG.
//!
//! The drawings need no script, so the HTML reports of runs, hunts and checked histories all share
//! them. Drawings are made from structured evidence only, and captions state
//! only what that evidence and the fault records prove.
//!
//! SVG has no text layout, so all text in a drawing is monospaced, and its width is computed here.

mod caption;
mod cycle;
mod timeline;
mod transactions;

use maud::{Html, html};
use swelkie_checkers::counterexample::{Counterexample, Origin};
use swelkie_checkers::{Anomaly, Outcome};
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::printable;
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Report};

use crate::summary::safe;

/// The width of one column of text in a drawing, in pixels, rounded up. See `style.css`.
const CHAR_WIDTH: usize = 8;
/// Longer keys, values and names are abbreviated in drawings and headings.
const MAX_NAME_CHARS: usize = 16;

/// The cluster on which a history was recorded. The default has no nodes and no faults.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cluster<'a> {
    /// The names of all nodes.
    pub nodes: &'a [String],
    /// The faults of the run.
    pub faults: &'a [FaultRecord],
}

impl<'a> From<&'a Report> for Cluster<'a> {
    fn from(report: &'a Report) -> Cluster<'a> {
        Cluster {
            nodes: report.nodes(),
            faults: &report.faults,
        }
    }
}

/// The content of a figure.
struct Parts {
    explanation: Html,
    body: Html,
}

/// Returns the escaped heading of `anomaly`, such as `Stale read on n2`. Returns `None` if the
/// anomaly has no counterexample.
pub(crate) fn heading(anomaly: &Anomaly, cluster: Cluster) -> Option<String> {
    match anomaly.counterexample.as_deref()? {
        Counterexample::Register(register) => {
            let offender = caption::find(register, register.offender)?;
            Some(caption::heading(register, offender, cluster))
        }
        Counterexample::Transactions(group) => Some(transactions::heading(&anomaly.kind, group)),
    }
}

/// Returns the [`heading`] of the first anomaly of `cause`.
pub(crate) fn cause_heading(
    cause: &Cause,
    anomalies: &[Anomaly],
    cluster: Cluster,
) -> Option<String> {
    heading(anomalies.get(*cause.anomalies.first()?)?, cluster)
}

/// Renders the counterexample of `anomaly`, followed by the checker's text in a collapsed block.
/// Returns `None` if the anomaly has no counterexample.
pub(crate) fn figure(anomaly: &Anomaly, cluster: Cluster) -> Option<Html> {
    let heading = heading(anomaly, cluster)?;
    let parts = match anomaly.counterexample.as_deref()? {
        Counterexample::Register(register) => timeline::render(register, &heading, cluster)?,
        Counterexample::Transactions(group) => transactions::render(anomaly, group),
    };
    let (sentence, rows) = anomaly.text.split_once('\n').unwrap_or((&anomaly.text, ""));

    Some(html! {
        figure.counterexample {
            figcaption {
                h3 { (heading) }
                " " span.tag { (safe(anomaly.kind.as_str())) }
                p { (parts.explanation) }
            }
            (parts.body)
            details {
                summary { "As text" }
                p { (safe(sentence)) }
                @if !rows.is_empty() { pre { (printable(rows)) } }
            }
        }
    })
}

/// Escapes `text` and replaces its middle with an ellipsis if it has more than `max` characters.
fn abbreviate(text: &str, max: usize) -> String {
    let chars: Vec<char> = safe(text).chars().collect();
    if chars.len() <= max {
        return chars.into_iter().collect();
    }

    let mut head: String = chars[..(max - 1) / 2].iter().collect();
    let mut tail: String = chars[chars.len() - max / 2..].iter().collect();
    // Cut at commas, because a part of a list's element would look like another element.
    if let Some(comma) = head.rfind(',') {
        head.truncate(comma + 1);
    }
    if let Some(comma) = tail.find(',') {
        tail.drain(..comma);
    }
    format!("{head}…{tail}")
}

/// Abbreviates a key, a value or the name of a node.
fn name(text: &str) -> String {
    abbreviate(text, MAX_NAME_CHARS)
}

/// Returns the width of `text` in a drawing, in pixels.
fn text_width(text: &str) -> usize {
    textwrap::core::display_width(text) * CHAR_WIDTH
}

/// Formats the client and node of an operation: `c4 on n0`, or `c4` if the node is unknown.
fn client_and_node(origin: &Origin) -> String {
    match &origin.node {
        Some(node) => format!("c{} on {}", origin.client, name(node)),
        None => format!("c{}", origin.client),
    }
}

fn outcome(origin: &Origin) -> &'static str {
    match origin.outcome {
        Outcome::Ok => "ok",
        Outcome::Fail => "failed",
        Outcome::Info | Outcome::Pending => "indeterminate",
    }
}

/// Formats the interval of an operation, such as `1.204 s to 1.244 s`, if the history has times.
fn interval(origin: &Origin) -> Option<String> {
    let invoked = timestamp(origin.invoked?);
    let determinate = matches!(origin.outcome, Outcome::Ok | Outcome::Fail);
    Some(match origin.completed.map(timestamp) {
        Some(completed) if determinate && completed == invoked => invoked,
        Some(completed) if determinate => format!("{invoked} to {completed}"),
        _ => format!("from {invoked}"),
    })
}

/// Describes an operation's origin: `c4 on n0, 1.204 s to 1.244 s`. An outcome other than `ok` is
/// included, and so is the operation's place in the file of another tool.
fn describe_origin(origin: &Origin) -> String {
    let mut parts = vec![client_and_node(origin)];
    if !origin.numbering.is_own() {
        parts.push(origin.numbering.cite(origin.index));
    }
    if let Some(interval) = interval(origin) {
        parts.push(interval);
    }
    if origin.outcome != Outcome::Ok {
        parts.push(outcome(origin).to_owned());
    }
    parts.join(", ")
}
