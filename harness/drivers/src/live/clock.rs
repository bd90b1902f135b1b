//! The clock of a live run. It pauses while the harness is not running, so that nodes are not
//! blamed for time during which they were not observed.
//!
//! ```text
//!   real time   ─── 3.2 s ┤ stopped, suspended, frozen ├ 9.8 s, drains the pipes ├──►
//!   run time    ─── 3.2 s ┤ · · · · · · · · · · · · · · · · · · · · · · · · · · ·├ 3.2 s ──►
//! ```
//!
//! As a result, no timeout expires before the replies that arrived during the stall have been read.
//! Nodes that were frozen together with the harness keep the time they had left to reply.

use std::time::Duration;

use swelkie_protocol::Time;

use crate::platform;

/// A longer gap between two clock reads counts as a stall. The driver normally reads the clock at
/// least every 200 ms.
const STALL_THRESHOLD: Duration = Duration::from_millis(500);
/// The number of turns of the runtime for which the clock stays paused after a stall. In a *turn*,
/// the runtime polls for I/O and runs all ready tasks. One turn finds up to 1,024 readable pipes,
/// and the next one empties them.
const CATCH_UP_TURNS: usize = 16;

/// A real-time clock that excludes stalls. See the [module documentation](self).
pub(super) struct WallClock {
    /// The system uptime at the start of the run, plus the duration of all stalls.
    origin: Duration,
    now: Time,
    /// The number of turns for which the clock remains paused.
    catch_up_turns: usize,
    stall: Option<Duration>,
}

impl WallClock {
    /// Starts a clock at time zero.
    pub(super) fn start() -> WallClock {
        WallClock::start_at(platform::uptime())
    }

    fn start_at(uptime: Duration) -> WallClock {
        WallClock {
            origin: uptime,
            now: Time::ZERO,
            catch_up_turns: 0,
            stall: None,
        }
    }

    /// Returns the time since the start of the run, excluding stalls.
    pub(super) fn now(&mut self) -> Time {
        self.advance_to(platform::uptime())
    }

    fn advance_to(&mut self, uptime: Duration) -> Time {
        let now = Time::ZERO + uptime.saturating_sub(self.origin);
        let gap = now - self.now;
        if gap > STALL_THRESHOLD {
            *self.stall.get_or_insert_default() += gap;
            self.catch_up_turns = CATCH_UP_TURNS;
        }
        if self.is_paused() {
            self.origin += gap;
        } else {
            self.now = now;
        }
        self.now
    }

    /// Records a turn of the runtime, in which it polled the pipes and ran their tasks.
    pub(super) fn record_turn(&mut self) {
        self.catch_up_turns = self.catch_up_turns.saturating_sub(1);
    }

    /// Returns `true` if the output that nodes wrote during a stall may still be unread.
    pub(super) fn is_paused(&self) -> bool {
        self.catch_up_turns > 0
    }

    /// Takes the total duration of the stalls since the last call, if there were any.
    pub(super) fn take_stall(&mut self) -> Option<Duration> {
        self.stall.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn pauses_until_pipes_are_drained() {
        let boot = ms(1_000_000);
        let mut clock = WallClock::start_at(boot);
        let time_at =
            |clock: &mut WallClock, millis| clock.advance_to(boot + ms(millis)) - Time::ZERO;
        assert_eq!(time_at(&mut clock, 400), ms(400));
        assert_eq!(time_at(&mut clock, 7000), ms(400));
        assert_eq!(clock.take_stall(), Some(ms(6600)));
        for _ in 0..CATCH_UP_TURNS {
            assert_eq!(time_at(&mut clock, 7050), ms(400));
            clock.record_turn();
        }
        assert_eq!(time_at(&mut clock, 7060), ms(410));
        assert_eq!(clock.take_stall(), None);
    }
}
