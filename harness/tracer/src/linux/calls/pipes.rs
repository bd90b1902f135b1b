//! Handles reads, writes and splices that can block on a pipe, a terminal or a real socket. Most of
//! these calls have no flag such as `MSG_DONTWAIT` that would keep them from blocking.
//!
//! The tracer makes the files nonblocking for the duration of one attempt, which no other thread can
//! notice. Between attempts, the thread waits in virtual time.

use std::fs::Metadata;
use std::os::unix::fs::FileTypeExt as _;

use rustix::io::{Errno, Result};

use super::disk;
use super::sockets::host;
use super::sockets::memory::Buffers;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::kernel::inject::Injector;
use crate::system::kernel::sys;
use crate::system::scheduler::thread::{CallAction, Interest, ReadinessBuffers, Wait};
use crate::system::stdio::pipes::StandardPipe;

/// Returns `true` for a pipe, a socket or a character device, on which a transfer may have to wait.
fn is_channel(file: &Metadata) -> bool {
    let kind = file.file_type();
    kind.is_fifo() || kind.is_socket() || kind.is_char_device()
}

/// Returns `true` if a transfer on `fd` waits while the file is full or empty.
fn can_block(call: &Call, fd: i32) -> bool {
    call.fd_metadata(fd).is_some_and(|file| is_channel(&file))
        && !call.fd_has_flag(fd, libc::O_NONBLOCK)
}

/// Handles a variant of `write` whose data goes through the kernel.
pub(super) fn write(tracer: &mut Tracer, call: &Call, buffers: &Buffers) -> CallAction {
    let Some(file) = call.first_file().filter(|file| is_channel(file)) else {
        return disk::delay(tracer, call);
    };

    let pipes = &mut tracer.nodes[call.node].pipes;
    pipes.may_write_stdin |= pipes.identify(file) == Some(StandardPipe::Input);

    // A writable pipe or socket has room for at least `PIPE_BUF` bytes.
    let fd = call.int_argument(0);
    let interest = Interest::writable(fd);
    let is_small =
        buffers.len() <= libc::PIPE_BUF && tracer.threads[call.thread].transfer.is_none();
    let fits = is_small && {
        let files = tracer.polled_files(call, vec![interest], ReadinessBuffers::None);
        tracer.is_ready(call, &files)
    };
    if fits || call.fd_has_flag(fd, libc::O_NONBLOCK) {
        return CallAction::Native;
    }

    if file.file_type().is_socket() && call.is_write() {
        return host::send(tracer, call);
    }
    repeat(
        tracer,
        call,
        interest,
        buffers.len() as u64,
        |injector, done| match buffers.range(done as usize, usize::MAX).first() {
            Some(buffer) if done > 0 => {
                let arguments = [fd as u64, buffer.address, buffer.len as u64];
                injector.syscall(libc::SYS_write, &arguments)
            }
            _ => injector.syscall(call.number(), &call.registers.arguments()),
        },
    )
}

pub(super) fn sendfile(tracer: &mut Tracer, call: &Call) -> CallAction {
    let [output, input, offset, len, ..] = call.registers.arguments();
    if !can_block(call, output as i32) {
        return disk::delay(tracer, call);
    }

    let interest = Interest::writable(output as i32);
    repeat(tracer, call, interest, len, |injector, done| {
        injector.syscall(libc::SYS_sendfile, &[output, input, offset, len - done])
    })
}

pub(super) fn splice(tracer: &mut Tracer, call: &Call) -> CallAction {
    let interests = [
        Interest::readable(call.int_argument(0)),
        Interest::writable(call.int_argument(2)),
    ];
    move_between(tracer, call, &interests, call.argument(5))
}

pub(super) fn tee(tracer: &mut Tracer, call: &Call) -> CallAction {
    let interests = [
        Interest::readable(call.int_argument(0)),
        Interest::writable(call.int_argument(1)),
    ];
    move_between(tracer, call, &interests, call.argument(3))
}

pub(super) fn vmsplice(tracer: &mut Tracer, call: &Call) -> CallAction {
    // Wait for both directions, because we do not know which end of the pipe this is. Each end can
    // report only one of the two events.
    let interest = Interest {
        fd: call.int_argument(0),
        events: libc::POLLIN | libc::POLLOUT,
    };
    if call.argument(3) as u32 & libc::SPLICE_F_NONBLOCK != 0 {
        return CallAction::Native;
    }
    wait_for_any(tracer, call, &[interest]).unwrap_or(CallAction::Native)
}

/// Handles a call that moves as much data as it can at once, with the `SPLICE_F_*` flags `flags`.
fn move_between(
    tracer: &mut Tracer,
    call: &Call,
    interests: &[Interest],
    flags: u64,
) -> CallAction {
    // Linux treats both files as nonblocking if the call has `SPLICE_F_NONBLOCK`, or if either file
    // is a nonblocking pipe.
    let is_nonblocking = flags as u32 & libc::SPLICE_F_NONBLOCK != 0
        || interests.iter().any(|interest| {
            let file = call.fd_metadata(interest.fd);
            file.is_some_and(|file| file.file_type().is_fifo()) && !can_block(call, interest.fd)
        });
    if !is_nonblocking && let Some(wait) = wait_for_any(tracer, call, interests) {
        return wait;
    }

    let output = interests[1];
    if is_nonblocking || !can_block(call, output.fd) {
        return disk::delay(tracer, call);
    }
    attempt_once(tracer, call, output)
}

/// Returns the wait for the first of `interests` that is not ready and can block, if there is one.
fn wait_for_any(tracer: &mut Tracer, call: &Call, interests: &[Interest]) -> Option<CallAction> {
    for &interest in interests {
        let files = tracer.polled_files(call, vec![interest], ReadinessBuffers::None);
        if !tracer.is_ready(call, &files) && can_block(call, interest.fd) {
            // Try the call once, with `SPLICE_F_NONBLOCK` so that it cannot block on its other
            // file.
            let mut arguments = call.registers.arguments();
            let flags = if call.number() == libc::SYS_splice {
                5
            } else {
                3
            };
            arguments[flags] |= u64::from(libc::SPLICE_F_NONBLOCK);
            return try_now(call, interest.fd, arguments)
                .or_else(|| Some(tracer.suspend_transfer(call, Wait::Files(files), 0, || None)));
        }
    }
    None
}

/// Tries a call once with these `arguments`, while `fd` is nonblocking. Use this before making the
/// thread wait for `fd`: a call with invalid arguments must fail at once, and only the kernel can
/// tell whether they are valid. Returns the result, or `None` if the call has to wait.
pub(super) fn try_now(call: &Call, fd: i32, arguments: [u64; 6]) -> Option<CallAction> {
    let mut injector = Injector::new(call);
    let result = while_nonblocking(&mut injector, fd, |injector| {
        injector.syscall(call.number(), &arguments)
    });

    let is_interrupted =
        |error: Errno| error == Errno::INTR || i64::from(error.raw_os_error()) >= sys::ERESTARTSYS;
    match result {
        Err(error) if error == Errno::AGAIN || is_interrupted(error) => {
            injector.return_to_entry();
            None
        }
        result => Some(result.map(u64::cast_signed).into()),
    }
}

/// Executes a call as soon as it can transfer anything on a file that [can block](can_block).
pub(super) fn attempt_once(tracer: &mut Tracer, call: &Call, interest: Interest) -> CallAction {
    repeat(tracer, call, interest, 0, |injector, _| {
        injector.syscall(call.number(), &call.registers.arguments())
    })
}

/// Repeats `attempt` until it has transferred `len` bytes or the thread has to wait. The argument of
/// `attempt` is the number of bytes that the call has transferred so far.
fn repeat(
    tracer: &mut Tracer,
    call: &Call,
    interest: Interest,
    len: u64,
    mut attempt: impl FnMut(&mut Injector, u64) -> Result<u64>,
) -> CallAction {
    let previous = tracer.threads[call.thread].transfer;
    let mut done = previous.map_or(0, |transfer| transfer.done);

    // The file may be one of the node's standard pipes.
    tracer.nodes[call.node].pipes.invalidate();

    let mut injector = Injector::new(call);
    let result = while_nonblocking(&mut injector, interest.fd, |injector| {
        loop {
            let part = attempt(injector, done)?;
            done += part;
            if part == 0 || done >= len {
                return Ok(());
            }
        }
    });
    match result {
        Err(Errno::AGAIN) => host::suspend(tracer, call, injector, interest, done),
        // An error is reported only if nothing was transferred before it.
        Err(error) if done == 0 => CallAction::fail(error.raw_os_error()),
        _ => CallAction::Return(done.cast_signed()),
    }
}

fn while_nonblocking<T>(
    injector: &mut Injector,
    fd: i32,
    action: impl FnOnce(&mut Injector) -> Result<T>,
) -> Result<T> {
    const SET_FLAGS: u64 = libc::F_SETFL as u64;

    let fd = fd as u64;
    let flags = injector.syscall(libc::SYS_fcntl, &[fd, libc::F_GETFL as u64])?;
    let nonblocking = flags | libc::O_NONBLOCK as u64;
    injector.syscall(libc::SYS_fcntl, &[fd, SET_FLAGS, nonblocking])?;
    let result = action(injector);
    injector.syscall(libc::SYS_fcntl, &[fd, SET_FLAGS, flags])?;
    result
}
