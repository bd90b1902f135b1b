//! Terminal views of a stored run: its summary ([`run`]), its metrics ([`figures`]) and the path
//! of one value ([`following`]).
//!
//! Text that a node controls is escaped, and colour is never the only carrier of information.

pub mod figures;
pub mod following;
mod glyphs;
mod progress;
#[cfg(test)]
mod tests;
mod value;

use swelkie_store::archive::Archive;

use crate::summary;

pub use glyphs::ascii;

/// What a page is shown on.
#[derive(Clone, Copy, Debug)]
pub struct Screen {
    /// Columns.
    pub width: usize,
    /// Whether it takes colours.
    pub color: bool,
    /// Whether it takes nothing but ASCII.
    pub ascii: bool,
}

impl Screen {
    /// The finished page: a screen that takes ASCII only gets no more.
    pub(crate) fn finish(&self, page: crate::summary::SummaryWriter) -> String {
        let text = page.text();
        if self.ascii { ascii(&text) } else { text }
    }
}

/// Renders the summary of a run, followed by its progress if it is unfinished. `all` includes
/// all evidence and faults.
#[must_use]
pub fn run(archive: &Archive, screen: &Screen, all: bool) -> String {
    // The recorded directory is stale if the run was moved, or made in another working directory.
    let mut report = archive.report.clone();
    let recorded = report
        .run
        .directory
        .as_ref()
        .and_then(|path| path.canonicalize().ok());
    if recorded.as_ref() != Some(&archive.directory) {
        report.run.directory = Some(archive.directory.clone());
        report.run.report = report
            .run
            .report
            .map(|_| archive.directory.join(crate::render::REPORT));
    }
    let mut text = summary::on_screen(&report, screen.color, screen.width, all);
    if screen.ascii {
        text = ascii(&text);
    }
    if report.is_over() {
        return text;
    }
    // The summary is useful even if the history or journal is unreadable.
    let progress = progress::render(archive, screen, all).unwrap_or_else(|error| {
        let directory = archive.directory.display();
        format!("cannot read the progress of {directory}: {error}\n")
    });
    format!("{text}\n{progress}")
}
