//! The system calls that the tracer answers itself, or has a look at: one table for the filter, the
//! dispatcher and whoever wants to know. All others run natively, at full speed.
//!
//! A handler says what becomes of the call. It changes the state of the node, never that of the thread:
//! that follows from its [`CallAction`].

mod disk;
mod files;
mod futex;
mod process;
mod sleep;
mod time;
mod timer;

use libc::*;

use crate::system::Tracer;
use crate::system::clock::{Clock, Moment, NEVER};
use crate::system::machine;
use crate::system::sys::{self, Registers, Tid};
use crate::system::thread::{CallAction, ThreadId};

pub(crate) use disk::sync_file;
pub(crate) use process::{clone_arguments, found_child, tell_host_name};
pub(crate) use sleep::{has_rest, tell_rest};
pub(crate) use timer::{Alarm, made};

/// A call that a thread is about to make.
pub(crate) struct Call {
    pub(crate) thread: ThreadId,
    pub(crate) tid: Tid,
    pub(crate) process: Tid,
    pub(crate) node: usize,
    pub(crate) registers: Registers,
}

/// An entry of the table.
pub(crate) struct Syscall {
    pub(crate) number: c_long,
    pub(crate) name: &'static str,
    pub(crate) handler: fn(&mut Tracer, &Call) -> CallAction,
}

macro_rules! table {
    ($($number:ident $handler:path,)*) => {
        /// The table.
        pub(crate) const TABLE: &[Syscall] = &[$(Syscall {
            number: $number,
            // Without "SYS_".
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
    SYS_connect files::connect,
    SYS_write files::write,
    SYS_writev files::writev,
    SYS_open files::open,
    SYS_openat files::openat,
    SYS_getrandom files::getrandom,

    SYS_fsync disk::fsync,
    SYS_fdatasync disk::fsync,
    SYS_sync disk::sync,
    SYS_syncfs disk::sync,
    SYS_msync disk::msync,
    SYS_pwrite64 disk::write::<0>,
    SYS_pwritev disk::write::<0>,
    SYS_sendfile disk::write::<0>,
    SYS_copy_file_range disk::write::<2>,
    SYS_pwritev2 disk::pwritev2,

    SYS_futex futex::futex,
    SYS_futex_waitv not_there,
    SYS_io_uring_setup not_there,
    SYS_rseq not_there,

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
}

/// Every program has a way to do without these.
fn not_there(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Return(-i64::from(ENOSYS))
}

/// The entry of a call; none if the program is not for this kind of machine.
pub(crate) fn entry(number: i64) -> Option<&'static Syscall> {
    TABLE.iter().find(|entry| entry.number == number)
}

const SECOND: u64 = 1_000_000_000;

impl Call {
    pub(crate) fn argument(&self, index: usize) -> u64 {
        self.registers.argument(index)
    }

    /// Returns whether the call writes to a standard stream. Such output is charged by the line.
    pub(crate) fn is_output(&self) -> bool {
        [SYS_write, SYS_writev].contains(&self.registers.call()) && self.number(0) <= STDERR_FILENO
    }

    /// For people: `openat("/etc/hosts", 0x0)`
    pub(crate) fn told(&self, name: &str) -> String {
        let [first, second, third] = [0, 1, 2].map(|index| self.argument(index));
        let path = |address, flags| format!("{name}({:?}, {flags:#x})", self.text(address));
        match name {
            "open" => path(first, second),
            "openat" => path(second, third),
            _ => format!("{name}({first:#x}, {second:#x}, {third:#x})"),
        }
    }

    /// A text that ends with a zero.
    fn text(&self, address: u64) -> String {
        const PAGE: u64 = 4096;
        let mut text = Vec::new();
        // It may end just before memory that is not there, and is no longer than a page.
        for _ in 0..2 {
            let at = address + text.len() as u64;
            let mut part = vec![0; (PAGE - at % PAGE) as usize];
            let end = match sys::read(self.tid, at, &mut part) {
                true => part.iter().position(|&byte| byte == 0),
                false => Some(0),
            };
            text.extend_from_slice(&part[..end.unwrap_or(part.len())]);
            if end.is_some() {
                break;
            }
        }
        String::from_utf8_lossy(&text).into_owned()
    }

    /// An argument that is an `int`.
    fn number(&self, index: usize) -> i32 {
        self.argument(index) as i32
    }

    fn read<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        sys::read(self.tid, address, &mut bytes).then_some(bytes)
    }

    fn word(&self, address: u64) -> Option<u32> {
        self.read(address).map(u32::from_le_bytes)
    }

    /// A span or a moment in nanoseconds; `unit` is what the second number counts.
    fn time(&self, address: u64, unit: u64) -> u64 {
        let bytes: [u8; 16] = self.read(address).unwrap_or([0; 16]);
        let [seconds, parts] =
            [0, 8].map(|at| i64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes")));
        let whole = (seconds.max(0) as u64).saturating_mul(SECOND);
        whole.saturating_add(parts.max(0) as u64 * unit)
    }

    fn timespec(&self, address: u64) -> u64 {
        self.time(address, 1)
    }

    fn timeval(&self, address: u64) -> u64 {
        self.time(address, 1_000)
    }

    fn write(&self, address: u64, bytes: &[u8]) {
        if address != 0 {
            sys::write(self.tid, address, bytes);
        }
    }
}

/// A time as programs read it.
fn time_bytes(time: u64, unit: u64) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&(time / SECOND).to_le_bytes());
    bytes[8..].copy_from_slice(&(time % SECOND / unit).to_le_bytes());
    bytes
}

/// Whether a clock tells the time of day.
fn is_wall(clock: i32) -> bool {
    matches!(
        clock,
        CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_REALTIME_ALARM | CLOCK_TAI
    )
}

/// The moment when a clock shows this.
fn at(clock: i32, time: u64) -> Moment {
    Moment {
        time,
        wall: is_wall(clock),
    }
}
