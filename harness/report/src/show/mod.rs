//! Terminal views of a stored run: its summary ([`run`]), its metrics ([`metrics`]) and the path
//! of one value ([`follow`]).
//!
//! Text that a node controls is escaped, and color is never the only carrier of information.

pub mod follow;
mod glyphs;
pub mod metrics;
mod progress;
#[cfg(test)]
mod tests;
mod value;

use swelkie_store::archive::Archive;

use crate::summary;

pub use glyphs::ascii;

/// The capabilities of the output terminal.
#[derive(Clone, Copy, Debug)]
pub struct Terminal {
    /// Width in columns.
    pub width: usize,
    /// `true` if the terminal supports ANSI colors.
    pub color: bool,
    /// `true` if the output must be limited to ASCII.
    pub ascii: bool,
}

impl Terminal {
    /// Returns the text of `writer`, converted to ASCII if the terminal requires it.
    pub(crate) fn finish(&self, writer: crate::summary::SummaryWriter) -> String {
        let text = writer.into_text();
        if self.ascii { ascii(&text) } else { text }
    }
}

/// Renders the summary of a run, followed by its progress if it is unfinished. `all` includes
/// all anomalies, violations and faults.
#[must_use]
pub fn run(archive: &Archive, terminal: &Terminal, all: bool) -> String {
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
    let mut text = summary::wrapped_summary(&report, terminal.color, terminal.width, all);
    if terminal.ascii {
        text = ascii(&text);
    }
    if report.is_finished() {
        return text;
    }
    // The summary is useful even if the history or journal is unreadable.
    let progress = progress::render(archive, terminal, all).unwrap_or_else(|error| {
        let directory = archive.directory.display();
        format!("cannot read the progress of {directory}: {error}\n")
    });
    format!("{text}\n{progress}")
}
