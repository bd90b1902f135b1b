//! Distinguishes a circulating message from messages that timers send, by how evenly it makes its
//! laps around the nodes. A lap ends when the message crosses the same link again.
//!
//! Nodes with independent timers appear to take turns only while all of them keep a steady rate. If
//! a busy machine slows them down, one of them soon sends twice in a row. Nodes that really wait
//! for each other's message keep taking turns at any pace, so many turns at an uneven pace rule out
//! timers.

use std::time::Duration;

/// The number of laps in a *block*. Laps are timed in blocks to even out the jitter of a timer.
const BLOCK_LAPS: u64 = 10;
/// The number of laps for which the nodes must have taken turns.
const MIN_LAPS: u64 = 100;
/// The number of blocks that must have been slow. A single stall of the machine causes only one.
const MIN_SLOW_BLOCKS: u64 = 3;

/// The durations of consecutive laps.
#[derive(Default)]
pub(super) struct LapTimes {
    laps: u64,
    current_block: Duration,
    fastest_block: Option<Duration>,
    /// The number of blocks that took more than twice as long as an earlier one.
    slow_blocks: u64,
}

impl LapTimes {
    /// Records a lap. Returns `true` if it ends a block, and the pace has been too uneven for timers.
    pub(super) fn add_lap(&mut self, duration: Duration) -> bool {
        self.laps += 1;
        self.current_block += duration;
        if !self.laps.is_multiple_of(BLOCK_LAPS) {
            return false;
        }

        let block = std::mem::take(&mut self.current_block);
        let fastest = self.fastest_block.unwrap_or(block).min(block);
        self.fastest_block = Some(fastest);
        if block > 2 * fastest {
            self.slow_blocks += 1;
        }
        self.laps >= MIN_LAPS && self.slow_blocks >= MIN_SLOW_BLOCKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `true` if `count` laps are too uneven, where `millis` gives the duration of each.
    fn is_uneven(count: u64, millis: impl Fn(u64) -> u64) -> bool {
        let mut times = LapTimes::default();
        (0..count).any(|lap| times.add_lap(Duration::from_millis(millis(lap))))
    }

    #[test]
    fn only_a_lasting_change_of_pace_rules_out_timers() {
        let slowing_down = |lap| 1 + lap / 10;
        assert!(is_uneven(100, slowing_down));
        assert!(!is_uneven(90, slowing_down));

        let jitter = |lap| if lap % 2 == 0 { 1 } else { 19 };
        assert!(!is_uneven(1000, jitter));
        let stall = |lap| if lap == 50 { 5000 } else { 10 };
        assert!(!is_uneven(1000, stall));
    }
}
