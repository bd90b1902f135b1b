//! Draws the faults that aim at a node's use of its disk. All times are in seconds.
//!
//! Snapshots, compactions and log rotations are rare, so a short profiling run does not see them,
//! and a crash at the next disk call almost never lands in one. Unlike appends, however, they
//! create, rename, truncate and remove files. A trigger for such a call waits for the next of these
//! sequences, and has no effect on a node that never makes the call.

use std::ops::Range;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use swelkie_faults::format::{FaultTable, NameList, Selection, TriggerTable};
use swelkie_faults::{FaultKind, Reference, victim_rank};
use swelkie_protocol::units::{HumanDuration, Percentage};
use swelkie_protocol::{CrashPoint, DiskError, FallibleCall, Rng, Seed, Synced};

use super::mix::Mix;
use super::random::{log_uniform, pick, round_time};

/// The calls that mark the steps of a snapshot, a compaction or a log rotation.
const MAINTENANCE_CALLS: [CrashPoint; 4] = [
    CrashPoint::Create,
    CrashPoint::Rename,
    CrashPoint::Truncate,
    CrashPoint::Remove,
];

/// The number of matching calls that pass before a fault starts.
const SKIPPED_CALLS: Range<u64> = 0..3;

/// The number of `disk-error` faults in a run.
const ERROR_FAULTS: Range<f64> = 2.0..16.0;
/// The number of `corrupt` faults in a run.
const CORRUPTIONS: Range<f64> = 1.0..8.0;
/// The share of the calls that fail during a period of errors.
const ERROR_PROBABILITIES: [f64; 3] = [0.1, 0.3, 1.0];

// The durations of faults, in time scales.
const CRASH_SCALES: Range<f64> = 0.01..2.0;
const ERROR_SCALES: Range<f64> = 0.1..4.0;

/// The name of the node that has made the triggering call.
const CALLER: &str = "sender";
/// The name of the group of all nodes.
const ALL_NODES: &str = "nodes";

/// The run that faults are drawn for.
pub(super) struct DiskFaults<'a> {
    pub rng: &'a mut Rng,
    /// The seed of the run.
    pub seed: Seed,
    pub nodes: &'a [String],
    /// The groups of nodes that have majorities of their own.
    pub groups: &'a [Vec<String>],
    /// The time scale.
    pub scale: f64,
    /// The time from which no fault is armed.
    pub end: f64,
    /// `true` if the nodes use a simulated disk.
    pub has_disk: bool,
}

impl DiskFaults<'_> {
    /// Returns the faults for a run with this `mix`.
    pub(super) fn draw(mut self, mix: &Mix) -> Vec<FaultTable> {
        let mut faults = Vec::new();

        if let Some(kind) = mix.maintenance_crash {
            faults.extend(self.maintenance_crashes(kind));
        }

        if mix.conditions.contains(&FaultKind::DiskError) {
            for (index, mut error) in self.disk_errors().into_iter().enumerate() {
                let name = format!("disk-error-{}", index + 1);
                error.name = Some(name.clone().into());
                faults.push(error);
                faults.extend(
                    mix.after_disk_errors
                        .map(|kind| self.crash_after(&name, kind)),
                );
            }
        }

        if mix.conditions.contains(&FaultKind::Corrupt) {
            faults.extend(self.corruptions(mix.around_corruption));
        }
        faults
    }

    /// Draws corruptions of a single node, each with an `outage` before and after it.
    ///
    /// Healthy nodes usually hide the damage. With the outages, the node is all that two consecutive
    /// quorums have in common, so the cluster depends on what it remembers.
    fn corruptions(&mut self, outage: Option<FaultKind>) -> Vec<FaultTable> {
        // The first outage precedes the choice of the victim, so the outages spare the node that is
        // chosen if all have something to damage.
        let mut nodes = self.nodes.to_vec();
        nodes.sort_by_key(|node| victim_rank(self.seed, node));
        let (victim, others) = nodes.split_first().expect("a cluster has nodes");
        let count = log_uniform(self.rng, CORRUPTIONS.start, CORRUPTIONS.end) as usize;

        let mut faults = Vec::new();
        for index in 0..count {
            // Each corruption has its own part of the run, and the first needs something to damage.
            let period = self.end / count as f64;
            let start = period * index as f64;
            let at = start + period * self.rng.random_range(0.4..0.7);
            faults.push(FaultTable {
                at: Some(HumanDuration(round_time(at)).into()),
                synced: Some(Synced::Preferred.into()),
                ..self.fault(FaultKind::Corrupt, Reference::Victim.name(), CRASH_SCALES)
            });

            let Some(kind) = outage else {
                continue;
            };
            // The other groups must keep working, or no quorum would use the victim.
            let group = self.groups.iter().find(|group| group.contains(victim));
            let mut others = others.to_vec();
            others.retain(|node| group.is_some_and(|group| group.contains(node)));
            if others.len() < 2 {
                continue;
            }
            others.shuffle(self.rng);
            let (lagging, current) = others.split_at(others.len() / 2);
            let lag = (at - start) * self.rng.random_range(0.2..0.8);
            for (targets, time) in [(lagging, at - lag..at), (current, at..start + period)] {
                let selection = Selection::targets(targets.to_vec());
                faults.push(FaultTable {
                    duration: Some(HumanDuration(round_time(time.end - time.start)).into()),
                    optional: Some(true),
                    ..FaultTable::new(kind, round_time(time.start), selection)
                });
            }
        }
        faults
    }

    /// Draws up to two crashes before and up to two after each of the [`MAINTENANCE_CALLS`].
    fn maintenance_crashes(&mut self, kind: FaultKind) -> Vec<FaultTable> {
        let mut faults = Vec::new();
        for point in MAINTENANCE_CALLS {
            for is_completed in [false, true] {
                // A crash at one step keeps the node from reaching the next, so some get none.
                for _ in 0..pick(self.rng, &[0, 0, 1, 2]) {
                    let trigger = TriggerTable {
                        completed: is_completed.then(|| true.into()),
                        ..self.trigger(point)
                    };
                    let mut fault = self.fault(kind, CALLER, CRASH_SCALES);
                    fault.on = Some(trigger.into());
                    faults.push(fault);
                }
            }
        }
        faults
    }

    /// Draws `disk-error` faults that share their kind of call and their error.
    fn disk_errors(&mut self) -> Vec<FaultTable> {
        let call = pick(self.rng, &[FallibleCall::Write, FallibleCall::Sync]);
        let error = pick(self.rng, call.errors());
        let count = log_uniform(self.rng, ERROR_FAULTS.start, ERROR_FAULTS.end) as usize;

        let mut faults = Vec::new();
        for _ in 0..count {
            faults.push(if self.has_disk && self.rng.random() {
                self.single_error(call, error)
            } else {
                self.error_period(call, error)
            });
        }
        faults
    }

    /// Draws a fault that makes one call fail: any call, or one that follows a maintenance call.
    fn single_error(&mut self, call: FallibleCall, error: DiskError) -> FaultTable {
        let failing = match call {
            FallibleCall::Write => CrashPoint::Write,
            FallibleCall::Sync => CrashPoint::Sync,
        };
        let start = if self.rng.random() {
            failing
        } else {
            pick(self.rng, &MAINTENANCE_CALLS)
        };

        // The call that starts a fault is affected by it, and the call that ends a fault is not.
        let until = TriggerTable {
            disk: Some(failing),
            from: Some(NameList::from(CALLER).into()),
            skip: (start != failing).then_some(1),
            ..TriggerTable::default()
        };
        FaultTable {
            on: Some(self.trigger(start).into()),
            until: Some(until.into()),
            error: Some(error),
            call: Some(call),
            ..self.fault(FaultKind::DiskError, CALLER, ERROR_SCALES)
        }
    }

    /// Draws a period in which calls of one node fail. A full disk, for example, stays full.
    fn error_period(&mut self, call: FallibleCall, error: DiskError) -> FaultTable {
        let node = pick(self.rng, self.nodes);
        FaultTable {
            probability: Some(Percentage(pick(self.rng, &ERROR_PROBABILITIES))),
            error: Some(error),
            call: Some(call),
            ..self.fault(FaultKind::DiskError, &node, ERROR_SCALES)
        }
    }

    /// Draws a crash that follows the fault `name`, before later writes can repair its damage. A
    /// crash of all nodes also keeps the others from repairing it.
    fn crash_after(&mut self, name: &str, kind: FaultKind) -> FaultTable {
        let target = pick(self.rng, &[name, name, ALL_NODES]);
        let delay = self.time(CRASH_SCALES);
        FaultTable {
            after: Some(name.to_owned().into()),
            at: Some(delay.into()),
            ..self.fault(kind, target, CRASH_SCALES)
        }
    }

    fn trigger(&mut self, point: CrashPoint) -> TriggerTable {
        TriggerTable {
            disk: Some(point),
            skip: Some(self.rng.random_range(SKIPPED_CALLS)),
            ..TriggerTable::default()
        }
    }

    /// Draws an optional fault that is armed at a random time, and lasts for some time `scales`.
    fn fault(&mut self, kind: FaultKind, target: &str, scales: Range<f64>) -> FaultTable {
        let at = self.end * self.rng.random::<f64>();
        let duration = self.time(scales);

        let mut fault = FaultTable::new(kind, round_time(at), Selection::targets([target]));
        fault.optional = Some(true);
        if !kind.is_instantaneous() {
            fault.duration = Some(duration.into());
        }
        fault
    }

    /// Draws a time from a range of time scales.
    fn time(&mut self, scales: Range<f64>) -> HumanDuration {
        let seconds = self.scale * log_uniform(self.rng, scales.start, scales.end);
        HumanDuration(round_time(seconds))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn draw(mix: &Mix) -> Vec<FaultTable> {
        let mut faults = Vec::new();
        for seed in 0..20 {
            let disk = DiskFaults {
                rng: &mut Seed(seed).rng(),
                seed: Seed(seed),
                nodes: &["n0".to_owned()],
                groups: &[],
                scale: 0.2,
                end: 10.0,
                has_disk: true,
            };
            faults.extend(disk.draw(mix));
        }
        faults
    }

    #[test]
    fn outages_around_corruptions_hit_only_the_peers_of_the_likely_victim() {
        let nodes = ["db1", "db2", "db3", "web"].map(String::from);
        let mut outages = 0;
        for seed in (0..20).map(Seed) {
            let mut disk = DiskFaults {
                rng: &mut seed.rng(),
                seed,
                nodes: &nodes,
                groups: &[nodes[3..].to_vec(), nodes[..3].to_vec()],
                scale: 0.2,
                end: 10.0,
                has_disk: true,
            };
            let first = nodes.iter().min_by_key(|node| victim_rank(seed, node));
            for fault in disk.corruptions(Some(FaultKind::Kill)) {
                let is_corruption = *fault.kind.get_ref() == FaultKind::Corrupt;
                let is_only = |name: &str| fault.targets == Some(NameList::from([name]).into());
                assert_eq!(is_only("corruption-victim"), is_corruption);
                assert!(!is_only(first.unwrap()) && !is_only("web"));
                outages += usize::from(!is_corruption);
            }
        }
        assert!(outages > 0);
    }

    #[test]
    fn crashes_cover_both_phases_of_each_maintenance_call() {
        let mut points = BTreeSet::new();
        let mix = Mix {
            maintenance_crash: Some(FaultKind::Kill),
            ..Mix::default()
        };
        for fault in draw(&mix) {
            assert_eq!(*fault.kind.get_ref(), FaultKind::Kill);
            let on = fault.on.as_ref().unwrap().get_ref();
            points.insert((on.disk.unwrap().to_string(), on.completed.is_some()));
        }
        assert_eq!(points.len(), 2 * MAINTENANCE_CALLS.len());
    }
}
