//! Faults that apply when a message is sent: loss, duplication, bandwidth limits, replaced latency
//! and added delay.
//!
//! Each fault has its own random stream and draws from it once per message on its links, regardless
//! of what other faults do to that message. A duplicate draws only from the stream of the fault
//! that created it. Starting or ending a fault therefore changes neither the draws of other faults
//! nor the base latencies.

use rand::distr::{Bernoulli, Distribution};
use rustc_hash::FxHashMap;
use swelkie_protocol::{Rng, Seed, Time};

use super::latency::Sampler;
use super::{Endpoint, FaultId, Filter, Links, Packet};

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
    /// The given fault duplicated the message. Holds the due times of the original and the copy.
    Twice(FaultId, Time, Time),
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
        let (mut loss, mut duplicator) = (None, None);
        for (index, fault) in self.active.iter_mut().enumerate() {
            let (SendEffect::Loss(bernoulli) | SendEffect::Duplicate(bernoulli)) = fault.effect
            else {
                continue;
            };
            if fault.covers && bernoulli.sample(&mut fault.rng) {
                fault.applied = true;
                if let SendEffect::Loss(_) = fault.effect {
                    loss.get_or_insert(fault.id);
                } else {
                    duplicator.get_or_insert((index, fault.id));
                }
            }
        }
        let latency = self.latency(message.latency, None);
        let route = if let Some(id) = loss {
            Route::Lost(id)
        } else {
            let due = Time(self.transmit(message).0.saturating_add(latency));
            match duplicator {
                None => Route::Once(due),
                Some((index, id)) => Route::Twice(id, due, self.duplicate(message, index)),
            }
        };
        self.count_affected(loss.is_some());
        route
    }

    /// Returns the due time of the duplicate created by the fault at `index`.
    fn duplicate(&mut self, message: Outgoing, index: usize) -> Time {
        let mut rng = self.active[index].rng.clone();
        let base = message.sampler.sample(&mut rng);
        let latency = self.latency(base, Some(&mut rng));
        self.active[index].rng = rng;
        Time(self.transmit(message).0.saturating_add(latency))
    }

    /// Returns the latency in nanoseconds, given the fault-free latency `base`.
    ///
    /// Faults draw from `stream` if it is given, and otherwise from their own streams.
    fn latency(&mut self, base: u64, mut stream: Option<&mut Rng>) -> u64 {
        let (mut latency, mut extra) = (base, 0u64);
        let mut replaced_by = None;
        for (index, fault) in self.active.iter_mut().enumerate() {
            if !fault.covers {
                continue;
            }
            let rng = stream.as_deref_mut().unwrap_or(&mut fault.rng);
            let delay = match &fault.effect {
                SendEffect::Delay(delay) => delay.sample(rng),
                SendEffect::Reorder(bernoulli, delay) if bernoulli.sample(rng) => delay.sample(rng),
                SendEffect::Latency(sampler) => {
                    latency = sampler.sample(rng);
                    replaced_by = Some(index);
                    0
                }
                _ => 0,
            };
            fault.applied |= delay > 0;
            extra = extra.saturating_add(delay);
        }
        if let Some(index) = replaced_by {
            self.active[index].applied |= latency != base;
        }
        latency.saturating_add(extra)
    }

    /// Queues the message on its link and returns the time at which its transmission ends. Returns
    /// the send time if the link has no bandwidth limit.
    fn transmit(&mut self, message: Outgoing) -> Time {
        let mut lowest: Option<(&mut bool, f64)> = None;
        for fault in &mut self.active {
            if let SendEffect::Bandwidth(rate) = fault.effect
                && fault.covers
                && lowest.as_ref().is_none_or(|(_, lowest)| rate < *lowest)
            {
                lowest = Some((&mut fault.applied, rate));
            }
        }
        let Some((applied, rate)) = lowest else {
            return message.now;
        };
        let transmission_time = (f64::from(message.size) * 1e9 / rate).round() as u64;
        let busy_until = self
            .busy_until
            .entry((message.src, message.dest))
            .or_default();
        *busy_until = Time(
            message
                .now
                .max(*busy_until)
                .0
                .saturating_add(transmission_time),
        );
        *applied |= *busy_until > message.now;
        *busy_until
    }

    /// Updates the faults' message counts. A lost message counts only toward loss faults.
    fn count_affected(&mut self, lost: bool) {
        for fault in &mut self.active {
            let applied = std::mem::take(&mut fault.applied);
            if applied && (!lost || matches!(fault.effect, SendEffect::Loss(_))) {
                fault.affected += 1;
            }
        }
    }
}
