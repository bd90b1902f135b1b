//! Evaluates `on` and `until` against messages, log lines and crash points, and explains triggers
//! that never fired.
//!
//! A trigger that fires only queues a step for the current instant. The engine executes the step
//! when it has finished with the event, and before it delivers another message.

use swelkie_faults::{Event, Members, Schedule, Trigger};
use swelkie_network::{Endpoint, Packet, Role};
use swelkie_protocol::text::{counted, excerpt};
use swelkie_protocol::{CrashPoint, Time};

use super::matching::Fields;
use super::{FaultNote, Nemesis, Step};
use crate::{Engine, Payload, Stage};

/// A fault that tested less than the schedule asked for, because it waited in vain.
#[derive(Clone, Debug)]
pub struct UnfiredFault {
    /// The fault's index in the schedule.
    pub index: usize,
    /// The fault's name in the schedule.
    pub name: String,
    /// The condition that was never met, such as `no message matched { type = "ack" }`.
    pub reason: String,
    /// `true` if the schedule allows the fault not to fire.
    pub optional: bool,
}

/// The participants of a message, a log line or a crash point.
#[derive(Clone, Copy)]
pub(super) struct Occurrence {
    pub(super) sender: Endpoint,
    pub(super) receiver: Option<Endpoint>,
    /// The id of the message.
    pub(super) message: Option<u64>,
}

impl Occurrence {
    /// Returns the occurrence of an event that involves only `node`.
    fn on(node: usize) -> Occurrence {
        Occurrence {
            sender: Endpoint(node as u32),
            receiver: None,
            message: None,
        }
    }
}

/// Something that happened in the run. The counterpart of [`Event`].
enum Observation<'a> {
    Sent(&'a Fields<'a>),
    Delivered(&'a Fields<'a>),
    Log(&'a str),
    /// A crash point and its file.
    Disk(CrashPoint, &'a str),
}

impl Observation<'_> {
    fn matches(&self, event: &Event) -> bool {
        match (self, event) {
            (Observation::Sent(fields), Event::Sent(pattern))
            | (Observation::Delivered(fields), Event::Delivered(pattern)) => {
                fields.matches(pattern)
            }
            (Observation::Log(line), Event::Log(pattern)) => pattern.is_match(line),
            (Observation::Disk(point, _), Event::Disk(kind)) => kind.includes(*point),
            _ => false,
        }
    }
}

/// A trigger that is waiting for its event.
pub(super) struct Watch {
    /// The fault's index in the schedule.
    pub(super) fault: usize,
    /// The activation that an `until` ends. `None` for `on`.
    pub(super) ends: Option<usize>,
    /// The number of matching events so far.
    matched: u64,
}

impl Watch {
    pub(super) fn new(fault: usize, ends: Option<usize>) -> Watch {
        Watch {
            fault,
            ends,
            matched: 0,
        }
    }
}

/// The kinds of event that a schedule needs to see.
#[derive(Clone, Copy, Default)]
pub(super) struct Interests {
    /// The bodies of sent messages.
    bodies: bool,
    deliveries: bool,
    logs: bool,
    crash_points: bool,
    /// `true` if the schedule has a power failure or waits for an unsynced send.
    unsynced_changes: bool,
    /// `true` if a node's output can start or end a fault.
    output: bool,
}

impl Interests {
    pub(super) fn new(schedule: &Schedule, has_groups: bool) -> Interests {
        let mut interests = Interests {
            bodies: has_groups,
            unsynced_changes: (schedule.faults.iter()).any(|fault| fault.action.is_power_failure()),
            ..Interests::default()
        };
        for reactive in schedule.faults.iter().map(|fault| &fault.reactive) {
            if let Some(filter) = &reactive.filter {
                interests.bodies = true;
                interests.output |= filter.count.is_some();
            }
            for event in reactive.triggers().map(|trigger| &trigger.event) {
                if let Event::Disk(kind) = event {
                    interests.crash_points = true;
                    interests.unsynced_changes |= kind.includes(CrashPoint::UnsyncedSend);
                    continue;
                }
                interests.bodies |= event.pattern().is_some();
                interests.deliveries |= matches!(event, Event::Delivered(_));
                interests.logs |= matches!(event, Event::Log(_));
                interests.output = true;
            }
        }
        interests
    }
}

impl Nemesis {
    /// Returns `true` if the schedule has a `log` trigger.
    pub(crate) fn has_log_triggers(&self) -> bool {
        self.interests.logs
    }

    fn trigger(&self, watch: &Watch) -> &Trigger {
        let reactive = &self.schedule.faults[watch.fault].reactive;
        let trigger = watch.ends.map_or(&reactive.on, |_| &reactive.until);
        trigger.as_ref().expect("a watch belongs to a trigger")
    }

    /// Returns `true` if the `from` and `to` of the watch's trigger allow `occurrence`.
    fn has_endpoints(&self, now: Time, watch: &Watch, occurrence: Occurrence) -> bool {
        let cause = (watch.ends).and_then(|activation| self.activations[activation].cause);
        let allows = |members: &Option<Members>, endpoint: Option<Endpoint>| {
            members
                .as_ref()
                .zip(endpoint)
                .is_none_or(|(members, endpoint)| {
                    let mut dynamic = members.dynamic.iter();
                    members.fixed.contains(endpoint)
                        || dynamic.any(|name| self.lookup(now, name, cause).contains(endpoint))
                })
        };
        let trigger = self.trigger(watch);
        allows(&trigger.from, Some(occurrence.sender)) && allows(&trigger.to, occurrence.receiver)
    }

    /// Returns `true` if the watch's trigger allows a node that has made a disk call.
    pub(super) fn watches_disk_user(&self, now: Time, watch: &Watch) -> bool {
        (self.disk_users.iter()).any(|&node| self.has_endpoints(now, watch, Occurrence::on(node)))
    }

    /// Returns the reactive faults that did not fire. Call this after the final heal.
    pub(super) fn unfired(&self) -> Vec<UnfiredFault> {
        let unfired = |index: usize| {
            let fault = &self.schedule.faults[index];
            Some(UnfiredFault {
                index,
                reason: self.explain_unfired(index)?,
                name: fault.name.clone(),
                optional: fault.reactive.optional,
            })
        };
        (0..self.states.len()).filter_map(unfired).collect()
    }

    fn explain_unfired(&self, index: usize) -> Option<String> {
        let (reactive, state) = (&self.schedule.faults[index].reactive, &self.states[index]);
        if reactive.is_static() {
            return None;
        }
        if !state.is_armed {
            return Some(match &reactive.after {
                Some(after) => format!("`{after}` did not end in time for it to start"),
                None => "the time limit came first".to_owned(),
            });
        }
        if let Some(on) = reactive.on.as_ref().filter(|_| state.activations == 0) {
            let event = on.describe(&self.cluster);
            return Some(explain_no_match(&format!("on {event}"), "event", on.skip));
        }
        if state.binding_error.is_some() {
            return state.binding_error.clone();
        }
        if let Some(filter) = reactive.filter.as_ref().filter(|_| !state.filter_fired) {
            let subject = format!("match {}", filter.pattern);
            let reason = explain_no_match(&subject, "message", filter.skip);
            return Some(format!("{reason} on its links"));
        }
        let until = reactive.until.as_ref().filter(|_| !state.until_fired)?;
        let subject = format!("until {}", until.describe(&self.cluster));
        Some(explain_no_match(&subject, "event", until.skip))
    }
}

fn explain_no_match(subject: &str, noun: &str, skip: u64) -> String {
    match skip {
        0 => format!("`{subject}` saw no such {noun}"),
        _ => {
            let skipped = counted(skip, noun, &format!("{noun}s"));
            format!("`{subject}` skips {skipped} and saw no more than that")
        }
    }
}

impl Engine {
    /// Returns `true` if something that a node writes can start or end a fault. A simulation must
    /// then execute the engine's outputs after each write, before the node runs any further.
    #[must_use]
    pub fn reacts_to_output(&self) -> bool {
        self.nemesis.interests.output
    }

    /// Returns `true` if a simulation must track which changes to data directories are unsynced.
    #[must_use]
    pub fn needs_unsynced_changes(&self) -> bool {
        self.nemesis.interests.unsynced_changes
    }

    /// Returns `true` if a simulation must currently report the crash points of `node`.
    #[must_use]
    pub fn watches_disk(&self, node: usize) -> bool {
        let nemesis = &self.nemesis;
        let is_on_disk = |watch| matches!(nemesis.trigger(watch).event, Event::Disk(_));
        // Client programs follow the nodes, and have no crash points.
        nemesis.interests.crash_points
            && node < nemesis.cluster.nodes.len()
            && (!nemesis.disk_users.contains(&node) || nemesis.watches.iter().any(is_on_disk))
    }

    /// Shows the nemesis a crash point that `node` has reached.
    pub(crate) fn observe_crash_point(
        &mut self,
        now: Time,
        node: usize,
        point: CrashPoint,
        file: &str,
    ) {
        self.nemesis.disk_users.insert(node);
        self.evaluate(now, &Observation::Disk(point, file), Occurrence::on(node));
    }

    /// Shows the nemesis a message that is being sent.
    #[inline]
    pub(crate) fn observe_send(&mut self, now: Time, packet: &Packet<Payload>) {
        if self.nemesis.interests.bodies || self.nemesis.senders.activity.is_some() {
            self.inspect_send(now, packet);
        }
    }

    fn inspect_send(&mut self, now: Time, packet: &Packet<Payload>) {
        if !matches!(self.stage, Stage::Starting | Stage::Operating) {
            return;
        }
        let is_node = |endpoint| self.directory.role(endpoint) == Role::Node;
        let is_between_nodes = is_node(packet.src) && is_node(packet.dest);
        let nemesis = &mut self.nemesis;
        if let Some(activity) = &mut nemesis.senders.activity
            && is_between_nodes
            && packet.src != packet.dest
        {
            activity.record(now, packet.src);
        }
        if !nemesis.interests.bodies {
            return;
        }
        let fields = Fields::parse(&packet.payload.body);
        if is_node(packet.src) {
            nemesis.senders.update_groups(packet.src, &fields);
        }
        if self.stage == Stage::Operating {
            (nemesis.message_types).insert(fields.kind(), is_between_nodes);
            self.evaluate(now, &Observation::Sent(&fields), occurrence(packet));
        }
    }

    /// Shows the nemesis a message that is being handed to its recipient.
    pub(crate) fn observe_delivery(&mut self, now: Time, packet: &Packet<Payload>) {
        if self.nemesis.interests.deliveries && !self.nemesis.watches.is_empty() {
            let fields = Fields::parse(&packet.payload.body);
            self.evaluate(now, &Observation::Delivered(&fields), occurrence(packet));
        }
    }

    /// Shows the nemesis a line that `node` wrote to stderr.
    pub(crate) fn observe_log(&mut self, now: Time, node: usize, line: &[u8]) {
        if !self.nemesis.watches.is_empty() {
            let occurrence = Occurrence::on(node);
            let line = String::from_utf8_lossy(line);
            self.evaluate(
                now,
                &Observation::Log(line.trim_end_matches('\r')),
                occurrence,
            );
        }
    }

    /// Fires the triggers that are waiting for this observation.
    fn evaluate(&mut self, now: Time, observation: &Observation, occurrence: Occurrence) {
        // What a live node writes before a kill lands must not use up the `times` of that kill.
        let is_from_killed_node = !matches!(observation, Observation::Delivered(_))
            && self.directory.role(occurrence.sender) == Role::Node
            && self.fleet.node(occurrence.sender.index()).is_killed();
        if is_from_killed_node || now >= self.milestones.limit {
            return;
        }
        let mut watches = std::mem::take(&mut self.nemesis.watches);
        watches.retain_mut(|watch| {
            let trigger = self.nemesis.trigger(watch);
            if !observation.matches(&trigger.event)
                || !self.nemesis.has_endpoints(now, watch, occurrence)
            {
                return true;
            }
            watch.matched += 1;
            let firings = watch.matched.saturating_sub(trigger.skip);
            let keeps_waiting = firings < u64::from(trigger.times);
            if firings > 0 {
                let event = self.describe_event(observation, occurrence);
                self.nemesis.fire(now, watch, occurrence, event);
                // The fault ends only after the network has seen this message.
                if let Some((activation, message)) = watch.ends.zip(occurrence.message) {
                    let fault = self.nemesis.fault_id(activation);
                    self.network.filter_mut().exempt(fault, message);
                }
            }
            keeps_waiting
        });
        self.nemesis.watches = watches;
    }

    /// Describes an event for the record of the fault that it started or ended.
    fn describe_event(&self, observation: &Observation, occurrence: Occurrence) -> String {
        let sender = self.directory.name(occurrence.sender);
        let receiver = (occurrence.receiver).map_or("", |dest| self.directory.name(dest).as_str());
        let kind = |fields: &Fields| fields.kind().unwrap_or_else(|| "a message".to_owned());
        match observation {
            Observation::Sent(fields) => format!("{sender} sent {} to {receiver}", kind(fields)),
            Observation::Delivered(fields) => {
                format!("{receiver} received {} from {sender}", kind(fields))
            }
            Observation::Log(line) => format!("{sender} logged `{}`", excerpt(line, 80)),
            Observation::Disk(CrashPoint::UnsyncedSend, _) => {
                format!("{sender} sent a message while it had unsynced changes")
            }
            Observation::Disk(point, "") => format!("{sender} was about to {point} its directory"),
            Observation::Disk(point, file) => format!("{sender} was about to {point} {file}"),
        }
    }
}

impl Nemesis {
    /// Queues the step for a trigger that has fired.
    fn fire(&mut self, now: Time, watch: &Watch, occurrence: Occurrence, event: String) {
        let (activation, note) = match watch.ends {
            Some(activation) => {
                self.states[watch.fault].until_fired = true;
                self.steps.insert((now, Step::End(activation)));
                (activation, FaultNote::Ended { event })
            }
            None => {
                let activation = self.activate(watch.fault, Some(occurrence));
                self.steps.insert((now, Step::Start(activation)));
                (activation, FaultNote::Started { event })
            }
        };
        self.activations[activation].record.notes.push(note);
    }
}

fn occurrence(packet: &Packet<Payload>) -> Occurrence {
    Occurrence {
        sender: packet.src,
        receiver: Some(packet.dest),
        message: Some(packet.id),
    }
}
