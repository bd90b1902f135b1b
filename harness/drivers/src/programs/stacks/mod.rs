//! Collects the stack traces of unresponsive nodes, to show where they hang.
//!
//! After the engine has finished, a driver asks each process of an unresponsive node that has a
//! known [`Runtime`] to print its stacks. The text goes into a [`StackDump`] and never reaches the
//! engine, so neither the text nor the death of the process can affect the verdict.
//!
//! Children are asked before their parents, because a wrapper's death may take the node with it.

mod excerpt;
mod runtime;

use std::fmt::Write as _;
use std::path::Path;

use memchr::memmem;
use swelkie_store::regular_file;

use crate::platform;

pub(super) use excerpt::source_line;
pub(crate) use runtime::Runtime;
pub(super) use runtime::is_go_executable;

/// The number of unresponsive nodes whose stacks are collected. Further nodes rarely add anything.
pub(crate) const MAX_NODES: usize = 5;
/// The number of processes per node whose stacks are collected.
pub(crate) const MAX_PROCESSES: usize = 4;
/// The number of bytes of a dump after which further output is discarded.
const MAX_DUMP_LEN: usize = 4 << 20;
/// The heading of the section that follows the threads in a JVM's dump.
const JVM_END_MARKER: &[u8] = b"\nHeap\n";

/// The output of one process that was asked for its stacks.
pub(crate) struct StackDump {
    pid: i32,
    runtime: Runtime,
    output: Vec<u8>,
}

impl StackDump {
    /// Creates an empty dump. The caller must ask the process to print its stacks.
    pub(crate) fn new(pid: i32, runtime: Runtime) -> StackDump {
        StackDump {
            pid,
            runtime,
            output: Vec::new(),
        }
    }

    /// Returns `true` if the dump is printed to stdout, and `false` if it is printed to stderr.
    pub(crate) fn is_on_stdout(&self) -> bool {
        self.runtime == Runtime::Jvm
    }

    pub(crate) fn push(&mut self, chunk: &[u8]) {
        if self.output.len() < MAX_DUMP_LEN {
            self.output.extend_from_slice(chunk);
        }
    }

    /// Returns `true` if the process has printed all stacks. They may still be in its pipe.
    pub(crate) fn is_complete(&self) -> bool {
        // A JVM keeps running after its dump, whereas the other runtimes exit.
        if self.runtime == Runtime::Jvm && memmem::rfind(&self.output, JVM_END_MARKER).is_some() {
            return true;
        }
        !platform::is_alive(self.pid)
    }
}

/// Writes the dumps of one node to `file`, if the run is stored, and returns an excerpt of them.
/// Returns `None` if they contain no frame of the node's own code.
pub(crate) fn save(dumps: &[StackDump], file: Option<&Path>) -> Option<String> {
    let texts: Vec<_> = dumps
        .iter()
        .map(|dump| String::from_utf8_lossy(&dump.output))
        .collect();
    let full_text = texts.concat();
    if full_text.is_empty() {
        return None;
    }

    // The excerpt is useful even if the file cannot be written.
    let saved = file.filter(|file| regular_file::write(file, &full_text).is_ok());
    let mut text = excerpt::excerpt(texts.iter().map(|text| &**text))?;
    if let Some(name) = saved.and_then(Path::file_name) {
        let _ = write!(text, "all stacks are in nodes/{}", name.display());
    }
    Some(text)
}
