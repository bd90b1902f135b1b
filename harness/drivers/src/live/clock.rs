//! The clock of a run. It stands still while the harness does: what nodes do, or cannot
//! do, unwatched is not held against them.
//!
//! ```text
//!   real time   ─── 3.2 s ┤ stopped, suspended, frozen ├ 9.8 s, reads what waits ├──►
//!   the run's   ─── 3.2 s ┤ · · · · · · · · · · · · · · · · · · · · · · · · · · · ├ 3.2 s ──►
//! ```
//!
//! So no wait runs out before the replies that came meanwhile are read, and nodes that
//! were frozen as well have as much time to answer as they had left.

use std::time::Duration;

use swelkie_protocol::Time;

use super::driver::CHUNK;
use super::process::LARGE_PIPE;
use crate::platform;

/// The driver reads the clock far more often, at least every 200 ms, unless it is kept from it.
const LONGEST: Duration = Duration::from_millis(500);
/// After so many looks at the nodes a pipe that was full is read, whatever comes in meanwhile.
const LOOKS: usize = LARGE_PIPE / CHUNK + 1;

/// See the module's page.
pub(super) struct WallClock {
    /// The real time at which the run's was zero, later by what does not count.
    zero: Duration,
    now: Time,
    /// For how many more looks it stands still.
    catching_up: usize,
    absence: Option<Duration>,
}

impl WallClock {
    /// A clock that stands at zero now.
    pub(super) fn start() -> WallClock {
        WallClock::start_at(platform::uptime())
    }

    fn start_at(real: Duration) -> WallClock {
        WallClock {
            zero: real,
            now: Time::ZERO,
            catching_up: 0,
            absence: None,
        }
    }

    /// The run's time.
    pub(super) fn now(&mut self) -> Time {
        self.at(platform::uptime())
    }

    fn at(&mut self, real: Duration) -> Time {
        let now = Time::ZERO + real.saturating_sub(self.zero);
        let gap = now - self.now;
        if gap > LONGEST {
            *self.absence.get_or_insert_default() += gap;
            self.catching_up = LOOKS;
        }
        if self.catching_up > 0 {
            self.zero += gap;
        } else {
            self.now = now;
        }
        self.now
    }

    /// The driver has waited for the nodes: whether one of them had something.
    pub(super) fn looked(&mut self, found: bool) {
        self.catching_up = match found {
            true => self.catching_up.saturating_sub(1),
            false => 0,
        };
    }

    /// How long the harness was away, once.
    pub(super) fn take_absence(&mut self) -> Option<Duration> {
        self.absence.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn it_stands_still_while_nobody_looks_and_until_all_that_waited_is_read() {
        let boot = ms(1_000_000);
        let mut clock = WallClock::start_at(boot);
        let at = |clock: &mut WallClock, millis| clock.at(boot + ms(millis)) - Time::ZERO;
        assert_eq!(at(&mut clock, 400), ms(400));
        clock.looked(false);
        assert_eq!(at(&mut clock, 7000), ms(400));
        assert_eq!(clock.take_absence(), Some(ms(6600)));
        clock.looked(true);
        assert_eq!(at(&mut clock, 7050), ms(400), "more may wait");
        clock.looked(false);
        assert_eq!(at(&mut clock, 7060), ms(410));
        assert_eq!(clock.take_absence(), None);
    }

    #[test]
    fn nodes_that_never_stop_writing_do_not_stop_it_for_ever() {
        let mut clock = WallClock::start_at(ms(0));
        clock.at(ms(1000));
        for look in 0..LOOKS as u64 {
            assert_eq!(clock.at(ms(1000 + look)), Time::ZERO);
            clock.looked(true);
        }
        assert!(clock.at(ms(2000 - 600)) > Time::ZERO);
    }
}
