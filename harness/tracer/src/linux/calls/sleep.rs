//! System calls that sleep or yield.

use rustix::io::{Errno, Result};

use super::row::Syscall;
use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat};
use crate::system::kernel::proc;
use crate::system::scheduler::thread::{CallAction, Wait};
use crate::system::time::clock::{Clock, ClockKind, MICROSECOND, MILLISECOND};

/// A relative sleep is *short* if it asks for less than this many nanoseconds. Linux cannot time
/// such a sleep accurately, because its default timer slack alone is 50 µs.
const SHORT_SLEEP_LIMIT: u64 = 100 * MICROSECOND;

/// The arguments of a call that sleeps.
struct Sleep {
    clock: ClockKind,
    /// The duration of the sleep in nanoseconds, or its end if `is_absolute`.
    time: u64,
    is_absolute: bool,
}

impl Sleep {
    fn read(call: &Call) -> Result<Sleep> {
        if call.number() == libc::SYS_nanosleep {
            return Ok(Sleep {
                clock: ClockKind::Monotonic,
                time: call.read_time(call.argument(0), TimeFormat::Timespec)?,
                is_absolute: false,
            });
        }

        let clock = ClockKind::of(call.int_argument(0))?;
        check_can_sleep_on(call.int_argument(0), call)?;
        Ok(Sleep {
            clock,
            time: call.read_time(call.argument(2), TimeFormat::Timespec)?,
            is_absolute: call.int_argument(1) & libc::TIMER_ABSTIME != 0,
        })
    }

    fn is_short(&self) -> bool {
        !self.is_absolute && self.clock != ClockKind::Cpu && self.time < SHORT_SLEEP_LIMIT
    }
}

/// Handles `nanosleep` and `clock_nanosleep`.
pub(super) fn nanosleep(tracer: &mut Tracer, call: &Call) -> CallAction {
    let sleep = match Sleep::read(call) {
        Ok(sleep) => sleep,
        Err(error) => return error.into(),
    };

    let clock = &tracer.nodes[call.node].clock;
    let deadline = clock.deadline(sleep.clock, sleep.time, sleep.is_absolute);
    if clock.remaining(deadline) == 0 {
        return sched_yield(tracer, call);
    }
    if !sleep.is_short() {
        return CallAction::Wait(Wait::Time, deadline);
    }

    let duration = match &tracer.threads[call.thread].poller {
        Some(poller) => poller.stretch(sleep.time, clock.now()),
        None => sleep.time,
    };
    let extension = duration - sleep.time;
    CallAction::Wait(Wait::ShortSleep { extension }, clock.after(duration))
}

/// A thread that was created while its node was starting, and has never read or written anything.
///
/// If such a thread takes many short sleeps, it is usually polling memory, as the monitor threads
/// of some language runtimes do after every message. Each sleep costs a ptrace stop, and these
/// threads can cause most stops of a run. Linux allows a sleep to end late, so the tracer lengthens
/// the first few sleeps of a series, and the thread needs fewer of them to pass the same time.
pub(crate) struct Poller {
    /// The node time at which the thread was created.
    created_at: u64,
    /// The number of short sleeps since the thread's last other intercepted call.
    short_sleeps: u32,
}

impl Poller {
    /// Returns the state of a new thread of the node with this `clock`, or `None` if the thread may
    /// have been created for a request.
    pub(crate) fn new(clock: &Clock) -> Option<Poller> {
        (!clock.has_started()).then(|| Poller {
            created_at: clock.now(),
            short_sleeps: 0,
        })
    }

    /// Records what the handler of one of the thread's calls has decided.
    pub(crate) fn observe(&mut self, action: &CallAction) {
        self.short_sleeps = match action {
            CallAction::Wait(Wait::ShortSleep { .. }, _) => self.short_sleeps.saturating_add(1),
            _ => 0,
        };
    }

    /// Returns how many nanoseconds a short sleep lasts, if it asks for `requested` nanoseconds at the
    /// node time `now`.
    ///
    /// Only the first few sleeps of a series grow, because a program may also count its sleeps to
    /// measure time. This adds less than 22 ms to a series of any length.
    fn stretch(&self, requested: u64, now: u64) -> u64 {
        const GROWTH: u64 = 4;
        const MAX_DURATION: u64 = 4 * MILLISECOND;
        const GROWING_SLEEPS: u32 = 8;
        /// The sleeps of a younger thread do not grow, because it may be handling the node's first
        /// request.
        const MIN_AGE: u64 = 100 * MILLISECOND;

        if now >= self.created_at + MIN_AGE && self.short_sleeps < GROWING_SLEEPS {
            (requested * GROWTH.pow(self.short_sleeps)).min(MAX_DURATION)
        } else {
            requested
        }
    }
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

/// Yields to other threads. The tracer's replacement of the vDSO also makes this call, when reads
/// of the clock have advanced it as far as the node may run.
pub(super) fn sched_yield(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.handle_empty_poll(call.node);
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
