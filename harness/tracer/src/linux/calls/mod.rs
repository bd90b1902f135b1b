//! The table of system calls that the tracer emulates or inspects. Both the seccomp filter and the
//! dispatcher use the table. All other system calls run natively.
//!
//! A handler may change the state of the node, but never the state of the calling thread. It
//! returns a [`CallAction`], which determines how the thread continues.

mod disk;
mod files;
mod futex;
mod process;
mod refused;
mod sleep;
mod sockets;
mod time;
mod timer;

use std::cell::OnceCell;
use std::fs::{File, Metadata};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use libc::*;

use crate::system::Tracer;
use crate::system::clock::{Clock, Deadline, NEVER};
use crate::system::sys::{self, Registers, Tid};
use crate::system::thread::{CallAction, Thread, ThreadId};
use crate::system::{machine, proc};

pub(crate) use disk::DiskEffect;
pub(crate) use process::{clone_arguments, found_child, write_hostname};
pub(crate) use sleep::{reports_remaining_time, write_remaining_time};
pub(crate) use timer::{TimerAction, register_timer};

/// A system call at which a thread is stopped.
pub(crate) struct Call {
    pub(crate) thread: ThreadId,
    pub(crate) tid: Tid,
    pub(crate) process: Tid,
    pub(crate) node: usize,
    pub(crate) registers: Registers,
    pidfd: Rc<OwnedFd>,
    /// The effect on the data directory, which is expensive to determine.
    disk_handling: OnceCell<Option<disk::Handling>>,
}

/// An entry of [`TABLE`].
pub(crate) struct Syscall {
    pub(crate) number: c_long,
    pub(crate) name: &'static str,
    pub(crate) handler: fn(&mut Tracer, &Call) -> CallAction,
}

macro_rules! table {
    ($($number:ident $handler:path,)* ; $($disk_only:ident)*) => {
        table!($($number $handler,)* $($disk_only disk::delay,)*);
        /// The system calls that are intercepted only because they may affect the data directory.
        const DISK_ONLY: &[c_long] = &[$($disk_only),*];
    };
    ($($number:ident $handler:path,)*) => {
        /// The intercepted system calls.
        pub(crate) const TABLE: &[Syscall] = &[$(Syscall {
            number: $number,
            // Strip the `SYS_` prefix.
            name: stringify!($number).split_at(4).1,
            handler: $handler,
        }),*];
    };
}

table! {
    SYS_clock_gettime time::clock_gettime,
    SYS_clock_getres time::clock_getres,
    SYS_gettimeofday time::gettimeofday,
    SYS_time time::time,
    SYS_times time::times,
    SYS_getrusage time::getrusage,
    SYS_sysinfo time::sysinfo,

    SYS_nanosleep sleep::nanosleep,
    SYS_clock_nanosleep sleep::clock_nanosleep,
    SYS_sched_yield sleep::sched_yield,
    SYS_pause sleep::pause,
    SYS_rt_sigsuspend sleep::rt_sigsuspend,
    SYS_rt_sigtimedwait sleep::rt_sigtimedwait,
    SYS_restart_syscall sleep::restart_syscall,

    SYS_poll files::poll,
    SYS_ppoll files::ppoll,
    SYS_select files::select,
    SYS_pselect6 files::pselect6,
    SYS_epoll_wait files::epoll_wait,
    SYS_epoll_pwait files::epoll_wait,
    SYS_epoll_pwait2 files::epoll_pwait2,
    SYS_read files::read,
    SYS_readv files::readv,
    SYS_recvfrom files::recvfrom,
    SYS_recvmsg files::recvmsg,
    SYS_recvmmsg files::recvfrom,
    SYS_accept files::accept,
    SYS_accept4 files::accept,
    SYS_bind sockets::bind,
    SYS_listen sockets::listen,
    SYS_connect sockets::connect,
    SYS_write files::write,
    SYS_writev files::writev,
    SYS_open files::open,
    SYS_openat files::openat,
    SYS_getrandom files::getrandom,

    SYS_fsync disk::fsync,
    SYS_fdatasync disk::fsync,
    SYS_sync disk::sync,
    SYS_syncfs disk::sync,
    SYS_msync disk::delay,
    SYS_pwrite64 disk::delay,
    SYS_pwritev disk::delay,
    SYS_pwritev2 disk::delay,
    SYS_sendfile disk::delay,
    SYS_copy_file_range disk::delay,

    SYS_futex futex::futex,
    SYS_futex_waitv refused::refuse,
    SYS_io_setup refused::refuse,
    SYS_io_submit refused::submit,
    SYS_io_uring_setup refused::refuse,
    SYS_io_uring_enter refused::submit,
    SYS_rseq refused::rseq,

    SYS_timerfd_settime timer::timerfd_settime,
    SYS_timerfd_gettime timer::timerfd_gettime,
    SYS_timer_create timer::timer_create,
    SYS_timer_settime timer::timer_settime,
    SYS_timer_gettime timer::timer_gettime,
    SYS_timer_delete timer::timer_delete,
    SYS_setitimer timer::setitimer,
    SYS_getitimer timer::getitimer,
    SYS_alarm timer::alarm,

    SYS_clone process::clone,
    SYS_clone3 process::clone,
    SYS_fork process::clone,
    SYS_vfork process::clone,
    SYS_kill process::kill,
    SYS_tkill process::kill,
    SYS_tgkill process::kill,
    SYS_rt_sigqueueinfo process::kill,
    SYS_rt_tgsigqueueinfo process::kill,
    SYS_rt_sigaction process::rt_sigaction,
    SYS_flock process::flock,
    SYS_fcntl process::fcntl,
    SYS_wait4 process::wait4,
    SYS_waitid process::waitid,
    SYS_exit process::exit,
    SYS_exit_group process::exit_group,
    SYS_set_tid_address process::set_tid_address,
    SYS_uname process::uname,
    SYS_getcpu process::getcpu,
    SYS_sched_getaffinity process::sched_getaffinity,
    SYS_sched_setaffinity process::sched_setaffinity,
    ;
    SYS_creat SYS_openat2 SYS_truncate SYS_ftruncate SYS_fallocate SYS_splice
    SYS_mkdir SYS_mkdirat SYS_link SYS_linkat SYS_symlink SYS_symlinkat
    SYS_unlink SYS_unlinkat SYS_rmdir SYS_rename SYS_renameat SYS_renameat2
    SYS_mknod SYS_mknodat SYS_ioctl
    SYS_chmod SYS_fchmod SYS_fchmodat SYS_chown SYS_fchown SYS_lchown SYS_fchownat
    SYS_setxattr SYS_fsetxattr SYS_lsetxattr SYS_removexattr SYS_fremovexattr SYS_lremovexattr
}

/// The only `ioctl` requests that are intercepted: `FS_IOC_SETFLAGS`, `FS_IOC_SETVERSION` and
/// `FS_IOC_FSSETXATTR`. An inode flag can make every write to a file synchronous.
pub(crate) const INODE_FLAG_REQUESTS: [u32; 3] = [0x4008_6602, 0x4008_7602, 0x401c_5820];

/// Looks up a system call. Returns `None` if it is not in the table, as for an i386 or x32 call.
pub(crate) fn lookup(number: i64) -> Option<&'static Syscall> {
    TABLE.iter().find(|entry| entry.number == number)
}

const SECOND: u64 = 1_000_000_000;

impl Call {
    pub(crate) fn new(id: ThreadId, thread: &Thread, registers: Registers) -> Call {
        Call {
            thread: id,
            tid: thread.tid,
            process: thread.process,
            node: thread.node,
            registers,
            pidfd: Rc::clone(&thread.pidfd),
            disk_handling: OnceCell::new(),
        }
    }

    pub(crate) fn argument(&self, index: usize) -> u64 {
        self.registers.argument(index)
    }

    /// Returns `true` if the call is `write` or `writev`.
    pub(crate) fn is_write(&self) -> bool {
        [SYS_write, SYS_writev].contains(&self.registers.syscall_number())
    }

    /// Returns `true` if the only purpose of the call is to sync.
    fn is_sync(&self) -> bool {
        [SYS_fsync, SYS_fdatasync, SYS_msync, SYS_sync, SYS_syncfs]
            .contains(&self.registers.syscall_number())
    }

    /// Returns the name of a call that is in [`TABLE`].
    fn name(&self) -> &'static str {
        let entry = lookup(self.registers.syscall_number());
        entry.expect("only calls in the table have a handler").name
    }

    /// Returns `true` if the call writes to a standard stream. Such output is charged by the line.
    pub(crate) fn is_output(&self) -> bool {
        self.is_write() && self.int_argument(0) <= STDERR_FILENO
    }

    /// Formats the call for the system call log, for example `openat("/etc/hosts", 0x0)`.
    pub(crate) fn describe(&self, name: &str) -> String {
        let [first, second, third] = [0, 1, 2].map(|index| self.argument(index));
        let path = |address, flags| format!("{name}({:?}, {flags:#x})", self.read_string(address));
        match name {
            "open" => path(first, second),
            "openat" => path(second, third),
            _ => format!("{name}({first:#x}, {second:#x}, {third:#x})"),
        }
    }

    /// Returns the metadata of an open file. Duplicating `fd` is faster than a lookup in procfs.
    fn fd_metadata(&self, fd: i32) -> Option<Metadata> {
        match sys::duplicate_fd(&self.pidfd, fd) {
            Some(duplicate) => File::from(duplicate).metadata().ok(),
            None => proc::fd_metadata(self.tid, fd),
        }
    }

    fn read_string(&self, address: u64) -> String {
        String::from_utf8_lossy(&self.read_c_string(address)).into_owned()
    }

    /// Reads a NUL-terminated string from the tracee's memory.
    fn read_c_string(&self, address: u64) -> Vec<u8> {
        const PAGE: u64 = 4096;
        let mut bytes = Vec::new();
        // Read page by page, as the next page may be unmapped. A path spans at most two pages.
        for _ in 0..2 {
            let position = address + bytes.len() as u64;
            let mut chunk = vec![0; (PAGE - position % PAGE) as usize];
            let end = match sys::read(self.tid, position, &mut chunk) {
                true => chunk.iter().position(|&byte| byte == 0),
                false => Some(0),
            };
            bytes.extend_from_slice(&chunk[..end.unwrap_or(chunk.len())]);
            if end.is_some() {
                break;
            }
        }
        bytes
    }

    /// Returns an argument of type `int`.
    pub(crate) fn int_argument(&self, index: usize) -> i32 {
        self.argument(index) as i32
    }

    fn read<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        sys::read(self.tid, address, &mut bytes).then_some(bytes)
    }

    fn read_u32(&self, address: u64) -> Option<u32> {
        self.read(address).map(u32::from_le_bytes)
    }

    /// Reads a `timespec` or `timeval` as nanoseconds. `unit` is the number of nanoseconds per unit
    /// of the second field.
    fn read_time(&self, address: u64, unit: u64) -> u64 {
        let bytes: [u8; 16] = self.read(address).unwrap_or([0; 16]);
        let [seconds, fraction] = [0, 8].map(|offset| {
            i64::from_le_bytes(bytes[offset..offset + 8].try_into().expect("8 bytes"))
        });
        let nanos = (seconds.max(0) as u64).saturating_mul(SECOND);
        nanos.saturating_add(fraction.max(0) as u64 * unit)
    }

    fn read_timespec(&self, address: u64) -> u64 {
        self.read_time(address, 1)
    }

    fn read_timeval(&self, address: u64) -> u64 {
        self.read_time(address, 1_000)
    }

    fn write(&self, address: u64, bytes: &[u8]) {
        if address != 0 {
            sys::write(self.tid, address, bytes);
        }
    }
}

/// Encodes nanoseconds as a `timespec` (if `unit` is 1) or a `timeval` (if `unit` is 1,000).
fn encode_time(time: u64, unit: u64) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&(time / SECOND).to_le_bytes());
    bytes[8..].copy_from_slice(&(time % SECOND / unit).to_le_bytes());
    bytes
}

/// Returns `true` if `clock` measures wall-clock time.
fn is_wall_clock(clock: i32) -> bool {
    matches!(
        clock,
        CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_REALTIME_ALARM | CLOCK_TAI
    )
}

/// Returns the deadline at which `clock` reads `time`.
fn absolute_deadline(clock: i32, time: u64) -> Deadline {
    Deadline {
        time,
        is_wall: is_wall_clock(clock),
    }
}
