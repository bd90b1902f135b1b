//! `swelkie report --perfetto`: exports a run as a trace for <https://ui.perfetto.dev>.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use swelkie_protocol::units::exact_duration;
use swelkie_report::export::{ExportSource, perfetto};
use swelkie_store::archive::{Archive, RunState};

use super::output;
use crate::cli::{Failure, screen};

/// The number of messages that makes a trace of about 200 MB, which a browser is slow to load.
const MANY_MESSAGES: usize = 300_000;

/// Writes the trace of `window` to `path`, or to stdout if `path` is `-`. Returns the exit status.
pub fn export(archive: &Archive, window: Range<u64>, path: &Path) -> Result<u8, Failure> {
    let run = archive.directory.display();
    let source = screen::patiently("reading the run", || ExportSource::read(archive, window))
        .map_err(|error| Failure::Ours(format!("{run}: cannot read the run: {error}")))?;
    screen::warn_all(&warnings(&source));
    let file = (path != Path::new("-")).then_some(path);
    let status = output::write(file, |out| perfetto::write(&source, out))?;
    if file.is_some() {
        anstream::eprintln!("open it at https://ui.perfetto.dev");
    }
    Ok(status)
}

/// Returns a warning for each reason why the trace is incomplete or hard to open.
fn warnings(source: &ExportSource) -> Vec<String> {
    let mut warnings = Vec::new();
    if !source.has_messages() {
        warnings.push("the run recorded no messages, so the trace has none".to_owned());
    }
    let left_out = source.messages.left_out;
    if left_out.bodies > 0 {
        warnings.push(format!(
            "{} messages were recorded without their bodies (--journal-limit)",
            left_out.bodies
        ));
    }
    if let Some((since, what)) = left_out.messages {
        let since = exact_duration(Duration::from_nanos(since));
        warnings.push(format!("from {since} on {what}"));
    }
    let malformed = left_out.lines + source.operations.unread;
    if malformed > 0 {
        warnings.push(format!("skipped {malformed} malformed lines"));
    }
    if source.archive.state == RunState::InProgress {
        warnings.push("the run is still in progress, so the trace is incomplete".to_owned());
    }
    let messages = source.rows().count();
    if messages > MANY_MESSAGES {
        warnings.push(format!(
            "a browser is slow to load {messages} messages; select a part with --from and --to"
        ));
    }
    warnings
}
