//! `swelkie report --perfetto`: exports a run as a trace for <https://ui.perfetto.dev>.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use swelkie::ExitStatus;
use swelkie_protocol::units::exact_duration;
use swelkie_report::export::{ExportSource, perfetto};
use swelkie_store::archive::{Archive, RunState};

use super::output;
use crate::terminal;

/// The number of messages that makes a trace of about 200 MB, which a browser is slow to load.
const MANY_MESSAGES: usize = 300_000;

/// Writes the trace of `window` to `path`, or to stdout if `path` is `-`. Returns the exit status.
pub(crate) fn export(archive: &Archive, window: Range<u64>, path: &Path) -> Result<ExitStatus> {
    let run = archive.directory.display();
    let source = terminal::with_spinner("reading the run", || ExportSource::read(archive, window))
        .with_context(|| format!("cannot read the run in {run}"))?;
    terminal::warn_all(&warnings(&source));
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
    let omitted = source.messages.omissions;
    if omitted.bodies > 0 {
        warnings.push(format!(
            "{} messages were recorded without their bodies (--journal-limit)",
            omitted.bodies
        ));
    }
    if let Some((since, omission)) = omitted.messages {
        let since = exact_duration(Duration::from_nanos(since));
        warnings.push(format!("from {since} on, {omission}"));
    }
    let malformed = omitted.lines + source.operations.malformed_lines;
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
