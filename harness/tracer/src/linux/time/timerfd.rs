//! Drives the kernel's timerfds from virtual time. The real timer stays disarmed, and the tracer
//! makes the file readable when the virtual timer expires.
//!
//! The tracer must not keep a timerfd open, because a closed one has to vanish from epoll sets. All
//! timerfds have the same inode, so the tracer recognizes one by a *tag*: a number that it stores
//! in the timer's period, which is otherwise unused.
//!
//! Without `pidfd_getfd`, the tracer can get a duplicate only during a call of the program. It then
//! keeps the duplicate while the timer is armed. Before each `epoll` wait, it drops the duplicates
//! of the readable timerfds that the program has closed, so that `epoll` does not report them.

use std::os::fd::OwnedFd;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Result;
use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_gettime, timerfd_settime};

use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};

/// The period in seconds that stands for tag 0. It exceeds a century.
const FIRST_TAG_SECONDS: i64 = 1 << 32;

/// Returns the tag of a timerfd, or `None` if the timerfd has never been set.
///
/// # Errors
/// Returns `EINVAL` if the file is no timerfd.
pub(crate) fn tag(timer: &OwnedFd) -> Result<Option<u64>> {
    let seconds = timerfd_gettime(timer)?.it_interval.tv_sec;
    Ok((seconds - FIRST_TAG_SECONDS).try_into().ok())
}

/// Returns the tag of the file descriptor `fd` of a process, if that is a timerfd that has been set.
pub(crate) fn tag_at(process: Tid, fd: i32) -> Option<u64> {
    let seconds = proc::timerfd_period_seconds(process, fd)?;
    (seconds - FIRST_TAG_SECONDS).try_into().ok()
}

pub(crate) fn is_readable(timer: &OwnedFd) -> bool {
    sys::poll_ready([(timer, libc::POLLIN)].into_iter()) != [0]
}

/// Gives a timerfd a tag, and discards its expirations.
pub(crate) fn reset(timer: &OwnedFd, tag: u64) {
    set(timer, tag, 0);
}

/// Adds `count` to the expirations of a timerfd, which becomes readable.
pub(crate) fn expire(timer: &OwnedFd, tag: u64, count: u64) {
    const MAX_POLLS: u32 = 100;
    const POLL_TIMEOUT: Timespec = Timespec {
        tv_sec: 0,
        tv_nsec: 10_000_000,
    };

    let mut unread = [0; size_of::<u64>()];
    if is_readable(timer) {
        _ = rustix::io::read(timer, &mut unread);
    }
    if sys::set_timerfd_ticks(timer, u64::from_ne_bytes(unread) + count) {
        return;
    }

    // Without `CONFIG_CHECKPOINT_RESTORE`, arm the real timer for 1 ns, which counts as one
    // expiration. Poll repeatedly until it has fired, because a watchdog tick may interrupt a poll.
    set(timer, tag, 1);
    let mut readable = [PollFd::new(timer, PollFlags::IN)];
    for _ in 0..MAX_POLLS {
        if poll(&mut readable, Some(&POLL_TIMEOUT)) == Ok(1) {
            return;
        }
    }
}

fn set(timer: &OwnedFd, tag: u64, nanos: i64) {
    let setting = Itimerspec {
        it_interval: Timespec {
            tv_sec: FIRST_TAG_SECONDS + tag.cast_signed(),
            tv_nsec: 0,
        },
        it_value: Timespec {
            tv_sec: 0,
            tv_nsec: nanos,
        },
    };
    _ = timerfd_settime(timer, TimerfdTimerFlags::empty(), &setting);
}
