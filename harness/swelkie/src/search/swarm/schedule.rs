//! Draws the fault schedule of one run. All times are in seconds.
//!
//! A deep bug needs several unlikely events in a row. A schedule therefore draws a few patterns of
//! faults and repeats each of them many times, instead of drawing every fault independently.

use std::time::Duration;

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::format::{
    Document, Drift, FaultTable, NameList, Pattern, Selection, Spanned, TriggerTable,
};
use swelkie_faults::{FaultKind, ScheduleSpec};
use swelkie_network::Latency;
use swelkie_protocol::units::{ByteRate, HumanDuration, Percentage};
use swelkie_protocol::{CrashPoint, Rng};

use super::mix::Mix;
use super::random::{log_uniform, pick, pick_weighted, round_time};
use crate::search::profile::Profile;

/// The maximum number of faults in one pattern, even if the user asks for a very long run.
const MAX_REPETITIONS: usize = 60;

/// The largest step of a wall clock, in time scales.
pub(super) const MAX_CLOCK_STEP: f64 = 100.0;

/// The shortest duration of a fault.
const MIN_DURATION: f64 = 0.001;

/// The name of the group of all nodes in a schedule.
const ALL_NODES: &str = "nodes";

/// The event that starts each fault of a pattern.
enum Start {
    Time,
    Sent(String),
    Delivered(String),
    Disk(CrashPoint),
}

impl Start {
    /// Returns the trigger for the event after the first `skip`.
    fn trigger(&self, skip: usize) -> Option<Spanned<TriggerTable>> {
        let mut trigger = TriggerTable {
            skip: Some(skip as u64),
            ..TriggerTable::default()
        };
        // The other end of a message may be a client or a service, which is not a target.
        let nodes = Some(NameList::from(ALL_NODES).into());
        match self {
            Start::Time => return None,
            Start::Sent(message) => {
                trigger.sent = Some(Pattern::of_type(message));
                trigger.from = nodes;
            }
            Start::Delivered(message) => {
                trigger.delivered = Some(Pattern::of_type(message));
                trigger.to = nodes;
            }
            Start::Disk(point) => trigger.disk = Some(*point),
        }
        Some(trigger.into())
    }
}

/// The nodes that the faults of a series affect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Aim {
    /// The node at which the triggering event happened, or else the busiest node.
    Subject,
    Random,
    All,
}

/// The run that a schedule is drawn for.
pub(super) struct Setting<'a> {
    pub profile: &'a Profile,
    pub nodes: &'a [String],
    /// The time scale.
    pub scale: f64,
    pub time_limit: f64,
    /// `true` if crashes can wait for a crash point.
    pub has_disk: bool,
}

/// A schedule that is being drawn.
pub(super) struct ScheduleBuilder<'a> {
    rng: &'a mut Rng,
    run: Setting<'a>,
    /// The time by which timed faults have ended. The remaining operations observe the damage.
    end: f64,
    faults: Vec<FaultTable>,
}

impl<'a> ScheduleBuilder<'a> {
    pub(super) fn new(rng: &'a mut Rng, run: Setting<'a>) -> ScheduleBuilder<'a> {
        let quiet_time = (4.0 * run.scale).min(run.time_limit / 4.0);
        ScheduleBuilder {
            rng,
            end: run.time_limit - quiet_time,
            run,
            faults: Vec::new(),
        }
    }

    /// Returns a schedule with one fault on the busiest node, in the middle of the run.
    pub(super) fn single(mut self, kind: FaultKind) -> ScheduleSpec {
        let target = self.subject(&Start::Time);
        let half = self.end / 2.0;
        // A fault on a named node always fires, but there may be no busiest node.
        let may_not_fire = self.run.profile.has_peer_traffic;
        self.add(kind, half, half, Selection::targets([target]))
            .optional = Some(may_not_fire);
        self.finish()
    }

    /// Returns a schedule with the faults of `mix`. If `gap` is given, it is the typical time
    /// between the faults of a series.
    pub(super) fn random(mut self, mix: &Mix, gap: Option<f64>) -> ScheduleSpec {
        if let Some(kind) = mix.long_outage {
            self.add_long_outage(kind);
        }
        for &kind in &mix.series {
            self.add_series(kind, gap);
        }
        for &kind in &mix.reactions {
            self.add_reaction(kind);
        }
        for &kind in &mix.conditions {
            if kind == FaultKind::Clock {
                self.add_clock_drift();
                self.add_clock_steps();
            } else {
                self.add_condition(kind);
            }
        }
        self.finish()
    }

    fn finish(self) -> ScheduleSpec {
        let document = Document {
            fault: self.faults,
            ..Document::default()
        };
        ScheduleSpec::new(document).expect("each kind of fault is drawn with its own keys")
    }

    /// Returns the time by which a cluster has usually started to work.
    fn warm_up(&self) -> f64 {
        (3.0 * self.run.scale).min(self.end / 2.0)
    }

    fn add_long_outage(&mut self, kind: FaultKind) {
        let at = self.warm_up();
        let aim = pick(self.rng, &[Aim::Subject, Aim::Random]);
        let targets = self.targets(aim, &Start::Time);
        let selection = self.selection(kind, targets);
        self.add(kind, at, self.end - at, selection);
    }

    /// Adds faults of one kind that repeat throughout the run, with similar triggers, targets and
    /// durations.
    fn add_series(&mut self, kind: FaultKind, gap: Option<f64>) {
        let start = self.series_start(kind);
        // Only process faults aim at all nodes at once: the weight is 0 for link faults.
        let weight_of_all = f64::from(kind.targets_processes());
        let aims = [
            (Aim::Subject, 3.0),
            (Aim::Random, 1.2),
            (Aim::All, weight_of_all),
        ];
        let aim = pick_weighted(self.rng, &aims);
        // Cutting a single link lets two leaders share a follower.
        let single_link_probability = pick(self.rng, &[0.0, 0.0, 0.4, 0.4, 1.0]);

        // Most crashes are much shorter than the node's timers. Other faults tend to outlast them.
        let typical_duration = if kind.terminates() && self.rng.random_bool(0.6) {
            self.time(0.01, 0.3)
        } else {
            self.time(1.5, 8.0)
        };
        let typical_gap = gap
            .unwrap_or_else(|| self.time(1.0, 4.0))
            .max(self.min_period());

        // Faults from the very start disturb the first election, at which all logs are equal.
        let starts_immediately: bool = self.rng.random();
        let mut at = if starts_immediately {
            0.0
        } else {
            self.warm_up() * self.rng.random::<f64>()
        };
        while at < self.end {
            let duration = (typical_duration * log_uniform(self.rng, 0.5, 2.0)).min(self.end - at);
            let selection =
                if !kind.targets_processes() && self.rng.random_bool(single_link_probability) {
                    self.single_link(kind)
                } else {
                    let targets = self.targets(aim, &start);
                    self.selection(kind, targets)
                };
            // A triggered fault lets up to three matching events pass before it starts.
            let skip = self.rng.random_range(0..4);
            self.add(kind, at, duration, selection).on = start.trigger(skip);

            // The gap can be shorter than the duration, so consecutive faults sometimes overlap.
            at += typical_gap.max(0.8 * duration) * log_uniform(self.rng, 0.6, 1.7);
        }
    }

    /// Returns the shortest time between repetitions that keeps their number within the limit.
    fn min_period(&self) -> f64 {
        self.end / MAX_REPETITIONS as f64
    }

    /// Draws the event that starts each fault of a series.
    fn series_start(&mut self, kind: FaultKind) -> Start {
        if kind.terminates() && self.run.has_disk && self.rng.random_bool(0.45) {
            // Unsynced changes survive a kill, so only a power failure gains from an unsynced send.
            let points = [
                (CrashPoint::Call, 3.0),
                (CrashPoint::Write, 1.0),
                (CrashPoint::Rename, 0.5),
                (CrashPoint::Sync, 1.0),
                (
                    CrashPoint::UnsyncedSend,
                    2.0 * f64::from(kind == FaultKind::Power),
                ),
            ];
            return Start::Disk(pick_weighted(self.rng, &points));
        }

        // A series needs a trigger that recurs often. Reactions cover the rare messages.
        let profile = self.run.profile;
        let rare = profile.rare_messages();
        let common = profile
            .peer_messages
            .keys()
            .chain(profile.replies.keys())
            .filter(|message| !rare.contains(message))
            .collect_vec();
        let Some(&message) = common.choose(self.rng) else {
            return Start::Time;
        };

        // A reply is delivered to a client rather than a node, so only its send is a trigger.
        if !self.rng.random_bool(0.4) {
            Start::Time
        } else if profile.peer_messages.contains_key(message) && self.rng.random() {
            Start::Delivered(message.clone())
        } else {
            Start::Sent(message.clone())
        }
    }

    /// Adds a fault for most messages of one rare type, such as a vote.
    ///
    /// A crash restarts the sender almost immediately. A link fault lets a few more messages pass,
    /// so it can cut off a new leader at any step of its first exchange.
    fn add_reaction(&mut self, kind: FaultKind) {
        let message = pick(self.rng, &self.run.profile.rare_messages()).clone();
        let start = if kind.terminates() || self.rng.random_bool(0.25) {
            Start::Sent(message)
        } else {
            Start::Delivered(message)
        };
        let typical_duration = if kind.terminates() {
            self.time(0.005, 0.05)
        } else {
            self.time(1.0, 5.0)
        };
        let probability = pick(self.rng, &[0.5, 0.8, 1.0]);

        // Expect at most one rare message per two time scales.
        let occurrences = ((self.end / self.run.scale / 2.0) as usize).clamp(1, MAX_REPETITIONS);
        for occurrence in 0..occurrences {
            // The first occurrence always gets a fault, because it may be the only one.
            if occurrence > 0 && !self.rng.random_bool(probability) {
                continue;
            }
            let duration = typical_duration * log_uniform(self.rng, 0.5, 2.0);
            let target = self.subject(&start);
            let selection = self.selection(kind, vec![target]);
            let passing_messages = self.rng.random_range(0..8);

            let fault = self.add(kind, 0.0, duration, selection);
            fault.on = start.trigger(occurrence);
            if passing_messages > 0 && !kind.terminates() {
                fault.skip = Some(passing_messages);
            }
        }
    }

    /// Adds a fault on all links between nodes, sometimes only for one type of message.
    fn add_condition(&mut self, kind: FaultKind) {
        let messages = self.run.profile.peer_messages.keys().collect_vec();
        let pattern = match messages.choose(self.rng) {
            Some(message) if self.rng.random_bool(0.35) => Some(Pattern::of_type(message)),
            _ => None,
        };
        self.add(kind, 0.0, self.end, Selection::AllLinks).pattern = pattern;
    }

    /// Adds a drift of one node's clocks. There is only one, because overlapping drifts add up.
    fn add_clock_drift(&mut self) {
        let node = pick(self.rng, self.run.nodes);
        let drift = pick(self.rng, &[-0.05, -0.02, 0.02, 0.05]);
        let fault = self.add(FaultKind::Clock, 0.0, self.end, Selection::targets([node]));
        // The drift replaces the step that every clock fault is drawn with.
        fault.ahead = None;
        fault.behind = None;
        fault.drift = Some(Drift(drift));
    }

    /// Adds steps of wall clocks throughout the run. They do not overlap, so they do not add up.
    fn add_clock_steps(&mut self) {
        let mut at = 0.0;
        while at < self.end {
            let duration = self.time(1.0, 4.0).max(self.min_period());
            let aim = pick(self.rng, &[Aim::All, Aim::Random]);
            let selection = Selection::targets(self.targets(aim, &Start::Time));
            self.add(FaultKind::Clock, at, duration.min(self.end - at), selection);
            at += duration;
        }
    }

    /// Returns the name of the node at which `start` happens. For a time, that is the busiest node.
    fn subject(&mut self, start: &Start) -> String {
        match start {
            Start::Sent(_) | Start::Disk(_) => "sender".to_owned(),
            Start::Delivered(_) => "receiver".to_owned(),
            Start::Time if self.run.profile.has_peer_traffic => "busiest".to_owned(),
            Start::Time => pick(self.rng, self.run.nodes),
        }
    }

    /// Draws the names of the nodes that one fault affects.
    fn targets(&mut self, aim: Aim, start: &Start) -> Vec<String> {
        let mut targets = match aim {
            Aim::All => return vec![ALL_NODES.to_owned()],
            Aim::Subject => vec![self.subject(start)],
            Aim::Random => vec![pick(self.rng, self.run.nodes)],
        };
        // A larger cluster must also tolerate the failure of two nodes.
        if self.run.nodes.len() > 3 && self.rng.random_bool(0.6) {
            targets.push(pick(self.rng, self.run.nodes));
            targets.dedup();
        }
        targets
    }

    /// Selects the processes of `targets`, or their links to other nodes.
    fn selection(&mut self, kind: FaultKind, targets: Vec<String>) -> Selection {
        if kind.targets_processes() || kind == FaultKind::Partition {
            Selection::targets(targets)
        } else {
            self.links(kind, targets, ALL_NODES)
        }
    }

    /// Selects the link between two random nodes.
    fn single_link(&mut self, kind: FaultKind) -> Selection {
        let ends = self.run.nodes.sample(self.rng, 2).collect_vec();
        self.links(kind, vec![ends[0].clone()], ends[1])
    }

    /// Selects the links between `near` and `far`, in one or both directions.
    fn links(&mut self, kind: FaultKind, near: Vec<String>, far: &str) -> Selection {
        let near = Spanned::from(NameList::from(near));
        let far = Spanned::from(NameList::from(far));
        let is_one_way = match kind {
            FaultKind::OneWay => true,
            FaultKind::Partition => false,
            _ => self.rng.random_bool(0.4),
        };
        if !is_one_way {
            Selection::Between(near, far)
        } else if self.rng.random_bool(0.6) {
            Selection::FromTo(Some(near), Some(far))
        } else {
            Selection::FromTo(Some(far), Some(near))
        }
    }

    /// Adds an optional fault with random parameters, and returns it for further changes.
    fn add(
        &mut self,
        kind: FaultKind,
        at: f64,
        duration: f64,
        selection: Selection,
    ) -> &mut FaultTable {
        let mut fault = FaultTable::new(kind, round_time(at), selection);
        fault.optional = Some(true);
        if !kind.is_instantaneous() {
            fault.duration = Some(HumanDuration(round_time(duration.max(MIN_DURATION))).into());
        }
        self.draw_parameters(kind, &mut fault);

        self.faults.push(fault);
        self.faults.last_mut().expect("a fault was just added")
    }

    /// Draws the parameters that are specific to `kind`. The bounds of times are in time scales.
    fn draw_parameters(&mut self, kind: FaultKind, fault: &mut FaultTable) {
        match kind {
            FaultKind::Loss => fault.probability = Some(self.percentage(5.0, 70.0)),
            FaultKind::Duplicate => fault.probability = Some(self.percentage(30.0, 100.0)),
            FaultKind::Reorder => {
                fault.probability = Some(self.percentage(5.0, 70.0));
                fault.delay = Some(Latency::exponential(self.duration(0.2, 6.0)));
            }
            FaultKind::Slow => fault.delay = Some(Latency::constant(self.duration(0.3, 5.0))),
            FaultKind::Latency => fault.latency = Some(Latency::constant(self.duration(0.1, 1.0))),
            FaultKind::Bandwidth => {
                let kilobytes = log_uniform(self.rng, 1.0, 100.0).round_ties_even();
                fault.bandwidth = Some(ByteRate(kilobytes * 1000.0));
            }
            FaultKind::Clock => {
                let is_ahead = pick(self.rng, &[true, false]);
                let step = Some(HumanDuration(self.duration(2.0, MAX_CLOCK_STEP)));
                if is_ahead {
                    fault.ahead = step;
                } else {
                    fault.behind = step;
                }
            }
            FaultKind::Partition
            | FaultKind::OneWay
            | FaultKind::Hold
            | FaultKind::Kill
            | FaultKind::Stop
            | FaultKind::Pause
            | FaultKind::Restart
            | FaultKind::Power => {}
        }
    }

    /// Draws a time between `min` and `max` time scales.
    fn time(&mut self, min: f64, max: f64) -> f64 {
        self.run.scale * log_uniform(self.rng, min, max)
    }

    fn duration(&mut self, min: f64, max: f64) -> Duration {
        round_time(self.time(min, max))
    }

    /// Draws a whole percentage between `min` and `max`.
    fn percentage(&mut self, min: f64, max: f64) -> Percentage {
        Percentage(log_uniform(self.rng, min, max).round_ties_even() / 100.0)
    }
}
