//! Latencies are drawn for each message, or uplinks make some wait: destinations and numbers of messages wait in a
//! calendar.
//!
//! Where time matters: with a million nodes the messages are far larger than a cache, and
//! which one is next is as good as random. The calendar knows it some messages ahead, so
//! that it can be fetched from memory while those are delivered.

use swelkie_network::Sampler;
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::{Loss, Transport, Uplink};
use crate::calendar::Calendar;
use crate::conditions::Conditions;
use crate::members::Members;

/// See the module.
#[derive(Debug)]
pub struct Random {
    latency: Sampler,
    rng: Rng,
    loss: Loss,
    uplink: Uplink,
    /// Destination and message.
    calendar: Calendar<(Peer, u32)>,
}

/// So many messages ahead one is fetched.
const AHEAD: usize = 16;

impl Random {
    /// # Panics
    /// If the loss is not a probability, or the latency has no mean (a Pareto tail
    /// index of 1 or below).
    pub fn new(conditions: &Conditions) -> Self {
        let nanos = conditions.latency.mean.as_nanos();
        Random {
            latency: conditions.latency.sampler(),
            rng: Seed(0).rng(),
            loss: Loss::new(conditions.loss),
            uplink: Uplink::new(conditions),
            calendar: Calendar::new(u64::try_from(nanos).unwrap_or(u64::MAX)),
        }
    }
}

impl Transport for Random {
    fn reset(&mut self, seed: Seed) {
        self.rng = seed.fork("latency");
        self.loss.reset(seed);
        self.uplink.reset();
        self.calendar.clear();
    }

    fn next_due(&self) -> Time {
        self.calendar.next_due().unwrap_or(Time::MAX)
    }

    fn send(&mut self, members: &mut Members, from: Peer) {
        let now = members.shared.now;
        let mut dests = members.shared.effects.dests.as_slice();
        for multicast in &members.shared.messages {
            members.counters.sent(now, multicast);
            let (own, rest) = dests.split_at(multicast.count as usize);
            dests = rest;
            let mut lost = 0;
            for &dest in own {
                // What is lost draws its latency all the same, as in the network.
                let latency = self.latency.sample(&mut self.rng);
                let left = self.uplink.leaves(now, from, multicast.bytes);
                if self.loss.loses() {
                    lost += 1;
                } else {
                    let due = Time(left.0.saturating_add(latency));
                    self.calendar.push(due, (dest, multicast.message));
                }
            }
            if lost > 0 {
                members.counters.trial.traffic.dropped += lost;
                members.nodes.copies(multicast.message, -(lost as i32));
            }
        }
        members.finish(from, 0);
    }

    fn deliver(&mut self, members: &mut Members) {
        let Some((_, (node, message))) = self.calendar.pop() else {
            return;
        };
        let soon = self.calendar.ahead(AHEAD).map(|(_, message)| message);
        let (acts, _) = members.receive(&[node], message, soon);
        if acts.is_some() {
            self.send(members, node);
        }
    }
}
