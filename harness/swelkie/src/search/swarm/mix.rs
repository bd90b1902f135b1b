//! Draws the kinds of fault that one run enables.
//!
//! A run enables only a few kinds, because one kind often hides the effects of another. For
//! example, a restart clears the state that a long partition has built up.

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::FaultKind::{
    self, Bandwidth, Clock, DiskError, Duplicate, Hold, Kill, Latency, Loss, OneWay, Partition,
    Pause, Power, Reorder, Restart, Slow, Stop,
};
use swelkie_protocol::Rng;

use crate::search::profile::Profile;

/// The faults that cut a node off for a while, with relative weights.
const OUTAGES: [(FaultKind, f64); 5] = [
    (Partition, 6.0),
    (Hold, 2.5),
    (OneWay, 1.5),
    (Slow, 1.0),
    (Pause, 0.6),
];

/// The faults that end a process, with relative weights.
const CRASHES: [(FaultKind, f64); 4] = [(Power, 2.0), (Kill, 1.0), (Restart, 1.0), (Stop, 1.0)];

/// The faults that react to a rare message, with relative weights.
const REACTIONS: [(FaultKind, f64); 6] = [
    (Partition, 2.0),
    (Hold, 2.0),
    (OneWay, 1.0),
    (Power, 2.0),
    (Restart, 1.0),
    (Kill, 0.2),
];

/// The faults that can outlast a node's retries and buffers, with relative weights.
const LONG_OUTAGES: [(FaultKind, f64); 6] = [
    (Partition, 4.0),
    (OneWay, 1.0),
    (Hold, 0.5),
    (Pause, 0.5),
    (Kill, 1.0),
    (Power, 0.5),
];

/// The faults that degrade a whole run, with the probability of each.
const CONDITIONS: [(FaultKind, f64); 7] = [
    (Reorder, 0.3),
    (Clock, 0.2),
    (Loss, 0.15),
    (Duplicate, 0.15),
    (Latency, 0.3),
    (Bandwidth, 0.3),
    (DiskError, 0.8),
];

/// The probability that a run has one long outage, instead of series and reactions.
const LONG_OUTAGE_CHANCE: f64 = 0.06;
/// The probabilities of a first and of a second series of outages.
const OUTAGE_CHANCES: [f64; 2] = [0.9, 0.2];
/// The probability of a series of crashes.
const CRASH_CHANCE: f64 = 0.45;
/// The probability that crashes follow the disk errors of a run.
const DISK_ERROR_CRASH_CHANCE: f64 = 0.85;
/// The probabilities of a first and of a second reaction.
const REACTION_CHANCES: [f64; 2] = [0.75, 0.2];

/// The kinds of fault in one run, by the way in which they are scheduled.
#[derive(Debug, Default)]
pub(super) struct Mix {
    /// A fault that happens once, for most of the run.
    pub long_outage: Option<FaultKind>,
    /// Faults that each repeat throughout the run.
    pub series: Vec<FaultKind>,
    /// Faults that each react to a rare type of message.
    pub reactions: Vec<FaultKind>,
    /// Faults that are active throughout the run.
    pub conditions: Vec<FaultKind>,
    /// A crash that follows disk errors. Only a restart shows what a node has failed to store.
    pub after_disk_errors: Option<FaultKind>,
}

impl Mix {
    /// Draws a mix of the `available` kinds, which is empty only if `available` is.
    pub(super) fn draw(available: &[FaultKind], profile: &Profile, rng: &mut Rng) -> Mix {
        let has_rare_messages = !profile.rare_messages().is_empty();
        let mut chooser = Chooser { available, rng };

        // Every part of a mix is optional, but a run without faults would be wasted.
        loop {
            let mix = Mix::draw_once(&mut chooser, has_rare_messages);
            if !mix.kinds().is_empty() || available.is_empty() {
                return mix;
            }
        }
    }

    /// Draws each part of a mix with its own probability, so the result may be empty.
    fn draw_once(chooser: &mut Chooser, has_rare_messages: bool) -> Mix {
        let mut mix = Mix {
            long_outage: chooser.choose(LONG_OUTAGE_CHANCE, &LONG_OUTAGES),
            ..Mix::default()
        };

        // A long outage lasts for most of the run, so it replaces the series and the reactions.
        if mix.long_outage.is_none() {
            // Each chance is a separate draw, which adds at most one fault.
            for chance in OUTAGE_CHANCES {
                mix.series.extend(chooser.choose(chance, &OUTAGES));
            }
            mix.series.extend(chooser.choose(CRASH_CHANCE, &CRASHES));
            if has_rare_messages {
                for chance in REACTION_CHANCES {
                    mix.reactions.extend(chooser.choose(chance, &REACTIONS));
                }
            }
        }

        // Conditions are independent, so each is drawn from a table of its own.
        for (kind, chance) in CONDITIONS {
            mix.conditions
                .extend(chooser.choose(chance, &[(kind, 1.0)]));
        }
        if mix.conditions.contains(&DiskError) {
            mix.after_disk_errors = chooser.choose(DISK_ERROR_CRASH_CHANCE, &CRASHES);
        }
        mix
    }

    /// Returns each enabled kind once.
    pub(super) fn kinds(&self) -> Vec<FaultKind> {
        FaultKind::ALL
            .into_iter()
            .filter(|kind| self.contains(*kind))
            .collect()
    }

    fn contains(&self, kind: FaultKind) -> bool {
        self.long_outage == Some(kind)
            || self.series.contains(&kind)
            || self.reactions.contains(&kind)
            || self.conditions.contains(&kind)
            || self.after_disk_errors == Some(kind)
    }
}

/// Draws kinds from weighted tables, leaving out those that are not available.
struct Chooser<'a> {
    available: &'a [FaultKind],
    rng: &'a mut Rng,
}

impl Chooser<'_> {
    /// With the given `probability`, returns an available kind from `table`, if there is one.
    fn choose(&mut self, probability: f64, table: &[(FaultKind, f64)]) -> Option<FaultKind> {
        let mut candidates = table.to_vec();
        candidates.retain(|(kind, _)| self.available.contains(kind));
        let (kind, _) = candidates
            .choose_weighted(self.rng, |(_, weight)| *weight)
            .ok()?;
        self.rng.random_bool(probability).then_some(*kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `Mix::draw` would never return if the only available kind were in none of these tables.
    #[test]
    fn every_kind_has_a_weight() {
        let weighted = [&OUTAGES[..], &CRASHES, &CONDITIONS].concat();
        for kind in FaultKind::ALL {
            assert!(weighted.iter().any(|(other, _)| *other == kind), "{kind}");
        }
    }
}
