//! Emulation of timerfds, POSIX timers and interval timers.

use std::rc::Rc;

use rustix::io::{Errno, Result};

use crate::Halt;
use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat, field};
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::{courier, proc};
use crate::system::node::VirtualHost;
use crate::system::scheduler::thread::{CallAction, Continuation};
use crate::system::time::clock::{ClockKind, SECOND};
use crate::system::time::timerfd;
use crate::system::time::timers::{
    ArmedTimer, Notification, PosixTimer, TimerKey, TimerfdLocation,
};

/// An `itimerspec` or `itimerval`, in nanoseconds.
#[derive(Clone, Copy, Default)]
struct Setting {
    /// The period, or 0 for a one-shot timer.
    interval: u64,
    /// The first expiration, or 0 for a disarmed timer.
    value: u64,
}

impl Setting {
    fn read(call: &Call, address: u64, format: TimeFormat) -> Result<Setting> {
        Ok(Setting {
            interval: call.read_time(address, format)?,
            value: call.read_time(address + TimeFormat::SIZE as u64, format)?,
        })
    }

    fn write(self, call: &Call, address: u64, format: TimeFormat) {
        // Round up to the resolution of the format, because 0 would mean that the timer is
        // disarmed.
        let value = match self.value {
            0 => 0,
            value => value.max(format.resolution()),
        };
        let bytes = [format.encode(self.interval), format.encode(value)];
        call.write(address, bytes.as_flattened());
    }
}

/// A timer that a call names.
struct Timer {
    key: TimerKey,
    clock: ClockKind,
    location: Option<TimerfdLocation>,
}

impl Timer {
    /// Returns the interval timer of type `which`, an `ITIMER_*` constant.
    fn interval(call: &Call, which: i32) -> Result<Timer> {
        let (signal, clock) = match which {
            libc::ITIMER_REAL => (libc::SIGALRM, ClockKind::Monotonic),
            libc::ITIMER_VIRTUAL => (libc::SIGVTALRM, ClockKind::Cpu),
            libc::ITIMER_PROF => (libc::SIGPROF, ClockKind::Cpu),
            _ => return Err(Errno::INVAL),
        };
        let process = call.process;
        Ok(Timer {
            key: TimerKey::Interval { process, signal },
            clock,
            location: None,
        })
    }

    /// Returns the POSIX timer whose id is the first argument.
    fn posix(tracer: &Tracer, call: &Call) -> Result<Timer> {
        Ok(Timer {
            key: posix_key(call),
            clock: posix_timer(tracer, call)?.clock,
            location: None,
        })
    }

    /// Replaces the setting of the timer, and returns the previous one.
    fn set(&self, node: &mut VirtualHost, setting: Setting, is_absolute: bool) -> Setting {
        let previous = current_setting(node, self.key);
        if setting.value == 0 {
            node.timers.disarm(self.key);
        } else {
            node.timers.arm(ArmedTimer {
                key: self.key,
                deadline: node.clock.deadline(self.clock, setting.value, is_absolute),
                interval: setting.interval,
                location: self.location.clone(),
            });
        }
        previous
    }
}

/// Returns the interval and the remaining time of a timer.
fn current_setting(node: &VirtualHost, key: TimerKey) -> Setting {
    node.timers
        .get(key)
        .map_or_else(Setting::default, |timer| Setting {
            interval: timer.interval,
            value: node.clock.remaining(timer.deadline).max(1),
        })
}

/// Writes the setting of a timer to the second argument.
fn get_setting(tracer: &Tracer, call: &Call, key: TimerKey, format: TimeFormat) -> i64 {
    current_setting(&tracer.nodes[call.node], key).write(call, call.argument(1), format);
    0
}

/// Applies the arguments that `timer_settime` and `timerfd_settime` share.
fn set_time(tracer: &mut Tracer, call: &Call, timer: &Timer) -> Result<i64> {
    let setting = Setting::read(call, call.argument(2), TimeFormat::Timespec)?;
    let is_absolute = call.int_argument(1) & libc::TIMER_ABSTIME != 0;
    let previous = timer.set(&mut tracer.nodes[call.node], setting, is_absolute);
    previous.write(call, call.argument(3), TimeFormat::Timespec);
    Ok(0)
}

/// Arms a virtual timer in place of the kernel's [timerfd].
pub(super) fn timerfd_settime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(0);
    let file = match Duplicate::of(&call.pidfd, fd) {
        Some(file) => Rc::new(file),
        // The descriptor is not open, so let the kernel fail the call.
        None if !tracer.pidfd_getfd_denied => return CallAction::Native,
        None if proc::is_other_than(call.tid, fd, "timerfd") => return CallAction::Native,
        None => match courier::fetch(call, fd) {
            Ok(file) => Rc::new(file),
            Err(Errno::BADF) => return CallAction::Native,
            Err(error) => {
                let errno = error.raw_os_error();
                return tracer.halt_in_call(call, Halt::TimerfdSetupFailed { errno });
            }
        },
    };
    let tag = match timerfd::tag(&file) {
        Ok(tag) => tag.unwrap_or_else(|| tracer.new_id()),
        Err(error) => return error.into(),
    };

    // Looking up the timer's clock is slow, so do it only for an absolute time. A relative time is
    // the same on every clock.
    let is_absolute = call.int_argument(1) & libc::TFD_TIMER_ABSTIME != 0;
    let is_wall =
        is_absolute && ClockKind::of(proc::timerfd_clock(call.process, fd)) == Ok(ClockKind::Wall);
    let timer = Timer {
        key: TimerKey::Timerfd(tag),
        clock: if is_wall {
            ClockKind::Wall
        } else {
            ClockKind::Monotonic
        },
        location: Some(TimerfdLocation {
            process: call.process,
            fd,
            duplicate: tracer.pidfd_getfd_denied.then(|| Rc::clone(&file)),
        }),
    };

    let result = set_time(tracer, call, &timer);
    if result.is_ok() {
        timerfd::reset(&file, tag);
    }
    result.into()
}

pub(super) fn timerfd_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(0);
    let tag = match Duplicate::of(&call.pidfd, fd) {
        Some(file) => timerfd::tag(&file).ok().flatten(),
        None => timerfd::tag_at(call.tid, fd),
    };
    let Some(tag) = tag else {
        return CallAction::Native;
    };
    let key = TimerKey::Timerfd(tag);
    CallAction::Return(get_setting(tracer, call, key, TimeFormat::Timespec))
}

/// Lets the kernel create the timer. The kernel's timer is never armed.
pub(super) fn timer_create(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::RegisterTimer)
}

/// Records the settings of a timer that `timer_create` has created.
pub(crate) fn register_timer(tracer: &mut Tracer, call: &Call) {
    let (Some(id), Ok(clock)) = (
        call.read_u32(call.argument(2)),
        ClockKind::of(call.int_argument(0)),
    ) else {
        return;
    };
    let timer = PosixTimer {
        clock,
        notification: read_notification(tracer, call, id),
        overruns: 0,
    };
    let process = tracer.process_mut(call.process);
    process.timers.insert(id.cast_signed(), timer);
}

/// Reads the `struct sigevent` of the new timer `id`. Returns `None` if it asks for no notification.
fn read_notification(tracer: &Tracer, call: &Call, id: u32) -> Option<Notification> {
    // The offsets of the 32-bit fields that follow `sigev_value`.
    const SIGNAL: usize = 8;
    const METHOD: usize = 12;
    const THREAD_ID: usize = 16;

    let Some(event) = call.read::<{ THREAD_ID + 4 }>(call.argument(1)) else {
        // The pointer is null, which selects the defaults.
        return Some(Notification {
            thread: None,
            signal: libc::SIGALRM,
            value: id.into(),
        });
    };

    let thread = match i32::from_le_bytes(field(&event, METHOD)) {
        libc::SIGEV_NONE => return None,
        libc::SIGEV_THREAD_ID => {
            // The TID is relative to the tracee's PID namespace.
            let target = i32::from_le_bytes(field(&event, THREAD_ID));
            tracer
                .threads
                .values()
                .filter(|thread| thread.process == call.process)
                .map(|thread| thread.tid)
                .find(|&tid| proc::namespace_tid(tid) == target)
        }
        _ => None,
    };
    Some(Notification {
        thread,
        signal: i32::from_le_bytes(field(&event, SIGNAL)),
        value: u64::from_le_bytes(field(&event, 0)),
    })
}

fn posix_key(call: &Call) -> TimerKey {
    TimerKey::Posix {
        process: call.process,
        id: call.int_argument(0),
    }
}

fn posix_timer(tracer: &Tracer, call: &Call) -> Result<PosixTimer> {
    let timers = &tracer.processes[&call.process].timers;
    timers
        .get(&call.int_argument(0))
        .copied()
        .ok_or(Errno::INVAL)
}

pub(super) fn timer_settime(tracer: &mut Tracer, call: &Call) -> CallAction {
    Timer::posix(tracer, call)
        .and_then(|timer| set_time(tracer, call, &timer))
        .into()
}

pub(super) fn timer_gettime(tracer: &mut Tracer, call: &Call) -> CallAction {
    Timer::posix(tracer, call)
        .map(|timer| get_setting(tracer, call, timer.key, TimeFormat::Timespec))
        .into()
}

pub(super) fn timer_getoverrun(tracer: &mut Tracer, call: &Call) -> CallAction {
    posix_timer(tracer, call)
        .map(|timer| i64::from(timer.overruns))
        .into()
}

pub(super) fn timer_delete(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.nodes[call.node].timers.disarm(posix_key(call));
    let process = tracer.process_mut(call.process);
    process.timers.remove(&call.int_argument(0));
    CallAction::Native
}

pub(super) fn setitimer(tracer: &mut Tracer, call: &Call) -> CallAction {
    let setting = match call.pointer_argument(1) {
        Some(address) => Setting::read(call, address, TimeFormat::Timeval),
        None => Ok(Setting::default()),
    };
    match (Timer::interval(call, call.int_argument(0)), setting) {
        (Ok(timer), Ok(setting)) => {
            let previous = timer.set(&mut tracer.nodes[call.node], setting, false);
            previous.write(call, call.argument(2), TimeFormat::Timeval);
            CallAction::Return(0)
        }
        (Err(error), _) | (_, Err(error)) => error.into(),
    }
}

pub(super) fn getitimer(tracer: &mut Tracer, call: &Call) -> CallAction {
    Timer::interval(call, call.int_argument(0))
        .map(|timer| get_setting(tracer, call, timer.key, TimeFormat::Timeval))
        .into()
}

pub(super) fn alarm(tracer: &mut Tracer, call: &Call) -> CallAction {
    let setting = Setting {
        interval: 0,
        value: u64::from(call.argument(0) as u32) * SECOND,
    };
    let timer = Timer::interval(call, libc::ITIMER_REAL).expect("the type is valid");
    let remaining = timer
        .set(&mut tracer.nodes[call.node], setting, false)
        .value;

    // Linux rounds to the nearest second, but not down to zero.
    let seconds = ((remaining + SECOND / 2) / SECOND).max(u64::from(remaining > 0));
    CallAction::Return(seconds.cast_signed())
}
