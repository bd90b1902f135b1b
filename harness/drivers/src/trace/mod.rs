//! Where built-in nodes spend their time: what each of them recorded, put together.
//!
//! ```text
//!   n0, n1, … with SWELKIE_TRACE ─► trace/n0.1.folded, … ─► flame.svg
//!                                   trace/n0.1.events, … ─► trace.json
//! ```
//!
//! Each incarnation of a node writes its own file while it runs (see
//! [`swelkie_nodes::stdio::trace`]). After the run, the files are merged into one file in the run's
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
use swelkie_store::report::Traced;

/// What is made of the nodes' spans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceFormat {
    /// `flame.svg`: the time of all nodes by stack.
    Flame,
    /// `trace.json`: every span, for ui.perfetto.dev and chrome://tracing.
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

/// The trace of one run.
#[derive(Clone, Debug)]
pub struct Trace {
    format: TraceFormat,
    /// Where the nodes write.
    directory: PathBuf,
    /// The monotonic clock at the start of the run.
    origin: Duration,
}

/// What one life of a node recorded.
struct Recording {
    /// The node, as an index.
    node: usize,
    /// Which life, from 1.
    life: u32,
    /// The file's contents.
    text: String,
}

impl Trace {
    /// Makes the directory in which the nodes of a run write.
    ///
    /// # Errors
    /// If it cannot be made.
    pub fn begin(format: TraceFormat, run_dir: &Path) -> io::Result<Trace> {
        let directory = std::path::absolute(run_dir)?.join("trace");
        fs::create_dir_all(&directory).map_err(|error| about(&directory, &error))?;
        Ok(Trace {
            format,
            directory,
            origin: monotonic_time(),
        })
    }

    /// The environment variable that makes one life of a node record its spans.
    pub(crate) fn variable(&self, file: &str, life: u32) -> (OsString, OsString) {
        let mut value = OsString::from(format!("{},", self.format));
        value.push(self.file(file, life + 1));
        (VARIABLE.into(), value)
    }

    fn file(&self, node: &str, life: u32) -> PathBuf {
        let kind = match self.format {
            TraceFormat::Flame => "folded",
            TraceFormat::Chrome => "events",
        };
        self.directory.join(format!("{node}.{life}.{kind}"))
    }

    /// Puts together what the nodes recorded; `names` are theirs, by index.
    ///
    /// # Errors
    /// If a file cannot be read or written, or nobody recorded anything.
    pub fn finish(&self, names: &[NodeId], run_dir: &Path) -> io::Result<Traced> {
        let recordings = self.recordings(names)?;
        let (file, mut story) = match self.format {
            TraceFormat::Flame => {
                let (svg, story) = flame::graph(&recordings, names.len())?;
                (self.write(run_dir, "flame.svg", &svg)?, story)
            }
            TraceFormat::Chrome => {
                let json = chrome::merge(&recordings, names, self.origin);
                let story = "open it with ui.perfetto.dev".to_owned();
                (self.write(run_dir, "trace.json", &json)?, story)
            }
        };
        if recordings
            .iter()
            .any(|recording| recording.text.len() >= MAX_FILE_SIZE)
        {
            story += &format!(" (truncated at {} MiB per node)", MAX_FILE_SIZE >> 20);
        }
        Ok(Traced { file, story })
    }

    /// What every life of every node recorded, in the order of nodes and lives.
    fn recordings(&self, names: &[NodeId]) -> io::Result<Vec<Recording>> {
        let mut recordings = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            let Some((node, life)) = self.whose(&path, names) else {
                continue;
            };
            let text = fs::read_to_string(&path).map_err(|error| about(&path, &error))?;
            recordings.push(Recording { node, life, text });
        }
        recordings.sort_by_key(|recording| (recording.node, recording.life));
        Ok(recordings)
    }

    /// Which node and which life wrote this file.
    fn whose(&self, path: &Path, names: &[NodeId]) -> Option<(usize, u32)> {
        let (node, life) = path.file_stem()?.to_str()?.rsplit_once('.')?;
        let of = |name: &NodeId| name.file_name() == node;
        Some((names.iter().position(of)?, life.parse().ok()?))
    }

    fn write(&self, run_dir: &Path, name: &str, content: &[u8]) -> io::Result<PathBuf> {
        let path = run_dir.join(name);
        fs::write(&path, content).map_err(|error| about(&path, &error))?;
        Ok(path)
    }
}

fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
