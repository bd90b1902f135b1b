//! System calls that wait until one of several file descriptors is ready.

use std::mem::offset_of;

use libc::pollfd;

use super::sleep::reports_remaining_time;
use crate::system::Tracer;
use crate::system::call::{Call, TimeFormat};
use crate::system::clock::MILLISECOND;
use crate::system::sys::{self, StopReason, Tid, Until};
use crate::system::thread::{
    CallAction, Continuation, Interest, PolledFiles, Probe, ReadinessBuffers, Wait,
};

pub(super) fn poll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_with_timeout(tracer, call, timeout_from_millis(call, 2))
}

pub(super) fn ppoll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_with_timeout(
        tracer,
        call,
        timeout_from_pointer(call, 2, TimeFormat::Timespec),
    )
}

pub(super) fn select(tracer: &mut Tracer, call: &Call) -> CallAction {
    select_with_timeout(
        tracer,
        call,
        timeout_from_pointer(call, 4, TimeFormat::Timeval),
    )
}

pub(super) fn pselect6(tracer: &mut Tracer, call: &Call) -> CallAction {
    select_with_timeout(
        tracer,
        call,
        timeout_from_pointer(call, 4, TimeFormat::Timespec),
    )
}

pub(super) fn epoll_wait(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_with_timeout(tracer, call, timeout_from_millis(call, 3))
}

pub(super) fn epoll_pwait2(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_with_timeout(
        tracer,
        call,
        timeout_from_pointer(call, 3, TimeFormat::Timespec),
    )
}

/// Converts a timeout argument in milliseconds to nanoseconds. A negative value means no timeout.
fn timeout_from_millis(call: &Call, argument: usize) -> Option<u64> {
    let millis = u64::try_from(call.int_argument(argument)).ok()?;
    Some(millis * MILLISECOND)
}

/// Reads a timeout argument that points to a struct. A null pointer means no timeout.
fn timeout_from_pointer(call: &Call, argument: usize, format: TimeFormat) -> Option<u64> {
    Some(call.read_time(call.pointer_argument(argument)?, format))
}

/// Handles `poll` and `ppoll`. `timeout` is in nanoseconds, and `None` waits forever.
fn poll_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    // The kernel reports a bad pointer as `EFAULT`, without blocking.
    let Some(entries) = call.pollfds() else {
        return CallAction::Native;
    };

    // The kernel ignores entries with a negative file descriptor.
    let interests = entries
        .iter()
        .filter(|entry| entry.fd >= 0)
        .map(|entry| Interest {
            fd: entry.fd,
            events: entry.events,
        })
        .collect();
    let results = ReadinessBuffers::Poll {
        address: call.argument(0),
        count: entries.len(),
    };
    wait_until_ready(tracer, call, interests, results, timeout)
}

/// Handles `select` and `pselect6`. `timeout` is in nanoseconds, and `None` waits forever.
fn select_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    const SET_EVENTS: [i16; 3] = [libc::POLLIN, libc::POLLOUT, libc::POLLPRI];

    let count = call.argument(0).min(libc::FD_SETSIZE as u64) as usize;
    // The arguments are the bitmaps for reading, writing and exceptions. Each may be null.
    let sets = [1, 2, 3].map(|index| call.pointer_argument(index));

    let mut interests = Vec::new();
    for (address, events) in sets.into_iter().zip(SET_EVENTS) {
        let Some(address) = address else {
            continue;
        };
        let Some(fds) = read_fd_set(call.tid, address, count) else {
            // The kernel reports a bad pointer as `EFAULT`, without blocking.
            return CallAction::Native;
        };
        interests.extend(fds.into_iter().map(|fd| Interest { fd, events }));
    }

    let results = ReadinessBuffers::Select { sets, count };
    wait_until_ready(tracer, call, interests, results, timeout)
}

/// Returns the members below `count` of the `fd_set` at `address`, or `None` if it is unmapped.
fn read_fd_set(tid: Tid, address: u64, count: usize) -> Option<Vec<i32>> {
    let mut bitmap = vec![0_u8; count.div_ceil(8)];
    if !sys::read(tid, address, &mut bitmap) {
        return None;
    }

    let members = (0..count).filter(|fd| bitmap[fd / 8] & (1 << (fd % 8)) != 0);
    Some(members.map(|fd| fd as i32).collect())
}

fn epoll_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    // An epoll instance is readable while it has events.
    let interests = vec![Interest::readable(call.int_argument(0))];
    wait_until_ready(tracer, call, interests, ReadinessBuffers::None, timeout)
}

/// Runs the call natively if it would not block, and blocks the thread otherwise.
fn wait_until_ready(
    tracer: &mut Tracer,
    call: &Call,
    interests: Vec<Interest>,
    results: ReadinessBuffers,
    timeout: Option<u64>,
) -> CallAction {
    // A nonblocking poll must take time, or a loop around it would hold up the clock.
    if timeout == Some(0) {
        tracer.handle_idle(call.node);
        return CallAction::Native;
    }

    let files = tracer.polled_files(call, interests, results);
    let deadline = tracer.nodes[call.node].clock.after_timeout(timeout);
    if reports_remaining_time(call) && complete_single_poll(tracer, call, &files) {
        CallAction::Return(1)
    } else if !tracer.is_ready(call.tid, &files) {
        CallAction::Wait(Wait::Files(files), deadline)
    } else if reports_remaining_time(call) {
        // The kernel computes the remaining time from the real clock, so it must be replaced.
        CallAction::Then(Continuation::RemainingTime(deadline))
    } else {
        CallAction::Native
    }
}

/// Stores the result of a `ppoll` on one file descriptor that is ready, and returns `true`. The
/// kernel would overwrite the timeout, and restoring the timeout would take another ptrace stop.
fn complete_single_poll(tracer: &Tracer, call: &Call, files: &PolledFiles) -> bool {
    let ReadinessBuffers::Poll { address, count: 1 } = files.results else {
        return false;
    };
    let has_signal_mask = call.pointer_argument(3).is_some();
    let Some(&[revents]) = tracer.poll_events(files).as_deref() else {
        return false;
    };
    if revents == 0 || has_signal_mask {
        return false;
    }

    let revents_address = address + offset_of!(pollfd, revents) as u64;
    sys::write(call.tid, revents_address, &revents.to_le_bytes())
}

impl Tracer {
    /// Prepares to poll the file descriptors that a thread is about to wait for.
    pub(super) fn polled_files(
        &self,
        call: &Call,
        interests: Vec<Interest>,
        results: ReadinessBuffers,
    ) -> PolledFiles {
        PolledFiles {
            probe: self.probe(call, &interests),
            interests,
            results,
        }
    }

    fn probe(&self, call: &Call, interests: &[Interest]) -> Probe {
        if self.pidfd_getfd_denied {
            return Probe::Unavailable;
        }

        let is_stdin = interests == [Interest::readable(libc::STDIN_FILENO)]
            && self.is_standard_pipe(call, libc::STDIN_FILENO);
        if is_stdin && self.nodes[call.node].pipes.is_stdin_open() {
            return Probe::Stdin { node: call.node };
        }

        let duplicates: Option<Vec<_>> = interests
            .iter()
            .map(|interest| sys::duplicate_fd(&call.pidfd, interest.fd))
            .collect();
        duplicates.map_or(Probe::Unavailable, Probe::Duplicates)
    }

    /// Returns `revents` for each interest without blocking, or `None` if there is no probe.
    fn poll_events(&self, files: &PolledFiles) -> Option<Vec<u16>> {
        match &files.probe {
            Probe::Stdin { node } => Some(vec![self.nodes[*node].pipes.stdin_events().bits()]),
            Probe::Duplicates(duplicates) => {
                let events = files.interests.iter().map(|interest| interest.events);
                Some(sys::poll_ready(duplicates.iter().zip(events)))
            }
            Probe::Unavailable => None,
        }
    }

    /// Returns `true` if any of the file descriptors is ready or invalid. The thread must be
    /// stopped at system call entry.
    pub(crate) fn is_ready(&self, tid: Tid, files: &PolledFiles) -> bool {
        match self.poll_events(files) {
            Some(results) => results.iter().any(|&revents| revents != 0),
            None if self.pidfd_getfd_denied => inject_poll(tid, &files.interests),
            None => true,
        }
    }
}

/// Injects a nonblocking `poll` into a thread that is stopped at system call entry. This is the
/// fallback for systems that deny `pidfd_getfd`.
///
/// Returns `true` if a file descriptor is ready, or if the thread stops unexpectedly.
fn inject_poll(tid: Tid, interests: &[Interest]) -> bool {
    let original = sys::registers(tid);
    let address = write_pollfds(tid, original.stack_pointer(), interests);

    // Run `poll` in place of the original system call.
    let mut poll = original;
    poll.set_syscall_number(libc::SYS_poll);
    let timeout = 0;
    poll.set_arguments([address, interests.len() as u64, timeout, 0, 0, 0]);
    sys::set_registers(tid, &poll);
    sys::resume(tid, Until::SyscallExit);
    let has_returned = sys::wait_for_thread(tid) == StopReason::SyscallExit;
    let is_ready = sys::registers(tid).result() != 0;

    // Return to the entry of the original system call.
    let mut restart = original;
    restart.rewind_syscall(original.syscall_number());
    sys::set_registers(tid, &restart);
    sys::resume(tid, Until::Event);
    let has_restarted = sys::wait_for_thread(tid) == StopReason::SyscallEntry;

    is_ready || !has_returned || !has_restarted
}

/// Writes an array of `struct pollfd` to the unused part of a thread's stack. Returns its address.
fn write_pollfds(tid: Tid, stack_pointer: u64, interests: &[Interest]) -> u64 {
    const STACK_ALIGNMENT: u64 = 16;
    const NO_RETURNED_EVENTS: i16 = 0;

    let mut entries = Vec::new();
    for interest in interests {
        entries.extend(interest.fd.to_le_bytes());
        entries.extend(interest.events.to_le_bytes());
        entries.extend(NO_RETURNED_EVENTS.to_le_bytes());
    }

    let unaligned = stack_pointer - sys::RED_ZONE - entries.len() as u64;
    let address = unaligned - unaligned % STACK_ALIGNMENT;
    sys::write(tid, address, &entries);
    address
}
