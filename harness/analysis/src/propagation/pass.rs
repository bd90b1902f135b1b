//! One streaming pass over the journal.

use std::io::{self, BufRead};

use swelkie_store::journal::{Lines, Record};

/// A summary of one pass over the journal.
#[derive(Default)]
pub(super) struct PassSummary {
    /// `true` if the pass stopped at its size limit.
    pub too_long: bool,
    /// The number of lines that are not records, apart from a truncated last line.
    pub malformed_lines: u64,
}

/// Calls `visit` for each record in order, stopping after `limit` bytes.
pub(super) fn for_each_record(
    source: impl BufRead,
    limit: u64,
    mut visit: impl FnMut(&Record),
) -> io::Result<PassSummary> {
    let mut pass = PassSummary::default();
    let mut lines = Lines::new(source);
    while let Some(line) = lines.read()? {
        if line.offset + line.text.len() as u64 > limit {
            pass.too_long = true;
            break;
        }
        match line.record() {
            Some(record) => visit(&record),
            None if line.is_truncated() => {}
            None => pass.malformed_lines += 1,
        }
    }
    Ok(pass)
}
