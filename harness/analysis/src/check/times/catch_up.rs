//! Measures how long the nodes took to catch up after each fault.
//!
//! They have *caught up* once every node that the fault took down is up again, and every node has
//! the values that had been acknowledged by the fault's end.
//!
//! The clock stops while another fault keeps a value from a node. Only a fault that lets nothing
//! through can do that, and only if the value did not arrive before that fault had ended:
//!
//! ```text
//!   partition ├────────┤
//!   kill                   ├───────┤            v arrives
//!   counted             ███         ███████████ │
//! ```

use rustc_hash::FxHashSet;
use swelkie_checkers::{Nanos, TimeRange};
use swelkie_engine::{FaultRecord, FinishedRun};

/// A moment from which the nodes have to catch up.
struct Start<'a> {
    time: Nanos,
    /// The fault that ends then, with its index, or `None` for the final heal.
    fault: Option<(usize, &'a FaultRecord)>,
    /// The longest catch-up so far.
    catch_up: TimeRange,
}

/// The times to catch up after each fault, and after the final heal.
pub(super) struct CatchUps<'a> {
    /// Sorted by time.
    starts: Vec<Start<'a>>,
    /// The waits that have been added, by their first start and their node. A node that loses values
    /// has the same wait for many of them, and each would have to visit all later faults.
    known: FxHashSet<(usize, usize, TimeRange)>,
}

impl<'a> CatchUps<'a> {
    pub(super) fn new(run: &'a FinishedRun) -> CatchUps<'a> {
        let faults = run.faults.iter().enumerate();
        let ends = faults.filter_map(|(index, fault)| Some((fault.end?, Some((index, fault)))));
        let heal = run.milestones.healed.map(|time| (time, None));

        let mut starts = Vec::from_iter(ends.chain(heal).map(|(time, fault)| Start {
            time: time.nanos(),
            fault,
            catch_up: TimeRange::exact(0),
        }));
        starts.sort_by_key(|start| start.time);
        CatchUps {
            starts,
            known: FxHashSet::default(),
        }
    }

    /// Records that `node` was behind from `since` until some time in `until`. Returns the upper
    /// end of the longest catch-up that this implies.
    pub(super) fn add(&mut self, node: usize, since: Nanos, until: TimeRange) -> Nanos {
        let first = self.starts.partition_point(|start| start.time < since);
        let last = self
            .starts
            .partition_point(|start| start.time <= until.upper());
        if first >= last || !self.known.insert((first, node, until)) {
            return 0;
        }

        // Walk back from the arrival, with one clock for each end of its range.
        let mut shortest = Clock::at(until.at_least);
        let mut longest = Clock::at(until.upper());
        for start in self.starts[first..last].iter_mut().rev() {
            shortest.count_from(start.time);
            longest.count_from(start.time);
            let at_most = until.at_most.map_or(Nanos::MAX, |_| longest.counted);
            start.catch_up = start
                .catch_up
                .max(TimeRange::new(shortest.counted, at_most));

            if let Some((_, fault)) = start.fault
                && let Some(began) = fault.start
                && fault.is_blocking
                && fault.affected > 0
            {
                shortest.skip_from(began.nanos());
                // The value may have arrived during the fault, unless the node itself was stopped.
                if start.time <= until.at_least || fault.affected_nodes.contains(&node) {
                    longest.skip_from(began.nanos());
                }
            }
        }
        until.at_most.map_or(Nanos::MAX, |_| longest.counted)
    }

    /// Returns the longest of all times, or `None` if there are none.
    pub(super) fn longest(&self) -> Option<TimeRange> {
        let times = self.starts.iter().map(|start| start.catch_up);
        times.reduce(TimeRange::max)
    }

    /// Iterates over the index and the time of each fault that has ended.
    pub(super) fn of_faults(&self) -> impl Iterator<Item = (usize, TimeRange)> {
        let starts = self.starts.iter();
        starts.filter_map(|start| Some((start.fault?.0, start.catch_up)))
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
