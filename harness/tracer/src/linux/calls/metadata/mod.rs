//! The system calls that change or report the [virtual metadata](crate::system::disk::inodes) of files.
//!
//! A *query* is a call that reads metadata, such as `stat` or `getdents64`. Interpreters make
//! hundreds of queries while they start, so queries are not intercepted until some node changes a
//! file. From then on, the processes of all nodes get a second seccomp filter that intercepts them.
//! All nodes need the filter because they can share files, and no node may see two inode numbers
//! for one file.
//!
//! Whether or not it is intercepted, a query takes no virtual time and has no effect on scheduling.

mod results;

use std::mem::offset_of;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use libc::timespec;

use super::row::{FileAccess, PathArgument, Report};
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::calls::filter;
use crate::system::disk::Inode;
use crate::system::disk::host_files::HostFiles;
use crate::system::disk::inodes::Inodes;
use crate::system::kernel::inject::Injector;
use crate::system::scheduler::thread::{Resume, ThreadState, Wait};
use crate::{DiskSettings, Nondeterminism};
use results::{Status, replace_entries, replace_status};

impl Tracer {
    /// Records the changes to files of a call that the kernel is about to execute. A call that then
    /// fails may still advance a modification time.
    pub(crate) fn observe_file_change(&mut self, call: &Call) {
        // Return early for a write to a standard stream, which is the most common case.
        if call.is_write() && self.is_standard_pipe(call, call.int_argument(0)) {
            return;
        }

        let had_changes = self.inodes.has_changes();
        let node = &self.nodes[call.node];
        let mut change = Change {
            call,
            inodes: &mut self.inodes,
            host_files: &mut self.host_files,
            settings: node.data_dir.as_ref().map(|data_dir| &data_dir.settings),
            time: node.clock.wall_time(),
        };
        change.record();

        if self.inodes.has_changes() && !had_changes {
            self.intercept_queries(call);
            for pending_call in self.pending_calls() {
                self.intercept_queries(&pending_call);
            }
        }
    }

    /// Returns the calls of the threads that are waiting at the entry of a system call. These
    /// threads need the filter for queries now, because their next call may be a query. The other
    /// threads get the filter at their next intercepted call, which comes soon. For example, a
    /// thread that is blocked in `wait4` makes that call again when it wakes.
    fn pending_calls(&self) -> Vec<Call> {
        let mut calls = Vec::new();
        for (_, thread) in self.threads.iter() {
            let is_at_entry = matches!(
                thread.state,
                ThreadState::Waiting(
                    Wait::Time
                        | Wait::ShortSleep { .. }
                        | Wait::Futex
                        | Wait::Files(_)
                        | Wait::Socket(_),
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

    /// Installs the filter for queries in the process that makes `call`, if any node has changed a
    /// file and the process lacks the filter. The thread must be at the entry of `call`.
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

    /// Executes a [query](FileAccess::Query) and replaces its result, which leaves the thread at
    /// the exit of the call. If it is clear that there is nothing to replace, this does nothing,
    /// and the thread stays at the entry.
    pub(crate) fn execute_query(&mut self, call: &Call) {
        // If the query is about a descriptor whose file has no virtual metadata, there is nothing
        // to replace. Checking that is faster than another ptrace stop.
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

    /// Replaces the metadata that a [query](FileAccess::Query) has stored, after it has returned `result`.
    pub(crate) fn finish_query(&mut self, call: &Call, result: i64) {
        let (Some(FileAccess::Query(report)), Ok(len)) = (call.row().file, usize::try_from(result))
        else {
            return;
        };
        let inodes = &mut self.inodes;
        match report {
            Report::Entries => replace_entries(inodes, call, len),
            Report::Statx => replace_status(inodes, call, call.argument(4), Status::Statx),
            Report::Stat { buffer } => {
                replace_status(inodes, call, call.argument(buffer), Status::Stat);
            }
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
    host_files: &'a mut HostFiles,
    settings: Option<&'a DiskSettings>,
    time: u64,
}

impl Change<'_> {
    /// Records the changes that the call is about to make.
    fn record(&mut self) {
        let call = self.call;
        let Some(access) = call.row().file else {
            return;
        };
        match access {
            FileAccess::Write { .. } if call.is_write() => {
                if self.inodes.has_writers
                    && let Some(file) = call.first_file()
                {
                    self.inodes.modify(file, self.time);
                }
            }
            FileAccess::Write { fd } => self.write(call.int_argument(fd)),
            FileAccess::Resize | FileAccess::Allocate => self.write(call.int_argument(0)),
            FileAccess::Truncate(path) => self.modify(&path.resolve(call)),

            FileAccess::SetTimes(path) => self.set_times(path),

            FileAccess::Open { path, flags } => {
                let flags = flags.read(call);
                if may_write(flags) {
                    self.open(&path.resolve(call), flags);
                }
            }
            FileAccess::Create(path) => {
                let path = path.resolve(call);
                self.record_on_host(&path);
                self.create(&path);
            }
            FileAccess::Link(path) => self.link(&path.resolve(call)),
            FileAccess::Remove(path) => self.remove(&path.resolve(call)),
            FileAccess::Rename(from, to) => self.rename(&from.resolve(call), &to.resolve(call)),

            FileAccess::SetAttributes(_)
            | FileAccess::SetInodeFlags
            | FileAccess::Map
            | FileAccess::Sync
            | FileAccess::SyncMapping
            | FileAccess::SyncAll
            | FileAccess::Query(_) => {}
        }
    }

    fn write(&mut self, fd: i32) {
        if self.inodes.has_writers
            && let Some(file) = self.call.fd_metadata(fd)
        {
            self.inodes.modify(&file, self.time);
        }
    }

    fn set_times(&mut self, path: PathArgument) {
        let call = self.call;
        let is_for_link = call.number() == libc::SYS_utimensat
            && call.int_argument(3) & libc::AT_SYMLINK_NOFOLLOW != 0;
        let file = match path.address(call) {
            0 => call.fd_metadata(call.int_argument(0)),
            _ if is_for_link => path.resolve(call).symlink_metadata().ok(),
            _ => path.resolve(call).metadata().ok(),
        };
        let Some(file) = file else {
            return;
        };

        let [omits_access, omits_modification] = omitted_times(call);
        if !omits_modification {
            self.inodes.modify(&file, self.time);
        }
        if !omits_access {
            self.inodes.set_accessed(&file, self.time);
        }
    }

    fn modify(&mut self, path: &Path) {
        if let Ok(file) = path.metadata() {
            self.inodes.modify(&file, self.time);
        }
    }

    fn open(&mut self, path: &Path, flags: i32) {
        self.inodes.has_writers = true;
        self.record_on_host(path);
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

    fn record_on_host(&mut self, path: &Path) {
        if let Some(settings) = self.settings {
            self.host_files.record(path, settings);
        }
    }

    fn link(&mut self, path: &Path) {
        self.record_on_host(path);
        self.inodes.modify_parent(path, self.time);
    }

    fn remove(&mut self, path: &Path) {
        self.inodes.finish_creation();
        if path.symlink_metadata().is_ok() {
            self.record_on_host(path);
            self.inodes.modify_parent(path, self.time);
        }
    }

    fn rename(&mut self, from: &Path, to: &Path) {
        self.remove(from);
        self.link(to);
    }
}

/// Returns whether a call leaves the access time and the modification time alone.
fn omitted_times(call: &Call) -> [bool; 2] {
    // The argument is null, or an array of both times.
    std::array::from_fn(|index| {
        let offset = index * size_of::<timespec>() + offset_of!(timespec, tv_nsec);
        let address = call.argument(2).wrapping_add(offset as u64);
        call.number() == libc::SYS_utimensat
            && call.read(address) == Some(libc::UTIME_OMIT.to_ne_bytes())
    })
}

/// Returns `true` if an `open` with these flags can change a file, or lets the program do so.
fn may_write(flags: i32) -> bool {
    flags & libc::O_ACCMODE != libc::O_RDONLY || flags & (libc::O_CREAT | libc::O_TRUNC) != 0
}
