//! Evaluates the triggers with which a fault starts (`on`) or ends (`until`) at a message, a log
//! line or a *crash point*, such as a disk call.
//!
//! A trigger that fires only queues a step for the current instant. The engine executes the step
//! when it has finished with the event, and before it delivers another message.

use swelkie_faults::{FaultKind, Members, Schedule, Trigger, TriggerEvent};
use swelkie_network::Endpoint;
use swelkie_protocol::text::log_line;
use swelkie_protocol::{CallPhase, CrashPoint, Time};

use super::matching::Fields;
use super::{FaultNote, Nemesis, Step, Target};
use crate::messaging::{Directory, Packet};
use crate::stage::Stage;

/// The participants of a message, a log line or a crash point.
#[derive(Clone, Copy)]
pub(super) struct Occurrence {
    pub(super) sender: Endpoint,
    pub(super) receiver: Option<Endpoint>,
    /// The id of the message.
    pub(super) message: Option<u64>,
}

impl Occurrence {
    fn of(packet: &Packet) -> Occurrence {
        Occurrence {
            sender: packet.src,
            receiver: Some(packet.dest),
            message: Some(packet.id),
        }
    }

    /// Returns the occurrence of an event that involves only `node`.
    fn on(node: usize) -> Occurrence {
        Occurrence {
            sender: Endpoint(node as u32),
            receiver: None,
            message: None,
        }
    }
}

/// A crash point that a node has reached.
#[derive(Clone, Copy)]
pub(crate) struct DiskPoint<'a> {
    pub kind: CrashPoint,
    pub phase: CallPhase,
    /// The file of a call, relative to the data directory. Empty for the directory itself.
    pub file: &'a str,
}

impl DiskPoint<'_> {
    /// Returns `true` if a trigger for this `kind` and `phase` fires at this point.
    fn matches(self, kind: CrashPoint, phase: CallPhase) -> bool {
        let is_call = self.kind != CrashPoint::UnsyncedSend;
        kind.includes(self.kind) && (phase == self.phase || !is_call)
    }

    /// Describes what the node did, as a verb phrase.
    fn describe(self) -> String {
        let DiskPoint { kind, phase, file } = self;
        let file = if file.is_empty() {
            "its directory"
        } else {
            file
        };
        match (kind, phase) {
            (CrashPoint::UnsyncedSend, _) => {
                "sent a message while it had unsynced changes".to_owned()
            }
            (_, CallPhase::Started) => format!("was about to {kind} {file}"),
            (_, CallPhase::Completed) => format!("completed a call to {kind} {file}"),
        }
    }
}

/// Something that happened in the run. The counterpart of [`TriggerEvent`].
enum Observation<'a> {
    Sent(&'a Fields<'a>),
    Delivered(&'a Fields<'a>),
    Log(&'a str),
    Disk(DiskPoint<'a>),
}

impl Observation<'_> {
    fn matches(&self, event: &TriggerEvent) -> bool {
        match (self, event) {
            (Observation::Sent(fields), TriggerEvent::Sent(pattern))
            | (Observation::Delivered(fields), TriggerEvent::Delivered(pattern)) => {
                fields.matches(pattern)
            }
            (Observation::Log(line), TriggerEvent::Log(pattern)) => pattern.is_match(line),
            (Observation::Disk(point), TriggerEvent::Disk(kind, phase)) => {
                point.matches(*kind, *phase)
            }
            _ => false,
        }
    }

    /// Describes the event for the record of the fault that it started or ended.
    fn describe(&self, occurrence: Occurrence, directory: &Directory) -> String {
        let sender = directory.name(occurrence.sender);
        let receiver = match occurrence.receiver {
            Some(receiver) => directory.name(receiver).as_str(),
            None => "",
        };

        match self {
            Observation::Sent(fields) => format!("{sender} sent {} to {receiver}", noun(fields)),
            Observation::Delivered(fields) => {
                format!("{receiver} received {} from {sender}", noun(fields))
            }
            Observation::Log(line) => format!("{sender} logged `{}`", log_line(line, 80)),
            Observation::Disk(point) => format!("{sender} {}", point.describe()),
        }
    }
}

/// Returns the type of a message, for use as a noun.
fn noun(fields: &Fields) -> String {
    fields.kind().unwrap_or_else(|| "a message".to_owned())
}

/// A trigger that is waiting for its event.
pub(super) struct Watch {
    /// The fault's index in the schedule.
    pub(super) fault: usize,
    /// The *activation*, or start of the fault, that an `until` ends. `None` for `on`.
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
pub(crate) struct Interests {
    /// The bodies of sent messages.
    bodies: bool,
    deliveries: bool,
    crash_points: bool,
    /// `true` if the schedule has a `log` trigger.
    pub logs: bool,
    /// `true` if the schedule has a fault on disks, or waits for an unsynced send.
    pub unsynced_changes: bool,
    /// `true` if a node's output can start or end a fault.
    pub output: bool,
}

impl Interests {
    pub(super) fn new(schedule: &Schedule, has_groups: bool) -> Interests {
        let mut interests = Interests {
            bodies: has_groups,
            ..Interests::default()
        };
        for fault in &schedule.faults {
            interests.unsynced_changes |= matches!(
                fault.scope.action,
                FaultKind::Power | FaultKind::DiskError | FaultKind::Corrupt
            );
            if let Some(filter) = &fault.reactive.filter {
                interests.bodies = true;
                interests.output |= filter.count.is_some();
            }
            for trigger in fault.reactive.triggers() {
                interests.add(&trigger.event);
            }
        }
        interests
    }

    fn add(&mut self, event: &TriggerEvent) {
        if let TriggerEvent::Disk(kind, _) = event {
            self.crash_points = true;
            self.unsynced_changes |= kind.includes(CrashPoint::UnsyncedSend);
            return;
        }

        self.bodies |= event.pattern().is_some();
        self.deliveries |= matches!(event, TriggerEvent::Delivered(_));
        self.logs |= matches!(event, TriggerEvent::Log(_));
        self.output = true;
    }
}

impl Nemesis {
    pub(crate) fn interests(&self) -> Interests {
        self.interests
    }

    /// Returns `true` if the nemesis must see the messages that are sent.
    pub(crate) fn watches_sends(&self) -> bool {
        self.interests.bodies || self.senders.activity.is_some()
    }

    /// Returns `true` if the nemesis must currently see the crash points of `node`.
    pub(crate) fn watches_disk(&self, node: usize) -> bool {
        if self.has_failing_disk(node) {
            return true;
        }
        if !self.interests.crash_points {
            return false;
        }

        // Watch each node until its first crash point, in order to learn whether it uses its disk
        // at all.
        !self.disk_users.contains(&node)
            || self
                .watches
                .iter()
                .any(|watch| matches!(self.trigger(watch).event, TriggerEvent::Disk(..)))
    }

    /// Returns `true` if a trigger is waiting for the completion of a disk call.
    pub(crate) fn watches_completed_calls(&self) -> bool {
        let mut events = self.watches.iter().map(|watch| &self.trigger(watch).event);
        events.any(|event| matches!(event, TriggerEvent::Disk(_, CallPhase::Completed)))
    }

    /// Returns `true` if any of the nodes that the watch's trigger applies to has made a disk call.
    pub(super) fn watches_disk_user(&self, now: Time, watch: &Watch) -> bool {
        self.disk_users
            .iter()
            .any(|&node| self.has_endpoints(now, watch, Occurrence::on(node)))
    }

    /// Handles a crash point that `node` has reached.
    pub(crate) fn observe_crash_point(
        &mut self,
        now: Time,
        node: usize,
        point: DiskPoint,
        target: &mut Target,
        directory: &Directory,
    ) {
        self.disk_users.insert(node);
        let observation = Observation::Disk(point);
        self.evaluate(now, &observation, Occurrence::on(node), target, directory);
    }

    /// Handles a message that is being sent in `stage`.
    pub(crate) fn observe_send(
        &mut self,
        now: Time,
        packet: &Packet,
        stage: Stage,
        target: &mut Target,
        directory: &Directory,
    ) {
        // Messages sent during startup count toward dynamic names such as `busiest`, but only those
        // of the main phase can fire a trigger.
        if !matches!(stage, Stage::Starting | Stage::Main) {
            return;
        }

        let is_between_nodes = directory.is_node(packet.src) && directory.is_node(packet.dest);
        // `busiest` is the node that sends the most messages, and is meant to find the leader. If
        // only messages between nodes counted, a follower that relays the log could send more than
        // the leader. So also count the replies to adapters, which connect clients to servers. The
        // client libraries in adapters prefer the leader, so the leader sends most of those
        // replies.
        if let Some(activity) = &mut self.senders.activity
            && directory.is_node(packet.src)
            && packet.src != packet.dest
            && (is_between_nodes || directory.is_adapter(packet.dest))
        {
            activity.record(now, packet.src);
        }

        // Parsing is expensive, so it is skipped unless the schedule has a pattern to match.
        if !self.interests.bodies {
            return;
        }
        let fields = Fields::parse(&packet.payload);

        if directory.is_node(packet.src) {
            self.senders.update_groups(packet.src, &fields);
        }
        if stage == Stage::Main {
            self.message_types.insert(fields.kind(), is_between_nodes);
            let observation = Observation::Sent(&fields);
            self.evaluate(now, &observation, Occurrence::of(packet), target, directory);
        }
    }

    /// Handles a message that is being handed to its recipient.
    pub(crate) fn observe_delivery(
        &mut self,
        now: Time,
        packet: &Packet,
        target: &mut Target,
        directory: &Directory,
    ) {
        if self.interests.deliveries && !self.watches.is_empty() {
            let fields = Fields::parse(&packet.payload);
            let observation = Observation::Delivered(&fields);
            self.evaluate(now, &observation, Occurrence::of(packet), target, directory);
        }
    }

    /// Handles a line that `node` wrote to stderr.
    pub(crate) fn observe_log(
        &mut self,
        now: Time,
        node: usize,
        line: &[u8],
        target: &mut Target,
        directory: &Directory,
    ) {
        if !self.watches.is_empty() {
            let line = String::from_utf8_lossy(line);
            let observation = Observation::Log(line.trim_end_matches('\r'));
            self.evaluate(now, &observation, Occurrence::on(node), target, directory);
        }
    }

    /// Fires the triggers that are waiting for this observation.
    fn evaluate(
        &mut self,
        now: Time,
        observation: &Observation,
        occurrence: Occurrence,
        target: &mut Target,
        directory: &Directory,
    ) {
        // In a live run, a killed node can keep writing until the signal takes effect. That output
        // must not fire the trigger again and use up its `times`. A delivery still counts, because
        // it happens at the receiver.
        let is_from_killed_node = !matches!(observation, Observation::Delivered(_))
            && directory.is_node(occurrence.sender)
            && target.fleet.is_killed(occurrence.sender.index());
        if is_from_killed_node || now >= self.trigger_limit {
            return;
        }

        // The watches are moved out because firing one borrows all of `self`.
        let mut watches = std::mem::take(&mut self.watches);
        for watch in &mut watches {
            let trigger = self.trigger(watch);
            if !observation.matches(&trigger.event) || !self.has_endpoints(now, watch, occurrence) {
                continue;
            }

            watch.matched += 1;
            if watch.matched > trigger.skip {
                let event = observation.describe(occurrence, directory);
                self.fire(now, watch, occurrence, event, target);
            }
        }

        watches.retain(|watch| self.can_fire_again(watch));
        self.watches = watches;
    }

    /// Returns `true` if `watch` has fired fewer `times` than its trigger allows.
    fn can_fire_again(&self, watch: &Watch) -> bool {
        let trigger = self.trigger(watch);
        let firings = watch.matched.saturating_sub(trigger.skip);
        firings < u64::from(trigger.times)
    }

    /// Queues the step for a trigger that has fired on `event`.
    fn fire(
        &mut self,
        now: Time,
        watch: &Watch,
        occurrence: Occurrence,
        event: String,
        target: &mut Target,
    ) {
        // A watch without an activation to end belongs to `on`, and starts a new one.
        let Some(activation) = watch.ends else {
            let activation = self.activate(watch.fault, Some(occurrence));
            self.steps.insert((now, Step::Start(activation)));
            let notes = &mut self.activations[activation].record.notes;
            notes.push(FaultNote::Started { event });
            return;
        };

        self.states[watch.fault].until_fired = true;
        self.steps.insert((now, Step::End(activation)));
        let notes = &mut self.activations[activation].record.notes;
        notes.push(FaultNote::Ended { event });

        // Exempt the message that ends the fault. The end is only queued, so the fault is still
        // active when the network sees this message.
        if let Some(message) = occurrence.message {
            let fault = self.fault_id(activation);
            target.network.filter_mut().exempt(fault, message);
        }
    }

    fn trigger(&self, watch: &Watch) -> &Trigger {
        let reactive = &self.schedule.faults[watch.fault].reactive;
        let trigger = match watch.ends {
            Some(_) => &reactive.until,
            None => &reactive.on,
        };
        trigger.as_ref().expect("a watch belongs to a trigger")
    }

    /// Returns `true` if the `from` and `to` of the watch's trigger allow `occurrence`.
    fn has_endpoints(&self, now: Time, watch: &Watch, occurrence: Occurrence) -> bool {
        let trigger = self.trigger(watch);
        if let Some(from) = &trigger.from
            && !self.is_member(now, watch, from, occurrence.sender)
        {
            return false;
        }

        match (&trigger.to, occurrence.receiver) {
            (Some(to), Some(receiver)) => self.is_member(now, watch, to, receiver),
            _ => true,
        }
    }

    /// Returns `true` if `endpoint` is currently among the `members` that a watch's trigger names.
    fn is_member(&self, now: Time, watch: &Watch, members: &Members, endpoint: Endpoint) -> bool {
        // In an `until`, names such as `sender` refer to the event that started the fault.
        let cause = watch
            .ends
            .and_then(|activation| self.activations[activation].cause);
        let fault = &self.schedule.faults[watch.fault];
        members.fixed.contains(endpoint)
            || members
                .dynamic
                .iter()
                .any(|name| self.lookup(now, fault, name, cause).contains(endpoint))
    }
}
