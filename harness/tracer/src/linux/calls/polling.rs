//! System calls that wait until one of several file descriptors is ready.

use std::mem::offset_of;
use std::ops::BitOr;

use libc::pollfd;
use rustix::event::PollFlags;

use super::signals::temporary_mask;
use super::sleep::reports_remaining_time;
use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat, field};
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::inject::{Injector, SCRATCH_LEN};
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};
use crate::system::network::stack::SocketId;
use crate::system::network::with_synonyms;
use crate::system::scheduler::thread::{
    CallAction, Continuation, Interest, PolledFiles, Probe, ReadinessBuffers, Wait,
};
use crate::system::stdio::pipes::StandardPipe;
use crate::system::time::clock::MILLISECOND;

pub(super) fn poll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_with_timeout(tracer, call, timeout_from_millis(call, 2))
}

pub(super) fn ppoll(tracer: &mut Tracer, call: &Call) -> CallAction {
    match call.read_timeout(2) {
        Ok(timeout) => poll_with_timeout(tracer, call, timeout),
        Err(error) => error.into(),
    }
}

pub(super) fn select(tracer: &mut Tracer, call: &Call) -> CallAction {
    let Some(address) = call.pointer_argument(4) else {
        return select_with_timeout(tracer, call, None);
    };
    let Some(bytes) = call.read(address) else {
        return CallAction::fail(libc::EFAULT);
    };

    // Check only the signs. Unlike other calls, `select` accepts a million microseconds or more.
    if [0, 8]
        .iter()
        .any(|&offset| i64::from_le_bytes(field(&bytes, offset)) < 0)
    {
        return CallAction::fail(libc::EINVAL);
    }
    select_with_timeout(tracer, call, Some(TimeFormat::Timeval.decode(bytes)))
}

pub(super) fn pselect6(tracer: &mut Tracer, call: &Call) -> CallAction {
    match call.read_timeout(4) {
        Ok(timeout) => select_with_timeout(tracer, call, timeout),
        Err(error) => error.into(),
    }
}

pub(super) fn epoll_wait(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_with_timeout(tracer, call, timeout_from_millis(call, 3))
}

pub(super) fn epoll_pwait2(tracer: &mut Tracer, call: &Call) -> CallAction {
    match call.read_timeout(3) {
        Ok(timeout) => epoll_with_timeout(tracer, call, timeout),
        Err(error) => error.into(),
    }
}

/// Converts a timeout argument in milliseconds to nanoseconds. A negative value means no timeout.
fn timeout_from_millis(call: &Call, argument: usize) -> Option<u64> {
    let millis = u64::try_from(call.int_argument(argument)).ok()?;
    Some(millis * MILLISECOND)
}

/// Handles `poll` and `ppoll`. `timeout` is in nanoseconds, and `None` waits forever.
fn poll_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    // The kernel reports a bad pointer as `EFAULT`, without blocking.
    let Some(entries) = call.pollfds() else {
        return CallAction::Native;
    };

    let mut interests: Vec<Interest> = entries
        .iter()
        .map(|entry| Interest {
            fd: entry.fd,
            events: entry.events,
        })
        .collect();
    if let Some(count) = complete_socket_poll(tracer, call, &interests) {
        return CallAction::Return(count);
    }

    // The kernel ignores entries with a negative file descriptor.
    interests.retain(|interest| interest.fd >= 0);
    let results = ReadinessBuffers::Poll {
        address: call.argument(0),
        count: entries.len(),
    };
    wait_until_ready(tracer, call, interests, results, timeout)
}

/// Answers a `poll` whose entries are all simulated sockets, and returns the number of ready ones.
/// Returns `None` if no socket is ready, or if an entry is another kind of file.
///
/// The program's descriptor for a simulated socket refers to a real socket, its *placeholder*. The
/// kernel could poll the placeholders instead, but they cannot show every combination of events.
fn complete_socket_poll(tracer: &mut Tracer, call: &Call, interests: &[Interest]) -> Option<i64> {
    tracer.collect_closed_sockets(call.node);
    let network = tracer.nodes[call.node].network.as_ref()?;

    let mut results = Vec::new();
    for interest in interests {
        let events = network
            .stack
            .poll(network.socket_at(call.tid, interest.fd)?);
        results.push(with_synonyms(events) & interest.reported_events());
    }
    let count = results.iter().filter(|events| !events.is_empty()).count();
    if count == 0 {
        return None;
    }

    for (index, events) in results.iter().enumerate() {
        let offset = index * size_of::<pollfd>() + offset_of!(pollfd, revents);
        call.write(
            call.argument(0) + offset as u64,
            &events.bits().to_le_bytes(),
        );
    }
    Some(count as i64)
}

/// Handles `select` and `pselect6`. `timeout` is in nanoseconds, and `None` waits forever.
fn select_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    const SET_EVENTS: [i16; 3] = [libc::POLLIN, libc::POLLOUT, libc::POLLPRI];

    let Ok(mut count) = usize::try_from(call.int_argument(0)) else {
        return CallAction::fail(libc::EINVAL);
    };
    // Limit a large count to the size of the descriptor table, as the kernel does. The program's
    // sets may be shorter than its count implies.
    if count > libc::FD_SETSIZE {
        count = count.min(proc::fd_table_len(call.tid));
    }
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
    if call.int_argument(2) <= 0 {
        return CallAction::fail(libc::EINVAL);
    }
    if let Some(network) = &mut tracer.nodes[call.node].network {
        network.prepare_for_edges(call);
    }

    tracer.release_closed_timerfds(call.node);

    // An epoll instance is readable while it has events.
    let fd = call.int_argument(0);
    let interests = vec![Interest::readable(fd)];
    match wait_until_ready(tracer, call, interests, ReadinessBuffers::None, timeout) {
        CallAction::Wait(..) if proc::is_other_than(call.tid, fd, "eventpoll") => {
            CallAction::fail(libc::EINVAL)
        }
        action => action,
    }
}

/// Runs the call natively if it would not block, and blocks the thread otherwise.
fn wait_until_ready(
    tracer: &mut Tracer,
    call: &Call,
    interests: Vec<Interest>,
    results: ReadinessBuffers,
    timeout: Option<u64>,
) -> CallAction {
    tracer.collect_closed_sockets(call.node);

    // A nonblocking poll must take time, or a loop around it would hold up the clock.
    if timeout == Some(0) {
        tracer.handle_empty_poll(call.node);
        return CallAction::Native;
    }

    let files = tracer.polled_files(call, interests, results);
    let deadline = tracer.nodes[call.node].clock.after_timeout(timeout);
    if reports_remaining_time(call) && complete_single_poll(tracer, call, &files) {
        CallAction::Return(1)
    } else if !tracer.is_ready(call, &files) {
        // The call may unblock a signal that is already pending.
        if temporary_mask(call).is_some() && sys::has_queued_signal(call.tid) {
            tracer.nodes[call.node].signal_pending = true;
        }
        CallAction::Wait(Wait::Files(files), deadline)
    } else if reports_remaining_time(call) {
        // The kernel computes the remaining time from the real clock, so it must be replaced.
        CallAction::Then(Continuation::RemainingTime(deadline))
    } else {
        CallAction::Native
    }
}

/// Answers a `ppoll` without the kernel, if it has no signal mask and polls a single file
/// descriptor that is known to be ready. Returns `false` for any other call.
///
/// This is an optimization. The kernel would overwrite the timeout, and restoring it would take
/// another ptrace stop.
fn complete_single_poll(tracer: &Tracer, call: &Call, files: &PolledFiles) -> bool {
    let ReadinessBuffers::Poll { address, count: 1 } = files.results else {
        return false;
    };
    let has_signal_mask = call.pointer_argument(3).is_some();
    let Some(&[revents]) = tracer.poll_events(call, files).as_deref() else {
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
        mut interests: Vec<Interest>,
        results: ReadinessBuffers,
    ) -> PolledFiles {
        let sockets = self.take_sockets(call, &mut interests, &results);
        PolledFiles {
            sockets,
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
            && self.standard_pipe(call, libc::STDIN_FILENO) == Some(StandardPipe::Input);
        if is_stdin && self.nodes[call.node].pipes.is_stdin_open() {
            return Probe::Stdin { node: call.node };
        }

        let fds = interests.iter().map(|interest| interest.fd);
        Duplicate::of_all(&call.pidfd, fds).map_or(Probe::Unavailable, Probe::Duplicates)
    }

    /// Returns `revents` for each interest without blocking, or `None` if the tracer cannot tell.
    fn poll_events(&self, call: &Call, files: &PolledFiles) -> Option<Vec<u16>> {
        match &files.probe {
            Probe::Stdin { node } => Some(vec![self.nodes[*node].pipes.stdin_events().bits()]),
            // Leave the polling to the thread, because a signalfd shows the signals of whichever
            // thread polls it. If the tracer polled an epoll instance that contains a signalfd, the
            // event would even be lost.
            _ if self.nodes[call.node].has_signalfd && sys::has_queued_signal(call.tid) => None,
            Probe::Duplicates(duplicates) => {
                let events = files.interests.iter().map(|interest| interest.events);
                Some(sys::poll_ready(duplicates.iter().zip(events)))
            }
            Probe::Unavailable => None,
        }
    }

    /// Removes the simulated sockets from the `interests` of a `poll` or `select`, and returns
    /// them. The tracer must not duplicate them, because that would keep them open.
    fn take_sockets(
        &self,
        call: &Call,
        interests: &mut Vec<Interest>,
        results: &ReadinessBuffers,
    ) -> Vec<(SocketId, PollFlags)> {
        let mut sockets = Vec::new();
        let (Some(network), ReadinessBuffers::Poll { .. } | ReadinessBuffers::Select { .. }) =
            (&self.nodes[call.node].network, results)
        else {
            return sockets;
        };

        let is_select = matches!(results, ReadinessBuffers::Select { .. });
        interests.retain(|interest| {
            let Some(id) = network.socket_at(call.tid, interest.fd) else {
                return true;
            };
            // Leave out the set for exceptions, in which `select` does not report a hangup.
            if !is_select || interest.events != libc::POLLPRI {
                sockets.push((id, interest.reported_events()));
            }
            false
        });
        sockets
    }

    /// Returns `true` if any of the file descriptors is ready or invalid. The thread must be
    /// stopped at system call entry.
    pub(crate) fn is_ready(&self, call: &Call, files: &PolledFiles) -> bool {
        self.readiness(call, files) != Readiness::None
    }

    pub(super) fn readiness(&self, call: &Call, files: &PolledFiles) -> Readiness {
        if let Some(network) = &self.nodes[call.node].network
            && network.shows_any(&files.sockets)
        {
            return Readiness::Ready;
        }

        let events = match self.poll_events(call, files) {
            Some(results) => results.into_iter().fold(0, BitOr::bitor),
            // Duplicating failed although `pidfd_getfd` works, so a file descriptor is invalid.
            None if matches!(files.probe, Probe::Unavailable) && !self.pidfd_getfd_denied => {
                return Readiness::Ready;
            }
            None if inject_poll(call, &files.interests) => return Readiness::Ready,
            None => 0,
        };
        match events.cast_signed() {
            0 => Readiness::None,
            libc::POLLHUP => Readiness::HungUp,
            _ => Readiness::Ready,
        }
    }
}

/// The combined state of the files for which a thread waits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Readiness {
    None,
    /// The only event is a hangup, as when the other end of a pipe has been closed.
    HungUp,
    Ready,
}

/// Injects a nonblocking poll into a thread that is stopped at the entry of `call`.
///
/// Returns `true` if a file descriptor is ready or invalid, or if the poll fails.
fn inject_poll(call: &Call, interests: &[Interest]) -> bool {
    const NO_WAIT: [u8; TimeFormat::SIZE] = [0; TimeFormat::SIZE];
    const NO_RETURNED_EVENTS: i16 = 0;
    const BATCH_LEN: usize = (SCRATCH_LEN as usize - NO_WAIT.len()) / size_of::<pollfd>();

    // A negative descriptor is invalid, but `ppoll` would ignore it instead of reporting that.
    if interests.iter().any(|interest| interest.fd < 0) {
        return true;
    }

    let mut injector = Injector::new(call);
    let is_ready = interests.chunks(BATCH_LEN).any(|batch| {
        let mut arguments = NO_WAIT.to_vec();
        for interest in batch {
            arguments.extend(interest.fd.to_le_bytes());
            arguments.extend(interest.events.to_le_bytes());
            arguments.extend(NO_RETURNED_EVENTS.to_le_bytes());
        }
        let timeout = injector.stage(&arguments);
        let entries = timeout + NO_WAIT.len() as u64;
        match injector.syscall(libc::SYS_ppoll, &[entries, batch.len() as u64, timeout]) {
            Ok(count) => count > 0,
            // A pending signal interrupts the poll only if nothing is ready.
            Err(error) => i64::from(error.raw_os_error()) != sys::ERESTARTNOHAND,
        }
    });
    injector.return_to_entry();
    is_ready
}
