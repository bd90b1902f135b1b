//! Attachments of a test case, read from the run directory: stderr excerpts and the HTML report.

use std::fs;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use swelkie_store::regular_file;

use super::Case;

/// Maximum size of one node's stderr excerpt.
const MAX_TAIL_BYTES: u64 = 8 << 10;
/// Maximum number of nodes whose stderr is attached.
const MAX_NODES: usize = 32;

/// Data that accompanies a [`Case`] but is not part of its report.
#[derive(Clone, Debug, Default)]
pub struct Attachments {
    /// Stderr excerpts of the nodes that wrote to stderr.
    pub stderr: Vec<StderrTail>,
    /// Files that the CI system should link from the test case.
    pub files: Vec<PathBuf>,
}

/// The end of a node's stderr log.
#[derive(Clone, Debug)]
pub struct StderrTail {
    /// The node's name, taken from the name of the log file.
    pub node: String,
    /// The last bytes of the log, starting at a line boundary where possible.
    pub text: Vec<u8>,
    /// Size of the whole log in bytes.
    pub len: u64,
}

impl Attachments {
    /// Reads the attachments of `case` from its run directory. Only failures and errors have
    /// attachments. Unreadable files are skipped.
    #[must_use]
    pub fn for_case(case: &Case) -> Attachments {
        if case.status().is_failure()
            && let Some(report) = case.report()
            && let Some(directory) = &report.run.directory
        {
            Attachments {
                stderr: read_tails(&directory.join("nodes")).unwrap_or_default(),
                // The HTML report need not exist yet, because it is rendered last.
                files: Vec::from_iter(report.run.report.clone()),
            }
        } else {
            Attachments::default()
        }
    }
}

/// Reads the tails of the non-empty stderr logs in `directory`, sorted by node name.
fn read_tails(directory: &Path) -> io::Result<Vec<StderrTail>> {
    let mut logs = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let file_name = entry.file_name();
        if let Some(node) = file_name.to_string_lossy().strip_suffix(".stderr.log") {
            logs.push((node.to_owned(), entry.path()));
        }
    }

    // Sort by length first, so that n2 comes before n10.
    logs.sort_by_cached_key(|(node, _)| (node.len(), node.clone()));

    let tails = logs
        .into_iter()
        .filter_map(|(node, path)| read_tail(node, &path).ok())
        .filter(|tail| tail.len > 0)
        .take(MAX_NODES)
        .collect();
    Ok(tails)
}

fn read_tail(node: String, path: &Path) -> io::Result<StderrTail> {
    let mut file = regular_file::open(path)?;
    let len = file.metadata()?.len();
    file.seek(SeekFrom::Start(len.saturating_sub(MAX_TAIL_BYTES)))?;
    let mut text = Vec::new();
    file.take(MAX_TAIL_BYTES).read_to_end(&mut text)?;

    // Drop the partial first line, unless it is the only one.
    if len > MAX_TAIL_BYTES
        && let Some(newline) = text.iter().position(|&byte| byte == b'\n')
        && newline + 1 < text.len()
    {
        text.drain(..=newline);
    }
    Ok(StderrTail { node, text, len })
}
