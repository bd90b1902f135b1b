//! Executes the steps of the schedule: arms faults, and starts and ends their activations. A fault
//! is *armed* at its scheduled time. It then starts at once, or waits for its trigger. Each start
//! is an *activation*.
//!
//! A fault on links, such as a partition, is started in the network, which then applies it to each
//! message on those links.
//!
//! Many functions here take two times. `due` is when a step should have run, and `now` is when it
//! does run, which can be slightly later in a live run. The duration of a fault counts from `due`,
//! so that these delays do not add up.

use swelkie_faults::{Action, FaultEdge};
use swelkie_network::{LinkFault, Links};
use swelkie_protocol::Time;
use tracing::info;

use super::matching::Fields;
use super::triggers::Watch;
use super::{Activation, FaultNote, Nemesis, Network, Step, Target};
use crate::context::{Context, Effect};
use crate::lifecycle::Fleet;
use crate::messaging::{Directory, Payload};
use crate::sockets::Segment;

/// The reason why a repeat of a fault did not start. If it had, it would have acted on the same
/// event or message as the earlier repeat.
const SKIPPED: &str = "skipped, because an earlier repeat was still waiting";

impl Nemesis {
    /// Executes the step whose time is [`Nemesis::next_deadline`].
    pub(crate) fn step(&mut self, now: Time, target: &mut Target, cx: &mut Context) {
        let (due, step) = self.steps.pop_first().expect("a step should be due");
        match step {
            Step::Arm(fault) if self.is_event_awaited(fault) => {
                // A planned fault's index is also that of its first activation.
                self.note_unbound(fault, SKIPPED.to_owned());
            }
            Step::Arm(fault) => {
                if self.arm(now, due, fault) {
                    let activation = self.activate(fault, None);
                    self.start(now, due, activation, target, cx);
                }
            }
            Step::Timeout(fault) => {
                // If the trigger has not fired in time, the fault starts without it.
                if self.states[fault].activations == 0 {
                    self.watches.retain(|watch| watch.fault != fault);
                    let activation = self.activate(fault, None);
                    self.start(now, due, activation, target, cx);
                }
            }
            Step::Call(activation) => self.on_call_deadline(now, activation, target.fleet, cx),
            Step::Start(activation) => self.start(now, due, activation, target, cx),
            Step::End(activation) => self.end(now, due, activation, target, cx),
        }
    }

    /// Queues the end of the link faults that have reached their `count`.
    pub(crate) fn expire_counted(&mut self, now: Time, network: &mut Network) {
        while let Some(id) = network.filter_mut().pop_exhausted() {
            let index = self
                .activation_of(id)
                .expect("permanent faults have no count");
            let fault = &self.schedule.faults[self.activations[index].record.index];
            if fault.ends_at_count() {
                self.steps.insert((now, Step::End(index)));
            }
        }
    }

    /// Ends all activations, except for permanent kills and the operator's unanswered requests, and
    /// discards the rest of the schedule.
    pub(crate) fn heal(&mut self, now: Time, target: &mut Target, cx: &mut Context) {
        for activation in 0..self.activations.len() {
            self.end(now, now, activation, target, cx);
        }
        self.time_limit = self.time_limit.min(now);
        self.steps.retain(|(_, step)| matches!(step, Step::Call(_)));
        self.watches.clear();
    }

    /// Arms a fault. Returns `true` if it starts at once, and otherwise waits for its trigger.
    fn arm(&mut self, now: Time, due: Time, fault: usize) -> bool {
        self.states[fault].is_armed = true;
        let Some(on) = &self.schedule.faults[fault].reactive.on else {
            return true;
        };

        let watch = Watch::new(fault, None);
        if let Some(within) = on.within {
            // Start the fault at once if none of the nodes that its trigger watches has ever used
            // its disk. Waiting for the trigger would then only delay the fault.
            if !self.watches_disk_user(now, &watch) {
                return true;
            }
            self.steps.insert((due + within, Step::Timeout(fault)));
        }
        self.watches.push(watch);
        false
    }

    /// Returns `true` if two different faults are repeats of each other, with the same trigger.
    fn are_alike(&self, first: usize, second: usize) -> bool {
        let faults = &self.schedule.faults;
        first != second
            && faults[first].is_repeat_of(&faults[second])
            && faults[first].reactive.on == faults[second].reactive.on
    }

    /// Returns `true` if an earlier repeat of `fault` is waiting for the event that would start it.
    /// A repeat with `within` does not count, because it stops waiting before `fault` would.
    ///
    /// The targets may differ, because each repeat chooses its own at random. Faults with the same
    /// start cannot come from `every`, and are meant to strike together.
    fn is_event_awaited(&self, fault: usize) -> bool {
        let later = &self.schedule.faults[fault];
        self.watches.iter().any(|watch| {
            let earlier = &self.schedule.faults[watch.fault];
            let on = earlier.reactive.on.as_ref();
            watch.ends.is_none()
                && self.are_alike(watch.fault, fault)
                && earlier.at < later.at
                && on.is_some_and(|on| on.within.is_none())
        })
    }

    /// Returns `true` if an earlier repeat is waiting for its first message on the same links as
    /// the activation with this `index`, and will wait for at least as long. If it could end
    /// sooner, skipping this activation would leave a gap in the fault.
    fn is_message_awaited(&self, now: Time, index: usize, network: &Network) -> bool {
        let later = &self.activations[index];
        let waiting = network.filter().waiting();
        waiting
            .filter_map(|id| self.activation_of(id))
            .any(|other| {
                let earlier = &self.activations[other];
                let until = &self.schedule.faults[earlier.record.index].reactive.until;
                earlier.action == later.action
                    && self.are_alike(earlier.record.index, later.record.index)
                    && until.is_none()
                    && self.latest_end(now, earlier) >= self.latest_end(now, later)
            })
    }

    /// Returns the time at which its `for` ends an `activation` that has started, or starts `now`.
    fn latest_end(&self, now: Time, Activation { record, .. }: &Activation) -> Time {
        let duration = self.schedule.faults[record.index].duration;
        duration.map_or(Time::MAX, |duration| record.start.unwrap_or(now) + duration)
    }

    /// Starts the activation with this `index`, unless it finds no targets. `due` is the scheduled
    /// time of the start, which precedes `now` if a live run is late.
    fn start(&mut self, now: Time, due: Time, index: usize, target: &mut Target, cx: &mut Context) {
        if let Some(command) = self.inspection(index, target.fleet) {
            return cx.output(command);
        }
        if let Err(reason) = self.bind(now, index, target.fleet) {
            return self.note_unbound(index, reason);
        }
        if self.is_message_awaited(now, index, target.network) {
            return self.note_unbound(index, SKIPPED.to_owned());
        }

        let record = &mut self.activations[index].record;
        record.start = Some(now);
        self.states[record.index].hits += 1;
        cx.journal
            .record_fault(now, FaultEdge::Start, &record.name, &record.summary);
        info!(at = %now, fault = record.name, summary = record.summary, "fault started");

        self.schedule_end(due, index);

        let action = self.activations[index].action.clone();
        self.last_edge = now;
        if !matches!(action, Action::Process { forever: true, .. }) {
            self.ongoing.insert(index);
        }
        self.prepare_restarts(&action, target.fleet, cx);
        match action {
            Action::Link {
                fault: LinkFault::Reset,
                ..
            } => {
                cx.emit(Effect::ResetConnections { activation: index });
                self.end_at_once(now, due, index);
            }
            Action::Operator { .. } => self.start_call(now, index, target.fleet, cx),
            Action::Link { links, fault } => {
                self.start_link_fault(now, index, links, fault, target.network);
            }
            Action::Process { nodes, fault, .. } => {
                self.start_process_fault(now, index, &nodes, &fault, target.fleet, cx);
                if fault.is_instantaneous() {
                    self.end_at_once(now, due, index);
                }
            }
        }
    }

    /// Records the `reason` why the activation with this `index` does not start.
    pub(super) fn note_unbound(&mut self, index: usize, reason: String) {
        // Every activation records its own reason, but the fault as a whole is explained by the
        // first.
        let record = &mut self.activations[index].record;
        self.states[record.index]
            .binding_error
            .get_or_insert(reason.clone());
        record.is_unfired = true;
        record.notes.push(FaultNote::Unfired { reason });
    }

    /// Ends the activation of an instantaneous fault, which has no end step.
    fn end_at_once(&mut self, now: Time, due: Time, index: usize) {
        self.record_end(now, index);
        self.note_ended(due, index);
    }

    /// Returns `true` if `segment` is on the links of an activation, and matches its pattern.
    pub(crate) fn selects(&self, index: usize, segment: &Segment, directory: &Directory) -> bool {
        let Activation { action, record, .. } = &self.activations[index];
        let Action::Link { links, .. } = action else {
            return false;
        };

        let [src, dest] = segment.endpoints(directory);
        let payload = Payload::from_segment(segment.clone());
        let filter = self.schedule.faults[record.index].reactive.filter.as_ref();
        links.contains(src, dest)
            && filter.is_none_or(|filter| Fields::parse(&payload).matches(&filter.pattern))
    }

    /// Records that the activation with this `index` has reset a connection.
    pub(crate) fn note_reset(&mut self, index: usize) {
        let record = &mut self.activations[index].record;
        record.affected += 1;
        self.states[record.index].filter_fired = true;
    }

    /// Arranges for the `for` or `until` of its fault to end an activation that starts at `due`.
    fn schedule_end(&mut self, due: Time, activation: usize) {
        let fault_index = self.activations[activation].record.index;
        let fault = &self.schedule.faults[fault_index];
        if let Some(duration) = fault.duration {
            self.steps.insert((due + duration, Step::End(activation)));
        }
        if fault.reactive.until.is_some() {
            self.watches.push(Watch::new(fault_index, Some(activation)));
        }
    }

    /// Tells the fleet if the nodes that `action` takes down must lose their data, or stay down.
    fn prepare_restarts(&self, action: &Action, fleet: &mut Fleet, cx: &mut Context) {
        let Action::Process {
            nodes,
            fault,
            forever,
            wipe,
        } = action
        else {
            return;
        };

        let wipes = fault.can_wipe() && wipe.unwrap_or(self.wipes_by_default);
        for &node in nodes {
            if wipes {
                fleet.wipe_at_restart(node);
            }
            if *forever {
                fleet.keep_down(node, cx);
            }
        }
    }

    /// Starts the activation with this `index` in the network, limited to the messages that pass
    /// its filter. The message that triggered the activation is exempt.
    fn start_link_fault(
        &self,
        now: Time,
        index: usize,
        links: Links,
        fault: LinkFault,
        network: &mut Network,
    ) {
        let id = self.fault_id(index);
        let activation = &self.activations[index];

        let reactive = &self.schedule.faults[activation.record.index].reactive;
        if let Some(filter) = &reactive.filter {
            network.filter_mut().add(id, filter.clone());
        }
        if let Some(message) = activation.cause.and_then(|cause| cause.message) {
            network.filter_mut().exempt(id, message);
        }
        network.start_fault(now, id, links, fault);
    }

    /// Ends the activation with this `index`, if it is active. `due` is the scheduled time of the
    /// end, which precedes `now` if a live run is late.
    fn end(&mut self, now: Time, due: Time, index: usize, target: &mut Target, cx: &mut Context) {
        let activation = &mut self.activations[index];
        if !activation.is_active() {
            return;
        }

        match activation.action.clone() {
            // A request of the operator ends only with its answer or its timeout.
            Action::Operator { .. } => return,
            // A permanent kill never ends. When the run heals all faults, it only kills the nodes
            // that are still shutting down after SIGTERM.
            Action::Process {
                nodes,
                forever: true,
                ..
            } => {
                target.fleet.remove_fault(now, &nodes);
                for node in nodes {
                    target.fleet.kill_if_stopping(node, cx);
                }
                return;
            }
            Action::Process { nodes, fault, .. } => {
                self.record_end(now, index);
                cx.emit(Effect::FaultEnds);
                self.end_process_fault(now, index, &nodes, &fault, target.fleet, cx);
            }
            Action::Link { .. } => {
                self.record_end(now, index);
                cx.emit(Effect::FaultEnds);
                self.end_link_fault(now, index, target.network);
            }
        }

        let record = &self.activations[index].record;
        cx.journal
            .record_fault(now, FaultEdge::End, &record.name, &record.summary);
        info!(at = %now, fault = record.name, "fault ended");
        self.note_ended(due, index);
    }

    /// Ends the activation with this `index` in the network, and removes its filter.
    fn end_link_fault(&mut self, now: Time, index: usize, network: &mut Network) {
        let id = self.fault_id(index);
        network.end_fault(now, id);

        let has_selected_message = network.filter_mut().remove(id);
        let fault_index = self.activations[index].record.index;
        self.states[fault_index].filter_fired |= has_selected_message;
    }
}
