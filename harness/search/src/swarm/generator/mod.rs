//! Turns a row of the hunt's table (a pattern or a background) into the scheduled faults of one
//! run. All times are in seconds.
//!
//! A row consists of *series*, each of which repeats one kind of fault. A fault is *armed* at its
//! scheduled time, and starts when its trigger next fires. A series can *follow* an earlier one, in
//! which case it adds one fault for each fault of that series.

mod parameters;
mod target;
mod trigger;

use std::collections::BTreeSet;
use std::ops::Range;

use rand::RngExt as _;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, Selection};
use swelkie_protocol::units::HumanDuration;
use swelkie_protocol::{Rng, Seed};

use self::trigger::Event;
use super::pattern::{Period, Series, Span, Target, Trigger};
use super::random::{log_uniform, pick, pick_weighted, round_time};
use super::{SMALL_CLUSTER, Swarm};

pub(super) use parameters::MAX_CLOCK_STEP;

/// The maximum number of faults in one series, even if the user asks for a very long run.
const MAX_REPETITIONS: usize = 60;
/// The maximum number of faults that wait for a log line. Each of them searches every line.
const MAX_LOG_FAULTS: usize = 8;
/// The name of the group of all nodes in a schedule.
pub(super) const ALL_NODES: &str = "nodes";

/// The nodes of a run. Together with the profile and the user's options, they decide which series
/// of faults are possible.
#[derive(Clone, Copy)]
pub(super) struct Cluster<'a> {
    pub swarm: Swarm<'a>,
    pub seed: Seed,
    pub nodes: &'a [String],
    /// The number of spare nodes, which are not members at first. They come last in `nodes`.
    pub spares: usize,
}

/// The run that faults are drawn for.
pub(super) struct RunContext<'a> {
    pub cluster: Cluster<'a>,
    /// The time scale, which is the unit of the times in a series.
    pub scale: f64,
    pub time_limit: f64,
    /// The time by which timed faults have ended. The remaining operations observe the damage.
    pub end: f64,
}

/// The faults of a run.
#[derive(Default)]
pub(super) struct Faults {
    pub tables: Vec<FaultTable>,
    /// The kinds of the faults on nodes and on the links within the cluster.
    pub kinds: BTreeSet<FaultKind>,
    pub has_service_fault: bool,
}

/// One way to realize a series.
#[derive(Clone)]
struct Choice {
    kind: FaultKind,
    /// The applicable triggers, each with its applicable targets.
    triggers: Vec<(Trigger, Vec<Target>)>,
}

impl Cluster<'_> {
    /// Returns `true` if the nodes and the user's options allow the `series`. With `needs_effect`,
    /// link faults do not count if the nodes never send each other messages.
    pub(super) fn allows(self, series: &Series, needs_effect: bool) -> bool {
        let ignores_links = needs_effect && !self.swarm.profile.has_peer_traffic;
        let mut choices = self.choices(series).into_iter();
        choices.any(|(choice, _)| !ignores_links || choice.kind.targets_processes())
    }

    /// Returns the applicable kinds of a `series`, with their weights.
    fn choices(self, series: &Series) -> Vec<(Choice, f64)> {
        if series.change.is_some() && self.request(series).is_none() {
            return Vec::new();
        }

        let mut choices = Vec::new();
        for &(kind, weight) in series.kinds {
            let mut triggers = Vec::new();
            for &trigger in series.triggers {
                let mut targets = series.targets.to_vec();
                targets.retain(|&target| self.has_target(target, kind, trigger));
                if !targets.is_empty() && self.has_trigger(trigger, kind) {
                    triggers.push((trigger, targets));
                }
            }
            if !triggers.is_empty() {
                choices.push((Choice { kind, triggers }, weight));
            }
        }
        choices
    }
}

impl RunContext<'_> {
    /// Adds the faults of the row `name` to `faults`. They do not depend on any other row.
    pub(super) fn add_row(&self, name: &str, row: &[Series], faults: &mut Faults) {
        let mut generator = Generator {
            run: self,
            name,
            rng: self.cluster.seed.child(name).fork("faults"),
            first: faults.tables.len(),
            faults,
            followed: Vec::new(),
            last_change: None,
        };

        // If chance selects no series, try again with all of them, because a row without faults
        // would waste the run.
        for ignores_chances in [false, true] {
            if generator.faults.tables.len() > generator.first {
                break;
            }
            for series in row {
                if !series.period.follows() {
                    generator.followed.clear();
                }
                if generator.rng.random_bool(series.chance) || ignores_chances {
                    generator.add_series(series);
                }
            }
        }
    }

    /// Returns the time by which a cluster has usually started to work.
    fn warm_up(&self) -> f64 {
        let startup = self.cluster.swarm.profile.startup_time.as_secs_f64();
        (3.0 * self.scale).max(1.5 * startup).min(self.end / 2.0)
    }
}

/// The state of drawing one row.
struct Generator<'a> {
    run: &'a RunContext<'a>,
    name: &'a str,
    rng: Rng,
    faults: &'a mut Faults,
    /// The index of the row's first fault.
    first: usize,
    /// The indices and the times of the faults that the next series can follow.
    followed: Vec<(usize, Slot)>,
    /// The index of the latest fault of a [`Period::PerSpare`].
    last_change: Option<usize>,
}

/// The draws that the faults of a series share.
struct SeriesDraws<'a> {
    series: &'a Series,
    kind: FaultKind,
    event: Event,
    target: Target,
    is_one_way: bool,
    /// The number drawn from the series' range of durations, in time scales or as a share of the
    /// period.
    duration: f64,
}

/// The time of one fault.
#[derive(Clone, Copy, Default)]
struct Slot {
    /// The time at which the fault is armed. For a fault that follows another one, this is an
    /// estimate that assumes that no trigger has to wait.
    at: f64,
    duration: f64,
    /// The time until the next fault of the series.
    period: f64,
    /// The occurrence of a rare event that the fault waits for.
    occurrence: Option<u64>,
    /// The index of the fault that this one follows.
    followed: Option<usize>,
    /// The delay after the end of the followed fault. If it is set, it replaces `at`.
    after: Option<f64>,
}

impl Generator<'_> {
    fn add_series(&mut self, series: &Series) {
        let Some(shared) = self.draw_shared(series) else {
            return;
        };

        let mut template = FaultTable::new(shared.kind, round_time(0.0), Selection::AllLinks);
        self.draw_series_parameters(&shared, &mut template);
        let is_until_next = self.rng.random_bool(series.until_next);

        for slot in self.draw_slots(&shared, is_until_next) {
            let selection = self.draw_selection(&shared, slot);
            let at = round_time(slot.after.unwrap_or(slot.at));
            let placed = FaultTable::new(shared.kind, at, selection);
            let mut fault = FaultTable {
                at: placed.at,
                targets: placed.targets,
                between: placed.between,
                from: placed.from,
                to: placed.to,
                sides: placed.sides,
                optional: Some(true),
                ..template.clone()
            };
            if !shared.kind.is_instantaneous() {
                fault.duration = Some(HumanDuration(round_time(slot.duration.max(0.001))).into());
            }
            if let (Some(followed), Some(_)) = (slot.followed, slot.after) {
                fault.after = Some(self.name_of(followed).into());
            }
            self.draw_trigger(&shared, slot, is_until_next, &mut fault);
            self.draw_fault_parameters(&shared, slot, &mut fault);

            if !series.period.follows() {
                self.followed.push((self.faults.tables.len(), slot));
            }
            match shared.target {
                Target::Services => self.faults.has_service_fault = true,
                Target::Call => {}
                _ => self.faults.kinds.extend([shared.kind]),
            }
            self.faults.tables.push(fault);
        }
    }

    /// Returns `None` if the `series` does not apply to the run.
    fn draw_shared<'s>(&mut self, series: &'s Series) -> Option<SeriesDraws<'s>> {
        let cluster = self.run.cluster;
        let choices = cluster.choices(series);
        if choices.is_empty() {
            return None;
        }

        let Choice { kind, triggers } = pick_weighted(&mut self.rng, &choices);
        let (trigger, targets) = pick(&mut self.rng, &triggers);
        let target = pick(&mut self.rng, &targets);
        let (Span::Scales(durations) | Span::Share(durations)) = &series.duration;
        Some(SeriesDraws {
            series,
            kind,
            event: self.draw_event(trigger, kind, target),
            target,
            is_one_way: match kind {
                FaultKind::OneWay => true,
                FaultKind::Partition => false,
                _ => self.rng.random_bool(series.one_way),
            },
            duration: log_uniform(&mut self.rng, durations),
        })
    }

    /// Returns the name of the fault at `index`, which gets one if it has none.
    fn name_of(&mut self, index: usize) -> String {
        let name = format!("{}-{}", self.name, index - self.first + 1);
        self.faults.tables[index].name = Some(name.clone().into());
        name
    }

    /// Draws the times of the faults of a series.
    fn draw_slots(&mut self, shared: &SeriesDraws, is_until_next: bool) -> Vec<Slot> {
        let RunContext { end, .. } = *self.run;
        if shared.event.is_rare {
            return self.draw_occurrences(shared, is_until_next);
        }

        // If faults last until the time limit, always wait for the warm-up (unless the series never
        // does). Faults from start to end could keep every operation from succeeding.
        let warm_up = shared.series.warm_up;
        let must_wait = warm_up > 0.0 && end >= self.run.time_limit;
        let mut start = 0.0;
        if self.rng.random_bool(warm_up) || must_wait {
            start = self.run.warm_up() * self.rng.random_range(0.6..1.4);
        }

        match &shared.series.period {
            Period::Throughout => {
                let count = match shared.target {
                    Target::Stream => self.run.cluster.streams().min(MAX_REPETITIONS),
                    _ => 1,
                };
                vec![self.draw_slot(shared, 0.0, end); count]
            }
            Period::Once => vec![self.draw_slot(shared, start, end - start)],
            Period::Times(counts) => {
                let count = log_uniform(&mut self.rng, counts).floor();
                let period = (end - start) / count;
                let mut slots = Vec::new();
                for index in 0..count as u32 {
                    let at = start + period * (f64::from(index) + self.rng.random_range(0.4..0.7));
                    slots.push(self.draw_slot(shared, at, period));
                }
                slots
            }
            Period::Scales(periods) | Period::Durations(periods) => {
                self.draw_periodic(shared, start, periods)
            }
            Period::PerSpare => self.draw_changes(),
            Period::Before | Period::FromStart(_) | Period::FromEnd(_) => {
                self.draw_followers(shared)
            }
        }
    }

    /// Draws the duration of a fault that is armed `at` a time, and ends by the end of all faults.
    fn draw_slot(&mut self, shared: &SeriesDraws, at: f64, period: f64) -> Slot {
        Slot {
            at,
            duration: self.draw_duration(shared, period).min(self.run.end - at),
            period,
            ..Slot::default()
        }
    }

    fn draw_duration(&mut self, shared: &SeriesDraws, period: f64) -> f64 {
        match shared.series.duration {
            Span::Scales(_) => self.run.scale * self.vary(shared.duration),
            Span::Share(_) => period * shared.duration,
        }
    }

    fn draw_periodic(
        &mut self,
        shared: &SeriesDraws,
        start: f64,
        periods: &Range<f64>,
    ) -> Vec<Slot> {
        let cluster = self.run.cluster;
        let node_count = cluster.nodes.len();
        let factor = log_uniform(&mut self.rng, periods);
        let links = match shared.target {
            Target::Link if shared.is_one_way => node_count * (node_count - 1),
            Target::Link => node_count * (node_count - 1) / 2,
            _ => 1,
        };
        // Consecutive faults may overlap, unless the cluster is too small to spare a node. Such a
        // cluster is left without a fault for about half of the time.
        let min_durations = if node_count < SMALL_CLUSTER { 2.0 } else { 0.8 };

        let mut slots: Vec<Slot> = Vec::new();
        let mut at = start;
        while slots.is_empty() || at < self.run.end {
            let mut slot = self.draw_slot(shared, at, 0.0);
            let lasts = if shared.kind.is_instantaneous() {
                0.0
            } else {
                slot.duration
            };
            let period = match (&shared.series.period, cluster.swarm.gap()) {
                (Period::Durations(_), None) => factor * slot.duration / links as f64,
                (Period::Durations(_), Some(gap)) => gap.max(slot.duration),
                (_, gap) => {
                    let typical = gap.unwrap_or(factor * self.run.scale);
                    typical.max(min_durations * lasts) * log_uniform(&mut self.rng, &(0.6..1.7))
                }
            };
            slot.period = period.max(self.run.end / MAX_REPETITIONS as f64);
            slots.push(slot);

            // Stop after a fault that lasts until the end. It would otherwise be followed by ever
            // shorter ones.
            if links == 1 && at + slot.duration >= self.run.end {
                break;
            }
            at += slot.period;
        }
        slots
    }

    /// Draws the occurrences of a rare event that get a fault. The first always gets one, because it
    /// may be the only one.
    fn draw_occurrences(&mut self, shared: &SeriesDraws, is_until_next: bool) -> Vec<Slot> {
        let most = match shared.event.trigger {
            Trigger::Log => MAX_LOG_FAULTS,
            _ => MAX_REPETITIONS,
        };
        // Expect two events in three time scales.
        let expected = ((self.run.end / self.run.scale / 1.5) as usize).clamp(1, most);
        let probability = pick(&mut self.rng, &[0.5, 0.8, 1.0]);

        let mut slots = Vec::new();
        for occurrence in 0..expected as u64 {
            if occurrence == 0 || is_until_next || self.rng.random_bool(probability) {
                slots.push(Slot {
                    occurrence: Some(occurrence),
                    ..self.draw_slot(shared, 0.0, 0.0)
                });
            }
        }
        slots
    }

    /// Returns one slot per spare. The first change of a row is requested as soon as the cluster
    /// can serve it, and each later change when the previous one has ended.
    fn draw_changes(&mut self) -> Vec<Slot> {
        let mut slots = Vec::new();
        for index in 0..self.run.cluster.spares {
            let followed = self.last_change.replace(self.faults.tables.len() + index);
            slots.push(Slot {
                at: 0.6 * self.run.warm_up(),
                followed,
                after: followed.map(|_| 0.0),
                ..Slot::default()
            });
        }
        slots
    }

    /// Draws one slot for each fault of the followed series.
    fn draw_followers(&mut self, shared: &SeriesDraws) -> Vec<Slot> {
        let RunContext { scale, end, .. } = *self.run;
        let mut slots = Vec::new();
        for (index, followed) in self.followed.clone() {
            let mut duration = self.draw_duration(shared, followed.period);
            let mut after = None;
            let share: f64 = self.rng.random();
            let offset =
                |range: &Range<f64>| scale * (range.start + share * (range.end - range.start));

            let at = match &shared.series.period {
                Period::FromStart(offsets) => followed.at + offset(offsets),
                Period::FromEnd(offsets) => {
                    let offset = offset(offsets) * libm::pow(self.rng.random(), 2.0);
                    // A schedule can start a fault after another one ends, but not before. For a
                    // negative offset, use the estimated time instead.
                    after = (offset >= 0.0).then_some(offset);
                    followed.at + (followed.duration + offset).max(0.0)
                }
                _ => {
                    duration = duration.min(followed.at);
                    followed.at - duration
                }
            };

            // Let the fault last for up to one time scale after `end`, because the followed fault
            // may itself last until `end`.
            let limit = (end + scale).min(self.run.time_limit);
            if at < limit {
                slots.push(Slot {
                    at: at.max(0.0),
                    duration: duration.min(limit - at),
                    followed: Some(index),
                    after,
                    ..followed
                });
            }
        }
        slots
    }

    /// Draws a number between half and twice the `typical` one.
    fn vary(&mut self, typical: f64) -> f64 {
        typical * log_uniform(&mut self.rng, &(0.5..2.0))
    }
}
