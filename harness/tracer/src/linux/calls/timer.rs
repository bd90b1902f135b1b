//! Timers: descriptors that become ready, and signals.

use super::*;
use crate::system::proc;
use crate::system::thread::Continuation;
use crate::system::timers::{Id, Name};

/// What happens when a timer ends.
pub(crate) enum Alarm {
    /// A timer's descriptor becomes ready.
    Ready(std::os::fd::OwnedFd),
    /// A signal goes to the process, or to a thread of it.
    Signal(Option<Tid>, i32),
}

/// Two times: the period, and until it ends next.
fn read(call: &Call, address: u64, unit: u64) -> (u64, u64) {
    (call.time(address, unit), call.time(address + 16, unit))
}

/// Tells how long a timer still runs.
fn tell(tracer: &Tracer, call: &Call, name: Name, address: u64, unit: u64) {
    let node = &tracer.nodes[call.node];
    let (interval, rest) = node.timers.get(name).map_or((0, 0), |timer| {
        let rest = node.clock.rest(timer.until);
        (timer.interval, rest.max(unit))
    });
    call.write(
        address,
        &[time_bytes(interval, unit), time_bytes(rest, unit)].concat(),
    );
}

fn name(call: &Call, id: Id) -> Name {
    Name {
        process: call.process,
        id,
    }
}

pub(super) fn timerfd_settime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.number(0);
    let handle = &tracer.processes[&call.process].handle;
    let Some(timer) = sys::duplicate(handle, fd) else {
        if tracer.blind {
            tracer.disturb("a timer's descriptor followed the real clock");
        }
        return CallAction::Native;
    };
    let name = name(call, Id::Descriptor(fd));
    let (interval, time) = read(call, call.argument(2), 1);
    tell(tracer, call, name, call.argument(3), 1);
    sys::expire(&timer, false);
    let node = &mut tracer.nodes[call.node];
    let until = match call.number(1) & TFD_TIMER_ABSTIME {
        0 => node.clock.after(time),
        _ => at(proc::timer_clock(call.process, fd), time),
    };
    match time {
        0 => node.timers.stop(name),
        _ => node.timers.set(name, until, interval, Alarm::Ready(timer)),
    }
    CallAction::Return(0)
}

pub(super) fn timerfd_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    tell(
        tracer,
        call,
        name(call, Id::Descriptor(call.number(0))),
        call.argument(1),
        1,
    );
    CallAction::Return(0)
}

/// The kernel makes it, and never hears when it is to end.
pub(super) fn timer_create(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::TimerMade)
}

/// A timer was made: what is it to do?
pub(crate) fn made(tracer: &mut Tracer, call: &Call) {
    let Some(id) = call.word(call.argument(2)) else {
        return;
    };
    // value, signal, how, thread
    let event: Option<[u8; 20]> = call.read(call.argument(1));
    let alarm = event.map_or(Alarm::Signal(None, SIGALRM), |event| {
        let number = |at: usize| i32::from_le_bytes(event[at..at + 4].try_into().expect("4 bytes"));
        match number(12) {
            SIGEV_NONE => Alarm::Signal(None, 0),
            SIGEV_THREAD_ID => {
                // The thread's number is the one that the process knows.
                let mut threads = tracer
                    .threads
                    .values()
                    .filter(|thread| thread.process == call.process);
                let thread = threads.find(|thread| proc::own_number(thread.tid) == number(16));
                Alarm::Signal(thread.map(|thread| thread.tid), number(8))
            }
            _ => Alarm::Signal(None, number(8)),
        }
    });
    let Alarm::Signal(thread, signal) = alarm else {
        return;
    };
    let process = tracer.processes.get_mut(&call.process).expect("it runs");
    process
        .timers
        .insert(id.cast_signed(), (thread, signal, call.number(0)));
}

pub(super) fn timer_settime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let id = call.number(0);
    let Some(&(thread, signal, clock)) = tracer.processes[&call.process].timers.get(&id) else {
        return CallAction::Return(-i64::from(EINVAL));
    };
    let name = name(call, Id::Posix(id));
    let (interval, time) = read(call, call.argument(2), 1);
    tell(tracer, call, name, call.argument(3), 1);
    let node = &mut tracer.nodes[call.node];
    let until = if call.number(1) & TIMER_ABSTIME != 0 {
        at(clock, time)
    } else {
        node.clock.after(time)
    };
    match time {
        0 => node.timers.stop(name),
        _ => node
            .timers
            .set(name, until, interval, Alarm::Signal(thread, signal)),
    }
    CallAction::Return(0)
}

pub(super) fn timer_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    tell(
        tracer,
        call,
        name(call, Id::Posix(call.number(0))),
        call.argument(1),
        1,
    );
    CallAction::Return(0)
}

pub(super) fn timer_delete(tracer: &mut Tracer, call: &Call) -> CallAction {
    let id = call.number(0);
    tracer.nodes[call.node]
        .timers
        .stop(name(call, Id::Posix(id)));
    tracer
        .processes
        .get_mut(&call.process)
        .expect("it runs")
        .timers
        .remove(&id);
    CallAction::Native
}

pub(super) fn setitimer(tracer: &mut Tracer, call: &Call) -> CallAction {
    let which = call.number(0);
    let signal = match which {
        0 => SIGALRM,
        1 => SIGVTALRM,
        _ => SIGPROF,
    };
    let name = name(call, Id::Interval(which));
    let (interval, span) = match call.argument(1) {
        0 => (0, 0),
        address => read(call, address, 1_000),
    };
    tell(tracer, call, name, call.argument(2), 1_000);
    set_interval(tracer, call, name, interval, span, signal);
    CallAction::Return(0)
}

pub(super) fn getitimer(tracer: &mut Tracer, call: &Call) -> CallAction {
    tell(
        tracer,
        call,
        name(call, Id::Interval(call.number(0))),
        call.argument(1),
        1_000,
    );
    CallAction::Return(0)
}

pub(super) fn alarm(tracer: &mut Tracer, call: &Call) -> CallAction {
    let name = name(call, Id::Interval(0));
    let node = &tracer.nodes[call.node];
    let timer = node.timers.get(name);
    let rest = timer.map_or(0, |timer| node.clock.rest(timer.until));
    set_interval(
        tracer,
        call,
        name,
        0,
        u64::from(call.argument(0) as u32) * SECOND,
        SIGALRM,
    );
    CallAction::Return(rest.div_ceil(SECOND).cast_signed())
}

fn set_interval(
    tracer: &mut Tracer,
    call: &Call,
    name: Name,
    interval: u64,
    span: u64,
    signal: i32,
) {
    let node = &mut tracer.nodes[call.node];
    let until = node.clock.after(span);
    match span {
        0 => node.timers.stop(name),
        _ => node
            .timers
            .set(name, until, interval, Alarm::Signal(None, signal)),
    }
}
