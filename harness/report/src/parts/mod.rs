//! The parts from which suites, comparisons and hunts build their output: a [`Table`], a list of
//! [`Fact`]s and a [`Section`]. Each part can be written to a terminal and rendered as HTML, and
//! escapes its text for both.

mod facts;
mod section;
mod table;

use std::path::{Path, PathBuf};

use anstyle::Style;
use maud::{Html, html};

use crate::page::{self, safe_line};
use crate::summary::{BAD, GOOD, UNDECIDED};

pub use facts::{Fact, render_facts, write_facts};
pub use section::{Block, Section};
pub use table::{MIN_NAME_WIDTH, Table};

/// The place where a part is shown. A terminal shows less than a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Medium {
    /// Text in a terminal or in a log.
    Terminal,
    /// An HTML page.
    Page,
}

/// What a [`Cell`] says about a result, which decides how it is highlighted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mark {
    /// The cell is not highlighted.
    #[default]
    Plain,
    /// The result is the recommended one.
    Winner,
    /// The result has no verdict, or is incomplete.
    Undecided,
    /// The result falls short, as with a missed limit. Only the cell itself is highlighted.
    Missed,
    /// The result has failed. The whole row is highlighted.
    Failed,
}

impl Mark {
    fn class(self) -> Option<&'static str> {
        match self {
            Mark::Plain => None,
            Mark::Winner => Some("good"),
            Mark::Undecided => Some("warn"),
            Mark::Missed | Mark::Failed => Some("bad"),
        }
    }

    fn style(self) -> Style {
        match self {
            Mark::Plain => Style::new(),
            Mark::Winner => GOOD,
            Mark::Undecided => UNDECIDED,
            Mark::Missed | Mark::Failed => BAD,
        }
    }
}

/// The target of a link on a page.
#[derive(Clone, Debug)]
pub enum Link {
    /// The [`Section`] with this name.
    Section(String),
    /// A file, such as the report of a run. It is linked only if it exists.
    File(PathBuf),
}

impl Link {
    /// Returns the URL, relative to a page that is saved two levels below `store`.
    fn url(&self, store: &Path) -> Option<String> {
        match self {
            Link::Section(name) => Some(format!("#{}", section::id(name))),
            Link::File(path) => page::file_url(store, path),
        }
    }
}

/// A short text, in a table or elsewhere.
#[derive(Clone, Debug, Default)]
pub struct Cell {
    /// The text.
    pub text: String,
    /// A remark, which follows the text in parentheses.
    pub remark: Option<String>,
    /// The range of a figure over several runs, which only a page shows.
    pub range: Option<String>,
    /// How the cell is highlighted.
    pub mark: Mark,
    /// Where the text leads on a page.
    pub link: Option<Link>,
}

impl Cell {
    /// Creates a highlighted cell.
    pub fn marked(text: impl Into<String>, mark: Mark) -> Cell {
        Cell {
            text: text.into(),
            mark,
            ..Cell::default()
        }
    }

    /// Returns the cell with `link`.
    #[must_use]
    pub fn linked(self, link: Option<Link>) -> Cell {
        Cell { link, ..self }
    }

    /// Returns the text and the remark, which are not escaped.
    #[must_use]
    pub fn full_text(&self) -> String {
        match &self.remark {
            Some(remark) => format!("{} ({remark})", self.text),
            None => self.text.clone(),
        }
    }

    /// Renders the cell for a page that is saved two levels below `store`. Without a store, the
    /// cell has no link.
    #[must_use]
    pub fn render(&self, store: Option<&Path>) -> Html {
        let text = page::breakable(&safe_line(&self.text));
        html! {
            @match self.link.as_ref().zip(store).and_then(|(link, store)| link.url(store)) {
                Some(url) => a href=(url) { (text) },
                None => (text),
            }
            @if let Some(remark) = &self.remark { " (" (safe_line(remark)) ")" }
            @if let Some(range) = &self.range { " " small.range { (range) } }
        }
    }
}

impl<T: Into<String>> From<T> for Cell {
    fn from(text: T) -> Cell {
        Cell::marked(text, Mark::Plain)
    }
}
