//! Terminal views of a stored run: its summary ([`run`]), its metrics ([`metrics`]), its events
//! ([`timeline`]) and the path of one value ([`follow`]).
//!
//! Text that a node controls is escaped, and color is never the only carrier of information.

pub mod follow;
mod glyphs;
pub mod metrics;
mod progress;
#[cfg(test)]
mod tests;
pub mod timeline;
mod value;

use swelkie_store::archive::{Archive, RunState};
use swelkie_store::report::Report;

use crate::render::REPORT;
use crate::summary::{self, Detail, SummaryWriter};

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
    pub(crate) fn finish(&self, writer: SummaryWriter) -> String {
        let text = writer.into_text();
        if self.ascii { ascii(&text) } else { text }
    }
}

/// Renders the summary of a run, followed by its progress if it is unfinished.
#[must_use]
pub fn run(archive: &Archive, terminal: &Terminal, detail: Detail) -> String {
    let report = with_current_paths(archive);
    let summarize = match archive.state {
        RunState::InProgress => summary::running_summary,
        _ => summary::wrapped_summary,
    };
    let mut text = summarize(&report, terminal.color, terminal.width, detail);
    if terminal.ascii {
        text = ascii(&text);
    }
    if report.is_finished() {
        return text;
    }

    // The summary is useful even if the history or journal is unreadable.
    let progress = progress::render(archive, terminal, detail).unwrap_or_else(|error| {
        let directory = archive.directory.display();
        format!("cannot read the progress of {directory}: {error}\n")
    });
    format!("{text}\n{progress}")
}

/// Returns the report of a run with paths that are valid here. The recorded ones are stale if the
/// run was moved, or made in another working directory.
fn with_current_paths(archive: &Archive) -> Report {
    let mut report = archive.report.clone();
    let run = &mut report.run;

    let recorded = run
        .directory
        .as_ref()
        .and_then(|path| path.canonicalize().ok());
    if recorded.as_ref() != Some(&archive.directory) {
        run.directory = Some(archive.directory.clone());
        if run.report.is_some() {
            run.report = Some(archive.directory.join(REPORT));
        }
    }
    report
}
