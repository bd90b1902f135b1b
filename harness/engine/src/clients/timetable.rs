//! Decides when the [recovery phase](super::recovery) reads from the nodes.
//!
//! Correct reads are repeated until they have stayed correct for the *agreement* time, or until the
//! recovery time has passed. One correct round would prove little, because a retry that is still in
//! flight may apply an operation a second time.
//!
//! Wrong reads are repeated quickly only at first, because our reads must not keep a node from
//! catching up. A node may gossip only when it has received nothing for a while. The nodes then get
//! their whole recovery time as *silence*, in which the clients send nothing. A long silence is
//! split into growing pauses, so that the run can end once the nodes have caught up:
//!
//! ```text
//!   --recovery 10   ▪▪▪ ▪ ▪   10 s   ▪
//!   --recovery 45   ▪▪▪ ▪ ▪   10 s   ▪   10 s   ▪            25 s           ▪
//! ```

use std::ops::Range;
use std::time::Duration;

use swelkie_protocol::Time;

use crate::config::Recovery;

pub(super) const INITIAL_BACKOFF: Duration = Duration::from_millis(5);
/// The maximum backoff between quick reads.
pub(super) const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// The time for which wrong reads are repeated quickly, unless a quarter of the recovery time is
/// shorter.
const QUICK_PERIOD: Duration = Duration::from_millis(2500);
/// The shortest pause into which a silence is split. Maelstrom leaves its nodes alone for this long.
const MIN_PAUSE: Duration = Duration::from_secs(10);
/// The longest time after the silence for which errors are retried.
const RETRY_PERIOD: Duration = Duration::from_secs(10);
/// Further rounds collect evidence for up to this many recovery times after the silence, within the
/// bounds below. The lower bound leaves time for 20 quick rounds.
const EVIDENCE_FACTOR: u32 = 6;
const MIN_EVIDENCE_PERIOD: Duration = Duration::from_secs(10);
const MAX_EVIDENCE_PERIOD: Duration = Duration::from_secs(60);

/// The times of the rounds of one recovery phase.
pub(super) struct Timetable {
    /// The recovery time, counted from the start of the phase.
    period: Range<Time>,
    agreement: Duration,
    /// The period in which the user's limits expire. It is empty if there are none.
    limits: Range<Time>,
    /// The moments at which the shortest and the longest of those limits expire.
    expiries: [Time; 2],
    /// The time by which every value has been known for as long as the limits on the stable latency
    /// allow.
    stable_by: Time,
    /// The wait before the next quick round.
    backoff: Duration,
    /// The total length of the pauses so far.
    paused: Duration,
    /// The end of the last pause, once that pause has begun.
    end_of_silence: Option<Time>,
}

impl Timetable {
    /// Creates the timetable of a phase whose recovery time is `period`. The main phase of the run
    /// ended at `end_of_load`.
    pub(super) fn new(
        period: Range<Time>,
        agreement: Duration,
        config: Recovery,
        end_of_load: Time,
    ) -> Timetable {
        let limits = config.limits.map_or(Time::ZERO..Time::ZERO, |limits| {
            end_of_load + limits.earliest..period.start + limits.latest
        });
        let expiries = config.limits.map_or([Time::ZERO; 2], |limits| {
            [limits.earliest, limits.latest].map(|limit| end_of_load + limit)
        });
        Timetable {
            expiries,
            stable_by: period.start + config.stable_latency_limit,
            period,
            agreement,
            limits,
            backoff: INITIAL_BACKOFF,
            paused: Duration::ZERO,
            end_of_silence: None,
        }
    }

    pub(super) fn start(&self) -> Time {
        self.period.start
    }

    /// Returns the time at which the phase has lasted for the recovery time.
    pub(super) fn deadline(&self) -> Time {
        self.period.end
    }

    fn recovery_time(&self) -> Duration {
        self.period.end.since(self.period.start)
    }

    /// Starts the phase with its whole silence, and returns the end of that silence.
    pub(super) fn skip_to_end(&mut self) -> Time {
        *self.end_of_silence.insert(self.deadline())
    }

    /// Returns `true` if an error at `now` should be retried, because no pause will follow.
    pub(super) fn is_last_chance(&self, now: Time) -> bool {
        let patience = RETRY_PERIOD.min(self.recovery_time());
        self.end_of_silence.is_some_and(|end| now < end + patience)
    }

    /// Returns the start of the next round if the reads have been correct `since` that time, or
    /// `None` if they have been correct for long enough.
    pub(super) fn after_correct_round(&mut self, now: Time, since: Time) -> Option<Time> {
        let end = self.deadline().min(since + self.agreement);
        (now < end).then(|| end.min(now + self.next_backoff(Duration::MAX)))
    }

    /// Returns the start of the next round after a `round` in which the nodes had not caught up, or
    /// `None` if they have had their whole silence.
    pub(super) fn after_wrong_round(&mut self, round: Range<Time>) -> Option<Time> {
        if self.end_of_silence.is_some() {
            return None;
        }
        let now = round.end;
        let mut soon = now + self.next_backoff(MAX_BACKOFF);

        // Start a round just before a limit expires. Nodes that catch up between two rounds could
        // otherwise miss a limit that they have met. The margin lets that round complete in time.
        let margin = now.since(round.start) * 2 + INITIAL_BACKOFF;
        for expiry in self.expiries {
            if now + margin < expiry {
                soon = soon.min(now + (expiry.since(now) - margin));
            }
        }

        if soon < self.period.start + QUICK_PERIOD.min(self.recovery_time() / 4) {
            return Some(soon);
        }

        // A stable latency ends at the last read that lacks a value, so a pause would hide the rest
        // of it. Read until a value that is still missing exceeds the limit, even if that takes
        // longer than the recovery time.
        if round.start < self.stable_by {
            return Some(soon);
        }

        // The pauses grow, so that a longer recovery also helps a node with a longer timer.
        let remaining = self.recovery_time() - self.paused;
        let mut pause = MIN_PAUSE.max(self.paused);
        if remaining / 2 < pause {
            pause = remaining;
        }

        // Postpone the pause if a limit could expire before the next results. A node that meets the
        // limit would otherwise appear to miss it. Do so only during the recovery time, so that a
        // generous limit does not put off the silence that an idle node needs.
        let next_results = now + pause + now.since(round.start);
        if next_results >= self.limits.start && now < self.limits.end.min(self.deadline()) {
            return Some(soon);
        }

        self.paused += pause;
        if pause == remaining {
            self.end_of_silence = Some(now + pause);
        }
        Some(now + pause)
    }

    /// Returns the start of another round after the silence, or `None` if it is too late for that.
    pub(super) fn after_inconclusive_round(&mut self, now: Time) -> Option<Time> {
        let period = self.recovery_time().saturating_mul(EVIDENCE_FACTOR);
        let end = self.end_of_silence? + period.clamp(MIN_EVIDENCE_PERIOD, MAX_EVIDENCE_PERIOD);
        (now < end).then(|| now + self.next_backoff(MAX_BACKOFF))
    }

    /// Returns the backoff, limited to `max`, and doubles it for the next round.
    fn next_backoff(&mut self, max: Duration) -> Duration {
        let backoff = self.backoff.min(max);
        self.backoff = backoff * 2;
        backoff
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::MeasuredLimits;

    /// Returns the pauses in seconds of nodes that never catch up.
    fn pauses(recovery: u64, limit: Option<u64>) -> Vec<u64> {
        let period = Time::ZERO..Time::ZERO + Duration::from_secs(recovery);
        let limits = limit.map(Duration::from_secs).map(|limit| MeasuredLimits {
            earliest: limit,
            latest: limit,
        });
        let config = Recovery {
            timeout: Duration::from_secs(recovery),
            fixed: false,
            limits,
            stable_latency_limit: Duration::ZERO,
        };
        let mut timetable = Timetable::new(period, Duration::MAX, config, Time::ZERO);

        let mut pauses = Vec::new();
        let mut now = Time::ZERO;
        while let Some(next) = timetable.after_wrong_round(now..now) {
            if next.since(now) > MAX_BACKOFF {
                pauses.push(next.since(now).as_secs());
            }
            now = next;
        }
        pauses
    }

    #[test]
    fn pauses_grow_and_add_up_to_the_recovery_time_whatever_the_limit() {
        for limit in [None, Some(1), Some(11), Some(60)] {
            assert_eq!(pauses(2, limit), [2]);
            assert_eq!(pauses(10, limit), [10]);
            assert_eq!(pauses(19, limit), [19]);
            assert_eq!(pauses(45, limit), [10, 10, 25]);
            assert_eq!(pauses(100, limit), [10, 10, 20, 60]);
        }
    }
}
