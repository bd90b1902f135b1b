//! Exports of a run: a trace for <https://ui.perfetto.dev>, and [`maelstrom`]'s EDN files.
//!
//! [`ExportSource`] loads the run, and [`perfetto::write`] streams its events to a writer, so the
//! trace is never held in memory. Text from nodes is escaped as JSON.

pub mod maelstrom;
pub mod perfetto;
mod source;
mod trace;

pub use source::ExportSource;
