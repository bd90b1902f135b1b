//! Executes the fault schedule.
//!
//! A fault is armed at a scheduled offset from time zero, or from the end of another fault. It then
//! starts, either immediately or each time its trigger fires. Each start is an *activation*, which
//! has its own targets and its own [`FaultRecord`].
//!
//! | module | responsibility |
//! |---|---|
//! | `triggers` | evaluates `on` and `until` |
//! | `targets` | resolves dynamic names |
//! | `matching` | selects the messages for `match`, `skip` and `count` |
//! | `processes` | kills, pauses and skews nodes |
//! | `record` | the stored outcome of an activation |
//!
//! The final heal ends the activations that are still active. Ending an activation undoes only its
//! own effect, so a node stays down while any kill is active.
//!
//! ```text
//!   kill-1 on n0   |────────────|
//!   kill-2 on n0         |────────────|
//!   n0        up   |······· down ······| restarts
//! ```

mod matching;
mod processes;
mod record;
mod targets;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_faults::{Action, Fault, FaultEdge, Participants, ProcessFault, Schedule};
use swelkie_network::{Endpoint, EndpointSet, FaultId, LinkFault, Links};
use swelkie_protocol::Time;
use tracing::info;

use crate::journal::BASELINE_FAULT;
use crate::{Engine, Network, Stage};
use targets::Senders;
use triggers::{Interests, Occurrence, Watch};

pub use matching::MessageTypes;
pub(crate) use matching::Selections;
pub use record::{FaultNote, FaultRecord, NoEffectReason};
pub use triggers::UnfiredFault;

/// A queued change. At equal times, ends come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// Ends the activation with this index.
    End(usize),
    /// Arms the fault with this index.
    Arm(usize),
    /// Starts the activation with this index, whose trigger has fired.
    Start(usize),
    /// Starts the fault with this index, unless its trigger has fired `within` its time.
    Timeout(usize),
}

/// One start of a fault.
struct Activation {
    record: FaultRecord,
    /// The effect. Dynamic targets are filled in at the start.
    action: Action,
    /// The event that fired the fault's trigger.
    cause: Option<Occurrence>,
}

impl Activation {
    fn new(index: usize, fault: &Fault) -> Activation {
        Activation {
            record: FaultRecord {
                origin: fault.origin,
                index,
                optional: fault.reactive.optional,
                ..FaultRecord::new(&fault.name, &fault.summary, fault.scope.clone())
            },
            action: fault.action.clone(),
            cause: None,
        }
    }

    fn is_active(&self) -> bool {
        self.record.start.is_some() && self.record.end.is_none()
    }
}

/// The progress of one fault, over all its activations.
#[derive(Clone, Default)]
struct FaultState {
    is_armed: bool,
    activations: u32,
    ended: u32,
    /// `true` if `match` has selected a message.
    filter_fired: bool,
    until_fired: bool,
    /// The reason why an activation found no targets.
    binding_error: Option<String>,
}

/// The fault schedule and its progress.
pub(crate) struct Nemesis {
    schedule: Schedule,
    cluster: Participants,
    /// The state of each fault of the schedule.
    states: Vec<FaultState>,
    /// The first activation of each fault, whether or not it has happened, then all later ones.
    activations: Vec<Activation>,
    steps: BTreeSet<(Time, Step)>,
    /// The names of the faults that an `after` refers to.
    awaited: BTreeSet<String>,
    watches: Vec<Watch>,
    interests: Interests,
    senders: Senders,
    /// The nodes that have made a disk call, if the schedule has a `disk` trigger.
    disk_users: BTreeSet<usize>,
    /// The targets of the latest activation of each fault that has dynamic targets, by name.
    targets: BTreeMap<String, EndpointSet>,
    message_types: MessageTypes,
    /// The time limit, from which no fault is armed.
    limit: Time,
    /// The number of link faults that last for the whole run.
    permanent: usize,
    restarts: Vec<u64>,
    /// The largest offset that clock faults have given any node's time of day.
    largest_clock_step: Duration,
}

impl Nemesis {
    /// Creates a nemesis whose clock has not started.
    #[must_use]
    pub(crate) fn new(schedule: &Schedule, cluster: Participants) -> Nemesis {
        let faults = schedule.faults.iter().enumerate();
        let senders = Senders::new(schedule, cluster.nodes.len());
        Nemesis {
            schedule: schedule.clone(),
            cluster,
            states: vec![FaultState::default(); faults.len()],
            activations: (faults.map(|(index, fault)| Activation::new(index, fault))).collect(),
            steps: BTreeSet::new(),
            awaited: (schedule.faults.iter())
                .filter_map(|fault| fault.reactive.after.clone())
                .collect(),
            watches: Vec::new(),
            interests: Interests::new(schedule, !senders.groups.is_empty()),
            senders,
            disk_users: BTreeSet::new(),
            targets: BTreeMap::new(),
            message_types: MessageTypes::default(),
            limit: Time::MAX,
            permanent: 0,
            restarts: Vec::new(),
            largest_clock_step: Duration::ZERO,
        }
    }

    /// Installs the link faults that last for the whole run.
    pub(crate) fn apply_permanent(
        &mut self,
        permanent: &[(Links, LinkFault)],
        network: &mut Network,
    ) {
        self.permanent = permanent.len();
        let first = self.states.len();
        for (index, (links, fault)) in permanent.iter().enumerate() {
            let id = FaultId((first + index) as u32);
            network.start_fault(Time::ZERO, id, links.clone(), fault.clone());
        }
    }

    /// Returns the network's id for an activation. The ids of permanent faults lie between those of
    /// the first and the later activations.
    fn fault_id(&self, activation: usize) -> FaultId {
        let is_later = activation >= self.states.len();
        FaultId((activation + if is_later { self.permanent } else { 0 }) as u32)
    }

    /// The inverse of [`Nemesis::fault_id`]. Returns `None` for a permanent fault.
    fn activation_of(&self, id: FaultId) -> Option<usize> {
        let id = id.0 as usize;
        match id.checked_sub(self.states.len()) {
            None => Some(id),
            Some(offset) => (offset >= self.permanent).then(|| id - self.permanent),
        }
    }

    /// Returns the name of a fault, which is `network` for permanent link faults.
    #[must_use]
    pub(crate) fn name(&self, fault: FaultId) -> &str {
        (self.activation_of(fault))
            .map_or(BASELINE_FAULT, |index| &self.activations[index].record.name)
    }

    /// Returns the time of the next step, or [`Time::MAX`] if there is none.
    #[must_use]
    pub(crate) fn next_deadline(&self) -> Time {
        self.steps.first().map_or(Time::MAX, |step| step.0)
    }

    /// Sets time zero of the schedule.
    pub(crate) fn start_clock(&mut self, zero: Time) {
        self.limit = zero + self.cluster.time_limit;
        self.queue_successors(zero, None);
    }

    /// Queues the arming of the faults whose `after` is `predecessor`, counting from `origin`.
    fn queue_successors(&mut self, origin: Time, predecessor: Option<usize>) {
        let name = predecessor.map(|index| &self.schedule.faults[index].name);
        for (index, fault) in self.schedule.faults.iter().enumerate() {
            if fault.reactive.after.as_ref() == name && origin + fault.at < self.limit {
                self.steps.insert((origin + fault.at, Step::Arm(index)));
            }
        }
    }

    /// Adds an activation of the fault `index`, which has yet to start, and returns its index.
    fn activate(&mut self, index: usize, cause: Option<Occurrence>) -> usize {
        let (fault, state) = (&self.schedule.faults[index], &mut self.states[index]);
        state.activations += 1;
        let mut activation = Activation::new(index, fault);
        activation.cause = cause;
        if fault.reactive.times() > 1 {
            activation.record.name = format!("{}.{}", fault.name, state.activations);
            activation.record.activation_of = Some(fault.name.clone());
        }
        if state.activations == 1 {
            self.activations[index] = activation;
            return index;
        }
        self.activations.push(activation);
        self.activations.len() - 1
    }

    /// Resolves the targets of an activation. Returns `false` if it has none and cannot start.
    fn bind(&mut self, now: Time, index: usize) -> bool {
        let Activation { record, cause, .. } = &self.activations[index];
        let fault = &self.schedule.faults[record.index];
        if fault.reactive.is_static() {
            return true;
        }
        let binding = fault.bind(&self.cluster, |name| self.lookup(now, name, *cause));
        let Activation { record, action, .. } = &mut self.activations[index];
        match binding {
            Ok(binding) => {
                (record.summary, record.scope) = (binding.summary, binding.scope);
                *action = binding.action;
                self.targets.insert(fault.name.clone(), binding.targets);
                true
            }
            Err(error) => {
                let reason = error.to_string();
                record.notes.push(FaultNote::Unfired {
                    reason: reason.clone(),
                });
                self.states[record.index]
                    .binding_error
                    .get_or_insert(reason);
                false
            }
        }
    }

    /// Records that an activation was due to end at `due`. The end of a fault's last activation
    /// starts the clock of the faults that come after it.
    fn note_ended(&mut self, due: Time, activation: usize) {
        self.watches.retain(|watch| watch.ends != Some(activation));
        let index = self.activations[activation].record.index;
        self.states[index].ended += 1;
        let fault = &self.schedule.faults[index];
        if self.states[index].ended == fault.reactive.times() && self.awaited.contains(&fault.name)
        {
            self.queue_successors(due, Some(index));
        }
    }

    /// Records that a node started during a pause fault and was paused immediately.
    pub(crate) fn note_paused(&mut self, node: usize) {
        for index in 0..self.activations.len() {
            let activation = &self.activations[index];
            let paused = matches!(&activation.action,
                Action::Process { nodes, fault: ProcessFault::Pause, .. } if nodes.contains(&node));
            if activation.is_active() && paused {
                self.mark_affected(index, node);
            }
        }
    }

    /// Records that activation `index` affected `node`.
    fn mark_affected(&mut self, index: usize, node: usize) {
        let record = &mut self.activations[index].record;
        record.affected_nodes.insert(node);
        record.affected = record.affected_nodes.len() as u64;
    }

    /// Records that a killed node is up again.
    pub(crate) fn note_restarted(&mut self, node: usize) {
        self.restarts.resize((node + 1).max(self.restarts.len()), 0);
        self.restarts[node] += 1;
    }

    /// Returns `true` if a fault on the node's links was active at any time since `since`. Faults
    /// that never affected a message are ignored, because they are unobservable.
    pub(crate) fn affected_links_since(&self, node: usize, since: Time, network: &Network) -> bool {
        let mut activations = self.activations.iter().enumerate();
        activations.any(|(index, Activation { record, action, .. })| {
            let was_active = record.start.is_some() && record.end.is_none_or(|end| end >= since);
            let Action::Link { links, .. } = action else {
                return false;
            };
            was_active
                && links.involves(Endpoint(node as u32))
                && network.affected(self.fault_id(index)) > 0
        })
    }

    /// Returns the total number of node restarts.
    #[must_use]
    pub(crate) fn restarts(&self) -> u64 {
        self.restarts.iter().sum()
    }

    /// Returns the largest offset that clock faults have given any node's time of day.
    pub(crate) fn largest_clock_step(&self) -> Duration {
        self.largest_clock_step
    }

    /// Returns the active faults.
    pub(crate) fn active(&self) -> impl Iterator<Item = &FaultRecord> {
        let active = self
            .activations
            .iter()
            .filter(|activation| activation.is_active());
        active.map(|activation| &activation.record)
    }

    /// Returns the records in the order of their starts, the faults that never fired, and the
    /// message types seen. A run that was never `healed` ended too early for faults to be missed.
    pub(crate) fn into_outcome(
        mut self,
        network: &Network,
        healed: bool,
    ) -> (Vec<FaultRecord>, Vec<UnfiredFault>, MessageTypes) {
        let unfired = if healed { self.unfired() } else { Vec::new() };
        for fault in &unfired {
            if self.states[fault.index].binding_error.is_none() {
                self.activations[fault.index]
                    .record
                    .notes
                    .push(FaultNote::Unfired {
                        reason: fault.reason.clone(),
                    });
            }
        }
        let record = |(index, activation): (usize, &Activation)| {
            let mut record = activation.record.clone();
            if record.on_links {
                record.affected = network.affected(self.fault_id(index));
            }
            record
        };
        let mut records: Vec<_> = self.activations.iter().enumerate().map(record).collect();
        records.sort_by_key(|record| record.start.unwrap_or(Time::MAX));
        (records, unfired, self.message_types)
    }
}

impl Engine {
    /// Executes the next step of the schedule.
    pub(super) fn step_fault(&mut self, now: Time) {
        let (due, step) = (self.nemesis.steps.pop_first()).expect("a step should be due");
        match step {
            Step::Arm(fault) => self.arm_fault(now, due, fault),
            Step::Start(activation) => self.start_fault(now, due, activation),
            Step::Timeout(fault) => {
                if self.nemesis.states[fault].activations == 0 {
                    self.nemesis.watches.retain(|watch| watch.fault != fault);
                    self.start_untriggered(now, due, fault);
                }
            }
            Step::End(activation) => self.end_fault(now, due, activation),
        }
    }

    /// Queues the end of the link faults that have reached their `count`.
    pub(super) fn expire_counted_faults(&mut self, now: Time) {
        while let Some(id) = self.network.filter_mut().pop_exhausted() {
            let nemesis = &mut self.nemesis;
            let index = (nemesis.activation_of(id)).expect("permanent faults have no count");
            let fault = &nemesis.schedule.faults[nemesis.activations[index].record.index];
            // Ending a hold would release its messages before `for` or `until` says so.
            let keeps_holding = matches!(
                fault.action,
                Action::Link {
                    fault: LinkFault::Hold,
                    ..
                }
            ) && (fault.duration.is_some() || fault.reactive.until.is_some());
            if !keeps_holding {
                nemesis.steps.insert((now, Step::End(index)));
            }
        }
    }

    /// Ends the main phase and heals all faults, except for permanent kills.
    pub(super) fn heal(&mut self, now: Time) {
        self.enter_stage(now, Stage::Draining);
        self.milestones.healed = Some(now);
        for activation in 0..self.nemesis.activations.len() {
            self.end_fault(now, now, activation);
        }
        self.nemesis.steps.clear();
        self.nemesis.watches.clear();
    }

    fn arm_fault(&mut self, now: Time, due: Time, fault: usize) {
        self.nemesis.states[fault].is_armed = true;
        let Some(on) = &self.nemesis.schedule.faults[fault].reactive.on else {
            return self.start_untriggered(now, due, fault);
        };
        let watch = Watch::new(fault, None);
        if let Some(within) = on.within {
            if !self.nemesis.watches_disk_user(now, &watch) {
                return self.start_untriggered(now, due, fault);
            }
            (self.nemesis.steps).insert((due + within, Step::Timeout(fault)));
        }
        self.nemesis.watches.push(watch);
    }

    fn start_untriggered(&mut self, now: Time, due: Time, fault: usize) {
        let activation = self.nemesis.activate(fault, None);
        self.start_fault(now, due, activation);
    }

    /// Starts an activation. Its duration counts from `due`, so that lateness does not add up.
    fn start_fault(&mut self, now: Time, due: Time, index: usize) {
        let nemesis = &mut self.nemesis;
        if !nemesis.bind(now, index) {
            return;
        }
        let id = nemesis.fault_id(index);
        let Activation {
            record,
            action,
            cause,
        } = &mut nemesis.activations[index];
        let fault = &nemesis.schedule.faults[record.index];
        record.start = Some(now);
        (self.journal).record_fault(now, FaultEdge::Start, &record.name, &record.summary);
        info!(at = %now, fault = record.name, summary = record.summary, "fault started");
        if let Some(duration) = fault.duration {
            nemesis.steps.insert((due + duration, Step::End(index)));
        }
        if fault.reactive.until.is_some() {
            nemesis.watches.push(Watch::new(record.index, Some(index)));
        }
        match action.clone() {
            Action::Link {
                links,
                fault: effect,
            } => {
                if let Some(filter) = &fault.reactive.filter {
                    self.network.filter_mut().add(id, filter.clone());
                }
                if let Some(message) = cause.and_then(|cause| cause.message) {
                    self.network.filter_mut().exempt(id, message);
                }
                self.network.start_fault(now, id, links, effect);
            }
            Action::Process {
                nodes,
                fault,
                forever,
                wipe,
            } => {
                if fault.termination().is_some() && wipe.unwrap_or(self.config.options.wipe) {
                    for &node in &nodes {
                        self.fleet.node_mut(node).wipe = true;
                    }
                }
                self.start_process_fault(now, index, &nodes, fault, forever);
                if fault.is_instantaneous() {
                    self.nemesis.activations[index].record.end = Some(now);
                    self.nemesis.note_ended(due, index);
                }
            }
        }
    }

    fn end_fault(&mut self, now: Time, due: Time, index: usize) {
        let activation = &mut self.nemesis.activations[index];
        if !activation.is_active() {
            return;
        }
        let action = activation.action.clone();
        if let Action::Process {
            nodes,
            forever: true,
            ..
        } = &action
        {
            return self.keep_down(now, nodes);
        }
        activation.record.end = Some(now);
        let fault = activation.record.index;
        match action {
            Action::Link { .. } => {
                let id = self.nemesis.fault_id(index);
                self.network.end_fault(now, id);
                self.nemesis.states[fault].filter_fired |= self.network.filter_mut().remove(id);
            }
            Action::Process { nodes, fault, .. } => {
                self.end_process_fault(now, index, &nodes, fault)
            }
        }
        let record = &self.nemesis.activations[index].record;
        (self.journal).record_fault(now, FaultEdge::End, &record.name, &record.summary);
        info!(at = %now, fault = record.name, "fault ended");
        self.nemesis.note_ended(due, index);
    }
}
