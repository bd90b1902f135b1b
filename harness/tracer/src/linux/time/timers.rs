//! The armed timers of a node's processes, and the effects of their expiration.

use std::rc::Rc;

use crate::system::Tracer;
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, SignalInfo, Tid};
use crate::system::time::clock::{Clock, ClockKind, Deadline};
use crate::system::time::timerfd;

/// The identity of a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimerKey {
    /// The [timerfd] with this tag, which processes can share.
    Timerfd(u64),
    /// A timer from `timer_create`.
    Posix { process: Tid, id: i32 },
    /// The timer from `setitimer` or `alarm` that sends `signal`.
    Interval { process: Tid, signal: i32 },
}

/// A timer from `timer_create`, whether or not it is armed.
#[derive(Clone, Copy)]
pub(crate) struct PosixTimer {
    pub(crate) clock: ClockKind,
    /// `None` if the program polls the timer.
    pub(crate) notification: Option<Notification>,
    /// The number of expirations that the latest signal stands for, minus one.
    pub(crate) overruns: i32,
}

/// The signal that a [`PosixTimer`] sends.
#[derive(Clone, Copy)]
pub(crate) struct Notification {
    /// The thread that receives the signal, or `None` for any thread.
    pub(crate) thread: Option<Tid>,
    pub(crate) signal: i32,
    /// The `sigev_value`.
    pub(crate) value: u64,
}

#[derive(Debug)]
pub(crate) struct ArmedTimer {
    pub(crate) key: TimerKey,
    pub(crate) deadline: Deadline,
    /// The period in nanoseconds, or 0 for a one-shot timer.
    pub(crate) interval: u64,
    /// Where to find the timerfd, if this timer is one.
    pub(crate) location: Option<TimerfdLocation>,
}

/// The means by which the tracer reaches an armed timerfd.
#[derive(Clone, Debug)]
pub(crate) struct TimerfdLocation {
    /// The process and the file descriptor at which the timerfd was last seen.
    pub(crate) process: Tid,
    pub(crate) fd: i32,
    /// A duplicate that the tracer keeps if `pidfd_getfd` is denied, because it could not get one
    /// when the timer expires.
    pub(crate) duplicate: Option<Rc<Duplicate>>,
}

#[derive(Debug, Default)]
pub(crate) struct Timers(Vec<ArmedTimer>);

impl Timers {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn get(&self, key: TimerKey) -> Option<&ArmedTimer> {
        self.0.iter().find(|timer| timer.key == key)
    }

    pub(crate) fn arm(&mut self, timer: ArmedTimer) {
        self.disarm(timer.key);
        self.0.push(timer);
    }

    pub(crate) fn disarm(&mut self, key: TimerKey) {
        self.0.retain(|timer| timer.key != key);
    }

    /// Disarms the timers of a process that do not survive `execve`.
    pub(crate) fn observe_exec(&mut self, owner: Tid) {
        self.0.retain(
            |timer| !matches!(timer.key, TimerKey::Posix { process, .. } if process == owner),
        );
    }

    /// Disarms the timers of a process that has exited.
    pub(crate) fn observe_exit(&mut self, owner: Tid) {
        self.0.retain(|timer| match timer.key {
            TimerKey::Timerfd(_) => true,
            TimerKey::Posix { process, .. } | TimerKey::Interval { process, .. } => {
                process != owner
            }
        });
    }

    /// Returns the run time at which the first timer expires if no thread of the node runs.
    pub(crate) fn next_expiration(&self, clock: &Clock, is_spinning: bool) -> Option<u64> {
        self.0
            .iter()
            .filter(|timer| timer.deadline.passes_while_parked(is_spinning))
            .map(|timer| clock.run_time(timer.deadline))
            .min()
    }

    /// Returns the timers that have expired in deadline order, and rearms the periodic ones.
    fn take_expired(&mut self, clock: &Clock) -> Vec<Expiration> {
        let mut expired = Vec::new();
        self.0
            .sort_by_key(|timer| clock.to_monotonic(timer.deadline));
        self.0.retain_mut(|timer| {
            let Some(overdue) = clock.now().checked_sub(clock.to_monotonic(timer.deadline)) else {
                return true;
            };

            let count = 1 + overdue.checked_div(timer.interval).unwrap_or(0);
            expired.push(Expiration {
                key: timer.key,
                location: timer.location.clone(),
                count,
            });
            let elapsed = count.saturating_mul(timer.interval);
            timer.deadline.time = timer.deadline.time.saturating_add(elapsed);
            timer.interval != 0
        });
        expired
    }
}

/// A timer that has expired `count` times since it was last looked at.
struct Expiration {
    key: TimerKey,
    location: Option<TimerfdLocation>,
    count: u64,
}

impl Tracer {
    /// Notifies the owners of the timers of a node that have expired.
    pub(crate) fn expire_timers(&mut self, node: usize) {
        let host = &mut self.nodes[node];
        for expiration in host.timers.take_expired(&host.clock) {
            match expiration.key {
                TimerKey::Timerfd(tag) => {
                    let location = expiration.location.expect("a timerfd has a location");
                    match self.find_timerfd(node, tag, &location) {
                        Some(timer) => timerfd::expire(&timer, tag, expiration.count),
                        None => self.nodes[node].timers.disarm(expiration.key),
                    }
                }
                TimerKey::Posix { process, id } => {
                    self.notify_of_posix_timer(process, id, expiration.count);
                    self.nodes[node].signal_pending = true;
                }
                TimerKey::Interval { process, signal } => self.signal(node, process, signal),
            }
        }
    }

    /// Returns a duplicate of a timerfd, unless the node has closed the timerfd.
    fn find_timerfd(
        &self,
        node: usize,
        tag: u64,
        location: &TimerfdLocation,
    ) -> Option<Rc<Duplicate>> {
        let others = self
            .threads
            .of_node(node)
            .filter(|thread| thread.is_leader())
            .flat_map(|leader| {
                proc::anonymous_fds(leader.tid, "timerfd").map(|fd| (leader.tid, fd))
            });
        let mut candidates = std::iter::once((location.process, location.fd)).chain(others);

        if let Some(duplicate) = &location.duplicate {
            let is_open = candidates.any(|(process, fd)| timerfd::tag_at(process, fd) == Some(tag));
            return is_open.then(|| Rc::clone(duplicate));
        }
        candidates
            .filter_map(|(process, fd)| Duplicate::of(&self.processes.get(&process)?.pidfd, fd))
            .find(|timer| timerfd::tag(timer) == Ok(Some(tag)))
            .map(Rc::new)
    }

    /// Closes the tracer's duplicates of the readable timerfds that a node has closed. An epoll instance
    /// would otherwise keep reporting them.
    pub(crate) fn release_closed_timerfds(&mut self, node: usize) {
        let mut closed = Vec::new();
        for timer in &self.nodes[node].timers.0 {
            if let (TimerKey::Timerfd(tag), Some(location)) = (timer.key, &timer.location)
                && let Some(duplicate) = &location.duplicate
                && timerfd::is_readable(duplicate)
                && self.find_timerfd(node, tag, location).is_none()
            {
                closed.push(timer.key);
            }
        }
        for key in closed {
            self.nodes[node].timers.disarm(key);
        }
    }

    /// Sends the signal of a timer that has expired `count` times. While its previous signal is
    /// pending, the expirations only count as overruns.
    fn notify_of_posix_timer(&mut self, process: Tid, id: i32, count: u64) {
        let timers = &mut self.process_mut(process).timers;
        let timer = timers.get_mut(&id).expect("an armed timer exists");
        let Some(notification) = timer.notification else {
            return;
        };

        let count = i32::try_from(count).unwrap_or(i32::MAX);
        let is_pending = sys::queued_signals(notification.thread.unwrap_or(process))
            .any(|info| info.code == libc::SI_TIMER && info.timer == id);
        if is_pending {
            timer.overruns = timer.overruns.saturating_add(count);
            return;
        }

        timer.overruns = count - 1;
        let info = SignalInfo {
            signal: notification.signal,
            code: libc::SI_TIMER,
            timer: id,
            overruns: timer.overruns,
            value: notification.value,
            ..SignalInfo::default()
        };
        sys::queue_signal(process, notification.thread, &info);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expires_in_order_and_keeps_period() {
        let mut clock = Clock::new(0, 2_000_000_000_000_000_000);
        let mut timers = Timers::default();
        for (tag, delay, interval) in [(1, 50, 20), (2, 40, 0), (3, 45, 0), (3, 95, 0)] {
            timers.arm(ArmedTimer {
                key: TimerKey::Timerfd(tag),
                deadline: clock.after(delay),
                interval,
                location: None,
            });
        }

        clock.advance(75);
        let expired: Vec<_> = timers
            .take_expired(&clock)
            .iter()
            .map(|expiration| (expiration.key, expiration.count))
            .collect();
        assert_eq!(
            expired,
            [(TimerKey::Timerfd(2), 1), (TimerKey::Timerfd(1), 2)]
        );
        assert_eq!(timers.next_expiration(&clock, false), Some(90));
    }
}
