//! The armed timers of a node's processes.

use std::os::fd::OwnedFd;

use crate::system::clock::{Clock, Deadline};
use crate::system::sys::Tid;

/// The effect of a timer's expiration.
pub(crate) enum TimerAction {
    /// Makes a timerfd readable.
    Timerfd(OwnedFd),
    Signal(Notification),
    /// Has no effect. The program polls the timer.
    Nothing,
}

/// A signal for a timer's process.
#[derive(Clone, Copy)]
pub(crate) struct Notification {
    /// The thread that receives the signal, or `None` for any thread.
    pub(crate) thread: Option<Tid>,
    pub(crate) signal: i32,
}

impl Notification {
    pub(crate) fn to_process(signal: i32) -> Notification {
        Notification {
            thread: None,
            signal,
        }
    }
}

/// The arguments of `timer_create`, which apply whenever the timer is armed.
#[derive(Clone, Copy)]
pub(crate) struct PosixTimer {
    pub(crate) clock: libc::clockid_t,
    pub(crate) notification: Option<Notification>,
}

/// The identity of a timer: its process, and its id within that process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimerKey {
    pub(crate) process: i32,
    pub(crate) id: TimerId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimerId {
    /// A timerfd, identified by its file descriptor.
    Timerfd(i32),
    /// A timer from `timer_create`, identified by its timer id.
    Posix(i32),
    /// A timer from `setitimer` or `alarm`, identified by its `ITIMER_*` type.
    Interval(i32),
}

/// An armed timer. `A` is the action to perform when it expires.
#[derive(Debug)]
pub(crate) struct KernelTimer<A> {
    key: TimerKey,
    pub(crate) deadline: Deadline,
    /// The period in nanoseconds, or 0 for a one-shot timer.
    pub(crate) interval: u64,
    pub(crate) action: A,
}

#[derive(Debug)]
pub(crate) struct Timers<A>(Vec<KernelTimer<A>>);

impl<A> Timers<A> {
    pub(crate) fn new() -> Timers<A> {
        Timers(Vec::new())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn get(&self, key: TimerKey) -> Option<&KernelTimer<A>> {
        self.0.iter().find(|timer| timer.key == key)
    }

    pub(crate) fn arm(&mut self, key: TimerKey, deadline: Deadline, interval: u64, action: A) {
        self.disarm(key);
        self.0.push(KernelTimer {
            key,
            deadline,
            interval,
            action,
        });
    }

    pub(crate) fn disarm(&mut self, key: TimerKey) {
        self.0.retain(|timer| timer.key != key);
    }

    /// Disarms all timers of a process, after it has exited or called `execve`.
    pub(crate) fn disarm_process(&mut self, process: i32) {
        self.0.retain(|timer| timer.key.process != process);
    }

    /// Returns the run time at which the first timer expires.
    pub(crate) fn next_expiration(&self, clock: &Clock) -> Option<u64> {
        self.0
            .iter()
            .map(|timer| clock.run_time(timer.deadline))
            .min()
    }

    /// Fires the expired timers in deadline order. Each fires once, even if it missed several
    /// periods.
    pub(crate) fn expire(&mut self, clock: &Clock, mut fire: impl FnMut(TimerKey, &A)) {
        self.0
            .sort_by_key(|timer| clock.to_monotonic(timer.deadline));
        self.0.retain_mut(|timer| {
            let Some(overdue) = clock.now().checked_sub(clock.to_monotonic(timer.deadline)) else {
                return true;
            };
            fire(timer.key, &timer.action);

            let Some(missed_periods) = overdue.checked_div(timer.interval) else {
                // A one-shot timer.
                return false;
            };
            timer.deadline.time += (missed_periods + 1) * timer.interval;
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expires_in_order_and_keeps_period() {
        let key = |id| TimerKey {
            process: 1,
            id: TimerId::Posix(id),
        };
        let mut clock = Clock::new(2_000_000_000_000_000_000);
        let mut timers = Timers::new();
        timers.arm(key(1), clock.after(50), 20, "periodic");
        timers.arm(key(2), clock.after(40), 0, "once");
        timers.arm(key(3), clock.after(45), 0, "replaced");
        timers.arm(key(3), clock.after(90), 0, "later");
        clock.catch_up(75, true);
        let mut fired = Vec::new();
        timers.expire(&clock, |_, action| fired.push(*action));
        assert_eq!(fired, ["once", "periodic"]);
        assert_eq!(timers.next_expiration(&clock), Some(90));
        assert_eq!(clock.run_time(timers.get(key(1)).unwrap().deadline), 90);
    }
}
