//! The arrival process of operations: when the next one is due, and which client invokes it.

use std::time::Duration;

use rand::RngExt as _;
use swelkie_protocol::{Rng, Time};

use crate::config::{Config, Rate};

/// The delay before an unthrottled generator tries again when it could not send a request.
/// Unthrottled means `Rate::Max`.
const IDLE_WAIT: Duration = Duration::from_millis(1);
/// If a live driver is late, the following operations are invoked sooner to catch up, but by no
/// more than this in total. The limit keeps that burst small.
const MAX_CATCH_UP: Duration = Duration::from_millis(200);

/// The share of requests that go to nodes that did not refuse their last request, if the run has
/// such *sticky* clients. The remaining requests go to any node, in order to find a new leader and
/// to test whether a deposed leader still answers.
const STICKINESS: f64 = 0.8;

/// The schedule of invocations.
pub(crate) struct Pacer {
    rate: Rate,
    rng: Rng,
    next_invocation: Time,
    /// The last time at which no client was ready to invoke an operation.
    last_busy: Time,
    /// The slot whose turn is next, or `None` if the slots are chosen at random. As in Jepsen, the
    /// nemesis has a turn too, which follows that of the last slot.
    next_turn: Option<usize>,
    slot_count: usize,
}

impl Pacer {
    /// Creates a pacer that has not started.
    pub(crate) fn new(config: &Config) -> Pacer {
        Pacer {
            rate: config.rate,
            rng: config.seed.fork("arrivals"),
            next_invocation: Time::MAX,
            last_busy: Time::ZERO,
            next_turn: config.options.maelstrom_timing.then_some(0),
            slot_count: config.concurrency,
        }
    }

    /// Makes the first operation due at `now`, unless the rate is zero.
    pub(crate) fn start(&mut self, now: Time) {
        if self.rate != Rate::PerSecond(0.0) {
            self.next_invocation = now;
        }
    }

    /// Makes no operation due until a [restart](Pacer::restart).
    pub(crate) fn stop(&mut self) {
        self.next_invocation = Time::MAX;
    }

    /// Makes an operation due at `now`, and raises the rate to at least `min_rate` per second.
    pub(crate) fn restart(&mut self, now: Time, min_rate: f64) {
        self.next_invocation = now;
        if let Rate::PerSecond(rate) = &mut self.rate {
            *rate = rate.max(min_rate);
        }
    }

    /// Returns the time at which the next operation is due, or [`Time::MAX`] if none is.
    pub(crate) fn next_invocation(&self) -> Time {
        self.next_invocation
    }

    /// Records that no client is ready to invoke an operation.
    pub(crate) fn note_busy(&mut self, now: Time) {
        self.last_busy = now;
    }

    /// Chooses one of `count` clients that are ready, and returns its position among them.
    pub(crate) fn choose_client(&mut self, count: usize) -> usize {
        self.rng.random_range(0..count)
    }

    /// Chooses one of the `free` slots, usually among the `preferred` ones if there are any.
    pub(crate) fn choose_slot(&mut self, free: &[usize], preferred: &[usize]) -> usize {
        let is_sticky = !preferred.is_empty() && self.rng.random_bool(STICKINESS);
        let slots = if is_sticky { preferred } else { free };
        let Some(turn) = self.next_turn else {
            return slots[self.choose_client(slots.len())];
        };

        // Jepsen advances the turn by one, whichever client takes it. A turn that nobody can take
        // falls to the next free slot, so the first slot also gets the turn of the nemesis.
        self.next_turn = Some((turn + 1) % (self.slot_count + 1));
        let next = slots.iter().min_by_key(|&&slot| (slot < turn, slot));
        *next.expect("a slot should be free")
    }

    /// Schedules the operation after the one that was due. `is_in_flight` is `false` if that one
    /// sent no request, for example because its node was down.
    pub(crate) fn schedule_next(&mut self, now: Time, is_in_flight: bool) {
        self.next_invocation = match self.rate {
            Rate::Max if is_in_flight => now,
            // Wait a moment, because trying again immediately would loop forever.
            Rate::Max => now + IDLE_WAIT,
            Rate::PerSecond(_) => {
                // Make up for a late timer, but not for the time spent waiting for a free client.
                let due = self.next_invocation.max(self.last_busy);
                let start = now.min(due + (now - due).saturating_sub(MAX_CATCH_UP));
                start + self.rate.interval(self.rng.random())
            }
        };
    }
}
