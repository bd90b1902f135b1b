//! Writes the files of a run.
//!
//! ```text
//!   store/<workload>/<UTC time>-<seed>/   results.json  history.jsonl  messages.jsonl
//!                                         faults.toml   nodes/n0.stderr.log  nodes/n0/…
//!   store/latest, store/<workload>/latest   symbolic links to the newest run
//! ```
//!
//! The history and the journal are streamed during the run, so at most the last 100 ms are lost if
//! the harness is killed. Readers tolerate a truncated last line. A placeholder `results.json`
//! exists from the start, and `history.jsonl` is locked with `flock` while the run is in progress.
//! [`archive`](crate::archive) reads these files.
//!
//! If the disk fills up, the streams stop. The journal is truncated to leave room for the verdict
//! and for the nodes' files, and records that it is incomplete. See [`Store::write_error`].
//!
//! A run whose records may be discarded at the end can be [buffered](Store::buffered) in memory
//! instead. It has no directory until it ends or exceeds the buffer.
//!
//! ```text
//!   buffered ── more than 64 MiB ──► directory ──┐
//!       └─────────── run ends ───────────────────┴─► finish: all files, or only
//!                                                            results.json and faults.toml
//! ```

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Cursor, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use rustix::fs::FlockOperation;
use swelkie_engine::{Journal, Omitted};
use swelkie_protocol::{NodeId, Time};

use crate::regular_file;
use crate::report::Report;

/// The number of bytes to leave free on the disk, capped at a sixteenth of its size.
const DISK_RESERVE: u64 = 16 << 20;

/// The number of bytes that a [buffered](Store::buffered) store keeps in memory.
pub(crate) const BUFFER_LIMIT: usize = 64 << 20;

/// The location of a run's directory: `<root>/<workload>/<name>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunPath {
    /// The store directory, such as `store`.
    pub root: PathBuf,
    /// The name of the workload's subdirectory.
    pub workload: String,
    /// The name of the run's directory. A numeric suffix is added if it already exists.
    pub name: String,
}

impl RunPath {
    /// Returns the directory name of a run, such as `2026-11-22T12-18-54-1` for seed 1.
    #[must_use]
    pub fn name(started: SystemTime, seed: u64) -> String {
        let time = humantime::format_rfc3339_seconds(started).to_string();
        format!("{}-{seed}", time.replace(':', "-").trim_end_matches('Z'))
    }
}

/// A writer for the files of one run.
pub struct Store {
    files: Files,
    /// The error that stopped the streams before the end of the run.
    write_error: Option<io::Error>,
}

enum Files {
    Disabled,
    Buffered(Buffered),
    Streams(Streams),
    /// A directory whose history, journal and node files were discarded.
    Bare(PathBuf),
}

/// The in-memory records of a run that has no directory yet.
struct Buffered {
    path: RunPath,
    history: Vec<u8>,
    messages: Vec<u8>,
}

struct Streams {
    directory: PathBuf,
    history: File,
    messages: File,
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
            history: Vec::new(),
            messages: Vec::new(),
        }))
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

    /// Drains `journal` into the streams, and passes the new message records to `observe`.
    ///
    /// After a [write error](Store::write_error), the records are discarded.
    pub fn flush(&mut self, now: Time, journal: &mut Journal, observe: &mut dyn FnMut(&[u8])) {
        let (history, messages) = (journal.take_history(), journal.take_messages());
        observe(&messages);
        let pending = history.len() + messages.len();
        if let Files::Buffered(buffered) = &self.files
            && buffered.history.len() + buffered.messages.len() + pending > BUFFER_LIMIT
            && self.write_error.is_none()
        {
            match buffered.write() {
                Ok(streams) => self.files = Files::Streams(streams),
                Err(error) => self.write_error = Some(error),
            }
        }
        match &mut self.files {
            _ if self.write_error.is_some() => {}
            Files::Disabled | Files::Bare(_) => {}
            Files::Buffered(buffered) => {
                buffered.history.extend_from_slice(&history);
                buffered.messages.extend_from_slice(&messages);
            }
            Files::Streams(streams) => {
                if let Err(error) = streams.append(&history, &messages) {
                    streams.truncate_journal(now);
                    self.write_error = Some(error);
                }
            }
        }
        journal.recycle(history, messages);
    }

    /// Returns a reader of the message journal as recorded so far.
    ///
    /// # Errors
    /// Returns an error if the journal is not kept or cannot be opened.
    pub fn messages(&self) -> io::Result<Box<dyn BufRead + '_>> {
        match &self.files {
            Files::Disabled | Files::Bare(_) => Err(io::ErrorKind::NotFound.into()),
            Files::Buffered(buffered) => Ok(Box::new(Cursor::new(&buffered.messages))),
            Files::Streams(streams) => {
                let file = regular_file::open(&streams.directory.join("messages.jsonl"))?;
                Ok(Box::new(BufReader::with_capacity(1 << 18, file)))
            }
        }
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
            Files::Streams(_) | Files::Bare(_) | Files::Disabled => {}
        }
        Ok(())
    }

    /// Adds the paths at which Maelstrom's users look for a run: `current` in the store `root`,
    /// and `node-logs/<node>.log`. Does nothing if there is no directory.
    ///
    /// Call this before the nodes start. The logs are hard links to their empty stderr files,
    /// because `grep -r` and archivers do not follow symbolic links.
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
            let link = format!("node-logs/{node}.log");
            create_file(&directory.join(&log))?;
            // Some file systems, such as those shared with a virtual machine, lack hard links.
            fs::hard_link(directory.join(&log), directory.join(&link))
                .or_else(|_| symlink(Path::new("..").join(&log), directory.join(&link)))
                .map_err(write_error_at(directory, &link))?;
        }
        Ok(())
    }

    /// Writes the fault schedule to `faults.toml`. Does nothing if there is no directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn write_faults(&self, toml: &str) -> io::Result<()> {
        self.write("faults.toml", toml.as_bytes())
    }

    /// Replaces `results.json` atomically. Does nothing if there is no directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn write_results(&self, report: &Report) -> io::Result<()> {
        let Some(directory) = self.directory() else {
            return Ok(());
        };
        let mut text = serde_json::to_vec_pretty(report)?;
        text.push(b'\n');
        let (temporary, name) = (directory.join(".results.json"), "results.json");
        let written = regular_file::write(&temporary, &text)
            .and_then(|()| fs::rename(&temporary, directory.join(name)));
        written.map_err(|error| {
            let _ = fs::remove_file(&temporary);
            write_error_at(directory, name)(error)
        })
    }

    fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        match self.directory() {
            Some(directory) => regular_file::write(&directory.join(name), content)
                .map_err(write_error_at(directory, name)),
            None => Ok(()),
        }
    }
}

impl Buffered {
    fn write(&self) -> io::Result<Streams> {
        let mut streams = Streams::create(&self.path)?;
        streams.append(&self.history, &self.messages)?;
        Ok(streams)
    }
}

impl Streams {
    fn create(path: &RunPath) -> io::Result<Streams> {
        let directory = path.create()?;
        create_dirs(&directory.join("nodes"))?;
        let history = create_file(&directory.join("history.jsonl"))?;
        // The lock marks the run as in progress, and is released however this process exits. Errors
        // are ignored because some file systems do not support locks.
        let _ = rustix::fs::flock(&history, FlockOperation::NonBlockingLockExclusive);
        Ok(Streams {
            history,
            messages: create_file(&directory.join("messages.jsonl"))?,
            directory,
        })
    }

    fn append(&mut self, history: &[u8], messages: &[u8]) -> io::Result<()> {
        let write_error_at = |name| write_error_at(&self.directory, name);
        (self.check_free_space(history.len() + messages.len()))
            .map_err(write_error_at("messages.jsonl"))?;
        (self.history.write_all(history)).map_err(write_error_at("history.jsonl"))?;
        (self.messages.write_all(messages)).map_err(write_error_at("messages.jsonl"))
    }

    /// Returns an error unless writing `bytes` would leave the reserve free. Without the reserve,
    /// a node that fails to write its own files would appear to be buggy.
    fn check_free_space(&self, bytes: usize) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(&self.history)?;
        let reserve = DISK_RESERVE.min(disk.f_blocks * disk.f_frsize / 16);
        let free = disk.f_bavail * disk.f_frsize;
        // Some file systems report a size of zero.
        match disk.f_blocks > 0 && free < reserve + bytes as u64 {
            true => Err(io::Error::other("the disk is full")),
            false => Ok(()),
        }
    }

    /// Frees disk space by replacing the end of the journal with an `omit` record. If that fails
    /// too, the last line stays truncated.
    fn truncate_journal(&self, now: Time) {
        let path = self.directory.join("messages.jsonl");
        let truncate = || -> io::Result<()> {
            let file = regular_file::open_with(File::options().read(true).write(true), &path)?;
            let length = file.metadata()?.len();
            let mut end = length - (length / 2).min(DISK_RESERVE);
            let mut before = vec![0; end.min(1 << 20) as usize];
            end -= before.len() as u64;
            file.read_exact_at(&mut before, end)?;
            let line = before.iter().rposition(|&byte| byte == b'\n');
            end += line.map_or(0, |index| index as u64 + 1);
            file.set_len(end)?;
            file.write_all_at(&Omitted::Everything.to_record(now, 0), end)
        };
        let _ = truncate();
    }
}

impl RunPath {
    /// Creates the directory and points the `latest` links to it. A lock orders the runs of this
    /// process, so that `latest` is the directory that was created last.
    fn create(&self) -> io::Result<PathBuf> {
        static LOCK: Mutex<()> = Mutex::new(());
        let parent = self.root.join(&self.workload);
        create_dirs(&parent)?;
        let _guard = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = create_unique_dir(&parent, &self.name)?;
        link_latest(&self.root, &directory)?;
        Ok(directory)
    }
}

/// Points the `latest` links of the store `root` to the run in `directory`.
fn link_latest(root: &Path, directory: &Path) -> io::Result<()> {
    let name = directory.file_name().expect("a run directory has a name");
    replace_symlink(&directory.with_file_name("latest"), Path::new(name))?;
    let relative = directory.strip_prefix(root).unwrap_or(directory);
    replace_symlink(&root.join("latest"), relative)
}

/// Points the links of the store `root` back to the earlier run in `directory`: `latest`, the
/// workload's `latest`, and `current` if it exists.
///
/// # Errors
/// Returns an error that names the link if it cannot be replaced.
pub fn relink(root: &Path, directory: &Path) -> io::Result<()> {
    link_latest(root, directory)?;
    let current = root.join("current");
    if current.is_symlink() {
        replace_symlink(&current, &fs::read_link(root.join("latest"))?)?;
    }
    Ok(())
}

/// Removes those links of the store `root` that a run of `workload` would replace. Ignores errors.
pub fn unlink(root: &Path, workload: &str) {
    let in_workload = root.join(workload).join("latest");
    for link in [root.join("latest"), root.join("current"), in_workload] {
        if link.is_symlink() {
            let _ = fs::remove_file(link);
        }
    }
}

/// Removes the history, the journal and the nodes' files.
fn remove_records(directory: &Path) -> io::Result<()> {
    for name in [
        "history.jsonl",
        "messages.jsonl",
        "nodes",
        "node-logs",
        "shared",
    ] {
        let path = directory.join(name);
        regular_file::remove(&path).map_err(|error| {
            let text = format!("cannot remove {}: {error}", path.display());
            io::Error::new(error.kind(), text)
        })?;
    }
    Ok(())
}

/// Removes a directory tree in which a node may have write-protected directories.
///
/// # Errors
/// Returns the errors of [`fs::remove_dir_all`].
pub fn remove_tree(root: &Path) -> io::Result<()> {
    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        if restore_access(&path)
            && let Ok(entries) = fs::read_dir(path)
        {
            pending.extend(entries.flatten().map(|entry| entry.path()));
        }
    }
    fs::remove_dir_all(root)
}

/// Gives the owner full access to a directory, without following a symbolic link.
/// Returns `true` if `path` is now an accessible directory.
pub fn restore_access(path: &Path) -> bool {
    const OWNER: u32 = 0o700;
    path.symlink_metadata().is_ok_and(|metadata| {
        let mode = metadata.permissions().mode();
        let grant = || fs::set_permissions(path, fs::Permissions::from_mode(mode | OWNER));
        metadata.is_dir() && (mode & OWNER == OWNER || grant().is_ok())
    })
}

/// Creates `parent/name` or, if that exists, the first free one of `name-2`, `name-3` and so on.
fn create_unique_dir(parent: &Path, name: &str) -> io::Result<PathBuf> {
    for attempt in 1.. {
        let directory = match attempt {
            1 => parent.join(name),
            suffix => parent.join(format!("{name}-{suffix}")),
        };
        match fs::create_dir(&directory) {
            Ok(()) => return Ok(directory),
            Err(err) if err.kind() == io::ErrorKind::AlreadyExists => {}
            Err(err) => return Err(write_error_at(parent, name)(err)),
        }
    }
    unreachable!("the loop returns")
}

/// Creates or atomically replaces a symbolic link. If processes race, the last one wins.
fn replace_symlink(link: &Path, target: &Path) -> io::Result<()> {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let name = format!(".latest-{}-{count}", std::process::id());
    let temporary = link.with_file_name(name);
    let _ = fs::remove_file(&temporary);
    symlink(target, &temporary)
        .and_then(|()| fs::rename(&temporary, link))
        .map_err(|err| io::Error::new(err.kind(), format!("cannot link {}: {err}", link.display())))
}

fn create_dirs(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path).map_err(|err| {
        let text = format!(
            "cannot create directory {}: {err}; use --store to choose another location",
            path.display()
        );
        io::Error::new(err.kind(), text)
    })
}

fn create_file(path: &Path) -> io::Result<File> {
    let add_context = |err: io::Error| {
        io::Error::new(
            err.kind(),
            format!("cannot write {}: {err}", path.display()),
        )
    };
    File::create(path).map_err(add_context)
}

fn write_error_at(directory: &Path, name: &str) -> impl FnOnce(io::Error) -> io::Error {
    let path = directory.join(name);
    move |err| {
        io::Error::new(
            err.kind(),
            format!("cannot write {}: {err}", path.display()),
        )
    }
}

#[cfg(test)]
mod tests;
