//! The System V calls that can block. The kernel executes a nonblocking variant of the call. If the
//! call has to wait, the thread repeats that variant whenever the node has changed a semaphore or a
//! message queue.

use std::mem::offset_of;

use libc::sembuf;
use rustix::io::{Errno, Result};

use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat};
use crate::system::kernel::inject::Injector;
use crate::system::scheduler::thread::{CallAction, Wait};

const NO_WAIT: u64 = libc::IPC_NOWAIT as u64;

/// Handles `semop` and `semtimedop`.
pub(super) fn semop(tracer: &mut Tracer, call: &Call) -> CallAction {
    let [id, operations, count, ..] = call.registers.arguments();
    let timeout = match call.number() {
        libc::SYS_semtimedop => call.read_timeout(3),
        _ => Ok(None),
    };
    let Ok(timeout) = timeout else {
        return CallAction::Native;
    };

    let mut injector = Injector::new(call);
    let no_time = injector.stage(&TimeFormat::Timespec.encode(0));
    let result = injector.syscall(libc::SYS_semtimedop, &[id, operations, count, no_time]);

    // Decide whether the call would have blocked. Linux uses the flags of the operation that cannot
    // proceed, but does not tell us which one that is. Wait if any operation lacks `IPC_NOWAIT`.
    let must_wait = result == Err(Errno::AGAIN)
        && (0..count as u32).any(|index| {
            let offset = index as usize * size_of::<sembuf>() + offset_of!(sembuf, sem_flg);
            let flags = call.read(operations + offset as u64).unwrap_or_default();
            u64::from(u16::from_ne_bytes(flags)) & NO_WAIT == 0
        });
    injector.finish(conclude(tracer, call, result, must_wait, timeout))
}

pub(super) fn msgsnd(tracer: &mut Tracer, call: &Call) -> CallAction {
    exchange_message(tracer, call, 3, Errno::AGAIN)
}

pub(super) fn msgrcv(tracer: &mut Tracer, call: &Call) -> CallAction {
    exchange_message(tracer, call, 4, Errno::NOMSG)
}

/// Adds `IPC_NOWAIT` to the argument at `flags_index`, and waits if the call fails with `would_block`.
fn exchange_message(
    tracer: &mut Tracer,
    call: &Call,
    flags_index: usize,
    would_block: Errno,
) -> CallAction {
    let mut arguments = call.registers.arguments();
    let is_blocking = arguments[flags_index] & NO_WAIT == 0;
    arguments[flags_index] |= NO_WAIT;

    let mut injector = Injector::new(call);
    let result = injector.syscall(call.number(), &arguments);
    let must_wait = is_blocking && result == Err(would_block);
    injector.finish(conclude(tracer, call, result, must_wait, None))
}

/// Handles `semctl` and `msgctl`, which can set or remove an object on which a thread waits.
pub(super) fn control(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.nodes[call.node].ipc_changes += 1;
    CallAction::Native
}

/// Returns `result` to the program, or blocks the thread if `must_wait` is set. `timeout` is in
/// nanoseconds, and covers all attempts of the call.
fn conclude(
    tracer: &mut Tracer,
    call: &Call,
    result: Result<u64>,
    must_wait: bool,
    timeout: Option<u64>,
) -> CallAction {
    let host = &mut tracer.nodes[call.node];
    if must_wait {
        let changes = host.ipc_changes;
        return tracer.suspend_transfer(call, Wait::Ipc { changes }, 0, || timeout);
    }

    host.ipc_changes += u64::from(result.is_ok());
    let was_removed = result == Err(Errno::INVAL) && tracer.threads[call.thread].transfer.is_some();
    if was_removed {
        return CallAction::fail(libc::EIDRM);
    }
    result.map(u64::cast_signed).into()
}
