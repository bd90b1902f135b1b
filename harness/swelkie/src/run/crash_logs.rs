//! Makes the crash logs of JVMs safe to share, and finds the node that each belongs to.

use std::fs;
use std::path::Path;

use swelkie_analysis::check::CrashLog;
use swelkie_drivers::programs::crash_logs;
use swelkie_engine::Engine;
use swelkie_store::report::{Warning, WarningKind};

/// Redacts all crash logs in the run's `directory`, and returns those of the processes of `engine`.
/// A log that cannot be redacted, as on a full disk, is deleted with a warning.
pub(super) fn redact(
    directory: &Path,
    engine: &Engine,
    warnings: &mut Vec<Warning>,
) -> Vec<CrashLog> {
    let mut logs = Vec::new();
    for path in crash_logs::find(directory) {
        if let Err(error) = crash_logs::redact(&path) {
            let consequence = match fs::remove_file(&path) {
                Ok(()) => "the file was deleted",
                Err(_) => "do not share the file",
            };
            let path = path.display();
            let text =
                format!("cannot remove the JVM's options from {path}: {error}; {consequence}");
            warnings.push(Warning::new(WarningKind::Storage, text));
            continue;
        }

        let path = path.strip_prefix(directory).unwrap_or(&path);
        for (process, kind) in engine.directory().processes() {
            let name = engine.directory().process_name(process).file_name();
            if path.starts_with(Path::new("nodes").join(name)) {
                logs.push(CrashLog {
                    node: kind.node().or(kind.speaks_for()),
                    path: path.display().to_string(),
                });
            }
        }
    }
    logs
}
