//! A run as other programs read it.
//!
//! ```text
//!                               ┌─► perfetto  a trace for ui.perfetto.dev
//!   Archive ─► Source ──────────┼─► dot       the topology and what went over it
//!   (a run)    messages,        └─► csv       any series, a table each
//!              operations, faults
//! ```
//!
//! Each format is a function from an [`ExportSource`] to a writer and decides nothing else: where
//! it is written, and how that is told, is the command line's. Rows go out as they are made;
//! what is in memory is the run as [`archive`](swelkie_store::archive) has it, never the file.
//!
//! Text that nodes wrote goes out as each format spells any text (JSON escapes, quotes of
//! DOT). Where a format has no way to spell something, the module says what stands for it.

pub mod csv;
pub mod dot;
pub mod perfetto;
mod source;
mod topology;
mod trace;

pub use source::ExportSource;
