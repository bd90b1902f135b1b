//! What a run leaves on disk.
//!
//! ```text
//!   store/<workload>/<UTC time>-<seed>/   results.json  history.jsonl  messages.jsonl
//!                                         faults.toml   nodes/n0.stderr.log  nodes/n0/…
//!   store/latest, store/<workload>/latest   links to the newest run
//! ```
//!
//! The two streams are written while the run goes; whatever kills the harness, what
//! happened until 100 ms before is there. A last line may be torn: readers accept it.
//! From the beginning there is a `results.json`, which says that the run is not over, and
//! while it goes on `history.jsonl` is locked (flock). [`archive`](crate::archive) reads
//! all of this back.
//!
//! When the disk takes no more, the streams end there and say so, and make some room: for the
//! verdict, and for what nodes store ([`Store::torn`]).
//!
//! A run whose records may be dropped in the end can be held in memory instead
//! ([`Store::held`]): it has no directory before it is over, and most of what it
//! recorded is never written.
//!
//! ```text
//!   held ── more than 64 MiB ──► directory ──┐
//!     └──────── it is over ──────────────────┴─► settle: all files, or results.json
//!                                                        and faults.toml alone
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
use swelkie_protocol::Time;

use crate::report::Report;

/// Bytes that are left free on a disk, or a sixteenth of a small one.
const ROOM: u64 = 16 << 20;

/// Bytes of records that a run is held in memory for.
pub const HELD: usize = 64 << 20;

/// Where a run's directory is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunPath {
    /// `store`
    pub root: PathBuf,
    /// The directory of the workload in it.
    pub workload: String,
    /// The directory of the run in that; if it exists, a suffix is added.
    pub name: String,
}

impl RunPath {
    /// The name of a run that began then.
    #[must_use]
    pub fn name(started: SystemTime, seed: u64) -> String {
        let time = humantime::format_rfc3339_seconds(started).to_string();
        format!("{}-{seed}", time.replace(':', "-").trim_end_matches('Z'))
    }
}

/// The files of one run; none of them when the run keeps nothing.
pub struct Store {
    files: Files,
    /// Why the streams end before the run does.
    torn: Option<io::Error>,
}

enum Files {
    Nothing,
    Held(Held),
    Streams(Streams),
    /// A directory without records.
    Bare(PathBuf),
}

/// A run without a directory, so far.
struct Held {
    place: RunPath,
    history: Vec<u8>,
    messages: Vec<u8>,
}

struct Streams {
    directory: PathBuf,
    history: File,
    messages: File,
}

impl Store {
    /// A store that keeps nothing.
    #[must_use]
    pub fn none() -> Store {
        Store::of(Files::Nothing)
    }

    /// Makes the run's directory, opens its streams and points `latest` to it.
    ///
    /// # Errors
    /// If the directory or a file cannot be made; the message names it.
    pub fn create(place: &RunPath) -> io::Result<Store> {
        Ok(Store::of(Files::Streams(Streams::create(place)?)))
    }

    /// Holds what is recorded in memory, up to [`HELD`] bytes, until [`Store::settle`].
    #[must_use]
    pub fn held(place: RunPath) -> Store {
        Store::of(Files::Held(Held {
            place,
            history: Vec::new(),
            messages: Vec::new(),
        }))
    }

    fn of(files: Files) -> Store {
        Store { files, torn: None }
    }

    /// Why the streams end before the run does, if they do: the disk takes no more.
    #[must_use]
    pub fn torn(&self) -> Option<&io::Error> {
        self.torn.as_ref()
    }

    /// The run's directory; none if it has none yet.
    #[must_use]
    pub fn directory(&self) -> Option<&Path> {
        match &self.files {
            Files::Streams(streams) => Some(&streams.directory),
            Files::Bare(directory) => Some(directory),
            Files::Held(_) | Files::Nothing => None,
        }
    }

    /// Empties the journal into the streams; `see` gets the lines about messages. What a
    /// torn store is given is gone.
    pub fn flush(&mut self, now: Time, journal: &mut Journal, see: &mut dyn FnMut(&[u8])) {
        let (history, messages) = (journal.take_history(), journal.take_messages());
        see(&messages);
        let pending = history.len() + messages.len();
        if let Files::Held(held) = &self.files
            && held.history.len() + held.messages.len() + pending > HELD
            && self.torn.is_none()
        {
            match held.write() {
                Ok(streams) => self.files = Files::Streams(streams),
                Err(error) => self.torn = Some(error),
            }
        }
        match &mut self.files {
            _ if self.torn.is_some() => {}
            Files::Nothing | Files::Bare(_) => {}
            Files::Held(held) => {
                held.history.extend_from_slice(&history);
                held.messages.extend_from_slice(&messages);
            }
            Files::Streams(streams) => {
                if let Err(error) = streams.append(&history, &messages) {
                    streams.end(now);
                    self.torn = Some(error);
                }
            }
        }
        journal.recycle(history, messages);
    }

    /// What was recorded of messages until now.
    ///
    /// # Errors
    /// If it cannot be read, or nothing is kept.
    pub fn messages(&self) -> io::Result<Box<dyn BufRead + '_>> {
        match &self.files {
            Files::Nothing | Files::Bare(_) => Err(io::ErrorKind::NotFound.into()),
            Files::Held(held) => Ok(Box::new(Cursor::new(&held.messages))),
            Files::Streams(streams) => {
                let file = File::open(streams.directory.join("messages.jsonl"))?;
                Ok(Box::new(BufReader::with_capacity(1 << 18, file)))
            }
        }
    }

    /// The run is over: its directory is made if it has none, and its records are
    /// brought there or, unless they are `kept`, thrown away.
    ///
    /// # Errors
    /// If the disk does not take it.
    pub fn settle(&mut self, kept: bool) -> io::Result<()> {
        match &self.files {
            Files::Held(held) if kept => self.files = Files::Streams(held.write()?),
            Files::Held(held) => self.files = Files::Bare(held.place.make()?),
            Files::Streams(streams) if !kept => {
                let directory = streams.directory.clone();
                remove_records(&directory)?;
                self.files = Files::Bare(directory);
            }
            Files::Streams(_) | Files::Bare(_) | Files::Nothing => {}
        }
        Ok(())
    }

    /// Writes the schedule.
    ///
    /// # Errors
    /// If the disk does not take it.
    pub fn write_faults(&self, toml: &str) -> io::Result<()> {
        self.write("faults.toml", toml.as_bytes())
    }

    /// Writes `results.json`, all of it at once: who reads it sees the old one or this.
    ///
    /// # Errors
    /// If the disk does not take it.
    pub fn write_results(&self, report: &Report) -> io::Result<()> {
        let Some(directory) = self.directory() else {
            return Ok(());
        };
        let mut text = serde_json::to_vec_pretty(report)?;
        text.push(b'\n');
        let (fresh, name) = (directory.join(".results.json"), "results.json");
        let written =
            fs::write(&fresh, &text).and_then(|()| fs::rename(&fresh, directory.join(name)));
        written.map_err(|error| {
            let _ = fs::remove_file(&fresh);
            named(directory, name)(error)
        })
    }

    fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        match self.directory() {
            Some(directory) => {
                fs::write(directory.join(name), content).map_err(named(directory, name))
            }
            None => Ok(()),
        }
    }
}

impl Held {
    fn write(&self) -> io::Result<Streams> {
        let mut streams = Streams::create(&self.place)?;
        streams.append(&self.history, &self.messages)?;
        Ok(streams)
    }
}

impl Streams {
    fn create(place: &RunPath) -> io::Result<Streams> {
        let directory = place.make()?;
        make_directories(&directory.join("nodes"))?;
        let history = make_file(&directory.join("history.jsonl"))?;
        // Says that the run goes on, to whoever tries; whatever ends us takes it away.
        // A file system without locks is no reason not to run.
        let _ = rustix::fs::flock(&history, FlockOperation::NonBlockingLockExclusive);
        Ok(Streams {
            history,
            messages: make_file(&directory.join("messages.jsonl"))?,
            directory,
        })
    }

    fn append(&mut self, history: &[u8], messages: &[u8]) -> io::Result<()> {
        let named = |name| named(&self.directory, name);
        (self.has_room(history.len() + messages.len())).map_err(named("messages.jsonl"))?;
        (self.history.write_all(history)).map_err(named("history.jsonl"))?;
        (self.messages.write_all(messages)).map_err(named("messages.jsonl"))
    }

    /// Whether the disk takes so many bytes and has some left for others: a node that cannot
    /// store anything looks broken.
    fn has_room(&self, bytes: usize) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(&self.history)?;
        let spare = ROOM.min(disk.f_blocks * disk.f_frsize / 16);
        let free = disk.f_bavail * disk.f_frsize;
        // Some file systems do not tell how large they are.
        match disk.f_blocks > 0 && free < spare + bytes as u64 {
            true => Err(io::Error::other("the disk is full")),
            false => Ok(()),
        }
    }

    /// The disk takes no more: the end of the messages makes room for what matters more, and
    /// says that it is missing. If that fails too, the last line is torn.
    fn end(&self, now: Time) {
        let path = self.directory.join("messages.jsonl");
        let shorten = || -> io::Result<()> {
            let file = File::options().read(true).write(true).open(path)?;
            let length = file.metadata()?.len();
            let mut end = length - (length / 2).min(ROOM);
            let mut before = vec![0; end.min(1 << 20) as usize];
            end -= before.len() as u64;
            file.read_exact_at(&mut before, end)?;
            let line = before.iter().rposition(|&byte| byte == b'\n');
            end += line.map_or(0, |at| at as u64 + 1);
            file.set_len(end)?;
            file.write_all_at(&Omitted::Everything.line(now, 0), end)
        };
        let _ = shorten();
    }
}

impl RunPath {
    /// Makes the directory and points `latest` to it. Runs of one process take turns,
    /// so that `latest` is the one that was made last.
    fn make(&self) -> io::Result<PathBuf> {
        static TURN: Mutex<()> = Mutex::new(());
        let parent = self.root.join(&self.workload);
        make_directories(&parent)?;
        let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = make_fresh(&parent, &self.name)?;
        let short = directory.file_name().expect("it has a name");
        point(&parent.join("latest"), Path::new(short))?;
        point(
            &self.root.join("latest"),
            &Path::new(&self.workload).join(short),
        )?;
        Ok(directory)
    }
}

/// Takes away what only a run that keeps its records has.
fn remove_records(directory: &Path) -> io::Result<()> {
    let gone = |result: io::Result<()>, name| match result {
        Err(err) if err.kind() != io::ErrorKind::NotFound => {
            let path = directory.join(name);
            let text = format!("cannot remove {}: {err}", path.display());
            Err(io::Error::new(err.kind(), text))
        }
        _ => Ok(()),
    };
    for name in ["history.jsonl", "messages.jsonl"] {
        gone(fs::remove_file(directory.join(name)), name)?;
    }
    for name in ["nodes", "shared"] {
        gone(remove_tree(&directory.join(name)), name)?;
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
/// Returns whether `path` is now an accessible directory.
pub fn restore_access(path: &Path) -> bool {
    const OWNER: u32 = 0o700;
    path.symlink_metadata().is_ok_and(|metadata| {
        let mode = metadata.permissions().mode();
        let grant = || fs::set_permissions(path, fs::Permissions::from_mode(mode | OWNER));
        metadata.is_dir() && (mode & OWNER == OWNER || grant().is_ok())
    })
}

/// Makes `parent/name`, or `parent/name-2` and so on if it exists.
fn make_fresh(parent: &Path, name: &str) -> io::Result<PathBuf> {
    for attempt in 1.. {
        let directory = match attempt {
            1 => parent.join(name),
            more => parent.join(format!("{name}-{more}")),
        };
        match fs::create_dir(&directory) {
            Ok(()) => return Ok(directory),
            Err(err) if err.kind() == io::ErrorKind::AlreadyExists => {}
            Err(err) => return Err(named(parent, name)(err)),
        }
    }
    unreachable!("the loop returns")
}

/// Makes a link point somewhere, replacing the one that is there at once. Processes
/// may race for it; the last one wins.
fn point(link: &Path, target: &Path) -> io::Result<()> {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let own = format!(".latest-{}-{count}", std::process::id());
    let fresh = link.with_file_name(own);
    let _ = fs::remove_file(&fresh);
    symlink(target, &fresh)
        .and_then(|()| fs::rename(&fresh, link))
        .map_err(|err| io::Error::new(err.kind(), format!("cannot link {}: {err}", link.display())))
}

fn make_directories(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path).map_err(|err| {
        let text = format!(
            "cannot make the directory {}: {err}; --store names another place",
            path.display()
        );
        io::Error::new(err.kind(), text)
    })
}

fn make_file(path: &Path) -> io::Result<File> {
    let text = |err: io::Error| {
        io::Error::new(
            err.kind(),
            format!("cannot write {}: {err}", path.display()),
        )
    };
    File::create(path).map_err(text)
}

fn named(directory: &Path, name: &str) -> impl FnOnce(io::Error) -> io::Error {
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
