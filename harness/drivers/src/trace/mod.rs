//! Profiling of built-in nodes: merges the spans that each node records.
//!
//! ```text
//!   n0, n1, … with SWELKIE_TRACE ─► trace/n0.1.folded, … ─► flame.svg
//! ```
//!
//! Each incarnation of a node writes its own file while it runs (see
//! [`swelkie_nodes::stdio::trace`]). After the run, the files are merged into one file in the run
//! directory. The incomplete last line of a killed node is skipped.

mod flame;

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use swelkie_nodes::stdio::trace::{MAX_FILE_SIZE, VARIABLE};
use swelkie_protocol::NodeId;
use swelkie_store::regular_file;
use swelkie_store::report::MergedTrace;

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
        let mut value = OsString::from("flame,");
        // File names count incarnations from 1.
        value.push(
            self.directory
                .join(format!("{node}.{}.folded", incarnation + 1)),
        );
        (VARIABLE.into(), value)
    }

    /// Merges the recordings into one file in `run_dir`. `names` lists the ids of the nodes.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read or written, or if the flame graph would be empty.
    pub fn finish(&self, names: &[NodeId], run_dir: &Path) -> io::Result<MergedTrace> {
        let recordings = self.read_recordings(names)?;
        let (svg, mut description) = flame::render(&recordings, names.len())?;
        if recordings
            .iter()
            .any(|recording| recording.len() >= MAX_FILE_SIZE)
        {
            description += &format!(" (truncated at {} MiB per node)", MAX_FILE_SIZE >> 20);
        }

        let file = run_dir.join("flame.svg");
        regular_file::write(&file, &svg).map_err(|error| with_path(&file, &error))?;
        Ok(MergedTrace { file, description })
    }

    /// Reads the recordings of all incarnations of the nodes `names`.
    fn read_recordings(&self, names: &[NodeId]) -> io::Result<Vec<String>> {
        let mut recordings = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            if is_recording(&path, names) {
                let text = regular_file::read_to_string(&path);
                recordings.push(text.map_err(|error| with_path(&path, &error))?);
            }
        }
        Ok(recordings)
    }
}

/// Returns `true` if the file is named after one of `names` and an incarnation number.
fn is_recording(path: &Path, names: &[NodeId]) -> bool {
    let stem = path.file_stem().and_then(|stem| stem.to_str());
    let Some((node, incarnation)) = stem.and_then(|stem| stem.rsplit_once('.')) else {
        return false;
    };
    incarnation.parse::<u32>().is_ok() && names.iter().any(|name| name.file_name() == node)
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
