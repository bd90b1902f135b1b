//! Faults that apply when a message is sent: loss, duplication, bandwidth limits, replaced latency
//! and added delay.
//!
//! Each fault has its own random stream and draws from it for every message that it covers,
//! regardless of what other faults do to that message. A duplicate draws only from the stream of
//! the fault that created it. Starting or ending a fault therefore changes neither the draws of
//! other faults nor the base latencies.

use rand::distr::{Bernoulli, Distribution};
use rustc_hash::FxHashMap;
use swelkie_protocol::{Rng, Seed, Time};

use crate::fault::{FaultId, Filter};
use crate::latency::Sampler;
use crate::links::{Endpoint, Links};
use crate::packet::Packet;

const NANOS_PER_SECOND: f64 = 1e9;

/// The effect of a send-time fault, with its distributions ready to sample.
#[derive(Clone, Debug)]
pub(crate) enum SendEffect {
    Loss(Bernoulli),
    Duplicate(Bernoulli),
    Reorder(Bernoulli, Sampler),
    Delay(Sampler),
    Latency(Sampler),
    /// Bytes per second.
    Bandwidth(f64),
}

impl SendEffect {
    /// Draws the nanoseconds by which this effect delays a message, if it delays the message.
    fn draw_delay(&self, rng: &mut Rng) -> Option<u64> {
        match self {
            SendEffect::Delay(delay) => Some(delay.sample(rng)),
            SendEffect::Reorder(chance, delay) if chance.sample(rng) => Some(delay.sample(rng)),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
struct ActiveFault {
    id: FaultId,
    links: Links,
    effect: SendEffect,
    rng: Rng,
    affected: u64,
    /// `true` if the fault's links and the filter select the current message.
    covers: bool,
    /// `true` if the fault affected the current message or its duplicate.
    applied: bool,
}

/// The combined effect of all send-time faults on a message.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Route {
    /// The given fault dropped the message.
    Lost(FaultId),
    /// The message is due at the given time.
    Once(Time),
    /// A fault duplicated the message.
    Twice {
        fault: FaultId,
        /// The due time of the original.
        due: Time,
        copy_due: Time,
    },
}

/// The outcome of the draws of all loss and duplication faults for one message.
#[derive(Default)]
struct Draws {
    /// The first fault that dropped the message.
    lost_by: Option<FaultId>,
    /// The index in [`SendFaults::active`] of the first fault that duplicated the message.
    duplicated_by: Option<usize>,
}

/// The properties of a message that send-time faults depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outgoing<'a> {
    pub now: Time,
    pub src: Endpoint,
    pub dest: Endpoint,
    pub size: u32,
    /// The link's base latency distribution, from which a duplicate draws its latency.
    pub sampler: &'a Sampler,
    /// The base latency drawn for the original message, in nanoseconds.
    pub latency: u64,
}

/// The active send-time faults, in the order they started.
#[derive(Clone, Debug, Default)]
pub(crate) struct SendFaults {
    active: Vec<ActiveFault>,
    /// For each bandwidth-limited link, the time at which it finishes its queued transmissions.
    busy_until: FxHashMap<(Endpoint, Endpoint), Time>,
}

impl SendFaults {
    pub(crate) fn is_empty(&self) -> bool {
        self.active.is_empty()
    }

    /// Restarts the active faults with a new seed.
    pub(crate) fn reset(&mut self, seed: Seed) {
        for fault in &mut self.active {
            fault.rng = fault.id.rng(seed);
            fault.affected = 0;
        }
        self.busy_until.clear();
    }

    pub(crate) fn start(&mut self, id: FaultId, links: Links, effect: SendEffect, rng: Rng) {
        self.active.push(ActiveFault {
            id,
            links,
            effect,
            rng,
            affected: 0,
            covers: false,
            applied: false,
        });
    }

    /// Ends a fault. Returns the number of messages it affected, or `None` if it is not active.
    pub(crate) fn end(&mut self, now: Time, id: FaultId) -> Option<u64> {
        let index = self.active.iter().position(|fault| fault.id == id)?;
        let ended = self.active.remove(index);

        // Keep only the links whose queues still delay later messages.
        self.busy_until.retain(|_, until| *until > now);
        Some(ended.affected)
    }

    pub(crate) fn affected(&self, id: FaultId) -> Option<u64> {
        let fault = self.active.iter().find(|fault| fault.id == id);
        fault.map(|fault| fault.affected)
    }

    /// Determines the faults that cover the next message to be routed.
    pub(crate) fn select<P>(&mut self, packet: &Packet<P>, filter: &mut impl Filter<P>) {
        for fault in &mut self.active {
            fault.covers =
                fault.links.contains(packet.src, packet.dest) && filter.applies(fault.id, packet);
        }
    }

    /// Applies the faults that [`SendFaults::select`] has chosen to a message.
    pub(crate) fn route(&mut self, message: Outgoing) -> Route {
        let draws = self.draw_loss_and_duplication();
        // The delays are drawn even for a lost message, so that loss does not shift other streams.
        let latency = self.draw_latency(message.latency, None);

        let route = if let Some(fault) = draws.lost_by {
            Route::Lost(fault)
        } else {
            let due = self.due_time(message, latency);
            match draws.duplicated_by {
                None => Route::Once(due),
                Some(index) => Route::Twice {
                    fault: self.active[index].id,
                    due,
                    copy_due: self.route_duplicate(message, index),
                },
            }
        };

        self.count_affected(route);
        route
    }

    fn draw_loss_and_duplication(&mut self) -> Draws {
        let mut draws = Draws::default();
        for (index, fault) in self.active.iter_mut().enumerate() {
            if !fault.covers {
                continue;
            }
            match fault.effect {
                SendEffect::Loss(chance) if chance.sample(&mut fault.rng) => {
                    fault.applied = true;
                    draws.lost_by.get_or_insert(fault.id);
                }
                SendEffect::Duplicate(chance) if chance.sample(&mut fault.rng) => {
                    fault.applied = true;
                    draws.duplicated_by.get_or_insert(index);
                }
                _ => {}
            }
        }
        draws
    }

    /// Returns the due time of the duplicate created by the fault at `index`.
    fn route_duplicate(&mut self, message: Outgoing, index: usize) -> Time {
        // The stream is copied out and back, because `draw_latency` borrows all faults.
        let mut rng = self.active[index].rng.clone();
        let base = message.sampler.sample(&mut rng);
        let latency = self.draw_latency(base, Some(&mut rng));
        self.active[index].rng = rng;

        self.due_time(message, latency)
    }

    /// Returns the latency in nanoseconds, given the fault-free latency `base`.
    ///
    /// Only the faults that cover the current message take part. A `latency` fault replaces
    /// `base`, and delays are added on top. Each fault that changes the result is marked as
    /// applied.
    ///
    /// Faults draw from `stream` if it is given, and otherwise from their own streams.
    fn draw_latency(&mut self, base: u64, mut stream: Option<&mut Rng>) -> u64 {
        let mut latency = base;
        let mut replaced_by = None;
        let mut total_delay = 0u64;
        for (index, fault) in self.active.iter_mut().enumerate() {
            if !fault.covers {
                continue;
            }

            let rng = stream.as_deref_mut().unwrap_or(&mut fault.rng);
            if let SendEffect::Latency(sampler) = &fault.effect {
                latency = sampler.sample(rng);
                replaced_by = Some(index);
            } else if let Some(delay) = fault.effect.draw_delay(rng) {
                fault.applied |= delay > 0;
                total_delay = total_delay.saturating_add(delay);
            }
        }

        // Of several replacements, only the most recent one takes effect.
        if let Some(index) = replaced_by {
            self.active[index].applied |= latency != base;
        }
        latency.saturating_add(total_delay)
    }

    /// Transmits the message and returns the time at which it is due, `latency` nanoseconds later.
    fn due_time(&mut self, message: Outgoing, latency: u64) -> Time {
        Time(self.transmit(message).0.saturating_add(latency))
    }

    /// Queues the message on its link and returns the time at which its transmission ends. Returns
    /// the send time if the link has no bandwidth limit.
    fn transmit(&mut self, message: Outgoing) -> Time {
        let Some((index, rate)) = self.lowest_bandwidth() else {
            return message.now;
        };

        let duration = (f64::from(message.size) * NANOS_PER_SECOND / rate).round() as u64;
        let busy_until = self
            .busy_until
            .entry((message.src, message.dest))
            .or_default();
        let start = message.now.max(*busy_until);
        let end = Time(start.0.saturating_add(duration));
        *busy_until = end;

        self.active[index].applied |= end > message.now;
        end
    }

    /// Returns the index and the rate of the lowest bandwidth limit on the current message. Of
    /// equal limits, the oldest wins.
    fn lowest_bandwidth(&self) -> Option<(usize, f64)> {
        let mut lowest = None;
        for (index, fault) in self.active.iter().enumerate() {
            if let SendEffect::Bandwidth(rate) = fault.effect
                && fault.covers
                && lowest.is_none_or(|(_, lowest_rate)| rate < lowest_rate)
            {
                lowest = Some((index, rate));
            }
        }
        lowest
    }

    /// Updates the faults' message counts. A lost message counts only toward loss faults.
    fn count_affected(&mut self, route: Route) {
        let is_lost = matches!(route, Route::Lost(_));
        for fault in &mut self.active {
            let applied = std::mem::take(&mut fault.applied);
            if applied && (!is_lost || matches!(fault.effect, SendEffect::Loss(_))) {
                fault.affected += 1;
            }
        }
    }
}
