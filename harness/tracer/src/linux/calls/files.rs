//! System calls that block on file descriptors, and reads whose results must be deterministic.

use super::*;
use crate::system::schedule::Stagnation;
use crate::system::sys::{StopReason, Until};
use crate::system::thread::{Continuation, PolledFiles, ReadinessBuffers, Wait};
use crate::system::vdso;

pub(super) fn poll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_with_timeout(tracer, call, timeout_from_millis(call, 2))
}

pub(super) fn ppoll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_with_timeout(tracer, call, timeout_from_timespec(call, 2))
}

/// Converts a timeout argument in milliseconds to nanoseconds. A negative value means no timeout.
fn timeout_from_millis(call: &Call, argument: usize) -> Option<u64> {
    let millis = u64::try_from(call.int_argument(argument)).ok()?;
    Some(millis * 1_000_000)
}

/// Reads a timeout argument that points to a `timespec`. A null pointer means no timeout.
fn timeout_from_timespec(call: &Call, argument: usize) -> Option<u64> {
    let address = call.argument(argument);
    (address != 0).then(|| call.read_timespec(address))
}

fn poll_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    const SIZE: usize = size_of::<pollfd>();
    let (address, count) = (call.argument(0), call.argument(1) as usize);
    let mut bytes = vec![0; count.min(1 << 16) * SIZE];
    if !sys::read(call.tid, address, &mut bytes) {
        return CallAction::Native;
    }
    let interests = bytes.chunks_exact(SIZE).map(|entry| {
        let fd = i32::from_le_bytes(entry[..4].try_into().expect("4 bytes"));
        (fd, i16::from_le_bytes([entry[4], entry[5]]))
    });
    let interests = interests.filter(|&(fd, _)| fd >= 0).collect();
    wait_until_ready(
        tracer,
        call,
        interests,
        ReadinessBuffers::Poll { address, count },
        timeout,
    )
}

pub(super) fn select(tracer: &mut Tracer, call: &Call) -> CallAction {
    let address = call.argument(4);
    let timeout = (address != 0).then(|| call.read_timeval(address));
    select_with_timeout(tracer, call, timeout)
}

pub(super) fn pselect6(tracer: &mut Tracer, call: &Call) -> CallAction {
    select_with_timeout(tracer, call, timeout_from_timespec(call, 4))
}

fn select_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    let count = call.argument(0).min(FD_SETSIZE as u64) as usize;
    let sets = [1, 2, 3].map(|set| call.argument(set));
    let mut interests: Vec<(i32, i16)> = Vec::new();
    for (address, events) in sets.into_iter().zip([POLLIN, POLLOUT, POLLPRI]) {
        let mut set = vec![0; count.div_ceil(8)];
        if address != 0 && !sys::read(call.tid, address, &mut set) {
            return CallAction::Native;
        }
        let members = (0..count).filter(|fd| set[fd / 8] >> (fd % 8) & 1 != 0);
        interests.extend(members.map(|fd| (fd as i32, events)));
    }
    wait_until_ready(
        tracer,
        call,
        interests,
        ReadinessBuffers::Select { sets, count },
        timeout,
    )
}

pub(super) fn epoll_wait(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_with_timeout(tracer, call, timeout_from_millis(call, 3))
}

pub(super) fn epoll_pwait2(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_with_timeout(tracer, call, timeout_from_timespec(call, 3))
}

fn epoll_with_timeout(tracer: &mut Tracer, call: &Call, timeout: Option<u64>) -> CallAction {
    let interests = vec![(call.int_argument(0), POLLIN)];
    wait_until_ready(tracer, call, interests, ReadinessBuffers::None, timeout)
}

/// Runs the call natively if it would not block, and blocks the thread otherwise.
fn wait_until_ready(
    tracer: &mut Tracer,
    call: &Call,
    interests: Vec<(i32, i16)>,
    results: ReadinessBuffers,
    timeout: Option<u64>,
) -> CallAction {
    if timeout == Some(0) {
        tracer.handle_idle(call.node);
        return CallAction::Native;
    }
    let files = tracer.polled_files(call, interests, results);
    let deadline = timeout.map_or(NEVER, |timeout| {
        tracer.nodes[call.node].clock.after(timeout)
    });
    if reports_remaining_time(call) && complete_single_poll(call, &files) {
        return CallAction::Return(1);
    }
    if tracer.is_ready(call.tid, &files) {
        return match reports_remaining_time(call) {
            true => CallAction::Then(Continuation::RemainingTime(deadline)),
            false => CallAction::Native,
        };
    }
    CallAction::Wait(Wait::Files(files), deadline)
}

/// Stores the result of a `ppoll` on one file descriptor that is ready, and returns `true`. The
/// kernel would overwrite the timeout, and restoring the timeout would take another ptrace stop.
fn complete_single_poll(call: &Call, files: &PolledFiles) -> bool {
    let (&ReadinessBuffers::Poll { address, count: 1 }, Some([(fd, events)])) =
        (&files.results, files.duplicates.as_deref())
    else {
        return false;
    };
    let has_signal_mask = call.argument(3) != 0;
    let revents = sys::poll_ready([(fd, *events)].into_iter())[0];
    let address = address + std::mem::offset_of!(pollfd, revents) as u64;
    revents != 0 && !has_signal_mask && sys::write(call.tid, address, &revents.to_le_bytes())
}

/// Runs a read natively if data is available or the file is nonblocking. Otherwise blocks the
/// thread.
fn wait_until_readable(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(0);
    let files = tracer.polled_files(call, vec![(fd, POLLIN)], ReadinessBuffers::Read);
    let duplicate = files.duplicates.as_ref().map(|duplicates| &duplicates[0].0);
    let is_nonblocking = || match duplicate {
        Some(duplicate) => sys::is_nonblocking(duplicate),
        None => proc::has_flag(call.process, fd, O_NONBLOCK),
    };
    if tracer.is_ready(call.tid, &files) || is_nonblocking() {
        return CallAction::Native;
    }
    let timeout = duplicate.and_then(sys::receive_timeout);
    let deadline = timeout.map_or(NEVER, |timeout| {
        tracer.nodes[call.node].clock.after(timeout)
    });
    CallAction::Wait(Wait::Files(files), deadline)
}

pub(super) fn read(tracer: &mut Tracer, call: &Call) -> CallAction {
    let opened_random_device = tracer.nodes[call.node].opened_random_device;
    if opened_random_device && proc::is_random_device(call.process, call.int_argument(0)) {
        return fill_random(tracer, call, call.argument(1), call.argument(2));
    }
    wait_until_readable(tracer, call)
}

pub(super) fn readv(tracer: &mut Tracer, call: &Call) -> CallAction {
    wait_until_readable(tracer, call)
}

pub(super) fn recvfrom(tracer: &mut Tracer, call: &Call) -> CallAction {
    receive(tracer, call, call.int_argument(3))
}

pub(super) fn recvmsg(tracer: &mut Tracer, call: &Call) -> CallAction {
    receive(tracer, call, call.int_argument(2))
}

fn receive(tracer: &mut Tracer, call: &Call, flags: i32) -> CallAction {
    if flags & MSG_DONTWAIT != 0 {
        CallAction::Native
    } else {
        wait_until_readable(tracer, call)
    }
}

pub(super) fn accept(tracer: &mut Tracer, call: &Call) -> CallAction {
    wait_until_readable(tracer, call)
}

/// Splits a large blocking write to a pipe or socket into chunks that cannot block.
pub(super) fn write(tracer: &mut Tracer, call: &Call) -> CallAction {
    let (fd, length) = (call.int_argument(0), call.argument(2));
    if call.is_output() {
        return charge_output(tracer, call, &[(call.argument(1), length)]);
    }
    let may_block = length > disk::SMALL_WRITE.into() && proc::is_pipe_or_socket(call.process, fd);
    if !may_block || proc::has_flag(call.process, fd, O_NONBLOCK) {
        return disk::delay(tracer, call);
    }
    let files = tracer.polled_files(call, vec![(fd, POLLOUT)], ReadinessBuffers::None);
    if !tracer.is_ready(call.tid, &files) {
        return CallAction::Wait(Wait::Files(files), NEVER);
    }
    let written = tracer.threads[&call.thread].written;
    let mut registers = call.registers;
    registers.set_argument(1, call.argument(1) + written);
    registers.set_argument(2, (length - written).min(PIPE_BUF as u64));
    CallAction::Rewrite(registers, Continuation::ContinueWrite)
}

pub(super) fn writev(tracer: &mut Tracer, call: &Call) -> CallAction {
    const SIZE: u64 = size_of::<iovec>() as u64;
    if !call.is_output() {
        return disk::delay(tracer, call);
    }
    let read_u64 = |address| call.read(address).map_or(0, u64::from_le_bytes);
    let buffers = (0..call.argument(2).min(1024)).map(|part| call.argument(1) + part * SIZE);
    let buffers: Vec<_> = buffers
        .map(|address| (read_u64(address), read_u64(address + 8)))
        .collect();
    charge_output(tracer, call, &buffers)
}

/// Charges virtual time for output, so that a node that writes endlessly does not stop the clock.
/// `buffers` holds the addresses and lengths of the buffers.
fn charge_output(tracer: &mut Tracer, call: &Call, buffers: &[(u64, u64)]) -> CallAction {
    const DRAIN_THRESHOLD: u64 = 1 << 15;
    /// An upper bound on the number of bytes that Linux transfers in one call.
    const MAX_WRITE: u64 = 1 << 31;
    const MESSAGE_NANOS: u64 = 50_000;
    const MESSAGE_WORK: u64 = 6;
    const LOG_NANOS: u64 = 1_000;
    const KIBIBYTE_NANOS: u64 = 1_000;
    let node = &mut tracer.nodes[call.node];
    let bytes: u64 = buffers.iter().map(|part| part.1.min(MAX_WRITE)).sum();
    let newlines: u64 = buffers.iter().map(|&part| count_newlines(call, part)).sum();
    let (charge, nanos, work) = if call.int_argument(0) == STDOUT_FILENO {
        node.clock.mark_started();
        tracer.stagnation = Stagnation::default();
        (
            node.stdout_meter.record(bytes, newlines),
            MESSAGE_NANOS,
            MESSAGE_WORK,
        )
    } else {
        // A stack trace that is written at once counts as one line.
        (
            node.stderr_meter.record(bytes, newlines.min(1)),
            LOG_NANOS,
            1,
        )
    };
    node.clock
        .advance(charge.lines * nanos + charge.kibibytes * KIBIBYTE_NANOS);
    node.clock
        .charge_work(charge.lines * work + charge.kibibytes);
    // Drain the pipes first, so that this write does not block unless it exceeds their capacity.
    if node.undrained_bytes > 0 && node.undrained_bytes + bytes > DRAIN_THRESHOLD {
        node.drain();
    }
    node.undrained_bytes += bytes;
    disk::delay(tracer, call)
}

/// Counts the newlines in the first MiB of a buffer.
fn count_newlines(call: &Call, (address, length): (u64, u64)) -> u64 {
    const MAX_SCAN_LEN: u64 = 1 << 20;
    let mut text = vec![0; length.min(MAX_SCAN_LEN) as usize];
    sys::read(call.tid, address, &mut text);
    text.iter().filter(|&&byte| byte == b'\n').count() as u64
}

pub(super) fn open(tracer: &mut Tracer, call: &Call) -> CallAction {
    handle_open(tracer, call, call.argument(0), call.int_argument(1))
}

pub(super) fn openat(tracer: &mut Tracer, call: &Call) -> CallAction {
    handle_open(tracer, call, call.argument(1), call.int_argument(2))
}

fn handle_open(tracer: &mut Tracer, call: &Call, address: u64, flags: i32) -> CallAction {
    const MAX_PATCH_ATTEMPTS: u32 = 10;
    let path = call.read_string(address);
    let node = &mut tracer.nodes[call.node];
    node.opened_watched_file |= (node.watch).is_some_and(|watch| path.ends_with(watch.file_name));
    if path == "/dev/random" || path == "/dev/urandom" {
        node.opened_random_device = true;
    } else if path.contains(vdso::LIBSTDCXX) {
        node.libstdcxx_patch = Some((call.process, MAX_PATCH_ATTEMPTS));
    } else if let Some(text) = machine::emulated_file(&path, &node.clock, &mut node.random) {
        // Substitute a memfd with the emulated contents.
        let memfd_flags = if flags & O_CLOEXEC == 0 {
            0
        } else {
            MFD_CLOEXEC
        };
        let mut registers = call.registers;
        registers.set_syscall_number(SYS_memfd_create);
        registers.set_arguments([address, memfd_flags.into(), 0, 0, 0, 0]);
        return CallAction::Rewrite(registers, Continuation::FillFile(text));
    } else if machine::is_hidden(&path) {
        return CallAction::Return(-i64::from(ENOENT));
    }
    disk::delay(tracer, call)
}

pub(super) fn getrandom(tracer: &mut Tracer, call: &Call) -> CallAction {
    fill_random(tracer, call, call.argument(0), call.argument(1))
}

fn fill_random(tracer: &mut Tracer, call: &Call, address: u64, length: u64) -> CallAction {
    let mut bytes = vec![0; length.min(1 << 20) as usize];
    (tracer.nodes[call.node].random)(&mut bytes);
    match sys::write(call.tid, address, &bytes) {
        true => CallAction::Return(bytes.len() as i64),
        false => CallAction::Return(-i64::from(EFAULT)),
    }
}

impl Tracer {
    /// Duplicates the file descriptors that a thread is about to wait for, so the tracer can poll
    /// them.
    fn polled_files(
        &self,
        call: &Call,
        interests: Vec<(i32, i16)>,
        results: ReadinessBuffers,
    ) -> PolledFiles {
        let duplicate = |&(fd, events)| Some((sys::duplicate_fd(&call.pidfd, fd)?, events));
        let duplicates = interests.iter().map(duplicate).collect::<Option<Vec<_>>>();
        let duplicates = duplicates.filter(|_| !self.pidfd_getfd_denied);
        PolledFiles {
            interests,
            duplicates,
            results,
        }
    }

    /// Returns `true` if any of the file descriptors is ready or invalid. The thread must be
    /// stopped at system call entry.
    pub(crate) fn is_ready(&self, tid: Tid, files: &PolledFiles) -> bool {
        match &files.duplicates {
            Some(duplicates) => {
                let interests = duplicates.iter().map(|(fd, events)| (fd, *events));
                sys::poll_ready(interests)
                    .iter()
                    .any(|&revents| revents != 0)
            }
            None if self.pidfd_getfd_denied => inject_poll(tid, &files.interests),
            None => true,
        }
    }
}

/// Injects a nonblocking `poll` into a thread that is stopped at system call entry. This is the
/// fallback for systems that deny `pidfd_getfd`.
fn inject_poll(tid: Tid, interests: &[(i32, i16)]) -> bool {
    // The area below the stack pointer that the program may be using.
    const RED_ZONE: u64 = 128;
    let entries: Vec<u8> = interests
        .iter()
        .flat_map(|&(fd, events)| [fd.to_le_bytes(), i32::from(events).to_le_bytes()].concat())
        .collect();
    let original = sys::registers(tid);
    let address = (original.stack_pointer() - RED_ZONE - entries.len() as u64) & !15;
    sys::write(tid, address, &entries);
    let mut registers = original;
    registers.set_syscall_number(SYS_poll);
    registers.set_arguments([address, interests.len() as u64, 0, 0, 0, 0]);
    sys::set_registers(tid, &registers);
    sys::resume(tid, Until::SyscallExit, 0);
    let returned = sys::wait_for_thread(tid) == StopReason::SyscallExit;
    let ready = sys::registers(tid).result() != 0;
    // Restart the original system call.
    let mut registers = original;
    registers.rewind_syscall(original.syscall_number());
    sys::set_registers(tid, &registers);
    sys::resume(tid, Until::Event, 0);
    let restarted = sys::wait_for_thread(tid) == StopReason::SyscallEntry;
    ready || !returned || !restarted
}
