//! Profiling of built-in nodes: merges the spans that each node records.
//!
//! ```text
//!   n0, n1, … with SWELKIE_TRACE ─► trace/n0.1.folded, … ─► flame.svg
//!                                   trace/n0.1.events, … ─► trace.json
//! ```
//!
//! Each incarnation of a node writes its own file while it runs (see
//! [`swelkie_nodes::stdio::trace`]). After the run, the files are merged into one file in the run
//! directory. The incomplete last line of a killed node is skipped.

mod chrome;
mod flame;

use std::ffi::OsString;
use std::fmt;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use swelkie_nodes::stdio::trace::{MAX_FILE_SIZE, VARIABLE, monotonic_time};
use swelkie_protocol::NodeId;
use swelkie_store::regular_file;
use swelkie_store::report::MergedTrace;

/// The output format of a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceFormat {
    /// `flame.svg`: a flame graph of the time spent by all nodes.
    Flame,
    /// `trace.json`: every span in the Trace Event Format, for ui.perfetto.dev or
    /// `chrome://tracing`.
    Chrome,
}

impl fmt::Display for TraceFormat {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            TraceFormat::Flame => "flame",
            TraceFormat::Chrome => "chrome",
        })
    }
}

/// A profile that is being recorded for one run.
#[derive(Clone, Debug)]
pub struct Trace {
    format: TraceFormat,
    /// The directory in which the nodes write their recordings.
    directory: PathBuf,
    /// The monotonic clock at the start of the run.
    origin: Duration,
}

/// The spans that one incarnation of a node recorded.
struct Recording {
    /// The index of the node.
    node: usize,
    /// The incarnation number, starting at 1.
    incarnation: u32,
    /// The file's contents.
    text: String,
}

impl Trace {
    /// Creates the `trace` directory in `run_dir`, in which the nodes write their recordings.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be created.
    pub fn start(format: TraceFormat, run_dir: &Path) -> io::Result<Trace> {
        let directory = std::path::absolute(run_dir)?.join("trace");
        fs::create_dir_all(&directory).map_err(|error| with_path(&directory, &error))?;
        Ok(Trace {
            format,
            directory,
            origin: monotonic_time(),
        })
    }

    /// Returns the environment variable that makes one incarnation of a node record its spans.
    pub(crate) fn variable(&self, node: &str, incarnation: u32) -> (OsString, OsString) {
        let mut value = OsString::from(format!("{},", self.format));
        value.push(self.recording_path(node, incarnation + 1));
        (VARIABLE.into(), value)
    }

    fn recording_path(&self, node: &str, incarnation: u32) -> PathBuf {
        let extension = match self.format {
            TraceFormat::Flame => "folded",
            TraceFormat::Chrome => "events",
        };
        self.directory
            .join(format!("{node}.{incarnation}.{extension}"))
    }

    /// Merges the recordings into one file in `run_dir`. `names` lists the node ids by index.
    ///
    /// # Errors
    /// Returns an error if a file cannot be read or written, or if a flame graph would be empty.
    pub fn finish(&self, names: &[NodeId], run_dir: &Path) -> io::Result<MergedTrace> {
        let recordings = self.read_recordings(names)?;
        let (file, mut description) = match self.format {
            TraceFormat::Flame => {
                let (svg, description) = flame::render(&recordings, names.len())?;
                (self.write(run_dir, "flame.svg", &svg)?, description)
            }
            TraceFormat::Chrome => {
                let json = chrome::merge(&recordings, names, self.origin);
                let description = "open it with ui.perfetto.dev".to_owned();
                (self.write(run_dir, "trace.json", &json)?, description)
            }
        };
        if recordings
            .iter()
            .any(|recording| recording.text.len() >= MAX_FILE_SIZE)
        {
            description += &format!(" (truncated at {} MiB per node)", MAX_FILE_SIZE >> 20);
        }
        Ok(MergedTrace { file, description })
    }

    /// Reads all recordings, sorted by node and incarnation.
    fn read_recordings(&self, names: &[NodeId]) -> io::Result<Vec<Recording>> {
        let mut recordings = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            let Some((node, incarnation)) = self.parse_file_name(&path, names) else {
                continue;
            };
            let text =
                regular_file::read_to_string(&path).map_err(|error| with_path(&path, &error))?;
            recordings.push(Recording {
                node,
                incarnation,
                text,
            });
        }
        recordings.sort_by_key(|recording| (recording.node, recording.incarnation));
        Ok(recordings)
    }

    /// Parses the node index and incarnation number from the file name of a recording.
    fn parse_file_name(&self, path: &Path, names: &[NodeId]) -> Option<(usize, u32)> {
        let (node, incarnation) = path.file_stem()?.to_str()?.rsplit_once('.')?;
        let has_file_name = |name: &NodeId| name.file_name() == node;
        Some((
            names.iter().position(has_file_name)?,
            incarnation.parse().ok()?,
        ))
    }

    fn write(&self, run_dir: &Path, name: &str, content: &[u8]) -> io::Result<PathBuf> {
        let path = run_dir.join(name);
        regular_file::write(&path, content).map_err(|error| with_path(&path, &error))?;
        Ok(path)
    }
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
