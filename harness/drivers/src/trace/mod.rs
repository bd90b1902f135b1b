//! Profiles the nodes of a run, by merging the `tracing` spans that they record into one flame
//! graph.
//!
//! ```text
//!   n0, n1, … with SWELKIE_TRACE ─► trace/n0.1.folded, … ─► flame.svg
//! ```
//!
//! Each incarnation of a node writes its own file while it runs: a built-in node with
//! [`swelkie_nodes::stdio::trace`], and a user's program with [`LAYER`]. After the run, the files
//! are merged into one file in the run directory.

mod flame;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use swelkie_nodes::stdio::trace::{MAX_FILE_SIZE, VARIABLE};
use swelkie_protocol::NodeId;
use swelkie_store::regular_file;
use swelkie_store::report::MergedTrace;

use flame::Profile;

/// The `tracing` layer with which a Rust program records its spans. The file is not buffered, so
/// that the spans of a killed node survive.
pub const LAYER: &str = r#"std::env::var_os("SWELKIE_TRACE").and_then(|path| std::fs::File::create(path).ok()).map(tracing_flame::FlameLayer::new)"#;

/// A profile that is being recorded for one run.
#[derive(Clone, Debug)]
pub struct Trace {
    /// The directory in which the nodes write their recordings.
    directory: PathBuf,
}

impl Trace {
    /// Creates the `trace` directory in `run_dir`, in which the nodes write their recordings.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be created.
    pub fn start(run_dir: &Path) -> io::Result<Trace> {
        let directory = std::path::absolute(run_dir)?.join("trace");
        fs::create_dir_all(&directory).map_err(|error| with_path(&directory, &error))?;
        Ok(Trace { directory })
    }

    /// Returns the environment variable that makes one incarnation of a node record its spans.
    pub(crate) fn variable(&self, node: &str, incarnation: u32) -> (OsString, OsString) {
        // File names count incarnations from 1.
        let file_name = format!("{node}.{}.folded", incarnation + 1);
        (VARIABLE.into(), self.directory.join(file_name).into())
    }

    /// Merges the recordings into one file in `run_dir`. `names` lists the ids of the nodes.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read or written, or if the flame graph would be empty.
    pub fn finish(&self, names: &[NodeId], run_dir: &Path) -> Result<MergedTrace, TraceError> {
        let recordings = self.find_recordings(names)?;
        if recordings.is_empty() {
            return Err(TraceError::NotSetUp);
        }

        let mut profile = Profile::default();
        for Recording { path, .. } in &recordings {
            regular_file::open(path)
                .and_then(|file| profile.add(BufReader::new(file)))
                .map_err(|error| with_path(path, &error))?;
        }
        if profile.is_empty() {
            return Err(TraceError::NoSpans);
        }

        let nodes: BTreeSet<usize> = recordings.iter().map(|recording| recording.node).collect();
        let (svg, mut description) = profile.render(nodes.len())?;
        if recordings.iter().any(Recording::is_truncated) {
            description += &format!(" (truncated at {} MiB per node)", MAX_FILE_SIZE >> 20);
        }

        let file = run_dir.join(MergedTrace::FILE_NAME);
        regular_file::write(&file, &svg).map_err(|error| with_path(&file, &error))?;
        Ok(MergedTrace { file, description })
    }

    /// Returns the recordings of all incarnations of the nodes `names`.
    fn find_recordings(&self, names: &[NodeId]) -> io::Result<Vec<Recording>> {
        let mut recordings = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            if let Some(node) = recording_node(&path, names) {
                recordings.push(Recording { node, path });
            }
        }
        Ok(recordings)
    }
}

/// The reason why a run has no flame graph.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// No node has created its file.
    #[error(
        "no node recorded any spans\n\
         help: in a Rust node that uses `tracing`, add the crates tracing-flame and \
         tracing-subscriber, import `tracing_subscriber::prelude::*`, and start `main` with:\n  \
         let flame = {LAYER};\n\
         If the node logs with `tracing_subscriber::fmt()`, replace the `.init()` of that call \
         with:\n  \
         .finish().with(flame).init()\n\
         Otherwise, add `.with(flame)` to its call of `registry()`. If it has none, add:\n  \
         tracing_subscriber::registry().with(flame).init();\n\
         help: in other languages, omit --trace and use a profiler, which writes to each node's \
         data directory:\n  \
         native:   --wrap 'perf record -g -o perf.data'\n  \
         Python:   --wrap 'python3 -m cProfile -o profile.pstats'\n  \
         Node.js:  --wrap 'node --prof'"
    )]
    NotSetUp,
    /// The nodes' files hold no time in any span.
    #[error(
        "no node recorded any spans, although the nodes created the file in ${VARIABLE}\n\
         help: add spans with `#[tracing::instrument]` or `info_span!`, check that no filter \
         disables them, and do not buffer the file"
    )]
    NoSpans,
    /// A file could not be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The file of one incarnation.
struct Recording {
    /// The index of the node.
    node: usize,
    path: PathBuf,
}

impl Recording {
    /// Returns `true` if a built-in node has stopped writing because the file was full.
    fn is_truncated(&self) -> bool {
        fs::metadata(&self.path).is_ok_and(|file| file.len() == MAX_FILE_SIZE as u64)
    }
}

/// Returns the index of the node that wrote a recording. The file name has the form
/// `<node>.<incarnation>.folded`.
fn recording_node(path: &Path, names: &[NodeId]) -> Option<usize> {
    let (node, incarnation) = path.file_stem()?.to_str()?.rsplit_once('.')?;
    incarnation.parse::<u32>().ok()?;
    names.iter().position(|name| name.file_name() == node)
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
