//! Draws the kinds of fault that one run enables.
//!
//! A run enables only a few kinds, because one kind often hides the effects of another. For
//! example, a restart clears the state that a long partition has built up.

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::FaultKind::{
    self, Bandwidth, Clock, Corrupt, DiskError, Duplicate, Hold, Kill, Latency, Loss, OneWay,
    Partition, Pause, Power, Reorder, Reset, Restart, Slow, Stop,
};
use swelkie_protocol::Rng;

use super::SMALL_CLUSTER;
use super::load::Shape;
use super::scenario::Scenario;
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
const CONDITIONS: [(FaultKind, f64); 9] = [
    (Slow, 0.12),
    (Reorder, 0.3),
    (Clock, 0.2),
    (Loss, 0.15),
    (Duplicate, 0.15),
    (Latency, 0.3),
    (Bandwidth, 0.3),
    (DiskError, 0.8),
    (Corrupt, 0.8),
];

/// The probability of a condition in the runs that it suits best.
const SUITED_CONDITION_CHANCE: f64 = 0.4;
/// The factor by which other conditions are less likely in a scenario, which they could disturb.
const SCENARIO_CONDITION_FACTOR: f64 = 0.5;

/// The probability that a bulk run has a long outage, after which a node needs a snapshot.
const BULK_OUTAGE_CHANCE: f64 = 0.25;
/// The probability that a run with a long outage has no other faults, apart from conditions.
const LONE_OUTAGE_CHANCE: f64 = 0.6;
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
/// The probability that outages make the cluster depend on a corrupted node.
const CORRUPTION_OUTAGE_CHANCE: f64 = 0.75;
/// The probabilities of a first and of a second reaction.
const REACTION_CHANCES: [f64; 2] = [0.75, 0.2];

/// The kinds of fault in one run, by the way in which they are scheduled.
#[derive(Debug, Default)]
pub(super) struct Mix {
    /// A fault that happens once, for most of the run.
    pub long_outage: Option<FaultKind>,
    /// Faults that each repeat throughout the run.
    pub series: Vec<FaultKind>,
    /// Faults that each react to a rare type of message or log line.
    pub reactions: Vec<FaultKind>,
    /// A pattern of faults that replaces the outages, crashes and reactions.
    pub scenario: Option<Scenario>,
    /// A crash that waits for the calls with which a node replaces its files.
    pub maintenance_crash: Option<FaultKind>,
    /// Faults that are active throughout the run.
    pub conditions: Vec<FaultKind>,
    /// A crash that follows disk errors. Only a restart shows what a node has failed to store.
    pub after_disk_errors: Option<FaultKind>,
    /// The outages before and after each corruption.
    pub around_corruption: Option<FaultKind>,
}

impl Mix {
    /// Draws a mix of the `available` kinds, which is empty only if `available` is.
    pub(super) fn draw(available: &[FaultKind], run: &Setting, rng: &mut Rng) -> Mix {
        let mut chooser = Chooser::new(available, rng);

        // Every part of a mix is optional, but a run without faults would be wasted.
        let mut mix = Mix::default();
        while mix.kinds().is_empty() && !available.is_empty() {
            mix = Mix::draw_once(&mut chooser, run);
        }

        // These crashes may never fire, so they are not enough for a run.
        if run.has_disk && mix.scenario.is_none() {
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
        let mut mix = Mix::default();
        match run.shape {
            Shape::Scenario(scenario) => mix.scenario = Some(scenario),
            Shape::LongOutage => mix.long_outage = chooser.pick(&LONG_OUTAGES),
            Shape::Bulk => mix.long_outage = chooser.choose(BULK_OUTAGE_CHANCE, &LONG_OUTAGES),
            Shape::Steady | Shape::Brief | Shape::Burst | Shape::Contention => {}
        }

        let has_lone_outage =
            mix.long_outage.is_some() && chooser.rng.random_bool(LONE_OUTAGE_CHANCE);
        if mix.scenario.is_none() && !has_lone_outage {
            mix.draw_repeating_faults(chooser, run);
        }
        mix.series.extend(chooser.choose(RESET_CHANCE, &RESETS));

        // Conditions are independent, so each is drawn from a table of its own.
        for (kind, usual_chance) in CONDITIONS {
            let chance = if suits(kind, run) {
                SUITED_CONDITION_CHANCE
            } else if mix.scenario.is_some() && !matches!(kind, DiskError | Corrupt) {
                usual_chance * SCENARIO_CONDITION_FACTOR
            } else {
                usual_chance
            };
            mix.conditions
                .extend(chooser.choose(chance, &[(kind, 1.0)]));
        }
        if mix.conditions.contains(&DiskError) {
            mix.after_disk_errors = chooser.choose(DISK_ERROR_CRASH_CHANCE, &CRASHES);
        }
        if mix.conditions.contains(&Corrupt) && run.nodes.len() >= SMALL_CLUSTER {
            let outages = [(Partition, 1.0), (Kill, 1.0)];
            mix.around_corruption = chooser.choose(CORRUPTION_OUTAGE_CHANCE, &outages);
        }
        mix
    }

    /// Draws series of outages and crashes, and reactions.
    fn draw_repeating_faults(&mut self, chooser: &mut Chooser, run: &Setting) {
        // Each chance is a separate draw, which adds at most one fault.
        for chance in OUTAGE_CHANCES {
            self.series.extend(chooser.choose(chance, &OUTAGES));
        }
        self.series.extend(chooser.choose(CRASH_CHANCE, &CRASHES));
        if !run.profile.rare_messages().is_empty() || !run.profile.rare_logs.is_empty() {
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
        self.long_outage == Some(kind)
            || self.maintenance_crash == Some(kind)
            || self
                .scenario
                .is_some_and(|scenario| scenario.contains(kind))
            || self.series.contains(&kind)
            || self.reactions.contains(&kind)
            || self.conditions.contains(&kind)
            || self.after_disk_errors == Some(kind)
            || self.around_corruption == Some(kind)
    }
}

/// Returns `true` if some bugs need both the condition `kind` and a run like `run`.
fn suits(kind: FaultKind, run: &Setting) -> bool {
    match kind {
        // With three nodes, one response is a quorum, so counting it twice does no harm.
        Duplicate => run.nodes.len() > SMALL_CLUSTER,
        // A sequence number wraps if there are many operations while the clock is behind.
        Clock => run.shape == Shape::Bulk,
        // Outages cause elections and repairs, of which loss then leaves any step unfinished.
        Loss => !matches!(run.shape, Shape::Scenario(_)),
        _ => false,
    }
}

/// Draws kinds from weighted tables, leaving out those that are not available.
pub(super) struct Chooser<'a> {
    available: &'a [FaultKind],
    pub rng: &'a mut Rng,
}

impl<'a> Chooser<'a> {
    pub(super) fn new(available: &'a [FaultKind], rng: &'a mut Rng) -> Chooser<'a> {
        Chooser { available, rng }
    }

    /// Returns an available kind from `table`, if there is one.
    pub(super) fn pick(&mut self, table: &[(FaultKind, f64)]) -> Option<FaultKind> {
        let mut candidates = table.to_vec();
        candidates.retain(|(kind, _)| self.available.contains(kind));
        let (kind, _) = candidates
            .choose_weighted(self.rng, |(_, weight)| *weight)
            .ok()?;
        Some(*kind)
    }

    /// Like [`Chooser::pick`], but returns a kind only with the given `probability`.
    pub(super) fn choose(
        &mut self,
        probability: f64,
        table: &[(FaultKind, f64)],
    ) -> Option<FaultKind> {
        let kind = self.pick(table)?;
        self.rng.random_bool(probability).then_some(kind)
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
            let has_weight = weighted.iter().any(|(other, _)| *other == kind);
            assert_eq!(has_weight, kind != FaultKind::Operator, "{kind}");
        }
    }
}
