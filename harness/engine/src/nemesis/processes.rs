//! Applies faults to node processes, and records those that had no effect.
//!
//! In this module, `index` is the index of an *activation*, which is one start of a fault.

use std::time::Duration;

use swelkie_faults::{Action, ProcessFault};
use swelkie_protocol::{Corruption, Damage, Intact, Time};

use super::{FaultNote, Nemesis, NoEffectReason};
use crate::context::Context;
use crate::io::Output;
use crate::lifecycle::{Fleet, Takedown, TakedownResult};
use crate::process::ProcessId;

/// The maximum number of changes that the record of a power failure lists for one node.
const MAX_LISTED_CHANGES: usize = 4;

impl Nemesis {
    /// Applies `fault` to each of `nodes`, and notes the effects in the activation at `index`.
    pub(super) fn start_process_fault(
        &mut self,
        now: Time,
        index: usize,
        nodes: &[usize],
        fault: &ProcessFault,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
        if fault.is_instantaneous() {
            fleet.mark_disturbed(now, nodes);
        } else {
            fleet.add_fault(now, nodes);
        }
        if let ProcessFault::DiskError(errors) = fault {
            self.start_disk_errors(index, nodes, *errors);
        }

        for &node in nodes {
            match fault {
                ProcessFault::Kill | ProcessFault::Stop | ProcessFault::Power(_) => {
                    let result = fleet.hold_down(node, self.takedown(index, fault), cx);
                    self.note_takedown(index, node, result);
                }
                ProcessFault::Corrupt(corruption) => {
                    fleet.hold_down(node, self.takedown(index, fault), cx);
                    // Corrupt the files unless the node is down for good. A node that is down only
                    // for now will find the damage when it restarts.
                    if fleet.is_lost(node) {
                        self.note_no_effect(index, node, NoEffectReason::DownForGood);
                    } else {
                        self.corrupt(index, node, corruption, cx);
                    }
                }
                ProcessFault::Restart if fleet.is_alive(node) => {
                    fleet.take_down(node, self.takedown(index, fault), cx);
                    self.mark_affected(index, node);
                }
                ProcessFault::Restart => {
                    self.note_no_effect(index, node, NoEffectReason::AlreadyDown);
                }
                ProcessFault::Pause => self.start_pause(now, index, node, fleet, cx),
                ProcessFault::Clock { .. } => {
                    self.mark_affected(index, node);
                    self.set_clock(node, cx);
                }
                // A node is affected only once one of its calls fails.
                ProcessFault::DiskError(_) => {}
            }

            // A wipe brings back a node that had stopped for good because of damaged files. That
            // counts as an effect, even though the node was already down.
            if fleet.bring_back_if_wiped(now, node, cx) {
                let name = self.cluster.nodes[node].as_str();
                let notes = &mut self.activations[index].record.notes;
                notes.retain(|note| !note.spares(name));
                self.mark_affected(index, node);
            }
        }
    }

    /// Undoes an activation, which must already be recorded as ended.
    pub(super) fn end_process_fault(
        &mut self,
        now: Time,
        index: usize,
        nodes: &[usize],
        fault: &ProcessFault,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
        fleet.remove_fault(now, nodes);
        if let ProcessFault::DiskError(_) = fault {
            self.end_disk_errors(index, fleet, cx);
        }

        for &node in nodes {
            match fault {
                ProcessFault::Kill
                | ProcessFault::Stop
                | ProcessFault::Power(_)
                | ProcessFault::Corrupt(_) => {
                    fleet.release(node, cx);
                    self.note_if_prolonged(now, index, node, fleet);
                }
                ProcessFault::Pause => {
                    fleet.end_pause(now, node, cx);
                    self.note_if_prolonged(now, index, node, fleet);
                    self.note_if_never_paused(index, node);
                }
                ProcessFault::Clock { .. } => self.set_clock(node, cx),
                ProcessFault::Restart | ProcessFault::DiskError(_) => {}
            }
        }
    }

    fn takedown(&self, index: usize, fault: &ProcessFault) -> Takedown {
        Takedown {
            termination: fault.termination().expect("the fault ends processes"),
            // If a trigger started the fault, let the replies that are in flight arrive. The
            // trigger may be such a reply, and the client must still receive it.
            awaits_replies: self.activations[index].cause.is_some(),
        }
    }

    fn note_takedown(&mut self, index: usize, node: usize, result: TakedownResult) {
        match result {
            TakedownResult::Affected => self.mark_affected(index, node),
            TakedownResult::AlreadyDown => {
                self.note_no_effect(index, node, NoEffectReason::AlreadyDown);
            }
            TakedownResult::Crashed => self.note_no_effect(index, node, NoEffectReason::Crashed),
        }
    }

    /// Counts it as an effect if a fault has found `node` already down or paused, but has outlasted
    /// the faults that had put it in that state. This is known only `now`, when the fault ends.
    fn note_if_prolonged(&mut self, now: Time, index: usize, node: usize, fleet: &Fleet) {
        let name = self.cluster.nodes[node].to_string();
        let own = &self.activations[index].record;
        let Some(position) = own.notes.iter().position(|note| note.spares(&name)) else {
            return;
        };

        let mut others = self.activations.iter().map(|activation| &activation.record);
        let is_covered = others.any(|other| {
            other.affected_nodes.contains(&node)
                && (other.scope.terminates(&name) || other.scope.action == own.scope.action)
                && other.start <= own.start
                && other.end.is_none_or(|end| end >= now)
        });
        if !is_covered && !fleet.is_lost(node) {
            self.activations[index].record.notes[position] = FaultNote::Prolonged { node: name };
            self.mark_affected(index, node);
        }
    }

    /// Asks the driver to damage a file of `node`, which is down. The node is affected only if the
    /// driver finds one.
    fn corrupt(&self, index: usize, node: usize, corruption: &Corruption, cx: &mut Context) {
        let seed = self.seed.child("corrupt");
        cx.output(Output::Corrupt {
            process: ProcessId::of_node(node),
            fault: index,
            corruption: Box::new(corruption.clone()),
            seed: seed
                .child(&self.activations[index].record.name)
                .child(self.cluster.nodes[node].as_str()),
        });
    }

    /// Records the `result` of the corruption of `node`.
    pub(crate) fn note_corruption(
        &mut self,
        index: usize,
        node: usize,
        result: Result<Damage, Intact>,
    ) {
        let name = self.cluster.nodes[node].to_string();
        let note = match result {
            Ok(damage) => {
                self.mark_affected(index, node);
                FaultNote::Damaged { node: name, damage }
            }
            Err(reason) => FaultNote::Undamaged { node: name, reason },
        };
        self.activations[index].record.notes.push(note);
    }

    fn start_pause(
        &mut self,
        now: Time,
        index: usize,
        node: usize,
        fleet: &mut Fleet,
        cx: &mut Context,
    ) {
        // A node that is down is affected only if it restarts before the pause ends.
        if fleet.is_alive(node) {
            if fleet.is_paused(node) {
                self.note_no_effect(index, node, NoEffectReason::AlreadyPaused);
            } else {
                self.mark_affected(index, node);
            }
        }
        fleet.start_pause(now, node, cx);
    }

    /// Records that a node started during a pause fault and was paused immediately.
    pub(crate) fn note_paused(&mut self, node: usize) {
        for index in 0..self.activations.len() {
            let activation = &self.activations[index];
            let fault = process_fault_on(&activation.action, node);
            if activation.is_active() && fault == Some(&ProcessFault::Pause) {
                self.mark_affected(index, node);
            }
        }
    }

    /// Adds a note if a pause never affected `node`. This is known only when the pause ends,
    /// because a node that is down at the start may restart during it.
    fn note_if_never_paused(&mut self, index: usize, node: usize) {
        let record = &self.activations[index].record;
        let is_noted = record.spared(self.cluster.nodes[node].as_str());
        if !record.affected_nodes.contains(&node) && !is_noted {
            self.note_no_effect(index, node, NoEffectReason::DownThroughout);
        }
    }

    /// Sets a node's clock skew to the sum of its active clock faults, and updates
    /// [`Nemesis::largest_clock_step`].
    fn set_clock(&mut self, node: usize, cx: &mut Context) {
        let mut offset_ns: i128 = 0;
        let mut total_drift = 0.0;
        for activation in self.activations.iter().filter(|each| each.is_active()) {
            if let Some(&ProcessFault::Clock {
                ahead,
                behind,
                drift,
            }) = process_fault_on(&activation.action, node)
            {
                offset_ns += ahead.as_nanos().cast_signed() - behind.as_nanos().cast_signed();
                total_drift += drift;
            }
        }

        // The whole offset counts as a step, because the clock jumps by it when the faults end.
        let step_ns = u64::try_from(offset_ns.unsigned_abs()).unwrap_or(u64::MAX);
        self.largest_clock_step = self.largest_clock_step.max(Duration::from_nanos(step_ns));

        cx.output(Output::SetClock {
            process: ProcessId::of_node(node),
            offset_ns,
            drift: total_drift,
        });
    }

    /// Adds the changes that a power failure has just undone on `node` to the record of that fault.
    pub(crate) fn note_undone(&mut self, node: usize, undone: &[String]) {
        // Attribute the changes to the latest power failure, because the driver does not say which
        // fault undid them.
        let index = self
            .latest_power_failure(node)
            .expect("the node has lost power");

        // If the node was already down, remove the note that the fault had no effect, which is no
        // longer true.
        let name = self.cluster.nodes[node].as_str();
        let notes = &mut self.activations[index].record.notes;
        notes.retain(|note| !note.spares(name));

        for change in undone.iter().take(MAX_LISTED_CHANGES) {
            notes.push(FaultNote::Undone {
                node: name.to_owned(),
                change: change.clone(),
            });
        }
        if undone.len() > MAX_LISTED_CHANGES {
            notes.push(FaultNote::MoreUndone {
                node: name.to_owned(),
                count: (undone.len() - MAX_LISTED_CHANGES) as u64,
            });
        }
        self.mark_affected(index, node);
    }

    /// Returns the index of the power failure on `node` that started last.
    fn latest_power_failure(&self, node: usize) -> Option<usize> {
        (0..self.activations.len())
            .filter(|&index| {
                let action = &self.activations[index].action;
                action.is_power_failure() && process_fault_on(action, node).is_some()
            })
            .max_by_key(|&index| self.activations[index].record.start)
    }

    pub(super) fn mark_affected(&mut self, index: usize, node: usize) {
        let record = &mut self.activations[index].record;
        record.affected_nodes.insert(node);
        record.affected = record.affected_nodes.len() as u64;
    }

    fn note_no_effect(&mut self, index: usize, node: usize, reason: NoEffectReason) {
        let node = self.cluster.nodes[node].to_string();
        let note = FaultNote::NoEffect { node, reason };
        self.activations[index].record.notes.push(note);
    }
}

/// Returns the effect of `action` on the process of `node`, if it targets that process.
fn process_fault_on(action: &Action, node: usize) -> Option<&ProcessFault> {
    match action {
        Action::Process { nodes, fault, .. } if nodes.contains(&node) => Some(fault),
        Action::Process { .. } | Action::Link { .. } | Action::Operator { .. } => None,
    }
}
