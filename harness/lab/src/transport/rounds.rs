//! The fast path for a constant latency, without uplink limits or scheduled faults.
//!
//! All copies of a multicast (one message to several nodes) arrive together, and multicasts arrive
//! in the order in which they were sent. The queue therefore needs one event per multicast instead
//! of one per destination:
//!
//! ```text
//!   queue  │ message 1, 3 destinations │ message 7, 2 destinations │ …
//!   dests  │  5    2    9              │  1    4                   │ …
//! ```

use std::collections::VecDeque;
use std::time::Duration;

use rand::distr::{Bernoulli, Distribution};
use swelkie_network::Queue;
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::{LOSS, Transport};
use crate::conditions::Conditions;
use crate::members::Members;

/// A transport that delivers each multicast as one event.
#[derive(Debug)]
pub(crate) struct Rounds {
    latency: Duration,
    /// The probability of losing a message, or `None` if it is zero.
    loss: Option<Bernoulli>,
    loss_rng: Rng,
    queue: Queue<Batch>,
    /// The destinations of all queued batches, in queue order.
    dests: VecDeque<Peer>,
    /// A reusable buffer for the destinations of the batch being delivered.
    arriving: Vec<Peer>,
}

/// The copies of a multicast that were not lost.
#[derive(Clone, Copy, Debug)]
struct Batch {
    message: u32,
    count: u32,
}

impl Rounds {
    /// Creates a transport with the mean latency and the loss of `conditions`.
    ///
    /// # Panics
    /// Panics if the loss is not a probability.
    pub(crate) fn new(conditions: &Conditions) -> Self {
        let loss = Bernoulli::new(conditions.loss).expect("the loss is a probability");
        Rounds {
            latency: conditions.latency.mean,
            loss: (conditions.loss > 0.0).then_some(loss),
            loss_rng: Seed(0).rng(),
            queue: Queue::default(),
            dests: VecDeque::new(),
            arriving: Vec::new(),
        }
    }

    /// Appends the recipients whose copy is not lost to `dests`, and returns their number.
    fn enqueue_surviving(&mut self, recipients: &[Peer]) -> u32 {
        let before = self.dests.len();
        match self.loss {
            None => self.dests.extend(recipients),
            Some(loss) => {
                for &recipient in recipients {
                    if !loss.sample(&mut self.loss_rng) {
                        self.dests.push_back(recipient);
                    }
                }
            }
        }
        (self.dests.len() - before) as u32
    }
}

impl Transport for Rounds {
    fn reset(&mut self, seed: Seed) {
        self.queue.clear();
        self.dests.clear();
        if self.loss.is_some() {
            self.loss_rng = LOSS.rng(seed);
        }
    }

    fn next_due(&self) -> Time {
        self.queue.next_due().unwrap_or(Time::MAX)
    }

    /// Queues the messages that `from` has just sent, except for the copies that are lost.
    fn send(&mut self, members: &mut Members, from: Peer) {
        let due = members.shared.now + self.latency;
        // The recipients of all multicasts, concatenated in the order of `messages`.
        let mut dests = members.shared.effects.dests.as_slice();

        for multicast in &members.shared.messages {
            members.counters.record_sent(members.shared.now, multicast);
            let (recipients, rest) = dests.split_at(multicast.count as usize);
            dests = rest;

            let surviving = self.enqueue_surviving(recipients);
            let message = multicast.message;
            let lost = multicast.count - surviving;
            if lost > 0 {
                members.counters.trial.traffic.dropped += u64::from(lost);
                members.nodes.adjust_copies(message, -lost.cast_signed());
            }
            if surviving > 0 {
                self.queue.push(
                    due,
                    Batch {
                        message,
                        count: surviving,
                    },
                );
            }
        }

        // Without faults, every node stays in its first incarnation.
        members.finish_effects(from, 0);
    }

    fn deliver(&mut self, members: &mut Members) {
        // Take the buffer out of `self`, because handlers borrow `self` to send messages while the
        // batch is being delivered.
        let mut arriving = std::mem::take(&mut self.arriving);
        while !members.counters.finished
            && let Some((_, batch)) = self.queue.pop(members.shared.now)
        {
            arriving.clear();
            arriving.extend(self.dests.drain(..batch.count as usize));

            // `receive` stops after each node with effects, which must be applied before the next
            // node runs.
            let mut remaining = arriving.as_slice();
            while !remaining.is_empty() && !members.counters.finished {
                let (sender, rest) = members.receive(remaining, batch.message);
                remaining = rest;
                if let Some(node) = sender {
                    self.send(members, node);
                }
            }
        }
        self.arriving = arriving;
    }
}
