//! Draws the fault schedule of one run, as TOML. All times are in seconds.

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_network::faults::FaultKind::{
    self, Clock, Duplicate, Hold, Kill, Loss, OneWay, Partition, Power, Reorder, Restart, Slow,
};
use swelkie_protocol::Rng;

use super::{format_time, log_uniform, pick};
use crate::hunt::Profile;

/// The maximum number of times at which a schedule starts a fault.
const MAX_STARTS: usize = 60;

/// A schedule that is being drawn.
pub(super) struct ScheduleBuilder<'a> {
    rng: &'a mut Rng,
    profile: &'a Profile,
    nodes: &'a [String],
    scale: f64,
    /// `true` if crashes can wait for a crash point.
    has_disk: bool,
    /// `true` if faults can select messages by type.
    is_reactive: bool,
    /// `true` once a clock drifts. Drifts add up, so only one activation has one.
    has_drift: bool,
    faults: Vec<String>,
}

impl<'a> ScheduleBuilder<'a> {
    pub(super) fn new(
        rng: &'a mut Rng,
        profile: &'a Profile,
        nodes: &'a [String],
        scale: f64,
        has_disk: bool,
    ) -> ScheduleBuilder<'a> {
        ScheduleBuilder {
            rng,
            profile,
            nodes,
            scale,
            has_disk,
            is_reactive: false,
            has_drift: false,
            faults: Vec::new(),
        }
    }

    /// Returns a schedule with one fault on the busiest node, in the middle third of the run.
    pub(super) fn single(mut self, kind: FaultKind, time_limit: f64) -> String {
        let third = time_limit / 3.0;
        self.add(kind, third, third, &["busiest".to_owned()], "");
        self.faults.concat()
    }

    /// Returns a schedule of faults of these `kinds`, which start about `gap` apart.
    ///
    /// If `long_fault` is given, the first fault lasts that long.
    pub(super) fn random(
        mut self,
        kinds: &[FaultKind],
        time_limit: f64,
        gap: f64,
        mut long_fault: Option<f64>,
    ) -> String {
        // The operations at the end of the run observe the damage.
        let end = time_limit - (4.0 * self.scale).min(time_limit / 4.0);
        let gap = gap.max(long_fault.map_or(0.0, |long| long / 8.0));
        let gap = gap.max(2.0 * end / MAX_STARTS as f64);
        let typical_duration = self.scale * log_uniform(self.rng, 1.0, 6.0);
        self.is_reactive = self.rng.random_bool(0.35);
        let mut at = (3.0 * self.scale).min(end / 2.0) * self.rng.random::<f64>();
        for _ in 0..MAX_STARTS {
            if at >= end {
                break;
            }
            let kind = pick(self.rng, kinds);
            let is_brief = matches!(kind, Kill | Power) && self.rng.random_bool(0.4);
            let duration = match is_brief {
                true => self.scale * log_uniform(self.rng, 0.02, 0.5),
                false => typical_duration * log_uniform(self.rng, 0.4, 2.5),
            };
            let long = long_fault.take_if(|_| kind != Restart);
            let duration = long.unwrap_or(duration).min(end - at);
            let is_triggered = long.is_none() && self.is_reactive && self.rng.random_bool(0.6);
            match is_triggered.then(|| self.message_type(kind)).flatten() {
                Some(message) => self.add_triggered(kind, kinds, at, duration, &message),
                None => self.add_timed(kind, at, duration),
            }
            // Many bugs need one fault to begin together with another, or just as another ends.
            at += match self.rng.random_range(0..10) {
                0 | 1 => 0.0,
                2 | 3 if long.is_none() => duration,
                _ => gap * log_uniform(self.rng, 0.3, 2.5),
            };
        }
        self.faults.concat()
    }

    /// Adds a fault that starts at `at`. A crash may then wait briefly for a crash point.
    fn add_timed(&mut self, kind: FaultKind, at: f64, duration: f64) {
        let is_crash = matches!(kind, Kill | Restart | Power);
        let targets = self.targets(kind);
        let mut trigger = String::new();
        if is_crash && self.has_disk && self.rng.random_bool(0.6) {
            // Unsynced changes survive a kill, so only a power failure gains from an unsynced send.
            let point = if kind == Power { "any" } else { "call" };
            let skip = self.rng.random_range(0..8);
            let within = format_time(2.0 * self.scale);
            trigger = format!(
                "on = {{ disk = {point:?}, from = {targets:?}, skip = {skip}, \
                 within = {within:?} }}\n"
            );
        }
        self.add(kind, at, duration, &targets, &trigger);
    }

    /// Adds a fault on the sender or receiver of the next message of type `message` after `at`.
    ///
    /// A second fault of one of the `kinds` sometimes follows on the same node. For example, it can
    /// cut off a new leader just after its first messages.
    fn add_triggered(
        &mut self,
        kind: FaultKind,
        kinds: &[FaultKind],
        at: f64,
        duration: f64,
        message: &str,
    ) {
        let is_reply = !self.profile.peer_messages.contains_key(message);
        let (event, target) = match is_reply || self.rng.random_bool(0.5) {
            true => ("sent", "sender"),
            false => ("delivered", "receiver"),
        };
        // The other end of a message may be a service, which is not a target.
        let node_end = if event == "sent" { "from" } else { "to" };
        let has_sequel = self.rng.random_bool(0.3);
        let (duration, times) = match has_sequel {
            true => (self.scale * log_uniform(self.rng, 0.01, 0.3), 1),
            false => (duration, pick(self.rng, &[1, 1, 2, 3])),
        };
        let trigger = format!(
            "on = {{ {event} = {{ type = {message:?} }}, {node_end} = \"nodes\", \
             times = {times} }}\n"
        );
        let first = self.add(kind, at, duration, &[target.to_owned()], &trigger);
        if has_sequel {
            let kind = pick(self.rng, kinds);
            let delay = self.scale * log_uniform(self.rng, 0.01, 0.5);
            let duration = self.scale * log_uniform(self.rng, 1.0, 6.0);
            let after = format!("after = {first:?}\n");
            self.add(kind, delay, duration, &[first], &after);
        }
    }

    /// Draws the type of a message that is relevant to `kind`, preferring rare types.
    fn message_type(&mut self, kind: FaultKind) -> Option<String> {
        let replies = self.profile.replies.iter();
        let replies = replies.filter(|_| kind.targets_processes());
        let types: Vec<_> = self.profile.peer_messages.iter().chain(replies).collect();
        let chosen = types.choose_weighted(self.rng, |(_, count)| 1.0 / (**count as f64).sqrt());
        chosen.ok().map(|(name, _)| (*name).clone())
    }

    /// Draws the nodes that a timed fault affects.
    fn targets(&mut self, kind: FaultKind) -> Vec<String> {
        let mut targets = vec![match self.rng.random_bool(0.6) {
            true => "busiest".to_owned(),
            false => pick(self.rng, self.nodes),
        }];
        let can_affect_all = !matches!(kind, Partition | OneWay | Clock);
        let all = if matches!(kind, Loss | Duplicate | Reorder) {
            0.6
        } else {
            0.2
        };
        if can_affect_all && self.rng.random_bool(all) {
            return vec!["nodes".to_owned()];
        }
        if self
            .rng
            .random_bool(if self.nodes.len() > 3 { 0.6 } else { 0.15 })
        {
            targets.push(pick(self.rng, self.nodes));
            targets.dedup();
        }
        targets
    }

    /// Adds a fault on `targets`, with the TOML lines `start`. Returns the name of the fault.
    fn add(
        &mut self,
        kind: FaultKind,
        at: f64,
        duration: f64,
        targets: &[String],
        start: &str,
    ) -> String {
        let name = format!("{kind}-{}", self.faults.len() + 1);
        let mut fault = format!("[[fault]]\nname = {name:?}\nkind = \"{kind}\"\noptional = true\n");
        fault += &format!("{start}at = {:?}\n", format_time(at));
        if kind != Restart {
            fault += &format!("for = {:?}\n", format_time(duration.max(0.001)));
        }
        fault += &self.selector(kind, targets);
        fault += &self.parameters(kind);
        self.faults.push(fault);
        name
    }

    /// Draws the TOML lines that select the processes of `targets`, or some of their links.
    fn selector(&mut self, kind: FaultKind, targets: &[String]) -> String {
        if kind.targets_processes() {
            return format!("targets = {targets:?}\n");
        }
        // Cutting only some links lets two leaders share a follower.
        let others = self.nodes.iter().filter(|node| !targets.contains(node));
        let peer = others.collect::<Vec<_>>().choose(self.rng).copied();
        let peer = peer.filter(|_| self.rng.random_bool(0.25));
        let peers = peer.map_or("nodes", String::as_str);
        let is_one_way = kind == OneWay || kind != Partition && self.rng.random_bool(0.5);
        let is_dynamic = |name: &String| !self.nodes.contains(name);
        match is_one_way {
            true if self.rng.random() => format!("from = {targets:?}\nto = {peers:?}\n"),
            true => format!("from = {peers:?}\nto = {targets:?}\n"),
            false if kind == Partition && peer.is_none() => {
                // A partition needs a node on the other side.
                let fits = targets.len() < self.nodes.len() || targets.iter().all(is_dynamic);
                format!(
                    "targets = {:?}\n",
                    if fits { targets } else { &targets[..1] }
                )
            }
            false => format!("between = [{targets:?}, {peers:?}]\n"),
        }
    }

    /// Draws the TOML lines with the parameters of `kind`.
    fn parameters(&mut self, kind: FaultKind) -> String {
        let percent = log_uniform(self.rng, 15.0, 100.0).round();
        let probability = format!("probability = \"{percent}%\"\n");
        let delay = format_time(self.scale * log_uniform(self.rng, 0.1, 6.0));
        let delay = format!("delay = {delay:?}\n");
        let mut lines = match kind {
            Loss | Duplicate => probability,
            Reorder => probability + &delay,
            Slow => delay,
            Clock => self.clock_parameters(),
            FaultKind::Latency => delay.replace("delay", "latency"),
            FaultKind::Bandwidth => {
                let kilobytes = log_uniform(self.rng, 1.0, 100.0).round();
                format!("bandwidth = \"{kilobytes}kB/s\"\n")
            }
            _ => String::new(),
        };
        let can_select = self.is_reactive && matches!(kind, Hold | Loss | Reorder | Slow);
        if can_select
            && self.rng.random_bool(0.5)
            && let Some(message) = self.message_type(kind)
        {
            lines += &format!("match = {{ type = {message:?} }}\n");
        }
        lines
    }

    fn clock_parameters(&mut self) -> String {
        let step = format_time(self.scale * log_uniform(self.rng, 0.5, 500.0));
        let direction = pick(self.rng, &["ahead", "behind"]);
        let mut lines = format!("{direction} = {step:?}\n");
        if !self.has_drift && !self.is_reactive {
            self.has_drift = true;
            lines += &format!("drift = \"{}%\"\n", self.rng.random_range(-5..=5));
        }
        lines
    }
}
