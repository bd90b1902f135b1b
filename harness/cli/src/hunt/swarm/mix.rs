//! Draws the kinds of fault that one run enables.
//!
//! A run enables only a few kinds, because one kind often hides the effects of another. For
//! example, a restart clears the state that a long partition has built up.

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::FaultKind::{
    self, Bandwidth, Clock, Duplicate, Hold, Kill, Latency, Loss, OneWay, Partition, Pause, Power,
    Reorder, Restart, Slow, Stop,
};
use swelkie_protocol::Rng;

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
const CONDITIONS: [(FaultKind, f64); 6] = [
    (Reorder, 0.3),
    (Clock, 0.2),
    (Loss, 0.15),
    (Duplicate, 0.15),
    (Latency, 0.3),
    (Bandwidth, 0.3),
];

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
}

impl Mix {
    /// Draws a mix of the `available` kinds, which is empty only if `available` is.
    pub(super) fn draw(available: &[FaultKind], has_rare_messages: bool, rng: &mut Rng) -> Mix {
        loop {
            let mut choose = |probability: f64, table: &[(FaultKind, f64)]| {
                let table = table.iter().filter(|(kind, _)| available.contains(kind));
                let table = table.collect_vec();
                let chosen = table.choose_weighted(rng, |(_, weight)| *weight).ok()?;
                rng.random_bool(probability).then_some(chosen.0)
            };
            let mut mix = Mix {
                long_outage: choose(0.06, &LONG_OUTAGES),
                ..Mix::default()
            };
            if mix.long_outage.is_none() {
                mix.series.extend(choose(0.9, &OUTAGES));
                mix.series.extend(choose(0.2, &OUTAGES));
                mix.series.extend(choose(0.45, &CRASHES));
                if has_rare_messages {
                    mix.reactions.extend(choose(0.75, &REACTIONS));
                    mix.reactions.extend(choose(0.2, &REACTIONS));
                }
            }
            for condition in CONDITIONS {
                mix.conditions.extend(choose(condition.1, &[condition]));
            }
            if !mix.kinds().is_empty() || available.is_empty() {
                return mix;
            }
        }
    }

    /// Returns each enabled kind once.
    pub(super) fn kinds(&self) -> Vec<FaultKind> {
        let is_enabled = |kind: &FaultKind| {
            let repeated = [&self.series, &self.reactions, &self.conditions];
            self.long_outage == Some(*kind) || repeated.iter().any(|kinds| kinds.contains(kind))
        };
        FaultKind::ALL.into_iter().filter(is_enabled).collect()
    }
}
