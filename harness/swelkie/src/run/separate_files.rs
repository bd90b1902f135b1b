//! A warning for nodes that seem to expect one working directory for the whole cluster.
//!
//! Maelstrom starts all nodes in the same directory, so they can share a file by a relative path.
//! In Swelkie, each such node writes its own copy of the file, and nothing in the history says why
//! the nodes disagree.

use std::fs;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use swelkie_checkers::{Anomaly, AnomalyKind};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::{list, short};
use swelkie_spec::Key;
use swelkie_store::report::{Warning, WarningKind};
use swelkie_store::store::Store;

use crate::plan::{Nodes, Resolved};

/// The number of files that the warning names.
const MAX_NAMES: usize = 3;

/// Returns a warning if the nodes disagree, never communicated, and wrote files of the same name.
///
/// Reads the data directories, so call this before `store` discards them.
pub(super) fn warning(
    outcome: &FinishedRun,
    anomalies: &[Anomaly],
    resolved: &Resolved,
    store: &Store,
) -> Option<Warning> {
    let Nodes::Processes(nodes) = &resolved.nodes else {
        return None;
    };
    // Do not warn about built-in nodes, which keep separate files on purpose. Do not warn with
    // `--cwd` either. The nodes then share a working directory, so a node that writes to its own
    // data directory does so on purpose.
    if resolved.spec.builtin.is_some() || resolved.spec.cwd.is_some() {
        return None;
    }

    let has_disagreement = anomalies
        .iter()
        .any(|anomaly| anomaly.excuse.is_none() && shows_separate_state(&anomaly.kind, outcome));
    let has_communicated = outcome.traffic.servers.messages > 0 || outcome.sockets.is_between_nodes;
    if !has_disagreement || has_communicated {
        return None;
    }

    let mut written = Vec::new();
    for node in nodes {
        let directory = store.data_directory(&node.name)?;
        let initial_data = node.command.initial_data.as_deref();
        written.extend(written_files(&directory, initial_data));
    }
    written.sort();
    let names: Vec<String> = written
        .iter()
        .dedup_with_count()
        .filter(|&(writers, _)| writers > 1)
        .map(|(_, path)| format!("`{}`", short(path.as_os_str().as_encoded_bytes())))
        .collect();
    if names.is_empty() {
        return None;
    }

    let text = format!(
        "the nodes sent each other no messages, and wrote separate copies of {}: unlike in \
         Maelstrom, each node has its own working directory\n\
         help: to share a file, put it in $SWELKIE_SHARED, or pass --cwd with an empty directory",
        list(&names, MAX_NAMES)
    );
    Some(Warning::new(WarningKind::Option, text).about(Key::Cwd.name()))
}

/// Returns `true` if an anomaly of this `kind` could arise just because the nodes do not share
/// their state.
fn shows_separate_state(kind: &AnomalyKind, outcome: &FinishedRun) -> bool {
    match kind {
        AnomalyKind::Lost
        | AnomalyKind::WrongSum
        | AnomalyKind::InconsistentOffsets
        | AnomalyKind::NotLinearizable
        | AnomalyKind::IncompatibleOrder => true,
        // Count duplicate IDs only in a run without faults. A node may keep its own counter on
        // purpose, and repeat an ID only because a fault has set that counter back.
        AnomalyKind::DuplicateId => outcome.faults.is_empty(),
        _ => false,
    }
}

/// Returns the relative paths of the files in `directory` whose size differs from their size in
/// `initial_data`. A file that is not in `initial_data` counts unless it is empty. Skips what
/// cannot be read, and does not follow symbolic links.
fn written_files(directory: &Path, initial_data: Option<&Path>) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut pending = vec![PathBuf::new()];
    while let Some(parent) = pending.pop() {
        let Ok(entries) = fs::read_dir(directory.join(&parent)) else {
            continue;
        };
        for entry in entries.flatten() {
            let Ok(metadata) = entry.metadata() else {
                continue;
            };
            let path = parent.join(entry.file_name());
            let original = initial_data.and_then(|initial| initial.join(&path).metadata().ok());
            let initial_size = original.map_or(0, |original| original.len());

            if metadata.is_dir() {
                pending.push(path);
            } else if metadata.is_file() && metadata.len() != initial_size {
                files.push(path);
            }
        }
    }
    files
}
