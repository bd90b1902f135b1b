//! The system calls that change or report the [virtual metadata](crate::system::inodes) of files.
//!
//! Interpreters make hundreds of queries while they start, so queries are not intercepted until the
//! first change of a file. The processes of all nodes then get a second seccomp filter, because nodes
//! can share files, and none may see two inode numbers for one file. Either way, a query takes no
//! virtual time, and has no effect on scheduling.

mod results;

use std::mem::offset_of;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use libc::{c_long, timespec};

use super::disk::{path, path_at};
use crate::Nondeterminism;
use crate::system::arch::LegacyCall;
use crate::system::call::Call;
use crate::system::disk::Inode;
use crate::system::inject::Injector;
use crate::system::inodes::Inodes;
use crate::system::thread::{Resume, ThreadState, Wait};
use crate::system::{Tracer, filter};
use results::{Status, replace_entries, replace_status};

/// Iterates over the numbers of the calls that report metadata.
pub(crate) fn queries() -> impl Iterator<Item = c_long> {
    const QUERIES: [c_long; 4] = [
        libc::SYS_fstat,
        libc::SYS_newfstatat,
        libc::SYS_statx,
        libc::SYS_getdents64,
    ];
    let legacy = [LegacyCall::Stat, LegacyCall::Lstat].into_iter();
    legacy.filter_map(LegacyCall::number).chain(QUERIES)
}

/// Returns `true` if a call only reports metadata.
pub(crate) fn is_query(call: &Call) -> bool {
    queries().any(|number| number == call.number())
}

impl Tracer {
    /// Records the changes to files of a call that the kernel is about to execute. A call that then
    /// fails may still advance a modification time.
    pub(crate) fn observe_file_change(&mut self, call: &Call) {
        // Most writes are output.
        if call.is_write() && self.is_standard_pipe(call, call.int_argument(0)) {
            return;
        }

        let had_changes = self.inodes.has_changes();
        let mut change = Change {
            call,
            inodes: &mut self.inodes,
            time: self.nodes[call.node].clock.wall_time(),
        };
        change.record();

        if self.inodes.has_changes() && !had_changes {
            self.intercept_queries(call);
            for pending_call in self.pending_calls() {
                self.intercept_queries(&pending_call);
            }
        }
    }

    /// Returns the calls at whose entry threads wait. Such a thread may continue with a query. The
    /// other threads make an intercepted call soon, as `wait4` does when it restarts.
    fn pending_calls(&self) -> Vec<Call> {
        let mut calls = Vec::new();
        for (_, thread) in self.threads.iter() {
            let is_at_entry = matches!(
                thread.state,
                ThreadState::Waiting(
                    Wait::Time | Wait::Futex | Wait::Files(_) | Wait::Socket(_),
                    _
                ) | ThreadState::Ready(Resume::Return(_) | Resume::Reenter)
            );
            let stopped = &self.nodes[thread.node].stopped;
            if is_at_entry && !stopped.contains_key(&thread.process) {
                calls.push(thread.current_call().clone());
            }
        }
        calls
    }

    /// Makes the process of a thread that is at the entry of `call` stop at queries from now on,
    /// provided that any node has changed a file.
    pub(crate) fn intercept_queries(&mut self, call: &Call) {
        if !self.inodes.has_changes() {
            return;
        }
        let process = self.process_mut(call.process);
        if std::mem::replace(&mut process.stops_at_queries, true) {
            return;
        }

        let mut injector = Injector::new(call);
        let result = injector.install_filter(&filter::query_program());
        injector.return_to_entry();
        if result != Ok(0) {
            self.record_nondeterminism(Nondeterminism::FileMetadata);
        }
    }

    /// Executes a [query](is_query) whose result may have to be replaced, and leaves the thread at
    /// its exit. Leaves the thread at the entry of any other query.
    pub(crate) fn execute_query(&mut self, call: &Call) {
        // Inspecting a file descriptor is faster than another ptrace stop.
        if let Some(fd) = queried_fd(call)
            && let Some(file) = call.fd_metadata(fd)
            && self.inodes.get(Inode::of(&file), file.mode()).is_none()
        {
            return;
        }
        if let Some(result) = Injector::new(call).execute_call() {
            self.finish_query(call, result);
        }
    }

    /// Replaces the metadata that a [query](is_query) has stored, after it has returned `result`.
    pub(crate) fn finish_query(&mut self, call: &Call, result: i64) {
        let Ok(len) = usize::try_from(result) else {
            return;
        };
        let inodes = &mut self.inodes;
        match call.number() {
            libc::SYS_getdents64 => replace_entries(inodes, call, len),
            libc::SYS_statx => replace_status(inodes, call, call.argument(4), Status::Statx),
            libc::SYS_newfstatat => replace_status(inodes, call, call.argument(2), Status::Stat),
            _ => replace_status(inodes, call, call.argument(1), Status::Stat),
        }
    }
}

/// Returns the file descriptor that a query is about, unless the query has a path.
fn queried_fd(call: &Call) -> Option<i32> {
    let flags = match call.number() {
        libc::SYS_fstat | libc::SYS_getdents64 => return Some(call.int_argument(0)),
        libc::SYS_newfstatat => call.int_argument(3),
        libc::SYS_statx => call.int_argument(2),
        _ => return None,
    };
    let has_no_path = flags & libc::AT_EMPTY_PATH != 0 && call.read(call.argument(1)) == Some([0]);
    has_no_path.then(|| call.int_argument(0))
}

/// A call that may change files at `time`, in nanoseconds since 1970.
struct Change<'a> {
    call: &'a Call,
    inodes: &'a mut Inodes,
    time: u64,
}

impl Change<'_> {
    /// Updates the records. The numbers are positions of arguments, as in each call's manual page.
    fn record(&mut self) {
        let call = self.call;
        match call.number() {
            libc::SYS_write
            | libc::SYS_writev
            | libc::SYS_pwrite64
            | libc::SYS_pwritev
            | libc::SYS_pwritev2
            | libc::SYS_sendfile
            | libc::SYS_ftruncate
            | libc::SYS_fallocate => self.write(call.int_argument(0)),
            libc::SYS_copy_file_range | libc::SYS_splice => self.write(call.int_argument(2)),
            libc::SYS_utimensat if omits_modification_time(call) => {}
            libc::SYS_utimensat if call.argument(1) == 0 => self.modify_fd(call.int_argument(0)),
            libc::SYS_utimensat => self.modify(&path_at(call, 0)),
            libc::SYS_truncate => self.modify(&path(call, 0)),

            libc::SYS_openat if may_write(call.int_argument(2)) => {
                self.open(&path_at(call, 0), call.int_argument(2));
            }
            libc::SYS_openat2 => {
                // The flags are the first field of `struct open_how`.
                let flags = call.read_u32(call.argument(2)).unwrap_or(0).cast_signed();
                if may_write(flags) {
                    self.open(&path_at(call, 0), flags);
                }
            }

            libc::SYS_mkdirat | libc::SYS_mknodat => self.create(&path_at(call, 0)),
            libc::SYS_symlinkat => self.create(&path_at(call, 1)),
            libc::SYS_linkat => self.link(&path_at(call, 2)),
            libc::SYS_unlinkat => self.remove(&path_at(call, 0)),
            libc::SYS_renameat | libc::SYS_renameat2 => {
                self.rename(&path_at(call, 0), &path_at(call, 2));
            }
            _ => self.record_legacy(),
        }
    }

    /// Like [`Change::record`], for the calls that not every architecture has.
    fn record_legacy(&mut self) {
        let call = self.call;
        match call.legacy() {
            Some(LegacyCall::Open) if may_write(call.int_argument(1)) => {
                self.open(&path(call, 0), call.int_argument(1));
            }
            Some(LegacyCall::Creat) => self.open(&path(call, 0), libc::O_CREAT | libc::O_TRUNC),
            Some(LegacyCall::Mkdir | LegacyCall::Mknod) => self.create(&path(call, 0)),
            Some(LegacyCall::Symlink) => self.create(&path(call, 1)),
            Some(LegacyCall::Link) => self.link(&path(call, 1)),
            Some(LegacyCall::Unlink | LegacyCall::Rmdir) => self.remove(&path(call, 0)),
            Some(LegacyCall::Rename) => self.rename(&path(call, 0), &path(call, 1)),
            _ => {}
        }
    }

    fn write(&mut self, fd: i32) {
        if self.inodes.has_writers {
            self.modify_fd(fd);
        }
    }

    fn modify_fd(&mut self, fd: i32) {
        if let Some(file) = self.call.fd_metadata(fd) {
            self.inodes.modify(&file, self.time);
        }
    }

    fn modify(&mut self, path: &Path) {
        if let Ok(file) = path.metadata() {
            self.inodes.modify(&file, self.time);
        }
    }

    fn open(&mut self, path: &Path, flags: i32) {
        self.inodes.has_writers = true;
        if flags & libc::O_TRUNC != 0 {
            self.modify(path);
        }
        if flags & libc::O_CREAT != 0 {
            self.create(path);
        }
    }

    fn create(&mut self, path: &Path) {
        if path.symlink_metadata().is_err() {
            self.inodes.create(path, self.time);
        }
    }

    fn link(&mut self, path: &Path) {
        self.inodes.modify_parent(path, self.time);
    }

    fn remove(&mut self, path: &Path) {
        self.inodes.finish_creation();
        if path.symlink_metadata().is_ok() {
            self.inodes.modify_parent(path, self.time);
        }
    }

    fn rename(&mut self, from: &Path, to: &Path) {
        self.remove(from);
        self.link(to);
    }
}

/// Returns `true` if a call of `utimensat` leaves the modification time alone, as `touch -a` does.
fn omits_modification_time(call: &Call) -> bool {
    // The argument is null, or an array of the access time and the modification time.
    const OFFSET: usize = size_of::<timespec>() + offset_of!(timespec, tv_nsec);

    let address = call.argument(2).wrapping_add(OFFSET as u64);
    call.read(address) == Some(libc::UTIME_OMIT.to_ne_bytes())
}

/// Returns `true` if an `open` with these flags can change a file, or lets the program do so.
fn may_write(flags: i32) -> bool {
    flags & libc::O_ACCMODE != libc::O_RDONLY || flags & (libc::O_CREAT | libc::O_TRUNC) != 0
}
