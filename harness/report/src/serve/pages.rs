//! The HTML pages of the server, as pure functions.
//!
//! `maud` escapes markup. Control characters and bidirectional marks are escaped separately before
//! that. Every page works without JavaScript; the script only refreshes the `#live` element.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

use hyper::StatusCode;
use maud::{Markup, html};
use swelkie_protocol::text::{excerpt, grouped, printable};
use swelkie_store::archive::RunState;

use super::files::ServedFiles;
use super::saved::SavedPage;
use crate::listing::{Column, RunRow, format_start, state_label};
use crate::page::{self, Additions, Badge, Page, PageKind, encode_path};

/// The script of every page.
pub(super) const SCRIPT: &str = include_str!("serve.js");

/// Maximum length of a displayed name or headline, and of one segment of a file's path.
const MAX_TEXT_CHARS: usize = 200;
const MAX_SEGMENT_CHARS: usize = 100;

/// Renders a page of the server, whose style sheet and script are separate resources.
fn render(page: &Page) -> String {
    page.render_with(&Additions {
        head: html! {
            link rel="icon" href="data:,";
            link rel="stylesheet" href="/serve.css";
            script src="/serve.js" defer {}
        },
        header: html! {
            nav.bar aria-label="Store" {
                a href="/" { "All results" }
                span #connection .warn role="status" {}
            }
        },
        end: html! {},
    })
}

/// Renders an error page.
pub(super) fn error(status: StatusCode, text: &str) -> String {
    render(&Page {
        kind: PageKind::Store,
        badge: None,
        subject: format!("error {}", status.as_u16()),
        headline: status.canonical_reason().unwrap_or("Error").to_owned(),
        facts: Vec::new(),
        body: html! { p.prose { (printable(text)) } },
    })
}

/// The data for one page of the index.
pub(super) struct Index<'a> {
    /// The path of the store, as the user gave it.
    pub store: &'a str,
    /// The suites, hunts and experiments on this page.
    pub saved_pages: &'a [SavedPage],
    /// The runs on this page.
    pub runs: &'a [RunRow],
    /// The verdict that the runs are filtered by, if any.
    pub verdict: Option<&'a str>,
    /// The `skip` parameter of the next page, if there is one.
    pub next: Option<usize>,
}

/// Renders the list of suites, hunts, experiments and runs.
pub(super) fn index(index: &Index) -> String {
    let body = html! {
        div #live {
            @if !index.saved_pages.is_empty() {
                @let table = saved_page_table(index.saved_pages);
                (page::section("pages", "Suites, hunts and experiments", table))
            }
            (page::section("runs", "Runs", run_list(index)))
        }
    };
    render(&Page {
        kind: PageKind::Store,
        badge: None,
        subject: index.store.to_owned(),
        headline: "Results".to_owned(),
        facts: Vec::new(),
        body,
    })
}

fn saved_page_table(pages: &[SavedPage]) -> Markup {
    html! {
        div.scroll {
            table.unwrapped {
                thead {
                    tr { th { "result" } th { "verdict" } th { "kind" } th { "saved (UTC)" } th { "files" } }
                }
                tbody { @for page in pages { (saved_page_row(page)) } }
            }
        }
    }
}

fn saved_page_row(page: &SavedPage) -> Markup {
    let entry = &page.entry;
    let url = path_url(&page.directory);
    let saved = humantime::format_rfc3339_seconds(page.modified).to_string();

    html! {
        tr {
            td.prose {
                a href={ (url) "/" (entry.kind.file_name()) } { (excerpt(&entry.subject, MAX_TEXT_CHARS)) }
                br;
                span.muted { (excerpt(&entry.headline, MAX_TEXT_CHARS)) }
            }
            td { @if let Some(badge) = entry.badge { (badge.render()) } }
            td { (entry.kind.label()) }
            td { (format_start(&saved)) }
            td { a href=(url) { (display_path(&page.directory)) } }
        }
    }
}

fn run_list(index: &Index) -> Markup {
    html! {
        (verdict_filters(index.verdict))
        @if index.runs.is_empty() {
            p {
                "No runs yet."
                @if index.verdict.is_none() { " Start one with " code { "swelkie test" } "." }
            }
        } @else {
            div.scroll.tall { (run_table(index.runs)) }
        }
        @if let Some(skip) = index.next {
            p { a rel="next" href=(page_url(skip, index.verdict)) { "Older runs" } }
        }
    }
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
        nav.filters aria-label="Verdicts" {
            a href="/" aria-current=[selected.is_none().then_some("page")] { "all" }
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
    // Omit the age and the workload, which the start time and the run's name already show.
    let columns: Vec<Column> = Column::ALL
        .into_iter()
        .filter(|column| !matches!(column, Column::Age | Column::Workload))
        .collect();

    html! {
        table.unwrapped {
            thead {
                tr { @for column in &columns { th.number[column.is_numeric()] { (column.heading()) } } }
            }
            tbody {
                @for run in runs {
                    tr { @for &column in &columns { (cell(run, column)) } }
                }
            }
        }
    }
}

fn cell(run: &RunRow, column: Column) -> Markup {
    match column {
        Column::Run => html! {
            td.prose {
                a href=(run_url(run)) { (column.cell(run)) }
                br;
                span.muted { (excerpt(&run.headline, MAX_TEXT_CHARS)) }
            }
        },
        Column::Verdict => html! { td { (state_badge(run.verdict)) } },
        _ => html! { td.number[column.is_numeric()] { (column.cell(run)) } },
    }
}

/// Returns the verdict of a run in `state`, or `None` if the run is unfinished or unreadable.
fn badge(state: RunState) -> Option<Badge> {
    match state {
        RunState::Valid => Some(Badge::Valid),
        RunState::Invalid => Some(Badge::Invalid),
        RunState::Unknown => Some(Badge::Unknown),
        RunState::NotRun => Some(Badge::NotRun),
        RunState::InProgress | RunState::Killed | RunState::Unreadable => None,
    }
}

fn state_badge(state: RunState) -> Markup {
    match badge(state) {
        Some(badge) => badge.render(),
        None => html! { span.verdict.warn { (state_label(state)) } },
    }
}

/// Renders the page of a run: a link to its report, its progress if it is unfinished, and its
/// files.
pub(super) fn run(run: &RunRow, progress: Option<&str>, files: &ServedFiles) -> String {
    let url = run_url(run);
    let progress_id = (run.verdict == RunState::InProgress).then_some("live");

    let body = html! {
        @if run.verdict != RunState::Unreadable {
            form.controls action={ (url) "/report.html" } {
                a.action href={ (url) "/report.html" } { "Report" }
                label.field { "with messages sent from " input name="from" placeholder="0s" size="9"; }
                label.field { "to " input name="to" placeholder="end of run" size="9"; }
                button { "Generate" }
            }
        }
        @if let Some(text) = progress { pre.terminal id=[progress_id] tabindex="0" { (text) } }
        (file_list(&url, files))
    };
    render(&Page {
        kind: PageKind::Run,
        badge: badge(run.verdict),
        subject: run.name.clone(),
        headline: run.headline.clone(),
        facts: Vec::new(),
        body,
    })
}

/// Renders the list of files next to a saved page, such as the CSV files of an experiment.
pub(super) fn saved_page_files(page: &SavedPage, files: &ServedFiles) -> String {
    render(&Page {
        kind: page.entry.kind,
        badge: page.entry.badge,
        subject: page.entry.subject.clone(),
        headline: page.entry.headline.clone(),
        facts: Vec::new(),
        body: file_list(&path_url(&page.directory), files),
    })
}

fn file_list(parent_url: &str, files: &ServedFiles) -> Markup {
    let list = html! {
        table {
            tbody {
                @for file in &files.list {
                    @let url = format!("{parent_url}{}", path_url(&file.path));
                    tr {
                        td.prose { a href=(url) { (display_path(&file.path)) } }
                        td.number { (grouped(file.size)) " bytes" }
                    }
                }
            }
        }
        @if files.truncated { p { "The list is truncated. See the directory for all files." } }
    };
    page::section("files", "Files", list)
}

/// Returns the percent-encoded `path`, with a leading slash.
fn path_url(path: &[OsString]) -> String {
    let segments = path.iter().map(|segment| segment.as_bytes());
    format!("/{}", encode_path(segments))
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
