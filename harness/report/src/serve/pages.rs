//! The HTML pages of the server, as pure functions.
//!
//! `maud` escapes markup. Control characters and bidirectional marks are escaped separately before
//! that. Every page works without JavaScript; the script only refreshes the `#live` element.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

use axum::http::StatusCode;
use maud::{DOCTYPE, Markup, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use swelkie_protocol::text::{excerpt, grouped, printable};
use swelkie_store::archive::RunState;

use super::files::ServedFiles;
use crate::listing::{COLUMNS, RunRow, state_label};

/// The style sheet of every page.
pub(super) const STYLE: &str = crate::LIST_STYLE;
/// The script of every page.
pub(super) const SCRIPT: &str = include_str!("serve.js");

/// The bytes that are percent-encoded in a path segment: all but the unreserved characters.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

fn layout(title: &str, body: Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Swelkie" }
                link rel="icon" href="data:,";
                link rel="stylesheet" href="/serve.css";
                script src="/serve.js" defer {}
            }
            body {
                header { a href="/" { "All runs" } " " span #connection role="status" {} }
                main { h1 { (title) } (body) }
            }
        }
    }
}

/// Renders an error page.
pub(super) fn error(status: StatusCode, text: &str) -> Markup {
    let title = status.canonical_reason().unwrap_or("Error");
    layout(title, html! { p { (printable(text)) } })
}

/// The data for one page of the run list.
pub(crate) struct RunList<'a> {
    /// The path of the store, as the user gave it.
    pub store: &'a str,
    /// The runs on this page.
    pub runs: &'a [RunRow],
    /// The verdict that the list is filtered by, if any.
    pub verdict: Option<&'a str>,
    /// The `skip` parameter of the next page, if there is one.
    pub next: Option<usize>,
}

/// Renders the list of runs.
pub(super) fn runs(view: &RunList) -> Markup {
    let columns = || {
        COLUMNS
            .iter()
            .filter(|column| !matches!(column.0, "when" | "workload"))
    };
    let link = |state: RunState| {
        let current = (view.verdict == Some(state.name())).then_some("page");
        html! { a href={ "/?verdict=" (state.name()) } aria-current=[current] { (state_label(state)) } }
    };
    layout(
        "Runs",
        html! {
            p { "in " code { (excerpt(view.store.as_bytes(), 200)) } }
            nav aria-label="Verdicts" {
                a href="/" { "all" }
                @for state in RunState::ALL { (link(state)) }
            }
            div #live .scroll {
                @if view.runs.is_empty() {
                    p { "No runs yet." @if view.verdict.is_none() { " Start one with " code { "swelkie test" } "." } }
                } @else {
                    table {
                        thead { tr { @for column in columns() { th { (column.0) } } } }
                        tbody { @for run in view.runs { tr { @for column in columns() {
                            td { (cell(run, column.0, &(column.2)(run))) }
                        } } } }
                    }
                }
            }
            @if let Some(next) = view.next {
                p { a rel="next" href={ "/?skip=" (next) @if let Some(verdict) = view.verdict { "&verdict=" (verdict) } } { "Older runs" } }
            }
        },
    )
}

fn cell(run: &RunRow, column: &str, text: &str) -> Markup {
    match column {
        "run" => html! {
            a href={ "/" (encode_path(run.name.split('/').map(str::as_bytes))) } { (text) }
            br; span.muted { (excerpt(run.headline.as_bytes(), 200)) }
        },
        "verdict" => state_badge(run.verdict),
        _ => html! { (text) },
    }
}

fn state_badge(state_badge: RunState) -> Markup {
    html! { span.state.(state_badge.name()) { (state_label(state_badge)) } }
}

/// Renders the page of a run: a link to its report, its progress if it is unfinished, and its
/// files.
pub(super) fn run(run: &RunRow, progress: Option<&str>, files: &ServedFiles) -> Markup {
    let run_path = encode_path(run.name.split('/').map(str::as_bytes));
    layout(
        &excerpt(run.name.as_bytes(), 200),
        html! {
            p { (state_badge(run.verdict)) ": " (printable(&run.headline)) }
            @if run.verdict != RunState::Unreadable {
                form action={ "/" (run_path) "/report.html" } {
                    a href={ "/" (run_path) "/report.html" } { "Report" }
                    label { "with messages sent from " input name="from" placeholder="0s"; }
                    label { "to " input name="to" placeholder="end of run"; }
                    button { "Generate" }
                }
            }
            @if let Some(text) = progress {
                pre id=[(run.verdict == RunState::InProgress).then_some("live")] tabindex="0" { (text) }
            }
            h2 { "Files" }
            table { tbody {
                @for file in &files.list {
                    tr {
                        td { a href={ "/" (run_path) "/" (encode_path(file.path.iter().map(|segment| segment.as_bytes()))) } { (display_path(&file.path)) } }
                        td { (grouped(file.size)) " bytes" }
                    }
                }
            } }
            @if files.truncated { p { "The list is truncated. See the run directory for all files." } }
        },
    )
}

fn display_path(path: &[OsString]) -> String {
    let segments = path.iter().map(|segment| excerpt(segment.as_bytes(), 100));
    segments.collect::<Vec<String>>().join("/")
}

/// Percent-encodes the segments of a path and joins them with `/`.
fn encode_path<'a>(path: impl Iterator<Item = &'a [u8]>) -> String {
    let segments = path.map(|segment| percent_encode(segment, SEGMENT).to_string());
    segments.collect::<Vec<String>>().join("/")
}
