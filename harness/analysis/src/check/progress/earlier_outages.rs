//! Finds earlier outages from which a cluster recovered by itself. If the cluster makes no progress
//! at the end of the run, a long earlier outage suggests that it may only be slow.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::{Nanos, Operation};
use swelkie_engine::{FaultRecord, FinishedRun, ProgressRecord};
use swelkie_protocol::Time;
use swelkie_workloads::Workload;
use swelkie_workloads::progress::{Probe, ProbeKind, is_success};

/// An outage counts as long if its time without a fault is at least the base timeout divided by
/// this number. The base timeout is how long the progress phase normally waits for a success.
const LONG_OUTAGE_DIVISOR: u32 = 20;
/// The number of failures on one node that make an outage. A single timeout does not.
const MIN_FAILURES: usize = 2;

/// A period in which no request succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Outage {
    pub start: Nanos,
    pub end: Nanos,
    /// The part of the period in which no fault was active.
    pub fault_free: Duration,
}

/// Returns the outage with the most fault-free time, if that is long. `requests` are the completed
/// requests of the run, in completion order.
pub(super) fn long_earlier_outage(
    run: &FinishedRun,
    record: &ProgressRecord,
    requests: &[&Operation],
) -> Option<Outage> {
    let workload = &*run.workload;
    let all = without_final_stall(requests, &record.unfinished, workload);

    // Also look for outages of the writes alone, because a node may serve reads from its own state
    // during an outage.
    let mut writes = all.clone();
    writes.retain(|operation| !workload.role(operation).reads());

    let longest = [all, writes]
        .iter()
        .flat_map(|requests| ended_outages(requests, &run.faults, workload))
        .max_by_key(|outage| outage.fault_free)?;
    (longest.fault_free >= record.base_timeout / LONG_OUTAGE_DIVISOR).then_some(longest)
}

/// The keys and the kinds of operation that never succeed from some point of the run on.
struct Stuck<'a> {
    keys: BTreeSet<u64>,
    /// One probe for each kind of operation that is stuck on every key.
    operations: Vec<Probe>,
    workload: &'a dyn Workload,
}

impl<'a> Stuck<'a> {
    /// Returns what was stuck at the end of the run, given the probes that never succeeded.
    fn at_end(unfinished: &[Probe], workload: &'a dyn Workload) -> Stuck<'a> {
        // If the probe for a write to any key has failed too, writes are stuck in general, so treat
        // no particular key as stuck. That keeps the earlier failures of other operations on the
        // probed keys, which may belong to an earlier outage.
        let are_writes_stuck = unfinished
            .iter()
            .any(|probe| probe.kind == ProbeKind::Write);
        let keys = if are_writes_stuck {
            BTreeSet::new()
        } else {
            unfinished.iter().filter_map(Probe::key).collect()
        };

        let mut operations = unfinished.to_vec();
        operations.retain(|probe| probe.key().is_none());
        Stuck {
            keys,
            operations,
            workload,
        }
    }

    /// Returns `true` if `operation` needs a stuck key, or is of a stuck kind.
    fn blocks(&self, operation: &Operation) -> bool {
        let keys = self.workload.keys(operation);
        keys.iter().any(|key| self.keys.contains(key))
            || self
                .operations
                .iter()
                .any(|probe| probe.is_like(operation, self.workload))
    }

    /// Removes the keys and the kind of an operation that succeeded.
    fn remove(&mut self, success: &Operation) {
        let keys = self.workload.keys(success);
        self.keys.retain(|key| !keys.contains(key));
        self.operations
            .retain(|probe| !probe.is_like(success, self.workload));
    }
}

/// Returns `requests` without the failures of keys and operations that never worked again.
///
/// If only some keys or operations are stuck, each series of their failures would otherwise look
/// like an outage, which the next success of another request ends.
fn without_final_stall<'a>(
    requests: &[&'a Operation],
    unfinished: &[Probe],
    workload: &dyn Workload,
) -> Vec<&'a Operation> {
    // Going backward in time, a key or an operation is stuck until its last success.
    let mut stuck = Stuck::at_end(unfinished, workload);
    let mut kept = Vec::new();
    for &operation in requests.iter().rev() {
        if is_success(operation, workload) {
            stuck.remove(operation);
            kept.push(operation);
        } else if !stuck.blocks(operation) {
            kept.push(operation);
        }
    }
    kept.reverse();
    kept
}

/// Returns the outages from which the cluster recovered. `requests` must be in completion order.
///
/// An outage is a series of failed requests, followed by a successful one. Only the failures on the
/// node that served the successful request count, because followers may reject requests at any time.
fn ended_outages(
    requests: &[&Operation],
    faults: &[FaultRecord],
    workload: &dyn Workload,
) -> Vec<Outage> {
    let mut outages = Vec::new();
    let mut failures: Vec<&Operation> = Vec::new();
    let mut last_success = 0;

    for &operation in requests {
        if !is_success(operation, workload) {
            failures.push(operation);
            continue;
        }

        failures.retain(|failure| failure.node == operation.node);
        if failures.len() >= MIN_FAILURES {
            // The first failure may have been invoked while other requests still succeeded.
            let start = failures[0].invoked.max(last_success);
            let end = failures[failures.len() - 1].end_time();
            outages.push(Outage {
                start,
                end,
                fault_free: fault_free_time(start, end, faults),
            });
        }
        failures.clear();
        last_success = operation.end_time();
    }
    outages
}

/// Returns the time between `start` and `end` in which no fault was active. `faults` must be ordered
/// by their starts.
fn fault_free_time(start: Nanos, end: Nanos, faults: &[FaultRecord]) -> Duration {
    let mut total = 0;
    let mut free_since = start;
    for fault in faults {
        if let Some(fault_start) = fault.start {
            total += fault_start.nanos().min(end).saturating_sub(free_since);
            free_since = free_since.max(fault.end.unwrap_or(Time::MAX).nanos());
        }
    }
    Duration::from_nanos(total + end.saturating_sub(free_since))
}
