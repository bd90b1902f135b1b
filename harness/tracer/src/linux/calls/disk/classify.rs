//! Determines whether and how a system call affects the data directory.

use std::fs::Metadata;
use std::path::{Path, PathBuf};

use swelkie_protocol::CrashPoint;

use crate::UnmodeledStorage;
use crate::system::calls::INODE_FLAG_REQUESTS;
use crate::system::calls::call::Call;
use crate::system::calls::row::{FileAccess, PathArgument};
use crate::system::disk::{DataDir, DelayedCall, Disk, DiskEffect, Handling, OpenKind};
use crate::system::kernel::proc::{self, Mapping};

/// A system call, with the state that is needed to find its files.
pub(super) struct Classifier<'a> {
    pub(super) call: &'a Call,
    pub(super) dir: &'a mut DataDir,
    /// The node's disk, if unsynced changes are tracked.
    pub(super) disk: Option<&'a Disk>,
}

impl Classifier<'_> {
    /// Returns the handling of the call, or `None` if there is nothing to delay or to record.
    pub(super) fn classify(&mut self) -> Option<Handling> {
        let call = self.call;
        let fd = call.int_argument(0);
        match call.row().file? {
            FileAccess::Write { fd } => self.write(fd),
            FileAccess::Open { path, flags } => self.open(flags.read(call), || path.resolve(call)),

            FileAccess::Truncate(path) => self.truncate(path.resolve(call)),
            FileAccess::Resize => self.resize(fd, DiskEffect::Resize),
            FileAccess::Allocate => self.fallocate(fd, call.int_argument(1)),

            FileAccess::Create(path) | FileAccess::Link(path) => {
                self.entries(CrashPoint::Create, &[path.resolve(call)])
            }
            FileAccess::Remove(path) => self.entries(CrashPoint::Remove, &[path.resolve(call)]),
            FileAccess::Rename(from, to) => {
                self.entries(CrashPoint::Rename, &[from.resolve(call), to.resolve(call)])
            }

            FileAccess::Sync => self.sync_of_fd(fd).map(Handling::Delay),
            FileAccess::SyncMapping => self.msync(),
            FileAccess::SyncAll => {
                Some(delay(CrashPoint::Sync, PathBuf::new(), DiskEffect::SyncAll))
            }

            FileAccess::SetInodeFlags => self.set_inode_flags(fd),
            FileAccess::SetAttributes(path) => self.set_metadata(path),
            FileAccess::SetTimes(path) => self.set_metadata(Some(path)),
            FileAccess::Map | FileAccess::Query(_) => None,
        }
    }

    /// Observes a call without delaying it, if there is a disk to record its effect.
    fn observe(&self, effect: DiskEffect) -> Option<Handling> {
        self.disk.is_some().then_some(Handling::Observe(effect))
    }

    /// Classifies a write to the file descriptor in argument `index`.
    fn write(&mut self, index: usize) -> Option<Handling> {
        if !self.dir.has_writers {
            return None;
        }

        // A FIFO may be in the directory too.
        let file = self.call.file_argument(index).filter(Metadata::is_file)?;
        let fd = self.call.int_argument(index);
        let path = self.locate_fd(fd, &file)?;
        let has_sync_flag = self.call.number() == libc::SYS_pwritev2
            && self.call.int_argument(5) & (libc::RWF_SYNC | libc::RWF_DSYNC) != 0;
        let syncs = has_sync_flag || self.is_synchronous(fd);
        let effect = DiskEffect::Write { fd, syncs };
        Some(delay(CrashPoint::Write, path, effect))
    }

    fn is_synchronous(&self, fd: i32) -> bool {
        // `O_SYNC` includes the bit of `O_DSYNC`.
        self.dir.has_sync_writers && self.call.fd_has_flag(fd, libc::O_DSYNC)
    }

    /// Classifies an `open`, which takes time only if it creates a file or empties one.
    fn open(&mut self, flags: i32, read_path: impl FnOnce() -> PathBuf) -> Option<Handling> {
        let is_read_only = flags & libc::O_ACCMODE == libc::O_RDONLY;
        let may_create = has_flag(flags, libc::O_CREAT);
        let may_truncate = has_flag(flags, libc::O_TRUNC);
        if is_read_only && !may_create && !may_truncate {
            return None;
        }

        // Note that the node has a synchronous writer, so that later writes are inspected. Do so
        // for any path, because a symbolic link may lead into the data directory.
        self.dir.has_sync_writers |= has_flag(flags, libc::O_DSYNC);
        self.dir.has_writers |= self.dir.has_sync_writers;

        // A temporary file has no name yet, so only its file descriptor can locate it.
        if has_flag(flags, libc::O_TMPFILE) {
            self.dir.has_writers = true;
            return self.observe(DiskEffect::Open(OpenKind::Unnamed));
        }

        let file = read_path();
        // The call has not run yet, so `None` normally means that the file does not exist.
        let length = file.metadata().ok().map(|metadata| metadata.len());
        let truncates = may_truncate && length != Some(0);
        let effect = DiskEffect::Open(if truncates {
            OpenKind::Truncate
        } else {
            OpenKind::Plain
        });

        let Some(path) = self.locate(&file) else {
            // The path is outside the data directory, so the call takes no time.
            return self.observe(effect);
        };
        self.dir.has_writers = true;

        match length {
            Some(_) if truncates => Some(delay(CrashPoint::Truncate, path, effect)),
            None if may_create => Some(delay(CrashPoint::Create, path, effect)),
            _ => self.observe(effect),
        }
    }

    fn truncate(&mut self, file: PathBuf) -> Option<Handling> {
        let path = self.locate(&file)?;
        Some(delay(CrashPoint::Truncate, path, DiskEffect::Resize(file)))
    }

    fn resize(&mut self, fd: i32, effect: fn(PathBuf) -> DiskEffect) -> Option<Handling> {
        let path = self.locate_fd(fd, &self.call.fd_metadata(fd)?)?;
        let file = proc::fd_path(self.call.tid, fd);
        Some(delay(CrashPoint::Truncate, path, effect(file)))
    }

    fn fallocate(&mut self, fd: i32, mode: i32) -> Option<Handling> {
        // Treat a call that shifts blocks as durable at once, because ext4 flushes the file first.
        // If the call were treated as a plain `Resize`, a simulated power failure could keep the
        // new length with the old, unshifted contents. No real power failure leaves a file in that
        // state.
        let shifts = mode & (libc::FALLOC_FL_COLLAPSE_RANGE | libc::FALLOC_FL_INSERT_RANGE) != 0;
        if shifts || self.is_synchronous(fd) {
            self.resize(fd, DiskEffect::DurableChange)
        } else if mode & (libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE) != 0 {
            self.resize(fd, DiskEffect::Erase)
        } else {
            self.resize(fd, DiskEffect::Resize)
        }
    }

    /// Classifies a directory operation on `files`. If the operation creates an entry, that entry
    /// is the last of `files`.
    fn entries(&mut self, kind: CrashPoint, files: &[PathBuf]) -> Option<Handling> {
        let target = files.last()?;
        let creates = kind != CrashPoint::Remove;
        let located: Vec<Option<PathBuf>> = files.iter().map(|file| self.locate(file)).collect();
        let effect = if let Some(paths) = located.iter().cloned().collect() {
            DiskEffect::EntriesAt(paths)
        } else if creates && self.disk.is_some() && located.last()?.is_none() {
            DiskEffect::OutsideEntry(target.clone())
        } else {
            DiskEffect::Entries
        };

        let mut paths = located.into_iter().flatten();
        match paths.next() {
            Some(path) => Some(Handling::Delay(DelayedCall {
                new_path: paths.next(),
                ..DelayedCall::new(kind, path, effect)
            })),
            // No path seems to be in the data directory. Observe the call anyway, because the
            // tracer cannot resolve every path, such as one through `/proc/self`.
            None => self.observe(effect),
        }
    }

    pub(super) fn sync_of_fd(&mut self, fd: i32) -> Option<DelayedCall> {
        let file = self.call.fd_metadata(fd)?;
        if !file.is_file() && !file.is_dir() {
            return None;
        }
        let path = self.locate_fd(fd, &file)?;
        let effect = DiskEffect::Sync(vec![proc::fd_path(self.call.tid, fd)]);
        Some(DelayedCall::new(CrashPoint::Sync, path, effect))
    }

    /// Classifies an `msync`, whose range may span the mappings of several files.
    fn msync(&mut self) -> Option<Handling> {
        // Ignore an `msync` without `MS_SYNC`. Runtimes use it to test whether an address is
        // mapped.
        if !self.dir.has_writers || self.call.int_argument(2) & libc::MS_SYNC == 0 {
            return None;
        }

        let start = self.call.argument(0);
        let end = start.saturating_add(self.call.argument(1).max(1));
        let (paths, files): (Vec<_>, Vec<_>) = proc::mappings(self.call.tid)
            .iter()
            .filter(|mapping| mapping.range.start < end && start < mapping.range.end)
            .filter_map(|mapping| self.locate_mapping(mapping))
            .unzip();
        let first = paths.into_iter().next()?;
        Some(delay(CrashPoint::Sync, first, DiskEffect::Sync(files)))
    }

    /// Classifies a change of a file's metadata. The file is at `path`, or if there is no path, its
    /// descriptor is the first argument.
    fn set_metadata(&self, path: Option<PathArgument>) -> Option<Handling> {
        let disk = self.disk?;
        let file = match path {
            Some(path) if path.address(self.call) != 0 => {
                path.resolve(self.call).symlink_metadata().ok()
            }
            _ => self.call.fd_metadata(self.call.int_argument(0)),
        };

        // For anything but a regular file, return `DiskEffect::Entries`, which makes the disk model
        // rescan the whole data directory. The change cannot be narrowed to one path, because the
        // model knows the names of regular files only, and a symbolic link may lead anywhere.
        match file.filter(Metadata::is_file) {
            Some(file) => self.observe(DiskEffect::EntriesAt(vec![disk.name_of(&file)?.into()])),
            None => self.observe(DiskEffect::Entries),
        }
    }

    /// Classifies an `ioctl`.
    fn set_inode_flags(&mut self, fd: i32) -> Option<Handling> {
        if !INODE_FLAG_REQUESTS.contains(&(self.call.argument(1) as u32)) {
            return None;
        }
        self.locate_fd(fd, &self.call.fd_metadata(fd)?)?;
        self.observe(DiskEffect::Unmodeled(UnmodeledStorage::InodeFlags))
    }

    /// Returns the path of `file` relative to the data directory. Only its parent has to exist.
    fn locate(&mut self, file: &Path) -> Option<PathBuf> {
        let parent = file.parent()?;
        let name = file.file_name()?;
        if self.dir.is_root(&parent.metadata().ok()?) {
            return Some(name.into());
        }
        let canonical = proc::canonical_path(parent)?.join(name);
        self.dir.relative(self.call.tid, &canonical)
    }

    /// Returns the path of the `file` that is open as `fd`, relative to the data directory.
    pub(super) fn locate_fd(&mut self, fd: i32, file: &Metadata) -> Option<PathBuf> {
        // The file may have been opened elsewhere, and then linked into the directory.
        self.dir
            .locate_fd(self.call.tid, fd, file)
            .or_else(|| self.disk?.name_of(file).map(Path::to_owned))
    }

    /// Returns the path of a mapped file relative to the data directory, and a path through which
    /// the tracer can open it.
    fn locate_mapping(&mut self, mapping: &Mapping) -> Option<(PathBuf, PathBuf)> {
        let mapped = mapping.path.as_ref()?;
        let file = proc::rooted(self.call.tid, mapped);
        if file.is_file() {
            Some((self.dir.relative(self.call.tid, mapped)?, file))
        } else {
            // The name under which the file was opened is gone, or it never had one.
            self.disk?.find_by_inode_number(mapping.inode)
        }
    }
}

/// Returns `true` if `flags` has all bits of `flag`. Some flags, such as `O_TMPFILE`, have several.
fn has_flag(flags: i32, flag: i32) -> bool {
    flags & flag == flag
}

fn delay(kind: CrashPoint, path: PathBuf, effect: DiskEffect) -> Handling {
    Handling::Delay(DelayedCall::new(kind, path, effect))
}
