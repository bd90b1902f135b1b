//! The HTML report: a single `report.html` file that opens from disk in any browser.
//!
//! ```text
//!   results.json ───┐
//!   history.jsonl ──┼─► ReportData ─┬─► template  static HTML, readable without JavaScript
//!   messages.jsonl ─┤               ├─► data      compressed columns, as base64
//!   events.jsonl ───┘               ├─► bodies    compressed blocks, as base64
//!                                   └─► script    the bundled assets
//! ```
//!
//! The report cannot use the network: its Content-Security-Policy allows only the one script whose
//! hash it names. Node output is either escaped or base64-encoded, so it is never parsed as markup.
//! `columns.rs` documents the data format, and `assets/model.js` reads it.
//!
//! [`HtmlOptions`] limits the size of a report. The report lists whatever was omitted.

mod assets;
mod bodies;
mod columns;
mod data;
mod events;
mod findings;
mod index;
mod messages;
mod metrics;
mod operations;
mod propagation;
mod template;
mod topology;

use swelkie_checkers::Verdict;
use swelkie_store::archive::{Archive, Window};
use swelkie_store::report::Report;

use crate::counterexample::Cluster;
use data::ReportData;

/// Size limits for an HTML report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HtmlOptions {
    /// The messages and log lines to include. Defaults to the first 1,500,000 messages.
    pub window: Window,
    /// Maximum total size of the compressed message bodies, in bytes. Defaults to 24 MiB.
    pub body_bytes: usize,
    /// Size budget for the inputs and outputs of operations, in bytes. Once it is used up, they are
    /// truncated to a short prefix. Defaults to 16 MiB.
    pub value_bytes: usize,
    /// Size budget for log lines, in bytes. Those that lead up to the first anomaly have priority.
    /// Defaults to 16 MiB.
    pub log_bytes: usize,
    /// Maximum size of a journal that is analyzed for value propagation, in bytes. Defaults to 1
    /// GiB.
    pub journal_bytes: u64,
}

impl Default for HtmlOptions {
    fn default() -> HtmlOptions {
        HtmlOptions {
            window: Window::first(1_500_000),
            body_bytes: 24 << 20,
            value_bytes: 16 << 20,
            log_bytes: 16 << 20,
            journal_bytes: 1 << 30,
        }
    }
}

/// A rendered HTML report.
#[derive(Clone, Debug)]
pub struct HtmlReport {
    /// The complete HTML document.
    pub html: String,
    /// Number of messages in the report.
    pub messages: usize,
    /// One sentence for each kind of data that was omitted, with how to get it where possible.
    pub omissions: Vec<String>,
}

/// Renders the HTML report of a run. Missing or unreadable files are not an error: they are listed
/// in [`HtmlReport::omissions`].
#[must_use]
pub fn render(archive: &Archive, options: &HtmlOptions) -> HtmlReport {
    let data = ReportData::read(archive, options);
    let html = template::render(&archive.report, &data);
    HtmlReport {
        html,
        messages: data.messages,
        omissions: data.omissions,
    }
}

/// Renders the HTML report of a checked history, which is named `source`. If the history belongs to
/// a stored `run`, the report also shows the faults of that run.
#[must_use]
pub fn render_history(
    workload: &str,
    source: &str,
    verdict: &Verdict,
    run: Option<&Report>,
) -> String {
    let cluster = run.map(Cluster::from).unwrap_or_default();
    template::render_history(workload, source, verdict, cluster)
}
