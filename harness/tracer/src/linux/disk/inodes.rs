//! Virtual inode numbers and timestamps for the files that nodes create or change.
//!
//! The kernel stamps files with the real time, and its choice of inode numbers depends on everything
//! else that uses the file system. Servers put both into ETags, logs and messages. The tracer keeps a
//! [`FileRecord`] for each such file, and [substitutes](crate::system::calls::metadata) it when a
//! program asks. The files themselves are not touched, and all other files appear as they are.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rustc_hash::FxHashMap;
use rustix::time::{ClockId, clock_gettime};

use crate::system::disk::{self, Inode};
use crate::system::time::clock::SECOND;

/// The first virtual inode number, which is beyond those of most file systems.
const FIRST_NUMBER: u64 = 1 << 40;

/// The metadata that programs see. Times are in nanoseconds since 1970.
#[derive(Clone, Copy)]
pub(crate) struct FileRecord {
    /// The `S_IFMT` bits of the file's mode.
    file_type: u32,
    /// `None` if the file existed before the run.
    pub(crate) birth: Option<Birth>,
    /// The access time. Reads do not advance it, as on a file system that is mounted with
    /// `noatime`.
    pub(crate) accessed: u64,
    pub(crate) modified: u64,
}

#[derive(Clone, Copy)]
pub(crate) struct Birth {
    pub(crate) number: u64,
    pub(crate) time: u64,
}

/// A name that a call is about to create. Its inode is looked up before the next use of the
/// records, which saves a stop at the call's exit.
struct Creation {
    /// The parent directory. It is a handle instead of a path, because the program may close its
    /// own descriptor or change its working directory in the meantime.
    directory: File,
    name: OsString,
    time: u64,
}

/// The records of a data directory, from which it is restored after a power failure.
struct SavedDirectory {
    records: BTreeMap<PathBuf, FileRecord>,
    time: u64,
}

/// The records of the files of one run.
///
/// The record of a removed file stays, because the file may still be open. The kernel can give its
/// inode to a new file, so every creation must replace the record.
pub(crate) struct Inodes {
    records: FxHashMap<Inode, FileRecord>,
    creation: Option<Creation>,
    directories: FxHashMap<PathBuf, SavedDirectory>,
    next_number: u64,
    /// The real time at the start of the run, rounded down to a whole second, in nanoseconds since
    /// 1970. The kernel gives no earlier timestamp to a file that the run changes.
    pub(crate) real_start: u64,
    /// `true` if a node may have opened a file for writing.
    pub(crate) has_writers: bool,
    has_changes: bool,
}

impl Inodes {
    pub(crate) fn new() -> Inodes {
        // File systems use the coarse clock, and some keep only its seconds.
        let real_start = clock_gettime(ClockId::RealtimeCoarse).tv_sec;
        Inodes {
            records: FxHashMap::default(),
            creation: None,
            directories: FxHashMap::default(),
            next_number: FIRST_NUMBER,
            real_start: real_start.cast_unsigned() * SECOND,
            has_writers: false,
            has_changes: false,
        }
    }

    /// Returns `true` if a change of a file has been recorded in this run.
    pub(crate) fn has_changes(&self) -> bool {
        self.has_changes
    }

    /// Returns the record of the file with this `inode` and `mode`, if it has one.
    pub(crate) fn get(&mut self, inode: Inode, mode: u32) -> Option<FileRecord> {
        self.finish_creation();

        // Ignore a record of another file type. The tracer does not see socket files being created,
        // so one of them may have reused the inode of a removed file.
        let record = self.records.get(&inode)?;
        (record.file_type == mode & libc::S_IFMT).then_some(*record)
    }

    /// Records that the contents of `file` change at `time`.
    pub(crate) fn modify(&mut self, file: &Metadata, time: u64) {
        if file.is_file() || file.is_dir() {
            self.set_modified(file, time);
            self.has_changes = true;
        }
    }

    /// Records that a program sets the access time of `file` at `time`.
    pub(crate) fn set_accessed(&mut self, file: &Metadata, time: u64) {
        self.finish_creation();
        if let Some(record) = self.records.get_mut(&Inode::of(file)) {
            record.accessed = time;
        }
    }

    fn set_modified(&mut self, file: &Metadata, time: u64) {
        let previous = self.get(Inode::of(file), file.mode());
        let record = FileRecord {
            file_type: file.mode() & libc::S_IFMT,
            birth: previous.and_then(|record| record.birth),
            accessed: previous.map_or(time, |record| record.accessed),
            modified: time,
        };
        self.records.insert(Inode::of(file), record);
    }

    /// Records that the entry at `path` is added, replaced or removed at `time`.
    pub(crate) fn modify_parent(&mut self, path: &Path, time: u64) {
        if let Some(Ok(parent)) = path.parent().map(Path::metadata) {
            self.modify(&parent, time);
        }
    }

    /// Records that a call is about to create `path` at `time`. The path must not exist.
    pub(crate) fn create(&mut self, path: &Path, time: u64) {
        self.finish_creation();

        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return;
        };
        let mut options = File::options();
        options.read(true).custom_flags(libc::O_PATH);
        self.has_changes = true;
        self.creation = options.open(parent).ok().map(|directory| Creation {
            directory,
            name: name.to_owned(),
            time,
        });
    }

    /// Gives the file of the latest [`Inodes::create`] its record, unless the call has failed. This
    /// must precede anything that can remove or rename the file.
    pub(crate) fn finish_creation(&mut self) {
        let Some(creation) = self.creation.take() else {
            return;
        };
        let directory = PathBuf::from(format!("/proc/self/fd/{}", creation.directory.as_raw_fd()));
        if let Ok(file) = directory.join(creation.name).symlink_metadata()
            && let Ok(parent) = creation.directory.metadata()
        {
            self.add(&file, creation.time);
            self.set_modified(&parent, creation.time);
        }
    }

    fn add(&mut self, file: &Metadata, time: u64) {
        let number = self.next_number;
        self.next_number += 1;

        let record = FileRecord {
            file_type: file.mode() & libc::S_IFMT,
            birth: Some(Birth { number, time }),
            accessed: time,
            modified: time,
        };
        self.records.insert(Inode::of(file), record);
    }

    /// Records that the tracer's caller has set up a fresh data `directory` at `time`, which may
    /// contain initial data. The directory itself keeps its real inode number. The tracer
    /// substitutes records only once some file has changed, so a node may see the real number
    /// first, and that number must not change later.
    pub(crate) fn reset_directory(&mut self, directory: &Path, time: u64) {
        // Treat the files of the initial data as newly created. They are a fresh copy, so their
        // real inode numbers and times differ in every run.
        _ = disk::walk(directory, &mut |path, file| {
            if path != directory {
                self.add(file, time);
                self.has_changes = true;
            }
            Ok(())
        });

        if let Ok(file) = directory.metadata() {
            let record = FileRecord {
                file_type: libc::S_IFDIR,
                birth: None,
                accessed: time,
                modified: time,
            };
            self.records.insert(Inode::of(&file), record);
        }
    }

    /// Remembers the records of a data `directory` by path, for [`Inodes::restore_directory`].
    pub(crate) fn save_directory(&mut self, directory: &Path, time: u64) {
        let mut records = BTreeMap::new();
        // Ignore an error. It ends the walk, and the files that were not reached merely count as
        // new after the restore.
        _ = disk::walk(directory, &mut |path, file| {
            if let Some(record) = self.get(Inode::of(file), file.mode()) {
                records.insert(path.to_owned(), record);
            }
            Ok(())
        });
        let saved = SavedDirectory { records, time };
        self.directories.insert(directory.to_owned(), saved);
    }

    /// Restores the saved records of a data `directory` that has been rebuilt, matching files by
    /// their paths. A file without a saved record counts as created at the time of saving.
    pub(crate) fn restore_directory(&mut self, directory: &Path) {
        self.finish_creation();

        let Some(saved) = self.directories.remove(directory) else {
            return;
        };
        _ = disk::walk(directory, &mut |path, file| {
            match saved.records.get(path) {
                Some(record) if record.file_type == file.mode() & libc::S_IFMT => {
                    self.records.insert(Inode::of(file), *record);
                }
                _ => self.add(file, saved.time),
            }
            Ok(())
        });
        self.directories.insert(directory.to_owned(), saved);
    }
}
