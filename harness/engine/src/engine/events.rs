//! Measures the cost of a run in events, which unlike seconds do not depend on the machine's load.

use swelkie_protocol::Time;

use super::Engine;
use crate::stage::{EndReason, Stage};

/// The cost of a run. An event is an input of the engine, or a system call of a simulated program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventCount {
    /// The number of events in the run.
    pub total: u64,
    /// The number of events until the first operation succeeded. If none succeeded, the number
    /// until all nodes were up.
    pub startup: u64,
    /// The [limit](crate::EngineOptions::max_events), if it has ended the run.
    pub exceeded_limit: Option<u64>,
    has_success: bool,
}

impl Engine {
    /// Adds to the number of events, and ends the run if that exceeds its limit. The engine counts
    /// its own inputs.
    pub(super) fn count_events(&mut self, now: Time, count: u64) {
        if self.is_finished() {
            return;
        }
        let events = &mut self.events;
        events.total += count;

        if !events.has_success {
            let [successes, ..] = self.operations.completed();
            events.has_success = successes > 0;
            if events.has_success || self.stages.current() == Stage::Starting {
                events.startup = events.total;
            }
        }

        if let Some(limit) = self.max_events
            && events.total > limit
        {
            events.exceeded_limit = Some(limit);
            self.finish(now, EndReason::EventLimit);
        }
    }

    /// Returns the cost of the run so far.
    #[must_use]
    pub fn event_count(&self) -> EventCount {
        self.events
    }
}
