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
use crate::listing::{Column, RunRow, state_label};

/// The style sheet of every page.
pub(super) const STYLE: &str = crate::LIST_STYLE;
/// The script of every page.
pub(super) const SCRIPT: &str = include_str!("serve.js");

/// Maximum length of a displayed name or headline, and of one segment of a file's path.
const MAX_TEXT_CHARS: usize = 200;
const MAX_SEGMENT_CHARS: usize = 100;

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
pub(super) fn runs(list: &RunList) -> Markup {
    let body = html! {
        p { "in " code { (excerpt(list.store.as_bytes(), MAX_TEXT_CHARS)) } }
        (verdict_filters(list.verdict))
        div #live .scroll {
            @if list.runs.is_empty() {
                p {
                    "No runs yet."
                    @if list.verdict.is_none() { " Start one with " code { "swelkie test" } "." }
                }
            } @else {
                (run_table(list.runs))
            }
        }
        @if let Some(skip) = list.next {
            p { a rel="next" href=(page_url(skip, list.verdict)) { "Older runs" } }
        }
    };
    layout("Runs", body)
}

fn page_url(skip: usize, verdict: Option<&str>) -> String {
    match verdict {
        Some(verdict) => format!("/?skip={skip}&verdict={verdict}"),
        None => format!("/?skip={skip}"),
    }
}

/// Renders one link per verdict, and marks the one that is `selected`.
fn verdict_filters(selected: Option<&str>) -> Markup {
    html! {
        nav aria-label="Verdicts" {
            a href="/" { "all" }
            @for state in RunState::ALL {
                @let current = (selected == Some(state.name())).then_some("page");
                a href={ "/?verdict=" (state.name()) } aria-current=[current] {
                    (state_label(state))
                }
            }
        }
    }
}

fn run_table(runs: &[RunRow]) -> Markup {
    // The start time and the run's name already contain these two.
    let columns: Vec<Column> = Column::ALL
        .into_iter()
        .filter(|column| !matches!(column, Column::Age | Column::Workload))
        .collect();

    html! {
        table {
            thead { tr { @for column in &columns { th { (column.heading()) } } } }
            tbody {
                @for run in runs {
                    tr { @for &column in &columns { td { (cell(run, column)) } } }
                }
            }
        }
    }
}

fn cell(run: &RunRow, column: Column) -> Markup {
    match column {
        Column::Run => html! {
            a href=(run_url(run)) { (column.cell(run)) }
            br;
            span.muted { (excerpt(run.headline.as_bytes(), MAX_TEXT_CHARS)) }
        },
        Column::Verdict => state_badge(run.verdict),
        _ => html! { (column.cell(run)) },
    }
}

fn state_badge(state: RunState) -> Markup {
    html! { span.state.(state.name()) { (state_label(state)) } }
}

/// Renders the page of a run: a link to its report, its progress if it is unfinished, and its
/// files.
pub(super) fn run(run: &RunRow, progress: Option<&str>, files: &ServedFiles) -> Markup {
    let url = run_url(run);
    let progress_id = (run.verdict == RunState::InProgress).then_some("live");

    let body = html! {
        p { (state_badge(run.verdict)) ": " (printable(&run.headline)) }
        @if run.verdict != RunState::Unreadable {
            form action={ (url) "/report.html" } {
                a href={ (url) "/report.html" } { "Report" }
                label { "with messages sent from " input name="from" placeholder="0s"; }
                label { "to " input name="to" placeholder="end of run"; }
                button { "Generate" }
            }
        }
        @if let Some(text) = progress { pre id=[progress_id] tabindex="0" { (text) } }
        (file_list(&url, files))
    };
    layout(&excerpt(run.name.as_bytes(), MAX_TEXT_CHARS), body)
}

fn file_list(run_url: &str, files: &ServedFiles) -> Markup {
    html! {
        h2 { "Files" }
        table {
            tbody {
                @for file in &files.list {
                    @let encoded = encode_path(file.path.iter().map(|segment| segment.as_bytes()));
                    tr {
                        td { a href={ (run_url) "/" (encoded) } { (display_path(&file.path)) } }
                        td { (grouped(file.size)) " bytes" }
                    }
                }
            }
        }
        @if files.truncated { p { "The list is truncated. See the run directory for all files." } }
    }
}

fn run_url(run: &RunRow) -> String {
    format!("/{}", encode_path(run.name.split('/').map(str::as_bytes)))
}

fn display_path(path: &[OsString]) -> String {
    let segments = path
        .iter()
        .map(|segment| excerpt(segment.as_bytes(), MAX_SEGMENT_CHARS));
    segments.collect::<Vec<String>>().join("/")
}

/// Percent-encodes the segments of a path and joins them with `/`.
fn encode_path<'a>(path: impl Iterator<Item = &'a [u8]>) -> String {
    let segments = path.map(|segment| percent_encode(segment, SEGMENT).to_string());
    segments.collect::<Vec<String>>().join("/")
}
