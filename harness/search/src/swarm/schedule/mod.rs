//! Draws the fault schedule of one run. All times are in seconds.
//!
//! A deep bug needs several unlikely events in a row. A schedule therefore draws a few patterns of
//! faults and repeats each of them many times, instead of drawing every fault independently.

mod condition;
mod parameters;
mod reaction;
mod scenario;

use std::ops::Range;

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::format::{Document, FaultTable, NameList, Selection, Spanned, TriggerTable};
use swelkie_faults::{FaultKind, ScheduleSpec};
use swelkie_protocol::units::HumanDuration;
use swelkie_protocol::{CrashPoint, Rng, Seed};

use super::SMALL_CLUSTER;
use super::disk::DiskFaults;
use super::load::Shape;
use super::mix::Mix;
use super::random::{log_uniform, pick, pick_weighted, round_time};
use crate::profile::{MessageKind, Profile};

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
/// The probability that a series starts with the run.
const IMMEDIATE_CHANCE: f64 = 0.35;
/// The probability that a series of crashes is much shorter than the node's timers.
const SHORT_CRASH_CHANCE: f64 = 0.6;
/// The probability that a series of crashes waits for crash points, if the nodes use a disk.
const CRASH_POINT_CHANCE: f64 = 0.45;
/// The probability that any other series waits for messages.
const MESSAGE_TRIGGER_CHANCE: f64 = 0.5;
/// The probability that faults last until the time limit, if final reads will show their damage.
/// Any operation after the last fault could repair that damage.
const LATE_FAULTS_CHANCE: f64 = 0.6;

/// The number of matching events that pass before a triggered fault of a series starts.
const SKIPPED_EVENTS: Range<usize> = 0..4;

// The ranges of the typical durations of faults, and of the times between them.
const SHORT_CRASH_SCALES: Range<f64> = 0.01..0.3;
const OUTAGE_SCALES: Range<f64> = 1.5..8.0;
const GAP_SCALES: Range<f64> = 1.0..4.0;

/// The event that starts each fault of a pattern.
enum Start {
    Time,
    /// A node sends a message of this type to anyone.
    Sent(MessageKind),
    /// A node sends a message of this type to a node.
    SentToNode(MessageKind),
    /// A node receives a message of this type from a node.
    Delivered(MessageKind),
    Disk(CrashPoint),
    /// A node logs a line that matches this regular expression.
    Logged(String),
}

impl Start {
    /// Returns the trigger for the event after the first `skip`.
    fn trigger(&self, skip: usize) -> Option<Spanned<TriggerTable>> {
        self.trigger_table(skip).map(Spanned::from)
    }

    fn trigger_table(&self, skip: usize) -> Option<TriggerTable> {
        let mut trigger = TriggerTable {
            skip: Some(skip as u64),
            ..TriggerTable::default()
        };
        // The other end of a message may be a client or a service, which is not a target.
        let nodes = Some(NameList::from(ALL_NODES).into());
        match self {
            Start::Time => return None,
            Start::Sent(message) => {
                trigger.sent = Some(message.pattern());
                trigger.from = nodes;
            }
            Start::SentToNode(message) => {
                trigger.sent = Some(message.pattern());
                trigger.from.clone_from(&nodes);
                trigger.to = nodes;
            }
            Start::Delivered(message) => {
                trigger.delivered = Some(message.pattern());
                trigger.from.clone_from(&nodes);
                trigger.to = nodes;
            }
            Start::Disk(point) => trigger.disk = Some(*point),
            Start::Logged(regex) => trigger.log = Some(regex.clone().into()),
        }
        Some(trigger)
    }

    /// Returns the name of the node at the other end, if the event is a message between nodes.
    fn peer(&self) -> Option<&'static str> {
        match self {
            Start::SentToNode(_) => Some("receiver"),
            Start::Delivered(_) => Some("sender"),
            Start::Time | Start::Sent(_) | Start::Disk(_) | Start::Logged(_) => None,
        }
    }
}

/// The nodes that the faults of a series affect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Aim {
    /// The node at which the triggering event happened, or else the busiest node.
    Subject,
    /// The node at the other end of the triggering message.
    Peer,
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
    /// The groups of a [`Quorum`](swelkie_engine::Quorum), each of which has majorities of its own.
    pub groups: Vec<Vec<String>>,
    pub shape: Shape,
    /// The unit of the durations of faults, which is at most the time scale.
    pub scale: f64,
    pub time_limit: f64,
    /// `false` if nodes can execute operations without agreeing on an order.
    pub orders_operations: bool,
    pub has_final_reads: bool,
    /// `true` if crashes can wait for a crash point.
    pub has_disk: bool,
}

/// A schedule that is being drawn.
pub(super) struct ScheduleBuilder<'a> {
    rng: &'a mut Rng,
    /// The seed of the run.
    seed: Seed,
    run: Setting<'a>,
    /// The time by which timed faults have ended. The remaining operations observe the damage.
    end: f64,
    faults: Vec<FaultTable>,
}

impl<'a> ScheduleBuilder<'a> {
    pub(super) fn new(rng: &'a mut Rng, seed: Seed, run: Setting<'a>) -> ScheduleBuilder<'a> {
        ScheduleBuilder {
            rng,
            seed,
            end: run.time_limit - (4.0 * run.scale).min(run.time_limit / 3.0),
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
        // A scenario starts with the run, and may leave a cluster without a leader until it ends.
        let needs_quiet_time = mix.scenario.is_some() && self.run.profile.has_failover;
        if self.run.has_final_reads && !needs_quiet_time && self.rng.random_bool(LATE_FAULTS_CHANCE)
        {
            self.end = self.run.time_limit;
        }

        if let Some(kind) = mix.long_outage {
            self.add_long_outage(kind);
        }
        for &kind in &mix.series {
            self.add_series(kind, gap);
        }
        for &kind in &mix.reactions {
            self.add_reaction(kind);
        }
        if let Some(scenario) = mix.scenario {
            self.add_scenario(scenario);
        }
        for &kind in &mix.conditions {
            match kind {
                FaultKind::Clock => {
                    self.add_clock_drift();
                    self.add_clock_steps();
                }
                FaultKind::Slow => self.add_slow_link(),
                // These are added with the other disk faults.
                FaultKind::DiskError | FaultKind::Corrupt => {}
                _ => self.add_condition(kind),
            }
        }
        self.add_disk_faults(mix);
        self.finish()
    }

    /// Includes a fault that was drawn elsewhere.
    pub(super) fn include(&mut self, fault: FaultTable) {
        self.faults.push(fault);
    }

    /// Adds the disk errors and corruptions of `mix`, and crashes in the middle of snapshots and compactions.
    fn add_disk_faults(&mut self, mix: &Mix) {
        let disk = DiskFaults {
            rng: self.rng,
            seed: self.seed,
            nodes: self.run.nodes,
            groups: &self.run.groups,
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
        let startup = self.run.profile.startup_time.as_secs_f64();
        (3.0 * self.run.scale)
            .max(1.5 * startup)
            .min(self.end / 2.0)
    }

    /// Adds one fault that lasts for at least half of the run. If it starts on a message, it leaves
    /// an exchange unfinished for all that time.
    fn add_long_outage(&mut self, kind: FaultKind) {
        let at = self.warm_up();
        let duration = (self.end - at) * pick(self.rng, &[0.6, 1.0, 1.0]);
        let start = self.draw_message_start();
        let aim = pick(self.rng, &[Aim::Subject, Aim::Peer, Aim::Random]);
        let targets = self.targets(aim, &start);
        let selection = self.selection(kind, targets);
        self.add(kind, at, duration, selection).on = start.trigger(0);
    }

    /// Adds faults of one kind that repeat throughout the run, with similar triggers, targets and
    /// durations.
    fn add_series(&mut self, kind: FaultKind, gap: Option<f64>) {
        let series = self.draw_series(kind, gap);

        // Faults from the very start disturb the first election, at which all logs are equal.
        // Without a quiet time at the end, they could keep every operation from succeeding.
        let has_quiet_time = self.end < self.run.time_limit;
        let starts_immediately = has_quiet_time && self.rng.random_bool(IMMEDIATE_CHANCE);
        let mut time = if starts_immediately {
            0.0
        } else {
            self.warm_up() * self.rng.random_range(0.6..1.6)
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
        let aim = self.draw_aim(kind, &start);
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
    fn draw_aim(&mut self, kind: FaultKind, start: &Start) -> Aim {
        let weight_of_peer = if start.peer().is_some() { 2.0 } else { 0.0 };
        let weight_of_all = if kind.targets_processes() { 1.0 } else { 0.0 };
        let aims = [
            (Aim::Subject, 3.0),
            (Aim::Peer, weight_of_peer),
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
    /// Consecutive faults sometimes overlap, but a cluster that cannot spare a node is whole for about
    /// half of the time.
    fn gap_after(&mut self, series: &Series, duration: f64) -> f64 {
        let durations = if self.run.nodes.len() < SMALL_CLUSTER {
            2.0
        } else {
            0.8
        };
        series.typical_gap.max(durations * duration) * log_uniform(self.rng, 0.6, 1.7)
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

        self.draw_message_start()
    }

    /// Draws a time, or an event of a common type of message. Reactions cover the rare types.
    fn draw_message_start(&mut self) -> Start {
        let profile = self.run.profile;
        let rare = profile.rare_messages();
        let common = profile
            .peer_messages
            .keys()
            .chain(profile.replies.keys())
            .filter(|message| !rare.contains(message))
            .collect_vec();
        if common.is_empty() || !self.rng.random_bool(MESSAGE_TRIGGER_CHANCE) {
            return Start::Time;
        }

        // A client or a service is not a target, so for a message to one, only the send is a trigger.
        let message = self.draw_message(&common);
        if profile.roles.contains_key(&message) && self.rng.random() {
            Start::Delivered(message)
        } else {
            self.send_of(message)
        }
    }

    /// Returns the event in which a node sends a message of this type.
    fn send_of(&self, message: MessageKind) -> Start {
        if self.run.profile.roles.contains_key(&message) {
            Start::SentToNode(message)
        } else {
            Start::Sent(message)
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

    /// Returns the name of the node at which `start` happens. For a time, that is the busiest node.
    fn subject(&mut self, start: &Start) -> String {
        match start {
            Start::Sent(_) | Start::SentToNode(_) | Start::Disk(_) | Start::Logged(_) => {
                "sender".to_owned()
            }
            Start::Delivered(_) => "receiver".to_owned(),
            Start::Time if self.run.profile.has_peer_traffic => "busiest".to_owned(),
            Start::Time => pick(self.rng, self.run.nodes),
        }
    }

    /// Draws the name of the node or the group that a fault aims at.
    fn target(&mut self, aim: Aim, start: &Start) -> String {
        match (aim, start.peer()) {
            (Aim::Peer, Some(peer)) => peer.to_owned(),
            (Aim::Subject | Aim::Peer, _) => self.subject(start),
            (Aim::Random, _) => pick(self.rng, self.run.nodes),
            (Aim::All, _) => ALL_NODES.to_owned(),
        }
    }

    /// Draws the names of the nodes that one fault affects.
    fn targets(&mut self, aim: Aim, start: &Start) -> Vec<String> {
        let mut targets = vec![self.target(aim, start)];
        // A larger cluster must also tolerate the failure of up to half of its nodes.
        for _ in 1..self.run.nodes.len() / 2 {
            if aim != Aim::All && self.rng.random_bool(0.7) {
                targets.push(pick(self.rng, self.run.nodes));
            }
        }
        targets.into_iter().unique().collect()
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

    /// Draws a time in seconds from a range of time scales.
    fn time(&mut self, scales: Range<f64>) -> f64 {
        self.run.scale * log_uniform(self.rng, scales.start, scales.end)
    }

    /// Draws a time between half and twice the `typical` time.
    fn vary(&mut self, typical: f64) -> f64 {
        typical * log_uniform(self.rng, 0.5, 2.0)
    }
}
