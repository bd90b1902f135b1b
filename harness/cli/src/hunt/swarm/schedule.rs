//! Draws the fault schedule of one run. All times are in seconds.
//!
//! A deep bug needs several unlikely events in a row. A schedule therefore draws a few patterns of
//! faults and repeats each of them many times, instead of drawing every fault independently.

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde::Serialize;
use serde_json::{Value, json};
use swelkie_faults::FaultKind::{
    self, Bandwidth, Clock, Duplicate, Kill, Latency, Loss, OneWay, Partition, Power, Reorder,
    Restart, Slow, Stop,
};
use swelkie_protocol::{CrashPoint, Rng};

use super::mix::Mix;
use super::{format_time, log_uniform, pick, pick_weighted};
use swelkie::hunt::Profile;

/// The maximum number of faults in one pattern, even if the user asks for a very long run.
const MAX_REPETITIONS: usize = 60;

/// The largest step of a wall clock, in time scales.
pub(super) const MAX_CLOCK_STEP: f64 = 100.0;

/// A `[[fault]]` table.
#[derive(Serialize)]
struct Fault {
    kind: FaultKind,
    optional: bool,
    at: String,
    #[serde(rename = "for")]
    duration: Option<String>,
    on: Option<Value>,
    skip: Option<u64>,
    #[serde(rename = "match")]
    pattern: Option<Value>,
    /// The keys that select nodes or links.
    #[serde(flatten)]
    selector: Value,
    /// The keys that are specific to `kind`.
    #[serde(flatten)]
    parameters: Value,
}

/// The event that starts each fault of a pattern.
enum Start {
    Time,
    Sent(String),
    Delivered(String),
    Disk(CrashPoint),
}

impl Start {
    /// Returns the value of `on`, for the event after the first `skip`.
    fn trigger(&self, skip: usize) -> Option<Value> {
        // The other end of a message may be a client or a service, which is not a target.
        match self {
            Start::Time => None,
            Start::Sent(kind) => {
                Some(json!({"sent": {"type": kind}, "from": "nodes", "skip": skip}))
            }
            Start::Delivered(kind) => {
                Some(json!({"delivered": {"type": kind}, "to": "nodes", "skip": skip}))
            }
            Start::Disk(point) => Some(json!({"disk": point, "skip": skip})),
        }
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

/// A schedule that is being drawn.
pub(super) struct ScheduleBuilder<'a> {
    rng: &'a mut Rng,
    profile: &'a Profile,
    nodes: &'a [String],
    scale: f64,
    /// `true` if crashes can wait for a crash point.
    has_disk: bool,
    /// The time by which timed faults have ended. The remaining operations observe the damage.
    end: f64,
    faults: Vec<Fault>,
}

impl<'a> ScheduleBuilder<'a> {
    pub(super) fn new(
        rng: &'a mut Rng,
        profile: &'a Profile,
        nodes: &'a [String],
        scale: f64,
        time_limit: f64,
        has_disk: bool,
    ) -> ScheduleBuilder<'a> {
        ScheduleBuilder {
            rng,
            profile,
            nodes,
            scale,
            has_disk,
            end: time_limit - (4.0 * scale).min(time_limit / 4.0),
            faults: Vec::new(),
        }
    }

    /// Returns a schedule with one fault on the busiest node, in the middle of the run.
    pub(super) fn single(mut self, kind: FaultKind) -> String {
        let targets = [self.subject(&Start::Time)];
        let selector = json!({"targets": targets});
        let is_dynamic = self.profile.has_peer_traffic;
        self.add(kind, self.end / 2.0, self.end / 2.0, selector)
            .optional = is_dynamic;
        self.into_toml()
    }

    /// Returns a schedule with the faults of `mix`. If `gap` is given, it is the typical time
    /// between the faults of a series.
    pub(super) fn random(mut self, mix: &Mix, gap: Option<f64>) -> String {
        if let Some(kind) = mix.long_outage {
            let at = (3.0 * self.scale).min(self.end / 2.0);
            let aim = pick(self.rng, &[Aim::Subject, Aim::Random]);
            let targets = self.targets(aim, &Start::Time);
            let selector = self.selector(kind, &targets);
            self.add(kind, at, self.end - at, selector);
        }
        for &kind in &mix.series {
            self.add_series(kind, gap);
        }
        for &kind in &mix.reactions {
            self.add_reaction(kind);
        }
        for &kind in &mix.conditions {
            match kind {
                Clock => self.add_clock_faults(),
                _ => self.add_condition(kind),
            }
        }
        self.into_toml()
    }

    fn into_toml(self) -> String {
        #[derive(Serialize)]
        struct Schedule {
            fault: Vec<Fault>,
        }
        let schedule = Schedule { fault: self.faults };
        toml::to_string(&schedule).expect("a schedule has only TOML values")
    }

    /// Adds faults of one kind that repeat throughout the run, with similar triggers, targets and
    /// durations.
    fn add_series(&mut self, kind: FaultKind, gap: Option<f64>) {
        let start = self.series_start(kind);
        let all = f64::from(kind.targets_processes());
        let aims = [(Aim::Subject, 3.0), (Aim::Random, 1.2), (Aim::All, all)];
        let aim = pick_weighted(self.rng, &aims);
        // Cutting a single link lets two leaders share a follower.
        let single_links = pick(self.rng, &[0.0, 0.0, 0.4, 0.4, 1.0]);
        let typical_duration = match is_crash(kind) && self.rng.random_bool(0.6) {
            true => self.time(0.01, 0.3),
            false => self.time(1.5, 8.0),
        };
        let gap = gap.unwrap_or_else(|| self.time(1.0, 4.0));
        let gap = gap.max(self.end / MAX_REPETITIONS as f64);
        // Faults from the very start disturb the first election, at which all logs are equal.
        let mut at = match self.rng.random() {
            true => 0.0,
            false => (3.0 * self.scale).min(self.end / 2.0) * self.rng.random::<f64>(),
        };
        while at < self.end {
            let duration = (typical_duration * log_uniform(self.rng, 0.5, 2.0)).min(self.end - at);
            let selector = if !kind.targets_processes() && self.rng.random_bool(single_links) {
                let ends = self.nodes.sample(self.rng, 2).collect_vec();
                self.links(kind, &ends[..1], ends[1])
            } else {
                let targets = self.targets(aim, &start);
                self.selector(kind, &targets)
            };
            let skip = self.rng.random_range(0..4);
            self.add(kind, at, duration, selector).on = start.trigger(skip);
            at += gap.max(0.8 * duration) * log_uniform(self.rng, 0.6, 1.7);
        }
    }

    /// Draws the event that starts each fault of a series.
    fn series_start(&mut self, kind: FaultKind) -> Start {
        if is_crash(kind) && self.has_disk && self.rng.random_bool(0.45) {
            // Unsynced changes survive a kill, so only a power failure gains from an unsynced send.
            let points = [
                (CrashPoint::Call, 3.0),
                (CrashPoint::Write, 1.0),
                (CrashPoint::Rename, 0.5),
                (CrashPoint::Sync, 1.0),
                (CrashPoint::UnsyncedSend, 2.0 * f64::from(kind == Power)),
            ];
            return Start::Disk(pick_weighted(self.rng, &points));
        }
        let rare = self.profile.rare_messages();
        let types = self.profile.peer_messages.keys();
        let types = types.chain(self.profile.replies.keys());
        let types = types.filter(|kind| !rare.contains(kind)).collect_vec();
        match types.choose(self.rng).copied().cloned() {
            Some(message) if self.rng.random_bool(0.4) => {
                match self.profile.peer_messages.contains_key(&message) && self.rng.random() {
                    true => Start::Delivered(message),
                    false => Start::Sent(message),
                }
            }
            _ => Start::Time,
        }
    }

    /// Adds a fault for most messages of one rare type, such as a vote.
    ///
    /// A crash restarts the sender almost immediately. A link fault lets a few more messages pass,
    /// so it can cut off a new leader at any step of its first exchange.
    fn add_reaction(&mut self, kind: FaultKind) {
        let message = pick(self.rng, &self.profile.rare_messages()).clone();
        let start = match is_crash(kind) || self.rng.random_bool(0.25) {
            true => Start::Sent(message),
            false => Start::Delivered(message),
        };
        let typical_duration = match is_crash(kind) {
            true => self.time(0.005, 0.05),
            false => self.time(1.0, 5.0),
        };
        let probability = pick(self.rng, &[0.5, 0.8, 1.0]);
        let occurrences = ((self.end / self.scale / 2.0) as usize).clamp(1, MAX_REPETITIONS);
        for occurrence in 0..occurrences {
            if occurrence > 0 && !self.rng.random_bool(probability) {
                continue;
            }
            let duration = typical_duration * log_uniform(self.rng, 0.5, 2.0);
            let targets = [self.subject(&start)];
            let selector = self.selector(kind, &targets);
            let passing = self.rng.random_range(0..8);
            let fault = self.add(kind, 0.0, duration, selector);
            fault.on = start.trigger(occurrence);
            fault.skip = (passing > 0 && !is_crash(kind)).then_some(passing);
        }
    }

    /// Adds a fault on all links between nodes, sometimes only for one type of message.
    fn add_condition(&mut self, kind: FaultKind) {
        let types = self.profile.peer_messages.keys().collect_vec();
        let message = types
            .choose(self.rng)
            .filter(|_| self.rng.random_bool(0.35));
        let pattern = message.map(|message| json!({"type": message}));
        self.add(kind, 0.0, self.end, json!({})).pattern = pattern;
    }

    /// Adds a drift of one node's clocks, and steps of wall clocks throughout the run. Neither
    /// overlap, because the effects of overlapping faults add up.
    fn add_clock_faults(&mut self) {
        let selector = json!({"targets": [pick(self.rng, self.nodes)]});
        let drift = format!("{}%", pick(self.rng, &[-5, -2, 2, 5]));
        self.add(Clock, 0.0, self.end, selector).parameters = json!({"drift": drift});
        let mut at = 0.0;
        while at < self.end {
            let duration = self.time(1.0, 4.0).max(self.end / MAX_REPETITIONS as f64);
            let aim = pick(self.rng, &[Aim::All, Aim::Random]);
            let selector = json!({"targets": self.targets(aim, &Start::Time)});
            self.add(Clock, at, duration.min(self.end - at), selector);
            at += duration;
        }
    }

    /// Returns the name of the node at which `start` happens. For a time, that is the busiest node.
    fn subject(&mut self, start: &Start) -> String {
        match start {
            Start::Sent(_) | Start::Disk(_) => "sender".to_owned(),
            Start::Delivered(_) => "receiver".to_owned(),
            Start::Time if self.profile.has_peer_traffic => "busiest".to_owned(),
            Start::Time => pick(self.rng, self.nodes),
        }
    }

    /// Draws the names of the nodes that one fault affects.
    fn targets(&mut self, aim: Aim, start: &Start) -> Vec<String> {
        let mut targets = match aim {
            Aim::All => return vec!["nodes".to_owned()],
            Aim::Subject => vec![self.subject(start)],
            Aim::Random => vec![pick(self.rng, self.nodes)],
        };
        if self.nodes.len() > 3 && self.rng.random_bool(0.6) {
            targets.push(pick(self.rng, self.nodes));
            targets.dedup();
        }
        targets
    }

    /// Draws the keys that select the processes of `targets`, or their links to other nodes.
    fn selector(&mut self, kind: FaultKind, targets: &[String]) -> Value {
        match kind.targets_processes() || kind == Partition {
            true => json!({"targets": targets}),
            false => self.links(kind, targets, "nodes"),
        }
    }

    /// Draws the keys that select the links between `near` and `far`, in one or both directions.
    fn links(&mut self, kind: FaultKind, near: &[impl Serialize], far: &str) -> Value {
        let is_one_way = kind == OneWay || kind != Partition && self.rng.random_bool(0.4);
        match is_one_way {
            true if self.rng.random_bool(0.6) => json!({"from": near, "to": far}),
            true => json!({"from": far, "to": near}),
            false => json!({"between": [near, far]}),
        }
    }

    /// Adds an optional fault with random parameters, and returns it for further changes.
    fn add(&mut self, kind: FaultKind, at: f64, duration: f64, selector: Value) -> &mut Fault {
        let parameters = self.parameters(kind);
        self.faults.push(Fault {
            kind,
            optional: true,
            at: format_time(at),
            duration: (kind != Restart).then(|| format_time(duration.max(0.001))),
            on: None,
            skip: None,
            pattern: None,
            selector,
            parameters,
        });
        self.faults.last_mut().expect("a fault was just added")
    }

    fn parameters(&mut self, kind: FaultKind) -> Value {
        match kind {
            Loss => json!({"probability": self.percentage(5.0, 70.0)}),
            Duplicate => json!({"probability": self.percentage(30.0, 100.0)}),
            Reorder => json!({
                "probability": self.percentage(5.0, 70.0),
                "delay": format!("{} exponential", format_time(self.time(0.2, 6.0))),
            }),
            Slow => json!({"delay": format_time(self.time(0.3, 5.0))}),
            Latency => json!({"latency": format_time(self.time(0.1, 1.0))}),
            Bandwidth => {
                json!({"bandwidth": format!("{:.0}kB/s", log_uniform(self.rng, 1.0, 100.0))})
            }
            Clock => {
                let direction = pick(self.rng, &["ahead", "behind"]);
                json!({direction: format_time(self.time(2.0, MAX_CLOCK_STEP))})
            }
            _ => json!({}),
        }
    }

    /// Draws a time between `min` and `max` time scales.
    fn time(&mut self, min: f64, max: f64) -> f64 {
        self.scale * log_uniform(self.rng, min, max)
    }

    fn percentage(&mut self, min: f64, max: f64) -> String {
        format!("{:.0}%", log_uniform(self.rng, min, max))
    }
}

fn is_crash(kind: FaultKind) -> bool {
    matches!(kind, Kill | Stop | Restart | Power)
}
