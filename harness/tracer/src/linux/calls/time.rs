//! System calls that read clocks and resource usage. All results are derived from virtual time.

use std::mem::offset_of;

use libc::timex;
use rustix::io::{Errno, Result};

use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat};
use crate::system::machine::{self, CLOCK_TICK};
use crate::system::scheduler::thread::CallAction;
use crate::system::time::clock::{ClockKind, SECOND};

/// The size of the kernel's `struct rusage`. Some C libraries pad theirs.
pub(super) const RUSAGE_SIZE: usize = 144;

/// Reads a clock for a system call. As with a poll that finds nothing, the virtual time that the
/// call takes grows if it is repeated, because a node that does nothing but read the clock is
/// waiting for time to pass.
fn read_clock(tracer: &mut Tracer, call: &Call, kind: ClockKind) -> u64 {
    let host = &mut tracer.nodes[call.node];
    host.charge_polling_call();
    host.clock.read_kind(kind)
}

pub(super) fn clock_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let result = ClockKind::of(call.int_argument(0)).and_then(|kind| {
        let time = read_clock(tracer, call, kind);
        call.try_write(call.argument(1), &TimeFormat::Timespec.encode(time))
    });
    result.map(|()| 0).into()
}

pub(super) fn clock_getres(_: &mut Tracer, call: &Call) -> CallAction {
    if let Err(error) = ClockKind::of(call.int_argument(0)) {
        return error.into();
    }
    call.write(call.argument(1), &TimeFormat::Timespec.encode(1));
    CallAction::Return(0)
}

pub(super) fn gettimeofday(tracer: &mut Tracer, call: &Call) -> CallAction {
    let time = read_clock(tracer, call, ClockKind::Wall);
    call.write(call.argument(0), &TimeFormat::Timeval.encode(time));
    CallAction::Return(0)
}

pub(super) fn time(tracer: &mut Tracer, call: &Call) -> CallAction {
    let seconds = read_clock(tracer, call, ClockKind::Wall) / SECOND;
    call.write(call.argument(0), &seconds.to_le_bytes());
    CallAction::Return(seconds.cast_signed())
}

pub(super) fn adjtimex(tracer: &mut Tracer, call: &Call) -> CallAction {
    read_clock_state(tracer, call, call.argument(0)).into()
}

pub(super) fn clock_adjtime(tracer: &mut Tracer, call: &Call) -> CallAction {
    if call.int_argument(0) != libc::CLOCK_REALTIME {
        return CallAction::fail(libc::EOPNOTSUPP);
    }
    read_clock_state(tracer, call, call.argument(1)).into()
}

/// Fills the `struct timex` at `address` with the state of a clock that NTP keeps synchronized. A
/// request to adjust the clock fails, as it does without `CAP_SYS_TIME`.
fn read_clock_state(tracer: &mut Tracer, call: &Call, address: u64) -> Result<i64> {
    /// The error bounds in microseconds. They ignore any injected skew, because a real clock does
    /// not know its true error either.
    const MAX_ERROR: u64 = 1_000;
    const ESTIMATED_ERROR: u64 = 100;
    /// The kernel's constant maximum frequency error: 500 ppm, with a 16-bit fraction.
    const TOLERANCE: u64 = 500 << 16;

    let modes = call.read_u32(address).ok_or(Errno::FAULT)?;
    if modes != 0 && modes != libc::ADJ_OFFSET_SS_READ {
        return Err(Errno::PERM);
    }

    let mut state = [0; size_of::<timex>()];
    for (offset, value) in [
        (offset_of!(timex, modes), modes.into()),
        (offset_of!(timex, maxerror), MAX_ERROR),
        (offset_of!(timex, esterror), ESTIMATED_ERROR),
        (offset_of!(timex, status), libc::STA_PLL as u64),
        (offset_of!(timex, constant), 2),
        (offset_of!(timex, precision), 1),
        (offset_of!(timex, tolerance), TOLERANCE),
        (offset_of!(timex, tick), CLOCK_TICK / 1_000),
    ] {
        set_field(&mut state, offset, value);
    }
    let time = TimeFormat::Timeval.encode(tracer.nodes[call.node].clock.read_wall());
    state[offset_of!(timex, time)..][..TimeFormat::SIZE].copy_from_slice(&time);

    call.try_write(address, &state)?;
    Ok(libc::TIME_OK.into())
}

pub(super) fn times(tracer: &mut Tracer, call: &Call) -> CallAction {
    let user_ticks = read_clock(tracer, call, ClockKind::Cpu) / CLOCK_TICK;
    let now = tracer.nodes[call.node].clock.now();

    let mut usage = [0; size_of::<libc::tms>()];
    set_field(&mut usage, offset_of!(libc::tms, tms_utime), user_ticks);
    call.write(call.argument(0), &usage);
    CallAction::Return((now / CLOCK_TICK).cast_signed())
}

pub(super) fn getrusage(tracer: &mut Tracer, call: &Call) -> CallAction {
    const MAX_RESIDENT_KIB: u64 = 20_000;

    let user_time = match call.int_argument(0) {
        libc::RUSAGE_SELF | libc::RUSAGE_THREAD => read_clock(tracer, call, ClockKind::Cpu),
        libc::RUSAGE_CHILDREN => 0,
        _ => return CallAction::fail(libc::EINVAL),
    };

    let mut usage = [0; RUSAGE_SIZE];
    usage[..TimeFormat::SIZE].copy_from_slice(&TimeFormat::Timeval.encode(user_time));
    set_field(
        &mut usage,
        offset_of!(libc::rusage, ru_maxrss),
        MAX_RESIDENT_KIB,
    );
    call.write(call.argument(1), &usage);
    CallAction::Return(0)
}

/// Reports the same values on every host, because runtimes size their heaps from them.
pub(super) fn sysinfo(tracer: &mut Tracer, call: &Call) -> CallAction {
    /// The size of the kernel's `struct sysinfo`. Some C libraries pad theirs.
    const SIZE: usize = 112;
    const PROCESS_COUNT: u64 = 100;

    let uptime = tracer.nodes[call.node].clock.read() / SECOND;

    let mut info = [0; SIZE];
    for (offset, value) in [
        (offset_of!(libc::sysinfo, uptime), uptime),
        (offset_of!(libc::sysinfo, totalram), machine::TOTAL_MEMORY),
        (offset_of!(libc::sysinfo, freeram), machine::FREE_MEMORY),
        (offset_of!(libc::sysinfo, procs), PROCESS_COUNT),
        (offset_of!(libc::sysinfo, mem_unit), 1),
    ] {
        set_field(&mut info, offset, value);
    }
    call.write(call.argument(0), &info);
    CallAction::Return(0)
}

/// Sets a field of a C struct. The field and any padding after it must take up 8 bytes.
fn set_field(bytes: &mut [u8], offset: usize, value: u64) {
    bytes[offset..offset + 8].copy_from_slice(&value.to_le_bytes());
}
