//! System calls that sleep or wait for a signal.

use crate::system::Tracer;
use crate::system::arch::LegacyCall;
use crate::system::call::{Call, TimeFormat};
use crate::system::clock::{Deadline, NEVER};
use crate::system::thread::{CallAction, Wait};

pub(super) fn nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let duration = call.read_timespec(call.argument(0));
    let deadline = tracer.nodes[call.node].clock.after(duration);
    sleep(tracer, call, deadline)
}

pub(super) fn clock_nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let time = call.read_timespec(call.argument(2));
    let deadline = if call.int_argument(1) & libc::TIMER_ABSTIME == 0 {
        tracer.nodes[call.node].clock.after(time)
    } else {
        Deadline::on_clock(call.int_argument(0), time)
    };
    sleep(tracer, call, deadline)
}

fn sleep(tracer: &mut Tracer, call: &Call, deadline: Deadline) -> CallAction {
    if tracer.nodes[call.node].clock.remaining(deadline) == 0 {
        return sched_yield(tracer, call);
    }
    CallAction::Wait(Wait::Time, deadline)
}

/// Yields to other threads. The vDSO replacement also calls this when the clock passes its limit.
pub(super) fn sched_yield(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.handle_idle(call.node);
    CallAction::Yield
}

pub(super) fn pause(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Wait(Wait::Signal { blocked: None }, NEVER)
}

pub(super) fn rt_sigsuspend(_: &mut Tracer, call: &Call) -> CallAction {
    let blocked = call.read_u64(call.argument(0));
    CallAction::Wait(Wait::Signal { blocked }, NEVER)
}

pub(super) fn rt_sigtimedwait(tracer: &mut Tracer, call: &Call) -> CallAction {
    let awaited = call.read_u64(call.argument(0)).unwrap_or(0);
    let blocked = Some(!awaited);

    let timeout = call
        .pointer_argument(2)
        .map(|address| call.read_timespec(address));
    let deadline = tracer.nodes[call.node].clock.after_timeout(timeout);
    CallAction::Wait(Wait::Signal { blocked }, deadline)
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
        _ if call.legacy() == Some(LegacyCall::Select) => (4, TimeFormat::Timeval),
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
