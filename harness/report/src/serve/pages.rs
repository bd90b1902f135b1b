//! The HTML pages of the server, as pure functions.
//!
//! `maud` escapes markup. Control characters and bidirectional marks are escaped separately before
//! that. Every page works without JavaScript; the script refreshes the `#live` element, and
//! notes where the next login should lead.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

use hyper::StatusCode;
use maud::{Html, html};
use swelkie_protocol::text::{excerpt, grouped, printable};
use swelkie_store::archive::RunState;

use super::files::ServedFiles;
use super::saved::SavedPage;
use crate::listing::RunRow;
use crate::page::{self, Additions, Attachments, Badge, Page, PageKind, encode_path};

/// The script of every page.
pub(super) const SCRIPT: &str = include_str!("serve.js");

/// The links from a report or a saved page to the start page, and to the files beside it.
///
/// The server appends them, so that they are also in the reports of earlier releases, but not in a
/// report that is opened from disk. A browser moves whatever follows `</html>` into the body.
pub(super) const STORE_LINKS: &str = r#"
<style>
#store { position: absolute; top: 0; right: 0; padding: 0.15rem 0.5rem; background: var(--subtle); }
#store a { color: var(--n0); font-size: 0.85rem; }
:root.tabbed #status { margin-right: 10rem; }
@media print { #store { display: none; } }
</style>
<nav id="store" aria-label="Store"><a href="/">All results</a><a href=".">Files</a></nav>
"#;

/// Maximum length of a displayed name or headline, and of one segment of a file's path.
pub(super) const MAX_TEXT_CHARS: usize = 200;
const MAX_SEGMENT_CHARS: usize = 100;

/// Renders a page of the server, whose style sheet and script are separate resources.
pub(super) fn render(page: &Page) -> String {
    page.render_with(&Additions {
        head: html! {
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
    let login_id = (status == StatusCode::FORBIDDEN).then_some("login");
    render(&Page {
        kind: PageKind::Store,
        attachments: Attachments::default(),
        badge: None,
        subject: format!("error {}", status.as_u16()),
        headline: status.canonical_reason().unwrap_or("Error").to_owned(),
        facts: Vec::new(),
        body: html! { p.prose id=[login_id] { (printable(text)) } },
    })
}

/// Returns the verdict of a run in `state`, or `None` if it has none.
pub(super) fn badge(state: RunState) -> Option<Badge> {
    match state {
        RunState::Valid => Some(Badge::Valid),
        RunState::Invalid => Some(Badge::Invalid),
        RunState::Unknown => Some(Badge::Unknown),
        RunState::NotRun => Some(Badge::NotRun),
        RunState::InProgress | RunState::Killed | RunState::Unreadable => None,
    }
}

/// Renders the reason why `run` does not count toward the result of its suite, if there is one.
pub(super) fn skip_note(run: &RunRow) -> Html {
    html! {
        @if let Some(reason) = &run.skipped {
            div.warn { "Skipped in the overall result: " (excerpt(reason, MAX_TEXT_CHARS)) }
        }
    }
}

/// Renders the page of a run: a link to its report, its progress if it is unfinished, and its
/// files.
pub(super) fn run(run: &RunRow, progress: Option<&str>, files: &ServedFiles) -> String {
    let url = run_url(&run.name);
    let is_running = run.verdict == RunState::InProgress;
    let progress_id = is_running.then_some("live");

    let body = html! {
        (skip_note(run))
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
        attachments: Attachments::default(),
        badge: badge(run.verdict).or(is_running.then_some(Badge::Running)),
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
        attachments: Attachments::default(),
        badge: page.entry.badge,
        subject: page.entry.subject.clone(),
        headline: page.entry.headline.clone(),
        facts: Vec::new(),
        body: file_list(&path_url(&page.directory), files),
    })
}

fn file_list(parent_url: &str, files: &ServedFiles) -> Html {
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
pub(super) fn path_url(path: &[OsString]) -> String {
    let segments = path.iter().map(|segment| segment.as_bytes());
    format!("/{}", encode_path(segments))
}

pub(super) fn run_url(name: &str) -> String {
    format!("/{}", encode_path(name.split('/').map(str::as_bytes)))
}

pub(super) fn display_path(path: &[OsString]) -> String {
    let segments = path
        .iter()
        .map(|segment| excerpt(segment.as_bytes(), MAX_SEGMENT_CHARS));
    segments.collect::<Vec<String>>().join("/")
}
