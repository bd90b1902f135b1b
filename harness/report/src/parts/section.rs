//! The details of one result that needs attention, such as a failed test or a finding of a hunt.

use std::iter;
use std::path::Path;

use maud::{Html, html};
use swelkie_store::report::Report;

use super::{Cell, Fact, render_facts, write_facts};
use crate::page::{self, safe_line};
use crate::summary::{Detail, SummaryWriter, safe, wrapped_summary, write_summary};

/// The column at which a page wraps the summary of a run.
const SUMMARY_WIDTH: usize = 120;

/// A heading and some blocks. A page shows them as a card.
#[derive(Default)]
pub struct Section<'a> {
    /// The name by which [links](super::Link::Section) find the section.
    pub name: String,
    /// The highlighted start of the heading, such as `FAILED`. Its link leads to the run.
    pub label: Cell,
    /// The rest of the heading, which may be empty.
    pub title: String,
    /// The content.
    pub blocks: Vec<Block<'a>>,
}

/// A piece of a [`Section`].
pub enum Block<'a> {
    /// A sentence. Any further lines quote a log or draw a diagram, and stay aligned.
    Text(String),
    /// A label such as `note`, and a sentence of our own, in which backticks enclose code.
    Remark(&'static str, &'a str),
    /// Prose, with one paragraph on each line.
    Paragraphs(&'a str),
    /// A list of facts.
    Facts(Vec<Fact>),
    /// What `swelkie test` prints for a run.
    Summary(&'a Report),
    /// Something that only a page can show, such as a drawing.
    Html(Html),
}

/// Returns the HTML ID of the section called `name`.
pub(super) fn id(name: &str) -> String {
    format!("about-{}", page::encode_path(iter::once(name.as_bytes())))
}

impl Section<'_> {
    /// Writes the section as terminal text.
    pub fn write(&self, out: &mut SummaryWriter) {
        let label = out.paint(&safe(&self.label.text), self.label.mark.style());
        if self.title.is_empty() {
            out.line(&label);
        } else {
            let indent = self.label.text.len() + 2;
            out.wrapped(&format!("{label}  {}", safe(&self.title)), indent);
        }

        for block in &self.blocks {
            match block {
                Block::Text(text) => {
                    for line in text.lines() {
                        out.wrapped(&format!("  {}", safe(line)), 4);
                    }
                }
                Block::Remark(label, text) => out.wrapped(&format!("  {label}: {}", safe(text)), 4),
                Block::Paragraphs(text) => {
                    out.blank_line();
                    for paragraph in text.lines() {
                        out.wrapped(&safe(paragraph), "- ".len());
                    }
                }
                Block::Facts(facts) => write_facts(out, facts),
                Block::Summary(report) => {
                    out.blank_line();
                    write_summary(out, report);
                }
                Block::Html(_) => {}
            }
        }
    }

    /// Renders the section for a page that is saved two levels below `store`.
    #[must_use]
    pub fn render(&self, store: &Path) -> Html {
        let Cell {
            text, mark, link, ..
        } = &self.label;
        html! {
            article.card id=[(!self.name.is_empty()).then(|| id(&self.name))] data-mark=[mark.class()] {
                div.card-title {
                    h2 { span class=[mark.class()] { (safe_line(text)) } " " (safe_line(&self.title)) }
                    @if let Some(url) = link.as_ref().and_then(|link| link.url(store)) {
                        a.action href=(url) { "Open the run" }
                    }
                }
                @for block in &self.blocks { (block.render()) }
            }
        }
    }
}

impl Block<'_> {
    fn render(&self) -> Html {
        html! {
            @match self {
                Block::Text(text) => { p { (page::first_line(text)) } (page::further_lines(text)) }
                Block::Remark(label, text) => p.remark { strong { (label) ": " } (page::with_code(&safe_line(text))) },
                Block::Paragraphs(text) => @for line in text.lines() { p { (safe_line(line)) } },
                Block::Facts(facts) => (render_facts(facts)),
                Block::Summary(report) => pre { (wrapped_summary(report, false, SUMMARY_WIDTH, Detail::Abridged)) },
                Block::Html(html) => (html),
            }
        }
    }
}
