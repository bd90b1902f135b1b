//! Draws the faults that are active throughout a run.

use std::ops::Range;

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{Drift, Selection};
use swelkie_network::Latency;

use super::{Aim, GAP_SCALES, ScheduleBuilder, Start};
use crate::swarm::random::{pick, round_time};

/// The range of the delay on a slow link, in time scales.
const SLOW_LINK_SCALES: Range<f64> = 0.1..1.5;

impl ScheduleBuilder<'_> {
    /// Adds a fault on all links between nodes, sometimes only for one type of message.
    pub(super) fn add_condition(&mut self, kind: FaultKind) {
        let messages = self.run.profile.roles.keys().collect_vec();
        let pattern = match messages.choose(self.rng) {
            Some(message) if self.rng.random_bool(0.35) => Some(message.pattern()),
            _ => None,
        };
        self.add(kind, 0.0, self.end, Selection::AllLinks).pattern = pattern;
    }

    /// Slows one link throughout the run, so that a quorum usually forms without one of its ends.
    pub(super) fn add_slow_link(&mut self) {
        let link = self.single_link(FaultKind::Slow);
        let delay = Latency::constant(round_time(self.time(SLOW_LINK_SCALES)));
        self.add(FaultKind::Slow, 0.0, self.end, link).delay = Some(delay);
    }

    /// Adds a drift of one node's clocks. There is only one, because overlapping drifts add up.
    pub(super) fn add_clock_drift(&mut self) {
        let node = pick(self.rng, self.run.nodes);
        let drift = pick(self.rng, &[-0.05, -0.02, 0.02, 0.05]);
        let fault = self.add(FaultKind::Clock, 0.0, self.end, Selection::targets([node]));
        // The drift replaces the step that every clock fault is drawn with.
        fault.ahead = None;
        fault.behind = None;
        fault.drift = Some(Drift(drift));
    }

    /// Adds steps of wall clocks throughout the run. They do not overlap, so they do not add up.
    pub(super) fn add_clock_steps(&mut self) {
        let mut at = 0.0;
        while at < self.end {
            let duration = self.time(GAP_SCALES).max(self.min_period());
            let aim = pick(self.rng, &[Aim::All, Aim::Random]);
            let selection = Selection::targets(self.targets(aim, &Start::Time));
            self.add(FaultKind::Clock, at, duration.min(self.end - at), selection);
            at += duration;
        }
    }
}
