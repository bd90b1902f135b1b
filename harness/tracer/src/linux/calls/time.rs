//! What time it is, and how much of it was used: a program computes in no time.

use super::*;
use crate::system::machine::TICK;

pub(super) fn clock_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let now = tracer.nodes[call.node].clock.look();
    let time = match call.number(0) {
        clock if is_wall(clock) => now + tracer.nodes[call.node].clock.wall,
        CLOCK_MONOTONIC
        | CLOCK_MONOTONIC_RAW
        | CLOCK_MONOTONIC_COARSE
        | CLOCK_BOOTTIME
        | CLOCK_BOOTTIME_ALARM => now,
        // The processor time of a process or a thread.
        _ => now - Clock::START,
    };
    call.write(call.argument(1), &time_bytes(time, 1));
    CallAction::Return(0)
}

pub(super) fn clock_getres(_: &mut Tracer, call: &Call) -> CallAction {
    call.write(call.argument(1), &time_bytes(1, 1));
    CallAction::Return(0)
}

pub(super) fn gettimeofday(tracer: &mut Tracer, call: &Call) -> CallAction {
    let clock = &mut tracer.nodes[call.node].clock;
    let time = clock.look() + clock.wall;
    call.write(call.argument(0), &time_bytes(time, 1_000));
    CallAction::Return(0)
}

pub(super) fn time(tracer: &mut Tracer, call: &Call) -> CallAction {
    let clock = &mut tracer.nodes[call.node].clock;
    let seconds = (clock.look() + clock.wall) / SECOND;
    call.write(call.argument(0), &seconds.to_le_bytes());
    CallAction::Return(seconds.cast_signed())
}

pub(super) fn times(tracer: &mut Tracer, call: &Call) -> CallAction {
    let now = tracer.nodes[call.node].clock.look();
    let mut used = [0; 32];
    used[..8].copy_from_slice(&((now - Clock::START) / TICK).to_le_bytes());
    call.write(call.argument(0), &used);
    CallAction::Return((now / TICK).cast_signed())
}

pub(super) fn getrusage(tracer: &mut Tracer, call: &Call) -> CallAction {
    const MEMORY: std::ops::Range<usize> = 32..40;
    let now = tracer.nodes[call.node].clock.look();
    let mut used = [0; 144];
    used[..16].copy_from_slice(&time_bytes(now - Clock::START, 1_000));
    used[MEMORY].copy_from_slice(&20_000_u64.to_le_bytes());
    call.write(call.argument(1), &used);
    CallAction::Return(0)
}

/// The same machine for every program: runtimes choose the size of their heaps by it.
pub(super) fn sysinfo(tracer: &mut Tracer, call: &Call) -> CallAction {
    let now = tracer.nodes[call.node].clock.look();
    let mut info = [0; 112];
    let mut set = |at: usize, value: u64| info[at..at + 8].copy_from_slice(&value.to_le_bytes());
    set(0, now / SECOND);
    set(32, machine::MEMORY);
    set(40, machine::FREE);
    set(80, 100); // processes
    set(104, 1); // all in units of one byte
    call.write(call.argument(0), &info);
    CallAction::Return(0)
}
