//! Detects nodes that converged in a way that Maelstrom would not have waited for.
//!
//! Maelstrom waits for 10 s and then reads each node once, whereas Swelkie reads repeatedly. Reading
//! can itself move a node forward: `seq-kv`, for example, may return a newer value each time.

use std::time::Duration;

use swelkie_protocol::Time;

/// The time after the final heal at which Maelstrom makes its final reads.
const MAELSTROM_WAIT: Duration = Duration::from_secs(10);
/// The time after a delivery within which a send counts as a reaction to the delivery. It is
/// shorter than the pause between two rounds of reads.
const REACTION_TIME: Duration = Duration::from_millis(4);

/// A reason why a single final read after Maelstrom's wait might have been wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LateConvergence {
    /// The first final reads were wrong, and the nodes communicated only when they were read.
    NeededReads,
    /// The final reads were still wrong this long after the final heal.
    NeededTime(Duration),
}

/// The observations of the recovery phase that tell why the nodes converged.
#[derive(Debug, Default)]
pub(crate) struct ConvergenceMonitor {
    last_delivery: Time,
    /// `true` if there was traffic between servers that no final read caused.
    has_background_traffic: bool,
    /// `true` if there was traffic between servers since the start of the latest round.
    round_has_traffic: bool,
    /// The start of the latest round whose reads were wrong.
    last_wrong_round: Option<Time>,
}

impl ConvergenceMonitor {
    /// Creates a monitor at the start of recovery, when `in_flight` messages are under way.
    pub(super) fn new(in_flight: u64) -> ConvergenceMonitor {
        ConvergenceMonitor {
            has_background_traffic: in_flight > 0,
            ..ConvergenceMonitor::default()
        }
    }

    /// Records the delivery of any message.
    pub(crate) fn on_delivery(&mut self, now: Time) {
        self.last_delivery = now;
    }

    /// Records that a message was sent between nodes or services.
    pub(crate) fn on_server_send(&mut self, now: Time) {
        self.round_has_traffic = true;
        self.has_background_traffic |= now.since(self.last_delivery) > REACTION_TIME;
    }

    pub(super) fn on_round_start(&mut self) {
        self.round_has_traffic = false;
    }

    /// Records that the round that began at `start` showed no convergence.
    pub(super) fn on_wrong_round(&mut self, start: Time) {
        self.last_wrong_round = Some(start);
    }

    /// Returns the reason why Maelstrom might not have seen the convergence, if there is one.
    pub(crate) fn conclusion(&self, healed: Time) -> Option<LateConvergence> {
        let wrong_for = self.last_wrong_round?.since(healed);
        if self.round_has_traffic && !self.has_background_traffic {
            Some(LateConvergence::NeededReads)
        } else if wrong_for >= MAELSTROM_WAIT {
            Some(LateConvergence::NeededTime(wrong_for))
        } else {
            None
        }
    }
}
