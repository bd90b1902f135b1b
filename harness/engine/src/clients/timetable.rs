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
//!
//! In a *frequent* recovery, the quick reads last for up to the recovery time, so that they measure
//! when the nodes catch up. The silence still follows.

use std::ops::Range;
use std::time::Duration;

use swelkie_protocol::Time;

use crate::config::RecoveryKind;

pub(super) const INITIAL_BACKOFF: Duration = Duration::from_millis(5);
/// The maximum backoff between quick reads.
pub(super) const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// The maximum backoff between the quick reads of a frequent recovery.
const FREQUENT_BACKOFF: Duration = Duration::from_millis(100);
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
    kind: RecoveryKind,
    /// The wait before the next quick round.
    backoff: Duration,
    /// The total length of the pauses so far.
    paused: Duration,
    /// The end of the last pause, once that pause has begun.
    end_of_silence: Option<Time>,
}

impl Timetable {
    /// Creates the timetable of a phase whose recovery time is `period`.
    pub(super) fn new(period: Range<Time>, agreement: Duration, kind: RecoveryKind) -> Timetable {
        Timetable {
            period,
            agreement,
            kind,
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

    /// Returns the start of the next round after one in which the nodes had not caught up, or `None`
    /// if they have had their whole silence.
    pub(super) fn after_wrong_round(&mut self, now: Time) -> Option<Time> {
        if self.end_of_silence.is_some() {
            return None;
        }

        let (max_backoff, quick_period) = match self.kind {
            RecoveryKind::Frequent => (FREQUENT_BACKOFF, self.recovery_time()),
            RecoveryKind::Default | RecoveryKind::Fixed => {
                (MAX_BACKOFF, QUICK_PERIOD.min(self.recovery_time() / 4))
            }
        };
        let soon = now + self.next_backoff(max_backoff);
        if soon < self.period.start + quick_period {
            return Some(soon);
        }

        // The pauses grow, so that a longer recovery also helps a node with a longer timer.
        let remaining = self.recovery_time() - self.paused;
        let mut pause = MIN_PAUSE.max(self.paused);
        if remaining / 2 < pause {
            pause = remaining;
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

    /// Returns the waits between the rounds of nodes that never catch up.
    fn waits(recovery: u64, kind: RecoveryKind) -> Vec<Duration> {
        let period = Time::ZERO..Time::ZERO + Duration::from_secs(recovery);
        let mut timetable = Timetable::new(period, Duration::MAX, kind);

        let mut waits = Vec::new();
        let mut now = Time::ZERO;
        while let Some(next) = timetable.after_wrong_round(now) {
            waits.push(next.since(now));
            now = next;
        }
        waits
    }

    #[test]
    fn pauses_grow_and_add_up_to_the_recovery_time() {
        for kind in [RecoveryKind::Default, RecoveryKind::Frequent] {
            let pauses = |recovery| -> Vec<u64> {
                let waits = waits(recovery, kind).into_iter();
                let pauses = waits.filter(|&wait| wait > MAX_BACKOFF);
                pauses.map(|pause| pause.as_secs()).collect()
            };
            assert_eq!(pauses(2), [2]);
            assert_eq!(pauses(10), [10]);
            assert_eq!(pauses(19), [19]);
            assert_eq!(pauses(45), [10, 10, 25]);
            assert_eq!(pauses(100), [10, 10, 20, 60]);
        }
    }

    #[test]
    fn frequent_reads_last_for_the_recovery_time() {
        let waits = waits(10, RecoveryKind::Frequent).into_iter();
        let reading: Duration = waits.take_while(|&wait| wait <= FREQUENT_BACKOFF).sum();
        assert!(
            (9900..=10_000).contains(&reading.as_millis()),
            "{reading:?}"
        );
    }
}
