//! Decides which disk calls fail, and records the consequences.
//!
//! In this module, `index` is the index of an *activation*, which is one start of a fault.

use swelkie_faults::DiskErrors;
use swelkie_protocol::{DiskError, FailedCall, FallibleCall, Rng, Time};

use super::{FaultNote, Nemesis};
use crate::context::Context;
use crate::io::Exit;
use crate::lifecycle::Fleet;

/// The maximum number of failed calls that the record of an activation lists.
const MAX_LISTED_CALLS: usize = 3;

/// An active `disk-error` fault.
pub(super) struct FailingDisks {
    nodes: Vec<usize>,
    errors: DiskErrors,
    rng: Rng,
    /// The nodes that have *given up*: they have exited or refused to initialize because of an
    /// error. They stay down until the fault ends, because a restart would most likely fail in the
    /// same way.
    held_down: Vec<usize>,
}

impl Nemesis {
    pub(super) fn start_disk_errors(&mut self, index: usize, nodes: &[usize], errors: DiskErrors) {
        let name = &self.activations[index].record.name;
        let disks = FailingDisks {
            nodes: nodes.to_vec(),
            errors,
            rng: self.seed.child("disk-errors").fork(name),
            held_down: Vec::new(),
        };
        self.failing_disks.insert(index, disks);
    }

    pub(super) fn end_disk_errors(&mut self, index: usize, fleet: &mut Fleet, cx: &mut Context) {
        let disks = self.failing_disks.remove(&index);
        for node in disks.expect("the fault was active").held_down {
            fleet.release(node, cx);
        }
    }

    /// Returns `true` if a `disk-error` fault is active on `node`.
    pub(super) fn has_failing_disk(&self, node: usize) -> bool {
        self.failing_disks
            .values()
            .any(|disks| disks.nodes.contains(&node))
    }

    /// Decides at random whether a disk `call` of `node` fails. If it does, returns the index of
    /// the responsible activation and the error.
    pub(crate) fn draw_disk_error(
        &mut self,
        node: usize,
        call: FallibleCall,
    ) -> Option<(usize, DiskError)> {
        self.failing_disks
            .iter_mut()
            .filter(|(_, disks)| disks.nodes.contains(&node))
            .find_map(|(&index, disks)| Some((index, disks.errors.draw(call, &mut disks.rng)?)))
    }

    pub(crate) fn note_failed_call(&mut self, index: usize, node: usize, call: &FailedCall) {
        self.mark_affected(index, node);

        let notes = &mut self.activations[index].record.notes;
        let mut listed = 0;
        for note in notes.iter_mut() {
            match note {
                FaultNote::CallFailed { .. } => listed += 1,
                FaultNote::MoreFailed { count } => {
                    *count += 1;
                    return;
                }
                _ => {}
            }
        }

        notes.push(if listed < MAX_LISTED_CALLS {
            FaultNote::CallFailed {
                node: self.cluster.nodes[node].to_string(),
                call: call.clone(),
            }
        } else {
            FaultNote::MoreFailed { count: 1 }
        });
    }

    /// Records that writes have vanished because the activation made their sync fail.
    pub(crate) fn note_lost_writes(&mut self, index: usize, node: usize, loss: String) {
        let note = FaultNote::Undone {
            node: self.cluster.nodes[node].to_string(),
            change: loss,
        };
        self.activations[index].record.notes.push(note);
    }

    /// Records that `node` has given up on an error of the activation. Returns `true` if the
    /// activation is still active, and will release the node when it ends.
    pub(crate) fn note_gave_up(
        &mut self,
        now: Time,
        index: usize,
        node: usize,
        exit: Option<Exit>,
    ) -> bool {
        let note = FaultNote::GaveUp {
            node: self.cluster.nodes[node].to_string(),
            time: now,
            status: exit,
        };
        self.activations[index].record.notes.push(note);

        let Some(disks) = self.failing_disks.get_mut(&index) else {
            return false;
        };
        disks.held_down.push(node);
        true
    }
}
