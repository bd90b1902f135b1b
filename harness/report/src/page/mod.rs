//! The frame that all HTML pages share: one style sheet, and a header with the verdict and the
//! facts of what was tested.
//!
//! A [`Page`] is self-contained, so it opens from disk and can be attached to a CI job. `maud`
//! escapes markup. Callers escape control characters in the body, and this module does so in the
//! header.

mod attachments;
mod badge;
mod entry;

use std::ffi::OsStr;
use std::io;
use std::path::Path;
use std::time::SystemTime;

use maud::{DOCTYPE, Html, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde::{Deserialize, Serialize};
use swelkie_protocol::text::excerpt;
use swelkie_store::ExitStatus;
use swelkie_store::output::{OutputFile, OutputKind};

use crate::parts::{Fact, render_facts};
use crate::serve::saved::SavedPage;

pub(crate) use attachments::RUNS;
pub use attachments::{Attachments, JSON, save_runs, without_links};
pub use badge::Badge;
pub(crate) use entry::PageEntry;

/// The style sheet of every page.
pub(crate) const STYLE: &str = concat!(
    include_str!("style.css"),
    include_str!("../counterexample/style.css")
);

/// The Content-Security-Policy of a page without scripts.
const STATIC_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; \
     base-uri 'none'; form-action 'none'";

/// The name of the file beside a saved page that has the terminal output of its command.
pub(crate) const PRINTED: &str = "printed.txt";

/// The number of directories between a store and a saved page, as in `hunt/7-1`.
const SAVED_PAGE_DEPTH: usize = 2;

/// Longer text is truncated.
const MAX_TEXT_CHARS: usize = 4_000;

/// The bytes that are percent-encoded in a path segment: all but the unreserved characters.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// The kind of result that a page presents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PageKind {
    /// One run.
    Run,
    /// A history that `swelkie check` checked.
    History,
    /// A suite, or a sweep over seeds.
    Suite,
    /// A comparison of node implementations.
    Comparison,
    /// A hunt.
    Hunt,
    /// An experiment of the lab.
    Experiment,
    /// The contents of a store, as `swelkie serve` lists them.
    Store,
}

impl PageKind {
    pub(crate) fn label(self) -> &'static str {
        match self {
            PageKind::Run => "run",
            PageKind::History => "history",
            PageKind::Suite => "suite",
            PageKind::Comparison => "compare",
            PageKind::Hunt => "hunt",
            PageKind::Experiment => "lab",
            PageKind::Store => "serve",
        }
    }

    /// Returns the name under which [`Page::save`] stores a page of this kind.
    #[must_use]
    pub fn file_name(self) -> &'static str {
        match self {
            PageKind::Hunt => "hunt.html",
            _ => crate::render::REPORT,
        }
    }

    /// Returns the files that [`Page::save`] writes into `directory`: the page, its `page.json` and
    /// the printed text.
    ///
    /// # Errors
    /// Returns an error if one of them would replace something else.
    pub fn files(self, directory: &Path) -> io::Result<[OutputFile; 3]> {
        Ok([
            OutputFile::in_store(&directory.join(self.file_name()), OutputKind::Page)?,
            OutputFile::in_store(&directory.join(PageEntry::FILE), OutputKind::PageEntry)?,
            OutputFile::in_store(&directory.join(PRINTED), OutputKind::Printed)?,
        ])
    }
}

/// An HTML page.
#[derive(Clone, Debug)]
pub struct Page {
    /// The kind of result.
    pub kind: PageKind,
    /// The verdict, if the result has one.
    pub badge: Option<Badge>,
    /// A short name for what was tested, such as `broadcast on ./my-node`.
    pub subject: String,
    /// The result in one sentence. A suite, a comparison or an experiment can have several, one on
    /// each line.
    pub headline: String,
    /// The parameters that the header lists.
    pub facts: Vec<Fact>,
    /// The content below the header.
    pub body: Html,
    /// The files that [`Page::save`] writes beside the page.
    pub attachments: Attachments,
}

/// The parts that a page with a script adds to the frame.
pub(crate) struct Additions {
    /// Elements of `<head>`, which must include [`STYLE`] or a link to it.
    pub head: Html,
    /// The end of the header, such as a navigation bar.
    pub header: Html,
    /// The end of `<body>`.
    pub end: Html,
}

impl Page {
    /// Renders the page as a self-contained document without scripts.
    #[must_use]
    pub fn render(&self) -> String {
        self.render_with(&Additions {
            head: html! {
                meta http-equiv="Content-Security-Policy" content=(STATIC_POLICY);
                style { (Html::from_already_escaped_const(STYLE)) }
            },
            header: html! {},
            end: html! {},
        })
    }

    /// Writes the page into `directory`, along with the `page.json` from which `swelkie serve`
    /// lists it, and the `printed` text and the `exit_status` of its command for `swelkie show`.
    /// `started` is the time at which that command started.
    ///
    /// The server finds the directories that are two levels below its store, such as `hunt/7-1`.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    #[expect(clippy::disallowed_methods, reason = "records when the page was saved")]
    pub fn save(
        &self,
        directory: &Path,
        printed: &str,
        exit_status: ExitStatus,
        started: SystemTime,
    ) -> io::Result<()> {
        let [page, entry, text] = self.kind.files(directory)?;
        let earlier = SavedPage::open(directory, &[]).map(|page| page.entry.files);
        self.attachments
            .save(directory, &earlier.unwrap_or_default())?;
        text.write(format!("{}\n{printed}", OutputKind::PRINTED_HEADING))?;
        page.write(self.render())?;
        let description = PageEntry::new(self, exit_status, started..SystemTime::now());
        entry.write(serde_json::to_vec(&description)?)
    }

    pub(crate) fn render_with(&self, additions: &Additions) -> String {
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="generator" content={ "swelkie " (env!("CARGO_PKG_VERSION")) };
                    title { (safe_line(&self.title())) }
                    // Without an icon, Firefox asks for `/favicon.ico`, which the policy forbids.
                    link rel="icon" href="data:,";
                    (additions.head)
                }
                body class=[self.badge.map(Badge::class)] data-page=(self.kind.label()) {
                    a.skip href="#main" { "Skip to the result" }
                    header { (self.header()) (additions.header) }
                    main #main { (self.body) }
                    (additions.end)
                }
            }
        };
        document.into_string()
    }

    /// Returns the text of the browser tab, such as `Invalid: broadcast on flood · Swelkie run`.
    fn title(&self) -> String {
        let title = format!("{} · Swelkie {}", self.subject, self.kind.label());
        match self.badge {
            Some(badge) => format!("{}: {title}", badge.label()),
            None => title,
        }
    }

    fn header(&self) -> Html {
        // An experiment's answer is too long for a heading, so its question takes that place.
        let is_experiment = self.kind == PageKind::Experiment;
        let (answer, further) = match self.kind {
            PageKind::Suite | PageKind::Comparison => self.headline.split_once('\n'),
            _ => None,
        }
        .unwrap_or((&self.headline, ""));
        html! {
            p.masthead {
                strong { "Swelkie" } " "
                span.page-kind { (self.kind.label()) } " "
                @if !is_experiment { span.subject { (safe_line(&self.subject)) } }
            }
            h1 {
                @if let Some(badge) = self.badge { (badge.render()) " " }
                @if is_experiment {
                    (safe_line(&self.subject))
                } @else {
                    span.headline { (safe_line(answer)) }
                }
            }
            @for line in further.lines() { p.prose.headline { (with_code(&safe_line(line))) } }
            @if is_experiment { p.prose.headline { (with_code(&safe_line(&self.headline.replace('\n', " ")))) } }
            (render_facts(&self.facts))
            (self.attachments.links())
        }
    }
}

/// Renders a section with a heading. `id` is the target for links.
#[must_use]
pub fn section(id: &str, title: &str, content: Html) -> Html {
    html! {
        section id=(id) aria-labelledby={ (id) "-title" } {
            h2 id={ (id) "-title" } { (title) }
            (content)
        }
    }
}

/// Renders a section that shows only its heading until the reader opens it.
#[must_use]
pub fn collapsed_section(id: &str, title: &str, content: Html) -> Html {
    html! {
        section id=(id) aria-labelledby={ (id) "-title" } {
            details {
                summary { h2 id={ (id) "-title" } { (title) } }
                (content)
            }
        }
    }
}

/// Renders a sentence of advice, in which backticks enclose code.
pub(crate) fn advice(text: &str) -> Html {
    html! { strong { "Likely cause: " } (with_code(text)) }
}

/// Renders text in which backticks enclose code. Keeps every character, because the text may quote
/// a node, whose backticks cannot be told from ours.
pub(crate) fn with_code(text: &str) -> Html {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index > 0 { "`" }
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// Renders a name such as `hub:up=timed,down=50ms`, and lets a line break after its punctuation.
pub(crate) fn breakable(name: &str) -> Html {
    html! {
        @for (index, part) in name.split_inclusive(['/', ':', ',']).enumerate() {
            @if index > 0 { wbr; }
            (part)
        }
    }
}

/// Renders the section for warnings, or nothing if there are none.
#[must_use]
pub fn warnings(warnings: &[impl ToString]) -> Html {
    if warnings.is_empty() {
        return html! {};
    }

    let list = html! {
        ul {
            @for text in warnings.iter().map(ToString::to_string) {
                li { @for line in text.lines() { p { (with_code(&safe_line(line))) } } }
            }
        }
    };
    section("warnings", "Warnings", list)
}

/// Returns the URL of `file`, relative to a page that is saved two levels below `store`. The file
/// may be outside the store. Returns `None` if it does not exist.
pub(crate) fn file_url(store: &Path, file: &Path) -> Option<String> {
    let file = file.canonicalize().ok()?;
    let store = store.canonicalize().ok()?;

    // Go up from the store to the first directory that also contains the file.
    let levels_up = store
        .ancestors()
        .position(|ancestor| file.starts_with(ancestor))?;
    let shared_depth = store.iter().count() - levels_up;
    let segments = file.iter().skip(shared_depth).map(OsStr::as_encoded_bytes);

    let up = "../".repeat(SAVED_PAGE_DEPTH + levels_up);
    Some(up + &encode_path(segments))
}

/// Percent-encodes the segments of a path and joins them with `/`.
pub(crate) fn encode_path<'a>(path: impl Iterator<Item = &'a [u8]>) -> String {
    let segments = path.map(|segment| percent_encode(segment, SEGMENT).to_string());
    segments.collect::<Vec<String>>().join("/")
}

/// Returns the first line of untrusted text, escaped and truncated.
pub(crate) fn first_line(text: &str) -> String {
    safe_line(text.lines().next().unwrap_or_default())
}

/// Renders the lines after the first, which quote a log or a stack trace.
pub(crate) fn further_lines(text: &str) -> Html {
    let lines: Vec<&str> = text.lines().skip(1).collect();
    html! {
        @if !lines.is_empty() {
            div.quoted { @for line in lines { p { (safe_line(line)) } } }
        }
    }
}

/// Escapes and truncates untrusted text for display on one line.
pub(crate) fn safe_line(text: &str) -> String {
    excerpt(text, MAX_TEXT_CHARS)
}

#[cfg(test)]
mod tests {
    #[test]
    fn warning_keeps_its_lines_and_is_escaped() {
        let html = super::warnings(&["first\n<second>"]).into_string();
        assert!(html.contains("<p>&lt;second&gt;</p>"), "{html}");
        assert!(!html.contains("\\n"), "{html}");
    }
}
