//! The delivery and liveness state that a node keeps for one peer.
//!
//! ```text
//!   queued for a batch ──► sent, unacknowledged ──► acknowledged
//!                               └─ resent ─┘
//! ```
//!
//! A rumor stays pending until the peer confirms that it has the rumor. Neither a change of leader
//! nor a suspicion cancels it.

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie_protocol::Time;

use crate::strategy::{Context, Peer, Rumor, Strategy, Tag};

/// The delivery and liveness state of one peer.
#[derive(Debug, Default)]
pub(crate) struct PeerLink {
    /// The rumors that the peer is known to have.
    acked: RumorSet,
    /// The unacknowledged rumors, with the time at which each was last sent.
    unacked: BTreeMap<Rumor, Time>,
    /// The rumors queued for a batch, with the earliest time at which each may be sent.
    batch: BTreeMap<Rumor, Time>,
    /// The time of the peer's last message.
    pub last_seen: Option<Time>,
    /// The time at which the peer becomes suspected unless it sends a message.
    pub deadline: Option<Time>,
    /// The time of the next ping.
    pub next_ping: Option<Time>,
    /// The interval between pings while the peer is suspected.
    pub ping_interval: Duration,
    /// The expiry time of the current timer. A timer that fires earlier is stale.
    pub timer_at: Option<Time>,
}

impl PeerLink {
    /// Returns `true` if the peer has `rumor`, or if the rumor is already sent or queued.
    pub(crate) fn is_acked_or_pending(&self, rumor: Rumor) -> bool {
        self.acked.contains(rumor)
            || self.unacked.contains_key(&rumor)
            || self.batch.contains_key(&rumor)
    }

    /// Records that the peer has `rumor`.
    pub(crate) fn mark_acked(&mut self, rumor: Rumor) {
        self.acked.insert(rumor);
        self.unacked.remove(&rumor);
        self.batch.remove(&rumor);
    }

    /// Records that `rumor` is being sent, and sets a deadline for a reply if there is none.
    pub(crate) fn mark_sent(&mut self, rumor: Rumor, now: Time, timeout: Duration) {
        self.batch.remove(&rumor);
        self.unacked.insert(rumor, now);
        self.deadline.get_or_insert(now + timeout);
    }

    /// Queues `rumor` for the first batch at or after `not_before`.
    pub(super) fn enqueue(&mut self, rumor: Rumor, not_before: Time) {
        self.batch.insert(rumor, not_before);
    }

    /// Records a message from the peer. Restarts its deadline if any rumor is unacknowledged, and
    /// otherwise clears the deadline.
    pub(crate) fn mark_alive(&mut self, now: Time, timeout: Duration) {
        self.last_seen = Some(now);
        self.deadline = (!self.unacked.is_empty()).then_some(now + timeout);
    }

    /// Returns the queued rumors that are due.
    pub(crate) fn due_batch(&self, now: Time) -> Vec<Rumor> {
        self.batch
            .iter()
            .filter(|&(_, &not_before)| not_before <= now)
            .map(|(&rumor, _)| rumor)
            .collect()
    }

    /// Returns `true` if any rumor is queued for a batch.
    pub(crate) fn has_batch(&self) -> bool {
        !self.batch.is_empty()
    }

    /// Returns the unacknowledged rumors that were sent at least `retry` ago.
    pub(super) fn overdue(&self, now: Time, retry: Duration) -> Vec<Rumor> {
        self.unacked
            .iter()
            .filter(|&(_, &sent_at)| sent_at + retry <= now)
            .map(|(&rumor, _)| rumor)
            .collect()
    }

    /// Returns all unacknowledged rumors.
    pub(super) fn unacknowledged(&self) -> Vec<Rumor> {
        self.unacked.keys().copied().collect()
    }

    /// Returns the time of the next retry, deadline or ping.
    pub(super) fn next_wakeup(&self, retry: Duration) -> Option<Time> {
        let next_retry = self.unacked.values().min().map(|&sent_at| sent_at + retry);
        [next_retry, self.deadline, self.next_ping]
            .into_iter()
            .flatten()
            .min()
    }

    /// Sets the timer of `peer` for `wake_at`, unless it is already set for that time or earlier.
    pub(super) fn arm_timer<S: Strategy>(
        &mut self,
        peer: Peer,
        wake_at: Time,
        cx: &mut Context<S>,
    ) {
        if self.timer_at.is_none_or(|armed| wake_at < armed) {
            self.timer_at = Some(wake_at);
            cx.set_timer(wake_at.since(cx.now()), Tag(peer.0));
        }
    }
}

/// A bit set of rumors.
#[derive(Debug, Default)]
struct RumorSet(Vec<u64>);

impl RumorSet {
    fn insert(&mut self, rumor: Rumor) {
        let word = rumor.index() / 64;
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (rumor.0 % 64);
    }

    fn contains(&self, rumor: Rumor) -> bool {
        let word = self.0.get(rumor.index() / 64);
        word.is_some_and(|word| word & (1 << (rumor.0 % 64)) != 0)
    }
}
