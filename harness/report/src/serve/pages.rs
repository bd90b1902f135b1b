//! The pages: data in, markup out. Pure. `maud` escapes everything; what could still act
//! inside text (control characters, bidi marks) is made visible first.
//!
//! A page is complete without its script. With it, the element `#live` is kept up to date.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

use axum::http::StatusCode;
use maud::{DOCTYPE, Markup, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use swelkie_protocol::text::{excerpt, grouped, printable};
use swelkie_store::archive::RunState;

use super::files::ServedFiles;
use crate::listing::{COLUMNS, RunRow, word};

/// The style of all pages.
pub const STYLE: &str = crate::LIST_STYLE;
/// The script of all pages.
pub const SCRIPT: &str = include_str!("serve.js");

/// What may stand in a piece of a path as it is.
const PIECE: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

fn page(title: &str, body: Markup) -> Markup {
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

/// A page that says what is wrong and what to do.
pub fn problem(status: StatusCode, text: &str) -> Markup {
    let title = status.canonical_reason().unwrap_or("Something is wrong");
    page(title, html! { p { (printable(text)) } })
}

/// The list of runs.
pub struct Runs<'a> {
    /// The store, as the user named it.
    pub store: &'a str,
    /// Those of the page.
    pub runs: &'a [RunRow],
    /// Which ones are wanted, if not all of them.
    pub verdict: Option<&'a str>,
    /// How many newer runs come before the next page, if there is one.
    pub next: Option<usize>,
}

/// The list of runs.
pub fn runs(view: &Runs) -> Markup {
    let columns = || {
        COLUMNS
            .iter()
            .filter(|column| !matches!(column.0, "when" | "workload"))
    };
    let link = |state: RunState| {
        let current = (view.verdict == Some(state.name())).then_some("page");
        html! { a href={ "/?verdict=" (state.name()) } aria-current=[current] { (word(state)) } }
    };
    page(
        "Runs",
        html! {
            p { "in " code { (excerpt(view.store.as_bytes(), 200)) } }
            nav aria-label="Verdicts" {
                a href="/" { "all" }
                @for state in RunState::ALL { (link(state)) }
            }
            div #live .scroll {
                @if view.runs.is_empty() {
                    p { "There are none yet." @if view.verdict.is_none() { " " code { "swelkie test" } " makes one." } }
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
            a href={ "/" (address(run.name.split('/').map(str::as_bytes))) } { (text) }
            br; span.soft { (excerpt(run.headline.as_bytes(), 200)) }
        },
        "verdict" => state(run.verdict),
        _ => html! { (text) },
    }
}

fn state(state: RunState) -> Markup {
    html! { span.state.(state.name()) { (word(state)) } }
}

/// A run: where its report is, how far it got if it is not over, and its files.
pub fn run(run: &RunRow, so_far: Option<&str>, files: &ServedFiles) -> Markup {
    let here = address(run.name.split('/').map(str::as_bytes));
    page(
        &excerpt(run.name.as_bytes(), 200),
        html! {
            p { (state(run.verdict)) ": " (printable(&run.headline)) }
            @if run.verdict != RunState::Unreadable {
                form action={ "/" (here) "/report.html" } {
                    a href={ "/" (here) "/report.html" } { "Report" }
                    label { "of messages sent from " input name="from" placeholder="0s"; }
                    label { "to " input name="to" placeholder="the end"; }
                    button { "Draw" }
                }
            }
            @if let Some(text) = so_far {
                pre id=[(run.verdict == RunState::InProgress).then_some("live")] tabindex="0" { (text) }
            }
            h2 { "Files" }
            table { tbody {
                @for file in &files.list {
                    tr {
                        td { a href={ "/" (here) "/" (address(file.path.iter().map(|piece| piece.as_bytes()))) } { (shown(&file.path)) } }
                        td { (grouped(file.size)) " bytes" }
                    }
                }
            } }
            @if files.more { p { "And more: they are in the run's directory." } }
        },
    )
}

fn shown(path: &[OsString]) -> String {
    let pieces = path.iter().map(|piece| excerpt(piece.as_bytes(), 100));
    pieces.collect::<Vec<String>>().join("/")
}

/// A path, encoded.
fn address<'a>(path: impl Iterator<Item = &'a [u8]>) -> String {
    let pieces = path.map(|piece| percent_encode(piece, PIECE).to_string());
    pieces.collect::<Vec<String>>().join("/")
}
