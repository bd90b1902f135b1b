//! A run in a terminal: small plots under its summary, the way of one message, what
//! happened around a moment.
//!
//! ```text
//!   Archive ─► run                           all of this one: summary and plots
//!           ─► plots                     operations, messages, drops, faults over time
//!           ─► Following ─► following::page  one element from node to node
//!           ─► Moment    ─► moment::page     a log of some milliseconds
//! ```
//!
//! What reads files is the left column; pages are made of data alone. All that a node may
//! have written is escaped, nothing is told by colour alone.

pub mod figures;
pub mod following;
mod glyphs;
pub mod moment;
mod plots;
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

/// A run: its summary, and plots of what it recorded; `all` of the evidence and faults.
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
    // The summary stands whatever became of the streams.
    let plots = plots::page(archive, screen, all).unwrap_or_else(|error| {
        let directory = archive.directory.display();
        format!("no plots: {directory}: {error}\n")
    });
    match plots.is_empty() {
        true => text,
        false => format!("{text}\n{plots}"),
    }
}
