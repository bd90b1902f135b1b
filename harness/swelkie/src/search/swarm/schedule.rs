//! Draws the fault schedule of one run. All times are in seconds.
//!
//! A deep bug needs several unlikely events in a row. A schedule therefore draws a few patterns of
//! faults and repeats each of them many times, instead of drawing every fault independently.

use std::ops::Range;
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

use super::disk::DiskFaults;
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

/// The probabilities that a fault cuts a single link, which lets two leaders share a follower. Each
/// series picks one entry, so a repeated entry is more likely.
const SINGLE_LINK_CHANCES: [f64; 5] = [0.0, 0.0, 0.4, 0.4, 1.0];
/// The probability that a series of crashes is much shorter than the node's timers.
const SHORT_CRASH_CHANCE: f64 = 0.6;
/// The probability that a series of crashes waits for crash points, if the nodes use a disk.
const CRASH_POINT_CHANCE: f64 = 0.45;
/// The probability that any other series waits for messages.
const MESSAGE_TRIGGER_CHANCE: f64 = 0.4;
/// The probability that a link fault reacts to the send of a rare message, not to its delivery.
const SEND_REACTION_CHANCE: f64 = 0.25;

/// The number of matching events that pass before a triggered fault of a series starts.
const SKIPPED_EVENTS: Range<usize> = 0..4;
/// The number of messages that a link fault lets pass after it has reacted to a rare message.
const PASSING_MESSAGES: Range<u64> = 0..8;

// The ranges of the faults' parameters. A name ends with the unit, where a scale is a time scale.
const LOSS_PERCENT: Range<f64> = 5.0..70.0;
const DUPLICATE_PERCENT: Range<f64> = 30.0..100.0;
const REORDER_PERCENT: Range<f64> = 5.0..70.0;
const REORDER_DELAY_SCALES: Range<f64> = 0.2..6.0;
const SLOW_DELAY_SCALES: Range<f64> = 0.3..5.0;
const LATENCY_SCALES: Range<f64> = 0.1..1.0;
const CLOCK_STEP_SCALES: Range<f64> = 2.0..MAX_CLOCK_STEP;
const BANDWIDTH_KB_PER_SECOND: Range<f64> = 1.0..100.0;

// The ranges of the typical durations of faults, and of the times between them.
const SHORT_CRASH_SCALES: Range<f64> = 0.01..0.3;
const OUTAGE_SCALES: Range<f64> = 1.5..8.0;
const REACTIVE_CRASH_SCALES: Range<f64> = 0.005..0.05;
const REACTIVE_OUTAGE_SCALES: Range<f64> = 1.0..5.0;
const GAP_SCALES: Range<f64> = 1.0..4.0;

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

/// The properties that all faults of a series share.
struct Series {
    kind: FaultKind,
    start: Start,
    aim: Aim,
    /// The probability that a link fault affects one link, instead of all links of its targets.
    single_link_probability: f64,
    typical_duration: f64,
    /// The typical time between the starts of consecutive faults.
    typical_gap: f64,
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
            } else if kind != FaultKind::DiskError {
                self.add_condition(kind);
            }
        }
        self.add_disk_faults(mix);
        self.finish()
    }

    /// Includes a fault that was drawn elsewhere.
    pub(super) fn include(&mut self, fault: FaultTable) {
        self.faults.push(fault);
    }

    /// Adds the disk errors of `mix`, and crashes in the middle of snapshots and compactions.
    fn add_disk_faults(&mut self, mix: &Mix) {
        let disk = DiskFaults {
            rng: self.rng,
            nodes: self.run.nodes,
            scale: self.run.scale,
            end: self.end,
            has_disk: self.run.has_disk,
        };
        self.faults.extend(disk.draw(mix));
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
        let series = self.draw_series(kind, gap);

        // Faults from the very start disturb the first election, at which all logs are equal.
        let starts_immediately: bool = self.rng.random();
        let mut time = if starts_immediately {
            0.0
        } else {
            self.warm_up() * self.rng.random::<f64>()
        };

        while time < self.end {
            let duration = self.vary(series.typical_duration).min(self.end - time);
            let selection = self.series_selection(&series);
            let skip = self.rng.random_range(SKIPPED_EVENTS);
            let fault = self.add(kind, time, duration, selection);
            fault.on = series.start.trigger(skip);

            time += self.gap_after(&series, duration);
        }
    }

    /// Draws the properties that the faults of a series share.
    fn draw_series(&mut self, kind: FaultKind, gap: Option<f64>) -> Series {
        let start = self.series_start(kind);
        let aim = self.draw_aim(kind);
        let single_link_probability = pick(self.rng, &SINGLE_LINK_CHANCES);

        // Most crashes are much shorter than the node's timers. Other faults tend to outlast them.
        let typical_duration = if kind.terminates() && self.rng.random_bool(SHORT_CRASH_CHANCE) {
            self.time(SHORT_CRASH_SCALES)
        } else {
            self.time(OUTAGE_SCALES)
        };
        let typical_gap = gap.unwrap_or_else(|| self.time(GAP_SCALES));

        Series {
            kind,
            start,
            aim,
            single_link_probability,
            typical_duration,
            typical_gap: typical_gap.max(self.min_period()),
        }
    }

    /// Draws the nodes that a series affects. Only process faults aim at all nodes at once.
    fn draw_aim(&mut self, kind: FaultKind) -> Aim {
        let weight_of_all = if kind.targets_processes() { 1.0 } else { 0.0 };
        let aims = [
            (Aim::Subject, 3.0),
            (Aim::Random, 1.2),
            (Aim::All, weight_of_all),
        ];
        pick_weighted(self.rng, &aims)
    }

    /// Draws the processes or links that one fault of `series` affects.
    fn series_selection(&mut self, series: &Series) -> Selection {
        let is_link_fault = !series.kind.targets_processes();
        if is_link_fault && self.rng.random_bool(series.single_link_probability) {
            return self.single_link(series.kind);
        }

        let targets = self.targets(series.aim, &series.start);
        self.selection(series.kind, targets)
    }

    /// Draws the time from the start of a fault that lasts for `duration` to the start of the next.
    /// The result can be shorter than `duration`, so consecutive faults sometimes overlap.
    fn gap_after(&mut self, series: &Series, duration: f64) -> f64 {
        series.typical_gap.max(0.8 * duration) * log_uniform(self.rng, 0.6, 1.7)
    }

    /// Returns the shortest time between repetitions that keeps their number within the limit.
    fn min_period(&self) -> f64 {
        self.end / MAX_REPETITIONS as f64
    }

    /// Draws the event that starts each fault of a series.
    fn series_start(&mut self, kind: FaultKind) -> Start {
        if kind.terminates() && self.run.has_disk && self.rng.random_bool(CRASH_POINT_CHANCE) {
            return Start::Disk(self.draw_crash_point(kind));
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
        if !self.rng.random_bool(MESSAGE_TRIGGER_CHANCE) {
            return Start::Time;
        }

        // A reply is delivered to a client rather than a node, so only its send is a trigger.
        let reaches_node = profile.peer_messages.contains_key(message);
        if reaches_node && self.rng.random() {
            Start::Delivered(message.clone())
        } else {
            Start::Sent(message.clone())
        }
    }

    fn draw_crash_point(&mut self, kind: FaultKind) -> CrashPoint {
        // Unsynced changes survive a kill, so only a power failure gains from an unsynced send.
        let unsynced_send_weight = if kind == FaultKind::Power { 2.0 } else { 0.0 };
        let points = [
            (CrashPoint::Call, 3.0),
            (CrashPoint::Write, 1.0),
            (CrashPoint::Rename, 0.5),
            (CrashPoint::Sync, 1.0),
            (CrashPoint::UnsyncedSend, unsynced_send_weight),
        ];
        pick_weighted(self.rng, &points)
    }

    /// Adds a fault for most messages of one rare type, such as a vote.
    ///
    /// A crash restarts the sender almost immediately. A link fault lets a few more messages pass,
    /// so it can cut off a new leader at any step of its first exchange.
    fn add_reaction(&mut self, kind: FaultKind) {
        let message = pick(self.rng, &self.run.profile.rare_messages()).clone();
        let start = if kind.terminates() || self.rng.random_bool(SEND_REACTION_CHANCE) {
            Start::Sent(message)
        } else {
            Start::Delivered(message)
        };
        let typical_duration = if kind.terminates() {
            self.time(REACTIVE_CRASH_SCALES)
        } else {
            self.time(REACTIVE_OUTAGE_SCALES)
        };
        let fault_probability = pick(self.rng, &[0.5, 0.8, 1.0]);

        for occurrence in 0..self.expected_rare_messages() {
            // The first occurrence always gets a fault, because it may be the only one.
            if occurrence == 0 || self.rng.random_bool(fault_probability) {
                self.add_reactive_fault(kind, &start, occurrence, typical_duration);
            }
        }
    }

    /// Returns the number of rare messages of one type to prepare for: one per two time scales.
    fn expected_rare_messages(&self) -> usize {
        let time_scales = self.end / self.run.scale;
        ((time_scales / 2.0) as usize).clamp(1, MAX_REPETITIONS)
    }

    /// Adds a fault for the node at which `start` happens, after `occurrence` earlier such events.
    fn add_reactive_fault(
        &mut self,
        kind: FaultKind,
        start: &Start,
        occurrence: usize,
        typical_duration: f64,
    ) {
        let duration = self.vary(typical_duration);
        let target = self.subject(start);
        let selection = self.selection(kind, vec![target]);
        let passing_messages = self.rng.random_range(PASSING_MESSAGES);

        let fault = self.add(kind, 0.0, duration, selection);
        fault.on = start.trigger(occurrence);
        if passing_messages > 0 && !kind.terminates() {
            fault.skip = Some(passing_messages);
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
            let duration = self.time(GAP_SCALES).max(self.min_period());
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

    /// Draws the parameters that are specific to `kind`.
    fn draw_parameters(&mut self, kind: FaultKind, fault: &mut FaultTable) {
        match kind {
            FaultKind::Loss => fault.probability = Some(self.percentage(LOSS_PERCENT)),
            FaultKind::Duplicate => fault.probability = Some(self.percentage(DUPLICATE_PERCENT)),
            FaultKind::Reorder => {
                fault.probability = Some(self.percentage(REORDER_PERCENT));
                fault.delay = Some(Latency::exponential(self.duration(REORDER_DELAY_SCALES)));
            }
            FaultKind::Slow => {
                fault.delay = Some(Latency::constant(self.duration(SLOW_DELAY_SCALES)));
            }
            FaultKind::Latency => {
                fault.latency = Some(Latency::constant(self.duration(LATENCY_SCALES)));
            }
            FaultKind::Bandwidth => fault.bandwidth = Some(self.bandwidth()),
            FaultKind::Clock => self.draw_clock_step(fault),
            FaultKind::Partition
            | FaultKind::OneWay
            | FaultKind::Hold
            | FaultKind::Kill
            | FaultKind::Stop
            | FaultKind::Pause
            | FaultKind::Restart
            | FaultKind::Power
            | FaultKind::DiskError => {}
        }
    }

    /// Draws the direction and the size of the step of a clock fault.
    fn draw_clock_step(&mut self, fault: &mut FaultTable) {
        let is_ahead = pick(self.rng, &[true, false]);
        let step = HumanDuration(self.duration(CLOCK_STEP_SCALES));
        if is_ahead {
            fault.ahead = Some(step);
        } else {
            fault.behind = Some(step);
        }
    }

    /// Draws a whole number of kilobytes per second.
    fn bandwidth(&mut self) -> ByteRate {
        let Range { start, end } = BANDWIDTH_KB_PER_SECOND;
        let kilobytes = log_uniform(self.rng, start, end).round_ties_even();
        ByteRate(kilobytes * 1000.0)
    }

    /// Draws a time in seconds from a range of time scales.
    fn time(&mut self, scales: Range<f64>) -> f64 {
        self.run.scale * log_uniform(self.rng, scales.start, scales.end)
    }

    fn duration(&mut self, scales: Range<f64>) -> Duration {
        round_time(self.time(scales))
    }

    /// Draws a time between half and twice the `typical` time.
    fn vary(&mut self, typical: f64) -> f64 {
        typical * log_uniform(self.rng, 0.5, 2.0)
    }

    /// Draws a whole percentage.
    fn percentage(&mut self, percent: Range<f64>) -> Percentage {
        Percentage(log_uniform(self.rng, percent.start, percent.end).round_ties_even() / 100.0)
    }
}
