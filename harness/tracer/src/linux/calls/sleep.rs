//! System calls that sleep or wait for a signal.

use super::*;
use crate::system::thread::Wait;

pub(super) fn nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let duration = call.read_timespec(call.argument(0));
    let deadline = tracer.nodes[call.node].clock.after(duration);
    sleep(tracer, call, deadline)
}

pub(super) fn clock_nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let time = call.read_timespec(call.argument(2));
    let deadline = match call.int_argument(1) & TIMER_ABSTIME {
        0 => tracer.nodes[call.node].clock.after(time),
        _ => absolute_deadline(call.int_argument(0), time),
    };
    sleep(tracer, call, deadline)
}

fn sleep(tracer: &mut Tracer, call: &Call, deadline: Deadline) -> CallAction {
    match tracer.nodes[call.node].clock.remaining(deadline) {
        0 => sched_yield(tracer, call),
        _ => CallAction::Wait(Wait::Time, deadline),
    }
}

/// Yields to other threads. The vDSO replacement also calls this when the clock passes its limit.
pub(super) fn sched_yield(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.handle_idle(call.node);
    CallAction::Yield
}

pub(super) fn pause(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Wait(Wait::Signal(None), NEVER)
}

pub(super) fn rt_sigsuspend(_: &mut Tracer, call: &Call) -> CallAction {
    let blocked = call.read(call.argument(0)).map(u64::from_le_bytes);
    CallAction::Wait(Wait::Signal(blocked), NEVER)
}

pub(super) fn rt_sigtimedwait(tracer: &mut Tracer, call: &Call) -> CallAction {
    let awaited = call.read(call.argument(0)).map_or(0, u64::from_le_bytes);
    let deadline = match call.argument(2) {
        0 => NEVER,
        address => tracer.nodes[call.node]
            .clock
            .after(call.read_timespec(address)),
    };
    CallAction::Wait(Wait::Signal(Some(!awaited)), deadline)
}

/// Fails with `EINTR`, because the kernel would resume the wait in real time.
pub(super) fn restart_syscall(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Return(-i64::from(EINTR))
}

#[allow(non_upper_case_globals, reason = "the names are those of libc")]
/// Returns the address at which a blocking call stores its remaining time, and the unit in
/// nanoseconds. The kernel would compute that value from the real clock.
fn remaining_time_location(call: &Call) -> Option<(u64, u64)> {
    let (argument, unit) = match call.registers.syscall_number() {
        SYS_select => (4, 1_000),
        SYS_pselect6 => (4, 1),
        SYS_ppoll => (2, 1),
        SYS_nanosleep => (1, 1),
        SYS_clock_nanosleep if call.int_argument(1) & TIMER_ABSTIME == 0 => (3, 1),
        _ => return None,
    };
    let address = call.argument(argument);
    (address != 0).then_some((address, unit))
}

pub(crate) fn reports_remaining_time(call: &Call) -> bool {
    remaining_time_location(call).is_some()
}

pub(crate) fn write_remaining_time(call: &Call, remaining: u64) {
    if let Some((address, unit)) = remaining_time_location(call) {
        call.write(address, &encode_time(remaining, unit));
    }
}
