//! The table that says how the tracer treats each system call of x86-64 and aarch64. A call without
//! a row fails with `ENOSYS`.
//!
//! A call may only be [native](NATIVE) if it cannot block, wake or signal another thread, read a
//! clock, return random bytes, change a file or change the host. Numbers in a row are positions of
//! arguments, as in the call's manual page.

use rustix::io::Errno;

use super::row::FileAccess::{
    self, Create, Link, Query, Remove, Rename, SetAttributes, SetTimes, Write,
};
use super::row::PathArgument::{At, Plain};
use super::row::{LIMIT, NATIVE, OBSERVED, OpenFlags, Report, Row, Syscall as S, Uses};
use super::row::{emulated, refused};
use super::sockets::{connection, control, host, splice, transfer};
use super::{
    disk, files, futex, ipc, pipes, polling, process, random, refused, resources, signals, sleep,
    time, timer,
};
use crate::system::stdio::standard_fds;

/// The row of a call that fails as on a kernel that was built without it.
pub(super) const MISSING: Row = refused(Errno::NOSYS);

/// Returns the row of a system call, or `None` if the table does not list the call.
pub(super) fn row(call: S) -> Option<Row> {
    time_row(call)
        .or_else(|| wait_row(call))
        .or_else(|| transfer_row(call))
        .or_else(|| socket_row(call))
        .or_else(|| file_row(call))
        .or_else(|| process_row(call))
        .or_else(|| memory_row(call))
        .or_else(|| host_row(call))
}

/// Clocks, sleeps and timers.
fn time_row(call: S) -> Option<Row> {
    Some(match call {
        S::clock_gettime => emulated(time::clock_gettime),
        S::clock_getres => emulated(time::clock_getres),
        S::gettimeofday => emulated(time::gettimeofday),
        S::time => emulated(time::time),
        S::adjtimex => emulated(time::adjtimex),
        S::clock_adjtime => emulated(time::clock_adjtime),
        S::times => emulated(time::times),
        S::getrusage => emulated(time::getrusage),
        S::sysinfo => emulated(time::sysinfo),

        S::nanosleep | S::clock_nanosleep => emulated(sleep::nanosleep),
        S::sched_yield => emulated(sleep::sched_yield),
        S::restart_syscall => emulated(sleep::restart_syscall),

        S::alarm => emulated(timer::alarm),
        S::setitimer => emulated(timer::setitimer),
        S::getitimer => emulated(timer::getitimer),
        S::timer_create => emulated(timer::timer_create),
        S::timer_settime => emulated(timer::timer_settime),
        S::timer_gettime => emulated(timer::timer_gettime),
        S::timer_getoverrun => emulated(timer::timer_getoverrun),
        S::timer_delete => emulated(timer::timer_delete),
        S::timerfd_create => NATIVE,
        S::timerfd_settime => emulated(timer::timerfd_settime),
        S::timerfd_gettime => emulated(timer::timerfd_gettime),
        _ => return None,
    })
}

/// Waits for file descriptors, futexes and System V objects.
fn wait_row(call: S) -> Option<Row> {
    Some(match call {
        S::poll => emulated(polling::poll),
        S::ppoll => emulated(polling::ppoll),
        S::select => emulated(polling::select),
        S::pselect6 => emulated(polling::pselect6),
        S::epoll_wait | S::epoll_pwait => emulated(polling::epoll_wait),
        S::epoll_pwait2 => emulated(polling::epoll_pwait2),

        // These only create or configure what the tracer polls.
        S::epoll_create | S::epoll_create1 | S::epoll_ctl => NATIVE,
        S::eventfd | S::eventfd2 | S::pipe | S::pipe2 | S::pidfd_open => NATIVE,
        S::inotify_init | S::inotify_init1 | S::inotify_add_watch | S::inotify_rm_watch => NATIVE,

        S::futex => emulated(futex::futex),
        S::futex_waitv | S::futex_wait | S::futex_wake | S::futex_requeue => MISSING,
        // The tracer wakes the waiters of a robust futex when its owner exits.
        S::set_robust_list | S::get_robust_list => NATIVE,

        S::semget | S::msgget | S::shmget => OBSERVED,
        S::semop | S::semtimedop => emulated(ipc::semop),
        S::msgsnd => emulated(ipc::msgsnd),
        S::msgrcv => emulated(ipc::msgrcv),
        S::semctl | S::msgctl => emulated(ipc::control),
        S::mq_open | S::mq_unlink | S::mq_getsetattr | S::mq_notify => MISSING,
        S::mq_timedsend | S::mq_timedreceive => MISSING,

        // Asynchronous I/O completes in real time.
        S::io_setup | S::io_destroy | S::io_cancel | S::io_getevents | S::io_pgetevents => MISSING,
        S::io_uring_setup | S::io_uring_register => MISSING,
        S::io_submit | S::io_uring_enter => LIMIT,
        _ => return None,
    })
}

/// Transfers of data, on any kind of file.
fn transfer_row(call: S) -> Option<Row> {
    const WRITE: FileAccess = Write { fd: 0 };

    Some(match call {
        S::read => emulated(files::read)
            .on_socket(&[0], transfer::receive)
            .on_random_device(0, random::read),
        S::readv => emulated(files::read)
            .on_socket(&[0], transfer::receive)
            .on_random_device(0, random::readv),
        S::preadv2 => emulated(files::preadv2)
            .on_socket(&[0], transfer::receive)
            .on_random_device(0, random::readv),
        S::pread64 => OBSERVED.on_random_device(0, random::read),
        S::preadv => OBSERVED.on_random_device(0, random::readv),
        S::getrandom => emulated(random::getrandom),

        S::write | S::writev | S::pwritev2 => emulated(files::write)
            .on_socket(&[0], transfer::send)
            .on_file(WRITE),
        S::pwrite64 | S::pwritev => emulated(disk::delay).on_file(WRITE),

        S::sendfile => emulated(pipes::sendfile)
            .on_socket(&[0, 1], splice::sendfile)
            .on_random_device(1, random::refuse_copy)
            .on_file(WRITE),
        S::splice => emulated(pipes::splice)
            .on_socket(&[0, 2], splice::splice)
            .on_random_device(0, random::refuse_copy)
            .on_file(Write { fd: 2 }),
        S::copy_file_range => emulated(disk::delay).on_file(Write { fd: 2 }),
        S::tee => emulated(pipes::tee),
        S::vmsplice => emulated(pipes::vmsplice),

        S::lseek | S::readahead | S::fadvise64 => NATIVE,
        // Linux does not promise that this makes anything durable.
        S::sync_file_range => NATIVE,
        _ => return None,
    })
}

/// Sockets. In each pair, the row applies to real sockets, and the function emulates the call on
/// simulated ones.
fn socket_row(call: S) -> Option<Row> {
    let (row, emulation): (Row, super::sockets::Emulation) = match call {
        S::socket => return Some(OBSERVED.unless(super::sockets::creation_handler)),
        S::socketpair => return Some(NATIVE),

        S::bind => (emulated(host::bind), connection::bind),
        S::listen => (emulated(host::listen), connection::listen),
        S::accept | S::accept4 => (emulated(files::wait_until_readable), connection::accept),
        S::connect => (emulated(host::connect), connection::connect),
        S::shutdown => (OBSERVED, connection::shutdown),
        S::getsockname => (OBSERVED, connection::getsockname),
        S::getpeername => (OBSERVED, connection::getpeername),
        S::getsockopt => (OBSERVED, control::getsockopt),
        S::setsockopt => (OBSERVED, control::setsockopt),

        S::sendto | S::sendmsg => (OBSERVED.unless(host::send_handler), transfer::send),
        S::sendmmsg => (emulated(host::sendmmsg), transfer::sendmmsg),
        S::recvfrom => (emulated(files::recvfrom), transfer::receive),
        S::recvmsg => (emulated(files::recvmsg), transfer::receive),
        S::recvmmsg => (emulated(files::recvfrom), transfer::recvmmsg),
        _ => return None,
    };
    Some(row.on_socket(&[0], emulation))
}

/// Files, their names and their metadata, and file descriptors.
fn file_row(call: S) -> Option<Row> {
    let open = |path, flags| emulated(files::open).on_file(FileAccess::Open { path, flags });
    let closes = |index| OBSERVED.only(Uses::one_of(index, &standard_fds::FDS));

    Some(match call {
        S::open => open(Plain(0), OpenFlags::Argument(1)),
        S::creat => open(Plain(0), OpenFlags::Creat),
        S::openat => open(At(0), OpenFlags::Argument(2)),
        S::openat2 => open(At(0), OpenFlags::OpenHow(2)),
        S::memfd_create => NATIVE,
        // A handle would bypass the emulated files, and contains the real inode number.
        S::name_to_handle_at | S::open_by_handle_at => MISSING,

        S::close | S::close_range => closes(0),
        S::dup2 | S::dup3 => closes(1),
        S::dup | S::pidfd_getfd => NATIVE,
        S::flock => emulated(process::flock),
        S::fcntl => emulated(process::fcntl).on_socket(&[0], control::set_status_flags),
        S::ioctl => OBSERVED
            .only(Uses::one_of(1, &super::IOCTL_REQUESTS))
            .unless(control::interface_handler)
            .on_socket(&[0], control::ioctl)
            .on_file(FileAccess::SetInodeFlags),

        S::fsync | S::fdatasync => emulated(disk::fsync).on_file(FileAccess::Sync),
        S::sync | S::syncfs => emulated(disk::sync).on_file(FileAccess::SyncAll),
        S::truncate => OBSERVED.on_file(FileAccess::Truncate(Plain(0))),
        S::ftruncate => OBSERVED.on_file(FileAccess::Resize),
        S::fallocate => OBSERVED.on_file(FileAccess::Allocate),

        S::mkdir | S::mknod => OBSERVED.on_file(Create(Plain(0))),
        S::mkdirat | S::mknodat => OBSERVED.on_file(Create(At(0))),
        S::symlink => OBSERVED.on_file(Create(Plain(1))),
        S::symlinkat => OBSERVED.on_file(Create(At(1))),
        S::link => OBSERVED.on_file(Link(Plain(1))),
        S::linkat => OBSERVED.on_file(Link(At(2))),
        S::unlink | S::rmdir => OBSERVED.on_file(Remove(Plain(0))),
        S::unlinkat => OBSERVED.on_file(Remove(At(0))),
        S::rename => OBSERVED.on_file(Rename(Plain(0), Plain(1))),
        S::renameat | S::renameat2 => OBSERVED.on_file(Rename(At(0), At(2))),

        S::chmod | S::setxattr | S::lsetxattr | S::removexattr | S::lremovexattr => {
            OBSERVED.on_file(SetAttributes(Some(Plain(0))))
        }
        S::fchmodat | S::fchmodat2 | S::setxattrat | S::removexattrat => {
            OBSERVED.on_file(SetAttributes(Some(At(0))))
        }
        S::fchmod | S::fsetxattr | S::fremovexattr => OBSERVED.on_file(SetAttributes(None)),
        S::chown | S::lchown => SETS_IDS.on_file(SetAttributes(Some(Plain(0)))),
        S::fchownat => SETS_IDS.on_file(SetAttributes(Some(At(0)))),
        S::fchown => SETS_IDS.on_file(SetAttributes(None)),
        S::utime | S::utimes => OBSERVED.on_file(SetTimes(Plain(0))),
        S::futimesat | S::utimensat => OBSERVED.on_file(SetTimes(At(0))),
        // Programs fall back on the `ioctl` for inode flags.
        S::file_getattr | S::file_setattr => MISSING,

        S::stat | S::lstat | S::fstat => OBSERVED.on_file(Query(Report::Stat { buffer: 1 })),
        S::newfstatat => OBSERVED.on_file(Query(Report::Stat { buffer: 2 })),
        S::statx => OBSERVED.on_file(Query(Report::Statx)),
        S::getdents64 => OBSERVED.on_file(Query(Report::Entries)),
        S::statfs | S::fstatfs => emulated(files::statfs),
        // This call is left alone, so it returns the entries in the host's order. Only glibc before
        // 2.28 lists directories with it.
        S::getdents => NATIVE,
        S::access | S::faccessat | S::faccessat2 | S::readlink | S::readlinkat => NATIVE,
        S::getxattr | S::lgetxattr | S::fgetxattr | S::getxattrat => NATIVE,
        S::listxattr | S::llistxattr | S::flistxattr | S::listxattrat => NATIVE,
        S::getcwd | S::chdir | S::fchdir | S::chroot | S::umask => NATIVE,
        _ => return None,
    })
}

/// The row of a call that changes the user or the group of a process or a file.
const SETS_IDS: Row = emulated(process::set_ids).with_ids();

/// Processes, threads and signals.
fn process_row(call: S) -> Option<Row> {
    Some(match call {
        S::clone | S::clone3 | S::fork | S::vfork => emulated(process::clone),
        // The tracer acts on the ptrace event of a call that succeeds.
        S::execve | S::execveat => NATIVE,
        S::exit => emulated(process::exit),
        S::exit_group => emulated(process::exit_group),
        S::wait4 | S::waitid => emulated(process::wait),
        S::set_tid_address => emulated(process::set_tid_address),
        S::personality => emulated(process::personality),
        // A process can have only one tracer.
        S::ptrace => refused(Errno::PERM),
        // With `rseq`, the kernel would abort critical sections and report CPU numbers according to
        // the host's real scheduling.
        S::rseq => emulated(refused::rseq),

        S::kill | S::tkill | S::tgkill | S::pidfd_send_signal => emulated(signals::send),
        S::rt_sigqueueinfo | S::rt_tgsigqueueinfo => emulated(signals::send),
        S::pause => emulated(signals::pause),
        S::rt_sigsuspend => emulated(signals::rt_sigsuspend),
        S::rt_sigtimedwait => emulated(signals::rt_sigtimedwait),
        S::signalfd | S::signalfd4 => emulated(signals::signalfd),
        S::rt_sigaction => {
            emulated(signals::rt_sigaction).only(Uses::one_of(0, &[libc::SIGSEGV as u32]))
        }
        S::rt_sigprocmask | S::rt_sigpending | S::rt_sigreturn | S::sigaltstack => NATIVE,

        S::prlimit64 => emulated(resources::prlimit),
        S::getrlimit => emulated(resources::getrlimit),
        S::setrlimit => emulated(resources::setrlimit),
        S::getpriority => emulated(resources::getpriority),
        S::setpriority => emulated(resources::setpriority),
        S::getcpu => emulated(resources::getcpu),
        S::sched_getaffinity => emulated(resources::sched_getaffinity),
        S::sched_setaffinity => emulated(resources::sched_setaffinity),
        // Policies have no effect while one thread runs at a time, and the kernel denies real-time
        // policies.
        S::sched_getscheduler | S::sched_getparam | S::sched_getattr | S::ioprio_get => NATIVE,
        S::sched_setscheduler | S::sched_setparam | S::sched_setattr | S::ioprio_set => NATIVE,
        S::sched_get_priority_min | S::sched_get_priority_max | S::sched_rr_get_interval => NATIVE,

        S::getpid | S::getppid | S::gettid | S::kcmp => NATIVE,
        S::getpgid | S::getpgrp | S::getsid | S::setpgid | S::setsid => NATIVE,
        S::getuid | S::geteuid | S::getresuid | S::getgid | S::getegid | S::getresgid => NATIVE,
        S::setuid | S::setreuid | S::setresuid => SETS_IDS,
        S::setgid | S::setregid | S::setresgid => SETS_IDS,
        S::setfsuid | S::setfsgid => NATIVE,
        S::getgroups | S::setgroups | S::capget | S::capset => NATIVE,
        S::prctl | S::arch_prctl | S::modify_ldt => NATIVE,
        S::get_thread_area | S::set_thread_area => NATIVE,

        // A process can only restrict itself with these.
        S::seccomp | S::unshare | S::setns => NATIVE,
        S::landlock_create_ruleset | S::landlock_add_rule | S::landlock_restrict_self => NATIVE,
        S::lsm_get_self_attr | S::lsm_set_self_attr | S::lsm_list_modules => NATIVE,
        _ => return None,
    })
}

/// Memory.
fn memory_row(call: S) -> Option<Row> {
    const MAPS_SHARED_FILE: Uses = Uses::IfArgument {
        index: 3,
        mask: (libc::MAP_SHARED | libc::MAP_ANONYMOUS) as u32,
        values: &[libc::MAP_SHARED as u32],
    };

    Some(match call {
        S::mmap => OBSERVED.only(MAPS_SHARED_FILE).on_file(FileAccess::Map),
        S::msync => emulated(disk::delay).on_file(FileAccess::SyncMapping),
        S::brk | S::munmap | S::mremap | S::mprotect | S::madvise | S::mincore => NATIVE,
        S::mseal | S::remap_file_pages | S::map_shadow_stack | S::membarrier => NATIVE,
        S::mlock | S::mlock2 | S::mlockall | S::munlock | S::munlockall => NATIVE,
        S::pkey_alloc | S::pkey_free | S::pkey_mprotect => NATIVE,
        S::shmat | S::shmdt | S::shmctl => NATIVE,
        S::mbind | S::get_mempolicy | S::set_mempolicy | S::set_mempolicy_home_node => NATIVE,
        S::migrate_pages | S::move_pages => NATIVE,
        S::process_vm_readv | S::process_vm_writev => NATIVE,
        S::process_madvise | S::process_mrelease => NATIVE,
        // With `userfaultfd`, a thread could block in a page fault. With `memfd_secret`, it would
        // have memory that the tracer cannot read.
        S::userfaultfd | S::memfd_secret => MISSING,
        _ => return None,
    })
}

/// The host as a whole.
fn host_row(call: S) -> Option<Row> {
    Some(match call {
        S::uname => emulated(process::uname),

        // The kernel denies these, because nodes lack the capabilities over the host.
        S::clock_settime | S::settimeofday | S::sethostname | S::setdomainname => NATIVE,
        S::reboot | S::kexec_load | S::kexec_file_load | S::swapon | S::swapoff => NATIVE,
        S::init_module | S::finit_module | S::delete_module => NATIVE,
        S::acct | S::vhangup | S::iopl | S::ioperm | S::quotactl | S::quotactl_fd => NATIVE,
        S::mount | S::umount2 | S::pivot_root | S::move_mount | S::mount_setattr => NATIVE,
        S::fsopen | S::fsconfig | S::fsmount | S::fspick => NATIVE,
        S::open_tree | S::open_tree_attr => NATIVE,

        // These would show or change the state of the real machine.
        S::syslog => refused(Errno::PERM),
        S::bpf | S::perf_event_open | S::fanotify_init | S::fanotify_mark => MISSING,
        S::add_key | S::request_key | S::keyctl => MISSING,
        S::statmount | S::listmount | S::cachestat | S::ustat | S::sysfs | S::uselib => MISSING,

        // Only the kernel's own trampolines may make these calls.
        S::uprobe | S::uretprobe => NATIVE,
        // Linux has removed these, or has never implemented them.
        S::_sysctl | S::afs_syscall | S::nfsservctl | S::lookup_dcookie => NATIVE,
        S::create_module | S::get_kernel_syms | S::query_module => NATIVE,
        S::epoll_ctl_old | S::epoll_wait_old | S::getpmsg | S::putpmsg => NATIVE,
        S::security | S::tuxcall | S::vserver => NATIVE,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_known_call_has_a_row() {
        let undecided: Vec<S> = S::iter().filter(|&call| row(call).is_none()).collect();
        assert_eq!(undecided, []);
    }
}
