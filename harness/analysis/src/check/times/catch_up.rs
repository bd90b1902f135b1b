//! Measures how long the nodes took to catch up after each fault.
//!
//! They have *caught up* once every node that the fault took down is up again, and every node has
//! the values that had been acknowledged by the fault's end.
//!
//! The clock stops during each [`Blockage`], because it may keep a value from a node. If the value
//! arrives during a blockage, that one has not kept it, and does not stop the clock:
//!
//! ```text
//!   partition ├────────┤
//!   kill                   ├───────┤            v arrives
//!   counted             ███         ███████████ │
//! ```

use rustc_hash::FxHashSet;
use swelkie_checkers::{Nanos, TimeRange};
use swelkie_engine::FinishedRun;

use super::blame::{Blame, Blockage};

/// A period in which a node was behind, because it lacked a value or had not started yet.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Wait {
    pub node: usize,
    pub since: Nanos,
    /// The time at which the node had caught up.
    pub until: TimeRange,
    /// The time at which the node went down again, or [`Nanos::MAX`]. Any time after that belongs
    /// to another wait.
    pub down: Nanos,
    /// `false` if the node may not have had to wait at all.
    pub is_certain: bool,
}

/// Something that ends at a point of the timeline.
enum Event {
    /// The nodes have to catch up from here on.
    Fault {
        /// The index of the fault, or `None` for the final heal.
        index: Option<usize>,
        /// The longest catch-up so far.
        catch_up: TimeRange,
    },
    Blockage(Blockage),
}

/// The times to catch up after each fault, and after the final heal.
pub(super) struct CatchUps {
    /// The events, sorted by the times at which they end.
    timeline: Vec<(Nanos, Event)>,
    /// For each event, the earliest time at which it or a later one starts.
    earliest_starts: Vec<Nanos>,
    /// The waits that have been added, each since the first event that it covers. A node that loses
    /// values has the same wait for many of them, and each would have to visit all later events.
    known: FxHashSet<Wait>,
}

impl CatchUps {
    pub(super) fn new(run: &FinishedRun, blame: &Blame) -> CatchUps {
        let faults = run.faults.iter().enumerate();
        let ends = faults.filter_map(|(index, fault)| Some((fault.end?, Some(index))));
        let heal = run.milestones.healed.map(|time| (time, None));

        let mut timeline = Vec::new();
        for (end, index) in ends.chain(heal) {
            let catch_up = TimeRange::exact(0);
            timeline.push((end.nanos(), Event::Fault { index, catch_up }));
        }
        // Leave out a blockage that never ends, because every later arrival is during it.
        for &blockage in blame.blockages.iter().filter(|each| each.end < Nanos::MAX) {
            timeline.push((blockage.end, Event::Blockage(blockage)));
        }
        timeline.sort_by_key(|&(end, _)| end);

        let mut earliest_starts = vec![0; timeline.len()];
        let mut earliest = Nanos::MAX;
        for (index, (end, event)) in timeline.iter().enumerate().rev() {
            earliest = earliest.min(match event {
                Event::Fault { .. } => *end,
                Event::Blockage(blockage) => blockage.start,
            });
            earliest_starts[index] = earliest;
        }

        CatchUps {
            timeline,
            earliest_starts,
            known: FxHashSet::default(),
        }
    }

    /// Records a `wait`.
    pub(super) fn add(&mut self, wait: Wait) {
        let (earliest, latest) = (wait.until.at_least, wait.until.upper());
        let first = self.timeline.partition_point(|&(end, _)| end < wait.since);
        let last = self.timeline.partition_point(|&(end, _)| end <= latest);
        // Skip the events that start after the node has gone down, because they add no time. Each
        // incarnation of a node that lacks a value would otherwise visit the rest of the run.
        let last = self.earliest_starts[..last].partition_point(|&start| start < wait.down);
        if first >= last {
            return;
        }
        let since = self.timeline[first].0;
        if !self.known.insert(Wait { since, ..wait }) {
            return;
        }

        // Walk back from the end of the wait, with one clock for each end of its range.
        let is_endless = latest.min(wait.down) == Nanos::MAX;
        let mut shortest = Clock::at(earliest.min(wait.down));
        let mut longest = Clock::at(latest.min(wait.down));
        for (end, event) in self.timeline[first..last].iter_mut().rev() {
            shortest.count_from(*end);
            longest.count_from(*end);
            match event {
                Event::Fault { catch_up, .. } => {
                    let at_least = if wait.is_certain { shortest.counted } else { 0 };
                    let at_most = if is_endless {
                        Nanos::MAX
                    } else {
                        longest.counted
                    };
                    *catch_up = catch_up.max(TimeRange::new(at_least, at_most));
                }
                Event::Blockage(blockage) => {
                    shortest.skip_from(blockage.start);
                    // The wait may have ended during the blockage, unless the node was stopped.
                    if *end <= earliest || blockage.node == Some(wait.node) {
                        longest.skip_from(blockage.start);
                    }
                }
            }
        }
    }

    /// Iterates over the time after each fault that has ended, with the index of that fault. The
    /// time after the final heal has no index.
    pub(super) fn times(&self) -> impl Iterator<Item = (Option<usize>, TimeRange)> {
        self.timeline.iter().filter_map(|(_, event)| match *event {
            Event::Fault { index, catch_up } => Some((index, catch_up)),
            Event::Blockage(_) => None,
        })
    }
}

/// A stopwatch that runs backward.
struct Clock {
    /// The moment from which on all time has been either counted or skipped.
    position: Nanos,
    counted: Nanos,
}

impl Clock {
    fn at(position: Nanos) -> Clock {
        Clock {
            position,
            counted: 0,
        }
    }

    fn count_from(&mut self, time: Nanos) {
        self.counted += self.position.saturating_sub(time);
        self.skip_from(time);
    }

    fn skip_from(&mut self, time: Nanos) {
        self.position = self.position.min(time);
    }
}
