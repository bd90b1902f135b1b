//! The timers of a node's processes.

use crate::system::clock::{Clock, Moment};

/// Which timer: a process's number and, within it, its kind and number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Name {
    pub(crate) process: i32,
    pub(crate) id: Id,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Id {
    /// `timerfd_create`: a descriptor.
    Descriptor(i32),
    /// `timer_create`.
    Posix(i32),
    /// `setitimer` and `alarm`.
    Interval(i32),
}

/// A timer that runs. `A` is what happens when it ends.
#[derive(Debug)]
pub(crate) struct KernelTimer<A> {
    name: Name,
    pub(crate) until: Moment,
    /// It begins anew each time it ends; 0: it does not.
    pub(crate) interval: u64,
    pub(crate) action: A,
}

#[derive(Debug)]
pub(crate) struct Timers<A>(Vec<KernelTimer<A>>);

impl<A> Timers<A> {
    pub(crate) fn new() -> Timers<A> {
        Timers(Vec::new())
    }

    pub(crate) fn get(&self, name: Name) -> Option<&KernelTimer<A>> {
        self.0.iter().find(|timer| timer.name == name)
    }

    pub(crate) fn set(&mut self, name: Name, until: Moment, interval: u64, action: A) {
        self.stop(name);
        self.0.push(KernelTimer {
            name,
            until,
            interval,
            action,
        });
    }

    pub(crate) fn stop(&mut self, name: Name) {
        self.0.retain(|timer| timer.name != name);
    }

    /// A process has ended or runs another program.
    pub(crate) fn forget(&mut self, process: i32) {
        self.0.retain(|timer| timer.name.process != process);
    }

    pub(crate) fn next(&self, clock: &Clock) -> Option<u64> {
        self.0.iter().map(|timer| clock.run_time(timer.until)).min()
    }

    /// Does what is due, in order of time, once for each timer however late it is.
    pub(crate) fn expire(&mut self, clock: &Clock, mut act: impl FnMut(Name, &A)) {
        self.0.sort_by_key(|timer| clock.steady(timer.until));
        self.0.retain_mut(|timer| {
            let Some(late) = clock.now().checked_sub(clock.steady(timer.until)) else {
                return true;
            };
            act(timer.name, &timer.action);
            let periods = late.checked_div(timer.interval);
            timer.until.time += periods.map_or(0, |missed| (missed + 1) * timer.interval);
            timer.interval > 0
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_end_in_order_and_periodic_ones_keep_their_beat() {
        let name = |id| Name {
            process: 1,
            id: Id::Posix(id),
        };
        let mut clock = Clock::new();
        let mut timers = Timers::new();
        timers.set(name(1), clock.after(50), 20, "periodic");
        timers.set(name(2), clock.after(40), 0, "once");
        timers.set(name(3), clock.after(45), 0, "replaced");
        timers.set(name(3), clock.after(90), 0, "later");
        clock.reach(75, true);
        let mut ended = Vec::new();
        timers.expire(&clock, |_, action| ended.push(*action));
        assert_eq!(ended, ["once", "periodic"]);
        assert_eq!(timers.next(&clock), Some(90));
        assert_eq!(clock.run_time(timers.get(name(1)).unwrap().until), 90);
    }
}
