//! The nemesis, which starts and ends the faults of the schedule.
//!
//! A fault is *armed* at its scheduled time, which counts either from the start of the operations
//! or from the end of another fault. Most faults start as soon as they are armed. A fault with a
//! trigger instead waits for an event, such as a certain message, and can start several times. Each
//! start is an *activation*, which has its own targets and its own [`FaultRecord`].
//!
//! | Module | Responsibility |
//! |---|---|
//! | `execution` | Starts and ends activations. |
//! | `triggers` | Watches for the events that a fault names in its keys `on` and `until`. |
//! | `targets` | Looks up targets that depend on the run, such as the current leader. |
//! | `victim` | Chooses the node whose files the random faults corrupt. |
//! | `matching` | Selects the messages that a fault names in its keys `match`, `skip` and `count`. |
//! | `processes` | Kills and pauses nodes, and skews their clocks. |
//! | `disk_errors` | Makes disk calls fail. |
//! | `operator` | Sends administrative requests, such as one that adds a node to the cluster. |
//! | `minority` | Impairs one minority of the nodes after another, for `--availability majority`. |
//! | `unfired` | Decides whether each fault has fired. |
//! | `record` | Defines what the results of a run say about an activation. |
//!
//! After the time limit, the *final heal* ends the activations that are still active. Ending an
//! activation undoes only its own effect, so a node stays down while any kill is active:
//!
//! ```text
//!   kill-1 on n0   |────────────|
//!   kill-2 on n0         |────────────|
//!   n0        up   |······· down ······| restarts
//! ```

mod disk_errors;
mod execution;
mod matching;
mod minority;
mod operator;
mod processes;
mod record;
mod targets;
mod triggers;
mod unfired;
mod victim;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_faults::{Action, BindError, Fault, Participants, Schedule};
use swelkie_network::{Endpoint, EndpointSet, FaultId, LinkFault, Links};
use swelkie_protocol::{Seed, Time};

use crate::config::Config;
use crate::lifecycle::Fleet;
use crate::messaging::Payload;
use disk_errors::FailingDisks;
use operator::Operator;
use targets::Senders;
use triggers::{Interests, Occurrence, Watch};

pub use matching::MessageTypes;
pub(crate) use matching::Selections;
pub use record::{Answer, FaultNote, FaultRecord, NoEffectReason};
pub(crate) use triggers::DiskPoint;
pub use unfired::UnfiredFault;

/// The network, whose link faults consult the nemesis about each message.
pub(crate) type Network = swelkie_network::Network<Payload, Selections>;

/// What the nemesis acts on.
pub(crate) struct Target<'a> {
    pub fleet: &'a mut Fleet,
    pub network: &'a mut Network,
}

/// What became of the faults of a schedule.
pub(crate) struct NemesisOutcome {
    /// The activations in the order of their starts, followed by the faults that never started.
    pub records: Vec<FaultRecord>,
    pub unfired: Vec<UnfiredFault>,
    pub message_types: MessageTypes,
}

/// A queued change. At equal times, ends come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// Ends the activation with this index.
    End(usize),
    /// Arms the fault with this index.
    Arm(usize),
    /// Starts the activation with this index, whose trigger has fired.
    Start(usize),
    /// Starts the fault with this index because its `within` time has passed, unless its trigger
    /// has already fired.
    Timeout(usize),
    /// Continues the operator's request of the activation with this index.
    Call(usize),
}

/// One start of a fault.
struct Activation {
    record: FaultRecord,
    /// The effect. Targets that depend on the run, which are called *dynamic*, are filled in at the
    /// start.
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
                cuts_links: fault.action.cuts_links(),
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
    /// The number of activations that found their targets.
    hits: u32,
    ended: u32,
    /// `true` if `match` has selected a message.
    filter_fired: bool,
    until_fired: bool,
    /// The reason why an activation did not start, for example because it found no targets.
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
    /// The indices of the activations that have started and will end.
    ongoing: BTreeSet<usize>,
    /// The latest time at which an activation started or ended.
    last_edge: Time,
    steps: BTreeSet<(Time, Step)>,
    /// The indices of the faults that have yet to be armed, by the name in their `after`.
    successors: BTreeMap<Option<String>, Vec<usize>>,
    watches: Vec<Watch>,
    interests: Interests,
    senders: Senders,
    /// The node that `corruption-victim` stands for, once a corruption has chosen one.
    victim: Option<usize>,
    operator: Operator,
    /// The nodes that have made a disk call, if the schedule has a `disk` trigger.
    disk_users: BTreeSet<usize>,
    /// The active `disk-error` faults, by the index of the activation.
    failing_disks: BTreeMap<usize, FailingDisks>,
    /// The seed of the run.
    seed: Seed,
    /// The targets of the latest activation of each fault that has dynamic targets, by name.
    targets: BTreeMap<String, EndpointSet>,
    message_types: MessageTypes,
    /// The time limit, from which no fault is armed.
    time_limit: Time,
    /// The time from which no trigger fires.
    trigger_limit: Time,
    /// `true` if a restart empties the data directory, unless the fault says otherwise.
    wipes_by_default: bool,
    /// The number of faults that the schedule had at the start of the run.
    planned_fault_count: usize,
    /// The number of link faults that last for the whole run.
    permanent_fault_count: usize,
    /// The `[[network.link]]` tables that select no link.
    unfired_conditions: Vec<UnfiredFault>,
    /// The largest offset that clock faults have given any node's time of day.
    largest_clock_step: Duration,
}

impl Nemesis {
    /// Creates a nemesis that does nothing until [`Nemesis::start_clock`] is called.
    #[must_use]
    pub(crate) fn new(config: &Config, cluster: Participants) -> Nemesis {
        let schedule = &config.schedule;

        // Each fault has a record from the beginning, so that it is reported if it never starts.
        let faults = &schedule.faults;
        let activations = faults
            .iter()
            .enumerate()
            .map(|(index, fault)| Activation::new(index, fault))
            .collect();
        let mut successors: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (index, fault) in faults.iter().enumerate() {
            let after = fault.reactive.after.clone();
            successors.entry(after).or_default().push(index);
        }
        let senders = Senders::new(schedule, cluster.nodes.len());

        Nemesis {
            schedule: schedule.clone(),
            cluster,
            states: vec![FaultState::default(); faults.len()],
            activations,
            ongoing: BTreeSet::new(),
            last_edge: Time::ZERO,
            steps: BTreeSet::new(),
            successors,
            watches: Vec::new(),
            interests: Interests::new(schedule, senders.has_groups()),
            senders,
            victim: None,
            disk_users: BTreeSet::new(),
            failing_disks: BTreeMap::new(),
            seed: config.seed,
            operator: Operator::new(config),
            targets: BTreeMap::new(),
            message_types: MessageTypes::default(),
            // `start_clock` sets both limits. Until then, no trigger can fire.
            time_limit: Time::MAX,
            trigger_limit: Time::ZERO,
            wipes_by_default: config.options.wipe,
            planned_fault_count: faults.len(),
            permanent_fault_count: 0,
            unfired_conditions: Vec::new(),
            largest_clock_step: Duration::ZERO,
        }
    }

    /// Installs the link faults that last for the whole run.
    pub(crate) fn apply_permanent(
        &mut self,
        permanent: &[(Links, LinkFault)],
        network: &mut Network,
    ) {
        self.permanent_fault_count = permanent.len();
        let first = self.planned_fault_count;
        for (index, (links, fault)) in permanent.iter().enumerate() {
            let id = FaultId((first + index) as u32);
            network.start_fault(Time::ZERO, id, links.clone(), fault.clone());

            // A condition of the whole network, such as `--loss`, suits a cluster of any size.
            if let Err(reason) = self.cluster.check_links(links)
                && *links != self.cluster.between_nodes()
            {
                self.unfired_conditions.push(UnfiredFault {
                    name: "[[network.link]]".to_owned(),
                    reason: BindError::from(reason).to_string(),
                });
            }
        }

        // Report a table only once, although each of its keys is a fault of its own.
        self.unfired_conditions.dedup();
    }

    /// Returns the network's id for an activation. The ids are assigned in this order: the first
    /// activation of each planned fault, the permanent faults, and then all other activations.
    fn fault_id(&self, activation: usize) -> FaultId {
        let is_later = activation >= self.planned_fault_count;
        FaultId(
            (activation
                + if is_later {
                    self.permanent_fault_count
                } else {
                    0
                }) as u32,
        )
    }

    /// The inverse of [`Nemesis::fault_id`]. Returns `None` for a permanent fault.
    fn activation_of(&self, id: FaultId) -> Option<usize> {
        let id = id.0 as usize;
        match id.checked_sub(self.planned_fault_count) {
            None => Some(id),
            Some(offset) => {
                (offset >= self.permanent_fault_count).then(|| id - self.permanent_fault_count)
            }
        }
    }

    /// Returns the name of a fault, or `None` for the baseline loss or duplication of the network.
    #[must_use]
    pub(crate) fn name(&self, fault: FaultId) -> Option<&str> {
        let index = self.activation_of(fault)?;
        Some(&self.activations[index].record.name)
    }

    /// Returns the time of the next step, or [`Time::MAX`] if there is none.
    #[must_use]
    pub(crate) fn next_deadline(&self) -> Time {
        self.steps.first().map_or(Time::MAX, |&(time, _)| time)
    }

    /// Sets time zero of the schedule.
    pub(crate) fn start_clock(&mut self, zero: Time) {
        self.time_limit = zero + self.cluster.time_limit;
        self.trigger_limit = self.time_limit;
        self.queue_successors(zero, None);
    }

    /// Keeps triggers from firing at or after `time`, because the main phase ends early.
    pub(crate) fn stop_triggers_at(&mut self, time: Time) {
        self.trigger_limit = time;
    }

    /// Schedules the faults whose `after` names `predecessor` to be armed, with times that count
    /// from `origin`. A `predecessor` of `None` selects the faults without an `after`.
    fn queue_successors(&mut self, origin: Time, predecessor: Option<usize>) {
        let name = predecessor.map(|index| self.schedule.faults[index].name.clone());
        for index in self.successors.remove(&name).unwrap_or_default() {
            let due = origin + self.schedule.faults[index].at;
            if due < self.time_limit {
                self.steps.insert((due, Step::Arm(index)));
            }
        }
    }

    /// Adds an activation of the fault `index`, which has yet to start, and returns its index.
    fn activate(&mut self, index: usize, cause: Option<Occurrence>) -> usize {
        let fault = &self.schedule.faults[index];
        let state = &mut self.states[index];
        state.activations += 1;

        let mut activation = Activation::new(index, fault);
        activation.cause = cause;
        if fault.reactive.times() > 1 {
            activation.record.name = format!("{}.{}", fault.name, state.activations);
            activation.record.activation_of = Some(fault.name.clone());
        }

        // The first activation replaces the record of the fault that has not started.
        if state.activations == 1 {
            self.activations[index] = activation;
            return index;
        }
        self.activations.push(activation);
        self.activations.len() - 1
    }

    /// Adds a fault that the schedule could not plan, and queues its start.
    fn start_unplanned(&mut self, now: Time, fault: Fault) {
        self.steps
            .insert((now, Step::Start(self.activations.len())));
        self.activations
            .push(Activation::new(self.states.len(), &fault));
        self.states.push(FaultState::default());
        self.schedule.faults.push(fault);
    }

    /// Resolves the targets and the request of an activation.
    ///
    /// # Errors
    /// Returns the reason why the activation cannot start.
    fn bind(&mut self, now: Time, activation: usize, fleet: &Fleet) -> Result<(), String> {
        let mut fault = self.schedule.faults[self.activations[activation].record.index].clone();
        self.bind_targets(now, activation, &fault)?;

        // Bind the targets again once the request is chosen. The choice depends on the targets, and
        // the description of the activation depends on both.
        if let Some(request) = self.choose_request(activation, fleet)? {
            fault.set_request(request, &self.cluster);
            self.bind_targets(now, activation, &fault)?;
        }
        Ok(())
    }

    fn bind_targets(&mut self, now: Time, activation: usize, fault: &Fault) -> Result<(), String> {
        let cause = self.activations[activation].cause;
        let binding = fault
            .bind(&self.cluster, |name| self.lookup(now, fault, name, cause))
            .map_err(|error| error.to_string())?;

        let Activation { record, action, .. } = &mut self.activations[activation];
        record.summary = binding.summary;
        record.scope = binding.scope;
        *action = binding.action;
        if fault.reactive.targets.is_some() {
            self.targets.insert(fault.name.clone(), binding.targets);
        }
        Ok(())
    }

    /// Records that an activation was due to end at `due`. The end of a fault's last activation
    /// starts the clock of the faults that come after it.
    fn note_ended(&mut self, due: Time, activation: usize) {
        self.watches.retain(|watch| watch.ends != Some(activation));
        let index = self.activations[activation].record.index;
        self.states[index].ended += 1;

        let fault = &self.schedule.faults[index];
        if self.states[index].ended == fault.reactive.times() {
            self.queue_successors(due, Some(index));
        }
    }

    /// Returns `true` if a fault on the node's links was active at any time since `since`. Faults
    /// that never affected a message are ignored, because they are unobservable.
    pub(crate) fn affected_links_since(&self, node: usize, since: Time, network: &Network) -> bool {
        self.activations
            .iter()
            .enumerate()
            .any(|(index, activation)| {
                let Action::Link { links, .. } = &activation.action else {
                    return false;
                };
                let record = &activation.record;
                let was_active =
                    record.start.is_some() && record.end.is_none_or(|end| end >= since);
                let affected = record.affected + network.affected(self.fault_id(index));
                was_active && links.involves(Endpoint(node as u32)) && affected > 0
            })
    }

    /// Returns the time at which the first fault started, if one has.
    pub(crate) fn first_start(&self) -> Option<Time> {
        let activations = self.activations.iter();
        activations.filter_map(|each| each.record.start).min()
    }

    /// Returns the latest time at which a fault was active, or [`Time::ZERO`] if none has started.
    /// A permanent kill counts only at its start.
    pub(crate) fn last_active(&self, now: Time) -> Time {
        if self.ongoing.is_empty() {
            self.last_edge
        } else {
            now
        }
    }

    /// Records that the activation with this `index` has ended.
    fn record_end(&mut self, now: Time, index: usize) {
        self.activations[index].record.end = Some(now);
        self.ongoing.remove(&index);
        self.last_edge = now;
    }

    /// Returns the start and the end of each fault that has acted on processes, such as a pause.
    pub(crate) fn process_fault_periods(&self, now: Time) -> Vec<(Time, Time)> {
        self.activations
            .iter()
            .filter(|each| matches!(each.action, Action::Process { .. }))
            .filter_map(|each| Some((each.record.start?, each.record.end.unwrap_or(now))))
            .collect()
    }

    /// Returns the largest offset that clock faults have given any node's time of day.
    pub(crate) fn largest_clock_step(&self) -> Duration {
        self.largest_clock_step
    }

    /// Returns the active faults.
    pub(crate) fn active(&self) -> impl Iterator<Item = &FaultRecord> {
        self.activations
            .iter()
            .filter(|activation| activation.is_active())
            .map(|activation| &activation.record)
    }

    /// Returns what became of the faults. If the run never reached its final heal, it ended too
    /// early for any fault to count as unfired.
    pub(crate) fn into_outcome(mut self, network: &Network, is_healed: bool) -> NemesisOutcome {
        let unfired = if is_healed {
            self.note_unfired()
        } else {
            Vec::new()
        };

        let mut records = Vec::new();
        for (index, activation) in self.activations.iter().enumerate() {
            let mut record = activation.record.clone();
            if record.on_links {
                record.affected += network.affected(self.fault_id(index));
            }
            records.push(record);
        }

        records.sort_by_key(|record| record.start.unwrap_or(Time::MAX));
        NemesisOutcome {
            records,
            unfired,
            message_types: self.message_types,
        }
    }
}
