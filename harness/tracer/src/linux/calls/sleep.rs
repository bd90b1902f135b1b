//! Waiting for time to pass, or for a signal.

use super::*;
use crate::system::thread::Wait;

pub(super) fn nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let span = call.timespec(call.argument(0));
    let until = tracer.nodes[call.node].clock.after(span);
    sleep(tracer, call, until)
}

pub(super) fn clock_nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let time = call.timespec(call.argument(2));
    let until = match call.number(1) & TIMER_ABSTIME {
        0 => tracer.nodes[call.node].clock.after(time),
        _ => at(call.number(0), time),
    };
    sleep(tracer, call, until)
}

fn sleep(tracer: &mut Tracer, call: &Call, until: Moment) -> CallAction {
    match tracer.nodes[call.node].clock.rest(until) {
        0 => sched_yield(tracer, call),
        _ => CallAction::Wait(Wait::Time, until),
    }
}

/// Also where a program comes that looks at its clock past the limit.
pub(super) fn sched_yield(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.idle(call.node);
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
    let wanted = call.read(call.argument(0)).map_or(0, u64::from_le_bytes);
    let until = match call.argument(2) {
        0 => NEVER,
        span => tracer.nodes[call.node].clock.after(call.timespec(span)),
    };
    CallAction::Wait(Wait::Signal(Some(!wanted)), until)
}

/// The kernel would take up a wait in its own time.
pub(super) fn restart_syscall(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Return(-i64::from(EINTR))
}

#[allow(non_upper_case_globals, reason = "the names are those of libc")]
/// Where a call that waits tells how long it would have waited on, and in which unit. The kernel would tell
/// that by its own clock.
fn place_of_rest(call: &Call) -> Option<(u64, u64)> {
    let (argument, unit) = match call.registers.call() {
        SYS_select => (4, 1_000),
        SYS_pselect6 => (4, 1),
        SYS_ppoll => (2, 1),
        SYS_nanosleep => (1, 1),
        SYS_clock_nanosleep if call.number(1) & TIMER_ABSTIME == 0 => (3, 1),
        _ => return None,
    };
    let address = call.argument(argument);
    (address != 0).then_some((address, unit))
}

pub(crate) fn has_rest(call: &Call) -> bool {
    place_of_rest(call).is_some()
}

pub(crate) fn tell_rest(call: &Call, rest: u64) {
    if let Some((address, unit)) = place_of_rest(call) {
        call.write(address, &time_bytes(rest, unit));
    }
}
