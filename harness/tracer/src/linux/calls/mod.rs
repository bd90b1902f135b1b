//! The table of system calls that the tracer emulates or inspects. Both the seccomp filter and the
//! dispatcher use the table. All other system calls run natively.
//!
//! A handler may change the state of the node, but never the state of the calling thread. It
//! returns a [`CallAction`], which determines how the thread continues.

mod disk;
mod files;
mod futex;
pub(crate) mod metadata;
mod polling;
mod process;
mod random;
mod refused;
mod resources;
mod sleep;
mod sockets;
mod time;
mod timer;

use std::sync::LazyLock;

use libc::c_long;

use crate::system::arch::{LEGACY_CALLS, LegacyCall};
use crate::system::call::Call;
use crate::system::thread::CallAction;
use crate::system::{Tracer, standard_fds};

pub(crate) use files::write_file_system_usage;
pub(crate) use process::{CloneArguments, await_killed, found_child, write_hostname};
pub(crate) use sleep::{reports_remaining_time, write_remaining_time};
pub(crate) use sockets::{AbstractNames, EncodedNames, OpenSocket};
pub(crate) use timer::register_timer;

/// A function that decides how a thread continues from the entry of a system call.
pub(crate) type Handler = fn(&mut Tracer, &Call) -> CallAction;

/// The system calls that the scheduler sees.
const HANDLERS: &[(c_long, Handler)] = &[
    // Clocks
    (libc::SYS_clock_gettime, time::clock_gettime),
    (libc::SYS_clock_getres, time::clock_getres),
    (libc::SYS_gettimeofday, time::gettimeofday),
    (libc::SYS_adjtimex, time::adjtimex),
    (libc::SYS_clock_adjtime, time::clock_adjtime),
    (libc::SYS_times, time::times),
    (libc::SYS_getrusage, time::getrusage),
    (libc::SYS_sysinfo, time::sysinfo),
    // Sleeping
    (libc::SYS_nanosleep, sleep::nanosleep),
    (libc::SYS_clock_nanosleep, sleep::clock_nanosleep),
    (libc::SYS_sched_yield, sleep::sched_yield),
    (libc::SYS_rt_sigsuspend, sleep::rt_sigsuspend),
    (libc::SYS_rt_sigtimedwait, sleep::rt_sigtimedwait),
    (libc::SYS_restart_syscall, sleep::restart_syscall),
    // Waiting for file descriptors
    (libc::SYS_ppoll, polling::ppoll),
    (libc::SYS_pselect6, polling::pselect6),
    (libc::SYS_epoll_pwait, polling::epoll_wait),
    (libc::SYS_epoll_pwait2, polling::epoll_pwait2),
    // Reading and writing
    (libc::SYS_read, files::wait_until_readable),
    (libc::SYS_readv, files::wait_until_readable),
    (libc::SYS_write, files::write),
    (libc::SYS_writev, files::writev),
    (libc::SYS_openat, files::openat),
    (libc::SYS_openat2, files::openat2),
    (libc::SYS_getrandom, random::getrandom),
    (libc::SYS_statfs, files::statfs),
    (libc::SYS_fstatfs, files::statfs),
    // Sockets that are not simulated
    (libc::SYS_recvfrom, files::recvfrom),
    (libc::SYS_recvmsg, files::recvmsg),
    (libc::SYS_recvmmsg, files::recvfrom),
    (libc::SYS_accept, files::wait_until_readable),
    (libc::SYS_accept4, files::wait_until_readable),
    (libc::SYS_bind, sockets::host::bind),
    (libc::SYS_listen, sockets::host::listen),
    (libc::SYS_connect, sockets::host::connect),
    // The disk
    (libc::SYS_fsync, disk::fsync),
    (libc::SYS_fdatasync, disk::fsync),
    (libc::SYS_sync, disk::sync),
    (libc::SYS_syncfs, disk::sync),
    (libc::SYS_msync, disk::delay),
    (libc::SYS_pwrite64, disk::delay),
    (libc::SYS_pwritev, disk::delay),
    (libc::SYS_pwritev2, disk::delay),
    (libc::SYS_sendfile, files::sendfile),
    (libc::SYS_copy_file_range, disk::delay),
    // Futexes, and calls that are not modeled
    (libc::SYS_futex, futex::futex),
    (libc::SYS_futex_waitv, refused::refuse),
    (libc::SYS_io_setup, refused::refuse),
    (libc::SYS_io_submit, refused::submit),
    (libc::SYS_io_uring_setup, refused::refuse),
    (libc::SYS_io_uring_enter, refused::submit),
    (libc::SYS_rseq, refused::rseq),
    // Timers
    (libc::SYS_timerfd_settime, timer::timerfd_settime),
    (libc::SYS_timerfd_gettime, timer::timerfd_gettime),
    (libc::SYS_timer_create, timer::timer_create),
    (libc::SYS_timer_settime, timer::timer_settime),
    (libc::SYS_timer_gettime, timer::timer_gettime),
    (libc::SYS_timer_delete, timer::timer_delete),
    (libc::SYS_setitimer, timer::setitimer),
    (libc::SYS_getitimer, timer::getitimer),
    // Processes and threads
    (libc::SYS_clone, process::clone),
    (libc::SYS_clone3, process::clone),
    (libc::SYS_kill, process::kill),
    (libc::SYS_tkill, process::kill),
    (libc::SYS_tgkill, process::kill),
    (libc::SYS_rt_sigqueueinfo, process::kill),
    (libc::SYS_rt_tgsigqueueinfo, process::kill),
    (libc::SYS_rt_sigaction, process::rt_sigaction),
    (libc::SYS_flock, process::flock),
    (libc::SYS_fcntl, process::fcntl),
    (libc::SYS_wait4, process::wait4),
    (libc::SYS_waitid, process::waitid),
    (libc::SYS_exit, process::exit),
    (libc::SYS_exit_group, process::exit_group),
    (libc::SYS_set_tid_address, process::set_tid_address),
    (libc::SYS_uname, process::uname),
    (libc::SYS_getcpu, process::getcpu),
    (libc::SYS_sched_getaffinity, process::sched_getaffinity),
    (libc::SYS_sched_setaffinity, process::sched_setaffinity),
    // Resource limits and priorities
    (libc::SYS_prlimit64, resources::prlimit),
    (syscalls::Sysno::getrlimit as c_long, resources::getrlimit),
    (syscalls::Sysno::setrlimit as c_long, resources::setrlimit),
    (libc::SYS_getpriority, resources::getpriority),
    (libc::SYS_setpriority, resources::setpriority),
];

/// Like [`HANDLERS`], for the calls that not every architecture has.
const LEGACY_HANDLERS: &[(LegacyCall, Handler)] = &[
    (LegacyCall::Time, time::time),
    (LegacyCall::Pause, sleep::pause),
    (LegacyCall::Poll, polling::poll),
    (LegacyCall::Select, polling::select),
    (LegacyCall::EpollWait, polling::epoll_wait),
    (LegacyCall::Open, files::open),
    (LegacyCall::Creat, files::creat),
    (LegacyCall::Alarm, timer::alarm),
    (LegacyCall::Fork, process::clone),
    (LegacyCall::Vfork, process::clone),
];

/// The system calls that are intercepted only because they may affect the data directory.
const DISK_ONLY: &[c_long] = &[
    libc::SYS_truncate,
    libc::SYS_ftruncate,
    libc::SYS_fallocate,
    libc::SYS_splice,
    libc::SYS_mkdirat,
    libc::SYS_mknodat,
    libc::SYS_linkat,
    libc::SYS_symlinkat,
    libc::SYS_unlinkat,
    libc::SYS_renameat,
    libc::SYS_renameat2,
    libc::SYS_ioctl,
    libc::SYS_mmap,
];

/// Like [`DISK_ONLY`], for the calls that not every architecture has.
const LEGACY_DISK_ONLY: &[LegacyCall] = &[
    LegacyCall::Mkdir,
    LegacyCall::Mknod,
    LegacyCall::Link,
    LegacyCall::Symlink,
    LegacyCall::Unlink,
    LegacyCall::Rmdir,
    LegacyCall::Rename,
    LegacyCall::Chmod,
    LegacyCall::Chown,
    LegacyCall::Lchown,
];

/// The `ioctl` requests `FS_IOC_SETFLAGS`, `FS_IOC_SETVERSION` and `FS_IOC_FSSETXATTR`. An inode
/// flag can make every write to a file synchronous.
const INODE_FLAG_REQUESTS: [u32; 3] = [0x4008_6602, 0x4008_7602, 0x401c_5820];

/// The only `ioctl` requests that are intercepted.
pub(crate) static IOCTL_REQUESTS: LazyLock<Vec<u32>> = LazyLock::new(|| {
    INODE_FLAG_REQUESTS
        .into_iter()
        .chain(sockets::ioctl_requests())
        .collect()
});

/// Iterates over the numbers of the system calls that are intercepted from the start.
pub(crate) fn intercepted() -> impl Iterator<Item = c_long> {
    HANDLERS
        .iter()
        .map(|&(number, _)| number)
        .chain(LEGACY_CALLS.iter().map(|&(number, _)| number))
        .chain(DISK_ONLY.iter().copied())
        .chain(disk::ATTRIBUTE_CALLS)
        .chain(standard_fds::closing_calls().map(|(number, _)| number))
        .chain(sockets::SOCKET_ONLY.iter().copied())
        .chain(random::POSITIONED_READS)
        .chain([libc::SYS_utimensat])
        .filter(|&number| metadata::queries().all(|query| query != number))
}

fn is_disk_only(number: c_long) -> bool {
    DISK_ONLY.contains(&number)
        || disk::ATTRIBUTE_CALLS.contains(&number)
        || LegacyCall::from_number(number).is_some_and(|call| LEGACY_DISK_ONLY.contains(&call))
}

/// Returns the handler of a call that the scheduler sees.
fn scheduled_handler(call: &Call) -> Option<Handler> {
    if let Some(&(_, handler)) = HANDLERS.iter().find(|entry| entry.0 == call.number()) {
        return Some(handler);
    }
    let legacy = call.legacy()?;
    let &(_, handler) = LEGACY_HANDLERS.iter().find(|entry| entry.0 == legacy)?;
    Some(handler)
}

/// Returns `true` if a call needs no handling, unless it has a
/// [file handler](Tracer::file_handler).
fn is_only_observed(call: &Call) -> bool {
    sockets::is_socket_only(call)
        || standard_fds::is_closing_call(call.number())
        || metadata::is_query(call)
        || random::POSITIONED_READS.contains(&call.number())
        || call.number() == libc::SYS_utimensat
}

impl Tracer {
    /// Returns the handler that a call needs because of its file: a socket or a random device.
    fn file_handler(&self, call: &Call) -> Option<Handler> {
        self.socket_handler(call)
            .or_else(|| self.random_handler(call))
    }

    /// Returns the handler of a system call, or `None` if the call is not intercepted.
    pub(crate) fn handler(&self, call: &Call) -> Option<Handler> {
        if let Some(handler) = self.file_handler(call) {
            return Some(handler);
        }
        match scheduled_handler(call) {
            Some(handler) => Some(handler),
            None if is_only_observed(call) => Some(sockets::run_natively),
            None if is_disk_only(call.number()) => Some(disk::delay),
            None => None,
        }
    }

    /// Returns `true` if a call is intercepted only in case it concerns a socket, a random device or
    /// the data directory, and does not, or if it only closes a standard stream or concerns
    /// [`metadata`]. It must then run without any effect on scheduling.
    pub(crate) fn ignores(&mut self, call: &Call) -> bool {
        let is_ignorable = self.file_handler(call).is_none()
            && (is_only_observed(call) || self.is_ignored_by_disk(call));
        if is_ignorable && sockets::host::creates_blocking_socket(call) {
            self.nodes[call.node].has_blocking_sockets = true;
        }
        is_ignorable && !(call.is_write() && files::may_wait_for_socket(self, call))
    }
}
