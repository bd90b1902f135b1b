//! System calls that read clocks and resource usage. All results are derived from virtual time.

use super::*;
use crate::system::machine::CLOCK_TICK;

pub(super) fn clock_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let now = tracer.nodes[call.node].clock.read();
    let time = match call.int_argument(0) {
        clock if is_wall_clock(clock) => now + tracer.nodes[call.node].clock.wall_offset,
        CLOCK_MONOTONIC
        | CLOCK_MONOTONIC_RAW
        | CLOCK_MONOTONIC_COARSE
        | CLOCK_BOOTTIME
        | CLOCK_BOOTTIME_ALARM => now,
        // A CPU-time clock of a process or thread.
        _ => now - Clock::START,
    };
    call.write(call.argument(1), &encode_time(time, 1));
    CallAction::Return(0)
}

pub(super) fn clock_getres(_: &mut Tracer, call: &Call) -> CallAction {
    call.write(call.argument(1), &encode_time(1, 1));
    CallAction::Return(0)
}

pub(super) fn gettimeofday(tracer: &mut Tracer, call: &Call) -> CallAction {
    let clock = &mut tracer.nodes[call.node].clock;
    let time = clock.read() + clock.wall_offset;
    call.write(call.argument(0), &encode_time(time, 1_000));
    CallAction::Return(0)
}

pub(super) fn time(tracer: &mut Tracer, call: &Call) -> CallAction {
    let clock = &mut tracer.nodes[call.node].clock;
    let seconds = (clock.read() + clock.wall_offset) / SECOND;
    call.write(call.argument(0), &seconds.to_le_bytes());
    CallAction::Return(seconds.cast_signed())
}

pub(super) fn times(tracer: &mut Tracer, call: &Call) -> CallAction {
    let now = tracer.nodes[call.node].clock.read();
    let mut usage = [0; 32];
    usage[..8].copy_from_slice(&((now - Clock::START) / CLOCK_TICK).to_le_bytes());
    call.write(call.argument(0), &usage);
    CallAction::Return((now / CLOCK_TICK).cast_signed())
}

pub(super) fn getrusage(tracer: &mut Tracer, call: &Call) -> CallAction {
    const RU_MAXRSS: std::ops::Range<usize> = 32..40;
    let now = tracer.nodes[call.node].clock.read();
    let mut usage = [0; 144];
    usage[..16].copy_from_slice(&encode_time(now - Clock::START, 1_000));
    usage[RU_MAXRSS].copy_from_slice(&20_000_u64.to_le_bytes());
    call.write(call.argument(1), &usage);
    CallAction::Return(0)
}

/// Reports the same values on every host, because runtimes size their heaps from them.
pub(super) fn sysinfo(tracer: &mut Tracer, call: &Call) -> CallAction {
    let now = tracer.nodes[call.node].clock.read();
    let mut info = [0; 112];
    let mut set =
        |offset: usize, value: u64| info[offset..offset + 8].copy_from_slice(&value.to_le_bytes());
    set(0, now / SECOND);
    set(32, machine::TOTAL_MEMORY);
    set(40, machine::FREE_MEMORY);
    set(80, 100); // procs
    set(104, 1); // mem_unit
    call.write(call.argument(0), &info);
    CallAction::Return(0)
}
