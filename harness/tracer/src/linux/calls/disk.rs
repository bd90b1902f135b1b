//! System calls that change or sync files in a node's data directory.
//!
//! ```text
//!   entry ─► the thread waits for the latency ─► the call takes effect ─► the disk records it
//! ```
//!
//! The wait comes first, so a kill can land between any earlier action and the call. Real syncs are
//! skipped, since the host does not lose power.

#![allow(non_upper_case_globals, reason = "the names are those of libc")]

use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use swelkie_protocol::CrashPoint;

use super::*;
use crate::system::disk::{self, DataDir, Disk};
use crate::system::thread::{Continuation, Resume, Wait};

/// A call that affects the data directory.
#[derive(Clone)]
pub(super) struct DiskCall {
    kind: CrashPoint,
    /// The affected file, relative to the data directory.
    path: PathBuf,
    effect: DiskEffect,
}

/// The effect of a call on the data directory. Paths lead to the tracee's files through procfs.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum DiskEffect {
    /// Creates, renames or removes a directory entry.
    Entries,
    /// Sets the length of a file.
    Resize(PathBuf),
    /// Writes to a file descriptor, and then syncs it if `syncs` is set.
    Write { fd: i32, syncs: bool },
    /// Syncs a file or a directory.
    Sync(PathBuf),
    /// Syncs the whole file system.
    SyncAll,
}

/// Delays the call if it affects the data directory.
pub(super) fn delay(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.begin_disk_call(call).unwrap_or(CallAction::Native)
}

/// Handles `fsync` and `fdatasync`.
pub(super) fn fsync(tracer: &mut Tracer, call: &Call) -> CallAction {
    if let Some(wait) = tracer.begin_disk_call(call) {
        return wait;
    }
    let file = call.fd_metadata(call.int_argument(0));
    if !file.is_some_and(|file| file.is_file() || file.is_dir()) {
        // Let the kernel return the appropriate error.
        return CallAction::Native;
    }
    // The file may be on the same file system, like the parent of the data directory.
    tracer.with_disk(call.node, |disk| disk.record_sync(None));
    CallAction::Return(0)
}

/// Handles `sync` and `syncfs`.
pub(super) fn sync(tracer: &mut Tracer, call: &Call) -> CallAction {
    (tracer.begin_disk_call(call)).unwrap_or(CallAction::Return(0))
}

impl Tracer {
    /// Returns `true` if a call is intercepted only in case it affects the data directory, and does
    /// not. It must then run as if it had not been intercepted, without any effect on scheduling.
    pub(crate) fn ignores(&mut self, call: &Call) -> bool {
        let node = &self.nodes[call.node];
        let is_disk_only = match call.registers.syscall_number() {
            SYS_write => {
                let is_small = call.argument(2) as u32 <= SMALL_WRITE;
                is_small && !call.is_output() && !node.schedules_all_writes
            }
            number => DISK_ONLY.contains(&number),
        };
        is_disk_only && self.disk_call(call).is_none()
    }

    fn disk_call<'a>(&mut self, call: &'a Call) -> Option<&'a DiskCall> {
        let dir = self.nodes[call.node].data_dir.as_mut()?;
        call.disk_call.get_or_init(|| classify(dir, call)).as_ref()
    }

    /// Makes the thread wait for the latency of a call that affects the data directory.
    fn begin_disk_call(&mut self, call: &Call) -> Option<CallAction> {
        let disk_call = self.disk_call(call)?.clone();
        let (wait, deadline) = self.wait_for_disk(call.node, disk_call);
        Some(CallAction::Wait(wait, deadline))
    }

    fn wait_for_disk(&mut self, node: usize, call: DiskCall) -> (Wait, Deadline) {
        let node = &mut self.nodes[node];
        if node.halt_at_disk_calls {
            node.disk_call = Some((call.kind, disk::display(&call.path)));
            node.must_halt = true;
        }
        let data_dir = node.data_dir.as_mut().expect("the call was classified");
        let deadline = node.clock.after(data_dir.draw_latency(call.kind));
        (Wait::Disk(call.effect), deadline)
    }

    /// Lets a call take effect after its latency. Returns the way in which its thread resumes.
    pub(crate) fn execute_disk_call(&mut self, id: ThreadId, effect: DiskEffect) -> Resume {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let (call, continuation) = thread.call.as_mut().expect("the thread is in a call");
        let (node, number) = (call.node, call.registers.syscall_number());
        match effect {
            DiskEffect::Sync(path) => {
                self.with_disk(node, |disk| disk.record_sync(Some(&disk::open(&path)?)));
            }
            DiskEffect::SyncAll => self.with_disk(node, Disk::record_sync_all),
            effect => {
                if let (DiskEffect::Entries, Some(dir)) = (&effect, &mut self.nodes[node].data_dir)
                {
                    dir.forget_paths();
                }
                let syncs = matches!(effect, DiskEffect::Write { syncs: true, .. });
                if syncs || self.nodes[node].tracked_directory().is_some() {
                    *continuation = Some(Continuation::Disk(effect));
                }
                return Resume::Run;
            }
        }
        match number {
            SYS_fsync | SYS_fdatasync | SYS_msync | SYS_sync | SYS_syncfs => Resume::Return(0),
            // A synchronous write, which already has its result.
            _ => Resume::Run,
        }
    }

    /// Records the effect of a call that has returned `result`. Returns the wait for the sync of a
    /// synchronous write.
    pub(crate) fn finish_disk_call(
        &mut self,
        call: &Call,
        effect: DiskEffect,
        result: i64,
    ) -> Option<(Wait, Deadline)> {
        let result = u64::try_from(result).ok()?;
        match effect {
            DiskEffect::Entries => self.with_disk(call.node, Disk::record_entries),
            DiskEffect::Resize(path) => self.with_disk(call.node, |disk| {
                path.metadata().map(|file| disk.record_resize(&file))
            }),
            DiskEffect::Write { fd, syncs } if result > 0 => {
                self.with_disk(call.node, |disk| {
                    let file = disk::open(&proc::fd_path(call.tid, fd))?;
                    let end = end_of_write(call, fd, result, file.metadata()?.len());
                    disk.record_write(&file, end.saturating_sub(result)..end)
                });
                let data_dir = self.nodes[call.node].data_dir.as_mut().filter(|_| syncs)?;
                let sync = sync_of_fd(data_dir, call, fd)?;
                return Some(self.wait_for_disk(call.node, sync));
            }
            _ => {}
        }
        None
    }

    /// Applies `action` to the node's disk, if unsynced changes are tracked.
    fn with_disk(&mut self, node: usize, action: impl FnOnce(&mut Disk) -> io::Result<()>) {
        let directory = self.nodes[node].tracked_directory();
        if let Some(disk) = directory.and_then(|path| self.disks.get_mut(path))
            && let Err(error) = action(disk)
        {
            self.record_nondeterminism(&format!("failed to read a data directory: {error}"));
        }
    }
}

/// Returns the effect of a call on the data directory, if it has any.
fn classify(dir: &mut DataDir, call: &Call) -> Option<DiskCall> {
    use CrashPoint::{Create, Remove, Rename};

    let path = |index| path_argument(call, AT_FDCWD, index);
    let path_at = |index| path_argument(call, call.int_argument(index), index + 1);
    let fd = call.int_argument(0);
    match call.registers.syscall_number() {
        SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_sendfile => {
            write(dir, call, fd, false)
        }
        SYS_pwritev2 => {
            let syncs = call.int_argument(5) & (RWF_SYNC | RWF_DSYNC) != 0;
            write(dir, call, fd, syncs)
        }
        SYS_copy_file_range | SYS_splice => write(dir, call, call.int_argument(2), false),
        SYS_open => open(dir, call, call.int_argument(1), || path(0)),
        SYS_creat => open(dir, call, O_CREAT | O_WRONLY | O_TRUNC, || path(0)),
        SYS_openat => open(dir, call, call.int_argument(2), || path_at(0)),
        SYS_openat2 => {
            let flags = call.read_u32(call.argument(2))?.cast_signed();
            open(dir, call, flags, || path_at(0))
        }
        SYS_truncate => Some(resize(locate(dir, call, &path(0))?, path(0))),
        SYS_ftruncate | SYS_fallocate => {
            let file = proc::fd_path(call.tid, fd);
            Some(resize(locate_fd(dir, call, fd, |_| true)?, file))
        }
        SYS_mkdir => entries(dir, call, Create, [path(0)]),
        SYS_mkdirat => entries(dir, call, Create, [path_at(0)]),
        SYS_link | SYS_symlink => entries(dir, call, Create, [path(1)]),
        SYS_linkat => entries(dir, call, Create, [path_at(2)]),
        SYS_symlinkat => entries(dir, call, Create, [path_at(1)]),
        SYS_unlink | SYS_rmdir => entries(dir, call, Remove, [path(0)]),
        SYS_unlinkat => entries(dir, call, Remove, [path_at(0)]),
        SYS_rename => entries(dir, call, Rename, [path(0), path(1)]),
        SYS_renameat | SYS_renameat2 => entries(dir, call, Rename, [path_at(0), path_at(2)]),
        SYS_fsync | SYS_fdatasync => sync_of_fd(dir, call, fd),
        // Runtimes also call `msync` to test whether an address is mapped.
        SYS_msync if dir.has_writers && call.int_argument(2) & MS_SYNC != 0 => {
            let mapped = proc::mapped_file(call.tid, call.argument(0))?;
            let file = Some(proc::rooted(call.tid, &mapped)).filter(|file| file.is_file())?;
            Some(DiskCall {
                kind: CrashPoint::Sync,
                path: dir.relative(call.tid, &mapped)?,
                effect: DiskEffect::Sync(file),
            })
        }
        SYS_sync | SYS_syncfs => Some(DiskCall {
            kind: CrashPoint::Sync,
            path: PathBuf::new(),
            effect: DiskEffect::SyncAll,
        }),
        _ => None,
    }
}

fn write(dir: &mut DataDir, call: &Call, fd: i32, syncs: bool) -> Option<DiskCall> {
    if !dir.has_writers {
        return None;
    }
    // A FIFO may be in the directory too.
    let path = locate_fd(dir, call, fd, Metadata::is_file)?;
    // `O_SYNC` includes the bit of `O_DSYNC`.
    let syncs = syncs || (dir.has_sync_writers && proc::has_flag(call.tid, fd, O_DSYNC));
    Some(DiskCall {
        kind: CrashPoint::Write,
        path,
        effect: DiskEffect::Write { fd, syncs },
    })
}

/// Classifies an `open`, which has an effect only if it creates a file or empties one.
fn open(
    dir: &mut DataDir,
    call: &Call,
    flags: i32,
    path: impl FnOnce() -> PathBuf,
) -> Option<DiskCall> {
    if flags & (O_ACCMODE | O_CREAT | O_TRUNC) == O_RDONLY {
        return None;
    }
    let file = path();
    let path = locate(dir, call, &file);
    // A symbolic link may lead into the directory, and a synchronous write must not be missed.
    dir.has_sync_writers |= flags & O_DSYNC != 0;
    dir.has_writers |= path.is_some() || dir.has_sync_writers;
    let path = path?;
    match file.metadata() {
        Ok(found) if flags & O_TRUNC != 0 && found.len() > 0 => Some(resize(path, file)),
        Err(_) if flags & O_CREAT != 0 => Some(DiskCall {
            kind: CrashPoint::Create,
            path,
            effect: DiskEffect::Entries,
        }),
        _ => None,
    }
}

fn resize(path: PathBuf, file: PathBuf) -> DiskCall {
    DiskCall {
        kind: CrashPoint::Truncate,
        path,
        effect: DiskEffect::Resize(file),
    }
}

/// Classifies a directory operation on `paths`.
fn entries<const N: usize>(
    dir: &mut DataDir,
    call: &Call,
    kind: CrashPoint,
    paths: [PathBuf; N],
) -> Option<DiskCall> {
    Some(DiskCall {
        kind,
        path: paths.iter().find_map(|path| locate(dir, call, path))?,
        effect: DiskEffect::Entries,
    })
}

fn sync_of_fd(dir: &mut DataDir, call: &Call, fd: i32) -> Option<DiskCall> {
    Some(DiskCall {
        kind: CrashPoint::Sync,
        path: locate_fd(dir, call, fd, |file| file.is_file() || file.is_dir())?,
        effect: DiskEffect::Sync(proc::fd_path(call.tid, fd)),
    })
}

/// Returns a path through procfs for the path argument `index`, which is relative to `dir_fd`.
fn path_argument(call: &Call, dir_fd: i32, index: usize) -> PathBuf {
    let path = std::ffi::OsString::from_vec(call.read_c_string(call.argument(index)));
    match (Path::new(&path), dir_fd) {
        (path, _) if path.is_absolute() => proc::rooted(call.tid, path),
        (path, AT_FDCWD) => proc::cwd_path(call.tid).join(path),
        (path, _) => proc::fd_path(call.tid, dir_fd).join(path),
    }
}

/// Returns the path of `file` relative to the data directory. Only its parent has to exist.
fn locate(dir: &mut DataDir, call: &Call, file: &Path) -> Option<PathBuf> {
    let (parent, name) = (file.parent()?, file.file_name()?);
    if dir.is_root(&parent.metadata().ok()?) {
        return Some(name.into());
    }
    dir.relative(call.tid, &proc::canonical_directory(parent)?.join(name))
}

/// Returns the path of an open file relative to the data directory, if it has an accepted type.
fn locate_fd(
    dir: &mut DataDir,
    call: &Call,
    fd: i32,
    accepts: fn(&Metadata) -> bool,
) -> Option<PathBuf> {
    dir.locate_fd(call.tid, fd, &call.fd_metadata(fd).filter(accepts)?)
}

/// Returns the offset after the last of the `written` bytes that a call wrote to `fd`. `length` is
/// the length of the file.
fn end_of_write(call: &Call, fd: i32, written: u64, length: u64) -> u64 {
    let offset = call.argument(3);
    match call.registers.syscall_number() {
        SYS_pwritev2 if call.int_argument(5) & RWF_APPEND != 0 => length,
        SYS_pwrite64 | SYS_pwritev | SYS_pwritev2 if offset != u64::MAX => {
            // Linux ignores the offset if the file was opened for appending.
            match proc::has_flag(call.tid, fd, O_APPEND) {
                true => length,
                false => offset + written,
            }
        }
        SYS_copy_file_range | SYS_splice if offset != 0 => {
            call.read(offset).map_or(length, u64::from_le_bytes)
        }
        _ => proc::fd_position(call.tid, fd).unwrap_or(length),
    }
}
