//! The client that reads all logs of one node in the final phase, a few at a time.
//!
//! The client does not poll all logs at once, because the reply would be far larger than any other.
//! A node that reads each message from a service could not answer in time. Maelstrom's Go library
//! could not pass the reply on either, because it rejects lines of over 64 KiB.

use std::collections::VecDeque;

use swelkie_checkers::liveness::MIN_UNANSWERED;

use super::{Messages, Offsets, PolledLog};

/// Logs are added to a poll until it has this size. Each log and each expected message counts as 1.
const POLL_SIZE: usize = 32;

/// The number of consecutive failed polls that end a round, once the node has answered a poll in
/// it. It is one more than is needed to prove a hang, because the first failure may not count. Only
/// requests that were sent later than the last answered one count, and a simulation can send two
/// polls at the same instant.
pub(super) const MAX_ATTEMPTS: usize = MIN_UNANSWERED + 1;

/// The progress of the final polls of one node.
#[derive(Default)]
pub(super) struct FinalReader {
    /// The next offset to read in each log.
    positions: Offsets,
    /// The keys that this round has yet to read. Each poll asks for the first few.
    queue: VecDeque<String>,
    /// The number of further failed polls after which the round ends.
    attempts_left: usize,
    /// The messages that the node has returned, in all rounds.
    returned: Messages,
}

impl FinalReader {
    /// Returns the offsets at which the next round starts. In each log, that is the last message up
    /// to which the node has returned all `expected` messages.
    ///
    /// Asking for that message again detects a node that returns nothing if a poll starts at the
    /// newest message.
    pub(super) fn start_offsets(&self, expected: &Messages) -> Offsets {
        let mut offsets = Offsets::new();
        for (key, expected) in expected {
            let returned = self.returned.get(key);
            let last = expected
                .iter()
                .take_while(|offset| returned.is_some_and(|returned| returned.contains(offset)))
                .last();
            offsets.insert(key.clone(), last.copied().unwrap_or(0));
        }
        offsets
    }

    /// Starts a round at `offsets`. The logs with `unpolled` messages come first, because they
    /// decide the verdict, and a failing poll of another log can end the round.
    pub(super) fn start_round(&mut self, offsets: Offsets, unpolled: &Messages) {
        let mut keys: Vec<String> = offsets.keys().cloned().collect();
        keys.sort_by_key(|key| !unpolled.contains_key(key));

        self.queue = keys.into();
        self.positions = offsets;
        self.attempts_left = 1;
    }

    /// Returns the offsets of the next poll, or `None` if the round is over.
    pub(super) fn next_poll(&self, expected: &Messages) -> Option<Offsets> {
        if self.queue.is_empty() || self.attempts_left == 0 {
            return None;
        }

        let mut offsets = Offsets::new();
        let mut size = 0;
        for key in &self.queue {
            offsets.insert(key.clone(), self.positions[key]);
            size += 1 + self.remaining(key, expected);
            if size >= POLL_SIZE {
                break;
            }
        }
        Some(offsets)
    }

    /// Advances past the messages that a poll of the `requested` logs has returned.
    pub(super) fn on_polled(
        &mut self,
        requested: &Offsets,
        polled: &[PolledLog],
        expected: &Messages,
    ) {
        // Now that the node has answered, allow retries, so that one lost request does not leave
        // the other logs unread.
        self.attempts_left = MAX_ATTEMPTS;

        // A log that was not requested may start anywhere, so it does not move the reader.
        for log in polled.iter().filter(|log| requested.contains_key(&log.key)) {
            if let Some(next) = self.positions.get_mut(&log.key) {
                *next = log.highest.saturating_add(1).max(*next);
                let returned = self.returned.entry(log.key.clone()).or_default();
                returned.extend(&log.offsets);
            }
        }

        // If any log of this poll advanced, ask again for all of its logs that have messages left.
        // A log may have returned nothing only because the node limits the size of its reply.
        let has_advanced = requested
            .iter()
            .any(|(key, &start)| self.positions[key] > start);
        self.queue.drain(..requested.len());
        for key in requested.keys() {
            if has_advanced && self.remaining(key, expected) > 0 {
                self.queue.push_front(key.clone());
            }
        }
    }

    /// Records that a poll has failed or timed out.
    pub(super) fn on_failed(&mut self) {
        self.attempts_left = self.attempts_left.saturating_sub(1);
    }

    /// Makes the round return to the log of `key`, in which another message has turned up.
    pub(super) fn revisit(&mut self, key: &String) {
        if self.positions.contains_key(key) && !self.queue.contains(key) {
            self.queue.push_back(key.clone());
        }
    }

    /// Returns the number of `expected` messages of `key` that lie ahead, up to [`POLL_SIZE`].
    fn remaining(&self, key: &str, expected: &Messages) -> usize {
        let ahead = expected[key].range(self.positions[key]..);
        ahead.take(POLL_SIZE).count()
    }
}
