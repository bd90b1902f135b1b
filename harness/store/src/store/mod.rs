//! Writes the files of a run.
//!
//! ```text
//!   store/<workload>/<UTC time>-<seed>/   results.json  history.jsonl  messages.jsonl
//!                                         events.jsonl  faults.toml    nodes/n0.stderr.log  nodes/n0/…
//!   store/latest, store/<workload>/latest   symbolic links to the newest run
//! ```
//!
//! The history and the journal are streamed during the run, so at most the last 100 ms are lost if
//! the harness is killed. Readers tolerate a truncated last line. A placeholder `results.json`
//! exists from the start, and `history.jsonl` is locked with `flock` while the run is in progress.
//! [`archive`](crate::archive) reads these files.
//!
//! If the disk fills up, the streams stop. The journal is truncated to leave room for the verdict
//! and for the nodes' files. Its last record then says that it is incomplete. See
//! [`Store::write_error`].
//!
//! A run whose records may be discarded at the end can be [buffered](Store::buffered) in memory
//! instead. It has no directory until it ends or exceeds the buffer.
//!
//! ```text
//!   buffered ── more than 64 MiB ──► directory ──┐
//!       └─────────── run ends ───────────────────┴─► finish: all files, or only
//!                                                            results.json and faults.toml
//! ```

mod files;
mod run_path;
mod streams;

use std::fs;
use std::io::{self, BufRead, BufReader, Cursor};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use swelkie_engine::journal::{Batch, Journal};
use swelkie_protocol::{NodeId, Time};

use crate::layout::{EVENTS, HISTORY, MESSAGES, READ_BUFFER_SIZE, RESULTS};
use crate::report::Report;
use crate::{regular_file, sparse, tree};
use files::{create_dirs, create_file, path_error};
use run_path::replace_symlink;
use streams::Streams;

pub use crate::tree::{Scratch, remove_tree, restore_access};
pub use files::ensure_writable;
pub use run_path::{OwnRuns, RunPath, ensure_linkable, relink, relinked_run, unlink};
pub use streams::check_free_space;

/// The number of bytes that a [buffered](Store::buffered) store keeps in memory.
const BUFFER_LIMIT: usize = 64 << 20;

/// A writer for the files of one run.
pub struct Store {
    files: Files,
    /// The error that stopped the streams before the end of the run.
    write_error: Option<io::Error>,
}

/// The place where the records of a run are.
enum Files {
    Disabled,
    Buffered(Buffered),
    Streams(Streams),
    /// A directory for which this writer has no history, journal or node files, because they were
    /// discarded or the run was only reopened.
    Bare(PathBuf),
}

/// The in-memory records of a run that has no directory yet.
struct Buffered {
    path: RunPath,
    records: Batch,
}

impl Store {
    /// Creates a store that discards everything.
    #[must_use]
    pub fn disabled() -> Store {
        Store::new(Files::Disabled)
    }

    /// Creates the run's directory, opens its streams, and points the `latest` links to it.
    ///
    /// # Errors
    /// Returns an error that names the path if a directory, file or link cannot be created.
    pub fn create(path: &RunPath) -> io::Result<Store> {
        Ok(Store::new(Files::Streams(Streams::create(path)?)))
    }

    /// Creates a store that buffers up to 64 MiB in memory until [`Store::finish`].
    #[must_use]
    pub fn buffered(path: RunPath) -> Store {
        Store::new(Files::Buffered(Buffered {
            path,
            records: Batch::default(),
        }))
    }

    /// Opens the `directory` of a run, only to replace its results. If `directory` is `None`, the
    /// new results are discarded.
    #[must_use]
    pub fn reopen(directory: Option<PathBuf>) -> Store {
        Store::new(directory.map_or(Files::Disabled, Files::Bare))
    }

    fn new(files: Files) -> Store {
        Store {
            files,
            write_error: None,
        }
    }

    /// Returns the error, such as a full disk, that stopped the streams before the end of the run.
    #[must_use]
    pub fn write_error(&self) -> Option<&io::Error> {
        self.write_error.as_ref()
    }

    /// Returns the run's directory, or `None` if it has not been created.
    #[must_use]
    pub fn directory(&self) -> Option<&Path> {
        match &self.files {
            Files::Streams(streams) => Some(&streams.directory),
            Files::Bare(directory) => Some(directory),
            Files::Buffered(_) | Files::Disabled => None,
        }
    }

    /// Drains `journal` into the streams, and passes the new records to `observe`.
    ///
    /// After a [write error](Store::write_error), the records are discarded.
    pub fn flush(&mut self, now: Time, journal: &mut Journal, observe: &mut dyn FnMut(&Batch)) {
        let batch = journal.take();
        observe(&batch);
        if self.write_error.is_none() {
            self.write_error = self.append(now, &batch).err();
        }
        journal.recycle(batch);
    }

    /// Stores new records, and moves a buffered run to disk once it outgrows the buffer.
    fn append(&mut self, now: Time, batch: &Batch) -> io::Result<()> {
        if let Files::Buffered(buffered) = &self.files
            && buffered.records.size() + batch.size() > BUFFER_LIMIT
        {
            self.files = Files::Streams(buffered.write()?);
        }

        match &mut self.files {
            Files::Disabled | Files::Bare(_) => {}
            Files::Buffered(buffered) => buffered.records.append(batch),
            Files::Streams(streams) => {
                if let Err(error) = streams.append(batch) {
                    // If this fails too, the last line stays truncated, which readers tolerate.
                    let _ = streams.truncate_journal(now);
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Returns a reader of the message journal as recorded so far.
    ///
    /// # Errors
    /// Returns an error if the journal is not kept or cannot be opened.
    pub fn messages(&self) -> io::Result<Box<dyn BufRead + '_>> {
        match &self.files {
            Files::Disabled | Files::Bare(_) => Err(io::ErrorKind::NotFound.into()),
            Files::Buffered(buffered) => Ok(Box::new(Cursor::new(&buffered.records.messages))),
            Files::Streams(streams) => {
                let file = regular_file::open(&streams.directory.join(MESSAGES))?;
                Ok(Box::new(BufReader::with_capacity(READ_BUFFER_SIZE, file)))
            }
        }
    }

    /// Returns a reader of the history as recorded so far.
    ///
    /// # Errors
    /// Returns an error if the history is not on disk or cannot be opened.
    pub fn history(&self) -> io::Result<impl io::Read + use<>> {
        let directory = self.directory().ok_or(io::ErrorKind::NotFound)?;
        regular_file::open(&directory.join(HISTORY))
    }

    /// Ends the run and creates its directory if necessary. The history, journal and node files are
    /// stored if `keep` is set, and deleted otherwise.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written or removed.
    pub fn finish(&mut self, keep: bool) -> io::Result<()> {
        match &self.files {
            Files::Buffered(buffered) if keep => self.files = Files::Streams(buffered.write()?),
            Files::Buffered(buffered) => self.files = Files::Bare(buffered.path.create()?),
            Files::Streams(streams) if !keep => {
                let directory = streams.directory.clone();
                remove_records(&directory)?;
                self.files = Files::Bare(directory);
            }
            Files::Streams(streams) => {
                for name in ["nodes", "shared"] {
                    sparse::compact_tree(&streams.directory.join(name));
                }
            }
            Files::Bare(_) | Files::Disabled => {}
        }
        Ok(())
    }

    /// Ends a run that was executed elsewhere, and copies its files from the directory `source`.
    /// Its results must be [written](Store::write_results) anew.
    ///
    /// # Errors
    /// Returns an error if a file cannot be copied.
    pub fn finish_as_copy(&mut self, source: &Path) -> io::Result<()> {
        self.finish(true)?;
        let Some(directory) = self.directory() else {
            return Ok(());
        };

        for entry in fs::read_dir(source).map_err(|error| path_error("read", source, &error))? {
            let name = entry?.file_name();
            let target = directory.join(&name);
            // Skip an entry that is a symbolic link, or that is a directory although this store has
            // a file of that name. The user's checker program can leave such entries in `source`.
            let entry = source.join(&name);
            let is_replaced = entry.is_symlink() || (entry.is_dir() && target.is_file());
            if name != RESULTS && !is_replaced {
                tree::copy_tree(&entry, &target)
                    .map_err(|error| path_error("write", &target, &error))?;
            }
        }
        Ok(())
    }

    /// Returns the path of a node's data directory, or `None` if the run has no directory.
    #[must_use]
    pub fn data_directory(&self, node: &NodeId) -> Option<PathBuf> {
        let nodes = self.directory()?.join("nodes");
        Some(nodes.join(node.file_name()).join("data"))
    }

    /// Deletes the data directory of a node that has stopped. Does nothing if there is none.
    ///
    /// # Errors
    /// Returns an error if a file cannot be removed.
    pub fn discard_data(&self, node: &NodeId) -> io::Result<()> {
        let Some(path) = self.data_directory(node) else {
            return Ok(());
        };
        regular_file::remove(&path).map_err(|error| path_error("remove", &path, &error))
    }

    /// Adds the paths at which Maelstrom's users look for a run: `current` in the store `root`,
    /// and `node-logs/<node>.log`. Does nothing if there is no directory.
    ///
    /// Call this before the nodes start. It creates each node's stderr file, and makes the log a
    /// hard link to that file, because `grep -r` and archivers do not follow symbolic links.
    ///
    /// # Errors
    /// Returns an error that names the path if a file or link cannot be created.
    pub fn link_maelstrom_paths(&self, root: &Path, nodes: &[NodeId]) -> io::Result<()> {
        let Some(directory) = self.directory() else {
            return Ok(());
        };
        let relative = directory.strip_prefix(root).unwrap_or(directory);
        replace_symlink(&root.join("current"), relative)?;

        create_dirs(&directory.join("node-logs"))?;
        for node in nodes.iter().map(NodeId::file_name) {
            let log = format!("nodes/{node}.stderr.log");
            let link = directory.join(format!("node-logs/{node}.log"));
            create_file(&directory.join(&log))?;
            // Some file systems, such as those shared with a virtual machine, lack hard links.
            fs::hard_link(directory.join(&log), &link)
                .or_else(|_| symlink(Path::new("..").join(&log), &link))
                .map_err(|error| path_error("write", &link, &error))?;
        }
        Ok(())
    }

    /// Writes the fault schedule to `faults.toml`. Does nothing if there is no directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn write_faults(&self, toml: &str) -> io::Result<()> {
        let Some(directory) = self.directory() else {
            return Ok(());
        };
        let path = directory.join("faults.toml");
        regular_file::write(&path, toml).map_err(|error| path_error("write", &path, &error))
    }

    /// Replaces `results.json` atomically. Does nothing if there is no directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn write_results(&self, report: &Report) -> io::Result<()> {
        let Some(directory) = self.directory() else {
            return Ok(());
        };
        let mut text = report.to_json()?;
        text.push('\n');

        let path = directory.join(RESULTS);
        regular_file::write(&path, text).map_err(|error| path_error("write", &path, &error))
    }
}

impl Buffered {
    /// Creates the run's directory, and writes the records to it.
    fn write(&self) -> io::Result<Streams> {
        let mut streams = Streams::create(&self.path)?;
        streams.append(&self.records)?;
        Ok(streams)
    }
}

/// Removes the history, the journal and the nodes' files.
///
/// # Errors
/// Returns an error that names the path if a file cannot be removed.
pub fn remove_records(directory: &Path) -> io::Result<()> {
    for name in [HISTORY, MESSAGES, EVENTS, "nodes", "node-logs", "shared"] {
        let path = directory.join(name);
        regular_file::remove(&path).map_err(|error| path_error("remove", &path, &error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
