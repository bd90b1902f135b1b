//! Draws the kinds of fault that one run enables.
//!
//! A run enables only a few kinds, because one kind often hides the effects of another. For
//! example, a restart clears the state that a long partition has built up.

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::FaultKind::{
    self, Bandwidth, Clock, DiskError, Duplicate, Hold, Kill, Latency, Loss, OneWay, Partition,
    Pause, Power, Reorder, Reset, Restart, Slow, Stop,
};
use swelkie_protocol::Rng;

use super::SMALL_CLUSTER;
use super::load::Shape;
use super::schedule::Setting;

/// The faults that cut a node off for a while, with relative weights.
const OUTAGES: [(FaultKind, f64); 5] = [
    (Partition, 6.0),
    (Hold, 2.5),
    (OneWay, 1.5),
    (Slow, 1.8),
    (Pause, 0.8),
];

/// The faults that break connections.
const RESETS: [(FaultKind, f64); 1] = [(Reset, 1.0)];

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

/// The faults that make one end of a message restart, with relative weights.
const DOUBLE_CRASHES: [(FaultKind, f64); 3] = [(Power, 3.0), (Restart, 1.0), (Kill, 0.5)];

/// The faults that remove the other end of that message for a while, with relative weights.
const DOUBLE_OUTAGES: [(FaultKind, f64); 5] = [
    (Partition, 4.0),
    (Hold, 1.5),
    (OneWay, 0.5),
    (Kill, 0.7),
    (Power, 0.7),
];

/// The faults that make responses late, with relative weights.
const DELAYS: [(FaultKind, f64); 2] = [(Slow, 1.5), (Hold, 1.0)];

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
const CONDITIONS: [(FaultKind, f64); 8] = [
    (Slow, 0.12),
    (Reorder, 0.3),
    (Clock, 0.2),
    (Loss, 0.15),
    (Duplicate, 0.15),
    (Latency, 0.3),
    (Bandwidth, 0.3),
    (DiskError, 0.8),
];

/// The probability of a condition in the runs that it suits best.
const SUITED_CONDITION_CHANCE: f64 = 0.4;

/// The probability that a bulk run has a long outage, after which a node needs a snapshot.
const BULK_OUTAGE_CHANCE: f64 = 0.25;
/// The probability that a run with a long outage has no other faults, apart from conditions.
const LONE_OUTAGE_CHANCE: f64 = 0.6;
/// The probability of a double fault, which replaces the series of crashes and the reactions.
const DOUBLE_FAULT_CHANCE: f64 = 0.3;
/// The probability that a run without a double fault has late responses instead.
const LATE_RESPONSE_CHANCE: f64 = 0.12;
/// That probability in a burst. A late response misleads a node only briefly, so it takes frequent
/// operations to observe the mistake.
const BURST_LATE_RESPONSE_CHANCE: f64 = 0.3;
/// The probability of a series of outages in addition to a double fault or late responses.
const ADDED_OUTAGE_CHANCE: f64 = 0.5;
/// The probability of crashes in the middle of snapshots and compactions.
const MAINTENANCE_CRASH_CHANCE: f64 = 0.25;
/// That probability in a bulk run, which is the most likely to have any snapshots.
const BULK_MAINTENANCE_CRASH_CHANCE: f64 = 0.8;
/// The probabilities of a first and of a second series of outages.
const OUTAGE_CHANCES: [f64; 2] = [0.9, 0.2];
/// The probability of a series of resets. They are brief, so they hide no other fault.
const RESET_CHANCE: f64 = 0.35;
/// The probability of a series of crashes.
const CRASH_CHANCE: f64 = 0.45;
/// The probability that crashes follow the disk errors of a run.
const DISK_ERROR_CRASH_CHANCE: f64 = 0.85;
/// The probabilities of a first and of a second reaction.
const REACTION_CHANCES: [f64; 2] = [0.75, 0.2];

/// The kinds of two faults that hit the two ends of one message.
#[derive(Clone, Copy, Debug)]
pub(super) struct DoubleFault {
    pub crash: FaultKind,
    pub outage: FaultKind,
}

/// The kinds of fault in one run, by the way in which they are scheduled.
#[derive(Debug, Default)]
pub(super) struct Mix {
    /// A fault that happens once, for most of the run.
    pub long_outage: Option<FaultKind>,
    /// Faults that each repeat throughout the run.
    pub series: Vec<FaultKind>,
    /// Faults that each react to a rare type of message.
    pub reactions: Vec<FaultKind>,
    /// Two faults that repeatedly start on the same message.
    pub double_fault: Option<DoubleFault>,
    /// A fault that repeatedly delays the responses to a request.
    pub late_responses: Option<FaultKind>,
    /// A crash that waits for the calls with which a node replaces its files.
    pub maintenance_crash: Option<FaultKind>,
    /// Faults that are active throughout the run.
    pub conditions: Vec<FaultKind>,
    /// A crash that follows disk errors. Only a restart shows what a node has failed to store.
    pub after_disk_errors: Option<FaultKind>,
}

impl Mix {
    /// Draws a mix of the `available` kinds, which is empty only if `available` is.
    pub(super) fn draw(available: &[FaultKind], run: &Setting, rng: &mut Rng) -> Mix {
        let mut chooser = Chooser { available, rng };

        // Every part of a mix is optional, but a run without faults would be wasted.
        let mut mix = Mix::default();
        while mix.kinds().is_empty() && !available.is_empty() {
            mix = Mix::draw_once(&mut chooser, run);
        }

        // These crashes may never fire, so they are not enough for a run.
        if run.has_disk {
            let chance = if run.shape == Shape::Bulk {
                BULK_MAINTENANCE_CRASH_CHANCE
            } else {
                MAINTENANCE_CRASH_CHANCE
            };
            mix.maintenance_crash = chooser.choose(chance, &CRASHES);
        }
        mix
    }

    /// Draws each part of a mix with its own probability, so the result may be empty.
    fn draw_once(chooser: &mut Chooser, run: &Setting) -> Mix {
        let long_outage_chance = match run.shape {
            Shape::LongOutage => 1.0,
            Shape::Bulk => BULK_OUTAGE_CHANCE,
            Shape::Steady | Shape::Brief | Shape::Burst => 0.0,
        };
        let mut mix = Mix {
            long_outage: chooser.choose(long_outage_chance, &LONG_OUTAGES),
            ..Mix::default()
        };

        if mix.long_outage.is_none() || !chooser.rng.random_bool(LONE_OUTAGE_CHANCE) {
            mix.draw_repeating_faults(chooser, run);
        }
        mix.series.extend(chooser.choose(RESET_CHANCE, &RESETS));

        // Conditions are independent, so each is drawn from a table of its own.
        for (kind, usual_chance) in CONDITIONS {
            let chance = if suits(kind, run) {
                SUITED_CONDITION_CHANCE
            } else {
                usual_chance
            };
            mix.conditions
                .extend(chooser.choose(chance, &[(kind, 1.0)]));
        }
        if mix.conditions.contains(&DiskError) {
            mix.after_disk_errors = chooser.choose(DISK_ERROR_CRASH_CHANCE, &CRASHES);
        }
        mix
    }

    /// Draws a double fault, late responses, or else crashes and reactions, along with outages.
    fn draw_repeating_faults(&mut self, chooser: &mut Chooser, run: &Setting) {
        if !run.profile.roles.is_empty()
            && let Some(crash) = chooser.choose(DOUBLE_FAULT_CHANCE, &DOUBLE_CRASHES)
            && let Some(outage) = chooser.choose(1.0, &DOUBLE_OUTAGES)
        {
            self.double_fault = Some(DoubleFault { crash, outage });
        } else if !run.profile.requests().is_empty() {
            let chance = if run.shape == Shape::Burst {
                BURST_LATE_RESPONSE_CHANCE
            } else {
                LATE_RESPONSE_CHANCE
            };
            self.late_responses = chooser.choose(chance, &DELAYS);
        }

        // These patterns need a cluster that works most of the time.
        if self.double_fault.is_some() || self.late_responses.is_some() {
            self.series
                .extend(chooser.choose(ADDED_OUTAGE_CHANCE, &OUTAGES));
            return;
        }

        // Each chance is a separate draw, which adds at most one fault.
        for chance in OUTAGE_CHANCES {
            self.series.extend(chooser.choose(chance, &OUTAGES));
        }
        self.series.extend(chooser.choose(CRASH_CHANCE, &CRASHES));
        if !run.profile.rare_messages().is_empty() {
            for chance in REACTION_CHANCES {
                self.reactions.extend(chooser.choose(chance, &REACTIONS));
            }
        }
    }

    /// Returns each enabled kind once.
    pub(super) fn kinds(&self) -> Vec<FaultKind> {
        FaultKind::ALL
            .into_iter()
            .filter(|kind| self.contains(*kind))
            .collect()
    }

    fn contains(&self, kind: FaultKind) -> bool {
        let double_kinds = self.double_fault.map(|both| [both.crash, both.outage]);
        self.long_outage == Some(kind)
            || self.late_responses == Some(kind)
            || self.maintenance_crash == Some(kind)
            || double_kinds.is_some_and(|kinds| kinds.contains(&kind))
            || self.series.contains(&kind)
            || self.reactions.contains(&kind)
            || self.conditions.contains(&kind)
            || self.after_disk_errors == Some(kind)
    }
}

/// Returns `true` if some bugs need both the condition `kind` and a run like `run`.
fn suits(kind: FaultKind, run: &Setting) -> bool {
    match kind {
        // With three nodes, one response is a quorum, so counting it twice does no harm.
        Duplicate => run.nodes.len() > SMALL_CLUSTER,
        // A sequence number wraps if there are many operations while the clock is behind.
        Clock => run.shape == Shape::Bulk,
        _ => false,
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
        let weighted = [&OUTAGES[..], &RESETS, &CRASHES, &CONDITIONS].concat();
        for kind in FaultKind::ALL {
            assert!(weighted.iter().any(|(other, _)| *other == kind), "{kind}");
        }
    }
}
