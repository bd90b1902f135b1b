//! Every message takes equally long.
//!
//! Messages arrive in the order in which they were sent, so they wait in a list: the
//! message once, and the destinations as numbers in another list. Two such lists take turns,
//! one being read while the other is written.
//!
//! ```text
//!   messages  │ message 1 to 3, at t │ message 7 to 2, at t │ …
//!   dests     │  5    2    9         │  1    4              │ …
//! ```

use swelkie_protocol::{Peer, Seed, Time};

use super::{Loss, Transport};
use crate::conditions::Conditions;
use crate::members::Members;

/// See the module.
#[derive(Debug)]
pub struct Rounds {
    /// Nanoseconds.
    latency: u64,
    loss: Loss,
    /// What is being read.
    reading: List,
    /// How much of it was.
    messages_read: usize,
    dests_read: usize,
    /// The end at which messages enter.
    writing: List,
}

#[derive(Debug, Default)]
struct List {
    messages: Vec<RoundInFlight>,
    dests: Vec<Peer>,
}

#[derive(Clone, Copy, Debug)]
struct RoundInFlight {
    due: Time,
    message: u32,
    count: u32,
}

impl List {
    fn clear(&mut self) {
        self.messages.clear();
        self.dests.clear();
    }
}

impl Rounds {
    /// # Panics
    /// If the loss is not a probability.
    pub fn new(conditions: &Conditions) -> Self {
        let nanos = conditions.latency.mean.as_nanos();
        Rounds {
            latency: u64::try_from(nanos).unwrap_or(u64::MAX),
            loss: Loss::new(conditions.loss),
            reading: List::default(),
            messages_read: 0,
            dests_read: 0,
            writing: List::default(),
        }
    }
}

impl Transport for Rounds {
    fn reset(&mut self, seed: Seed) {
        self.reading.clear();
        self.writing.clear();
        (self.messages_read, self.dests_read) = (0, 0);
        self.loss.reset(seed);
    }

    fn next_due(&self) -> Time {
        let reading = self.reading.messages.get(self.messages_read);
        let next = reading.or_else(|| self.writing.messages.first());
        next.map_or(Time::MAX, |message| message.due)
    }

    fn send(&mut self, members: &mut Members, from: Peer) {
        let due = Time(members.shared.now.0.saturating_add(self.latency));
        let mut dests = members.shared.effects.dests.as_slice();
        for multicast in &members.shared.messages {
            let (message, mut count) = (multicast.message, multicast.count);
            members.counters.sent(members.shared.now, multicast);
            let (own, rest) = dests.split_at(count as usize);
            dests = rest;
            if self.loss.is_none() {
                self.writing.dests.extend_from_slice(own);
            } else {
                let before = self.writing.dests.len();
                for &dest in own {
                    if !self.loss.loses() {
                        self.writing.dests.push(dest);
                    }
                }
                let lost = count - (self.writing.dests.len() - before) as u32;
                count -= lost;
                members.counters.trial.traffic.dropped += u64::from(lost);
                if lost > 0 {
                    members.nodes.copies(message, -lost.cast_signed());
                }
            }
            self.writing.messages.push(RoundInFlight {
                due,
                message,
                count,
            });
        }
        members.finish(from, 0);
    }

    fn deliver(&mut self, members: &mut Members) {
        if self.messages_read == self.reading.messages.len() {
            self.reading.clear();
            std::mem::swap(&mut self.reading, &mut self.writing);
            (self.messages_read, self.dests_read) = (0, 0);
        }
        // What is sent meanwhile goes to the other list.
        let dests = std::mem::take(&mut self.reading.dests);
        while let Some(&RoundInFlight {
            due,
            message,
            count,
        }) = self.reading.messages.get(self.messages_read)
        {
            if due > members.shared.now || members.counters.over {
                break;
            }
            let from = self.dests_read;
            self.messages_read += 1;
            self.dests_read += count as usize;
            let mut left = &dests[from..self.dests_read];
            while !left.is_empty() && !members.counters.over {
                let acts;
                (acts, left) = members.receive(left, message, None);
                if let Some(node) = acts {
                    self.send(members, node);
                }
            }
        }
        self.reading.dests = dests;
    }
}
