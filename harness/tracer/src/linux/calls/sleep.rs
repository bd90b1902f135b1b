//! System calls that sleep or yield.

use rustix::io::{Errno, Result};

use super::row::Syscall;
use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat};
use crate::system::kernel::proc;
use crate::system::scheduler::thread::{CallAction, Wait};
use crate::system::time::clock::{ClockKind, Deadline};

/// Handles `nanosleep` and `clock_nanosleep`.
pub(super) fn nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let deadline = match end_of_sleep(tracer, call) {
        Ok(deadline) => deadline,
        Err(error) => return error.into(),
    };
    if tracer.nodes[call.node].clock.remaining(deadline) == 0 {
        return sched_yield(tracer, call);
    }
    CallAction::Wait(Wait::Time, deadline)
}

fn end_of_sleep(tracer: &Tracer, call: &Call) -> Result<Deadline> {
    let clock = &tracer.nodes[call.node].clock;
    if call.number() == libc::SYS_nanosleep {
        return Ok(clock.after(call.read_time(call.argument(0), TimeFormat::Timespec)?));
    }

    let kind = ClockKind::of(call.int_argument(0))?;
    check_can_sleep_on(call.int_argument(0), call)?;
    let time = call.read_time(call.argument(2), TimeFormat::Timespec)?;
    let is_absolute = call.int_argument(1) & libc::TIMER_ABSTIME != 0;
    Ok(clock.deadline(kind, time, is_absolute))
}

/// Returns the error of Linux if the thread of `call` cannot sleep on the clock `id`.
fn check_can_sleep_on(id: libc::clockid_t, call: &Call) -> Result<()> {
    // A negative id consists of the complement of a PID, this bit, and two bits for the quantity.
    const PER_THREAD: i32 = 4;

    match id {
        libc::CLOCK_THREAD_CPUTIME_ID
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_REALTIME_COARSE => Err(Errno::OPNOTSUPP),
        ..0 if id & PER_THREAD != 0 && [0, proc::namespace_tid(call.tid)].contains(&!(id >> 3)) => {
            Err(Errno::INVAL)
        }
        _ => Ok(()),
    }
}

/// Yields to other threads. The vDSO replacement also calls this when the clock passes its limit.
pub(super) fn sched_yield(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.handle_idle(call.node);
    CallAction::Yield
}

/// Fails with `EINTR`, because the kernel would resume the wait in real time.
pub(super) fn restart_syscall(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::fail(libc::EINTR)
}

/// Returns the address and format in which a blocking call stores its remaining time. The kernel
/// would compute that value from the real clock.
fn remaining_time_location(call: &Call) -> Option<(u64, TimeFormat)> {
    let (argument, format) = match call.number() {
        libc::SYS_pselect6 => (4, TimeFormat::Timespec),
        libc::SYS_ppoll => (2, TimeFormat::Timespec),
        libc::SYS_nanosleep => (1, TimeFormat::Timespec),
        libc::SYS_clock_nanosleep if call.int_argument(1) & libc::TIMER_ABSTIME == 0 => {
            (3, TimeFormat::Timespec)
        }
        _ if call.identify() == Some(Syscall::select) => (4, TimeFormat::Timeval),
        _ => return None,
    };
    Some((call.pointer_argument(argument)?, format))
}

pub(crate) fn reports_remaining_time(call: &Call) -> bool {
    remaining_time_location(call).is_some()
}

pub(crate) fn write_remaining_time(call: &Call, remaining: u64) {
    if let Some((address, format)) = remaining_time_location(call) {
        call.write(address, &format.encode(remaining));
    }
}
