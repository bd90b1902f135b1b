//! Emulation of timerfds, POSIX timers and interval timers.

use super::*;
use crate::system::proc;
use crate::system::thread::Continuation;
use crate::system::timers::{TimerId, TimerKey};

/// The notification that a timer delivers when it expires.
pub(crate) enum TimerAction {
    /// Makes a timerfd readable.
    Timerfd(std::os::fd::OwnedFd),
    /// Sends a signal to the process, or to one of its threads.
    Signal(Option<Tid>, i32),
}

/// Reads an `itimerspec` or `itimerval`. Returns `(it_interval, it_value)` in nanoseconds.
fn read_setting(call: &Call, address: u64, unit: u64) -> (u64, u64) {
    (
        call.read_time(address, unit),
        call.read_time(address + 16, unit),
    )
}

/// Writes a timer's interval and remaining time to `address`.
fn write_setting(tracer: &Tracer, call: &Call, key: TimerKey, address: u64, unit: u64) {
    let node = &tracer.nodes[call.node];
    let (interval, remaining) = node.timers.get(key).map_or((0, 0), |timer| {
        let remaining = node.clock.remaining(timer.deadline);
        (timer.interval, remaining.max(unit))
    });
    call.write(
        address,
        &[encode_time(interval, unit), encode_time(remaining, unit)].concat(),
    );
}

fn timer_key(call: &Call, id: TimerId) -> TimerKey {
    TimerKey {
        process: call.process,
        id,
    }
}

pub(super) fn timerfd_settime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(0);
    let pidfd = &tracer.processes[&call.process].pidfd;
    let Some(timer) = sys::duplicate_fd(pidfd, fd) else {
        if tracer.pidfd_getfd_denied {
            tracer.record_nondeterminism("a timerfd used the real clock");
        }
        return CallAction::Native;
    };
    let key = timer_key(call, TimerId::Timerfd(fd));
    let (interval, time) = read_setting(call, call.argument(2), 1);
    write_setting(tracer, call, key, call.argument(3), 1);
    sys::set_timerfd_expired(&timer, false);
    let node = &mut tracer.nodes[call.node];
    let deadline = match call.int_argument(1) & TFD_TIMER_ABSTIME {
        0 => node.clock.after(time),
        _ => absolute_deadline(proc::timerfd_clock(call.process, fd), time),
    };
    match time {
        0 => node.timers.disarm(key),
        _ => node
            .timers
            .arm(key, deadline, interval, TimerAction::Timerfd(timer)),
    }
    CallAction::Return(0)
}

pub(super) fn timerfd_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    write_setting(
        tracer,
        call,
        timer_key(call, TimerId::Timerfd(call.int_argument(0))),
        call.argument(1),
        1,
    );
    CallAction::Return(0)
}

/// Lets the kernel create the timer. The kernel's timer is never armed.
pub(super) fn timer_create(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::RegisterTimer)
}

/// Records the notification settings of a timer that `timer_create` has created.
pub(crate) fn register_timer(tracer: &mut Tracer, call: &Call) {
    let Some(id) = call.read_u32(call.argument(2)) else {
        return;
    };
    // struct sigevent: sigev_value, sigev_signo, sigev_notify, sigev_notify_thread_id
    let event: Option<[u8; 20]> = call.read(call.argument(1));
    let action = event.map_or(TimerAction::Signal(None, SIGALRM), |event| {
        let field = |offset: usize| {
            i32::from_le_bytes(event[offset..offset + 4].try_into().expect("4 bytes"))
        };
        match field(12) {
            SIGEV_NONE => TimerAction::Signal(None, 0),
            SIGEV_THREAD_ID => {
                // The TID is relative to the tracee's PID namespace.
                let mut threads = tracer
                    .threads
                    .values()
                    .filter(|thread| thread.process == call.process);
                let thread = threads.find(|thread| proc::namespace_tid(thread.tid) == field(16));
                TimerAction::Signal(thread.map(|thread| thread.tid), field(8))
            }
            _ => TimerAction::Signal(None, field(8)),
        }
    });
    let TimerAction::Signal(thread, signal) = action else {
        return;
    };
    let process = tracer
        .processes
        .get_mut(&call.process)
        .expect("the process is traced");
    process
        .timers
        .insert(id.cast_signed(), (thread, signal, call.int_argument(0)));
}

pub(super) fn timer_settime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let id = call.int_argument(0);
    let Some(&(thread, signal, clock)) = tracer.processes[&call.process].timers.get(&id) else {
        return CallAction::Return(-i64::from(EINVAL));
    };
    let key = timer_key(call, TimerId::Posix(id));
    let (interval, time) = read_setting(call, call.argument(2), 1);
    write_setting(tracer, call, key, call.argument(3), 1);
    let node = &mut tracer.nodes[call.node];
    let deadline = if call.int_argument(1) & TIMER_ABSTIME != 0 {
        absolute_deadline(clock, time)
    } else {
        node.clock.after(time)
    };
    match time {
        0 => node.timers.disarm(key),
        _ => node
            .timers
            .arm(key, deadline, interval, TimerAction::Signal(thread, signal)),
    }
    CallAction::Return(0)
}

pub(super) fn timer_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    write_setting(
        tracer,
        call,
        timer_key(call, TimerId::Posix(call.int_argument(0))),
        call.argument(1),
        1,
    );
    CallAction::Return(0)
}

pub(super) fn timer_delete(tracer: &mut Tracer, call: &Call) -> CallAction {
    let id = call.int_argument(0);
    tracer.nodes[call.node]
        .timers
        .disarm(timer_key(call, TimerId::Posix(id)));
    tracer
        .processes
        .get_mut(&call.process)
        .expect("the process is traced")
        .timers
        .remove(&id);
    CallAction::Native
}

pub(super) fn setitimer(tracer: &mut Tracer, call: &Call) -> CallAction {
    let which = call.int_argument(0);
    let signal = match which {
        0 => SIGALRM,
        1 => SIGVTALRM,
        _ => SIGPROF,
    };
    let key = timer_key(call, TimerId::Interval(which));
    let (interval, delay) = match call.argument(1) {
        0 => (0, 0),
        address => read_setting(call, address, 1_000),
    };
    write_setting(tracer, call, key, call.argument(2), 1_000);
    set_interval_timer(tracer, call, key, interval, delay, signal);
    CallAction::Return(0)
}

pub(super) fn getitimer(tracer: &mut Tracer, call: &Call) -> CallAction {
    write_setting(
        tracer,
        call,
        timer_key(call, TimerId::Interval(call.int_argument(0))),
        call.argument(1),
        1_000,
    );
    CallAction::Return(0)
}

pub(super) fn alarm(tracer: &mut Tracer, call: &Call) -> CallAction {
    let key = timer_key(call, TimerId::Interval(0));
    let node = &tracer.nodes[call.node];
    let timer = node.timers.get(key);
    let remaining = timer.map_or(0, |timer| node.clock.remaining(timer.deadline));
    set_interval_timer(
        tracer,
        call,
        key,
        0,
        u64::from(call.argument(0) as u32) * SECOND,
        SIGALRM,
    );
    CallAction::Return(remaining.div_ceil(SECOND).cast_signed())
}

fn set_interval_timer(
    tracer: &mut Tracer,
    call: &Call,
    key: TimerKey,
    interval: u64,
    delay: u64,
    signal: i32,
) {
    let node = &mut tracer.nodes[call.node];
    let deadline = node.clock.after(delay);
    match delay {
        0 => node.timers.disarm(key),
        _ => node
            .timers
            .arm(key, deadline, interval, TimerAction::Signal(None, signal)),
    }
}
