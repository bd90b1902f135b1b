//! The progress of an unfinished run. Such a run has no metrics yet, so the numbers are counted
//! from its history and journal.

use std::io;

use swelkie_protocol::Time;
use swelkie_protocol::text::grouped;
use swelkie_store::archive::{Archive, Completion, Window};

use super::Terminal;
use crate::summary::{Detail, SummaryWriter, safe};

/// The number of most recent faults that are listed by default.
const LISTED_FAULTS: usize = 8;

/// Renders what the run has recorded so far.
pub(super) fn render(archive: &Archive, terminal: &Terminal, detail: Detail) -> io::Result<String> {
    let operations = archive.operations()?;
    let messages = archive.messages(&Window::ALL)?;
    let faults = archive.faults()?;

    let mut out = SummaryWriter::new(terminal.color).with_width(terminal.width);
    let end = Time(archive.end(&operations, &messages));
    out.fact("recorded", &format!("up to {end}"));

    let invoked = operations.all.len() as u64;
    let ok = operations
        .all
        .iter()
        .filter(|operation| operation.completion == Completion::Ok)
        .count() as u64;
    out.fact(
        "operations",
        &format!("{} invoked, {} ok", grouped(invoked), grouped(ok)),
    );
    out.fact("messages", &grouped(messages.rows.len() as u64));
    out.fact("faults", &grouped(faults.len() as u64));

    let listed = detail.limit(LISTED_FAULTS);
    for fault in &faults[faults.len().saturating_sub(listed)..] {
        let period = match fault.end {
            Some(end) => format!("{} to {end}", fault.start),
            None => format!("since {}", fault.start),
        };
        let name = safe(&fault.name);
        let summary = safe(&fault.summary);
        out.fact("", &format!("{name}: {summary}, {period}"));
    }
    Ok(terminal.finish(out))
}
