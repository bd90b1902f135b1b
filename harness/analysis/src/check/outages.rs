//! Finds the outages from which a cluster recovered before its progress phase failed.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::{Nanos, Operation};
use swelkie_engine::{FaultRecord, FinishedRun, ProgressRecord};
use swelkie_protocol::Time;
use swelkie_workloads::Workload;
use swelkie_workloads::progress::{Probe, ProbeKind, is_success};

/// An outage is long if it lasted, without a fault, for the base timeout of the progress phase
/// divided by this number.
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

    // A node may serve reads from its own state while the cluster is out.
    let mut writes = all.clone();
    writes.retain(|operation| !workload.role(operation).reads());

    let longest = [all, writes]
        .iter()
        .flat_map(|requests| ended_outages(requests, &run.faults))
        .max_by_key(|outage| outage.fault_free)?;
    (longest.fault_free >= record.base_timeout / LONG_OUTAGE_DIVISOR).then_some(longest)
}

/// Removes the failures of what never worked again. If only some keys or operations are stuck, the
/// requests that wait for them would otherwise look like outages that other requests end.
fn without_final_stall<'a>(
    requests: &[&'a Operation],
    unfinished: &[Probe],
    workload: &dyn Workload,
) -> Vec<&'a Operation> {
    let mut stuck_operations = unfinished.to_vec();
    stuck_operations.retain(|probe| probe.key().is_none());

    // If not even a write works, the keys are not stuck on their own, and their failures may well
    // belong to an earlier outage.
    let mut stuck_keys = BTreeSet::new();
    if unfinished
        .iter()
        .all(|probe| probe.kind != ProbeKind::Write)
    {
        stuck_keys.extend(unfinished.iter().filter_map(Probe::key));
    }

    // Going backward, something is stuck until its last success.
    let mut kept = Vec::new();
    for &operation in requests.iter().rev() {
        let keys = workload.keys(operation);
        if is_success(operation) {
            stuck_operations.retain(|probe| !probe.is_like(operation, workload));
            stuck_keys.retain(|key| !keys.contains(key));
            kept.push(operation);
            continue;
        }

        let is_stuck = keys.iter().any(|key| stuck_keys.contains(key))
            || stuck_operations
                .iter()
                .any(|probe| probe.is_like(operation, workload));
        if !is_stuck {
            kept.push(operation);
        }
    }
    kept.reverse();
    kept
}

/// Returns the outages that a success ended. `requests` must be in completion order.
///
/// Followers may reject requests at any time, so only the failures of the node that had that success
/// show how long an outage lasted.
fn ended_outages(requests: &[&Operation], faults: &[FaultRecord]) -> Vec<Outage> {
    let mut outages = Vec::new();
    let mut failures: Vec<&Operation> = Vec::new();
    let mut last_success = 0;

    for &operation in requests {
        if !is_success(operation) {
            failures.push(operation);
            continue;
        }

        failures.retain(|failure| failure.node == operation.node);
        if failures.len() >= MIN_FAILURES {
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
